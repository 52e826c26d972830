/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_expiry.h"

#include <string.h>

#include "s3/s3_arrival.h"
#include "s3/s3_rule.h"

#define DAY_S 86400

/** An object, or an unfinished upload. */
struct expiring {
	bool          is_upload;
	const json_t *tags;
	uint64_t      size;
	time_t        since;
};

static bool
removal_time(const struct s3_rule *rule, const struct expiring *what, time_t *ret_when)
{
	if (!what->is_upload)
		return s3_rule_selects(rule, what->size, what->tags) && s3_rule_expiry(rule, what->since, ret_when);
	*ret_when = what->since + (time_t)rule->abort_days * DAY_S;
	return rule->abort_days > 0;
}

/** Finds the rule that removes @what first. @ret_id gets its ID, URL-encoded. false: no rule does. */
static bool
find_first_removal(const struct s3_req *r, const struct expiring *what, time_t *ret_when, struct s3_text *ret_id)
{
	const json_t  *text = json_object_get(r->config, "lifecycle");
	struct s3_xml *doc;
	const char    *id = NULL;

	if (text == NULL)
		return false;
	doc = s3_xml_read(json_string_value(text), json_string_length(text), "LifecycleConfiguration");
	for (const struct s3_xml *x = s3_xml_child(doc, "Rule"); x != NULL; x = s3_xml_next(x)) {
		struct s3_rule rule;
		char           why[256];
		time_t         when;

		if (!s3_rule_read(x, &rule, why, sizeof(why)) || !rule.enabled ||
		    strncmp(r->key, rule.prefix, strlen(rule.prefix)) != 0)
			continue;
		if (removal_time(&rule, what, &when) && (id == NULL || when < *ret_when)) {
			id = rule.id;
			*ret_when = when;
		}
	}
	if (id != NULL) {
		s3_text_str(ret_id, "");
		s3_text_url(ret_id, id, strlen(id), "");
	}
	s3_xml_free(doc);
	return id != NULL && !ret_id->failed;
}

void
s3_expiry_report(struct s3_req *r, const json_t *meta, uint64_t size, time_t stored)
{
	const struct expiring what = {.tags = json_object_get(meta, "tags"), .size = size, .since = stored};
	struct s3_text        id = {0}, value = {0};
	char                  date[S3_TIME_BYTES];
	time_t                when = 0;

	if (find_first_removal(r, &what, &when, &id))
		s3_text_fmt(&value, "expiry-date=\"%s\", rule-id=\"%s\"", s3_time_http(when, date), id.data);
	if (value.len > 0 && !value.failed)
		s3_set_header(r, "x-amz-expiration", value.data);
	s3_text_fini(&value);
	s3_text_fini(&id);
}

void
s3_expiry_report_stored(struct s3_req *r, const struct s3_object *obj)
{
	time_t of_file = s3_arrival_of_file(obj), of_bucket;

	if (json_object_get(r->config, "lifecycle") != NULL && s3_arrival_of_bucket(r->b, S3_STAMPS_READ, &of_bucket) == 0)
		s3_expiry_report(r, obj->meta, (uint64_t)obj->st.st_size, MAX_OF(of_file, of_bucket));
}

void
s3_expiry_report_abort(struct s3_req *r, time_t began)
{
	struct s3_text id = {0};
	char           date[S3_TIME_BYTES];
	time_t         when = 0;

	if (find_first_removal(r, &(struct expiring){.is_upload = true, .since = began}, &when, &id)) {
		s3_set_header(r, "x-amz-abort-date", s3_time_http(when, date));
		s3_set_header(r, "x-amz-abort-rule-id", id.data);
	}
	s3_text_fini(&id);
}
