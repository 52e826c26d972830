/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Questions to daos_server, over its dRPC socket; and what a credential says. */
#define D_LOGFAC LOG_FAC_MGMT
#include <daos_errno.h>
#include "base/log.h"
#include "base/rank_list.h"
#include "drpc/auth.pb-c.h"
#include "drpc/drpc.h"
#include "drpc/mgmt.pb-c.h"
#include "mgmt/mgmt_internal.h"
#include "platform/platform_time.h"

/** Pack @req, call, unpack the reply as @desc. @ret_msg: protobuf_c_message_free_unpacked(). */
MAY_YIELD static int
upcall(struct engine *eng, int32_t module, int32_t method, const ProtobufCMessage *req,
       const ProtobufCMessageDescriptor *desc, void **ret_msg)
{
	size_t            bytes = protobuf_c_message_get_packed_size(req), reply_bytes;
	uint8_t          *body = malloc(bytes > 0 ? bytes : 1);
	void             *reply;
	ProtobufCMessage *msg;
	int               rc;

	if (body == NULL)
		return -DER_NOMEM;
	protobuf_c_message_pack(req, body);
	rc = dss_drpc_upcall(eng, module, method, body, bytes, &reply, &reply_bytes);
	free(body);
	if (rc != 0) {
		D_ERROR("a request to daos_server (%s) failed: " DF_RC, drpc_method_name(method), DP_RC(rc));
		return rc;
	}
	msg = protobuf_c_message_unpack(desc, NULL, reply_bytes, reply);
	free(reply);
	if (msg == NULL)
		return -DER_PROTO;
	*ret_msg = msg;
	return 0;
}

/** Take what a GetPoolSvcResp says. */
static int
take_svc(const Mgmt__GetPoolSvcResp *resp, uuid_t ret_pool, d_rank_list_t **ret_ranks)
{
	d_rank_list_t *ranks;

	if (resp->status != 0)
		return resp->status;
	if (ret_pool != NULL && uuid_parse(resp->uuid, ret_pool) != 0)
		return -DER_PROTO;
	ranks = d_rank_list_alloc(resp->n_svc_reps);
	if (ranks == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; i < resp->n_svc_reps; i++)
		ranks->rl_ranks[i] = resp->svc_reps[i];
	*ret_ranks = ranks;
	return 0;
}

/** @ret_resp is a GetPoolSvcResp, as upcall() returns it. */
MAY_YIELD static int
ask_pool_svc(struct engine *eng, const uuid_t pool, void **ret_resp)
{
	Mgmt__GetPoolSvcReq req = MGMT__GET_POOL_SVC_REQ__INIT;
	char                text[DAOS_UUID_STR_SIZE];

	uuid_unparse_lower(pool, text);
	req.uuid = text;
	return upcall(eng, DRPC_MODULE_SRV, DRPC_METHOD_SRV_GET_POOL_SVC, &req.base, &mgmt__get_pool_svc_resp__descriptor,
		      ret_resp);
}

MAY_YIELD static int
up_svc_grant(struct engine *eng, void *arg, const uuid_t pool, struct mgmt_svc_grant *ret_grant)
{
	const Mgmt__GetPoolSvcResp *svc;
	void                       *resp;
	int                         rc = ask_pool_svc(eng, pool, &resp);

	if (rc != 0)
		return rc;
	svc = resp;
	rc = svc->status;
	*ret_grant = (struct mgmt_svc_grant){.epoch = svc->svc_epoch, .mirror = svc->has_mirror ? svc->mirror : MGMT_NO_MIRROR};
	protobuf_c_message_free_unpacked(resp, NULL);
	return rc;
}

MAY_YIELD static int
up_svc_claim(struct engine *eng, void *arg, const uuid_t pool, const struct mgmt_svc_claim *claim, struct mgmt_svc_grant *ret_grant)
{
	Mgmt__PoolSvcClaimReq   req = MGMT__POOL_SVC_CLAIM_REQ__INIT;
	Mgmt__PoolSvcClaimResp *resp;
	char                    text[DAOS_UUID_STR_SIZE];
	void                   *msg;
	int                     rc;

	uuid_unparse_lower(pool, text);
	req.uuid = text;
	req.kind = claim->kind;
	req.rank = claim->rank;
	req.epoch = claim->epoch;
	req.conf_index = claim->conf_index;
	req.mirror = claim->mirror;
	req.copies = claim->copies.rl_ranks;
	req.n_copies = claim->copies.rl_nr;
	req.map_version = claim->map_version;
	req.commit = claim->commit;
	req.settled = claim->settled;
	req.leader_lost = claim->leader_lost;
	req.silent_s = claim->silent_s;
	rc = upcall(eng, DRPC_MODULE_SRV, DRPC_METHOD_SRV_POOL_SVC_CLAIM, &req.base, &mgmt__pool_svc_claim_resp__descriptor, &msg);
	if (rc != 0)
		return rc;
	resp = msg;
	rc = resp->status;
	*ret_grant = (struct mgmt_svc_grant){.epoch = resp->epoch, .mirror = resp->mirror};
	protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

MAY_YIELD static int
up_svc_by_uuid(struct engine *eng, void *arg, const uuid_t pool, d_rank_list_t **ret_ranks)
{
	void *resp;
	int   rc = ask_pool_svc(eng, pool, &resp);

	if (rc != 0)
		return rc;
	rc = take_svc(resp, NULL, ret_ranks);
	protobuf_c_message_free_unpacked(resp, NULL);
	return rc;
}

MAY_YIELD static int
up_svc_by_label(struct engine *eng, void *arg, const char *label, uuid_t ret_pool, d_rank_list_t **ret_ranks)
{
	Mgmt__PoolFindByLabelReq req = MGMT__POOL_FIND_BY_LABEL_REQ__INIT;
	void                    *resp;
	int                      rc;

	req.label = (char *)label;
	rc = upcall(eng, DRPC_MODULE_SRV, DRPC_METHOD_SRV_POOL_FIND_BYLABEL, &req.base,
		    &mgmt__get_pool_svc_resp__descriptor, &resp);
	if (rc != 0)
		return rc;
	rc = take_svc(resp, ret_pool, ret_ranks);
	protobuf_c_message_free_unpacked(resp, NULL);
	return rc;
}

MAY_YIELD static int
up_svc_changed(struct engine *eng, void *arg, const uuid_t pool, const d_rank_list_t *ranks)
{
	Mgmt__ClusterEventReq req = MGMT__CLUSTER_EVENT_REQ__INIT;
	char                  text[DAOS_UUID_STR_SIZE], msg[96];
	void                 *resp;
	int                   rc;

	uuid_unparse_lower(pool, text);
	snprintf(msg, sizeof(msg), "pool %s has %u service replicas", text, ranks->rl_nr);
	req.id = "pool_replicas_updated";
	req.msg = msg;
	req.pool_uuid = text;
	req.svc_reps = ranks->rl_ranks;
	req.n_svc_reps = ranks->rl_nr;
	req.rank = req.reporter = crt_rank_self(dss_crt(eng));
	req.timestamp_ns = plat_system_ns();
	rc = upcall(eng, DRPC_MODULE_SRV, DRPC_METHOD_SRV_CLUSTER_EVENT, &req.base, &mgmt__daos_resp__descriptor, &resp);
	if (rc != 0)
		return rc;
	rc = ((Mgmt__DaosResp *)resp)->status;
	protobuf_c_message_free_unpacked(resp, NULL);
	return rc;
}

/** What a token says. AUTH_NONE: nobody in particular. */
static int
token_ident(const Auth__Token *token, struct sec_ident **ret_ident)
{
	struct sec_ident  ident = {0};
	ProtobufCMessage *msg;
	Auth__Sys        *sys;
	int               rc;

	if (token == NULL || token->flavor != AUTH__FLAVOR__AUTH_SYS)
		return -DER_NO_PERM;
	rc = drpc_unpack(&auth__sys__descriptor, token->data.data, token->data.len, &msg);
	if (rc != 0)
		return rc;
	sys = (Auth__Sys *)msg;
	ident.user = sys->user;
	ident.group = sys->group;
	ident.groups = sys->groups;
	ident.group_nr = sys->n_groups;
	ident.machine = sys->machinename;
	rc = sec_ident_dup(&ident, ret_ident);
	auth__sys__free_unpacked(sys, NULL);
	return rc;
}

int
mgmt_cred_ident(const void *cred, size_t cred_bytes, struct sec_ident **ret_ident)
{
	ProtobufCMessage *msg;
	int               rc = drpc_unpack(&auth__credential__descriptor, cred, cred_bytes, &msg);

	if (rc != 0)
		return rc;
	rc = token_ident(((Auth__Credential *)msg)->token, ret_ident);
	protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

MAY_YIELD static int
up_check_cred(struct engine *eng, void *arg, const void *cred, size_t cred_bytes, struct sec_ident **ret_ident)
{
	Auth__ValidateCredReq   req = AUTH__VALIDATE_CRED_REQ__INIT;
	Auth__ValidateCredResp *resp;
	ProtobufCMessage       *given;
	void                   *msg;
	int                     rc = drpc_unpack(&auth__credential__descriptor, cred, cred_bytes, &given);

	if (rc != 0)
		return rc;
	req.cred = (Auth__Credential *)given;
	rc = upcall(eng, DRPC_MODULE_SEC, DRPC_METHOD_SEC_VALIDATE_CREDS, &req.base,
		    &auth__validate_cred_resp__descriptor, &msg);
	protobuf_c_message_free_unpacked(given, NULL);
	if (rc != 0)
		return rc;
	resp = msg;
	rc = resp->status != 0 ? resp->status : token_ident(resp->token, ret_ident);
	protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

static int
pack_cred(const Auth__Credential *cred, d_iov_t *ret_cred)
{
	size_t bytes = auth__credential__get_packed_size(cred);
	void  *buf = malloc(bytes > 0 ? bytes : 1);

	if (buf == NULL)
		return -DER_NOMEM;
	d_iov_set(ret_cred, buf, auth__credential__pack(cred, buf));
	return 0;
}

MAY_YIELD static int
up_own_cred(struct engine *eng, void *arg, d_iov_t *ret_cred)
{
	Mgmt__Empty        req = MGMT__EMPTY__INIT;
	Auth__GetCredResp *resp;
	void              *msg;
	int                rc = upcall(eng, DRPC_MODULE_SEC, DRPC_METHOD_SEC_ENGINE_CREDS, &req.base,
				       &auth__get_cred_resp__descriptor, &msg);

	if (rc != 0)
		return rc;
	resp = msg;
	rc = resp->status != 0 ? resp->status : resp->cred == NULL ? -DER_PROTO : pack_cred(resp->cred, ret_cred);
	protobuf_c_message_free_unpacked(msg, NULL);
	return rc;
}

static int
take_pools(const Mgmt__ListPoolsResp *resp, struct mgmt_pools *ret_pools)
{
	struct mgmt_pools pools = {.v = calloc(resp->n_pools + 1, sizeof(*pools.v))};
	int               rc = resp->status != 0 ? resp->status : pools.v == NULL ? -DER_NOMEM
										  : 0;

	for (; rc == 0 && pools.nr < resp->n_pools; pools.nr++) {
		const Mgmt__ListPoolsResp__Pool *from = resp->pools[pools.nr];
		struct mgmt_pool                *pool = &pools.v[pools.nr];

		pool->label = strdup(from->label);
		pool->svc_ranks = d_rank_list_alloc((uint32_t)from->n_svc_reps);
		if (uuid_parse(from->uuid, pool->uuid.b) != 0)
			rc = -DER_PROTO;
		else if (pool->label == NULL || pool->svc_ranks == NULL)
			rc = -DER_NOMEM;
		else if (from->n_svc_reps > 0)
			memcpy(pool->svc_ranks->rl_ranks, from->svc_reps, from->n_svc_reps * sizeof(d_rank_t));
	}
	if (rc != 0)
		mgmt_pools_free(&pools);
	else
		*ret_pools = pools;
	return rc;
}

MAY_YIELD static int
up_pool_list(struct engine *eng, void *arg, struct mgmt_pools *ret_pools)
{
	Mgmt__DaosResp none = MGMT__DAOS_RESP__INIT;
	void          *resp;
	int            rc = upcall(eng, DRPC_MODULE_SRV, DRPC_METHOD_SRV_LIST_POOLS, &none.base,
				   &mgmt__list_pools_resp__descriptor, &resp);

	if (rc != 0)
		return rc;
	rc = take_pools(resp, ret_pools);
	protobuf_c_message_free_unpacked(resp, NULL);
	return rc;
}

const struct ds_mgmt_resolver mgmt_resolver_upcall = {
	.svc_by_uuid = up_svc_by_uuid,
	.svc_by_label = up_svc_by_label,
	.pool_list = up_pool_list,
	.svc_changed = up_svc_changed,
	.svc_claim = up_svc_claim,
	.svc_grant = up_svc_grant,
	.check_cred = up_check_cred,
	.own_cred = up_own_cred,
};
