/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Ranks that an administrator excludes from the system, and ranks that were found dead while the system's self_heal kept
 * them in.
 *
 *     joined ── exclude ──▶ adminexcluded ── clear ──▶ excluded ── its engine starts ──▶ joined
 *
 * The engine of an excluded rank is stopped; started again, it is refused, and ends.
 */
#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/server_fan.h"
#include "control/server/pools/server_pool_call.h"
#include "control/server/sysdb/server_sysprop.h"
#include "drpc/drpc_modules.h"

/* ---- by an administrator ---- */

/** Of the selected members; [{"rank", "action", "state", "addr", "errored", "msg"}]. With the lock. */
static json_t *
set_states(struct server *srv, const struct server_selection *sel, bool clear)
{
	const char *state = clear ? "excluded" : "adminexcluded";
	json_t     *results = json_array(), *m;
	size_t      i;

	json_array_foreach(server_db_members(srv->db), i, m) {
		if (!server_selected(sel, m))
			continue;
		if (!clear || server_member_is_barred(m)) { /* who is not excluded has nothing to be cleared */
			json_object_set_new(m, "state", json_string(state));
			json_object_set_new(m, "info", json_string(clear ? "" : "excluded by an administrator"));
		}
		json_array_append_new(results,
				      json_pack("{s:O, s:s, s:s, s:s, s:b, s:s}", "rank", json_object_get(m, "rank"), "action",
						clear ? "clear admin-excluded state" : "set admin-excluded state", "state",
						db_str(m, "state"), "addr", db_str(m, "addr"), "errored", 0, "msg", ""));
	}
	server_ms_bump(srv);
	return results;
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
		results = set_states(srv, &sel, clear);
		rc = server_ms_save(srv, a);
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
server_dead_note(json_t *member, uint32_t by)
{
	json_object_set_new(member, "dead", json_true());
	json_object_set_new(member, "info", json_sprintf("found dead by rank %u; self_heal does not exclude it", by));
}

static bool
answers(struct server *srv, uint32_t rank)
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
	    server_engine_call(eng, DRPC_METHOD_MGMT_PING_RANK, &msg.base, &mgmt__daos_resp__descriptor, 20, &resp) != 0)
		return true; /* nobody can tell */
	alive = ((Mgmt__DaosResp *)resp)->status == 0;
	protobuf_c_message_free_unpacked(resp, NULL);
	return alive;
}

/** Ranks that were found dead; who is back, or is excluded, is no longer among them. With the lock. */
static void
dead_ranks(struct server *srv, struct rank_array *dead)
{
	json_t *m;
	size_t  i;

	dead->n = 0;
	json_array_foreach(server_db_members(srv->db), i, m)
		if (json_is_true(json_object_get(m, "dead")) && strcmp(db_str(m, "state"), "joined") == 0 && dead->n < RANKS_MAX)
			dead->v[dead->n++] = (uint32_t)db_int(m, "rank");
}

bool
server_dead_any(struct server *srv)
{
	struct rank_array dead;

	dead_ranks(srv, &dead);
	return dead.n > 0;
}

/** What self_heal's `exclude` would have done. */
static int
exclude_dead(struct server *srv, struct answer *a)
{
	struct rank_array dead;
	bool              changed = false;
	int               rc = 0;

	pthread_mutex_lock(&srv->lock);
	dead_ranks(srv, &dead);
	pthread_mutex_unlock(&srv->lock);
	for (size_t i = 0; i < dead.n; i++) {
		bool    alive = answers(srv, dead.v[i]);
		json_t *m;

		pthread_mutex_lock(&srv->lock);
		m = server_db_member(srv->db, dead.v[i]);
		if (m != NULL && json_is_true(json_object_get(m, "dead"))) {
			json_object_del(m, "dead");
			json_object_set_new(m, "info", json_string(alive ? "" : "found dead"));
			if (!alive)
				json_object_set_new(m, "state", json_string("excluded"));
			changed = true;
		}
		pthread_mutex_unlock(&srv->lock);
		if (!alive)
			server_event(srv,
				     &(struct server_event){"swim_rank_dead", SEVERITY_ERROR, .state_change = true, .of_rank = true,
							    .rank = dead.v[i]},
				     "rank %u does not answer, and is excluded", dead.v[i]);
	}
	if (!changed)
		return 0;
	pthread_mutex_lock(&srv->lock);
	server_ms_bump(srv);
	rc = server_ms_save(srv, a);
	pthread_mutex_unlock(&srv->lock);
	return rc != 0 ? rc : server_ms_distribute(srv);
}

int
method_self_heal_eval(struct server *srv, json_t *req, struct answer *a)
{
	uint32_t flags;
	int      rc = 0;

	pthread_mutex_lock(&srv->lock);
	flags = server_heal_flags(server_db_doc(srv->db));
	pthread_mutex_unlock(&srv->lock);
	if (flags & SERVER_HEAL_EXCLUDE)
		rc = exclude_dead(srv, a);
	if (rc == 0 && (flags & (SERVER_HEAL_POOL_EXCLUDE | SERVER_HEAL_POOL_REBUILD)))
		rc = server_pools_heal_eval(srv, a);
	if (rc == 0)
		a->response = json_object();
	return rc;
}
