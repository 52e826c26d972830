/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_webhook.h"

#include <curl/curl.h>
#include <inttypes.h>
#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"
#include "s3/s3_policy.h"
#include "s3/s3_text.h"

#define QUEUE_MAX_BYTES (64u << 20)
#define TIMEOUT_S       30L
#define PAUSE_MIN_MS    100u
#define PAUSE_MAX_MS    10000u
#define NAME_SET        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."

struct webhook {
	const json_t       *buckets; /**< patterns of their names; NULL: all */
	CURL               *curl;
	struct curl_slist  *headers;
	struct plat_thread *thread;
	atomic_bool         stopping;
	pthread_mutex_t     lock;
	pthread_cond_t      changed;
	s3_message_finish_t finish;
	void               *finish_arg;
	/* Under the lock. The oldest message stays in the queue while it is sent. */
	d_list_t                 queue;
	size_t                   queue_bytes;
	bool                     overflowing; /**< that was logged, and the queue has not been empty since */
	struct s3_webhook_counts counts;
};

struct s3_webhooks {
	json_t        *config; /**< owns all names */
	size_t         nr;
	struct webhook all[];
};

/* ---- delivery ---- */

enum delivery { DELIVERED, REJECTED, FAILED };

static size_t
discard_response(char *data, size_t size, size_t nr, void *arg)
{
	return size * nr;
}

static int
abort_if_stopping(void *arg, curl_off_t down_total, curl_off_t down_now, curl_off_t up_total, curl_off_t up_now)
{
	return atomic_load(&((struct webhook *)arg)->stopping);
}

/** @param report  log a failure that will be retried */
static enum delivery
post_message(struct webhook *w, const char *text, bool report)
{
	long     status = 0;
	CURLcode rc = curl_easy_setopt(w->curl, CURLOPT_POSTFIELDS, text);

	if (rc == CURLE_OK)
		rc = curl_easy_perform(w->curl);
	if (rc == CURLE_OK)
		rc = curl_easy_getinfo(w->curl, CURLINFO_RESPONSE_CODE, &status);
	if (status / 100 == 2)
		return DELIVERED;
	if (status == 400 || status == 413 || status == 422) { /* it would block all later messages for ever */
		fprintf(stderr, "daos_s3: webhook %s rejected an event with status %ld, so it is dropped: %s\n", w->counts.name,
			status, text);
		return REJECTED;
	}
	if (report && rc != CURLE_OK)
		fprintf(stderr, "daos_s3: webhook %s: %s; retrying\n", w->counts.name, curl_easy_strerror(rc));
	else if (report)
		fprintf(stderr, "daos_s3: webhook %s responds with status %ld; retrying\n", w->counts.name, status);
	return FAILED;
}

/** With the lock. */
static void
remove_message(struct webhook *w, struct s3_message *m, bool delivered)
{
	d_list_del(&m->link);
	w->queue_bytes -= strlen(m->text);
	w->overflowing &= w->queue_bytes > 0;
	w->counts.queued_nr--;
	w->counts.delivered_nr += delivered;
	w->counts.dropped_nr += !delivered;
	if (m->number != 0)
		w->finish(w->finish_arg, m->bucket, m->number);
	free(m);
}

/** With the lock. */
static void
pause_delivery(struct webhook *w, unsigned ms)
{
	struct timespec until;
	uint64_t        ns;

	clock_gettime(CLOCK_MONOTONIC, &until);
	ns = (uint64_t)until.tv_nsec + ms * NSEC_PER_MSEC;
	until.tv_sec += (time_t)(ns / NSEC_PER_SEC);
	until.tv_nsec = (long)(ns % NSEC_PER_SEC);
	while (!atomic_load(&w->stopping) && pthread_cond_clockwait(&w->changed, &w->lock, CLOCK_MONOTONIC, &until) == 0)
		;
}

static void
delivery_thread(void *arg)
{
	struct webhook *w = arg;
	unsigned        pause_ms = 0; /* 0: the last attempt did not fail */

	pthread_mutex_lock(&w->lock);
	while (!atomic_load(&w->stopping)) {
		struct s3_message *m = d_list_first(&w->queue, struct s3_message, link);
		enum delivery   result;

		if (m == NULL) {
			pthread_cond_wait(&w->changed, &w->lock);
			continue;
		}
		pthread_mutex_unlock(&w->lock);
		result = post_message(w, m->text, pause_ms == 0);
		pthread_mutex_lock(&w->lock);
		if (result == FAILED) {
			pause_ms = MIN_OF(MAX_OF(2 * pause_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
			pause_delivery(w, pause_ms);
		} else {
			pause_ms = 0;
			remove_message(w, m, result == DELIVERED);
		}
	}
	pthread_mutex_unlock(&w->lock);
}

/* ---- what requests call ---- */

static struct webhook *
find_webhook(struct s3_webhooks *hooks, const char *name)
{
	for (size_t i = 0; hooks != NULL && i < hooks->nr; i++)
		if (strcmp(hooks->all[i].counts.name, name) == 0)
			return &hooks->all[i];
	return NULL;
}

bool
s3_webhooks_have(struct s3_webhooks *hooks, const char *name, const char *bucket)
{
	const struct webhook *w = find_webhook(hooks, name);
	json_t               *pattern;
	size_t                i;

	if (w == NULL || w->buckets == NULL)
		return w != NULL;
	json_array_foreach(w->buckets, i, pattern)
		if (s3_policy_like(json_string_value(pattern), bucket))
			return true;
	return false;
}

struct s3_message *
s3_message_create(const char *bucket, const char *webhook, const char *text)
{
	struct s3_message *m = malloc(sizeof(*m) + strlen(text) + strlen(bucket) + strlen(webhook) + 3);
	char              *end;

	if (m == NULL)
		return NULL;
	m->number = 0;
	m->bucket = end = stpcpy(m->text, text) + 1;
	m->webhook = end = stpcpy(end, bucket) + 1;
	memcpy(end, webhook, strlen(webhook) + 1);
	return m;
}

unsigned
s3_webhooks_used_percent(struct s3_webhooks *hooks, const char *name)
{
	struct webhook *w = find_webhook(hooks, name);
	unsigned        percent;

	pthread_mutex_lock(&w->lock);
	percent = (unsigned)(w->queue_bytes / (QUEUE_MAX_BYTES / 100));
	pthread_mutex_unlock(&w->lock);
	return percent;
}

bool
s3_webhooks_post(struct s3_webhooks *hooks, struct s3_message *m)
{
	struct webhook *w = find_webhook(hooks, m->webhook);
	bool            fits;

	D_ASSERT(w != NULL);
	pthread_mutex_lock(&w->lock);
	fits = w->queue_bytes + strlen(m->text) <= QUEUE_MAX_BYTES;
	if (fits) {
		d_list_add_tail(&m->link, &w->queue);
		w->queue_bytes += strlen(m->text);
		if (w->counts.queued_nr++ == 0)
			pthread_cond_signal(&w->changed);
	} else {
		if (!w->overflowing)
			fprintf(stderr, "daos_s3: webhook %s: its queue is full, so new events wait in the pool\n", m->webhook);
		w->overflowing = true;
		w->counts.dropped_nr += m->number == 0;
	}
	pthread_mutex_unlock(&w->lock);
	return fits;
}

bool
s3_webhooks_counts(struct s3_webhooks *hooks, size_t index, struct s3_webhook_counts *ret_counts)
{
	if (hooks == NULL || index >= hooks->nr)
		return false;
	pthread_mutex_lock(&hooks->all[index].lock);
	*ret_counts = hooks->all[index].counts;
	pthread_mutex_unlock(&hooks->all[index].lock);
	return true;
}

bool
s3_webhooks_are_idle(struct s3_webhooks *hooks)
{
	struct s3_webhook_counts counts;

	for (size_t i = 0; s3_webhooks_counts(hooks, i, &counts); i++)
		if (counts.queued_nr > 0)
			return false;
	return true;
}

/* ---- start and stop ---- */

static bool
add_request_header(struct webhook *w, const char *name, const char *value)
{
	struct s3_text     line = {0};
	struct curl_slist *headers;

	s3_text_fmt(&line, "%s%s", name, value);
	headers = line.failed ? NULL : curl_slist_append(w->headers, line.data);
	s3_text_fini(&line);
	if (headers != NULL)
		w->headers = headers;
	return headers != NULL;
}

static bool
prepare_requests(struct webhook *w, const char *url, const char *token)
{
	w->curl = curl_easy_init();
	if (w->curl == NULL || !add_request_header(w, "Content-Type: ", "application/json") ||
	    !add_request_header(w, "Expect:", "") || (token != NULL && !add_request_header(w, "Authorization: Bearer ", token)))
		return false;
	return curl_easy_setopt(w->curl, CURLOPT_URL, url) == CURLE_OK &&
	       curl_easy_setopt(w->curl, CURLOPT_HTTPHEADER, w->headers) == CURLE_OK &&
	       curl_easy_setopt(w->curl, CURLOPT_PROXY, "") == CURLE_OK &&
	       curl_easy_setopt(w->curl, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
	       curl_easy_setopt(w->curl, CURLOPT_TIMEOUT, TIMEOUT_S) == CURLE_OK &&
	       curl_easy_setopt(w->curl, CURLOPT_WRITEFUNCTION, discard_response) == CURLE_OK &&
	       curl_easy_setopt(w->curl, CURLOPT_XFERINFOFUNCTION, abort_if_stopping) == CURLE_OK &&
	       curl_easy_setopt(w->curl, CURLOPT_XFERINFODATA, w) == CURLE_OK &&
	       curl_easy_setopt(w->curl, CURLOPT_NOPROGRESS, 0L) == CURLE_OK;
}

static bool
is_http_url(const char *text)
{
	CURLU *url = curl_url();
	bool   good =
		url != NULL && s3_words_have("http://* https://*", text) && curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK;

	curl_url_cleanup(url);
	return good;
}

static bool
is_list_of_strings(const json_t *list)
{
	json_t *one;
	size_t  i;

	json_array_foreach(list, i, one)
		if (!json_is_string(one))
			return false;
	return json_is_array(list);
}

/** Returns NULL, or what is wrong. */
static const char *
start_webhook(struct webhook *w, const char *name, json_t *config)
{
	const char *url, *token = NULL;

	w->counts.name = name;
	pthread_mutex_init(&w->lock, NULL);
	pthread_cond_init(&w->changed, NULL);
	d_list_init(&w->queue);
	if (name[0] == '\0' || name[strspn(name, NAME_SET)] != '\0')
		return "a name has letters, digits and any of _-.";
	if (json_unpack(config, "{s:s, s?s, s?o !}", "url", &url, "token", &token, "buckets", &w->buckets) != 0)
		return "expected an object with \"url\", and optionally \"token\" and \"buckets\"";
	if (!is_http_url(url))
		return "\"url\" must be a URL that begins with http:// or https://";
	if (token != NULL && strpbrk(token, "\r\n") != NULL)
		return "\"token\" has a line break";
	if (w->buckets != NULL && !is_list_of_strings(w->buckets))
		return "\"buckets\" must be a list of names, which may have the wildcard *";
	if (!prepare_requests(w, url, token) || plat_thread_create("s3-webhook", delivery_thread, w, &w->thread) != 0)
		return "out of memory";
	return NULL;
}

bool
s3_webhooks_start(const char *path, struct s3_webhooks **ret_hooks, char *why, size_t why_bytes)
{
	json_error_t        err;
	json_t             *config = json_load_file(path, JSON_REJECT_DUPLICATES, &err), *one;
	struct s3_webhooks *hooks;
	const char         *name;

	if (!json_is_object(config)) {
		snprintf(why, why_bytes, "%s; expected {\"NAME\": {\"url\": \"https://...\"}}",
			 config == NULL ? err.text : "a list");
		json_decref(config);
		return false;
	}
	hooks = calloc(1, sizeof(*hooks) + json_object_size(config) * sizeof(hooks->all[0]));
	if (hooks == NULL || curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
		snprintf(why, why_bytes, "out of memory");
		json_decref(config);
		free(hooks);
		return false;
	}
	hooks->config = config;
	json_object_foreach(config, name, one) {
		const char *wrong = start_webhook(&hooks->all[hooks->nr++], name, one);

		if (wrong != NULL) {
			snprintf(why, why_bytes, "webhook \"%.100s\": %s", name, wrong);
			s3_webhooks_stop(hooks);
			return false;
		}
	}
	*ret_hooks = hooks;
	return true;
}

void
s3_webhooks_on_finish(struct s3_webhooks *hooks, s3_message_finish_t finish, void *arg)
{
	for (size_t i = 0; hooks != NULL && i < hooks->nr; i++) {
		hooks->all[i].finish = finish;
		hooks->all[i].finish_arg = arg;
	}
}

static void
stop_webhook(struct webhook *w)
{
	struct s3_message *m, *next;

	pthread_mutex_lock(&w->lock);
	atomic_store(&w->stopping, true);
	pthread_cond_signal(&w->changed);
	pthread_mutex_unlock(&w->lock);
	if (w->thread != NULL)
		plat_thread_join(w->thread);
	if (w->counts.queued_nr > 0)
		fprintf(stderr, "daos_s3: webhook %s: %" PRIu64 " event(s) were not delivered, and stay in the pool\n",
			w->counts.name, w->counts.queued_nr);
	d_list_for_each_safe(m, next, &w->queue, link)
		free(m);
	curl_easy_cleanup(w->curl);
	curl_slist_free_all(w->headers);
	pthread_cond_destroy(&w->changed);
	pthread_mutex_destroy(&w->lock);
}

void
s3_webhooks_stop(struct s3_webhooks *hooks)
{
	if (hooks == NULL)
		return;
	for (size_t i = 0; i < hooks->nr; i++)
		stop_webhook(&hooks->all[i]);
	json_decref(hooks->config);
	free(hooks);
	curl_global_cleanup();
}
