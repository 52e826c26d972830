/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Jump-map placement.
 *
 * Jump consistent hash (Lamping and Veach, "A Fast, Minimal Memory, Consistent Hash Algorithm",
 * 2014) maps a key to one of n buckets such that growing n moves 1/n of the keys, all of them to the
 * new bucket. Here it is used twice a shard: over the ranks, then over the targets of the rank. A
 * choice that is taken already is drawn again with the next key, which keeps the spread even; only
 * when the free ones are rare is the list walked instead.
 *
 * Invariants, checked by pl_layout_check_invariants():
 *  1. No target holds two shards of one object, unless a group finds no free target on a node that it does not use yet. That is
 *     common for an object that was copied from a wider pool.
 *  2. The members of a group are on different nodes.
 *  3. The ranks are used in rounds. No rank gets a second shard in a round before all ranks with a free target have got one.
 *  4. Targets that are NEW hold no shard. The states of the other targets do not affect the first draw. Afterwards the shards whose
 *     targets are `out` (struct pool_place) are drawn again, so that all other shards stay where they are. The choice of a spare
 *     depends only on `out`, so it never changes silently.
 *  5. The first members of an erasure-coded group are its replica members, except those that are `out` and have found no spare. The
 *     group therefore has as many replicas as a replicated group would have.
 *  6. With an affinity of n (struct pool_affinity), a group's members are placed in runs of n. A run begins in a performance domain
 *     that has the fewest members. It stays there while that domain has a free target on a further node. This rule goes before
 *     invariant 3, and does not apply to spares.
 *  7. The same object, class and map give the same layout, on every machine and in every release.
 *
 * The check function asserts invariants 2, 4 and 5. tests/unit/placement/placement_layout_test.c covers the rest, with golden
 * layouts for invariant 7.
 */
#define D_LOGFAC LOG_FAC_PLACEMENT
#include "placement/placement.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>
#include <daos_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "placement/pl_class.h"
#include "placement/pl_first.h"
#include "placement/pool_map_int.h"

#define PL_SEED       0x9ae16a3b2f90404fULL
#define PL_SPARE_SEED 0xc3a5c85c97cb3127ULL
#define PL_NEAR_MAX   32u /**< members of a group that an affinity counts for */

/** Finalizer of MurmurHash3 (public domain): every input bit changes each output bit half the time. */
static uint64_t
mix64(uint64_t x)
{
	x ^= x >> 33;
	x *= 0xff51afd7ed558ccdULL;
	x ^= x >> 33;
	x *= 0xc4ceb9fe1a85ec53ULL;
	x ^= x >> 33;
	return x;
}

static uint64_t
mix_pair(uint64_t a, uint64_t b)
{
	return mix64(a ^ (mix64(b) + 0x9e3779b97f4a7c15ULL));
}

static uint32_t
jump_hash(uint64_t key, uint32_t bucket_nr)
{
	int64_t at = -1, next = 0;

	while (next < (int64_t)bucket_nr) {
		at   = next;
		key  = key * 2862933555777941757ULL + 1;
		next = (int64_t)((double)(at + 1) *
				 ((double)(1LL << 31) / (double)((key >> 33) + 1)));
	}
	return (uint32_t)at;
}

/** What is placed: groups of these sizes, as they are, or as they will be when all data has moved. */
struct placed {
	uint32_t sizes; /**< PO_SIZE() */
	bool     next;

	const struct pool_past *past; /**< The targets during a step of the map's history. NULL: as the map has them. */
};

/** The ranks in use, and what this object has taken of them. If all targets are in use, all arrays begin as zeros. */
struct placing {
	const struct pool_map *map;
	uint64_t               seed;
	uint32_t               rank_nr;    /**< that have a target which isn't NEW */
	uint32_t               tgt_nr;     /**< that are not NEW */
	uint32_t               free_nr;    /**< of those, without a shard yet */
	uint32_t              *dom_skip;   /**< [rank_nr] the ranks before it in the map that are not in use */
	uint32_t              *dom_taken;  /**< [rank_nr] targets that have a shard, or are not in use */
	uint32_t              *dom_round;  /**< [rank_nr] last round that used it */
	uint32_t              *node_group; /**< [map ranks], at the first rank of a node: last group + 1 that used it */
	uint8_t               *tgt_used;   /**< [map targets] */
	uint32_t               run_nr;     /**< the affinity; 0: none */
	uint8_t               *dom_barred; /**< [rank_nr] by it, for the shard that is being placed */
	struct placed          what;
	uint32_t               round;      /**< from 1 */
	uint32_t               round_left; /**< ranks with a free target that this round has not used */
};

static struct pool_place
place_of(const struct pool_target *tgt, struct placed what)
{
	if (what.past != NULL)
		return what.next ? what.past[tgt->id].next : what.past[tgt->id].now;
	return what.next ? tgt->next : tgt->now;
}

static bool
tgt_usable(const struct pool_target *tgt, struct placed what)
{
	uint32_t status = what.past == NULL ? tgt->status : what.past[tgt->id].status;

	return status != PO_COMP_ST_NEW && (place_of(tgt, what).fresh & what.sizes) != what.sizes;
}

static uint32_t
dom_usable_tgts(const struct pool_map *map, const struct pool_domain *dom, struct placed what)
{
	uint32_t nr = 0;

	for (uint32_t t = 0; t < dom->tgt_nr; t++)
		nr += tgt_usable(pool_map_target(map, dom->tgt_first + t), what);
	return nr;
}

static const struct pool_domain *
dom_at(const struct placing *pl, uint32_t d)
{
	return &pl->map->doms[d + pl->dom_skip[d]];
}

static bool
dom_has_free(const struct placing *pl, uint32_t d)
{
	return pl->dom_taken[d] < dom_at(pl, d)->tgt_nr;
}

static void
ranks_in_use_find(struct placing *pl)
{
	if (pl->what.past == NULL && pl->map->summary.all_in_use) {
		pl->rank_nr = pl->map->rank_nr;
		pl->tgt_nr = pl->map->tgt_nr;
		return;
	}
	for (uint32_t r = 0; r < pl->map->rank_nr; r++) {
		const struct pool_domain *dom = pool_map_domain(pl->map, r);
		uint32_t                  usable = dom_usable_tgts(pl->map, dom, pl->what);

		if (usable == 0)
			continue;
		pl->dom_skip[pl->rank_nr] = r - pl->rank_nr;
		pl->dom_taken[pl->rank_nr] = dom->tgt_nr - usable;
		pl->rank_nr++;
		pl->tgt_nr += usable;
	}
}

static void
placing_fini(struct placing *pl)
{
	free(pl->dom_skip);
	free(pl->tgt_used);
}

static int
placing_init(struct placing *pl, const struct pool_map *map, uint64_t seed, struct placed what)
{
	uint32_t rank_nr = pool_map_rank_nr(map);

	*pl = (struct placing){.map = map, .seed = seed, .round = 1, .what = what};
	pl->dom_skip = calloc((size_t)rank_nr * 4, sizeof(uint32_t));        /* and the three after it */
	pl->tgt_used = calloc((size_t)pool_map_target_nr(map) + rank_nr, 1); /* and dom_barred */
	if (pl->dom_skip == NULL || pl->tgt_used == NULL) {
		placing_fini(pl);
		return -DER_NOMEM;
	}
	pl->dom_barred = pl->tgt_used + pool_map_target_nr(map);
	pl->dom_taken = pl->dom_skip + rank_nr;
	pl->dom_round = pl->dom_taken + rank_nr;
	pl->node_group = pl->dom_round + rank_nr;
	ranks_in_use_find(pl);
	pl->free_nr    = pl->tgt_nr;
	pl->round_left = pl->rank_nr;
	return 0;
}

/** What a rank has to have, from the best to what is always there: fewer groups than nodes are refused before. */
enum choice { IN_ROUND, FREE, ANY, CHOICE_NR };

static uint32_t *
group_of_node(const struct placing *pl, uint32_t d)
{
	return &pl->node_group[dom_at(pl, d)->node_at];
}

static bool
dom_fits(const struct placing *pl, uint32_t d, uint32_t grp, enum choice choice)
{
	if (choice == IN_ROUND && pl->dom_round[d] == pl->round)
		return false;
	return *group_of_node(pl, d) != grp + 1 && (choice == ANY || (dom_has_free(pl, d) && !pl->dom_barred[d]));
}

/** Draw a rank. UINT32_MAX: none fits. */
static uint32_t
draw_rank(const struct placing *pl, uint64_t key, uint32_t grp, enum choice choice)
{
	uint32_t first = 0;

	for (uint32_t try = 0; try < 4 * pl->rank_nr + 16; try++) {
		uint32_t d = jump_hash(mix_pair(key, try), pl->rank_nr);

		if (try == 0)
			first = d;
		if (dom_fits(pl, d, grp, choice))
			return d;
	}
	for (uint32_t i = 0; i < pl->rank_nr; i++) {
		uint32_t d = (first + i) % pl->rank_nr;

		if (dom_fits(pl, d, grp, choice))
			return d;
	}
	return UINT32_MAX;
}

static bool
tgt_fits(const struct placing *pl, uint32_t id, bool any)
{
	return (any || !pl->tgt_used[id]) && tgt_usable(pool_map_target(pl->map, id), pl->what);
}

/** Draw a target of a rank: a free one, if it has any. */
static uint32_t
draw_target(const struct placing *pl, uint32_t d, uint64_t key)
{
	const struct pool_domain *dom = dom_at(pl, d);
	uint32_t                  first = 0;
	bool                      any = !dom_has_free(pl, d);

	for (uint32_t try = 0; try < 4 * dom->tgt_nr + 16; try++) {
		uint32_t t = jump_hash(mix_pair(~key, try), dom->tgt_nr);

		if (try == 0)
			first = t;
		if (tgt_fits(pl, dom->tgt_first + t, any))
			return dom->tgt_first + t;
	}
	for (uint32_t i = 0; i < dom->tgt_nr; i++) {
		uint32_t id = dom->tgt_first + (first + i) % dom->tgt_nr;

		if (tgt_fits(pl, id, any))
			return id;
	}
	D_ASSERT(!"a rank in use has a target in use");
	return UINT32_MAX;
}

static void
next_round(struct placing *pl)
{
	pl->round++;
	pl->round_left = 0;
	for (uint32_t d = 0; d < pl->rank_nr; d++)
		pl->round_left += dom_has_free(pl, d);
}

static void
take(struct placing *pl, uint32_t d, uint32_t id, uint32_t grp)
{
	D_ASSERT(!pl->tgt_used[id] || !dom_has_free(pl, d));
	*group_of_node(pl, d) = grp + 1;
	if (pl->tgt_used[id])
		return;
	pl->tgt_used[id] = 1;
	pl->dom_taken[d]++;
	pl->free_nr--;
	if (pl->dom_round[d] != pl->round) {
		pl->dom_round[d] = pl->round;
		pl->round_left--;
	}
}

static struct pl_shard
shard_on(const struct pool_target *tgt)
{
	return (struct pl_shard){
		.tgt_id = tgt->id, .rank = tgt->rank, .tgt_idx = tgt->tgt_idx, .status = tgt->status, .fseq = tgt->fseq};
}

/** The performance domain of each member of a group that is placed so far. */
struct near {
	uint32_t nr;
	uint32_t groups[PL_NEAR_MAX];
};

/** How little rank @d is wanted for the next member. */
static uint32_t
distance(const struct placing *pl, const struct near *near, uint32_t d)
{
	uint32_t group = dom_at(pl, d)->group, nr = 0;

	if (near->nr % pl->run_nr != 0 && near->groups[near->nr - 1] == group)
		return 0;
	for (uint32_t i = 0; i < near->nr; i++)
		nr += near->groups[i] == group;
	return 1 + nr;
}

/** Invariant 6: all ranks but the most wanted of those that have room. */
static void
ranks_bar(struct placing *pl, const struct near *near, uint32_t grp)
{
	uint32_t least = UINT32_MAX;

	memset(pl->dom_barred, 0, pl->rank_nr);
	for (uint32_t d = 0; d < pl->rank_nr && near->nr < PL_NEAR_MAX; d++)
		if (dom_fits(pl, d, grp, FREE))
			least = MIN_OF(least, distance(pl, near, d));
	for (uint32_t d = 0; d < pl->rank_nr && least != UINT32_MAX; d++)
		pl->dom_barred[d] = distance(pl, near, d) != least;
}

static int
place_shard(struct placing *pl, uint32_t shard, uint32_t grp, struct near *near, struct pl_shard *ret_shard)
{
	uint64_t                  key = mix_pair(pl->seed, shard);
	const struct pool_target *tgt;
	uint32_t                  d = UINT32_MAX;

	if (pl->round_left == 0)
		next_round(pl);
	if (pl->run_nr != 0)
		ranks_bar(pl, near, grp);
	for (enum choice choice = IN_ROUND; choice < CHOICE_NR && d == UINT32_MAX; choice++)
		d = draw_rank(pl, key, grp, choice);
	if (d == UINT32_MAX)
		return -DER_NOSPACE;
	tgt = pool_map_target(pl->map, draw_target(pl, d, key));
	take(pl, d, tgt->id, grp);
	if (near->nr < PL_NEAR_MAX)
		near->groups[near->nr++] = dom_at(pl, d)->group;
	*ret_shard = shard_on(tgt);
	return 0;
}

static bool
same_node(const struct pool_map *map, d_rank_t a, d_rank_t b)
{
	return a == b || pool_map_node(map, a) == pool_map_node(map, b);
}

static bool
node_in_group(const struct pool_map *map, const struct pl_layout *lo, const struct pl_shard *shards, uint32_t but_shard,
	      d_rank_t rank)
{
	uint32_t first = but_shard / lo->grp_size * lo->grp_size;

	for (uint32_t i = first; i < first + lo->grp_size; i++)
		if (i != but_shard && same_node(map, shards[i].rank, rank))
			return true;
	return false;
}

/** Are the shards on spares that @tgt would have? */
static bool
is_out(const struct placing *pl, const struct pool_target *tgt)
{
	return (place_of(tgt, pl->what).out & pl->what.sizes) != 0;
}

/** Draw a target for a shard whose own is out: one that the object does not use, if there is any. Without one it stays. @ids are
 *  the targets in use: those that are not must not matter. */
static void
place_spare(struct placing *pl, const struct pl_layout *lo, struct pl_shard *shards, uint32_t shard, const uint32_t *ids)
{
	uint32_t tgt_nr = pl->tgt_nr;
	uint64_t key = mix_pair(pl->seed ^ PL_SPARE_SEED, shard);
	uint32_t first = jump_hash(key, tgt_nr);

	for (uint32_t try = 0; try < 10 * tgt_nr; try++) {
		uint32_t                  in_turn = try % (5 * tgt_nr);
		bool                      any = try >= 5 * tgt_nr;
		bool                      drawn = in_turn < 4 * tgt_nr;
		uint32_t                  id = ids[drawn ? jump_hash(mix_pair(key, in_turn), tgt_nr) : (first + in_turn) % tgt_nr];
		const struct pool_target *tgt = pool_map_target(pl->map, id);

		if (!tgt_fits(pl, id, any) || is_out(pl, tgt) || node_in_group(pl->map, lo, shards, shard, tgt->rank))
			continue;
		pl->tgt_used[id] = 1;
		shards[shard] = shard_on(tgt);
		return;
	}
}

/** Ids of the targets in use; free(). */
static uint32_t *
usable_ids(const struct placing *pl)
{
	uint32_t *ids = malloc((pl->tgt_nr + 1) * sizeof(*ids)), nr = 0;

	for (uint32_t i = 0; ids != NULL && i < pool_map_target_nr(pl->map); i++)
		if (tgt_usable(pool_map_target(pl->map, i), pl->what))
			ids[nr++] = i;
	D_ASSERT(ids == NULL || nr == pl->tgt_nr);
	return ids;
}

static int
place_spares(struct placing *pl, const struct pl_layout *lo, struct pl_shard *shards)
{
	uint32_t *ids = NULL;

	for (uint32_t i = 0; i < lo->shard_nr; i++) {
		if (!is_out(pl, pool_map_target(pl->map, shards[i].tgt_id)))
			continue;
		if (ids == NULL)
			ids = usable_ids(pl);
		if (ids == NULL)
			return -DER_NOMEM;
		place_spare(pl, lo, shards, i, ids);
	}
	free(ids);
	return 0;
}

/** Invariant 5, for the group at @shards. */
static void
place_copies(const struct placing *pl, const struct pl_layout *lo, struct pl_shard *shards)
{
	uint32_t nr = 0;

	for (int any = lo->data_nr == 0; any <= 1; any++) {
		for (uint32_t i = 0; i < lo->grp_size && nr < lo->copy_nr; i++) {
			if (shards[i].keeps || (!any && is_out(pl, pool_map_target(pl->map, shards[i].tgt_id))))
				continue;
			shards[i].keeps = true;
			nr++;
		}
	}
	D_ASSERT(nr == lo->copy_nr);
}

int
pl_place_past(const struct pool_map *map, daos_obj_id_t oid, const struct pl_layout *lo, const struct pool_past *past, bool next,
	      struct pl_shard *shards)
{
	struct placed  what = {.sizes = PO_SIZE(lo->copy_nr), .next = next, .past = past};
	struct placing pl;
	struct near    near;
	int            rc = placing_init(&pl, map, mix_pair(oid.lo ^ PL_SEED, oid.hi), what);

	if (rc != 0)
		return rc;
	if (pl.rank_nr == 0) /* Only a damaged map has no target in use. */
		rc = -DER_NOSPACE;
	if (lo->grp_size > 1)
		pl.run_nr = lo->data_nr != 0 ? pool_map_affinity(map).ec : pool_map_affinity(map).rp;
	for (uint32_t i = 0; i < lo->shard_nr && rc == 0; i++) {
		if (i % lo->grp_size == 0)
			near.nr = 0;
		rc = place_shard(&pl, i, i / lo->grp_size, &near, &shards[i]);
	}
	if (rc == 0)
		rc = place_spares(&pl, lo, shards);
	for (uint32_t i = 0; i < lo->shard_nr && rc == 0; i += lo->grp_size)
		place_copies(&pl, lo, &shards[i]);
	placing_fini(&pl);
	return rc;
}

/** The key of shard 0, as place_shard() computes it. */
static uint64_t
first_shard_key(daos_obj_id_t oid)
{
	return mix_pair(mix_pair(oid.lo ^ PL_SEED, oid.hi), 0);
}

struct pl_first_draw
pl_first_draw_of(const struct pool_map *map, daos_obj_id_t oid, uint32_t copy_nr)
{
	struct pl_first_draw draw = {.tgt_nr = pool_map_domain(map, 0)->tgt_nr, .rank_span = 1};
	uint64_t             key = first_shard_key(oid);

	if (map->summary.all_in_use)
		draw.rank_nr = map->rank_nr;
	for (uint32_t r = 0; !map->summary.all_in_use && r < map->rank_nr; r++)
		draw.rank_nr += dom_usable_tgts(map, pool_map_domain(map, r), (struct placed){.sizes = PO_SIZE(copy_nr)}) > 0;
	draw.rank_idx = jump_hash(mix_pair(key, 0), draw.rank_nr);
	draw.tgt_idx = jump_hash(mix_pair(~key, 0), draw.tgt_nr);
	return draw;
}

void
pl_first_draw_widen(struct pl_first_draw *draw)
{
	draw->rank_span = (draw->rank_nr * draw->tgt_nr + PL_FIRST_TRY_NR - 1) / PL_FIRST_TRY_NR;
}

bool
pl_first_draw_matches(const struct pl_first_draw *draw, daos_obj_id_t oid)
{
	uint64_t key = first_shard_key(oid);

	if (draw->rank_nr == 0 || jump_hash(mix_pair(~key, 0), draw->tgt_nr) != draw->tgt_idx)
		return false;
	return (jump_hash(mix_pair(key, 0), draw->rank_nr) + draw->rank_nr - draw->rank_idx) % draw->rank_nr < draw->rank_span;
}

const struct pl_shard *
pl_shard_next(const struct pl_layout *lo, uint32_t i)
{
	uint32_t               first = i / lo->grp_size * lo->grp_size;
	const struct pl_shard *next = &lo->shards[lo->shard_nr + i];

	D_ASSERT(i < lo->shard_nr);
	if (!lo->moves || !next->keeps)
		return NULL;
	for (uint32_t k = first; k < first + lo->grp_size; k++)
		if (lo->shards[k].keeps && lo->shards[k].tgt_id == next->tgt_id)
			return NULL;
	return next;
}

/** Is it the first rank of its node that has a target in use? */
static bool
is_first_of_node(const struct pool_map *map, uint32_t idx, struct placed what)
{
	const struct pool_domain *dom = pool_map_domain(map, idx), *other;

	for (uint32_t i = dom->node_at; i < idx; i++) {
		other = pool_map_domain(map, i);
		if (other->node == dom->node && dom_usable_tgts(map, other, what) > 0)
			return false;
	}
	return true;
}

/** Of the first @rank_nr ranks, for groups of @sizes. */
static void
dims_of(const struct pool_map *map, uint32_t rank_nr, uint32_t sizes, uint32_t *ret_node_nr, uint32_t *ret_tgt_nr)
{
	struct placed what = {.sizes = sizes};
	uint32_t      node_nr = 0, tgt_nr = 0;

	if (map->summary.all_in_use && rank_nr == map->rank_nr) {
		*ret_node_nr = map->summary.node_nr;
		*ret_tgt_nr = map->tgt_nr;
		return;
	}
	for (uint32_t r = 0; r < rank_nr; r++) {
		uint32_t usable = dom_usable_tgts(map, pool_map_domain(map, r), what);

		node_nr += usable > 0 && is_first_of_node(map, r, what);
		tgt_nr += usable;
	}
	*ret_node_nr = node_nr;
	*ret_tgt_nr  = tgt_nr;
}

void
pl_dims(const struct pool_map *map, bool at_first, uint32_t *ret_node_nr, uint32_t *ret_tgt_nr)
{
	dims_of(map, at_first ? pool_map_made_nr(map) : pool_map_rank_nr(map), PO_SIZES_ALL, ret_node_nr, ret_tgt_nr);
}

int
pl_class_dims(daos_oclass_id_t cid, const struct pool_map *map, uint32_t *ret_grp_nr,
	      uint32_t *ret_grp_size)
{
	struct pl_class cls;
	uint32_t        node_nr, tgt_nr;
	int             rc;

	rc = pl_class_find(cid, &cls);
	if (rc != 0)
		return rc;
	/* The number of groups decides where a dkey is, and must not change when ranks join. */
	if (cls.all_domains || cls.grp_nr == MAX_NUM_GROUPS)
		dims_of(map, pool_map_made_nr(map), PO_SIZES_ALL, &node_nr, &tgt_nr);
	else
		dims_of(map, pool_map_rank_nr(map), PO_SIZE(cls.failures_max + 1), &node_nr, &tgt_nr);
	if (cls.all_domains)
		cls.grp_size = MIN_OF(cls.grp_size, node_nr);
	if (cls.grp_nr == MAX_NUM_GROUPS)
		cls.grp_nr = MAX_OF(tgt_nr / cls.grp_size, 1u);
	if (cls.grp_size > node_nr || (uint64_t)cls.grp_nr * cls.grp_size > (uint64_t)tgt_nr * PL_SHARDS_PER_TARGET_MAX)
		return -DER_NOSPACE;
	*ret_grp_nr   = cls.grp_nr;
	*ret_grp_size = cls.grp_size;
	return 0;
}

/** Checks the last group of a layout, which had the fewest free targets to choose from. */
static void
pl_layout_check_invariants(const struct pl_layout *lo, const struct pool_map *map)
{
	const struct pl_shard *group = &lo->shards[lo->shard_nr - lo->grp_size];
	uint32_t               nodes[8], replica_nr = 0;

	for (uint32_t i = 0; i < lo->grp_size; i++) {
		const struct pool_target *tgt = pool_map_target(map, group[i].tgt_id);

		D_ASSERT(tgt != NULL && tgt->rank == group[i].rank && (tgt->status != PO_COMP_ST_NEW || pool_map_has_history(map)));
		replica_nr += group[i].keeps != 0;
	}
	D_ASSERT(replica_nr == lo->copy_nr);
	for (uint32_t i = 0; i < lo->grp_size && i < ARRAY_NR(nodes); i++) {
		nodes[i] = pool_map_node(map, group[i].rank);
		for (uint32_t k = 0; k < i; k++)
			D_ASSERT(nodes[k] != nodes[i]);
	}
}

/** A target that is UP has its cells if too few other members stayed after it failed: no cell was written since then. */
static bool
returning_has_cells(const struct pl_layout *lo, const struct pl_shard *group, const struct pl_shard *shard)
{
	uint32_t later_nr = 0;

	for (uint32_t i = 0; i < lo->grp_size; i++)
		later_nr += (group[i].status & PO_ST_HAS_ALL) != 0 || group[i].fseq > shard->fseq;
	return later_nr < lo->data_nr;
}

/** Without a history, a target that is UP is full only where no other member is: it failed last, and has kept its data. */
static void
group_judge(const struct pl_layout *lo, struct pl_shard *group)
{
	uint32_t whole_nr = 0, full_nr = 0, cell_nr = 0;

	for (uint32_t i = 0; i < lo->grp_size; i++)
		whole_nr += group[i].keeps && (group[i].status & PO_ST_HAS_ALL) != 0;
	for (struct pl_shard *shard = group; shard < group + lo->grp_size; shard++) {
		bool is_whole = (shard->status & PO_ST_HAS_ALL) != 0, is_up = shard->status == PO_COMP_ST_UP;

		shard->full = shard->keeps && (is_whole || (is_up && whole_nr == 0));
		shard->has_cells = lo->data_nr != 0 && (is_whole || (is_up && returning_has_cells(lo, group, shard)));
		shard->needed = true;
		full_nr += shard->full;
		cell_nr += shard->has_cells;
	}
	for (uint32_t i = 0; i < lo->grp_size; i++)
		group[i].state = full_nr > 0 && cell_nr >= lo->data_nr ? PL_GROUP_ACTIVE : PL_GROUP_WAITING;
}

/** The layout under a map without a history. */
static int
place_present(const struct pool_map *map, daos_obj_id_t oid, struct pl_layout *lo)
{
	int rc = pl_place_past(map, oid, lo, NULL, false, lo->shards);

	if (rc == 0 && lo->moves)
		rc = pl_place_past(map, oid, lo, NULL, true, &lo->shards[lo->shard_nr]);
	for (uint32_t i = 0; i < lo->shard_nr && rc == 0; i += lo->grp_size)
		group_judge(lo, &lo->shards[i]);
	return rc;
}

int
pl_obj_layout(const struct pool_map *map, daos_obj_id_t oid, struct pl_layout **ret_layout)
{
	uint32_t          grp_nr, grp_size;
	bool              moves = pool_map_moves(map);
	struct pl_class   cls;
	struct pl_layout *lo;
	int               rc;

	rc = pl_class_find(daos_obj_id2class(oid), &cls);
	if (rc == 0)
		rc = pl_class_dims(daos_obj_id2class(oid), map, &grp_nr, &grp_size);
	if (rc != 0)
		return rc;
	lo = calloc(1, sizeof(*lo) + (size_t)grp_nr * grp_size * (moves ? 2 : 1) * sizeof(lo->shards[0]));
	if (lo == NULL)
		return -DER_NOMEM;
	lo->map_version = pool_map_version(map);
	lo->grp_nr      = grp_nr;
	lo->grp_size    = grp_size;
	lo->shard_nr    = grp_nr * grp_size;
	lo->copy_nr = cls.ec ? cls.parity_nr + 1 : grp_size;
	lo->data_nr = cls.ec ? grp_size - cls.parity_nr : 0;
	lo->moves = moves;

	if (pool_map_has_history(map) && grp_size <= PL_REPLAY_SLOT_MAX)
		rc = pl_replay(map, oid, lo);
	else
		rc = place_present(map, oid, lo);
	if (rc != 0) {
		free(lo);
		return rc;
	}
	if (lo->shard_nr > 0)
		D_CHECK_INVARIANTS(pl_layout_check_invariants(lo, map));
	*ret_layout = lo;
	return 0;
}

const struct pl_shard *
pl_group_leader(const struct pl_layout *lo, uint32_t grp)
{
	D_ASSERT(grp < lo->grp_nr);
	for (uint32_t i = 0; i < lo->grp_size; i++) {
		const struct pl_shard *shard = &lo->shards[grp * lo->grp_size + i];

		if (pl_shard_is_full(lo, shard))
			return shard;
	}
	return NULL;
}

uint32_t
pl_dkey_group(uint64_t dkey_hash, uint32_t grp_nr)
{
	return jump_hash(mix64(dkey_hash), grp_nr);
}

uint64_t
pl_dkey_hash(daos_obj_id_t oid, const d_iov_t *dkey)
{
	uint64_t v;

	if (daos_is_dkey_uint64(oid) && dkey->iov_len == sizeof(v)) {
		memcpy(&v, dkey->iov_buf, sizeof(v));
		return le64toh(v);
	}
	return XXH64(dkey->iov_buf, dkey->iov_len, 0);
}
