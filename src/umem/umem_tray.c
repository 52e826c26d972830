/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Small allocations, of whatever size, lie side by side in the order they are made: so the records of a key and its value are read
 * with one page. A chunk of them is cut into trays of 4 KiB, each with its own bitmaps of granules (struct umem_tray_df).
 *
 * The index knows of a chunk how many granules are free, and a bound on its longest hole, which it learns by not finding one. A
 * chunk is filled tray by tray; then it is filed by that bound. While the heap has chunks to spare, only those that are a quarter
 * empty are filled again, so that what belongs together stays so; afterwards every hole is used.
 *
 * Invariants, checked by tray_check_invariants():
 *  1. No allocation crosses the end of its tray. Its first granule is marked in `first`. All of its granules are marked in `used`,
 *     and so are those of the tray's header.
 *  2. free_nr of a chunk counts the free granules of the trays in use, and all granules of the other trays.
 * tray_check() verifies the stored bitmaps. tests/unit/umem/test_heap.c compares the heap with a model.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include <string.h>
#include "base/invariants.h"
#include "base/log.h"
#include "umem/umem_heap.h"
#include "umem/umem_page.h"

#define GRANULES     (UMEM_TRAY_BYTES / UMEM_ALIGN_BYTES)
#define HDR_GRANULES ((uint32_t)sizeof(struct umem_tray_df) / UMEM_ALIGN_BYTES)
#define TRAYS        (UMEM_CHUNK_BYTES / UMEM_TRAY_BYTES)
#define ROOMY_NR     (HEAP_TRAY_CHUNK_GRANULES / 4)
#define FULL_NR      (HEAP_TRAY_CHUNK_GRANULES / 32) /**< with less it is not filed at all */
#define SPARE_PARTS  8U                              /**< the heap has chunks to spare while one part of them in so many is free */
#define TRY_MAX      2U                              /**< chunks searched in vain before a new one is taken */
static_assert(HEAP_TRAY_CHUNK_GRANULES == TRAYS * (GRANULES - HDR_GRANULES), "what a chunk holds");

static uint64_t
tray_off(uint32_t chunk, uint32_t idx)
{
	return (uint64_t)chunk * UMEM_CHUNK_BYTES + (uint64_t)idx * UMEM_TRAY_BYTES;
}

/** NULL: it cannot be read. */
static struct umem_tray_df *
tray_at(const struct umem_heap *h, uint64_t off)
{
	off = align_down(off, UMEM_TRAY_BYTES);
	return pages_have(h->u->pages, off, sizeof(struct umem_tray_df)) ? (struct umem_tray_df *)(h->base + off) : NULL;
}

/* ---- granules ---- */

/** The first of @nr free ones in a row; 0: none. */
static uint32_t
hole_find(const struct umem_tray_df *tray, uint32_t nr)
{
	for (uint32_t word = 0; word < GRANULES / 64; word++) {
		uint64_t next = word + 1 < GRANULES / 64 ? tray->used[word + 1] : UINT64_MAX;

		for (uint64_t free = ~tray->used[word]; free != 0; free &= free + (free & -free)) { /* hole by hole */
			uint32_t at = __builtin_ctzll(free);

			if (((tray->used[word] >> at | next << 1 << (63 - at)) & ((1ULL << nr) - 1)) == 0)
				return word * 64 + at;
		}
	}
	return 0;
}

static void
granules_flip(struct umem_tray_df *tray, uint32_t at, uint32_t nr)
{
	uint64_t mask = (1ULL << nr) - 1;

	tray->first[at / 64] ^= 1ULL << (at % 64);
	tray->used[at / 64] ^= mask << (at % 64);
	if (at % 64 + nr > 64)
		tray->used[at / 64 + 1] ^= mask >> (64 - at % 64);
}

static uint32_t
granules_of(const struct umem_tray_df *tray, uint32_t at)
{
	uint32_t end = at + 1;

	while (end < GRANULES && bit_get(tray->used, end) && !bit_get(tray->first, end))
		end++;
	return end - at;
}

/* ---- the index ---- */

/** It is going to be searched from its first tray on. @hole_nr: none is longer. */
static void
chunk_file(struct umem_heap *h, struct heap_chunk *c, uint32_t hole_nr)
{
	d_list_del(&c->link);
	c->word = 0;
	c->passed_nr = 0;
	c->is_roomy = hole_nr == HEAP_TRAY_ALLOC_GRANULES && c->free_nr >= ROOMY_NR;
	if (c->is_roomy)
		d_list_add_tail(&c->link, &h->roomy);
	else if (hole_nr > 0 && c->free_nr >= FULL_NR)
		d_list_add_tail(&c->link, &h->tight[hole_nr - 1]);
}

void
tray_index(struct umem_heap *h, uint32_t chunk, uint32_t used_nr)
{
	struct heap_chunk *c = &h->chunks[chunk];

	D_ASSERT(used_nr <= HEAP_TRAY_CHUNK_GRANULES);
	c->free_nr = HEAP_TRAY_CHUNK_GRANULES - used_nr;
	d_list_init(&c->link);
	chunk_file(h, c, HEAP_TRAY_ALLOC_GRANULES);
}

void
tray_gained(struct umem_heap *h, uint32_t chunk, uint32_t nr)
{
	struct heap_chunk *c = &h->chunks[chunk];

	c->free_nr += nr;
	h->used_bytes -= (uint64_t)nr * UMEM_ALIGN_BYTES;
	if (c->is_roomy)
		c->passed_nr = HEAP_TRAY_ALLOC_GRANULES + 1; /* it keeps its turn, and has another */
	else
		chunk_file(h, c, HEAP_TRAY_ALLOC_GRANULES);
}

/** NULL: a new one is better, or there is none. */
static struct heap_chunk *
chunk_choose(struct umem_heap *h, uint32_t nr, uint32_t try_nr)
{
	bool scarce = h->free_chunk_nr < h->chunk_nr / SPARE_PARTS;
	bool can_grow = h->free_chunk_nr > h->spare_chunk_nr;

	for (uint32_t i = nr - 1; (!can_grow || (scarce && try_nr < TRY_MAX)) && i < HEAP_TRAY_ALLOC_GRANULES; i++)
		if (!d_list_empty(&h->tight[i]))
			return d_list_first(&h->tight[i], struct heap_chunk, link);
	if (can_grow && try_nr >= 2 * TRY_MAX)
		return NULL;
	return d_list_first(&h->roomy, struct heap_chunk, link);
}

/* ---- allocation ---- */

static int
chunk_create(struct umem_heap *h, struct heap_op *op, struct heap_chunk **ret_chunk)
{
	uint32_t chunk;
	int      rc = heap_chunks_take(h, (struct umem_chunk_df){.kind = UMEM_CHUNK_TRAYS, .count = 1, .chunk_nr = 1}, &chunk);

	if (rc != 0)
		return rc;
	tray_index(h, chunk, 0);
	*ret_chunk = &h->chunks[chunk];
	d_list_del(&(*ret_chunk)->link);
	d_list_add(&(*ret_chunk)->link, &h->roomy);
	*op = (struct heap_op){HEAP_OP_RUN, chunk, 1, 0};
	return 0;
}

/** The next one of the chunk, whose entry in the table is noted. */
static int
tray_begin(struct umem_heap *h, uint32_t chunk, struct umem_tray_df *tray)
{
	int rc = umem_tx_fresh(h->u, tray, sizeof(*tray));

	if (rc != 0)
		return rc;
	*tray = (struct umem_tray_df){.used = {(1U << HDR_GRANULES) - 1}};
	h->tab[chunk].class_idx++;
	return 0;
}

/** What an allocation at granule @at changes. The next ones of the transaction mostly change the same. */
static int
change_note(struct umem_heap *h, const struct heap_chunk *c, struct umem_tray_df *tray, uint32_t at)
{
	uint32_t chunk = c - h->chunks;
	int      rc = umem_tx_add(h->u, &h->tab[chunk], sizeof(h->tab[chunk]));

	if (rc == 0 && c->word == h->tab[chunk].class_idx)
		rc = tray_begin(h, chunk, tray);
	else if (rc == 0)
		rc = umem_tx_add(h->u, &tray->used[at / 64], sizeof(tray->used) + sizeof(tray->first[0]));
	if (rc == 0)
		h->u->tx.tray_words = &tray->used[at / 64];
	return rc;
}

static umem_off_t
granules_take(struct umem_heap *h, struct heap_chunk *c, struct umem_tray_df *tray, uint32_t at, uint32_t nr)
{
	umem_off_t off = (uint8_t *)tray - h->base + (uint64_t)at * UMEM_ALIGN_BYTES;

	D_ASSERT(c->free_nr >= nr);
	granules_flip(tray, at, nr);
	h->tab[off / UMEM_CHUNK_BYTES].count += nr;
	c->free_nr -= nr;
	h->used_bytes += (uint64_t)nr * UMEM_ALIGN_BYTES;
	h->u->tx.tray_last = off;
	h->u->tx.tray_end = at + nr;
	return off;
}

/** From the tray it has come to on. *ret_off 0: there is no such hole. */
static int
chunk_alloc(struct umem_heap *h, struct heap_chunk *c, uint32_t nr, umem_off_t *ret_off)
{
	uint32_t              chunk = c - h->chunks, at = 0;
	struct umem_chunk_df *df = &h->tab[chunk];
	struct umem_tray_df  *tray = NULL;
	int                   rc;

	for (c->word = MIN_OF(c->word, df->class_idx); c->word < TRAYS; c->word++) {
		tray = tray_at(h, tray_off(chunk, c->word));
		if (tray == NULL)
			return h->u->err;
		at = c->word == df->class_idx ? HDR_GRANULES : hole_find(tray, nr);
		if (at != 0)
			break;
		c->passed_nr = MAX_OF(c->passed_nr, nr);
	}
	if (at == 0)
		return 0;
	rc = LIKELY(h->u->tx.tray_words == &tray->used[at / 64]) ? 0 : change_note(h, c, tray, at);
	if (rc == 0)
		*ret_off = granules_take(h, c, tray, at, nr);
	return rc;
}

/** Checks a new allocation of @nr granules at @off against the index of its chunk. */
static void
tray_check_invariants(const struct umem_heap *h, const struct heap_chunk *c, umem_off_t off, uint32_t nr)
{
	uint64_t tray = tray_off(c - h->chunks, c->word);

	D_ASSERT(c->word < TRAYS && !d_list_empty(&c->link));
	D_ASSERT(off > tray && off + (uint64_t)nr * UMEM_ALIGN_BYTES <= tray + UMEM_TRAY_BYTES);
}

__attribute__((noinline)) static int
search_alloc(struct umem_heap *h, uint32_t nr, umem_off_t *ret_off, struct heap_op *ops, uint32_t *op_nr)
{
	struct heap_chunk *c = NULL;
	int                rc = 0;

	*ret_off = UMEM_NULL;
	for (uint32_t try_nr = 0; rc == 0 && *ret_off == UMEM_NULL; try_nr++) {
		if (c != NULL) {
			heap_read_ahead(h, c, c->is_roomy ? &h->roomy : NULL);
			chunk_file(h, c, c->passed_nr - 1);
		}
		c = chunk_choose(h, nr, try_nr);
		if (c == NULL) {
			rc = chunk_create(h, &ops[0], &c);
			*op_nr = rc == 0;
		}
		if (rc == 0)
			rc = chunk_alloc(h, c, nr, ret_off);
	}
	if (rc != 0)
		return rc;
	ops[(*op_nr)++] = (struct heap_op){HEAP_OP_GRANULES, c - h->chunks, nr, 0};
	D_CHECK_INVARIANTS(tray_check_invariants(h, c, *ret_off, nr));
	return 0;
}

/** Most go right behind the last one of their transaction, where all that they change is noted. */
int
tray_alloc(struct umem_heap *h, size_t bytes, umem_off_t *ret_off, struct heap_op *ops, uint32_t *op_nr)
{
	const struct umem_tx *tx = &h->u->tx;
	struct umem_tray_df  *tray = (struct umem_tray_df *)(h->base + align_down(tx->tray_last, UMEM_TRAY_BYTES));
	uint32_t              nr = (bytes + UMEM_ALIGN_BYTES - 1) / UMEM_ALIGN_BYTES, at = tx->tray_end;
	uint32_t              chunk = tx->tray_last / UMEM_CHUNK_BYTES;

	D_ASSERT(nr > 0 && nr <= HEAP_TRAY_ALLOC_GRANULES && *op_nr == 0);
	if (tx->tray_words != &tray->used[at / 64] || at % 64 + nr > 64 || (*tx->tray_words >> (at % 64) & ((1ULL << nr) - 1)) != 0)
		return search_alloc(h, nr, ret_off, ops, op_nr);
	*ret_off = granules_take(h, &h->chunks[chunk], tray, at, nr);
	ops[(*op_nr)++] = (struct heap_op){HEAP_OP_GRANULES, chunk, nr, 0};
	return 0;
}

/* ---- release ---- */

bool
tray_is_allocated(const struct umem_heap *h, umem_off_t off)
{
	const struct umem_tray_df *tray;

	if (off % UMEM_ALIGN_BYTES != 0 || off % UMEM_CHUNK_BYTES / UMEM_TRAY_BYTES >= h->tab[off / UMEM_CHUNK_BYTES].class_idx)
		return false;
	tray = tray_at(h, off);
	return tray != NULL && bit_get(tray->first, off % UMEM_TRAY_BYTES / UMEM_ALIGN_BYTES);
}

void
tray_free(struct umem_heap *h, umem_off_t off)
{
	uint32_t             chunk = off / UMEM_CHUNK_BYTES, at = off % UMEM_TRAY_BYTES / UMEM_ALIGN_BYTES, nr;
	struct heap_chunk   *c = &h->chunks[chunk];
	struct umem_tray_df *tray = tray_at(h, off);

	D_ASSERT(tray != NULL && bit_get(tray->first, at)); /* else released twice */
	nr = granules_of(tray, at);
	umem_tx_add_reserved(h->u, tray, sizeof(*tray));
	umem_tx_add_reserved(h->u, &h->tab[chunk], sizeof(h->tab[chunk]));
	granules_flip(tray, at, nr);
	h->tab[chunk].count -= nr;
	tray_gained(h, chunk, nr);
	/* The one that is being filled is kept warm. */
	if (c->free_nr == HEAP_TRAY_CHUNK_GRANULES && c != d_list_first(&h->roomy, struct heap_chunk, link)) {
		d_list_del(&c->link);
		heap_chunks_release(h, chunk);
	}
}

int
tray_check(const struct umem_heap *h, uint32_t chunk, uint64_t *used_bytes)
{
	uint32_t used_nr = 0;

	for (uint32_t idx = 0; idx < h->tab[chunk].class_idx; idx++) {
		const struct umem_tray_df *tray = tray_at(h, tray_off(chunk, idx));
		uint32_t                   nr = HDR_GRANULES, marked_nr = 0;

		if (tray == NULL || bit_next(tray->first, 0, HDR_GRANULES) != HDR_GRANULES)
			return -DER_DF_INVAL;
		for (uint32_t at = bit_next(tray->first, 0, GRANULES); at < GRANULES;
		     at = bit_next(tray->first, at + 1, GRANULES)) {
			if (!bit_get(tray->used, at) || granules_of(tray, at) > HEAP_TRAY_ALLOC_GRANULES)
				return -DER_DF_INVAL;
			nr += granules_of(tray, at);
		}
		for (uint32_t i = 0; i < ARRAY_NR(tray->used); i++)
			marked_nr += __builtin_popcountll(tray->used[i]);
		if (nr != marked_nr)
			return -DER_DF_INVAL;
		used_nr += nr - HDR_GRANULES;
	}
	*used_bytes += (uint64_t)used_nr * UMEM_ALIGN_BYTES;
	return h->tab[chunk].count == used_nr + 1 && h->chunks[chunk].free_nr == HEAP_TRAY_CHUNK_GRANULES - used_nr ? 0
														    : -DER_DF_INVAL;
}
