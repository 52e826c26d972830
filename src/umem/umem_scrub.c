/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Scrubbing verifies all that the meta blob holds, and the headers of the log. A page that has rotted is restored from memory or
 * from parity, and is written anew. Each step holds the write lock, so no slot becomes another page's meanwhile.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include <string.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "bio/bio_group.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_log.h"
#include "umem/umem_page.h"
#include "umem/umem_probe.h"

#define SCRUB_NR 32U /**< pages that are read at once */

/** Parity comes last, because it is computed from the slots in which the repaired pages lie. */
enum scrub_phase { SCRUB_PAGES, SCRUB_TABLE, SCRUB_COPIES, SCRUB_PARITY, SCRUB_ENDED };

static void
phase_end_if(struct umem_scrub *s, bool is_complete)
{
	if (!is_complete)
		return;
	s->phase++;
	s->at = 0;
}

/** @read_rc: of all that were read with it. */
MAY_YIELD static int
image_verify(struct umem *u, struct table_place place, uint8_t *image, int read_rc)
{
	struct iovec iov = {image, page_bytes(u->pages)};

	if (read_rc == 0 && d_crc32c(0, image, iov.iov_len) == place.crc)
		return 0;
	read_rc = bio_readv(u->table->blob, table_slot_off(u->table, place.slot1 - 1), &iov, 1);
	if (read_rc != 0)
		return read_rc;
	return d_crc32c(0, image, iov.iov_len) == place.crc ? 0 : -DER_CSUM;
}

/** A lost page is no error of the scrub. */
static int
page_rotted(struct umem *u, uint32_t page, uint8_t *image, int read_rc)
{
	int rc;

	if (u->pages->states[page] & PAGE_PRESENT) {
		table_note_repair(u->table, "a page", table_slot_off(u->table, u->table->places[page].slot1 - 1));
		page_rewrite(u->pages, page, NULL);
		return 0;
	}
	rc = page_restore(u->pages, page, image, read_rc);
	return rc == read_rc ? 0 : rc;
}

MAY_YIELD static int
pages_scrub(struct umem *u, struct umem_scrub *s)
{
	struct umem_table *t = u->table;
	struct bio_group   group = {0};
	struct table_place places[SCRUB_NR];
	uint32_t           pages[SCRUB_NR], nr = 0, page = s->at;
	size_t             bytes = page_bytes(u->pages);
	int                read_rc;

	for (; page < t->page_top && nr < MIN_OF(SCRUB_NR, t->buf_bytes / bytes); page++) {
		if (t->places[page].slot1 == 0)
			continue;
		pages[nr] = page;
		places[nr] = t->places[page];
		bio_group_read(&group, t->blob, table_slot_off(t, places[nr].slot1 - 1),
			       &(struct iovec){t->buf + nr * bytes, bytes}, 1);
		nr++;
	}
	read_rc = bio_group_wait(&group);
	for (uint32_t i = 0; i < nr; i++) {
		int rc = image_verify(u, places[i], t->buf + i * bytes, read_rc);

		s->at = pages[i]; /* After an error, the scrub continues here. */
		if (rc != 0 && rc != -DER_CSUM && rc != -DER_IO)
			return rc;
		s->checked_bytes += bytes;
		if (t->places[pages[i]].slot1 == 0)
			continue;
		s->bad_nr += rc != 0;
		if (rc != 0)
			rc = page_rotted(u, pages[i], t->buf + i * bytes, rc);
		else if (stripes_want_moved(u->ckpt->stripes, places[i]))
			page_rewrite(u->pages, pages[i], t->buf + i * bytes);
		if (rc != 0)
			return rc;
	}
	s->at = page;
	phase_end_if(s, page >= t->page_top);
	return 0;
}

/** Rewrites each copy of the header of @blob that differs from @hdr. */
MAY_YIELD static int
headers_scrub(struct umem_table *t, struct bio_blob *blob, void *hdr)
{
	int read_rc = hdr_copies_read(blob, t->buf), rc = read_rc == -DER_IO ? 0 : read_rc;

	for (size_t off = 0; rc == 0 && off < (size_t)UMEM_HDR_AREA; off += BIO_BLOCK_BYTES) {
		if (read_rc == 0 && memcmp(t->buf + off, hdr, BIO_BLOCK_BYTES) == 0)
			continue;
		table_note_repair(t, blob == t->blob ? "a header" : "a header of its log", off);
		rc = bio_writev_flush(blob, off, &(struct iovec){hdr, BIO_BLOCK_BYTES}, 1);
	}
	return rc;
}

MAY_YIELD static int
copies_scrub(struct umem *u)
{
	int rc = stripes_commit(u->ckpt->stripes);

	if (rc == 0)
		rc = table_mirror_begin(u->table);
	if (rc != 0) {
		umem_fail(u, rc, "writing the page table", u->table->blob);
		return rc;
	}
	ult_mutex_lock(&u->log->hdr_lock);
	rc = u->err != 0 ? u->err : headers_scrub(u->table, u->log->blob, u->log->hdr);
	ult_mutex_unlock(&u->log->hdr_lock);
	return rc != 0 ? rc : headers_scrub(u->table, u->table->blob, u->table->hdr);
}

MAY_YIELD static int
parity_scrub(struct umem *u, struct umem_scrub *s)
{
	struct umem_table *t = u->table;
	uint32_t           slot = bit_next(t->taken, s->at, t->slot_nr);
	int                rc = slot < t->slot_nr ? stripes_renew(u->ckpt->stripes, slot / META_STRIPE_SLOTS) : bio_flush(t->blob);

	if (rc != 0)
		return rc;
	s->at = align_up(slot + 1, META_STRIPE_SLOTS);
	phase_end_if(s, slot == t->slot_nr);
	return 0;
}

MAY_YIELD static int
scrub_step(struct umem *u, struct umem_scrub *s)
{
	int rc;

	switch (s->phase) {
	case SCRUB_PAGES:
		return pages_scrub(u, s);
	case SCRUB_TABLE:
		rc = table_scrub(u->table, &s->at);
		phase_end_if(s, s->at == u->table->page_nr);
		return rc;
	case SCRUB_COPIES:
		rc = copies_scrub(u);
		phase_end_if(s, rc == 0);
		return rc;
	default:
		return parity_scrub(u, s);
	}
}

MAY_YIELD int
umem_scrub(struct umem *u, struct umem_scrub *scrub, uint64_t bytes)
{
	int      rc = u->err;

	if (u->table == NULL)
		scrub->phase = SCRUB_ENDED;
	for (uint64_t done = 0; rc == 0 && scrub->phase != SCRUB_ENDED && done < bytes; done += SCRUB_NR * page_bytes(u->pages)) {
		rc = scrub->phase == SCRUB_COPIES ? ckpt_write_dirty(u->ckpt) : 0;
		ult_mutex_lock(&u->ckpt->write_lock);
		if (rc == 0)
			rc = u->err != 0 ? u->err : scrub_step(u, scrub);
		ult_mutex_unlock(&u->ckpt->write_lock);
	}
	scrub->ended = scrub->phase == SCRUB_ENDED;
	return rc;
}

MAY_YIELD int
umem_probe(struct umem *u)
{
	struct meta_hdr_df hdr;

	return u->table != NULL ? table_hdr_read(u->table->blob, u->table->hdr->uuid, &hdr) : 0;
}

void
umem_set_repair_fn(struct umem *u, void (*fn)(void *arg), void *arg)
{
	if (u->table == NULL)
		return;
	u->table->repair_fn = fn;
	u->table->repair_arg = arg;
}
