/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/pools/ms_pool_plan.h"

#include <daos_errno.h>

#include "control/server/server.h"

/** The service is the last part to be created. Silence proves nothing: a rank must show that it lacks its part. */
static enum creation_verb
settle_creation(const struct pool_holdings *held, enum pool_service_sign service)
{
	if (!held->is_known)
		return CREATION_SURVEY;
	if (held->used_nr > 0 || service == SERVICE_ANSWERS)
		return CREATION_CONFIRM;
	if (held->voter_nr > 0 && service == SERVICE_UNASKED)
		return CREATION_ASK_SERVICE;
	return held->lacking_nr > 0 || (held->unknown_nr == 0 && service != SERVICE_SILENT) ? CREATION_DROP : CREATION_REST;
}

enum creation_verb
creation_next(const struct ms_pool *pool, const struct creation_facts *facts)
{
	if (facts->progress == CREATION_REQUESTED)
		return CREATION_RECORD;
	if (pool == NULL || pool->state != MS_POOL_CREATING)
		return CREATION_REST;
	switch (facts->progress) {
	case CREATION_RECORDED:
		return CREATION_MAKE;
	case CREATION_MADE:
		return CREATION_CONFIRM;
	default:
		return settle_creation(&facts->held, facts->service);
	}
}

static bool
is_expected_back(const struct ms_member *member)
{
	return member != NULL && !ms_member_serves(member) && member->state != MS_MEMBER_EXCLUDED &&
	       member->state != MS_MEMBER_BARRED;
}

enum destruction_verb
destruction_next(const struct ms_db *db, const struct ms_pool *pool, const struct destruction_facts *facts, uint32_t *ret_rank)
{
	size_t running_nr = 0;

	if (facts->is_erased)
		return DESTRUCTION_DROP;
	MS_EACH(rank, pool->ranks) {
		*ret_rank = *rank;
		if (!facts->force && is_expected_back(ms_db_member(db, *rank)))
			return DESTRUCTION_REFUSE_RANK;
	}
	MS_EACH(rank, pool->svc_reps)
		running_nr += ms_member_serves(ms_db_member(db, *rank));
	if (2 * running_nr <= pool->svc_reps.n)
		return facts->force ? DESTRUCTION_ERASE_UNASKED : DESTRUCTION_REFUSE_QUORUM;
	if (facts->force || facts->recursive)
		return DESTRUCTION_ERASE;
	/* A service that has lost its replicas does not object, so the shards must show that the pool is empty. */
	if (!facts->held.is_known)
		return DESTRUCTION_SURVEY;
	if (2 * facts->held.voter_nr > pool->svc_reps.n && !facts->has_no_service)
		return DESTRUCTION_ERASE;
	if (facts->held.used_nr + facts->held.unknown_nr > 0)
		return DESTRUCTION_REFUSE_USED;
	return facts->has_no_service ? DESTRUCTION_ERASE_UNASKED : DESTRUCTION_ERASE;
}

enum leftover_verb
leftover_next(const struct ms_db *db, const struct leftover_facts *facts)
{
	const struct ms_left *left = ms_db_left(db, facts->uuid);

	if (left == NULL || !ms_ranks_have(left->ranks, facts->rank) || ms_db_pool(db, facts->uuid) != NULL)
		return LEFTOVER_REST;
	if (facts->is_erased)
		return LEFTOVER_STRIKE;
	if (!ms_member_is(ms_db_member(db, facts->rank), MS_MEMBER_JOINED))
		return LEFTOVER_REST;
	if (left->destroyed)
		return LEFTOVER_ERASE;
	if (!facts->held.is_known)
		return LEFTOVER_SURVEY;
	if (facts->held.used_nr > 0)
		return LEFTOVER_KEEP;
	return facts->held.unknown_nr > 0 ? LEFTOVER_REST : LEFTOVER_ERASE;
}

/** No engine restarts unless all have room. */
enum growth_verb
growth_next(const struct ms_pool *pool, const struct growth_facts *facts, uint32_t *ret_rank)
{
	if (facts->asked_nr < pool->ranks.n) {
		*ret_rank = pool->ranks.v[facts->asked_nr];
		return GROWTH_ASK;
	}
	*ret_rank = facts->small.rank;
	if (facts->small.is_set)
		return facts->is_calm ? GROWTH_RESTART : GROWTH_CHECK_RANK;
	return facts->is_calm ? GROWTH_RECORD : GROWTH_CHECK_POOL;
}

/* ---- edits ---- */

int
ms_pool_record(struct ms_db *draft, void *pool, struct answer *a)
{
	const struct ms_pool *wanted = pool, *namesake = ms_db_pool(draft, wanted->label);

	if (namesake != NULL && namesake->state == MS_POOL_CREATING)
		return answer_fail(
			a, -DER_EXIST,
			"pool %s exists already, but its creation has not ended. If that creation was interrupted, start "
			"the pool's ranks, or run `dmg pool destroy --force`",
			wanted->label);
	if (namesake != NULL || ms_db_pool(draft, wanted->uuid) != NULL)
		return answer_fail(a, -DER_EXIST, "pool %s exists already", wanted->label);
	if (ms_db_left(draft, wanted->uuid) != NULL)
		return answer_fail(a, -DER_EXIST,
				   "a rank that is not running still has shards of an old pool %s: choose another UUID",
				   wanted->uuid);
	/* The removal of a rank relies on this: an excluded rank gets no new pool. */
	MS_EACH(rank, wanted->ranks)
		if (!ms_member_is(ms_db_member(draft, *rank), MS_MEMBER_JOINED))
			return answer_fail(a, -DER_NONEXIST, "rank %u has not joined; see `dmg system query`", *rank);
	MS_ADD(draft, pools, .uuid = wanted->uuid, .label = wanted->label, .state = MS_POOL_CREATING, .ranks = wanted->ranks,
	       .svc_reps = wanted->svc_reps, .bytes = wanted->bytes);
	return 0;
}

int
ms_pool_resize(struct ms_db *draft, void *pool, struct answer *a)
{
	const struct ms_pool *made = pool;
	struct ms_pool       *record = ms_db_edit(draft, ms_db_pool(draft, made->uuid));

	if (record == NULL)
		return answer_fail(a, -DER_NONEXIST, "pool %s was destroyed meanwhile", made->label);
	record->bytes = made->bytes;
	return 0;
}

int
ms_pool_confirm(struct ms_db *draft, void *pool, struct answer *a)
{
	const struct ms_pool *made = pool;
	struct ms_pool       *record = ms_db_edit(draft, ms_db_pool(draft, made->uuid));

	if (record != NULL) {
		record->state = MS_POOL_READY;
		record->svc_reps = made->svc_reps;
	}
	return ms_pool_resize(draft, pool, a);
}

int
ms_pool_drop(struct ms_db *draft, void *left, struct answer *a)
{
	const struct ms_left *rest = left;
	const struct ms_pool *pool = ms_db_pool(draft, rest->uuid);

	if (pool == NULL)
		return 0;
	D_ASSERT(rest->destroyed || pool->state == MS_POOL_CREATING);
	if (rest->ranks.n > 0)
		MS_ADD(draft, left, .uuid = pool->uuid, .label = pool->label, .ranks = rest->ranks, .destroyed = rest->destroyed);
	MS_REMOVE(draft, pools, pool);
	return 0;
}

int
ms_left_strike(struct ms_db *draft, void *left, struct answer *a)
{
	const struct ms_left *done = left;
	struct ms_left       *rest = ms_db_edit(draft, ms_db_left(draft, done->uuid));

	if (rest == NULL)
		return 0;
	rest->ranks = ms_ranks_without(draft, rest->ranks, done->ranks);
	if (rest->ranks.n == 0)
		MS_REMOVE(draft, left, rest);
	return 0;
}
