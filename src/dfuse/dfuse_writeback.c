/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Data that programs have written to the kernel's page cache, and that is not stored yet.
 *
 * A cached write(2) sends no request, so dfuse cannot refuse it directly. But before it writes, the kernel refreshes stale
 * attributes with a GETATTR that names the open file, and write(2) fails if that request fails. So after a failed write-back dfuse
 * makes the attributes stale and answers that request with the error. A read or a seek to the end asks in the same way, so on a
 * descriptor that is also open for reading one of those calls may get the error instead.
 *
 * When a signal stops dfuse, cached writes are refused in the same way, and the kernel writes back the pages of all open files.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "platform/platform.h"

#define STALL_NS (10 * NSEC_PER_SEC) /* without any write, the engines count as unreachable */
#define CHECK_NS (100 * NSEC_PER_MSEC)
#define PASS_NR  2 /* the second one is for calls of write(2) that were running during the first */

/* ---- after a failed write-back ---- */

MAY_YIELD void
dfuse_writeback_failed(struct dfuse *d, struct dfuse_inode *inode, off_t end, int error)
{
	dfuse_file_reached(inode, end); /* as the kernel believes: so a lookup finds that the file has another size */
	if (error == EDQUOT)
		dfuse_quota_refused_pages(inode);
	if (d->phase != DFUSE_SERVING)
		d->lost_pages = true;
	inode->wb_error_fh_nr = d->fh_nr;
	inode->wb_error_told = false;
	if (atomic_exchange(&inode->wb_error, error) == 0)
		dfuse_attrs_drop(d, inode);
}

bool
dfuse_write_error_persists(struct dfuse_inode *inode, int error)
{
	uint64_t left;

	if (error == ENOSPC)
		return dfuse_space_available(inode, &left) == 0 && left < DFUSE_IO_BYTES;
	if (error == EDQUOT)
		return dfs_quota_left(inode->obj, &left) == 0 && left == 0;
	return dfs_obj_is_lost(inode->obj);
}

MAY_YIELD int
dfuse_writeback_error(struct dfuse *d, struct dfuse_inode *inode, uint64_t fh)
{
	int error = inode->wb_error;

	if (!S_ISREG(inode->st.st_mode) || !(fh & DFUSE_FH_WRITES) || (fh & DFUSE_FH_PAST))
		return 0;
	if (d->phase != DFUSE_SERVING)
		return EIO;
	if (error == 0 || fh / DFUSE_FH_SERIAL > inode->wb_error_fh_nr)
		return 0;
	if (!atomic_exchange(&inode->wb_error_told, true))
		return error;
	if (fh & DFUSE_FH_READS) /* this may be a read, which has to work on a full pool */
		inode->wb_error = 0;
	else if (!dfuse_write_error_persists(inode, error))
		inode->wb_error = 0;
	return inode->wb_error;
}

/* ---- when dfuse is stopped ---- */

struct open_files {
	struct dfuse *d;
	fuse_ino_t   *nodes;
	size_t        nr, room;
};

static void
open_file_add(struct dfuse_ientry *e, void *arg)
{
	struct dfuse_inode *inode = CONTAINER_OF(e, struct dfuse_inode, ie);
	struct open_files  *files = arg;

	if (__atomic_load_n(&inode->writer_nr, __ATOMIC_RELAXED) == 0)
		return;
	if (files->nr == files->room) {
		fuse_ino_t *nodes = realloc(files->nodes, 2 * (files->room + 8) * sizeof(*nodes));

		if (nodes == NULL) {
			files->d->lost_pages = true;
			return;
		}
		files->nodes = nodes;
		files->room = 2 * (files->room + 8);
	}
	files->nodes[files->nr++] = dfuse_ino_of(files->d, inode);
}

/** Starts write-back in large requests. It needs the mount point, and on some kernels it does not wait. */
static int
syncfs_run(void *arg)
{
	const struct dfuse *d = arg;
	int                 fd = (int)syscall(SYS_openat, AT_FDCWD, d->tell.mount_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd >= 0) {
		(void)syscall(SYS_syncfs, fd);
		(void)syscall(SYS_close, fd);
	}
	return 0;
}

/** On a helper thread. Before the kernel drops a dirty page, it writes the page and waits for our reply. */
static int
pages_write_run(void *arg)
{
	const struct open_files *files = arg;
	struct fuse_session     *session = files->d->session;

	for (size_t i = 0; i < files->nr; i++)
		(void)fuse_lowlevel_notify_inval_inode(session, files->nodes[i], -1, 0); /* only the attributes */
	(void)dfuse_self_call(syncfs_run, files->d);
	for (size_t i = 0; i < files->nr; i++)
		(void)fuse_lowlevel_notify_inval_inode(session, files->nodes[i], 0, 0);
	return 0;
}

static MAY_YIELD void
open_files_write(void *arg)
{
	struct dfuse *d = arg;

	/* The helper thread must not wait for a page whose request writeback_abandon() cannot fail. */
	while (d->lent_nr > 0 && d->phase == DFUSE_STOPPING && dfuse_pause(CHECK_NS))
		;
	for (unsigned pass = 0; pass < PASS_NR && d->phase == DFUSE_STOPPING && !dfuse_has_ended(); pass++) {
		struct open_files files = {.d = d};

		dfuse_itable_each(d->itable, open_file_add, &files);
		if (files.nr > 0 && ult_offload(pages_write_run, &files) != 0)
			d->lost_pages = true;
		free(files.nodes);
	}
	ult_eventual_set(&d->pages_written, 0);
}

/** The helper thread waits in the kernel for our replies, and dfuse cannot end before it does. So all requests fail now. */
static MAY_YIELD void
writeback_abandon(struct dfuse *d)
{
	int ignored;

	D_ERROR("the engines have not answered for %u s: data that programs wrote to open files is lost\n",
		(unsigned)(STALL_NS / NSEC_PER_SEC));
	d->lost_pages = true;
	d->phase = DFUSE_ABANDONING;
	for (uint64_t waited_ns = 0; waited_ns < STALL_NS; waited_ns += CHECK_NS) {
		dfuse_interrupt_all(d);
		if (ult_eventual_timedwait(&d->pages_written, CHECK_NS, &ignored) == 0)
			return;
	}
}

MAY_YIELD void
dfuse_writeback_all(struct dfuse *d)
{
	uint64_t stalled_ns = 0;
	int      ignored;

	ult_eventual_init(&d->pages_written);
	if (dfuse_aside(open_files_write, d) != 0) {
		d->lost_pages = true;
		return;
	}
	while (stalled_ns < STALL_NS) {
		uint64_t write_nr = d->op_nrs[FUSE_WRITE];

		if (ult_eventual_timedwait(&d->pages_written, CHECK_NS, &ignored) == 0)
			return;
		stalled_ns = d->op_nrs[FUSE_WRITE] == write_nr ? stalled_ns + CHECK_NS : 0;
	}
	writeback_abandon(d);
}
