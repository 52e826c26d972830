/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which data moves when ranks are lost, drained, added and back, and which has to stay. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include <daos_errno.h>
#include "placement/placement.h"
#include "pool/pool_rules.h"

#define RANK_NR 5u
#define NOBODY  NULL
#define RANKS(...) \
	(&(d_rank_list_t){.rl_ranks = (d_rank_t[]){__VA_ARGS__}, .rl_nr = sizeof((d_rank_t[]){__VA_ARGS__}) / sizeof(d_rank_t)})

static struct pool_map *map;

static int
set_up(void **state)
{
	d_rank_t      v[RANK_NR] = {0, 1, 2, 3, 4};
	d_rank_list_t ranks = {.rl_ranks = v, .rl_nr = RANK_NR};

	(void)state;
	return pool_map_create(&ranks, NULL, 1, 1, &map);
}

static int
tear_down(void **state)
{
	(void)state;
	pool_map_decref(map);
	map = NULL;
	return 0;
}

static void
take(struct pool_map *next)
{
	assert_true(pool_map_version(next) > pool_map_version(map));
	pool_map_decref(map);
	map = next;
}

static void
set(uint32_t id, uint32_t status)
{
	struct pool_map *next;

	assert_int_equal(pool_map_set_status(map, &id, 1, status, &next), 0);
	take(next);
}

static void
begin(uint32_t redun_fac, const d_rank_list_t *back)
{
	struct pool_map *next;

	assert_int_equal(pool_move_begin(map, pool_lost_sizes(map, redun_fac, back), back, NULL, false, &next), 0);
	take(next);
	assert_true(pool_map_moves(map));
}

static void
end(bool done)
{
	struct pool_map *next;

	assert_int_equal(pool_move_end(map, done, &next), 0);
	take(next);
	assert_false(pool_map_moves(map));
}

/** State and sizes of groups that are elsewhere, of each rank: "4/00 16/fe". */
static void
assert_ranks(const char *expected)
{
	char   text[200] = "";
	size_t at = 0;

	for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
		at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%u/%02x", i == 0 ? "" : " ",
				       pool_map_target(map, i)->status, pool_map_target(map, i)->now.out);
	assert_string_equal(text, expected);
}

static void
a_rank_is_lost(void **state)
{
	(void)state;
	assert_int_equal(pool_lost_sizes(map, 1, NOBODY), 0);
	set(1, PO_COMP_ST_DOWN);
	assert_true(pool_map_is_degraded(map));
	assert_int_equal(pool_lost_sizes(map, 0, NOBODY), 0); /* nobody has copies */
	begin(1, NOBODY);
	assert_ranks("4/00 8/00 4/00 4/00 4/00");
	end(false);
	assert_ranks("4/00 8/00 4/00 4/00 4/00");
	begin(1, NOBODY);
	end(true);
	assert_ranks("4/00 16/fe 4/00 4/00 4/00"); /* what is stored once stays there */
	assert_false(pool_map_is_degraded(map));
	begin(1, RANKS(1));
	assert_int_equal(pool_map_target(map, 1)->status, PO_COMP_ST_UP);
	assert_false(pool_map_is_degraded(map));
	end(true);
	assert_ranks("4/00 4/00 4/00 4/00 4/00");
}

/** Data moves whenever a group can gain a replica. Placement keeps the groups in place that have no source. */
static void
many_are_lost(void **state)
{
	(void)state;
	set(1, PO_COMP_ST_DOWN);
	set(2, PO_COMP_ST_DOWN);
	assert_int_equal(pool_lost_sizes(map, 1, NOBODY), PO_SIZES_FROM(2));
	assert_int_equal(pool_lost_sizes(map, 2, NOBODY), PO_SIZES_FROM(2));
	set(3, PO_COMP_ST_DOWN);
	assert_int_equal(pool_lost_sizes(map, 3, NOBODY), PO_SIZES_FROM(2));
	assert_int_equal(pool_lost_sizes(map, 4, NOBODY), 0); /* Every group has a member on every node already. */
	set(4, PO_COMP_ST_DOWN);
	assert_int_equal(pool_lost_sizes(map, 1, NOBODY), 0); /* One node cannot hold a second replica. */
}

/** One node is left, and a rank comes back whose data has moved. */
static void
one_that_returns_takes_what_others_had(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		set(i, PO_COMP_ST_DOWN);
		if (i == 0) {
			begin(2, NOBODY);
			end(true);
		}
	}
	assert_int_equal(pool_lost_sizes(map, 2, NOBODY), 0);
	assert_int_equal(pool_lost_sizes(map, 2, RANKS(0)), PO_SIZES_FROM(2));
	begin(2, RANKS(0));
	end(true);
	assert_ranks("4/00 16/fe 16/fe 16/fe 4/00");
	assert_false(pool_map_is_degraded(map));
}

static void
two_return_at_once(void **state)
{
	(void)state;
	set(0, PO_COMP_ST_DOWN);
	set(1, PO_COMP_ST_DOWN);
	begin(2, NOBODY);
	end(true);
	set(2, PO_COMP_ST_DOWN);
	set(3, PO_COMP_ST_DOWN);
	assert_int_equal(pool_lost_sizes(map, 2, RANKS(1, 0)), PO_SIZES_FROM(2));
	begin(2, RANKS(1, 0));
	assert_int_equal(pool_map_count(map, PO_COMP_ST_UP), 2);
	end(true);
	assert_ranks("4/00 4/00 16/fe 16/fe 4/00");
	assert_false(pool_map_is_degraded(map));
}

/** While what is stored once is out of reach, nothing that is stored once moves: no rank could tell where it is. */
static void
what_is_stored_once_stays(void **state)
{
	struct pool_map *next;
	uint32_t         gone = 1;

	(void)state;
	set(1, PO_COMP_ST_DOWN);
	begin(1, NOBODY);
	end(true);
	set(2, PO_COMP_ST_DRAIN);
	begin(1, NOBODY);
	end(true);
	assert_ranks("4/00 16/fe 32/fe 4/00 4/00"); /* it serves on */
	assert_int_equal(pool_move_begin(map, pool_lost_sizes(map, 1, NOBODY), NOBODY, NULL, false, &next), -DER_ALREADY);
	assert_int_equal(pool_map_set_status(map, &gone, 1, PO_COMP_ST_DOWN | PO_ST_HELD | PO_ST_GIVEN_UP, &next), 0);
	take(next);
	begin(1, NOBODY);
	end(true);
	assert_ranks("4/00 16/ff 16/ff 4/00 4/00");
	assert_true(pool_map_target(map, 2)->held);
}

static void
an_impossible_drain_does_not_block_a_rebuild(void **state)
{
	struct pool_map *next;

	set(2, PO_COMP_ST_DRAIN);
	assert_int_equal(pool_movable(map, 1, 4, NOBODY), PO_SIZES_ALL);
	assert_int_equal(pool_movable(map, 1, 5, NOBODY), 0);
	set(1, PO_COMP_ST_DOWN);
	assert_int_equal(pool_move_begin(map, pool_movable(map, 3, 5, NOBODY), NOBODY, NULL, false, &next), 0);
	take(next);
	end(true);
	assert_ranks("4/00 16/fe 32/00 4/00 4/00");
}

static void
a_drained_rank_comes_back(void **state)
{
	struct pool_map *next;
	uint32_t         id = 2;

	(void)state;
	set(2, PO_COMP_ST_DRAIN);
	begin(0, NOBODY);
	assert_int_equal(pool_map_reinstate(map, &id, 1, &next), 0); /* in the middle */
	take(next);
	assert_ranks("4/00 4/00 4/00 4/00 4/00");
	set(2, PO_COMP_ST_DRAIN);
	begin(0, NOBODY);
	end(true);
	assert_ranks("4/00 4/00 16/ff 4/00 4/00");
	assert_false(pool_move_is_wanted(map));
	assert_int_equal(pool_map_reinstate(map, &id, 1, &next), 0);
	take(next);
	begin(0, RANKS(2));
	end(true);
	assert_ranks("4/00 4/00 4/00 4/00 4/00");
}

static void
ranks_join(void **state)
{
	d_rank_t         v[] = {7, 9};
	uint32_t         nodes[] = {7, 0};
	d_rank_list_t    ranks = {.rl_ranks = v, .rl_nr = 2};
	struct pool_map *next;
	uint32_t         node_nr, tgt_nr;

	(void)state;
	assert_false(pool_move_is_wanted(map));
	assert_int_equal(pool_map_extend(map, &ranks, nodes, &next), 0);
	take(next);
	assert_int_equal(pool_map_extend(map, &ranks, nodes, &next), -DER_EXIST);
	assert_int_equal(pool_map_node_nr(map), RANK_NR + 1);
	assert_int_equal(pool_map_made_nr(map), RANK_NR);
	assert_true(pool_move_is_wanted(map));
	begin(0, NOBODY);
	set(6, PO_COMP_ST_DOWN); /* one dies: it had nothing */
	assert_ranks("4/00 4/00 4/00 4/00 4/00 2/00 16/00");
	end(false);
	assert_false(pool_map_is_degraded(map));
	begin(0, NOBODY);
	end(true);
	assert_ranks("4/00 4/00 4/00 4/00 4/00 4/00 16/00");
	assert_false(pool_move_is_wanted(map));
	pl_dims(map, false, &node_nr, &tgt_nr);
	assert_int_equal(node_nr, RANK_NR + 1);
	assert_int_equal(tgt_nr, pool_map_count(map, PO_COMP_ST_UPIN));
	pl_dims(map, true, &node_nr, &tgt_nr); /* programs that name their objects by themselves find them again */
	assert_int_equal(node_nr, RANK_NR);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_rank_is_lost, set_up, tear_down),
		cmocka_unit_test_setup_teardown(one_that_returns_takes_what_others_had, set_up, tear_down),
		cmocka_unit_test_setup_teardown(two_return_at_once, set_up, tear_down),
		cmocka_unit_test_setup_teardown(many_are_lost, set_up, tear_down),
		cmocka_unit_test_setup_teardown(what_is_stored_once_stays, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_impossible_drain_does_not_block_a_rebuild, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_drained_rank_comes_back, set_up, tear_down),
		cmocka_unit_test_setup_teardown(ranks_join, set_up, tear_down),
	};

	return cmocka_run_group_tests_name("pool/moves", tests, NULL, NULL);
}
