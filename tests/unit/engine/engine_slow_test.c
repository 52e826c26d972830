/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** When a device counts as slow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "engine/engine_slow.h"

#define DEV_NR     4
#define REQUEST_NR 7

/** Runs @period_nr periods in which each device takes so long for a request; 0: it is idle. Returns the changes of verdict. */
static uint32_t
run_periods(struct slow_dev *devs, const uint32_t *mean_ms, uint32_t period_nr)
{
	uint32_t change_nr = 0;

	while (period_nr-- > 0) {
		for (uint32_t i = 0; i < DEV_NR; i++) {
			struct bio_latency now = devs[i].seen;

			now.request_nr += mean_ms[i] == 0 ? 0 : REQUEST_NR;
			now.sum_ns += REQUEST_NR * NSEC_PER_MSEC * mean_ms[i];
			slow_dev_sample(&devs[i], now);
		}
		for (uint32_t i = 0; i < DEV_NR; i++)
			change_nr += slow_dev_judge(&devs[i], slow_dev_peers_ns(devs, DEV_NR, i));
	}
	return change_nr;
}

static void
devices_are_compared_with_their_peers(void **state)
{
	static const struct {
		uint32_t mean_ms[DEV_NR], roles[DEV_NR];
		uint32_t slow; /**< a bit for each device */
	} rows[] = {
		{{1, 1, 1, 1}, {0}, 0},
		{{90, 1, 1, 1}, {0}, 0},
		{{100, 1, 1, 1}, {0}, 1},
		{{300, 40, 50, 1}, {0}, 0},
		{{3000, 2000, 1, 1}, {0}, 3},
		{{3000, 3000, 3000, 3000}, {0}, 0},
		{{900, 0, 0, 0}, {0}, 0},
		{{1000, 0, 0, 0}, {0}, 1},
		{{200, 150, 1, 1}, {BIO_ROLE_DATA, BIO_ROLE_DATA, BIO_ROLE_WAL, BIO_ROLE_WAL}, 0},
	};

	for (size_t row = 0; row < ARRAY_NR(rows); row++) {
		struct slow_dev devs[DEV_NR] = {0};

		for (uint32_t i = 0; i < DEV_NR; i++)
			devs[i].roles = rows[row].roles[i];
		assert_int_equal(run_periods(devs, rows[row].mean_ms, 3 * SLOW_PERIOD_NR), __builtin_popcount(rows[row].slow));
		for (uint32_t i = 0; i < DEV_NR; i++)
			assert_int_equal(devs[i].slow, rows[row].slow >> i & 1);
	}
}

static void
only_lasting_changes_count(void **state)
{
	static const uint32_t fast[DEV_NR] = {1, 1}, slow[DEV_NR] = {500, 1}, near[DEV_NR] = {90, 1}, alone[DEV_NR] = {500};
	static const uint32_t idle[DEV_NR] = {0};
	struct slow_dev       devs[DEV_NR] = {0};

	assert_int_equal(run_periods(devs, slow, SLOW_PERIOD_NR - 1) + run_periods(devs, fast, 1), 0);
	assert_int_equal(run_periods(devs, slow, SLOW_PERIOD_NR - 1) + run_periods(devs, idle, 100), 0);
	assert_int_equal(run_periods(devs, slow, 1), 1);
	assert_int_equal(run_periods(devs, near, 100) + run_periods(devs, alone, 100), 0);
	assert_int_equal(run_periods(devs, fast, SLOW_PERIOD_NR), 1);
	assert_int_equal(run_periods(devs, slow, SLOW_PERIOD_NR), 1);
	slow_dev_sample(&devs[0], (struct bio_latency){1, NSEC_PER_MSEC}); /* it was replaced */
	assert_false(devs[0].slow);
	assert_int_equal(devs[0].mean_ns, NSEC_PER_MSEC);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(devices_are_compared_with_their_peers),
		cmocka_unit_test(only_lasting_changes_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
