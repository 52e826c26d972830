/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_event.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define RULES_MAX 100

static const char *const event_names[] = {
	"s3:ObjectCreated:*",
	"s3:ObjectCreated:Put",
	"s3:ObjectCreated:Post",
	"s3:ObjectCreated:Copy",
	"s3:ObjectCreated:CompleteMultipartUpload",
	"s3:ObjectRemoved:*",
	"s3:ObjectRemoved:Delete",
	"s3:ObjectRemoved:DeleteMarkerCreated",
	"s3:ObjectTagging:*",
	"s3:ObjectTagging:Put",
	"s3:ObjectTagging:Delete",
	"s3:ObjectAcl:Put",
};

const struct s3_xml_shape s3_event_shapes[] = {
	{"NotificationConfiguration", NULL, "QueueConfiguration TopicConfiguration"},
	{"QueueConfiguration", "Id Queue Filter", "Event"},
	{"TopicConfiguration", "Id Topic Filter", "Event"},
	{"Filter", "S3Key"},
	{"S3Key", NULL, "FilterRule"},
	{"FilterRule", "Name Value"},
	{0},
};

/** "": there is none. */
static const char *
member_of(const json_t *rule, const char *name)
{
	const char *text = json_string_value(json_object_get(rule, name));

	return text == NULL ? "" : text;
}

/* ---- rules ---- */

/** The NAME in "arn:aws:sqs:REGION:ACCOUNT:NAME", or in MinIO's "arn:minio:sqs::NAME:webhook". NULL: it is neither. */
static json_t *
webhook_of_arn(const char *arn)
{
	const char *parts[6] = {arn};

	for (size_t i = 1; i < ARRAY_NR(parts); i++) {
		const char *colon = strchr(parts[i - 1], ':');

		if (colon == NULL)
			return NULL;
		parts[i] = colon + 1;
	}
	if (strncmp(arn, "arn:minio:sqs:", strlen("arn:minio:sqs:")) == 0 && strcmp(parts[5], "webhook") == 0)
		return json_stringn(parts[4], (size_t)(parts[5] - parts[4] - 1));
	return s3_words_have("arn:aws:sqs:* arn:aws:sns:*", arn) ? json_string(parts[5]) : NULL;
}

static enum s3_code
read_events(const struct s3_xml *config, json_t *events, char *why, size_t why_bytes)
{
	for (const struct s3_xml *x = s3_xml_child(config, "Event"); x != NULL; x = s3_xml_next(x)) {
		size_t i = 0;

		while (i < ARRAY_NR(event_names) && strcmp(event_names[i], x->text) != 0)
			i++;
		if (i == ARRAY_NR(event_names)) {
			snprintf(why, why_bytes,
				 "The gateway does not send the event %.100s, only s3:ObjectCreated:*, s3:ObjectRemoved:*, "
				 "s3:ObjectTagging:* and s3:ObjectAcl:Put",
				 x->text);
			return S3_NOT_IMPLEMENTED;
		}
		if (json_array_append_new(events, json_string(x->text)) != 0)
			return S3_INTERNAL;
	}
	if (json_array_size(events) > 0)
		return S3_OK;
	snprintf(why, why_bytes, "Each configuration needs an Event");
	return S3_INVALID_ARGUMENT;
}

static enum s3_code
read_filter(const struct s3_xml *config, json_t *rule, char *why, size_t why_bytes)
{
	const struct s3_xml *key = s3_xml_child(s3_xml_child(config, "Filter"), "S3Key");

	for (const struct s3_xml *x = s3_xml_child(key, "FilterRule"); x != NULL; x = s3_xml_next(x)) {
		const char *name = strcasecmp(s3_xml_text(x, "Name"), "prefix") == 0 ? "prefix" : "suffix";

		if (strcasecmp(s3_xml_text(x, "Name"), name) != 0 || json_object_get(rule, name) != NULL) {
			snprintf(why, why_bytes, "A Filter has at most one rule with the Name prefix, and one with suffix");
			return S3_INVALID_ARGUMENT;
		}
		if (json_object_set_new(rule, name, json_string(s3_xml_text(x, "Value"))) != 0)
			return S3_INTERNAL;
	}
	return S3_OK;
}

static enum s3_code
read_rule(const struct s3_xml *config, json_t *rules, char *why, size_t why_bytes)
{
	const char  *kind = strcmp(config->name, "QueueConfiguration") == 0 ? "Queue" : "Topic", *id = s3_xml_text(config, "Id");
	json_t      *webhook = webhook_of_arn(s3_xml_text(config, kind)), *rule;
	char         number[32];
	enum s3_code code;

	if (webhook == NULL) {
		snprintf(why, why_bytes, "%s must be an ARN like arn:aws:sqs:::NAME, where NAME is a webhook of the gateway", kind);
		return S3_INVALID_ARGUMENT;
	}
	snprintf(number, sizeof(number), "rule-%zu", json_array_size(rules) + 1);
	rule = json_pack("{s:s, s:s, s:s, s:o, s:[]}", "kind", kind, "id", id[0] == '\0' ? number : id, "arn",
			 s3_xml_text(config, kind), "webhook", webhook, "events");
	if (json_array_append_new(rules, rule) != 0)
		return S3_INTERNAL;
	code = read_events(config, json_object_get(rule, "events"), why, why_bytes);
	return code == S3_OK ? read_filter(config, rule, why, why_bytes) : code;
}

enum s3_code
s3_event_rules_read(const struct s3_xml *doc, json_t **ret_rules, char *why, size_t why_bytes)
{
	json_t      *rules = json_array();
	enum s3_code code = rules == NULL ? S3_INTERNAL : S3_OK;

	for (const struct s3_xml *x = doc->first; code == S3_OK && x != NULL; x = x->next) {
		code = read_rule(x, rules, why, why_bytes);
		if (json_array_size(rules) > RULES_MAX) {
			snprintf(why, why_bytes, "A bucket has at most %u notification configurations", RULES_MAX);
			code = S3_INVALID_ARGUMENT;
		}
	}
	if (code == S3_OK)
		*ret_rules = rules;
	else
		json_decref(rules);
	return code;
}

static void
write_filter(struct s3_text *out, const json_t *rule)
{
	static const char *const names[] = {"prefix", "suffix"};

	if (json_object_get(rule, "prefix") == NULL && json_object_get(rule, "suffix") == NULL)
		return;
	s3_text_str(out, "<Filter><S3Key>");
	for (size_t i = 0; i < ARRAY_NR(names); i++) {
		if (json_object_get(rule, names[i]) == NULL)
			continue;
		s3_text_fmt(out, "<FilterRule><Name>%s</Name>", names[i]);
		s3_text_tag(out, "Value", member_of(rule, names[i]));
		s3_text_str(out, "</FilterRule>");
	}
	s3_text_str(out, "</S3Key></Filter>");
}

void
s3_event_rules_write(struct s3_text *out, const json_t *rules)
{
	json_t *rule, *event;
	size_t  i, j;

	s3_text_str(out, "<NotificationConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	json_array_foreach(rules, i, rule) {
		const char *kind = strcmp(member_of(rule, "kind"), "Queue") == 0 ? "Queue" : "Topic";

		s3_text_fmt(out, "<%sConfiguration>", kind);
		s3_text_tag(out, "Id", member_of(rule, "id"));
		s3_text_tag(out, kind, member_of(rule, "arn"));
		json_array_foreach(json_object_get(rule, "events"), j, event)
			if (json_is_string(event))
				s3_text_tag(out, "Event", json_string_value(event));
		write_filter(out, rule);
		s3_text_fmt(out, "</%sConfiguration>", kind);
	}
	s3_text_str(out, "</NotificationConfiguration>\n");
}

/* ---- events ---- */

const char *
s3_event_webhook(const json_t *rule, const struct s3_event *event)
{
	const char *prefix = member_of(rule, "prefix"), *suffix = member_of(rule, "suffix");
	size_t      len = strlen(event->key), i;
	json_t     *wanted;

	if (strncmp(event->key, prefix, strlen(prefix)) != 0 || len < strlen(suffix) ||
	    strcmp(event->key + len - strlen(suffix), suffix) != 0)
		return NULL;
	json_array_foreach(json_object_get(rule, "events"), i, wanted)
		if (json_is_string(wanted) && s3_words_have(json_string_value(wanted), event->name))
			return member_of(rule, "webhook");
	return NULL;
}

/** The key is encoded as in a form, with a plus sign for a space. */
static json_t *
describe_object(const struct s3_event *event)
{
	struct s3_text key = {0};
	char           sequencer[32];
	json_t        *object;
	bool           has_etag = event->etag != NULL && event->etag[0] != '\0';

	s3_text_str(&key, "");
	s3_text_url(&key, event->key, strlen(event->key), "/ ");
	for (size_t i = 0; i < key.len; i++)
		if (key.data[i] == ' ')
			key.data[i] = '+';
	snprintf(sequencer, sizeof(sequencer), "%016" PRIX64,
		 (uint64_t)event->time.tv_sec * 1000000000 + (uint64_t)event->time.tv_nsec);
	object = json_pack("{s:s, s:o*, s:s*, s:s*, s:s}", "key", key.failed ? NULL : key.data, "size",
			   has_etag ? json_integer((json_int_t)event->size) : NULL, "eTag", has_etag ? event->etag : NULL,
			   "versionId", event->version != NULL && event->version[0] != '\0' ? event->version : NULL, "sequencer",
			   sequencer);
	s3_text_fini(&key);
	return object;
}

char *
s3_event_message(const json_t *rule, const struct s3_event *event)
{
	char    date[S3_TIME_BYTES], *text;
	json_t *bucket = json_pack("{s:s, s:{s:s}, s:s+}", "name", event->bucket, "ownerIdentity", "principalId", event->owner,
				   "arn", "arn:aws:s3:::", event->bucket);
	json_t *s3 = json_pack("{s:s, s:s, s:o, s:o}", "s3SchemaVersion", "1.0", "configurationId", member_of(rule, "id"), "bucket",
			       bucket, "object", describe_object(event));
	json_t *doc =
		json_pack("{s:[{s:s, s:s, s:s, s:s, s:s, s:{s:s}, s:{s:s}, s:{s:s}, s:o}]}", "Records", "eventVersion", "2.1",
			  "eventSource", "aws:s3", "awsRegion", "us-east-1", "eventTime", s3_time_iso(event->time, date),
			  "eventName", event->name + strlen("s3:"), "userIdentity", "principalId", event->user, "requestParameters",
			  "sourceIPAddress", event->ip, "responseElements", "x-amz-request-id", event->request_id, "s3", s3);

	text = doc == NULL ? NULL : json_dumps(doc, JSON_COMPACT);
	json_decref(doc);
	return text;
}

bool
s3_event_rules_name(const json_t *rules, const char *webhook)
{
	json_t *rule;
	size_t  i;

	json_array_foreach(rules, i, rule)
		if (strcmp(member_of(rule, "webhook"), webhook) == 0)
			return true;
	return false;
}

/* ---- the stored form ---- */

char *
s3_event_pack(const char *webhook, const char *message)
{
	char *stored;

	/* The gateway has checked the name of the webhook, which therefore needs no escapes. */
	return asprintf(&stored, "{\"webhook\":\"%s\",\"message\":%s}", webhook, message) < 0 ? NULL : stored;
}

bool
s3_event_unpack(const char *stored, size_t bytes, const char *bucket, char **ret_webhook, char **ret_message)
{
	json_t     *doc = json_loadb(stored, bytes, 0, NULL), *message = json_object_get(doc, "message"), *described;
	const char *webhook = json_string_value(json_object_get(doc, "webhook"));

	*ret_webhook = *ret_message = NULL;
	if (webhook != NULL && json_unpack(message, "{s:[{s:{s:o}}!]!}", "Records", "s3", "bucket", &described) == 0 &&
	    json_object_set_new(described, "name", json_string(bucket)) == 0 &&
	    json_object_set_new(described, "arn", json_pack("s+", "arn:aws:s3:::", bucket)) == 0)
		*ret_message = json_dumps(message, JSON_COMPACT);
	if (*ret_message != NULL)
		*ret_webhook = strdup(webhook);
	json_decref(doc);
	return *ret_webhook != NULL;
}
