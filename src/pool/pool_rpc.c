/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos_errno.h>
#include "pool/pool_rpc.h"

int
crt_proc_pool_attrs(struct crt_proc *p, struct pool_attrs *a)
{
	int rc = crt_proc_uint32_t(p, &a->nr);

	if (rc != 0)
		return rc;
	if (crt_proc_op(p) == CRT_PROC_DECODE) {
		if (a->nr > POOL_ATTR_NR_MAX || a->nr > crt_proc_left(p))
			return -DER_PROTO;
		a->v = crt_proc_alloc(p, a->nr, sizeof(*a->v));
		if (a->v == NULL && a->nr > 0)
			return -DER_NOMEM;
	}
	for (uint32_t i = 0; i < a->nr && rc == 0; i++) {
		rc = crt_proc_string(p, &a->v[i].name);
		if (rc == 0 && a->v[i].name == NULL)
			rc = -DER_PROTO;
		if (rc == 0)
			rc = crt_proc_iov(p, &a->v[i].value);
	}
	return rc;
}

static_assert(sizeof(struct daos_pool_space) == 88, "sent as it is: no holes");

int
crt_proc_pool_space(struct crt_proc *p, struct daos_pool_space *space)
{
	return crt_proc_raw(p, space, sizeof(*space));
}

static_assert(sizeof(struct pool_status) == 48, "sent as it is: no holes");

int
crt_proc_pool_status(struct crt_proc *p, struct pool_status *status)
{
	return crt_proc_raw(p, status, sizeof(*status));
}

CRT_RPC_DEFINE(pool_svc_create, POOL_SVC_CREATE_IN, POOL_SVC_CREATE_OUT)
CRT_RPC_DEFINE(pool_svc_stop, POOL_SVC_STOP_IN, POOL_SVC_STOP_OUT)
CRT_RPC_DEFINE(pool_svc_state, POOL_SVC_STATE_IN, POOL_SVC_STATE_OUT)
POOL_SVC_RPC_DEFINE(pool_connect, POOL_CONNECT_IN, POOL_CONNECT_OUT)
POOL_SVC_RPC_DEFINE(pool_disconnect, POOL_DISCONNECT_IN, POOL_DISCONNECT_OUT)
POOL_SVC_RPC_DEFINE(pool_query, POOL_QUERY_IN, POOL_QUERY_OUT)
POOL_SVC_RPC_DEFINE(pool_query_tgts, POOL_QUERY_TGTS_IN, POOL_QUERY_TGTS_OUT)
POOL_SVC_RPC_DEFINE(pool_attr_op, POOL_ATTR_IN, POOL_ATTR_OUT)
POOL_SVC_RPC_DEFINE(pool_prop_set, POOL_PROP_SET_IN, POOL_PROP_SET_OUT)
POOL_SVC_RPC_DEFINE(pool_acl_change, POOL_ACL_CHANGE_IN, POOL_ACL_CHANGE_OUT)
POOL_SVC_RPC_DEFINE(pool_evict, POOL_EVICT_IN, POOL_EVICT_OUT)
POOL_SVC_RPC_DEFINE(pool_destroy_prep, POOL_DESTROY_PREP_IN, POOL_DESTROY_PREP_OUT)
POOL_SVC_RPC_DEFINE(pool_map_change, POOL_MAP_CHANGE_IN, POOL_MAP_CHANGE_OUT)
CRT_RPC_DEFINE(pool_tgt_create, POOL_TGT_CREATE_IN, POOL_TGT_CREATE_OUT)
CRT_RPC_DEFINE(pool_tgt_destroy, POOL_TGT_DESTROY_IN, POOL_TGT_DESTROY_OUT)
CRT_RPC_DEFINE(pool_tgt_query, POOL_TGT_QUERY_IN, POOL_TGT_QUERY_OUT)
CRT_RPC_DEFINE(pool_tgt_probe, POOL_TGT_PROBE_IN, POOL_TGT_PROBE_OUT)
CRT_RPC_DEFINE(pool_tgt_update, POOL_TGT_UPDATE_IN, POOL_TGT_UPDATE_OUT)
CRT_RPC_DEFINE(pool_tgt_hdls_close, POOL_TGT_HDLS_CLOSE_IN, POOL_TGT_HDLS_CLOSE_OUT)
POOL_SVC_RPC_DEFINE(pool_svc_resign, POOL_SVC_RESIGN_IN, POOL_SVC_RESIGN_OUT)
CRT_RPC_DEFINE(pool_tgt_old_ids, POOL_TGT_IDS_IN, POOL_TGT_IDS_OUT)
POOL_SVC_RPC_DEFINE(pool_witness, POOL_WITNESS_IN, POOL_WITNESS_OUT)
CRT_RPC_DEFINE(pool_tgt_heal, POOL_TGT_HEAL_IN, POOL_TGT_HEAL_OUT)
CRT_RPC_DEFINE(pool_tgt_paths, POOL_TGT_PATHS_IN, POOL_TGT_PATHS_OUT)

static const struct crt_proto_rpc pool_rpcs[POOL_RPC_NR] = {
#define POOL_CLIENT_RPC(id, fn, msg) [POOL_##id] = {.format = &msg##_format},
	POOL_RPCS(POOL_CLIENT_RPC, POOL_CLIENT_RPC)
#undef POOL_CLIENT_RPC
};
const struct crt_proto pool_proto_client = {
	.name = "pool", .mod_id = CRT_MOD_POOL, .version = POOL_RPC_VERSION, .rpc_nr = POOL_RPC_NR, .rpcs = pool_rpcs};
