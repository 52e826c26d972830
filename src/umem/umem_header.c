/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The layout of the meta blob, and its header. */
#define D_LOGFAC LOG_FAC_UMEM

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "platform/platform.h"
#include "umem/umem_df.h"
#include "umem/umem_int.h"
#include "umem/umem_table.h"

static void
layout(uint64_t heap_bytes, uint32_t page_bytes, struct meta_hdr_df *hdr)
{
	uint64_t spare_bytes = MAX_OF(MIN_OF(heap_bytes / META_V3_PAGE_BYTES / 16, META_V3_ROUND_MAX), 8U) * META_V3_PAGE_BYTES;

	hdr->heap_bytes = heap_bytes;
	hdr->page_bytes = page_bytes;
	hdr->spare_nr = spare_bytes / page_bytes;
	hdr->table_off = UMEM_HDR_AREA;
	hdr->spare_off = hdr->table_off + align_up(heap_bytes / page_bytes * sizeof(struct meta_page_df), BIO_BLOCK_BYTES);
	hdr->pages_off = hdr->spare_off + BIO_BLOCK_BYTES + spare_bytes;
}

/** Memory is given back in pages of the machine. */
static uint32_t
new_page_bytes(void)
{
	return MIN_OF(MAX_OF(plat_page_bytes(), BIO_BLOCK_BYTES), UMEM_CHUNK_BYTES);
}

uint64_t
umem_blob_bytes(uint64_t heap_bytes)
{
	struct meta_hdr_df hdr;

	layout(heap_bytes, new_page_bytes(), &hdr);
	return hdr.pages_off + heap_bytes;
}

uint64_t
umem_heap_bytes(uint64_t meta_blob_bytes)
{
	uint64_t fits = 0, beyond = meta_blob_bytes / UMEM_CHUNK_BYTES + 1;

	while (beyond - fits > 1) {
		uint64_t nr = fits + (beyond - fits) / 2;

		*(umem_blob_bytes(nr * UMEM_CHUNK_BYTES) <= meta_blob_bytes ? &fits : &beyond) = nr;
	}
	return fits * UMEM_CHUNK_BYTES;
}

void
table_hdr_init(struct meta_hdr_df *hdr, uint64_t heap_bytes, const unsigned char uuid[16], uint64_t format_id)
{
	*hdr = (struct meta_hdr_df){.magic = META_HDR_MAGIC, .version = META_VERSION, .format_id = format_id};
	memcpy(hdr->uuid, uuid, sizeof(hdr->uuid));
	layout(heap_bytes, new_page_bytes(), hdr);
}

static bool
chunk_table_fits(const struct meta_hdr_df *hdr)
{
	if (hdr->version < META_VERSION_GROWN || (hdr->version == META_VERSION_MIRRORED && hdr->chunk_tab_off == 0))
		return hdr->chunk_tab_off == 0 && hdr->fixed_chunk_nr == 0;
	return hdr->chunk_tab_off % UMEM_CHUNK_BYTES == 0 && hdr->fixed_chunk_nr > 0 &&
	       hdr->fixed_chunk_nr <= hdr->chunk_tab_off / UMEM_CHUNK_BYTES &&
	       hdr->chunk_tab_off <= hdr->heap_bytes - heap_table_bytes(hdr->heap_bytes);
}

int
table_hdr_grow(struct meta_hdr_df *hdr, uint64_t blob_bytes)
{
	if (hdr->chunk_tab_off == 0)
		hdr->fixed_chunk_nr = heap_fixed_chunk_nr(hdr->heap_bytes);
	hdr->version = META_VERSION_GROWN;
	hdr->chunk_tab_off = hdr->heap_bytes;
	layout(umem_heap_bytes(blob_bytes), hdr->page_bytes, hdr);
	while (hdr->pages_off + hdr->heap_bytes > blob_bytes) /* its pages are smaller than this machine's */
		layout(hdr->heap_bytes - UMEM_CHUNK_BYTES, hdr->page_bytes, hdr);
	return chunk_table_fits(hdr) ? 0 : -DER_NOSPACE;
}

static uint32_t
hdr_crc(const struct meta_hdr_df *hdr)
{
	struct meta_hdr_df copy = *hdr;

	copy.crc = 0;
	return d_crc32c(0, &copy, sizeof(copy));
}

static bool
version_is_read(uint32_t version)
{
	return version >= META_VERSION_RELEASED && version <= META_VERSION_MIRRORED;
}

static bool
hdr_good(const struct bio_blob *blob, const unsigned char uuid[16], const struct meta_hdr_df *hdr)
{
	struct meta_hdr_df want;

	if (hdr->magic != META_HDR_MAGIC || hdr->crc != hdr_crc(hdr) || memcmp(hdr->uuid, uuid, sizeof(hdr->uuid)) != 0)
		return false;
	if (!version_is_read(hdr->version))
		return true;
	if (!chunk_table_fits(hdr) || hdr->page_bytes < BIO_BLOCK_BYTES || UMEM_CHUNK_BYTES % hdr->page_bytes != 0 ||
	    hdr->heap_bytes % UMEM_CHUNK_BYTES != 0 || hdr->heap_bytes > bio_blob_bytes(blob) ||
	    (hdr->version == META_VERSION_RELEASED && hdr->page_bytes != META_V3_PAGE_BYTES))
		return false;
	layout(hdr->heap_bytes, hdr->page_bytes, &want);
	return want.pages_off + hdr->heap_bytes <= bio_blob_bytes(blob) && hdr->spare_nr == want.spare_nr &&
	       hdr->table_off == want.table_off && hdr->spare_off == want.spare_off && hdr->pages_off == want.pages_off;
}

/** While one copy has the released version, no page has been written since: the conversion is done again. */
static int
hdr_choose(struct bio_blob *blob, const unsigned char uuid[16], const struct meta_hdr_df *copies, struct meta_hdr_df *ret_hdr)
{
	bool good[2] = {hdr_good(blob, uuid, &copies[0]), hdr_good(blob, uuid, &copies[1])};
	int  use = !good[0] || (good[1] && copies[1].version == META_VERSION_RELEASED);

	if (!good[use]) {
		D_ERROR("%s: both copies of the header are damaged, or it is not of this pool; nothing was changed. Restore the "
			"device, or destroy this pool shard and rebuild it",
			bio_blob_name(blob));
		return -DER_DF_INVAL;
	}
	if (!good[!use])
		D_WARN("%s: copy %d of the header is damaged; using the other one. The device may be failing", bio_blob_name(blob),
		       !use);
	if (!version_is_read(copies[use].version)) {
		D_ERROR("%s: format %u, this program reads %u to %u", bio_blob_name(blob), copies[use].version,
			META_VERSION_RELEASED, META_VERSION_MIRRORED);
		return -DER_DF_INCOMPT;
	}
	*ret_hdr = copies[use];
	return 0;
}

MAY_YIELD int
hdr_copies_read(struct bio_blob *blob, void *copies)
{
	int rc = bio_readv(blob, 0, &(struct iovec){copies, (size_t)UMEM_HDR_AREA}, 1);

	if (rc != -DER_IO)
		return rc;
	for (size_t off = 0; off < (size_t)UMEM_HDR_AREA; off += BIO_BLOCK_BYTES) {
		if (bio_readv(blob, off, &(struct iovec){(uint8_t *)copies + off, BIO_BLOCK_BYTES}, 1) == 0)
			rc = 0;
		else
			memset((uint8_t *)copies + off, 0, BIO_BLOCK_BYTES);
	}
	return rc;
}

MAY_YIELD int
table_hdr_read(struct bio_blob *blob, const unsigned char uuid[16], struct meta_hdr_df *ret_hdr)
{
	struct meta_hdr_df *copies = aligned_alloc(BIO_BLOCK_BYTES, 2 * sizeof(*copies));
	int                 rc = copies == NULL ? -DER_NOMEM : hdr_copies_read(blob, copies);

	if (rc == 0)
		rc = hdr_choose(blob, uuid, copies, ret_hdr);
	free(copies);
	return rc;
}

MAY_YIELD int
table_hdr_write(struct umem_table *t)
{
	uint32_t try_nr = 0;
	int rc = 0;

	t->hdr->version = MAX_OF(t->hdr->version, META_VERSION);
	t->hdr->crc = hdr_crc(t->hdr);
	for (uint64_t copy = 0; rc == 0 && copy < 2; copy++) {
		do
			rc = bio_writev_flush(t->blob, copy * BIO_BLOCK_BYTES, &(struct iovec){t->hdr, BIO_BLOCK_BYTES}, 1);
		while (umem_try_again(rc, &try_nr));
	}
	return rc;
}
