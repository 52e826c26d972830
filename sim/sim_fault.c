/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The weather. Each kind of fault comes at random times, at the mean interval its profile gives it, strikes, and is
 * mended after a while. No fault takes from the cluster what it promises to survive without: partitions heal, engines come
 * back, and with their disks but for as many as objects survive (sim_lose.c).
 */
#include "sim.h"
#include "sim_members.h"
#include "sim_partial.h"

#include <daos_errno.h>
#include <string.h>
#include "placement/pool_map.h"
#include "umem/umem_log.h"

#define NODE_MAX    128u /**< more nodes than this have no weather between them */
#define LAN_NS      30000
#define BYTE_PS     800 /* picoseconds */
#define DOWN_MAX    2u
#define SKEW_NS_MAX (100 * SIM_MS)        /**< of a clock that is kept in time */
#define STEP_NS_MAX (12 * 3600 * SIM_SEC) /**< of one that is set by hand, or starts in another time zone */

const char *const sim_fault_names[SIM_F_NR] = {
	[SIM_F_KILL] = "kill",
	[SIM_F_POWER] = "power",
	[SIM_F_STOP] = "stop",
	[SIM_F_PARTITION] = "partition",
	[SIM_F_ONEWAY] = "oneway",
	[SIM_F_RESET] = "reset",
	[SIM_F_SLOW_LINK] = "slow-link",
	[SIM_F_FLAKY] = "flaky",
	[SIM_F_SLOW_DISK] = "slow-disk",
	[SIM_F_CRASH_IO] = "crash-io",
	[SIM_F_SHORT_IO] = "short-io",
	[SIM_F_CLIENT_KILL] = "client-kill",
	[SIM_F_CLOCK] = "clock",
	[SIM_F_TWICE] = "twice",
	[SIM_F_READ_ERROR] = "read-error",
	[SIM_F_NO_MEMORY] = "no-memory",
	[SIM_F_ROT] = "rot",
	[SIM_F_ROT_META] = "rot-meta",
	[SIM_F_SPLIT] = "split",
	[SIM_F_LEADER] = "leader",
	[SIM_F_PAUSE] = "pause",
	[SIM_F_LOSE] = "lose",
	[SIM_F_STALL] = "stall",
	[SIM_F_BLACKOUT] = "blackout",
	[SIM_F_WEAR] = "wear",
	[SIM_F_WEAR_LOG] = "wear-log",
	[SIM_F_LOSE_PAGES] = "lose-pages",
	[SIM_F_WRITE_ERROR] = "write-error",
};

struct profile {
	const char *name;
	uint32_t    mean_s[SIM_F_NR]; /**< between two of a kind; 0: never */
	bool        fills;            /**< the pool is small, and a workload fills it */
	bool        years;            /**< sim_years.c */
	bool        members;          /**< sim_members.c */
	bool        unplugs;          /**< engines have two disks, and may start without one */
	bool        is_reckless;      /**< rot may hit all copies of a value, which excuses errors */
};
#define CRASHES(kill, power, stop, io) [SIM_F_KILL] = kill, [SIM_F_POWER] = power, [SIM_F_STOP] = stop, [SIM_F_CRASH_IO] = io
/* Of the whole network, and where it hurts most: replicas of a service without their leader, clients with either. */
#define SPLITS(split, leader) [SIM_F_SPLIT] = split, [SIM_F_LEADER] = leader
#define LINKS(part, one, rst, slow, flaky)                                                                             \
	[SIM_F_PARTITION] = part, [SIM_F_ONEWAY] = one, [SIM_F_RESET] = rst, [SIM_F_SLOW_LINK] = slow, [SIM_F_FLAKY] = flaky
static const struct profile profiles[] = {
	{"none", {0}},
	{"default",
	 {CRASHES(90, 120, 240, 150), LINKS(120, 150, 40, 60, 80), SPLITS(300, 300), [SIM_F_SLOW_DISK] = 60,
	  [SIM_F_CLIENT_KILL] = 100, [SIM_F_CLOCK] = 60, [SIM_F_PAUSE] = 120, [SIM_F_LOSE] = 60}},
	{"network", {LINKS(40, 50, 15, 30, 30), SPLITS(80, 60), [SIM_F_CLOCK] = 40, [SIM_F_TWICE] = 40, [SIM_F_PAUSE] = 60}},
	{"disk", {CRASHES(0, 60, 0, 60), [SIM_F_SLOW_DISK] = 30, [SIM_F_SHORT_IO] = 20, [SIM_F_READ_ERROR] = 30}},
	{"crash", {CRASHES(40, 40, 90, 60), [SIM_F_CLIENT_KILL] = 40, [SIM_F_CLOCK] = 60, [SIM_F_LOSE] = 20}},
	{"storm",
	 {CRASHES(30, 40, 90, 40), LINKS(40, 50, 10, 20, 20), SPLITS(80, 60), [SIM_F_SLOW_DISK] = 20, [SIM_F_SHORT_IO] = 20,
	  [SIM_F_CLIENT_KILL] = 30, [SIM_F_CLOCK] = 20, [SIM_F_PAUSE] = 40, [SIM_F_LOSE] = 10}},
	{"outage",
	 {CRASHES(40, 40, 0, 0),
	  LINKS(0, 60, 0, 0, 0), [SIM_F_CLOCK] = 60, [SIM_F_LOSE] = 40, [SIM_F_STALL] = 15, [SIM_F_BLACKOUT] = 60}},
	{"members", {CRASHES(50, 80, 0, 0)}, .members = true},
	{"cable", {CRASHES(25, 25, 0, 0), [SIM_F_CLIENT_KILL] = 30}, .unplugs = true},
	{"partial", {0}}, /* sim_partial.c */
	{"memory", {CRASHES(60, 0, 0, 0), [SIM_F_NO_MEMORY] = 8}},
	{"full", {CRASHES(60, 60, 0, 0), [SIM_F_CLIENT_KILL] = 60}, .fills = true},
	{"rot", {CRASHES(60, 60, 90, 0), [SIM_F_ROT] = 2}},
	{"wear", {CRASHES(30, 30, 15, 0), [SIM_F_WEAR] = 1, [SIM_F_WEAR_LOG] = 5}},
	{"ruin",
	 {CRASHES(90, 90, 90, 0), [SIM_F_ROT] = 10, [SIM_F_WEAR] = 3, [SIM_F_WEAR_LOG] = 5, [SIM_F_LOSE_PAGES] = 8,
	  [SIM_F_WRITE_ERROR] = 60}},
	{"decay", {CRASHES(60, 60, 90, 0), [SIM_F_ROT] = 2}, .is_reckless = true},
	{"wreck", {CRASHES(60, 60, 60, 0), [SIM_F_ROT] = 10, [SIM_F_ROT_META] = 3, [SIM_F_LOSE_PAGES] = 20}, .is_reckless = true},
	{"years",
	 {CRASHES(3600, 5400, 7200, 7200), LINKS(5400, 7200, 1800, 3600, 3600), SPLITS(7200, 7200), [SIM_F_SLOW_DISK] = 3600,
	  [SIM_F_CLIENT_KILL] = 3600, [SIM_F_CLOCK] = 7200, [SIM_F_PAUSE] = 3600, [SIM_F_LOSE] = 600},
	 .years = true},
};

struct pair {
	bool     cut;
	bool     refuses; /**< when cut: the sender is told at once */
	uint32_t slow_x;
	uint32_t flaky_ppm;
	uint32_t twice_ppm;
};

/** A fault that lets calls fail with errors of its own: how often it is there now, and when it was last. */
struct trouble {
	uint32_t now_nr;
	uint64_t last_ns;
};

static struct {
	const struct profile *profile;
	struct psim_event     next[SIM_F_NR];
	struct pair           pairs[NODE_MAX][NODE_MAX];
	bool                  split, split_refuses; /**< the network is in two parts */
	bool                  side[NODE_MAX];       /**< the part that each node is in */
	uint32_t              ends_in[NODE_MAX]; /* killed at the nth message it sends; 0: not */
	uint32_t              node_nr;
	bool                  over;
	struct trouble        io_errors, no_memory;
	bool                  disks_bad[SIM_ENGINE_MAX], memory_bad[SIM_ENGINE_MAX]; /* by rank */
	bool                  rotten, ruined;
	uint64_t              exposed_ns; /**< when an engine with intact data was last out of service */
	bool                  stepped; /**< a clock was set by more than clocks may differ */
} weather;

static void
trouble_begin(struct trouble *t, bool *bad)
{
	*bad = true;
	t->now_nr++;
}

static void
trouble_end(struct trouble *t, bool *bad)
{
	if (!*bad)
		return;
	*bad = false;
	t->now_nr--;
	t->last_ns = psim_now();
}

static bool
trouble_since(const struct trouble *t, uint64_t since_ns)
{
	return t->now_nr > 0 || (t->last_ns != 0 && t->last_ns >= since_ns);
}

/** Unless the profile is reckless, only as many engines lose data as every value survives. The seed chooses them. */
static bool
is_frail(uint32_t rank)
{
	return (rank + sim.opts.seed) % sim.opts.engine_nr < sim.opts.redun_fac;
}

static bool
is_reckless(void)
{
	return weather.profile->is_reckless || sim.opts.redun_fac == 0;
}

void
sim_faults_watch(void)
{
	const struct pool_map *map = weather.rotten ? sim_newest_map() : NULL;

	for (uint32_t id = 0; map != NULL && id < pool_map_target_nr(map); id++) {
		const struct pool_target *tgt = pool_map_target(map, id);

		if (!is_frail(tgt->rank) && (tgt->status != PO_COMP_ST_UPIN || sim.engines[tgt->rank].state != SIM_ENGINE_UP))
			weather.exposed_ns = psim_now();
	}
}

/** May every copy of a value that was in service have been corrupt, at some time since @since_ns? */
static bool
rot_excuses(uint64_t since_ns)
{
	sim_faults_watch();
	return weather.rotten && (is_reckless() || (!sim.verifying && weather.exposed_ns >= since_ns));
}

/** What a disk's trouble is told as. */
static bool
is_media_error(int rc)
{
	return rc == -DER_CSUM || rc == -DER_IO || rc == -DER_NVME_IO || rc == -DER_DATA_LOSS;
}

bool
sim_fault_excuses(int rc, uint64_t since_ns)
{
	if (rc == -DER_NOMEM)
		return trouble_since(&weather.no_memory, since_ns);
	if (rc == -DER_TX_UNCERTAIN) /* a service whose leader's clock was hours off may not know how old a request is */
		return weather.stepped;
	if (rc == -DER_NOSPACE)
		return weather.profile->fills && !sim.verifying;
	return is_media_error(rc) && (rot_excuses(since_ns) || trouble_since(&weather.io_errors, since_ns));
}

bool
sim_fault_rots(int rc)
{
	return weather.rotten && is_media_error(rc);
}

bool
sim_fault_ruins(void)
{
	return weather.ruined;
}

/* ---- the network ---- */

static enum na_sim_fate
fate(void *arg, uint32_t from, uint32_t to, size_t bytes, uint64_t *ret_delay_ns)
{
	struct pair *pair;
	uint64_t     ns = psim_delay(LAN_NS) + bytes * BYTE_PS / 1000;

	*ret_delay_ns = ns;
	if (sim_members_firewall_drops(from, to) || sim_partial_drops(from, to, bytes, ret_delay_ns))
		return NA_SIM_LOST;
	if (from >= NODE_MAX || to >= NODE_MAX)
		return NA_SIM_ARRIVES;
	if (weather.ends_in[from] > 0 && --weather.ends_in[from] == 0)
		psim_crash_self();
	pair = &weather.pairs[from][to];
	if (pair->slow_x > 1)
		*ret_delay_ns = ns * pair->slow_x;
	if (weather.split && weather.side[from] != weather.side[to])
		return weather.split_refuses ? NA_SIM_REFUSED : NA_SIM_LOST;
	if (pair->cut)
		return pair->refuses ? NA_SIM_REFUSED : NA_SIM_LOST;
	if (psim_chance(pair->twice_ppm))
		return NA_SIM_TWICE;
	if (psim_chance(pair->flaky_ppm)) {
		switch (psim_below(3)) {
		case 0: /* a packet was lost and sent again */
			*ret_delay_ns += psim_between(200 * SIM_MS, SIM_SEC);
			return NA_SIM_ARRIVES;
		case 1:
			return NA_SIM_REFUSED;
		default:
			return NA_SIM_DOUBTFUL;
		}
	}
	return NA_SIM_ARRIVES;
}

static const struct na_sim_policy policy = {.fate = fate, .seen = sim_members_message_seen, .lost_rma_ns = 5 * SIM_SEC};

/* ---- what is mended later ---- */

struct mend {
	struct psim_event event;
	enum sim_fault_kind kind;
	uint32_t          a, b; /* nodes, or an engine */
};

static struct bio_sim_policy
disk_fine(void)
{
	return (struct bio_sim_policy){.read_ns = 80000, .write_ns = 40000, .flush_ns = 200000};
}

static void
disk_mend(uint32_t rank)
{
	struct bio_sim_policy fine = disk_fine();

	bio_sim_set_policy(sim.engines[rank].disk, &fine);
	trouble_end(&weather.io_errors, &weather.disks_bad[rank]);
}

static void
memory_mend(uint32_t rank)
{
	psim_node_alloc_fail(sim.engines[rank].node, 0);
	trouble_end(&weather.no_memory, &weather.memory_bad[rank]);
}

static void
power_cut(struct sim_engine *se)
{
	disk_mend(se->rank);
	if (se->state != SIM_ENGINE_DOWN)
		sim_engine_kill(se, true);
}

/** The disk answers again; or its host, or all hosts, lose power first. */
static void
stall_end(uint32_t rank)
{
	uint64_t how = psim_below(4);

	disk_mend(rank);
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (how == 0 || (how == 1 && i == rank))
			power_cut(&sim.engines[i]);
}

static void
mend_now(enum sim_fault_kind kind, uint32_t a, uint32_t b)
{
	switch (kind) {
	case SIM_F_KILL:
	case SIM_F_POWER:
	case SIM_F_STOP:
		if (sim.engines[a].state == SIM_ENGINE_DOWN && !weather.over)
			sim_engine_start(&sim.engines[a]);
		break;
	case SIM_F_PARTITION:
	case SIM_F_ONEWAY:
	case SIM_F_SLOW_LINK:
	case SIM_F_FLAKY:
	case SIM_F_TWICE:
	case SIM_F_LEADER:
		for (uint32_t n = 0; n < weather.node_nr; n++)
			weather.pairs[a][n] = weather.pairs[n][a] = (struct pair){0};
		break;
	case SIM_F_SPLIT:
		weather.split = false;
		break;
	case SIM_F_READ_ERROR:
	case SIM_F_SLOW_DISK:
	case SIM_F_CRASH_IO:
	case SIM_F_SHORT_IO:
		disk_mend(a);
		break;
	case SIM_F_STALL:
		stall_end(a);
		break;
	case SIM_F_WRITE_ERROR: /* A shard whose log has failed takes no writes until its engine restarts. */
	case SIM_F_BLACKOUT:
		power_cut(&sim.engines[a]);
		break;
	case SIM_F_NO_MEMORY:
		memory_mend(a);
		break;
	case SIM_F_CLIENT_KILL:
		if (!sim.clients[a].running && !weather.over)
			sim_client_start(&sim.clients[a], sim_client_work);
		break;
	default:
		break;
	}
}

static void
mend_due(void *arg)
{
	struct mend *mend = arg;

	if (!weather.over)
		mend_now(mend->kind, mend->a, mend->b);
	psim_world_free(mend);
}

static void
mend_after(enum sim_fault_kind kind, uint32_t a, uint32_t b, uint64_t ns)
{
	struct mend *mend = psim_world_alloc(sizeof(*mend));

	*mend = (struct mend){.kind = kind, .a = a, .b = b};
	mend->event.fn = mend_due;
	mend->event.arg = mend;
	psim_event_at(&mend->event, psim_now() + ns);
}

/* ---- strikes ---- */

static uint32_t
down_nr(void)
{
	return sim.opts.engine_nr - sim_engines_up_nr();
}

/** Returns the engine that lacks a disk, or NULL. */
static struct sim_engine *
unplugged(void)
{
	for (uint32_t i = 0; i < sim.opts.engine_nr && weather.profile->unplugs; i++)
		if (sim.engines[i].absent_disk != NULL)
			return &sim.engines[i];
	return NULL;
}

/** An engine that runs while not too many are down; NULL: none. */
static struct sim_engine *
victim(void)
{
	struct sim_engine *se = &sim.engines[psim_below(sim.opts.engine_nr)];

	if (unplugged() != NULL)
		se = unplugged();
	return se->state == SIM_ENGINE_UP && down_nr() < DOWN_MAX ? se : NULL;
}

/** The next start of @se finds its absent disk again, or lacks one. Half of these starts come before anybody misses the engine. */
static void
cable_move(struct sim_engine *se)
{
	if (se->absent_disk != NULL)
		se->absent_disk = NULL;
	else if (unplugged() == NULL && !weather.over)
		se->absent_disk = psim_below(2) == 0 ? se->disk : se->second_disk;
	sim_log("%s will lack %s disk", se->name,
		se->absent_disk == NULL       ? "no"
		: se->absent_disk == se->disk ? "its first"
					      : "its second");
	if (psim_below(2) == 0)
		mend_after(SIM_F_KILL, se->rank, 0, psim_between(10 * SIM_MS, 2 * SIM_SEC));
}

void
sim_engine_died(struct sim_engine *se)
{
	if (sim.opts.scale || sim.opts.scenario != SIM_SCENARIO_NONE)
		return; /* whoever killed it starts it again */
	memory_mend(se->rank); /* or it could not start */
	if (weather.disks_bad[se->rank])
		disk_mend(se->rank);
	if (weather.profile->unplugs)
		cable_move(se);
	mend_after(SIM_F_KILL, se->rank, 0, sim_away_ns());
}

static bool
strike_engine(enum sim_fault_kind kind)
{
	struct sim_engine *se = victim();

	if (se == NULL)
		return false;
	if (kind == SIM_F_STOP) {
		sim_engine_stop(se);
	} else if (psim_below(2) == 0 || se->node >= NODE_MAX) {
		sim_engine_kill(se, kind == SIM_F_POWER);
	} else { /* between two of the messages it sends */
		bio_sim_set_power_loss(se->disk, kind == SIM_F_POWER);
		weather.ends_in[se->node] = psim_between(1, 20);
	}
	return true;
}

static bool
strike_links(enum sim_fault_kind kind)
{
	uint32_t a = 1 + psim_below(weather.node_nr - 1);
	struct pair bad = {0};
	uint32_t other_nr = psim_between(1, weather.node_nr - 1);

	if (kind == SIM_F_SLOW_LINK)
		bad.slow_x = psim_between(5, 2000);
	else if (kind == SIM_F_FLAKY)
		bad.flaky_ppm = psim_between(1000, 50000);
	else if (kind == SIM_F_TWICE)
		bad.twice_ppm = psim_between(1000, 200000);
	else
		bad = (struct pair){.cut = true, .refuses = psim_below(3) == 0};
	for (; other_nr > 0; other_nr--) {
		uint32_t b = 1 + psim_below(weather.node_nr - 1);

		if (b == a)
			continue;
		weather.pairs[a][b] = bad;
		if (kind == SIM_F_PARTITION)
			weather.pairs[b][a] = bad;
	}
	mend_after(kind, a, 0, psim_between(SIM_SEC / 2, 20 * SIM_SEC));
	return true;
}

static bool
strike_split(void)
{
	if (weather.split)
		return false;
	weather.split = true;
	weather.split_refuses = psim_below(3) == 0;
	for (uint32_t n = 1; n < weather.node_nr; n++)
		weather.side[n] = psim_below(2) == 0;
	mend_after(SIM_F_SPLIT, 0, 0, psim_between(SIM_SEC / 2, 20 * SIM_SEC));
	return true;
}

/**
 * An engine is cut from all others, and from all clients but one or about a half: it has to notice that others
 * lead, and to look again after a pause. One client is of its own interest: when it just reads, no write is under way to show
 * the engine that it is alone.
 */
static void
cut_off(const struct sim_engine *se)
{
	struct pair bad = {.cut = true, .refuses = psim_below(3) == 0};
	uint32_t    stays = 0; /* the only client that stays, if it is one */

	if (psim_below(2) == 0 && weather.node_nr > 1 + sim.opts.engine_nr)
		stays = 1 + sim.opts.engine_nr + psim_below(weather.node_nr - 1 - sim.opts.engine_nr);
	for (uint32_t n = 1; n < weather.node_nr; n++)
		if (n != se->node && n != stays && (n <= sim.opts.engine_nr || stays != 0 || psim_below(2) == 0))
			weather.pairs[se->node][n] = weather.pairs[n][se->node] = bad;
	mend_after(SIM_F_LEADER, se->node, 0, psim_between(SIM_SEC / 2, 20 * SIM_SEC));
}

/** One that leads a service. */
static bool
strike_leader(void)
{
	struct sim_engine *se = sim_raft_leader();

	if (se == NULL || se->node >= NODE_MAX)
		return false;
	cut_off(se);
	if (psim_below(2) == 0)
		psim_node_pause(se->node, psim_now() + psim_between(SIM_SEC, 15 * SIM_SEC));
	return true;
}

void
sim_engine_cut_off(const struct sim_engine *se)
{
	bool may = (sim.opts.fault_mask & 1u << SIM_F_LEADER) != 0 && weather.profile->mean_s[SIM_F_LEADER] > 0;

	if (may && !weather.over && se->node < NODE_MAX)
		cut_off(se);
}

static bool
strike_reset(void)
{
	uint32_t a = 1 + psim_below(weather.node_nr - 1);

	for (uint32_t b = 1; b < weather.node_nr; b++)
		na_sim_reset(sim.net, a, b);
	return true;
}

static bool
strike_disk(enum sim_fault_kind kind)
{
	struct sim_engine    *se = &sim.engines[psim_below(sim.opts.engine_nr)];
	struct bio_sim_policy bad = disk_fine();

	if (kind == SIM_F_SLOW_DISK)
		bad.slow_x = psim_between(5, 500);
	else if (kind == SIM_F_SHORT_IO)
		bad.short_ppm = 200000;
	else if (kind == SIM_F_READ_ERROR)
		bad.read_error_ppm = psim_between(10000, 500000);
	else if (kind == SIM_F_WRITE_ERROR)
		bad.write_error_ppm = psim_between(1000, 50000);
	else
		bad.crash_ppm = psim_between(1000, 50000);
	if ((kind == SIM_F_READ_ERROR || kind == SIM_F_WRITE_ERROR) && se->state != SIM_ENGINE_UP)
		return false;
	disk_mend(se->rank);
	bio_sim_set_power_loss(se->disk, psim_below(2) == 0);
	bio_sim_set_policy(se->disk, &bad);
	if (kind == SIM_F_READ_ERROR || kind == SIM_F_WRITE_ERROR)
		trouble_begin(&weather.io_errors, &weather.disks_bad[se->rank]);
	mend_after(kind, se->rank, 0, psim_between(SIM_SEC, 20 * SIM_SEC));
	return true;
}

/** A disk takes seconds for a request, so its engine knows much that is not durable. Often another one fails meanwhile. */
static bool
strike_stall(void)
{
	uint32_t              rank = psim_below(sim.opts.engine_nr);
	struct bio_sim_policy bad = disk_fine();

	bad.slow_x = psim_between(2000, 40000);
	bio_sim_set_policy(sim.engines[rank].disk, &bad);
	if (psim_below(2) == 0) {
		uint64_t after_ns = psim_below(SIM_SEC); /* not among the arguments, whose order is the compiler's */

		mend_after(SIM_F_BLACKOUT, psim_below(sim.opts.engine_nr), 0, after_ns);
	}
	mend_after(SIM_F_STALL, rank, 0, psim_between(SIM_SEC / 2, 6 * SIM_SEC));
	return true;
}

/** All engines lose power, at one moment or one after the other. */
static bool
strike_blackout(void)
{
	uint64_t within_ns = psim_below(2) == 0 ? 1 : psim_between(SIM_MS, SIM_SEC / 2);

	for (uint32_t rank = 0; rank < sim.opts.engine_nr; rank++)
		mend_after(SIM_F_BLACKOUT, rank, 0, psim_below(within_ns));
	return true;
}

static bool
strike_memory(void)
{
	struct sim_engine *se = &sim.engines[psim_below(sim.opts.engine_nr)];

	if (se->state != SIM_ENGINE_UP)
		return false;
	memory_mend(se->rank);
	trouble_begin(&weather.no_memory, &weather.memory_bad[se->rank]);
	psim_node_alloc_fail(se->node, psim_between(100, 20000));
	mend_after(SIM_F_NO_MEMORY, se->rank, 0, psim_between(SIM_SEC, 10 * SIM_SEC));
	return true;
}

/** An engine whose data may be destroyed now, or NULL. While the pool is degraded, any engine may have the only copy of a write. */
static struct sim_engine *
frail_pick(void)
{
	uint32_t rank = psim_below(sim.opts.engine_nr);

	while (!is_reckless() && !is_frail(rank))
		rank = psim_below(sim.opts.engine_nr);
	return is_reckless() || sim_pool_is_whole() ? &sim.engines[rank] : NULL;
}

static bool
page_is_lost(const void *block, void *one_in)
{
	return *(const uint64_t *)block == META_STRIPE_MAGIC || psim_below(*(uint64_t *)one_in) == 0;
}

/** An engine loses power, some blocks of its metadata, and all parity. */
static bool
strike_pages(void)
{
	struct sim_engine *se = frail_pick();
	uint64_t           one_in = psim_between(15, 150);

	if (se == NULL || se->state != SIM_ENGINE_UP || !sim_service_is_whole() || sim.pools[1].label[0] != '\0')
		return false;
	power_cut(se);
	bio_sim_erase_each(se->disk, BIO_ROLE_META, page_is_lost, &one_in);
	weather.rotten = true;
	weather.ruined |= is_reckless();
	return true;
}

/** It spares a batch that has a flipped bit already, because the log corrects only one. */
static bool
batch_wears(const void *block, void *arg)
{
	const struct wal_batch_df *batch = block;

	return batch->magic == WAL_BATCH_MAGIC && batch->len_bytes >= sizeof(*batch) && batch->len_bytes <= BIO_BLOCK_BYTES &&
	       psim_below(8) == 0 && batch->crc == log_batch_crc(batch);
}

static bool
strike_logs(void)
{
	for (uint32_t rank = 0; rank < sim.opts.engine_nr; rank++)
		bio_sim_rot_each(sim.engines[rank].disk, BIO_ROLE_WAL, batch_wears, NULL);
	return true;
}

static bool
strike_rot(enum sim_fault_kind kind)
{
	struct sim_engine *se = frail_pick();

	if (se == NULL || !bio_sim_rot(se->disk, kind == SIM_F_ROT ? BIO_ROLE_DATA : BIO_ROLE_META | BIO_ROLE_WAL))
		return false;
	weather.rotten = true;
	weather.ruined |= kind == SIM_F_ROT_META;
	return true;
}

/** A bit of metadata flips on every engine. Each heap must repair that itself, so it excuses no error. */
static bool
strike_wear(void)
{
	bool struck = false;

	for (uint32_t rank = 0; rank < sim.opts.engine_nr; rank++)
		struck |= bio_sim_wear(sim.engines[rank].disk, rank % 2);
	return struck;
}

/** Stopped for a while, then it goes on as if nothing had been; an engine or a client. */
static bool
strike_pause(void)
{
	uint32_t node = 1 + psim_below(weather.node_nr - 1);

	if (!psim_node_alive(node))
		return false;
	psim_node_pause(node, psim_now() + psim_between(SIM_SEC / 10, 15 * SIM_SEC));
	return true;
}

/** One clock in three is hours off, except in scenarios, which set clocks by an event of their own. */
static int64_t
clock_skew(void)
{
	uint64_t max = psim_below(3) == 0 && sim.opts.scenario == SIM_SCENARIO_NONE ? STEP_NS_MAX : SKEW_NS_MAX;

	weather.stepped |= max == STEP_NS_MAX;
	return (int64_t)psim_below(2 * max) - (int64_t)max;
}

static bool
strike_clock(void)
{
	uint32_t node = 1 + psim_below(weather.node_nr - 1);

	psim_node_skew(node, clock_skew());
	return true;
}

/** However it was killed. */
static void
client_gone(uint32_t node, void *arg)
{
	struct sim_client *sc;

	if (node <= sim.opts.engine_nr || node > sim.opts.engine_nr + sim.opts.client_nr)
		return;
	sc = &sim.clients[node - 1 - sim.opts.engine_nr];
	sim_log("client %u is killed", sc->idx);
	sc->running = false;
	sc->cl = NULL;
	sim_work_client_killed(sc);
	mend_after(SIM_F_CLIENT_KILL, sc->idx, 0, psim_between(5 * SIM_SEC, 20 * SIM_SEC));
}

/** Mostly in the middle of a call: between two of the messages it sends. */
static bool
strike_client(void)
{
	struct sim_client *sc = &sim.clients[psim_below(sim.opts.client_nr)];

	if (!sc->running || sc->cl == NULL)
		return false;
	if (psim_below(4) == 0 || sc->node >= NODE_MAX)
		psim_node_kill(sc->node);
	else
		weather.ends_in[sc->node] = psim_between(1, 8);
	return true;
}

static bool
fault_is_enabled(enum sim_fault_kind kind)
{
	return (sim.opts.fault_mask & 1u << kind) != 0 && weather.profile->mean_s[kind] > 0;
}

/** Kills an engine and starts it again at once. A client that is paused or partitioned meanwhile still trusts its leases. */
static void
engine_bounce(void)
{
	struct sim_engine *se = victim();

	if (se == NULL)
		return;
	sim_log("fault: kill of rank %u", se->rank);
	sim_engine_kill(se, false);
	mend_after(SIM_F_KILL, se->rank, 0, 10 * SIM_MS);
}

/** Pauses and partitions last about as long as a lease, so that other clients act both before and after it expires. */
static void
client_strike_due(void *arg)
{
	struct mend *strike = arg;
	uint32_t     node = strike->a;
	uint64_t     ns = psim_between(2 * SIM_SEC, 8 * SIM_SEC);

	if (!weather.over && psim_node_alive(node)) {
		sim_log("fault: %s of client %u", sim_fault_names[strike->kind], node - 1 - sim.opts.engine_nr);
		psim_trace("fault", strike->kind, node, 0);
		sim.fault_nr++;
		if (strike->kind == SIM_F_PAUSE) {
			psim_node_pause(node, psim_now() + ns);
		} else if (strike->kind == SIM_F_CLIENT_KILL) {
			weather.ends_in[node] = psim_between(1, 8);
		} else {
			for (uint32_t n = 1; n < weather.node_nr; n++)
				weather.pairs[node][n] = weather.pairs[n][node] = (struct pair){.cut = n != node};
			mend_after(SIM_F_PARTITION, node, 0, ns);
		}
		if (fault_is_enabled(SIM_F_KILL) && psim_below(4) == 0)
			engine_bounce();
	}
	psim_world_free(strike);
}

void
sim_client_strike_soon(const struct sim_client *sc)
{
	static const enum sim_fault_kind kinds[] = {SIM_F_PAUSE, SIM_F_PAUSE, SIM_F_PARTITION, SIM_F_PARTITION, SIM_F_CLIENT_KILL};
	uint64_t                         first = psim_below(ARRAY_NR(kinds));
	enum sim_fault_kind              kind = kinds[first];
	uint64_t                         within_ns = psim_below(2) == 0 ? 10 * SIM_MS : 150 * SIM_MS;
	struct mend                     *strike;

	for (uint32_t i = 1; i < ARRAY_NR(kinds) && !fault_is_enabled(kind); i++)
		kind = kinds[(first + i) % ARRAY_NR(kinds)];
	if (!fault_is_enabled(kind) || sc->node >= NODE_MAX)
		return;
	strike = psim_world_alloc(sizeof(*strike));
	*strike = (struct mend){.event = {.fn = client_strike_due, .arg = strike}, .kind = kind, .a = sc->node};
	psim_event_at(&strike->event, psim_now() + psim_below(within_ns));
}

static bool
strike(enum sim_fault_kind kind)
{
	switch (kind) {
	case SIM_F_KILL:
	case SIM_F_POWER:
	case SIM_F_STOP:
		return strike_engine(kind);
	case SIM_F_PARTITION:
	case SIM_F_ONEWAY:
	case SIM_F_SLOW_LINK:
	case SIM_F_FLAKY:
	case SIM_F_TWICE:
		return strike_links(kind);
	case SIM_F_SPLIT:
		return strike_split();
	case SIM_F_LEADER:
		return strike_leader();
	case SIM_F_RESET:
		return strike_reset();
	case SIM_F_CLIENT_KILL:
		return strike_client();
	case SIM_F_CLOCK:
		return strike_clock();
	case SIM_F_PAUSE:
		return strike_pause();
	case SIM_F_LOSE:
		return sim_lose_strike();
	case SIM_F_STALL:
		return strike_stall();
	case SIM_F_BLACKOUT:
		return strike_blackout();
	case SIM_F_NO_MEMORY:
		return strike_memory();
	case SIM_F_WEAR:
		return strike_wear();
	case SIM_F_WEAR_LOG:
		return strike_logs();
	case SIM_F_LOSE_PAGES:
		return strike_pages();
	case SIM_F_ROT:
	case SIM_F_ROT_META:
		return strike_rot(kind);
	default:
		return strike_disk(kind);
	}
}

static void
arm(enum sim_fault_kind kind, uint64_t mean_ns)
{

	/* drawn in any case, so that a masked kind changes nothing for the others */
	uint64_t ns = psim_between(mean_ns / 10, 2 * mean_ns);

	if (mean_ns > 0)
		psim_event_at(&weather.next[kind], psim_now() + ns);
}

static void
strike_due(void *arg)
{
	enum sim_fault_kind kind = (struct psim_event *)arg - weather.next;
	uint64_t            mean_ns = weather.profile->mean_s[kind] * SIM_SEC;

	if (weather.over)
		return;
	if ((sim.opts.fault_mask & 1u << kind) != 0 && strike(kind)) {
		sim_log("fault: %s", sim_fault_names[kind]);
		psim_trace("fault", kind, 0, 0);
		sim.fault_nr++;
	} else if (sim.years && kind == SIM_F_LOSE) { /* as soon as redundancy allows it */
		mean_ns = 10 * SIM_SEC;
	}
	arm(kind, mean_ns);
}

/* ---- beginning and end ---- */

void
sim_clock_set(uint32_t node)
{
	struct psim_clock clock = {.drift_ppm = (int32_t)psim_below(101) - 50,
				   .boot_ns = psim_below(1000 * SIM_SEC) + SIM_SEC};

	clock.skew_ns = sim.opts.io500 ? (int64_t)psim_below(SIM_MS) : clock_skew(); /* a benchmark runs with NTP */
	if (sim.opts.clocks)
		sim_clocks_apply(node);
	else
		psim_node_clock(node, &clock);
}

static const struct profile *
profile_find(const char *name)
{
	for (size_t i = 0; i < ARRAY_NR(profiles); i++)
		if (strcmp(profiles[i].name, name) == 0)
			return &profiles[i];
	return NULL;
}

bool
sim_profile_exists(const char *name)
{
	return profile_find(name) != NULL;
}

bool
sim_profile_is_years(const char *name)
{
	const struct profile *profile = profile_find(name);

	return profile != NULL && profile->years;
}

bool
sim_profile_unplugs(const char *name)
{
	const struct profile *profile = profile_find(name);

	return profile != NULL && profile->unplugs;
}

bool
sim_faults_init(const char *name)
{
	weather.profile = profile_find(name);
	if (weather.profile == NULL)
		return false;
	sim.fills = weather.profile->fills;
	sim.rots = weather.profile->mean_s[SIM_F_ROT] != 0 && weather.profile->mean_s[SIM_F_ROT_META] == 0;
	sim.years = weather.profile->years;
	if (weather.profile->members)
		sim_members_init();
	weather.node_nr = MIN_OF(1 + sim.opts.engine_nr + sim.opts.client_nr, NODE_MAX);
	na_sim_set_policy(sim.net, &policy);
	psim_on_kill(client_gone, NULL);
	return true;
}

void
sim_faults_start(void)
{
	for (int kind = 0; kind < SIM_F_NR; kind++) {
		if (kind > SIM_F_WEAR && weather.profile->mean_s[kind] == 0) /* Recorded seeds keep their random numbers. */
			continue;
		weather.next[kind].fn = strike_due;
		weather.next[kind].arg = &weather.next[kind];
		arm(kind, weather.profile->mean_s[kind] * SIM_SEC);
	}
}

void
sim_faults_stop(void)
{
	struct sim_engine *lacking = unplugged();

	weather.over = true;
	if (lacking != NULL) {
		power_cut(lacking);
		lacking->absent_disk = NULL;
	}
	weather.split = false;
	for (uint32_t n = 1; n < weather.node_nr; n++)
		psim_node_pause(n, 0);
	memset(weather.pairs, 0, sizeof(weather.pairs));
	memset(weather.ends_in, 0, sizeof(weather.ends_in));
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++) {
		if (weather.disks_bad[i] && fault_is_enabled(SIM_F_WRITE_ERROR))
			power_cut(&sim.engines[i]);
		disk_mend(i);
		memory_mend(i);
	}
}
