/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What exists for a reader. An akey exists when a value or a piece of its array is visible, a dkey
 * when one of its akeys does, an object when one of its dkeys does. The incarnation logs answer
 * most cases at once (nothing newer than the punch is below), else the first visible thing does. A blank (umem.h) ends the search.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "base/log.h"
#include "vos/vos_internal.h"

static bool
array_visible(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_view *view)
{
	struct vos_evt	    evt = vos_akey_evt(pool, akey);
	struct vos_ext_list list = {0};
	bool		    found;
	int		    rc;

	rc = vos_evt_fetch(&evt, view, 0, UINT64_MAX, 1, &list, NULL);
	found = list.nr > 0;
	vos_ext_list_fini(&list);
	/* Out of memory for the list itself: there was something to put in. */
	return found || rc != 0;
}

bool
vos_akey_visible(struct vos_cont *cont, struct vos_key_df *akey, daos_epoch_t epoch, struct vos_ver punch)
{
	struct vos_pool *pool = cont->pool;
	struct vos_view  view = vos_view_of(cont, epoch, punch);

	if (!vos_inc_enter(cont, &akey->inc, epoch, &view.punch))
		return false;
	switch (akey->type) {
	case VOS_AKEY_SINGLE:
		return vos_sv_find(pool, akey, &view) != NULL;
	case VOS_AKEY_ARRAY:
		return array_visible(pool, akey, &view);
	default:
		return false;
	}
}

bool
vos_dkey_visible(struct vos_cont *cont, struct vos_key_df *dkey, daos_epoch_t epoch, struct vos_ver punch)
{
	struct vos_pool       *pool = cont->pool;
	struct vos_btree       tree = vos_key_tree(pool, &dkey->akeys);
	struct vos_btree_cur   cur;
	struct vos_key_ent_df *ent;

	if (!vos_inc_enter(cont, &dkey->inc, epoch, &punch))
		return false;
	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL;
	     ent = vos_btree_next(&tree, &cur))
		if (vos_akey_visible(cont, vos_key_of(pool, ent), epoch, punch) || umem_sight(pool->umem) != 0)
			return true;
	return false;
}

bool
vos_obj_visible(struct vos_cont *cont, struct vos_obj_df *obj, daos_epoch_t epoch)
{
	struct vos_pool       *pool = cont->pool;
	struct vos_btree       tree = vos_key_tree(pool, &obj->dkeys);
	struct vos_ver	       punch = VOS_VER_NONE;
	struct vos_btree_cur   cur;
	struct vos_key_ent_df *ent;

	if (!vos_inc_enter(cont, &obj->inc, epoch, &punch))
		return false;
	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL; ent = vos_btree_next(&tree, &cur)) {
		uint32_t scope = umem_scope_begin(pool->umem);
		bool     visible = vos_dkey_visible(cont, vos_key_of(pool, ent), epoch, punch);

		umem_scope_end(pool->umem, scope);
		if (visible || umem_sight(pool->umem) != 0)
			return true;
	}
	return false;
}

bool
vos_name_visible(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct vos_pool	    *pool = cont->pool;
	struct vos_obj_df   *obj = vos_obj_find(pool, cont->df, &oid);
	struct vos_ver	     punch = VOS_VER_NONE;
	struct vos_key_probe probe;
	struct vos_key_df   *key;

	if (obj == NULL || vos_key_probe_init(&probe, vos_dkey_kind(oid), dkey) != 0)
		return false;
	(void)vos_inc_enter(cont, &obj->inc, epoch, &punch);
	key = vos_key_find(pool, &obj->dkeys, &probe);
	if (key == NULL || akey == NULL)
		return key != NULL && vos_dkey_visible(cont, key, epoch, punch);
	if (vos_key_probe_init(&probe, vos_akey_kind(oid), akey) != 0)
		return false;
	(void)vos_inc_enter(cont, &key->inc, epoch, &punch);
	key = vos_key_find(pool, &key->akeys, &probe);
	return key != NULL && vos_akey_visible(cont, key, epoch, punch);
}
