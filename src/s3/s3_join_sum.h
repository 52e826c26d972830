/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The checksums that a client names when it completes an upload: one for each part in the document, and one for the object in a
 * header. The latter is of all bytes (FULL_OBJECT), or of the parts' checksums (COMPOSITE). They are verified while the parts are
 * joined.
 */
#pragma once

#include "s3/s3_request.h"

/** The elements of a Part that hold a checksum. */
#define S3_PART_SUMS \
	"ChecksumCRC32 ChecksumCRC32C ChecksumCRC64NVME ChecksumMD5 ChecksumSHA1 ChecksumSHA256 ChecksumSHA512 " \
	"ChecksumXXHASH64 ChecksumXXHASH3 ChecksumXXHASH128"

struct s3_join_sum {
	enum s3_sum_kind kind; /**< of the header */
	struct s3_sum    full, composite, part;
	const char      *listed; /**< the checksum that the document has for the current part; NULL: none */
	uint32_t         part_nr;
};

/** @s zeroed before. It ends with s3_join_sum_fini() in any case. */
enum s3_code s3_join_sum_start(struct s3_req *r, struct s3_join_sum *s);
/** @param part  its element in the document, which must stay until the part ends */
enum s3_code s3_join_sum_begin_part(struct s3_req *r, struct s3_join_sum *s, const struct s3_xml *part);
void         s3_join_sum_add(struct s3_join_sum *s, const void *data, size_t len);
/** INVALID_PART: part @number has another checksum */
enum s3_code s3_join_sum_end_part(struct s3_req *r, struct s3_join_sum *s, uint32_t number);
/** BAD_DIGEST */
enum s3_code s3_join_sum_end(struct s3_req *r, struct s3_join_sum *s);
void         s3_join_sum_fini(struct s3_join_sum *s);
