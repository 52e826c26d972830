/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Replays the history of a pool map for each redundancy group of an object. The result says where the group is, and which of its
 * members have all of its data.
 *
 * A member is *full* if it took part in everything that the group has done. A group is *active* while a full member is in service.
 * The rules are:
 *
 *  - A full member that leaves an active group stops being full. If the group has no other full member in service, it stays full,
 *    and the group waits for it.
 *  - A member that has left remains *intact* until all full members may have stored a write without it. An intact member takes over
 *    when no full member is in service, unless an absent member has served reads without it. Nobody could stop that one.
 *    The history omits the reads that were served under a lease of the pool service.
 *  - A completed copy makes all serving members of an active group full. It also moves the group to its new places, unless fewer of
 *    those are in service. All other groups keep their places. An absent member that stays in a moved group remains intact.
 *  - A group that is as wide as the pool cannot replace a member. The cells of a retired member therefore remain intact as well.
 *  - A member that loses its data is neither full nor intact. A group without an intact member is lost.
 *  - When an administrator accepts the loss, a lost group continues with the member that left last. It does not wait for a member
 *    that a completed copy has retired, and that is still in the group only because no other target could take its place.
 *    A group that such a member can still complete is not lost, and goes on waiting for it.
 *
 * An erasure-coded group has one such state for its replica members and another for its cells. It is copied and moved only while
 * enough members have cells. Every full replica member also has all of its cells, because the leader's cells are the pattern
 * for a copy.
 *
 * tests/unit/placement/placement_history_test.c compares these rules with a model that tracks the data itself.
 */
#define D_LOGFAC LOG_FAC_PLACEMENT
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "placement/pool_map_int.h"

/* The age of a member's data: fseq if it left before the history began, or AGE_STEP plus the step in which it left. */
#define AGE_EMPTY   0ull
#define AGE_REWOUND 1ull
#define AGE_STEP    (1ull << 32)

/** Sets of members have a bit for each slot. */
struct replica_sets {
	uint32_t full;
	uint32_t intact; /**< Includes the full members. */
};

struct group {
	struct pl_shard    *members; /**< [size] */
	uint32_t            size;
	uint32_t            data_nr; /**< The cells are active with so many members. 0: the group has no cells. */
	uint32_t            keeps;   /**< The replica members. */
	struct replica_sets copies, cells;
	bool                salvaged; /**< The loss was accepted, so the members may have cells of different writes. */
	bool                reverted; /**< The group has continued with a replica that lacks writes. */
	uint32_t            retired;  /**< The group's last completed copy was meant to replace these members. */
	bool                vacant;   /**< The loss was accepted, but no member is left. */
	uint64_t            ages[PL_REPLAY_SLOT_MAX];
	uint32_t readers[PL_REPLAY_SLOT_MAX]; /**< For each member, those that may have served reads since it was last full. */
};

#define FOR_EACH_SLOT(slot, set) \
	for (uint32_t slot, left_##slot = (set); left_##slot != 0 && (slot = __builtin_ctz(left_##slot), true); \
	     left_##slot &= left_##slot - 1)

static uint32_t
slot_count(uint32_t set)
{
	return (uint32_t)__builtin_popcount(set);
}

static uint32_t
all_slots(const struct group *group)
{
	return UINT32_MAX >> (PL_REPLAY_SLOT_MAX - group->size);
}

static uint32_t
with_status(const struct pl_shard *members, uint32_t size, const struct pool_past *pasts, uint32_t status)
{
	uint32_t set = 0;

	for (uint32_t slot = 0; slot < size; slot++)
		set |= (uint32_t)((pasts[members[slot].tgt_id].status & status) != 0) << slot;
	return set;
}

static uint32_t
serving_in(const struct group *group, const struct pool_past *pasts)
{
	return with_status(group->members, group->size, pasts, PO_ST_SERVES);
}

static uint32_t
with_flag(const struct group *group, const struct pool_past *pasts, uint32_t flags)
{
	uint32_t set = 0;

	for (uint32_t slot = 0; slot < group->size; slot++)
		set |= (uint32_t)((pasts[group->members[slot].tgt_id].flags & flags) != 0) << slot;
	return set;
}

static uint32_t
keeps_of(const struct pl_shard *members, uint32_t size)
{
	uint32_t set = 0;

	for (uint32_t slot = 0; slot < size; slot++)
		set |= (uint32_t)(members[slot].keeps != 0) << slot;
	return set;
}

/** The members whose targets placement passes over now, or (@next) when the present copy is complete. */
static uint32_t
replaced_in(const struct group *group, const struct pool_past *pasts, bool next)
{
	uint32_t copy_nr = slot_count(keeps_of(group->members, group->size)), size = PO_SIZE(copy_nr), set = 0;

	FOR_EACH_SLOT(slot, all_slots(group)) {
		const struct pool_past *past = &pasts[group->members[slot].tgt_id];

		set |= (uint32_t)(((next ? past->next : past->now).out & size) != 0) << slot;
	}
	return set;
}

/** The member of @set with the newest data, as a set. Of equals, a member of @preferred wins. */
static uint32_t
newest_of(const struct group *group, uint32_t set, uint32_t preferred)
{
	uint64_t best_age = 0;
	uint32_t best = 0;

	FOR_EACH_SLOT(slot, set) {
		uint64_t age = 2 * group->ages[slot] + (preferred >> slot & 1);

		if (best == 0 || age > best_age) {
			best = 1u << slot;
			best_age = age;
		}
	}
	return best;
}

/** The members that take part in writes to cells. A replica member that lacks data does so only while it is being copied to. */
static uint32_t
cell_holders(const struct group *group, uint32_t serving, enum pool_step_kind kind)
{
	return kind == POOL_STEP_COPYING ? serving : serving & (~group->keeps | group->copies.full);
}

static bool
copies_are_active(const struct group *group, uint32_t serving)
{
	return (group->copies.full & serving) != 0;
}

static bool
cells_are_active(const struct group *group, uint32_t serving, enum pool_step_kind kind)
{
	return copies_are_active(group, serving) &&
	       slot_count(group->cells.full & cell_holders(group, serving, kind)) >= group->data_nr;
}

static void
members_lose(struct group *group, uint32_t lost)
{
	group->copies.full &= ~lost;
	group->copies.intact &= ~lost;
	group->cells.full &= ~lost;
	group->cells.intact &= ~lost;
}

/* ---- the first step ---- */

/** The members of @set that left so late that fewer than @need members of @set stayed longer. */
static uint32_t
last_to_leave(const struct group *group, uint32_t set, uint32_t need)
{
	uint32_t last = 0;

	FOR_EACH_SLOT(slot, set) {
		uint32_t later_nr = 0;

		FOR_EACH_SLOT(other, set)
			later_nr += group->ages[other] > group->ages[slot];
		last |= (uint32_t)(later_nr < need) << slot;
	}
	return last;
}

/** A group with a member on every rank has no spare targets, so its retired members are still in their slots. */
static uint32_t
never_replaced(const struct group *group, const struct pool_map *map)
{
	uint32_t set = 0;

	FOR_EACH_SLOT(slot, group->data_nr != 0 && group->size == map->rank_nr ? group->retired : 0)
		set |= (uint32_t)pool_rank_retired_whole(map, pool_map_find_rank(map, group->members[slot].rank)) << slot;
	return set;
}

/**
 * Adds the members of @set that left before the history began, and without which some full member has stored nothing. Those in
 * @unmoved count even if places have changed since.
 */
static void
intact_find(const struct group *group, const struct pool_history *history, uint32_t set, uint32_t unmoved,
	    struct replica_sets *sets)
{
	uint32_t wrote = UINT32_MAX;

	FOR_EACH_SLOT(slot, sets->full)
		wrote = MIN_OF(wrote, history->origins[group->members[slot].tgt_id].use.wrote);
	sets->intact = sets->full;
	FOR_EACH_SLOT(slot, set) {
		const struct pool_origin *origin = &history->origins[group->members[slot].tgt_id];
		bool                      has_same_place = origin->fseq > history->origin_moved || (unmoved >> slot & 1) != 0;

		if (origin->fseq > 1 && has_same_place && origin->fseq > MAX_OF(wrote, origin->use.wrote))
			sets->intact |= 1u << slot;
	}
}

static void
group_begin(struct group *group, const struct pool_map *map)
{
	const struct pool_history *history = map->history;
	const struct pool_past    *pasts = pool_step_targets(history, 0);
	uint32_t                   whole = with_status(group->members, group->size, pasts, PO_ST_HAS_ALL);

	group->keeps = keeps_of(group->members, group->size);
	group->retired = replaced_in(group, pasts, false);
	FOR_EACH_SLOT(slot, all_slots(group))
		group->ages[slot] = whole >> slot & 1 ? AGE_STEP : history->origins[group->members[slot].tgt_id].fseq;
	group->copies.full = group->keeps & whole;
	if (group->copies.full == 0) /* Without a history, a returning target is full if no other member is. */
		group->copies.full = group->keeps & serving_in(group, pasts);
	if (group->copies.full == 0)
		group->copies.full = last_to_leave(group, group->keeps, 1);
	group->cells.full = whole | group->copies.full | last_to_leave(group, all_slots(group), group->data_nr);
	intact_find(group, history, group->keeps, 0, &group->copies);
	intact_find(group, history, all_slots(group), never_replaced(group, map), &group->cells);
	group->cells.intact |= group->copies.intact;
	members_lose(group, with_flag(group, pasts, POOL_PAST_GIVEN_UP));
	FOR_EACH_SLOT(absent, group->copies.intact & ~group->copies.full)
		FOR_EACH_SLOT(slot, group->keeps)
			if (history->origins[group->members[slot].tgt_id].use.read >= group->ages[absent])
				group->readers[absent] |= 1u << slot;
}

/* ---- the end of a step ---- */

/** A write needs all full members. A member can also drop a write that it had prepared, and then lacks it. */
static void
writes_apply(struct replica_sets *sets, uint32_t wrote)
{
	sets->intact = (sets->full & ~wrote) == 0 ? sets->full : sets->intact & (sets->full | ~wrote);
}

static void
step_leave(struct group *group, const struct pool_past *pasts, enum pool_step_kind kind)
{
	uint32_t serving = serving_in(group, pasts), wrote = with_flag(group, pasts, POOL_PAST_WROTE);
	uint32_t readers = group->copies.full & with_flag(group, pasts, POOL_PAST_READ);

	if (!copies_are_active(group, serving))
		return;
	if (cells_are_active(group, serving, kind))
		writes_apply(&group->cells, wrote);
	writes_apply(&group->copies, wrote);
	group->copies.intact &= group->cells.intact;
	FOR_EACH_SLOT(slot, group->copies.intact)
		group->readers[slot] = group->copies.full >> slot & 1 ? 0 : group->readers[slot] | readers;
}

static bool
places_are_equal(const struct group *group, const struct pl_shard *places)
{
	for (uint32_t slot = 0; slot < group->size; slot++)
		if (places[slot].tgt_id != group->members[slot].tgt_id || places[slot].keeps != group->members[slot].keeps)
			return false;
	return true;
}

/** Does the group move to @places during a step that copies? */
static bool
group_moves(const struct group *group, const struct pl_shard *places, const struct pool_past *pasts)
{
	uint32_t serving = serving_in(group, pasts), next = with_status(places, group->size, pasts, PO_ST_SERVES);

	return cells_are_active(group, serving, POOL_STEP_COPYING) && slot_count(next) >= slot_count(serving) &&
	       slot_count(next & keeps_of(places, group->size)) >= slot_count(serving & group->keeps) &&
	       !places_are_equal(group, places);
}

static void
places_take(struct group *group, const struct pl_shard *places)
{
	memcpy(group->members, places, group->size * sizeof(*places));
	memset(group->ages, 0, sizeof(group->ages));
	group->keeps = keeps_of(places, group->size);
	group->copies = group->cells = (struct replica_sets){0};
	memset(group->readers, 0, sizeof(group->readers));
	group->retired = 0;
}

/** Returns the slot of @group in which the member at @slot of @places has the same data, or the group's size if there is none. */
static uint32_t
slot_before(const struct group *group, const struct pl_shard *places, uint32_t slot)
{
	for (uint32_t old = 0; old < group->size; old++)
		if (group->members[old].tgt_id == places[slot].tgt_id && group->members[old].keeps == places[slot].keeps &&
		    (group->data_nr == 0 || old == slot))
			return old;
	return group->size;
}

/** Members that stay in the group keep their data, so the group keeps what it knows about them. */
static void
group_move(struct group *group, const struct pl_shard *places)
{
	struct group before = *group;
	uint32_t     old_slots[PL_REPLAY_SLOT_MAX];

	for (uint32_t slot = 0; slot < before.size; slot++)
		old_slots[slot] = slot_before(group, places, slot);
	places_take(group, places);
	for (uint32_t slot = 0; slot < before.size; slot++) {
		uint32_t old = old_slots[slot];

		if (old == before.size)
			continue;
		group->ages[slot] = before.ages[old];
		group->copies.intact |= (before.copies.intact >> old & 1) << slot;
		group->cells.intact |= (before.cells.intact >> old & 1) << slot;
		for (uint32_t other = 0; other < before.size; other++)
			if (old_slots[other] != before.size)
				group->readers[slot] |= (before.readers[old] >> old_slots[other] & 1) << other;
	}
}

static void
copy_complete(struct group *group, const struct pl_shard *places, const struct pool_past *pasts, uint32_t data_nr)
{
	if (!cells_are_active(group, serving_in(group, pasts), POOL_STEP_COPYING))
		return;
	if (places != NULL && group_moves(group, places, pasts))
		group_move(group, places);
	group->retired = replaced_in(group, pasts, true);
	group->cells.full = serving_in(group, pasts);
	group->cells.intact |= group->cells.full;
	group->data_nr = MIN_OF(data_nr, slot_count(group->cells.full));
	group->copies.full = group->keeps & group->cells.full;
	group->copies.intact |= group->copies.full;
	group->salvaged = group->reverted = false;
}

/* ---- the start of a step ---- */

static void
losses_apply(struct group *group, const struct pool_past *pasts)
{
	uint32_t lost = D_PLANTED(D_PLANTED_LOSS_UNRECORDED) ? 0 : with_flag(group, pasts, POOL_PAST_LOST);
	uint32_t emptied = with_flag(group, pasts, POOL_PAST_EMPTIED);

	FOR_EACH_SLOT(slot, lost)
		group->ages[slot] = emptied >> slot & 1 ? AGE_EMPTY : AGE_REWOUND;
	members_lose(group, lost);
}

/** The group continues with the best of @candidates. Stripes that too few of them have remain unreadable. */
static void
group_salvage(struct group *group, uint32_t candidates, uint32_t serving)
{
	group->salvaged |= group->copies.intact == 0 || slot_count(group->cells.intact) < group->data_nr;
	if (group->copies.intact == 0) {
		group->copies.full = group->copies.intact = newest_of(group, group->keeps & candidates, serving);
		group->reverted = true;
		group->cells.full |= group->copies.full;
		group->cells.intact |= group->copies.full;
		memset(group->readers, 0, sizeof(group->readers));
	}
	group->vacant = group->copies.intact == 0;
	while (slot_count(group->cells.intact) < group->data_nr && (candidates & ~group->cells.intact) != 0)
		group->cells.intact |= newest_of(group, candidates & ~group->cells.intact, serving);
	if (!group->vacant)
		group->data_nr = MIN_OF(group->data_nr, slot_count(group->cells.intact));
}

static void
loss_accept(struct group *group, const struct pool_past *pasts)
{
	uint32_t serving = serving_in(group, pasts), retired = group->retired & replaced_in(group, pasts, false) & ~serving;

	group_salvage(group, all_slots(group) & ~retired & ~with_flag(group, pasts, POOL_PAST_GIVEN_UP), serving);
}

/** The members in service that may take over a group in which no full member is in service. */
static uint32_t
successors_of(const struct group *group, uint32_t serving)
{
	uint32_t set = 0;

	FOR_EACH_SLOT(slot, group->copies.intact & serving)
		set |= (uint32_t)((group->readers[slot] & group->copies.intact & ~serving) == 0) << slot;
	return set;
}

static void
step_enter(struct group *group, const struct pool_past *pasts, enum pool_step_kind kind, uint32_t step)
{
	uint32_t serving = serving_in(group, pasts), holders;

	if (!copies_are_active(group, serving) && successors_of(group, serving) != 0) {
		group->copies.full |= newest_of(group, successors_of(group, serving), 0);
		group->cells.full |= group->copies.full;
	}
	FOR_EACH_SLOT(slot, serving & (group->copies.full | (group->cells.full & ~group->keeps)))
		group->ages[slot] = AGE_STEP + step;
	if (!copies_are_active(group, serving))
		return;
	group->copies.full &= serving;
	holders = cell_holders(group, serving, kind);
	if (slot_count(group->cells.full & holders) < group->data_nr && slot_count(group->cells.intact & holders) >= group->data_nr)
		group->cells.full |= group->cells.intact & holders;
	if (cells_are_active(group, serving, kind))
		group->cells.full &= holders;
}

/* ---- all steps ---- */

struct replay {
	const struct pool_map *map;
	daos_obj_id_t          oid;
	struct pl_layout      *lo;
	struct group          *groups; /**< [lo->grp_nr] */
	struct pl_shard       *next;   /**< [lo->shard_nr] The places to which the last step that copied was moving. */
	bool                   has_next;
};

static const struct pl_shard *
next_places(const struct replay *replay, uint32_t grp)
{
	return replay->has_next ? &replay->next[(size_t)grp * replay->lo->grp_size] : NULL;
}

static void
group_step(struct replay *replay, uint32_t grp, uint32_t step)
{
	const struct pool_history *history = replay->map->history;
	const struct pool_past    *before = pool_step_targets(history, step - 1), *pasts = pool_step_targets(history, step);
	enum pool_step_kind        kind = history->steps[step].kind;
	struct group              *group = &replay->groups[grp];

	step_leave(group, before, history->steps[step - 1].kind);
	if (kind == POOL_STEP_COPIED)
		copy_complete(group, next_places(replay, grp), before, replay->lo->data_nr);
	losses_apply(group, pasts);
	if (kind == POOL_STEP_ACCEPTED)
		loss_accept(group, pasts);
	if (kind == POOL_STEP_COPYING && group->vacant && replay->has_next) {
		places_take(group, next_places(replay, grp));
		group->data_nr = replay->lo->data_nr;
		group_salvage(group, serving_in(group, pasts), 0);
	}
	step_enter(group, pasts, kind, step);
}

/** An object of a class that did not fit into the pool during the first step did not exist then. Its groups begin vacant. */
static int
replay_begin(struct replay *replay)
{
	const struct pool_history *history = replay->map->history;
	struct pl_layout          *lo = replay->lo;
	int  rc = pl_place_past(replay->map, replay->oid, lo, pool_step_targets(history, 0), false, lo->shards);
	bool existed = rc == 0;

	if (rc == -DER_NOSPACE)
		rc = pl_place_past(replay->map, replay->oid, lo, pool_step_targets(history, history->step_nr - 1), false,
				   lo->shards);
	for (uint32_t grp = 0; grp < lo->grp_nr && rc == 0; grp++) {
		struct group *group = &replay->groups[grp];

		*group = (struct group){.members = &lo->shards[(size_t)grp * lo->grp_size],
					.size = lo->grp_size,
					.data_nr = lo->data_nr,
					.vacant = !existed};
		if (existed)
			group_begin(group, replay->map);
	}
	return rc;
}

static int
replay_step(struct replay *replay, uint32_t step)
{
	const struct pool_history *history = replay->map->history;

	if (history->steps[step].kind == POOL_STEP_COPYING) {
		int rc = pl_place_past(replay->map, replay->oid, replay->lo, pool_step_targets(history, step), true, replay->next);

		if (rc != 0 && rc != -DER_NOSPACE)
			return rc;
		replay->has_next = rc == 0;
	}
	for (uint32_t grp = 0; grp < replay->lo->grp_nr && step > 0; grp++)
		group_step(replay, grp, step);
	return 0;
}

/* ---- the result ---- */

static enum pl_group_state
state_of(const struct group *group, uint32_t serving, enum pool_step_kind kind)
{
	if (!group->vacant && (group->copies.intact == 0 || slot_count(group->cells.intact) < group->data_nr))
		return PL_GROUP_LOST;
	return cells_are_active(group, serving, kind) ? PL_GROUP_ACTIVE : PL_GROUP_WAITING;
}

static void
group_publish(const struct replay *replay, uint32_t grp)
{
	const struct pool_history *history = replay->map->history;
	const struct pool_past    *pasts = pool_step_targets(history, history->step_nr - 1);
	enum pool_step_kind        kind = history->steps[history->step_nr - 1].kind;
	const struct group        *group = &replay->groups[grp];
	const struct pl_shard     *next = next_places(replay, grp);
	uint32_t                   serving = serving_in(group, pasts);
	uint32_t                   active = copies_are_active(group, serving) ? serving : 0;
	uint32_t full = group->copies.full & active, cells = group->cells.full & cell_holders(group, active, kind);
	bool     moves = replay->lo->moves && next != NULL && group_moves(group, next, pasts);

	for (uint32_t slot = 0; slot < group->size; slot++) {
		struct pl_shard *shard = &group->members[slot];

		shard->full = full >> slot & 1;
		shard->has_cells = group->data_nr != 0 && (cells >> slot & 1);
		shard->state = (uint8_t)state_of(group, serving, kind);
		shard->salvaged = group->salvaged;
		shard->vacant = group->vacant && group->salvaged;
		shard->reverted = group->reverted && pool_map_has_accepted(replay->map);
		shard->needed = group->vacant || ((active != 0 ? group->cells.intact : group->copies.intact) >> slot & 1);
		/* A member that lacks data receives writes only while data is being copied. */
		if ((serving >> slot & 1) && !shard->full && !shard->has_cells &&
		    (shard->state != PL_GROUP_ACTIVE || kind != POOL_STEP_COPYING))
			shard->status = PO_COMP_ST_DOWN;
		if (replay->lo->moves)
			shard[replay->lo->shard_nr] = moves ? next[slot] : *shard;
	}
}

int
pl_replay(const struct pool_map *map, daos_obj_id_t oid, struct pl_layout *lo)
{
	struct replay replay = {.map = map, .oid = oid, .lo = lo};
	int           rc = 0;

	D_ASSERT(lo->grp_size <= PL_REPLAY_SLOT_MAX && map->history->tgt_nr == map->tgt_nr);
	replay.groups = malloc(lo->grp_nr * sizeof(*replay.groups));
	replay.next = malloc(lo->shard_nr * sizeof(*replay.next));
	rc = replay.groups == NULL || replay.next == NULL ? -DER_NOMEM : replay_begin(&replay);
	for (uint32_t step = 0; step < map->history->step_nr && rc == 0; step++)
		rc = replay_step(&replay, step);
	for (uint32_t grp = 0; grp < lo->grp_nr && rc == 0; grp++)
		group_publish(&replay, grp);
	free(replay.groups);
	free(replay.next);
	return rc;
}
