/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An engine's jobs for the driver. A job runs on all targets, and can take long. The driver repeats its request until the reply
 * says how the job has ended. A job that has failed starts again with the next request.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "object/session/obj_lease.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "rebuild/rebuild_target.h"

#define LEASES_LOOK_NS (100 * NSEC_PER_MSEC)
#define LEASES_NS_MAX  (6 * NSEC_PER_SEC)

MAY_YIELD static int
job_in_service(struct ds_pool_child *child, struct pool_heal_job *job, uint32_t status)
{
	uint64_t kept_nr = 0;
	int      rc = status == PO_COMP_ST_DRAIN && job->what != POOL_HEAL_RECLAIM && job->epoch < POOL_HEAL_NO_DRAIN
			      ? dtx_drain_check(child)
			      : 0;

	if (rc == 0 && job->what != POOL_HEAL_RECLAIM)
		rc = dtx_target_ready(child);
	if (rc == 0 && job->what != POOL_HEAL_READY)
		rc = job->what == POOL_HEAL_CLEAN ? rebuild_clean_finally(child, &kept_nr) : rebuild_clean(child, &kept_nr);
	job->kept_nr += kept_nr;
	if (job->what == POOL_HEAL_RECLAIM)
		ds_cont_reclaim_all(child);
	return rc;
}

MAY_YIELD static bool
has_old_leases(struct ds_pool_child *child)
{
	uuid_t           at = {0};
	struct vos_cont *cont;
	bool             found = false;

	while (!found && rebuild_next_cont(child, at, &cont) == 0 && cont != NULL) {
		found = obj_leases_pass_scan(child, at, cont) != 0;
		vos_cont_close(cont);
	}
	return found;
}

/**
 * A restarted target delays writes until the leases of its earlier life have expired. It spends that time out of service, where
 * nobody waits for it, unless further nodes have failed. The leases' own rules keep the data safe, whenever this returns.
 */
MAY_YIELD static void
old_leases_await(struct ds_pool_child *child)
{
	struct pool_map *map = ds_pool_map_get(child->spc_pool);
	uint64_t         until_ns = plat_boot_ns() + LEASES_NS_MAX;
	uint32_t         failed_nr;
	bool             may_wait = pool_exclusion_fits(map, &(d_rank_list_t){0}, 1, &failed_nr) && !pool_map_has_history(map);

	while (may_wait && (dtx_start_holds(child, map) || has_old_leases(child)))
		may_wait = dtx_pause(child, LEASES_LOOK_NS) && plat_boot_ns() < until_ns && !ds_pool_is_stopping(child->spc_pool) &&
			   child->spc_pool->sp_map_version == pool_map_version(map);
	pool_map_decref(map);
}

/** Until the noted epoch, the shard is as it was when it left its groups (rebuild_lost.c). */
MAY_YIELD static int
return_begin(struct ds_pool_child *child, daos_epoch_t since)
{
	int rc = 0;

	if (vos_pool_whole_to(child->spc_vos) == DAOS_EPOCH_MAX)
		rc = vos_pool_set_return_epoch(child->spc_vos, hlc_get(dss_hlc(child->spc_pool->sp_engine)));
	return rc != 0 ? rc : dtx_target_return(child, since);
}

MAY_YIELD static int
job_of_child(struct ds_pool_child *child, struct pool_heal_job *job)
{
	uint32_t status = child->spc_pool->sp_tgt_status[child->spc_tgt_idx];
	int      rc;

	switch (job->what) {
	case POOL_HEAL_RETURN:
		rc = (status & (PO_ST_FAILED | PO_COMP_ST_NEW)) != 0 ? return_begin(child, job->epoch) : 0;
		if (rc == 0 && status == PO_COMP_ST_DOWN)
			old_leases_await(child);
		return rc == 0 && D_PLANTED(D_PLANTED_EMPTIED_FIRST) && job->epoch != DAOS_EPOCH_MAX
			       ? rebuild_clean(child, &(uint64_t){0})
			       : rc;
	case POOL_HEAL_FILL:
		if (status == PO_COMP_ST_UP || (child->spc_pool->sp_moving && (status & PO_ST_HAS_ALL) != 0))
			return rebuild_pull(child, job->version, job->epoch);
		return 0;
	case POOL_HEAL_SALVAGE:
	case POOL_HEAL_SALVAGE_CELLS:
		return status & PO_ST_SERVES ? rebuild_salvage(child, job->version, job->epoch, job->what != POOL_HEAL_SALVAGE) : 0;
	case POOL_HEAL_RECLAIM:
		if ((status & PO_ST_SERVES) != 0 && job->epoch == POOL_HEAL_IF_CROWDED) {
			ds_cont_reclaim_if_crowded(child);
			return 0;
		}
		return (status & PO_ST_SERVES) != 0 ? job_in_service(child, job, status) : 0;
	default:
		return (status & PO_ST_HAS_ALL) != 0 ? job_in_service(child, job, status) : 0;
	}
}

/** A target that an administrator has excluded does not return with its rank. */
static bool
is_held(struct ds_pool *pool, uint32_t idx)
{
	struct pool_map          *map = ds_pool_map_get(pool);
	const struct pool_target *tgt = map == NULL ? NULL : pool_map_find(map, crt_rank_self(dss_crt(pool->sp_engine)), idx);
	bool                      held = tgt != NULL && tgt->held;

	if (map != NULL)
		pool_map_decref(map);
	return held;
}

/** Do faulty disks and damage leave the rank no target to bring back? A driver of an earlier release takes all of them or none. */
static bool
lacks_storage(struct ds_pool *pool, bool returns_partly)
{
	bool any_unusable = false, any_returns = false;

	for (uint32_t t = 0; t < pool->sp_tgt_nr; t++) {
		if ((pool->sp_tgt_status[t] & (PO_ST_FAILED | PO_COMP_ST_NEW)) == 0)
			continue;
		if (pool_tgt_is_usable(pool, t))
			any_returns = any_returns || !is_held(pool, t);
		else if (!returns_partly || pool->sp_tgt_status[t] == PO_COMP_ST_NEW)
			return true;
		else
			any_unusable = true;
	}
	return any_unusable && !any_returns;
}

MAY_YIELD static int
job_on_target(void *arg, uint32_t tgt)
{
	struct pool_entry    *entry = arg;
	struct ds_pool_child *child;
	int                   rc;

	entry->shards[tgt].is_skipped = entry->heal.what == POOL_HEAL_RETURN && !pool_tgt_is_usable(&entry->pub, tgt);
	if (entry->shards[tgt].is_skipped) /* The reply names it, even if it is usable by then. */
		return 0;
	child = ds_pool_child_lookup(entry->pub.sp_uuid);
	/* A shard that is away with its device must not pass for an empty one. */
	if (child == NULL && (tgt >= entry->pub.sp_tgt_nr || entry->heal.what == POOL_HEAL_RETURN))
		return tgt < entry->pub.sp_tgt_nr && !is_held(&entry->pub, tgt) ? -DER_AGAIN : 0;
	if (child == NULL)
		return (entry->pub.sp_tgt_status[tgt] & PO_ST_SERVES) != 0 ? -DER_AGAIN : 0;
	D_ASSERT(tgt < entry->pub.sp_tgt_nr && entry->heal.running);
	rc = child->spc_dtx == NULL ? -DER_NOTSUPPORTED : job_of_child(child, &entry->heal);
	ds_pool_child_put(child);
	return rc;
}

MAY_YIELD static void
job_ult(void *arg)
{
	struct pool_entry  *entry = arg;
	struct pool_module *pm = pool_module_of(entry->pub.sp_engine);

	entry->heal.rc = dss_tgt_collective(entry->pub.sp_engine, job_on_target, entry);
	entry->heal.running = false;
	ds_pool_put(&entry->pub);
	pool_heal_left(pm);
}

static bool
job_is_same(const struct pool_heal_job *job, const struct pool_tgt_heal_in *in)
{
	return job->version == in->version && job->what == in->what && job->epoch == in->epoch;
}

/** Does the running job count as progress for the request? The epoch of a return changes when further ranks return. */
static bool
job_leads_to(const struct pool_heal_job *job, const struct pool_tgt_heal_in *in)
{
	return job_is_same(job, in) || in->what == POOL_HEAL_RECLAIM ||
	       (in->what == POOL_HEAL_RETURN && job->what == in->what && job->version == in->version);
}

static int
job_begin(struct pool_entry *entry, const struct pool_tgt_heal_in *in)
{
	struct pool_module *pm = pool_module_of(entry->pub.sp_engine);
	int                 rc;

	D_ASSERT(!entry->heal.running);
	if (pm->heal_stopping)
		return -DER_SHUTDOWN;
	pm->heal_nr++;
	entry->heal = (struct pool_heal_job){.what = in->what, .version = in->version, .epoch = in->epoch, .running = true};
	if (in->what == POOL_HEAL_FILL && entry->counted_epoch != in->epoch) {
		entry->counted_epoch = in->epoch;
		entry->pub.sp_copied_objs = entry->pub.sp_copied_recs = entry->pub.sp_copied_bytes = entry->pub.sp_todo_objs = 0;
	}
	entry->pub.sp_ref++;
	rc = dss_ult_create(entry->pub.sp_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, job_ult, entry, NULL);
	if (rc == 0)
		return -DER_INPROGRESS;
	entry->heal = (struct pool_heal_job){0};
	ds_pool_put(&entry->pub);
	pool_heal_left(pm);
	return rc;
}

static int
job_ask(struct ds_pool *pool, struct pool_tgt_heal_in *in)
{
	struct pool_entry    *entry = CONTAINER_OF(pool, struct pool_entry, pub);
	struct pool_heal_job *job = &entry->heal;
	uint32_t              version = pool->sp_map_version;

	if (in->what < POOL_HEAL_RETURN || in->what > POOL_HEAL_SALVAGE_CELLS)
		return -DER_INVAL;
	if (in->what == POOL_HEAL_PROBE)
		return version == 0 || !lacks_storage(pool, in->returns_partly) ? 0 : -DER_NVME_IO;
	if (in->version != version) {
		if (in->version > version)
			ds_pool_behind(pool);
		return -DER_AGAIN;
	}
	if (in->what == POOL_HEAL_RETURN && lacks_storage(pool, in->returns_partly))
		return -DER_NVME_IO;
	if (in->what == POOL_HEAL_ROUND) {
		pool->sp_round_may_end = version;
		in->what = POOL_HEAL_FILL;
	}
	if (in->what == POOL_HEAL_RECLAIM)
		pool->sp_round_ended = version; /* This also ends a running copy. */
	if (in->what == POOL_HEAL_RECLAIM && in->epoch == POOL_HEAL_IF_CROWDED && pool->sp_crowded_at != version) {
		pool->sp_crowded_at = version;
		pool->sp_crowded_nr++;
	}
	if (in->what == POOL_HEAL_FILL)
		pool->sp_salvaged = version;
	if ((in->what == POOL_HEAL_FILL || in->what >= POOL_HEAL_SALVAGE) && ds_pool_round_has_ended(pool))
		return pool->sp_reclaiming > 0 ? -DER_INPROGRESS : -DER_EP_OLD;
	if (job->running)
		return job_leads_to(job, in) ? -DER_INPROGRESS : -DER_AGAIN;
	if (job->version == 0 || !job_is_same(job, in))
		return job_begin(entry, in);
	if (job->rc != 0) /* A failed job may start again. The result of a successful one is kept until the engine stops. */
		job->version = 0;
	return job->rc;
}

static int
unusable_list(struct ds_pool *pool, crt_rpc_t *rpc, struct crt_u32_array *ret_tgts)
{
	const struct pool_shard *shards = CONTAINER_OF(pool, struct pool_entry, pub)->shards;
	bool                     returns = ((const struct pool_tgt_heal_in *)rpc->cr_input)->what == POOL_HEAL_RETURN;

	for (uint32_t t = 0; t < pool->sp_tgt_nr; t++) {
		if (pool_tgt_is_usable(pool, t) && !(returns && shards[t].is_skipped))
			continue;
		if (ret_tgts->v == NULL)
			ret_tgts->v = crt_req_alloc(rpc, pool->sp_tgt_nr * sizeof(*ret_tgts->v));
		if (ret_tgts->v == NULL)
			return -DER_NOMEM;
		ret_tgts->v[ret_tgts->nr++] = t;
	}
	return 0;
}

MAY_YIELD int
rebuild_job_serve(crt_rpc_t *rpc)
{
	struct pool_tgt_heal_in  *in = rpc->cr_input;
	struct pool_tgt_heal_out *out = rpc->cr_output;
	struct ds_pool           *pool;
	int                       rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	out->is_release_4 = true;
	if (!pool_module_of(dss_engine())->set_up)
		return -DER_AGAIN;
	pool = ds_pool_lookup(dss_engine(), in->pool.b);
	if (pool == NULL)
		return pool_unknown_rc(dss_engine());
	rc = job_ask(pool, in);
	if (rc == 0)
		rc = unusable_list(pool, rpc, &out->unusable);
	if (rc == 0 && in->what == POOL_HEAL_CLEAN)
		out->kept_nr = CONTAINER_OF(pool, struct pool_entry, pub)->heal.kept_nr;
	if (CONTAINER_OF(pool, struct pool_entry, pub)->counted_epoch == in->epoch) {
		out->objs = pool->sp_copied_objs;
		out->recs = pool->sp_copied_recs;
		out->bytes = pool->sp_copied_bytes;
		out->todo = pool->sp_todo_objs;
	}
	ds_pool_put(pool);
	return rc;
}
