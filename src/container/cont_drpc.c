/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dRPC methods about containers. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_internal.h"
#include "drpc/drpc.h"
#include "drpc/mgmt.pb-c.h"

#define SVC_TIMEOUT_S 60

/** A container's message with what it points to. */
struct cont_msg {
	Mgmt__ListContainersResp__Cont msg;
	char                           uuid[DAOS_UUID_STR_SIZE];
};

static int
reply_list(struct dss_drpc_call *call, const struct cont_list_out *out)
{
	Mgmt__ListContainersResp         resp = MGMT__LIST_CONTAINERS_RESP__INIT;
	struct cont_msg                 *msgs = calloc(out->conts.nr + 1, sizeof(*msgs));
	Mgmt__ListContainersResp__Cont **ptrs = calloc(out->conts.nr + 1, sizeof(*ptrs));
	int                              rc = msgs == NULL || ptrs == NULL ? -DER_NOMEM : 0;

	for (uint32_t i = 0; i < out->conts.nr && rc == 0; i++) {
		if (out->conts.v[i].value.iov_len != sizeof(uuid_t)) {
			rc = -DER_PROTO;
			break;
		}
		mgmt__list_containers_resp__cont__init(&msgs[i].msg);
		uuid_unparse_lower(out->conts.v[i].value.iov_buf, msgs[i].uuid);
		msgs[i].msg.uuid = msgs[i].uuid;
		msgs[i].msg.label = out->conts.v[i].name;
		ptrs[i] = &msgs[i].msg;
	}
	for (uint32_t i = 0, k = 0; i < out->wrong_labels.nr && rc == 0; i++) { /* in the order of conts */
		const d_iov_t *uuid = &out->wrong_labels.v[i].value;

		while (k < out->conts.nr && (uuid->iov_len != sizeof(uuid_t) ||
					     memcmp(uuid->iov_buf, out->conts.v[k].value.iov_buf, sizeof(uuid_t)) != 0))
			k++;
		if (k == out->conts.nr) {
			rc = -DER_PROTO;
		} else {
			msgs[k].msg.wrong = true;
			msgs[k].msg.index_label = out->wrong_labels.v[i].name;
		}
	}
	if (rc == 0) {
		resp.containers = ptrs;
		resp.n_containers = out->conts.nr;
		ds_mgmt_drpc_reply(call, &resp);
	}
	free(msgs);
	free(ptrs);
	return rc;
}

MAY_YIELD static void
drpc_list(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__PoolReq           *req = mgmt__pool_req__unpack(NULL, call->body_bytes, call->body);
	Mgmt__ListContainersResp resp = MGMT__LIST_CONTAINERS_RESP__INIT;
	struct cont_list_in      in = {0};
	d_rank_list_t            ranks;
	crt_rpc_t               *rpc;
	int                      rc = -DER_INVAL;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	ranks = (d_rank_list_t){.rl_ranks = req->svc_ranks, .rl_nr = req->n_svc_ranks};
	if (uuid_parse(req->uuid, in.pool.b) == 0)
		rc = ds_pool_svc_call(&ranks, CONT_OPC(CONT_LIST), &in, sizeof(in), SVC_TIMEOUT_S, &rpc);
	if (rc == 0) {
		rc = reply_list(call, rpc->cr_output);
		crt_req_decref(rpc);
	}
	if (rc != 0) {
		resp.status = rc;
		ds_mgmt_drpc_reply(call, &resp);
	}
	mgmt__pool_req__free_unpacked(req, NULL);
}

/** Passes @in, which begins with struct pool_in_head, to the pool's service, and replies with the result. */
MAY_YIELD static void
forward(struct dss_drpc_call *call, const char *pool, d_rank_list_t ranks, uint32_t idx, void *in, size_t in_bytes)
{
	crt_rpc_t *rpc;
	int        rc = -DER_INVAL;

	if (uuid_parse(pool, ((struct pool_in_head *)in)->pool.b) == 0)
		rc = ds_pool_svc_call(&ranks, CONT_OPC(idx), in, in_bytes, SVC_TIMEOUT_S, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	ds_mgmt_drpc_reply_status(call, rc);
}

MAY_YIELD static void
drpc_unlock_history(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__ContUnlockHistoryReq   *req = mgmt__cont_unlock_history_req__unpack(NULL, call->body_bytes, call->body);
	struct cont_history_unlock_in in = {0};

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	if (uuid_parse(req->cont, in.cont.b) != 0)
		in.label = req->cont;
	forward(call, req->pool_uuid, (d_rank_list_t){req->svc_ranks, req->n_svc_ranks}, CONT_HISTORY_UNLOCK, &in, sizeof(in));
	mgmt__cont_unlock_history_req__free_unpacked(req, NULL);
}

MAY_YIELD static void
drpc_set_owner(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__ContSetOwnerReq   *req = mgmt__cont_set_owner_req__unpack(NULL, call->body_bytes, call->body);
	struct cont_set_owner_in in = {0};

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	if (uuid_parse(req->cont, in.cont.b) != 0)
		in.label = req->cont;
	in.user = req->owner_user;
	in.group = req->owner_group;
	forward(call, req->pool_uuid, (d_rank_list_t){req->svc_ranks, req->n_svc_ranks}, CONT_SET_OWNER, &in, sizeof(in));
	mgmt__cont_set_owner_req__free_unpacked(req, NULL);
}

MAY_YIELD static void
drpc_label_mend(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__ContLabelMendReq   *req = mgmt__cont_label_mend_req__unpack(NULL, call->body_bytes, call->body);
	struct cont_label_mend_in in = {0};
	d_rank_list_t             ranks;
	crt_rpc_t                *rpc;
	int                       rc = -DER_INVAL;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	ranks = (d_rank_list_t){.rl_ranks = req->svc_ranks, .rl_nr = req->n_svc_ranks};
	in.by_index = req->by_index;
	if (uuid_parse(req->cont, in.cont.b) == 0 && uuid_parse(req->pool_uuid, in.pool.b) == 0)
		rc = ds_pool_svc_call(&ranks, CONT_OPC(CONT_LABEL_MEND), &in, sizeof(in), SVC_TIMEOUT_S, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	ds_mgmt_drpc_reply_status(call, rc);
	mgmt__cont_label_mend_req__free_unpacked(req, NULL);
}

const struct ds_mgmt_drpc_method cont_drpc_methods[] = {
	{DRPC_METHOD_MGMT_CONT_LABEL_MEND, drpc_label_mend},
	{DRPC_METHOD_MGMT_LIST_CONTAINERS, drpc_list},
	{DRPC_METHOD_MGMT_CONT_SET_OWNER, drpc_set_owner},
	{DRPC_METHOD_MGMT_CONT_UNLOCK_HISTORY, drpc_unlock_history},
	{0, NULL},
};
