/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Small values leave the heap, and come back. That nobody can tell, whatever else happens, is for the model checker. */
#include "base/log.h"
#include "vos/vos_internal.h"
#include "vos/vos_pack.h"
#include "vos/vos_sealed.h"
#include "vos_test_util.h"

#define BYTES    1500u
#define MIB      (1ULL << 20)
#define SECOND   (16 * 1000000000ULL)
#define LONG_AGO (100 * SECOND)

enum kind { SINGLE, ARRAY, SEALED_SINGLE, SEALED_ARRAY, KIND_NR };

/** Key @idx has a value of kind idx % KIND_NR. */
struct value {
	uint64_t          name;
	daos_recx_t       recx;
	struct vos_wanted w;
	d_iov_t           iov;
	d_sg_list_t       sgl;
	struct seal      *seal;
	uint8_t           seal_room[SEAL_BYTES_MAX];
	char              bytes[BYTES];
};

/** Single values are whole. */
static void
value_init(struct value *v, uint64_t idx, daos_epoch_t epoch, daos_recx_t recx)
{
	bool is_array = idx % KIND_NR == ARRAY || idx % KIND_NR == SEALED_ARRAY;

	*v = (struct value){.name = idx, .recx = is_array ? recx : (daos_recx_t){0, BYTES}};
	v->w = (struct vos_wanted){.oid = test_oid(DAOS_OT_MULTI_HASHED, 1 + idx % 3), .epoch = epoch};
	v->w.iod = is_array ? (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &v->recx}
			    : (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = BYTES, .iod_nr = 1};
	d_iov_set(&v->w.dkey, &v->name, sizeof(v->name));
	d_iov_set(&v->w.iod.iod_name, "a", 1);
	d_iov_set(&v->iov, v->bytes, v->recx.rx_nr);
	v->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &v->iov};
}

/** Its bytes depend on where they are alone, and so do not change when some are written again. */
static void
value_fill(struct value *v)
{
	bool is_array = v->w.iod.iod_type == DAOS_IOD_ARRAY;

	for (uint64_t i = 0; i < v->recx.rx_nr; i++)
		v->bytes[i] = (char)((v->name + 1) * (v->recx.rx_idx + i + 1) * 0x9e3779b97f4a7c15ULL >> 56);
	v->seal = (struct seal *)v->seal_room;
	*v->seal = (struct seal){.lo = v->recx.rx_idx,
				 .rec_nr = is_array ? v->recx.rx_nr : 1,
				 .rsize = v->w.iod.iod_size,
				 .stored_bytes = v->recx.rx_nr,
				 .dkey_sum = seal_key_sum(&v->w.dkey),
				 .akey_sum = seal_key_sum(&v->w.iod.iod_name),
				 .csum = DAOS_PROP_CO_CSUM_CRC32,
				 .bytes = seal_bytes_of(DAOS_PROP_CO_CSUM_CRC32, 0)};
	assert_int_equal(seal_sum_set(v->seal, v->bytes), 0);
}

static int
put_part(struct rig *rig, uint64_t idx, daos_epoch_t epoch, daos_recx_t recx)
{
	struct value v;

	value_init(&v, idx, epoch, recx);
	value_fill(&v);
	if (idx % KIND_NR >= SEALED_SINGLE)
		return vos_sealed_copy(rig->cont, &v.w, &(d_iov_t){v.seal, v.seal->bytes, v.seal->bytes}, &v.sgl);
	return vos_obj_update(rig->cont, v.w.oid, epoch, 0, &v.w.dkey, 1, &v.w.iod, &v.sgl);
}

static void
put(struct rig *rig, uint64_t first, uint64_t end, daos_epoch_t epoch)
{
	for (uint64_t idx = first; idx < end; idx++)
		assert_int_equal(put_part(rig, idx, epoch, (daos_recx_t){0, BYTES}), 0);
}

/** What it reads is right. */
static int
get_one(struct rig *rig, uint64_t idx, daos_epoch_t epoch)
{
	struct value v, want;
	int          rc;

	value_init(&v, idx, epoch, (daos_recx_t){0, BYTES});
	value_init(&want, idx, epoch, (daos_recx_t){0, BYTES});
	value_fill(&want);
	rc = vos_obj_fetch(rig->cont, v.w.oid, epoch, 0, &v.w.dkey, 1, &v.w.iod, &v.sgl);
	if (rc == 0)
		assert_memory_equal(v.bytes, want.bytes, BYTES);
	return rc;
}

static void
get(struct rig *rig, uint64_t first, uint64_t end, daos_epoch_t epoch)
{
	for (uint64_t idx = first; idx < end; idx++)
		assert_int_equal(get_one(rig, idx, epoch), 0);
}

static struct vos_pool_info
info_of(struct rig *rig)
{
	struct vos_pool_info info;

	vos_pool_query(rig->pool, &info);
	return info;
}

static void
begin(struct rig *rig, uint64_t data_bytes)
{
	rig_init(rig, RIG_RAM, &(struct rig_size){8 * MIB, data_bytes});
	vos_pool_set_lazy(rig->pool, true);
	vos_pool_set_shelving(rig->pool, VOS_SHELVE_WHEN_FULL);
}

static void
end(struct rig *rig)
{
	assert_int_equal(vos_pool_check(rig->pool), 0);
	rig_fini(rig);
}

static void
sweeper_await(struct rig *rig)
{
	while (rig->pool->shelf.running)
		ult_yield();
}

static void
values_go_and_come_back_with_the_second_read(void **state)
{
	struct rig rig;
	uint64_t   free_bytes;

	begin(&rig, 16 * MIB);
	put(&rig, 0, 400, 10);
	free_bytes = info_of(&rig).scm_free;
	assert_int_equal(rig.pool->df->version, VOS_POOL_VERSION_SEALED);
	assert_int_equal(vos_pool_shelve(rig.pool), 0);
	assert_int_equal(rig.pool->df->version, VOS_POOL_VERSION_PACKED);
	assert_int_equal(info_of(&rig).shelved_nr, 400);
	assert_true(info_of(&rig).scm_free > free_bytes + 400ULL * (BYTES - 100));
	assert_in_range(info_of(&rig).nvme_packed, 400 * BYTES, 400 * BYTES * 9 / 8);

	rig_reopen(&rig);
	vos_pool_set_shelving(rig.pool, VOS_SHELVE_WHEN_FULL);
	get(&rig, 0, 400, DAOS_EPOCH_MAX);
	assert_true(info_of(&rig).returned_nr < 4); /* taken for others */
	get(&rig, 0, 400, DAOS_EPOCH_MAX);
	assert_int_equal(info_of(&rig).returned_nr, 400);
	assert_int_equal(info_of(&rig).nvme_free, info_of(&rig).nvme_total);
	get(&rig, 0, 400, DAOS_EPOCH_MAX);
	put(&rig, 400, 404, 20);
	assert_int_equal(rig.pool->df->version, VOS_POOL_VERSION_PACKED);
	end(&rig);
}

static void
what_was_cut_comes_back_and_snapshots_stay(void **state)
{
	struct rig   rig;
	daos_epoch_t snap = 10;

	begin(&rig, 16 * MIB);
	assert_int_equal(vos_cont_set_snapshots(rig.cont, &snap, 1), 0);
	put(&rig, 0, 8, snap);
	assert_int_equal(vos_pool_shelve(rig.pool), 0);
	for (uint64_t idx = 0; idx < 8; idx++)
		assert_int_equal(put_part(&rig, idx, 20, (daos_recx_t){500, 200}), 0);
	for (int round = 0; round < 3; round++) {
		get(&rig, 0, 8, DAOS_EPOCH_MAX);
		get(&rig, 0, 8, snap);
		assert_int_equal(vos_pool_check(rig.pool), 0);
	}
	assert_int_equal(info_of(&rig).returned_nr, 2 * 2 + 2); /* both ends of plain arrays; their parcels */
	assert_int_equal(vos_cont_set_snapshots(rig.cont, NULL, 0), 0);
	assert_int_equal(vos_aggregate(rig.cont, 30, NULL, NULL), 0);
	assert_int_equal(info_of(&rig).nvme_packed, 0);
	get(&rig, 0, 8, DAOS_EPOCH_MAX);
	end(&rig);
}

static void
only_a_heap_that_fills_up_loses_values_and_not_those_in_use(void **state)
{
	struct rig rig;
	uint64_t   nr = 0;

	begin(&rig, 16 * MIB);
	for (; info_of(&rig).scm_free > info_of(&rig).scm_total * 33 / 100; nr++)
		put(&rig, nr, nr + 1, LONG_AGO);
	sweeper_await(&rig);
	assert_int_equal(info_of(&rig).shelved_nr, 0); /* all are young */

	get(&rig, 0, 100, DAOS_EPOCH_MAX);
	while (info_of(&rig).shelved_nr == 0) { /* it rests between two laps */
		put(&rig, nr, nr + 1, LONG_AGO + 20 * SECOND);
		sweeper_await(&rig);
	}
	assert_in_range(info_of(&rig).scm_free * 100 / info_of(&rig).scm_total, 44, 46);
	get(&rig, 0, 100, DAOS_EPOCH_MAX);
	get(&rig, nr, nr + 1, DAOS_EPOCH_MAX);
	get(&rig, nr, nr + 1, DAOS_EPOCH_MAX);
	assert_int_equal(info_of(&rig).returned_nr, 0);
	end(&rig);
}

static void
writes_wait_for_room_until_the_data_is_full_too(void **state)
{
	struct rig rig;
	uint64_t   nr = 0;
	int        rc;

	begin(&rig, 20 * MIB);
	while ((rc = put_part(&rig, nr * KIND_NR + nr % 2, 10, (daos_recx_t){0, BYTES})) == 0)
		nr++;
	assert_int_equal(rc, -DER_NOSPACE);
	assert_in_range(info_of(&rig).nvme_free * 100 / info_of(&rig).nvme_total, 9, 10);
	assert_true(nr * BYTES > 2 * info_of(&rig).scm_total);
	assert_int_equal(vos_cont_wait_durable(rig.cont), 0);
	rig_reopen(&rig);
	for (uint64_t i = 0; i < nr; i++)
		assert_int_equal(get_one(&rig, i * KIND_NR + i % 2, DAOS_EPOCH_MAX), 0);
	end(&rig);
}

/** Their slots are of no use to keys, so whole chunks have to be emptied. */
static void
in_the_end_the_heap_is_full_of_keys(void **state)
{
	struct rig rig;
	uint64_t   nr = 0;
	int        rc;

	begin(&rig, 64 * MIB);
	while ((rc = put_part(&rig, nr * KIND_NR, 10, (daos_recx_t){0, BYTES})) == 0)
		nr++;
	assert_int_equal(rc, -DER_NOSPACE);
	assert_true(nr * 330 > info_of(&rig).scm_total);
	end(&rig);
}

/* ---- damage ---- */

struct other {
	bool     away;
	uint32_t failed_nr;
};

static int
other_read(void *arg, const struct vos_wanted *w, void *buf)
{
	struct value v;
	uint64_t     idx;

	if (((struct other *)arg)->away)
		return -DER_NONEXIST;
	memcpy(&idx, w->dkey.iov_buf, sizeof(idx));
	value_init(&v, idx, w->epoch,
		   w->parcel_bytes == 0 && w->iod.iod_recxs != NULL ? *w->iod.iod_recxs : (daos_recx_t){0, BYTES});
	value_fill(&v);
	memcpy(w->parcel_bytes == 0 ? buf : mempcpy(buf, v.seal, v.seal->bytes), v.bytes, v.recx.rx_nr);
	return 0;
}

static void
other_failed(void *arg, const struct vos_wanted *w)
{
	((struct other *)arg)->failed_nr++;
}

static daos_epoch_t
now(void *arg)
{
	return 100;
}

static bool
never(void *arg)
{
	return false;
}

static struct vos_damage_stat
mend(struct rig *rig, struct other *other)
{
	struct vos_damage_stat stat;

	assert_int_equal(vos_pool_scrub(rig->pool, &(struct vos_scrub){0}, UINT32_MAX), 0);
	assert_int_equal(vos_pool_mend(rig->pool, &(struct vos_mender){other_read, other_failed, now, never, other}), 0);
	vos_pool_damage(rig->pool, &stat);
	return stat;
}

static void
a_damaged_block_is_emptied(void **state)
{
	struct other other = {.away = true};
	struct rig   rig;
	struct iovec iov = {aligned_alloc(BIO_BLOCK_BYTES, BIO_BLOCK_BYTES), BIO_BLOCK_BYTES};
	uint64_t     blk_nr = 0, bad_nr = 0;

	begin(&rig, 16 * MIB);
	put(&rig, 0, 60, 10);
	assert_int_equal(vos_pool_shelve(rig.pool), 0);
	rig_reopen(&rig);
	for (uint64_t blk = 0; blk < rig.pool->df->data_blk_nr; blk += 3) {
		if ((rig.pool->bitmap[blk / 64] >> (blk % 64) & 1) == 0)
			continue;
		assert_int_equal(bio_readv(rig.pool->data, blk * BIO_BLOCK_BYTES, &iov, 1), 0);
		((char *)iov.iov_base)[blk * 577 % BIO_BLOCK_BYTES] ^= 1;
		assert_int_equal(bio_writev_flush(rig.pool->data, blk * BIO_BLOCK_BYTES, &iov, 1), 0);
		blk_nr++;
	}
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	for (uint64_t idx = 0; idx < 60; idx++)
		bad_nr += get_one(&rig, idx, DAOS_EPOCH_MAX) == -DER_CSUM;
	assert_true(blk_nr > 5 && bad_nr > 2 * blk_nr);
	assert_true(mend(&rig, &other).left_nr > 0 && other.failed_nr > 0);
	other = (struct other){0};
	assert_int_equal(mend(&rig, &other).left_nr, 0);
	assert_int_equal(d_log_setmasks("ERR"), 0);
	assert_true(mend(&rig, &other).mended_nr == blk_nr && other.failed_nr == 0);
	get(&rig, 0, 60, DAOS_EPOCH_MAX);
	free(iov.iov_base);
	end(&rig);
}

static void
a_wrong_account_is_found_and_put_right(void **state)
{
	struct vos_repair done;
	struct rig        rig;

	begin(&rig, 16 * MIB);
	put(&rig, 0, 20, 10);
	assert_int_equal(vos_pool_shelve(rig.pool), 0);
	vos_tx_begin(rig.pool);
	assert_int_equal(vos_tx_end(rig.pool, NULL, vos_pack_set(&rig.pool->space, rig.pool->df->data_blk_nr - 1, 7)), 0);
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	assert_int_equal(vos_pool_check(rig.pool), -DER_DF_INVAL);
	assert_int_equal(d_log_setmasks("ERR"), 0);
	assert_int_equal(vos_pool_repair(rig.pool, &done), 0);
	assert_true(done.account_nr == 1 && done.blk_nr == 0);
	rig_reopen(&rig);
	end(&rig);
}

static int
group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_go_and_come_back_with_the_second_read),
		cmocka_unit_test(what_was_cut_comes_back_and_snapshots_stay),
		cmocka_unit_test(only_a_heap_that_fills_up_loses_values_and_not_those_in_use),
		cmocka_unit_test(writes_wait_for_room_until_the_data_is_full_too),
		cmocka_unit_test(in_the_end_the_heap_is_full_of_keys),
		cmocka_unit_test(a_damaged_block_is_emptied),
		cmocka_unit_test(a_wrong_account_is_found_and_put_right),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
