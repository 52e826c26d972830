/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The readers from whom aggregation must not take anything: the snapshots, the moments of the history, and everybody from one epoch
 * on. A version is needed if the first reader at or after its epoch sees it.
 *
 * That rule holds for rollbacks too, after two preparations. Epochs that are hidden from all readers are *abandoned*, and
 * aggregation removes their versions first, as if they had never been written. The target of a rollback counts as a reader, a
 * *fork*, until all that the rollback hides is abandoned.
 */
#pragma once

#include "vos/vos_space.h"
#include "vos/vos_timeline.h"

/** What a reader at @epoch sees who sees nothing at or before @punch. */
struct vos_view {
	uint64_t                    epoch;
	struct vos_ver              punch;
	const struct vos_rollbacks *rollbacks; /**< NULL: none */
};

struct vos_readers {
	daos_epoch_t         epoch; /**< All epochs from this one on are read. */
	daos_epoch_t        *fixed; /**< Snapshots and forks, ascending. */
	uint32_t             fixed_nr;
	struct vos_moments   moments;
	struct vos_rollbacks abandoned;  /**< Ranges (to, at] that do not touch each other. */
	daos_epoch_t         first_fork; /**< 0: there is none. */
	/* The rest describes the akey that is being aggregated. */
	bool by_epoch; /**< Readers ask when a piece was written, so pieces of different epochs are not joined. */
	daos_epoch_t by_epoch_before; /**< The same holds for the pieces from before this epoch. */
	struct vos_ver (*punch_at)(const void *arg, daos_epoch_t epoch); /**< The newest punch above the values. NULL: none */
	const void *punch_arg;
};

/** @snaps [snap_nr] ascend. The readers borrow nothing. Errors: NOMEM */
int vos_readers_init(struct vos_readers *readers, daos_epoch_t epoch, const daos_epoch_t *snaps, uint32_t snap_nr,
		     const struct vos_timeline *timeline) MUST_CHECK;
void vos_readers_fini(struct vos_readers *readers);
/** Returns the first reader at or after @epoch, but at most readers->epoch. */
daos_epoch_t vos_readers_first(const struct vos_readers *readers, daos_epoch_t epoch);
/** Does a reader see version @ver, which another one replaces at @death? */
bool vos_readers_see(const struct vos_readers *readers, struct vos_ver ver, daos_epoch_t death);

static inline bool
vos_readers_abandon(const struct vos_readers *readers, daos_epoch_t epoch)
{
	return vos_rollbacks_hide(&readers->abandoned, DAOS_EPOCH_MAX, epoch);
}
