/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel's requests for flock and fcntl locks, and the session of each container, which decides them (dfs/session).
 * Data that was written under a lock is stored before the lock is released, and the next owner sees the stored data.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <sys/file.h>
#include "dfs/session/dfs_session.h"
#include "dfuse/dfuse_wal.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

/* close(2) returns before the kernel tells dfuse. So a flock without waiting gives that message a moment to arrive. */
#define CLOSING_NS (20 * NSEC_PER_MSEC)

/* ---- sessions ---- */

static void
locks_save(void *arg, struct dfs_saved_locks *locks)
{
	struct dfuse_cont *cont = arg;

	restart_locks_save(cont, locks);
}

static void
session_left(void *cont)
{
	restart_cont_remove(cont);
}

int
dfuse_session_prepare(struct dfuse *d, struct dfuse_cont *cont)
{
	char                    program[128];
	struct dfs_session_conf conf = {.program = program, .timeout_s = d->args.lock_sec, .shares_context = true, .arg = cont};

	snprintf(program, sizeof(program), "dfuse %.120s", d->args.mountpoint);
	if (d->restart != NULL) {
		cont->restart = d->restart;
		conf.id = restart_session_id(d->restart);
		conf.ends_with_process = !restart_survives_crashes(d);
		conf.save_locks = locks_save;
		conf.on_left = session_left;
	}
	return dfs_session_prepare(cont->dfs, &conf);
}

/** The session of a snapshot only keeps the locks of this mount, and begins with the first one. */
static int
session_require(struct dfuse *d, const struct dfuse_inode *inode)
{
	return inode->cont->snap != 0 ? dfuse_session_prepare(d, inode->cont) : 0;
}

/* ---- locks ---- */

static uint64_t
number_of(const struct dfuse_inode *inode)
{
	return dfs_oid2ino(inode->ie.oid);
}

struct lock_request {
	struct dfuse                   *d;
	const struct dfuse_running_req *run;
	bool                            waits;
};

/** A program that was killed may have closed the file by now, and must not get the lock. */
static int
request_pauses(void *arg, bool begins)
{
	const struct lock_request *request = arg;

	dfuse_request_waits(begins);
	if (request->run->answered || (request->waits && request->run->signalled))
		return EINTR;
	return fuse_session_exited(request->d->session) ? ENOLCK : 0;
}

/** A lock can protect any name. After an error, the write lease still makes the next owner wait. */
static MAY_YIELD void
names_write_back(const struct dfuse_inode *inode)
{
	(void)!dfs_lock_prepare_release(inode->cont->dfs, number_of(inode));
}

static MAY_YIELD void
write_back(struct dfuse *d, struct dfuse_inode *inode)
{
	dfuse_behind_flush(inode);
	if (dfuse_pages_may_be_dirty(inode))
		dfuse_pages_drop(d, inode, 0);
	names_write_back(inode);
}

static MAY_YIELD int
lock_take(struct lock_request *request, struct dfuse_inode *inode, const struct cont_lock *want)
{
	struct dfuse        *d = request->d;
	struct dfs_lock_wait wait = {.limit_ns = want->is_flock ? CLOSING_NS : 0, .on_pause = request_pauses, .arg = request};
	int                  rc = session_require(d, inode);

	if (request->waits)
		wait.limit_ns = UINT64_MAX;
	if (S_ISREG(inode->st.st_mode)) {
		dfuse_lock_mark_set(d, inode);
		(void)!dfs_lock_prepare(inode->obj); /* an error is for fsync(2) to report */
	}
	if (rc == 0)
		rc = dfuse_wal_admit(inode, want, &wait);
	if (rc == 0)
		rc = request->run->answered ? EINTR : dfs_lock_take(inode->cont->dfs, number_of(inode), want, &wait);
	if (rc != 0)
		return rc;
	dfuse_running_waits_for_pages(&d->running, true); /* also through other tasks */
	dfuse_pages_refresh(d, inode);
	dfuse_running_waits_for_pages(&d->running, false);
	return 0;
}

/** The kernel writes mapped pages only by dropping all pages. So a program without a mapping, and SQLite, keep their cache. */
static MAY_YIELD bool
may_have_stored(const struct lock_request *request, struct dfuse_inode *inode, const struct cont_lock *want)
{
	struct dfuse *d = request->d;

	if (!dfuse_pages_may_be_dirty(inode))
		return false;
	if (want->is_flock)
		return true;
	if (dfuse_wal_is_query_lock(inode, want))
		return false;
	if (!d->awaits_write_back) { /* munmap(2) has only begun to write the pages */
		dfuse_running_waits_for_pages(&d->running, true);
		dfuse_write_backs_await(dfuse_ino_of(d, inode));
		dfuse_running_waits_for_pages(&d->running, false);
	}
	return inode->has_written_back || (dfuse_pages_exist(inode) && dfuse_thread_may_map(request->run->pid, inode->st.st_ino));
}

/** Does @want give up a lock under which a program may have written? Writers can also share a lock, to keep a compactor out. */
static MAY_YIELD bool
may_have_written(const struct lock_request *request, struct dfuse_inode *inode, const struct cont_lock *want)
{
	enum cont_lock_type held = dfs_lock_held(inode->cont->dfs, number_of(inode), want);
	bool converts = request->waits && want->is_flock && want->type == CONT_LOCK_WRITE; /* It has no lock meanwhile. */

	if (held == CONT_LOCK_READ && (want->type == CONT_LOCK_NONE || converts))
		return dfuse_behind_has_data(inode) || may_have_stored(request, inode, want);
	return held == CONT_LOCK_WRITE && want->type != CONT_LOCK_WRITE;
}

static MAY_YIELD void
change(fuse_req_t req, fuse_ino_t ino, const struct cont_lock *want, bool waits)
{
	struct lock_request request = {dfuse_of(req), dfuse_request_self(), waits};
	struct dfuse       *d = request.d;
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	dfs_t              *dfs = inode->cont->dfs;
	int                 rc;

	dfuse_itable_get(d->itable, &inode->ie); /* the request outlives a program that is killed */
	if (may_have_written(&request, inode, want))
		write_back(d, inode);
	rc = want->type == CONT_LOCK_NONE ? dfs_lock_release(dfs, number_of(inode), want) : lock_take(&request, inode, want);
	dfuse_reply_err(req, rc);
	dfuse_inode_put(d, inode, 1);
}

/** The kernel has checked the range. */
static struct cont_lock
lock_of(const struct fuse_file_info *fi, const struct flock *fl)
{
	struct cont_lock lock = {.owner = fi->lock_owner, .first = (uint64_t)fl->l_start, .pid = fl->l_pid, .tag = fi->fh};

	lock.last = fl->l_len == 0 ? CONT_LOCK_END : lock.first + (uint64_t)fl->l_len - 1;
	if (fl->l_type != F_UNLCK)
		lock.type = fl->l_type == F_RDLCK ? CONT_LOCK_READ : CONT_LOCK_WRITE;
	return lock;
}

MAY_YIELD void
dfuse_op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl, int waits)
{
	struct cont_lock want = lock_of(fi, fl);

	change(req, ino, &want, waits);
}

MAY_YIELD void
dfuse_op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	struct cont_lock want = {.owner = fi->lock_owner, .last = CONT_LOCK_END, .is_flock = true, .tag = fi->fh};

	if (!(op & LOCK_UN))
		want.type = op & LOCK_SH ? CONT_LOCK_READ : CONT_LOCK_WRITE;
	change(req, ino, &want, !(op & LOCK_NB));
}

MAY_YIELD void
dfuse_op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl)
{
	struct lock_request  request = {dfuse_of(req), dfuse_request_self(), false};
	struct dfs_lock_wait wait = {.on_pause = request_pauses, .arg = &request};
	struct dfuse_inode  *inode = dfuse_inode_of(request.d, ino);
	struct cont_lock     want = lock_of(fi, fl), other = {0};
	struct flock         found = {.l_type = F_UNLCK};
	int                  rc = session_require(request.d, inode);

	if (rc == 0)
		rc = dfs_lock_test(inode->cont->dfs, number_of(inode), &want, &wait, &other);
	if (rc == EAGAIN) {
		found.l_type = other.type == CONT_LOCK_READ ? F_RDLCK : F_WRLCK;
		found.l_start = (off_t)other.first;
		found.l_len = other.last == CONT_LOCK_END ? 0 : (off_t)(other.last - other.first + 1);
		found.l_pid = other.pid;
	}
	if (rc == 0 || rc == EAGAIN)
		fuse_reply_lock(req, &found);
	else
		dfuse_reply_err(req, ENOLCK);
}

/** Closing any descriptor releases the fcntl locks of its owner. The last write of a killed program is stored before that. */
static MAY_YIELD int
give_up_at_close(struct dfuse *d, struct dfuse_inode *inode, uint64_t owner)
{
	const struct dfuse_running_req *run = dfuse_request_self();
	struct cont_lock                all = {.owner = owner, .last = CONT_LOCK_END};

	if (dfs_lock_held(inode->cont->dfs, number_of(inode), &all) == CONT_LOCK_NONE)
		return 0;
	dfuse_abandoned_await_close(d, run);
	dfuse_behind_flush(inode);
	names_write_back(inode);
	dfuse_wal_leave(d, inode);
	return dfs_lock_release(inode->cont->dfs, number_of(inode), &all);
}

MAY_YIELD void
dfuse_op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	bool                is_needed = !d->args.local_locks || (d->args.write_behind && !d->args.read_only);
	int                 rc = is_needed ? 0 : ENOSYS; /* then the kernel does not ask again */

	if (!d->args.local_locks && inode->cont != NULL)
		rc = give_up_at_close(d, inode, fi->lock_owner);
	if (fi->fh & DFUSE_FH_WRITES) { /* the release comes when the program has gone on */
		int write_rc = dfuse_behind_close_error(inode, fi->fh);

		if (d->running.abandoned_nr == 0) /* A killed writer has to end, also in an outage. The release does this too. */
			dfs_quota_settle(inode->obj);
		if (dfs_obj_is_lost(inode->obj) || inode->cont->saved.is_unstored)
			rc = EIO;
		else if (write_rc != 0)
			rc = dfuse_errno(write_rc);
	}
	fuse_reply_err(req, rc);
}

MAY_YIELD void
dfuse_locks_release(struct dfuse_inode *inode, uint64_t fh)
{
	if (inode->cont == NULL)
		return;
	names_write_back(inode);
	dfs_lock_release_tagged(inode->cont->dfs, number_of(inode), fh);
}

bool
dfuse_is_locked(const struct dfuse_inode *inode)
{
	return dfs_lock_state(inode->cont->dfs, number_of(inode)) != DFS_UNLOCKED;
}

bool
dfuse_has_lost_locks(const struct dfuse_inode *inode)
{
	return inode->cont != NULL && S_ISREG(inode->st.st_mode) &&
	       dfs_lock_state(inode->cont->dfs, number_of(inode)) == DFS_LOCKS_LOST;
}

MAY_YIELD int
dfuse_pin_check(struct dfuse_inode *inode)
{
	return inode->gone_set ? 0 : dfs_session_confirm_pin(inode->obj);
}

MAY_YIELD int
dfuse_locks_check(struct dfuse_inode *inode)
{
	return dfs_lock_state(inode->cont->dfs, number_of(inode)) == DFS_LOCKS_LOST ? EIO : dfuse_pin_check(inode);
}

/** SQLite would die of SIGBUS on its index, before its next lock can fail. */
MAY_YIELD int
dfuse_locks_check_read(struct dfuse_inode *inode)
{
	return dfuse_has_lost_locks(inode) && !dfuse_wal_is_index(inode) ? EIO : 0;
}
