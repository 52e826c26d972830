/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Places: the directories that lead to a file. Paths consist of names as s3_key.h makes them, and have no leading slash.
 * Symbolic links are not followed, because a link would give an object a second key that policies do not cover.
 *
 * A directory that was created only to hold a key is *implied*. It has the attribute S3_XATTR_IMPLIED, is not an object, and is
 * removed with its last key. Functions return 0 or an errno.
 */
#pragma once

#include "dfs/names/dfs_txn.h"
#include "s3/s3_bucket.h"
#include "s3/s3_key.h"

#define S3_XATTR         "user.s3"
#define S3_XATTR_IMPLIED "user.s3.implied"

/** What the gateway reads with each entry. */
extern const struct dfs_item_attrs s3_item_attrs;
/** The attribute that marks a directory as implied. */
extern const struct dfs_xattr s3_implied_xattr;

/** A name in an open directory. */
struct s3_place {
	dfs_obj_t *dir; /**< NULL: the root */
	char       name[DFS_MAX_NAME + 1];
};

/**
 * Follows @path to its last name. The caller ends @ret_place in any case.
 * ENOENT: the name in @ret_place is one on the way, and is missing or is not a directory
 */
int s3_place_walk(struct s3_bucket *b, const char *path, struct s3_place *ret_place) MUST_CHECK;
void s3_place_end(struct s3_place *place);

/**
 * Opens the directory at @path. With @create, missing directories are created as implied ones. A file on the way then moves into
 * a new directory of its name. ENOENT | ENOTDIR a symbolic link or a special file is on the way
 */
int s3_dir_open(struct s3_bucket *b, const char *path, bool create, dfs_obj_t **ret_dir) MUST_CHECK;
/** The same for a directory below S3_HIDDEN, such as "uploads/x". Only the gateway's user can enter what it creates. */
int s3_bucket_hidden(struct s3_bucket *b, const char *path, bool create, dfs_obj_t **ret_dir) MUST_CHECK;

/** Returns 0, or something else to end the listing with. */
typedef int (*s3_name_cb_t)(void *arg, const char *name, mode_t type);
/** Calls @cb with the names of @dir in their order, from @from up to but excluding @until (NULL: no limit). */
int s3_dir_each(dfs_obj_t *dir, const char *from, const char *until, s3_name_cb_t cb, void *arg) MUST_CHECK;

/**
 * Removes the implied directories on @path that are empty, from the last one up. If one holds only the file S3_NAME_SELF, that
 * file gets its name back. A failure leaves a directory that listings hide.
 */
void s3_dir_prune(struct s3_bucket *b, const char *path);
/** Removes the empty directories on a @path below S3_HIDDEN, except for the first one. */
void s3_hidden_prune(struct s3_bucket *b, const char *path);
