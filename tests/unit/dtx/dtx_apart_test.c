/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a target lacks that was out of service: the invariants of dtx_apart.c. Target 2 leaves and returns; what it had stays, if
 *  it can tell from which epoch on it lacks changes. */
#include "dtx_world.h"

#include <string.h>

/** What happens while it is away, and what that means. */
static struct apart {
	bool restarts; /**< another member */
	bool lost;     /**< it comes back without what it had */
	bool merged;   /**< others have reclaimed space since */
	bool doubts;   /**< it was not complete before */
	bool keeps;    /**< the outcome: it copies only what it lacks */
} apart;

static const struct apart aparts[] = {
	{.keeps = true},
	{.restarts = true},
	{.lost = true},
	{.merged = true},
	{.doubts = true},
};

static daos_epoch_t
change_at(uint32_t nr, daos_unit_oid_t oid)
{
	struct dw_change change = {.id = dw_id(nr), .oid = oid, .dkey = nr, .csum = 1};

	assert_int_equal(dw_change(&change), 0);
	return change.epoch;
}

/** Target 2 leaves, and knows that when it is up again. */
static void
leave(void)
{
	dw_down(2);
	dw_map_set(2, PO_COMP_ST_DOWN);
}

static void
run_returns(void)
{
	struct ds_pool_child *child = &dw.tgts[2].child;
	daos_unit_oid_t       oid = dw_oid_led_by(0, 3, 0);
	struct dtx_id         before = dw_id(1);
	daos_epoch_t          had, missed, since;

	dw.tgts[2].vos.whole_to = apart.doubts ? 0 : DAOS_EPOCH_MAX;
	had = change_at(1, oid);
	ult_sleep_ns(NSEC_PER_SEC); /* all have heard that it is committed */
	leave();
	missed = change_at(2, oid);
	if (apart.restarts) {
		dw_down(1);
		dw_up(1);
	}
	if (apart.lost)
		dw_map_set(2, PO_COMP_ST_DOWN | PO_ST_LOST);
	dw.tgts[0].conts[0].merged = apart.merged ? missed : had;
	dw_up(2);
	dw_be(2);
	assert_int_equal(dtx_target_empty(child), 0);
	assert_int_equal(dw_rec(2, &before).now.applied, apart.keeps);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, missed, &since), 0);
	assert_int_equal(dw.tgts[2].vos.whole_to, since); /* its engine may end now */
	if (apart.keeps)
		assert_in_range(since, had + 1, missed);
	else
		assert_int_equal(since, 0);
	dw_be(0);
}

static void
test_returns(void **state)
{
	for (uint32_t i = 0; i < ARRAY_NR(aparts); i++) {
		apart = aparts[i];
		dw_run(3, run_returns);
	}
}

static void
flip_next(struct pool_target *tgt, void *arg)
{
	if (tgt->rank == 3)
		tgt->next.out ^= 1;
}

/** Data was to move, and does not any more. */
static void
map_stir(void)
{
	for (int i = 0; i < 2; i++) {
		struct pool_map *map;

		assert_int_equal(pool_map_edit(dw.map, flip_next, NULL, &map), 0);
		pool_map_decref(dw.map);
		dw.map = map;
		for (uint32_t t = 0; t < dw.tgt_nr; t++)
			dw_map_give(&dw.tgts[t]);
	}
}

/** An object of three copies that target 2 has no part in. */
static daos_unit_oid_t
elsewhere(void)
{
	struct dtx_group group = {.member = true};
	daos_unit_oid_t  oid = {0};

	for (uint32_t i = 0; group.member; i++) {
		oid = dw_oid(3, i);
		assert_int_equal(dtx_group_find(&dw.tgts[2].child, oid.id_pub, oid.id_shard, &group), 0);
	}
	return oid;
}

/** Before it left, data of another group had moved away from it: the others were cleaned of such meanwhile. */
static void
run_moved_away(void)
{
	struct dw_change foreign = {.id = dw_id(1), .dkey = 1, .epoch = 50};
	struct dtx_id    own = dw_id(2);

	dw.tgts[2].vos.whole_to = DAOS_EPOCH_MAX;
	map_stir();
	foreign.oid = elsewhere();
	for (uint32_t i = 0; i < dw.tgt_nr; i++)
		dw_put(i, &foreign, VOS_DTX_COMMITTED);
	(void)change_at(2, dw_oid_led_by(0, 4, 0));
	ult_sleep_ns(NSEC_PER_SEC);
	leave();
	dw_up(2);
	dw_be(2);
	assert_int_equal(dtx_target_empty(&dw.tgts[2].child), 0);
	assert_false(dw_rec(2, &foreign.id).now.applied);
	assert_true(dw_rec(2, &own).now.applied);
	dw_be(0);
}

static void
test_moved_away(void **state)
{
	dw_run(4, run_moved_away);
}

/** It had prepared a change, and never heard what became of it: that counts as missing, and is taken away. */
static void
run_prepared(void)
{
	struct ds_pool_child *child = &dw.tgts[2].child;
	struct dw_change      heard = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1, .epoch = 50};
	daos_epoch_t          since;

	dw.tgts[2].vos.whole_to = DAOS_EPOCH_MAX;
	dw_put(0, &heard, VOS_DTX_COMMITTED);
	dw_put(1, &heard, VOS_DTX_COMMITTED);
	leave();
	dw_put(2, &heard, VOS_DTX_PREPARED);
	(void)change_at(2, heard.oid);
	dw_up(2);
	dw_be(2);
	assert_int_equal(dtx_target_empty(child), 0);
	assert_int_equal(dw_rec(2, &heard.id).now.state, VOS_DTX_UNKNOWN);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, 1000, &since), 0);
	assert_int_equal(since, 50);
	dw_down(2); /* it dies while it is filled: what it took away stays missing */
	dw_map_set(2, PO_COMP_ST_DOWN);
	dw_up(2);
	dw_be(2);
	assert_int_equal(dtx_target_empty(child), 0);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, 1000, &since), 0);
	assert_int_equal(since, 50);
	dw_be(0);
}

static void
test_prepared(void **state)
{
	dw_run(3, run_prepared);
}

/** It leaves with a change prepared that the others have committed, and forget without waiting for it. Returns its epoch. */
static daos_epoch_t
leave_untold(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1, .epoch = 50};

	dw.tgts[2].vos.whole_to = DAOS_EPOCH_MAX;
	leave();
	dw_put(2, &change, VOS_DTX_PREPARED);
	dw_up(2);
	dw_be(2);
	dtx_stored(&dw_self()->child);
	return change.epoch;
}

static daos_epoch_t
copies_since(void)
{
	daos_epoch_t since;

	assert_int_equal(dtx_target_empty(&dw_self()->child), 0);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(&dw_self()->child, 1000, &since), 0);
	dw_be(0);
	return since;
}

/** It runs for a while before it returns. That its leader knows nothing of the change does not mean that it was dropped. */
static void
run_forgotten(void)
{
	daos_epoch_t epoch = leave_untold();

	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_int_equal(copies_since(), epoch);
}

static void
test_forgotten(void **state)
{
	dw_run(3, run_forgotten);
}

/** Nothing else has changed, and the others have merged that change: if it was a punch, no copy would show it. */
static void
run_prepared_is_merged(void)
{
	dw.tgts[1].conts[0].merged = leave_untold();
	assert_int_equal(copies_since(), 0);
}

static void
test_prepared_is_merged(void **state)
{
	dw_run(3, run_prepared_is_merged);
}

/** What is under way when it asks may be committed without it. */
static void
run_under_way(void)
{
	struct ds_pool_child *child = &dw.tgts[2].child;
	struct dw_change      left = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1, .epoch = 60};
	daos_epoch_t          since;

	dw.tgts[2].vos.whole_to = DAOS_EPOCH_MAX;
	leave();
	dw_put(0, &left, VOS_DTX_PREPARED);
	dw_put(1, &left, VOS_DTX_PREPARED);
	dw_up(2);
	dw_be(2);
	assert_int_equal(dtx_target_empty(child), 0);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, 1000, &since), 0);
	assert_int_equal(since, 60);
	for (uint32_t i = 0; i < 2; i++) { /* its leader and the other member look after it */
		dw_be(i);
		dtx_stored(&dw.tgts[i].child);
	}
	dw_be(0);
	ult_sleep_ns(5 * NSEC_PER_SEC);
}

static void
test_under_way(void **state)
{
	dw_run(3, run_under_way);
}

/** Once the map says that it has everything, its store says so, too. */
static void
run_whole_again(void)
{
	struct ds_pool_child *child = &dw.tgts[2].child;
	daos_epoch_t          since;

	dw.tgts[2].vos.whole_to = DAOS_EPOCH_MAX;
	dw_map_set(2, PO_COMP_ST_DOWN);
	(void)change_at(1, dw_oid_led_by(0, 3, 0));
	dw_be(2);
	assert_int_equal(dtx_target_empty(child), 0);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, 1000, &since), 0);
	dw_tell(2);
	dtx_target_filled(child);
	dw_tell(2);
	assert_int_equal(dw.tgts[2].vos.whole_to, since);
	dw_map_set(2, PO_COMP_ST_UPIN);
	dw_tell(2);
	assert_int_equal(dw.tgts[2].vos.whole_to, DAOS_EPOCH_MAX);
	dw_be(0);
}

static void
test_whole_again(void **state)
{
	dw_run(3, run_whole_again);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_returns),
		cmocka_unit_test(test_moved_away),
		cmocka_unit_test(test_prepared),
		cmocka_unit_test(test_forgotten),
		cmocka_unit_test(test_prepared_is_merged),
		cmocka_unit_test(test_under_way),
		cmocka_unit_test(test_whole_again),
	};

	return cmocka_run_group_tests_name("dtx/apart", tests, NULL, NULL);
}
