/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Uploads from the form of a browser (POST Object). When the file begins, all other fields are known. The request then becomes a
 * PUT: its fields become headers, and the file becomes its body. So a form is permitted, checked and stored as a PUT is.
 */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_form_data.h"
#include "s3/s3_form_policy.h"
#include "s3/s3_meta.h"

#define FILENAME "${filename}"

struct s3_form {
	struct s3_form_data  data;
	struct s3_form_range range;
	uint64_t             file_bytes;
};

/** Fields that become the header of their name. */
static const char header_fields[] = "cache-control content-type content-disposition content-encoding content-language content-md5 "
				    "expires x-amz-acl x-amz-meta-* x-amz-storage-class x-amz-website-redirect-location "
				    "x-amz-checksum-* x-amz-server-side-encryption* x-amz-object-lock-*";
static const char signature_fields[] = "x-amz-algorithm x-amz-credential x-amz-date x-amz-signature x-amz-security-token";
/** The headers of the POST that stay. No signature covers them, so they must not describe the object. */
static const char transport_headers[] = "host origin referer user-agent";

static const char *
field_of(const struct s3_req *r, const char *name)
{
	return json_string_value(json_object_get(r->form->data.fields, name));
}

/* ---- from fields to a PUT ---- */

/** Replaces each ${filename} in the fields. Some browsers send a whole path, of which the last part counts. */
static enum s3_code
expand_filename(struct s3_form_data *data)
{
	const char *filename = data->filename == NULL ? "" : data->filename, *name;
	json_t     *value;

	while (strpbrk(filename, "/\\") != NULL)
		filename = strpbrk(filename, "/\\") + 1;
	json_object_foreach(data->fields, name, value) {
		const char    *text = json_string_value(value), *at;
		struct s3_text expanded = {0};
		enum s3_code   code = S3_OK;

		while ((at = strstr(text, FILENAME)) != NULL && expanded.len <= S3_FORM_FIELDS_MAX) {
			s3_text_add(&expanded, text, (size_t)(at - text));
			s3_text_str(&expanded, filename);
			text = at + strlen(FILENAME);
		}
		s3_text_str(&expanded, text);
		if (expanded.len > S3_FORM_FIELDS_MAX)
			code = S3_POST_FIELDS_TOO_LARGE;
		else if (expanded.failed || json_string_set_nocheck(value, expanded.data) != 0)
			code = S3_INTERNAL;
		s3_text_fini(&expanded);
		if (code != S3_OK)
			return code;
	}
	return S3_OK;
}

static enum s3_code
check_fields(struct s3_req *r)
{
	struct s3_form *form = r->form;
	enum s3_code    code = s3_authenticate_form(r, form->data.fields);

	if (code == S3_OK)
		code = expand_filename(&form->data);
	if (code != S3_OK)
		return code;
	if (field_of(r, "key") == NULL || field_of(r, "key")[0] == '\0')
		return s3_fail(r, S3_INVALID_ARGUMENT, "The form needs a field \"key\" that is not empty, before the file");
	if (field_of(r, "bucket") != NULL && strcmp(field_of(r, "bucket"), r->bucket) != 0)
		return s3_fail(r, S3_INVALID_ARGUMENT, "The field \"bucket\" names another bucket than the URL does");
	if (json_object_set_new(form->data.fields, "bucket", json_string(r->bucket)) != 0)
		return S3_INTERNAL;
	if (r->auth.kind == S3_AUTH_NONE)
		return S3_OK;
	return s3_form_policy_check(form->data.fields, time(NULL), &form->range, r->detail, sizeof(r->detail));
}

static enum s3_code
add_header(struct s3_req *r, struct s3_headers *headers, const char *name, const char *value)
{
	for (const char *c = name; *c != '\0'; c++)
		if (!isalnum((unsigned char)*c) && strchr("-_.", *c) == NULL)
			return s3_fail(r, S3_INVALID_ARGUMENT, "The name of the field %.100s cannot be that of a header", name);
	if (strpbrk(value, "\r\n") != NULL)
		return s3_fail(r, S3_INVALID_ARGUMENT, "The field %.100s has a line break", name);
	if (s3_headers_get(headers, name) != NULL)
		return s3_fail(r, S3_INVALID_ARGUMENT, "Two fields set %.100s", name);
	return s3_headers_add(headers, name, value) ? S3_OK : S3_INTERNAL;
}

/** The field has the document of PutObjectTagging, and the header has "a=b&c=d". */
static enum s3_code
add_tagging(struct s3_req *r, struct s3_headers *headers, const char *document)
{
	struct s3_text text = {0};
	const char    *name;
	json_t        *tags = NULL, *value;
	enum s3_code   code;

	s3_text_str(&r->body, document);
	code = s3_tags_from_xml(r, 10, &tags);
	s3_text_fini(&r->body);
	json_object_foreach(tags, name, value) {
		s3_text_str(&text, text.len == 0 ? "" : "&");
		s3_text_url(&text, name, strlen(name), "");
		s3_text_str(&text, "=");
		s3_text_url(&text, json_string_value(value), json_string_length(value), "");
	}
	if (code == S3_OK && text.failed)
		code = S3_INTERNAL;
	if (code == S3_OK && text.len > 0)
		code = add_header(r, headers, "x-amz-tagging", text.data);
	json_decref(tags);
	s3_text_fini(&text);
	return code;
}

/** Other fields, such as those of buttons, mean nothing to S3. */
static enum s3_code
add_field(struct s3_req *r, struct s3_headers *headers, const char *name, const char *value)
{
	if (strcmp(name, "acl") == 0)
		return add_header(r, headers, "x-amz-acl", value);
	if (strcmp(name, "tagging") == 0)
		return add_tagging(r, headers, value);
	if (s3_words_have(header_fields, name))
		return add_header(r, headers, name, value);
	if (s3_is_amz_name(name) && !s3_words_have(signature_fields, name))
		return s3_fail(r, S3_NOT_IMPLEMENTED, "The gateway does not implement the field %.100s, and did nothing", name);
	return S3_OK;
}

static enum s3_code
replace_headers(struct s3_req *r)
{
	struct s3_headers headers = {0};
	const char       *name;
	json_t           *value;
	enum s3_code      code = add_header(r, &headers, "transfer-encoding", "chunked"); /* the file's length is not known */

	for (const struct s3_header *h = r->sent.all; code == S3_OK && h < r->sent.all + r->sent.nr; h++) {
		if (s3_words_have(header_fields, h->name) && s3_is_amz_name(h->name))
			code = s3_fail(r, S3_INVALID_ARGUMENT, "A form must have %.100s as a field, not as a header", h->name);
		else if (s3_words_have(transport_headers, h->name))
			code = add_header(r, &headers, h->name, h->value);
	}
	json_object_foreach(r->form->data.fields, name, value)
		if (code == S3_OK)
			code = add_field(r, &headers, name, json_string_value(value));
	if (code != S3_OK) {
		s3_headers_fini(&headers);
		return code;
	}
	s3_headers_fini(&r->sent);
	r->sent = headers;
	return S3_OK;
}

static enum s3_code
begin_file(void *arg)
{
	struct s3_req *r = arg;
	enum s3_code   code = check_fields(r);

	if (code == S3_OK)
		code = s3_permit_refresh(r);
	if (code == S3_OK)
		code = replace_headers(r);
	if (code != S3_OK)
		return code;
	r->key = field_of(r, "key");
	code = s3_route_as_put(r);
	if (code != S3_OK)
		return code;
	s3_body_start(r);
	return r->code;
}

static enum s3_code
take_file(void *arg, const void *data, size_t len)
{
	struct s3_req *r = arg;

	r->form->file_bytes += len;
	if (r->form->file_bytes > r->form->range.max_bytes)
		return s3_fail(r, S3_ENTITY_TOO_LARGE, "The policy of the form allows at most %" PRIu64 " bytes",
			       r->form->range.max_bytes);
	s3_body_take(r, data, len);
	return r->code;
}

/* ---- the response ---- */

static void
write_redirect(struct s3_req *r, const char *url, const char *etag, struct s3_text *location)
{
	size_t len = strcspn(url, "#");

	s3_text_url(location, url, len, "!$%&'()*+,/:;=?@[]");
	s3_text_fmt(location, "%cbucket=%s&key=", memchr(url, '?', len) == NULL ? '?' : '&', r->bucket);
	s3_text_url(location, r->key, strlen(r->key), "");
	s3_text_str(location, "&etag=");
	s3_text_url(location, etag, strlen(etag), "");
	s3_text_url(location, url + len, strlen(url + len), "#!$%&'()*+,/:;=?@");
}

static void
write_object_url(struct s3_req *r, struct s3_text *location)
{
	const char *host = s3_header(r, "Host"), *path = r->uri.path;

	if (host != NULL)
		s3_text_fmt(location, "%s://%s", r->gw->secure ? "https" : "http", host);
	s3_text_url(location, path, strlen(path), "/");
	s3_text_str(location, path[strlen(path) - 1] == '/' ? "" : "/");
	s3_text_url(location, r->key, strlen(r->key), "/");
}

/** As in Amazon S3, a status or a URL that is not valid is ignored: the object is already stored. */
static enum s3_code
write_response(struct s3_req *r)
{
	const char    *url = field_of(r, "success_action_redirect"), *status = field_of(r, "success_action_status");
	const char    *etag = s3_response_header(r, "ETag");
	struct s3_text location = {0};
	bool           failed;

	if (url == NULL)
		url = field_of(r, "redirect");
	r->status = status != NULL && s3_words_have("200 201", status) ? (unsigned)strtoul(status, NULL, 10) : MHD_HTTP_NO_CONTENT;
	if (url != NULL && s3_words_have("http://* https://*", url)) {
		r->status = MHD_HTTP_SEE_OTHER;
		write_redirect(r, url, etag == NULL ? "" : etag, &location);
	} else {
		write_object_url(r, &location);
	}
	failed = location.failed;
	if (!failed && r->status == MHD_HTTP_CREATED) {
		s3_text_str(&r->out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<PostResponse>");
		s3_text_tag(&r->out, "Location", location.data);
		s3_text_tag(&r->out, "Bucket", r->bucket);
		s3_text_tag(&r->out, "Key", r->key);
		s3_text_tag(&r->out, "ETag", etag == NULL ? "" : etag);
		s3_text_str(&r->out, "</PostResponse>\n");
	}
	if (!failed)
		s3_set_header(r, "Location", location.data);
	s3_text_fini(&location);
	return failed ? S3_INTERNAL : S3_OK;
}

/* ---- the steps of the request ---- */

void
s3_form_start(struct s3_req *r)
{
	r->form = calloc(1, sizeof(*r->form));
	if (r->form == NULL) {
		r->code = S3_INTERNAL;
		return;
	}
	r->form->range.max_bytes = UINT64_MAX;
	r->code = s3_form_data_init(&r->form->data, s3_header(r, "Content-Type"));
	r->form->data.begin_file = begin_file;
	r->form->data.take_file = take_file;
	r->form->data.arg = r;
}

void
s3_form_take(struct s3_req *r, const char *data, size_t len)
{
	if (r->code != S3_OK)
		return;
	r->code = s3_form_data_feed(&r->form->data, data, len);
	if (r->code == S3_INVALID_ARGUMENT && r->detail[0] == '\0')
		r->code = s3_fail(r, r->code, "A form has each field only once, and exactly one file");
}

static enum s3_code
check_complete(struct s3_req *r)
{
	if (!s3_form_data_ended(&r->form->data))
		return S3_MALFORMED_POST;
	if (!r->form->data.has_file)
		return s3_fail(r, S3_INVALID_ARGUMENT, "The form needs a field \"file\"");
	if (r->form->file_bytes < r->form->range.min_bytes)
		return s3_fail(r, S3_ENTITY_TOO_SMALL, "The policy of the form requires at least %" PRIu64 " bytes",
			       r->form->range.min_bytes);
	return S3_OK;
}

void
s3_form_end(struct s3_req *r)
{
	if (r->code == S3_OK)
		r->code = check_complete(r);
	if (r->code == S3_OK)
		s3_body_end(r);
	if (r->code == S3_OK)
		r->code = r->op->run(r);
	if (r->code == S3_OK)
		r->code = write_response(r);
}

void
s3_form_fini(struct s3_req *r)
{
	if (r->form != NULL)
		s3_form_data_fini(&r->form->data);
	free(r->form);
	r->form = NULL;
}

/* The permission is tested when the key is known. */
const struct s3_op s3_form_op = {"POST", S3_BUCKET, NULL, "", S3_FORM};
