/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Cuts lost pages out of the trees. A walk over copies of all records plans patches that remove each reference to such a page, and
 * notes the keys that go with them. One transaction then replaces the pages, applies the patches and stores the lost ranges.
 *
 * The unit of loss is an akey, so nothing is cut if one has both lost and readable values. Of a small extent that reaches into a
 * lost page, the rest stays as a remnant. Records below a lost one are not found any more, so their heap space stays allocated.
 * Throughout, DATA_LOSS means that the record at hand is lost, and DF_INVAL that the shard cannot do without it.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include "base/log.h"
#include "bio/bio.h"
#include "umem/umem_loss.h"
#include "vos/vos_change_index.h"
#include "vos/vos_dtx_rec.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_lost_int.h"

#define SLICE_NR          256u           /**< nodes between two yields */
#define RECOUNT_BYTES_MAX (256ull << 20) /**< A recount does not yield, and keeps the whole heap in memory. */

struct patch {
	struct patch *next;
	umem_off_t    off;
	size_t        bytes;
	uint8_t       data[];
};

/** A remnant that the transaction puts back into its akey. */
struct rescue {
	struct rescue *next;
	umem_off_t     akey;
	struct vos_ext ext;
};

struct excision {
	struct vos_pool      *pool;
	struct umem_loss      loss;
	struct patch         *patches;
	struct rescue        *rescues;
	struct vos_ext_list   remnants; /**< of the akey at which the walk stands */
	struct vos_lost_list  lost;
	struct vos_lost_range at; /**< The container, the object and the dkey at which the walk stands. */
	struct vos_live_df    last_extent;
	uint32_t              node_nr;
	bool                  is_in_garbage;
	bool                  needs_recount;
};

static int
patch_add(struct excision *ex, umem_off_t off, const void *data, size_t bytes)
{
	struct patch *patch = malloc(sizeof(*patch) + bytes);

	if (patch == NULL)
		return -DER_NOMEM;
	*patch = (struct patch){ex->patches, off, bytes};
	memcpy(patch->data, data, bytes);
	ex->patches = patch;
	return 0;
}

static int
bytes_check(const struct excision *ex, umem_off_t off, uint64_t bytes)
{
	return umem_loss_hits(&ex->loss, off, bytes) ? -DER_DATA_LOSS : 0;
}

static int
require(const struct excision *ex, int rc, const char *what)
{
	if (rc != -DER_DATA_LOSS)
		return rc;
	D_ERROR("pool " DF_UUID ": a lost page held %s, so the shard cannot be repaired in place", DP_UUID(ex->pool->uuid), what);
	return -DER_DF_INVAL;
}

/* ---- any tree ---- */

struct walk {
	struct excision *ex;
	uint32_t         ent_bytes, key_bytes;
	/** Checks what a leaf's entry refers to. It may be NULL. */
	MAY_YIELD int (*visit)(struct walk *walk, const void *ent);
	/**
	 * The entries from @first up to @end are dropped; NULL: there is no such bound. Both are the same for one entry.
	 * Without this function, any loss ends the walk.
	 */
	int (*drop)(struct walk *walk, const void *first, const void *end);
	uint32_t left_nr;
};

MAY_YIELD static int node_walk(struct walk *walk, umem_off_t off, uint32_t depth, uint8_t *key, const void *end, bool *ret_stays);

MAY_YIELD static int
entry_walk(struct walk *walk, uint8_t *ent, uint32_t depth, const void *end, bool *ret_stays)
{
	umem_off_t child;
	int        rc;

	if (depth > 1) {
		memcpy(&child, ent + walk->key_bytes, sizeof(child));
		return node_walk(walk, child, depth - 1, ent, end, ret_stays);
	}
	rc = walk->visit == NULL ? 0 : walk->visit(walk, ent);
	*ret_stays = rc == 0;
	walk->left_nr += rc == 0;
	return rc == -DER_DATA_LOSS && walk->drop != NULL ? walk->drop(walk, ent, ent) : rc;
}

/** Builds in @now what remains of the node @was. */
MAY_YIELD static int
entries_walk(struct walk *walk, const struct vos_btree_node_df *was, struct vos_btree_node_df *now, uint32_t depth, size_t stride,
	     const void *end)
{
	int rc = 0;

	memcpy(now, was, sizeof(*now));
	now->nr = 0;
	for (uint32_t i = 0; i < was->nr && rc == 0; i++) {
		uint8_t *ent = memcpy(now->ents + now->nr * stride, was->ents + i * stride, stride);
		bool     stays = false;

		rc = entry_walk(walk, ent, depth, i + 1 < was->nr ? was->ents + (i + 1) * stride : end, &stays);
		now->nr += stays;
	}
	return rc;
}

/** @key: the parent's copy of the node's first key, which is kept exact. NULL for a root. */
MAY_YIELD static int
node_walk(struct walk *walk, umem_off_t off, uint32_t depth, uint8_t *key, const void *end, bool *ret_stays)
{
	struct vos_btree_node_df head = {0}, *was, *now;
	size_t                   stride = depth == 1 ? walk->ent_bytes : walk->key_bytes + sizeof(umem_off_t), bytes;
	int                      rc = umem_loss_read(&walk->ex->loss, off, sizeof(head), &head);

	*ret_stays = false;
	if (++walk->ex->node_nr % SLICE_NR == 0)
		ult_yield();
	bytes = sizeof(head) + head.nr * stride;
	rc = rc ?: bytes_check(walk->ex, off, bytes);
	if (rc != 0)
		return rc == -DER_DATA_LOSS && walk->drop != NULL ? walk->drop(walk, key, end) : rc;
	was = calloc(2, bytes);
	if (was == NULL)
		return -DER_NOMEM;
	now = (void *)((uint8_t *)was + bytes);
	rc = umem_loss_read(&walk->ex->loss, off, bytes, was) ?: entries_walk(walk, was, now, depth, stride, end);
	*ret_stays = rc == 0 && now->nr > 0;
	if (*ret_stays && key != NULL)
		memcpy(key, now->ents, walk->key_bytes);
	if (*ret_stays && memcmp(was, now, bytes) != 0)
		rc = patch_add(walk->ex, off, now, bytes);
	free(was);
	return rc;
}

/** @off: where @df lies in the heap. Only a walk that drops entries needs it. */
MAY_YIELD static int
tree_walk(struct walk *walk, struct vos_btree_df df, umem_off_t off)
{
	bool stays = false;
	int  rc = df.depth > VOS_BTREE_DEPTH_MAX ? -DER_DF_INVAL : 0;

	if (rc == 0 && df.depth > 0)
		rc = node_walk(walk, df.root, df.depth, NULL, NULL, &stays);
	if (rc != 0 || walk->drop == NULL || walk->left_nr == df.nr)
		return rc;
	df.nr = walk->left_nr;
	return patch_add(walk->ex, off, stays ? &df : &(struct vos_btree_df){0}, sizeof(df));
}

/** Errors: DATA_LOSS any part of it is lost */
MAY_YIELD static int
tree_check(struct excision *ex, struct vos_btree tree, int (*visit)(struct walk *walk, const void *ent))
{
	return tree_walk(&(struct walk){ex, tree.cls->ent_bytes, tree.cls->key_bytes, visit}, *tree.df, UMEM_NULL);
}

/* ---- values ---- */

MAY_YIELD static int
blob_check(const struct excision *ex, uint64_t addr)
{
	struct vos_blob_df blob;

	return umem_loss_read(&ex->loss, addr - sizeof(blob), sizeof(blob), &blob) ?: bytes_check(ex, addr, blob.bytes);
}

MAY_YIELD static int
extent_check(const struct excision *ex, uint32_t flags, uint64_t addr, uint32_t delta)
{
	if (vos_media_is(flags, VOS_MEDIA_PARCEL))
		return blob_check(ex, addr);
	return vos_media_is(flags, VOS_MEDIA_HEAP) ? blob_check(ex, addr - delta) : 0;
}

MAY_YIELD static int
single_visit(struct walk *walk, const void *ent)
{
	const struct vos_sv_df *sv = ent;

	if (vos_media_is(sv->flags, VOS_MEDIA_HEAP))
		return bytes_check(walk->ex, sv->addr, sv->bytes);
	return extent_check(walk->ex, sv->flags, sv->addr, 0);
}

MAY_YIELD static int
live_visit(struct walk *walk, const void *ent)
{
	const struct vos_live_df *live = ent;

	return extent_check(walk->ex, live->flags, live->addr, live->delta);
}

MAY_YIELD static int
hist_visit(struct walk *walk, const void *ent)
{
	const struct vos_hist_df *hist = ent;

	return extent_check(walk->ex, hist->flags, hist->addr, hist->delta);
}

MAY_YIELD static int
values_check(struct excision *ex, struct vos_key_df *akey)
{
	struct vos_evt evt = vos_akey_evt(ex->pool, akey);
	int            rc;

	if (akey->type == VOS_AKEY_ARRAY)
		return tree_check(ex, evt_live_tree(&evt), live_visit) ?: tree_check(ex, evt_hist_tree(&evt), hist_visit);
	if (akey->type != VOS_AKEY_SINGLE)
		return 0;
	rc = akey->sv.cur.epoch == 0 ? 0 : single_visit(&(struct walk){ex}, &akey->sv.cur);
	return rc ?: tree_check(ex, vos_sv_tree(ex->pool, &akey->sv), single_visit);
}

/** Notes the records of @ext that lie in intact pages. Errors: DATA_LOSS for the others | NOMEM */
static int
remnants_find(struct excision *ex, const struct vos_ext *ext)
{
	int rc = 0;

	for (uint64_t first = 0, end, nr = ext->hi - ext->lo; first < nr && rc == 0; first = end + 1) {
		for (end = first; end < nr && bytes_check(ex, ext->addr + end * ext->rsize, ext->rsize) == 0;)
			end++;
		if (end > first)
			rc = vos_ext_list_add(&ex->remnants, (struct vos_ext[]){evt_ext_part(ext, ext->lo + first, ext->lo + end)});
	}
	return rc ?: -DER_DATA_LOSS;
}

/**
 * An extent in the heap counts as readable if it is larger than a block, or if only other bytes of its write are lost.
 * Most pages of small files hold a part of a smaller extent, so those do not prevent a cut. A cell is used only as a whole.
 */
MAY_YIELD static int
extent_part_visit(struct excision *ex, struct vos_ext ext)
{
	if (!vos_media_is(ext.flags, VOS_MEDIA_HEAP))
		return extent_check(ex, ext.flags, ext.addr, ext.delta) ?: -DER_EXIST;
	if (vos_ext_bytes(&ext) > BIO_BLOCK_BYTES || bytes_check(ex, ext.addr, vos_ext_bytes(&ext)) == 0)
		return -DER_EXIST;
	return uoid_has_cells(ex->at.oid.id_shard) ? -DER_DATA_LOSS : remnants_find(ex, &ext);
}

MAY_YIELD static int
live_part_visit(struct walk *walk, const void *ent)
{
	return extent_part_visit(walk->ex, evt_ext_of_live(ent));
}

MAY_YIELD static int
hist_part_visit(struct walk *walk, const void *ent)
{
	return extent_part_visit(walk->ex, evt_ext_of_hist(ent));
}

MAY_YIELD static int
single_part_visit(struct walk *walk, const void *ent)
{
	return single_visit(walk, ent) ?: -DER_EXIST;
}

static int
silent_drop(struct walk *walk, const void *first, const void *end)
{
	return 0;
}

/** @visit ends the walk with EXIST at the first readable entry. No entry stays, so no patch is planned. */
MAY_YIELD static int
readable_find(struct excision *ex, struct vos_btree tree, int (*visit)(struct walk *walk, const void *ent))
{
	struct walk walk = {ex, tree.cls->ent_bytes, tree.cls->key_bytes, visit, silent_drop};
	bool        stays;

	return tree.df->depth == 0 ? 0 : node_walk(&walk, tree.df->root, tree.df->depth, NULL, NULL, &stays);
}

/** This may be the last copy of @akey. Errors: DF_INVAL one of its extents or versions is readable */
MAY_YIELD static int
values_confirm_lost(struct excision *ex, struct vos_key_df *akey)
{
	struct vos_evt evt = vos_akey_evt(ex->pool, akey);
	int            rc;

	ex->remnants.nr = 0;
	if (ex->is_in_garbage)
		return 0;
	if (akey->type == VOS_AKEY_ARRAY) {
		rc = readable_find(ex, evt_live_tree(&evt), live_part_visit);
		rc = rc ?: readable_find(ex, evt_hist_tree(&evt), hist_part_visit);
	} else {
		rc = akey->sv.cur.epoch == 0 ? -DER_DATA_LOSS : single_part_visit(&(struct walk){ex}, &akey->sv.cur);
		if (rc == -DER_DATA_LOSS)
			rc = readable_find(ex, vos_sv_tree(ex->pool, &akey->sv), single_part_visit);
	}
	return rc == -DER_EXIST ? require(ex, -DER_DATA_LOSS, "a part of an akey whose other parts are readable") : rc;
}

/* ---- keys ---- */

struct key_walk {
	struct walk        walk;
	enum vos_key_level level;
	daos_epoch_t       epoch;               /**< of the parent's newest change */
	uint8_t            from[VOS_POS_BYTES]; /**< the position after the last readable key */
	size_t             open_nr;             /**< So many of the last ranges end before the next readable key. */
	bool               is_noted;            /**< The entry that is dropped next has its range already. */
};

static uint8_t *
half_of(const struct key_walk *keys, struct vos_pos *pos)
{
	return keys->level == VOS_DKEY ? pos->dkey : pos->akey;
}

static enum vos_key_kind
kind_of(const struct key_walk *keys)
{
	return keys->level == VOS_DKEY ? vos_dkey_kind(keys->walk.ex->at.oid) : vos_akey_kind(keys->walk.ex->at.oid);
}

/** Adds a range of all keys of this tree, which the caller narrows. */
static struct vos_lost_range *
range_add(struct key_walk *keys)
{
	struct excision       *ex = keys->walk.ex;
	struct vos_lost_range *range;

	if (vos_lost_list_add(&ex->lost, &ex->at) != 0)
		return NULL;
	range = &ex->lost.v[ex->lost.nr - 1];
	range->parent.level = keys->level == VOS_DKEY ? VOS_PARENT_OBJ : VOS_PARENT_DKEY;
	range->epoch = MIN_OF(keys->epoch, ex->pool->df->epoch_max);
	memset(half_of(keys, &range->span.lo), 0, VOS_POS_BYTES);
	memset(half_of(keys, &range->span.hi), 0xff, VOS_POS_BYTES);
	return range;
}

static int
keys_drop(struct walk *walk, const void *first, const void *end)
{
	struct key_walk       *keys = CONTAINER_OF(walk, struct key_walk, walk);
	struct vos_lost_range *range;
	uint8_t               *lo, *hi;

	if (keys->is_noted) {
		keys->is_noted = false;
		return 0;
	}
	range = range_add(keys);
	if (range == NULL)
		return -DER_NOMEM;
	lo = half_of(keys, &range->span.lo);
	hi = half_of(keys, &range->span.hi);
	if (first != NULL)
		vos_pos_set(lo, &(struct vos_key_probe){.ord = ((const struct vos_key_ent_df *)first)->ord});
	if (end != NULL)
		vos_pos_set(hi, &(struct vos_key_probe){.ord = ((const struct vos_key_ent_df *)end)->ord});
	if (kind_of(keys) == VOS_KEY_LEX) { /* Many keys can have one order number. */
		memset(hi + sizeof(uint64_t), 0xff, VOS_POS_BYTES - sizeof(uint64_t));
		if (memcmp(lo, keys->from, VOS_POS_BYTES) < 0)
			memcpy(lo, keys->from, VOS_POS_BYTES);
	}
	keys->open_nr++;
	return 0;
}

/** A readable key bounds the ranges on both sides, unless lost keys may share its position. */
static void
ranges_bound(struct key_walk *keys, const uint8_t *pos)
{
	struct vos_lost_list *lost = &keys->walk.ex->lost;
	bool                  is_shared = pos[VOS_POS_BYTES - 1] == VOS_POS_BYTES;

	for (; keys->open_nr > 0; keys->open_nr--) {
		struct vos_span *span = &lost->v[lost->nr - keys->open_nr].span;
		uint8_t         *hi = half_of(keys, &span->hi);

		if (memcmp(hi, pos, VOS_POS_BYTES) < 0 || memcmp(half_of(keys, &span->lo), pos, VOS_POS_BYTES) > 0)
			continue;
		memcpy(hi, pos, VOS_POS_BYTES);
		if (!is_shared && memcmp(half_of(keys, &span->lo), pos, VOS_POS_BYTES) < 0)
			for (size_t i = VOS_POS_BYTES - 1; hi[i]-- == 0;)
				i--;
	}
	memcpy(keys->from, pos, VOS_POS_BYTES);
	keys->from[VOS_POS_BYTES - 1] += !is_shared;
}

static int
punches_check(const struct excision *ex, const struct vos_inc_df *inc)
{
	return inc->punch_nr > 1 ? bytes_check(ex, inc->punches, inc->punch_nr * sizeof(struct vos_punch_df)) : 0;
}

/** Reads the record without its key, and sets *@ret_key_off to that. */
MAY_YIELD static int
key_read(const struct excision *ex, umem_off_t off, struct vos_key_df *key, umem_off_t *ret_key_off)
{
	int rc = umem_loss_read(&ex->loss, off, VOS_DKEY_BYTES, key);

	if (rc == 0 && key->level == VOS_AKEY)
		rc = umem_loss_read(&ex->loss, off, VOS_AKEY_BYTES, key);
	if (rc != 0)
		return rc;
	*ret_key_off = off + (key->level == VOS_AKEY ? VOS_AKEY_BYTES : VOS_DKEY_BYTES);
	return bytes_check(ex, *ret_key_off, key->key_bytes) ?: punches_check(ex, &key->inc);
}

MAY_YIELD static int
last_visit(struct walk *walk, const void *ent)
{
	walk->ex->last_extent = *(const struct vos_live_df *)ent;
	return 0;
}

/** The record of the akey at @off stays with its punches, and its remnants replace its extents. */
static int
remnants_keep(struct excision *ex, struct vos_lost_range *range, umem_off_t off)
{
	for (const struct vos_ext *ext = ex->remnants.exts; ext < ex->remnants.exts + ex->remnants.nr; ext++) {
		struct rescue *rescue;

		if (!vos_lost_add_remnant(range, (struct vos_remnant){ext->lo, ext->hi, ext->epoch, ext->death}))
			return require(ex, -DER_DATA_LOSS, "parts of many extents of an akey");
		rescue = malloc(sizeof(*rescue));
		if (rescue == NULL)
			return -DER_NOMEM;
		*rescue = (struct rescue){ex->rescues, off, *ext};
		ex->rescues = rescue;
	}
	return patch_add(ex, off + offsetof(struct vos_key_df, evt), &(struct vos_evt_df){0}, sizeof(struct vos_evt_df));
}

/** The record of @akey is readable, so it tells more than its parent about the lost values. */
MAY_YIELD static int
akey_drop(struct key_walk *keys, struct vos_key_df *akey, umem_off_t off, const uint8_t *pos)
{
	struct excision       *ex = keys->walk.ex;
	struct vos_evt         evt = vos_akey_evt(ex->pool, akey);
	struct vos_lost_range *range = range_add(keys);

	if (range == NULL)
		return -DER_NOMEM;
	memcpy(range->span.lo.akey, pos, VOS_POS_BYTES);
	memcpy(range->span.hi.akey, pos, VOS_POS_BYTES);
	range->parent.level = VOS_PARENT_AKEY;
	/* Writes arrive in any order, so the newest change vouches only for an akey that consists of that one write. */
	if (akey->type == VOS_AKEY_SINGLE && akey->inc.punch_nr == 0 && akey->sv.cur.epoch == akey->inc.change_epoch &&
	    vos_sv_tree(ex->pool, &akey->sv).df->nr == 0)
		range->parent.change_epoch = akey->inc.change_epoch;
	if (akey->inc.punch_nr == 0)
		range->epoch = akey->inc.change_epoch;
	if (akey->inc.punch_nr == 0 && akey->type == VOS_AKEY_ARRAY && akey->evt.live.nr > 0 &&
	    tree_check(ex, evt_live_tree(&evt), last_visit) == 0) {
		range->array_end = ex->last_extent.hi;
		range->rsize = ex->last_extent.rsize;
	}
	if (ex->remnants.nr > 0)
		return remnants_keep(ex, range, off);
	keys->is_noted = true;
	return -DER_DATA_LOSS;
}

MAY_YIELD static int keys_walk(struct excision *ex, enum vos_key_level level, const struct vos_inc_df *inc, struct vos_btree_df df,
			       umem_off_t off);

MAY_YIELD static int
key_walk_below(struct excision *ex, struct vos_key_df *key, umem_off_t off)
{
	if (key->level == VOS_AKEY)
		return values_check(ex, key);
	return keys_walk(ex, VOS_AKEY, &key->inc, key->akeys, off + offsetof(struct vos_key_df, akeys));
}

MAY_YIELD static int
key_visit(struct walk *walk, const void *entry)
{
	const struct vos_key_ent_df *ent = entry;
	struct key_walk             *keys = CONTAINER_OF(walk, struct key_walk, walk);
	struct vos_key_df            key;
	uint8_t                      prefix[VOS_POS_BYTES], pos[VOS_POS_BYTES];
	umem_off_t                   key_off;
	int                          rc = key_read(walk->ex, ent->key, &key, &key_off);

	rc = rc ?: umem_loss_read(&walk->ex->loss, key_off, MIN_OF(key.key_bytes, VOS_POS_BYTES), prefix);
	if (rc != 0)
		return rc;
	if (key.level != keys->level)
		return -DER_DF_INVAL;
	vos_pos_set(pos, &(struct vos_key_probe){ent->ord, prefix, key.key_bytes, key.kind});
	ranges_bound(keys, pos);
	if (key.level == VOS_DKEY) {
		memcpy(walk->ex->at.span.lo.dkey, pos, VOS_POS_BYTES);
		memcpy(walk->ex->at.span.hi.dkey, pos, VOS_POS_BYTES);
	}
	rc = key_walk_below(walk->ex, &key, ent->key);
	return rc == -DER_DATA_LOSS ? (values_confirm_lost(walk->ex, &key) ?: akey_drop(keys, &key, ent->key, pos)) : rc;
}

MAY_YIELD static int
keys_walk(struct excision *ex, enum vos_key_level level, const struct vos_inc_df *inc, struct vos_btree_df df, umem_off_t off)
{
	const struct vos_btree_class *cls = vos_key_tree(ex->pool, &df).cls;
	struct key_walk               keys = {.walk = {ex, cls->ent_bytes, cls->key_bytes, key_visit, keys_drop}, .level = level};

	keys.epoch = vos_inc_newest(inc);
	return tree_walk(&keys.walk, df, off);
}

/* ---- objects and containers ---- */

MAY_YIELD static int
obj_visit(struct walk *walk, const void *entry)
{
	const struct vos_obj_ent_df *ent = entry;
	struct excision             *ex = walk->ex;
	struct vos_obj_df            obj;
	int                          rc = umem_loss_read(&ex->loss, ent->obj, sizeof(obj), &obj) ?: punches_check(ex, &obj.inc);

	ex->at.oid = ent->oid;
	vos_span_of(ent->oid, NULL, NULL, &ex->at.span);
	if (rc != 0)
		return rc;
	return keys_walk(ex, VOS_DKEY, &obj.inc, obj.dkeys, ent->obj + offsetof(struct vos_obj_df, dkeys));
}

/** Without a node of this tree, nobody can name the objects that are lost. */
static int
objs_drop(struct walk *walk, const void *first, const void *end)
{
	return first == NULL || first != end ? -DER_DATA_LOSS : vos_lost_list_add(&walk->ex->lost, &walk->ex->at);
}

MAY_YIELD static int
op_check(const struct excision *ex, umem_off_t off, size_t bytes)
{
	struct vos_dtx_op_df *op = malloc(bytes);
	struct vos_dtx_part   part = {0};
	int                   rc = op == NULL ? -DER_NOMEM : umem_loss_read(&ex->loss, off, bytes, op);

	while (rc == 0 && vos_dtx_part_next(op, &part)) {
		for (const struct vos_dtx_seg_df *seg = part.segs; seg < part.segs + part.df->seg_nr && rc == 0; seg++) {
			if (seg->media == VOS_MEDIA_HEAP && part.df->type == VOS_AKEY_SINGLE)
				rc = bytes_check(ex, seg->addr, seg->bytes);
			else
				rc = extent_check(ex, seg->media, seg->addr, 0);
		}
	}
	free(op);
	return rc;
}

MAY_YIELD static int
prepared_visit(struct walk *walk, const void *ent)
{
	const struct excision *ex = walk->ex;
	umem_off_t             off = ((const struct vos_dtx_ent_df *)ent)->value;
	struct vos_dtx_df      rec = {0};
	struct vos_dtx_op_df   op = {0};
	int rc = umem_loss_read(&ex->loss, off, sizeof(rec), &rec) ?: bytes_check(ex, off + sizeof(rec), rec.note_bytes);

	off = rec.ops;
	for (uint32_t i = 0; i < rec.op_nr && rc == 0; i++, off = op.next)
		rc = umem_loss_read(&ex->loss, off, sizeof(op), &op) ?: op_check(ex, off, sizeof(op) + op.body_bytes);
	return rc;
}

MAY_YIELD static int
cont_visit(struct walk *walk, const void *entry)
{
	const struct vos_cont_ent_df *ent = entry;
	struct excision              *ex = walk->ex;
	struct vos_cont_df            cont = {0};
	const struct vos_btree_class *cls = vos_obj_tree(ex->pool, &cont).cls;
	int                           rc = umem_loss_read(&ex->loss, ent->cont, sizeof(cont), &cont);

	uuid_copy(ex->at.cont, ent->uuid);
	rc = rc ?: tree_check(ex, vos_dtx_prepared_tree(ex->pool, &cont), prepared_visit);
	rc = rc ?: tree_check(ex, vos_dtx_committed_tree(ex->pool, &cont), NULL);
	if (rc != 0)
		return rc;
	return tree_walk(&(struct walk){ex, cls->ent_bytes, cls->key_bytes, obj_visit, objs_drop}, cont.objs,
			 ent->cont + offsetof(struct vos_cont_df, objs));
}

/* ---- the rest of the root ---- */

MAY_YIELD static int
garbage_item_walk(struct excision *ex, const struct vos_gc_df *gc)
{
	struct vos_key_df key;
	umem_off_t        key_off;

	if (gc->kind == VOS_GC_CONT)
		return cont_visit(&(struct walk){ex}, &(struct vos_cont_ent_df){.cont = gc->what});
	if (gc->kind == VOS_GC_OBJ)
		return obj_visit(&(struct walk){ex}, &(struct vos_obj_ent_df){.obj = gc->what});
	return key_read(ex, gc->what, &key, &key_off) ?: key_walk_below(ex, &key, gc->what);
}

/** Nobody reads garbage, so it gets no ranges. A broken queue is given up. */
MAY_YIELD static int
garbage_walk(struct excision *ex)
{
	struct vos_pool_df *df = ex->pool->df;
	struct vos_gc_df    gc = {.next = df->gc_head};
	size_t              range_nr = ex->lost.nr;
	int                 rc = 0;

	ex->is_in_garbage = true;
	for (uint64_t i = 0; i < df->gc_nr && rc == 0; i++)
		rc = umem_loss_read(&ex->loss, gc.next, sizeof(gc), &gc) ?: garbage_item_walk(ex, &gc);
	ex->is_in_garbage = false;
	ex->lost.nr = range_nr;
	static_assert(offsetof(struct vos_pool_df, gc_nr) == offsetof(struct vos_pool_df, gc_head) + 16, "head, tail and count");
	return rc != -DER_DATA_LOSS ? rc
				    : patch_add(ex, umem_off(ex->pool->umem, &df->gc_head), (uint64_t[3]){0}, sizeof(uint64_t[3]));
}

MAY_YIELD static int
change_visit(struct walk *walk, const void *ent)
{
	const struct vos_change_df *change = ent;

	return change->kind == VOS_CHANGE_PREFIX ? bytes_check(walk->ex, change->dkey, change->prefix_bytes) : 0;
}

/** An index can be most of the heap. So its readable entries stay for aggregation, which frees them and starts a new index. */
MAY_YIELD static int
index_visit(struct walk *walk, const void *entry)
{
	const struct vos_change_index_ent_df *ent = entry;
	struct vos_change_index_df            index;
	const struct vos_btree_class         *cls = vos_change_tree(walk->ex->pool, &index).cls;
	struct walk                           changes = {walk->ex, cls->ent_bytes, cls->key_bytes, change_visit, silent_drop};
	int                                   rc = umem_loss_read(&walk->ex->loss, ent->index, sizeof(index), &index);

	rc = rc ?: tree_walk(&changes, index.changes, ent->index + offsetof(struct vos_change_index_df, changes));
	if (rc != 0 || changes.left_nr == index.changes.nr)
		return rc;
	return patch_add(walk->ex, ent->index + offsetof(struct vos_change_index_df, complete_after), &(uint64_t){DAOS_EPOCH_MAX},
			 sizeof(index.complete_after));
}

/** Without one of its entries, the others would say that a snapshot is gone. So the tree of spared epochs goes as a whole. */
MAY_YIELD static int
peer_visit(struct walk *walk, const void *entry)
{
	const struct vos_peer_df *ent = entry;
	struct vos_btree_df       df;

	if (ent->peer != VOS_PEER_SPARED)
		return 0;
	return umem_loss_read(&walk->ex->loss, ent->epoch, sizeof(df), &df)
		       ?: tree_check(walk->ex, (struct vos_btree){walk->ex->pool->umem, &vos_spared_class, &df}, NULL);
}

MAY_YIELD static int
ranges_visit(struct walk *walk, const void *entry)
{
	const struct vos_lost_ent_df *ent = entry;

	return bytes_check(walk->ex, ent->ranges, ent->nr * sizeof(struct vos_lost_range));
}

/** A tree of the root that maps one number to another, and whose entries can be found again. */
MAY_YIELD static int
table_walk(struct excision *ex, struct vos_btree_df *df, int (*visit)(struct walk *walk, const void *ent))
{
	struct vos_root_df *root = (struct vos_root_df *)ex->pool->df;
	struct walk         walk = {ex, 2 * sizeof(uint64_t), sizeof(uint64_t), visit, silent_drop};
	int                 rc = tree_walk(&walk, *df, umem_off(ex->pool->umem, df));

	if (rc != 0 || walk.left_nr == df->nr)
		return rc;
	ex->needs_recount |= df == &root->pool.packs;
	if (df == &root->damaged_blocks)
		rc = patch_add(ex, umem_off(ex->pool->umem, &root->damage_lost), &(uint64_t){1}, sizeof(root->damage_lost));
	return rc;
}

MAY_YIELD static int
root_walk(struct excision *ex)
{
	struct vos_root_df *root = (struct vos_root_df *)ex->pool->df;
	int                 rc = require(ex, tree_check(ex, vos_lost_tree(ex->pool), ranges_visit), "the list of earlier losses");

	rc = rc ?: tree_check(ex, vos_cont_tree(ex->pool), cont_visit);
	rc = require(ex, rc, "a container's record, its index of objects, or its transactions");
	rc = rc ?: garbage_walk(ex);
	rc = rc ?: table_walk(ex, &root->pool.packs, NULL);
	rc = rc ?: table_walk(ex, &root->pool.peers, peer_visit);
	rc = rc ?: table_walk(ex, &root->damaged_blocks, NULL);
	rc = rc ?: table_walk(ex, &root->change_indexes, index_visit);
	/* A disk often fails in several places, so the scrubber begins a new pass. */
	rc = rc ?: patch_add(ex, umem_off(ex->pool->umem, root->pool.scrub), (uint64_t[2]){0}, sizeof(root->pool.scrub));
	ex->needs_recount |= umem_loss_hits(&ex->loss, root->pool.bitmap, vea_bitmap_bytes(root->pool.data_blk_nr));
	return rc;
}

/* ---- the transaction ---- */

static int
ranges_store(struct excision *ex)
{
	struct vos_lost_list of_object = {0};
	int                  rc = 0;

	for (size_t i = 0; i < ex->lost.nr && rc == 0; of_object.nr = 0) {
		const struct vos_lost_range *first = &ex->lost.v[i];

		rc = vos_lost_get(ex->pool, first->cont, first->oid, &of_object);
		for (; rc == 0 && i < ex->lost.nr && memcmp(first, &ex->lost.v[i], offsetof(struct vos_lost_range, span)) == 0; i++)
			rc = vos_lost_list_add(&of_object, &ex->lost.v[i]);
		rc = rc ?: vos_lost_put(ex->pool, first->cont, first->oid, &of_object);
	}
	free(of_object.v);
	return rc;
}

/** The bytes move, because the header of their blob may be lost. */
static int
rescue_apply(struct vos_pool *pool, const struct rescue *rescue)
{
	struct vos_evt evt = vos_akey_evt(pool, umem_range(pool->umem, rescue->akey, VOS_AKEY_BYTES));
	struct vos_ext ext = rescue->ext;
	const void    *bytes = umem_range(pool->umem, ext.addr, vos_ext_bytes(&ext));
	int            rc = vos_sighted(pool, 0) ?: vos_heap_put(&pool->space, bytes, vos_ext_bytes(&ext), &ext.addr);

	ext.delta = 0;
	rc = rc ?: evt_piece_insert(&evt, &ext);
	return rc != 0 || ext.death == UINT64_MAX ? rc : evt_gap_note(&evt, ext.death);
}

static int
plan_apply(struct excision *ex, bool recounts)
{
	struct vos_pool *pool = ex->pool;
	int              rc = umem_tx_replace_lost(&ex->loss);

	for (const struct patch *patch = ex->patches; patch != NULL && rc == 0; patch = patch->next) {
		void *at = umem_range(pool->umem, patch->off, patch->bytes);

		rc = vos_sighted(pool, 0) ?: umem_tx_add(pool->umem, at, patch->bytes);
		if (rc == 0)
			memcpy(at, patch->data, patch->bytes);
	}
	for (const struct rescue *rescue = ex->rescues; rescue != NULL && rc == 0; rescue = rescue->next)
		rc = rescue_apply(pool, rescue);
	rc = rc ?: ranges_store(ex);
	if (rc != 0 || !recounts)
		return rc;
	if (pool->df->data_blk_nr > 0)
		pool->bitmap = umem_range(pool->umem, pool->df->bitmap, vea_bitmap_bytes(pool->df->data_blk_nr));
	pool->space.packs = &pool->df->packs;
	return vos_sighted(pool, 0) ?: vos_pool_recount(pool);
}

/** Lost checksums become zeros. Their blocks are listed as damaged, so that other replicas repair them. */
static int
unverifiable_list(const struct excision *ex)
{
	const struct vos_pool_df *df = ex->pool->df;
	int                       rc = 0;

	if (df->csums == UMEM_NULL || bytes_check(ex, df->csums, vos_csum_bytes(df->data_blk_nr)) == 0)
		return 0;
	for (uint64_t first = 0; first < df->data_blk_nr && rc == 0; first += 64) {
		uint64_t              nr = MIN_OF(df->data_blk_nr - first, (uint64_t)64);
		struct vos_damaged_df lost = {.word = first / 64};

		if (bytes_check(ex, df->csums + vos_csum_bytes(first), vos_csum_bytes(nr)) == 0)
			continue;
		for (uint64_t i = 0; i < nr; i++)
			if (bytes_check(ex, df->csums + vos_csum_bytes(first + i), vos_csum_bytes(1)) != 0)
				lost.bits |= 1ULL << i;
		lost.bits &= *(const uint64_t *)umem_range(ex->pool->umem, df->bitmap + first / 8, sizeof(uint64_t));
		rc = lost.bits == 0 ? 0 : vos_damage_put(ex->pool, lost);
	}
	return rc;
}

MAY_YIELD static int
plan_commit(struct excision *ex)
{
	struct umem *u = ex->pool->umem;
	bool         recounts = umem_heap_size(u) - umem_free_bytes(u) <= RECOUNT_BYTES_MAX;
	int          rc = ex->needs_recount && !recounts ? require(ex, -DER_DATA_LOSS, "the allocation of data blocks") : 0;

	rc = rc ?: umem_loss_prepare(&ex->loss);
	if (rc != 0)
		return rc;
	umem_tx_begin(u);
	rc = vos_sighted(ex->pool, plan_apply(ex, recounts) ?: unverifiable_list(ex));
	if (rc == 0)
		rc = umem_tx_commit(u);
	else
		umem_tx_abort(u);
	if (rc != 0)
		umem_loss_abandon(&ex->loss, rc);
	return rc ?: umem_checkpoint(u);
}

MAY_YIELD int
vos_excise(struct vos_pool *pool, daos_epoch_t now)
{
	struct excision ex = {.pool = pool};
	int             rc;

	if (pool->df->version == VOS_POOL_VERSION_RELEASED || umem_root_bytes(pool->umem) < sizeof(struct vos_root_df))
		return -DER_DF_INVAL;
	ex.at = (struct vos_lost_range){.epoch = pool->df->epoch_max, .found_epoch = now};
	rc = umem_loss_find(pool->umem, &ex.loss);
	if (rc == 0 && ex.loss.nr > 0)
		rc = root_walk(&ex) ?: plan_commit(&ex);
	if (rc == 0 && ex.loss.nr > 0)
		D_WARN("pool " DF_UUID ": %u lost pages of metadata were replaced; they held %zu ranges of keys",
		       DP_UUID(pool->uuid), ex.loss.nr, ex.lost.nr);
	for (struct patch *patch; (patch = ex.patches) != NULL; free(patch))
		ex.patches = patch->next;
	for (struct rescue *rescue; (rescue = ex.rescues) != NULL; free(rescue))
		ex.rescues = rescue->next;
	vos_ext_list_fini(&ex.remnants);
	free(ex.lost.v);
	free(ex.loss.pages);
	return rc;
}
