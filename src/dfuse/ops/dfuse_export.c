/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * File handles that outlive the kernel's memory of a file, and the mount: for NFS servers and open_by_handle_at(). A handle is the
 * number of a node. With --export that is made of the inode number, and odd, which no address is. For a node that it does not know
 * the kernel looks up "." in it, and ".." to connect a directory with the root.
 */
#include "dfuse/dfuse.h"

fuse_ino_t
dfuse_node_of(const struct dfuse_inode *inode)
{
	ino_t ino = dfs_oid2ino(inode->ie.oid);

	if (LIKELY(inode->cont == NULL || !inode->cont->exported) || ino > INT64_MAX)
		return inode->record != NULL ? inode->node : (fuse_ino_t)(uintptr_t)inode;
	return ino == 1 ? FUSE_ROOT_ID : ino << 1 | 1;
}

struct dfuse_inode *
dfuse_export_inode(struct dfuse *d, fuse_ino_t node)
{
	struct dfuse_ientry *e = dfuse_itable_peek(d->itable, d->root->cont, node >> 33, (uint32_t)(node >> 1));

	D_ASSERT(e != NULL);
	return CONTAINER_OF(e, struct dfuse_inode, ie);
}

void
dfuse_export_note(struct dfuse_inode *inode)
{
	int rc = inode->cont->exported ? dfs_place_note(inode->obj) : 0;

	if (rc != 0)
		D_WARN("cannot store the location of inode %ju, so its file handle may become stale: %s\n",
		       (uintmax_t)inode->st.st_ino, strerror(rc));
}

/** The inode number of the directory above; 0: unknown. */
static MAY_YIELD ino_t
number_above(struct dfuse_inode *dir)
{
	daos_obj_id_t oid;

	ult_rwlock_rdlock(&dir->lock);
	(void)dfs_obj_where(dir->obj, &oid);
	ult_rwlock_unlock(&dir->lock);
	return dfs_oid2ino(oid);
}

MAY_YIELD int
dfuse_export_lookup(struct dfuse *d, fuse_ino_t node, bool above, struct dfuse_inode **ret_inode, struct stat *ret_st)
{
	ino_t      ino = 1;
	dfs_obj_t *obj;
	int        rc;

	if (!d->args.exported || !(node & 1))
		return ESTALE; /* an address of long ago */
	if (node != FUSE_ROOT_ID)
		ino = above ? number_above(dfuse_export_inode(d, node)) : node >> 1;
	rc = dfs_open_by_number(d->root->cont->dfs, ino, &obj);
	if (rc != 0)
		return rc == ENOENT ? ESTALE : rc;
	rc = dfs_ostat(d->root->cont->dfs, obj, ret_st);
	if (rc != 0) {
		(void)dfs_release(obj);
		return rc == ENOENT ? ESTALE : rc;
	}
	rc = dfuse_inode_get(d, d->root, NULL, obj, ret_st, 0, ret_inode);
	if (rc == 0) {
		ult_rwlock_wrlock(&(*ret_inode)->lock);
		dfuse_inode_known(*ret_inode, ret_st);
		ult_rwlock_unlock(&(*ret_inode)->lock);
	}
	return rc;
}
