/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/members/server_remove.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/server/keys/server_keys.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/pool_facts.h"
#include "control/server/pools/server_guard.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_ms_move.h"
#include "control/server/host/server_notes.h"
#include "control/server/pools/server_pool_call.h"
#include "control/server/members/ms_removal_plan.h"
#include "control/server/members/server_select.h"
#include "drpc/drpc_modules.h"

struct removal {
	struct server      *srv;
	struct rank_array   ranks;
	struct rank_array   asked; /**< the silent ones that did not answer in this request */
	json_t             *hosts; /**< {address: true} of the hosts that keep no rank */
	const struct ms_db *db;    /**< when the request began */
	bool                force;
	const char         *caller_key;
	char                waits_for[1024];
};

static bool
contains_rank(const uint32_t *ranks, size_t nr, uint64_t rank)
{
	for (size_t i = 0; i < nr; i++)
		if (ranks[i] == rank)
			return true;
	return false;
}

/* ---- ranks that were removed ---- */

void
server_hide_removed(struct server *srv, Mgmt__PoolQueryResp *query)
{
	uint32_t rank_targets = query->total_targets / MAX_OF(query->total_engines, 1U);
	size_t   kept_nr = 0;

	pthread_mutex_lock(&srv->lock);
	for (size_t i = 0; i < query->n_disabled_ranks; i++) {
		uint32_t rank = query->disabled_ranks[i];

		if (!ms_db_rank_is_removed(srv->db->now, rank) ||
		    !contains_rank(query->vacated_ranks, query->n_vacated_ranks, rank)) {
			query->disabled_ranks[kept_nr++] = rank;
			continue;
		}
		query->total_engines--;
		query->total_targets -= rank_targets;
		query->disabled_targets -= rank_targets;
	}
	pthread_mutex_unlock(&srv->lock);
	query->n_disabled_ranks = kept_nr;
}

/* ---- the pools ---- */

static int
start_departure(struct removal *rm, const struct ms_pool *pool, enum departure departure, const struct rank_array *ranks,
		struct answer *a)
{
	json_t *req;
	int     rc;

	if (departure != DEPARTURE_DRAIN && !rm->force)
		return answer_fail(
			a, -DER_NO_PERM,
			"pool %s: rank %u is out of service, so it cannot be drained. Bring it back, or use --force to rebuild "
			"its data from the other replicas and to give up its data without redundancy",
			pool->label, ranks->v[0]);
	req = json_pack("{s:s, s:o, s:b}", "id", pool->uuid, "ranks", pool_ranks_json(ranks->v, ranks->n), "force",
			departure == DEPARTURE_GIVE_UP);
	rc = departure == DEPARTURE_DRAIN ? method_pool_drain(rm->srv, req, a) : method_pool_exclude(rm->srv, req, a);
	json_decref(req);
	json_decref(a->response);
	a->response = NULL;
	if (rc == -DER_RF && departure == DEPARTURE_EXCLUDE)
		answer_fail(a, rc,
			    "pool %s has too little redundancy to do without rank %u: bring it back, or see `dmg pool accept-loss`",
			    pool->label, ranks->v[0]);
	return rc;
}

/** Notes what the pool is doing. Errors: BUSY it waits for an administrator */
static int
note_progress(struct removal *rm, const struct ms_pool *pool, const Mgmt__PoolQueryResp *query, struct answer *a)
{
	json_t     *notes = server_notes_pool(query->outlook, pool->label, "");
	const char *note = json_string_value(json_array_get(notes, query->verdict != 0 ? json_array_size(notes) - 1 : 0));

	snprintf(rm->waits_for, sizeof(rm->waits_for), "pool %s: %s", pool->label, note != NULL ? note : "its data is moving");
	json_decref(notes);
	if (query->verdict == 0 && query->rebuild_status == -DER_OP_CANCELED)
		return answer_fail(a, -DER_BUSY,
				   "the rebuild of pool %s is stopped: run `dmg pool rebuild start %s`, and repeat this command",
				   pool->label, pool->label);
	return query->verdict != 0 || query->next == POOL_QUERY_NEXT_WAITS ? answer_fail(a, -DER_BUSY, "%s", rm->waits_for) : 0;
}

/**
 * A dead rank may have returned since the leader last asked it, and an exclusion would give up what a drain can save.
 * Errors: ALREADY one has returned, so rm->db is out of date
 */
static int
ask_silent_ranks(struct removal *rm, const Mgmt__PoolQueryResp *query, struct answer *a)
{
	MS_EACH(rank, pool_ranks_view(&rm->ranks)) {
		const struct ms_member *member = ms_db_member(rm->db, *rank);
		int                     rc;

		if (member->state != MS_MEMBER_JOINED || !member->silent || !pool_facts_serves(query, *rank) ||
		    contains_rank(rm->asked.v, rm->asked.n, *rank))
			continue;
		rc = server_dead_revive(rm->srv, *rank, a);
		if (rc != -DER_AGAIN)
			return rc ?: -DER_ALREADY;
		rm->asked.v[rm->asked.n++] = *rank;
	}
	return 0;
}

static int
advance_pool(struct removal *rm, const struct ms_pool *pool, const Mgmt__PoolQueryResp *query, struct answer *a)
{
	struct rank_array *ranks = calloc(DEPARTURE_NR, sizeof(*ranks));
	bool               is_busy = query->rebuild_state == POOL_QUERY_REBUILD_BUSY, is_stuck = false;
	int                rc = 0;

	if (ranks == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; i < rm->ranks.n; i++) {
		struct rank_array *alike = &ranks[departure_of(rm->db, query, rm->ranks.v[i])];

		alike->v[alike->n++] = rm->ranks.v[i];
		/* A copy waits for a dead rank that nobody excludes. */
		is_stuck |= ms_db_member(rm->db, rm->ranks.v[i])->silent && pool_facts_serves(query, rm->ranks.v[i]);
	}
	if (!departure_of_service_is_done(query, pool_ranks_view(&rm->ranks)))
		snprintf(rm->waits_for, sizeof(rm->waits_for), "pool %s: its service is moving", pool->label);
	if (ranks[DEPARTURE_DONE].n < rm->ranks.n)
		rc = note_progress(rm, pool, query, a);
	for (int departure = DEPARTURE_GIVE_UP; departure > DEPARTURE_DONE && rc == 0; departure--)
		if (ranks[departure].n > 0 && (!is_busy || (is_stuck && departure == DEPARTURE_EXCLUDE)))
			rc = start_departure(rm, pool, departure, &ranks[departure], a);
	free(ranks);
	return rc;
}

static int
leave_pool(struct removal *rm, const struct ms_pool *pool, struct answer *a)
{
	json_t          *req = json_pack("{s:s, s:b}", "id", pool->uuid, "health_only", 1);
	struct pool_call call;
	int              rc = pool_query_begin(rm->srv, req, &call, a);

	json_decref(req);
	if (rc != 0)
		return rc;
	rc = ask_silent_ranks(rm, (Mgmt__PoolQueryResp *)call.resp, a);
	if (rc == 0) {
		rc = advance_pool(rm, pool, (Mgmt__PoolQueryResp *)call.resp, a);
	} else if (rc == -DER_ALREADY) {
		snprintf(rm->waits_for, sizeof(rm->waits_for), "a rank that was found dead answers again");
		rc = 0;
	}
	pool_call_end(&call);
	return rc;
}

/* ---- the system ---- */

/** A repeated request may name ranks that it has removed already. With the lock. */
static bool
is_done_already(struct removal *rm, const struct server_selection *sel)
{
	for (uint32_t i = 0; i < sel->nr; i++)
		if (!ms_db_rank_is_removed(rm->srv->db->now, sel->ranks[i]))
			return false;
	return sel->nr > 0;
}

/** Did @later take the place of @earlier? A host that was replaced keeps its name, and often its address. */
static bool
has_replaced(const struct ms_member *later, const struct ms_member *earlier, const struct server_selection *sel)
{
	const char *name = later->host;

	if (ms_member_serves(earlier) || later->idx != earlier->idx || later->rank <= earlier->rank)
		return false;
	return strcmp(later->addr, earlier->addr) == 0 ||
	       (strcmp(name, earlier->host) == 0 && server_selection_has_name(sel, name));
}

/** A host name that stands for a failed rank and for its replacement does not tell which of them is to go. With the lock. */
static int
check_hosts_are_unique(struct server *srv, const struct server_selection *sel, struct answer *a)
{
	MS_EACH(later, srv->db->now->members) {
		if (sel->nr > 0 || !server_selected(sel, later))
			continue;
		MS_EACH(earlier, srv->db->now->members) {
			uint32_t old = earlier->rank, new = later->rank;

			if (has_replaced(later, earlier, sel))
				return answer_fail(
					a, -DER_INVAL,
					"%s names both rank %u (%s) and its replacement, rank %u (%s). Nothing was removed. "
					"Name the ranks instead: `dmg system remove --ranks %u` removes the old one",
					sel->hosts, old, ms_member_state_name(earlier->state), new,
					ms_member_state_name(later->state), old);
		}
	}
	return 0;
}

/** With the lock. */
static int
collect_ranks(struct removal *rm, const struct server_selection *sel, struct answer *a)
{
	rm->db = ms_db_hold(rm->srv->db->now);
	MS_EACH(member, rm->db->members) {
		if (!server_selected(sel, member) || rm->ranks.n == RANKS_MAX)
			continue;
		rm->ranks.v[rm->ranks.n++] = member->rank;
		json_object_set_new(rm->hosts, member->addr, json_true());
	}
	MS_EACH(member, rm->db->members)
		if (!server_selected(sel, member))
			json_object_del(rm->hosts, member->addr);
	if (rm->ranks.n == rm->db->members.n)
		return answer_fail(a, -DER_INVAL, "no rank would remain; `dmg system erase` erases a whole system");
	return 0;
}

static int
exclude_ranks(struct removal *rm, const char *ranks, struct answer *a)
{
	json_t *req = json_pack("{s:s}", "ranks", ranks);
	int     rc = rm->force ? 0 : method_system_guard(rm->srv, req, a);

	if (rc == 0)
		rc = method_system_exclude(rm->srv, req, a);
	snprintf(rm->waits_for, sizeof(rm->waits_for), "the engines are stopping");
	json_decref(req);
	json_decref(a->response);
	a->response = NULL;
	return rc;
}

static int
delete_ranks(struct server *srv, struct ms_ranks gone, const char *ranks, struct answer *a)
{
	int rc;

	pthread_mutex_lock(&srv->lock);
	rc = server_change_locked(srv, ms_members_delete, &gone, a);
	server_known_distribute(srv);
	server_keys_wake(srv);
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0)
		server_event(srv, &(struct server_event){"system_ranks_removed", SEVERITY_NOTICE, .state_change = true},
			     "an administrator has removed ranks %s permanently", ranks);
	return rc;
}

static int
removal_run(struct removal *rm, const char *ranks, struct answer *a)
{
	struct removal_facts  facts = {.ranks = pool_ranks_view(&rm->ranks)};
	const struct ms_pool *pool;
	int                   rc = 0;

	while (rc == 0) {
		switch (removal_next(rm->db, &facts, &pool)) {
		case REMOVAL_ASK_POOL:
			rc = leave_pool(rm, pool, a);
			facts.asked = pool;
			facts.pools_wait = rm->waits_for[0] != '\0';
			break;
		case REMOVAL_WAIT:
			return 0;
		case REMOVAL_EXCLUDE:
			return exclude_ranks(rm, ranks, a);
		case REMOVAL_MOVE_DB:
			rc = server_mover_vacate(rm->srv, rm->hosts, a);
			facts.db_has_left = rc == 0;
			if (rc != -DER_INPROGRESS)
				break;
			snprintf(rm->waits_for, sizeof(rm->waits_for), "the system database is moving");
			return 0;
		case REMOVAL_DELETE:
			rc = server_keys_prepare_removal(rm->srv, facts.ranks, rm->caller_key, a);
			return rc != 0 ? rc : delete_ranks(rm->srv, facts.ranks, ranks, a);
		}
	}
	return rc;
}

static int
advance_removal(struct removal *rm, struct answer *a)
{
	char *ranks = text_ranks(rm->ranks.v, (uint32_t)rm->ranks.n);
	int   rc = ranks != NULL ? removal_run(rm, ranks, a) : -DER_NOMEM;

	if (rc == 0)
		a->response = json_pack("{s:s, s:s}", "ranks", ranks, "waits_for", rm->waits_for);
	free(ranks);
	return rc;
}

/** A request that names hosts cannot be repeated once they are gone, so it does not wait for the revocation of their keys. */
static void
tell_keys(struct server *srv, json_t *req, json_t *response)
{
	server_keys_tell_progress(srv, response);
	if (db_str(req, "hosts")[0] == '\0' || db_str(response, "waits_for")[0] == '\0')
		return;
	json_object_set(response, "keys_pending", json_object_get(response, "waits_for"));
	json_object_set_new(response, "waits_for", json_string(""));
}

int
method_system_remove(struct server *srv, json_t *req, struct answer *a)
{
	struct removal          rm = {.srv = srv, .force = json_is_true(json_object_get(req, "force"))};
	struct server_selection sel;
	int                     rc = server_selection_init(srv, req, &sel, a);

	if (rc != 0)
		return rc;
	rm.hosts = json_object();
	rm.caller_key = db_str(req, "caller_key");
	pthread_mutex_lock(&srv->lock);
	if (is_done_already(&rm, &sel))
		a->response = json_pack("{s:s, s:s}", "ranks", db_str(req, "ranks"), "waits_for", "");
	else if ((rc = server_selection_check(srv, &sel, a)) == 0 && (rc = check_hosts_are_unique(srv, &sel, a)) == 0)
		rc = collect_ranks(&rm, &sel, a);
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0 && rm.ranks.n > 0)
		rc = advance_removal(&rm, a);
	if (rc == 0 && rm.waits_for[0] == '\0')
		tell_keys(srv, req, a->response);
	json_decref(rm.hosts);
	ms_db_release(rm.db);
	server_selection_free(&sel);
	return rc;
}
