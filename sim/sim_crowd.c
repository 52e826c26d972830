/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** --crowd: all clients ask one target with a slow disk for more than it can do. See docs/operate/rate-limits.md. */
#include "sim_load.h"

#include <daos_errno.h>
#include "engine/engine_sched.h"

#define USER_NR          20u
#define VALUE_BYTES      4096u /**< of the data device, so reads wait for it */
#define CALL_NR          40u   /**< of a client, on average */
#define DISK_NS          (10 * SIM_MS)
#define TARGET_BYTES_MAX (256ull << 20) /**< as docs/operate/rate-limits.md says; connections cost nothing here */

static int
stat_ult(void *stat)
{
	dss_sched_stat(dss_self(), stat);
	return 0;
}

static int
stat_job(struct engine *eng, void *stat)
{
	return dss_ult_execute(eng, DSS_TAG_TGT0, stat_ult, stat);
}

static void
all_get_their_turn(void)
{
	static char           users[USER_NR][16];
	struct load           loads[USER_NR];
	uint32_t              nr = sim.opts.crowd_nr, node = sim.engines[0].node;
	uint64_t              idle_bytes = psim_node_live_bytes(node), more_bytes, begin_ns;
	struct dss_sched_stat stat;
	struct load_tally     tally;

	for (uint32_t i = 0; i < USER_NR; i++) {
		snprintf(users[i], sizeof(users[i]), "user%u@", i);
		loads[i] = (struct load){.user = users[i],
					 .cont = "crowd",
					 .oclass = OC_S1,
					 .kind = LOAD_MIXED,
					 .caller_nr = (nr + i) / USER_NR,
					 .value_bytes = VALUE_BYTES,
					 .own_clients = true};
	}
	load_start(loads, USER_NR);
	begin_ns = psim_now();
	while ((tally = load_tally(loads, USER_NR)).call_nr < (uint64_t)CALL_NR * nr)
		psim_sleep_ns(20 * SIM_MS);
	SIM_CHECK(sim_engine_do(&sim.engines[0], stat_job, &stat) == 0, "the engine does not answer");
	more_bytes = psim_node_peak_bytes(node) - idle_bytes;
	printf("%u clients, %.1f s: %.1f calls each, the slowest %lu, the fastest %lu, the longest %.2f s\n", nr,
	       (psim_now() - begin_ns) / 1e9, (double)tally.call_nr / nr, (unsigned long)tally.fewest,
	       (unsigned long)tally.most, tally.longest_ns / 1e9);
	printf("%u waited, %lu were told to ask again; the engine took %.1f MiB more\n", stat.queue_len_max,
	       (unsigned long)stat.refused_nr, more_bytes / 1048576.0);
	load_stop(loads, USER_NR);
	SIM_CHECK(stat.queue_len_max > 0 && stat.queue_len_max <= 2 * ENGINE_SCHED_QUEUE_NR, "%u waited", stat.queue_len_max);
	SIM_CHECK(3 * tally.fewest * nr >= tally.call_nr, "the slowest client got less than a third of the average");
	SIM_CHECK(more_bytes <= TARGET_BYTES_MAX, "the engine took more memory than it may");
}

/** In the order of arrival both would wait equally long: for three times as many requests as run at once. */
static void
a_modest_user_is_not_held_up(void)
{
	struct load loads[] = {{.user = "greedy@", .caller_nr = 3 * ENGINE_SCHED_CREDITS}, {.user = "modest@", .caller_nr = 8}};
	double      each[2];

	for (int i = 0; i < 2; i++) {
		loads[i].cont = "crowd";
		loads[i].oclass = OC_S1;
		loads[i].value_bytes = VALUE_BYTES;
		loads[i].own_clients = true;
	}
	load_start(loads, 2);
	while (load_tally(loads, 1).call_nr < 8 * loads[0].caller_nr)
		psim_sleep_ns(10 * SIM_MS);
	for (int i = 0; i < 2; i++)
		each[i] = (double)load_tally(&loads[i], 1).call_nr / loads[i].caller_nr;
	printf("a user with %u clients: %.1f calls each; one with %u: %.1f\n", loads[0].caller_nr, each[0],
	       loads[1].caller_nr, each[1]);
	load_stop(loads, 2);
	SIM_CHECK(each[1] > 2 * each[0], "the target does not tell users apart");
}

void
sim_crowd_direct(void *arg)
{
	int rc;

	scale_engines_start();
	rc = sim_pool_create("pool", 1, 1, 64ull << 20, 256ull << 20);
	SIM_CHECK(rc == 0, "the pool cannot be made: " DF_RC, DP_RC(rc));
	load_cont_set("crowd", NULL);
	/* A single read of most of a second would make its client the slowest, however fair the target is. */
	bio_sim_set_policy(sim.engines[0].disk,
			   &(struct bio_sim_policy){.read_ns = DISK_NS, .write_ns = SIM_MS, .flush_ns = SIM_MS, .is_steady = true});
	all_get_their_turn();
	a_modest_user_is_not_held_up();
	scale_engines_stop();
	psim_stop();
}
