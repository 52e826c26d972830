/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The dRPC method behind `dmg pool scrub`. It keeps no state: the caller repeats the request with the epoch of the first reply, so
 * an engine that has restarted begins its pass again.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "drpc/drpc_modules.h"
#include "drpc/mgmt.pb-c.h"
#include "mgmt/mgmt_server.h"
#include "pool/pool_internal.h"
#include "pool/pool_rules.h"
#include "pool/pool_scrub.h"

#define TIMEOUT_S 10

static int
rank_answered(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	const struct pool_tgt_query_out *out = rc == 0 ? rpc->cr_output : NULL;
	Mgmt__PoolScrubResp             *resp = arg;

	if (out == NULL || out->rc != 0) {
		resp->silent[resp->n_silent++] = rank;
		return 0;
	}
	if (out->verified == POOL_VERIFIED_UNKNOWN || out->scrub.nr <= POOL_SCRUB_TODO) {
		resp->outdated[resp->n_outdated++] = rank;
		return 0;
	}
	/* One damaged target hides those that are still reading. */
	if (out->verified == POOL_VERIFIED_NOT_YET || (out->scrub.nr > POOL_SCRUB_ASKED && out->scrub.v[POOL_SCRUB_ASKED] > 0))
		resp->running[resp->n_running++] = rank;
	else if (out->verified != POOL_VERIFIED_INTACT)
		resp->damaged[resp->n_damaged++] = rank;
	resp->left_bytes += out->scrub.v[POOL_SCRUB_TODO] - out->scrub.v[POOL_SCRUB_DONE];
	resp->repaired_blocks += out->scrub.v[POOL_SCRUB_MENDED];
	resp->damaged_blocks += out->scrub.v[POOL_SCRUB_LEFT];
	return 0;
}

/** The caller frees resp->running, which holds all lists of ranks. */
MAY_YIELD static int
ranks_ask(const struct pool_map *map, struct pool_tgt_query_in *in, Mgmt__PoolScrubResp *resp)
{
	uint32_t        nr = pool_map_rank_nr(map);
	d_rank_list_t   ranks = {0};
	struct dss_cast all = {.ranks = &ranks,
			       .tag = DSS_TAG_SYS,
			       .opc = POOL_OPC(POOL_TGT_QUERY),
			       .in = in,
			       .in_bytes = sizeof(*in),
			       .timeout_s = TIMEOUT_S,
			       .done = rank_answered,
			       .arg = resp};

	resp->running = calloc(nr, 6 * sizeof(uint32_t));
	if (resp->running == NULL)
		return -DER_NOMEM;
	resp->silent = resp->running + nr;
	resp->outdated = resp->silent + nr;
	resp->damaged = resp->outdated + nr;
	resp->absent = resp->damaged + nr;
	ranks.rl_ranks = resp->absent + nr;
	for (uint32_t r = 0; r < nr; r++) {
		if (pool_rank_has(map, r, PO_ST_SERVES))
			ranks.rl_ranks[ranks.rl_nr++] = pool_map_domain(map, r)->rank;
		else if (pool_rank_has(map, r, PO_COMP_ST_DOWN))
			resp->absent[resp->n_absent++] = pool_map_domain(map, r)->rank;
	}
	return ranks.rl_nr == 0 ? -DER_RF : dss_rpc_multicast(dss_self(), &all);
}

MAY_YIELD static int
scrub(struct engine *eng, const Mgmt__PoolScrubReq *req, Mgmt__PoolScrubResp *resp)
{
	d_rank_list_t        svc = {.rl_ranks = req->svc_ranks, .rl_nr = req->n_svc_ranks};
	struct pool_query_in query = {0};
	const d_iov_t       *bytes;
	struct pool_map     *map;
	crt_rpc_t           *rpc;
	int                  rc = uuid_parse(req->uuid, query.pool.b) != 0 ? -DER_INVAL : 0;

	if (rc == 0)
		rc = ds_pool_svc_call(&svc, POOL_OPC(POOL_QUERY), &query, sizeof(query), TIMEOUT_S, &rpc);
	if (rc != 0)
		return rc;
	bytes = &((struct pool_query_out *)rpc->cr_output)->map;
	rc = pool_map_unpack(bytes->iov_buf, bytes->iov_len, &map);
	crt_req_decref(rpc);
	if (rc != 0)
		return rc;
	resp->since = hlc_get(dss_hlc(eng));
	if (req->since != 0) /* A pass for a future epoch would also answer the requests until then. */
		resp->since = MIN_OF(resp->since, req->since);
	rc = ranks_ask(map, &(struct pool_tgt_query_in){.pool = query.pool, .verify_since = resp->since}, resp);
	pool_map_decref(map);
	return rc;
}

MAY_YIELD static void
drpc_scrub(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__PoolScrubReq *req = mgmt__pool_scrub_req__unpack(NULL, call->body_bytes, call->body);
	Mgmt__PoolScrubResp resp = MGMT__POOL_SCRUB_RESP__INIT;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	resp.status = scrub(eng, req, &resp);
	ds_mgmt_drpc_reply(call, &resp);
	free(resp.running);
	mgmt__pool_scrub_req__free_unpacked(req, NULL);
}

const struct ds_mgmt_drpc_method pool_scrub_methods[] = {{DRPC_METHOD_MGMT_POOL_SCRUB, drpc_scrub}, {0, NULL}};
