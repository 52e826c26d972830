/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How many pieces are copied in ten seconds beside different users. The clock is a fake one, so the counts are exact. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <cmocka.h>
#include "jumptime.h"
#include "object/server/obj_pace.h"
#include "platform/platform.h"
#include "ult/ult.h"

#define PIECE_NS  (2 * NSEC_PER_MSEC)
#define RUN_NS    (10 * NSEC_PER_SEC)
#define COPIER_NR 8u
#define UNLIMITED (COPIER_NR * RUN_NS / PIECE_NS)

static struct obj_pace pace;

struct scenario {
	uint64_t request_ns, gap_ns; /**< of one user; a request of 0: there is no user */
	uint64_t user_until_ns;      /**< 0: to the end */
	/* The results. */
	uint32_t piece_nr, flight_nr_max;
	uint32_t request_nr, disturbed_nr; /**< the latter have arrived while a piece was in flight */
	uint64_t wait_ns_max;
};

MAY_YIELD static void
copier_ult(void *arg)
{
	struct scenario *s = arg;

	while (plat_now_ns() < RUN_NS) {
		uint64_t asked_ns = plat_now_ns(), begun_ns = obj_pace_begin(&pace);

		s->wait_ns_max = MAX_OF(s->wait_ns_max, begun_ns - asked_ns);
		s->flight_nr_max = MAX_OF(s->flight_nr_max, pace.copy_nr);
		ult_sleep_ns(PIECE_NS);
		obj_pace_end(&pace, begun_ns);
		s->piece_nr++;
	}
}

MAY_YIELD static void
scenario_ult(void *arg)
{
	struct scenario *s = arg;
	struct ult      *copiers[COPIER_NR];

	obj_pace_init(&pace);
	ult_sleep_ns(1);
	for (uint32_t i = 0; i < COPIER_NR; i++)
		assert_int_equal(ult_create(NULL, ULT_POOL_IO, copier_ult, s, 0, &copiers[i]), 0);
	while (s->request_ns != 0 && plat_now_ns() < (s->user_until_ns != 0 ? s->user_until_ns : RUN_NS)) {
		uint64_t begun_ns = plat_now_ns();

		obj_pace_user(&pace, begun_ns);
		s->request_nr++;
		s->disturbed_nr += pace.copy_nr > 0;
		ult_sleep_ns(s->request_ns);
		obj_pace_served(&pace, begun_ns);
		ult_sleep_ns(s->gap_ns);
	}
	for (uint32_t i = 0; i < COPIER_NR; i++)
		ult_join(copiers[i]);
	assert_int_equal(pace.copy_nr, 0);
}

static struct scenario
run_scenario(struct scenario s)
{
	struct ult_xs_attr xs = {.name = "test", .core = -1, .spin_ns_max = 1};

	jumptime_start();
	assert_int_equal(ult_xs_run(&xs, scenario_ult, &s), 0);
	print_message("%u pieces, %u of %u requests disturbed\n", s.piece_nr, s.disturbed_nr, s.request_nr);
	return s;
}

static void
without_users_there_is_no_limit(void **state)
{
	struct scenario s = run_scenario((struct scenario){0});

	assert_in_range(s.piece_nr, UNLIMITED * 99 / 100, UNLIMITED);
	assert_true(s.wait_ns_max < NSEC_PER_USEC); /* Reading the fake clock advances it a little. */
}

/** Thirty requests a second. */
static void
light_traffic_costs_little(void **state)
{
	struct scenario s = run_scenario((struct scenario){.request_ns = NSEC_PER_MSEC, .gap_ns = 32 * NSEC_PER_MSEC});

	assert_in_range(s.piece_nr, UNLIMITED * 85 / 100, UNLIMITED);
	assert_int_equal(s.flight_nr_max, COPIER_NR);
}

/** A load of a quarter leaves half of the time to copying, with five pieces in flight. */
static void
the_share_follows_the_load(void **state)
{
	struct scenario s = run_scenario((struct scenario){.request_ns = 300 * NSEC_PER_USEC, .gap_ns = 900 * NSEC_PER_USEC});

	assert_in_range(s.disturbed_nr, s.request_nr * 45 / 100, s.request_nr * 55 / 100);
	assert_in_range(s.piece_nr, UNLIMITED / 5, UNLIMITED / 3);
}

static void
busy_users_keep_most_of_the_time(void **state)
{
	struct scenario s = run_scenario((struct scenario){.request_ns = 300 * NSEC_PER_USEC, .gap_ns = 10 * NSEC_PER_USEC});

	assert_in_range(s.disturbed_nr, s.request_nr * 9 / 100, s.request_nr * 13 / 100);
	assert_true(s.wait_ns_max <= 2 * NSEC_PER_SEC + NSEC_PER_MSEC);
}

static void
copying_speeds_up_when_users_leave(void **state)
{
	struct scenario s = run_scenario((struct scenario){.request_ns = NSEC_PER_MSEC, .gap_ns = 1, .user_until_ns = RUN_NS / 2});

	assert_in_range(s.piece_nr, UNLIMITED * 48 / 100, UNLIMITED * 55 / 100);
}

/** The user's requests wait 90 ms for another target. */
static void
waiting_requests_are_little_load(void **state)
{
	struct scenario s = run_scenario((struct scenario){.request_ns = 90 * NSEC_PER_MSEC, .gap_ns = 1});

	assert_in_range(s.piece_nr, UNLIMITED / 2, UNLIMITED);
}

static void
share_is_checked(void **state)
{
	const struct {
		const char *text;
		uint32_t    pct;
	} cases[] = {{"100", 100}, {"1", 1}, {"35", 35}, {"0", 10}, {"101", 10}, {"", 10}, {"half", 10}, {"30%", 10}, {"-5", 10}};

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		setenv("DAOS_REBUILD_SHARE", cases[i].text, 1);
		obj_pace_init(&pace);
		assert_int_equal(pace.share_pct, cases[i].pct);
	}
	unsetenv("DAOS_REBUILD_SHARE");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_users_there_is_no_limit),
		cmocka_unit_test(light_traffic_costs_little),
		cmocka_unit_test(the_share_follows_the_load),
		cmocka_unit_test(busy_users_keep_most_of_the_time),
		cmocka_unit_test(copying_speeds_up_when_users_leave),
		cmocka_unit_test(waiting_requests_are_little_load),
		cmocka_unit_test(share_is_checked),
	};

	unsetenv("DAOS_REBUILD_SHARE");
	return cmocka_run_group_tests_name("object/pace", tests, NULL, NULL);
}
