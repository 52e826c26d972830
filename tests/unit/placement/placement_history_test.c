/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The history of a pool map, compared with a model that tracks the data itself.
 *
 * Ranks fail, return and lose their disks at random. The test changes the map as the pool service does, and rebuild_next() decides
 * when data is copied. The model knows which writes each target really holds. Placement sees only the maps, and must never call a
 * member full that lacks a write.
 *
 * PLACEMENT_SEEDS=N runs N seeds. PLACEMENT_SEED=N runs that seed alone, and prints each map.
 */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <daos_errno.h>
#include "placement/pl_class.h"
#include "placement/pool_map_int.h"
#include "pool/pool_df.h"
#include "pool/pool_rules.h"
#include "rebuild/rebuild_plan.h"

#define RANK_NR_MAX 7u
#define TGT_NR_MAX  (2 * RANK_NR_MAX)
#define SLOT_NR_MAX 5u
#define OBJECT_NR   12u
#define EVENT_NR    60u /**< An event writes at most once, so a set of writes fits into 64 bits. */
#define SEED_NR     150u
/** With so many data cells, both replica members of a group can be full while it lacks cells. */
#define WIDE_DATA_NR 4u

/** Sets of writes, with a bit for each. */
struct holding {
	uint64_t values;
	uint64_t cells[SLOT_NR_MAX];
};
struct object {
	daos_obj_id_t  oid;
	uint64_t       values, stripes; /**< The writes that were acknowledged. */
	struct holding at[TGT_NR_MAX];
};

static struct {
	uint32_t             seed;
	uint64_t             rand_state;
	uint32_t             rank_nr, rd_fac;
	uint32_t             data_nr; /**< The most members that any group needs. */
	struct pool_map     *map;
	uint8_t              known_data_nr; /**< What the pool service knows of that. */
	bool                 verdict_lags;  /**< A new leader has yet to find that out, and to correct its verdict. */
	struct rebuild_rank  ranks[RANK_NR_MAX];
	struct pool_rank_use uses[RANK_NR_MAX];
	struct object        objects[OBJECT_NR];
	uint32_t             write_nr;
	bool                 has_lost_data; /**< A disk was lost, or a rank was given up. */
	uint32_t             lost_ranks;    /**< These have lost their disks. */
	bool                 may_be_behind; /**< An absent rank may lack data, because of a write, a move or an accepted loss. */
} world;

static bool     is_verbose;
static uint32_t state_nr[PL_GROUP_LOST + 1], forgotten_nr; /* These show that the seeds reach each case. */

#define REQUIRE(condition) \
	do { \
		if (!(condition)) \
			fail_msg("PLACEMENT_SEED=%u, map version %u: %s", world.seed, pool_map_version(world.map), #condition); \
	} while (0)

static uint32_t
rand_below(uint32_t bound)
{
	world.rand_state = world.rand_state * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)((world.rand_state >> 33) % bound);
}

static bool
is_serving(const struct pl_shard *shard)
{
	return (shard->status & PO_ST_SERVES) != 0;
}

static struct pl_layout *
layout_of(const struct pool_map *map, const struct object *object)
{
	struct pl_layout *lo;

	assert_int_equal(pl_obj_layout(map, object->oid, &lo), 0);
	return lo;
}

/* ---- checks ---- */

static void
layout_print(const struct pl_layout *lo, const struct object *object)
{
	print_message("  object %u, state %u, has %lx/%lx:", (unsigned)(object - world.objects), pl_group_state(lo, 0),
		      (unsigned long)object->values, (unsigned long)object->stripes);
	for (uint32_t slot = 0; slot < lo->grp_size; slot++) {
		const struct pl_shard *shard = &lo->shards[slot];

		print_message(" %u%s%s%s=%lx/%lx", shard->tgt_id, shard->keeps ? "k" : "", shard->full ? "F" : "",
			      shard->has_cells ? "C" : "", (unsigned long)object->at[shard->tgt_id].values,
			      (unsigned long)object->at[shard->tgt_id].cells[slot]);
	}
	print_message("\n");
}

/** After an accepted loss, the map's verdict does not show such a group. query_width() of the service does. */
static bool
has_too_few_nodes(const struct pl_layout *lo)
{
	return world.has_lost_data && pool_map_nodes_with(world.map, PO_ST_SERVES | PO_COMP_ST_DOWN) < lo->data_nr;
}

static void
object_check(const struct object *object, enum pool_verdict verdict)
{
	struct pl_layout      *lo = layout_of(world.map, object);
	const struct pl_shard *leader = pl_group_leader(lo, 0);
	enum pl_group_state    state = pl_group_state(lo, 0);

	if (lo->grp_size == 1)
		verdict = pool_map_verdict(world.map, 0);
	if (is_verbose)
		layout_print(lo, object);
	for (uint32_t slot = 0; slot < lo->grp_size; slot++) {
		const struct pl_shard *shard = &lo->shards[slot];
		const struct holding  *held = &object->at[shard->tgt_id];

		REQUIRE(is_serving(shard) || !(shard->full || shard->has_cells));
		REQUIRE(!shard->full || (object->values & ~held->values) == 0);
		REQUIRE(!shard->full || held->values == object->at[leader->tgt_id].values);
		REQUIRE(!shard->has_cells || state != PL_GROUP_ACTIVE || (object->stripes & ~held->cells[slot]) == 0);
	}
	REQUIRE(state != PL_GROUP_ACTIVE || leader != NULL);
	REQUIRE(state != PL_GROUP_LOST || verdict == POOL_DATA_LOST);
	REQUIRE(state != PL_GROUP_WAITING || verdict != POOL_DATA_SERVED || has_too_few_nodes(lo) || world.verdict_lags);
	state_nr[state]++;
	free(lo);
}

static void
layouts_compare(const struct pool_map *other, bool must_be_complete)
{
	for (const struct object *object = world.objects; object < world.objects + OBJECT_NR; object++) {
		struct pl_layout *a = layout_of(world.map, object), *b = layout_of(other, object);

		REQUIRE(a->moves == b->moves && (pl_group_state(a, 0) == pl_group_state(b, 0) || has_too_few_nodes(a)));
		for (uint32_t i = 0; i < a->shard_nr * (a->moves ? 2 : 1); i++) {
			const struct pl_shard *x = &a->shards[i], *y = &b->shards[i];

			REQUIRE(x->tgt_id == y->tgt_id && x->keeps == y->keeps && x->status == y->status);
			REQUIRE(x->full == y->full && x->has_cells == y->has_cells);
			REQUIRE(!must_be_complete || !is_serving(x) ||
				(x->full == (x->keeps != 0) && x->has_cells == (a->data_nr != 0)));
		}
		REQUIRE(!must_be_complete || pl_group_state(a, 0) == PL_GROUP_ACTIVE || has_too_few_nodes(a) || a->grp_size == 1);
		free(a);
		free(b);
	}
}

static struct pool_map *
map_repacked(const struct pool_map *map)
{
	void            *packed = malloc(pool_map_packed_bytes(map));
	struct pool_map *copy;

	assert_non_null(packed);
	pool_map_pack(map, packed);
	assert_int_equal(pool_map_unpack(packed, pool_map_packed_bytes(map), &copy), 0);
	free(packed);
	return copy;
}

static void
map_check(const char *event)
{
	enum pool_verdict verdict = pool_map_verdict(world.map, world.rd_fac);

	if (is_verbose) {
		print_message("version %u, %s: verdict %u, %u steps:", pool_map_version(world.map), event, verdict,
			      world.map->history == NULL ? 0 : world.map->history->step_nr);
		for (const struct pool_target *tgt = world.map->tgts; tgt < world.map->tgts + world.map->tgt_nr; tgt++)
			print_message(" %u/%x>%x", tgt->status, tgt->now.out, tgt->next.out);
		print_message("\n");
	}
	for (uint32_t i = 0; i < OBJECT_NR; i++)
		object_check(&world.objects[i], verdict);
	REQUIRE(verdict != POOL_DATA_LOST || world.has_lost_data);
	if (!world.may_be_behind) /* A pool that is only read loses nothing until more disks are lost than it survives. */
		REQUIRE(verdict != POOL_DATA_LOST || (uint32_t)__builtin_popcount(world.lost_ranks) > world.rd_fac);
}

/* ---- the data ---- */

static bool
lacks_member(const struct pl_layout *lo)
{
	for (uint32_t slot = 0; slot < lo->grp_size; slot++)
		if (!is_serving(&lo->shards[slot]))
			return true;
	return false;
}

/** All members in service, at the present places and at the next ones, store the write. */
static void
object_write(struct object *object, uint64_t write)
{
	struct pl_layout *lo = layout_of(world.map, object);
	uint64_t          stripe = lo->data_nr != 0 && pl_group_state(lo, 0) == PL_GROUP_ACTIVE ? write : 0;

	for (uint32_t i = 0; pl_group_leader(lo, 0) != NULL && i < lo->shard_nr * (lo->moves ? 2 : 1); i++) {
		const struct pl_shard *shard = &lo->shards[i];

		if (!is_serving(shard))
			continue;
		object->values |= write;
		object->stripes |= stripe;
		object->at[shard->tgt_id].values |= shard->keeps ? write : 0;
		object->at[shard->tgt_id].cells[i % lo->grp_size] |= stripe;
		world.may_be_behind |= lacks_member(lo);
		if (lacks_member(lo))
			world.uses[shard->rank].wrote = world.uses[shard->rank].read = pool_map_version(world.map);
	}
	free(lo);
}

static void
object_read(const struct object *object)
{
	struct pl_layout      *lo = layout_of(world.map, object);
	const struct pl_shard *leader = pl_group_leader(lo, 0);

	if (leader != NULL && lacks_member(lo))
		world.uses[leader->rank].read = pool_map_version(world.map);
	free(lo);
}

/** The members of an active group get the leader's values, and the cells that the other members can give back. */
static void
object_copy(struct object *object)
{
	struct pl_layout *lo = layout_of(world.map, object);
	uint64_t          stripes = UINT64_MAX;

	for (uint32_t slot = 0; slot < lo->grp_size; slot++)
		if (lo->shards[slot].has_cells)
			stripes &= object->at[lo->shards[slot].tgt_id].cells[slot];
	for (uint32_t i = 0; pl_group_state(lo, 0) == PL_GROUP_ACTIVE && i < lo->shard_nr * (lo->moves ? 2 : 1); i++) {
		struct holding *held = &object->at[lo->shards[i].tgt_id];

		if (is_serving(&lo->shards[i]) && lo->shards[i].keeps)
			held->values = object->at[pl_group_leader(lo, 0)->tgt_id].values;
		if (is_serving(&lo->shards[i]) && lo->data_nr != 0)
			held->cells[i % lo->grp_size] = stripes;
	}
	free(lo);
}

/** Targets erase the data of a group that has moved away. */
static void
object_clean(struct object *object)
{
	struct pl_layout *lo = layout_of(world.map, object);
	struct holding    kept[TGT_NR_MAX] = {0};

	for (uint32_t slot = 0; slot < lo->grp_size; slot++) {
		uint32_t id = lo->shards[slot].tgt_id;

		kept[id].values = lo->shards[slot].keeps ? object->at[id].values : 0;
		kept[id].cells[slot] = object->at[id].cells[slot];
	}
	memcpy(object->at, kept, sizeof(kept));
	free(lo);
}

/** The administrator gives up the writes of a group that is lost, or that waits for the rank @given_up. */
static void
object_give_up(struct object *object, d_rank_t given_up)
{
	struct pl_layout *lo = layout_of(world.map, object);
	bool              is_lost = pl_group_state(lo, 0) == PL_GROUP_LOST;

	for (uint32_t slot = 0; slot < lo->grp_size; slot++)
		is_lost = is_lost || (lo->shards[slot].rank == given_up && pl_group_state(lo, 0) != PL_GROUP_ACTIVE);
	if (is_lost)
		object->stripes = 0;
	if (is_lost && pl_group_leader(lo, 0) == NULL)
		object->values = 0;
	free(lo);
}

/* ---- the pool service, as in pool_svc_record.c and rebuild_svc.c ---- */

static void
data_nr_find(void)
{
	if (!pool_map_is_copying(world.map))
		world.known_data_nr = pool_map_count(world.map, PO_COMP_ST_DOWNOUT) == 0 ? 0 : (uint8_t)world.data_nr;
}

/** A rank that was resynced now has the writes that a rank which is still absent lacks. */
static void
uses_pass_on(void)
{
	uint32_t wrote = 0;

	for (uint32_t r = 0; r < world.rank_nr; r++)
		wrote = MAX_OF(wrote, world.uses[r].wrote);
	for (uint32_t r = 0; r < world.rank_nr; r++)
		if (pool_rank_has(world.map, r, PO_COMP_ST_UP))
			world.uses[r].wrote = wrote;
}

static void
map_commit(struct pool_map *after, enum pool_step_kind kind, const char *event)
{
	struct pool_change change = {.kind = kind,
				     .begins = pool_map_needs_history(world.map, after, world.rd_fac, world.known_data_nr),
				     .data_nr = world.known_data_nr,
				     .uses = world.uses};
	struct pool_map   *repacked;

	change.skips_writable = world.data_nr > 2 && pool_map_verdict(world.map, world.rd_fac) != POOL_DATA_SERVED;
	assert_int_equal(pool_map_record(after, world.map, &change), 0);
	repacked = map_repacked(after);
	if (kind == POOL_STEP_COPIED) {
		pool_map_forget(after, world.rd_fac);
		uses_pass_on();
	}
	pool_map_decref(world.map);
	world.map = after;
	map_check(event);
	layouts_compare(repacked, pool_map_has_history(repacked) && !pool_map_has_history(after));
	forgotten_nr += pool_map_has_history(repacked) && !pool_map_has_history(after);
	pool_map_decref(repacked);
	data_nr_find();
}

/** Returns false if the rebuild has nothing to do. */
static bool
rebuild_step(enum pool_rebuild wish, enum rebuild_progress progress)
{
	struct rebuild_facts  facts = {.map = world.map,
				       .ranks = world.ranks,
				       .factors = {world.rd_fac, world.rd_fac, world.rd_fac},
				       .data_nr = world.known_data_nr,
				       .record_flags = POOL_RECORD_RELEASES,
				       .wish = wish,
				       .progress = progress};
	d_rank_t              room[RANK_NR_MAX];
	struct rebuild_action action = rebuild_next(&facts, room);
	struct pool_map      *after = NULL;

	if (action.verb == REBUILD_RESYNC) {
		assert_int_equal(pool_resync_begin(world.map, &action.ranks, NULL, &after), 0);
		map_commit(after, POOL_STEP_PLAIN, "resync");
	} else if (action.verb == REBUILD_MIGRATE) {
		assert_int_equal(pool_move_begin(world.map, action.lost, &action.ranks, NULL, action.per_group, &after), 0);
		map_commit(after, POOL_STEP_PLAIN, "migration");
	} else if (action.verb == REBUILD_CANCEL) {
		assert_int_equal(pool_move_end(world.map, false, &after), 0);
		map_commit(after, POOL_STEP_PLAIN, "cancelled");
	} else if (action.verb == REBUILD_COMPLETE) {
		for (uint32_t i = 0; i < OBJECT_NR; i++)
			object_copy(&world.objects[i]);
		assert_int_equal(pool_move_end(world.map, true, &after), 0);
		world.may_be_behind |= rebuild_phase_of(world.map) == REBUILD_PHASE_MIGRATE;
		map_commit(after, POOL_STEP_COPIED, "complete");
		for (uint32_t i = 0; i < OBJECT_NR; i++)
			object_clean(&world.objects[i]);
	}
	return after != NULL;
}

static void
rebuild_finish(enum pool_rebuild wish)
{
	for (uint32_t step_nr = 0; rebuild_step(wish, REBUILD_COPIED); step_nr++)
		REQUIRE(step_nr < 20);
}

/* ---- events ---- */

static void
rank_exclude(d_rank_t rank, uint32_t from, uint32_t to, enum pool_step_kind kind, const char *event)
{
	struct pool_tgt_ids ids;
	struct pool_map    *after;

	assert_int_equal(pool_ids_of(world.map, &rank, from, &ids), 0);
	if (ids.nr > 0 || (kind == POOL_STEP_ACCEPTED && pool_map_has_history(world.map))) {
		assert_int_equal(pool_map_exclude(world.map, ids.v, ids.nr, to, &after), 0);
		map_commit(after, kind, event);
	}
	free(ids.v);
}

static void
rank_fail(d_rank_t rank)
{
	world.ranks[rank].presence = REBUILD_ABSENT;
	rank_exclude(rank, PO_ST_SERVES, PO_COMP_ST_DOWN, POOL_STEP_PLAIN, "failure");
}

/** The rank's disks are empty, or hold only the older half of the writes. */
static void
rank_lose_disks(d_rank_t rank, bool is_rewound)
{
	const struct pool_domain *dom = pool_map_domain(world.map, rank);
	uint64_t                  kept = is_rewound ? (1ull << world.write_nr / 2) - 1 : 0;

	if (pool_map_target(world.map, dom->tgt_first)->held)
		return;
	for (uint32_t i = 0; i < OBJECT_NR * dom->tgt_nr; i++) {
		struct holding *held = &world.objects[i % OBJECT_NR].at[dom->tgt_first + i / OBJECT_NR];

		held->values &= kept;
		for (uint32_t slot = 0; slot < SLOT_NR_MAX; slot++)
			held->cells[slot] &= kept;
	}
	world.has_lost_data = true;
	world.lost_ranks |= 1u << rank;
	rank_exclude(rank, ~0u, PO_COMP_ST_DOWN | PO_ST_LOST | (is_rewound ? PO_ST_REWOUND : 0), POOL_STEP_PLAIN, "lost disks");
}

/** @rank is given up if it is out of service. It may be CRT_NO_RANK. */
static void
loss_accept(d_rank_t rank)
{
	if (rank != CRT_NO_RANK && !pool_rank_has(world.map, rank, PO_ST_FAILED))
		rank = CRT_NO_RANK;
	world.has_lost_data = world.has_lost_data || rank != CRT_NO_RANK;
	world.may_be_behind = true;
	for (uint32_t i = 0; i < OBJECT_NR; i++)
		object_give_up(&world.objects[i], rank);
	rank_exclude(rank, PO_ST_FAILED, PO_COMP_ST_DOWN | PO_ST_HELD | PO_ST_GIVEN_UP, POOL_STEP_ACCEPTED, "accepted");
}

static void
objects_use(void)
{
	uint32_t one_in = 1 + rand_below(OBJECT_NR);
	bool     writes = rand_below(3) != 0 && world.seed % 3 != 0;

	for (uint32_t i = 0; i < OBJECT_NR; i++) {
		if (rand_below(one_in) != 0)
			continue;
		if (writes)
			object_write(&world.objects[i], 1ull << world.write_nr);
		else
			object_read(&world.objects[i]);
	}
	world.write_nr += writes;
}

static void
event_happen(void)
{
	d_rank_t rank = rand_below(world.rank_nr);
	uint32_t draw = rand_below(100);
	bool     may_lose = world.seed % 2 == 0;

	if (draw < 18)
		rank_fail(rank);
	else if (draw < 40)
		world.ranks[rank].presence = REBUILD_PRESENT;
	else if (draw < 45 && may_lose)
		rank_lose_disks(rank, rand_below(2) == 0);
	else if (draw < 48 && may_lose)
		loss_accept(rand_below(3) == 0 ? rank : CRT_NO_RANK);
	else if (draw < 70)
		objects_use();
	else if (draw < 75)
		(void)rebuild_step(POOL_REBUILD_NOW, REBUILD_RESTARTED);
	else
		(void)rebuild_step(rand_below(2) == 0 ? POOL_REBUILD_NOW : POOL_REBUILD_LATER, REBUILD_COPIED);
}

/* ---- a run ---- */

static void
world_begin(uint32_t seed, uint32_t data_nr)
{
	static const daos_oclass_id_t classes[2][2] = {{OC_RP_2G1, OC_EC_2P1G1}, {OC_RP_3G1, OC_EC_2P2G1}};
	d_rank_t                      v[RANK_NR_MAX] = {0, 1, 2, 3, 4, 5, 6};

	memset(&world, 0, sizeof(world));
	world.seed = seed;
	world.rand_state = seed * 0x9e3779b97f4a7c15ull;
	world.rank_nr = 4 + rand_below(RANK_NR_MAX - 3);
	world.rd_fac = 1 + rand_below(2);
	world.data_nr = data_nr;
	if (data_nr == WIDE_DATA_NR) {
		world.rank_nr = MAX_OF(world.rank_nr, SLOT_NR_MAX);
		world.rd_fac = 1;
	}
	assert_int_equal(
		pool_map_create(&(d_rank_list_t){.rl_ranks = v, .rl_nr = world.rank_nr}, NULL, 1 + rand_below(2), 1, &world.map),
		0);
	for (uint32_t r = 0; r < world.rank_nr; r++) {
		world.ranks[r].presence = REBUILD_PRESENT;
		world.uses[r] = (struct pool_rank_use){1, 1};
	}
	for (uint32_t i = 0; i < OBJECT_NR; i++) {
		uint32_t survived = world.rd_fac + rand_below(3 - world.rd_fac), kind = rand_below(world.data_nr);

		world.objects[i].oid.lo = (uint64_t)seed * OBJECT_NR + i;
		pl_oid_set(&world.objects[i].oid, DAOS_OT_MULTI_HASHED, kind < 2 ? classes[survived - 1][kind] : OC_EC_4P1G1);
		object_write(&world.objects[i], 1);
	}
	world.write_nr = 1;
}

/** Every rank returns, and the administrator accepts any loss. The pool then becomes whole, and needs no history. */
static void
world_heal(void)
{
	uint32_t         ids[TGT_NR_MAX];
	struct pool_map *after;

	for (uint32_t id = 0; id < world.map->tgt_nr; id++) {
		ids[id] = id;
		world.ranks[world.map->tgts[id].rank].presence = REBUILD_PRESENT;
	}
	assert_int_equal(pool_map_reinstate(world.map, ids, world.map->tgt_nr, &after), 0);
	map_commit(after, POOL_STEP_PLAIN, "reintegration");
	rebuild_finish(POOL_REBUILD_NOW);
	if (pool_map_verdict(world.map, world.rd_fac) == POOL_DATA_LOST) {
		loss_accept(CRT_NO_RANK);
		rebuild_finish(POOL_REBUILD_NOW);
	}
	REQUIRE(pool_map_count(world.map, PO_COMP_ST_UPIN) == world.map->tgt_nr && !pool_map_has_history(world.map));
}

static void
full_members_have_every_write(void **state)
{
	const char *seed_nr = getenv("PLACEMENT_SEEDS"), *only = getenv("PLACEMENT_SEED");
	uint32_t    first = only == NULL ? 1 : (uint32_t)atoi(only), last = seed_nr == NULL ? SEED_NR : (uint32_t)atoi(seed_nr);

	is_verbose = only != NULL;
	for (uint32_t seed = first; seed <= (only == NULL ? last : first); seed++) {
		world_begin(seed, seed % 5 == 4 ? WIDE_DATA_NR : 1 + seed / 6 % 2);
		for (uint32_t i = 0; i < EVENT_NR; i++)
			event_happen();
		world_heal();
		pool_map_decref(world.map);
	}
	is_verbose = false;
	assert_true(only != NULL || (state_nr[PL_GROUP_WAITING] > 100 && state_nr[PL_GROUP_LOST] > 100 && forgotten_nr > 50));
}

/** Too many ranks fail, with writes in between. The first of them returns, so that the pool needs a history for a long time. */
static void
world_degrade(uint32_t seed, uint32_t data_nr)
{
	world_begin(seed, data_nr);
	for (d_rank_t rank = 0; rank <= world.rd_fac; rank++) {
		rank_fail(rank);
		objects_use();
	}
	world.ranks[0].presence = REBUILD_PRESENT;
	rebuild_finish(POOL_REBUILD_NOT);
	REQUIRE(pool_map_has_history(world.map));
}

/** A rank that is in service stops, misses some writes, and returns. */
static void
rank_restart(void)
{
	d_rank_t rank = rand_below(world.rank_nr);

	if (world.ranks[rank].presence == REBUILD_ABSENT)
		return;
	rank_fail(rank);
	objects_use();
	world.ranks[rank].presence = REBUILD_PRESENT;
	rebuild_finish(POOL_REBUILD_NOT);
}

static void
restarts_do_not_lengthen_the_history(void **state)
{
	for (uint32_t seed = 1; seed <= 10; seed++) {
		uint32_t step_nr;

		world_degrade(seed, 1 + seed / 2 % 2);
		step_nr = world.map->history->step_nr;
		for (uint32_t i = 0; i < 20; i++) {
			rank_restart();
			REQUIRE(world.map->history->step_nr == step_nr);
		}
		world_heal();
		pool_map_decref(world.map);
	}
}

/** No copy reaches a group that lacks cells, so a replica member that restarts there does not get the writes that it has missed. */
static void
restarts_count_in_groups_without_enough_cells(void **state)
{
	for (uint32_t seed = 1; seed <= 10; seed++) {
		world_degrade(seed, WIDE_DATA_NR);
		for (uint32_t i = 0; i < 20; i++)
			rank_restart();
		world_heal();
		pool_map_decref(world.map);
	}
}

/** A set of writes has 64 bits. This frees them all, but keeps the knowledge of who lacks one. */
static void
writes_fold(void)
{
	for (struct object *object = world.objects; object < world.objects + OBJECT_NR; object++) {
		for (struct holding *held = object->at; held < object->at + TGT_NR_MAX; held++) {
			held->values = (object->values & ~held->values) == 0;
			for (uint32_t slot = 0; slot < SLOT_NR_MAX; slot++)
				held->cells[slot] = (object->stripes & ~held->cells[slot]) == 0;
		}
		object->values = 1;
		object->stripes = object->stripes != 0;
	}
	world.write_nr = 1;
}

static uint32_t
seeds_or(uint32_t nr)
{
	return getenv("PLACEMENT_SEEDS") == NULL ? nr : (uint32_t)atoi(getenv("PLACEMENT_SEEDS")) * nr / SEED_NR;
}

static void
each_rank_counts_once_in_groups_without_enough_cells(void **state)
{
	for (uint32_t seed = 1; seed <= seeds_or(5); seed++) {
		world_degrade(seed, WIDE_DATA_NR);
		for (uint32_t i = 0; i < 100; i++) {
			writes_fold();
			rank_restart();
			REQUIRE(pool_map_step_nr(world.map) < 10 + 3 * RANK_NR_MAX);
		}
		world_heal();
		pool_map_decref(world.map);
	}
}

static void
a_rank_that_fails_in_each_resync_stops_adding_steps(void **state)
{
	for (uint32_t seed = 1; seed <= seeds_or(3); seed++) {
		d_rank_t rank = seed % 4;

		world_degrade(seed, 1u << seed % 3);
		for (uint32_t i = 0; i < 100; i++) {
			writes_fold();
			rank_fail(rank);
			objects_use();
			world.ranks[rank].presence = REBUILD_PRESENT;
			REQUIRE(rebuild_step(POOL_REBUILD_NOT, REBUILD_COPYING));
			objects_use();
		}
		REQUIRE(pool_map_step_nr(world.map) < 140);
		world_heal();
		pool_map_decref(world.map);
	}
}

static void
a_history_grows_beyond_the_old_limit(void **state)
{
	world_degrade(1, 1);
	while (pool_map_step_nr(world.map) <= POOL_STEP_NR_RELEASE_3) {
		struct pool_map *after;

		assert_int_equal(pool_map_skip_versions(world.map, 1, &after), 0);
		assert_int_equal(pool_map_record(after, world.map, &(struct pool_change){.kind = POOL_STEP_ACCEPTED}), 0);
		pool_map_decref(world.map);
		world.map = after;
	}
	world_heal();
	pool_map_decref(world.map);
}

static void
rank_drain(d_rank_t rank)
{
	struct pool_tgt_ids ids;
	struct pool_map    *after;

	assert_int_equal(pool_ids_of(world.map, &rank, PO_COMP_ST_UPIN, &ids), 0);
	assert_int_equal(pool_map_set_status(world.map, ids.v, ids.nr, PO_COMP_ST_DRAIN, &after), 0);
	map_commit(after, POOL_STEP_PLAIN, "drain");
	free(ids.v);
}

static void
objects_unreplicate(void)
{
	for (struct object *object = world.objects; object < world.objects + OBJECT_NR / 2; object++) {
		*object = (struct object){.oid.lo = object->oid.lo};
		pl_oid_set(&object->oid, DAOS_OT_MULTI_HASHED, OC_S1);
		object_write(object, 1);
	}
}

static void
events_with_drains(void)
{
	for (uint32_t i = 0; i < EVENT_NR; i++) {
		event_happen();
		if (rand_below(30) == 0)
			rank_drain(rand_below(world.rank_nr));
	}
}

/** Odd seeds lose no disk, so each unreplicated object must keep all of its writes. */
static void
a_drain_moves_unreplicated_objects_beside_a_failed_rank(void **state)
{
	for (uint32_t seed = 1; seed <= seeds_or(130); seed += 2) {
		world_begin(seed, 1);
		objects_unreplicate();
		rank_fail(0);
		rank_drain(1);
		rebuild_finish(POOL_REBUILD_NOW);
		REQUIRE(pool_map_domain(world.map, 0)->status == PO_COMP_ST_DOWNOUT);
		REQUIRE(world.rank_nr < world.rd_fac + 3 || pool_map_domain(world.map, 1)->status == PO_COMP_ST_DOWNOUT);
		events_with_drains();
		world_heal();
		pool_map_decref(world.map);
	}
}

/** Up to two ranks have failed. Such a pool can have replicated objects too. */
static void
a_pool_without_redundancy_drains_beside_failed_ranks(void **state)
{
	for (uint32_t seed = 1; seed <= seeds_or(60); seed += 2) {
		world_begin(seed, 1);
		world.rd_fac = 0;
		objects_unreplicate();
		rank_fail(0);
		objects_use();
		rank_fail(2 * rand_below(2));
		rank_drain(1);
		rebuild_finish(POOL_REBUILD_NOW);
		REQUIRE(pool_map_domain(world.map, 1)->status == PO_COMP_ST_DOWNOUT);
		events_with_drains();
		world_heal();
		pool_map_decref(world.map);
	}
}

/** The pool shrinks to two ranks. One of them fails under a new leader, just before the others return. */
static void
returning_ranks_do_not_replace_cells_that_are_needed(void **state)
{
	for (uint32_t seed = 1; seed <= 10; seed++) {
		world_begin(seed, 2);
		for (d_rank_t rank = 2; rank < world.rank_nr; rank++) {
			rank_fail(rank);
			if (rank + 2 != world.rank_nr || world.rd_fac == 1)
				rebuild_finish(POOL_REBUILD_NOW);
		}
		for (uint32_t i = 0; i < OBJECT_NR; i++)
			object_write(&world.objects[i], 1ull << world.write_nr);
		world.known_data_nr = 0;
		world.verdict_lags = true;
		rank_fail(0);
		world.verdict_lags = false;
		for (d_rank_t rank = 2; rank < world.rank_nr; rank++)
			world.ranks[rank].presence = REBUILD_PRESENT;
		rebuild_finish(POOL_REBUILD_NOW);
		world_heal();
		pool_map_decref(world.map);
	}
}

static void
damaged_bytes_are_refused(void **state)
{
	struct pool_map *map;
	unsigned char   *packed;
	size_t           bytes;

	world_degrade(1, 2);
	bytes = pool_map_packed_bytes(world.map);
	packed = malloc(bytes);
	assert_non_null(packed);
	pool_map_pack(world.map, packed);
	for (size_t at = 0; at < bytes; at++) {
		bool is_format = at >= 4 && at < 8;

		assert_int_equal(pool_map_unpack(packed, at, &map), -DER_DF_INVAL);
		packed[at] ^= 0x10;
		assert_int_equal(pool_map_unpack(packed, bytes, &map), is_format ? -DER_DF_INCOMPT : -DER_DF_INVAL);
		packed[at] ^= 0x10;
	}
	free(packed);
	pool_map_decref(world.map);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(full_members_have_every_write),
		cmocka_unit_test(restarts_do_not_lengthen_the_history),
		cmocka_unit_test(restarts_count_in_groups_without_enough_cells),
		cmocka_unit_test(each_rank_counts_once_in_groups_without_enough_cells),
		cmocka_unit_test(a_rank_that_fails_in_each_resync_stops_adding_steps),
		cmocka_unit_test(a_history_grows_beyond_the_old_limit),
		cmocka_unit_test(a_drain_moves_unreplicated_objects_beside_a_failed_rank),
		cmocka_unit_test(a_pool_without_redundancy_drains_beside_failed_ranks),
		cmocka_unit_test(returning_ranks_do_not_replace_cells_that_are_needed),
		cmocka_unit_test(damaged_bytes_are_refused),
	};

	if (getenv("PLACEMENT_SEED") != NULL)
		cmocka_set_test_filter("full_members_have_every_write");
	return cmocka_run_group_tests_name("placement/history", tests, NULL, NULL);
}
