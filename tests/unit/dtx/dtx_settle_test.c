/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What leaders leave behind, decided by what the members have: invariants 1, 2, 6 and 9 of src/dtx/README.md. */
#include "dtx_world.h"

#include <string.h>

/* ---- every combination of what three members may have ---- */

static struct found {
	enum vos_dtx_state has[3]; /**< the leader, then the others */
	int                lost;   /**< the member that is out of service since; -1: none */
} found;

/** What is known to one member only is decided by the others: who may have been answered, must be. */
static bool
is_to_be_committed(const struct found *f)
{
	for (int i = 0; i < 3; i++)
		if (i != f->lost && f->has[i] == VOS_DTX_UNKNOWN)
			return false;
	return true;
}

/** An id is unknown again only after all have committed the change: nobody has it prepared then. */
static bool
can_be(const struct found *f)
{
	bool seen[3] = {false};

	for (int i = 0; i < 3; i++)
		seen[f->has[i]] = true;
	return !(seen[VOS_DTX_COMMITTED] && seen[VOS_DTX_UNKNOWN]);
}

static void
run_found(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 3, 0);
	struct dw_change change = {.id = dw_id(1), .oid = oid, .epoch = hlc_get(dss_hlc(dw_self()->eng))};
	struct dtx_group group;
	uint32_t         at[3] = {0};
	bool             committed = is_to_be_committed(&found);

	assert_int_equal(dtx_group_find(&dw_self()->child, oid.id_pub, oid.id_shard, &group), 0);
	at[1] = group.others[0].rank;
	at[2] = group.others[1].rank;
	for (int i = 0; i < 3; i++) {
		if (found.has[i] != VOS_DTX_UNKNOWN)
			dw_put(at[i], &change, found.has[i]);
		dw_store_flush(&dw.tgts[at[i]]);
	}
	if (found.lost >= 0) {
		dw_down(at[found.lost]);
		dw_map_set(at[found.lost], PO_COMP_ST_DOWN);
	}
	for (int i = 0; i < 3; i++) { /* as after a start */
		if (i == found.lost)
			continue;
		dw_be(at[i]);
		dtx_stored(&dw_self()->child);
	}
	ult_sleep_ns(20 * NSEC_PER_SEC);
	for (int i = 0; i < 3; i++) {
		if (i == found.lost)
			continue;
		assert_int_equal(dw_rec(at[i], &change.id).now.applied, committed);
		assert_int_not_equal(dw_rec(at[i], &change.id).now.state, VOS_DTX_PREPARED);
	}
}

static void
test_all_that_members_may_have(void **state)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < 27 * 4; i++) {
		found = (struct found){.has = {i % 3, i / 3 % 3, i / 9 % 3}, .lost = (int)(i / 27) - 1};
		if (!can_be(&found))
			continue;
		dw_run(3, run_found);
		nr++;
	}
	assert_int_equal(nr, 15 * 4);
}

/* ---- who leads next ---- */

/** Members have what the new leader lacks: it hears of that before it gives an epoch. */
static void
run_hello(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 3, 0);
	struct dw_change left = {.id = dw_id(1), .oid = oid, .epoch = hlc_get(dss_hlc(dw_self()->eng))};
	struct dw_change next = {.id = dw_id(2), .oid = oid, .csum = 1};
	uint32_t         leader;

	dw_down(0);
	dw_map_set(0, PO_COMP_ST_DOWN);
	leader = dw_leader(oid);
	dw_put(3 - leader, &left, VOS_DTX_PREPARED);
	dw_be(leader);
	dw_trouble(DTX_HELLO, 1, DW_LOST);
	assert_int_equal(dw_change(&next), 0);
	assert_int_equal(dw_rec(3 - leader, &left.id).now.state, VOS_DTX_UNKNOWN);
	assert_true(next.epoch > left.epoch);
	assert_int_equal(dw.op_nr[DTX_HELLO], 2);
	next.id = dw_id(3);
	assert_int_equal(dw_change(&next), 0);
	assert_int_equal(dw.op_nr[DTX_HELLO], 2); /* once under a map */
}

static void
test_new_leader_asks_first(void **state)
{
	dw_run(3, run_hello);
}

/** A store that cannot be read says nothing about a change. The leader has committed this one, so it was acknowledged. */
static void
run_unreadable_store(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 2, 0);
	struct dw_change done = {.id = dw_id(1), .oid = oid, .epoch = 5}, next = {.id = dw_id(2), .oid = oid, .csum = 1};
	struct dtx_ref   ref = dw_ref(&done);

	dw_put(0, &done, VOS_DTX_COMMITTED);
	dw_put(1, &done, VOS_DTX_PREPARED);
	dw.tgts[0].vos.open_rc = -DER_IO;
	assert_int_not_equal(dw_change(&next), 0);
	assert_int_equal(dw_rec(1, &done.id).now.state, VOS_DTX_PREPARED);
	dw.tgts[0].vos.open_rc = 0;
	dw.tgts[1].vos.open_rc = -DER_NOMEM;
	assert_int_equal(dtx_call(dw_self()->child.spc_dtx, &(struct dtx_member){.rank = 1}, DTX_QUERY, &ref, 1, NULL), -DER_NOMEM);
	dw.tgts[1].vos.open_rc = 0;
	assert_int_equal(dw_change(&next), 0);
	assert_true(dw_rec(1, &done.id).now.applied);
}

static void
test_unreadable_store_drops_nothing(void **state)
{
	dw_run(2, run_unreadable_store);
}

/** A leader that was restarted, and lost a commit that nobody waited for, finds it again. */
static void
run_restart(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 2, 0);
	struct dw_change change = {.id = dw_id(1), .oid = oid, .csum = 1};

	assert_int_equal(dw_change(&change), 0);
	assert_int_equal(dw_rec(0, &change.id).now.state, VOS_DTX_COMMITTED);
	assert_int_equal(dw_rec(0, &change.id).kept.state, VOS_DTX_PREPARED);
	dw_down(0);
	assert_int_equal(dw_rec(0, &change.id).now.state, VOS_DTX_PREPARED);
	dw_up(0);
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_true(dw_rec(0, &change.id).now.applied);
}

static void
test_leader_restarts(void **state)
{
	dw_run(2, run_restart);
}

/** Who waits for a prepared change gets an end, or hears who leads. */
static void
run_await(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 2, 0);
	struct dw_change change = {.id = dw_id(1), .oid = oid, .epoch = hlc_get(dss_hlc(dw_self()->eng))};
	struct dtx_group group;
	uint32_t         member;

	assert_int_equal(dtx_group_find(&dw_self()->child, oid.id_pub, oid.id_shard, &group), 0);
	member = group.others[0].rank;
	assert_int_equal(dtx_await(&dw_self()->hdls[0], &change.id), 0); /* it is unknown */
	dw_put(0, &change, VOS_DTX_PREPARED);
	dw_put(member, &change, VOS_DTX_PREPARED);
	dw_be(member);
	assert_int_equal(dtx_await(&dw_self()->hdls[0], &change.id), -DER_STALE);
	dw_be(0);
	assert_int_equal(dtx_await(&dw_self()->hdls[0], &change.id), 0);
	assert_true(dw_rec(0, &change.id).now.applied);
	assert_int_equal(dw_rec(member, &change.id).now.state, VOS_DTX_PREPARED); /* it hears of it later */
	ult_sleep_ns(NSEC_PER_SEC);
	assert_true(dw_rec(member, &change.id).now.applied);
}

static void
test_await(void **state)
{
	dw_run(3, run_await);
}

/** A container that was destroyed takes its changes with it. */
static void
run_no_container(void)
{
	daos_unit_oid_t  oid = dw_oid_led_by(0, 2, 0);
	struct dw_change change = {.id = dw_id(1), .oid = oid, .epoch = 5};
	struct dtx_ref   ref = dw_ref(&change);
	struct dtx_tgt  *tgt = dw_self()->child.spc_dtx;

	dw_self()->conts[0].gone = true;
	assert_int_equal(dtx_settle_one(tgt, &ref, 1), 0);
	assert_int_equal(dtx_settle_one(tgt, &ref, 2), -DER_PROTO);
	dw_self()->conts[0].gone = false;
	for (uint32_t i = 0; i < 3; i++)
		dw_put(i, &change, VOS_DTX_PREPARED);
	dw.tgts[1].conts[0].gone = dw.tgts[2].conts[0].gone = true; /* there it is destroyed already */
	assert_int_equal(dtx_settle(tgt), 0);
	assert_false(dw_rec(0, &change.id).now.applied);
	memset(dw.tgts[1].vos.recs, 0, sizeof(dw.tgts[1].vos.recs));
	memset(dw.tgts[2].vos.recs, 0, sizeof(dw.tgts[2].vos.recs));
}

static void
test_container_is_destroyed(void **state)
{
	dw_run(3, run_no_container);
}

/* ---- requests of members ---- */

static struct asked {
	enum dtx_op op;
	int         older; /**< the sender's map; 1: older than the receiver's, -1: newer, 0: the same */
	int         rc;
} asked;

/** What is true for ever is taken from anybody, all else under the same map only. */
static const struct asked askeds[] = {
	{DTX_COMMIT, 0, 0},
	{DTX_COMMIT, 1, 0},
	{DTX_COMMIT, -1, 0},
	{DTX_FORGET, 1, 0},
	{DTX_FORGET, -1, 0},
	{DTX_DROP, 0, 0},
	{DTX_DROP, 1, -DER_STALE},
	{DTX_DROP, -1, -DER_AGAIN},
	{DTX_QUERY, 0, 0},
	{DTX_QUERY, 1, -DER_STALE},
	{DTX_QUERY, -1, -DER_AGAIN},
	{DTX_HELLO, 1, -DER_STALE},
	{DTX_HELLO, -1, -DER_AGAIN},
	{DTX_ASK, 0, 0},
	{DTX_ASK, 1, -DER_STALE},
	{DTX_PING, 0, 0},
	{DTX_PING, 1, -DER_STALE},
	{DTX_PING, -1, -DER_AGAIN},
	{DTX_OUTCOME, 1, -DER_STALE},
	{DTX_END, 1, -DER_STALE},
	{DTX_END, 0, 0},
	{DTX_OP_NR, 0, -DER_PROTO},
};

static void
run_asked(void)
{
	struct dw_change  change = {.id = dw_id(1), .oid = dw_oid_led_by(0, 2, 0), .epoch = 5};
	struct dtx_ref    ref = dw_ref(&change);
	struct dtx_member to = {.rank = 1};
	uint32_t          old = asked.older > 0 ? 0 : asked.older < 0 ? 1
								      : 2;

	if (old < 2)
		dw.tgts[old].deaf = true;
	dw_map_set(2, PO_COMP_ST_DRAIN);
	assert_int_equal(dtx_call(dw_self()->child.spc_dtx, &to, asked.op, &ref, 1, NULL), asked.rc);
	ult_sleep_ns(NSEC_PER_SEC);
	if (asked.rc == -DER_STALE || asked.rc == -DER_AGAIN) /* who was behind has asked for the new one */
		assert_int_equal(dw.tgts[old].pool.sp_map_version, pool_map_version(dw.map));
}

static void
test_maps_differ(void **state)
{
	for (uint32_t i = 0; i < ARRAY_NR(askeds); i++) {
		asked = askeds[i];
		dw_run(3, run_asked);
	}
}

/* ---- what a commit of what was left needs ---- */

static struct dw_change left_one;

/** The first @have_nr targets have it, on its way to their logs. */
static void
leave_one(uint32_t have_nr)
{
	left_one = (struct dw_change){.id = dw_id(1), .oid = dw_oid_led_by(0, dw.tgt_nr, 0), .epoch = 50};
	for (uint32_t i = 0; i < have_nr; i++)
		dw_put(i, &left_one, VOS_DTX_PREPARED);
}

static void
run_what_is_not_durable_does_not_count(void)
{
	leave_one(3);
	assert_int_equal(dtx_settle(dw_self()->child.spc_dtx), 0);
	assert_true(dw_rec(0, &left_one.id).now.applied);
	for (uint32_t i = 0; i < 3; i++)
		assert_int_not_equal(dw_rec(i, &left_one.id).kept.state, VOS_DTX_UNKNOWN);
	ult_sleep_ns(NSEC_PER_SEC);
}

static void
test_what_is_not_durable_does_not_count(void **state)
{
	dw_run(3, run_what_is_not_durable_does_not_count);
}

/** Invariant 10: the one that has left lacks the change, and reads on. */
static void
run_leases_of_who_left_are_waited_for(void)
{
	uint64_t answered_ns;

	ult_sleep_ns(10 * NSEC_PER_SEC);
	leave_one(1);
	dw_be(1);
	answered_ns = plat_boot_ns();
	assert_int_equal(dtx_lease(&dw_self()->child, left_one.oid, dw_self()->pool.sp_map_version), 0);
	dw_be(0);
	dw.tgts[1].deaf = true;
	dw_trouble(DTX_KNOWS, 99, DW_LOST);
	dw_map_set(1, PO_COMP_ST_DOWN);
	assert_int_equal(dtx_await(&dw_self()->hdls[0], &left_one.id), 0);
	assert_true(dw_rec(0, &left_one.id).now.applied);
	assert_true(plat_boot_ns() >= answered_ns + 3 * NSEC_PER_SEC);
}

static void
test_leases_of_who_left_are_waited_for(void **state)
{
	dw_run(2, run_leases_of_who_left_are_waited_for);
}

MAY_YIELD static void
settle_ult(void *arg)
{
	assert_int_equal(dtx_settle(dw_self()->child.spc_dtx), 0);
}

/** A member has said no, and gets the change before it is told to drop it. A part asks for the outcome just then. */
static void
run_one_change_is_not_settled_twice_at_once(void)
{
	struct dtx_ref ref;
	struct ult    *first;

	leave_one(1);
	ref = dw_ref(&left_one);
	dw_trouble(DTX_DROP, 1, DW_LOST);
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, settle_ult, NULL, 0, &first), 0);
	ult_sleep_ns(NSEC_PER_SEC);
	dw_put(1, &left_one, VOS_DTX_PREPARED);
	dw_trouble(DTX_COMMIT, 2, DW_LOST);
	assert_int_equal(dtx_settle_one(dw_self()->child.spc_dtx, &ref, 1), 0);
	ult_join(first);
	ult_sleep_ns(20 * NSEC_PER_SEC);
	assert_int_equal(dw_rec(0, &left_one.id).now.applied, dw_rec(1, &left_one.id).now.applied);
}

static void
test_one_change_is_not_settled_twice_at_once(void **state)
{
	dw_run(2, run_one_change_is_not_settled_twice_at_once);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_that_members_may_have),
		cmocka_unit_test(test_new_leader_asks_first),
		cmocka_unit_test(test_unreadable_store_drops_nothing),
		cmocka_unit_test(test_leader_restarts),
		cmocka_unit_test(test_await),
		cmocka_unit_test(test_container_is_destroyed),
		cmocka_unit_test(test_maps_differ),
		cmocka_unit_test(test_what_is_not_durable_does_not_count),
		cmocka_unit_test(test_leases_of_who_left_are_waited_for),
		cmocka_unit_test(test_one_change_is_not_settled_twice_at_once),
	};

	return cmocka_run_group_tests_name("dtx/settle", tests, NULL, NULL);
}
