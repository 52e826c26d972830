/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Names and passwords of the web console's users. */
#include <daos_errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "control/pki/ctl_password.h"

static void
a_password_and_its_hash(void **state)
{
	char one[CTL_PASSWORD_BYTES], two[CTL_PASSWORD_BYTES];

	assert_int_equal(ctl_password_hash("correct horse", one), 0);
	assert_int_equal(ctl_password_hash("correct horse", two), 0);
	assert_string_not_equal(one, two); /* each has a salt of its own */
	assert_null(strstr(one, "horse"));
	assert_true(ctl_password_is("correct horse", one));
	assert_true(ctl_password_is("correct horse", two));
	assert_false(ctl_password_is("correct horsf", one));
	assert_false(ctl_password_is("", one));
}

static void
hashes_that_are_none(void **state)
{
	static const char *const hashes[] = {"", "correct horse", "*", "$y$", "$9$x$y"};
	char                     cut[CTL_PASSWORD_BYTES];

	assert_false(ctl_password_is("correct horse", NULL));
	for (size_t i = 0; i < ARRAY_NR(hashes); i++)
		assert_false(ctl_password_is("correct horse", hashes[i]));
	assert_int_equal(ctl_password_hash("correct horse", cut), 0);
	cut[strlen(cut) - 1] = '\0';
	assert_false(ctl_password_is("correct horse", cut));
}

static void
how_long_a_password_is(void **state)
{
	char text[CTL_PASSWORD_MAX + 2], hash[CTL_PASSWORD_BYTES];

	memset(text, 'x', sizeof(text) - 1);
	text[sizeof(text) - 1] = '\0';
	assert_int_equal(ctl_password_hash(text, hash), -DER_INVAL);
	assert_int_equal(ctl_password_hash(text + 1, hash), 0);
	assert_true(ctl_password_is(text + 1, hash));
	assert_false(ctl_password_is(text, hash));
	assert_int_equal(ctl_password_hash("1234567", hash), -DER_INVAL);
}

static void
names_of_users(void **state)
{
	static const char *const good[] = {"a", "ann", "Ann.B_c-9"}, *const bad[] = {"",   ".a",  "-a",      "a b",
										     "a@", "a/b", "\xc3\xa4"};
	char text[65];

	for (size_t i = 0; i < ARRAY_NR(good); i++)
		assert_true(ctl_user_name_ok(good[i]));
	for (size_t i = 0; i < ARRAY_NR(bad); i++)
		assert_false(ctl_user_name_ok(bad[i]));
	memset(text, 'x', sizeof(text) - 1);
	text[sizeof(text) - 1] = '\0';
	assert_false(ctl_user_name_ok(text));
	assert_true(ctl_user_name_ok(text + 1));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_password_and_its_hash), cmocka_unit_test(hashes_that_are_none),
					   cmocka_unit_test(how_long_a_password_is), cmocka_unit_test(names_of_users)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
