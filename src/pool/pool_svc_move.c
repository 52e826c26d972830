/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Data moves between targets, so that it has all its copies again without a rank that is lost, or before one is taken away.
 *
 *     DOWN, for long enough ─┐  all who serve         map: `next`         all who serve       map: `now`
 *     DRAIN ─────────────────┼─▶ clean their targets ─▶ new places get ───▶ copy what they ───▶ old places are
 *     DOWNOUT, is back ──────┤                          all changes         lack                cleaned
 *     NEW ───────────────────┘
 *
 * Placement draws new places for what moves (placement/placement.c). All that has to move does so at once, and under one version of
 * the map.
 *
 * Invariants, checked by rebuild_check_invariants():
 *  1. The old locations serve until the new ones have all data.
 *  2. A target receives data of a group only after it was cleaned, because its older data may be stale.
 *  3. If a rank fails or an engine restarts, the rebuild is aborted without effect. It starts again without the failed rank.
 *  4. The epoch of a rebuild is taken after all serving engines know which targets accept writes. Progress is counted for one
 *     version of the map.
 *  5. If a rank returns while its data is being rebuilt, the rebuild is aborted too, because resynchronising that rank copies less.
 *  6. Some ranks may hold all members of a group, which then was not rebuilt. Of such ranks, the last to fail returns first, and
 *     alone. Only containers with less redundancy than their pool have such groups.
 * tests/unit/pool/pool_moves_test.c tests which data moves, and pool_heal_test.c tests the order of the steps.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/invariants.h"
#include "base/log.h"
#include "platform/platform.h"
#include "pool/pool_svc_heal.h"

#define BACK_PAUSE_NS (5 * NSEC_PER_SEC) /**< a rank whose data has moved is looked for at such intervals */

static bool
dom_serves(const struct pool_map *map, const struct pool_domain *dom)
{
	for (uint32_t t = 0; t < dom->tgt_nr; t++)
		if (pool_map_target(map, dom->tgt_first + t)->status & PO_ST_SERVES)
			return true;
	return false;
}

static struct heal_rank *
ranks_for(struct heal *heal, const struct pool_map *map, enum pool_heal what)
{
	if (heal->ranks != NULL && heal->done_version == pool_map_version(map) && heal->done_what == what)
		return heal->ranks;
	free(heal->ranks);
	heal->ranks = calloc(pool_map_rank_nr(map), sizeof(*heal->ranks));
	heal->done_version = pool_map_version(map);
	heal->done_what = what;
	return heal->ranks;
}

/** All engines that serve do it. 0: they have | AGAIN: not yet | UNINIT: one has to be cleaned first */
MAY_YIELD static int
all_do(struct heal *heal, const struct pool_map *map, enum pool_heal what, uint64_t epoch)
{
	struct heal_rank *ranks = ranks_for(heal, map, what);
	int               rc = 0;

	if (ranks == NULL)
		return -DER_AGAIN;
	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		const struct pool_domain *dom = pool_map_domain(map, i);
		bool                      is_new = what == POOL_HEAL_CLEAN && dom->status == PO_COMP_ST_NEW;
		int                       one;

		if (!dom_serves(map, dom) && !is_new)
			continue;
		if (ranks[i].done &&
		    what != POOL_HEAL_FILL) /* an engine that was restarted since has to be cleaned first: it says so */
			continue;
		one = pool_heal_ask(heal, dom->rank, is_new ? POOL_HEAL_EMPTY : what, pool_map_version(map), epoch, &ranks[i]);
		if (one == -DER_UNINIT)
			return one;
		ranks[i].full = one == -DER_NOSPACE;
		if (one != 0)
			rc = -DER_AGAIN;
	}
	return rc;
}

/** For who wants to know how far it is. */
static void
copied_note(const struct heal *heal, struct pool_svc *svc, const struct pool_map *map)
{
	svc->ps_copied = (struct pool_copied){0};
	svc->ps_full = CRT_NO_RANK;
	for (uint32_t i = 0; i < pool_map_rank_nr(map) && heal->ranks != NULL; i++) {
		if (heal->ranks[i].full)
			svc->ps_full = pool_map_domain(map, i)->rank;
		svc->ps_copied.objs += heal->ranks[i].copied.objs;
		svc->ps_copied.recs += heal->ranks[i].copied.recs;
		svc->ps_copied.bytes += heal->ranks[i].copied.bytes;
		svc->ps_copied.todo += heal->ranks[i].copied.todo;
	}
}

/** All who serve know the map. */
MAY_YIELD static bool
all_know(struct heal *heal, struct pool_svc *svc, const struct pool_map *map)
{
	D_ASSERT(heal->version <= pool_map_version(map));
	if (heal->version == pool_map_version(map))
		return true;
	if (!pool_heal_tell(svc))
		return false;
	heal->version = pool_map_version(map);
	heal->epoch = hlc_get(dss_hlc(heal->eng));
	return true;
}

/* ---- while it moves ---- */

MAY_YIELD static uint64_t
end(struct heal *heal, struct pool_svc *svc, const struct pool_map *map, bool done)
{
	struct pool_map *after;
	int              rc = pool_move_end(map, done, &after);

	if (rc == 0)
		rc = pool_heal_commit(svc, pool_map_version(map), after);
	if (rc != 0)
		return HEAL_PAUSE_NS;
	D_NOTE("pool " DF_UUID ": %s, map version %u", DP_UUID(heal->pool), done ? "rebuild completed" : "rebuild aborted",
	       pool_map_version(svc->ps_map));
	heal->down_ns = done ? 0 : heal->down_ns;
	if (done && svc->ps_rebuild == POOL_REBUILD_NOW)
		svc->ps_rebuild = POOL_REBUILD_LATER;
	pool_svc_distribute(svc, NULL);
	return 0;
}

/** Has one of those come back whose data moves? It takes less time to bring it up to date. */
MAY_YIELD static bool
one_is_back(struct heal *heal, const struct pool_map *map)
{
	if (plat_boot_ns() < heal->tried_ns + AWAY_PAUSE_NS)
		return false;
	heal->tried_ns = plat_boot_ns();
	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		const struct pool_domain *dom = pool_map_domain(map, i);
		int                       rc;

		if (!pool_may_return(map, dom, UINT32_MAX))
			continue;
		rc = pool_heal_ask(heal, dom->rank, POOL_HEAL_EMPTY, pool_map_version(map), 0, NULL);
		if (rc == 0 || rc == -DER_INPROGRESS)
			return true;
	}
	return false;
}

/** Checks a running rebuild after the engines have reported their progress under @map. */
static void
rebuild_check_invariants(const struct heal *heal, const struct pool_map *map)
{
	D_ASSERT(pool_map_moves(map));
	D_ASSERT(heal->version == pool_map_version(map) && heal->epoch != 0);
	D_ASSERT(heal->done_version == pool_map_version(map) && heal->done_what == POOL_HEAL_FILL);
}

MAY_YIELD uint64_t
pool_move_step(struct heal *heal, struct pool_svc *svc, const struct pool_map *map)
{
	int rc;

	if (!all_know(heal, svc, map))
		return HEAL_PAUSE_NS;
	rc = all_do(heal, map, POOL_HEAL_FILL, heal->epoch);
	D_CHECK_INVARIANTS(rebuild_check_invariants(heal, map));
	copied_note(heal, svc, map);
	if (rc == 0)
		return end(heal, svc, map, true);
	if (rc == -DER_UNINIT || one_is_back(heal, map) ||
	    (svc->ps_rebuild == POOL_REBUILD_NOT && pool_map_count(map, PO_COMP_ST_DOWN) > 0))
		return end(heal, svc, map, false);
	return svc->ps_full != CRT_NO_RANK ? FULL_PAUSE_NS : HEAL_PAUSE_NS;
}

/* ---- before ---- */

/** May the pool move data by itself, and has it waited for long enough? */
MAY_YIELD static bool
is_due(struct heal *heal, struct pool_svc *svc, const struct pool_map *map)
{
	uint64_t policy = 0, wait_ns = pool_module_of(heal->eng)->rebuild_after_ns;
	bool     now = false;

	if (svc->ps_rebuild != POOL_REBUILD_LATER)
		return svc->ps_rebuild == POOL_REBUILD_NOW;
	if (pool_map_count(map, PO_COMP_ST_DRAIN) > 0)
		return true;
	if (pool_svc_heal_policy(svc, &policy) != 0 || (policy & DAOS_SELF_HEAL_AUTO_REBUILD) == 0 ||
	    (policy & DAOS_SELF_HEAL_DELAY_REBUILD) != 0)
		return false;
	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) /* an administrator does not wait for them */
		now = now || (pool_map_target(map, i)->status == PO_COMP_ST_DOWN && pool_map_target(map, i)->held);
	return now || plat_boot_ns() >= heal->down_ns + wait_ns;
}

MAY_YIELD static uint64_t
begin(struct heal *heal, struct pool_svc *svc, const struct pool_map *map, uint32_t lost, const d_rank_list_t *back)
{
	struct pool_map *after;
	int              rc = all_know(heal, svc, map) ? all_do(heal, map, POOL_HEAL_CLEAN, 0) : -DER_AGAIN;

	if (rc == 0)
		rc = pool_move_begin(map, lost, back, &after);
	if (rc == 0)
		rc = pool_heal_commit(svc, pool_map_version(map), after);
	if (rc != 0)
		return rc == -DER_ALREADY ? BACK_PAUSE_NS : HEAL_PAUSE_NS;
	heal->unclean = true; /* also if a rank that dies ends it */
	for (uint32_t i = 0; back != NULL && i < back->rl_nr; i++)
		D_NOTE("pool " DF_UUID ": rank %u is back and is being reintegrated, map version %u", DP_UUID(heal->pool),
		       back->rl_ranks[i], pool_map_version(svc->ps_map));
	if (back == NULL)
		D_NOTE("pool " DF_UUID ": rebuild started, map version %u", DP_UUID(heal->pool), pool_map_version(svc->ps_map));
	return 0;
}

/** Has the rank a target that may come back, though its data has moved? NULL: none. */
static const struct pool_target *
out_target(const struct pool_map *map, const struct pool_domain *dom)
{
	for (uint32_t t = 0; t < dom->tgt_nr; t++) {
		const struct pool_target *tgt = pool_map_target(map, dom->tgt_first + t);

		if (tgt->status == PO_COMP_ST_DOWNOUT && !tgt->held)
			return tgt;
	}
	return NULL;
}

/** The ranks whose data has moved and that may come back (invariant 6), from the one whose turn it is. free(ret->rl_ranks) */
MAY_YIELD static int
out_ranks(struct heal *heal, struct pool_svc *svc, const struct pool_map *map, d_rank_list_t *ret)
{
	uint32_t nr = pool_map_rank_nr(map);
	bool     asked = false, ordered = false;

	*ret = (d_rank_list_t){.rl_ranks = calloc(nr, sizeof(d_rank_t))};
	if (ret->rl_ranks == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		const struct pool_domain *dom = pool_map_domain(map, (heal->back_next + i) % nr);
		const struct pool_target *tgt = out_target(map, dom);
		bool                      behind = tgt != NULL && pool_back_is_behind(map, tgt);

		if (behind && !asked)
			ordered = pool_svc_has_weaker(svc);
		asked = asked || behind;
		if (tgt != NULL && !(behind && ordered))
			ret->rl_ranks[ret->rl_nr++] = dom->rank;
	}
	return 0;
}

/** Is the engine of such a rank there, and empty? 0: yes | AGAIN: soon | STALE: others lack the map | else: it is not there */
MAY_YIELD static int
back_prepare(struct heal *heal, struct pool_svc *svc, const struct pool_map *map, const struct pool_domain *dom)
{
	uint32_t shard_nr;
	int      rc = pool_rank_shards(svc, dom->rank, &shard_nr);

	if ((rc == 0 || rc == -DER_NONEXIST) && !pool_heal_tell(svc)) /* nothing is taken away while others may lack it */
		return -DER_STALE;
	if (rc == 0) /* before: an engine does one thing at a time */
		rc = all_do(heal, map, POOL_HEAL_CLEAN, 0);
	if (rc == 0)
		rc = pool_heal_ask(heal, dom->rank, POOL_HEAL_EMPTY, pool_map_version(map), 0, NULL);
	if (rc == -DER_NONEXIST && pool_heal_remake(svc, map, dom, out_target(map, dom)->fseq) == 0)
		return -DER_AGAIN;
	return rc == -DER_INPROGRESS ? -DER_AGAIN : rc == -DER_STALE ? -DER_UNREACH
								     : rc;
}

/** One of the ranks @out comes back. While others are out of service (@down) it takes what they had, if that gives all copies
 *  again; as many come back at once as it takes for that. */
MAY_YIELD static uint64_t
back_choose(struct heal *heal, struct pool_svc *svc, const struct pool_map *map, d_rank_list_t *out, bool down, uint32_t redun_fac)
{
	d_rank_list_t back = {.rl_ranks = out->rl_ranks}; /* gathered at the front of @out */

	for (uint32_t i = 0; i < out->rl_nr; i++) {
		d_rank_t                  rank = out->rl_ranks[i];
		const d_rank_list_t       alone = {.rl_ranks = &rank, .rl_nr = 1};
		const struct pool_domain *dom = pool_map_find_rank(map, rank);
		int                       rc = back_prepare(heal, svc, map, dom);
		uint32_t                  lost;

		if (rc == -DER_STALE || rc == -DER_AGAIN)
			return rc == -DER_STALE ? AWAY_PAUSE_NS : HEAL_PAUSE_NS;
		if (rc != 0 && (!down || pool_lost_sizes(map, redun_fac, &alone) != 0)) { /* each may take long to be found dead */
			heal->back_next = (uint32_t)(dom - pool_map_domain(map, 0)) + 1;
			break;
		}
		if (rc != 0)
			continue;
		back.rl_ranks[back.rl_nr++] = rank;
		lost = down ? pool_lost_sizes(map, redun_fac, &back) : 0;
		if (!down || lost != 0)
			return begin(heal, svc, map, lost, &back);
	}
	return BACK_PAUSE_NS;
}

MAY_YIELD static uint64_t
back_step(struct heal *heal, struct pool_svc *svc, const struct pool_map *map, bool down, uint32_t redun_fac)
{
	uint64_t      wait = BACK_PAUSE_NS;
	d_rank_list_t out;

	if (out_ranks(heal, svc, map, &out) != 0)
		return HEAL_PAUSE_NS;
	if (!down || pool_lost_sizes(map, redun_fac, &out) != 0)
		wait = back_choose(heal, svc, map, &out, down, redun_fac);
	free(out.rl_ranks);
	return wait;
}

MAY_YIELD uint64_t
pool_rest_step(struct heal *heal, struct pool_svc *svc, const struct pool_map *map)
{
	uint32_t redun_fac = 0, lost;
	bool     down = pool_map_count(map, PO_COMP_ST_DOWN | PO_COMP_ST_DRAIN) > 0, due;

	if (!down)
		heal->down_ns = 0;
	else if (heal->down_ns == 0)
		heal->down_ns = plat_boot_ns();
	svc->ps_down_ns = heal->down_ns;
	if (down && pool_svc_rebuild_fac(svc, map, &redun_fac) != 0)
		return HEAL_PAUSE_NS;
	lost = down ? pool_lost_sizes(map, redun_fac, NULL) : 0;
	due = down && is_due(heal, svc, map);
	if (lost != 0 && due)
		return begin(heal, svc, map, lost, NULL);
	if (pool_move_is_wanted(map))
		return begin(heal, svc, map, 0, NULL);
	if (heal->unclean) {
		heal->unclean = !all_know(heal, svc, map) || all_do(heal, map, POOL_HEAL_CLEAN, 0) != 0;
		return heal->unclean ? AWAY_PAUSE_NS : 0;
	}
	for (uint32_t i = 0; i < pool_map_rank_nr(map) && (!down || due); i++)
		if (out_target(map, pool_map_domain(map, i)) != NULL)
			return back_step(heal, svc, map, down, redun_fac);
	return lost != 0 ? AWAY_PAUSE_NS : UINT64_MAX;
}
