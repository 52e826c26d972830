/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The course of a run with --disasters. It consists of episodes, each of which begins and ends with a healthy pool:
 *
 *     clients write -> a few events -> judge_outage() -> hosts return -> judge_recovery() -> judge_health()
 *
 * In some episodes the clients only read while the events strike. The system then owes more, because no host misses a write.
 */
#include "sim_disaster.h"

#define EPISODE_NR_MAX  2
#define EVENT_NR_MAX    4
#define EVENT_TRY_NR    8
#define CALM_THINK_NS   SIM_SEC
#define EVENT_THINK_NS  (6 * SIM_SEC)
#define COMMIT_NS       (8 * SIM_SEC) /* by then all members have committed the last write durably */
#define DATA_BYTES      (8ull << 20)  /* of a target */
#define FULL_DATA_BYTES (3ull << 20)

/* ---- options ---- */

/** Returns a number below @nr that depends on the seed and on @salt. The world's generator does not exist yet. */
static uint32_t
seed_choice(const struct sim_opts *opts, uint64_t salt, uint32_t nr)
{
	uint64_t x = (opts->seed + salt * 0x9e3779b97f4a7c15ULL) * 0xbf58476d1ce4e5b9ULL;

	x = (x ^ x >> 31) * 0x94d049bb133111ebULL;
	return (x >> 32) % nr;
}

static uint32_t
host_nr_min(const struct sim_opts *opts)
{
	return MAX_OF(opts->ec_data_nr, 1u) + (opts->redun_fac == SIM_RF_BY_SEED ? 1 : opts->redun_fac);
}

const char *
disaster_opts_conflict(const struct sim_opts *opts)
{
	if (opts->redun_fac == 0)
		return "--disasters needs --rf 1 or --rf 2";
	if (opts->tgt_nr > DISASTER_TGT_MAX)
		return "--disasters allows at most --targets 4";
	if (opts->engine_nr != 0 && opts->engine_nr != opts->host_nr && opts->engine_nr != 2 * opts->host_nr)
		return "with --disasters, --nodes needs --hosts, and must be the same number or twice as many";
	if (opts->host_nr != 0 && opts->host_nr < host_nr_min(opts))
		return "--hosts is less than the members of one group; give more hosts, or lower --rf or --ec";
	return NULL;
}

/** Without --only, each seed leaves out about half of the kinds of events, so that the others meet more often. */
void
disaster_opts_by_seed(struct sim_opts *opts)
{
	uint32_t data_nr = MAX_OF(opts->ec_data_nr, 1u);

	opts->client_nr = DISASTER_CLIENT_NR;
	if (opts->host_nr == 0)
		opts->host_nr = host_nr_min(opts) + seed_choice(opts, 1, DISASTER_HOST_MAX - host_nr_min(opts) + 1);
	if (opts->engine_nr == 0)
		opts->engine_nr = opts->host_nr * (seed_choice(opts, 2, 3) == 0 ? 2 : 1);
	if (opts->redun_fac == SIM_RF_BY_SEED)
		opts->redun_fac = MIN_OF(seed_choice(opts, 3, 3) == 0 ? 2u : 1u, opts->host_nr - data_nr);
	if (opts->ec_data_nr == 0 && opts->host_nr >= 2 + opts->redun_fac && seed_choice(opts, 4, 3) == 0)
		opts->ec_data_nr = opts->host_nr >= 4 + opts->redun_fac && seed_choice(opts, 5, 2) == 0 ? 4 : 2;
	if (opts->event_mask == 0)
		opts->event_mask = seed_choice(opts, 6, 1u << DISASTER_EVENT_NR) | 1u << seed_choice(opts, 7, DISASTER_REWIND);
}

/* ---- an episode ---- */

static bool
event_is_enabled(enum disaster_event event)
{
	return (sim.opts.event_mask >> event & 1) != 0;
}

/** Strikes with one of the enabled events. Those that stop hosts or destroy disks come first in the enum, and are more likely. */
static void
event_strike_any(void)
{
	for (uint32_t try = 0; try < EVENT_TRY_NR; try++) {
		enum disaster_event event;

		do
			event = psim_below(psim_below(2) == 0 ? DISASTER_HANG : DISASTER_EVENT_NR);
		while (!event_is_enabled(event));
		if (events_strike(event))
			return;
	}
}

/** The next event comes at once, before the last one is noticed, after that, or in the middle of a resync or rebuild. */
static void
pause_between_events(void)
{
	uint64_t until_ns = psim_now() + 40 * SIM_SEC + hosts.rebuild_after_ns;

	switch (psim_below(5)) {
	case 0:
		break;
	case 1:
		hosts_sleep(psim_between(SIM_MS, 5 * SIM_SEC));
		break;
	case 2:
		hosts_sleep(psim_between(5 * SIM_SEC, 45 * SIM_SEC));
		break;
	default:
		while (psim_now() < until_ns && (sim_newest_map() == NULL || !pool_map_is_copying(sim_newest_map())))
			hosts_sleep(5 * SIM_MS);
		hosts_sleep(psim_below(2 * hosts.transfer_delay_ns + 20 * SIM_MS));
	}
}

static bool
writes_have_returned(void)
{
	return !values_are_written();
}

static void
episode_begin(void)
{
	uint32_t spare_nr = hosts_count(hosts_living()) - MAX_OF(sim.opts.ec_data_nr, 1u);

	hosts.tolerance = MIN_OF(sim.opts.redun_fac, spare_nr);
	hosts.transfer_delay_ns = psim_below(2) == 0 ? 0 : psim_between(10 * SIM_MS, 500 * SIM_MS);
	if (event_is_enabled(DISASTER_ROT))
		rot_strike();
	if (event_is_enabled(DISASTER_REWIND))
		events_save_images();
	values_set_load(VALUES_WRITE, CALM_THINK_NS);
	hosts_sleep(psim_between(SIM_SEC, 4 * SIM_SEC));
	values_set_load(psim_below(3) == 0 ? VALUES_READ : VALUES_WRITE, EVENT_THINK_NS);
}

static void
episode_run(void)
{
	uint32_t event_nr = psim_between(1, EVENT_NR_MAX), drain_at = sim.opts.drains ? psim_below(event_nr) : event_nr;

	episode_begin();
	hosts_sleep(SIM_SEC);
	if (writes_have_returned())
		hosts_sleep(COMMIT_NS);
	sim_log("an episode begins: clients %s, and values survive the loss of %u hosts",
		values_are_written() ? "write" : "only read", hosts.tolerance);
	for (uint32_t i = 0; i < event_nr; i++) {
		if (i == drain_at) {
			judge_ask_to_drain();
			pause_between_events();
		}
		event_strike_any();
		pause_between_events();
		if (psim_below(8) == 0)
			values_set_load(VALUES_WRITE, EVENT_THINK_NS);
	}
	if ((hosts_running() & ~hosts.partial) != hosts_living() && psim_below(2) == 0) {
		events_hold();
		judge_outage();
	}
	events_end();
	judge_recovery();
	judge_health();
}

void
disaster_direct(struct sim_result *result)
{
	static const uint32_t rebuild_after_s[] = {1, 5, 20, 60};

	sim_log("%u hosts, %u engines, rd_fac %u, %u data cells", sim.opts.host_nr, sim.opts.engine_nr, sim.opts.redun_fac,
		sim.opts.ec_data_nr);
	hosts_set_up(rebuild_after_s[psim_below(ARRAY_NR(rebuild_after_s))],
		     (event_is_enabled(DISASTER_FULL) ? FULL_DATA_BYTES : DATA_BYTES) * sim.opts.tgt_nr);
	values_start();
	hosts_set_watch(census_watch);
	for (uint32_t left = psim_between(1, EPISODE_NR_MAX); left > 0; left--)
		episode_run();
	values_stop();
}
