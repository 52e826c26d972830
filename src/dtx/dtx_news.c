/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Members hear of commits some milliseconds later, many at a time. A committed change's id is needed until all members have
 * committed it durably, for a new leader may ask, and until its client has its answer, for that may ask, too. Then all
 * forget it. The decider of a transaction tells the members of its parts the same way, to learn when they ask no more.
 * If a member is excluded before it has confirmed a commit, the ID stays until dtx_ids.c removes it.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "base/uuid.h"
#include "dtx/dtx_internal.h"
#include "platform/platform.h"

#define GATHER_NS   (4 * NSEC_PER_MSEC)
#define PAUSE_NS    (100 * NSEC_PER_MSEC)
#define FORGET_EACH 128u /**< more than come between two calls, so that what has piled up goes */
#define SKIP_EACH   16u  /**< IDs that are still needed, which one call passes over */

/* ---- peers ---- */

static struct dtx_peer *
peer_find_or_add(struct dtx_tgt *tgt, const struct dtx_member *who)
{
	struct d_hash_node *node = d_hash_find(&tgt->peer_tab, who, sizeof(*who));
	struct dtx_peer    *peer;
	int                 rc;

	if (node != NULL)
		return CONTAINER_OF(node, struct dtx_peer, node);
	peer = calloc(1, sizeof(*peer));
	if (peer == NULL)
		return NULL;
	peer->who = *who;
	rc = d_hash_insert(&tgt->peer_tab, &peer->node, &peer->who, sizeof(peer->who));
	D_ASSERT(rc == 0);
	peer->tgt = tgt;
	d_list_init(&peer->told);
	d_list_add_tail(&peer->link, &tgt->peers);
	return peer;
}

struct dtx_peer *
dtx_peer_get(struct dtx_tgt *tgt, const struct dtx_member *who)
{
	if (tgt->last_peer == NULL || memcmp(&tgt->last_peer->who, who, sizeof(*who)) != 0)
		tgt->last_peer = peer_find_or_add(tgt, who);
	return tgt->last_peer;
}

/** Is the peer in service under the current map? An excluded peer is not told about commits. It asks when it returns. */
static bool
peer_serves(const struct dtx_peer *peer)
{
	struct pool_map          *map = ds_pool_map_get(peer->tgt->child->spc_pool);
	const struct pool_target *tgt = map == NULL ? NULL : pool_map_find(map, peer->who.rank, peer->who.tgt_idx);
	bool                      serves = map == NULL || (tgt != NULL && (tgt->status & PO_ST_SERVES) != 0);

	pool_map_decref(map);
	return serves;
}

/* ---- ids that may be forgotten ---- */

void
dtx_told_confirmed(struct dtx_tgt *tgt, struct dtx_told *told)
{
	struct dtx_told *whole = told->whole;

	D_ASSERT(told->left > 0 && (whole == NULL || whole->left > 0));
	if (--told->left > 0)
		return;
	if (whole != NULL) {
		whole->stays |= told->stays;
		free(told);
		told = whole;
		if (--told->left > 0)
			return;
	}
	if (told->needs == DTX_NEEDS_EVER || told->stays)
		free(told); /* the id is left to dtx_ids.c */
	else
		d_list_add_tail(&told->link, &tgt->closed);
}

static bool
may_forget(const struct dtx_tgt *tgt, const struct dtx_told *told)
{
	const struct dtx_module *mod = dtx_module_of(tgt->child->spc_pool->sp_engine);

	if (told->needs == DTX_NEEDS_NOBODY)
		return true;
	return (mod->settled != NULL && mod->settled(&told->ref.id)) || told->ref.epoch < tgt->past.old;
}

static void peer_queue_forget(struct dtx_peer *peer, const struct dtx_ref *ref);

/**
 * A client that has left never confirms its last write, whose ID then stays for an hour. Such IDs move to the end of the list, so
 * that they do not hold up all later ones. *@skips limits that work.
 */
static struct dtx_told *
next_to_forget(struct dtx_tgt *tgt, uint32_t *skips)
{
	struct dtx_told *told;

	while ((told = d_list_first(&tgt->closed, struct dtx_told, link)) != NULL && !may_forget(tgt, told)) {
		if (*skips == 0)
			return NULL;
		--*skips;
		d_list_del(&told->link);
		d_list_add_tail(&told->link, &tgt->closed);
	}
	return told;
}

/** Forgets the next IDs, as far as they are of one container. Returns how many. */
MAY_YIELD static uint32_t
forget_run(struct dtx_tgt *tgt, uint32_t *skips)
{
	struct dtx_id    ids[VOS_DTX_FORGET_MAX];
	struct dtx_told *told;
	struct vos_cont *cont;
	uuid_t           cont_uuid;
	uint32_t         nr = 0;

	while (nr < ARRAY_NR(ids) && (told = next_to_forget(tgt, skips)) != NULL &&
	       (nr == 0 || d_uuid_equal(cont_uuid, told->ref.cont))) {
		d_list_del(&told->link);
		for (uint32_t m = 0; m < told->member_nr; m++)
			peer_queue_forget(told->members[m], &told->ref);
		d_uuid_copy(cont_uuid, told->ref.cont);
		ids[nr++] = told->ref.id;
		free(told);
	}
	if (nr > 0 && vos_cont_open(tgt->child->spc_vos, cont_uuid, &cont) == 0) {
		(void)!vos_dtx_forget(cont, ids, nr);
		vos_cont_close(cont);
	}
	return nr;
}

MAY_YIELD void
dtx_forget_some(struct ds_pool_child *child)
{
	struct dtx_tgt *tgt = child->spc_dtx;
	uint32_t        skips = SKIP_EACH;

	for (uint32_t done = 0, nr = 1; tgt != NULL && nr > 0 && done < FORGET_EACH; done += nr)
		nr = forget_run(tgt, &skips);
}

/* ---- telling ---- */

/** Tell the first @nr of the list. On success they are off it. */
MAY_YIELD static int
tell_commits(struct dtx_peer *peer)
{
	struct dtx_tell *tell;
	struct dtx_ref  *refs;
	uint32_t         nr = 0;
	uint64_t         own = vos_dtx_mark(peer->tgt->child->spc_vos);
	bool             serves = peer_serves(peer);
	int              rc;

	refs = malloc(MIN_OF(peer->told_nr, DTX_REF_NR_MAX) * sizeof(*refs));
	if (refs == NULL)
		return -DER_NOMEM;
	D_ASSERT(peer->telling && !d_list_empty(&peer->told));
	d_list_for_each(tell, &peer->told, link) {
		if (nr == DTX_REF_NR_MAX)
			break;
		refs[nr++] = tell->told->ref;
	}
	dtx_rewind_committed(peer);
	rc = serves && !D_PLANTED(D_PLANTED_FORGET_EARLY) ? dtx_call(peer->tgt, &peer->who, DTX_COMMIT, refs, nr, NULL) : 0;
	free(refs);
	if (rc == 0) /* the leader is a member, too */
		rc = vos_dtx_mark_wait(peer->tgt->child->spc_vos, own);
	if (rc == 0 && serves)
		dtx_receipt_give(peer);
	while (rc == 0 && nr-- > 0) {
		tell = d_list_first(&peer->told, struct dtx_tell, link);
		d_list_del(&tell->link);
		D_ASSERT(peer->told_nr > 0);
		peer->told_nr--;
		tell->told->stays |= !serves; /* When it returns, it can commit its copy instead of dropping it. */
		dtx_told_confirmed(peer->tgt, tell->told);
	}
	return rc;
}

MAY_YIELD static void
tell_ult(void *arg)
{
	struct dtx_peer *peer = arg;
	struct dtx_tgt  *tgt = peer->tgt;
	int              rc = 0, value;

	while ((peer->told_nr > 0 || peer->forget_nr > 0) && !tgt->stopping) {
		(void)!ult_eventual_timedwait(&tgt->stop, rc == 0 ? GATHER_NS : PAUSE_NS, &value);
		if (tgt->stopping)
			break;
		dtx_rewind_store(peer);
		rc = peer->told_nr > 0 ? tell_commits(peer) : 0;
		if (rc == 0 && peer->forget_nr > 0) {
			uint32_t nr = peer->forget_nr;

			peer->forget_nr = 0;
			(void)!dtx_call(tgt, &peer->who, DTX_FORGET, peer->forgets, nr, NULL);
		}
	}
	peer->telling = false;
	ds_pool_child_put(tgt->child);
}

static void
peer_tell(struct dtx_peer *peer)
{
	if (peer->telling || peer->tgt->stopping)
		return;
	peer->tgt->child->spc_ref++;
	peer->telling = ult_create(NULL, ULT_POOL_GENERIC, tell_ult, peer, 0, NULL) == 0;
	if (!peer->telling)
		ds_pool_child_put(peer->tgt->child);
}

/** Whoever misses it leaves the id to dtx_ids.c. */
static void
peer_queue_forget(struct dtx_peer *peer, const struct dtx_ref *ref)
{
	if (peer->forgets == NULL)
		peer->forgets = malloc(DTX_REF_NR_MAX * sizeof(*peer->forgets));
	if (peer->forgets != NULL && peer->forget_nr < DTX_REF_NR_MAX)
		peer->forgets[peer->forget_nr++] = *ref;
	peer_tell(peer);
}

/** News for the others of @group, and @and_self for this target. The caller owes it one confirmation. NULL: no memory */
static struct dtx_told *
told_queue(struct dtx_tgt *tgt, const struct dtx_group *group, bool and_self, const struct dtx_ref *ref)
{
	struct dtx_member self = dtx_member_self(tgt->child);
	uint32_t          nr = group->nr + and_self;
	struct dtx_told  *told = malloc(sizeof(*told) + nr * (sizeof(struct dtx_peer *) + sizeof(struct dtx_tell)));
	struct dtx_tell  *tells;

	if (told == NULL)
		return NULL;
	*told = (struct dtx_told){.ref = *ref, .left = 1};
	tells = (struct dtx_tell *)(told->members + nr);
	for (uint32_t i = 0; i < nr; i++) {
		struct dtx_peer *peer = dtx_peer_get(tgt, i < group->nr ? &group->others[i] : &self);

		if (peer == NULL) {
			told->stays = true;
			continue;
		}
		told->members[told->member_nr++] = peer;
		told->left++;
		tells[i].told = told;
		d_list_add_tail(&tells[i].link, &peer->told);
		peer->told_nr++;
		if (group->leads) /* It has just checked the replies of its members. */
			dtx_receipt_give(peer);
		peer_tell(peer);
	}
	return told;
}

struct dtx_told *
dtx_tell_committed(struct dtx_tgt *tgt, const struct dtx_group *group, const struct dtx_ref *ref, enum dtx_needs needs)
{
	struct dtx_told *told = told_queue(tgt, group, false, ref);

	(void)hlc_past_reading(&tgt->past, ref->epoch, plat_now_ns(), DTX_ID_LIFE_NS);
	if (told == NULL)
		return NULL; /* members ask for what they have for long, and the id is left to dtx_ids.c */
	told->needs = needs;
	if (needs == DTX_NEEDS_PARTS)
		return told;
	dtx_told_confirmed(tgt, told);
	return NULL;
}

void
dtx_tell_part(struct dtx_tgt *tgt, const struct dtx_group *group, const struct dtx_ref *ref, struct dtx_told *whole)
{
	struct dtx_told *told = told_queue(tgt, group, group->member, ref);

	if (told == NULL) {
		whole->stays = true;
		return;
	}
	whole->left++;
	told->whole = whole;
	dtx_told_confirmed(tgt, told);
}

void
dtx_news_free(struct dtx_tgt *tgt)
{
	struct dtx_peer *peer;
	struct dtx_told *told;
	struct dtx_tell *tell;

	D_ASSERT(tgt->stopping);
	tgt->last_peer = NULL;
	while ((peer = d_list_first(&tgt->peers, struct dtx_peer, link)) != NULL) {
		while ((tell = d_list_first(&peer->told, struct dtx_tell, link)) != NULL) {
			d_list_del(&tell->link);
			dtx_told_confirmed(tgt, tell->told);
		}
		d_list_del(&peer->link);
		d_hash_remove(&tgt->peer_tab, &peer->node);
		free(peer->forgets);
		free(peer);
	}
	while ((told = d_list_first(&tgt->closed, struct dtx_told, link)) != NULL) {
		d_list_del(&told->link);
		free(told);
	}
}
