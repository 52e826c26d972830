/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The events of a disaster. They ignore the pool's redundancy factor. They spare only what no administrator could do without: a
 * majority of the pool service's replicas or its mirror keeps its disks, and enough hosts live to hold the data cells of a stripe.
 */
#include "sim_disaster.h"

#include "engine/engine_internal.h"

#define LARGE_BYTES       1400 /* a path with a wrong MTU drops messages from about this size on */
#define BRIEF_HANG_NS_MAX (15 * SIM_SEC)
#define CLOCK_STEP_NS_MAX (12 * 3600 * SIM_SEC)
#define FULL_OBJ_BYTES    (64u << 10)
#define IMAGE_AGE_NS      (2 * SIM_SEC)  /* the system detects an image only if it lacks a write that came so much later */
#define CATCH_UP_NS       (10 * SIM_SEC) /* a replica of the service needs less to catch up with its leader */

const char *const disaster_event_names[DISASTER_EVENT_NR] = {
	[DISASTER_ROT] = "rot",       [DISASTER_AWAY] = "away",     [DISASTER_DIE] = "die",   [DISASTER_BLACKOUT] = "blackout",
	[DISASTER_LOSE] = "lose",     [DISASTER_REWIND] = "rewind", [DISASTER_HANG] = "hang", [DISASTER_SLOW] = "slow",
	[DISASTER_ONEWAY] = "oneway", [DISASTER_LARGE] = "large",   [DISASTER_FULL] = "full", [DISASTER_CLOCK] = "clock",
	[DISASTER_DISK] = "disk",
};

static struct bio_ram *images[DISASTER_ENGINE_MAX], *second_images[DISASTER_ENGINE_MAX];
static uint32_t        images_with_replica; /**< engines whose images hold a replica of the pool's service */
static uint32_t        replicas_rewound;    /**< engines that have got such an image back */

/* ---- choices ---- */

/** Returns the engines of a host that passes @test, or 0 if there is none. */
static uint32_t
host_pick(bool (*test)(uint32_t engines))
{
	uint32_t first = psim_below(sim.opts.host_nr);

	for (uint32_t i = 0; i < sim.opts.host_nr; i++) {
		uint32_t engines = hosts_engines_of((first + i) % sim.opts.host_nr);

		if ((engines & hosts.dead) == 0 && test(engines))
			return engines;
	}
	return 0;
}

/** Returns all of @engines, or in one case of three only the first. */
static uint32_t
engines_pick(uint32_t engines)
{
	return psim_below(3) == 0 ? engines & -engines : engines;
}

static bool
host_runs(uint32_t engines)
{
	return (engines & ~hosts_running()) == 0;
}

static bool
host_may_lose_disks(uint32_t engines)
{
	return hosts_keep_service(hosts_living() & ~engines);
}

static bool
host_may_die(uint32_t engines)
{
	return host_may_lose_disks(engines) && hosts_count(hosts_living() & ~engines) >= MAX_OF(sim.opts.ec_data_nr, 1u);
}

/**
 * Raft is not safe if a replica forgets its log while others are away, or if old images form a majority of an old configuration.
 * So a host with a replica is rewound only beside a working service, and only one host of a run gets an old replica back.
 */
static bool
host_may_be_rewound(uint32_t engines)
{
	uint32_t service = hosts_service_engines() | sim_arbiter_mirror();

	if (images[__builtin_ctz(engines)] == NULL || (engines & (hosts.destroyed | sim_arbiter_heir())) != 0)
		return false;
	if ((engines & images_with_replica) != 0 && (replicas_rewound & ~engines) != 0)
		return false;
	return (engines & service) == 0 ||
	       (hosts_have_quorum(hosts_living() & ~engines) && host_runs(service & ~engines) && (service & hosts.partial) == 0);
}

/** Returns when a host boots: before it is excluded, around the start of its rebuild, or only when the episode ends. */
static uint64_t
return_time(void)
{
	switch (psim_below(4)) {
	case 0:
		return psim_now() + psim_between(SIM_SEC / 2, 10 * SIM_SEC);
	case 1:
		return psim_now() + psim_between(10 * SIM_SEC, 40 * SIM_SEC + hosts.rebuild_after_ns);
	default:
		return psim_below(2) == 0 ? DISASTER_NEVER : psim_now() + psim_between(20 * SIM_SEC, 150 * SIM_SEC);
	}
}

/* ---- hosts that stop ---- */

static void
engines_stop(uint32_t engines, bool power_loss, uint64_t back_ns)
{
	FOR_EACH_ENGINE(se, engines) {
		if (se->state != SIM_ENGINE_DOWN) {
			census_freeze(se);
			sim_engine_kill(se, power_loss);
		}
		hosts_set_disk(se, 0, false);
		hosts.back_ns[se->rank] = back_ns;
	}
}

/** The engines are stopped. */
static void
second_disks_return(uint32_t engines)
{
	FOR_EACH_ENGINE(se, engines)
		se->absent_disk = NULL;
	hosts.partial &= ~engines;
}

static void
engines_destroy(uint32_t engines, bool rewound, uint64_t back_ns)
{
	engines_stop(engines, true, back_ns);
	second_disks_return(engines);
	FOR_EACH_ENGINE(se, engines) {
		census_destroy(se, rewound);
		se->svc_gone = true;
	}
}

static uint32_t
strike_away(void)
{
	uint32_t engines = engines_pick(host_pick(host_runs));
	bool     power_loss = psim_below(2) == 0;

	engines_stop(engines, power_loss, return_time());
	return engines;
}

static uint32_t
strike_die(void)
{
	uint32_t engines = host_pick(host_may_die);

	engines_destroy(engines, false, DISASTER_NEVER);
	hosts.dead |= engines;
	return engines;
}

/** All hosts lose power. Most of them boot within seconds, and the others up to minutes later. */
static uint32_t
strike_blackout(void)
{
	for (uint32_t host = 0; host < sim.opts.host_nr; host++) {
		uint64_t back_ns = psim_below(3) == 0 ? return_time() : psim_now() + psim_between(SIM_SEC, 8 * SIM_SEC);

		engines_stop(hosts_engines_of(host) & hosts_living(), true, back_ns);
	}
	return hosts_living();
}

void
events_lose(uint32_t engines, uint64_t back_ns)
{
	engines_destroy(engines, false, back_ns);
	FOR_EACH_ENGINE(se, engines)
		se->disk_lost = true;
}

static uint32_t
strike_lose(void)
{
	uint32_t engines = engines_pick(host_pick(host_may_lose_disks));

	events_lose(engines, return_time());
	return engines;
}

void
events_save_images_of(uint32_t engines)
{
	FOR_EACH_ENGINE(se, engines) {
		bio_ram_destroy(images[se->rank]);
		images[se->rank] = bio_sim_image_save(se->disk);
		bio_ram_destroy(second_images[se->rank]);
		second_images[se->rank] = se->second_disk == NULL ? NULL : bio_sim_image_save(se->second_disk);
		images_with_replica |= hosts_service_engines() & 1u << se->rank;
	}
}

void
events_save_images(void)
{
	for (uint32_t host = 0; host < sim.opts.host_nr; host++) {
		if (psim_below(2) == 0)
			continue; /* the host keeps the image of an earlier episode, if it has one */
		events_save_images_of(hosts_engines_of(host) & hosts_living());
	}
	hosts_sleep(IMAGE_AGE_NS);
}

void
events_rewind(uint32_t engines, uint64_t back_ns)
{
	engines_destroy(engines, true, back_ns);
	FOR_EACH_ENGINE(se, engines) {
		sim_log("%s gets an older image of its disk", se->name);
		bio_sim_image_restore(se->disk, images[se->rank]);
		if (se->second_disk != NULL)
			bio_sim_image_restore(se->second_disk, second_images[se->rank]);
		sim_raft_forget(se);
	}
	hosts.missed |= engines;
	replicas_rewound |= engines & images_with_replica;
}

static uint32_t
strike_rewind(void)
{
	uint32_t engines = engines_pick(host_pick(host_may_be_rewound));
	bool     has_replica = (engines & hosts_service_engines()) != 0;
	uint64_t away_ns = psim_between(SIM_SEC / 2, psim_below(2) == 0 ? 3 * SIM_SEC : 40 * SIM_SEC);

	events_rewind(engines, psim_now() + away_ns);
	if (has_replica)
		hosts_sleep(away_ns + CATCH_UP_NS);
	return engines;
}

/* ---- hosts that go on running ---- */

/** The disk answers again after some seconds, or it hangs until the end of the episode. */
static uint32_t
strike_hang(void)
{
	uint32_t engines = engines_pick(host_pick(host_runs));

	FOR_EACH_ENGINE(se, engines) {
		census_freeze(se);
		hosts_set_disk(se, 0, true);
	}
	if (engines == 0 || psim_below(3) != 0)
		return engines;
	hosts_sleep(psim_between(SIM_SEC, BRIEF_HANG_NS_MAX));
	FOR_EACH_ENGINE(se, engines)
		hosts_set_disk(se, 0, false);
	return engines;
}

static int
second_disk_look(struct engine *eng, void *ret_tgts)
{
	*(uint32_t *)ret_tgts = 0;
	for (uint32_t t = 0; t < sim.opts.tgt_nr; t++)
		*(uint32_t *)ret_tgts |= (uint32_t)dss_dev_serves(eng, 1, sim.pools[0].uuid, t) << t;
	return 0;
}

static int
second_disk_fail(struct engine *eng, void *arg)
{
	bio_dev_set_faulty(eng->devs[1].dev);
	return 0;
}

static bool
host_has_its_shards(uint32_t engines)
{
	return host_runs(engines) && (engines & (hosts.partial | (hosts.destroyed & ~hosts_in_service()))) == 0 &&
	       sim_pool_map(&sim.engines[__builtin_ctz(engines)]) != NULL;
}

/** One of an engine's two disks fails, or is absent after a power cut. Each start lacks it until the episode ends. */
static uint32_t
strike_disk(void)
{
	uint32_t engines = host_pick(host_has_its_shards);

	engines &= -engines;
	FOR_EACH_ENGINE(se, engines) {
		(void)!sim_engine_do(se, second_disk_look, &hosts.absent_tgts[se->rank]);
		se->absent_disk = se->second_disk;
		hosts.has_hung = true;
		hosts.partial |= engines;
		if (psim_below(2) == 0)
			(void)!sim_engine_do(se, second_disk_fail, NULL);
		else
			engines_stop(engines, true, psim_now() + psim_between(SIM_SEC / 2, 30 * SIM_SEC + hosts.rebuild_after_ns));
		census_freeze(se);
	}
	return engines;
}

static uint32_t
strike_slow(void)
{
	uint32_t engines = engines_pick(host_pick(host_runs));

	FOR_EACH_ENGINE(se, engines)
		hosts_set_disk(se, psim_between(50, 5000), false);
	return engines;
}

/** The links between one host and either one other host or all of them drop messages of @bytes_min, in one direction. */
static uint32_t
strike_links(uint32_t bytes_min)
{
	uint32_t engines = host_pick(host_runs);
	uint32_t peers = (psim_below(3) == 0 ? host_pick(host_runs) : hosts_living()) & ~engines;
	uint64_t end_ns = psim_now() + psim_between(2 * SIM_SEC, 90 * SIM_SEC);

	if (peers == 0)
		return 0;
	if (psim_below(2) == 0)
		hosts_cut_links(engines, peers, bytes_min, end_ns);
	else
		hosts_cut_links(peers, engines, bytes_min, end_ns);
	return engines;
}

static uint32_t
strike_clock(void)
{
	uint32_t engines = host_pick(host_runs);
	int64_t  skew_ns = (int64_t)psim_below(2 * CLOCK_STEP_NS_MAX) - (int64_t)CLOCK_STEP_NS_MAX;

	FOR_EACH_ENGINE(se, engines)
		psim_node_skew(se->node, skew_ns);
	return engines;
}

/** The pool is filled, a host dies, and its rebuild runs out of space. The data that filled the pool is then deleted. */
static uint32_t
strike_full(void)
{
	struct ballast ballast = {.obj_nr = UINT32_MAX, .obj_bytes = FULL_OBJ_BYTES};
	uint32_t       engines;

	if (hosts.troubled || hosts.tolerance == 0 || hosts_count(hosts_living()) <= sim.opts.redun_fac + 1 ||
	    host_pick(host_may_die) == 0)
		return 0;
	hosts.full = hosts.troubled = true;
	values_set_load(VALUES_WRITE, 10 * SIM_SEC);
	ballast_write(&ballast);
	sim_log("the pool is full after %u objects", ballast.written_nr);
	census_take();
	engines = strike_die();
	hosts_sleep(hosts.rebuild_after_ns + psim_between(15 * SIM_SEC, 40 * SIM_SEC));
	ballast_punch(&ballast);
	sim_log("the objects that filled the pool are deleted");
	return engines;
}

/* ---- for the director ---- */

static uint32_t
strike_by_kind(enum disaster_event event)
{
	switch (event) {
	case DISASTER_AWAY:
		return strike_away();
	case DISASTER_DIE:
		return strike_die();
	case DISASTER_BLACKOUT:
		return strike_blackout();
	case DISASTER_LOSE:
		return strike_lose();
	case DISASTER_REWIND:
		return strike_rewind();
	case DISASTER_HANG:
		return strike_hang();
	case DISASTER_DISK:
		return strike_disk();
	case DISASTER_SLOW:
		return strike_slow();
	case DISASTER_ONEWAY:
		return strike_links(0);
	case DISASTER_LARGE:
		return strike_links(LARGE_BYTES);
	case DISASTER_FULL:
		return strike_full();
	case DISASTER_ROT: /* It strikes when the episode begins. */
		return 0;
	default:
		return strike_clock();
	}
}

bool
events_strike(enum disaster_event event)
{
	bool     was_troubled = hosts.troubled;
	uint32_t engines;

	census_take();
	hosts.troubled |= event != DISASTER_FULL;
	engines = strike_by_kind(event);
	hosts.troubled = was_troubled || engines != 0;
	if (engines == 0)
		return false;
	sim_log("event: %s, engines %x", disaster_event_names[event], engines);
	psim_trace("fault", event, engines, 0);
	sim.fault_nr++;
	return true;
}

void
events_hold(void)
{
	hosts_mend_links();
	FOR_EACH_ENGINE(se, ~hosts.hung)
		hosts_set_disk(se, 0, false);
	FOR_EACH_ENGINE(se, hosts_living())
		hosts.back_ns[se->rank] = DISASTER_NEVER;
}

/** A host whose disk hangs or has failed is switched off and on. */
void
events_end(void)
{
	uint64_t within_ns = psim_below(2) == 0 ? 2 * SIM_SEC : 40 * SIM_SEC;

	events_hold();
	engines_stop(hosts.hung | hosts.partial, true, DISASTER_NEVER);
	second_disks_return(hosts.partial);
	FOR_EACH_ENGINE(se, hosts_living())
		if (se->state == SIM_ENGINE_DOWN)
			hosts.back_ns[se->rank] = psim_now() + psim_below(within_ns);
}
