/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** When the service excludes a rank for a broken link, and when it lets the rank return. */
#include "svc_world.h"

#include <string.h>
#include "base/rank_list.h"
#include "placement/pl_class.h"
#include "platform/platform.h"
#include "pool/pool_stall.h"
#include "pool/pool_waits.h"

#define ACCUSER 1u
#define VICTIM  2u
#define LOOK_NS (250 * NSEC_PER_MSEC)
#define SOON_S  5u /**< A rank that no hold keeps out returns within this time. */

static d_rank_t broken[SW_RANKS_MAX]; /**< For each rank: the other end of its broken link, or CRT_NO_RANK. */
static uint32_t widest[SW_RANKS_MAX]; /**< What each rank reports. */

/** Serves the tests of paths, and adds the widest class to the replies of queries. */
static void
reply_edit(d_rank_t rank, crt_rpc_t *rpc)
{
	const struct pool_tgt_paths_in *in = rpc->cr_input;
	struct pool_tgt_paths_out      *out = rpc->cr_output;
	struct pool_path               *paths;

	if (rpc->cr_opc == POOL_OPC(POOL_TGT_QUERY))
		((struct pool_tgt_query_out *)rpc->cr_output)->widest = widest[rank];
	if (rpc->cr_opc != POOL_OPC(POOL_TGT_PATHS))
		return;
	paths = sw_keep(in->paths.v, in->paths.nr * sizeof(*in->paths.v));
	for (struct pool_path *path = paths; path < paths + in->paths.nr / POOL_PATH_WORD_NR; path++)
		path->state = broken[rank] == path->to.rank ? CRT_PATH_SILENT | POOL_PATH_RANK_SUSPECT : CRT_PATH_GOOD;
	out->paths = (struct crt_u32_array){.nr = in->paths.nr, .v = (uint32_t *)paths};
}

static void
links_repair(void)
{
	for (uint32_t r = 0; r < SW_RANKS_MAX; r++)
		broken[r] = CRT_NO_RANK;
}

static void
widest_set(uint32_t cid)
{
	for (uint32_t r = 0; r < SW_RANKS_MAX; r++)
		widest[r] = cid;
}

static bool
is_in(d_rank_t rank)
{
	return pool_map_find(sw.svc->ps_map, rank, 0)->status == PO_COMP_ST_UPIN;
}

/** Rank @from reports for up to 30 s that it gets no reply from @to. Returns true as soon as @to is excluded. */
MAY_YIELD static bool
link_break(d_rank_t from, d_rank_t to)
{
	broken[from] = to;
	for (uint64_t end_ns = plat_now_ns() + 30 * NSEC_PER_SEC; is_in(to) && plat_now_ns() < end_ns; ult_sleep_ns(LOOK_NS))
		pool_stall_suspect(sw.svc, &(struct pool_path){{from, DSS_TAG_SYS}, {to, DSS_TAG_SYS}, CRT_PATH_LATE});
	return !is_in(to);
}

MAY_YIELD static uint64_t
seconds_until_return(void)
{
	uint64_t begin_ns = plat_now_ns();

	for (; !is_in(VICTIM); ult_sleep_ns(LOOK_NS))
		assert_true(plat_now_ns() < begin_ns + 4000 * NSEC_PER_SEC);
	return (plat_now_ns() - begin_ns + NSEC_PER_SEC / 2) / NSEC_PER_SEC;
}

/** The link breaks, and works again as soon as the victim is excluded. */
MAY_YIELD static void
flap(uint64_t hold_s)
{
	assert_true(link_break(ACCUSER, VICTIM));
	links_repair();
	assert_in_range(seconds_until_return(), hold_s, hold_s + SOON_S);
}

MAY_YIELD static void
change(uint32_t what, d_rank_t rank)
{
	struct pool_map_change_in in = {.change = what, .ranks = &(d_rank_list_t){.rl_ranks = &rank, .rl_nr = 1}};

	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), 0);
}

MAY_YIELD static void
assert_says(const char *text)
{
	struct pool_outlook outlook;

	assert_int_equal(pool_svc_outlook(sw.svc, true, &outlook), 0);
	if (strstr(outlook.text, text) == NULL)
		fail_msg("'%s' is not in '%s'", text, outlook.text);
}

MAY_YIELD static void
begin(void)
{
	struct cont_create_in create = {.hdl = sw_uuid(1), .cont = sw_uuid(3)};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(sw_rc(SW_CONT(CREATE, create)), 0);
	links_repair();
	widest_set(0);
	sw.replied = reply_edit;
	pool_module_of(dss_engine())->rebuild_after_ns = 300 * NSEC_PER_SEC;
	ult_sleep_ns(NSEC_PER_SEC);
}

/** Afterwards the link works, and the victim has at least 25 s of its hold left. */
MAY_YIELD static void
begin_with_hold(void)
{
	begin();
	flap(0);
	flap(15);
	flap(30);
	assert_true(link_break(ACCUSER, VICTIM));
	links_repair();
	ult_sleep_ns(5 * NSEC_PER_SEC);
	assert_false(is_in(VICTIM));
}

static void
run_hold_doubles(void)
{
	static const uint64_t holds_s[] = {0, 15, 30, 60, 120, 240, 480, 960, 1920, 3600, 3600};

	begin();
	for (size_t i = 0; i < ARRAY_NR(holds_s); i++)
		flap(holds_s[i]);
	ult_sleep_ns(500 * NSEC_PER_SEC);
	flap(3600);
	ult_sleep_ns(600 * NSEC_PER_SEC);
	flap(0);
	flap(15);
}

static void
run_last_redundancy_limits_the_hold(void)
{
	begin();
	flap(0);
	flap(15);
	for (int i = 0; i < 7; i++)
		flap(30);
}

/** The next hold is one of 480 s. */
MAY_YIELD static void
begin_with_six_flaps(uint32_t cid)
{
	begin();
	widest_set(cid);
	for (uint64_t hold_s = 0; hold_s <= 240; hold_s = MAX_OF(2 * hold_s, (uint64_t)15))
		flap(hold_s);
}

static void
run_long_hold_rebuilds_until_the_rank_is_needed(void)
{
	begin_with_six_flaps(OC_EC_2P2G1);
	assert_true(link_break(ACCUSER, VICTIM));
	links_repair();
	ult_sleep_ns(400 * NSEC_PER_SEC);
	assert_int_equal(pool_map_find(sw.svc->ps_map, VICTIM, 0)->status, PO_COMP_ST_DOWNOUT);
	assert_says("Rank 2 has excluded targets, because it has stalled repeatedly");
	sw_rank_down(4);
	ult_sleep_ns(SOON_S * NSEC_PER_SEC);
	assert_null(pool_stall_cause(sw.svc, VICTIM)); /* It gets its places back in the rebuild of the dead rank. */
}

/** Without the victim, a stripe would lack a cell. So it returns 30 s before the rebuild is due. */
static void
run_narrow_pool_is_not_rebuilt(void)
{
	begin_with_six_flaps(OC_EC_4P2G1);
	flap(270 - 1);
}

/** The link stays broken until the victim's data has moved. */
MAY_YIELD static void
rebuilt_rank_returns(uint32_t cid, uint64_t after_s)
{
	begin();
	widest_set(cid);
	flap(0);
	flap(15);
	for (int i = 0; i < 4; i++)
		flap(30);
	assert_true(link_break(ACCUSER, VICTIM));
	ult_sleep_ns(400 * NSEC_PER_SEC);
	assert_int_equal(pool_map_find(sw.svc->ps_map, VICTIM, 0)->status, PO_COMP_ST_DOWNOUT);
	links_repair();
	assert_in_range(seconds_until_return(), after_s, after_s + 2 * SOON_S);
}

static void
run_rebuilt_rank_serves_its_whole_hold(void)
{
	rebuilt_rank_returns(OC_EC_2P1G1, 480 - 400);
}

static void
run_rebuilt_rank_with_a_needed_cell_has_no_hold(void)
{
	rebuilt_rank_returns(OC_EC_4P1G1, 0);
}

/** Another host dies for good while the link is broken. The two that are left cannot take three cells. */
static void
run_shrinking_pool_needs_the_rebuilt_rank(void)
{
	begin();
	widest_set(OC_EC_2P1G1);
	flap(0);
	flap(15);
	for (int i = 0; i < 7; i++)
		flap(30);
	assert_true(link_break(ACCUSER, VICTIM));
	ult_sleep_ns(400 * NSEC_PER_SEC);
	assert_true(pool_stall_hold_s(sw.svc, VICTIM) > 3000);
	sw_rank_down(3);
	ult_sleep_ns(400 * NSEC_PER_SEC);
	assert_int_equal(pool_map_find(sw.svc->ps_map, 3, 0)->status, PO_COMP_ST_DOWNOUT);
	links_repair();
	assert_in_range(seconds_until_return(), 0, 2 * SOON_S);
}

static void
run_policy_without_rebuild_limits_the_hold(void)
{
	begin_with_six_flaps(OC_EC_2P2G1);
	sw.heal_off = DSS_HEAL_POOL_REBUILD;
	flap(60);
	sw.heal_off = 0;
	flap(960);
}

static void
run_stopped_rebuild_ends_the_long_hold(void)
{
	struct pool_map_change_in in = {.change = POOL_MAP_REBUILD_STOP};

	begin_with_six_flaps(OC_EC_2P2G1);
	assert_true(link_break(ACCUSER, VICTIM));
	links_repair();
	ult_sleep_ns(100 * NSEC_PER_SEC);
	assert_false(is_in(VICTIM));
	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), 0);
	assert_in_range(seconds_until_return(), 0, SOON_S);
}

static void
run_status_names_the_hold(void)
{
	begin();
	flap(0);
	assert_true(link_break(ACCUSER, VICTIM));
	assert_says(
		"from rank 2. They return when that path works again and the rank's hold has ended. The hold has up to 15 s left");
	links_repair();
	ult_sleep_ns(5 * NSEC_PER_SEC);
	assert_says("Rank 2 has excluded targets, because it has stalled repeatedly. Its hold has up to 10 s left");
}

static void
run_broken_link_outlasts_the_hold(void)
{
	begin_with_hold();
	broken[ACCUSER] = VICTIM;
	ult_sleep_ns(100 * NSEC_PER_SEC);
	assert_false(is_in(VICTIM));
	links_repair();
	assert_in_range(seconds_until_return(), 0, SOON_S);
}

static void
run_administrator_ends_the_hold(void)
{
	begin_with_hold();
	change(POOL_MAP_REINTEGRATE, VICTIM);
	assert_true(is_in(VICTIM));
	flap(0);
}

static void
run_drain_ends_the_hold(void)
{
	begin_with_hold();
	change(POOL_MAP_DRAIN, 4);
	assert_in_range(seconds_until_return(), 0, SOON_S);
}

static void
run_death_ends_the_hold(void)
{
	begin_with_hold();
	sw_rank_down(4);
	assert_in_range(seconds_until_return(), 0, 15 + SOON_S); /* The dead rank's grace period delays each copy. */
}

/** The pool cannot exclude an end of the second link while the victim is out. */
static void
run_second_link_ends_the_hold(void)
{
	begin_with_hold();
	assert_true(link_break(3, 4));
	assert_true(is_in(VICTIM));
}

static void
run_waiting_data_ends_the_hold(void)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 0};
	struct cont_create_in  create = {.hdl = sw_uuid(1), .cont = sw_uuid(2)};

	begin_with_hold();
	create.props = sw_props(&(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry});
	assert_int_equal(sw_rc(SW_CONT(CREATE, create)), 0);
	assert_in_range(seconds_until_return(), 0, SOON_S);
}

/** The victim returns before the rebuild would begin. */
static void
run_short_delay_ends_the_hold(void)
{
	begin();
	flap(0);
	flap(15);
	pool_module_of(dss_engine())->rebuild_after_ns = 20 * NSEC_PER_SEC;
	flap(0);
}

/** The delay of the rebuild can count from an earlier exclusion, if the victim stalled again during its resync. */
static void
run_earlier_absence_ends_the_hold(void)
{
	begin_with_hold();
	sw.svc->ps_down_ns -= 280 * NSEC_PER_SEC;
	assert_int_equal(pool_stall_hold_s(sw.svc, VICTIM), 0);
}

static void
run_started_rebuild_ends_the_hold(void)
{
	struct pool_map_change_in in = {.change = POOL_MAP_REBUILD};

	begin_with_hold();
	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), 0);
	assert_int_equal(pool_stall_hold_s(sw.svc, VICTIM), 0);
	assert_in_range(seconds_until_return(), 0, SOON_S);
}

MAY_YIELD static void
refusal_ends_the_hold(uint32_t what)
{
	struct pool_map_change_in in = {.change = what,
					.ranks = &(d_rank_list_t){.rl_ranks = &(d_rank_t){4}, .rl_nr = 1},
					.tgts = {.nr = 1, .v = &(uint32_t){0}}};

	begin_with_hold();
	sw.from = 4;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), -DER_RF);
	assert_in_range(seconds_until_return(), 0, SOON_S);
	flap(30);
}

static void
run_damaged_shard_ends_the_hold(void)
{
	refusal_ends_the_hold(POOL_MAP_SHARD_DAMAGED);
}

static void
run_lost_page_ends_the_hold(void)
{
	refusal_ends_the_hold(POOL_MAP_PAGE_LOST);
}

static void
run_new_leader_begins_anew(void)
{
	begin_with_hold();
	sw_step_over();
	assert_in_range(seconds_until_return(), 0, SOON_S);
	flap(15);
}

static void
test_hold_doubles(void **state)
{
	sw_run(5, 2, run_hold_doubles);
	sw_run(5, 1, run_broken_link_outlasts_the_hold);
}

static void
test_hold_of_the_last_redundancy(void **state)
{
	sw_run(5, 1, run_last_redundancy_limits_the_hold);
}

static void
test_long_hold(void **state)
{
	sw_run(5, 2, run_long_hold_rebuilds_until_the_rank_is_needed);
	sw_run(6, 2, run_narrow_pool_is_not_rebuilt);
}

static void
test_hold_after_a_rebuild(void **state)
{
	sw_run(5, 1, run_rebuilt_rank_serves_its_whole_hold);
	sw_run(5, 1, run_rebuilt_rank_with_a_needed_cell_has_no_hold);
}

static void
test_hold_in_a_shrinking_pool(void **state)
{
	sw_run(4, 1, run_shrinking_pool_needs_the_rebuilt_rank);
}

static void
test_hold_and_policy(void **state)
{
	sw_run(5, 2, run_policy_without_rebuild_limits_the_hold);
}

static void
test_hold_and_stopped_rebuild(void **state)
{
	sw_run(5, 2, run_stopped_rebuild_ends_the_long_hold);
}

static void
test_status(void **state)
{
	sw_run(5, 1, run_status_names_the_hold);
}

static void
test_hold_and_delay_of_rebuild(void **state)
{
	sw_run(5, 1, run_short_delay_ends_the_hold);
	sw_run(5, 1, run_earlier_absence_ends_the_hold);
}

static void
test_hold_and_started_rebuild(void **state)
{
	sw_run(5, 1, run_started_rebuild_ends_the_hold);
}

static void
test_hold_and_damage(void **state)
{
	sw_run(5, 1, run_damaged_shard_ends_the_hold);
	sw_run(5, 1, run_lost_page_ends_the_hold);
}

static void
test_hold_ends_early(void **state)
{
	sw_run(5, 1, run_administrator_ends_the_hold);
	sw_run(5, 1, run_drain_ends_the_hold);
	sw_run(5, 1, run_death_ends_the_hold);
	sw_run(5, 2, run_death_ends_the_hold);
	sw_run(5, 1, run_second_link_ends_the_hold);
	sw_run(5, 1, run_waiting_data_ends_the_hold);
	sw_run(5, 1, run_new_leader_begins_anew);
}

/** Four hosts are left of five, and each has a data cell of a stripe. A silent rank delays the new leader's driver. */
static void
run_new_leader_keeps_the_last_cells(void)
{
	begin();
	widest_set(OC_EC_4P1G1);
	change(POOL_MAP_EXCLUDE, 4);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(pool_map_find(sw.svc->ps_map, 4, 0)->status, PO_COMP_ST_DOWNOUT);
	assert_false(link_break(ACCUSER, VICTIM));
	sw.ranks[VICTIM].silent = true;
	sw_step_over();
	broken[0] = broken[3] = VICTIM;
	assert_false(link_break(ACCUSER, VICTIM));
}

static void
run_later_objects_keep_their_last_cells(void)
{
	begin();
	change(POOL_MAP_EXCLUDE, 4);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	widest_set(OC_EC_4P1G1);
	assert_false(link_break(ACCUSER, VICTIM));
}

static void
run_new_leader_excludes_a_spare_host(void)
{
	begin();
	widest_set(OC_EC_2P1G1);
	change(POOL_MAP_EXCLUDE, 4);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	sw.ranks[VICTIM].silent = true;
	sw_step_over();
	broken[0] = broken[3] = VICTIM;
	assert_true(link_break(ACCUSER, VICTIM));
}

static void
run_exclusion_waits_for_a_reply(void)
{
	begin();
	change(POOL_MAP_EXCLUDE, 4);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	widest_set(OC_EC_2P1G1);
	for (uint32_t r = 0; r < sw.rank_nr; r++) {
		sw.ranks[r].refuses = POOL_OPC(POOL_TGT_QUERY);
		sw.ranks[r].refuse_rc = -DER_TIMEDOUT;
	}
	assert_false(link_break(ACCUSER, VICTIM));
	sw.ranks[3].refuses = 0;
	assert_true(link_break(ACCUSER, VICTIM));
}

static void
run_query_skips_the_whole_node(void)
{
	struct pool_domain *other;
	uint32_t            cid, node;

	begin();
	widest[3] = OC_EC_4P1G1;
	assert_int_equal(pool_svc_widest_without(sw.svc, VICTIM, &cid), 0);
	assert_int_equal(cid, OC_EC_4P1G1);
	other = (struct pool_domain *)pool_map_find_rank(sw.svc->ps_map, 3); /* This world has one rank on each node. */
	node = other->node;
	other->node = pool_map_node(sw.svc->ps_map, VICTIM);
	assert_int_equal(pool_svc_widest_without(sw.svc, VICTIM, &cid), 0);
	other->node = node;
	assert_int_equal(cid, 0);
}

/** Rank 3 is still scanning its objects when the service stops waiting. */
static void
reply_late(d_rank_t rank, crt_rpc_t *rpc)
{
	reply_edit(rank, rpc);
	if (rank == 3 && rpc->cr_opc == POOL_OPC(POOL_TGT_QUERY) && ((struct pool_tgt_query_in *)rpc->cr_input)->asks_widest)
		((struct pool_tgt_query_out *)rpc->cr_output)->rc = -DER_TIMEDOUT;
}

static void
run_space_does_not_depend_on_a_scan(void)
{
	struct daos_pool_space all, space;
	uint64_t               begin_ns;
	uint32_t               cid;

	begin();
	widest[1] = OC_EC_4P1G1;
	sw.replied = reply_late;
	assert_int_equal(pool_svc_space(sw.svc, &all, NULL, NULL), 0);
	assert_int_equal(pool_svc_space(sw.svc, &space, NULL, &cid), 0);
	assert_int_equal(space.ps_ntargets, all.ps_ntargets);
	assert_int_equal(cid, OC_EC_4P1G1);

	sw.ranks[4].silent = true;
	begin_ns = plat_now_ns();
	assert_int_equal(pool_svc_space(sw.svc, &space, NULL, &cid), 0);
	assert_int_equal((plat_now_ns() - begin_ns) / NSEC_PER_SEC, POOL_TELL_TIMEOUT_S);
	assert_int_equal(cid, OC_EC_4P1G1);
	sw.ranks[4].silent = false;
}

static void
test_space_and_classes(void **state)
{
	sw_run(5, 1, run_space_does_not_depend_on_a_scan);
}

static void
test_query_without_reply(void **state)
{
	sw_run(5, 1, run_exclusion_waits_for_a_reply);
}

static void
test_query_skips_a_node(void **state)
{
	sw_run(5, 1, run_query_skips_the_whole_node);
}

static void
test_shrunk_pool(void **state)
{
	sw_run(5, 1, run_new_leader_keeps_the_last_cells);
	sw_run(5, 1, run_later_objects_keep_their_last_cells);
	sw_run(5, 1, run_new_leader_excludes_a_spare_host);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_hold_doubles),
		cmocka_unit_test(test_hold_ends_early),
		cmocka_unit_test(test_hold_of_the_last_redundancy),
		cmocka_unit_test(test_long_hold),
		cmocka_unit_test(test_hold_after_a_rebuild),
		cmocka_unit_test(test_hold_in_a_shrinking_pool),
		cmocka_unit_test(test_hold_and_policy),
		cmocka_unit_test(test_hold_and_stopped_rebuild),
		cmocka_unit_test(test_status),
		cmocka_unit_test(test_hold_and_delay_of_rebuild),
		cmocka_unit_test(test_hold_and_started_rebuild),
		cmocka_unit_test(test_hold_and_damage),
		cmocka_unit_test(test_shrunk_pool),
		cmocka_unit_test(test_query_without_reply),
		cmocka_unit_test(test_query_skips_a_node),
		cmocka_unit_test(test_space_and_classes),
	};

	return cmocka_run_group_tests_name("pool/return", tests, NULL, NULL);
}
