/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The page table of a heap: in which slot of the meta blob each page lies, and its checksum. */
#pragma once

#include "umem/umem_media_df.h"

struct bio_group;
struct umem;

/** bio_group_read() or bio_group_write() */
typedef void (*table_io_t)(struct bio_group *group, struct bio_blob *blob, uint64_t off, const struct iovec *iov, int nr);

/** Zeroed: the page is nowhere, and reads as zeroes. */
struct table_place {
	uint32_t slot1; /**< the slot, plus one */
	uint32_t crc;
};

struct umem_table {
	struct umem        *u;
	struct bio_blob    *blob;
	struct meta_hdr_df *hdr; /**< block aligned */
	uint8_t            *buf; /**< block aligned, buf_bytes: for whoever writes pages or the table */
	uint32_t            buf_bytes;
	uint32_t            page_nr, slot_nr;
	struct table_place *places;  /**< [page_nr] */
	uint64_t           *changed; /**< bit a block of the table: it is not on the medium as it is here */
	uint32_t            changed_nr;
	uint32_t            placed_nr; /**< pages that are somewhere */
	uint32_t            page_top;  /**< none of them is at or above it */
	uint64_t           *taken;     /**< bit a slot */
	uint64_t           *left[2];   /**< the same: its page has gone since the last commit began; before that */
	uint64_t           *bad;       /**< a bit for each block of the blob: the device was blamed for it; NULL: for none */
	uint32_t            taken_nr, slot_top;
	uint32_t            mirror_first; /**< the first slot of the table's mirror */
	uint64_t            repaired_nr;  /**< blocks and pages that were damaged, and that parity or a second copy has restored */
	bool                begun; /**< pages may be written */

	void (*repair_fn)(void *arg); /**< umem_set_repair_fn() */
	void *repair_arg;
};

/** The header of a new heap. */
void table_hdr_init(struct meta_hdr_df *hdr, uint64_t heap_bytes, const unsigned char uuid[16], uint64_t format_id);
/** Changes @hdr for a larger blob. Errors: NOSPACE the new space cannot hold the chunk table */
int table_hdr_grow(struct meta_hdr_df *hdr, uint64_t blob_bytes) MUST_CHECK;
/** Errors: DF_INVAL, DF_INCOMPT, IO, NOMEM */
MAY_YIELD int table_hdr_read(struct bio_blob *blob, const unsigned char uuid[16], struct meta_hdr_df *ret_hdr) MUST_CHECK;
MAY_YIELD int table_hdr_write(struct umem_table *t) MUST_CHECK;
/** Reads the two blocks at the start of @blob. If only one is unreadable, it gives zeroes. */
MAY_YIELD int hdr_copies_read(struct bio_blob *blob, void *copies) MUST_CHECK;

/** All pages are nowhere. */
int  table_create(struct umem *u, struct bio_blob *blob, const struct meta_hdr_df *hdr, struct umem_table **ret_table) MUST_CHECK;
void table_destroy(struct umem_table *t);
/** Writes all entries; pages may be written afterwards. */
MAY_YIELD int table_format(struct umem_table *t) MUST_CHECK;
/** Read and check it; nothing is written. */
MAY_YIELD int table_load(struct umem_table *t) MUST_CHECK;
/** Before the first page is written. */
MAY_YIELD int table_begin(struct umem_table *t) MUST_CHECK;

uint64_t table_slot_off(const struct umem_table *t, uint32_t slot);
void table_slot_take(struct umem_table *t, uint32_t slot);
/** The page was written to a slot that was taken for it; a zeroed @place: nobody needs it any more. */
void table_set(struct umem_table *t, uint32_t page, struct table_place place);
/** Make the table durable as it is, and free the slots that pages have left. No page is being written meanwhile. */
MAY_YIELD int table_commit(struct umem_table *t) MUST_CHECK;
/** Writes the table's mirror, unless it exists or pages are in its slots. Nothing has changed since the last commit. */
MAY_YIELD int table_mirror_begin(struct umem_table *t) MUST_CHECK;
/** Before a page is written to a slot of the mirror. */
MAY_YIELD int table_mirror_end(struct umem_table *t) MUST_CHECK;
/** Verifies the stored entries of some pages from *@page on, and advances it. The next commit rewrites the wrong ones. */
MAY_YIELD int table_scrub(struct umem_table *t, uint32_t *page) MUST_CHECK;
/** Logs and counts damage at the byte @off of the blob, which has cost nothing. */
void table_note_repair(struct umem_table *t, const char *what, uint64_t off);
/** Remembers that the page at the byte @off of the blob is bad. Returns false if that was known. */
bool table_note_bad(struct umem_table *t, uint64_t off);
/** The entry that says so on the medium. */
struct meta_page_df table_entry(const struct meta_hdr_df *hdr, uint32_t page, struct table_place place);
int                 table_check(const struct umem_table *t) MUST_CHECK;

static inline bool
bit_get(const uint64_t *bits, uint64_t idx)
{
	return (bits[idx / 64] >> (idx % 64) & 1) != 0;
}

static inline void
bit_set(uint64_t *bits, uint64_t idx)
{
	bits[idx / 64] |= 1ULL << (idx % 64);
}

static inline void
bit_clear(uint64_t *bits, uint64_t idx)
{
	bits[idx / 64] &= ~(1ULL << (idx % 64));
}

/** The first bit of [@from, @end) that is set; @end: none. */
static inline uint64_t
bit_next(const uint64_t *bits, uint64_t from, uint64_t end)
{
	while (from < end && bits[from / 64] >> (from % 64) == 0)
		from = (from / 64 + 1) * 64;
	return from >= end ? end : MIN_OF(from + __builtin_ctzll(bits[from / 64] >> (from % 64)), end);
}
