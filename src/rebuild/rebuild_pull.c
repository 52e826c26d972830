/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target copies what it lacks, from the leaders of its groups, with all versions and punches up to the round's epoch.
 *
 *     gather the work ──▶ copy the shards, several at once ──▶ take over how far the sources have aggregated ──▶ flush
 *
 * A shard that fails does not hold up the others. The job reports the failure at the end, and the next job tries that shard again.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "object/ec/ec_server.h"
#include "platform/platform.h"
#include "rebuild/rebuild_target.h"

#define OBJECT_ULT_MAX 8u
#define FAILURE_NR_MAX 16u /**< After so many failures the job ends, so that the driver hears of them. */
#define PAUSE_NS       (100 * NSEC_PER_MSEC)

struct pull {
	struct rebuild_round *round;
	size_t                left_nr; /**< The items that this job has not looked at yet. */
	uint32_t              failure_nr;
	int                   rc;
};

static void
failure_note(struct pull *pull, const struct rebuild_item *item, int rc)
{
	const struct pool_target *source = pool_map_target(pull->round->map, item->entry.source);

	if (rc == -DER_NOSPACE && pull->rc == -DER_NOSPACE)
		return;
	pull->failure_nr++;
	if (pull->rc == 0 || pull->rc == -DER_AGAIN || rc == -DER_NOSPACE)
		pull->rc = rc;
	D_INFO("pool " DF_UUID ": target %u could not copy object " DF_UOID " of container " DF_UUID
	       " from target %u of rank %u: " DF_RC "; it tries again",
	       DP_UUID(pull->round->child->spc_pool->sp_uuid), pull->round->child->spc_tgt_idx, DP_UOID(item->entry.oid),
	       DP_UUID(item->entry.cont), source->tgt_idx, source->rank, DP_RC(rc));
}

/** A full target goes on with the shards that it already has, because their copy may remove more than it adds. */
static bool
is_worth_trying(const struct pull *pull, const struct rebuild_item *item)
{
	return item->state != REBUILD_ITEM_DONE && (pull->rc != -DER_NOSPACE || item->entry.is_own || item->own_nr > 0);
}

MAY_YIELD static void
items_copy(struct pull *pull)
{
	struct rebuild_round *round = pull->round;
	struct rebuild_work  *work = &round->work;

	while (pull->left_nr > 0 && pull->failure_nr < FAILURE_NR_MAX && !rebuild_round_is_over(round)) {
		struct rebuild_item *item = (struct rebuild_item *)work->list.items.v + work->next;
		int                  rc;

		pull->left_nr--;
		work->next = (work->next + 1) % work->list.items.nr;
		if (!is_worth_trying(pull, item))
			continue;
		rc = D_PLANTED(D_PLANTED_FULL_EARLY) ? 0 : rebuild_item_copy(round, item);
		item->state = rc == 0 ? REBUILD_ITEM_DONE : REBUILD_ITEM_FAILED;
		if (rc == 0) {
			round->child->spc_pool->sp_copied_objs++;
			obj_ec_aggregate_copied(round->child, item->entry.cont, item->entry.oid);
		} else {
			failure_note(pull, item, rc);
		}
		ult_yield();
	}
}

MAY_YIELD static void
items_ult(void *arg)
{
	struct pull *pull = arg;

	items_copy(pull);
	rebuild_ult_ended(pull->round, &pull->round->object_nr, NULL);
}

MAY_YIELD static int
shards_copy(struct rebuild_round *round)
{
	struct pull pull = {.round = round, .left_nr = round->work.list.items.nr};

	for (size_t i = 1; i < MIN_OF(round->work.list.items.nr, (size_t)OBJECT_ULT_MAX); i++)
		round->object_nr += ult_create(NULL, ULT_POOL_GENERIC, items_ult, &pull, 0, NULL) == 0;
	items_copy(&pull);
	rebuild_ults_await(round, &round->object_nr, 0);
	return pull.rc == 0 && pull.left_nr > 0 ? -DER_AGAIN : pull.rc;
}

/** The versions that the source has aggregated are missing here too, so readers at earlier epochs have to be refused. */
MAY_YIELD static int
merged_copy(struct rebuild_round *round, uint32_t id, const uuid_t cont, struct vos_cont *vos)
{
	struct dtx_member source = rebuild_member(round, id);
	daos_epoch_t      epoch = 0;
	int               rc = dtx_merged_of(round->child, &source, cont, &epoch);

	if (rc == 0)
		rc = vos_cont_set_merged(vos, epoch);
	while (rc == -DER_BUSY && !rebuild_round_is_over(round) && dtx_pause(round->child, PAUSE_NS))
		rc = vos_cont_set_merged(vos, epoch);
	if (rc == 0)
		rc = vos_cont_wait_durable(vos);
	return rc == -DER_BUSY ? -DER_AGAIN : rc;
}

MAY_YIELD static int
round_pull(struct rebuild_round *round, daos_epoch_t since)
{
	uint32_t nr = pool_map_target_nr(round->map);
	int      rc = rebuild_work_gather(round, since);

	if (rc == 0)
		rc = shards_copy(round);
	if (rc == 0)
		rc = rebuild_lost_fill(round);
	for (uint32_t i = 1; i <= nr && rc == 0; i++)
		if (rebuild_is_source(round, (round->self + i) % nr))
			rc = rebuild_each_cont(round, (round->self + i) % nr, merged_copy);
	if (rc == 0)
		rc = vos_dtx_mark_wait(round->child->spc_vos, vos_dtx_mark(round->child->spc_vos));
	if (rc == 0)
		rc = rebuild_round_is_over(round) ? -DER_AGAIN : dtx_target_filled(round->child);
	return rc;
}

MAY_YIELD int
rebuild_pull(struct ds_pool_child *child, uint32_t version, daos_epoch_t epoch)
{
	struct rebuild_round *round;
	daos_epoch_t          since = 0;
	int                   rc = dtx_target_fill_begin(child, epoch, &since);

	D_ASSERT(child->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	if (rc == 0 && child->spc_pool->sp_tgt_status[child->spc_tgt_idx] == PO_COMP_ST_UP)
		ds_cont_returned(child, epoch);
	if (rc == 0)
		rc = rebuild_round_get(child, version, epoch, &round);
	if (rc != 0)
		return rc;
	if (pool_map_target(round->map, round->self)->status == PO_COMP_ST_UP &&
	    pool_map_target(round->map, round->self)->fseq == 1)
		ds_cont_review(child); /* It has lost its data, or has gone back in time. */
	child->spc_pulls = true;
	rc = round_pull(round, since);
	child->spc_pulls = false;
	if (rc == 0)
		dtx_takeover_await(child, round->map);
	if (round->work.list.items.nr > 0)
		ds_cont_copied(child);
	if (rc == 0 && round->work.list.items.nr > 0)
		D_NOTE("pool " DF_UUID ": target %u has everything again, %zu objects were copied%s, of %zu that were compared",
		       DP_UUID(child->spc_pool->sp_uuid), child->spc_tgt_idx, round->work.stored_nr,
		       since == 0 ? "" : ", those that changed while it was away", round->work.list.items.nr);
	else if (rc != 0)
		D_INFO("pool " DF_UUID ": target %u has not copied everything yet: " DF_RC, DP_UUID(child->spc_pool->sp_uuid),
		       child->spc_tgt_idx, DP_RC(rc));
	rebuild_round_put(round);
	/* The driver takes these two codes for statements about this engine, and not about one object. */
	return rc == -DER_UNINIT || rc == -DER_EP_OLD ? -DER_AGAIN : rc;
}
