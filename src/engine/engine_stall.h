/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How an engine notices that it, or its way to another one, has failed in part (docs/internals/partial-failures.md). */
#pragma once

#include "engine/engine.h"

/** Called about every second while a path to another rank is suspect (cart/crt_path.h). On any xstream. One, NULL: none. */
typedef void (*dss_paths_fn_t)(struct engine *eng);
void dss_paths_fn_set(struct engine *eng, dss_paths_fn_t fn);

/** Like dss_rpc_multicast(), but without relays, whose own paths may be broken. */
MAY_YIELD int dss_rpc_multicast_directly(struct dss_xstream *dx, const struct dss_cast *cast) MUST_CHECK;

#define DSS_SLOW_S 10u
/** A request has waited for @rank for DSS_SLOW_S. Repeat the call while that lasts, and `dmg status` reports it. Any xstream. */
void dss_request_is_slow(struct engine *eng, d_rank_t rank);
/** The requests of this xstream rightly wait, for another target or for space. An unlimited loop calls this in each turn. */
void dss_wait_has_reason(void);

/**
 * Call this every second from a thread that is no xstream. Returns the name of an xstream that is stuck or has a hung request.
 * The caller then ends the process: the xstream may hold any lock, and all work on the whole engine waits for it.
 */
const char *engine_watchdog_tick(struct engine *eng);
/** Returns the name of an xstream with a request that has lasted for minutes without a known reason, or NULL. Any thread. */
const char *engine_watchdog_overdue(const struct engine *eng);
