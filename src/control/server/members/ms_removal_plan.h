/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Decides the next step of removing ranks. The decisions are pure functions, so a repeated request continues the last one. */
#pragma once

#include "control/server/sysdb/server_db.h"
#include "drpc/mgmt.pb-c.h"

/** What a pool has to do next about one rank. */
enum departure {
	DEPARTURE_DONE,
	DEPARTURE_DRAIN,
	DEPARTURE_EXCLUDE, /**< the rank has failed, so its data is rebuilt from the other replicas */
	DEPARTURE_GIVE_UP, /**< the rebuild is over, but the pool still expects the data that has no redundancy */
	DEPARTURE_NR,
};
enum departure departure_of(const struct ms_db *db, const Mgmt__PoolQueryResp *query, uint32_t rank);
bool departure_of_service_is_done(const Mgmt__PoolQueryResp *query, struct ms_ranks leaving);

struct removal_facts {
	struct ms_ranks       ranks;
	const struct ms_pool *asked;       /**< The last pool that was asked, or NULL. */
	bool                  pools_wait;  /**< One of those still has data or a replica of its service on the ranks. */
	bool                  db_has_left; /**< Their hosts do not keep the system database. */
};
enum removal_verb {
	REMOVAL_ASK_POOL, /**< And start its departures. */
	REMOVAL_WAIT,
	REMOVAL_EXCLUDE, /**< That ends the request. */
	REMOVAL_MOVE_DB,
	REMOVAL_DELETE, /**< ms_members_delete() */
};
/**
 * @db is the state in which the request began. So only a request that found the ranks excluded before it asked the pools deletes
 * them, and no new pool can be on them. @ret_pool is set for REMOVAL_ASK_POOL.
 */
enum removal_verb removal_next(const struct ms_db *db, const struct removal_facts *facts, const struct ms_pool **ret_pool);
/** An edit that takes a struct ms_ranks. It also deletes the records of pools that have no rank left. Errors: AGAIN */
int ms_members_delete(struct ms_db *draft, void *ranks, struct answer *a);
