/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A *purge* proves that a shard has nothing left of abandoned epochs (vos_readers.h), so that their rollbacks can be forgotten.
 *
 * It takes two aggregations that skip nothing. The first can miss an overwritten extent that a concurrent write cuts. The second
 * has its floor above all that the first has seen, so no write can cut such an extent. The proof is only in memory.
 */
#pragma once

#include "vos/vos_readers.h"

enum vos_purge_state {
	VOS_PURGE_IDLE,
	VOS_PURGE_FIRST, /**< The first aggregation is due. */
	VOS_PURGE_SECOND,
};

struct vos_purge {
	enum vos_purge_state state;
	uint32_t             version;     /**< As in vos_cont_count_purged(). */
	daos_epoch_t         second_from; /**< The second aggregation must reach this epoch. */
	struct vos_rollbacks pending;     /**< What the first one has abandoned. */
	struct vos_rollbacks proven;
};

/**
 * Returns how many of the first @ranges [nr] are purged, and asks for a purge if that is not all of them.
 * The caller passes another @version whenever old versions may have been copied into the shard, which voids the proof.
 */
uint32_t vos_cont_count_purged(struct vos_cont *cont, uint32_t version, const struct vos_rollback *ranges, uint32_t nr);

/* ---- for aggregation ---- */

/** Is an aggregation up to @epoch a part of the purge? */
bool vos_purge_is_due(const struct vos_purge *purge, daos_epoch_t epoch);
/** Such an aggregation, which began under @version, is complete. This may take the abandoned ranges of @readers. */
void vos_purge_advance(struct vos_cont *cont, uint32_t version, struct vos_readers *readers);
void vos_purge_fini(struct vos_purge *purge);
