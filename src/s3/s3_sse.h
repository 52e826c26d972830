/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Server-side encryption as requests ask for it: with the gateway's keys (SSE-S3), or with a key that the customer sends (SSE-C).
 * s3_cipher.h has the cryptography. The metadata of an encrypted object has the member
 *
 *     encryption   {"by": "gateway" or "customer", "key": the wrapped data key, "crc": the CRC32C of the ciphertext}
 *
 * and the settings of a bucket can have "encryption": {"default": true or false, "no_customer_keys": true or false}.
 */
#pragma once

#include "s3/s3_commit.h"
#include "s3/s3_request.h"

/* The headers that operations understand, as lists for struct s3_takes. A bucket key has no effect without aws:kms. */
#define S3_TAKES_CUSTOMER_KEY \
	"x-amz-server-side-encryption-customer-algorithm x-amz-server-side-encryption-customer-key " \
	"x-amz-server-side-encryption-customer-key-md5 "
#define S3_TAKES_ENCRYPTION "x-amz-server-side-encryption x-amz-server-side-encryption-bucket-key-enabled " S3_TAKES_CUSTOMER_KEY
#define S3_TAKES_SOURCE_KEY \
	"x-amz-copy-source-server-side-encryption-customer-algorithm x-amz-copy-source-server-side-encryption-customer-key " \
	"x-amz-copy-source-server-side-encryption-customer-key-md5 "

/** Which headers of a request have the customer's key. */
enum s3_sse_role { S3_SSE_TARGET, S3_SSE_COPY_SOURCE };

/** Before a new object is written or its upload begins: sets r->encryption from the headers, or from the bucket's default. */
enum s3_code s3_sse_choose(struct s3_req *r) MUST_CHECK;
/** Before a part is written: sets r->encryption to the key of the upload's object, which has @meta, and a new counter. */
enum s3_code s3_sse_choose_for_part(struct s3_req *r, const json_t *meta) MUST_CHECK;
/** Records r->encryption in the metadata of a new object. false: there is no memory. */
bool s3_sse_describe(const struct s3_req *r, json_t *meta) MUST_CHECK;
/** After the last write to r->file: records the CRC of the ciphertext as well. */
bool s3_sse_describe_file(struct s3_req *r, json_t *meta) MUST_CHECK;
/** The same for a part, whose metadata gets its first counter and its CRC. */
bool s3_sse_describe_part(struct s3_req *r, json_t *meta) MUST_CHECK;
/** false: the part that has @meta is not encrypted. */
bool s3_sse_read_part(const json_t *meta, struct s3_cipher_iv *ret_iv, struct s3_sum_value *ret_crc) MUST_CHECK;
/** Records the CRC of the ciphertext in the metadata of an encrypted object. false: there is no memory. */
bool s3_sse_store_crc(json_t *meta, const struct s3_sum_value *crc) MUST_CHECK;
/** Sets the response headers for an object that has @meta. */
void s3_sse_report(struct s3_req *r, const json_t *meta);

bool s3_sse_is_encrypted(const json_t *meta);
/** Does the request have any header that asks for encryption of its target? */
bool s3_sse_is_requested(const struct s3_req *r);
/** Finds the data key of an encrypted object. For any other object, it only refuses a customer key. */
enum s3_code s3_sse_find_key(struct s3_req *r, enum s3_sse_role role, const json_t *meta, struct s3_cipher_key *ret_key) MUST_CHECK;
/** For a request that reads only metadata: verifies the customer's key, if the object or the request has one. */
enum s3_code s3_sse_verify(struct s3_req *r, const json_t *meta) MUST_CHECK;
/** For a completion that repeats encryption headers: verifies that they agree with the upload, whose object has @meta. */
enum s3_code s3_sse_verify_repeated(struct s3_req *r, const json_t *meta) MUST_CHECK;
/** Lets s3_object_read() decrypt @obj, which is in the bucket @b and has passed s3_intact_check(). */
enum s3_code s3_sse_unlock(struct s3_req *r, enum s3_sse_role role, struct s3_bucket *b, struct s3_object *obj) MUST_CHECK;
