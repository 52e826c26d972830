/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The bridge between src/base, which reads an engine's metrics, and <gurt/telemetry_consumer.h>. Both define types of the same
 * names.
 */
#pragma once

#include <stdint.h>

struct gurt_tm;

/** A node that a walk has found. Its strings are valid only during the callback. Both sides use the same numbers for types. */
struct gurt_tm_found {
	const char *path, *name, *desc, *units;
	int         type;
	unsigned    depth;
	const void *source; /**< The argument for gurt_tm_read(). */
};

struct gurt_tm_sample {
	int      type; /**< The node's current type. */
	uint64_t value, sample_nr, min, max, sum;
	double   mean, std_dev;
};

/** Attaches to the metrics of engine @engine_idx on this host. Returns NULL if they cannot be read. */
struct gurt_tm *gurt_tm_attach(uint32_t engine_idx);
void            gurt_tm_detach(struct gurt_tm *tm);
/** Calls @fn for each node, parents first. It stops at the first result that is not 0, and returns that result. */
int  gurt_tm_walk(struct gurt_tm *tm, int (*fn)(const struct gurt_tm_found *found, void *arg), void *arg);
void gurt_tm_read(const void *source, struct gurt_tm_sample *ret_sample);
int  gurt_tm_reset(struct gurt_tm *tm, const char *path);

#define GURT_TM_BUCKET_NR 23
/** Reads the buckets of a metric. Returns false if it has none. */
bool gurt_tm_buckets(struct gurt_tm *tm, const void *source, uint64_t ret_counts[GURT_TM_BUCKET_NR]);
/** Returns the largest sample that bucket @idx counts. */
uint64_t gurt_tm_bucket_bound(uint32_t idx);
