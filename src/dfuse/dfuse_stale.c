/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Files and directories that another client has removed, replaced or moved while the kernel still uses them here. Calls on them
 * fail with ESTALE, as on NFS. For a call that came by a path, the kernel then looks the path up again and retries once.
 *
 * Open files and directories, which may be working directories, are followed to their new names instead. The kernel can still have
 * the old name for such an inode, so calls that certainly come by a path get ESTALE for it, too.
 *
 * A rename or unlink of this mount changes the engines first and the inode afterwards. In between the inode looks stale. So these
 * calls hold dfuse.names_lock for reading, and whoever finds an inode stale checks again with that lock held for writing.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include "platform/platform.h"
#include "dfuse/dfuse_moment.h"

#define JUST_NOW_NS   (900 * NSEC_PER_MSEC) /* less than the default time for which the kernel caches attributes */

/** Runs @check, which returns ENOENT if the entry of @inode is missing. */
static MAY_YIELD int
check_twice(struct dfuse *d, struct dfuse_inode *inode, int (*check)(struct dfuse_inode *inode, void *arg), void *arg)
{
	int rc = check(inode, arg);

	if (rc != ENOENT)
		return rc;
	ult_rwlock_wrlock(&d->names_lock);
	rc = check(inode, arg);
	ult_rwlock_unlock(&d->names_lock);
	return rc == ENOENT ? ESTALE : rc;
}

static MAY_YIELD int
attrs_check(struct dfuse_inode *inode, void *ret_st)
{
	return dfuse_inode_stat(inode, ret_st);
}

MAY_YIELD int
dfuse_stale_stat(struct dfuse *d, struct dfuse_inode *inode, bool of_open_file, struct stat *ret_st)
{
	int rc = check_twice(d, inode, attrs_check, ret_st);

	if (rc != ESTALE || of_open_file || S_ISDIR(inode->st.st_mode) || plat_now_ns() >= inode->asked_ns + JUST_NOW_NS)
		return rc;
	/* This may be the kernel's one retry of a call by path. That call must not fail with ESTALE because the name is gone. */
	if (inode->cont->readlease == NULL)
		return ENOENT;
	/* With read leases the name was right when the call used it, so the call counts as made then. */
	ult_rwlock_wrlock(&inode->lock);
	dfuse_inode_known(inode, ret_st);
	if (inode->open_nr > 0) /* this may be fstat(2), by which programs learn that their lock file was removed */
		ret_st->st_nlink = 0;
	ult_rwlock_unlock(&inode->lock);
	return 0;
}

/* ---- files ---- */

MAY_YIELD int
dfuse_name_confirm(struct dfuse_inode *inode)
{
	int rc = 0;

	ult_rwlock_wrlock(&inode->lock);
	if (inode->open_nr > 0 && !inode->gone_set && S_ISREG(inode->st.st_mode))
		rc = dfs_obj_confirm(inode->obj);
	if (rc == 0 && dfs_obj_relocate(inode->obj))
		inode->lost_name = true;
	ult_rwlock_unlock(&inode->lock);
	return rc == ENOENT || (rc == 0 && inode->lost_name) ? ESTALE : rc;
}

/** A file that a client of an older release has renamed has no entry that we can find, but its data is as it was. */
static MAY_YIELD int
file_check(struct dfuse_inode *inode, void *arg)
{
	bool unchanged = false;
	int  rc;

	ult_rwlock_rdlock(&inode->lock);
	rc = inode->gone_set ? 0 : dfs_obj_confirm(inode->obj); /* this mount keeps the data of what it removed itself */
	if (rc == ENOENT)
		rc = dfs_file_is_unchanged(inode->obj, inode->seen_at, &unchanged) == 0 && unchanged ? 0 : ENOENT;
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

MAY_YIELD int
dfuse_file_confirm(struct dfuse *d, struct dfuse_inode *inode)
{
	return inode->cont->snap != 0 ? 0 : check_twice(d, inode, file_check, NULL);
}

MAY_YIELD int
dfuse_file_confirm_end(struct dfuse *d, struct dfuse_inode *inode, off_t end)
{
	return end < dfuse_file_size_max(inode) ? dfuse_file_confirm(d, inode) : 0;
}

MAY_YIELD int
dfuse_file_read(struct dfuse *d, struct dfuse_inode *inode, void *buf, size_t bytes, off_t off, size_t *ret_bytes)
{
	uint64_t    hole_read_nr = dfs_file_hole_read_nr(inode->obj);
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	int         rc;

	dfuse_moment_use(inode->cont);
	d_iov_set(&iov, buf, bytes);
	rc = dfs_read(inode->cont->dfs, inode->obj, &sgl, (daos_off_t)off, &got, NULL);
	*ret_bytes = got;
	if (rc != 0)
		return rc;
	if (dfs_file_hole_read_nr(inode->obj) != hole_read_nr)
		return dfuse_file_confirm(d, inode);
	return got < bytes ? dfuse_file_confirm_end(d, inode, off + (off_t)got) : 0;
}

/* ---- directories ---- */

MAY_YIELD int
dfuse_dir_error(struct dfuse_inode *dir, int error)
{
	int rc;

	if (error != ENOENT || dir->cont == NULL)
		return error;
	ult_rwlock_rdlock(&dir->lock);
	rc = dir->gone_set ? 0 : dfs_dir_confirm(dir->obj);
	ult_rwlock_unlock(&dir->lock);
	return rc == ENOENT ? ESTALE : ENOENT;
}
