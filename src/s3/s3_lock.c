/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_lock.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

#include "client/client_time.h"
#include "dfs/dfs_feature.h"
#include "platform/platform.h"
#include "s3/s3_text.h"

#define MODE_HEADER "x-amz-object-lock-mode"
#define DATE_HEADER "x-amz-object-lock-retain-until-date"
#define HOLD_HEADER "x-amz-object-lock-legal-hold"

bool
s3_lock_is_enabled(const struct s3_bucket *b)
{
	return dfs_has_feature(b->dfs, DFS_FEATURE_OBJECT_LOCK);
}

enum s3_code
s3_lock_record(struct s3_bucket *b)
{
	json_t *config = s3_bucket_config(b->pool, b);
	bool    is_missing = s3_lock_is_enabled(b) && json_object_get(config, "object_lock") == NULL;

	json_decref(config);
	return is_missing ? s3_bucket_configure(b->pool, b, "object_lock", json_true()) : S3_OK;
}

static int64_t
own_now_ms(void)
{
	return (int64_t)(plat_realtime_ns() / NSEC_PER_MSEC);
}

int
s3_time_bounds(const struct s3_bucket *b, int64_t *ret_earliest_ms, int64_t *ret_latest_ms)
{
	uint64_t confirmed_ns;
	int      rc = client_confirmed_time(b->coh, &confirmed_ns);

	*ret_earliest_ms = *ret_latest_ms = own_now_ms();
	if (rc != 0) /* Servers of an earlier release leave it to the gateway. */
		return rc == -DER_NOTSUPPORTED ? 0 : EIO;
	*ret_earliest_ms = MIN_OF(*ret_earliest_ms, (int64_t)(confirmed_ns / NSEC_PER_MSEC));
	*ret_latest_ms =
		MAX_OF(*ret_latest_ms, (int64_t)(MAX_OF(confirmed_ns, client_time_before_steps_back(b->coh)) / NSEC_PER_MSEC));
	return 0;
}

int64_t
s3_lock_client_ms(const struct s3_req *r)
{
	bool   is_fresh = r->auth.kind == S3_AUTH_HEADER || r->auth.kind == S3_AUTH_OLD_HEADER;
	time_t date;

	return is_fresh && s3_time_parse_amz(r->auth.date, &date) ? ((int64_t)date + 1) * 1000 : 0;
}

int64_t
s3_lock_time_for(const struct s3_bucket *b, const json_t *meta, int64_t client_ms)
{
	struct s3_retention retention = s3_retention_of(meta);
	int64_t             now_ms = MIN_OF(own_now_ms(), client_ms != 0 ? client_ms : INT64_MAX), latest_ms;

	if (retention.mode == S3_RETAIN_NONE || retention.until_ms > now_ms)
		return now_ms;
	return s3_time_bounds(b, &now_ms, &latest_ms) == 0 ? now_ms : 0;
}

enum s3_code
s3_lock_require(struct s3_req *r)
{
	if (s3_lock_is_enabled(r->b))
		return S3_OK;
	return s3_fail(r, S3_INVALID_REQUEST,
		       "Bucket is missing Object Lock Configuration: enable it with PutObjectLockConfiguration");
}

/* ---- new objects ---- */

enum s3_code
s3_lock_read_date(struct s3_req *r, const char *text, int64_t *ret_ms)
{
	if (!s3_retention_parse_date(text, ret_ms))
		return s3_fail(r, S3_INVALID_ARGUMENT, "The retain-until date must be in UTC, and look like 2030-01-31T12:00:00Z");
	return *ret_ms > own_now_ms() ? S3_OK : s3_fail(r, S3_INVALID_ARGUMENT, "The retain-until date must be in the future");
}

static enum s3_code
read_retention(struct s3_req *r, const char *mode, const char *date, json_t *meta)
{
	struct s3_retention retention = {.mode = s3_retention_mode_named(mode)};
	enum s3_code        code = s3_permit(r, "s3:PutObjectRetention", &(struct s3_resource){r->bucket, r->config, r->key});

	if (code != S3_OK)
		return code;
	if (mode == NULL || date == NULL)
		return s3_fail(r, S3_INVALID_ARGUMENT, MODE_HEADER " and " DATE_HEADER " must be sent together");
	if (retention.mode == S3_RETAIN_NONE)
		return s3_fail(r, S3_INVALID_ARGUMENT, MODE_HEADER " must be GOVERNANCE or COMPLIANCE");
	code = s3_lock_read_date(r, date, &retention.until_ms);
	return code == S3_OK && !s3_retention_store(meta, retention) ? S3_INTERNAL : code;
}

static enum s3_code
read_legal_hold(struct s3_req *r, const char *status, json_t *meta)
{
	enum s3_code code = s3_permit(r, "s3:PutObjectLegalHold", &(struct s3_resource){r->bucket, r->config, r->key});

	if (code != S3_OK)
		return code;
	if (!s3_words_have("ON OFF", status))
		return s3_fail(r, S3_INVALID_ARGUMENT, HOLD_HEADER " must be ON or OFF");
	return json_object_set_new(meta, "legal_hold", json_string(status)) == 0 ? S3_OK : S3_INTERNAL;
}

enum s3_code
s3_lock_read_headers(struct s3_req *r, json_t *meta)
{
	const char  *mode = s3_header(r, MODE_HEADER), *date = s3_header(r, DATE_HEADER), *hold = s3_header(r, HOLD_HEADER);
	enum s3_code code;

	if (mode == NULL && date == NULL && hold == NULL)
		return S3_OK;
	code = s3_lock_require(r);
	if (code == S3_OK && (mode != NULL || date != NULL))
		code = read_retention(r, mode, date, meta);
	return code == S3_OK && hold != NULL ? read_legal_hold(r, hold, meta) : code;
}

int
s3_lock_apply_default(struct s3_bucket *b, json_t *meta)
{
	json_t *config;
	int64_t earliest_ms, now_ms = own_now_ms();
	int     rc = 0;

	if (!s3_lock_is_enabled(b) || s3_retention_of(meta).mode != S3_RETAIN_NONE)
		return 0;
	if (!s3_bucket_refresh(b->pool, b)) /* the body may have taken hours */
		return EIO;
	config = s3_bucket_config(b->pool, b);
	if (s3_retention_default(config, now_ms).mode != S3_RETAIN_NONE) /* A slow clock must not shorten it. */
		rc = s3_time_bounds(b, &earliest_ms, &now_ms);
	if (rc == 0 && !s3_retention_store(meta, s3_retention_default(config, now_ms)))
		rc = ENOMEM;
	json_decref(config);
	return rc;
}

/* ---- stored objects ---- */

/** Asks for a permission whose lack is not an error. */
static bool
is_permitted(struct s3_req *r, const char *action, const struct s3_resource *on)
{
	bool permitted = s3_permit(r, action, on) == S3_OK;

	r->detail[0] = '\0';
	return permitted;
}

void
s3_lock_report(struct s3_req *r, const json_t *meta)
{
	const char         *hold = json_string_value(json_object_get(meta, "legal_hold"));
	struct s3_retention retention = s3_retention_of(meta);
	struct s3_resource  on = {r->bucket, r->config, r->key, s3_arg(r, "versionId"), meta};
	char                date[S3_TIME_BYTES];

	if (!s3_lock_is_enabled(r->b))
		return;
	if (retention.mode != S3_RETAIN_NONE && is_permitted(r, "s3:GetObjectRetention", &on)) {
		s3_set_header(r, MODE_HEADER, s3_retention_mode_name(retention.mode));
		s3_set_header(r, DATE_HEADER, s3_retention_format_date(retention.until_ms, date));
	}
	if (hold != NULL && is_permitted(r, "s3:GetObjectLegalHold", &on))
		s3_set_header(r, HOLD_HEADER, hold);
}

bool
s3_lock_is_bypassed(struct s3_req *r, const char *key, const char *version)
{
	const char *wish = s3_header(r, "x-amz-bypass-governance-retention");

	return wish != NULL && strcasecmp(wish, "true") == 0 &&
	       is_permitted(r, "s3:BypassGovernanceRetention", &(struct s3_resource){r->bucket, r->config, key, version});
}

enum s3_code
s3_lock_refusal(enum s3_protection protection)
{
	static const enum s3_code codes[] = {
		[S3_UNPROTECTED] = S3_OK,
		[S3_UNDER_GOVERNANCE] = S3_OBJECT_GOVERNED,
		[S3_UNDER_COMPLIANCE] = S3_OBJECT_LOCKED,
		[S3_UNDER_LEGAL_HOLD] = S3_OBJECT_HELD,
	};

	return codes[protection];
}

enum s3_code
s3_lock_guard(const struct s3_bucket *b, const json_t *meta, int64_t client_ms, bool bypass)
{
	return s3_lock_is_enabled(b) ? s3_lock_refusal(s3_protection_of(meta, s3_lock_time_for(b, meta, client_ms), bypass))
				     : S3_OK;
}
