/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which replicas of a pool's service come and go.
 *
 * A rank is *fit* when a target of it serves, or is about to. Replicas on ranks that are not, or on faulty devices, are
 * replaced. One comes before another one goes, so there are never fewer than before. Where no rank is left to take
 * one, a single replica that is unfit may stay: with it the number is odd, so its vote raises no majority, and if it returns
 * while another one is lost, the service goes on. Of three none goes while a rank could take its place: two survive no loss.
 *
 * A rank that was drained or given up is not expected back, so its replica always goes. If that leaves an even number, one more
 * goes, and its host gets a copy instead. A service without copies keeps these voters, because they are its only redundancy.
 *
 * When the voters are as they should be, each host of a small pool that has none gets a copy. On two hosts with a single voter,
 * the copy becomes the mirror. The members cannot change while there is a mirror, so it is released before any other step.
 */
#include "pool/pool_svc_plan.h"

#include "base/rank_list.h"
#include "mgmt/mgmt_claim.h"

/** Not DRAIN: it is about to leave. */
#define FIT (PO_COMP_ST_UP | PO_COMP_ST_UPIN)

#define LARGE_POOL_NODES 10

uint32_t
pool_svc_replica_nr(uint32_t redun_fac)
{
	return 2 * redun_fac + 1;
}

uint32_t
pool_svc_replica_nr_on(uint32_t redun_fac, uint32_t rank_nr)
{
	uint32_t nr = MIN_OF(pool_svc_replica_nr(redun_fac), MAX_OF(rank_nr, 1u));

	return nr - (nr % 2 == 0);
}

uint32_t
pool_default_redun_fac(const uint32_t *nodes, uint32_t rank_nr)
{
	uint32_t node_nr = 0;

	for (uint32_t i = 0; i < rank_nr && node_nr < LARGE_POOL_NODES; i++) {
		uint32_t first = 0;

		while (nodes != NULL && nodes[first] != nodes[i])
			first++;
		node_nr += nodes == NULL || first == i;
	}
	if (node_nr >= LARGE_POOL_NODES)
		return 2;
	return node_nr > 1 ? 1 : 0;
}

/* ---- ranks and nodes ---- */

static bool
dom_is_fit(const struct pool_map *map, const struct pool_domain *dom)
{
	for (uint32_t i = 0; i < dom->tgt_nr; i++) {
		if (pool_map_target(map, dom->tgt_first + i)->status & FIT)
			return true;
	}
	return false;
}

static bool
dom_has_departed(const struct pool_map *map, const struct pool_domain *dom)
{
	for (uint32_t i = 0; i < dom->tgt_nr; i++) {
		if (!pool_target_has_departed(pool_map_target(map, dom->tgt_first + i)))
			return false;
	}
	return true;
}

static const struct pool_domain *
dom_of(const struct pool_map *map, d_rank_t rank)
{
	for (uint32_t i = 0; i < pool_map_rank_nr(map); i++) {
		if (pool_map_domain(map, i)->rank == rank)
			return pool_map_domain(map, i);
	}
	return NULL;
}

static bool
is_fit(const struct pool_map *map, const struct rdb_replica *r)
{
	const struct pool_domain *dom = dom_of(map, r->rank);

	return !r->faulty && dom != NULL && dom_is_fit(map, dom);
}

static bool
has_replica(const struct pool_svc_want *want, d_rank_t rank)
{
	for (uint32_t i = 0; i < want->nr; i++) {
		if (want->v[i].rank == rank)
			return true;
	}
	return false;
}

/** Replicas on fit ranks of a node. */
static uint32_t
crowd_of(const struct pool_svc_want *want, uint32_t node)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < want->nr; i++)
		nr += is_fit(want->map, &want->v[i]) && pool_map_node(want->map, want->v[i].rank) == node;
	return nr;
}

/** The fit rank without a replica whose node has fewest; CRT_NO_RANK: there is none. @ret_crowd: how many that are. */
static d_rank_t
best_rank(const struct pool_svc_want *want, uint32_t *ret_crowd)
{
	d_rank_t best = CRT_NO_RANK;

	*ret_crowd = UINT32_MAX;
	for (uint32_t i = 0; i < pool_map_rank_nr(want->map); i++) {
		const struct pool_domain *dom = pool_map_domain(want->map, i);
		uint32_t                  crowd;

		if (!dom_is_fit(want->map, dom) || has_replica(want, dom->rank) ||
		    (want->barred != NULL && d_rank_list_find(want->barred, dom->rank) >= 0))
			continue;
		crowd = crowd_of(want, dom->node);
		if (crowd >= *ret_crowd)
			continue;
		*ret_crowd = crowd;
		best = dom->rank;
	}
	return best;
}

/** The replica on a fit rank, but not the leader's, whose node has most. */
static d_rank_t
most_crowded(const struct pool_svc_want *want, uint32_t *ret_crowd)
{
	d_rank_t most = CRT_NO_RANK;

	*ret_crowd = 0;
	for (uint32_t i = 0; i < want->nr; i++) {
		uint32_t crowd = crowd_of(want, pool_map_node(want->map, want->v[i].rank));

		if (want->v[i].rank == want->self || !is_fit(want->map, &want->v[i]) || crowd <= *ret_crowd)
			continue;
		*ret_crowd = crowd;
		most = want->v[i].rank;
	}
	return most;
}

/* ---- the plan ---- */

struct census {
	uint32_t fit_nr, unfit_nr, ranks_nr; /**< replicas on such ranks; fit ranks */
	bool     filling;
	bool     has_shrunk; /**< ranks have departed, and all others are fit */
	d_rank_t gone;  /**< a replica that is of no use; CRT_NO_RANK: none */
	d_rank_t unfit; /**< the first choice is one that is silent, the last one the leader's */
};

/**
 * Ranks the replicas that may be removed. Dead ones must go first, so that the living ones remain a majority. A replica that has
 * just died does not count as silent yet, but it has not acknowledged its own exclusion.
 */
static uint32_t
urge_to_go(const struct pool_svc_want *want, const struct rdb_replica *r)
{
	return r->rank == want->self ? 1 : 2 + 2 * r->behind + r->silent;
}

static struct census
count(const struct pool_svc_want *want)
{
	struct census c = {.gone = CRT_NO_RANK, .unfit = CRT_NO_RANK};
	uint32_t      urge = 0, departed_nr = 0;

	for (uint32_t i = 0; i < want->nr; i++) {
		const struct rdb_replica *r = &want->v[i];
		bool                      fit = is_fit(want->map, r);

		if (r->lost || (!fit && !r->votes))
			c.gone = r->rank;
		c.filling |= !r->votes;
		c.fit_nr += fit;
		c.unfit_nr += !fit;
		if (!fit && urge_to_go(want, r) > urge) {
			urge = urge_to_go(want, r);
			c.unfit = r->rank;
		}
	}
	for (uint32_t i = 0; i < pool_map_rank_nr(want->map); i++) {
		c.ranks_nr += dom_is_fit(want->map, pool_map_domain(want->map, i));
		departed_nr += dom_has_departed(want->map, pool_map_domain(want->map, i));
	}
	c.has_shrunk = want->keeps_copies && departed_nr > 0 && departed_nr + c.ranks_nr == pool_map_rank_nr(want->map);
	return c;
}

/** All that can be replaced are. Those left: is the service better off without one? */
static bool
unfit_goes(const struct pool_svc_want *want, const struct census *c)
{
	const struct pool_domain *dom = dom_of(want->map, c->unfit);
	bool                      has_departed = c->has_shrunk && dom != NULL && dom_has_departed(want->map, dom);

	return c->unfit_nr > 0 && c->fit_nr > 0 &&
	       (has_departed || c->unfit_nr > 1 || want->nr % 2 == 0 || c->fit_nr >= pool_svc_replica_nr(want->redun_fac));
}

static enum pool_svc_step
plan_voters(const struct pool_svc_want *want, d_rank_t *ret_rank)
{
	struct census c = count(want);
	uint32_t      goal = pool_svc_replica_nr(want->redun_fac);
	uint32_t      wanted = pool_svc_replica_nr_on(want->redun_fac, c.ranks_nr), least, most;
	d_rank_t      best = best_rank(want, &least), crowded = most_crowded(want, &most);

	D_ASSERT(want->nr > 0 && wanted <= goal);
	*ret_rank = c.gone;
	if (c.gone != CRT_NO_RANK)
		return POOL_SVC_REMOVE;
	if (c.filling)
		return POOL_SVC_WAIT;
	*ret_rank = best;
	if (best != CRT_NO_RANK && (c.fit_nr < wanted || (goal >= 3 && want->nr == 3 && unfit_goes(want, &c))))
		return POOL_SVC_ADD;
	*ret_rank = c.unfit;
	if (unfit_goes(want, &c))
		return c.unfit == want->self ? POOL_SVC_HAND_OVER : POOL_SVC_REMOVE;
	*ret_rank = crowded;
	if (crowded != CRT_NO_RANK && (c.fit_nr > goal || (c.fit_nr > wanted && want->nr % 2 == 0 && (most > 1 || c.has_shrunk))))
		return POOL_SVC_REMOVE;
	*ret_rank = best;
	/* A node has two more than another one could have. */
	return best != CRT_NO_RANK && least + 2 <= most && c.fit_nr == wanted && c.unfit_nr == 0 ? POOL_SVC_ADD : POOL_SVC_DONE;
}

/* ---- copies ---- */

/** Returns the copy on @node that is on a fit rank and is not @but, or NULL. */
static const struct rdb_replica *
fit_copy_on(const struct pool_svc_want *want, uint32_t node, const struct rdb_replica *but)
{
	for (uint32_t i = 0; i < want->copy_nr; i++) {
		const struct rdb_replica *copy = &want->copies[i];

		if (copy != but && is_fit(want->map, copy) && pool_map_node(want->map, copy->rank) == node)
			return copy;
	}
	return NULL;
}

static bool
wants_copies(const struct pool_svc_want *want)
{
	return want->keeps_copies && pool_map_nodes_with(want->map, FIT) <= POOL_SVC_COPY_HOSTS_MAX;
}

/** A copy on a rank that is only away stays: it catches up when the rank returns, and may be the last copy until then. */
static bool
copy_goes(const struct pool_svc_want *want, const struct rdb_replica *copy)
{
	const struct pool_domain *dom = dom_of(want->map, copy->rank);

	if (!wants_copies(want) || copy->lost || copy->faulty || dom == NULL || dom->status == PO_COMP_ST_DOWNOUT)
		return true;
	return crowd_of(want, dom->node) > 0 || fit_copy_on(want, dom->node, copy) != NULL;
}

/** Returns a fit rank whose node has neither a replica nor a copy, or CRT_NO_RANK. */
static d_rank_t
rank_for_copy(const struct pool_svc_want *want)
{
	for (uint32_t i = 0; i < pool_map_rank_nr(want->map) && wants_copies(want); i++) {
		const struct pool_domain *dom = pool_map_domain(want->map, i);

		if (dom_is_fit(want->map, dom) && crowd_of(want, dom->node) == 0 && fit_copy_on(want, dom->node, NULL) == NULL &&
		    !has_replica(want, dom->rank) && (want->barred == NULL || d_rank_list_find(want->barred, dom->rank) < 0))
			return dom->rank;
	}
	return CRT_NO_RANK;
}

/** Returns the copy that should be the mirror, or NULL if the service should have none. */
static const struct rdb_replica *
mirror_wanted(const struct pool_svc_want *want)
{
	if (!want->may_mirror || want->redun_fac == 0 || want->nr != 1 || want->copy_nr != 1 ||
	    pool_map_nodes_with(want->map, FIT) != 2)
		return NULL;
	return is_fit(want->map, &want->copies[0]) ? &want->copies[0] : NULL;
}

static enum pool_svc_step
plan_copies(const struct pool_svc_want *want, d_rank_t *ret_rank)
{
	const struct rdb_replica *mirror = mirror_wanted(want);

	for (uint32_t i = 0; i < want->copy_nr; i++) {
		*ret_rank = want->copies[i].rank;
		if (copy_goes(want, &want->copies[i]))
			return POOL_SVC_REMOVE;
	}
	*ret_rank = rank_for_copy(want);
	if (*ret_rank != CRT_NO_RANK)
		return POOL_SVC_ADD_COPY;
	if (mirror == NULL)
		return POOL_SVC_DONE;
	*ret_rank = mirror->rank;
	if (mirror->silent || !mirror->filled)
		return mirror->silent ? POOL_SVC_AWAY : POOL_SVC_WAIT;
	return mirror->mirror ? POOL_SVC_DONE : POOL_SVC_MIRROR;
}

enum pool_svc_step
pool_svc_plan(const struct pool_svc_want *want, d_rank_t *ret_rank)
{
	enum pool_svc_step step = plan_voters(want, ret_rank);
	bool               mirrored = want->copy_nr == 1 && want->copies[0].mirror;

	if (step == POOL_SVC_DONE)
		step = plan_copies(want, ret_rank);
	if (!mirrored)
		return step;
	if (mirror_wanted(want) == NULL || (step != POOL_SVC_DONE && step != POOL_SVC_WAIT && step != POOL_SVC_AWAY))
		return POOL_SVC_RELEASE;
	return step;
}

uint32_t
pool_svc_lacks(const struct pool_svc_want *want)
{
	uint32_t wanted = pool_svc_replica_nr_on(want->redun_fac, count(want).ranks_nr), able = 0;

	for (uint32_t i = 0; i < want->nr; i++)
		able += want->v[i].votes && !want->v[i].lost && is_fit(want->map, &want->v[i]);
	return wanted - MIN_OF(able, wanted);
}
