/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The history of a pool map: the states that its targets have had since more of them failed than every group survives.
 *
 * As long as each redundancy group has a member in service, the states of the targets tell which members have all data. Beyond that
 * point the answer differs from group to group, and depends on the order of failures and returns. The map then records that order
 * as a list of steps, and placement replays the list for each group (pl_replay.c). The pool service drops the history when every
 * group is complete again. Ceph's "past intervals" solve the same problem.
 */
#pragma once

#include "placement/pool_map.h"

enum pool_step_kind {
	POOL_STEP_PLAIN,    /**< No data is being copied. */
	POOL_STEP_COPYING,  /**< Members that lack data receive all writes, and copy the older ones. */
	POOL_STEP_COPIED,   /**< The copy of the previous step is complete. */
	POOL_STEP_ACCEPTED, /**< An administrator has accepted the loss of data. */
	POOL_STEP_KIND_NR
};

/** The newest map versions under which a rank may have stored writes, or served reads, in groups that lacked a member. */
struct pool_rank_use {
	uint32_t wrote, read;
};

/** What the pool service knows about a change of the map, beyond the two maps. */
struct pool_change {
	enum pool_step_kind kind;   /**< COPIED, ACCEPTED, or PLAIN for any other change. */
	bool                begins; /**< If the old map has no history, the new one starts one. */
	/** COPIED: the copy may have left out groups that lack cells, but whose replica members accept writes. */
	bool skips_writable;
	/** The most members that any group needs. It may be 0 while every group has found places for all of its members. */
	uint8_t                     data_nr;
	const struct pool_rank_use *uses; /**< For each rank of the old map, by position. NULL: any rank may have done anything. */
};

/** Gives @after, which nobody else has seen yet, the history of @before and this change. Errors: NOMEM | OVERFLOW too many steps */
int  pool_map_record(struct pool_map *after, const struct pool_map *before, const struct pool_change *change) MUST_CHECK;
bool pool_map_has_history(const struct pool_map *map);
/** The pool_change.data_nr of the last step, or 0 without a history. */
uint8_t pool_map_data_nr(const struct pool_map *map);
/** Drops the history of a map that nobody else has seen yet, if no group that survives @rd_fac failures still needs it. */
void pool_map_forget(struct pool_map *map, uint32_t rd_fac);
/** The two halves of pool_map_forget(). */
bool pool_map_may_forget(const struct pool_map *map, uint32_t rd_fac);
void pool_map_drop_history(struct pool_map *map);
/** With a history, a copy can be in progress although no target changes its state. The map must not be published yet. */
void pool_map_set_syncing(struct pool_map *map, bool syncing);
/** May a target in service lack data that a copy can bring it now? That is so after an administrator has accepted a loss. */
bool pool_map_wants_sync(const struct pool_map *map);
/** Does the history have an accepted loss? A group may then continue with an empty member. */
bool pool_map_has_accepted(const struct pool_map *map);
/**
 * Did unreplicated objects get other places while the target was absent? Its own ones are then still there, and only the history
 * says so. That lasts until the target has its places back, or is given up.
 */
bool pool_target_is_bypassed(const struct pool_map *map, uint32_t id);
bool pool_map_has_bypassed(const struct pool_map *map);
/**
 * Did the last completed copy end a drain? A group with more members than nodes are left may have kept its places then, because it
 * had more of them in service. The next copy moves it.
 */
bool pool_map_has_just_drained(const struct pool_map *map);
/** Release d558e95 cannot read a longer history. */
#define POOL_STEP_NR_RELEASE_3 4096u
uint32_t pool_map_step_nr(const struct pool_map *map);

enum pool_verdict {
	POOL_DATA_SERVED,  /**< Every group has enough members in service. */
	POOL_DATA_WAITING, /**< Some groups may be waiting for a target that is out of service. */
	POOL_DATA_LOST,    /**< Some groups may have no complete member any more. This lasts until the loss is accepted. */
};
/** The worst state that a group which survives @rd_fac failures can be in. The result errs only towards the worse. */
enum pool_verdict pool_map_verdict(const struct pool_map *map, uint32_t rd_fac);
