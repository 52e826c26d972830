/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Ranks that an administrator excludes from the system, and ranks that were found dead while the system's self_heal kept
 * them in. The leader keeps asking those, because no engine reports their return.
 *
 *     joined ── exclude ──▶ adminexcluded ── clear ──▶ excluded ── its engine starts ──▶ joined
 *
 * The engine of an excluded rank is stopped; started again, it is refused, and ends.
 */
#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/server_fan.h"
#include "control/server/pools/server_pool_call.h"
#include "control/server/sysdb/server_sysprop.h"
#include "control/server/members/server_witness.h"
#include "control/server/sysdb/server_lead.h"
#include "drpc/drpc_modules.h"
#include "platform/platform.h"

#define WATCH_PAUSE_S  2  /* between two rounds of questions to the dead */
#define WATCHER_NR_MAX 32 /* threads of a round; a dead host holds one up for some seconds */
#define PING_S         10 /* the engine waits 3 s for the other rank */

/* ---- by an administrator ---- */

struct exclusion {
	const struct server_selection *sel;
	bool                           clear;
	json_t                        *results; /**< [{"rank", "action", "state", "addr", "errored", "msg"}] */
};

static int
set_states(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct exclusion *exclusion = arg;
	bool                    clear = exclusion->clear;

	MS_EACH(each, draft->members) {
		struct ms_member *m = ms_db_edit(draft, each);

		if (!server_selected(exclusion->sel, m))
			continue;
		if (!clear || m->state == MS_MEMBER_BARRED) { /* who is not excluded has nothing to be cleared */
			m->state = clear ? MS_MEMBER_EXCLUDED : MS_MEMBER_BARRED;
			m->info = clear ? "" : "excluded by an administrator";
		}
		json_array_append_new(exclusion->results,
				      json_pack("{s:I, s:s, s:s, s:s, s:b, s:s}", "rank", (json_int_t)m->rank, "action",
						clear ? "clear admin-excluded state" : "set admin-excluded state", "state",
						ms_member_state_name(m->state), "addr", m->addr, "errored", 0, "msg", ""));
	}
	draft->map_version++;
	return 0;
}

int
method_system_exclude(struct server *srv, json_t *req, struct answer *a)
{
	static const struct server_fan stop = {.method = "host/stop-ranks", .action = "stop", .force = true};
	static const struct server_fan start = {.method = "host/start-ranks", .action = "start", .no_wait = true};
	struct server_selection        sel;
	bool                           clear = json_is_true(json_object_get(req, "clear"));
	json_t                        *results = NULL;
	int                            rc = server_selection_init(srv, req, &sel, a);

	if (rc != 0)
		return rc;
	pthread_mutex_lock(&srv->lock);
	rc = server_selection_check(srv, &sel, a);
	if (rc == 0) {
		results = json_array();
		rc = server_change_locked(srv, set_states, &(struct exclusion){&sel, clear, results}, a);
	}
	pthread_mutex_unlock(&srv->lock);
	for (size_t i = 0; i < json_array_size(results) && rc == 0; i++) {
		uint32_t rank = (uint32_t)db_int(json_array_get(results, i), "rank");

		server_event(srv,
			     &(struct server_event){"system_rank_excluded", SEVERITY_NOTICE, .state_change = true, .of_rank = true,
						    .rank = rank},
			     clear ? "an administrator allowed rank %u to rejoin" : "rank %u was excluded by an administrator",
			     rank);
	}
	if (rc == 0) {
		if (!clear) /* the others go on without it before it is stopped */
			server_ms_distribute(srv);
		json_decref(server_fan_out(srv, &sel, clear ? &start : &stop));
		a->response = json_pack("{s:O}", "results", results);
	}
	json_decref(results);
	server_selection_free(&sel);
	return rc;
}

/* ---- found dead, and left in ---- */

void
server_dead_note(struct ms_db *draft, struct ms_member *member, uint32_t by)
{
	member->silent = true;
	member->info = ms_db_printf(draft, "found dead by rank %u; self_heal does not exclude it", by);
}

/** Returns @in_doubt if nobody can tell. */
static bool
answers_any_engine(struct server *srv, uint32_t rank, bool in_doubt)
{
	Mgmt__PingRankReq     msg = MGMT__PING_RANK_REQ__INIT;
	struct server_engine *eng;
	ProtobufCMessage     *resp;
	bool                  alive;

	pthread_mutex_lock(&srv->lock);
	eng = server_any_engine(srv);
	pthread_mutex_unlock(&srv->lock);
	msg.rank = rank;
	if (eng == NULL ||
	    server_engine_call(eng, DRPC_METHOD_MGMT_PING_RANK, &msg.base, &mgmt__daos_resp__descriptor, PING_S, &resp) != 0)
		return in_doubt;
	alive = ((Mgmt__DaosResp *)resp)->status == 0;
	protobuf_c_message_free_unpacked(resp, NULL);
	return alive;
}

/** The same. A new process of a crashed engine answers pings too, but counts only when it has joined. */
static bool
answers(struct server *srv, uint32_t rank, bool in_doubt)
{
	const struct ms_member *member;
	struct server_roster    roster;
	enum ms_reach           reach = MS_REACH_NO;
	int                     rc;

	pthread_mutex_lock(&srv->lock);
	rc = server_roster_init(&roster, srv, server_roster_doc(srv));
	pthread_mutex_unlock(&srv->lock);
	if (rc != 0)
		return in_doubt;
	member = ms_roster_find(&roster.roster, rank);
	if (member != NULL)
		reach = ms_return_judge(&roster.roster, member);
	if (reach != MS_REACH_NO && server_member_has_ended(srv, member))
		reach = MS_REACH_NO;
	server_roster_fini(&roster);
	return reach == MS_REACH_UNKNOWN ? answers_any_engine(srv, rank, in_doubt) : reach == MS_REACH_YES;
}

/** Ranks that were found dead; who is back, or is excluded, is no longer among them. With the lock. */
static void
dead_ranks(struct server *srv, struct rank_array *dead)
{
	dead->n = 0;
	MS_EACH(m, srv->db->now->members)
		if (m->silent && m->state == MS_MEMBER_JOINED && dead->n < RANKS_MAX)
			dead->v[dead->n++] = m->rank;
}

bool
server_dead_any(struct server *srv)
{
	struct rank_array dead;

	dead_ranks(srv, &dead);
	return dead.n > 0;
}

struct second_look {
	uint32_t rank;
	bool     alive;
	bool     was_silent;
};

static int
settle_dead(struct ms_db *draft, void *arg, struct answer *a)
{
	struct second_look *look = arg;
	struct ms_member   *m = ms_db_edit(draft, ms_db_member(draft, look->rank));

	if (!ms_member_is(m, MS_MEMBER_JOINED) || !m->silent)
		return 0;
	look->was_silent = true;
	m->silent = false;
	m->info = look->alive ? "" : "found dead";
	if (!look->alive)
		m->state = MS_MEMBER_EXCLUDED;
	draft->map_version++;
	return 0;
}

int
server_dead_revive(struct server *srv, uint32_t rank, struct answer *a)
{
	struct second_look      look = {.rank = rank, .alive = true};
	const struct ms_db     *db = server_db_get(srv);
	const struct ms_member *member = ms_db_member(db, look.rank);
	bool                    is_silent = ms_member_is(member, MS_MEMBER_JOINED) && member->silent;
	int                     rc;

	ms_db_release(db);
	if (!is_silent)
		return 0;
	rc = answers(srv, look.rank, false) ? server_change(srv, settle_dead, &look, a) : -DER_AGAIN;
	if (rc != 0 || !look.was_silent)
		return rc;
	server_event(srv,
		     &(struct server_event){"swim_rank_alive", SEVERITY_NOTICE, .state_change = true, .of_rank = true,
					    .rank = look.rank},
		     "rank %u answers again", look.rank);
	server_ms_distribute_soon(srv);
	return 0;
}

struct round {
	struct server    *srv;
	struct rank_array dead;
	size_t            asked_nr; /**< under the server's lock */
};

static void
round_ask(void *arg)
{
	struct round  *round = arg;
	struct server *srv = round->srv;

	pthread_mutex_lock(&srv->lock);
	while (round->asked_nr < round->dead.n && !srv->quit && server_ms_in_office(srv)) {
		uint32_t rank = round->dead.v[round->asked_nr++];

		pthread_mutex_unlock(&srv->lock);
		(void)!server_dead_revive(srv, rank, NULL);
		pthread_mutex_lock(&srv->lock);
	}
	pthread_mutex_unlock(&srv->lock);
}

/** With the lock, which it releases while it asks and while it pauses. */
static void
watch_round(struct server *srv)
{
	struct round        round = {.srv = srv};
	struct plat_thread *threads[WATCHER_NR_MAX - 1];
	struct timespec     until;
	size_t              nr = 0;

	dead_ranks(srv, &round.dead);
	pthread_mutex_unlock(&srv->lock);
	while (nr < ARRAY_NR(threads) && nr + 1 < round.dead.n &&
	       plat_thread_create("dead-ask", round_ask, &round, &threads[nr]) == 0)
		nr++;
	round_ask(&round);
	while (nr > 0)
		plat_thread_join(threads[--nr]);
	pthread_mutex_lock(&srv->lock);
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += WATCH_PAUSE_S;
	while (!srv->quit && pthread_cond_clockwait(&srv->changed, &srv->lock, CLOCK_MONOTONIC, &until) == 0)
		;
}

static void
watch_thread(void *arg)
{
	struct server *srv = arg;

	pthread_mutex_lock(&srv->lock);
	while (!srv->quit) {
		if (server_ms_in_office(srv) && server_dead_any(srv))
			watch_round(srv);
		else
			pthread_cond_wait(&srv->changed, &srv->lock);
	}
	pthread_mutex_unlock(&srv->lock);
}

int
server_dead_watch_start(struct server *srv)
{
	return plat_thread_create("dead-watch", watch_thread, srv, &srv->dead_watch);
}

void
server_dead_watch_stop(struct server *srv)
{
	pthread_mutex_lock(&srv->lock);
	srv->quit = true;
	pthread_cond_broadcast(&srv->changed);
	pthread_mutex_unlock(&srv->lock);
	if (srv->dead_watch != NULL)
		plat_thread_join(srv->dead_watch);
	srv->dead_watch = NULL;
}

/** What self_heal's `exclude` would have done. */
static int
exclude_dead(struct server *srv, struct answer *a)
{
	struct rank_array dead;

	pthread_mutex_lock(&srv->lock);
	dead_ranks(srv, &dead);
	pthread_mutex_unlock(&srv->lock);
	for (size_t i = 0; i < dead.n; i++) {
		struct second_look look = {dead.v[i], answers(srv, dead.v[i], true)};
		int                rc = server_change(srv, settle_dead, &look, a);

		if (rc != 0)
			return rc;
		if (look.alive || !look.was_silent)
			continue;
		pthread_mutex_lock(&srv->lock);
		server_engine_end_hung(srv, dead.v[i]);
		pthread_mutex_unlock(&srv->lock);
		server_event(srv,
			     &(struct server_event){"swim_rank_dead", SEVERITY_ERROR, .state_change = true, .of_rank = true,
						    .rank = dead.v[i]},
			     "rank %u does not answer, and is excluded", dead.v[i]);
	}
	return dead.n > 0 ? server_ms_distribute(srv) : 0;
}

int
method_self_heal_eval(struct server *srv, json_t *req, struct answer *a)
{
	uint32_t flags;
	int      rc = 0;

	pthread_mutex_lock(&srv->lock);
	flags = server_heal_flags(srv->db->now);
	pthread_mutex_unlock(&srv->lock);
	if (flags & SERVER_HEAL_EXCLUDE)
		rc = exclude_dead(srv, a);
	if (rc == 0 && (flags & (SERVER_HEAL_POOL_EXCLUDE | SERVER_HEAL_POOL_REBUILD)))
		rc = server_pools_heal_eval(srv, a);
	if (rc == 0)
		a->response = json_object();
	return rc;
}
