/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A pool with many times the metadata that its cache holds. */
#include "base/log.h"
#include "bio/bio_df.h"
#include "umem/umem_int.h"
#include "../umem/parity_erase.h"
#include "vos/vos_internal.h"
#include "vos_test_util.h"

#define KEY_NR 6000U

/** Dkey @idx has a single value and an array. */
struct item {
	uint64_t    name, values[2][8];
	daos_key_t  dkey;
	daos_recx_t recx;
	daos_iod_t  iods[2];
	d_iov_t     iovs[2];
	d_sg_list_t sgls[2];
};

static void
item_init(struct item *it, uint64_t idx, uint64_t value)
{
	*it = (struct item){.name = idx, .values = {{value}, {value}}, .recx = {0, sizeof(it->values[0])}};
	d_iov_set(&it->dkey, &it->name, sizeof(it->name));
	it->iods[0] = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(it->values[0]), .iod_nr = 1};
	it->iods[1] = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &it->recx};
	for (int i = 0; i < 2; i++) {
		d_iov_set(&it->iods[i].iod_name, i == 0 ? "s" : "a", 1);
		d_iov_set(&it->iovs[i], it->values[i], sizeof(it->values[i]));
		it->sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &it->iovs[i]};
	}
}

static daos_unit_oid_t
oid(void)
{
	return test_oid(DAOS_OT_MULTI_HASHED, 1);
}

static int
put(struct rig *rig, uint64_t idx, daos_epoch_t epoch)
{
	struct item it;

	item_init(&it, idx, idx + 1);
	return vos_obj_update(rig->cont, oid(), epoch, 0, &it.dkey, 2, it.iods, it.sgls);
}

/** What it reads is right. */
static int
get(struct rig *rig, uint64_t idx)
{
	struct item it;
	int         rc;

	item_init(&it, idx, 0);
	rc = vos_obj_fetch(rig->cont, oid(), DAOS_EPOCH_MAX, 0, &it.dkey, 2, it.iods, it.sgls);
	assert_true(rc != 0 || (it.values[0][0] == idx + 1 && it.values[1][0] == idx + 1));
	return rc;
}

static int
count_cb(const struct vos_iter_entry *ent, void *arg)
{
	(*(uint64_t *)arg)++;
	return 0;
}

static int
list(struct rig *rig, uint64_t want_nr)
{
	struct vos_iter_param param = {.cont = rig->cont, .oid = oid(), .epoch = DAOS_EPOCH_MAX};
	daos_anchor_t         anchor = {0};
	uint64_t              nr = 0;
	int                   rc = vos_iterate(&param, VOS_ITER_DKEY, &anchor, count_cb, &nr);

	assert_true(rc != 0 || nr == want_nr);
	return rc;
}

static void
fill(struct rig *rig, const char *cache_bytes, uint32_t key_nr)
{
	setenv("TEST_CACHE_BYTES", cache_bytes, 1);
	rig_init(rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20});
	vos_pool_set_lazy(rig->pool, true);
	for (uint64_t i = 0; i < key_nr; i++)
		assert_int_equal(put(rig, i, 10), 0);
	rig_reopen(rig);
}

static struct umem_cache_stat
pages_of(const struct rig *rig)
{
	struct umem_cache_stat stat;

	umem_cache_stat(rig->store.cache, &stat);
	return stat;
}

static void
users_wait_for_their_own_pages(void **state)
{
	struct rig rig;
	uint64_t   stall_nr;

	fill(&rig, "1048576", KEY_NR);
	stall_nr = pages_of(&rig).stall_nr;
	for (uint64_t i = 0; i < KEY_NR; i++)
		assert_int_equal(get(&rig, i * 7919 % KEY_NR), 0);
	assert_int_equal(list(&rig, KEY_NR), 0);
	assert_int_equal(pages_of(&rig).stall_nr, stall_nr);
	for (uint64_t i = 0; i < KEY_NR; i++)
		assert_int_equal(put(&rig, i * 7919 % KEY_NR, 20), 0);
	assert_int_equal(vos_aggregate(rig.cont, 30, NULL, NULL), 0);
	assert_true(pages_of(&rig).stall_nr - stall_nr < KEY_NR / 20);
	assert_true(pages_of(&rig).read_nr > (uint64_t)2 * KEY_NR);
	assert_int_equal(vos_pool_check(rig.pool), 0);
	rig_fini(&rig);
}

static void
a_page_comes_into_a_full_cache_when_it_is_needed_again(void **state)
{
	struct rig             rig;
	struct umem_cache_stat before;

	fill(&rig, "1048576", KEY_NR);
	for (uint64_t i = 0; i < KEY_NR / 2; i++)
		assert_int_equal(get(&rig, i), 0);
	before = pages_of(&rig);
	assert_true(before.drop_nr > 0);
	for (uint64_t i = KEY_NR / 2; i < KEY_NR; i += 30) /* a page each */
		assert_int_equal(get(&rig, i), 0);
	assert_true(pages_of(&rig).read_nr - before.read_nr >= KEY_NR / 60);
	assert_true(pages_of(&rig).drop_nr - before.drop_nr < KEY_NR / 200);

	/* Neighbours, and who changes what he has read, need no second read. */
	before = pages_of(&rig);
	for (uint64_t i = 0; i < 300; i++)
		assert_true(get(&rig, i) == 0 && put(&rig, i, 20) == 0);
	assert_true(pages_of(&rig).read_nr - before.read_nr < 300 / 5);

	for (int round = 0; round < 3; round++) {
		before = pages_of(&rig);
		for (uint64_t i = 1000; i < 1300; i += 30)
			assert_int_equal(get(&rig, i), 0);
	}
	assert_true(pages_of(&rig).read_nr - before.read_nr <= 2);
	rig_fini(&rig);
}

/** Pages that it read; as much is used afterwards as by one version of each key. */
static uint64_t
aggregate(struct rig *rig, daos_epoch_t epoch)
{
	uint64_t             read_nr = pages_of(rig).read_nr;
	struct vos_cont_info info;

	assert_int_equal(vos_aggregate(rig->cont, epoch, NULL, NULL), 0);
	vos_cont_query(rig->cont, &info);
	assert_int_equal(info.used_bytes, KEY_NR * 128);
	return pages_of(rig).read_nr - read_nr;
}

static void
aggregation_reads_only_what_was_overwritten(void **state)
{
	struct rig rig;

	fill(&rig, "262144", KEY_NR);
	assert_true(aggregate(&rig, 15) < 4);
	for (uint64_t i = 0; i < 10; i++)
		assert_int_equal(put(&rig, i, 20 + i), 0);
	assert_int_equal(vos_aggregate(rig.cont, 24, NULL, NULL), 0);
	assert_true(aggregate(&rig, 40) < 100);

	/* Where that was is not kept across a restart. */
	assert_int_equal(put(&rig, 77, 50), 0);
	rig_reopen(&rig);
	assert_true(aggregate(&rig, 60) > 1000);
	rig_fini(&rig);
}

/** With a damaged page, all fails or is right. @blind: as if nobody looked first. */
static void
work_damaged(struct rig *rig, uint32_t key_nr, bool blind)
{
	struct item it;
	int         rc = list(rig, key_nr);

	for (uint64_t i = 0; i < key_nr; i++)
		assert_true((rc = get(rig, i)) == 0 || rc == -DER_IO);
	if (blind)
		(void)!vos_pool_check(rig->pool);
	for (uint64_t i = 0; i < key_nr; i += 3) {
		item_init(&it, i + 1, 0);
		assert_true((rc = put(rig, i, 20)) == 0 || rc == -DER_IO);
		assert_true((rc = vos_obj_punch(rig->cont, oid(), 20, DAOS_COND_PUNCH, &it.dkey, 0, NULL)) == 0 || rc == -DER_IO);
	}
	assert_true((rc = vos_aggregate(rig->cont, 30, NULL, NULL)) == 0 || rc == -DER_IO);
	assert_true((rc = vos_gc(rig->pool, UINT32_MAX)) == 0 || rc == -DER_IO);
	assert_true((rc = vos_discard(rig->cont, NULL, 0, DAOS_EPOCH_MAX)) == 0 || rc == -DER_IO);
}

static void
count_lost(void *arg)
{
	(*(uint32_t *)arg)++;
}

static void
any_page_may_be_damaged(void **state)
{
	uint32_t lost_nr = 0, page_top = 1;

	assert_int_equal(d_log_setmasks("FATAL"), 0);
	for (uint32_t page = 0; page < page_top; page++) {
		struct rig               rig;
		const struct umem_table *t;
		uint8_t                 *slots;

		fill(&rig, "32768", 300);
		t = rig.pool->umem->table;
		page_top = t->page_top;
		slots = bio_ram_data(rig.ram) + (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES; /* the first blob */
		vos_pool_set_lost_fn(rig.pool, count_lost, &lost_nr);
		if (t->places[page].slot1 != 0) {
			parity_erase(rig.ram, rig.pool->umem);
			slots[table_slot_off(t, t->places[page].slot1 - 1)] ^= 1;
			work_damaged(&rig, 300, page % 2 == 0);
		}
		rig_fini(&rig);
	}
	assert_int_equal(d_log_setmasks("ERR"), 0);
	assert_true(lost_nr > 30);
}

static int
group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(users_wait_for_their_own_pages),
		cmocka_unit_test(a_page_comes_into_a_full_cache_when_it_is_needed_again),
		cmocka_unit_test(aggregation_reads_only_what_was_overwritten),
		cmocka_unit_test(any_page_may_be_damaged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
