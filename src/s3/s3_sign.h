/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Signature version 4, of AWS's reference "Authenticating Requests": in a header, in an address (presigned), and of each chunk
 * of a body. Older clients use version 2 (S3_AUTH_OLD*). The form of a browser signs only its policy. Pure: the request comes as a
 * struct s3_signed.
 */
#pragma once

#include <jansson.h>
#include <time.h>

#include "s3/s3_error.h"
#include "s3/s3_headers.h"

#define S3_SHA256_BYTES 32
#define S3_SHA256_TEXT  65

/** What a signature covers. */
struct s3_signed {
	const char              *method;
	const struct s3_uri     *uri;
	const struct s3_headers *headers;     /**< with those that came as parameters: s3_headers_add_query() */
	const char              *host_bucket; /**< the bucket, if the host's name has it and not the path; else NULL */
	const char              *target;      /**< as it was sent; NULL: not known */
	const char              *service;     /**< that the signature must name; NULL: "s3" */
};

enum s3_auth_kind {
	S3_AUTH_NONE,
	S3_AUTH_HEADER,
	S3_AUTH_PRESIGNED,
	S3_AUTH_FORM,
	S3_AUTH_OLD, /**< presigned */
	S3_AUTH_OLD_HEADER,
	S3_AUTH_OLD_FORM,
};

struct s3_auth {
	enum s3_auth_kind kind;
	char              access_key[129];
	char              scope[129]; /**< "20260131/us-east-1/s3/aws4_request" */
	char              headers[2049];
	char              signature[S3_SHA256_TEXT];
	char              date[17];
	uint32_t          expires_s;
	uint8_t           key[S3_SHA256_BYTES]; /**< after s3_auth_check() */
};

/** Read who signed and how. S3_OK with S3_AUTH_NONE: nobody did. */
enum s3_code s3_auth_read(const struct s3_signed *what, struct s3_auth *ret_auth);
/** The name of an x-amz-* header or an operation's @selector that the signature does not cover; NULL: it covers all. */
const char *s3_auth_uncovered(const struct s3_signed *what, const struct s3_auth *auth, const char *selector);
/**
 * Compare the signature with that of @secret; @auth gets the key for chunks. @payload is x-amz-content-sha256's value.
 * ACCESS_DENIED: it has expired, or an x-amz-* header is not signed
 */
enum s3_code s3_auth_check(const struct s3_signed *what, struct s3_auth *auth, const char *secret, const char *payload, time_t now);

/** As s3_auth_read() for a form. @fields has their names in lower case. INVALID_ARGUMENT: a part of the signature is missing */
enum s3_code s3_auth_read_form(const json_t *fields, struct s3_auth *ret_auth);
/** Compare the signature of a form with that of @secret over @policy, the field as it was sent. */
enum s3_code s3_auth_check_form(const struct s3_auth *auth, const char *secret, const char *policy);

/**
 * The signature of a part of a body, which covers the one before.
 * @param kind   "PAYLOAD" or "TRAILER"
 * @param hash   of the chunk, or of the lines of the trailer
 */
void s3_chunk_sign(const struct s3_auth *auth, const char *kind, const char *before, const char *hash,
		   char ret_signature[S3_SHA256_TEXT]);
