/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Rules of a pool's map, as tables. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include "pool/pool_rules.h"

#define RANK_NR 4u
#define TGT_NR  2u

/**
 * A map drawn as a word for each rank and a letter for each of its targets: I UPIN, U UP, D DOWN, H DOWN and held, O DOWNOUT,
 * N NEW. Targets fail in the order of their ids. @nodes: a digit for each rank; NULL: each is a node.
 */
static struct pool_map *
map_of(const char *drawn, const char *nodes)
{
	static const struct {
		char     letter;
		uint32_t status;
	} states[] = {{'U', PO_COMP_ST_UP},
		      {'D', PO_COMP_ST_DOWN},
		      {'H', PO_COMP_ST_DOWN | PO_ST_HELD},
		      {'O', PO_COMP_ST_DOWNOUT},
		      {'N', PO_COMP_ST_NEW}};
	d_rank_t         v[RANK_NR];
	uint32_t         node_of[RANK_NR], id = 0;
	d_rank_list_t    ranks = {.rl_ranks = v, .rl_nr = (uint32_t)(strlen(drawn) + 1) / (TGT_NR + 1)};
	struct pool_map *map, *next;

	for (uint32_t i = 0; i < ranks.rl_nr; i++) {
		v[i] = i;
		node_of[i] = nodes == NULL ? i : (uint32_t)(nodes[i] - '0');
	}
	assert_int_equal(pool_map_create(&ranks, node_of, TGT_NR, 1, &map), 0);
	for (const char *at = drawn; *at != '\0'; at++) {
		for (size_t s = 0; s < ARRAY_NR(states); s++) {
			if (*at != states[s].letter)
				continue;
			assert_int_equal(pool_map_set_status(map, &id, 1, states[s].status, &next), 0);
			pool_map_decref(map);
			map = next;
		}
		id += *at != ' ';
	}
	return map;
}

/** Does the map look as drawn? */
static void
assert_map(const struct pool_map *map, const char *drawn)
{
	char     text[3 * RANK_NR + 1] = {0};
	uint32_t at = 0;

	for (uint32_t i = 0; i < pool_map_target_nr(map); i++) {
		const struct pool_target *tgt = pool_map_target(map, i);

		if (i > 0 && tgt->tgt_idx == 0)
			text[at++] = ' ';
		text[at++] = tgt->status == PO_COMP_ST_UPIN   ? 'I'
			     : tgt->status == PO_COMP_ST_UP   ? 'U'
			     : tgt->status == PO_COMP_ST_DOWN ? (tgt->held ? 'H' : 'D')
			     : tgt->status == PO_COMP_ST_NEW  ? 'N'
							      : 'O';
	}
	assert_string_equal(text, drawn);
}

static void
how_many_nodes_have_failed(void **state)
{
	static const struct {
		const char *map, *nodes;
		d_rank_t    dead; /* RANK_NR: none */
		uint32_t    failed;
	} rows[] = {
		{"II II II II", NULL, RANK_NR, 0},   {"II II II II", NULL, 3, 1},
		{"II DI II II", NULL, 3, 2},       /* a part of a rank counts as all of it */
		{"II DI II II", NULL, 1, 1},       /* it had failed already */
		{"II UU II II", NULL, 0, 2},       /* what is being filled lacks something */
		{"II HI OI II", NULL, RANK_NR, 1}, /* all copies of the third are elsewhere */
		{"II NN II II", NULL, RANK_NR, 0}, /* it never had anything */
		{"DD DD II II", "0011", RANK_NR, 1}, {"DD II DD II", "0011", RANK_NR, 2},
		{"II II DD II", "0011", 3, 1},       {"II II DD II", "0101", 0, 1},
		{"DD DD DD DD", "0000", 2, 1},
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct pool_map *map = map_of(rows[i].map, rows[i].nodes);
		d_rank_t         dead = rows[i].dead;
		d_rank_list_t    ranks = {.rl_ranks = &dead, .rl_nr = dead < RANK_NR};
		uint32_t         failed;

		assert_true(pool_exclusion_fits(map, &ranks, rows[i].failed, &failed));
		assert_int_equal(failed, rows[i].failed);
		if (rows[i].failed > 0)
			assert_false(pool_exclusion_fits(map, &ranks, rows[i].failed - 1, &failed));
		pool_map_decref(map);
	}
}

static void
exclusion(void **state)
{
	static const struct {
		const char *map;
		uint32_t    id;
		const char *after;
	} rows[] = {
		{"II II II", 2, "II DI II"}, {"UU II II", 2, "DD DI II"}, /* the copy may have been on its way */
		{"UU II II", 0, "DD II II"},                              /* Every exclusion cancels the copy. */
		{"UU DI II", 2, "DD DI II"}, {"UU NI II", 2, "DD DI II"},
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct pool_map *map = map_of(rows[i].map, NULL), *after;

		assert_int_equal(pool_map_exclude(map, &rows[i].id, 1, PO_COMP_ST_DOWN, &after), 0);
		assert_map(after, rows[i].after);
		assert_true(pool_map_version(after) > pool_map_version(map));
		pool_map_decref(after);
		pool_map_decref(map);
	}
}

static void
requests(void **state)
{
	static const struct {
		uint32_t change, rank_nr, tgt_nr;
		int      rc;
	} rows[] = {
		{POOL_MAP_EXCLUDE, 1, 0, 0},
		{POOL_MAP_EXCLUDE, 2, 4, 0},
		{POOL_MAP_REINTEGRATE, 2, 1, 0},
		{POOL_MAP_EXCLUDE, 0, 0, -DER_INVAL},
		{POOL_MAP_EXCLUDE, 3, 0, -DER_INVAL}, /* the pool has two */
		{POOL_MAP_EXCLUDE, 1, 5, -DER_INVAL}, /* it has four */
		{POOL_MAP_DRAIN, 1, 0, 0},
		{POOL_MAP_EXTEND, 5, 0, 0},
		{POOL_MAP_EXTEND, 1, 1, -DER_INVAL}, /* a rank joins with all its targets */
		{POOL_MAP_EXTEND, 0, 0, -DER_INVAL},
		{POOL_MAP_CHANGE_NR, 1, 0, -DER_INVAL},
	};
	struct pool_map *map = map_of("II II", NULL);

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		d_rank_list_t             ranks = {.rl_nr = rows[i].rank_nr};
		struct pool_map_change_in in = {.change = rows[i].change, .ranks = &ranks, .tgts = {.nr = rows[i].tgt_nr}};

		assert_int_equal(pool_map_change_check(map, &in), rows[i].rc);
	}
	assert_int_equal(pool_map_change_check(map, &(struct pool_map_change_in){0}), -DER_INVAL);
	pool_map_decref(map);
}

/** Ids as a string of digits. */
static void
assert_ids(const struct pool_tgt_ids *ids, const char *expected)
{
	char text[RANK_NR * TGT_NR + 1] = {0};

	assert_true(ids->nr < sizeof(text));
	for (uint32_t i = 0; i < ids->nr; i++)
		text[i] = (char)('0' + ids->v[i]);
	assert_string_equal(text, expected);
}

static void
targets_that_are_asked_for(void **state)
{
	const struct pool_wanted serving = {.status = PO_ST_SERVES | PO_COMP_ST_DOWN, .held = true},
				 failed = {.status = PO_ST_FAILED};
	static const struct {
		const char *map;
		bool        exclude;
		d_rank_t    ranks[2];
		uint32_t    rank_nr, tgts[3], tgt_nr;
		int         rc;
		const char *ids;
	} rows[] = {
		{"II II II", true, {1}, 1, {0}, 0, 0, "23"}, /* without a list all of the rank */
		{"II II II", true, {2, 0}, 2, {0}, 0, 0, "4501"},
		{"II II II", true, {1}, 1, {1}, 1, 0, "3"},
		{"II II II", true, {1, 1}, 2, {1, 1, 1}, 3, 0, "3"}, /* once, however often it is named */
		{"II HD II", true, {1}, 1, {0}, 0, 0, "3"},          /* what failed by itself is held from now on */
		{"II HD II", false, {1}, 1, {0}, 0, 0, "2"},         /* what comes back by itself needs no request */
		{"II II II", false, {1}, 1, {0}, 0, 0, ""},
		{"II II II", true, {3}, 1, {0}, 0, -DER_NONEXIST, ""},
		{"II II II", true, {1}, 1, {2}, 1, -DER_NONEXIST, ""},
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct pool_map          *map = map_of(rows[i].map, NULL);
		uint32_t                  v[RANK_NR * TGT_NR];
		struct pool_tgt_ids       ids = {.v = v};
		d_rank_list_t             ranks = {.rl_ranks = (d_rank_t *)rows[i].ranks, .rl_nr = rows[i].rank_nr};
		struct pool_map_change_in in = {.ranks = &ranks, .tgts = {.nr = rows[i].tgt_nr, .v = (uint32_t *)rows[i].tgts}};

		assert_int_equal(pool_ids_collect(map, &in, rows[i].exclude ? serving : failed, &ids), rows[i].rc);
		assert_ids(&ids, rows[i].ids);
		pool_map_decref(map);
	}
}

static void
targets_in_a_state(void **state)
{
	struct pool_map    *map = map_of("ID HU DD", NULL);
	struct pool_tgt_ids ids;
	d_rank_t            last = 2;

	(void)state;
	assert_int_equal(pool_ids_of(map, NULL, PO_COMP_ST_DOWN, &ids), 0);
	assert_ids(&ids, "145"); /* not the one that is held */
	free(ids.v);
	assert_int_equal(pool_ids_of(map, &last, PO_COMP_ST_DOWN, &ids), 0);
	assert_ids(&ids, "45");
	free(ids.v);
	assert_int_equal(pool_ids_of(map, &last, PO_COMP_ST_UP, &ids), 0);
	assert_ids(&ids, "");
	free(ids.v);
	pool_map_decref(map);
}

/** All targets of the named ranks that are DOWN, and not held, are resynced together. rebuild_plan_test.c covers who is named. */
static void
resyncs(void **state)
{
	static const struct {
		const char *map, *ranks;
		const char *during, *completed;
	} rows[] = {
		{"DD II II", "0", "UU II II", "II II II"},  {"DD II DD", "0", "UU II DD", "II II DD"},
		{"DD II DD", "02", "UU II UU", "II II II"}, {"ID DI II", "01", "IU UI II", "II II II"},
		{"HD II II", "0", "HU II II", "HI II II"},  {"DO DD II", "0", "UO DD II", "IO DD II"},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct pool_map *map = map_of(rows[i].map, NULL), *during, *after;
		d_rank_t         v[RANK_NR];
		d_rank_list_t    ranks = {.rl_ranks = v};

		for (const char *at = rows[i].ranks; *at != '\0'; at++)
			v[ranks.rl_nr++] = (d_rank_t)(*at - '0');
		assert_int_equal(pool_resync_begin(map, &ranks, NULL, &during), 0);
		assert_map(during, rows[i].during);
		for (int done = 0; done <= 1; done++) {
			assert_int_equal(pool_move_end(during, done, &after), 0);
			assert_map(after, done ? rows[i].completed : rows[i].map);
			pool_map_decref(after);
		}
		pool_map_decref(during);
		pool_map_decref(map);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(how_many_nodes_have_failed), cmocka_unit_test(exclusion),          cmocka_unit_test(requests),
		cmocka_unit_test(targets_that_are_asked_for), cmocka_unit_test(targets_in_a_state), cmocka_unit_test(resyncs),
	};

	return cmocka_run_group_tests_name("pool rules", tests, NULL, NULL);
}
