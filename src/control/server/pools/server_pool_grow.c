/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Grows a pool on the ranks that it has. An engine enlarges its shards while it starts (pool/pool_tgt_grow.c), so the engines
 * restart one at a time. The management service keeps no state for this: each request asks all ranks, and restarts the first that
 * has not grown.
 */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"

#define ENGINE_TIMEOUT_S 60
#define RANK_BYTES_MAX   (1ULL << 56)

/* ---- on each host ---- */

static int
explain_refusal(const Mgmt__PoolGrowResp *resp, uint32_t rank, uint64_t rank_nr, struct answer *a)
{
	char text[32];

	if (resp->last_status != 0)
		return answer_fail(a, -DER_IO, "rank %u has failed to grow, and has kept its data: %s", rank,
				   d_errdesc(resp->last_status));
	switch (resp->status) {
	case 0:
		return 0;
	case -DER_NOSPACE:
		return answer_fail(
			a, resp->status,
			"the disks of rank %u have room for a pool of about %s; add or enlarge disks, and restart its daos_server",
			rank, text_bytes(resp->fits_bytes * rank_nr, text, sizeof(text)));
	case -DER_OVERFLOW:
		return answer_fail(a, resp->status,
				   "rank %u would have too little metadata space for so much data; raise --meta-size", rank);
	case -DER_NOMEM:
		return answer_fail(a, resp->status, "rank %u has too little memory for so much metadata; lower --meta-size", rank);
	case -DER_NVME_IO:
		return answer_fail(a, resp->status, "rank %u has a faulty disk; replace it first", rank);
	case -DER_NOTSUPPORTED:
		return answer_fail(a, resp->status,
				   "the pool has no metadata or no data on the disks of rank %u, so that part cannot grow", rank);
	default:
		return answer_fail(a, resp->status, "rank %u cannot grow: %s", rank, d_errdesc(resp->status));
	}
}

static void
restart_engine(struct server_engine *eng)
{
	struct server *srv = eng->srv;
	bool           stopped;

	server_engine_settle(eng);
	pthread_mutex_lock(&srv->lock);
	server_engine_want(eng, false);
	pthread_mutex_unlock(&srv->lock);
	stopped = server_engine_wait(eng, false, ENGINE_TIMEOUT_S) == 0;
	pthread_mutex_lock(&srv->lock);
	if (!stopped)
		server_engine_kill(eng);
	server_engine_want(eng, !srv->quit);
	pthread_mutex_unlock(&srv->lock);
}

int
method_rank_grow(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__PoolGrowReq     msg = MGMT__POOL_GROW_REQ__INIT;
	Mgmt__PoolGrowResp   *resp;
	struct server_engine *eng = NULL;
	uint32_t              rank = (uint32_t)db_int(req, "rank");
	int                   rc;

	pthread_mutex_lock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		if (srv->engines[i].rank == rank && srv->engines[i].state == ENGINE_JOINED && srv->engines[i].want)
			eng = &srv->engines[i];
	pthread_mutex_unlock(&srv->lock);
	msg.uuid = (char *)db_str(req, "uuid");
	msg.meta_bytes = db_int(req, "meta_bytes");
	msg.data_bytes = db_int(req, "data_bytes");
	msg.prepare = json_is_true(json_object_get(req, "restart"));
	if (eng == NULL || server_engine_call(eng, DRPC_METHOD_MGMT_POOL_GROW, &msg.base, &mgmt__pool_grow_resp__descriptor,
					      ENGINE_TIMEOUT_S, (ProtobufCMessage **)&resp) != 0)
		return answer_fail(a, -DER_INPROGRESS, "rank %u has not joined", rank);
	rc = explain_refusal(resp, rank, db_int(req, "rank_nr"), a);
	if (rc == 0 && msg.prepare && !resp->grown)
		restart_engine(eng);
	if (rc == 0)
		a->response = json_pack("{s:b}", "grown", resp->grown);
	protobuf_c_message_free_unpacked(&resp->base, NULL);
	return rc;
}

/* ---- the management service ---- */

struct pool_growth {
	struct server    *srv;
	const struct ms_pool *rec;
	struct rank_array ranks;
	uint64_t          meta_bytes, data_bytes; /**< of each rank */
};

static int
choose_sizes(struct pool_growth *growth, const json_t *req, struct answer *a)
{
	uint64_t      meta = growth->rec->bytes.meta, data = growth->rec->bytes.data;
	uint64_t      total = db_int(req, "total_bytes") / MAX_OF(growth->ranks.n, (size_t)1);
	bool          has_total = json_object_get(req, "total_bytes") != NULL;
	char          texts[3][32];

	growth->meta_bytes = json_object_get(req, "meta_bytes") != NULL ? db_int(req, "meta_bytes") : meta;
	growth->data_bytes = json_object_get(req, "data_bytes") != NULL ? db_int(req, "data_bytes") : data;
	if (total > RANK_BYTES_MAX || growth->meta_bytes > RANK_BYTES_MAX || growth->data_bytes > RANK_BYTES_MAX)
		return answer_fail(a, -DER_INVAL, "the size is out of range");
	if (total > meta + data && meta > 0) {
		uint64_t added = total - meta - data;

		growth->data_bytes = data + (uint64_t)((double)added * ((double)data / (double)(meta + data)));
		growth->meta_bytes = total - growth->data_bytes;
	}
	if ((has_total && total < meta + data) || growth->meta_bytes < meta || growth->data_bytes < data)
		return answer_fail(a, -DER_INVAL,
				   "a pool cannot shrink: %s has %s, with %s of metadata and %s of data on each rank",
				   growth->rec->label, text_bytes((meta + data) * growth->ranks.n, texts[0], sizeof(texts[0])),
				   text_bytes(meta, texts[1], sizeof(texts[1])), text_bytes(data, texts[2], sizeof(texts[2])));
	return 0;
}

/** Calls host/pool-grow. Errors: INPROGRESS the engine does not serve */
static int
ask_rank(const struct pool_growth *growth, uint32_t rank, bool restart, bool *ret_grown, struct answer *a)
{
	struct server *srv = growth->srv;
	char           addr[300];
	json_t *req = json_pack("{s:I, s:I, s:s, s:I, s:I, s:b}", "rank", (json_int_t)rank, "rank_nr", (json_int_t)growth->ranks.n,
				"uuid", growth->rec->uuid, "meta_bytes", (json_int_t)growth->meta_bytes, "data_bytes",
				(json_int_t)growth->data_bytes, "restart", restart);
	int     rc;

	pthread_mutex_lock(&srv->lock);
	snprintf(addr, sizeof(addr), "%s", ms_db_addr_of(srv->db->now, rank));
	pthread_mutex_unlock(&srv->lock);
	rc = server_host_call(srv, addr, "host/pool-grow", req, a);
	*ret_grown = json_is_true(json_object_get(a->response, "grown"));
	json_decref(req);
	json_decref(a->response);
	a->response = NULL;
	if (rc == -DER_NONEXIST)
		answer_fail(a, rc, "rank %u runs an earlier release, or has lost its part of the pool", rank);
	return rc;
}

/** Lists the ranks that the pool is draining. The list is empty if the pool does not answer. */
static void
find_draining(struct server *srv, const struct ms_pool *pool, struct rank_array *ranks)
{
	json_t          *req = json_pack("{s:s, s:b}", "id", pool->uuid, "health_only", 1);
	struct answer    a = {0};
	struct pool_call call;

	ranks->n = 0;
	if (pool_query_begin(srv, req, &call, &a) == 0) {
		const Mgmt__PoolQueryResp *query = (Mgmt__PoolQueryResp *)call.resp;

		for (; ranks->n < MIN_OF(query->n_draining_ranks, (size_t)RANKS_MAX); ranks->n++)
			ranks->v[ranks->n] = query->draining_ranks[ranks->n];
		pool_call_end(&call);
	}
	json_decref(req);
}

/** A drain keeps all replicas, and may be waiting for space. */
static bool
drains_others(struct server *srv, const struct ms_pool *pool, uint32_t rank)
{
	struct rank_array draining;

	find_draining(srv, pool, &draining);
	return draining.n > 0 && !ms_ranks_have(pool_ranks_view(&draining), rank);
}

/** @rank is about to restart; UINT32_MAX: none is. Errors: INPROGRESS the pool lacks replicas or is copying data */
static int
check_calm(struct server *srv, const struct ms_pool *pool, uint32_t rank, struct answer *a)
{
	struct answer query = {0};
	json_t       *req = json_pack("{s:s, s:b}", "id", pool->uuid, "health_only", 1);
	bool          is_calm = method_pool_query(srv, req, &query) == 0 && strcmp(db_str(query.response, "state"), "Ready") == 0 &&
		       (strcmp(db_str(json_object_get(query.response, "rebuild"), "next"), "nothing") == 0 ||
			drains_others(srv, pool, rank));

	json_decref(req);
	json_decref(query.response);
	return is_calm ? 0 : answer_fail(a, -DER_INPROGRESS, "pool %s is degraded or is copying data", pool->label);
}

static int
check_pools_of(struct server *srv, uint32_t rank, struct answer *a)
{
	const struct ms_db *db = server_db_get(srv);
	int                 rc = 0;

	MS_EACH(pool, db->pools)
		if (rc == 0 && ms_ranks_have(pool->ranks, rank))
			rc = check_calm(srv, pool, rank, a);
	ms_db_release(db);
	return rc;
}

static int
record_sizes(const struct pool_growth *growth, struct answer *a)
{
	struct server *srv = growth->srv;
	const char    *uuid = growth->rec->uuid;
	char           text[32];
	int            rc;

	rc = server_change(
		srv, ms_pool_resize,
		&(struct ms_pool){.uuid = uuid, .label = growth->rec->label, .bytes = {growth->meta_bytes, growth->data_bytes}}, a);
	if (rc == 0)
		server_event(srv, &(struct server_event){"pool_grown", SEVERITY_NOTICE, .state_change = true, .pool = uuid},
			     "the pool has grown to %s",
			     text_bytes((growth->meta_bytes + growth->data_bytes) * growth->ranks.n, text, sizeof(text)));
	return rc;
}

/** Errors: INPROGRESS @a says what to wait for */
static int
advance_growth(const struct pool_growth *growth, struct answer *a)
{
	struct growth_facts facts = {0};
	struct rank_array   draining;
	uint32_t            rank;
	bool                grown;
	int                 rc = 0;

	find_draining(growth->srv, growth->rec, &draining);
	while (rc == 0) {
		enum growth_verb verb = growth_next(growth->rec, &facts, &rank);

		switch (verb) {
		case GROWTH_ASK:
			grown = ms_ranks_have(pool_ranks_view(&draining), rank); /* It needs no more space. */
			rc = grown ? 0 : ask_rank(growth, rank, false, &grown, a);
			facts.asked_nr++;
			if (!grown && !facts.small.is_set)
				facts.small = (struct ms_optional_rank){true, rank};
			break;
		case GROWTH_CHECK_RANK:
		case GROWTH_CHECK_POOL:
			rc = verb == GROWTH_CHECK_RANK ? check_pools_of(growth->srv, rank, a)
						       : check_calm(growth->srv, growth->rec, UINT32_MAX, a);
			facts.is_calm = rc == 0;
			break;
		case GROWTH_RESTART:
			rc = ask_rank(growth, rank, true, &grown, a);
			return rc != 0 ? rc : answer_fail(a, -DER_INPROGRESS, "rank %u restarts with larger shards", rank);
		case GROWTH_RECORD:
			return record_sizes(growth, a);
		}
	}
	return rc;
}

int
method_pool_grow(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db *db = server_db_get(srv);
	struct pool_growth  growth = {.srv = srv, .rec = pool_record(db, req, a)};
	int                rc;

	if (growth.rec == NULL) {
		ms_db_release(db);
		return a->status;
	}
	pool_ranks_copy(growth.rec->ranks, &growth.ranks);
	rc = choose_sizes(&growth, req, a);
	if (rc == 0 && __atomic_exchange_n(&srv->growing, true, __ATOMIC_ACQUIRE)) {
		rc = answer_fail(a, -DER_INPROGRESS, "another request is growing a pool");
	} else if (rc == 0) {
		rc = advance_growth(&growth, a);
		__atomic_store_n(&srv->growing, false, __ATOMIC_RELEASE);
	}
	if (rc == 0 || rc == -DER_INPROGRESS) {
		a->response = json_pack("{s:I, s:I, s:s}", "meta_bytes", (json_int_t)growth.meta_bytes, "data_bytes",
					(json_int_t)growth.data_bytes, "waits_for", rc == 0 ? "" : a->error);
		rc = 0;
	}
	ms_db_release(db);
	return rc;
}
