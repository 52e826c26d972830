/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What operations on objects and uploads share: opening the one that a request names, storing and copying. */
#pragma once

#include "s3/s3_join_sum.h"
#include "s3/s3_meta.h"

#define S3_CONDITION_TRY_NR 16 /**< how often a condition is tested again because the object changed meanwhile */

/**
 * The object of a request, or the version that ?versionId names. NO_SUCH_KEY | NO_SUCH_VERSION | METHOD_NOT_ALLOWED a
 * mark of deletion
 */
enum s3_code s3_store_open(struct s3_req *r, struct s3_object *ret_obj);
/** Say in detail what is wrong with a key that no file can have. */
enum s3_code s3_store_check_key(struct s3_req *r, const char *key);
/**
 * The conditions of a request that stores something.
 * @param ret_expected  NULL, or what the key must still have for them to hold (s3_object.h)
 */
enum s3_code s3_store_may_replace(struct s3_req *r, ino_t *ret_expected);
/** How the bucket keeps versions now, however long ago the request began. */
enum s3_code s3_store_versioning(struct s3_req *r, enum s3_versioning *ret_how);

/** Make r->file the object; the answer gets ETag and version. Takes @meta. @etag NULL: the MD5, which Content-MD5 must be */
enum s3_code s3_store_commit(struct s3_req *r, json_t *meta, const char *etag);

/** Compare the MD5 of what was stored with Content-MD5. */
enum s3_code s3_store_check_md5(struct s3_req *r, const char *hex);

/** Where x-amz-copy-source leads. */
struct s3_source {
	struct s3_bucket *b;
	json_t           *config; /**< of @b */
	struct s3_object  obj;
	char             *buf;
	const char       *key, *version; /**< @version NULL: the newest */
};
/** Refuse headers about the source of a copy if the request has no x-amz-copy-source. */
enum s3_code s3_source_check_absent(struct s3_req *r);
/** Open it, if the user may read it and the conditions hold. */
enum s3_code s3_source_open(struct s3_req *r, struct s3_source *ret_source);
void         s3_source_close(struct s3_req *r, struct s3_source *source);
/** Copy bytes to the end of @to, and add them to @sums unless that is NULL. errno */
int s3_copy_bytes(struct s3_bucket *b, struct s3_object *from, uint64_t off, uint64_t len, struct s3_new *to,
		  struct s3_join_sum *sums);
