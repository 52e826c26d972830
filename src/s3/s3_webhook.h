/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The webhooks that the administrator has configured, and the delivery of messages to them. These are the only URLs that a gateway
 * calls: a bucket names a webhook, never an address, and the gateway follows no redirect.
 *
 * Each webhook has a queue in memory and a thread. The thread posts the oldest message until the webhook accepts it, so messages
 * arrive in order, and possibly twice. A message is dropped if the queue is full, if the webhook calls it invalid, or if the
 * gateway stops first.
 *
 * All functions accept NULL for @hooks, which has no webhooks.
 */
#pragma once

#include "base/util.h"

struct s3_webhooks;

struct s3_webhook_counts {
	const char *name;
	uint64_t    queued_nr, delivered_nr, dropped_nr;
};

/** Reads the file @path: {"NAME": {"url": ..., "token": ..., "buckets": [...]}}. false: @why says what is wrong. */
bool s3_webhooks_start(const char *path, struct s3_webhooks **ret_hooks, char *why, size_t why_bytes) MUST_CHECK;
/** Drops the messages that are still queued, and logs their number. */
void s3_webhooks_stop(struct s3_webhooks *hooks);
/** Is there a webhook @name that @bucket may use? */
bool s3_webhooks_have(struct s3_webhooks *hooks, const char *name, const char *bucket);
/** Queues @message and takes it; NULL counts as a dropped one. It never blocks. The webhook must exist. */
void s3_webhooks_post(struct s3_webhooks *hooks, const char *name, char *message);
/** Are all queues empty? */
bool s3_webhooks_are_idle(struct s3_webhooks *hooks);
/** false: there are no more than @index webhooks. */
bool s3_webhooks_counts(struct s3_webhooks *hooks, size_t index, struct s3_webhook_counts *ret_counts);
