/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Destroying pools, also without ranks that do not run. The system database remembers under "left" what such ranks still hold,
 * and server_pool_clean.c removes it when they join again.
 */
#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_change.h"
#include "control/server/server_resend.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"

/** Who takes part, and who is skipped. */
struct parts {
	struct rank_array ranks, svc, skipped;
};

/** Ranks that do not run are skipped. */
static void
choose_parts(const struct pool_call *c, struct parts *p)
{
	for (size_t i = 0; i < MIN_OF(c->rec->ranks.n, (size_t)RANKS_MAX); i++) {
		struct rank_array *part = ms_member_serves(ms_db_member(c->db, c->rec->ranks.v[i])) ? &p->ranks : &p->skipped;

		part->v[part->n++] = c->rec->ranks.v[i];
	}
	for (size_t i = 0; i < c->svc.n; i++)
		if (ms_member_serves(ms_db_member(c->db, c->svc.v[i])))
			p->svc.v[p->svc.n++] = c->svc.v[i];
}

/** Tell the engines, and remember whom they missed. */
static int
erase_shards(const struct destruction_facts *facts, struct pool_call *c, struct parts *p, struct answer *a)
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
	msg.force = facts->force;
	msg.recursive = facts->recursive;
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
	return 0;
}

static int
drop_record(struct server *srv, const struct pool_call *c, const struct parts *p, struct answer *a)
{
	int rc = pool_forget(srv, c->rec->uuid, &p->skipped, a);

	if (rc != 0)
		return answer_fail(a, rc,
				   "pool %s: its data is destroyed, but the system database cannot be written: %s; check the disk "
				   "under control_metadata, and destroy the pool again",
				   c->rec->label, d_errdesc(rc));
	a->response = json_pack("{s:o}", "skipped_ranks", pool_ranks_json(p->skipped.v, p->skipped.n));
	return 0;
}

static int
destruction_run(struct server *srv, struct pool_call *c, struct destruction_facts *facts, struct answer *a)
{
	struct parts p = {0};
	uint32_t     rank;
	int          rc = 0;

	choose_parts(c, &p);
	while (rc == 0) {
		switch (destruction_next(c->db, c->rec, facts, &rank)) {
		case DESTRUCTION_REFUSE_RANK:
			return answer_fail(
				a, -DER_UNREACH,
				"pool %s: rank %u at %s is not running (%s): start it with `dmg system start --ranks %u`, "
				"or use --force to destroy the pool without it",
				c->rec->label, rank, ms_db_addr_of(c->db, rank),
				ms_member_state_name(ms_db_member(c->db, rank)->state), rank);
		case DESTRUCTION_REFUSE_QUORUM:
			return answer_fail(
				a, -DER_UNREACH,
				"pool %s: %zu of %zu replicas of its service are not running, so it is unknown whether the "
				"pool is in use; --force destroys it anyway, with its containers",
				c->rec->label, c->svc.n - p.svc.n, c->svc.n);
		case DESTRUCTION_REFUSE_USED:
			return answer_fail(a, -DER_BUSY,
					   "pool %s has containers on %zu ranks, %zu ranks do not tell, and its service lacks "
					   "replicas: `dmg pool "
					   "recover-service` may save the pool, and --recursive destroys it with its containers",
					   c->rec->label, facts->held.used_nr, facts->held.unknown_nr);
		case DESTRUCTION_SURVEY:
			facts->held = pool_holdings_of(srv, c->rec);
			break;
		case DESTRUCTION_ERASE_UNASKED:
			p.svc.n = 0;
			/* fall through */
		case DESTRUCTION_ERASE:
			rc = erase_shards(facts, c, &p, a);
			facts->is_erased = rc == 0;
			if (rc == -DER_NONEXIST && facts->held.is_known && !facts->has_no_service) {
				facts->has_no_service = true;
				a->error[0] = '\0';
				rc = a->status = 0;
			}
			break;
		case DESTRUCTION_DROP:
			return drop_record(srv, c, &p, a);
		}
	}
	return rc;
}

int
method_pool_destroy(struct server *srv, json_t *req, struct answer *a)
{
	struct destruction_facts facts = {.force = json_is_true(json_object_get(req, "force")),
					  .recursive = json_is_true(json_object_get(req, "recursive"))};
	struct pool_call         c;
	int                      rc = pool_call_begin(srv, req, &c, a);

	if (rc != 0)
		return rc;
	rc = destruction_run(srv, &c, &facts, a);
	if (rc == 0)
		server_event(srv, &(struct server_event){"pool_destroyed", SEVERITY_NOTICE, .pool = c.rec->uuid},
			     "pool %s was destroyed", c.rec->label);
	pool_call_end(&c);
	return rc;
}

int
resume_pool_destroy(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db   *db = server_db_get(srv);
	const struct ms_left *left = ms_db_left(db, a->subject);
	struct ms_ranks       skipped = left != NULL ? left->ranks : (struct ms_ranks){0};

	a->response = json_pack("{s:o}", "skipped_ranks", pool_ranks_json(skipped.v, skipped.n));
	ms_db_release(db);
	return 0;
}
