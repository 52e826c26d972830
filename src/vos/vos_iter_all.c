/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing all versions of an akey's values, whoever may see them: single values by epoch; pieces of
 * an array that were overwritten, in the order of their tree, then those that were not, by offset.
 * The anchor is the key of the next one. What is written meanwhile moves pieces from the second part
 * to the first, behind the anchor or not: those may be missed or listed in two parts; what lies in
 * the range of epochs asked for does not move, if nobody writes there any more. With `reverse` the two parts change places: then
 * such pieces may be listed twice, but none is missed.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <string.h>
#include "base/log.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_iter_int.h"

/** The akey, punched or not; NULL: there is none. */
static int
akey_find(struct vos_iter *it, struct vos_key_df **ret_akey)
{
	const struct vos_iter_param *p = it->param;
	struct vos_obj_df	    *obj = vos_obj_find(it->pool, p->cont->df, &p->oid);
	struct vos_key_probe	     probe;
	struct vos_key_df	    *dkey = NULL;
	int			     rc;

	*ret_akey = NULL;
	rc = vos_key_probe_init(&probe, vos_dkey_kind(p->oid), &p->dkey);
	if (rc == 0 && obj != NULL)
		dkey = vos_key_find(it->pool, &obj->dkeys, &probe);
	if (rc == 0)
		rc = vos_key_probe_init(&probe, vos_akey_kind(p->oid), &p->akey);
	if (rc == 0 && dkey != NULL)
		*ret_akey = vos_key_find(it->pool, &dkey->akeys, &probe);
	return rc;
}

static int
entry_tell(struct vos_iter *it, const struct vos_ext *x, bool is_array)
{
	struct vos_iter_entry e = {.oid = it->param->oid,
				   .key = it->param->akey,
				   .recx = {x->lo, x->hi - x->lo},
				   .epoch = x->epoch,
				   .death = x->death,
				   .rsize = x->rsize,
				   .code = vos_media_code(x->flags, x->addr),
				   .is_array = is_array};

	if (x->epoch < it->param->epoch_lo || x->epoch > it->param->epoch)
		return 0;
	return it->cb(&e, it->arg);
}

static void
anchor_set(daos_anchor_t *anchor, const void *at, size_t bytes)
{
	memcpy(anchor->da_buf, at, bytes);
	anchor->da_type = DAOS_ANCHOR_TYPE_KEY;
}

static void
anchor_end(daos_anchor_t *anchor)
{
	anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
}

/** The oldest value at or after @epoch, and when the one after it was written. */
static const struct vos_sv_df *
sv_from(struct vos_pool *pool, struct vos_key_df *akey, uint64_t epoch, uint64_t *ret_death)
{
	struct vos_btree        tree = vos_sv_tree(pool, &akey->sv);
	const struct vos_sv_df *cur = &akey->sv.cur;
	struct vos_btree_cur	at;
	const struct vos_sv_df *sv = vos_btree_probe(&tree, VOS_BTREE_GE, &epoch, &at);
	const struct vos_sv_df *next;

	*ret_death = UINT64_MAX;
	if (sv == NULL)
		return cur->epoch != 0 && cur->epoch >= epoch ? cur : NULL;
	next = vos_btree_next(&tree, &at);
	*ret_death = next != NULL ? next->epoch : cur->epoch != 0 ? cur->epoch : UINT64_MAX;
	return sv;
}

/** In vos_piece_pos.live: which tree the list is in, and whether the other one is still to come. */
enum { HIST_FIRST, LIVE_LAST, LIVE_FIRST, HIST_LAST };

static bool
hist_from(const struct vos_evt *t, struct vos_piece_pos *pos, struct vos_ext *ret_ext)
{
	struct vos_btree          hist = evt_hist_tree(t);
	struct evt_hist_key       key = {pos->level, pos->lo, pos->epoch};
	const struct vos_hist_df *h = vos_btree_probe(&hist, VOS_BTREE_GE, &key, NULL);

	if (h == NULL)
		return false;
	*ret_ext = evt_ext_of_hist(h);
	*pos = (struct vos_piece_pos){pos->live, h->level, h->lo, h->epoch + 1};
	return true;
}

static bool
live_from(const struct vos_evt *t, struct vos_piece_pos *pos, struct vos_ext *ret_ext)
{
	struct vos_btree          live = evt_live_tree(t);
	const struct vos_live_df *l = vos_btree_probe(&live, VOS_BTREE_GE, &pos->lo, NULL);

	if (l == NULL)
		return false;
	*ret_ext = evt_ext_of_live(l);
	pos->lo = l->hi;
	return true;
}

static bool
piece_from(const struct vos_evt *t, struct vos_piece_pos *pos, struct vos_ext *ret_ext)
{
	if (pos->live == HIST_FIRST || pos->live == LIVE_FIRST) {
		if (pos->live == HIST_FIRST ? hist_from(t, pos, ret_ext) : live_from(t, pos, ret_ext))
			return true;
		*pos = (struct vos_piece_pos){.live = pos->live == HIST_FIRST ? LIVE_LAST : HIST_LAST};
	}
	return pos->live == HIST_LAST ? hist_from(t, pos, ret_ext) : live_from(t, pos, ret_ext);
}

bool
vos_piece_next(struct vos_pool *pool, struct vos_key_df *akey, struct vos_piece_pos *pos, struct vos_ext *ret_ext)
{
	struct vos_evt          evt = vos_akey_evt(pool, akey);
	const struct vos_sv_df *sv;

	if (akey->type != VOS_AKEY_SINGLE)
		return akey->type == VOS_AKEY_ARRAY && piece_from(&evt, pos, ret_ext);
	*ret_ext = (struct vos_ext){.hi = 1};
	sv = sv_from(pool, akey, pos->epoch, &ret_ext->death);
	if (sv == NULL)
		return false;
	ret_ext->epoch = sv->epoch;
	ret_ext->addr = sv->addr;
	ret_ext->rsize = sv->bytes;
	ret_ext->flags = sv->flags;
	pos->epoch = sv->epoch + 1;
	return true;
}

static int
pieces_slice(struct vos_iter *it, uint8_t type)
{
	struct vos_piece_pos pos = {.live = it->param->reverse ? LIVE_FIRST : HIST_FIRST};
	struct vos_key_df   *akey;
	int                  rc = akey_find(it, &akey);

	if (it->anchor->da_type != DAOS_ANCHOR_TYPE_ZERO)
		memcpy(&pos, it->anchor->da_buf, sizeof(pos));
	for (uint32_t nr = 0; rc == 0 && nr < VOS_ITER_SLICE_NR; nr++) {
		struct vos_ext x;

		if (akey == NULL || akey->type != type || !vos_piece_next(it->pool, akey, &pos, &x)) {
			anchor_end(it->anchor);
			return 0;
		}
		rc = entry_tell(it, &x, type == VOS_AKEY_ARRAY);
		if (rc >= 0)
			anchor_set(it->anchor, &pos, sizeof(pos));
	}
	return rc;
}

int
vos_iter_single_all(struct vos_iter *it)
{
	return pieces_slice(it, VOS_AKEY_SINGLE);
}

int
vos_iter_recx_all(struct vos_iter *it)
{
	return pieces_slice(it, VOS_AKEY_ARRAY);
}
