/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The clean-up of pools: creations that did not end, and shards on ranks that were offline when their pool was destroyed.
 *
 * A record of the system database can be older than the disks, because a write failed or a copy was restored. The clean-up
 * therefore looks at the shards first. It erases a container only if an administrator has destroyed its pool.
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
	struct pool_holdings held = {0};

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

/** @arg is what is left of the pool. */
static int
record_drop(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct ms_left *left = arg;
	const struct ms_pool *pool = ms_db_pool(draft, left->uuid);

	if (pool == NULL)
		return 0;
	if (left->ranks.n > 0)
		MS_ADD(draft, left, .uuid = pool->uuid, .label = pool->label, .ranks = left->ranks, .destroyed = left->destroyed);
	MS_REMOVE(draft, pools, pool);
	return 0;
}

int
pool_forget(struct server *srv, const char *uuid, const struct rank_array *skipped)
{
	struct ms_left left = {.uuid = uuid, .destroyed = true};
	int            rc;

	if (skipped != NULL)
		left.ranks = pool_ranks_view(skipped);
	pthread_mutex_lock(&srv->lock);
	rc = server_change_locked(srv, record_drop, &left, NULL);
	server_known_joined(srv); /* A rank that was skipped may have joined meanwhile. */
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

static int
left_strike(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct ms_left *done = arg;
	struct ms_left       *left = ms_db_edit(draft, ms_db_left(draft, done->uuid));

	if (left == NULL)
		return 0;
	left->ranks = ms_ranks_without(draft, left->ranks, done->ranks);
	if (left->ranks.n == 0)
		MS_REMOVE(draft, left, left);
	return 0;
}

/** After a failure, the clean-up runs again when the database can be written. */
static void
left_done(struct server *srv, const char *uuid, uint32_t rank)
{
	(void)!server_change(srv, left_strike, &(struct ms_left){.uuid = uuid, .ranks = {1, &rank}}, NULL);
}

/** Errors: BUSY the rank has a container | UNREACH it does not tell */
static int
check_unused(struct server *srv, const char *uuid, uint32_t rank)
{
	struct pool_holdings held = pool_holdings_of(srv, &(struct ms_pool){.uuid = uuid, .ranks = {1, &rank}});

	if (held.used_nr > 0)
		return -DER_BUSY;
	return held.unknown_nr > 0 ? -DER_UNREACH : 0;
}

static int
shards_destroy(struct server *srv, const char *uuid, uint32_t rank)
{
	Mgmt__PoolDestroyReq  msg = MGMT__POOL_DESTROY_REQ__INIT;
	struct server_engine *eng;
	ProtobufCMessage     *resp;
	int                   rc;

	pthread_mutex_lock(&srv->lock);
	eng = ms_db_left(srv->db->now, uuid) != NULL && ms_db_pool(srv->db->now, uuid) == NULL ? server_any_engine(srv) : NULL;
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
		protobuf_c_message_free_unpacked(resp, NULL);
	}
	return rc;
}

static void
clean_rank(struct server *srv, const struct ms_left *left, uint32_t rank)
{
	const char *uuid = left->uuid, *label = left->label;
	bool        has_joined;
	int         rc;

	pthread_mutex_lock(&srv->lock);
	has_joined = !srv->quit && ms_member_is(ms_db_member(srv->db->now, rank), MS_MEMBER_JOINED);
	pthread_mutex_unlock(&srv->lock);
	if (!has_joined)
		return;
	rc = left->destroyed ? 0 : check_unused(srv, uuid, rank);
	if (rc == -DER_BUSY) {
		left_done(srv, uuid, rank);
		server_event(
			srv,
			&(struct server_event){"pool_shards_kept", SEVERITY_WARNING, .of_rank = true, .rank = rank, .pool = uuid},
			"rank %u has containers of pool %s, which is not in the system database. They were kept: `dmg check` "
			"restores or removes the pool",
			rank, label);
		return;
	}
	if (rc == 0)
		rc = shards_destroy(srv, uuid, rank);
	if (rc == 0) {
		left_done(srv, uuid, rank);
		server_say("pool %s (%s) does not exist any more: its remaining shards were removed from rank %u", label, uuid,
			   rank);
	} else {
		server_say("pool %s (%s) does not exist any more: its remaining shards stay, until the next rank joins, on rank "
			   "%u: %s",
			   label, uuid, rank, d_errdesc(rc));
	}
}

/* ---- creations that did not end ---- */

enum creation { CREATION_UNDECIDED, CREATION_COMPLETE, CREATION_INCOMPLETE };

static int
service_ask(struct server *srv, const char *uuid)
{
	json_t          *req = json_pack("{s:s, s:b, s:i}", "id", uuid, "health_only", true, "timeout_s", QUERY_TIMEOUT_S);
	struct answer    a = {0};
	struct pool_call call;
	int              rc = req != NULL ? pool_query_begin(srv, req, &call, &a) : -DER_NOMEM;

	if (rc == 0)
		pool_call_end(&call);
	json_decref(req);
	return rc;
}

/** The service is the last part to be created. Silence proves nothing: a rank must show that it lacks its part. */
static enum creation
creation_judge(struct server *srv, const struct ms_pool *rec)
{
	struct pool_holdings held = pool_holdings_of(srv, rec);
	int                  rc = held.voter_nr > 0 && held.used_nr == 0 ? service_ask(srv, rec->uuid) : -DER_NONEXIST;

	if (held.used_nr > 0 || rc == 0)
		return CREATION_COMPLETE;
	return held.lacking_nr > 0 || (held.unknown_nr == 0 && rc == -DER_NONEXIST) ? CREATION_INCOMPLETE : CREATION_UNDECIDED;
}

/** Returns the record of a creation for which no request is running. With the lock. */
static const struct ms_pool *
abandoned_record(struct server *srv, const char *uuid)
{
	const struct ms_pool *rec = ms_db_pool(srv->db->now, uuid);

	return rec != NULL && rec->state == MS_POOL_CREATING && json_object_get(srv->creations, uuid) == NULL ? rec : NULL;
}

static int
mark_ready(struct ms_db *draft, void *uuid, struct answer *a)
{
	struct ms_pool *pool = ms_db_edit(draft, ms_db_pool(draft, uuid));

	pool->state = MS_POOL_READY;
	return 0;
}

/** After a failure, the clean-up runs again when the database can be written. */
static void
creation_end(struct server *srv, const char *uuid, enum creation creation)
{
	const struct ms_pool *rec;

	pthread_mutex_lock(&srv->lock);
	rec = abandoned_record(srv, uuid);
	if (rec != NULL && creation == CREATION_COMPLETE) {
		server_say("the creation of pool %s was not recorded, but the pool is complete: it is kept", rec->label);
		(void)!server_change_locked(srv, mark_ready, (char *)uuid, NULL);
	} else if (rec != NULL && creation == CREATION_INCOMPLETE) {
		server_say("the creation of pool %s did not finish: removing the incomplete pool", rec->label);
		(void)!server_change_locked(srv, record_drop, &(struct ms_left){.uuid = uuid, .ranks = rec->ranks}, NULL);
	}
	pthread_mutex_unlock(&srv->lock);
}

void
pool_creation_settle(struct server *srv, const char *uuid)
{
	const struct ms_db   *db;
	const struct ms_pool *rec;

	pthread_mutex_lock(&srv->lock);
	db = ms_db_hold(srv->db->now);
	rec = srv->quit ? NULL : abandoned_record(srv, uuid);
	pthread_mutex_unlock(&srv->lock);
	if (rec != NULL)
		creation_end(srv, uuid, creation_judge(srv, rec));
	ms_db_release(db);
}

void
server_pool_clean(struct server *srv)
{
	const struct ms_db *db = server_db_get(srv);

	MS_EACH(pool, db->pools)
		pool_creation_settle(srv, pool->uuid);
	ms_db_release(db);
	db = server_db_get(srv);
	MS_EACH(left, db->left)
		MS_EACH(rank, left->ranks)
			clean_rank(srv, left, *rank);
	ms_db_release(db);
}
