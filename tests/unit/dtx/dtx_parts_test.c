/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Transactions of two groups: both have it or none, whoever dies when. src/dtx/dtx_part.c and dtx_marks.c. */
#include "dtx_world.h"

#include <stdlib.h>
#include <string.h>
#include "base/errno_map.h"
#include "jumptime.h"

/* ---- one transaction ---- */

/** The group that decides, and the other one, of which the same is asked. */
static struct tx {
	struct dw_change    decider, part;
	struct dtx_note     note; /**< of the part */
	struct ult_eventual promised;
	bool                ended; /**< the decider's leader has an outcome */
	int                 rc;
	struct ult         *ult, *part_ult;
} tx;

static const struct dtx_note own_note; /* of the decider: nil */

/** What object/server/obj_server_tx.c does with the request for a part. */
MAY_YIELD static void
part_ult(void *arg)
{
	struct dw_tgt  *tgt = dw_self();
	daos_key_t      dkey = {.iov_buf = &tx.part.dkey, .iov_len = sizeof(tx.part.dkey)};
	struct dtx_lead lead;
	int             rc;

	tgt->child.spc_ref++;
	rc = dtx_part_begin(&lead, &tgt->hdls[0], &tx.part.id, tx.part.oid, &dkey, tx.part.epoch);
	if (rc == 0) {
		dtx_lead_send(&lead, &dw_request_ops, &tx.part);
		rc = dtx_part_promise(&lead, dw_store(tgt, &tx.part, VOS_DTX_PREPARED));
	}
	ult_eventual_set(&tx.promised, rc);
	if (rc == 0)
		dtx_part_end(&lead, &tx.note);
	ds_pool_child_put(&tgt->child);
}

/** Returns what the leader of the other group answered. */
MAY_YIELD static int
ask_part(daos_epoch_t epoch)
{
	uint32_t self = dw_self()->rank;
	int      value;

	tx.part.epoch = epoch;
	ult_eventual_init(&tx.promised);
	dw_be(dw_leader(tx.part.oid));
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, part_ult, NULL, 0, &tx.part_ult), 0);
	dw_be(self);
	return ult_eventual_timedwait(&tx.promised, 10 * NSEC_PER_SEC, &value) == 0 ? value : -DER_TIMEDOUT;
}

MAY_YIELD static void
decider_ult(void *arg)
{
	struct dw_tgt  *tgt = dw_self();
	struct dtx_lead lead;
	int             rc;

	tgt->child.spc_ref++;
	rc = dtx_lead_begin(&lead, &tgt->hdls[0], &tx.decider.id, tx.decider.oid, NULL, false);
	if (rc != 0) {
		tx.rc = rc;
		ds_pool_child_put(&tgt->child);
		return;
	}
	lead.decides = true;
	tx.decider.epoch = lead.att.epoch;
	rc = ask_part(lead.att.epoch);
	if (rc == 0) { /* with the promise, and not before: from here on it may be committed without this target */
		dtx_lead_send(&lead, &dw_request_ops, &tx.decider);
		rc = dw_store(tgt, &tx.decider, VOS_DTX_PREPARED);
	}
	tx.rc = dtx_lead_end(&lead, rc, tx.decider.csum);
	tx.ended = true;
	if (!daos_rc_is_transient(tx.rc)) /* else somebody may complete it */
		dtx_tell_parts(&lead, &tx.part.oid, 1, tx.rc == 0);
	ds_pool_child_put(&tgt->child);
}

/** The group that decides is led by target 0, the other by target 1. */
static void
tx_make(uint32_t nr, uint32_t csum)
{
	memset(&tx, 0, sizeof(tx));
	tx.decider = (struct dw_change){.id = dw_id(nr), .oid = dw_oid_led_by(0, 3, 0), .csum = csum, .note = &own_note};
	tx.note = (struct dtx_note){.oid = tx.decider.oid, .id = tx.decider.id};
	tx.part = (struct dw_change){
		.id = dtx_part_id(&tx.decider.id, 1), .oid = dw_oid_led_by(1, 3, 0), .dkey = 7, .csum = 1, .note = &tx.note};
}

/** A leader refuses the first part that it gets, because it does not know what was read before. This fixture does not retry. */
static void
part_leader_prepare(void)
{
	uint32_t        self = dw_self()->rank;
	struct dtx_lead lead;

	dw_be(dw_leader(tx.part.oid));
	assert_int_equal(dtx_watch(&dw_self()->child), 0);
	assert_int_equal(dtx_lead_prepare(&lead, &dw_self()->hdls[0], &tx.part.id, tx.part.oid, NULL), 0);
	dw_be(self);
	assert_int_equal(dtx_lead_prepare(&lead, &dw_self()->hdls[0], &tx.decider.id, tx.decider.oid, NULL), 0);
	ult_sleep_ns(NSEC_PER_MSEC);
}

static void
tx_start(uint32_t nr, uint32_t csum)
{
	tx_make(nr, csum);
	part_leader_prepare();
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, decider_ult, NULL, 0, &tx.ult), 0);
}

/** How many members that serve show the change. */
static uint32_t
applied_nr(const struct dw_change *change, uint32_t *ret_member_nr)
{
	uint32_t         leader = dw_leader(change->oid), nr = dw_rec(leader, &change->id).now.applied;
	struct dtx_group group;

	assert_int_equal(dtx_group_find(&dw.tgts[leader].child, change->oid.id_pub, change->oid.id_shard, &group), 0);
	for (uint32_t i = 0; i < group.nr; i++)
		nr += dw_rec(group.others[i].rank, &change->id).now.applied;
	*ret_member_nr = group.nr + 1;
	return nr;
}

/** Returns whether it was committed. */
static bool
assert_all_or_nothing(void)
{
	uint32_t decider_nr, part_nr, decider_all, part_all;

	decider_nr = applied_nr(&tx.decider, &decider_all);
	part_nr = applied_nr(&tx.part, &part_all);
	assert_true(decider_nr == 0 || decider_nr == decider_all);
	assert_true(part_nr == (decider_nr == 0 ? 0 : part_all));
	return decider_nr != 0;
}

/* ---- who dies when ---- */

/** It comes back at once, unless it is @excluded. */
static void
target_fail(uint32_t victim, bool excluded)
{
	dw_down(victim);
	if (excluded)
		dw_map_set(victim, PO_COMP_ST_DOWN);
	else
		dw_up(victim);
}

enum moment { PROMISED, DECIDED, MOMENT_NR };
static struct death {
	const char *name;
	int         victim; /**< a target, -1: nobody */
	enum moment moment;
	bool        excluded; /**< it does not come back */
	enum dtx_op lost_op;  /**< of these requests the first lost_nr are lost */
	uint32_t    lost_nr;
	uint32_t    csum;      /**< 2: the decider's members have other values than its leader */
	int         committed; /**< -1: it may be so or not */
} death;

static const struct death deaths[] = {
	{"nobody", -1, PROMISED, false, DTX_END, 0, 1, true},
	{"nobody, and the decider's word is lost", -1, PROMISED, false, DTX_END, 3, 1, true},
	{"nobody, but the decider cannot do it", -1, PROMISED, false, DTX_END, 0, 2, false},
	{"the same, and its word is lost", -1, PROMISED, false, DTX_END, 9, 2, false},
	{"the decider, with all promises", 0, PROMISED, false, DTX_END, 0, 1, -1},
	{"the decider, with all promises, for ever", 0, PROMISED, true, DTX_END, 0, 1, -1},
	{"the decider, before it tells", 0, DECIDED, false, DTX_END, 99, 1, true},
	{"the decider, before it tells, for ever", 0, DECIDED, true, DTX_END, 99, 1, true},
	{"the part's leader, when it has promised", 1, PROMISED, false, DTX_END, 0, 1, -1},
	{"the part's leader, when it has promised, for ever", 1, PROMISED, true, DTX_END, 0, 1, -1},
	{"the part's leader, before it is told", 1, DECIDED, false, DTX_END, 99, 1, true},
	{"the part's leader, before it is told, for ever", 1, DECIDED, true, DTX_END, 99, 1, true},
	{"a member of both", 2, PROMISED, false, DTX_COMMIT, 5, 1, true},
	{"a member of both, for ever", 2, DECIDED, true, DTX_COMMIT, 5, 1, true},
	{"nobody, and nobody is asked in time", -1, PROMISED, false, DTX_OUTCOME, 5, 1, true},
};

static void
run_death(void)
{
	int value;

	dw_trouble(death.lost_op, death.lost_nr, DW_LOST);
	tx_start(1, death.csum);
	while (!ult_eventual_is_set(&tx.promised))
		ult_sleep_ns(NSEC_PER_USEC);
	while (death.moment == DECIDED && !tx.ended)
		ult_sleep_ns(NSEC_PER_USEC);
	if (death.victim >= 0)
		target_fail((uint32_t)death.victim, death.excluded);
	ult_join(tx.ult);
	ult_join(tx.part_ult);
	assert_int_equal(ult_eventual_timedwait(&tx.promised, 0, &value), 0);
	assert_int_equal(value, 0);
	dw.fate = NULL;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	if (death.committed >= 0)
		assert_int_equal(assert_all_or_nothing(), death.committed);
	else
		(void)assert_all_or_nothing();
}

static void
test_all_or_nothing(void **state)
{
	for (uint32_t i = 0; i < ARRAY_NR(deaths); i++) {
		death = deaths[i];
		print_message("dies: %s\n", death.name);
		dw_run(5, run_death);
	}
}

/* ---- the same at every moment ---- */

#define STEP_NS (7 * NSEC_PER_USEC)
#define STEPS   60u /* the transaction takes about 200 us, and its news 4 ms */

static struct {
	uint32_t step, victim;
	bool     excluded;
} strike;

static void
run_moment(void)
{
	bool committed;

	tx_start(1, 1);
	ult_sleep_ns(strike.step * STEP_NS + (strike.step > STEPS / 2 ? 4 * NSEC_PER_MSEC : 0));
	target_fail(strike.victim, strike.excluded);
	ult_join(tx.ult);
	if (tx.part_ult != NULL)
		ult_join(tx.part_ult);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	committed = assert_all_or_nothing();
	if (strike.victim != 0) /* who asked has an answer */
		assert_int_equal(committed, tx.rc == 0);
}

static void
test_every_moment(void **state)
{
	for (uint32_t i = 0; i < STEPS * 4 * 2; i++) {
		strike.step = i / 8;
		strike.victim = i / 2 % 4;
		strike.excluded = i % 2 != 0;
		dw_run(5, run_moment);
	}
}

static void
run_only_read(void)
{
	tx_start(1, 1);
	tx.part.dkey = DW_NO_OPS;
	while (!tx.ended)
		ult_sleep_ns(NSEC_PER_USEC);
	target_fail(strike.victim, strike.excluded);
	ult_join(tx.ult);
	ult_join(tx.part_ult);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(tx.rc, 0);
	for (uint32_t i = 0; i < 5; i++)
		if (!strike.excluded || i != strike.victim)
			assert_int_not_equal(dw_rec(i, &tx.part.id).now.state, VOS_DTX_PREPARED);
}

/** Its record does not say of which group it is. */
static void
test_part_that_only_reads(void **state)
{
	for (uint32_t i = 0; i < 4 * 2; i++) {
		strike.victim = i / 2;
		strike.excluded = i % 2 != 0;
		dw_run(5, run_only_read);
	}
}

/** All members of its group but the leader have it prepared. */
static void
put_beside_leader(const struct dw_change *change)
{
	struct dtx_group group;

	assert_int_equal(dtx_group_find(&dw.tgts[dw_leader(change->oid)].child, change->oid.id_pub, change->oid.id_shard, &group),
			 0);
	for (uint32_t i = 0; i < group.nr; i++)
		dw_put(group.others[i].rank, change, VOS_DTX_PREPARED);
}

/** Who leads the decider's group never got what its members have. It tells a part so, and is lost: they must not commit it. */
static void
run_no_stays_no(void)
{
	tx_make(1, 1);
	tx.decider.epoch = tx.part.epoch = 50;
	put_beside_leader(&tx.decider);
	put_beside_leader(&tx.part);
	dw_put(1, &tx.part, VOS_DTX_PREPARED);
	dw_trouble(DTX_DROP, strike.step, DW_LOST);
	dw_be(1);
	assert_int_equal(dtx_settle(dw_self()->child.spc_dtx), 0);
	assert_int_equal(dw_rec(1, &tx.part.id).now.state, strike.step == 0 ? VOS_DTX_UNKNOWN : VOS_DTX_PREPARED);
	target_fail(0, true);
	for (uint32_t i = 1; i < dw.tgt_nr; i++) {
		dw_be(i);
		dtx_stored(&dw_self()->child);
	}
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(assert_all_or_nothing(), strike.step != 0);
}

static void
test_no_stays_no(void **state)
{
	for (strike.step = 0; strike.step <= 1; strike.step++) /* requests that are lost */
		for (uint32_t tgt_nr = 3; tgt_nr <= 5; tgt_nr++)
			dw_run(tgt_nr, run_no_stays_no);
}

/** A part that a leader before left behind has no end while its decider is silent. Who is filled would not get it. */
static void
run_fill_waits_for_a_part(void)
{
	struct dw_tgt    *filled = &dw.tgts[2];
	struct dtx_member from = {.rank = 1};

	dw_map_set(2, PO_COMP_ST_DOWN);
	dw_be(2);
	assert_int_equal(dtx_target_return(&filled->child, 0), 0);
	dw_map_set(2, PO_COMP_ST_UP);
	filled->child.spc_dtx->fill_epoch = 100;
	tx_make(1, 1);
	tx.decider.epoch = tx.part.epoch = 50;
	for (uint32_t i = 0; i < 2; i++) {
		dw_put(i, &tx.decider, VOS_DTX_COMMITTED);
		dw_put(i, &tx.part, VOS_DTX_PREPARED);
	}
	dw_trouble(DTX_OUTCOME, 1, DW_BROKEN);
	assert_int_equal(dtx_ids_copy(&filled->child, &from, &filled->conts[0], filled->conts[0].uuid), -DER_AGAIN);
	assert_int_equal(dtx_ids_copy(&filled->child, &from, &filled->conts[0], filled->conts[0].uuid), 0);
	assert_true(dw_rec(1, &tx.part.id).now.applied);
	ult_sleep_ns(NSEC_PER_SEC);
}

static void
test_fill_waits_for_a_part(void **state)
{
	dw_run(3, run_fill_waits_for_a_part);
}

static bool
is_settled(const struct dtx_id *id)
{
	return true;
}

/** The part's leader is heard by the decider only, and not at first. */
static enum dw_fate
leader_is_not_heard(const struct dw_msg *msg)
{
	if (msg->op == DTX_END && dw.op_nr[DTX_END] == 1)
		return DW_NO_REPLY;
	return msg->op == DTX_ASK || (msg->op == DTX_COMMIT && msg->from == 1) ? DW_LOST : DW_ARRIVES;
}

/** A part's leader commits, and may start again, before its members hear of it. It is lost when the decider has forgotten all. */
static void
run_told_again(void)
{
	dtx_set_settled_fn(dw.tgts[0].eng, is_settled);
	tx_start(1, 1);
	dw.fate = leader_is_not_heard;
	ult_join(tx.ult);
	ult_join(tx.part_ult);
	if (strike.step == 1) {
		dw_store_flush(&dw.tgts[1]);
		target_fail(1, false);
	}
	ult_sleep_ns(30 * NSEC_PER_SEC);
	dtx_forget_some(&dw.tgts[0].child);
	assert_int_equal(dw_rec(0, &tx.decider.id).now.state, VOS_DTX_UNKNOWN);
	assert_true(dw_rec(1, &tx.part.id).kept.applied);
	target_fail(1, true);
	dw.fate = NULL;
	ult_sleep_ns(30 * NSEC_PER_SEC);
	assert_true(assert_all_or_nothing());
}

static void
test_told_again(void **state)
{
	for (uint32_t tgt_nr = 3; tgt_nr <= 5; tgt_nr++)
		for (uint32_t i = 0; i <= 1; i++) {
			strike.step = 1 - i;
			dw_run(tgt_nr, run_told_again);
		}
}

/** It may be the only one that has the part, and ask when it is back. */
static void
run_id_stays_for_who_left_unconfirmed(void)
{
	dtx_set_settled_fn(dw.tgts[0].eng, is_settled);
	tx_start(1, 1);
	dw_trouble(DTX_COMMIT, 99, DW_LOST);
	ult_join(tx.ult);
	ult_join(tx.part_ult);
	ult_sleep_ns(NSEC_PER_SEC);
	target_fail(1, true);
	dw.fate = NULL;
	ult_sleep_ns(30 * NSEC_PER_SEC);
	dtx_forget_some(&dw.tgts[0].child);
	assert_int_equal(dw_rec(0, &tx.decider.id).now.state, VOS_DTX_COMMITTED);
}

static void
test_id_stays_for_who_left_unconfirmed(void **state)
{
	dw_run(3, run_id_stays_for_who_left_unconfirmed);
}

/* ---- what is there of an earlier attempt when a part arrives ---- */

static struct earlier {
	enum vos_dtx_state state;
	int                later; /**< its epoch is later than the part's: 1, the same: 0, earlier: -1 */
	int                rc;
} earlier;

static const struct earlier earliers[] = {
	{VOS_DTX_UNKNOWN, 0, 0},
	{VOS_DTX_COMMITTED, 0, -DER_ALREADY},
	{VOS_DTX_COMMITTED, 1, -DER_CANCELED},
	{VOS_DTX_COMMITTED, -1, -DER_CANCELED},
	{VOS_DTX_PREPARED, 1, -DER_CANCELED},
	{VOS_DTX_PREPARED, 0, -DER_TX_BUSY}, /* a leader before took it */
	{VOS_DTX_PREPARED, -1, 0},           /* it is dropped */
};

static void
run_earlier(void)
{
	daos_unit_oid_t  decider = dw_oid_led_by(1, 3, 0);
	struct dtx_note  note = {.oid = decider, .id = dw_id(1)};
	struct dw_change before = {.id = dw_id(2), .oid = dw_oid_led_by(0, 3, 0), .dkey = 7, .note = &note};
	struct dtx_lead  lead;
	daos_key_t       dkey = {.iov_buf = &before.dkey, .iov_len = sizeof(before.dkey)};
	daos_epoch_t     epoch;
	int              rc;

	assert_int_equal(dtx_watch(&dw_self()->child), 0);
	assert_int_equal(dtx_settle(dw_self()->child.spc_dtx), 0);
	epoch = hlc_get(dss_hlc(dw_self()->eng)) + 1000;
	before.epoch = epoch + (daos_epoch_t)(int64_t)earlier.later;
	if (earlier.state != VOS_DTX_UNKNOWN)
		dw_put(0, &before, earlier.state);
	rc = dtx_part_begin(&lead, &dw_self()->hdls[0], &before.id, before.oid, &dkey, epoch);
	assert_int_equal(rc, earlier.rc);
	if (rc == 0) {
		assert_int_equal(dw_rec(0, &before.id).now.state, VOS_DTX_UNKNOWN);
		assert_int_equal(dtx_part_promise(&lead, -DER_NOSPACE), -DER_NOSPACE);
	}
	dtx_stored(&dw_self()->child); /* the decider's group does not know of it, so it goes */
}

static void
test_earlier_attempts(void **state)
{
	for (uint32_t i = 0; i < ARRAY_NR(earliers); i++) {
		earlier = earliers[i];
		dw_run(3, run_earlier);
	}
}

/** The same while it is being carried out: the decider gave the earlier one up. */
static void
run_attempts_meet(void)
{
	struct dw_tgt  *tgt = dw_self();
	struct dtx_id   id = dw_id(2);
	daos_unit_oid_t oid = dw_oid_led_by(0, 1, 0);
	struct dtx_lead first, next;
	daos_epoch_t    epoch;

	assert_int_equal(dtx_watch(&tgt->child), 0);
	assert_int_equal(dtx_settle(tgt->child.spc_dtx), 0);
	epoch = hlc_get(dss_hlc(tgt->eng)) + 1000;
	assert_int_equal(dtx_part_begin(&first, &tgt->hdls[0], &id, oid, NULL, epoch), 0);
	assert_int_equal(dtx_part_begin(&next, &tgt->hdls[0], &id, oid, NULL, epoch), -DER_INPROGRESS);
	assert_int_equal(dtx_part_begin(&next, &tgt->hdls[0], &id, oid, NULL, epoch - 1), -DER_CANCELED);
	assert_int_equal(dtx_part_promise(&first, 0), 0);
	assert_int_equal(dtx_part_begin(&next, &tgt->hdls[0], &id, oid, NULL, epoch), -DER_ALREADY);
	assert_int_equal(first.outcome, DTX_REF_PREPARED);
	assert_int_equal(dtx_part_begin(&next, &tgt->hdls[0], &id, oid, NULL, epoch + 1), -DER_INPROGRESS);
	assert_int_equal(first.outcome, DTX_REF_UNKNOWN);
	dtx_part_end(&first, &own_note);
	assert_int_equal(dtx_part_begin(&next, &tgt->hdls[0], &id, oid, NULL, epoch + 1), 0);
	assert_int_equal(dtx_part_promise(&next, -DER_NOSPACE), -DER_NOSPACE);
}

static void
test_attempts_meet(void **state)
{
	dw_run(1, run_attempts_meet);
}

/** Offers the part to its leader, which is the present target. @judged_rc: what the leader finds before it asks the members. */
MAY_YIELD static int
part_offer(int judged_rc)
{
	struct dtx_lead lead;
	int             rc = judged_rc;

	assert_int_equal(dtx_part_begin(&lead, &dw_self()->hdls[0], &tx.part.id, tx.part.oid, NULL, tx.part.epoch), 0);
	if (rc == 0) {
		dtx_lead_send(&lead, &dw_request_ops, &tx.part);
		rc = dw_store(dw_self(), &tx.part, VOS_DTX_PREPARED);
	}
	rc = dtx_part_promise(&lead, rc);
	if (rc == 0) {
		dtx_part_decide(&lead, DTX_REF_UNKNOWN);
		dtx_part_end(&lead, &tx.note);
	}
	return rc;
}

/** The decider repeats its request, with the same epoch, after a transient error or a lost reply. */
static void
run_part_is_offered_again(void)
{
	tx_make(1, 1);
	part_leader_prepare();
	dw_be(dw_leader(tx.part.oid));
	tx.part.epoch = hlc_get(dss_hlc(dw_self()->eng)) + 1000;
	assert_int_equal(part_offer(-DER_INPROGRESS), -DER_INPROGRESS);
	assert_int_equal(part_offer(0), 0);

	tx.part.epoch++;
	assert_int_equal(part_offer(-DER_NOSPACE), -DER_NOSPACE);
	assert_int_equal(part_offer(0), -DER_TX_BUSY);
	assert_int_equal(dw_rec(dw_self()->rank, &tx.part.id).now.state, VOS_DTX_UNKNOWN);
	tx.part.epoch++;
	assert_int_equal(part_offer(0), 0);
	ult_sleep_ns(30 * NSEC_PER_SEC);
}

static void
test_part_is_offered_again(void **state)
{
	dw_run(3, run_part_is_offered_again);
}

/* ---- reads ---- */

/** A read is not passed by changes: what would be below it is refused, what is under way is waited for. */
static void
run_reads(void)
{
	struct dw_tgt    *tgt = dw_self();
	daos_unit_oid_t   oid = dw_oid_led_by(0, 3, 0);
	uint64_t          dkey_no = 7;
	daos_key_t        dkey = {.iov_buf = &dkey_no, .iov_len = sizeof(dkey_no)};
	struct dw_started s;
	struct dtx_lead   lead;
	struct dtx_id     id = dw_id(9);
	daos_epoch_t      epoch = 0, old;

	assert_int_equal(dtx_settle(tgt->child.spc_dtx), 0); /* what was before counts as read */
	assert_int_equal(dtx_read_begin(&tgt->child, tgt->hdls[0].sch_cont_uuid, oid, &dkey, &epoch), 0);
	assert_true(epoch != 0);
	assert_int_equal(dtx_part_begin(&lead, &tgt->hdls[0], &id, oid, &dkey, epoch), -DER_TX_BUSY);
	old = epoch;
	dw_trouble(DW_STORE, 1, DW_LOST);
	dw_start(&s, (struct dw_change){.id = dw_id(1), .oid = oid, .dkey = dkey_no, .csum = 1});
	ult_sleep_ns(NSEC_PER_MSEC);
	assert_int_equal(dtx_read_check(&tgt->child, oid, &dkey, old), 0);
	epoch = 0;
	assert_int_equal(dtx_read_begin(&tgt->child, tgt->hdls[0].sch_cont_uuid, oid, &dkey, &epoch), 0);
	assert_true(s.ended_ns != 0 && epoch > s.change.epoch);
	ult_join(s.ult);
	assert_int_equal(dtx_read_check(&tgt->child, oid, &dkey, old), -DER_TX_RESTART);
	assert_int_equal(dtx_read_begin(&tgt->child, tgt->hdls[0].sch_cont_uuid, oid, &dkey, &old), -DER_TX_RESTART);
	assert_int_equal(dtx_read_check(&tgt->child, oid, &dkey, epoch), 0);
	assert_int_equal(dtx_read_check(&tgt->child, oid, NULL, old), -DER_TX_RESTART); /* some dkey of the object */
}

static void
test_reads(void **state)
{
	dw_run(3, run_reads);
}

/** A read ahead of what the other members have heard needs their answer: whoever leads next must begin later. */
static void
run_read_ahead(void)
{
	struct dw_tgt  *tgt = dw_self();
	daos_unit_oid_t oid = dw_oid_led_by(0, 2, 0);
	daos_epoch_t    epoch = 0;

	assert_int_equal(dtx_rewind_check(&tgt->child, NULL), 0);
	dw_down(1);
	dw_down(2);
	assert_int_equal(dtx_read_begin(&tgt->child, tgt->hdls[0].sch_cont_uuid, oid, NULL, &epoch), -DER_AGAIN);
	dw_up(1);
	dw_up(2);
	epoch = 0;
	assert_int_equal(dtx_read_begin(&tgt->child, tgt->hdls[0].sch_cont_uuid, oid, NULL, &epoch), 0);
	assert_true(tgt->vos.reserved >= epoch); /* it is above that also after a restart */
	assert_int_equal(dw.op_nr[DTX_PING], 2);
	epoch = 0;
	assert_int_equal(dtx_read_begin(&tgt->child, tgt->hdls[0].sch_cont_uuid, oid, NULL, &epoch), 0);
	assert_int_equal(dw.op_nr[DTX_PING], 2); /* heard a moment ago */
	epoch += hlc_span_from_ns(3600 * NSEC_PER_SEC);
	assert_int_equal(dtx_read_begin(&tgt->child, tgt->hdls[0].sch_cont_uuid, oid, NULL, &epoch), -DER_TX_RESTART);
}

static void
test_read_ahead(void **state)
{
	dw_run(3, run_read_ahead);
}

/** Writes @oid at its present leader, and returns the epoch. */
static daos_epoch_t
write_at_leader(daos_unit_oid_t oid)
{
	static uint32_t  nr;
	struct dw_change change = {.id = dw_id(++nr), .oid = oid, .csum = 1};

	dw_be(dw_leader(oid));
	assert_int_equal(dw_change(&change), 0);
	return change.epoch;
}

/** The leader reads as far ahead as it may without telling the other members. */
static daos_epoch_t
read_ahead_at_leader(daos_unit_oid_t oid)
{
	daos_epoch_t epoch = write_at_leader(oid) + hlc_span_from_ns(70 * NSEC_PER_MSEC);
	uint32_t     ping_nr = dw.op_nr[DTX_PING];

	dw_trouble(DTX_COMMIT, 2, DW_LOST); /* Such a message would carry its clock. */
	assert_int_equal(dtx_read_begin(&dw_self()->child, dw_self()->hdls[0].sch_cont_uuid, oid, NULL, &epoch), 0);
	assert_int_equal(dw.op_nr[DTX_PING], ping_nr);
	return epoch;
}

static void
run_new_leader_passes_reads(void)
{
	daos_unit_oid_t oid = dw_oid_led_by(0, 3, 0);
	daos_epoch_t    read;

	dw_warm_up();
	read = read_ahead_at_leader(oid);
	dw_down(0);
	dw.tgts[0].ended = dw.tgts[0].life;
	dw_map_set(0, PO_COMP_ST_DOWN);
	assert_true(write_at_leader(oid) > read);

	ult_sleep_ns(10 * NSEC_PER_SEC);
	dw_up(0);
	read = read_ahead_at_leader(oid);
	dw_map_set(0, PO_COMP_ST_UPIN); /* The earlier leader stays a member. */
	assert_true(write_at_leader(oid) > read);
}

static void
test_new_leader_passes_reads(void **state)
{
	dw_run(3, run_new_leader_passes_reads);
}

static uint64_t
lead_ms_of(daos_epoch_t epoch)
{
	return (MAX_OF(hlc_to_unix_ns(epoch), jumptime_wall_ns()) - jumptime_wall_ns()) / NSEC_PER_MSEC;
}

static void
run_maps_do_not_push_epochs(void)
{
	daos_unit_oid_t oid = dw_oid_led_by(0, 3, 0);

	for (uint32_t i = 0; i < dw.tgt_nr; i++) {
		dw_be(i);
		dw_tell(i);
	}
	for (uint32_t i = 0; i < 10; i++) { /* A dead rank is excluded after some seconds. */
		assert_int_equal(lead_ms_of(write_at_leader(oid)), 0);
		ult_sleep_ns(3 * NSEC_PER_SEC);
		dw_map_set(0, PO_COMP_ST_DOWN);
		assert_int_equal(lead_ms_of(write_at_leader(oid)), 0);
		dw_map_set(0, PO_COMP_ST_UPIN);
	}
	for (uint32_t i = 0; i < 40; i++) { /* An administrator excludes a leader that is in use. */
		assert_in_range(lead_ms_of(write_at_leader(oid)), 0, 1000);
		dw_map_set(0, i % 2 == 0 ? PO_COMP_ST_DOWN : PO_COMP_ST_UPIN);
	}
}

static void
test_maps_do_not_push_epochs(void **state)
{
	dw_run(3, run_maps_do_not_push_epochs);
}

/* ---- marks: never too early, seldom too late ---- */

#define OIDS  5u
#define DKEYS 8u /* 0: all of the object */

struct exact {
	daos_epoch_t changed[OIDS][DKEYS], read[OIDS][DKEYS];
};

static daos_epoch_t
exact_of(daos_epoch_t (*table)[DKEYS], uint32_t oid, uint32_t dkey)
{
	daos_epoch_t last = table[oid][0];

	for (uint32_t i = 0; i < DKEYS; i++)
		if (dkey == 0 || dkey == i)
			last = MAX_OF(last, table[oid][i]);
	return last;
}

/** As dtx_lead_prepare() makes them: odd, or 0. */
static uint64_t
hash_of(uint32_t dkey)
{
	return dkey == 0 ? 0 : dkey * 0x9e3779b97f4a7c15ull | 1;
}

static void
run_marks(void)
{
	struct dtx_tgt *tgt = dw_self()->child.spc_dtx;
	struct exact    exact = {0};
	daos_epoch_t    floor, epoch;
	uint32_t        same_nr = 0;

	assert_false(dtx_is_watching(&dw_self()->child));
	assert_int_equal(dtx_watch(&dw_self()->child), 0);
	floor = dtx_changed_at(tgt, &(daos_unit_oid_t){0}, 0);
	for (uint32_t i = 0; i < 4000; i++) {
		uint32_t           o = dw_rand(OIDS), d = dw_rand(DKEYS);
		struct dtx_attempt att = {.oid = dw_oid(2, o), .dkey_hash = hash_of(d), .epoch = floor + dw_rand(1000000)};

		if (dw_rand(2) == 0) {
			dtx_mark_changed(tgt, &att);
			exact.changed[o][d] = MAX_OF(exact.changed[o][d], att.epoch);
		} else {
			dtx_mark_read(tgt, &att.oid, att.dkey_hash, att.epoch);
			exact.read[o][d] = MAX_OF(exact.read[o][d], att.epoch);
		}
		o = dw_rand(OIDS);
		d = dw_rand(DKEYS);
		att.oid = dw_oid(2, o);
		epoch = MAX_OF(floor, exact_of(exact.changed, o, d));
		assert_true(dtx_changed_at(tgt, &att.oid, hash_of(d)) >= epoch);
		same_nr += dtx_changed_at(tgt, &att.oid, hash_of(d)) == epoch;
		assert_true(dtx_read_at(tgt, &att.oid, hash_of(d)) >= MAX_OF(floor, exact_of(exact.read, o, d)));
	}
	assert_true(same_nr > 3900);
	dtx_copied_at(&dw_self()->child, floor + 2000000);
	assert_true(dtx_changed_at(tgt, &(daos_unit_oid_t){0}, 1) == floor + 2000000);
	dtx_copied_at(&dw_self()->child, floor);
	assert_true(dtx_read_at(tgt, &(daos_unit_oid_t){0}, 1) == floor + 2000000);
}

static void
test_marks(void **state)
{
	dw_run(1, run_marks);
}

static int
compare_ids(const void *a, const void *b)
{
	return dtx_id_cmp(a, b);
}

/** Parts of one transaction, and of the next, have names of their own, which say that others need them. */
static void
test_names_of_parts(void **state)
{
	enum { PARTS = 5000 };
	struct dtx_id *ids = calloc(2 * PARTS, sizeof(*ids));

	assert_non_null(ids);
	for (uint32_t i = 0; i < PARTS; i++) {
		struct dtx_id first = dw_id(1), next = dw_id(2);

		ids[2 * i] = i == 0 ? first : dtx_part_id(&first, i);
		ids[2 * i + 1] = i == 0 ? next : dtx_part_id(&next, i);
		assert_true(dtx_id_is_joint(&ids[2 * i]));
	}
	qsort(ids, 2 * PARTS, sizeof(*ids), compare_ids);
	for (uint32_t i = 1; i < 2 * PARTS; i++)
		assert_true(dtx_id_cmp(&ids[i - 1], &ids[i]) < 0);
	free(ids);
}

/** It is acknowledged, and its part is only promised. */
static void
tx_commit_untold(void)
{
	for (uint32_t i = dw.tgt_nr; i-- > 0;) {
		dw_be(i);
		assert_int_equal(dtx_settle(dw_self()->child.spc_dtx), 0);
		assert_int_equal(dtx_watch(&dw_self()->child), 0);
	}
	ult_sleep_ns(10 * NSEC_PER_SEC);
	dw_trouble(DTX_END, 1, DW_LOST);
	tx_start(1, 1);
	ult_join(tx.ult);
	assert_int_equal(tx.rc, 0);
}

/** The client may have its answer though the part has not ended; and a member that comes to lead has noted no changes. */
static void
run_no_read_passes_under_what_is_acknowledged(void)
{
	daos_key_t   dkey = {.iov_buf = &tx.part.dkey, .iov_len = sizeof(tx.part.dkey)};
	daos_epoch_t epoch;

	tx_commit_untold();
	if (strike.step == 1)
		target_fail(1, true);
	dw_be(dw_leader(tx.part.oid));
	epoch = tx.part.epoch - 1;
	assert_int_equal(dtx_read_begin(&dw_self()->child, dw_self()->conts[0].uuid, tx.part.oid, &dkey, &epoch), -DER_TX_RESTART);
	ult_join(tx.part_ult);
	ult_sleep_ns(30 * NSEC_PER_SEC);
}

static void
test_no_read_passes_under_what_is_acknowledged(void **state)
{
	for (strike.step = 0; strike.step <= 1; strike.step++)
		dw_run(3, run_no_read_passes_under_what_is_acknowledged);
}

/** Nobody has its answer. Else a reader would never get past writers that overlap. */
static void
run_a_read_passes_under_a_plain_change(void)
{
	struct dw_tgt    *tgt = dw_self();
	daos_unit_oid_t   oid = dw_oid_led_by(0, 3, 0);
	struct dw_started s;
	daos_epoch_t      epoch = 0;

	assert_int_equal(dtx_read_begin(&tgt->child, tgt->conts[0].uuid, oid, NULL, &epoch), 0);
	dw_trouble(DW_STORE, 1, DW_LOST);
	dw_start(&s, (struct dw_change){.id = dw_id(1), .oid = oid, .dkey = 7, .csum = 1});
	ult_sleep_ns(NSEC_PER_MSEC);
	assert_true(s.change.epoch > epoch);
	assert_int_equal(dtx_read_begin(&tgt->child, tgt->conts[0].uuid, oid, NULL, &epoch), 0);
	ult_join(s.ult);
	ult_sleep_ns(NSEC_PER_SEC);
}

static void
test_a_read_passes_under_a_plain_change(void **state)
{
	dw_run(3, run_a_read_passes_under_a_plain_change);
}

/** A member comes back while a part is promised, and has merged versions past it. Its copy waits for the part's end. */
static void
run_a_part_is_too_old_for_who_is_filled(void)
{
	struct dw_tgt    *filled = &dw.tgts[2];
	struct dtx_member from = {.rank = 1};

	dw_map_set(2, PO_COMP_ST_DOWN);
	tx_commit_untold();
	dw_be(2);
	assert_int_equal(dtx_target_return(&filled->child, 0), 0);
	filled->conts[0].merged = filled->child.spc_dtx->fill_epoch = tx.part.epoch + 1;
	dw_map_set(2, PO_COMP_ST_UP);
	assert_int_equal(dtx_ids_copy(&filled->child, &from, &filled->conts[0], filled->conts[0].uuid), 0);
	assert_true(dw_rec(1, &tx.part.id).now.applied); /* where the copy finds it */
	ult_join(tx.part_ult);
	ult_sleep_ns(30 * NSEC_PER_SEC);
	assert_true(assert_all_or_nothing());
}

static void
test_a_part_is_too_old_for_who_is_filled(void **state)
{
	dw_run(3, run_a_part_is_too_old_for_who_is_filled);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_or_nothing),
		cmocka_unit_test(test_every_moment),
		cmocka_unit_test(test_part_that_only_reads),
		cmocka_unit_test(test_no_stays_no),
		cmocka_unit_test(test_fill_waits_for_a_part),
		cmocka_unit_test(test_told_again),
		cmocka_unit_test(test_id_stays_for_who_left_unconfirmed),
		cmocka_unit_test(test_earlier_attempts),
		cmocka_unit_test(test_attempts_meet),
		cmocka_unit_test(test_part_is_offered_again),
		cmocka_unit_test(test_reads),
		cmocka_unit_test(test_read_ahead),
		cmocka_unit_test(test_new_leader_passes_reads),
		cmocka_unit_test(test_maps_do_not_push_epochs),
		cmocka_unit_test(test_marks),
		cmocka_unit_test(test_names_of_parts),
		cmocka_unit_test(test_no_read_passes_under_what_is_acknowledged),
		cmocka_unit_test(test_a_read_passes_under_a_plain_change),
		cmocka_unit_test(test_a_part_is_too_old_for_who_is_filled),
	};

	return cmocka_run_group_tests_name("dtx/parts", tests, NULL, NULL);
}
