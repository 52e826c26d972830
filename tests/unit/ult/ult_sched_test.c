/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Xstreams that are given another scheduler. */
#include "ult_util.h"

#include <daos_errno.h>
#include "ult/ult_sched.h"

static struct trace trace;

struct counts {
	int      init_rc;
	uint32_t init_nr, run_nr, fini_nr;
};

static int
counting_init(void *arg)
{
	struct counts *counts = arg;

	counts->init_nr++;
	return counts->init_rc;
}

static void
counting_fini(void *arg)
{
	((struct counts *)arg)->fini_nr++;
}

/** The opposite of the built-in order: the last pool first, and in it the ULT that became ready last. */
MAY_YIELD static void
run_newest(void *arg)
{
	int pool = ULT_POOL_NR - 1;

	((struct counts *)arg)->run_nr++;
	assert_null(ult_self());
	while (ult_sched_ready_nr(pool) == 0)
		pool--;
	ult_sched_run_one(pool, ult_sched_ready_nr(pool) - 1);
}

static const struct ult_sched newest_first = {.init = counting_init, .run = run_newest, .fini = counting_fini};

static void
add_letter(void *arg)
{
	trace_add(&trace, *(char *)arg);
}

/** The join of 'a' would make the built-in scheduler run it at once. */
MAY_YIELD static void
expect_order(const char *order)
{
	static const enum ult_pool pools[] = {ULT_POOL_GENERIC, ULT_POOL_GENERIC, ULT_POOL_GENERIC, ULT_POOL_NET};
	struct ult                *ults[ARRAY_NR(pools)];

	memset(&trace, 0, sizeof(trace));
	for (uintptr_t i = 0; i < ARRAY_NR(pools); i++)
		assert_int_equal(ult_create(NULL, pools[i], add_letter, (void *)&"abcdefgh"[i], 0, &ults[i]), 0);
	for (size_t i = 0; i < ARRAY_NR(pools); i++)
		ult_join(ults[i]);
	assert_string_equal(trace.text, order);
}

MAY_YIELD static void
order_main(void *arg)
{
	struct counts first = {0}, second = {0};

	expect_order("dabc");
	assert_int_equal(ult_sched_set(&newest_first, &first), 0);
	assert_true(first.init_nr == 1 && first.run_nr == 1);
	expect_order("cbad");
	assert_int_equal(ult_sched_set(&newest_first, &second), 0);
	assert_true(first.fini_nr == 1 && second.fini_nr == 0);
	expect_order("cbad");
	assert_int_equal(ult_sched_set(NULL, NULL), 0);
	assert_int_equal(second.fini_nr, 1);
	expect_order("dabc");
}

static void
test_it_decides_the_order(void **state)
{
	run(order_main, NULL);
}

static int
return_seven(void *arg)
{
	return 7;
}

MAY_YIELD static void
waiting_main(void *counts)
{
	struct ult_xs_stats before, after;
	uint32_t            run_nr;

	assert_int_equal(ult_sched_set(&newest_first, counts), 0);
	ult_xs_get_stats(ult_xs_self(), &before);
	run_nr = ((struct counts *)counts)->run_nr;
	ult_sleep_ns(1000000);
	assert_int_equal(((struct counts *)counts)->run_nr, run_nr + 1); /* it is not called while nothing is ready */
	assert_int_equal(ult_offload(return_seven, NULL), 7);
	ult_yield();
	ult_xs_get_stats(ult_xs_self(), &after);
	assert_true(after.switch_nr >= before.switch_nr + 2);
	assert_true(after.run_ns[ULT_POOL_GENERIC] > before.run_ns[ULT_POOL_GENERIC]);
}

static void
test_timers_threads_and_accounts_work(void **state)
{
	struct ult_xs_attr attr = {.name = "other", .core = -1, .accounts = true};
	struct counts      counts = {0};

	assert_int_equal(ult_xs_run(&attr, waiting_main, &counts), 0);
	assert_int_equal(counts.fini_nr, 1); /* at the end of the xstream */
}

MAY_YIELD static void
second_setter(void *arg)
{
	assert_int_equal(ult_sched_set(NULL, NULL), -DER_BUSY);
}

MAY_YIELD static void
refusals_main(void *arg)
{
	struct counts failing = {.init_rc = -DER_NOMEM};
	struct ult   *other;

	assert_int_equal(ult_sched_set(&(struct ult_sched){0}, NULL), -DER_INVAL);
	assert_int_equal(ult_sched_set(&newest_first, &failing), -DER_NOMEM);
	expect_order("dabc");
	assert_true(failing.run_nr == 0 && failing.fini_nr == 0);
	assert_int_equal(ult_sched_set(NULL, NULL), 0); /* begins a new turn, in which both of the next calls are made */
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, second_setter, NULL, 0, &other), 0);
	assert_int_equal(ult_sched_set(NULL, NULL), 0);
	ult_join(other);
}

static void
test_refusals(void **state)
{
	assert_int_equal(ult_sched_set(NULL, NULL), -DER_INVAL);
	run(refusals_main, NULL);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_it_decides_the_order),
		cmocka_unit_test(test_timers_threads_and_accounts_work),
		cmocka_unit_test(test_refusals),
	};

	return cmocka_run_group_tests_name("ult/sched", tests, NULL, NULL);
}
