/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Pages of a directory: names with their entries, sizes and times, from one survey (docs/internals/small-files.md). A page is
 * as fresh as a lookup at the time of dfs_listing_read(), and only read leases keep it current.
 */
#pragma once

#include "client/client_array.h"
#include "dfs/dfs_format.h"
#include "dfs/dfs_ext.h"

/** One name. */
struct dfs_listed {
	char                      name[DFS_MAX_NAME + 1];
	struct dfs_entry          entry;     /**< without @is_whole, only the type and the object are set, if they are known */
	bool                      is_whole;  /**< false for a hard link and for a damaged entry, which need a lookup */
	bool                      has_duns;  /**< it has the extended attribute by which a directory stands for a container */
	bool                      has_usage; /**< @usage is known */
	bool                      is_leased; /**< a read lease covers @usage */
	bool                      is_counted; /**< the caller sets this if it has the link count of this directory already */
	struct client_array_usage usage;
	uint64_t                  named_at; /**< as in struct dfs_obj */
};

struct dfs_listing {
	uint32_t          nr;
	struct dfs_listed names[];
};

/**
 * Reads the next names of @dir, at most @nr_max. The anchor works as in dfs_list_typed(), and calls of both can alternate.
 * ENOTSUP: there are no pages of this directory now, and the anchor is unchanged. The caller then lists and looks up names.
 */
int  dfs_listing_read(dfs_obj_t *dir, daos_anchor_t *anchor, uint32_t nr_max, struct dfs_listing **ret_page) MUST_CHECK;
/** Reads a page that has only @name. ENOENT | ENOTSUP: the caller looks the name up in the usual way */
int  dfs_listing_read_name(dfs_obj_t *dir, const char *name, struct dfs_listing **ret_page) MUST_CHECK;
void dfs_listing_free(struct dfs_listing *page);

/** Sets is_unwritten in those of the empty @files that it applies to, with one request for each target. It can miss some. */
void dfs_gone_find_unwritten(const dfs_t *dfs, struct dfs_gone *files, uint32_t nr);

/** As dfs_stat(). It sends requests only for what the page lacks. */
int dfs_listed_stat(dfs_obj_t *dir, const struct dfs_listed *listed, struct stat *ret_st) MUST_CHECK;
/**
 * As dfs_lookup_rel() with O_NOFOLLOW. It sends requests only for what the page lacks. For a directory, st_nlink is 2 plus the
 * number of its subdirectories if the request for its times has also counted these, and otherwise 1.
 */
int dfs_listed_open(dfs_obj_t *dir, const struct dfs_listed *listed, int flags, dfs_obj_t **ret_obj,
		    struct stat *ret_st) MUST_CHECK;
/** The attributes of @dir, which has @entry, with that link count. */
int dfs_dir_stat(dfs_obj_t *dir, const struct dfs_entry *entry, struct stat *ret_st) MUST_CHECK;
