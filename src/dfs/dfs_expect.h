/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Conditional changes of names. The caller says which file it expects at a name, by its inode number. The transaction that
 * changes the name also checks that, so the check holds against all clients. ESTALE: the name has another file, and nothing was
 * changed.
 */
#pragma once

#include <errno.h>

#include "dfs/dfs_ext.h"

#define DFS_EXPECT_ANY  ((ino_t)0)  /**< no condition */
#define DFS_EXPECT_NONE ((ino_t)-1) /**< the name must not exist */

/** @param found  what the name has now, or DFS_EXPECT_NONE */
static inline int
dfs_expect_check(ino_t expected, ino_t found)
{
	return expected == DFS_EXPECT_ANY || expected == found ? 0 : ESTALE;
}

/** As dfs_move(), if @name has @expected and @new_name has @new_expected. */
int dfs_move_if(dfs_t *dfs, dfs_obj_t *parent, const char *name, ino_t expected, dfs_obj_t *new_parent, const char *new_name,
		ino_t new_expected) MUST_CHECK;
/** As dfs_exchange(), if @name2 has @expected2. */
int dfs_exchange_if(dfs_t *dfs, dfs_obj_t *parent1, const char *name1, dfs_obj_t *parent2, const char *name2,
		    ino_t expected2) MUST_CHECK;
/** Remove what is not a directory, if @name has @expected. ENOENT | EISDIR */
int dfs_remove_if(dfs_t *dfs, dfs_obj_t *parent, const char *name, ino_t expected) MUST_CHECK;
