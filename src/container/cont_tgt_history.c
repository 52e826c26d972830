/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The histories of containers on a target. A target never gives up a moment by itself. It asks the pool service to do so, when
 * moments have expired, or when a write finds no space.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_internal.h"
#include "platform/platform.h"

#define ASK_PAUSE_NS    (5 * NSEC_PER_SEC)
#define LOCKED_PAUSE_NS (60 * NSEC_PER_SEC)
#define PATIENCE_S_MAX  600U
#define PATIENCE_SHARE  64U
#define COUNT_NS_CHEAP  (500 * NSEC_PER_MSEC)
#define COUNT_SHARE     20U /**< The result of a longer count is used for so many times as long as the count has taken. */

static daos_epoch_t
now_of(const struct cont_tgt *tgt)
{
	return hlc_get(dss_hlc(tgt->pool->spc_pool->sp_engine));
}

static bool
should_stop(void *arg)
{
	const struct cont_child *cc = arg;

	return cc->cc_ending || cc->cc_tgt->stopping;
}

/** Returns the container with a timeline that follows @after, with a reference. It gives up the reference to @after. */
static struct cont_child *
next_with_timeline(struct cont_tgt *tgt, struct cont_child *after)
{
	struct cont_child *next = NULL;

	for (d_list_t *link = after == NULL ? tgt->conts.next : after->cc_link.next; link != &tgt->conts && next == NULL;
	     link = link->next) {
		struct cont_child *cc = CONTAINER_OF(link, struct cont_child, cc_link);

		if (cc->cc_timeline.state != CONT_TIMELINE_NONE && !should_stop(cc)) {
			next = cc;
			next->cc_ref++;
		}
	}
	if (after != NULL)
		cont_child_put(after);
	return next;
}

MAY_YIELD static int
ask_service(struct cont_child *cc, daos_epoch_t cut)
{
	int rc = cont_iv_trim_history(cc->cc_tgt->pool->spc_pool, cc->cc_uuid, cut);

	return rc != 0 ? rc : cont_child_refresh(cc);
}

/* ---- expiry ---- */

/** After downtime, moments look older than they are. The service then declines for a while, so a long history asks rarely. */
static uint64_t
patience_ns(const struct cont_history *history)
{
	uint64_t seconds = PATIENCE_S_MAX;

	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++)
		if (history->periods[tier] != 0)
			seconds = MIN_OF(seconds, history->periods[tier] / PATIENCE_SHARE);
	return seconds * NSEC_PER_SEC;
}

static uint64_t
expiry_ns(const struct cont_child *cc)
{
	daos_epoch_t due, now;
	uint64_t     now_ns, quiet_ns = cc->cc_timeline.quiet_ns;

	if (cc->cc_timeline.state == CONT_TIMELINE_NONE)
		return UINT64_MAX;
	due = cont_child_is_informed(cc) ? cont_history_due(&cc->cc_timeline.history) : 0;
	if (due == DAOS_EPOCH_MAX)
		return UINT64_MAX;
	if (due != 0 && quiet_ns != 0 && !cont_history_is_changing(&cc->cc_timeline.history))
		quiet_ns += patience_ns(&cc->cc_timeline.history);
	now = now_of(cc->cc_tgt);
	now_ns = plat_now_ns();
	return MAX_OF(due > now ? hlc_span_to_ns(due - now) : 0, quiet_ns > now_ns ? quiet_ns - now_ns : 0);
}

uint64_t
cont_tgt_expiry_ns(const struct cont_tgt *tgt)
{
	const struct cont_child *cc;
	uint64_t                 ns = UINT64_MAX;

	d_list_for_each(cc, &tgt->conts, cc_link)
		ns = MIN_OF(ns, expiry_ns(cc));
	return ns;
}

/** After a failure, the other containers wait too, so that a service without a quorum does not hold up aggregation. */
MAY_YIELD void
cont_tgt_expire_history(struct cont_tgt *tgt)
{
	int rc = 0;

	for (struct cont_child *cc = next_with_timeline(tgt, NULL); cc != NULL; cc = next_with_timeline(tgt, cc)) {
		if (expiry_ns(cc) != 0)
			continue;
		if (rc == 0 || rc == -DER_NONEXIST)
			rc = ask_service(cc, 0);
		cc->cc_timeline.quiet_ns = plat_now_ns() + ASK_PAUSE_NS;
	}
}

/* ---- a full target ---- */

/** Returns the cut that frees the oldest part of a history, or DAOS_EPOCH_MAX if no cut would free space now. */
MAY_YIELD static daos_epoch_t
find_cut(struct cont_child *cc)
{
	struct vos_history_space space;
	struct vos_cont_info     info;

	vos_cont_query(cc->cc_vos, &info);
	if (info.hae == cc->cc_timeline.barren_hae || vos_cont_history_space(cc->cc_vos, info.hae, should_stop, cc, &space) != 0)
		return DAOS_EPOCH_MAX;
	if (space.bytes == 0)
		cc->cc_timeline.barren_hae = info.hae;
	return space.bytes == 0 ? DAOS_EPOCH_MAX : space.cut;
}

/** Asks the service about the oldest of the histories that are @locked, or not. */
MAY_YIELD static int
trim_oldest(struct cont_tgt *tgt, bool locked)
{
	struct cont_child *oldest = NULL;
	daos_epoch_t       oldest_cut = DAOS_EPOCH_MAX;
	int                rc;

	for (struct cont_child *cc = next_with_timeline(tgt, NULL); cc != NULL; cc = next_with_timeline(tgt, cc)) {
		daos_epoch_t cut;

		if (cc->cc_timeline.history.locked != locked || (locked && plat_now_ns() < cc->cc_timeline.locked_ns))
			continue;
		cut = find_cut(cc);
		if (cut >= oldest_cut)
			continue;
		if (oldest != NULL)
			cont_child_put(oldest);
		oldest = cc;
		oldest->cc_ref++;
		oldest_cut = cut;
	}
	if (oldest == NULL)
		return -DER_NOSPACE;
	rc = ask_service(oldest, oldest_cut);
	if (rc == 0 && locked)
		oldest->cc_timeline.locked_ns = plat_now_ns() + LOCKED_PAUSE_NS;
	cont_child_put(oldest);
	return rc == 0 ? 0 : -DER_AGAIN;
}

bool
cont_tgt_awaits_reclaim(const struct cont_tgt *tgt)
{
	const struct cont_child *cc;
	struct vos_cont_info     info;

	d_list_for_each(cc, &tgt->conts, cc_link) {
		if (cc->cc_timeline.history.kept.from[VOS_DAYS] == 0)
			continue;
		vos_cont_query(cc->cc_vos, &info);
		if (info.busy || vos_cont_awaits_reclaim(cc->cc_vos))
			return true;
	}
	return false;
}

/** Of a locked history, the service gives up only the expired moments. It also tells the administrator. */
MAY_YIELD int
cont_tgt_trim_history(struct cont_tgt *tgt)
{
	int rc = trim_oldest(tgt, false);

	return rc == -DER_NOSPACE ? trim_oldest(tgt, true) : rc;
}

/* ---- for queries ---- */

MAY_YIELD static int
count_space(struct cont_child *cc)
{
	struct cont_child_timeline *timeline = &cc->cc_timeline;
	struct vos_history_space    space = {0};
	uint64_t                    begin_ns = plat_now_ns(), took_ns;
	int                         rc;

	if (begin_ns < timeline->recount_ns)
		return timeline->recount_ns == UINT64_MAX ? -DER_INPROGRESS : 0;
	timeline->recount_ns = UINT64_MAX;
	rc = vos_cont_history_space(cc->cc_vos, now_of(cc->cc_tgt), should_stop, cc, &space);
	took_ns = plat_now_ns() - begin_ns;
	timeline->bytes = space.bytes;
	timeline->recount_ns = rc == 0 && took_ns > COUNT_NS_CHEAP ? begin_ns + COUNT_SHARE * took_ns : 0;
	return rc;
}

MAY_YIELD int
cont_tgt_history_space(struct cont_tgt *tgt, const uuid_t cont, uint64_t *ret_bytes)
{
	struct ds_cont_hdl *hdl;
	struct cont_child  *cc;
	int                 rc = ds_cont_hdl_informed(tgt->pool->spc_pool->sp_uuid, cont, &hdl);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	cc = CONTAINER_OF(hdl, struct cont_hdl, pub)->child;
	rc = count_space(cc);
	*ret_bytes = cc->cc_timeline.bytes;
	ds_cont_hdl_put(hdl);
	return rc;
}
