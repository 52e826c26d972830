/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * The pool map: one allocation holding a header, the ranks and their targets.
 *
 * Invariants, checked by pool_map_check_invariants():
 *  1. The targets of a rank are contiguous, the ranks follow each other in the order of their targets' IDs, and an ID is a
 *     position.
 *  2. Each rank appears once, and has at least one target.
 *  3. Each status is one of enum pool_comp_status. A rank's status follows from those of its targets.
 *  4. Only the reference count changes after a map has been published.
 *
 * pool_map_unpack() rejects bytes that break these invariants. test_status_makes_a_new_map() in
 * tests/unit/placement/placement_map_test.c covers invariant 4.
 *
 * Packed form, little endian:
 *
 *   0       4        8             12        16       20      24        28        32
 *   | magic | format | map version | rank_nr | tgt_nr | moved | stirred | made_nr | rank_nr x { rank, tgt_nr, node }
 *   | tgt_nr x { tgt_idx, status, fseq, places } | crc32c of all before |
 *
 * Format 4 is that of maps with an affinity, and of no others. Before the checksum it has | ec | rp | rank_nr x { group } |.
 * Format 5 is that of maps with a history, and of no others. It has these words too, and then the history (pool_history.c).
 *
 * The highest bit of a status is pool_target.held, the third highest given_up. `places` has now.out, now.fresh,
 * next.out and next.fresh, from the lowest byte on. Format 2 has neither these nor the last three numbers before:
 * there the first is zero, and the others are missing. Format 1 (release 83982d6) lacks held and nodes, too: there
 * each rank is a node, and whatever is out of service is so by an administrator's wish.
 */
#define D_LOGFAC LOG_FAC_PLACEMENT
#include "placement/pool_map_int.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include "base/crc32c.h"
#include "base/invariants.h"
#include "base/log.h"
#include "base/rank_list.h"

#define PMAP_MAGIC     0x50414d50u /* "PMAP" */
#define PMAP_FORMAT    5u
#define PMAP_HDR_WORDS 8
#define PMAP_DOM_WORDS 3
#define PMAP_TGT_WORDS 4
#define PMAP_TGT_MAX   (1u << 20)

static struct pool_map *
map_alloc(uint32_t version, uint32_t rank_nr, uint32_t tgt_nr)
{
	struct pool_map *map;
	size_t           tgt_bytes = (size_t)tgt_nr * sizeof(struct pool_target);

	map = calloc(1, sizeof(*map) + tgt_bytes + (size_t)rank_nr * sizeof(struct pool_domain));
	if (map == NULL)
		return NULL;
	atomic_init(&map->ref, 1);
	map->version = version;
	map->rank_nr = rank_nr;
	map->tgt_nr  = tgt_nr;
	map->doms    = (struct pool_domain *)((char *)map->tgts + tgt_bytes);
	return map;
}

/** A rank is as well as the best of its targets. */
static uint32_t
dom_status(const struct pool_map *map, const struct pool_domain *dom)
{
	static const uint32_t best_first[] = {PO_COMP_ST_UPIN, PO_COMP_ST_DRAIN, PO_COMP_ST_UP,
					      PO_COMP_ST_NEW,  PO_COMP_ST_DOWN,  PO_COMP_ST_DOWNOUT};
	uint32_t              seen = 0;

	for (uint32_t i = 0; i < dom->tgt_nr; i++)
		seen |= map->tgts[dom->tgt_first + i].status;
	for (unsigned i = 0; i < ARRAY_NR(best_first); i++)
		if (seen & best_first[i])
			return best_first[i];
	return PO_COMP_ST_DOWNOUT;
}

static bool
status_is_valid(uint32_t status)
{
	return status != 0 && status <= PO_COMP_ST_DRAIN && (status & (status - 1)) == 0;
}

/** Runs when the ranks and targets of a new map are final. */
static void
map_summarize(struct pool_map *map)
{
	map->summary = (struct pool_summary){.all_in_use = true};
	for (uint32_t i = 0; i < map->rank_nr; i++)
		map->summary.node_nr += map->doms[i].node_at == i;
	for (const struct pool_target *tgt = map->tgts; tgt < map->tgts + map->tgt_nr; tgt++) {
		map->summary.all_in_use &= tgt->status != PO_COMP_ST_NEW && tgt->now.fresh == 0 && tgt->next.fresh == 0;
		map->summary.any_moves |= pool_target_moves(tgt);
	}
}

/** Checks the first ranks of a new map, and the first targets of each. */
static void
pool_map_check_invariants(const struct pool_map *map)
{
	uint32_t next_id = 0;

	for (uint32_t r = 0; r < MIN_OF(map->rank_nr, 16u); r++) {
		const struct pool_domain *dom = &map->doms[r];

		D_ASSERT(dom->tgt_first == next_id && dom->tgt_nr > 0 && dom->status == dom_status(map, dom));
		for (uint32_t id = next_id; id < next_id + MIN_OF(dom->tgt_nr, 4u); id++)
			D_ASSERT(map->tgts[id].id == id && map->tgts[id].rank == dom->rank &&
				 status_is_valid(map->tgts[id].status));
		for (uint32_t k = 0; k < r; k++)
			D_ASSERT(map->doms[k].rank != dom->rank);
		next_id += dom->tgt_nr;
	}
	D_ASSERT(next_id <= map->tgt_nr);
}

static int
rank_cmp(const void *a, const void *b)
{
	d_rank_t x = *(const d_rank_t *)a, y = *(const d_rank_t *)b;

	return (x > y) - (x < y);
}

static int
node_cmp(const void *a, const void *b)
{
	const struct pool_domain *x = *(struct pool_domain *const *)a, *y = *(struct pool_domain *const *)b;

	return x->node != y->node ? (x->node > y->node) - (x->node < y->node) : (x > y) - (x < y);
}

/** Sets node_at of all ranks, whose nodes are known, and the summary. */
static int
nodes_join(struct pool_map *map)
{
	struct pool_domain **sorted = malloc(map->rank_nr * sizeof(struct pool_domain *));

	if (sorted == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < map->rank_nr; i++)
		sorted[i] = &map->doms[i];
	qsort(sorted, map->rank_nr, sizeof(struct pool_domain *), node_cmp);
	for (uint32_t i = 0; i < map->rank_nr; i++) {
		bool joins = i > 0 && sorted[i]->node == sorted[i - 1]->node;

		sorted[i]->node_at = joins ? sorted[i - 1]->node_at : (uint32_t)(sorted[i] - map->doms);
	}
	free(sorted);
	map_summarize(map);
	return 0;
}

static uint32_t
node_of(const d_rank_list_t *ranks, const uint32_t *nodes, d_rank_t rank)
{
	return nodes == NULL ? rank : nodes[d_rank_list_find(ranks, rank)];
}

/** @ranks sorted */
static void
map_fill(struct pool_map *map, const d_rank_t *ranks, uint32_t tgts_per_rank)
{
	for (uint32_t r = 0; r < map->rank_nr; r++) {
		struct pool_domain *dom = &map->doms[r];

		*dom = (struct pool_domain){.rank      = ranks[r],
					    .status    = PO_COMP_ST_UPIN,
					    .tgt_first = r * tgts_per_rank,
					    .tgt_nr    = tgts_per_rank};
		for (uint32_t t = 0; t < tgts_per_rank; t++) {
			uint32_t id = dom->tgt_first + t;

			map->tgts[id] = (struct pool_target){
			    .id = id, .rank = ranks[r], .tgt_idx = t, .status = PO_COMP_ST_UPIN};
		}
	}
}

int
pool_map_create(const d_rank_list_t *ranks, const uint32_t *nodes, uint32_t tgts_per_rank, uint32_t version,
		struct pool_map **ret_map)
{
	struct pool_map *map;
	d_rank_t        *sorted;

	if (ranks == NULL || ranks->rl_nr == 0 || tgts_per_rank == 0 ||
	    (uint64_t)ranks->rl_nr * tgts_per_rank > PMAP_TGT_MAX)
		return -DER_INVAL;
	sorted = malloc(ranks->rl_nr * sizeof(*sorted));
	if (sorted == NULL)
		return -DER_NOMEM;
	memcpy(sorted, ranks->rl_ranks, ranks->rl_nr * sizeof(*sorted));
	qsort(sorted, ranks->rl_nr, sizeof(*sorted), rank_cmp);
	for (uint32_t i = 1; i < ranks->rl_nr; i++) {
		if (sorted[i] == sorted[i - 1]) {
			free(sorted);
			return -DER_INVAL;
		}
	}
	map = map_alloc(version, ranks->rl_nr, ranks->rl_nr * tgts_per_rank);
	if (map != NULL)
		map_fill(map, sorted, tgts_per_rank);
	free(sorted);
	if (map == NULL)
		return -DER_NOMEM;
	map->made_nr = map->rank_nr;
	for (uint32_t i = 0; i < map->rank_nr; i++)
		map->doms[i].node = node_of(ranks, nodes, map->doms[i].rank);
	if (nodes_join(map) != 0) {
		pool_map_decref(map);
		return -DER_NOMEM;
	}
	D_CHECK_INVARIANTS(pool_map_check_invariants(map));
	*ret_map = map;
	return 0;
}

void
pool_map_set_groups(struct pool_map *map, struct pool_affinity affinity, const d_rank_list_t *ranks, const uint32_t *groups)
{
	D_ASSERT(map->ref == 1 && (affinity.ec == 0) == (affinity.rp == 0));
	map->affinity = affinity;
	for (uint32_t r = 0; r < map->rank_nr && affinity.ec != 0 && groups != NULL; r++)
		if (d_rank_list_find(ranks, map->doms[r].rank) >= 0)
			map->doms[r].group = node_of(ranks, groups, map->doms[r].rank);
}

struct pool_affinity
pool_map_affinity(const struct pool_map *map)
{
	return map->affinity;
}

struct pool_map *
pool_map_addref(struct pool_map *map)
{
	uint32_t old = atomic_fetch_add_explicit(&map->ref, 1, memory_order_relaxed);

	D_ASSERT(old > 0);
	return map;
}

void
pool_map_decref(struct pool_map *map)
{
	uint32_t old;

	if (map == NULL)
		return;
	old = atomic_fetch_sub_explicit(&map->ref, 1, memory_order_acq_rel);
	D_ASSERT(old > 0);
	if (old == 1) {
		free(map->history);
		free(map);
	}
}

uint32_t
pool_map_version(const struct pool_map *map)
{
	return map->version;
}

uint32_t
pool_map_target_nr(const struct pool_map *map)
{
	return map->tgt_nr;
}

uint32_t
pool_map_rank_nr(const struct pool_map *map)
{
	return map->rank_nr;
}

const struct pool_target *
pool_map_target(const struct pool_map *map, uint32_t id)
{
	return id < map->tgt_nr ? &map->tgts[id] : NULL;
}

uint32_t
pool_map_node_nr(const struct pool_map *map)
{
	return map->summary.node_nr;
}

const struct pool_domain *
pool_map_find_rank(const struct pool_map *map, d_rank_t rank)
{
	if (rank < map->rank_nr && map->doms[rank].rank == rank) /* Most pools have the ranks from 0 on. */
		return &map->doms[rank];
	for (uint32_t i = 0; i < map->rank_nr; i++)
		if (map->doms[i].rank == rank)
			return &map->doms[i];
	return NULL;
}

uint32_t
pool_map_node(const struct pool_map *map, d_rank_t rank)
{
	const struct pool_domain *dom = pool_map_find_rank(map, rank);

	return dom == NULL ? UINT32_MAX : dom->node;
}

const struct pool_domain *
pool_map_domain(const struct pool_map *map, uint32_t idx)
{
	return idx < map->rank_nr ? &map->doms[idx] : NULL;
}

const struct pool_target *
pool_map_find(const struct pool_map *map, d_rank_t rank, uint32_t tgt_idx)
{
	const struct pool_domain *dom = pool_map_find_rank(map, rank);

	for (uint32_t t = 0; dom != NULL && t < dom->tgt_nr; t++)
		if (map->tgts[dom->tgt_first + t].tgt_idx == tgt_idx)
			return &map->tgts[dom->tgt_first + t];
	return NULL;
}

/** Errors: @twice_rc if a rank occurs twice | NOMEM */
static int
ranks_check(const struct pool_map *map, int twice_rc)
{
	d_rank_t *sorted = malloc(map->rank_nr * sizeof(*sorted));
	bool      unique = true;

	if (sorted == NULL)
		return -DER_NOMEM;
	for (uint32_t r = 0; r < map->rank_nr; r++)
		sorted[r] = map->doms[r].rank;
	qsort(sorted, map->rank_nr, sizeof(*sorted), rank_cmp);
	for (uint32_t r = 1; r < map->rank_nr; r++)
		unique = unique && sorted[r] != sorted[r - 1];
	free(sorted);
	return unique ? 0 : twice_rc;
}

/** What @map has, into the first places of @copy. */
static void
head_copy(struct pool_map *copy, const struct pool_map *map)
{
	D_ASSERT(copy->rank_nr >= map->rank_nr && copy->tgt_nr >= map->tgt_nr);
	copy->moved = map->moved;
	copy->stirred = map->stirred;
	copy->made_nr = map->made_nr;
	copy->affinity = map->affinity;
	copy->syncing = map->syncing;
	memcpy(copy->tgts, map->tgts, map->tgt_nr * sizeof(map->tgts[0]));
	for (uint32_t id = 0; id < map->tgt_nr; id++)
		copy->tgts[id].loss = POOL_LOSS_NONE;
	memcpy(copy->doms, map->doms, map->rank_nr * sizeof(map->doms[0]));
}

/** The next version, to be changed, then ended with map_close(). */
static struct pool_map *
map_copy(const struct pool_map *map)
{
	struct pool_map *copy = map_alloc(map->version + 1, map->rank_nr, map->tgt_nr);

	if (copy == NULL)
		return NULL;
	head_copy(copy, map);
	return copy;
}

/** What follows from the targets. */
static void
map_close(struct pool_map *copy, const struct pool_map *before)
{
	for (uint32_t r = 0; r < copy->rank_nr; r++)
		copy->doms[r].status = dom_status(copy, &copy->doms[r]);
	for (uint32_t i = 0; i < copy->tgt_nr; i++) {
		const struct pool_target *tgt = &copy->tgts[i], *was = &before->tgts[i];

		D_ASSERT(tgt->rank == was->rank && tgt->id == i);
		if (memcmp(&tgt->now, &was->now, sizeof(tgt->now)) != 0)
			copy->moved = copy->stirred = copy->version;
		if (memcmp(&tgt->next, &was->next, sizeof(tgt->next)) != 0)
			copy->stirred = copy->version;
	}
	map_summarize(copy);
	D_CHECK_INVARIANTS(pool_map_check_invariants(copy));
}

int
pool_map_skip_versions(const struct pool_map *map, uint32_t nr, struct pool_map **ret_map)
{
	struct pool_map *copy = map_copy(map);

	if (copy == NULL)
		return -DER_NOMEM;
	copy->version = map->version + nr;
	map_close(copy, map);
	*ret_map = copy;
	return 0;
}

int
pool_map_edit(const struct pool_map *map, void (*fn)(struct pool_target *tgt, void *arg), void *arg, struct pool_map **ret_map)
{
	struct pool_map *copy = map_copy(map);

	if (copy == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < copy->tgt_nr; i++) {
		fn(&copy->tgts[i], arg);
		D_ASSERT(status_is_valid(copy->tgts[i].status));
	}
	map_close(copy, map);
	*ret_map = copy;
	return 0;
}

static void
add_rank(struct pool_map *map, uint32_t idx, d_rank_t rank, uint32_t node)
{
	struct pool_domain *dom = &map->doms[idx];

	*dom = (struct pool_domain){.rank = rank,
				    .node = node,
				    .status = PO_COMP_ST_NEW,
				    .tgt_first = map->doms[idx - 1].tgt_first + map->doms[idx - 1].tgt_nr,
				    .tgt_nr = map->doms[0].tgt_nr};
	for (uint32_t t = 0; t < dom->tgt_nr; t++)
		map->tgts[dom->tgt_first + t] = (struct pool_target){.id = dom->tgt_first + t,
								     .rank = rank,
								     .tgt_idx = t,
								     .status = PO_COMP_ST_NEW,
								     .now.fresh = PO_SIZES_ALL,
								     .next.fresh = PO_SIZES_ALL};
}

int
pool_map_extend(const struct pool_map *map, const d_rank_list_t *ranks, const uint32_t *nodes, struct pool_map **ret_map)
{
	struct pool_map *copy;
	uint64_t         tgt_nr;
	int              rc;

	if (ranks == NULL || ranks->rl_nr == 0 || ranks->rl_nr > PMAP_TGT_MAX)
		return -DER_INVAL;
	tgt_nr = map->tgt_nr + (uint64_t)ranks->rl_nr * map->doms[0].tgt_nr;
	if (tgt_nr > PMAP_TGT_MAX)
		return -DER_INVAL;
	copy = map_alloc(map->version + 1, map->rank_nr + ranks->rl_nr, (uint32_t)tgt_nr);
	if (copy == NULL)
		return -DER_NOMEM;
	head_copy(copy, map);
	for (uint32_t i = 0; i < ranks->rl_nr; i++)
		add_rank(copy, map->rank_nr + i, ranks->rl_ranks[i], nodes == NULL ? ranks->rl_ranks[i] : nodes[i]);
	rc = ranks_check(copy, -DER_EXIST) ?: nodes_join(copy);
	if (rc != 0) {
		pool_map_decref(copy);
		return rc;
	}
	D_CHECK_INVARIANTS(pool_map_check_invariants(copy));
	*ret_map = copy;
	return 0;
}

uint32_t
pool_map_made_nr(const struct pool_map *map)
{
	return map->made_nr;
}

bool
pool_map_is_degraded(const struct pool_map *map)
{
	for (uint32_t i = 0; i < map->tgt_nr; i++)
		if (pool_target_lacks(&map->tgts[i]))
			return true;
	return false;
}

bool
pool_map_moves(const struct pool_map *map)
{
	return map->summary.any_moves || map->syncing;
}

bool
pool_map_is_copying(const struct pool_map *map)
{
	return pool_map_moves(map) || pool_map_count(map, PO_COMP_ST_UP) > 0;
}

uint32_t
pool_map_moved(const struct pool_map *map)
{
	return map->moved;
}

uint32_t
pool_map_stirred(const struct pool_map *map)
{
	return map->stirred;
}

int
pool_map_set_status(const struct pool_map *map, const uint32_t *ids, uint32_t nr, uint32_t status,
		    struct pool_map **ret_map)
{
	bool             held = (status & PO_ST_HELD) != 0, lost = (status & PO_ST_LOST) != 0;
	bool             given_up = (status & PO_ST_GIVEN_UP) != 0;
	enum pool_loss   loss = (status & PO_ST_REWOUND) != 0 ? POOL_LOSS_REWOUND : POOL_LOSS_EMPTIED;
	struct pool_map *copy;

	status &= ~(PO_ST_HELD | PO_ST_LOST | PO_ST_GIVEN_UP | PO_ST_REWOUND);
	if (!status_is_valid(status))
		return -DER_INVAL;
	for (uint32_t i = 0; i < nr; i++)
		if (ids[i] >= map->tgt_nr)
			return -DER_INVAL;
	copy = map_copy(map);
	if (copy == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		struct pool_target *tgt = &copy->tgts[ids[i]];

		tgt->loss = lost ? (uint8_t)loss : POOL_LOSS_NONE;
		if (lost)
			tgt->fseq = 1;
		else if (status == PO_COMP_ST_DOWN && (tgt->status & (PO_COMP_ST_NEW | PO_ST_HAS_ALL)) != 0)
			tgt->fseq = copy->version;
		/* What has moved, or was never there, is not lost with it. */
		if (status == PO_COMP_ST_DOWN && (tgt->status == PO_COMP_ST_DOWNOUT || tgt->now.fresh == PO_SIZES_ALL))
			tgt->status = PO_COMP_ST_DOWNOUT;
		else
			tgt->status = status;
		if (tgt->loss == POOL_LOSS_REWOUND)
			continue;
		tgt->held = held;
		tgt->given_up = given_up;
	}
	map_close(copy, map);
	*ret_map = copy;
	return 0;
}

static bool
dom_has(const struct pool_map *map, const struct pool_domain *dom, uint32_t status_mask)
{
	for (uint32_t t = 0; t < dom->tgt_nr; t++)
		if (pool_map_target(map, dom->tgt_first + t)->status & status_mask)
			return true;
	return false;
}

uint32_t
pool_map_nodes_with(const struct pool_map *map, uint32_t status_mask)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		const struct pool_domain *dom = pool_map_domain(map, i);
		bool                      first = dom_has(map, dom, status_mask);

		for (uint32_t k = dom->node_at; k < i && first; k++)
			first = pool_map_domain(map, k)->node != dom->node || !dom_has(map, pool_map_domain(map, k), status_mask);
		nr += first;
	}
	return nr;
}

static bool
dom_is_absent(const struct pool_map *map, const struct pool_domain *dom, uint32_t size, bool with_returning)
{
	for (uint32_t id = dom->tgt_first; id < dom->tgt_first + dom->tgt_nr; id++) {
		const struct pool_target *tgt = &map->tgts[id];
		bool                      has_places = ((tgt->now.out | tgt->now.fresh) & PO_SIZE(size)) == 0;

		if (has_places && (tgt->status & (PO_ST_FAILED | (with_returning ? PO_COMP_ST_UP : 0))) != 0)
			return true;
	}
	return false;
}

uint32_t
pool_map_nodes_absent(const struct pool_map *map, uint32_t size, bool with_returning)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < map->rank_nr; i++) {
		bool first = dom_is_absent(map, &map->doms[i], size, with_returning);

		for (uint32_t k = map->doms[i].node_at; k < i && first; k++)
			first = map->doms[k].node != map->doms[i].node || !dom_is_absent(map, &map->doms[k], size, with_returning);
		nr += first;
	}
	return nr;
}

uint32_t
pool_map_count(const struct pool_map *map, uint32_t status_mask)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < map->tgt_nr; i++)
		nr += (map->tgts[i].status & status_mask) != 0;
	return nr;
}

static size_t
packed_bytes(uint32_t format, uint64_t rank_nr, uint64_t tgt_nr)
{
	uint64_t hdr_words = format < 3 ? PMAP_HDR_WORDS - 2 : PMAP_HDR_WORDS;
	uint64_t tgt_words = format < 3 ? PMAP_TGT_WORDS - 1 : PMAP_TGT_WORDS;

	if (format >= 4)
		hdr_words += 2 + rank_nr;
	return (hdr_words + rank_nr * (format == 1 ? PMAP_DOM_WORDS - 1 : PMAP_DOM_WORDS) + tgt_nr * tgt_words + 1) *
	       sizeof(uint32_t);
}

static uint32_t
format_of(const struct pool_map *map)
{
	if (map->history != NULL)
		return 5;
	return map->affinity.ec != 0 ? 4 : 3;
}

size_t
pool_map_packed_bytes(const struct pool_map *map)
{
	return packed_bytes(format_of(map), map->rank_nr, map->tgt_nr) +
	       (map->history == NULL ? 0 : pool_history_packed_bytes(map->history));
}

void
pool_map_pack(const struct pool_map *map, void *buf)
{
	const uint32_t hdr[PMAP_HDR_WORDS] = {PMAP_MAGIC, format_of(map), map->version, map->rank_nr,
					      map->tgt_nr, map->moved, map->stirred, map->made_nr};
	void          *at = buf;

	for (unsigned i = 0; i < PMAP_HDR_WORDS; i++)
		at = pool_put_u32(at, hdr[i]);
	for (uint32_t r = 0; r < map->rank_nr; r++) {
		at = pool_put_u32(at, map->doms[r].rank);
		at = pool_put_u32(at, map->doms[r].tgt_nr);
		at = pool_put_u32(at, map->doms[r].node);
	}
	for (uint32_t t = 0; t < map->tgt_nr; t++) {
		const struct pool_target *tgt = &map->tgts[t];

		at = pool_put_u32(at, tgt->tgt_idx);
		at = pool_put_u32(at, tgt->status | (tgt->held ? PO_ST_HELD : 0) | (tgt->given_up ? PO_ST_GIVEN_UP : 0));
		at = pool_put_u32(at, tgt->fseq);
		at = pool_put_u32(at, tgt->now.out | tgt->now.fresh << 8 | tgt->next.out << 16 | (uint32_t)tgt->next.fresh << 24);
	}
	if (format_of(map) >= 4) {
		at = pool_put_u32(pool_put_u32(at, map->affinity.ec), map->affinity.rp);
		for (uint32_t r = 0; r < map->rank_nr; r++)
			at = pool_put_u32(at, map->doms[r].group);
	}
	if (map->history != NULL)
		at = pool_history_pack(map->history, at);
	pool_put_u32(at, d_crc32c(0, buf, (size_t)((char *)at - (char *)buf)));
}

static int
unpack_domains(struct pool_map *map, uint32_t format, const char **at)
{
	uint64_t next = 0;

	for (uint32_t r = 0; r < map->rank_nr; r++) {
		struct pool_domain *dom = &map->doms[r];

		dom->rank = pool_get_u32(at);
		dom->tgt_nr = pool_get_u32(at);
		dom->node = format == 1 ? dom->rank : pool_get_u32(at);
		dom->tgt_first = (uint32_t)next;
		next += dom->tgt_nr;
		if (dom->tgt_nr == 0 || next > map->tgt_nr)
			return -DER_DF_INVAL;
	}
	return next == map->tgt_nr ? 0 : -DER_DF_INVAL;
}

static int
unpack_targets(struct pool_map *map, uint32_t format, const char **at)
{
	for (uint32_t r = 0; r < map->rank_nr; r++) {
		struct pool_domain *dom = &map->doms[r];

		for (uint32_t id = dom->tgt_first; id < dom->tgt_first + dom->tgt_nr; id++) {
			struct pool_target *tgt = &map->tgts[id];

			tgt->id      = id;
			tgt->rank    = dom->rank;
			tgt->tgt_idx = pool_get_u32(at);
			tgt->status = pool_get_u32(at);
			tgt->fseq = pool_get_u32(at);
			tgt->held = (tgt->status & PO_ST_HELD) != 0 || (format == 1 && (tgt->status & PO_ST_FAILED) != 0);
			tgt->status &= ~PO_ST_HELD;
			if (format >= 3) {
				tgt->given_up = (tgt->status & PO_ST_GIVEN_UP) != 0;
				tgt->status &= ~PO_ST_GIVEN_UP;
				uint32_t places = pool_get_u32(at);

				tgt->now = (struct pool_place){(uint8_t)places, (uint8_t)(places >> 8)};
				tgt->next = (struct pool_place){(uint8_t)(places >> 16), (uint8_t)(places >> 24)};
			}
			if (!status_is_valid(tgt->status))
				return -DER_DF_INVAL;
		}
		dom->status = dom_status(map, dom);
	}
	return 0;
}

static int
unpack_groups(struct pool_map *map, uint32_t format, const char **at)
{
	map->affinity.ec = pool_get_u32(at);
	map->affinity.rp = pool_get_u32(at);
	for (uint32_t r = 0; r < map->rank_nr; r++)
		map->doms[r].group = pool_get_u32(at);
	if (format >= 5 && map->affinity.ec == 0 && map->affinity.rp == 0)
		return 0;
	return map->affinity.ec != 0 && map->affinity.rp != 0 ? 0 : -DER_DF_INVAL;
}

int
pool_map_unpack(const void *buf, size_t bytes, struct pool_map **ret_map)
{
	const char      *at = buf, *crc_at;
	uint32_t         format, version, rank_nr, tgt_nr, moved, stirred, made_nr;
	struct pool_map *map;
	int              rc;

	if (bytes < packed_bytes(1, 1, 1) || pool_get_u32(&at) != PMAP_MAGIC)
		return -DER_DF_INVAL;
	format = pool_get_u32(&at);
	if (format == 0 || format > PMAP_FORMAT)
		return -DER_DF_INCOMPT;
	version = pool_get_u32(&at);
	rank_nr = pool_get_u32(&at);
	tgt_nr = pool_get_u32(&at);
	moved = pool_get_u32(&at);
	stirred = format < 3 ? 0 : pool_get_u32(&at);
	made_nr = format < 3 ? rank_nr : pool_get_u32(&at);
	if ((format < 3 && moved != 0) || moved > stirred || stirred > version || made_nr == 0 || made_nr > rank_nr ||
	    rank_nr == 0 || tgt_nr > PMAP_TGT_MAX || rank_nr > tgt_nr || bytes < packed_bytes(format, rank_nr, tgt_nr) ||
	    (format < 5 && bytes != packed_bytes(format, rank_nr, tgt_nr)))
		return -DER_DF_INVAL;
	crc_at = (const char *)buf + bytes - sizeof(uint32_t);
	if (d_crc32c(0, buf, bytes - sizeof(uint32_t)) != pool_get_u32(&crc_at))
		return -DER_DF_INVAL;

	map = map_alloc(version, rank_nr, tgt_nr);
	if (map == NULL)
		return -DER_NOMEM;
	map->moved = moved;
	map->stirred = stirred;
	map->made_nr = made_nr;
	rc = unpack_domains(map, format, &at);
	if (rc == 0)
		rc = unpack_targets(map, format, &at);
	if (rc == 0 && format >= 4)
		rc = unpack_groups(map, format, &at);
	if (rc == 0 && format >= 5)
		rc = pool_history_unpack(map, at, (const char *)buf + bytes - sizeof(uint32_t));
	if (rc == 0)
		rc = ranks_check(map, -DER_DF_INVAL);
	if (rc == 0)
		rc = nodes_join(map);
	if (rc != 0) {
		pool_map_decref(map);
		return rc;
	}
	*ret_map = map;
	return 0;
}
