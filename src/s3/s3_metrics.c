/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_metrics.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "control/common/ctl_admission.h"
#include "s3/s3_read_cache.h"
#include "s3/s3_webhook.h"

#define OP_MAX     251 /* more than the tables of operations have rows */
#define STATUS_MAX 24  /* more than there are statuses with which the gateway replies */

static const uint64_t bounds_us[] = {250,    500,    1000,    2500,    5000,     10000,   25000,
				     100000, 250000, 1000000, 2500000, 10000000, 60000000};

struct op_counts {
	const struct s3_op *op;
	uint64_t            nr, took_ns, received_bytes, sent_bytes;
	uint64_t            by_time[ARRAY_NR(bounds_us) + 1];
	struct {
		unsigned status;
		uint64_t nr;
	} by_status[STATUS_MAX];
};

struct s3_metrics {
	pthread_mutex_t  lock;
	struct op_counts ops[OP_MAX]; /**< a hash table; a row whose @nr is 0 is free */
};

struct s3_metrics *
s3_metrics_create(void)
{
	struct s3_metrics *m = calloc(1, sizeof(*m));

	if (m != NULL)
		pthread_mutex_init(&m->lock, NULL);
	return m;
}

void
s3_metrics_destroy(struct s3_metrics *m)
{
	if (m != NULL)
		pthread_mutex_destroy(&m->lock);
	free(m);
}

static struct op_counts *
counts_of(struct s3_metrics *m, const struct s3_op *op)
{
	size_t at = (uintptr_t)op / sizeof(*op) % OP_MAX;

	for (size_t tries = 1; m->ops[at].nr > 0 && m->ops[at].op != op; tries++) {
		D_ASSERT(tries < OP_MAX);
		at = (at + 1) % OP_MAX;
	}
	m->ops[at].op = op;
	return &m->ops[at];
}

void
s3_metrics_add(struct s3_metrics *m, const struct s3_op *op, const struct s3_outcome *outcome)
{
	struct op_counts *c;
	size_t            bound = 0, row = 0;

	while (bound < ARRAY_NR(bounds_us) && outcome->took_ns > bounds_us[bound] * 1000)
		bound++;
	pthread_mutex_lock(&m->lock);
	c = counts_of(m, op);
	c->nr++;
	c->took_ns += outcome->took_ns;
	c->received_bytes += outcome->received_bytes;
	c->sent_bytes += outcome->sent_bytes;
	c->by_time[bound]++;
	while (row < STATUS_MAX - 1 && c->by_status[row].nr > 0 && c->by_status[row].status != outcome->status)
		row++;
	c->by_status[row].status = outcome->status;
	c->by_status[row].nr++;
	pthread_mutex_unlock(&m->lock);
}

/* ---- the text ---- */

static void
write_head(struct s3_text *out, const char *name, const char *type, const char *help)
{
	s3_text_fmt(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void
write_statuses(struct s3_text *out, const char *name, const char *labels, const struct op_counts *c)
{
	for (size_t i = 0; i < STATUS_MAX && c->by_status[i].nr > 0; i++)
		s3_text_fmt(out, "%s{%s,status=\"%u\"} %" PRIu64 "\n", name, labels, c->by_status[i].status, c->by_status[i].nr);
}

static void
write_times(struct s3_text *out, const char *name, const char *labels, const struct op_counts *c)
{
	uint64_t nr = 0;

	for (size_t i = 0; i < ARRAY_NR(bounds_us); i++) {
		nr += c->by_time[i];
		s3_text_fmt(out, "%s_bucket{%s,le=\"%g\"} %" PRIu64 "\n", name, labels, (double)bounds_us[i] / 1e6, nr);
	}
	s3_text_fmt(out, "%s_bucket{%s,le=\"+Inf\"} %" PRIu64 "\n", name, labels, c->nr);
	s3_text_fmt(out, "%s_sum{%s} %.6f\n%s_count{%s} %" PRIu64 "\n", name, labels, (double)c->took_ns / 1e9, name, labels,
		    c->nr);
}

static void
write_received(struct s3_text *out, const char *name, const char *labels, const struct op_counts *c)
{
	s3_text_fmt(out, "%s{%s} %" PRIu64 "\n", name, labels, c->received_bytes);
}

static void
write_sent(struct s3_text *out, const char *name, const char *labels, const struct op_counts *c)
{
	s3_text_fmt(out, "%s{%s} %" PRIu64 "\n", name, labels, c->sent_bytes);
}

static const struct op_family {
	const char *name, *type, *help;
	void (*write)(struct s3_text *out, const char *name, const char *labels, const struct op_counts *c);
} op_families[] = {
	{"daos_s3_requests_total", "counter", "Requests that have ended.", write_statuses},
	{"daos_s3_request_duration_seconds", "histogram", "Time from the headers to the end of the response.", write_times},
	{"daos_s3_received_bytes_total", "counter", "Bytes in the bodies of requests.", write_received},
	{"daos_s3_sent_bytes_total", "counter", "Bytes in the bodies of completed responses.", write_sent},
};

static void
write_op_family(struct s3_text *out, const struct op_family *family, const struct op_counts *ops)
{
	static const char *const levels[] = {[S3_SERVICE] = "service", [S3_BUCKET] = "bucket", [S3_OBJECT] = "object"};

	write_head(out, family->name, family->type, family->help);
	for (const struct op_counts *c = ops; c < ops + OP_MAX; c++) {
		char labels[128] = "method=\"other\",resource=\"other\"";

		if (c->op != NULL)
			snprintf(labels, sizeof(labels), "method=\"%s\",resource=\"%s%s%s\"", c->op->method, levels[c->op->level],
				 c->op->arg == NULL ? "" : "?", c->op->arg == NULL ? "" : c->op->arg);
		if (c->nr > 0)
			family->write(out, family->name, labels, c);
	}
}

static void
write_gauge(struct s3_text *out, const char *name, const char *help, uint64_t value)
{
	write_head(out, name, "gauge", help);
	s3_text_fmt(out, "%s %" PRIu64 "\n", name, value);
}

static uint64_t
resident_bytes(void)
{
	char  text[128] = "", *rest;
	FILE *f = fopen("/proc/self/statm", "re");

	if (f == NULL)
		return 0;
	if (fgets(text, sizeof(text), f) == NULL)
		text[0] = '\0';
	(void)fclose(f);
	(void)strtoull(text, &rest, 10); /* the first number is the virtual size */
	return strtoull(rest, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
}

static void
write_webhooks(struct s3_text *out, struct s3_webhooks *hooks)
{
	struct s3_webhook_counts c;

	write_head(out, "daos_s3_events_total", "counter", "Events that have left the queue of a webhook.");
	for (size_t i = 0; s3_webhooks_counts(hooks, i, &c); i++)
		s3_text_fmt(out,
			    "daos_s3_events_total{webhook=\"%s\",result=\"delivered\"} %" PRIu64 "\n"
			    "daos_s3_events_total{webhook=\"%s\",result=\"dropped\"} %" PRIu64 "\n",
			    c.name, c.delivered_nr, c.name, c.dropped_nr);
	write_head(out, "daos_s3_events_queued", "gauge", "Events that wait for their webhook.");
	for (size_t i = 0; s3_webhooks_counts(hooks, i, &c); i++)
		s3_text_fmt(out, "daos_s3_events_queued{webhook=\"%s\"} %" PRIu64 "\n", c.name, c.queued_nr);
}

static void
write_read_cache(struct s3_text *out, struct s3_read_cache_use use)
{
	write_gauge(out, "daos_s3_read_cache_bytes", "The memory that the read cache uses.", use.bytes);
	s3_text_str(out, "# HELP daos_s3_read_cache_lookups_total Lookups in the read cache.\n"
			 "# TYPE daos_s3_read_cache_lookups_total counter\n");
	s3_text_fmt(out, "daos_s3_read_cache_lookups_total{result=\"hit\"} %" PRIu64 "\n", use.hit_nr);
	s3_text_fmt(out, "daos_s3_read_cache_lookups_total{result=\"miss\"} %" PRIu64 "\n", use.miss_nr);
}

void
s3_metrics_write(struct s3_gateway *gw, struct s3_text *out)
{
	struct ctl_admission_use use = ctl_admission_use(gw->admission);

	pthread_mutex_lock(&gw->metrics->lock);
	for (size_t i = 0; i < ARRAY_NR(op_families); i++)
		write_op_family(out, &op_families[i], gw->metrics->ops);
	pthread_mutex_unlock(&gw->metrics->lock);
	write_gauge(out, "daos_s3_connections", "Open connections.", use.anonymous_nr + use.authenticated_nr);
	write_gauge(out, "daos_s3_connections_max", "The limit on connections.", use.connection_max);
	write_gauge(out, "daos_s3_requests_in_flight", "Requests that have begun and not ended.", atomic_load(&gw->request_nr));
	write_gauge(out, "daos_s3_requests_waiting", "Requests that wait because of --max-requests.",
		    s3_load_waiting_nr(&gw->load));
	write_gauge(out, "process_resident_memory_bytes", "Resident memory size in bytes.", resident_bytes());
	write_read_cache(out, s3_read_cache_use(gw->read_cache));
	write_webhooks(out, gw->webhooks);
}
