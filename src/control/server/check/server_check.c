/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The checker: its methods, policies and reports. */
#include <daos_errno.h>
#include <stdarg.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "control/server/check/server_check.h"
#include "control/server/sysdb/server_change.h"

/* ---- state ---- */

/** Returns a working copy, because a scan stores its many reports only at its end. With the lock. */
static json_t *
state_of(struct server *srv)
{
	if (srv->check_state == NULL && srv->db->now->check != NULL)
		srv->check_state = json_deep_copy(srv->db->now->check);
	else if (srv->check_state == NULL)
		srv->check_state = json_pack("{s:b, s:s, s:s, s:I, s:{}, s:{}, s:{}, s:[]}", "enabled", 0, "status", "INIT",
					     "phase", "PREPARE", "seq", (json_int_t)0, "policies", "last", "pools", "reports");
	return srv->check_state;
}

static void
set_text(json_t *obj, const char *key, const char *text)
{
	json_object_set_new(obj, key, json_string(text));
}

static json_t *
time_text(void)
{
	time_t    now = time(NULL);
	struct tm tm;
	char      text[40] = "";

	if (gmtime_r(&now, &tm) != NULL)
		strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S.000+00:00", &tm);
	return json_string(text);
}

static int
store_state(struct ms_db *draft, void *state, struct answer *a)
{
	draft->check = state;
	return state != NULL ? 0 : -DER_NOMEM;
}

/** Stores the working copy. After a failure its changes are gone. With the lock. */
static int
save(struct server *srv, struct answer *a)
{
	int rc = server_change_locked(srv, store_state, state_of(srv), a);

	json_decref(srv->check_state);
	srv->check_state = NULL;
	return rc;
}

static int
need_enabled(struct server *srv, struct answer *a)
{
	bool enabled;

	pthread_mutex_lock(&srv->lock);
	enabled = json_is_true(json_object_get(state_of(srv), "enabled"));
	pthread_mutex_unlock(&srv->lock);
	return enabled ? 0 : answer_fail(a, -DER_UNINIT, "the system checker is not enabled: run `dmg check enable` first");
}

/* ---- on and off ---- */

static int
set_enabled(struct server *srv, bool enabled, struct answer *a)
{
	json_t *state;
	int     rc;

	pthread_mutex_lock(&srv->lock);
	state = state_of(srv);
	if (json_is_true(json_object_get(state, "enabled")) == enabled) {
		rc = answer_fail(a, -DER_ALREADY, "the system checker is already %s", enabled ? "enabled" : "disabled");
	} else {
		json_object_set_new(state, "enabled", json_boolean(enabled));
		rc = save(srv, a);
	}
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

/** Engines that were stopped are started: they have to tell what they have. */
int
method_check_enable(struct server *srv, json_t *req, struct answer *a)
{
	json_t *ask = json_pack("{s:s, s:s}", "ranks", "", "hosts", "");
	int     rc = set_enabled(srv, true, a);

	if (rc == 0)
		rc = method_system_start(srv, ask, a);
	json_decref(ask);
	return rc;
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

/** Into {class: action}; what is wrong is named. */
static int
policies_merge(json_t *into, const json_t *given, struct answer *a)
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
		set_text(into, check_class_name(class), check_action_name(action));
	}
	return 0;
}

int
method_check_set_policy(struct server *srv, json_t *req, struct answer *a)
{
	json_t     *given = json_object_get(req, "policies"), *merged;
	const char *all = db_str(req, "all");
	size_t      i;
	int         rc;

	pthread_mutex_lock(&srv->lock);
	merged = json_deep_copy(json_object_get(state_of(srv), "policies"));
	rc = policies_merge(merged, given, a);
	for (i = 1; i < CHECK_CLASS_END && all[0] != '\0'; i++)
		set_text(merged, check_class_name(i), all);
	if (rc == 0) {
		json_object_set(state_of(srv), "policies", merged);
		rc = save(srv, a);
	}
	pthread_mutex_unlock(&srv->lock);
	json_decref(merged);
	return rc;
}

int
method_check_get_policy(struct server *srv, json_t *req, struct answer *a)
{
	const json_t *classes = json_object_get(req, "classes");
	json_t       *list = json_array(), *policies, *one;
	size_t        i;
	int           rc = 0;

	json_array_foreach(classes, i, one)
		if (!json_is_string(one) || check_class_parse(json_string_value(one)) == 0)
			rc = answer_fail(a, -DER_INVAL, "%s: no such class of inconsistency", text_at(classes, i));
	pthread_mutex_lock(&srv->lock);
	policies = json_object_get(state_of(srv), json_is_true(json_object_get(req, "last")) ? "last" : "policies");
	for (i = 1; i < CHECK_CLASS_END; i++) {
		const char *action = db_str(policies, check_class_name(i));
		bool        wanted = json_array_size(classes) == 0;
		size_t      k;

		for (k = 0; k < json_array_size(classes); k++)
			wanted |= check_class_parse(text_at(classes, k)) == i;
		if (wanted)
			json_array_append_new(list,
					      json_sprintf("%s:%s", check_class_name(i), action[0] != '\0' ? action : "DEFAULT"));
	}
	pthread_mutex_unlock(&srv->lock);
	a->response = json_pack("{s:s, s:o}", "checker_flags", "none", "policies", list);
	return rc;
}

/* ---- reports ---- */

/** What the policy says: a choice of the class, or CHECK_INTERACT. */
static enum check_action
decide(const struct check *check, const struct check_found *found)
{
	enum check_action action = check_action_parse(db_str(check->policies, check_class_name(found->class)));

	if (action == CHECK_DEFAULT || action == CHECK_ACTION_END)
		action = found->instead != CHECK_DEFAULT ? found->instead : check_choice(found->class, 0)->action;
	return action == CHECK_INTERACT && check->automatic ? CHECK_IGNORE : action;
}

/** The ways to repair it, the one that was taken, or all to choose from. */
static void
add_choices(json_t *report, enum check_class class, enum check_action action)
{
	json_t                    *numbers = json_array(), *details = json_array(), *msgs = json_array();
	const struct check_choice *choice;
	size_t                     i;

	for (i = 0; (choice = check_choice(class, i)) != NULL; i++) {
		if (choice->action == CHECK_INTERACT || (action != CHECK_INTERACT && choice->action != action))
			continue;
		json_array_append_new(numbers, json_integer(choice->action));
		json_array_append_new(details, json_string(choice->text));
		json_array_append_new(msgs, json_string(choice->text));
	}
	json_object_set_new(report, "act_choices", numbers);
	json_object_set_new(report, "act_details", details);
	json_object_set_new(report, "act_msgs", msgs);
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

/** With the next number. @report taken. With the lock. */
static void
keep_report(struct server *srv, json_t *report)
{
	json_t *state = state_of(srv);

	json_object_set_new(state, "seq", json_integer((json_int_t)db_int(state, "seq") + 1));
	json_object_set(report, "seq", json_object_get(state, "seq"));
	json_array_append_new(json_object_get(state, "reports"), report);
}

int
check_report_add(struct server *srv, json_t *report, struct answer *a)
{
	int rc;

	if (json_object_get(report, "timestamp") == NULL)
		json_object_set_new(report, "timestamp", time_text());
	if (json_object_get(report, "action") == NULL)
		json_object_set_new(report, "action", json_integer(CHECK_INTERACT));
	if (!json_is_array(json_object_get(report, "act_choices")) || !json_is_array(json_object_get(report, "act_msgs")))
		add_choices(report, (enum check_class)db_int(report, "class"), (enum check_action)db_int(report, "action"));
	pthread_mutex_lock(&srv->lock);
	keep_report(srv, report);
	rc = save(srv, a);
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

static bool
is_reported_by(const struct check_found *found, const json_t *report)
{
	return found->class == db_int(report, "class") && strcmp(found->pool, db_str(report, "pool_uuid")) == 0 &&
	       (found->rank == NO_RANK || found->rank == db_int(report, "rank")) &&
	       (found->cont == NULL || strcmp(found->cont, db_str(report, "cont_uuid")) == 0);
}

void
check_report(struct check *check, const struct check_found *found, const char *fmt, ...)
{
	struct server    *srv = check->srv;
	enum check_action action = decide(check, found);
	struct answer     a = {0};
	char              msg[1024];
	json_t           *report;
	va_list           ap;
	int               rc = 0;

	if (check->sought != NULL) {
		check->is_found |= is_reported_by(found, check->sought);
		return;
	}
	va_start(ap, fmt);
	vsnprintf(msg, sizeof(msg), fmt, ap);
	va_end(ap);
	report = json_pack("{s:i, s:i, s:I, s:s, s:o}", "class", found->class, "action", action, "rank",
			   (json_int_t)(found->rank != NO_RANK ? found->rank : leader_of(srv)), "pool_uuid", found->pool,
			   "timestamp", time_text());
	if (found->label != NULL && found->label[0] != '\0')
		set_text(report, "pool_label", found->label);
	if (found->cont != NULL)
		set_text(report, "cont_uuid", found->cont);
	add_choices(report, found->class, action);
	if (action != CHECK_INTERACT && !check->dry_run)
		rc = check_repair(srv, report, action, &a);
	if (rc != 0)
		snprintf(msg + strlen(msg), sizeof(msg) - strlen(msg), "; it could not be repaired: %s",
			 a.error[0] ? a.error : d_errdesc(rc));
	check->failed |= rc != 0;
	set_text(report, "msg", msg);
	json_object_set_new(report, "result", json_integer(rc != 0 ? rc : check->dry_run));
	pthread_mutex_lock(&srv->lock);
	keep_report(srv, report);
	pthread_mutex_unlock(&srv->lock);
}

/* ---- a check ---- */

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

/** Forget earlier reports of the pools. With the lock. */
static void
forget_reports(json_t *state, const json_t *named)
{
	json_t *reports = json_object_get(state, "reports"), *report;
	size_t  i;

	for (i = json_array_size(reports); i-- > 0;) {
		report = json_array_get(reports, i);
		if (is_named(named, db_str(report, "pool_uuid"), db_str(report, "pool_label")))
			json_array_remove(reports, i);
	}
	if (json_array_size(named) == 0)
		json_object_clear(json_object_get(state, "pools"));
}

/** From now on others see that it runs. */
static int
begin(struct check *check, const json_t *req, struct answer *a)
{
	struct server *srv = check->srv;
	json_t        *state, *policies, *one;
	size_t         i;
	int            rc = 0;

	pthread_mutex_lock(&srv->lock);
	state = state_of(srv);
	json_array_foreach(check->pools, i, one)
		if (rc == 0 && !check->orphans &&
		    (!json_is_string(one) || ms_db_pool(srv->db->now, json_string_value(one)) == NULL))
			rc = answer_fail(a, -DER_NONEXIST, "pool %s: no such pool; --find-orphans looks for it on engines",
					 json_string_value(one));
	if (rc == 0 && srv->checking)
		rc = answer_fail(a, -DER_BUSY, "a check is in progress; see `dmg check query`");
	policies = json_deep_copy(json_object_get(state, "policies"));
	if (rc == 0)
		rc = policies_merge(policies, json_object_get(req, "policies"), a);
	if (rc == 0) {
		srv->checking = true;
		srv->check_stops = false;
		forget_reports(state, json_is_true(json_object_get(req, "reset")) ? NULL : check->pools);
		json_object_set(state, "last", policies);
		json_object_set_new(state, "start_time", time_text());
		set_text(state, "status", "RUNNING");
		set_text(state, "phase", "POOL_LIST");
	}
	pthread_mutex_unlock(&srv->lock);
	check->policies = policies;
	return rc;
}

static void
set_pool(struct server *srv, const struct ms_pool *rec, const char *status, const char *phase)
{
	json_t *pool = json_pack("{s:s, s:s, s:s, s:s, s:I, s:o, s:i, s:i}", "uuid", rec->uuid, "label", rec->label, "status",
				 status, "phase", phase, "rank_count", (json_int_t)rec->ranks.n, "start_time", time_text(),
				 "remaining", 0, "elapsed", 0);

	pthread_mutex_lock(&srv->lock);
	json_object_set_new(json_object_get(state_of(srv), "pools"), rec->uuid, pool);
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
	set_text(state_of(check->srv), "phase", "POOL_MBS");
	pthread_mutex_unlock(&check->srv->lock);
	MS_EACH(rec, db->pools) {
		if (!goes_on(check))
			break;
		if (!is_named(check->pools, rec->uuid, rec->label) || rec->state == MS_POOL_CREATING)
			continue;
		set_pool(check->srv, rec, "CPS_CHECKING", "CSP_POOL_MBS");
		if (check_pool(check, rec))
			set_pool(check->srv, rec, "CPS_CHECKED", "CSP_DONE");
		else
			set_pool(check->srv, rec, "CPS_UNCHECKED", "CSP_PREPARE");
	}
	ms_db_release(db);
}

static int
end(struct check *check, struct answer *a)
{
	struct server *srv = check->srv;
	json_t        *state;
	bool           stopped;
	int            rc;

	pthread_mutex_lock(&srv->lock);
	state = state_of(srv);
	stopped = srv->check_stops;
	set_text(state, "status", stopped ? "STOPPED" : check->failed && check->failout ? "FAILED"
											: "COMPLETED");
	if (!stopped)
		set_text(state, "phase", "DONE");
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
	json_decref((json_t *)check.policies);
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

int
method_check_query(struct server *srv, json_t *req, struct answer *a)
{
	const json_t *named = json_object_get(req, "pools");
	json_t       *state, *reports = json_array(), *pools = json_object(), *one;
	const char   *uuid, *status;
	uint32_t      leader = leader_of(srv);
	size_t        i;

	pthread_mutex_lock(&srv->lock);
	state = state_of(srv);
	json_array_foreach(json_object_get(state, "reports"), i, one)
		if (is_named(named, db_str(one, "pool_uuid"), db_str(one, "pool_label")))
			json_array_append_new(reports, json_deep_copy(one));
	json_object_foreach(json_object_get(state, "pools"), uuid, one)
		if (is_named(named, uuid, db_str(one, "label")))
			json_object_set_new(pools, uuid, json_deep_copy(one));
	status = db_str(state, "status");
	if (strcmp(status, "RUNNING") == 0 && !srv->checking) /* the server ended meanwhile */
		status = "STOPPED";
	a->response =
		json_pack("{s:s, s:s, s:s, s:I, s:o, s:o}", "status", status, "scan_phase", db_str(state, "phase"), "start_time",
			  db_str(state, "start_time"), "leader", (json_int_t)leader, "pools", pools, "reports", reports);
	pthread_mutex_unlock(&srv->lock);
	return 0;
}

/* ---- repairing what was asked about ---- */

/** A copy of the report; a message when there is none, or it is repaired. */
static json_t *
open_report(struct server *srv, uint64_t seq, struct answer *a)
{
	json_t *one, *found = NULL;
	size_t  i;

	pthread_mutex_lock(&srv->lock);
	json_array_foreach(json_object_get(state_of(srv), "reports"), i, one)
		if (db_int(one, "seq") == seq)
			found = json_deep_copy(one);
	pthread_mutex_unlock(&srv->lock);
	if (found == NULL) {
		answer_fail(a, -DER_NONEXIST, "there is no report 0x%llx; see `dmg check query`", (unsigned long long)seq);
	} else if (db_int(found, "action") != CHECK_INTERACT) {
		answer_fail(a, -DER_ALREADY, "report 0x%llx is already resolved", (unsigned long long)seq);
		json_decref(found);
		found = NULL;
	}
	return found;
}

int
method_check_repair(struct server *srv, json_t *req, struct answer *a)
{
	uint64_t          seq = db_int(req, "seq");
	size_t            nr = (size_t)db_int(req, "choice"), i;
	json_t           *report = NULL, *choices, *one;
	enum check_action action;
	int               rc = need_enabled(srv, a);

	if (rc == 0 && (report = open_report(srv, seq, a)) == NULL)
		rc = a->status;
	if (rc != 0)
		return rc;
	choices = json_object_get(report, "act_choices");
	if (nr >= json_array_size(choices)) {
		rc = answer_fail(a, -DER_INVAL, "report 0x%llx has the repair options 0 to %zu, not %zu", (unsigned long long)seq,
				 json_array_size(choices) - 1, nr);
		json_decref(report);
		return rc;
	}
	action = (enum check_action)json_integer_value(json_array_get(choices, nr));
	rc = check_repair(srv, report, action, a);
	json_object_set_new(report, "action", json_integer(action));
	json_object_set_new(report, "result", json_integer(0));
	add_choices(report, (enum check_class)db_int(report, "class"), action);
	pthread_mutex_lock(&srv->lock);
	json_array_foreach(json_object_get(state_of(srv), "reports"), i, one)
		if (rc == 0 && db_int(one, "seq") == seq)
			json_object_update(one, report);
	if (rc == 0)
		rc = save(srv, a);
	pthread_mutex_unlock(&srv->lock);
	json_decref(report);
	return rc;
}
