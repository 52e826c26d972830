/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Path hints: a file's own object says where the file's entry is, so that a diff need not search the tree for it. */
#pragma once

#include <stdatomic.h>
#include "dfs/dfs_internal.h"

#define DFS_HINT_STORED UINT64_MAX /**< in dfs_obj::findable_ns */

/** Sets dfs->kept_state_ns and dfs->notice. */
int dfs_hint_init(dfs_t *dfs) MUST_CHECK;

/** Does the container keep a state that is newer than the file's entry? A diff from that state would not see the entry. */
static inline bool
dfs_hint_is_due(const dfs_obj_t *file)
{
	return UNLIKELY(atomic_load_explicit(file->dfs->kept_state_ns, memory_order_relaxed) >
			atomic_load_explicit(&file->findable_ns, memory_order_relaxed));
}

/** Stores the hint, which counts as a write to the file. A failure only makes a later diff slower. */
void dfs_hint_store(dfs_obj_t *file);
/** The same, but only if the data was changed through @file after the newest kept state. */
void dfs_hint_store_if_changed(dfs_obj_t *file);

/** Follows an operation that may have changed the data of @file. Returns its result @rc. */
static inline int
dfs_hint_after(dfs_obj_t *file, int rc)
{
	if (dfs_hint_is_due(file) && rc == 0)
		dfs_hint_store_if_changed(file);
	return rc;
}

/** Reads the hint of file @oid. ENOENT */
int dfs_hint_get(daos_handle_t coh, daos_obj_id_t oid, struct dfs_place *ret_place) MUST_CHECK;
