/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "client/client_time.h"

#include "base/hlc.h"
#include "client/client_internal.h"
#include "container/cont_client_calendar.h"
#include "container/cont_client_history.h"
#include "dc/dc.h"
#include "platform/platform.h"

#define PATIENCE_S 3 /**< A stat() must work while the pool's service is down. */

static int
calendar_request(daos_handle_t coh, uint32_t timeout_s, uint64_t *ret_confirmed_ns)
{
	struct dc_calendar_args args = {.coh = coh, .timeout_s = timeout_s};

	args.ret_confirmed_ns = ret_confirmed_ns;
	return client_run(dc_calendar_request, &args, sizeof(args), NULL);
}

/** Returns a reference, or NULL for a bad handle. */
static struct dc_cont *
cont_get(daos_handle_t coh)
{
	struct client *cl = client_current();

	return cl == NULL ? NULL : dc_hdl2cont(cl, coh);
}

static struct timespec
time_of(daos_handle_t coh, daos_epoch_t epoch, bool may_wait)
{
	struct dc_cont *cont = cont_get(coh);
	struct timespec time;
	uint64_t        unused_ns;

	if (cont != NULL) {
		if (may_wait && dc_calendar_claim_request(cont->dc_pool, epoch))
			(void)calendar_request(coh, PATIENCE_S, &unused_ns);
		epoch = dc_calendar_time_of(cont->dc_pool, epoch);
		dc_cont_put(cont);
	}
	hlc_to_timespec(epoch, &time);
	return time;
}

struct timespec
daos_cont_epoch_time(daos_handle_t coh, daos_epoch_t epoch)
{
	return time_of(coh, epoch, true);
}

struct timespec
client_known_time_of(daos_handle_t coh, daos_epoch_t epoch)
{
	return time_of(coh, epoch, false);
}

/** Not the client's own logical clock, which stays ahead after its wall clock has been. */
static daos_epoch_t
present_epoch(struct dc_pool *pool)
{
	uint64_t origin = pool->dp_svc.ds_origin;

	return origin != 0 ? origin + hlc_span_from_ns(plat_now_ns()) : hlc_get(client_hlc(client_current()));
}

struct timespec
client_latest_time_of(daos_handle_t coh, daos_epoch_t epoch)
{
	struct dc_cont *cont = cont_get(coh);
	struct timespec time = {0};

	if (cont != NULL) {
		hlc_to_timespec(dc_calendar_latest_time_of(cont->dc_pool, epoch ?: present_epoch(cont->dc_pool)), &time);
		dc_cont_put(cont);
	}
	return time;
}

/** A process with shared handles knows at first only that there are leads. Its epochs tell no time then. */
static bool
lacks_calendar(daos_handle_t coh)
{
	struct dc_cont *cont = cont_get(coh);
	bool            lacks;

	if (cont == NULL)
		return true;
	pthread_mutex_lock(&cont->dc_pool->dp_lock);
	lacks = cont->dc_pool->dp_has_leads && cont->dc_pool->dp_calendar == NULL;
	pthread_mutex_unlock(&cont->dc_pool->dp_lock);
	dc_cont_put(cont);
	return lacks;
}

struct timespec
client_latest_time(daos_handle_t coh, struct timespec now)
{
	struct timespec latest = client_latest_time_of(coh, 0);

	/* A smaller lead of the epochs is in no calendar. */
	return latest.tv_sec - now.tv_sec > (time_t)(HLC_KEPT_LEAD_NS / NSEC_PER_SEC) && !lacks_calendar(coh) ? latest : now;
}

uint64_t
client_time_before_steps_back(daos_handle_t coh)
{
	struct dc_cont *cont = cont_get(coh);
	uint64_t        epoch, latest;
	bool            has_stepped_back;

	if (cont == NULL)
		return 0;
	epoch = present_epoch(cont->dc_pool);
	latest = dc_calendar_latest_time_of(cont->dc_pool, epoch);
	has_stepped_back = latest > dc_calendar_time_of(cont->dc_pool, epoch);
	dc_cont_put(cont);
	return has_stepped_back ? hlc_to_unix_ns(latest) : 0;
}

int
client_confirmed_time(daos_handle_t coh, uint64_t *ret_confirmed_ns)
{
	return calendar_request(coh, 0, ret_confirmed_ns);
}

int
client_query_logical_history(daos_handle_t coh, struct daos_history_info *info)
{
	struct dc_cont_history_args args = {.coh = coh, .ret_info = info, .is_logical = true};

	return client_run(dc_cont_query_history, &args, sizeof(args), NULL);
}

int
client_find_logical_moment(daos_handle_t coh, uint64_t second, daos_epoch_t *epoch, uint64_t *kept_second)
{
	struct dc_cont_history_args args = {.coh = coh, .time = second, .is_logical = true};

	args.ret_epoch = epoch;
	args.ret_time = kept_second;
	return client_run(dc_cont_find_moment, &args, sizeof(args), NULL);
}
