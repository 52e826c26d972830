/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One struct an xstream, which alone changes it. A request costs a reading of the clock and some additions.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_metrics.h"

#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "base/telemetry.h"
#include "object/server/obj_server.h"
#include "platform/platform.h"
#include "pool/pool_metrics.h"

#define SIZE_NR        16 /**< up to 256 bytes, 512 .. 4 MiB, more */
#define SIZE_FIRST_LOG 8

struct obj_metrics {
	struct d_tm_node *active[DS_POOL_OP_NR];
	struct d_tm_node *latency[DS_POOL_OP_NR];                                 /**< of those without values */
	struct d_tm_node *update[SIZE_NR], *fetch[SIZE_NR], *tgt_update[SIZE_NR]; /**< latency by size */
	struct d_tm_node *changes_visited, *changes_scans;
	uint32_t          active_nr[DS_POOL_OP_NR];
};

static_assert((int)OBJ_OPC_TX == (int)DS_POOL_OP_TX && (int)OBJ_OPC_CELLS == (int)DS_POOL_OP_TGT_UPDATE,
	      "requests and what counts them have one order");

/** Between "256B" and "GT4MB". */
static void
size_name(uint32_t idx, char *buf, size_t bytes)
{
	uint32_t log = SIZE_FIRST_LOG + idx;

	if (idx == SIZE_NR - 1)
		snprintf(buf, bytes, "GT4MB");
	else
		snprintf(buf, bytes, "%u%s", 1u << log % 10, log < 10 ? "B" : log < 20 ? "KB"
										       : "MB");
}

static uint32_t
size_idx(uint64_t bytes)
{
	uint32_t log = bytes <= 1 ? 0 : 64 - __builtin_clzll(bytes - 1);

	return log <= SIZE_FIRST_LOG ? 0 : MIN_OF(log - SIZE_FIRST_LOG, SIZE_NR - 1u);
}

static int
add_sizes(struct d_tm *tm, uint32_t tgt, const char *name, struct d_tm_node *nodes[SIZE_NR])
{
	char size[16];
	int  rc = 0;

	for (uint32_t i = 0; i < SIZE_NR && rc == 0; i++) {
		size_name(i, size, sizeof(size));
		rc = d_tm_add_metric(tm, &nodes[i], D_TM_STATS_GAUGE, "Time from a request to its answer, by size of its values",
				     "us", "io/latency/%s/%s/tgt_%u", name, size, tgt);
	}
	return rc;
}

static int
add_op(struct d_tm *tm, uint32_t tgt, struct obj_metrics *m, uint32_t op)
{
	const char *name = ds_pool_op_name(op);
	int         rc = d_tm_add_metric(tm, &m->active[op], D_TM_STATS_GAUGE, "Requests in flight when one more began", "ops",
					 "io/ops/%s/active/tgt_%u", name, tgt);

	if (rc != 0 || op == DS_POOL_OP_UPDATE || op == DS_POOL_OP_FETCH || op == DS_POOL_OP_TGT_UPDATE)
		return rc;
	return d_tm_add_metric(tm, &m->latency[op], D_TM_STATS_GAUGE, "Time from a request to its answer", "us",
			       "io/ops/%s/latency/tgt_%u", name, tgt);
}

struct obj_metrics *
obj_metrics_open(struct engine *eng, uint32_t tgt)
{
	struct obj_metrics *m = calloc(1, sizeof(*m));
	int                 rc = 0;

	if (m == NULL)
		return NULL;
	for (uint32_t op = 0; op < DS_POOL_OP_NR && rc == 0; op++)
		rc = add_op(dss_tm(eng), tgt, m, op);
	if (rc == 0)
		rc = add_sizes(dss_tm(eng), tgt, "update", m->update);
	if (rc == 0)
		rc = add_sizes(dss_tm(eng), tgt, "fetch", m->fetch);
	if (rc == 0)
		rc = add_sizes(dss_tm(eng), tgt, "tgt_update", m->tgt_update);
	if (rc == 0)
		rc = d_tm_add_metric(dss_tm(eng), &m->changes_visited, D_TM_COUNTER, "Objects and keys visited by lists of changes",
				     "records", "io/changes/visited/tgt_%u", tgt);
	if (rc == 0)
		rc = d_tm_add_metric(dss_tm(eng), &m->changes_scans, D_TM_COUNTER, "Lists of changes that scanned a container",
				     "ops", "io/changes/scans/tgt_%u", tgt);
	if (rc != 0)
		D_WARN("target %u could not create some of its metrics, and runs without them: " DF_RC, tgt, DP_RC(rc));
	return m;
}

static enum ds_pool_op
op_of(const struct obj_call *call)
{
	uint32_t opc = CRT_OPC_IDX(call->rpc->cr_opc);

	if (LIKELY(opc < OBJ_OPC_CELLS && !call->copies && !call->member))
		return opc;
	if (opc == OBJ_OPC_CELLS)
		return call->in->flags & OBJ_RF_CELLS ? DS_POOL_OP_FETCH : DS_POOL_OP_MIGRATE;
	if (opc == OBJ_OPC_SURVEY) /* it is a pipeline with more in its answer */
		return (enum ds_pool_op)OBJ_OPC_PIPE;
	if (opc == OBJ_OPC_CHANGES || opc == OBJ_OPC_DAMAGE)
		return (enum ds_pool_op)OBJ_OPC_ENUM;
	if (call->copies || opc == OBJ_OPC_FRAGMENT)
		return DS_POOL_OP_MIGRATE;
	if (!call->member)
		return opc;
	return opc == OBJ_OPC_UPDATE       ? DS_POOL_OP_TGT_UPDATE
	       : opc == OBJ_OPC_PUNCH      ? DS_POOL_OP_TGT_PUNCH
	       : opc == OBJ_OPC_PUNCH_DKEY ? DS_POOL_OP_TGT_PUNCH_DKEY
	       : opc == OBJ_OPC_PUNCH_AKEY ? DS_POOL_OP_TGT_PUNCH_AKEY
					   : (enum ds_pool_op)opc;
}

void
obj_metrics_begin(struct obj_call *call)
{
	struct obj_metrics *m = call->tls->metrics;
	ult_fn_t            fn;

	/* This ULT has only begun to run: the scheduler has read the clock. */
	if (!ult_xs_running(dss_self()->dx_xs, &fn, &call->begun_ns))
		call->begun_ns = plat_now_ns();
	call->counts_as = op_of(call);
	if (m != NULL)
		d_tm_own_sample(m->active[call->counts_as], ++m->active_nr[call->counts_as]);
}

void
obj_metrics_end(const struct obj_call *call, int rc)
{
	struct obj_metrics *m = call->tls == NULL ? NULL : call->tls->metrics;
	enum ds_pool_op     op = call->counts_as;
	uint64_t            us;

	if (m == NULL)
		return;
	us = (plat_now_ns() - call->begun_ns) / 1000;
	D_ASSERT_TGT_XS();
	D_ASSERT(op < DS_POOL_OP_NR && m->active_nr[op] > 0);
	m->active_nr[op]--;
	if (call->hdl != NULL && rc != -DER_OVERLOAD_RETRY)
		ds_pool_count(call->hdl->sch_pool, op, rc == 0 ? call->bytes : 0, us, (call->in->flags & OBJ_RF_RESEND) != 0);
	if (op == DS_POOL_OP_UPDATE || op == DS_POOL_OP_TGT_UPDATE)
		d_tm_own_sample((op == DS_POOL_OP_UPDATE ? m->update : m->tgt_update)[size_idx(call->bytes)], us);
	else if (op == DS_POOL_OP_FETCH)
		d_tm_own_sample(m->fetch[size_idx(call->bytes)], us);
	else
		d_tm_own_sample(m->latency[op], us);
}

void
obj_metrics_count_changes(const struct obj_call *call, uint64_t visit_nr, uint64_t scan_nr)
{
	struct obj_metrics *m = call->tls->metrics;

	if (m == NULL)
		return;
	d_tm_own_count(m->changes_visited, visit_nr);
	d_tm_own_count(m->changes_scans, scan_nr);
}
