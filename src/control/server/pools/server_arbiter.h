/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The decisions of the management service about pool services, as pure functions. They use the member "service" of a pool's record:
 *
 *     {"epoch", "serial", "leader", "mirror", "copies": [], "settled", "map_version", "map_index", "pending"}
 *
 * "epoch" counts failovers and recoveries. "serial" orders the claims of one epoch. "mirror" is the rank that may take over; it is
 * absent if none may. A replica whose log reaches "map_index" has the pool map "map_version". "pending" is true from the grant of
 * an epoch until its leader reports. A record without "service" is in epoch 0, and has no copies.
 * docs/internals/service-recovery.md explains the protocol.
 */
#pragma once

#include <jansson.h>

#include "base/util.h"
#include "mgmt/mgmt_claim.h"

/**
 * A mirror replaces a leader that it has not heard for so long, if the leader's rank is excluded, or if its engine has stopped or
 * crashed. The delays let a whole system shut down and start, and an engine restart, without a failover.
 */
#define ARBITER_EXCLUDED_S 10
#define ARBITER_ABSENT_S   30

uint32_t arbiter_epoch(const json_t *pool);
/** The rank that may take over, or MGMT_NO_MIRROR. */
uint32_t arbiter_mirror(const json_t *pool);
/**
 * Decides a claim, and changes @pool accordingly. @members are those of the system database.
 * Errors, which change nothing: STALE the sender's epoch is over | NO_PERM refused | INVAL
 */
int  arbiter_decide(json_t *pool, const json_t *members, const struct mgmt_svc_claim *claim) MUST_CHECK;
/** Records that @rank alone has the service of the new epoch @epoch. */
void arbiter_grant(json_t *pool, uint32_t rank, uint32_t epoch);
/** A database that was restored may name mirrors that have fallen behind since. Their leaders report them again. */
void arbiter_forget_mirrors(json_t *doc);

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
	ARBITER_NO_REPLICA,
};
/** Chooses the newest of @replicas. @ret_epoch is the epoch to grant. Both results are set for the first two verdicts. */
enum arbiter_verdict arbiter_choose(const json_t *pool, const struct arbiter_replica *replicas, size_t nr, uint32_t *ret_rank,
				    uint32_t *ret_epoch);
