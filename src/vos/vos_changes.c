/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing changes. The index, or a scan of the container, only says which dkeys to examine. The stored versions then say what has
 * changed: each punch, each value, and each death of an extent in the range of epochs. Deaths count because aggregation removes a
 * hole, but keeps the extent below it for the earlier state.
 *
 * A listing advances in steps, and each step finds its place by key. So it can yield or pause between any two steps.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_changes.h"

#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "vos/vos_change_index.h"
#include "vos/vos_dtx_index.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_lost_int.h"

#define SLICE_CREDITS 256u   /**< steps and extents between two yields */
#define EXTENT_NR_MAX 65536u /**< An akey is examined without yielding. One with more extents is reported as a whole. */

/** What the next step examines. An item is an entry of the index, or an object of a scan. */
enum list_stage { STAGE_START, STAGE_FIRST_ITEM, STAGE_ITEM, STAGE_DKEY, STAGE_AKEY, STAGE_DONE };
enum list_source { SOURCE_INDEX, SOURCE_SCAN };

/** The records of one step, which are valid until the next yield. The lowest level of the stage is the one to be examined. */
struct list_path {
	const struct vos_change_df *entry;
	struct vos_obj_df          *obj;
	struct vos_key_df          *dkey, *akey;
};

struct listing {
	struct vos_cont                *cont;
	struct vos_pool                *pool;
	const struct vos_changes_query *query;
	struct vos_changes_work        *work;
	daos_epoch_t                    after; /**< Versions up to this epoch are the same in both states. */
	uint32_t                        spent; /**< credits since the last yield */

	enum list_stage    stage;
	enum list_source   source;
	struct vos_ver     ver; /**< of the present entry */
	daos_unit_oid_t    oid;
	struct vos_key_pos dkey, akey;
	struct list_path   path;
};

static bool
is_in_range(const struct listing *list, daos_epoch_t epoch)
{
	return list->after < epoch && epoch <= list->query->to;
}

static bool
was_punched(const struct listing *list, const struct vos_inc_df *inc)
{
	uint32_t                   nr;
	const struct vos_punch_df *punches = vos_inc_punches(list->pool->umem, inc, &nr);

	while (nr > 0 && punches[nr - 1].epoch > list->query->to)
		nr--;
	return nr > 0 && is_in_range(list, punches[nr - 1].epoch);
}

static daos_key_t
key_of_pos(const struct vos_key_pos *pos)
{
	return pos->set ? (daos_key_t){(void *)pos->probe.buf, pos->probe.bytes, pos->probe.bytes} : (daos_key_t){0};
}

static int
change_report(const struct listing *list, enum daos_change_scope scope, const daos_recx_t *ranges, uint32_t range_nr)
{
	struct vos_difference change = {.oid = list->oid, .scope = scope, .ranges = ranges, .range_nr = range_nr};

	if (scope >= DAOS_CHANGE_DKEY)
		change.dkey = key_of_pos(&list->dkey);
	if (scope >= DAOS_CHANGE_AKEY)
		change.akey = key_of_pos(&list->akey);
	return list->query->report(&change, list->query->arg);
}

/* ---- values ---- */

struct changed_ranges {
	const struct listing *list;
	daos_recx_t          *ranges;
	uint32_t              nr, cap;
};

static int
extent_collect(const struct vos_ext *ext, void *arg)
{
	struct changed_ranges *changed = arg;

	if (!is_in_range(changed->list, ext->epoch) && !is_in_range(changed->list, ext->death))
		return 0;
	if (changed->nr == changed->cap)
		return -DER_DF_INVAL;
	changed->ranges[changed->nr++] = (daos_recx_t){ext->lo, ext->hi - ext->lo};
	return 0;
}

static int
range_cmp(const void *a, const void *b)
{
	const daos_recx_t *x = a, *y = b;

	return (x->rx_idx > y->rx_idx) - (x->rx_idx < y->rx_idx);
}

/** Sorts one or more ranges, and joins those that touch. Returns how many remain. */
static uint32_t
ranges_merge(daos_recx_t *ranges, uint32_t nr)
{
	daos_recx_t *last = ranges;

	qsort(ranges, nr, sizeof(*ranges), range_cmp);
	for (uint32_t i = 1; i < nr; i++) {
		if (ranges[i].rx_idx > last->rx_idx + last->rx_nr)
			*++last = ranges[i];
		else
			last->rx_nr = MAX_OF(last->rx_nr, ranges[i].rx_idx + ranges[i].rx_nr - last->rx_idx);
	}
	return (uint32_t)(last - ranges) + 1;
}

static int
array_examine(struct listing *list, struct vos_key_df *akey)
{
	struct vos_evt        evt = vos_akey_evt(list->pool, akey);
	uint64_t              extent_nr = (uint64_t)akey->evt.live.nr + akey->evt.hist.nr;
	struct changed_ranges changed = {.list = list, .cap = (uint32_t)extent_nr};
	int                   rc;

	if (extent_nr > EXTENT_NR_MAX)
		return change_report(list, DAOS_CHANGE_AKEY, NULL, 0);
	list->spent += changed.cap;
	changed.ranges = malloc((extent_nr + 1) * sizeof(*changed.ranges));
	if (changed.ranges == NULL)
		return -DER_NOMEM;
	rc = evt_scan(&evt, 0, UINT64_MAX, extent_collect, &changed);
	if (rc == 0 && changed.nr > 0)
		rc = change_report(list, DAOS_CHANGE_RECORDS, changed.ranges, ranges_merge(changed.ranges, changed.nr));
	free(changed.ranges);
	return rc;
}

static bool
single_has_changed(const struct listing *list, struct vos_key_df *akey)
{
	struct vos_piece_pos pos = {.epoch = list->after + 1};
	struct vos_ext       value;

	return vos_piece_next(list->pool, akey, &pos, &value) && is_in_range(list, value.epoch);
}

/* ---- finding the records of a step; this may run as a look, on blank pages ---- */

static bool
index_is_complete(const struct listing *list)
{
	const struct vos_change_index_df *index = list->cont->changes.index;

	return index != NULL && index->complete_after <= list->after;
}

static struct vos_key_df *
key_after(const struct listing *list, struct vos_btree_df *keys, const struct vos_key_pos *pos)
{
	struct vos_btree tree = vos_key_tree(list->pool, keys);

	return vos_key_of(list->pool, vos_btree_probe(&tree, pos->set ? VOS_BTREE_GT : VOS_BTREE_FIRST, &pos->probe, NULL));
}

static void
item_find_indexed(struct listing *list)
{
	struct vos_btree            tree = vos_change_tree(list->pool, list->cont->changes.index);
	struct vos_change_df        key = {list->ver.epoch, list->ver.seq};
	const struct vos_change_df *entry;

	entry = vos_btree_probe(&tree, list->stage <= STAGE_ITEM ? VOS_BTREE_GT : VOS_BTREE_EQ, &key, NULL);
	if (entry == NULL || entry->epoch > list->query->to)
		return;
	list->path.entry = entry;
	if (entry->previous_epoch <= list->after) /* Otherwise an earlier entry has led to the same dkey. */
		list->path.obj = vos_obj_find(list->pool, list->cont->df, &entry->oid);
}

static void
item_find_scanned(struct listing *list)
{
	struct vos_btree             tree = vos_obj_tree(list->pool, list->cont->df);
	enum vos_btree_op            op = list->stage == STAGE_ITEM ? VOS_BTREE_GT : VOS_BTREE_EQ;
	const struct vos_obj_ent_df *ent;

	ent = vos_btree_probe(&tree, list->stage == STAGE_FIRST_ITEM ? VOS_BTREE_FIRST : op, &list->oid, NULL);
	if (ent != NULL)
		list->path.obj = umem_ptr(list->pool->umem, ent->obj);
}

static void
path_find(struct listing *list)
{
	struct list_path *path = &list->path;

	*path = (struct list_path){0};
	if (list->source == SOURCE_SCAN)
		item_find_scanned(list);
	else if (list->cont->changes.index != NULL)
		item_find_indexed(list);
	if (path->obj == NULL || list->stage <= STAGE_ITEM)
		return;
	if (list->stage == STAGE_AKEY)
		path->dkey = vos_key_find(list->pool, &path->obj->dkeys, &list->dkey.probe);
	else if (path->entry != NULL)
		path->dkey = vos_change_next_dkey(list->pool, path->entry, path->obj, list->dkey.set ? &list->dkey.probe : NULL);
	else
		path->dkey = key_after(list, &path->obj->dkeys, &list->dkey);
	if (path->dkey != NULL && list->stage == STAGE_AKEY)
		path->akey = key_after(list, &path->dkey->akeys, &list->akey);
}

static void
step_look(void *arg)
{
	struct listing *list = arg;

	path_find(list);
	if (list->path.akey != NULL && vos_inc_newest(&list->path.akey->inc) > list->after)
		vos_ahead_key(&(struct vos_ahead){.pool = list->pool, .credits = SLICE_CREDITS, .since = 1}, list->path.akey);
}

/* ---- steps; each returns 0, 1 to pause, or an error ---- */

static int
item_step(struct listing *list)
{
	const struct vos_change_df *entry = list->path.entry;
	const struct vos_obj_df    *obj = list->path.obj;
	bool                        is_punched, has_dkeys;
	int                         rc;

	list->stage = entry == NULL && obj == NULL ? STAGE_DONE : STAGE_ITEM;
	list->work->visit_nr += list->stage != STAGE_DONE;
	if (entry != NULL)
		list->ver = (struct vos_ver){entry->epoch, entry->seq};
	if (obj == NULL)
		return 0;
	list->oid = obj->oid;
	list->dkey.set = list->akey.set = false;
	has_dkeys = entry != NULL ? entry->kind != VOS_CHANGE_OBJECT : vos_inc_newest(&obj->inc) > list->after;
	is_punched = (entry == NULL || entry->kind == VOS_CHANGE_OBJECT) && was_punched(list, &obj->inc);
	if (uoid_has_cells(obj->oid.id_shard) || (!is_punched && !has_dkeys))
		return 0;
	rc = list->query->selects(obj->oid, list->query->arg);
	if (rc <= 0)
		return rc;
	if (has_dkeys)
		list->stage = STAGE_DKEY;
	return is_punched ? change_report(list, DAOS_CHANGE_OBJECT, NULL, 0) : 0;
}

static int
dkey_step(struct listing *list)
{
	const struct vos_key_df *dkey = list->path.dkey;
	int                      rc;

	if (dkey == NULL) {
		list->stage = STAGE_ITEM;
		return 0;
	}
	list->work->visit_nr++;
	list->akey.set = false;
	rc = vos_key_pos_set(&list->dkey, dkey);
	if (rc != 0)
		return rc;
	if (was_punched(list, &dkey->inc) && !D_PLANTED(D_PLANTED_UNLISTED_PUNCH))
		return change_report(list, DAOS_CHANGE_DKEY, NULL, 0);
	if (vos_inc_newest(&dkey->inc) > list->after)
		list->stage = STAGE_AKEY;
	return 0;
}

static int
akey_step(struct listing *list)
{
	struct vos_key_df *akey = list->path.akey;
	int                rc;

	if (akey == NULL) {
		list->stage = STAGE_DKEY;
		return 0;
	}
	list->work->visit_nr++;
	rc = vos_key_pos_set(&list->akey, akey);
	if (rc != 0)
		return rc;
	if (was_punched(list, &akey->inc) || (akey->type == VOS_AKEY_SINGLE && single_has_changed(list, akey)))
		return change_report(list, DAOS_CHANGE_AKEY, NULL, 0);
	return akey->type == VOS_AKEY_ARRAY && vos_inc_newest(&akey->inc) > list->after ? array_examine(list, akey) : 0;
}

MAY_YIELD static int
list_step(struct listing *list)
{
	int rc;

	if (++list->spent > SLICE_CREDITS) {
		list->spent = 0;
		ult_yield();
	}
	rc = vos_warm(list->pool, step_look, list);
	if (rc != 0)
		return rc;
	if (list->source == SOURCE_INDEX && !index_is_complete(list)) { /* This can also happen in the middle of a listing. */
		list->source = SOURCE_SCAN;
		list->stage = STAGE_FIRST_ITEM;
		list->work->scan_nr++;
		return 0;
	}
	path_find(list);
	if (list->stage <= STAGE_ITEM)
		return item_step(list);
	return list->stage == STAGE_DKEY ? dkey_step(list) : akey_step(list);
}

/* ---- beginning and pausing ---- */

/** The position borrows the anchor's key until it moves. */
static int
pos_resume(struct vos_key_pos *pos, enum vos_key_kind kind, const daos_key_t *key)
{
	pos->set = key->iov_len > 0;
	return pos->set ? vos_key_probe_init(&pos->probe, kind, key) : 0;
}

static int
list_resume(struct listing *list, const struct vos_changes_anchor *anchor)
{
	int rc;

	if (anchor->stage >= STAGE_DONE || anchor->source > SOURCE_SCAN ||
	    (anchor->stage == STAGE_AKEY && anchor->dkey.iov_len == 0))
		return -DER_INVAL;
	if (anchor->stage == STAGE_START) {
		list->stage = list->cont->changes.newest <= list->after || list->after == list->query->to ? STAGE_DONE : STAGE_ITEM;
		list->ver = (struct vos_ver){list->after, UINT32_MAX};
		return 0;
	}
	list->stage = anchor->stage;
	list->source = anchor->source;
	list->ver = (struct vos_ver){anchor->epoch, anchor->seq};
	list->oid = anchor->oid;
	rc = pos_resume(&list->dkey, vos_dkey_kind(list->oid), &anchor->dkey);
	return rc != 0 ? rc : pos_resume(&list->akey, vos_akey_kind(list->oid), &anchor->akey);
}

/** A commit that a crash undoes is repeated with other sequence numbers. An anchor may therefore refer only to durable entries. */
MAY_YIELD static int
list_pause(const struct listing *list)
{
	struct vos_changes_anchor anchor = {.stage = list->stage,
					    .source = list->source,
					    .epoch = list->ver.epoch,
					    .seq = list->ver.seq,
					    .oid = list->oid,
					    .dkey = key_of_pos(&list->dkey),
					    .akey = key_of_pos(&list->akey)};
	int                       rc = umem_wait_durable(list->pool->umem, umem_last_seq(list->pool->umem));

	return rc != 0 ? rc : list->query->paused(&anchor, list->query->arg);
}

/** A prepared transaction is not in the trees yet, but its client may have been told that it succeeded. */
static int
prepared_check(const struct listing *list)
{
	const struct vos_dtx_prep *prep;

	if (list->cont->dtx == NULL)
		return 0;
	d_list_for_each(prep, &list->cont->dtx->preps, link) {
		int rc = 0;

		for (uint32_t i = 0; rc == 0 && i < prep->op_nr && is_in_range(list, prep->rec->epoch); i++)
			rc = list->query->selects(uoid_of_keys(prep->ops[i].df->oid), list->query->arg);
		if (rc > 0)
			list->cont->blocker = prep->rec->id;
		if (rc != 0)
			return rc > 0 ? -DER_INPROGRESS : rc;
	}
	return 0;
}

static int
epochs_check(const struct vos_cont *cont, const struct vos_changes_query *query)
{
	if (query->from == 0 || query->from > query->to || query->to == DAOS_EPOCH_MAX)
		return -DER_INVAL;
	return vos_cont_epoch_kept(cont, query->from) && vos_cont_epoch_kept(cont, query->to) ? 0 : -DER_EP_OLD;
}

MAY_YIELD int
vos_changes_list(struct vos_cont *cont, const struct vos_changes_query *query, const struct vos_changes_anchor *anchor,
		 struct vos_changes_work *work)
{
	struct listing list = {.cont = cont, .pool = cont->pool, .query = query, .work = work};
	int            rc = epochs_check(cont, query);

	if (rc != 0)
		return rc;
	list.after = vos_cont_fork_epoch(cont, query->from, query->to);
	vos_cont_get(cont);
	rc = prepared_check(&list);
	if (rc == 0 && vos_has_lost(cont->pool))
		rc = vos_lost_check_changes(cont, list.after, query);
	if (rc == 0)
		rc = list_resume(&list, anchor);
	for (uint32_t i = 0; rc == 0 && list.stage != STAGE_DONE && i < query->step_nr; i++)
		rc = vos_sighted(list.pool, list_step(&list));
	if (rc >= 0) /* A state may have been removed meanwhile. */
		rc = epochs_check(cont, query);
	if (rc == 0 && list.stage != STAGE_DONE)
		rc = list_pause(&list);
	vos_key_pos_fini(&list.dkey);
	vos_key_pos_fini(&list.akey);
	vos_cont_close(cont);
	return rc;
}

daos_epoch_t
vos_cont_state_before(const struct vos_cont *cont, daos_epoch_t epoch)
{
	daos_epoch_t moment;

	if (LIKELY(cont->changes.index == NULL))
		return 0;
	moment = vos_moments_last(&cont->timeline.readable, epoch);
	return cont->snap_nr == 0 ? moment : MAX_OF(moment, cont->snaps[cont->snap_nr - 1]);
}
