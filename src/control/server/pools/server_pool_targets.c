/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_change.h"
#include "control/server/pools/server_pool_call.h"
#include "control/server/server_resend.h"
#include "drpc/drpc_modules.h"

#define REBUILD_IS_COMING 1 /* PoolQueryResp.next */

/* ---- targets out of service and back ---- */

enum change {
	CHANGE_EXCLUDE,
	CHANGE_REINTEGRATE,
	CHANGE_DRAIN,
	CHANGE_EXTEND,
	CHANGE_REBUILD,
	CHANGE_REBUILD_STOP,
	CHANGE_HEAL_EVAL,
	CHANGE_ACCEPT_LOSS = 10, /* the values before it are reports of engines */
	CHANGE_CONFIRM_TIME = 14,
	CHANGE_ACCEPT_HIDDEN = 15,
}; /* PoolRanksReq.change */

/** One result a rank, as for other commands about ranks; and who has not heard yet. */
static json_t *
ranks_json(const struct pool_call *c, const struct rank_array *ranks, const Mgmt__PoolRanksResp *resp)
{
	json_t *results = json_array();
	size_t  i;

	for (i = 0; i < ranks->n; i++)
		json_array_append_new(results, json_pack("{s:i, s:b, s:s}", "rank", (int)ranks->v[i], "errored", 0, "msg", ""));
	return json_pack("{s:s, s:o, s:I, s:o}", "id", c->rec->uuid, "results", results, "version", (json_int_t)resp->version,
			 "untold_ranks", pool_ranks_json(resp->untold, resp->n_untold));
}

static int
explain(struct answer *a, int rc, const struct pool_call *c, enum change change)
{
	const char *label = c->rec->label;

	if (rc == -DER_BUSY && (change == CHANGE_ACCEPT_LOSS || change == CHANGE_ACCEPT_HIDDEN))
		return answer_fail(a, rc,
				   "pool %s: only excluded ranks can be given up, and nothing was changed; `dmg pool query` lists "
				   "them as disabled ranks",
				   label);
	if (rc == -DER_INVAL && change == CHANGE_CONFIRM_TIME)
		return answer_fail(a, rc, "pool %s: its service runs an earlier release; upgrade all servers first", label);
	if (rc == -DER_RF && change == CHANGE_DRAIN)
		return answer_fail(a, rc,
				   "pool %s: too few nodes (fault domains) would remain for all replicas and erasure-coded cells; "
				   "add hosts, or exclude the ranks and accept fewer replicas",
				   label);
	if (rc == -DER_RF)
		return answer_fail(
			a, rc,
			"pool %s: more ranks would be out of service than its redundancy factor or its erasure-coded objects "
			"allow, and their data would be unavailable until they are reintegrated; --force excludes them anyway",
			label);
	if (rc == -DER_INPROGRESS)
		return answer_fail(a, rc,
				   "pool %s: the ranks are not in service yet. They are reintegrated automatically after they have "
				   "resynchronized. A rank that was excluded after them must return first: reintegrate it too. "
				   "`dmg pool query` shows the missing ranks",
				   label);
	if (rc == -DER_NVME_IO && change == CHANGE_EXTEND)
		return answer_fail(
			a, rc,
			"pool %s: a disk of a new rank is faulty or missing, and may have shards of the pool; replace or "
			"remove the disk that `dmg status` names, and extend the pool again",
			label);
	if (rc == -DER_NONEXIST)
		return answer_fail(a, rc, "pool %s: there is no such rank or target in the pool, or it has lost its shards", label);
	return rc;
}

static int
change_ranks(struct server *srv, json_t *req, struct answer *a, enum change change)
{
	Mgmt__PoolRanksReq msg = MGMT__POOL_RANKS_REQ__INIT;
	struct rank_array  ranks, targets, nodes, groups;
	struct pool_call   c;
	int                rc;

	pool_ranks_read(json_object_get(req, "ranks"), &ranks);
	pool_ranks_read(json_object_get(req, "targets"), &targets);
	if (ranks.n == 0 && change < CHANGE_REBUILD)
		return answer_fail(a, -DER_INVAL, "\"ranks\" is missing: specify a list of ranks");
	rc = pool_call_begin(srv, req, &c, a);
	if (rc != 0)
		return rc;
	msg.uuid = (char *)c.rec->uuid;
	msg.n_svc_ranks = c.svc.n;
	msg.svc_ranks = c.svc.v;
	msg.n_ranks = ranks.n;
	msg.ranks = ranks.v;
	msg.n_targets = targets.n;
	msg.targets = targets.v;
	msg.change = change;
	msg.force = json_is_true(json_object_get(req, "force"));
	if (change == CHANGE_EXTEND) {
		pthread_mutex_lock(&srv->lock);
		for (nodes.n = 0; nodes.n < ranks.n; nodes.n++) {
			nodes.v[nodes.n] = pool_node_of(srv, ranks.v[nodes.n]);
			groups.v[nodes.n] = pool_group_of(srv, ranks.v[nodes.n]);
		}
		pthread_mutex_unlock(&srv->lock);
		msg.n_nodes = msg.n_groups = nodes.n;
		msg.groups = groups.v;
		msg.nodes = nodes.v;
	}
	rc = pool_call_send(&c, DRPC_METHOD_MGMT_POOL_RANKS, &msg.base, &mgmt__pool_ranks_resp__descriptor, a);
	if (rc == 0)
		a->response = ranks_json(&c, &ranks, (Mgmt__PoolRanksResp *)c.resp);
	else
		rc = explain(a, rc, &c, change);
	pool_call_end(&c);
	return rc;
}

int
method_pool_exclude(struct server *srv, json_t *req, struct answer *a)
{
	return change_ranks(srv, req, a, CHANGE_EXCLUDE);
}

int
method_pool_reintegrate(struct server *srv, json_t *req, struct answer *a)
{
	return change_ranks(srv, req, a, CHANGE_REINTEGRATE);
}

int
method_pool_drain(struct server *srv, json_t *req, struct answer *a)
{
	return change_ranks(srv, req, a, CHANGE_DRAIN);
}

/** The system database names all ranks that may have a part of the pool, before they get one. */
static int
add_ranks(struct ms_db *draft, void *req, struct answer *a)
{
	struct ms_pool   *pool = ms_db_edit(draft, pool_record(draft, req, a));
	struct rank_array ranks;

	if (pool == NULL)
		return a->status;
	pool_ranks_read(json_object_get(req, "ranks"), &ranks);
	if (ranks.n == 0)
		return answer_fail(a, -DER_INVAL, "\"ranks\" is missing: specify a list of ranks");
	for (size_t i = 0; i < ranks.n; i++) {
		if (!ms_member_is(ms_db_member(draft, ranks.v[i]), MS_MEMBER_JOINED))
			return answer_fail(a, -DER_NONEXIST, "rank %u has not joined; see `dmg system query`", ranks.v[i]);
	}
	pool->ranks = ms_ranks_with(draft, pool->ranks, pool_ranks_view(&ranks));
	return 0;
}

static int
take_ranks_back(struct ms_db *draft, void *req, struct answer *a)
{
	struct ms_pool   *pool = ms_db_edit(draft, ms_db_pool(draft, db_str(req, "id")));
	struct rank_array ranks;

	pool_ranks_read(json_object_get(req, "ranks"), &ranks);
	if (pool != NULL)
		pool->ranks = ms_ranks_without(draft, pool->ranks, pool_ranks_view(&ranks));
	return 0;
}

/** Only the pool map tells, because an interrupted extension leaves its ranks in the database. Errors: EXIST | those of a query */
static int
check_not_in_map(struct server *srv, const json_t *req, struct answer *a)
{
	json_t                    *ask = json_pack("{s:s, s:b}", "id", db_str(req, "id"), "health_only", true);
	const Mgmt__PoolQueryResp *map;
	struct rank_array          ranks;
	struct pool_call           call;
	int                        rc = pool_query_begin(srv, ask, &call, a);

	json_decref(ask);
	if (rc != 0)
		return rc;
	map = (const Mgmt__PoolQueryResp *)call.resp;
	pool_ranks_read(json_object_get(req, "ranks"), &ranks);
	for (size_t i = 0; i < ranks.n && rc == 0; i++)
		if (ms_ranks_have((struct ms_ranks){map->n_enabled_ranks, map->enabled_ranks}, ranks.v[i]) ||
		    ms_ranks_have((struct ms_ranks){map->n_disabled_ranks, map->disabled_ranks}, ranks.v[i]))
			rc = answer_fail(a, -DER_EXIST, "the pool already has rank %u; use `dmg pool reintegrate` to bring it back",
					 ranks.v[i]);
	pool_call_end(&call);
	return rc;
}

/** An engine refuses a pool with more targets than it has, but its error does not say so. */
static void
explain_targets(struct server *srv, json_t *req, struct answer *a)
{
	const Mgmt__PoolQueryResp *query;
	struct answer              asked = {0};
	struct rank_array          ranks;
	struct pool_call           c;
	uint32_t                   needed_nr;

	if (pool_query_begin(srv, req, &c, &asked) != 0)
		return;
	query = (const Mgmt__PoolQueryResp *)c.resp;
	needed_nr = query->total_targets / MAX_OF(query->total_engines, 1u);
	pool_ranks_read(json_object_get(req, "ranks"), &ranks);
	MS_EACH(member, c.db->members)
		if (member->ntgts < needed_nr && ms_ranks_have(pool_ranks_view(&ranks), member->rank))
			answer_fail(a, -DER_INVAL,
				    "pool %s needs %u targets on each rank, but rank %u has %u. Set `targets: %u` in the "
				    "daos_server.yml of %s, and restart its server",
				    c.rec->label, needed_nr, member->rank, member->ntgts, needed_nr, member->addr);
	pool_call_end(&c);
}

/** Has new storage with another rank taken the place of @rank? */
static bool
rank_is_erased(const struct ms_db *db, uint32_t rank)
{
	const struct ms_member *old = ms_db_member(db, rank);

	MS_EACH(later, db->members)
		if (old != NULL && !ms_member_serves(old) && later->rank > rank && later->idx == old->idx &&
		    strcmp(later->addr, old->addr) == 0)
			return true;
	return false;
}

/**
 * New ranks get their data with the next rebuild. Its delay gives absent ranks time to return, which erased ones cannot. A rebuild
 * that waits for an administrator keeps waiting. If this fails, the rebuild begins after the delay.
 */
static void
skip_needless_delay(struct server *srv, const char *id)
{
	json_t          *ask = json_pack("{s:s, s:b}", "id", id, "health_only", true);
	struct answer    a = {0};
	struct pool_call call;

	if (pool_query_begin(srv, ask, &call, &a) == 0) {
		const Mgmt__PoolQueryResp *query = (const Mgmt__PoolQueryResp *)call.resp;
		bool                       is_needless = query->next == REBUILD_IS_COMING && query->n_lacking_ranks > 0;

		for (size_t i = 0; i < query->n_lacking_ranks; i++)
			is_needless &= rank_is_erased(call.db, query->lacking_ranks[i]);
		pool_call_end(&call);
		if (is_needless)
			(void)change_ranks(srv, ask, &a, CHANGE_REBUILD);
	}
	json_decref(a.response);
	json_decref(ask);
}

/** The ranks stay in the database unless the pool surely lacks them: `dmg system remove` drains only the pools that it names. */
static int
extend_pool(struct server *srv, json_t *req, struct answer *a)
{
	int rc = check_not_in_map(srv, req, a);

	if (rc == 0)
		rc = server_change(srv, add_ranks, req, a);
	if (rc != 0)
		return rc;
	rc = change_ranks(srv, req, a, CHANGE_EXTEND);
	if (rc == 0)
		skip_needless_delay(srv, db_str(req, "id"));
	if (rc == -DER_INVAL)
		explain_targets(srv, req, a);
	if (rc != 0 && (pool_call_is_silence(rc) || check_not_in_map(srv, req, &(struct answer){0}) != 0 ||
			server_change(srv, take_ranks_back, req, NULL) != 0))
		server_say("pool %s may have got the new ranks: repeat `dmg pool extend`", db_str(req, "id"));
	return rc;
}

int
method_pool_extend(struct server *srv, json_t *req, struct answer *a)
{
	static pthread_mutex_t one_at_a_time = PTHREAD_MUTEX_INITIALIZER; /* Or one takes back what another has added. */
	int                    rc;

	pthread_mutex_lock(&one_at_a_time);
	rc = extend_pool(srv, req, a);
	pthread_mutex_unlock(&one_at_a_time);
	return rc;
}

/** The map lacked the ranks when the earlier attempt began, so that attempt has added them if they are there now. */
int
resume_pool_extend(struct server *srv, json_t *req, struct answer *a)
{
	struct rank_array ranks;
	struct pool_call  call;
	int               rc = method_pool_extend(srv, req, a);

	if (rc != -DER_EXIST || (rc = pool_query_begin(srv, req, &call, a)) != 0)
		return rc;
	pool_ranks_read(json_object_get(req, "ranks"), &ranks);
	a->response = ranks_json(&call, &ranks, &(Mgmt__PoolRanksResp){.version = ((Mgmt__PoolQueryResp *)call.resp)->version});
	pool_call_end(&call);
	return 0;
}

int
method_pool_rebuild_start(struct server *srv, json_t *req, struct answer *a)
{
	return change_ranks(srv, req, a, CHANGE_REBUILD);
}

int
method_pool_rebuild_stop(struct server *srv, json_t *req, struct answer *a)
{
	return change_ranks(srv, req, a, CHANGE_REBUILD_STOP);
}

static int
loss_accept(struct server *srv, json_t *req, struct answer *a, enum change change)
{
	json_t *ranks = json_object_get(req, "ranks"), *rank;
	bool    is_valid = ranks == NULL || (json_is_array(ranks) && json_array_size(ranks) <= RANKS_MAX);
	size_t  i;

	json_array_foreach(ranks, i, rank)
		is_valid &= json_is_integer(rank) && json_integer_value(rank) >= 0 && json_integer_value(rank) < UINT32_MAX;
	if (!is_valid || json_object_get(req, "targets") != NULL)
		return answer_fail(a, -DER_INVAL, "\"ranks\" must be a list of rank numbers, and \"targets\" cannot be given");
	if (!json_is_true(json_object_get(req, "force")))
		return answer_fail(a, -DER_NO_PERM, "accepting a loss cannot be undone, and requires \"force\"");
	return change_ranks(srv, req, a, change);
}

int
method_pool_accept_loss(struct server *srv, json_t *req, struct answer *a)
{
	return loss_accept(srv, req, a, CHANGE_ACCEPT_LOSS);
}

/** This is a method of its own, because a server of an earlier release would ignore a member of the request. */
int
method_pool_accept_hidden(struct server *srv, json_t *req, struct answer *a)
{
	return loss_accept(srv, req, a, CHANGE_ACCEPT_HIDDEN);
}

int
method_pool_confirm_time(struct server *srv, json_t *req, struct answer *a)
{
	return change_ranks(srv, req, a, CHANGE_CONFIRM_TIME);
}

int
pool_heal_eval(struct server *srv, json_t *req, struct answer *a)
{
	return change_ranks(srv, req, a, CHANGE_HEAL_EVAL);
}

/** @handles [nr], none: all, or those of a machine that the request names */
static int
evict(struct server *srv, json_t *req, char **handles, size_t nr, struct answer *a)
{
	Mgmt__PoolEvictReq msg = MGMT__POOL_EVICT_REQ__INIT;
	struct pool_call   c;
	int                rc = pool_call_begin(srv, req, &c, a);

	if (rc != 0)
		return rc;
	msg.n_handles = nr;
	msg.handles = handles;
	msg.machine = (char *)db_str(req, "machine");
	msg.uuid = (char *)c.rec->uuid;
	msg.n_svc_ranks = c.svc.n;
	msg.svc_ranks = c.svc.v;
	rc = pool_call_send(&c, DRPC_METHOD_MGMT_POOL_EVICT, &msg.base, &mgmt__pool_evict_resp__descriptor, a);
	if (rc == 0)
		a->response = json_pack("{s:i}", "count", ((Mgmt__PoolEvictResp *)c.resp)->count);
	pool_call_end(&c);
	return rc;
}

int
method_pool_evict(struct server *srv, json_t *req, struct answer *a)
{
	return evict(srv, req, NULL, 0, a);
}

#define HANDLES_MAX 256u

/** An agent's, for processes that ended: who knows a handle's UUID may close it. */
int
method_pool_close_handles(struct server *srv, json_t *req, struct answer *a)
{
	json_t *list = json_object_get(req, "handles"), *item;
	char   *handles[HANDLES_MAX];
	size_t  i;

	if (json_array_size(list) == 0 || json_array_size(list) > HANDLES_MAX)
		return answer_fail(a, -DER_INVAL, "handles: a list of 1 to %u UUIDs is needed", HANDLES_MAX);
	json_array_foreach(list, i, item) {
		if (!json_is_string(item))
			return answer_fail(a, -DER_INVAL, "handles: a list of UUIDs is needed");
		handles[i] = (char *)json_string_value(item);
	}
	return evict(srv, req, handles, i, a);
}
