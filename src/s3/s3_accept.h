/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which query parameters and headers an operation understands. S3 tells operations apart by parameters, and adds new ones every
 * year. A gateway that ignored an unknown one would run another operation than the client asked for, so it refuses the request.
 */
#pragma once

#include "s3/s3_error.h"
#include "s3/s3_headers.h"

/* Lists of names, as s3_words_have() reads them. Parameters that begin with "x-amz-" count as headers. */
#define S3_TAKES_CONDITION "if-match if-none-match "
#define S3_TAKES_METADATA  "x-amz-tagging x-amz-website-redirect-location x-amz-metadata-directive x-amz-tagging-directive "
#define S3_TAKES_SOURCE \
	"x-amz-copy-source x-amz-copy-source-if-match x-amz-copy-source-if-none-match x-amz-copy-source-if-modified-since " \
	"x-amz-copy-source-if-unmodified-since x-amz-source-expected-bucket-owner "

/** What an operation understands, beside what all operations do. NULL: nothing more. */
struct s3_takes {
	const char *args;
	const char *headers;
};

/** The request to check. */
struct s3_offer {
	const char              *method;
	const struct s3_uri     *uri;
	const struct s3_headers *headers;
	const char              *selector; /**< the parameter that names the operation; NULL: none */
	bool                     web_link; /**< an unsigned download: unknown parameters with values only defeat caches */
};

/** Errors, with the reason in @why: NOT_IMPLEMENTED | INVALID_ARGUMENT */
enum s3_code s3_accept(const struct s3_offer *offer, const struct s3_takes *takes, char *why, size_t why_bytes);
