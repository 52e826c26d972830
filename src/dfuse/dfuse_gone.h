/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Extended attributes of files that have no name any more: their entry is gone, so they live with
 * the inode. Pure. */
#pragma once

#include <stddef.h>
#include "base/util.h"

struct dfuse_gone_xattr;
struct dfuse_gone_xattrs {
	struct dfuse_gone_xattr *first;
};

void dfuse_gone_xattrs_fini(struct dfuse_gone_xattrs *x);
/** @param flags  0, XATTR_CREATE or XATTR_REPLACE. EEXIST | ENODATA | ENOMEM */
int dfuse_gone_setxattr(struct dfuse_gone_xattrs *x, const char *name, const void *value,
			size_t bytes, int flags) MUST_CHECK;
/** The value, borrowed; NULL: there is none. */
const void *dfuse_gone_getxattr(const struct dfuse_gone_xattrs *x, const char *name,
				size_t *ret_bytes);
/** Names, each with its NUL, as far as they fit into @room. Returns the bytes of all. */
size_t dfuse_gone_listxattr(const struct dfuse_gone_xattrs *x, char *list, size_t room);
/** ENODATA */
int dfuse_gone_removexattr(struct dfuse_gone_xattrs *x, const char *name) MUST_CHECK;
struct dfs_xattr;
/** Steps through the attributes, from a *@cursor of NULL. Name and value are borrowed. False: there are no more. */
bool dfuse_gone_xattr_next(const struct dfuse_gone_xattrs *x, const struct dfuse_gone_xattr **cursor, struct dfs_xattr *ret_xattr);
/** An array to free(), of names and values that are borrowed. NULL: no memory */
struct dfs_xattr *dfuse_gone_xattrs_all(const struct dfuse_gone_xattrs *x, uint32_t *ret_nr);
