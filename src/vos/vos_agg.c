/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Aggregation up to epoch E of a container: whatever only readers before E could see goes.
 *
 *   - Readers are the snapshots, the moments of the history and all from E on (vos_readers.h); "low" is the oldest.
 *   - An object or key under whose newest punch <= low nothing newer lies is unlinked as a whole
 * and queued for vos_gc(), if no later punch has to be kept.
 *   - In an akey that stays, values and pieces no reader sees are freed.
 *   - A punch <= low has done its work once all below is clean, and is dropped.
 *   - An empty object or key goes with its punches <= E. No reader sees anything in it, so no two readers differ there.
 *     Only the key whose punch is its object's newest change stays, for lists of changes.
 *   - Of the punches between two readers, only the newest stays.
 *   - What did not change since the last aggregation is skipped. If it is known where changes have left something (vos_untidy.c),
 *     all else is.
 *
 * One walk over the trees with a budget: when it is used up, the transaction is committed, others
 * run, and the walk goes on by key. So it keeps no pointer across a tick. Before it starts, the
 * container's floor is raised to E: a write at or before it would find its punches and successors
 * gone. The floor is durable, since a walk may end half way.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "vos/vos_change_index.h"
#include "vos/vos_dtx_index.h"
#include "vos/vos_lost_int.h"

#define SLICE_CREDITS 128u
#define ITEM_CREDITS  1u

struct agg {
	struct vos_cont *cont;
	struct vos_pool *pool;
	daos_epoch_t	 epoch;
	daos_epoch_t	 since; /**< the last time up to here */
	daos_epoch_t	 low;	/**< the oldest reader: a snapshot, or E */
	struct vos_readers readers;
	daos_epoch_t       revisit_from; /**< taken over from the container */
	bool (*stop)(void *arg);
	void	       *stop_arg;
	uint32_t	credits;
	bool		stopped;
	daos_unit_oid_t oid;
	struct vos_key_pos dkey;
	struct vos_key_pos akey;
	struct vos_untidy  untidy;
	bool               walks; /**< all objects, not the spots alone */
	uint32_t           spot;  /**< that it has come to */

	bool     purges; /**< The walk is a part of a purge, so it must skip nothing. */
	uint32_t purge_version;
	bool     has_spared; /**< keys of a lost range */
};

/** Punches and holes in a lost range stay, because they hide versions that another replica may supply. */
static bool
spares(struct agg *agg, const struct vos_key_probe *dkey)
{
	bool is_lost = vos_has_lost(agg->pool) && vos_lost_touches(agg->cont, agg->oid, dkey);

	agg->has_spared |= is_lost;
	return is_lost;
}

static bool
spot_is_due(const struct agg *agg, uint32_t idx)
{
	return agg->untidy.spots[idx].last != 0 && agg->untidy.spots[idx].first <= agg->epoch;
}

static bool
spot_is_whole(const struct agg *agg, uint32_t idx)
{
	return agg->untidy.spots[idx].ord == VOS_UNTIDY_WHOLE;
}

/** The first dkey of a spot. */
static struct vos_key_ent_df *
spot_first(const struct agg *agg, struct vos_obj_df *obj, uint64_t ord)
{
	struct vos_btree tree = vos_key_tree(agg->pool, &obj->dkeys);

	return vos_btree_probe(&tree, VOS_BTREE_GE, &(struct vos_key_probe){.ord = ord, .edge = -1}, NULL);
}

static void
slice_look(void *arg)
{
	struct agg      *agg = arg;
	struct vos_ahead a = {agg->pool, 2 * SLICE_CREDITS, MAX_OF(agg->since, (daos_epoch_t)1)};

	if (agg->walks || (agg->spot < agg->untidy.cap && spot_is_whole(agg, agg->spot))) {
		vos_ahead_cont(&a, agg->cont->df, &agg->oid, &agg->dkey, &agg->akey);
		return;
	}
	for (uint32_t i = agg->spot, nr = 0; i < agg->untidy.cap && nr < SLICE_CREDITS / 2 && a.credits > 0; i++) {
		const struct vos_spot *spot = &agg->untidy.spots[i];
		struct vos_obj_df     *obj = spot_is_due(agg, i) ? vos_obj_find(agg->pool, agg->cont->df, &spot->oid) : NULL;
		struct vos_key_ent_df *ent = obj == NULL || spot_is_whole(agg, i) ? NULL : spot_first(agg, obj, spot->ord);

		nr += spot_is_due(agg, i);
		if (ent != NULL)
			vos_ahead_key(&a, vos_key_of(agg->pool, ent));
	}
}

/** Spend credits; when they are used up, commit and let others run. After it, look up again.
 *  @skip: NULL, or a slice that takes the walk past what needs nothing, if somebody has time for that. */
MAY_YIELD static int
agg_tick_skip(struct agg *agg, bool (*skip)(void *agg))
{
	int rc;

	if (agg->credits > ITEM_CREDITS) {
		agg->credits -= ITEM_CREDITS;
		return 0;
	}
	rc = vos_tx_end(agg->pool, agg->cont->df, 0);
	if (rc != 0 || skip == NULL || !vos_lend(agg->pool, skip, agg))
		ult_yield();
	if (rc == 0 && agg->stop != NULL && agg->stop(agg->stop_arg))
		agg->stopped = true;
	if (rc == 0 && !agg->stopped)
		rc = vos_warm(agg->pool, slice_look, agg);
	agg->credits = SLICE_CREDITS;
	vos_tx_begin(agg->pool);
	return rc;
}

MAY_YIELD static int
agg_tick(struct agg *agg)
{
	return agg_tick_skip(agg, NULL);
}

/** Below the container's floor nothing is written any more. */
static void
agg_check(const struct agg *agg)
{
	D_ASSERT(agg->low <= agg->epoch && agg->since <= agg->epoch);
	D_ASSERT(agg->cont->aggregating && agg->cont->df->floor >= agg->epoch);
}

/** The records on the way to where the walk stands; those not there are NULL. */
struct agg_path {
	const struct agg  *agg;
	struct vos_obj_df *obj;
	struct vos_key_df *dkey;
	struct vos_key_df *akey;
	struct vos_ver	   punch; /**< the newest the oldest reader knows, of all of them */
};

static struct vos_ver
punch_below(const struct agg *agg, const struct vos_inc_df *inc, daos_epoch_t epoch, struct vos_ver above)
{
	if (inc->punch_nr == 0)
		return above;
	return vos_ver_max(above, vos_inc_punch_shown(agg->pool->umem, inc, &agg->readers.abandoned, DAOS_EPOCH_MAX, epoch));
}

/** The newest punch of all records on a struct agg_path up to @epoch. Abandoned punches do not count. */
static struct vos_ver
path_punch(const void *path, daos_epoch_t epoch)
{
	const struct agg_path *p = path;
	struct vos_ver         punch = VOS_VER_NONE;

	if (p->obj != NULL)
		punch = punch_below(p->agg, &p->obj->inc, epoch, punch);
	if (p->dkey != NULL)
		punch = punch_below(p->agg, &p->dkey->inc, epoch, punch);
	if (p->akey != NULL)
		punch = punch_below(p->agg, &p->akey->inc, epoch, punch);
	return punch;
}

static struct agg_path
agg_find(struct agg *agg, bool dkey, bool akey)
{
	struct agg_path p = {.agg = agg, .obj = vos_obj_find(agg->pool, agg->cont->df, &agg->oid)};

	if (p.obj != NULL && dkey)
		p.dkey = vos_key_find(agg->pool, &p.obj->dkeys, &agg->dkey.probe);
	if (p.dkey != NULL && akey)
		p.akey = vos_key_find(agg->pool, &p.dkey->akeys, &agg->akey.probe);
	p.punch = path_punch(&p, agg->low);
	return p;
}

/** Did something on the path get punched since the last time? Then what lies below is affected,
 * too. So it is by an older punch that is about to be dropped: that was copied here since (VOS_UPDATE_COPY). */
static bool
path_is_new(struct agg *agg, const struct agg_path *p)
{
	return agg->since == 0 || path_punch(p, agg->epoch).epoch > agg->since || p->punch.epoch != 0;
}

/** Did nothing change since the last time? */
static bool
inc_is_old(struct agg *agg, const struct vos_inc_df *inc)
{
	return agg->since > 0 && vos_inc_newest(inc) <= agg->since &&
	       vos_inc_punch_last(agg->pool->umem, inc).epoch <= agg->since;
}

/** Is all below hidden from all readers, and no later punch to be kept? @punch: newest up to the
 * oldest reader. */
static bool
inc_is_dead(struct agg *agg, const struct vos_inc_df *inc, struct vos_ver punch)
{
	return !vos_ver_after(vos_inc_change(inc), punch) &&
	       vos_inc_punch_last(agg->pool->umem, inc).epoch <= agg->low;
}

/** For an empty record. A punch after E can still hide a write that arrives late. */
static bool
punches_are_spent(const struct agg *agg, const struct vos_inc_df *inc)
{
	return vos_inc_punch_last(agg->pool->umem, inc).epoch <= agg->epoch;
}

/** Backups learn the new time of a directory from its listed changes, even if a name has only come and gone. */
static bool
key_is_spent(const struct agg *agg, const struct vos_obj_df *obj, const struct vos_key_df *key)
{
	struct vos_ver newest = vos_ver_max(vos_inc_change(&obj->inc), vos_inc_punch_last(agg->pool->umem, &obj->inc));
	struct vos_ver punch = vos_inc_punch_last(agg->pool->umem, &key->inc);

	if (key->inc.punch_nr == 0)
		return true;
	if (punch.seq == VOS_SEQ_FIRST && punch.epoch == newest.epoch) /* A copy has lost the order within that epoch. */
		return false;
	return punches_are_spent(agg, &key->inc) && vos_ver_after(newest, punch);
}

static int
key_remove(struct agg *agg, struct vos_btree_df *df, struct vos_key_df *key, bool empty)
{
	int rc;

	rc = vos_key_unlink(agg->pool, df, key);
	if (rc != 0)
		return rc;
	if (empty)
		return vos_key_free(agg->pool, key);
	return vos_gc_add(agg->pool, VOS_GC_KEY, key, agg->cont->df);
}

struct akey_pos {
	bool		   started;
	struct vos_evt_pos evt;
	struct vos_sv_pos  sv;
};

/** One slice of values; *ret_done when none is left to look at. */
static int
akey_slice(struct agg *agg, const struct agg_path *p, struct akey_pos *pos, bool *ret_done)
{
	struct vos_readers readers = agg->readers;
	struct vos_evt     evt = vos_akey_evt(agg->pool, p->akey);
	int                rc = 0;

	readers.by_epoch = uoid_has_cells(agg->oid.id_shard);
	readers.by_epoch_before = agg->cont->keeps_before;
	readers.punch_at = path_punch;
	readers.punch_arg = p;
	pos->started = true;
	*ret_done = true;
	if (p->akey->type == VOS_AKEY_SINGLE) {
		rc = vos_sv_reclaim(agg->pool, p->akey, &readers, &pos->sv, &agg->credits);
		*ret_done = pos->sv.phase == VOS_SV_DONE;
	} else if (p->akey->type == VOS_AKEY_ARRAY) {
		rc = vos_evt_reclaim(&evt, &readers, &pos->evt, &agg->credits);
		*ret_done = pos->evt.phase == VOS_EVT_DONE;
	}
	return rc;
}

MAY_YIELD static int
agg_akey(struct agg *agg)
{
	struct akey_pos pos = {0};
	bool		done = false;
	struct agg_path p;
	int		rc = 0;

	while (rc == 0 && !done && !agg->stopped) {
		p = agg_find(agg, true, true);
		if (p.akey == NULL)
			return 0;
		if (!pos.started && inc_is_dead(agg, &p.akey->inc, p.punch))
			return key_remove(agg, &p.dkey->akeys, p.akey, false);
		rc = akey_slice(agg, &p, &pos, &done);
		if (rc == 0 && !done)
			rc = agg_tick(agg);
	}
	if (rc != 0 || agg->stopped)
		return rc;
	p = agg_find(agg, true, true);
	if (p.akey == NULL)
		return 0;
	rc = vos_inc_thin(agg->pool->umem, &p.akey->inc, &agg->readers);
	if (rc == 0 && vos_akey_is_empty(p.akey) && key_is_spent(agg, p.obj, p.akey))
		rc = key_remove(agg, &p.dkey->akeys, p.akey, true);
	return rc;
}

MAY_YIELD static int
agg_dkey(struct agg *agg)
{
	struct agg_path	   p = agg_find(agg, true, false);
	struct vos_key_df *akey;
	int		   rc = 0;

	if (spares(agg, &agg->dkey.probe))
		return 0;
	if (p.dkey != NULL && inc_is_dead(agg, &p.dkey->inc, p.punch))
		return key_remove(agg, &p.obj->dkeys, p.dkey, false);
	for (agg->akey.set = false; rc == 0 && !agg->stopped;) {
		p = agg_find(agg, true, false);
		if (p.dkey == NULL)
			return 0;
		rc = vos_key_pos_next(agg->pool, &p.dkey->akeys, &agg->akey, &akey);
		if (rc != 0 || akey == NULL)
			break;
		if (!inc_is_old(agg, &akey->inc) || path_is_new(agg, &p))
			rc = agg_akey(agg);
		if (rc == 0)
			rc = agg_tick(agg);
	}
	if (rc != 0 || agg->stopped)
		return rc;
	p = agg_find(agg, true, false);
	if (p.dkey == NULL)
		return 0;
	rc = vos_inc_thin(agg->pool->umem, &p.dkey->inc, &agg->readers);
	if (rc == 0 && p.dkey->akeys.nr == 0 && key_is_spent(agg, p.obj, p.dkey))
		rc = key_remove(agg, &p.obj->dkeys, p.dkey, true);
	return rc;
}

static bool
obj_is_spent(struct agg *agg, const struct vos_obj_df *obj)
{
	return obj->dkeys.nr == 0 && punches_are_spent(agg, &obj->inc) && !spares(agg, NULL);
}

static int
obj_remove(struct agg *agg, struct vos_obj_df *obj, bool empty)
{
	int rc;

	rc = vos_obj_unlink(agg->pool, agg->cont->df, obj);
	if (rc != 0)
		return rc;
	if (empty)
		return vos_obj_free(agg->pool, obj);
	return vos_gc_add(agg->pool, VOS_GC_OBJ, obj, agg->cont->df);
}

/** Most of a walk is over dkeys that have not changed. */
static bool
dkeys_skip(void *arg)
{
	struct agg              *agg = arg;
	struct agg_path          p = agg_find(agg, false, false);
	const struct vos_key_df *last = NULL;
	struct vos_key_ent_df   *ent;
	struct vos_btree         tree;
	struct vos_btree_cur     cur;
	uint32_t                 nr = 0;

	if (p.obj == NULL || path_is_new(agg, &p))
		return false;
	tree = vos_key_tree(agg->pool, &p.obj->dkeys);
	for (ent = vos_btree_probe(&tree, VOS_BTREE_GT, &agg->dkey.probe, &cur);
	     ent != NULL && nr < SLICE_CREDITS && inc_is_old(agg, &vos_key_of(agg->pool, ent)->inc); nr++) {
		last = vos_key_of(agg->pool, ent);
		ent = vos_btree_next(&tree, &cur);
	}
	return last != NULL && vos_key_pos_set(&agg->dkey, last) == 0 && nr == SLICE_CREDITS;
}

/** An object whose last write is abandoned has the time of the rollback (vos_snap_change.c). That must outlast the rollback. */
static int
obj_keep_time(struct agg *agg, struct vos_obj_df *obj)
{
	daos_epoch_t change = obj->inc.change_epoch, reader;

	if (!agg->purges || !vos_readers_abandon(&agg->readers, change))
		return 0;
	reader = vos_rollbacks_next(&agg->readers.abandoned, change)->at + 1;
	change = vos_rollbacks_last_change(&agg->cont->timeline.rollbacks, reader, change);
	return vos_inc_touch(agg->pool->umem, &obj->inc, (struct vos_ver){.epoch = change});
}

MAY_YIELD static int
agg_obj(struct agg *agg)
{
	struct agg_path	   p = agg_find(agg, false, false);
	struct vos_key_df *dkey;
	int		   rc = 0;

	if (p.obj != NULL && inc_is_dead(agg, &p.obj->inc, p.punch) && !spares(agg, NULL))
		return obj_remove(agg, p.obj, false);
	for (agg->dkey.set = false; rc == 0 && !agg->stopped;) {
		p = agg_find(agg, false, false);
		if (p.obj == NULL)
			return 0;
		rc = vos_key_pos_next(agg->pool, &p.obj->dkeys, &agg->dkey, &dkey);
		if (rc != 0 || dkey == NULL)
			break;
		if (!inc_is_old(agg, &dkey->inc) || path_is_new(agg, &p))
			rc = agg_dkey(agg);
		if (rc == 0)
			rc = agg_tick_skip(agg, dkeys_skip);
	}
	if (rc != 0 || agg->stopped)
		return rc;
	p = agg_find(agg, false, false);
	if (p.obj == NULL || spares(agg, NULL))
		return 0;
	rc = vos_inc_thin(agg->pool->umem, &p.obj->inc, &agg->readers);
	if (rc == 0 && obj_is_spent(agg, p.obj))
		rc = obj_remove(agg, p.obj, true);
	else if (rc == 0)
		rc = obj_keep_time(agg, p.obj);
	return rc;
}

MAY_YIELD static int
agg_objs(struct agg *agg)
{
	struct vos_btree       tree = vos_obj_tree(agg->pool, agg->cont->df);
	enum vos_btree_op      op = VOS_BTREE_FIRST;
	struct vos_obj_ent_df *ent;
	int		       rc = 0;

	agg_check(agg);
	while (rc == 0 && !agg->stopped) {
		ent = vos_btree_probe(&tree, op, &agg->oid, NULL);
		if (ent == NULL)
			break;
		agg->oid = ent->oid;
		op = VOS_BTREE_GT;
		if (!inc_is_old(agg,
				&((struct vos_obj_df *)umem_ptr(agg->pool->umem, ent->obj))->inc))
			rc = agg_obj(agg);
		if (rc == 0)
			rc = agg_tick(agg);
	}
	return rc;
}

/** The dkeys of one order number. The object's punches have a spot of their own. */
MAY_YIELD static int
agg_dkeys(struct agg *agg, uint64_t ord)
{
	struct vos_obj_df *obj;
	struct vos_key_df *dkey;
	int                rc = 0;

	agg->dkey.probe = (struct vos_key_probe){.ord = ord, .edge = -1};
	agg->dkey.set = true;
	while (rc == 0 && !agg->stopped && (obj = agg_find(agg, false, false).obj) != NULL) {
		struct vos_btree       tree = vos_key_tree(agg->pool, &obj->dkeys);
		struct vos_key_ent_df *ent = vos_btree_probe(&tree, VOS_BTREE_GT, &agg->dkey.probe, NULL);

		if (ent == NULL || ent->ord != ord)
			return obj_is_spent(agg, obj) ? obj_remove(agg, obj, true) : 0;
		rc = vos_key_pos_next(agg->pool, &obj->dkeys, &agg->dkey, &dkey);
		if (rc == 0)
			rc = agg_dkey(agg);
	}
	return rc;
}

MAY_YIELD static int
agg_spots(struct agg *agg)
{
	int rc = 0;

	agg_check(agg);
	for (; rc == 0 && !agg->stopped && agg->spot < agg->untidy.cap; agg->spot++) {
		if (!spot_is_due(agg, agg->spot))
			continue;
		agg->oid = agg->untidy.spots[agg->spot].oid;
		rc = spot_is_whole(agg, agg->spot) ? agg_obj(agg) : agg_dkeys(agg, agg->untidy.spots[agg->spot].ord);
		if (rc == 0)
			rc = agg_tick(agg);
	}
	return rc;
}

static int
cont_set_epochs(struct vos_cont *cont, daos_epoch_t hae, daos_epoch_t floor)
{
	int rc = vos_epoch_note(cont->pool, floor);

	if (rc == 0)
		rc = umem_tx_add(cont->pool->umem, &cont->df->hae, 2 * sizeof(uint64_t));
	if (rc == 0) {
		cont->df->hae = hae;
		cont->df->floor = MAX_OF(cont->df->floor, floor);
	}
	return rc;
}
static_assert(offsetof(struct vos_cont_df, floor) == offsetof(struct vos_cont_df, hae) + 8, "neighbours");

/** Finds the readers, and how far back the walk has to look. */
static int
agg_set_readers(struct agg *agg)
{
	struct vos_cont *cont = agg->cont;
	int              rc = vos_readers_init(&agg->readers, agg->epoch, cont->snaps, cont->snap_nr, &cont->timeline);

	if (rc != 0)
		return rc;
	agg->low = vos_readers_first(&agg->readers, 0);
	/* Versions of a destroyed snapshot or an expired moment do not look changed. Nor do those that a rollback hides. */
	agg->revisit_from = cont->df->kept ? cont->revisit_from : DAOS_EPOCH_MAX;
	agg->since = vos_rollbacks_fork(&cont->timeline.rollbacks, MIN_OF(cont->df->hae, agg->revisit_from), agg->epoch);
	agg->walks = agg->since < cont->df->hae || vos_rollbacks_next(&agg->readers.abandoned, agg->since) != NULL;
	cont->revisit_from = DAOS_EPOCH_MAX;
	agg->purges = vos_purge_is_due(&cont->purge, agg->epoch);
	agg->purge_version = cont->purge.version;
	if (agg->purges) {
		agg->since = 0;
		agg->walks = true;
	}
	return 0;
}

static int
cont_set_kept(struct vos_cont *cont, bool kept)
{
	int rc;

	if (kept == cont->df->kept)
		return 0;
	rc = umem_tx_add(cont->pool->umem, &cont->df->kept, sizeof(cont->df->kept));
	if (rc == 0)
		cont->df->kept = kept;
	return rc;
}

/** Raise the floor, and say that something will be spared, before anything is done. */
static int
agg_begin(struct agg *agg)
{
	bool has_expired = false;
	int  rc;

	rc = cont_set_epochs(agg->cont, agg->cont->df->hae, agg->epoch);
	if (rc == 0 && vos_has_lost(agg->pool))
		rc = vos_lost_expire(agg->cont, &agg->readers, &has_expired);
	if (has_expired) {
		agg->since = agg->revisit_from = 0;
		agg->walks = true;
	}
	if (rc == 0 && agg->low < agg->epoch)
		rc = cont_set_kept(agg->cont, true);
	return rc;
}

static int
agg_complete(struct agg *agg)
{
	int rc;

	agg_check(agg);
	rc = cont_set_epochs(agg->cont, agg->epoch, agg->epoch);
	return rc != 0 ? rc : cont_set_kept(agg->cont, agg->low < agg->epoch || vos_has_lost(agg->pool));
}

MAY_YIELD int
vos_cont_set_merged(struct vos_cont *cont, daos_epoch_t epoch)
{
	int rc;

	vos_cont_check_dram(cont);
	if (epoch <= cont->df->hae)
		return 0;
	if (cont->aggregating)
		return -DER_BUSY;
	vos_cont_get(cont);
	vos_tx_begin(cont->pool);
	/* An older write may stay prepared for as long as its group waits. Aggregation has to pass its epoch after its commit. */
	rc = cont_set_epochs(cont, MAX_OF(cont->df->hae, MIN_OF(epoch, vos_dtx_oldest(cont) - 1)), epoch);
	if (rc == 0)
		rc = cont_set_kept(cont, true); /* for whatever snapshots there were */
	rc = vos_tx_end(cont->pool, cont->df, rc);
	cont->revisit_from = 0; /* Nothing was reclaimed up to the new epoch, so the next aggregation must not skip anything. */
	vos_cont_close(cont);
	return rc;
}

MAY_YIELD int
vos_aggregate(struct vos_cont *cont, daos_epoch_t epoch, bool (*stop)(void *arg), void *arg)
{
	struct agg agg = {.cont = cont,
			  .pool = cont->pool,
			  .epoch = epoch,
			  .since = cont->df->hae,
			  .stop = stop,
			  .stop_arg = arg,
			  .credits = SLICE_CREDITS};
	int	   rc;

	vos_cont_check_dram(cont);
	if (cont->aggregating)
		return -DER_BUSY;
	if (epoch == 0 || epoch == DAOS_EPOCH_MAX)
		return -DER_INVAL;
	/* What is prepared must find its past when it is committed. */
	agg.epoch = epoch = MIN_OF(epoch, vos_dtx_oldest(cont) - 1);
	if (epoch < cont->df->hae || (epoch == cont->df->hae && !vos_cont_awaits_reclaim(cont)))
		return 0;
	rc = agg_set_readers(&agg);
	if (rc != 0)
		return rc;
	vos_cont_get(cont);
	cont->aggregating = true;
	agg.untidy = vos_untidy_take(&cont->untidy);
	agg.walks |= agg.untidy.unknown_to > MAX_OF(cont->df->hae, (daos_epoch_t)1);
	vos_tx_begin(cont->pool);
	rc = agg_begin(&agg);
	if (rc == 0)
		rc = agg.walks ? agg_objs(&agg) : agg_spots(&agg);
	if (rc == 0 && !agg.stopped)
		rc = agg_complete(&agg);
	rc = vos_tx_end(cont->pool, cont->df, rc);
	if (rc != 0 || agg.stopped)
		cont->revisit_from = MIN_OF(cont->revisit_from, agg.revisit_from);
	else if (agg.purges && !agg.has_spared)
		vos_purge_advance(cont, agg.purge_version, &agg.readers);
	vos_untidy_return(&cont->untidy, &agg.untidy, rc != 0 || agg.stopped ? 0 : epoch);
	vos_readers_fini(&agg.readers);
	vos_key_pos_fini(&agg.dkey);
	vos_key_pos_fini(&agg.akey);
	rc = rc != 0 || agg.stopped ? rc : vos_change_index_maintain(cont, stop, arg);
	cont->aggregating = false;
	vos_cont_close(cont);
	return rc;
}
