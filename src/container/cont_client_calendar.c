/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "container/cont_client_calendar.h"

#include <daos_errno.h>
#include "base/calendar.h"
#include "container/cont_client_int.h"
#include "dc/dc_call.h"
#include "platform/platform.h"

#define FRESH_NS  (2 * NSEC_PER_SEC)
#define FAILED_NS (60 * NSEC_PER_SEC)

int
dc_calendar_learn(struct dc_pool *pool, const d_iov_t *bytes)
{
	struct calendar *cal = NULL, *old;

	if (bytes->iov_len > 0) {
		cal = malloc(sizeof(*cal));
		if (cal == NULL)
			return -DER_NOMEM;
		if (!calendar_decode(bytes->iov_buf, bytes->iov_len, cal)) {
			free(cal);
			return -DER_PROTO;
		}
	}
	pthread_mutex_lock(&pool->dp_lock);
	old = pool->dp_calendar;
	if (cal != NULL && old != NULL && cal->epoch < old->epoch)
		old = cal;
	else
		pool->dp_calendar = cal;
	pool->dp_has_leads = pool->dp_calendar != NULL;
	pthread_mutex_unlock(&pool->dp_lock);
	free(old);
	return 0;
}

static uint64_t
convert(struct dc_pool *pool, daos_epoch_t epoch, uint64_t (*time_of)(const struct calendar *cal, uint64_t epoch))
{
	if (LIKELY(!pool->dp_has_leads))
		return epoch;
	pthread_mutex_lock(&pool->dp_lock);
	if (pool->dp_calendar != NULL)
		epoch = time_of(pool->dp_calendar, epoch);
	pthread_mutex_unlock(&pool->dp_lock);
	return epoch;
}

uint64_t
dc_calendar_time_of(struct dc_pool *pool, daos_epoch_t epoch)
{
	return convert(pool, epoch, calendar_time_of);
}

uint64_t
dc_calendar_latest_time_of(struct dc_pool *pool, daos_epoch_t epoch)
{
	return convert(pool, epoch, calendar_latest_time_of);
}

/** A new lead shows as a time in the future. A lead that has shrunk does not show, so any later epoch is in doubt. */
static bool
may_be_outdated(struct dc_pool *pool, daos_epoch_t epoch)
{
	bool is_beyond = false;

	if (UNLIKELY(pool->dp_has_leads)) {
		pthread_mutex_lock(&pool->dp_lock);
		is_beyond = pool->dp_calendar == NULL ||
			    (epoch > pool->dp_calendar->epoch && calendar_lead_s(pool->dp_calendar, epoch) != 0);
		pthread_mutex_unlock(&pool->dp_lock);
	}
	return is_beyond || hlc_to_unix_ns(dc_calendar_time_of(pool, epoch)) > plat_realtime_ns() + HLC_KEPT_LEAD_NS / 2;
}

bool
dc_calendar_claim_request(struct dc_pool *pool, daos_epoch_t epoch)
{
	uint64_t next_ns = pool->dp_calendar_ns;

	return may_be_outdated(pool, epoch) && plat_now_ns() >= next_ns &&
	       atomic_compare_exchange_strong(&pool->dp_calendar_ns, &next_ns, plat_now_ns() + FAILED_NS);
}

static int
request_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const struct dc_calendar_args *args = dc_task_get_args(task);
	struct dc_cont                *cont = arg;

	if (rc == 0) {
		const struct cont_history_out *out = rpc->cr_output;

		*args->ret_confirmed_ns = out->confirmed_ns;
		rc = dc_calendar_learn(cont->dc_pool, &out->calendar);
		cont->dc_pool->dp_calendar_ns = plat_now_ns() + FRESH_NS;
	}
	dc_cont_put(cont);
	return rc == -DER_UNREG ? -DER_NOTSUPPORTED : rc;
}

int
dc_calendar_request(tse_task_t *task)
{
	const struct dc_calendar_args *args = dc_task_get_args(task);
	struct dc_cont                *cont = dc_hdl2cont(dc_task2client(task), args->coh);
	struct cont_history_in         in = {0};
	struct dc_svc_call call = {.opc = CONT_OPC(CONT_CALENDAR), .in_bytes = sizeof(in), .done = request_done, .arg = cont};

	call.timeout_s = args->timeout_s;
	call.may_repeat = true;
	return cont == NULL ? cont_task_fail(task, -DER_NO_HDL) : dc_pool_svc_send(task, cont->dc_pool, &call, &in);
}
