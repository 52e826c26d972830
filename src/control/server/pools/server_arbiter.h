/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The decisions of the management service about pool services, as pure functions. They use struct ms_service.
 * docs/internals/service-recovery.md explains the protocol.
 */
#pragma once

#include "control/server/sysdb/ms_db.h"
#include "mgmt/mgmt_claim.h"

/**
 * A mirror replaces a leader that it has not heard for so long, if the leader's rank is excluded, or if its engine has stopped or
 * crashed. The delays let a whole system shut down and start, and an engine restart, without a failover.
 */
#define ARBITER_EXCLUDED_S 10
#define ARBITER_ABSENT_S   30

uint32_t arbiter_epoch(const struct ms_pool *pool);
/** The rank that may take over, or MGMT_NO_MIRROR. */
uint32_t arbiter_mirror(const struct ms_pool *pool);
/** For replies to claims: the mirror, also between its takeover and its first report. A recovery by command leaves none. */
uint32_t arbiter_in_sync(const struct ms_pool *pool);
/**
 * Decides a claim, and changes @pool accordingly. @pool then borrows the claim's list of copies.
 * Errors, which change nothing: STALE the sender's epoch is over | NO_PERM refused | DATA_LOSS the mirror lacks commits | INVAL
 */
int  arbiter_decide(struct ms_pool *pool, const struct ms_db *db, const struct mgmt_svc_claim *claim) MUST_CHECK;
/** Records that @rank alone has the service of the new epoch @epoch. */
void arbiter_grant(struct ms_pool *pool, uint32_t rank, uint32_t epoch);
/** A database that was restored may name mirrors that have fallen behind since. Their leaders report them again. */
void arbiter_forget_mirrors(struct ms_db *draft);

/** What a rank that answered holds of a service. See struct rdb_status. */
struct arbiter_replica {
	uint32_t rank;
	uint64_t last_term, last_index;
	uint32_t voter_nr;
	bool     votes, leads, fenced;
};
enum arbiter_verdict {
	ARBITER_RECOVER,    /**< from the chosen replica */
	ARBITER_OUTDATED,   /**< the same, but the replica is known to lack changes */
	ARBITER_HAS_QUORUM, /**< the service needs no recovery */
	ARBITER_STILL_LED,  /**< too few voters are left, but the leader has not noticed that yet */
	ARBITER_NO_REPLICA,
};
/** Chooses the newest of @replicas. @ret_epoch is the epoch to grant. Both results are set for the first two verdicts. */
enum arbiter_verdict arbiter_choose(const struct ms_pool *pool, const struct arbiter_replica *replicas, size_t nr,
				    uint32_t *ret_rank, uint32_t *ret_epoch);
