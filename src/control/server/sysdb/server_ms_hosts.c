/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_ms_hosts.h"

#include <daos_errno.h>
#include <string.h>

#include "control/common/ctl_dir.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/sysdb/server_own_system.h"
#include "control/server/sysdb/server_replica.h"

#define HOSTS_FILE_NAME "daos_system.hosts.json"

static json_t *
configured_names(const struct server_config *cfg)
{
	json_t *names = json_array();

	for (uint32_t i = 0; i < cfg->ms_replicas_count; i++)
		json_array_append_new(names, json_string(cfg->ms_replicas[i]));
	return names;
}

/** The file counts only with the mgmt_svc_replicas that it was written under, so an administrator can send a host elsewhere. */
static void
read_hosts_file(const struct server_config *cfg, struct replica_set *ret_set)
{
	json_t *doc = NULL, *configured = configured_names(cfg);
	char    path[4200], errors[4600] = "";
	int     rc;

	snprintf(path, sizeof(path), "%s/" HOSTS_FILE_NAME, server_db_dir(cfg));
	rc = server_file_read(path, &doc, errors, sizeof(errors));
	if (rc == 0 && json_equal(configured, json_object_get(doc, "configured")))
		rc = replica_set_decode(json_object_get(doc, SERVER_DB_REPLICA_SET), ret_set);
	if (rc == -DER_IO)
		server_say("WARNING: %s. " SERVER_FILE_MAY_BE_INTACT, errors);
	else if (rc != 0 && rc != -DER_NONEXIST)
		server_say("WARNING: %s is damaged, and is ignored until the management service replaces it", path);
	json_decref(configured);
	json_decref(doc);
}

static int
write_hosts_file(const struct server_config *cfg, const struct replica_set *set)
{
	json_t *doc = json_pack("{s:o, s:o}", "configured", configured_names(cfg), SERVER_DB_REPLICA_SET, replica_set_encode(set));
	char    path[4200];
	int     rc;

	snprintf(path, sizeof(path), "%s/" HOSTS_FILE_NAME, server_db_dir(cfg));
	rc = ctl_dirs_make(server_db_dir(cfg), 0700) == 0 ? server_file_replace(path, doc) : -DER_NO_PERM;
	json_decref(doc);
	return rc;
}

int
server_ms_hosts_load(struct server *srv)
{
	struct replica_set own;
	struct server_log  log;
	char               errors[4600];
	int                rc = server_ms_create(srv);

	if (rc != 0)
		return rc;
	server_own_system_load(srv);
	read_hosts_file(srv->cfg, &srv->ms->known);
	rc = server_log_read(&log, srv->ms->path, errors, sizeof(errors)); /* server_ms_open() reports damage */
	if ((rc == 0 || rc == -DER_UNINIT) && replica_set_decode(json_object_get(log.snap.doc, SERVER_DB_REPLICA_SET), &own) == 0 &&
	    replica_set_is_newer(&own, &srv->ms->known))
		srv->ms->known = own;
	server_log_free(&log);
	return 0;
}

void
server_ms_hosts(struct server *srv, struct replica_set *ret_set)
{
	const struct server_replicas *configured = &srv->configured;

	pthread_mutex_lock(&srv->ms->lock);
	*ret_set = srv->ms->known;
	pthread_mutex_unlock(&srv->ms->lock);
	if (ret_set->index != 0)
		return;
	if (srv->cfg->ms_spread && server_ms_is_only_here(srv)) {
		replica_set_add(ret_set, 1, srv->addr, srv->addr, true);
		return;
	}
	for (uint32_t i = 0; i < configured->nr; i++)
		replica_set_add(ret_set, i + 1, configured->names[i], i + 1 == configured->self ? srv->addr : configured->addrs[i],
				true);
}

json_t *
server_ms_hosts_moved(struct server *srv)
{
	struct replica_set set;

	server_ms_hosts(srv, &set);
	return set.index != 0 ? replica_set_names(&set) : NULL;
}

/** Decides whether @set supersedes the database file of this host. Errors: as server_ms_hosts_learn() | DF_INVAL */
static int
judge_own_file(struct server *srv, const struct replica_set *set, bool *ret_superseded)
{
	struct server_log log;
	char              errors[4600];
	int               rc = server_log_read(&log, srv->ms->path, errors, sizeof(errors));
	const json_t     *doc = server_log_newest(&log);

	*ret_superseded = true;
	if (rc == 0 && strcmp(log.group, set->group) == 0)
		*ret_superseded = replica_set_find_id(set, log.id != 0 ? log.id : srv->configured.self) < 0;
	else if (rc != 0 && rc != -DER_UNINIT)
		rc = rc == -DER_NONEXIST ? 0 : rc;
	else if (strcmp(replica_set_origin(doc), set->origin) == 0)
		rc = db_int(doc, "recovered_at") > set->epoch ? -DER_STALE : 0;
	else /* A reinstalled host with an outdated configuration has created an empty database. */
		rc = json_array_size(json_object_get(doc, "members")) == 0 ? 0 : -DER_MISMATCH;
	server_log_free(&log);
	return rc;
}

/** With role_lock. The set is stored first: after a crash, this host must not take the missing database for a new system. */
static int
learn_set(struct server *srv, const struct replica_set *set)
{
	struct server_ms  *ms = srv->ms;
	struct replica_set stored = {0};
	bool               superseded;
	int                rc;

	if (strcmp(set->origin, ms->known.origin) == 0 && replica_set_is_newer(&ms->known, set))
		return -DER_STALE;
	rc = judge_own_file(srv, set, &superseded);
	if (rc != 0)
		return rc;
	read_hosts_file(srv->cfg, &stored);
	if (strcmp(stored.group, set->group) != 0 || stored.index != set->index)
		rc = write_hosts_file(srv->cfg, set);
	pthread_mutex_lock(&ms->lock);
	ms->known = *set;
	pthread_mutex_unlock(&ms->lock);
	return rc == 0 && superseded ? server_replica_retire(srv) : rc;
}

int
server_ms_hosts_learn(struct server *srv, const struct replica_set *set)
{
	int rc;

	pthread_mutex_lock(&srv->ms->role_lock);
	rc = srv->ms->closing ? -DER_CANCELED : learn_set(srv, set);
	pthread_mutex_unlock(&srv->ms->role_lock);
	return rc;
}

static int
retire_duplicate(struct server *srv)
{
	int rc;

	pthread_mutex_lock(&srv->ms->role_lock);
	rc = srv->ms->closing ? -DER_CANCELED : server_replica_retire(srv);
	pthread_mutex_unlock(&srv->ms->role_lock);
	return rc;
}

int
method_ms_announce(struct server *srv, json_t *req, struct answer *a)
{
	const json_t            *announced = json_object_get(req, SERVER_DB_REPLICA_SET), *seed = json_object_get(req, "seed");
	struct server_raft_state state;
	struct replica_set       set;
	int                      rc = announced != NULL ? replica_set_decode(announced, &set) : 0;

	if (rc == 0 && announced != NULL)
		rc = server_ms_hosts_learn(srv, &set);
	if (rc == 0 && announced != NULL)
		server_own_system_learn(srv, "", json_object_get(req, "names"));
	if (rc == 0 && announced != NULL && json_is_true(json_object_get(req, "is_duplicate")))
		rc = retire_duplicate(srv);
	if (rc == 0 && seed != NULL)
		rc = server_replica_create(srv, db_int(req, "id"), seed);
	if (rc == -DER_MISMATCH)
		return answer_fail(a, rc, "%s belongs to another system; move it away and restart daos_server", srv->ms->path);
	if (rc == -DER_STALE)
		return answer_fail(a, rc, "this host knows of a newer system database");
	if (rc != 0)
		return answer_fail(a, rc, "the system database in %s cannot be updated: %s", server_db_dir(srv->cfg),
				   d_errdesc(rc));
	server_replica_query(srv, &state);
	if (state.set.index == 0 && state.set.nr == 1) /* it names no group, and must not count as a replica of the caller's */
		state.id = 0;
	a->response = json_pack("{s:s, s:I, s:s}", "addr", srv->addr, "id", (json_int_t)state.id, "group", state.set.group);
	return 0;
}
