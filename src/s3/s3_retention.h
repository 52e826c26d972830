/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The rules of object lock, without storage or HTTP. An object's metadata has the members
 *
 *     retention    {"mode": "GOVERNANCE" or "COMPLIANCE", "until": milliseconds since 1970}
 *     legal_hold   "ON" or "OFF"
 *
 * and the settings of a bucket have "default_retention": {"mode": ..., "days" or "years": number}.
 */
#pragma once

#include <jansson.h>

#include "s3/s3_text.h"
#include "s3/s3_xml.h"

enum s3_retention_mode { S3_RETAIN_NONE, S3_RETAIN_GOVERNANCE, S3_RETAIN_COMPLIANCE };

struct s3_retention {
	enum s3_retention_mode mode;
	int64_t                until_ms;
};

/** Why a version must stay. */
enum s3_protection { S3_UNPROTECTED, S3_UNDER_GOVERNANCE, S3_UNDER_COMPLIANCE, S3_UNDER_LEGAL_HOLD };

/** NULL for S3_RETAIN_NONE. */
const char            *s3_retention_mode_name(enum s3_retention_mode mode);
/** S3_RETAIN_NONE if @name is NULL, or is not exactly the name of a mode. */
enum s3_retention_mode s3_retention_mode_named(const char *name);
/** Reads a date such as "2030-01-31T12:00:00.5Z". */
bool        s3_retention_parse_date(const char *text, int64_t *ret_ms) MUST_CHECK;
const char *s3_retention_format_date(int64_t ms, char buf[S3_TIME_BYTES]);

struct s3_retention s3_retention_of(const json_t *meta);
/** false: there is no memory. */
bool s3_retention_store(json_t *meta, struct s3_retention retention) MUST_CHECK;

/** @param bypass  the user may bypass governance retention, and has asked for that */
enum s3_protection s3_protection_of(const json_t *meta, int64_t now_ms, bool bypass);
/** Returns what forbids to replace the retention @from by @to, or S3_UNPROTECTED. A legal hold does not. */
enum s3_protection s3_retention_check_change(struct s3_retention from, struct s3_retention to, int64_t now_ms, bool bypass);

/** The retention that the bucket's settings give to an object that is stored at @now_ms. */
struct s3_retention s3_retention_default(const json_t *config, int64_t now_ms);

enum s3_default_fault { S3_DEFAULT_OK, S3_DEFAULT_MALFORMED, S3_DEFAULT_BAD_PERIOD };
/** Reads an element DefaultRetention into the form of the settings. The caller calls json_decref() on @ret_default. */
enum s3_default_fault s3_retention_read_default(const struct s3_xml *x, json_t **ret_default);
