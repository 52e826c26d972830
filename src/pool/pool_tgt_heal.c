/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An engine's part of bringing its targets back: they are emptied or filled, which may take long. The service asks again until
 * it is told how that ended; what failed is begun anew then.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "pool/pool_internal.h"

/* ---- the engine stops ---- */

bool
ds_pool_is_stopping(const struct ds_pool *pool)
{
	return pool_module_of(pool->sp_engine)->heal_stopping;
}

void
pool_heal_left(struct pool_module *pm)
{
	D_ASSERT_SYS_XS();
	D_ASSERT(pm->heal_nr > 0);
	if (--pm->heal_nr == 0 && pm->heal_stopping && !ult_eventual_is_set(&pm->heal_over))
		ult_eventual_set(&pm->heal_over, 0);
}

MAY_YIELD void
pool_heal_stop(struct pool_module *pm)
{
	D_ASSERT(!pm->heal_stopping);
	pm->heal_stopping = true;
	ult_eventual_set(&pm->heal_stop, 0);
	if (pm->heal_nr > 0)
		(void)ult_eventual_wait(&pm->heal_over);
	D_ASSERT(pm->heal_nr == 0);
}

/* ---- jobs ---- */

MAY_YIELD static int
heal_on(void *arg, uint32_t tgt)
{
	struct pool_entry            *entry = arg;
	const struct ds_pool_dtx_ops *ops = ds_pool_dtx_ops(entry->pub.sp_engine);
	const struct ds_pool_obj_ops *obj_ops = pool_module_of(entry->pub.sp_engine)->obj_ops;
	struct ds_pool_child         *child = ds_pool_child_lookup(entry->pub.sp_uuid);
	uint32_t                      status;
	int                           rc = 0;

	if (child == NULL) /* its shard is away, with its device: nobody may take it for empty */
		return tgt < entry->pub.sp_tgt_nr ? -DER_AGAIN : 0;
	D_ASSERT(tgt < entry->pub.sp_tgt_nr && entry->heal.running);
	status = entry->pub.sp_tgt_status[tgt];
	if (entry->heal.what == POOL_HEAL_EMPTY && (status & (PO_ST_FAILED | PO_COMP_ST_NEW)) != 0 && ops != NULL)
		rc = ops->child_empty(child);
	else if (entry->heal.what == POOL_HEAL_CLEAN && (status & PO_ST_HAS_ALL) != 0 && ops != NULL)
		rc = ops->child_clean(child);
	else if (entry->heal.what == POOL_HEAL_FILL && obj_ops != NULL &&
		 (status == PO_COMP_ST_UP || (entry->pub.sp_moving && (status & PO_ST_HAS_ALL) != 0)))
		rc = obj_ops->fill(child, entry->heal.epoch);
	ds_pool_child_put(child);
	return rc;
}

MAY_YIELD static void
heal_ult(void *arg)
{
	struct pool_entry  *entry = arg;
	struct pool_module *pm = pool_module_of(entry->pub.sp_engine);

	entry->heal.rc = dss_tgt_collective(entry->pub.sp_engine, heal_on, entry);
	entry->heal.running = false;
	ds_pool_put(&entry->pub);
	pool_heal_left(pm);
}

static bool
is_same(const struct pool_heal_job *job, const struct pool_tgt_heal_in *in)
{
	return job->version == in->version && job->what == in->what && job->epoch == in->epoch;
}

static int
heal_begin(struct pool_entry *entry, const struct pool_tgt_heal_in *in)
{
	struct pool_module *pm = pool_module_of(entry->pub.sp_engine);
	int                 rc;

	D_ASSERT(!entry->heal.running);
	if (pm->heal_stopping)
		return -DER_SHUTDOWN;
	pm->heal_nr++;
	entry->heal = (struct pool_heal_job){.what = in->what, .version = in->version, .epoch = in->epoch, .running = true};
	if (in->what == POOL_HEAL_FILL)
		entry->pub.sp_copied_objs = entry->pub.sp_copied_recs = entry->pub.sp_copied_bytes = entry->pub.sp_todo_objs = 0;
	entry->pub.sp_ref++;
	rc = dss_ult_create(entry->pub.sp_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, heal_ult, entry, NULL);
	if (rc == 0)
		return -DER_INPROGRESS;
	entry->heal = (struct pool_heal_job){0};
	ds_pool_put(&entry->pub);
	pool_heal_left(pm);
	return rc;
}

static int
tgt_heal(struct ds_pool *pool, const struct pool_tgt_heal_in *in)
{
	struct pool_entry    *entry = CONTAINER_OF(pool, struct pool_entry, pub);
	struct pool_heal_job *job = &entry->heal;
	uint32_t              version = pool->sp_map_version;

	if (in->what < POOL_HEAL_EMPTY || in->what > POOL_HEAL_CLEAN)
		return -DER_INVAL;
	if (in->version != version) {
		if (in->version > version)
			ds_pool_behind(pool);
		return -DER_AGAIN;
	}
	if (in->what == POOL_HEAL_EMPTY && !pool_tgts_disks_work(pool, PO_ST_FAILED | PO_COMP_ST_NEW))
		return -DER_NVME_IO;
	if (job->running)
		return is_same(job, in) ? -DER_INPROGRESS : -DER_AGAIN;
	if (job->version == 0 || !is_same(job, in))
		return heal_begin(entry, in);
	if (job->rc != 0) /* it may be begun anew; what was done stays so, as long as the engine runs */
		job->version = 0;
	return job->rc;
}

MAY_YIELD void
pool_tgt_heal_handler(crt_rpc_t *rpc)
{
	struct pool_tgt_heal_in  *in = rpc->cr_input;
	struct pool_tgt_heal_out *out = rpc->cr_output;
	struct ds_pool           *pool = NULL;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		out->rc = -DER_NO_PERM;
	else if (!pool_module_of(dss_engine())->set_up)
		out->rc = -DER_AGAIN;
	else if ((pool = ds_pool_lookup(dss_engine(), in->pool.b)) == NULL)
		out->rc = -DER_NONEXIST;
	else
		out->rc = tgt_heal(pool, in);
	if (pool != NULL) {
		out->objs = pool->sp_copied_objs;
		out->recs = pool->sp_copied_recs;
		out->bytes = pool->sp_copied_bytes;
		out->todo = pool->sp_todo_objs;
		ds_pool_put(pool);
	}
	crt_reply_send(rpc);
}
