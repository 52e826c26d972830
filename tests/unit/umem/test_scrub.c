/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Rot in a checkpoint is found by the scrub and mended by the next checkpoint; heaps beyond memory. */
#include "platform/platform.h"
#include "umem_fixture.h"

#define MIB (1u << 20)

/** Bad pages, found a few bytes at a time. */
MAY_YIELD static uint64_t
scrub_all(struct fix *f)
{
	struct umem_scrub scrub = {0};

	while (!scrub.ended)
		assert_int_equal(umem_scrub(f->u, &scrub, 1), 0);
	assert_true(scrub.checked_bytes > 65536);
	return scrub.bad_nr;
}

MAY_YIELD static void
scrub_ult(void *arg)
{
	struct fix       *f = arg;
	struct fix_model  m = {0};
	uint64_t          tx_nr = 0;

	assert_int_equal(fix_format(f), 0);
	assert_int_equal(fix_open(f), 0);
	for (int i = 0; i < 400; i++)
		assert_int_equal(fix_next_tx(f, &tx_nr), 0);
	assert_int_equal(umem_checkpoint(f->u), 0);
	assert_int_equal(scrub_all(f), 0);
	umem_pin(f->u, fix_root(f), sizeof(struct fix_root));
	fix_rot(f, umem_root(f->u));
	assert_int_equal(scrub_all(f), 1);
	assert_int_equal(umem_checkpoint(f->u), 0);
	assert_int_equal(scrub_all(f), 0);
	fix_close(f);
	assert_int_equal(fix_open(f), 0);
	fix_model_advance(&m, f->seed, tx_nr);
	fix_compare(f, &m);
	fix_close(f);
	fix_model_drop(&m);
}

static void
rot_is_found_and_mended(void **state)
{
	struct fix f = {.seed = 11};

	fix_create(&f, 2 * MIB, 8 * MIB, true);
	fix_run(scrub_ult, &f);
	bio_ram_destroy(f.ram);
}

MAY_YIELD static void
beyond_memory_ult(void *arg)
{
	struct umem_attr attr = {.bytes = plat_memory_bytes() + 64 * MIB};
	struct umem     *u    = NULL;

	(void)arg;
	assert_true(plat_memory_bytes() >= 64 * MIB);
	assert_int_equal(umem_open(&attr, fix_uuid, &u), -DER_NOMEM);
	assert_null(u);
}

static void
a_heap_beyond_memory_is_refused(void **state)
{
	fix_run(beyond_memory_ult, NULL);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(rot_is_found_and_mended),
	    cmocka_unit_test(a_heap_beyond_memory_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
