/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A heap many times as large as its cache. */
#include "parity_erase.h"
#include "umem_fixture.h"

#define MIB         (1U << 20)
#define CACHE_BYTES (512U << 10)
#define ITEM_BYTES  4096U
#define ITEM_NR     4096U

struct rig {
	struct fix f;
	umem_off_t offs[ITEM_NR];
	uint8_t    fills[ITEM_NR];
	uint32_t   lost_nr;
	void (*fn)(struct rig *r);
};

struct want {
	struct rig *r;
	uint32_t    first, nr;
};

static struct umem_cache_stat
stat_of(const struct rig *r)
{
	struct umem_cache_stat stat;

	umem_cache_stat(r->f.cache, &stat);
	return stat;
}

static void
items_look(void *arg)
{
	const struct want *w = arg;

	for (uint32_t i = w->first; i < w->first + w->nr; i++)
		(void)umem_ptr(w->r->f.u, w->r->offs[i]);
}

MAY_YIELD static int
warm(struct rig *r, uint32_t first, uint32_t nr)
{
	return umem_warm(r->f.u, items_look, &(struct want){r, first, nr});
}

static bool
is_warm(struct rig *r, uint32_t idx)
{
	return umem_is_warm(r->f.u, items_look, &(struct want){r, idx, 1});
}

/** Its first @bytes are set. */
MAY_YIELD static void
item_write(struct rig *r, uint32_t idx, uint32_t bytes)
{
	struct umem *u = r->f.u;
	uint64_t     seq;

	assert_int_equal(warm(r, idx, r->offs[idx] != UMEM_NULL), 0);
	umem_tx_begin(u);
	if (r->offs[idx] == UMEM_NULL)
		assert_int_equal(umem_alloc(u, ITEM_BYTES, &r->offs[idx]), 0);
	assert_int_equal(umem_tx_add(u, umem_ptr(u, r->offs[idx]), bytes), 0);
	r->fills[idx] = (r->fills[idx] + idx) % 255 + 1;
	memset(umem_ptr(u, r->offs[idx]), r->fills[idx], bytes);
	assert_int_equal(umem_tx_commit_async(u, &seq), 0);
}

MAY_YIELD static void
items_compare(struct rig *r, uint32_t first, uint32_t end)
{
	for (uint32_t i = first; i < end; i++) {
		assert_int_equal(warm(r, i, 1), 0);
		assert_int_equal(*(uint8_t *)umem_ptr(r->f.u, r->offs[i]), r->fills[i]);
		assert_true(stat_of(r).used_bytes < r->f.cache_bytes * 5 / 4);
	}
}

MAY_YIELD static void
crash(struct rig *r, uint64_t seed)
{
	assert_int_equal(umem_wait_durable(r->f.u, umem_last_seq(r->f.u)), 0);
	bio_ram_fail_after(r->f.ram, 0);
	fix_close(&r->f);
	bio_ram_power_loss(r->f.ram, seed);
}

MAY_YIELD static void
rig_ult(void *arg)
{
	struct rig *r = arg;

	assert_int_equal(fix_format(&r->f), 0);
	assert_int_equal(bio_ram_track(r->f.ram), 0);
	assert_int_equal(fix_open(&r->f), 0);
	for (uint32_t i = 0; i < ITEM_NR; i++)
		item_write(r, i, ITEM_BYTES);
	assert_int_equal(umem_checkpoint(r->f.u), 0);
	r->fn(r);
	fix_close(&r->f);
}

static void
run(void (*fn)(struct rig *r), uint64_t log_bytes)
{
	struct rig *r = calloc(1, sizeof(*r));

	r->f.cache_bytes = CACHE_BYTES;
	r->fn = fn;
	fix_create(&r->f, log_bytes, (uint64_t)24 * MIB, true);
	fix_run(rig_ult, r);
	bio_ram_destroy(r->f.ram);
	free(r);
}

/* ---- reading ---- */

MAY_YIELD static void
no_stall(struct rig *r)
{
	uint64_t stall_nr = stat_of(r).stall_nr, read_nr = stat_of(r).read_nr;

	items_compare(r, 0, ITEM_NR);
	for (uint32_t i = 0; i < ITEM_NR; i += 32)
		assert_int_equal(warm(r, i, 32), 0);
	assert_int_equal(stat_of(r).stall_nr, stall_nr);
	assert_in_range(stat_of(r).read_nr - read_nr, 2 * ITEM_NR * 9 / 10, 2 * ITEM_NR * 11 / 10);
	assert_int_equal(*(uint8_t *)umem_ptr(r->f.u, r->offs[0]), r->fills[0]);
	assert_int_equal(stat_of(r).stall_nr, stall_nr + 1);
	assert_int_equal(umem_check(r->f.u), 0);
}

static void
who_looks_first_holds_nobody_up(void **state)
{
	run(no_stall, (uint64_t)4 * MIB);
}

MAY_YIELD static void
scan(struct rig *r)
{
	uint8_t *pinned = umem_ptr(r->f.u, r->offs[1]);
	uint32_t scope;

	umem_pin(r->f.u, pinned, ITEM_BYTES);
	(void)umem_index_ptr(r->f.u, r->offs[0]);
	(void)umem_ptr(r->f.u, r->offs[2]);
	items_compare(r, 3, 4 * CACHE_BYTES / ITEM_BYTES);
	assert_true(is_warm(r, 0));
	assert_false(is_warm(r, 2));
	for (uint32_t i = 0; i < ITEM_NR; i++) { /* without a yield */
		scope = umem_scope_begin(r->f.u);
		assert_int_equal(*(uint8_t *)umem_ptr(r->f.u, r->offs[i]), r->fills[i]);
		umem_scope_end(r->f.u, scope);
	}
	assert_true(stat_of(r).used_bytes < CACHE_BYTES * 5 / 4);
	items_compare(r, 0, ITEM_NR);
	assert_int_equal(pinned[ITEM_BYTES - 1], r->fills[1]);
	umem_unpin(r->f.u, pinned, ITEM_BYTES);
	items_compare(r, 2, ITEM_NR);
	assert_false(is_warm(r, 1));
}

static void
a_scan_leaves_the_index_and_what_is_pinned(void **state)
{
	run(scan, (uint64_t)4 * MIB);
}

MAY_YIELD static void
all_fits(struct rig *r)
{
	fix_close(&r->f);
	r->f.cache_bytes = (uint64_t)64 * MIB;
	assert_int_equal(fix_open(&r->f), 0);
	for (uint32_t i = 0; i < ITEM_NR; i++)
		assert_true(is_warm(r, i));
	items_compare(r, 0, ITEM_NR);
	assert_int_equal(stat_of(r).drop_nr, 0);
}

static void
a_heap_that_fits_is_all_in_memory(void **state)
{
	run(all_fits, (uint64_t)4 * MIB);
}

/* ---- crashes ---- */

MAY_YIELD static void
reopen(struct rig *r)
{
	struct umem_stat stat;

	for (uint32_t round = 1; round <= 3; round++) { /* none of them comes to a checkpoint */
		umem_set_checkpoint(r->f.u, 0, 0);
		for (uint32_t i = 0; i < (round == 1 ? ITEM_NR : 4); i++)
			item_write(r, i, 8);
		crash(r, round);
		assert_int_equal(fix_open(&r->f), 0);
		umem_stat(r->f.u, &stat);
		assert_int_equal(stat.replayed_tx_nr, ITEM_NR + 4 * (round - 1));
		assert_true(stat_of(r).read_nr < 16);
	}
	r->f.cache_bytes += (uint64_t)2 * MIB; /* redo waits in pieces of that size */
	items_compare(r, 0, ITEM_NR);
	assert_int_equal(umem_checkpoint(r->f.u), 0);
	assert_int_equal(umem_check(r->f.u), 0);
}

static void
opening_reads_the_log_and_not_its_pages(void **state)
{
	run(reopen, (uint64_t)32 * MIB);
}

MAY_YIELD static void
long_log(struct rig *r)
{
	umem_set_checkpoint(r->f.u, 0, 0);
	for (uint32_t i = 0; i < 5 * ITEM_NR; i++) /* beyond what one header of the log reaches */
		item_write(r, i % ITEM_NR, ITEM_BYTES);
	crash(r, 1);
	assert_int_equal(fix_open(&r->f), 0);
	assert_true(stat_of(r).used_bytes < (uint64_t)16 * MIB);
	assert_int_equal(umem_checkpoint(r->f.u), 0);
	items_compare(r, 0, ITEM_NR);
}

static void
a_log_larger_than_the_cache_is_replayed(void **state)
{
	run(long_log, (uint64_t)128 * MIB);
}

/* ---- damage ---- */

static void
count_lost(void *arg)
{
	((struct rig *)arg)->lost_nr++;
}

MAY_YIELD static void
lose(struct rig *r)
{
	struct umem_scrub scrub = {0};

	umem_set_lost_fn(r->f.u, count_lost, r);
	parity_erase(r->f.ram, r->f.u);
	fix_rot(&r->f, r->offs[7]);
	assert_int_equal(umem_scrub(r->f.u, &scrub, UINT64_MAX), 0);
	assert_int_equal(scrub.bad_nr, 1);
	assert_int_equal(r->lost_nr, 1);
	assert_int_equal(warm(r, 0, 16), -DER_CSUM);
	item_write(r, 8, ITEM_BYTES);
	items_compare(r, 8, ITEM_NR);
	assert_int_equal(umem_sight(r->f.u), 0);

	/* Who has not looked cannot be told at once. */
	assert_int_equal(((uint8_t *)umem_ptr(r->f.u, r->offs[7]))[ITEM_BYTES - 1], 0);
	assert_int_equal(umem_sight(r->f.u), -DER_IO);
	umem_tx_begin(r->f.u);
	assert_int_equal(umem_tx_add(r->f.u, umem_ptr(r->f.u, r->offs[7]), 8), -DER_IO);
	umem_tx_abort(r->f.u);
}

static void
a_lost_page_is_an_error_for_who_needs_it(void **state)
{
	run(lose, (uint64_t)4 * MIB);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_looks_first_holds_nobody_up),
		cmocka_unit_test(a_scan_leaves_the_index_and_what_is_pinned),
		cmocka_unit_test(a_heap_that_fits_is_all_in_memory),
		cmocka_unit_test(opening_reads_the_log_and_not_its_pages),
		cmocka_unit_test(a_log_larger_than_the_cache_is_replayed),
		cmocka_unit_test(a_lost_page_is_an_error_for_who_needs_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
