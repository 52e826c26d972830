/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Scenarios that count what a rebuild costs, print the counts, and check them against their bounds.
 *
 * The network counts the copied bytes, as the bulk transfers between engines. That count does not depend on the engines' own
 * counters, which start again with each process. Writes of clients are not in it, because each member gets them from the client.
 */
#include "sim_disaster.h"

#include <stdlib.h>
#include "bio/bio_ram.h"
#include "placement/placement.h"
#include "pool/pool_internal.h"

#define BULK_BYTES 17408u /* just too large for a message */

#define SCAN_OBJS_PER_ENGINE 40u
#define SCAN_OBJ_BYTES       64u

#define RESTARTS_OBJ_NR    7000u
#define RESTARTS_DELAY_NS  (4 * SIM_SEC)
#define RESTARTS_PERIOD_NS (60 * SIM_SEC)
#define RESTARTS_NS_MIN    (600 * SIM_SEC)
#define RESTARTS_NS_MAX    (1800 * SIM_SEC)

#define ROLLING_OBJ_NR  400u
#define ROLLING_AWAY_NS (25 * SIM_SEC)

#define CROWDED_OBJ_NR     1600u
#define CROWDED_HOT_NR     256u
#define CROWDED_DATA_BYTES (32ull << 20)
#define CROWDED_SLOW_X     200u

#define KEYS_NR          4000u
#define KEYS_KEPT_ONE_IN 4u
#define KEYS_RECLAIM_NS  (90 * SIM_SEC)
#define KEYS_SLOW_X      20u

#define SETTLE_NS_MAX (300 * SIM_SEC)

void
counts_opts_set(struct sim_opts *opts)
{
	opts->client_nr = DISASTER_CLIENT_NR;
	opts->redun_fac = 1;
	opts->tgt_nr = opts->scenario == SIM_SCENARIO_ROLLING ? 2 : 1;
	if (opts->scenario != SIM_SCENARIO_SCAN && opts->scenario != SIM_SCENARIO_FILES) /* for those, sim_main.c sets the number */
		opts->engine_nr = opts->scenario == SIM_SCENARIO_ROLLING ? 10 : 4;
	opts->host_nr = opts->scenario == SIM_SCENARIO_ROLLING ? 5 : opts->engine_nr;
}

/** The engine that dies. It has no replica of the pool's service. */
static struct sim_engine *victim;

static void
victim_pick(void)
{
	const struct sim_pool *pool = &sim.pools[0];

	victim = &sim.engines[(pool->svc_ranks[pool->svc_nr - 1] + 1) % sim.opts.engine_nr];
}

static bool
victim_is_rebuilt(void)
{
	const struct pool_map *map = sim_newest_map();

	return map != NULL && pool_map_find(map, victim->rank, 0)->status == PO_COMP_ST_DOWNOUT && !pool_map_is_copying(map) &&
	       pool_map_count(map, PO_COMP_ST_UPIN) == pool_map_target_nr(map) - 1;
}

/* ---- the objects that a target lists ---- */

static void
scan_count(struct sim_result *result)
{
	struct ballast ballast = {.obj_nr = SCAN_OBJS_PER_ENGINE * sim.opts.engine_nr, .obj_bytes = SCAN_OBJ_BYTES};

	hosts_set_up(1, 4ull << 20);
	ballast_write(&ballast);
	victim_pick();
	sim_engine_kill(victim, true);
	hosts_await(victim_is_rebuilt, SETTLE_NS_MAX, "the lost engine is rebuilt");
	hosts_sleep(5 * SIM_SEC); /* the targets may scan once more, to remove what has moved away */
	for (struct sim_engine *se = sim.engines; se < sim.engines + sim.opts.engine_nr; se++) {
		const struct ds_pool *pool = sim_pool_of(se);

		if (pool == NULL)
			continue;
		result->scanned_nr = MAX_OF(result->scanned_nr, (uint64_t)pool->sp_scanned_objs);
		result->layout_nr = MAX_OF(result->layout_nr, (uint64_t)pool->sp_layout_nr);
	}
	printf("%u engines, %u objects: the busiest target listed %lu objects and computed %lu layouts\n", sim.opts.engine_nr,
	       ballast.obj_nr, (unsigned long)result->scanned_nr, (unsigned long)result->layout_nr);
	SIM_CHECK(result->scanned_nr > 0 && result->layout_nr > 0, "the engines have counted nothing");
	ballast_verify(&ballast);
}

/* ---- a rebuild during which engines restart ---- */

/** Returns how many objects of the ballast have a replica on the victim. */
static uint32_t
victim_obj_nr(const struct ballast *ballast)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < ballast->obj_nr; i++) {
		struct pl_layout *layout;

		SIM_CHECK(pl_obj_layout(sim_newest_map(), (daos_obj_id_t){.hi = ballast->oid_hi, .lo = i}, &layout) == 0,
			  "an object of the ballast has no layout");
		for (uint32_t shard = 0; shard < layout->shard_nr; shard++)
			nr += layout->shards[shard].rank == victim->rank;
		free(layout);
	}
	return nr;
}

/** Kills the surviving engines in turn. Each boots again within some seconds. */
static void
survivor_restart(uint32_t turn)
{
	struct sim_engine *se = &sim.engines[(victim->rank + 1 + turn % (sim.opts.engine_nr - 1)) % sim.opts.engine_nr];

	sim_engine_kill(se, psim_below(2) == 0);
	hosts.back_ns[se->rank] = psim_now() + psim_between(SIM_SEC, 10 * SIM_SEC);
	sim.fault_nr++;
}

static void
restarts_count(void)
{
	struct ballast ballast = {.obj_nr = RESTARTS_OBJ_NR, .obj_bytes = BULK_BYTES};
	uint64_t       lost_bytes, begin_ns, took_ns;
	uint32_t       restart_nr = 0;

	hosts_set_up(1, 128ull << 20);
	ballast_write(&ballast);
	victim_pick();
	lost_bytes = (uint64_t)victim_obj_nr(&ballast) * ballast.obj_bytes;
	hosts.transfer_bytes = 0;
	hosts.transfer_delay_ns = RESTARTS_DELAY_NS;
	sim_engine_kill(victim, true);
	for (begin_ns = psim_now(); !victim_is_rebuilt() && psim_now() < begin_ns + RESTARTS_NS_MAX; hosts_sleep(SIM_SEC)) {
		if (psim_now() >= begin_ns + (restart_nr + 1) * RESTARTS_PERIOD_NS)
			survivor_restart(restart_nr++);
		if (hosts.transfer_bytes > 2 * lost_bytes)
			break;
	}
	took_ns = psim_now() - begin_ns;
	printf("%lu bytes were lost; in %lu s with %u restarts the engines copied %lu bytes, %.2f times as many\n",
	       (unsigned long)lost_bytes, (unsigned long)(took_ns / SIM_SEC), restart_nr, (unsigned long)hosts.transfer_bytes,
	       (double)hosts.transfer_bytes / lost_bytes);
	SIM_CHECK(2 * hosts.transfer_bytes <= 3 * lost_bytes, "the rebuild has copied more than 1.5 times the lost bytes");
	SIM_CHECK(victim_is_rebuilt(), "the rebuild does not end");
	SIM_CHECK(hosts.transfer_bytes >= lost_bytes, "the rebuild has ended, but fewer bytes were counted than were lost");
	SIM_CHECK(took_ns >= RESTARTS_NS_MIN, "the rebuild took less than ten minutes; give the scenario more objects");
	hosts.transfer_delay_ns = 0;
	hosts.dead = 1u << victim->rank;
	sim_equal_verify(hosts_are_settled);
	ballast_verify(&ballast);
}

/* ---- a rolling restart ---- */

static uint32_t restarting;

static bool
restarting_are_down(void)
{
	FOR_EACH_ENGINE(se, restarting)
		if (se->state != SIM_ENGINE_DOWN)
			return false;
	return true;
}

/** Stops the engines of a host in an orderly way, starts them again one after the other, and waits until they are in service. */
static void
host_restart(uint32_t host)
{
	restarting = hosts_engines_of(host);
	census_take();
	FOR_EACH_ENGINE(se, restarting)
		sim_engine_stop(se);
	hosts_set_watch(NULL); /* a census cannot look into an engine that is about to stop */
	hosts_await(restarting_are_down, SETTLE_NS_MAX, "the engines of a host stop");
	FOR_EACH_ENGINE(se, restarting) {
		census_freeze(se);
		hosts.back_ns[se->rank] = psim_now() + ROLLING_AWAY_NS + psim_below(3 * SIM_SEC);
	}
	hosts_set_watch(census_watch);
	hosts_await(hosts_are_settled, SETTLE_NS_MAX, "a restarted host is in service");
	sim.fault_nr++;
}

/** The census fails the run if a replica is emptied. */
static void
rolling_count(void)
{
	struct ballast ballast = {.obj_nr = ROLLING_OBJ_NR, .obj_bytes = BULK_BYTES};
	uint64_t       written_bytes;

	hosts_set_up(300, 32ull << 20);
	ballast_write(&ballast);
	values_start();
	hosts_sleep(60 * SIM_SEC); /* a resync may copy the writes of the last moments before a stop again */
	hosts.troubled = true;
	hosts.tolerance = 1;
	hosts.transfer_bytes = 0;
	written_bytes = values_bulk_bytes();
	values_set_load(VALUES_WRITE, 4 * SIM_SEC);
	for (uint32_t host = 0; host < sim.opts.host_nr; host++)
		host_restart(host);
	values_set_load(VALUES_IDLE, 0);
	written_bytes = values_bulk_bytes() - written_bytes;
	printf("%lu bytes were stored before, and %lu were written during the restarts; the engines copied %lu bytes\n",
	       (unsigned long)ballast.obj_nr * ballast.obj_bytes, (unsigned long)written_bytes,
	       (unsigned long)hosts.transfer_bytes);
	SIM_CHECK(hosts.transfer_bytes <= written_bytes, "the restarts have copied more than was written meanwhile");
	SIM_CHECK(hosts.transfer_bytes > 0, "the restarts have copied nothing, so the scenario shows nothing");
	judge_health();
	ballast_verify(&ballast);
	values_stop();
}

/* ---- a rebuild beside busy writers, in a pool that has little free space ---- */

/** A round of copying holds back the space of what the writers overwrite. ballast_write() fails the run if they find none. */
static void
crowded_count(void)
{
	struct ballast ballast = {.obj_nr = CROWDED_OBJ_NR, .obj_bytes = BULK_BYTES};
	struct ballast hot = {.obj_nr = CROWDED_HOT_NR, .obj_bytes = BULK_BYTES};
	uint64_t       begin_ns;
	uint32_t       version;

	hosts_set_up(1, CROWDED_DATA_BYTES);
	ballast_write(&ballast);
	FOR_EACH_ENGINE(se, hosts_living())
		hosts_set_disk(se, CROWDED_SLOW_X, false);
	victim_pick();
	version = pool_map_version(sim_newest_map());
	sim_engine_kill(victim, true);
	for (begin_ns = psim_now(); !victim_is_rebuilt(); ballast_write(&hot))
		SIM_CHECK(psim_now() < begin_ns + SETTLE_NS_MAX, "the rebuild does not end");
	version = pool_map_version(sim_newest_map()) - version;
	printf("the rebuild took %lu s and %u versions of the map\n", (unsigned long)((psim_now() - begin_ns) / SIM_SEC), version);
	SIM_CHECK(version > 3, "no writer has ended a round, so the scenario shows nothing");
	FOR_EACH_ENGINE(se, hosts_living())
		hosts_set_disk(se, 0, false);
	hosts.dead = 1u << victim->rank;
	sim_equal_verify(hosts_are_settled);
	ballast_verify(&ballast);
}

/* ---- one object with many small keys, most of them removed ---- */

static bool
is_on_victim(daos_obj_id_t oid)
{
	struct pl_layout *layout;
	bool              is_on = false;

	SIM_CHECK(pl_obj_layout(sim_newest_map(), oid, &layout) == 0, "an object has no layout");
	for (uint32_t shard = 0; shard < layout->shard_nr; shard++)
		is_on |= layout->shards[shard].rank == victim->rank;
	free(layout);
	return is_on;
}

static int
key_write(daos_handle_t oh, uint64_t nr)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(nr), .iod_nr = 1};
	d_iov_t    key;
	int        rc;

	d_iov_set(&key, &nr, sizeof(nr));
	iod.iod_name = key;
	rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &key, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &key}, NULL);
	return rc != 0 || nr % KEYS_KEPT_ONE_IN == 0 ? rc : daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &key, NULL);
}

/** The snapshot keeps the punches, as it does in a quota's ledger after a backup. */
static int
keys_write(daos_handle_t poh, void *arg)
{
	daos_obj_id_t oid = {0};
	daos_handle_t coh, oh;
	daos_epoch_t  snapshot;
	int           rc = daos_cont_create_with_label(poh, "keys", NULL, NULL, NULL);

	rc = rc ?: daos_cont_open(poh, "keys", DAOS_COO_RW, &coh, NULL, NULL);
	rc = rc ?: daos_cont_create_snap(coh, &snapshot, NULL, NULL);
	for (uint64_t lo = 1; rc == 0 && (lo == 1 || !is_on_victim(oid)); lo++) {
		oid = (daos_obj_id_t){.lo = lo};
		rc = daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_RP_2G1, 0, 0);
	}
	rc = rc ?: daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL);
	for (uint64_t nr = 0; nr < KEYS_NR && rc == 0; nr++)
		rc = key_write(oh, nr);
	psim_sleep_ns(KEYS_RECLAIM_NS);
	rc = rc ?: daos_obj_close(oh, NULL);
	return rc ?: daos_cont_close(coh, NULL);
}

static uint64_t
flushes_count(void)
{
	uint64_t nr = 0;

	FOR_EACH_ENGINE(se, hosts_living()) {
		struct bio_ram_stat stat;

		bio_ram_stat(se->disk, &stat);
		nr += stat.flush_nr;
	}
	return nr;
}

static void
keys_count(void)
{
	uint64_t flush_nr;

	hosts_set_up(1, 4ull << 20);
	victim_pick();
	SIM_CHECK(hosts_client_run(keys_write, NULL) == 0, "the keys cannot be written");
	sim_engine_kill(victim, true);
	hosts.dead = 1u << victim->rank;
	FOR_EACH_ENGINE(se, hosts_living())
		hosts_set_disk(se, KEYS_SLOW_X, false);
	flush_nr = flushes_count();
	hosts.message_nr = 0;
	hosts_await(victim_is_rebuilt, SETTLE_NS_MAX, "the lost engine is rebuilt");
	flush_nr = flushes_count() - flush_nr;
	printf("%u keys, of which %u have a value: the rebuild took %lu flushes and %lu messages\n", KEYS_NR,
	       KEYS_NR / KEYS_KEPT_ONE_IN, (unsigned long)flush_nr, (unsigned long)hosts.message_nr);
	SIM_CHECK(flush_nr <= KEYS_NR / 20, "the rebuild took more than one flush for 20 keys");
	SIM_CHECK(hosts.message_nr <= 8ul * (KEYS_NR / KEYS_KEPT_ONE_IN), "the rebuild took more than four requests for a value");
	SIM_CHECK(hosts.message_nr >= KEYS_NR / KEYS_KEPT_ONE_IN, "the rebuild has copied too little to show anything");
	sim_equal_verify(hosts_are_settled);
}

void
counts_direct(struct sim_result *result)
{
	if (sim.opts.scenario == SIM_SCENARIO_SCAN)
		scan_count(result);
	else if (sim.opts.scenario == SIM_SCENARIO_RESTARTS)
		restarts_count();
	else if (sim.opts.scenario == SIM_SCENARIO_CROWDED)
		crowded_count();
	else if (sim.opts.scenario == SIM_SCENARIO_KEYS)
		keys_count();
	else if (sim.opts.scenario == SIM_SCENARIO_FILES)
		counts_of_files(result);
	else
		rolling_count();
}
