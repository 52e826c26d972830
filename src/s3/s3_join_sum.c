/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_join_sum.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_sse.h"
#include "s3/s3_table_attr.h"

/* ---- choosing the algorithm and the type ---- */

/** Returns the first element at or behind @x that holds a checksum, or NULL. */
static const struct s3_xml *
next_listed_sum(const struct s3_xml *x)
{
	while (x != NULL && (!s3_words_have(S3_PART_SUMS, x->name) || x->text[0] == '\0'))
		x = x->next;
	return x;
}

static enum s3_sum_kind
kind_of_element(const struct s3_xml *x)
{
	return s3_sum_kind_named(x->name + strlen("Checksum"));
}

/** If no request has named an algorithm: that of the listed checksums, or a CRC that all parts have. */
static enum s3_sum_kind
kind_of_parts(const struct s3_part *parts, uint32_t nr, const struct s3_xml *listed)
{
	const struct s3_xml *sum = next_listed_sum(listed->first);
	enum s3_sum_kind     kind = s3_checksum_kind_in(parts[0].meta);

	if (sum != NULL)
		return kind_of_element(sum);
	for (uint32_t i = 1; i < nr; i++)
		if (s3_checksum_kind_in(parts[i].meta) != kind)
			return S3_SUM_NONE;
	return s3_sum_is_crc(kind) ? kind : S3_SUM_NONE;
}

static enum s3_code
choose_type(struct s3_req *r, struct s3_join_sum *s)
{
	const char *planned = json_string_value(json_object_get(json_object_get(s->object, "checksum"), "type"));
	const char *named = s3_header(r, "x-amz-checksum-type");

	if (named == NULL || named[0] == '\0')
		named = planned;
	if (planned != NULL && strcmp(named, planned) != 0)
		return s3_fail(r, S3_BAD_DIGEST, "The upload was begun with the checksum type %.20s, not %s", planned, named);
	if (named != NULL)
		s->type = strcmp(named, "COMPOSITE") == 0 ? S3_JOIN_COMPOSITE : S3_JOIN_FULL_OBJECT;
	else if (s->claimed != NULL)
		s->type = strchr(s->claimed, '-') != NULL ? S3_JOIN_COMPOSITE : S3_JOIN_EITHER;
	else
		s->type = s3_sum_is_crc(s->kind) ? S3_JOIN_FULL_OBJECT : S3_JOIN_COMPOSITE;
	return S3_OK;
}

enum s3_code
s3_join_sum_start(struct s3_req *r, struct s3_join_sum *s, const json_t *object, const struct s3_part *parts, uint32_t nr,
		  const struct s3_xml *listed)
{
	enum s3_sum_kind planned = s3_checksum_kind_in(object);
	enum s3_code     code = s3_body_sum_kind(r, &s->kind);

	if (code != S3_OK)
		return code;
	if (s->kind != S3_SUM_NONE && planned != S3_SUM_NONE && s->kind != planned)
		return s3_fail(r, S3_INVALID_REQUEST, "The upload was begun with the checksum algorithm %s, not %s",
			       s3_sum_name(planned), s3_sum_name(s->kind));
	s->object = object;
	s->cipher_crc.kind = S3_SUM_CRC32C;
	if (s->kind != S3_SUM_NONE)
		s->claimed = s3_header(r, s3_sum_header(s->kind));
	else
		s->kind = planned != S3_SUM_NONE ? planned : kind_of_parts(parts, nr, listed);
	code = choose_type(r, s);
	s->rows = calloc(nr, sizeof(*s->rows));
	if (s->rows == NULL ||
	    !s3_sum_init(&s->full, s->type == S3_JOIN_COMPOSITE || s3_sum_is_crc(s->kind) ? S3_SUM_NONE : s->kind))
		return S3_INTERNAL;
	return code;
}

/* ---- one part ---- */

static enum s3_code
read_listed_sum(struct s3_req *r, struct s3_join_sum *s, const struct s3_part *part, const struct s3_xml *listed)
{
	const struct s3_xml *sum = next_listed_sum(listed->first);

	s->listed.kind = S3_SUM_NONE;
	if (sum == NULL)
		return S3_OK;
	if (next_listed_sum(sum->next) != NULL)
		return s3_fail(r, S3_INVALID_REQUEST, "A part can be listed with only one checksum");
	if (!s3_sum_parse(kind_of_element(sum), sum->text, &s->listed))
		return s3_fail(r, S3_INVALID_PART, "The %s of part %u is not such a checksum in base64", sum->name, part->nr);
	return S3_OK;
}

static enum s3_code
begin_encrypted_part(struct s3_req *r, struct s3_join_sum *s, const struct s3_part *part)
{
	struct s3_sum_value crc;
	enum s3_code        code = S3_OK;

	if (!s3_sse_read_part(part->meta, &s->rows[s->nr].iv, &crc))
		return s3_fail(r, S3_INVALID_PART, "Part %u is not encrypted as its upload requires: upload it again", part->nr);
	s3_sum_append(&s->cipher_crc, &crc, part->size);
	if (s3_join_sum_needs_bytes(s) && !s->has_key) {
		code = s3_sse_find_key(r, S3_SSE_TARGET, s->object, &s->key);
		s->has_key = code == S3_OK;
	}
	return code;
}

enum s3_code
s3_join_sum_begin_part(struct s3_req *r, struct s3_join_sum *s, const struct s3_part *part, const struct s3_xml *listed)
{
	enum s3_sum_kind stored = s3_checksum_in(part->meta).value.kind;
	enum s3_code     code = read_listed_sum(r, s, part, listed);
	bool             needs_other = s->listed.kind != s->kind && s->listed.kind != stored;

	if (code != S3_OK)
		return code;
	s->offset = 0;
	s->rows[s->nr].size = part->size;
	if (!s3_sum_init(&s->own, stored == s->kind ? S3_SUM_NONE : s->kind) ||
	    !s3_sum_init(&s->other, needs_other ? s->listed.kind : S3_SUM_NONE))
		return S3_INTERNAL;
	return s3_sse_is_encrypted(s->object) ? begin_encrypted_part(r, s, part) : S3_OK;
}

bool
s3_join_sum_needs_bytes(const struct s3_join_sum *s)
{
	return s->full.kind != S3_SUM_NONE || s->own.kind != S3_SUM_NONE || s->other.kind != S3_SUM_NONE;
}

void
s3_join_sum_add(struct s3_join_sum *s, void *data, size_t len)
{
	if (!s3_join_sum_needs_bytes(s))
		return;
	if (s->has_key && !s3_cipher_apply(&s->key, &s->rows[s->nr].iv, s->offset, data, len))
		s->has_failed = true;
	s->offset += len;
	s3_sum_add(&s->full, data, len);
	s3_sum_add(&s->own, data, len);
	s3_sum_add(&s->other, data, len);
}

enum s3_code
s3_join_sum_end_part(struct s3_req *r, struct s3_join_sum *s, const struct s3_part *part)
{
	struct s3_part_row *row = &s->rows[s->nr++];
	struct s3_sum_value actual = s3_checksum_in(part->meta).value;
	char                text[S3_SUM_TEXT_MAX];

	if (s->own.kind != S3_SUM_NONE)
		s3_sum_finish(&s->own, &row->sum);
	else if (s->kind != S3_SUM_NONE)
		row->sum = actual;
	if (s->other.kind != S3_SUM_NONE)
		s3_sum_finish(&s->other, &actual);
	else if (s->listed.kind == s->kind)
		actual = row->sum;
	if (s->has_failed)
		return S3_INTERNAL;
	if (s->listed.kind == S3_SUM_NONE || memcmp(s->listed.bytes, actual.bytes, s3_sum_bytes(s->listed.kind)) == 0)
		return S3_OK;
	return s3_fail(r, S3_INVALID_PART, "Part %u has the checksum %s, not the one that is listed", part->nr,
		       s3_sum_format(&actual, text));
}

/* ---- the object ---- */

static void
compute_full(struct s3_join_sum *s)
{
	s->checksum = (struct s3_checksum){.value.kind = s->kind};
	if (!s3_sum_is_crc(s->kind)) {
		s3_sum_finish(&s->full, &s->checksum.value);
		return;
	}
	for (uint32_t i = 0; i < s->nr; i++)
		s3_sum_append(&s->checksum.value, &s->rows[i].sum, s->rows[i].size);
}

static bool
compute_composite(struct s3_join_sum *s)
{
	struct s3_sum sum;

	if (!s3_sum_init(&sum, s->kind)) {
		s3_sum_fini(&sum);
		return false;
	}
	for (uint32_t i = 0; i < s->nr; i++)
		s3_sum_add(&sum, s->rows[i].sum.bytes, s3_sum_bytes(s->kind));
	s3_sum_finish(&sum, &s->checksum.value);
	s->checksum.part_nr = s->nr;
	return true;
}

/** The number of parts may follow a composite checksum: "-3". */
static bool
is_as_claimed(const struct s3_join_sum *s)
{
	char text[S3_SUM_TEXT_MAX], counted[S3_SUM_TEXT_MAX + 16];

	snprintf(counted, sizeof(counted), "%s-%u", s3_sum_format(&s->checksum.value, text), s->nr);
	return s->claimed == NULL || strcmp(s->claimed, text) == 0 || (s->checksum.part_nr > 0 && strcmp(s->claimed, counted) == 0);
}

static enum s3_code
compute_checksum(struct s3_req *r, struct s3_join_sum *s)
{
	if (s->type != S3_JOIN_COMPOSITE)
		compute_full(s);
	if ((s->type == S3_JOIN_COMPOSITE || (s->type == S3_JOIN_EITHER && !is_as_claimed(s))) && !compute_composite(s))
		return S3_INTERNAL;
	if (!is_as_claimed(s))
		return s3_fail(r, S3_BAD_DIGEST, "%s is not the checksum of the parts that are listed", s3_sum_header(s->kind));
	return S3_OK;
}

enum s3_code
s3_join_sum_end(struct s3_req *r, struct s3_join_sum *s, json_t *meta)
{
	bool         is_encrypted = s3_sse_is_encrypted(s->object);
	enum s3_code code = s->kind == S3_SUM_NONE ? S3_OK : compute_checksum(r, s);

	if (code != S3_OK || (s->kind == S3_SUM_NONE && !is_encrypted))
		return code;
	s3_part_table_encode(s->rows, s->nr, s->kind, is_encrypted, &s->table);
	if (s->table.failed || !s3_table_describe(&s->table, meta) || !s3_checksum_store(meta, &s->checksum))
		return S3_INTERNAL;
	return !is_encrypted || s3_sse_store_crc(meta, &s->cipher_crc) ? S3_OK : S3_INTERNAL;
}

void
s3_join_sum_fini(struct s3_join_sum *s)
{
	s3_sum_fini(&s->full);
	s3_sum_fini(&s->own);
	s3_sum_fini(&s->other);
	s3_text_fini(&s->table);
	free(s->rows);
	OPENSSL_cleanse(s, sizeof(*s));
}
