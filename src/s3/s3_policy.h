/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Bucket policies and session policies, in the language of AWS: statements with Effect, Principal, Action or NotAction, Resource or
 * NotResource, and Condition. What is not understood is refused when a policy is set, so that no rule is passed over later.
 *
 * Earlier releases stored policies that are refused today. Where it is unclear whether such a statement applies to a request, a
 * Deny applies and an Allow does not.
 */
#pragma once

#include <jansson.h>

#include "s3/s3_sign.h"

#define S3_USER_ARN_PREFIX "arn:aws:iam:::user/"

enum s3_verdict {
	S3_SILENT,
	S3_ALLOW,
	S3_DENY,
	S3_DENY_UNCLEAR, /**< by a Deny that is not understood, and may have been meant for this request */
};

/** Who wants to do what. Members after @ip are NULL or 0 if the request has no such thing. */
struct s3_ask {
	const char *user;   /**< "": nobody */
	const char *action; /**< "s3:GetObject" */
	const char *bucket, *key;
	const char *ip;

	const char              *version;
	const char              *tls_version; /**< "1.3" */
	const struct s3_uri     *listing;     /**< the parameters of a request to the bucket itself */
	const struct s3_headers *headers;
	const struct s3_auth    *auth;
	time_t                   now, token_issued;
	const json_t            *new_tags; /**< that the request sets */
	/** The tags that the object has, or NULL. It is called only if a condition tests them. */
	const json_t *(*object_tags)(void *arg);
	void *arg;

	bool creates_nothing; /**< it begins a multipart upload or adds a part */
	/**
	 * The ACL, tags and other properties of the object are not in this request's headers, and another step tests them: the
	 * beginning of the multipart upload, or the arrival of the body. Conditions on them then hold only for an Allow.
	 */
	bool properties_elsewhere;
	/** NULL, or s3_policy_properties() of the request that began the upload. They count in place of this request's headers. */
	const json_t *properties;
};

/**
 * A policy for @bucket, with actions in their usual spelling. With @bucket NULL it is a session policy, which has no Principal and
 * may name any bucket. On an error NULL, and @why says what is wrong. json_decref()
 */
json_t *s3_policy_read(const char *data, size_t len, const char *bucket, char *why, size_t why_bytes);
/** A Deny of an action on objects also denies that action on their versions. */
enum s3_verdict s3_policy_ask(const json_t *policy, const struct s3_ask *ask);
/** The same for a session policy. */
enum s3_verdict s3_policy_ask_session(const json_t *policy, const struct s3_ask *ask);
/** Those @headers that describe the new object and that a condition can test, by name; json_decref(). NULL: there is no memory */
json_t *s3_policy_properties(const struct s3_headers *headers);
/** Does it let in callers that it names neither by user nor by address? */
bool s3_policy_is_public(const json_t *policy);
/** "*" stands for any characters, "?" for one. */
bool s3_policy_like(const char *pattern, const char *text);
