/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which operation a request asks for, and who signed it. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "control/common/ctl_admission.h"
#include "s3/s3_recover.h"
#include "s3/s3_store.h"

const char *
s3_header(const struct s3_req *r, const char *name)
{
	return s3_headers_get(&r->sent, name);
}

const char *
s3_arg(const struct s3_req *r, const char *name)
{
	return s3_uri_arg(&r->uri, name);
}

const char *
s3_peer_ip(const struct s3_req *r, char ret_ip[INET6_ADDRSTRLEN])
{
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(r->conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
	const struct in6_addr          *v6;

	ret_ip[0] = '\0';
	if (info != NULL && info->client_addr->sa_family == AF_INET)
		inet_ntop(AF_INET, &((const struct sockaddr_in *)info->client_addr)->sin_addr, ret_ip, INET6_ADDRSTRLEN);
	if (info == NULL || info->client_addr->sa_family != AF_INET6)
		return ret_ip;
	/* A socket that accepts both families shows an IPv4 client as ::ffff:a.b.c.d. Policies and logs name it as a.b.c.d. */
	v6 = &((const struct sockaddr_in6 *)info->client_addr)->sin6_addr;
	if (IN6_IS_ADDR_V4MAPPED(v6))
		inet_ntop(AF_INET, &v6->s6_addr[sizeof(*v6) - sizeof(struct in_addr)], ret_ip, INET6_ADDRSTRLEN);
	else
		inet_ntop(AF_INET6, v6, ret_ip, INET6_ADDRSTRLEN);
	return ret_ip;
}

enum s3_code
s3_arg_number(struct s3_req *r, const char *name, uint32_t dflt, uint32_t max, uint32_t *ret_value)
{
	const char   *text = s3_arg(r, name);
	char         *end;
	unsigned long value;

	*ret_value = dflt;
	if (text == NULL || text[0] == '\0')
		return S3_OK;
	value = strtoul(text, &end, 10);
	if (*end != '\0' || text[0] < '0' || text[0] > '9' || value > INT32_MAX)
		return s3_fail(r, S3_INVALID_ARGUMENT, "%s is not a number", name);
	*ret_value = (uint32_t)MIN_OF(value, (unsigned long)max);
	return S3_OK;
}

enum s3_code
s3_fail(struct s3_req *r, enum s3_code code, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(r->detail, sizeof(r->detail), fmt, ap);
	va_end(ap);
	return code;
}

enum s3_code
s3_fail_errno(struct s3_req *r, int err)
{
	enum s3_code code = s3_error_of(err);

	if (code == S3_INTERNAL || err == EBUSY)
		fprintf(stderr, "daos_s3: request %s: %s %s: %s\n", r->id, r->method, r->bucket, strerror(err));
	return code;
}

/* ---- who ---- */

static enum MHD_Result
take_header(void *cls, enum MHD_ValueKind kind, const char *name, const char *value)
{
	struct s3_req *r = cls;

	if (s3_headers_add(&r->sent, name, value == NULL ? "" : value))
		return MHD_YES;
	r->code = s3_fail(r, S3_INVALID_ARGUMENT, "The request has more than %u headers", S3_HEADERS_MAX);
	return MHD_NO;
}

/** Forms and requests for temporary credentials are verified later, because their signatures depend on their bodies. */
static enum s3_code
authenticate_headers(struct s3_req *r)
{
	bool        later = r->op == &s3_form_op || r->op == &s3_sts_op;
	const char *payload = later ? NULL : s3_header(r, "x-amz-content-sha256");

	if (payload != NULL && strlen(payload) >= sizeof(r->payload))
		return s3_fail(r, S3_INVALID_ARGUMENT, "x-amz-content-sha256 has an invalid value");
	strcpy(r->payload, payload == NULL ? "UNSIGNED-PAYLOAD" : payload);
	return later ? S3_OK : s3_authenticate(r, "s3", r->payload);
}

/* ---- what ---- */

/** The bucket is in the host's name, or the first part of the path. */
static bool
split_path(struct s3_req *r)
{
	const char *host = s3_header(r, "Host"), *path = r->uri.path + 1;
	size_t      host_len = host == NULL ? 0 : strcspn(host, ":");
	size_t      domain_len = r->gw->domain == NULL ? 0 : strlen(r->gw->domain), len;

	if (domain_len > 0 && host_len > domain_len + 1 &&
	    strncasecmp(host + host_len - domain_len, r->gw->domain, domain_len) == 0 && host[host_len - domain_len - 1] == '.') {
		r->bucket = strndup(host, host_len - domain_len - 1);
		r->key = path;
		return r->bucket != NULL;
	}
	len = strcspn(path, "/");
	r->bucket = strndup(path, len);
	r->key = path + len + (path[len] == '/');
	return r->bucket != NULL;
}

static enum s3_level
level_of(const struct s3_req *r)
{
	if (r->bucket[0] == '\0')
		return S3_SERVICE;
	return r->key[0] == '\0' ? S3_BUCKET : S3_OBJECT;
}

/** The operation that a parameter names, or else the one without a parameter. That one then refuses parameters it does not know. */
static const struct s3_op *
find_op(const struct s3_req *r, const char *method)
{
	const struct s3_op *const tables[] = {
		s3_config_ops, s3_access_ops, s3_notify_ops,    s3_upload_ops,     s3_object_ops,
		s3_bucket_ops, s3_delete_ops, s3_attribute_ops, s3_encryption_ops, s3_lock_ops,
	};
	const struct s3_op *plain = NULL;
	enum s3_level       level = level_of(r);

	for (size_t i = 0; i < ARRAY_NR(tables); i++)
		for (const struct s3_op *op = tables[i]; op->method != NULL; op++) {
			if (op->level != level || strcmp(op->method, method) != 0)
				continue;
			if (op->arg == NULL)
				plain = op;
			else if (s3_arg(r, op->arg) != NULL)
				return op;
		}
	return plain;
}

/** Two operations are told from others by the type of their body. */
static const struct s3_op *
find_posted_op(const struct s3_req *r)
{
	static const char form[] = "multipart/form-data", query[] = "application/x-www-form-urlencoded";
	const char       *type = s3_header(r, "Content-Type");

	if (type == NULL || strcmp(r->method, "POST") != 0)
		return NULL;
	if (level_of(r) == S3_BUCKET && strncasecmp(type, form, strlen(form)) == 0)
		return &s3_form_op;
	return level_of(r) == S3_SERVICE && strncasecmp(type, query, strlen(query)) == 0 ? &s3_sts_op : NULL;
}

/** Is all of the request understood? */
static enum s3_code
accept_request(struct s3_req *r)
{
	struct s3_offer offer = {.method = r->method, .uri = &r->uri, .headers = &r->sent};

	if (r->op == NULL && !s3_words_have("GET HEAD PUT POST DELETE", r->method))
		return S3_METHOD_NOT_ALLOWED;
	if (r->op == NULL)
		return s3_fail(r, S3_NOT_IMPLEMENTED, "The gateway does not implement this %s request, and did nothing", r->method);
	offer.selector = r->op->arg;
	offer.web_link = r->auth.kind == S3_AUTH_NONE && strcmp(r->op->action, "s3:GetObject") == 0;
	return s3_accept(&offer, &r->op->takes, r->detail, sizeof(r->detail));
}

static enum s3_code
open_bucket(struct s3_req *r)
{
	enum s3_code code = s3_bucket_get(&r->gw->pool, r->bucket, &r->b);

	if (code != S3_OK)
		return code;
	r->config = s3_bucket_config(&r->gw->pool, r->b);
	if (s3_versioning_of(r->config) != S3_VERSIONS_NONE && !atomic_exchange(&r->b->recovered, true))
		(void)s3_recover_versions(r->b); /* the lifecycle thread tries again */
	return S3_OK;
}

static enum s3_code
route(struct s3_req *r)
{
	enum s3_code code;

	if (!s3_headers_add_query(&r->sent, &r->uri))
		return s3_fail(r, S3_ACCESS_DENIED,
			       "An x-amz-* parameter differs from the header of its name, or cannot be a header");
	r->op = find_op(r, r->method);
	if (r->op == NULL)
		r->op = find_posted_op(r);
	code = authenticate_headers(r);
	if (code == S3_OK)
		code = accept_request(r);
	if (code == S3_OK && r->gw->pool.salvages && strcmp(r->method, "GET") != 0 && strcmp(r->method, "HEAD") != 0)
		code = s3_fail(r, S3_ACCESS_DENIED, "This gateway was started with --salvage, so it only reads");
	if (code == S3_OK && r->op->level != S3_SERVICE && strcmp(r->op->action, "s3:CreateBucket") != 0)
		code = open_bucket(r);
	if (code == S3_OK)
		code = s3_permit_op(r);
	return code == S3_OK && r->op->body == S3_FILE ? s3_key_validate(r->key) : code;
}

enum s3_code
s3_route_as_put(struct s3_req *r)
{
	enum s3_code code;

	r->uri.arg_nr = 0;
	r->op = find_op(r, "PUT");
	D_ASSERT(r->op != NULL && r->op->body == S3_FILE);
	code = accept_request(r);
	if (code == S3_OK)
		code = s3_permit_op(r);
	return code == S3_OK ? s3_key_validate(r->key) : code;
}

void
s3_route(struct s3_req *r)
{
	MHD_get_connection_values(r->conn, MHD_HEADER_KIND, take_header, r);
	if (r->code != S3_OK)
		return;
	if (!s3_uri_parse(r->target, &r->uri))
		r->code = s3_fail(r, S3_INVALID_ARGUMENT, "The URL has an invalid escape sequence, a NUL, or too many parameters");
	else if (!split_path(r))
		r->code = S3_INTERNAL;
	else if (!s3_load_enter(&r->gw->load, r->bucket, ctl_admission_use(r->gw->admission).connection_max, &r->share))
		r->code = s3_fail(r, S3_TOO_MANY, "The bucket's requests occupy most connections of the gateway: try again");
	else if (strcmp(r->method, "OPTIONS") == 0)
		r->code = open_bucket(r);
	else
		r->code = route(r);
}
