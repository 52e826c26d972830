/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Concurrent small prepared writes: their values are written once, their commits share a transaction, and power cuts lose none. */
#include "vos_test_util.h"
#include "base/log.h"
#include "vos/vos_dtx.h"
#include "vos/vos_internal.h"

#define WRITER_MAX  80u /* more than one burst or one batch takes */
#define VALUE_BYTES (4 * BIO_BLOCK_BYTES)

enum ending { LEAVE_PREPARED, COMMIT };

struct write {
	uint64_t    key; /* It is also the epoch, and the time of the ID. */
	uint32_t    bytes;
	enum ending ending;
	int         prepare_rc;
};

static struct rig   rig;
static struct write writes[WRITER_MAX];
static uint64_t     last_key;
static uint32_t     allocs_to_failure; /* 0: no allocation fails */

typeof(umem_alloc) __real_umem_alloc, __wrap_umem_alloc;

int
__wrap_umem_alloc(struct umem *u, size_t bytes, umem_off_t *ret_off)
{
	return allocs_to_failure > 0 && --allocs_to_failure == 0 ? -DER_NOSPACE : __real_umem_alloc(u, bytes, ret_off);
}

static struct dtx_id
id_of(const struct write *write)
{
	return (struct dtx_id){.hlc = write->key};
}

static daos_iod_t
iod_of(struct write *write)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = write->bytes, .iod_nr = 1};

	d_iov_set(&iod.iod_name, &write->key, sizeof(write->key));
	return iod;
}

static void
value_fill(const struct write *write, char *value)
{
	for (uint32_t off = 0; off < write->bytes; off += 512)
		memset(value + off, (int)((write->key * 37 + off / 512) % 251), MIN_OF(write->bytes - off, 512u));
}

MAY_YIELD static int
prepare(struct write *write)
{
	struct dtx_id   id = id_of(write);
	daos_iod_t      iod = iod_of(write);
	struct vos_dtx *dtx;
	struct vos_io  *io;
	int             rc = vos_dtx_begin(rig.cont, &id, write->key, &dtx), end_rc;

	if (rc != 0)
		return rc;
	rc = vos_dtx_update_begin(dtx, test_oid(DAOS_OT_MULTI_HASHED, 1), 0, &iod.iod_name, 1, &iod, &io);
	if (rc == 0) {
		value_fill(write, vos_io_sgl(io, 0)->sg_iovs[0].iov_buf);
		rc = vos_dtx_update(dtx, io);
	}
	end_rc = vos_dtx_end(dtx, rc == 0 ? VOS_DTX_PREPARE : VOS_DTX_ROLLBACK);
	return rc != 0 ? rc : end_rc;
}

MAY_YIELD static void
writer(void *arg)
{
	struct write *write = arg;
	struct dtx_id id = id_of(write);

	write->prepare_rc = prepare(write);
	if (write->prepare_rc == 0 && write->ending == COMMIT)
		assert_true(vos_dtx_commit_grouped(rig.cont, &id) == 0 || bio_ram_has_failed(rig.ram));
}

/** Without @rnd, each value has one block. */
MAY_YIELD static void
write_together(uint32_t nr, enum ending ending, struct rnd *rnd)
{
	struct ult *ults[WRITER_MAX];

	for (uint32_t i = 0; i < nr; i++) {
		uint32_t bytes = rnd == NULL ? BIO_BLOCK_BYTES : 1 + rnd_below(rnd, (uint64_t)VALUE_BYTES);

		writes[i] = (struct write){.key = ++last_key, .bytes = bytes, .ending = ending};
		assert_int_equal(ult_create(NULL, ULT_POOL_IO, writer, &writes[i], 1 << 17, &ults[i]), 0);
	}
	for (uint32_t i = 0; i < nr; i++)
		ult_join(ults[i]);
}

MAY_YIELD static void
assert_stored(struct write *write)
{
	static char found[VALUE_BYTES], expected[VALUE_BYTES];
	daos_iod_t  iod = iod_of(write);
	d_iov_t     iov = {.iov_buf = found, .iov_buf_len = sizeof(found)};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	assert_int_equal(
		vos_obj_fetch(rig.cont, test_oid(DAOS_OT_MULTI_HASHED, 1), DAOS_EPOCH_MAX, 0, &iod.iod_name, 1, &iod, &sgl), 0);
	assert_int_equal(iod.iod_size, write->bytes);
	value_fill(write, expected);
	assert_int_equal(memcmp(found, expected, write->bytes), 0);
}

MAY_YIELD static int
setup(void **state)
{
	rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 32 << 20, .data_bytes = 96 << 20});
	bio_ram_set_async(rig.ram, true);
	return 0;
}

MAY_YIELD static int
teardown(void **state)
{
	rig_fini(&rig);
	return 0;
}

/** Returns the bytes of log that @nr concurrent writes take. */
MAY_YIELD static uint64_t
log_bytes_of(uint32_t nr)
{
	struct umem_stat before, after;

	umem_stat(rig.pool->umem, &before);
	write_together(nr, COMMIT, NULL);
	umem_stat(rig.pool->umem, &after);
	assert_in_range(after.tx_nr - before.tx_nr, nr + 1, nr + 2); /* The commits of one flush share a transaction. */
	for (uint32_t i = 0; i < nr; i++)
		assert_stored(&writes[i]);
	return after.log_written_bytes - before.log_written_bytes;
}

MAY_YIELD static void
only_a_burst_bypasses_the_log(void **state)
{
	assert_in_range(log_bytes_of(32), 1, 32 * BIO_BLOCK_BYTES / 2);
	assert_true(log_bytes_of(11) > 11ull * BIO_BLOCK_BYTES);
}

MAY_YIELD static void
failed_batch_is_committed_one_by_one(void **state)
{
	for (uint32_t failing = 1; failing <= 12; failing++) {
		struct dtx_id ids[8] = {[6] = {.hlc = UINT64_MAX}};
		int           rcs[8];

		write_together(6, LEAVE_PREPARED, NULL);
		for (uint32_t i = 0; i < 6; i++)
			ids[i] = id_of(&writes[i * failing % 6]); /* in various orders, and some more than once */
		ids[7] = ids[0];
		allocs_to_failure = failing % 6 == 0 ? 0 : 1 + failing % 6;
		assert_int_equal(vos_dtx_commit_many(rig.cont, ids, ARRAY_NR(ids), rcs), 0);
		assert_int_equal(allocs_to_failure, 0);
		for (uint32_t i = 0; i < ARRAY_NR(ids); i++)
			assert_int_equal(rcs[i], i == 6 ? -DER_NONEXIST : 0);
		for (uint32_t i = 0; i < 6; i++)
			assert_stored(&writes[i * failing % 6]);
		assert_int_equal(vos_pool_check(rig.pool), 0);
	}
}

MAY_YIELD static void
exactly_the_named_ids_are_forgotten(void **state)
{
	struct rnd rnd = rnd_init("forgetting", 1);

	for (uint32_t round = 0; round < 20; round++) {
		struct dtx_id ids[VOS_DTX_FORGET_MAX];
		bool          stays[VOS_DTX_FORGET_MAX];
		uint32_t      nr = 0;

		write_together(VOS_DTX_FORGET_MAX, COMMIT, NULL);
		for (uint32_t i = 0; i < VOS_DTX_FORGET_MAX; i++) {
			stays[i] = rnd_below(&rnd, 2 + round * round) == 0;
			if (!stays[i])
				ids[nr++] = id_of(&writes[i]);
		}
		assert_int_equal(vos_dtx_forget(rig.cont, ids, nr), 0);
		for (uint32_t i = 0; i < VOS_DTX_FORGET_MAX; i++) {
			struct dtx_id id = id_of(&writes[i]);

			assert_int_equal(vos_dtx_check(rig.cont, &id, NULL), stays[i] ? VOS_DTX_COMMITTED : VOS_DTX_UNKNOWN);
		}
		assert_int_equal(vos_pool_check(rig.pool), 0);
	}
}

/** A write that was prepared successfully is there. Any other write is there whole, or not at all. */
MAY_YIELD static void
power_cuts_lose_no_prepared_write(void **state)
{
	struct rnd rnd = rnd_init("power cuts", 2);
	uint32_t   stored_nr = 0, failed_nr = 0;

	assert_int_equal(d_log_setmasks("FATAL"), 0);
	assert_int_equal(bio_ram_track(rig.ram), 0);
	for (uint32_t round = 0; round < 40; round++) {
		uint32_t nr = 1 + rnd_below(&rnd, WRITER_MAX);

		bio_ram_fail_after(rig.ram, 1 + rnd_below(&rnd, 7));
		write_together(nr, COMMIT, &rnd);
		if (round % 2 == 0)
			(void)!umem_wait_durable(rig.pool->umem, vos_dtx_mark(rig.pool));
		rig_power_loss(&rig, rnd_next(&rnd));
		for (uint32_t i = 0; i < nr; i++) {
			struct dtx_id id = id_of(&writes[i]);

			stored_nr += writes[i].prepare_rc == 0;
			failed_nr += writes[i].prepare_rc != 0;
			if (writes[i].prepare_rc != 0 && vos_dtx_check(rig.cont, &id, NULL) == VOS_DTX_UNKNOWN)
				continue;
			assert_int_equal(vos_dtx_commit(rig.cont, &id), 0);
			assert_stored(&writes[i]);
		}
		assert_int_equal(vos_pool_check(rig.pool), 0);
	}
	assert_true(stored_nr > 0 && failed_nr > 0);
}

static int
group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(only_a_burst_bypasses_the_log, setup, teardown),
		cmocka_unit_test_setup_teardown(failed_batch_is_committed_one_by_one, setup, teardown),
		cmocka_unit_test_setup_teardown(exactly_the_named_ids_are_forgotten, setup, teardown),
		cmocka_unit_test_setup_teardown(power_cuts_lose_no_prepared_write, setup, teardown),
	};

	return cmocka_run_group_tests_name("vos/burst", tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
