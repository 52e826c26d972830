/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of drafts share. */
#pragma once

#include "vos/vos_draft.h"
#include "vos/vos_iter_int.h"

/** A key of a draft; its root stands for the object. Only what no later change replaces is in it. */
struct draft_key {
	struct vos_key_probe probe;
	bool                 replaces; /**< nothing shows that is stored below it */
	uint32_t             nr;
	struct draft_key    *keys; /**< [nr] below the object or a dkey, in the order of the trees */
	const daos_iod_t   **iods; /**< [nr] of an akey, the oldest first; of a single value one */
};

struct vos_draft {
	struct vos_cont   *cont;
	daos_unit_oid_t    oid;
	struct draft_key   root;
	struct draft_key  *dkeys, *akeys; /**< memory of all, as of the iods */
	const daos_iod_t **iods;
};

/** The key below @above. One that no change names has nothing below it. */
struct draft_key vos_draft_key(const struct draft_key *above, const struct vos_key_probe *probe);
/** The same by the names that @param has, down to the akey if @with_akey. INVAL | KEY2BIG */
int vos_draft_enter(const struct vos_draft *draft, const struct vos_iter_param *param, bool with_akey,
		    struct draft_key *ret_key) MUST_CHECK;
/** Lists what an akey shows: @type is SINGLE or RECX. */
MAY_YIELD int vos_draft_values(const struct draft_key *akey, const struct vos_iter_param *param, enum vos_iter_type type,
			       daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg) MUST_CHECK;
/** The first entry of that list, without what it borrows. NONEXIST */
MAY_YIELD int vos_draft_first(const struct draft_key *akey, const struct vos_iter_param *param, enum vos_iter_type type,
			      struct vos_iter_entry *ret_ent) MUST_CHECK;
