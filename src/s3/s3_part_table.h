/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The table of the parts of a multipart object that has checksums or is encrypted. It has a row for each part, and is too large
 * for the object's metadata. docs/internals/formats/s3-data.md describes its bytes.
 */
#pragma once

#include "s3/s3_cipher.h"
#include "s3/s3_sum.h"
#include "s3/s3_text.h"

#define S3_TABLE_ROWS_MAX  10000u
#define S3_TABLE_BYTES_MAX (4 + S3_TABLE_ROWS_MAX * (8 + S3_CIPHER_IV_BYTES + S3_SUM_BYTES_MAX))

struct s3_part_row {
	uint64_t            begin, size; /**< in the object */
	struct s3_cipher_iv iv;
	struct s3_sum_value sum;
};

/** A view of encoded bytes, which it borrows. */
struct s3_part_table {
	const uint8_t   *rows;
	uint32_t         nr;
	enum s3_sum_kind sum_kind;
	bool             has_ivs;
};

/** Encodes @nr rows. Their checksums have the kind @sum_kind, and their @begin is ignored. */
void s3_part_table_encode(const struct s3_part_row *rows, uint32_t nr, enum s3_sum_kind sum_kind, bool has_ivs, struct s3_text *to);
/** false: the bytes are not the table of an object of @object_size bytes. */
bool s3_part_table_decode(const void *data, size_t len, uint64_t object_size, struct s3_part_table *ret_table) MUST_CHECK;
/** @param index  from 0, and below table->nr */
struct s3_part_row s3_part_table_row(const struct s3_part_table *table, uint32_t index);
/** Decrypts @len bytes that were read at @offset of the object. false: they are beyond its end, or OpenSSL failed. */
bool s3_part_table_decrypt(const struct s3_part_table *table, const struct s3_cipher_key *key, uint64_t offset, void *data,
			   size_t len) MUST_CHECK;
