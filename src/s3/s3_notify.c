/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_notify.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"
#include "s3/s3_event.h"
#include "s3/s3_outbox.h"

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

static void
cancel_messages(struct s3_notice *notice, bool may_have_committed)
{
	struct s3_message *m, *next;

	d_list_for_each_safe(m, next, &notice->messages, link) {
		d_list_del(&m->link);
		s3_outbox_cancel(notice->r->gw->outbox, m, may_have_committed);
	}
}

static int
add_message(struct s3_notice *notice, struct dfs_txn *txn, const json_t *rule, const struct s3_event *event)
{
	struct s3_req     *r = notice->r;
	const char        *webhook = s3_event_webhook(rule, event);
	struct s3_message *m;
	char              *text;

	if (webhook == NULL)
		return 0;
	if (r->gw->outbox == NULL || !s3_webhooks_have(r->gw->webhooks, webhook, r->bucket)) {
		warn_of_missing_webhook(r, webhook);
		return 0;
	}
	text = s3_event_message(rule, event);
	m = text == NULL ? NULL : s3_message_create(r->bucket, webhook, text);
	free(text);
	if (m == NULL)
		return ENOMEM;
	d_list_add_tail(&m->link, &notice->messages);
	return txn == NULL ? 0 : s3_outbox_add(r->gw->outbox, r->b, txn, m);
}

static int
add_messages(struct s3_notice *notice, const struct s3_change *c, struct dfs_txn *txn, const json_t *config)
{
	struct s3_req  *r = notice->r;
	char            ip[INET6_ADDRSTRLEN];
	struct s3_event event = {
		.name = notice->name,
		.key = c->key,
		.version = c->version != NULL ? c->version : c->id,
		.etag = notice->etag,
		.size = notice->size,
		.bucket = r->bucket,
		.owner = json_string_value(json_object_get(config, "owner")) ?: "",
		.user = r->user.name[0] == '\0' ? "Anonymous" : r->user.name,
		.ip = s3_peer_ip(r, ip),
		.request_id = r->id,
	};
	json_t *rule;
	size_t  i;
	int     rc = 0;

	if (event.name == NULL)
		event.name = c->mark && c->version == NULL ? "s3:ObjectRemoved:DeleteMarkerCreated" : "s3:ObjectRemoved:Delete";
	clock_gettime(CLOCK_REALTIME, &event.time);
	json_array_foreach(json_object_get(config, "notification"), i, rule)
		rc = rc != 0 ? rc : add_message(notice, txn, rule, &event);
	return rc;
}

/** Uses the rules of this moment, because the body of the request may have taken hours. */
static int
announce_change(const struct s3_change *c, struct dfs_txn *txn)
{
	struct s3_notice *notice = c->announce_arg;
	json_t           *config = s3_bucket_config(c->b->pool, c->b);
	int               rc = 0;

	cancel_messages(notice, false);
	if (json_object_get(config, "notification") != NULL)
		rc = add_messages(notice, c, txn, config);
	json_decref(config);
	return rc;
}

static void
attach_notice(struct s3_notice *notice, struct s3_req *r, struct s3_change *c, const char *name)
{
	*notice = (struct s3_notice){.r = r, .name = name};
	d_list_init(&notice->messages);
	c->announce = announce_change;
	c->announce_arg = notice;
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
s3_notify_creation(struct s3_notice *ret_notice, struct s3_req *r, struct s3_change *c, const char *etag, uint64_t size)
{
	attach_notice(ret_notice, r, c, creation_name(r));
	ret_notice->etag = etag;
	ret_notice->size = size;
}

void
s3_notify_deletion(struct s3_notice *ret_notice, struct s3_req *r, struct s3_change *c)
{
	attach_notice(ret_notice, r, c, NULL);
}

void
s3_notify_edit(struct s3_notice *ret_notice, struct s3_req *r, struct s3_change *c)
{
	static const struct {
		const char *action, *event;
	} changes[] = {
		{"s3:PutObjectTagging", "s3:ObjectTagging:Put"},
		{"s3:DeleteObjectTagging", "s3:ObjectTagging:Delete"},
		{"s3:PutObjectAcl", "s3:ObjectAcl:Put"},
	};

	attach_notice(ret_notice, r, c, NULL);
	for (size_t i = 0; i < ARRAY_NR(changes); i++)
		if (strcmp(changes[i].action, r->op->action) == 0)
			ret_notice->name = changes[i].event;
	if (ret_notice->name == NULL)
		c->announce = NULL;
}

void
s3_notify_end(struct s3_notice *notice, int rc)
{
	struct s3_message *m, *next;

	if (rc != 0)
		cancel_messages(notice, rc != ECANCELED && rc != ENOENT && rc != ENOSPC && rc != EDQUOT);
	d_list_for_each_safe(m, next, &notice->messages, link) {
		d_list_del(&m->link);
		s3_outbox_send(notice->r->gw->outbox, m);
	}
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
