/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target has found that its storage has gone back in time (dtx/dtx_rewind.c). Its engine reports that, and the pool service
 * excludes the rank (pool_svc_rewound.c).
 *
 * The report names the map version that the target knows. A late copy of the report therefore cannot exclude the rank again.
 */
#include <daos_errno.h>
#include "pool/pool_internal.h"

#define REPORT_TIMEOUT_S 5

struct report {
	struct ds_pool *pool;
	uint32_t        tgt;
	bool           *announced;
};

MAY_YIELD static int
report_send(const struct report *report, uint32_t change)
{
	d_rank_t                  self = crt_rank_self(dss_crt(report->pool->sp_engine));
	uint32_t                  tgt = report->tgt, version = report->pool->sp_map_version;
	d_rank_list_t             ranks = {.rl_ranks = &self, .rl_nr = 1}, *svc = NULL;
	struct pool_map_change_in in = {.change = change, .ranks = &ranks, .tgts = {.nr = 1, .v = &tgt}};
	crt_rpc_t                *rpc;
	int                       rc = ds_pool_svc_ranks(report->pool, &svc);

	in.nodes = (struct crt_u32_array){.nr = 1, .v = &version};
	uuid_copy(in.pool.b, report->pool->sp_uuid);
	if (rc == 0)
		rc = ds_pool_svc_call(svc, POOL_OPC(POOL_MAP_CHANGE), &in, sizeof(in), REPORT_TIMEOUT_S, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	d_rank_list_free(svc);
	return rc;
}

MAY_YIELD static int
report_on_sys(void *arg)
{
	const struct report *report = arg;
	struct ds_pool      *pool = report->pool;
	struct dss_ras       event = {.id = "pool_shard_rewound", .sev = DSS_RAS_ERROR, .of_rank = true, .pool = pool->sp_uuid};
	int                  rc = ds_pool_is_stopping(pool) ? -DER_SHUTDOWN : report_send(report, POOL_MAP_SHARD_REWOUND);

	if (rc == -DER_INVAL) /* The leader runs an earlier release, in which this request has the same effect on the map. */
		rc = report_send(report, POOL_MAP_SHARD_DAMAGED);
	if (rc == -DER_MISMATCH || rc == -DER_SHUTDOWN || *report->announced)
		return rc;
	*report->announced = true;
	dss_ras(pool->sp_engine, &event,
		"rank %u has gone back in time: a target lacks writes that it had stored. Its disk is an older image, or has lost "
		"flushed data. The rank serves no replicated data of this pool until it has been updated from the other replicas",
		crt_rank_self(dss_crt(pool->sp_engine)));
	return rc;
}

MAY_YIELD int
ds_pool_child_rewound(struct ds_pool_child *child, bool *announced)
{
	struct report report = {.pool = child->spc_pool, .tgt = child->spc_tgt_idx, .announced = announced};

	return dss_ult_execute(child->spc_pool->sp_engine, DSS_TAG_SYS, report_on_sys, &report);
}
