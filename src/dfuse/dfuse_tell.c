/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Telling the kernel what others did to a file that is open here.
 *
 * Pages it forgets when it is told to. But with write-back it takes size and modification time of a
 * file from programs that use it, and from no answer of ours. So a helper thread becomes such a
 * program: it opens the file in our own mount, by a name that only its requests can look up, and
 * sets both. Its requests come back to the workers and change nothing.
 *
 * Without write-back the kernel takes a size from any reply, unless pages were dropped during that request. Then the helper only
 * looks the file up, which needs no lock of the file.
 *
 * Invariants, checked by dfuse_tell_check_invariants():
 *   1. The helper's requests need no engine, and no lock that is held during a wait for the helper.
 *   2. No request waits long for the helper, because the requesting program may hold a lock that the helper needs.
 *   3. A file that is written through the page cache is never shortened, because its dirty pages would be lost. There are two
 *      exceptions. One is the moment when a lock is granted and all pages were written. The other is a file with idle writers:
 *      see "Idle writers" below.
 *   4. One helper runs at a time, and few callers wait for it. That leaves room for the helper's requests among those in flight.
 *   5. A thread that uses our own mount does not have the FUSE device open. When dfuse is killed, the kernel ends waiting requests
 *      only after the device is closed, and such a thread would close it only after its request has ended.
 *   6. The helper does not set a size if programs have changed the size since it was read, because that would undo their change.
 *      Likewise it sets nothing if programs have set the modification time since it was read. It then starts again.
 *
 * Idle writers: a cached write sends no request, but it changes the kernel's modification time. So the helper first sets a marker
 * as that time, before which the kernel writes all dirty pages back. Then it sets the size. While dfuse serves that request, the
 * kernel holds the file's lock. dfuse agrees only if the marker is still there, and no page was stored since it read the size.
 *
 * Only item 4 is a state in memory. opened_while_open and opened_while_written in tests/unit/dfuse/dfuse_shared_test.c cover the
 * sizes, and time_set_during_refresh covers the time. test_a_mount_that_is_killed_while_it_tells_the_kernel_ends in
 * tests/system/test_shared.py covers item 5.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

/* The helper's path to the file. It has a directory of its own, so that programs that watch the root get no events. */
#define SELF_DIR    DFUSE_SELF_DIR
#define SELF_FILE   "file"
#define WAITING_MAX 8
#define TELL_TRY_NR 3

/* ---- the helper's requests ---- */

bool
dfuse_tell_is_self(struct dfuse *d, pid_t pid)
{
	pid_t tid = atomic_load(&d->tell.tid);

	return UNLIKELY(tid != 0) && tid == pid;
}

static void
self_dir_reply(fuse_req_t req, struct dfuse *d)
{
	struct fuse_entry_param entry;
	struct dfuse_inode     *dir;

	if (dfuse_inode_get_virtual(d, &d->tell, NULL, NULL, &dir) != 0) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	dfuse_entry_fill(dir, &dir->st, &entry); /* the name is not cached, so other programs cannot use it */
	entry.attr_timeout = DFUSE_FOREVER_TIMEOUT;
	if (fuse_reply_entry(req, &entry) != 0)
		dfuse_inode_put(d, dir, 1);
}

bool
dfuse_tell_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct dfuse           *d = dfuse_of(req);
	struct fuse_entry_param entry;

	if (!dfuse_tell_is_self(d, fuse_req_ctx(req)->pid))
		return false;
	if (strcmp(name, SELF_DIR) == 0) {
		self_dir_reply(req, d);
		return true;
	}
	if (dfuse_inode_of(d, parent)->ie.space != &d->tell)
		return false;
	dfuse_itable_get(d->itable, &d->tell.inode->ie);
	if (d->tell.only_size) /* programs may have written since; the kernel ignores this reply if they do so from now on */
		d->tell.st.st_size = dfuse_file_size(d->tell.inode);
	dfuse_entry_fill(d->tell.inode, &d->tell.st, &entry);
	entry.entry_timeout = 0; /* the next time it is another file */
	d->tell.dir_node = parent;
	atomic_store(&d->tell.found, true);
	if (fuse_reply_entry(req, &entry) != 0)
		dfuse_inode_put(d, d->tell.inode, 1);
	return true;
}

/** A time that no write sets, and that does no harm if it stays. */
static struct timespec
marker_time(const struct dfuse_tell *t)
{
	return (struct timespec){t->st.st_mtim.tv_sec, t->st.st_mtim.tv_nsec ^ 1};
}

/** Sends no request, and takes no lock of the file. */
static bool
kernel_has_marker(const struct dfuse_tell *t)
{
	struct timespec marker = marker_time(t);
	struct statx    stx;
	char            path[64];

	snprintf(path, sizeof(path), "/proc/self/task/%d/fd/%d", (int)t->tid, (int)t->fd);
	return statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_MTIME, &stx) == 0 && stx.stx_mtime.tv_sec == marker.tv_sec &&
	       stx.stx_mtime.tv_nsec == marker.tv_nsec;
}

static daos_epoch_t
last_write_epoch(struct dfuse_inode *inode)
{
	struct timespec mtime;
	daos_epoch_t    epoch = 0;

	(void)!dfs_obj_changed_at(inode->obj, &epoch, &mtime);
	return epoch;
}

/** Invariants 3 and 6. The kernel holds the file's lock: no call that changes its size is under way. */
static bool
resize_now(struct dfuse_tell *t)
{
	if (t->with_writers && !kernel_has_marker(t))
		return false;
	if (!t->with_writers && __atomic_load_n(&t->inode->wb_writer_nr, __ATOMIC_RELAXED) > 0 && !t->inode->cut_by_others)
		return false;
	return __atomic_compare_exchange_n(&t->inode->kernel_size, &t->believed, t->st.st_size, false, __ATOMIC_RELAXED,
					   __ATOMIC_RELAXED);
}

/** Invariant 6: has a program set the modification time since tell_prepare() read it? */
static bool
mtime_is_outdated(const struct dfuse_tell *t)
{
	return t->inode->mtime_set_nr != t->mtime_set_nr;
}

bool
dfuse_tell_setattr(fuse_req_t req, int to_set)
{
	struct dfuse *d = dfuse_of(req);

	if (!dfuse_tell_is_self(d, fuse_req_ctx(req)->pid))
		return false;
	/* The time is checked for a new size too, because the kernel changes the time with the size. */
	if (mtime_is_outdated(&d->tell) || (d->tell.with_writers && last_write_epoch(d->tell.inode) != d->tell.wrote_at) ||
	    ((to_set & FUSE_SET_ATTR_SIZE) && !resize_now(&d->tell)))
		fuse_reply_err(req, EAGAIN);
	else
		fuse_reply_attr(req, &d->tell.st, 0);
	return true;
}

/* ---- the helper ---- */

struct self_call {
	int (*fn)(void *arg);
	void *arg;
	int   rc;
};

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

/** Past the C library: sanitizers would take the descriptor for the one that other threads know by its number. */
static int
self_open(const char *path, int mode)
{
	return (int)syscall(SYS_openat, AT_FDCWD, path, mode | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
}

static int
mtime_set(int fd, struct timespec mtime)
{
	return utimensat(fd, "", (struct timespec[]){{.tv_nsec = UTIME_OMIT}, mtime}, AT_EMPTY_PATH) == 0 ? 0 : errno;
}

/** Sends no request. EAGAIN: the kernel has ignored the size in the reply to the lookup */
static int
size_confirm(const struct dfuse_tell *t, int fd)
{
	struct statx stx;

	if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, &stx) != 0)
		return errno;
	/* Programs may have written more since the lookup. */
	return (off_t)stx.stx_size >= t->st.st_size && (off_t)stx.stx_size <= dfuse_file_size(t->inode) ? 0 : EAGAIN;
}

/** Tells the kernel through the mount at @mount_path. Returns an errno. */
static int
attrs_set_below(struct dfuse_tell *t, const char *mount_path)
{
	char path[PATH_MAX + sizeof("/" SELF_DIR "/" SELF_FILE)];
	int  fd, rc;

	snprintf(path, sizeof(path), "%s/" SELF_DIR "/" SELF_FILE, mount_path);
	fd = self_open(path, t->resize ? O_WRONLY : O_PATH); /* O_PATH causes no request, and no event for watchers */
	if (fd < 0)
		return errno;
	t->fd = fd;
	rc = atomic_load(&t->found) ? 0 : ENXIO; /* another file system is there by now, or we are not recognised */
	if (rc == 0 && t->with_writers)
		rc = mtime_set(fd, marker_time(t));
	if (rc == 0 && t->resize && ftruncate(fd, t->st.st_size) != 0)
		rc = errno;
	if (rc == 0)
		rc = t->only_size ? size_confirm(t, fd) : mtime_set(fd, t->st.st_mtim);
	(void)syscall(SYS_close, fd);
	return rc;
}

/** The mount has left its first path. Tries the paths that it was moved or bound to. */
static int
attrs_set_elsewhere(struct dfuse_tell *t)
{
	FILE         *mounts = setmntent("/proc/self/mounts", "re");
	struct mntent mount;
	struct statx  stx;
	char          buf[2 * PATH_MAX];
	int           rc = ENXIO;

	if (mounts == NULL)
		return rc;
	while (rc != 0 && rc != EAGAIN && getmntent_r(mounts, &mount, buf, sizeof(buf)) != NULL)
		if (strcmp(mount.mnt_type, DFUSE_MOUNT_TYPE) == 0 &&
		    statx(AT_FDCWD, mount.mnt_dir, AT_STATX_DONT_SYNC, 0, &stx) == 0 &&
		    makedev(stx.stx_dev_major, stx.stx_dev_minor) == t->device)
			rc = attrs_set_below(t, mount.mnt_dir);
	endmntent(mounts);
	return rc;
}

static int
attrs_set(void *arg)
{
	struct dfuse      *d = arg;
	struct dfuse_tell *t = &d->tell;
	int                rc;

	restart_tell_save(d, true);
	atomic_store(&t->tid, gettid());
	rc = attrs_set_below(t, t->mount_path);
	if (rc != 0 && !atomic_load(&t->found))
		rc = attrs_set_elsewhere(t);
	atomic_store(&t->tid, 0);
	restart_tell_save(d, false);
	return rc;
}

/** Returns an errno: what the kernel believes has not changed. */
static int
tell_run(void *arg)
{
	struct dfuse      *d = arg;
	struct dfuse_tell *t = &d->tell;
	int                rc;

	if (!t->only_size)
		(void)fuse_lowlevel_notify_inval_inode(d->session, dfuse_ino_of(d, t->inode), 0, 0);
	atomic_store(&t->found, false);
	rc = dfuse_self_call(attrs_set, d);
	if (atomic_load(&t->found)) /* the name would keep the kernel from forgetting the file */
		(void)fuse_lowlevel_notify_inval_entry(d->session, t->dir_node, SELF_FILE, strlen(SELF_FILE));
	return rc;
}

/* ---- a file others changed ---- */

/** What the file is like now; false: the kernel knows already. @param is_retry  the last try did not reach the kernel */
static MAY_YIELD bool
tell_prepare(struct dfuse *d, struct dfuse_inode *inode, bool is_retry)
{
	struct dfuse_tell *t = &d->tell;
	bool               behind;

	ult_rwlock_wrlock(&inode->lock);
	behind = !inode->gone_set && (is_retry || dfuse_inode_is_behind(inode) || inode->st.st_size > dfuse_file_size(inode));
	if (behind) {
		t->inode = inode;
		t->with_writers = false;
		t->believed = dfuse_file_size(inode);
		dfuse_inode_known(inode, &t->st);
		t->seen = inode->seen_at;
		t->mtime_set_nr = inode->mtime_set_nr;
		t->resize = inode->cut_by_others || t->believed != t->st.st_size;
		inode->time_passed = false; /* what is written from here on is told the next time */
	}
	ult_rwlock_unlock(&inode->lock);
	return behind;
}

/** Like tell_prepare(), for a file with idle writers. False: the file is not shorter than the kernel believes. */
static MAY_YIELD bool
shorter_prepare(struct dfuse_tell *t, struct dfuse_inode *inode)
{
	bool is_shorter;

	ult_rwlock_wrlock(&inode->lock);
	t->inode = inode;
	t->with_writers = t->resize = true;
	t->wrote_at = last_write_epoch(inode);
	t->believed = dfuse_file_size(inode);
	t->mtime_set_nr = inode->mtime_set_nr;
	is_shorter = !inode->gone_set && inode->wb_writer_nr > 0 && dfuse_inode_ask(inode) == 0 && inode->st.st_size < t->believed;
	t->st = inode->st;
	t->seen = inode->seen_at;
	ult_rwlock_unlock(&inode->lock);
	return is_shorter;
}

static MAY_YIELD void
tell_done(struct dfuse_inode *inode, const struct dfuse_tell *t)
{
	ult_rwlock_wrlock(&inode->lock);
	inode->pages_at = MAX_OF(inode->pages_at, t->seen);
	if (!mtime_is_outdated(t))
		inode->kernel_mtime = t->st.st_mtim;
	if (t->with_writers) /* dfuse_inode_known() may have put the old size back meanwhile */
		inode->st_until_ns = 0;
	restart_node_save(inode);
	ult_rwlock_unlock(&inode->lock);
}

/** The caller holds the lock, and is counted as waiting. @inode is the file that the caller has prepared, or NULL. */
static void
dfuse_tell_check_invariants(const struct dfuse_tell *t, const struct dfuse_inode *inode)
{
	D_ASSERT(t->waiting_nr > 0);
	D_ASSERT(t->tid == 0 && t->inode == inode); /* invariant 4: no other helper runs */
	D_ASSERT(inode == NULL || t->resize || t->believed == t->st.st_size);
}

/** The caller holds the lock of d->tell. Returns an errno; after EAGAIN, d->tell describes this try. */
static MAY_YIELD int
tell_try(struct dfuse *d, struct dfuse_inode *inode, bool is_retry)
{
	struct dfuse_tell *t = &d->tell;
	int                rc;

	if (inode->wb_writer_nr > 0 && !inode->cut_by_others)
		return ETXTBSY; /* invariant 3 */
	if (!tell_prepare(d, inode, is_retry))
		return 0;
	D_CHECK_INVARIANTS(dfuse_tell_check_invariants(t, inode));
	rc = ult_offload(tell_run, d);
	if (rc == 0)
		tell_done(inode, t);
	else
		D_DEBUG("the kernel cannot be told of a change: %s\n", strerror(rc));
	return rc;
}

/** Takes the lock of @t. False: too many callers wait for it (invariant 4). */
static MAY_YIELD bool
tell_begin(struct dfuse_tell *t)
{
	if (atomic_fetch_add(&t->waiting_nr, 1) >= WAITING_MAX) {
		atomic_fetch_sub(&t->waiting_nr, 1);
		return false;
	}
	ult_mutex_lock(&t->lock);
	D_CHECK_INVARIANTS(dfuse_tell_check_invariants(t, NULL));
	return true;
}

static void
tell_end(struct dfuse_tell *t)
{
	t->inode = NULL;
	t->only_size = false;
	ult_mutex_unlock(&t->lock);
	atomic_fetch_sub(&t->waiting_nr, 1);
}

MAY_YIELD int
dfuse_tell_shorter(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_tell *t = &d->tell;
	int                rc;

	if (!tell_begin(t))
		return EBUSY;
	rc = shorter_prepare(t, inode) ? ult_offload(tell_run, d) : EAGAIN;
	if (rc == 0)
		tell_done(inode, t);
	tell_end(t);
	return rc;
}

MAY_YIELD int
dfuse_tell_size(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_tell *t = &d->tell;
	int                rc;

	if (!tell_begin(t))
		return EBUSY;
	t->inode = inode;
	t->only_size = true;
	t->resize = t->with_writers = false;
	ult_rwlock_wrlock(&inode->lock);
	dfuse_inode_known(inode, &t->st);
	ult_rwlock_unlock(&inode->lock);
	rc = ult_offload(tell_run, d);
	tell_end(t);
	return rc;
}

MAY_YIELD int
dfuse_tell(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_tell *t = &d->tell;
	int                rc;

	if (!tell_begin(t))
		return EBUSY;
	rc = tell_try(d, inode, false);
	/* Only the helper can make the kernel's file shorter, so a time that a program has set must not stop it. */
	for (unsigned nr = 1; nr < TELL_TRY_NR && rc == EAGAIN && mtime_is_outdated(t); nr++)
		rc = tell_try(d, inode, true);
	tell_end(t);
	return rc;
}
