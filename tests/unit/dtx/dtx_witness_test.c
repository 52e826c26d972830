/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Targets report their work in a degraded group to the pool service (dtx_witness.c). A target that returns finds out from those
 * reports from which epoch on it may lack writes (dtx_fill.c). Here target 2 leaves and returns.
 */
#include "dtx_world.h"

#include <string.h>
#include "placement/pool_history.h"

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

/* ---- reports ---- */

static void
assert_reports(uint32_t read_nr, uint32_t write_nr, uint32_t settle_nr)
{
	assert_int_equal(dw.witness_nr[POOL_USE_READ], read_nr);
	assert_int_equal(dw.witness_nr[POOL_USE_WRITE], write_nr);
	assert_int_equal(dw.witness_nr[POOL_USE_SETTLE], settle_nr);
}

/** Each member reports once for each version of the map, and only if its group lacks a member. */
static void
run_reports(void)
{
	struct ds_pool_child *child = &dw_self()->child;
	daos_unit_oid_t       oid = dw_oid_led_by(0, 3, 0);
	daos_epoch_t          first;

	(void)change_at(1, oid);
	assert_int_equal(dtx_lease(child, oid, 1), 0);
	leave();
	(void)change_at(2, dw_oid_led_by(0, 1, 0));
	assert_reports(0, 0, 0);
	assert_int_equal(dtx_lease(child, oid, 2), 0);
	assert_int_equal(dtx_lease(child, oid, 2), 0);
	assert_reports(1, 0, 0);
	first = change_at(3, oid);
	(void)change_at(4, oid);
	assert_reports(1, 2, 0);
	assert_true(dw.missed_since <= first);
	ult_sleep_ns(NSEC_PER_SEC);
	dw_map_set(2, PO_COMP_ST_DOWN | PO_ST_HELD);
	(void)change_at(5, oid);
	assert_int_equal(dtx_lease(child, oid, 3), 0); /* The report of a write covers reads. */
	assert_reports(1, 4, 0);
}

/** The service may let the absent member take over, so a target that cannot reach it stops reading. */
static void
run_read_report_expires(void)
{
	struct ds_pool_child *child = &dw_self()->child;
	daos_unit_oid_t       oid = dw_oid_led_by(0, 3, 0);

	leave();
	assert_int_equal(dtx_lease(child, oid, 2), 0);
	dw.witness_rc = -DER_AGAIN;
	assert_int_equal(dtx_lease(child, oid, 2), 0);
	ult_sleep_ns(DTX_REPORT_LEASE_NS);
	assert_int_equal(dtx_lease(child, oid, 2), -DER_AGAIN);
	dw.witness_rc = 0;
	assert_int_equal(dtx_lease(child, oid, 2), 0);
}

/** Reads once, and returns the result of another read after the service has been silent for the time of a lease. */
static int
read_without_service(void)
{
	daos_unit_oid_t oid = dw_oid_led_by(0, 3, 0);

	dw.witness_rc = 0;
	assert_int_equal(dtx_lease(&dw_self()->child, oid, pool_map_version(dw.map)), 0);
	dw.witness_rc = -DER_AGAIN;
	ult_sleep_ns(DTX_REPORT_LEASE_NS);
	return dtx_lease(&dw_self()->child, oid, pool_map_version(dw.map));
}

static void
run_no_successor_no_lease(void)
{
	leave();
	dw.rank_wrote = 1;
	assert_int_equal(read_without_service(), -DER_AGAIN);
	dw.rank_wrote = 2;
	dw_map_set(2, PO_COMP_ST_DOWN | PO_ST_HELD);
	assert_int_equal(read_without_service(), 0);
	dw_self()->child.spc_pool->sp_wrote = dw.rank_wrote = 0;
	dw_map_set(2, PO_COMP_ST_DOWN | PO_ST_LOST);
	assert_int_equal(read_without_service(), 0);
}

/** The excluded member runs. It grants leases until it gets a newer map, under which it might take over. */
static void
run_successor_grants(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 3, 0);
	struct pool_map *map;

	dw_map_set(2, PO_COMP_ST_DOWN);
	assert_int_equal(read_without_service(), 0);
	assert_int_equal(pool_map_skip_versions(dw.map, 1, &map), 0);
	pool_map_decref(dw.map);
	dw.map = map;
	dw_map_give(&dw.tgts[2]);
	ult_sleep_ns(DTX_REPORT_LEASE_NS);
	assert_int_equal(dtx_lease(&dw_self()->child, oid, 2), -DER_AGAIN);
}

static int
first_read_without_service(void)
{
	dw.witness_rc = -DER_AGAIN;
	return dtx_lease(&dw_self()->child, dw_oid_led_by(0, 3, 0), pool_map_version(dw.map));
}

static void
run_first_read_is_granted(void)
{
	dw_map_set(2, PO_COMP_ST_DOWN);
	assert_int_equal(first_read_without_service(), 0);
}

static void
run_first_read_follows_a_write(void)
{
	leave();
	dw.rank_wrote = 2;
	(void)change_at(1, dw_oid_led_by(0, 3, 0));
	dw_map_set(2, PO_COMP_ST_DOWN | PO_ST_HELD);
	assert_int_equal(first_read_without_service(), 0);
}

/** Target 0 leaves first, and returns alone. The others may be only cut off, and still have a lease of the service. */
static void
run_takeover_waits(void)
{
	struct pool_change change = {.begins = true, .uses = (struct pool_rank_use[3]){{0}}};
	daos_unit_oid_t    oid = dw_oid_led_by(0, 3, 0);
	struct pool_map   *map;
	uint64_t           begun_ns;

	ult_sleep_ns(10 * NSEC_PER_SEC);
	for (uint32_t id = 0; id < 3; id++)
		dw_map_set(id, PO_COMP_ST_DOWN);
	assert_int_equal(dtx_target_return(&dw_self()->child, 0), 0);
	assert_int_equal(pool_map_set_status(dw.map, &(uint32_t){0}, 1, PO_COMP_ST_UP, &map), 0);
	assert_int_equal(pool_map_record(map, dw.map, &change), 0);
	pool_map_decref(dw.map);
	dw.map = map;
	dw_map_give(dw_self());
	begun_ns = plat_boot_ns();
	(void)change_at(1, oid);
	assert_true(plat_boot_ns() >= begun_ns + DTX_REPORT_LEASE_NS);
}

static void
test_reports(void **state)
{
	dw_run(3, run_takeover_waits);
	dw_run(3, run_read_report_expires);
	dw_run(3, run_no_successor_no_lease);
	dw_run(3, run_successor_grants);
	dw_run(3, run_first_read_is_granted);
	dw_run(3, run_first_read_follows_a_write);
	dw_run(3, run_reports);
}

/** While the service does not answer, a degraded group neither stores nor serves anything. */
static void
run_no_report_no_work(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .csum = 1};

	leave();
	dw.witness_rc = -DER_AGAIN;
	assert_int_equal(dw_change(&change), -DER_AGAIN);
	assert_int_equal(dtx_lease(&dw_self()->child, change.oid, 2), -DER_AGAIN);
	for (uint32_t i = 0; i < 2; i++)
		assert_int_equal(dw.tgts[i].vos.rec_nr, 0);
	dw.witness_rc = 0;
	assert_int_equal(dw_change(&change), 0);
}

static void
test_no_report_no_work(void **state)
{
	dw_run(3, run_no_report_no_work);
}

/* ---- returns ---- */

/** What happens while the target is away, and what it copies afterwards. */
static struct absence {
	bool restarts; /**< Another member restarts. */
	bool lost;     /**< The target comes back without its data. */
	bool merged;   /**< It has aggregated versions beyond the epoch of the report. */
	bool doubts;   /**< It was not complete before. */
	bool unknown;  /**< The service has no reliable reports. */
	bool keeps;    /**< The outcome: it copies only the writes that it has missed. */
} apart;

static const struct absence aparts[] = {
	{.keeps = true}, {.restarts = true, .keeps = true}, {.lost = true}, {.merged = true}, {.doubts = true}, {.unknown = true},
};

static void
run_returns(void)
{
	struct ds_pool_child *child = &dw.tgts[2].child;
	daos_unit_oid_t       oid = dw_oid_led_by(0, 3, 0);
	struct dtx_id         before = dw_id(1);
	daos_epoch_t          had, missed, since;

	dw.tgts[2].vos.whole_to = apart.doubts ? 0 : DAOS_EPOCH_MAX;
	had = change_at(1, oid);
	ult_sleep_ns(2 * NSEC_PER_SEC); /* All have heard that it is committed, and the margin of a report has passed. */
	leave();
	missed = change_at(2, oid);
	if (apart.restarts) {
		dw_down(1);
		dw_up(1);
	}
	if (apart.lost)
		dw_map_set(2, PO_COMP_ST_DOWN | PO_ST_LOST);
	dw.tgts[2].conts[0].merged = apart.merged ? missed : had;
	dw_up(2);
	dw_be(2);
	assert_int_equal(dtx_target_return(child, apart.unknown ? 0 : dw.missed_since), 0);
	assert_true(dw_rec(2, &before).now.applied);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, missed, &since), 0);
	assert_int_equal(dw.tgts[2].vos.whole_to, since); /* its engine may end now */
	if (apart.keeps)
		assert_in_range(since, had + 1, missed);
	else
		assert_int_equal(since, 0);
	if (apart.keeps)
		assert_int_equal(dtx_target_whole_through(child), since - 1);
	child->spc_pulls = true;
	assert_int_equal(dtx_target_whole_through(child), 0);
	child->spc_pulls = false;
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

/** Before a target gets further groups, it drops the prepared writes of a group that has moved away, but not its own. */
static void
run_moved_away(void)
{
	struct dw_change foreign = {.id = dw_id(1), .oid = elsewhere(), .dkey = 1, .epoch = 50};
	struct dw_change own = {.id = dw_id(2), .oid = dw_oid_led_by(2, 3, 0), .dkey = 1, .epoch = 60};

	dw_put(2, &foreign, VOS_DTX_PREPARED);
	dw_put(2, &own, VOS_DTX_PREPARED);
	dw_be(2);
	assert_int_equal(dtx_target_ready(&dw_self()->child), 0);
	assert_int_equal(dw_rec(2, &foreign.id).now.state, VOS_DTX_UNKNOWN);
	assert_int_equal(dw_rec(2, &own.id).now.state, VOS_DTX_PREPARED);
	dtx_stored(&dw_self()->child);
	dw_be(0);
}

static void
test_moved_away(void **state)
{
	dw_run(4, run_moved_away);
}

/** It had prepared a write whose ID the others have forgotten since. It drops the write, and counts it as missing. */
static void
run_prepared(void)
{
	struct ds_pool_child *child = &dw.tgts[2].child;
	struct dw_change      heard = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1, .epoch = 50};
	daos_epoch_t          since;

	dw.tgts[2].vos.whole_to = DAOS_EPOCH_MAX;
	leave();
	dw_put(2, &heard, VOS_DTX_PREPARED);
	(void)change_at(2, heard.oid);
	dw_up(2);
	dw_be(2);
	assert_int_equal(dtx_target_return(child, dw.missed_since), 0);
	assert_int_equal(dw_rec(2, &heard.id).now.state, VOS_DTX_UNKNOWN);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, 1000, &since), 0);
	assert_int_equal(since, 50);
	dw_down(2); /* it dies while it is filled: what it took away stays missing */
	dw_map_set(2, PO_COMP_ST_DOWN);
	dw_up(2);
	dw_be(2);
	assert_true(dw.missed_since <= 50); /* The service knows that, and the target's own store does too. */
	assert_int_equal(dtx_target_return(child, DAOS_EPOCH_MAX), 0);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, 1000, &since), 0);
	assert_int_equal(since, 50);
	dw_be(0);
}

/** If the leader still knows that the write is committed, the target commits it too, and has nothing to copy. */
static void
run_prepared_is_committed(void)
{
	struct dw_change heard = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1, .epoch = 50};

	dw.tgts[2].vos.whole_to = DAOS_EPOCH_MAX;
	dw_put(0, &heard, VOS_DTX_COMMITTED);
	dw_put(1, &heard, VOS_DTX_COMMITTED);
	dw_map_set(2, PO_COMP_ST_DOWN);
	dw_put(2, &heard, VOS_DTX_PREPARED);
	dw_be(2);
	assert_int_equal(dtx_target_return(&dw_self()->child, dw.missed_since), 0);
	assert_true(dw_rec(2, &heard.id).now.applied);
	assert_int_equal(dw.tgts[2].vos.whole_to, DAOS_EPOCH_MAX);
	dw_be(0);
}

static void
test_prepared(void **state)
{
	dw_run(3, run_prepared_is_committed);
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

	assert_int_equal(dtx_target_return(&dw_self()->child, dw.missed_since), 0);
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

/** The target has aggregated versions beyond that write, so it has to compare all its data. */
static void
run_prepared_is_merged(void)
{
	dw.tgts[2].conts[0].merged = leave_untold();
	assert_int_equal(copies_since(), 0);
}

static void
test_prepared_is_merged(void **state)
{
	dw_run(3, run_prepared_is_merged);
}

/** The others commit an old write that was left prepared. They report its epoch first, so the returning target copies it. */
static void
run_under_way(void)
{
	struct dw_change left = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 1};

	dw.tgts[2].vos.whole_to = DAOS_EPOCH_MAX;
	left.epoch = change_at(2, left.oid) + 1;
	ult_sleep_ns(10 * NSEC_PER_SEC);
	leave();
	for (uint32_t i = 0; i < 2; i++)
		dw_put(i, &left, VOS_DTX_PREPARED);
	for (uint32_t i = 0; i < 2; i++) {
		dw_be(i);
		dtx_stored(&dw.tgts[i].child);
	}
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_true(dw_rec(0, &left.id).now.applied);
	assert_int_equal(dw.witness_nr[POOL_USE_SETTLE], 1);
	dw_up(2);
	dw_be(2);
	assert_in_range(copies_since(), 1, left.epoch);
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
	assert_int_equal(dtx_target_return(child, dw.missed_since), 0);
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_target_fill_begin(child, 1000, &since), 0);
	dw_tell(2);
	assert_int_equal(dtx_target_filled(child), 0);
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
		cmocka_unit_test(test_reports),
		cmocka_unit_test(test_no_report_no_work),
		cmocka_unit_test(test_returns),
		cmocka_unit_test(test_moved_away),
		cmocka_unit_test(test_prepared),
		cmocka_unit_test(test_forgotten),
		cmocka_unit_test(test_prepared_is_merged),
		cmocka_unit_test(test_under_way),
		cmocka_unit_test(test_whole_again),
	};

	return cmocka_run_group_tests_name("dtx/witness", tests, NULL, NULL);
}
