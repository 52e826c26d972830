/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * --clocks: hosts and a client get wrong clocks, by a jump or from their boot, while the client writes to a locked history. The
 * hosts vote by the rules of daos_server. With even seeds, most clocks stay right. With odd ones, all can be wrong together.
 *
 * The oracle knows the true time:
 *  1. Each write has a higher epoch than the one before.
 *  2. While most clocks have always been right, an epoch is the true time.
 *  3. While the system time is right, a write shows the true time, and the next true second names a moment that ends with it.
 *  4. A moment stays for its period of true time, and it expires once the pool has run for longer.
 */
#include "sim_load.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/hlc.h"
#include "client/client_time.h"
#include "control/server/host/clock_vote.h"

#define MUST(call) succeed(call, #call)
#define HOST_MAX   5
#define ROUND_NR   16
#define PERIOD_S   200
#define PROPERTIES "history:200s;history_lock:on"
#define EXPIRED_S  (PERIOD_S + PERIOD_S / 8 + 20)
#define MARGIN_NS  (SIM_SEC / 8)
#define FADING_NS  (1400 * SIM_MS) /**< the margin while a lead of a few seconds fades */

struct write {
	uint64_t     true_ns;
	daos_epoch_t epoch;
};

static struct {
	int64_t            true_origin_ns, client_skew_ns, skews_ns[HOST_MAX];
	struct clock_state states[HOST_MAX];
	struct write       writes[ROUND_NR + 1];
	uint64_t           write_nr;
	daos_obj_id_t      oid;
	bool               is_over;
} world;

static void
succeed(int rc, const char *what)
{
	SIM_CHECK(rc == 0, "%s: " DF_RC, what, DP_RC(rc));
}

static uint64_t
true_ns(void)
{
	return (uint64_t)world.true_origin_ns + psim_now();
}

static bool
majority_stays_right(void)
{
	return sim.opts.seed % 2 == 0;
}

/* ---- the hosts ---- */

void
sim_clocks_apply(uint32_t node)
{
	struct psim_clock clock = {.skew_ns = world.client_skew_ns};

	if (node <= sim.opts.engine_nr)
		clock = (struct psim_clock){.skew_ns = world.skews_ns[node - 1], .origin_ns = world.states[node - 1].system_ns};
	psim_node_clock(node, &clock);
}

/** One reply in five is lost. */
static void
vote(uint32_t host)
{
	struct clock_ballot peers[HOST_MAX];
	struct clock_poll   poll = {.now_ns = psim_now(), .wall_ns = world.true_origin_ns + world.skews_ns[host], .peers = peers};

	for (uint32_t i = 0; i < sim.opts.engine_nr; i++) {
		const struct clock_state *peer = &world.states[i];
		int64_t                   late_ns = (int64_t)psim_below(5 * SIM_MS);

		poll.asked_nr += i != host;
		if (i != host && psim_below(5) != 0)
			poll.peers[poll.nr++] =
				(struct clock_ballot){.wall_ns = world.true_origin_ns + world.skews_ns[i] - late_ns,
						      .system_ns = peer->system_ns == 0 ? 0 : peer->system_ns - late_ns,
						      .slack_ns = 3 * late_ns,
						      .kept_ns = psim_now() - peer->since_ns};
	}
	(void)clock_vote(&world.states[host], &poll);
	sim_clocks_apply(sim.engines[host].node);
}

static void
pass_seconds(uint64_t seconds)
{
	for (uint64_t i = 0; i < seconds * sim.opts.engine_nr; i++) {
		psim_sleep_ns(SIM_SEC / sim.opts.engine_nr);
		vote(i % sim.opts.engine_nr);
	}
}

static bool
system_time_is_right(void)
{
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (!plat_clocks_agree(world.states[i].system_ns, world.true_origin_ns))
			return false;
	return true;
}

static bool
all_serve(void)
{
	return sim_engines_up_nr() == sim.opts.engine_nr && sim_group_known() && sim_pool_is_whole();
}

static void
reboot(uint32_t first, uint32_t nr)
{
	sim_log("%u hosts from host %u boot", nr, first);
	sim.group_held = nr == sim.opts.engine_nr;
	for (uint32_t i = first; i < first + nr; i++)
		sim_engine_kill(&sim.engines[i], true);
	sim.group_held = false;
	psim_sleep_ns(psim_between(SIM_MS, psim_below(2) == 0 ? SIM_SEC : 20 * SIM_SEC));
	for (uint32_t i = first; i < first + nr; i++)
		world.states[i] = (struct clock_state){.wait_until_ns = psim_now() + CLOCK_WAIT_NS};
	for (uint32_t i = first; i < first + nr; i++)
		while (world.states[i].system_ns == 0)
			pass_seconds(1);
	for (uint32_t i = first; i < first + nr; i++)
		sim_engine_start(&sim.engines[i]);
	scale_wait_until(all_serve, "the pool serves after a boot");
}

static int64_t
pick_skew(void)
{
	static const uint64_t limits_s[] = {60, 7200, 40 * 86400UL, 4UL * 365 * 86400};
	int64_t               skew_ns = (int64_t)psim_between(10 * SIM_SEC, limits_s[psim_below(ARRAY_NR(limits_s))] * SIM_SEC);

	return psim_below(3) == 0 ? -skew_ns : skew_ns;
}

/** The wrong clocks agree with each other, which is the worst case. All others become right. */
static void
strike(void)
{
	uint32_t host_nr = sim.opts.engine_nr, first = psim_below(host_nr);
	uint32_t wrong_nr = !majority_stays_right() && psim_below(3) == 0 ? host_nr : psim_below((host_nr + 1) / 2);
	int64_t  skew_ns = pick_skew();

	sim_log("%u clocks from host %u are off by %ld s", wrong_nr, first, (long)(skew_ns / (int64_t)SIM_SEC));
	for (uint32_t i = 0; i < host_nr; i++) {
		world.skews_ns[(first + i) % host_nr] = i < wrong_nr ? skew_ns : 0;
		sim_clocks_apply(sim.engines[(first + i) % host_nr].node);
	}
	world.client_skew_ns = psim_below(3) == 0 ? pick_skew() : 0;
	if (psim_below(4) == 0)
		reboot(0, host_nr);
	else if (psim_below(4) == 0)
		reboot(first, 1);
	pass_seconds(psim_between(3, 50));
}

/* ---- the client ---- */

/** Write i is the key i, so the keys spread over the targets. */
static bool
moment_has(daos_handle_t coh, daos_handle_t oh, daos_epoch_t moment, uint64_t i)
{
	daos_handle_t th;
	daos_size_t   bytes = 0;
	char          key[24];

	snprintf(key, sizeof(key), "%lu", (unsigned long)i);
	MUST(daos_tx_open_snap(coh, moment, &th, NULL));
	MUST(daos_kv_get(oh, th, 0, key, &bytes, NULL, NULL));
	MUST(daos_tx_close(th, NULL));
	return bytes != 0;
}

static daos_epoch_t
newest_epoch(daos_handle_t coh)
{
	daos_handle_t oh;
	daos_epoch_t  epoch;

	MUST(daos_obj_open(coh, world.oid, DAOS_OO_RO, &oh, NULL));
	MUST(daos_obj_query_max_epoch(oh, DAOS_TX_NONE, &epoch, NULL));
	MUST(daos_obj_close(oh, NULL));
	return epoch;
}

static bool
is_near(uint64_t ns, uint64_t from_ns, uint64_t to_ns, uint64_t margin_ns)
{
	return ns + margin_ns >= from_ns && ns <= to_ns + margin_ns;
}

static void
write_next(daos_handle_t coh, daos_handle_t oh)
{
	uint64_t        i = world.write_nr++, begin_ns = true_ns(), margin_ns;
	struct write   *write = &world.writes[i];
	struct timespec shown;
	daos_epoch_t    moment;
	char            key[24];

	snprintf(key, sizeof(key), "%lu", (unsigned long)i);
	MUST(daos_kv_put(oh, DAOS_TX_NONE, 0, key, sizeof(i), &i, NULL));
	write->true_ns = true_ns();
	write->epoch = newest_epoch(coh);
	SIM_CHECK(i == 0 || write->epoch > write[-1].epoch, "write %s has no higher epoch than the one before", key);
	SIM_CHECK(!majority_stays_right() || is_near(hlc_to_unix_ns(write->epoch), begin_ns, write->true_ns, MARGIN_NS),
		  "a minority of clocks has moved the epoch of write %s", key);
	psim_sleep_ns(3 * SIM_SEC);
	if (!system_time_is_right())
		return;
	margin_ns = is_near(hlc_to_unix_ns(write->epoch), write->true_ns + MARGIN_NS, write->true_ns + HLC_KEPT_LEAD_NS, 0)
			    ? FADING_NS
			    : MARGIN_NS;
	shown = daos_cont_epoch_time(coh, write->epoch);
	SIM_CHECK(is_near(shown.tv_sec * SIM_SEC + shown.tv_nsec, begin_ns, write->true_ns, margin_ns),
		  "write %s shows a time that is %ld s off", key, (long)(shown.tv_sec - begin_ns / SIM_SEC));
	MUST(daos_cont_find_moment(coh, (write->true_ns + margin_ns) / SIM_SEC + 1, &moment, NULL));
	SIM_CHECK(moment_has(coh, oh, moment, i), "the moment after write %s lacks it", key);
	MUST(daos_cont_find_moment(coh, (begin_ns - margin_ns) / SIM_SEC, &moment, NULL));
	SIM_CHECK(!moment_has(coh, oh, moment, i), "the moment before write %s has it", key);
}

static void
check_history(daos_handle_t coh, daos_handle_t oh)
{
	for (uint64_t i = 0; i < world.write_nr; i++) {
		uint64_t     second = hlc_to_unix_ns(world.writes[i].epoch) / SIM_SEC + 1, kept = 0;
		daos_epoch_t moment;
		int          rc = client_find_logical_moment(coh, second, &moment, &kept);
		uint64_t     age_s = (true_ns() - world.writes[i].true_ns) / SIM_SEC;

		if (age_s + 5 < PERIOD_S)
			SIM_CHECK(rc == 0 && kept == second && moment_has(coh, oh, moment, i) &&
					  !moment_has(coh, oh, moment, i + 1),
				  "the moment of write %lu is lost after %lu s: " DF_RC, (unsigned long)i, (unsigned long)age_s,
				  DP_RC(rc));
		else if (world.is_over)
			SIM_CHECK(kept != second, "the moment of write %lu has not expired", (unsigned long)i);
	}
}

static void
client_main(struct sim_client *sc)
{
	daos_handle_t poh, coh, oh;

	MUST(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	MUST(daos_cont_open(poh, "home", DAOS_COO_RW, &coh, NULL, NULL));
	world.oid = (daos_obj_id_t){.lo = 1};
	MUST(daos_obj_generate_oid(coh, &world.oid, DAOS_OT_KV_HASHED, sim.opts.redun_fac > 0 ? OC_RP_2GX : OC_SX, 0, 0));
	MUST(daos_kv_open(coh, world.oid, DAOS_OO_RW, &oh, NULL));
	psim_sleep_ns(psim_between(2 * SIM_SEC, 3 * SIM_SEC));
	write_next(coh, oh);
	check_history(coh, oh);
	MUST(daos_kv_close(oh, NULL));
	MUST(daos_cont_close(coh, NULL));
	MUST(daos_pool_disconnect(poh, NULL));
}

static bool
client_has_ended(void)
{
	return !sim.clients[0].running;
}

static void
run_client(void)
{
	sim_client_start(&sim.clients[0], client_main);
	scale_wait_until(client_has_ended, "the client ends");
}

void
sim_clocks_direct(void *arg)
{
	world.true_origin_ns = (int64_t)(plat_realtime_ns() - psim_now());
	pass_seconds(1);
	scale_engines_start();
	MUST(sim_pool_create("pool", sim.opts.engine_nr, MIN_OF(sim.opts.engine_nr, 3U), 64ULL << 20, 256ULL << 20));
	load_cont_set("home", PROPERTIES);
	for (uint32_t i = 0; i < ROUND_NR; i++) {
		run_client();
		strike();
	}
	pass_seconds(EXPIRED_S);
	world.is_over = true;
	run_client();
	scale_engines_stop();
	psim_stop();
}
