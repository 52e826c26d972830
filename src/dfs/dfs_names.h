/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The names of a directory, or of two at once, that come next in the order of S3: a directory counts as its name with a
 * slash, so that "a-b" comes before "a/".
 */
#pragma once

#include <daos_fs.h>

#include "base/util.h"

/** Which of the directories has it. */
enum { DFS_NAME_FIRST = 1, DFS_NAME_SECOND = 2 };

struct dfs_name {
	char    *text;
	unsigned where;
};

struct dfs_names {
	struct dfs_name *all;
	uint32_t         nr, room;
	bool             more; /**< there are others behind the last one */
};

struct dfs_names_args {
	dfs_t      *dfs;
	dfs_obj_t  *dirs[2]; /**< NULL: none. Of the second, only directories, and these without their slash, too */
	const char *hide;    /**< a directory that is left out, or NULL */
	const char *prefix;  /**< of the names */
	const char *after;   /**< only names that come later */
	bool        around;  /**< and the directory that @after is, or is in */
	uint32_t    nr_max;
};

/** Returns 0 or an errno. Ends with dfs_names_fini() in any case. */
int  dfs_names_load(const struct dfs_names_args *args, struct dfs_names *ret_names);
void dfs_names_fini(struct dfs_names *names);
