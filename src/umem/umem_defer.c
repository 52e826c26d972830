/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What replay has for pages that are absent. Reading them all would take many times as long as reading the log, so their redo is
 * kept in memory, in its order, and done when they arrive (Graefe, "Instant Recovery for Data Center Savings", 2015). The first
 * checkpoint reads those that nobody has asked for; until then the log stays as it is.
 *
 * Invariant: a page that has redo is absent.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_page.h"

#define BLOCK_BYTES ((size_t)1 << 20) /**< so large that the C library gives it back */

struct page_redo {
	struct page_redo *next; /**< of the last one: the first */
	uint32_t          bytes;
	uint16_t          at; /**< in the page */
	bool              zero;
	uint8_t           data[];
};

struct page_redo_block {
	struct page_redo_block *next;
	size_t                  used;
	uint8_t                 mem[BLOCK_BYTES];
};

static void
put(uint8_t *to, const void *from, uint64_t bytes)
{
	if (from != NULL)
		memcpy(to, from, bytes);
	else
		memset(to, 0, bytes);
}

static struct page_redo *
redo_alloc(struct umem_pages *pg, size_t data_bytes)
{
	struct page_redo_block *block = pg->redo_blocks;
	size_t                  bytes = align_up(sizeof(struct page_redo) + data_bytes, sizeof(void *));

	D_ASSERT(bytes <= BLOCK_BYTES);
	if (block == NULL || block->used + bytes > BLOCK_BYTES) {
		block = malloc(sizeof(*block));
		if (block == NULL)
			return NULL;
		block->next = pg->redo_blocks;
		block->used = 0;
		pg->redo_blocks = block;
		pg->redo_bytes += sizeof(*block);
		pg->cache->fixed_bytes += sizeof(*block);
	}
	block->used += bytes;
	return (struct page_redo *)(block->mem + block->used - bytes);
}

static int
defer(struct umem_pages *pg, uint32_t page, uint32_t at, uint32_t bytes, const void *from)
{
	struct page_redo *redo, *last;

	if (pg->redos == NULL)
		pg->redos = calloc(pg->page_nr, sizeof(struct page_redo *));
	redo = pg->redos == NULL ? NULL : redo_alloc(pg, from == NULL ? 0 : bytes);
	if (redo == NULL)
		return -DER_NOMEM;
	last = pg->redos[page];
	*redo = (struct page_redo){.next = last == NULL ? redo : last->next, .bytes = bytes, .at = at, .zero = from == NULL};
	if (from != NULL)
		memcpy(redo->data, from, bytes);
	pg->redos[page] = redo;
	if (last != NULL) {
		last->next = redo;
		return 0;
	}
	pg->redo_page_nr++;
	pages_owed(pg, page_place(pg, page).slot1 == 0);
	return 0;
}

int
pages_redo(void *arg, uint64_t off, uint64_t bytes, const void *from)
{
	struct umem_pages *pg = arg;
	int                rc = 0;

	for (uint64_t len; rc == 0 && bytes > 0; off += len, bytes -= len) {
		uint32_t page = off >> pg->shift, at = off % page_bytes(pg);

		len = MIN_OF(bytes, page_bytes(pg) - at);
		if ((pg->states[page] & PAGE_PRESENT) || (page_place(pg, page).slot1 == 0 && cache_room(pg->cache) > 0)) {
			(void)pages_have(pg, off, len);
			put(pg->u->base + off, from, len);
			ckpt_dirty(pg->u->ckpt, off, len);
		} else {
			rc = defer(pg, page, at, len, from);
		}
		from = from == NULL ? NULL : (const uint8_t *)from + len;
	}
	return rc;
}

void
page_redo_end(struct umem_pages *pg, uint32_t page, bool apply)
{
	struct page_redo *last = pg->redos[page], *redo = last;

	D_ASSERT(pg->redo_page_nr > 0 && apply == ((pg->states[page] & PAGE_PRESENT) != 0));
	while (apply) {
		redo = redo->next;
		put(page_ptr(pg, page) + redo->at, redo->zero ? NULL : redo->data, redo->bytes);
		if (redo == last)
			break;
	}
	if (apply)
		ckpt_dirty(pg->u->ckpt, (uint64_t)page << pg->shift, 1);
	pg->redos[page] = NULL;
	if (--pg->redo_page_nr == 0)
		pages_redo_free(pg);
}

void
pages_redo_free(struct umem_pages *pg)
{
	while (pg->redo_blocks != NULL) {
		struct page_redo_block *block = pg->redo_blocks;

		pg->redo_blocks = block->next;
		free(block);
	}
	pg->cache->fixed_bytes -= pg->redo_bytes;
	pg->redo_bytes = 0;
	free((void *)pg->redos);
	pg->redos = NULL;
}
