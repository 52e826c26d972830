/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What an engine counts for its pools (base/telemetry.h), under pool/<uuid>/ with public DAOS's names where it has them.
 *
 * A target's counters are changed by its xstream alone. What is a state and no event (space, the map, how far a rebuild is) is
 * looked at every few seconds.
 */
#pragma once

#include "pool/pool_server.h"

/** X(id, name): requests to targets. Those from the leader of a group to its members have names of their own. */
#define DS_POOL_OPS(X)                                                                                                  \
	X(UPDATE, "update") X(FETCH, "fetch") X(ENUM_DKEY, "dkey_enum") X(ENUM_AKEY, "akey_enum") X(ENUM_RECX, "recx_enum") \
	X(ENUM, "obj_enum") X(PUNCH, "obj_punch") X(PUNCH_DKEY, "dkey_punch") X(PUNCH_AKEY, "akey_punch")                   \
	X(QUERY_KEY, "key_query") X(MAP, "array_map") X(PIPE, "pipeline") X(TX, "compound") X(TGT_UPDATE, "tgt_update")     \
	X(TGT_PUNCH, "tgt_punch") X(TGT_PUNCH_DKEY, "tgt_dkey_punch") X(TGT_PUNCH_AKEY, "tgt_akey_punch")                   \
	X(MIGRATE, "migrate")
enum ds_pool_op {
#define DS_POOL_OP(id, name) DS_POOL_OP_##id,
	DS_POOL_OPS(DS_POOL_OP)
#undef DS_POOL_OP
		DS_POOL_OP_NR
};
const char *ds_pool_op_name(enum ds_pool_op op);

/** A request of a target has ended. @bytes: of values that it stored or read. On the target's xstream; a few ns. */
void ds_pool_count(const struct ds_pool_child *child, enum ds_pool_op op, uint64_t bytes, uint64_t latency_us, bool resent);
/** A request has waited for a limit of the pool or its container, and goes on, or its client is told to ask again. */
void ds_pool_count_delayed(const struct ds_pool_child *child, uint64_t waited_us, bool refused);
/** The service has answered @rpc, whose input and output have the heads of pool_rpc.h: ops/<name> counts it if it was carried out.
 *  On xstream 0. */
void ds_pool_count_svc(const crt_rpc_t *rpc, const char *name);

/* ---- for the pool module ---- */

struct pool_module;
struct pool_tls;
/** Sets spc_metrics, free()d with @child; NULL: it runs without. */
void pool_tgt_metrics_open(struct ds_pool_child *child);
/** Updates the shard's gauges at once. */
void pool_tgt_metrics_sample(const struct ds_pool_child *child);
/** Before the pool is in the module's list, and after it was taken out and no target counts for it any more. */
void pool_metrics_add(const struct ds_pool *pool);
void pool_metrics_remove(const struct ds_pool *pool);
/** Look every few seconds at the shards of the calling target xstream; at the services that lead here. Until the sampler's timer is
 *  cancelled. */
void pool_tgt_sampler_start(struct pool_tls *tls);
void pool_svc_sampler_start(struct pool_module *pm);
