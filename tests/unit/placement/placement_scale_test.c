/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The work of placement for one operation must not grow with the pool. Otherwise more hosts would not give a higher rate. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>
#include "placement/pl_class.h"
#include "placement/pl_first.h"
#include "placement/pl_groups.h"

#define RANK_NR_MAX 1000u
#define TGT_NR      8u
#define OBJ_NR      200u

static uint64_t lookup_nr;

typeof(pool_map_target) __real_pool_map_target, __wrap_pool_map_target;
typeof(pool_map_domain) __real_pool_map_domain, __wrap_pool_map_domain;

const struct pool_target *
__wrap_pool_map_target(const struct pool_map *map, uint32_t id)
{
	lookup_nr++;
	return __real_pool_map_target(map, id);
}

const struct pool_domain *
__wrap_pool_map_domain(const struct pool_map *map, uint32_t idx)
{
	lookup_nr++;
	return __real_pool_map_domain(map, idx);
}

/** Each host has two ranks. */
static struct pool_map *
map_make(uint32_t rank_nr)
{
	uint32_t         ranks[RANK_NR_MAX], nodes[RANK_NR_MAX];
	struct pool_map *map = NULL;

	for (uint32_t i = 0; i < rank_nr; i++) {
		ranks[i] = i;
		nodes[i] = i / 2;
	}
	assert_int_equal(pool_map_create(&(d_rank_list_t){.rl_ranks = ranks, .rl_nr = rank_nr}, nodes, TGT_NR, 1, &map), 0);
	return map;
}

static daos_obj_id_t
oid_make(uint64_t number, daos_oclass_id_t cid)
{
	daos_obj_id_t oid = {.lo = number};

	pl_oid_set(&oid, DAOS_OT_ARRAY_BYTE, cid);
	return oid;
}

static struct pl_layout *
layout_make(const struct pool_map *map, daos_obj_id_t oid)
{
	struct pl_layout *layout = NULL;

	assert_int_equal(pl_obj_layout(map, oid, &layout), 0);
	return layout;
}

static uint64_t
small_file_lookups(uint32_t rank_nr)
{
	struct pool_map *map = map_make(rank_nr);
	uint32_t         node_nr, tgt_nr;

	lookup_nr = 0;
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		pl_dims(map, false, &node_nr, &tgt_nr);
		assert_true(node_nr == rank_nr / 2 && tgt_nr == rank_nr * TGT_NR);
		assert_int_equal(pl_first_draw_of(map, oid_make(i, OC_RP_3G1), 3).rank_nr, rank_nr);
		free(layout_make(map, oid_make(i, OC_RP_3G1)));
	}
	pool_map_decref(map);
	return lookup_nr;
}

static void
test_small_file_reads_little_of_the_map(void **state)
{
	uint64_t in_small_pool = small_file_lookups(10);

	assert_in_range(small_file_lookups(RANK_NR_MAX), OBJ_NR, in_small_pool);
}

/** A rank that is still new holds no shard, but makes placement examine every target. */
static void
test_summary_changes_no_layout(void **state)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_3G1, OC_RP_2G8, OC_EC_4P2GX, OC_SX};
	struct pool_map              *map = map_make(13), *extended = NULL;
	d_rank_t                      rank = 13;

	assert_int_equal(pool_map_extend(map, &(d_rank_list_t){.rl_ranks = &rank, .rl_nr = 1}, NULL, &extended), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		daos_obj_id_t     oid = oid_make(i, classes[i % ARRAY_NR(classes)]);
		struct pl_layout *quick = layout_make(map, oid), *slow = layout_make(extended, oid);

		assert_int_equal(quick->shard_nr, slow->shard_nr);
		for (uint32_t shard = 0; shard < quick->shard_nr; shard++)
			assert_int_equal(quick->shards[shard].tgt_id, slow->shards[shard].tgt_id);
		free(quick);
		free(slow);
	}
	pool_map_decref(extended);
	pool_map_decref(map);
}

static void
test_widened_draw_is_found_soon(void **state)
{
	struct pool_map     *small = map_make(PL_FIRST_TRY_NR / TGT_NR), *large = map_make(RANK_NR_MAX);
	struct pl_first_draw draw = pl_first_draw_of(small, oid_make(0, OC_S1), 1);
	uint32_t             match_nr = 0;

	pl_first_draw_widen(&draw);
	assert_int_equal(draw.rank_span, 1);
	draw = pl_first_draw_of(large, oid_make(0, OC_S1), 1);
	pl_first_draw_widen(&draw);
	draw.rank_idx = RANK_NR_MAX - 1; /* the span continues at rank 0 */
	for (uint32_t i = 0; i < 100 * PL_FIRST_TRY_NR; i++)
		match_nr += pl_first_draw_matches(&draw, oid_make(i, OC_S1));
	assert_in_range(match_nr, 70, 140);
	pool_map_decref(small);
	pool_map_decref(large);
}

static void
rank_0_drain(struct pool_target *tgt, void *arg)
{
	if (tgt->rank == 0)
		tgt->next.out = PO_SIZES_ALL;
}

static void
test_cached_group_equals_its_layout(void **state)
{
	struct pool_map  *maps[2] = {map_make(14)};
	struct pl_groups *groups = NULL;
	daos_obj_id_t     oid = oid_make(1, OC_EC_4P2GX);

	assert_int_equal(pool_map_edit(maps[0], rank_0_drain, NULL, &maps[1]), 0);
	for (uint32_t moves = 0; moves <= 1; moves++) {
		struct pl_layout *whole = layout_make(maps[moves], oid);

		assert_int_equal(whole->moves, moves);
		for (size_t grp = 0; grp < whole->grp_nr; grp++) {
			const struct pl_layout *one = pl_groups_find(groups, oid, grp, whole->map_version);

			assert_null(one);
			one = pl_groups_add(&groups, oid, grp, whole);
			assert_ptr_equal(one, pl_groups_find(groups, oid, grp, whole->map_version));
			for (size_t next = 0; next <= moves; next++)
				assert_memory_equal(&one->shards[next * one->shard_nr],
						    &whole->shards[next * whole->shard_nr + grp * whole->grp_size],
						    whole->grp_size * sizeof(whole->shards[0]));
		}
		free(whole);
		pool_map_decref(maps[moves]);
	}
	pl_groups_free(groups);
}

static void
test_cache_grows_with_the_pool_and_no_further(void **state)
{
	struct pool_map  *map = map_make(100);
	struct pl_layout *whole = layout_make(map, oid_make(0, OC_RP_2GX));
	struct pl_groups *groups = NULL;
	uint32_t          room = 8 * pool_map_target_nr(map);

	for (uint32_t i = 0; i < 2 * room; i++)
		assert_non_null(pl_groups_add(&groups, oid_make(i, OC_RP_2GX), 1, whole));
	for (uint32_t i = 0; i < 2 * room; i++)
		assert_int_equal(pl_groups_find(groups, oid_make(i, OC_RP_2GX), 1, whole->map_version) != NULL, i >= room);
	pl_groups_free(groups);
	free(whole);
	pool_map_decref(map);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_small_file_reads_little_of_the_map),
		cmocka_unit_test(test_summary_changes_no_layout),
		cmocka_unit_test(test_widened_draw_is_found_soon),
		cmocka_unit_test(test_cached_group_equals_its_layout),
		cmocka_unit_test(test_cache_grows_with_the_pool_and_no_further),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
