/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Visiting every entry below a directory. */
#pragma once

#include "dfs/dfs_internal.h"

struct dfs_tree_item {
	dfs_obj_t              *dir; /**< that has the entry; open until the callback returns */
	const char             *name;
	const struct dfs_entry *entry;       /**< NULL: its bytes make no sense */
	uint32_t                depth;       /**< 1: in the directory where the visit began */
	bool                    closes_loop; /**< it names @dir or a directory above @dir; the visit does not enter it */
};
/** Not 0 ends the visit with that. */
typedef int (*dfs_tree_cb_t)(dfs_t *dfs, const struct dfs_tree_item *item, void *arg);

/**
 * Call @cb with each entry below @top, those of one directory one after the other. Entries that come or go meanwhile may be
 * missed or seen. Memory: a record for each directory that was found and not yet read.
 */
int dfs_tree_each(dfs_t *dfs, dfs_obj_t *top, dfs_tree_cb_t cb, void *arg) MUST_CHECK;

/** How a visit reads directories. Both functions get the @arg of the callback. */
struct dfs_tree_reader {
	/** Calls @visit with each name of @dir. The directory where the visit began has @depth 0. */
	int (*list)(dfs_t *dfs, dfs_obj_t *dir, uint32_t depth, dfs_filler_cb_t visit, void *visit_arg, void *arg);
	/** Fetches an entry. ENOENT: the visit skips the name | EIO: the callback gets no entry */
	int (*find)(dfs_t *dfs, dfs_obj_t *dir, const char *name, struct dfs_entry *ret_entry, void *arg);
};
/** As dfs_tree_each(), but @reader reads the directories. */
int dfs_tree_read(dfs_t *dfs, dfs_obj_t *top, const struct dfs_tree_reader *reader, dfs_tree_cb_t cb, void *arg) MUST_CHECK;
