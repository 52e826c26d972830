/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** O_TMPFILE: a file begins as one that has lost its name (dfuse.h, invariant 3). linkat() makes a plain file of it. */
#include "dfuse/dfuse_names.h"

MAY_YIELD int
dfuse_tmpfile_make(fuse_req_t req, struct dfuse_inode *dir, mode_t mode, struct dfuse_inode **ret_inode)
{
	struct dfuse_inode *inode;
	struct stat         st;
	dfs_obj_t          *obj;
	int                 rc;

	dfuse_new_owner(req, dir, &mode, &st);
	rc = dfs_open_unnamed(dir->cont->dfs, dir->obj, mode, &obj, &st);
	if (rc == 0)
		rc = dfuse_inode_get(dfuse_of(req), dir, NULL, obj, &st, &inode);
	if (rc != 0)
		return rc;
	inode->gone_set = inode->is_tmpfile = true;
	inode->gone = (struct dfs_gone){.oid = inode->ie.oid, .mode = st.st_mode};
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
	}
	return rc;
}
