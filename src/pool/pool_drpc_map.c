/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The dRPC method that takes targets out of service and back. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "drpc/mgmt.pb-c.h"
#include "pool/pool_internal.h"

#define SVC_TIMEOUT_S 60

static void
acceptance_announce(const struct pool_map_change_in *in, const struct pool_map_change_out *out)
{
	struct dss_ras event = {.id = "pool_loss_accepted", .sev = DSS_RAS_WARNING, .state_change = true, .pool = in->pool.b};
	char           ranks[128] = "";
	size_t         len = 0;

	for (uint32_t i = 0; i < in->ranks->rl_nr && len < sizeof(ranks); i++)
		len += (size_t)snprintf(ranks + len, sizeof(ranks) - len, "%s%u", i == 0 ? " and gave up ranks " : ",",
					in->ranks->rl_ranks[i]);
	dss_ras(dss_engine(), &event, "an administrator accepted the loss of data%s; older data may now be current, map version %u",
		ranks, out->map_version);
}

MAY_YIELD static int
change(const Mgmt__PoolRanksReq *req, crt_rpc_t **ret_rpc)
{
	d_rank_list_t             svc = {.rl_ranks = req->svc_ranks, .rl_nr = req->n_svc_ranks};
	d_rank_list_t             ranks = {.rl_ranks = req->ranks, .rl_nr = req->n_ranks};
	struct pool_map_change_in in = {.change = req->change,
					.ranks = &ranks,
					.tgts = {.nr = req->n_targets, .v = req->targets},
					.force = req->force,
					.nodes = {.nr = req->n_nodes, .v = req->nodes},
					.groups = {.nr = req->n_groups, .v = req->groups}};
	int                       rc = uuid_parse(req->uuid, in.pool.b) != 0 ? -DER_INVAL : 0;

	if (rc == 0)
		rc = ds_pool_svc_call(&svc, POOL_OPC(POOL_MAP_CHANGE), &in, sizeof(in), SVC_TIMEOUT_S, ret_rpc);
	if (rc == 0 && pool_change_accepts_loss(in.change))
		acceptance_announce(&in, (*ret_rpc)->cr_output);
	if (rc != 0)
		D_WARN("pool %s: change %u of the pool map failed: " DF_RC, req->uuid, req->change, DP_RC(rc));
	return rc;
}

MAY_YIELD void
pool_drpc_map_change(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__PoolRanksReq         *req = mgmt__pool_ranks_req__unpack(NULL, call->body_bytes, call->body);
	Mgmt__PoolRanksResp         resp = MGMT__POOL_RANKS_RESP__INIT;
	struct pool_map_change_out *out;
	crt_rpc_t                  *rpc;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	resp.status = change(req, &rpc);
	if (resp.status == 0) {
		out = rpc->cr_output;
		resp.version = out->map_version;
		resp.untold = out->untold.v;
		resp.n_untold = out->untold.nr;
	}
	ds_mgmt_drpc_reply(call, &resp);
	if (resp.status == 0)
		crt_req_decref(rpc);
	mgmt__pool_ranks_req__free_unpacked(req, NULL);
}
