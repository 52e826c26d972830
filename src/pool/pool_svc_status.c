/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The pool service's verdict on the pool's data, the events that announce it, and the status that replies carry.
 *
 * The verdict follows from the pool map and from the redundancy factors of the containers. Both are durable, so a new
 * leader comes to the same verdict. It announces a bad verdict again, because the old leader may have died before it could.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "placement/pl_class.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"

/* ---- the verdict ---- */

static enum pool_verdict
worst_verdict(const struct pool_map *map, uint32_t lowest_fac, uint32_t highest_fac)
{
	enum pool_verdict worst = POOL_DATA_SERVED;

	for (uint32_t fac = lowest_fac; fac <= highest_fac; fac++) {
		enum pool_verdict verdict = pool_map_verdict(map, fac);

		worst = MAX_OF(worst, verdict);
	}
	return worst;
}

static bool
serves_any_container(const struct pool_map *map)
{
	return worst_verdict(map, 0, DAOS_PROP_CO_REDUN_RF4) == POOL_DATA_SERVED;
}

/** Fills the cache under the read lock, so that no container is created or destroyed meanwhile. */
MAY_YIELD static int
facs_load(struct pool_svc *svc)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;
	struct pool_cont_facs          facs = POOL_CONT_FACS_NONE;
	struct rdb_tx                 *tx;
	int                            rc = pool_tx_begin(svc, false, &tx);

	if (rc != 0)
		return rc;
	rc = ops == NULL ? 0 : ops->redun_facs(tx, &facs);
	if (rc == 0) {
		svc->ps_verdict.facs = facs;
		svc->ps_verdict.has_facs = true;
	}
	return pool_tx_end(svc, tx, false, rc);
}

/** A pool without containers has no data that could wait. A loss still counts, because it would affect new containers. */
MAY_YIELD static int
verdict_find(struct pool_svc *svc, enum pool_verdict *ret_verdict)
{
	const struct pool_cont_facs   *facs = &svc->ps_verdict.facs;
	uint64_t                       of_pool = 0;
	int                            rc = 0;

	*ret_verdict = POOL_DATA_SERVED;
	if (serves_any_container(svc->ps_map))
		return 0;
	if (!svc->ps_verdict.has_facs)
		rc = facs_load(svc);
	if (rc == 0 && facs->lowest > facs->highest)
		rc = pool_svc_num_prop(svc, DAOS_PROP_PO_REDUN_FAC, &of_pool);
	if (rc != 0)
		return rc;
	if (facs->lowest <= facs->highest)
		*ret_verdict = worst_verdict(svc->ps_map, pool_judged_fac(facs->lowest, facs->weakest), facs->highest);
	else if (pool_map_verdict(svc->ps_map, (uint32_t)of_pool) == POOL_DATA_LOST)
		*ret_verdict = POOL_DATA_LOST;
	return 0;
}

static void
verdict_announce(struct pool_svc *svc, enum pool_verdict verdict)
{
	static const struct {
		const char      *id;
		enum dss_ras_sev sev;
		const char      *text;
	} events[] = {
		[POOL_DATA_SERVED] = {"pool_data_available", DSS_RAS_NOTICE,
				      "no data is lost or waits for excluded ranks any more"},
		[POOL_DATA_WAITING] =
			{"pool_data_unavailable", DSS_RAS_ERROR,
			 "some data is unavailable, because more hosts are excluded than a container's rd_fac allows. "
			 "Restart them, and do not format them. `dmg pool query` says more"},
		[POOL_DATA_LOST] = {"pool_data_lost", DSS_RAS_ERROR,
				    "data may be lost: more hosts failed than a container's rd_fac allows. Save the output of "
				    "`daos container list-damaged --all` for each container, then run `dmg pool accept-loss`"},
	};
	struct dss_ras event = {
		.id = events[verdict].id,
		.sev = events[verdict].sev,
		.state_change = true,
		.pool = svc->ps_rsvc.rs_uuid,
	};

	dss_ras(svc->ps_rsvc.rs_engine, &event, "%s; map version %u", events[verdict].text, pool_map_version(svc->ps_map));
}

MAY_YIELD int
pool_svc_verdict_update(struct pool_svc *svc)
{
	enum pool_verdict verdict;
	int               rc = verdict_find(svc, &verdict);

	if (rc != 0)
		return rc;
	svc->ps_verdict.current = verdict;
	/* After an acceptance the data waits only until the next copy begins, which needs no event. */
	if (verdict == svc->ps_verdict.announced ||
	    (verdict == POOL_DATA_WAITING && pool_map_wants_sync(svc->ps_map) && !pool_map_is_copying(svc->ps_map)))
		return 0;
	svc->ps_verdict.announced = verdict;
	verdict_announce(svc, verdict);
	return 0;
}

/** For callers that have succeeded in any case. The next query repeats an update that fails here. */
MAY_YIELD static void
verdict_update_or_log(struct pool_svc *svc)
{
	int rc = pool_svc_verdict_update(svc);

	if (rc != 0)
		D_INFO("pool " DF_UUID ": the state of its data could not be determined: " DF_RC, DP_UUID(svc->ps_rsvc.rs_uuid),
		       DP_RC(rc));
}

MAY_YIELD void
pool_svc_conts_changed(struct pool_svc *svc)
{
	svc->ps_verdict.has_facs = false;
	verdict_update_or_log(svc);
}

MAY_YIELD void
pool_svc_verdict_step_up(struct pool_svc *svc)
{
	svc->ps_verdict = (struct pool_svc_verdict){.current = POOL_DATA_SERVED, .announced = POOL_DATA_SERVED};
	verdict_update_or_log(svc);
}

struct verdict_job {
	struct engine *eng;
	uuid_t         pool;
};

MAY_YIELD static void
verdict_ult(void *arg)
{
	struct verdict_job *job = arg;
	struct rsvc_hint    hint;
	struct rsvc        *rsvc;

	if (rsvc_lookup_leader(job->eng, RSVC_CLASS_POOL, job->pool, &rsvc, &hint) == 0) {
		verdict_update_or_log(CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc));
		rsvc_put_leader(rsvc);
	}
	pool_heal_left(pool_module_of(job->eng));
	free(job);
}

void
pool_svc_verdict_schedule(struct pool_svc *svc, const struct pool_map *next)
{
	struct pool_module *pm = pool_module_of(svc->ps_rsvc.rs_engine);
	bool                was_served = MAX_OF(svc->ps_verdict.current, svc->ps_verdict.announced) == POOL_DATA_SERVED;
	struct verdict_job *job;

	if (pm->heal_stopping || (was_served && serves_any_container(next)))
		return;
	job = malloc(sizeof(*job));
	if (job == NULL)
		return;
	job->eng = svc->ps_rsvc.rs_engine;
	uuid_copy(job->pool, svc->ps_rsvc.rs_uuid);
	pm->heal_nr++;
	if (dss_ult_create(job->eng, DSS_TAG_SYS, ULT_POOL_GENERIC, verdict_ult, job, NULL) != 0) {
		pool_heal_left(pm);
		free(job);
	}
}

/* ---- stripes that are wider than the pool ---- */

/** A rank that was given up stays DOWN if no other node can take its replicas. */
uint32_t
pool_nodes_left(const struct pool_map *map)
{
	uint32_t gone = PO_ST_FAILED;

	for (uint32_t id = 0; id < pool_map_target_nr(map); id++)
		if (pool_map_target(map, id)->status == PO_COMP_ST_DOWN && !pool_map_target(map, id)->given_up)
			gone = PO_COMP_ST_DOWNOUT;
	return pool_map_nodes_with(map, ~gone);
}

bool
pool_has_shrunk(const struct pool_map *map)
{
	return pool_nodes_left(map) < MIN_OF(pool_map_node_nr(map), PL_CELL_NR_MAX);
}

bool
pool_stripes_lack_nodes(const struct pool_map *map, uint32_t cid)
{
	return cid != 0 && pool_nodes_left(map) < pl_class_data_nr(cid);
}

/* ---- the status ---- */

/** A stop ends only a copy away from excluded targets. It is not reported while another copy goes on. */
static bool
rebuild_is_stopped(const struct pool_svc *svc)
{
	bool is_affected = !pool_map_is_copying(svc->ps_map);

	for (uint32_t id = 0; id < pool_map_target_nr(svc->ps_map) && !is_affected; id++) {
		const struct pool_target *tgt = pool_map_target(svc->ps_map, id);

		is_affected = tgt->status == PO_COMP_ST_DOWN && pool_target_moves(tgt);
	}
	return svc->ps_rebuild == POOL_REBUILD_NOT && is_affected;
}

MAY_YIELD int
pool_svc_status(struct pool_svc *svc, struct pool_status *ret_status)
{
	int      rc = pool_svc_verdict_update(svc);
	uint64_t end_ns = pool_map_is_copying(svc->ps_map) ? plat_boot_ns() : svc->ps_copy_end_ns;

	if (rc != 0)
		return rc;
	*ret_status = (struct pool_status){
		.rebuild_rank = CRT_NO_RANK,
		.verdict = svc->ps_verdict.current,
		.objs = svc->ps_copied.objs,
		.recs = svc->ps_copied.recs,
		.bytes = svc->ps_copied.bytes,
		.todo_objs = svc->ps_copied.todo,
	};
	if (svc->ps_copy_ns != 0 && end_ns > svc->ps_copy_ns)
		ret_status->rebuild_s = (uint32_t)((end_ns - svc->ps_copy_ns) / NSEC_PER_SEC);
	if (rebuild_is_stopped(svc)) {
		ret_status->rebuild_rc = -DER_OP_CANCELED;
	} else if (svc->ps_rebuild_rc != 0) {
		ret_status->rebuild_rc = svc->ps_rebuild_rc;
		ret_status->rebuild_rank = svc->ps_rebuild_rank;
	}
	return 0;
}
