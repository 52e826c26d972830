/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reads the body of a browser's form, multipart/form-data (RFC 7578), as it arrives. The fields before the file are collected. The
 * content of the field "file" is passed on without being stored here, and fields after it are skipped, as Amazon S3 does. Pure.
 */
#pragma once

#include <jansson.h>

#include "s3/s3_chunk.h"
#include "s3/s3_text.h"

#define S3_FORM_FIELDS_MAX (20u << 10) /**< bytes before the content of the file */
#define S3_BOUNDARY_MAX    70

struct s3_form_data {
	enum {
		S3_FORM_CONTENT,  /**< of a part, or of the preamble */
		S3_FORM_BOUNDARY, /**< the rest of the boundary's line */
		S3_FORM_HEADERS,
		S3_FORM_END,
	} state;
	enum { S3_FORM_SKIPPED, S3_FORM_FIELD, S3_FORM_FILE } part;
	char           delimiter[4 + S3_BOUNDARY_MAX + 1]; /**< CR, LF, two dashes and the boundary */
	size_t         matched;                            /**< bytes of @delimiter that the input so far ends with */
	size_t         early_bytes;                        /**< read before the file */
	struct s3_text line, value;
	char          *name; /**< of the current part, in lower case */
	bool           has_file;
	/* Results. */
	json_t *fields;   /**< strings, by their names in lower case; they need not be UTF-8 */
	char   *filename; /**< that the browser sent with the file; NULL: none */
	/* The caller sets these after s3_form_data_init(). */
	enum s3_code (*begin_file)(void *arg); /**< all fields are there */
	s3_sink_t take_file;
	void     *arg;
};

/** @type is the request's Content-Type. Ends with s3_form_data_fini() in any case. MALFORMED_POST: it has no valid boundary */
enum s3_code s3_form_data_init(struct s3_form_data *f, const char *type) MUST_CHECK;
void         s3_form_data_fini(struct s3_form_data *f);
/** Errors: those of the callbacks | MALFORMED_POST | POST_FIELDS_TOO_LARGE | INVALID_ARGUMENT a field or the file comes twice */
enum s3_code s3_form_data_feed(struct s3_form_data *f, const char *data, size_t len) MUST_CHECK;
/** After the last byte: was the closing boundary there? Without it, the file may be cut short. */
bool s3_form_data_ended(const struct s3_form_data *f);
