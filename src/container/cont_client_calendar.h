/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A client's copy of a pool's calendar (base/calendar.h). It comes with each open of a container. No function waits. */
#pragma once

#include "container/cont_client.h"

/** Keeps the calendar of a reply, unless a newer one is known. Errors: PROTO | NOMEM */
int dc_calendar_learn(struct dc_pool *pool, const d_iov_t *bytes) MUST_CHECK;
/** As calendar_time_of(). */
uint64_t dc_calendar_time_of(struct dc_pool *pool, daos_epoch_t epoch);
/** As calendar_latest_time_of(). */
uint64_t dc_calendar_latest_time_of(struct dc_pool *pool, daos_epoch_t epoch);
/** Should the caller request the calendar before it converts @epoch? If so, other callers do not for a while. */
bool dc_calendar_claim_request(struct dc_pool *pool, daos_epoch_t epoch);

struct dc_calendar_args {
	daos_handle_t coh;
	uint32_t      timeout_s; /**< 0: that of any request */
	uint64_t     *ret_confirmed_ns;
};
/** The task that requests it. Errors: NOTSUPPORTED the service is of an earlier release */
int dc_calendar_request(tse_task_t *task);
