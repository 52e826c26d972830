/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Pools on the client: handles, connecting, disconnecting, the map.
 *
 * A request may be repeated by dc_svc_call(), which names it. What is allocated for a call is freed in its
 * `done`, which runs once.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <stdlib.h>
#include <daos_damage.h>
#include <daos_errno.h>
#include "base/dtx_id.h"
#include "base/log.h"
#include "base/prop_table.h"
#include "base/rank_list.h"
#include "dc/dc_call.h"
#include "mgmt/mgmt_client.h"
#include "mgmt/mgmt_rpc.h"
#include "placement/pool_history.h"
#include "platform/platform.h"
#include "pool/pool_client_int.h"
#include "pool/pool_waits.h"
#include "pool/pool_losses.h"

/* ---- handles ---- */

static void
pool_free(struct d_hlink *hlink)
{
	struct dc_pool *pool = CONTAINER_OF(hlink, struct dc_pool, dp_hlink);

	if (pool->dp_map != NULL)
		pool_map_decref(pool->dp_map);
	if (pool->dp_svc.ds_ranks != NULL)
		dc_svc_fini(&pool->dp_svc);
	pool_losses_free(pool->dp_losses);
	pthread_mutex_destroy(&pool->dp_lock);
	free(pool->dp_calendar);
	free(pool);
}

static const struct d_hlink_ops pool_hlink_ops = {.type = DAOS_HTYPE_POOL, .free = pool_free};

struct dc_pool *
dc_pool_alloc(struct client *cl)
{
	struct dc_pool *pool = calloc(1, sizeof(*pool));

	if (pool == NULL)
		return NULL;
	d_hlink_init(&pool->dp_hlink, &pool_hlink_ops);
	pthread_mutex_init(&pool->dp_lock, NULL);
	pool->dp_client = cl;
	crt_handle_make(client_crt(cl), pool->dp_hdl);
	return pool;
}

struct dc_pool *
dc_hdl2pool(struct client *cl, daos_handle_t poh)
{
	struct d_hlink *hlink = dc_hdl_lookup(cl, poh, DAOS_HTYPE_POOL);

	return hlink == NULL ? NULL : CONTAINER_OF(hlink, struct dc_pool, dp_hlink);
}

void
dc_pool_addref(struct dc_pool *pool)
{
	d_hlink_addref(&pool->dp_hlink);
}

void
dc_pool_put(struct dc_pool *pool)
{
	d_hlink_putref(&pool->dp_hlink);
}

struct pool_map *
dc_pool_map_get(struct dc_pool *pool)
{
	struct pool_map *map;

	pthread_mutex_lock(&pool->dp_lock);
	D_ASSERT(pool->dp_map != NULL);
	map = pool_map_addref(pool->dp_map);
	pthread_mutex_unlock(&pool->dp_lock);
	return map;
}

uint32_t
dc_pool_map_version(struct dc_pool *pool)
{
	return pool->dp_map_version;
}

/* ---- replies ---- */

int
dc_pool_rpc_result(crt_rpc_t *rpc, void *arg, struct dc_svc_reply *ret_reply)
{
	const struct pool_out_head *out = rpc->cr_output;

	if (out->hint_valid) {
		ret_reply->hint_valid = true;
		ret_reply->hint_rank = out->hint_rank;
		ret_reply->hint_term = out->hint_term;
	}
	ret_reply->begun = out->begun;
	ret_reply->time = out->time;
	return out->rc;
}

int
dc_pool_svc_send(tse_task_t *task, struct dc_pool *pool, struct dc_svc_call *call, void *in)
{
	struct pool_in_head *head = in;

	call->svc = &pool->dp_svc;
	call->in = in;
	call->may_renew = call->opc != POOL_OPC(POOL_CONNECT);
	call->result = dc_pool_rpc_result;
	uuid_copy(head->pool.b, pool->dp_uuid);
	uuid_copy(head->hdl.b, pool->dp_hdl);
	return dc_svc_call(task, call);
}

int
dc_pool_svc_call(tse_task_t *task, struct dc_pool *pool, crt_opcode_t opc, void *in, size_t in_bytes, dc_rpc_done_t done, void *arg)
{
	return dc_pool_svc_send(task, pool, &(struct dc_svc_call){.opc = opc, .in_bytes = in_bytes, .done = done, .arg = arg}, in);
}

/** dc_svc.ds_name of pool services. */
static void
name_request(crt_rpc_t *rpc, const struct dtx_id *op)
{
	struct pool_in_head *in = rpc->cr_input;

	in->op_time = op->hlc;
	uuid_copy(in->op_who.b, op->uuid);
}

/** A client that connects has no map yet. If a mirror takes the service over meanwhile, the system database learns of that. */
static d_rank_t
some_ms_rank(struct dc_pool *pool)
{
	d_rank_list_t *ranks = NULL, *asked = NULL;
	d_rank_t       rank = CRT_NO_RANK;

	if (client_ms_ranks(pool->dp_client, &ranks) == 0 && dc_svc_ranks(&pool->dp_svc, &asked) == 0) {
		for (uint32_t i = 0; i < asked->rl_nr; i++)
			(void)d_rank_list_del(ranks, asked->rl_ranks[i]);
		if (ranks->rl_nr > 0)
			rank = ranks->rl_ranks[plat_random() % ranks->rl_nr];
	}
	d_rank_list_free(ranks);
	d_rank_list_free(asked);
	return rank;
}

/** Any engine of the pool knows who has its service, if it runs. */
static d_rank_t
some_rank(struct dc_svc *svc)
{
	struct dc_pool  *pool = CONTAINER_OF(svc, struct dc_pool, dp_svc);
	struct pool_map *map = NULL;
	d_rank_t         rank;

	pthread_mutex_lock(&pool->dp_lock);
	if (pool->dp_map != NULL)
		map = pool_map_addref(pool->dp_map);
	pthread_mutex_unlock(&pool->dp_lock);
	if (map == NULL)
		return some_ms_rank(pool);
	rank = pool_map_domain(map, plat_random() % pool_map_rank_nr(map))->rank;
	pool_map_decref(map);
	return rank;
}

static void renew(struct dc_svc *svc, tse_task_t *task, void (*cb)(void *arg, int rc), void *arg);

int
dc_pool_svc_init(struct dc_pool *pool, const d_rank_list_t *svc_ranks)
{
	int rc = dc_svc_init(&pool->dp_svc, svc_ranks);

	pool->dp_svc.ds_name = name_request;
	pool->dp_svc.ds_other = some_rank;
	pool->dp_svc.ds_renew = renew;
	return rc;
}

/** Keep a map that is newer than ours; no bytes: it isn't. */
static int
learn_map(struct dc_pool *pool, const d_iov_t *iov)
{
	struct pool_map *map, *old;
	int              rc;

	if (iov->iov_len == 0)
		return pool->dp_map == NULL ? -DER_PROTO : 0;
	rc = pool_map_unpack(iov->iov_buf, iov->iov_len, &map);
	if (rc != 0)
		return rc;
	old = map;
	pthread_mutex_lock(&pool->dp_lock);
	if (pool->dp_map == NULL || pool_map_version(pool->dp_map) < pool_map_version(map)) {
		old = pool->dp_map;
		pool->dp_map = map;
		pool->dp_map_version = pool_map_version(map);
	}
	pthread_mutex_unlock(&pool->dp_lock);
	if (old != NULL)
		pool_map_decref(old);
	return 0;
}

static int
learn(struct dc_pool *pool, const d_iov_t *map, const d_iov_t *losses, const d_rank_list_t *svc_ranks)
{
	int rc;

	pthread_mutex_lock(&pool->dp_lock); /* They come first, because the new map lets lost groups be read. */
	rc = pool_losses_learn(&pool->dp_losses, losses->iov_buf, losses->iov_len);
	pthread_mutex_unlock(&pool->dp_lock);
	if (rc == 0)
		rc = learn_map(pool, map);
	if (rc == 0 && svc_ranks != NULL && svc_ranks->rl_nr > 0)
		rc = dc_svc_set_ranks(&pool->dp_svc, svc_ranks);
	return rc;
}

#define ST_DISABLED (PO_COMP_ST_DOWN | PO_COMP_ST_DOWNOUT)

static struct daos_rebuild_status
rebuild_status_of(const struct pool_map *map, const struct pool_status *status)
{
	struct daos_rebuild_status rebuild = {
		.rs_version = pool_map_version(map),
		.rs_seconds = status->rebuild_s,
		.rs_errno = status->rebuild_rc,
		.rs_state = pool_rebuild_state(map),
		.rs_fail_rank = status->rebuild_rc != 0 ? (int32_t)status->rebuild_rank : -1,
		.rs_toberb_obj_nr = status->todo_objs,
		.rs_obj_nr = status->objs,
		.rs_rec_nr = status->recs,
		.rs_size = status->bytes,
	};

	if (status->verdict != POOL_DATA_SERVED)
		rebuild.rs_flags = status->verdict == POOL_DATA_WAITING ? DAOS_RSF_DATA_WAITING : DAOS_RSF_DATA_LOST;
	if (status->verdict != POOL_DATA_SERVED || pool_map_is_degraded(map))
		rebuild.rs_flags |= DAOS_RSF_DEGRADED;
	return rebuild;
}

static void
info_fill(struct dc_pool *pool, uint32_t leader, const struct daos_pool_space *space, const struct pool_status *status,
	  daos_pool_info_t *info)
{
	struct pool_map *map = dc_pool_map_get(pool);
	uint64_t         bits = info->pi_bits;

	memset(info, 0, sizeof(*info));
	uuid_copy(info->pi_uuid, pool->dp_uuid);
	info->pi_ntargets = pool_map_target_nr(map);
	info->pi_nnodes = pool_map_rank_nr(map);
	info->pi_ndisabled = pool_map_count(map, ST_DISABLED);
	info->pi_map_ver = pool_map_version(map);
	info->pi_leader = leader;
	info->pi_bits = bits;
	if (bits & DPI_SPACE)
		info->pi_space = *space;
	info->pi_rebuild_st = rebuild_status_of(map, status);
	pool_map_decref(map);
}

/** Ranks with a target that is disabled, or those without. */
static int
ranks_fill(struct dc_pool *pool, bool disabled, d_rank_list_t **ret_ranks)
{
	struct pool_map *map = dc_pool_map_get(pool);
	d_rank_list_t   *ranks = d_rank_list_alloc(pool_map_rank_nr(map));
	uint32_t         nr = 0;

	for (uint32_t i = 0; ranks != NULL && i < pool_map_rank_nr(map); i++) {
		const struct pool_domain *dom = pool_map_domain(map, i);
		bool                      out = false;

		for (uint32_t t = 0; t < dom->tgt_nr; t++)
			out |= (pool_map_target(map, dom->tgt_first + t)->status & ST_DISABLED) != 0;
		if (out == disabled)
			ranks->rl_ranks[nr++] = dom->rank;
	}
	pool_map_decref(map);
	if (ranks == NULL)
		return -DER_NOMEM;
	ranks->rl_nr = nr;
	*ret_ranks = ranks;
	return 0;
}

/* ---- connect ---- */

struct connect {
	tse_task_t     *task;
	struct dc_pool *pool;
	d_iov_t         cred;
};

static void
connect_free(struct connect *conn)
{
	dc_pool_put(conn->pool);
	free(conn->cred.iov_buf);
	free(conn);
}

static int
connect_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_pool_connect_t *args = dc_task_get_args(task);
	struct connect            *conn = arg;
	struct dc_pool            *pool = conn->pool;
	daos_handle_t              poh;

	if (rc == 0) {
		struct pool_connect_out *out = rpc->cr_output;

		pool->dp_capas = out->capas;
		rc = learn(pool, &out->map, &out->losses, out->svc_ranks);
		if (rc == 0 && args->info != NULL)
			info_fill(pool, out->leader, &out->space, &out->status, args->info);
		if (rc == 0)
			rc = dc_hdl_insert(pool->dp_client, &pool->dp_hlink, &poh);
		if (rc == 0)
			*args->poh = poh;
	}
	if (rc != 0)
		dc_watch_del(pool->dp_client, pool->dp_hdl);
	connect_free(conn);
	return rc;
}

/** The service is known: call it. */
static void
connect_found(void *arg, int rc, const uuid_t uuid, const d_rank_list_t *ranks)
{
	struct connect            *conn = arg;
	tse_task_t                *task = conn->task;
	const daos_pool_connect_t *args = dc_task_get_args(task);
	struct pool_connect_in     in = {
		    .flags = args->flags, .bits = args->info == NULL ? 0 : args->info->pi_bits, .cred = conn->cred};
	/* No work_s: a copy under a new name could overtake the first one, which would then revive a disconnected handle. */
	struct dc_svc_call call = {.opc = POOL_OPC(POOL_CONNECT), .in_bytes = sizeof(in), .done = connect_done, .arg = conn};

	if (rc == 0) {
		uuid_copy(conn->pool->dp_uuid, uuid);
		rc = dc_pool_svc_init(conn->pool, ranks);
	}
	if (rc != 0) {
		connect_free(conn);
		tse_task_complete(task, rc);
		return;
	}
	dc_watch_add(conn->pool->dp_client, uuid,
		     conn->pool->dp_hdl); /* before: it may be killed at any time */
	(void)dc_pool_svc_send(task, conn->pool, &call, &in);
}

static int
connect_start(tse_task_t *task)
{
	const daos_pool_connect_t *args = dc_task_get_args(task);
	struct client             *cl = dc_task2client(task);
	unsigned                   access = args->flags & (DAOS_PC_RO | DAOS_PC_RW | DAOS_PC_EX);
	struct connect            *conn;
	int                        rc;

	if (args->poh == NULL || args->pool == NULL || (args->flags & ~(unsigned)DAOS_PC_MASK) || access == 0 ||
	    (access & (access - 1)) != 0)
		return -DER_INVAL;
	if (!daos_label_is_valid(args->pool) && !daos_is_valid_uuid_string(args->pool, UUID_SST_NONE))
		return -DER_INVAL;
	if (args->grp != NULL && args->grp[0] != '\0' && strcmp(args->grp, client_sys_name(cl)) != 0)
		return -DER_INVAL;
	conn = calloc(1, sizeof(*conn));
	if (conn == NULL)
		return -DER_NOMEM;
	conn->task = task;
	conn->pool = dc_pool_alloc(cl);
	rc = conn->pool == NULL ? -DER_NOMEM : client_request_cred(cl, &conn->cred);
	if (rc != 0) {
		if (conn->pool != NULL)
			dc_pool_put(conn->pool);
		free(conn);
		return rc;
	}
	D_ASSERT(!uuid_is_null(conn->pool->dp_hdl));
	conn->pool->dp_flags = args->flags;
	dc_mgmt_pool_find(task, args->pool, connect_found, conn);
	return 0;
}

int
dc_pool_connect(tse_task_t *task)
{
	int rc = connect_start(task);

	if (rc != 0)
		tse_task_complete(task, rc);
	return rc;
}

/* ---- disconnect ---- */

static int
disconnect_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_pool_disconnect_t *args = dc_task_get_args(task);
	struct dc_pool               *pool = arg;

	D_ASSERT(pool->dp_closing && pool->dp_cont_nr == 0);
	if (rc == -DER_NONEXIST || rc == -DER_NOTREPLICA) /* the pool is gone, its handles with it */
		rc = 0;
	if (rc == 0) {
		dc_watch_del(pool->dp_client, pool->dp_hdl);
		rc = dc_hdl_delete(pool->dp_client, args->poh, DAOS_HTYPE_POOL);
	} else {
		pthread_mutex_lock(&pool->dp_lock);
		pool->dp_closing = false;
		pthread_mutex_unlock(&pool->dp_lock);
	}
	dc_pool_put(pool);
	return rc;
}

int
dc_pool_disconnect(tse_task_t *task)
{
	const daos_pool_disconnect_t *args = dc_task_get_args(task);
	struct dc_pool               *pool = dc_hdl2pool(dc_task2client(task), args->poh);
	struct pool_disconnect_in     in = {0};
	int                           rc = 0;

	if (pool == NULL) {
		tse_task_complete(task, -DER_NO_HDL);
		return -DER_NO_HDL;
	}
	pthread_mutex_lock(&pool->dp_lock);
	if (pool->dp_cont_nr > 0 || pool->dp_closing)
		rc = -DER_BUSY;
	else
		pool->dp_closing = true;
	pthread_mutex_unlock(&pool->dp_lock);
	if (rc == 0 && pool->dp_shared)
		rc = dc_hdl_delete(pool->dp_client, args->poh, DAOS_HTYPE_POOL);
	if (rc != 0 || pool->dp_shared) {
		dc_pool_put(pool);
		tse_task_complete(task, rc);
		return rc;
	}
	return dc_pool_svc_call(task, pool, POOL_OPC(POOL_DISCONNECT), &in, sizeof(in), disconnect_done, pool);
}

/* ---- query ---- */

struct query {
	struct dc_pool      *pool;
	d_rank_list_t      **ranks;
	daos_pool_info_t    *info;
	daos_prop_t         *prop;
	struct crt_u32_array types;
	uint32_t             doubt_nr; /**< dp_doubt_nr at the start */
};

static int
query_take(struct query *query, const struct pool_query_out *out)
{
	uint64_t     bits = query->info == NULL ? 0 : query->info->pi_bits;
	daos_prop_t *got = NULL;
	int          rc = learn(query->pool, &out->map, &out->losses, out->svc_ranks);

	if (rc == 0 && query->prop != NULL) {
		rc = prop_list_decode(out->props.iov_buf, out->props.iov_len, &got);
		if (rc == 0)
			rc = dc_pool_prop_hand_out(query->prop, got);
		daos_prop_free(got);
	}
	if (rc == 0 && query->ranks != NULL)
		rc = ranks_fill(query->pool, !(bits & DPI_ENGINES_ENABLED), query->ranks);
	if (rc == 0 && query->info != NULL) {
		struct pool_status status = out->status;

		/* An engine of an earlier release sends the counts only in these fields. */
		status.objs = out->copied_objs;
		status.recs = out->copied_recs;
		status.bytes = out->copied_bytes;
		status.todo_objs = out->todo_objs;
		info_fill(query->pool, out->leader, &out->space, &status, query->info);
	}
	return rc;
}

static int
query_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	struct query *query = arg;

	if (rc == 0)
		rc = query_take(query, rpc->cr_output);
	pthread_mutex_lock(&query->pool->dp_lock);
	if (rc == 0 && query->doubt_nr > query->pool->dp_checked_nr)
		query->pool->dp_checked_nr = query->doubt_nr;
	pthread_mutex_unlock(&query->pool->dp_lock);
	dc_pool_put(query->pool);
	free(query->types.v);
	free(query);
	return rc;
}

static uint32_t
survey_s(struct dc_pool *pool)
{
	struct pool_map *map = dc_pool_map_get(pool);
	bool             has_relays = pool_map_rank_nr(map) > POOL_DIRECT_NR_MAX;

	pool_map_decref(map);
	return has_relays ? POOL_SURVEY_S : POOL_TELL_TIMEOUT_S;
}

/** Takes the reference of @pool. */
static int
query_start(tse_task_t *task, struct dc_pool *pool, const struct query *params)
{
	struct query        *query = malloc(sizeof(*query));
	struct pool_query_in in = {.map_version = dc_pool_map_version(pool)};
	struct dc_svc_call   call = {.opc = POOL_OPC(POOL_QUERY), .in_bytes = sizeof(in), .done = query_done, .arg = query};
	int                  rc = query == NULL ? -DER_NOMEM : 0;

	if (rc == 0) {
		*query = *params;
		query->pool = pool;
		query->doubt_nr = pool->dp_doubt_nr;
		if (query->prop != NULL)
			rc = dc_pool_prop_types(query->prop, &in.prop_all, &query->types);
	}
	if (rc != 0) {
		free(query);
		dc_pool_put(pool);
		tse_task_complete(task, rc);
		return rc;
	}
	in.bits = query->info == NULL ? 0 : query->info->pi_bits;
	in.prop_types = query->types;
	call.work_s = in.bits & DPI_SPACE ? survey_s(pool) : 0;
	return dc_pool_svc_send(task, pool, &call, &in);
}

int
dc_pool_query(tse_task_t *task)
{
	const daos_pool_query_t *args = dc_task_get_args(task);
	struct dc_pool          *pool = dc_hdl2pool(dc_task2client(task), args->poh);
	struct query             query = {.ranks = args->ranks, .info = args->info, .prop = args->prop};

	if (pool == NULL) {
		tse_task_complete(task, -DER_NO_HDL);
		return -DER_NO_HDL;
	}
	return query_start(task, pool, &query);
}

/* ---- a newer map or credential for another operation ---- */

struct refresh {
	struct dc_pool *pool;
	uint32_t        min_version;
	void          (*cb)(void *arg, int rc);
	void           *arg;
};

static int
refresh_task(tse_task_t *task)
{
	struct refresh *refresh = *(struct refresh **)dc_task_get_args(task);
	struct query    query = {0};

	dc_pool_addref(refresh->pool);
	return query_start(task, refresh->pool, &query);
}

static int
refresh_end(tse_task_t *task, void *arg)
{
	struct refresh *refresh = *(struct refresh **)arg;
	int             rc = task->dt_result;

	if (rc == 0 && dc_pool_map_version(refresh->pool) < refresh->min_version)
		rc = -DER_AGAIN;
	refresh->cb(refresh->arg, rc);
	dc_pool_put(refresh->pool);
	free(refresh);
	return 0;
}

static int
refresh_start(tse_task_t *task, tse_task_func_t func, struct refresh *refresh)
{
	tse_task_t *sub;
	int         rc = dc_task_create(func, tse_task2sched(task), NULL, &sub);

	if (rc != 0)
		return rc;
	*(struct refresh **)dc_task_get_args(sub) = refresh;
	rc = tse_task_register_comp_cb(sub, refresh_end, &refresh, sizeof(refresh));
	if (rc != 0) {
		dc_task_free(sub);
		return rc;
	}
	(void)dc_task_schedule(sub, true);
	return 0;
}

static void
refresh_run(tse_task_t *task, tse_task_func_t func, struct refresh params)
{
	struct refresh *refresh = malloc(sizeof(*refresh));
	int             rc;

	if (refresh == NULL) {
		params.cb(params.arg, -DER_NOMEM);
		return;
	}
	*refresh = params;
	dc_pool_addref(params.pool);
	rc = refresh_start(task, func, refresh);
	if (rc != 0) {
		dc_pool_put(params.pool);
		free(refresh);
		params.cb(params.arg, rc);
	}
}

void
dc_pool_map_refresh(tse_task_t *task, struct dc_pool *pool, uint32_t min_version, void (*cb)(void *arg, int rc), void *arg)
{
	if (min_version != 0 && dc_pool_map_version(pool) >= min_version)
		cb(arg, 0);
	else
		refresh_run(task, refresh_task, (struct refresh){.pool = pool, .min_version = min_version, .cb = cb, .arg = arg});
}

static int
renew_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *cred)
{
	free(cred);
	return rc;
}

/** A leader of an earlier release replies -DER_INVAL. */
static int
renew_task(tse_task_t *task)
{
	struct dc_pool        *pool = (*(struct refresh **)dc_task_get_args(task))->pool;
	struct pool_connect_in in = {.flags = POOL_CONNECT_RENEW};
	struct dc_svc_call     call = {.opc = POOL_OPC(POOL_CONNECT), .in_bytes = sizeof(in), .may_wait = true, .done = renew_done};
	int                    rc = client_request_cred(pool->dp_client, &in.cred);

	if (rc != 0) {
		tse_task_complete(task, rc);
		return rc;
	}
	call.arg = in.cred.iov_buf;
	return dc_pool_svc_send(task, pool, &call, &in);
}

static void
renew(struct dc_svc *svc, tse_task_t *task, void (*cb)(void *arg, int rc), void *arg)
{
	refresh_run(task, renew_task, (struct refresh){.pool = CONTAINER_OF(svc, struct dc_pool, dp_svc), .cb = cb, .arg = arg});
}

/** Finding pools speaks the management protocol. */
static int
pool_client_init(struct client *cl)
{
	int rc = crt_proto_register(client_crt(cl), &mgmt_proto_client);

	return rc == -DER_EXIST ? 0 : rc;
}

const struct dc_module dc_pool_module = {
	.dm_name = "pool", .dm_mod_id = CRT_MOD_POOL, .dm_proto = &pool_proto_client, .dm_init = pool_client_init};
