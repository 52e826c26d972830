/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the reading, writing and reclaiming halves of the extent tree share. */
#pragma once

#include "vos/vos_evtree.h"

struct evt_hist_key {
	uint32_t level;
	uint64_t lo;
	uint64_t epoch;
};

struct vos_btree   evt_live_tree(const struct vos_evt *t);
struct vos_btree   evt_hist_tree(const struct vos_evt *t);
struct vos_ext	   evt_ext_of_live(const struct vos_live_df *l);
struct vos_ext	   evt_ext_of_hist(const struct vos_hist_df *h);
struct vos_live_df evt_live_of_ext(const struct vos_ext *e);
uint32_t	   evt_level_of(uint64_t nr);
/** The part of @e in [lo, hi), which it contains. */
struct vos_ext evt_ext_part(const struct vos_ext *e, uint64_t lo, uint64_t hi);
/** @e was cut in @parts pieces. */
int evt_ext_ref(const struct vos_evt *t, const struct vos_ext *e, uint32_t parts) MUST_CHECK;

typedef int (*evt_hist_cb_t)(const struct vos_ext *ext, void *arg);
/** Past pieces that overlap [lo, hi); with @epoch of those at one offset only the newest up to it,
 * with 0 all. */
int evt_hist_scan(const struct vos_evt *t, uint64_t lo, uint64_t hi, uint64_t epoch,
		  evt_hist_cb_t cb, void *arg);
/** All pieces that overlap [lo, hi), past and live. */
int evt_scan(const struct vos_evt *t, uint64_t lo, uint64_t hi, evt_hist_cb_t cb, void *arg);
/** The bytes of @e are elsewhere from here on; their storage is the caller's. NONEXIST: it is not in its tree as it was. */
int evt_piece_repoint(const struct vos_evt *t, const struct vos_ext *e, uint64_t addr, uint32_t flags) MUST_CHECK;
/** First live piece that reaches behind @lo. */
struct vos_live_df *evt_live_from(const struct vos_evt *t, uint64_t lo, struct vos_btree_cur *cur);
int		    evt_live_insert(const struct vos_evt *t, const struct vos_ext *e) MUST_CHECK;
int		    evt_hist_insert(const struct vos_evt *t, const struct vos_ext *e) MUST_CHECK;
int		    evt_live_delete(const struct vos_evt *t, uint64_t lo) MUST_CHECK;
int		    evt_hist_delete(const struct vos_evt *t, const struct vos_ext *e) MUST_CHECK;
/** Into, out of the tree it belongs to, which its death tells. */
int evt_piece_insert(const struct vos_evt *t, const struct vos_ext *e) MUST_CHECK;
int evt_piece_delete(const struct vos_evt *t, const struct vos_ext *e) MUST_CHECK;
/** Take @e out and put back what of it lies outside of [lo, hi); *ret_mid is the rest, in neither tree. */
int evt_piece_cut(const struct vos_evt *t, const struct vos_ext *e, uint64_t lo, uint64_t hi,
		  struct vos_ext *ret_mid) MUST_CHECK;
/** A live piece of @epoch goes, and past ones may be below. */
int evt_gap_note(const struct vos_evt *t, uint64_t epoch) MUST_CHECK;
/** Give back the storage of @e, which is in neither tree any more. */
int evt_ext_free(const struct vos_evt *t, const struct vos_ext *e) MUST_CHECK;
/** Removes @e from its tree, and gives back its storage. */
int evt_piece_drop(const struct vos_evt *t, const struct vos_ext *e) MUST_CHECK;
/** Compares the offsets of two struct vos_ext, for qsort(). */
int evt_ext_cmp_lo(const void *a, const void *b);

/* vos_evtree_rollback.c */
/** Calls @cb, in no order, with the parts of past pieces that a reader after a rollback finds in [lo, hi). Errors: NOMEM */
int evt_hist_scan_rolled_back(const struct vos_evt *t, const struct vos_view *view, uint64_t lo, uint64_t hi, evt_hist_cb_t cb,
			      void *arg) MUST_CHECK;
/** Lets each part of the past @piece live until the next write that is not abandoned. */
int evt_revive(const struct vos_evt *t, const struct vos_readers *readers, const struct vos_ext *piece) MUST_CHECK;
/** Examines one piece in the phases before VOS_EVT_HIST, which take back the writes of abandoned epochs. */
int evt_abandon_step(const struct vos_evt *t, const struct vos_readers *readers, struct vos_evt_pos *pos) MUST_CHECK;

/** Discards the range of @part from the pieces that have its epoch, its record size and @code. */
int evt_discard_part(const struct vos_evt *t, const struct vos_ext *part, uint32_t code) MUST_CHECK;
