/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The webhooks that the administrator has configured, and the delivery of messages to them. These are the only URLs that a gateway
 * calls: a bucket names a webhook, never an address, and the gateway follows no redirect.
 *
 * Each webhook has a queue in memory and a thread. The thread posts the oldest message until the webhook accepts it, so messages
 * arrive in order, and possibly twice. A message is dropped if the webhook calls it invalid. s3_outbox.h keeps
 * messages across a stop or a crash, and those that find the queue full.
 *
 * All functions accept NULL for @hooks, which has no webhooks.
 */
#pragma once

#include "base/list.h"
#include "base/util.h"

struct s3_webhooks;

struct s3_message {
	d_list_t    link;
	uint64_t    number; /**< in the outbox of its bucket; 0: it is not stored */
	const char *bucket, *webhook;
	char        text[];
};

/** Copies the strings; free(). NULL: there is no memory */
struct s3_message *s3_message_create(const char *bucket, const char *webhook, const char *text);

/** A stored message was delivered or dropped. This must not block, or call a function of this file. */
typedef void (*s3_message_finish_t)(void *arg, const char *bucket, uint64_t number);

struct s3_webhook_counts {
	const char *name;
	uint64_t    queued_nr, delivered_nr, dropped_nr;
};

/** Reads the file @path: {"NAME": {"url": ..., "token": ..., "buckets": [...]}}. false: @why says what is wrong. */
bool s3_webhooks_start(const char *path, struct s3_webhooks **ret_hooks, char *why, size_t why_bytes) MUST_CHECK;
/** Must precede the first message. */
void s3_webhooks_on_finish(struct s3_webhooks *hooks, s3_message_finish_t finish, void *arg);
/** Logs the number of messages that are still queued. They do not count as finished. */
void s3_webhooks_stop(struct s3_webhooks *hooks);
/** Is there a webhook @name that @bucket may use? */
bool s3_webhooks_have(struct s3_webhooks *hooks, const char *name, const char *bucket);
/** How full the queue of that webhook is. The webhook must exist. */
unsigned s3_webhooks_used_percent(struct s3_webhooks *hooks, const char *name);
/** Queues @m and takes it. It never blocks. The webhook must exist. false: the queue is full, and the caller keeps @m */
bool s3_webhooks_post(struct s3_webhooks *hooks, struct s3_message *m) MUST_CHECK;
/** Are all queues empty? */
bool s3_webhooks_are_idle(struct s3_webhooks *hooks);
/** false: there are no more than @index webhooks. */
bool s3_webhooks_counts(struct s3_webhooks *hooks, size_t index, struct s3_webhook_counts *ret_counts);
