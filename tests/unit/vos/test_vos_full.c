/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A pool whose heap is full still commits what it has prepared, and still frees space. */
#include "vos_test_util.h"
#include "base/util.h"
#include "umem/umem_ckpt.h"
#include "umem/umem_log.h"
#include "vos/vos_dtx.h"
#include "vos/vos_headroom.h"
#include "vos/vos_internal.h"
#include "vos/vos_peers.h"

#define KEY_BYTES_MAX 700000u

static const struct rig_size heap_size = {16 << 20, 0};
static char                  key_buf[KEY_BYTES_MAX];

static daos_unit_oid_t
object_nr(uint64_t nr)
{
	return test_oid(DAOS_OT_MULTI_HASHED, nr);
}

/** It is valid until the next call. */
static daos_key_t
key_nr(uint64_t nr, size_t bytes)
{
	daos_key_t key;

	memcpy(key_buf, &nr, sizeof(nr));
	d_iov_set(&key, key_buf, bytes);
	return key;
}

static struct dtx_id
id_nr(uint64_t nr)
{
	return (struct dtx_id){.hlc = nr};
}

/** One byte under a new dkey, at epoch @nr. */
static int
put_key(struct rig *rig, uint64_t nr, size_t key_bytes, enum vos_dtx_how how)
{
	struct dtx_id   id = id_nr(nr);
	daos_key_t      dkey = key_nr(nr, key_bytes);
	daos_iod_t      iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = 1};
	struct vos_dtx *dtx;
	struct vos_io  *io;
	int             rc, end_rc;

	d_iov_set(&iod.iod_name, "a", 1);
	assert_int_equal(vos_dtx_begin(rig->cont, &id, nr, &dtx), 0);
	rc = vos_dtx_update_begin(dtx, object_nr(1), 0, &dkey, 1, &iod, &io);
	if (rc == 0) {
		memset(vos_io_sgl(io, 0)->sg_iovs[0].iov_buf, 'v', 1);
		rc = vos_dtx_update(dtx, io);
	}
	end_rc = vos_dtx_end(dtx, rc == 0 ? how : VOS_DTX_ROLLBACK);
	return rc != 0 ? rc : end_rc;
}

static void
must_commit(struct rig *rig, uint64_t nr)
{
	struct dtx_id id = id_nr(nr);

	assert_int_equal(vos_dtx_commit(rig->cont, &id), 0);
}

/** Returns the first epoch that was not used. */
static uint64_t
fill_with_updates(struct rig *rig, uint64_t nr, size_t key_bytes)
{
	int rc;

	while ((rc = put_key(rig, nr, key_bytes, VOS_DTX_COMMIT)) == 0)
		nr++;
	assert_int_equal(rc, -DER_NOSPACE);
	return nr;
}

/** A punch of an object that does not exist takes space, too. */
static uint64_t
fill_with_punches(struct rig *rig, uint64_t nr)
{
	int rc;

	while ((rc = vos_obj_punch(rig->cont, object_nr(nr + 1), nr, 0, NULL, 0, NULL)) == 0)
		nr++;
	assert_int_equal(rc, -DER_NOSPACE);
	return nr;
}

static void
assert_mostly_free(struct rig *rig)
{
	assert_int_equal(vos_gc(rig->pool, UINT32_MAX), 0);
	assert_true(umem_free_bytes(rig->pool->umem) > heap_size.meta_bytes / 2);
}

static void
what_is_prepared_can_be_committed(void **state)
{
	static const size_t sizes[] = {3000, 30000, 100000, 400000, KEY_BYTES_MAX};

	for (size_t i = 0; i < 2 * ARRAY_NR(sizes); i++) {
		uint64_t   at_once = i % 2 == 0 ? 1 : 500, nr = 1, first;
		struct rig rig;
		int        rc = 0;

		rig_init(&rig, RIG_VOLATILE, &heap_size);
		while (rc == 0) {
			for (first = nr; nr < first + at_once && (rc = put_key(&rig, nr, sizes[i / 2], VOS_DTX_PREPARE)) == 0;)
				nr++;
			for (; first < nr; first++)
				must_commit(&rig, first);
		}
		assert_int_equal(rc, -DER_NOSPACE);
		rig_fini(&rig);
	}
}

static void
other_changes_leave_space_for_a_commit(void **state)
{
	struct rig rig;

	rig_init(&rig, RIG_VOLATILE, &heap_size);
	assert_int_equal(put_key(&rig, 1, KEY_BYTES_MAX, VOS_DTX_PREPARE), 0);
	(void)fill_with_punches(&rig, fill_with_updates(&rig, 2, 1000));
	must_commit(&rig, 1);
	rig_fini(&rig);
}

static void
notes_of_a_rebuild_leave_space_for_a_commit(void **state)
{
	struct rig rig;
	uint64_t   nr;

	rig_init(&rig, RIG_VOLATILE, &heap_size);
	assert_int_equal(put_key(&rig, 1, KEY_BYTES_MAX, VOS_DTX_PREPARE), 0);
	nr = fill_with_updates(&rig, 2, 1000);
	while (vos_dtx_note(rig.cont, &(struct dtx_id){.hlc = nr}, nr) == 0)
		nr++;
	while (vos_obj_note_change(rig.cont, object_nr(nr), nr) == 0)
		nr++;
	must_commit(&rig, 1);
	rig_fini(&rig);
}

struct writer {
	struct rig rig;
	uint64_t   nr; /**< the epoch of its present change */
	bool       may_stop;
};

static void
prepare_until_stopped(void *arg)
{
	struct writer *w = arg;

	for (; !w->may_stop; w->nr++) {
		struct dtx_id id = id_nr(w->nr);

		assert_int_equal(put_key(&w->rig, w->nr, KEY_BYTES_MAX, VOS_DTX_PREPARE), 0);
		assert_int_equal(vos_dtx_abort(w->rig.cont, &id), 0);
	}
}

/** A member that finds the change of a resent request confirms it after vos_cont_wait_durable(). */
static void
a_change_that_waits_for_the_log_is_not_yet_durable(void **state)
{
	struct writer w = {.nr = 1};
	struct umem  *u;
	struct ult   *ult;
	uint64_t      unshown_nr;

	rig_init(&w.rig, RIG_RAM, &(struct rig_size){16 << 20, 4 << 20});
	u = w.rig.pool->umem;
	ult_mutex_lock(&u->ckpt->lock);
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, prepare_until_stopped, &w, 0, &ult), 0);
	while (d_list_empty(&u->log->space_waiters))
		ult_yield();
	unshown_nr = umem_last_seq(u) - w.rig.pool->shown_seq;
	w.may_stop = true;
	ult_mutex_unlock(&u->ckpt->lock);
	ult_join(ult);
	rig_fini(&w.rig);
	assert_int_equal(unshown_nr, 0);
}

static void
space_comes_back_after_punches_used_the_reserve(void **state)
{
	for (uint32_t reserve_pct = 0; reserve_pct <= 5; reserve_pct += 5) {
		struct rig rig;
		uint64_t   nr;

		rig_init(&rig, RIG_VOLATILE, &heap_size);
		vos_pool_set_reserve(rig.pool, reserve_pct);
		nr = fill_with_updates(&rig, 1, 1000);
		assert_int_equal(vos_obj_punch(rig.cont, object_nr(1), nr, 0, NULL, 0, NULL), 0);
		nr = fill_with_punches(&rig, nr + 1);
		for (int rc = -DER_NOSPACE; rc != 0;) { /* the queue for all of them may not fit at once */
			rc = vos_aggregate(rig.cont, nr, NULL, NULL);
			assert_true(rc == 0 || (rc == -DER_NOSPACE && vos_gc(rig.pool, 0) > 0));
			assert_int_equal(vos_gc(rig.pool, UINT32_MAX), 0);
		}
		assert_mostly_free(&rig);
		rig_fini(&rig);
	}
}

/** Free slots of other sizes are of no use to a commit. */
static void
prepared_punches_can_be_committed(void **state)
{
	for (size_t key_bytes = 20; key_bytes <= 20000; key_bytes *= 10) {
		struct rig rig;
		int        rc = 0;

		rig_init(&rig, RIG_VOLATILE, &heap_size);
		for (uint64_t nr = fill_with_updates(&rig, 1, 20000); rc == 0; nr++) {
			struct dtx_id   id = id_nr(nr);
			daos_key_t      dkey = key_nr(nr, key_bytes);
			struct vos_dtx *dtx;

			assert_int_equal(vos_dtx_begin(rig.cont, &id, nr, &dtx), 0);
			assert_int_equal(vos_dtx_punch(dtx, object_nr(1), 0, &dkey, 0, NULL), 0);
			rc = vos_dtx_end(dtx, VOS_DTX_PREPARE);
			if (rc == 0)
				must_commit(&rig, nr);
		}
		assert_int_equal(rc, -DER_NOSPACE);
		rig_fini(&rig);
	}
}

/** Releases without headroom could leave a pool like this. */
static void
a_container_is_destroyed_without_a_free_byte(void **state)
{
	struct rig rig;
	umem_off_t off;

	rig_init(&rig, RIG_VOLATILE, &heap_size);
	(void)fill_with_updates(&rig, 1, 1000);
	vos_tx_begin(rig.pool);
	while (umem_alloc(rig.pool->umem, 16, &off) == 0)
		;
	assert_int_equal(vos_tx_end(rig.pool, NULL, 0), 0);
	vos_cont_close(rig.cont);
	rig.cont = NULL;
	assert_int_equal(vos_cont_destroy(rig.pool, rig.cont_uuid), 0);
	assert_mostly_free(&rig);
	rig_fini(&rig);
}

/** Without them, a target that was repaired is found to have gone back in time again at its next start. */
static void
own_records_of_a_target_fit(void **state)
{
	struct rig   rig;
	umem_off_t   off;
	daos_epoch_t epoch;

	rig_init(&rig, RIG_VOLATILE, &heap_size);
	(void)fill_with_punches(&rig, fill_with_updates(&rig, 1, 1000));
	vos_change_begin(rig.pool);
	for (size_t bytes = 1024; bytes > 0; bytes -= 16)
		while (umem_alloc(rig.pool->umem, bytes, &off) == 0)
			;
	assert_int_equal(vos_tx_end(rig.pool, NULL, 0), 0);
	assert_int_equal(vos_peer_set_epoch(rig.pool, 0, 1), -DER_NOSPACE);
	assert_int_equal(vos_peer_set_epoch(rig.pool, VOS_PEER_OWN + 1, 1), 0);
	assert_int_equal(vos_peer_set_epoch(rig.pool, VOS_PEER_OWN, 7), 0);
	assert_int_equal(vos_peer_epoch(rig.pool, VOS_PEER_OWN, &epoch), 0);
	assert_int_equal(epoch, 7);
	vos_cont_close(rig.cont);
	rig.cont = NULL;
	assert_int_equal(vos_cont_destroy(rig.pool, rig.cont_uuid), 0);
	assert_mostly_free(&rig);
	rig_fini(&rig);
}

static int
run_group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_prepared_can_be_committed),
		cmocka_unit_test(other_changes_leave_space_for_a_commit),
		cmocka_unit_test(notes_of_a_rebuild_leave_space_for_a_commit),
		cmocka_unit_test(a_change_that_waits_for_the_log_is_not_yet_durable),
		cmocka_unit_test(space_comes_back_after_punches_used_the_reserve),
		cmocka_unit_test(prepared_punches_can_be_committed),
		cmocka_unit_test(a_container_is_destroyed_without_a_free_byte),
		cmocka_unit_test(own_records_of_a_target_fit),
	};

	return cmocka_run_group_tests_name("vos/full", tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(run_group);
}
