/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A direct write changes the stored file, and then makes the kernel drop its pages of that range. A mapping may have made such a
 * page dirty, or may do so at any moment. The kernel then writes the whole page back, with the old bytes in that range.
 *
 * So dfuse keeps a direct write in a list from before it is stored until the pages are gone. It copies the bytes of the listed
 * writes into each write-back that overlaps them. A write-back that began earlier ends before the write enters the list.
 *
 * A crash empties the list, and the kernel repeats its requests in any order. A write-back can then precede a write that the dead
 * daemon has stored. So it first marks the saved writes that it overlaps. A marked write is stored again once it is in the list.
 * A write-back that comes later finds the write there, because dropping the pages waits for it. A repeated append has no such
 * protection: see restart-undoes-an-append in the register of defects.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include "dfuse/restart/restart.h"

struct direct_write {
	struct direct_write *next;
	const char          *buf;
	off_t                from, to;
};

/* ---- the list ---- */

static MAY_YIELD void
write_enlist(struct dfuse_direct *direct, struct direct_write *write, const void *buf, size_t bytes, off_t off)
{
	ult_rwlock_wrlock(&direct->lock);
	*write = (struct direct_write){direct->writes, buf, off, off + (off_t)bytes};
	direct->writes = write;
	ult_rwlock_unlock(&direct->lock);
}

static MAY_YIELD void
write_delist(struct dfuse_direct *direct, const struct direct_write *write)
{
	struct direct_write **link = &direct->writes;

	ult_rwlock_wrlock(&direct->lock);
	while (*link != write)
		link = &(*link)->next;
	*link = write->next;
	ult_rwlock_unlock(&direct->lock);
}

MAY_YIELD int
dfuse_direct_write_back(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_file_info *fi, void *buf, size_t bytes,
			off_t off)
{
	int rc;

	inode->has_written_back = true;
	ult_rwlock_rdlock(&inode->direct.lock);
	restart_writes_doubt(d, inode, off, bytes);
	for (const struct direct_write *write = inode->direct.writes; write != NULL; write = write->next) {
		off_t from = MAX_OF(write->from, off), to = MIN_OF(write->to, off + (off_t)bytes);

		if (from < to)
			memcpy((char *)buf + (from - off), write->buf + (from - write->from), (size_t)(to - from));
	}
	rc = dfuse_behind_write(d, inode, fi, buf, bytes, off);
	ult_rwlock_unlock(&inode->direct.lock);
	return rc;
}

/* ---- writing ---- */

static bool
has_cached_writer(const struct dfuse_inode *inode)
{
	return __atomic_load_n(&inode->wb_writer_nr, __ATOMIC_RELAXED) > 0;
}

/** The kernel writes nothing back beyond the size that it knows, so an append needs the list only once it has its offset. */
static MAY_YIELD int
append(struct dfuse *d, struct dfuse_inode *inode, const void *buf, size_t *bytes, off_t asked)
{
	struct direct_write write;
	daos_off_t          at = 0;
	int                 rc;

	if (has_cached_writer(inode)) /* a mapping may have changed the last page */
		dfuse_pages_drop(d, inode, dfuse_file_size(inode));
	dfuse_behind_flush(inode);
	rc = dfs_append(inode->cont->dfs, inode->obj, buf, *bytes, &at, bytes);
	dfuse_file_wrote(inode, rc == 0 ? *bytes : 0);
	if (rc != 0)
		return rc;
	write_enlist(&inode->direct, &write, buf, *bytes, (off_t)at);
	dfuse_pages_passed(d, inode, asked, (off_t)at, *bytes);
	write_delist(&inode->direct, &write);
	return 0;
}

MAY_YIELD int
dfuse_direct_write(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_file_info *fi, const void *buf, size_t *bytes,
		   off_t off)
{
	struct direct_write write;
	int                 rc;

	if ((fi->flags & O_APPEND) && *bytes > 0)
		return append(d, inode, buf, bytes, off);
	write_enlist(&inode->direct, &write, buf, *bytes, off);
	rc = restart_write_renew(d, inode) ?: dfuse_behind_write(d, inode, fi, buf, *bytes, off);
	dfuse_file_wrote(inode, rc == 0 ? *bytes : 0);
	if (rc == 0)
		dfuse_pages_passed(d, inode, off, off, *bytes);
	write_delist(&inode->direct, &write);
	return rc;
}

/* ---- failed writes ---- */

/**
 * After a failed asynchronous write beyond the size that it has cached, the kernel truncates the file to that size. That would
 * remove the bytes of other hosts. The requests look like those of write(2) and ftruncate(2), so only the thread tells them apart:
 * it waits uninterruptibly for such a write, and interruptibly for any other.
 */
MAY_YIELD void
dfuse_direct_failed(struct dfuse_inode *inode, uint64_t fh, int flags, pid_t pid)
{
	uint64_t seen;

	if (!((flags & O_DIRECT) || (fh & DFUSE_FH_PAST)) || dfuse_thread_sleeps(pid))
		return;
	seen = inode->direct.failed_fh;
	while (seen < fh && !atomic_compare_exchange_weak(&inode->direct.failed_fh, &seen, fh))
		;
}

/** The kernel holds the inode's lock from the write to its truncation, so no other truncation comes between them. */
bool
dfuse_direct_take_failure(struct dfuse_inode *inode, uint64_t fh)
{
	return fh <= atomic_exchange(&inode->direct.failed_fh, 0);
}

/* ---- reading ---- */

MAY_YIELD int
dfuse_direct_read(struct dfuse *d, struct dfuse_inode *inode, void *buf, size_t bytes, off_t off, size_t *ret_bytes)
{
	if (!d->cleans_for_direct_io)
		dfuse_pages_store(d, inode, off, bytes);
	return dfuse_file_read(d, inode, buf, bytes, off, ret_bytes);
}
