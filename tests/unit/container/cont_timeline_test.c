/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The schedule of a history over many days, and the checks of a stored timeline. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#include "container/cont_timeline.h"

#define SECOND 16000000000ULL
#define HOUR   (3600 * SECOND)
#define DAY    (24 * HOUR)

/** In between, targets must keep all that a client could name before. */
static void
take_steps(struct cont_history *history, daos_epoch_t now, daos_epoch_t cut)
{
	struct vos_moments before = history->offered;

	cont_history_begin(history, now, &(struct calendar){.epoch = now, .run_nr = 1}, cut);
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++)
		assert_true(before.from[tier] == 0 ? history->offered.from[tier] == 0
						   : history->kept.from[tier] == before.from[tier]);
	cont_history_finish(history, now);
	assert_true(cont_history_due(history) > now);
}

static void
seconds_thin_to_hours_and_days(void **state)
{
	struct cont_history history = {.periods = {DAY / SECOND, 7 * DAY / SECOND, 30 * DAY / SECOND}};
	daos_epoch_t        now = 1000 * DAY + 12345;
	uint32_t            change_nr = 0;

	for (take_steps(&history, now, 0); now < 1060 * DAY; change_nr++) {
		now = cont_history_due(&history);
		take_steps(&history, now, 0);
		if (now < 1040 * DAY)
			continue;
		assert_true(vos_moments_have(&history.offered, vos_tier_ceil(VOS_SECONDS, now - DAY)));
		assert_true(vos_moments_have(&history.offered, vos_tier_ceil(VOS_HOURS, now - 7 * DAY)));
		assert_true(vos_moments_have(&history.offered, vos_tier_ceil(VOS_DAYS, now - 30 * DAY)));
		assert_int_equal(vos_moments_last(&history.kept, now - 2 * DAY), vos_tier_floor(VOS_HOURS, now - 2 * DAY));
		assert_int_equal(vos_moments_last(&history.kept, now - 9 * DAY), vos_tier_floor(VOS_DAYS, now - 9 * DAY));
		assert_int_equal(vos_moments_last(&history.kept, now - 35 * DAY), 0);
	}
	assert_true(change_nr < 60 * 10);
}

static void
a_logical_clock_that_leads_expires_nothing(void **state)
{
	for (uint64_t locked = 0; locked <= 1; locked++) {
		struct cont_history history = {.periods = {DAY / SECOND, 0, 30 * DAY / SECOND}, .locked = locked};
		struct calendar cal = {.epoch = 41 * DAY, .run_nr = 2, .runs[1] = {.from = 41 * DAY, .skipped = 40 * DAY - HOUR}};

		take_steps(&history, DAY, 0);
		cont_history_begin(&history, 41 * DAY, &cal, locked ? 40 * DAY : 0);
		cont_history_finish(&history, 41 * DAY);
		assert_true(vos_moments_have(&history.offered, DAY + SECOND));
		assert_false(cont_history_is_due(&history, 41 * DAY, &cal));
		cal.epoch = 43 * DAY;
		cont_history_begin(&history, 43 * DAY, &cal, 0);
		assert_int_equal(history.offered.from[VOS_SECONDS], 42 * DAY);
		assert_int_equal(history.offered.from[VOS_DAYS], DAY);
	}
}

static void
only_an_unlocked_history_is_cut_and_nothing_returns(void **state)
{
	struct cont_history history = {.periods = {DAY / SECOND}, .locked = 1};

	take_steps(&history, DAY, 0);
	take_steps(&history, DAY + 2 * HOUR, DAY + HOUR);
	assert_int_equal(vos_moments_first(&history.offered, 0), DAY);
	history.locked = 0;
	take_steps(&history, DAY + 2 * HOUR, DAY + HOUR);
	history.periods[VOS_DAYS] = 9 * DAY / SECOND;
	take_steps(&history, DAY + 3 * HOUR, 1);
	assert_int_equal(vos_moments_first(&history.offered, 0), DAY + HOUR);
	history.periods[VOS_DAYS] = history.periods[VOS_SECONDS] = 0;
	take_steps(&history, DAY + 4 * HOUR, 0);
	history.periods[VOS_SECONDS] = DAY / SECOND;
	take_steps(&history, DAY + 5 * HOUR, 0);
	assert_int_equal(vos_moments_first(&history.offered, 0), DAY + 5 * HOUR);
}

static void
a_malformed_timeline_is_refused(void **state)
{
	uint64_t words[] = {[CONT_TIMELINE_HEAD_NR] = 5, 9, 3, 12, 4, 12};

	for (uint32_t nr = 0; nr <= ARRAY_NR(words); nr++)
		assert_int_equal(cont_timeline_is_valid(words, nr), nr == 0 || nr == 16 || nr == 18 || nr == 20);
	words[CONT_TIMELINE_HEAD_NR] = 9;
	assert_false(cont_timeline_is_valid(words, 18));
}

static void
the_index_of_rollbacks_changes_no_result(void **state)
{
	for (unsigned seed = 0; seed < 200; seed++) {
		struct vos_rollback  v[12], space[ARRAY_NR(v)];
		struct vos_rollbacks rollbacks = {.v = v, .nr = ARRAY_NR(v)};
		unsigned             dice = seed;

		for (uint32_t i = 0; i < rollbacks.nr; i++)
			v[i] = (struct vos_rollback){.to = 4 * i + 3 - rand_r(&dice) % MIN_OF(4 * i + 3, 2 + seed / 8),
						     .at = 4 * i + 4};
		vos_rollbacks_index(&rollbacks, space);
		for (daos_epoch_t reader = 1; reader < 52; reader++) {
			for (daos_epoch_t epoch = 1; epoch < 52; epoch++) {
				daos_epoch_t shown = reader;

				for (uint32_t i = rollbacks.nr; i-- > 0;)
					shown = v[i].at < shown && v[i].at >= epoch ? v[i].to : shown;
				assert_int_equal(vos_rollbacks_shown(&rollbacks, reader, epoch), MIN_OF(shown, epoch));
			}
		}
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(seconds_thin_to_hours_and_days),
		cmocka_unit_test(a_logical_clock_that_leads_expires_nothing),
		cmocka_unit_test(only_an_unlocked_history_is_cut_and_nothing_returns),
		cmocka_unit_test(a_malformed_timeline_is_refused),
		cmocka_unit_test(the_index_of_rollbacks_changes_no_result),
	};

	return cmocka_run_group_tests_name("container/timeline", tests, NULL, NULL);
}
