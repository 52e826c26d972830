/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The names of a directory that come next in the order of S3: a subdirectory counts as its name with a slash, so
 * that "a-b" comes before "a/".
 */
#pragma once

#include <daos_fs.h>

#include "base/util.h"

struct dfs_name {
	char *text;
};

struct dfs_names {
	struct dfs_name *all;
	uint32_t         nr, room;
	bool             more; /**< there are others behind the last one */
};

struct dfs_names_args {
	dfs_t      *dfs;
	dfs_obj_t  *dir;    /**< NULL: none */
	const char *prefix; /**< of the names */
	const char *after;  /**< only names that come later */
	uint32_t    nr_max;
};

/** Returns 0 or an errno. Ends with dfs_names_fini() in any case. */
int  dfs_names_load(const struct dfs_names_args *args, struct dfs_names *ret_names);
void dfs_names_fini(struct dfs_names *names);
