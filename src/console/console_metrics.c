/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "console/console_metrics.h"

#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "console/console_access.h"
#include "console/console_ops.h"
#include "control/common/ctl_metrics.h"
#include "platform/platform.h"

#define SAMPLE_NR 300
#define SPACE_MS  1900

/** Metrics that are shown, and what a sample calls them. */
static const struct {
	const char *name, *as;
	bool        is_latency;
} shown[] = {{"engine_pool_xferred_update", "written"},
	     {"engine_pool_xferred_fetch", "read"},
	     {"engine_pool_ops_update", "writes"},
	     {"engine_pool_ops_fetch", "reads"},
	     {"engine_pool_vos_space_nvme_used", "data_used"},
	     {"engine_pool_vos_space_nvme_total", "data_total"},
	     {"engine_pool_vos_space_scm_used", "meta_used"},
	     {"engine_pool_vos_space_scm_total", "meta_total"},
	     {"engine_pool_latency_update_seconds", "write_latency", true},
	     {"engine_pool_latency_fetch_seconds", "read_latency", true}};

/** Samples are {"t": ms, "pools": {uuid: {"written": bytes, .., "write_latency": [count up to each bound]}}}. */
struct con_samples {
	pthread_mutex_t lock;   /**< of what follows */
	pthread_mutex_t taking; /**< one thread asks the hosts */
	json_t         *bounds; /**< of latencies, in seconds; the last one is no limit */
	json_t         *ring[SAMPLE_NR];
	uint64_t        nr; /**< taken so far; the last one is in (nr - 1) % SAMPLE_NR */
	json_int_t      last_ms;
};

int
con_samples_open(struct console *con)
{
	con->samples = calloc(1, sizeof(*con->samples));
	if (con->samples == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&con->samples->lock, NULL);
	pthread_mutex_init(&con->samples->taking, NULL);
	return 0;
}

void
con_samples_close(struct console *con)
{
	if (con->samples == NULL)
		return;
	for (uint32_t i = 0; i < SAMPLE_NR; i++)
		json_decref(con->samples->ring[i]);
	json_decref(con->samples->bounds);
	pthread_mutex_destroy(&con->samples->lock);
	pthread_mutex_destroy(&con->samples->taking);
	free(con->samples);
	con->samples = NULL;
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

static int
take_sample(struct console *con, json_int_t now_ms, char error[CON_ERROR_BYTES])
{
	struct con_samples *all = con->samples;
	json_t             *request = json_pack("{s:[]}", "names"), *hosts, *host, *pools, *bounds;
	const char         *name;
	int                 rc;

	for (size_t i = 0; i < ARRAY_NR(shown); i++)
		json_array_append_new(json_object_get(request, "names"), json_string(shown[i].name));
	rc = con_call_hosts(con, "Joined", "host/metrics", request, &hosts, error);
	json_decref(request);
	if (rc != 0)
		return rc;
	pools = json_object();
	bounds = json_array();
	json_object_foreach(hosts, name, host)
		add_host(pools, host, bounds);
	json_decref(hosts);
	pthread_mutex_lock(&all->lock);
	json_decref(all->ring[all->nr % SAMPLE_NR]);
	all->ring[all->nr++ % SAMPLE_NR] = json_pack("{s:I, s:o}", "t", now_ms, "pools", pools);
	if (json_array_size(bounds) > 0) {
		json_decref(all->bounds);
		all->bounds = json_incref(bounds);
	}
	all->last_ms = now_ms;
	pthread_mutex_unlock(&all->lock);
	json_decref(bounds);
	return 0;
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
	return json_pack("{s:I, s:o}", "t", json_integer_value(json_object_get(sample, "t")), "pools", pools);
}

/** All that are younger than @since_ms. */
static json_t *
samples_since(struct con_samples *all, json_int_t since_ms, const json_t *seen)
{
	json_t *list = json_array(), *out;

	pthread_mutex_lock(&all->lock);
	for (uint64_t i = all->nr > SAMPLE_NR ? all->nr - SAMPLE_NR : 0; i < all->nr; i++) {
		const json_t *sample = all->ring[i % SAMPLE_NR];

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
	json_int_t          now_ms = (json_int_t)(plat_realtime_ns() / NSEC_PER_MSEC);
	json_t             *seen = NULL;
	int                 rc = r->session->admin ? 0 : con_access(r->con, r->session, &seen, r->error);

	if (rc != 0)
		return rc;
	pthread_mutex_lock(&all->taking);
	if (now_ms - all->last_ms >= SPACE_MS || now_ms < all->last_ms)
		rc = take_sample(r->con, now_ms, r->error);
	pthread_mutex_unlock(&all->taking);
	if (rc == 0)
		r->out = samples_since(all, strtoll(con_arg(r, "since"), NULL, 10), seen);
	json_decref(seen);
	return rc;
}
