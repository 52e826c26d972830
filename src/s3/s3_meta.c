/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_meta.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_acl.h"
#include "s3/s3_expiry.h"
#include "s3/s3_intact.h"
#include "s3/s3_lock.h"
#include "s3/s3_sse.h"
#include "s3/s3_xml.h"

#define USER_PREFIX   "x-amz-meta-"
#define USER_MAX      2048
#define TAGS_MAX      10
#define TAG_KEY_MAX   128
#define TAG_VALUE_MAX 256

/** Headers that come back as they were, and the parameter that overrides each. */
static const struct {
	const char *name, *override;
} kept[] = {
	{"Content-Type", "response-content-type"},
	{"Content-Encoding", "response-content-encoding"},
	{"Content-Language", "response-content-language"},
	{"Content-Disposition", "response-content-disposition"},
	{"Cache-Control", "response-cache-control"},
	{"Expires", "response-expires"},
	{"x-amz-website-redirect-location", ""},
};

/* ---- of requests ---- */

struct user_meta {
	json_t *all;
	size_t  bytes;
};

static void
take_user(struct user_meta *u, const char *name, const char *value)
{
	const char *key;

	if (strncmp(name, USER_PREFIX, strlen(USER_PREFIX)) != 0)
		return;
	key = name + strlen(USER_PREFIX);
	u->bytes += strlen(key) + strlen(value);
	/* Headers are bytes; what is no UTF-8 is kept as if it were Latin-1, which names every byte. */
	if (json_object_set_new(u->all, key, json_string(value)) != 0) {
		struct s3_text t = {0};

		for (const unsigned char *p = (const unsigned char *)value; *p != '\0'; p++)
			if (*p < 0x80)
				s3_text_add(&t, p, 1);
			else
				s3_text_add(&t, (char[]){(char)(0xc0 | *p >> 6), (char)(0x80 | (*p & 0x3f))}, 2);
		json_object_set_new(u->all, key, json_string(t.data == NULL ? "" : t.data));
		s3_text_fini(&t);
	}
}

/** Without "aws-chunked", which says how the body came. */
static void
strip_chunked(const char *value, char *buf, size_t bytes)
{
	size_t len = 0;

	buf[0] = '\0';
	for (const char *p = value; *p != '\0';) {
		size_t word;

		p += strspn(p, ", ");
		word = strcspn(p, ", ");
		if (word > 0 && !(word == 11 && strncmp(p, "aws-chunked", word) == 0) && len + word + 2 < bytes)
			len += (size_t)snprintf(buf + len, bytes - len, "%s%.*s", len > 0 ? "," : "", (int)word, p);
		p += word;
	}
}

static json_t *
read_headers(const struct s3_req *r)
{
	json_t *headers = json_object();
	char    buf[256];

	for (size_t i = 0; i < ARRAY_NR(kept); i++) {
		const char *value = s3_header(r, kept[i].name);

		if (value != NULL && strcmp(kept[i].name, "Content-Encoding") == 0) {
			strip_chunked(value, buf, sizeof(buf));
			value = buf;
		}
		if (value != NULL && value[0] != '\0')
			json_object_set_new(headers, kept[i].name, json_string(value));
	}
	return headers;
}

enum s3_code
s3_meta_read(struct s3_req *r, json_t **ret_meta)
{
	struct user_meta user = {.all = json_object()};
	const char      *tagging = s3_header(r, "x-amz-tagging");
	json_t          *meta = json_object(), *tags = NULL;
	enum s3_code     code = S3_OK;

	for (uint32_t i = 0; i < r->sent.nr; i++)
		take_user(&user, r->sent.all[i].name, r->sent.all[i].value);
	if (tagging != NULL && tagging[0] != '\0')
		code = s3_permit_unless_denied(r, "s3:PutObjectTagging", &(struct s3_resource){r->bucket, r->config, r->key});
	if (code == S3_OK && tagging != NULL)
		code = s3_tags_from_header(r, tagging, &tags);
	if (code == S3_OK)
		code = s3_lock_read_headers(r, meta);
	if (code == S3_OK && user.bytes > USER_MAX)
		code = S3_METADATA_TOO_LARGE;
	if (json_object_size(user.all) > 0)
		json_object_set(meta, "user", user.all);
	json_object_set_new(meta, "headers", read_headers(r));
	if (json_object_size(tags) > 0)
		json_object_set(meta, "tags", tags);
	if (s3_acl_is_public(s3_header(r, "x-amz-acl"))) /* s3_permit_op() has checked it */
		json_object_set_new(meta, "acl", json_string(s3_header(r, "x-amz-acl")));
	json_decref(user.all);
	json_decref(tags);
	if (code != S3_OK)
		json_decref(meta);
	else
		*ret_meta = meta;
	return code;
}

/* ---- of answers ---- */

void
s3_meta_write(struct s3_req *r, const struct s3_object *obj)
{
	const json_t *headers = json_object_get(obj->meta, "headers");
	char          text[S3_TIME_BYTES], etag[S3_ETAG_BYTES + 2], name[300];
	const char   *key;
	json_t       *value;

	snprintf(etag, sizeof(etag), "\"%s\"", obj->etag);
	s3_set_header(r, "ETag", etag);
	s3_set_header(r, "Last-Modified", s3_time_http(obj->st.st_mtim.tv_sec, text));
	s3_set_header(r, "Accept-Ranges", "bytes");
	for (size_t i = 0; i < ARRAY_NR(kept); i++) {
		const char *given = kept[i].override[0] == '\0' ? NULL : s3_arg(r, kept[i].override);

		given = given != NULL ? given : json_string_value(json_object_get(headers, kept[i].name));
		if (given == NULL && i == 0)
			given = S_ISDIR(obj->st.st_mode) ? "application/x-directory" : "binary/octet-stream";
		if (given != NULL)
			s3_set_header(r, kept[i].name, given);
	}
	json_object_foreach(json_object_get(obj->meta, "user"), key, value) {
		/* s3cmd keeps an MD5 here, and believes it more than the ETag: it is gone with the content it was of. */
		if (strcmp(key, "s3cmd-attrs") == 0 && !s3_object_is_as_stored(obj))
			continue;
		snprintf(name, sizeof(name), USER_PREFIX "%s", key);
		/* libmicrohttpd sends no header whose value is empty. Clients strip a space. */
		s3_set_header(r, name, json_string_length(value) == 0 ? " " : json_string_value(value));
	}
	if (json_object_size(json_object_get(obj->meta, "tags")) > 0) {
		snprintf(text, sizeof(text), "%zu", json_object_size(json_object_get(obj->meta, "tags")));
		s3_set_header(r, "x-amz-tagging-count", text);
	}
	if (json_object_get(obj->meta, "version") != NULL && s3_intact_has_id(obj))
		s3_set_header(r, "x-amz-version-id", s3_version_of(obj));
	if (s3_arg(r, "versionId") == NULL && S_ISREG(obj->st.st_mode))
		s3_expiry_report_stored(r, obj);
	s3_lock_report(r, obj->meta);
	s3_sse_report(r, obj->meta);
}

/* ---- conditions ---- */

bool
s3_meta_has_etag(const char *list, const char *etag)
{
	for (const char *p = list; *p != '\0';) {
		size_t len;

		p += strspn(p, ", ");
		if (strncmp(p, "W/", 2) == 0)
			p += 2;
		p += *p == '"';
		len = strcspn(p, "\", ");
		if ((len == 1 && *p == '*') || (len == strlen(etag) && strncmp(p, etag, len) == 0))
			return true;
		p += len + (p[len] == '"');
	}
	return false;
}

static const char *
condition(const struct s3_req *r, const char *prefix, const char *name)
{
	char full[64];

	snprintf(full, sizeof(full), "%s%s", prefix, name);
	return s3_header(r, full);
}

enum s3_code
s3_meta_conditions(struct s3_req *r, const char *prefix, const struct s3_object *obj)
{
	const char *match = condition(r, prefix, "If-Match"), *none = condition(r, prefix, "If-None-Match"),
		   *since = condition(r, prefix, "If-Modified-Since"), *unmodified = condition(r, prefix, "If-Unmodified-Since");
	bool   reads = prefix[0] == '\0' && (strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0);
	time_t t;

	/* HTTP has readers ignore a date that is not valid. A copy would overwrite its destination against the client's wish. */
	if (!reads && ((since != NULL && !s3_time_parse(since, &t)) || (unmodified != NULL && !s3_time_parse(unmodified, &t))))
		return s3_fail(r, S3_INVALID_ARGUMENT, "The date of a condition must look like Sat, 31 Jan 2026 12:00:00 GMT");
	if (match != NULL && !s3_meta_has_etag(match, obj->etag))
		return S3_PRECONDITION_FAILED;
	if (match == NULL && unmodified != NULL && s3_time_parse(unmodified, &t) && obj->st.st_mtim.tv_sec > t)
		return S3_PRECONDITION_FAILED;
	if (none != NULL && s3_meta_has_etag(none, obj->etag))
		return reads ? S3_NOT_MODIFIED : S3_PRECONDITION_FAILED;
	if (none == NULL && since != NULL && s3_time_parse(since, &t) && obj->st.st_mtim.tv_sec <= t)
		return reads ? S3_NOT_MODIFIED : S3_PRECONDITION_FAILED;
	return S3_OK;
}

/* ---- tags ---- */

static enum s3_code
add_tag(struct s3_req *r, json_t *tags, const char *key, const char *value, uint32_t max)
{
	if (key[0] == '\0' || strlen(key) > 4 * TAG_KEY_MAX || strlen(value) > 4 * TAG_VALUE_MAX)
		return s3_fail(r, S3_INVALID_ARGUMENT, "A tag has a key of 1 to 128 characters, and a value of up to 256");
	if (json_object_get(tags, key) != NULL)
		return s3_fail(r, S3_INVALID_ARGUMENT, "Two tags have the same key");
	if (json_object_size(tags) == max)
		return s3_fail(r, S3_INVALID_ARGUMENT, "There can be up to %u tags", max);
	return json_object_set_new(tags, key, json_string(value)) == 0 ? S3_OK : S3_INVALID_ARGUMENT;
}

enum s3_code
s3_tags_from_header(struct s3_req *r, const char *text, json_t **ret_tags)
{
	struct s3_text target = {0};
	struct s3_uri  uri;
	json_t        *tags = json_object();
	enum s3_code   code = S3_OK;

	s3_text_fmt(&target, "/?%s", text);
	if (target.failed || !s3_uri_parse(target.data, &uri))
		code = s3_fail(r, S3_INVALID_ARGUMENT, "x-amz-tagging is not a list like a=b&c=d");
	for (uint32_t i = 0; code == S3_OK && i < uri.arg_nr; i++)
		code = add_tag(r, tags, uri.args[i].name, uri.args[i].value, TAGS_MAX);
	if (!target.failed)
		s3_uri_fini(&uri);
	s3_text_fini(&target);
	if (code != S3_OK)
		json_decref(tags);
	else
		*ret_tags = tags;
	return code;
}

enum s3_code
s3_tags_from_xml(struct s3_req *r, uint32_t max, json_t **ret_tags)
{
	static const struct s3_xml_shape shapes[] = {
		{"Tagging", "TagSet"},
		{"TagSet", NULL, "Tag"},
		{"Tag", "Key Value"},
		{0},
	};
	struct s3_xml *doc;
	json_t        *tags = json_object();
	enum s3_code   code = s3_body_document(r, shapes, &doc);

	for (const struct s3_xml *x = s3_xml_child(s3_xml_child(doc, "TagSet"), "Tag"); code == S3_OK && x != NULL;
	     x = s3_xml_next(x))
		code = add_tag(r, tags, s3_xml_text(x, "Key"), s3_xml_text(x, "Value"), max);
	s3_xml_free(doc);
	if (code != S3_OK)
		json_decref(tags);
	else
		*ret_tags = tags;
	return code;
}

void
s3_tags_to_xml(struct s3_req *r, const json_t *tags)
{
	const char *key;
	json_t     *value;

	s3_text_str(
		&r->out,
		"<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Tagging xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><TagSet>");
	json_object_foreach((json_t *)tags, key, value) {
		s3_text_str(&r->out, "<Tag>");
		s3_text_tag(&r->out, "Key", key);
		s3_text_tag(&r->out, "Value", json_string_value(value));
		s3_text_str(&r->out, "</Tag>");
	}
	s3_text_str(&r->out, "</TagSet></Tagging>\n");
}
