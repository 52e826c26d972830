/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Metrics with one writer, and distributions.
 *
 * What a target counts is changed by its xstream alone, so a plain load, addition and store do: no locked instruction, no waiting,
 * a few ns. Readers in other processes see whole numbers, and consistent statistics by the same sequence number as others
 * (telemetry.c, invariant 2).
 *
 * A distribution lies in a second node, the first child of its gauge, from `desc` on:
 *
 *   | type D_TM_BUCKETS, links | name: empty | count[0] .. count[D_TM_BUCKET_NR - 1] |
 *
 * count[i] has the samples up to bounds[i] that are above bounds[i - 1]; the last one has all that are larger.
 */
#include "base/telemetry_tree.h"

#include <stddef.h>
#include <daos_errno.h>

static const uint64_t bounds[D_TM_BUCKET_NR - 1] = {
	1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10000, 20000, 50000,
	100000, 200000, 500000, 1000000, 2000000, 5000000, 10000000};

static_assert(offsetof(struct d_tm_node, desc) % sizeof(uint64_t) == 0, "counts are aligned");
static_assert(sizeof(struct d_tm_node) - offsetof(struct d_tm_node, desc) >= D_TM_BUCKET_NR * sizeof(uint64_t), "counts fit");

static _Atomic uint64_t *
counts_of(const struct d_tm_node *node)
{
	return (_Atomic uint64_t *)((char *)node + offsetof(struct d_tm_node, desc));
}

/** No other thread writes it. */
static void
own_add(_Atomic uint64_t *to, uint64_t n)
{
	atomic_store_explicit(to, atomic_load_explicit(to, memory_order_relaxed) + n, memory_order_relaxed);
}

static uint32_t
bucket_of(uint64_t sample)
{
	uint32_t low = 0, high = D_TM_BUCKET_NR - 1;

	while (low < high) {
		uint32_t mid = (low + high) / 2;

		if (sample <= bounds[mid])
			high = mid;
		else
			low = mid + 1;
	}
	return low;
}

void
d_tm_own_count(struct d_tm_node *node, uint64_t n)
{
	if (node == NULL)
		return;
	D_ASSERT(atomic_load_explicit(&node->type, memory_order_relaxed) == D_TM_COUNTER);
	own_add(&node->value, n);
}

void
d_tm_own_sample(struct d_tm_node *node, uint64_t sample)
{
	uint32_t seq;
	uint64_t n;

	if (node == NULL)
		return;
	D_ASSERT(atomic_load_explicit(&node->type, memory_order_relaxed) == D_TM_STATS_GAUGE);
	seq = atomic_load_explicit(&node->seq, memory_order_relaxed);
	atomic_store_explicit(&node->seq, seq + 1, memory_order_relaxed);
	atomic_thread_fence(memory_order_release);
	n = atomic_load_explicit(&node->sample_nr, memory_order_relaxed);
	if (n == 0 || sample < atomic_load_explicit(&node->min, memory_order_relaxed))
		atomic_store_explicit(&node->min, sample, memory_order_relaxed);
	if (n == 0 || sample > atomic_load_explicit(&node->max, memory_order_relaxed))
		atomic_store_explicit(&node->max, sample, memory_order_relaxed);
	atomic_store_explicit(&node->sample_nr, n + 1, memory_order_relaxed);
	own_add(&node->sum, sample);
	atomic_store_explicit(&node->sum_of_squares,
			      atomic_load_explicit(&node->sum_of_squares, memory_order_relaxed) + (double)sample * (double)sample,
			      memory_order_relaxed);
	atomic_store_explicit(&node->value, sample, memory_order_relaxed);
	if (node->buckets != 0)
		own_add(&counts_of(node + node->buckets)[bucket_of(sample)], 1);
	atomic_store_explicit(&node->seq, seq + 2, memory_order_release);
}

/* ---- readers ---- */

/** NULL: it has none. Nothing in the segment is trusted. */
static _Atomic uint64_t *
find_counts(struct d_tm *tm, const struct d_tm_node *node)
{
	uint32_t idx = atomic_load(&node->first);

	if (atomic_load(&node->type) != D_TM_STATS_GAUGE || idx == 0 || idx >= tm->node_max ||
	    atomic_load(&tm->nodes[idx].type) != D_TM_BUCKETS)
		return NULL;
	return counts_of(&tm->nodes[idx]);
}

bool
d_tm_read_buckets(struct d_tm *tm, const struct d_tm_node *node, uint64_t ret_counts[D_TM_BUCKET_NR])
{
	_Atomic uint64_t *counts = find_counts(tm, node);

	for (uint32_t i = 0; counts != NULL && i < D_TM_BUCKET_NR; i++)
		ret_counts[i] = atomic_load_explicit(&counts[i], memory_order_relaxed);
	return counts != NULL;
}

void
d_tm_zero_buckets(struct d_tm *tm, const struct d_tm_node *node, void (*zero)(_Atomic uint64_t *value))
{
	_Atomic uint64_t *counts = find_counts(tm, node);

	for (uint32_t i = 0; counts != NULL && i < D_TM_BUCKET_NR; i++)
		zero(&counts[i]);
}

uint64_t
d_tm_bucket_bound(uint32_t idx)
{
	return idx < D_TM_BUCKET_NR - 1 ? bounds[idx] : UINT64_MAX;
}

double
d_tm_percentile(const uint64_t counts[D_TM_BUCKET_NR], double percent)
{
	uint64_t total = 0, below = 0;
	double   wanted;

	for (uint32_t i = 0; i < D_TM_BUCKET_NR; i++)
		total += counts[i];
	wanted = total * percent / 100;
	for (uint32_t i = 0; i < D_TM_BUCKET_NR - 1; i++) {
		double from = i == 0 ? 0 : bounds[i - 1];

		if (counts[i] > 0 && below + counts[i] >= wanted)
			return from + (bounds[i] - from) * (wanted - below) / counts[i];
		below += counts[i];
	}
	return total == 0 ? 0 : bounds[D_TM_BUCKET_NR - 2];
}
