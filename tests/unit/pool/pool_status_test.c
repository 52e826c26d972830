/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the pool service reports about its data and its rebuild: the verdict, its events, and the status of containers. */
#include "svc_world.h"

#include <string.h>
#include "placement/pl_class.h"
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

/* ---- stripes that are wider than the pool ---- */

static bool has_stripes; /**< in the container with rd_fac 1 */

static void
width_reply(d_rank_t rank, crt_rpc_t *rpc)
{
	const struct pool_tgt_query_in *in = rpc->cr_input;

	if (rpc->cr_opc == POOL_OPC(POOL_TGT_QUERY) && in->asks_widest && has_stripes &&
	    (uuid_is_null(in->widest_in.b) || uuid_compare(in->widest_in.b, cont_of(1).b) == 0))
		((struct pool_tgt_query_out *)rpc->cr_output)->widest = OC_EC_4P1G1;
}

MAY_YIELD static uint32_t
status_of(uint32_t rd_fac)
{
	uint32_t                     type = DAOS_PROP_CO_STATUS;
	struct cont_query_in         in = {.hdl = sw_uuid(POOL_HDL), .cont = cont_of(rd_fac), .cont_hdl = sw_uuid(100 + rd_fac)};
	const struct cont_query_out *out;
	struct daos_co_status        status;
	daos_prop_t                 *prop;

	in.prop_types = (struct crt_u32_array){.nr = 1, .v = sw_keep(&type, sizeof(type))};
	out = SW_CONT(QUERY, in);
	assert_int_equal(out->rc, 0);
	assert_int_equal(prop_list_decode(out->props.iov_buf, out->props.iov_len, &prop), 0);
	daos_prop_val_2_co_status(prop->dpp_entries[0].dpe_val, &status);
	daos_prop_free(prop);
	return status.dcs_status;
}

/** Nobody queries the pool, so the service has to ask the targets by itself. */
MAY_YIELD static void
run_stripes_lack_nodes(void)
{
	has_stripes = true;
	sw.replied = width_reply;
	assert_int_equal(sw_connect(POOL_HDL, DAOS_PC_RW, NULL), 0);
	cont_create_with(1);
	cont_create_with(2);
	for (d_rank_t rank = 3; rank <= 4; rank++) {
		assert_int_equal(status_of(1), DAOS_PROP_CO_HEALTHY);
		sw_rank_down(rank);
		let_settle();
	}
	map_change(POOL_MAP_ACCEPT_LOSS, 3);
	map_change(POOL_MAP_ACCEPT_LOSS, 4);
	for (uint32_t term = 0; term < 2; term++) {
		let_settle();
		assert_int_equal(sw.svc->ps_verdict.current, POOL_DATA_SERVED);
		assert_int_equal(status_of(1), DAOS_PROP_CO_UNCLEAN);
		assert_int_equal(status_of(2), DAOS_PROP_CO_HEALTHY);
		sw_step_over();
	}
	let_settle();
	has_stripes = false;
	let_settle();
	assert_false(pool_stripes_lack_nodes(sw.svc->ps_map, sw.svc->ps_widest));
}

static void
test_stripes_lack_nodes(void **state)
{
	sw_run(5, 1, run_stripes_lack_nodes);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_verdict_follows_containers),
		cmocka_unit_test(test_rebuild_status),
		cmocka_unit_test(test_stripes_lack_nodes),
	};

	return cmocka_run_group_tests_name("pool/status", tests, NULL, NULL);
}
