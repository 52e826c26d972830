/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the files of policies share. s3_policy_read.c checks statements and s3_policy.c evaluates them, both with the conditions of
 * s3_policy_cond.c and with the condition keys and variables of s3_policy_keys.c.
 */
#pragma once

#include "s3/s3_policy.h"
#include "s3/s3_text.h"

#define S3_ARN_PREFIX "arn:aws:s3:::"
/** In a pattern, this byte makes the next one an ordinary character. It cannot occur in UTF-8, and so not in a policy. */
#define S3_TERM_ESCAPE '\xff'

/** Ordered, so that "and" is the minimum and "or" the maximum. */
enum s3_match { S3_MATCH_NO, S3_MATCH_UNCLEAR, S3_MATCH_YES };

static inline enum s3_match
s3_match_if(bool matches)
{
	return matches ? S3_MATCH_YES : S3_MATCH_NO;
}

static inline enum s3_match
s3_match_not(enum s3_match m)
{
	return m == S3_MATCH_UNCLEAR ? m : s3_match_if(m == S3_MATCH_NO);
}

static inline enum s3_match
s3_match_both(enum s3_match a, enum s3_match b)
{
	return a < b ? a : b;
}

static inline enum s3_match
s3_match_either(enum s3_match a, enum s3_match b)
{
	return a > b ? a : b;
}

/** The size of a value that is one item or a list of them. */
static inline size_t
s3_term_nr(const json_t *value)
{
	return json_is_array(value) ? json_array_size(value) : value != NULL;
}

static inline json_t *
s3_term_at(const json_t *value, size_t i)
{
	return json_is_array(value) ? json_array_get(value, i) : (json_t *)value;
}

/** A statement is tested against a request. */
struct s3_trial {
	const struct s3_ask *ask;
	bool                 variables; /**< the policy's Version has them */
	bool                 deny;
	const json_t        *bucket_policy; /**< NULL: it is a session policy */
};

/* ---- s3_policy.c ---- */

/** Does a string match, or one of a list of strings? */
enum s3_match s3_match_any(const json_t *value, enum s3_match (*match_one)(const char *text, const void *arg), const void *arg);
/** As s3_policy_like(), in any case of letters. */
bool s3_term_like_any_case(const char *pattern, const char *text);
bool s3_term_has_variables(const json_t *policy);

/* Each s3_term_check_*() returns NULL if the gateway understands the term, and otherwise what is wrong with it. */
const char *s3_term_check_user(const char *text);
const char *s3_term_check_action(const char *text);
const char *s3_term_check_resource(const char *text);

/* ---- s3_policy_cond.c ---- */

const char *s3_term_check_condition(const char *op, const char *key, const char *text, bool variables);
/** Can the test hold only for a listing? */
bool          s3_term_needs_listing(const char *op, const char *key);
enum s3_match s3_match_conditions(const json_t *condition, const struct s3_trial *trial);
/** Do the conditions admit only certain users or networks? */
bool s3_term_limits_callers(const json_t *condition);

/* ---- s3_policy_keys.c ---- */

enum s3_policy_type {
	S3_TYPE_STRING = 1 << 0,
	S3_TYPE_NUMBER = 1 << 1,
	S3_TYPE_DATE = 1 << 2,
	S3_TYPE_BOOL = 1 << 3,
	S3_TYPE_ADDRESS = 1 << 4,
	S3_TYPE_ARN = 1 << 5,
	S3_TYPE_SET = 1 << 6, /**< the names of s3_ask.new_tags */
};

/** What a condition key is about. */
enum s3_policy_subject { S3_ABOUT_REQUEST, S3_ABOUT_CALLER, S3_ABOUT_LISTING, S3_ABOUT_PROPERTIES };

struct s3_policy_key {
	const char            *name;  /**< if it ends with a slash, the name of a tag follows */
	unsigned               types; /**< enum s3_policy_type */
	enum s3_policy_subject subject;
	/** Appends the request's value to @out. false: it has none. @name is the whole name of the key. */
	bool (*get)(const struct s3_ask *ask, const char *name, struct s3_text *out);
};

/** @name in any case. NULL: the gateway has no such key. */
const struct s3_policy_key *s3_policy_key_find(const char *name);

const char *s3_term_check_variables(const char *text, bool variables);
/**
 * Appends @text to @out, with the values of its variables. With @pattern, wildcards in these values are escaped. With @ask NULL,
 * each variable becomes "*". NO: the request has no value for a variable. UNCLEAR: a variable is not valid, or there is no memory.
 */
enum s3_match s3_term_expand(const char *text, const struct s3_ask *ask, bool pattern, struct s3_text *out);
