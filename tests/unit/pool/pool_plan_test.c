/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which replicas of a service come and go: some cases, and random systems, where the steps must end well. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include <daos_prop.h>
#include <stdlib.h>
#include "base/rank_list.h"
#include "pool/pool_svc_plan.h"

#define RANK_MAX 12u
#define STEP_MAX 100u

struct sys {
	struct pool_map   *map;
	uint32_t           rank_nr, node_of[RANK_MAX];
	struct rdb_replica v[RDB_REPLICA_NR_MAX];
	uint32_t           nr, redun_fac;
	d_rank_t           leader;
};

/** @nodes: a digit for each rank; @out: ranks out of service; @replicas: ranks, the first one leads. */
static struct sys
begin(const char *nodes, const char *out, const char *replicas, uint32_t redun_fac)
{
	d_rank_t      ranks[RANK_MAX];
	d_rank_list_t list = {.rl_ranks = ranks};
	struct sys    s = {.redun_fac = redun_fac, .leader = replicas[0] - '0'};

	for (; nodes[s.rank_nr] != '\0'; s.rank_nr++) {
		ranks[s.rank_nr] = s.rank_nr;
		s.node_of[s.rank_nr] = nodes[s.rank_nr] - '0';
	}
	list.rl_nr = s.rank_nr;
	assert_int_equal(pool_map_create(&list, s.node_of, 1, 1, &s.map), 0);
	for (; *out != '\0'; out++) {
		struct pool_map *old = s.map;
		uint32_t         id = *out - '0';

		assert_int_equal(pool_map_set_status(old, &id, 1, PO_COMP_ST_DOWN, &s.map), 0);
		pool_map_decref(old);
	}
	for (; *replicas != '\0'; replicas++)
		s.v[s.nr++] = (struct rdb_replica){.rank = *replicas - '0', .votes = true};
	return s;
}

static enum pool_svc_step
plan(const struct sys *s, d_rank_t *ret_rank)
{
	struct pool_svc_want want = {.map = s->map, .v = s->v, .nr = s->nr, .redun_fac = s->redun_fac, .self = s->leader};

	return pool_svc_plan(&want, ret_rank);
}

static bool
is_out(const struct sys *s, d_rank_t rank)
{
	return pool_map_find(s->map, rank, 0)->status != PO_COMP_ST_UPIN;
}

/** Carry out one step; false: it was the last. */
static bool
step(struct sys *s)
{
	d_rank_t rank;
	uint32_t i = 0;

	switch (plan(s, &rank)) {
	case POOL_SVC_DONE:
		return false;
	case POOL_SVC_WAIT:
		for (; i < s->nr; i++)
			s->v[i].votes = true;
		return true;
	case POOL_SVC_ADD:
		assert_false(is_out(s, rank));
		s->v[s->nr++] = (struct rdb_replica){.rank = rank};
		return true;
	case POOL_SVC_REMOVE:
		assert_int_not_equal(rank, s->leader);
		while (s->v[i].rank != rank)
			i++;
		s->v[i] = s->v[--s->nr];
		return true;
	default:
		while (s->v[i].rank == s->leader || is_out(s, s->v[i].rank))
			i++;
		assert_in_range(i, 0, s->nr - 1);
		s->leader = s->v[i].rank;
		return true;
	}
}

/** The ranks that have a replica in the end, in order. */
static void
settle(struct sys *s, char *ret_ranks)
{
	uint32_t steps = 0;

	while (step(s))
		assert_in_range(++steps, 1, STEP_MAX);
	for (d_rank_t r = 0; r < s->rank_nr; r++)
		for (uint32_t i = 0; i < s->nr; i++)
			if (s->v[i].rank == r)
				*ret_ranks++ = (char)('0' + r);
	*ret_ranks = '\0';
}

static void
test_cases(void **state)
{
	static const struct {
		const char *what, *nodes, *out, *replicas;
		uint32_t    redun_fac;
		const char *want; /**< NULL: any three */
	} rows[] = {
		{"all is well", "01234", "", "01234", 2, "01234"},
		{"one is replaced", "01234", "1", "012", 1, "023"},
		{"two are", "01234", "12", "012", 1, "034"},
		{"the leader is", "01234", "0", "012", 1, "123"},
		{"the only one is", "012", "0", "0", 0, "1"},
		{"no rank is left: an odd number stays", "012", "2", "012", 2, "012"},
		{"two are lost: three remain", "01234", "34", "01234", 2, "012"},
		{"the pool has grown", "01234", "", "0", 2, "01234"},
		{"by one: no even number", "01", "", "0", 2, "0"},
		{"there are too many", "01234", "", "01234", 1, NULL},
		{"another node is better", "00123", "", "012", 1, "023"},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct sys s = begin(rows[i].nodes, rows[i].out, rows[i].replicas, rows[i].redun_fac);
		char       got[RANK_MAX + 1];

		settle(&s, got);
		if (rows[i].want == NULL)
			assert_int_equal(s.nr, 3);
		else if (strcmp(got, rows[i].want) != 0)
			fail_msg("%s: %s, not %s", rows[i].what, got, rows[i].want);
		pool_map_decref(s.map);
	}
}

/** Two replicas survive no loss: if a rank is left, it gets one before one of three goes. */
static void
test_not_down_to_two(void **state)
{
	struct sys s = begin("0123", "02", "201", 1);

	while (step(&s))
		assert_true(s.nr >= 3);
	pool_map_decref(s.map);
}

/** What was lost with its disk goes first; a rank that refuses is left out. */
static void
test_lost_and_barred(void **state)
{
	struct sys           s = begin("01234", "", "012", 1);
	d_rank_t             three = 3, rank;
	d_rank_list_t        barred = {.rl_ranks = &three, .rl_nr = 1};
	struct pool_svc_want want = {.map = s.map, .v = s.v, .nr = 3, .redun_fac = 1, .barred = &barred};

	s.v[1].lost = true;
	assert_int_equal(pool_svc_plan(&want, &rank), POOL_SVC_REMOVE);
	assert_int_equal(rank, 1);
	s.v[1] = s.v[2];
	want.nr = 2;
	assert_int_equal(pool_svc_plan(&want, &rank), POOL_SVC_ADD);
	assert_int_equal(rank, 1);
	s.v[2] = (struct rdb_replica){.rank = 1};
	want.nr = 3;
	assert_int_equal(pool_svc_plan(&want, &rank), POOL_SVC_WAIT);
	pool_map_decref(s.map);
}

/** One on a faulty device is replaced, though its rank serves. If no rank is left it stays: the device may work again. */
static void
test_faulty(void **state)
{
	for (int spare = 0; spare <= 1; spare++) {
		struct sys           s = begin(spare ? "0123" : "012", "", "102", 2);
		struct pool_svc_want want = {.map = s.map, .v = s.v, .nr = 3, .redun_fac = 2};
		char                 got[RANK_MAX + 1];

		assert_int_equal(pool_svc_lacks(&want), 0);
		s.v[1].faulty = true;
		assert_int_equal(pool_svc_lacks(&want), 1);
		if (spare) {
			assert_true(step(&s));
			want.nr = s.nr;
			assert_int_equal(pool_svc_lacks(&want), 1); /* the new one does not vote yet */
		}
		settle(&s, got);
		assert_string_equal(got, spare ? "123" : "012");
		want.nr = s.nr;
		assert_int_equal(pool_svc_lacks(&want), !spare);
		pool_map_decref(s.map);
	}
}

/** Of replicas that may go, first those that are dead: the others can agree on it, and on all that follows. */
static void
test_silent(void **state)
{
	for (uint32_t silent = 1; silent <= 2; silent++) {
		struct sys s = begin("012", "12", "012", 2);
		d_rank_t   rank;

		s.v[silent].silent = true;
		assert_int_equal(plan(&s, &rank), POOL_SVC_REMOVE);
		assert_int_equal(rank, silent);
		s.v[silent] = (struct rdb_replica){.rank = silent, .votes = true, .behind = true}; /* It has just died. */
		assert_int_equal(plan(&s, &rank), POOL_SVC_REMOVE);
		assert_int_equal(rank, silent);
		pool_map_decref(s.map);
	}
}

/** Whatever the system is like, there are as many replicas as it can have, on as many nodes as possible. */
static void
check(const struct sys *s)
{
	uint32_t in[10] = {0}, free_on[10] = {0}, fit = 0, fit_ranks = 0, most = 0;

	for (d_rank_t r = 0; r < s->rank_nr; r++) {
		fit_ranks += !is_out(s, r);
		free_on[s->node_of[r]] += !is_out(s, r);
	}
	for (uint32_t i = 0; i < s->nr; i++) {
		if (is_out(s, s->v[i].rank))
			continue;
		fit++;
		in[s->node_of[s->v[i].rank]]++;
		most = MAX_OF(most, in[s->node_of[s->v[i].rank]]);
		free_on[s->node_of[s->v[i].rank]]--;
	}
	assert_true(fit >= pool_svc_replica_nr_on(s->redun_fac, fit_ranks) && fit <= pool_svc_replica_nr(s->redun_fac));
	assert_true(s->nr - fit <= 1);
	for (uint32_t n = 0; n < 10 && s->nr == fit && fit % 2 == 1; n++)
		assert_true(free_on[n] == 0 || in[n] + 2 > most);
}

static void
test_random(void **state)
{
	srandom(1);
	for (int run = 0; run < 20000; run++) {
		char       nodes[RANK_MAX + 1] = "", out[RANK_MAX + 1] = "", replicas[RANK_MAX + 1] = "", got[RANK_MAX + 1];
		uint32_t   nr = 1 + random() % 10, node_nr = 1 + random() % nr, out_nr = 0, rep_nr = 0, first = random() % nr;
		struct sys s;

		for (uint32_t i = 0; i < nr; i++) {
			uint32_t r = (first + i) % nr;

			nodes[i] = (char)('0' + random() % node_nr);
			if (random() % 4 == 0 && out_nr + 1 < nr)
				out[out_nr++] = (char)('0' + r);
			if (random() % 2 == 0 || i == 0)
				replicas[rep_nr++] = (char)('0' + r);
		}
		s = begin(nodes, out, replicas, random() % 5);
		settle(&s, got);
		check(&s);
		pool_map_decref(s.map);
	}
}

/** The next step of a service that keeps copies. @copies: their ranks, each followed by 'm' if it is the mirror. */
static void
expect_step(struct sys s, const char *copies, enum pool_svc_step step, d_rank_t rank)
{
	struct rdb_replica   v[RDB_REPLICA_NR_MAX];
	struct pool_svc_want want = {.map = s.map, .v = s.v, .nr = s.nr, .redun_fac = s.redun_fac, .self = s.leader};
	d_rank_t             got;

	want.copies = v;
	want.keeps_copies = want.may_mirror = true;
	for (; *copies != '\0'; copies++)
		if (*copies != 'm')
			v[want.copy_nr++] = (struct rdb_replica){.rank = *copies - '0', .filled = true, .mirror = copies[1] == 'm'};
	assert_int_equal(pool_svc_plan(&want, &got), step);
	if (rank != CRT_NO_RANK)
		assert_int_equal(got, rank);
	pool_map_decref(s.map);
}

static void
test_every_host_of_a_small_pool_gets_a_copy(void **state)
{
	expect_step(begin("0123", "", "012", 2), "", POOL_SVC_ADD_COPY, 3);
	expect_step(begin("0123", "", "012", 2), "3", POOL_SVC_DONE, CRT_NO_RANK);
	expect_step(begin("00112", "", "0", 0), "2", POOL_SVC_ADD_COPY, 4); /* engines of one host count once */
	expect_step(begin("00112", "", "0", 0), "24", POOL_SVC_DONE, CRT_NO_RANK);
	expect_step(begin("00", "", "0", 2), "", POOL_SVC_DONE, CRT_NO_RANK);
	expect_step(begin("012345", "", "01234", 2), "", POOL_SVC_DONE, CRT_NO_RANK);
	expect_step(begin("012345", "", "012", 1), "3", POOL_SVC_REMOVE, 3);
	expect_step(begin("0123", "3", "012", 2), "3", POOL_SVC_DONE, CRT_NO_RANK); /* its rank is only away */
	expect_step(begin("0123", "2", "012", 2), "3", POOL_SVC_ADD, 3);            /* the copy replaces a voter */
}

static void
test_only_two_hosts_have_a_mirror(void **state)
{
	expect_step(begin("01", "", "0", 2), "1", POOL_SVC_MIRROR, 1);
	expect_step(begin("01", "", "0", 2), "1m", POOL_SVC_DONE, CRT_NO_RANK);
	expect_step(begin("01", "", "0", 0), "1", POOL_SVC_DONE, CRT_NO_RANK);
	expect_step(begin("01", "1", "0", 2), "1", POOL_SVC_DONE, CRT_NO_RANK);
	expect_step(begin("01", "1", "0", 2), "1m", POOL_SVC_RELEASE, CRT_NO_RANK);
	expect_step(begin("01", "0", "0", 2), "1m", POOL_SVC_RELEASE, CRT_NO_RANK);
	expect_step(begin("012", "", "0", 2), "1m", POOL_SVC_RELEASE, CRT_NO_RANK);
}

/** The last rank was given up. */
static struct sys
shrunken(const char *nodes, const char *replicas)
{
	struct sys       s = begin(nodes, "", replicas, 2);
	struct pool_map *old = s.map;

	assert_int_equal(pool_map_set_status(old, &(uint32_t){s.rank_nr - 1}, 1, PO_COMP_ST_DOWN | PO_ST_GIVEN_UP, &s.map), 0);
	pool_map_decref(old);
	return s;
}

static void
test_a_removed_rank_does_not_vote(void **state)
{
	expect_step(begin("012", "2", "012", 2), "", POOL_SVC_DONE, CRT_NO_RANK); /* it is only away */
	expect_step(shrunken("012", "012"), "", POOL_SVC_REMOVE, 2);
	expect_step(shrunken("012", "01"), "", POOL_SVC_REMOVE, 1);
	expect_step(shrunken("012", "0"), "1", POOL_SVC_MIRROR, 1);
	expect_step(shrunken("01234", "01234"), "", POOL_SVC_REMOVE, 4);
	expect_step(shrunken("01234", "0123"), "", POOL_SVC_REMOVE, 1);
	expect_step(shrunken("01234", "023"), "1", POOL_SVC_DONE, CRT_NO_RANK);
}

static void
test_ten_fault_domains_survive_two_failures(void **state)
{
	const uint32_t nodes[] = {4, 4, 0, 1, 2, 3, 5, 6, 7, 8, 0, 9};

	assert_int_equal(pool_default_redun_fac(nodes, 2), 0);
	assert_int_equal(pool_default_redun_fac(nodes, 3), 1);
	assert_int_equal(pool_default_redun_fac(nodes, 11), 1); /* eleven ranks on nine nodes */
	assert_int_equal(pool_default_redun_fac(nodes, 12), 2);
	assert_int_equal(pool_default_redun_fac(NULL, 9), 1);
	assert_int_equal(pool_default_redun_fac(NULL, 10), 2);
	assert_int_equal(pool_svc_replica_nr_on(DAOS_PROP_PO_SVC_REDUN_FAC_DEFAULT, 10), 5);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_cases),
		cmocka_unit_test(test_not_down_to_two),
		cmocka_unit_test(test_lost_and_barred),
		cmocka_unit_test(test_faulty),
		cmocka_unit_test(test_silent),
		cmocka_unit_test(test_random),
		cmocka_unit_test(test_every_host_of_a_small_pool_gets_a_copy),
		cmocka_unit_test(test_only_two_hosts_have_a_mirror),
		cmocka_unit_test(test_a_removed_rank_does_not_vote),
		cmocka_unit_test(test_ten_fault_domains_survive_two_failures),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
