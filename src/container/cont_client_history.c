/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "container/cont_client_history.h"

#include <daos_errno.h>
#include "base/hlc.h"
#include "container/cont_client_calendar.h"
#include "container/cont_client_int.h"
#include "dc/dc_call.h"
#include "platform/platform.h"

static uint64_t
time_of(const struct dc_cont_history_args *args, struct dc_cont *cont, daos_epoch_t epoch)
{
	return epoch == 0 ? 0 : hlc_to_unix_ns(args->is_logical ? epoch : dc_calendar_time_of(cont->dc_pool, epoch)) / NSEC_PER_SEC;
}

static int
learn_calendar(struct dc_cont *cont, const crt_rpc_t *rpc)
{
	return dc_calendar_learn(cont->dc_pool, &((const struct cont_history_out *)rpc->cr_output)->calendar);
}

static daos_epoch_t
epoch_of(uint64_t time)
{
	if (time > hlc_to_unix_ns(DAOS_EPOCH_MAX) / NSEC_PER_SEC)
		return DAOS_EPOCH_MAX;
	return time < HLC_START_UNIX_SEC ? 0 : hlc_span_from_ns((time - HLC_START_UNIX_SEC) * NSEC_PER_SEC);
}

static int
call_start(tse_task_t *task, daos_handle_t coh, uint32_t idx, struct cont_history_in in, dc_rpc_done_t done)
{
	struct dc_cont        *cont = dc_hdl2cont(dc_task2client(task), coh);

	return cont == NULL ? cont_task_fail(task, -DER_NO_HDL) : cont_svc_call(task, cont, idx, &in, sizeof(in), done, cont);
}

static int
call_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *cont)
{
	dc_cont_put(cont);
	return rc == -DER_UNREG ? -DER_NOTSUPPORTED : rc;
}

static int
find_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *cont)
{
	const struct dc_cont_history_args *args = dc_task_get_args(task);

	if (rc == 0)
		rc = learn_calendar(cont, rpc);
	if (rc == 0)
		*args->ret_epoch = ((const struct cont_history_out *)rpc->cr_output)->moment;
	if (rc == 0 && args->ret_time != NULL)
		*args->ret_time = time_of(args, cont, *args->ret_epoch);
	return call_done(task, rpc, rc, cont);
}

int
dc_cont_find_moment(tse_task_t *task)
{
	const struct dc_cont_history_args *args = dc_task_get_args(task);
	struct cont_history_in             in = {.epoch = epoch_of(args->time), .by_time = !args->is_logical};

	return call_start(task, args->coh, CONT_MOMENT_FIND, in, find_done);
}

static int
query_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *cont)
{
	const struct dc_cont_history_args *args = dc_task_get_args(task);

	if (rc == 0)
		rc = learn_calendar(cont, rpc);
	if (rc == 0) {
		const struct cont_history_out *out = rpc->cr_output;

		*args->ret_info = (struct daos_history_info){.hi_oldest = time_of(args, cont, out->oldest),
							     .hi_hours_from = time_of(args, cont, out->hours_from),
							     .hi_seconds_from = time_of(args, cont, out->seconds_from),
							     .hi_now = time_of(args, cont, out->moment),
							     .hi_bytes = out->bytes};
	}
	return call_done(task, rpc, rc, cont);
}

int
dc_cont_query_history(tse_task_t *task)
{
	const struct dc_cont_history_args *args = dc_task_get_args(task);

	return call_start(task, args->coh, CONT_HISTORY_QUERY, (struct cont_history_in){0}, query_done);
}

/**
 * A rollback that has failed for its client may have happened all the same. It may also have missed an excluded rank. That rank
 * serves the discarded state to an older pool map, if it has the only copy and so needs no read lease.
 */
static int
rollback_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	struct dc_cont *cont = arg;

	cont->dc_doubt_nr = ++cont->dc_pool->dp_doubt_nr;
	cont->dc_rollback_nr++;
	return call_done(task, rpc, rc, cont);
}

int
dc_cont_rollback(tse_task_t *task)
{
	const daos_cont_rollback_t *args = dc_task_get_args(task);

	return call_start(task, args->coh, CONT_ROLLBACK, (struct cont_history_in){.epoch = args->epoch}, rollback_done);
}

int
dc_cont_pin(tse_task_t *task)
{
	const struct dc_cont_pin_args *args = dc_task_get_args(task);
	struct cont_moment_pin_in in = {.action = args->action, .epoch = args->epoch, .id = args->id, .seconds = args->seconds};
	struct dc_cont           *cont = dc_hdl2cont(dc_task2client(task), args->coh);

	in.name = (char *)args->name;
	if (cont == NULL)
		return cont_task_fail(task, -DER_NO_HDL);
	return cont_svc_call(task, cont, CONT_MOMENT_PIN, &in, sizeof(in), call_done, cont);
}
