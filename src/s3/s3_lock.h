/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Object lock as requests meet it. s3_retention.h has the rules and the stored form.
 *
 * A bucket has object lock if its file system has DFS_FEATURE_OBJECT_LOCK. Only gateways can then write to it, and each of their
 * transactions asks s3_lock_guard() before it removes a version. In any other bucket, locks in the metadata mean nothing.
 */
#pragma once

#include "s3/s3_request.h"
#include "s3/s3_retention.h"

/* The headers that operations understand, as lists for struct s3_takes. */
#define S3_TAKES_LOCK   "x-amz-object-lock-mode x-amz-object-lock-retain-until-date x-amz-object-lock-legal-hold "
#define S3_TAKES_BYPASS "x-amz-bypass-governance-retention "

bool    s3_lock_is_enabled(const struct s3_bucket *b);
/** If the bucket has object lock, its configuration gets the member "object_lock", which outlasts a rollback. */
enum s3_code s3_lock_record(struct s3_bucket *b);
/** Gives the earliest and the latest time that it may be, by the gateway's clock and by the pool. Returns an errno. */
int s3_time_bounds(const struct s3_bucket *b, int64_t *ret_earliest_ms, int64_t *ret_latest_ms) MUST_CHECK;
/** Returns a time that the client's clock had not passed when it signed the request, or 0 if the request does not tell. */
int64_t s3_lock_client_ms(const struct s3_req *r);
/** Returns the time by which the retention in @meta is judged. It ends only when the gateway, the pool and the client say so. */
int64_t s3_lock_time_for(const struct s3_bucket *b, const json_t *meta, int64_t client_ms);

/** Adds the retention and the legal hold that the request's headers ask for to the metadata of a new object. */
enum s3_code s3_lock_read_headers(struct s3_req *r, json_t *meta) MUST_CHECK;
/** Just before the commit: gives a new object the bucket's default retention, unless it has its own. Returns 0 or an errno. */
int s3_lock_apply_default(struct s3_bucket *b, json_t *meta) MUST_CHECK;
/** Sets the response headers for retention and legal hold, as far as the user may read these. */
void s3_lock_report(struct s3_req *r, const json_t *meta);

/** Does the request ask to bypass governance retention, and may its user do that for this version of @key? */
bool s3_lock_is_bypassed(struct s3_req *r, const char *key, const char *version);
/** May the version that has @meta be removed for good? OBJECT_LOCKED | OBJECT_GOVERNED | OBJECT_HELD */
enum s3_code s3_lock_guard(const struct s3_bucket *b, const json_t *meta, int64_t client_ms, bool bypass) MUST_CHECK;
/** The error for a change that @protection forbids, or S3_OK. */
enum s3_code s3_lock_refusal(enum s3_protection protection);
/** INVALID_REQUEST: the request's bucket has no object lock */
enum s3_code s3_lock_require(struct s3_req *r) MUST_CHECK;
/** Reads the date of a new retention, which must be in the future. */
enum s3_code s3_lock_read_date(struct s3_req *r, const char *text, int64_t *ret_ms) MUST_CHECK;
