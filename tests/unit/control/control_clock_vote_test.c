/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules by which a host finds the system time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#include "control/server/host/clock_vote.h"

#define RIGHT ((int64_t)(1800000000 * NSEC_PER_SEC))
#define FAST  (RIGHT + (int64_t)(7200 * NSEC_PER_SEC))
#define SLOW  (RIGHT - (int64_t)(7200 * NSEC_PER_SEC))
#define YEAR  ((int64_t)(365 * 86400 * NSEC_PER_SEC))
#define DOOM  (RIGHT + 28 * YEAR) /* 2055 */

static void
each_poll_gives_its_time(void **state)
{
	static const struct {
		const char *what;
		int64_t     wanted_ns, system_ns, wall_ns;
		uint32_t    asked_nr, nr;
		int64_t     peer_wall_ns, peer_system_ns;
	} rows[] = {
		{"the only host boots", FAST, 0, FAST, 0, 0, 0, 0},
		{"the only host is set back", RIGHT, FAST, RIGHT, 0, 0, 0, 0},
		{"one of three boots wrong", RIGHT, 0, FAST, 2, 2, RIGHT, 0},
		{"it boots first", 0, 0, FAST, 2, 0, 0, 0},
		{"it hears one that boots", 0, 0, FAST, 2, 1, RIGHT, 0},
		{"it jumps while it is cut off", RIGHT, RIGHT, SLOW, 2, 0, 0, 0},
		{"it was alone, and is outvoted", RIGHT, SLOW, SLOW, 2, 2, RIGHT, RIGHT},
		{"one of two boots wrong", RIGHT, 0, SLOW, 1, 1, RIGHT, RIGHT},
		{"the other of two jumps", RIGHT, RIGHT, RIGHT, 1, 1, FAST, RIGHT},
		{"two boot, and this one is fast", RIGHT, 0, FAST, 1, 1, RIGHT, 0},
		{"two boot, and this one is slow", RIGHT, 0, SLOW, 1, 1, RIGHT, 0},
		{"two boot, and the other is slow", RIGHT, 0, RIGHT, 1, 1, SLOW, 0},
		{"the only host was off for ten years", RIGHT + 10 * YEAR, 0, RIGHT + 10 * YEAR, 0, 0, 0, 0},
		{"it boots in 2055", RIGHT - 1, 0, DOOM, 0, 0, 0, 0},
		{"it boots in 2099", RIGHT - 1, 0, RIGHT + 72 * YEAR, 0, 0, 0, 0},
		{"three boot in 2055", RIGHT - 1, 0, DOOM, 2, 2, DOOM, 0},
		{"one of them runs already", RIGHT, 0, DOOM, 2, 2, DOOM, RIGHT},
		{"two boot, in 1970 and in 2055", YEAR / 2, 0, YEAR / 2, 1, 1, DOOM, 0},
		{"the others do run in 2055", DOOM, 0, DOOM, 2, 2, DOOM, DOOM},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct clock_state  clock = {.system_ns = rows[i].system_ns, .wait_until_ns = 1, .earliest_ns = RIGHT - 1};
		struct clock_ballot peer = {.wall_ns = rows[i].peer_wall_ns, .system_ns = rows[i].peer_system_ns, .kept_ns = 1};
		struct clock_ballot peers[] = {peer, peer};

		clock_vote(&clock, &(struct clock_poll){0, rows[i].wall_ns, rows[i].asked_nr, rows[i].nr, peers});
		if (clock.system_ns != rows[i].wanted_ns)
			fail_msg("%s", rows[i].what);
	}
}

static void
a_step_forward_must_last(void **state)
{
	struct clock_state clock = {.system_ns = RIGHT};

	clock_vote(&clock, &(struct clock_poll){.now_ns = 1, .wall_ns = FAST});
	clock_vote(&clock, &(struct clock_poll){.now_ns = 2, .wall_ns = RIGHT});
	clock_vote(&clock, &(struct clock_poll){.now_ns = 2 * CLOCK_HOLD_NS, .wall_ns = FAST});
	assert_int_equal(clock.system_ns, RIGHT);
	clock_vote(&clock, &(struct clock_poll){.now_ns = 3 * CLOCK_HOLD_NS, .wall_ns = FAST});
	assert_int_equal(clock.system_ns, FAST);
}

static int64_t
after_the_hold(struct clock_state *clock, int64_t wall_ns)
{
	clock_vote(clock, &(struct clock_poll){.now_ns = 1, .wall_ns = wall_ns});
	clock_vote(clock, &(struct clock_poll){.now_ns = 2 * CLOCK_HOLD_NS, .wall_ns = wall_ns});
	return clock->system_ns;
}

static void
no_step_uses_up_the_epochs(void **state)
{
	struct clock_state clock = {.system_ns = RIGHT};

	assert_int_equal(after_the_hold(&clock, DOOM), RIGHT);
	assert_false(clock.is_confirmed);
	assert_int_equal(after_the_hold(&(struct clock_state){.system_ns = 1}, RIGHT), RIGHT); /* It began in 1970. */
	assert_int_equal(after_the_hold(&(struct clock_state){.system_ns = 1}, DOOM), 1);
	assert_int_equal(after_the_hold(&(struct clock_state){0}, DOOM), DOOM); /* Its last run is not known. */
}

/** Five of the eight hosts of the sample are wrong, and the twelve others are right. */
static void
a_sample_sets_no_time(void **state)
{
	for (int runs = 0; runs <= 1; runs++) {
		struct clock_state  clock = {.system_ns = runs ? RIGHT : 0};
		struct clock_ballot peers[20];
		struct clock_poll   sample = {1, RIGHT, 8, 8, peers, .is_sample = true}, all = {1, RIGHT, 20, 20, peers};

		for (size_t i = 0; i < ARRAY_NR(peers); i++)
			peers[i] = (struct clock_ballot){.wall_ns = i < 5 ? SLOW : RIGHT, .system_ns = clock.system_ns};
		assert_false(clock_vote(&clock, &sample));
		assert_int_equal(clock.system_ns, runs ? RIGHT : 0);
		assert_true(clock_vote(&clock, &all));
		assert_int_equal(clock.system_ns, RIGHT);
		sample.peers += 5;
		assert_true(clock_vote(&clock, &sample));
		/* A host that boots into a running system need not ask all. */
		assert_int_equal(clock_vote(&(struct clock_state){0}, &sample), runs);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_poll_gives_its_time),
		cmocka_unit_test(a_step_forward_must_last),
		cmocka_unit_test(no_step_uses_up_the_epochs),
		cmocka_unit_test(a_sample_sets_no_time),
	};

	return cmocka_run_group_tests_name("control/clock_vote", tests, NULL, NULL);
}
