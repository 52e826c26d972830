/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A stored event is *in hand* from before its transaction until the attempt to remove it. One job at a time removes and resumes
 * the events of a bucket, so a gateway never resumes an event that it has queued or removed itself.
 */
#include "s3/s3_outbox.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/names/dfs_outbox.h"
#include "platform/platform.h"
#include "s3/s3_event.h"

#define STORED_MAX_BYTES (512u << 10) /* more than a key and the settings of a bucket can have */
#define REMOVAL_NR       64u          /* between two looks at the clock */
#define STOP_NS          (3 * NSEC_PER_SEC)
/* Resumed events fill a queue only in part, so that new ones fit. Each resumption reads all that waits, so it should take many. */
#define RESUME_UP_TO_PERCENT 50
#define RESUME_BELOW_PERCENT 10

struct s3_outbox {
	struct s3_pool     *pool;
	struct s3_webhooks *hooks;
	_Atomic uint64_t    stop_ns; /**< when removals end; 0: the gateway runs */
	pthread_mutex_t     lock;    /**< of the members below; no request is sent under it */
	uint64_t            last_number;
	json_t             *in_hand;   /**< a set of the numbers of events, as text */
	json_t             *finished;  /**< by bucket, the numbers of the events that have left their queue */
	json_t             *to_resume; /**< a set of buckets */
	json_t             *postponed; /**< by webhook, the set of buckets whose events have found no room in its queue */
};

/* ---- events in hand ---- */

struct number_text {
	char text[17];
};

static struct number_text
text_of(uint64_t number)
{
	struct number_text t;

	snprintf(t.text, sizeof(t.text), "%" PRIx64, number);
	return t;
}

/** EEXIST: it is in hand already */
static int
take_in_hand(struct s3_outbox *o, uint64_t number)
{
	int rc = EEXIST;

	pthread_mutex_lock(&o->lock);
	if (json_object_get(o->in_hand, text_of(number).text) == NULL)
		rc = json_object_set_new(o->in_hand, text_of(number).text, json_true()) == 0 ? 0 : ENOMEM;
	pthread_mutex_unlock(&o->lock);
	return rc;
}

static void
let_go(struct s3_outbox *o, uint64_t number)
{
	pthread_mutex_lock(&o->lock);
	json_object_del(o->in_hand, text_of(number).text);
	pthread_mutex_unlock(&o->lock);
}

/** Hands the stored event to the bucket's next job for its removal. */
static void
finish_event(void *outbox, const char *bucket, uint64_t number)
{
	struct s3_outbox *o = outbox;
	int               rc;

	pthread_mutex_lock(&o->lock);
	if (json_object_get(o->finished, bucket) == NULL)
		json_object_set_new(o->finished, bucket, json_array());
	rc = json_array_append_new(json_object_get(o->finished, bucket), json_integer((json_int_t)number));
	pthread_mutex_unlock(&o->lock);
	if (rc != 0)
		let_go(o, number);
}

static void
ask_for_resumption(struct s3_outbox *o, const char *bucket)
{
	pthread_mutex_lock(&o->lock);
	json_object_set_new(o->to_resume, bucket, json_true());
	pthread_mutex_unlock(&o->lock);
}

/** The event stays in its bucket, which is resumed when the queue has drained. */
static void
postpone_event(struct s3_outbox *o, const char *bucket, const char *webhook, uint64_t number)
{
	let_go(o, number);
	pthread_mutex_lock(&o->lock);
	if (json_object_get(o->postponed, webhook) == NULL)
		json_object_set_new(o->postponed, webhook, json_object());
	json_object_set_new(json_object_get(o->postponed, webhook), bucket, json_true());
	pthread_mutex_unlock(&o->lock);
}

/* ---- what requests call ---- */

/** Numbers follow the time, so that resumed events keep their order. */
static uint64_t
next_number(struct s3_outbox *o)
{
	uint64_t number = plat_realtime_ns();

	pthread_mutex_lock(&o->lock);
	number = o->last_number = MAX_OF(number, o->last_number + 1);
	pthread_mutex_unlock(&o->lock);
	return number;
}

int
s3_outbox_add(struct s3_outbox *outbox, struct s3_bucket *b, struct dfs_txn *txn, struct s3_message *m)
{
	char    *stored = s3_event_pack(m->webhook, m->text);
	uint64_t number;
	int      rc = stored == NULL ? ENOMEM : EEXIST;

	while (rc == EEXIST)
		rc = take_in_hand(outbox, number = next_number(outbox));
	if (rc == 0) {
		m->number = number;
		rc = dfs_outbox_add(b->dfs, txn, number, stored, strlen(stored));
	}
	free(stored);
	return rc;
}

void
s3_outbox_send(struct s3_outbox *outbox, struct s3_message *m)
{
	if (s3_webhooks_post(outbox->hooks, m))
		return;
	if (m->number != 0)
		postpone_event(outbox, m->bucket, m->webhook, m->number);
	free(m);
}

void
s3_outbox_cancel(struct s3_outbox *outbox, struct s3_message *m, bool may_have_committed)
{
	if (m->number != 0)
		let_go(outbox, m->number);
	if (m->number != 0 && may_have_committed)
		ask_for_resumption(outbox, m->bucket);
	free(m);
}

/* ---- the job of a bucket ---- */

static bool
has_rule_for(struct s3_bucket *b, const char *webhook)
{
	json_t *config = s3_bucket_config(b->pool, b);
	bool    has_rule = s3_event_rules_name(json_object_get(config, "notification"), webhook);

	json_decref(config);
	return has_rule;
}

/** An event that this gateway cannot take stays for another gateway or a later pass, unless the owner has unsubscribed. */
static int
queue_stored(struct s3_outbox *o, struct s3_bucket *b, uint64_t number, const char *stored, size_t bytes)
{
	struct s3_message *m = NULL;
	char              *webhook, *text;
	bool               is_ours;
	int                rc = s3_event_unpack(stored, bytes, b->name, &webhook, &text) ? 0 : EBADMSG;

	is_ours = rc == 0 && s3_webhooks_have(o->hooks, webhook, b->name);
	if (is_ours && s3_webhooks_used_percent(o->hooks, webhook) < RESUME_UP_TO_PERCENT)
		m = s3_message_create(b->name, webhook, text);
	if (m != NULL) {
		m->number = number;
		s3_outbox_send(o, m);
	} else if (rc == 0 && !has_rule_for(b, webhook)) {
		finish_event(o, b->name, number);
	} else if (is_ours) {
		postpone_event(o, b->name, webhook, number);
	} else {
		let_go(o, number);
	}
	free(webhook);
	free(text);
	return rc;
}

static int
resume_event(struct s3_outbox *o, struct s3_bucket *b, uint64_t number, char *buf)
{
	size_t bytes = STORED_MAX_BYTES;
	int    rc = take_in_hand(o, number);

	if (rc != 0)
		return rc == EEXIST ? 0 : rc;
	rc = dfs_outbox_read(b->dfs, number, buf, &bytes);
	if (rc == 0)
		return queue_stored(o, b, number, buf, bytes);
	let_go(o, number);
	return rc == ENOENT ? 0 : rc == ERANGE ? EBADMSG : rc;
}

/** An event that makes no sense does not hold up the others. */
static int
resume_bucket(struct s3_outbox *o, struct s3_bucket *b)
{
	char     *buf = malloc(STORED_MAX_BYTES);
	uint64_t *numbers = NULL;
	size_t    nr = 0;
	int       rc = 0, list_rc = buf == NULL ? ENOMEM : dfs_outbox_list(b->dfs, &numbers, &nr);

	for (size_t i = 0; (rc == 0 || rc == EBADMSG) && i < nr && o->stop_ns == 0; i++)
		rc = resume_event(o, b, numbers[i], buf) ?: rc;
	free(numbers);
	free(buf);
	return rc ?: list_rc;
}

static int
remove_events(struct s3_outbox *o, struct s3_bucket *b, const json_t *finished)
{
	uint64_t numbers[REMOVAL_NR];
	int      rc = 0;

	for (size_t first = 0; rc == 0 && first < json_array_size(finished); first += REMOVAL_NR) {
		size_t nr = MIN_OF(json_array_size(finished) - first, (size_t)REMOVAL_NR);

		for (size_t i = 0; i < nr; i++)
			numbers[i] = (uint64_t)json_integer_value(json_array_get(finished, first + i));
		rc = o->stop_ns != 0 && plat_now_ns() > o->stop_ns ? ETIMEDOUT : dfs_outbox_remove(b->dfs, numbers, nr);
	}
	return rc;
}

/** Takes the member @bucket out of @set; json_decref(). NULL: it has none */
static json_t *
take_member(struct s3_outbox *o, json_t *set, const char *bucket)
{
	json_t *member;

	pthread_mutex_lock(&o->lock);
	member = json_incref(json_object_get(set, bucket));
	json_object_del(set, bucket);
	pthread_mutex_unlock(&o->lock);
	return member;
}

static void
report_failure(const char *bucket, const char *what, const char *why)
{
	fprintf(stderr, "daos_s3: bucket %s: cannot %s: %s. The next lifecycle pass delivers what is still stored\n", bucket, what,
		why);
}

static void
outbox_job(void *outbox, const char *bucket)
{
	struct s3_outbox *o = outbox;
	json_t           *finished = take_member(o, o->finished, bucket), *number;
	bool              resumes = take_member(o, o->to_resume, bucket) != NULL;
	struct s3_bucket *b;
	enum s3_code      code = s3_bucket_get(o->pool, bucket, &b);
	size_t            i;
	int               rc;

	if (code != S3_OK && code != S3_NO_SUCH_BUCKET)
		report_failure(bucket, "open it for its events", s3_error(code)->text);
	if (code == S3_OK && finished != NULL && (rc = remove_events(o, b, finished)) != 0)
		report_failure(bucket, "remove its delivered events", strerror(rc));
	json_array_foreach(finished, i, number)
		let_go(o, (uint64_t)json_integer_value(number));
	json_decref(finished);
	if (code == S3_OK && resumes && (rc = resume_bucket(o, b)) != 0)
		report_failure(bucket, "read all of its stored events", strerror(rc));
	if (code == S3_OK)
		s3_bucket_put_idle(o->pool, b);
	s3_bucket_close_idle(o->pool, bucket); /* no other gateway can delete a bucket that is open here */
}

void
s3_outbox_resume(struct s3_outbox *outbox, const char *bucket, unsigned wait_s)
{
	if (outbox == NULL)
		return;
	ask_for_resumption(outbox, bucket);
	(void)s3_jobs_run(&outbox->pool->jobs, outbox_job, outbox, bucket, wait_s); /* otherwise s3_outbox_tidy() starts it */
}

/** A set of their names; json_decref(). */
static json_t *
buckets_with_work(struct s3_outbox *o)
{
	json_t     *buckets, *unused;
	const char *bucket;

	pthread_mutex_lock(&o->lock);
	buckets = json_copy(o->to_resume);
	json_object_foreach(o->finished, bucket, unused)
		json_object_set_new(buckets, bucket, json_true());
	pthread_mutex_unlock(&o->lock);
	return buckets;
}

static void
resume_postponed(struct s3_outbox *o)
{
	struct s3_webhook_counts webhook;

	for (size_t i = 0; s3_webhooks_counts(o->hooks, i, &webhook); i++) {
		if (s3_webhooks_used_percent(o->hooks, webhook.name) >= RESUME_BELOW_PERCENT)
			continue;
		pthread_mutex_lock(&o->lock);
		(void)json_object_update(o->to_resume, json_object_get(o->postponed, webhook.name));
		json_object_del(o->postponed, webhook.name);
		pthread_mutex_unlock(&o->lock);
	}
}

void
s3_outbox_tidy(struct s3_outbox *outbox)
{
	json_t     *buckets, *unused;
	const char *bucket;

	if (outbox == NULL)
		return;
	resume_postponed(outbox);
	buckets = buckets_with_work(outbox);
	json_object_foreach(buckets, bucket, unused)
		(void)s3_jobs_run(&outbox->pool->jobs, outbox_job, outbox, bucket, 0);
	json_decref(buckets);
}

void
s3_outbox_hurry(struct s3_outbox *outbox)
{
	if (outbox != NULL)
		outbox->stop_ns = plat_now_ns() + STOP_NS;
}

void
s3_outbox_flush(struct s3_outbox *outbox)
{
	json_t     *buckets, *unused;
	const char *bucket;

	if (outbox == NULL)
		return;
	json_object_clear(outbox->to_resume);
	buckets = buckets_with_work(outbox);
	json_object_foreach(buckets, bucket, unused)
		outbox_job(outbox, bucket);
	json_decref(buckets);
}

/* ---- start and stop ---- */

struct s3_outbox *
s3_outbox_create(struct s3_pool *pool, struct s3_webhooks *hooks)
{
	struct s3_outbox *o = malloc(sizeof(*o));

	if (o == NULL)
		return NULL;
	*o = (struct s3_outbox){
		.pool = pool, .hooks = hooks, .in_hand = json_object(), .finished = json_object(), .to_resume = json_object()};
	o->postponed = json_object();
	pthread_mutex_init(&o->lock, NULL);
	if (o->in_hand == NULL || o->finished == NULL || o->to_resume == NULL || o->postponed == NULL) {
		s3_outbox_free(o);
		return NULL;
	}
	s3_webhooks_on_finish(hooks, finish_event, o);
	return o;
}

void
s3_outbox_free(struct s3_outbox *outbox)
{
	if (outbox == NULL)
		return;
	json_decref(outbox->in_hand);
	json_decref(outbox->finished);
	json_decref(outbox->to_resume);
	json_decref(outbox->postponed);
	pthread_mutex_destroy(&outbox->lock);
	free(outbox);
}
