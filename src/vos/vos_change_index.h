/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The index of changes: the dkeys of a container that were written or punched, in the order of their versions. */
#pragma once

#include "vos/vos_internal.h"

#define VOS_CHANGE_PREFIX_BYTES 256u /**< An entry stores at most so much of a lexical dkey. */

struct vos_btree vos_change_tree(const struct vos_pool *pool, struct vos_change_index_df *index);

/* ---- vos_change_index.c ---- */

/** Finds and pins the index of a container that is being opened. */
void vos_change_index_open(struct vos_cont *cont);
void vos_change_index_close(struct vos_cont *cont);
/** Reads the pages that the next entry will need. */
void vos_change_index_look(struct vos_cont *cont);
/** Can a pool with this root and this free space take a further index or entry? */
bool vos_change_index_has_room(const struct vos_pool *pool);
int  vos_change_index_check(struct vos_pool *pool) MUST_CHECK;
/** An entry stands for neighbouring dkeys of @obj, usually one. Returns the first, or the next behind @after, or NULL. */
struct vos_key_df *vos_change_next_dkey(struct vos_pool *pool, const struct vos_change_df *entry, struct vos_obj_df *obj,
					const struct vos_key_probe *after);

/* These functions run inside a transaction. */
int vos_change_index_create(struct vos_cont *cont) MUST_CHECK;
int vos_change_index_add(struct vos_cont *cont, const daos_unit_oid_t *oid, const struct vos_key_df *dkey,
			 struct vos_ver ver) MUST_CHECK;
int vos_change_index_delete(struct vos_pool *pool, struct vos_change_index_df *index, struct vos_change_df entry) MUST_CHECK;
/** Records that changes up to @epoch may be missing. */
int vos_change_index_give_up(struct vos_cont *cont, daos_epoch_t epoch) MUST_CHECK;
/** Frees at most *credits entries, and the index itself if credits are left. */
int vos_change_index_drain(struct vos_pool *pool, struct vos_cont_df *cont, uint32_t *credits) MUST_CHECK;

/**
 * Notes a change of @dkey, or a punch of the object if that is NULL. The caller has not yet recorded the change in the dkey's
 * incarnation log. A full heap is not an error.
 */
static inline int
vos_change_note(struct vos_cont *cont, const daos_unit_oid_t *oid, const struct vos_key_df *dkey, struct vos_ver ver)
{
	if (ver.epoch > cont->changes.newest)
		cont->changes.newest = ver.epoch;
	return LIKELY(cont->changes.index == NULL) ? 0 : vos_change_index_add(cont, oid, dkey, ver);
}

/* ---- vos_change_trim.c ---- */

/** Starts, trims or removes the index, as the states that the container keeps require. Aggregation calls this after each pass. */
MAY_YIELD int vos_change_index_maintain(struct vos_cont *cont, bool (*stop)(void *arg), void *arg) MUST_CHECK;
