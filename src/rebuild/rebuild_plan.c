/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The rules of a rebuild, in the order of their urgency:
 *
 *  1. Ranks that have returned are resynced, all together. That cancels a running copy, which loses little, because the next copy
 *     skips what the targets already have.
 *  2. The data of ranks that stay away moves to other targets, and then that of ranks which are drained.
 *  3. Ranks whose data has moved away get it back, and new ranks get their share.
 *  4. Targets erase the data of groups that are elsewhere.
 *
 * Engines of release 3480b63 cannot read a map with a history. While the pool has one of them, a critical pool falls back to the
 * rule of that release: only the rank that failed last may return, and no data moves away.
 */
#include "rebuild/rebuild_plan.h"

#include "platform/platform.h"
#include "pool/pool_df.h"
#include "pool/pool_rules.h"

/**
 * A rebuild that is due waits so long for a further rank that has just failed. If that one only restarts, the plan stays the same.
 */
#define RESTART_NS (30 * NSEC_PER_SEC)

enum rebuild_phase
rebuild_phase_of(const struct pool_map *map)
{
	for (uint32_t id = 0; id < pool_map_target_nr(map); id++)
		if (pool_target_moves(pool_map_target(map, id)))
			return REBUILD_PHASE_MIGRATE;
	return pool_map_is_copying(map) ? REBUILD_PHASE_RESYNC : REBUILD_PHASE_IDLE;
}

static bool
is_critical(const struct rebuild_facts *facts)
{
	return pool_map_is_critical(facts->map, facts->factors.lowest, facts->data_nr);
}

static bool
is_per_group(const struct rebuild_facts *facts)
{
	return pool_map_has_history(facts->map) || (is_critical(facts) && (facts->record_flags & POOL_RECORD_WITNESSED) != 0);
}

static bool
is_strictly_ordered(const struct rebuild_facts *facts)
{
	return is_critical(facts) && !is_per_group(facts) && MAX_OF(facts->factors.pool, facts->factors.highest) > 0;
}

/** A pool without redundancy can have replicated objects too, whose members may all be DOWN. */
static bool
needs_history_to_move(const struct rebuild_facts *facts)
{
	return is_strictly_ordered(facts) ||
	       (is_critical(facts) && !is_per_group(facts) && pool_map_count(facts->map, PO_COMP_ST_DOWN) > 0);
}

/** Is the target absent from places that it still has in replicated groups? */
static bool
is_missed(const struct pool_target *tgt)
{
	return (tgt->status & (PO_ST_FAILED | PO_COMP_ST_UP)) != 0 && (PO_SIZES_FROM(2) & ~(tgt->now.out | tgt->now.fresh)) != 0;
}

static uint32_t
latest_failure(const struct pool_map *map)
{
	uint32_t fseq = 0;

	for (uint32_t id = 0; id < pool_map_target_nr(map); id++)
		if (is_missed(pool_map_target(map, id)))
			fseq = MAX_OF(fseq, pool_map_target(map, id)->fseq);
	return fseq;
}

/** Lists the ranks that answer, and that have a target in a state of @status which may return. */
static d_rank_list_t
returning_ranks(const struct rebuild_facts *facts, uint32_t status, bool with_doubtful, d_rank_t *room)
{
	bool          ordered = is_strictly_ordered(facts);
	uint32_t      fseq = ordered ? latest_failure(facts->map) : 0;
	d_rank_list_t ranks = {.rl_ranks = room};

	for (uint32_t r = 0; r < pool_map_rank_nr(facts->map) && !(ordered && ranks.rl_nr > 0); r++) {
		const struct pool_domain *dom = pool_map_domain(facts->map, r);
		bool                      returns = false;

		if (facts->ranks[r].presence == REBUILD_ABSENT || (facts->ranks[r].presence == REBUILD_DOUBTFUL && !with_doubtful))
			continue;
		for (uint32_t id = dom->tgt_first; id < dom->tgt_first + dom->tgt_nr; id++) {
			const struct pool_target *tgt = pool_map_target(facts->map, id);

			if (facts->unusable != NULL && facts->unusable[id])
				continue;
			returns = returns || ((tgt->status & status) != 0 && !tgt->held && (tgt->fseq >= fseq || !is_missed(tgt)));
		}
		if (returns)
			ranks.rl_ranks[ranks.rl_nr++] = dom->rank;
	}
	return ranks;
}

/* ---- while data is being copied ---- */

static bool
is_overtaken(const struct rebuild_facts *facts, d_rank_t *room)
{
	bool migrates = rebuild_phase_of(facts->map) == REBUILD_PHASE_MIGRATE;

	if (facts->progress == REBUILD_RESTARTED || (facts->record_flags & POOL_RECORD_OVERTAKEN) != 0)
		return true;
	for (uint32_t id = 0; id < pool_map_target_nr(facts->map) && facts->wish == POOL_REBUILD_NOT; id++)
		if (pool_map_target(facts->map, id)->status == PO_COMP_ST_DOWN &&
		    pool_target_moves(pool_map_target(facts->map, id)))
			return true;
	if ((migrates || !is_strictly_ordered(facts)) && returning_ranks(facts, PO_COMP_ST_DOWN, false, room).rl_nr > 0)
		return true;
	/* Groups may be waiting for a rank whose other data has moved away, or be about to continue without its old copies. */
	return pool_map_has_history(facts->map) && returning_ranks(facts, PO_COMP_ST_DOWNOUT, false, room).rl_nr > 0 &&
	       (pool_map_count(facts->map, PO_COMP_ST_UP) == 0 || pool_map_wants_sync(facts->map));
}

static enum rebuild_verb
copy_next(const struct rebuild_facts *facts, d_rank_t *room)
{
	if (facts->progress == REBUILD_COPIED && (facts->record_flags & POOL_RECORD_OVERTAKEN) == 0)
		return REBUILD_COMPLETE;
	if (is_overtaken(facts, room))
		return REBUILD_CANCEL;
	if (facts->progress == REBUILD_ENDED || facts->progress == REBUILD_BLOCKED)
		return REBUILD_RECLAIM;
	if (facts->progress == REBUILD_RECLAIMED)
		return facts->now_ns >= facts->round_ns ? REBUILD_NEW_ROUND : REBUILD_WAIT;
	return REBUILD_COPY;
}

/* ---- otherwise ---- */

bool
rebuild_is_automatic(const struct rebuild_facts *facts)
{
	return (facts->policy & DAOS_SELF_HEAL_AUTO_REBUILD) != 0 && (facts->policy & DAOS_SELF_HEAL_DELAY_REBUILD) == 0;
}

/** May the pool move data away from the targets that are DOWN or DRAIN, and has it waited long enough? */
static bool
is_due(const struct rebuild_facts *facts)
{
	bool automatic = rebuild_is_automatic(facts);
	bool due = pool_map_count(facts->map, PO_COMP_ST_DRAIN) > 0;

	if (facts->wish != POOL_REBUILD_LATER)
		return facts->wish == POOL_REBUILD_NOW;
	for (uint32_t r = 0; r < pool_map_rank_nr(facts->map); r++) {
		const struct pool_domain *dom = pool_map_domain(facts->map, r);
		uint64_t                  away_ns = facts->now_ns - facts->ranks[r].down_ns;

		for (uint32_t id = dom->tgt_first; id < dom->tgt_first + dom->tgt_nr; id++) {
			const struct pool_target *tgt = pool_map_target(facts->map, id);

			if (tgt->status != PO_COMP_ST_DOWN)
				continue;
			/* A new leader cannot tell how long a rank has been away, but knows which rank failed first. */
			if (!tgt->held && away_ns < MIN_OF(facts->after_ns, RESTART_NS) &&
			    ((facts->record_flags & POOL_RECORD_OVERDUE) == 0 ||
			     pool_map_nodes_with(facts->map, PO_COMP_ST_DOWN) > 1))
				return false;
			due = due || tgt->given_up ||
			      (automatic &&
			       (tgt->held || away_ns >= facts->after_ns || (facts->record_flags & POOL_RECORD_OVERDUE) != 0));
		}
	}
	return due;
}

static bool
anything_moves(const struct rebuild_facts *facts, const struct rebuild_action *action)
{
	struct pool_map *after;

	if (pool_move_begin(facts->map, action->lost, &action->ranks, facts->unusable, action->per_group, &after) != 0)
		return false;
	pool_map_decref(after);
	return true;
}

static bool
may_change_by_itself(const struct pool_map *map)
{
	for (uint32_t id = 0; id < pool_map_target_nr(map); id++) {
		const struct pool_target *tgt = pool_map_target(map, id);

		if ((tgt->status & PO_ST_FAILED) != 0 && !tgt->held)
			return true;
	}
	return false;
}

/** A rank may have failed before the service knew how many members a group needs. The pool's verdict is too good then. */
static bool
lacks_data_nr(const struct rebuild_facts *facts)
{
	if (facts->data_nr <= pool_map_data_nr(facts->map) || !is_critical(facts) || !is_per_group(facts))
		return false;
	return pool_map_has_history(facts->map) || !pool_map_is_critical(facts->map, facts->factors.lowest, 0);
}

/** Retired ranks return in the first copy after an accepted loss, because that copy collects what only they have. */
static bool
all_return_together(const struct rebuild_facts *facts, d_rank_t *room)
{
	struct rebuild_action retired = {.per_group = true};

	if (!pool_map_wants_sync(facts->map) || returning_ranks(facts, PO_COMP_ST_DOWN, true, room).rl_nr == 0)
		return false;
	retired.ranks = returning_ranks(facts, PO_COMP_ST_DOWNOUT, true, room);
	return retired.ranks.rl_nr > 0 && anything_moves(facts, &retired);
}

static struct rebuild_action
idle_next(const struct rebuild_facts *facts, d_rank_t *room)
{
	const struct pool_map *map = facts->map;
	struct rebuild_action  action = {.verb = REBUILD_RESYNC,
					 .ranks = returning_ranks(facts, PO_COMP_ST_DOWN, true, room),
					 .per_group = is_per_group(facts)};
	uint32_t               redun_fac = pool_rebuild_factor(map, facts->factors.pool, facts->factors.highest), movable;

	if (action.ranks.rl_nr > 0)
		return action;
	action.verb = REBUILD_MIGRATE;
	action.ranks = returning_ranks(facts, PO_COMP_ST_DOWNOUT, true, room);
	movable = pool_movable(map, redun_fac, facts->drain_needs, &action.ranks);
	action.lost = is_due(facts) && !needs_history_to_move(facts) ? movable : 0;
	/* Only unreplicated objects are left to drain. A leader of an earlier release would drop the history of a bypass. */
	if (action.lost == PO_SIZES_ALL && (facts->record_flags & POOL_RECORD_RELEASE_4) != 0 && !anything_moves(facts, &action))
		action.lost |= POOL_MOVE_BYPASS;
	/*
	 * Absent ranks that no other fault domain can replace keep their places. A returning rank does not wait for them for ever.
	 */
	if (movable == 0 && redun_fac > 0 && pool_map_count(map, PO_COMP_ST_DOWN) > 0 && is_due(facts))
		action.per_group |= (facts->record_flags & POOL_RECORD_WITNESSED) != 0;
	if (anything_moves(facts, &action) &&
	    (action.lost != 0 || action.ranks.rl_nr > 0 || pool_map_count(map, PO_COMP_ST_DOWN) == 0))
		return action;
	if (lacks_data_nr(facts))
		return (struct rebuild_action){.verb = REBUILD_RECORD};
	if (pool_map_wants_sync(map) || pool_map_has_just_drained(map)) /* A migration does that too. */
		return (struct rebuild_action){.verb = REBUILD_RESYNC, .per_group = true};
	if (facts->litter == REBUILD_OLD_PLACES ||
	    (facts->litter == REBUILD_PARTIAL_COPIES && (movable == 0 || facts->wish == POOL_REBUILD_NOT)))
		return (struct rebuild_action){.verb = REBUILD_CLEAN};
	return (struct rebuild_action){.verb = movable != 0 || facts->drain_needs > 0 || may_change_by_itself(map) ? REBUILD_WAIT
														   : REBUILD_REST};
}

struct rebuild_action
rebuild_next(const struct rebuild_facts *facts, d_rank_t *room)
{
	if (rebuild_phase_of(facts->map) != REBUILD_PHASE_IDLE)
		return (struct rebuild_action){.verb = copy_next(facts, room)};
	if (!all_return_together(facts, room))
		return idle_next(facts, room);
	return (struct rebuild_action){.verb = REBUILD_MIGRATE,
				       .ranks = returning_ranks(facts, PO_ST_FAILED, true, room),
				       .lost = POOL_MOVE_RESYNC,
				       .per_group = true};
}
