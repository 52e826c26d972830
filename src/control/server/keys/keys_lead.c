/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The thread that brings all hosts in line with the records of keys. On the leader, each pass offers the list and the secrets to
 * the hosts that lack them, records the keys that hosts report, and takes the next step of a rotation once all hosts in service
 * have confirmed the last one. Confirmations are only in memory, so a new leader asks every host again.
 */
#include <daos_errno.h>
#include <string.h>

#include "control/server/keys/keys_int.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/sysdb/server_lead.h"
#include "platform/platform.h"

#define CONNECT_MS 2000
#define CALL_MS    15000
#define RETRY_NS   (3 * NSEC_PER_SEC)
#define NEVER      UINT64_MAX
/** Agents and the console keep a ticket for 5 s. A program that takes longer to renew its own is delayed, but does not fail. */
#define RENEWAL_NS (8 * NSEC_PER_SEC)

struct keeper {
	struct server *srv;
	uint64_t       term;
	json_t        *content;   /**< of the offer that `confirmed` refers to */
	json_t        *confirmed; /**< {UUID of a member: its incarnation when its host confirmed} */
	uint64_t       drop_ns;   /**< when the former secrets may be dropped; 0: not all hosts use the new one */
};

/* ---- changes ---- */

struct bound_edit {
	const char *authority;
	ms_edit_t   edit;
	void       *arg;
};

static int
run_bound(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct bound_edit *bound = arg;
	json_t                  *before;
	int                      rc;

	ms_trust_bind(draft, bound->authority);
	before = server_keys_servers(draft);
	rc = bound->edit(draft, bound->arg, a) ?: keys_endorse_new(draft, before, a);
	json_decref(before);
	return rc;
}

int
keys_change(struct server *srv, ms_edit_t edit, void *arg, struct answer *a)
{
	char why[CTL_WHY_BYTES];
	int  rc;

	if (srv->keys == NULL)
		return answer_fail(a, -DER_NOTSUPPORTED, "this system has no certificates");
	rc = server_change(srv, run_bound, &(struct bound_edit){srv->keys->authority, edit, arg}, a);
	if (rc == 0)
		(void)keys_adopt_db(srv, why); /* the next offer to this host repeats a failed write, and reports it */
	return rc;
}

struct news {
	json_t *used;
	json_t *reports; /**< {UUID of a member: the answer of its host} */
};

/** Keys that are in use enter the list before a departure closes it. */
static int
record_news(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct news *news = arg;
	const char        *id;
	json_t            *each;

	ms_trust_record_calls(draft, news->used, keys_date());
	ms_trust_add_holders(draft);
	json_object_foreach(news->reports, id, each)
		ms_trust_report(draft, &(struct ms_holder){.uuid = id,
							   .host = db_str(each, "host"),
							   .addr = db_str(each, "addr"),
							   .server = db_str(each, "server"),
							   .admin = db_str(each, "admin"),
							   .agent = db_str(each, "agent"),
							   .issues = json_is_true(json_object_get(each, "issues"))});
	ms_trust_settle(draft);
	return 0;
}

static int
record(struct keeper *k, json_t *reports, struct answer *a)
{
	struct server *srv = k->srv;
	struct news    news = {.reports = reports};
	int            rc;

	pthread_mutex_lock(&srv->keys->lock);
	news.used = srv->keys->used; /* after a failure, the next call of such a key notes it again */
	srv->keys->used = json_object();
	pthread_mutex_unlock(&srv->keys->lock);
	rc = keys_change(srv, record_news, &news, a);
	json_decref(news.used);
	return rc;
}

/* ---- offers ---- */

static bool
is_closing(struct server_keys *keys)
{
	bool closing;

	pthread_mutex_lock(&keys->lock);
	closing = keys->closing;
	pthread_mutex_unlock(&keys->lock);
	return closing;
}

/** Sends @offer, which may be NULL, and takes what the host has that is newer. The caller frees a->response. */
static int
exchange(struct server *srv, const char *addr, json_t *offer, struct answer *a)
{
	json_t          *req = json_pack("{s:O*}", "offer", offer);
	struct ctl_http *http;
	int              rc;

	if (req == NULL || is_closing(srv->keys)) {
		rc = answer_fail(a, -DER_CANCELED, "it was not asked");
	} else if (strcmp(addr, srv->addr) == 0) {
		rc = method_host_keys(srv, req, a);
	} else if ((rc = ctl_http_open(&srv->cfg->transport_config, 0, &http, a->error, sizeof(a->error))) == 0) {
		ctl_http_set_timeout(http, CONNECT_MS, CALL_MS);
		rc = ctl_http_call(http, addr, CTL_PORT_DEFAULT, "host/keys", req, &a->response, a->error, sizeof(a->error));
		ctl_http_close(http);
	}
	json_decref(req);
	if (rc == -DER_NONEXIST)
		return answer_fail(a, rc, "it runs an earlier release, and needs an upgrade");
	return rc != 0 ? rc : server_keys_take(srv, json_object_get(a->response, "offer"), a->error);
}

static bool
has_confirmed(const struct keeper *k, const struct ms_member *member)
{
	return json_object_get(k->confirmed, member->uuid) != NULL && db_int(k->confirmed, member->uuid) == member->incarnation;
}

static bool
has_engine(const json_t *report, const char *uuid)
{
	json_t *engine;
	size_t  i;

	json_array_foreach(json_object_get(report, "engines"), i, engine)
		if (json_is_string(engine) && strcmp(json_string_value(engine), uuid) == 0)
			return true;
	return false;
}

static void
offer_to_host(struct keeper *k, const struct ms_db *db, const char *addr, json_t *offer, json_t *reports, json_t *failures)
{
	struct answer a = {0};
	int           rc = exchange(k->srv, addr, offer, &a);

	MS_EACH(member, db->members) {
		if (rc != 0 || strcmp(member->addr, addr) != 0)
			continue;
		if (has_engine(a.response, member->uuid))
			json_object_set(reports, member->uuid, a.response);
		else if (ms_member_serves(member))
			rc = answer_fail(&a, -DER_MISMATCH, "the server at this address does not have rank %u", member->rank);
		if (rc == 0)
			json_object_set_new(k->confirmed, member->uuid, json_integer((json_int_t)member->incarnation));
	}
	if (rc != 0)
		json_object_set_new(failures, addr, json_string(a.error));
	json_decref(a.response);
}

/** Returns the present offer, and forgets the confirmations of another. It always has a list, which can replace one in force. */
static json_t *
renew_offer(struct keeper *k, bool *ret_is_new)
{
	json_t             *offer = server_keys_offer(k->srv);
	const struct ms_db *list = keys_list_get(k->srv->keys);
	json_t *content = json_pack("[O?, s]", json_object_get(json_object_get(offer, "list"), "trust"), db_str(offer, "secrets"));

	*ret_is_new = !json_equal(content, k->content);
	if (*ret_is_new)
		json_object_clear(k->confirmed);
	json_decref(k->content);
	k->content = content;
	if (offer == NULL && list != NULL && !ms_trust_is_in_force(list))
		offer = json_pack("{s:O}", "list", list->stored);
	ms_db_release(list);
	return offer;
}

/** Errors: AGAIN the offer has changed meanwhile | those of a change */
static int
offer_to_all(struct keeper *k, json_t *failures, struct answer *a)
{
	const struct ms_db *db = server_db_get(k->srv);
	bool                is_new;
	json_t             *offer = renew_offer(k, &is_new), *reports = json_object();
	int                 rc = offer != NULL ? 0 : answer_fail(a, -DER_NOMEM, "out of memory");

	MS_EACH(member, db->members)
		if (rc == 0 && !has_confirmed(k, member) && json_object_get(failures, member->addr) == NULL)
			offer_to_host(k, db, member->addr, offer, reports, failures);
	if (rc == 0)
		rc = record(k, reports, a);
	if (rc != 0)
		json_object_clear(k->confirmed);
	json_decref(renew_offer(k, &is_new));
	json_decref(reports);
	json_decref(offer);
	ms_db_release(db);
	return rc == 0 && is_new ? -DER_AGAIN : rc;
}

/* ---- the rotation ---- */

struct step {
	const struct keeper *keeper;
	enum ms_rotation     rotation;
	uint32_t             generation;
};

/** A rank that is out of service gets the secrets in the reply to its join. */
static bool
all_have_confirmed(const struct keeper *k, const struct ms_db *db)
{
	MS_EACH(member, db->members)
		if (ms_member_serves(member) && !has_confirmed(k, member))
			return false;
	return ms_trust_unreported(db) == NULL && json_equal(db->trust.stored, json_array_get(k->content, 0));
}

static int
record_step(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct step *step = arg;

	if (!all_have_confirmed(step->keeper, draft))
		return -DER_AGAIN;
	draft->trust.rotation = step->rotation;
	draft->trust.generation = step->generation;
	return 0;
}

/**
 * The database gets the generation before any file does, so no two leaders use one number. If this leader then fails, no host has
 * that generation, and the rotation begins again. Errors: AGAIN the next pass is due at once
 */
static int
take_step(struct keeper *k, const struct ms_db *db, struct answer *a)
{
	struct na_secrets secrets = keys_secrets_get(k->srv);
	enum ms_rotation  last = secrets.generation == db->trust.generation ? db->trust.rotation : MS_ROTATION_DUE;
	struct step       step = {.keeper = k, .generation = MAX_OF(MAX_OF(secrets.generation, db->trust.generation), 1u)};
	uint8_t           fresh[NA_KEY_BYTES];
	int               rc;

	if (last == MS_ROTATION_USE && k->drop_ns == 0)
		k->drop_ns = plat_now_ns() + RENEWAL_NS;
	if (last == MS_ROTATION_USE && plat_now_ns() < k->drop_ns)
		return 0;
	k->drop_ns = 0;
	rc = keys_secrets_store(k->srv, &secrets, a->error); /* a file that cannot be written must not use up generations */
	if (rc == 0)
		rc = na_random(fresh, sizeof(fresh));
	if (rc != 0)
		return rc;
	step.rotation = ms_rotation_next(last, &secrets, fresh);
	step.generation += step.rotation != MS_ROTATION_NONE;
	secrets.generation = step.generation;
	rc = keys_change(k->srv, record_step, &step, a);
	if (rc == 0 && step.rotation != MS_ROTATION_NONE)
		rc = keys_secrets_store(k->srv, &secrets, a->error);
	else if (rc == 0 && last == MS_ROTATION_DROP)
		server_event(k->srv, &(struct server_event){"fabric_key_rotated", SEVERITY_NOTICE},
			     "all engines in service have a new secret, and refuse the former ones");
	return rc != 0 ? rc : -DER_AGAIN;
}

/* ---- the thread ---- */

/** During an import, the addresses of the members are those of former hosts. */
static bool
has_hosts(const struct ms_db *db)
{
	MS_EACH(member, db->members)
		if (member->awaited)
			return false;
	return db->members.n > 0;
}

/** If all hosts have an older key file than the database names, it came from a backup, and a removed host may have it too. */
static bool
needs_step(struct server *srv, const struct ms_db *db)
{
	return db->trust.rotation != MS_ROTATION_NONE ||
	       (srv->secrets.level != NA_SECURE_NONE && keys_secrets_get(srv).generation < db->trust.generation);
}

/** Returns when the next pass is due. */
static uint64_t
lead(struct keeper *k)
{
	struct server      *srv = k->srv;
	uint64_t            term = __atomic_load_n(&srv->lead_term, __ATOMIC_ACQUIRE), due_ns = NEVER;
	const struct ms_db *db = server_db_get(srv);
	json_t             *failures = json_object();
	struct answer       a = {0};
	bool                acts = has_hosts(db);
	int                 rc;

	ms_db_release(db);
	if (term != k->term) {
		json_object_clear(k->confirmed);
		k->drop_ns = 0;
	}
	k->term = term;
	(void)keys_adopt_db(srv, a.error);
	rc = acts ? offer_to_all(k, failures, &a) : 0;
	db = server_db_get(srv);
	if (rc == 0 && acts && needs_step(srv, db) && all_have_confirmed(k, db))
		rc = take_step(k, db, &a);
	if (rc != 0 && rc != -DER_AGAIN && rc != -DER_NOTLEADER)
		json_object_set_new(failures, srv->addr, json_string(a.error));
	if (rc != 0 || db->trust.rotation != MS_ROTATION_NONE ||
	    (json_object_size(failures) > 0 && (ms_trust_is_in_force(db) || ms_trust_unreported(db) != NULL)))
		due_ns = plat_now_ns() + RETRY_NS;
	if (k->drop_ns > plat_now_ns())
		due_ns = MIN_OF(due_ns, k->drop_ns);
	ms_db_release(db);
	pthread_mutex_lock(&srv->keys->lock);
	json_decref(srv->keys->failures);
	srv->keys->failures = failures;
	pthread_mutex_unlock(&srv->keys->lock);
	return rc == -DER_AGAIN ? 0 : due_ns;
}

static bool
ask_for_list(struct server *srv, const char *addr)
{
	struct answer a = {0};
	int           rc = exchange(srv, addr, NULL, &a);

	json_decref(a.response);
	return rc == 0;
}

/**
 * A host that was off may not know the present leader's key. The hosts that it does know have a newer list, but may all be gone.
 * So it first calls the unknown callers back. Such a call is sent only if a known key leads to the caller's.
 */
static void
ask_other_hosts(struct server *srv)
{
	const struct ms_db *list = keys_list_get(srv->keys);
	size_t              nr = list->trust.holders.n, first = plat_random() % MAX_OF(nr, 1u);
	json_t             *strangers, *unused;
	const char         *addr;
	bool                has_list = false;

	pthread_mutex_lock(&srv->keys->lock);
	strangers = srv->keys->strangers;
	srv->keys->strangers = json_object();
	pthread_mutex_unlock(&srv->keys->lock);
	json_object_foreach(strangers, addr, unused)
		has_list |= strcmp(addr, srv->addr) != 0 && ask_for_list(srv, addr);
	for (size_t i = 0; i < nr && i < SERVER_REPLICAS_MAX && !has_list; i++)
		(void)ask_for_list(srv, list->trust.holders.v[(first + i) % nr].addr);
	json_decref(strangers);
	ms_db_release(list);
}

/** With keys->lock. */
static void
sleep_until(struct server_keys *keys, uint64_t due_ns)
{
	uint64_t        now_ns = plat_now_ns(), ns = due_ns - MIN_OF(due_ns, now_ns);
	struct timespec at;

	if (due_ns == NEVER) {
		pthread_cond_wait(&keys->wake, &keys->lock);
		return;
	}
	clock_gettime(CLOCK_MONOTONIC, &at);
	ns += (uint64_t)at.tv_nsec;
	at = (struct timespec){.tv_sec = at.tv_sec + (time_t)(ns / NSEC_PER_SEC), .tv_nsec = (long)(ns % NSEC_PER_SEC)};
	pthread_cond_clockwait(&keys->wake, &keys->lock, CLOCK_MONOTONIC, &at);
}

static void
keeper_thread(void *arg)
{
	struct keeper       k = {.srv = arg, .confirmed = json_object()};
	struct server_keys *keys = k.srv->keys;
	uint64_t            due_ns = NEVER, may_ask_ns = 0;

	pthread_mutex_lock(&keys->lock);
	while (!keys->closing) {
		uint64_t wanted = keys->wanted;
		bool     asks = keys->met_stranger && plat_now_ns() >= may_ask_ns;

		if (wanted == keys->done && plat_now_ns() < due_ns && !asks) {
			sleep_until(keys, MIN_OF(due_ns, keys->met_stranger ? may_ask_ns : NEVER));
			continue;
		}
		keys->met_stranger &= !asks;
		if (keys->asks_all)
			json_object_clear(k.confirmed);
		keys->asks_all = false;
		pthread_mutex_unlock(&keys->lock);
		due_ns = NEVER;
		if (server_ms_in_office(k.srv))
			due_ns = lead(&k);
		else if (asks)
			ask_other_hosts(k.srv);
		if (asks)
			may_ask_ns = plat_now_ns() + RETRY_NS;
		pthread_mutex_lock(&keys->lock);
		keys->done = wanted;
		pthread_cond_broadcast(&keys->wake);
	}
	pthread_mutex_unlock(&keys->lock);
	json_decref(k.content);
	json_decref(k.confirmed);
}

void
server_keys_wake(struct server *srv)
{
	if (srv->keys == NULL)
		return;
	pthread_mutex_lock(&srv->keys->lock);
	srv->keys->wanted++;
	pthread_cond_broadcast(&srv->keys->wake);
	pthread_mutex_unlock(&srv->keys->lock);
}

void
keys_await_hosts(struct server *srv, bool asks_all)
{
	struct server_keys *keys = srv->keys;
	uint64_t            wanted;

	pthread_mutex_lock(&keys->lock);
	wanted = ++keys->wanted;
	keys->asks_all |= asks_all;
	pthread_cond_broadcast(&keys->wake);
	while (keys->done < wanted && !keys->closing && (asks_all || (keys->list != NULL && ms_trust_is_in_force(keys->list))))
		pthread_cond_wait(&keys->wake, &keys->lock);
	pthread_mutex_unlock(&keys->lock);
}

int
server_keys_start(struct server *srv)
{
	return srv->keys != NULL ? plat_thread_create("keys", keeper_thread, srv, &srv->keys->thread) : 0;
}

void
server_keys_stop(struct server *srv)
{
	if (srv->keys == NULL)
		return;
	pthread_mutex_lock(&srv->keys->lock);
	srv->keys->closing = true;
	pthread_cond_broadcast(&srv->keys->wake);
	pthread_mutex_unlock(&srv->keys->lock);
	if (srv->keys->thread != NULL)
		plat_thread_join(srv->keys->thread);
}

/* ---- progress ---- */

/** Returns why the work cannot advance, or NULL. */
static json_t *
obstacle(struct server *srv, const struct ms_db *db, const json_t *failures)
{
	const struct ms_member *unreported = ms_trust_unreported(db);

	if (!has_hosts(db))
		return json_string("not all hosts have joined or have been imported");
	if (json_object_get(failures, srv->addr) != NULL)
		return json_sprintf("%s has failed: %s", srv->addr, db_str(failures, srv->addr));
	MS_EACH(member, db->members)
		if (ms_member_serves(member) && json_object_get(failures, member->addr) != NULL)
			return json_sprintf("the host of rank %u has not confirmed: %s", member->rank,
					    db_str(failures, member->addr));
	if (unreported != NULL && !ms_member_serves(unreported))
		return json_sprintf("rank %u has not joined with this release, so its keys are unknown", unreported->rank);
	return NULL;
}

json_t *
server_keys_progress(struct server *srv)
{
	const struct ms_db *db;
	const char         *work = "";
	json_t             *failures, *progress;

	if (srv->keys == NULL)
		return NULL;
	db = server_db_get(srv);
	pthread_mutex_lock(&srv->keys->lock);
	failures = json_deep_copy(srv->keys->failures);
	pthread_mutex_unlock(&srv->keys->lock);
	if (ms_trust_departed(db) != NULL)
		work = "the keys of a former host are being revoked";
	else if (db->trust.rotation != MS_ROTATION_NONE)
		work = "the secret of the engines is being replaced";
	progress =
		json_pack("{s:s, s:o*, s:O*, s:O*}", "waits_for", work, "blocked",
			  work[0] != '\0' ? obstacle(srv, db, failures) : NULL, "failures",
			  ms_trust_is_in_force(db) ? failures : NULL, "exposures", json_object_get(db->trust.stored, "exposures"));
	json_decref(failures);
	ms_db_release(db);
	return progress;
}
