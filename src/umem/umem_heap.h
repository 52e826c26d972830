/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The heap's allocator: durable chunk table and bitmaps, and the DRAM index beside them. It changes
 * durable bytes only through umem_tx_add() and umem_tx_fresh(), so a transaction covers it.
 */
#pragma once

#include "base/list.h"
#include "umem/umem.h"
#include "umem/umem_df.h"

#define HEAP_BIN_NR              176U
#define HEAP_TRAY_CHUNK_GRANULES 4032U
#define HEAP_TRAY_ALLOC_GRANULES 16U /**< larger allocations do not go to trays */

/** DRAM record of one chunk. */
struct heap_chunk {
	d_list_t link;    /**< first chunk: of a span, in its bin; of a run with room, in its class */
	uint32_t head;    /**< chunk in use: index of the first of what it belongs to */
	uint32_t span_nr; /**< first and last chunk of a free span: its length, else 0 */
	uint32_t slots;   /**< run: bytes from its beginning to the first slot */
	uint16_t free_nr; /**< free slots, or granules */
	uint16_t word;    /**< run: bitmap words before this one are full; trays: the one it has come to */
	uint16_t slot_nr; /**< run: free or not */
	uint8_t  passed_nr; /**< trays: those before `word` have no hole of so many granules */
	bool     is_roomy;  /**< trays: it is on that list */
};

struct umem_heap {
	struct umem          *u;
	uint8_t              *base;
	uint64_t              bytes;
	uint32_t              chunk_nr;
	uint32_t              first_chunk; /**< behind the fixed ones */
	struct umem_chunk_df *tab;
	uint64_t tab_off; /**< of `tab`; for a heap that has grown, it and first_chunk are set before heap_index_create() */
	struct heap_chunk    *chunks;
	uint32_t              backed_nr; /**< chunks below have had their memory, or will get it page by page */
	uint64_t              used_bytes;
	uint64_t              free_chunk_nr;
	uint64_t              spare_chunk_nr;         /**< free chunks that the open transaction must not take */
	d_list_t              partial[UMEM_CLASS_NR]; /**< runs with a free slot */
	d_list_t              roomy;                  /**< chunks of trays that are worth filling */
	d_list_t              tight[HEAP_TRAY_ALLOC_GRANULES]; /**< the others that have room, by their longest hole */
	d_list_t              bins[HEAP_BIN_NR];      /**< free spans by length */
	uint64_t              bin_map[(HEAP_BIN_NR + 63) / 64];
};

/** What an allocation did to the DRAM index, kept to undo it. */
struct heap_op {
	enum { HEAP_OP_SLOT, HEAP_OP_RUN, HEAP_OP_LARGE, HEAP_OP_GRANULES } kind;
	uint32_t chunk;
	uint32_t nr; /**< of chunks, or granules */
	uint32_t class_idx;
};

/** Largest number of ops, and of ranges added to the transaction, by one call. */
#define HEAP_ALLOC_OP_NR    2u
#define HEAP_FREE_RANGE_NR  3U
#define HEAP_FREE_BYTES     (sizeof(struct umem_tray_df) + 2 * sizeof(struct umem_chunk_df)) /**< of them together */

/** Fresh: writes header and table into zeroed memory. The root comes after, by an ordinary allocation. */
void heap_init_fresh(struct umem_heap *h, const unsigned char uuid[16]);
/** Build the index from the durable bytes, checking them. Errors: DF_INVAL, DF_INCOMPT, NOMEM. */
MAY_YIELD int heap_load(struct umem_heap *h, const unsigned char uuid[16]) MUST_CHECK;
/** Chunk table and index memory; @base and @bytes are set. NOMEM */
int  heap_index_create(struct umem_heap *h) MUST_CHECK;
void heap_index_destroy(struct umem_heap *h);

/** @apart: not in a tray, if possible. @ops: [HEAP_ALLOC_OP_NR], *op_nr of them were filled, also on failure. */
int heap_alloc(struct umem_heap *h, size_t bytes, bool apart, umem_off_t *ret_off, struct heap_op *ops, uint32_t *op_nr) MUST_CHECK;
/** Bytes from @off to the end of its allocation, as far as that leaves its page. *ret_whole: none leaves that page. */
uint64_t heap_reach(const struct umem_heap *h, umem_off_t off, uint64_t page_bytes, bool *ret_whole);
/** Is @off the start of something allocated? */
bool heap_is_allocated(const struct umem_heap *h, umem_off_t off);
/** Release at commit; the transaction has room for HEAP_FREE_RANGE_NR ranges. */
void heap_free_apply(struct umem_heap *h, umem_off_t off);
/** The durable bytes were restored; bring the index back. Called for the newest op first. */
void heap_op_undo(struct umem_heap *h, const struct heap_op *op);
int  heap_check(struct umem_heap *h) MUST_CHECK;
/** Are so many chunks free in a row? */
bool     heap_has_span(const struct umem_heap *h, uint32_t chunk_nr);
uint64_t heap_largest_free(const struct umem_heap *h);
uint64_t heap_fixed_bytes(const struct umem_heap *h);
/** Where the chunk table ends. */
uint64_t heap_table_end(const struct umem_heap *h);

static inline bool
heap_is_run(const struct umem_chunk_df *df)
{
	return df->kind == UMEM_CHUNK_SLOTS || df->kind == UMEM_CHUNK_RUN;
}

/* ---- for umem_tray.c ---- */
/** Free chunks become what @df says. */
int  heap_chunks_take(struct umem_heap *h, struct umem_chunk_df df, uint32_t *ret_chunk) MUST_CHECK;
/** At commit. */
void heap_chunks_release(struct umem_heap *h, uint32_t chunk);
/** @c is used up: begin to read those that follow it on @list, if that is not NULL. */
void heap_read_ahead(struct umem_heap *h, const struct heap_chunk *c, const d_list_t *list);

/* ---- umem_tray.c ---- */
int  tray_alloc(struct umem_heap *h, size_t bytes, umem_off_t *ret_off, struct heap_op *ops, uint32_t *op_nr) MUST_CHECK;
bool tray_is_allocated(const struct umem_heap *h, umem_off_t off);
void tray_free(struct umem_heap *h, umem_off_t off);
/** Note a chunk of trays in the index. */
void tray_index(struct umem_heap *h, uint32_t chunk, uint32_t used_nr);
/** So many of its granules became free. */
void tray_gained(struct umem_heap *h, uint32_t chunk, uint32_t nr);
int  tray_check(const struct umem_heap *h, uint32_t chunk, uint64_t *used_bytes) MUST_CHECK;

/* ---- for umem_heap_load.c ---- */
extern const uint32_t heap_class_bytes[UMEM_CLASS_NR];
uint32_t  heap_run_slot_nr(uint32_t class_idx, uint32_t chunk_nr);
size_t    heap_bitmap_bytes(uint32_t slot_nr);
/** NULL: it cannot be read. */
uint64_t *heap_run_bitmap(const struct umem_heap *h, uint32_t chunk);
/** Note a run in the index, with its class if it has room. */
void heap_run_index(struct umem_heap *h, uint32_t chunk);
/** Note a free span that touches no other. */
void heap_span_link(struct umem_heap *h, uint32_t chunk, uint32_t chunk_nr);
