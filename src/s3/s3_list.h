/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing a bucket in S3's order: by the bytes of the whole key, so that "a-b" comes before "a/b" and that before "a0".
 *
 * In sorted directories (dfs_sorted.h), a listing reads little more than it returns, wherever it begins. With versions, the tree
 * of older versions (s3_version.h) is listed at the same time, and a key exists if either tree has it.
 */
#pragma once

#include "s3/s3_object.h"

struct s3_list_args {
	const char *prefix;    /**< "": all */
	const char *delimiter; /**< "": none */
	const char *after;     /**< list what comes after this key, or after all that begin with this common prefix */
	uint32_t    max;       /**< most keys and common prefixes */
	bool        versions;
	bool        with_after;   /**< list the key @after itself, too, unless it belongs to a common prefix */
	bool        with_entries; /**< read the inodes and the metadata of files together with their names */
	bool        skips_lost;   /**< a folder that may have lost keys is no error */
};

struct s3_list_item {
	const char *key; /**< or a common prefix */
	bool        common;
	dfs_obj_t  *dir;      /**< the directory of the current object */
	const char *name;     /**< of the current object in @dir */
	bool        folder;   /**< the current object is a directory */
	bool        now;      /**< the key has a current object */
	dfs_obj_t  *versions; /**< the directory of its older versions, or NULL */

	const struct dfs_page_entry *entry; /**< of the current object, or NULL if it has not come with its name */
};

#define S3_LIST_STOP (-1) /**< the item does not fit, and the listing ends before it */
#define S3_LIST_SKIP (-2) /**< the item does not count, because a client has just removed it */

/** In the directory of a key's versions, the files whose names begin with this text are the versions. */
#define S3_VERSION_NAME_FROM  "@"
#define S3_VERSION_NAME_UNTIL "A"

/** @return 0, S3_LIST_STOP, S3_LIST_SKIP, or an errno to end the listing */
typedef int (*s3_list_cb_t)(void *arg, const struct s3_list_item *item);

/** The length of the common prefix that @key belongs to, or 0. */
size_t s3_list_common_len(const struct s3_list_args *args, const char *key);

/** @param ret_more  there are others behind the last one */
int s3_list(struct s3_bucket *b, const struct s3_list_args *args, s3_list_cb_t cb, void *arg, bool *ret_more);
