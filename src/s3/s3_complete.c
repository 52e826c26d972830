/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * If the listed parts are in place (s3_upload.h), the upload's data file becomes the object. The last part may be elsewhere,
 * because it can arrive before the stride is known; then only that part is copied. In all other cases every part is copied to a new
 * file.
 *
 * A copy can take longer than a client waits. The answer then begins early, and blanks say that the work goes on. From then on an
 * error can only be in the document, where clients look for it.
 */
#include "s3/s3_complete.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"
#include "s3/s3_lock.h"
#include "s3/s3_parts.h"
#include "s3/s3_sse.h"
#include "s3/s3_store.h"

#define XMLNS        " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
#define STEP_BYTES   (64ull << 20)       /* are copied between two blanks */
#define SILENT_NS    (20 * NSEC_PER_SEC) /* clients wait a minute for the first byte */
#define LOOK_BACK_NR 100                 /* versions among which a repeated completion looks for its object */

enum join_method {
	JOIN_IN_PLACE, /**< r->file stands for the data file */
	JOIN_BY_COPY,  /**< r->file is a new file */
};

struct joining {
	struct s3_req    *r; /**< there until the answer is sent */
	struct s3_bucket *b; /**< a reference of its own, because the response can outlive the request */
	struct s3_upload  u;
	struct s3_xml    *doc;
	struct s3_part   *stored; /**< all parts of the upload */
	uint32_t          stored_nr;
	struct s3_part   *parts; /**< the listed ones, which borrow their metadata from @stored */
	uint32_t          nr;
	uint64_t          size;
	char              etag[S3_ETAG_BYTES];

	/* The pass over the parts. */
	enum join_method     method;
	struct s3_new       *tail; /**< JOIN_IN_PLACE: the range that the last part is copied to, or NULL */
	uint32_t             at;
	uint64_t             off;    /**< in part @at */
	const struct s3_xml *listed; /**< the element of part @at */
	struct s3_join_sum   sums;
	bool                 is_decided;
};

static void
joining_free(void *cls)
{
	struct joining *j = cls;

	s3_new_close(j->tail);
	s3_upload_close(&j->u);
	s3_join_sum_fini(&j->sums);
	s3_xml_free(j->doc);
	s3_upload_parts_free(j->stored, j->stored_nr);
	free(j->parts);
	s3_bucket_put(j->b->pool, j->b);
	free(j);
}

/* ---- the list of parts ---- */

/** Reads the numbers and ETags of the parts that the document lists. */
static enum s3_code
read_part_list(struct joining *j)
{
	static const struct s3_xml_shape shapes[] = {
		{"CompleteMultipartUpload", NULL, "Part"},
		{"Part", "PartNumber ETag Size LastModified " S3_PART_SUMS}, /* some clients repeat all that ListParts said */
		{0},
	};
	enum s3_code code = s3_body_document(j->r, shapes, &j->doc);
	size_t       nr = 0;

	if (code != S3_OK)
		return code;
	for (const struct s3_xml *x = s3_xml_child(j->doc, "Part"); x != NULL; x = s3_xml_next(x))
		nr++;
	if (nr == 0)
		return s3_fail(j->r, S3_MALFORMED_XML, "The document lists no parts");
	j->parts = calloc(nr, sizeof(*j->parts));
	if (j->parts == NULL)
		return S3_INTERNAL;
	for (const struct s3_xml *x = s3_xml_child(j->doc, "Part"); x != NULL; x = s3_xml_next(x)) {
		struct s3_part *part = &j->parts[j->nr++];
		const char     *etag = s3_xml_text(x, "ETag");

		etag += etag[0] == '"';
		part->nr = (uint32_t)MIN_OF(strtoul(s3_xml_text(x, "PartNumber"), NULL, 10), (unsigned long)UINT32_MAX);
		snprintf(part->etag, sizeof(part->etag), "%.*s", (int)strcspn(etag, "\""), etag);
	}
	return S3_OK;
}

/** The MD5 of all parts' MD5s, and how many there are. It stays empty if a listed ETag is not an MD5. */
static void
join_etags(struct joining *j)
{
	uint8_t *all = malloc(16ul * j->nr), hash[EVP_MAX_MD_SIZE];
	char     hex[33];
	bool     good = all != NULL;

	for (uint32_t i = 0; good && i < j->nr; i++)
		good = s3_unhex(j->parts[i].etag, all + 16ul * i, 16);
	good = good && EVP_Digest(all, 16ul * j->nr, hash, NULL, EVP_md5(), NULL) == 1;
	free(all);
	if (!good)
		return;
	s3_hex(hash, 16, hex);
	snprintf(j->etag, sizeof(j->etag), "%s-%u", hex, j->nr);
}

/** Replaces each listed part by the stored one. */
static enum s3_code
match_parts(struct joining *j)
{
	uint32_t at = 0;

	for (uint32_t i = 0; i < j->nr; i++) {
		struct s3_part *part = &j->parts[i];

		if (i > 0 && part->nr <= part[-1].nr)
			return S3_INVALID_PART_ORDER;
		while (at < j->stored_nr && j->stored[at].nr < part->nr)
			at++;
		if (at == j->stored_nr || j->stored[at].nr != part->nr || strcmp(j->stored[at].etag, part->etag) != 0)
			return s3_fail(j->r, S3_INVALID_PART, "Part %u was not uploaded, or has another ETag", part->nr);
		if (i > 0 && part[-1].size < S3_PART_BYTES_MIN)
			return S3_ENTITY_TOO_SMALL;
		*part = j->stored[at];
		j->size += part->size;
	}
	return j->etag[0] == '\0' ? S3_INVALID_PART : S3_OK;
}

static enum s3_code
check_size(struct joining *j)
{
	const char *text = s3_header(j->r, "x-amz-mp-object-size");
	uint64_t    wanted;

	if (text != NULL && (!s3_number_parse(text, &wanted) || wanted != j->size))
		return s3_fail(j->r, S3_INVALID_REQUEST, "The parts have %" PRIu64 " bytes, which is not x-amz-mp-object-size",
			       j->size);
	return S3_OK;
}

/* ---- choosing the method ---- */

/** Opens a file for bytes that need no MD5, because the ETag comes from the parts' ETags. */
static int
open_without_md5(struct s3_bucket *b, struct s3_new **ret_new)
{
	int rc = s3_new_open(b, ret_new);

	if (rc == 0) {
		EVP_MD_CTX_free((*ret_new)->md5);
		(*ret_new)->md5 = NULL;
	}
	return rc;
}

/** EXDEV: the data file cannot become the object. */
static int
prepare_in_place(struct joining *j)
{
	const struct s3_part *last = &j->parts[j->nr - 1];
	uint64_t              offset = 0;
	int                   rc;

	for (uint32_t i = 0; i < j->nr; offset += j->parts[i++].size) {
		const struct s3_part *part = &j->parts[i];

		if (part->nr != i + 1 || (part->in_place ? part->offset != offset : part != last || i == 0))
			return EXDEV;
	}
	if (last->in_place)
		return s3_upload_adopt_data(&j->u, j->size, j->r->file);
	rc = open_without_md5(j->r->b, &j->tail);
	if (rc == 0)
		rc = s3_upload_reserve(&j->u, last->nr, last->size, j->tail);
	if (rc == 0 && (j->tail->state != S3_NEW_IN_RANGE || j->tail->base != j->size - last->size))
		rc = EXDEV;
	return rc != 0 ? rc : s3_upload_adopt_data(&j->u, j->size, j->r->file);
}

/** Starts a pass over the parts. JOIN_IN_PLACE falls back to a copy. */
static enum s3_code
start_pass(struct joining *j, enum join_method method)
{
	struct s3_req *r = j->r;
	int            rc;

	s3_new_close(j->tail);
	s3_new_close(r->file);
	j->tail = r->file = NULL;
	s3_join_sum_fini(&j->sums);
	j->sums = (struct s3_join_sum){0};
	j->method = method;
	j->listed = s3_xml_child(j->doc, "Part");
	j->at = 0;
	j->off = 0;
	rc = open_without_md5(r->b, &r->file);
	if (rc == 0 && method == JOIN_IN_PLACE)
		rc = prepare_in_place(j);
	if (method == JOIN_IN_PLACE && (rc == EXDEV || rc == ENOENT))
		return start_pass(j, JOIN_BY_COPY);
	if (rc != 0)
		return s3_fail_errno(r, rc);
	return s3_join_sum_start(r, &j->sums, json_object_get(j->u.meta, "object"), j->parts, j->nr, j->listed);
}

/* ---- the pass over the parts ---- */

/** Where the bytes of the current part are copied to. NULL: they are in place */
static struct s3_new *
destination_of_part(const struct joining *j)
{
	if (j->method == JOIN_BY_COPY)
		return j->r->file;
	return j->at == j->nr - 1 ? j->tail : NULL;
}

/** Must the bytes of the current part be read? */
static bool
needs_bytes(const struct joining *j)
{
	return destination_of_part(j) != NULL || s3_join_sum_needs_bytes(&j->sums);
}

/** Reads the next @nr bytes of the current part, for the copy and the checksums. */
static enum s3_code
join_bytes(struct joining *j, uint64_t nr)
{
	const struct s3_part *part = &j->parts[j->at];
	struct s3_object      obj;
	int                   rc = s3_upload_open_part(&j->u, part, &obj);

	if (rc == 0) {
		rc = s3_copy_bytes(j->r->b, &obj, part->offset + j->off, nr, destination_of_part(j), &j->sums);
		s3_object_close(&obj);
	}
	if (rc == ESTALE)
		return s3_fail(j->r, S3_INVALID_PART, "Part %u was replaced or removed during the completion", part->nr);
	return s3_fail_errno(j->r, rc);
}

/** Goes on until STEP_BYTES have been read. */
static enum s3_code
join_some(struct joining *j)
{
	enum s3_code code = S3_OK;
	uint64_t     budget = STEP_BYTES;

	while (code == S3_OK && j->at < j->nr && budget > 0) {
		const struct s3_part *part = &j->parts[j->at];
		uint64_t              nr = part->size - j->off;

		if (j->off == 0)
			code = s3_join_sum_begin_part(j->r, &j->sums, part, j->listed);
		if (code == S3_OK && needs_bytes(j)) {
			nr = MIN_OF(nr, budget);
			budget -= nr;
			code = join_bytes(j, nr);
		}
		j->off += nr;
		if (code == S3_OK && j->off == part->size) {
			code = s3_join_sum_end_part(j->r, &j->sums, part);
			j->listed = s3_xml_next(j->listed);
			j->off = 0;
			j->at++;
		}
	}
	return code;
}

/* ---- committing ---- */

static int
end_upload_too(struct dfs_txn *txn, void *arg)
{
	struct joining *j = arg;
	int             rc = j->method == JOIN_IN_PLACE ? s3_upload_confirm_data(&j->u, txn, j->nr, j->r->file) : 0;

	return rc != 0 ? rc : s3_upload_end(&j->u, txn);
}

/** Adds the result to @meta. Sets j->is_decided, unless the data file turns out to be in use, so that a copy has to follow. */
static enum s3_code
commit_object(struct joining *j, json_t *meta)
{
	struct s3_req   *r = j->r;
	struct s3_change change = s3_store_change(r);
	enum s3_code     code = s3_join_sum_end(r, &j->sums, meta);
	int              rc;

	if (code != S3_OK)
		return code;
	if (j->sums.table.len > 0)
		r->file->table = &j->sums.table;
	s3_parts_describe(meta, j->parts, j->nr);
	rc = json_object_set_new(meta, "upload", json_string(j->u.id)) == 0 ? 0 : ENOMEM;
	if (rc == 0 && j->method == JOIN_BY_COPY)
		rc = s3_new_flush(r->file);
	if (rc == 0 && j->tail != NULL)
		rc = s3_new_flush(j->tail);
	change.also = end_upload_too;
	change.also_arg = j;
	if (rc == 0)
		rc = s3_store_put(r, &change, meta, j->etag);
	if (j->tail != NULL && rc != ECANCELED && rc != EXDEV && rc != EIDRM) /* the data file is the object now, or may be */
		j->tail->state = S3_NEW_KEPT;
	if (rc == EXDEV && j->method == JOIN_IN_PLACE)
		return start_pass(j, JOIN_BY_COPY);
	j->is_decided = true;
	if (rc == 0)
		s3_upload_purge(&j->u);
	return rc == EIDRM ? S3_NO_SUCH_UPLOAD : s3_store_outcome(r, &change, rc);
}

static enum s3_code
advance_joining(struct joining *j)
{
	enum s3_code code = join_some(j);
	json_t      *meta;

	if (code != S3_OK || j->at < j->nr)
		return code;
	meta = json_deep_copy(json_object_get(j->u.meta, "object")); /* another pass may need the original */
	code = meta == NULL ? S3_INTERNAL : commit_object(j, meta);
	json_decref(meta);
	return code;
}

/* ---- answering ---- */

struct earlier_completion {
	struct joining *j;
	uint32_t        visited_nr;
	bool            found;
};

static int
match_completed(void *arg, const struct s3_object *obj, bool newest)
{
	struct earlier_completion *e = arg;
	struct s3_req             *r = e->j->r;
	const char                *id = json_string_value(json_object_get(obj->meta, "upload"));

	e->found = id != NULL && strcmp(id, s3_arg(r, "uploadId")) == 0 && strcmp(obj->etag, e->j->etag) == 0;
	if (e->found && s3_versioning_of(r->config) != S3_VERSIONS_NONE)
		s3_set_header(r, "x-amz-version-id", s3_version_of(obj));
	if (e->found)
		e->j->sums.checksum = s3_checksum_of(obj);
	if (e->found && e->j->r->file == NULL) /* else start_joining() has done it */
		s3_sse_report(r, obj->meta);
	return e->found || ++e->visited_nr == LOOK_BACK_NR ? S3_LIST_STOP : 0;
}

/** A client that has lost the answer completes the upload again, and the same parts then get the same answer. */
static bool
was_completed_before(struct joining *j, enum s3_code code)
{
	struct earlier_completion e = {.j = j};

	if (code == S3_NO_SUCH_UPLOAD || code == S3_INVALID_PART || code == S3_PRECONDITION_FAILED)
		(void)s3_version_each_of_key(j->r->b, j->r->key, match_completed, &e);
	return e.found;
}

/** A part that is missing may have gone with its upload. */
static enum s3_code
name_failure(struct joining *j, enum s3_code code)
{
	struct s3_upload u;
	int              rc;

	if (code != S3_INVALID_PART)
		return code;
	rc = s3_upload_open(j->r->b, s3_arg(j->r, "uploadId"), j->r->key, &u);
	s3_upload_close(&u);
	return rc == ENOENT ? s3_fail(j->r, S3_NO_SUCH_UPLOAD, "Another request has aborted or completed the upload") : code;
}

static void
write_result(struct joining *j)
{
	struct s3_req *r = j->r;
	char           quoted[S3_ETAG_BYTES + 2], location[2048];

	snprintf(quoted, sizeof(quoted), "\"%s\"", j->etag);
	snprintf(location, sizeof(location), "/%s/%s", r->bucket, r->key);
	s3_text_str(&r->out, "<CompleteMultipartUploadResult" XMLNS);
	s3_text_tag(&r->out, "Location", location);
	s3_text_tag(&r->out, "Bucket", r->bucket);
	s3_text_tag(&r->out, "Key", r->key);
	s3_text_tag(&r->out, "ETag", quoted);
	s3_checksum_write_xml(&r->out, &j->sums.checksum);
	s3_text_str(&r->out, "</CompleteMultipartUploadResult>\n");
}

static void
write_late_outcome(struct joining *j, enum s3_code code)
{
	struct s3_text *out = &j->r->out;

	if (code == S3_OK || was_completed_before(j, code)) {
		write_result(j);
		return;
	}
	code = name_failure(j, code);
	s3_text_str(out, "<Error>");
	s3_text_tag(out, "Code", s3_error(code)->name);
	s3_text_tag(out, "Message", j->r->detail[0] != '\0' ? j->r->detail : s3_error(code)->text);
	s3_text_str(out, "</Error>\n");
}

static bool
joining_step(void *arg)
{
	struct joining *j = arg;
	enum s3_code    code = advance_joining(j);

	if (code == S3_OK && !j->is_decided)
		return false;
	write_late_outcome(j, code);
	return true;
}

/** Some clients repeat the headers with which they began the upload. The completion cannot add what the upload lacks. */
static enum s3_code
check_repeated_wishes(struct s3_req *r, const json_t *object)
{
	json_t      *wished = json_object();
	enum s3_code code = wished == NULL ? S3_INTERNAL : s3_lock_read_headers(r, wished);
	const char  *member;
	json_t      *value;

	json_object_foreach(wished, member, value)
		if (code == S3_OK && !json_equal(value, json_object_get(object, member)))
			code = s3_fail(r, S3_INVALID_REQUEST,
				       "The object lock headers differ from those with which the upload was begun");
	json_decref(wished);
	return code == S3_OK && s3_sse_is_requested(r) ? s3_sse_verify_repeated(r, object) : code;
}

static enum s3_code
start_joining(struct joining *j)
{
	struct s3_req *r = j->r;
	enum s3_code   code = read_part_list(j);
	int            rc;

	if (code != S3_OK)
		return code;
	join_etags(j);
	rc = s3_upload_open(r->b, s3_arg(r, "uploadId"), r->key, &j->u);
	if (rc == 0)
		rc = s3_upload_parts(&j->u, &j->stored, &j->stored_nr);
	if (rc != 0)
		return rc == ENOENT ? S3_NO_SUCH_UPLOAD : s3_fail_errno(r, rc);
	code = match_parts(j);
	if (code == S3_OK)
		code = check_size(j);
	if (code == S3_OK)
		code = check_repeated_wishes(r, json_object_get(j->u.meta, "object"));
	if (code == S3_OK)
		code = s3_permit_completion(r, j->u.meta);
	if (code == S3_OK) /* before any copy; the commit tests them again */
		code = s3_store_may_replace(r);
	if (code != S3_OK)
		return code;
	s3_sse_report(r, json_object_get(j->u.meta, "object")); /* now, because the answer may begin early */
	return start_pass(j, JOIN_IN_PLACE);
}

/** An early answer has neither a version ID nor the status of a failed condition, so a request that needs these waits longer. */
static enum s3_code
join_before_answer(struct joining *j)
{
	bool         needs_headers = s3_versioning_of(j->r->config) != S3_VERSIONS_NONE || s3_store_change(j->r).condition != NULL;
	uint64_t     until_ns = needs_headers ? plat_now_ns() + SILENT_NS : 0;
	enum s3_code code;

	do {
		code = advance_joining(j);
	} while (code == S3_OK && !j->is_decided && plat_now_ns() < until_ns);
	return code;
}

enum s3_code
s3_complete_upload(struct s3_req *r)
{
	struct joining *j = calloc(1, sizeof(*j));
	enum s3_code    code;

	if (j == NULL)
		return S3_INTERNAL;
	j->r = r;
	j->b = s3_bucket_hold(&r->gw->pool, r->b);
	code = start_joining(j);
	if (code == S3_OK)
		code = join_before_answer(j);
	s3_text_str(&r->out, S3_XML_HEAD);
	if (code == S3_OK && !j->is_decided)
		return s3_reply_in_steps(r, &(struct s3_steps){joining_step, joining_free, j});
	if (code == S3_OK || was_completed_before(j, code)) {
		code = S3_OK;
		write_result(j);
	}
	code = name_failure(j, code);
	joining_free(j);
	return code;
}
