/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The timeline of a container: the moments of its history, and its rollbacks. docs/internals/history.md describes the design.
 *
 * A *moment* is a full second, hour or day whose state is kept like that of a snapshot. A *rollback* hides a range of epochs from
 * all later readers, and writes nothing. The pool service stores the timeline, and VOS is told of it after each open.
 */
#pragma once

#include <daos_types.h>
#include "base/util.h"

struct vos_cont;

/* ---- moments ---- */

enum vos_tier { VOS_SECONDS, VOS_HOURS, VOS_DAYS, VOS_TIER_NR };

/** For each tier, the first of its moments. All later multiples of the tier's step are moments too. 0: the tier has none. */
struct vos_moments {
	daos_epoch_t from[VOS_TIER_NR];
};

/** Returns the first multiple of the tier's step at or after @epoch. */
daos_epoch_t vos_tier_ceil(enum vos_tier tier, daos_epoch_t epoch);
/** Returns the last multiple of the tier's step at or before @epoch. */
daos_epoch_t vos_tier_floor(enum vos_tier tier, daos_epoch_t epoch);
/** Returns the first moment at or after @epoch, or DAOS_EPOCH_MAX. */
daos_epoch_t vos_moments_first(const struct vos_moments *moments, daos_epoch_t epoch);
/** Returns the last moment at or before @epoch, or 0. */
daos_epoch_t vos_moments_last(const struct vos_moments *moments, daos_epoch_t epoch);

static inline bool
vos_moments_have(const struct vos_moments *moments, daos_epoch_t epoch)
{
	return epoch != 0 && vos_moments_last(moments, epoch) == epoch;
}

/* ---- rollbacks ---- */

/** A reader after @at sees what a reader at @to sees, and what was written after @at. */
struct vos_rollback {
	daos_epoch_t to, at;
};

/** Ascending by `at`. */
struct vos_rollbacks {
	struct vos_rollback *v;
	uint32_t             nr;
	/** An optional index: the rollbacks that hide something from the present, and do not overlap. */
	const struct vos_rollback *chain;
	uint32_t                   chain_nr;
};

/** Builds the index in @space [nr], which it borrows. */
void vos_rollbacks_index(struct vos_rollbacks *rollbacks, struct vos_rollback *space);

/** Returns the latest epoch up to @epoch that is not hidden from a reader at @reader. */
daos_epoch_t vos_rollbacks_shown(const struct vos_rollbacks *rollbacks, daos_epoch_t reader, daos_epoch_t epoch);
/** Returns the first rollback at or after @epoch, or NULL. */
const struct vos_rollback *vos_rollbacks_next(const struct vos_rollbacks *rollbacks, daos_epoch_t epoch);
/** Returns the last rollback before @epoch, or NULL. */
const struct vos_rollback *vos_rollbacks_previous(const struct vos_rollbacks *rollbacks, daos_epoch_t epoch);
/** Returns an epoch up to which all readers from @from to @to see the same versions. */
daos_epoch_t vos_rollbacks_fork(const struct vos_rollbacks *rollbacks, daos_epoch_t from, daos_epoch_t to);
/**
 * Returns the epoch of the last rollback before @reader that has affected an object which was last written at @change, or @change.
 */
daos_epoch_t vos_rollbacks_last_change(const struct vos_rollbacks *rollbacks, daos_epoch_t reader, daos_epoch_t change);

/** Does a rollback hide the versions of @epoch from a reader at @reader? @rollbacks may be NULL. */
static inline bool
vos_rollbacks_hide(const struct vos_rollbacks *rollbacks, daos_epoch_t reader, daos_epoch_t epoch)
{
	return rollbacks != NULL && UNLIKELY(rollbacks->nr > 0) && epoch <= reader &&
	       vos_rollbacks_shown(rollbacks, reader, epoch) != epoch;
}

/* ---- open containers ---- */

struct vos_timeline {
	struct vos_moments   readable;
	struct vos_moments   kept; /**< Aggregation spares these. They include the readable ones. */
	struct vos_rollbacks rollbacks;
};

/** Copies @timeline. Errors: NOMEM */
int vos_cont_set_timeline(struct vos_cont *cont, const struct vos_timeline *timeline) MUST_CHECK;
/** Returns an epoch up to which all snapshots and moments equal the present, or DAOS_EPOCH_MAX if there are none. */
daos_epoch_t vos_cont_oldest_kept(const struct vos_cont *cont);
/** Returns the epoch after which the versions of the states at @from and at @to can differ. */
daos_epoch_t vos_cont_fork_epoch(const struct vos_cont *cont, daos_epoch_t from, daos_epoch_t to);
/** Has aggregation yet to reclaim what a removed snapshot or moment has kept? */
bool vos_cont_awaits_reclaim(const struct vos_cont *cont);

/** The versions that only the history keeps. */
struct vos_history_space {
	uint64_t     bytes;
	daos_epoch_t cut; /**< Removing the moments before this epoch frees at least an eighth of the bytes. */
};
/** Walks the objects, and counts the versions that were replaced up to @until. Errors: CANCELED @stop returned true | NOMEM | IO */
MAY_YIELD int vos_cont_history_space(struct vos_cont *cont, daos_epoch_t until, bool (*stop)(void *arg), void *arg,
				     struct vos_history_space *ret_space) MUST_CHECK;
