/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A logical clock that keeps leads, and its calendar, under a system time that is set back and forth. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#include "base/calendar.h"

#define NS     1000000000LL
#define SECOND (16 * 1000000000ULL)
#define DAY_S  86400LL

static struct calendar cal;
static struct hlc      hlc;
static uint64_t        former_epoch;
static int64_t         true_s, error_s; /* The former counts from the start of the epochs. */

static uint64_t
system_ns(void)
{
	return (HLC_START_UNIX_SEC + true_s + error_s) * NS;
}

static uint64_t
steady_ns(void)
{
	return true_s * NS;
}

static uint64_t
rounded(uint64_t epoch)
{
	return (epoch + SECOND / 2) / SECOND * SECOND;
}

/** Lets time pass, of which the stopwatch sees @measured_s, and returns the epoch. */
static uint64_t
pass(int64_t seconds, int64_t measured_s)
{
	struct calendar_reading reading = {.elapsed_ns = measured_s * NS, .is_exact = seconds == measured_s};
	struct calendar         copy;

	true_s += seconds;
	reading.epoch = rounded(hlc_get(&hlc));
	reading.former_epoch = former_epoch;
	reading.time_ns = system_ns();
	reading.lead_s = MAX_OF((int64_t)(reading.epoch / SECOND) - true_s - error_s, 0);
	reading.skipped = reading.epoch - cal.epoch - measured_s * SECOND;
	(void)calendar_add(&cal, &reading);
	assert_true(calendar_decode(&cal, calendar_bytes(&cal), &copy));
	calendar_decode_guess(&cal.guess, sizeof(cal.guess), &copy);
	cal = copy;
	return reading.epoch;
}

static uint64_t
run_with(int64_t new_error_s, int64_t seconds)
{
	error_s = new_error_s;
	pass(0, 0);
	return pass(seconds, seconds);
}

static void
begin(int64_t first_error_s)
{
	cal = (struct calendar){0};
	former_epoch = 0;
	true_s = 2000 * DAY_S;
	error_s = first_error_s;
	hlc_init(&hlc, system_ns);
	hlc_keep_leads(&hlc, steady_ns);
}

static void
a_corrected_clock_gives_all_epochs_their_true_times(void **state)
{
	static const int64_t errors_s[] = {7200, 40 * DAY_S, -7200, -1000 * DAY_S};

	for (size_t i = 0; i < ARRAY_NR(errors_s); i++) {
		uint64_t epochs[3], times[3], epoch;

		begin(0);
		for (int k = 0; k < 3; k++) {
			epochs[k] = run_with(k == 1 ? errors_s[i] : 0, 100) - 50 * SECOND;
			times[k] = (true_s - 50) * SECOND;
			assert_true(calendar_confirmed_ns(&cal) <= system_ns() - error_s * NS);
		}
		assert_int_equal(calendar_confirmed_ns(&cal), system_ns());
		for (int k = 0; k < 3; k++) {
			assert_int_equal(calendar_time_of(&cal, epochs[k]), times[k]);
			assert_true(calendar_epoch_of(&cal, times[k], &epoch));
			assert_int_equal(epoch, epochs[k]);
			assert_int_equal(calendar_epoch_before(&cal, true_s * SECOND - times[k]), epochs[k]);
		}
		assert_int_equal(hlc_is_leading(&hlc), errors_s[i] > 0);
	}
}

static void
downtime_is_confirmed_after_a_week(void **state)
{
	uint64_t before;

	begin(0);
	before = run_with(0, 100) - SECOND;
	pass(30 * DAY_S, 0);
	run_with(0, 6 * DAY_S);
	assert_int_equal(calendar_confirmed_ns(&cal), system_ns() - 30 * DAY_S * NS);
	run_with(0, DAY_S);
	assert_int_equal(calendar_confirmed_ns(&cal), system_ns());
	assert_int_equal(calendar_epoch_before(&cal, (7 * DAY_S + 1) * SECOND), before);
}

/** Each first step back looks as if the host had booted with a fast clock. */
static void
a_wrong_step_back_after_downtime_is_reversed(void **state)
{
	static const struct {
		int64_t boot_error_s, errors_s[3];
		int     boot_nr;
		bool    boots_slow;
	} rows[] = {
		{0, {-3600, 0, 0}, 1},   {0, {-3600, 0, 0}, 1, true}, {0, {-3600, 0, 0}, 2 * CALENDAR_RUN_MAX},
		{3600, {0, 3600, 0}, 1}, {3600, {0, 0, 0}, 1},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		uint64_t epochs[4], times[4];

		begin(0);
		for (int k = 0; k < rows[i].boot_nr; k++) {
			run_with(0, DAY_S);
			error_s = rows[i].boot_error_s;
			pass(DAY_S, 0);
		}
		for (int k = 0; k < 4; k++) {
			if (k == 1 && rows[i].boots_slow) {
				error_s = rows[i].errors_s[0];
				true_s += 60;
				hlc_init(&hlc, system_ns);
				hlc_keep_leads(&hlc, steady_ns);
				assert_int_equal(hlc_follow(&hlc, cal.epoch + SECOND), 0);
				pass(1, 0);
			}
			epochs[k] = run_with(k == 0 ? error_s : rows[i].errors_s[k - 1], 2 * DAY_S) - 50 * SECOND;
			times[k] = (true_s - 50) * SECOND;
		}
		for (int k = 0; k < 4; k++)
			assert_in_range(calendar_time_of(&cal, epochs[k]), times[k] - 2 * SECOND, times[k] + 2 * SECOND);
	}
}

static void
a_fast_clock_that_returns_is_doubted_anew(void **state)
{
	begin(0);
	run_with(0, 100);
	error_s = 400 * DAY_S;
	pass(60, 0);
	run_with(0, 6 * DAY_S);
	run_with(400 * DAY_S, 6 * DAY_S);
	assert_int_equal(calendar_confirmed_ns(&cal), system_ns() - error_s * NS);
}

static void
a_time_beyond_the_epochs_is_not_believed(void **state)
{
	for (int64_t first_error_s = 0; first_error_s <= 7200; first_error_s += 7200) {
		uint64_t meanwhile;

		begin(first_error_s);
		run_with(first_error_s, 100);
		run_with(0, 100);
		meanwhile = run_with(72 * 365 * DAY_S, 8 * DAY_S);
		assert_int_equal(calendar_confirmed_ns(&cal), system_ns() - error_s * NS);
		assert_int_equal(calendar_time_of(&cal, meanwhile), true_s * SECOND);
		run_with(0, 100);
		assert_int_equal(calendar_confirmed_ns(&cal), system_ns());
	}
}

static void
a_step_back_is_in_doubt_too(void **state)
{
	static const int64_t errors_s[] = {-7200, -1100 * DAY_S, -55 * 365 * DAY_S};

	for (size_t i = 0; i < ARRAY_NR(errors_s); i++) {
		uint64_t before, now;

		begin(0);
		before = run_with(0, 100) - SECOND;
		now = run_with(errors_s[i], 6 * DAY_S);
		assert_int_equal(calendar_latest_time_of(&cal, now), true_s * SECOND);
		assert_int_equal(calendar_latest_time_of(&cal, before), before);
		if (i == 0)
			calendar_confirm(&cal);
		else
			now = run_with(errors_s[i], DAY_S);
		assert_int_equal(calendar_latest_time_of(&cal, now), calendar_time_of(&cal, now));
	}
	begin(0);
	run_with(0, 100);
	run_with(7200, 100);
	run_with(0, 100);
	assert_int_equal(calendar_latest_time_of(&cal, cal.epoch), true_s * SECOND);
	run_with(3650 * DAY_S, 100);
	run_with(-10, 100); /* The correction goes a little too far. */
	assert_int_equal(calendar_latest_time_of(&cal, cal.epoch), true_s * SECOND);
}

static void
a_time_that_was_shown_twice_names_no_moment(void **state)
{
	uint64_t twice, epoch;

	begin(600);
	twice = run_with(600, 100) - 50 * SECOND;
	run_with(0, 1000);
	pass(60, 0);
	assert_false(calendar_epoch_of(&cal, twice, &epoch));
	assert_true(calendar_epoch_of(&cal, twice + 100 * SECOND, &epoch));
	assert_int_equal(epoch, twice + 700 * SECOND);
}

static void
a_lead_from_an_earlier_release_is_translated(void **state)
{
	uint64_t now, epoch;

	begin(7200);
	former_epoch = (true_s + 7200 - 60) * SECOND;
	now = run_with(0, 100);
	assert_int_equal(calendar_time_of(&cal, former_epoch), (true_s - 160) * SECOND);
	assert_int_equal(calendar_time_of(&cal, (true_s - 200) * SECOND), (true_s - 200) * SECOND);
	assert_int_equal(calendar_time_of(&cal, now), true_s * SECOND);
	assert_true(calendar_epoch_of(&cal, (true_s - 99) * SECOND, &epoch));
	assert_int_equal(epoch, now - 99 * SECOND);
	assert_false(calendar_epoch_of(&cal, (true_s - 101) * SECOND, &epoch));
	run_with(7200, 100);
	assert_int_equal(calendar_confirmed_ns(&cal), system_ns() - 7200 * NS);
}

static void
a_wrong_clock_at_the_upgrade_is_doubted_and_corrected(void **state)
{
	for (int64_t wrong_s = -400 * DAY_S; wrong_s <= 400 * DAY_S; wrong_s += 800 * DAY_S) {
		uint64_t meanwhile, epoch;

		begin(0);
		former_epoch = (true_s - 60) * SECOND;
		meanwhile = run_with(wrong_s, 100) - SECOND;
		assert_true(calendar_confirmed_ns(&cal) <= system_ns() - wrong_s * NS);
		run_with(0, 100);
		assert_int_equal(calendar_time_of(&cal, meanwhile), (true_s - 101) * SECOND);
		assert_int_equal(calendar_time_of(&cal, former_epoch), former_epoch);
		assert_true(calendar_epoch_of(&cal, former_epoch, &epoch));
		assert_int_equal(epoch, former_epoch);
	}
}

static void
a_fast_clock_at_the_upgrade_makes_no_epoch_older(void **state)
{
	const uint64_t month = 30 * DAY_S * SECOND;

	begin(400 * DAY_S);
	run_with(400 * DAY_S, DAY_S);
	assert_int_equal(calendar_epoch_before(&cal, month), 0);
	run_with(0, 7 * DAY_S);
	assert_int_equal(calendar_epoch_before(&cal, month), true_s * SECOND - month);
}

static void
many_restarts_make_no_epoch_older(void **state)
{
	static uint64_t epochs[1000];
	const size_t    nr = ARRAY_NR(epochs);

	begin(0);
	for (size_t i = 0; i < nr; i++) {
		pass(DAY_S, 0);
		epochs[i] = run_with(0, 3600) - SECOND;
	}
	for (size_t age = 0; age < nr; age++)
		assert_in_range(calendar_epoch_before(&cal, (age * 3600 + 1) * SECOND),
				age < nr / 2 ? epochs[nr - 1 - age - age / 8] : 0, epochs[nr - 1 - age]);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_corrected_clock_gives_all_epochs_their_true_times),
		cmocka_unit_test(downtime_is_confirmed_after_a_week),
		cmocka_unit_test(a_wrong_step_back_after_downtime_is_reversed),
		cmocka_unit_test(a_fast_clock_that_returns_is_doubted_anew),
		cmocka_unit_test(a_time_beyond_the_epochs_is_not_believed),
		cmocka_unit_test(a_step_back_is_in_doubt_too),
		cmocka_unit_test(a_time_that_was_shown_twice_names_no_moment),
		cmocka_unit_test(a_lead_from_an_earlier_release_is_translated),
		cmocka_unit_test(a_wrong_clock_at_the_upgrade_is_doubted_and_corrected),
		cmocka_unit_test(a_fast_clock_at_the_upgrade_makes_no_epoch_older),
		cmocka_unit_test(many_restarts_make_no_epoch_older),
	};

	return cmocka_run_group_tests_name("base/calendar", tests, NULL, NULL);
}
