/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The life of a container as a list of requests. The database fails at each of its calls in turn, and whoever asked asks again, of
 * the next leader if need be: what comes out is the same as if nothing had failed.
 */
#include "svc_world.h"

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "platform/platform.h"

#define HDL   sw_uuid(1)
#define OTHER sw_uuid(2)
#define CONT  sw_uuid(10)
#define COPEN sw_uuid(11)

/** A request about the open container begins so. */
#define OF_CONT .hdl = HDL, .cont = CONT, .cont_hdl = COPEN

/* ---- the requests; each returns its output ---- */

MAY_YIELD static void *
ask_connect(void)
{
	struct pool_connect_in in = {.hdl = HDL, .flags = DAOS_PC_RW};

	d_iov_set(&in.cred, SW_CRED, strlen(SW_CRED));
	return SW_POOL(CONNECT, in);
}

static struct pool_attrs
one_attr(const char *name, const char *value)
{
	struct pool_attr attr = {.name = sw_keep(name, strlen(name))};

	d_iov_set(&attr.value, (void *)value, strlen(value));
	return (struct pool_attrs){.nr = 1, .v = sw_keep(&attr, sizeof(attr))};
}

MAY_YIELD static void *
ask_pool_attr(void)
{
	struct pool_attr_op_in in = {.hdl = HDL, .attrs = one_attr("colour", "red")};

	return SW_POOL(ATTR_SET, in);
}

MAY_YIELD static void *
ask_create(void)
{
	struct daos_prop_entry label = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = "box"};
	daos_prop_t            prop = {.dpp_nr = 1, .dpp_entries = &label};
	struct cont_create_in  in = {.hdl = HDL, .cont = CONT, .props = sw_props(&prop)};

	return SW_CONT(CREATE, in);
}

MAY_YIELD static void *
ask_open(void)
{
	struct cont_open_in in = {.hdl = HDL, .label = "box", .cont_hdl = COPEN, .flags = DAOS_COO_RW};

	return SW_CONT(OPEN, in);
}

MAY_YIELD static void *
ask_cont_attr(void)
{
	struct cont_attr_op_in in = {OF_CONT, .attrs = one_attr("size", "small")};

	return SW_CONT(ATTR_SET, in);
}

MAY_YIELD static void *
ask_oids(void)
{
	struct cont_alloc_oids_in in = {OF_CONT, .num = 10};

	return SW_CONT(ALLOC_OIDS, in);
}

MAY_YIELD static void *
ask_snapshot(void)
{
	struct cont_snap_op_in in = {OF_CONT, .lo = 77, .name = "monday"};

	return SW_CONT(SNAP_CREATE, in);
}

MAY_YIELD static void *
ask_snapshots_gone(void)
{
	struct cont_snap_op_in in = {OF_CONT, .lo = 0, .hi = UINT64_MAX};

	return SW_CONT(SNAP_DESTROY, in);
}

MAY_YIELD static void *
ask_relabel(void)
{
	struct daos_prop_entry  label = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = "crate"};
	daos_prop_t             prop = {.dpp_nr = 1, .dpp_entries = &label};
	struct cont_prop_set_in in = {OF_CONT, .props = sw_props(&prop)};

	return SW_CONT(PROP_SET, in);
}

MAY_YIELD static void *
ask_close(void)
{
	struct cont_close_in in = {OF_CONT};

	return SW_CONT(CLOSE, in);
}

MAY_YIELD static void *
ask_destroy(void)
{
	struct cont_destroy_in in = {.hdl = HDL, .label = "crate"};

	return SW_CONT(DESTROY, in);
}

MAY_YIELD static void *
ask_exclude(void)
{
	d_rank_t                  rank = 2;
	d_rank_list_t             ranks = {.rl_ranks = sw_keep(&rank, sizeof(rank)), .rl_nr = 1};
	struct pool_map_change_in in = {.change = POOL_MAP_EXCLUDE, .ranks = sw_keep(&ranks, sizeof(ranks))};

	sw.from = 0;
	return SW_POOL(MAP_CHANGE, in);
}

MAY_YIELD static void *
ask_evict(void)
{
	struct pool_evict_in in = {0};

	sw.from = 0;
	return SW_POOL(EVICT, in);
}

static const struct step {
	const char *name;
	void *(*ask)(void);
	bool at_once; /**< one transaction: a failure leaves nothing */
} steps[] = {
	{"connect", ask_connect, true},
	{"set an attribute of the pool", ask_pool_attr, true},
	{"create a container", ask_create, true},
	{"open it", ask_open, true},
	{"set an attribute", ask_cont_attr, true},
	{"take object numbers", ask_oids, true},
	{"take more of them", ask_oids, true},
	{"take a snapshot", ask_snapshot, false},
	{"give it another label", ask_relabel, true},
	{"remove the snapshot", ask_snapshots_gone, true},
	{"close it", ask_close, true},
	{"exclude a rank", ask_exclude, true},
	{"destroy it", ask_destroy, false},
	{"evict", ask_evict, true},
};

static uint32_t rows_after[ARRAY_NR(steps)]; /* without failures */

/** What a request must answer, however often it was sent. */
static void
check_answer(uint32_t step, const void *out)
{
	if (steps[step].ask == ask_oids)
		assert_int_equal(((const struct cont_alloc_oids_out *)out)->oid, step % 2 == 1 ? 0 : 10);
	if (steps[step].ask == ask_evict)
		assert_int_equal(((const struct pool_evict_out *)out)->count, 1);
	if (steps[step].ask == ask_exclude)
		assert_true(((const struct pool_map_change_out *)out)->map_version >=
			    2); /* the service may have moved data since */
}

MAY_YIELD static void
do_steps(uint32_t first, uint32_t end)
{
	if (first == 0) /* The service of a new pool stores a row of its own, in the background. */
		ult_sleep_ns(NSEC_PER_SEC);
	for (uint32_t i = first; i < end; i++) {
		void *out;

		sw.from = CRT_NO_RANK;
		out = steps[i].ask();
		assert_int_equal(sw_rc(out), 0);
		check_answer(i, out);
		if (rows_after[i] == 0)
			rows_after[i] = sw_row_nr();
		assert_int_equal(sw_row_nr(), rows_after[i]);
	}
}

static void
run_all(void)
{
	do_steps(0, ARRAY_NR(steps));
}

/* ---- one failure ---- */

static struct fault {
	uint32_t step, call; /**< of the database, from 1 */
	int      rc;
	bool     unknown; /**< a commit is done all the same: its answer is lost */
	bool     reached; /**< the step made so many calls */
} fault;

/** The leader is not one any more, or thinks so: the next one is asked. */
static void
run_leader_fails(void)
{
	uint32_t before;
	void    *out;

	do_steps(0, fault.step);
	sw.from = CRT_NO_RANK;
	sw.fault_rc = fault.rc;
	sw.unknown = fault.unknown;
	before = sw.calls;
	sw.fault_at = before + fault.call;
	out = steps[fault.step].ask();
	fault.reached = sw.calls >= sw.fault_at;
	sw.fault_at = 0;
	for (int i = 0; i < 3 && sw_rc(out) != 0; i++) {
		assert_true(sw_rc(out) == fault.rc || sw_rc(out) == -DER_INPROGRESS);
		sw_step_over();
		ult_sleep_ns(NSEC_PER_SEC);
		out = sw_ask_again();
	}
	assert_int_equal(sw_rc(out), 0);
	check_answer(fault.step, out);
	assert_int_equal(sw_row_nr(), rows_after[fault.step]);
	do_steps(fault.step + 1, ARRAY_NR(steps));
}

static void
each_call(void (*run)(void), int rc, bool unknown)
{
	uint32_t calls = 0;

	assert_int_equal(d_log_setmasks("FATAL"), 0);
	memset(rows_after, 0, sizeof(rows_after));
	sw_run(3, 1, run_all);
	for (uint32_t step = 0; step < ARRAY_NR(steps); step++) {
		fault = (struct fault){.step = step, .rc = rc, .unknown = unknown, .reached = true};
		while (fault.reached) {
			fault.call++;
			sw_run(3, 1, run);
		}
		calls += fault.call - 1;
	}
	assert_true(calls > 10 * ARRAY_NR(steps));
}

static void
test_leader_fails_at_each_call(void **state)
{
	each_call(run_leader_fails, -DER_NOTLEADER, false);
}

static void
test_answer_of_each_commit_is_lost(void **state)
{
	each_call(run_leader_fails, -DER_NOTLEADER, true);
}

/** The caller dies with the leader, so nobody asks again. An engine that lacks a listed snapshot would reclaim its data. */
static void
run_caller_dies_too(void)
{
	struct cont_snap_op_in         in = {OF_CONT};
	const struct cont_snap_op_out *out;

	do_steps(0, fault.step);
	sw.fault_rc = fault.rc;
	sw.unknown = fault.unknown;
	sw.fault_at = sw.calls + fault.call;
	ask_snapshot();
	fault.reached = sw.calls >= sw.fault_at;
	sw.fault_at = 0;
	sw_step_over();
	out = SW_CONT(SNAP_LIST, in);
	assert_int_equal(out->rc, 0);
	assert_true(fault.reached || out->epochs.nr == 1);
	for (uint32_t i = 0; i < sw.rank_nr; i++)
		assert_true(sw.ranks[i].snap_nr >= out->epochs.nr);
}

static void
test_engines_know_each_listed_snapshot(void **state)
{
	fault = (struct fault){.rc = -DER_NOTLEADER, .unknown = true, .reached = true};
	while (steps[fault.step].ask != ask_snapshot)
		fault.step++;
	while (fault.reached) {
		fault.call++;
		sw_run(3, 1, run_caller_dies_too);
	}
}

/** The engines are being told of a snapshot. A list without it would make them drop it again, but users must not see it yet. */
static int
serve_and_look(d_rank_t rank, crt_rpc_t *rpc)
{
	const struct cont_tgt_snaps_in *told = rpc->cr_input;
	struct cont_snap_op_in          list = {OF_CONT};
	struct cont_hdl_find_in         find = {.cont = CONT, .cont_hdl = COPEN};
	const struct cont_hdl_find_out *found;

	if (rpc->cr_opc != CONT_OPC(CONT_TGT_SNAPS) || told->snaps.epochs.nr == 0)
		return 0;
	assert_int_equal(((const struct cont_snap_op_out *)SW_CONT(SNAP_LIST, list))->epochs.nr, 0);
	sw.from = rank;
	found = SW_CONT(HDL_FIND, find);
	sw.from = CRT_NO_RANK;
	assert_int_equal(sw_rc(found), 0);
	assert_int_equal(found->snaps.epochs.nr, 1);
	assert_int_equal(found->snaps.epochs.v[0], told->snaps.epochs.v[0]);
	fault.reached = true;
	return 0;
}

static void
run_snapshot_under_way(void)
{
	do_steps(0, 4);
	fault.reached = false;
	sw.serve = serve_and_look;
	assert_int_equal(sw_rc(ask_snapshot()), 0);
	assert_true(fault.reached);
}

static void
test_only_engines_see_a_snapshot_under_way(void **state)
{
	sw_run(3, 1, run_snapshot_under_way);
}

static uint32_t
listed_nr(void)
{
	struct cont_snap_op_in         in = {OF_CONT};
	const struct cont_snap_op_out *out = SW_CONT(SNAP_LIST, in);

	assert_int_equal(out->rc, 0);
	return out->epochs.nr;
}

/** A target that has closed the container, and has aggregated past a snapshot, takes it for a new one that comes too late. */
static int
serve_as_too_late(d_rank_t rank, crt_rpc_t *rpc)
{
	const struct cont_tgt_snaps_in *told = rpc->cr_input;

	if (rpc->cr_opc == CONT_OPC(CONT_TGT_SNAPS) && told->snaps.version != 0) {
		assert_int_equal(told->snaps.epochs.nr, 1);
		((struct cont_tgt_snaps_out *)rpc->cr_output)->rc = told->none_new ? 0 : -DER_AGAIN;
	}
	return 0;
}

static void
run_late_copy(void)
{
	const struct cont_snap_op_out *first, *again;

	do_steps(0, 4);
	first = ask_snapshot();
	assert_int_equal(first->rc, 0);
	sw.serve = serve_as_too_late;
	again = sw_ask_again();
	assert_int_equal(again->rc, 0);
	assert_int_equal(again->epochs.v[0], first->epochs.v[0]);
	assert_int_equal(listed_nr(), 1);
}

static void
test_late_copy_of_a_request_keeps_its_snapshot(void **state)
{
	sw_run(3, 1, run_late_copy);
}

/** The leader of an earlier release may have died before it told the engines, or after it answered the caller. */
static void
run_stored_by_earlier_release(void)
{
	struct rdb_tx *tx;

	do_steps(0, 4);
	assert_int_equal(pool_tx_begin(sw.svc, true, &tx), 0);
	assert_int_equal(pool_tx_end(sw.svc, tx, true, cont_snap_put(tx, CONT.b, 1000, 77, "monday")), 0);
	sw.serve = serve_as_too_late;
	assert_int_equal(sw_rc(ask_snapshot()), -DER_AGAIN);
	assert_int_equal(listed_nr(), 1);
	sw.serve = NULL;
	assert_int_equal(sw_rc(ask_snapshot()), 0);
	assert_int_equal(sw.ranks[2].snap_nr, 1);
}

static void
test_snapshot_of_an_earlier_release_is_told_again(void **state)
{
	sw_run(3, 1, run_stored_by_earlier_release);
}

/** The leader dies when the engines have accepted the snapshot. */
static int
serve_until_accepted(d_rank_t rank, crt_rpc_t *rpc)
{
	const struct cont_tgt_snaps_in *told = rpc->cr_input;

	if (rpc->cr_opc != CONT_OPC(CONT_TGT_SNAPS) || told->snaps.version == 0)
		return 0;
	if (told->none_new)
		return -DER_UNREACH;
	sw.ranks[rank].snap_nr = told->snaps.epochs.nr;
	sw.fault_rc = -DER_NOTLEADER;
	sw.fault_at = sw.calls + 1;
	return 0;
}

static void
run_abandoned(void)
{
	do_steps(0, 4);
	sw.serve = serve_until_accepted;
	assert_int_equal(sw_rc(ask_snapshot()), -DER_NOTLEADER);
	sw.serve = NULL;
	assert_int_equal(sw.ranks[1].snap_nr, 1);
	sw_step_over();
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(listed_nr(), 0);
	for (uint32_t i = 0; i < sw.rank_nr; i++)
		assert_int_equal(sw.ranks[i].snap_nr, 0);
	assert_int_equal(sw_row_nr(), rows_after[3]);
}

static void
test_next_leader_ends_an_abandoned_snapshot(void **state)
{
	sw_run(3, 1, run_abandoned);
}

/** What failed for good stays so, for all copies of the request, and has changed nothing. Asked anew it succeeds. */
static void
run_no_memory(void)
{
	uint32_t rows;
	void    *out;
	int      rc;

	do_steps(0, fault.step);
	rows = sw_row_nr();
	sw.from = CRT_NO_RANK;
	sw.fault_rc = fault.rc;
	sw.fault_at = sw.calls + fault.call;
	out = steps[fault.step].ask();
	fault.reached = sw.calls >= sw.fault_at;
	sw.fault_at = 0;
	rc = sw_rc(out);
	if (rc == 0)
		return;
	assert_int_equal(rc, fault.rc);
	if (!steps[fault.step].at_once)
		return;
	assert_int_equal(sw_row_nr(), rows);
	out = steps[fault.step].ask();
	assert_int_equal(sw_rc(out), 0);
	assert_int_equal(sw_row_nr(), rows_after[fault.step]);
}

static void
test_no_memory_at_each_call(void **state)
{
	each_call(run_no_memory, -DER_NOMEM, false);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_leader_fails_at_each_call),
		cmocka_unit_test(test_answer_of_each_commit_is_lost),
		cmocka_unit_test(test_no_memory_at_each_call),
		cmocka_unit_test(test_engines_know_each_listed_snapshot),
		cmocka_unit_test(test_only_engines_see_a_snapshot_under_way),
		cmocka_unit_test(test_late_copy_of_a_request_keeps_its_snapshot),
		cmocka_unit_test(test_snapshot_of_an_earlier_release_is_told_again),
		cmocka_unit_test(test_next_leader_ends_an_abandoned_snapshot),
	};

	return cmocka_run_group_tests_name("container/faults", tests, NULL, NULL);
}
