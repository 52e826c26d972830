/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** --limits: max_iops and max_bw hold, and can be reached, by the virtual clock. Four engines of two targets. */
#include "sim_load.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/prop_table.h"
#include "pool/pool_svc.h"

#define WINDOW_S 5
#define SMALL    64u
#define LARGE    (64u << 10)

static double
rate_of(const struct load *loads, uint32_t nr, uint32_t window_s)
{
	return (double)load_tally(loads, nr).call_nr / window_s;
}

static void
measure(struct load *loads, uint32_t nr, uint32_t window_s)
{
	psim_sleep_ns(SIM_SEC);
	load_mark(loads, nr);
	psim_sleep_ns(window_s * SIM_SEC);
}

/** Within a tenth. */
static void
expect(const char *what, double rate, double wanted)
{
	printf("%-70s %8.1f calls a second, of %.0f\n", what, rate, wanted);
	SIM_CHECK(rate > 0.9 * wanted && rate < 1.1 * wanted, "%s: %.1f calls a second, not %.0f", what, rate, wanted);
}

static MAY_YIELD int
pool_set_ult(void *arg)
{
	d_rank_list_t           svc = {.rl_ranks = sim.pools[0].svc_ranks, .rl_nr = sim.pools[0].svc_nr};
	struct pool_prop_set_in in = {0};
	crt_rpc_t              *rpc;
	int                     rc = prop_list_encode(&(daos_prop_t){.dpp_nr = 1, .dpp_entries = arg}, &in.props);

	uuid_copy(in.pool.b, sim.pools[0].uuid);
	if (rc == 0)
		rc = ds_pool_svc_call(&svc, POOL_OPC(POOL_PROP_SET), &in, sizeof(in), 60, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	free(in.props.iov_buf);
	return rc;
}

static int
pool_set_job(struct engine *eng, void *arg)
{
	return dss_ult_execute(eng, DSS_TAG_SYS, pool_set_ult, arg);
}

static void
pool_set(uint32_t type, uint64_t value)
{
	int rc = sim_engine_do(&sim.engines[0], pool_set_job, &(struct daos_prop_entry){.dpe_type = type, .dpe_val = value});

	SIM_CHECK(rc == 0, "a limit of the pool cannot be set: " DF_RC, DP_RC(rc));
}

static struct load
small_reads(const char *cont, daos_oclass_id_t oclass, uint32_t caller_nr)
{
	return (struct load){.cont = cont, .oclass = oclass, .kind = LOAD_READS, .caller_nr = caller_nr, .value_bytes = SMALL};
}

static void
however_the_load_is_spread(void)
{
	static const struct {
		const char *what, *props;
		double      rate;
		struct load load;
	} cases[] = {
		{"reads of one target", "max_iops:1k", 1000, {NULL, "a", OC_S1, LOAD_READS, 16, SMALL}},
		{"reads of all targets", "max_iops:1k", 1000, {NULL, "a", OC_SX, LOAD_READS, 64, SMALL}},
		{"one call at a time", "max_iops:500", 500, {NULL, "a", OC_S1, LOAD_READS, 1, SMALL}},
		{"the same, each to another target", "max_iops:20", 20, {NULL, "a", OC_SX, LOAD_WRITES, 1, SMALL, .roams = true}},
		{"writes with copies", "max_iops:200", 200, {NULL, "a", OC_RP_2GX, LOAD_WRITES, 32, SMALL}},
		{"bytes read of one target", "max_iops:none;max_bw:4MiB", 64, {NULL, "a", OC_S1, LOAD_READS, 8, LARGE}},
		{"bytes written to all", "max_bw:2MiB", 32, {NULL, "a", OC_SX, LOAD_WRITES, 4, LARGE, .roams = true}},
		{"bytes written with parity", "max_bw:4MiB", 16, {NULL, "a", OC_EC_2P1GX, LOAD_WRITES, 4, 4 * LARGE}},
		{"bytes read from cells", "max_bw:8MiB", 32, {NULL, "a", OC_EC_2P1GX, LOAD_READS, 4, 4 * LARGE}},
		{"bytes of transactions", "max_bw:1MiB", 256, {NULL, "a", OC_RP_2GX, LOAD_COMMITS, 8, 4096}},
		{"both limits: operations", "max_iops:100;max_bw:1MiB", 100, {NULL, "a", OC_SX, LOAD_READS, 16, SMALL}},
		{"both limits: bytes", "max_iops:100;max_bw:2MiB", 32, {NULL, "a", OC_SX, LOAD_READS, 16, LARGE}},
	};

	for (uint32_t i = 0; i < ARRAY_NR(cases); i++) {
		struct load load = cases[i].load;

		load_cont_set("a", cases[i].props);
		load_start(&load, 1);
		measure(&load, 1, WINDOW_S);
		expect(cases[i].what, rate_of(&load, 1, WINDOW_S), cases[i].rate);
		load_stop(&load, 1);
	}
}

static void
containers_share_the_pool(void)
{
	struct load loads[] = {small_reads("a", OC_SX, 32), small_reads("b", OC_SX, 32)};

	load_cont_set("a", "max_iops:100;max_bw:none");
	load_cont_set("b", NULL);
	pool_set(DAOS_PROP_PO_MAX_IOPS, 1000);
	load_start(loads, 2);
	measure(loads, 2, WINDOW_S);
	expect("two containers under the limit of their pool", rate_of(loads, 2, WINDOW_S), 1000);
	expect("the one that has a lower limit of its own", rate_of(loads, 1, WINDOW_S), 100);
	pool_set(DAOS_PROP_PO_MAX_IOPS, 400);
	measure(loads, 2, WINDOW_S);
	expect("the limit of the pool is changed while they run", rate_of(loads, 2, WINDOW_S), 400);
	pool_set(DAOS_PROP_PO_MAX_IOPS, 0);
	load_mark(loads, 2);
	psim_sleep_ns(20 * SIM_MS);
	SIM_CHECK(load_tally(&loads[1], 1).call_nr > 200, "a limit that was taken away still holds");
	load_stop(loads, 2);
}

/** Most of them find no room to wait at the target. */
static void
callers_take_turns(void)
{
	struct load       load = small_reads("a", OC_S1, 1000);
	struct load_tally tally;

	load_cont_set("a", "max_iops:8k");
	load_start(&load, 1);
	measure(&load, 1, WINDOW_S);
	tally = load_tally(&load, 1);
	expect("a thousand callers of one target", rate_of(&load, 1, WINDOW_S), 8000);
	SIM_CHECK(3 * tally.fewest * load.caller_nr >= tally.call_nr, "the slowest had %lu calls, of %lu on average",
		  (unsigned long)tally.fewest, (unsigned long)tally.call_nr / load.caller_nr);
	load_stop(&load, 1);
}

static void
engines_restart(void)
{
	sim.group_held = true;
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (sim.engines[i].state == SIM_ENGINE_UP)
			sim_engine_kill(&sim.engines[i], true);
	sim.group_held = false;
	scale_engines_start();
	psim_sleep_ns(30 * SIM_SEC); /* requests that were lost time out */
}

static void
users_take_turns(void)
{
	struct load loads[] = {small_reads("a", OC_SX, 512), small_reads("a", OC_SX, 128)};

	loads[1].user = "modest@";
	load_cont_set("a", "max_iops:none");
	pool_set(DAOS_PROP_PO_MAX_IOPS, 200);
	load_start(loads, 2);
	for (int restarted = 0; restarted < 2; restarted++) {
		measure(loads, 2, WINDOW_S);
		expect(restarted ? "the same after all engines lost power" : "a user beside one with four times as many callers",
		       rate_of(&loads[1], 1, WINDOW_S), 100);
		expect("both of them", rate_of(loads, 2, WINDOW_S), 200);
		if (!restarted)
			engines_restart();
	}
	load_stop(loads, 2);
	pool_set(DAOS_PROP_PO_MAX_IOPS, 0);
}

/** For longer than clients ask again when something fails. */
static void
calls_wait_without_errors(void)
{
	struct load load = {NULL, "a", OC_RP_2G1, LOAD_WRITES, 4, 4 * LARGE};

	load_cont_set("a", "max_iops:10");
	load_start(&load, 1);
	load_cont_set("a", "max_bw:1KiB");
	psim_sleep_ns(600 * SIM_SEC);
	load_cont_set("a", "max_bw:none");
	psim_sleep_ns(3 * SIM_SEC);
	printf("the longest call under a low limit took %.0f s\n", load_tally(&load, 1).longest_ns / 1e9);
	SIM_CHECK(load_tally(&load, 1).longest_ns > 200 * SIM_SEC, "no call has waited for long");
	load_stop(&load, 1);
}

static bool
is_not_whole(void)
{
	const struct pool_map *map = sim_newest_map();

	return map != NULL && pool_map_count(map, PO_COMP_ST_DOWN) > 0;
}

static void
rebuilding_is_not_limited(void)
{
	struct load        load = {NULL, "a", OC_RP_2GX, LOAD_WRITES, 16, LARGE, .roams = true};
	struct sim_engine *last = &sim.engines[sim.opts.engine_nr - 1];
	uint64_t           begin_ns;

	load_cont_set("a", "max_iops:50");
	sim_engine_kill(last, false);
	scale_wait_until(is_not_whole, "the pool goes on without a dead rank");
	load_start(&load, 1);
	psim_sleep_ns(3 * SIM_SEC);
	load_cont_set("a", "max_iops:1;max_bw:1KiB");
	begin_ns = psim_now();
	sim_engine_start(last);
	scale_wait_until(sim_pool_is_whole, "the rank serves again");
	printf("a rank is filled in %.1f s under a limit of 1 KiB/s\n", (psim_now() - begin_ns) / 1e9);
	SIM_CHECK(psim_now() - begin_ns < 30 * SIM_SEC, "filling it has waited for the limit");
	load_cont_set("a", "max_iops:50;max_bw:none");
	measure(&load, 1, WINDOW_S);
	expect("with the rank that came back", rate_of(&load, 1, WINDOW_S), 50);
	load_stop(&load, 1);
}

/** Half of the targets are left, and each takes its share. */
static void
without_the_service(void)
{
	struct load load = small_reads("a", OC_S8, 64);
	d_rank_t    lost[2] = {sim.pools[0].svc_ranks[0], sim.pools[0].svc_ranks[1]};

	load_cont_set("a", "max_iops:400");
	load_start(&load, 1);
	for (int i = 0; i < 2; i++)
		psim_node_pause(sim.engines[lost[i]].node, psim_now() + 20 * SIM_SEC);
	psim_sleep_ns(8 * SIM_SEC);
	measure(&load, 1, WINDOW_S);
	expect("half of the engines and the pool's service do not answer", rate_of(&load, 1, WINDOW_S), 200);
	psim_sleep_ns(40 * SIM_SEC);
	measure(&load, 1, WINDOW_S);
	expect("they are back", rate_of(&load, 1, WINDOW_S), 400);
	load_stop(&load, 1);
}

void
sim_limits_direct(void *arg)
{
	int rc;

	scale_engines_start();
	rc = sim_pool_create("pool", sim.opts.engine_nr, 3, 64ull << 20, 256ull << 20);
	SIM_CHECK(rc == 0, "the pool cannot be made: " DF_RC, DP_RC(rc));
	however_the_load_is_spread();
	containers_share_the_pool();
	callers_take_turns();
	users_take_turns();
	calls_wait_without_errors();
	rebuilding_is_not_limited();
	without_the_service();
	scale_engines_stop();
	psim_stop();
}
