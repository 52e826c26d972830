/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "compat/gurt/gurt_tm.h"

#include <stdio.h>
#include <stdlib.h>
#include "base/telemetry.h"

static_assert(GURT_TM_BUCKET_NR == D_TM_BUCKET_NR, "the same buckets");

struct gurt_tm {
	struct d_tm *tm;
	char         name[300]; /* The name of the engine's shared memory. */
};

struct gurt_tm *
gurt_tm_attach(uint32_t engine_idx)
{
	struct gurt_tm *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return NULL;
	if (d_tm_engine_find(engine_idx, t->name, sizeof(t->name)) == 1 && d_tm_open(t->name, &t->tm) == 0)
		return t;
	free(t);
	return NULL;
}

void
gurt_tm_detach(struct gurt_tm *t)
{
	d_tm_close(t->tm);
	free(t);
}

struct walk {
	int (*fn)(const struct gurt_tm_found *found, void *arg);
	void *arg;
};

static int
visit_one(const struct d_tm_visit *visit, void *arg)
{
	struct walk         *walk = arg;
	struct gurt_tm_found found = {.path = visit->path,
				      .name = visit->name,
				      .desc = visit->desc,
				      .units = visit->units,
				      .type = (int)visit->type,
				      .depth = visit->depth,
				      .source = visit->node};

	return walk->fn(&found, walk->arg);
}

int
gurt_tm_walk(struct gurt_tm *t, int (*fn)(const struct gurt_tm_found *found, void *arg), void *arg)
{
	struct walk walk = {fn, arg};

	return d_tm_foreach(t->tm, "", D_TM_ALL | D_TM_DIRECTORY, visit_one, &walk);
}

void
gurt_tm_read(const void *source, struct gurt_tm_sample *ret_sample)
{
	struct d_tm_value v;

	d_tm_read(source, &v);
	*ret_sample = (struct gurt_tm_sample){.type = (int)v.type,
					      .value = v.value,
					      .sample_nr = v.sample_nr,
					      .min = v.min,
					      .max = v.max,
					      .sum = v.sum,
					      .mean = v.mean,
					      .std_dev = v.std_dev};
}

int
gurt_tm_reset(struct gurt_tm *t, const char *path)
{
	return d_tm_reset(t->name, path);
}

bool
gurt_tm_buckets(struct gurt_tm *t, const void *source, uint64_t ret_counts[GURT_TM_BUCKET_NR])
{
	return d_tm_read_buckets(t->tm, source, ret_counts);
}

uint64_t
gurt_tm_bucket_bound(uint32_t idx)
{
	return d_tm_bucket_bound(idx);
}
