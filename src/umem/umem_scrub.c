/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Scrubbing: pages are read from their slots and compared with their checksums. One that has rotted and is in memory is made dirty,
 * so that it is written anew; one that is not is lost. The write lock is held, so no slot becomes another page's meanwhile.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include "base/crc32c.h"
#include "base/log.h"
#include "bio/bio_group.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_page.h"
#include "umem/umem_probe.h"

#define SCRUB_NR 32U /**< pages that are read at once */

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

static void
page_rotted(struct umem *u, uint32_t page, int rc)
{
	if (!(u->pages->states[page] & PAGE_PRESENT)) {
		page_lost(u->pages, page, rc);
		return;
	}
	if (rc == -DER_CSUM)
		bio_blob_note_csum_err(u->table->blob);
	D_ERROR("%s: page %u (byte %lu) is corrupt on the device, and will be rewritten. The device may be failing",
		bio_blob_name(u->table->blob), page, table_slot_off(u->table, u->table->places[page].slot1 - 1));
	ckpt_dirty(u->ckpt, (uint64_t)page << u->ckpt->shift, 1);
}

MAY_YIELD static int
scrub_some(struct umem *u, struct umem_scrub *s)
{
	struct umem_table *t = u->table;
	struct bio_group   group = {0};
	struct table_place places[SCRUB_NR];
	uint32_t           pages[SCRUB_NR], nr = 0;
	size_t             bytes = page_bytes(u->pages);
	int                read_rc;

	for (; s->page < t->page_top && nr < MIN_OF(SCRUB_NR, t->buf_bytes / bytes); s->page++) {
		if (t->places[s->page].slot1 == 0)
			continue;
		pages[nr] = s->page;
		places[nr] = t->places[s->page];
		bio_group_read(&group, t->blob, table_slot_off(t, places[nr].slot1 - 1),
			       &(struct iovec){t->buf + nr * bytes, bytes}, 1);
		nr++;
	}
	read_rc = bio_group_wait(&group);
	for (uint32_t i = 0; i < nr; i++) {
		int rc = image_verify(u, places[i], t->buf + i * bytes, read_rc);

		if (rc != 0 && rc != -DER_CSUM && rc != -DER_IO)
			return rc;
		s->checked_bytes += bytes;
		if (rc != 0 && t->places[pages[i]].slot1 != 0) {
			s->bad_nr++;
			page_rotted(u, pages[i], rc);
		}
	}
	return 0;
}

MAY_YIELD int
umem_scrub(struct umem *u, struct umem_scrub *scrub, uint64_t bytes)
{
	uint64_t before = scrub->checked_bytes;
	int      rc = u->err;

	while (rc == 0 && u->table != NULL && scrub->page < u->table->page_top && scrub->checked_bytes - before < bytes) {
		ult_mutex_lock(&u->ckpt->write_lock);
		rc = scrub_some(u, scrub);
		ult_mutex_unlock(&u->ckpt->write_lock);
	}
	scrub->ended = u->table == NULL || scrub->page >= u->table->page_top;
	return rc;
}

MAY_YIELD int
umem_probe(struct umem *u)
{
	struct meta_hdr_df hdr;

	return u->table != NULL ? table_hdr_read(u->table->blob, u->table->hdr->uuid, &hdr) : 0;
}
