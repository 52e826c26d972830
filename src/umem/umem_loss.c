/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A replaced page is lost again if a crash comes before its checkpoint. The allocator therefore counts all of it as used. Nothing
 * new is stored there, so the next repair finds no reference to it.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include "umem/umem_loss.h"

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_heap.h"
#include "umem/umem_page.h"

#define AHEAD_NR   32U
#define CONFIRM_NR 8U /**< failures of a page, each followed by a good read of the header */

struct span {
	struct umem *u;
	uint64_t     off, bytes;
};

static void
span_look(void *arg)
{
	const struct span *span = arg;

	(void)pages_have(span->u->pages, span->off, span->bytes);
}

/**
 * A loose cable must not cost keys, so a page counts as lost only if a readable disk returns wrong bytes for it. Read errors prove
 * nothing: a volume can lack one of its disks for a while, and have its header on another. That holds for parity too.
 */
MAY_YIELD static int
page_judge(struct umem_loss *loss, uint32_t page, void *block)
{
	bool is_corrupt = false;

	for (uint32_t i = 0; i < CONFIRM_NR; i++) {
		int rc = umem_warm(loss->u, span_look, &(struct span){loss->u, (uint64_t)page << loss->u->pages->shift, 1});

		if (rc != -DER_CSUM && rc != -DER_IO)
			return rc;
		if (umem_sight(loss->u) != 0 || bio_readv(loss->u->table->blob, 0, &(struct iovec){block, BIO_BLOCK_BYTES}, 1) != 0)
			return -DER_AGAIN;
		if (rc == -DER_CSUM && !is_corrupt)
			is_corrupt = stripes_probe(loss->u->ckpt->stripes, page_place(loss->u->pages, page)) == -DER_CSUM;
	}
	if (!is_corrupt) {
		D_ERROR("%s: page %u or its parity cannot be read, so the page is kept. Check the disk, and restart the engine",
			bio_blob_name(loss->u->table->blob), page);
		return -DER_DF_INVAL;
	}
	loss->pages[page / 64] |= 1ULL << (page % 64);
	loss->nr++;
	return 0;
}

MAY_YIELD int
umem_loss_find(struct umem *u, struct umem_loss *ret_loss)
{
	void *block = aligned_alloc(BIO_BLOCK_BYTES, BIO_BLOCK_BYTES);
	int   rc;

	*ret_loss = (struct umem_loss){.u = u, .pages = calloc(u->pages->page_nr / 64 + 1, sizeof(uint64_t))};
	rc = block == NULL || ret_loss->pages == NULL ? -DER_NOMEM : 0;
	for (uint32_t first = 0, top = u->table->page_top; first < top && rc == 0; first += AHEAD_NR) {
		uint32_t end = MIN_OF(first + AHEAD_NR, top);

		pages_read_ahead(u->pages, (uint64_t)first << u->pages->shift, (uint64_t)(end - first) << u->pages->shift);
		for (uint32_t page = first; page < end && rc == 0; page++)
			if (page_place(u->pages, page).slot1 != 0)
				rc = page_judge(ret_loss, page, block);
		ult_yield();
	}
	free(block);
	return rc;
}

bool
umem_loss_hits(const struct umem_loss *loss, umem_off_t off, uint64_t bytes)
{
	uint32_t shift = loss->u->pages->shift, end = ((off + bytes - 1) >> shift) + 1;

	return bytes > 0 && (!umem_off_valid(loss->u, off, bytes) || bit_next(loss->pages, off >> shift, end) < end);
}

MAY_YIELD int
umem_loss_read(const struct umem_loss *loss, umem_off_t off, uint64_t bytes, void *buf)
{
	if (umem_loss_hits(loss, off, bytes))
		return -DER_DATA_LOSS;
	if (bytes == 0)
		return 0;
	if (umem_warm(loss->u, span_look, &(struct span){loss->u, off, bytes}) != 0)
		return -DER_AGAIN;
	memcpy(buf, umem_range(loss->u, off, bytes), bytes);
	return umem_sight(loss->u) != 0 ? -DER_AGAIN : 0;
}

MAY_YIELD int
umem_loss_prepare(const struct umem_loss *loss)
{
	return ckpt_start(loss->u->ckpt);
}

/* ---- the allocator ---- */

static uint32_t
bits_count(const uint64_t *words, size_t bytes)
{
	uint32_t nr = 0;

	for (size_t i = 0; i < bytes / sizeof(*words); i++)
		nr += __builtin_popcountll(words[i]);
	return nr;
}

/** Each granule of a lost tray becomes an allocation. */
static int
trays_fill(const struct umem_loss *loss, uint32_t chunk)
{
	const uint32_t    header_nr = sizeof(struct umem_tray_df) / UMEM_ALIGN_BYTES;
	struct umem_heap *h = &loss->u->heap;
	uint32_t          used_nr = 0;

	for (uint64_t idx = 0; idx < h->tab[chunk].class_idx; idx++) {
		uint64_t             off = (uint64_t)chunk * UMEM_CHUNK_BYTES + idx * UMEM_TRAY_BYTES;
		struct umem_tray_df *tray = umem_range(loss->u, off, sizeof(*tray));

		if (umem_sight(loss->u) != 0)
			return -DER_AGAIN;
		if (umem_loss_hits(loss, off, sizeof(*tray))) {
			memset(tray, 0xff, sizeof(*tray));
			tray->first[0] <<= header_nr;
		}
		used_nr += bits_count(tray->used, sizeof(tray->used)) - header_nr;
	}
	h->used_bytes += (uint64_t)(used_nr + 1 - h->tab[chunk].count) * UMEM_ALIGN_BYTES;
	h->tab[chunk].count = used_nr + 1;
	d_list_del(&h->chunks[chunk].link);
	tray_index(h, chunk, used_nr);
	return 0;
}

/** Without its bitmap, all slots of a run count as used. */
static int
run_fill(const struct umem_loss *loss, uint32_t chunk)
{
	struct umem_heap  *h = &loss->u->heap;
	struct heap_chunk *c = &h->chunks[chunk];
	uint64_t           off = (uint64_t)chunk * UMEM_CHUNK_BYTES, slot_bytes = heap_class_bytes[h->tab[chunk].class_idx];
	uint64_t          *bitmap = heap_run_bitmap(h, chunk);
	size_t             bytes = heap_bitmap_bytes(c->slot_nr);
	uint32_t           used_nr;
	int                rc = bitmap == NULL ? -DER_AGAIN : umem_tx_add(loss->u, bitmap, bytes);

	if (rc != 0)
		return rc;
	if (umem_loss_hits(loss, off, bytes))
		memset(bitmap, 0xff, bytes);
	for (uint32_t slot = 0; slot < c->slot_nr; slot++)
		if (umem_loss_hits(loss, off + c->slots + slot * slot_bytes, slot_bytes))
			bitmap[slot / 64] |= 1ULL << (slot % 64);
	used_nr = bits_count(bitmap, bytes) - (bytes * 8 - c->slot_nr);
	h->used_bytes += (used_nr + 1 - h->tab[chunk].count) * slot_bytes;
	h->tab[chunk].count = used_nr + 1;
	d_list_del(&c->link);
	heap_run_index(h, chunk);
	return 0;
}

static int
pages_zero(const struct umem_loss *loss)
{
	struct umem_pages *pg = loss->u->pages;
	int                rc = 0;

	for (uint32_t page = 0; rc == 0 && (page = bit_next(loss->pages, page, pg->page_nr)) < pg->page_nr; page++) {
		page_rewrite(pg, page, pg->blank);
		rc = umem_tx_add(loss->u, page_ptr(pg, page), page_bytes(pg));
		memset(page_ptr(pg, page), 0, page_bytes(pg)); /* The log may have had changes for it. */
	}
	return rc;
}

int
umem_tx_replace_lost(const struct umem_loss *loss)
{
	struct umem_heap *h = &loss->u->heap;
	int               rc = pages_zero(loss);

	for (uint32_t chunk = h->first_chunk; chunk < h->chunk_nr && rc == 0; chunk++) {
		struct umem_chunk_df *df = &h->tab[chunk];

		if ((df->kind != UMEM_CHUNK_TRAYS && !heap_is_run(df)) ||
		    !umem_loss_hits(loss, (uint64_t)chunk * UMEM_CHUNK_BYTES, (uint64_t)df->chunk_nr * UMEM_CHUNK_BYTES))
			continue;
		rc = umem_tx_add(loss->u, df, sizeof(*df));
		if (rc == 0)
			rc = heap_is_run(df) ? run_fill(loss, chunk) : trays_fill(loss, chunk);
	}
	return rc;
}

void
umem_loss_abandon(const struct umem_loss *loss, int rc)
{
	umem_fail(loss->u, rc, "replacing the lost pages", loss->u->table->blob);
}
