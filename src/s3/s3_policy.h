/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Bucket policies, in the language of AWS: statements with Effect, Principal, Action or NotAction, Resource or NotResource,
 * and Condition. What is not understood is refused when a policy is set, so that no rule is passed over later.
 *
 * Earlier releases stored policies that are refused today. Where it is unclear whether such a statement applies to a request, a
 * Deny applies and an Allow does not.
 */
#pragma once

#include <jansson.h>

#include "base/util.h"

enum s3_verdict {
	S3_SILENT,
	S3_ALLOW,
	S3_DENY,
	S3_DENY_UNCLEAR, /**< by a Deny that is not understood, and may have been meant for this request */
};

/** Who wants to do what. */
struct s3_ask {
	const char *user;   /**< "": nobody */
	const char *action; /**< "s3:GetObject" */
	const char *bucket, *key;
	const char *ip;
	bool        secure;                               /**< over TLS */
	const char *prefix, *delimiter, *agent, *referer; /**< of the request; NULL: none */
};

/** A policy for @bucket, with actions in their usual spelling. Otherwise NULL, and @why says what is wrong. json_decref() */
json_t *s3_policy_read(const char *data, size_t len, const char *bucket, char *why, size_t why_bytes);
/** A Deny of an action on objects also denies that action on their versions. */
enum s3_verdict s3_policy_ask(const json_t *policy, const struct s3_ask *ask);
/** Does it let everybody in? */
bool s3_policy_is_public(const json_t *policy);
/** "*" stands for any characters, "?" for one. */
bool s3_policy_like(const char *pattern, const char *text);
