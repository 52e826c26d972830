/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Destroying pools, also without ranks that do not run. The system database remembers under "left" what such ranks still hold,
 * and it is removed when they join again.
 */
#include <daos_errno.h>
#include <string.h>
#include <strings.h>

#include "control/server/server_db.h"
#include "control/server/server_events.h"
#include "control/server/server_known.h"
#include "control/server/server_pool_call.h"
#include "drpc/drpc_modules.h"

/* ---- what ranks that were away still hold ---- */

/** [{"uuid", "label", "ranks"}]. With the lock. */
static json_t *
left_list(struct server *srv)
{
	json_t *doc = server_db_doc(srv->db);

	if (json_object_get(doc, "left") == NULL)
		json_object_set_new(doc, "left", json_array());
	return json_object_get(doc, "left");
}

/** With the lock. NULL: none. */
static json_t *
left_find(struct server *srv, const char *uuid, size_t *ret_at)
{
	json_t *left;
	size_t  i;

	json_array_foreach(left_list(srv), i, left) {
		if (strcasecmp(db_str(left, "uuid"), uuid) == 0) {
			*ret_at = i;
			return left;
		}
	}
	return NULL;
}

bool
pool_is_left(struct server *srv, const char *uuid)
{
	size_t at;

	return left_find(srv, uuid, &at) != NULL;
}

/** The rank holds nothing of it any more. */
static void
left_done(struct server *srv, const char *uuid, uint32_t rank)
{
	json_t *ranks;
	size_t  at = 0, k;

	pthread_mutex_lock(&srv->lock);
	ranks = json_object_get(left_find(srv, uuid, &at), "ranks");
	for (k = json_array_size(ranks); k-- > 0;)
		if (json_integer_value(json_array_get(ranks, k)) == rank)
			json_array_remove(ranks, k);
	if (ranks != NULL && json_array_size(ranks) == 0)
		json_array_remove(left_list(srv), at);
	if (server_db_save(srv->db) != 0)
		server_say("the system database cannot be written");
	pthread_mutex_unlock(&srv->lock);
}

static void
clean_rank(struct server *srv, const json_t *left, uint32_t rank)
{
	Mgmt__PoolDestroyReq  msg = MGMT__POOL_DESTROY_REQ__INIT;
	struct server_engine *eng;
	ProtobufCMessage     *resp;
	int                   rc;

	pthread_mutex_lock(&srv->lock);
	eng = srv->quit || strcmp(db_str(server_db_member(srv->db, rank), "state"), "joined") != 0 ? NULL : server_any_engine(srv);
	pthread_mutex_unlock(&srv->lock);
	if (eng == NULL)
		return;
	msg.uuid = (char *)db_str(left, "uuid");
	msg.n_ranks = 1;
	msg.ranks = &rank;
	rc = server_engine_call(eng, DRPC_METHOD_MGMT_POOL_DESTROY, &msg.base, &mgmt__pool_destroy_resp__descriptor, 60, &resp);
	if (rc == 0) {
		rc = ((Mgmt__PoolDestroyResp *)resp)->status;
		protobuf_c_message_free_unpacked(resp, NULL);
	}
	if (rc == 0)
		left_done(srv, msg.uuid, rank);
	server_say("pool %s (%s) was destroyed while rank %u was offline: its remaining shards %s rank %u%s%s",
		   db_str(left, "label"), msg.uuid, rank, rc == 0 ? "were removed from" : "stay, until the next rank joins, on",
		   rank, rc == 0 ? "" : ": ", rc == 0 ? "" : d_errdesc(rc));
}

void
server_pool_clean(struct server *srv)
{
	json_t *all, *left, *rank;
	size_t  i, k;

	pthread_mutex_lock(&srv->lock);
	all = json_deep_copy(left_list(srv));
	pthread_mutex_unlock(&srv->lock);
	json_array_foreach(all, i, left)
		json_array_foreach(json_object_get(left, "ranks"), k, rank)
			clean_rank(srv, left, (uint32_t)json_integer_value(rank));
	json_decref(all);
}

/* ---- destroy ---- */

int
pool_forget(struct server *srv, const char *uuid, const struct rank_array *skipped)
{
	json_t *pools, *p;
	size_t  i;
	int     rc;

	pthread_mutex_lock(&srv->lock);
	pools = server_db_pools(srv->db);
	json_array_foreach(pools, i, p) {
		if (strcmp(db_str(p, "uuid"), uuid) != 0)
			continue;
		if (skipped != NULL && skipped->n > 0)
			json_array_append_new(left_list(srv),
					      json_pack("{s:s, s:s, s:o}", "uuid", uuid, "label", db_str(p, "label"), "ranks",
							pool_ranks_json(skipped->v, skipped->n)));
		json_array_remove(pools, i);
		break;
	}
	rc = server_db_save(srv->db);
	if (rc != 0)
		server_say("the system database cannot be written: %s", d_errdesc(rc));
	server_known_tell(srv);
	server_known_joined(srv); /* one that was skipped may have */
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

void
pool_creating_end(struct server *srv)
{
	json_t *pools = server_db_pools(srv->db), *p;
	bool    changed = false;

	for (size_t i = json_array_size(pools); i-- > 0;) {
		p = json_array_get(pools, i);
		if (strcmp(db_str(p, "state"), "creating") != 0)
			continue;
		server_say("the creation of pool %s did not finish: removing the incomplete pool", db_str(p, "label"));
		json_array_append_new(left_list(srv), json_pack("{s:O, s:O, s:O}", "uuid", json_object_get(p, "uuid"), "label",
								json_object_get(p, "label"), "ranks", json_object_get(p, "ranks")));
		json_array_remove(pools, i);
		changed = true;
	}
	if (changed && server_db_save(srv->db) != 0)
		server_say("the system database cannot be written");
}

/** Who takes part, and who is skipped. */
struct parts {
	struct rank_array ranks, svc, skipped;
};

/** The system does not expect it back. NULL: there is no such rank any more. */
static bool
is_given_up(const json_t *member)
{
	static const char *const states[] = {"excluded", "adminexcluded", "dead"};
	size_t                   i;

	for (i = 0; i < ARRAY_NR(states); i++)
		if (strcmp(db_str(member, "state"), states[i]) == 0)
			return true;
	return member == NULL;
}

/** Ranks that do not run are skipped if they are given up, or by force. */
static int
choose_parts(struct server *srv, const struct pool_call *c, bool force, struct parts *p, struct answer *a)
{
	struct rank_array all;
	const json_t     *m;
	size_t            i;
	int               rc = 0;

	pool_ranks_read(json_object_get(c->rec, "ranks"), &all);
	pthread_mutex_lock(&srv->lock);
	for (i = 0; i < all.n && rc == 0; i++) {
		m = server_db_member(srv->db, all.v[i]);
		if (server_member_serves(m))
			p->ranks.v[p->ranks.n++] = all.v[i];
		else if (force || is_given_up(m))
			p->skipped.v[p->skipped.n++] = all.v[i];
		else
			rc = answer_fail(a, -DER_UNREACH,
					 "pool %s: rank %u at %s is not running (%s): start it with `dmg system start --ranks %u`, "
					 "or use --force to destroy the pool without it",
					 db_str(c->rec, "label"), all.v[i], db_str(m, "addr"), db_str(m, "state"), all.v[i]);
	}
	for (i = 0; i < c->svc.n; i++)
		if (server_member_serves(server_db_member(srv->db, c->svc.v[i])))
			p->svc.v[p->svc.n++] = c->svc.v[i];
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

/** Without a majority of its replicas the service will never answer. */
static int
check_service(const struct pool_call *c, bool force, struct parts *p, struct answer *a)
{
	size_t living = p->svc.n;

	if (2 * living > c->svc.n)
		return 0;
	p->svc.n = 0;
	if (force)
		return 0;
	return answer_fail(a, -DER_UNREACH,
			   "pool %s: %zu of %zu replicas of its service are not running, so it is unknown whether the pool is in "
			   "use; --force destroys it anyway, with its containers",
			   db_str(c->rec, "label"), c->svc.n - living, c->svc.n);
}

/** Tell the engines, and remember whom they missed. */
static int
destroy(struct server *srv, const json_t *req, struct pool_call *c, struct parts *p, struct answer *a)
{
	Mgmt__PoolDestroyReq         msg = MGMT__POOL_DESTROY_REQ__INIT;
	const Mgmt__PoolDestroyResp *resp;
	size_t                       i;
	int                          rc;

	msg.uuid = (char *)db_str(c->rec, "uuid");
	msg.n_svc_ranks = p->svc.n;
	msg.svc_ranks = p->svc.v;
	msg.n_ranks = p->ranks.n;
	msg.ranks = p->ranks.v;
	msg.force = json_is_true(json_object_get(req, "force"));
	msg.recursive = json_is_true(json_object_get(req, "recursive"));
	rc = pool_call_send(c, DRPC_METHOD_MGMT_POOL_DESTROY, &msg.base, &mgmt__pool_destroy_resp__descriptor, a);
	if (rc == -DER_BUSY && msg.force && msg.recursive)
		answer_fail(a, rc, "pool %s: an engine is still working on the pool; destroy it again", db_str(c->rec, "label"));
	else if (rc == -DER_BUSY)
		answer_fail(a, rc,
			    "pool %s is in use: it has open handles (--force overrides) or containers (--recursive overrides)",
			    db_str(c->rec, "label"));
	if (rc != 0)
		return rc;
	resp = (const Mgmt__PoolDestroyResp *)c->resp;
	for (i = 0; i < resp->n_missed && p->skipped.n < RANKS_MAX; i++)
		p->skipped.v[p->skipped.n++] = resp->missed[i];
	if (pool_forget(srv, msg.uuid, &p->skipped) == -DER_NOTLEADER)
		return answer_fail(a, -DER_NOTLEADER,
				   "pool %s: the leader of the management service changed; destroy the pool again",
				   db_str(c->rec, "label"));
	a->response = json_pack("{s:o}", "skipped_ranks", pool_ranks_json(p->skipped.v, p->skipped.n));
	return 0;
}

int
method_pool_destroy(struct server *srv, json_t *req, struct answer *a)
{
	bool             force = json_is_true(json_object_get(req, "force"));
	struct parts     p = {0};
	struct pool_call c;
	int              rc = pool_call_begin(srv, req, &c, a);

	if (rc != 0)
		return rc;
	rc = choose_parts(srv, &c, force, &p, a);
	if (rc == 0)
		rc = check_service(&c, force, &p, a);
	if (rc == 0)
		rc = destroy(srv, req, &c, &p, a);
	if (rc == 0)
		server_event(srv, &(struct server_event){"pool_destroyed", SEVERITY_NOTICE, .pool = db_str(c.rec, "uuid")},
			     "pool %s was destroyed", db_str(c.rec, "label"));
	pool_call_end(&c);
	return rc;
}
