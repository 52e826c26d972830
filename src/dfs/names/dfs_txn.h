/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transactions on names that the caller composes: it opens items (dfs_item.h), decides, and then creates, moves or removes them.
 * All changes take effect at once, and only if no client has changed what the transaction read. Otherwise the caller's function
 * runs again. Transactions are for mounts without a write-back cache.
 *
 * Functions return 0 or an errno, which the caller's function passes on. A directory that is NULL is the root. The directories
 * must stay open until dfs_txn_run() returns. A name can be given to another file after the same transaction has vacated it.
 */
#pragma once

#include "dfs/names/dfs_item.h"

/**
 * Runs @fn and commits. If @fn returns an error, nothing changes, and ERESTART asks for another try.
 * EBUSY: other clients kept changing what @fn read
 */
int           dfs_txn_run(dfs_t *dfs, int (*fn)(struct dfs_txn *txn, void *arg), void *arg) MUST_CHECK;
daos_handle_t dfs_txn_handle(const struct dfs_txn *txn);
/** The time of change that the present try gives to the entries whose attributes it sets. */
struct timespec dfs_txn_ctime(const struct dfs_txn *txn);

/** Calls @fn with each name of @dir. Any change of the directory conflicts with the transaction. */
int dfs_txn_list(struct dfs_txn *txn, dfs_obj_t *dir, int (*fn)(void *arg, const char *name), void *arg) MUST_CHECK;

/** A regular file that is about to get its name. Its bytes are either in memory, or in a file that has a temporary name. */
struct dfs_txn_file {
	const void             *data;
	size_t                  bytes;
	bool                    will_be_large; /**< it is empty, and gets the plain layout for its later content */
	dfs_obj_t              *staged;        /**< NULL: the transaction writes @data */
	dfs_obj_t              *staged_dir;    /**< the transaction removes the temporary name from it */
	struct timespec         mtime;         /**< if the transaction writes @data, stat() shows the time of its commit instead */
	struct dfs_xattr        xattr;
	const struct dfs_xattr *more_xattrs;
	uint32_t                more_xattr_nr;
};

/** Can dfs_txn_create() write a file of @bytes bytes from memory? An empty file is always possible. */
bool dfs_txn_takes_data(dfs_t *dfs, dfs_obj_t *dir, size_t bytes);
/**
 * Gives @file the vacant @name. The caller must have written a staged file through its handle, or have called dfs_ostat() after
 * the last write. ENOENT: @dir was removed
 */
int dfs_txn_create(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_txn_file *file) MUST_CHECK;

/** Creates a directory at the vacant @name. The caller releases @ret_dir after dfs_txn_run(), or before the next try. */
int dfs_txn_mkdir(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, mode_t mode, const struct dfs_xattr *xattr,
		  dfs_obj_t **ret_dir) MUST_CHECK;

/* The transaction must have opened each @item below in @dir. */

/** Makes the commit depend on the data of a file, which a write changes without its entry. Each group of the file takes part. */
int dfs_txn_depend_on_data(struct dfs_txn *txn, const struct dfs_item *item) MUST_CHECK;
/** Makes the transaction count as a change of @name, but leaves it as it is. @item NULL: the name is vacant. ENOENT: no @dir */
int dfs_txn_touch(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_item *item) MUST_CHECK;
/** Removes the directory @item. ENOTEMPTY */
int dfs_txn_rmdir(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item) MUST_CHECK;
/** Replaces the file @item by a new directory, and moves the file into it as @inner_name. For @ret_dir, see dfs_txn_mkdir(). */
int dfs_txn_wrap(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, const char *inner_name,
		 const struct dfs_xattr *dir_xattr, dfs_obj_t **ret_dir) MUST_CHECK;
/** The reverse: replaces the directory @item by its only entry, the file @inner. ENOTEMPTY: it has other entries */
int dfs_txn_unwrap(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, const struct dfs_item *inner) MUST_CHECK;
/** Removes the name of a file. After its last name, the file is an orphan. */
int dfs_txn_remove(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item) MUST_CHECK;
/** Moves a file to a vacant name. @param xattr  NULL, or an attribute to set as well. ENOENT: @to_dir was removed */
int dfs_txn_move(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, dfs_obj_t *to_dir, const char *to_name,
		 const struct dfs_xattr *xattr) MUST_CHECK;
/** Sets an extended attribute, or removes it if its value is NULL. */
int dfs_txn_set_xattr(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, const struct dfs_xattr *xattr) MUST_CHECK;
/** Sets the modification time of a file, after dfs_item_stat() or dfs_item_read_whole(). */
int dfs_txn_set_mtime(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, struct timespec mtime) MUST_CHECK;

/*
 * The fence is a counter of the file system, which starts at 0. A transaction that has read it cannot commit after a client has
 * raised it. An application can thus stop transactions that rely on settings which are stored elsewhere.
 */

#define DFS_FENCE_COPY_NR 256u

/** @param copy  below DFS_FENCE_COPY_NR. Concurrent transactions that read different copies do not conflict. */
int dfs_txn_read_fence(struct dfs_txn *txn, uint32_t copy, uint64_t *ret_value) MUST_CHECK;
int dfs_fence_raise(dfs_t *dfs) MUST_CHECK;
