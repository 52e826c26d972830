/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * --cores: one engine whose targets have a core each, under more load than it can take. A message costs the thread that handles it
 * time, so whatever passes through one thread for all requests shows as a limit. Locks and cache lines cost nothing here.
 */
#include "sim_load.h"

#include <daos_errno.h>

#define LOAD_NR     8u
#define CALLER_NR   8u /**< of a load, for each target */
#define VALUE_BYTES 64u
#define WARM_NS     (SIM_MS / 2)
#define COUNT_NS    (2 * SIM_MS)
#define DISK_NS     10000u

/** Calls a second. */
static double
rate_of(enum load_kind kind)
{
	struct load loads[LOAD_NR];
	uint64_t    call_nr;

	for (uint32_t i = 0; i < LOAD_NR; i++)
		loads[i] = (struct load){.cont = "cores",
					 .oclass = OC_SX,
					 .kind = kind,
					 .caller_nr = CALLER_NR * sim.opts.tgt_nr,
					 .value_bytes = VALUE_BYTES,
					 .own_clients = true};
	load_start(loads, LOAD_NR);
	psim_sleep_ns(WARM_NS);
	load_mark(loads, LOAD_NR);
	psim_sleep_ns(COUNT_NS);
	call_nr = load_tally(loads, LOAD_NR).call_nr;
	load_stop(loads, LOAD_NR);
	return (double)call_nr * SIM_SEC / COUNT_NS;
}

void
sim_cores_direct(void *arg)
{
	double reads, writes;
	int    rc;

	scale_engines_start();
	rc = sim_pool_create("pool", 1, 1, 8ULL << 20, 4ULL << 20);
	SIM_CHECK(rc == 0, "the pool cannot be made: " DF_RC, DP_RC(rc));
	load_cont_set("cores", NULL);
	bio_sim_set_policy(sim.engines[0].disk,
			   &(struct bio_sim_policy){.read_ns = DISK_NS, .write_ns = DISK_NS, .flush_ns = DISK_NS});
	reads = rate_of(LOAD_READS);
	writes = rate_of(LOAD_WRITES);
	printf("{\"targets\": %u, \"fetches\": %.0f, \"updates\": %.0f}\n", sim.opts.tgt_nr, reads, writes);
	scale_engines_stop();
	psim_stop();
}
