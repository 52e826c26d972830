/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "console/console_metrics.h"

#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "console/console_access.h"
#include "console/console_ops.h"
#include "control/common/ctl_http.h"
#include "control/common/ctl_metrics.h"
#include "platform/platform.h"

#define SAMPLE_NR 300
#define SPACE_MS  1900
#define DAY_SPACE_MS 300000
#define SAMPLER_S    30
#define QUERY_S      2

/** Metrics that are shown, and what a sample calls them. */
static const struct {
	const char *name, *as;
	bool        is_latency;
} shown[] = {{"engine_pool_xferred_update", "written"},
	     {"engine_pool_xferred_fetch", "read"},
	     {"engine_pool_ops_update", "writes"},
	     {"engine_pool_ops_fetch", "reads"},
	     {"engine_pool_latency_update_seconds", "write_latency", true},
	     {"engine_pool_latency_fetch_seconds", "read_latency", true}};

/** Samples are {"t": ms, "hosts": that responded, "pools": {uuid: {"written": bytes, .., "write_latency": [counts]}}}. */
struct sample_ring {
	json_t    *samples[SAMPLE_NR];
	uint64_t   nr; /**< taken so far; the last one is in (nr - 1) % SAMPLE_NR */
	json_int_t last_ms;
};

struct con_samples {
	pthread_mutex_t     taking; /**< one thread asks the hosts */
	struct plat_thread *sampler;
	sem_t               stop;
	pthread_mutex_t     lock;   /**< of what follows */
	json_t             *bounds; /**< of latencies, in seconds; the last one is no limit */
	struct sample_ring  recent, day;
};

static bool
ring_is_due(const struct sample_ring *ring, json_int_t now_ms, json_int_t interval_ms)
{
	return now_ms - ring->last_ms >= interval_ms || now_ms < ring->last_ms;
}

static void
ring_add(struct sample_ring *ring, json_int_t now_ms, json_t *pools, int host_nr)
{
	json_decref(ring->samples[ring->nr % SAMPLE_NR]);
	ring->samples[ring->nr++ % SAMPLE_NR] = json_pack("{s:I, s:O, s:i}", "t", now_ms, "pools", pools, "hosts", host_nr);
	ring->last_ms = now_ms;
}

/* ---- one sample ---- */

/** Entry @i of an array of sums grows by @count. */
static void
add_at(json_t *sums, size_t i, json_int_t count)
{
	while (json_array_size(sums) <= i)
		json_array_append_new(sums, json_integer(0));
	json_integer_set(json_array_get(sums, i), json_integer_value(json_array_get(sums, i)) + count);
}

/** @bounds: filled in by the first one. */
static void
add_latency(json_t *pool, const char *as, const json_t *metric, json_t *bounds)
{
	json_t *buckets = json_object_get(metric, "buckets"), *bucket, *sums = json_object_get(pool, as);
	bool    first = json_array_size(bounds) == 0;
	size_t  i;

	if (sums == NULL) {
		json_object_set_new(pool, as, json_array());
		sums = json_object_get(pool, as);
	}
	json_array_foreach(buckets, i, bucket) {
		add_at(sums, i, json_integer_value(json_object_get(bucket, "cumulative_count")));
		if (first)
			json_array_append(bounds, json_object_get(bucket, "upper_bound"));
	}
}

static void
add_value(json_t *pool, const char *as, const json_t *metric)
{
	double sum = json_number_value(json_object_get(pool, as)) + json_number_value(json_object_get(metric, "value"));

	json_object_set_new(pool, as, json_real(sum));
}

static void
add_set(json_t *pools, const json_t *set, json_t *bounds)
{
	const char *name = json_string_value(json_object_get(set, "name"));
	json_t     *metric;
	size_t      i = 0, k;

	while (i < ARRAY_NR(shown) && strcmp(shown[i].name, name) != 0)
		i++;
	if (i == ARRAY_NR(shown))
		return;
	json_array_foreach(json_object_get(set, "metrics"), k, metric) {
		const char *uuid = json_string_value(json_object_get(json_object_get(metric, "labels"), "pool"));

		if (uuid == NULL)
			continue;
		if (json_object_get(pools, uuid) == NULL)
			json_object_set_new(pools, uuid, json_object());
		if (shown[i].is_latency)
			add_latency(json_object_get(pools, uuid), shown[i].as, metric, bounds);
		else
			add_value(json_object_get(pools, uuid), shown[i].as, metric);
	}
}

/** Adds what a host says. One that does not answer has nothing to add. */
static void
add_host(json_t *pools, const json_t *answer, json_t *bounds)
{
	const char *text = json_string_value(json_object_get(answer, "text"));
	char        error[256];
	json_t     *sets, *set;
	size_t      i;

	if (text == NULL || ctl_metrics_parse(text, &sets, error, sizeof(error)) != 0)
		return;
	json_array_foreach(sets, i, set)
		add_set(pools, set, bounds);
	json_decref(sets);
}

/** The space has the same source as the tables of the pages. The metrics of engines also count targets that are out of service. */
static void
add_space(struct console *con, json_t *pools)
{
	static const char *const names[][2] = {{"meta_used", "meta_total"}, {"data_used", "data_total"}};
	json_t                  *request = json_pack("{s:i}", "timeout_s", QUERY_S), *list = NULL, *listed;
	char                     error[CON_ERROR_BYTES];
	size_t                   i;

	(void)!con_call(con, "pool/list", request, &list, error);
	json_array_foreach(json_object_get(list, "pools"), i, listed) {
		const char   *uuid = json_string_value(json_object_get(listed, "uuid"));
		const json_t *usage = json_object_get(listed, "usage");

		if (json_object_get(pools, uuid) == NULL)
			json_object_set_new(pools, uuid, json_object());
		for (size_t k = 0; k < MIN_OF(json_array_size(usage), ARRAY_NR(names)); k++) {
			double size = json_number_value(json_object_get(json_array_get(usage, k), "size"));
			double left = json_number_value(json_object_get(json_array_get(usage, k), "free"));

			json_object_update_new(json_object_get(pools, uuid),
					       json_pack("{s:f, s:f}", names[k][0], size - left, names[k][1], size));
		}
	}
	json_decref(list);
	json_decref(request);
}

static int
take_sample(struct console *con, json_int_t now_ms, char error[CON_ERROR_BYTES])
{
	struct con_samples *all = con->samples;
	json_t             *request = json_pack("{s:[]}", "names"), *hosts, *host, *pools, *bounds;
	const char         *name;
	int                 host_nr = 0, rc;

	for (size_t i = 0; i < ARRAY_NR(shown); i++)
		json_array_append_new(json_object_get(request, "names"), json_string(shown[i].name));
	rc = con_call_hosts(con, "Joined", "host/metrics", request, &hosts, error);
	json_decref(request);
	if (rc != 0)
		return rc;
	pools = json_object();
	bounds = json_array();
	json_object_foreach(hosts, name, host) {
		add_host(pools, host, bounds);
		host_nr += json_object_get(host, "text") != NULL;
	}
	json_decref(hosts);
	add_space(con, pools);
	pthread_mutex_lock(&all->lock);
	ring_add(&all->recent, now_ms, pools, host_nr);
	if (ring_is_due(&all->day, now_ms, DAY_SPACE_MS))
		ring_add(&all->day, now_ms, pools, host_nr);
	json_decref(pools);
	if (json_array_size(bounds) > 0) {
		json_decref(all->bounds);
		all->bounds = json_incref(bounds);
	}
	pthread_mutex_unlock(&all->lock);
	json_decref(bounds);
	return 0;
}

static int
sample_if_due(struct console *con, char error[CON_ERROR_BYTES])
{
	json_int_t now_ms;
	int        rc = 0;

	pthread_mutex_lock(&con->samples->taking);
	now_ms = (json_int_t)(plat_realtime_ns() / NSEC_PER_MSEC);
	if (ring_is_due(&con->samples->recent, now_ms, SPACE_MS))
		rc = take_sample(con, now_ms, error);
	pthread_mutex_unlock(&con->samples->taking);
	return rc;
}

/* ---- the sampler ---- */

/** A sample that fails leaves a gap in the charts. */
static void
run_sampler(void *arg)
{
	struct console *con = arg;
	struct timespec next = {0};
	char            error[CON_ERROR_BYTES];

	do {
		(void)sample_if_due(con, error);
		next.tv_sec = (time_t)(plat_realtime_ns() / NSEC_PER_SEC) + SAMPLER_S;
	} while (sem_timedwait(&con->samples->stop, &next) != 0);
}

int
con_samples_open(struct console *con)
{
	con->samples = calloc(1, sizeof(*con->samples));
	if (con->samples == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&con->samples->lock, NULL);
	pthread_mutex_init(&con->samples->taking, NULL);
	sem_init(&con->samples->stop, 0, 0);
	return plat_thread_create("sampler", run_sampler, con, &con->samples->sampler);
}

void
con_samples_close(struct console *con)
{
	struct con_samples *all = con->samples;

	if (all == NULL)
		return;
	ctl_http_end_soon();
	sem_post(&all->stop);
	if (all->sampler != NULL)
		plat_thread_join(all->sampler);
	for (uint32_t i = 0; i < SAMPLE_NR; i++) {
		json_decref(all->recent.samples[i]);
		json_decref(all->day.samples[i]);
	}
	json_decref(all->bounds);
	sem_destroy(&all->stop);
	pthread_mutex_destroy(&all->lock);
	pthread_mutex_destroy(&all->taking);
	free(all);
	con->samples = NULL;
}

/* ---- the operation ---- */

/** A copy with the pools that somebody may see. */
static json_t *
sample_for(const json_t *sample, const json_t *seen)
{
	json_t     *pools = json_object(), *pool;
	const char *uuid;

	json_object_foreach(json_object_get(sample, "pools"), uuid, pool)
		if (seen == NULL || json_object_get(seen, uuid) != NULL)
			json_object_set_new(pools, uuid, json_deep_copy(pool));
	return json_pack("{s:O, s:O, s:o}", "t", json_object_get(sample, "t"), "hosts", json_object_get(sample, "hosts"), "pools",
			 pools);
}

/** All that are younger than @since_ms. */
static json_t *
samples_since(struct con_samples *all, const struct sample_ring *ring, json_int_t since_ms, const json_t *seen)
{
	json_t *list = json_array(), *out;

	pthread_mutex_lock(&all->lock);
	for (uint64_t i = ring->nr > SAMPLE_NR ? ring->nr - SAMPLE_NR : 0; i < ring->nr; i++) {
		const json_t *sample = ring->samples[i % SAMPLE_NR];

		if (json_integer_value(json_object_get(sample, "t")) > since_ms)
			json_array_append_new(list, sample_for(sample, seen));
	}
	out = json_pack("{s:o, s:o}", "samples", list, "bounds", all->bounds != NULL ? json_copy(all->bounds) : json_array());
	pthread_mutex_unlock(&all->lock);
	return out;
}

int
con_run_metrics(struct con_req *r)
{
	struct con_samples *all = r->con->samples;
	json_t             *seen = NULL;
	int                 rc = r->session->admin ? 0 : con_access(r->con, r->session, &seen, r->error);

	if (rc != 0)
		return rc;
	rc = sample_if_due(r->con, r->error);
	if (rc == 0)
		r->out = samples_since(all, strcmp(con_arg(r, "range"), "day") == 0 ? &all->day : &all->recent,
				       strtoll(con_arg(r, "since"), NULL, 10), seen);
	json_decref(seen);
	return rc;
}
