/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the gateway reads and writes as text: signatures against the examples of AWS's reference, bodies in pieces,
 * policies, XML, times.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_chunk.h"
#include "s3/s3_policy.h"
#include "s3/s3_sum.h"
#include "s3/s3_text.h"
#include "s3/s3_xml.h"

#define SECRET "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
#define EMPTY  "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define SCOPE  "Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request"

/** "name: value" each. */
static void
read_lines(const char *const *lines, struct s3_headers *ret_headers)
{
	*ret_headers = (struct s3_headers){0};
	for (; *lines != NULL; lines++) {
		char *name = strndup(*lines, strcspn(*lines, ":"));

		assert_true(s3_headers_add(ret_headers, name, *lines + strlen(name) + 1));
		free(name);
	}
}

static enum s3_code
check(const char *method, const char *target, const char *const *headers, const char *payload, const char *secret, int late_s)
{
	struct s3_uri     uri;
	struct s3_headers sent;
	struct s3_signed  what = {.method = method, .uri = &uri, .headers = &sent};
	struct s3_auth    auth;
	time_t            now;
	enum s3_code      code;

	assert_true(s3_time_parse_amz("20130524T000000Z", &now));
	assert_true(s3_uri_parse(target, &uri));
	read_lines(headers, &sent);
	code = s3_headers_add_query(&sent, &uri) ? s3_auth_read(&what, &auth) : S3_ACCESS_DENIED;
	if (code == S3_OK)
		code = s3_auth_check(&what, &auth, secret, payload, now + late_s);
	s3_headers_fini(&sent);
	s3_uri_fini(&uri);
	return code;
}

static const char no_body[] = "x-amz-content-sha256: " EMPTY;
static const char signed_get[] = "Authorization: AWS4-HMAC-SHA256 " SCOPE
				 ",SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,"
				 "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41";
static const char signed_put[] = "Authorization: AWS4-HMAC-SHA256 " SCOPE
				 ",SignedHeaders=date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class,"
				 "Signature=98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd";
static const char signed_list[] = "Authorization: AWS4-HMAC-SHA256 " SCOPE ",SignedHeaders=host;x-amz-content-sha256;x-amz-date,"
				  "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7";

static void
signatures_of_the_reference(void **state)
{
	static const char *const get[] = {"Host: examplebucket.s3.amazonaws.com",
					  "Range: bytes=0-9",
					  no_body,
					  "x-amz-date: 20130524T000000Z",
					  signed_get,
					  NULL};
	static const char *const put[] = {"Host: examplebucket.s3.amazonaws.com",
					  "Date: Fri, 24 May 2013 00:00:00 GMT",
					  "x-amz-storage-class: REDUCED_REDUNDANCY",
					  "x-amz-content-sha256: 44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
					  "x-amz-date: 20130524T000000Z",
					  signed_put,
					  NULL};
	static const char *const list[] = {
		"Host: examplebucket.s3.amazonaws.com", no_body, "x-amz-date: 20130524T000000Z",
		signed_list,
		NULL};
	static const char *const none[] = {"Host: examplebucket.s3.amazonaws.com", NULL};
	static const char *const copy[] = {"Host: examplebucket.s3.amazonaws.com", "X-Amz-Copy-Source: /private/pay", NULL};
	static const char        presigned[] =
		"/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2F"
		"aws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host"
		"&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404";

	assert_int_equal(check("GET", "/test.txt", get, EMPTY, SECRET, 0), S3_OK);
	assert_int_equal(check("GET", "/test.txt", get, EMPTY, SECRET, 899), S3_OK);
	assert_int_equal(check("GET", "/test.txt", get, EMPTY, SECRET, 901), S3_TIME_TOO_SKEWED);
	assert_int_equal(check("GET", "/test.txt", get, EMPTY, "another", 0), S3_SIGNATURE);
	assert_int_equal(check("GET", "/test2.txt", get, EMPTY, SECRET, 0), S3_SIGNATURE);
	assert_int_equal(
		check("PUT", "/test$file.text", put, "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072", SECRET, 0),
		S3_OK);
	assert_int_equal(check("GET", "/?max-keys=2&prefix=J", list, EMPTY, SECRET, 0), S3_OK);
	assert_int_equal(check("GET", "/?prefix=J&max-keys=%32", list, EMPTY, SECRET, 0), S3_OK);
	assert_int_equal(check("GET", presigned, none, "UNSIGNED-PAYLOAD", SECRET, 86400), S3_OK);
	assert_int_equal(check("GET", presigned, none, "UNSIGNED-PAYLOAD", SECRET, 86401), S3_ACCESS_DENIED);
	assert_int_equal(check("GET", presigned, copy, "UNSIGNED-PAYLOAD", SECRET, 0), S3_ACCESS_DENIED);
	assert_int_equal(check("PUT", presigned, none, "UNSIGNED-PAYLOAD", SECRET, 0), S3_SIGNATURE);
}

static void
signatures_that_are_none(void **state)
{
	static const char *const texts[] = {
		"Authorization: AWS4-HMAC-SHA256", "Authorization: AWS4-HMAC-SHA256 ", "Authorization: AWS4-HMAC-SHA256 " SCOPE,
		"Authorization: AWS4-HMAC-SHA256 Credential=a/b,SignedHeaders=host,Signature=c", "Authorization: Basic YTpi",
		"Authorization: AWS4-HMAC-SHA256 Credential=a/20130524/us-east-1/ec2/aws4_request,SignedHeaders=host,Signature=c",
		"Authorization: AWS4-HMAC-SHA256 " SCOPE ",SignedHeaders=,Signature=c"};

	for (size_t i = 0; i < ARRAY_NR(texts); i++)
		assert_int_not_equal(
			check("GET", "/", (const char *[]){texts[i], "x-amz-date: 20130524T000000Z", NULL}, EMPTY, SECRET, 0),
			S3_OK);
}

/* ---- bodies in pieces ---- */

static enum s3_code
sink(void *arg, const void *data, size_t len)
{
	s3_text_add(arg, data, len);
	return S3_OK;
}

/** Feed @body in steps of @step bytes. */
static enum s3_code
feed(const struct s3_auth *auth, const char *body, size_t len, size_t step, struct s3_text *ret_out, char *ret_trailer)
{
	struct s3_chunks c;
	enum s3_code     code = S3_OK;

	assert_true(s3_chunks_init(&c, auth));
	for (size_t at = 0; at < len && code == S3_OK; at += step)
		code = s3_chunks_feed(&c, body + at, MIN_OF(step, len - at), sink, ret_out);
	if (code == S3_OK && !s3_chunks_ended(&c))
		code = S3_INCOMPLETE_BODY;
	if (ret_trailer != NULL && !s3_chunks_trailer(&c, "x-amz-checksum-crc32", ret_trailer, 16))
		ret_trailer[0] = '\0';
	s3_chunks_fini(&c);
	return code;
}

/** The example of the reference: 66560 letters, signed from a header's signature on. */
static void
signed_pieces(void **state)
{
	static const char *const put[] = {"Host: s3.amazonaws.com",
					  "x-amz-date: 20130524T000000Z",
					  "x-amz-storage-class: REDUCED_REDUNDANCY",
					  "Authorization: AWS4-HMAC-SHA256 " SCOPE
					  ",SignedHeaders=content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;"
					  "x-amz-decoded-content-length;x-amz-storage-class,Signature="
					  "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9",
					  "x-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
					  "Content-Encoding: aws-chunked",
					  "x-amz-decoded-content-length: 66560",
					  "Content-Length: 66824",
					  NULL};
	struct s3_uri            uri;
	struct s3_headers        sent;
	struct s3_signed         what = {.method = "PUT", .uri = &uri, .headers = &sent};
	struct s3_text           body = {0}, out = {0};
	struct s3_auth           auth;
	char                     letters[65537];
	time_t                   now;

	memset(letters, 'a', sizeof(letters));
	letters[65536] = '\0';
	s3_text_fmt(&body, "10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648\r\n%s\r\n",
		    letters);
	s3_text_fmt(&body, "400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497\r\n%.1024s\r\n",
		    letters);
	s3_text_str(&body, "0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9\r\n\r\n");
	assert_true(s3_time_parse_amz("20130524T000000Z", &now));
	assert_true(s3_uri_parse("/examplebucket/chunkObject.txt", &uri));
	read_lines(put, &sent);
	assert_int_equal(s3_auth_read(&what, &auth), S3_OK);
	assert_int_equal(s3_auth_check(&what, &auth, SECRET, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", now), S3_OK);
	for (size_t step = 1; step < 100000; step = step * 7 + 1) {
		out.len = 0;
		assert_int_equal(feed(&auth, body.data, body.len, step, &out, NULL), S3_OK);
		assert_int_equal(out.len, 66560);
	}
	body.data[100] = 'b';
	assert_int_equal(feed(&auth, body.data, body.len, 4096, &out, NULL), S3_SIGNATURE);
	body.data[100] = 'a';
	assert_int_equal(feed(&auth, body.data, body.len - 100, 4096, &out, NULL), S3_INCOMPLETE_BODY);
	s3_uri_fini(&uri);
	s3_headers_fini(&sent);
	s3_text_fini(&body);
	s3_text_fini(&out);
}

static void
pieces_with_a_trailer(void **state)
{
	static const char        body[] = "5\r\nhello\r\n6\r\n world\r\n0\r\nx-amz-checksum-crc32:DUoRhQ==\r\n\r\n";
	static const char        minio[] = "b\r\nhello world\r\n0\r\nx-amz-checksum-crc32:DUoRhQ==\n\r\n\r\n";
	static const char *const bad[] = {"x\r\n", "5\r\nhello!\r\n0\r\n\r\n", "fffffffffffffffff\r\n",
					  "5\r\nhello\r\n0\r\n\r\nmore", "-5\r\n"};
	struct s3_text           out = {0};
	struct s3_sum            sum;
	char                     trailer[16], text[S3_SUM_TEXT_MAX];

	assert_int_equal(feed(NULL, body, strlen(body), 3, &out, trailer), S3_OK);
	assert_string_equal(out.data, "hello world");
	assert_true(s3_sum_init(&sum, s3_sum_kind_of("x-amz-checksum-crc32")));
	s3_sum_add(&sum, out.data, out.len);
	s3_sum_end(&sum, text);
	assert_string_equal(text, trailer);
	assert_int_equal(feed(NULL, minio, strlen(minio), 1, &out, trailer), S3_OK);
	assert_string_equal(text, trailer);
	for (size_t i = 0; i < ARRAY_NR(bad); i++)
		assert_int_equal(feed(NULL, bad[i], strlen(bad[i]), 2, &out, NULL), S3_INVALID_REQUEST);
	s3_text_fini(&out);
}

/** Of "123456789", as catalogues of checksums have them. */
static void
checksums(void **state)
{
	static const struct {
		const char *name, *text;
	} sums[] = {{"x-amz-checksum-crc32", "y/Q5Jg=="},
		    {"x-amz-checksum-crc32c", "4waSgw=="},
		    {"x-amz-checksum-crc64nvme", "rosUhgp5mIg="},
		    {"x-amz-checksum-sha1", "98O8HYCOBHMq32eZZczDTKeuNEE="},
		    {"X-Amz-Checksum-SHA256", "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU="}};

	for (size_t i = 0; i < ARRAY_NR(sums); i++) {
		struct s3_sum sum;
		char          text[S3_SUM_TEXT_MAX];

		assert_true(s3_sum_init(&sum, s3_sum_kind_of(sums[i].name)));
		s3_sum_add(&sum, "1234", 4);
		s3_sum_add(&sum, "56789", 5);
		s3_sum_end(&sum, text);
		assert_string_equal(text, sums[i].text);
	}
	assert_int_equal(s3_sum_kind_of("x-amz-checksum-md4"), S3_SUM_NONE);
}

/* ---- policies ---- */

static enum s3_verdict
ask(const char *policy, const char *user, const char *action, const char *key, const char *ip)
{
	struct s3_ask   a = {.user = user, .action = action, .bucket = "b", .key = key, .ip = ip};
	char            why[400] = "";
	json_t         *p = s3_policy_read(policy, strlen(policy), "b", why, sizeof(why));
	enum s3_verdict v;

	assert_string_equal(why, "");
	v = s3_policy_ask(p, &a);
	json_decref(p);
	return v;
}

#define STATEMENT(effect, who, action, resource, more) \
	"{\"Effect\":\"" effect "\",\"Principal\":" who ",\"Action\":\"" action "\",\"Resource\":\"arn:aws:s3:::" resource \
	"\"" more "}"

static void
policies(void **state)
{
	static const char all[] = "{\"Version\":\"2012-10-17\",\"Statement\":[" STATEMENT(
		"Allow", "\"*\"", "s3:Get*", "b/public/*", "") "," STATEMENT("Deny", "{\"AWS\":[\"arn:aws:iam::1:user/eve\"]}",
									     "s3:*", "b/*", "") "]}";
	static const char near[] = "{\"Statement\":" STATEMENT(
		"Allow", "\"*\"", "s3:PutObject", "b/*", ",\"Condition\":{\"IpAddress\":{\"aws:SourceIp\":\"10.1.0.0/16\"}}") "}";
	static const char *const bad[] = {
		"",
		"[]",
		"{}",
		"{\"Statement\":[{}]}",
		"{\"Statement\":" STATEMENT("Allow", "\"*\"", "s3:*", "other/*", "") "}",
		"{\"Statement\":" STATEMENT("Maybe", "\"*\"", "s3:*", "b/*", "") "}",
		"{\"Statement\":" STATEMENT("Allow", "\"*\"", "s3:*", "b/*",
					    ",\"Condition\":{\"Null\":{\"aws:SourceIp\":\"x\"}}") "}",
		"{\"Statement\":" STATEMENT("Allow", "\"*\"", "s3:*", "b/*", ",\"Condition\":{\"Bool\":{\"aws:Moon\":\"x\"}}") "}"};

	assert_int_equal(ask(all, "", "s3:GetObject", "public/a", ""), S3_ALLOW);
	assert_int_equal(ask(all, "", "s3:GetObject", "secret", ""), S3_SILENT);
	assert_int_equal(ask(all, "", "s3:PutObject", "public/a", ""), S3_SILENT);
	assert_int_equal(ask(all, "eve", "s3:GetObject", "public/a", ""), S3_DENY);
	assert_int_equal(ask(near, "", "s3:PutObject", "a", "10.1.200.3"), S3_ALLOW);
	assert_int_equal(ask(near, "", "s3:PutObject", "a", "10.2.0.1"), S3_SILENT);
	for (size_t i = 0; i < ARRAY_NR(bad); i++) {
		char why[400] = "";

		assert_null(s3_policy_read(bad[i], strlen(bad[i]), "b", why, sizeof(why)));
		assert_string_not_equal(why, "");
	}
	assert_true(s3_policy_like("a*c?e*", "abbcdefg"));
	assert_false(s3_policy_like("a*c?e", "abbcdefg"));
}

/* ---- XML, addresses, times ---- */

/** Deeper than any document of S3. */
static const char deep[] = "<Delete><a><a><a><a><a><a><a><a><a><a><a><a><a><a><a><a><a/></a></a></a></a></a></a></"
			   "a></a></a></a></a></a></a></a></a></a></Delete>";

static void
documents(void **state)
{
	static const char        good[] = "<?xml version=\"1.0\"?><Delete "
					  "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Object><Key>a&amp;b</Key></Object>"
					  "<Quiet>true</Quiet><Object><Key>c</Key></Object></Delete>";
	static const char *const bad[] = {"", "<Delete>", "<Other/>",
					  "<!DOCTYPE Delete [<!ENTITY a \"aaaa\">]><Delete>&a;</Delete>",
					  deep};
	struct s3_xml           *x = s3_xml_read(good, strlen(good), "Delete");
	const struct s3_xml     *object = s3_xml_child(x, "Object");
	struct s3_text           t = {0};

	assert_string_equal(s3_xml_text(object, "Key"), "a&b");
	assert_string_equal(s3_xml_text(s3_xml_next(object), "Key"), "c");
	assert_null(s3_xml_next(s3_xml_next(object)));
	assert_string_equal(s3_xml_text(x, "None"), "");
	s3_xml_free(x);
	for (size_t i = 0; i < ARRAY_NR(bad); i++)
		assert_null(s3_xml_read(bad[i], strlen(bad[i]), "Delete"));
	s3_text_xml(&t, "<a & \"b\">\x01\xff\xc3\xa9\r");
	assert_string_equal(t.data, "&lt;a &amp; &quot;b&quot;&gt;??\xc3\xa9&#13;");
	s3_text_fini(&t);
	s3_text_xml_key(&t, "<\x01\x1f\xff\xc3\xa9\r");
	assert_string_equal(t.data, "&lt;&#x1;&#x1f;\xff\xc3\xa9&#13;");
	s3_text_fini(&t);
}

static void
addresses(void **state)
{
	static const char *const bad[] = {"", "x", "/%", "/%2", "/%zz", "/a%00b", "/?a=%00"};
	struct s3_uri            uri;

	assert_true(s3_uri_parse("/b/a%20b+c?x=1+2&y&&z=%26", &uri));
	assert_string_equal(uri.path, "/b/a b+c");
	assert_string_equal(s3_uri_arg(&uri, "x"), "1 2");
	assert_string_equal(s3_uri_arg(&uri, "y"), "");
	assert_string_equal(s3_uri_arg(&uri, "z"), "&");
	assert_null(s3_uri_arg(&uri, "w"));
	s3_uri_fini(&uri);
	for (size_t i = 0; i < ARRAY_NR(bad); i++) {
		assert_false(s3_uri_parse(bad[i], &uri));
		s3_uri_fini(&uri);
	}
}

static void
times(void **state)
{
	char   buf[S3_TIME_BYTES];
	time_t t;

	assert_true(s3_time_parse("Fri, 24 May 2013 00:00:00 GMT", &t));
	assert_int_equal(t, 1369353600);
	assert_string_equal(s3_time_http(t, buf), "Fri, 24 May 2013 00:00:00 GMT");
	assert_string_equal(s3_time_iso((struct timespec){t, 5000000}, buf), "2013-05-24T00:00:00.005Z");
	assert_true(s3_time_parse(buf, &t) && t == 1369353600);
	assert_true(s3_time_parse("2013-05-24", &t) && t == 1369353600);
	assert_false(s3_time_parse("yesterday", &t));
	assert_false(s3_time_parse_amz("2013-05-24T00:00Z", &t));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(signatures_of_the_reference),
		cmocka_unit_test(signatures_that_are_none),
		cmocka_unit_test(signed_pieces),
		cmocka_unit_test(pieces_with_a_trailer),
		cmocka_unit_test(checksums),
		cmocka_unit_test(policies),
		cmocka_unit_test(documents),
		cmocka_unit_test(addresses),
		cmocka_unit_test(times),
	};

	return cmocka_run_group_tests_name("s3 text", tests, NULL, NULL);
}
