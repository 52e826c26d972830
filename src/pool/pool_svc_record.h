/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * How the pool service changes its map, and what it stores about failures beside the map. On xstream 0, while the service leads.
 */
#pragma once

#include "placement/pool_history.h"
#include "pool/pool_svc.h"

/** How many fault domains may be out of service, by the redundancy factors of the pool and its containers. */
struct pool_factors {
	uint32_t pool;
	/* The others are those of the containers. Without containers, they are the pool's. */
	uint32_t lowest; /**< The pool_judged_fac() of the last two. */
	uint32_t highest;
	uint32_t lowest_rd_fac, weakest; /**< As in struct pool_cont_facs. */
};
MAY_YIELD int pool_factors_get(struct pool_svc *svc, struct rdb_tx *tx, struct pool_factors *ret_factors) MUST_CHECK;
MAY_YIELD int pool_factors_read(struct pool_svc *svc, struct pool_factors *ret_factors) MUST_CHECK;
/**
 * Are more fault domains absent from @map than every group survives? Then only a history tells which members have all data.
 * @data_nr is as in struct pool_change.
 */
bool pool_map_is_critical(const struct pool_map *map, uint32_t lowest_rd_fac, uint8_t data_nr);
/** Can the states of the targets alone no longer describe every group after the change from @before to @after? */
bool pool_map_needs_history(const struct pool_map *before, const struct pool_map *after, uint32_t lowest_rd_fac, uint8_t data_nr);
/** Has the pool lost ranks permanently, and so few nodes left that a group can be wider than the pool? */
bool pool_groups_may_lack_places(const struct pool_map *map);
/** The nodes that erasure coding needs, if the pending drain would leave fewer. Otherwise 0. */
MAY_YIELD uint32_t pool_drain_needs(struct pool_svc *svc, const struct pool_map *map);

/** Reads the record when the service becomes the leader. */
MAY_YIELD int pool_record_load(struct pool_svc *svc, struct rdb_tx *tx) MUST_CHECK;
/** The service is being recovered from a replica that may lack reports. Writes a record for @map that relies on none of them. */
int pool_record_recover(struct pool_svc *svc, struct rdb_tx *tx, const struct pool_map *map) MUST_CHECK;
/** Does the record have @flag (enum pool_record_flag)? */
bool pool_record_has(const struct pool_svc *svc, uint32_t flag);
#define POOL_RECORD_RELEASES (POOL_RECORD_WITNESSED | POOL_RECORD_RELEASE_4)
/** Stores those of the flags POOL_RECORD_RELEASES that hold for all engines. */
MAY_YIELD int pool_record_releases(struct pool_svc *svc, uint32_t flags) MUST_CHECK;
/** Stores an administrator's wish to start or stop the rebuild. */
MAY_YIELD int pool_record_wish(struct pool_svc *svc, enum pool_rebuild wish) MUST_CHECK;
/** The earliest epoch that an excluded target of @ranks may lack. 0: unknown. DAOS_EPOCH_MAX: nothing was written without them. */
daos_epoch_t pool_record_since(const struct pool_svc *svc, const d_rank_list_t *ranks);

/** Writes @map, the successor of svc->ps_map, into @tx. This starts, continues or drops the map's history. */
MAY_YIELD int pool_svc_map_put(struct pool_svc *svc, struct rdb_tx *tx, struct pool_map *map, enum pool_step_kind kind) MUST_CHECK;

/** A change of the map that no request asked for. */
struct pool_commit {
	uint32_t             version;      /**< Of the map that was changed. */
	enum pool_step_kind  kind;         /**< COPYING if a copy begins, COPIED if it is complete, and otherwise PLAIN. */
	const d_rank_list_t *returning;    /**< The ranks that a resync begins with, or NULL. */
	daos_epoch_t         since;        /**< The pool_record_since() with which they were prepared. */
	bool                 forbids_loss; /**< The commit fails with RF if the pool would have lost data under the new map. */
	bool                 begins_history; /**< The new map gets a history, even if its states need none yet. */
};
/**
 * Makes @map the pool's map, and takes the reference.
 * Errors: AGAIN the map or the record has changed meanwhile | UNINIT the resync that would be complete has missed a write
 */
MAY_YIELD int pool_svc_commit(struct pool_svc *svc, const struct pool_commit *commit, struct pool_map *map) MUST_CHECK;
/** Gives a possible next map a history, even if the pool would keep none, so that it tells which groups are lost. */
int pool_svc_map_trace(const struct pool_svc *svc, struct pool_map *map) MUST_CHECK;
