/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_checksum.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_table_attr.h"

#define TEXT_BYTES (S3_SUM_TEXT_MAX + 12)

/* ---- stored checksums ---- */

enum s3_sum_kind
s3_checksum_kind_in(const json_t *meta)
{
	return s3_sum_kind_named(json_string_value(json_object_get(json_object_get(meta, "checksum"), "algorithm")));
}

struct s3_checksum
s3_checksum_in(const json_t *meta)
{
	const json_t      *stored = json_object_get(meta, "checksum");
	struct s3_checksum sum = {.part_nr = (uint32_t)json_integer_value(json_object_get(stored, "parts"))};

	if (!s3_sum_parse(s3_checksum_kind_in(meta), json_string_value(json_object_get(stored, "value")), &sum.value))
		return (struct s3_checksum){0};
	return sum;
}

struct s3_checksum
s3_checksum_of(const struct s3_object *obj)
{
	return s3_checksum_in(s3_object_is_as_stored(obj) ? obj->meta : NULL);
}

bool
s3_checksum_store(json_t *meta, const struct s3_checksum *sum)
{
	char    text[S3_SUM_TEXT_MAX];
	json_t *stored;

	json_object_del(meta, "checksum");
	if (sum->value.kind == S3_SUM_NONE)
		return true;
	stored = json_pack("{s:s, s:s}", "algorithm", s3_sum_name(sum->value.kind), "value", s3_sum_format(&sum->value, text));
	if (json_object_set_new(meta, "checksum", stored) != 0)
		return false;
	return sum->part_nr == 0 || json_object_set_new(stored, "parts", json_integer(sum->part_nr)) == 0;
}

/* ---- responses ---- */

/** The number of parts follows a composite checksum. That tells clients not to compare it with the bytes. */
static const char *
checksum_text(const struct s3_checksum *sum, char buf[TEXT_BYTES])
{
	size_t len = strlen(s3_sum_format(&sum->value, buf));

	if (sum->part_nr > 0)
		snprintf(buf + len, TEXT_BYTES - len, "-%u", sum->part_nr);
	return buf;
}

static const char *
type_name(bool is_composite)
{
	return is_composite ? "COMPOSITE" : "FULL_OBJECT";
}

void
s3_checksum_set_headers(struct s3_req *r, const struct s3_checksum *sum)
{
	char text[TEXT_BYTES];

	if (sum->value.kind == S3_SUM_NONE)
		return;
	s3_set_header(r, s3_sum_header(sum->value.kind), checksum_text(sum, text));
	s3_set_header(r, "x-amz-checksum-type", type_name(sum->part_nr > 0));
}

void
s3_checksum_write_xml(struct s3_text *out, const struct s3_checksum *sum)
{
	char text[TEXT_BYTES];

	if (sum->value.kind == S3_SUM_NONE)
		return;
	s3_text_tag(out, s3_sum_element(sum->value.kind), checksum_text(sum, text));
	s3_text_tag(out, "ChecksumType", type_name(sum->part_nr > 0));
}

void
s3_checksum_write_part(struct s3_text *out, const struct s3_sum_value *value)
{
	char text[S3_SUM_TEXT_MAX];

	if (value->kind != S3_SUM_NONE)
		s3_text_tag(out, s3_sum_element(value->kind), s3_sum_format(value, text));
}

void
s3_checksum_write_kind(struct s3_text *out, const json_t *meta)
{
	const json_t    *stored = json_object_get(meta, "checksum");
	const char      *type = json_string_value(json_object_get(stored, "type"));
	enum s3_sum_kind kind = s3_checksum_kind_in(meta);

	if (kind == S3_SUM_NONE)
		return;
	s3_text_tag(out, "ChecksumAlgorithm", s3_sum_name(kind));
	s3_text_tag(out, "ChecksumType", type != NULL ? type : type_name(json_object_get(stored, "parts") != NULL));
}

static enum s3_code
report_part(struct s3_req *r, struct s3_object *obj, uint64_t begin, uint64_t len, bool is_composite)
{
	char text[S3_SUM_TEXT_MAX];
	int  rc = s3_table_load(r->b, obj);

	if (rc != 0)
		return rc == ENODATA ? S3_OK : s3_fail_errno(r, rc);
	for (uint32_t i = 0; obj->table.sum_kind != S3_SUM_NONE && i < obj->table.nr; i++) {
		struct s3_part_row row = s3_part_table_row(&obj->table, i);

		if (row.begin == begin && row.size == len) {
			s3_set_header(r, s3_sum_header(row.sum.kind), s3_sum_format(&row.sum, text));
			s3_set_header(r, "x-amz-checksum-type", type_name(is_composite));
			break;
		}
	}
	return S3_OK;
}

enum s3_code
s3_checksum_report(struct s3_req *r, struct s3_object *obj, uint64_t begin, uint64_t len)
{
	const char        *mode = s3_header(r, "x-amz-checksum-mode");
	struct s3_checksum sum;

	if (mode == NULL || strcasecmp(mode, "ENABLED") != 0)
		return S3_OK;
	sum = s3_checksum_of(obj);
	if (sum.value.kind == S3_SUM_NONE)
		return S3_OK;
	if (s3_arg(r, "partNumber") != NULL && json_object_get(obj->meta, "part_table") != NULL)
		return report_part(r, obj, begin, len, sum.part_nr > 0);
	if (len == (uint64_t)obj->st.st_size)
		s3_checksum_set_headers(r, &sum);
	return S3_OK;
}

/* ---- requests ---- */

enum s3_code
s3_checksum_begin_upload(struct s3_req *r, json_t *meta)
{
	enum s3_sum_kind kind = s3_sum_kind_named(s3_header(r, "x-amz-checksum-algorithm"));
	const char      *type = s3_header(r, "x-amz-checksum-type");
	bool             has_type = type != NULL && type[0] != '\0';
	bool             is_composite = has_type ? strcmp(type, "COMPOSITE") == 0 : kind != S3_SUM_CRC64NVME;
	json_t          *plan;

	if (kind == S3_SUM_NONE)
		return has_type ? s3_fail(r, S3_INVALID_REQUEST, "x-amz-checksum-type needs x-amz-checksum-algorithm") : S3_OK;
	if (!is_composite && !s3_sum_is_crc(kind))
		return s3_fail(r, S3_INVALID_REQUEST, "The checksum type FULL_OBJECT needs CRC32, CRC32C or CRC64NVME, not %s",
			       s3_sum_name(kind));
	if (is_composite && kind == S3_SUM_CRC64NVME)
		return s3_fail(r, S3_INVALID_REQUEST, "CRC64NVME needs the checksum type FULL_OBJECT");
	plan = json_pack("{s:s, s:s}", "algorithm", s3_sum_name(kind), "type", type_name(is_composite));
	if (json_object_set_new(meta, "checksum", plan) != 0)
		return S3_INTERNAL;
	s3_set_header(r, "x-amz-checksum-algorithm", s3_sum_name(kind));
	s3_set_header(r, "x-amz-checksum-type", type_name(is_composite));
	return S3_OK;
}

enum s3_sum_kind
s3_checksum_kind_of_copy(const struct s3_req *r, const struct s3_object *source)
{
	enum s3_sum_kind named = s3_sum_kind_named(s3_header(r, "x-amz-checksum-algorithm"));

	return named != S3_SUM_NONE ? named : s3_checksum_kind_in(source->meta);
}
