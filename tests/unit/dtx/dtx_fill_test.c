/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Who may read without asking, and targets that come back: invariant 10 of src/dtx/README.md, dtx_lease.c and dtx_fill.c. */
#include "dtx_world.h"

#include <stdlib.h>
#include <string.h>

/* ---- leases ---- */

/** A leader reads without asking for three seconds after the others answered; any answer will do. */
static void
run_lease(void)
{
	struct ds_pool_child *child = &dw_self()->child;
	daos_unit_oid_t       oid = dw_oid_led_by(0, 3, 0);
	struct dw_change      change = {.id = dw_id(1), .oid = oid, .csum = 1};

	assert_int_equal(dtx_lease(child, oid, 1), 0);
	assert_int_equal(dw.op_nr[DTX_PING], 2);
	assert_int_equal(dtx_lease(child, oid, 1), 0);
	assert_int_equal(dw.op_nr[DTX_PING], 2);
	ult_sleep_ns(2 * NSEC_PER_SEC);
	assert_int_equal(dw_change(&change), 0);
	ult_sleep_ns(2 * NSEC_PER_SEC);
	assert_int_equal(dtx_lease(child, oid, 1), 0); /* the members answered the change */
	assert_int_equal(dw.op_nr[DTX_PING], 2);
	ult_sleep_ns(2 * NSEC_PER_SEC);
	assert_int_equal(dtx_lease(child, oid, 1), 0);
	assert_int_equal(dw.op_nr[DTX_PING], 4);
	dw_down(1);
	assert_int_equal(dtx_lease(child, oid, 1), 0); /* it may have answered just before */
	ult_sleep_ns(4 * NSEC_PER_SEC);
	assert_int_equal(dtx_lease(child, oid, 1), -DER_AGAIN);
	dw_map_set(1, PO_COMP_ST_DOWN);
	assert_int_equal(dtx_lease(child, oid, 1), -DER_STALE);
	assert_int_equal(dtx_lease(child, oid, 2), 0);
	dw_be(2);
	assert_int_equal(dtx_lease(&dw.tgts[2].child, oid, 2), 0); /* it does not lead, but has all data */
	dw_be(0);
}

static void
test_lease(void **state)
{
	dw_run(3, run_lease);
}

static enum dw_fate
lost_at_first(const struct dw_msg *msg)
{
	return msg->from == 0 || msg->to == 0 ? DW_LOST : DW_ARRIVES;
}

/** A leader that is cut off with its clients is excluded: while it may read, nobody acknowledges a change. */
static void
run_cut_off(void)
{
	daos_unit_oid_t   oid = dw_oid_led_by(0, 3, 0);
	struct dw_change  change = {.id = dw_id(1), .oid = oid, .csum = 1};
	uint64_t          begin_ns = plat_now_ns(), read_ns = 0, changed_ns;
	uint32_t          leader;
	struct dw_started s;

	assert_int_equal(dtx_lease(&dw_self()->child, oid, 1), 0);
	dw.tgts[0].deaf = true;
	dw.fate = lost_at_first;
	dw_map_set(0, PO_COMP_ST_DOWN);
	leader = dw_leader(oid);
	assert_int_not_equal(leader, 0);
	dw_be(leader);
	dw_start(&s, change);
	dw_be(0);
	while (dtx_lease(&dw_self()->child, oid, 1) == 0) {
		read_ns = plat_now_ns();
		assert_int_equal(s.ended_ns, 0);
		ult_sleep_ns(10 * NSEC_PER_MSEC);
	}
	ult_join(s.ult);
	assert_int_equal(s.rc, 0);
	changed_ns = s.ended_ns;
	assert_true(read_ns > begin_ns + 2 * NSEC_PER_SEC && changed_ns > read_ns);
	assert_true(changed_ns < read_ns + NSEC_PER_SEC); /* and it does not wait for longer */
	dw_down(0);
}

static void
test_cut_off(void **state)
{
	dw_run(3, run_cut_off);
}

/** A leader that can be reached reads no more once it knows that it was excluded: nobody waits for its leases. */
static void
run_excluded(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 3, 0);
	struct dw_change change = {.id = dw_id(1), .oid = oid, .csum = 1};
	uint64_t         since_ns;

	dw_warm_up();
	assert_int_equal(dtx_lease(&dw_self()->child, oid, 1), 0);
	dw.tgts[0].deaf = true;
	dw_map_set(0, PO_COMP_ST_DOWN);
	dw_be(dw_leader(oid));
	since_ns = plat_now_ns();
	assert_int_equal(dw_change(&change), 0);
	assert_true(plat_now_ns() < since_ns + 500 * NSEC_PER_MSEC);
	dw_be(0);
	assert_int_equal(dtx_lease(&dw_self()->child, oid, 1), -DER_STALE);
}

static void
test_excluded(void **state)
{
	dw_run(3, run_excluded);
}

/** An engine that restarts does not know whom it answered before: it assumes the worst. */
static void
run_hold_after_start(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 2, 0);
	struct dw_change change = {.id = dw_id(1), .oid = oid, .csum = 1};
	uint64_t         up_ns;

	dw_down(1);
	dw_map_set(1, PO_COMP_ST_DOWN);
	dw_down(0);
	dw_up(0);
	up_ns = plat_now_ns();
	assert_int_equal(dw_change(&change), 0);
	assert_true(plat_now_ns() > up_ns + 3 * NSEC_PER_SEC);
	up_ns = plat_now_ns();
	change.id = dw_id(2);
	assert_int_equal(dw_change(&change), 0);
	assert_true(plat_now_ns() < up_ns + NSEC_PER_SEC);
}

/** The same if it has served already when the map changes. */
static void
run_excluded_soon_after_start(void)
{
	struct dw_change before = {.id = dw_id(1), .oid = dw_oid_led_by(0, 1, 0), .csum = 1};
	struct dw_change after = {.id = dw_id(2), .oid = dw_oid_led_by(0, 2, 0), .csum = 1};
	uint64_t         up_ns;

	dw_down(0);
	dw_up(0);
	up_ns = plat_now_ns();
	assert_int_equal(dw_change(&before), 0);
	dw_down(1);
	dw_map_set(1, PO_COMP_ST_DOWN);
	assert_int_equal(dw_change(&after), 0);
	assert_true(plat_now_ns() > up_ns + 3 * NSEC_PER_SEC);
}

/** The time counts from the start, not from the first change. */
static void
run_first_change_long_after_start(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 2, 0), .csum = 1};
	uint64_t         begin_ns;

	dw_warm_up();
	dw_down(1);
	dw_map_set(1, PO_COMP_ST_DOWN);
	begin_ns = plat_now_ns();
	assert_int_equal(dw_change(&change), 0);
	assert_true(plat_now_ns() < begin_ns + NSEC_PER_SEC);
}

static void
test_hold_after_start(void **state)
{
	dw_run(2, run_first_change_long_after_start);
	dw_run(2, run_excluded_soon_after_start);
	dw_run(3, run_hold_after_start);
}

/* ---- a target that comes back ---- */

/** A returning target drops the prepared writes that others have decided, and keeps all its data. */
static void
run_return(void)
{
	struct dw_change      shared = {.id = dw_id(1), .oid = dw_oid_led_by(0, 3, 0), .csum = 1};
	struct dw_change      alone = {.id = dw_id(2), .oid = dw_oid_led_by(1, 1, 0)};
	struct dw_change      left = {.id = dw_id(3), .oid = shared.oid, .epoch = 5};
	struct ds_pool_child *child = &dw.tgts[1].child;
	daos_epoch_t          since = 1;

	assert_int_equal(dw_change(&shared), 0);
	dw_be(1);
	assert_int_equal(dw_change(&alone), 0);
	ult_sleep_ns(NSEC_PER_SEC);
	assert_true(dw_rec(1, &shared.id).now.applied);
	assert_int_equal(dtx_target_return(child, 0), -DER_BUSY); /* it serves */
	assert_int_equal(dtx_target_fill_begin(child, 1, &since), -DER_AGAIN);
	dw_map_set(1, PO_COMP_ST_DOWN);
	dw_put(1, &left, VOS_DTX_PREPARED);
	dw_self()->vos.abort_full_nr = 1;
	assert_int_equal(dtx_target_return(child, 0), -DER_NOSPACE);
	assert_int_equal(dtx_target_return(child, 0), 0);
	assert_true(dw_rec(1, &shared.id).now.applied);
	assert_int_equal(dw_rec(1, &left.id).now.state, VOS_DTX_UNKNOWN);
	assert_true(dw_rec(1, &alone.id).now.applied);
	dw_map_set(1, PO_COMP_ST_UP);
	assert_false(dtx_target_is_stale(child));
	assert_int_equal(dtx_target_fill_begin(child, 100, &since), 0);
	assert_int_equal(since, 0); /* it did not know what it had */
	dw_down(1);                 /* it may have lost what others think it has: it has to get ready again */
	dw_up(1);
	assert_true(dtx_target_is_stale(child));
	assert_int_equal(dtx_target_fill_begin(child, 100, &since), -DER_UNINIT);
	dw_map_set(1, PO_COMP_ST_DOWN);
	assert_int_equal(dtx_target_return(child, 0), 0);
	dw_be(0);
}

static void
test_return(void **state)
{
	dw_run(3, run_return);
}

/** Its prepared copy of an acknowledged write is the last one if the other members fail before the resync. */
static void
run_return_asks_again(void)
{
	struct dw_change change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 2, 0), .epoch = 5};
	struct dtx_group group;
	uint32_t         member;

	assert_int_equal(dtx_group_find(&dw_self()->child, change.oid.id_pub, 0, &group), 0);
	member = group.others[0].rank;
	dw_map_set(member, PO_COMP_ST_DOWN);
	dw_put(0, &change, VOS_DTX_COMMITTED);
	dw_put(member, &change, VOS_DTX_PREPARED);
	dw_be(member);
	dw_trouble(DTX_ASK, 1, DW_LOST);
	assert_int_equal(dtx_target_return(&dw_self()->child, 0), 0);
	assert_true(dw_rec(member, &change.id).now.applied);

	change = (struct dw_change){.id = dw_id(2), .oid = change.oid, .epoch = 6};
	dw_put(member, &change, VOS_DTX_PREPARED);
	dw_trouble(DTX_ASK, UINT32_MAX, DW_LOST); /* Other groups may be waiting for this target. */
	assert_int_equal(dtx_target_return(&dw_self()->child, 0), 0);
	assert_int_equal(dw_rec(member, &change.id).now.state, VOS_DTX_UNKNOWN);
	dw_be(0);
}

static void
test_return_asks_again(void **state)
{
	dw_run(3, run_return_asks_again);
}

/** While it is filled it gets all changes, and of older ones it says that it will have them. */
static struct filling {
	uint32_t     status;
	daos_epoch_t fill_epoch; /**< 0: not known yet */
	daos_epoch_t epoch;      /**< of the change that is asked about */
	uint32_t     state, told;
	int          rc;
	bool         fills; /**< it serves, but gets the data of this group */
} filling;

static const struct filling fillings[] = {
	{PO_COMP_ST_UPIN, 0, 10, DTX_REF_UNKNOWN, DTX_REF_UNKNOWN, 0},
	{PO_COMP_ST_UPIN, 20, 10, DTX_REF_UNKNOWN, DTX_REF_UNKNOWN, 0},
	{PO_COMP_ST_UP, 0, 10, DTX_REF_UNKNOWN, DTX_REF_UNKNOWN, -DER_AGAIN},
	{PO_COMP_ST_UP, 0, 10, DTX_REF_PREPARED, DTX_REF_PREPARED, 0},
	{PO_COMP_ST_UP, 20, 10, DTX_REF_UNKNOWN, DTX_REF_PREPARED, 0},
	{PO_COMP_ST_UP, 20, 20, DTX_REF_UNKNOWN, DTX_REF_PREPARED, 0},
	{PO_COMP_ST_UP, 20, 21, DTX_REF_UNKNOWN, DTX_REF_UNKNOWN, 0},
	{PO_COMP_ST_UP, 20, 10, DTX_REF_COMMITTED, DTX_REF_COMMITTED, 0},
	{PO_COMP_ST_UPIN, 0, 10, DTX_REF_UNKNOWN, DTX_REF_UNKNOWN, -DER_AGAIN, true},
	{PO_COMP_ST_UPIN, 20, 10, DTX_REF_UNKNOWN, DTX_REF_PREPARED, 0, true},
	{PO_COMP_ST_UPIN, 20, 21, DTX_REF_UNKNOWN, DTX_REF_UNKNOWN, 0, true},
};

static void
run_filling(void)
{
	struct dtx_tgt *tgt = dw_self()->child.spc_dtx;
	struct dtx_ref  ref = {.epoch = filling.epoch, .fills = filling.fills || filling.status == PO_COMP_ST_UP};
	uint32_t        state = filling.state;

	dw_self()->status = (uint8_t)filling.status;
	tgt->fill_epoch = filling.fill_epoch;
	tgt->ready = true;
	assert_int_equal(dtx_filling_state(tgt, &ref, &state), filling.rc);
	assert_int_equal(state, filling.told);
	dw_self()->status = PO_COMP_ST_UPIN;
}

static void
test_state_while_filled(void **state)
{
	for (uint32_t i = 0; i < ARRAY_NR(fillings); i++) {
		filling = fillings[i];
		dw_run(1, run_filling);
	}
}

/** It copies from another member: containers, ids, and how far they are merged. */
static void
run_copies(void)
{
	struct ds_pool_child *child = &dw_self()->child;
	struct dtx_member     from = {.rank = 1};
	uuid_t                zero = {0}, *conts;
	struct dtx_id         ids[20];
	daos_epoch_t          merged;
	uint32_t              nr;

	for (uint32_t i = 0; i < 20; i++) {
		struct dw_change change = {.id = dw_id(i), .oid = dw_oid(2, i), .epoch = 100 + i, .cont = i % 2};

		ids[i] = change.id;
		dw_put(1, &change, VOS_DTX_COMMITTED);
	}
	assert_int_equal(dtx_conts_of(child, &from, zero, &conts, &nr), 0);
	assert_int_equal(nr, 2);
	assert_int_equal(conts[0][0], 'a');
	assert_int_equal(conts[1][0], 'b');
	free(conts);
	assert_int_equal(dtx_conts_of(child, &from, dw.tgts[1].conts[0].uuid, &conts, &nr), 0);
	assert_int_equal(nr, 1);
	free(conts);
	assert_int_equal(dtx_conts_of(child, &from, dw.tgts[1].conts[1].uuid, &conts, &nr), 0);
	assert_int_equal(nr, 0);
	free(conts);
	child->spc_dtx->fill_epoch = 110;
	assert_int_equal(dtx_ids_copy(child, &from, &dw_self()->conts[0], dw_self()->conts[0].uuid), 0);
	for (uint32_t i = 0; i < 20; i++) /* of this container, up to the fill epoch */
		assert_int_equal(dw_rec(0, &ids[i]).epoch, i % 2 == 0 && i <= 10 ? 100 + i : 0);
	dw.tgts[1].conts[0].merged = 77;
	assert_int_equal(dtx_merged_of(child, &from, dw.tgts[1].conts[0].uuid, &merged), 0);
	assert_int_equal(merged, 77);
	dw.tgts[1].conts[0].gone = true; /* destroyed meanwhile */
	assert_int_equal(dtx_merged_of(child, &from, dw.tgts[1].conts[0].uuid, &merged), 0);
	assert_int_equal(merged, 0);
	assert_int_equal(dtx_ids_copy(child, &from, &dw_self()->conts[0], dw_self()->conts[0].uuid), 0);
	dw_down(1);
	assert_int_equal(dtx_conts_of(child, &from, zero, &conts, &nr), -DER_UNREACH);
	assert_int_equal(dtx_merged_of(child, &from, zero, &merged), -DER_UNREACH);
}

static void
test_copies(void **state)
{
	dw_run(2, run_copies);
}

/* ---- who is in a group ---- */

static struct grouped {
	uint32_t status[3];   /**< of the members, in the order of the layout */
	int      leader;      /**< -1: nobody */
	uint32_t full_nr, nr; /**< others than the first member, as it sees them */
} grouped;

enum { IN = PO_COMP_ST_UPIN, UP = PO_COMP_ST_UP, DOWN = PO_COMP_ST_DOWN, DRAIN = PO_COMP_ST_DRAIN };
static const struct grouped groupeds[] = {
	{{IN, IN, IN}, 0, 2, 2},   {{DRAIN, IN, IN}, 0, 2, 2}, {{IN, DRAIN, IN}, 0, 2, 2},  {{DOWN, IN, IN}, 1, 2, 2},
	{{IN, DOWN, IN}, 0, 1, 1}, {{UP, IN, IN}, 1, 2, 2},    {{IN, UP, IN}, 0, 1, 2}, /* it gets all changes, and tells nothing */
	{{IN, UP, DOWN}, 0, 0, 1}, {{DOWN, UP, IN}, 2, 1, 2},  {{DOWN, DOWN, IN}, 2, 1, 1}, {{DOWN, DOWN, DOWN}, -1, 0, 0},
};

static void
run_grouped(void)
{
	daos_unit_oid_t   oid = dw_oid(3, 0);
	struct dtx_group  group;
	struct pl_layout *lo;
	uint32_t          at[3];

	assert_int_equal(pl_obj_layout(dw.map, oid.id_pub, &lo), 0);
	for (uint32_t i = 0; i < 3; i++)
		at[i] = lo->shards[i].rank;
	free(lo);
	for (uint32_t i = 0; i < 3; i++)
		if (grouped.status[i] != PO_COMP_ST_UPIN)
			dw_map_set(at[i], grouped.status[i]);
	dw_be(at[0]);
	assert_int_equal(dtx_group_find(&dw_self()->child, oid.id_pub, 0, &group), 0);
	assert_int_equal(group.version, pool_map_version(dw.map));
	assert_int_equal(group.leader.rank, grouped.leader < 0 ? CRT_NO_RANK : at[grouped.leader]);
	assert_int_equal(group.leads, grouped.leader == 0);
	assert_true(group.member);
	assert_int_equal(group.full_nr, grouped.full_nr);
	assert_int_equal(group.nr, grouped.nr);
	assert_int_equal(dtx_group_find(&dw_self()->child, oid.id_pub, 1, &group), -DER_INVAL); /* it has one group */
	dw_be(0);
}

static void
test_groups(void **state)
{
	for (uint32_t i = 0; i < ARRAY_NR(groupeds); i++) {
		grouped = groupeds[i];
		dw_run(5, run_grouped);
	}
}

/** A container that does not open can have the widest objects. */
static void
run_unreadable_drain(void)
{
	assert_int_equal(dtx_drain_check(&dw_self()->child), 0);
	dw_self()->vos.open_rc = -DER_NOMEM;
	assert_int_equal(dtx_drain_check(&dw_self()->child), -DER_NOMEM);
	dw_self()->vos.open_rc = 0;
}

static void
test_unreadable_drain(void **state)
{
	dw_run(2, run_unreadable_drain);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_lease),
		cmocka_unit_test(test_cut_off),
		cmocka_unit_test(test_excluded),
		cmocka_unit_test(test_hold_after_start),
		cmocka_unit_test(test_return),
		cmocka_unit_test(test_return_asks_again),
		cmocka_unit_test(test_state_while_filled),
		cmocka_unit_test(test_copies),
		cmocka_unit_test(test_groups),
		cmocka_unit_test(test_unreadable_drain),
	};

	return cmocka_run_group_tests_name("dtx/fill", tests, NULL, NULL);
}
