/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Ids that a leader has left behind: dtx_ids.c. */
#include "dtx_world.h"

static struct ds_pool_ids
look(uint32_t tgt, daos_epoch_t before)
{
	struct ds_pool_ids ids;

	dw_be(tgt);
	assert_int_equal(dtx_ids_look(&dw.tgts[tgt].child, before, &ids), 0);
	dw_be(0);
	return ids;
}

static void
run_old(void)
{
	struct dw_change first = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1, .csum = 1};
	struct dw_change second = first;
	struct hlc_past *past = &dw.tgts[1].child.spc_dtx->past;

	second.id = dw_id(2);
	assert_int_equal(dw_change(&first), 0);
	assert_int_equal(look(1, 0).old, 0);
	assert_int_equal(dw_change(&second), 0);
	past->young_ns -= DTX_ID_LIFE_NS - NSEC_PER_SEC; /* no test's clock runs for so long */
	assert_int_equal(look(1, 0).old, 0);             /* a client may still ask */
	ult_sleep_ns(NSEC_PER_SEC);
	assert_in_range(look(1, 0).old, first.epoch + 1, second.epoch + 1);
}

static void
test_old(void **state)
{
	dw_run(3, run_old);
}

static void
run_needed(void)
{
	struct dw_change left = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1, .epoch = 60};
	struct dw_change next = {.id = dw_id(2), .oid = left.oid, .dkey = 1, .csum = 1};

	dw_put(0, &left, VOS_DTX_COMMITTED);
	dw_put(1, &left, VOS_DTX_PREPARED);
	dw_put(2, &left, VOS_DTX_COMMITTED);
	assert_int_equal(look(0, 100).needed, 100);
	assert_int_equal(look(1, 100).needed, 60);
	assert_int_equal(look(1, 50).needed, 50);
	assert_int_equal(dw_change(&next), 0); /* the leader takes over */
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(look(1, 100).needed, 100);
	assert_int_equal(dw_rec(1, &left.id).kept.state, VOS_DTX_COMMITTED);
}

static void
test_needed(void **state)
{
	dw_run(3, run_needed);
}

/** More than a batch, in both containers; every third is of an object without copies. */
static struct dw_change
change_nr(uint32_t nr)
{
	struct dw_change change = {.id = dw_id(nr), .oid = dw_oid(3, nr), .cont = nr % DW_CONTS, .dkey = nr, .epoch = nr};

	change.id = dtx_id_make(change.id.hlc, change.id.uuid, nr % 3 != 0);
	return change;
}

static void
run_forget(void)
{
	for (uint32_t nr = 1; nr <= 500; nr++) {
		struct dw_change change = change_nr(nr);

		dw_put(0, &change, VOS_DTX_COMMITTED);
	}
	assert_int_equal(dtx_ids_forget(&dw.tgts[0].child, 401), 0);
	for (uint32_t nr = 1; nr <= 500; nr++) {
		struct dw_change change = change_nr(nr);
		struct dw_rec    rec = dw_rec(0, &change.id);

		assert_int_equal(rec.now.state, nr < 401 && nr % 3 != 0 ? VOS_DTX_UNKNOWN : VOS_DTX_COMMITTED);
		assert_true(rec.now.applied);
	}
}

static void
test_forget(void **state)
{
	dw_run(3, run_forget);
}

static void
run_release(void)
{
	struct ds_pool_child *child = &dw.tgts[0].child;
	struct dtx_id         early = dw_id(1), late = early;

	early.hlc = 10;
	late.hlc = 100;
	assert_false(dtx_id_is_released(child, &early, 20));
	dtx_ids_release(child, 100);
	dtx_ids_release(child, 50); /* a late request of an earlier service */
	assert_true(dtx_id_is_released(child, &early, 99));
	assert_false(dtx_id_is_released(child, &early, 100));
	assert_false(dtx_id_is_released(child, &late, 99));
}

static void
test_release(void **state)
{
	dw_run(3, run_release);
}

static void
run_a_commit_is_durable_before_its_id_is_given_up(void)
{
	struct dw_change left = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1, .epoch = 60};

	assert_int_equal(dw_store(&dw.tgts[0], &left, VOS_DTX_PREPARED), 0);
	assert_int_equal(vos_dtx_commit_async(&dw.tgts[0].conts[0], &left.id), 0);
	assert_int_equal(look(0, 100).needed, 100);
	assert_true(dw_rec(0, &left.id).kept.applied);
}

static void
test_a_commit_is_durable_before_its_id_is_given_up(void **state)
{
	dw_run(3, run_a_commit_is_durable_before_its_id_is_given_up);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_old),
		cmocka_unit_test(test_needed),
		cmocka_unit_test(test_forget),
		cmocka_unit_test(test_release),
		cmocka_unit_test(test_a_commit_is_durable_before_its_id_is_given_up),
	};

	return cmocka_run_group_tests_name("dtx/ids", tests, NULL, NULL);
}
