/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which pages of a heap are in memory, and the cache that they count in. */
#pragma once

#include "ult/ult.h"
#include "umem/umem_int.h"
#include "umem/umem_table.h"

/** The state of a page; 0: it is absent, and nobody has asked for it. */
enum page_state {
	PAGE_HEAT = 0x0f, /**< so often the cache passes it over; use sets it */
	PAGE_PRESENT = 0x10,
	PAGE_WHOLE = 0x20, /**< it is known that no allocation goes on from it into the next */
	PAGE_READING = 0x40,
	PAGE_WRITING = 0x80,
};
#define PAGE_HEAT_ONCE  1U
#define PAGE_HEAT_INDEX 15U

#define CACHE_PASSED_MAX 256U

struct umem_cache {
	uint64_t               limit_bytes;
	uint64_t               page_bytes;  /**< of pages that are present, and not pinned */
	uint64_t               fixed_bytes; /**< of pinned pages, what is kept about all pages, and redo that waits */
	uint64_t               stuck_bytes; /**< so much could not be dropped the last time */
	bool                   guards;
	bool                   running; /**< a ULT makes room */
	struct umem_pages     *sweeping;
	d_list_t               heaps;   /**< struct umem_pages, the next to be swept first */
	d_list_t               waiters; /**< struct log_waiter: for the next step of that ULT */
	struct umem_cache_stat stat;
	uint32_t               passed_nr;
	struct page_read      *passed[CACHE_PASSED_MAX]; /**< references: pages that were only peeked at, by their number */
};

#define PAGE_READ_BUCKETS 64U
#define PAGE_LOOK_MAX     64U /**< reads that a look waits for at once */

struct page_redo;
struct page_redo_block;

/** While a look runs. */
struct page_look {
	bool              missed;
	int               rc; /**< a read could not be begun */
	uint32_t          read_nr;
	struct page_read *reads[PAGE_LOOK_MAX]; /**< references */
};

struct umem_pages {
	struct umem       *u;
	struct umem_cache *cache;  /**< the opener's, or own_cache, which has no limit */
	d_list_t           link;   /**< in its heaps */
	uint8_t           *states; /**< [page_nr] */
	uint16_t          *pins;   /**< [page_nr] */
	uint32_t           shift, page_nr;
	uint32_t           top; /**< no page at or above it is present, or anywhere */
	uint32_t           hand, lap_nr;
	uint32_t           present_nr, pinned_nr;
	uint32_t           owed_nr; /**< absent, and other than zeroes */
	bool               dropped; /**< some page was */
	bool               blind;   /**< somebody got blank for what cannot be read */
	uint8_t           *blank;   /**< zeroes, as many as the heap has bytes; NULL: nothing is ever absent */
	struct page_look  *look;
	struct umem_peek  *peek;   /**< of the ULT that runs */
	uint64_t          *peeked; /**< a bit for each page that was lately; NULL: none ever */
	uint64_t           peeked_nr;

	d_list_t reads[PAGE_READ_BUCKETS]; /**< under way */
	d_list_t spare_reads;
	uint32_t read_nr, spare_read_nr;
	uint32_t lost_page1; /**< the last one that could not be read, plus one */
	void (*lost_fn)(void *arg);
	void       *lost_arg;
	struct ult *loader; /**< reads all that fits, after the opening */
	bool        closing;

	struct page_redo      **redos; /**< [page_nr] the last of a ring; NULL: replay has left nothing */
	struct page_redo_block *redo_blocks;
	uint64_t                redo_bytes;
	uint32_t                redo_page_nr;

	uint32_t *brought; /**< pages that came into memory inside scopes */
	uint32_t  brought_nr, brought_cap, scope_nr;

	struct umem_cache own_cache;
};

static inline uint64_t
page_bytes(const struct umem_pages *pg)
{
	return 1ULL << pg->shift;
}

static inline uint8_t *
page_ptr(const struct umem_pages *pg, uint32_t page)
{
	return pg->u->base + ((uint64_t)page << pg->shift);
}

static inline struct table_place
page_place(const struct umem_pages *pg, uint32_t page)
{
	return pg->u->table == NULL ? (struct table_place){0} : pg->u->table->places[page];
}

static inline bool
page_has_redo(const struct umem_pages *pg, uint32_t page)
{
	return pg->redos != NULL && pg->redos[page] != NULL;
}

/* ---- umem_page.c ---- */

/** Maps the heap; all is absent. @cache may be NULL. */
int  pages_create(struct umem *u, uint32_t page_bytes, struct umem_cache *cache) MUST_CHECK;
/** After cache_leave(). */
void pages_destroy(struct umem_pages *pg);
/** The table was loaded. */
void pages_placed(struct umem_pages *pg);
void pages_owed(struct umem_pages *pg, int by);
/** Make the range present, at once. False: some of it cannot be read, or a look has to wait for it. */
bool pages_bring(struct umem_pages *pg, uint64_t off, uint64_t bytes, uint8_t heat);
/** It is absent, and is about to be written to. */
void page_unguard(struct umem_pages *pg, uint32_t page);
/** Its bytes are in place, but for its redo. */
void page_arrived(struct umem_pages *pg, uint32_t page);
/** Nobody needs what these whole pages hold. */
void pages_forget(struct umem_pages *pg, uint64_t off, uint64_t bytes);
/** Is it present, as on the medium, and held by nobody? */
bool page_may_go(const struct umem_pages *pg, uint32_t page);
/** Give their memory back. */
void pages_drop(struct umem_pages *pg, const uint32_t *pages, uint32_t nr);
int  pages_check(const struct umem_pages *pg) MUST_CHECK;

/** pages_bring() for the heap's own use. */
static inline bool
pages_have(struct umem_pages *pg, uint64_t off, uint64_t bytes)
{
	uint64_t page = off >> pg->shift;

	return LIKELY(page == (off + bytes - 1) >> pg->shift && (pg->states[page] & PAGE_HEAT) != 0) ||
	       pages_bring(pg, off, bytes, PAGE_HEAT_ONCE);
}

/* ---- umem_read.c ---- */

/** The page is absent, and arrives while the thread waits. */
int  page_read_now(struct umem_pages *pg, uint32_t page) MUST_CHECK;
/** Begin to read it, unless that was done; the running look, if there is one, will wait for it. */
void page_read_soon(struct umem_pages *pg, uint32_t page);
/** For pg->peek, of an absent page: its copy, or the blank while that is being read. NULL: it is to come into the cache. */
uint8_t *page_peek(struct umem_pages *pg, uint32_t page);
/** An absent page arrives if its copy is still at hand. */
bool page_recall(struct umem_pages *pg, uint32_t page);
/** page_read_soon() for what is absent of a range. */
void pages_read_ahead(struct umem_pages *pg, uint64_t off, uint64_t bytes);
/** Has the next checkpoint write the page to a new slot. An absent page first arrives from @image, which is verified. */
void page_rewrite(struct umem_pages *pg, uint32_t page, const uint8_t *image);
/** Reading an absent page into @buf has failed with @rc. The page is restored from parity and arrives, or is reported as lost. */
int page_restore(struct umem_pages *pg, uint32_t page, uint8_t *buf, int rc) MUST_CHECK;
/** Of all pages that are absent; with @redo_only of those for which replay has left something. */
MAY_YIELD int pages_read_all(struct umem_pages *pg, bool redo_only) MUST_CHECK;
/** If they fit, the pages that are absent are read in the background. */
void           pages_loader_start(struct umem_pages *pg);
MAY_YIELD void pages_reads_end(struct umem_pages *pg);

/* ---- umem_defer.c ---- */

/** Of replay: @bytes at @off become those at @from, or zeroes; in absent pages, when they arrive. NOMEM */
int  pages_redo(void *pg, uint64_t off, uint64_t bytes, const void *from) MUST_CHECK;
/** @apply: to the page, which is present; else it is not needed. */
void page_redo_end(struct umem_pages *pg, uint32_t page, bool apply);
void pages_redo_free(struct umem_pages *pg);

/* ---- umem_cache.c ---- */

void cache_init(struct umem_cache *cache, uint64_t bytes);
/** Bytes of pages that there is room for still. */
uint64_t cache_room(const struct umem_cache *cache);
bool     cache_is_over(const struct umem_cache *cache);
/** As full as it is kept. */
bool cache_is_full(const struct umem_cache *cache);
/** It has grown. */
void cache_kick(struct umem_cache *cache);
/** While it is far above its limit, and that is being mended. */
MAY_YIELD void cache_wait(struct umem_cache *cache);
/** Its pages are not dropped or written any more. */
MAY_YIELD void cache_leave(struct umem_pages *pg);
