/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Decides the next step of creating, destroying and growing a pool. Each decision is a pure function of the system database and of
 * what the ranks have answered, so a new leader or a repeated command continues where the last one stopped.
 *
 * The database names a rank before that rank gets a shard, and until the shard is gone. A record can be older than the disks,
 * because a write has failed or a copy was restored. So a container is erased only if an administrator has destroyed its pool.
 */
#pragma once

#include "control/server/sysdb/server_db.h"

/** What the ranks of a pool have on their disks. The counts are of ranks. */
struct pool_holdings {
	bool   is_known;
	size_t shard_nr, voter_nr; /**< have shards; have the voting replica that the record names */
	size_t lacking_nr;         /**< lack their shards or that replica */
	size_t used_nr;            /**< have a container */
	size_t unknown_nr;         /**< do not tell whether they have one */
};

/* ---- creating ---- */

enum creation_progress {
	CREATION_ABANDONED, /**< No request works on it. */
	CREATION_REQUESTED,
	CREATION_RECORDED,
	CREATION_MADE, /**< The engines have made the shards and the service. */
};
enum pool_service_sign { SERVICE_UNASKED, SERVICE_ANSWERS, SERVICE_ABSENT, SERVICE_SILENT };
struct creation_facts {
	enum creation_progress progress;
	struct pool_holdings   held;
	enum pool_service_sign service;
};
enum creation_verb {
	CREATION_REST,
	CREATION_RECORD, /**< ms_pool_record() */
	CREATION_MAKE,
	CREATION_CONFIRM, /**< ms_pool_confirm() */
	CREATION_SURVEY,  /**< Find the holdings. */
	CREATION_ASK_SERVICE,
	CREATION_DROP, /**< ms_pool_drop(), with all ranks left over */
};
/** @pool is NULL if the database has no record. */
enum creation_verb creation_next(const struct ms_pool *pool, const struct creation_facts *facts);

/* ---- destroying ---- */

struct destruction_facts {
	bool                 force, recursive;
	struct pool_holdings held;
	bool                 has_no_service; /**< The voters run no replica, although they may store one. */
	bool                 is_erased;
};
enum destruction_verb {
	DESTRUCTION_REFUSE_RANK,   /**< A rank is expected back, and does not run. */
	DESTRUCTION_REFUSE_QUORUM, /**< The service cannot tell whether the pool is in use. */
	DESTRUCTION_REFUSE_USED,   /**< The service has lost its replicas, and shards may have containers. */
	DESTRUCTION_SURVEY,
	DESTRUCTION_ERASE,         /**< On the ranks that serve, unless the service objects. */
	DESTRUCTION_ERASE_UNASKED, /**< The same without the service. */
	DESTRUCTION_DROP,          /**< ms_pool_drop(), with the other ranks left over */
};
/** @ret_rank is set for DESTRUCTION_REFUSE_RANK. */
enum destruction_verb destruction_next(const struct ms_db *db, const struct ms_pool *pool, const struct destruction_facts *facts,
				       uint32_t *ret_rank);

/** The shards that one rank may still have of a pool that is gone. */
struct leftover_facts {
	const char          *uuid;
	uint32_t             rank;
	struct pool_holdings held; /**< of that rank */
	bool                 is_erased;
};
enum leftover_verb {
	LEFTOVER_REST,
	LEFTOVER_SURVEY,
	LEFTOVER_ERASE,
	LEFTOVER_STRIKE, /**< ms_left_strike() */
	LEFTOVER_KEEP,   /**< The same, but the shards have containers, and stay for the checker. */
};
enum leftover_verb leftover_next(const struct ms_db *db, const struct leftover_facts *facts);

/* ---- growing ---- */

struct growth_facts {
	size_t                  asked_nr; /**< So many ranks of the pool, from its first, have said that they have room. */
	struct ms_optional_rank small;    /**< The first of them that has not grown. */
	bool                    is_calm;  /**< The check has passed. */
};
enum growth_verb {
	GROWTH_ASK,
	GROWTH_CHECK_RANK, /**< A restart counts as a failure for every pool on the rank, so none may have another one. */
	GROWTH_RESTART,    /**< The engine enlarges its shards while it starts. */
	GROWTH_CHECK_POOL,
	GROWTH_RECORD, /**< ms_pool_resize() */
};
/** @ret_rank is set for the first three verbs. */
enum growth_verb growth_next(const struct ms_pool *pool, const struct growth_facts *facts, uint32_t *ret_rank);

/* ---- edits ---- */

/** These take a struct ms_pool. Errors: EXIST | NONEXIST */
int ms_pool_record(struct ms_db *draft, void *pool, struct answer *a);
int ms_pool_confirm(struct ms_db *draft, void *pool, struct answer *a);
int ms_pool_resize(struct ms_db *draft, void *pool, struct answer *a);
/** These take a struct ms_left. */
int ms_pool_drop(struct ms_db *draft, void *left, struct answer *a);
int ms_left_strike(struct ms_db *draft, void *left, struct answer *a);
