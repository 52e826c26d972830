/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Changes that a leader carries out, from its epoch to its end: invariants 1 to 8 of src/dtx/README.md. */
#include "dtx_world.h"

#include <string.h>

/** All members have committed it, or none has anything of it. */
static void
assert_all(const struct dw_change *change, uint32_t tgt_nr, bool committed)
{
	for (uint32_t i = 0; i < tgt_nr; i++) {
		struct dw_rec rec = dw_rec(i, &change->id);

		assert_int_equal(rec.now.applied, committed);
		assert_int_equal(rec.now.state, committed ? VOS_DTX_COMMITTED : VOS_DTX_UNKNOWN);
		if (committed)
			assert_int_equal(rec.epoch, change->epoch);
	}
}

/* ---- what may happen to the requests ---- */

static struct fault {
	const char  *name;
	enum dw_fate fate;
	uint32_t     fate_nr; /**< requests to store that it strikes */
	uint32_t     full;    /**< a mask of targets whose store has no space, */
	uint32_t     full_nr; /**< so many times */
	uint32_t     csum;    /**< of the values as the leader has them */
	int          rc;      /**< what the client hears */
} fault;

static const struct fault faults[] = {
	{"nothing", DW_ARRIVES, 0, 0, 0, 1, 0},
	{"the leader knows no checksum", DW_ARRIVES, 0, 0, 0, 0, 0},
	{"one request is lost", DW_LOST, 1, 0, 0, 1, 0},
	{"all are lost twice", DW_LOST, 4, 0, 0, 1, 0},
	{"an answer is lost", DW_NO_REPLY, 1, 0, 0, 1, 0},
	{"all answers are lost twice", DW_NO_REPLY, 4, 0, 0, 1, 0},
	{"requests come twice", DW_TWICE, 2, 0, 0, 1, 0},
	{"the transport fails after it was carried out", DW_BROKEN, 2, 0, 0, 1, 0},
	{"the program changes its buffer meanwhile", DW_ARRIVES, 0, 0, 0, 2, -DER_IO_INVAL},
	{"the leader has no space", DW_ARRIVES, 0, 1, 1, 1, -DER_NOSPACE},
	{"a member has no space", DW_ARRIVES, 0, 2, 1, 1, -DER_NOSPACE},
	{"nobody has space", DW_ARRIVES, 0, 7, 1, 1, -DER_NOSPACE},
	{"one has no space, the request to another is lost", DW_LOST, 1, 2, 1, 1, -DER_NOSPACE},
};

static void
run_fault(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .dkey = 7, .csum = fault.csum};

	dw_trouble(DW_STORE, fault.fate_nr, fault.fate);
	for (uint32_t i = 0; i < dw.tgt_nr; i++)
		dw.tgts[i].vos.full_nr = (fault.full >> i & 1) * fault.full_nr;
	assert_int_equal(dw_change(&change), fault.rc);
	assert_int_equal(change.answered, fault.rc == 0);
	if (fault.rc == 0)
		assert_true(dw_rec(0, &change.id).now.applied);
	else
		assert_all(&change, 3, false); /* the client hears of it when nobody has it */
	ult_sleep_ns(NSEC_PER_SEC);
	assert_all(&change, 3, fault.rc == 0);
}

static void
test_requests_fail(void **state)
{
	for (uint32_t i = 0; i < ARRAY_NR(faults); i++) {
		fault = faults[i];
		print_message("%s\n", fault.name);
		dw_run(3, run_fault);
	}
}

/** A change that was refused may be asked again: it gets another epoch, and late copies of the first mean nothing. */
static void
run_again(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .csum = 2}, first;

	assert_int_equal(dw_change(&change), -DER_IO_INVAL);
	first = change;
	change.csum = 1;
	assert_true(dtx_was_dropped(&dw.tgts[1].child, &first.id, first.epoch));
	assert_int_equal(dw_change(&change), 0);
	assert_true(change.epoch > first.epoch);
	assert_false(dtx_was_dropped(&dw.tgts[1].child, &change.id, change.epoch));
	ult_sleep_ns(NSEC_PER_SEC);
	assert_all(&change, 3, true);
}

static void
test_second_attempt(void **state)
{
	dw_run(3, run_again);
}

/** Values arrive at a member when the others have given the change up: it asks what became of it. */
static void
run_late_values(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .csum = 1};

	dw.fill_ns = NSEC_PER_SEC;
	dw_self()->vos.full_nr = 1;
	assert_int_equal(dw_change(&change), -DER_NOSPACE);
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_all(&change, 3, false);
}

static void
test_late_values(void **state)
{
	dw_run(3, run_late_values);
}

/** There is no way back once all have it: a leader whose store is full tries until it has room. */
static void
run_full_commit(void)
{
	struct dw_change  change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 2, 0), .csum = 1};
	struct vos_pool  *vos = &dw.tgts[0].vos;
	struct dw_started s;

	dw_start(&s, change);
	while (dw_rec(0, &change.id).now.state != VOS_DTX_PREPARED)
		ult_yield();
	vos->commit_full_nr = 20;
	ult_join(s.ult);
	assert_int_equal(s.rc, 0);
	assert_int_equal(vos->commit_full_nr, 0);
	assert_true(dw_rec(0, &change.id).now.applied);
}

/** The leader has the container open meanwhile, so it must give up when the container is to be destroyed. */
static void
run_full_commit_meets_destroy(void)
{
	struct dw_change  change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 2, 0), .csum = 1};
	struct dw_started s;

	dw_start(&s, change);
	while (dw_rec(0, &change.id).now.state != VOS_DTX_PREPARED)
		ult_yield();
	dw.tgts[0].vos.commit_full_nr = UINT32_MAX;
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(s.ended_ns, 0);
	dw.tgts[0].destroys = true;
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_not_equal(s.ended_ns, 0);
	ult_join(s.ult);
	dw.tgts[0].destroys = false;
	dw.tgts[0].vos.commit_full_nr = 0;
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_true(dw_rec(0, &change.id).now.applied);
}

static void
test_commit_without_space(void **state)
{
	dw_run(3, run_full_commit);
	dw_run(3, run_full_commit_meets_destroy);
}

/* ---- members leave ---- */

/** The others of the group that target 0 leads. */
static uint32_t
a_member(daos_unit_oid_t oid)
{
	struct dtx_group group;

	assert_int_equal(dtx_group_find(&dw.tgts[0].child, oid.id_pub, oid.id_shard, &group), 0);
	assert_true(group.leads && group.nr > 0);
	return group.others[0].rank;
}

/** A member that does not answer is waited for until the map excludes it, and then until its lease is over. */
static void
run_member_dies(void)
{
	daos_unit_oid_t   oid = dw_oid_led_by(0, 3, 0);
	uint32_t          dead = a_member(oid);
	struct dw_change  first = {.id = dw_id(1), .oid = oid, .csum = 1};
	struct dw_started s;
	uint64_t          out_ns;

	assert_int_equal(dw_change(&first), 0);
	dw_warm_up();
	dw_be(dead);
	assert_int_equal(dtx_lease(&dw.tgts[dead].child, dw_oid_led_by(dead, 3, 0), 1), 0); /* so it may read for three seconds */
	dw_be(0);
	dw_down(dead);
	dw_start(&s, (struct dw_change){.id = dw_id(2), .oid = oid, .csum = 1});
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(s.ended_ns, 0);
	dw_map_set(dead, PO_COMP_ST_DOWN);
	out_ns = plat_now_ns();
	ult_join(s.ult);
	assert_int_equal(s.rc, 0);
	assert_true(s.ended_ns < out_ns + NSEC_PER_SEC); /* its lease ended long ago */
	assert_int_equal(dw_rec(dead, &s.change.id).now.state, VOS_DTX_UNKNOWN);
}

static void
test_member_dies(void **state)
{
	dw_run(3, run_member_dies);
}

/** How long a change takes after a member that may read has died and was excluded. */
static uint64_t
hold_of_change(uint32_t nr, bool known)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 3, nr);
	uint32_t         dead = a_member(oid);
	struct dw_change first = {.id = dw_id(nr * 2 + 1), .oid = oid, .csum = 1},
			 second = {.id = dw_id(nr * 2 + 2), .oid = oid, .csum = 1};
	uint64_t         begin_ns;

	assert_int_equal(dw_change(&first), 0);
	dw_be(dead);
	assert_int_equal(dtx_lease(&dw.tgts[dead].child, dw_oid_led_by(dead, 3, 0), pool_map_version(dw.map)), 0);
	dw_be(0);
	dw_down(dead);
	dw_map_set(dead, PO_COMP_ST_DOWN);
	begin_ns = plat_now_ns();
	if (known)
		dw.tgts[dead].ended = dw.tgts[dead].life;
	assert_int_equal(dw_change(&second), 0);
	assert_true(hlc_to_unix_ns(hlc_get(dss_hlc(dw.tgts[0].eng))) < dss_hlc(dw.tgts[0].eng)->realtime_ns() + NSEC_PER_MSEC);
	return plat_now_ns() - begin_ns;
}

static void
run_member_has_ended(void)
{
	assert_in_range(hold_of_change(0, false), 2900 * NSEC_PER_MSEC, 4 * NSEC_PER_SEC);
}

static void
run_member_is_known_to_have_ended(void)
{
	assert_true(hold_of_change(0, true) < 100 * NSEC_PER_MSEC);
}

/** Nobody reads on a process that has ended: who knows that it has need not wait for its lease. */
static void
test_member_has_ended(void **state)
{
	dw_run(3, run_member_has_ended);
	dw_run(3, run_member_is_known_to_have_ended);
}

/** Readers of the last member must not see a write while an excluded member may still answer reads without it. */
static void
run_last_member_waits(void)
{
	daos_unit_oid_t   oid = dw_oid_led_by(0, 2, 0);
	uint32_t          away = a_member(oid);
	struct dw_change  first = {.id = dw_id(1), .oid = oid, .csum = 1};
	struct dw_started s;

	assert_int_equal(dw_change(&first), 0);
	dw_be(away);
	assert_int_equal(dtx_lease(&dw.tgts[away].child, oid, 1), 0);
	dw_be(0);
	dw_down(away);
	dw_map_set(away, PO_COMP_ST_DOWN);
	dw_start(&s, (struct dw_change){.id = dw_id(2), .oid = oid, .csum = 1});
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(dw_rec(0, &s.change.id).now.state, VOS_DTX_UNKNOWN);
	ult_join(s.ult);
	assert_int_equal(s.rc, 0);
}

static void
test_last_member_waits_for_leases(void **state)
{
	dw_run(3, run_last_member_waits);
}

/** A member has answered, then the map changes: it is asked again. */
static void
run_map_changes(void)
{
	daos_unit_oid_t   oid = dw_oid_led_by(0, 3, 0);
	uint32_t          member = a_member(oid), before;
	struct dw_started s;

	dw_trouble(DW_STORE, 1, DW_LOST);
	dw_start(&s, (struct dw_change){.id = dw_id(1), .oid = oid, .csum = 1});
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(dw.op_nr[DW_STORE], 2); /* one has it, the other's request is lost and not given up yet */
	assert_int_equal(s.ended_ns, 0);
	before = dw.op_nr[DW_STORE];
	dw_map_set(3, PO_COMP_ST_DOWN); /* somebody else */
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(dw.op_nr[DW_STORE], before + 1); /* who has it already, under the new map */
	ult_join(s.ult);
	assert_int_equal(s.rc, 0);
	assert_int_equal(dw_rec(member, &s.change.id).epoch, s.change.epoch);
}

static void
test_answers_of_old_maps(void **state)
{
	dw_run(4, run_map_changes);
}

/** Others lead by now: the old leader, which hears of it late, neither commits nor drops. */
static void
run_leader_replaced(void)
{
	daos_unit_oid_t   oid = dw_oid_led_by(0, 3, 0);
	struct dw_started s;
	uint32_t          leader;

	dw_trouble(DW_STORE, 1, DW_LOST);
	dw.tgts[0].deaf = true;
	dw_start(&s, (struct dw_change){.id = dw_id(1), .oid = oid, .csum = 1});
	ult_sleep_ns(NSEC_PER_SEC);
	dw_map_set(0, PO_COMP_ST_DOWN);
	leader = dw_leader(oid);
	assert_int_not_equal(leader, 0);
	ult_join(s.ult);
	assert_int_equal(s.rc, -DER_STALE);
	assert_false(dw_rec(0, &s.change.id).now.applied);
	dw_be(leader); /* one had not got it, so it never was */
	assert_int_equal(dtx_settle(dw.tgts[leader].child.spc_dtx), 0);
	for (uint32_t i = 1; i < 3; i++)
		assert_int_equal(dw_rec(i, &s.change.id).now.state, VOS_DTX_UNKNOWN);
	dw_be(0);
	dw_down(0);
}

static void
test_leader_replaced(void **state)
{
	dw_run(3, run_leader_replaced);
}

/** Changes of one dkey end in the order of their epochs, also if the first one is held up; other dkeys do not wait. */
static void
run_order(void)
{
	daos_unit_oid_t   oid = dw_oid_led_by(0, 2, 0);
	struct dw_started s[4];
	uint64_t          begin_ns = plat_now_ns();

	dw_trouble(DW_STORE, 1, DW_LOST);
	dw_start(&s[0], (struct dw_change){.id = dw_id(1), .oid = oid, .dkey = 7, .csum = 1});
	ult_sleep_ns(NSEC_PER_MSEC);
	dw_start(&s[1], (struct dw_change){.id = dw_id(2), .oid = oid, .dkey = 7, .csum = 1});
	dw_start(&s[2], (struct dw_change){.id = dw_id(3), .oid = oid, .dkey = 8, .csum = 1});
	ult_sleep_ns(NSEC_PER_MSEC);
	dw_start(&s[3], (struct dw_change){.id = dw_id(4), .oid = oid, .csum = 1}); /* of the whole object */
	for (uint32_t i = 0; i < 4; i++) {
		ult_join(s[i].ult);
		assert_int_equal(s[i].rc, 0);
	}
	assert_true(s[2].ended_ns < begin_ns + NSEC_PER_SEC);
	assert_true(s[0].ended_ns > begin_ns + 5 * NSEC_PER_SEC);
	assert_true(s[1].ended_ns > s[0].ended_ns && s[1].change.epoch > s[0].change.epoch);
	assert_true(s[3].ended_ns > s[1].ended_ns && s[3].change.epoch > s[1].change.epoch);
}

static void
test_order_of_a_dkey(void **state)
{
	dw_run(3, run_order);
}

/** One change is carried out once at a time. */
static void
run_same_id(void)
{
	struct dw_change  change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 2, 0), .csum = 1}, copy = change;
	struct dw_started s;

	dw_start(&s, change);
	ult_sleep_ns(NSEC_PER_USEC);
	assert_int_equal(dw_change(&copy), -DER_INPROGRESS);
	ult_join(s.ult);
	assert_int_equal(s.rc, 0);
	dw_be(a_member(change.oid));
	assert_int_equal(dw_change(&copy), -DER_STALE); /* it does not lead */
	dw_be(0);
}

static void
test_same_change_twice(void **state)
{
	dw_run(3, run_same_id);
}

/* ---- ids ---- */

static bool client_has_answers;

static bool
is_settled(const struct dtx_id *id)
{
	(void)id;
	return client_has_answers;
}

/** An id is known until all members have committed it and the client has its answer; then all forget it. */
static void
run_ids(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .csum = 1};

	client_has_answers = false;
	dtx_set_settled_fn(dw.tgts[0].eng, is_settled);
	dw_trouble(DTX_COMMIT, 3, DW_LOST);
	assert_int_equal(dw_change(&change), 0);
	client_has_answers = true;
	dtx_forget_some(&dw.tgts[0].child);
	assert_int_equal(dw_rec(0, &change.id).now.state, VOS_DTX_COMMITTED); /* the news is lost: members may ask */
	ult_sleep_ns(20 * NSEC_PER_SEC);
	assert_all(&change, 3, true);
	client_has_answers = false;
	dtx_forget_some(&dw.tgts[0].child);
	assert_all(&change, 3, true); /* the client may ask */
	client_has_answers = true;
	dtx_forget_some(&dw.tgts[0].child);
	ult_sleep_ns(NSEC_PER_SEC);
	for (uint32_t i = 0; i < 3; i++) {
		assert_int_equal(dw_rec(i, &change.id).now.state, VOS_DTX_UNKNOWN);
		assert_true(dw_rec(i, &change.id).now.applied);
	}
}

static void
test_ids_are_forgotten(void **state)
{
	dw_run(3, run_ids);
}

#define UNSETTLED_NR 40u

static bool
is_the_last_write(const struct dtx_id *id)
{
	struct dtx_id last = dw_id(UNSETTLED_NR + 1);

	return dtx_id_cmp(id, &last) == 0;
}

/** A client that has left never says that it has the reply to its last write. */
static void
run_unsettled_ids_hold_up_no_others(void)
{
	dtx_set_settled_fn(dw.tgts[0].eng, is_the_last_write);
	for (uint32_t nr = 1; nr <= UNSETTLED_NR + 1; nr++)
		assert_int_equal(dw_change(&(struct dw_change){.id = dw_id(nr), .oid = dw_oid_led_by(0, 3, 0), .csum = 1}), 0);
	ult_sleep_ns(20 * NSEC_PER_SEC);
	for (uint32_t i = 0; i < 3; i++)
		dtx_forget_some(&dw.tgts[0].child);
	ult_sleep_ns(NSEC_PER_SEC);
	for (uint32_t nr = 1; nr <= UNSETTLED_NR + 1; nr++) {
		struct dtx_id id = dw_id(nr);

		for (uint32_t i = 0; i < 3; i++)
			assert_int_equal(dw_rec(i, &id).now.state, nr <= UNSETTLED_NR ? VOS_DTX_COMMITTED : VOS_DTX_UNKNOWN);
	}
}

static void
test_unsettled_ids_hold_up_no_others(void **state)
{
	dw_run(3, run_unsettled_ids_hold_up_no_others);
}

/** Else it would find the change prepared, hear that nobody else knows it, and drop it. */
static void
run_leader_is_durable_before_others_forget(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .csum = 1};

	client_has_answers = true;
	dtx_set_settled_fn(dw.tgts[0].eng, is_settled);
	assert_int_equal(dw_change(&change), 0);
	ult_sleep_ns(NSEC_PER_SEC);
	dtx_forget_some(&dw.tgts[0].child);
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(dw_rec(1, &change.id).now.state, VOS_DTX_UNKNOWN);
	dw_down(0);
	dw_up(0);
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_true(dw_rec(0, &change.id).now.applied);
}

static void
test_leader_is_durable_before_others_forget(void **state)
{
	dw_run(3, run_leader_is_durable_before_others_forget);
}

/** Invariant 2. */
static void
run_no_failure_is_told_of_what_stays(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .csum = 2};

	dw.tgts[0].vos.abort_full_nr = 1;
	assert_int_equal(dw_change(&change), -DER_AGAIN);
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_all(&change, 3, false);
}

static void
test_no_failure_is_told_of_what_stays(void **state)
{
	dw_run(3, run_no_failure_is_told_of_what_stays);
}

static void
run_answered_change_stays(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .csum = 1};

	dw_self()->vos.commit_rc = -DER_IO;
	assert_int_equal(dw_change(&change), -DER_AGAIN);
	assert_true(change.answered);
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_all(&change, 3, true);
}

static void
test_answered_change_stays_though_its_leader_cannot_commit(void **state)
{
	dw_run(3, run_answered_change_stays);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_requests_fail),
		cmocka_unit_test(test_second_attempt),
		cmocka_unit_test(test_late_values),
		cmocka_unit_test(test_commit_without_space),
		cmocka_unit_test(test_member_dies),
		cmocka_unit_test(test_member_has_ended),
		cmocka_unit_test(test_last_member_waits_for_leases),
		cmocka_unit_test(test_answers_of_old_maps),
		cmocka_unit_test(test_leader_replaced),
		cmocka_unit_test(test_order_of_a_dkey),
		cmocka_unit_test(test_same_change_twice),
		cmocka_unit_test(test_ids_are_forgotten),
		cmocka_unit_test(test_unsettled_ids_hold_up_no_others),
		cmocka_unit_test(test_leader_is_durable_before_others_forget),
		cmocka_unit_test(test_no_failure_is_told_of_what_stays),
		cmocka_unit_test(test_answered_change_stays_though_its_leader_cannot_commit),
	};

	return cmocka_run_group_tests_name("dtx/lead", tests, NULL, NULL);
}
