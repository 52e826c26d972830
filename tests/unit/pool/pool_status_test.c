/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the pool service reports about its data and its rebuild: the verdict, its events, and the status of containers. */
#include "svc_world.h"

#include <string.h>
#include "platform/platform.h"

#define POOL_HDL 1

static crt_uuid_t
cont_of(uint32_t rd_fac)
{
	return sw_uuid(10 + rd_fac);
}

MAY_YIELD static void
cont_create_with(uint32_t rd_fac)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac};
	struct cont_create_in  create = {.hdl = sw_uuid(POOL_HDL), .cont = cont_of(rd_fac)};
	struct cont_open_in    open = {.hdl = sw_uuid(POOL_HDL), .cont = cont_of(rd_fac), .flags = DAOS_COO_RW};

	create.props = sw_props(&(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry});
	open.cont_hdl = sw_uuid(100 + rd_fac);
	assert_int_equal(sw_rc(SW_CONT(CREATE, create)), 0);
	assert_int_equal(sw_rc(SW_CONT(OPEN, open)), 0);
}

MAY_YIELD static int
status_set_healthy(uint32_t rd_fac)
{
	struct daos_prop_entry  entry = {.dpe_type = DAOS_PROP_CO_STATUS};
	struct cont_prop_set_in in = {.hdl = sw_uuid(POOL_HDL), .cont = cont_of(rd_fac), .cont_hdl = sw_uuid(100 + rd_fac)};

	entry.dpe_val = DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, DAOS_PROP_CO_CLEAR, 0);
	in.props = sw_props(&(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry});
	return sw_rc(SW_CONT(PROP_SET, in));
}

/** @rank CRT_NO_RANK: the change names no rank. */
MAY_YIELD static void
map_change(enum pool_map_change change, d_rank_t rank)
{
	d_rank_list_t             ranks = {.rl_ranks = sw_keep(&rank, sizeof(rank)), .rl_nr = rank != CRT_NO_RANK};
	struct pool_map_change_in in = {.change = change, .ranks = sw_keep(&ranks, sizeof(ranks)), .force = true};

	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), 0);
	sw.from = CRT_NO_RANK;
}

MAY_YIELD static const struct pool_query_out *
pool_queried(void)
{
	struct pool_query_in         in = {.hdl = sw_uuid(POOL_HDL)};
	const struct pool_query_out *out = SW_POOL(QUERY, in);

	assert_int_equal(out->rc, 0);
	return out;
}

/** The test's clock jumps, so this lets all background work end at once. */
MAY_YIELD static void
let_settle(void)
{
	ult_sleep_ns(60 * NSEC_PER_SEC);
}

/** The events are checked before any query, because a query would raise a missing one. */
MAY_YIELD static void
run_verdict_follows_containers(void)
{
	struct cont_destroy_in destroy = {.hdl = sw_uuid(POOL_HDL), .cont = cont_of(0), .force = true};

	assert_int_equal(sw_connect(POOL_HDL, DAOS_PC_RW, NULL), 0);
	map_change(POOL_MAP_REBUILD_STOP, CRT_NO_RANK);
	cont_create_with(1);
	map_change(POOL_MAP_EXCLUDE, 1);
	assert_int_equal(pool_queried()->status.verdict, POOL_DATA_SERVED);

	cont_create_with(0);
	assert_string_equal(sw.event, "pool_data_unavailable");
	assert_int_equal(pool_queried()->status.verdict, POOL_DATA_WAITING);
	assert_non_null(strstr(pool_queried()->outlook, "until enough of the excluded ranks 1 return"));
	assert_int_equal(status_set_healthy(0), -DER_RF);
	assert_int_equal(status_set_healthy(1), 0);

	assert_int_equal(sw_rc(SW_CONT(DESTROY, destroy)), 0);
	assert_string_equal(sw.event, "pool_data_available");

	map_change(POOL_MAP_EXCLUDE, 2);
	let_settle();
	assert_string_equal(sw.event, "pool_data_unavailable");
	assert_int_equal(status_set_healthy(1), -DER_RF);

	sw.event[0] = '\0';
	(void)pool_queried();
	assert_string_equal(sw.event, "");
	sw_step_over();
	assert_string_equal(sw.event, "pool_data_unavailable");
}

static void
test_verdict_follows_containers(void **state)
{
	sw_run(5, 1, run_verdict_follows_containers);
}

MAY_YIELD static void
assert_rebuild(enum daos_rebuild_state_t state, int rc)
{
	assert_int_equal(pool_queried()->status.rebuild_rc, rc);
	assert_int_equal(pool_rebuild_state(sw.svc->ps_map), state);
}

MAY_YIELD static void
run_rebuild_status(void)
{
	assert_int_equal(sw_connect(POOL_HDL, DAOS_PC_RW, NULL), 0);
	assert_rebuild(DRS_NOT_STARTED, 0);
	for (d_rank_t rank = 1; rank <= 2; rank++) { /* the second round must not show the first one's completion */
		map_change(POOL_MAP_REBUILD_STOP, CRT_NO_RANK);
		map_change(POOL_MAP_EXCLUDE, rank);
		let_settle();
		assert_rebuild(DRS_NOT_STARTED, -DER_OP_CANCELED);
		map_change(POOL_MAP_REBUILD, CRT_NO_RANK);
		let_settle();
		assert_rebuild(DRS_COMPLETED, 0);
	}

	sw.svc->ps_rebuild_rc = -DER_OVERFLOW;
	sw.svc->ps_rebuild_rank = 3;
	assert_int_equal(pool_queried()->status.rebuild_rc, -DER_OVERFLOW);
	assert_int_equal(pool_queried()->status.rebuild_rank, 3);
	assert_non_null(strstr(pool_queried()->outlook, "keeps failing on rank 3 with DER_OVERFLOW"));
}

static void
test_rebuild_status(void **state)
{
	sw_run(5, 1, run_rebuild_status);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_verdict_follows_containers),
		cmocka_unit_test(test_rebuild_status),
	};

	return cmocka_run_group_tests_name("pool/status", tests, NULL, NULL);
}
