/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Looks (umem.h) for those who change the trees, and so cannot try their own work out as readers do. They read about what the
 * change will; a page too many costs a read, a page too few holds the thread up for one.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "base/log.h"
#include "vos/vos_change_index.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_internal.h"
#include "vos/vos_pack.h"
#include "vos/vos_parcel.h"

#define OVERLAP_MAX 64U /**< pieces that are looked at of those that an extent overwrites */

/** Whoever cuts or frees a value in the heap touches its beginning, and of a packed one the account. */
static void
value_look(const struct vos_pool *pool, uint32_t flags, uint64_t addr)
{
	if (vos_media_is(flags, VOS_MEDIA_PARCEL)) {
		struct vos_parcel parcel = vos_parcel_at(pool->umem, addr);

		if (parcel.packed)
			vos_pack_look(&pool->space, parcel.addr, 1);
	} else if (vos_media_is(flags, VOS_MEDIA_HEAP)) {
		(void)umem_ptr(pool->umem, addr);
	} else if (flags & VOS_EXT_PACKED) {
		vos_pack_look(&pool->space, addr, 1);
	}
}

/* ---- one change ---- */

static void
extent_look(struct vos_pool *pool, struct vos_key_df *akey, const daos_recx_t *recx)
{
	struct vos_evt       evt = vos_akey_evt(pool, akey);
	struct vos_btree     live = evt_live_tree(&evt), hist = evt_hist_tree(&evt);
	struct vos_btree_cur cur;
	uint64_t             lo = recx->rx_idx, hi = lo + recx->rx_nr;
	uint32_t             nr = 0;

	for (struct vos_live_df *l = evt_live_from(&evt, lo, &cur); l != NULL && l->lo < hi && nr++ < OVERLAP_MAX;
	     l = vos_btree_next(&live, &cur)) {
		struct evt_hist_key key = {.lo = MAX_OF(lo, l->lo), .epoch = l->epoch};

		key.level = evt_level_of(MIN_OF(hi, l->hi) - key.lo);
		(void)vos_btree_find(&hist, &key);
		value_look(pool, l->flags, l->addr - l->delta);
	}
}

static void
akey_look(struct vos_pool *pool, struct vos_key_df *akey, const daos_iod_t *iod)
{
	struct vos_btree hist = vos_sv_tree(pool, &akey->sv);

	(void)vos_inc_punch_last(pool->umem, &akey->inc);
	if (iod == NULL)
		return;
	if (akey->type == VOS_AKEY_SINGLE)
		(void)vos_btree_probe(&hist, VOS_BTREE_LAST, NULL, NULL);
	if (akey->type != VOS_AKEY_ARRAY || iod->iod_type != DAOS_IOD_ARRAY || iod->iod_recxs == NULL)
		return;
	for (uint32_t i = 0; i < iod->iod_nr; i++)
		extent_look(pool, akey, &iod->iod_recxs[i]);
}

void
vos_aim_look(struct vos_cont *cont, const struct vos_aim *aim)
{
	struct vos_pool     *pool = cont->pool;
	struct vos_obj_df   *obj = vos_obj_find(pool, cont->df, &aim->oid);
	struct vos_key_df   *dkey = NULL, *akey;
	struct vos_key_probe probe;

	vos_change_index_look(cont);
	if (obj != NULL && vos_key_probe_init(&probe, vos_dkey_kind(aim->oid), aim->dkey) == 0)
		dkey = vos_key_find(pool, &obj->dkeys, &probe);
	if (dkey == NULL)
		return;
	if (aim->nr == 0) /* as a condition asks */
		(void)vos_dkey_visible(cont, dkey, DAOS_EPOCH_MAX, VOS_VER_NONE);
	for (unsigned i = 0; i < aim->nr; i++) {
		if (vos_key_probe_init(&probe, vos_akey_kind(aim->oid),
				       aim->iods != NULL ? &aim->iods[i].iod_name : &aim->akeys[i]) != 0)
			return;
		akey = vos_key_find(pool, &dkey->akeys, &probe);
		if (akey != NULL)
			akey_look(pool, akey, aim->iods != NULL ? &aim->iods[i] : NULL);
	}
}

/* ---- walks ---- */

static bool
spend(struct vos_ahead *a)
{
	if (a->credits == 0)
		return false;
	a->credits--;
	return true;
}

static bool
is_entered(const struct vos_ahead *a, const struct vos_inc_df *inc)
{
	return MAX_OF(vos_inc_punch_last(a->pool->umem, inc).epoch, vos_inc_newest(inc)) > a->since;
}

static void
singles_ahead(struct vos_ahead *a, struct vos_key_df *akey)
{
	struct vos_btree     tree = vos_sv_tree(a->pool, &akey->sv);
	struct vos_btree_cur cur;

	if (a->since == 0)
		value_look(a->pool, akey->sv.cur.flags, akey->sv.cur.addr);
	for (struct vos_sv_df *sv = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); sv != NULL && spend(a);
	     sv = vos_btree_next(&tree, &cur))
		value_look(a->pool, sv->flags, sv->addr);
}

static void
pieces_ahead(struct vos_ahead *a, struct vos_key_df *akey)
{
	struct vos_evt       evt = vos_akey_evt(a->pool, akey);
	struct vos_btree     live = evt_live_tree(&evt), hist = evt_hist_tree(&evt);
	struct vos_btree_cur cur;

	for (struct vos_hist_df *h = vos_btree_probe(&hist, VOS_BTREE_FIRST, NULL, &cur); h != NULL && spend(a);
	     h = vos_btree_next(&hist, &cur))
		value_look(a->pool, h->flags, h->addr - h->delta);
	for (struct vos_live_df *l = vos_btree_probe(&live, VOS_BTREE_FIRST, NULL, &cur); l != NULL && spend(a);
	     l = vos_btree_next(&live, &cur))
		if (a->since == 0)
			value_look(a->pool, l->flags, l->addr - l->delta);
}

void
vos_ahead_key(struct vos_ahead *a, struct vos_key_df *key)
{
	if (key->level == VOS_DKEY)
		vos_ahead_keys(a, &key->akeys, NULL);
	else if (key->type == VOS_AKEY_SINGLE)
		singles_ahead(a, key);
	else if (key->type == VOS_AKEY_ARRAY)
		pieces_ahead(a, key);
}

static void
keys_ahead(struct vos_ahead *a, struct vos_btree_df *df, enum vos_btree_op op, const struct vos_key_pos *pos)
{
	struct vos_btree       tree = vos_key_tree(a->pool, df);
	struct vos_btree_cur   cur;
	struct vos_key_ent_df *ent;

	if (pos != NULL && pos->set)
		ent = vos_btree_probe(&tree, op, &pos->probe, &cur);
	else
		ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur);
	for (; ent != NULL && spend(a); ent = vos_btree_next(&tree, &cur))
		if (is_entered(a, &vos_key_of(a->pool, ent)->inc))
			vos_ahead_key(a, vos_key_of(a->pool, ent));
}

void
vos_ahead_keys(struct vos_ahead *a, struct vos_btree_df *df, const struct vos_key_pos *pos)
{
	keys_ahead(a, df, VOS_BTREE_GE, pos);
}

void
vos_ahead_cont(struct vos_ahead *a, struct vos_cont_df *cont, const daos_unit_oid_t *oid, const struct vos_key_pos *dkey,
	       const struct vos_key_pos *akey)
{
	struct vos_btree     tree = vos_obj_tree(a->pool, cont);
	struct vos_obj_df   *obj = oid == NULL ? NULL : vos_obj_find(a->pool, cont, oid);
	struct vos_key_df   *key = obj == NULL || !dkey->set ? NULL : vos_key_find(a->pool, &obj->dkeys, &dkey->probe);
	struct vos_btree_cur cur;

	D_ASSERT(a->credits > 0);
	if (key != NULL)
		vos_ahead_keys(a, &key->akeys, akey);
	if (obj != NULL)
		keys_ahead(a, &obj->dkeys, VOS_BTREE_GT, dkey);
	for (struct vos_obj_ent_df *ent = vos_btree_probe(&tree, oid == NULL ? VOS_BTREE_FIRST : VOS_BTREE_GT, oid, &cur);
	     ent != NULL && spend(a); ent = vos_btree_next(&tree, &cur)) {
		obj = umem_ptr(a->pool->umem, ent->obj);
		if (is_entered(a, &obj->inc))
			vos_ahead_keys(a, &obj->dkeys, NULL);
	}
}
