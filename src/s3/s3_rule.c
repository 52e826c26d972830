/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_rule.h"

#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "s3/s3_text.h"

#define COUNT_MAX 999999
#define DAY_S     86400

static const struct s3_xml_shape shapes[] = {
	{"LifecycleConfiguration", NULL, "Rule"},
	{"Rule", "ID Status Prefix Filter Expiration NoncurrentVersionExpiration AbortIncompleteMultipartUpload"},
	{"Filter", "And Prefix ObjectSizeGreaterThan ObjectSizeLessThan", "Tag"},
	{"And", "Prefix ObjectSizeGreaterThan ObjectSizeLessThan", "Tag"},
	{"Tag", "Key Value"},
	{"Expiration", "Days Date ExpiredObjectDeleteMarker"},
	{"NoncurrentVersionExpiration", "NoncurrentDays NewerNoncurrentVersions"},
	{"AbortIncompleteMultipartUpload", "DaysAfterInitiation"},
	{0},
};

/** true also if @x has no such child; @value then stays as it is. */
static bool
read_number(const struct s3_xml *x, const char *name, uint64_t min, uint64_t max, uint64_t *value)
{
	const struct s3_xml *child = s3_xml_child(x, name);

	return child == NULL || (s3_number_parse(child->text, value) && *value >= min && *value <= max);
}

/** Does @x have a child beside @only? An empty Prefix, which some clients always send, does not count. */
static bool
has_other_child(const struct s3_xml *x, const struct s3_xml *only)
{
	for (const struct s3_xml *child = x->first; child != NULL; child = child->next)
		if (child != only && (strcmp(child->name, "Prefix") != 0 || child->text[0] != '\0'))
			return true;
	return false;
}

/** NULL, or what is wrong; as the functions below. */
static const char *
read_filter(const struct s3_xml *x, struct s3_rule *rule)
{
	const struct s3_xml *filter = s3_xml_child(x, "Filter"), *all = s3_xml_child(filter, "And");

	rule->prefix = s3_xml_text(x, "Prefix"); /* where older clients put it */
	if (filter == NULL)
		return NULL;
	if (rule->prefix[0] != '\0')
		return "it has a Prefix beside its Filter: move the Prefix into the Filter";
	if (all != NULL && has_other_child(filter, all))
		return "its Filter has conditions beside And: move them into And";
	filter = all != NULL ? all : filter;
	rule->prefix = s3_xml_text(filter, "Prefix");
	rule->tags = s3_xml_child(filter, "Tag");
	for (const struct s3_xml *tag = rule->tags; tag != NULL; tag = s3_xml_next(tag))
		if (s3_xml_text(tag, "Key")[0] == '\0')
			return "a Tag needs a Key";
	if (!read_number(filter, "ObjectSizeGreaterThan", 0, UINT64_MAX, &rule->size_min) ||
	    !read_number(filter, "ObjectSizeLessThan", 0, UINT64_MAX, &rule->size_end))
		return "ObjectSizeGreaterThan and ObjectSizeLessThan are numbers of bytes";
	rule->size_min += s3_xml_child(filter, "ObjectSizeGreaterThan") != NULL;
	return NULL;
}

static const char *
read_expiration(const struct s3_xml *expiration, struct s3_rule *rule)
{
	const struct s3_xml *date = s3_xml_child(expiration, "Date"),
			    *markers = s3_xml_child(expiration, "ExpiredObjectDeleteMarker");

	if (expiration == NULL)
		return NULL;
	if (expiration->first == NULL)
		return "Expiration needs Days, Date or ExpiredObjectDeleteMarker";
	if (!read_number(expiration, "Days", 1, COUNT_MAX, &rule->expire_days))
		return "Days must be a number above 0";
	if (date != NULL && rule->expire_days > 0)
		return "Expiration has either Days or Date";
	if (date != NULL && (!s3_time_parse(date->text, &rule->expire_date) || rule->expire_date < 0)) /* such as the year 30 */
		return "Date must be a time in UTC, such as 2030-01-31T00:00:00Z";
	if (markers != NULL && !s3_words_have("true false", markers->text))
		return "ExpiredObjectDeleteMarker must be true or false";
	rule->expires_at_date = date != NULL;
	rule->expire_markers = markers != NULL && strcmp(markers->text, "true") == 0;
	return NULL;
}

static const char *
read_actions(const struct s3_xml *x, struct s3_rule *rule)
{
	const struct s3_xml *expiration = s3_xml_child(x, "Expiration"), *old = s3_xml_child(x, "NoncurrentVersionExpiration");
	const struct s3_xml *uploads = s3_xml_child(x, "AbortIncompleteMultipartUpload");
	bool                 by_prefix_alone = rule->tags == NULL && rule->size_min == 0 && rule->size_end == UINT64_MAX;
	const char          *wrong = read_expiration(expiration, rule);

	if (wrong != NULL)
		return wrong;
	if (expiration == NULL && old == NULL && uploads == NULL)
		return "it has no action";
	if (old != NULL &&
	    (!read_number(old, "NoncurrentDays", 1, COUNT_MAX, &rule->noncurrent_days) || rule->noncurrent_days == 0))
		return "NoncurrentDays must be a number above 0";
	if (!read_number(old, "NewerNoncurrentVersions", 0, COUNT_MAX, &rule->noncurrent_kept))
		return "NewerNoncurrentVersions must be a number";
	if (uploads != NULL &&
	    (!read_number(uploads, "DaysAfterInitiation", 1, COUNT_MAX, &rule->abort_days) || rule->abort_days == 0))
		return "DaysAfterInitiation must be a number above 0";
	if (!by_prefix_alone && (uploads != NULL || rule->expire_markers))
		return "unfinished uploads and delete markers have no tags or size: give them a rule that filters by Prefix alone";
	return NULL;
}

bool
s3_rule_read(const struct s3_xml *x, struct s3_rule *ret_rule, char *why, size_t why_bytes)
{
	const char *status = s3_xml_text(x, "Status"), *wrong = NULL;

	*ret_rule = (struct s3_rule){.id = s3_xml_text(x, "ID"), .enabled = strcmp(status, "Enabled") == 0, .size_end = UINT64_MAX};
	if (!s3_xml_fits(x, shapes, why, why_bytes))
		return false;
	if (!s3_words_have("Enabled Disabled", status))
		wrong = "Status must be Enabled or Disabled";
	if (wrong == NULL)
		wrong = read_filter(x, ret_rule);
	if (wrong == NULL)
		wrong = read_actions(x, ret_rule);
	if (wrong != NULL)
		snprintf(why, why_bytes, "%s", wrong);
	return wrong == NULL;
}

bool
s3_rule_selects(const struct s3_rule *rule, uint64_t size, const json_t *tags)
{
	if (size < rule->size_min || size >= rule->size_end)
		return false;
	for (const struct s3_xml *tag = rule->tags; tag != NULL; tag = s3_xml_next(tag)) {
		const char *value = json_string_value(json_object_get(tags, s3_xml_text(tag, "Key")));

		if (value == NULL || strcmp(value, s3_xml_text(tag, "Value")) != 0)
			return false;
	}
	return true;
}

bool
s3_rule_expiry(const struct s3_rule *rule, time_t stored, time_t *ret_when)
{
	if (rule->expires_at_date) {
		*ret_when = rule->expire_date;
		return true;
	}
	return rule->expire_days > 0 && !ckd_add(ret_when, stored, (time_t)rule->expire_days * DAY_S);
}

bool
s3_rules_check(const char *data, size_t len, char *why, size_t why_bytes)
{
	struct s3_xml *doc = s3_xml_read(data, len, "LifecycleConfiguration");
	struct s3_rule rule;
	char           reason[256];
	unsigned       nr = 0;
	bool           good = s3_xml_child(doc, "Rule") != NULL;

	if (!good)
		snprintf(why, why_bytes, "it is not a LifecycleConfiguration with at least one Rule");
	for (const struct s3_xml *x = s3_xml_child(doc, "Rule"); good && x != NULL; x = s3_xml_next(x)) {
		nr++;
		good = s3_rule_read(x, &rule, reason, sizeof(reason));
		if (!good)
			snprintf(why, why_bytes, "rule %u: %s", nr, reason);
	}
	good = good && s3_xml_fits(doc, shapes, why, why_bytes);
	s3_xml_free(doc);
	return good;
}
