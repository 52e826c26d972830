/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_lead.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/common/ctl_http.h"
#include "control/server/keys/server_keys.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_fork.h"
#include "control/server/sysdb/server_message.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "control/server/sysdb/server_own_system.h"
#include "control/server/sysdb/server_replica.h"
#include "control/server/sysdb/server_rewind.h"

#define PATIENCE_MS 8000 /* with an election */

/* ---- leading ---- */

/** Such a request for votes is neither sent nor received. */
static bool
is_of_outdated_candidate(const struct server *srv, const json_t *msg)
{
	return server_rewind_lacks(json_object_get(msg, "candidate"), srv->ms->committed);
}

static void
on_send(void *arg, uint64_t to, json_t *msg)
{
	if (is_of_outdated_candidate(arg, msg))
		json_decref(msg);
	else
		server_peers_send(((struct server *)arg)->ms->peers, db_str(msg, "receiver"), msg);
}

static void
on_say(void *arg, const char *text)
{
	server_say("%s", text);
}

/** Engines of this host that do not run are not joined, whatever the database says: their server has ended. */
static int
stop_own_members(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct server *srv = arg;

	MS_EACH(each, draft->members) {
		struct ms_member *member = ms_db_edit(draft, each);
		bool runs = false;

		for (uint32_t k = 0; srv->engines != NULL && k < srv->cfg->engines_count; k++)
			runs |= srv->engines[k].rank == member->rank && srv->engines[k].state >= ENGINE_READY &&
				srv->engines[k].state <= ENGINE_JOINED;
		if (ms_member_serves(member) && strcmp(member->addr, srv->addr) == 0 && !runs)
			member->state = MS_MEMBER_STOPPED;
	}
	return 0;
}

/** Makes @doc the state of the management service on this host. With the lock. */
static int
take_doc(struct server *srv, json_t *doc)
{
	server_changes_drop(srv);
	ms_db_release(srv->check_draft);
	srv->check_draft = NULL;
	srv->ms->led_since_ms = 0;
	if (json_array_size(json_object_get(doc, "members")) > 0)
		server_own_system_learn(srv, db_str(doc, "uuid"), NULL);
	return server_db_take(srv->db, doc, stop_own_members, srv);
}

/** Without them, a new term is no news. Only a lone replica can lead before server_raft_start() has returned. */
static bool
has_other_replicas(struct server *srv)
{
	struct server_raft_state state;

	server_replica_query(srv, &state);
	return state.set.nr > 1;
}

static void
on_step_up(void *arg, uint64_t term, json_t *doc)
{
	struct server *srv = arg;
	bool           has_peers = has_other_replicas(srv);
	int            rc;

	pthread_mutex_lock(&srv->lock);
	rc = take_doc(srv, doc);
	json_decref(doc);
	if (rc != 0) {
		pthread_mutex_unlock(&srv->lock);
		server_say("this host cannot lead the management service, because it cannot read the database: %s", d_errdesc(rc));
		server_ms_resign(srv);
		return;
	}
	__atomic_store_n(&srv->lead_term, term, __ATOMIC_RELEASE);
	srv->took_over = has_peers;
	server_known_tell(srv);
	server_known_joined(srv);
	server_keys_wake(srv);
	pthread_cond_broadcast(&srv->changed);
	pthread_mutex_unlock(&srv->lock);
	if (has_peers)
		server_say("this host leads the management service");
}

static void
on_step_down(void *arg)
{
	struct server *srv = arg;

	__atomic_store_n(&srv->lead_term, 0, __ATOMIC_RELEASE);
	if (has_other_replicas(srv))
		server_say("this host has stopped leading the management service");
}

/** With the server's lock held. It is a call to other hosts, but lasts no longer than an election. */
int
server_lead_put(void *arg, json_t *doc)
{
	struct server *srv = arg;
	struct server_raft *raft = server_raft_of(srv);

	if (server_fork_mark(srv, doc) != 0)
		return -DER_NOMEM;
	return raft != NULL ? server_raft_put(raft, __atomic_load_n(&srv->lead_term, __ATOMIC_ACQUIRE), doc) : -DER_NOTLEADER;
}

const struct server_raft_cbs server_lead_cbs = {.send = on_send, .step_up = on_step_up, .step_down = on_step_down, .say = on_say};

bool
server_leads(struct server *srv)
{
	struct server_raft *raft = server_raft_of(srv);
	uint64_t term = __atomic_load_n(&srv->lead_term, __ATOMIC_ACQUIRE);

	return raft != NULL && term != 0 && server_raft_leads(raft, term);
}

bool
server_ms_in_office(struct server *srv)
{
	return __atomic_load_n(&srv->lead_term, __ATOMIC_ACQUIRE) != 0;
}

bool
server_ms_is_here(struct server *srv)
{
	return server_ms_role(srv) != MS_ELSEWHERE;
}

bool
server_ms_is_missing(struct server *srv)
{
	struct replica_set set;

	server_ms_hosts(srv, &set);
	return srv->configured.is_first && set.index == 0 && !server_ms_is_here(srv);
}

bool
server_ms_is_blank(struct server *srv)
{
	const struct ms_db *db = server_db_get(srv);
	bool                is_blank = db->members.n == 0 && db->pools.n == 0;

	ms_db_release(db);
	return is_blank;
}

bool
server_ms_is_only_here(struct server *srv)
{
	struct server_raft_state state;

	server_replica_query(srv, &state);
	return state.leads && replica_set_voter_nr(&state.set) == 1;
}

/* ---- methods ---- */

int
method_ms_message(struct server *srv, json_t *req, struct answer *a)
{
	struct server_raft *raft = server_raft_of(srv);

	if (is_of_outdated_candidate(srv, req) || server_fork_learn(srv, server_message_snapshot(req)) != 0)
		return 0;
	return raft != NULL ? server_raft_receive(raft, req) : answer_fail(a, -DER_CANCELED, "%s is still starting", srv->addr);
}

int
method_ms_state(struct server *srv, json_t *req, struct answer *a)
{
	json_t  *names = server_replicas_json(&srv->configured), *moved = server_ms_hosts_moved(srv);
	bool     takes_part = server_ms_role(srv) == MS_FOUNDING || has_other_replicas(srv);
	uint64_t id = db_int(req, "id");
	char     text[2000];

	if (moved != NULL)
		answer_fail(a, -DER_MISMATCH, "the system database has moved to %s", server_names_text(moved, text, sizeof(text)));
	else if (!takes_part || id == 0 || id > srv->configured.nr || !json_equal(names, json_object_get(req, "replicas")))
		answer_fail(a, -DER_MISMATCH, "mgmt_svc_replicas is %s there: it must be the same on all hosts",
			    server_replicas_text(&srv->configured, text, sizeof(text)));
	else
		a->response = server_replica_state(srv->ms, id);
	json_decref(moved);
	json_decref(names);
	return a->status;
}

int
server_ms_redirect(struct server *srv, struct answer *a)
{
	struct server_raft_state state;
	struct replica_set       set;
	char        names[2000];

	server_replica_query(srv, &state);
	server_ms_hosts(srv, &set);
	a->response = json_pack("{s:o}", "replicas", replica_set_names(&set));
	if (server_ms_is_missing(srv))
		return answer_fail(a, -DER_NOTLEADER, SERVER_MS_MISSING);
	if (set.nr == 1 && set.index == 0)
		return answer_fail(a, -DER_NOTLEADER, "the management service is at %s", set.of[0].name);
	json_object_set_new(a->response, "leader", state.leader[0] != '\0' ? json_string(state.leader) : json_null());
	if (server_ms_role(srv) == MS_FOUNDING) {
		pthread_mutex_lock(&srv->ms->lock);
		answer_fail(a, -DER_NOTLEADER, "there is no system database yet: %s", srv->ms->why);
		pthread_mutex_unlock(&srv->ms->lock);
	} else {
		answer_fail(
			a, -DER_NOTLEADER,
			"this host does not lead the management service, which is at %s: a majority of those hosts must be running",
			server_names_text(json_object_get(a->response, "replicas"), names, sizeof(names)));
	}
	return -DER_NOTLEADER;
}

bool
server_is_silent(struct server *srv, const char *addr)
{
	struct server_raft_state state;

	server_replica_query(srv, &state);
	for (uint32_t i = 0; i < state.set.nr; i++) {
		const struct replica *replica = &state.set.of[i];
		const char           *its_addr = state.set.index != 0 ? replica->addr : srv->configured.addrs[i];

		if (replica->votes && replica->silent && (addr == NULL || strcmp(its_addr, addr) == 0))
			return true;
	}
	return false;
}

/** Appends @name to the @nr @hosts unless it is empty or there already. Returns their new number. */
static uint32_t
add_host(const char **hosts, uint32_t nr, const char *name)
{
	for (uint32_t i = 0; i < nr; i++)
		if (strcmp(hosts[i], name) == 0)
			return nr;
	hosts[nr] = name;
	return nr + (name[0] != '\0');
}

/** Asks the leader first, then the announced replicas, then the other hosts of mgmt_svc_replicas. */
static int
call_elsewhere(struct server *srv, struct ctl_http *http, const char *method, json_t *req, struct answer *a)
{
	const char              *hosts[1 + REPLICA_SET_MAX + SERVER_REPLICAS_MAX];
	struct server_raft_state state;
	struct replica_set       set;
	uint32_t                 nr;

	server_replica_query(srv, &state);
	server_ms_hosts(srv, &set);
	nr = add_host(hosts, 0, state.leader);
	for (uint32_t i = 0; i < set.nr && set.index != 0; i++)
		nr = add_host(hosts, nr, set.of[i].name);
	for (uint32_t i = 0; i < srv->configured.nr; i++)
		if (i + 1 != srv->configured.self)
			nr = add_host(hosts, nr, srv->configured.names[i]);
	ctl_http_set_names(http, server_own_system_names(srv));
	return ctl_ms_call(http, hosts, nr, CTL_PORT_DEFAULT, method, req, &a->response, a->error, sizeof(a->error));
}

int
server_ms_try(struct server *srv, const char *method, json_t *req, uint32_t patience_ms, struct answer *a)
{
	struct ctl_http *http;
	int              rc;

	if (server_leads(srv)) {
		rc = server_method_run(srv, method, CALLER_SERVER, req, a);
		rc = rc != 0 ? rc : a->status;
		if (rc != -DER_NOTLEADER || server_ms_is_only_here(srv))
			return rc;
		json_decref(a->response);
		*a = (struct answer){0};
	}
	rc = ctl_http_open(&srv->cfg->transport_config, 120, &http, a->error, sizeof(a->error));
	if (rc != 0)
		return rc;
	ctl_http_set_patience(http, patience_ms);
	rc = call_elsewhere(srv, http, method, req, a);
	ctl_http_close(http);
	a->status = rc;
	return rc;
}

int
server_ms_call(struct server *srv, const char *method, json_t *req, struct answer *a)
{
	return server_ms_try(srv, method, req, PATIENCE_MS, a);
}

int
method_leader_query(struct server *srv, json_t *req, struct answer *a)
{
	struct server_raft_state state;
	const char              *leader = srv->addr;
	json_t                  *down = json_array();

	server_replica_query(srv, &state);
	for (const struct replica *replica = state.set.of; replica < state.set.of + state.set.nr; replica++) {
		if (replica->id == state.id)
			leader = replica->name;
		if (replica->votes && replica->silent)
			json_array_append_new(down, json_string(replica->name));
	}
	a->response = json_pack("{s:s, s:o, s:o}", "current_leader", leader, "replicas", replica_set_names(&state.set),
				"down_replicas", down);
	return 0;
}
