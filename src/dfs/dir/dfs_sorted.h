/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reading a directory in the byte order of its names, from a given name on.
 *
 * A sorted directory is an object with lexical dkeys. Reading a page of it costs the size of the page. Any other directory gives
 * the same result, but is read whole for each page. A directory that is created in a sorted directory is sorted, too.
 */
#pragma once

#include <daos_fs.h>

#include "base/util.h"
#include "dfs/dfs_format.h"

/**
 * As dfs_cont_create() with default attributes, but the root directory is sorted. The container stays hidden (<daos_creation.h>)
 * until the caller gives it a label.
 */
int dfs_cont_create_sorted(daos_handle_t poh, uuid_t *ret_uuid, daos_handle_t *ret_coh, dfs_t **ret_dfs) MUST_CHECK;
/** Makes all directories sorted that this mount creates from now on. Call it before other threads use the mount. */
void dfs_sort_new_dirs(dfs_t *dfs);
bool dfs_dir_is_sorted(const dfs_obj_t *dir);

struct dfs_page_entry {
	char  *name;
	mode_t type;        /**< the S_IFMT bits */
	char  *xattr;       /**< the value of the requested extended attribute, with a NUL behind it; NULL if the entry has none */
	size_t xattr_bytes; /**< without that NUL */
	bool   has_flag;

	bool             has_inode; /**< the inode was requested, and the name is not a hard link */
	struct dfs_entry inode;
};

struct dfs_page {
	struct dfs_page_entry *entries; /**< in the order of their names */
	uint32_t               nr;
	bool                   more; /**< the page is full, and the directory may have later names */
};

struct dfs_page_args {
	const char *from;   /**< the page has no name that is less; any text, or "" */
	const char *until;  /**< the page has only names that are less; NULL or "": no limit */
	uint32_t    nr_max; /**< at least 1 */
	const char *xattr;  /**< an extended attribute to read with each entry, or NULL. It is not read for hard links. */
	const char *flag;   /**< another one of which only the presence is reported, or NULL */
	bool        with_inodes;
};

/** Returns 0 or an errno. In both cases, the caller frees the page with dfs_page_fini(). */
int  dfs_page_read(dfs_obj_t *dir, const struct dfs_page_args *args, struct dfs_page *ret_page) MUST_CHECK;
void dfs_page_fini(struct dfs_page *page);
