/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The XML that requests bring, as a tree. Document types and what they declare are refused. */
#pragma once

#include "base/util.h"

struct s3_xml {
	char          *name; /**< without its namespace */
	char          *text; /**< never NULL */
	struct s3_xml *parent, *first, *last, *next;
};

/** The root, whose name must be @root; NULL: it is no such document. s3_xml_free() */
struct s3_xml *s3_xml_read(const char *data, size_t len, const char *root);
void           s3_xml_free(struct s3_xml *x);
/** Which children an element can have. Both are lists for s3_words_have(); NULL: none. */
struct s3_xml_shape {
	const char *name;
	const char *once; /**< at most one of each */
	const char *many;
};
/**
 * Check @x and all below it. An element without a row in @shapes, which ends with a zeroed row, has only text; one with a row has
 * no text. false: @why names the first element that is unknown, repeated or misplaced.
 */
bool s3_xml_fits(const struct s3_xml *x, const struct s3_xml_shape *shapes, char *why, size_t why_bytes) MUST_CHECK;
/** The first child of that name, or NULL. @x may be NULL. */
const struct s3_xml *s3_xml_child(const struct s3_xml *x, const char *name);
/** The next one with the name of @x. */
const struct s3_xml *s3_xml_next(const struct s3_xml *x);
/** The text of a child; "": it has none, or there is no such child. */
const char *s3_xml_text(const struct s3_xml *x, const char *name);
