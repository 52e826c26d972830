/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Starting, stopping and erasing ranks: a call to each host. */
#include "control/server/server_fan.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/common/ctl_addr.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/pools/server_guard.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_events.h"
#include "platform/platform.h"

/** {addr: [ranks]} of the selected members, grouped by host. */
static json_t *
ranks_by_host(struct server *srv, const struct server_selection *sel)
{
	json_t *hosts = json_object();

	pthread_mutex_lock(&srv->lock);
	MS_EACH(m, srv->db->now->members) {
		const char *addr = m->addr;

		if (!server_selected(sel, m))
			continue;
		if (json_object_get(hosts, addr) == NULL)
			json_object_set_new(hosts, addr, json_array());
		json_array_append_new(json_object_get(hosts, addr), json_integer(m->rank));
	}
	pthread_mutex_unlock(&srv->lock);
	return hosts;
}

int
server_host_call(struct server *srv, const char *addr, const char *method, json_t *req, struct answer *a)
{
	struct ctl_http *http;
	int              rc;

	if (strcmp(addr, srv->addr) == 0) {
		rc = server_method_run(srv, method, CALLER_SERVER, req, a);
		return rc != 0 ? rc : a->status;
	}
	rc = ctl_http_open(&srv->cfg->transport_config, 200, &http, a->error, sizeof(a->error));
	if (rc != 0)
		return rc;
	rc = ctl_http_call(http, addr, CTL_PORT_DEFAULT, method, req, &a->response, a->error, sizeof(a->error));
	ctl_http_close(http);
	return rc;
}

struct fan_call {
	struct server           *srv;
	const struct server_fan *fan;
	const char              *addr;
	json_t                  *req;
	json_t                  *results;
	pthread_mutex_t         *lock;
};

static void
fan_one(void *arg)
{
	struct fan_call *f = arg;
	struct answer    a = {0};
	json_t          *r;
	size_t           i;
	int              rc = server_host_call(f->srv, f->addr, f->fan->method, f->req, &a);

	pthread_mutex_lock(f->lock);
	if (rc == 0)
		json_array_extend(f->results, json_object_get(a.response, "results"));
	json_array_foreach(json_object_get(f->req, "ranks"), i, r) {
		if (rc != 0)
			json_array_append_new(f->results,
					      json_pack("{s:s, s:O, s:s, s:b, s:s, s:s}", "addr", f->addr, "rank", r, "action",
							f->fan->action, "errored", 1, "msg", a.error, "state", "Unresponsive"));
	}
	pthread_mutex_unlock(f->lock);
	json_decref(a.response);
}

static void
note_states(struct ms_db *draft, json_t *results)
{
	json_t *r;
	size_t  i;

	json_array_foreach(results, i, r) {
		struct ms_member *m = ms_db_edit(draft, ms_db_member(draft, (uint32_t)db_int(r, "rank")));

		if (m == NULL || m->state == MS_MEMBER_BARRED)
			continue;
		if (strcmp(db_str(r, "state"), "Stopped") == 0)
			m->state = MS_MEMBER_STOPPED;
		if (strcmp(db_str(r, "state"), "Unresponsive") == 0)
			m->state = MS_MEMBER_UNRESPONSIVE;
	}
}

/** What an administrator has excluded stays so, whatever its engine does. */
static void
record_states(struct server *srv, const json_t *results)
{
	pthread_mutex_lock(&srv->lock);
	server_change_soon(srv, note_states, results);
	(void)!server_change_locked(srv, NULL, NULL, NULL);
	pthread_mutex_unlock(&srv->lock);
}

json_t *
server_fan_out(struct server *srv, const struct server_selection *sel, const struct server_fan *fan)
{
	pthread_mutex_t      lock = PTHREAD_MUTEX_INITIALIZER;
	json_t              *hosts = ranks_by_host(srv, sel), *results = json_array(), *ranks;
	struct fan_call     *calls = calloc(json_object_size(hosts) + 1, sizeof(*calls));
	struct plat_thread **threads = calloc(json_object_size(hosts) + 1, sizeof(*threads));
	const char          *addr;
	size_t               nr = 0, i;

	json_object_foreach(hosts, addr, ranks) {
		if (calls == NULL || threads == NULL)
			break;
		calls[nr] = (struct fan_call){.srv = srv,
					      .fan = fan,
					      .addr = addr,
					      .results = results,
					      .lock = &lock,
					      .req = json_pack("{s:O, s:b, s:b, s:b}", "ranks", ranks, "force", fan->force,
							       "no_wait", fan->no_wait, "all_stop", fan->all_stop)};
		if (plat_thread_create("fan-out", fan_one, &calls[nr], &threads[nr]) != 0)
			fan_one(&calls[nr]);
		nr++;
	}
	for (i = 0; i < nr; i++) {
		if (threads[i] != NULL)
			plat_thread_join(threads[i]);
		json_decref(calls[i].req);
	}
	free(calls);
	free(threads);
	json_decref(hosts);
	record_states(srv, results);
	return results;
}

/* ---- methods ---- */

static bool
has_result(const json_t *results, const struct ms_member *member)
{
	const json_t *r;
	size_t        i;

	json_array_foreach(results, i, r)
		if (db_int(r, "rank") == member->rank)
			return true;
	return false;
}

/**
 * A host reports only on the ranks that it has. Adds a failure for each rank that had to be started or stopped, and that the server
 * at its address does not have. A rank whose storage was formatted stays in the database as excluded, and no host has it.
 */
static void
add_missing_results(struct server *srv, const struct server_selection *sel, const struct server_fan *fan, json_t *results)
{
	bool    starts = strcmp(fan->action, "start") == 0;

	pthread_mutex_lock(&srv->lock);
	MS_EACH(m, srv->db->now->members) {
		bool needed = starts ? sel->nr > 0 || m->state != MS_MEMBER_EXCLUDED : ms_member_serves(m);

		if (needed && server_selected(sel, m) && !has_result(results, m))
			json_array_append_new(results, json_pack("{s:s, s:I, s:s, s:b, s:o, s:s}", "addr", m->addr, "rank",
								 (json_int_t)m->rank, "action", fan->action, "errored", 1, "msg",
								 json_sprintf("the server at %s does not have this rank", m->addr),
								 "state", "Unknown"));
	}
	pthread_mutex_unlock(&srv->lock);
}

/** Nothing is done if a named rank or host is unknown, or is excluded by an administrator and not to be passed over. */
static int
start_or_stop(struct server *srv, json_t *req, const struct server_fan *fan, struct answer *a)
{
	struct server_selection sel;
	bool                    pass_over = json_is_true(json_object_get(req, "ignore_admin_excluded"));
	json_t                 *results;
	int                     rc = server_selection_init(srv, req, &sel, a);

	if (rc != 0)
		return rc;
	if (server_selection_names(&sel)) {
		pthread_mutex_lock(&srv->lock);
		rc = server_selection_check(srv, &sel, a);
		if (rc == 0 && !pass_over)
			rc = server_selection_admits(srv, &sel, a);
		pthread_mutex_unlock(&srv->lock);
	}
	sel.but_excluded = true;
	if (rc == 0 && fan->guarded)
		rc = method_system_guard(srv, req, a);
	if (rc == 0 && fan->all_stop)
		server_event(srv, &(struct server_event){"system_stopped", SEVERITY_NOTICE, .state_change = true},
			     "an administrator stops all ranks");
	if (rc == 0 && fan->before != NULL)
		json_decref(server_fan_out(srv, &sel, fan->before));
	if (rc == 0) {
		results = server_fan_out(srv, &sel, fan);
		add_missing_results(srv, &sel, fan, results);
		a->response = json_pack("{s:o}", "results", results);
	}
	server_selection_free(&sel);
	return rc;
}

int
method_system_start(struct server *srv, json_t *req, struct answer *a)
{
	return start_or_stop(srv, req, &(struct server_fan){.method = "host/start-ranks", .action = "start"}, a);
}

static bool
is_admitted(const struct ms_member *member)
{
	return member->state != MS_MEMBER_BARRED;
}

/** Does @req select every member that @counts? */
static bool
stops_all(struct server *srv, const json_t *req, bool (*counts)(const struct ms_member *))
{
	struct server_selection sel;
	struct answer           a = {0};
	bool                    all = true;

	if (server_selection_init(srv, req, &sel, &a) != 0)
		return false;
	pthread_mutex_lock(&srv->lock);
	MS_EACH(m, srv->db->now->members)
		all = all && (server_selected(&sel, m) || !counts(m));
	pthread_mutex_unlock(&srv->lock);
	server_selection_free(&sel);
	return all;
}

static int
stop_guarded(struct server *srv, json_t *req, const struct server_fan *fan, struct answer *a)
{
	int rc;

	server_guard_enter(srv);
	rc = start_or_stop(srv, req, fan, a);
	server_guard_leave(srv);
	return rc;
}

int
method_system_stop(struct server *srv, json_t *req, struct answer *a)
{
	static const struct server_fan settle = {.method = "host/settle-ranks", .action = "stop"};
	struct server_fan              fan = {.method = "host/stop-ranks",
					      .action = "stop",
					      .all_stop = stops_all(srv, req, ms_member_serves),
					      .force = json_is_true(json_object_get(req, "force"))};

	fan.before = fan.force ? NULL : &settle; /* what mounts hold may have to go to any of the ranks */
	fan.guarded = !fan.force && !stops_all(srv, req, is_admitted);
	return fan.guarded ? stop_guarded(srv, req, &fan, a) : start_or_stop(srv, req, &fan, a);
}

int
method_system_erase(struct server *srv, json_t *req, struct answer *a)
{
	static const struct server_fan fan = {.method = "host/reset-format", .action = "reset format"};
	struct server_selection        all = {.hosts = "", .states = ""};
	json_t                        *r;
	size_t                         i;
	int                            rc;

	pthread_mutex_lock(&srv->lock);
	MS_EACH(m, srv->db->now->members)
		if (ms_member_serves(m) && a->status == 0)
			answer_fail(a, -DER_BUSY, "rank %u is running: stop the system first with `dmg system stop`", m->rank);
	pthread_mutex_unlock(&srv->lock);
	if (a->status != 0)
		return a->status;
	a->response = json_pack("{s:o}", "results", server_fan_out(srv, &all, &fan));
	json_array_foreach(json_object_get(a->response, "results"), i, r)
		if (json_is_true(json_object_get(r, "errored")))
			return 0; /* members that were not erased stay known */
	pthread_mutex_lock(&srv->lock);
	rc = server_change_locked(srv, server_db_erase, NULL, a);
	ms_db_release(srv->check_draft);
	srv->check_draft = NULL;
	pthread_mutex_unlock(&srv->lock);
	return rc;
}
