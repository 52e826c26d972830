/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The dirty pages of mappings. When a signal stops dfuse, the kernel writes back those of all open files. */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "platform/platform.h"

#define STALL_NS (10 * NSEC_PER_SEC) /* without any write, the engines count as unreachable */
#define CHECK_NS (100 * NSEC_PER_MSEC)
#define PASS_NR  2 /* the second one is for pages that became dirty during the first */

/* ---- after a failed write-back ---- */

void
dfuse_writeback_failed(struct dfuse *d, struct dfuse_inode *inode, int error)
{
	inode->pages_doubted = true;
	if (error == EDQUOT)
		dfuse_quota_refused_pages(inode);
	if (d->phase != DFUSE_SERVING)
		d->lost_pages = true;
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

/* ---- when dfuse is stopped ---- */

struct self_call {
	int (*fn)(void *arg);
	void *arg;
	int   rc;
};

/** A killed dfuse closes its device only after this thread has ended, and the thread may be waiting for that. */
static void
self_call_run(void *arg)
{
	struct self_call *call = arg;

	(void)close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_UNSHARE); /* Linux 5.9 */
	call->rc = call->fn(call->arg);
}

int
dfuse_self_call(int (*fn)(void *arg), void *arg)
{
	struct self_call    call = {fn, arg, EAGAIN};
	struct plat_thread *thread;

	if (plat_thread_create("dfuse_self", self_call_run, &call, &thread) == 0)
		plat_thread_join(thread);
	return call.rc;
}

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
	int                 fd = (int)syscall(SYS_openat, AT_FDCWD, d->mount_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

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
		int64_t  backlog = dfuse_backlog(d); /* a page is written after the buffers and the batch of its file */

		if (ult_eventual_timedwait(&d->pages_written, CHECK_NS, &ignored) == 0)
			return;
		stalled_ns = d->op_nrs[FUSE_WRITE] == write_nr && dfuse_backlog(d) >= backlog ? stalled_ns + CHECK_NS : 0;
	}
	writeback_abandon(d);
}
