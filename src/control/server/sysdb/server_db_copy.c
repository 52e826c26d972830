/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_db_copy.h"

#include <daos_errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/common/ctl_dir.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_description.h"
#include "control/server/sysdb/server_fork.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/sysdb/server_log.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "control/server/sysdb/server_replica.h"
#include "control/server/sysdb/server_rewind.h"
#include "platform/platform.h"

#define ASKED_HOSTS_MAX 8 /* of a large system, before a start or a recovery */
#define CONNECT_MS      500
#define ASK_MS          1000
#define SEND_MS         3000
#define RETRY_NS        (10 * NSEC_PER_SEC)

/** The thread that sends copies. Its members are under the server's lock. */
struct server_db_copier {
	struct server      *srv;
	struct plat_thread *thread;
	pthread_cond_t      wake;
	json_t             *doc;              /**< the newest document that is to be sent */
	uint64_t            doc_nr, tried_nr; /**< count such documents, and those that all hosts were offered */
	uint64_t            stored_nr;        /**< the last one that all hosts have stored */
	bool                closing;
};

/** Requests of several threads replace the same file. */
static pthread_mutex_t copy_file_lock = PTHREAD_MUTEX_INITIALIZER;

bool
server_db_is_newer(const json_t *a, const json_t *b)
{
	if (a == NULL || b == NULL)
		return a != NULL;
	if (db_int(a, "recovered_at") != db_int(b, "recovered_at"))
		return db_int(a, "recovered_at") > db_int(b, "recovered_at");
	/* A summary of a document can lack the leaders, and is no fork for that reason. */
	if (json_object_get(a, SERVER_DB_LEADERS) != NULL && json_object_get(b, SERVER_DB_LEADERS) != NULL &&
	    (server_fork_wins(a, b) || server_fork_wins(b, a)))
		return server_fork_wins(a, b);
	if (db_int(a, "map_version") != db_int(b, "map_version"))
		return db_int(a, "map_version") > db_int(b, "map_version");
	return db_int(a, "serial") > db_int(b, "serial");
}

bool
server_db_overtakes(const json_t *a, const json_t *b)
{
	return strcmp(db_str(a, "uuid"), db_str(b, "uuid")) == 0 && server_db_is_newer(a, b);
}

/** Was @a recovered from the system of @b, later than @b? Answers of host/db-copy can stand for documents. */
static bool
supersedes(const json_t *a, const json_t *b)
{
	return strcmp(db_str(a, "uuid"), db_str(b, "uuid")) == 0 && db_int(a, "recovered_at") > db_int(b, "recovered_at");
}

/** Returns the newest document in the file @name of this host, or NULL if there is none that can be read. */
static json_t *
read_doc(const struct server_config *cfg, const char *name)
{
	struct server_log log;
	char              path[4200], errors[4600];
	json_t           *doc = NULL;
	int               rc;

	snprintf(path, sizeof(path), "%s/%s", server_db_dir(cfg), name);
	rc = server_log_read(&log, path, errors, sizeof(errors));
	if (rc == 0 || rc == -DER_UNINIT)
		doc = json_incref(server_log_newest(&log));
	server_log_free(&log);
	return doc;
}

json_t *
server_db_read_local(struct server *srv)
{
	return read_doc(srv->cfg, server_ms_is_here(srv) ? "daos_system.json" : SERVER_DB_COPY_NAME);
}

/** Returns {address: whether one of its engines serves} for the hosts of @doc. */
static json_t *
hosts_of(const json_t *doc)
{
	const struct ms_db *db = ms_db_of_list("members", json_object_get(doc, "members"));
	json_t             *hosts = json_object();

	if (db == NULL)
		return hosts;
	MS_EACH(member, db->members)
		if (!json_is_true(json_object_get(hosts, member->addr)))
			json_object_set_new(hosts, member->addr, json_boolean(ms_member_serves(member)));
	ms_db_release(db);
	return hosts;
}

/* ---- the host that keeps a copy ---- */

static int
store_copy(struct server *srv, json_t *doc, bool has_read_old, struct answer *a)
{
	char path[4200], aside[4300];
	int  rc;

	if (!server_db_is_doc(doc) || strcmp(db_str(doc, "system"), srv->cfg->name) != 0)
		return answer_fail(a, -DER_INVAL, "db-copy: db is not a database of system '%s'", srv->cfg->name);
	snprintf(path, sizeof(path), "%s/" SERVER_DB_COPY_NAME, server_db_dir(srv->cfg));
	snprintf(aside, sizeof(aside), "%s.unread", path);
	if (!has_read_old && rename(path, aside) == 0)
		server_say("WARNING: %s could not be read. It may be newer than its successor, so it was renamed to %s", path,
			   aside);
	rc = ctl_dirs_make(server_db_dir(srv->cfg), 0700) == 0 ? server_file_replace(path, doc) : -DER_NO_PERM;
	return rc == 0 ? 0 : answer_fail(a, rc, "%s cannot be written: %s", path, d_errdesc(rc));
}

int
method_db_copy(struct server *srv, json_t *req, struct answer *a)
{
	json_t            *sent = json_object_get(req, "db"), *own;
	struct replica_set set;
	int                rc = server_fork_learn(srv, sent);

	if (rc != 0)
		return answer_fail(a, rc, "db-copy: %s cannot save the changes that this database has lost", srv->addr);
	server_ms_hosts(srv, &set);
	pthread_mutex_lock(&copy_file_lock);
	own = server_db_read_local(srv);
	if (sent != NULL && !server_ms_is_here(srv) && !server_db_overtakes(own, sent))
		rc = store_copy(srv, sent, own != NULL, a);
	pthread_mutex_unlock(&copy_file_lock);
	if (rc == 0)
		a->response = json_pack("{s:s, s:I, s:o, s:b, s:o*}", "uuid", db_str(own, "uuid"), "recovered_at",
					(json_int_t)db_int(own, "recovered_at"), "replicas", replica_set_names(&set), "leads",
					server_leads(srv), SERVER_DB_REPLICA_SET, replica_set_encode(&set));
	if (sent != NULL)
		json_object_set_new(a->response, "serial", json_integer((json_int_t)server_fork_serial(srv)));
	if (sent == NULL && !server_ms_is_here(srv))
		json_object_set_new(a->response, "copy", read_doc(srv->cfg, SERVER_DB_COPY_NAME));
	if (sent != NULL && !supersedes(own, sent) && !server_describe(srv, sent))
		json_object_set_new(a->response, "disks_behind", json_true());
	json_decref(own);
	return rc;
}

/* ---- asking other hosts ---- */

/** Calls host/db-copy, with the document @doc unless that is NULL. Returns the answer, or NULL if none came. */
static json_t *
call_host(struct ctl_http *http, const char *addr, json_t *doc)
{
	json_t *req = json_pack("{s:O*}", "db", doc), *response = NULL;
	char    errors[1024];

	ctl_http_set_timeout(http, CONNECT_MS, doc != NULL ? SEND_MS : ASK_MS);
	if (req == NULL || ctl_http_call(http, addr, CTL_PORT_DEFAULT, "host/db-copy", req, &response, errors, sizeof(errors)) != 0)
		response = NULL;
	json_decref(req);
	return response;
}

/** Returns {address: answer} of the first @hosts that answer, and takes @hosts. It does not ask @self. */
static json_t *
ask_hosts(const struct server_config *cfg, json_t *hosts, const char *self)
{
	json_t          *answers = json_object(), *serves;
	struct ctl_http *http = NULL;
	const char      *addr;
	char             errors[1024];
	uint32_t         asked_nr = 0;

	json_object_del(hosts, self);
	if (json_object_size(hosts) > 0 && ctl_http_open(&cfg->transport_config, 0, &http, errors, sizeof(errors)) == 0) {
		json_object_foreach(hosts, addr, serves) {
			json_t *answer = asked_nr++ < ASKED_HOSTS_MAX ? call_host(http, addr, NULL) : NULL;

			if (answer != NULL)
				json_object_set_new(answers, addr, answer);
		}
		ctl_http_close(http);
	}
	json_decref(hosts);
	return answers;
}

bool
server_db_find_leader(const struct server_config *cfg, const json_t *doc, char *ret_addr, size_t addr_bytes)
{
	json_t     *answers = ask_hosts(cfg, hosts_of(doc), ""), *answer;
	const char *addr;
	bool        found = false;

	json_object_foreach(answers, addr, answer) {
		if (!json_is_true(json_object_get(answer, "leads")) || strcmp(db_str(answer, "uuid"), db_str(doc, "uuid")) != 0)
			continue;
		snprintf(ret_addr, addr_bytes, "%s", addr);
		found = true;
	}
	json_decref(answers);
	return found;
}

/**
 * If the answer of @addr shows that @doc is superseded, says so. Hosts with the same mgmt_svc_replicas settle that among
 * themselves. A leader with a recorded replica set announces it, which retires the superseded database.
 */
static bool
report_if_superseded(struct server *srv, const json_t *doc, const char *addr, const json_t *answer)
{
	json_t *own = server_replicas_json(&srv->configured), *theirs = json_object_get(answer, "replicas");
	bool    superseded =
		supersedes(answer, doc) && !json_equal(own, theirs) && json_object_get(answer, SERVER_DB_REPLICA_SET) == NULL;
	char names[2000];

	json_decref(own);
	if (superseded)
		server_say("the system database of this host is out of date: %s reports that it was recovered, and is now at %s. "
			   "Set mgmt_svc_replicas to that, move %s/daos_system.json away, and start daos_server again",
			   addr, server_names_text(theirs, names, sizeof(names)), server_db_dir(srv->cfg));
	return superseded;
}

/**
 * The first start after a recovery retires all earlier replicas. If those have been started meanwhile, their changes would be lost.
 */
static bool
report_if_overtaken(struct server *srv, const json_t *doc, const char *addr, const json_t *answer)
{
	struct replica_set own;

	if (!supersedes(doc, answer) || json_object_get(answer, SERVER_DB_REPLICA_SET) == NULL ||
	    replica_set_decode(json_object_get(doc, SERVER_DB_REPLICA_SET), &own) != 0 || own.epoch >= db_int(doc, "recovered_at"))
		return false;
	server_say("the system database was recovered on this host, but %s runs with the earlier one. If the earlier replicas have "
		   "a quorum, they may have changes. To "
		   "keep those, move %s/daos_system.json away, and start daos_server again. Otherwise stop all "
		   "other servers, and start this one first",
		   addr, server_db_dir(srv->cfg));
	return true;
}

int
server_db_copy_check(struct server *srv)
{
	struct replica_set set;
	json_t            *doc = NULL, *hosts, *answers, *answer, *newest = NULL;
	int                rc;
	const char        *addr;
	bool               superseded = false;

	server_ms_hosts(srv, &set);
	if (srv->configured.self != 0 || set.index != 0 || srv->cfg->ms_spread)
		doc = read_doc(srv->cfg, "daos_system.json");
	hosts = hosts_of(doc);
	for (uint32_t i = 0; i < set.nr && doc == NULL && srv->cfg->ms_spread && srv->configured.is_first; i++)
		json_object_set_new(hosts, set.of[i].addr, json_true()); /* before this host begins a new system */
	answers = ask_hosts(srv->cfg, hosts, srv->addr);
	json_object_foreach(answers, addr, answer) {
		json_t *copy = json_object_get(answer, "copy");

		if (replica_set_decode(json_object_get(answer, SERVER_DB_REPLICA_SET), &set) == 0)
			server_ms_hosts_learn(srv, &set);
		superseded =
			superseded || report_if_superseded(srv, doc, addr, answer) || report_if_overtaken(srv, doc, addr, answer);
		if (server_db_is_doc(copy) && server_rewind_lacks(newest != NULL ? newest : doc, copy))
			newest = copy;
	}
	srv->ms->learned = read_doc(srv->cfg, SERVER_DB_COPY_NAME);
	rc = superseded ? -DER_STALE : server_rewind_check(srv, newest);
	json_decref(answers);
	json_decref(doc);
	return rc;
}

/* ---- the leader sends copies ---- */

static void
on_saved(void *arg, const struct ms_db *now)
{
	struct server_db_copier *copier = arg;

	if (server_db_differs_in_news_only(copier->doc, now->stored))
		return;
	json_decref(copier->doc);
	copier->doc = json_incref(now->stored);
	copier->doc_nr++;
	pthread_cond_signal(&copier->wake);
}

/** Returns whether the host needs nothing more. */
static bool
send_copy(struct server *srv, struct ctl_http *http, json_t *doc, const char *addr)
{
	json_t *answer = server_is_silent(srv, addr) ? NULL : call_host(http, addr, doc);
	bool    stored = answer != NULL && !json_is_true(json_object_get(answer, "disks_behind"));

	if (answer != NULL && report_if_superseded(srv, doc, addr, answer))
		kill(getpid(), SIGTERM);
	server_fork_compare(srv, db_int(answer, "serial"));
	json_decref(answer);
	return stored;
}

/** Sends @doc to the @hosts that serve, and removes those that need nothing more. Without the lock. */
static void
send_copies(struct server *srv, struct ctl_http *http, json_t *doc, json_t *hosts)
{
	const char *addr;
	json_t     *serves;
	void       *next;

	if (server_fork_learn(srv, doc) != 0)
		return;
	json_object_foreach_safe(hosts, next, addr, serves)
	{
		if (!server_ms_in_office(srv))
			return;
		if (!json_is_true(serves) ||
		    (strcmp(addr, srv->addr) == 0 ? server_describe(srv, doc) : send_copy(srv, http, doc, addr)))
			json_object_del(hosts, addr);
	}
}

/** Waits until the thread is woken, or for @ns. With the lock. */
static void
copier_wait(struct server_db_copier *copier, uint64_t ns)
{
	uint64_t        at = plat_now_ns() + ns;
	struct timespec until = {.tv_sec = (time_t)(at / NSEC_PER_SEC), .tv_nsec = (long)(at % NSEC_PER_SEC)};

	if (!copier->closing)
		pthread_cond_clockwait(&copier->wake, &copier->srv->lock, CLOCK_MONOTONIC, &until);
}

static void
copier_thread(void *arg)
{
	struct server_db_copier *copier = arg;
	struct server           *srv = copier->srv;
	struct ctl_http         *http = NULL;
	json_t                  *doc = NULL, *hosts = NULL;
	char                     errors[1024];

	pthread_mutex_lock(&srv->lock);
	while (!copier->closing) {
		uint64_t doc_nr = copier->doc_nr;

		if (copier->tried_nr != doc_nr) {
			json_decref(doc);
			json_decref(hosts);
			doc = json_incref(copier->doc);
			hosts = hosts_of(doc);
		} else if (json_object_size(hosts) == 0) {
			pthread_cond_wait(&copier->wake, &srv->lock);
			continue;
		}
		pthread_mutex_unlock(&srv->lock);
		if (http != NULL || ctl_http_open(&srv->cfg->transport_config, 0, &http, errors, sizeof(errors)) == 0)
			send_copies(srv, http, doc, hosts);
		pthread_mutex_lock(&srv->lock);
		copier->tried_nr = doc_nr;
		if (json_object_size(hosts) == 0)
			copier->stored_nr = doc_nr;
		if (!server_ms_in_office(srv) && copier->doc_nr == doc_nr) { /* a later term begins with its own document */
			json_object_clear(hosts);
			json_decref(copier->doc);
			copier->doc = NULL;
		}
		pthread_cond_broadcast(&srv->changed);
		if (copier->doc_nr == doc_nr && json_object_size(hosts) > 0)
			copier_wait(copier, RETRY_NS);
	}
	pthread_mutex_unlock(&srv->lock);
	ctl_http_close(http);
	json_decref(doc);
	json_decref(hosts);
}

bool
server_db_copy_await(struct server *srv)
{
	uint64_t doc_nr = 0;
	bool     is_stored;

	pthread_mutex_lock(&srv->lock);
	if (srv->copier != NULL) {
		on_saved(srv->copier, srv->db->now); /* a new leader may not have changed anything yet */
		doc_nr = srv->copier->doc_nr;
	}
	while (srv->copier != NULL && srv->copier->tried_nr < doc_nr)
		pthread_cond_wait(&srv->changed, &srv->lock);
	is_stored = srv->copier != NULL && srv->copier->stored_nr >= doc_nr;
	pthread_mutex_unlock(&srv->lock);
	return is_stored;
}

int
server_db_copy_start(struct server *srv)
{
	struct server_db_copier *copier = calloc(1, sizeof(*copier));

	if (copier == NULL)
		return -DER_NOMEM;
	copier->srv = srv;
	pthread_cond_init(&copier->wake, NULL);
	srv->copier = copier;
	pthread_mutex_lock(&srv->lock);
	server_db_watch(srv->db, on_saved, copier);
	if (server_leads(srv))
		on_saved(copier, srv->db->now);
	pthread_mutex_unlock(&srv->lock);
	return plat_thread_create("db-copy", copier_thread, copier, &copier->thread);
}

void
server_db_copy_stop(struct server *srv)
{
	struct server_db_copier *copier = srv->copier;

	if (copier == NULL)
		return;
	pthread_mutex_lock(&srv->lock);
	server_db_watch(srv->db, NULL, NULL);
	srv->copier = NULL;
	pthread_cond_broadcast(&srv->changed);
	copier->closing = true;
	pthread_cond_signal(&copier->wake);
	pthread_mutex_unlock(&srv->lock);
	if (copier->thread != NULL)
		plat_thread_join(copier->thread);
	pthread_cond_destroy(&copier->wake);
	json_decref(copier->doc);
	free(copier);
}
