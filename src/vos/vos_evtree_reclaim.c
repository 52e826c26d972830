/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reclaiming pieces of an array that nobody can see any more, and checking the two trees.
 *
 * First hist, then live, so that what live pieces buried is mostly gone when they go; what is
 * spared for snapshots is told by gap_epoch. Only a rebuild can insert something older afterwards.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "vos/vos_evtree_int.h"

#define RECLAIM_BATCH  32u
#define JOIN_BYTES_MAX (64ull << 20)

/**
 * Does a reader see anything of @e? The deaths of other pieces normally tell where a hole was. After a fork they do not, because a
 * piece may have died in the epochs that the rollback hides.
 */
static bool
ext_needed(const struct vos_ext *e, const struct vos_readers *readers)
{
	if (e->rsize == 0 && (readers->first_fork == 0 || e->epoch <= readers->first_fork))
		return e->epoch > readers->epoch;
	return vos_readers_see(readers, vos_ext_ver(e), e->death);
}

static int
hist_reclaim(const struct vos_evt *t, const struct vos_readers *readers, struct vos_evt_pos *pos,
	     uint32_t *credits)
{
	struct vos_btree     hist = evt_hist_tree(t);
	struct evt_hist_key  key = {pos->level, pos->lo, pos->epoch};
	struct vos_ext	     dead[RECLAIM_BATCH];
	uint32_t	     dead_nr = 0;
	struct vos_btree_cur cur;
	struct vos_hist_df  *h;
	uint32_t	     i;
	int		     rc;

	h = vos_btree_probe(&hist, VOS_BTREE_GE, &key, &cur);
	for (; h != NULL && *credits > 0 && dead_nr < RECLAIM_BATCH; (*credits)--) {
		struct vos_ext e = evt_ext_of_hist(h);

		if (!ext_needed(&e, readers))
			dead[dead_nr++] = e;
		h = vos_btree_next(&hist, &cur);
	}
	if (h == NULL)
		*pos = (struct vos_evt_pos){.phase = VOS_EVT_LIVE};
	else
		*pos = (struct vos_evt_pos){VOS_EVT_HIST, h->level, h->lo, h->epoch};
	for (i = 0; i < dead_nr; i++) {
		rc = evt_piece_drop(t, &dead[i]);
		if (rc != 0)
			return rc;
	}
	return 0;
}

/** Do all readers see both or none of two pieces that the newest ones see? */
static bool
same_readers(const struct vos_ext *a, const struct vos_ext *b, const struct vos_readers *readers)
{
	struct vos_ver punch = readers->punch_at == NULL ? VOS_VER_NONE : readers->punch_at(readers->punch_arg, readers->epoch);

	return vos_ver_after(vos_ext_ver(a), punch) && vos_ver_after(vos_ext_ver(b), punch) &&
	       vos_readers_first(readers, a->epoch) == vos_readers_first(readers, b->epoch);
}

/** Can @b be appended to @a in one entry, for all readers? */
static bool
can_join(const struct vos_ext *a, const struct vos_ext *b, const struct vos_readers *readers)
{
	uint32_t shared = VOS_EXT_HEAD_SHARED | VOS_EXT_TAIL_SHARED | VOS_EXT_PACKED;
	uint64_t epoch = readers->epoch;

	/* The lost copy of a record that straddles blocks has no checksum, so only its epoch can identify its bytes. */
	if ((readers->by_epoch || (a->rsize & (a->rsize - 1)) != 0) && a->epoch != b->epoch)
		return false;
	if (MIN_OF(a->epoch, b->epoch) < readers->by_epoch_before && a->epoch != b->epoch)
		return false;
	return a->epoch <= epoch && b->epoch <= epoch && a->hi == b->lo && a->rsize == b->rsize &&
	       vos_media_is(a->flags, VOS_MEDIA_DATA) && vos_media_is(b->flags, VOS_MEDIA_DATA) &&
	       ((a->flags | b->flags) & shared) == 0 && a->addr + vos_ext_bytes(a) == b->addr &&
	       vos_ext_bytes(a) + vos_ext_bytes(b) <= JOIN_BYTES_MAX && same_readers(a, b, readers);
}

/** Let live piece @a end where its neighbour @b does, which goes. */
static int
live_join(const struct vos_evt *t, const struct vos_ext *a, const struct vos_ext *b)
{
	struct vos_btree    live = evt_live_tree(t);
	struct vos_live_df *l;
	struct vos_ver	    ver = vos_ver_max(vos_ext_ver(a), vos_ext_ver(b));
	int		    rc;

	rc = evt_live_delete(t, b->lo);
	if (rc != 0)
		return rc;
	l = vos_btree_find(&live, &a->lo);
	D_ASSERT(l != NULL || umem_sight(t->sp->umem) != 0);
	rc = l == NULL ? -DER_IO : vos_btree_touch(&live, l);
	if (rc != 0)
		return rc;
	l->hi = b->hi;
	l->epoch = ver.epoch;
	l->seq = ver.seq;
	return 0;
}

static int
live_reclaim(const struct vos_evt *t, const struct vos_readers *readers, struct vos_evt_pos *pos,
	     uint32_t *credits)
{
	struct vos_btree live = evt_live_tree(t);
	uint32_t	 batch;

	for (batch = 0; *credits > 0 && batch < RECLAIM_BATCH; batch++) {
		struct vos_btree_cur cur;
		struct vos_live_df  *l = vos_btree_probe(&live, VOS_BTREE_GE, &pos->lo, &cur);
		struct vos_ext	     e;
		struct vos_ext	     next = {0};
		int		     rc = 0;

		if (l == NULL) {
			pos->phase = VOS_EVT_DONE;
			return 0;
		}
		(*credits)--;
		e = evt_ext_of_live(l);
		l = vos_btree_next(&live, &cur);
		if (l != NULL)
			next = evt_ext_of_live(l);
		pos->lo = e.hi;
		if (!ext_needed(&e, readers)) {
			rc = evt_piece_drop(t, &e);
		} else if (l != NULL && can_join(&e, &next, readers)) {
			pos->lo = e.lo;
			rc = live_join(t, &e, &next);
		}
		if (rc != 0)
			return rc;
	}
	return 0;
}

int
vos_evt_reclaim(const struct vos_evt *t, const struct vos_readers *readers, struct vos_evt_pos *pos,
		uint32_t *credits)
{
	int rc = 0;

	if (pos->phase == VOS_EVT_ABANDON_LIVE && readers->abandoned.nr == 0)
		pos->phase = VOS_EVT_HIST;
	for (; rc == 0 && *credits > 0 && pos->phase < VOS_EVT_HIST; (*credits)--)
		rc = evt_abandon_step(t, readers, pos);
	while (rc == 0 && *credits > 0 && pos->phase != VOS_EVT_DONE) {
		if (pos->phase == VOS_EVT_HIST)
			rc = hist_reclaim(t, readers, pos, credits);
		else
			rc = live_reclaim(t, readers, pos, credits);
	}
	return rc;
}

int
vos_evt_drain(const struct vos_evt *t, uint32_t *credits)
{
	struct vos_btree hist = evt_hist_tree(t);
	struct vos_btree live = evt_live_tree(t);
	int		 rc = 0;

	for (; *credits > 0 && rc == 0 && !vos_evt_is_empty(t->df); (*credits)--) {
		struct vos_hist_df *h = vos_btree_probe(&hist, VOS_BTREE_FIRST, NULL, NULL);
		struct vos_live_df *l = h != NULL ? NULL : vos_btree_probe(&live, VOS_BTREE_FIRST, NULL, NULL);
		struct vos_ext	    e;

		if (h == NULL && l == NULL) /* blank */
			return -DER_IO;
		if (h != NULL) {
			e = evt_ext_of_hist(h);
			rc = evt_hist_delete(t, &e);
		} else {
			e = evt_ext_of_live(l);
			rc = evt_live_delete(t, e.lo);
		}
		if (rc == 0)
			rc = evt_ext_free(t, &e);
	}
	return rc;
}

/* ---- checking ---- */

struct check {
	const struct vos_evt *t;
	struct vos_ext_list   all;
};

static int
bad(const char *what, const struct vos_ext *e)
{
	D_ERROR("extent [%lu, %lu) of epoch %lu: %s\n", (unsigned long)e->lo, (unsigned long)e->hi,
		(unsigned long)e->epoch, what);
	return -DER_DF_INVAL;
}

static int
ext_check(struct check *c, const struct vos_ext *e)
{
	if (e->lo >= e->hi || e->epoch == 0 || e->epoch >= e->death)
		return bad("empty or of no epoch", e);
	if ((e->rsize == 0) != vos_media_is(e->flags, VOS_MEDIA_HOLE))
		return bad("record size and kind disagree", e);
	if (vos_media_is(e->flags, VOS_MEDIA_HEAP)) {
		const struct vos_blob_df *blob;
		umem_off_t		  off = e->addr - e->delta - sizeof(*blob);

		if (!umem_off_valid(c->t->sp->umem, off, sizeof(*blob)))
			return bad("its bytes are outside of the heap", e);
		blob = umem_ptr(c->t->sp->umem, off);
		if (e->delta + vos_ext_bytes(e) > blob->bytes || blob->refs == 0)
			return bad("does not fit its bytes", e);
	}
	return vos_ext_list_add(&c->all, e);
}

static int
live_check_cb(void *ent, void *arg)
{
	struct vos_ext e = evt_ext_of_live(ent);

	return ext_check(arg, &e);
}

static int
hist_check_cb(void *ent, void *arg)
{
	struct vos_hist_df *h = ent;
	struct check	   *c = arg;
	struct vos_ext	    e = evt_ext_of_hist(h);

	if (h->level != evt_level_of(h->hi - h->lo) || (c->t->df->levels & (1ULL << h->level)) == 0)
		return bad("is on the wrong level", &e);
	return ext_check(c, &e);
}

static bool
live_less(const struct umem *u, const void *a, const void *b)
{
	const struct vos_live_df *x = a;
	const struct vos_live_df *y = b;

	(void)u;
	return x->hi <= y->lo;
}

static bool
hist_less(const struct umem *u, const void *a, const void *b)
{
	const struct vos_hist_df *x = a;
	const struct vos_hist_df *y = b;

	(void)u;
	if (x->level != y->level)
		return x->level < y->level;
	return x->lo < y->lo || (x->lo == y->lo && x->epoch < y->epoch);
}

/** Invariant 2, over pieces sorted by offset. */
static int
overlaps_check(const struct vos_ext_list *all)
{
	uint32_t i;
	uint32_t j;

	for (i = 0; i < all->nr; i++)
		for (j = i + 1; j < all->nr && all->exts[j].lo < all->exts[i].hi; j++)
			if (all->exts[i].epoch < all->exts[j].death &&
			    all->exts[j].epoch < all->exts[i].death)
				return bad("overlaps another piece", &all->exts[j]);
	return 0;
}

int
vos_evt_check(const struct vos_evt *t, int (*fn)(const struct vos_ext *ext, void *arg), void *arg)
{
	struct check	 c = {.t = t};
	struct vos_btree live = evt_live_tree(t);
	struct vos_btree hist = evt_hist_tree(t);
	uint32_t	 i;
	int		 rc;

	rc = vos_btree_check(&live, live_less, live_check_cb, &c);
	if (rc == 0)
		rc = vos_btree_check(&hist, hist_less, hist_check_cb, &c);
	if (rc == 0 && c.all.nr > 1)
		qsort(c.all.exts, c.all.nr, sizeof(struct vos_ext), evt_ext_cmp_lo);
	if (rc == 0)
		rc = overlaps_check(&c.all);
	for (i = 0; i < c.all.nr && rc == 0 && fn != NULL; i++)
		rc = fn(&c.all.exts[i], arg);
	vos_ext_list_fini(&c.all);
	return rc;
}
