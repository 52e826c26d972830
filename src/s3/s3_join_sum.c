/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_join_sum.h"

#include <stdio.h>
#include <string.h>

enum s3_code
s3_join_sum_start(struct s3_req *r, struct s3_join_sum *s)
{
	const char  *type = s3_header(r, "x-amz-checksum-type");
	enum s3_code code = s3_body_sum_kind(r, &s->kind);
	bool         may_be_full = type == NULL || strcmp(type, "COMPOSITE") != 0;
	bool         may_be_composite = type == NULL || strcmp(type, "FULL_OBJECT") != 0;

	if (code != S3_OK)
		return code;
	if (!s3_sum_init(&s->full, may_be_full ? s->kind : S3_SUM_NONE) ||
	    !s3_sum_init(&s->composite, may_be_composite ? s->kind : S3_SUM_NONE))
		return S3_INTERNAL;
	return S3_OK;
}

enum s3_code
s3_join_sum_begin_part(struct s3_req *r, struct s3_join_sum *s, const struct s3_xml *part)
{
	enum s3_sum_kind kind = s->composite.kind;

	s->listed = NULL;
	for (const struct s3_xml *x = part->first; x != NULL; x = x->next) {
		if (!s3_words_have(S3_PART_SUMS, x->name) || x->text[0] == '\0')
			continue;
		if (s->listed != NULL)
			return s3_fail(r, S3_INVALID_REQUEST, "A part can be listed with only one checksum");
		s->listed = x->text;
		kind = s3_sum_kind_named(x->name + strlen("Checksum"));
	}
	return s3_sum_init(&s->part, kind) ? S3_OK : S3_INTERNAL;
}

void
s3_join_sum_add(struct s3_join_sum *s, const void *data, size_t len)
{
	s3_sum_add(&s->full, data, len);
	s3_sum_add(&s->part, data, len);
}

enum s3_code
s3_join_sum_end_part(struct s3_req *r, struct s3_join_sum *s, uint32_t number)
{
	char text[S3_SUM_TEXT_MAX];

	s3_sum_end_part(&s->part, &s->composite, text);
	s->part_nr++;
	if (s->listed != NULL && strcmp(s->listed, text) != 0)
		return s3_fail(r, S3_INVALID_PART, "Part %u has the checksum %s, not the one that is listed", number, text);
	return S3_OK;
}

/** A composite checksum may be followed by the number of parts: "-3". */
static bool
is_composite(struct s3_join_sum *s, const char *wanted)
{
	char text[S3_SUM_TEXT_MAX], counted[S3_SUM_TEXT_MAX + 16];

	if (s->composite.kind == S3_SUM_NONE)
		return false;
	s3_sum_end(&s->composite, text);
	snprintf(counted, sizeof(counted), "%s-%u", text, s->part_nr);
	return strcmp(wanted, text) == 0 || strcmp(wanted, counted) == 0;
}

enum s3_code
s3_join_sum_end(struct s3_req *r, struct s3_join_sum *s)
{
	const char *wanted;
	char        text[S3_SUM_TEXT_MAX];
	bool        may_be_full = s->full.kind != S3_SUM_NONE;

	if (s->kind == S3_SUM_NONE)
		return S3_OK;
	wanted = s3_header(r, s3_sum_header(s->kind));
	s3_sum_end(&s->full, text);
	if ((may_be_full && strcmp(wanted, text) == 0) || is_composite(s, wanted))
		return S3_OK;
	return s3_fail(r, S3_BAD_DIGEST, "%s is not the checksum of the parts that are listed", s3_sum_header(s->kind));
}

void
s3_join_sum_fini(struct s3_join_sum *s)
{
	s3_sum_fini(&s->full);
	s3_sum_fini(&s->composite);
	s3_sum_fini(&s->part);
}
