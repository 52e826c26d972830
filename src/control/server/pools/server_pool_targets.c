/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos_errno.h>

#include "control/server/sysdb/server_db.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"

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
};                               /* PoolRanksReq.change */

/** One result a rank, as for other commands about ranks; and who has not heard yet. */
static json_t *
ranks_json(const struct pool_call *c, const struct rank_array *ranks, const Mgmt__PoolRanksResp *resp)
{
	json_t *results = json_array();
	size_t  i;

	for (i = 0; i < ranks->n; i++)
		json_array_append_new(results, json_pack("{s:i, s:b, s:s}", "rank", (int)ranks->v[i], "errored", 0, "msg", ""));
	return json_pack("{s:s, s:o, s:I, s:o}", "id", db_str(c->rec, "uuid"), "results", results, "version",
			 (json_int_t)resp->version, "untold_ranks", pool_ranks_json(resp->untold, resp->n_untold));
}

static int
explain(struct answer *a, int rc, const struct pool_call *c, enum change change)
{
	const char *label = db_str(c->rec, "label");

	if (rc == -DER_BUSY && change == CHANGE_ACCEPT_LOSS)
		return answer_fail(a, rc,
				   "pool %s: only excluded ranks can be given up, and nothing was changed; `dmg pool query` lists "
				   "them as disabled ranks",
				   label);
	if (rc == -DER_RF && change == CHANGE_DRAIN)
		return answer_fail(a, rc,
				   "pool %s: too few nodes (fault domains) would remain for all replicas; add hosts, or exclude "
				   "the ranks and accept fewer replicas",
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
	msg.uuid = (char *)db_str(c.rec, "uuid");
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

/** The system database names all ranks that may have a part of the pool: before they get one. Add @ranks to the record, or
 *  (@add false) take them out again. */
static int
ranks_record(struct server *srv, const char *uuid, const struct rank_array *ranks, bool add, struct answer *a)
{
	json_t *rec, *list, *before;
	int     rc = 0;

	pthread_mutex_lock(&srv->lock);
	rec = server_db_pool(srv->db, uuid);
	list = json_object_get(rec, "ranks");
	before = json_deep_copy(list);
	for (size_t i = 0; i < ranks->n && add && rc == 0; i++) {
		const json_t *m = server_db_member(srv->db, ranks->v[i]);

		if (m == NULL || strcmp(db_str(m, "state"), "joined") != 0)
			rc = answer_fail(a, -DER_NONEXIST, "rank %u has not joined; see `dmg system query`", ranks->v[i]);
		for (size_t k = 0; k < json_array_size(before) && rc == 0; k++)
			if (json_integer_value(json_array_get(before, k)) == ranks->v[i])
				rc = answer_fail(a, -DER_EXIST,
						 "the pool already has rank %u; use `dmg pool reintegrate` to bring it back",
						 ranks->v[i]);
		json_array_append_new(list, json_integer(ranks->v[i]));
	}
	for (size_t k = json_array_size(list); k-- > 0 && !add;)
		for (size_t i = 0; i < ranks->n; i++)
			if (json_integer_value(json_array_get(list, k)) == ranks->v[i])
				json_array_remove(list, k);
	if (rc == 0 && server_db_save(srv->db) != 0)
		rc = answer_fail(a, -DER_IO, "the system database cannot be written");
	if (rc != 0 && rec != NULL)
		json_object_set(rec, "ranks", before);
	json_decref(before);
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

int
method_pool_extend(struct server *srv, json_t *req, struct answer *a)
{
	struct rank_array ranks;
	json_t           *rec = pool_record(srv, req, a);
	int               rc = rec == NULL ? a->status : 0;

	pool_ranks_read(json_object_get(req, "ranks"), &ranks);
	if (rc == 0 && ranks.n == 0)
		rc = answer_fail(a, -DER_INVAL, "\"ranks\" is missing: specify a list of ranks");
	if (rc == 0)
		rc = ranks_record(srv, db_str(rec, "uuid"), &ranks, true, a);
	if (rc == 0) {
		rc = change_ranks(srv, req, a, CHANGE_EXTEND);
		if (rc != 0 && ranks_record(srv, db_str(rec, "uuid"), &ranks, false, &(struct answer){0}) != 0)
			server_say("pool %s: the system database lists ranks that could not be added to the pool",
				   db_str(rec, "label"));
	}
	json_decref(rec);
	return rc;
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

int
method_pool_accept_loss(struct server *srv, json_t *req, struct answer *a)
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
	return change_ranks(srv, req, a, CHANGE_ACCEPT_LOSS);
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
	msg.uuid = (char *)db_str(c.rec, "uuid");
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
		return answer_fail(a, -DER_INVAL, "handles: a list of 1 to %u UUIDs is needed",
				   HANDLES_MAX);
	json_array_foreach(list, i, item) {
		if (!json_is_string(item))
			return answer_fail(a, -DER_INVAL, "handles: a list of UUIDs is needed");
		handles[i] = (char *)json_string_value(item);
	}
	return evict(srv, req, handles, i, a);
}
