/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The pure parts of stored checksums, server-side encryption and object lock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_part_table.h"
#include "s3/s3_retention.h"

#define SECRET_A "0123456789abcdef0123456789abcdef"
#define SECRET_B "fedcba9876543210fedcba9876543210"

static void
fill_bytes(uint8_t *data, size_t len)
{
	for (size_t i = 0; i < len; i++)
		data[i] = (uint8_t)((i * 2654435761u) >> 13);
}

/* ---- checksums ---- */

static struct s3_sum_value
sum_of(enum s3_sum_kind kind, const void *data, size_t len)
{
	struct s3_sum       sum;
	struct s3_sum_value value;

	assert_true(s3_sum_init(&sum, kind));
	s3_sum_add(&sum, data, len);
	s3_sum_finish(&sum, &value);
	return value;
}

static void
xxhash_has_its_published_values(void **state)
{
	static const char *const rows[][2] = {
		{"XXHASH64", "ef46db3751d8e999"},
		{"XXHASH3", "2d06800538d394c2"},
		{"XXHASH128", "99aa06d3014798d86001c324468d497f"},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct s3_sum_value value = sum_of(s3_sum_kind_named(rows[i][0]), "", 0);
		char                hex[2 * S3_SUM_BYTES_MAX + 1];

		s3_hex(value.bytes, s3_sum_bytes(value.kind), hex);
		assert_string_equal(hex, rows[i][1]);
	}
}

static void
every_checksum_survives_its_text_form(void **state)
{
	for (enum s3_sum_kind kind = S3_SUM_CRC32; kind < S3_SUM_KIND_NR; kind++) {
		struct s3_sum_value value = sum_of(kind, "data", 4), back;
		char                text[S3_SUM_TEXT_MAX];

		assert_int_equal(s3_sum_kind_named(s3_sum_name(kind)), kind);
		assert_true(s3_sum_parse(kind, s3_sum_format(&value, text), &back));
		assert_memory_equal(&value, &back, sizeof(value));
		text[0] = '!';
		assert_false(s3_sum_parse(kind, text, &back));
		assert_false(s3_sum_parse(kind, "AAAA", &back));
	}
}

static void
crcs_of_parts_give_the_crc_of_the_whole(void **state)
{
	static const size_t sizes[] = {0, 1, 7, 8, 4096, 0, 65537, 3};
	static uint8_t      data[70000];

	fill_bytes(data, sizeof(data));
	for (enum s3_sum_kind kind = S3_SUM_CRC32; s3_sum_is_crc(kind); kind++) {
		struct s3_sum_value whole = {.kind = kind};
		size_t              at = 0;

		for (size_t i = 0; i < ARRAY_NR(sizes); i++) {
			struct s3_sum_value part = sum_of(kind, data + at, sizes[i]), direct = sum_of(kind, data, at + sizes[i]);

			s3_sum_append(&whole, &part, sizes[i]);
			assert_memory_equal(&whole, &direct, sizeof(whole));
			at += sizes[i];
		}
	}
}

/* ---- encryption ---- */

/** The vector F.5.5 of NIST SP 800-38A, from every offset. Its counter carries into the next byte. */
static void
the_cipher_is_aes_256_ctr(void **state)
{
	struct s3_cipher_key key;
	struct s3_cipher_iv  iv;
	uint8_t              plain[32], cipher[32], data[32];

	assert_true(s3_unhex("603deb1015ca71be2b73aef0857d77811f352c073b6108d72d9810a30914dff4", key.bytes, 32));
	assert_true(s3_unhex("f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff", iv.bytes, 16));
	assert_true(s3_unhex("6bc1bee22e409f96e93d7e117393172aae2d8a571e03ac9c9eb76fac45af8e51", plain, 32));
	assert_true(s3_unhex("601ec313775789a5b7a7f504bbf3d228f443e3ca4d62b59aca84e990cacaf5c5", cipher, 32));
	for (size_t at = 0; at < sizeof(data); at++) {
		memcpy(data, plain, sizeof(data));
		assert_true(s3_cipher_apply(&key, &iv, at, data + at, sizeof(data) - at));
		assert_memory_equal(data + at, cipher + at, sizeof(data) - at);
	}
}

static void
only_its_own_secret_unwraps_a_key(void **state)
{
	static const char    file[] = "# newest first\n" SECRET_A " \r\n\n" SECRET_B;
	struct s3_keyring    ring, alone;
	struct s3_cipher_key key, other, back;
	char                 wrapped[S3_WRAPPED_TEXT], why[200];

	assert_true(s3_keyring_parse(file, strlen(file), &ring, why, sizeof(why)));
	assert_true(s3_keyring_parse(SECRET_A, strlen(SECRET_A), &alone, why, sizeof(why)));
	assert_int_equal(ring.nr, 2);
	assert_true(s3_cipher_new_key(&ring.keys[0], &other, wrapped));
	assert_true(s3_cipher_new_key(&ring.keys[0], &key, wrapped));
	assert_memory_not_equal(&key, &other, sizeof(key));
	assert_false(s3_cipher_unwrap(&ring.keys[1], wrapped, &back));
	assert_true(s3_cipher_unwrap(&alone.keys[0], wrapped, &back));
	assert_memory_equal(&key, &back, sizeof(key));
	wrapped[7] = wrapped[7] == '0' ? '1' : '0';
	assert_false(s3_cipher_unwrap(&alone.keys[0], wrapped, &back));
}

static void
bad_key_files_are_refused(void **state)
{
	static const char *const rows[][2] = {
		{"", "no secret"},
		{"# only a comment\n", "no secret"},
		{SECRET_A "\nshort\n", "line 2: a secret has at least 32"},
		{"my password " SECRET_A, "line 1: a secret consists of printable"},
	};
	struct s3_keyring ring;
	char              why[200];

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		assert_false(s3_keyring_parse(rows[i][0], strlen(rows[i][0]), &ring, why, sizeof(why)));
		assert_non_null(strstr(why, rows[i][1]));
	}
}

static void
any_range_of_parts_is_decrypted(void **state)
{
	struct s3_part_row   rows[] = {{.size = 21}, {.size = 0}, {.size = 33}, {.size = 5}};
	struct s3_cipher_key key = {{1}};
	struct s3_text       bytes = {0};
	struct s3_part_table table;
	uint8_t              plain[59], stored[59], data[60];
	size_t               at = 0;

	fill_bytes(plain, sizeof(plain));
	memcpy(stored, plain, sizeof(plain));
	for (size_t i = 0; i < ARRAY_NR(rows); at += rows[i++].size) {
		memset(rows[i].iv.bytes, 0xff - (int)i, S3_CIPHER_IV_BYTES); /* the first counter wraps around */
		rows[i].sum = sum_of(S3_SUM_SHA1, plain + at, rows[i].size);
		assert_true(s3_cipher_apply(&key, &rows[i].iv, 0, stored + at, rows[i].size));
	}
	s3_part_table_encode(rows, ARRAY_NR(rows), S3_SUM_SHA1, true, &bytes);
	assert_false(s3_part_table_decode(bytes.data, bytes.len, sizeof(plain) + 1, &table));
	assert_false(s3_part_table_decode(bytes.data, bytes.len - 1, sizeof(plain), &table));
	assert_true(s3_part_table_decode(bytes.data, bytes.len, sizeof(plain), &table));
	assert_memory_equal(s3_part_table_row(&table, 2).sum.bytes, rows[2].sum.bytes, S3_SUM_BYTES_MAX);
	for (size_t begin = 0; begin < sizeof(plain); begin++)
		for (size_t len = 1; begin + len <= sizeof(plain); len++) {
			memcpy(data, stored + begin, len);
			assert_true(s3_part_table_decrypt(&table, &key, begin, data, len));
			assert_memory_equal(data, plain + begin, len);
		}
	assert_false(s3_part_table_decrypt(&table, &key, 0, data, sizeof(data)));
	s3_text_fini(&bytes);
}

/* ---- object lock ---- */

static void
retention_ends_at_its_date_and_a_hold_never(void **state)
{
	json_t *meta = json_object();

	assert_int_equal(s3_protection_of(meta, 0, false), S3_UNPROTECTED);
	assert_true(s3_retention_store(meta, (struct s3_retention){S3_RETAIN_GOVERNANCE, 1000}));
	assert_int_equal(s3_protection_of(meta, 999, false), S3_UNDER_GOVERNANCE);
	assert_int_equal(s3_protection_of(meta, 999, true), S3_UNPROTECTED);
	assert_true(s3_retention_store(meta, (struct s3_retention){S3_RETAIN_COMPLIANCE, 1000}));
	assert_int_equal(s3_protection_of(meta, 999, true), S3_UNDER_COMPLIANCE);
	assert_int_equal(s3_protection_of(meta, 1000, false), S3_UNPROTECTED);
	json_object_set_new(meta, "legal_hold", json_string("ON"));
	assert_int_equal(s3_protection_of(meta, 2000, true), S3_UNDER_LEGAL_HOLD);
	json_decref(meta);
}

static void
retention_only_grows_without_a_bypass(void **state)
{
	for (enum s3_retention_mode mode = S3_RETAIN_GOVERNANCE; mode <= S3_RETAIN_COMPLIANCE; mode++) {
		const struct s3_retention from = {mode, 1000};
		const struct s3_retention weaker[] = {{mode, 999}, {0}, {S3_RETAIN_GOVERNANCE + S3_RETAIN_COMPLIANCE - mode, 2000}};

		assert_int_equal(s3_retention_check_change(from, (struct s3_retention){mode, 1001}, 0, false), S3_UNPROTECTED);
		for (size_t i = 0; i < ARRAY_NR(weaker); i++) {
			assert_int_not_equal(s3_retention_check_change(from, weaker[i], 0, false), S3_UNPROTECTED);
			assert_int_equal(s3_retention_check_change(from, weaker[i], 0, true),
					 mode == S3_RETAIN_GOVERNANCE ? S3_UNPROTECTED : S3_UNDER_COMPLIANCE);
			assert_int_equal(s3_retention_check_change(from, weaker[i], 1000, false), S3_UNPROTECTED);
		}
	}
}

static void
a_default_counts_days_or_calendar_years(void **state)
{
	json_t *days = json_pack("{s:{s:s, s:i}}", "default_retention", "mode", "GOVERNANCE", "days", 365);
	json_t *years = json_pack("{s:{s:s, s:i}}", "default_retention", "mode", "COMPLIANCE", "years", 1);
	char    date[S3_TIME_BYTES];
	int64_t now_ms;

	assert_true(s3_retention_parse_date("2028-01-31T12:00:00.25Z", &now_ms));
	assert_string_equal(s3_retention_format_date(s3_retention_default(days, now_ms).until_ms, date),
			    "2029-01-30T12:00:00.250Z");
	assert_string_equal(s3_retention_format_date(s3_retention_default(years, now_ms).until_ms, date),
			    "2029-01-31T12:00:00.250Z");
	assert_int_equal(s3_retention_default(years, now_ms).mode, S3_RETAIN_COMPLIANCE);
	assert_int_equal(s3_retention_default(NULL, now_ms).mode, S3_RETAIN_NONE);
	json_decref(days);
	json_decref(years);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(xxhash_has_its_published_values),
		cmocka_unit_test(every_checksum_survives_its_text_form),
		cmocka_unit_test(crcs_of_parts_give_the_crc_of_the_whole),
		cmocka_unit_test(the_cipher_is_aes_256_ctr),
		cmocka_unit_test(only_its_own_secret_unwraps_a_key),
		cmocka_unit_test(bad_key_files_are_refused),
		cmocka_unit_test(any_range_of_parts_is_decrypted),
		cmocka_unit_test(retention_ends_at_its_date_and_a_hold_never),
		cmocka_unit_test(retention_only_grows_without_a_bypass),
		cmocka_unit_test(a_default_counts_days_or_calendar_years),
	};

	return cmocka_run_group_tests_name("s3 data", tests, NULL, NULL);
}
