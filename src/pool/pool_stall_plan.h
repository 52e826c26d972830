/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Decides which targets leave a pool because a path between two ranks is broken. These functions do no I/O, and read no clock. */
#pragma once

#include "cart/crt_path.h"
#include "placement/pool_map.h"

/** One xstream of a rank. The system xstream stands for the whole rank, because no target works without it. */
struct pool_end {
	d_rank_t rank;
	uint32_t tag;
};
struct pool_path {
	struct pool_end from, to;
	uint32_t        state; /**< enum crt_path_state */
};
static_assert(sizeof(struct pool_path) == 20, "sent and stored");

static inline bool
pool_end_equal(struct pool_end a, struct pool_end b)
{
	return a.rank == b.rank && a.tag == b.tag;
}

struct pool_stall_facts {
	const struct pool_map  *map;
	const struct pool_path *paths; /**< The suspect paths, and those from witnesses to their ends. */
	uint32_t                path_nr;
	d_rank_t                leader;                  /**< Of the pool service. */
	bool                    may_resign;              /**< Another replica could lead. */
	uint32_t                lowest_fac, highest_fac; /**< Of the weakest object, and of the best container. */
};

struct pool_stall_action {
	enum { POOL_STALL_WAIT, POOL_STALL_EXCLUDE, POOL_STALL_RESIGN } verb;
	struct pool_end  victim;
	struct pool_path cause;
	bool             is_isolated; /**< The victim works with no witness, so no detour leads to it. */
};

/** The rank that the last decisions have called isolated. It starts zeroed. */
struct pool_isolation {
	d_rank_t rank;
	uint64_t first_ns, last_ns;
};

/** Is the end's target, or any target of the rank that it stands for, in service? */
bool pool_end_serves(const struct pool_map *map, struct pool_end end);
/** Do requests depend on the path? That holds between targets in service, and between them and the service's @leader. */
bool pool_path_matters(const struct pool_map *map, const struct pool_path *path, d_rank_t leader);
/** How many nodes may be out of service, if the containers have an rd_fac from @lowest to @highest. */
uint32_t pool_stall_limit(uint32_t lowest, uint32_t highest, bool is_isolated);
/** Returns one step. The caller asks again under the new map. */
struct pool_stall_action pool_stall_next(const struct pool_stall_facts *facts);
/**
 * A host that pauses for a second looks isolated too. So an exclusion that makes data unavailable or costs the leader must wait,
 * until the decisions of several seconds have agreed on it. Returns true if @action may be taken now.
 */
bool pool_stall_is_confirmed(const struct pool_stall_facts *facts, const struct pool_stall_action *action,
			     struct pool_isolation *seen, uint64_t now_ns);
