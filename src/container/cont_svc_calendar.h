/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The leader of a pool's service keeps the pool's calendar (base/calendar.h). On xstream 0. */
#pragma once

#include "base/calendar.h"
#include "pool/pool_svc.h"

/** When the service steps up. Errors: DF_INVAL | NOMEM | those of the database */
MAY_YIELD int cont_calendar_open(struct pool_svc *svc) MUST_CHECK;
void          cont_calendar_close(struct pool_svc *svc);
/** Takes a reading, and returns the calendar. It can change when the caller yields. */
const struct calendar *cont_calendar_now(struct pool_svc *svc);
/** Adds the calendar to a transaction. */
int cont_calendar_put(struct pool_svc *svc, struct rdb_tx *tx) MUST_CHECK;
/** Copies the calendar to memory of @rpc if it has leads. Otherwise clients do not need it. Errors: NOMEM */
int cont_calendar_reply(struct pool_svc *svc, crt_rpc_t *rpc, d_iov_t *ret_iov) MUST_CHECK;
/** ds_pool_cont_ops.date_delay_s and ds_pool_cont_ops.time_confirm */
uint64_t cont_calendar_delay_s(struct pool_svc *svc);
MAY_YIELD int cont_calendar_confirm(struct pool_svc *svc) MUST_CHECK;
