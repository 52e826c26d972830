/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The checksums that are stored with objects and parts, and how responses report them. The metadata has the member
 *
 *     checksum   {"algorithm": "CRC32", "value": base64, "parts": number}
 *
 * "parts" is there only in a composite checksum, which is the checksum of the checksums of that many parts. The metadata that an
 * unfinished upload keeps for its object has {"algorithm": ..., "type": "COMPOSITE" or "FULL_OBJECT"} instead.
 */
#pragma once

#include "s3/s3_request.h"

/** Zeroed, it stands for no checksum. */
struct s3_checksum {
	struct s3_sum_value value;
	uint32_t            part_nr; /**< of a composite checksum; 0: the checksum is of all bytes */
};

struct s3_checksum s3_checksum_in(const json_t *meta);
/** The checksum of an object, unless a mount has modified the file. */
struct s3_checksum s3_checksum_of(const struct s3_object *obj);
/** Replaces the checksum in @meta. false: there is no memory. */
bool s3_checksum_store(json_t *meta, const struct s3_checksum *sum) MUST_CHECK;

/** Sets the header of the checksum, and x-amz-checksum-type. */
void s3_checksum_set_headers(struct s3_req *r, const struct s3_checksum *sum);
/** Writes the element of the checksum, and ChecksumType. */
void s3_checksum_write_xml(struct s3_text *out, const struct s3_checksum *sum);
/** Writes the element of a part's checksum. */
void s3_checksum_write_part(struct s3_text *out, const struct s3_sum_value *value);
/** Writes ChecksumAlgorithm and ChecksumType, as listings have them. @meta is that of an object, or of an unfinished upload. */
void s3_checksum_write_kind(struct s3_text *out, const json_t *meta);

/**
 * For GET and HEAD with x-amz-checksum-mode: reports the checksum of the @len bytes at @begin, if they are the whole object or
 * one of its parts. Clients compare the header with the bytes that they receive, so other ranges get none.
 */
enum s3_code s3_checksum_report(struct s3_req *r, struct s3_object *obj, uint64_t begin, uint64_t len) MUST_CHECK;

/** For CreateMultipartUpload: notes the algorithm and the type that the request names in @meta, and in the response. */
enum s3_code     s3_checksum_begin_upload(struct s3_req *r, json_t *meta) MUST_CHECK;
/** The algorithm of the checksum in @meta, or the one that an upload was begun with. */
enum s3_sum_kind s3_checksum_kind_in(const json_t *meta);
/** The algorithm for a copy of @source: the one that the request names, or else that of the source. */
enum s3_sum_kind s3_checksum_kind_of_copy(const struct s3_req *r, const struct s3_object *source);
