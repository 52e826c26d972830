/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An aged heap restores its damaged pages, its page table and its headers by itself. */
#include "parity_erase.h"
#include "umem_fixture.h"
#include "bio/bio_int.h"

#define MIB        (1U << 20)
#define ITEM_BYTES 4096U
#define ITEM_MAX   2048U /**< more than the heap holds */
#define ITEM_NR    1350U /**< 70 % of it */

struct rig {
	struct fix f;
	uint64_t   rng;
	umem_off_t offs[ITEM_MAX];
	uint64_t   seeds[ITEM_MAX];
	void (*fn)(struct rig *r);
};

static void
noise_fill(void *buf, uint64_t seed)
{
	for (uint32_t i = 0; i < ITEM_BYTES / sizeof(seed); i++)
		((uint64_t *)buf)[i] = fix_random(&seed);
}

/** Returns false if the heap is full. */
MAY_YIELD static bool
item_write(struct rig *r, uint32_t idx)
{
	struct umem *u = r->f.u;

	umem_tx_begin(u);
	if (r->offs[idx] == UMEM_NULL && umem_alloc(u, ITEM_BYTES, &r->offs[idx]) != 0) {
		umem_tx_abort(u);
		return false;
	}
	assert_int_equal(umem_tx_add(u, umem_ptr(u, r->offs[idx]), ITEM_BYTES), 0);
	r->seeds[idx] = fix_random(&r->rng) * 3;
	noise_fill(umem_ptr(u, r->offs[idx]), r->seeds[idx]);
	assert_int_equal(umem_tx_commit(u), 0);
	return true;
}

MAY_YIELD static void
age(struct rig *r, uint32_t first, uint32_t end)
{
	for (uint32_t i = 0; i < 2 * ITEM_MAX; i++)
		assert_true(item_write(r, first + fix_random(&r->rng) % (end - first)));
	assert_int_equal(umem_checkpoint(r->f.u), 0);
}

MAY_YIELD static void
items_compare(struct rig *r)
{
	uint64_t right[ITEM_BYTES / sizeof(uint64_t)];

	for (uint32_t i = 0; i < ITEM_MAX && r->offs[i] != UMEM_NULL; i++) {
		noise_fill(right, r->seeds[i]);
		assert_int_equal(memcmp(umem_ptr(r->f.u, r->offs[i]), right, ITEM_BYTES), 0);
	}
	assert_int_equal(umem_check(r->f.u), 0);
}

MAY_YIELD static void
reopen(struct rig *r)
{
	fix_close(&r->f);
	assert_int_equal(fix_open(&r->f), 0);
}

/** Returns how much it repaired. */
MAY_YIELD static uint64_t
scrub(struct rig *r)
{
	struct umem_scrub state = {0};
	uint64_t          before = r->f.u->table->repaired_nr;

	while (!state.ended)
		assert_int_equal(umem_scrub(r->f.u, &state, 1), 0);
	return r->f.u->table->repaired_nr - before;
}

static uint8_t *
stored(const struct rig *r, uint64_t off)
{
	return bio_ram_data(r->f.ram) + (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES + MIB + off;
}

static void
slot_garble(struct rig *r, uint32_t slot)
{
	noise_fill(stored(r, table_slot_off(r->f.u->table, slot)), fix_random(&r->rng) * 5);
}

/** Garbles @nr pages in each stripe. */
static void
stripes_garble(struct rig *r, uint32_t nr)
{
	const struct umem_table *t = r->f.u->table;

	for (uint32_t slot = 0, left = 0; slot < t->slot_nr; slot++) {
		left = slot % META_STRIPE_SLOTS == 0 ? nr : left;
		if (left > 0 && bit_get(t->taken, slot) && fix_random(&r->rng) % 4 == 0) {
			slot_garble(r, slot);
			left--;
		}
	}
}

MAY_YIELD static void
garbled_pages(struct rig *r)
{
	stripes_garble(r, META_PARITY_NR);
	reopen(r);
	items_compare(r);
	assert_true(r->f.u->table->repaired_nr > 40);
}

MAY_YIELD static void
bits_everywhere(struct rig *r)
{
	for (int round = 0; round < 3; round++) {
		for (int i = 0; i < 200; i++)
			*stored(r, UMEM_HDR_AREA + fix_random(&r->rng) % (8 * MIB - UMEM_HDR_AREA)) ^= 1U << i % 8;
		reopen(r);
		(void)scrub(r);
		assert_true(r->f.u->table->repaired_nr > 100);
		assert_int_equal(scrub(r), 0);
		items_compare(r);
	}
}

/** The old parity needs the free slots that new pages overwrite. */
MAY_YIELD static void
writes_beside_unread_damage(struct rig *r)
{
	stripes_garble(r, META_PARITY_NR);
	age(r, 0, ITEM_NR / 4);
	reopen(r);
	items_compare(r);
}

static const uint8_t *unreadable, *unreadable_end;

typeof(bio_ram_readv) __real_bio_ram_readv, __wrap_bio_ram_readv;

int
__wrap_bio_ram_readv(struct bio_ram *ram, uint64_t off, const struct iovec *iov, int nr)
{
	const uint8_t *from = bio_ram_data(ram) + off, *end = from;

	for (int i = 0; i < nr; i++)
		end += iov[i].iov_len;
	return unreadable != NULL && from < unreadable_end && unreadable < end ? -DER_IO : __real_bio_ram_readv(ram, off, iov, nr);
}

static void
slots_hide(const struct rig *r, uint32_t first, uint32_t nr)
{
	unreadable = stored(r, table_slot_off(r->f.u->table, first));
	unreadable_end = stored(r, table_slot_off(r->f.u->table, first + nr - 1)) + BIO_BLOCK_BYTES;
	assert_true(unreadable < unreadable_end);
}

static uint32_t
slot_of(const struct rig *r, uint32_t idx)
{
	return r->f.u->table->places[r->offs[idx] / ITEM_BYTES].slot1 - 1;
}

/** In turn: all parity of a corrupt page, only its rows, and a part of its stripe. */
MAY_YIELD static void
writes_during_read_errors(struct rig *r)
{
	for (uint32_t kind = 0; kind < 3; kind++) {
		uint32_t slot = slot_of(r, ITEM_NR - 1), stripe = slot / META_STRIPE_SLOTS;
		uint32_t area = r->f.u->table->mirror_first - (stripe + 1) * META_AREA_SLOTS;

		reopen(r);
		slot_garble(r, slot);
		if (kind < 2)
			slots_hide(r, area + kind, META_AREA_SLOTS - 2 * kind);
		else
			slots_hide(r, stripe * META_STRIPE_SLOTS, META_STRIPE_SLOTS / 2);
		for (uint32_t i = 0; i < 2 * ITEM_MAX; i++)
			if (kind < 2 || slot_of(r, i % (ITEM_NR - 1)) / META_STRIPE_SLOTS != stripe)
				assert_true(item_write(r, i % (ITEM_NR - 1)));
		assert_int_equal(umem_checkpoint(r->f.u), 0);
		unreadable = NULL;
		reopen(r);
		items_compare(r);
		age(r, 0, ITEM_NR);
	}
}

/** Each stripe has a corrupt page and unreadable parity. */
MAY_YIELD static void
no_stripe_is_safe_to_fill(struct rig *r)
{
	const struct umem_table *t;
	uint32_t                 area_nr;

	reopen(r);
	assert_true(item_write(r, 0));
	assert_int_equal(umem_wait_durable(r->f.u, r->f.u->last_seq), 0);
	t = r->f.u->table;
	area_nr = (t->mirror_first - 1) / (META_STRIPE_SLOTS + META_AREA_SLOTS) + 1;
	for (uint32_t first = 0; first < area_nr * META_STRIPE_SLOTS; first += META_STRIPE_SLOTS)
		slot_garble(r, bit_next(t->taken, first, t->slot_nr));
	slots_hide(r, t->mirror_first - area_nr * META_AREA_SLOTS, area_nr * META_AREA_SLOTS);
	assert_int_equal(umem_checkpoint(r->f.u), -DER_IO);
	unreadable = NULL;
	reopen(r);
	items_compare(r);
}

static void
bytes_hide(const struct rig *r, uint64_t dev_off, uint64_t bytes)
{
	unreadable = bio_ram_data(r->f.ram) + dev_off;
	unreadable_end = unreadable + bytes;
}

MAY_YIELD static void
unreadable_copies_of_the_device(struct rig *r)
{
	const uint64_t offs[] = {0, BIO_SUPER_COPY_OFF, BIO_TABLE_OFF(0), BIO_TABLE_OFF(1)};

	for (size_t i = 0; i < ARRAY_NR(offs); i++) {
		bytes_hide(r, offs[i], BIO_BLOCK_BYTES);
		reopen(r);
	}
	items_compare(r);
	fix_close(&r->f);
	bytes_hide(r, 0, BIO_SUPER_COPY_OFF + BIO_BLOCK_BYTES);
	assert_int_equal(fix_open(&r->f), -DER_IO); /* UNINIT would invite a format. */
	unreadable = NULL;
	assert_int_equal(fix_open(&r->f), 0);
}

/** The block at which the log ends may hold an acknowledged batch. Those behind it cannot. */
MAY_YIELD static void
unreadable_end_of_the_log(struct rig *r)
{
	uint64_t ring_off = (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES + UMEM_HDR_AREA, ring_bytes, head;

	reopen(r);
	assert_int_equal(bio_ram_track(r->f.ram), 0);
	head = r->f.u->log->head_vpos;
	ring_bytes = r->f.u->log->ring_bytes;
	assert_true(item_write(r, 0));
	bio_ram_fail_after(r->f.ram, 0);
	fix_close(&r->f);
	bio_ram_power_loss(r->f.ram, 1);
	bytes_hide(r, ring_off + head % ring_bytes, BIO_BLOCK_BYTES);
	assert_int_equal(fix_open(&r->f), -DER_IO);
	bytes_hide(r, ring_off + (head + (uint64_t)16 * BIO_BLOCK_BYTES) % ring_bytes, BIO_BLOCK_BYTES);
	assert_int_equal(fix_open(&r->f), 0);
	assert_in_range(r->f.dev->health.err_nr, 1, 2);
	unreadable = NULL;
	items_compare(r);
}

struct request {
	struct umem *u;
	umem_off_t   off;
};

static void
request_look(void *arg)
{
	const struct request *req = arg;

	(void)umem_range(req->u, req->off, 1);
}

MAY_YIELD static int
request(struct rig *r, uint32_t idx)
{
	return umem_warm(r->f.u, request_look, &(struct request){r->f.u, r->offs[idx]});
}

/** Without parity, one page is unreadable and two are corrupt. */
MAY_YIELD static void
a_bad_page_counts_once(struct rig *r)
{
	struct bio_dev_health health;

	r->f.cache_bytes = MIB;
	reopen(r);
	parity_erase(r->f.ram, r->f.u);
	slots_hide(r, slot_of(r, 500), 1);
	slot_garble(r, slot_of(r, 600));
	slot_garble(r, slot_of(r, 700));
	for (int i = 0; i < 3; i++) {
		assert_int_equal(request(r, 500), -DER_IO);
		assert_int_equal(request(r, 600), -DER_CSUM);
		assert_int_equal(request(r, 700), -DER_CSUM);
		(void)scrub(r);
	}
	unreadable = NULL;
	bio_dev_health(r->f.dev, &health);
	assert_int_equal(health.err_nr, 1);
	assert_int_equal(health.csum_err_nr, 2);
}

MAY_YIELD static void
many_bad_pages_make_the_disk_faulty(struct rig *r)
{
	r->f.cache_bytes = MIB;
	reopen(r);
	parity_erase(r->f.ram, r->f.u);
	bio_dev_set_err_limit(r->f.dev, 10);
	for (uint32_t idx = 500; idx < 510; idx++) {
		assert_false(bio_dev_is_faulty(r->f.dev));
		slots_hide(r, slot_of(r, idx), 1);
		assert_int_not_equal(request(r, idx), 0);
	}
	unreadable = NULL;
	assert_true(bio_dev_is_faulty(r->f.dev));
}

MAY_YIELD static void
table_and_headers(struct rig *r)
{
	for (uint64_t copy = 0; copy < 2; copy++) {
		noise_fill(stored(r, r->f.u->table->hdr->table_off + copy * BIO_BLOCK_BYTES), 7);
		slot_garble(r, r->f.u->table->mirror_first + !copy);
		noise_fill(stored(r, copy * BIO_BLOCK_BYTES), 7);
		if (copy == 0)
			assert_int_equal(scrub(r), 3);
		reopen(r);
	}
	assert_int_equal(scrub(r), 1); /* Opening has rewritten the table. */
	items_compare(r);
}

/** As in a heap of an earlier release. */
MAY_YIELD static void
missing_parity(struct rig *r)
{
	parity_erase(r->f.ram, r->f.u);
	assert_int_equal(scrub(r), 0);
	garbled_pages(r);
}

MAY_YIELD static void
full_and_then_emptier(struct rig *r)
{
	uint32_t nr = ITEM_NR;

	while (item_write(r, nr))
		nr++;
	age(r, 0, nr);
	reopen(r);
	items_compare(r);
	for (; nr > ITEM_NR; r->offs[nr] = UMEM_NULL) {
		umem_tx_begin(r->f.u);
		assert_int_equal(umem_free(r->f.u, r->offs[--nr]), 0);
		assert_int_equal(umem_tx_commit(r->f.u), 0);
	}
	assert_int_equal(scrub(r), 0);
	garbled_pages(r);
}

/** Only a heap of gigabytes can be so full that it needs the slots of the mirror. */
MAY_YIELD static void
mirror_ends_and_returns(struct rig *r)
{
	assert_int_equal(table_mirror_end(r->f.u->table), 0);
	age(r, 0, ITEM_NR);
	assert_int_equal(scrub(r), 0);
	table_and_headers(r);
}

MAY_YIELD static void
rig_ult(void *arg)
{
	struct rig *r = arg;

	assert_int_equal(fix_format(&r->f), 0);
	assert_int_equal(fix_open(&r->f), 0);
	for (uint32_t i = 0; i < ITEM_NR; i++)
		assert_true(item_write(r, i));
	age(r, 0, ITEM_NR);
	r->fn(r);
	fix_close(&r->f);
}

static void
run(void **state)
{
	struct rig *r = calloc(1, sizeof(*r));

	r->fn = *state;
	r->rng = 56;
	fix_create(&r->f, MIB, (uint64_t)8 * MIB, true);
	fix_run(rig_ult, r);
	bio_ram_destroy(r->f.ram);
	free(r);
}

#define CASE(fn) \
	{ \
#fn, run, NULL, NULL, fn \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(garbled_pages),
		CASE(bits_everywhere),
		CASE(writes_beside_unread_damage),
		CASE(table_and_headers),
		CASE(missing_parity),
		CASE(full_and_then_emptier),
		CASE(mirror_ends_and_returns),
		CASE(writes_during_read_errors),
		CASE(no_stripe_is_safe_to_fill),
		CASE(unreadable_copies_of_the_device),
		CASE(unreadable_end_of_the_log),
		CASE(a_bad_page_counts_once),
		CASE(many_bad_pages_make_the_disk_faulty),
	};

	assert_int_equal(d_log_init(), 0);
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
