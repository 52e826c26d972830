/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A page is never written where the table on the medium says it is, but to a free slot (Lorie, "Physical Integrity in a Large
 * Segmented Database", 1977). So no page is ever torn, pages from all over the heap make one long write, and writing one needs
 * neither a flush nor the log: a crash forgets it. Only a commit of the table makes it count.
 *
 * A commit is not atomic, and need not be. Each entry vouches for itself and names a whole page, old or new; replay begins before
 * the oldest of them, and repeats what the newer ones have already.
 *
 * A commit writes each block twice: to the table, and to its mirror in the highest slots. Either copy of an entry is as good as the
 * other, for the same reason.
 *
 * Invariants, checked by table_check_invariants():
 *  1. A slot is taken while an entry names it, in memory or on the device, and while a page is being written to it. No two entries
 *     name the same slot.
 *  2. An entry is written to the device after its page, and after the log holds all transactions that the page contains.
 *  3. After a commit, at least hdr->spare_nr slots are free.
 *  4. While a header says that there is a mirror, no slot is reused before both copies have ceased to name it.
 * table_check() verifies item 1 for all pages. tests/unit/umem/test_durable.c tests item 2 with power losses.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include "umem/umem_table.h"

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/invariants.h"
#include "base/log.h"
#include "bio/bio_fault.h"
#include "bio/bio_group.h"
#include "umem/umem_int.h"

#define BLOCK_PAGES   (BIO_BLOCK_BYTES / (uint32_t)sizeof(struct meta_page_df))
#define BUF_BYTES_MAX (1U << 20)
#define COMMIT_BLOCKS 64U   /**< made between two yields */

static uint32_t
block_nr(const struct umem_table *t)
{
	return (t->page_nr + BLOCK_PAGES - 1) / BLOCK_PAGES;
}

/* ---- entries ---- */

static uint32_t
entry_sum(const struct meta_hdr_df *hdr, uint32_t page, uint32_t crc, uint32_t placed)
{
	struct {
		uint64_t format_id;
		uint32_t page, crc, placed, zero;
	} in = {hdr->format_id, page, crc, placed, 0};

	return d_crc32c(0, &in, sizeof(in));
}

struct meta_page_df
table_entry(const struct meta_hdr_df *hdr, uint32_t page, struct table_place place)
{
	if (place.slot1 == 0)
		return (struct meta_page_df){0, entry_sum(hdr, page, 0, 0)};
	return (struct meta_page_df){place.crc, entry_sum(hdr, page, place.crc, 1) ^ ((place.slot1 - 1) ^ page) * META_SLOT_MIX};
}

/** False: it is damaged. */
static bool
entry_decode(const struct umem_table *t, uint32_t page, struct meta_page_df entry, struct table_place *ret_place)
{
	uint32_t slot;

	*ret_place = (struct table_place){0};
	if (entry.crc == 0 && entry.check == entry_sum(t->hdr, page, 0, 0))
		return true;
	slot = (entry.check ^ entry_sum(t->hdr, page, entry.crc, 1)) * META_SLOT_UNMIX ^ page;
	*ret_place = (struct table_place){slot + 1, entry.crc};
	return slot < t->slot_nr;
}
static_assert(META_SLOT_MIX * META_SLOT_UNMIX == 1, "one undoes the other");

static void
block_encode(const struct umem_table *t, uint32_t block, void *buf)
{
	struct meta_page_df *entries = memset(buf, 0, BIO_BLOCK_BYTES);

	for (uint32_t i = 0, page = block * BLOCK_PAGES; i < BLOCK_PAGES && page < t->page_nr; i++, page++)
		entries[i] = table_entry(t->hdr, page, t->places[page]);
}

/* ---- slots ---- */

uint64_t
table_slot_off(const struct umem_table *t, uint32_t slot)
{
	D_ASSERT(slot < t->slot_nr);
	if (slot < t->page_nr)
		return t->hdr->pages_off + (uint64_t)slot * t->hdr->page_bytes;
	return t->hdr->spare_off + BIO_BLOCK_BYTES + (uint64_t)(slot - t->page_nr) * t->hdr->page_bytes;
}

void
table_slot_take(struct umem_table *t, uint32_t slot)
{
	D_ASSERT(!bit_get(t->taken, slot));
	bit_set(t->taken, slot);
	t->taken_nr++;
	t->slot_top = MAX_OF(t->slot_top, slot + 1);
}

static void
change_note(struct umem_table *t, uint32_t page)
{
	t->changed_nr += !bit_get(t->changed, page / BLOCK_PAGES);
	bit_set(t->changed, page / BLOCK_PAGES);
}

static void
place_note(struct umem_table *t, uint32_t page, struct table_place place)
{
	t->placed_nr += (place.slot1 != 0) - (t->places[page].slot1 != 0);
	t->places[page] = place;
	t->page_top = MAX_OF(t->page_top, page + 1);
}

/** Checks the counts, and the entry of @page, which has just changed. */
static void
table_check_invariants(const struct umem_table *t, uint32_t page)
{
	uint32_t slot1 = t->places[page].slot1;

	D_ASSERT(t->placed_nr <= t->taken_nr && t->taken_nr <= t->slot_nr);
	D_ASSERT(t->changed_nr > 0 && page < t->page_top);
	D_ASSERT(slot1 == 0 || (!bit_get(t->left[0], slot1 - 1) && !bit_get(t->left[1], slot1 - 1)));
}

void
table_set(struct umem_table *t, uint32_t page, struct table_place place)
{
	D_ASSERT(page < t->page_nr && (place.slot1 == 0 || bit_get(t->taken, place.slot1 - 1)));
	if (t->places[page].slot1 != 0)
		bit_set(t->left[0], t->places[page].slot1 - 1);
	place_note(t, page, place);
	change_note(t, page);
	D_CHECK_INVARIANTS(table_check_invariants(t, page));
}

static void
slots_free(struct umem_table *t, uint64_t *slots)
{
	for (uint32_t word = 0; word < (t->slot_top + 63) / 64; word++) {
		if (slots[word] == 0)
			continue;
		D_ASSERT((t->taken[word] & slots[word]) == slots[word]);
		t->taken[word] &= ~slots[word];
		t->taken_nr -= __builtin_popcountll(slots[word]);
		slots[word] = 0;
	}
}

/* ---- the two copies ---- */

enum table_copy { TABLE_PRIMARY, TABLE_MIRROR };

static uint32_t
copy_nr(const struct umem_table *t)
{
	return t->hdr->version == META_VERSION_MIRRORED ? 2 : 1;
}

static uint64_t
block_off(const struct umem_table *t, enum table_copy copy, uint32_t block)
{
	uint64_t at = (uint64_t)block * BIO_BLOCK_BYTES;

	if (copy == TABLE_PRIMARY)
		return t->hdr->table_off + at;
	return table_slot_off(t, t->mirror_first + at / t->hdr->page_bytes) + at % t->hdr->page_bytes;
}

/** Some blocks of the table. Their images lie in the table's buffer. */
struct blocks {
	uint32_t                   nr;
	uint32_t                   v[COMMIT_BLOCKS];
	const struct meta_page_df *read[COMMIT_BLOCKS][2]; /**< by enum table_copy; NULL: unreadable, or no mirror */
};

/** Lists as many blocks from @first on as fit twice into the buffer. */
static void
blocks_from(const struct umem_table *t, uint32_t first, struct blocks *b)
{
	*b = (struct blocks){.nr = MIN_OF(block_nr(t) - first, MIN_OF(COMMIT_BLOCKS, t->buf_bytes / BIO_BLOCK_BYTES / 2))};
	for (uint32_t i = 0; i < b->nr; i++)
		b->v[i] = first + i;
}

static void
blocks_start(struct umem_table *t, struct bio_group *group, table_io_t io, enum table_copy copy, const struct blocks *b, void *buf)
{
	for (uint32_t i = 0, run; i < b->nr; i += run) {
		uint64_t off = block_off(t, copy, b->v[i]);

		for (run = 1; i + run < b->nr && block_off(t, copy, b->v[i + run]) == off + (uint64_t)run * BIO_BLOCK_BYTES;)
			run++;
		io(group, t->blob, off,
		   &(struct iovec){(uint8_t *)buf + (size_t)i * BIO_BLOCK_BYTES, (size_t)run * BIO_BLOCK_BYTES}, 1);
	}
}

MAY_YIELD static int
blocks_read(struct umem_table *t, struct blocks *b)
{
	struct bio_group group = {0};
	int              all_rc;

	for (uint32_t copy = 0; copy < copy_nr(t); copy++)
		blocks_start(t, &group, bio_group_read, copy, b, t->buf + (size_t)copy * b->nr * BIO_BLOCK_BYTES);
	all_rc = bio_group_wait(&group);
	for (uint32_t copy = 0; copy < copy_nr(t); copy++) {
		for (uint32_t i = 0; i < b->nr; i++) {
			struct iovec iov = {t->buf + ((size_t)copy * b->nr + i) * BIO_BLOCK_BYTES, BIO_BLOCK_BYTES};
			int          rc = all_rc == -DER_IO ? bio_readv(t->blob, block_off(t, copy, b->v[i]), &iov, 1) : all_rc;

			if (rc != 0 && rc != -DER_IO)
				return rc;
			b->read[i][copy] = rc == 0 ? iov.iov_base : NULL;
		}
	}
	return 0;
}

void
table_note_repair(struct umem_table *t, const char *what, uint64_t off)
{
	t->repaired_nr++;
	bio_blob_note_csum_err(t->blob);
	D_ERROR("%s: %s (byte %lu) is corrupt on the device, and will be rewritten. The device may be failing",
		bio_blob_name(t->blob), what, off);
	if (t->repair_fn != NULL)
		t->repair_fn(t->repair_arg);
}

/* ---- committing ---- */

/** Writes the copies from @first to @last. */
MAY_YIELD static int
blocks_write(struct umem_table *t, const struct blocks *b, enum table_copy first, enum table_copy last)
{
	uint32_t try_nr = 0;
	int      rc;

	do {
		struct bio_group group = {0};

		for (uint32_t copy = first; copy <= last; copy++)
			blocks_start(t, &group, bio_group_write, copy, b, t->buf);
		rc = bio_group_wait(&group);
	} while (umem_try_again(rc, &try_nr));
	return rc;
}

/** Some changed blocks from *@block on. */
MAY_YIELD static int
commit_some(struct umem_table *t, uint32_t *block)
{
	struct blocks b = {.nr = 0};
	int      rc;

	while (b.nr < MIN_OF(COMMIT_BLOCKS, t->buf_bytes / BIO_BLOCK_BYTES) &&
	       (*block = bit_next(t->changed, *block, block_nr(t))) < block_nr(t)) {
		bit_clear(t->changed, *block);
		t->changed_nr--;
		block_encode(t, *block, t->buf + (size_t)b.nr * BIO_BLOCK_BYTES);
		b.v[b.nr++] = (*block)++;
	}
	rc = b.nr == 0 ? 0 : umem_log_sync(t->u); /* invariant 2 */
	return rc != 0 ? rc : blocks_write(t, &b, TABLE_PRIMARY, copy_nr(t) - 1);
}

MAY_YIELD static int
flush(struct umem_table *t)
{
	uint32_t try_nr = 0;
	int      rc;

	do
		rc = bio_flush(t->blob);
	while (umem_try_again(rc, &try_nr));
	return rc;
}

MAY_YIELD int
table_commit(struct umem_table *t)
{
	uint64_t *left = t->left[0];
	int       rc;

	if (t->changed_nr == 0)
		return 0;
	t->left[0] = t->left[1];
	t->left[1] = left;
	rc = flush(t);
	for (uint32_t block = 0; rc == 0 && block < block_nr(t);)
		rc = commit_some(t, &block);
	if (rc == 0)
		rc = flush(t);
	if (rc == 0)
		slots_free(t, left);
	return rc;
}

MAY_YIELD static int
copy_write(struct umem_table *t, enum table_copy copy)
{
	struct blocks b;
	int           rc = 0;

	for (uint32_t block = 0; rc == 0 && block < block_nr(t); block += b.nr) {
		blocks_from(t, block, &b);
		for (uint32_t i = 0; i < b.nr; i++)
			block_encode(t, b.v[i], t->buf + (size_t)i * BIO_BLOCK_BYTES);
		rc = t->changed_nr > 0 ? umem_log_sync(t->u) : 0; /* invariant 2, for pages that were freed meanwhile */
		if (rc == 0)
			rc = blocks_write(t, &b, copy, copy);
	}
	return rc;
}

MAY_YIELD int
table_format(struct umem_table *t)
{
	int rc = copy_write(t, TABLE_PRIMARY);

	t->begun = rc == 0;
	return rc;
}

MAY_YIELD int
table_mirror_begin(struct umem_table *t)
{
	int rc;

	if (t->hdr->version == META_VERSION_MIRRORED || bit_next(t->taken, t->mirror_first, t->slot_nr) < t->slot_nr)
		return 0;
	rc = copy_write(t, TABLE_MIRROR);
	if (rc == 0)
		rc = flush(t);
	if (rc != 0)
		return rc;
	t->hdr->version = META_VERSION_MIRRORED;
	return table_hdr_write(t);
}

MAY_YIELD int
table_mirror_end(struct umem_table *t)
{
	if (t->hdr->version != META_VERSION_MIRRORED)
		return 0;
	t->hdr->version = t->hdr->chunk_tab_off != 0 ? META_VERSION_GROWN : META_VERSION;
	return table_hdr_write(t); /* invariant 4 */
}

/** What was read may be in the device's cache alone: after a power loss a slot that it leaves free would be a page's again. */
MAY_YIELD int
table_begin(struct umem_table *t)
{
	int rc;

	if (t->begun)
		return 0;
	rc = t->changed_nr > 0 ? table_commit(t) : flush(t);
	if (rc == 0 && t->hdr->version == META_VERSION_RELEASED)
		rc = table_hdr_write(t);
	if (rc == 0)
		rc = table_mirror_begin(t);
	t->begun = rc == 0;
	return rc;
}

/* ---- loading ---- */

static uint32_t
round_crc(const struct meta_v3_round_df *round)
{
	struct meta_v3_round_df copy = *round;

	copy.crc = 0;
	return d_crc32c(0, &copy, sizeof(copy));
}

/** Of the released version: if the spare slots hold a whole round, that is where its pages are; their own may be torn. */
MAY_YIELD static int
round_load(struct umem_table *t)
{
	const struct meta_v3_round_df *round = (const struct meta_v3_round_df *)t->buf;
	uint8_t                       *image = t->buf + BIO_BLOCK_BYTES;
	int                            rc = bio_readv(t->blob, t->hdr->spare_off, &(struct iovec){t->buf, BIO_BLOCK_BYTES}, 1);

	D_ASSERT(t->buf_bytes >= BIO_BLOCK_BYTES + META_V3_PAGE_BYTES);
	if (rc != 0 || round->magic != META_V3_ROUND_MAGIC || round->format_id != t->hdr->format_id ||
	    round->page_nr > t->hdr->spare_nr || round->crc != round_crc(round))
		return rc;
	for (uint32_t i = 0; i < round->page_nr; i++) {
		rc = bio_readv(t->blob, table_slot_off(t, t->page_nr + i), &(struct iovec){image, META_V3_PAGE_BYTES}, 1);
		if (rc != 0 || round->pages[i].page >= t->page_nr || round->pages[i].crc != d_crc32c(0, image, META_V3_PAGE_BYTES))
			return rc;
	}
	for (uint32_t i = 0; i < round->page_nr; i++) {
		if (t->places[round->pages[i].page].slot1 != 0)
			continue;
		table_slot_take(t, t->page_nr + i);
		place_note(t, round->pages[i].page, (struct table_place){t->page_nr + i + 1, round->pages[i].crc});
		change_note(t, round->pages[i].page);
	}
	return 0;
}

/** Returns false if @entries is NULL, or the page's entry in it is damaged. */
static bool
entry_load(struct umem_table *t, uint32_t page, const struct meta_page_df *entries)
{
	struct table_place place;

	if (t->changed_nr > 0 && t->places[page].slot1 != 0)
		return true; /* round_load() knows better */
	if (entries == NULL || !entry_decode(t, page, entries[page % BLOCK_PAGES], &place) ||
	    (place.slot1 != 0 && bit_get(t->taken, place.slot1 - 1)))
		return false;
	if (place.slot1 != 0) {
		table_slot_take(t, place.slot1 - 1);
		place_note(t, page, place);
	}
	return true;
}

static uint32_t
block_end(const struct umem_table *t, uint32_t block)
{
	return MIN_OF((block + 1) * BLOCK_PAGES, t->page_nr);
}

static uint32_t
bad_entry_nr(const struct umem_table *t, uint32_t block, const struct meta_page_df *entries)
{
	struct table_place place;
	uint32_t           nr = 0;

	for (uint32_t page = block * BLOCK_PAGES; page < block_end(t, block); page++)
		nr += entries == NULL || !entry_decode(t, page, entries[page % BLOCK_PAGES], &place);
	return nr;
}

/** A few entries of a garbled block look valid by chance, so the copy with less damage comes first. */
static int
block_load(struct umem_table *t, uint32_t block, const struct meta_page_df *const copies[2])
{
	bool     is_readable = copies[0] != NULL && copies[copy_nr(t) - 1] != NULL;
	uint32_t bad_nrs[2] = {0};

	if (copy_nr(t) == 2 && (!is_readable || memcmp(copies[0], copies[1], BIO_BLOCK_BYTES) != 0)) {
		change_note(t, block * BLOCK_PAGES); /* invariant 4: a crash can have come between the two writes */
		bad_nrs[0] = bad_entry_nr(t, block, copies[0]);
		bad_nrs[1] = bad_entry_nr(t, block, copies[1]);
	}
	for (uint32_t page = block * BLOCK_PAGES, better = bad_nrs[1] < bad_nrs[0]; page < block_end(t, block); page++) {
		if (entry_load(t, page, copies[better]) || entry_load(t, page, copies[!better]))
			continue;
		if (!is_readable)
			return -DER_IO;
		D_ERROR("%s: the table entry of page %u is damaged; nothing was changed. Restore the device, or destroy this pool "
			"shard and rebuild it",
			bio_blob_name(t->blob), page);
		return -DER_DF_INVAL;
	}
	for (uint32_t copy = 0; copy < 2; copy++)
		if (bad_nrs[copy] > 0)
			table_note_repair(t, "a block of the page table", block_off(t, copy, block));
	return 0;
}

MAY_YIELD int
table_load(struct umem_table *t)
{
	struct blocks b;
	int           rc = t->hdr->version == META_VERSION_RELEASED ? round_load(t) : 0;

	for (uint32_t block = 0; rc == 0 && block < block_nr(t); block += b.nr) {
		blocks_from(t, block, &b);
		rc = blocks_read(t, &b);
		for (uint32_t i = 0; rc == 0 && i < b.nr; i++)
			rc = block_load(t, b.v[i], b.read[i]);
	}
	return rc;
}

MAY_YIELD int
table_scrub(struct umem_table *t, uint32_t *page)
{
	struct meta_page_df right[BLOCK_PAGES];
	struct blocks       b;
	int                 rc;

	blocks_from(t, *page / BLOCK_PAGES, &b);
	rc = blocks_read(t, &b);
	for (uint32_t i = 0; rc == 0 && i < b.nr; i++) {
		size_t bytes = (block_end(t, b.v[i]) - *page) * sizeof(right[0]);

		block_encode(t, b.v[i], right);
		for (uint32_t copy = 0; copy < copy_nr(t) && !bit_get(t->changed, b.v[i]); copy++) {
			if (b.read[i][copy] != NULL && memcmp(b.read[i][copy], right, bytes) == 0)
				continue;
			table_note_repair(t, "a block of the page table", block_off(t, copy, b.v[i]));
			change_note(t, *page);
		}
		*page = block_end(t, b.v[i]);
	}
	return rc;
}

/* ---- bad pages ---- */

bool
table_note_bad(struct umem_table *t, uint64_t off)
{
	if (t->bad == NULL)
		t->bad = calloc(bio_blob_bytes(t->blob) / BIO_BLOCK_BYTES / 64 + 1, sizeof(uint64_t));
	if (t->bad == NULL)
		return true;
	if (bit_get(t->bad, off / BIO_BLOCK_BYTES))
		return false;
	bit_set(t->bad, off / BIO_BLOCK_BYTES);
	return true;
}

/** Only the read of a single slot shows where the damage is. One that includes such a slot tells nothing new. */
static bool
has_known_damage(void *arg, uint64_t blk_off, uint64_t blk_nr)
{
	struct umem_table *t = arg;
	uint64_t           off = blk_off * BIO_BLOCK_BYTES;

	if (off > t->hdr->spare_off && blk_nr * BIO_BLOCK_BYTES == t->hdr->page_bytes)
		return !table_note_bad(t, off);
	return t->bad != NULL && bit_next(t->bad, blk_off, blk_off + blk_nr) < blk_off + blk_nr;
}

/* ---- life ---- */

int
table_create(struct umem *u, struct bio_blob *blob, const struct meta_hdr_df *hdr, struct umem_table **ret_table)
{
	struct umem_table *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return -DER_NOMEM;
	t->u = u;
	t->blob = blob;
	t->page_nr = hdr->heap_bytes / hdr->page_bytes;
	t->slot_nr = t->page_nr + hdr->spare_nr;
	t->mirror_first = t->slot_nr - align_up((uint64_t)block_nr(t) * BIO_BLOCK_BYTES, hdr->page_bytes) / hdr->page_bytes;
	t->buf_bytes = MIN_OF(hdr->spare_nr * hdr->page_bytes, BUF_BYTES_MAX);
	t->hdr = aligned_alloc(BIO_BLOCK_BYTES, BIO_BLOCK_BYTES);
	t->buf = aligned_alloc(BIO_BLOCK_BYTES, t->buf_bytes);
	t->places = calloc(t->page_nr, sizeof(*t->places));
	t->changed = calloc(block_nr(t) / 64 + 1, sizeof(uint64_t));
	t->taken = calloc(t->slot_nr / 64 + 1, sizeof(uint64_t));
	t->left[0] = calloc(t->slot_nr / 64 + 1, sizeof(uint64_t));
	t->left[1] = calloc(t->slot_nr / 64 + 1, sizeof(uint64_t));
	if (t->hdr == NULL || t->buf == NULL || t->places == NULL || t->changed == NULL || t->taken == NULL || t->left[0] == NULL ||
	    t->left[1] == NULL) {
		table_destroy(t);
		return -DER_NOMEM;
	}
	*t->hdr = *hdr;
	bio_blob_set_known_damage_fn(blob, has_known_damage, t);
	*ret_table = t;
	return 0;
}

void
table_destroy(struct umem_table *t)
{
	if (t == NULL)
		return;
	bio_blob_set_known_damage_fn(t->blob, NULL, NULL);
	free(t->bad);
	free(t->hdr);
	free(t->buf);
	free(t->places);
	free(t->changed);
	free(t->taken);
	free(t->left[0]);
	free(t->left[1]);
	free(t);
}

int
table_check(const struct umem_table *t)
{
	uint64_t placed_nr = 0, taken_nr = 0;

	for (uint32_t page = 0; page < t->page_top; page++) {
		uint32_t slot1 = t->places[page].slot1;

		if (slot1 != 0 &&
		    (!bit_get(t->taken, slot1 - 1) || bit_get(t->left[0], slot1 - 1) || bit_get(t->left[1], slot1 - 1))) {
			D_ERROR("heap check: table 1: page %u lies in a slot that is free, or about to be", page);
			return -DER_DF_INVAL;
		}
		placed_nr += slot1 != 0;
	}
	for (uint32_t word = 0; word < (t->slot_top + 63) / 64; word++)
		taken_nr += __builtin_popcountll(t->taken[word]);
	if (placed_nr == t->placed_nr && taken_nr == t->taken_nr)
		return 0;
	D_ERROR("heap check: %lu pages in %lu slots, but the counters say %u in %u", placed_nr, taken_nr, t->placed_nr,
		t->taken_nr);
	return -DER_DF_INVAL;
}
