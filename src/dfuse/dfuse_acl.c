/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Setting access control lists. The kernel checks who may, and enforces them; what follows for the mode is left to us. */
#include "dfuse/dfuse_names.h"

#include "dfs/dfs_acl.h"

struct membership {
	fuse_req_t req;
	gid_t      gid;
};

/** Reads /proc: not on a worker. */
static int
is_member_run(void *arg)
{
	const struct membership *m = arg;
	gid_t                   *groups = malloc(NGROUPS_MAX * sizeof(*groups));
	int                      nr = groups == NULL ? 0 : fuse_req_getgroups(m->req, NGROUPS_MAX, groups);
	bool                     found = false;

	for (int i = 0; i < nr && i < NGROUPS_MAX; i++)
		found |= groups[i] == m->gid;
	free(groups);
	return found;
}

/** As with chmod(2), only root and the file's group keep the set-group-ID bit. */
static MAY_YIELD bool
loses_sgid(fuse_req_t req, const struct stat *st)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(req);
	struct membership      m = {req, st->st_gid};

	return (st->st_mode & S_ISGID) && ctx->uid != 0 && ctx->gid != m.gid && ult_offload(is_member_run, &m) != 1;
}

static int
set_gone(struct dfuse_inode *inode, const char *name, const void *acl, size_t bytes)
{
	if (dfs_acl_is_extended(bytes))
		return dfuse_gone_setxattr(&inode->gone_xattrs, name, acl, bytes, 0);
	(void)!dfuse_gone_removexattr(&inode->gone_xattrs, name);
	return 0;
}

MAY_YIELD int
dfuse_acl_set(fuse_req_t req, struct dfuse_inode *inode, const char *name, const void *acl, size_t bytes)
{
	bool        is_access = strcmp(name, DFS_ACL_ACCESS) == 0, clears = is_access && loses_sgid(req, &inode->st);
	struct stat st;
	int         rc = dfs_acl_is_valid(acl, bytes) ? 0 : EINVAL;

	ult_rwlock_wrlock(&inode->lock);
	st = inode->st;
	if (clears)
		st.st_mode &= ~(mode_t)S_ISGID;
	if (rc == 0 && clears && !inode->gone_set)
		rc = dfs_osetattr(inode->cont->dfs, inode->obj, &st, DFS_SET_ATTR_MODE);
	if (rc == 0)
		rc = inode->gone_set ? set_gone(inode, name, acl, bytes)
				     : dfs_xattr_set(inode->cont->dfs, inode->obj, name, acl, bytes, 0);
	if (rc == 0) {
		inode->st.st_mode = is_access ? dfs_acl_to_mode(acl, bytes, st.st_mode) : st.st_mode;
		dfuse_times_changed(dfuse_of(req), inode);
	}
	ult_rwlock_unlock(&inode->lock);
	return rc;
}
