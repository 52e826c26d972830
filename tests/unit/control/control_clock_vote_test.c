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
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct clock_state  clock = {.system_ns = rows[i].system_ns, .wait_until_ns = 1, .earliest_ns = RIGHT - 1};
		struct clock_ballot peer = {.wall_ns = rows[i].peer_wall_ns, .system_ns = rows[i].peer_system_ns, .kept_ns = 1};

		clock_vote(&clock, &(struct clock_poll){0, rows[i].wall_ns, rows[i].asked_nr, rows[i].nr, {peer, peer}});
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

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_poll_gives_its_time),
		cmocka_unit_test(a_step_forward_must_last),
	};

	return cmocka_run_group_tests_name("control/clock_vote", tests, NULL, NULL);
}
