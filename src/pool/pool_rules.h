/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules of a pool's map: which targets may leave service, and which come back. They look at the map alone. */
#pragma once

#include "placement/pool_map.h"
#include "pool/pool_rpc.h"

/** Targets of a map, by id. */
struct pool_tgt_ids {
	uint32_t *v;
	uint32_t  nr;
};
/** Which of the targets that were asked for? */
struct pool_wanted {
	uint32_t status; /**< mask */
	bool     held;   /**< those that are DOWN already: whose `held` is the other way round */
	bool     all;    /**< whatever `held` is */
};

/** Without @ranks, have no more than @redun_fac nodes failed? @ret_failed: how many */
bool pool_exclusion_fits(const struct pool_map *map, const d_rank_list_t *ranks, uint32_t redun_fac, uint32_t *ret_failed);
/** Can a request change the map like that? Errors: INVAL | NOTSUPPORTED */
int pool_map_change_check(const struct pool_map *map, const struct pool_map_change_in *in) MUST_CHECK;
/** Add the targets that a request names and that are as @from says. ids->v has room for all of the map. Errors: NONEXIST */
int pool_ids_collect(const struct pool_map *map, const struct pool_map_change_in *in, struct pool_wanted from,
		     struct pool_tgt_ids *ids) MUST_CHECK;
/** Targets of @rank (NULL: of all ranks) with a state of @mask that no administrator holds; free(ret_ids->v). */
int pool_ids_of(const struct pool_map *map, const d_rank_t *rank, uint32_t mask, struct pool_tgt_ids *ret_ids) MUST_CHECK;
/** A map where @ids are out of service, with @status. This cancels any copy, because one of them may be its source. */
int pool_map_exclude(const struct pool_map *map, const uint32_t *ids, uint32_t nr, uint32_t status,
		     struct pool_map **ret_map) MUST_CHECK;
/** Has the rank at position @idx of the map a target with a state of @mask? */
bool pool_rank_has(const struct pool_map *map, uint32_t idx, uint32_t mask);

/* ---- data moves to other targets: pool_moves.c ---- */

/**
 * The factor that decides whether the failures in @map can be rebuilt. A container raises the pool's rd_fac only up to the number
 * of failures. Otherwise it would block the rebuild of all other containers when too few nodes are left for its own replicas.
 */
uint32_t pool_rebuild_factor(const struct pool_map *map, uint32_t of_pool, uint32_t highest);
/**
 * The sizes of groups (PO_SIZE()) that can move away from the targets that are DOWN or DRAIN, also to the ranks @back (NULL: none).
 * 0: too few nodes are left, so no group would gain a replica.
 */
uint32_t pool_lost_sizes(const struct pool_map *map, uint32_t redun_fac, const d_rank_list_t *back);
/** These can be added to the sizes @lost of pool_move_begin(). */
enum pool_move_flag {
	POOL_MOVE_NO_DRAIN = 1 << 8, /**< Targets that are DRAIN keep their data, and take their share of what moves. */
	POOL_MOVE_BYPASS = 1 << 9,  /**< Unreplicated objects move too, except those on failed targets: pool_target_is_bypassed() */
	POOL_MOVE_RESYNC = 1 << 10, /**< Targets of @back that are DOWN are resynced too. This needs a history, and no sizes. */
};
/**
 * The @lost of the next migration, or 0. The rebuild of failed targets goes first, so a stuck drain does not hold it up.
 * A drain must leave @cell_nr nodes for the widest erasure code in use.
 */
uint32_t pool_movable(const struct pool_map *map, uint32_t redun_fac, uint32_t cell_nr, const d_rank_list_t *back);
/**
 * A map by which data moves: away from targets that are DOWN, for groups of sizes @lost, or DRAIN; to ranks that are
 * NEW; back to the ranks @back after DOWNOUT (NULL: none), and to others that could not have all of theirs before.
 *
 * A group that may have all its data on targets out of service must keep its places. With @per_group, the map's history sees to
 * that. Otherwise, and for unreplicated objects without POOL_MOVE_BYPASS, all groups of that size keep their places, unless an
 * administrator has given those targets up. Errors: ALREADY there is nothing to move
 * @unusable  By target ID: those that stay out although their rank is back. NULL: none.
 */
int pool_move_begin(const struct pool_map *map, uint32_t lost, const d_rank_list_t *back, const bool *unusable, bool per_group,
		    struct pool_map **ret_map) MUST_CHECK;
/** A map in which the targets of @ranks that are DOWN, and not held, are resynced. @ranks may be empty. */
int pool_resync_begin(const struct pool_map *map, const d_rank_list_t *ranks, const bool *unusable,
		      struct pool_map **ret_map) MUST_CHECK;
/** Is there data that could be at its place by now, or a rank that is NEW? */
bool pool_move_is_wanted(const struct pool_map *map);
/** Do targets get places while an absent one keeps its own? Only a history can then tell which groups still have that member. */
bool pool_moves_beside_absent(const struct pool_map *map);
/** Ends a migration or a resync. With @done everything was copied; otherwise the copy has no effect. */
int pool_move_end(const struct pool_map *map, bool done, struct pool_map **ret_map) MUST_CHECK;
/** A map where @ids may come back by themselves, or are not drained any more. */
int pool_map_reinstate(const struct pool_map *map, const uint32_t *ids, uint32_t nr, struct pool_map **ret_map) MUST_CHECK;
