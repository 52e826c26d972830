/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One page can be the root of all keys of a shard, and no other replica has that page. The heap therefore keeps parity for its
 * pages, in the highest slots of the metadata blob (docs/internals/formats/heap.md). A nearly full heap takes those for pages.
 *
 * Pages are written into one open stripe at a time. Opening a stripe reads and verifies the pages that it still holds, and computes
 * new parity from them. Each written page is added to that parity, which is stored before a commit and when another stripe opens.
 *
 * Invariants, of which stripes_check_invariants() checks the last:
 *  1. A restored page counts only if it matches its checksum in the page table. Outdated or torn parity therefore does no harm.
 *  2. A free slot is overwritten only after the other pages of its stripe were verified, because the old parity needs its bytes.
 *     If read errors keep one of them from being restored, the stripe stays as it is, because the errors may pass.
 *  3. No page is written to a member of the open stripe, and no parity to a taken slot.
 * tests/unit/umem/test_parity.c damages heaps that have been through all of this.
 */
#define D_LOGFAC LOG_FAC_UMEM

#include "umem/umem_stripe.h"

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/invariants.h"
#include "base/log.h"
#include "bio/bio_group.h"
#include "umem/umem_int.h"
#include "umem/umem_parity.h"

#define NO_STRIPE    UINT32_MAX
#define WINDOW_SLOTS 4096U /**< So many free slots, and half as many as are taken, are used in turn. A file stays sparse behind. */
#define FREE_PARTS   32U   /**< Parity yields its slots to keep this part free. With less, each write would read a whole stripe. */
#define FREE_MIN     16U
#define IN_DOUBT     1 /**< a result of stripe_open() */

struct umem_stripes {
	struct umem_table *t;
	size_t             page_bytes;
	uint32_t           parity_first;                     /**< Pages in the slots below it have parity. */
	uint32_t           cursor;                           /**< The slot at which the search for the next stripe begins. */
	uint32_t           open;                             /**< NO_STRIPE: the slots in `free` have no parity. */
	bool               is_dirty;                         /**< The device lacks the present parity of the open stripe. */
	uint32_t           free[META_STRIPE_SLOTS], free_nr; /**< In descending order. */
	uint8_t           *area;                             /**< Of the open stripe: META_AREA_SLOTS pages. */
	uint8_t           *stored;                           /**< As large, for the area that a stripe has on the device. */

	/* The parity of a full stripe is written while the next stripe is read and filled. */
	uint32_t         sent_stripe; /**< NO_STRIPE: no such write is in flight. */
	uint8_t         *sent;
	struct bio_group sending;
};

/** The first slot behind the stripe of @slot. The last stripe with parity can be short. */
static uint32_t
stripe_end(const struct umem_stripes *st, uint32_t slot)
{
	return MIN_OF((slot / META_STRIPE_SLOTS + 1) * META_STRIPE_SLOTS,
		      slot < st->parity_first ? st->parity_first : st->t->slot_nr);
}

/* ---- the parity area of a stripe: descriptor, rows, descriptor ---- */

static uint32_t
area_first(const struct umem_stripes *st, uint32_t stripe)
{
	return st->t->mirror_first - (stripe + 1) * META_AREA_SLOTS;
}

static bool
has_area(const struct umem_stripes *st, uint32_t slot)
{
	uint32_t first = area_first(st, slot / META_STRIPE_SLOTS), end = first + META_AREA_SLOTS;

	return slot < st->parity_first && bit_next(st->t->taken, first, end) == end;
}

static uint32_t
descriptor_crc(const struct meta_stripe_df *df)
{
	return d_crc32c(0, df, offsetof(struct meta_stripe_df, crc));
}

/** Returns NULL if both copies are damaged, or were never written. */
static const struct meta_stripe_df *
descriptor_find(const struct umem_stripes *st, uint32_t stripe, const uint8_t *area)
{
	for (uint32_t at = 0; at < META_AREA_SLOTS; at += META_AREA_SLOTS - 1) {
		const struct meta_stripe_df *df = (const struct meta_stripe_df *)(area + at * st->page_bytes);

		if (df->magic == META_STRIPE_MAGIC && df->format_id == st->t->hdr->format_id && df->stripe == stripe &&
		    df->crc == descriptor_crc(df))
			return df;
	}
	return NULL;
}

static void
area_finish(const struct umem_stripes *st, uint8_t *area)
{
	struct meta_stripe_df *df = (struct meta_stripe_df *)area;

	df->magic = META_STRIPE_MAGIC;
	df->format_id = st->t->hdr->format_id;
	df->stripe = st->open;
	for (uint32_t row = 0; row < META_PARITY_NR; row++)
		df->row_crcs[row] = d_crc32c(0, area + (row + 1) * st->page_bytes, st->page_bytes);
	df->crc = descriptor_crc(df);
	memcpy(area + (META_AREA_SLOTS - 1) * st->page_bytes, df, sizeof(*df));
}

static void
member_add(struct umem_stripes *st, struct table_place place, const uint8_t *image)
{
	struct meta_stripe_df *df = (struct meta_stripe_df *)st->area;
	uint32_t               idx = (place.slot1 - 1) % META_STRIPE_SLOTS;

	D_ASSERT(!bit_get(df->members, idx)); /* invariant 3 */
	bit_set(df->members, idx);
	df->page_crcs[idx] = place.crc;
	parity_add(st->area + st->page_bytes, st->page_bytes, idx, image);
}

/** Begins to read or write @nr slots. The spare slots lie apart from the others. */
static void
slots_start(const struct umem_stripes *st, struct bio_group *group, table_io_t io, uint32_t first, uint32_t nr, void *buf)
{
	struct umem_table *t = st->t;
	uint32_t           head_nr = first < t->page_nr ? MIN_OF(nr, t->page_nr - first) : nr;

	io(group, t->blob, table_slot_off(t, first), &(struct iovec){buf, head_nr * st->page_bytes}, 1);
	if (head_nr < nr)
		io(group, t->blob, table_slot_off(t, first + head_nr),
		   &(struct iovec){(uint8_t *)buf + head_nr * st->page_bytes, (nr - head_nr) * st->page_bytes}, 1);
}

MAY_YIELD static int
slots_transfer(const struct umem_stripes *st, table_io_t io, uint32_t first, uint32_t nr, void *buf)
{
	uint32_t try_nr = 0;
	int      rc;

	do {
		struct bio_group group = {0};

		slots_start(st, &group, io, first, nr, buf);
		rc = bio_group_wait(&group);
	} while (umem_try_again(rc, &try_nr));
	return rc;
}

MAY_YIELD int
stripes_wait(struct umem_stripes *st)
{
	int rc = st->sent_stripe == NO_STRIPE ? 0 : bio_group_wait(&st->sending);

	if (rc == -DER_NOMEM)
		rc = slots_transfer(st, bio_group_write, area_first(st, st->sent_stripe), META_AREA_SLOTS, st->sent);
	st->sent_stripe = NO_STRIPE;
	return rc;
}

MAY_YIELD static int
area_send(struct umem_stripes *st)
{
	int rc = stripes_wait(st);

	if (rc != 0 || !st->is_dirty)
		return rc;
	D_ASSERT(has_area(st, st->open * META_STRIPE_SLOTS)); /* invariant 3 */
	area_finish(st, memcpy(st->sent, st->area, META_AREA_SLOTS * st->page_bytes));
	st->is_dirty = false;
	st->sent_stripe = st->open;
	st->sending = (struct bio_group){0};
	slots_start(st, &st->sending, bio_group_write, area_first(st, st->open), META_AREA_SLOTS, st->sent);
	return 0;
}

MAY_YIELD static int
area_store(struct umem_stripes *st)
{
	int rc = area_send(st);

	return rc != 0 ? rc : stripes_wait(st);
}

/* ---- restoring a page ---- */

/** An unreadable slot gives zeroes, which the checksums then refuse. With @is_strict, it gives DER_IO. */
static int
slots_read_now(const struct umem_stripes *st, uint32_t first, uint32_t nr, bool is_strict, uint8_t *buf)
{
	const struct umem_table *t = st->t;

	if (first + nr <= t->page_nr && bio_read_now(t->blob, table_slot_off(t, first), buf, nr * st->page_bytes) == 0)
		return 0;
	for (uint32_t i = 0; i < nr; i++, buf += st->page_bytes) {
		int rc = bio_read_now(t->blob, table_slot_off(t, first + i), buf, st->page_bytes);

		if (rc == -DER_IO && !is_strict)
			memset(buf, 0, st->page_bytes);
		else if (rc != 0)
			return rc;
	}
	return 0;
}

static int
area_read_now(const struct umem_stripes *st, uint32_t stripe, bool is_strict, uint8_t *area)
{
	if (stripe == st->open)
		area_finish(st, memcpy(area, st->area, META_AREA_SLOTS * st->page_bytes));
	else if (stripe == st->sent_stripe)
		memcpy(area, st->sent, META_AREA_SLOTS * st->page_bytes);
	else
		return slots_read_now(st, area_first(st, stripe), META_AREA_SLOTS, is_strict, area);
	return 0;
}

static int
restore_with(const struct umem_stripes *st, struct table_place place, bool is_strict, uint8_t *buf, uint8_t *ret_image)
{
	uint32_t             stripe = (place.slot1 - 1) / META_STRIPE_SLOTS, idx = (place.slot1 - 1) % META_STRIPE_SLOTS;
	uint32_t             first = stripe * META_STRIPE_SLOTS;
	struct parity_stripe s = {.page_bytes = st->page_bytes,
				  .rows = buf + st->page_bytes,
				  .scratch = buf + META_AREA_SLOTS * st->page_bytes,
				  .images = buf + (META_AREA_SLOTS + META_PARITY_NR) * st->page_bytes};
	int                  rc = area_read_now(st, stripe, is_strict, buf);

	if (rc != 0)
		return rc;
	s.df = descriptor_find(st, stripe, buf);
	if (s.df == NULL || !bit_get(s.df->members, idx) || s.df->page_crcs[idx] != place.crc) /* invariant 1 */
		return -DER_CSUM;
	rc = slots_read_now(st, first, stripe_end(st, first) - first, is_strict, s.images);
	if (rc != 0 || !parity_restore(&s, idx))
		return rc != 0 ? rc : -DER_CSUM;
	if (ret_image != NULL)
		memcpy(ret_image, s.images + idx * st->page_bytes, st->page_bytes);
	return 0;
}

static int
restore(const struct umem_stripes *st, struct table_place place, bool is_strict, uint8_t *ret_image)
{
	uint8_t *buf;
	int      rc;

	D_ASSERT(place.slot1 != 0);
	if (place.slot1 > st->parity_first)
		return -DER_CSUM;
	buf = aligned_alloc(BIO_BLOCK_BYTES, (META_AREA_SLOTS + META_PARITY_NR + META_STRIPE_SLOTS) * st->page_bytes);
	rc = buf == NULL ? -DER_NOMEM : restore_with(st, place, is_strict, buf, ret_image);
	free(buf);
	return rc;
}

int
stripes_probe(const struct umem_stripes *st, struct table_place place)
{
	return restore(st, place, true, NULL);
}

int
stripes_restore(const struct umem_stripes *st, struct table_place place, uint8_t *ret_image)
{
	int rc = restore(st, place, false, ret_image);

	if (rc == 0)
		table_note_repair(st->t, "a page", table_slot_off(st->t, place.slot1 - 1));
	return rc;
}

/* ---- opening a stripe ---- */

struct opening {
	struct umem_stripes         *st;
	uint32_t                     stripe;
	const struct meta_stripe_df *old; /**< NULL: the stripe had no parity. */
	bool                         has_places, had_read_error;
	struct table_place           places[META_STRIPE_SLOTS];
};

/** Returns a zeroed place if the page has left @slot. This searches the whole table, so it serves only where a slot is in doubt. */
static struct table_place
place_in(struct opening *o, uint32_t slot)
{
	const struct umem_table *t = o->st->t;

	for (uint32_t page = 0; !o->has_places && page < t->page_top; page++)
		if (t->places[page].slot1 != 0 && (t->places[page].slot1 - 1) / META_STRIPE_SLOTS == o->stripe)
			o->places[(t->places[page].slot1 - 1) % META_STRIPE_SLOTS] = t->places[page];
	o->has_places = true;
	return o->places[slot % META_STRIPE_SLOTS];
}

/** Makes the taken @slot a member, unless its page is lost. Whoever needs that page reports the loss. */
MAY_YIELD static int
slot_keep(struct opening *o, uint32_t slot, uint8_t *image, int read_rc)
{
	struct umem_stripes *st = o->st;
	uint32_t             idx = slot % META_STRIPE_SLOTS, try_nr = 0;
	int                  rc = read_rc == 0 ? 0 : slots_transfer(st, bio_group_read, slot, 1, image);
	struct table_place   found = {slot + 1, rc == 0 ? d_crc32c(0, image, st->page_bytes) : 0}, right = found;

	if (rc != 0 || (o->old != NULL && bit_get(o->old->members, idx) && o->old->page_crcs[idx] != found.crc))
		right = place_in(o, slot);
	if (right.slot1 == 0)
		return 0;
	if (rc != 0 || right.crc != found.crc) {
		do
			rc = stripes_restore(st, right, image);
		while (umem_try_again(rc, &try_nr));
		if (rc == -DER_CSUM && !o->had_read_error) /* Only restoring reads the free slots. */
			o->had_read_error = stripes_probe(st, right) != -DER_CSUM;
		if (rc != 0)
			return rc == -DER_CSUM ? 0 : rc;
		(void)!slots_transfer(st, bio_group_write, slot, 1, image); /* If that fails, the new parity has the page. */
	}
	member_add(st, right, image);
	return 0;
}

/** Reads @nr slots from @first on, and keeps the taken ones. The old parity comes with the first such read of a stripe. */
MAY_YIELD static int
slots_keep(struct opening *o, uint32_t first, uint32_t nr, bool with_parity)
{
	struct umem_stripes *st = o->st;
	struct bio_group     group = {0};
	int                  read_rc, rc = 0;

	slots_start(st, &group, bio_group_read, first, nr, st->t->buf);
	if (with_parity)
		slots_start(st, &group, bio_group_read, area_first(st, o->stripe), META_AREA_SLOTS, st->stored);
	read_rc = bio_group_wait(&group);
	if (with_parity && read_rc != 0)
		rc = area_read_now(st, o->stripe, false, st->stored);
	o->had_read_error |= read_rc != 0;
	o->old = rc == 0 ? descriptor_find(st, o->stripe, st->stored) : NULL;
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		if (bit_get(st->t->taken, first + i))
			rc = slot_keep(o, first + i, st->t->buf + i * st->page_bytes, read_rc);
	return rc;
}

/** Does the new parity lack the right bytes of one of the stripe's pages? */
static bool
lacks_a_page(struct opening *o)
{
	const struct meta_stripe_df *df = (const void *)o->st->area;

	for (uint32_t idx = 0; idx < META_STRIPE_SLOTS; idx++) {
		struct table_place place = place_in(o, o->stripe * META_STRIPE_SLOTS + idx);

		if (place.slot1 != 0 && (!bit_get(df->members, idx) || df->page_crcs[idx] != place.crc))
			return true;
	}
	return false;
}

/** Returns IN_DOUBT if the stripe must not be written (invariant 2). No stripe is open then. */
MAY_YIELD static int
stripe_open(struct umem_stripes *st, uint32_t first)
{
	struct umem_table *t = st->t;
	struct opening     o = {.st = st, .stripe = first / META_STRIPE_SLOTS};
	uint32_t           end = stripe_end(st, first), lowest = bit_next(t->taken, first, end);
	/* The write must end first if its slots are about to be read, or may be taken for pages. */
	int rc = o.stripe == st->open || !has_area(st, first) ? area_store(st) : area_send(st);

	if (rc != 0)
		return rc;
	st->open = NO_STRIPE;
	st->free_nr = 0;
	if (!has_area(st, first))
		return 0;
	memset(st->area, 0, META_AREA_SLOTS * st->page_bytes);
	for (uint32_t slot = lowest, nr; rc == 0 && slot < end; slot = bit_next(t->taken, slot + nr, end)) {
		for (nr = MIN_OF(end - slot, t->buf_bytes / st->page_bytes); !bit_get(t->taken, slot + nr - 1);)
			nr--;
		rc = slots_keep(&o, slot, nr, slot == lowest);
	}
	if (rc == 0 && o.had_read_error && lacks_a_page(&o))
		rc = IN_DOUBT;
	st->open = rc == 0 ? o.stripe : NO_STRIPE;
	return rc;
}

MAY_YIELD int
stripes_renew(struct umem_stripes *st, uint32_t stripe)
{
	uint32_t first = stripe * META_STRIPE_SLOTS, end = stripe_end(st, first);
	int      rc;

	if (!has_area(st, first) || bit_next(st->t->taken, first, end) == end)
		return 0;
	rc = area_store(st);
	if (rc == 0)
		rc = stripe_open(st, first);
	if (rc != 0)
		return rc == IN_DOUBT ? 0 : rc;
	area_finish(st, st->area);
	st->is_dirty = memcmp(st->area, st->stored, META_AREA_SLOTS * st->page_bytes) != 0;
	return area_store(st);
}

/* ---- choosing slots ---- */

/** Pages may use the slots below the result. */
static uint32_t
slot_limit(const struct umem_stripes *st)
{
	const struct umem_table *t = st->t;

	if (t->placed_nr + FREE_MIN > t->mirror_first)
		return t->slot_nr;
	return MAX_OF(st->parity_first, MIN_OF(t->placed_nr + t->placed_nr / FREE_PARTS + FREE_MIN, t->mirror_first));
}

/** Returns the first slot of the next stripe that is worth opening: it has at least half of the average share of free slots. */
static uint32_t
stripe_choose(struct umem_stripes *st, uint32_t window)
{
	const struct umem_table *t = st->t;

	D_ASSERT(t->taken_nr < window);
	for (;;) {
		uint32_t first = st->cursor < window ? st->cursor : 0, end = MIN_OF(stripe_end(st, first), window);
		uint64_t free_nr = 0;

		st->cursor = stripe_end(st, first);
		for (uint32_t slot = first; slot < end; slot++)
			free_nr += !bit_get(t->taken, slot);
		if (2 * free_nr * window >= (uint64_t)(window - t->taken_nr) * (end - first))
			return first;
	}
}

/** Opens the stripe that begins at @first, and lists its free slots. A stripe in doubt gives none. */
MAY_YIELD static int
slots_collect(struct umem_stripes *st, uint32_t first)
{
	uint32_t end = MIN_OF(stripe_end(st, first), slot_limit(st));
	int      rc = end > st->t->mirror_first ? table_mirror_end(st->t) : 0;

	if (rc == 0)
		rc = stripe_open(st, first); /* invariant 2 */
	while (rc == 0 && end-- > first)
		if (!bit_get(st->t->taken, end))
			st->free[st->free_nr++] = end;
	return rc == IN_DOUBT ? 0 : rc;
}

/** Tries each stripe with a free slot. The highest come first, because an empty stripe needs no reads. */
MAY_YIELD static int
open_any(struct umem_stripes *st)
{
	int rc = st->t->changed_nr > 0 ? stripes_commit(st) : 0;

	for (uint32_t slot = slot_limit(st); rc == 0 && st->free_nr == 0 && slot-- > 0;) {
		if (bit_get(st->t->taken, slot))
			continue;
		slot = MAX_OF(slot - slot % META_STRIPE_SLOTS, slot < st->parity_first ? 0 : st->parity_first);
		rc = slots_collect(st, slot);
	}
	if (rc != 0 || st->free_nr > 0)
		return rc;
	D_ERROR("%s: all free space lies beside pages that cannot be read or restored now. Check the disk, and restart the engine",
		bio_blob_name(st->t->blob));
	return -DER_IO;
}

MAY_YIELD static int
open_next(struct umem_stripes *st)
{
	struct umem_table *t = st->t;
	uint32_t           window;
	int                rc = 0;

	/* A commit frees the slots that pages have left. */
	while (rc == 0 && t->taken_nr + (slot_limit(st) - t->placed_nr) / 4 >= slot_limit(st)) {
		D_ASSERT(t->changed_nr > 0);
		rc = stripes_commit(st);
	}
	if (rc != 0)
		return rc;
	window = MIN_OF(slot_limit(st), t->taken_nr + t->taken_nr / 2 + WINDOW_SLOTS);
	rc = slots_collect(st, stripe_choose(st, window));
	return rc != 0 || st->free_nr > 0 ? rc : open_any(st);
}

static void
stripes_check_invariants(const struct umem_stripes *st)
{
	const struct meta_stripe_df *df = (const struct meta_stripe_df *)st->area;

	for (const uint32_t *slot = st->free; slot < st->free + st->free_nr; slot++) {
		D_ASSERT(!bit_get(st->t->taken, *slot));
		D_ASSERT(*slot < st->t->mirror_first || st->t->hdr->version != META_VERSION_MIRRORED);
		D_ASSERT(st->open == NO_STRIPE || (has_area(st, *slot) && !bit_get(df->members, *slot % META_STRIPE_SLOTS)));
	}
}

MAY_YIELD int
stripes_make_room(struct umem_stripes *st, uint32_t *ret_nr)
{
	int rc = st->free_nr > 0 ? 0 : open_next(st);

	D_CHECK_INVARIANTS(stripes_check_invariants(st));
	*ret_nr = st->free_nr;
	return rc;
}

uint32_t
stripes_take(struct umem_stripes *st)
{
	D_ASSERT(st->t->begun && st->free_nr > 0);
	table_slot_take(st->t, st->free[--st->free_nr]);
	return st->free[st->free_nr];
}

void
stripes_written(struct umem_stripes *st, struct table_place place, const uint8_t *image)
{
	if (st->open == NO_STRIPE)
		return;
	D_ASSERT((place.slot1 - 1) / META_STRIPE_SLOTS == st->open);
	member_add(st, place, image);
	st->is_dirty = true;
}

MAY_YIELD int
stripes_commit(struct umem_stripes *st)
{
	int rc = area_store(st);

	if (st->open == NO_STRIPE) /* The heap may have shrunk, so that better slots are free now. */
		st->free_nr = 0;
	return rc != 0 ? rc : table_commit(st->t);
}

bool
stripes_want_moved(const struct umem_stripes *st, struct table_place place)
{
	return place.slot1 > slot_limit(st);
}

/* ---- life ---- */

int
stripes_create(struct umem_table *t, struct umem_stripes **ret_stripes)
{
	struct umem_stripes *st = malloc(sizeof(*st));
	uint32_t             each = META_STRIPE_SLOTS + META_AREA_SLOTS, stripe_nr = (t->mirror_first + each - 1) / each;

	if (st == NULL)
		return -DER_NOMEM;
	*st = (struct umem_stripes){.t = t, .page_bytes = t->hdr->page_bytes, .open = NO_STRIPE, .sent_stripe = NO_STRIPE};
	st->parity_first = t->mirror_first - MIN_OF(stripe_nr * META_AREA_SLOTS, t->mirror_first);
	st->area = aligned_alloc(BIO_BLOCK_BYTES, 3 * st->page_bytes * META_AREA_SLOTS);
	if (st->area == NULL) {
		free(st);
		return -DER_NOMEM;
	}
	st->stored = st->area + META_AREA_SLOTS * st->page_bytes;
	st->sent = st->stored + META_AREA_SLOTS * st->page_bytes;
	*ret_stripes = st;
	return 0;
}

void
stripes_destroy(struct umem_stripes *st)
{
	if (st == NULL)
		return;
	D_ASSERT(st->sent_stripe == NO_STRIPE);
	free(st->area);
	free(st);
}
