/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/pools/server_arbiter.h"

#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_db.h"
#include "raft/raft.h"

static json_t *
service_of(const json_t *pool)
{
	return json_object_get(pool, "service");
}

static void
set_int(json_t *obj, const char *key, uint64_t value)
{
	json_object_set_new(obj, key, json_integer((json_int_t)value));
}

uint32_t
arbiter_epoch(const json_t *pool)
{
	return (uint32_t)db_int(service_of(pool), "epoch");
}

uint32_t
arbiter_mirror(const json_t *pool)
{
	const json_t *service = service_of(pool);

	return json_is_integer(json_object_get(service, "mirror")) ? (uint32_t)db_int(service, "mirror") : MGMT_NO_MIRROR;
}

/** Was the present epoch granted to @rank, which has not reported since? */
static bool
is_pending_for(const json_t *pool, uint32_t rank)
{
	return json_is_true(json_object_get(service_of(pool), "pending")) && db_int(service_of(pool), "leader") == rank;
}

/** Returns the record's "service" for a claim of @epoch. A restored database can be in an older epoch than the service. */
static json_t *
service_in_epoch(json_t *pool, uint32_t epoch)
{
	if (service_of(pool) == NULL || arbiter_epoch(pool) < epoch)
		json_object_set_new(pool, "service", json_pack("{s:I, s:[]}", "epoch", (json_int_t)epoch, "copies"));
	return service_of(pool);
}

void
arbiter_grant(json_t *pool, uint32_t rank, uint32_t epoch)
{
	json_t *service = service_in_epoch(pool, epoch);

	set_int(service, "leader", rank);
	json_object_set_new(service, "pending", json_true());
	json_object_set_new(pool, "svc_reps", json_pack("[I]", (json_int_t)rank));
}

void
arbiter_forget_mirrors(json_t *doc)
{
	json_t *pool;
	size_t  i;

	json_array_foreach(json_object_get(doc, "pools"), i, pool)
		json_object_del(service_of(pool), "mirror");
}

/* ---- claims ---- */

/** Claims can overtake each other. The release of a configuration's mirror comes after every report of that configuration. */
static uint64_t
serial_of(const struct mgmt_svc_claim *claim)
{
	return 2 * claim->conf_index + (claim->kind == MGMT_CLAIM_RELEASE);
}

static void
record_report(json_t *service, const struct mgmt_svc_claim *claim)
{
	json_t *copies = json_array();

	for (uint32_t i = 0; i < claim->copies.rl_nr; i++)
		json_array_append_new(copies, json_integer(claim->copies.rl_ranks[i]));
	json_object_set_new(service, "copies", copies);
	json_object_set_new(service, "settled", json_boolean(claim->settled));
	json_object_del(service, "pending");
	if (claim->mirror != MGMT_NO_MIRROR) {
		set_int(service, "leader", claim->rank);
		set_int(service, "mirror", claim->mirror);
	}
	if (claim->map_version > db_int(service, "map_version")) {
		set_int(service, "map_version", claim->map_version);
		set_int(service, "map_index", claim->commit);
	}
}

static int
decide_for_leader(json_t *pool, const struct mgmt_svc_claim *claim)
{
	json_t *service;

	if (claim->epoch < arbiter_epoch(pool))
		return -DER_STALE;
	service = service_in_epoch(pool, claim->epoch);
	if (serial_of(claim) < db_int(service, "serial"))
		return 0;
	set_int(service, "serial", serial_of(claim));
	json_object_del(service, "mirror");
	if (claim->kind == MGMT_CLAIM_REPORT)
		record_report(service, claim);
	return 0;
}

/** Safety does not depend on this. It keeps a leader that is only restarting, or only cut off from its mirror. */
static bool
leader_is_gone(const json_t *pool, const json_t *members, const struct mgmt_svc_claim *claim)
{
	const json_t *member;
	size_t        i;

	json_array_foreach(members, i, member) {
		if (db_int(member, "rank") != db_int(service_of(pool), "leader"))
			continue;
		if (server_member_serves(member))
			return claim->leader_lost;
		if (server_member_is_barred(member))
			return true;
		return claim->silent_s >=
		       (strcmp(db_str(member, "state"), "excluded") == 0 ? ARBITER_EXCLUDED_S : ARBITER_ABSENT_S);
	}
	return true;
}

static int
decide_for_mirror(json_t *pool, const json_t *members, const struct mgmt_svc_claim *claim)
{
	if (claim->epoch + 1 == arbiter_epoch(pool) && is_pending_for(pool, claim->rank))
		return 0; /* the reply was lost, or the engine restarted before it took over */
	if (claim->epoch < arbiter_epoch(pool))
		return -DER_STALE;
	if (claim->epoch > arbiter_epoch(pool) || arbiter_mirror(pool) != claim->rank ||
	    db_int(service_of(pool), "serial") != serial_of(claim) || !leader_is_gone(pool, members, claim))
		return -DER_NO_PERM;
	arbiter_grant(pool, claim->rank, claim->epoch + 1);
	return 0;
}

int
arbiter_decide(json_t *pool, const json_t *members, const struct mgmt_svc_claim *claim)
{
	if (claim->conf_index == 0 || claim->conf_index > INT64_MAX / 4 || claim->epoch == UINT32_MAX ||
	    claim->rank == MGMT_NO_MIRROR)
		return -DER_INVAL;
	if (claim->kind == MGMT_CLAIM_TAKE_OVER)
		return decide_for_mirror(pool, members, claim);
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
		if (replicas[i].leads)
			return true;
		voter_nr += replicas[i].votes;
	}
	return voter_nr > newest->voter_nr / 2;
}

enum arbiter_verdict
arbiter_choose(const json_t *pool, const struct arbiter_replica *replicas, size_t nr, uint32_t *ret_rank, uint32_t *ret_epoch)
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
	*ret_rank = newest->rank;
	*ret_epoch = epoch + 1;
	if (RAFT_EPOCH(newest->last_term) < epoch)
		return is_pending_for(pool, newest->rank) ? ARBITER_RECOVER : ARBITER_OUTDATED;
	return newest->last_index < db_int(service_of(pool), "map_index") ? ARBITER_OUTDATED : ARBITER_RECOVER;
}
