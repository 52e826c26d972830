/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Incarnation log of an object, dkey or akey: the punches that ended its lives, and its newest
 * change. Punching hides what is below without touching it; a later write is simply above.
 */
#pragma once

#include "vos/vos_readers.h"

#define VOS_INC_QUIET_SHIFT 32 /**< quiet changes are noted to a quarter of a second */

/** All punches, by epoch. */
const struct vos_punch_df *vos_inc_punches(const struct umem *u, const struct vos_inc_df *inc, uint32_t *ret_nr);
/** Newest punch at or before @epoch; VOS_VER_NONE if there is none. */
struct vos_ver vos_inc_punch_at(const struct umem *u, const struct vos_inc_df *inc, uint64_t epoch);
/** The newest punch up to @epoch that @rollbacks do not hide from a reader at @reader. */
struct vos_ver vos_inc_punch_shown(const struct umem *u, const struct vos_inc_df *inc, const struct vos_rollbacks *rollbacks,
				   uint64_t reader, uint64_t epoch);
/** Newest punch of all. */
struct vos_ver vos_inc_punch_last(const struct umem *u, const struct vos_inc_df *inc);
/** Of one epoch the last punch counts. Inside a transaction. */
int vos_inc_punch_add(struct umem *u, struct vos_inc_df *inc, struct vos_ver ver) MUST_CHECK;
/** Note a change below at @ver. */
int vos_inc_touch(struct umem *u, struct vos_inc_df *inc, struct vos_ver ver) MUST_CHECK;
/** Note a quiet change below at @ver: readers of what is there see it, but it is no newest change. */
int vos_inc_touch_quiet(struct umem *u, struct vos_inc_df *inc, struct vos_ver ver) MUST_CHECK;
/** Drop the punches at or before @epoch. */
int vos_inc_trim(struct umem *u, struct vos_inc_df *inc, uint64_t epoch) MUST_CHECK;
/**
 * Drops the punches that are of no use to @readers: the abandoned ones, all up to the first reader, and all but the newest between
 * two readers. The caller has removed the values that none of the readers sees.
 */
int vos_inc_thin(struct umem *u, struct vos_inc_df *inc, const struct vos_readers *readers) MUST_CHECK;
/** Drop the punches in [lo, hi]. */
int vos_inc_discard(struct umem *u, struct vos_inc_df *inc, uint64_t lo, uint64_t hi) MUST_CHECK;
/** Free what the log holds outside of itself. */
int vos_inc_free(struct umem *u, struct vos_inc_df *inc) MUST_CHECK;
int vos_inc_check(const struct umem *u, const struct vos_inc_df *inc) MUST_CHECK;

static inline struct vos_ver
vos_inc_change(const struct vos_inc_df *inc)
{
	return (struct vos_ver){.epoch = inc->change_epoch, .seq = inc->change_seq};
}

/** At or after the newest change below, quiet ones included. */
static inline uint64_t
vos_inc_newest(const struct vos_inc_df *inc)
{
	return MAX_OF(inc->change_epoch, (uint64_t)inc->quiet << VOS_INC_QUIET_SHIFT);
}
