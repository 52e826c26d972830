/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: what anybody can send to the S3 gateway. The first byte chooses who reads the rest. */
#include <stdlib.h>
#include <string.h>

#include "fuzz_replay.h"
#include "s3/s3_accept.h"
#include "s3/s3_chunk.h"
#include "s3/s3_policy.h"
#include "s3/s3_rule.h"
#include "s3/s3_text.h"
#include "s3/s3_xml.h"

void
fuzz_start(void)
{
}

/** Lines "name:value"; one without a colon is the header that says who signed. */
static bool
read_headers(char *lines, struct s3_headers *headers)
{
	bool good = s3_headers_add(headers, "x-amz-date", "20130524T000000Z");

	while (good && lines != NULL) {
		char *value = strsep(&lines, "\n"), *name = strsep(&value, ":");

		good = value == NULL ? s3_headers_add(headers, "Authorization", name) : s3_headers_add(headers, name, value);
	}
	return good;
}

/** A line with the target, and then headers. */
static void
request(char *text)
{
	const struct s3_takes  takes = {"versionId response-*", S3_TAKES_SOURCE};
	struct s3_uri          uri;
	struct s3_auth         auth;
	struct s3_headers      headers = {0};
	const struct s3_signed what = {.method = "GET", .uri = &uri, .headers = &headers};
	const struct s3_offer  offer = {.method = "GET", .uri = &uri, .headers = &headers};
	const char            *target = strsep(&text, "\n");
	char                   why[400] = "";

	if (s3_uri_parse(target, &uri) && read_headers(text, &headers) && s3_headers_add_query(&headers, &uri)) {
		if (s3_auth_read(&what, &auth) == S3_OK && auth.kind != S3_AUTH_NONE &&
		    s3_auth_check(&what, &auth, "secret", "UNSIGNED-PAYLOAD", 1369353600) == S3_OK)
			abort(); /* nobody can know the signature */
		if ((s3_accept(&offer, &takes, why, sizeof(why)) == S3_OK) != (why[0] == '\0'))
			abort();
	}
	s3_headers_fini(&headers);
	s3_uri_fini(&uri);
}

static void
document(const char *data, size_t size)
{
	char why[400] = "";

	s3_xml_free(s3_xml_read(data, size, "Delete"));
	if (s3_rules_check(data, size, why, sizeof(why)) != (why[0] == '\0'))
		abort();
}

static enum s3_code
count(void *arg, const void *data, size_t len)
{
	*(size_t *)arg += len;
	return S3_OK;
}

/** In two halves it must come to the same as at once. */
static void
pieces(const char *data, size_t size)
{
	struct s3_auth   auth = {.date = "20130524T000000Z", .scope = "20130524/a/s3/aws4_request", .signature = "x"};
	struct s3_chunks one, two;
	size_t           nr_one = 0, nr_two = 0, half = size / 2;
	char             trailer[64];
	enum s3_code     code_one, code_two;

	if (!s3_chunks_init(&one, size % 2 ? &auth : NULL) || !s3_chunks_init(&two, size % 2 ? &auth : NULL))
		abort();
	code_one = s3_chunks_feed(&one, data, size, count, &nr_one);
	code_two = s3_chunks_feed(&two, data, half, count, &nr_two);
	if (code_two == S3_OK)
		code_two = s3_chunks_feed(&two, data + half, size - half, count, &nr_two);
	if (code_one != code_two || (code_one == S3_OK && (nr_one != nr_two || s3_chunks_ended(&one) != s3_chunks_ended(&two))))
		abort();
	(void)s3_chunks_trailer(&one, "x-amz-checksum-crc32", trailer, sizeof(trailer));
	s3_chunks_fini(&one);
	s3_chunks_fini(&two);
}

static void
policy(const char *data, size_t size)
{
	const struct s3_ask ask = {.user = "u", .action = "s3:GetObject", .bucket = "b", .key = "k", .ip = "127.0.0.1"};
	char                why[400] = "";
	json_t             *p = s3_policy_read(data, size, "b", why, sizeof(why));

	if ((p == NULL) != (why[0] != '\0'))
		abort();
	if (p != NULL && s3_policy_ask(p, &ask) == S3_DENY_UNCLEAR)
		abort(); /* what is accepted is understood */
	if (p == NULL)   /* an earlier release may have stored it */
		p = json_loadb(data, size, 0, NULL);
	(void)s3_policy_ask(p, &ask);
	(void)s3_policy_is_public(p);
	json_decref(p);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct s3_text out = {0};
	time_t         t;
	char          *text;

	if (size == 0 || (text = strndup((const char *)data + 1, size - 1)) == NULL)
		return 0;
	if (data[0] % 5 == 0)
		request(text);
	else if (data[0] % 5 == 1)
		pieces((const char *)data + 1, size - 1);
	else if (data[0] % 5 == 2)
		document((const char *)data + 1, size - 1);
	else if (data[0] % 5 == 3)
		policy((const char *)data + 1, size - 1);
	else
		s3_text_xml(&out, text);
	(void)s3_time_parse(text, &t);
	s3_text_fini(&out);
	free(text);
	return 0;
}
