/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Events that outlast their gateway. The transaction of a change stores each event in the bucket's outbox (dfs_outbox.h). After the
 * commit, the gateway queues it for its webhook (s3_webhook.h). It removes the stored copy only when the event has left that queue.
 *
 * A gateway *resumes* a bucket by queueing the stored events that it does not have in hand. It cannot tell whether the gateway that
 * stored them still runs, so a webhook can get an event from several gateways.
 *
 * A gateway without webhooks has NULL for @outbox, and no messages.
 */
#pragma once

#include "s3/s3_bucket.h"
#include "s3/s3_webhook.h"

struct s3_outbox;

/** Borrows both. Call s3_webhooks_stop() before s3_outbox_free(). NULL: there is no memory */
struct s3_outbox *s3_outbox_create(struct s3_pool *pool, struct s3_webhooks *hooks);
void              s3_outbox_free(struct s3_outbox *outbox);

/** Makes @txn store @m. One of the next two functions must follow. Returns 0 or an errno. */
int s3_outbox_add(struct s3_outbox *outbox, struct s3_bucket *b, struct dfs_txn *txn, struct s3_message *m) MUST_CHECK;
/** The change has taken effect. Takes @m, which need not be stored. */
void s3_outbox_send(struct s3_outbox *outbox, struct s3_message *m);
/** The transaction has failed. Takes @m. With @may_have_committed, the bucket is resumed soon. */
void s3_outbox_cancel(struct s3_outbox *outbox, struct s3_message *m, bool may_have_committed);

/** Resumes a bucket in a job (s3_jobs.h), and waits for up to @wait_s seconds. */
void s3_outbox_resume(struct s3_outbox *outbox, const char *bucket, unsigned wait_s);
/** Starts a job for each bucket that has work: stored events to remove, or a resumption. */
void s3_outbox_tidy(struct s3_outbox *outbox);
/** The gateway stops. Resumptions end now, and removals after a few seconds, because a bucket can be slow. */
void s3_outbox_hurry(struct s3_outbox *outbox);
/** After s3_jobs_finish(): removes the last delivered events, which the next gateway would deliver again. */
void s3_outbox_flush(struct s3_outbox *outbox);
