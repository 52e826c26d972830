/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing a bucket in S3's order: by the bytes of the whole key, so that "a-b" comes before "a/b" and that before "a0". A
 * directory has no order of its own. Of each, the names that come next are collected and sorted, a limited number at a
 * time.
 *
 * With versions, a second tree is listed at the same time (s3_version.h): a key is there if either tree has it.
 */
#pragma once

#include "s3/s3_object.h"

struct s3_list_args {
	const char *prefix;    /**< "": all */
	const char *delimiter; /**< "": none */
	const char *after;     /**< list what comes after this key, or after all that begin with this common prefix */
	uint32_t    max;       /**< most keys and common prefixes */
	bool        versions;
};

struct s3_list_item {
	const char *key; /**< or a common prefix */
	bool        common;
	dfs_obj_t  *dir;  /**< where it is; NULL: the root */
	const char *name; /**< in @dir; for a folder without the slash */
	bool        folder;
	bool        now;      /**< the bucket has it */
	dfs_obj_t  *versions; /**< the directory of its versions, or NULL */
};

#define S3_LIST_STOP (-1) /**< what comes next does not fit */

/** In the directory of a key's versions these are the versions, not longer keys. */
static inline bool
s3_is_version_name(const char *name)
{
	return name[0] == '@';
}

/** @return 0, S3_LIST_STOP, or an errno to end the listing */
typedef int (*s3_list_cb_t)(void *arg, const struct s3_list_item *item);

/** @param ret_more  there are others behind the last one */
int s3_list(struct s3_bucket *b, const struct s3_list_args *args, s3_list_cb_t cb, void *arg, bool *ret_more);
