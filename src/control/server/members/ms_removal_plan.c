/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/members/ms_removal_plan.h"

#include <daos_errno.h>

#include "control/server/pools/pool_facts.h"
#include "control/server/server.h"

static size_t
count_common(struct ms_ranks a, struct ms_ranks b)
{
	size_t nr = 0;

	MS_EACH(rank, a)
		nr += ms_ranks_have(b, *rank);
	return nr;
}

enum departure
departure_of(const struct ms_db *db, const Mgmt__PoolQueryResp *query, uint32_t rank)
{
	if (pool_facts_serves(query, rank))
		return ms_member_answers(ms_db_member(db, rank)) ? DEPARTURE_DRAIN : DEPARTURE_EXCLUDE;
	if (!ms_ranks_have(RANKS_OF(query, disabled_ranks), rank) || ms_ranks_have(RANKS_OF(query, vacated_ranks), rank))
		return DEPARTURE_DONE;
	return ms_ranks_have(RANKS_OF(query, rebuilt_ranks), rank) ? DEPARTURE_GIVE_UP : DEPARTURE_EXCLUDE;
}

/** A service may keep one absent voter if no rank is free to replace it (pool/pool_svc_plan.c). The others are a majority then. */
bool
departure_of_service_is_done(const Mgmt__PoolQueryResp *query, struct ms_ranks leaving)
{
	size_t leaving_nr = count_common(RANKS_OF(query, svc_reps), leaving);
	size_t enabled_nr = count_common(RANKS_OF(query, svc_reps), RANKS_OF(query, enabled_ranks));

	return leaving_nr == 0 || (leaving_nr == 1 && enabled_nr == query->n_enabled_ranks && 2 * enabled_nr > query->n_svc_reps);
}

enum removal_verb
removal_next(const struct ms_db *db, const struct removal_facts *facts, const struct ms_pool **ret_pool)
{
	MS_EACH(pool, db->pools) {
		*ret_pool = pool;
		if ((facts->asked == NULL || pool > facts->asked) && count_common(pool->ranks, facts->ranks) > 0)
			return REMOVAL_ASK_POOL;
	}
	if (facts->pools_wait)
		return REMOVAL_WAIT;
	MS_EACH(rank, facts->ranks)
		if (!ms_member_is(ms_db_member(db, *rank), MS_MEMBER_BARRED))
			return REMOVAL_EXCLUDE;
	return facts->db_has_left ? REMOVAL_DELETE : REMOVAL_MOVE_DB;
}

int
ms_members_delete(struct ms_db *draft, void *ranks, struct answer *a)
{
	struct ms_ranks gone = *(const struct ms_ranks *)ranks;

	MS_EACH(rank, gone) {
		const struct ms_member *member = ms_db_member(draft, *rank);

		if (!ms_member_is(member, MS_MEMBER_BARRED))
			return answer_fail(a, -DER_AGAIN, "another command has changed rank %u meanwhile", *rank);
		MS_ADD(draft, removed, .rank = *rank, .uuid = member->uuid);
		MS_REMOVE(draft, members, member);
	}
	for (size_t i = draft->pools.n; i-- > 0;) {
		struct ms_pool *pool = ms_db_edit(draft, &draft->pools.v[i]);
		size_t          had_nr = pool->ranks.n;

		pool->ranks = ms_ranks_without(draft, pool->ranks, gone);
		if (pool->ranks.n == 0 && had_nr > 0)
			MS_REMOVE(draft, pools, pool);
	}
	for (size_t i = draft->left.n; i-- > 0;) {
		struct ms_left *left = ms_db_edit(draft, &draft->left.v[i]);

		left->ranks = ms_ranks_without(draft, left->ranks, gone);
		if (left->ranks.n == 0)
			MS_REMOVE(draft, left, left);
	}
	draft->map_version++;
	return 0;
}
