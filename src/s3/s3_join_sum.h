/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The checksums of a multipart upload that is being completed. The client can list one for each part in the document, and name one
 * for the object in a header. The latter is of all bytes (FULL_OBJECT), or of the parts' checksums (COMPOSITE). They are verified
 * against the checksums that were stored with the parts. Only a part that lacks the right one has to be read.
 *
 * The result is the object's checksum and its part table (s3_part_table.h).
 */
#pragma once

#include "s3/s3_checksum.h"
#include "s3/s3_upload.h"

/** The elements of a Part that hold a checksum. */
#define S3_PART_SUMS \
	"ChecksumCRC32 ChecksumCRC32C ChecksumCRC64NVME ChecksumMD5 ChecksumSHA1 ChecksumSHA256 ChecksumSHA512 " \
	"ChecksumXXHASH64 ChecksumXXHASH3 ChecksumXXHASH128"

enum s3_join_type {
	S3_JOIN_COMPOSITE,
	S3_JOIN_FULL_OBJECT,
	S3_JOIN_EITHER, /**< no request has named a type, so the value in the header decides */
};

struct s3_join_sum {
	const json_t       *object; /**< the metadata that the upload has for its object */
	enum s3_sum_kind    kind;
	enum s3_join_type   type;
	const char         *claimed; /**< the checksum in the header; NULL: none */
	struct s3_sum       full;    /**< of all bytes, if the parts' checksums do not give it */
	struct s3_part_row *rows;
	uint32_t            nr; /**< of the parts that have ended */
	struct s3_sum_value cipher_crc;

	/* Of the current part. */
	struct s3_sum_value  listed;
	struct s3_sum        own, other; /**< compute the checksums of @kind and of the listed kind, if they are not stored */
	uint64_t             offset;
	struct s3_cipher_key key;
	bool                 has_key, has_failed;

	/* The result. */
	struct s3_checksum checksum;
	struct s3_text     table; /**< empty if the object needs none */
};

/**
 * @s is zeroed before, and ends with s3_join_sum_fini() in any case.
 * @param listed  the element of the first part in the document
 */
enum s3_code s3_join_sum_start(struct s3_req *r, struct s3_join_sum *s, const json_t *object, const struct s3_part *parts,
			       uint32_t nr, const struct s3_xml *listed) MUST_CHECK;
enum s3_code s3_join_sum_begin_part(struct s3_req *r, struct s3_join_sum *s, const struct s3_part *part,
				    const struct s3_xml *listed) MUST_CHECK;
/** Must the caller pass the bytes of the current part to s3_join_sum_add()? */
bool s3_join_sum_needs_bytes(const struct s3_join_sum *s);
/** Takes the next stored bytes of the current part. It may decrypt them in place. */
void s3_join_sum_add(struct s3_join_sum *s, void *data, size_t len);
/** INVALID_PART: the part has another checksum than the listed one */
enum s3_code s3_join_sum_end_part(struct s3_req *r, struct s3_join_sum *s, const struct s3_part *part) MUST_CHECK;
/** Sets the result, and records it in the object's metadata @meta. BAD_DIGEST */
enum s3_code s3_join_sum_end(struct s3_req *r, struct s3_join_sum *s, json_t *meta) MUST_CHECK;
void         s3_join_sum_fini(struct s3_join_sum *s);
