/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_events.h"

#include <daos_errno.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "platform/platform_time.h"

#define PATIENCE_MS 3000 /**< with an election */
#define TIME_BYTES  (D_LOG_TIME_BYTES + 1)
#define AGAIN_S     600 /**< so long one warning about a pool's space is enough */

/* ---- one event ---- */

/** "2026-05-04T13:32:31.747408+00:00" */
static void
time_text(uint64_t ns, char *buf)
{
	char   at[D_LOG_TIME_BYTES];
	size_t len;

	d_log_time(ns, at);
	len = strlen(at);
	snprintf(buf, TIME_BYTES, "%.*s:%s", (int)(len - 2), at, at + len - 2);
}

static json_t *
event_json(const struct server_event *e, const char *msg)
{
	char host[256] = "", at[TIME_BYTES];

	(void)!gethostname(host, sizeof(host) - 1);
	time_text(e->at_ns != 0 ? e->at_ns : plat_system_ns(), at);
	return ms_event_encode(&(struct ms_event){
		.id = e->id,
		.timestamp = at,
		.type = e->state_change ? MS_EVENT_STATE_CHANGE : MS_EVENT_INFO,
		.severity = e->severity == SEVERITY_ERROR || e->severity == SEVERITY_WARNING ? e->severity : SEVERITY_NOTICE,
		.msg = msg,
		.hostname = host,
		.pid = (uint32_t)getpid(),
		.rank = {e->of_rank, e->rank},
		.incarnation = e->incarnation,
		.hw_id = e->hwid,
		.pool = e->pool,
	});
}

char *
server_event_line(const json_t *event, char *buf, size_t bytes)
{
	static const char *const fields[][2] = {
		{"id", "id"},         {"ts", "timestamp"}, {"host", "hostname"}, {"type", "type"}, {"sev", "severity"},
		{"msg", "msg"},       {"pid", "proc_id"},  {"hwid", "hw_id"},    {"rank", "rank"}, {"incarnation", "incarnation"},
		{"pool", "pool_uuid"}};
	size_t                   len = 0;

	buf[0] = '\0';
	for (size_t i = 0; i < ARRAY_NR(fields) && len < bytes; i++) {
		const json_t *value = json_object_get(event, fields[i][1]);

		if (json_is_string(value))
			len += (size_t)snprintf(buf + len, bytes - len, "%s%s: [%s]", len > 0 ? " " : "", fields[i][0],
						json_string_value(value));
		else if (json_is_integer(value))
			len += (size_t)snprintf(buf + len, bytes - len, "%s%s: [%lld]", len > 0 ? " " : "", fields[i][0],
						(long long)json_integer_value(value));
	}
	return buf;
}

/* ---- all of them ---- */

/** Each target of a pool says that it is almost full. */
static bool
is_repeated(const struct ms_db *db, const struct ms_event *event)
{
	if (strcmp(event->id, "pool_space_low") != 0)
		return false;
	for (size_t i = db->events.n; i-- > 0;) {
		const struct ms_event *old = &db->events.v[i];

		if (strcmp(old->id, event->id) == 0 && strcmp(old->pool, event->pool) == 0)
			return event->kept_s < old->kept_s + AGAIN_S;
	}
	return false;
}

bool
server_event_add(struct ms_db *draft, const struct ms_event *event)
{
	struct ms_event kept = *event;

	kept.kept_s = plat_system_ns() / NSEC_PER_SEC;
	if (is_repeated(draft, &kept))
		return false;
	if (draft->events.n < SERVER_EVENTS_MAX) {
		MS_APPEND(draft, events, &kept);
		return true;
	}
	/* This reuses the list, because thousands of events may be queued. */
	MS_REMOVE(draft, events, draft->events.v);
	*(struct ms_event *)ms_db_edit(draft, &draft->events.v[draft->events.n++]) = kept;
	return true;
}

static void
note_event(struct ms_db *draft, json_t *encoded)
{
	struct ms_event event;

	if (ms_event_decode(encoded, &event))
		(void)server_event_add(draft, &event);
}

/** Who raises an event does not wait until it is durable. */
static void
keep(struct server *srv, json_t *event)
{
	pthread_mutex_lock(&srv->lock);
	server_change_soon(srv, note_event, event);
	pthread_mutex_unlock(&srv->lock);
}

void
server_event(struct server *srv, const struct server_event *e, const char *fmt, ...)
{
	struct answer a = {0};
	char          msg[512], line[1536];
	json_t       *event, *req;
	va_list       ap;

	va_start(ap, fmt);
	vsnprintf(msg, sizeof(msg), fmt, ap);
	va_end(ap);
	event = event_json(e, msg);
	if (event == NULL)
		return;
	server_say("%s", server_event_line(event, line, sizeof(line)));
	if (server_leads(srv)) {
		keep(srv, event);
	} else if (!srv->quit) {
		req = json_pack("{s:O}", "event", event);
		if (server_ms_try(srv, "system/event", req, PATIENCE_MS, &a) != 0)
			server_say("event %s is recorded only in this log: %s", e->id, a.error);
		json_decref(req);
		json_decref(a.response);
	}
	json_decref(event);
}

int
method_event(struct server *srv, json_t *req, struct answer *a)
{
	json_t *event = json_object_get(req, "event");
	struct ms_event decoded;
	char    line[1536];

	if (!ms_event_decode(event, &decoded) || decoded.id[0] == '\0' || json_object_size(event) > 16)
		return answer_fail(a, -DER_INVAL, "event: expected an object with an id");
	server_say("%s", server_event_line(event, line, sizeof(line)));
	keep(srv, event);
	return 0;
}

int
method_events(struct server *srv, json_t *req, struct answer *a)
{
	const char *id = db_str(req, "pool");
	json_t     *events = json_array();
	const char *uuid = "";
	uint64_t    last = db_int(req, "last");

	pthread_mutex_lock(&srv->lock);
	if (server_change_is_due(srv)) /* If that fails, the queued events are only in the log. */
		(void)!server_change_locked(srv, NULL, NULL, NULL);
	if (id[0] != '\0')
		uuid = ms_db_pool(srv->db->now, id) != NULL ? ms_db_pool(srv->db->now, id)->uuid : id;
	MS_EACH(e, srv->db->now->events) {
		const struct ms_pool *pool = ms_db_pool(srv->db->now, e->pool);
		json_t       *copy;

		if (id[0] != '\0' && strcmp(e->pool, uuid) != 0)
			continue;
		copy = ms_event_encode(e);
		json_object_del(copy, "kept_s");
		if (pool != NULL)
			json_object_set_new(copy, "pool_label", json_string(pool->label));
		json_array_append_new(events, copy);
	}
	pthread_mutex_unlock(&srv->lock);
	while (last > 0 && json_array_size(events) > last)
		json_array_remove(events, 0);
	a->response = json_pack("{s:o}", "events", events);
	return 0;
}
