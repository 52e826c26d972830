/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The akeys of a shard that have damaged blocks. Each repair walk finds them anew from the stored numbers of those blocks. */
#pragma once

#include "vos/vos_mend.h"

struct pool_bad_key {
	uuid_t        cont;
	daos_obj_id_t oid;
	uint32_t      shard;
	daos_key_t    dkey, akey; /**< one allocation */
};

/** It is zeroed to begin. */
struct pool_bad_keys {
	struct pool_bad_key *v;
	size_t               nr, cap;
	daos_epoch_t         epoch; /**< tells one list from the next */
	bool                 is_partial;
};

/** It leaves out a repetition of the last key. */
void pool_bad_keys_add(struct pool_bad_keys *keys, const struct vos_wanted *wanted);
void pool_bad_keys_fini(struct pool_bad_keys *keys);
