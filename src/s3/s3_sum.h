/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The checksums that a client may send with a body: x-amz-checksum-*. */
#pragma once

#include <openssl/evp.h>

#include "base/util.h"

#define S3_SUM_BYTES_MAX 64
#define S3_SUM_TEXT_MAX  96

/** Part tables store these numbers (s3_part_table.h). */
enum s3_sum_kind {
	S3_SUM_NONE,
	S3_SUM_CRC32,
	S3_SUM_CRC32C,
	S3_SUM_CRC64NVME,
	S3_SUM_SHA1,
	S3_SUM_SHA256,
	S3_SUM_SHA512,
	S3_SUM_MD5,
	S3_SUM_XXHASH64,
	S3_SUM_XXHASH3,
	S3_SUM_XXHASH128,
	S3_SUM_KIND_NR,
};

/** A checksum that is being computed. */
struct s3_sum {
	enum s3_sum_kind kind;
	uint64_t         crc;
	EVP_MD_CTX      *ctx;
	void            *xxhash; /**< the state of libxxhash */
};

/** A finished checksum. It has s3_sum_bytes() bytes, the most significant first. */
struct s3_sum_value {
	enum s3_sum_kind kind;
	uint8_t          bytes[S3_SUM_BYTES_MAX];
};

/** "x-amz-checksum-crc32" and its like; NULL: there is no such @kind. */
const char *s3_sum_header(enum s3_sum_kind kind);
/** The name of the algorithm, such as "CRC32". */
const char *s3_sum_name(enum s3_sum_kind kind);
/** The XML element, such as "ChecksumCRC32". */
const char *s3_sum_element(enum s3_sum_kind kind);
unsigned    s3_sum_bytes(enum s3_sum_kind kind);
/** The kind of a header's name, or S3_SUM_NONE. */
enum s3_sum_kind s3_sum_kind_of(const char *header);
/** The kind of an algorithm's name, or S3_SUM_NONE. @algorithm may be NULL. */
enum s3_sum_kind s3_sum_kind_named(const char *algorithm);

bool s3_sum_init(struct s3_sum *s, enum s3_sum_kind kind) MUST_CHECK;
void s3_sum_add(struct s3_sum *s, const void *data, size_t len);
/** Ends @s. */
void s3_sum_finish(struct s3_sum *s, struct s3_sum_value *ret_value);
/** As the header has it, in base64. Ends @s. */
void s3_sum_end(struct s3_sum *s, char ret_text[S3_SUM_TEXT_MAX]);
/** The same, and add the bytes of the checksum to @composite, the checksum of the checksums of all parts. */
void s3_sum_end_part(struct s3_sum *s, struct s3_sum *composite, char ret_text[S3_SUM_TEXT_MAX]);
void s3_sum_fini(struct s3_sum *s);

/** Writes @value in base64, and returns @buf. */
const char *s3_sum_format(const struct s3_sum_value *value, char buf[S3_SUM_TEXT_MAX]);
/** false: @text is NULL, or is not the base64 form of a checksum of @kind. */
bool s3_sum_parse(enum s3_sum_kind kind, const char *text, struct s3_sum_value *ret_value) MUST_CHECK;

/** Only for a CRC does the checksum of an object follow from the checksums of its parts. */
bool s3_sum_is_crc(enum s3_sum_kind kind);
/** Turns the CRC @whole into the CRC of its data followed by @part_bytes bytes whose CRC is @part. No data has a CRC of 0. */
void s3_sum_append(struct s3_sum_value *whole, const struct s3_sum_value *part, uint64_t part_bytes);
