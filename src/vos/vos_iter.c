/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Iteration. Nothing but the anchor lives across a yield: it holds the last key returned (or the
 * next offset), and each slice finds its way again from the container down. So whatever is inserted
 * or removed meanwhile, what stays is listed exactly once; but see vos_anchor.c for long keys.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <string.h>
#include "base/log.h"
#include "vos/vos_dtx_depend.h"
#include "vos/vos_iter_from.h"
#include "vos/vos_iter_int.h"
#include "vos/vos_lost_int.h"
#include "vos/vos_parcel.h"

enum { ITER_MORE = 0, ITER_STOP = 1, ITER_REFUSED = INT32_MIN };

static void
anchor_set_eof(daos_anchor_t *anchor)
{
	anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
}

/* ---- keys ---- */

static bool
key_visible(struct vos_cont *cont, struct vos_key_df *key, daos_epoch_t epoch, struct vos_ver punch)
{
	return key->level == VOS_DKEY ? vos_dkey_visible(cont, key, epoch, punch) : vos_akey_visible(cont, key, epoch, punch);
}

/** An object or a dkey whose content is lost is listed, so that programs can find and delete it. */
static bool
is_lost(const struct vos_iter *it, const struct vos_iter_entry *ent)
{
	return vos_has_lost(it->pool) && it->type != VOS_ITER_AKEY &&
	       vos_lost_check_all(it->param->cont, ent->oid, it->param->epoch, it->type == VOS_ITER_OBJ ? NULL : &ent->key, NULL) !=
		       0;
}

/** Did anything below change, or the thing itself get punched, since the caller looked last? */
static bool
is_changed(const struct vos_iter *it, const struct vos_inc_df *inc)
{
	return it->param->epoch_lo == 0 || vos_inc_newest(inc) >= it->param->epoch_lo ||
	       vos_inc_punch_last(it->pool->umem, inc).epoch >= it->param->epoch_lo;
}

static struct vos_key_ent_df *
keys_seek(const struct vos_iter *it, const struct vos_btree *tree, enum vos_key_kind kind, struct vos_btree_cur *cur)
{
	if (it->from != NULL && it->anchor->da_type != DAOS_ANCHOR_TYPE_KEY && !vos_anchor_has_passed(it->anchor, it->from))
		return vos_btree_probe(tree, VOS_BTREE_GE, it->from, cur);
	return vos_anchor_seek(it->anchor, tree, kind, cur);
}

/** One slice over the keys in @df. */
static int
keys_slice(struct vos_iter *it, struct vos_btree_df *df, enum vos_key_kind kind, struct vos_ver punch)
{
	struct vos_btree       tree = vos_key_tree(it->pool, df);
	struct vos_btree_cur   cur;
	struct vos_key_ent_df *ent = keys_seek(it, &tree, kind, &cur);
	struct vos_key_ent_df *last = NULL;
	uint32_t	       nr;
	int		       rc = 0;

	for (nr = 0; ent != NULL && nr < VOS_ITER_SLICE_NR && rc == 0; nr++) {
		struct vos_key_df    *key = vos_key_of(it->pool, ent);
		struct vos_iter_entry e = {.oid = it->param->oid,
					   .epoch = key->inc.change_epoch,
					   .summed = key->summed != 0,
					   .key_sum = key->sum,
					   .is_bare = key->level == VOS_DKEY && key->akeys.nr == 0 && !vos_has_lost(it->pool),
					   .is_array = key->level == VOS_AKEY && key->type == VOS_AKEY_ARRAY,
					   .rsize = key->level == VOS_AKEY && key->type == VOS_AKEY_ARRAY ? key->rsize : 0};

		d_iov_set(&e.key, vos_key_bytes(key), key->key_bytes);
		if (it->param->all)
			e.punches = vos_inc_punches(it->pool->umem, &key->inc, &e.punch_nr);
		if (is_changed(it, &key->inc) &&
		    (it->param->all || key_visible(it->param->cont, key, it->param->epoch, punch) || is_lost(it, &e)))
			rc = it->cb(&e, it->arg);
		if (rc < 0)
			break;
		last = ent;
		ent = vos_btree_next(&tree, &cur);
	}
	if (last != NULL) {
		const struct vos_key_df *key = vos_key_of(it->pool, last);
		struct vos_key_probe     probe = {.ord = last->ord, .buf = vos_key_bytes(key), .bytes = key->key_bytes};

		vos_anchor_set_key(it->anchor, &probe);
	}
	if (ent == NULL && rc == 0)
		anchor_set_eof(it->anchor);
	return rc;
}

/** The object and, for what lies in it, the dkey, with the punches above; NULL: nothing there. */
static int
keys_enter(struct vos_iter *it, enum vos_key_level level, struct vos_key_df **ret_dkey,
	   struct vos_obj_df **ret_obj, struct vos_ver *punch)
{
	struct vos_obj_df   *obj = vos_obj_find(it->pool, it->param->cont->df, &it->param->oid);
	struct vos_key_probe probe;
	struct vos_key_df   *dkey;
	int		     rc;

	*ret_dkey = NULL;
	*ret_obj = NULL;
	*punch = VOS_VER_NONE;
	if (obj == NULL || (!vos_inc_enter(it->param->cont, &obj->inc, it->param->epoch, punch) && !it->param->all))
		return 0;
	*ret_obj = obj;
	if (level == VOS_DKEY)
		return 0;
	rc = vos_key_probe_init(&probe, vos_dkey_kind(it->param->oid), &it->param->dkey);
	if (rc != 0)
		return rc;
	dkey = vos_key_find(it->pool, &obj->dkeys, &probe);
	if (dkey != NULL && (vos_inc_enter(it->param->cont, &dkey->inc, it->param->epoch, punch) || it->param->all))
		*ret_dkey = dkey;
	return 0;
}

static int
dkey_slice(struct vos_iter *it)
{
	struct vos_key_df *dkey;
	struct vos_obj_df *obj;
	struct vos_ver	   punch;
	int		   rc;

	rc = keys_enter(it, VOS_DKEY, &dkey, &obj, &punch);
	if (rc == 0 && obj != NULL)
		return keys_slice(it, &obj->dkeys, vos_dkey_kind(it->param->oid), punch);
	if (rc == 0)
		anchor_set_eof(it->anchor);
	return rc;
}

static int
akey_slice(struct vos_iter *it)
{
	struct vos_key_df *dkey;
	struct vos_obj_df *obj;
	struct vos_ver	   punch;
	int		   rc;

	rc = keys_enter(it, VOS_AKEY, &dkey, &obj, &punch);
	if (rc == 0 && dkey != NULL)
		return keys_slice(it, &dkey->akeys, vos_akey_kind(it->param->oid), punch);
	if (rc == 0)
		anchor_set_eof(it->anchor);
	return rc;
}

/* ---- objects ---- */

static int
obj_slice(struct vos_iter *it)
{
	struct vos_btree  tree = vos_obj_tree(it->pool, it->param->cont->df);
	enum vos_btree_op op =
	    it->anchor->da_type == DAOS_ANCHOR_TYPE_ZERO ? VOS_BTREE_FIRST : VOS_BTREE_GT;
	struct vos_btree_cur   cur;
	struct vos_obj_ent_df *ent = vos_btree_probe(&tree, op, it->anchor->da_buf, &cur);
	struct vos_obj_ent_df *last = NULL;
	uint32_t	       nr;
	int		       rc = 0;

	for (nr = 0; ent != NULL && nr < VOS_ITER_SLICE_NR && rc == 0; nr++) {
		struct vos_obj_df    *obj = umem_ptr(it->pool->umem, ent->obj);
		struct vos_iter_entry e = {.oid = ent->oid, .epoch = obj->inc.change_epoch};

		if (it->param->all)
			e.punches = vos_inc_punches(it->pool->umem, &obj->inc, &e.punch_nr);
		if (is_changed(it, &obj->inc) &&
		    (it->param->all || vos_obj_visible(it->param->cont, obj, it->param->epoch) || is_lost(it, &e)))
			rc = it->cb(&e, it->arg);
		if (rc < 0)
			break;
		last = ent;
		ent = vos_btree_next(&tree, &cur);
	}
	if (last != NULL) {
		memcpy(it->anchor->da_buf, &last->oid, sizeof(last->oid));
		it->anchor->da_type = DAOS_ANCHOR_TYPE_KEY;
	}
	if (ent == NULL && rc == 0)
		anchor_set_eof(it->anchor);
	return rc;
}

/* ---- values ---- */

/** The akey and what its reader sees, NULL if nothing. */
static int
akey_enter(struct vos_iter *it, struct vos_key_df **ret_akey, struct vos_view *view)
{
	struct vos_key_probe probe;
	struct vos_key_df   *akey;
	struct vos_key_df   *dkey;
	struct vos_obj_df   *obj;
	int		     rc;

	*ret_akey = NULL;
	*view = vos_view_of(it->param->cont, it->param->epoch, VOS_VER_NONE);
	rc = keys_enter(it, VOS_AKEY, &dkey, &obj, &view->punch);
	if (rc != 0 || dkey == NULL)
		return rc;
	rc = vos_key_probe_init(&probe, vos_akey_kind(it->param->oid), &it->param->akey);
	if (rc != 0)
		return rc;
	akey = vos_key_find(it->pool, &dkey->akeys, &probe);
	if (akey != NULL && vos_inc_enter(it->param->cont, &akey->inc, view->epoch, &view->punch))
		*ret_akey = akey;
	return 0;
}

static int
single_slice(struct vos_iter *it)
{
	const struct vos_sv_df *sv = NULL;
	struct vos_iter_entry	e = {.oid = it->param->oid, .key = it->param->akey};
	struct vos_key_df      *akey;
	struct vos_view		view;
	int			rc;

	rc = akey_enter(it, &akey, &view);
	if (rc == 0 && akey != NULL && akey->type == VOS_AKEY_SINGLE)
		sv = vos_sv_find(it->pool, akey, &view);
	if (sv != NULL) {
		e.epoch = sv->epoch;
		e.rsize = sv->bytes;
		e.code = vos_media_code(sv->flags, sv->addr);
		e.note = vos_media_note(it->pool->umem, sv->flags, sv->addr);
		rc = it->cb(&e, it->arg);
	}
	if (rc >= 0)
		anchor_set_eof(it->anchor);
	return rc;
}

/** Pieces in list order; @at is where the list began, moved behind each piece passed. */
static int
recx_list_pass(struct vos_iter *it, const struct vos_ext_list *list, uint64_t *at)
{
	uint32_t i;

	for (i = 0; i < list->nr; i++) {
		const struct vos_ext *x = &list->exts[i];
		struct vos_iter_entry e = {.oid = it->param->oid,
					   .key = it->param->akey,
					   .recx = {x->lo, x->hi - x->lo},
					   .epoch = x->epoch,
					   .rsize = x->rsize,
					   .code = vos_media_code(x->flags, x->addr),
					   .note = vos_media_note(it->pool->umem, x->flags, x->addr),
					   .is_array = true};
		int		      rc = it->cb(&e, it->arg);

		if (rc >= 0)
			*at = it->param->reverse ? x->lo : x->hi;
		if (rc != 0)
			return rc;
	}
	return 0;
}

static int
recx_slice(struct vos_iter *it)
{
	bool		    reverse = it->param->reverse;
	uint64_t            at = vos_anchor_offset(it->anchor, reverse);
	struct vos_ext_list list = {0};
	struct vos_key_df  *akey;
	struct vos_view	    view;
	uint64_t            done = reverse ? 0 : UINT64_MAX;
	int		    rc;

	rc = akey_enter(it, &akey, &view);
	if (rc == 0 && akey != NULL && akey->type == VOS_AKEY_ARRAY) {
		struct vos_evt evt = vos_akey_evt(it->pool, akey);

		if (reverse)
			rc = vos_evt_fetch_rev(&evt, &view, 0, at, VOS_ITER_SLICE_NR, &list, &done);
		else
			rc = vos_evt_fetch(&evt, &view, at, UINT64_MAX, VOS_ITER_SLICE_NR, &list, &done);
	}
	if (rc == 0)
		rc = recx_list_pass(it, &list, &at);
	vos_ext_list_fini(&list);
	if (rc == 0)
		at = done;
	vos_anchor_set_offset(it->anchor, at, reverse);
	return rc;
}

static int (*const slices[])(struct vos_iter *it) = {
	[VOS_ITER_OBJ] = obj_slice,
	[VOS_ITER_DKEY] = dkey_slice,
	[VOS_ITER_AKEY] = akey_slice,
	[VOS_ITER_SINGLE] = single_slice,
	[VOS_ITER_RECX] = recx_slice,
	[VOS_ITER_SINGLE_ALL] = vos_iter_single_all,
	[VOS_ITER_RECX_ALL] = vos_iter_recx_all,
};

static int
entry_ignore(const struct vos_iter_entry *ent, void *arg)
{
	return 0;
}

/** The next slice, for nobody. */
static void
slice_look(void *arg)
{
	struct vos_iter it = *(struct vos_iter *)arg;
	daos_anchor_t   anchor = *it.anchor;

	it.anchor = &anchor;
	it.cb = entry_ignore;
	(void)!slices[it.type](&it);
}

struct lent {
	struct vos_iter *it;
	int              rc;
};

static bool
slice_lent(void *arg)
{
	struct lent *lent = arg;

	lent->rc = slices[lent->it->type](lent->it);
	return lent->rc == ITER_MORE && lent->it->anchor->da_type != DAOS_ANCHOR_TYPE_EOF;
}

MAY_YIELD static int
slices_run(struct vos_iter it)
{
	const struct vos_iter_param *param = it.param;
	enum vos_iter_type           type = it.type;
	daos_anchor_t               *anchor = it.anchor;
	bool                         lends = param->lends;
	int                          rc = ITER_MORE;

	vos_cont_check_dram(param->cont);
	if (type > VOS_ITER_RECX_ALL || param->epoch == 0)
		return -DER_INVAL;
	vos_cont_get(param->cont);
	while (rc == ITER_MORE && anchor->da_type != DAOS_ANCHOR_TYPE_EOF) {
		rc = vos_warm(it.pool, slice_look, &it);
		/* All objects that are recorded: what is prepared adds none, and takes none away. */
		if (rc == ITER_MORE && UNLIKELY(param->cont->dtx != NULL) && !(type == VOS_ITER_OBJ && param->all))
			rc = vos_dtx_list_check(param, type);
		if (rc == ITER_MORE && vos_has_lost(it.pool))
			rc = vos_lost_check_list(param, type);
		if (rc == ITER_MORE && lends) {
			struct lent lent = {&it, ITER_REFUSED};

			if (vos_lend(it.pool, slice_lent, &lent)) {
				lends = lent.rc != ITER_REFUSED; /* among changes it would never get on */
				rc = lends ? lent.rc : ITER_MORE;
				continue;
			}
		}
		if (rc == ITER_MORE)
			rc = vos_sighted(it.pool, slices[type](&it));
		if (rc == ITER_MORE && anchor->da_type != DAOS_ANCHOR_TYPE_EOF)
			ult_yield();
	}
	vos_cont_close(param->cont);
	return rc > 0 ? 0 : rc;
}

MAY_YIELD int
vos_iterate(const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg)
{
	return slices_run((struct vos_iter){param, param->cont->pool, anchor, cb, arg, type, NULL});
}

MAY_YIELD int
vos_iterate_from(const struct vos_iter_param *param, const daos_key_t *from, daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg)
{
	struct vos_key_probe probe;
	bool                 seeks = vos_dkey_kind(param->oid) == VOS_KEY_LEX && vos_key_probe_init(&probe, VOS_KEY_LEX, from) == 0;

	return slices_run((struct vos_iter){param, param->cont->pool, anchor, cb, arg, VOS_ITER_DKEY, seeks ? &probe : NULL});
}

daos_epoch_t
vos_entry_punch(const struct vos_iter_entry *ent, uint32_t idx)
{
	D_ASSERT(idx < ent->punch_nr);
	return ent->punches[idx].epoch;
}
