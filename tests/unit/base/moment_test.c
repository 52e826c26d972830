/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Times as people write them, in the time zone of Berlin. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>
#include "base/moment.h"

#define NOW 1792971000 /* 2026-10-26T00:30:00+01:00, after a day of 25 hours */

static void
times_are_read(void **state)
{
	static const struct {
		const char      *text, *meaning;
		enum moment_form form;
	} cases[] = {
		{"now", "2026-10-26T00:30:00+01:00", MOMENT_RELATIVE},
		{"0:02", "2026-10-26T00:02:00+01:00", MOMENT_RELATIVE},
		{" today 14:02:30 ", "2026-10-26T14:02:30+01:00", MOMENT_RELATIVE},
		{"14:02Z", "2026-10-25T15:02:00+01:00", MOMENT_RELATIVE},
		{"Yesterday 01:02", "2026-10-25T01:02:00+02:00", MOMENT_RELATIVE},
		{"10 minutes ago", "2026-10-26T00:20:00+01:00", MOMENT_RELATIVE},
		{"1h30m ago", "2026-10-25T23:00:00+01:00", MOMENT_RELATIVE},
		{"a day ago", "2026-10-25T01:30:00+02:00", MOMENT_RELATIVE},
		{"2024-02-29", "2024-02-29T00:00:00+01:00", MOMENT_FIXED},
		{"2026-12-29T14:02", "2026-12-29T14:02:00+01:00", MOMENT_FIXED},
		{"2026-07-01 14:02:03 UTC", "2026-07-01T16:02:03+02:00", MOMENT_FIXED},
		{"2026-12-29 14:02 -0330", "2026-12-29T18:32:00+01:00", MOMENT_FIXED},
		{"2026-10-25T02:30+01", "2026-10-25T02:30:00+01:00", MOMENT_FIXED},
		{"2026-10-25T03:00", "2026-10-25T03:00:00+01:00", MOMENT_FIXED},
		{"2026-03-29T01:59:59", "2026-03-29T01:59:59+01:00", MOMENT_FIXED},
	};
	char     why[MOMENT_WHY_BYTES], text[MOMENT_TEXT_BYTES];
	uint64_t time;

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		assert_int_equal(moment_parse(cases[i].text, NOW, &time, why), cases[i].form);
		assert_string_equal(moment_format(time, text), cases[i].meaning);
	}
}

static void
impossible_times_are_refused_with_advice(void **state)
{
	static const char *const cases[][2] = {
		{"yesterday 2:30", "set back; write 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"},
		{"2026-03-29T02:30", "set forward; write 2026-03-29T01:30:00+01:00 or 2026-03-29T03:30:00+02:00"},
		{"2026-02-29", "no such date"},
		{"2026-13-01", "no such date"},
		{"24:00", "no such date"},
		{"14:02:60", "no such date"},
		{"999999999 weeks ago", "1970"},
	};
	char     why[MOMENT_WHY_BYTES];
	uint64_t time;

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		assert_int_equal(moment_parse(cases[i][0], NOW, &time, why), MOMENT_REFUSED);
		assert_non_null(strstr(why, cases[i][1]));
	}
}

static void
other_text_is_not_guessed_at(void **state)
{
	static const char *const cases[] = {"",         "ago",         "yesterday",       "14",        "14:2",
					    "14:022",   "2:02 pm",     "14:02 CET",       "14:02+1",   "14:02+01:",
					    "14:02+25", "10 minutes",  "1 month ago",     "-1 s ago",  "1.5 h ago",
					    "now!",     "2026-12-29T", "2026-12-2914:02", "14:02:30.5"};
	char                     why[MOMENT_WHY_BYTES];
	uint64_t                 time;

	for (size_t i = 0; i < ARRAY_NR(cases); i++)
		assert_int_equal(moment_parse(cases[i], NOW, &time, why), MOMENT_UNKNOWN);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(times_are_read),
		cmocka_unit_test(impossible_times_are_refused_with_advice),
		cmocka_unit_test(other_text_is_not_guessed_at),
	};

	setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
