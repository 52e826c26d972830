/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Stores lost ranges: one array for each object, in a tree of the pool. */
#define D_LOGFAC LOG_FAC_VOS

#include <endian.h>
#include <stdlib.h>
#include "base/log.h"
#include "vos/vos_lost_int.h"

#define KEY_BYTES offsetof(struct vos_lost_ent_df, ranges)

/* ---- positions ---- */

void
vos_pos_set(uint8_t *pos, const struct vos_key_probe *key)
{
	memset(pos, 0, VOS_POS_BYTES);
	memcpy(pos, &(uint64_t){htobe64(key->ord)}, sizeof(uint64_t));
	if (key->kind != VOS_KEY_LEX)
		return;
	memcpy(pos, key->buf, MIN_OF(key->bytes, VOS_POS_BYTES - 1));
	pos[VOS_POS_BYTES - 1] = MIN_OF(key->bytes, VOS_POS_BYTES);
}

static void
bounds_set(enum vos_key_kind kind, const daos_key_t *key, uint8_t *lo, uint8_t *hi)
{
	struct vos_key_probe probe;

	if (vos_key_probe_init(&probe, kind, key) == 0) {
		vos_pos_set(lo, &probe);
		memcpy(hi, lo, VOS_POS_BYTES);
	} else {
		memset(lo, 0, VOS_POS_BYTES);
		memset(hi, 0xff, VOS_POS_BYTES);
	}
}

void
vos_span_of(daos_unit_oid_t oid, const daos_key_t *dkey, const daos_key_t *akey, struct vos_span *ret_span)
{
	bounds_set(vos_dkey_kind(oid), dkey, ret_span->lo.dkey, ret_span->hi.dkey);
	bounds_set(vos_akey_kind(oid), akey, ret_span->lo.akey, ret_span->hi.akey);
}

static bool
is_before(const struct vos_pos *a, const struct vos_pos *b)
{
	return memcmp(a, b, sizeof(*a)) < 0;
}

bool
vos_span_overlaps(const struct vos_span *a, const struct vos_span *b)
{
	return !is_before(&a->hi, &b->lo) && !is_before(&b->hi, &a->lo);
}

bool
vos_span_contains(const struct vos_span *outer, const struct vos_span *inner)
{
	return !is_before(&inner->lo, &outer->lo) && !is_before(&outer->hi, &inner->hi);
}

void
vos_span_clip(struct vos_span *span, const struct vos_span *other)
{
	if (is_before(&span->lo, &other->lo))
		span->lo = other->lo;
	if (is_before(&other->hi, &span->hi))
		span->hi = other->hi;
}

int
vos_lost_list_add(struct vos_lost_list *list, const struct vos_lost_range *range)
{
	if (list->nr == list->cap) {
		struct vos_lost_range *v = realloc(list->v, (2 * list->cap + 1) * sizeof(*v));

		if (v == NULL)
			return -DER_NOMEM;
		list->v = v;
		list->cap = 2 * list->cap + 1;
	}
	list->v[list->nr++] = *range;
	return 0;
}

/* ---- remnants ---- */

bool
vos_lost_has_remnant(const struct vos_lost_range *range, const struct vos_remnant *remnant)
{
	for (const struct vos_remnant *has = range->remnants; has < range->remnants + VOS_REMNANT_NR; has++)
		if (has->epoch == remnant->epoch && has->death >= remnant->death && has->lo <= remnant->lo &&
		    remnant->hi <= has->hi)
			return true;
	return remnant->lo >= remnant->hi;
}

bool
vos_lost_add_remnant(struct vos_lost_range *range, struct vos_remnant remnant)
{
	struct vos_remnant *slot = NULL;

	if (vos_lost_has_remnant(range, &remnant))
		return true;
	for (struct vos_remnant *has = range->remnants; has < range->remnants + VOS_REMNANT_NR; has++) {
		if (has->epoch == remnant.epoch && has->death == remnant.death && has->lo <= remnant.hi && remnant.lo <= has->hi) {
			remnant.lo = MIN_OF(remnant.lo, has->lo);
			remnant.hi = MAX_OF(remnant.hi, has->hi);
			*has = (struct vos_remnant){0};
		}
		if (slot == NULL && has->hi == 0)
			slot = has;
	}
	if (slot != NULL)
		*slot = remnant;
	return slot != NULL;
}

/* ---- the tree ---- */

static int
ent_cmp(const struct umem *u, const void *ent, const void *key)
{
	return memcmp(ent, key, KEY_BYTES);
}

static const struct vos_btree_class lost_class = {sizeof(struct vos_lost_ent_df), KEY_BYTES, 16, ent_cmp};

/** NULL: the root of an older pool has stayed short, because its heap was full. */
static struct vos_root_df *
root_of(const struct vos_pool *pool)
{
	return umem_root_bytes(pool->umem) >= sizeof(struct vos_root_df) ? (struct vos_root_df *)pool->df : NULL;
}

struct vos_btree
vos_lost_tree(const struct vos_pool *pool)
{
	return (struct vos_btree){pool->umem, &lost_class, &((struct vos_root_df *)pool->df)->lost_ranges};
}

uint32_t
vos_pool_lost_nr(const struct vos_pool *pool)
{
	return vos_has_lost(pool) ? vos_lost_tree(pool).df->nr : 0;
}

const struct vos_lost_range *
vos_lost_find(const struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, uint32_t *ret_nr)
{
	struct vos_btree        tree = vos_lost_tree(pool);
	struct vos_lost_ent_df  key = {.oid = oid};
	struct vos_lost_ent_df *ent;

	uuid_copy(key.cont, cont);
	ent = vos_has_lost(pool) ? vos_btree_find(&tree, &key) : NULL;
	*ret_nr = ent == NULL ? 0 : (uint32_t)ent->nr;
	return ent == NULL ? NULL : umem_range(pool->umem, ent->ranges, ent->nr * sizeof(struct vos_lost_range));
}

int
vos_lost_get(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, struct vos_lost_list *list)
{
	uint32_t                     nr;
	const struct vos_lost_range *ranges = vos_lost_find(pool, cont, oid, &nr);
	int                          rc = 0;

	for (uint32_t i = 0; i < nr && rc == 0; i++)
		rc = vos_lost_list_add(list, &ranges[i]);
	return vos_sighted(pool, rc);
}

int
vos_lost_get_all(struct vos_pool *pool, struct vos_lost_list *list)
{
	struct vos_btree     tree = vos_lost_tree(pool);
	struct vos_btree_cur cur;
	int                  rc = 0;

	if (!vos_has_lost(pool))
		return 0;
	for (const struct vos_lost_ent_df *ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL && rc == 0;
	     ent = vos_btree_next(&tree, &cur))
		rc = vos_lost_get(pool, ent->cont, ent->oid, list);
	return vos_sighted(pool, rc);
}

/** Lists find an object only by its record. */
static int
object_ensure(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid)
{
	struct vos_btree              conts = vos_cont_tree(pool);
	const struct vos_cont_ent_df *ent = vos_btree_find(&conts, cont);
	struct vos_obj_df            *obj;

	return ent == NULL ? 0 : vos_obj_make(pool, umem_ptr(pool->umem, ent->cont), &oid, &obj);
}

int
vos_lost_put(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, const struct vos_lost_list *list)
{
	struct vos_btree              tree = vos_lost_tree(pool);
	struct vos_lost_ent_df        ent = {.oid = oid, .nr = list->nr};
	const struct vos_lost_ent_df *old;
	size_t                        bytes = list->nr * sizeof(*list->v);
	int                           rc = 0;

	if (root_of(pool) == NULL)
		return list->nr == 0 ? 0 : -DER_NOSPACE;
	uuid_copy(ent.cont, cont);
	old = vos_btree_find(&tree, &ent);
	if (old != NULL)
		rc = umem_free(pool->umem, old->ranges) ?: vos_btree_delete(&tree, &ent);
	if (rc != 0 || list->nr == 0)
		return rc;
	rc = vos_tx_format(pool, VOS_POOL_VERSION_LOST) ?: umem_alloc(pool->umem, bytes, &ent.ranges);
	if (rc != 0)
		return rc;
	memcpy(umem_ptr(pool->umem, ent.ranges), list->v, bytes);
	return vos_btree_insert(&tree, &ent, &ent) ?: object_ensure(pool, cont, oid);
}

MAY_YIELD int
vos_lost_set(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, const struct vos_lost_list *list)
{
	struct vos_cont *open;

	d_list_for_each(open, &pool->conts, link)
		if (uuid_compare(open->df->uuid, cont) == 0)
			open->revisit_from = 0; /* Aggregation has spared the old ranges. */
	vos_tx_begin(pool);
	return vos_tx_end(pool, NULL, vos_lost_put(pool, cont, oid, list));
}

MAY_YIELD int
vos_lost_prune(struct vos_pool *pool)
{
	struct vos_btree     conts = vos_cont_tree(pool);
	struct vos_lost_list all = {0};
	int                  rc = vos_lost_get_all(pool, &all);

	for (size_t i = 0; i < all.nr && rc == 0; i++)
		if (vos_btree_find(&conts, all.v[i].cont) == NULL)
			rc = vos_sighted(pool, 0) ?: vos_lost_set(pool, all.v[i].cont, all.v[i].oid, &(struct vos_lost_list){0});
	free(all.v);
	return rc;
}

daos_epoch_t
vos_pool_return_epoch(const struct vos_pool *pool)
{
	return root_of(pool) == NULL ? 0 : root_of(pool)->return_epoch;
}

MAY_YIELD int
vos_pool_set_return_epoch(struct vos_pool *pool, daos_epoch_t epoch)
{
	struct vos_root_df *root = root_of(pool);
	int                 rc;

	if (root == NULL)
		return 0;
	vos_tx_begin(pool);
	rc = umem_tx_add(pool->umem, &root->return_epoch, sizeof(root->return_epoch));
	if (rc == 0)
		root->return_epoch = epoch;
	return vos_tx_end(pool, NULL, rc);
}
