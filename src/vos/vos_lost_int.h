/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lost ranges, for the rest of VOS. */
#pragma once

#include "vos/vos_changes.h"
#include "vos/vos_cond.h"
#include "vos/vos_internal.h"
#include "vos/vos_lost.h"

/** Only a pool with the long root gets that version. */
static inline bool
vos_has_lost(const struct vos_pool *pool)
{
	return UNLIKELY(pool->df->version >= VOS_POOL_VERSION_LOST) && ((const struct vos_root_df *)pool->df)->lost_ranges.nr > 0;
}

/* ---- vos_lost.c ---- */

struct vos_btree vos_lost_tree(const struct vos_pool *pool);
/** Sets one half of a struct vos_pos. It reads less than VOS_POS_BYTES of the key. */
void vos_pos_set(uint8_t *pos, const struct vos_key_probe *key);
/** The ranges of an object, in the heap. */
const struct vos_lost_range *vos_lost_find(const struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, uint32_t *ret_nr);
/** vos_lost_set() inside a transaction. */
int vos_lost_put(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, const struct vos_lost_list *list) MUST_CHECK;

/* ---- vos_lost_check.c. The checks return IO if the answer depends on a lost range. @dkey and @akey may be NULL. ---- */

/** Of everything below the name. */
int vos_lost_check_all(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *dkey,
		       const daos_key_t *akey) MUST_CHECK;
/** Of the integer dkeys from @lo to @hi. */
int vos_lost_check_dkeys(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t lo, uint64_t hi) MUST_CHECK;
/** Finds the last record of @akey in the integer dkeys from *@dkey on, if that is the known end of a lost array. */
bool vos_lost_find_end(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *akey, uint64_t *dkey,
		       struct vos_ext *ret_last);
int vos_lost_check_fetch(struct vos_cont *cont, const struct vos_cond *cond) MUST_CHECK;
int vos_lost_check_conds(struct vos_cont *cont, const struct vos_cond *cond) MUST_CHECK;
int vos_lost_check_punch(const struct vos_punch *punch) MUST_CHECK;
int vos_lost_check_list(const struct vos_iter_param *param, enum vos_iter_type type) MUST_CHECK;
/** Of the container's changes after @from that @query selects. */
int vos_lost_check_changes(struct vos_cont *cont, daos_epoch_t from, const struct vos_changes_query *query) MUST_CHECK;
/** Does the object, or its @dkey, have a lost range? */
bool vos_lost_touches(const struct vos_cont *cont, daos_unit_oid_t oid, const struct vos_key_probe *dkey);
/** Drops the ranges that are replaced for all @readers; inside a transaction. */
int vos_lost_expire(struct vos_cont *cont, const struct vos_readers *readers, bool *ret_any) MUST_CHECK;

/** Corrects all accounts, and the bitmap, inside a transaction (vos_check.c). */
int vos_pool_recount(struct vos_pool *pool) MUST_CHECK;
/** Adds blocks to the stored list of a closed pool, inside a transaction (vos_damage.c). */
int vos_damage_put(struct vos_pool *pool, struct vos_damaged_df more) MUST_CHECK;
/** vos_pool_excise() of a pool of which only the root is loaded (vos_excise.c). */
MAY_YIELD int vos_excise(struct vos_pool *pool, daos_epoch_t now) MUST_CHECK;
