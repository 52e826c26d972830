/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Conditional changes of names. The caller says which file it expects at a name, by its inode number. The transaction that
 * changes the name also checks that, so the check holds against all clients. ESTALE: the name has another file, and nothing was
 * changed.
 */
#pragma once

#include <errno.h>

#include "dfs/dfs_ext.h"

#define DFS_EXPECT_ANY ((ino_t)0) /**< no condition */

/** @param found  what the name has now */
static inline int
dfs_expect_check(ino_t expected, ino_t found)
{
	return expected == DFS_EXPECT_ANY || expected == found ? 0 : ESTALE;
}

/** Remove what is not a directory, if @name has @expected. ENOENT | EISDIR */
int dfs_remove_if(dfs_t *dfs, dfs_obj_t *parent, const char *name, ino_t expected) MUST_CHECK;
