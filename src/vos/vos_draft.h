/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A draft: what a transaction that is still open at its client has changed in one object, without the values. Lists and queries
 * through it show what they would if these changes were stored after all that is visible at their epoch. Nothing is stored.
 */
#pragma once

#include "vos/vos.h"

#define VOS_DRAFT_MAX 65536u /**< keys and extents that the changes name */

/** An update, or a punch of akeys, of the dkey (nr 0) or of the object (an empty dkey, too). */
struct vos_change {
	daos_key_t        dkey;
	uint32_t          nr;
	const daos_iod_t *iods;  /**< [nr], checked; NULL: a punch */
	const daos_key_t *akeys; /**< [nr] of a punch */
};

struct vos_draft;
/** @changes: in their order; what they point to is borrowed until vos_draft_free(). INVAL, KEY2BIG a key | REC2BIG | NOMEM */
int  vos_draft_make(struct vos_cont *cont, daos_unit_oid_t oid, const struct vos_change *changes, uint32_t nr,
		    struct vos_draft **ret_draft) MUST_CHECK;
void vos_draft_free(struct vos_draft *draft);

/** As vos_iterate(), with the same anchors, for DKEY, AKEY, SINGLE and RECX. The draft's entries have the epoch of @param. */
MAY_YIELD int vos_draft_iterate(const struct vos_draft *draft, const struct vos_iter_param *param, enum vos_iter_type type,
				daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg) MUST_CHECK;
/** Is the key there? @akey NULL: the dkey. NONEXIST */
MAY_YIELD int vos_draft_find(const struct vos_draft *draft, daos_epoch_t epoch, const daos_key_t *dkey,
			     const daos_key_t *akey) MUST_CHECK;
/** As vos_obj_query_key(), whose @flags are not 0. The newest change is the newest that is stored. */
MAY_YIELD int vos_draft_query_key(const struct vos_draft *draft, uint32_t flags, daos_epoch_t epoch, daos_key_t *dkey,
				  daos_key_t *akey, daos_recx_t *recx, daos_size_t *ret_cell_size,
				  daos_epoch_t *ret_max_write) MUST_CHECK;
