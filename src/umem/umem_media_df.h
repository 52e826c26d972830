/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the heap keeps on its two blobs. Little-endian. Drawn in docs/internals/formats/log.md and heap.md.
 *
 *   log blob:  header, header copy (a block each), then the ring
 *   meta blob: header, header copy, page table, spare slots, slots
 */
#pragma once

#include "bio/bio.h"

#define UMEM_HDR_AREA (2U * BIO_BLOCK_BYTES)

/* ---- log ---- */

#define WAL_VERSION     5U
#define WAL_VERSION_MIN 3U /**< carries no data, and has neither start_gen nor reach_vpos */
#define WAL_HDR_MAGIC   0x6c6177736f616464ULL
#define WAL_BATCH_MAGIC 0x62576144u

struct wal_hdr_df {
	uint64_t      magic;
	uint32_t      version;
	uint32_t      crc; /**< of the block with this field zero */
	unsigned char uuid[16];
	uint64_t      format_id;  /**< same in the meta header */
	uint64_t      hdr_seq;    /**< the copy with the higher one is in force */
	uint64_t      gen;        /**< of the opening that wrote it; batches carry it */
	uint64_t      ring_bytes;
	uint64_t      start_vpos; /**< where replay begins; position in the ring = vpos % ring_bytes */
	uint64_t      start_seq;  /**< first transaction that is not in the checkpoint */
	uint64_t      clean;      /**< 1: closed, the log holds nothing; 0: replay */
	uint64_t      start_gen;  /**< no batch that replay needs is of an earlier opening; 0: gen */
	uint64_t      reach_vpos; /**< no batch begins at or behind it; 0: not known */
	uint8_t       reserved[BIO_BLOCK_BYTES - 104];
};
static_assert(sizeof(struct wal_hdr_df) == BIO_BLOCK_BYTES, "durable layout");

/** Begins at a block; one write and one flush. */
struct wal_batch_df {
	uint32_t magic;
	uint32_t crc; /**< of header, with this field zero, and records */
	uint64_t format_id;
	uint64_t gen;
	uint64_t vpos;
	uint64_t seq_first;   /**< of the first record, or the next to come */
	uint64_t hash;        /**< log_batch_hash(); earlier releases write seq_first - 1, and ignore it */
	uint32_t rec_nr;      /**< 0: a seal, written when the log falls idle */
	uint32_t len_bytes;   /**< header and records, without padding */
	uint32_t flags;       /**< WAL_BATCH_* */
	uint32_t unplaced_nr; /**< what so many of the last transactions, to this batch's end, carried may not be in place */
};
#define WAL_BATCH_DATA 1u /**< a record notes data */
static_assert(sizeof(struct wal_batch_df) == 64, "durable layout");

/** A transaction; its number is that of the batch's first and its place behind it. */
struct wal_rec_df {
	uint32_t len_bytes; /**< of the entries that follow */
	uint32_t entry_nr;
};
static_assert(sizeof(struct wal_rec_df) == 8, "durable layout");

/**
 * An entry begins with a word: offset << 18 | length << 2 | kind. A length of 0: it did not fit, and is the next word.
 * It is a changed range of the heap, and REDO_WRITE is followed by its bytes, padded to 8. Or, REDO_DATA, first in its
 * record: blocks of the data blob that were written, perhaps not flushed, before the record was; offset and length
 * count blocks, and struct wal_data_df follows. With WAL_DATA_CARRIED they were not written, and their bytes follow that.
 */
typedef uint64_t wal_entry_t;
#define WAL_ENTRY_LEN_MAX 0xffffu
#define WAL_ENTRY_OFF_MAX ((1ULL << 46) - 1)

enum wal_kind { REDO_WRITE = 1, REDO_ZERO = 2, REDO_DATA = 3 };

struct wal_data_df {
	uint32_t crc; /**< of the bytes on the data blob */
	uint32_t flags;
};
#define WAL_DATA_CARRIED 1u
static_assert(sizeof(struct wal_data_df) == 8, "durable layout");

/* ---- checkpoint ---- */

#define META_HDR_MAGIC        0x6174656d6f616464ULL
#define META_VERSION          4U
#define META_VERSION_GROWN    5U /**< the chunk table is at chunk_tab_off */
#define META_VERSION_MIRRORED 6U /**< either of those, and the highest slots hold a mirror of the page table */
#define META_VERSION_RELEASED 3U /**< each page lies in the slot of its number */
#define META_SLOT_MIX         0x9e3779b1U
#define META_SLOT_UNMIX       0x0e8b2f51U

struct meta_hdr_df {
	uint64_t      magic;
	uint32_t      version;
	uint32_t      crc; /**< of the block with this field zero */
	unsigned char uuid[16];
	uint64_t      format_id;
	uint64_t      heap_bytes;
	uint32_t      page_bytes;
	uint32_t      spare_nr; /**< slots beyond one for each page */
	uint64_t      table_off;
	uint64_t      spare_off; /**< a block, then the spare slots */
	uint64_t      pages_off;
	uint64_t      chunk_tab_off;  /**< in the heap; 0 unless the heap has grown, as is the next member */
	uint64_t      fixed_chunk_nr; /**< as the heap was formatted */
	uint8_t       reserved[BIO_BLOCK_BYTES - 96];
};
static_assert(sizeof(struct meta_hdr_df) == BIO_BLOCK_BYTES, "durable layout");

/** Entry of the page table, by page number. */
struct meta_page_df {
	uint32_t crc;   /**< of the page; 0 when it is nowhere */
	uint32_t check; /**< CRC-32C of (format_id, page number, crc, is it somewhere) ^ (slot ^ page number) * META_SLOT_MIX */
};
static_assert(sizeof(struct meta_page_df) == 8, "durable layout");

#define META_STRIPE_MAGIC 0x6570697274536164ULL
#define META_STRIPE_SLOTS 128U
#define META_PARITY_NR    4U
#define META_AREA_SLOTS   (META_PARITY_NR + 2U) /**< a descriptor, the rows of parity, and the descriptor again */

/** Says from which bytes the parity of a stripe was computed. */
struct meta_stripe_df {
	uint64_t magic;
	uint64_t format_id;
	uint64_t members[META_STRIPE_SLOTS / 64]; /**< a bit for each slot that is part of the parity */
	uint32_t page_crcs[META_STRIPE_SLOTS];
	uint32_t row_crcs[META_PARITY_NR];
	uint32_t stripe;
	uint32_t crc; /**< of the bytes before it */
};
static_assert(sizeof(struct meta_stripe_df) == 568, "durable layout");

#define META_V3_PAGE_BYTES  16384U
#define META_V3_ROUND_MAX   256U
#define META_V3_ROUND_MAGIC 0x656c626f75446164ULL

/** Version 3 wrote pages to the spare slots before it overwrote their own; the block in front of them says which. */
struct meta_v3_round_df {
	uint64_t magic;
	uint64_t format_id;
	uint64_t round;
	uint32_t page_nr;
	uint32_t crc; /**< of the block with this field zero */
	struct {
		uint32_t page;
		uint32_t crc;
	} pages[META_V3_ROUND_MAX];
	uint8_t reserved[BIO_BLOCK_BYTES - 32 - META_V3_ROUND_MAX * 8];
};
static_assert(sizeof(struct meta_v3_round_df) == BIO_BLOCK_BYTES, "durable layout");
