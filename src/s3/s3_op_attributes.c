/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** GetObjectAttributes: the ETag, checksum, parts, storage class and size of an object. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "s3/s3_checksum.h"
#include "s3/s3_parts.h"
#include "s3/s3_sse.h"
#include "s3/s3_store.h"
#include "s3/s3_table_attr.h"

#define PAGE_PARTS_MAX 1000u
#define OPEN_TRY_NR    32

enum attribute { ETAG, CHECKSUM, OBJECT_PARTS, STORAGE_CLASS, OBJECT_SIZE, ATTRIBUTE_NR };

struct query {
	bool     wants[ATTRIBUTE_NR];
	uint64_t max_parts, marker;
};

static enum s3_code
read_number_header(struct s3_req *r, const char *name, uint64_t *value)
{
	const char *text = s3_header(r, name);

	return text == NULL || s3_number_parse(text, value) ? S3_OK : s3_fail(r, S3_INVALID_ARGUMENT, "%s is not a number", name);
}

static enum s3_code
read_query(struct s3_req *r, struct query *ret_query)
{
	static const char *const names[ATTRIBUTE_NR] = {"ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"};
	const char              *list = s3_header(r, "x-amz-object-attributes");
	enum s3_code             code;

	*ret_query = (struct query){.max_parts = PAGE_PARTS_MAX};
	if (list == NULL || list[strspn(list, ", ")] == '\0')
		return s3_fail(r, S3_INVALID_ARGUMENT, "x-amz-object-attributes is missing");
	for (list += strspn(list, ", "); *list != '\0'; list += strspn(list, ", ")) {
		size_t   len = strcspn(list, ", ");
		unsigned i = 0;

		while (i < ATTRIBUTE_NR && (strlen(names[i]) != len || strncmp(names[i], list, len) != 0))
			i++;
		if (i == ATTRIBUTE_NR)
			return s3_fail(
				r, S3_INVALID_ARGUMENT,
				"x-amz-object-attributes can name only ETag, Checksum, ObjectParts, StorageClass and ObjectSize");
		ret_query->wants[i] = true;
		list += len;
	}
	code = read_number_header(r, "x-amz-max-parts", &ret_query->max_parts);
	ret_query->max_parts = MIN_OF(ret_query->max_parts, (uint64_t)PAGE_PARTS_MAX);
	return code != S3_OK ? code : read_number_header(r, "x-amz-part-number-marker", &ret_query->marker);
}

static void
write_part(struct s3_req *r, const struct s3_object *obj, uint32_t number)
{
	struct s3_part_range range = {0};
	struct s3_part_row   row = {0};

	if (obj->table.nr > 0)
		row = s3_part_table_row(&obj->table, number - 1);
	else if (s3_parts_find(obj, number, &range))
		row.size = range.len;
	s3_text_fmt(&r->out, "<Part><PartNumber>%u</PartNumber><Size>%" PRIu64 "</Size>", number, row.size);
	s3_checksum_write_part(&r->out, &row.sum);
	s3_text_str(&r->out, "</Part>");
}

/** An object that was stored in one request has no parts, and neither has a file that was modified on a mount. */
static enum s3_code
write_parts(struct s3_req *r, const struct query *q, struct s3_object *obj)
{
	struct s3_part_range range = {0};
	uint64_t             end;
	uint32_t             part_nr;
	int                  rc = s3_object_is_as_stored(obj) ? s3_table_load(r->b, obj) : ENODATA;

	if (rc != 0 && rc != ENODATA)
		return s3_fail_errno(r, rc);
	part_nr = rc != 0 && s3_parts_find(obj, 1, &range) ? range.part_nr : obj->table.nr;
	if (part_nr == 0)
		return S3_OK;
	end = MIN_OF(q->marker + q->max_parts, (uint64_t)part_nr);
	s3_text_fmt(&r->out,
		    "<ObjectParts><PartsCount>%u</PartsCount><PartNumberMarker>%" PRIu64 "</PartNumberMarker>"
		    "<NextPartNumberMarker>%" PRIu64 "</NextPartNumberMarker><MaxParts>%" PRIu64 "</MaxParts>"
		    "<IsTruncated>%s</IsTruncated>",
		    part_nr, q->marker, end, q->max_parts, end < part_nr ? "true" : "false");
	for (uint64_t number = q->marker + 1; number <= end; number++)
		write_part(r, obj, (uint32_t)number);
	s3_text_str(&r->out, "</ObjectParts>");
	return S3_OK;
}

static enum s3_code
write_attributes(struct s3_req *r, const struct query *q, struct s3_object *obj)
{
	struct s3_checksum sum = s3_checksum_of(obj);
	char               date[S3_TIME_BYTES];

	s3_set_header(r, "Last-Modified", s3_time_http(obj->st.st_mtim.tv_sec, date));
	if (json_object_get(obj->meta, "version") != NULL)
		s3_set_header(r, "x-amz-version-id", s3_version_of(obj));
	s3_text_str(&r->out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
			     "<GetObjectAttributesResponse xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	if (q->wants[ETAG])
		s3_text_tag(&r->out, "ETag", obj->etag);
	if (q->wants[CHECKSUM] && sum.value.kind != S3_SUM_NONE) { /* the number of parts is in ObjectParts, not in the value */
		s3_text_str(&r->out, "<Checksum>");
		s3_checksum_write_part(&r->out, &sum.value);
		s3_text_tag(&r->out, "ChecksumType", sum.part_nr > 0 ? "COMPOSITE" : "FULL_OBJECT");
		s3_text_str(&r->out, "</Checksum>");
	}
	if (q->wants[STORAGE_CLASS])
		s3_text_tag(&r->out, "StorageClass", "STANDARD");
	if (q->wants[OBJECT_SIZE])
		s3_text_fmt(&r->out, "<ObjectSize>%" PRIu64 "</ObjectSize>", (uint64_t)obj->st.st_size);
	return q->wants[OBJECT_PARTS] ? write_parts(r, q, obj) : S3_OK;
}

static enum s3_code
describe_once(struct s3_req *r, const struct query *q)
{
	struct s3_object obj;
	enum s3_code     code = s3_store_open(r, &obj);

	if (code != S3_OK)
		return code;
	code = s3_sse_verify(r, obj.meta);
	if (code == S3_OK)
		code = write_attributes(r, q, &obj);
	s3_text_str(&r->out, "</GetObjectAttributesResponse>\n");
	s3_object_close(&obj);
	return code;
}

/** If the object is replaced before its part table is read, this describes the new one. */
static enum s3_code
get_attributes(struct s3_req *r)
{
	struct query q;
	enum s3_code code = read_query(r, &q);

	for (unsigned tries = 0; tries < OPEN_TRY_NR && code == (tries == 0 ? S3_OK : S3_TOO_MANY); tries++) {
		s3_text_fini(&r->headers);
		s3_text_fini(&r->out);
		code = describe_once(r, &q);
	}
	return code;
}

static const char attribute_headers[] = S3_TAKES_CUSTOMER_KEY "x-amz-object-attributes x-amz-max-parts x-amz-part-number-marker";

const struct s3_op s3_attribute_ops[] = {{"GET", S3_OBJECT, "attributes", "s3:GetObjectAttributes", S3_NO_BODY, get_attributes,
					  .takes = {"versionId", attribute_headers}},
					 {0}};
