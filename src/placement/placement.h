/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Where an object's shards are: a pure function of object ID, class and pool map. Jump-map
 * placement: each shard starts from a hash of the object ID, picks a rank by jump consistent hash over
 * the ranks not used yet for the object's redundancy group, then a target within it, so that shards
 * spread evenly and few move when the map changes.
 */
#pragma once

#include <daos_obj.h>
#include <daos_obj_class.h>
#include "placement/pool_map.h"

enum pl_group_state {
	PL_GROUP_ACTIVE,
	PL_GROUP_WAITING, /**< The group needs a member that is out of service. */
	PL_GROUP_LOST,    /**< Too few members have the group's data. */
};
struct pl_shard {
	uint32_t tgt_id; /**< in the pool map */
	d_rank_t rank;
	uint32_t tgt_idx;
	uint32_t status;    /**< Of the target. DOWN also stands for a target in service that takes no part in this group. */
	uint32_t fseq;      /**< Of the target. */
	uint32_t keeps;     /**< it is a copy: it has all keys, and all values that are not in cells of an erasure code */
	bool     full;      /**< pl_shard_is_full() */
	bool     has_cells; /**< pl_shard_has_cells() */
	bool     needed;    /**< If the group is waiting, the return of this member helps it. */
	bool salvaged; /**< A loss was accepted. The member's cells have to be compared with the leader's, although it has them. */
	bool reverted; /**< A loss was accepted, and the group continues with a replica that is outdated or empty. */
	bool vacant;   /**< A loss was accepted, and the group has no member until a migration gives it new ones. */
	uint8_t state; /**< pl_group_state() */
};
struct pl_layout {
	uint32_t        map_version;
	uint32_t        grp_nr;   /**< redundancy groups */
	uint32_t        grp_size; /**< shards in each */
	uint32_t        copy_nr;  /**< of those, how many are copies */
	uint32_t        data_nr;  /**< erasure code: so many members give back what is in cells; 0: there are no cells */
	uint32_t        shard_nr; /**< grp_nr * grp_size */
	bool            moves;    /**< some shards may be moving: pl_shard_next() */
	struct pl_shard shards[]; /**< shard i is member i % grp_size of group i / grp_size */
};
/** An object that was copied from a wider pool has several shards on a target. This bounds the work of computing its layout. */
#define PL_SHARDS_PER_TARGET_MAX 256u
/** Taken by the caller, free(). INVAL unknown class | NOSPACE fewer nodes than a group needs, or too many shards. */
int pl_obj_layout(const struct pool_map *map, daos_obj_id_t oid, struct pl_layout **ret_layout) MUST_CHECK;
/** Where shard @i is being copied to, on a target that has no copy of its group yet; NULL: it stays, or is no copy. */
const struct pl_shard *pl_shard_next(const struct pl_layout *lo, uint32_t i);
/** Does the replica member have all data of its group? Then it may serve reads, and lead. */
static inline bool
pl_shard_is_full(const struct pl_layout *lo, const struct pl_shard *shard)
{
	return shard->full;
}
/** Does the member of an erasure-coded group have all its cells? */
static inline bool
pl_shard_has_cells(const struct pl_layout *lo, const struct pl_shard *shard)
{
	return shard->has_cells;
}
/** An erasure-coded group that lacks only cells is not ACTIVE, but still has a leader, which serves its keys and small values. */
static inline enum pl_group_state
pl_group_state(const struct pl_layout *lo, uint32_t grp)
{
	return lo->shards[(size_t)grp * lo->grp_size].state;
}
/** The member that gives changes their order: the first full one. NULL: all are out of service. */
const struct pl_shard *pl_group_leader(const struct pl_layout *lo, uint32_t grp);
/** dkey hash to redundancy group: jump consistent hash. */
uint32_t pl_dkey_group(uint64_t dkey_hash, uint32_t grp_nr);
/** Integer dkeys (DAOS_OT_*_UINT64 types) hash as themselves; others by a 64-bit hash of the bytes. */
uint64_t pl_dkey_hash(daos_obj_id_t oid, const d_iov_t *dkey);
/** Nodes and targets that objects are placed on; @at_first: of those that the pool was made with. */
void pl_dims(const struct pool_map *map, bool at_first, uint32_t *ret_node_nr, uint32_t *ret_tgt_nr);
/** Groups and replicas of a class with X (all) resolved against the map. */
int pl_class_dims(daos_oclass_id_t cid, const struct pool_map *map, uint32_t *ret_grp_nr, uint32_t *ret_grp_size) MUST_CHECK;
