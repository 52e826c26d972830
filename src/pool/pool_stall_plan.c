/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One end of each broken path has to leave. That is the problem of the smallest vertex cover, and this is its greedy solution:
 *
 *  1. The ends are the whole ranks, unless the paths between their system xstreams are known to be good.
 *  2. The end with more blame leaves: one that works with no other node, or else one that has trouble with more ranks. If the pool
 *     cannot spare that end, nobody leaves, because the stall would go on without the other one.
 *  3. With equal blame, the end leaves that costs less: in failed nodes, then in an election, and then in targets.
 *
 * Nobody leaves if both ends lose packets to third ranks and no link works, as behind a bad switch. The rest would stall too.
 *
 * A leader whose own rank has left hands the service over, because the ranks in service have to reach it.
 */
#include "pool/pool_stall_plan.h"

#include "engine/engine.h"
#include "placement/pool_history.h"
#include "platform/platform.h"
#include "pool/pool_rules.h"

/* The parts of an end's blame. Lost packets break a tie, because a busy host is late too, but loses none. */
#define BLAME_ISOLATED (1u << 31)
#define BLAME_PER_RANK 2u
#define BLAME_LOSS     1u

#define ISOLATION_NS     (4 * NSEC_PER_SEC)
#define ISOLATION_GAP_NS (2 * NSEC_PER_SEC) /**< A round of tests can take more than a second. */

static uint32_t
serving_nr(const struct pool_map *map, struct pool_end end)
{
	const struct pool_domain *dom = pool_map_find_rank(map, end.rank);
	uint32_t                  nr = 0;

	for (uint32_t t = 0; dom != NULL && t < dom->tgt_nr; t++)
		if (end.tag == DSS_TAG_SYS || end.tag == DSS_XS_OF_TGT(t))
			nr += (pool_map_target(map, dom->tgt_first + t)->status & PO_ST_FAILED) == 0;
	return nr;
}

bool
pool_end_serves(const struct pool_map *map, struct pool_end end)
{
	return serving_nr(map, end) > 0;
}

bool
pool_path_matters(const struct pool_map *map, const struct pool_path *path, d_rank_t leader)
{
	struct pool_end service = {leader, DSS_TAG_SYS};

	return path->from.rank != path->to.rank && (pool_end_serves(map, path->from) || pool_end_equal(path->from, service)) &&
	       (pool_end_serves(map, path->to) || pool_end_equal(path->to, service));
}

/** Returns NULL unless @end is an end of @path. */
static const struct pool_end *
other_end(const struct pool_path *path, struct pool_end end)
{
	return pool_end_equal(path->from, end) ? &path->to : pool_end_equal(path->to, end) ? &path->from : NULL;
}

/** Rule 1. Lost packets are always the link's fault. */
static struct pool_path
path_widen(const struct pool_stall_facts *facts, const struct pool_path *path)
{
	struct pool_path link = {{path->from.rank, DSS_TAG_SYS}, {path->to.rank, DSS_TAG_SYS}, path->state};

	for (uint32_t i = 0; i < facts->path_nr; i++) {
		const struct pool_end *other = other_end(&facts->paths[i], link.from);

		if (other != NULL && pool_end_equal(*other, link.to) && facts->paths[i].state != CRT_PATH_GOOD)
			return link;
	}
	return path->state == CRT_PATH_LOSSY ? link : *path;
}

/** Does one of the first @nr paths show trouble between @end and @rank? */
static bool
has_trouble(const struct pool_stall_facts *facts, uint32_t nr, struct pool_end end, d_rank_t rank)
{
	for (uint32_t i = 0; i < nr; i++) {
		const struct pool_end *other = other_end(&facts->paths[i], end);

		if (other != NULL && other->rank == rank && crt_path_is_suspect(facts->paths[i].state))
			return true;
	}
	return false;
}

/** Rule 2. Only third ranks count, because the trouble with @opponent is common to both. */
static uint32_t
blame_of(const struct pool_stall_facts *facts, struct pool_end end, d_rank_t opponent)
{
	uint32_t trouble_nr = 0;
	bool     works = false, loses = false;

	for (uint32_t i = 0; i < facts->path_nr; i++) {
		const struct pool_path *path = &facts->paths[i];
		const struct pool_end  *other = other_end(path, end);

		if (other == NULL || other->rank == opponent || path->state == CRT_PATH_UNKNOWN ||
		    !pool_path_matters(facts->map, path, facts->leader))
			continue;
		loses |= path->state == CRT_PATH_DROPS || path->state == CRT_PATH_LOSSY;
		if (crt_path_is_suspect(path->state))
			trouble_nr += !has_trouble(facts, i, end, other->rank);
		else if (!works && !has_trouble(facts, facts->path_nr, end, other->rank))
			works |= pool_map_node(facts->map, other->rank) != pool_map_node(facts->map, end.rank);
	}
	return (trouble_nr > 0 && !works ? BLAME_ISOLATED : trouble_nr * BLAME_PER_RANK) + (loses ? BLAME_LOSS : 0);
}

/** Of two nodes, the one that remains needs no link. */
static bool
all_links_fail(const struct pool_stall_facts *facts)
{
	for (const struct pool_path *path = facts->paths; path < facts->paths + facts->path_nr; path++)
		if (path->state != CRT_PATH_UNKNOWN && pool_path_matters(facts->map, path, facts->leader) &&
		    pool_map_node(facts->map, path->from.rank) != pool_map_node(facts->map, path->to.rank) &&
		    !has_trouble(facts, facts->path_nr, path->from, path->to.rank) &&
		    !has_trouble(facts, facts->path_nr, path->to, path->from.rank))
			return false;
	return pool_map_nodes_with(facts->map, PO_ST_SERVES) > 2;
}

/** A detour serves all containers. Only if there can be none, those without redundancy give way to the others. */
uint32_t
pool_stall_limit(uint32_t lowest, uint32_t highest, bool is_isolated)
{
	return lowest == 0 && is_isolated ? MIN_OF(highest, 1u) : MIN_OF(lowest, highest);
}

struct candidate {
	struct pool_stall_action action;
	uint32_t                 costs[4]; /**< The first one that differs decides. */
};

static bool
is_cheaper(const struct candidate *a, const struct candidate *b)
{
	for (size_t i = 0; i < ARRAY_NR(a->costs); i++)
		if (a->costs[i] != b->costs[i])
			return a->costs[i] < b->costs[i];
	return false;
}

static void
consider(const struct pool_stall_facts *facts, struct pool_stall_action action, uint32_t blame, struct candidate *best)
{
	bool             leads = pool_end_equal(action.victim, (struct pool_end){facts->leader, DSS_TAG_SYS});
	d_rank_list_t    ranks = {.rl_ranks = &action.victim.rank, .rl_nr = 1};
	uint32_t         tgt_nr = serving_nr(facts->map, action.victim), failed_nr;
	uint32_t         limit = pool_stall_limit(facts->lowest_fac, facts->highest_fac, blame >= BLAME_ISOLATED);
	bool             fits = pool_exclusion_fits(facts->map, &ranks, limit, &failed_nr);
	struct candidate candidate = {action, {UINT32_MAX - blame, failed_nr, leads, tgt_nr}};

	/* With a history, any target may have the last copy of some group. */
	if ((leads && !facts->may_resign) || (tgt_nr > 0 && (!fits || pool_map_has_history(facts->map))))
		return;
	candidate.action.is_isolated = blame >= BLAME_ISOLATED;
	if (tgt_nr == 0)
		candidate.action.verb = POOL_STALL_RESIGN;
	if (best->action.verb == POOL_STALL_WAIT || is_cheaper(&candidate, best))
		*best = candidate;
}

struct pool_stall_action
pool_stall_next(const struct pool_stall_facts *facts)
{
	struct candidate best = {.action.verb = POOL_STALL_WAIT};

	for (const struct pool_path *path = facts->paths; path < facts->paths + facts->path_nr; path++) {
		struct pool_path wide;
		uint32_t         from_blame, to_blame;

		if (!crt_path_is_broken(path->state) || !pool_path_matters(facts->map, path, facts->leader))
			continue;
		wide = path_widen(facts, path);
		from_blame = MAX_OF(blame_of(facts, wide.from, wide.to.rank), blame_of(facts, path->from, wide.to.rank));
		to_blame = MAX_OF(blame_of(facts, wide.to, wide.from.rank), blame_of(facts, path->to, wide.from.rank));
		if (MIN_OF(from_blame, to_blame) == BLAME_ISOLATED + BLAME_LOSS && all_links_fail(facts))
			continue;
		if (to_blame >= from_blame)
			consider(facts, (struct pool_stall_action){POOL_STALL_EXCLUDE, wide.to, *path}, to_blame, &best);
		if (from_blame >= to_blame)
			consider(facts, (struct pool_stall_action){POOL_STALL_EXCLUDE, wide.from, *path}, from_blame, &best);
	}
	return best.action;
}

/** A leader that has paused decides just when its witnesses call it late. But a pause loses no packets. */
static bool
leader_may_have_paused(const struct pool_stall_facts *facts, const struct pool_stall_action *action)
{
	struct pool_end leader = {facts->leader, DSS_TAG_SYS};
	d_rank_t        opponent = action->cause.from.rank == leader.rank ? action->cause.to.rank : action->cause.from.rank;

	return pool_end_equal(action->victim, leader) && (blame_of(facts, leader, opponent) & BLAME_LOSS) == 0;
}

bool
pool_stall_is_confirmed(const struct pool_stall_facts *facts, const struct pool_stall_action *action, struct pool_isolation *seen,
			uint64_t now_ns)
{
	if (action->verb != POOL_STALL_EXCLUDE || !action->is_isolated ||
	    (facts->lowest_fac > 0 && !leader_may_have_paused(facts, action)))
		return true;
	if (seen->last_ns == 0 || seen->rank != action->victim.rank || now_ns > seen->last_ns + ISOLATION_GAP_NS)
		*seen = (struct pool_isolation){.rank = action->victim.rank, .first_ns = now_ns};
	seen->last_ns = now_ns;
	return now_ns >= seen->first_ns + ISOLATION_NS;
}
