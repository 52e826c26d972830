/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Recovery of a pool's service from one replica. The management service asks all ranks what they hold, chooses a replica, and
 * records a new epoch. That replica then seizes the epoch. A mirror that takes over (pool_failover.c) goes the same way from there.
 * docs/internals/service-recovery.md has the whole protocol.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "drpc/drpc.h"
#include "drpc/mgmt.pb-c.h"
#include "pool/pool_internal.h"
#include "raft/raft.h"
#include "rdb/rdb_campaign.h"

#define STATE_TIMEOUT_S 5
#define SEIZE_TIMEOUT_S 60
/** The lost replicas may have committed maps that only clients have seen. The version jumps past all of them. */
#define MAP_VERSION_JUMP 1000

/* ---- what an engine holds ---- */

MAY_YIELD int
pool_svc_seize(struct engine *eng, const uuid_t uuid, uint32_t epoch)
{
	struct pool_module *pm = pool_module_of(eng);
	struct rdb         *db;
	int                 stopped;

	while (!pm->heal_stopping && (db = rsvc_rdb(eng, RSVC_CLASS_POOL, uuid)) != NULL) {
		uint64_t lease_ns;
		int      rc;

		if (rdb_status(db).epoch >= epoch) /* another ULT was faster, or the request comes late */
			return rdb_status(db).epoch == epoch ? 0 : -DER_STALE;
		lease_ns = rdb_seize_prepare(db);
		if (lease_ns > 0) {
			(void)!ult_eventual_timedwait(&pm->heal_stop, lease_ns, &stopped);
			continue;
		}
		rc = rdb_seize(db, epoch);
		db = rsvc_rdb(eng, RSVC_CLASS_POOL, uuid);
		return rc == -DER_STALE && db != NULL && rdb_status(db).epoch == epoch ? 0 : rc;
	}
	return -DER_NOTREPLICA;
}

static int
reply_engine_map(crt_rpc_t *rpc, const uuid_t uuid, d_iov_t *ret_map)
{
	struct ds_pool *pool = ds_pool_lookup(dss_engine(), uuid);
	int             rc = 0;

	if (pool == NULL)
		return 0;
	if (pool->sp_map != NULL) {
		size_t bytes = pool_map_packed_bytes(pool->sp_map);
		void  *buf = crt_req_alloc(rpc, bytes);

		rc = buf == NULL ? -DER_NOMEM : 0;
		if (rc == 0) {
			pool_map_pack(pool->sp_map, buf);
			d_iov_set(ret_map, buf, bytes);
		}
	}
	ds_pool_put(pool);
	return rc;
}

static int
reply_replica(crt_rpc_t *rpc, const uuid_t uuid, struct pool_svc_state_out *out)
{
	struct rdb        *db = rsvc_rdb(dss_engine(), RSVC_CLASS_POOL, uuid);
	struct rdb_replica copies[RDB_REPLICA_NR_MAX];
	struct rdb_status  status;

	if (db == NULL) /* A faulty disk will not let the replica start again. */
		return rsvc_is_restarting(dss_engine(), RSVC_CLASS_POOL, uuid) &&
				       !dss_tgt_is_faulty(dss_engine(), uuid, BIO_TGT_SYS)
			       ? -DER_AGAIN
			       : -DER_NOTREPLICA;
	status = rdb_status(db);
	if (status.last_index == 0 || rdb_gives_way_to_mirror(db))
		return -DER_NOTREPLICA;
	out->copies.v = crt_req_alloc(rpc, sizeof(*out->copies.v) * RDB_REPLICA_NR_MAX);
	if (out->copies.v == NULL)
		return -DER_NOMEM;
	out->copies.nr = rdb_copies(db, copies);
	for (uint32_t i = 0; i < out->copies.nr; i++)
		out->copies.v[i] = copies[i].rank;
	out->last_term = status.last_term;
	out->last_index = status.last_index;
	out->voter_nr = status.voter_nr;
	out->votes = status.votes;
	out->leads = status.leads;
	out->fenced = status.fenced;
	return 0;
}

MAY_YIELD void
pool_svc_state_handler(crt_rpc_t *rpc)
{
	struct pool_svc_state_in  *in = rpc->cr_input;
	struct pool_svc_state_out *out = rpc->cr_output;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		out->rc = -DER_NO_PERM;
	else if (dss_self()->dx_id != DSS_TAG_SYS)
		out->rc = -DER_BAD_TARGET;
	else if (!pool_module_of(dss_engine())->set_up || pool_module_of(dss_engine())->heal_stopping)
		out->rc = -DER_AGAIN;
	else if (in->seize_epoch != 0)
		out->rc = pool_svc_seize(dss_engine(), in->pool.b, in->seize_epoch);
	if (out->rc == 0 && in->wants_map)
		out->rc = reply_engine_map(rpc, in->pool.b, &out->map);
	if (out->rc == 0)
		out->rc = reply_replica(rpc, in->pool.b, out);
	crt_reply_send(rpc);
}

MAY_YIELD int
pool_svc_state_ask(const uuid_t uuid, d_rank_t rank, crt_rpc_t **ret_rpc)
{
	crt_endpoint_t ep = {.ep_rank = rank, .ep_tag = DSS_TAG_SYS};
	int            rc = crt_req_create(dss_self()->dx_ctx, &ep, POOL_OPC(POOL_SVC_STATE), ret_rpc);

	if (rc != 0)
		return rc;
	uuid_copy(((struct pool_svc_state_in *)(*ret_rpc)->cr_input)->pool.b, uuid);
	rc = crt_req_set_timeout(*ret_rpc, STATE_TIMEOUT_S);
	if (rc == 0)
		rc = dss_rpc_send(*ret_rpc);
	if (rc != 0)
		crt_req_decref(*ret_rpc);
	return rc;
}

MAY_YIELD static int
state_multicast(const d_rank_list_t *ranks, const struct pool_svc_state_in          *in,
		int (*done)(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg), void *arg)
{
	struct dss_cast cast = {.ranks = ranks,
				.tag = DSS_TAG_SYS,
				.opc = POOL_OPC(POOL_SVC_STATE),
				.in = in,
				.in_bytes = sizeof(*in),
				.timeout_s = in->seize_epoch != 0 ? SEIZE_TIMEOUT_S : STATE_TIMEOUT_S,
				.done = done,
				.arg = arg};

	return dss_rpc_multicast(dss_self(), &cast);
}

/* ---- the request of the management service ---- */

struct survey {
	Mgmt__PoolSvcStateResp resp;
	Mgmt__PoolSvcState    *states; /**< one for each rank that is asked */
};

static int
survey_add(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	struct survey                   *survey = arg;
	Mgmt__PoolSvcState              *state = &survey->states[survey->resp.n_states];
	const struct pool_svc_state_out *out = rc == 0 ? rpc->cr_output : NULL;

	mgmt__pool_svc_state__init(state);
	survey->resp.states[survey->resp.n_states++] = state;
	state->rank = rank;
	state->status = out != NULL ? out->rc : rc;
	if (state->status != 0)
		return 0;
	state->last_term = out->last_term;
	state->last_index = out->last_index;
	state->voter_nr = out->voter_nr;
	state->votes = out->votes;
	state->leads = out->leads;
	state->fenced = out->fenced;
	return 0;
}

MAY_YIELD static void
drpc_svc_state(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__PoolSvcStateReq   *req = mgmt__pool_svc_state_req__unpack(NULL, call->body_bytes, call->body);
	struct survey            survey = {.resp = MGMT__POOL_SVC_STATE_RESP__INIT};
	struct pool_svc_state_in in = {0};
	d_rank_list_t            ranks;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	ranks = (d_rank_list_t){.rl_ranks = req->ranks, .rl_nr = req->n_ranks};
	in.seize_epoch = req->seize_epoch;
	survey.states = calloc(req->n_ranks + 1, sizeof(*survey.states));
	survey.resp.states = calloc(req->n_ranks + 1, sizeof(*survey.resp.states));
	if (uuid_parse(req->uuid, in.pool.b) != 0 || (req->seize_epoch != 0 && req->n_ranks != 1))
		survey.resp.status = -DER_INVAL;
	else if (survey.states == NULL || survey.resp.states == NULL)
		survey.resp.status = -DER_NOMEM;
	else
		survey.resp.status = state_multicast(&ranks, &in, survey_add, &survey);
	ds_mgmt_drpc_reply(call, &survey.resp);
	free(survey.resp.states);
	free(survey.states);
	mgmt__pool_svc_state_req__free_unpacked(req, NULL);
}

const struct ds_mgmt_drpc_method pool_recover_methods[] = {
	{DRPC_METHOD_MGMT_POOL_SVC_STATE, drpc_svc_state},
	{0, NULL},
};

/* ---- the first leader of a new epoch ---- */

/** @arg points to the newest map so far, which has a reference. */
static int
keep_newest_map(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	const struct pool_svc_state_out *out = rc == 0 ? rpc->cr_output : NULL;
	struct pool_map                **newest = arg, *map;

	if (out == NULL || out->map.iov_len == 0)
		return 0;
	rc = pool_map_unpack(out->map.iov_buf, out->map.iov_len, &map);
	if (rc != 0)
		return rc;
	if (pool_map_version(map) <= pool_map_version(*newest)) {
		pool_map_decref(map);
		return 0;
	}
	pool_map_decref(*newest);
	*newest = map;
	return 0;
}

/** Takes the newest map that the service or any engine has, and gives it a version that no earlier leader has used. */
MAY_YIELD static int
recovered_map(struct pool_svc *svc, struct pool_map **ret_map)
{
	struct pool_svc_state_in in = {.wants_map = true};
	struct pool_map         *newest;
	d_rank_list_t           *ranks;
	int                      rc = pool_svc_ranks_all(svc, &ranks);

	if (rc != 0)
		return rc;
	uuid_copy(in.pool.b, svc->ps_rsvc.rs_uuid);
	newest = pool_map_addref(svc->ps_map);
	rc = state_multicast(ranks, &in, keep_newest_map, &newest);
	if (rc == 0)
		rc = pool_map_skip_versions(newest, MAP_VERSION_JUMP, ret_map);
	if (rc == 0 && (rc = pool_map_record(*ret_map, newest, &(struct pool_change){.data_nr = svc->ps_data_nr})) != 0)
		pool_map_decref(*ret_map);
	pool_map_decref(newest);
	d_rank_list_free(ranks);
	return rc;
}

MAY_YIELD static int
stored_epoch(struct pool_svc *svc, uint32_t *ret_epoch)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	struct rdb_tx  *tx;
	d_iov_t         key, value;
	int             rc = pool_tx_begin(svc, false, &tx);

	if (rc != 0)
		return rc;
	*ret_epoch = 0;
	d_iov_set(&key, POOL_KEY_EPOCH, strlen(POOL_KEY_EPOCH));
	d_iov_set(&value, ret_epoch, sizeof(*ret_epoch));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	return pool_tx_end(svc, tx, false, rc == -DER_NONEXIST ? 0 : rc);
}

/** An engine that restarts within its takeover no longer knows this, and errs on the safe side. */
static bool
was_mirror(struct pool_svc *svc, uint32_t epoch)
{
	struct ds_pool *pool = ds_pool_lookup(svc->ps_rsvc.rs_engine, svc->ps_rsvc.rs_uuid);
	bool            was = pool != NULL && pool->sp_mirror_epoch == epoch;

	if (pool != NULL)
		ds_pool_put(pool);
	return was;
}

/** A mirror has missed nothing. The next leader repeats this until the recovery is stored. */
MAY_YIELD static int
recover_snaps(struct pool_svc *svc, const struct pool_map *map, uint32_t epoch)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;
	d_rank_list_t                 *ranks;
	int                            rc;

	if (ops == NULL || was_mirror(svc, epoch))
		return 0;
	rc = pool_ranks_of_map(map, true, &ranks);
	if (rc != 0)
		return rc;
	rc = ops->recover_snaps(svc, ranks);
	d_rank_list_free(ranks);
	return rc;
}

MAY_YIELD static int
store_recovery(struct pool_svc *svc, const struct pool_map *map, uint32_t epoch)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;
	struct rdb_path                path = pool_path(POOL_KVS_POOL);
	struct rdb_tx                 *tx;
	d_iov_t                        key, value;
	int                            rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	d_iov_set(&key, POOL_KEY_EPOCH, strlen(POOL_KEY_EPOCH));
	d_iov_set(&value, &epoch, sizeof(epoch));
	rc = rdb_tx_update(tx, &path, &key, &value);
	d_iov_set(&key, POOL_KEY_GAP, strlen(POOL_KEY_GAP));
	if (rc == 0 && !was_mirror(svc, epoch))
		rc = rdb_tx_update(tx, &path, &key, &value);
	if (rc == 0)
		rc = pool_map_put(tx, map);
	if (rc == 0)
		rc = pool_record_recover(svc, tx, map);
	if (rc == 0 && ops != NULL)
		rc = ops->recover(tx);
	return pool_tx_end(svc, tx, true, rc);
}

MAY_YIELD int
pool_svc_finish_recovery(struct pool_svc *svc)
{
	uint32_t         epoch = RAFT_EPOCH(svc->ps_rsvc.rs_term), finished;
	struct pool_map *map;
	int              rc;

	if (epoch == 0)
		return 0;
	rc = stored_epoch(svc, &finished);
	if (rc != 0 || finished >= epoch)
		return rc;
	rc = recovered_map(svc, &map);
	if (rc != 0)
		return rc;
	rc = recover_snaps(svc, map, epoch) ?: store_recovery(svc, map, epoch);
	if (rc != 0) {
		pool_map_decref(map);
		return rc;
	}
	pool_map_decref(svc->ps_map); /* the service is not up yet, so no request uses the map */
	svc->ps_map = map;
	D_NOTE("pool " DF_UUID ": its service is recovered on this rank, epoch %u, map version %u", DP_UUID(svc->ps_rsvc.rs_uuid),
	       epoch, pool_map_version(map));
	return 0;
}
