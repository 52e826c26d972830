/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reading lifecycle rules. A rule is understood in full or not at all: a filter that was skipped would delete too much. */
#pragma once

#include <jansson.h>
#include <time.h>

#include "s3/s3_xml.h"

/** Strings point into the document. A number of days of 0 means that the rule does not have that action. */
struct s3_rule {
	const char *id; /**< "": it has none */
	bool        enabled;
	/* Which objects. */
	const char          *prefix;
	const struct s3_xml *tags;               /**< the first Tag, for s3_xml_next(); NULL: none */
	uint64_t             size_min, size_end; /**< size_min <= size < size_end */
	/* What happens to them. */
	uint64_t expire_days;
	bool     expires_at_date;
	time_t   expire_date;
	bool     expire_markers; /**< remove delete markers that have no versions behind them */
	uint64_t noncurrent_days;
	uint64_t noncurrent_kept; /**< how many of the newest noncurrent versions stay, however old */
	uint64_t abort_days;
};

/** Read an element Rule. false: @why says what is wrong. */
bool s3_rule_read(const struct s3_xml *x, struct s3_rule *ret_rule, char *why, size_t why_bytes) MUST_CHECK;
/** Do the rule's filters on size and tags select an object? The caller compares the prefix. @tags may be NULL. */
bool s3_rule_selects(const struct s3_rule *rule, uint64_t size, const json_t *tags);
/** When the rule expires a current object that was stored at @stored. false: never. */
bool s3_rule_expiry(const struct s3_rule *rule, time_t stored, time_t *ret_when) MUST_CHECK;
/** Check a whole document LifecycleConfiguration. */
bool s3_rules_check(const char *data, size_t len, char *why, size_t why_bytes) MUST_CHECK;
