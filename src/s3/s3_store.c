/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_store.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/release.h"
#include "s3/s3_expiry.h"
#include "s3/s3_intact.h"
#include "s3/s3_lock.h"
#include "s3/s3_notify.h"
#include "s3/s3_sse.h"

#define COPY_BYTES (1u << 20)

static enum s3_code
refuse_marker(struct s3_req *r)
{
	s3_set_header(r, "x-amz-delete-marker", "true");
	return s3_fail(r, S3_METHOD_NOT_ALLOWED, "This version is a delete marker, which has no content");
}

/** Ends the visit of a key's versions at the newest. */
static int
report_if_marker(void *arg, const struct s3_object *obj, bool newest)
{
	if (s3_version_is_mark(obj)) {
		s3_set_header(arg, "x-amz-delete-marker", "true");
		s3_set_header(arg, "x-amz-version-id", s3_version_of(obj));
	}
	return S3_LIST_STOP;
}

/** @obj is the request's object or version. */
static enum s3_code
check_opened(struct s3_req *r, const struct s3_object *obj)
{
	const struct s3_resource on = {r->bucket, r->config, r->key, s3_arg(r, "versionId"), obj->meta};

	return s3_version_is_mark(obj) ? refuse_marker(r) : s3_permit_opened(r, r->op->action, &on);
}

enum s3_code
s3_store_open_for(struct s3_req *r, enum s3_intent intent, struct s3_object *ret_obj)
{
	const char *id = s3_arg(r, "versionId");
	int          rc = s3_version_open_for(r->b, r->key, id, intent, ret_obj);
	enum s3_code code;

	if (rc == ENOENT && id != NULL)
		return S3_NO_SUCH_VERSION;
	if (rc == ENOENT && s3_versioning_of(r->config) != S3_VERSIONS_NONE)
		(void)s3_version_each_of_key(r->b, r->key, report_if_marker, r);
	if (rc != 0)
		return s3_fail_errno(r, rc);
	code = check_opened(r, ret_obj);
	if (code != S3_OK)
		s3_object_close(ret_obj);
	return code;
}

enum s3_code
s3_store_open(struct s3_req *r, struct s3_object *ret_obj)
{
	return s3_store_open_for(r, S3_FOR_METADATA, ret_obj);
}

/* ---- storing ---- */

enum s3_code
s3_store_open_file(struct s3_req *r, enum s3_sum_kind kind)
{
	int rc = s3_new_open(r->b, &r->file);

	if (rc != 0)
		return s3_fail_errno(r, rc);
	if (r->encryption.is_on)
		r->file->encryption = &r->encryption;
	return r->sum.kind != S3_SUM_NONE || s3_sum_init(&r->file->sum, kind) ? S3_OK : S3_INTERNAL;
}

bool
s3_store_checksum(struct s3_req *r, json_t *meta)
{
	if (r->file->sum.kind != S3_SUM_NONE)
		s3_sum_finish(&r->file->sum, &r->checksum);
	return r->checksum.kind == S3_SUM_NONE || s3_checksum_store(meta, &(struct s3_checksum){.value = r->checksum});
}

static enum s3_code
begin_object(struct s3_req *r)
{
	enum s3_code code = s3_sse_choose(r);

	return code != S3_OK ? code : s3_store_open_file(r, s3_sum_kind_named(s3_header(r, "x-amz-checksum-algorithm")));
}

enum s3_code
s3_store_begin(struct s3_req *r)
{
	const char *decoded = s3_header(r, "x-amz-decoded-content-length");
	uint64_t    bytes = r->want_bytes;

	if (s3_arg(r, "uploadId") == NULL)
		return begin_object(r);
	if (r->chunked && (decoded == NULL || !s3_number_parse(decoded, &bytes)))
		bytes = UINT64_MAX;
	return s3_store_begin_part(r, bytes);
}

static enum s3_code
test_headers(void *arg, const struct s3_object *obj)
{
	if (obj != NULL)
		return s3_meta_conditions(arg, "", obj);
	return s3_header(arg, "If-Match") == NULL ? S3_OK : S3_NO_SUCH_KEY;
}

static enum s3_code
confirm_permission(void *arg, const struct s3_object *obj)
{
	struct s3_req *r = arg;

	return s3_permit_confirm(r, r->key, NULL, obj == NULL ? NULL : obj->meta);
}

struct s3_change
s3_store_change(struct s3_req *r)
{
	bool is_conditional = s3_header(r, "If-None-Match") != NULL || s3_header(r, "If-Match") != NULL;

	return (struct s3_change){.b = r->b,
				  .key = r->key,
				  .condition = is_conditional ? test_headers : NULL,
				  .permission = confirm_permission,
				  .arg = r};
}

enum s3_code
s3_store_outcome(struct s3_req *r, const struct s3_change *c, int rc)
{
	if (rc == ECANCELED && c->refusal != S3_OK)
		return c->refusal;
	return rc == ENOENT && c->version != NULL ? S3_NO_SUCH_VERSION : s3_fail_errno(r, rc);
}

enum s3_code
s3_store_may_replace(struct s3_req *r)
{
	struct s3_object obj = {0};
	enum s3_code     code;
	int              rc;

	if (s3_store_change(r).condition == NULL)
		return S3_OK;
	rc = s3_object_open(r->b, r->key, &obj);
	code = rc == 0 || rc == ENOENT ? test_headers(r, rc == 0 ? &obj : NULL) : s3_fail_errno(r, rc);
	s3_object_close(&obj);
	return code;
}

static enum s3_code
check_md5(struct s3_req *r, const char *hex)
{
	const char *wanted = s3_header(r, "Content-MD5");
	uint8_t     hash[16];
	char        text[32];

	if (wanted == NULL || !s3_unhex(hex, hash, sizeof(hash)))
		return S3_OK;
	EVP_EncodeBlock((unsigned char *)text, hash, sizeof(hash));
	return strlen(wanted) != 24 ? S3_INVALID_DIGEST : strcmp(wanted, text) == 0 ? S3_OK
										    : S3_BAD_DIGEST;
}

enum s3_code
s3_store_etag(struct s3_req *r, char ret_etag[S3_ETAG_BYTES])
{
	enum s3_code code = s3_fail_errno(r, s3_new_flush(r->file));

	if (code != S3_OK)
		return code;
	s3_new_md5(r->file, ret_etag);
	if (s3_header(r, "x-amz-copy-source") == NULL || s3_arg(r, "uploadId") != NULL)
		code = check_md5(r, ret_etag);
	/* A listing shows the ETag to users who lack the customer's key. It also shows that an object is empty. */
	if (code != S3_OK || !r->encryption.by_customer || r->file->size == 0 || d_compat_d558e95())
		return code;
	return s3_cipher_hide_md5(&r->encryption.key, ret_etag) ? S3_OK : S3_INTERNAL;
}

int
s3_store_put(struct s3_req *r, struct s3_change *c, json_t *meta, const char *etag)
{
	char quoted[S3_ETAG_BYTES + 2];
	struct s3_notice notice;
	int  rc = s3_lock_apply_default(r->b, meta);

	if (json_object_set_new(meta, "etag", json_string(etag)) != 0 || !s3_store_checksum(r, meta) ||
	    !s3_sse_describe_file(r, meta))
		return ENOMEM;
	if (rc != 0)
		return rc;
	s3_notify_creation(&notice, r, c, etag, r->file->size);
	rc = s3_commit_put(c, r->file, meta);
	s3_notify_end(&notice, rc);
	if (rc != 0)
		return rc;
	if (json_object_get(meta, "size") != NULL) /* it is a file: lifecycle rules skip directories */
		s3_expiry_report(r, meta, r->file->size, c->mtime.tv_sec);
	snprintf(quoted, sizeof(quoted), "\"%s\"", etag);
	s3_set_header(r, "ETag", quoted);
	if (c->id[0] != '\0')
		s3_set_header(r, "x-amz-version-id", c->id);
	return 0;
}

enum s3_code
s3_store_commit(struct s3_req *r, json_t *meta)
{
	char             etag[S3_ETAG_BYTES] = "";
	struct s3_change change = s3_store_change(r);
	enum s3_code     code = s3_store_etag(r, etag);

	if (code == S3_OK)
		code = s3_store_outcome(r, &change, s3_store_put(r, &change, meta, etag));
	if (code == S3_OK) {
		s3_checksum_set_headers(r, &(struct s3_checksum){.value = r->checksum});
		s3_sse_report(r, meta);
	}
	json_decref(meta);
	return code;
}

struct request_edit {
	struct s3_req *r;
	s3_edit_t      edit;
	void          *arg;
};

static enum s3_code
edit_unless_marker(void *arg, struct s3_object *obj)
{
	const struct request_edit *e = arg;
	enum s3_code               code = check_opened(e->r, obj);

	return code != S3_OK ? code : e->edit(e->arg, obj);
}

enum s3_code
s3_store_edit(struct s3_req *r, s3_edit_t edit, void *arg)
{
	struct s3_change change = {.b = r->b, .key = r->key, .version = s3_arg(r, "versionId")};
	struct s3_notice notice;
	int              rc;

	s3_notify_edit(&notice, r, &change);
	rc = s3_commit_edit(&change, S3_EDIT_METADATA, edit_unless_marker, &(struct request_edit){r, edit, arg});
	s3_notify_end(&notice, rc);
	if (rc == 0 && change.id[0] != '\0')
		s3_set_header(r, "x-amz-version-id", change.id);
	return s3_store_outcome(r, &change, rc);
}

/* ---- copying ---- */

/** "/bucket/key?versionId=x", with escapes. */
static enum s3_code
parse_source(struct s3_req *r, struct s3_source *s)
{
	const char *text = s3_header(r, "x-amz-copy-source"), *query = strstr(text, "?versionId=");
	size_t      len = query == NULL ? strlen(text) : (size_t)(query - text);
	char       *slash;
	ssize_t     decoded;

	s->buf = malloc(strlen(text) + 1);
	if (s->buf == NULL)
		return S3_INTERNAL;
	decoded = s3_url_decode(text, len, false, s->buf);
	if (decoded < 0 || strlen(s->buf) != (size_t)decoded)
		return s3_fail(r, S3_INVALID_ARGUMENT, "x-amz-copy-source has an invalid escape sequence");
	memmove(s->buf, s->buf + (s->buf[0] == '/'), strlen(s->buf) + (s->buf[0] != '/'));
	slash = strchr(s->buf, '/');
	if (slash == NULL || slash[1] == '\0')
		return s3_fail(r, S3_INVALID_ARGUMENT, "x-amz-copy-source is not of the form bucket/key");
	*slash = '\0';
	s->key = slash + 1;
	s->version = query == NULL ? NULL : query + strlen("?versionId=");
	return S3_OK;
}

enum s3_code
s3_source_check_absent(struct s3_req *r)
{
	if (s3_header(r, "x-amz-copy-source") != NULL)
		return S3_OK;
	for (uint32_t i = 0; i < r->sent.nr; i++)
		if (s3_words_have("x-amz-copy-source-*", r->sent.all[i].name))
			return s3_fail(r, S3_INVALID_ARGUMENT, "%s needs x-amz-copy-source", r->sent.all[i].name);
	return S3_OK;
}

static enum s3_code
unlock_source(struct s3_req *r, struct s3_source *s)
{
	enum s3_code code = s3_intact_check(r, (struct s3_change){.b = s->b, .key = s->key, .version = s->version}, &s->obj);

	return code != S3_OK ? code : s3_sse_unlock(r, S3_SSE_COPY_SOURCE, s->b, &s->obj);
}

enum s3_code
s3_source_open(struct s3_req *r, struct s3_source *ret_source)
{
	enum s3_code code;
	int          rc;

	*ret_source = (struct s3_source){0};
	code = parse_source(r, ret_source);
	if (code == S3_OK)
		code = s3_bucket_get(&r->gw->pool, ret_source->buf, &ret_source->b);
	if (code != S3_OK)
		return code;
	ret_source->config = s3_bucket_config(&r->gw->pool, ret_source->b);
	code = s3_permit_owner(r, "x-amz-source-expected-bucket-owner", ret_source->config);
	if (code == S3_OK)
		code = s3_permit(r, "s3:GetObject",
				 &(struct s3_resource){ret_source->buf, ret_source->config, ret_source->key, ret_source->version});
	if (code != S3_OK)
		return code;
	rc = s3_version_open_for(ret_source->b, ret_source->key, ret_source->version, S3_FOR_CONTENT, &ret_source->obj);
	if (rc == ENOENT && ret_source->version != NULL)
		return S3_NO_SUCH_VERSION;
	if (rc != 0)
		return s3_fail_errno(r, rc);
	if (s3_version_is_mark(&ret_source->obj))
		return s3_fail(r, S3_INVALID_REQUEST, "The source is a delete marker");
	code = s3_permit_opened(r, "s3:GetObject",
				&(struct s3_resource){ret_source->buf, ret_source->config, ret_source->key, ret_source->version,
						      ret_source->obj.meta});
	if (code != S3_OK)
		return code;
	if (ret_source->version != NULL || json_object_get(ret_source->obj.meta, "version") != NULL)
		s3_set_header(r, "x-amz-copy-source-version-id", s3_version_of(&ret_source->obj));
	code = unlock_source(r, ret_source);
	return code != S3_OK ? code : s3_meta_conditions(r, "x-amz-copy-source-", &ret_source->obj);
}

void
s3_source_close(struct s3_req *r, struct s3_source *source)
{
	s3_object_close(&source->obj);
	s3_bucket_put(&r->gw->pool, source->b);
	json_decref(source->config);
	free(source->buf);
}

int
s3_copy_bytes(struct s3_bucket *b, struct s3_object *from, uint64_t off, uint64_t len, struct s3_new *to, struct s3_join_sum *sums)
{
	char *buf = malloc(COPY_BYTES);
	int   rc = buf == NULL ? ENOMEM : 0;

	while (rc == 0 && len > 0) {
		size_t nr = MIN_OF(len, (uint64_t)COPY_BYTES);

		rc = s3_object_read(b, from, off, buf, nr);
		if (rc == 0 && to != NULL)
			s3_new_write(to, buf, nr);
		if (rc == 0 && sums != NULL)
			s3_join_sum_add(sums, buf, nr);
		off += nr;
		len -= nr;
	}
	free(buf);
	return rc;
}
