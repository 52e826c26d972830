/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * POSIX access control lists, in the bytes that Linux has for their extended attributes. Pure.
 *
 * Three entries of an access list (owner, mask, others) say the same as the mode. The mode is what counts, and is put into the list
 * when that is read: so chmod changes nothing but the inode.
 */
#pragma once

#include <string.h>
#include <sys/stat.h>
#include "base/util.h"

#define DFS_ACL_ACCESS  "system.posix_acl_access"
#define DFS_ACL_DEFAULT "system.posix_acl_default"

static inline bool
dfs_acl_is_name(const char *name)
{
	return strcmp(name, DFS_ACL_ACCESS) == 0 || strcmp(name, DFS_ACL_DEFAULT) == 0;
}

/** The other functions take only lists that are. */
bool dfs_acl_is_valid(const void *acl, size_t bytes);
/** Does a list of this size say more than a mode can? */
bool dfs_acl_is_extended(size_t bytes);
/** @mode with the permissions that the list gives. */
mode_t dfs_acl_to_mode(const void *acl, size_t bytes, mode_t mode);
void dfs_acl_from_mode(void *acl, size_t bytes, mode_t mode);
/** The mode of something new. @param acl  the directory's default list; NULL: none, and the umask counts */
mode_t dfs_acl_new_mode(const void *acl, size_t bytes, mode_t mode, mode_t umask_bits);
/** May user @uid do all of @want (R_OK, W_OK, X_OK) with the file of @st? */
bool dfs_acl_permits(const void *acl, size_t bytes, const struct stat *st, uid_t uid, bool (*is_in_group)(gid_t), unsigned want);
