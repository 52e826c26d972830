/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "placement/pool_history.h"
#include "pool/pool_rules.h"

/* ---- nodes ---- */

static bool
is_among(const struct pool_target *tgt, const d_rank_list_t *ranks)
{
	for (uint32_t i = 0; ranks != NULL && i < ranks->rl_nr; i++)
		if (ranks->rl_ranks[i] == tgt->rank)
			return true;
	return false;
}

static bool
dom_has(const struct pool_map *map, const struct pool_domain                                      *dom,
	bool (*is)(const struct pool_target *tgt, const d_rank_list_t *back), const d_rank_list_t *back)
{
	for (uint32_t t = 0; t < dom->tgt_nr; t++)
		if (is(pool_map_target(map, dom->tgt_first + t), back))
			return true;
	return false;
}

/** Nodes with a target for which @is says yes. */
static uint32_t
nodes_with(const struct pool_map *map, bool (*is)(const struct pool_target *tgt, const d_rank_list_t *back),
	   const d_rank_list_t   *back)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		const struct pool_domain *dom = pool_map_domain(map, i);
		bool                      seen = false;

		for (uint32_t k = dom->node_at; k < i && !seen; k++)
			seen = pool_map_domain(map, k)->node == dom->node && dom_has(map, pool_map_domain(map, k), is, back);
		nr += !seen && dom_has(map, dom, is, back);
	}
	return nr;
}

static bool
is_down(const struct pool_target *tgt, const d_rank_list_t *back)
{
	(void)back;
	return tgt->status == PO_COMP_ST_DOWN;
}

static bool
is_given_up(const struct pool_target *tgt, const d_rank_list_t *back)
{
	return is_down(tgt, back) && tgt->given_up;
}

static bool
stays(const struct pool_target *tgt, const d_rank_list_t *back)
{
	return (tgt->status & (PO_COMP_ST_UPIN | PO_COMP_ST_NEW)) != 0 ||
	       (is_among(tgt, back) && tgt->status == PO_COMP_ST_DOWNOUT && !tgt->held);
}

static bool
stays_for_now(const struct pool_target *tgt, const d_rank_list_t *back)
{
	return tgt->status == PO_COMP_ST_DRAIN || stays(tgt, back);
}

/* ---- moves ---- */

uint32_t
pool_rebuild_factor(const struct pool_map *map, uint32_t of_pool, uint32_t highest)
{
	uint32_t failed, needed;

	(void)pool_exclusion_fits(map, &(d_rank_list_t){0}, 0, &failed);
	needed = MIN_OF(highest, failed);
	return MAX_OF(of_pool, needed);
}

/** The sizes of groups that can leave the targets that are DOWN, if @left nodes can take their data. */
static uint32_t
rebuilt_sizes(const struct pool_map *map, uint32_t redun_fac, uint32_t left)
{
	uint32_t lost = nodes_with(map, is_down, NULL);

	/* Without redundancy nothing is gained, but a drain can bypass only retired targets. Their unreplicated objects stay. */
	if (redun_fac == 0)
		return pool_map_count(map, PO_COMP_ST_DRAIN) > 0 && nodes_with(map, stays, NULL) > 0 ? PO_SIZES_FROM(2) : 0;
	if (left > 0 && nodes_with(map, is_given_up, NULL) > redun_fac) /* Some groups have no member left. */
		return PO_SIZES_FROM(2);
	/* With too few nodes for all replicas, a group can still gain one, unless every group has a member on every node. */
	return left >= 2 && (left > redun_fac || left + lost > redun_fac + 1) ? PO_SIZES_FROM(2) : 0;
}

uint32_t
pool_lost_sizes(const struct pool_map *map, uint32_t redun_fac, const d_rank_list_t *back)
{
	uint32_t left = nodes_with(map, stays, back);

	if (pool_map_count(map, PO_COMP_ST_DRAIN) > 0 && left < redun_fac + 1)
		return 0;
	if (pool_map_count(map, PO_COMP_ST_DOWN) == 0)
		return pool_map_count(map, PO_COMP_ST_DRAIN) > 0 ? PO_SIZES_ALL : 0;
	return rebuilt_sizes(map, redun_fac, left);
}

uint32_t
pool_movable(const struct pool_map *map, uint32_t redun_fac, uint32_t cell_nr, const d_rank_list_t *back)
{
	uint32_t sizes;

	if (pool_map_count(map, PO_COMP_ST_DRAIN) == 0)
		return pool_lost_sizes(map, redun_fac, back);
	if (pool_map_count(map, PO_COMP_ST_DOWN) == 0)
		return nodes_with(map, stays, NULL) < cell_nr ? 0 : pool_lost_sizes(map, redun_fac, back);
	sizes = rebuilt_sizes(map, redun_fac, nodes_with(map, stays_for_now, back));
	return sizes == 0 ? 0 : sizes | POOL_MOVE_NO_DRAIN;
}

struct begin {
	const struct pool_map *map;
	uint32_t               drained_node; /**< Only its targets are drained now. UINT32_MAX: those of all nodes. */
	uint32_t               flags;        /**< enum pool_move_flag */
	uint32_t             lost; /**< sizes of groups that have members beside those that are DOWN */
	const d_rank_list_t *back;
	uint32_t             stuck; /**< sizes of groups that may have all their data on failed targets: they keep their places */
	const bool            *unusable;
};

static bool
comes_back(const struct pool_target *tgt, const struct begin *begin)
{
	return is_among(tgt, begin->back) && !tgt->held && (begin->unusable == NULL || !begin->unusable[tgt->id]);
}

/** With a history, a group can keep its places although members are drained. It must not lose more than one of them at a time. */
static uint32_t
drained_node_of(const struct pool_map *map)
{
	for (uint32_t id = 0; id < pool_map_target_nr(map) && pool_map_has_history(map); id++)
		if (pool_map_target(map, id)->status == PO_COMP_ST_DRAIN)
			return pool_map_node(map, pool_map_target(map, id)->rank);
	return UINT32_MAX;
}

static bool
is_drained_now(const struct pool_target *tgt, const struct begin *begin)
{
	return tgt->status == PO_COMP_ST_DRAIN && begin->lost != 0 && !(begin->flags & POOL_MOVE_NO_DRAIN) &&
	       (begin->drained_node == UINT32_MAX || begin->drained_node == pool_map_node(begin->map, tgt->rank));
}

/** What placement shall pass over the target for. */
static struct pool_place
wanted_place(const struct pool_target *tgt, const struct begin *begin)
{
	uint32_t retired = begin->flags & POOL_MOVE_BYPASS ? PO_SIZES_ALL : PO_SIZES_FROM(2);

	if (tgt->status == PO_COMP_ST_DOWN && (!tgt->given_up || begin->lost == 0))
		return (struct pool_place){.out = (uint8_t)(tgt->now.out | begin->lost), .fresh = tgt->now.fresh};
	if (tgt->given_up)
		return (struct pool_place){.out = PO_SIZES_ALL, .fresh = tgt->now.fresh};
	if (is_drained_now(tgt, begin))
		return (struct pool_place){.out = PO_SIZES_ALL, .fresh = tgt->now.fresh};
	if (tgt->status == PO_COMP_ST_DRAIN)
		return tgt->now;
	if (tgt->status == PO_COMP_ST_DOWNOUT && !comes_back(tgt, begin))
		return (struct pool_place){.out = (uint8_t)(tgt->now.out | (begin->lost & retired & ~tgt->now.fresh)),
					   .fresh = tgt->now.fresh};
	return (struct pool_place){0};
}

/** What is stuck there keeps all groups of its size where they are. */
static uint32_t
stuck_sizes(const struct pool_map *map, const struct begin *begin)
{
	uint32_t stuck = 0, lost = begin->lost;

	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		const struct pool_target *tgt = pool_map_target(map, i);

		if (tgt->status == PO_COMP_ST_DOWN && (!tgt->given_up || lost == 0))
			stuck |= PO_SIZES_ALL & ~lost;
		else if (tgt->status == PO_COMP_ST_DOWNOUT && !tgt->given_up && !comes_back(tgt, begin))
			stuck |= PO_SIZES_ALL & ~(tgt->now.out | tgt->now.fresh);
	}
	return stuck;
}

static struct pool_place
next_place(const struct pool_target *tgt, const struct begin *begin)
{
	struct pool_place want = wanted_place(tgt, begin);

	return (struct pool_place){.out = (uint8_t)((want.out & ~begin->stuck) | (tgt->now.out & begin->stuck)),
				   .fresh = (uint8_t)((want.fresh & ~begin->stuck) | (tgt->now.fresh & begin->stuck))};
}

static void
begin_fn(struct pool_target *tgt, void *arg)
{
	const struct begin *begin = arg;
	bool                returns = tgt->status == PO_COMP_ST_DOWNOUT && comes_back(tgt, begin);

	tgt->next = next_place(tgt, begin);
	if (tgt->status == PO_COMP_ST_DOWN && (begin->flags & POOL_MOVE_RESYNC) && comes_back(tgt, begin))
		tgt->status = PO_COMP_ST_UP;
	if (!pool_target_moves(tgt) || (!returns && tgt->status != PO_COMP_ST_NEW))
		return;
	tgt->status = PO_COMP_ST_UP;
	tgt->given_up = false;
}

int
pool_move_begin(const struct pool_map *map, uint32_t lost, const d_rank_list_t *back, const bool *unusable, bool per_group,
		struct pool_map **ret_map)
{
	struct begin     begin = {.map = map,
				  .drained_node = drained_node_of(map),
				  .flags = lost & ~PO_SIZES_ALL,
				  .lost = lost & PO_SIZES_ALL,
				  .back = back,
				  .unusable = unusable};
	struct pool_map *after;
	int              rc;

	D_ASSERT(!pool_map_moves(map) && pool_map_count(map, PO_COMP_ST_UP) == 0);
	begin.stuck = D_PLANTED(D_PLANTED_MOVE_ALL) ? 0 : stuck_sizes(map, &begin);
	if (per_group)
		begin.stuck &= PO_SIZE(1);
	if (begin.flags & POOL_MOVE_BYPASS)
		begin.stuck &= ~PO_SIZE(1);
	rc = pool_map_edit(map, begin_fn, &begin, &after);
	if (rc != 0)
		return rc;
	if (pool_map_moves(after)) {
		*ret_map = after;
		return 0;
	}
	pool_map_decref(after);
	return -DER_ALREADY;
}

static void
resync_fn(struct pool_target *tgt, void *arg)
{
	if (tgt->status == PO_COMP_ST_DOWN && comes_back(tgt, arg))
		tgt->status = PO_COMP_ST_UP;
}

int
pool_resync_begin(const struct pool_map *map, const d_rank_list_t *ranks, const bool *unusable, struct pool_map **ret_map)
{
	int rc = pool_map_edit(map, resync_fn, &(struct begin){.back = ranks, .unusable = unusable}, ret_map);

	D_ASSERT(!pool_map_is_copying(map));
	if (rc == 0)
		pool_map_set_syncing(*ret_map, pool_map_has_history(map));
	return rc;
}

bool
pool_move_is_wanted(const struct pool_map *map)
{
	struct pool_map *after;

	if (pool_map_count(map, PO_COMP_ST_DOWN) > 0 || pool_move_begin(map, 0, NULL, NULL, false, &after) != 0)
		return false;
	pool_map_decref(after);
	return true;
}

bool
pool_moves_beside_absent(const struct pool_map *map)
{
	bool returns = false, absent_stays = false;

	for (uint32_t id = 0; id < pool_map_target_nr(map); id++) {
		const struct pool_target *tgt = pool_map_target(map, id);

		if (tgt->status == PO_COMP_ST_DOWNOUT && !tgt->given_up && (tgt->next.out & ~tgt->now.out & PO_SIZE(1)) != 0)
			return true; /* It is bypassed. */
		returns = returns || (tgt->status == PO_COMP_ST_UP && pool_target_moves(tgt));
		absent_stays = absent_stays || (tgt->status == PO_COMP_ST_DOWN && !pool_target_moves(tgt));
	}
	return returns && absent_stays;
}

static void
done_fn(struct pool_target *tgt, void *arg)
{
	(void)arg;
	if (tgt->status == PO_COMP_ST_UP)
		tgt->status = PO_COMP_ST_UPIN;
	if (!pool_target_moves(tgt))
		return;
	tgt->now = tgt->next;
	if (tgt->status == PO_COMP_ST_DOWN)
		tgt->status = PO_COMP_ST_DOWNOUT;
	if (tgt->status == PO_COMP_ST_DRAIN && tgt->now.out == PO_SIZES_ALL) {
		tgt->status = PO_COMP_ST_DOWNOUT;
		tgt->held = true;
	}
}

static void
cancel_fn(struct pool_target *tgt, void *arg)
{
	(void)arg;
	if (!pool_target_moves(tgt) && tgt->status == PO_COMP_ST_UP)
		tgt->status = PO_COMP_ST_DOWN;
	tgt->next = tgt->now;
	if (tgt->status == PO_COMP_ST_UP)
		tgt->status = tgt->now.fresh == PO_SIZES_ALL ? PO_COMP_ST_NEW : PO_COMP_ST_DOWNOUT;
}

int
pool_move_end(const struct pool_map *map, bool done, struct pool_map **ret_map)
{
	int rc = pool_map_edit(map, done ? done_fn : cancel_fn, NULL, ret_map);

	D_ASSERT(pool_map_is_copying(map));
	if (rc == 0)
		pool_map_set_syncing(*ret_map, false);
	return rc;
}

struct backs {
	const uint32_t *ids;
	uint32_t        nr;
};

static void
back_fn(struct pool_target *tgt, void *arg)
{
	const struct backs *backs = arg;
	bool                is = false;

	for (uint32_t i = 0; i < backs->nr && !is; i++)
		is = backs->ids[i] == tgt->id;
	if (is && tgt->status == PO_COMP_ST_DRAIN)
		tgt->status = PO_COMP_ST_UPIN;
	else if (is)
		tgt->held = tgt->given_up = false;
}

int
pool_map_reinstate(const struct pool_map *map, const uint32_t *ids, uint32_t nr, struct pool_map **ret_map)
{
	struct backs     backs = {ids, nr};
	struct pool_map *still = NULL;
	int              rc = 0;

	for (uint32_t i = 0; i < nr && rc == 0 && still == NULL; i++)
		if (pool_map_target(map, ids[i])->status == PO_COMP_ST_DRAIN && pool_map_moves(map))
			rc = pool_move_end(map, false, &still);
	if (rc == 0)
		rc = pool_map_edit(still != NULL ? still : map, back_fn, &backs, ret_map);
	pool_map_decref(still);
	return rc;
}
