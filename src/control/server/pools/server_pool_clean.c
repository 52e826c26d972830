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
#include "control/server/sysdb/server_db.h"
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
pool_holdings_of(struct server *srv, const json_t *rec)
{
	const char          *uuid = db_str(rec, "uuid");
	json_t              *parts = check_parts(srv, uuid, json_object_get(rec, "ranks")), *rank, *voter;
	struct pool_holdings held = {0};
	size_t               i, k;

	json_array_foreach(json_object_get(rec, "ranks"), i, rank) {
		bool          answers, is_voter = false;
		const json_t *part = check_part_of(parts, (uint32_t)json_integer_value(rank), uuid, &answers);

		json_array_foreach(json_object_get(rec, "svc_reps"), k, voter)
			is_voter = is_voter || json_equal(voter, rank);
		if (answers)
			holdings_add(&held, part, is_voter);
		else
			held.unknown_nr++;
	}
	json_decref(parts);
	return held;
}

/* ---- shards that are left ---- */

/** With the lock. */
static json_t *
left_list(struct server *srv)
{
	json_t *doc = server_db_doc(srv->db);

	if (json_object_get(doc, "left") == NULL)
		json_object_set_new(doc, "left", json_array());
	return json_object_get(doc, "left");
}

/** Returns the index of the record with @uuid, or the size of @records. */
static size_t
index_of(const json_t *records, const char *uuid)
{
	size_t i = 0;

	while (i < json_array_size(records) && strcasecmp(db_str(json_array_get(records, i), "uuid"), uuid) != 0)
		i++;
	return i;
}

bool
pool_is_left(struct server *srv, const char *uuid)
{
	return index_of(left_list(srv), uuid) < json_array_size(left_list(srv));
}

/** With the lock. If the save fails, the record stays: nothing may be erased for a change that a restart would take back. */
static int
record_drop(struct server *srv, const char *uuid, const json_t *ranks, bool destroyed)
{
	json_t *pools = server_db_pools(srv->db), *left = left_list(srv);
	size_t  at = index_of(pools, uuid), left_nr = json_array_size(left);
	json_t *rec = json_incref(json_array_get(pools, at));
	int     rc = 0;

	if (rec == NULL)
		return 0;
	if (json_array_size(ranks) > 0 &&
	    json_array_append_new(left, json_pack("{s:s, s:s, s:o, s:b}", "uuid", uuid, "label", db_str(rec, "label"), "ranks",
						  json_deep_copy(ranks), "destroyed", destroyed)) != 0)
		rc = -DER_NOMEM;
	json_array_remove(pools, at);
	if (rc == 0)
		rc = server_db_save(srv->db);
	if (rc != 0) {
		json_array_insert(pools, at, rec);
		json_array_remove(left, left_nr);
	}
	json_decref(rec);
	server_known_tell(srv);
	return rc;
}

int
pool_forget(struct server *srv, const char *uuid, const struct rank_array *skipped)
{
	json_t *ranks = skipped != NULL ? pool_ranks_json(skipped->v, skipped->n) : NULL;
	int     rc;

	pthread_mutex_lock(&srv->lock);
	rc = record_drop(srv, uuid, ranks, true);
	server_known_joined(srv); /* A rank that was skipped may have joined meanwhile. */
	pthread_mutex_unlock(&srv->lock);
	json_decref(ranks);
	return rc;
}

static void
left_done(struct server *srv, const char *uuid, uint32_t rank)
{
	json_t *ranks;
	size_t  at;

	pthread_mutex_lock(&srv->lock);
	at = index_of(left_list(srv), uuid);
	ranks = json_object_get(json_array_get(left_list(srv), at), "ranks");
	for (size_t k = json_array_size(ranks); k-- > 0;)
		if (json_integer_value(json_array_get(ranks, k)) == rank)
			json_array_remove(ranks, k);
	if (ranks != NULL && json_array_size(ranks) == 0)
		json_array_remove(left_list(srv), at);
	if (server_db_save(srv->db) != 0)
		server_known_save(srv);
	pthread_mutex_unlock(&srv->lock);
}

/** Errors: BUSY the rank has a container | UNREACH it does not tell */
static int
check_unused(struct server *srv, const char *uuid, uint32_t rank)
{
	json_t              *rec = json_pack("{s:s, s:[I]}", "uuid", uuid, "ranks", (json_int_t)rank);
	struct pool_holdings held;

	if (rec == NULL)
		return -DER_NOMEM;
	held = pool_holdings_of(srv, rec);
	json_decref(rec);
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
	eng = pool_is_left(srv, uuid) && server_db_pool(srv->db, uuid) == NULL ? server_any_engine(srv) : NULL;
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
clean_rank(struct server *srv, const json_t *left, uint32_t rank)
{
	const char *uuid = db_str(left, "uuid"), *label = db_str(left, "label");
	bool        has_joined;
	int         rc;

	pthread_mutex_lock(&srv->lock);
	has_joined = !srv->quit && strcmp(db_str(server_db_member(srv->db, rank), "state"), "joined") == 0;
	pthread_mutex_unlock(&srv->lock);
	if (!has_joined)
		return;
	rc = json_is_true(json_object_get(left, "destroyed")) ? 0 : check_unused(srv, uuid, rank);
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
creation_judge(struct server *srv, const json_t *rec)
{
	struct pool_holdings held = pool_holdings_of(srv, rec);
	int                  rc = held.voter_nr > 0 && held.used_nr == 0 ? service_ask(srv, db_str(rec, "uuid")) : -DER_NONEXIST;

	if (held.used_nr > 0 || rc == 0)
		return CREATION_COMPLETE;
	return held.lacking_nr > 0 || (held.unknown_nr == 0 && rc == -DER_NONEXIST) ? CREATION_INCOMPLETE : CREATION_UNDECIDED;
}

/** Returns the record of a creation for which no request is running. With the lock. */
static json_t *
abandoned_record(struct server *srv, const char *uuid)
{
	json_t *rec = server_db_pool(srv->db, uuid);

	return strcmp(db_str(rec, "state"), "creating") == 0 && json_object_get(srv->creations, uuid) == NULL ? rec : NULL;
}

static void
creation_end(struct server *srv, const char *uuid, enum creation creation)
{
	json_t *rec;

	pthread_mutex_lock(&srv->lock);
	rec = abandoned_record(srv, uuid);
	if (rec != NULL && creation == CREATION_COMPLETE) {
		server_say("the creation of pool %s was not recorded, but the pool is complete: it is kept", db_str(rec, "label"));
		json_object_set_new(rec, "state", json_string("ready"));
		server_known_save(srv);
		server_known_tell(srv);
	} else if (rec != NULL && creation == CREATION_INCOMPLETE) {
		server_say("the creation of pool %s did not finish: removing the incomplete pool", db_str(rec, "label"));
		if (record_drop(srv, uuid, json_object_get(rec, "ranks"), false) != 0)
			server_known_save(srv); /* The clean-up runs again when a save has succeeded. */
	}
	pthread_mutex_unlock(&srv->lock);
}

void
pool_creation_settle(struct server *srv, const char *uuid)
{
	json_t *rec;

	pthread_mutex_lock(&srv->lock);
	rec = srv->quit ? NULL : json_deep_copy(abandoned_record(srv, uuid));
	pthread_mutex_unlock(&srv->lock);
	if (rec != NULL)
		creation_end(srv, uuid, creation_judge(srv, rec));
	json_decref(rec);
}

void
server_pool_clean(struct server *srv)
{
	json_t *all, *rec, *rank;
	size_t  i, k;

	pthread_mutex_lock(&srv->lock);
	all = json_deep_copy(server_db_pools(srv->db));
	pthread_mutex_unlock(&srv->lock);
	json_array_foreach(all, i, rec)
		pool_creation_settle(srv, db_str(rec, "uuid"));
	json_decref(all);
	pthread_mutex_lock(&srv->lock);
	all = json_deep_copy(left_list(srv));
	pthread_mutex_unlock(&srv->lock);
	json_array_foreach(all, i, rec)
		json_array_foreach(json_object_get(rec, "ranks"), k, rank)
			clean_rank(srv, rec, (uint32_t)json_integer_value(rank));
	json_decref(all);
}
