/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What operations on objects and uploads share: opening the one that a request names, storing and copying. */
#pragma once

#include "s3/s3_commit.h"
#include "s3/s3_join_sum.h"
#include "s3/s3_meta.h"

/**
 * The object of a request, or the version that ?versionId names. NO_SUCH_KEY | NO_SUCH_VERSION | METHOD_NOT_ALLOWED a
 * mark of deletion
 */
enum s3_code s3_store_open_for(struct s3_req *r, enum s3_intent intent, struct s3_object *ret_obj);
/** The same with S3_FOR_METADATA. */
enum s3_code s3_store_open(struct s3_req *r, struct s3_object *ret_obj);

/** Opens r->file, which encrypts as r->encryption says. Unless the body comes with a checksum, it computes one of @kind. */
enum s3_code s3_store_open_file(struct s3_req *r, enum s3_sum_kind kind) MUST_CHECK;
/** After the last write to r->file: sets r->checksum, and records it in @meta. false: there is no memory. */
bool         s3_store_checksum(struct s3_req *r, json_t *meta) MUST_CHECK;
/** Opens r->file for the body of a PUT, which is an object or a part. */
enum s3_code s3_store_begin(struct s3_req *r);
/** The same for the @bytes of the part that the request names; UINT64_MAX: their number is not known. In s3_op_upload.c */
enum s3_code s3_store_begin_part(struct s3_req *r, uint64_t bytes);

/** A change of the request's key, with the conditions of its headers. The callbacks get @r as their argument. */
struct s3_change s3_store_change(struct s3_req *r);
/** The answer for @rc, which a function of s3_commit.h has returned for @c. */
enum s3_code     s3_store_outcome(struct s3_req *r, const struct s3_change *c, int rc);
/** Tests the conditions of a request that stores something, ahead of the commit that decides. */
enum s3_code     s3_store_may_replace(struct s3_req *r);

/** Make r->file the object; the answer gets ETag and version. Takes @meta. */
enum s3_code s3_store_commit(struct s3_req *r, json_t *meta);
/** The same with a change from s3_store_change(). Returns what s3_commit_put() does, and leaves @meta to the caller. */
int s3_store_put(struct s3_req *r, struct s3_change *c, json_t *meta, const char *etag) MUST_CHECK;
/** Changes the metadata of the request's object or version, unless that is a delete marker. The answer gets the version. */
enum s3_code s3_store_edit(struct s3_req *r, s3_edit_t edit, void *arg);

/** After the last write: flushes r->file, compares its MD5 with Content-MD5, and gives its ETag. */
enum s3_code s3_store_etag(struct s3_req *r, char ret_etag[S3_ETAG_BYTES]) MUST_CHECK;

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
/** Copy bytes to the end of @to, and add them to @sums. Either may be NULL. errno */
int s3_copy_bytes(struct s3_bucket *b, struct s3_object *from, uint64_t off, uint64_t len, struct s3_new *to,
		  struct s3_join_sum *sums);
