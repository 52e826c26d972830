/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Building the allocator's DRAM index from the durable bytes, and checking one against the other. */
#define D_LOGFAC LOG_FAC_UMEM

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_heap.h"

#define COUNT_NR 1024U /**< chunks whose bitmaps are asked for together */

static bool
run_is_sound(const struct umem_chunk_df *df)
{
	uint32_t slot_nr;

	if (df->class_idx >= UMEM_CLASS_NR || df->chunk_nr == 0 || df->chunk_nr > 8)
		return false;
	slot_nr = heap_run_slot_nr(df->class_idx, df->chunk_nr);
	return slot_nr > 0 && slot_nr <= UMEM_CHUNK_BYTES / UMEM_ALIGN_BYTES && df->count <= slot_nr + 1;
}

/** Slots in use; -1: its bitmap cannot be read, or is damaged. */
static int
run_count(const struct umem_heap *h, uint32_t chunk)
{
	const uint64_t *bitmap = heap_run_bitmap(h, chunk);
	uint32_t        slot_nr = heap_run_slot_nr(h->tab[chunk].class_idx, h->tab[chunk].chunk_nr);
	uint32_t        bit_nr = heap_bitmap_bytes(slot_nr) * 8, nr = 0;

	if (bitmap == NULL)
		return -1;
	for (uint32_t slot = slot_nr; slot < bit_nr; slot++)
		if (!bit_get(bitmap, slot))
			return -1;
	for (uint32_t word = 0; word < bit_nr / 64; word++)
		nr += __builtin_popcountll(bitmap[word]);
	return (int)(nr - (bit_nr - slot_nr));
}

struct counting {
	struct umem_heap *h;
	uint32_t          chunk;
};

static void
counting_look(void *arg)
{
	const struct counting *c = arg;

	for (uint32_t chunk = c->chunk; chunk < MIN_OF(c->chunk + COUNT_NR, c->h->chunk_nr); chunk++)
		if (c->h->tab[chunk].kind == UMEM_CHUNK_RUN && c->h->tab[chunk].count == 0)
			(void)heap_run_bitmap(c->h, chunk);
}

/** The released format has no counts. They follow from what is durable, so they need no transaction. */
MAY_YIELD static int
count_runs(struct umem_heap *h)
{
	struct counting c = {.h = h};
	int             rc = 0, nr;

	for (uint32_t chunk = h->first_chunk; rc == 0 && chunk < h->chunk_nr; chunk++) {
		struct umem_chunk_df *df = &h->tab[chunk];

		if (df->kind != UMEM_CHUNK_RUN || df->count != 0 || !run_is_sound(df))
			continue;
		if (c.chunk == 0 || chunk >= c.chunk + COUNT_NR) {
			c.chunk = chunk;
			rc = umem_warm(h->u, counting_look, &c);
		}
		nr = rc != 0 ? -1 : run_count(h, chunk);
		df->count = nr + 1;
		ckpt_dirty(h->u->ckpt, umem_off(h->u, df), sizeof(*df));
	}
	return rc;
}

static bool
entry_is_sound(const struct umem_heap *h, uint32_t chunk)
{
	const struct umem_chunk_df *df = &h->tab[chunk];

	if (df->chunk_nr == 0 || df->chunk_nr > h->chunk_nr - chunk)
		return false;
	for (uint32_t i = 1; i < df->chunk_nr; i++)
		if (df[i].kind != UMEM_CHUNK_NONE)
			return false;
	if (df->kind == UMEM_CHUNK_TRAYS)
		return df->chunk_nr == 1 && df->class_idx <= UMEM_CHUNK_BYTES / UMEM_TRAY_BYTES && df->count > 0 &&
		       df->count <= HEAP_TRAY_CHUNK_GRANULES + 1;
	return df->kind == UMEM_CHUNK_LARGE || (heap_is_run(df) && run_is_sound(df) && df->count > 0);
}

static int
load_chunk(struct umem_heap *h, uint32_t chunk)
{
	const struct umem_chunk_df *df = &h->tab[chunk];

	if (!entry_is_sound(h, chunk)) {
		D_ERROR("heap chunk %u (kind %u, class %u, count %u, length %u) is damaged", chunk, df->kind, df->class_idx,
			df->count, df->chunk_nr);
		return -DER_DF_INVAL;
	}
	for (uint32_t i = 0; i < df->chunk_nr; i++)
		h->chunks[chunk + i].head = chunk;
	if (df->kind == UMEM_CHUNK_LARGE) {
		h->used_bytes += (uint64_t)df->chunk_nr * UMEM_CHUNK_BYTES;
	} else if (df->kind == UMEM_CHUNK_TRAYS) {
		tray_index(h, chunk, df->count - 1);
		h->used_bytes += (uint64_t)(df->count - 1) * UMEM_ALIGN_BYTES;
	} else {
		heap_run_index(h, chunk);
		h->used_bytes += (uint64_t)(df->count - 1) * heap_class_bytes[df->class_idx];
	}
	return 0;
}

static int
check_header(const struct umem_heap *h, const unsigned char uuid[16])
{
	const struct umem_heap_df *df = (const struct umem_heap_df *)h->base;

	if (df->magic != UMEM_HEAP_MAGIC || df->heap_bytes != h->bytes ||
	    memcmp(df->uuid, uuid, sizeof(df->uuid)) != 0 ||
	    h->tab[0].kind != UMEM_CHUNK_FIXED || h->tab[0].chunk_nr != h->first_chunk) {
		D_ERROR("heap " DF_UUID ": header damaged\n", DP_UUID(uuid));
		return -DER_DF_INVAL;
	}
	if (df->version != UMEM_HEAP_VERSION) {
		D_ERROR("heap " DF_UUID ": format %u, this program reads %u\n", DP_UUID(uuid),
			df->version, UMEM_HEAP_VERSION);
		return -DER_DF_INCOMPT;
	}
	return 0;
}

MAY_YIELD int
heap_load(struct umem_heap *h, const unsigned char uuid[16])
{
	const struct umem_heap_df *df    = (const struct umem_heap_df *)h->base;
	uint32_t                   chunk = h->first_chunk, span = 0;
	int                        rc    = check_header(h, uuid);

	if (rc == 0)
		rc = count_runs(h);
	while (rc == 0 && chunk < h->chunk_nr) {
		if (h->tab[chunk].kind == UMEM_CHUNK_NONE) {
			span++;
			chunk++;
			continue;
		}
		if (span > 0)
			heap_span_link(h, chunk - span, span);
		span = 0;
		rc   = load_chunk(h, chunk);
		chunk += h->tab[chunk].chunk_nr;
	}
	if (rc != 0)
		return rc;
	if (span > 0)
		heap_span_link(h, chunk - span, span);
	if (df->root_bytes != 0 && !heap_is_allocated(h, df->root_off)) {
		D_ERROR("heap " DF_UUID ": root object damaged\n", DP_UUID(uuid));
		return -DER_DF_INVAL;
	}
	return 0;
}

/* ---- checking ---- */

static int
check_run(const struct umem_heap *h, uint32_t chunk, uint64_t *used)
{
	const struct umem_chunk_df *df = &h->tab[chunk];
	const struct heap_chunk    *c = &h->chunks[chunk];
	int                         nr = run_count(h, chunk);

	if (nr < 0 || df->count != nr + 1 || c->free_nr != c->slot_nr - nr || (c->free_nr > 0) == d_list_empty(&c->link))
		return -DER_DF_INVAL;
	for (uint32_t word = 0; word < c->word; word++)
		if (heap_run_bitmap(h, chunk)[word] != UINT64_MAX)
			return -DER_DF_INVAL;
	*used += (uint64_t)nr * heap_class_bytes[df->class_idx];
	return 0;
}

/** One step of the walk; *@chunk moves on. */
static int
check_step(const struct umem_heap *h, uint32_t *chunk, uint64_t *used, uint64_t *free_nr)
{
	const struct umem_chunk_df *df  = &h->tab[*chunk];
	uint32_t                    at  = *chunk;
	uint32_t                    len = df->chunk_nr;
	int                         rc  = 0;

	if (df->kind == UMEM_CHUNK_NONE) {
		len = h->chunks[at].span_nr;
		*free_nr += len;
		if (len != 0 && at + len < h->chunk_nr && h->chunks[at + len].span_nr != 0)
			return -DER_DF_INVAL; /* invariant 2 */
		if (len != 0 && h->chunks[at + len - 1].span_nr != len)
			return -DER_DF_INVAL;
	} else if (df->kind == UMEM_CHUNK_LARGE) {
		*used += (uint64_t)len * UMEM_CHUNK_BYTES;
	} else if (df->kind == UMEM_CHUNK_TRAYS) {
		rc = tray_check(h, at, used);
	} else {
		rc = heap_is_run(df) ? check_run(h, at, used) : -DER_DF_INVAL;
	}
	if (rc != 0 || len == 0 || len > h->chunk_nr - at)
		return -DER_DF_INVAL;
	for (uint32_t i = 1; i < len; i++) {
		if (h->tab[at + i].kind != UMEM_CHUNK_NONE || (df->kind != UMEM_CHUNK_NONE && h->chunks[at + i].head != at))
			return -DER_DF_INVAL; /* invariant 1 */
	}
	*chunk = at + len;
	return 0;
}

int
heap_check(struct umem_heap *h)
{
	uint64_t used = 0, free_nr = 0;
	uint32_t chunk = h->first_chunk;

	while (chunk < h->chunk_nr) {
		uint32_t scope = umem_scope_begin(h->u);
		int      rc = check_step(h, &chunk, &used, &free_nr);

		umem_scope_end(h->u, scope);
		if (rc != 0) {
			D_ERROR("heap: allocator's state wrong at chunk %u\n", chunk);
			return -DER_DF_INVAL;
		}
	}
	if (used != h->used_bytes || free_nr != h->free_chunk_nr) {
		D_ERROR("heap: %lu bytes used, %lu chunks free, but the walk found %lu, %lu\n",
			h->used_bytes, h->free_chunk_nr, used, free_nr);
		return -DER_DF_INVAL;
	}
	return 0;
}
