/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * What the history of a pool map means for the pool as a whole.
 *
 * pl_replay.c gives the exact state of one group. The pool service does not know which groups exist, so this file reasons about
 * all that could. It follows the targets that may be of no use to a group. A group with n replicas, or with n - 1 parity cells,
 * can be in trouble only if such targets lie in n fault domains. The exception is a group that has more members than the pool has
 * fault domains left. It has a member in each of them, and is in trouble when too few of them are useful.
 */
#define D_LOGFAC LOG_FAC_PLACEMENT
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "placement/pool_map_int.h"

/** Moments are ordered like this: the fseq of a failure before the history began, then TIME_STEP plus the step. */
#define TIME_STEP (1ull << 32)

enum data_kind {
	DATA_WHOLE,  /**< The target is full in all its groups, or it has none. */
	DATA_BEHIND, /**< It has left, and no copy is known to have reached all its groups since. */
	DATA_LOST,   /**< It has lost its data. */
	DATA_BLANK,  /**< It may lack data, and an administrator has accepted that. */
};

struct track {
	enum data_kind data;
	bool           wrote;       /**< It may have done so while another target was not whole. */
	uint64_t       read_before; /**< It may have served reads without the targets that left before this time. */
	uint64_t       first_left;  /**< When it stopped being whole. */
	uint64_t       last_left;   /**< When it last went out of service. */
	uint64_t       lost_writes; /**< Targets that left before this time may lack writes that were lost with its data. */
};

struct tally {
	const struct pool_map  *map;
	uint32_t                size; /**< The groups in question survive one failure fewer. */
	struct track           *tracks;
	const struct pool_past *pasts;   /**< The targets in the step that was reached. */
	uint32_t                data_nr; /**< The most members that any group needs, or 0. */
	uint32_t                step;    /**< The step that was reached. */
	uint32_t                settled; /**< The step in which a copy last reached every group, or 0. */
	/** The only retired rank, while it has all cells of the groups that are as wide as the pool. Otherwise NULL. */
	const struct pool_domain *unreplaced;
	bool                      is_copying;
	bool                      has_moved; /**< Places have changed since every target was last whole. */
	bool                      outdated;  /**< A target that is not whole may lack data of its groups. */
};

enum question {
	ASK_STOPPED,
	ASK_LOST,
	ASK_VACANT, /**< All members of the group were given up, and it waits for a migration to give it new ones. */
};

static bool
is_serving(const struct pool_past *past)
{
	return (past->status & PO_ST_SERVES) != 0;
}

/** Does placement pass over the target for groups of this size? */
static bool
has_no_place(const struct pool_past *past, uint32_t size)
{
	return ((past->now.out | past->now.fresh) & PO_SIZE(size)) != 0;
}

/** Can groups be waiting for the target? */
static bool
is_awaited(const struct tally *tally, uint32_t id)
{
	return tally->tracks[id].data != DATA_WHOLE && !is_serving(&tally->pasts[id]) &&
	       !(tally->pasts[id].flags & POOL_PAST_GIVEN_UP);
}

static bool
is_unusable(const struct tally *tally, uint32_t id, enum question question)
{
	if (question == ASK_VACANT)
		return (tally->pasts[id].flags & POOL_PAST_GIVEN_UP) != 0 && !has_no_place(&tally->pasts[id], tally->size);
	return tally->tracks[id].data == DATA_LOST || (question == ASK_STOPPED && is_awaited(tally, id));
}

/** A target that left before the result may depend on one that is unusable now. */
static uint64_t
dependent_before(const struct tally *tally, enum question question)
{
	uint64_t time = 0;

	for (uint32_t id = 0; id < tally->map->tgt_nr; id++) {
		const struct track *track = &tally->tracks[id];

		if (track->data == DATA_LOST)
			time = MAX_OF(time, track->lost_writes);
		if (question == ASK_STOPPED && is_awaited(tally, id))
			time = MAX_OF(time, track->wrote ? track->last_left : track->read_before);
	}
	return time;
}

/** Can a group be in trouble because of the target? @before is the result of dependent_before(). */
static bool
is_suspect(const struct tally *tally, uint32_t id, enum question question, uint64_t before)
{
	const struct track *track = &tally->tracks[id];

	if (question == ASK_VACANT)
		return is_unusable(tally, id, question);
	/* A replica member that the last copy has not reached offers its cells only during the next one. */
	if (question == ASK_STOPPED && track->data == DATA_BEHIND && is_serving(&tally->pasts[id]) && !tally->is_copying)
		return true;
	return is_unusable(tally, id, question) || track->data == DATA_BLANK ||
	       (track->data == DATA_BEHIND && track->first_left < before);
}

struct node_counts {
	uint32_t suspect; /**< Nodes with a target that is suspect now. */
	uint32_t useful;  /**< The other nodes that had places in a given step. */
	uint32_t served;  /**< Nodes that had places in that step, and were in service then. */
};

static struct node_counts
nodes_count(const struct tally *tally, enum question question, uint32_t step)
{
	const struct pool_map  *map = tally->map;
	const struct pool_past *pasts = pool_step_targets(map->history, step);
	uint64_t                before = dependent_before(tally, question);
	struct node_counts      counts = {0};

	for (uint32_t first = 0; first < map->rank_nr; first++) {
		bool suspect = false, had_place = false, served = false;

		for (uint32_t r = first; r < map->rank_nr && map->doms[first].node_at == first; r++) {
			for (uint32_t t = 0; t < map->doms[r].tgt_nr && map->doms[r].node_at == first; t++) {
				uint32_t id = map->doms[r].tgt_first + t;

				suspect = suspect || is_suspect(tally, id, question, before);
				had_place = had_place || !has_no_place(&pasts[id], tally->size);
				served = served || (!has_no_place(&pasts[id], tally->size) && is_serving(&pasts[id]));
			}
		}
		counts.suspect += suspect;
		counts.useful += had_place && !suspect;
		counts.served += served;
	}
	return counts;
}

/** A group that a copy has reached has all its members in service complete, until one of them leaves. */
static bool
any_left_after(const struct tally *tally, uint32_t step)
{
	for (uint32_t id = 0; id < tally->map->tgt_nr; id++)
		if (tally->tracks[id].last_left > TIME_STEP + step)
			return true;
	return false;
}

static bool
has_blank(const struct tally *tally)
{
	for (uint32_t id = 0; id < tally->map->tgt_nr; id++)
		if (tally->tracks[id].data == DATA_BLANK)
			return true;
	return false;
}

/** After an accepted loss, a group that is as wide as the pool can depend on the cells of a retired rank. */
static bool
retired_is_needed(const struct tally *tally, uint32_t id)
{
	return has_blank(tally) && pool_rank_retired_whole(tally->map, pool_map_find_rank(tally->map, tally->map->tgts[id].rank));
}

/** While a retired rank returns, a group that is as wide as the pool can write to it instead of to other members. */
static bool
retired_took_part(const struct tally *tally, uint32_t id, const struct pool_past *past)
{
	return tally->data_nr > 1 && (past->flags & POOL_PAST_WROTE) != 0 &&
	       pool_rank_retired_whole(tally->map, pool_map_find_rank(tally->map, tally->map->tgts[id].rank));
}

static bool
retired_is_awaited(const struct tally *tally)
{
	bool any_blank = has_blank(tally), any_absent = false;

	for (const struct pool_domain *dom = tally->map->doms; dom < tally->map->doms + tally->map->rank_nr && any_blank; dom++) {
		const struct pool_past *past = &tally->pasts[dom->tgt_first];

		any_absent |=
			!is_serving(past) && (past->flags & POOL_PAST_GIVEN_UP) == 0 && pool_rank_retired_whole(tally->map, dom);
	}
	return any_absent;
}

static bool
unreplaced_is_useful(const struct tally *tally, enum question question)
{
	const struct pool_domain *dom = tally->unreplaced;

	for (uint32_t t = 0; dom != NULL && t < dom->tgt_nr; t++)
		if (tally->tracks[dom->tgt_first + t].data == DATA_LOST ||
		    (question == ASK_STOPPED && !(is_serving(&tally->pasts[dom->tgt_first + t]) && tally->is_copying)))
			return false;
	return dom != NULL;
}

/**
 * Can a group that is wider than the pool have too few useful members? It has the places of the last copy that has reached it.
 * A copy reaches only groups that need no more members than there are nodes in service.
 */
static bool
wide_group_is_in_trouble(const struct tally *tally, enum question question)
{
	for (uint32_t step = tally->settled; step <= tally->step && tally->data_nr != 0; step++) {
		bool               is_copied = tally->map->history->steps[step].kind == POOL_STEP_COPIED;
		struct node_counts counts;

		if (step != 0 && (!is_copied || (step != tally->settled && !any_left_after(tally, step))))
			continue;
		counts = nodes_count(tally, question, step);
		counts.useful += step == 0 && unreplaced_is_useful(tally, question);
		if (counts.useful < (is_copied ? MIN_OF(tally->data_nr, counts.served) : tally->data_nr))
			return true;
	}
	return false;
}

static bool
is_in_trouble(const struct tally *tally, enum question question)
{
	bool any = false;

	for (uint32_t id = 0; id < tally->map->tgt_nr; id++)
		any = any || is_unusable(tally, id, question);
	if (!any)
		return question == ASK_STOPPED && retired_is_awaited(tally) && wide_group_is_in_trouble(tally, question);
	return nodes_count(tally, question, tally->step).suspect >= tally->size ||
	       (question != ASK_VACANT && wide_group_is_in_trouble(tally, question));
}

static const struct pool_domain *
unreplaced_find(const struct pool_map *map)
{
	const struct pool_history *history = map->history;
	const struct pool_domain  *found = NULL;
	uint32_t                   retired_nr = 0, wrote = 0;

	for (uint32_t id = 0; id < map->tgt_nr; id++) {
		retired_nr += pool_step_targets(history, 0)[id].now.out != 0;
		wrote = MAX_OF(wrote, history->origins[id].use.wrote);
	}
	for (uint32_t r = 0; r < map->rank_nr; r++)
		if (pool_rank_retired_whole(map, &map->doms[r]))
			found = &map->doms[r];
	if (found == NULL || retired_nr != found->tgt_nr || pool_map_node_nr(map) != map->rank_nr)
		return NULL;
	return wrote < history->origins[found->tgt_first].fseq ? found : NULL;
}

/** The retired rank stops counting when it loses its data, and after an accepted loss. */
static void
unreplaced_check(struct tally *tally)
{
	const struct pool_domain *dom = tally->unreplaced;

	for (uint32_t t = 0; dom != NULL && t < dom->tgt_nr; t++)
		if ((tally->pasts[dom->tgt_first + t].flags & (POOL_PAST_LOST | POOL_PAST_GIVEN_UP)) != 0 ||
		    tally->map->history->steps[tally->step].kind == POOL_STEP_ACCEPTED)
			tally->unreplaced = NULL;
}

static void
step_reach(struct tally *tally, uint32_t step)
{
	const struct pool_step *reached = &tally->map->history->steps[step];

	tally->step = step;
	tally->pasts = pool_step_targets(tally->map->history, step);
	tally->is_copying = reached->kind == POOL_STEP_COPYING;
	if (reached->data_nr != 0) /* A new leader of the service does not know the number at first. */
		tally->data_nr = reached->data_nr;
	unreplaced_check(tally);
}

static void
tally_begin(struct tally *tally)
{
	const struct pool_history *history = tally->map->history;
	uint64_t                   earliest = UINT64_MAX;
	bool                       unknown = false;

	tally->unreplaced = unreplaced_find(tally->map);
	step_reach(tally, 0);
	for (uint32_t id = 0; id < history->tgt_nr; id++) {
		const struct pool_origin *origin = &history->origins[id];
		const struct pool_past   *past = &tally->pasts[id];

		if ((past->status & PO_ST_HAS_ALL) != 0 || (has_no_place(past, tally->size) && past->status != PO_COMP_ST_DOWN))
			continue;
		tally->tracks[id] = (struct track){
			.data = origin->fseq > 1 ? DATA_BEHIND : DATA_BLANK, .first_left = origin->fseq, .last_left = origin->fseq};
		if ((past->flags & POOL_PAST_GIVEN_UP) != 0)
			tally->tracks[id].data = DATA_BLANK;
		if (tally->tracks[id].data == DATA_BLANK) /* It counts as useless, whatever others have written. */
			continue;
		earliest = MIN_OF(earliest, (uint64_t)origin->fseq);
		unknown = unknown || origin->fseq <= MAX_OF(history->origin_moved, origin->use.wrote);
	}
	for (uint32_t id = 0; id < history->tgt_nr; id++) {
		tally->tracks[id].wrote = unknown || history->origins[id].use.wrote >= earliest;
		tally->tracks[id].read_before = (uint64_t)history->origins[id].use.read + 1;
		tally->outdated |= tally->tracks[id].wrote;
	}
}

static void
step_leave(struct tally *tally)
{
	bool degraded = false, dropped = false;

	for (uint32_t id = 0; id < tally->map->tgt_nr; id++) {
		degraded = degraded || tally->tracks[id].data != DATA_WHOLE;
		if ((tally->pasts[id].flags & POOL_PAST_WROTE) != 0)
			tally->unreplaced = NULL;
		dropped = dropped || (tally->tracks[id].data != DATA_WHOLE && (tally->pasts[id].flags & POOL_PAST_WROTE) != 0);
	}
	for (uint32_t id = 0; id < tally->map->tgt_nr && degraded; id++) {
		if (!is_serving(&tally->pasts[id]))
			continue;
		tally->tracks[id].wrote |= dropped || (tally->pasts[id].flags & POOL_PAST_WROTE) != 0;
		if ((tally->pasts[id].flags & POOL_PAST_READ) != 0)
			tally->tracks[id].read_before = TIME_STEP + tally->step + 1;
		tally->outdated |= tally->tracks[id].wrote;
	}
}

/** A group that moves can get an absent target as a new member, which then lacks all of the group's data. */
static void
moves_note(struct tally *tally, const struct pool_past *after)
{
	bool absent_has_place = false;

	for (uint32_t id = 0; id < tally->map->tgt_nr; id++) {
		tally->has_moved |= memcmp(&tally->pasts[id].now, &after[id].now, sizeof(after[id].now)) != 0;
		absent_has_place |= !is_serving(&after[id]) && !has_no_place(&after[id], tally->size);
	}
	tally->outdated |= tally->has_moved && absent_has_place;
}

/** The step that was reached has copied everything. @after are the targets in the next one. */
static void
copy_complete(struct tally *tally, const struct pool_past *after)
{
	bool all_active = !is_in_trouble(tally, ASK_STOPPED), degraded = false;

	moves_note(tally, after);
	if (all_active)
		tally->settled = tally->step + 1;
	for (uint32_t id = 0; id < tally->map->tgt_nr; id++) {
		if (all_active && (is_serving(&tally->pasts[id]) || has_no_place(&after[id], tally->size)))
			tally->tracks[id] = (struct track){.data = DATA_WHOLE, .read_before = tally->tracks[id].read_before};
		degraded = degraded || tally->tracks[id].data != DATA_WHOLE;
	}
	tally->has_moved &= degraded;
	tally->outdated &= degraded;
	for (uint32_t id = 0; id < tally->map->tgt_nr; id++)
		if (is_serving(&tally->pasts[id])) /* A copy passes on writes that an absent target lacks. */
			tally->tracks[id].wrote = tally->outdated;
}

/** What the target stores and serves after it has returned does not depend on what it has lost. */
static void
track_lose(struct track *track)
{
	track->data = DATA_LOST;
	if (track->wrote)
		track->lost_writes = track->last_left;
	track->wrote = false;
	track->read_before = 0;
}

static void
step_enter(struct tally *tally, uint32_t step)
{
	const struct pool_past *before = tally->pasts;

	step_reach(tally, step);
	for (uint32_t id = 0; id < tally->map->tgt_nr; id++) {
		const struct pool_past *past = &tally->pasts[id];
		struct track           *track = &tally->tracks[id];

		if (is_serving(&before[id]) && !is_serving(past) &&
		    (track->data != DATA_WHOLE || !has_no_place(past, tally->size) || retired_took_part(tally, id, &before[id]))) {
			track->last_left = TIME_STEP + step;
			if (track->data == DATA_WHOLE) {
				track->data = DATA_BEHIND;
				track->first_left = track->last_left;
			}
		}
		if ((past->flags & POOL_PAST_LOST) != 0 && (track->data != DATA_WHOLE || retired_is_needed(tally, id)) &&
		    !D_PLANTED(D_PLANTED_LOSS_UNRECORDED))
			track_lose(track);
		if (tally->map->history->steps[step].kind == POOL_STEP_ACCEPTED && track->data != DATA_WHOLE)
			track->data = DATA_BLANK;
	}
}

/** False: there is no memory. Otherwise free(tally->tracks). */
static bool
tally_make(struct tally *tally, const struct pool_map *map, uint32_t rd_fac)
{
	*tally = (struct tally){.map = map, .size = MIN_OF(rd_fac, 7u) + 1, .tracks = calloc(map->tgt_nr, sizeof(*tally->tracks))};
	if (tally->tracks == NULL)
		return false;
	tally_begin(tally);
	for (uint32_t step = 1; step < map->history->step_nr; step++) {
		step_leave(tally);
		if (map->history->steps[step].kind == POOL_STEP_COPIED)
			copy_complete(tally, pool_step_targets(map->history, step));
		step_enter(tally, step);
	}
	return true;
}

enum pool_verdict
pool_map_verdict(const struct pool_map *map, uint32_t rd_fac)
{
	enum pool_verdict verdict = POOL_DATA_SERVED;
	struct tally      tally;

	if (map->history == NULL)
		return pool_map_nodes_absent(map, MIN_OF(rd_fac, 7u) + 1, false) > rd_fac ? POOL_DATA_WAITING : POOL_DATA_SERVED;
	if (!tally_make(&tally, map, rd_fac))
		return POOL_DATA_WAITING;
	if (is_in_trouble(&tally, ASK_LOST))
		verdict = POOL_DATA_LOST;
	else if (is_in_trouble(&tally, ASK_STOPPED) || is_in_trouble(&tally, ASK_VACANT) ||
		 (pool_map_wants_sync(map) && !map->syncing))
		verdict = POOL_DATA_WAITING;
	free(tally.tracks);
	return verdict;
}

bool
pool_history_is_over(const struct pool_map *map, uint32_t rd_fac)
{
	struct tally tally;
	bool         over = map->history->steps[map->history->step_nr - 1].kind == POOL_STEP_COPIED;

	/* Unreplicated objects never leave an absent target, so they need a history only for a loss or a bypass. */
	if (!over || pool_map_has_bypassed(map) || pool_map_has_just_drained(map) || pool_map_count(map, PO_COMP_ST_DOWN) > 0 ||
	    !tally_make(&tally, map, MAX_OF(rd_fac, 1u)))
		return false;
	for (uint32_t id = 0; id < map->tgt_nr; id++)
		over = over && tally.tracks[id].data == DATA_WHOLE;
	free(tally.tracks);
	if (!over || rd_fac > 0)
		return over;
	if (!tally_make(&tally, map, 0))
		return false;
	over = !is_in_trouble(&tally, ASK_LOST);
	free(tally.tracks);
	return over;
}
