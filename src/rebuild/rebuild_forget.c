/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Ids of committed changes that failures have left behind (dtx/dtx_ids.c) are forgotten, each time that a pool is whole again.
 * The service goes round all engines four times, under one map:
 *
 *  1. What did your clock say an hour ago? No client asks for a change of before the latest answer.
 *  2. Take no change of before then any more, and end those that you lead.
 *  3. Which is the earliest that you have prepared? Nobody asks for what is earlier than all of those.
 *  4. Forget what is earlier.
 *
 * If anything fails the ids stay until the next time.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include "base/log.h"
#include "rebuild/rebuild_svc.h"

#define IDS_TIMEOUT_S 2 /**< the service has more urgent things to do; an engine goes on forgetting without it */

static int
round_done(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	const struct pool_tgt_old_ids_out *out = rc == 0 ? rpc->cr_output : NULL;
	struct ds_pool_ids                *found = arg;

	if (out == NULL || out->rc != 0)
		return out == NULL ? rc : out->rc;
	found->needed = MIN_OF(found->needed, out->needed);
	found->old = MAX_OF(found->old, out->old);
	return 0;
}

MAY_YIELD static int
go_round(const d_rank_list_t *ranks, const struct pool_tgt_old_ids_in *in, struct ds_pool_ids *ret_found)
{
	struct dss_cast all = {.ranks = ranks,
			       .tag = DSS_TAG_SYS,
			       .opc = POOL_OPC(POOL_TGT_IDS),
			       .in = in,
			       .in_bytes = sizeof(*in),
			       .timeout_s = IDS_TIMEOUT_S,
			       .done = round_done,
			       .arg = ret_found};

	*ret_found = (struct ds_pool_ids){.needed = in->before};
	return dss_rpc_multicast(dss_self(), &all);
}

/** May somebody who is away come back with something prepared that others have to tell it the end of? */
static bool
is_whole(const struct pool_map *map)
{
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		const struct pool_target *tgt = pool_map_target(map, i);

		if (tgt->status != PO_COMP_ST_UPIN && !tgt->given_up)
			return false;
	}
	return !pool_map_moves(map);
}

MAY_YIELD void
rebuild_forget(struct rebuild_driver *driver)
{
	struct pool_svc           *svc = driver->svc;
	const struct pool_map     *map = driver->map;
	struct pool_tgt_old_ids_in in = {.version = pool_map_version(map)};
	struct ds_pool_ids         found;
	d_rank_list_t             *ranks;
	int                        rc;

	D_ASSERT(svc->ps_map == map);
	if (driver->ids_version == in.version || !is_whole(map) || pool_svc_ranks_in(svc, &ranks) != 0)
		return;
	driver->ids_version = in.version;
	uuid_copy(in.pool.b, driver->pool);
	rc = go_round(ranks, &in, &found);
	in.before = found.old;
	for (int round = 2; round <= 3 && rc == 0 && in.before != 0; round++)
		rc = go_round(ranks, &in, &found);
	D_ASSERT(found.needed <= in.before);
	in.before = found.needed;
	in.forget = 1;
	if (rc == 0 && in.before != 0)
		rc = go_round(ranks, &in, &found);
	d_rank_list_free(ranks);
	D_DEBUG("pool " DF_UUID ": ids of before %#lx are forgotten: " DF_RC, DP_UUID(driver->pool), (unsigned long)in.before,
		DP_RC(rc));
}
