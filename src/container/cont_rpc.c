/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "container/cont_rpc.h"
#include <stdlib.h>
#include "container/cont_losses.h"

int
crt_proc_cont_info(struct crt_proc *p, daos_cont_info_t *info)
{
	int rc = crt_proc_raw(p, info->ci_uuid, sizeof(info->ci_uuid));

	if (rc == 0)
		rc = crt_proc_uint64_t(p, &info->ci_lsnapshot);
	if (rc == 0)
		rc = crt_proc_uint32_t(p, &info->ci_nhandles);
	if (rc == 0)
		rc = crt_proc_uint32_t(p, &info->ci_nsnapshots);
	if (rc == 0)
		rc = crt_proc_uint64_t(p, &info->ci_md_otime);
	if (rc == 0)
		rc = crt_proc_uint64_t(p, &info->ci_md_mtime);
	return rc;
}

int
crt_proc_cont_infos(struct crt_proc *p, struct cont_infos *infos)
{
	int rc = crt_proc_uint32_t(p, &infos->nr);

	if (rc == 0 && crt_proc_op(p) == CRT_PROC_DECODE) {
		if (infos->nr > crt_proc_left(p) / sizeof(uuid_t))
			return -DER_PROTO;
		infos->v = crt_proc_alloc(p, infos->nr, sizeof(*infos->v));
		if (infos->v == NULL && infos->nr > 0)
			return -DER_NOMEM;
	}
	for (uint32_t i = 0; i < infos->nr && rc == 0; i++)
		rc = crt_proc_cont_info(p, &infos->v[i]);
	return rc;
}

int
crt_proc_cont_snaps(struct crt_proc *p, struct cont_snaps *snaps)
{
	int rc = crt_proc_uint64_t(p, &snaps->version);

	return rc != 0 ? rc : crt_proc_u64s(p, &snaps->epochs);
}

int
crt_proc_cont_limits(struct crt_proc *p, struct cont_limits *limits)
{
	int rc = crt_proc_uint64_t(p, &limits->version);

	return rc != 0 ? rc : crt_proc_raw(p, limits->rates, sizeof(limits->rates));
}

int
crt_proc_cont_amounts(struct crt_proc *p, struct cont_amounts *amounts)
{
	return crt_proc_raw(p, amounts->of, sizeof(amounts->of));
}

POOL_SVC_RPC_DEFINE(cont_create, CONT_CREATE_IN, CONT_CREATE_OUT)
POOL_SVC_RPC_DEFINE(cont_create_end, CONT_CREATE_END_IN, CONT_CREATE_END_OUT)
POOL_SVC_RPC_DEFINE(cont_moment_pin, CONT_MOMENT_PIN_IN, CONT_MOMENT_PIN_OUT)
POOL_SVC_RPC_DEFINE(cont_session, CONT_SESSION_IN, CONT_SESSION_OUT)
POOL_SVC_RPC_DEFINE(cont_destroy, CONT_DESTROY_IN, CONT_DESTROY_OUT)
POOL_SVC_RPC_DEFINE(cont_open, CONT_OPEN_IN, CONT_OPEN_OUT)
POOL_SVC_RPC_DEFINE(cont_close, CONT_CLOSE_IN, CONT_CLOSE_OUT)
POOL_SVC_RPC_DEFINE(cont_query, CONT_QUERY_IN, CONT_QUERY_OUT)
POOL_SVC_RPC_DEFINE(cont_prop_set, CONT_PROP_SET_IN, CONT_PROP_SET_OUT)
POOL_SVC_RPC_DEFINE(cont_losses, CONT_LOSSES_IN, CONT_LOSSES_OUT)
POOL_SVC_RPC_DEFINE(cont_list, CONT_LIST_IN, CONT_LIST_OUT)
POOL_SVC_RPC_DEFINE(cont_attr_op, CONT_ATTR_IN, CONT_ATTR_OUT)
POOL_SVC_RPC_DEFINE(cont_alloc_oids, CONT_ALLOC_OIDS_IN, CONT_ALLOC_OIDS_OUT)
POOL_SVC_RPC_DEFINE(cont_snap_op, CONT_SNAP_IN, CONT_SNAP_OUT)
POOL_SVC_RPC_DEFINE(cont_hdl_find, CONT_HDL_FIND_IN, CONT_HDL_FIND_OUT)
POOL_SVC_RPC_DEFINE(cont_set_owner, CONT_SET_OWNER_IN, CONT_SET_OWNER_OUT)
POOL_SVC_RPC_DEFINE(cont_acl_change, CONT_ACL_CHANGE_IN, CONT_ACL_CHANGE_OUT)
POOL_SVC_RPC_DEFINE(cont_filter, CONT_FILTER_IN, CONT_FILTER_OUT)
POOL_SVC_RPC_DEFINE(cont_label_mend, CONT_LABEL_MEND_IN, CONT_LABEL_MEND_OUT)
POOL_SVC_RPC_DEFINE(cont_set_key, CONT_SET_KEY_IN, CONT_SET_KEY_OUT)
POOL_SVC_RPC_DEFINE(cont_limit_ask, CONT_LIMIT_ASK_IN, CONT_LIMIT_ASK_OUT)
POOL_SVC_RPC_DEFINE(cont_history, CONT_HISTORY_IN, CONT_HISTORY_OUT)
POOL_SVC_RPC_DEFINE(cont_history_unlock, CONT_HISTORY_UNLOCK_IN, CONT_HISTORY_UNLOCK_OUT)
CRT_RPC_DEFINE(cont_tgt_history_space, CONT_TGT_HISTORY_SPACE_IN, CONT_TGT_HISTORY_SPACE_OUT)
CRT_RPC_DEFINE(cont_tgt_purged, CONT_TGT_PURGED_IN, CONT_TGT_PURGED_OUT)
CRT_RPC_DEFINE(cont_tgt_open, CONT_TGT_OPEN_IN, CONT_TGT_OPEN_OUT)
CRT_RPC_DEFINE(cont_tgt_close, CONT_TGT_CLOSE_IN, CONT_TGT_CLOSE_OUT)
CRT_RPC_DEFINE(cont_tgt_destroy, CONT_TGT_DESTROY_IN, CONT_TGT_DESTROY_OUT)
CRT_RPC_DEFINE(cont_tgt_snaps, CONT_TGT_SNAPS_IN, CONT_TGT_SNAPS_OUT)
CRT_RPC_DEFINE(cont_tgt_limits, CONT_TGT_LIMITS_IN, CONT_TGT_LIMITS_OUT)

static const struct crt_proto_rpc cont_rpcs[CONT_RPC_NR] = {
#define CONT_CLIENT_RPC(id, fn, msg) [CONT_##id] = {.format = &msg##_format},
	CONT_RPCS(CONT_CLIENT_RPC, CONT_CLIENT_RPC)
#undef CONT_CLIENT_RPC
};
const struct crt_proto cont_proto_client = {
	.name = "cont", .mod_id = CRT_MOD_CONT, .version = CONT_RPC_VERSION, .rpc_nr = CONT_RPC_NR, .rpcs = cont_rpcs};

bool
cont_snap_name_is_valid(const char *name)
{
	size_t len = strnlen(name, DAOS_SNAPSHOT_MAX_LEN);

	if (len == 0 || len == DAOS_SNAPSHOT_MAX_LEN || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return false;
	for (size_t i = 0; i < len; i++)
		if (name[i] == '/' || (unsigned char)name[i] < ' ')
			return false;
	return true;
}

int
cont_losses_take(struct cont_losses *losses, const struct cont_losses_out *out)
{
	size_t bytes = out->losses.nr * sizeof(uint64_t);
	void  *copy;

	if (out->losses.nr % CONT_LOSS_WORDS != 0)
		return -DER_PROTO;
	copy = malloc(bytes + sizeof(struct cont_loss));
	if (copy == NULL)
		return -DER_NOMEM;
	if (bytes > 0)
		memcpy(copy, out->losses.v, bytes);
	free(losses->v);
	*losses = (struct cont_losses){copy, out->losses.nr / CONT_LOSS_WORDS, out->weakest, out->verdict, out->weak_since};
	return 0;
}
