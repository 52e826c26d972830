/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations on objects: get, put, copy, tags. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_expiry.h"
#include "s3/s3_intact.h"
#include "s3/s3_lock.h"
#include "s3/s3_notify.h"
#include "s3/s3_parts.h"
#include "s3/s3_read_cache.h"
#include "s3/s3_sse.h"
#include "s3/s3_store.h"

#define BLOCK_BYTES (1u << 20)
#define GET_TRY_NR  32

/* ---- reading ---- */

/** What is sent of an object; it stays open until all is. */
struct stream {
	struct s3_gateway *gw;
	struct s3_bucket  *b;
	struct s3_object   obj;
	uint64_t           begin, len;
};

static ssize_t
stream_read(void *cls, uint64_t pos, char *buf, size_t max)
{
	struct stream *s = cls;
	size_t         nr = MIN_OF(s->len - pos, (uint64_t)max);

	/* The length was promised. If the object became shorter the connection ends, so that nobody takes a part for the whole. */
	return s3_object_read(s->b, &s->obj, s->begin + pos, buf, nr) == 0 ? (ssize_t)nr : MHD_CONTENT_READER_END_WITH_ERROR;
}

static void
stream_free(void *cls)
{
	struct stream *s = cls;

	s3_object_close(&s->obj);
	s3_bucket_put(&s->gw->pool, s->b);
	free(s);
}

/** "bytes=1-5", "bytes=5-", "bytes=-5". Several ranges, or another unit, count as none, as HTTP allows. */
static enum s3_code
parse_range(struct s3_req *r, const char *text, uint64_t size, uint64_t *begin, uint64_t *len)
{
	char    *end;
	uint64_t first, last = size - 1;

	if (text == NULL || strncmp(text, "bytes=", 6) != 0 || strchr(text, ',') != NULL)
		return S3_OK;
	text += 6;
	if (*text == '-') {
		last = strtoull(text + 1, &end, 10);
		if (*end != '\0' || end == text + 1)
			return S3_OK;
		if (last == 0 || size == 0)
			return S3_INVALID_RANGE;
		first = size - MIN_OF(last, size);
		last = size - 1;
	} else {
		first = strtoull(text, &end, 10);
		if (end == text || *end != '-')
			return S3_OK;
		if (end[1] != '\0')
			last = strtoull(end + 1, &end, 10);
		if (last < first && size > 0 && first < size)
			return S3_OK;
		if (first >= size)
			return S3_INVALID_RANGE;
		last = MIN_OF(last, size - 1);
	}
	*begin = first;
	*len = last - first + 1;
	r->status = MHD_HTTP_PARTIAL_CONTENT;
	return S3_OK;
}

static void
set_range(struct s3_req *r, uint64_t begin, uint64_t len, uint64_t size)
{
	char text[80];

	snprintf(text, sizeof(text), "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, begin, begin + len - 1, size);
	if (r->status == MHD_HTTP_PARTIAL_CONTENT)
		s3_set_header(r, "Content-Range", text);
}

/**
 * Returns false if the bytes must not be cached. That holds for a file that a mount has changed, because writes that are still
 * under way can become visible with an older epoch than its newest one. The cache also keeps no decrypted bytes.
 */
static bool
make_content_key(const struct s3_req *r, const struct s3_object *obj, uint64_t begin, uint64_t len, struct s3_content_key *ret_key)
{
	daos_obj_id_t oid = obj->item.entry.oid;

	if (len == 0 || obj->content != NULL || !s3_object_is_as_stored(obj) || s3_sse_is_encrypted(obj->meta))
		return false;
	*ret_key = (struct s3_content_key){.oid_lo = oid.lo, .oid_hi = oid.hi, .off = begin, .len = len};
	ret_key->epoch = dfs_obj_seen_at(obj->file);
	snprintf(ret_key->bucket, sizeof(ret_key->bucket), "%s", r->b->name);
	return ret_key->epoch != 0;
}

/** The caller puts *@ret_content also after an error. */
static int
read_through_cache(struct s3_req *r, struct s3_object *obj, uint64_t begin, uint64_t len, struct s3_content **ret_content)
{
	struct s3_content_key key;
	bool                  is_read = len > 0 && strcmp(r->method, "HEAD") != 0;
	bool                  is_cacheable = is_read && make_content_key(r, obj, begin, len, &key);
	int                   rc;

	*ret_content = is_cacheable ? s3_read_cache_find(r->gw->read_cache, &key) : NULL;
	if (*ret_content != NULL)
		return 0;
	*ret_content = s3_content_create(len);
	if (*ret_content == NULL)
		return ENOMEM;
	rc = is_read ? s3_object_read(r->b, obj, begin, s3_content_bytes(*ret_content), len) : 0;
	if (rc == 0 && is_cacheable)
		s3_read_cache_add(r->gw->read_cache, &key, *ret_content);
	return rc;
}

static void
content_sent(void *content)
{
	s3_content_put(content);
}

/** Small ones are read here, so that what was replaced in this moment is noticed before anything is said. */
static enum s3_code
answer_whole(struct s3_req *r, struct s3_object *obj, uint64_t begin, uint64_t len)
{
	struct s3_content *content;
	int                rc = read_through_cache(r, obj, begin, len, &content);

	s3_object_close(obj);
	if (rc == 0)
		r->response = MHD_create_response_from_buffer_with_free_callback_cls(len, s3_content_bytes(content), content_sent,
										     content);
	if (r->response != NULL)
		return S3_OK;
	s3_content_put(content);
	return rc != 0 ? s3_fail_errno(r, rc) : S3_INTERNAL;
}

static enum s3_code
answer_stream(struct s3_req *r, struct s3_object *obj, uint64_t begin, uint64_t len)
{
	struct stream *s = calloc(1, sizeof(*s));

	if (s == NULL) {
		s3_object_close(obj);
		return S3_INTERNAL;
	}
	s->gw = r->gw;
	s->b = s3_bucket_hold(&r->gw->pool, r->b);
	s->obj = *obj;
	s->begin = begin;
	s->len = len;
	r->response = MHD_create_response_from_callback(len, BLOCK_BYTES, stream_read, s, stream_free);
	if (r->response == NULL)
		stream_free(s);
	return r->response == NULL ? S3_INTERNAL : S3_OK;
}

static enum s3_code
select_part(struct s3_req *r, const struct s3_object *obj, uint64_t *begin, uint64_t *len)
{
	struct s3_part_range range;
	uint32_t             number;
	char                 text[16];
	enum s3_code         code = s3_arg_number(r, "partNumber", 0, UINT32_MAX, &number);

	if (code != S3_OK)
		return code;
	if (number == 0 || s3_header(r, "Range") != NULL)
		return s3_fail(r, S3_INVALID_ARGUMENT, "partNumber must be 1 or more, and cannot be used with Range");
	if (!s3_parts_find(obj, number, &range))
		return S3_INVALID_PART_NUMBER;
	snprintf(text, sizeof(text), "%u", range.part_nr);
	if (range.part_nr > 0)
		s3_set_header(r, "x-amz-mp-parts-count", text);
	if (range.len > 0)
		r->status = MHD_HTTP_PARTIAL_CONTENT;
	*begin = range.begin;
	*len = range.len;
	return S3_OK;
}

/** A client that resumes a download wants the range only if the object is still the same, and otherwise all of it. */
static bool
is_range_wanted(const struct s3_req *r, const struct s3_object *obj)
{
	const char *same = s3_header(r, "If-Range");
	time_t      t;

	if (same == NULL)
		return true;
	return s3_time_parse(same, &t) ? t == obj->st.st_mtim.tv_sec : s3_meta_has_etag(same, obj->etag);
}

/** A HEAD decrypts nothing, but must present a customer's key all the same. */
static enum s3_code
unlock_object(struct s3_req *r, struct s3_object *obj)
{
	enum s3_code code =
		s3_intact_check(r, (struct s3_change){.b = r->b, .key = r->key, .version = s3_arg(r, "versionId")}, obj);

	if (code != S3_OK)
		return code;
	return strcmp(r->method, "HEAD") == 0 ? s3_sse_verify(r, obj->meta) : s3_sse_unlock(r, S3_SSE_TARGET, r->b, obj);
}

static enum s3_code
get_once(struct s3_req *r)
{
	struct s3_object obj;
	uint64_t         begin = 0, len, size;
	enum s3_code     code = s3_store_open_for(r, strcmp(r->method, "HEAD") == 0 ? S3_FOR_METADATA : S3_FOR_CONTENT, &obj);

	if (code != S3_OK)
		return code;
	size = len = (uint64_t)obj.st.st_size;
	code = unlock_object(r, &obj);
	if (code == S3_OK) {
		s3_meta_write(r, &obj);
		code = s3_meta_conditions(r, "", &obj);
	}
	if (code == S3_OK && s3_arg(r, "partNumber") != NULL)
		code = select_part(r, &obj, &begin, &len);
	else if (code == S3_OK && is_range_wanted(r, &obj))
		code = parse_range(r, s3_header(r, "Range"), size, &begin, &len);
	if (code == S3_OK)
		code = s3_checksum_report(r, &obj, begin, len);
	if (code != S3_OK) {
		s3_object_close(&obj);
		return code;
	}
	set_range(r, begin, len, size);
	r->response_bytes = len;
	return len <= BLOCK_BYTES ? answer_whole(r, &obj, begin, len) : answer_stream(r, &obj, begin, len);
}

/** If a mount replaces or shortens the file while it is read, read the new one. */
static enum s3_code
get_object(struct s3_req *r)
{
	enum s3_code code = S3_TOO_MANY;

	for (unsigned tries = 0; code == S3_TOO_MANY && tries < GET_TRY_NR; tries++) {
		s3_text_fini(&r->headers);
		r->status = 0;
		code = get_once(r);
	}
	return code;
}

/* ---- storing ---- */

static void
write_copied(struct s3_req *r, const char *etag, struct timespec when, struct s3_checksum sum)
{
	char date[S3_TIME_BYTES];

	s3_text_str(
		&r->out,
		"<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<CopyObjectResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	s3_text_tag(&r->out, "LastModified", s3_time_iso(when, date));
	s3_checksum_write_xml(&r->out, &sum);
	s3_text_fmt(&r->out, "<ETag>&quot;%s&quot;</ETag></CopyObjectResult>\n", etag);
}

/** Gives @own, the request's metadata, that of the source where the directives say COPY. Returns @own. */
static json_t *
merge_meta(const struct s3_req *r, json_t *own, const json_t *source)
{
	const char *meta = s3_header(r, "x-amz-metadata-directive"), *tags = s3_header(r, "x-amz-tagging-directive");

	if (meta == NULL || strcmp(meta, "REPLACE") != 0) {
		json_object_del(own, "user");
		json_object_del(own, "headers");
		if (json_object_get(source, "user") != NULL)
			json_object_set(own, "user", json_object_get(source, "user"));
		if (json_object_get(source, "headers") != NULL)
			json_object_set(own, "headers", json_object_get(source, "headers"));
	}
	if (tags == NULL || strcmp(tags, "REPLACE") != 0) {
		json_object_del(own, "tags");
		if (json_object_get(source, "tags") != NULL)
			json_object_set(own, "tags", json_object_get(source, "tags"));
	}
	return own;
}

/** A copy of an object onto itself, which leaves its bytes where they are. */
struct self_copy {
	struct s3_req          *r;
	const struct s3_source *source;
	json_t                 *own; /**< the metadata of the request */
};

static enum s3_code
replace_meta(void *arg, struct s3_object *obj)
{
	static const char *const replaced[] = {"user", "headers", "tags", "acl"};
	const struct self_copy  *copy = arg;
	json_t                  *meta;
	enum s3_code             code = s3_meta_conditions(copy->r, "x-amz-copy-source-", obj);

	if (code != S3_OK)
		return code;
	meta = merge_meta(copy->r, json_copy(copy->own), obj->meta);
	for (size_t i = 0; i < ARRAY_NR(replaced); i++)
		json_object_del(obj->meta, replaced[i]);
	code = json_object_update(obj->meta, meta) == 0 ? S3_OK : S3_INTERNAL;
	json_decref(meta);
	return code;
}

static enum s3_code
is_still_the_source(void *arg, struct s3_object *obj)
{
	const struct self_copy *copy = arg;

	return obj->st.st_ino == copy->source->obj.st.st_ino ? replace_meta(arg, obj) : S3_TOO_MANY;
}

/** TOO_MANY: a client has replaced the object since it was opened, or has enabled versions. */
static enum s3_code
copy_onto_itself(struct s3_req *r, const struct s3_source *s, json_t *own)
{
	struct s3_change change = s3_store_change(r);
	struct s3_notice notice;
	int              rc;

	if (s3_header(r, "x-amz-metadata-directive") == NULL && s3_header(r, "x-amz-tagging-directive") == NULL)
		return s3_fail(r, S3_INVALID_REQUEST,
			       "An object is copied onto itself only to change its metadata: x-amz-metadata-directive: REPLACE");
	s3_notify_creation(&notice, r, &change, s->obj.etag, (uint64_t)s->obj.st.st_size);
	rc = s3_commit_edit(&change, S3_EDIT_RENEW, is_still_the_source, &(struct self_copy){r, s, own});
	s3_notify_end(&notice, rc);
	if (rc == 0) {
		write_copied(r, s->obj.etag, change.mtime, s3_checksum_of(&s->obj));
		s3_expiry_report(r, merge_meta(r, own, s->obj.meta), (uint64_t)s->obj.st.st_size, change.mtime.tv_sec);
	}
	return rc == EXDEV ? S3_TOO_MANY : s3_store_outcome(r, &change, rc);
}

/** A copy must not show tags that the user is denied to read, or set tags that the user is denied to set. */
static enum s3_code
permit_copied_tags(struct s3_req *r, const struct s3_source *s)
{
	const char  *directive = s3_header(r, "x-amz-tagging-directive");
	enum s3_code code;

	if (directive != NULL && strcmp(directive, "REPLACE") == 0)
		return S3_OK;
	code = s3_permit_inherited_tags(r, json_object_get(s->obj.meta, "tags"));
	if (code != S3_OK || json_object_size(json_object_get(s->obj.meta, "tags")) == 0)
		return code;
	code = s3_permit_unless_denied(r, "s3:GetObjectTagging", &(struct s3_resource){s->b->name, s->config, s->key, s->version});
	if (code == S3_OK)
		code = s3_permit_unless_denied(r, "s3:PutObjectTagging", &(struct s3_resource){r->bucket, r->config, r->key});
	return code;
}

static enum s3_code
copy_content(struct s3_req *r, struct s3_source *s, json_t *own)
{
	struct s3_change change = s3_store_change(r);
	char             etag[S3_ETAG_BYTES] = "";
	enum s3_code     code = s3_store_open_file(r, s3_checksum_kind_of_copy(r, &s->obj));
	int              rc;

	if (code == S3_OK)
		code = s3_fail_errno(r, s3_copy_bytes(s->b, &s->obj, 0, (uint64_t)s->obj.st.st_size, r->file, NULL));
	if (code == S3_OK)
		code = s3_store_etag(r, etag);
	if (code != S3_OK)
		return code;
	rc = s3_store_put(r, &change, merge_meta(r, own, s->obj.meta), etag);
	if (rc == 0) {
		write_copied(r, etag, change.mtime, s3_checksum_in(own));
		s3_sse_report(r, own);
	}
	return s3_store_outcome(r, &change, rc);
}

/** Does the copy need the stored bytes of its source, and nothing that is computed from them? */
static bool
keeps_bytes(const struct s3_req *r, const struct s3_source *s)
{
	return !r->encryption.is_on && !s3_sse_is_encrypted(s->obj.meta) && s3_header(r, "x-amz-checksum-algorithm") == NULL;
}

/** Takes @meta. */
static enum s3_code
copy_object(struct s3_req *r, json_t *meta)
{
	struct s3_source s;
	enum s3_code     code = s3_source_open(r, &s);
	bool             is_own_source;

	if (code == S3_OK)
		code = permit_copied_tags(r, &s);
	if (code == S3_OK)
		code = s3_sse_choose(r);
	if (code == S3_OK) {
		is_own_source = s.b == r->b && s.version == NULL && strcmp(s.key, r->key) == 0;
		if (is_own_source && S_ISREG(s.obj.st.st_mode) && s3_versioning_of(r->config) == S3_VERSIONS_NONE &&
		    keeps_bytes(r, &s))
			code = copy_onto_itself(r, &s, meta);
		else
			code = copy_content(r, &s, meta);
	}
	json_decref(meta);
	code = s3_bucket_error(s.b, code);
	s3_source_close(r, &s);
	return code;
}

static enum s3_code
put_object(struct s3_req *r)
{
	json_t      *meta;
	enum s3_code code = s3_source_check_absent(r);

	if (code == S3_OK)
		code = s3_meta_read(r, &meta);
	if (code != S3_OK)
		return code;
	if (s3_header(r, "x-amz-copy-source") != NULL)
		return copy_object(r, meta);
	return s3_store_commit(r, meta);
}

/* ---- tags and rights ---- */

static enum s3_code
get_tags(struct s3_req *r)
{
	struct s3_object obj;
	enum s3_code     code = s3_store_open(r, &obj);

	if (code != S3_OK)
		return code;
	s3_tags_to_xml(r, json_object_get(obj.meta, "tags"));
	s3_object_close(&obj);
	return S3_OK;
}

static enum s3_code
replace_tags(void *tags, struct s3_object *obj)
{
	json_object_del(obj->meta, "tags");
	return tags == NULL || json_object_set(obj->meta, "tags", tags) == 0 ? S3_OK : S3_INTERNAL;
}

/** Takes @tags; NULL: none. */
static enum s3_code
set_tags(struct s3_req *r, json_t *tags)
{
	enum s3_code code = s3_store_edit(r, replace_tags, tags);

	json_decref(tags);
	return code;
}

static enum s3_code
put_tags(struct s3_req *r)
{
	json_t      *tags;
	enum s3_code code = s3_tags_from_xml(r, 10, &tags);

	return code != S3_OK ? code : set_tags(r, tags);
}

static enum s3_code
delete_tags(struct s3_req *r)
{
	r->status = MHD_HTTP_NO_CONTENT;
	return set_tags(r, NULL);
}

#define GET_ARGS \
	"versionId partNumber response-cache-control response-content-disposition response-content-encoding " \
	"response-content-language response-content-type response-expires"
#define GET_HEADERS (S3_TAKES_CUSTOMER_KEY "if-match if-unmodified-since")
#define PUT_HEADERS (S3_TAKES_METADATA S3_TAKES_CONDITION S3_TAKES_SOURCE S3_TAKES_SOURCE_KEY S3_TAKES_ENCRYPTION S3_TAKES_LOCK)

const struct s3_op s3_object_ops[] = {
	{"GET", S3_OBJECT, "tagging", "s3:GetObjectTagging", S3_NO_BODY, get_tags, .takes = {"versionId"}},
	{"PUT", S3_OBJECT, "tagging", "s3:PutObjectTagging", S3_DOCUMENT, put_tags, .takes = {"versionId"}},
	{"DELETE", S3_OBJECT, "tagging", "s3:DeleteObjectTagging", S3_NO_BODY, delete_tags, .takes = {"versionId"}},
	{"GET", S3_OBJECT, NULL, "s3:GetObject", S3_NO_BODY, get_object, .takes = {GET_ARGS, GET_HEADERS}},
	{"HEAD", S3_OBJECT, NULL, "s3:GetObject", S3_NO_BODY, get_object, .takes = {GET_ARGS, GET_HEADERS}},
	{"PUT", S3_OBJECT, NULL, "s3:PutObject", S3_FILE, put_object, .takes = {NULL, PUT_HEADERS}},
	{0}};
