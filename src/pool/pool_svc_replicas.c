/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service looks after its replicas: whoever leads compares them with what there should be (pool_svc_plan.c) when the
 * map or a replica changed, and makes and removes some, one by one. It keeps no notes: what is half done is seen in the
 * replicas themselves, so another leader goes on with it.
 *
 * A new replica is made empty on its rank first and belongs to the database then (rdb_replica_add()). What is stored by
 * one that was removed is its own engine's business: pool_replica.c.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_svc_plan.h"

#define FILL_PAUSE_NS  (200 * NSEC_PER_MSEC)
#define COPY_PAUSE_NS  (20 * NSEC_PER_MSEC) /**< the first wait for a change of a copy, which is usually quick */
#define AGAIN_NS_FIRST (1 * NSEC_PER_SEC) /**< what failed is tried again after so long */
#define AGAIN_NS_MAX   (10 * NSEC_PER_SEC)
#define MAKE_TIMEOUT_S 30
#define REPORT_NS      (1 * NSEC_PER_SEC) /**< between two reports of new commits, each of which writes the system database */

/** Of a ULT. */
struct care {
	struct engine *eng;
	uuid_t         pool;
	uint64_t       term;
	d_rank_list_t *barred; /**< ranks that could not take a replica */
	uint64_t       again_ns;
	uint64_t       copy_wait_ns; /**< the next wait for a copy that should become the mirror */
	bool           changed;     /**< since the engines were told */
	bool           server_told; /**< since something changed, or we lead */
};

/* ---- steps ---- */

/** An empty replica on @rank; 0, too, when one is there. */
MAY_YIELD static int
make(struct pool_svc *svc, d_rank_t rank)
{
	crt_endpoint_t             ep = {.ep_rank = rank, .ep_tag = DSS_TAG_SYS};
	struct pool_svc_create_in *in;
	crt_rpc_t                 *rpc;
	int                        rc = crt_req_create(dss_self()->dx_ctx, &ep, POOL_OPC(POOL_SVC_CREATE), &rpc);

	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	uuid_copy(in->pool.b, svc->ps_rsvc.rs_uuid);
	in->bytes = POOL_SVC_BYTES;
	rc = crt_req_set_timeout(rpc, MAKE_TIMEOUT_S);
	if (rc == 0)
		rc = dss_rpc_send(rpc);
	if (rc == 0)
		rc = ((struct pool_svc_create_out *)rpc->cr_output)->rc;
	crt_req_decref(rpc);
	return rc;
}

MAY_YIELD static int
add(struct care *care, struct pool_svc *svc, d_rank_t rank, bool votes)
{
	int rc = make(svc, rank);

	if (rc == 0 && !votes)
		return rdb_copy_add(svc->ps_rsvc.rs_rdb, rank);
	if (rc == 0) {
		rc = rdb_replica_add(svc->ps_rsvc.rs_rdb, rank);
		care->changed |= rc == 0;
		return rc;
	}
	if (rc == -DER_AGAIN)
		return rc;
	if (care->again_ns < AGAIN_NS_MAX) /* later it has been said often enough */
		D_WARN("pool " DF_UUID ": rank %u cannot host a replica of the service; trying another rank: " DF_RC,
		       DP_UUID(care->pool), rank, DP_RC(rc));
	return d_rank_list_append(care->barred, rank);
}

MAY_YIELD static int
drop(struct care *care, struct pool_svc *svc, d_rank_t rank)
{
	int rc = rdb_replica_remove(svc->ps_rsvc.rs_rdb, rank);

	care->changed |= rc == 0;
	return rc;
}

/** Engines and control plane hear who the replicas are. */
MAY_YIELD static int
tell(struct care *care, struct pool_svc *svc)
{
	d_rank_list_t *ranks;
	int            rc = rdb_get_replicas(svc->ps_rsvc.rs_rdb, &ranks);

	if (rc != 0)
		return rc;
	if (care->changed)
		pool_svc_distribute(svc, NULL);
	care->changed = false;
	rc = ds_mgmt_pool_svc_changed(care->eng, care->pool, ranks);
	d_rank_list_free(ranks);
	care->server_told = rc == 0;
	return rc;
}

/** The system database recognizes an old image of the mirror by the commits that it lacks. */
static bool
has_unreported_commits(const struct pool_svc *svc)
{
	struct rdb_status status = rdb_status(svc->ps_rsvc.rs_rdb);

	return status.mirror != CRT_NO_RANK && status.commit != svc->ps_reported_commit;
}

/**
 * Tells the system database the copies. A mirror counts only when it has the entry that appointed it.
 * Errors: AGAIN the members are changing | BUSY the database has released this mirror before
 */
MAY_YIELD static int
report_copies(struct care *care, struct pool_svc *svc, bool settled)
{
	struct rdb           *db = svc->ps_rsvc.rs_rdb;
	struct rdb_status     status = rdb_status(db);
	struct rdb_replica    copies[RDB_REPLICA_NR_MAX];
	d_rank_t              ranks[RDB_REPLICA_NR_MAX];
	struct mgmt_svc_grant grant;
	struct mgmt_svc_claim claim = {.kind = MGMT_CLAIM_REPORT,
				       .rank = crt_rank_self(dss_crt(care->eng)),
				       .epoch = status.epoch,
				       .conf_index = status.conf_index,
				       .mirror = MGMT_NO_MIRROR,
				       .copies = {.rl_ranks = ranks, .rl_nr = rdb_copies(db, copies)},
				       .map_version = pool_map_version(svc->ps_map),
				       .commit = status.commit,
				       .settled = settled};
	int                   rc;

	if (status.conf_index > status.commit)
		return -DER_AGAIN;
	for (uint32_t i = 0; i < claim.copies.rl_nr; i++) {
		ranks[i] = copies[i].rank;
		if (copies[i].mirror && copies[i].filled)
			claim.mirror = copies[i].rank;
	}
	rc = ds_mgmt_pool_svc_claim(care->eng, care->pool, &claim, &grant);
	if (rc == -DER_STALE)
		rdb_fence(db);
	if (rc == 0)
		svc->ps_reported_commit = claim.commit;
	if (rc == 0 && claim.mirror != MGMT_NO_MIRROR && grant.mirror != claim.mirror) {
		rc = pool_mirror_release(care->eng, care->pool);
		return rc != 0 ? rc : -DER_BUSY;
	}
	return rc;
}

/**
 * Two calls come first, which fail during an upgrade. A management service of an earlier release could not release the mirror
 * again, and an engine of an earlier release cannot read a configuration that has one.
 */
MAY_YIELD static int
appoint_mirror(struct care *care, struct pool_svc *svc, d_rank_t rank)
{
	crt_rpc_t *rpc;
	int        rc = report_copies(care, svc, false);

	if (rc == 0)
		rc = pool_svc_state_ask(care->pool, rank, &rpc);
	if (rc != 0)
		return rc;
	rc = ((struct pool_svc_state_out *)rpc->cr_output)->rc;
	crt_req_decref(rpc);
	return rc != 0 ? rc : rdb_mirror_set(svc->ps_rsvc.rs_rdb, rank);
}

MAY_YIELD static int
step(struct care *care, struct pool_svc *svc, enum pool_svc_step what, d_rank_t rank)
{
	switch (what) {
	case POOL_SVC_ADD:
	case POOL_SVC_ADD_COPY:
		return add(care, svc, rank, what == POOL_SVC_ADD);
	case POOL_SVC_MIRROR:
		return appoint_mirror(care, svc, rank);
	case POOL_SVC_RELEASE:
		return pool_mirror_release(care->eng, care->pool);
	case POOL_SVC_REMOVE:
		return drop(care, svc, rank);
	case POOL_SVC_HAND_OVER:
		rdb_resign(svc->ps_rsvc.rs_rdb);
		return -DER_AGAIN; /* if nobody takes over */
	default:
		return 0;
	}
}

/** A rank that left the system will not answer, though it may have done so a moment ago. */
static void
note_dead(const struct care *care, struct rdb_replica *v, uint32_t nr)
{
	d_rank_list_t *members;

	if (crt_group_ranks(dss_crt(care->eng), &members) != 0)
		return;
	for (uint32_t i = 0; i < nr; i++)
		v[i].silent = v[i].silent || d_rank_list_find(members, v[i].rank) < 0;
	d_rank_list_free(members);
}

MAY_YIELD static int
plan_next(struct care *care, struct pool_svc *svc, enum pool_svc_step *ret_what, d_rank_t *ret_rank)
{
	struct rdb_replica   v[RDB_REPLICA_NR_MAX], copies[RDB_REPLICA_NR_MAX];
	struct pool_svc_want want = {.v = v, .copies = copies, .self = crt_rank_self(dss_crt(care->eng)), .barred = care->barred};
	uint64_t             redun_fac, data_redun_fac;
	int                  rc;

	svc->ps_care = false; /* A property can change while the reads yield, and that must cause another look. */
	rc = pool_svc_num_prop(svc, DAOS_PROP_PO_SVC_REDUN_FAC, &redun_fac);
	if (rc == 0)
		rc = pool_svc_num_prop(svc, DAOS_PROP_PO_REDUN_FAC, &data_redun_fac);
	if (rc != 0)
		return rc;
	want.keeps_copies = ds_mgmt_has_arbiter(care->eng);
	want.may_mirror = data_redun_fac > 0;
	want.copy_nr = rdb_copies(svc->ps_rsvc.rs_rdb, copies);
	note_dead(care, copies, want.copy_nr);
	want.redun_fac = (uint32_t)redun_fac;
	want.map = svc->ps_map;
	want.nr = rdb_replicas(svc->ps_rsvc.rs_rdb, v);
	note_dead(care, v, want.nr);
	svc->ps_cared_version = pool_map_version(svc->ps_map);
	*ret_what = pool_svc_plan(&want, ret_rank);
	return 0;
}

/** Returns after how long to look again; UINT64_MAX: all is well. */
MAY_YIELD static uint64_t
look(struct care *care, struct pool_svc *svc)
{
	enum pool_svc_step what;
	d_rank_t           rank;
	bool               had_commits = has_unreported_commits(svc);
	int                rc = plan_next(care, svc, &what, &rank);

	if (rc != 0)
		return AGAIN_NS_FIRST;
	rc = step(care, svc, what, rank);
	if (rc == 0 && (care->changed || !care->server_told))
		rc = tell(care, svc);
	if (rc == 0 && what == POOL_SVC_RELEASE) /* the plan sees the mirror until its release is committed */
		return COPY_PAUSE_NS;
	if (rc == 0 && what == POOL_SVC_AWAY) {
		care->copy_wait_ns = care->copy_wait_ns == 0 ? COPY_PAUSE_NS : MIN_OF(2 * care->copy_wait_ns, AGAIN_NS_FIRST);
		return care->copy_wait_ns;
	}
	if (rc == 0 && what == POOL_SVC_DONE && ds_mgmt_has_arbiter(care->eng) && pool_map_rank_nr(svc->ps_map) > 1)
		rc = report_copies(care, svc, true);
	if (rc == 0 && care->barred->rl_nr == 0)
		care->again_ns = AGAIN_NS_FIRST;
	if (rc == 0 && what != POOL_SVC_DONE)
		return what == POOL_SVC_WAIT ? FILL_PAUSE_NS : 0;
	if (rc == 0 && care->barred->rl_nr == 0)
		return had_commits || has_unreported_commits(svc) ? REPORT_NS : UINT64_MAX;
	care->barred->rl_nr = 0; /* all are asked again, later */
	care->again_ns = MIN_OF(2 * care->again_ns, AGAIN_NS_MAX);
	return care->again_ns;
}

/* ---- the ULT ---- */

/** Returns as look(); *ret_over: another one leads. */
MAY_YIELD static uint64_t
look_if_leading(struct care *care, bool *ret_over)
{
	struct rsvc_hint hint;
	struct rsvc     *rsvc;
	struct pool_svc *svc;
	uint64_t         wait_ns = UINT64_MAX;
	int              rc = rsvc_lookup_leader(care->eng, RSVC_CLASS_POOL, care->pool, &rsvc, &hint);

	if (rc == -DER_INPROGRESS) /* it steps up */
		return FILL_PAUSE_NS;
	*ret_over = rc != 0 || rsvc->rs_term != care->term;
	if (rc != 0)
		return wait_ns;
	svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	if (!*ret_over)
		wait_ns = look(care, svc);
	if (svc->ps_care)
		wait_ns = 0;
	if (!*ret_over && wait_ns == UINT64_MAX)
		svc->ps_care_term = 0;
	rsvc_put_leader(rsvc);
	return wait_ns;
}

MAY_YIELD static void
care_ult(void *arg)
{
	struct care        *care = arg;
	struct pool_module *pm = pool_module_of(care->eng);
	uint64_t            wait_ns = 0;
	bool                over = false;
	int                 stopped;

	D_ASSERT(pm->heal_nr > 0);
	ult_yield();
	while (!over && wait_ns != UINT64_MAX && !pm->heal_stopping) {
		wait_ns = look_if_leading(care, &over);
		if (wait_ns > 0 && wait_ns != UINT64_MAX)
			(void)!ult_eventual_timedwait(&pm->heal_stop, wait_ns, &stopped);
	}
	d_rank_list_free(care->barred);
	free(care);
	pool_heal_left(pm);
}

static int
care_begin(struct pool_svc *svc)
{
	struct pool_module *pm = pool_module_of(svc->ps_rsvc.rs_engine);
	struct care        *care = malloc(sizeof(*care));
	int                 rc = -DER_NOMEM;

	if (care == NULL)
		return rc;
	*care = (struct care){.eng = svc->ps_rsvc.rs_engine, .term = svc->ps_rsvc.rs_term, .again_ns = AGAIN_NS_FIRST};
	uuid_copy(care->pool, svc->ps_rsvc.rs_uuid);
	care->barred = d_rank_list_alloc(0);
	pm->heal_nr++;
	if (care->barred != NULL)
		rc = dss_ult_create(care->eng, DSS_TAG_SYS, ULT_POOL_GENERIC, care_ult, care, NULL);
	if (rc == 0)
		return 0;
	d_rank_list_free(care->barred);
	free(care);
	pool_heal_left(pm);
	return rc;
}

void
pool_svc_care(struct pool_svc *svc)
{
	D_ASSERT_SYS_XS();
	D_ASSERT(svc->ps_care_term <= svc->ps_rsvc.rs_term);
	svc->ps_care = true;
	if (svc->ps_care_term == svc->ps_rsvc.rs_term || pool_module_of(svc->ps_rsvc.rs_engine)->heal_stopping)
		return;
	if (care_begin(svc) == 0)
		svc->ps_care_term = svc->ps_rsvc.rs_term;
}

MAY_YIELD int
pool_svc_replicas_lacking(struct pool_svc *svc, uint32_t *ret_nr)
{
	struct rdb_replica v[RDB_REPLICA_NR_MAX];
	uint64_t           redun_fac;
	int                rc = pool_svc_num_prop(svc, DAOS_PROP_PO_SVC_REDUN_FAC, &redun_fac);

	if (rc == 0)
		*ret_nr = pool_svc_lacks(&(struct pool_svc_want){
			.map = svc->ps_map, .v = v, .nr = rdb_replicas(svc->ps_rsvc.rs_rdb, v), .redun_fac = (uint32_t)redun_fac});
	return rc;
}

void
pool_svc_care_changes(struct pool_svc *svc)
{
	if (svc->ps_rsvc.rs_state != RSVC_UP || svc->ps_map == NULL || svc->ps_care)
		return;
	if (pool_map_version(svc->ps_map) != svc->ps_cared_version ||
	    (svc->ps_care_term != svc->ps_rsvc.rs_term && has_unreported_commits(svc)))
		pool_svc_care(svc);
}
