/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The state of a pool's rebuild and of its data, as the pool service reports it to clients and to the control plane. */
#pragma once

#include <daos_pool.h>
#include "placement/pool_history.h"

/** Replies carry this structure as it is. It is zero in the reply of an earlier release. */
struct pool_status {
	int32_t  rebuild_rc;   /**< -DER_OP_CANCELED while an administrator has stopped the rebuild, or an error that repeats */
	uint32_t rebuild_rank; /**< the rank that has the repeating error; CRT_NO_RANK: none */
	uint32_t rebuild_s;    /**< how long the current rebuild has run, or the last one took */
	uint32_t verdict;      /**< enum pool_verdict, the worst of all containers */
	uint64_t objs, recs, bytes, todo_objs; /**< as in struct pool_copied */
};

/** Counts the targets that are not yet in the state that a rebuild will give them. */
static inline uint32_t
pool_map_unfinished_nr(const struct pool_map *map)
{
	return pool_map_count(map, PO_COMP_ST_DOWN | PO_COMP_ST_UP | PO_COMP_ST_DRAIN | PO_COMP_ST_NEW);
}

/** A rebuild that is due hides the completion of the one before, so that a program that waits for it does not stop early. */
static inline enum daos_rebuild_state_t
pool_rebuild_state(const struct pool_map *map)
{
	if (pool_map_is_copying(map))
		return DRS_IN_PROGRESS;
	if (pool_map_version(map) == 1 || pool_map_unfinished_nr(map) > 0 || pool_map_wants_sync(map))
		return DRS_NOT_STARTED;
	return DRS_COMPLETED;
}
