/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Conditions and variables of policies, signatures of version 2, session tokens, forms, and the limit on requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "s3/s3_base64.h"
#include "s3/s3_form_data.h"
#include "s3/s3_form_policy.h"
#include "s3/s3_load.h"
#include "s3/s3_policy.h"
#include "s3/s3_session.h"

#define SECRET "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
#define NOW    1769860800 /* 2026-01-31T12:00:00Z */

/** JSON is written with backquotes here. */
static char *
with_quotes(char *text)
{
	for (char *c = strchr(text, '`'); c != NULL; c = strchr(c, '`'))
		*c = '"';
	return text;
}

/* ---- policies ---- */

static json_t *
allowing(const char *resource, const char *condition)
{
	char text[1024], why[400];

	snprintf(text, sizeof(text),
		 "{`Version`:`2012-10-17`,`Statement`:{`Effect`:`Allow`,`Principal`:`*`,`Action`:`*`,"
		 "`Resource`:`arn:aws:s3:::%s`,`Condition`:{%s}}}",
		 resource, condition);
	return s3_policy_read(with_quotes(text), strlen(text), "b", why, sizeof(why));
}

/** @user puts @key with the tags a and b. */
static bool
is_allowed(const char *resource, const char *condition, const char *user, const char *key)
{
	json_t           *policy = allowing(resource, condition), *tags = json_pack("{s:s, s:s}", "a", "1", "b", "2");
	struct s3_headers headers = {0};
	struct s3_ask     ask = {user, "s3:PutObject", "b", key, "10.1.2.3", .tls_version = "1.3", .now = NOW, .new_tags = tags};
	enum s3_verdict   verdict;

	assert_non_null(policy);
	assert_true(s3_headers_add(&headers, "Referer", "*") && s3_headers_add(&headers, "x-amz-copy-source", "/c/%73ecret"));
	ask.headers = &headers;
	verdict = s3_policy_ask(policy, &ask);
	s3_headers_fini(&headers);
	json_decref(policy);
	json_decref(tags);
	return verdict == S3_ALLOW;
}

static void
operators_hold_as_the_reference_says(void **state)
{
	static const struct {
		bool        holds;
		const char *condition;
	} cases[] = {
		{true, "`NumericGreaterThan`:{`s3:TlsVersion`:1.2}"},
		{false, "`NumericLessThan`:{`s3:TlsVersion`:`1.3`}"},
		{true, "`NumericLessThanEquals`:{`s3:TlsVersion`:`1.3`}"},
		{false, "`NumericNotEquals`:{`s3:TlsVersion`:[1,1.3]}"},
		{true, "`DateLessThan`:{`aws:CurrentTime`:`2026-01-31T12:00:01Z`}"},
		{false, "`DateGreaterThan`:{`aws:CurrentTime`:`2026-01-31T12:00:00Z`}"},
		{true, "`DateEquals`:{`aws:EpochTime`:1769860800}"},
		{true, "`Null`:{`s3:x-amz-acl`:true,`aws:Referer`:false}"},
		{false, "`Null`:{`aws:TokenIssueTime`:false}"},
		{false, "`StringEquals`:{`s3:x-amz-acl`:`private`}"},
		{true, "`StringNotEquals`:{`s3:x-amz-acl`:`private`}"},
		{true, "`StringEqualsIfExists`:{`s3:x-amz-acl`:`private`}"},
		{false, "`StringEqualsIfExists`:{`aws:username`:`eve`}"},
		{true, "`ArnLike`:{`aws:PrincipalArn`:`arn:aws:iam::*:user/b*`}"},
		{true, "`StringEquals`:{`S3:X-AMZ-COPY-SOURCE`:`c/secret`,`s3:RequestObjectTag/a`:`1`}"},
		{true, "`ForAnyValue:StringEquals`:{`s3:RequestObjectTagKeys`:[`b`,`c`]}"},
		{false, "`ForAllValues:StringEquals`:{`s3:RequestObjectTagKeys`:[`b`,`c`]}"},
		{true, "`ForAllValues:StringEquals`:{`s3:RequestObjectTagKeys`:[`a`,`b`,`c`]}"},
		{false, "`ForAnyValue:StringNotEquals`:{`s3:x-amz-acl`:`private`}"},
		{true, "`StringEquals`:{`aws:Referer`:`${*}`}"},
	};

	for (size_t i = 0; i < ARRAY_NR(cases); i++)
		if (is_allowed("b/*", cases[i].condition, "bob", "k") != cases[i].holds)
			fail_msg("%s", cases[i].condition);
}

static void
conditions_that_cannot_work_are_refused(void **state)
{
	static const char *const bad[] = {
		"`NumericEquals`:{`aws:username`:1}",
		"`NumericEquals`:{`s3:TlsVersion`:`new`}",
		"`DateLessThan`:{`aws:CurrentTime`:`tomorrow`}",
		"`NullIfExists`:{`aws:Referer`:true}",
		"`StringEquals`:{`s3:RequestObjectTagKeys`:`a`}",
		"`StringEquals`:{`s3:ExistingObjectTag/`:`a`}",
		"`StringEquals`:{`aws:Referer`:`${aws:moon}`}",
		"`StringEquals`:{`aws:Referer`:`${aws:username`}",
		"`ArnEquals`:{`aws:PrincipalArn`:`arn:aws:iam::123:user/bob`}",
	};

	for (size_t i = 0; i < ARRAY_NR(bad); i++)
		assert_null(allowing("b/*", bad[i]));
}

static void
variables_stand_for_plain_text(void **state)
{
	assert_true(is_allowed("b/${aws:username}/*", "", "bob", "bob/x"));
	assert_false(is_allowed("b/${aws:username}/*", "", "bob", "ann/x"));
	assert_false(is_allowed("b/${aws:username}*", "", "", "x"));
	assert_true(is_allowed("b/${aws:username, 'guest'}/*", "", "", "guest/x"));
	assert_false(is_allowed("b/${aws:Referer}", "", "bob", "x"));
	assert_true(is_allowed("b/${aws:Referer}", "", "bob", "*"));
	assert_false(is_allowed("b/a${?}", "", "bob", "ab"));
	assert_false(is_allowed("b/*", "`StringLike`:{`aws:username`:`*`}", "", "x"));
}

static void
only_fixed_callers_make_a_policy_private(void **state)
{
	static const struct {
		bool public;
		const char *condition;
	} cases[] = {
		{false, "`IpAddress`:{`aws:SourceIp`:`10.0.0.0/8`}"},
		{false, "`StringEquals`:{`aws:username`:[`ann`,`bob`]}"},
		{true, "`IpAddress`:{`aws:SourceIp`:[`10.0.0.0/8`,`0.0.0.0/1`]}"},
		{true, "`StringLike`:{`aws:username`:`*`}"},
		{true, "`StringEqualsIfExists`:{`aws:username`:`ann`}"},
		{true, "`ForAllValues:StringEquals`:{`aws:username`:`ann`}"},
		{true, "`StringEquals`:{`aws:username`:`${aws:Referer}`}"},
		{true, "`Null`:{`aws:username`:true}"},
	};

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		json_t *policy = allowing("b/*", cases[i].condition);

		assert_non_null(policy);
		assert_int_equal(s3_policy_is_public(policy), cases[i].public);
		json_decref(policy);
	}
}

/* ---- signatures and tokens ---- */

/** The first example of Amazon's "Signing and authenticating REST requests". */
static void
version_2_of_the_reference(void **state)
{
	const time_t      then = 1175024202;
	struct s3_uri     uri;
	struct s3_headers headers = {0};
	struct s3_signed  what = {"GET", &uri, &headers, "johnsmith"};
	struct s3_auth    auth;

	assert_true(s3_uri_parse("/photos/puppy.jpg", &uri));
	assert_true(s3_headers_add(&headers, "Date", "Tue, 27 Mar 2007 19:36:42 +0000"));
	assert_true(s3_headers_add(&headers, "Authorization", "AWS AKIAIOSFODNN7EXAMPLE:bWq2s1WEIj+Ydj0vQ697zp+IXMU="));
	assert_int_equal(s3_auth_read(&what, &auth), S3_OK);
	assert_int_equal(s3_auth_check(&what, &auth, SECRET, "", then), S3_OK);
	assert_int_equal(s3_auth_check(&what, &auth, SECRET, "", then + 901), S3_TIME_TOO_SKEWED);
	assert_true(s3_headers_add(&headers, "x-amz-acl", "public-read"));
	assert_int_equal(s3_auth_check(&what, &auth, SECRET, "", then), S3_SIGNATURE);
	s3_headers_fini(&headers);
	s3_uri_fini(&uri);
}

static enum s3_code
check_token(const char *token, const char *user_secret, time_t now, char ret_secret[S3_SESSION_SECRET_BYTES])
{
	struct s3_session session;
	enum s3_code      code = s3_session_read(token, &session);

	if (code == S3_OK)
		code = s3_session_check(&session, token, user_secret, now, ret_secret);
	s3_session_fini(&session);
	return code;
}

static void
a_token_expires_and_cannot_be_changed(void **state)
{
	const struct s3_session session = {.user_key = "ann", .access_key = "ASIA", .issued = NOW, .expires = NOW + 900};
	struct s3_text          token = {0};
	char                    issued[S3_SESSION_SECRET_BYTES], derived[S3_SESSION_SECRET_BYTES];

	assert_true(s3_session_issue(&session, SECRET, &token, issued));
	assert_null(strstr(token.data, issued));
	assert_int_equal(check_token(token.data, SECRET, NOW + 899, derived), S3_OK);
	assert_string_equal(derived, issued);
	assert_int_equal(check_token(token.data, SECRET, NOW + 900, derived), S3_EXPIRED_TOKEN);
	assert_int_equal(check_token(token.data, "a new secret", NOW, derived), S3_INVALID_TOKEN);
	for (size_t i = 0; i < token.len; i++) {
		token.data[i] ^= 1;
		assert_int_equal(check_token(token.data, SECRET, NOW, derived), S3_INVALID_TOKEN);
		token.data[i] ^= 1;
	}
	s3_text_fini(&token);
}

/* ---- forms ---- */

static enum s3_code
begin_file(void *arg)
{
	return S3_OK;
}

static enum s3_code
take_file(void *arg, const void *data, size_t len)
{
	s3_text_add(arg, data, len);
	return S3_OK;
}

#define CONTENT "\r\r\n\r\n-\r\n--fron\r\n--frontie\r"

static void
a_form_may_be_split_anywhere(void **state)
{
	static const char body[] = "--frontier\r\nContent-Disposition: form-data; name=\"Key\"\r\n\r\n a \r\n"
				   "--frontier\r\ncontent-disposition: form-data; filename=\"x; name=y\"; name=file\r\n\r\n" CONTENT
				   "\r\n--frontier\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nlate\r\n--frontier--";

	for (size_t split = 0; split < strlen(body); split++) {
		struct s3_form_data f;
		struct s3_text      file = {0};

		assert_int_equal(s3_form_data_init(&f, "multipart/form-data; charset=utf-8; boundary=\"frontier\""), S3_OK);
		f.begin_file = begin_file;
		f.take_file = take_file;
		f.arg = &file;
		assert_int_equal(s3_form_data_feed(&f, body, split), S3_OK);
		assert_false(s3_form_data_ended(&f));
		assert_int_equal(s3_form_data_feed(&f, body + split, strlen(body) - split), S3_OK);
		assert_true(s3_form_data_ended(&f));
		assert_string_equal(file.data, CONTENT);
		assert_string_equal(f.filename, "x; name=y");
		assert_string_equal(json_string_value(json_object_get(f.fields, "key")), " a ");
		s3_form_data_fini(&f);
		s3_text_fini(&file);
	}
}

static enum s3_code
check_form(const char *conditions, const char *type)
{
	struct s3_form_range range = {0, UINT64_MAX};
	struct s3_text       policy = {0};
	char                 text[512], why[400];
	json_t              *fields;
	enum s3_code         code;

	snprintf(text, sizeof(text), "{`expiration`:`2026-01-31T12:00:00.000Z`,`conditions`:[%s]}", conditions);
	s3_base64_encode(&policy, with_quotes(text), strlen(text));
	fields = json_pack("{s:s, s:s, s:s*}", "policy", policy.data, "bucket", "b", "content-type", type);
	code = s3_form_policy_check(fields, NOW, &range, why, sizeof(why));
	json_decref(fields);
	s3_text_fini(&policy);
	return code;
}

static void
the_policy_of_a_form_covers_each_field(void **state)
{
	static const char images[] = "{`Bucket`:`b`},[`starts-with`,`$Content-Type`,`image/`]";

	assert_int_equal(check_form(images, "image/png, image/gif"), S3_OK);
	assert_int_equal(check_form(images, "image/png,text/html"), S3_ACCESS_DENIED);
	assert_int_equal(check_form(images, NULL), S3_ACCESS_DENIED);
	assert_int_equal(check_form("{`bucket`:`b`}", "image/png"), S3_ACCESS_DENIED);
	assert_int_equal(check_form("", NULL), S3_ACCESS_DENIED);
	assert_int_equal(check_form("[`ends-with`,`$bucket`,`b`]", NULL), S3_INVALID_POLICY_DOCUMENT);
	assert_int_equal(check_form("{`bucket`:`b`},[`content-length-range`,-1,5]", NULL), S3_INVALID_POLICY_DOCUMENT);
}

/* ---- load ---- */

static bool
take_slot(struct s3_load *load, const char *bucket, enum s3_load_slot kind, struct s3_load_share *share)
{
	return s3_load_enter(load, bucket, UINT32_MAX, share) && s3_load_take(load, share, kind, 0);
}

static void
stalled_buckets_leave_slots_to_others(void **state)
{
	static struct s3_load_share shares[4][1024];
	const char *const           buckets[] = {"slow", "slower", "slowest", "healthy"};

	for (enum s3_load_slot kind = S3_LOAD_SIGNED; kind <= S3_LOAD_UNSIGNED; kind++) {
		uint32_t       max = kind == S3_LOAD_SIGNED ? 1024 : 512;
		struct s3_load load;

		s3_load_init(&load, 1024);
		for (size_t b = 0; b < ARRAY_NR(buckets); b++) {
			uint32_t nr = 0;

			while (take_slot(&load, buckets[b], kind, &shares[b][nr]))
				nr++;
			assert_int_equal(nr, b == 0 ? max / 4 * 3 : max / 64);
		}
		for (size_t b = 0; b < ARRAY_NR(buckets); b++)
			for (size_t i = 0; i < ARRAY_NR(shares[b]); i++)
				s3_load_leave(&load, &shares[b][i]);
		s3_load_fini(&load);
	}
}

static void
one_bucket_leaves_threads_to_others(void **state)
{
	struct s3_load       load;
	struct s3_load_share shares[8] = {0};

	s3_load_init(&load, 1024);
	for (size_t i = 0; i < 7; i++)
		assert_int_equal(s3_load_enter(&load, "slow", 8, &shares[i]), i < 6);
	assert_true(s3_load_enter(&load, "healthy", 8, &shares[7]));
	s3_load_leave(&load, &shares[0]);
	assert_true(s3_load_enter(&load, "slow", 8, &shares[6]));
	for (size_t i = 0; i < ARRAY_NR(shares); i++)
		s3_load_leave(&load, &shares[i]);
	s3_load_fini(&load);
}

static void
unsigned_requests_get_half_of_the_slots(void **state)
{
	struct s3_load       load;
	struct s3_load_share shares[4] = {0};

	s3_load_init(&load, 2);
	assert_true(take_slot(&load, "b", S3_LOAD_UNSIGNED, &shares[0]));
	assert_false(take_slot(&load, "b", S3_LOAD_UNSIGNED, &shares[1]));
	assert_true(take_slot(&load, "b", S3_LOAD_SIGNED, &shares[2]));
	assert_false(take_slot(&load, "b", S3_LOAD_SIGNED, &shares[3]));
	s3_load_leave(&load, &shares[0]);
	s3_load_close(&load);
	assert_false(s3_load_take(&load, &shares[3], S3_LOAD_SIGNED, 3600));
	for (size_t i = 0; i < ARRAY_NR(shares); i++)
		s3_load_leave(&load, &shares[i]);
	s3_load_fini(&load);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(operators_hold_as_the_reference_says),
		cmocka_unit_test(conditions_that_cannot_work_are_refused),
		cmocka_unit_test(variables_stand_for_plain_text),
		cmocka_unit_test(only_fixed_callers_make_a_policy_private),
		cmocka_unit_test(version_2_of_the_reference),
		cmocka_unit_test(a_token_expires_and_cannot_be_changed),
		cmocka_unit_test(a_form_may_be_split_anywhere),
		cmocka_unit_test(the_policy_of_a_form_covers_each_field),
		cmocka_unit_test(unsigned_requests_get_half_of_the_slots),
		cmocka_unit_test(stalled_buckets_leave_slots_to_others),
		cmocka_unit_test(one_bucket_leaves_threads_to_others),
	};

	return cmocka_run_group_tests_name("s3 access", tests, NULL, NULL);
}
