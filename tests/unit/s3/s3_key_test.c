/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The mapping between keys and paths: the stored spelling of examples, and random keys there and back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/util.h"
#include "s3/s3_key.h"

static const char *
path_of(const char *key)
{
	static char path[S3_PATH_BYTES];
	char        back[S3_KEY_MAX + 1];

	assert_int_equal(s3_key_validate(key), S3_OK);
	s3_key_to_path(key, path);
	assert_true(s3_path_to_key(path, back));
	assert_string_equal(back, key);
	return path;
}

static const char *
repeat_text(const char *text, size_t times)
{
	static char buf[2 * S3_KEY_MAX];
	char       *at = buf;

	while (times-- > 0)
		at = stpcpy(at, text);
	return buf;
}

static void
paths_stay_as_they_are(void **state)
{
	static const char *const keys[] = {"a",         "a/b/c.txt", "...",     "a/.daos_s3/b",
					   ".daos_s3x", "%s3ke",     "x%s3key", "a b/\x01\xff"};

	for (size_t i = 0; i < ARRAY_NR(keys); i++)
		assert_string_equal(path_of(keys[i]), keys[i]);
	assert_string_equal(path_of(repeat_text("k", S3_NAME_MAX)), repeat_text("k", S3_NAME_MAX));
}

/** These spellings are stored in buckets, so they must never change. */
static void
other_keys_have_their_stored_spelling(void **state)
{
	static const char *const cases[][2] = {
		{"/a", "%s3key=/a"},
		{"a//b", "a/%s3key=/b"},
		{"dir/", "dir/%s3key="},
		{"./a/../b", "%s3key=./a/%s3key=../b"},
		{".daos_s3/new", "%s3key=.daos_s3/new"},
		{"a/%s3key", "a/%s3key=%s3key"},
		{"%s3key=x", "%s3key=%s3key=x"},
	};
	char want[S3_PATH_BYTES];

	for (size_t i = 0; i < ARRAY_NR(cases); i++)
		assert_string_equal(path_of(cases[i][0]), cases[i][1]);
	snprintf(want, sizeof(want), "%%s3key=%s/kkkkkkkkkkkkkkkk", repeat_text("k", 240));
	assert_string_equal(path_of(repeat_text("k", 256)), want);
	snprintf(want, sizeof(want), "%%s3key=%s/\u6587kkkk\u6587kkkk\u6587kkkk", repeat_text("\u6587kkkk", 34));
	assert_string_equal(path_of(repeat_text("\u6587kkkk", 37)), want); /* byte 240 is inside a character */
}

static void
lengths_are_limited(void **state)
{
	assert_int_equal(s3_key_validate(""), S3_INVALID_KEY);
	assert_int_equal(s3_key_validate(repeat_text("k", S3_KEY_MAX + 1)), S3_KEY_TOO_LONG);
	assert_int_equal(strlen(path_of(repeat_text("/", S3_KEY_MAX))) + 1, S3_PATH_BYTES);
}

static void
each_key_has_one_path(void **state)
{
	static const char *const wrong[] = {"",       "a//b",    "a/",      ".",          ".daos_s3/x",     "%s3key=a",
					    "%s3key", "%s3key=", "%s3keys", "a/%s3key/b", "a/%s3key/%s3key"};
	char                     key[S3_KEY_MAX + 1], path[S3_PATH_BYTES];

	for (size_t i = 0; i < ARRAY_NR(wrong); i++)
		assert_false(s3_path_to_key(wrong[i], key));
	snprintf(path, sizeof(path), "%%s3key=%s/k", repeat_text("k", 240)); /* 241 bytes are a plain name */
	assert_false(s3_path_to_key(path, key));
	snprintf(path, sizeof(path), "%sk", repeat_text("k/", S3_KEY_MAX / 2));
	assert_false(s3_path_to_key(path, key));
	assert_true(s3_path_to_key("a/b/%s3key", key));
	assert_string_equal(key, "a/b");
}

static void
random_key(char key[S3_KEY_MAX + 1])
{
	static const char *const pieces[] = {"/", ".", "a", "%s3key", "=", ".daos_s3", "\u6587", "\x80"};
	size_t                   len = 0;

	for (int nr = 1 + rand() % 8; nr > 0; nr--) {
		const char *piece = pieces[(size_t)rand() % ARRAY_NR(pieces)];
		size_t      times = rand() % 4 == 0 ? (size_t)(225 + rand() % 40) / strlen(piece) : 1;

		while (times-- > 0 && len + strlen(piece) <= S3_KEY_MAX)
			len = (size_t)(stpcpy(key + len, piece) - key);
	}
}

static void
random_keys_become_valid_names(void **state)
{
	srand(42);
	for (int i = 0; i < 5000; i++) {
		char   key[S3_KEY_MAX + 1], path[S3_PATH_BYTES], *rest = path;
		size_t name_nr = 0;

		random_key(key);
		strcpy(path, path_of(key));
		for (char *name; (name = strsep(&rest, "/")) != NULL; name_nr++) {
			assert_in_range(strlen(name), 1, S3_NAME_MAX);
			assert_string_not_equal(name, ".");
			assert_string_not_equal(name, "..");
			assert_string_not_equal(name, S3_NAME_SELF);
			assert_true(name_nr > 0 || strcmp(name, S3_NAME_HIDDEN) != 0);
		}
		assert_true(name_nr < S3_PATH_NAME_NR);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(paths_stay_as_they_are),
		cmocka_unit_test(other_keys_have_their_stored_spelling),
		cmocka_unit_test(lengths_are_limited),
		cmocka_unit_test(each_key_has_one_path),
		cmocka_unit_test(random_keys_become_valid_names),
	};

	return cmocka_run_group_tests_name("s3 keys", tests, NULL, NULL);
}
