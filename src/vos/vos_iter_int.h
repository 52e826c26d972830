/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the parts of iteration share. */
#pragma once

#include "vos/vos_internal.h"

#define VOS_ITER_SLICE_NR 64u /**< entries looked at before yielding */

struct vos_iter {
	const struct vos_iter_param *param;
	struct vos_pool		    *pool;
	daos_anchor_t		    *anchor;
	vos_iter_cb_t		     cb;
	void			    *arg;
	enum vos_iter_type           type;
	const struct vos_key_probe  *from; /**< of vos_iterate_from(), or NULL */
};

/* ---- anchors ---- */

/** The list goes on behind @key. */
void vos_anchor_set_key(daos_anchor_t *anchor, const struct vos_key_probe *key);
/** Is @key the one behind which it goes on? Only for anchors that vos_anchor_rewind() would change. */
bool vos_anchor_names(const daos_anchor_t *anchor, const struct vos_key_probe *key);
/** True: the anchor had too little of its key to tell its place, and goes on at the first key that begins like it. */
bool vos_anchor_rewind(daos_anchor_t *anchor, enum vos_key_kind kind);
/** Does the list go on behind @key? The anchor is not at the end, and vos_anchor_rewind() has seen it. */
bool vos_anchor_has_passed(const daos_anchor_t *anchor, const struct vos_key_probe *key);
/** Where a list of extents goes on. */
uint64_t vos_anchor_offset(const daos_anchor_t *anchor, bool reverse);
void     vos_anchor_set_offset(daos_anchor_t *anchor, uint64_t at, bool reverse);
/** The first entry of @tree that the list has not passed. */
struct vos_key_ent_df *vos_anchor_seek(const daos_anchor_t *anchor, const struct vos_btree *tree, enum vos_key_kind kind,
				       struct vos_btree_cur *cur);

/**
 * The largest (@max) or smallest integer key that is there: a dkey, or with @dkey an akey of that. With @further: of those that
 * are further in than *@key. NONEXIST
 */
MAY_YIELD int vos_int_key_next(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *dkey, bool max,
			       bool further, uint64_t *key) MUST_CHECK;

/* One slice each: 0 to go on (unless the anchor is at the end), 1 stopped, or an error. */
int vos_iter_single_all(struct vos_iter *it) MUST_CHECK;
int vos_iter_recx_all(struct vos_iter *it) MUST_CHECK;
