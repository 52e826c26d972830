/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reading pages.
 *
 * A request that wants others to go on meanwhile *looks* first: it runs code that reads what it is going to need, and changes
 * nothing. What is absent looks blank, and begins to be read; the request waits for all of that, and looks again, until nothing is
 * missing. So the code that finds something is also the code that fetches it, and a listing reads its keys all at once.
 *
 * Taking a page in and dropping another costs a fault, zeroing, a copy and a flush of the TLB: about as much as the read. So who
 * only *peeks* reads from the buffer, and a page comes into a full cache when it is needed for the second time (Johnson, Shasha:
 * "2Q", 1994). The last buffers are kept for that; of earlier ones a bit remembers.
 *
 * Invariants, checked by reads_check_invariants():
 *  1. Each read has its own buffer. The page receives those bytes only if it is still absent and has not moved. So no other
 *     operation on the page has to wait for the read.
 *  2. A page is PAGE_READING exactly while it has a read in pg->reads.
 * tests/unit/umem/test_cache.c reads the pages of a heap that is larger than its cache.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "bio/bio_group.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_page.h"

#define TRY_MAX        3U
#define READ_MAX       1024U /**< under way; beyond that a look gets one */
#define SPARE_READ_MAX 64U
#define LOOK_MAX       48U /**< then the cache is too small for all that it needs at once, and the thread waits for the rest */
#define SUBMIT_NR      4U  /**< go to the device together; if all waited for the next poll, it and the thread would take turns */
#define PEEKED_PARTS   4U  /**< as many pages are remembered as one part of the cache holds */
#define LOADER_NR      16U /**< reads under way beside those of users */

struct page_read {
	d_list_t            link;
	struct umem_pages  *pg;
	uint32_t            page;
	struct table_place  place;
	uint32_t            refs, try_nr;
	struct ult_eventual done;
	uint8_t            *buf;
	struct umem_peek   *peek; /**< nobody else waits for it; NULL: the page is to arrive */
};

static void
page_lost(struct umem_pages *pg, uint32_t page, int rc)
{
	struct umem_table *t = pg->u->table;

	if (pg->lost_page1 == page + 1)
		return;
	pg->lost_page1 = page + 1;
	pg->cache->stat.lost_nr++;
	if (rc == -DER_CSUM && table_note_bad(t, table_slot_off(t, t->places[page].slot1 - 1)))
		bio_blob_note_csum_err(t->blob);
	D_ERROR("%s: page %u (byte %lu) %s; its content is lost on this target. Replace the device; a pool without redundancy "
		"must be restored from a backup",
		bio_blob_name(t->blob), page, table_slot_off(t, t->places[page].slot1 - 1),
		rc == -DER_CSUM ? "is damaged" : "cannot be read");
	if (pg->lost_fn != NULL)
		pg->lost_fn(pg->lost_arg);
}

static void
page_install(struct umem_pages *pg, uint32_t page, const uint8_t *image)
{
	page_unguard(pg, page);
	if (image != page_ptr(pg, page))
		memcpy(page_ptr(pg, page), image, page_bytes(pg));
	page_arrived(pg, page);
}

void
page_rewrite(struct umem_pages *pg, uint32_t page, const uint8_t *image)
{
	if (!(pg->states[page] & PAGE_PRESENT))
		page_install(pg, page, image);
	ckpt_dirty(pg->u->ckpt, (uint64_t)page << pg->shift, 1);
}

int
page_restore(struct umem_pages *pg, uint32_t page, uint8_t *buf, int rc)
{
	bool is_futile = rc == -DER_NVME_IO || rc == -DER_NOMEM || D_PLANTED(D_PLANTED_NO_PARITY);
	int  restored = is_futile ? rc : stripes_restore(pg->u->ckpt->stripes, page_place(pg, page), buf);

	if (restored == 0)
		page_rewrite(pg, page, buf);
	if (restored != -DER_CSUM)
		return restored;
	page_lost(pg, page, rc);
	return rc;
}

void
umem_set_lost_fn(struct umem *u, void (*fn)(void *arg), void *arg)
{
	bool has_lost = u->pages->lost_page1 != 0;

	u->pages->lost_fn = fn;
	u->pages->lost_arg = arg;
	u->pages->lost_page1 = 0;   /* The next read reports a page again that was found before. */
	if (fn != NULL && has_lost) /* The loss may have stopped the heap, so that no read follows. */
		fn(arg);
}

static int
verify(const struct umem_pages *pg, struct table_place place, const void *buf)
{
	return d_crc32c(0, buf, page_bytes(pg)) == place.crc ? 0 : -DER_CSUM;
}

int
page_read_now(struct umem_pages *pg, uint32_t page)
{
	struct umem_table *t = pg->u->table;
	struct table_place place = t->places[page];
	int                rc = -DER_IO;

	D_ASSERT(pg->blank != NULL && place.slot1 != 0 && !(pg->states[page] & PAGE_PRESENT));
	pg->cache->stat.read_nr++;
	pg->cache->stat.stall_nr++;
	page_unguard(pg, page);
	for (uint32_t i = 0; rc != 0 && i < TRY_MAX; i++) {
		rc = bio_read_now(t->blob, table_slot_off(t, place.slot1 - 1), page_ptr(pg, page), page_bytes(pg));
		if (rc == 0)
			rc = verify(pg, place, page_ptr(pg, page));
	}
	if (rc != 0)
		return page_restore(pg, page, page_ptr(pg, page), rc);
	page_arrived(pg, page);
	return 0;
}

/* ---- reads that nobody's thread waits for ---- */

static void
read_free(struct page_read *r)
{
	free(r->buf);
	free(r);
}

static void
read_put(struct page_read *r)
{
	D_ASSERT(r->refs > 0);
	if (--r->refs > 0)
		return;
	if (r->pg->spare_read_nr == SPARE_READ_MAX) {
		read_free(r);
		return;
	}
	r->pg->spare_read_nr++;
	d_list_add(&r->link, &r->pg->spare_reads);
}

static struct page_read *
read_new(struct umem_pages *pg)
{
	struct page_read *r = d_list_first(&pg->spare_reads, struct page_read, link);

	if (r != NULL) {
		d_list_del(&r->link);
		pg->spare_read_nr--;
		return r;
	}
	r = calloc(1, sizeof(*r));
	if (r == NULL)
		return NULL;
	r->pg = pg;
	r->buf = aligned_alloc(BIO_BLOCK_BYTES, page_bytes(pg));
	if (r->buf != NULL)
		return r;
	free(r);
	return NULL;
}

/** Is it of what that page holds, which is absent? */
static bool
read_is_of(const struct page_read *r, const struct umem_pages *pg, uint32_t page)
{
	return r != NULL && r->pg == pg && r->page == page && !(pg->states[page] & PAGE_PRESENT) &&
	       r->place.slot1 == page_place(pg, page).slot1 && r->place.crc == page_place(pg, page).crc;
}

static struct page_read **
passed_of(const struct umem_pages *pg, uint32_t page)
{
	return &pg->cache->passed[page % pg->cache->passed_nr];
}

bool
page_recall(struct umem_pages *pg, uint32_t page)
{
	if (!read_is_of(*passed_of(pg, page), pg, page))
		return false;
	page_install(pg, page, (*passed_of(pg, page))->buf);
	return true;
}

/** It goes to who peeks. */
static void
read_pass(struct page_read *r)
{
	struct umem_pages *pg = r->pg;
	struct page_read **passed = passed_of(pg, r->page);

	if (++pg->peeked_nr > (pg->cache->limit_bytes >> pg->shift) / PEEKED_PARTS) {
		memset(pg->peeked, 0, align_up(pg->top, 64) / 8);
		pg->peeked_nr = 0;
	}
	pg->peeked[r->page / 64] |= 1ULL << (r->page % 64);
	if (*passed != NULL)
		read_put(*passed);
	*passed = r->peek->reads[r->peek->nr++] = r;
	r->refs += 2;
}

static void read_done(void *arg, int rc);

static int
read_send(struct page_read *r)
{
	struct umem_table *t = r->pg->u->table;

	r->try_nr++;
	return bio_readv_async(t->blob, table_slot_off(t, r->place.slot1 - 1), &(struct iovec){r->buf, page_bytes(r->pg)}, 1,
			       read_done, r);
}

/** On the scheduler. */
static void
read_done(void *arg, int rc)
{
	struct page_read  *r = arg;
	struct umem_pages *pg = r->pg;
	bool               wanted = read_is_of(r, pg, r->page);

	D_ASSERT((pg->states[r->page] & PAGE_READING) && pg->look == NULL && pg->peek == NULL && pg->scope_nr == 0);
	if (rc == 0 && wanted)
		rc = verify(pg, r->place, r->buf);
	if (rc != 0 && wanted && r->try_nr < TRY_MAX && read_send(r) == 0)
		return;
	if (rc == 0 && wanted && r->peek != NULL && r->peek->nr < UMEM_PEEK_MAX)
		read_pass(r);
	else if (rc == 0 && wanted)
		page_install(pg, r->page, r->buf);
	else if (wanted)
		rc = page_restore(pg, r->page, r->buf, rc);
	pg->states[r->page] &= ~PAGE_READING;
	pg->read_nr--;
	d_list_del(&r->link);
	ult_eventual_set(&r->done, wanted ? rc : 0);
	read_put(r);
}

static struct page_read *
read_find(struct umem_pages *pg, uint32_t page)
{
	struct page_read *r;

	d_list_for_each(r, &pg->reads[page % PAGE_READ_BUCKETS], link) {
		if (r->page == page)
			return r;
	}
	D_ASSERT(!"invariant 2");
	return NULL;
}

/** Checks the newest reads in the bucket of @started. */
static void
reads_check_invariants(const struct umem_pages *pg, const struct page_read *started)
{
	const struct page_read *r;
	uint32_t                nr = 0;

	d_list_for_each(r, &pg->reads[started->page % PAGE_READ_BUCKETS], link) {
		D_ASSERT(r->pg == pg && r->refs > 0 && (pg->states[r->page] & PAGE_READING) != 0);
		D_ASSERT(r == started || (r->page != started->page && r->buf != started->buf));
		if (++nr == 8)
			break;
	}
	D_ASSERT(nr > 0 && nr <= pg->read_nr);
}

static int
read_start(struct umem_pages *pg, uint32_t page)
{
	struct page_read *r = read_new(pg);
	int               rc;

	if (r == NULL)
		return -DER_NOMEM;
	r->page = page;
	r->place = page_place(pg, page);
	r->refs = 1;
	r->try_nr = 0;
	r->peek = NULL;
	ult_eventual_init(&r->done);
	rc = read_send(r);
	if (rc != 0) {
		read_put(r);
		return rc;
	}
	d_list_add(&r->link, &pg->reads[page % PAGE_READ_BUCKETS]);
	pg->states[page] |= PAGE_READING;
	pg->read_nr++;
	D_CHECK_INVARIANTS(reads_check_invariants(pg, r));
	if (++pg->cache->stat.read_nr % SUBMIT_NR == 0)
		bio_group_submit(pg->u->table->blob);
	return 0;
}

void
page_read_soon(struct umem_pages *pg, uint32_t page)
{
	struct page_look *look = pg->look;
	struct page_read *r;
	int               rc = 0;

	D_ASSERT(page_place(pg, page).slot1 != 0 && !(pg->states[page] & PAGE_PRESENT));
	if (look == NULL ? pg->read_nr >= READ_MAX : look->read_nr >= (pg->read_nr >= READ_MAX ? 1 : PAGE_LOOK_MAX))
		return;
	if (!(pg->states[page] & PAGE_READING))
		rc = read_start(pg, page);
	if (look == NULL)
		return;
	if (rc != 0) {
		look->rc = rc;
		return;
	}
	r = read_find(pg, page);
	r->peek = NULL;
	if (look->read_nr > 0 && look->reads[look->read_nr - 1] == r)
		return;
	r->refs++;
	look->reads[look->read_nr++] = r;
}

static bool
may_pass(struct umem_pages *pg, uint32_t page)
{
	if (pg->states[page] != 0 || page_place(pg, page).slot1 == 0 || page_has_redo(pg, page) || !cache_is_full(pg->cache) ||
	    read_is_of(*passed_of(pg, page), pg, page))
		return false;
	if (pg->peeked == NULL)
		pg->peeked = calloc(align_up(pg->page_nr, 64) / 64, sizeof(*pg->peeked));
	return pg->peeked != NULL && !bit_get(pg->peeked, page);
}

uint8_t *
page_peek(struct umem_pages *pg, uint32_t page)
{
	struct umem_peek *peek = pg->peek;

	for (uint32_t i = 0; i < peek->nr; i++)
		if (read_is_of(peek->reads[i], pg, page))
			return peek->reads[i]->buf;
	if (pg->look == NULL)
		return NULL;
	if (pg->states[page] == PAGE_READING && read_find(pg, page)->peek == peek)
		return pg->blank;
	if (!may_pass(pg, page))
		return NULL;
	pg->look->missed = true;
	page_read_soon(pg, page);
	if (pg->states[page] == PAGE_READING)
		read_find(pg, page)->peek = peek;
	return pg->blank;
}

void
pages_read_ahead(struct umem_pages *pg, uint64_t off, uint64_t bytes)
{
	for (uint64_t page = off >> pg->shift; page <= (off + bytes - 1) >> pg->shift; page++)
		if (pg->states[page] == 0 && page_place(pg, page).slot1 != 0)
			page_read_soon(pg, page);
}

/* ---- looks ---- */

static void
look_run(struct umem_pages *pg, struct page_look *look, umem_look_t fn, void *arg)
{
	D_ASSERT(pg->look == NULL);
	look->missed = false;
	look->rc = 0;
	look->read_nr = 0;
	pg->look = look;
	fn(arg);
	pg->look = NULL;
}

MAY_YIELD static int
look_wait(struct page_look *look)
{
	int rc = 0;

	for (uint32_t i = 0; i < look->read_nr; i++) {
		int read_rc = ult_eventual_wait(&look->reads[i]->done);

		rc = rc != 0 ? rc : read_rc;
		read_put(look->reads[i]);
	}
	return rc != 0 ? rc : look->rc;
}

bool
umem_is_warm(struct umem *u, umem_look_t fn, void *arg)
{
	struct page_look look;

	if (!umem_is_paged(u))
		return true;
	look_run(u->pages, &look, fn, arg);
	for (uint32_t i = 0; i < look.read_nr; i++)
		read_put(look.reads[i]);
	return !look.missed;
}

/** @peek may be NULL here. */
MAY_YIELD int
umem_peek(struct umem *u, struct umem_peek *peek, umem_look_t fn, void *arg)
{
	struct umem_pages *pg = u->pages;
	struct page_look   look;
	bool               missed = true;
	int                rc = 0;

	D_ASSERT(!u->tx.active && pg->scope_nr == 0 && pg->peek == NULL);
	cache_wait(pg->cache);
	for (uint32_t nr = 0; rc == 0 && missed && nr < LOOK_MAX; nr++) {
		pg->peek = peek;
		look_run(pg, &look, fn, arg);
		pg->peek = NULL;
		missed = look.missed;
		rc = look_wait(&look);
	}
	pg->peek = peek;
	if (peek != NULL)
		peek->saw_all = !missed;
	return rc != 0 && rc != -DER_NOMEM ? rc : umem_sight(u); /* a thread that waits needs no buffer */
}

void
umem_peek_end(struct umem *u, struct umem_peek *peek)
{
	u->pages->peek = NULL;
	peek->saw_all = false;
	while (peek->nr > 0)
		read_put(peek->reads[--peek->nr]);
}

MAY_YIELD int
umem_warm(struct umem *u, umem_look_t fn, void *arg)
{
	if (umem_is_paged(u))
		return umem_peek(u, NULL, fn, arg);
	cache_wait(u->pages->cache);
	return umem_sight(u);
}

struct piece {
	struct umem_pages *pg;
	uint64_t           off, bytes;
};

static void
piece_look(void *arg)
{
	const struct piece *p = arg;

	(void)pages_bring(p->pg, p->off, p->bytes, PAGE_HEAT_INDEX);
}

MAY_YIELD int
umem_keep(struct umem *u, uint64_t off, uint64_t bytes)
{
	struct piece p = {.pg = u->pages};
	int          rc = 0;

	for (p.off = off; rc == 0 && p.off < off + bytes; p.off += p.bytes) {
		p.bytes = MIN_OF(off + bytes, align_down(p.off, page_bytes(p.pg)) + PAGE_LOOK_MAX * page_bytes(p.pg)) - p.off;
		rc = umem_warm(u, piece_look, &p);
		if (rc == 0 && !pages_have(p.pg, p.off, p.bytes))
			rc = -DER_IO;
		if (rc == 0)
			umem_pin(u, u->base + p.off, p.bytes);
	}
	return rc;
}

/* ---- all pages ---- */

struct batch {
	struct umem_pages *pg;
	bool               redo_only;
	uint32_t           page; /**< those before it have been present */
	uint32_t           nr_max;
};

static void
batch_look(void *arg)
{
	struct batch      *b = arg;
	struct umem_pages *pg = b->pg;
	uint32_t           end = b->redo_only ? pg->page_nr : pg->top, nr = 0;

	for (uint32_t page = b->page; page < end && nr < b->nr_max; page++) {
		bool wanted = b->redo_only ? page_has_redo(pg, page) : pg->states[page] == 0 && page_place(pg, page).slot1 != 0;

		if (wanted) {
			(void)pages_bring(pg, (uint64_t)page << pg->shift, 1, 0);
			nr++;
		}
		if (!pg->look->missed)
			b->page = page + 1;
	}
	if (nr == 0)
		b->page = pg->page_nr;
}

/** Some more of them. */
MAY_YIELD static int
batch_read(struct batch *b)
{
	struct page_look look;
	uint32_t         try_nr = 0;
	int              rc;

	cache_wait(b->pg->cache);
	do {
		look_run(b->pg, &look, batch_look, b);
		rc = look_wait(&look);
	} while (umem_try_again(rc, &try_nr));
	if (!look.missed)
		ult_yield();
	return rc;
}

MAY_YIELD int
pages_read_all(struct umem_pages *pg, bool redo_only)
{
	struct batch b = {.pg = pg, .redo_only = redo_only, .nr_max = PAGE_LOOK_MAX};
	int          rc = 0;

	while (rc == 0 && b.page < pg->page_nr && (redo_only ? pg->redo_page_nr : pg->owed_nr) > 0)
		rc = batch_read(&b);
	D_ASSERT(rc != 0 || !redo_only || pg->redo_page_nr == 0);
	return rc;
}

static bool
rest_fits(const struct umem_pages *pg)
{
	return pg->owed_nr > 0 && pg->owed_nr * page_bytes(pg) <= cache_room(pg->cache);
}

MAY_YIELD static void
loader_main(void *arg)
{
	struct batch b = {.pg = arg, .nr_max = LOADER_NR};

	while (!b.pg->closing && b.page < b.pg->page_nr && rest_fits(b.pg) && batch_read(&b) == 0)
		;
}

void
pages_loader_start(struct umem_pages *pg)
{
	if (rest_fits(pg))
		(void)!ult_create(NULL, ULT_POOL_GENERIC, loader_main, pg, 0,
				  &pg->loader); /* else each is read when it is needed */
}

MAY_YIELD void
pages_reads_end(struct umem_pages *pg)
{
	struct page_read *r;

	pg->closing = true;
	if (pg->loader != NULL)
		ult_join(pg->loader);
	pg->loader = NULL;
	for (uint32_t i = 0; i < PAGE_READ_BUCKETS; i++) {
		while ((r = d_list_first(&pg->reads[i], struct page_read, link)) != NULL) {
			r->refs++;
			(void)ult_eventual_wait(&r->done);
			read_put(r);
		}
	}
	for (struct page_read **passed = pg->cache->passed; passed < pg->cache->passed + pg->cache->passed_nr; passed++) {
		if (*passed != NULL && (*passed)->pg == pg) {
			read_put(*passed);
			*passed = NULL;
		}
	}
	while ((r = d_list_first(&pg->spare_reads, struct page_read, link)) != NULL) {
		d_list_del(&r->link);
		read_free(r);
	}
	pg->spare_read_nr = 0;
}
