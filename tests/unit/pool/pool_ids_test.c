/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** When the service lets targets forget the IDs that failures have left behind: rebuild_forget.c. */
#include "svc_world.h"

#include "base/log.h"
#include "platform/platform.h"

static void (*scenario)(void);
static bool is_old; /* The engines run release 3480b63. */

static void
run_when_settled(void)
{
	for (uint32_t i = 0; i < sw.rank_nr; i++)
		sw.ranks[i].is_old = is_old;
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(pool_record_has(sw.svc, POOL_RECORD_WITNESSED), !is_old);
	scenario();
}

/** Runs @fn with the engines of either release. */
static void
run(uint32_t rank_nr, uint32_t rf, void (*fn)(void))
{
	scenario = fn;
	for (int old = 0; old <= 1; old++) {
		is_old = old;
		sw_run(rank_nr, rf, run_when_settled);
	}
}

/** Old ids go when all are back, and not before what anybody has prepared. */
static void
run_forget(void)
{
	sw.ranks[0].old = 500;
	sw.ranks[2].prepared = 300;
	sw_rank_down(1);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(sw.ranks[0].forgot, 0);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	for (d_rank_t rank = 0; rank < 3; rank++)
		assert_int_equal(sw.ranks[rank].forgot, 300);

	sw.ranks[2].prepared = 0;
	sw.ranks[2].refuses = POOL_OPC(POOL_TGT_IDS); /* an engine of an earlier release */
	sw.ranks[2].refuse_rc = -DER_UNREG;
	sw_step_over();
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(sw.ranks[0].forgot, 300);
	sw.ranks[2].refuses = 0;
	sw_step_over();
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(sw.ranks[0].forgot, 500);
}

static void
test_forget(void **state)
{
	run(3, 1, run_forget);
}

MAY_YIELD static void
assert_ids_after_new_term(uint64_t released, uint64_t forgot)
{
	sw_step_over();
	ult_sleep_ns(60 * NSEC_PER_SEC);
	for (d_rank_t rank = 0; rank < 3; rank++) {
		assert_int_equal(sw.ranks[rank].released, released);
		assert_int_equal(sw.ranks[rank].forgot, forgot);
	}
}

static void
run_release(void)
{
	sw.ranks[0].changed = 900;
	sw.ranks[1].changed = 800;
	assert_ids_after_new_term(0, 0); /* Rank 2 runs an earlier release, and would forget what a client may ask for. */
	sw.ranks[2].changed = 850;
	sw.ranks[1].prepared = 700;
	assert_ids_after_new_term(700, 0);
	sw.ranks[1].prepared = 0;
	sw.ranks[0].old = 500;
	assert_ids_after_new_term(800, 500);
	sw.ranks[0].old = 5000; /* One clock that was ahead must not release the IDs of future writes. */
	assert_ids_after_new_term(800, 5000);

	sw.ranks[1].changed = 900;
	sw.ranks[2].refuses = POOL_OPC(POOL_TGT_IDS); /* It waits for a slow write. */
	sw.ranks[2].refuse_rc = -DER_TIMEDOUT;
	sw_step_over();
	ult_sleep_ns(2 * NSEC_PER_SEC);
	assert_int_equal(sw.ranks[0].released, 800);
	sw.ranks[2].refuses = 0;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(sw.ranks[0].released, 850);
}

static void
test_release(void **state)
{
	run(3, 1, run_release);
}

MAY_YIELD static void
map_change(uint32_t what, d_rank_t rank)
{
	d_rank_list_t             ranks = {.rl_ranks = sw_keep(&rank, sizeof(rank)), .rl_nr = 1};
	struct pool_map_change_in in = {.change = what, .ranks = sw_keep(&ranks, sizeof(ranks))};

	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), 0);
}

/** Returns what rank 0 has released after @rank has been drained, at a time that the clocks call @changed. */
MAY_YIELD static uint64_t
released_after_drain(d_rank_t rank, uint64_t changed)
{
	for (d_rank_t r = 0; r < 5; r++)
		sw.ranks[r].changed = changed;
	map_change(POOL_MAP_DRAIN, rank);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	return sw.ranks[0].released;
}

static void
run_release_after_drains(void)
{
	assert_int_equal(released_after_drain(4, 100), 100);
	sw_rank_down(3); /* It may return with a prepared part of an unreplicated object, and ask for the outcome. */
	map_change(POOL_MAP_EXCLUDE, 3);
	assert_int_equal(released_after_drain(2, 200), 100);
}

static void
test_release_after_drains(void **state)
{
	run(5, 1, run_release_after_drains);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_forget),
		cmocka_unit_test(test_release),
		cmocka_unit_test(test_release_after_drains),
	};

	return cmocka_run_group_tests_name("pool/ids", tests, NULL, NULL);
}
