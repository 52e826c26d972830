/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Dirty pages go to free slots of the meta blob, in rounds: when the cache wants to drop them, and all of them for a checkpoint,
 * which then commits the table (umem_table.c) and trims the log.
 *
 * Commits go on meanwhile. A page is copied as it is at that moment, so it may hold transactions that are newer than the
 * checkpoint's; replay repeats them, which changes nothing (redo is physical).
 *
 * Invariants, checked by ckpt_check_invariants():
 *  1. The log is trimmed to a position only when the stored table names a later copy of every page that was dirtied before that
 *     position. A page that is dirtied again has its dirty bit set again.
 *  2. A page is PAGE_WRITING, and stays in memory, from the moment it is copied until the table has its new location.
 * tests/unit/umem/test_durable.c tests item 1 with power losses.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include "umem/umem_ckpt.h"

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/invariants.h"
#include "base/log.h"
#include "bio/bio_group.h"
#include "umem/umem_carry.h"
#include "umem/umem_log.h"
#include "umem/umem_page.h"

#define ROUND_MAX  META_STRIPE_SLOTS
#define COPY_BYTES (256U << 10) /**< between two yields */

/* ---- a round ---- */

/** Its images lie in the table's buffer. */
struct round {
	uint32_t           nr;
	uint32_t           pages[ROUND_MAX];
	struct table_place places[ROUND_MAX];
};

static uint32_t
round_max(const struct umem_ckpt *ck)
{
	return MIN_OF(ck->u->table->buf_bytes >> ck->shift, ROUND_MAX);
}

static void
round_add(struct umem_ckpt *ck, struct round *r, uint32_t page)
{
	struct umem_pages *pg = ck->u->pages;
	uint8_t           *image = ck->u->table->buf + ((size_t)r->nr << ck->shift);

	D_ASSERT((pg->states[page] & (PAGE_PRESENT | PAGE_WRITING)) == PAGE_PRESENT && !ck->u->tx.active);
	bit_clear(ck->dirty, page);
	ck->dirty_nr--;
	pg->states[page] |= PAGE_WRITING;
	memcpy(image, page_ptr(pg, page), page_bytes(pg));
	r->pages[r->nr] = page;
	r->places[r->nr++] = (struct table_place){stripes_take(ck->stripes) + 1, d_crc32c(0, image, page_bytes(pg))};
}

/** Slots that are neighbours in one write. */
MAY_YIELD static int
round_send(struct umem_ckpt *ck, const struct round *r)
{
	struct umem_table *t = ck->u->table;
	struct bio_group   group = {0};

	for (uint32_t i = 0, run; i < r->nr; i += run) {
		uint64_t off = table_slot_off(t, r->places[i].slot1 - 1);

		for (run = 1;
		     i + run < r->nr && table_slot_off(t, r->places[i + run].slot1 - 1) == off + ((uint64_t)run << ck->shift);)
			run++;
		bio_group_write(&group, t->blob, off,
				&(struct iovec){t->buf + ((size_t)i << ck->shift), (size_t)run << ck->shift}, 1);
	}
	return bio_group_wait(&group);
}

/** Checks a round whose writes have ended, before the table learns of them. */
static void
ckpt_check_invariants(const struct umem_ckpt *ck, const struct round *r)
{
	for (uint32_t i = 0; i < r->nr; i++) {
		D_ASSERT((ck->u->pages->states[r->pages[i]] & (PAGE_PRESENT | PAGE_WRITING)) == (PAGE_PRESENT | PAGE_WRITING));
		D_ASSERT(bit_get(ck->u->table->taken, r->places[i].slot1 - 1));
	}
}

/** With the write lock. Pages that could not be written are dirty again. */
MAY_YIELD static int
round_run(struct umem_ckpt *ck, const uint32_t *pages, uint32_t nr)
{
	struct umem *u = ck->u;
	struct round r = {.nr = 0};
	uint32_t     try_nr = 0;
	int          rc = u->err;

	D_ASSERT(nr <= round_max(ck));
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < nr; i++) {
		if (!bit_get(ck->dirty, pages[i]))
			continue;
		round_add(ck, &r, pages[i]);
		if (((size_t)r.nr << ck->shift) % COPY_BYTES == 0 && i + 1 < nr)
			ult_yield();
	}
	do
		rc = round_send(ck, &r);
	while (umem_try_again(rc, &try_nr));
	D_CHECK_INVARIANTS(ckpt_check_invariants(ck, &r));
	for (uint32_t i = 0; i < r.nr; i++) {
		u->pages->states[r.pages[i]] &= ~PAGE_WRITING;
		if (rc != 0) {
			ckpt_dirty(ck, (uint64_t)r.pages[i] << ck->shift, 1);
			continue;
		}
		stripes_written(ck->stripes, r.places[i], u->table->buf + ((size_t)i << ck->shift));
		table_set(u->table, r.pages[i], r.places[i]);
	}
	u->pages->cache->stat.write_nr += r.nr;
	return rc;
}

MAY_YIELD int
ckpt_write(struct umem_ckpt *ck, const uint32_t *pages, uint32_t nr)
{
	int rc = 0, parity_rc;

	ult_mutex_lock(&ck->write_lock);
	for (uint32_t i = 0, room = 0; rc == 0 && i < nr; i += room) {
		rc = ck->u->err != 0 ? ck->u->err : stripes_make_room(ck->stripes, &room);
		room = MIN_OF(room, round_max(ck));
		if (rc == 0)
			rc = round_run(ck, pages + i, MIN_OF(nr - i, room));
	}
	parity_rc = stripes_wait(ck->stripes);
	rc = rc != 0 ? rc : parity_rc;
	if (rc != 0)
		umem_fail(ck->u, rc, "writing pages", ck->u->table->blob);
	ult_mutex_unlock(&ck->write_lock);
	return rc;
}

/* ---- checkpoints ---- */

MAY_YIELD int
ckpt_write_dirty(struct umem_ckpt *ck)
{
	uint32_t pages[ROUND_MAX], nr, end = ck->u->pages->top;
	int      rc = 0;

	for (uint32_t page = 0; rc == 0 && page < end;) {
		for (nr = 0; nr < round_max(ck) && (page = bit_next(ck->dirty, page, end)) < end;)
			pages[nr++] = page++;
		rc = ckpt_write(ck, pages, nr);
	}
	ult_mutex_lock(&ck->write_lock); /* the cache's round has ended then */
	if (rc == 0)
		rc = ck->u->err != 0 ? ck->u->err : stripes_commit(ck->stripes);
	if (rc != 0)
		umem_fail(ck->u, rc, "a checkpoint", ck->u->table->blob);
	ult_mutex_unlock(&ck->write_lock);
	return rc;
}

MAY_YIELD static int
checkpoint_locked(struct umem *u)
{
	struct umem_ckpt *ck = u->ckpt;
	uint64_t          seq = u->last_seq;
	uint64_t          vpos;
	int               rc;

	if (u->err != 0 || (seq == ck->done_seq && ck->dirty_nr == 0 && u->table->changed_nr == 0))
		return u->err;
	vpos = log_cut(u->log);
	rc = pages_read_all(u->pages, true);
	if (rc == 0)
		rc = ckpt_write_dirty(ck);
	if (rc == 0)
		rc = umem_wait_durable(u, seq);
	if (rc == 0)
		rc = carry_wait(u, seq);
	if (rc == 0)
		rc = log_trim(u->log, vpos, seq);
	if (rc != 0) {
		umem_fail(u, rc, "a checkpoint", u->table->blob);
		return u->err;
	}
	ck->done_seq = seq;
	ck->checkpoint_nr++;
	return 0;
}

MAY_YIELD int
umem_checkpoint(struct umem *u)
{
	int rc;

	if (u->ckpt == NULL)
		return 0;
	ult_mutex_lock(&u->ckpt->lock);
	rc = checkpoint_locked(u);
	ult_mutex_unlock(&u->ckpt->lock);
	return rc;
}

/* ---- in the background ---- */

void
ckpt_kick(struct umem_ckpt *ck)
{
	ck->due = true;
	ckpt_wake(ck);
}

void
ckpt_wake(struct umem_ckpt *ck)
{
	if (!ult_eventual_is_set(&ck->wake))
		ult_eventual_set(&ck->wake, 0);
}

MAY_YIELD static void
ckpt_main(void *arg)
{
	struct umem_ckpt *ck = arg;
	int               value, rc;

	while (!ck->stop) {
		rc = ult_eventual_timedwait(&ck->wake, ck->interval_ns, &value);
		if (rc == 0)
			ult_eventual_reset(&ck->wake);
		if (ck->stop || (rc == 0 && !ck->due))
			continue;
		ck->due = false;
		if (umem_checkpoint(ck->u) != 0)
			return; /* said so; the heap accepts nothing any more */
	}
}

MAY_YIELD int
ckpt_start(struct umem_ckpt *ck)
{
	return ult_create(NULL, ULT_POOL_GENERIC, ckpt_main, ck, 0, &ck->ult);
}

MAY_YIELD void
ckpt_stop(struct umem_ckpt *ck)
{
	if (ck->ult == NULL)
		return;
	ck->stop = true;
	ckpt_wake(ck);
	ult_join(ck->ult);
	ck->ult = NULL;
}

/* ---- life ---- */

int
ckpt_create(struct umem *u, struct umem_ckpt **ret_ckpt)
{
	struct umem_ckpt *ck = calloc(1, sizeof(*ck));

	if (ck == NULL)
		return -DER_NOMEM;
	ck->dirty = calloc(u->table->page_nr / 64 + 1, sizeof(*ck->dirty));
	if (ck->dirty == NULL || stripes_create(u->table, &ck->stripes) != 0) {
		ckpt_destroy(ck);
		return -DER_NOMEM;
	}
	ck->u = u;
	ck->shift = __builtin_ctz(u->table->hdr->page_bytes);
	ult_mutex_init(&ck->lock);
	ult_mutex_init(&ck->write_lock);
	ult_eventual_init(&ck->wake);
	*ret_ckpt = ck;
	return 0;
}

void
ckpt_destroy(struct umem_ckpt *ck)
{
	if (ck == NULL)
		return;
	D_ASSERT(ck->ult == NULL);
	stripes_destroy(ck->stripes);
	free(ck->dirty);
	free(ck);
}
