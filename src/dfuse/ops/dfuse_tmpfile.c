/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** O_TMPFILE: a file begins as an orphan (dfuse.h, invariant 3). linkat() makes a plain file of it. */
#include "dfuse/ops/dfuse_names.h"

#include "dfs/dfs_acl.h"
#include "dfuse/restart/restart.h"

/** Its mode and access list come from the directory's default list, or from the umask. The caller holds the directory's lock. */
static int
open_unnamed(fuse_req_t req, struct dfuse_inode *dir, mode_t mode, dfs_obj_t **ret_obj, struct stat *st)
{
	daos_size_t bytes;
	void       *acl;
	int         rc = dfs_acl_load(dir->obj, DFS_ACL_DEFAULT, &acl, &bytes);

	if (rc != 0)
		return rc;
	mode = dfs_acl_new_mode(acl, bytes, mode, fuse_req_ctx(req)->umask);
	rc = dfs_open_unnamed(dir->cont->dfs, dir->obj, mode, ret_obj, st);
	if (rc == 0 && dfs_acl_is_extended(bytes)) {
		dfs_acl_from_mode(acl, bytes, mode);
		rc = dfs_xattr_set(dir->cont->dfs, *ret_obj, DFS_ACL_ACCESS, acl, bytes, 0);
		if (rc != 0)
			(void)dfs_release(*ret_obj);
	}
	free(acl);
	return rc;
}

MAY_YIELD int
dfuse_tmpfile_make(fuse_req_t req, struct dfuse_inode *dir, mode_t mode, struct dfuse_inode **ret_inode)
{
	struct dfuse_inode *inode;
	struct stat         st;
	dfs_obj_t          *obj;
	int                 rc;

	dfuse_new_owner(req, dir, &mode, &st);
	ult_rwlock_rdlock(&dir->lock);
	rc = open_unnamed(req, dir, mode, &obj, &st);
	ult_rwlock_unlock(&dir->lock);
	if (rc == 0)
		rc = dfuse_inode_get(dfuse_of(req), dir, NULL, obj, &st, 0, &inode);
	if (rc != 0)
		return rc;
	inode->is_tmpfile = true;
	inode->gone = (struct dfs_gone){.oid = inode->ie.oid, .mode = st.st_mode, .found = true, .kind = DFS_ORPHAN_UNNAMED};
	restart_node_save(inode);
	*ret_inode = inode;
	return 0;
}
