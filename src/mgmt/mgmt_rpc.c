/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <stdlib.h>
#include <daos_errno.h>
#include "base/rank_list.h"
#include "mgmt/mgmt_rpc.h"

static int
proc_members(struct crt_proc *p, struct mgmt_members *m)
{
	int rc = crt_proc_uint32_t(p, &m->nr);

	if (rc != 0)
		return rc;
	if (crt_proc_op(p) == CRT_PROC_DECODE) {
		if (m->nr > MGMT_MEMBER_NR_MAX || m->nr > crt_proc_left(p))
			return -DER_PROTO;
		m->v = crt_proc_alloc(p, m->nr, sizeof(*m->v));
		if (m->v == NULL && m->nr > 0)
			return -DER_NOMEM;
	}
	for (uint32_t i = 0; i < m->nr && rc == 0; i++) {
		rc = crt_proc_uint32_t(p, &m->v[i].rank);
		if (rc == 0)
			rc = crt_proc_string(p, (char **)&m->v[i].uri);
		if (rc == 0 && m->v[i].uri == NULL)
			rc = -DER_PROTO;
	}
	return rc;
}

int
crt_proc_mgmt_nets(struct crt_proc *p, struct mgmt_nets *nets)
{
	int rc = 0;

	for (uint32_t i = 0; i < MGMT_NET_NR && rc == 0; i++)
		rc = proc_members(p, &nets->net[i]);
	return rc;
}

int
crt_proc_mgmt_pools(struct crt_proc *p, struct mgmt_pools *pools)
{
	int rc = crt_proc_uint32_t(p, &pools->nr);

	if (rc == 0 && crt_proc_op(p) == CRT_PROC_DECODE) {
		if (pools->nr > crt_proc_left(p) / sizeof(crt_uuid_t))
			return -DER_PROTO;
		pools->v = crt_proc_alloc(p, pools->nr, sizeof(*pools->v));
		if (pools->v == NULL && pools->nr > 0)
			return -DER_NOMEM;
	}
	for (uint32_t i = 0; i < pools->nr && rc == 0; i++) {
		rc = crt_proc_raw(p, &pools->v[i].uuid, sizeof(pools->v[i].uuid));
		if (rc == 0)
			rc = crt_proc_string(p, &pools->v[i].label);
		if (rc == 0)
			rc = crt_proc_ranks(p, &pools->v[i].svc_ranks);
	}
	return rc;
}

void
mgmt_pools_free(struct mgmt_pools *pools)
{
	for (uint32_t i = 0; i < pools->nr; i++) {
		free(pools->v[i].label);
		d_rank_list_free(pools->v[i].svc_ranks);
	}
	free(pools->v);
	*pools = (struct mgmt_pools){0};
}

CRT_RPC_DEFINE(mgmt_pool_list, MGMT_POOL_LIST_IN, MGMT_POOL_LIST_OUT)
CRT_RPC_DEFINE(mgmt_hello, MGMT_HELLO_IN, MGMT_HELLO_OUT)
CRT_RPC_DEFINE(mgmt_dev_state, MGMT_DEV_STATE_IN, MGMT_DEV_STATE_OUT)
CRT_RPC_DEFINE(mgmt_set_param, MGMT_SET_PARAM_IN, MGMT_SET_PARAM_OUT)
CRT_RPC_DEFINE(mgmt_echo, MGMT_ECHO_IN, MGMT_ECHO_OUT)
CRT_RPC_DEFINE(mgmt_pool_find, MGMT_POOL_FIND_IN, MGMT_POOL_FIND_OUT)
CRT_RPC_DEFINE(mgmt_tgt_map_update, MGMT_TGT_MAP_UPDATE_IN, MGMT_TGT_MAP_UPDATE_OUT)

static const struct crt_proto_rpc mgmt_rpcs[MGMT_RPC_NR] = {
	[MGMT_POOL_FIND] = {.format = &mgmt_pool_find_format},
	[MGMT_TGT_MAP_UPDATE] = {.format = &mgmt_tgt_map_update_format},
	[MGMT_POOL_LIST] = {.format = &mgmt_pool_list_format},
	[MGMT_HELLO] = {.format = &mgmt_hello_format},
	[MGMT_DEV_STATE] = {.format = &mgmt_dev_state_format},
	[MGMT_SET_PARAM] = {.format = &mgmt_set_param_format},
	/* Only engines send this one. */
	[MGMT_ECHO] = {.format = &mgmt_echo_format},
};
const struct crt_proto mgmt_proto_client = {
	.name = "mgmt", .mod_id = CRT_MOD_MGMT, .version = MGMT_RPC_VERSION, .rpc_nr = MGMT_RPC_NR, .rpcs = mgmt_rpcs};
