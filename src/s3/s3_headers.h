/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The headers of a request, as signatures cover them: each name once and in lower case, repeated values joined by commas. */
#pragma once

#include "s3/s3_uri.h"

#define S3_HEADERS_MAX 1024

/** Zeroed it is empty. */
struct s3_headers {
	struct s3_header {
		char *name, *value;
	} * all;
	uint32_t nr;
};

/** false: there are too many headers, or there is no memory. */
bool s3_headers_add(struct s3_headers *h, const char *name, const char *value) MUST_CHECK;
/**
 * A presigned URL can carry x-amz-* headers as query parameters: add these. false: a header says something else than the
 * parameter of its name, a parameter cannot be a header, or s3_headers_add() failed.
 */
bool s3_headers_add_query(struct s3_headers *h, const struct s3_uri *uri) MUST_CHECK;
/** @name in any case. NULL: there is none. */
const char *s3_headers_get(const struct s3_headers *h, const char *name);
void        s3_headers_fini(struct s3_headers *h);

/** Does @name begin with "x-amz-", in any case? */
bool s3_is_amz_name(const char *name);
/** Is @name one of the query parameters that make up a signature? */
bool s3_is_signature_arg(const char *name);
