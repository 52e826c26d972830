/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The machines of a scenario: hosts with their engines, the links between them, their disks, and the passing of time. */
#include "sim_disaster.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#define LAN_NS       30000
#define BYTE_PS      800
#define TICK_NS      (10 * SIM_MS)
#define RAFT_TICK_NR 10 /* ticks between two checks of the service */
#define START_NS_MAX (120 * SIM_SEC)
#define TASK_NS_MAX  (1200 * SIM_SEC)
#define META_BYTES   (16ull << 20) /* of a target */

struct hosts hosts;

struct link_cut {
	uint32_t         bytes_min;
	uint64_t         end_ns;
	enum na_sim_fate fate;
};
static struct link_cut cuts[DISASTER_ENGINE_MAX][DISASTER_ENGINE_MAX];

/** The replicas of the pool's service, as its last leader had them. */
static struct rdb_replica replicas[RDB_REPLICA_NR_MAX];
static uint32_t           replica_nr;

static void (*watch_fn)(void);

/* ---- sets of engines ---- */

uint32_t
hosts_engines_of(uint32_t host)
{
	return ((1u << sim_engines_per_host()) - 1) << host * sim_engines_per_host();
}

uint32_t
hosts_count(uint32_t engines)
{
	uint32_t nr = 0;

	for (uint32_t host = 0; host < sim.opts.host_nr; host++)
		nr += (engines & hosts_engines_of(host)) != 0;
	return nr;
}

uint32_t
hosts_living(void)
{
	D_ASSERT(sim.opts.engine_nr <= DISASTER_ENGINE_MAX);
	return ((1u << sim.opts.engine_nr) - 1) & ~hosts.dead;
}

uint32_t
hosts_running(void)
{
	uint32_t engines = 0;

	FOR_EACH_ENGINE(se, ~hosts.hung)
		engines |= (uint32_t)(se->state == SIM_ENGINE_UP) << se->rank;
	return engines;
}

uint32_t
hosts_in_service(void)
{
	const struct pool_map *map = sim_newest_map();
	uint32_t               engines = map == NULL ? 0 : hosts_living();

	for (uint32_t i = 0; map != NULL && i < pool_map_target_nr(map); i++)
		if (pool_map_target(map, i)->status != PO_COMP_ST_UPIN)
			engines &= ~(1u << pool_map_target(map, i)->rank);
	return engines;
}

bool
hosts_are_settled(void)
{
	const struct pool_map *map = sim_newest_map();

	if (hosts_running() != hosts_living() || hosts_in_service() != hosts_living() || pool_map_is_copying(map))
		return false;
	FOR_EACH_ENGINE(se, hosts_living())
		if (sim_pool_map(se) == NULL || pool_map_version(sim_pool_map(se)) != pool_map_version(map))
			return false;
	return pool_map_count(map, PO_ST_SERVES) == (uint32_t)__builtin_popcount(hosts_living()) * sim.opts.tgt_nr;
}

/* ---- the pool's service ---- */

static void
replicas_update(void)
{
	struct rdb_replica now[RDB_REPLICA_NR_MAX];
	uint32_t           nr = sim_service_replicas(now);

	if (nr == 0)
		return;
	memcpy(replicas, now, nr * sizeof(*now));
	replica_nr = nr;
}

uint32_t
hosts_service_engines(void)
{
	uint32_t engines = 0;

	replicas_update();
	for (uint32_t i = 0; i < replica_nr; i++)
		engines |= 1u << replicas[i].rank;
	return engines;
}

/** A replica without a vote may get one at any moment, so the majority must hold both with and without such replicas. */
bool
hosts_have_quorum(uint32_t engines)
{
	uint32_t voter_nr = 0, intact_voter_nr = 0, intact_nr = 0;

	replicas_update();
	for (uint32_t i = 0; i < replica_nr; i++) {
		bool intact = (engines >> replicas[i].rank & 1) != 0 && !sim.engines[replicas[i].rank].svc_gone;

		voter_nr += replicas[i].votes;
		intact_voter_nr += replicas[i].votes && intact;
		intact_nr += intact;
	}
	return 2 * intact_voter_nr > voter_nr && (2 * intact_nr > replica_nr || voter_nr == 1);
}

bool
hosts_keep_service(uint32_t engines)
{
	if (sim_arbiter_heir() != 0)
		return (sim_arbiter_heir() & engines) != 0;
	return hosts_have_quorum(engines) || (sim_arbiter_mirror() & engines & ~hosts.destroyed) != 0;
}

/* ---- links and disks ---- */

static enum na_sim_fate
message_fate(void *arg, uint32_t from, uint32_t to, size_t bytes, uint64_t *ret_delay_ns)
{
	*ret_delay_ns = psim_delay(LAN_NS) + bytes * BYTE_PS / 1000;
	if (from == PSIM_WORLD || to == PSIM_WORLD || MAX_OF(from, to) > sim.opts.engine_nr)
		return NA_SIM_ARRIVES;
	if (MAX_OF(from, to) <= DISASTER_ENGINE_MAX) {
		const struct link_cut *cut = &cuts[from - 1][to - 1];

		if (psim_now() < cut->end_ns && bytes >= cut->bytes_min)
			return cut->fate;
	}
	hosts.message_nr++;
	if (bytes > NA_MSG_BYTES_MAX) {
		hosts.transfer_bytes += bytes;
		*ret_delay_ns += hosts.transfer_delay_ns / 2; /* a transfer takes a round trip */
	}
	return NA_SIM_ARRIVES;
}

void
hosts_cut_links(uint32_t from, uint32_t to, uint32_t bytes_min, uint64_t end_ns)
{
	FOR_EACH_ENGINE(sender, from)
		FOR_EACH_ENGINE(receiver, to)
			cuts[sender->rank][receiver->rank] = (struct link_cut){bytes_min, end_ns, NA_SIM_LOST};
}

void
hosts_refuse_peers(uint32_t engines)
{
	const struct link_cut refusal = {.end_ns = DISASTER_NEVER, .fate = NA_SIM_REFUSED};

	FOR_EACH_ENGINE(se, engines)
		FOR_EACH_ENGINE(peer, ~engines)
			cuts[se->rank][peer->rank] = cuts[peer->rank][se->rank] = refusal;
}

void
hosts_mend_links(void)
{
	memset(cuts, 0, sizeof(cuts));
}

void
hosts_set_disk(struct sim_engine *se, uint32_t slow_x, bool hangs)
{
	struct bio_sim_policy policy = {.read_ns = 80000, .write_ns = 40000, .flush_ns = 200000, .slow_x = slow_x, .hangs = hangs};

	bio_sim_set_policy(se->disk, &policy);
	if (se->second_disk != NULL)
		bio_sim_set_policy(se->second_disk, &policy);
	hosts.has_hung |= hangs;
	hosts.hung = (hosts.hung & ~(1u << se->rank)) | (uint32_t)hangs << se->rank;
}

/* ---- time ---- */

static void
hosts_tick(void)
{
	static uint64_t tick_nr;

	for (uint32_t rank = 0; rank < MIN_OF(sim.opts.engine_nr, DISASTER_ENGINE_MAX); rank++) {
		if (sim.engines[rank].state != SIM_ENGINE_DOWN || psim_now() < hosts.back_ns[rank])
			continue;
		hosts.back_ns[rank] = DISASTER_NEVER;
		sim_engine_start(&sim.engines[rank]);
	}
	if (tick_nr++ % RAFT_TICK_NR == 0) {
		sim_raft_check();
		sim_lose_watch();
		replicas_update();
	}
	if (watch_fn != NULL)
		watch_fn();
}

void
hosts_set_watch(void (*watch)(void))
{
	watch_fn = watch;
}

void
hosts_sleep(uint64_t ns)
{
	for (uint64_t until = psim_now() + ns; psim_now() < until; hosts_tick())
		psim_sleep_ns(MIN_OF(until - psim_now(), TICK_NS));
}

void
hosts_await(bool (*cond)(void), uint64_t bound_ns, const char *what)
{
	for (uint64_t until = psim_now() + bound_ns; !cond(); hosts_sleep(TICK_NS))
		SIM_CHECK(psim_now() < until, "%s: not within %lu s", what, (unsigned long)(bound_ns / SIM_SEC));
}

/* ---- a client for one task ---- */

static struct {
	int (*fn)(daos_handle_t poh, void *arg);
	void *arg;
	int   rc;
} task;

static void
task_main(struct sim_client *sc)
{
	daos_handle_t poh;

	task.rc = daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL);
	if (task.rc != 0)
		return;
	task.rc = task.fn(poh, task.arg);
	(void)daos_pool_disconnect(poh, NULL);
}

static bool
task_has_ended(void)
{
	return !sim.clients[DISASTER_CLIENT_NR - 1].running;
}

int
hosts_client_run(int (*fn)(daos_handle_t poh, void *arg), void *arg)
{
	task.fn = fn;
	task.arg = arg;
	sim_client_start(&sim.clients[DISASTER_CLIENT_NR - 1], task_main);
	hosts_await(task_has_ended, TASK_NS_MAX, "a new client ends its calls");
	return task.rc;
}

/* ---- the beginning and the end ---- */

static bool
all_are_up(void)
{
	return sim_engines_up_nr() == sim.opts.engine_nr;
}

static bool
all_are_down(void)
{
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (sim.engines[i].state != SIM_ENGINE_DOWN)
			return false;
	return true;
}

void
hosts_set_up(uint32_t rebuild_after_s, uint64_t data_bytes)
{
	uint32_t    svc_nr = MIN_OF(2 * sim.opts.redun_fac + 1, sim.opts.host_nr);
	static char after[16];
	uint32_t    node = psim_mem_use(PSIM_WORLD);
	int         rc;

	snprintf(after, sizeof(after), "%u", rebuild_after_s);
	setenv("DAOS_REBUILD_AFTER", after, 1);
	(void)psim_mem_use(node);
	hosts.rebuild_after_ns = rebuild_after_s * SIM_SEC;
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		sim_engine_start(&sim.engines[i]);
	hosts_await(all_are_up, START_NS_MAX, "the engines start");
	hosts_sleep(2 * SIM_SEC);
	hosts_await(sim_group_known, START_NS_MAX, "the engines know of each other");
	rc = sim_pool_create("pool", sim.opts.engine_nr, svc_nr - (svc_nr % 2 == 0), META_BYTES * sim.opts.tgt_nr, data_bytes);
	SIM_CHECK(rc == 0, "the pool cannot be created: " DF_RC, DP_RC(rc));
}

static void (*director_fn)(struct sim_result *result);

static void
director_main(void *result)
{
	director_fn(result);
	hosts_set_watch(NULL);
	sim.ending = true;
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (sim.engines[i].state == SIM_ENGINE_UP)
			sim_engine_stop(&sim.engines[i]);
	hosts_await(all_are_down, START_NS_MAX, "the engines stop");
	psim_stop();
}

void
hosts_run(void (*direct)(struct sim_result *result), struct sim_result *ret)
{
	static const struct na_sim_policy policy = {.fate = message_fate, .lost_rma_ns = 5 * SIM_SEC};

	setenv("DAOS_BLOCK_CACHE_MB", "1", 1);
	setenv("DAOS_OBJ_RETRY_S", "20", 1); /* a call that waits for an absent host gives up soon, which keeps runs short */
	(void)sim_faults_init("none");
	na_sim_set_policy(sim.net, &policy);
	for (uint32_t rank = 0; rank < DISASTER_ENGINE_MAX; rank++)
		hosts.back_ns[rank] = DISASTER_NEVER;
	director_fn = direct;
	psim_node_start(1 + sim.opts.engine_nr + sim.opts.client_nr, "director", director_main, ret, NULL);
	if (psim_run() != PSIM_STOPPED)
		sim_fail("nothing can happen any more");
	ret->hash = psim_hash();
	ret->now_ns = psim_now();
	ret->step_nr = psim_step_nr();
	ret->op_nr = sim.op_nr;
	ret->fault_nr = sim.fault_nr;
	ret->raft_nr = sim_raft_checked_nr();
}
