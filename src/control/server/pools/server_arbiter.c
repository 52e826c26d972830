/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/pools/server_arbiter.h"

#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_db.h"
#include "raft/raft.h"

uint32_t
arbiter_epoch(const struct ms_pool *pool)
{
	return pool != NULL ? pool->service.epoch : 0;
}

uint32_t
arbiter_in_sync(const struct ms_pool *pool)
{
	return pool != NULL && pool->service.mirror.is_set ? pool->service.mirror.rank : MGMT_NO_MIRROR;
}

uint32_t
arbiter_mirror(const struct ms_pool *pool)
{
	return pool != NULL && !pool->service.pending ? arbiter_in_sync(pool) : MGMT_NO_MIRROR;
}

/** Was the present epoch granted to @rank, which has not reported since? */
static bool
is_pending_for(const struct ms_pool *pool, uint32_t rank)
{
	return pool->service.pending && pool->service.leader == rank;
}

/** Returns the record's "service" for a claim of @epoch. A restored database can be in an older epoch than the service. */
static struct ms_service *
service_in_epoch(struct ms_pool *pool, uint32_t epoch)
{
	if (pool->service.epoch < epoch)
		pool->service = (struct ms_service){.epoch = epoch};
	return &pool->service;
}

void
arbiter_grant(struct ms_pool *pool, uint32_t rank, uint32_t epoch)
{
	struct ms_service *service = service_in_epoch(pool, epoch);

	service->leader = rank;
	service->pending = true;
	pool->svc_reps = (struct ms_ranks){1, &service->leader};
}

void
arbiter_forget_mirrors(struct ms_db *draft)
{
	MS_EACH(each, draft->pools) {
		struct ms_pool *pool = ms_db_edit(draft, each);

		pool->service.mirror.is_set = false;
	}
}

/* ---- claims ---- */

/** Claims can overtake each other. The release of a configuration's mirror comes after every report of that configuration. */
static uint64_t
serial_of(const struct mgmt_svc_claim *claim)
{
	return 2 * claim->conf_index + (claim->kind == MGMT_CLAIM_RELEASE);
}

static void
record_report(struct ms_service *service, const struct mgmt_svc_claim *claim)
{
	service->copies = (struct ms_ranks){claim->copies.rl_nr, claim->copies.rl_ranks};
	service->settled = claim->settled;
	service->pending = false;
	if (claim->mirror != MGMT_NO_MIRROR) {
		service->leader = claim->rank;
		service->mirror = (struct ms_optional_rank){true, claim->mirror};
		service->mirror_index = claim->commit;
	}
	if (claim->map_version > service->map_version) {
		service->map_version = claim->map_version;
		service->map_index = claim->commit;
	}
}

static int
decide_for_leader(struct ms_pool *pool, const struct mgmt_svc_claim *claim)
{
	struct ms_service *service;

	if (claim->epoch < arbiter_epoch(pool))
		return -DER_STALE;
	service = service_in_epoch(pool, claim->epoch);
	/* The voter may be an older image, which must not continue alone while its mirror counts as current. */
	if (serial_of(claim) < service->serial)
		return claim->kind == MGMT_CLAIM_RELEASE && service->mirror.is_set ? -DER_AGAIN : 0;
	service->serial = serial_of(claim);
	service->mirror.is_set = false;
	if (claim->kind == MGMT_CLAIM_REPORT)
		record_report(service, claim);
	return 0;
}

/** Safety does not depend on this. It keeps a leader that is only restarting, or only cut off from its mirror. */
static bool
leader_is_gone(const struct ms_pool *pool, const struct ms_db *db, const struct mgmt_svc_claim *claim)
{
	const struct ms_member *leader = ms_db_member(db, pool->service.leader);

	if (leader == NULL || leader->state == MS_MEMBER_BARRED)
		return true;
	if (ms_member_serves(leader))
		return claim->leader_lost;
	return claim->silent_s >= (leader->state == MS_MEMBER_EXCLUDED ? ARBITER_EXCLUDED_S : ARBITER_ABSENT_S);
}

static int
decide_for_mirror(struct ms_pool *pool, const struct ms_db *db, const struct mgmt_svc_claim *claim)
{
	if (claim->epoch + 1 == arbiter_epoch(pool) && is_pending_for(pool, claim->rank))
		return 0; /* the reply was lost, or the engine restarted before it took over */
	if (claim->epoch < arbiter_epoch(pool))
		return -DER_STALE;
	if (claim->epoch > arbiter_epoch(pool) || arbiter_mirror(pool) != claim->rank || !leader_is_gone(pool, db, claim))
		return -DER_NO_PERM;
	/* A mirror has stored every commit, unless it runs on an older image. One of release d558e95 sends no index. */
	if (claim->commit != 0 && claim->commit < pool->service.mirror_index)
		return -DER_DATA_LOSS;
	if (pool->service.serial != serial_of(claim))
		return -DER_NO_PERM;
	arbiter_grant(pool, claim->rank, claim->epoch + 1);
	pool->service.mirror = (struct ms_optional_rank){true, claim->rank}; /* for arbiter_in_sync() */
	return 0;
}

int
arbiter_decide(struct ms_pool *pool, const struct ms_db *db, const struct mgmt_svc_claim *claim)
{
	if (claim->conf_index == 0 || claim->conf_index > INT64_MAX / 4 || claim->epoch == UINT32_MAX ||
	    claim->rank == MGMT_NO_MIRROR)
		return -DER_INVAL;
	if (claim->kind == MGMT_CLAIM_TAKE_OVER)
		return decide_for_mirror(pool, db, claim);
	if (claim->kind == MGMT_CLAIM_REPORT || claim->kind == MGMT_CLAIM_RELEASE)
		return decide_for_leader(pool, claim);
	return -DER_INVAL;
}

/* ---- recovery ---- */

static bool
is_newer(const struct arbiter_replica *a, const struct arbiter_replica *b)
{
	return a->last_term > b->last_term || (a->last_term == b->last_term && a->last_index > b->last_index);
}

static bool
has_quorum(const struct arbiter_replica *replicas, size_t nr, const struct arbiter_replica *newest, uint32_t epoch)
{
	uint32_t voter_nr = 0;

	for (size_t i = 0; i < nr; i++) {
		if (replicas[i].fenced || RAFT_EPOCH(replicas[i].last_term) < epoch)
			continue;
		voter_nr += replicas[i].votes;
	}
	return voter_nr > newest->voter_nr / 2;
}

enum arbiter_verdict
arbiter_choose(const struct ms_pool *pool, const struct arbiter_replica *replicas, size_t nr, uint32_t *ret_rank,
	       uint32_t *ret_epoch)
{
	const struct arbiter_replica *newest = replicas;
	uint32_t                      epoch;

	if (nr == 0)
		return ARBITER_NO_REPLICA;
	for (size_t i = 1; i < nr; i++)
		if (is_newer(&replicas[i], newest))
			newest = &replicas[i];
	epoch = MAX_OF(arbiter_epoch(pool), RAFT_EPOCH(newest->last_term));
	if (has_quorum(replicas, nr, newest, epoch))
		return ARBITER_HAS_QUORUM;
	for (size_t i = 0; i < nr; i++)
		if (replicas[i].leads && RAFT_EPOCH(replicas[i].last_term) >= epoch)
			return ARBITER_STILL_LED;
	*ret_rank = newest->rank;
	*ret_epoch = epoch + 1;
	if (RAFT_EPOCH(newest->last_term) < epoch)
		return is_pending_for(pool, newest->rank) ? ARBITER_RECOVER : ARBITER_OUTDATED;
	return newest->last_index < MAX_OF(pool->service.map_index, pool->service.mirror_index) ? ARBITER_OUTDATED
												: ARBITER_RECOVER;
}
