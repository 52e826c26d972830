/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Changes of a pool's map: targets leave service and come back.
 *
 *     exclude      UPIN ──▶ DOWN, held: an administrator's
 *     reintegrate  DOWN, DOWNOUT, not held: src/rebuild brings it back
 *     drain        UPIN ──▶ DRAIN: it serves until a migration has moved its data
 *     extend       NEW ranks, which a migration gives their share of the data
 *     accept-loss  Lost groups continue with the data that is left. Absent ranks can be given up.
 *
 * Invariants, checked by map_change_check_invariants():
 *  1. A change creates a map with the next version, and commits it together with the request's record (pool_svc_ops.c). ps_map
 *     changes at the commit, under the write lock.
 *  2. Before the service replies to a change, it notifies all engines, including those whose targets leave. The reply names the
 *     ranks that could not be reached. They may serve clients with the old map until a client with the new map contacts them, or
 *     until they restart.
 *  3. A target is reintegrated only if it still has its shards, or if they can be rebuilt from replicas.
 * tests/unit/pool/pool_map_test.c tests items 2 and 3.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/errno_map.h"
#include "base/invariants.h"
#include "base/log.h"
#include "base/prop_table.h"
#include "base/rank_list.h"
#include "placement/pl_class.h"
#include "platform/platform.h"
#include "pool/pool_consent.h"
#include "pool/pool_drains.h"
#include "pool/pool_internal.h"
#include "pool/pool_stall.h"

#define BACK_WAIT_S 15 /**< so long a command waits until targets are in service again; they come anyway */

/* ---- redundancy ---- */

uint32_t
pool_svc_failed_nr(const struct pool_svc *svc)
{
	const d_rank_list_t none = {0};
	uint32_t            failed;

	pool_exclusion_fits(svc->ps_map, &none, 0, &failed);
	return failed;
}

MAY_YIELD int
pool_num_prop(struct rdb_tx *tx, uint32_t type, uint64_t *ret_value)
{
	struct rdb_path path = pool_path(POOL_KVS_PROPS);
	daos_prop_t    *prop;
	int             rc = pool_props_get(tx, &path, false, &type, 1, &prop);

	if (rc == 0) {
		*ret_value = prop->dpp_entries[0].dpe_val;
		daos_prop_free(prop);
	}
	return rc;
}

MAY_YIELD int
pool_svc_num_prop(struct pool_svc *svc, uint32_t type, uint64_t *ret_value)
{
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(svc, false, &tx);

	return rc != 0 ? rc : pool_tx_end(svc, tx, false, pool_num_prop(tx, type, ret_value));
}

MAY_YIELD int
pool_svc_redun_fac(struct pool_svc *svc, uint32_t *ret_redun_fac)
{
	struct pool_factors facs;
	int                 rc = pool_factors_read(svc, &facs);

	*ret_redun_fac = MAX_OF(facs.pool, facs.highest);
	return rc;
}

MAY_YIELD int
pool_svc_rebuild_fac(struct pool_svc *svc, const struct pool_map *map, uint32_t *ret_redun_fac)
{
	struct pool_factors facs = {0};
	uint64_t            of_pool = 0;
	uint32_t            failed;
	int                 rc;

	if (pool_exclusion_fits(map, &(d_rank_list_t){0}, 0, &failed)) /* no failure: the containers need not be read */
		rc = pool_svc_num_prop(svc, DAOS_PROP_PO_REDUN_FAC, &of_pool);
	else
		rc = pool_factors_read(svc, &facs);
	*ret_redun_fac = pool_rebuild_factor(map, MAX_OF(facs.pool, (uint32_t)of_pool), facs.highest);
	return rc;
}

MAY_YIELD bool
pool_svc_has_weaker(struct pool_svc *svc)
{
	struct pool_factors facs;

	return pool_factors_read(svc, &facs) != 0 || facs.lowest_rd_fac < MAX_OF(facs.pool, facs.highest);
}

/* ---- a change ---- */

/** An administrator may take more out of service than can be done without, but has to say so. */
static int
check_exclusion(const struct pool_op *op, const struct pool_map *after, uint32_t redun_fac)
{
	const struct pool_map_change_in *in = op->rpc->cr_input;
	uint32_t                         failed;

	if (in->force)
		return 0;
	if (pool_map_count(after, (PO_COMP_ST_NEW | PO_ST_SERVES)) == 0) {
		D_ERROR("pool " DF_UUID ": excluding its last targets requires force", DP_UUID(in->pool.b));
		return -DER_RF;
	}
	if (!pool_exclusion_fits(after, in->ranks, redun_fac, &failed)) {
		D_ERROR("pool " DF_UUID ": %u ranks would have failed, its objects survive %u; this exclusion requires force",
			DP_UUID(in->pool.b), failed, redun_fac);
		return -DER_RF;
	}
	return 0;
}

/** Data can leave its targets only if there are others. */
static int
check_drain(const struct pool_op *op, const struct pool_map *after, uint32_t redun_fac)
{
	if (pool_lost_sizes(after, redun_fac, NULL) != 0)
		return 0;
	D_ERROR("pool " DF_UUID ": too few nodes would be left after the drain: it needs %u other nodes with complete data",
		DP_UUID(op->svc->ps_rsvc.rs_uuid), redun_fac + 1);
	return -DER_RF;
}

/** For each enum pool_map_change: which targets it concerns, and what becomes of them. */
static const struct {
	struct pool_wanted from;
	uint32_t           to;
} changes[] = {
	[POOL_MAP_EXCLUDE] = {{.status = PO_COMP_ST_NEW | PO_ST_SERVES | PO_ST_FAILED, .held = true}, PO_COMP_ST_DOWN | PO_ST_HELD},
	[POOL_MAP_REINTEGRATE] = {{.status = PO_ST_FAILED | PO_COMP_ST_DRAIN}, PO_COMP_ST_DOWN},
	[POOL_MAP_DRAIN] = {{.status = PO_COMP_ST_UPIN}, PO_COMP_ST_DRAIN},
};

/** An administrator who excludes by force ranks whose data is elsewhere already gives up what may be there alone. */
static bool
gives_up(const struct pool_map *map, const struct pool_map_change_in *in)
{
	bool out = in->change == POOL_MAP_EXCLUDE && in->force;

	for (uint32_t i = 0; i < pool_map_rank_nr(map) && out; i++)
		if (d_rank_list_find(in->ranks, pool_map_domain(map, i)->rank) >= 0)
			out = pool_map_domain(map, i)->status == PO_COMP_ST_DOWNOUT;
	return out;
}

/** Checks a change whose new map is written, but not yet committed. */
static void
map_change_check_invariants(const struct pool_op *op)
{
	if (op->map == NULL)
		return;
	pool_svc_check(op->svc, true);
	D_ASSERT(pool_map_version(op->map) > pool_map_version(op->svc->ps_map));
	D_ASSERT(pool_map_target_nr(op->map) >= pool_map_target_nr(op->svc->ps_map));
}

/** The unreplicated objects of a bypassed rank are lost when it is given up. That must not accept any other loss. */
static bool
gives_up_bypassed(const struct pool_map *before, const struct pool_map *after)
{
	for (uint32_t id = 0; id < pool_map_target_nr(before); id++)
		if (pool_map_target(after, id)->given_up && pool_target_is_bypassed(before, id))
			return pool_map_verdict(before, 0) != POOL_DATA_LOST && pool_map_verdict(before, 1) == POOL_DATA_SERVED;
	return false;
}

/** Remembers which groups are lost once @ids are given up. */
MAY_YIELD static int
loss_remember(struct pool_op *op, const struct pool_tgt_ids *ids)
{
	const struct pool_map_change_in *in = op->rpc->cr_input;
	struct pool_map                 *map;
	int rc = pool_map_exclude(op->svc->ps_map, ids->v, ids->nr, PO_COMP_ST_DOWN | PO_ST_HELD | PO_ST_GIVEN_UP, &map);

	if (rc != 0)
		return rc;
	rc = pool_svc_map_trace(op->svc, map);
	if (rc == 0 && pool_map_verdict(map, 0) == POOL_DATA_LOST)
		rc = pool_losses_add(op->svc, op->tx, map, in->change == POOL_MAP_ACCEPT_HIDDEN);
	pool_map_decref(map);
	return rc;
}

/** @map is the next one, if @rc is 0; taken. */
MAY_YIELD static int
map_take(struct pool_op *op, struct pool_map *map, int rc)
{
	bool accepts = pool_change_accepts_loss(((const struct pool_map_change_in *)op->rpc->cr_input)->change) ||
		       gives_up_bypassed(op->svc->ps_map, map);

	if (rc == 0)
		rc = pool_svc_map_put(op->svc, op->tx, map, accepts ? POOL_STEP_ACCEPTED : POOL_STEP_PLAIN);
	D_ASSERT(op->map == NULL);
	if (rc == 0)
		op->map = map; /* for pool_op_end() */
	else
		pool_map_decref(map);
	D_CHECK_INVARIANTS(map_change_check_invariants(op));
	return rc;
}

MAY_YIELD static int
change_map(struct pool_op *op, const struct pool_tgt_ids *ids, uint32_t change)
{
	const struct pool_map *before = op->svc->ps_map;
	struct pool_factors    facs;
	struct pool_map       *map;
	int                    rc = pool_factors_get(op->svc, op->tx, &facs);

	if (rc == 0)
		rc = change == POOL_MAP_EXCLUDE
			     ? pool_map_exclude(before, ids->v, ids->nr,
						changes[change].to | (gives_up(before, op->rpc->cr_input) ? PO_ST_GIVEN_UP : 0),
						&map)
		     : change == POOL_MAP_REINTEGRATE ? pool_map_reinstate(before, ids->v, ids->nr, &map)
						      : pool_map_set_status(before, ids->v, ids->nr, changes[change].to, &map);
	if (rc != 0)
		return rc;
	if (change == POOL_MAP_EXCLUDE)
		rc = check_exclusion(op, map, MAX_OF(facs.pool, facs.highest));
	else if (change == POOL_MAP_DRAIN)
		rc = check_drain(op, map, MAX_OF(facs.pool, facs.highest));
	if (rc == 0 && gives_up_bypassed(before, map))
		rc = loss_remember(op, ids);
	return map_take(op, map, rc);
}

MAY_YIELD static int
extend_tx(struct pool_op *op)
{
	const struct pool_map_change_in *in = op->rpc->cr_input;
	const uint32_t                  *nodes = in->nodes.nr == 0 ? NULL : in->nodes.v;
	struct pool_map                 *map;
	int                              rc = pool_map_extend(op->svc->ps_map, in->ranks, nodes, &map);

	if (rc != 0)
		return rc;
	pool_map_set_groups(map, pool_map_affinity(map), in->ranks, in->groups.nr == in->ranks->rl_nr ? in->groups.v : NULL);
	return map_take(op, map, 0);
}

/** Only ranks that are out of service can be given up. Errors: BUSY one is in service | NONEXIST */
MAY_YIELD static int
accept_tx(struct pool_op *op)
{
	const struct pool_map_change_in *in = op->rpc->cr_input;
	const struct pool_map           *before = op->svc->ps_map;
	struct pool_tgt_ids              ids = {.v = calloc(pool_map_target_nr(before), sizeof(*ids.v))};
	struct pool_map                 *map = NULL;
	int                              rc = ids.v == NULL ? -DER_NOMEM : 0;

	for (uint32_t r = 0; in->ranks != NULL && r < in->ranks->rl_nr && rc == 0; r++) {
		uint32_t                  nr = ids.nr;
		const d_rank_list_t       one = {.rl_ranks = &in->ranks->rl_ranks[r], .rl_nr = 1};
		struct pool_map_change_in of_rank = {.ranks = (d_rank_list_t *)&one};

		rc = pool_ids_collect(before, &of_rank, (struct pool_wanted){.status = PO_ST_FAILED, .all = true}, &ids);
		if (rc == 0 && ids.nr == nr)
			rc = -DER_BUSY;
	}
	if (rc == 0 && (ids.nr > 0 || pool_map_has_history(before)))
		rc = pool_map_exclude(before, ids.v, ids.nr, PO_COMP_ST_DOWN | PO_ST_HELD | PO_ST_GIVEN_UP, &map);
	if (map != NULL && rc == 0)
		rc = loss_remember(op, &ids);
	free(ids.v);
	return map == NULL ? rc : map_take(op, map, rc);
}

MAY_YIELD static int
change_tx(struct pool_op *op)
{
	const struct pool_map_change_in *in = op->rpc->cr_input;
	struct pool_tgt_ids              ids = {0};
	struct pool_wanted               from;
	int                              rc;

	if (in->change == POOL_MAP_EXTEND || pool_change_accepts_loss(in->change))
		return in->change == POOL_MAP_EXTEND ? extend_tx(op) : accept_tx(op);
	D_ASSERT(in->change < ARRAY_NR(changes));
	ids.v = calloc(pool_map_target_nr(op->svc->ps_map), sizeof(*ids.v));
	if (ids.v == NULL)
		return -DER_NOMEM;
	from = changes[in->change].from;
	from.all = gives_up(op->svc->ps_map, in);
	rc = pool_ids_collect(op->svc->ps_map, in, from, &ids);
	if (rc == 0)
		rc = pool_consent_note(op);
	if (rc == 0 && in->change == POOL_MAP_REINTEGRATE)
		rc = pool_drains_cancel(op);
	if (rc == 0 && ids.nr > 0)
		rc = change_map(op, &ids, in->change);
	free(ids.v);
	return rc;
}

/** Does the engine have the shards that are to come back? On empty disks it gets new ones, if there are copies. */
MAY_YIELD static int
check_shards(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	uint32_t redun_fac;
	int      rc = pool_svc_redun_fac(svc, &redun_fac);

	for (uint32_t r = 0; r < in->ranks->rl_nr && rc == 0; r++) {
		uint32_t nr = 0, want = 1;

		rc = pool_rank_shards(svc, in->ranks->rl_ranks[r], &nr);
		if (rc == -DER_NONEXIST && redun_fac > 0 && pool_map_find(svc->ps_map, in->ranks->rl_ranks[r], 0) != NULL) {
			rc = 0;
			continue;
		}
		for (uint32_t i = 0; i < in->tgts.nr; i++)
			want = MAX_OF(want, in->tgts.v[i] + 1);
		if (rc == 0 && nr < want)
			rc = -DER_NONEXIST;
		if (rc != 0) {
			D_ERROR("pool " DF_UUID ": rank %u can't be reintegrated, its shards are unavailable: " DF_RC,
				DP_UUID(in->pool.b), in->ranks->rl_ranks[r], DP_RC(rc));
		}
	}
	return rc;
}

/** What the system would not do by itself, an administrator has to force. */
MAY_YIELD static int
check_cells(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	uint32_t failed;

	if (in->force || !pool_exclusion_fits(svc->ps_map, in->ranks, UINT32_MAX, &failed) || failed <= pool_svc_failed_nr(svc))
		return 0;
	/* With a history, groups may be waiting for a rank that no longer counts as failed, because its other data was rebuilt. */
	if (!pool_strands_cells(svc, svc->ps_map, failed + pool_map_has_history(svc->ps_map)))
		return 0;
	D_ERROR("pool " DF_UUID ": erasure-coded objects are degraded, and would be unavailable until two ranks have returned; "
		"reintegrate the other rank first, or force the exclusion",
		DP_UUID(in->pool.b));
	return -DER_RF;
}

/** Does a drain leave enough nodes for the erasure codes in use? Only the targets know those. */
MAY_YIELD static int
check_width(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	struct pool_tgt_ids ids = {.v = calloc(pool_map_target_nr(svc->ps_map), sizeof(*ids.v))};
	struct pool_map    *after = NULL;
	uint32_t            left, cid = 0;
	int                 rc = ids.v == NULL ? -DER_NOMEM : pool_ids_collect(svc->ps_map, in, changes[POOL_MAP_DRAIN].from, &ids);

	if (rc == 0 && ids.nr > 0)
		rc = pool_map_set_status(svc->ps_map, ids.v, ids.nr, PO_COMP_ST_DRAIN, &after);
	free(ids.v);
	if (after == NULL)
		return rc;
	left = pool_map_nodes_with(after, PO_COMP_ST_UPIN | PO_COMP_ST_UP | PO_COMP_ST_NEW);
	pool_map_decref(after);
	rc = left < PL_CELL_NR_MAX ? pool_svc_widest(svc, &cid) : 0;
	if (rc != 0 || pl_class_cell_nr(cid) <= left)
		return rc;
	D_ERROR("pool " DF_UUID ": %u nodes would be left after the drain, and its erasure-coded objects need %u",
		DP_UUID(in->pool.b), left, pl_class_cell_nr(cid));
	return -DER_RF;
}

/** Ranks that are to join get shards. What a try before has made is taken as it is. */
MAY_YIELD static int
make_shards(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	int rc = 0;

	for (uint32_t r = 0; r < in->ranks->rl_nr && rc == 0; r++) {
		d_rank_t rank = in->ranks->rl_ranks[r];
		uint32_t nr;

		if (pool_map_find(svc->ps_map, rank, 0) != NULL)
			return -DER_EXIST;
		rc = pool_rank_shards(svc, rank, &nr);
		if (rc == -DER_NONEXIST)
			rc = pool_shards_make(svc, rank, pool_map_domain(svc->ps_map, 0)->tgt_nr);
		if (rc != 0)
			D_ERROR("pool " DF_UUID ": rank %u can't join it: " DF_RC, DP_UUID(in->pool.b), rank, DP_RC(rc));
	}
	return rc;
}

/** All engines, also those that leave; who could not be told. */
MAY_YIELD static int
tell(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_map_change_out *out = rpc->cr_output;
	struct crt_u32_array        untold;

	out->map_version = pool_map_version(svc->ps_map);
	pool_svc_distribute(svc, &untold);
	out->untold.v = untold.v == NULL ? NULL : crt_req_alloc(rpc, untold.nr * sizeof(*untold.v) + 1);
	if (out->untold.v != NULL) {
		memcpy(out->untold.v, untold.v, untold.nr * sizeof(*untold.v));
		out->untold.nr = untold.nr;
	}
	free(untold.v);
	return out->untold.v == NULL ? -DER_NOMEM : 0;
}

/** Until the targets have everything again, or it takes too long to wait for. */
MAY_YIELD static void
await_return(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	uint64_t            until_ns = plat_boot_ns() + BACK_WAIT_S * NSEC_PER_SEC;
	struct pool_tgt_ids ids = {.v = calloc(pool_map_target_nr(svc->ps_map), sizeof(*ids.v))};

	while (ids.v != NULL && plat_boot_ns() < until_ns) {
		ids.nr = 0;
		if (pool_ids_collect(svc->ps_map, in, (struct pool_wanted){.status = PO_ST_FAILED | PO_COMP_ST_UP, .all = true}, &ids) != 0 || ids.nr == 0)
			break;
		ult_sleep_ns(10 * NSEC_PER_MSEC);
	}
	free(ids.v);
}

/** Starts or stops the rebuild. The map does not change. */
MAY_YIELD static int
rebuild_set(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct pool_map_change_in *in = rpc->cr_input;
	int                              rc;

	((struct pool_map_change_out *)rpc->cr_output)->map_version = pool_map_version(svc->ps_map);
	if (in->change == POOL_MAP_HEAL_EVAL) {
		pool_svc_heal_eval(svc);
		return 0;
	}
	rc = pool_record_wish(svc, in->change == POOL_MAP_REBUILD ? POOL_REBUILD_NOW : POOL_REBUILD_NOT);
	if (rc != 0)
		return rc;
	D_NOTE("pool " DF_UUID ": data of ranks that are out of service is %s", DP_UUID(in->pool.b),
	       in->change == POOL_MAP_REBUILD ? "copied to others at once" : "not copied to others");
	pool_svc_heal(svc);
	return 0;
}

MAY_YIELD static int
time_confirm(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;

	((struct pool_map_change_out *)rpc->cr_output)->map_version = pool_map_version(svc->ps_map);
	return ops == NULL ? 0 : ops->time_confirm(svc);
}

/** What an engine says of its own targets. */
MAY_YIELD static int
storage_change(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	int rc;

	if (in->ranks == NULL || in->ranks->rl_nr != 1 || in->tgts.nr == 0 || in->tgts.nr > pool_map_target_nr(svc->ps_map))
		return -DER_INVAL;
	if (in->change == POOL_MAP_DISK_SPARE)
		rc = pool_svc_disk_spare(svc, in);
	else if (in->change == POOL_MAP_SHARD_DAMAGED || in->change == POOL_MAP_PAGE_LOST)
		rc = pool_svc_shard_damaged(svc, in);
	else
		rc = in->change == POOL_MAP_DISK_LOST ? pool_svc_disk_lost(svc, in) : pool_svc_disk_failed(svc, in);
	if (rc == -DER_RF) /* A held rank may have the replicas that are lacking. */
		pool_stall_holds_end(svc);
	return rc;
}

MAY_YIELD int
pool_op_map_change(struct pool_svc *svc, crt_rpc_t *rpc)
{
	static const char *const         done[] = {"excluded", "reintegrated", "to be drained", "have joined it"};
	const struct pool_map_change_in *in = rpc->cr_input;
	struct pool_op                   op;
	int                              rc, shards_rc = 0;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	if (in->change == POOL_MAP_SHARD_REWOUND)
		return pool_svc_shard_rewound(svc, in);
	if ((in->change >= POOL_MAP_DISK_FAILED && in->change <= POOL_MAP_SHARD_DAMAGED) || in->change == POOL_MAP_DISK_SPARE ||
	    in->change == POOL_MAP_PAGE_LOST)
		return storage_change(svc, in);
	if (in->change >= POOL_MAP_REBUILD && in->change <= POOL_MAP_HEAL_EVAL)
		return rebuild_set(svc, rpc);
	if (in->change == POOL_MAP_CONFIRM_TIME)
		return time_confirm(svc, rpc);
	rc = pool_map_change_check(svc->ps_map, in);
	if (rc == 0 && in->change == POOL_MAP_REINTEGRATE)
		shards_rc = check_shards(svc, in);
	if (rc == 0 && in->change == POOL_MAP_EXCLUDE)
		shards_rc = check_cells(svc, in);
	if (rc == 0 && in->change == POOL_MAP_DRAIN)
		shards_rc = check_width(svc, in);
	if (rc == 0 && in->change == POOL_MAP_EXTEND)
		shards_rc = make_shards(svc, in);
	if (rc != 0 || daos_rc_ask_again(shards_rc))
		return rc != 0 ? rc : shards_rc;
	rc = pool_op_begin(svc, rpc, &op);
	if (rc != 0)
		return rc;
	rc = op.found ? op.rec.rc : shards_rc;
	rc = pool_op_end(&op, op.found || rc != 0 ? rc : change_tx(&op));
	if (rc != 0)
		return rc;
	if (in->change == POOL_MAP_REINTEGRATE) {
		pool_stall_pardon(svc, in->ranks);
		pool_svc_heal(svc);
		if (!op.found) /* else nobody waits for the first answer any more */
			await_return(svc, in);
	}
	D_NOTE("pool " DF_UUID ": %u ranks %s, map version %u", DP_UUID(in->pool.b), in->ranks == NULL ? 0 : in->ranks->rl_nr,
	       in->change < ARRAY_NR(done) ? done[in->change] : "given up, and the loss of data accepted",
	       pool_map_version(svc->ps_map));
	rc = tell(svc, rpc);
	pool_svc_heal(svc); /* not before: it begins with telling all the same */
	return rc;
}

/* ---- ranks found dead, or back ---- */

struct news {
	struct engine *eng;
	d_rank_t       rank;
	bool           alive;
};

/** A rank that its server stopped, or starts again, may be back soon. While another one does not answer it is not taken out at
 *  once: who is dead comes first, and the pool survives only so many. */
MAY_YIELD static bool
others_answer(struct pool_svc *svc, d_rank_t rank)
{
	struct crt_u32_array untold = {0};
	bool                 all;

	if (svc->ps_map != NULL)
		pool_svc_distribute(svc, &untold);
	all = untold.v != NULL;
	for (uint32_t i = 0; i < untold.nr; i++)
		all = all && (untold.v[i] == rank || !pool_svc_rank_is_in(svc, untold.v[i]));
	free(untold.v);
	return all;
}

MAY_YIELD static int
rank_changed(struct rsvc *rsvc, void *arg)
{
	struct pool_svc   *svc = CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc);
	const struct news *news = arg;

	if (!news->alive && dss_has_left(news->eng, news->rank) && !others_answer(svc, news->rank))
		pool_svc_greet(svc);
	else if (!news->alive)
		pool_svc_rank_died(svc, news->rank, POOL_DEATH_REPORTED);
	else if (svc->ps_map != NULL && (news->rank == CRT_NO_RANK || pool_svc_rank_is_in(svc, news->rank)))
		pool_svc_greet(svc);
	return 0;
}

MAY_YIELD static void
news_ult(void *varg)
{
	struct news *news = varg;

	if (!news->alive)
		rsvc_rank_left(news->eng);
	(void)!rsvc_for_each_leader(news->eng, RSVC_CLASS_POOL, rank_changed, news);
	free(news);
}

void
pool_rank_news(struct engine *eng, d_rank_t rank, bool alive)
{
	struct news *news = malloc(sizeof(*news));

	if (news == NULL)
		return;
	*news = (struct news){.eng = eng, .rank = rank, .alive = alive};
	if (dss_ult_create(eng, DSS_TAG_SYS, ULT_POOL_GENERIC, news_ult, news, NULL) != 0)
		free(news);
}
