/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The checker: its methods, policies and reports. */
#include <daos_errno.h>
#include <stdarg.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "control/server/check/server_check.h"
#include "control/server/server_resend.h"
#include "control/server/sysdb/server_change.h"

#define TIME_BYTES 40

/* ---- state ---- */

/** With the lock, as are the next functions. */
static const struct ms_check *
state_of(const struct server *srv)
{
	return srv->check_draft != NULL ? &srv->check_draft->check : &srv->db->now->check;
}

/** Returns a working copy, because a scan stores its many reports only at its end. NULL: no memory. */
static struct ms_db *
working_copy(struct server *srv)
{
	if (srv->check_draft == NULL)
		srv->check_draft = ms_db_draft(srv->db->now);
	return srv->check_draft;
}

static const char *
copy_text(struct ms_db *work, const char *text)
{
	const char *copy = ms_db_printf(work, "%s", text);

	return copy != NULL ? copy : "";
}

static const char *
time_text(struct ms_db *work)
{
	time_t    now = time(NULL);
	struct tm tm;
	char      text[TIME_BYTES] = "";

	if (gmtime_r(&now, &tm) != NULL)
		strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S.000+00:00", &tm);
	return copy_text(work, text);
}

static int
store_state(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct ms_db *work = arg;

	if (work == NULL || ms_db_ran_out(work))
		return -DER_NOMEM;
	draft->check = work->check;
	return 0;
}

/** Stores the working copy. After a failure its changes are gone. Errors: NOMEM there is none | those of server_change() */
static int
save(struct server *srv, struct answer *a)
{
	int rc = server_change_locked(srv, store_state, srv->check_draft, a);

	ms_db_release(srv->check_draft);
	srv->check_draft = NULL;
	return rc;
}

/* ---- on and off ---- */

static int
need_enabled(struct server *srv, struct answer *a)
{
	bool enabled;

	pthread_mutex_lock(&srv->lock);
	enabled = state_of(srv)->enabled;
	pthread_mutex_unlock(&srv->lock);
	return enabled ? 0 : answer_fail(a, -DER_UNINIT, "the system checker is not enabled: run `dmg check enable` first");
}

static int
set_enabled(struct server *srv, bool enabled, struct answer *a)
{
	int rc = -DER_NOMEM;

	pthread_mutex_lock(&srv->lock);
	if (state_of(srv)->enabled == enabled) {
		rc = answer_fail(a, -DER_ALREADY, "the system checker is already %s", enabled ? "enabled" : "disabled");
	} else if (working_copy(srv) != NULL) {
		srv->check_draft->check.enabled = enabled;
		rc = save(srv, a);
	}
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

/** Engines that were stopped are started: they have to tell what they have. */
int
resume_check_enable(struct server *srv, json_t *req, struct answer *a)
{
	json_t *ask = json_pack("{s:s, s:s}", "ranks", "", "hosts", "");
	int     rc = method_system_start(srv, ask, a);

	json_decref(ask);
	return rc;
}

int
method_check_enable(struct server *srv, json_t *req, struct answer *a)
{
	int rc = set_enabled(srv, true, a);

	return rc != 0 ? rc : resume_check_enable(srv, req, a);
}

int
method_check_disable(struct server *srv, json_t *req, struct answer *a)
{
	if (srv->checking)
		return answer_fail(a, -DER_BUSY, "a check is in progress: stop it first with `dmg check stop`");
	return set_enabled(srv, false, a);
}

/* ---- policies ---- */

static bool
is_choice(enum check_class class, enum check_action action)
{
	const struct check_choice *choice;
	size_t                     i;

	for (i = 0; (choice = check_choice(class, i)) != NULL; i++)
		if (choice->action == action)
			return true;
	return action == CHECK_INTERACT || action == CHECK_DEFAULT;
}

static const char *
text_at(const json_t *array, size_t i)
{
	const char *text = json_string_value(json_array_get(array, i));

	return text != NULL ? text : "";
}

/** @given is {class: action}; what is wrong is named. */
static int
policies_merge(struct ms_check_policies *into, const json_t *given, struct answer *a)
{
	const char *name;
	json_t     *value;

	json_object_foreach((json_t *)given, name, value) {
		const char *text = json_is_string(value) ? json_string_value(value) : "";
		size_t class = check_class_parse(name), action = check_action_parse(text);

		if (class == 0)
			return answer_fail(a, -DER_INVAL, "%s: no such class of inconsistency; `dmg check get-policy` lists them",
					   name);
		if (action == CHECK_ACTION_END || !is_choice(class, action))
			return answer_fail(
				a, -DER_INVAL,
				"%s: '%s' is not a valid action for this class; with INTERACT, the reports list the valid actions",
				check_class_name(class), text);
		into->of[class] = action;
	}
	return 0;
}

int
method_check_set_policy(struct server *srv, json_t *req, struct answer *a)
{
	const char              *all = db_str(req, "all");
	struct ms_check_policies merged;
	int                      rc;

	if (all[0] != '\0' && check_action_parse(all) == CHECK_ACTION_END)
		return answer_fail(a, -DER_INVAL, "all: '%s' is not an action, such as DEFAULT or INTERACT", all);
	pthread_mutex_lock(&srv->lock);
	rc = working_copy(srv) != NULL ? 0 : -DER_NOMEM;
	merged = state_of(srv)->policies;
	if (rc == 0)
		rc = policies_merge(&merged, json_object_get(req, "policies"), a);
	for (size_t i = 1; i < CHECK_CLASS_END && all[0] != '\0'; i++)
		merged.of[i] = check_action_parse(all);
	if (rc == 0) {
		srv->check_draft->check.policies = merged;
		rc = save(srv, a);
	}
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

int
method_check_get_policy(struct server *srv, json_t *req, struct answer *a)
{
	const json_t            *classes = json_object_get(req, "classes");
	json_t                  *list = json_array(), *one;
	struct ms_check_policies policies;
	size_t                   i;
	int                      rc = 0;

	json_array_foreach(classes, i, one)
		if (!json_is_string(one) || check_class_parse(json_string_value(one)) == 0)
			rc = answer_fail(a, -DER_INVAL, "%s: no such class of inconsistency", text_at(classes, i));
	pthread_mutex_lock(&srv->lock);
	policies = json_is_true(json_object_get(req, "last")) ? state_of(srv)->last : state_of(srv)->policies;
	for (i = 1; i < CHECK_CLASS_END; i++) {
		bool   wanted = json_array_size(classes) == 0;
		size_t k;

		for (k = 0; k < json_array_size(classes); k++)
			wanted |= check_class_parse(text_at(classes, k)) == i;
		if (wanted)
			json_array_append_new(list, json_sprintf("%s:%s", check_class_name(i), check_action_name(policies.of[i])));
	}
	pthread_mutex_unlock(&srv->lock);
	a->response = json_pack("{s:s, s:o}", "checker_flags", "none", "policies", list);
	return rc;
}

/* ---- reports ---- */

/** Is the pool among those named? */
static bool
is_named(const json_t *named, const char *uuid, const char *label)
{
	json_t *one;
	size_t  i;

	json_array_foreach(named, i, one)
		if (json_is_string(one) &&
		    (strcasecmp(json_string_value(one), uuid) == 0 || strcmp(json_string_value(one), label) == 0))
			return true;
	return json_array_size(named) == 0;
}

/** What the policy says: a choice of the class, or CHECK_INTERACT. */
static enum check_action
decide(const struct check *check, const struct check_found *found)
{
	enum check_action action = check->policies.of[found->class];

	if (action == CHECK_DEFAULT)
		action = found->instead != CHECK_DEFAULT ? found->instead : check_choice(found->class, 0)->action;
	/* --find-orphans also finds pools that the administrator has not named. */
	if (action == CHECK_DISCARD && found->class == CHECK_POOL_NONEXIST_ON_MS &&
	    !is_named(check->pools, found->pool, found->label ?: ""))
		action = CHECK_INTERACT;
	return action == CHECK_INTERACT && check->automatic ? CHECK_IGNORE : action;
}

/** Lists the way to repair it that was taken, or all to choose from. */
static void
set_choices(struct ms_db *work, struct ms_check_report *report)
{
	enum check_action         *actions = ms_db_alloc(work, CHECK_ACTION_END * sizeof(*actions));
	const char               **texts = ms_db_alloc(work, CHECK_ACTION_END * sizeof(*texts));
	const struct check_choice *choice;
	size_t                     nr = 0;

	for (size_t i = 0; actions != NULL && texts != NULL && (choice = check_choice(report->class, i)) != NULL; i++) {
		if (choice->action == CHECK_INTERACT || (report->action != CHECK_INTERACT && choice->action != report->action))
			continue;
		actions[nr] = choice->action;
		texts[nr++] = choice->text;
	}
	report->choices.v = actions;
	report->details.v = report->summaries.v = texts;
	report->choices.n = report->details.n = report->summaries.n = nr;
}

/** A rank that speaks for the management service. */
static uint32_t
leader_of(struct server *srv)
{
	const struct server_engine *eng;
	uint32_t                    rank;

	pthread_mutex_lock(&srv->lock);
	eng = server_own_engine(srv);
	rank = eng != NULL ? eng->rank : 0;
	pthread_mutex_unlock(&srv->lock);
	return rank;
}

/** A scan can make thousands of reports, and MS_ADD() would keep a copy of the list for each. */
static bool
make_room(struct ms_db *work)
{
	struct ms_check        *state = &work->check;
	size_t                  room = 2 * state->reports.n + 1;
	struct ms_check_report *larger;

	if (state->reports.n < state->report_room)
		return true;
	larger = ms_db_alloc(work, room * sizeof(*larger));
	if (larger == NULL)
		return false;
	for (size_t i = 0; i < state->reports.n; i++)
		larger[i] = state->reports.v[i];
	state->reports.v = larger;
	state->report_room = room;
	return true;
}

/** Completes @report, and adds it with the next number. */
static void
keep_report(struct ms_db *work, struct ms_check_report report)
{
	report.seq = ++work->check.seq;
	report.pool = copy_text(work, report.pool);
	report.label = copy_text(work, report.label);
	report.cont = copy_text(work, report.cont);
	report.msg = copy_text(work, report.msg);
	if (report.timestamp[0] == '\0')
		report.timestamp = time_text(work);
	if (report.choices.n == 0 || report.summaries.n == 0)
		set_choices(work, &report);
	if (make_room(work))
		*(struct ms_check_report *)ms_db_edit(work, &work->check.reports.v[work->check.reports.n++]) = report;
}

int
check_report_add(struct server *srv, json_t *encoded, struct answer *a)
{
	struct ms_check_report report;
	int                    rc;

	if (json_object_get(encoded, "action") == NULL)
		json_object_set_new(encoded, "action", json_integer(CHECK_INTERACT));
	pthread_mutex_lock(&srv->lock);
	if (working_copy(srv) != NULL && ms_check_report_decode(srv->check_draft, encoded, &report)) {
		keep_report(srv->check_draft, report);
		rc = save(srv, a);
	} else {
		rc = answer_fail(a, -DER_INVAL,
				 "report: a field has a value of the wrong type; `dmg -j check query` shows the form");
	}
	pthread_mutex_unlock(&srv->lock);
	json_decref(encoded);
	return rc;
}

static bool
is_reported_by(const struct check_found *found, const struct ms_check_report *report)
{
	return found->class == report->class && strcmp(found->pool, report->pool) == 0 &&
	       (found->rank == NO_RANK || found->rank == report->rank) &&
	       (found->cont == NULL || strcmp(found->cont, report->cont) == 0);
}

void
check_report(struct check *check, const struct check_found *found, const char *fmt, ...)
{
	struct server         *srv = check->srv;
	struct answer          a = {0};
	char                   msg[1024];
	struct ms_check_report report = {.class = found->class,
					 .action = decide(check, found),
					 .rank = found->rank != NO_RANK ? found->rank : leader_of(srv),
					 .pool = found->pool,
					 .label = found->label != NULL ? found->label : "",
					 .cont = found->cont != NULL ? found->cont : "",
					 .timestamp = "",
					 .msg = msg};
	va_list                ap;
	int                    rc = 0;

	if (check->sought != NULL) {
		check->is_found |= is_reported_by(found, check->sought);
		return;
	}
	va_start(ap, fmt);
	vsnprintf(msg, sizeof(msg), fmt, ap);
	va_end(ap);
	if (report.action != CHECK_INTERACT && !check->dry_run)
		rc = check_repair(srv, &report, report.action, &a);
	if (rc != 0)
		snprintf(msg + strlen(msg), sizeof(msg) - strlen(msg), "; it could not be repaired: %s",
			 a.error[0] ? a.error : d_errdesc(rc));
	check->failed |= rc != 0;
	report.result = rc != 0 ? rc : check->dry_run;
	pthread_mutex_lock(&srv->lock);
	if (working_copy(srv) != NULL)
		keep_report(srv->check_draft, report);
	pthread_mutex_unlock(&srv->lock);
}

/* ---- a check ---- */

/** Forgets earlier reports of the pools. */
static void
forget_reports(struct ms_db *work, const json_t *named)
{
	for (size_t i = work->check.reports.n; i-- > 0;)
		if (is_named(named, work->check.reports.v[i].pool, work->check.reports.v[i].label))
			MS_REMOVE(work, check.reports, &work->check.reports.v[i]);
	if (json_array_size(named) == 0)
		work->check.pools.n = 0;
}

/** From now on others see that it runs. */
static int
begin(struct check *check, const json_t *req, struct answer *a)
{
	struct server *srv = check->srv;
	struct ms_db  *work;
	json_t        *one;
	size_t         i;
	int            rc = 0;

	pthread_mutex_lock(&srv->lock);
	work = working_copy(srv);
	if (work == NULL)
		rc = -DER_NOMEM;
	json_array_foreach(check->pools, i, one)
		if (rc == 0 && !check->orphans &&
		    (!json_is_string(one) || ms_db_pool(srv->db->now, json_string_value(one)) == NULL))
			rc = answer_fail(a, -DER_NONEXIST, "pool %s: no such pool; --find-orphans looks for it on engines",
					 json_string_value(one));
	if (rc == 0 && srv->checking)
		rc = answer_fail(a, -DER_BUSY, "a check is in progress; see `dmg check query`");
	check->policies = state_of(srv)->policies;
	if (rc == 0)
		rc = policies_merge(&check->policies, json_object_get(req, "policies"), a);
	if (rc == 0) {
		srv->checking = true;
		srv->check_stops = false;
		forget_reports(work, json_is_true(json_object_get(req, "reset")) ? NULL : check->pools);
		work->check.last = check->policies;
		work->check.start_time = time_text(work);
		work->check.status = MS_CHECK_RUNNING;
		work->check.phase = MS_PHASE_POOL_LIST;
	}
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

static void
set_progress(struct server *srv, const struct ms_pool *rec, enum ms_check_progress progress)
{
	struct ms_db *work;

	pthread_mutex_lock(&srv->lock);
	work = working_copy(srv);
	if (work != NULL) {
		for (size_t i = work->check.pools.n; i-- > 0;)
			if (strcmp(work->check.pools.v[i].uuid, rec->uuid) == 0)
				MS_REMOVE(work, check.pools, &work->check.pools.v[i]);
		MS_ADD(work, check.pools, .uuid = copy_text(work, rec->uuid), .label = copy_text(work, rec->label),
		       .start_time = time_text(work), .progress = progress, .rank_nr = (uint32_t)rec->ranks.n);
	}
	pthread_mutex_unlock(&srv->lock);
}

static bool
goes_on(const struct check *check)
{
	bool stops;

	pthread_mutex_lock(&check->srv->lock);
	stops = check->srv->check_stops || check->srv->quit;
	pthread_mutex_unlock(&check->srv->lock);
	return !stops && !(check->failed && check->failout);
}

static void
check_all(struct check *check)
{
	const struct ms_db *db;

	check->parts = check_parts(check->srv, NULL, NULL);
	if (json_array_size(check->pools) == 0 || check->orphans)
		check_orphans(check);
	pthread_mutex_lock(&check->srv->lock);
	db = ms_db_hold(check->srv->db->now);
	if (working_copy(check->srv) != NULL)
		check->srv->check_draft->check.phase = MS_PHASE_POOL_MBS;
	pthread_mutex_unlock(&check->srv->lock);
	MS_EACH(rec, db->pools) {
		if (!goes_on(check))
			break;
		if (!is_named(check->pools, rec->uuid, rec->label) || rec->state == MS_POOL_CREATING)
			continue;
		set_progress(check->srv, rec, MS_POOL_CHECKING);
		set_progress(check->srv, rec, check_pool(check, rec) ? MS_POOL_CHECKED : MS_POOL_UNCHECKED);
	}
	ms_db_release(db);
}

static int
end(struct check *check, struct answer *a)
{
	struct server *srv = check->srv;
	struct ms_db  *work;
	int            rc;

	pthread_mutex_lock(&srv->lock);
	work = working_copy(srv);
	if (work != NULL && srv->check_stops) {
		work->check.status = MS_CHECK_STOPPED;
	} else if (work != NULL) {
		work->check.status = check->failed && check->failout ? MS_CHECK_FAILED : MS_CHECK_COMPLETED;
		work->check.phase = MS_PHASE_DONE;
	}
	srv->checking = false;
	rc = save(srv, a);
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

int
method_check_start(struct server *srv, json_t *req, struct answer *a)
{
	struct check check = {.srv = srv,
			      .pools = json_object_get(req, "pools"),
			      .dry_run = json_is_true(json_object_get(req, "dry_run")),
			      .failout = json_is_true(json_object_get(req, "failout")),
			      .automatic = json_is_true(json_object_get(req, "auto")),
			      .orphans = json_is_true(json_object_get(req, "find_orphans"))};
	int          rc = need_enabled(srv, a);

	if (rc != 0)
		return rc;
	rc = begin(&check, req, a);
	if (rc == 0) {
		check_all(&check);
		rc = end(&check, a);
	}
	json_decref(check.parts);
	return rc;
}

int
method_check_stop(struct server *srv, json_t *req, struct answer *a)
{
	int rc = need_enabled(srv, a);

	pthread_mutex_lock(&srv->lock);
	srv->check_stops = srv->checking;
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

/** Returns a state that has only the checker's part, and outlasts the lock. NULL: no memory. Without the lock. */
static const struct ms_db *
copy_state(struct server *srv)
{
	const struct ms_db *copy;
	struct ms_check     state;
	json_t             *encoded;

	pthread_mutex_lock(&srv->lock);
	state = *state_of(srv);
	if (state.status == MS_CHECK_RUNNING && !srv->checking) /* the server ended meanwhile */
		state.status = MS_CHECK_STOPPED;
	encoded = ms_check_encode(&state);
	pthread_mutex_unlock(&srv->lock);
	copy = ms_db_of_list("check", encoded);
	json_decref(encoded);
	return copy;
}

int
method_check_query(struct server *srv, json_t *req, struct answer *a)
{
	const json_t       *named = json_object_get(req, "pools");
	const struct ms_db *db = copy_state(srv);

	if (db == NULL)
		return -DER_NOMEM;
	a->response = json_pack("{s:s, s:s, s:s, s:I, s:{}, s:[]}", "status", ms_check_status_name(db->check.status), "scan_phase",
				ms_check_phase_name(db->check.phase), "start_time", db->check.start_time, "leader",
				(json_int_t)leader_of(srv), "pools", "reports");
	MS_EACH(report, db->check.reports)
		if (is_named(named, report->pool, report->label))
			json_array_append(json_object_get(a->response, "reports"), report->stored);
	MS_EACH(pool, db->check.pools)
		if (is_named(named, pool->uuid, pool->label))
			json_object_set(json_object_get(a->response, "pools"), pool->uuid, pool->stored);
	ms_db_release(db);
	return 0;
}

/* ---- repairing what was asked about ---- */

static const struct ms_check_report *
find_report(const struct ms_db *db, uint64_t seq)
{
	MS_EACH(report, db->check.reports)
		if (report->seq == seq)
			return report;
	return NULL;
}

static int
resolve_report(struct server *srv, uint64_t seq, enum check_action action, struct answer *a)
{
	struct ms_check_report *report = NULL;
	int                     rc;

	pthread_mutex_lock(&srv->lock);
	if (working_copy(srv) != NULL)
		report = ms_db_edit(srv->check_draft, find_report(srv->check_draft, seq));
	if (report != NULL) {
		report->action = action;
		report->result = 0;
		set_choices(srv->check_draft, report);
	}
	rc = save(srv, a);
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

static int
repair_as_chosen(struct server *srv, const struct ms_db *db, uint64_t seq, size_t choice, struct answer *a)
{
	const struct ms_check_report *report = find_report(db, seq);
	struct answer                 step = {0}; /* only the last change may store a receipt */
	int                           rc;

	if (report == NULL)
		return answer_fail(a, -DER_NONEXIST, "there is no report 0x%llx; see `dmg check query`", (unsigned long long)seq);
	if (report->action != CHECK_INTERACT)
		return answer_fail(a, -DER_ALREADY, "report 0x%llx is already resolved", (unsigned long long)seq);
	if (choice >= report->choices.n)
		return answer_fail(a, -DER_INVAL, "report 0x%llx has the repair options 0 to %zu, not %zu", (unsigned long long)seq,
				   report->choices.n - 1, choice);
	rc = check_repair(srv, report, report->choices.v[choice], &step);
	return rc != 0 ? answer_fail(a, rc, "%s", step.error) : resolve_report(srv, seq, report->choices.v[choice], a);
}

int
method_check_repair(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db *db = copy_state(srv);
	int                 rc = db != NULL ? need_enabled(srv, a) : -DER_NOMEM;

	if (rc == 0)
		rc = repair_as_chosen(srv, db, db_int(req, "seq"), (size_t)db_int(req, "choice"), a);
	ms_db_release(db);
	return rc;
}
