/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reclaiming space in the background, one ULT for each shard of a pool.
 *
 * A request that may change a container marks it dirty and wakes the ULT, which waits AGG_DELAY for
 * more, then aggregates each dirty container up to AGG_LAG before now (VOS spares what the
 * snapshots it was told show: cont_target.c), and lets VOS free what was unlinked. A container
 * touched after the lag stays dirty. When nothing is dirty the ULT sleeps without a timer: an idle
 * system doesn't wake.
 *
 * The lag is what a write may take from its epoch to its commit; a slower one gets -DER_EP_OLD and
 * is repeated with a new epoch. Passes that find nothing to merge make the delay grow, up to
 * AGG_DELAY_MULT_MAX times.
 *
 * In pools of several ranks versions stay for half a minute, and while one of the ranks is away, up to a quarter of an hour: one
 * that returns copies only what changed (src/rebuild).
 *
 * While data is being copied, versions must not disappear under the copy. A target that runs out of space therefore ends the round
 * of copying on its engine first. The rebuild then starts a new round, with a later epoch.
 *
 * A restart forgets which containers are dirty, and a rebuild marks none. That only delays reclaiming until space is needed. But a
 * corrupt block is reported until it is freed, so a shard that has one marks all containers then.
 *
 * A shard with a lost page reclaims nothing until that page is cut out. A transaction that reached it would stop the whole heap.
 *
 * A change that finds no space waits (ds_cont_reclaim()): the ULT leaves its pause, and a pass with
 * a short lag takes in all that was deleted before. While space comes back who waits tries again;
 * when that pass is over what finds none fails. So does at once what finds none when nothing has
 * changed since such a pass. Before it fails, the oldest history on the target gives way (cont_tgt_history.c).
 * A target that is still catching up reclaims only between two rounds of its copy, so there the change fails at once.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_internal.h"
#include "pool/pool_losses.h"
#include "vos/vos_lifetime.h"
#include "vos/vos_spared.h"
#include "platform/platform.h"
#include "ult/ult_wait.h"

#define AGG_DELAY_NS       (5 * NSEC_PER_SEC)
#define AGG_DELAY_MULT_MAX 6
#define AGG_LAG_NS         (10 * NSEC_PER_SEC)
#define AGG_LAG_HURRY_NS   (1 * NSEC_PER_SEC)
#define NUDGE_NS           (20 * NSEC_PER_MSEC)
#define AGG_MISSED_NS      (30 * NSEC_PER_SEC)      /**< a rank that fails is out of service within that time */
#define AGG_ABSENT_NS      (15 * 60 * NSEC_PER_SEC) /**< a rank that is away for longer compares all its data */
#define ROUND_NS_MIN       (2 * NSEC_PER_SEC)  /**< A round of copying gets this time, and twice as much after each early end. */
#define ROUND_WAIT_NS      (30 * NSEC_PER_SEC) /**< A write does not wait longer for the end of a round. It fails instead. */
#define ROUND_LOOK_NS      (100 * NSEC_PER_MSEC)
#define STALLED_NR_MAX     8 /**< A write fails after so many passes that could not reclaim what a history has given up. */
#define REVIEW_PAUSE_NS    (30 * NSEC_PER_SEC)
#define FULL_FREE_PCT      5
#define CROWDED_FREE_PCT   50
#define GC_CREDITS         256
#define GC_PAUSE_NS        (1 * NSEC_PER_MSEC)

static void
wake(struct cont_tgt *tgt)
{
	if (!ult_eventual_is_set(&tgt->wake))
		ult_eventual_set(&tgt->wake, 0);
}

static void
hurry(struct cont_tgt *tgt)
{
	if (!ult_eventual_is_set(&tgt->hurry))
		ult_eventual_set(&tgt->hurry, 0);
}

/** Until the time is over, or something is urgent: then true. */
MAY_YIELD static bool
pause_for(struct cont_tgt *tgt, uint64_t ns)
{
	int value, rc = ult_eventual_timedwait(&tgt->hurry, ns, &value);

	if (rc == 0 && !tgt->stopping)
		ult_eventual_reset(&tgt->hurry);
	return rc == 0;
}

void
cont_agg_touch(struct cont_child *cc)
{
	struct cont_tgt *tgt = cc->cc_tgt;

	cc->cc_touched = hlc_get(dss_hlc(tgt->pool->spc_pool->sp_engine));
	if (cc->cc_dirty || tgt->stopping)
		return;
	D_ASSERT(cc->cc_ref > 0);
	cc->cc_dirty = true;
	cc->cc_ref++;
	wake(tgt);
}

void
cont_agg_gc(struct cont_tgt *tgt)
{
	tgt->gc = true;
	wake(tgt);
}

void
ds_cont_review(struct ds_pool_child *child)
{
	struct cont_tgt *tgt = child->spc_cont_data;

	if (tgt == NULL || tgt->reclaim.all_touched)
		return;
	tgt->reclaim.wants_all = true;
	wake(tgt);
}

void
cont_agg_moved(struct cont_tgt *tgt)
{
	tgt->reclaim.moves++;
	tgt->reclaim.moved_ns = plat_now_ns();
	ult_cond_broadcast(&tgt->reclaim.moved);
}

/** Work goes on: now and then who waits may look whether it was enough. */
static void
nudge(struct cont_tgt *tgt)
{
	if (tgt->reclaim.waiters > 0 && plat_now_ns() - tgt->reclaim.moved_ns >= NUDGE_NS)
		cont_agg_moved(tgt);
}

static bool
is_copying(const struct cont_tgt *tgt)
{
	return tgt->pool->spc_pool->sp_filling && !ds_pool_round_has_ended(tgt->pool->spc_pool);
}

static bool
has_all(const struct cont_tgt *tgt)
{
	return (tgt->pool->spc_pool->sp_tgt_status[tgt->pool->spc_tgt_idx] & PO_ST_HAS_ALL) != 0;
}

/** Asked between two slices of work. */
static bool
should_stop(void *arg)
{
	struct cont_child *cc = arg;

	nudge(cc->cc_tgt);
	return cc->cc_tgt->stopping || cc->cc_ending || is_copying(cc->cc_tgt) || cc->cc_tgt->pool->spc_damaged;
}

void
cont_agg_forget(struct cont_child *cc)
{
	if (!cc->cc_dirty)
		return;
	D_ASSERT(cc->cc_ref > 0);
	cc->cc_dirty = false;
	cont_child_put(cc);
}

MAY_YIELD static void
collect(struct cont_tgt *tgt)
{
	int left = 1;

	tgt->gc = false;
	while (left > 0 && !tgt->stopping && !tgt->pool->spc_damaged) {
		left = vos_gc(tgt->pool->spc_vos, GC_CREDITS);
		nudge(tgt);
		if (tgt->reclaim.waiters > 0)
			ult_yield();
		else if (left > 0)
			(void)pause_for(tgt, GC_PAUSE_NS);
	}
	if (left < 0)
		D_ERROR("pool " DF_UUID " target %u: freed space cannot be collected: " DF_RC,
			DP_UUID(tgt->pool->spc_pool->sp_uuid), tgt->pool->spc_tgt_idx, DP_RC(left));
}

/**
 * A list says nothing of the epochs after its version: a target that is cut off misses new snapshots, and still has their data.
 * Aggregation goes on without the record, because a full target needs it most.
 */
MAY_YIELD static int
record_and_aggregate(struct cont_child *cc, daos_epoch_t epoch)
{
	uint64_t version;
	int      rc;

	ult_mutex_lock(&cc->cc_tgt->spared_lock);
	do {
		version = cc->cc_snaps_version;
		rc = vos_spared_store(cc->cc_vos, MIN_OF(epoch, version));
	} while (rc == 0 && version != cc->cc_snaps_version);
	ult_mutex_unlock(&cc->cc_tgt->spared_lock);
	return vos_aggregate(cc->cc_vos, epoch, should_stop, cc);
}

/** Aggregation queues what it unlinks. When the heap has no space for a longer queue, the queue is emptied first. */
MAY_YIELD static int
aggregate_and_collect(struct cont_tgt *tgt, struct cont_child *cc, daos_epoch_t epoch)
{
	int rc;

	/* A copy identifies bytes by their epochs, so the target that receives it merges no extents. */
	vos_cont_keep_epochs(cc->cc_vos, has_all(tgt) ? pool_losses_hide_before(tgt->pool->spc_pool->sp_losses) : DAOS_EPOCH_MAX);
	rc = record_and_aggregate(cc, epoch);
	while (rc == -DER_NOSPACE && vos_gc(tgt->pool->spc_vos, 0) > 0) {
		collect(tgt);
		if (vos_gc(tgt->pool->spc_vos, 0) != 0 || should_stop(cc))
			break;
		rc = record_and_aggregate(cc, epoch);
	}
	return rc;
}

/** One container. Returns whether something was merged. */
MAY_YIELD static bool
pass_one(struct cont_tgt *tgt, struct cont_child *cc, daos_epoch_t epoch)
{
	struct vos_cont_info before, after;
	bool                 merged;
	int                  rc;

	if (cc->cc_ending || !cont_child_is_informed(cc)) { /* being destroyed, or snapshots may be missing */
		cont_agg_forget(cc);
		return false;
	}
	vos_cont_query(cc->cc_vos, &before);
	rc = epoch < before.hae || tgt->pool->spc_damaged ? 0 : aggregate_and_collect(tgt, cc, epoch);
	vos_cont_query(cc->cc_vos, &after);
	merged = before.used_bytes != after.used_bytes || before.obj_nr != after.obj_nr;
	if (rc != 0 && rc != -DER_CANCELED && rc != -DER_BUSY)
		D_ERROR("pool " DF_UUID " container " DF_UUID " target %u: space cannot be reclaimed: " DF_RC,
			DP_UUID(tgt->pool->spc_pool->sp_uuid), DP_UUID(cc->cc_uuid), tgt->pool->spc_tgt_idx, DP_RC(rc));
	tgt->reclaim.met_discard |= rc == -DER_BUSY;
	if ((cc->cc_touched < epoch && !is_copying(tgt) && rc != -DER_BUSY) || cc->cc_ending || tgt->stopping) {
		if (after.hae < cc->cc_touched) /* A prepared write or an error has held the pass back. */
			tgt->reclaim.all_touched = false;
		cont_agg_forget(cc);
	}
	return merged;
}

/** The first dirty container in the list that @epoch's pass has not seen; the list may change between two. */
static struct cont_child *
next_dirty(struct cont_tgt *tgt, const struct cont_child *after)
{
	struct cont_child *cc;
	bool               seen = after == NULL;

	d_list_for_each(cc, &tgt->conts, cc_link) {
		if (seen && cc->cc_dirty)
			return cc;
		seen |= cc == after;
	}
	return NULL;
}

static uint64_t
now_less(struct cont_tgt *tgt, uint64_t ns)
{
	return hlc_get(dss_hlc(tgt->pool->spc_pool->sp_engine)) - hlc_span_from_ns(ns);
}

/** A target that is out of service, or may have failed and is not missed yet, finds what it needs to catch up. */
static daos_epoch_t
spare_absent(struct cont_tgt *tgt, daos_epoch_t epoch)
{
	uint64_t now = now_less(tgt, 0), apart = tgt->pool->spc_pool->sp_apart_clock;

	if (!tgt->pool->spc_pool->sp_shared)
		return epoch;
	if (apart == 0 || now - apart > hlc_span_from_ns(AGG_ABSENT_NS))
		apart = now;
	return MIN_OF(epoch, apart - hlc_span_from_ns(AGG_MISSED_NS));
}

/**
 * A target that is catching up stays below the first write that it may lack. It then removes only what it could have removed before
 * it left. So it keeps the state with which it left, in case the group has to continue with that. 0: it reclaims nothing.
 */
static daos_epoch_t
epoch_limit(const struct cont_tgt *tgt)
{
	const struct ds_pool_dtx_ops *dtx = ds_pool_dtx_ops(tgt->pool->spc_pool->sp_engine);

	if (has_all(tgt))
		return DAOS_EPOCH_MAX;
	return dtx == NULL || tgt->pool->spc_dtx == NULL ? 0 : dtx->child_whole_through(tgt->pool);
}

/** All dirty ones. A reference keeps the one that the walk stands on in the list. */
MAY_YIELD static bool
pass(struct cont_tgt *tgt, daos_epoch_t epoch)
{
	struct cont_child *cc = next_dirty(tgt, NULL), *next;
	bool               merged = false;

	epoch = MIN_OF(epoch, epoch_limit(tgt));
	if (epoch == 0)
		return false;
	while (cc != NULL) {
		cc->cc_ref++;
		if (!tgt->stopping && !is_copying(tgt))
			merged |= pass_one(tgt, cc, epoch);
		next = tgt->stopping ? NULL : next_dirty(tgt, cc);
		cont_child_put(cc);
		cc = next;
	}
	tgt->gc |= vos_gc(tgt->pool->spc_vos, 0) > 0; /* unlinked keys are in the queue, too, and do not count as merged */
	return merged;
}

/** Who waits for space? Then it is time for that alone. */
static bool
is_wanted(const struct cont_tgt *tgt)
{
	return tgt->reclaim.wanted > tgt->reclaim.covered && !tgt->stopping;
}

/** Ends the present round of copying on this engine, once the round has had its time. */
MAY_YIELD static void
round_end(struct cont_tgt *tgt)
{
	struct cont_reclaim *r = &tgt->reclaim;
	struct ds_pool      *pool = tgt->pool->spc_pool;
	uint64_t             now_ns = plat_now_ns();

	if (r->rounds_of != pool->sp_copy_nr) /* This is another rebuild. */
		r->round_ns = 0;
	r->rounds_of = pool->sp_copy_nr;
	if (!is_copying(tgt) || next_dirty(tgt, NULL) == NULL || !has_all(tgt))
		return;
	if (r->round_ended_ns + r->round_ns > now_ns + ROUND_WAIT_NS)
		return;
	/* The driver's permission comes with its first request. A driver of release 3480b63 gives none. */
	while (is_copying(tgt) && !tgt->stopping &&
	       (plat_now_ns() < r->round_ended_ns + r->round_ns ||
		(pool->sp_round_may_end != pool->sp_map_version && plat_now_ns() < now_ns + ROUND_NS_MIN)))
		(void)pause_for(tgt, ROUND_LOOK_NS);
	if (pool->sp_round_may_end != pool->sp_map_version)
		return;
	pool->sp_round_ended = pool->sp_round_may_end;
	r->round_ns = MAX_OF(2 * r->round_ns, ROUND_NS_MIN);
	r->round_ended_ns = plat_now_ns();
}

/**
 * Bring back all that was deleted before the changes that wait, as soon as it is old enough. A rebuild can disturb the pass: it
 * begins its next round, or discards the data that has moved. Such a pass proves no lack of space, so the changes wait for another.
 */
MAY_YIELD static void
reclaim(struct cont_tgt *tgt)
{
	uint64_t epoch, wanted = tgt->reclaim.wanted;
	bool     was_copying, was_disturbed;

	if (tgt->gc)
		collect(tgt);
	(void)cont_tgt_touch_all(tgt, NULL);
	while ((epoch = now_less(tgt, AGG_LAG_HURRY_NS)) < wanted && !tgt->stopping)
		(void)pause_for(tgt, hlc_span_to_ns(wanted - epoch) + 1);
	round_end(tgt);
	was_copying = is_copying(tgt);
	tgt->reclaim.met_discard = false;
	tgt->pool->spc_pool->sp_reclaiming++;
	(void)pass(tgt, epoch);
	tgt->pool->spc_pool->sp_reclaiming--;
	was_disturbed = tgt->reclaim.met_discard || (!was_copying && is_copying(tgt));
	collect(tgt);
	D_ASSERT(epoch >= tgt->reclaim.covered);
	if (!was_disturbed)
		tgt->reclaim.covered = epoch;
	cont_agg_moved(tgt);
	if (was_disturbed)
		ult_sleep_ns(NUDGE_NS);
}

/**
 * The walk gives way to writes that wait for space, and to garbage collection while the service is silent.
 * A request that arrives during the walk needs another one, because the target may have returned meanwhile.
 */
MAY_YIELD static void
review(struct cont_tgt *tgt)
{
	tgt->reclaim.wants_all = false;
	if (cont_tgt_touch_all(tgt, is_wanted))
		return;
	tgt->reclaim.wants_all = true;
	tgt->reclaim.review_from_ns = plat_now_ns() + REVIEW_PAUSE_NS;
}

/** Only a history and an unfinished review need a timer. */
MAY_YIELD static void
work_await(struct cont_tgt *tgt)
{
	uint64_t ns = MIN_OF(cont_tgt_expiry_ns(tgt), tgt->reclaim.wants_all ? REVIEW_PAUSE_NS : UINT64_MAX);
	int      value;

	if (ns == UINT64_MAX)
		(void)ult_eventual_wait(&tgt->wake);
	else if (ult_eventual_timedwait(&tgt->wake, ns + NUDGE_NS, &value) != 0)
		return;
	if (!tgt->stopping)
		ult_eventual_reset(&tgt->wake);
}

MAY_YIELD static void
agg_ult(void *arg)
{
	struct cont_tgt *tgt = arg;
	unsigned         delay_mult = 1;

	D_ASSERT_TGT_XS();
	collect(tgt); /* what was left when the engine ended */
	while (!tgt->stopping) {
		if (next_dirty(tgt, NULL) == NULL && !is_wanted(tgt)) {
			work_await(tgt);
			delay_mult = 1;
		}
		if (is_wanted(tgt)) {
			reclaim(tgt);
			continue;
		}
		if (tgt->reclaim.wants_all && plat_now_ns() >= tgt->reclaim.review_from_ns)
			review(tgt);
		cont_tgt_expire_history(tgt);
		if (tgt->gc)
			collect(tgt);
		if (next_dirty(tgt, NULL) == NULL || is_wanted(tgt) ||
		    pause_for(tgt, delay_mult * tgt->delay_ns))
			continue;
		if (tgt->pool->spc_pool->sp_reclaim == DAOS_RECLAIM_DISABLED)
			continue;
		if (pass(tgt, spare_absent(tgt, now_less(tgt, tgt->lag_ns))))
			delay_mult = 1;
		else if (delay_mult < AGG_DELAY_MULT_MAX)
			delay_mult++;
		if (tgt->gc)
			collect(tgt);
	}
}

MAY_YIELD int
cont_agg_start(struct cont_tgt *tgt)
{
	tgt->delay_ns = AGG_DELAY_NS;
	tgt->lag_ns = AGG_LAG_NS;
	ult_eventual_init(&tgt->wake);
	ult_eventual_init(&tgt->hurry);
	ult_mutex_init(&tgt->spared_lock);
	ult_mutex_init(&tgt->reclaim.lock);
	ult_mutex_init(&tgt->reclaim.trim_lock);
	ult_cond_init(&tgt->reclaim.moved);
	tgt->reclaim.changed = 1; /* who knows what was left when the engine ended */
	return ult_create(NULL, ULT_POOL_GENERIC, agg_ult, tgt, 0, &tgt->agg);
}

MAY_YIELD void
cont_agg_stop(struct cont_tgt *tgt)
{
	struct cont_child *cc;

	D_ASSERT(tgt->agg != NULL);
	tgt->stopping = true;
	hurry(tgt);
	cont_agg_moved(tgt);
	wake(tgt);
	ult_join(tgt->agg);
	while ((cc = next_dirty(tgt, NULL)) != NULL)
		cont_agg_forget(cc);
}

/* ---- for changes that find no space ---- */

void
ds_cont_changed(struct ds_cont_hdl *hdl, uint64_t epoch)
{
	struct cont_tgt   *tgt = hdl->sch_pool->spc_cont_data;
	struct cont_child *cc = CONTAINER_OF(hdl, struct cont_hdl, pub)->child;

	tgt->reclaim.changed = MAX_OF(tgt->reclaim.changed, epoch);
	/* A user's handle has marked it, but a pass may have ended while the request waited. */
	if (cc->cc_dirty)
		cc->cc_touched = MAX_OF(cc->cc_touched, epoch);
	else if (cc->cc_snaps_version == 0) /* Nothing may be reclaimed before the snapshots are known. */
		tgt->reclaim.all_touched = false;
	else if (!cc->cc_ending)
		cont_agg_touch(cc);
}

void
ds_cont_copied(struct ds_pool_child *child)
{
	struct cont_tgt *tgt = child->spc_cont_data;

	tgt->reclaim.all_touched = false;
	tgt->reclaim.changed = MAX_OF(tgt->reclaim.changed, now_less(tgt, 0));
}

bool
ds_cont_is_ending(const struct ds_cont_hdl *hdl)
{
	return CONTAINER_OF(hdl, struct cont_hdl, pub)->child->cc_ending;
}

/** Is there anything to wait for? */
static int
check_hope(const struct cont_tgt *tgt, const struct cont_child *cc, uint64_t since)
{
	const struct cont_reclaim *r = &tgt->reclaim;

	if (tgt->stopping)
		return -DER_SHUTDOWN;
	if (cc->cc_ending)
		return -DER_NO_HDL;
	if (r->covered >= since || (r->changed <= r->covered && !tgt->gc))
		return -DER_NOSPACE;
	return tgt->pool->spc_pool->sp_reclaim == DAOS_RECLAIM_DISABLED && !tgt->gc ? -DER_NOSPACE
										    : 0;
}

MAY_YIELD static void
move_await(struct cont_tgt *tgt, uint64_t since)
{
	struct cont_reclaim *r = &tgt->reclaim;
	uint64_t             moves = r->moves;

	r->wanted = MAX_OF(r->wanted, since);
	r->waiters++;
	hurry(tgt);
	wake(tgt);
	ult_mutex_lock(&r->lock);
	while (r->moves == moves)
		ult_cond_wait_patiently(&r->moved, &r->lock);
	ult_mutex_unlock(&r->lock);
	D_ASSERT(r->waiters > 0);
	r->waiters--;
}

/**
 * Gives up the oldest history, unless that has happened after *@since, or space of a history is about to come back anyway.
 * Returns 0 if the caller should wait for a pass up to the new *@since.
 */
MAY_YIELD static int
history_trim(struct cont_tgt *tgt, uint64_t *since)
{
	struct cont_reclaim *r = &tgt->reclaim;
	int                  rc = 0;

	if (tgt->pool->spc_pool->sp_reclaim == DAOS_RECLAIM_DISABLED || tgt->pool->spc_damaged)
		return -DER_NOSPACE;
	ult_mutex_lock_patiently(&r->trim_lock);
	if (*since <= r->refused) { /* All that have waited for those passes fail together, and not one after each eight. */
		rc = -DER_NOSPACE;
	} else if (r->trimmed <= *since) {
		r->stalled_nr = cont_tgt_awaits_reclaim(tgt) ? r->stalled_nr + 1 : 0;
		if (r->stalled_nr == 0)
			rc = cont_tgt_trim_history(tgt);
		else if (r->stalled_nr % STALLED_NR_MAX == 0)
			rc = -DER_NOSPACE;
		if (r->stalled_nr != 0 && rc != 0)
			r->refused = r->trimmed;
		if (rc == 0)
			r->changed = r->trimmed = now_less(tgt, 0);
	}
	*since = MAX_OF(*since, r->trimmed);
	ult_mutex_unlock(&r->trim_lock);
	return tgt->stopping ? -DER_SHUTDOWN : rc;
}

MAY_YIELD int
ds_cont_reclaim_history(struct ds_cont_hdl *hdl, uint64_t *since)
{
	struct cont_tgt *tgt = hdl->sch_pool->spc_cont_data;
	/* A write that waited on a returning target would gain nothing, and would hold up the copy that frees space there. */
	int rc = has_all(tgt) ? history_trim(tgt, since) : -DER_NOSPACE;

	if (rc == 0 && tgt->reclaim.covered < *since)
		move_await(tgt, *since);
	return rc;
}

MAY_YIELD static void
pass_await(struct cont_tgt *tgt, uint64_t since)
{
	struct ds_pool *pool = tgt->pool->spc_pool;

	while (!tgt->stopping && !ds_pool_is_stopping(pool) && tgt->reclaim.covered < since &&
	       pool->sp_reclaim != DAOS_RECLAIM_DISABLED)
		move_await(tgt, since);
}

static bool
has_less_free(struct cont_tgt *tgt, uint32_t pct)
{
	struct vos_pool_info info;

	vos_pool_query(tgt->pool->spc_vos, &info);
	return info.scm_free < info.scm_total / 100 * pct || info.nvme_free < info.nvme_total / 100 * pct;
}

MAY_YIELD void
ds_cont_reclaim_all(struct ds_pool_child *child)
{
	struct cont_tgt *tgt = child->spc_cont_data;
	uint64_t         since;

	if (tgt == NULL)
		return;
	since = now_less(tgt, 0);
	pass_await(tgt, since);
	if (tgt->reclaim.covered >= since && has_less_free(tgt, FULL_FREE_PCT) && history_trim(tgt, &since) == 0)
		pass_await(tgt, since);
}

MAY_YIELD void
ds_cont_reclaim_if_crowded(struct ds_pool_child *child)
{
	struct cont_tgt *tgt = child->spc_cont_data;

	if (tgt != NULL && has_less_free(tgt, CROWDED_FREE_PCT))
		pass_await(tgt, now_less(tgt, 0));
}

MAY_YIELD int
ds_cont_reclaim(struct ds_cont_hdl *pub, uint64_t *since)
{
	struct cont_child *cc = CONTAINER_OF(pub, struct cont_hdl, pub)->child;
	struct cont_tgt   *tgt = cc->cc_tgt;
	int                rc;

	D_ASSERT_TGT_XS();
	if (*since == 0)
		*since = now_less(tgt, 0);
	rc = check_hope(tgt, cc, *since);
	if (rc == 0)
		move_await(tgt, *since);
	return rc;
}
