/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Events that an administrator wants to know of: in the log, in public DAOS's form, and the last ones in the system database.
 * Each is logged on its host, and sent to the leader of the management service.
 */
#pragma once

#include "control/server/server.h"

#define SERVER_EVENTS_MAX 200 /**< older ones are forgotten */

struct server_event {
	const char          *id;
	enum server_severity severity;
	bool                 state_change;
	bool                 of_rank;
	uint32_t             rank; /**< with of_rank */
	uint64_t             incarnation;
	const char          *pool, *hwid; /**< NULL or "": none */
	uint64_t             at_ns;       /**< 0: now */
};

/** Without the lock. */
void server_event(struct server *srv, const struct server_event *event, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/** "id: [swim_rank_dead] ts: [..] host: [..] ...", from an encoded event. Returns @buf. */
char *server_event_line(const json_t *event, char *buf, size_t bytes);
/** Appends @event to those of @draft. False: it repeats what the last one of its kind said a moment ago. */
bool server_event_add(struct ms_db *draft, const struct ms_event *event);

/** {"event"}: of another server */
int method_event(struct server *srv, json_t *req, struct answer *a);
/** {"last", "pool"} */
int method_events(struct server *srv, json_t *req, struct answer *a);
