/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A pool grows in place and onto another device, with a power loss at each write and flush in turn. */
#include <daos_errno.h>
#include "bio/bio_grow.h"
#include "umem/umem.h"
#include "vos/vos_grow.h"
#include "vos_test_util.h"

#define MIB         (1ULL << 20)
#define VALUE_BYTES 8192U

static const uuid_t pool_uuid = {1}, cont_uuid = {2};

struct world {
	struct bio_ram  *rams[2];
	struct bio_dev  *devs[2];
	struct vos_store store;
	struct vos_pool *pool;
	struct vos_cont *cont;
	uint64_t         value_nr;
};

static void
open_devices(struct world *w)
{
	for (int i = 0; i < 2; i++)
		assert_int_equal(bio_dev_open(&(struct bio_dev_attr){.kind = BIO_RAM, .ram = w->rams[i]}, &w->devs[i]), 0);
	w->store.wal = w->store.meta = w->store.data = w->devs[0];
	assert_int_equal(bio_successors_settle(w->devs, 2), 0);
}

static void
lose_power(struct world *w, uint64_t seed)
{
	for (int i = 0; i < 2; i++) {
		bio_dev_close(w->devs[i]);
		bio_ram_power_loss(w->rams[i], seed);
	}
	open_devices(w);
}

/** Even values lie in the data blob, and odd ones in the heap. */
static int
access_value(struct world *w, uint64_t idx, bool write)
{
	static uint8_t buf[VALUE_BYTES], expected[VALUE_BYTES];
	size_t         bytes = idx % 2 == 0 ? VALUE_BYTES : 500;
	daos_recx_t    recx = {0, bytes};
	daos_iod_t     iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t        iov, dkey;
	d_sg_list_t    sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int            rc;

	memset(expected, (int)(idx % 255 + 1), bytes);
	memcpy(expected, &idx, sizeof(idx));
	d_iov_set(&dkey, &idx, sizeof(idx));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, write ? expected : buf, bytes);
	if (write)
		return vos_obj_update(w->cont, test_oid(DAOS_OT_ARRAY_BYTE, 1), idx + 1, 0, &dkey, 1, &iod, &sgl);
	rc = vos_obj_fetch(w->cont, test_oid(DAOS_OT_ARRAY_BYTE, 1), DAOS_EPOCH_MAX, 0, &dkey, 1, &iod, &sgl);
	assert_memory_equal(buf, expected, bytes);
	return rc;
}

/** Adds up to @nr values, and verifies all. With @crash, the last ones stay in the log. */
static struct vos_pool_info
use_pool(struct world *w, uint64_t nr, bool crash)
{
	struct vos_pool_info info;
	int                  rc = 0;

	assert_int_equal(vos_pool_open(&w->store, pool_uuid, &w->pool), 0);
	if (w->value_nr == 0)
		assert_int_equal(vos_cont_create(w->pool, cont_uuid), 0);
	assert_int_equal(vos_cont_open(w->pool, cont_uuid, &w->cont), 0);
	while (nr-- > 0 && (rc = access_value(w, w->value_nr, true)) == 0)
		w->value_nr++;
	assert_true(rc == 0 || rc == -DER_NOSPACE);
	for (uint64_t i = 0; i < w->value_nr; i++)
		assert_int_equal(access_value(w, i, false), 0);
	assert_int_equal(vos_pool_check(w->pool), 0);
	vos_pool_query(w->pool, &info);
	for (int i = 0; i < 2 && crash; i++)
		bio_ram_fail_after(w->rams[i], 0);
	vos_cont_close(w->cont);
	vos_pool_close(w->pool);
	if (crash)
		lose_power(w, w->value_nr);
	return info;
}

static void
world_init(struct world *w, uint64_t dev_bytes, bool tracks, uint64_t cache_bytes)
{
	const struct vos_pool_size size = {.meta_bytes = 3 * MIB, .wal_bytes = MIB, .data_bytes = 2 * MIB, .csums = true};

	*w = (struct world){.store = {.devs = w->devs, .dev_nr = 2}};
	for (int i = 0; i < 2; i++) {
		assert_int_equal(bio_ram_create(dev_bytes, &w->rams[i]), 0);
		assert_int_equal(bio_dev_format(&(struct bio_dev_attr){.kind = BIO_RAM, .ram = w->rams[i], .size_bytes = 9 * MIB},
						pool_uuid, false),
				 0);
		if (tracks)
			assert_int_equal(bio_ram_track(w->rams[i]), 0);
	}
	assert_int_equal(bio_ctx_create(&w->store.ctx), 0);
	if (cache_bytes > 0)
		assert_int_equal(umem_cache_create(cache_bytes, true, &w->store.cache), 0);
	open_devices(w);
	assert_int_equal(vos_pool_create(&w->store, pool_uuid, &size), 0);
}

/** No space may be left over from a growth. */
static void
world_fini(struct world *w)
{
	assert_int_equal(vos_pool_destroy(&w->store, pool_uuid), 0);
	umem_cache_destroy(w->store.cache);
	bio_ctx_destroy(w->store.ctx);
	for (int i = 0; i < 2; i++) {
		struct bio_dev_space space;

		bio_dev_space(w->devs[i], &space);
		assert_int_equal(space.free_bytes, space.total_bytes);
		bio_dev_close(w->devs[i]);
		bio_ram_destroy(w->rams[i]);
	}
}

static int
grow_pool(struct world *w, int dev, uint64_t meta_bytes, uint64_t data_bytes)
{
	int rc = bio_dev_enlarge(w->devs[dev], 0);

	if (rc == 0)
		rc = vos_pool_grow_blob(&w->store, pool_uuid, BIO_ROLE_WAL, w->devs[dev], MIB);
	if (rc == 0)
		rc = vos_pool_grow_blob(&w->store, pool_uuid, BIO_ROLE_META, w->devs[dev], meta_bytes);
	if (rc == 0)
		rc = vos_pool_grow_blob(&w->store, pool_uuid, BIO_ROLE_DATA, w->devs[dev], data_bytes);
	return rc != 0 ? rc : vos_pool_grow_space(&w->store, pool_uuid);
}

static void
cut_each_operation(int to, int failing)
{
	bool     was_cut = true;
	uint64_t op_nr;

	for (op_nr = 0; was_cut; op_nr++) {
		struct vos_pool_info info;
		struct world         w;
		int                  rc;

		world_init(&w, 14 * MIB, true, op_nr % 2 == 0 ? 0 : 49152);
		use_pool(&w, 20, true);
		bio_ram_fail_after(w.rams[failing], op_nr);
		rc = grow_pool(&w, to, 5 * MIB, 4 * MIB);
		was_cut = bio_ram_has_failed(w.rams[failing]);
		assert_true(rc == 0 || was_cut);
		lose_power(&w, op_nr);
		info = use_pool(&w, 4, false);
		assert_true(rc != 0 || info.nvme_total == 4 * MIB);
		assert_int_equal(grow_pool(&w, to, 5 * MIB, 4 * MIB), 0);
		info = use_pool(&w, 4, false);
		assert_int_equal(w.value_nr, 28);
		assert_int_equal(info.nvme_total, 4 * MIB);
		assert_int_equal(info.scm_total, umem_heap_bytes(5 * MIB));
		world_fini(&w);
	}
	assert_true(op_nr > 10);
}

static void
power_is_lost_in_place(void **state)
{
	cut_each_operation(0, 0);
}

static void
power_is_lost_during_a_move(void **state)
{
	cut_each_operation(1, 0);
	cut_each_operation(1, 1);
}

/** The values of the last rounds need more than the heap of the round before. */
static void
a_full_pool_grows_again_and_again(void **state)
{
	for (uint64_t cache_bytes = 0; cache_bytes <= MIB / 8; cache_bytes += MIB / 8) {
		struct world w;

		world_init(&w, 80 * MIB, true, cache_bytes);
		use_pool(&w, UINT64_MAX, true);
		for (int round = 1; round <= 3; round++) {
			uint64_t before = w.value_nr;

			assert_int_equal(grow_pool(&w, round / 3, (2 + 2 * round) * MIB, 20 * MIB * round), 0);
			use_pool(&w, UINT64_MAX, true);
			assert_true(w.value_nr > before + 2000);
		}
		assert_int_equal(grow_pool(&w, 1, 7 * MIB, 60 * MIB), -DER_INVAL);
		assert_int_equal(grow_pool(&w, 1, 8 * MIB, 90 * MIB), -DER_NOSPACE);
		use_pool(&w, 0, false);
		world_fini(&w);
	}
}

/** The chunk table of such a heap takes several chunks. */
static void
a_heap_outgrows_its_fixed_chunk(void **state)
{
	struct world w;

	world_init(&w, 700 * MIB, false, MIB);
	use_pool(&w, 100, false);
	assert_int_equal(grow_pool(&w, 0, 600 * MIB, 8 * MIB), 0);
	use_pool(&w, 500, false);
	assert_int_equal(grow_pool(&w, 1, 650 * MIB, 8 * MIB), 0);
	assert_true(use_pool(&w, 500, false).scm_free > 600 * MIB);
	world_fini(&w);
}

static int
run_group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_full_pool_grows_again_and_again),
		cmocka_unit_test(a_heap_outgrows_its_fixed_chunk),
		cmocka_unit_test(power_is_lost_in_place),
		cmocka_unit_test(power_is_lost_during_a_move),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(run_group);
}
