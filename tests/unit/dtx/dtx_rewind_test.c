/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Targets that start from an older image of their store: dtx_rewind.c. */
#include "dtx_world.h"

#include <string.h>

static struct vos_pool image;
static uint32_t        write_nr;

/** Writes an object with two replicas on targets 0 and 1, and waits until both have committed it. */
static daos_unit_oid_t
write_led_by(uint32_t leader)
{
	struct dw_change change = {.id = dw_id(++write_nr), .csum = 1};
	struct dtx_group group;
	uint32_t         skip = 0;

	dw_be(leader);
	do {
		change.oid = dw_oid_led_by(leader, 2, skip++);
		assert_int_equal(dtx_group_find(&dw_self()->child, change.oid.id_pub, 0, &group), 0);
	} while (group.others[0].rank != 1 - leader);
	assert_int_equal(dw_change(&change), 0);
	ult_sleep_ns(NSEC_PER_SEC);
	return change.oid;
}

/** Target 0 takes an image, stores one more write, and starts from the image. Its reports do not reach the service. */
static daos_unit_oid_t
start_from_image(uint32_t leader)
{
	daos_unit_oid_t oid;

	(void)write_led_by(leader);
	image = dw.tgts[0].vos;
	oid = write_led_by(leader);
	dw.report_rc = -DER_TIMEDOUT;
	dw_down(0);
	dw.tgts[0].vos = image;
	dw_up(0);
	dw_be(0);
	return oid;
}

static enum dtx_rewind_state
state_of(uint32_t tgt)
{
	return dw.tgts[tgt].child.spc_dtx->rewind.state;
}

static void
restart_target(uint32_t tgt)
{
	dw_down(tgt);
	dw_up(tgt);
}

/** The service hears the report, excludes target 0, and brings it back. */
static void
repair_target(void)
{
	dw.report_rc = 0;
	ult_sleep_ns(3 * NSEC_PER_SEC);
	assert_int_equal(pool_map_target(dw.map, 0)->status, PO_COMP_ST_DOWN);
	assert_int_equal(pool_map_target(dw.map, 0)->fseq, 1);
	assert_int_equal(state_of(0), DTX_REWIND_TRUSTED);
	dw_map_set(0, PO_COMP_ST_UPIN);
}

static void
run_leader_serves_nothing(void)
{
	daos_unit_oid_t  oid = start_from_image(0);
	struct dw_change change = {.id = dw_id(++write_nr), .oid = oid, .csum = 1};

	assert_int_equal(dtx_lease(&dw_self()->child, oid, 1), -DER_AGAIN);
	assert_int_equal(dw_change(&change), -DER_AGAIN);
	assert_int_equal(state_of(0), DTX_REWIND_FOUND);
	repair_target();
	assert_int_equal(dtx_lease(&dw_self()->child, oid, pool_map_version(dw.map)), 0);
	restart_target(0); /* The witness still remembers the lost write. */
	assert_int_equal(dtx_lease(&dw_self()->child, oid, pool_map_version(dw.map)), 0);
	assert_int_equal(dw.event_nr, 1);
}

/** The write waits until the pool has gone on without the member. */
static void
run_member_counts_for_no_write(void)
{
	daos_unit_oid_t   oid = start_from_image(1);
	struct dw_started s;

	dw_be(1);
	dw_start(&s, (struct dw_change){.id = dw_id(++write_nr), .oid = oid, .csum = 1});
	ult_sleep_ns(5 * NSEC_PER_SEC);
	assert_false(s.change.answered);
	dw.report_rc = 0;
	ult_join(s.ult);
	assert_int_equal(s.rc, 0);
	assert_int_equal(dw_rec(0, &s.change.id).now.state, VOS_DTX_UNKNOWN);
}

/** Otherwise a new leader would drop acknowledged writes that the target does not know. */
static void
run_answers_no_query(void)
{
	(void)start_from_image(1);
	dw_be(1);
	assert_int_equal(dtx_call(dw_self()->child.spc_dtx, &(struct dtx_member){0}, DTX_QUERY, &(struct dtx_ref){0}, 1, NULL),
			 -DER_AGAIN);
	assert_int_equal(dtx_call(dw_self()->child.spc_dtx, &(struct dtx_member){0}, DTX_PING, NULL, 0, NULL), 0);
	repair_target();
}

static void
run_witness_has_restarted(void)
{
	for (uint32_t leader = 0; leader <= 1; leader++) {
		(void)start_from_image(leader);
		restart_target(1);
		assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
		repair_target();
	}
}

static void
run_witness_is_late(void)
{
	dw_down(2); /* It hears nothing, so target 1 is the only witness. */
	(void)start_from_image(0);
	dw_down(1);
	dw_up(2);
	dw_be(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), 0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, &(struct dtx_member){.rank = 2}), 0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, &(struct dtx_member){.rank = 1}), -DER_AGAIN);
	assert_int_equal(state_of(0), DTX_REWIND_ASKED);
	assert_int_equal(vos_pool_epoch_reserve(&dw_self()->vos, hlc_get(dss_hlc(dw_self()->eng))), 0); /* other groups write */
	dw_up(1);
	dw_tell(0);
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(state_of(0), DTX_REWIND_FOUND);
	repair_target();
}

static void
run_finding_survives_restart(void)
{
	(void)start_from_image(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
	ult_sleep_ns(NSEC_PER_SEC);
	dw_down(1);
	restart_target(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
	repair_target();
}

static void
run_excluded_meanwhile(void)
{
	(void)start_from_image(1);
	dw_map_set(0, PO_COMP_ST_DOWN);
	assert_int_equal(dtx_call(dw_self()->child.spc_dtx, &(struct dtx_member){.rank = 1}, DTX_PING, NULL, 0, NULL), -DER_AGAIN);
	repair_target();
}

/** The only witness of a write loses its disk, and is rebuilt. Nothing is written afterwards. */
static void
run_witness_was_replaced(void)
{
	image = dw.tgts[0].vos;
	(void)write_led_by(0);
	dw_down(1);
	dw_map_set(1, PO_COMP_ST_DOWN | PO_ST_LOST);
	dw_tell(0);
	memset(&dw.tgts[1].vos, 0, sizeof(dw.tgts[1].vos));
	dw_up(1);
	dw_map_set(1, PO_COMP_ST_UPIN);
	ult_sleep_ns(NSEC_PER_SEC);
	dw.report_rc = -DER_TIMEDOUT;
	dw_down(0);
	dw.tgts[0].vos = image;
	dw_up(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
	repair_target();
}

/** The other member of the group is lost permanently, at the moment at which the target gets its older image. */
static void
run_witness_dies_at_once(void)
{
	(void)write_led_by(0);
	ult_sleep_ns(NSEC_PER_SEC);
	image = dw.tgts[0].vos;
	(void)write_led_by(0);
	ult_sleep_ns(NSEC_PER_SEC);
	dw.report_rc = -DER_TIMEDOUT;
	dw_down(1);
	dw_down(0);
	dw.tgts[0].vos = image;
	dw_up(0);
	dw_be(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
	repair_target();
}

/** Each engine of this world has one target, so the test plays a second one, whose witness answers late. */
MAY_YIELD static void
sibling_ult(void *is_found)
{
	ult_sleep_ns(500 * NSEC_PER_MSEC);
	dw_self()->pool.sp_rewound_nr += *(bool *)is_found;
	dw_self()->pool.sp_unasked_nr--;
}

static int
start_beside_sibling(bool is_found)
{
	struct ult *sibling;
	int         rc;

	dw.report_rc = -DER_TIMEDOUT;
	restart_target(0);
	dw_be(0);
	dw_self()->pool.sp_unasked_nr++;
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, sibling_ult, &is_found, 0, &sibling), 0);
	rc = dtx_rewind_check(&dw_self()->child, NULL);
	ult_join(sibling);
	return rc;
}

static void
run_finding_of_a_sibling_counts(void)
{
	(void)write_led_by(0);
	assert_int_equal(start_beside_sibling(false), 0);
	assert_int_equal(start_beside_sibling(true), -DER_AGAIN);
	repair_target();
	assert_int_equal(dw_self()->pool.sp_rewound_nr, 1); /* The finding does not go back to the sibling. */
	assert_int_equal(dw_self()->pool.sp_unasked_nr, 0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), 0);
}

static void
run_finding_is_shared_after_a_restart_too(void)
{
	(void)start_from_image(0);
	for (uint32_t life = 1; life <= 2; life++) {
		dw_tell(0);
		ult_sleep_ns(5 * NSEC_PER_SEC);
		assert_int_equal(dw_self()->pool.sp_rewound_nr, life);
		restart_target(0);
	}
	dw_tell(0);
	repair_target();
}

/** The image has the last write, but not its commit. The other member has forgotten the write's ID by now. */
static void
run_image_lacks_only_a_commit(void)
{
	struct dw_change change = {.id = dw_id(++write_nr), .oid = write_led_by(1), .csum = 1};

	ult_sleep_ns(NSEC_PER_SEC);
	dw_be(1);
	assert_int_equal(dw_change(&change), 0);
	assert_int_equal(dw_rec(0, &change.id).now.state, VOS_DTX_PREPARED);
	image = dw.tgts[0].vos;
	ult_sleep_ns(2 * NSEC_PER_SEC);
	dw.report_rc = -DER_TIMEDOUT;
	dw_down(0);
	dw.tgts[0].vos = image;
	dw_up(0);
	dw_be(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
	repair_target();
}

/** The member was not told of that commit, but has asked its leader. */
static void
run_image_lacks_a_commit_that_was_asked_for(void)
{
	struct dw_change left = {.id = dw_id(++write_nr), .oid = write_led_by(1), .dkey = 1, .epoch = 60};

	ult_sleep_ns(5 * NSEC_PER_SEC);
	dw_put(1, &left, VOS_DTX_COMMITTED);
	dw_put(0, &left, VOS_DTX_PREPARED);
	image = dw.tgts[0].vos;
	dw_be(0);
	dtx_stored(&dw_self()->child);
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_int_equal(dw_rec(0, &left.id).now.state, VOS_DTX_COMMITTED);
	dw.report_rc = -DER_TIMEDOUT;
	dw_down(0);
	dw.tgts[0].vos = image;
	dw_up(0);
	dw_be(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
	repair_target();
}

/** The image's bound is above the epoch of the lost write, and nothing follows that write. */
static void
run_image_lacks_the_last_moment(void)
{
	for (uint32_t leader = 0; leader <= 1; leader++) {
		struct dw_change change = {.oid = write_led_by(leader), .csum = 1};

		change.id = dw_id(++write_nr);
		dw.tgts[0].vos.reserved = hlc_get(dss_hlc(dw_self()->eng)) + hlc_span_from_ns(134 * NSEC_PER_MSEC);
		image = dw.tgts[0].vos;
		assert_int_equal(dw_change(&change), 0);
		if (leader == 0) /* Only the announcement tells a member that its leader has stored the write. */
			ult_sleep_ns(20 * NSEC_PER_MSEC);
		dw.report_rc = -DER_TIMEDOUT;
		dw_down(0);
		dw.tgts[0].vos = image;
		dw_up(0);
		dw_be(0);
		assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
		repair_target();
	}
}

/** Target 0 loses a write from its store and from its memory, and keeps running. Other work then advances its store. */
static daos_unit_oid_t
resume_from_snapshot(uint32_t leader)
{
	struct dtx_tgt     *tgt = dw.tgts[0].child.spc_dtx;
	daos_unit_oid_t     oid = write_led_by(leader);
	struct dtx_receipts receipts[3];
	uint64_t            last_receipt;

	ult_sleep_ns(NSEC_PER_SEC);
	image = dw.tgts[0].vos;
	last_receipt = tgt->rewind.last_receipt;
	for (uint32_t rank = 1; rank < 3; rank++)
		receipts[rank] = dtx_peer_get(tgt, &(struct dtx_member){rank})->receipts;
	(void)write_led_by(leader);
	ult_sleep_ns(5 * NSEC_PER_SEC);
	dw.tgts[0].vos = image;
	dw.tgts[0].vos.flush_nr += 1000;
	tgt->rewind.last_receipt = last_receipt;
	for (uint32_t rank = 1; rank < 3; rank++)
		dtx_peer_get(tgt, &(struct dtx_member){rank})->receipts = receipts[rank];
	dw.report_rc = -DER_TIMEDOUT;
	dw_be(0);
	return oid;
}

static void
run_resumed_target_gets_no_lease(void)
{
	for (uint32_t leader = 0; leader <= 1; leader++) {
		daos_unit_oid_t oid = resume_from_snapshot(leader);

		restart_target(1);
		assert_int_equal(dtx_lease(&dw_self()->child, oid, pool_map_version(dw.map)), -DER_AGAIN);
		repair_target();
	}
	assert_int_equal(dw.event_nr, 2);
}

static void
run_resumed_target_completes_no_write(void)
{
	for (uint32_t leader = 0; leader <= 1; leader++) {
		daos_unit_oid_t   oid = resume_from_snapshot(leader);
		struct dw_started s;

		dw_be(leader);
		dw_start(&s, (struct dw_change){.id = dw_id(++write_nr), .oid = oid, .csum = 1});
		ult_sleep_ns(NSEC_PER_SEC);
		assert_false(s.change.answered);
		repair_target();
		ult_join(s.ult);
	}
}

static void
run_resumed_target_has_lost_its_witness(void)
{
	(void)resume_from_snapshot(0);
	dw_down(1);
	dw_map_set(1, PO_COMP_ST_DOWN);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), -DER_AGAIN);
	repair_target();
}

/** The target's clocks have gone back too, so its lease seems valid. */
static void
run_clock_of_a_reader_ends_the_lease(void)
{
	daos_unit_oid_t       oid = resume_from_snapshot(0);
	struct ds_pool_child *child = &dw_self()->child;
	daos_epoch_t          now = hlc_get(dss_hlc(dw_self()->eng));

	dtx_peer_get(child->spc_dtx, &(struct dtx_member){1})->heard_ns = plat_boot_ns();
	dtx_rewind_watch_clock(child, now);
	assert_int_equal(dtx_lease(child, oid, 1), 0);
	dtx_rewind_watch_clock(child, now + hlc_span_from_ns(6 * NSEC_PER_SEC));
	assert_int_equal(dtx_lease(child, oid, 1), -DER_AGAIN);
	repair_target();
}

/** The pool map knows of that loss already. */
static void
run_replaced_disk(void)
{
	(void)write_led_by(1);
	dw_down(0);
	dw_map_set(0, PO_COMP_ST_DOWN | PO_ST_LOST);
	memset(&dw.tgts[0].vos, 0, sizeof(dw.tgts[0].vos));
	dw_up(0);
	dw_be(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, &(struct dtx_member){.rank = 1}), 0);
	dw_map_set(0, PO_COMP_ST_UPIN);
	restart_target(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, &(struct dtx_member){.rank = 1}), 0);
	assert_int_equal(dw.event_nr, 0);
}

/** The old store was created while the clock was ahead, so its receipts are above the present epoch. */
static void
run_replaced_disk_after_a_wrong_clock(void)
{
	dw_be(0);
	dw.tgts[0].vos.flush_nr += hlc_get(dss_hlc(dw_self()->eng)) + hlc_span_from_ns(3600 * NSEC_PER_SEC);
	(void)write_led_by(1);
	dw_down(0);
	dw_map_set(0, PO_COMP_ST_DOWN | PO_ST_LOST);
	memset(&dw.tgts[0].vos, 0, sizeof(dw.tgts[0].vos));
	dw_up(0);
	dw_be(0);
	dw_tell(0);
	ult_sleep_ns(NSEC_PER_SEC);
	dw_map_set(0, PO_COMP_ST_UPIN);
	dw_tell(0);
	ult_sleep_ns(3 * NSEC_PER_SEC);
	assert_int_equal(dw.event_nr, 0);
}

static void
run_full_store_is_found_once(void)
{
	(void)write_led_by(1);
	image = dw.tgts[0].vos;
	image.peers.is_full = true;
	dw.tgts[0].vos.flush_nr += 1000;
	(void)write_led_by(1);
	dw_down(0);
	dw.tgts[0].vos = image;
	dw_up(0);
	dw_be(0);
	dw_tell(0);
	repair_target();
	ult_sleep_ns(NSEC_PER_SEC);
	dw.tgts[0].vos.peers.is_full = false;
	(void)write_led_by(1);
	ult_sleep_ns(NSEC_PER_SEC);
	restart_target(0);
	dw_be(0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), 0);
	assert_int_equal(dw.event_nr, 1);
}

/** Power fails at every stage of a write. */
static void
run_crashes_are_not_reported(void)
{
	for (uint32_t i = 0; i < 200; i++) {
		struct dw_started s;

		dw_be(i % 3);
		dw_start(&s, (struct dw_change){.id = dw_id(++write_nr), .oid = dw_oid_led_by(i % 3, 3, 0), .csum = 1});
		ult_sleep_ns(dw_rand(i % 2 ? 500 : 8000) * NSEC_PER_USEC);
		restart_target(dw_rand(3));
		dw_tell(i % 3);
		ult_join(s.ult);
	}
	for (uint32_t tgt = 0; tgt < 3; tgt++) {
		dw_be(tgt);
		assert_int_equal(dtx_lease(&dw_self()->child, dw_oid(3, 0), 1), 0);
	}
	assert_int_equal(dw.event_nr, 0);
}

static void
run_silent_peer_delays_little(void)
{
	uint64_t begun_ns = plat_now_ns();

	dw_trouble(DTX_CONFIRMED, 1, DW_LOST);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), 0);
	assert_int_equal(dtx_rewind_check(&dw_self()->child, NULL), 0);
	assert_true(plat_now_ns() - begun_ns < 2 * NSEC_PER_SEC); /* by the world's clock */
	assert_int_equal(dw.op_nr[DTX_CONFIRMED], 2);
}

static void
run_each_peer_is_asked_once(void)
{
	const uint32_t tell_nr = 6; /* After a write, both members tell both other nodes, and first ask the third one. */
	uint32_t       asked_nr;

	for (uint32_t i = 1; i <= 10; i++) {
		(void)write_led_by(i % 2);
		ult_sleep_ns(NSEC_PER_SEC);
		assert_int_equal(dw.op_nr[DTX_CONFIRMED], 4 + i * tell_nr);
	}
	asked_nr = dw.op_nr[DTX_CONFIRMED];
	dw_be(0);
	for (uint32_t i = 0; i < 3; i++) {
		dw_tell(0);
		ult_sleep_ns(NSEC_PER_SEC);
	}
	assert_int_equal(dw.op_nr[DTX_CONFIRMED], asked_nr + 2); /* It tells its bound once under each map. */
}

static void
run_in_world(void **state)
{
	write_nr = 0;
	dw_run(3, *(void (**)(void)) * state);
}

#define WORLD_TEST(fn) \
	{ \
		.name = #fn, .test_func = run_in_world, .initial_state = &(void (*)(void)) \
		{ \
			fn \
		} \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		WORLD_TEST(run_leader_serves_nothing),
		WORLD_TEST(run_member_counts_for_no_write),
		WORLD_TEST(run_answers_no_query),
		WORLD_TEST(run_witness_has_restarted),
		WORLD_TEST(run_witness_is_late),
		WORLD_TEST(run_finding_survives_restart),
		WORLD_TEST(run_excluded_meanwhile),
		WORLD_TEST(run_witness_was_replaced),
		WORLD_TEST(run_witness_dies_at_once),
		WORLD_TEST(run_finding_of_a_sibling_counts),
		WORLD_TEST(run_finding_is_shared_after_a_restart_too),
		WORLD_TEST(run_image_lacks_only_a_commit),
		WORLD_TEST(run_image_lacks_a_commit_that_was_asked_for),
		WORLD_TEST(run_image_lacks_the_last_moment),
		WORLD_TEST(run_resumed_target_gets_no_lease),
		WORLD_TEST(run_resumed_target_completes_no_write),
		WORLD_TEST(run_resumed_target_has_lost_its_witness),
		WORLD_TEST(run_clock_of_a_reader_ends_the_lease),
		WORLD_TEST(run_replaced_disk),
		WORLD_TEST(run_replaced_disk_after_a_wrong_clock),
		WORLD_TEST(run_full_store_is_found_once),
		WORLD_TEST(run_crashes_are_not_reported),
		WORLD_TEST(run_silent_peer_delays_little),
		WORLD_TEST(run_each_peer_is_asked_once),
	};

	return cmocka_run_group_tests_name("dtx/rewind", tests, NULL, NULL);
}
