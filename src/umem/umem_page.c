/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A page has the same address whenever it is in memory, so allocations may span pages and an offset costs one addition. Who turns
 * an offset into a pointer gets all that is left of its allocation made present. If that needs the device, the thread waits: a
 * transaction cannot yield. To spare it that, requests look first (umem_read.c).
 *
 * Who can't be given what he asks for gets *blank*: zeroes, in place of the whole allocation. That happens in a look, whose results
 * are thrown away, and when the device fails under a thread that waits for it; then the heap is *blind*, and stays so.
 *
 * Invariants, checked by pages_check_invariants():
 *  1. A page is dropped only while no ULT runs that could have a pointer to it: by the cache's own ULT, or at the end of the scope
 *     that loaded it. A pinned page is never dropped.
 *  2. A page is present if it is dirty, pinned or being written, or if it has heat.
 *  3. Unless umem_is_paged(), every page that an allocation has written is present, and making a pointer does not read the states.
 * pages_check() verifies item 2 for all pages. tests/unit/umem/test_cache.c uses heaps that are larger than their cache.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include "umem/umem_page.h"

#include <stdlib.h>
#include <string.h>
#include "base/invariants.h"
#include "base/log.h"
#include "platform/platform.h"
#include "umem/umem_ckpt.h"

#define INDEX_BYTES 20U /**< kept about each page: its place and state, its part of the allocator's index, the kernel's entry */
#define DROP_RUNS   64U /**< in one system call */

/* ---- coming and going ---- */

void
pages_owed(struct umem_pages *pg, int by)
{
	D_ASSERT(by >= 0 || pg->owed_nr > 0);
	pg->owed_nr += by;
	pg->u->plain_bytes = pg->owed_nr > 0 || pg->dropped || pg->cache->guards ? 1 : pg->u->bytes;
}

static void
top_raise(struct umem_pages *pg, uint32_t top)
{
	if (top <= pg->top)
		return;
	pg->cache->fixed_bytes += (uint64_t)(top - pg->top) * INDEX_BYTES;
	pg->top = top;
}

void
pages_placed(struct umem_pages *pg)
{
	D_ASSERT(pg->present_nr == 0 && pg->owed_nr == 0);
	top_raise(pg, pg->u->table->page_top);
	pg->owed_nr = pg->u->table->placed_nr;
	pages_owed(pg, 0);
}

static bool
is_owed(const struct umem_pages *pg, uint32_t page)
{
	return !(pg->states[page] & PAGE_PRESENT) && (page_place(pg, page).slot1 != 0 || page_has_redo(pg, page));
}

void
page_unguard(struct umem_pages *pg, uint32_t page)
{
	if (UNLIKELY(pg->cache->guards))
		plat_map_guard(page_ptr(pg, page), page_bytes(pg), false);
}

/** Without memory to note it, it stays for the cache's ULT. */
static void
scope_note(struct umem_pages *pg, uint32_t page)
{
	if (pg->brought_nr == pg->brought_cap) {
		uint32_t  cap = MAX_OF(2 * pg->brought_cap, 64U);
		uint32_t *more = realloc(pg->brought, cap * sizeof(*more));

		if (more == NULL)
			return;
		pg->brought = more;
		pg->brought_cap = cap;
	}
	pg->brought[pg->brought_nr++] = page;
}

void
page_arrived(struct umem_pages *pg, uint32_t page)
{
	D_ASSERT((pg->states[page] & ~PAGE_READING) == 0);
	if (is_owed(pg, page))
		pages_owed(pg, -1);
	pg->states[page] |= PAGE_PRESENT | PAGE_HEAT_ONCE;
	pg->present_nr++;
	pg->cache->page_bytes += page_bytes(pg);
	top_raise(pg, page + 1);
	if (page_has_redo(pg, page))
		page_redo_end(pg, page, true);
	if (pg->scope_nr > 0)
		scope_note(pg, page);
	cache_kick(pg->cache);
}

static bool
page_bring(struct umem_pages *pg, uint32_t page)
{
	if (page_place(pg, page).slot1 == 0) {
		page_unguard(pg, page);
		page_arrived(pg, page);
	} else if (page_recall(pg, page)) {
		return true;
	} else if (pg->look != NULL) {
		pg->look->missed = true;
		page_read_soon(pg, page);
		return false;
	} else if (pg->blind || page_read_now(pg, page) != 0) {
		pg->blind = true;
		umem_fail(pg->u, -DER_IO, "reading a page that an operation was in the middle of", pg->u->table->blob);
		return false;
	}
	return true;
}

bool
pages_bring(struct umem_pages *pg, uint64_t off, uint64_t bytes, uint8_t heat)
{
	bool all = true;

	D_ASSERT(bytes > 0 && off < pg->u->bytes && bytes <= pg->u->bytes - off);
	for (uint64_t page = off >> pg->shift; page <= (off + bytes - 1) >> pg->shift; page++) {
		if (!(pg->states[page] & PAGE_PRESENT) && !page_bring(pg, page))
			all = false;
		else if ((pg->states[page] & PAGE_HEAT) < heat)
			pg->states[page] = (pg->states[page] & ~PAGE_HEAT) | heat;
	}
	return all;
}

void
pages_forget(struct umem_pages *pg, uint64_t off, uint64_t bytes)
{
	D_ASSERT(off % page_bytes(pg) == 0 && bytes % page_bytes(pg) == 0);
	for (uint64_t page = off >> pg->shift; page < (off + bytes) >> pg->shift; page++) {
		if (is_owed(pg, page))
			pages_owed(pg, -1);
		if (page_has_redo(pg, page))
			page_redo_end(pg, page, false);
		if (page_place(pg, page).slot1 != 0)
			table_set(pg->u->table, page, (struct table_place){0});
		if (pg->states[page] & PAGE_WHOLE)
			pg->states[page] &= ~PAGE_WHOLE;
	}
}

bool
page_may_go(const struct umem_pages *pg, uint32_t page)
{
	return (pg->states[page] & (PAGE_PRESENT | PAGE_WRITING)) == PAGE_PRESENT && pg->pins[page] == 0 &&
	       !bit_get(pg->u->ckpt->dirty, page);
}

static void
runs_drop(struct umem_pages *pg, const struct iovec *runs, uint32_t nr)
{
	plat_map_drop(runs, nr);
	for (uint32_t i = 0; pg->cache->guards && i < nr; i++)
		plat_map_guard(runs[i].iov_base, runs[i].iov_len, true);
}

/** Checks the counts, and the page @dropped, which has just left memory. */
static void
pages_check_invariants(const struct umem_pages *pg, uint32_t dropped)
{
	D_ASSERT(pg->pinned_nr <= pg->present_nr && pg->present_nr <= pg->top);
	D_ASSERT((pg->states[dropped] & ~PAGE_READING) == 0 && pg->pins[dropped] == 0 && !bit_get(pg->u->ckpt->dirty, dropped));
	D_ASSERT(umem_is_paged(pg->u));
}

void
pages_drop(struct umem_pages *pg, const uint32_t *pages, uint32_t nr)
{
	struct iovec runs[DROP_RUNS] = {0};
	uint32_t     run_nr = 0;

	if (nr == 0)
		return;
	D_ASSERT(pg->blank != NULL && pg->look == NULL);
	if (pg->u->invited)
		umem_guests_dismiss(pg->u);
	pg->dropped = true;
	for (uint32_t i = 0; i < nr; i++) {
		D_ASSERT(page_may_go(pg, pages[i]));
		pg->states[pages[i]] &= PAGE_READING;
		pages_owed(pg, is_owed(pg, pages[i]));
		if (run_nr > 0 && pages[i] == pages[i - 1] + 1) {
			runs[run_nr - 1].iov_len += page_bytes(pg);
			continue;
		}
		if (run_nr == DROP_RUNS) {
			runs_drop(pg, runs, run_nr);
			run_nr = 0;
		}
		runs[run_nr++] = (struct iovec){page_ptr(pg, pages[i]), page_bytes(pg)};
	}
	runs_drop(pg, runs, run_nr);
	pg->present_nr -= nr;
	pg->cache->page_bytes -= nr * page_bytes(pg);
	pg->cache->stat.drop_nr += nr;
	D_CHECK_INVARIANTS(pages_check_invariants(pg, pages[0]));
}

/* ---- pointers ---- */

static bool
sees_blanks(const struct umem_pages *pg)
{
	return pg->blind || (pg->look != NULL && pg->look->missed);
}

static void *
ptr_slow(const struct umem *u, umem_off_t off, uint8_t heat)
{
	struct umem_pages *pg = u->pages;
	uint64_t           reach;
	uint8_t           *copy;
	bool               whole;

	if (off == UMEM_NULL || off >= u->bytes) { /* it was read from a blank */
		D_ASSERT(sees_blanks(pg));
		return pg->blank;
	}
	reach = heap_reach(&u->heap, off, page_bytes(pg), &whole);
	if (pg->peek != NULL && heat == PAGE_HEAT_ONCE && whole && !(pg->states[off >> pg->shift] & PAGE_PRESENT) &&
	    (copy = page_peek(pg, off >> pg->shift)) != NULL)
		return copy == pg->blank ? copy : copy + (off & (page_bytes(pg) - 1));
	if (!pages_bring(pg, off, reach, heat))
		return pg->blank;
	if (whole)
		pg->states[off >> pg->shift] |= PAGE_WHOLE;
	return u->base + off;
}

void *
umem_paged_ptr(const struct umem *u, umem_off_t off, bool is_index)
{
	uint8_t  heat = is_index ? PAGE_HEAT_INDEX : PAGE_HEAT_ONCE;
	uint8_t *state;

	if (UNLIKELY(off - 1 >= u->bytes - 1))
		return ptr_slow(u, off, heat);
	__builtin_prefetch(u->base + off); /* both are far away */
	state = &u->pages->states[off >> u->pages->shift];
	if (!(*state & PAGE_WHOLE))
		return ptr_slow(u, off, heat);
	if ((*state & PAGE_HEAT) < heat)
		*state = (*state & ~PAGE_HEAT) | heat;
	return u->base + off;
}

void *
umem_range(const struct umem *u, umem_off_t off, size_t bytes)
{
	if (UNLIKELY(off == UMEM_NULL || off >= u->bytes))
		return ptr_slow(u, off, PAGE_HEAT_ONCE);
	return bytes == 0 || pages_have(u->pages, off, bytes) ? u->base + off : u->pages->blank;
}

umem_off_t
umem_off(const struct umem *u, const void *ptr)
{
	uint64_t off = (uintptr_t)ptr - (uintptr_t)u->base;

	if (LIKELY(off != 0 && off < u->bytes))
		return off;
	D_ASSERT(sees_blanks(u->pages));
	return UMEM_NULL;
}

int
umem_sight(const struct umem *u)
{
	return LIKELY(!sees_blanks(u->pages)) ? 0 : -DER_IO;
}

/* ---- pins and scopes ---- */

static void
pins_add(struct umem_pages *pg, const void *ptr, size_t bytes, int by)
{
	uint64_t off = (uintptr_t)ptr - (uintptr_t)pg->u->base;

	if (pg->blank == NULL || off >= pg->u->bytes)
		return;
	for (uint64_t page = off >> pg->shift; page <= (off + bytes - 1) >> pg->shift; page++) {
		D_ASSERT((pg->states[page] & PAGE_PRESENT) && pg->pins[page] != (by > 0 ? UINT16_MAX : 0));
		pg->pins[page] += by;
		if (pg->pins[page] != (by > 0))
			continue;
		pg->pinned_nr += by;
		pg->cache->page_bytes -= by * page_bytes(pg);
		pg->cache->fixed_bytes += by * page_bytes(pg);
	}
}

void
umem_pin(struct umem *u, const void *ptr, size_t bytes)
{
	pins_add(u->pages, ptr, bytes, 1);
}

void
umem_unpin(struct umem *u, const void *ptr, size_t bytes)
{
	pins_add(u->pages, ptr, bytes, -1);
}

uint32_t
umem_scope_begin(const struct umem *u)
{
	u->pages->scope_nr++;
	return u->pages->brought_nr;
}

void
umem_scope_end(const struct umem *u, uint32_t scope)
{
	struct umem_pages *pg = u->pages;
	uint32_t           nr = 0;

	D_ASSERT(pg->scope_nr > 0 && scope <= pg->brought_nr);
	pg->scope_nr--;
	/* What a transaction has changed is not dirty before its commit. */
	if (pg->brought_nr > scope && pg->look == NULL && !u->tx.active && cache_is_over(pg->cache)) {
		for (uint32_t i = scope; i < pg->brought_nr; i++)
			if (page_may_go(pg, pg->brought[i]))
				pg->brought[scope + nr++] = pg->brought[i];
		pages_drop(pg, pg->brought + scope, nr);
	}
	pg->brought_nr = scope;
}

/* ---- life ---- */

static uint64_t
map_bytes(const struct umem_pages *pg)
{
	return pg->cache == &pg->own_cache ? pg->u->bytes : 2 * pg->u->bytes;
}

int
pages_create(struct umem *u, uint32_t page_bytes, struct umem_cache *cache)
{
	struct umem_pages *pg = calloc(1, sizeof(*pg));

	if (pg == NULL)
		return -DER_NOMEM;
	u->pages = pg;
	pg->u = u;
	u->plain_bytes = u->bytes;
	cache_init(&pg->own_cache, UINT64_MAX / 2);
	pg->cache = cache != NULL ? cache : &pg->own_cache;
	d_list_add_tail(&pg->link, &pg->cache->heaps);
	d_list_init(&pg->spare_reads);
	for (uint32_t i = 0; i < PAGE_READ_BUCKETS; i++)
		d_list_init(&pg->reads[i]);
	pg->shift = __builtin_ctz(page_bytes);
	pg->page_nr = u->bytes >> pg->shift;
	pg->states = calloc(align_up(pg->page_nr, sizeof(uint64_t)), 1);
	pg->pins = cache == NULL ? NULL : calloc(pg->page_nr, sizeof(*pg->pins));
	if (pg->states == NULL || (cache != NULL && pg->pins == NULL))
		return -DER_NOMEM;
	u->base = plat_map(map_bytes(pg));
	if (u->base == NULL) {
		D_ERROR("heap " DF_UUID ": cannot reserve %lu bytes of addresses (%s); create a smaller pool or raise the limit "
			"(ulimit -v)",
			DP_UUID(u->uuid), map_bytes(pg), strerror(errno));
		return -DER_NOMEM;
	}
	pg->blank = cache == NULL ? NULL : u->base + u->bytes;
	if (cache != NULL)
		plat_map_small_pages(u->base, map_bytes(pg));
	if (pg->cache->guards)
		plat_map_guard(u->base, u->bytes, true);
	return 0;
}

void
pages_destroy(struct umem_pages *pg)
{
	if (pg == NULL)
		return;
	D_ASSERT(d_list_empty(&pg->link) && pg->read_nr == 0 && pg->spare_read_nr == 0 && pg->scope_nr == 0);
	pages_redo_free(pg);
	pg->cache->page_bytes -= (pg->present_nr - pg->pinned_nr) * page_bytes(pg);
	pg->cache->fixed_bytes -= pg->pinned_nr * page_bytes(pg) + (uint64_t)pg->top * INDEX_BYTES;
	pg->cache->stuck_bytes = 0;
	if (pg->u->base != NULL && pg->cache->guards)
		plat_map_guard(pg->u->base, pg->u->bytes, false);
	if (pg->u->base != NULL)
		plat_unmap(pg->u->base, map_bytes(pg));
	free(pg->states);
	free(pg->pins);
	free(pg->peeked);
	free(pg->brought);
	free(pg);
}

int
pages_check(const struct umem_pages *pg)
{
	const struct umem_ckpt *ck = pg->u->ckpt;
	uint32_t                present_nr = 0, owed_nr = 0;

	for (uint32_t page = 0; page < pg->page_nr; page++) {
		present_nr += (pg->states[page] & PAGE_PRESENT) != 0;
		owed_nr += is_owed(pg, page);
		if (!(pg->states[page] & PAGE_PRESENT) &&
		    ((pg->states[page] & ~PAGE_READING) != 0 || (ck != NULL && bit_get(ck->dirty, page)))) {
			D_ERROR("heap check: pages 2: page %u is in use, and absent", page);
			return -DER_DF_INVAL;
		}
	}
	if (present_nr == pg->present_nr && owed_nr == pg->owed_nr)
		return 0;
	D_ERROR("heap check: %u pages are present and %u are not loaded, but the counters say %u and %u", present_nr, owed_nr,
		pg->present_nr, pg->owed_nr);
	return -DER_DF_INVAL;
}
