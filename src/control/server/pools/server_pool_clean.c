/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The clean-up of pools: creations that did not end, and shards on ranks that were offline when their pool was destroyed.
 * ms_pool_plan.h decides. A step that fails is repeated when a rank joins, or when the database can be written again.
 * Nothing announces the repair of a link, so steps on running ranks are also repeated after a pause.
 */
#include <daos_errno.h>
#include <string.h>
#include <strings.h>

#include "control/server/check/server_check.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_known.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"

#define DESTROY_TIMEOUT_S 60
#define QUERY_TIMEOUT_S   15

/* ---- what ranks hold ---- */

static void
holdings_add(struct pool_holdings *held, const json_t *part, bool is_voter)
{
	const json_t *conts = json_object_get(part, "conts");
	bool          has_shards = json_is_true(json_object_get(part, "targets"));
	bool          has_replica = json_is_true(json_object_get(part, "svc"));

	held->shard_nr += has_shards;
	held->voter_nr += is_voter && has_replica;
	held->lacking_nr += !has_shards || (is_voter && !has_replica);
	held->used_nr += json_array_size(conts) > 0;
	held->unknown_nr += has_shards && conts == NULL;
}

struct pool_holdings
pool_holdings_of(struct server *srv, const struct ms_pool *rec)
{
	json_t              *parts = check_parts(srv, rec->uuid, &rec->ranks);
	struct pool_holdings held = {.is_known = true};

	MS_EACH(rank, rec->ranks) {
		bool          answers;
		const json_t *part = check_part_of(parts, *rank, rec->uuid, &answers);

		if (answers)
			holdings_add(&held, part, ms_ranks_have(rec->svc_reps, *rank));
		else
			held.unknown_nr++;
	}
	json_decref(parts);
	return held;
}

/* ---- shards that are left ---- */

int
pool_forget(struct server *srv, const char *uuid, const struct rank_array *skipped, struct answer *a)
{
	struct ms_left left = {.uuid = uuid, .destroyed = true};
	int            rc;

	if (skipped != NULL)
		left.ranks = pool_ranks_view(skipped);
	pthread_mutex_lock(&srv->lock);
	rc = server_change_locked(srv, ms_pool_drop, &left, a);
	server_known_joined(srv); /* A rank that was skipped may have joined meanwhile. */
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

static int
left_done(struct server *srv, const char *uuid, uint32_t rank)
{
	return server_change(srv, ms_left_strike, &(struct ms_left){.uuid = uuid, .ranks = {1, &rank}}, NULL);
}

static int
shards_destroy(struct server *srv, const char *uuid, uint32_t rank)
{
	Mgmt__PoolDestroyReq  msg = MGMT__POOL_DESTROY_REQ__INIT;
	struct server_engine *eng;
	ProtobufCMessage     *resp;
	int                   rc;

	pthread_mutex_lock(&srv->lock);
	eng = server_any_engine(srv);
	pthread_mutex_unlock(&srv->lock);
	if (eng == NULL)
		return -DER_AGAIN;
	msg.uuid = (char *)uuid;
	msg.n_ranks = 1;
	msg.ranks = &rank;
	rc = server_engine_call(eng, DRPC_METHOD_MGMT_POOL_DESTROY, &msg.base, &mgmt__pool_destroy_resp__descriptor,
				DESTROY_TIMEOUT_S, &resp);
	if (rc == 0) {
		rc = ((Mgmt__PoolDestroyResp *)resp)->status;
		if (rc == 0 && ((Mgmt__PoolDestroyResp *)resp)->n_missed > 0)
			rc = -DER_NVME_IO;
		protobuf_c_message_free_unpacked(resp, NULL);
	}
	return rc;
}

/** Errors: ALREADY nothing is to be done now */
static int
leftover_step(struct server *srv, const char *label, struct leftover_facts *facts)
{
	struct server_event kept = {"pool_shards_kept", SEVERITY_WARNING, .of_rank = true, .rank = facts->rank,
				    .pool = facts->uuid};
	enum leftover_verb  verb;
	int                 rc;

	pthread_mutex_lock(&srv->lock);
	verb = srv->quit ? LEFTOVER_REST : leftover_next(srv->db->now, facts);
	pthread_mutex_unlock(&srv->lock);
	switch (verb) {
	case LEFTOVER_SURVEY:
		facts->held = pool_holdings_of(srv, &(struct ms_pool){.uuid = facts->uuid, .ranks = {1, &facts->rank}});
		return 0;
	case LEFTOVER_ERASE:
		rc = shards_destroy(srv, facts->uuid, facts->rank);
		facts->is_erased = rc == 0;
		return rc;
	case LEFTOVER_STRIKE:
		server_say("pool %s (%s) does not exist any more: its remaining shards were removed from rank %u", label,
			   facts->uuid, facts->rank);
		return left_done(srv, facts->uuid, facts->rank);
	case LEFTOVER_KEEP:
		server_event(srv, &kept,
			     "rank %u has containers of pool %s, which is not in the system database. They were kept: `dmg check` "
			     "restores or removes the pool",
			     facts->rank, label);
		return left_done(srv, facts->uuid, facts->rank);
	default:
		return -DER_ALREADY;
	}
}

/** Returns false if the rank is in service, but could not be reached. */
static bool
clean_rank(struct server *srv, const struct ms_left *left, uint32_t rank)
{
	struct leftover_facts facts = {.uuid = left->uuid, .rank = rank};
	int                   rc = 0;

	while (rc == 0)
		rc = leftover_step(srv, left->label, &facts);
	if (rc != -DER_ALREADY && !facts.is_erased)
		server_say("pool %s (%s) does not exist any more: its remaining shards stay for now on rank %u: %s", left->label,
			   left->uuid, rank, d_errdesc(rc));
	return rc == -DER_ALREADY ? facts.held.unknown_nr == 0 : rc == -DER_NVME_IO;
}

/* ---- creations that did not end ---- */

static enum pool_service_sign
service_ask(struct server *srv, const char *uuid)
{
	json_t          *req = json_pack("{s:s, s:b, s:i}", "id", uuid, "health_only", true, "timeout_s", QUERY_TIMEOUT_S);
	struct answer    a = {0};
	struct pool_call call;
	int              rc = req != NULL ? pool_query_begin(srv, req, &call, &a) : -DER_NOMEM;

	if (rc == 0)
		pool_call_end(&call);
	json_decref(req);
	if (rc == 0)
		return SERVICE_ANSWERS;
	return rc == -DER_NONEXIST ? SERVICE_ABSENT : SERVICE_SILENT;
}

/** Returns whether another step follows. With the lock, which it releases while it asks engines. */
static bool
settling_step(struct server *srv, const struct ms_pool *pool, struct creation_facts *facts)
{
	enum creation_verb verb = creation_next(pool, facts);

	if (verb == CREATION_CONFIRM) {
		server_say("the creation of pool %s was not recorded, but the pool is complete: it is kept", pool->label);
		return server_change_locked(srv, ms_pool_confirm, (void *)pool, NULL) == 0;
	}
	if (verb == CREATION_DROP) {
		server_say("the creation of pool %s did not finish: removing the incomplete pool", pool->label);
		return server_change_locked(srv, ms_pool_drop, &(struct ms_left){.uuid = pool->uuid, .ranks = pool->ranks}, NULL) ==
		       0;
	}
	pthread_mutex_unlock(&srv->lock);
	if (verb == CREATION_SURVEY)
		facts->held = pool_holdings_of(srv, pool);
	if (verb == CREATION_ASK_SERVICE)
		facts->service = service_ask(srv, pool->uuid);
	pthread_mutex_lock(&srv->lock);
	return verb != CREATION_REST;
}

void
pool_creation_settle(struct server *srv, const char *uuid)
{
	struct creation_facts facts = {.progress = CREATION_ABANDONED};
	bool                  goes_on = true;

	pthread_mutex_lock(&srv->lock);
	while (goes_on && !srv->quit && json_object_get(srv->creations, uuid) == NULL) {
		const struct ms_db *db = ms_db_hold(srv->db->now);

		goes_on = settling_step(srv, ms_db_pool(db, uuid), &facts);
		ms_db_release(db);
	}
	pthread_mutex_unlock(&srv->lock);
}

bool
server_pool_clean(struct server *srv)
{
	static pthread_mutex_t one_at_a_time = PTHREAD_MUTEX_INITIALIZER; /* Or a late erasure hits a new pool of the same UUID. */
	const struct ms_db    *db;
	bool                   is_done = true;

	pthread_mutex_lock(&one_at_a_time);
	db = server_db_get(srv);
	MS_EACH(pool, db->pools)
		pool_creation_settle(srv, pool->uuid);
	ms_db_release(db);
	db = server_db_get(srv);
	MS_EACH(pool, db->pools)
		is_done &= pool->state != MS_POOL_CREATING;
	MS_EACH(left, db->left)
		MS_EACH(rank, left->ranks)
			is_done &= clean_rank(srv, left, *rank);
	ms_db_release(db);
	pthread_mutex_unlock(&one_at_a_time);
	return is_done;
}
