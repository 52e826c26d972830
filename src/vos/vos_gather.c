/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Each function walks one level, and returns false where the slice ends. @resumes: all levels above are at g->pos. */
#include "vos/vos_gather.h"

#include "vos/vos_heat.h"

#define SLICE_CREDITS 384u /**< records and values; a key with one value takes three */

static bool
spend(struct vos_gather *g)
{
	if (g->credits == 0)
		return false;
	g->credits--;
	return true;
}

static bool
offer(struct vos_gather *g, struct vos_key_df *akey, const struct vos_ext *x, uint64_t hash)
{
	struct vos_bytes bytes = vos_move_loose(g->pool, x);

	if (bytes.nr == 0)
		return true;
	if (x->epoch >= g->young || (g->spared != NULL && vos_heat_has(g->spared, hash))) {
		g->spared_bytes += bytes.nr;
		return true;
	}
	if (g->bytes + bytes.nr > g->room_bytes)
		return false;
	(void)umem_ptr(g->pool->umem, x->addr - x->delta);
	g->found[g->nr++] = (struct vos_gathered){akey, *x, bytes};
	g->bytes += bytes.nr;
	return true;
}

static bool
pieces_walk(struct vos_gather *g, struct vos_key_df *akey, uint64_t hash, bool resumes)
{
	struct vos_piece_pos pos = resumes ? g->pos.piece : (struct vos_piece_pos){0}, next = pos;
	struct vos_ext       x;

	for (; vos_piece_next(g->pool, akey, &next, &x); pos = next) {
		if (!spend(g) || !offer(g, akey, &x, hash)) {
			g->piece = pos;
			return false;
		}
	}
	return true;
}

/** The first entry of a level. *@resumes stays if that is the one at @key; NULL: the position has none. */
static void *
level_enter(const struct vos_btree *tree, const void *key, bool *resumes, struct vos_btree_cur *cur)
{
	bool seeks = *resumes && key != NULL;

	*resumes = seeks && vos_btree_find(tree, key) != NULL;
	return vos_btree_probe(tree, seeks ? VOS_BTREE_GE : VOS_BTREE_FIRST, key, cur);
}

static const struct vos_key_probe *
probe_of(const struct vos_key_pos *pos)
{
	return pos->set ? &pos->probe : NULL;
}

static bool
akeys_walk(struct vos_gather *g, struct vos_key_df *dkey, uint64_t dkey_ord, bool resumes)
{
	struct vos_btree     tree = vos_key_tree(g->pool, &dkey->akeys);
	struct vos_btree_cur cur;

	for (const struct vos_key_ent_df *ent = level_enter(&tree, probe_of(&g->pos.keys[1]), &resumes, &cur); ent != NULL;
	     ent = vos_btree_next(&tree, &cur), resumes = false) {
		struct vos_key_df *akey = vos_key_of(g->pool, ent);

		g->keys[1] = akey;
		if (!spend(g) || !pieces_walk(g, akey, vos_heat_hash(g->cont->cont, &g->obj->oid, dkey_ord, ent->ord), resumes))
			return false;
	}
	g->keys[1] = NULL;
	return true;
}

static bool
dkeys_walk(struct vos_gather *g, struct vos_obj_df *obj, bool resumes)
{
	struct vos_btree     tree = vos_key_tree(g->pool, &obj->dkeys);
	struct vos_btree_cur cur;

	for (const struct vos_key_ent_df *ent = level_enter(&tree, probe_of(&g->pos.keys[0]), &resumes, &cur); ent != NULL;
	     ent = vos_btree_next(&tree, &cur), resumes = false) {
		struct vos_key_df *dkey = vos_key_of(g->pool, ent);

		g->keys[0] = dkey;
		if (!spend(g) || !akeys_walk(g, dkey, ent->ord, resumes))
			return false;
	}
	g->keys[0] = NULL;
	return true;
}

/** Cells stay: they are put right where they are (vos_extent_correct()), which must not put the values of others at risk. */
static bool
objs_walk(struct vos_gather *g, struct vos_cont_df *cont, bool resumes)
{
	struct vos_btree     tree = vos_obj_tree(g->pool, cont);
	struct vos_btree_cur cur;

	for (g->obj = level_enter(&tree, g->pos.has_obj ? &g->pos.oid : NULL, &resumes, &cur); g->obj != NULL;
	     g->obj = vos_btree_next(&tree, &cur), resumes = false) {
		if (!spend(g))
			return false;
		if (!uoid_has_cells(g->obj->oid.id_shard) && !dkeys_walk(g, umem_ptr(g->pool->umem, g->obj->obj), resumes))
			return false;
	}
	return true;
}

void
vos_gather_slice(void *gather)
{
	struct vos_gather   *g = gather;
	struct vos_btree     tree = vos_cont_tree(g->pool);
	struct vos_btree_cur cur;
	bool                 resumes = true;

	g->nr = g->bytes = 0;
	g->spared_bytes = 0;
	g->credits = SLICE_CREDITS;
	g->obj = NULL;
	g->keys[0] = g->keys[1] = NULL;
	g->piece = (struct vos_piece_pos){0};
	for (g->cont = level_enter(&tree, g->pos.has_cont ? g->pos.cont : NULL, &resumes, &cur); g->cont != NULL;
	     g->cont = vos_btree_next(&tree, &cur), resumes = false)
		if (!spend(g) || !objs_walk(g, umem_ptr(g->pool->umem, g->cont->cont), resumes))
			return;
}

int
vos_gather_advance(struct vos_gather *g)
{
	struct vos_gather_pos *pos = &g->pos;
	int                    rc = 0;

	pos->has_cont = g->cont != NULL;
	if (pos->has_cont)
		uuid_copy(pos->cont, g->cont->uuid);
	pos->has_obj = g->obj != NULL;
	if (pos->has_obj)
		pos->oid = g->obj->oid;
	for (size_t i = 0; i < ARRAY_NR(pos->keys); i++) {
		pos->keys[i].set = false;
		if (rc == 0 && g->keys[i] != NULL)
			rc = vos_key_pos_set(&pos->keys[i], g->keys[i]);
	}
	pos->piece = g->piece;
	return rc;
}

void
vos_gather_fini(struct vos_gather *g)
{
	for (size_t i = 0; i < ARRAY_NR(g->pos.keys); i++)
		vos_key_pos_fini(&g->pos.keys[i]);
}
