/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations on uploads in parts: begin, store or copy a part, list, abort. s3_complete.c completes them. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_complete.h"
#include "s3/s3_expiry.h"
#include "s3/s3_lock.h"
#include "s3/s3_policy.h"
#include "s3/s3_sse.h"
#include "s3/s3_store.h"
#include "s3/s3_upload.h"

#define XMLNS          " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"

static const char *
arg_or(const struct s3_req *r, const char *name)
{
	const char *value = s3_arg(r, name);

	return value == NULL ? "" : value;
}

static enum s3_code
open_upload(struct s3_req *r, struct s3_upload *ret_upload)
{
	int rc = s3_upload_open(r->b, arg_or(r, "uploadId"), r->key, ret_upload);

	return rc == ENOENT ? S3_NO_SUCH_UPLOAD : rc != 0 ? s3_fail_errno(r, rc)
							  : S3_OK;
}

/** The metadata that the object will have; json_decref(). */
static enum s3_code
plan_object(struct s3_req *r, json_t **ret_meta)
{
	enum s3_code code = s3_meta_read(r, ret_meta);

	if (code != S3_OK)
		return code;
	code = s3_checksum_begin_upload(r, *ret_meta);
	if (code == S3_OK)
		code = s3_sse_choose(r);
	if (code == S3_OK && !s3_sse_describe(r, *ret_meta))
		code = S3_INTERNAL;
	if (code != S3_OK) {
		json_decref(*ret_meta);
		return code;
	}
	s3_sse_report(r, *ret_meta);
	s3_expiry_report_abort(r, time(NULL));
	return S3_OK;
}

static enum s3_code
begin_upload(struct s3_req *r)
{
	char         id[S3_UPLOAD_BYTES];
	json_t      *meta;
	enum s3_code code = s3_key_validate(r->key);
	int          rc;

	if (code == S3_OK)
		code = plan_object(r, &meta);
	if (code != S3_OK)
		return code;
	rc = s3_upload_create(r->b, r->key, r->user.name, meta, s3_policy_properties(&r->sent), id);
	if (rc != 0)
		return s3_fail_errno(r, rc);
	s3_text_str(&r->out, S3_XML_HEAD "<InitiateMultipartUploadResult" XMLNS);
	s3_text_tag(&r->out, "Bucket", r->bucket);
	s3_text_tag(&r->out, "Key", r->key);
	s3_text_tag(&r->out, "UploadId", id);
	s3_text_str(&r->out, "</InitiateMultipartUploadResult>\n");
	return S3_OK;
}

/* ---- parts ---- */

/** "bytes=a-b" of the source; nothing: all of it. */
static enum s3_code
source_range(struct s3_req *r, uint64_t size, uint64_t *off, uint64_t *len)
{
	const char *text = s3_header(r, "x-amz-copy-source-range");
	uint64_t    last;
	int         end = 0;

	*off = 0;
	*len = size;
	if (text == NULL)
		return S3_OK;
	if (sscanf(text, "bytes=%" SCNu64 "-%" SCNu64 "%n", off, &last, &end) != 2 || text[end] != '\0' || last < *off)
		return s3_fail(r, S3_INVALID_ARGUMENT, "x-amz-copy-source-range is not of the form bytes=first-last");
	*len = last - *off + 1;
	return last >= size ? S3_INVALID_RANGE : S3_OK;
}

static enum s3_code
read_part_number(struct s3_req *r, uint32_t *ret_nr)
{
	enum s3_code code = s3_arg_number(r, "partNumber", 0, UINT32_MAX, ret_nr);

	if (code == S3_OK && (*ret_nr == 0 || *ret_nr > S3_PARTS_MAX))
		return s3_fail(r, S3_INVALID_ARGUMENT, "partNumber must be from 1 to %u", S3_PARTS_MAX);
	return code;
}

enum s3_code
s3_store_begin_part(struct s3_req *r, uint64_t bytes)
{
	struct s3_upload u;
	uint32_t         nr;
	enum s3_code     code = read_part_number(r, &nr);
	int              rc;

	if (code == S3_OK)
		code = open_upload(r, &u);
	if (code != S3_OK)
		return code;
	code = s3_sse_choose_for_part(r, json_object_get(u.meta, "object"));
	if (code == S3_OK)
		code = s3_store_open_file(r, s3_checksum_kind_in(json_object_get(u.meta, "object")));
	rc = code != S3_OK ? 0 : s3_upload_reserve(&u, nr, bytes, r->file);
	s3_upload_close(&u);
	if (code != S3_OK)
		return code;
	return rc == ENOENT ? S3_NO_SUCH_UPLOAD : s3_fail_errno(r, rc);
}

static enum s3_code
copy_part(struct s3_req *r)
{
	struct s3_source s;
	uint64_t         off, len;
	enum s3_code     code = s3_source_open(r, &s);

	if (code == S3_OK)
		code = source_range(r, (uint64_t)s.obj.st.st_size, &off, &len);
	if (code == S3_OK)
		code = s3_store_begin_part(r, len);
	if (code == S3_OK)
		code = s3_fail_errno(r, s3_copy_bytes(s.b, &s.obj, off, len, r->file, NULL));
	code = s3_bucket_error(s.b, code);
	s3_source_close(r, &s);
	return code;
}

static void
answer_part(struct s3_req *r, const char *etag)
{
	struct timespec now;
	char            quoted[S3_ETAG_BYTES + 2], date[S3_TIME_BYTES], sum[S3_SUM_TEXT_MAX];

	snprintf(quoted, sizeof(quoted), "\"%s\"", etag);
	if (s3_header(r, "x-amz-copy-source") == NULL) {
		s3_set_header(r, "ETag", quoted);
		if (r->checksum.kind != S3_SUM_NONE)
			s3_set_header(r, s3_sum_header(r->checksum.kind), s3_sum_format(&r->checksum, sum));
		return;
	}
	clock_gettime(CLOCK_REALTIME, &now);
	s3_text_str(&r->out, S3_XML_HEAD "<CopyPartResult" XMLNS);
	s3_text_tag(&r->out, "LastModified", s3_time_iso(now, date));
	s3_text_tag(&r->out, "ETag", quoted);
	s3_checksum_write_part(&r->out, &r->checksum);
	s3_text_str(&r->out, "</CopyPartResult>\n");
}

static enum s3_code
keep_part(struct s3_req *r, const char *etag)
{
	struct s3_upload u;
	json_t          *meta;
	uint32_t         nr;
	enum s3_code     code = read_part_number(r, &nr);
	int              rc;

	if (code == S3_OK)
		code = open_upload(r, &u);
	if (code != S3_OK)
		return code;
	meta = json_pack("{s:s}", "etag", etag);
	rc = meta != NULL && s3_store_checksum(r, meta) && s3_sse_describe_part(r, meta) ? s3_upload_keep(&u, nr, r->file, meta)
											 : ENOMEM;
	if (rc == 0)
		s3_sse_report(r, json_object_get(u.meta, "object"));
	json_decref(meta);
	s3_upload_close(&u);
	return rc == ENOENT ? S3_NO_SUCH_UPLOAD : s3_fail_errno(r, rc);
}

static enum s3_code
put_part(struct s3_req *r)
{
	char         etag[S3_ETAG_BYTES];
	enum s3_code code = s3_source_check_absent(r);

	if (code == S3_OK && s3_header(r, "x-amz-copy-source") != NULL)
		code = copy_part(r);
	if (code == S3_OK)
		code = s3_store_etag(r, etag);
	if (code == S3_OK)
		code = keep_part(r, etag);
	if (code == S3_OK)
		answer_part(r, etag);
	return code;
}

static void
write_parts_head(struct s3_req *r, const struct s3_upload *u)
{
	const char *created = json_string_value(json_object_get(u->meta, "created"));
	time_t      began;

	if (created != NULL && s3_time_parse(created, &began))
		s3_expiry_report_abort(r, began);
	s3_text_str(&r->out, S3_XML_HEAD "<ListPartsResult" XMLNS);
	s3_text_tag(&r->out, "Bucket", r->bucket);
	s3_text_tag(&r->out, "Key", r->key);
	s3_text_tag(&r->out, "UploadId", u->id);
	s3_checksum_write_kind(&r->out, json_object_get(u->meta, "object"));
}

static void
write_part(struct s3_req *r, const struct s3_part *part)
{
	struct s3_checksum sum = s3_checksum_in(part->meta);
	char               date[S3_TIME_BYTES];

	s3_text_fmt(&r->out,
		    "<Part><PartNumber>%u</PartNumber><LastModified>%s</LastModified><ETag>&quot;%s&quot;</ETag><Size>%" PRIu64
		    "</Size>",
		    part->nr, s3_time_iso(part->mtime, date), part->etag, part->size);
	s3_checksum_write_part(&r->out, &sum.value);
	s3_text_str(&r->out, "</Part>");
}

static enum s3_code
list_parts(struct s3_req *r)
{
	struct s3_upload u;
	struct s3_part  *parts = NULL;
	uint32_t         max, marker, nr = 0, listed = 0, last = 0;
	enum s3_code     code = s3_arg_number(r, "max-parts", 1000, 1000, &max);
	bool             more = false;
	int              rc;

	if (code == S3_OK)
		code = s3_arg_number(r, "part-number-marker", 0, UINT32_MAX, &marker);
	if (code == S3_OK)
		code = open_upload(r, &u);
	if (code != S3_OK)
		return code;
	rc = s3_upload_parts(&u, &parts, &nr);
	write_parts_head(r, &u);
	s3_upload_close(&u);
	if (rc != 0)
		return s3_fail_errno(r, rc);
	for (uint32_t i = 0; i < nr && !more; i++) {
		if (parts[i].nr <= marker)
			continue;
		more = listed == max;
		if (more)
			break;
		write_part(r, &parts[i]);
		last = parts[i].nr;
		listed++;
	}
	s3_text_fmt(&r->out,
		    "<PartNumberMarker>%u</PartNumberMarker><NextPartNumberMarker>%u</NextPartNumberMarker><MaxParts>%u</MaxParts>"
		    "<IsTruncated>%s</IsTruncated><StorageClass>STANDARD</StorageClass></ListPartsResult>\n",
		    marker, last, max, more ? "true" : "false");
	s3_upload_parts_free(parts, nr);
	return S3_OK;
}

/* ---- aborting ---- */

static enum s3_code
abort_upload(struct s3_req *r)
{
	struct s3_upload u;
	enum s3_code     code = open_upload(r, &u);
	int              rc;

	if (code != S3_OK)
		return code;
	s3_upload_close(&u);
	rc = s3_upload_remove(r->b, arg_or(r, "uploadId"), NULL, NULL);
	r->status = MHD_HTTP_NO_CONTENT;
	return rc == ENOENT ? S3_NO_SUCH_UPLOAD : s3_fail_errno(r, rc); /* a completion or another abort has come first */
}

/* Some clients repeat the object's metadata with each part and with the completion. As in S3, that of the beginning counts. */
#define BEGIN_HEADERS    S3_TAKES_METADATA S3_TAKES_ENCRYPTION S3_TAKES_LOCK
#define PART_HEADERS     (S3_TAKES_METADATA S3_TAKES_ENCRYPTION S3_TAKES_SOURCE S3_TAKES_SOURCE_KEY "x-amz-copy-source-range")
#define COMPLETE_HEADERS (BEGIN_HEADERS S3_TAKES_CONDITION "x-amz-mp-object-size")

#define PARTS_ARGS "max-parts part-number-marker encoding-type"

const struct s3_op s3_upload_ops[] = {
	{"POST", S3_OBJECT, "uploads", "s3:PutObject", S3_NO_BODY, begin_upload, .takes = {NULL, BEGIN_HEADERS}},
	{"PUT", S3_OBJECT, "uploadId", "s3:PutObject", S3_FILE, put_part, .takes = {"partNumber", PART_HEADERS}},
	{"GET", S3_OBJECT, "uploadId", "s3:ListMultipartUploadParts", S3_NO_BODY, list_parts,
	 .takes = {PARTS_ARGS, S3_TAKES_CUSTOMER_KEY}},
	{"POST", S3_OBJECT, "uploadId", "s3:PutObject", S3_PART_LIST, s3_complete_upload, .takes = {NULL, COMPLETE_HEADERS}},
	{"DELETE", S3_OBJECT, "uploadId", "s3:AbortMultipartUpload", S3_NO_BODY, abort_upload},
	{0}};
