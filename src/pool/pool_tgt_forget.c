/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An engine's part of forgetting old ids: it asks all its targets what rebuild/rebuild_forget.c asks it. */
#include <daos_errno.h>
#include <stdlib.h>
#include "pool/pool_internal.h"

struct ids_job {
	const struct pool_tgt_old_ids_in *in;
	struct ds_pool                   *pool;
	struct ds_pool_ids               *found; /**< [sp_tgt_nr] */
};

MAY_YIELD static int
ids_on(void *arg, uint32_t tgt)
{
	struct ids_job               *job = arg;
	const struct ds_pool_dtx_ops *ops = ds_pool_dtx_ops(job->pool->sp_engine);
	struct ds_pool_child         *child;
	int                           rc = 0;

	if (tgt >= job->pool->sp_tgt_nr || ops == NULL)
		return 0;
	job->found[tgt].needed = job->in->before;
	if (job->pool->sp_tgt_status[tgt] != PO_COMP_ST_UPIN)
		return 0;
	child = ds_pool_child_lookup(job->pool->sp_uuid);
	if (child == NULL)
		return -DER_AGAIN;
	if (job->in->forget == POOL_IDS_LOOK)
		rc = ops->child_ids_look(child, job->in->before, &job->found[tgt]);
	else if (job->in->forget == POOL_IDS_FORGET)
		rc = ops->child_ids_forget(child, job->in->before);
	else
		ops->child_ids_release(child, job->in->before);
	ds_pool_child_put(child);
	return rc;
}

MAY_YIELD static int
tgt_ids(struct ds_pool *pool, const struct pool_tgt_old_ids_in *in, struct pool_tgt_old_ids_out *out)
{
	struct ids_job job = {.in = in, .pool = pool};
	int            rc;

	if (in->forget > POOL_IDS_RELEASE)
		return -DER_PROTO;
	if (in->version != pool->sp_map_version)
		return -DER_AGAIN;
	job.found = calloc(dss_tgt_nr(pool->sp_engine), sizeof(*job.found));
	if (job.found == NULL)
		return -DER_NOMEM;
	rc = dss_tgt_collective(pool->sp_engine, ids_on, &job);
	out->needed = in->before;
	for (uint32_t i = 0; i < pool->sp_tgt_nr; i++) {
		out->needed = MIN_OF(out->needed, job.found[i].needed);
		out->old = MAX_OF(out->old, job.found[i].old);
	}
	if (in->before == 0)
		out->needed = pool->sp_map_clock;
	free(job.found);
	return rc == 0 && in->version != pool->sp_map_version ? -DER_AGAIN : rc;
}

MAY_YIELD void
pool_tgt_ids_handler(crt_rpc_t *rpc)
{
	struct pool_tgt_old_ids_in  *in = rpc->cr_input;
	struct pool_tgt_old_ids_out *out = rpc->cr_output;
	struct ds_pool              *pool = NULL;

	D_ASSERT_SYS_XS();
	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		out->rc = -DER_NO_PERM;
	else if ((pool = ds_pool_lookup(dss_engine(), in->pool.b)) == NULL)
		out->rc = -DER_NONEXIST;
	else
		out->rc = tgt_ids(pool, in, out);
	if (pool != NULL)
		ds_pool_put(pool);
	crt_reply_send(rpc);
}
