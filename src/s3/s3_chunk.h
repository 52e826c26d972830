/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Bodies of the encoding aws-chunked: pieces, each with its length and maybe a signature, and lines behind them.
 *
 *     400;chunk-signature=<64 digits>\r\n  <1024 bytes>\r\n
 *     0;chunk-signature=<64 digits>\r\n
 *     x-amz-checksum-crc32:<base64>\r\n  x-amz-trailer-signature:<64 digits>\r\n  \r\n
 */
#pragma once

#include <openssl/evp.h>

#include "s3/s3_sign.h"

#define S3_BODY_CHUNK_MAX (1ull << 30)
#define S3_TRAILER_MAX 2048

struct s3_chunks {
	enum { S3_CHUNK_HEAD, S3_CHUNK_DATA, S3_CHUNK_GAP, S3_CHUNK_TRAILER, S3_CHUNK_END } state;
	const struct s3_auth *auth; /**< NULL: pieces are not signed; borrowed */
	EVP_MD_CTX           *sha;
	uint64_t              left; /**< of the piece */
	char                  claimed[S3_SHA256_TEXT];
	char                  before[S3_SHA256_TEXT];
	char                  line[512];
	size_t                line_len;
	char                  trailer[S3_TRAILER_MAX]; /**< "name:value\n" each, but for the signature */
	size_t                trailer_len;
	uint32_t              trailer_nr; /**< lines in @trailer */
	bool                  trailer_signed;
};

/** Takes the content of a body as it comes. */
typedef enum s3_code (*s3_sink_t)(void *arg, const void *data, size_t len);

bool s3_chunks_init(struct s3_chunks *c, const struct s3_auth *auth) MUST_CHECK;
void s3_chunks_fini(struct s3_chunks *c);
/** Give @sink what is in @data. Errors: those of @sink | INVALID_REQUEST it is no such encoding | SIGNATURE */
enum s3_code s3_chunks_feed(struct s3_chunks *c, const char *data, size_t len, s3_sink_t sink, void *arg);
/** After the last byte: whether the body is whole. */
bool s3_chunks_ended(const struct s3_chunks *c);
/** A line behind the pieces, copied to @buf. */
bool s3_chunks_trailer(const struct s3_chunks *c, const char *name, char *buf, size_t bytes);
