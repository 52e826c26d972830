/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Answers: headers, documents, errors, and what browsers want to know of other origins. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "control/common/ctl_admission.h"
#include "s3/s3_policy.h"
#include "s3/s3_request.h"
#include "s3/s3_xml.h"

void
s3_set_header(struct s3_req *r, const char *name, const char *value)
{
	s3_text_add(&r->headers, name, strlen(name) + 1);
	s3_text_add(&r->headers, value, strlen(value) + 1);
}

const char *
s3_response_header(const struct s3_req *r, const char *name)
{
	const char *p = r->headers.failed ? NULL : r->headers.data;

	while (p != NULL && p < r->headers.data + r->headers.len) {
		const char *value = p + strlen(p) + 1;

		if (strcasecmp(p, name) == 0)
			return value;
		p = value + strlen(value) + 1;
	}
	return NULL;
}

static void
write_error(struct s3_req *r)
{
	const struct s3_error *e = s3_error(r->code);
	const char            *resource = r->uri.path == NULL ? "" : r->uri.path;

	s3_text_fini(&r->out);
	r->type = NULL;
	r->status = e->status;
	if (r->code == S3_NOT_MODIFIED)
		return;
	s3_text_str(&r->out, S3_XML_HEAD);
	if (r->op == &s3_sts_op)
		s3_text_str(&r->out, "<ErrorResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\">");
	s3_text_str(&r->out, "<Error>");
	s3_text_tag(&r->out, "Code", e->name);
	s3_text_tag(&r->out, "Message", r->detail[0] == '\0' ? e->text : r->detail);
	if (r->bucket != NULL && r->bucket[0] != '\0')
		s3_text_tag(&r->out, "BucketName", r->bucket);
	if (r->key != NULL && r->key[0] != '\0')
		s3_text_tag(&r->out, "Key", r->key);
	s3_text_tag(&r->out, "Resource", resource);
	s3_text_tag(&r->out, "RequestId", r->id);
	s3_text_str(&r->out, r->op == &s3_sts_op ? "</Error></ErrorResponse>\n" : "</Error>\n");
}

/** false: a value that no header can have, like one with a line's end in it. */
static bool
add_headers(struct s3_req *r, struct MHD_Response *response)
{
	const char *p = r->headers.data;

	while (p != NULL && p < r->headers.data + r->headers.len) {
		const char *value = p + strlen(p) + 1;

		if (MHD_add_response_header(response, p, value) != MHD_YES && value[0] != '\0')
			return false;
		p = value + strlen(value) + 1;
	}
	if (r->last && MHD_add_response_header(response, "Connection", "close") != MHD_YES)
		return false;
	return MHD_add_response_header(response, "x-amz-request-id", r->id) == MHD_YES;
}

static struct MHD_Response *
make_response(struct s3_req *r)
{
	struct MHD_Response *response = r->response;

	r->response = NULL;
	if (response != NULL)
		return response;
	if (r->out.failed)
		return NULL;
	r->response_bytes = r->out.len;
	response = MHD_create_response_from_buffer(r->out.len, r->out.data == NULL ? "" : r->out.data,
						   r->out.data == NULL ? MHD_RESPMEM_PERSISTENT : MHD_RESPMEM_MUST_FREE);
	if (response != NULL && r->out.len > 0)
		MHD_add_response_header(response, "Content-Type", r->type == NULL ? "application/xml" : r->type);
	if (response != NULL)
		r->out = (struct s3_text){0};
	return response;
}

enum MHD_Result
s3_reply(struct s3_req *r)
{
	struct MHD_Response *response;
	enum MHD_Result      rc;

	if (r->code != S3_OK)
		write_error(r);
	s3_cors_headers(r);
	response = make_response(r);
	if (response != NULL && !add_headers(r, response)) {
		MHD_destroy_response(response);
		s3_text_fini(&r->headers);
		r->code = s3_fail(r, S3_INVALID_ARGUMENT, "A response header would contain invalid characters");
		write_error(r);
		response = make_response(r);
	}
	if (response == NULL)
		return MHD_NO;
	if (r->status == 0)
		r->status = MHD_HTTP_OK;
	rc = MHD_queue_response(r->conn, r->status, response);
	MHD_destroy_response(response);
	return rc;
}

/* ---- replies that begin before their work ends ---- */

struct early_reply {
	struct s3_req  *r;
	struct s3_steps steps;
	bool            is_complete;
	size_t          sent_bytes; /**< of r->out */
};

/** XML allows no blank before its declaration, so that goes first. */
static ssize_t
early_reply_read(void *arg, uint64_t pos, char *buf, size_t max)
{
	struct early_reply   *reply = arg;
	const struct s3_text *out = &reply->r->out;
	size_t                bytes;

	reply->r->response_bytes = pos;
	if (out->failed)
		return MHD_CONTENT_READER_END_WITH_ERROR;
	if (!reply->is_complete && reply->sent_bytes == strlen(S3_XML_HEAD)) {
		ctl_admission_work_begin(reply->r->conn);
		reply->is_complete = reply->steps.advance(reply->steps.arg);
		ctl_admission_work_end(reply->r->conn);
		buf[0] = ' ';
		return 1;
	}
	bytes = MIN_OF(max, (reply->is_complete ? out->len : strlen(S3_XML_HEAD)) - reply->sent_bytes);
	if (bytes == 0)
		return MHD_CONTENT_READER_END_OF_STREAM;
	memcpy(buf, out->data + reply->sent_bytes, bytes);
	reply->sent_bytes += bytes;
	return (ssize_t)bytes;
}

static void
early_reply_free(void *arg)
{
	struct early_reply *reply = arg;

	reply->steps.release(reply->steps.arg);
	free(reply);
}

enum s3_code
s3_reply_in_steps(struct s3_req *r, const struct s3_steps *steps)
{
	struct early_reply *reply = malloc(sizeof(*reply));

	D_ASSERT(r->response == NULL && (r->out.failed || r->out.len >= strlen(S3_XML_HEAD)));
	if (reply == NULL) {
		steps->release(steps->arg);
		return S3_INTERNAL;
	}
	*reply = (struct early_reply){.r = r, .steps = *steps};
	r->response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 4096, early_reply_read, reply, early_reply_free);
	if (r->response == NULL) {
		early_reply_free(reply);
		return S3_INTERNAL;
	}
	s3_set_header(r, "Content-Type", "application/xml");
	return S3_OK;
}

/* ---- CORS ---- */

static void
lower(const char *text, size_t len, char *buf, size_t bytes)
{
	snprintf(buf, bytes, "%.*s", (int)len, text);
	for (char *c = buf; *c != '\0'; c++)
		*c = (char)(*c >= 'A' && *c <= 'Z' ? *c + 32 : *c);
}

/** Does one of the children named @name match, in whatever case? */
static bool
has_like(const struct s3_xml *rule, const char *name, const char *text)
{
	char wanted[256], have[256];

	lower(text, strlen(text), have, sizeof(have));
	for (const struct s3_xml *x = s3_xml_child(rule, name); x != NULL; x = s3_xml_next(x)) {
		lower(x->text, strlen(x->text), wanted, sizeof(wanted));
		if (s3_policy_like(wanted, have))
			return true;
	}
	return false;
}

/** "a, b": each must match. */
static bool
allows_headers(const struct s3_xml *rule, const char *list)
{
	char word[256];

	for (const char *p = list; *p != '\0';) {
		size_t len;

		p += strspn(p, ", ");
		len = strcspn(p, ", ");
		snprintf(word, sizeof(word), "%.*s", (int)len, p);
		if (len > 0 && !has_like(rule, "AllowedHeader", word))
			return false;
		p += len;
	}
	return true;
}

/** Set headers by the first rule that matches. false: there is none. */
static bool
apply_rules(struct s3_req *r, const char *origin, const char *method, const char *headers)
{
	const char          *text = json_string_value(json_object_get(r->config, "cors"));
	struct s3_xml       *doc = text == NULL ? NULL : s3_xml_read(text, strlen(text), "CORSConfiguration");
	const struct s3_xml *rule = s3_xml_child(doc, "CORSRule");
	struct s3_text       expose = {0};

	while (rule != NULL && !(has_like(rule, "AllowedOrigin", origin) && has_like(rule, "AllowedMethod", method) &&
				 allows_headers(rule, headers)))
		rule = s3_xml_next(rule);
	if (rule != NULL) {
		s3_set_header(r, "Access-Control-Allow-Origin", origin);
		s3_set_header(r, "Vary", "Origin");
		s3_set_header(r, "Access-Control-Allow-Methods", method);
		for (const struct s3_xml *x = s3_xml_child(rule, "ExposeHeader"); x != NULL; x = s3_xml_next(x))
			s3_text_fmt(&expose, "%s%s", expose.len > 0 ? ", " : "", x->text);
		if (expose.len > 0)
			s3_set_header(r, "Access-Control-Expose-Headers", expose.data);
		if (s3_xml_child(rule, "MaxAgeSeconds") != NULL)
			s3_set_header(r, "Access-Control-Max-Age", s3_xml_text(rule, "MaxAgeSeconds"));
		if (headers[0] != '\0')
			s3_set_header(r, "Access-Control-Allow-Headers", headers);
	}
	s3_text_fini(&expose);
	s3_xml_free(doc);
	return rule != NULL;
}

void
s3_cors_headers(struct s3_req *r)
{
	const char *origin = s3_header(r, "Origin");

	if (origin != NULL && r->config != NULL && strcmp(r->method, "OPTIONS") != 0)
		(void)apply_rules(r, origin, r->method, "");
}

void
s3_cors_preflight(struct s3_req *r)
{
	const char *origin = s3_header(r, "Origin"), *method = s3_header(r, "Access-Control-Request-Method"),
		   *headers = s3_header(r, "Access-Control-Request-Headers");

	if (r->code != S3_OK)
		return;
	if (origin == NULL || method == NULL)
		r->code = s3_fail(r, S3_INVALID_REQUEST, "OPTIONS needs Origin and Access-Control-Request-Method");
	else if (!apply_rules(r, origin, method, headers == NULL ? "" : headers))
		r->code = s3_fail(r, S3_ACCESS_DENIED, "No rule of the bucket allows this origin, method and headers");
}
