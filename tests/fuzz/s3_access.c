/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: forms, session tokens, ACLs and notification rules of the S3 gateway. The first byte chooses who reads the rest. */
#include <stdlib.h>
#include <string.h>

#include "fuzz_replay.h"
#include "s3/s3_acl.h"
#include "s3/s3_base64.h"
#include "s3/s3_event.h"
#include "s3/s3_form_data.h"
#include "s3/s3_form_policy.h"
#include "s3/s3_session.h"

void
fuzz_start(void)
{
}

static enum s3_code
begin_file(void *arg)
{
	s3_text_str(arg, "file:");
	return S3_OK;
}

static enum s3_code
take_file(void *arg, const void *data, size_t len)
{
	s3_text_add(arg, data, len);
	return S3_OK;
}

static enum s3_code
feed_in_pieces(struct s3_form_data *f, struct s3_text *file, const char *data, size_t size, size_t piece)
{
	enum s3_code code = s3_form_data_init(f, "multipart/form-data; boundary=b");

	s3_text_str(file, "");
	f->begin_file = begin_file;
	f->take_file = take_file;
	f->arg = file;
	for (size_t at = 0; code == S3_OK && at < size; at += piece)
		code = s3_form_data_feed(f, data + at, MIN_OF(piece, size - at));
	return code;
}

static void
check_fields(const json_t *fields)
{
	struct s3_form_range range = {0, UINT64_MAX};
	struct s3_auth       auth;
	char                 why[400] = "";

	if (s3_auth_read_form(fields, &auth) == S3_OK && auth.kind != S3_AUTH_NONE &&
	    s3_auth_check_form(&auth, "secret", json_string_value(json_object_get(fields, "policy"))) == S3_OK)
		abort(); /* nobody can know the signature */
	if ((s3_form_policy_check(fields, 1369353600, &range, why, sizeof(why)) == S3_OK) != (why[0] == '\0'))
		abort();
}

/** In small pieces it must come to the same as at once. */
static void
read_form(const char *data, size_t size, const char *text)
{
	struct s3_form_data whole, split, typed;
	struct s3_text      a = {0}, b = {0};

	if (feed_in_pieces(&whole, &a, data, size, size) != feed_in_pieces(&split, &b, data, size, 1 + size % 7) ||
	    s3_form_data_ended(&whole) != s3_form_data_ended(&split) || !json_equal(whole.fields, split.fields) || a.len != b.len ||
	    memcmp(a.data, b.data, a.len) != 0)
		abort();
	check_fields(whole.fields);
	if (s3_form_data_init(&typed, text) == S3_OK && strlen(typed.delimiter) <= 4)
		abort();
	s3_form_data_fini(&whole);
	s3_form_data_fini(&split);
	s3_form_data_fini(&typed);
	s3_text_fini(&a);
	s3_text_fini(&b);
}

static void
read_form_policy(const char *data, size_t size, const char *text)
{
	struct s3_text encoded = {0}, decoded = {0};
	json_t        *fields;

	s3_text_str(&encoded, "");
	s3_base64_encode(&encoded, data, size);
	if (!s3_base64_decode(&decoded, encoded.data, encoded.len) || decoded.len != size || memcmp(decoded.data, data, size) != 0)
		abort();
	fields = json_pack("{s:s, s:s, s:s, s:s}", "policy", encoded.data, "bucket", "b", "key", "in/x", "content-type", "a/b");
	check_fields(fields);
	json_decref(fields);
	s3_text_fini(&encoded);
	s3_text_fini(&decoded);
}

static void
read_token(const char *data, size_t size, const char *text)
{
	struct s3_session session;
	char              secret[S3_SESSION_SECRET_BYTES];

	if (s3_session_read(text, &session) == S3_OK && s3_session_check(&session, text, "secret", 0, secret) != S3_INVALID_TOKEN)
		abort();
	s3_session_fini(&session);
}

static void
read_acl(const char *data, size_t size, const char *text)
{
	struct s3_xml *doc = s3_xml_read(data, size, "AccessControlPolicy"), *again;
	const char    *acl = doc == NULL ? NULL : s3_acl_read(doc, "u");
	struct s3_text out = {0};

	s3_acl_write(&out, acl, "u");
	again = s3_xml_read(out.data, out.len, "AccessControlPolicy");
	if (strcmp(s3_acl_read(again, "u"), acl == NULL ? "private" : acl) != 0)
		abort();
	s3_xml_free(again);
	s3_xml_free(doc);
	s3_text_fini(&out);
}

/** NULL: they are refused. */
static json_t *
rules_of(const char *data, size_t size)
{
	struct s3_xml *doc = s3_xml_read(data, size, "NotificationConfiguration");
	json_t        *rules = NULL;
	char           why[400] = "";

	if (doc != NULL && s3_xml_fits(doc, s3_event_shapes, why, sizeof(why)) &&
	    s3_event_rules_read(doc, &rules, why, sizeof(why)) != S3_OK && why[0] == '\0')
		abort();
	s3_xml_free(doc);
	return rules;
}

static void
read_stored_event(const char *data, size_t size, const char *valid_message)
{
	char *stored = s3_event_pack("hook", valid_message), *webhook, *message;

	(void)!s3_event_unpack(data, size, "b", &webhook, &message);
	free(webhook);
	free(message);
	if (!s3_event_unpack(stored, strlen(stored), "b", &webhook, &message) || strcmp(webhook, "hook") != 0 ||
	    strcmp(message, valid_message) != 0)
		abort();
	free(webhook);
	free(message);
	free(stored);
}

static void
read_notification(const char *data, size_t size, const char *text)
{
	const struct s3_event event = {"s3:ObjectCreated:Put", text, NULL, "0", 1, "b", "u", "u", "::1", "1"};
	json_t               *rules = rules_of(data, size), *again;
	struct s3_text        out = {0};
	char                 *message = s3_event_message(json_array_get(rules, 0), &event);

	s3_event_rules_write(&out, rules);
	again = rules_of(out.data, out.len);
	if (message == NULL || (rules != NULL && !json_equal(rules, again)))
		abort();
	(void)s3_event_webhook(json_array_get(rules, 0), &event);
	read_stored_event(data, size, message);
	free(message);
	json_decref(rules);
	json_decref(again);
	s3_text_fini(&out);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const readers[])(const char *data, size_t size, const char *text) = {
		read_form, read_form_policy, read_token, read_acl, read_notification,
	};
	char *text;

	if (size == 0 || (text = strndup((const char *)data + 1, size - 1)) == NULL)
		return 0;
	readers[data[0] % ARRAY_NR(readers)]((const char *)data + 1, size - 1, text);
	free(text);
	return 0;
}
