/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Copies a closed heap into a larger metadata blob. Every allocation keeps its offset. The chunk table has no room to grow at the
 * start of the heap, so the copy has it in a large allocation at the start of the new space, which the blob's header names.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "bio/bio_group.h"
#include "platform/platform.h"
#include "umem/umem_int.h"
#include "umem/umem_stripe.h"

struct heap_copy {
	struct umem_table *from, *to;
	struct umem_stripes *from_stripes, *to_stripes;
	uint32_t             page_bytes;
	uint32_t           slot_nr; /**< slots of `to` that are written; they are filled in order */
};

/** Verifies the @image of a page, which was read with the result @rc. Parity restores a damaged one. */
static int
image_verify(const struct heap_copy *copy, struct table_place place, uint8_t *image, int rc)
{
	if (rc == 0 && d_crc32c(0, image, copy->page_bytes) == place.crc)
		return 0;
	return rc == 0 || rc == -DER_IO ? stripes_restore(copy->from_stripes, place, image) : rc;
}

/** Reads the pages of the range, which is page aligned, and verifies them. */
MAY_YIELD static int
read_range(struct heap_copy *copy, uint64_t off, uint64_t bytes, uint8_t *buf)
{
	int rc = 0;

	for (uint64_t done = 0; done < bytes && rc == 0; done += copy->page_bytes) {
		struct table_place place = copy->from->places[(off + done) / copy->page_bytes];

		memset(buf + done, 0, copy->page_bytes);
		if (place.slot1 == 0)
			continue;
		rc = bio_readv(copy->from->blob, table_slot_off(copy->from, place.slot1 - 1),
			       &(struct iovec){buf + done, copy->page_bytes}, 1);
		rc = image_verify(copy, place, buf + done, rc);
	}
	return rc;
}

MAY_YIELD static int
write_range(struct heap_copy *copy, uint64_t off, uint64_t bytes, uint8_t *buf)
{
	int rc = 0;

	for (uint64_t done = 0; done < bytes && rc == 0; done += copy->page_bytes) {
		uint32_t slot = copy->slot_nr++;

		copy->to->places[(off + done) / copy->page_bytes] =
			(struct table_place){slot + 1, d_crc32c(0, buf + done, copy->page_bytes)};
		rc = bio_writev(copy->to->blob, table_slot_off(copy->to, slot), &(struct iovec){buf + done, copy->page_bytes}, 1);
	}
	return rc;
}

MAY_YIELD static int
copy_first_page(struct heap_copy *copy)
{
	int rc = read_range(copy, 0, copy->page_bytes, copy->to->buf);

	((struct umem_heap_df *)copy->to->buf)->heap_bytes = copy->to->hdr->heap_bytes;
	return rc != 0 ? rc : write_range(copy, 0, copy->page_bytes, copy->to->buf);
}

MAY_YIELD static int
copy_chunk_table(struct heap_copy *copy)
{
	const struct meta_hdr_df *from = copy->from->hdr, *to = copy->to->hdr;
	uint64_t                  old_off = from->chunk_tab_off != 0 ? from->chunk_tab_off : UMEM_TAB_OFF;
	uint64_t                  old_bytes = heap_table_bytes(from->heap_bytes), lead = old_off % copy->page_bytes;
	uint64_t                  bytes = align_up(heap_table_bytes(to->heap_bytes), UMEM_CHUNK_BYTES);
	uint8_t                  *buf = aligned_alloc(BIO_BLOCK_BYTES, bytes + copy->page_bytes);
	struct umem_chunk_df     *tab = (struct umem_chunk_df *)buf;
	int rc = buf == NULL ? -DER_NOMEM : read_range(copy, old_off - lead, align_up(lead + old_bytes, copy->page_bytes), buf);

	if (rc == 0) {
		memmove(buf, buf + lead, old_bytes);
		memset(buf + old_bytes, 0, bytes - old_bytes);
		if (from->chunk_tab_off != 0) /* frees the table of an earlier growth */
			tab[from->chunk_tab_off / UMEM_CHUNK_BYTES] = (struct umem_chunk_df){0};
		tab[to->chunk_tab_off / UMEM_CHUNK_BYTES] =
			(struct umem_chunk_df){.kind = UMEM_CHUNK_LARGE, .chunk_nr = bytes / UMEM_CHUNK_BYTES};
		rc = write_range(copy, to->chunk_tab_off, bytes, buf);
	}
	free(buf);
	return rc;
}

/**
 * Copies the next pages from *@page on that have a slot. A lost page fails the copy: the read may be at fault.
 */
MAY_YIELD static int
copy_some_pages(struct heap_copy *copy, uint32_t *page)
{
	struct umem_table *from = copy->from, *to = copy->to;
	struct bio_group   group = {0};
	uint32_t           first_page = *page, first_slot = copy->slot_nr;
	size_t             bytes = 0;
	int                rc;

	for (; *page < from->page_nr && bytes < to->buf_bytes; (*page)++) {
		if (from->places[*page].slot1 == 0)
			continue;
		bio_group_read(&group, from->blob, table_slot_off(from, from->places[*page].slot1 - 1),
			       &(struct iovec){to->buf + bytes, copy->page_bytes}, 1);
		to->places[*page] = (struct table_place){++copy->slot_nr, from->places[*page].crc};
		bytes += copy->page_bytes;
	}
	D_ASSERT(copy->slot_nr <= to->page_nr); /* these slots are contiguous */
	rc = bio_group_wait(&group);
	for (uint32_t at = first_page; at < *page && rc == 0; at++)
		if (from->places[at].slot1 != 0)
			rc = image_verify(copy, from->places[at],
					  to->buf + (size_t)(to->places[at].slot1 - 1 - first_slot) * copy->page_bytes, 0);
	return rc != 0 || bytes == 0 ? rc
				     : bio_writev(to->blob, table_slot_off(to, first_slot), &(struct iovec){to->buf, bytes}, 1);
}

MAY_YIELD static int
copy_heap(struct heap_copy *copy)
{
	int rc = table_load(copy->from);

	if (rc == 0)
		rc = copy_first_page(copy);
	if (rc == 0)
		rc = copy_chunk_table(copy);
	for (uint32_t page = 1; page < copy->from->page_nr && rc == 0;)
		rc = copy_some_pages(copy, &page);
	for (uint32_t slot = 0; slot < copy->slot_nr; slot++)
		table_slot_take(copy->to, slot);
	for (uint32_t slot = 0; slot < copy->slot_nr && rc == 0; slot += META_STRIPE_SLOTS)
		rc = stripes_renew(copy->to_stripes, slot / META_STRIPE_SLOTS);
	if (rc == 0)
		rc = table_format(copy->to);
	return rc != 0 ? rc : table_hdr_write(copy->to);
}

/** The log must hold no transaction, because a replay would change the chunk table in its old place. */
MAY_YIELD static int
empty_log(const struct umem_attr *attr, const unsigned char uuid[16])
{
	for (int opening = 0; opening < 2; opening++) {
		struct umem *u;
		bool         was_empty;
		int          rc = umem_open(attr, uuid, &u);

		if (rc != 0)
			return rc;
		was_empty = u->replayed_tx_nr == 0;
		umem_close(u);
		if (was_empty)
			return 0;
	}
	return -DER_IO;
}

MAY_YIELD int
umem_copy_larger(const struct umem_attr *attr, const unsigned char uuid[16], struct bio_blob *to)
{
	struct heap_copy   copy = {0};
	struct meta_hdr_df hdr;
	int                rc = empty_log(attr, uuid);

	if (rc == 0)
		rc = table_hdr_read(attr->meta, uuid, &hdr);
	if (rc == 0)
		rc = table_create(NULL, attr->meta, &hdr, &copy.from);
	if (rc == 0)
		rc = table_hdr_grow(&hdr, bio_blob_bytes(to));
	if (rc == 0)
		rc = umem_check_bytes(hdr.heap_bytes, uuid, attr->cache != NULL && hdr.page_bytes >= plat_page_bytes());
	if (rc == 0)
		rc = table_create(NULL, to, &hdr, &copy.to);
	if (rc == 0)
		rc = stripes_create(copy.from, &copy.from_stripes);
	if (rc == 0)
		rc = stripes_create(copy.to, &copy.to_stripes);
	if (rc == 0) {
		copy.page_bytes = hdr.page_bytes;
		rc = copy_heap(&copy);
	}
	stripes_destroy(copy.from_stripes);
	stripes_destroy(copy.to_stripes);
	table_destroy(copy.from);
	table_destroy(copy.to);
	return rc;
}
