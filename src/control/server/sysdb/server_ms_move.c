/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_ms_move.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/server/members/server_catch_up.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/sysdb/server_locate.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "control/server/sysdb/server_own_system.h"
#include "control/server/sysdb/server_replica.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/members/server_select.h"
#include "platform/platform.h"

#define CONNECT_MS  500
#define CALL_MS     5000
#define STEP_NS     (100 * NSEC_PER_MSEC) /* between two steps of a move */
#define WATCH_NS    NSEC_PER_SEC          /* between two looks for silent replicas */
#define REPEAT_NS   (3 * NSEC_PER_SEC)    /* between two announcements to a host that is down or may have been reinstalled */
#define DEAD_NS     (20 * NSEC_PER_SEC)   /* of silence, after which a spare host takes the place of a replica */
#define UNTIL_WOKEN UINT64_MAX

struct server_mover {
	struct server      *srv;
	struct plat_thread *thread;
	/* under the server's lock */
	pthread_cond_t wake;
	bool           woken, closing;
	char           obstacle[2048]; /**< why a new replica does not begin */
	json_t        *map, *map_hosts; /**< the newest group map, and {address: true} of the hosts that may lack it */
	/* only for the thread */
	uint64_t all_heard_ns;   /**< when this host last knew of no silent replica */
	bool     has_unrecorded; /**< it has found replicas at addresses that the set lacks */
	json_t *told; /**< {address: {"index", "incarnation", "at_ns", "ok"}}: the last announcement to each host */
};

/* ---- hosts ---- */

/** Returns {address: the newest incarnation of its joined engines, or 0} for the hosts of all members and of @set. */
static json_t *
list_hosts(struct server *srv, const struct replica_set *set)
{
	json_t *hosts = json_object();
	size_t  i;

	for (i = 0; i < set->nr; i++)
		json_object_set_new(hosts, set->of[i].addr, json_integer(0));
	pthread_mutex_lock(&srv->lock);
	MS_EACH(member, srv->db->now->members) {
		const char *addr = member->addr;
		uint64_t    incarnation = member->state == MS_MEMBER_JOINED ? member->incarnation : 0;

		json_object_set_new(hosts, addr, json_integer((json_int_t)MAX_OF(incarnation, db_int(hosts, addr))));
	}
	pthread_mutex_unlock(&srv->lock);
	return hosts;
}

/** Calls ms/announce, and takes @req. The answer replaces the one that @a had. Errors: NONEXIST the server lacks that method */
static int
call_host(struct server *srv, const char *addr, json_t *req, struct answer *a)
{
	struct ctl_http *http = NULL;
	int              rc;

	json_decref(a->response);
	*a = (struct answer){0};
	if (strcmp(addr, srv->addr) == 0) {
		rc = method_ms_announce(srv, req, a);
	} else if ((rc = ctl_http_open(&srv->cfg->transport_config, 0, &http, a->error, sizeof(a->error))) == 0) {
		ctl_http_set_system(http, srv->cfg->name);
		ctl_http_set_timeout(http, CONNECT_MS, CALL_MS);
		rc = ctl_http_call(http, addr, CTL_PORT_DEFAULT, "ms/announce", req, &a->response, a->error, sizeof(a->error));
	}
	ctl_http_close(http);
	json_decref(req);
	return rc;
}

/** Gives the committed replica set, and returns the id of this host in it. */
static uint64_t
current_set(struct server *srv, struct replica_set *ret_set)
{
	struct server_raft_state state;

	server_replica_query(srv, &state);
	*ret_set = state.set;
	if (state.set.index == 0) {
		server_ms_hosts(srv, ret_set);
		for (uint32_t i = 0; i < state.set.nr; i++)
			ret_set->of[i].silent = state.set.of[i].silent;
	}
	return state.id;
}

/** Checks that the @wanted hosts answer. Before the first move, it also checks that no running server is too old to follow. */
static int
check_hosts(struct server *srv, const struct replica_set *set, const json_t *wanted, struct answer *a)
{
	json_t       *hosts = list_hosts(srv, set), *value;
	struct answer reply = {0};
	const char   *addr;

	json_object_foreach(hosts, addr, value) {
		bool is_wanted = json_object_get(wanted, addr) != NULL;
		int  rc = a->status == 0 && (is_wanted || set->index == 0) ? call_host(srv, addr, NULL, &reply) : 0;

		if (rc == -DER_NONEXIST)
			answer_fail(a, -DER_NOTSUPPORTED, "%s runs an earlier release: upgrade all hosts first", addr);
		else if (rc != 0 && is_wanted && replica_set_find_addr(set, addr) < 0)
			answer_fail(a, -DER_AGAIN, "the system database cannot move to a host that is down: %s", reply.error);
	}
	json_decref(reply.response);
	json_decref(hosts);
	return a->status;
}

/** Returns the hosts that should have the database, as replica_set_choose() does. The spares are the hosts with a joined engine. */
static json_t *
choose_hosts(struct server *srv, const json_t *leaving, size_t max_nr)
{
	struct replica_set set;
	uint64_t           self = current_set(srv, &set);
	json_t            *hosts = list_hosts(srv, &set), *spares = json_object(), *chosen, *incarnation;
	const char        *addr;

	json_object_foreach(hosts, addr, incarnation)
		if (json_integer_value(incarnation) != 0)
			json_object_set_new(spares, addr, json_true());
	chosen = replica_set_choose(&set, self, spares, leaving, max_nr);
	json_decref(spares);
	json_decref(hosts);
	return chosen;
}

/* ---- announcements ---- */

static int
propose_set(struct server *srv, const struct replica_set *set)
{
	struct server_raft *raft = server_raft_of(srv);

	return raft != NULL ? server_raft_change(raft, __atomic_load_n(&srv->lead_term, __ATOMIC_ACQUIRE), set) : -DER_NOTLEADER;
}

/** Records all new addresses in one change, because a new set replaces what the replicas have found. Errors: ALREADY none is new */
static int
record_addresses(struct server *srv, const struct replica_set *set, const char *hint)
{
	struct replica_set found = *set;

	return server_locate_replicas(srv, &found, hint) ? propose_set(srv, &found) : -DER_ALREADY;
}

static json_t *
announcement_of(struct server *srv, const struct replica_set *set, bool is_duplicate)
{
	json_t *names;

	pthread_mutex_lock(&srv->lock);
	names = server_own_system_present_names(srv);
	pthread_mutex_unlock(&srv->lock);
	return json_pack("{s:o, s:o, s:b}", SERVER_DB_REPLICA_SET, replica_set_encode(set), "names", names, "is_duplicate",
			 is_duplicate);
}

/**
 * Replica @at has answered from @addr. It has moved, unless another host took its address meanwhile and got a replica with its id.
 * Two replicas must not share a vote, so the one at @addr then retires.
 */
static int
follow_replica(struct server *srv, const struct replica_set *set, int at, const char *addr)
{
	struct answer reply = {0};
	int           rc = record_addresses(srv, set, addr);

	if (rc == -DER_ALREADY && !set->of[at].silent && call_host(srv, set->of[at].addr, NULL, &reply) == 0 &&
	    db_int(reply.response, "id") == set->of[at].id && strcmp(db_str(reply.response, "addr"), addr) != 0)
		(void)call_host(srv, addr, announcement_of(srv, set, true), &reply);
	json_decref(reply.response);
	return rc;
}

/**
 * Tells @addr the set. A host of the set that then reports no replica gets a seed, which is therefore newer than any replica it
 * lost.
 */
static int
announce_to(struct server_mover *mover, const struct replica_set *set, const char *addr)
{
	struct server      *srv = mover->srv;
	struct server_raft *raft = server_raft_of(srv);
	struct answer       reply = {0};
	int                 rc = call_host(srv, addr, announcement_of(srv, set, false), &reply);
	int by_addr = replica_set_find_addr(set, addr), by_id = replica_set_find_id(set, db_int(reply.response, "id"));

	if (rc == 0 && by_addr >= 0 && by_id < 0 && raft != NULL) {
		json_int_t id = (json_int_t)set->of[by_addr].id;
		json_t    *seed = server_raft_seed(raft, (uint64_t)id);

		rc = seed != NULL ? call_host(srv, addr, json_pack("{s:I, s:o}", "id", id, "seed", seed), &reply) : -DER_AGAIN;
	} else if (rc == 0 && by_addr != by_id && by_id >= 0 && strcmp(db_str(reply.response, "addr"), addr) == 0) {
		rc = follow_replica(srv, set, by_id, addr);
	}
	if (by_addr >= 0 && !set->of[by_addr].votes) {
		pthread_mutex_lock(&srv->lock);
		snprintf(mover->obstacle, sizeof(mover->obstacle), "%s", reply.error);
		pthread_mutex_unlock(&srv->lock);
	}
	json_decref(reply.response);
	return rc;
}

static bool
announcement_is_due(const json_t *last, const struct replica_set *set, const char *addr, uint64_t incarnation)
{
	bool ok = json_is_true(json_object_get(last, "ok"));
	int  at = replica_set_find_addr(set, addr);

	if (last == NULL || db_int(last, "incarnation") != incarnation || (ok && db_int(last, "index") != set->index))
		return true;
	return (!ok || incarnation == 0 || (at >= 0 && set->of[at].silent)) && plat_now_ns() - db_int(last, "at_ns") >= REPEAT_NS;
}

static void
announce_set(struct server_mover *mover, const struct replica_set *set)
{
	json_t     *hosts = list_hosts(mover->srv, set), *incarnation;
	const char *addr;

	json_object_foreach(hosts, addr, incarnation) {
		int rc;

		if (__atomic_load_n(&mover->closing, __ATOMIC_RELAXED) ||
		    !announcement_is_due(json_object_get(mover->told, addr), set, addr, db_int(hosts, addr)))
			continue;
		rc = announce_to(mover, set, addr);
		json_object_set_new(mover->told, addr,
				    json_pack("{s:I, s:O, s:I, s:b}", "index", (json_int_t)set->index, "incarnation", incarnation,
					      "at_ns", (json_int_t)plat_now_ns(), "ok", rc == 0));
	}
	json_decref(hosts);
}

/* ---- the leader's thread ---- */

/** Ends the request for the hosts @wanted, unless another request has replaced it. */
static int
clear_wanted(struct ms_db *draft, void *wanted, struct answer *a)
{
	if (json_equal(wanted, draft->wanted))
		draft->wanted = NULL;
	return 0;
}

/** Ends the request for @wanted, unless another request has replaced it. */
static int
finish_move(struct server *srv, json_t *wanted)
{
	int rc;

	pthread_mutex_lock(&srv->lock);
	rc = srv->db->now->wanted != NULL ? server_change_locked(srv, clear_wanted, wanted, NULL) : 0;
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

static int
store_set(struct ms_db *draft, void *set, struct answer *a)
{
	draft->replica_set = set;
	return 0;
}

/** Puts the set into the leader's document, from which the other hosts get their copies. Reports a change of the voters. */
static void
note_set(struct server *srv, const struct replica_set *set)
{
	struct replica_set before;
	json_t            *names = replica_set_names(set), *encoded = replica_set_encode(set);
	char               text[2000];
	bool               changed;

	pthread_mutex_lock(&srv->lock);
	changed = replica_set_decode(srv->db->now->replica_set, &before) == 0 &&
		  replica_set_voter_nr(&before) != replica_set_voter_nr(set);
	if (encoded != NULL && !json_equal(encoded, srv->db->now->replica_set))
		changed &= server_change_locked(srv, store_set, encoded, NULL) == 0;
	pthread_mutex_unlock(&srv->lock);
	if (changed)
		server_event(srv, &(struct server_event){"system_replicas_changed", SEVERITY_NOTICE, .state_change = true},
			     "the system database is now on %s", server_names_text(names, text, sizeof(text)));
	json_decref(names);
	json_decref(encoded);
}

/** Makes the database record its present hosts. From then on, mgmt_svc_replicas does not decide them. */
static int
record_first_set(struct server *srv, const struct replica_set *set)
{
	struct server_raft_state state;
	struct answer            a = {0};

	if (check_hosts(srv, set, NULL, &a) != 0)
		return a.status;
	server_replica_query(srv, &state);
	return propose_set(srv, set->nr == 1 ? &state.set : set); /* the configured name of a lone host may be "localhost" */
}

/** Returns the hosts for mgmt_svc_spread. A voter that is silent, and whose engines are out, gives way to a spare that answers. */
static json_t *
spread_hosts(struct server_mover *mover, const struct replica_set *set)
{
	struct server *srv = mover->srv;
	json_t        *hosts = list_hosts(srv, set), *dead = json_object(), *chosen;
	struct answer  a = {0};

	if (!server_is_silent(srv, NULL))
		mover->all_heard_ns = plat_now_ns();
	for (const struct replica *each = set->of; each < set->of + set->nr && json_object_size(dead) == 0; each++)
		if (each->votes && each->silent && db_int(hosts, each->addr) == 0 && plat_now_ns() - mover->all_heard_ns >= DEAD_NS)
			json_object_set_new(dead, each->addr, json_true());
	chosen = choose_hosts(srv, dead, SERVER_REPLICAS_MAX);
	if (json_object_size(dead) > 0 &&
	    (json_object_size(chosen) < replica_set_voter_nr(set) || check_hosts(srv, set, chosen, &a) != 0)) {
		json_decref(chosen);
		chosen = choose_hosts(srv, NULL, SERVER_REPLICAS_MAX);
	}
	json_decref(dead);
	json_decref(hosts);
	return chosen;
}

/** Returns the hosts of the move in progress, those that mgmt_svc_spread asks for, or NULL. */
static json_t *
wanted_hosts(struct server_mover *mover, const struct replica_set *set)
{
	struct server *srv = mover->srv;
	json_t *wanted;

	pthread_mutex_lock(&srv->lock);
	wanted = json_deep_copy(srv->db->now->wanted);
	pthread_mutex_unlock(&srv->lock);
	if (json_object_size(wanted) >= 1 && json_object_size(wanted) <= SERVER_REPLICAS_MAX)
		return wanted;
	json_decref(wanted);
	return srv->cfg->ms_spread ? spread_hosts(mover, set) : NULL;
}

/** Announces the set and makes at most one step. Returns the time until the next round, which repeats a step that has failed. */
static uint64_t
move_round(struct server_mover *mover)
{
	struct server     *srv = mover->srv;
	struct replica_set set, next;
	enum replica_step  step = REPLICA_STEP_NONE;
	uint64_t           self = current_set(srv, &set), pause_ns = STEP_NS;
	json_t            *wanted;
	bool has_left_contact = srv->cfg->ms_spread && srv->configured.self == 0; /* the others must be told the new address */

	if (set.index != 0 &&
	    (mover->has_unrecorded || replica_set_find_addr(&set, srv->addr) != replica_set_find_id(&set, self))) {
		mover->has_unrecorded = record_addresses(srv, &set, NULL) != -DER_ALREADY;
		if (mover->has_unrecorded)
			return STEP_NS;
	}
	if (set.index != 0) {
		announce_set(mover, &set);
		note_set(srv, &set);
	}
	wanted = wanted_hosts(mover, &set);
	next = set;
	if (wanted != NULL)
		step = replica_set_step(&next, wanted, self);
	if (set.index == 0 && wanted != NULL && (step != REPLICA_STEP_NONE || set.nr > 1 || has_left_contact)) {
		if (record_first_set(srv, &set) != 0)
			pause_ns = REPEAT_NS;
	} else if (step == REPLICA_STEP_CHANGE) {
		(void)propose_set(srv, &next);
	} else if (step == REPLICA_STEP_HAND_OVER) {
		server_ms_resign(srv);
	} else {
		pause_ns = finish_move(srv, wanted) != 0 || set.index != 0 ? WATCH_NS : UNTIL_WOKEN;
	}
	json_decref(wanted);
	return pause_ns;
}

/** Returns the time until the next round. */
static uint64_t
lead_round(struct server_mover *mover)
{
	uint64_t pause_ns = move_round(mover);
	json_t  *map, *hosts;

	pthread_mutex_lock(&mover->srv->lock);
	if (db_int(mover->map, "map_version") > mover->srv->db->now->map_version) /* the system was erased */
		json_object_clear(mover->map_hosts);
	map = json_deep_copy(json_object_size(mover->map_hosts) > 0 ? mover->map : NULL);
	hosts = json_incref(mover->map_hosts);
	pthread_mutex_unlock(&mover->srv->lock);
	server_catch_up(mover->srv, map, hosts);
	if (json_object_size(hosts) > 0)
		pause_ns = MIN_OF(pause_ns, REPEAT_NS);
	json_decref(hosts);
	json_decref(map);
	return pause_ns;
}

/** A replica without a leader looks for the others, which may have new addresses. Returns the time until the next round. */
static uint64_t
follow_round(struct server_mover *mover)
{
	struct server_raft_state state;
	struct replica_set       set;

	json_object_clear(mover->told);
	server_replica_query(mover->srv, &state);
	server_ms_hosts(mover->srv, &set);
	if (set.index != 0 && state.leader[0] == '\0')
		mover->has_unrecorded |= server_locate_replicas(mover->srv, &set, NULL);
	mover->all_heard_ns = plat_now_ns();
	return server_ms_is_here(mover->srv) ? REPEAT_NS : UNTIL_WOKEN;
}

/** With the lock. */
static void
mover_wait(struct server_mover *mover, uint64_t ns)
{
	uint64_t        at = plat_now_ns() + ns;
	struct timespec until = {.tv_sec = (time_t)(at / NSEC_PER_SEC), .tv_nsec = (long)(at % NSEC_PER_SEC)};

	if (ns == UNTIL_WOKEN)
		pthread_cond_wait(&mover->wake, &mover->srv->lock);
	else
		pthread_cond_clockwait(&mover->wake, &mover->srv->lock, CLOCK_MONOTONIC, &until);
}

static void
mover_thread(void *arg)
{
	struct server_mover *mover = arg;
	struct server       *srv = mover->srv;

	pthread_mutex_lock(&srv->lock);
	while (!mover->closing) {
		uint64_t pause_ns;

		mover->woken = false;
		pthread_mutex_unlock(&srv->lock);
		if (server_leads(srv))
			pause_ns = lead_round(mover);
		else if (server_ms_in_office(srv))
			pause_ns = STEP_NS;
		else
			pause_ns = follow_round(mover);
		pthread_mutex_lock(&srv->lock);
		if (!mover->woken)
			mover_wait(mover, pause_ns);
	}
	pthread_mutex_unlock(&srv->lock);
}

void
server_mover_wake(struct server *srv)
{
	if (srv->mover == NULL)
		return;
	srv->mover->woken = true;
	pthread_cond_signal(&srv->mover->wake);
}

void
server_mover_deliver(struct server *srv, json_t *map)
{
	struct server_mover *mover = srv->mover;

	if (mover == NULL) {
		json_decref(map);
		return;
	}
	json_decref(mover->map);
	json_decref(mover->map_hosts);
	mover->map = map;
	mover->map_hosts = json_object();
	MS_EACH(member, srv->db->now->members)
		if (ms_member_serves(member))
			json_object_set_new(mover->map_hosts, member->addr, json_true());
	server_mover_wake(srv);
}

int
server_mover_start(struct server *srv)
{
	struct server_mover *mover = calloc(1, sizeof(*mover));

	if (mover == NULL)
		return -DER_NOMEM;
	mover->srv = srv;
	mover->told = json_object();
	mover->all_heard_ns = plat_now_ns();
	pthread_cond_init(&mover->wake, NULL);
	pthread_mutex_lock(&srv->lock);
	srv->mover = mover;
	pthread_mutex_unlock(&srv->lock);
	return plat_thread_create("ms-move", mover_thread, mover, &mover->thread);
}

void
server_mover_stop(struct server *srv)
{
	struct server_mover *mover = srv->mover;

	if (mover == NULL)
		return;
	pthread_mutex_lock(&srv->lock);
	__atomic_store_n(&mover->closing, true, __ATOMIC_RELAXED);
	server_mover_wake(srv);
	srv->mover = NULL;
	pthread_mutex_unlock(&srv->lock);
	if (mover->thread != NULL)
		plat_thread_join(mover->thread);
	pthread_cond_destroy(&mover->wake);
	json_decref(mover->told);
	json_decref(mover->map);
	json_decref(mover->map_hosts);
	free(mover);
}

/* ---- requests ---- */

static int
store_wanted(struct ms_db *draft, void *wanted, struct answer *a)
{
	draft->wanted = wanted;
	return 0;
}

static int
start_move(struct server *srv, json_t *wanted, struct answer *a)
{
	struct replica_set set;
	size_t             silent_nr = 0;
	int                rc;

	current_set(srv, &set);
	for (uint32_t i = 0; i < set.nr; i++)
		silent_nr += set.of[i].silent && json_object_get(wanted, set.of[i].addr) != NULL;
	if (2 * silent_nr >= json_object_size(wanted))
		return answer_fail(a, -DER_AGAIN,
				   "too few running hosts would have the system database; see `dmg system leader-query`");
	rc = check_hosts(srv, &set, wanted, a);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&srv->lock);
	rc = server_change_locked(srv, store_wanted, wanted, a);
	if (srv->mover != NULL)
		srv->mover->obstacle[0] = '\0';
	server_mover_wake(srv);
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

static bool
have_common_host(json_t *a, const json_t *b)
{
	const char *addr;
	json_t     *value;

	json_object_foreach(a, addr, value)
		if (json_object_get(b, addr) != NULL)
			return true;
	return false;
}

int
server_mover_vacate(struct server *srv, const json_t *leaving, struct answer *a)
{
	struct replica_set set;
	json_t            *wanted;
	size_t             wanted_nr;
	bool               has_replica = false, is_wanted;
	int                rc;

	pthread_mutex_lock(&srv->lock);
	wanted = srv->db->now->wanted;
	wanted_nr = json_object_size(wanted);
	is_wanted = have_common_host(wanted, leaving);
	pthread_mutex_unlock(&srv->lock);
	if (wanted_nr > 0 && !is_wanted)
		return -DER_INPROGRESS;
	current_set(srv, &set);
	for (uint32_t i = 0; i < set.nr; i++)
		has_replica = has_replica || json_object_get(leaving, set.of[i].addr) != NULL;
	if (!has_replica && !is_wanted)
		return check_hosts(srv, &set, NULL, a);
	wanted = choose_hosts(srv, leaving, wanted_nr > 0 ? wanted_nr : set.nr);
	rc = start_move(srv, wanted, a);
	json_decref(wanted);
	return rc != 0 ? rc : -DER_INPROGRESS;
}

static json_t *
keys_of(json_t *object)
{
	json_t     *keys = json_array(), *value;
	const char *key;

	json_object_foreach(object, key, value)
		json_array_append_new(keys, json_string(key));
	return keys;
}

int
method_set_replicas(struct server *srv, json_t *req, struct answer *a)
{
	struct server_selection sel;
	json_t                 *spread;
	size_t                  nr;
	int                     rc = server_selection_init(srv, req, &sel, a);

	if (rc != 0)
		return rc;
	pthread_mutex_lock(&srv->lock);
	rc = server_selection_check(srv, &sel, a);
	pthread_mutex_unlock(&srv->lock);
	nr = json_object_size(sel.addrs);
	spread = srv->cfg->ms_spread ? choose_hosts(srv, NULL, SERVER_REPLICAS_MAX) : NULL;
	if (rc == 0 && (nr > SERVER_REPLICAS_MAX || nr % 2 == 0))
		rc = answer_fail(a, -DER_INVAL, "%zu hosts are named, expected 1, 3 or 5: a majority of them must be running", nr);
	if (rc == 0 && nr < json_object_size(spread))
		rc = answer_fail(
			a, -DER_INVAL,
			"mgmt_svc_spread keeps the system database on %zu hosts: name that many, or turn it off on all servers",
			json_object_size(spread));
	if (rc == 0)
		rc = start_move(srv, sel.addrs, a);
	if (rc == 0)
		a->response = json_pack("{s:o}", "moving_to", keys_of(sel.addrs));
	json_decref(spread);
	server_selection_free(&sel);
	return rc;
}

int
method_get_replicas(struct server *srv, json_t *req, struct answer *a)
{
	struct replica_set set;

	pthread_mutex_lock(&srv->lock);
	current_set(srv, &set);
	a->response = json_pack("{s:o, s:o, s:s}", "replicas", replica_set_names(&set), "moving_to", keys_of(srv->db->now->wanted),
				"obstacle", srv->mover != NULL ? srv->mover->obstacle : "");
	pthread_mutex_unlock(&srv->lock);
	return 0;
}
