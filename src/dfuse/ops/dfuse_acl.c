/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Setting access control lists. The kernel checks who may, and enforces them; what follows for the mode is left to us. */
#include "dfuse/ops/dfuse_names.h"

#include "dfs/dfs_acl.h"
#include "dfuse/dfuse_groups.h"
#include "dfuse/ops/dfuse_permit.h"

MAY_YIELD bool
dfuse_loses_sgid(const struct fuse_ctx *who, const struct stat *st)
{
	return (st->st_mode & S_ISGID) && who->uid != 0 && who->gid != st->st_gid && !dfuse_groups_have(who->pid, st->st_gid);
}

MAY_YIELD int
dfuse_acl_set(fuse_req_t req, struct dfuse_inode *inode, const char *name, const void *acl, size_t bytes)
{
	bool        is_access = strcmp(name, DFS_ACL_ACCESS) == 0;
	bool        clears = is_access && dfuse_loses_sgid(fuse_req_ctx(req), &inode->st);
	struct stat st;
	int         rc = dfs_acl_is_valid(acl, bytes) ? dfuse_owner_confirm(inode, fuse_req_ctx(req)) : EINVAL;

	ult_rwlock_wrlock(&inode->lock);
	st = inode->st;
	if (clears)
		st.st_mode &= ~(mode_t)S_ISGID;
	if (rc == 0 && clears)
		rc = dfs_osetattr(inode->cont->dfs, inode->obj, &st, DFS_SET_ATTR_MODE);
	if (rc == 0)
		rc = dfs_xattr_set(inode->cont->dfs, inode->obj, name, acl, bytes, 0);
	if (rc == 0) {
		inode->st.st_mode = is_access ? dfs_acl_to_mode(acl, bytes, st.st_mode) : st.st_mode;
		dfuse_inode_changed(inode);
	}
	ult_rwlock_unlock(&inode->lock);
	return rc;
}
