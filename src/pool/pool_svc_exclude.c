/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service excludes ranks that have died, or that have lost their disks. src/rebuild brings them back, or replaces them.
 *
 * A dead rank is excluded at once while the pool's objects survive that. Otherwise it gets a short grace period first, so that a
 * system which is being stopped or started does not exclude all its ranks. A pool without redundancy gains nothing from an
 * exclusion, so its dead ranks stay in the map.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "placement/pl_class.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"

#define GRACE_NS (15 * NSEC_PER_SEC)

/** The targets that an administrator has excluded have lost their data too, but stay excluded. AGAIN: that has changed the map. */
MAY_YIELD static int
held_lose(struct pool_svc *svc, const struct pool_map *map, d_rank_t rank)
{
	const struct pool_domain *dom = pool_map_find_rank(map, rank);
	struct pool_map          *changed;

	for (uint32_t id = dom->tgt_first; id < dom->tgt_first + dom->tgt_nr; id++) {
		const struct pool_target *tgt = pool_map_target(map, id);
		int                       rc;

		if (!tgt->held || tgt->fseq == 1)
			continue;
		rc = pool_map_exclude(map, &id, 1, PO_COMP_ST_DOWN | PO_ST_LOST | PO_ST_HELD | (tgt->given_up ? PO_ST_GIVEN_UP : 0),
				      &changed);
		if (rc == 0)
			rc = pool_svc_commit(svc, &(struct pool_commit){.version = pool_map_version(map)}, changed);
		return rc == 0 ? -DER_AGAIN : rc;
	}
	return 0;
}

MAY_YIELD int
pool_svc_rank_exclude(struct pool_svc *svc, const struct pool_map *map, d_rank_t rank, uint32_t from, uint32_t to)
{
	struct pool_map    *changed;
	struct pool_tgt_ids ids;
	int                 rc = (to & PO_ST_LOST) != 0 ? held_lose(svc, map, rank) : 0;

	if (rc == 0)
		rc = pool_ids_of(map, &rank, from, &ids);
	if (rc != 0)
		return rc;
	rc = ids.nr == 0 ? -DER_ALREADY : pool_map_exclude(map, ids.v, ids.nr, to, &changed);
	free(ids.v);
	return rc != 0 ? rc : pool_svc_commit(svc, &(struct pool_commit){.version = pool_map_version(map)}, changed);
}

MAY_YIELD int
pool_shards_make(struct pool_svc *svc, d_rank_t rank, uint32_t tgt_nr)
{
	struct pool_map *map = pool_map_addref(svc->ps_map);
	int              rc = -DER_AGAIN;

	for (int any = 0; any <= 1; any++) {
		for (uint32_t i = 0; i < pool_map_rank_nr(map) && rc != 0; i++) {
			const struct pool_domain *like = pool_map_domain(map, i);

			if (like->rank != rank && ((like->status & PO_ST_HAS_ALL) != 0) != (any != 0))
				rc = pool_rank_remake(svc, like->rank, rank, tgt_nr);
		}
	}
	pool_map_decref(map);
	return rc;
}

bool
pool_rank_counts(const struct pool_map *map, d_rank_t rank)
{
	const struct pool_domain *dom = pool_map_find_rank(map, rank);

	return dom != NULL && pool_rank_has(map, (uint32_t)(dom - pool_map_domain(map, 0)), PO_ST_SERVES | PO_COMP_ST_NEW);
}

MAY_YIELD bool
pool_strands_cells(struct pool_svc *svc, const struct pool_map *map, uint32_t failed)
{
	uint32_t node_nr = pool_map_nodes_with(map, PO_ST_HAS_ALL), cid;

	if (failed < 2 || node_nr >= PL_CELL_NR_MAX || pool_map_count(map, PO_COMP_ST_DOWNOUT) == 0)
		return false;
	return pool_svc_widest(svc, &cid) == 0 && pl_class_data_nr(cid) > node_nr;
}

bool
pool_svc_excludes_any(const struct pool_svc *svc, uint32_t redun_fac)
{
	return redun_fac > 0 && pool_record_has(svc, POOL_RECORD_WITNESSED) && !D_PLANTED(D_PLANTED_DEAD_STAYS);
}

/** The rank is excluded later, if it is still silent then. */
static void
grace_begin(struct pool_svc *svc, d_rank_t rank)
{
	if (d_rank_list_find(&svc->ps_dying, rank) >= 0 || d_rank_list_append(&svc->ps_dying, rank) != 0)
		return;
	if (svc->ps_dying.rl_nr == 1)
		svc->ps_grace_ns = plat_boot_ns() + GRACE_NS;
	pool_svc_heal(svc);
}

/** Errors: RF the rank stays in the map for now | AGAIN the map has changed | ALREADY */
MAY_YIELD static int
death_apply(struct pool_svc *svc, d_rank_t rank, enum pool_death death, uint32_t redun_fac)
{
	struct pool_map *map = pool_map_addref(svc->ps_map);
	uint32_t         failed, from = PO_ST_SERVES | PO_COMP_ST_NEW;
	bool             fits = pool_exclusion_fits(map, &(d_rank_list_t){.rl_ranks = &rank, .rl_nr = 1}, redun_fac, &failed);
	bool             any = pool_svc_excludes_any(svc, redun_fac);
	int              rc;

	if (fits && !any && death != POOL_DEATH_DISKS)
		fits = !pool_strands_cells(svc, map, failed);
	if (death == POOL_DEATH_DISKS && redun_fac > 0)
		rc = pool_svc_rank_exclude(svc, map, rank, from | PO_ST_FAILED, PO_COMP_ST_DOWN | PO_ST_LOST);
	else if (fits || (any && death == POOL_DEATH_CONFIRMED))
		rc = pool_svc_rank_exclude(svc, map, rank, from, PO_COMP_ST_DOWN);
	else if ((rc = pool_svc_rank_exclude(svc, map, rank, PO_COMP_ST_UP | PO_COMP_ST_NEW, PO_COMP_ST_DOWN)) == -DER_ALREADY)
		rc = -DER_RF;
	pool_map_decref(map);
	if (rc == -DER_RF && any)
		grace_begin(svc, rank);
	else if (rc == -DER_RF)
		D_NOTE("pool " DF_UUID
		       ": rank %u is dead, but stays in the map: %u ranks would have failed, its objects survive %u",
		       DP_UUID(svc->ps_rsvc.rs_uuid), rank, failed, redun_fac);
	return rc;
}

MAY_YIELD void
pool_svc_rank_died(struct pool_svc *svc, d_rank_t rank, enum pool_death death)
{
	uint32_t redun_fac;
	bool     changed = false;
	int      rc;

	if (death != POOL_DEATH_DISKS && svc->ps_map != NULL && pool_rank_counts(svc->ps_map, rank) &&
	    !pool_svc_may_exclude(svc, rank))
		return;
	do { /* A rank can lose its returning targets first, and its other targets in a second change. */
		rc = pool_svc_redun_fac(svc, &redun_fac);
		if (rc != 0 || svc->ps_map == NULL || !pool_rank_counts(svc->ps_map, rank))
			break;
		rc = death_apply(svc, rank, death, redun_fac);
		changed = changed || rc == 0;
	} while (rc == 0 || rc == -DER_AGAIN);
	if (rc != 0 && rc != -DER_RF && rc != -DER_ALREADY)
		D_WARN("pool " DF_UUID ": rank %u is dead, and could not be excluded: " DF_RC, DP_UUID(svc->ps_rsvc.rs_uuid), rank,
		       DP_RC(rc));
	if (!changed || svc->ps_map == NULL)
		return;
	D_NOTE("pool " DF_UUID ": rank %u is dead and was excluded, map version %u", DP_UUID(svc->ps_rsvc.rs_uuid), rank,
	       pool_map_version(svc->ps_map));
	pool_svc_distribute(svc, NULL);
	pool_svc_heal(svc);
}

/* ---- waking the rebuild ---- */

void
pool_svc_heal(struct pool_svc *svc)
{
	const struct ds_pool_rebuild_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->rebuild_ops;

	if (ops != NULL)
		ops->wake(svc);
}

void
pool_svc_greet(struct pool_svc *svc)
{
	svc->ps_greet = true;
	pool_svc_heal(svc);
}

void
pool_svc_sweep_anew(struct pool_svc *svc)
{
	svc->ps_sweep_anew = true;
	pool_svc_heal(svc);
}
