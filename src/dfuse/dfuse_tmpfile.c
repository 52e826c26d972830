/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** O_TMPFILE: a file begins as one that has lost its name (dfuse.h, invariant 3). linkat() makes a plain file of it. */
#include "dfuse/dfuse_names.h"

#include "dfs/dfs_acl.h"
#include "dfuse/restart/restart.h"

/** Its mode and access list, from the directory's default list or the umask. */
static int
inherit(fuse_req_t req, struct dfuse_inode *dir, mode_t *mode, struct dfuse_gone_xattrs *xattrs)
{
	daos_size_t bytes;
	void       *acl;
	int         rc = dfs_acl_load(dir->obj, DFS_ACL_DEFAULT, &acl, &bytes);

	if (rc != 0)
		return rc;
	*mode = dfs_acl_new_mode(acl, bytes, *mode, fuse_req_ctx(req)->umask);
	if (dfs_acl_is_extended(bytes))
		rc = dfuse_gone_setxattr(xattrs, DFS_ACL_ACCESS, acl, bytes, 0);
	free(acl);
	return rc;
}

MAY_YIELD int
dfuse_tmpfile_make(fuse_req_t req, struct dfuse_inode *dir, mode_t mode, struct dfuse_inode **ret_inode)
{
	struct dfuse_gone_xattrs xattrs = {0};
	struct dfuse_inode      *inode;
	struct stat              st;
	dfs_obj_t               *obj;
	int                      rc;

	dfuse_new_owner(req, dir, &mode, &st);
	ult_rwlock_rdlock(&dir->lock);
	rc = inherit(req, dir, &mode, &xattrs);
	ult_rwlock_unlock(&dir->lock);
	if (rc == 0)
		rc = dfs_open_unnamed(dir->cont->dfs, dir->obj, mode, &obj, &st);
	if (rc == 0)
		rc = dfuse_inode_get(dfuse_of(req), dir, NULL, obj, &st, 0, &inode);
	if (rc != 0) {
		dfuse_gone_xattrs_fini(&xattrs);
		return rc;
	}
	inode->gone_xattrs = xattrs;
	inode->gone_set = inode->is_tmpfile = true;
	inode->gone = (struct dfs_gone){.oid = inode->ie.oid, .mode = st.st_mode};
	restart_node_save(inode);
	*ret_inode = inode;
	return 0;
}

int
dfuse_tmpfile_name(struct dfuse_inode *inode, struct dfuse_inode *dir, const char *name)
{
	struct dfs_unnamed file = {.st = inode->st, .mtime_at = inode->set_at};
	struct dfs_xattr  *xattrs;
	int                rc;

	if (!inode->is_tmpfile || inode->open_nr == 0) /* closed: its data is gone */
		return ENOENT;
	file.xattrs = xattrs = dfuse_gone_xattrs_all(&inode->gone_xattrs, &file.xattr_nr);
	rc = xattrs == NULL ? ENOMEM : dfs_name_give(dir->cont->dfs, inode->obj, dir->obj, name, &file);
	free(xattrs);
	if (rc == 0) {
		inode->gone_set = inode->is_tmpfile = false;
		dfuse_gone_xattrs_fini(&inode->gone_xattrs);
		dfuse_export_note(inode);
	}
	return rc;
}
