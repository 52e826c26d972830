/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which jobs go to other xstreams, and to which. */
#include "ult_util.h"

#include <sched.h>
#include <stdatomic.h>

#define LONG_BYTES ULT_LEND_BYTES_MIN

static struct ult_xs *crew[3]; /**< the lender, and two others */
static atomic_bool    held, released;

static int
where(void *arg)
{
	int idx = 0;

	while (crew[idx] != ult_xs_self())
		idx++;
	return idx;
}

static void
crew_begin(void)
{
	crew[0] = ult_xs_self();
	for (size_t i = 1; i < ARRAY_NR(crew); i++)
		assert_int_equal(ult_xs_create(&(struct ult_xs_attr){.name = "other", .core = -1}, NULL, NULL, &crew[i]), 0);
	ult_crew_join(crew, ARRAY_NR(crew));
}

static void
crew_end(void)
{
	for (size_t i = 1; i < ARRAY_NR(crew); i++)
		ult_xs_stop(crew[i]);
}

static void
nothing(void *arg)
{
}

/** Where a job runs while another ULT is ready. */
static int
lend_when_busy(uint64_t bytes)
{
	struct ult *other;
	int         idx;

	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, nothing, NULL, 0, &other), 0);
	idx = ult_lend(bytes, where, NULL);
	ult_join(other);
	return idx;
}

static void
choice_main(void *arg)
{
	crew[0] = ult_xs_self();
	assert_int_equal(lend_when_busy(LONG_BYTES), 0); /* without a crew */
	crew_begin();
	while (lend_when_busy(LONG_BYTES) == 0) /* until the others have found out that they are idle */
		sched_yield();
	for (int i = 0; i < 100; i++)
		assert_int_equal(lend_when_busy(LONG_BYTES - 1), 0);
	for (uint64_t before = 0, nr = 0; nr < 10; nr++) {
		struct ult_xs_stats stats;

		ult_xs_get_stats(crew[0], &stats);
		for (before = stats.block_nr; stats.block_nr == before; ult_xs_get_stats(crew[0], &stats))
			ult_sleep_ns(200000); /* what is tested is what it does after it was idle */
		assert_int_equal(ult_lend(LONG_BYTES, where, NULL), 0);
	}
	crew_end();
}

static void
test_only_long_jobs_of_a_busy_xstream_go(void **state)
{
	run(choice_main, NULL);
}

static void
hold(void *arg)
{
	atomic_store(&held, true);
	while (!atomic_load(&released))
		sched_yield();
}

static void
held_main(void *arg)
{
	struct ult_xs_stats stats;

	crew_begin();
	assert_int_equal(ult_create(crew[1], ULT_POOL_GENERIC, hold, NULL, 0, NULL), 0);
	while (!atomic_load(&held))
		sched_yield();
	for (int nr = 0; nr < 100; sched_yield())
		nr += lend_when_busy(LONG_BYTES) == 2; /* one that went to the other would never end */
	ult_xs_get_stats(crew[2], &stats);
	assert_int_equal(stats.borrowed_nr, 100);
	atomic_store(&released, true);
	crew_end();
}

static void
test_none_goes_to_a_busy_one(void **state)
{
	run(held_main, NULL);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_only_long_jobs_of_a_busy_xstream_go),
		cmocka_unit_test(test_none_goes_to_a_busy_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
