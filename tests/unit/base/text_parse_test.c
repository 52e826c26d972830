/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Periods, lists and dialects. control_text_test.c has plain sizes and ranks, together with their printing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/text_parse.h"

#define REFUSED 7777

struct spelling {
	const char *text;
	unsigned    dialect;
	uint64_t    value;
};

static void
expect(const struct spelling *want, int rc, uint64_t value)
{
	if (value != want->value || (rc != 0) != (want->value == REFUSED))
		fail_msg("'%s' gives %lu and error %d", want->text, value, rc);
}

static void
periods(void **state)
{
	static const struct spelling cases[] = {{"0", 0, 0},
						{"30min", 0, 1800},
						{"1h30m", 0, 5400},
						{"7 Days", 0, 604800},
						{"2w", 0, 1209600},
						{"1y", 0, 31536000},
						{"90", TEXT_BARE_SECONDS, 90},
						{"3M", TEXT_M_IS_MINUTES, 180},
						{"3MIN", 0, 180},
						{"90", 0, REFUSED},
						{"3M", 0, REFUSED},
						{"1 month", 0, REFUSED},
						{"5ms", 0, REFUSED},
						{"1h30", TEXT_BARE_SECONDS, REFUSED},
						{"", 0, REFUSED},
						{"-1s", 0, REFUSED},
						{"1y1s", 0, REFUSED},
						{"18446744073709551615s2s", 0, REFUSED},
						{"18446744073709551617s", 0, REFUSED}};

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		uint64_t seconds = REFUSED;
		int      rc = text_parse_period(cases[i].text, cases[i].dialect, 31536000, &seconds);

		expect(&cases[i], rc, seconds);
	}
}

static void
sizes_keep_the_meaning_that_their_place_gave_them(void **state)
{
	static const struct spelling cases[] = {{"100", TEXT_BARE_GIB, 100ULL << 30}, {"0.5", TEXT_BARE_GIB, 1 << 29},
						{"100B", TEXT_BARE_GIB, 100},         {"256", TEXT_BARE_MIB, 1 << 28},
						{"1g", TEXT_BINARY_LETTERS, 1 << 30}, {"1GB", TEXT_BINARY_LETTERS, 1000000000},
						{"1.5e+6", TEXT_EXPONENT, 1500000},   {"5e-1k", TEXT_EXPONENT, 500},
						{"4.k", TEXT_EXPONENT, 4000},         {"1e20", TEXT_EXPONENT, REFUSED},
						{".", TEXT_EXPONENT, REFUSED},        {"17179869184", TEXT_BARE_GIB, REFUSED}};

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		uint64_t bytes = REFUSED;
		int      rc = text_parse_size_as(cases[i].text, cases[i].dialect, &bytes);

		expect(&cases[i], rc, bytes);
	}
}

static void
items_lose_the_spaces_around_them(void **state)
{
	static const char *const items[] = {"a", "b c", "", "d"};
	struct text_list         list = {"a , b c, ,d,"};

	for (size_t i = 0; i < ARRAY_NR(items); i++)
		assert_true(text_list_next(&list) && text_list_item_is(&list, items[i]));
	assert_false(text_list_next(&list));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(periods),
		cmocka_unit_test(sizes_keep_the_meaning_that_their_place_gave_them),
		cmocka_unit_test(items_lose_the_spaces_around_them),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
