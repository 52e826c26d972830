/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Recording, shortening and packing the history of a pool map (pool_history.h).
 *
 * Packed form, in little-endian words of 32 bits:
 *
 *   | step_nr | last_version | origin_moved | tgt_nr x { fseq, wrote, read } | step_nr x { kind + 256 * data_nr, runs } |
 *
 * A run is { number of targets, status + 256 * flags, places }. The runs of a step cover all targets.
 */
#define D_LOGFAC LOG_FAC_PLACEMENT
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "placement/pool_map_int.h"

#define CYCLE_NR     8u         /**< A rank that fails in each resync has changed all that it can after a few attempts. */
#define PAST_NR_MAX  (1u << 24) /**< Steps times targets. This bounds the memory that a map from the network can claim. */
#define HEADER_WORDS 3u
#define ORIGIN_WORDS 3u
#define RUN_WORDS    3u

static int
history_alloc(uint32_t tgt_nr, uint32_t step_nr, struct pool_history **ret_history)
{
	size_t               past_nr = (size_t)tgt_nr * step_nr;
	struct pool_history *history;

	if (past_nr > PAST_NR_MAX)
		return -DER_OVERFLOW;
	history = calloc(1, sizeof(*history) + tgt_nr * sizeof(struct pool_origin) + past_nr * sizeof(struct pool_past) +
				    step_nr * sizeof(struct pool_step));
	if (history == NULL)
		return -DER_NOMEM;
	history->tgt_nr = tgt_nr;
	history->origins = (struct pool_origin *)(history + 1);
	history->pasts = (struct pool_past *)(history->origins + tgt_nr);
	history->steps = (struct pool_step *)(history->pasts + past_nr);
	*ret_history = history;
	return 0;
}

bool
pool_map_has_history(const struct pool_map *map)
{
	return map->history != NULL;
}

uint8_t
pool_map_data_nr(const struct pool_map *map)
{
	return map->history == NULL ? 0 : map->history->steps[map->history->step_nr - 1].data_nr;
}

void
pool_map_set_syncing(struct pool_map *map, bool syncing)
{
	D_ASSERT(map->ref == 1);
	map->syncing = syncing;
}

bool
pool_map_wants_sync(const struct pool_map *map)
{
	for (uint32_t step = map->history == NULL ? 0 : map->history->step_nr; step-- > 0;) {
		if (map->history->steps[step].kind == POOL_STEP_COPIED)
			return false;
		if (map->history->steps[step].kind == POOL_STEP_ACCEPTED)
			return true;
	}
	return false;
}

uint32_t
pool_map_step_nr(const struct pool_map *map)
{
	return map->history == NULL ? 0 : map->history->step_nr;
}

bool
pool_map_has_accepted(const struct pool_map *map)
{
	for (uint32_t step = 0; step < pool_map_step_nr(map); step++)
		if (map->history->steps[step].kind == POOL_STEP_ACCEPTED)
			return true;
	return false;
}

bool
pool_target_is_bypassed(const struct pool_map *map, uint32_t id)
{
	if ((map->tgts[id].now.out & PO_SIZE(1)) == 0)
		return false;
	for (uint32_t step = pool_map_step_nr(map); step-- > 0;) {
		const struct pool_past *past = &pool_step_targets(map->history, step)[id];

		if ((past->flags & POOL_PAST_GIVEN_UP) != 0)
			return false;
		if ((past->now.out & PO_SIZE(1)) == 0)
			return (past->status & PO_ST_FAILED) != 0;
	}
	return false;
}

bool
pool_map_has_bypassed(const struct pool_map *map)
{
	for (uint32_t id = 0; id < map->tgt_nr; id++)
		if (pool_target_is_bypassed(map, id))
			return true;
	return false;
}

static bool
step_ends_drain(const struct pool_history *history, uint32_t step)
{
	for (uint32_t id = 0; id < history->tgt_nr; id++)
		if (pool_step_targets(history, step - 1)[id].status == PO_COMP_ST_DRAIN &&
		    pool_step_targets(history, step)[id].status == PO_COMP_ST_DOWNOUT)
			return true;
	return false;
}

bool
pool_map_has_just_drained(const struct pool_map *map)
{
	for (uint32_t step = pool_map_step_nr(map); step-- > 1;)
		if (map->history->steps[step].kind == POOL_STEP_COPIED)
			return step_ends_drain(map->history, step);
	return false;
}

bool
pool_rank_retired_whole(const struct pool_map *map, const struct pool_domain *dom)
{
	const struct pool_origin *origins = map->history->origins;
	const struct pool_past   *pasts = pool_step_targets(map->history, 0);

	/* A drained target has lost the places of unreplicated objects too. Its fseq is not the time at which it left. */
	for (uint32_t id = dom->tgt_first; id < dom->tgt_first + dom->tgt_nr; id++)
		if (pasts[id].now.out != PO_SIZES_FROM(2) || origins[id].fseq != origins[dom->tgt_first].fseq)
			return false;
	return map->made_nr == map->rank_nr && origins[dom->tgt_first].fseq > 1;
}

/* ---- recording ---- */

/** The state of a target in a step in which it had not yet been added to the pool. */
static const struct pool_past not_added = {.status = PO_COMP_ST_NEW, .now.fresh = PO_SIZES_ALL, .next.fresh = PO_SIZES_ALL};

static struct pool_past
past_of(const struct pool_target *tgt)
{
	return (struct pool_past){.status = (uint8_t)tgt->status,
				  .flags = tgt->given_up ? POOL_PAST_GIVEN_UP : 0,
				  .now = tgt->now,
				  .next = tgt->next};
}

static struct pool_past *
step_append(struct pool_history *history, const struct pool_map *map, enum pool_step_kind kind, uint8_t data_nr)
{
	struct pool_past *pasts = pool_step_targets(history, history->step_nr);

	for (uint32_t id = 0; id < history->tgt_nr; id++)
		pasts[id] = id < map->tgt_nr ? past_of(&map->tgts[id]) : not_added;
	history->steps[history->step_nr++] = (struct pool_step){.kind = (uint8_t)kind, .data_nr = data_nr};
	return pasts;
}

static struct pool_rank_use
use_of(const struct pool_change *change, uint32_t rank_idx)
{
	return change->uses == NULL ? (struct pool_rank_use){UINT32_MAX, UINT32_MAX} : change->uses[rank_idx];
}

static void
history_begin(struct pool_history *history, const struct pool_map *before, const struct pool_change *change)
{
	for (uint32_t r = 0; r < before->rank_nr; r++)
		for (uint32_t id = before->doms[r].tgt_first; id < before->doms[r].tgt_first + before->doms[r].tgt_nr; id++)
			history->origins[id] = (struct pool_origin){.fseq = before->tgts[id].fseq, .use = use_of(change, r)};
	history->origin_moved = before->moved;
	history->last_version = before->version;
	(void)step_append(history, before, pool_map_is_copying(before) ? POOL_STEP_COPYING : POOL_STEP_PLAIN, change->data_nr);
}

static void
history_continue(struct pool_history *history, const struct pool_history *old)
{
	memcpy(history->origins, old->origins, old->tgt_nr * sizeof(*old->origins));
	memcpy(history->steps, old->steps, old->step_nr * sizeof(*old->steps));
	for (uint32_t step = 0; step < old->step_nr; step++)
		for (uint32_t id = 0; id < history->tgt_nr; id++)
			pool_step_targets(history, step)[id] = id < old->tgt_nr ? pool_step_targets(old, step)[id] : not_added;
	history->step_nr = old->step_nr;
	history->origin_moved = old->origin_moved;
	history->last_version = old->last_version;
}

/** The last step ends, so it is known now what the ranks may have done during it. */
static void
uses_note(struct pool_history *history, const struct pool_map *before, const struct pool_change *change)
{
	struct pool_past *pasts = pool_step_targets(history, history->step_nr - 1);

	for (uint32_t r = 0; r < before->rank_nr; r++) {
		struct pool_rank_use use = use_of(change, r);
		uint8_t              flags = (use.wrote >= history->last_version ? POOL_PAST_WROTE : 0) |
				(use.read >= history->last_version ? POOL_PAST_READ : 0);

		for (uint32_t t = 0; t < before->doms[r].tgt_nr; t++)
			pasts[before->doms[r].tgt_first + t].flags |= flags;
	}
}

static void
losses_note(struct pool_past *pasts, const struct pool_map *before, const struct pool_map *after)
{
	for (uint32_t id = 0; id < before->tgt_nr; id++) {
		if (after->tgts[id].loss == POOL_LOSS_EMPTIED)
			pasts[id].flags |= POOL_PAST_EMPTIED;
		else if (after->tgts[id].loss == POOL_LOSS_REWOUND || (after->tgts[id].given_up && !before->tgts[id].given_up))
			pasts[id].flags |= POOL_PAST_REWOUND;
	}
}

static bool
states_are_equal(const struct pool_past *a, const struct pool_past *b)
{
	return a->status == b->status && ((a->flags ^ b->flags) & POOL_PAST_GIVEN_UP) == 0 &&
	       memcmp(&a->now, &b->now, sizeof(a->now)) == 0 && memcmp(&a->next, &b->next, sizeof(a->next)) == 0;
}

static bool
steps_are_equal(const struct pool_history *history, uint32_t a, uint32_t b)
{
	for (uint32_t id = 0; id < history->tgt_nr; id++)
		if (!states_are_equal(&pool_step_targets(history, a)[id], &pool_step_targets(history, b)[id]))
			return false;
	return true;
}

/** Can @step be left out between two equal steps like @end? Then it only had more targets out of service, and lost no data. */
static bool
step_is_detour(const struct pool_history *history, uint32_t step, uint32_t end)
{
	const struct pool_past *pasts = pool_step_targets(history, step), *ends = pool_step_targets(history, end);

	for (uint32_t id = 0; id < history->tgt_nr; id++) {
		if ((pasts[id].flags & POOL_PAST_LOST) != 0 || memcmp(&pasts[id].now, &ends[id].now, sizeof(ends[id].now)) != 0 ||
		    ((pasts[id].status & PO_ST_SERVES) != 0 && (ends[id].status & PO_ST_SERVES) == 0))
			return false;
	}
	return history->steps[step].kind != POOL_STEP_ACCEPTED && !step_ends_drain(history, step);
}

/** What any rank may have done in the steps from @first on. */
static uint8_t
uses_from(const struct pool_history *history, uint32_t first)
{
	uint8_t uses = 0;

	for (uint32_t step = first; step < history->step_nr; step++)
		for (uint32_t id = 0; id < history->tgt_nr; id++)
			uses |= pool_step_targets(history, step)[id].flags & (POOL_PAST_WROTE | POOL_PAST_READ);
	return uses;
}

static void
uses_assume(struct pool_history *history, uint32_t step, uint8_t uses)
{
	struct pool_past *pasts = pool_step_targets(history, step);

	for (uint32_t id = 0; id < history->tgt_nr; id++)
		if ((pasts[id].status & PO_ST_SERVES) != 0)
			pasts[id].flags |= uses;
}

/** Removes the steps after @step. What any rank did in them, every rank in service may have done in @step. */
static void
steps_merge(struct pool_history *history, uint32_t step)
{
	uses_assume(history, step, uses_from(history, step));
	history->step_nr = step + 1;
}

static bool
all_wrote(const struct pool_history *history, uint32_t step)
{
	const struct pool_past *pasts = pool_step_targets(history, step);

	for (uint32_t id = 0; id < history->tgt_nr; id++)
		if ((pasts[id].status & PO_ST_SERVES) != 0 && (pasts[id].flags & POOL_PAST_WROTE) == 0)
			return false;
	return true;
}

/**
 * Did each step of the detour after @from occur in an earlier detour? After a step in which all ranks wrote, a group that no copy
 * reaches has no intact members beside its full ones. A set of absent targets takes full members from it only the first time.
 */
static bool
detour_is_repeated(const struct pool_history *history, uint32_t from)
{
	uint32_t last = history->step_nr - 1, first = from;

	for (uint32_t step = from; step > 0 && step_is_detour(history, step, last); step--)
		if (history->steps[step].kind == POOL_STEP_COPIED && steps_are_equal(history, step, last) &&
		    all_wrote(history, step))
			first = step;
	for (uint32_t step = from + 1; step < last; step++) {
		uint32_t earlier = first;

		while (earlier < from && !steps_are_equal(history, earlier, step))
			earlier++;
		if (earlier == from)
			return false;
	}
	return true;
}

/** Is @step part of a copy that began and was cancelled, just as two steps before? */
static bool
step_recurs(const struct pool_history *history, uint32_t step)
{
	return step > 2 && history->steps[step].kind <= POOL_STEP_COPYING &&
	       history->steps[step].kind == history->steps[step - 2].kind && step_is_detour(history, step, step) &&
	       step_is_detour(history, step - 2, step) && steps_are_equal(history, step - 2, step);
}

/** Keeps a copy that is cancelled again and again from adding steps. The step before the last one has just ended. */
static void
cycles_fold(struct pool_history *history)
{
	uint32_t last = history->step_nr - 1;
	size_t   bytes = history->tgt_nr * sizeof(struct pool_past);

	for (uint32_t i = 0; i <= 2 * CYCLE_NR; i++)
		if (!step_recurs(history, last - i))
			return;
	for (uint32_t id = 0; id < history->tgt_nr; id++) /* The uses only grow, so the cycles become equal. */
		pool_step_targets(history, last - 1)[id].flags |= pool_step_targets(history, last - 3)[id].flags;
	for (uint32_t step = last - 2 * CYCLE_NR; step < last; step++)
		if (memcmp(pool_step_targets(history, step), pool_step_targets(history, step - 2), bytes) != 0)
			return;
	history->step_nr -= 2;
}

static bool
places_have_changed(const struct pool_history *history)
{
	for (size_t i = history->tgt_nr; i < (size_t)history->tgt_nr * history->step_nr; i++)
		if (memcmp(&history->pasts[i].now, &history->pasts[i - history->tgt_nr].now, sizeof(struct pool_place)) != 0)
			return true;
	return false;
}

/** Removes the steps that change nothing for any group, so that restarts do not make the history of a degraded pool grow. */
static void
history_shorten(struct pool_history *history, uint32_t version, bool skips_writable)
{
	uint32_t            last = history->step_nr - 1, step = last - 1;
	enum pool_step_kind kind = history->steps[last].kind;

	if (kind == POOL_STEP_ACCEPTED || !step_is_detour(history, last, last)) {
		history->last_version = version;
		return;
	}
	if (kind != POOL_STEP_COPIED && (kind == POOL_STEP_COPYING) == (history->steps[step].kind == POOL_STEP_COPYING) &&
	    steps_are_equal(history, step, last)) {
		history->step_nr--;
		return;
	}
	history->last_version = version;
	while (kind == POOL_STEP_COPIED && step > 0 && step_is_detour(history, step, last)) {
		if (history->steps[step].kind == POOL_STEP_COPIED && steps_are_equal(history, step, last)) {
			/* A member that has missed writes in a group which the copy has left out still lacks them. */
			if (!skips_writable || (uses_from(history, step + 1) & POOL_PAST_WROTE) == 0 ||
			    detour_is_repeated(history, step))
				steps_merge(history, step);
			else
				uses_assume(history, last, uses_from(history, step + 1));
			return;
		}
		/* A group that had kept its old places may have moved in a copy during which one of those was absent. */
		if (history->steps[step].kind == POOL_STEP_COPIED && places_have_changed(history))
			return;
		step--;
	}
	cycles_fold(history);
}

int
pool_map_record(struct pool_map *after, const struct pool_map *before, const struct pool_change *change)
{
	enum pool_step_kind  kind = change->kind;
	struct pool_history *history;
	int                  rc;

	D_ASSERT(after->ref == 1 && after->history == NULL && after->version > before->version);
	if (before->history == NULL && !change->begins) {
		after->syncing = false;
		return 0;
	}
	rc = history_alloc(after->tgt_nr, before->history == NULL ? 2 : before->history->step_nr + 1, &history);
	if (rc != 0)
		return rc;
	if (before->history == NULL)
		history_begin(history, before, change);
	else
		history_continue(history, before->history);
	uses_note(history, before, change);
	after->syncing = pool_map_is_copying(after);
	D_ASSERT(kind == POOL_STEP_PLAIN || !after->syncing);
	losses_note(step_append(history, after, after->syncing ? POOL_STEP_COPYING : kind, change->data_nr), before, after);
	history_shorten(history, after->version, change->skips_writable);
	if (change->data_nr != 0) /* The new step may have been left out. */
		history->steps[history->step_nr - 1].data_nr = change->data_nr;
	if (kind != POOL_STEP_PLAIN) /* Groups may have other members now, or other data. */
		after->moved = after->stirred = after->version;
	after->history = history;
	return 0;
}

bool
pool_map_may_forget(const struct pool_map *map, uint32_t rd_fac)
{
	return map->history != NULL && pool_history_is_over(map, rd_fac);
}

void
pool_map_drop_history(struct pool_map *map)
{
	D_ASSERT(map->ref == 1);
	free(map->history);
	map->history = NULL;
	map->syncing = false;
}

void
pool_map_forget(struct pool_map *map, uint32_t rd_fac)
{
	if (pool_map_may_forget(map, rd_fac))
		pool_map_drop_history(map);
}

/* ---- the packed form ---- */

static uint32_t
run_length(const struct pool_past *pasts, uint32_t first, uint32_t tgt_nr)
{
	uint32_t end = first + 1;

	while (end < tgt_nr && memcmp(&pasts[end], &pasts[first], sizeof(*pasts)) == 0)
		end++;
	return end - first;
}

size_t
pool_history_packed_bytes(const struct pool_history *history)
{
	size_t word_nr = HEADER_WORDS + (size_t)history->tgt_nr * ORIGIN_WORDS + history->step_nr;

	for (uint32_t step = 0; step < history->step_nr; step++)
		for (uint32_t id = 0; id < history->tgt_nr; id += run_length(pool_step_targets(history, step), id, history->tgt_nr))
			word_nr += RUN_WORDS;
	return word_nr * sizeof(uint32_t);
}

void *
pool_history_pack(const struct pool_history *history, void *at)
{
	at = pool_put_u32(pool_put_u32(pool_put_u32(at, history->step_nr), history->last_version), history->origin_moved);
	for (uint32_t id = 0; id < history->tgt_nr; id++) {
		const struct pool_origin *origin = &history->origins[id];

		at = pool_put_u32(pool_put_u32(pool_put_u32(at, origin->fseq), origin->use.wrote), origin->use.read);
	}
	for (uint32_t step = 0; step < history->step_nr; step++) {
		const struct pool_past *pasts = pool_step_targets(history, step);

		at = pool_put_u32(at, history->steps[step].kind | history->steps[step].data_nr << 8);
		for (uint32_t id = 0, nr; id < history->tgt_nr; id += nr) {
			const struct pool_past *past = &pasts[id];

			nr = run_length(pasts, id, history->tgt_nr);
			at = pool_put_u32(pool_put_u32(at, nr), past->status | past->flags << 8);
			at = pool_put_u32(at, past->now.out | past->now.fresh << 8 | past->next.out << 16 |
						      (uint32_t)past->next.fresh << 24);
		}
	}
	return at;
}

static bool
has_words(const char *at, const char *end, size_t word_nr)
{
	return (size_t)(end - at) >= word_nr * sizeof(uint32_t);
}

static int
step_unpack(struct pool_history *history, const char **at, const char *end)
{
	struct pool_past *pasts = pool_step_targets(history, history->step_nr);
	uint32_t          head = has_words(*at, end, 1) ? pool_get_u32(at) : UINT32_MAX;

	if (head >> 16 != 0 || (head & 0xff) >= POOL_STEP_KIND_NR)
		return -DER_DF_INVAL;
	history->steps[history->step_nr++] = (struct pool_step){.kind = (uint8_t)head, .data_nr = (uint8_t)(head >> 8)};
	for (uint32_t id = 0; id < history->tgt_nr;) {
		uint32_t nr, state, places, status;

		if (!has_words(*at, end, RUN_WORDS))
			return -DER_DF_INVAL;
		nr = pool_get_u32(at);
		state = pool_get_u32(at);
		places = pool_get_u32(at);
		status = state & 0xff;
		if (nr == 0 || nr > history->tgt_nr - id || state >> 8 > POOL_PAST_FLAGS || status == 0 ||
		    status > PO_COMP_ST_DRAIN || (status & (status - 1)) != 0)
			return -DER_DF_INVAL;
		while (nr-- > 0)
			pasts[id++] = (struct pool_past){.status = (uint8_t)status,
							 .flags = (uint8_t)(state >> 8),
							 .now = {(uint8_t)places, (uint8_t)(places >> 8)},
							 .next = {(uint8_t)(places >> 16), (uint8_t)(places >> 24)}};
	}
	return 0;
}

static bool
ends_with_map(const struct pool_history *history, const struct pool_map *map)
{
	for (uint32_t id = 0; id < map->tgt_nr; id++) {
		struct pool_past present = past_of(&map->tgts[id]);

		if (!states_are_equal(&present, &pool_step_targets(history, history->step_nr - 1)[id]))
			return false;
	}
	return history->last_version <= map->version;
}

int
pool_history_unpack(struct pool_map *map, const char *at, const char *end)
{
	struct pool_history *history;
	uint32_t             step_nr;
	int                  rc;

	if (!has_words(at, end, HEADER_WORDS + (size_t)map->tgt_nr * ORIGIN_WORDS))
		return -DER_DF_INVAL;
	step_nr = pool_get_u32(&at);
	rc = step_nr == 0 || !has_words(at, end, (size_t)step_nr * (1 + RUN_WORDS)) ? -DER_DF_INVAL
										    : history_alloc(map->tgt_nr, step_nr, &history);
	if (rc != 0)
		return rc == -DER_OVERFLOW ? -DER_DF_INVAL : rc;
	map->history = history;
	history->last_version = pool_get_u32(&at);
	history->origin_moved = pool_get_u32(&at);
	for (uint32_t id = 0; id < map->tgt_nr; id++) {
		history->origins[id].fseq = pool_get_u32(&at);
		history->origins[id].use.wrote = pool_get_u32(&at);
		history->origins[id].use.read = pool_get_u32(&at);
	}
	while (rc == 0 && history->step_nr < step_nr)
		rc = step_unpack(history, &at, end);
	if (rc != 0 || at != end || !ends_with_map(history, map))
		return -DER_DF_INVAL;
	map->syncing = history->steps[step_nr - 1].kind == POOL_STEP_COPYING;
	return 0;
}
