/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What an akey shows through a draft. An array is listed a window at a time, which reaches as far as some stored pieces do: the
 * draft's extents are laid over these in their order, and the uppermost shows at each place, unless it is a hole.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include "base/binheap.h"
#include "base/log.h"
#include "vos/vos_draft_int.h"

#define STORED_NR 256u /**< of a window */

struct layer {
	struct d_binheap_node node;
	uint64_t              lo, hi;
	uint64_t              rsize; /**< 0: a hole */
	daos_epoch_t          epoch;
	uint32_t              height; /**< 0: it is stored */
};

struct window {
	uint64_t      lo, hi;
	struct layer *layers, *shown; /**< each layer may cut another in two: twice as many can show */
	uint32_t      nr, shown_nr;
};

static int
stored_add(const struct vos_iter_entry *ent, void *arg)
{
	struct window *w = arg;

	w->layers[w->nr++] = (struct layer){
		.lo = ent->recx.rx_idx, .hi = ent->recx.rx_idx + ent->recx.rx_nr, .rsize = ent->rsize, .epoch = ent->epoch};
	return w->nr == STORED_NR;
}

static void
drafted_add(struct window *w, const struct draft_key *akey, daos_epoch_t epoch)
{
	for (uint32_t i = 0; i < akey->nr; i++) {
		const daos_iod_t *iod = akey->iods[i];

		for (uint32_t k = 0; iod->iod_type == DAOS_IOD_ARRAY && k < iod->iod_nr; k++) {
			uint64_t lo = MAX_OF(iod->iod_recxs[k].rx_idx, w->lo);
			uint64_t hi = MIN_OF(iod->iod_recxs[k].rx_idx + iod->iod_recxs[k].rx_nr, w->hi);

			if (lo < hi)
				w->layers[w->nr++] =
					(struct layer){.lo = lo, .hi = hi, .rsize = iod->iod_size, .epoch = epoch, .height = i + 1};
		}
	}
}

/** The window that begins at @anchor, which moves to its end. */
MAY_YIELD static int
window_load(struct window *w, const struct draft_key *akey, const struct vos_iter_param *param, daos_anchor_t *anchor)
{
	uint64_t from = vos_anchor_offset(anchor, param->reverse), to;
	int      rc = 0;

	w->nr = w->shown_nr = 0;
	if (akey->replaces)
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	else
		rc = vos_iterate(param, VOS_ITER_RECX, anchor, stored_add, w);
	if (rc != 0)
		return rc;
	to = vos_anchor_offset(anchor, param->reverse);
	w->lo = MIN_OF(from, to);
	w->hi = MAX_OF(from, to);
	drafted_add(w, akey, param->epoch);
	return 0;
}

static int
begins_cmp(const void *a, const void *b)
{
	const struct layer *x = a, *y = b;

	return (x->lo > y->lo) - (x->lo < y->lo);
}

static bool
is_higher(const struct d_binheap_node *a, const struct d_binheap_node *b)
{
	return CONTAINER_OF(a, struct layer, node)->height > CONTAINER_OF(b, struct layer, node)->height;
}

/** Fills w->shown, ascending. @begun: has room for all layers, and is empty before and after. */
static void
window_flatten(struct window *w, struct d_binheap *begun)
{
	const struct layer *last = NULL;
	uint32_t            next = 0;
	uint64_t            at = 0;

	qsort(w->layers, w->nr, sizeof(*w->layers), begins_cmp);
	while (next < w->nr || begun->node_nr > 0) {
		struct layer *top;
		uint64_t      end;

		if (begun->node_nr == 0)
			at = w->layers[next].lo;
		for (; next < w->nr && w->layers[next].lo <= at; next++)
			(void)!d_binheap_insert(begun, &w->layers[next].node);
		top = CONTAINER_OF(d_binheap_min(begun), struct layer, node);
		if (top->hi <= at) {
			d_binheap_remove(begun, &top->node);
			continue;
		}
		end = next < w->nr ? MIN_OF(top->hi, w->layers[next].lo) : top->hi;
		if (top->rsize > 0 && top != last)
			w->shown[w->shown_nr++] = (struct layer){.lo = at, .rsize = top->rsize, .epoch = top->epoch};
		if (top->rsize > 0)
			w->shown[w->shown_nr - 1].hi = end;
		last = top;
		at = end;
	}
	D_ASSERT(w->shown_nr <= 2 * w->nr);
}

/** Returns what stopped it, as @cb does. */
static int
window_pass(const struct window *w, const struct vos_iter_param *param, daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg)
{
	int rc = 0;

	for (uint32_t i = 0; i < w->shown_nr && rc == 0; i++) {
		const struct layer   *piece = &w->shown[param->reverse ? w->shown_nr - 1 - i : i];
		struct vos_iter_entry ent = {.oid = param->oid,
					     .key = param->akey,
					     .recx = {piece->lo, piece->hi - piece->lo},
					     .epoch = piece->epoch,
					     .rsize = piece->rsize,
					     .is_array = true};

		rc = cb(&ent, arg);
		if (rc >= 0)
			vos_anchor_set_offset(anchor, param->reverse ? piece->lo : piece->hi, param->reverse);
	}
	return rc;
}

MAY_YIELD static int
extents_list(const struct draft_key *akey, const struct vos_iter_param *param, daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg)
{
	struct window    w = {0};
	struct d_binheap begun;
	uint32_t         room = akey->replaces ? 1 : STORED_NR;
	int              rc;

	for (uint32_t i = 0; i < akey->nr; i++)
		room += akey->iods[i]->iod_type == DAOS_IOD_ARRAY ? akey->iods[i]->iod_nr : 0;
	d_binheap_init(&begun, is_higher);
	w.layers = malloc((size_t)3 * room * sizeof(*w.layers));
	if (w.layers == NULL)
		return -DER_NOMEM;
	w.shown = w.layers + room;
	rc = d_binheap_reserve(&begun, room);
	while (rc == 0 && anchor->da_type != DAOS_ANCHOR_TYPE_EOF) {
		daos_anchor_t behind = *anchor;

		rc = window_load(&w, akey, param, &behind);
		if (rc != 0)
			break;
		window_flatten(&w, &begun);
		rc = window_pass(&w, param, anchor, cb, arg);
		if (rc == 0)
			*anchor = behind;
	}
	d_binheap_fini(&begun);
	free(w.layers);
	return MIN_OF(rc, 0);
}

MAY_YIELD int
vos_draft_values(const struct draft_key *akey, const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor,
		 vos_iter_cb_t cb, void *arg)
{
	const daos_iod_t *iod = akey->nr == 0 ? NULL : akey->iods[0];
	int               rc = 0;

	D_ASSERT(!param->lends && (type == VOS_ITER_SINGLE || type == VOS_ITER_RECX));
	if (!akey->replaces && (iod == NULL || type == VOS_ITER_SINGLE))
		return vos_iterate(param, type, anchor, cb, arg);
	if (type == VOS_ITER_RECX)
		return extents_list(akey, param, anchor, cb, arg);
	if (anchor->da_type != DAOS_ANCHOR_TYPE_EOF && iod != NULL && iod->iod_type == DAOS_IOD_SINGLE && iod->iod_size > 0)
		rc = cb(
			&(struct vos_iter_entry){
				.oid = param->oid, .key = param->akey, .epoch = param->epoch, .rsize = iod->iod_size},
			arg);
	if (rc >= 0)
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return MIN_OF(rc, 0);
}

static int
first_take(const struct vos_iter_entry *ent, void *arg)
{
	*(struct vos_iter_entry *)arg =
		(struct vos_iter_entry){.recx = ent->recx, .epoch = ent->epoch, .rsize = ent->rsize, .is_array = ent->is_array};
	return 1;
}

MAY_YIELD int
vos_draft_first(const struct draft_key *akey, const struct vos_iter_param *param, enum vos_iter_type type,
		struct vos_iter_entry *ret_ent)
{
	daos_anchor_t anchor = {0};
	int           rc;

	*ret_ent = (struct vos_iter_entry){0}; /* nothing is stored at epoch 0 */
	rc = vos_draft_values(akey, param, type, &anchor, first_take, ret_ent);
	return rc == 0 && ret_ent->epoch == 0 ? -DER_NONEXIST : rc;
}
