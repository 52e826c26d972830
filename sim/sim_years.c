/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Profile `years`: a system whose hardware fails again and again, whose lost engines stay away for seconds or for an hour, and
 * which is extended and drained meanwhile. Everything else happens as much less often as the clients think longer
 * (sim_pause()), so that days pass in minutes.
 *
 * Redundancy must be restored within a bound, whenever as many engines run as that takes.
 */
#include "sim.h"

#include <stdlib.h>
#include "placement/pool_map_int.h"

#define PACE       50u
#define RESTORE_NS (300 * SIM_SEC) /**< besides DAOS_REBUILD_AFTER */

static uint64_t well_ns; /**< when redundancy was whole last, or an engine came or went */
static uint32_t up_nr;

void
sim_pause(uint64_t mean_ns)
{
	uint64_t until;

	if (!sim.years) {
		psim_sleep_ns(psim_delay(mean_ns));
		return;
	}
	until = psim_now() + psim_delay(mean_ns * PACE);
	while (psim_now() < until && !sim.healing)
		psim_sleep_ns(MIN_OF(until - psim_now(), 10 * SIM_SEC));
}

uint64_t
sim_away_ns(void)
{
	if (!sim.years || psim_below(3) == 0)
		return psim_between(SIM_SEC / 2, 15 * SIM_SEC);
	return psim_between(15 * SIM_SEC, psim_below(2) == 0 ? 600 * SIM_SEC : 3600 * SIM_SEC);
}

/** Engines that can take what others have lost. */
static uint32_t
able_nr(const struct pool_map *map)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		const struct pool_domain *dom = pool_map_domain(map, i);
		const struct pool_target *tgt = pool_map_target(map, dom->tgt_first);

		nr += sim.engines[dom->rank].state == SIM_ENGINE_UP && tgt->status != PO_COMP_ST_DOWN && !tgt->held;
	}
	return nr;
}

static void
history_print(FILE *out, const struct pool_history *history)
{
	fprintf(out, "  before the history, moved in version %u; for each target fseq/wrote/read:", history->origin_moved);
	for (const struct pool_origin *origin = history->origins; origin < history->origins + history->tgt_nr; origin++)
		fprintf(out, " %u/%u/%u", origin->fseq, origin->use.wrote, origin->use.read);
	for (uint32_t step = 0; step < history->step_nr; step++) {
		const struct pool_past *pasts = pool_step_targets(history, step);

		fprintf(out, "\n  step %u of kind %u; status/flags/out:", step, history->steps[step].kind);
		for (uint32_t id = 0; id < history->tgt_nr; id++)
			fprintf(out, " %u/%x/%02x", pasts[id].status, pasts[id].flags, pasts[id].now.out);
	}
	fprintf(out, "\n");
}

void
sim_map_print(FILE *out)
{
	const struct pool_map *map = sim_newest_map();

	for (uint32_t i = 0; map != NULL && i < pool_map_rank_nr(map); i++) {
		const struct pool_domain *dom = pool_map_domain(map, i);
		const struct pool_target *tgt = pool_map_target(map, dom->tgt_first);

		fprintf(out, "  rank %u: %s, status %u, out %02x, fresh %02x, failed in version %u%s%s\n", dom->rank,
			sim.engines[dom->rank].state == SIM_ENGINE_UP ? "up" : "down", dom->status, tgt->now.out, tgt->now.fresh,
			tgt->fseq, tgt->held ? ", held" : "", pool_target_moves(tgt) ? ", moves" : "");
	}
	if (map != NULL && map->history != NULL)
		history_print(out, map->history);
}

void
sim_years_watch(void)
{
	const struct pool_map *map = sim_newest_map();
	uint64_t               bound_ns = RESTORE_NS + strtoul(getenv("DAOS_REBUILD_AFTER"), NULL, 10) * SIM_SEC;
	bool                   whole = !sim.years || map == NULL || !pool_map_is_degraded(map);

	/* too few for all copies, or more are missing than objects survive */
	if (whole || able_nr(map) <= sim.opts.redun_fac || sim_missing_nr() > sim.opts.redun_fac || up_nr != sim_engines_up_nr())
		well_ns = psim_now();
	up_nr = sim_engines_up_nr();
	SIM_CHECK(psim_now() < well_ns + bound_ns, "redundancy is not restored within %lu s, though %u engines run",
		  (unsigned long)(bound_ns / SIM_SEC), up_nr);
}
