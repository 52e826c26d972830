/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Links and threads that do not recover while anybody waits. One fault strikes at a time, and lasts until the checks are done:
 *
 *  - No call takes longer than CALL_NS_MAX, and none fails.
 *  - Only one rank is excluded, and it is one that the fault concerns. A client's fault excludes nobody.
 *  - That rank stays out while its link is broken, and returns afterwards.
 */
#include "sim_partial.h"

#include <string.h>
#include "engine/engine_stall.h"
#include "placement/pool_map.h"

#define CALL_NS_MAX   (30 * SIM_SEC)
#define FAULT_NS      (70 * SIM_SEC)
#define RETURN_NS_MAX (120 * SIM_SEC)
#define LOOK_NS       (50 * SIM_MS)
#define RESENT_NS     (12 * SIM_SEC) /**< Before that, a request that is lost expires, because its path is silent. */
#define MTU_BYTES     1400u

enum kind { NONE, LINK, ONE_WAY, LARGE, CLIENT, THREAD, PORT, KIND_NR };
static const char *const kind_names[KIND_NR] = {
	"none", "link", "one-way link", "small MTU", "client's link", "stuck thread", "small MTU to all engines"};

static struct {
	enum kind kind;
	uint32_t  a, b; /**< Nodes. */
	d_rank_t  excluded;
	uint64_t  repair_ns;
	uint32_t  exclusion_nr[SIM_ENGINE_MAX]; /**< By rank: the episodes that have excluded it. */
} fault;

bool
sim_partial_in_use(void)
{
	return sim.opts.faults != NULL && strcmp(sim.opts.faults, "partial") == 0;
}

bool
sim_partial_needs_detours(void)
{
	return sim_partial_in_use() && sim.opts.seed % 3 == 0;
}

/** No detour leads around a fault of a port. */
static bool
is_far_end(uint32_t node)
{
	for (uint32_t i = 0; fault.kind == PORT && i < sim.opts.engine_nr; i++)
		if (sim.engines[i].node == node)
			return node != fault.a;
	return fault.kind != PORT && node == fault.b;
}

bool
sim_partial_drops(uint32_t from, uint32_t to, size_t bytes, uint64_t *delay_ns)
{
	bool there = from == fault.a && is_far_end(to), back = is_far_end(from) && to == fault.a;

	if (fault.kind == NONE || fault.kind == THREAD || ((fault.kind == LARGE || fault.kind == PORT) && bytes < MTU_BYTES))
		return false;
	if (!there && !(back && fault.kind != ONE_WAY))
		return false;
	if (psim_now() + RESENT_NS < fault.repair_ns)
		return true;
	*delay_ns += fault.repair_ns - MIN_OF(psim_now(), fault.repair_ns); /* TCP sends it again after the repair. */
	return false;
}

/* ---- threads ---- */

static void
stuck_ult(void *arg)
{
	for (;;)
		psim_park();
}

/** Stops an xstream, and then does what the main thread of daos_engine does. */
static void
watchdog_main(void *arg)
{
	struct engine *eng = arg;
	uint32_t       xs = psim_below(dss_xs_nr(eng));

	sim_log("xstream %u stops", xs);
	SIM_CHECK(dss_ult_create(eng, xs, ULT_POOL_GENERIC, stuck_ult, NULL, NULL) == 0, "no ULT");
	while (engine_watchdog_tick(eng) == NULL)
		psim_sleep_ns(SIM_SEC);
	psim_crash_self();
}

/* ---- an episode ---- */

/** Half of the faults concern the leader of a service. */
static void
strike(void)
{
	struct sim_engine *se = psim_below(2) == 0 ? sim_raft_leader() : NULL, *other;

	if (se == NULL)
		se = &sim.engines[psim_below(sim.opts.engine_nr)];
	other = &sim.engines[(se->rank + 1 + psim_below(sim.opts.engine_nr - 1)) % sim.opts.engine_nr];
	fault.kind = 1 + psim_below(sim_partial_needs_detours() ? LARGE : KIND_NR - 1);
	fault.excluded = CRT_NO_RANK;
	/* With TCP, a leader's heartbeats would wait behind a large message, and another would be elected. Here they pass. */
	if (fault.kind == PORT && sim_raft_leads(se))
		fault.kind = LARGE;
	fault.a = fault.b = se->node;
	if (fault.kind == CLIENT)
		fault.b = sim.clients[psim_below(sim.opts.client_nr)].node;
	else if (fault.kind == THREAD)
		psim_node_thread(se->node, "watchdog", watchdog_main, se->eng);
	else if (fault.kind != PORT)
		*(psim_below(2) == 0 ? &fault.a : &fault.b) = other->node;
	sim_log("fault: %s, nodes %u and %u", kind_names[fault.kind], fault.a, fault.b);
	sim.fault_nr++;
}

static void
map_check(void)
{
	const struct pool_map *map = sim_newest_map();

	for (uint32_t id = 0; id < pool_map_target_nr(map); id++) {
		const struct pool_target *tgt = pool_map_target(map, id);
		uint32_t                  node = sim.engines[tgt->rank].node;

		if ((tgt->status & PO_ST_FAILED) == 0)
			continue;
		SIM_CHECK(fault.kind != CLIENT && (node == fault.a || node == fault.b), "%s: the healthy rank %u is excluded",
			  kind_names[fault.kind], tgt->rank);
		SIM_CHECK(fault.excluded == CRT_NO_RANK || fault.excluded == tgt->rank, "%s: ranks %u and %u are both excluded",
			  kind_names[fault.kind], fault.excluded, tgt->rank);
		fault.excluded = tgt->rank;
	}
	SIM_CHECK(fault.kind == THREAD || fault.excluded == CRT_NO_RANK || pool_map_count(map, PO_ST_FAILED) > 0,
		  "%s: rank %u returns while the fault lasts", kind_names[fault.kind], fault.excluded);
}

/** The longest hold of the rank that this episode has excluded. With --rf 1, RETURN_NS_MAX covers every hold. */
static uint64_t
hold_count(void)
{
	uint32_t nr = fault.excluded == CRT_NO_RANK ? 0 : ++fault.exclusion_nr[fault.excluded];

	return sim.opts.redun_fac < 2 || nr < 5 ? 0 : MIN_OF(15u << MIN_OF(nr - 2, 8u), 3600u) * SIM_SEC;
}

static void
episode(void)
{
	uint64_t until_ns;

	psim_sleep_ns(psim_between(SIM_SEC, 10 * SIM_SEC));
	strike();
	for (fault.repair_ns = psim_now() + FAULT_NS; psim_now() < fault.repair_ns; psim_sleep_ns(LOOK_NS)) {
		sim_work_check_stuck(CALL_NS_MAX);
		map_check();
	}
	sim_log("the fault is repaired");
	fault.kind = NONE;
	psim_sleep_ns(5 * SIM_SEC); /* The service may just have decided on an exclusion. */
	until_ns = psim_now() + RETURN_NS_MAX + hold_count();
	for (; !sim_pool_is_whole() || !sim_service_is_whole(); psim_sleep_ns(LOOK_NS))
		SIM_CHECK(psim_now() < until_ns, "the pool does not heal after the repair");
}

bool
sim_partial_run(void)
{
	if (!sim_partial_in_use())
		return false;
	SIM_CHECK(sim.opts.engine_nr > MAX_OF(sim.opts.ec_data_nr, 2u) && sim.opts.redun_fac > 0,
		  "the profile `partial` needs --rf 1 or 2, and at least three --nodes");
	for (uint64_t until_ns = psim_now() + sim.opts.run_ns; psim_now() < until_ns;)
		episode();
	return true;
}
