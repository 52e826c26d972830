/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Calls about parts of a connected pool: a target, the leader of its service. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "dc/dc_call.h"
#include "pool/pool_client_int.h"
#include "pool/pool_waits.h"

static int
pool_call(tse_task_t *task, daos_handle_t poh, struct dc_svc_call *call, void *in)
{
	struct dc_pool *pool = dc_hdl2pool(dc_task2client(task), poh);

	if (pool == NULL) {
		tse_task_complete(task, -DER_NO_HDL);
		return -DER_NO_HDL;
	}
	call->arg = pool;
	return dc_pool_svc_send(task, pool, call, in);
}

/* ---- a target ---- */

static daos_target_state_t
tgt_state(uint32_t status)
{
	switch (status & ~PO_ST_HELD) {
	case PO_COMP_ST_DOWNOUT:
		return DAOS_TS_DOWN_OUT;
	case PO_COMP_ST_DOWN:
		return DAOS_TS_DOWN;
	case PO_COMP_ST_UP:
		return DAOS_TS_UP;
	case PO_COMP_ST_UPIN:
		return DAOS_TS_UP_IN;
	case PO_COMP_ST_NEW:
		return DAOS_TS_NEW;
	case PO_COMP_ST_DRAIN:
		return DAOS_TS_DRAIN;
	default:
		return DAOS_TS_UNKNOWN;
	}
}

static int
tgt_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_pool_query_target_t   *args = dc_task_get_args(task);
	const struct pool_query_tgts_out *out = rc == 0 ? rpc->cr_output : NULL;

	dc_pool_put(arg);
	if (rc == 0 && (out->states.nr != 1 || out->space.nr != 4))
		rc = -DER_PROTO;
	if (rc != 0)
		return rc;
	memset(args->info, 0, sizeof(*args->info));
	args->info->ta_state = tgt_state(out->states.v[0]);
	for (uint32_t tier = 0; tier < 2; tier++) {
		args->info->ta_space.s_total[tier] = out->space.v[2 * tier];
		args->info->ta_space.s_free[tier] = out->space.v[2 * tier + 1];
	}
	return 0;
}

int
dc_pool_query_target(tse_task_t *task)
{
	const daos_pool_query_target_t *args = dc_task_get_args(task);
	struct pool_query_tgts_in       in = {.rank = args->rank, .tgts = {.nr = 1, .v = (uint32_t *)&args->tgt_idx}};
	struct dc_svc_call              call = {.opc = POOL_OPC(POOL_QUERY_TGTS), .in_bytes = sizeof(in), .done = tgt_done};

	if (args->info == NULL) {
		tse_task_complete(task, -DER_INVAL);
		return -DER_INVAL;
	}
	call.work_s = POOL_TELL_TIMEOUT_S;
	return pool_call(task, args->poh, &call, &in);
}

/* ---- the service ---- */

static int
plain_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	dc_pool_put(arg);
	return rc;
}

int
dc_pool_stop_svc(tse_task_t *task)
{
	const daos_pool_stop_svc_t *args = dc_task_get_args(task);
	struct pool_svc_resign_in   in = {0};
	struct dc_svc_call          call = {.opc = POOL_OPC(POOL_SVC_RESIGN), .in_bytes = sizeof(in), .done = plain_done};

	return pool_call(task, args->poh, &call, &in);
}
