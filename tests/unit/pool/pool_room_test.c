/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The largest pool that fits: what is offered fits, and a cluster more does not, whatever devices there are. */
#include "svc_world.h"

#include <stdlib.h>
#include "platform/platform.h"
#include "umem/umem.h"

#define MIB(n) ((uint64_t)(n) << 20)

/** What a pool takes, as svc_world_engine.c says: added up by hand. */
static bool
fits(uint64_t meta, uint64_t data)
{
	struct bio_dev *devs[] = {sw_devs.wal, sw_devs.meta, sw_devs.data};
	uint64_t        of_tgt[] = {3, (meta / SW_TGTS + MIB(1) - 1) >> 20, (data / SW_TGTS + MIB(1) - 1) >> 20};
	uint64_t        of_svc[] = {2, POOL_SVC_BYTES >> 20, 0};

	if (sw_devs.heap_bytes + meta > plat_memory_bytes() * UMEM_MEMORY_FOLD)
		return false;
	if (sw_devs.meta == NULL && MIB(SW_TGTS * of_tgt[1] + of_svc[1]) > sw_devs.ram_bytes)
		return false;
	for (int i = 0; i < 3; i++) {
		uint64_t taken =
			sw_devs.meta != NULL && devs[i] != sw_devs.meta ? BIO_CLUSTER_BYTES : 0; /* the mark of new shards */

		for (int k = 0; k < 3; k++) /* the device may have other roles, too */
			if (devs[k] == devs[i] && (k == 2 || sw_devs.meta != NULL))
				taken += MIB(SW_TGTS * of_tgt[k] + of_svc[k]);
		if (devs[i] != NULL && taken > devs[i]->free_bytes)
			return false;
	}
	return true;
}

static void
check(double percent)
{
	uint64_t meta = 1, data = 1, more;

	assert_int_equal(pool_room(dss_engine(), percent, &meta, &data), 0);
	more = meta + data + BIO_CLUSTER_BYTES;
	assert_true(meta + data == 0 || fits(meta, data));
	assert_false(fits((uint64_t)((double)more * percent / 100), more - (uint64_t)((double)more * percent / 100)));
	if (meta + data > 0)
		assert_true(meta <= (uint64_t)((double)(meta + data) * percent / 100) + 1);
}

static void
run_room(void)
{
	static const double percents[] = {0, 1, 6, 33.3, 50, 100};
	struct bio_dev      a, b, c;

	for (int i = 0; i < 150; i++) {
		a.free_bytes = MIB(sw_rand(1000)) + sw_rand(4096);
		b.free_bytes = MIB(sw_rand(9000));
		c.free_bytes = MIB(sw_rand(200));
		sw_devs = (struct sw_devs){.wal = &a, .meta = &a, .data = &a};
		check(percents[sw_rand(6)]);
		sw_devs.data = &b;
		check(percents[sw_rand(6)]);
		sw_devs.wal = &c;
		check(percents[sw_rand(6)]);
		sw_devs = (struct sw_devs){.data = &b, .ram_bytes = MIB(sw_rand(500))};
		check(percents[sw_rand(5)]);
	}
}

static void
test_room(void **state)
{
	sw_run(1, 0, run_room);
}

/** A part of each heap is in memory: those of other pools leave less for this one. */
static void
run_memory(void)
{
	struct bio_dev large = {.free_bytes = 1ull << 50};
	uint64_t       meta, data;

	sw_devs = (struct sw_devs){.wal = &large, .meta = &large, .data = &large};
	sw_devs.heap_bytes = plat_memory_bytes() * UMEM_MEMORY_FOLD - MIB(100);
	assert_int_equal(pool_memory_check(dss_engine(), MIB(100)), 0);
	assert_int_equal(pool_memory_check(dss_engine(), MIB(100) + 1), -DER_NOMEM);
	assert_int_equal(pool_room(dss_engine(), 10, &meta, &data), 0);
	assert_true(meta <= MIB(100) && meta > MIB(99));
	assert_true(data > MIB(890) && data <= MIB(900));
	sw_devs.heap_bytes = plat_memory_bytes() * UMEM_MEMORY_FOLD + 1; /* more than there should be: nothing is left */
	assert_int_equal(pool_memory_check(dss_engine(), 0), -DER_NOMEM);
	assert_int_equal(pool_room(dss_engine(), 10, &meta, &data), 0);
	assert_int_equal(meta + data, 0);
	sw_devs = (struct sw_devs){.data = &large}; /* all of it is */
	assert_int_equal(pool_memory_check(dss_engine(), plat_memory_bytes()), 0);
	assert_int_equal(pool_memory_check(dss_engine(), plat_memory_bytes() + 1), -DER_NOMEM);
}

static void
test_memory(void **state)
{
	sw_run(1, 0, run_memory);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_room),
		cmocka_unit_test(test_memory),
	};

	return cmocka_run_group_tests_name("pool/room", tests, NULL, NULL);
}
