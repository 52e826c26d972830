/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Requests of the management service. */
#pragma once

#include "cart/crt.h"

#define MGMT_RPC_VERSION 1
#define MGMT_MEMBER_NR_MAX (1u << 20)
#define MGMT_NET_NR 4

enum mgmt_rpc {
	MGMT_POOL_FIND,
	MGMT_TGT_MAP_UPDATE,
	MGMT_POOL_LIST,
	MGMT_HELLO,
	MGMT_DEV_STATE,
	MGMT_SET_PARAM,
	MGMT_ECHO,
	MGMT_RPC_NR
};
#define MGMT_OPC(idx) CRT_OPC(CRT_MOD_MGMT, MGMT_RPC_VERSION, idx)

/** The system's members that have a place in a network, and all of them by network: the primary one first. */
struct mgmt_members {
	uint32_t           nr;
	struct crt_member *v;
};
struct mgmt_nets {
	struct mgmt_members net[MGMT_NET_NR];
};
CRT_FIELD_TYPE(mgmt_nets, struct mgmt_nets)

/** Client to any engine: where is the pool? By label, or by UUID when there is none. */
#define MGMT_POOL_FIND_IN(F)  F(string, label) F(uuid, pool)
#define MGMT_POOL_FIND_OUT(F) F(int32_t, rc) F(uuid, pool) F(ranks, svc_ranks)
CRT_RPC_DECLARE(mgmt_pool_find, MGMT_POOL_FIND_IN, MGMT_POOL_FIND_OUT)

/** Engine to engine: the group map as a whole. @heal_off: enum dss_heal; @ended: dss_ended_set() */
#define MGMT_TGT_MAP_UPDATE_IN(F)  F(uint32_t, version) F(mgmt_nets, nets) F(uint32_t, heal_off) F(u64s, ended)
#define MGMT_TGT_MAP_UPDATE_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(mgmt_tgt_map_update, MGMT_TGT_MAP_UPDATE_IN, MGMT_TGT_MAP_UPDATE_OUT)

/** All pools of the system. */
struct mgmt_pool {
	crt_uuid_t     uuid;
	char          *label;
	d_rank_list_t *svc_ranks;
};
struct mgmt_pools {
	uint32_t          nr;
	struct mgmt_pool *v;
};
CRT_FIELD_TYPE(mgmt_pools, struct mgmt_pools)
/** Of one on the heap; a decoded one goes with its request. */
void mgmt_pools_free(struct mgmt_pools *pools);

/** Client to any engine. */
#define MGMT_POOL_LIST_IN(F)  F(uint32_t, reserved)
#define MGMT_POOL_LIST_OUT(F) F(int32_t, rc) F(mgmt_pools, pools)
CRT_RPC_DECLARE(mgmt_pool_list, MGMT_POOL_LIST_IN, MGMT_POOL_LIST_OUT)

/** Client to an engine: which version is it? @mark: a line for its log; empty: none. */
#define MGMT_HELLO_IN(F)  F(string, mark)
#define MGMT_HELLO_OUT(F) F(int32_t, rc) F(uint32_t, major) F(uint32_t, minor) F(uint32_t, patch)
CRT_RPC_DECLARE(mgmt_hello, MGMT_HELLO_IN, MGMT_HELLO_OUT)

/** Client to an engine: the state of one of its devices. NONEXIST it has no such device */
#define MGMT_DEV_STATE_IN(F)  F(uuid, dev)
#define MGMT_DEV_STATE_OUT(F) F(int32_t, rc) F(uint32_t, state)
CRT_RPC_DECLARE(mgmt_dev_state, MGMT_DEV_STATE_IN, MGMT_DEV_STATE_OUT)

/** Client to an engine: daos_debug_set_params(). NOSYS the engine takes no faults | NOTSUPPORTED it has no such place | INVAL */
#define MGMT_SET_PARAM_IN(F)  F(uint32_t, key) F(uint64_t, value) F(uint64_t, extra)
#define MGMT_SET_PARAM_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(mgmt_set_param, MGMT_SET_PARAM_IN, MGMT_SET_PARAM_OUT)

/** Engine to engine: the reply has the same bytes (mgmt_probe.h). */
#define MGMT_ECHO_IN(F)  F(iov, data)
#define MGMT_ECHO_OUT(F) F(iov, data)
CRT_RPC_DECLARE(mgmt_echo, MGMT_ECHO_IN, MGMT_ECHO_OUT)

/** The requests' formats, with NULL handlers: what a client registers. */
extern const struct crt_proto mgmt_proto_client;
