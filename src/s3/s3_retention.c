/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_retention.h"

#include <string.h>

#define DAY_MS    (86400 * (int64_t)1000)
#define YEARS_MAX 100
#define DAYS_MAX  36500

static const char *const mode_names[] = {[S3_RETAIN_GOVERNANCE] = "GOVERNANCE", [S3_RETAIN_COMPLIANCE] = "COMPLIANCE"};

const char *
s3_retention_mode_name(enum s3_retention_mode mode)
{
	return mode_names[mode];
}

enum s3_retention_mode
s3_retention_mode_named(const char *name)
{
	for (enum s3_retention_mode mode = S3_RETAIN_GOVERNANCE; name != NULL && mode < ARRAY_NR(mode_names); mode++)
		if (strcmp(name, mode_names[mode]) == 0)
			return mode;
	return S3_RETAIN_NONE;
}

bool
s3_retention_parse_date(const char *text, int64_t *ret_ms)
{
	const char *digit = strchr(text, '.');
	time_t      seconds;

	if (!s3_time_parse(text, &seconds))
		return false;
	*ret_ms = (int64_t)seconds * 1000;
	for (int64_t unit = 100; digit != NULL && unit > 0 && *++digit >= '0' && *digit <= '9'; unit /= 10)
		*ret_ms += (*digit - '0') * unit;
	return true;
}

const char *
s3_retention_format_date(int64_t ms, char buf[S3_TIME_BYTES])
{
	ms = MAX_OF(ms, (int64_t)0);
	return s3_time_iso((struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000}, buf);
}

struct s3_retention
s3_retention_of(const json_t *meta)
{
	const json_t *stored = json_object_get(meta, "retention");

	return (struct s3_retention){.mode = s3_retention_mode_named(json_string_value(json_object_get(stored, "mode"))),
				     .until_ms = json_integer_value(json_object_get(stored, "until"))};
}

bool
s3_retention_store(json_t *meta, struct s3_retention retention)
{
	json_t *stored;

	json_object_del(meta, "retention");
	if (retention.mode == S3_RETAIN_NONE)
		return true;
	stored = json_pack("{s:s, s:I}", "mode", mode_names[retention.mode], "until", (json_int_t)retention.until_ms);
	return json_object_set_new(meta, "retention", stored) == 0;
}

static enum s3_protection
protection_by(struct s3_retention retention, int64_t now_ms, bool bypass)
{
	if (retention.mode == S3_RETAIN_NONE || retention.until_ms <= now_ms)
		return S3_UNPROTECTED;
	if (retention.mode == S3_RETAIN_COMPLIANCE)
		return S3_UNDER_COMPLIANCE;
	return bypass ? S3_UNPROTECTED : S3_UNDER_GOVERNANCE;
}

enum s3_protection
s3_protection_of(const json_t *meta, int64_t now_ms, bool bypass)
{
	const char *hold = json_string_value(json_object_get(meta, "legal_hold"));

	if (hold != NULL && strcmp(hold, "ON") == 0)
		return S3_UNDER_LEGAL_HOLD;
	return protection_by(s3_retention_of(meta), now_ms, bypass);
}

enum s3_protection
s3_retention_check_change(struct s3_retention from, struct s3_retention to, int64_t now_ms, bool bypass)
{
	if (to.mode == from.mode && to.until_ms >= from.until_ms)
		return S3_UNPROTECTED;
	return protection_by(from, now_ms, bypass);
}

struct s3_retention
s3_retention_default(const json_t *config, int64_t now_ms)
{
	const json_t *rule = json_object_get(config, "default_retention");
	json_int_t    days = json_integer_value(json_object_get(rule, "days"));
	json_int_t    years = json_integer_value(json_object_get(rule, "years"));
	time_t        now = now_ms / 1000;
	struct tm     date;

	if (days < 0 || days > DAYS_MAX || years < 0 || years > YEARS_MAX || days + years == 0 || gmtime_r(&now, &date) == NULL)
		return (struct s3_retention){0};
	date.tm_year += (int)years;
	return (struct s3_retention){.mode = s3_retention_mode_named(json_string_value(json_object_get(rule, "mode"))),
				     .until_ms = (int64_t)timegm(&date) * 1000 + now_ms % 1000 + days * DAY_MS};
}

enum s3_default_fault
s3_retention_read_default(const struct s3_xml *x, json_t **ret_default)
{
	const struct s3_xml *days = s3_xml_child(x, "Days"), *years = s3_xml_child(x, "Years");
	const char          *mode = s3_xml_text(x, "Mode");
	uint64_t             period;

	if (s3_retention_mode_named(mode) == S3_RETAIN_NONE || (days == NULL) == (years == NULL))
		return S3_DEFAULT_MALFORMED;
	if (!s3_number_parse(days != NULL ? days->text : years->text, &period) || period == 0 ||
	    period > (days != NULL ? DAYS_MAX : YEARS_MAX))
		return S3_DEFAULT_BAD_PERIOD;
	*ret_default = json_pack("{s:s, s:I}", "mode", mode, days != NULL ? "days" : "years", (json_int_t)period);
	return *ret_default == NULL ? S3_DEFAULT_MALFORMED : S3_DEFAULT_OK;
}
