/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The extent tree after a rollback. The tree records which piece has overwritten which, and knows nothing of rollbacks. A piece
 * whose death is hidden is therefore visible again, wherever no write after the rollback covers it. Readers work that out each
 * time, until the hidden epochs are abandoned and aggregation corrects the tree.
 */
#include <stdlib.h>
#include "base/planted.h"
#include "vos/vos_evtree_int.h"

/* ---- reading ---- */

/** A reader sees stretches of epochs with hidden ones between them. It searches them from the newest to the oldest. */
struct search {
	const struct vos_view *view;
	struct vos_ext_list    open;      /**< Ranges of offsets to be searched, each with the last epoch of its next stretch. */
	daos_epoch_t           base, top; /**< The present stretch is (base, top]. */
	struct vos_ext_list    found;     /**< The pieces of the stretch that are alive at its end. */
};

static int
search_cb(const struct vos_ext *e, void *arg)
{
	struct search *s = arg;

	return e->epoch > s->base && e->death > s->top ? vos_ext_list_add(&s->found, e) : 0;
}

/** Leaves [lo, hi) to the stretch before the present one. */
static int
search_defer(struct search *s, uint64_t lo, uint64_t hi)
{
	daos_epoch_t top = lo < hi ? vos_rollbacks_shown(s->view->rollbacks, s->view->epoch, s->base) : 0;

	return top == 0 ? 0 : vos_ext_list_add(&s->open, &(struct vos_ext){.lo = lo, .hi = hi, .epoch = top});
}

static int
search_range(const struct vos_evt *t, struct search *s, struct vos_ext range, evt_hist_cb_t cb, void *arg)
{
	const struct vos_rollback *before = vos_rollbacks_previous(s->view->rollbacks, range.epoch);
	int                        rc;

	s->base = before == NULL ? 0 : before->at;
	s->top = range.epoch;
	s->found.nr = 0;
	rc = evt_hist_scan(t, range.lo, range.hi, s->top, search_cb, s);
	if (s->found.nr > 1)
		qsort(s->found.exts, s->found.nr, sizeof(struct vos_ext), evt_ext_cmp_lo);
	for (uint32_t i = 0; i < s->found.nr && rc == 0; i++) {
		const struct vos_ext *e = &s->found.exts[i];
		struct vos_ext        part = evt_ext_part(e, MAX_OF(e->lo, range.lo), MIN_OF(e->hi, range.hi));

		rc = search_defer(s, range.lo, part.lo);
		/* If the reader sees its death, a hole has overwritten the piece, and that hole was reclaimed. */
		if (rc == 0 && vos_rollbacks_shown(s->view->rollbacks, s->view->epoch, e->death) != e->death)
			rc = cb(&part, arg);
		range.lo = part.hi;
	}
	return rc != 0 ? rc : search_defer(s, range.lo, range.hi);
}

int
evt_hist_scan_rolled_back(const struct vos_evt *t, const struct vos_view *view, uint64_t lo, uint64_t hi, evt_hist_cb_t cb,
			  void *arg)
{
	struct search s = {.view = view};
	int           rc = 0;

	if (t->df->hist.nr > 0)
		rc = search_range(t, &s, (struct vos_ext){.lo = lo, .hi = hi, .epoch = view->epoch}, cb, arg);
	while (rc == 0 && s.open.nr > 0)
		rc = search_range(t, &s, s.open.exts[--s.open.nr], cb, arg);
	vos_ext_list_fini(&s.open);
	vos_ext_list_fini(&s.found);
	return rc;
}

/* ---- correcting the tree ---- */

/** A piece whose death is abandoned, and the later pieces in its range. */
struct revival {
	const struct vos_readers *readers;
	struct vos_ext            piece;
	struct vos_ext_list       later, abandoned;
};

static int
later_cb(const struct vos_ext *e, void *arg)
{
	struct revival *r = arg;

	if (e->epoch <= r->piece.epoch)
		return 0;
	return vos_ext_list_add(vos_readers_abandon(r->readers, e->epoch) ? &r->abandoned : &r->later, e);
}

/** Returns the first of the later epochs at offset @at. *@ret_end gets the next offset at which that may be another one. */
static daos_epoch_t
death_at(const struct revival *r, uint64_t at, uint64_t *ret_end)
{
	daos_epoch_t death = UINT64_MAX;
	uint64_t     end = r->piece.hi;

	for (uint32_t i = 0; i < r->later.nr; i++) {
		const struct vos_ext *e = &r->later.exts[i];

		if (e->lo <= at && at < e->hi && e->epoch < death) {
			death = e->epoch;
			end = MIN_OF(r->piece.hi, e->hi);
		}
	}
	for (uint32_t i = 0; i < r->later.nr; i++)
		if (r->later.exts[i].lo > at && r->later.exts[i].epoch < death)
			end = MIN_OF(end, r->later.exts[i].lo);
	*ret_end = end;
	return death;
}

int
evt_revive(const struct vos_evt *t, const struct vos_readers *readers, const struct vos_ext *piece)
{
	struct revival r = {.readers = readers, .piece = *piece};
	int            rc = evt_scan(t, piece->lo, piece->hi, later_cb, &r);

	/* The earlier phases miss a piece that a concurrent write has cut. */
	for (uint32_t i = 0; i < r.abandoned.nr && rc == 0; i++)
		rc = evt_piece_drop(t, &r.abandoned.exts[i]);
	if (rc == 0)
		rc = evt_hist_delete(t, piece);
	for (uint64_t at = piece->lo, end = 0; at < piece->hi && rc == 0; at = end) {
		daos_epoch_t   death = death_at(&r, at, &end);
		struct vos_ext part = evt_ext_part(piece, at, end);

		part.death = death;
		if (end < piece->hi)
			rc = evt_ext_ref(t, piece, 2);
		if (rc == 0)
			rc = evt_piece_insert(t, &part);
	}
	vos_ext_list_fini(&r.later);
	vos_ext_list_fini(&r.abandoned);
	return rc;
}

/** Finds the piece at @pos, and moves @pos behind it. Returns false at the end of the phase. */
static bool
next_piece(const struct vos_evt *t, struct vos_evt_pos *pos, struct vos_ext *ret_ext)
{
	struct vos_btree          live = evt_live_tree(t), hist = evt_hist_tree(t);
	const struct vos_hist_df *h;

	if (pos->phase == VOS_EVT_ABANDON_LIVE) {
		const struct vos_live_df *l = vos_btree_probe(&live, VOS_BTREE_GE, &pos->lo, NULL);

		if (l == NULL)
			return false;
		*ret_ext = evt_ext_of_live(l);
		pos->lo = l->hi;
		return true;
	}
	h = vos_btree_probe(&hist, VOS_BTREE_GE, &(struct evt_hist_key){pos->level, pos->lo, pos->epoch}, NULL);
	if (h == NULL)
		return false;
	*ret_ext = evt_ext_of_hist(h);
	*pos = (struct vos_evt_pos){pos->phase, h->level, h->lo, h->epoch + 1};
	return true;
}

/** Live pieces go first, because concurrent writes turn live pieces into past ones. */
int
evt_abandon_step(const struct vos_evt *t, const struct vos_readers *readers, struct vos_evt_pos *pos)
{
	struct vos_ext e;

	if (!next_piece(t, pos, &e)) {
		*pos = (struct vos_evt_pos){.phase = pos->phase + 1};
		return 0;
	}
	if (vos_readers_abandon(readers, e.epoch))
		return evt_piece_drop(t, &e);
	if (pos->phase == VOS_EVT_REVIVE && vos_readers_abandon(readers, e.death) && !D_PLANTED(D_PLANTED_NO_REVIVAL))
		return evt_revive(t, readers, &e);
	return 0;
}
