/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * With write-back the kernel keeps the times of a file itself, and shows them to programs. It sends both as if a program had set
 * them:
 *
 *   - when it has written pages. These times are stored, or they would change by themselves once it forgets the file. That is
 *     free under a lease. Else it waits for close, so that an fsync stays one durable write. But the kernel's clock moves in
 *     ticks: a time that is no later than the one the file was opened with would hide the change, so the write's own is left;
 *
 *   - after a change of names or extended attributes. That has stored a time of change, a moment earlier, which is corrected only
 *     if it is free. The time of modification is left: others may have written since the kernel learnt it.
 */
#include "dfuse/dfuse.h"

#include "dfuse/restart/restart.h"

#define BOTH_TIMES (FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_CTIME)

void
dfuse_times_changed(struct dfuse *d, struct dfuse_inode *inode)
{
	struct stat st;

	dfuse_inode_known(inode, &st); /* what came before */
	inode->st.st_ctim = dfs_now();
	inode->ctime_stored = d->wb_cache && S_ISREG(inode->st.st_mode);
	restart_node_save(inode);
}

/* ---- with the lock held for writing ---- */

static bool
is_time_of_change(const struct dfuse_inode *inode, const struct timespec *mtime)
{
	return inode->ctime_stored && (dfs_is_same_time(mtime, &inode->kernel_mtime) ||
				       (mtime->tv_sec != 0 && dfs_is_same_time(mtime, &inode->told.mtime)));
}

/** Of one that has no time yet, and was not held back for long: others would see its time go back at close. */
static bool
is_time_of_write(struct dfuse_inode *inode, const struct timespec *mtime)
{
	struct timespec wrote;
	daos_epoch_t    epoch;

	return dfs_obj_changed_at(inode->obj, &epoch, &wrote) == 0 && epoch > inode->set_at && mtime->tv_sec >= wrote.tv_sec - 1 &&
	       mtime->tv_sec <= wrote.tv_sec + 1;
}

/** Has the kernel seen all writes, and learnt no other time since it told this one? */
static bool
told_counts(const struct dfuse_inode *inode)
{
	return !inode->time_passed && !inode->gone_set && dfs_is_same_time(&inode->told.mtime, &inode->kernel_mtime) &&
	       dfs_is_later(&inode->told.mtime, &inode->open_ctime);
}

/** No epoch so far stands for its time any more. */
static void
told_is_stored(struct dfuse_inode *inode)
{
	struct timespec ignored;

	(void)!dfs_obj_changed_at(inode->obj, &inode->set_at, &ignored);
	inode->st.st_mtim = inode->told.mtime;
	inode->st.st_ctim = inode->told.ctime;
	inode->told_due = false;
}

static void
writes_told(struct dfuse_inode *inode, const struct dfs_times *times)
{
	inode->told = *times;
	inode->kernel_mtime = times->mtime;
	inode->told_due = true;
	if (told_counts(inode) && dfs_times_keep(inode->obj, times, true))
		told_is_stored(inode);
}

static void
change_told(struct dfuse_inode *inode, const struct dfs_times *times)
{
	inode->told.ctime = times->ctime;
	if (!inode->gone_set && dfs_times_keep(inode->obj, times, false))
		inode->st.st_ctim = times->ctime;
}

/* ---- requests ---- */

MAY_YIELD void
dfuse_times_open(struct dfuse_inode *inode, uint64_t fh)
{
	struct stat st;

	if (!(fh & DFUSE_FH_WRITES))
		return;
	ult_rwlock_wrlock(&inode->lock);
	if (inode->wb_writer_nr == 1) {
		dfuse_inode_known(inode, &st);
		inode->open_ctime = st.st_ctim;
	}
	ult_rwlock_unlock(&inode->lock);
}

MAY_YIELD bool
dfuse_times_take(struct dfuse *d, struct dfuse_inode *inode, int to_set, bool is_open, struct stat *st)
{
	struct dfs_times times = {st->st_mtim, st->st_ctim};
	bool             taken = d->wb_cache && to_set == BOTH_TIMES;

	ult_rwlock_wrlock(&inode->lock);
	if (taken && is_time_of_change(inode, &times.mtime))
		change_told(inode, &times);
	else if (taken && is_open && is_time_of_write(inode, &times.mtime))
		writes_told(inode, &times);
	else
		taken = false;
	inode->ctime_stored = false;
	if (taken)
		dfuse_inode_known(inode, st);
	restart_node_save(inode);
	ult_rwlock_unlock(&inode->lock);
	return taken;
}

MAY_YIELD void
dfuse_times_settle(struct dfuse_inode *inode)
{
	int rc;

	if (!inode->told_due)
		return;
	ult_rwlock_wrlock(&inode->lock);
	if (atomic_exchange(&inode->told_due, false) && told_counts(inode)) {
		rc = dfs_times_store(inode->obj, &inode->told);
		if (rc == 0)
			told_is_stored(inode);
		else /* no reason for close to fail: its data is stored, and has an epoch */
			D_DEBUG("the time of a write is not stored: %s\n", strerror(rc));
	}
	ult_rwlock_unlock(&inode->lock);
}
