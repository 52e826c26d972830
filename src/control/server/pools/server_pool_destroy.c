/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Destroying pools, also without ranks that do not run. The system database remembers under "left" what such ranks still hold,
 * and server_pool_clean.c removes it when they join again.
 */
#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"

/** Who takes part, and who is skipped. */
struct parts {
	struct rank_array ranks, svc, skipped;
};

/** The system does not expect it back. NULL: there is no such rank any more. */
static bool
is_given_up(const struct ms_member *member)
{
	return member == NULL || member->state == MS_MEMBER_EXCLUDED || member->state == MS_MEMBER_BARRED;
}

/** Ranks that do not run are skipped if they are given up, or by force. */
static int
choose_parts(struct server *srv, const struct pool_call *c, bool force, struct parts *p, struct answer *a)
{
	struct rank_array all;
	const struct ms_member *m;
	size_t            i;
	int               rc = 0;

	pool_ranks_copy(c->rec->ranks, &all);
	pthread_mutex_lock(&srv->lock);
	for (i = 0; i < all.n && rc == 0; i++) {
		m = ms_db_member(srv->db->now, all.v[i]);
		if (ms_member_serves(m))
			p->ranks.v[p->ranks.n++] = all.v[i];
		else if (force || is_given_up(m))
			p->skipped.v[p->skipped.n++] = all.v[i];
		else
			rc = answer_fail(a, -DER_UNREACH,
					 "pool %s: rank %u at %s is not running (%s): start it with `dmg system start --ranks %u`, "
					 "or use --force to destroy the pool without it",
					 c->rec->label, all.v[i], m->addr, ms_member_state_name(m->state), all.v[i]);
	}
	for (i = 0; i < c->svc.n; i++)
		if (ms_member_serves(ms_db_member(srv->db->now, c->svc.v[i])))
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
			   c->rec->label, c->svc.n - living, c->svc.n);
}

/** A service that has lost its replicas does not object to the destruction, so the shards must show that the pool is empty. */
static int
check_lost_service(struct server *srv, const struct pool_call *c, struct answer *a)
{
	struct pool_holdings held = pool_holdings_of(srv, c->rec);

	if (held.used_nr == 0 || 2 * held.voter_nr > c->svc.n)
		return 0;
	return answer_fail(
		a, -DER_BUSY,
		"pool %s has containers on %zu ranks, and its service lacks replicas: `dmg pool recover-service` may save "
		"the pool, and --recursive destroys it with its containers",
		c->rec->label, held.used_nr);
}

/** Tell the engines, and remember whom they missed. */
static int
destroy(struct server *srv, const json_t *req, struct pool_call *c, struct parts *p, struct answer *a)
{
	Mgmt__PoolDestroyReq         msg = MGMT__POOL_DESTROY_REQ__INIT;
	const Mgmt__PoolDestroyResp *resp;
	size_t                       i;
	int                          rc;

	msg.uuid = (char *)c->rec->uuid;
	msg.n_svc_ranks = p->svc.n;
	msg.svc_ranks = p->svc.v;
	msg.n_ranks = p->ranks.n;
	msg.ranks = p->ranks.v;
	msg.force = json_is_true(json_object_get(req, "force"));
	msg.recursive = json_is_true(json_object_get(req, "recursive"));
	rc = pool_call_send(c, DRPC_METHOD_MGMT_POOL_DESTROY, &msg.base, &mgmt__pool_destroy_resp__descriptor, a);
	if (rc == -DER_BUSY && msg.force && msg.recursive)
		answer_fail(a, rc, "pool %s: an engine is still working on the pool; destroy it again", c->rec->label);
	else if (rc == -DER_BUSY)
		answer_fail(a, rc,
			    "pool %s is in use: it has open handles (--force overrides) or containers (--recursive overrides)",
			    c->rec->label);
	if (rc != 0)
		return rc;
	resp = (const Mgmt__PoolDestroyResp *)c->resp;
	for (i = 0; i < resp->n_missed && p->skipped.n < RANKS_MAX; i++)
		p->skipped.v[p->skipped.n++] = resp->missed[i];
	rc = pool_forget(srv, msg.uuid, &p->skipped);
	if (rc == -DER_NOTLEADER)
		return answer_fail(a, rc, "pool %s: the leader of the management service changed; destroy the pool again",
				   c->rec->label);
	if (rc != 0)
		return answer_fail(a, rc,
				   "pool %s: its data is destroyed, but the system database cannot be written: %s; check the disk "
				   "under control_metadata, and destroy the pool again",
				   c->rec->label, d_errdesc(rc));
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
	if (rc == 0 && !force && !json_is_true(json_object_get(req, "recursive")))
		rc = check_lost_service(srv, &c, a);
	if (rc == 0)
		rc = destroy(srv, req, &c, &p, a);
	if (rc == 0)
		server_event(srv, &(struct server_event){"pool_destroyed", SEVERITY_NOTICE, .pool = c.rec->uuid},
			     "pool %s was destroyed", c.rec->label);
	pool_call_end(&c);
	return rc;
}
