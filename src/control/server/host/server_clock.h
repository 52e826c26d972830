/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The keeper of this host's system time. It asks other hosts for their clocks, applies clock_vote.h, and shares the result with the
 * engines. It also reports wrong clocks, of this host and of clients. docs/internals/clocks.md has the design.
 */
#pragma once

#include "control/server/server.h"

/** Before the engines' threads and the HTTP server start. Errors: NOMEM */
int server_clock_open(struct server *srv) MUST_CHECK;
/** After they have started. Errors: NOMEM */
int  server_clock_start(struct server *srv) MUST_CHECK;
void server_clock_stop(struct server *srv);
void server_clock_close(struct server *srv);
/** May engines start? Their threads are woken when that changes. With the lock. */
bool server_clock_is_set(const struct server *srv);
/** Adds "clock_off_ms", and "wrong_clients": {name: ms}, to the reply of status/host. Without the lock. */
void server_clock_describe(struct server *srv, json_t *host);
/** Refuses the join of an engine whose host, while it was alone, has given it a time far ahead. Errors: HLC_SYNC */
int server_clock_admit(const json_t *req, struct answer *a) MUST_CHECK;

/** Replies with {"addr", "wall_ns", "system_ns", "kept_ns"}. An agent reports its clock's error with {"client", "off_ms"}. */
int method_clock(struct server *srv, json_t *req, struct answer *a);
