/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A path as the directory that it is in, and the name there. */
#pragma once

#include <daos_fs.h>

#include "base/util.h"

struct con_path {
	dfs_obj_t *parent; /**< NULL: the root */
	char       name[DFS_MAX_NAME + 1];
};

/** Errors (errno): EINVAL it names nothing below the root, or ends with "." or ".." | ENAMETOOLONG | those of dfs_lookup() */
int  con_path_open(dfs_t *dfs, const char *path, struct con_path *ret) MUST_CHECK;
void con_path_close(struct con_path *p);
/** What was made belongs to the user, if this host knows them; else to who runs the console. */
void con_path_own(dfs_t *dfs, const struct con_path *p, const char *user);
/** Renames @from, and replaces nothing. Errors: EEXIST */
int con_path_rename_new(dfs_t *dfs, const struct con_path *from, const struct con_path *to) MUST_CHECK;
