/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Ids of committed changes that failures have left behind (dtx/dtx_ids.c) are forgotten, each time that a pool is whole again.
 * The service goes round all engines five times, under one map:
 *
 *  1. What did your clock say an hour ago, and when you got this map? No client asks for a change of before the latest answer to
 *     the first question. The failures were before the earliest answer to the second.
 *  2. Take no change of before those times any more, and end those that you lead. A new map restarts such transactions anyway.
 *  3. Which is the earliest that you have prepared? No target asks for what is earlier than all of those.
 *  4. Release what is earlier, and of before this map. It is then forgotten once its client has its answer.
 *  5. Forget what is earlier, and an hour old.
 *
 * A slow write can make a round fail. After a few such tries, the ids stay until the next time.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include "base/log.h"
#include "placement/pool_history.h"
#include "platform/platform.h"
#include "rebuild/rebuild_svc.h"

#define IDS_TIMEOUT_S 2 /**< the service has more urgent things to do; an engine goes on forgetting without it */
#define IDS_TRIES     5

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
go_round(const d_rank_list_t *ranks, struct pool_tgt_old_ids_in *in, enum pool_ids_op op, uint64_t before,
	 struct ds_pool_ids *ret_found)
{
	struct dss_cast all = {.ranks = ranks,
			       .tag = DSS_TAG_SYS,
			       .opc = POOL_OPC(POOL_TGT_IDS),
			       .in = in,
			       .in_bytes = sizeof(*in),
			       .timeout_s = IDS_TIMEOUT_S,
			       .done = round_done,
			       .arg = ret_found};

	in->forget = op;
	in->before = before;
	*ret_found = (struct ds_pool_ids){.needed = before ?: DAOS_EPOCH_MAX};
	return dss_rpc_multicast(dss_self(), &all);
}

/** May somebody who is away come back with something prepared that others have to tell it the end of? */
static bool
is_whole(const struct pool_map *map)
{
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		const struct pool_target *tgt = pool_map_target(map, i);
		/* While the map has a history, a target without places may still have the only copy of a group. */
		bool is_drained = pool_target_has_departed(tgt) && !pool_map_has_history(map);

		if (tgt->status != PO_COMP_ST_UPIN && !tgt->given_up && !is_drained)
			return false;
	}
	return !pool_map_moves(map);
}

MAY_YIELD static int
rounds_run(const d_rank_list_t *ranks, struct pool_tgt_old_ids_in *in)
{
	struct ds_pool_ids clocks, found;
	uint64_t           needed;
	int                rc = go_round(ranks, in, POOL_IDS_LOOK, 0, &clocks);
	uint64_t           changed = clocks.needed, before = MAX_OF(clocks.old, changed);

	if (rc != 0 || before == 0)
		return rc;
	for (int round = 2; round <= 3 && rc == 0; round++)
		rc = go_round(ranks, in, POOL_IDS_LOOK, before, &found);
	needed = found.needed;
	if (rc == 0 && MIN_OF(needed, changed) != 0)
		rc = go_round(ranks, in, POOL_IDS_RELEASE, MIN_OF(needed, changed), &found);
	if (rc == 0 && MIN_OF(needed, clocks.old) != 0)
		rc = go_round(ranks, in, POOL_IDS_FORGET, MIN_OF(needed, clocks.old), &found);
	return rc;
}

MAY_YIELD uint64_t
rebuild_forget(struct rebuild_driver *driver)
{
	struct pool_svc           *svc = driver->svc;
	const struct pool_map     *map = driver->map;
	struct pool_tgt_old_ids_in in = {.version = pool_map_version(map)};
	d_rank_list_t             *ranks;
	int                        rc;

	D_ASSERT(svc->ps_map == map);
	if (driver->ids_version != in.version)
		driver->ids_tries = IDS_TRIES;
	driver->ids_version = in.version;
	if (driver->ids_tries == 0 || !is_whole(map) || pool_svc_ranks_in(svc, &ranks) != 0)
		return REBUILD_OVER;
	uuid_copy(in.pool.b, driver->pool);
	rc = ranks->rl_nr > 0 ? rounds_run(ranks, &in) : 0;
	d_rank_list_free(ranks);
	D_DEBUG("pool " DF_UUID ": ids that failures have left behind are released: " DF_RC, DP_UUID(driver->pool), DP_RC(rc));
	driver->ids_tries = rc == 0 ? 0 : driver->ids_tries - 1;
	return driver->ids_tries > 0 ? REBUILD_WATCH_NS : REBUILD_OVER;
}
