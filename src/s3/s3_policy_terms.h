/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The terms of a policy's statements: what s3_policy_read.c checks and s3_policy.c evaluates. */
#pragma once

#include "s3/s3_policy.h"

#define S3_ARN_PREFIX "arn:aws:s3:::"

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

/** As s3_policy_like(), in any case of letters. */
bool s3_term_like_any_case(const char *pattern, const char *text);

/* Each returns NULL if the gateway understands the term, and otherwise what is wrong with it. */
const char *s3_term_check_user(const char *text);
const char *s3_term_check_action(const char *text);
const char *s3_term_check_resource(const char *text);
const char *s3_term_check_condition(const char *op, const char *key, const char *text);
