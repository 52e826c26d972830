/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_notify.h"

#include <stdio.h>
#include <string.h>

#include "platform/platform.h"
#include "s3/s3_event.h"
#include "s3/s3_webhook.h"

#define WARNING_PERIOD_NS (60 * NSEC_PER_SEC)

/* ---- events ---- */

static void
warn_of_missing_webhook(struct s3_req *r, const char *name)
{
	uint64_t now_ns = plat_now_ns(), due_ns = atomic_load(&r->gw->webhook_warning_ns);

	if (now_ns >= due_ns && atomic_compare_exchange_strong(&r->gw->webhook_warning_ns, &due_ns, now_ns + WARNING_PERIOD_NS))
		fprintf(stderr, "daos_s3: events of bucket %s are dropped, because --webhooks has no webhook %s for it\n",
			r->bucket, name);
}

/** @event has its name and its object. */
static void
send_event(struct s3_req *r, struct s3_event *event)
{
	const json_t *rules = json_object_get(r->config, "notification");
	const char   *owner;
	char          ip[INET6_ADDRSTRLEN];
	json_t       *rule;
	size_t        i;

	if (rules == NULL)
		return;
	owner = json_string_value(json_object_get(r->config, "owner"));
	event->bucket = r->bucket;
	event->owner = owner == NULL ? "" : owner;
	event->user = r->user.name[0] == '\0' ? "Anonymous" : r->user.name;
	event->ip = s3_peer_ip(r, ip);
	event->request_id = r->id;
	clock_gettime(CLOCK_REALTIME, &event->time);
	json_array_foreach(rules, i, rule) {
		const char *webhook = s3_event_webhook(rule, event);

		if (webhook != NULL && s3_webhooks_have(r->gw->webhooks, webhook, r->bucket))
			s3_webhooks_post(r->gw->webhooks, webhook, s3_event_message(rule, event));
		else if (webhook != NULL)
			warn_of_missing_webhook(r, webhook);
	}
}

static const char *
creation_name(const struct s3_req *r)
{
	if (r->form != NULL)
		return "s3:ObjectCreated:Post";
	if (r->op->body == S3_PART_LIST)
		return "s3:ObjectCreated:CompleteMultipartUpload";
	return s3_header(r, "x-amz-copy-source") != NULL ? "s3:ObjectCreated:Copy" : "s3:ObjectCreated:Put";
}

void
s3_notify_created(struct s3_req *r, const char *etag, uint64_t size, const char *version)
{
	send_event(r, &(struct s3_event){.name = creation_name(r), .key = r->key, .version = version, .etag = etag, .size = size});
}

void
s3_notify_removed(struct s3_req *r, const char *key, const char *version, bool marker)
{
	const char *name = marker ? "s3:ObjectRemoved:DeleteMarkerCreated" : "s3:ObjectRemoved:Delete";

	send_event(r, &(struct s3_event){.name = name, .key = key, .version = version});
}

void
s3_notify_described(struct s3_req *r)
{
	static const struct {
		const char *action, *event;
	} changes[] = {
		{"s3:PutObjectTagging", "s3:ObjectTagging:Put"},
		{"s3:DeleteObjectTagging", "s3:ObjectTagging:Delete"},
		{"s3:PutObjectAcl", "s3:ObjectAcl:Put"},
	};

	for (size_t i = 0; r->op->arg != NULL && i < ARRAY_NR(changes); i++)
		if (strcmp(changes[i].action, r->op->action) == 0)
			send_event(r,
				   &(struct s3_event){.name = changes[i].event, .key = r->key, .version = s3_arg(r, "versionId")});
}

/* ---- the rules of a bucket ---- */

static enum s3_code
get_notification(struct s3_req *r)
{
	s3_text_str(&r->out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
	s3_event_rules_write(&r->out, json_object_get(r->config, "notification"));
	return S3_OK;
}

static enum s3_code
check_webhooks(struct s3_req *r, const json_t *rules)
{
	json_t *rule;
	size_t  i;

	json_array_foreach(rules, i, rule) {
		const char *name = json_string_value(json_object_get(rule, "webhook"));

		if (!s3_webhooks_have(r->gw->webhooks, name, r->bucket))
			return s3_fail(
				r, S3_INVALID_ARGUMENT,
				"The gateway has no webhook \"%.100s\" for this bucket. Its administrator configures webhooks "
				"with `daos_s3 start --webhooks`",
				name);
	}
	return S3_OK;
}

static enum s3_code
put_notification(struct s3_req *r)
{
	struct s3_xml *doc;
	json_t        *rules = NULL;
	enum s3_code   code = s3_body_document(r, s3_event_shapes, &doc);

	if (code == S3_OK)
		code = s3_event_rules_read(doc, &rules, r->detail, sizeof(r->detail));
	s3_xml_free(doc);
	if (code == S3_OK)
		code = check_webhooks(r, rules);
	if (code == S3_OK)
		code = s3_bucket_configure(&r->gw->pool, r->b, "notification",
					   json_array_size(rules) == 0 ? NULL : json_incref(rules));
	json_decref(rules);
	if (code == S3_OK) /* so that each later change causes its event, whichever gateway makes it */
		s3_bucket_await_gateways();
	return code;
}

/* The gateway sends no test event, so there is no validation to skip. */
static const char skip_header[] = "x-amz-skip-destination-validation";

const struct s3_op s3_notify_ops[] = {
	{"GET", S3_BUCKET, "notification", "s3:GetBucketNotification", S3_NO_BODY, get_notification},
	{"PUT", S3_BUCKET, "notification", "s3:PutBucketNotification", S3_DOCUMENT, put_notification, .takes = {NULL, skip_header}},
	{0},
};
