/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Layouts: even, stable when the map changes, each target once, the same on every machine. */
#include <stdarg.h>
#include <setjmp.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "placement/placement.h"
#include "placement/pl_class.h"

static struct pool_map *
map_make(uint32_t rank_nr, uint32_t tgt_nr)
{
	d_rank_t         ranks[512];
	d_rank_list_t    list = {.rl_ranks = ranks, .rl_nr = rank_nr};
	struct pool_map *map  = NULL;

	for (uint32_t i = 0; i < rank_nr; i++)
		ranks[i] = i;
	assert_int_equal(pool_map_create(&list, NULL, tgt_nr, 1, &map), 0);
	return map;
}

static daos_obj_id_t
oid_make(uint64_t n, daos_oclass_id_t cid)
{
	daos_obj_id_t oid = {.lo = n, .hi = 0};

	pl_oid_set(&oid, DAOS_OT_MULTI_HASHED, cid);
	return oid;
}

static struct pl_layout *
layout_make(const struct pool_map *map, uint64_t n, daos_oclass_id_t cid)
{
	struct pl_layout *lo = NULL;

	assert_int_equal(pl_obj_layout(map, oid_make(n, cid), &lo), 0);
	return lo;
}

/** Sum of (seen - expected)^2 / expected, over the degrees of freedom: about 1 for fair draws. */
static double
chi_square_ratio(const uint32_t *seen, uint32_t nr, double expected)
{
	double sum = 0;

	for (uint32_t i = 0; i < nr; i++)
		sum += (seen[i] - expected) * (seen[i] - expected) / expected;
	return sum / (nr - 1);
}

static void
check_even(uint32_t rank_nr, uint32_t tgt_nr, uint32_t grp_nr, uint32_t obj_nr)
{
	struct pool_map *map  = map_make(rank_nr, tgt_nr);
	uint32_t         all  = rank_nr * tgt_nr;
	uint32_t        *seen = calloc(all, sizeof(*seen));

	for (uint32_t n = 0; n < obj_nr; n++) {
		struct pl_layout *lo = layout_make(map, n, OBJ_CLASS_DEF(OR_RP_1, grp_nr));

		for (uint32_t i = 0; i < lo->shard_nr; i++)
			seen[lo->shards[i].tgt_id]++;
		free(lo);
	}
	assert_true(chi_square_ratio(seen, all, (double)obj_nr * grp_nr / all) < 1.5);
	free(seen);
	pool_map_decref(map);
}

static void
test_objects_spread_evenly(void **state)
{
	(void)state;
	check_even(8, 8, 1, 50000);
	check_even(3, 2, 1, 20000);
	check_even(100, 4, 1, 100000);
	check_even(16, 4, 8, 20000);
	check_even(16, 4, 40, 5000);
}

static void
test_dkeys_spread_evenly(void **state)
{
	static const uint32_t grp_nrs[] = {2, 6, 7, 64, 1000};

	(void)state;
	for (unsigned g = 0; g < ARRAY_NR(grp_nrs); g++) {
		uint32_t *seen = calloc(grp_nrs[g], sizeof(*seen));

		for (uint64_t k = 0; k < 200 * (uint64_t)grp_nrs[g]; k++)
			seen[pl_dkey_group(k, grp_nrs[g])]++;
		/* with two groups there is one degree of freedom: allow more */
		assert_true(chi_square_ratio(seen, grp_nrs[g], 200) < (grp_nrs[g] < 10 ? 4 : 1.3));
		free(seen);
	}
}

static void
test_each_target_once(void **state)
{
	struct pool_map *map = map_make(5, 3);

	(void)state;
	for (uint64_t n = 0; n < 500; n++) {
		struct pl_layout *lo       = layout_make(map, n, OC_SX);
		bool              used[15] = {false};

		assert_int_equal(lo->grp_nr, 15);
		for (uint32_t i = 0; i < 15; i++) {
			uint32_t ranks = 0;

			assert_false(used[lo->shards[i].tgt_id]);
			used[lo->shards[i].tgt_id] = true;
			/* rounds: any five in a row from a multiple of five are on five ranks */
			for (uint32_t j = i / 5 * 5; j < i / 5 * 5 + 5; j++)
				ranks |= 1u << lo->shards[j].rank;
			assert_int_equal(ranks, 0x1f);
		}
		free(lo);
	}
	pool_map_decref(map);
}

static void
test_groups_are_on_different_ranks(void **state)
{
	struct pool_map *map = map_make(7, 2);

	(void)state;
	for (uint64_t n = 0; n < 500; n++) {
		struct pl_layout *lo = layout_make(map, n, OC_RP_3GX);

		assert_int_equal(lo->grp_size, 3);
		assert_int_equal(lo->grp_nr, 4);
		for (uint32_t g = 0; g < lo->grp_nr; g++) {
			struct pl_shard *s = &lo->shards[g * 3];

			assert_true(s[0].rank != s[1].rank && s[0].rank != s[2].rank &&
				    s[1].rank != s[2].rank);
		}
		free(lo);
	}
	pool_map_decref(map);
}

/** Two hosts with one engine, one with three: the groups of a class that uses all targets need some of them twice. */
static void
test_groups_are_on_different_nodes(void **state)
{
	static const uint32_t nodes[] = {0, 1, 2, 2, 2};
	d_rank_t              ranks[] = {0, 1, 2, 3, 4};
	d_rank_list_t         list = {.rl_ranks = ranks, .rl_nr = 5};
	struct pool_map      *map;
	struct pl_layout     *lo;
	daos_oclass_id_t      cids[] = {OC_RP_2GX, OC_RP_3GX, OC_RP_2G1, OC_RP_3G1};

	(void)state;
	assert_int_equal(pool_map_create(&list, nodes, 2, 1, &map), 0);
	assert_int_equal(pool_map_node_nr(map), 3);
	for (uint64_t n = 0; n < 2000; n++) {
		lo = layout_make(map, n, cids[n % ARRAY_NR(cids)]);
		for (uint32_t i = 0; i < lo->shard_nr; i++)
			for (uint32_t k = i / lo->grp_size * lo->grp_size; k < i; k++)
				assert_int_not_equal(nodes[lo->shards[i].rank], nodes[lo->shards[k].rank]);
		free(lo);
	}
	assert_int_equal(pl_obj_layout(map, oid_make(1, OC_RP_4G1), &lo), -DER_NOSPACE);
	pool_map_decref(map);
}

static uint32_t
count_moves(const struct pool_map *a, const struct pool_map *b, daos_oclass_id_t cid, uint32_t nr)
{
	uint32_t moved = 0;

	for (uint64_t n = 0; n < nr; n++) {
		struct pl_layout *x = layout_make(a, n, cid), *y = layout_make(b, n, cid);

		for (uint32_t i = 0; i < x->shard_nr; i++)
			moved += x->shards[i].rank != y->shards[i].rank ||
				 x->shards[i].tgt_idx != y->shards[i].tgt_idx;
		free(x);
		free(y);
	}
	return moved;
}

static void
test_few_move_when_a_rank_is_added(void **state)
{
	struct pool_map *before = map_make(20, 4), *after = map_make(21, 4);
	uint32_t         moved;

	(void)state;
	moved = count_moves(before, after, OC_S1, 20000);
	assert_in_range(moved, 20000 / 21 * 8 / 10, 20000 / 21 * 12 / 10);
	moved = count_moves(before, after, OC_S8, 5000); /* ideal: 1905 */
	assert_in_range(moved, 1500, 2 * 1905);
	pool_map_decref(before);
	pool_map_decref(after);
}

/* ---- spares ---- */

struct outs {
	uint32_t first, nr;     /**< targets */
	uint8_t  out, next_out; /**< PO_SIZE() */
};

static void
out_fn(struct pool_target *tgt, void *arg)
{
	const struct outs *outs = arg;

	if (tgt->id < outs->first || tgt->id >= outs->first + outs->nr)
		return;
	tgt->now.out = outs->out;
	tgt->next.out = outs->next_out;
	tgt->status = outs->out != 0 ? PO_COMP_ST_DOWNOUT : PO_COMP_ST_DOWN;
}

/** Takes @map. */
static struct pool_map *
map_out(struct pool_map *map, uint32_t first, uint32_t nr, uint8_t out, uint8_t next_out)
{
	struct outs      outs = {first, nr, out, next_out};
	struct pool_map *after;

	assert_int_equal(pool_map_edit(map, out_fn, &outs, &after), 0);
	pool_map_decref(map);
	return after;
}

static void
test_a_lost_target_moves_its_shards_alone(void **state)
{
	struct pool_map *before = map_make(4, 3), *after = map_out(map_make(4, 3), 5, 1, PO_SIZES_ALL, PO_SIZES_ALL), *none;

	(void)state;
	for (uint64_t n = 0; n < 1000; n++) {
		struct pl_layout *x = layout_make(before, n, OC_S4), *y = layout_make(after, n, OC_S4);

		for (uint32_t i = 0; i < 4; i++) {
			if (x->shards[i].tgt_id == 5) {
				assert_int_not_equal(y->shards[i].tgt_id, 5);
				for (uint32_t j = 0; j < 4; j++)
					assert_true(j == i ||
						    y->shards[j].tgt_id != y->shards[i].tgt_id);
			} else {
				assert_int_equal(x->shards[i].tgt_id, y->shards[i].tgt_id);
			}
		}
		free(x);
		free(y);
	}
	none = map_out(map_make(4, 3), 0, 12, PO_SIZES_ALL, PO_SIZES_ALL);
	struct pl_layout *x = layout_make(before, 1, OC_S2), *y = layout_make(none, 1, OC_S2);

	assert_int_equal(y->shards[0].tgt_id, x->shards[0].tgt_id); /* there is no other place */
	free(x);
	free(y);
	pool_map_decref(before);
	pool_map_decref(after);
	pool_map_decref(none);
}

/** While data moves, both layouts are known: that before, and that after. */
static void
test_moves(void **state)
{
	static const daos_oclass_id_t classes[] = {OC_RP_2G1, OC_RP_2GX, OC_RP_3G2, OC_S4};
	struct pool_map              *before = map_make(5, 2), *moving = map_out(map_make(5, 2), 4, 2, 0, PO_SIZES_FROM(2));
	struct pool_map              *after = map_out(map_make(5, 2), 4, 2, PO_SIZES_FROM(2), PO_SIZES_FROM(2));

	(void)state;
	assert_true(pool_map_moves(moving) && !pool_map_moves(before) && !pool_map_moves(after));
	for (uint64_t n = 0; n < 4000; n++) {
		daos_oclass_id_t  cid = classes[n % ARRAY_NR(classes)];
		struct pl_layout *x = layout_make(before, n, cid), *m = layout_make(moving, n, cid),
				 *y = layout_make(after, n, cid);

		for (uint32_t i = 0; i < x->shard_nr; i++) {
			const struct pl_shard *next = pl_shard_next(m, i);
			bool                   moves = x->shards[i].rank == 2 && x->grp_size > 1;

			assert_int_equal(m->shards[i].tgt_id, x->shards[i].tgt_id);
			assert_int_equal(next != NULL, moves);
			assert_int_equal(y->shards[i].tgt_id, moves ? next->tgt_id : x->shards[i].tgt_id);
			for (uint32_t k = i / y->grp_size * y->grp_size; k < i; k++)
				assert_int_not_equal(y->shards[k].rank, y->shards[i].rank);
			assert_null(pl_shard_next(x, i));
		}
		free(x);
		free(m);
		free(y);
	}
	pool_map_decref(before);
	pool_map_decref(moving);
	pool_map_decref(after);
}

/** Nothing has moved yet: also what is on spares is where it was. */
static void
test_a_rank_that_joins_changes_nothing(void **state)
{
	d_rank_t         rank = 9;
	d_rank_list_t    ranks = {.rl_ranks = &rank, .rl_nr = 1};
	struct pool_map *before = map_out(map_make(5, 2), 0, 2, PO_SIZES_FROM(2), PO_SIZES_FROM(2)), *after = NULL;

	(void)state;
	assert_int_equal(pool_map_extend(before, &ranks, NULL, &after), 0);
	for (uint64_t n = 0; n < 1000; n++) {
		struct pl_layout *x = layout_make(before, n, OC_RP_2G4), *y = layout_make(after, n, OC_RP_2G4);

		for (uint32_t i = 0; i < x->shard_nr; i++)
			assert_int_equal(x->shards[i].tgt_id, y->shards[i].tgt_id);
		free(x);
		free(y);
	}
	pool_map_decref(before);
	pool_map_decref(after);
}

static void
test_new_targets_wait(void **state)
{
	struct pool_map *map = map_make(4, 2), *after = NULL;
	uint32_t         ids[] = {6, 7};
	struct pl_layout *lo;

	(void)state;
	assert_int_equal(pool_map_set_status(map, ids, 2, PO_COMP_ST_NEW, &after), 0);
	lo = layout_make(after, 3, OC_SX);
	assert_int_equal(lo->shard_nr, 6);
	for (uint32_t i = 0; i < 6; i++)
		assert_true(lo->shards[i].tgt_id < 6);
	free(lo);
	pool_map_decref(map);
	pool_map_decref(after);
}

static void
test_more_shards_than_targets(void **state)
{
	struct pool_map  *map = map_make(3, 2);
	struct pl_layout *lo;
	uint32_t          shard_nrs[6] = {0};

	(void)state;
	assert_int_equal(pl_obj_layout(map, oid_make(1, OBJ_CLASS_DEF(OR_RP_2, 600)), &lo), 0);
	assert_int_equal(lo->shard_nr, 1200);
	for (uint32_t i = 0; i < lo->shard_nr; i++) {
		assert_int_not_equal(lo->shards[i].rank, lo->shards[i ^ 1].rank);
		shard_nrs[lo->shards[i].tgt_id]++;
	}
	for (uint32_t id = 0; id < ARRAY_NR(shard_nrs); id++)
		assert_in_range(shard_nrs[id], 160, 240);
	free(lo);
	pool_map_decref(map);
}

static void
test_too_large(void **state)
{
	struct pool_map  *map = map_make(2, 2);
	struct pl_layout *lo  = NULL;

	(void)state;
	assert_int_equal(pl_obj_layout(map, oid_make(1, OBJ_CLASS_DEF(OR_RP_1, 4 * PL_SHARDS_PER_TARGET_MAX + 1)), &lo),
			 -DER_NOSPACE);
	assert_int_equal(pl_obj_layout(map, oid_make(1, OC_RP_3G1), &lo), -DER_NOSPACE);
	assert_int_equal(pl_obj_layout(map, oid_make(1, OC_UNKNOWN), &lo), -DER_INVAL);
	assert_null(lo);
	pool_map_decref(map);
}

static void
test_dkey_hash(void **state)
{
	daos_obj_id_t hashed = {0}, ints = {0};
	uint64_t      key    = 0x0102030405060708;
	d_iov_t       iov;

	(void)state;
	pl_oid_set(&hashed, DAOS_OT_MULTI_HASHED, OC_SX);
	pl_oid_set(&ints, DAOS_OT_ARRAY, OC_SX);
	d_iov_set(&iov, &key, sizeof(key));
	assert_int_equal(pl_dkey_hash(ints, &iov), key);
	d_iov_set(&iov, "abc", 3);
	assert_int_equal(pl_dkey_hash(hashed, &iov), 0x44bc2cf5ad770999ULL); /* XXH64("abc", 0) */
}

/** What was once stored must be found for ever: these numbers never change. */
static void
test_golden_layouts(void **state)
{
	static const uint32_t golden[4][6] = {
	    {6, 18, 1, 12, 9, 23},
	    {12, 21, 4, 9, 1, 17},
	    {2, 15, 17, 8, 4, 23},
	    {5, 21, 17, 15, 10, 2},
	};
	struct pool_map      *map = map_make(6, 4);

	(void)state;
	for (uint32_t n = 0; n < 4; n++) {
		struct pl_layout *lo = layout_make(map, 1000003ull * n + 17, OC_S6);

		for (uint32_t i = 0; i < 6; i++)
			assert_int_equal(lo->shards[i].tgt_id, golden[n][i]);
		free(lo);
	}
	pool_map_decref(map);
}

static void
test_golden_groups(void **state)
{
	static const uint32_t golden[8] = {0, 3, 0, 15, 8, 13, 17, 21};

	(void)state;
	for (uint64_t k = 0; k < 8; k++)
		assert_int_equal(pl_dkey_group(k, 24), golden[k]);
}

/** Four performance domains of four ranks, of which the last joins later; as it is after packing. */
static struct pool_map *
map_with_domains(struct pool_affinity affinity)
{
	d_rank_t         ranks[16];
	uint32_t         groups[16];
	d_rank_list_t    first = {.rl_ranks = ranks, .rl_nr = 12}, later = {.rl_ranks = ranks + 12, .rl_nr = 4};
	struct pool_map *made = map_make(12, 2), *grown;
	char             buf[1024];

	for (uint32_t i = 0; i < 16; i++) {
		ranks[i] = i;
		groups[i] = 100 + i / 4;
	}
	pool_map_set_groups(made, affinity, &first, groups);
	assert_int_equal(pool_map_extend(made, &later, NULL, &grown), 0);
	pool_map_set_groups(grown, pool_map_affinity(grown), &later, groups + 12);
	pool_map_decref(made);
	assert_true(pool_map_packed_bytes(grown) <= sizeof(buf));
	pool_map_pack(grown, buf);
	assert_int_equal(pool_map_unpack(buf, pool_map_packed_bytes(grown), &made), 0);
	pool_map_decref(grown);
	for (uint32_t i = 0; i < 16; i++)
		assert_int_equal(pool_map_domain(made, i)->group, groups[i]);
	return made;
}

static void
test_members_go_to_performance_domains_in_runs(void **state)
{
	static const struct {
		struct pool_affinity affinity;
		daos_oclass_id_t     cid;
		const char          *like; /**< members of one letter share a domain, others do not */
	} rows[] = {
		{{1, UINT32_MAX}, OC_EC_2P1G2, "abc"},
		{{1, UINT32_MAX}, OC_RP_3G2, "aaa"},
		{{2, 1}, OC_EC_4P2G2, "aabbcc"},
		{{2, 1}, OC_RP_3G1, "abc"},
		{{3, 1}, OC_EC_4P1G1, "aaabb"},
		{{UINT32_MAX, 1}, OC_EC_4P2G1, "aaaabb"},
	};

	(void)state;
	for (size_t r = 0; r < ARRAY_NR(rows); r++) {
		struct pool_map *map = map_with_domains(rows[r].affinity);
		uint32_t         seen[12] = {0}, shard_nr = 0;

		for (uint32_t n = 0; n < 1000; n++) {
			struct pl_layout *lo = layout_make(map, n, rows[r].cid);

			for (uint32_t i = 0; i < lo->shard_nr; i++, shard_nr++) {
				seen[lo->shards[i].rank]++;
				for (uint32_t j = i - i % lo->grp_size; j < i; j++) {
					assert_int_not_equal(lo->shards[i].rank, lo->shards[j].rank);
					assert_int_equal(lo->shards[i].rank / 4 == lo->shards[j].rank / 4,
							 rows[r].like[i % lo->grp_size] == rows[r].like[j % lo->grp_size]);
				}
			}
			free(lo);
		}
		assert_true(chi_square_ratio(seen, 12, shard_nr / 12.0) < 5); /* members come in runs, not one by one */
		pool_map_decref(map);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_objects_spread_evenly),
		cmocka_unit_test(test_dkeys_spread_evenly),
		cmocka_unit_test(test_each_target_once),
		cmocka_unit_test(test_groups_are_on_different_ranks),
		cmocka_unit_test(test_groups_are_on_different_nodes),
		cmocka_unit_test(test_members_go_to_performance_domains_in_runs),
		cmocka_unit_test(test_few_move_when_a_rank_is_added),
		cmocka_unit_test(test_a_lost_target_moves_its_shards_alone),
		cmocka_unit_test(test_moves),
		cmocka_unit_test(test_new_targets_wait),
		cmocka_unit_test(test_a_rank_that_joins_changes_nothing),
		cmocka_unit_test(test_too_large),
		cmocka_unit_test(test_more_shards_than_targets),
		cmocka_unit_test(test_dkey_hash),
		cmocka_unit_test(test_golden_layouts),
		cmocka_unit_test(test_golden_groups),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
