/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The checksums that a client may send with a body: x-amz-checksum-*. */
#pragma once

#include <openssl/evp.h>

#include "base/util.h"

#define S3_SUM_TEXT_MAX 96

enum s3_sum_kind {
	S3_SUM_NONE,
	S3_SUM_CRC32,
	S3_SUM_CRC32C,
	S3_SUM_CRC64NVME,
	S3_SUM_SHA1,
	S3_SUM_SHA256,
	S3_SUM_SHA512,
	S3_SUM_MD5,
};

struct s3_sum {
	enum s3_sum_kind kind;
	uint64_t         crc;
	EVP_MD_CTX      *ctx;
};

/** "x-amz-checksum-crc32" and its like; NULL: there is no such @kind. */
const char *s3_sum_header(enum s3_sum_kind kind);
/** The kind of a header's name, or S3_SUM_NONE. */
enum s3_sum_kind s3_sum_kind_of(const char *header);
/** The same for the name of an algorithm, such as "CRC32". */
enum s3_sum_kind s3_sum_kind_named(const char *algorithm);

bool s3_sum_init(struct s3_sum *s, enum s3_sum_kind kind) MUST_CHECK;
void s3_sum_add(struct s3_sum *s, const void *data, size_t len);
/** As the header has it, in base64. Ends @s. */
void s3_sum_end(struct s3_sum *s, char ret_text[S3_SUM_TEXT_MAX]);
/** The same, and add the bytes of the checksum to @composite, the checksum of the checksums of all parts. */
void s3_sum_end_part(struct s3_sum *s, struct s3_sum *composite, char ret_text[S3_SUM_TEXT_MAX]);
void s3_sum_fini(struct s3_sum *s);
