/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Who leaves a pool when paths are broken, as a table. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include "engine/engine.h"
#include "platform/platform.h"
#include "pool/pool_stall_plan.h"

#define RANK_NR 6u
#define TGT_NR  2u

/**
 * An end is a rank, followed by a or b for a target, or by s for the whole rank. Between the ends of a path stands its state:
 * - answers, = good, ? late, ~ drops, ! silent, % lossy. Rank 0 leads, and ranks 4 and 5 share a node.
 */
static const struct row {
	const char *name, *paths, *expected;
	const char *down;
	uint32_t    redun_fac;
	bool        is_only_voter;
} rows[] = {
	{"a suspicion is not enough", "1a?2a 1s?2s 1s~3s", "wait", "", 1},
	{"a broken link costs one rank", "1a!2a 1s?2s 0s=1s 0s=2s", "2s", "", 1},
	{"that ends the stall", "1a!2a 2a!1a 1s!2s", "wait", "2s", 2},
	{"a stuck target leaves alone", "1a!2b 1s=2s 0s?2b 0s=1a", "2b", "", 1},
	{"but not before the link has proved good", "1a!2b 1s=2s 2s-1s 0s?2b 0s=1a", "2s", "", 1},
	{"a rank answers for its target", "1a!0b 1s?0s 2s?0b 2s=1a 2s=0s 2s=1s", "0s", "", 1},
	{"lost packets weigh more than a busy host", "1s%2s 0s~1s 1s-0s 0s?2s", "1s", "", 1},
	{"a target is cheaper than a rank", "1a!2s 1s=2s", "1a", "", 1},
	{"the accuser is at fault", "1s!2s 3s?1s 0s=1s 0s=2s 3s=2s", "1s", "", 1},
	{"both directions count once", "1s!2s 3s?2s 2s?3s 0s=2s 3s?1s 4s?1s 0s=1s", "1s", "", 1},
	{"many dead ranks do not blame their accuser", "1s!2s 1s?3s 1s?4s 0s=1s 0s?2s", "2s", "", 1},
	{"lost packets cost the rank", "1a%2a 1s=2s 0s~1s 0s=2s", "1s", "", 1},
	{"the leader stays in doubt", "1s!0s 2s=0s 2s=1s", "1s", "", 1},
	{"a leader at fault leaves", "0s%1s 2s~0s 2s=1s", "0s", "", 1},
	{"and resigns", "0s%1s 2s~0s 2s=1s", "resign", "0s", 1},
	{"an excluded leader costs nobody else", "0s!1s", "resign", "0s", 2},
	{"the only voter stays", "0s%1s 2s~0s 2s=1s", "wait", "", 1, true},
	{"a node that has failed already is cheaper", "5s!1s", "5s", "4s", 2},
	{"no redundancy", "1s!2s", "wait", "", 0},
	{"a weak container needs both ends of a link", "1s!2s 0s=1s 0s=2s 3s?2s", "wait", "", 0},
	{"but not a rank that nobody reaches", "1s!2s 0s=1s 0s?2s 3s?2s", "2s", "", 0},
	{"no redundancy is left", "1s!2s", "wait", "3a", 1},
	{"the innocent end does not leave instead", "1a!2a 1s?2s 0s?2s 0s=1s", "wait", "1b", 1},
	{"an excluded rank is no witness", "1s!2s 3s?1s", "2s", "3s", 2},
	{"all links lose packets", "1s%2s 0s~1s 0s~2s 3s~1s 3s~2s", "wait", "", 1},
	{"a path within a node proves no link", "1s%2s 0s~1s 0s~2s 4s=5s", "wait", "", 1},
	{"nor does one direction", "1s%2s 0s~1s 0s~2s 1s-0s", "wait", "", 1},
	{"two bad links among good ones", "1s%2s 0s~1s 0s~2s 3s~1s 3s~2s 0s=3s", "2s", "", 1},
	{"unknown ends", "1s!9s 1s!2z", "wait", "", 1},
};

static struct pool_end
end_of(const char *text)
{
	return (struct pool_end){text[0] - '0', text[1] == 's' ? DSS_TAG_SYS : DSS_XS_OF_TGT(text[1] - 'a')};
}

static struct pool_map *
map_of(const char *down)
{
	d_rank_t         ranks[RANK_NR] = {0, 1, 2, 3, 4, 5};
	uint32_t         nodes[RANK_NR] = {0, 1, 2, 3, 4, 4}, ids[TGT_NR], nr = 0;
	struct pool_map *map, *next;

	assert_int_equal(pool_map_create(&(d_rank_list_t){.rl_ranks = ranks, .rl_nr = RANK_NR}, nodes, TGT_NR, 1, &map), 0);
	if (down[0] == '\0')
		return map;
	for (uint32_t t = 0; t < TGT_NR; t++)
		if (down[1] == 's' || end_of(down).tag == DSS_XS_OF_TGT(t))
			ids[nr++] = end_of(down).rank * TGT_NR + t;
	assert_int_equal(pool_map_set_status(map, ids, nr, PO_COMP_ST_DOWN, &next), 0);
	pool_map_decref(map);
	return next;
}

static void
decisions(void **state)
{
	static const char states[] = ".-=?~!%";

	for (const struct row *row = rows; row < rows + ARRAY_NR(rows); row++) {
		struct pool_map         *map = map_of(row->down);
		struct pool_path         paths[8];
		struct pool_stall_facts  facts = {map, paths, .may_resign = !row->is_only_voter, .lowest_fac = row->redun_fac,
						  .highest_fac = 2};
		struct pool_stall_action action;
		char                     got[16];

		for (size_t at = 0; at < strlen(row->paths); at += 6)
			paths[facts.path_nr++] = (struct pool_path){end_of(&row->paths[at]), end_of(&row->paths[at + 3]),
								    strchr(states, row->paths[at + 2]) - states};
		action = pool_stall_next(&facts);
		if (action.verb == POOL_STALL_EXCLUDE)
			snprintf(got, sizeof(got), "%u%c", action.victim.rank, "s.ab"[action.victim.tag]);
		else
			strcpy(got, action.verb == POOL_STALL_WAIT ? "wait" : "resign");
		pool_map_decref(map);
		if (strcmp(got, row->expected) != 0)
			fail_msg("%s: %s instead of %s", row->name, got, row->expected);
	}
}

static void
redundant_containers_stay_available(void **state)
{
	assert_int_equal(pool_stall_limit(1, 2, true), 1);
	assert_int_equal(pool_stall_limit(2, 2, true), 2);
	assert_int_equal(pool_stall_limit(0, 2, true), 1); /* A third container may have rd_fac 1. */
	assert_int_equal(pool_stall_limit(0, 0, true), 0);
}

static void
a_pause_makes_no_data_unavailable(void **state)
{
	const struct pool_stall_facts  weak = {.highest_fac = 1}, redundant = {.lowest_fac = 1, .highest_fac = 1};
	const struct pool_stall_action one = {POOL_STALL_EXCLUDE, {1}, .is_isolated = true};
	const struct pool_stall_action two = {POOL_STALL_EXCLUDE, {2}, .is_isolated = true};
	struct pool_isolation          seen = {0};

	assert_true(pool_stall_is_confirmed(&redundant, &one, &seen, NSEC_PER_SEC));
	for (uint64_t s = 1; s < 30; s += 3) /* pauses of one rank */
		assert_false(pool_stall_is_confirmed(&weak, &one, &seen, s * NSEC_PER_SEC));
	for (uint64_t s = 30; s < 40; s++) /* of two ranks in turn */
		assert_false(pool_stall_is_confirmed(&weak, s % 2 ? &one : &two, &seen, s * NSEC_PER_SEC));
	for (uint64_t s = 40; s < 50; s++)
		assert_int_equal(pool_stall_is_confirmed(&weak, &two, &seen, s * NSEC_PER_SEC), s >= 44);
}

/** The link between the leader and rank 1 is broken. The leader has just paused, so the witness calls it late. */
static void
a_pause_costs_no_leader(void **state)
{
	struct pool_map         *map = map_of("");
	struct pool_path         paths[] = {{end_of("0s"), end_of("1s"), CRT_PATH_SILENT},
					    {end_of("2s"), end_of("0s"), CRT_PATH_LATE},
					    {end_of("2s"), end_of("1s"), CRT_PATH_GOOD}};
	struct pool_stall_facts  facts = {map, paths, ARRAY_NR(paths), .may_resign = true, .lowest_fac = 1, .highest_fac = 1};
	struct pool_stall_action action = pool_stall_next(&facts);
	struct pool_isolation    seen = {0};

	assert_int_equal(action.victim.rank, 0);
	for (uint64_t s = 1; s < 10; s++)
		assert_int_equal(pool_stall_is_confirmed(&facts, &action, &seen, s * NSEC_PER_SEC), s >= 5);
	paths[1].state = CRT_PATH_DROPS; /* No pause does that. */
	action = pool_stall_next(&facts);
	assert_int_equal(action.victim.rank, 0);
	assert_true(pool_stall_is_confirmed(&facts, &action, &seen, 20 * NSEC_PER_SEC));
	paths[1].state = CRT_PATH_GOOD;
	action = pool_stall_next(&facts);
	assert_int_equal(action.victim.rank, 1);
	assert_true(pool_stall_is_confirmed(&facts, &action, &seen, 30 * NSEC_PER_SEC));
	pool_map_decref(map);
}

/** Each end has trouble with both ranks of the other node. The node that remains needs no link. */
static void
one_of_two_nodes_leaves(void **state)
{
	d_rank_t                ranks[] = {0, 1, 2, 3};
	uint32_t                nodes[] = {0, 0, 1, 1};
	struct pool_path        paths[] = {{end_of("0s"), end_of("2s"), CRT_PATH_SILENT},
					   {end_of("0s"), end_of("3s"), CRT_PATH_LATE},
					   {end_of("1s"), end_of("2s"), CRT_PATH_LATE}};
	struct pool_stall_facts facts = {NULL, paths, ARRAY_NR(paths), .lowest_fac = 1, .highest_fac = 1};
	struct pool_map        *map;

	assert_int_equal(pool_map_create(&(d_rank_list_t){.rl_ranks = ranks, .rl_nr = ARRAY_NR(ranks)}, nodes, TGT_NR, 1, &map), 0);
	facts.map = map;
	assert_int_equal(pool_stall_next(&facts).verb, POOL_STALL_EXCLUDE);
	assert_int_equal(pool_stall_next(&facts).victim.rank, 2);
	pool_map_decref(map);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(decisions), cmocka_unit_test(redundant_containers_stay_available),
					   cmocka_unit_test(a_pause_makes_no_data_unavailable),
					   cmocka_unit_test(a_pause_costs_no_leader), cmocka_unit_test(one_of_two_nodes_leaves)};

	return cmocka_run_group_tests_name("pool stalls", tests, NULL, NULL);
}
