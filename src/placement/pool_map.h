/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The pool map: which targets of which ranks make a pool, and their states; versioned. Immutable
 * once made and counted, so readers share it without locks: a change is a new map.
 */
#pragma once

#include <gurt/types.h>
#include "base/util.h"

struct pool_map;

enum pool_comp_status { PO_COMP_ST_NEW = 1, PO_COMP_ST_UP = 2, PO_COMP_ST_UPIN = 4, PO_COMP_ST_DOWN = 8,
	PO_COMP_ST_DOWNOUT = 16, PO_COMP_ST_DRAIN = 32 };

/**
 * What a target's state permits. NEW: it holds nothing yet, no object is placed there. UP: it is being filled, and gets all
 * changes. UPIN, DRAIN: it has everything. DOWN, DOWNOUT: out of service; after DOWNOUT its data is on other targets.
 */
#define PO_ST_HAS_ALL (PO_COMP_ST_UPIN | PO_COMP_ST_DRAIN)
#define PO_ST_SERVES  (PO_COMP_ST_UP | PO_ST_HAS_ALL)
#define PO_ST_FAILED  (PO_COMP_ST_DOWN | PO_COMP_ST_DOWNOUT)

/** Sets of group sizes: PO_SIZE() of the number of members; with erasure code, of the failures that it survives plus one. */
#define PO_SIZES_ALL      0xffu
#define PO_SIZE(nr)       (1u << ((nr) > 8 ? 7 : (nr)-1))
#define PO_SIZES_FROM(nr) (PO_SIZES_ALL & ~(PO_SIZE(nr) - 1))
/** For which groups does placement pass over a target? */
struct pool_place {
	uint8_t out;   /**< of these sizes its shards are on spares */
	uint8_t fresh; /**< it joined the pool later: of these sizes no shard was ever placed on it */
};

/** What the change that made a map found out about a target's data. Only the map's history keeps this. */
enum pool_loss { POOL_LOSS_NONE, POOL_LOSS_EMPTIED, POOL_LOSS_REWOUND };

struct pool_target {
	uint32_t id;      /**< position in the pool, 0..target_nr-1: never changes */
	d_rank_t rank;
	uint32_t tgt_idx; /**< on its rank */
	uint32_t status;  /**< enum pool_comp_status */
	uint32_t          fseq;    /**< map version when it last had everything and failed; 0: never, 1: it has lost everything */
	bool              held;    /**< DOWN by an administrator's wish: it doesn't come back by itself */
	bool              given_up; /**< DOWNOUT, and nobody waits for what may be there alone */
	uint8_t           loss;     /**< enum pool_loss */
	struct pool_place now;      /**< which shards are there */
	struct pool_place next;     /**< the same once all data has moved; differs from `now` while it moves */
};
/** It was given up, or an administrator has had all its data moved away. Nobody expects it back. */
static inline bool
pool_target_has_departed(const struct pool_target *tgt)
{
	return tgt->given_up || (tgt->held && (tgt->now.out | tgt->now.fresh) == PO_SIZES_ALL);
}
struct pool_domain { /**< a rank */
	d_rank_t rank;
	uint32_t node;    /**< ranks of one number are likely to fail together */
	uint32_t node_at; /**< position in the map of the node's first rank, which stands for the node */
	uint32_t group;   /**< its performance domain: ranks of one number are near each other */
	uint32_t status;
	uint32_t tgt_first, tgt_nr; /**< ids */
};
/** All targets UPIN; ids in rank order. @nodes: of each of @ranks; NULL: each rank is a node. */
int  pool_map_create(const d_rank_list_t *ranks, const uint32_t *nodes, uint32_t tgts_per_rank, uint32_t version,
		     struct pool_map **ret_map) MUST_CHECK;
/** How many members of a redundancy group go to one performance domain before the next is taken; 0: domains do not count. */
struct pool_affinity {
	uint32_t ec, rp;
};
/** Of a map that was just created or extended, and that nobody else has: @groups are those of @ranks; NULL: 0. Without effect if
 *  @affinity is zero. */
void pool_map_set_groups(struct pool_map *map, struct pool_affinity affinity, const d_rank_list_t *ranks, const uint32_t *groups);
struct pool_affinity pool_map_affinity(const struct pool_map *map);
struct pool_map *pool_map_addref(struct pool_map *map);
void pool_map_decref(struct pool_map *map);
uint32_t pool_map_version(const struct pool_map *map);
uint32_t pool_map_target_nr(const struct pool_map *map);
uint32_t pool_map_rank_nr(const struct pool_map *map);
uint32_t pool_map_node_nr(const struct pool_map *map);
uint32_t pool_map_node(const struct pool_map *map, d_rank_t rank); /**< UINT32_MAX: there is no such rank */
const struct pool_target *pool_map_target(const struct pool_map *map, uint32_t id); /**< NULL out of range */
const struct pool_target *pool_map_find(const struct pool_map *map, d_rank_t rank, uint32_t tgt_idx);
const struct pool_domain *pool_map_domain(const struct pool_map *map, uint32_t idx);
/** NULL: there is none. */
const struct pool_domain *pool_map_find_rank(const struct pool_map *map, d_rank_t rank);
#define PO_ST_HELD     (1u << 31) /**< with PO_COMP_ST_DOWN: pool_target.held */
#define PO_ST_GIVEN_UP (1u << 29) /**< the same: pool_target.given_up */
/** For pool_map_set_status(), with PO_COMP_ST_DOWN: the target no longer has the data that it had. */
#define PO_ST_LOST (1u << 30)
/**
 * With PO_ST_LOST: the target has an older state of its data, which is better than nothing if a loss is accepted. It stays held or
 * given up, if it was.
 */
#define PO_ST_REWOUND (1u << 28)
/** A copy with the named targets' status changed and version + 1. */
int  pool_map_set_status(const struct pool_map *map, const uint32_t *ids, uint32_t nr, uint32_t status, struct pool_map **ret_map) MUST_CHECK;
/** A copy with version + 1 and other ranks behind the ones it has: NEW, with as many targets as the first. Errors: INVAL | EXIST */
int  pool_map_extend(const struct pool_map *map, const d_rank_list_t *ranks, const uint32_t *nodes, struct pool_map **ret_map) MUST_CHECK;
/** Ranks that the pool was made with: the first ones. */
uint32_t pool_map_made_nr(const struct pool_map *map);
/** A copy with version + 1, of which @fn may change each target's status, held, now and next. */
int  pool_map_edit(const struct pool_map *map, void (*fn)(struct pool_target *tgt, void *arg), void *arg, struct pool_map **ret_map) MUST_CHECK;
/** A copy whose version is higher by @nr, and which is the same otherwise. Errors: NOMEM */
int  pool_map_skip_versions(const struct pool_map *map, uint32_t nr, struct pool_map **ret_map) MUST_CHECK;
/** Are copies missing of what was on the target? After DOWNOUT they are complete again, elsewhere. */
static inline bool
pool_target_lacks(const struct pool_target *tgt)
{
	return tgt->status == PO_COMP_ST_DOWN ||
	       (tgt->status == PO_COMP_ST_UP && tgt->now.out == tgt->next.out && tgt->now.fresh == tgt->next.fresh);
}
static inline bool
pool_target_moves(const struct pool_target *tgt)
{
	return tgt->now.out != tgt->next.out || tgt->now.fresh != tgt->next.fresh;
}
/** Is that so of any? */
bool pool_map_is_degraded(const struct pool_map *map);
/** Does data move between targets? */
bool pool_map_moves(const struct pool_map *map);
/** That, or a target is being filled with what it lacks. */
bool pool_map_is_copying(const struct pool_map *map);
/** Version in which shards got other places last; 0: never. */
uint32_t pool_map_moved(const struct pool_map *map);
/** Version in which data began or ceased to move last; 0: never. */
uint32_t pool_map_stirred(const struct pool_map *map);
/** Targets whose status is in the mask. */
uint32_t pool_map_count(const struct pool_map *map, uint32_t status_mask);
/** Nodes that have such a target. */
uint32_t pool_map_nodes_with(const struct pool_map *map, uint32_t status_mask);
/** Nodes with a target that is out of service, or (@with_returning) UP, and that has places in groups of @size members. */
uint32_t pool_map_nodes_absent(const struct pool_map *map, uint32_t size, bool with_returning);
/** Wire and durable form: versioned, checksummed. Packed size by pool_map_packed_bytes(). Unpack: -DER_DF_INVAL, -DER_DF_INCOMPT. */
size_t pool_map_packed_bytes(const struct pool_map *map);
void   pool_map_pack(const struct pool_map *map, void *buf);
int    pool_map_unpack(const void *buf, size_t bytes, struct pool_map **ret_map) MUST_CHECK;
