/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_own_system.h"

#include <daos_errno.h>
#include <string.h>

#include "control/common/ctl_dir.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "control/server/sysdb/server_replica.h"

#define ID_FILE_NAME "daos_system.id.json"

void
server_own_system_load(struct server *srv)
{
	char    path[4200], errors[4600];
	json_t *doc;
	int     rc;

	snprintf(path, sizeof(path), "%s/" ID_FILE_NAME, server_db_dir(srv->cfg));
	rc = server_file_read(path, &doc, errors, sizeof(errors));
	if (rc == 0)
		srv->ms->own_system = doc;
	else if (rc == -DER_IO)
		server_say("WARNING: %s. " SERVER_FILE_MAY_BE_INTACT, errors);
	else if (rc != -DER_NONEXIST)
		server_say("WARNING: %s is damaged, and is ignored until an engine joins", path);
	ctl_http_set_system_uuid(db_str(srv->ms->own_system, "uuid"));
}

bool
server_own_system_is(const struct server_config *cfg, const json_t *db)
{
	char    path[4200], errors[4600];
	json_t *doc;
	bool    is_own;

	snprintf(path, sizeof(path), "%s/" ID_FILE_NAME, server_db_dir(cfg));
	if (server_file_read(path, &doc, errors, sizeof(errors)) != 0)
		return false;
	is_own = json_equal(json_object_get(doc, "uuid"), json_object_get(db, "uuid"));
	json_decref(doc);
	return is_own;
}

/** Takes @doc. A full disk must not stop the host, which learns the same again at each join. With ms->lock. */
static void
remember(struct server *srv, json_t *doc)
{
	char path[4200];

	if (doc == NULL || json_equal(doc, srv->ms->own_system)) {
		json_decref(doc);
		return;
	}
	snprintf(path, sizeof(path), "%s/" ID_FILE_NAME, server_db_dir(srv->cfg));
	if (ctl_dirs_make(server_db_dir(srv->cfg), 0700) != 0 || server_file_replace(path, doc) != 0)
		server_say("WARNING: %s cannot be written; check the free space of its file system", path);
	json_decref(srv->ms->own_system);
	srv->ms->own_system = doc;
	ctl_http_set_system_uuid(db_str(doc, "uuid"));
}

static void
append_missing(json_t *names, const json_t *more)
{
	json_t *name;
	size_t  i;

	json_array_foreach(more, i, name) {
		size_t at = 0;

		while (at < json_array_size(names) && !json_equal(name, json_array_get(names, at)))
			at++;
		if (json_is_string(name) && at == json_array_size(names) && at < CTL_MS_NAMES_MAX)
			json_array_append_new(names, json_copy(name));
	}
}

void
server_own_system_learn(struct server *srv, const char *uuid, const json_t *names)
{
	struct server_ms *ms = srv->ms;
	json_t           *all = json_array();

	pthread_mutex_lock(&ms->lock);
	append_missing(all, names);
	append_missing(all, json_object_get(ms->own_system, "names"));
	remember(srv, json_pack("{s:s, s:o}", "uuid", uuid[0] != '\0' ? uuid : db_str(ms->own_system, "uuid"), "names", all));
	pthread_mutex_unlock(&ms->lock);
}

void
server_own_system_leave(struct server *srv)
{
	bool has_rank = false;

	pthread_mutex_lock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		has_rank |= srv->engines[i].rank != NO_RANK;
	pthread_mutex_lock(&srv->ms->lock);
	srv->ms->met_member &= has_rank;
	if (!has_rank && srv->ms->own_system != NULL)
		remember(srv, json_object());
	pthread_mutex_unlock(&srv->ms->lock);
	pthread_mutex_unlock(&srv->lock);
}

bool
server_own_system_has_traces(struct server *srv)
{
	const char *own;
	bool        has;

	pthread_mutex_lock(&srv->lock);
	pthread_mutex_lock(&srv->ms->lock);
	own = db_str(srv->ms->own_system, "uuid");
	has = srv->ms->met_member || (own[0] != '\0' && strcmp(own, srv->db->now->uuid) != 0);
	pthread_mutex_unlock(&srv->ms->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		has |= srv->engines[i].rank != NO_RANK || srv->engines[i].recovered;
	pthread_mutex_unlock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count && !has; i++)
		has = server_engine_has_former_disk(&srv->engines[i]);
	return has;
}

json_t *
server_own_system_names(struct server *srv)
{
	json_t *names;

	pthread_mutex_lock(&srv->ms->lock);
	names = json_object_get(srv->ms->own_system, "names");
	names = json_array_size(names) > 0 ? json_deep_copy(names) : NULL;
	pthread_mutex_unlock(&srv->ms->lock);
	return names;
}

json_t *
server_own_system_present_names(struct server *srv)
{
	json_t            *names = json_array();
	struct replica_set set;

	server_ms_hosts(srv, &set);
	if (set.index == 0 && !srv->cfg->ms_spread) /* mgmt_svc_replicas alone says where the database is */
		return names;
	MS_EACH(member, srv->db->now->members) {
		const char *port = strrchr(member->addr, ':');

		if (member->host[0] != '\0' && port != NULL && replica_set_find_addr(&set, member->addr) >= 0)
			json_array_append_new(names, json_sprintf("%s%s", member->host, port));
	}
	return names;
}

/**
 * Replicas compare the UUID of their raft, which outlasts `dmg system erase`. An engine with a rank must be a known member, and
 * gets more exact advice if it is not.
 */
static bool
has_own_check(const char *method, const json_t *req)
{
	return strncmp(method, "ms/", strlen("ms/")) == 0 || (strcmp(method, "system/join") == 0 && db_int(req, "rank") != NO_RANK);
}

/** Servers of an earlier release name no system, but their engines join with a rank. */
static void
note_caller(struct server *srv, const char *method, const json_t *req)
{
	const char *theirs = db_str(req, "sys_uuid");
	bool        has_rank = strcmp(method, "system/join") == 0 && db_int(req, "rank") != NO_RANK;

	/* The leader holds its lock while it waits for the messages of the other replicas. */
	if ((theirs[0] == '\0' && !has_rank) || strncmp(method, "ms/", strlen("ms/")) == 0 || !server_ms_in_office(srv))
		return;
	pthread_mutex_lock(&srv->lock);
	pthread_mutex_lock(&srv->ms->lock);
	srv->ms->met_member |= srv->db->now->members.n == 0 && strcmp(theirs, srv->db->now->uuid) != 0;
	pthread_mutex_unlock(&srv->ms->lock);
	pthread_mutex_unlock(&srv->lock);
}

int
server_own_system_check(struct server *srv, const char *method, bool is_ms, const json_t *req, struct answer *a)
{
	const char *theirs = db_str(req, "sys_uuid");
	char        own[UUID_STR_LEN];

	note_caller(srv, method, req);
	if (theirs[0] == '\0' || has_own_check(method, req))
		return 0;
	if ((is_ms || strcmp(method, "status/roster") == 0) && server_leads(srv)) { /* the database answers, even an empty one */
		pthread_mutex_lock(&srv->lock);
		snprintf(own, sizeof(own), "%s", srv->db->now->uuid);
		pthread_mutex_unlock(&srv->lock);
	} else {
		pthread_mutex_lock(&srv->ms->lock);
		snprintf(own, sizeof(own), "%s", db_str(srv->ms->own_system, "uuid"));
		pthread_mutex_unlock(&srv->ms->lock);
	}
	if (own[0] == '\0' || strcmp(own, theirs) == 0)
		return 0;
	return answer_fail(
		a, is_ms ? -DER_NOTLEADER : -DER_MISMATCH,
		"this server belongs to another system (%s, not %s). If it has lost the system database, stop it, and run "
		"`daos_server ms recover` on another host",
		own, theirs);
}
