/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Makes the kernel forget what was recalled. Attributes are dropped before a recall is acknowledged. Names need the lock of their
 * directory, so they are expired later, behind the barrier: docs/internals/read-leases.md, "Telling the kernel".
 */
#include "dfuse/readlease/readlease_internal.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <sys/uio.h>
#include <unistd.h>
#include "platform/platform.h"

#define EXPIRE_ONLY   1u                    /* FUSE_EXPIRE_ONLY */
#define NEW_INODE_NS  NSEC_PER_SEC          /* the kernel has made an inode by then after our reply, or never will */
#define LOOKUP_MIN_NS NSEC_PER_MSEC         /* a reply has reached the kernel by then */
#define LOOKUP_MAX_NS (100 * NSEC_PER_MSEC) /* a thread has applied the reply to its LOOKUP by then */
#define POLL_MIN_NS   (50 * NSEC_PER_USEC)
#define POLL_MAX_NS   (2 * NSEC_PER_MSEC)
#define LIKELY_NS     (5 * NSEC_PER_MSEC)  /* the likeliest holder of the lock passes a blocked barrier after this time */
#define UNLIKELY_NS   (50 * NSEC_PER_MSEC) /* and any other thread after this time, plus a random part of it */

/* ---- attributes ---- */

/** Runs on a helper thread, because the kernel waits for an inode that it is freeing, and that may need a worker. */
static int
drops_send(void *arg)
{
	struct readlease   *rl = arg;
	struct dfuse_inode *inode;

	readlease_lock(rl);
	while ((inode = d_list_first(&rl->drops, struct dfuse_inode, readlease.drop_link)) != NULL) {
		fuse_ino_t node = dfuse_ino_of(rl->d, inode);
		uint64_t   told_ns = inode->readlease.told_ns;
		bool       is_dir = S_ISDIR(inode->st.st_mode);
		int        rc;

		d_list_del(&inode->readlease.drop_link);
		inode->readlease.told_ns = 0;
		inode->readlease.has_told_acl = false;
		rl->dropping = inode;
		do { /* a reply with these attributes may still be on its way to a new inode */
			readlease_unlock(rl);
			if (is_dir) /* also the pages of its listing, which the kernel never keeps locked during a request */
				rc = -fuse_lowlevel_notify_inval_inode(rl->d->session, node, 0, 0);
			else
				rc = readlease_attrs_drop(fuse_session_fd(rl->d->session), node);
			if (rc == ENOENT && plat_boot_ns() < told_ns + NEW_INODE_NS && !fuse_session_exited(rl->d->session))
				(void)usleep(500);
			else
				rc = 0;
			readlease_lock(rl);
		} while (rc != 0 && rl->dropping != NULL);
	}
	rl->dropping = NULL;
	readlease_unlock(rl);
	return 0;
}

MAY_YIELD void
readlease_flush(struct readlease *rl)
{
	bool has_drops;

	ult_mutex_lock(&rl->drop_lock);
	readlease_lock(rl);
	has_drops = !d_list_empty(&rl->drops);
	readlease_unlock(rl);
	while (has_drops && ult_offload(drops_send, rl) != 0) /* no thread could be started */
		ult_sleep_ns(POLL_MAX_NS);
	ult_mutex_unlock(&rl->drop_lock);
}

/* ---- names ---- */

/** Returns the letter that ps(1) shows for a thread, or '\0' if it is unknown. */
static char
thread_state(pid_t tid)
{
	char    path[64], text[256];
	char   *name_end;
	ssize_t length;
	int     fd;

	snprintf(path, sizeof(path), "/proc/%d/task/%d/stat", (int)tid, (int)tid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return '\0';
	length = read(fd, text, sizeof(text) - 1);
	close(fd);
	text[MAX_OF(length, 0)] = '\0';
	name_end = strrchr(text, ')');
	return name_end == NULL || name_end[1] == '\0' ? '\0' : name_end[2];
}

struct expiry_pass {
	struct readlease   *rl;
	struct dfuse_inode *dir; /**< a reference */
	d_list_t            names;
	pid_t               settled_pid; /**< a thread that has applied the replies to all its earlier lookups */
};

/**
 * A thread applies the reply to a LOOKUP of a cached name without the directory's lock. If it did so after the name has expired,
 * the name would be valid again. The reply wakes the thread, so it is done once it sleeps again, or has ended.
 */
static void
lookup_await(struct expiry_pass *pass, const struct readlease_name *name)
{
	uint64_t age_ns;
	char     state;

	if (name->lookup_pid == 0 || (name->lookup_pid > 0 && name->lookup_pid == pass->settled_pid))
		return;
	while ((age_ns = plat_boot_ns() - name->told_ns) < LOOKUP_MAX_NS) {
		state = name->lookup_pid > 0 ? thread_state(name->lookup_pid) : 'R';
		if (age_ns >= LOOKUP_MIN_NS && state != 'R' && state != 'D')
			break;
		(void)usleep(500);
	}
}

/** libfuse has changed the arguments of its function for this between versions, and older kernel headers lack the flag. */
static void
name_expire(int device_fd, fuse_ino_t dir_node, const char *text)
{
	struct fuse_notify_inval_entry_out entry = {dir_node, (uint32_t)strlen(text), EXPIRE_ONLY};
	struct fuse_out_header             header = {.len = sizeof(header) + sizeof(entry) + entry.namelen + 1,
						     .error = FUSE_NOTIFY_INVAL_ENTRY};
	struct iovec iov[] = {{&header, sizeof(header)}, {&entry, sizeof(entry)}, {(char *)text, entry.namelen + 1}};

	while (writev(device_fd, iov, ARRAY_NR(iov)) < 0 && errno == ENOMEM) /* ENOENT: the kernel does not have the name */
		(void)usleep(1000);
}

static int
names_expire(void *arg)
{
	struct expiry_pass    *pass = arg;
	struct dfuse          *d = pass->rl->d;
	struct readlease_dir  *dir = pass->dir->readlease.dir;
	struct readlease_name *name, *next;
	pid_t                  tid = gettid();

	d_list_for_each_safe(name, next, &pass->names, link) {
		lookup_await(pass, name);
		dir->helper_tid = tid;
		name_expire(fuse_session_fd(d->session), dfuse_ino_of(d, pass->dir), name->text);
		dir->helper_tid = 0;
		dir->expired_nr++;
		free(name);
	}
	return 0;
}

static MAY_YIELD void
pass_run(void *arg)
{
	struct expiry_pass *pass = arg;

	while (ult_offload(names_expire, pass) != 0) /* no thread could be started */
		ult_sleep_ns(POLL_MAX_NS);
	readlease_lock(pass->rl);
	pass->dir->readlease.dir->done_nr++;
	readlease_unlock(pass->rl);
	dfuse_inode_put(pass->rl->d, pass->dir, 1);
	free(pass);
}

/** The caller holds the lock, and a reference to @inode. Without memory no pass begins, and the caller tries again. */
static void
pass_begin(struct readlease *rl, struct dfuse_inode *inode, pid_t pid)
{
	struct expiry_pass *pass = malloc(sizeof(*pass));

	if (pass == NULL || dfuse_aside(pass_run, pass) != 0) {
		free(pass);
		return;
	}
	*pass = (struct expiry_pass){.rl = rl, .dir = inode, .settled_pid = pid};
	d_list_init(&pass->names);
	d_list_splice_tail(&inode->readlease.dir->old, &pass->names);
	inode->readlease.dir->begun_nr++;
	dfuse_itable_get(rl->d->itable, &inode->ie);
}

/** A thread that waits at the barrier. */
struct barrier_wait {
	uint64_t pass_nr;    /**< it may go on when so many passes are done */
	uint64_t expired_nr; /**< of the directory when the thread last looked */
	uint64_t blocked_ns; /**< since then the helper has waited for a lock that no request in flight explains; 0: it does not */
	uint64_t patience_ns;
};

/** Returns true if the waiting thread may itself hold the lock that the helper needs, and should pass. */
static bool
barrier_is_stuck(struct barrier_wait *wait, const struct readlease_dir *dir, bool is_busy)
{
	pid_t    tid = dir->helper_tid;
	uint64_t expired_nr = dir->expired_nr, now_ns = plat_boot_ns();
	char     state = tid == 0 || is_busy || expired_nr != wait->expired_nr ? 'R' : thread_state(tid);

	wait->expired_nr = expired_nr;
	if (state == 'R')
		wait->blocked_ns = 0;
	else if (wait->blocked_ns == 0)
		wait->blocked_ns = now_ns;
	return wait->blocked_ns != 0 && now_ns - wait->blocked_ns >= wait->patience_ns;
}

/**
 * A pass begins only while no request of the directory is in flight. Its helper could otherwise wait in the kernel for as long as
 * an engine is away, and a thread that waits there keeps a killed dfuse from ending.
 */
static MAY_YIELD void
barrier_await(struct readlease *rl, struct dfuse_inode *inode, pid_t pid, struct barrier_wait *wait)
{
	struct readlease_dir *dir = inode->readlease.dir;
	bool                  is_done, is_busy;

	for (uint64_t pause_ns = POLL_MIN_NS;; pause_ns = MIN_OF(2 * pause_ns, POLL_MAX_NS)) {
		readlease_lock(rl);
		is_done = dir->done_nr >= wait->pass_nr;
		is_busy = inode->readlease.busy_nr > 0;
		if (!is_done && !is_busy && dir->begun_nr == dir->done_nr)
			pass_begin(rl, inode, pid);
		readlease_unlock(rl);
		if (is_done || barrier_is_stuck(wait, dir, is_busy) || !dfuse_pause(pause_ns))
			return;
	}
}

MAY_YIELD void
readlease_barrier(struct dfuse_inode *inode, pid_t pid)
{
	struct readlease   *rl = readlease_of(inode);
	struct barrier_wait wait = {0};

	if (rl == NULL)
		return;
	readlease_lock(rl);
	if (readlease_dir_has_old_names(inode)) {
		wait.pass_nr = inode->readlease.dir->begun_nr + !d_list_empty(&inode->readlease.dir->old);
		wait.patience_ns = pid == inode->readlease.lookup_pid ? LIKELY_NS : UNLIKELY_NS + plat_random() % UNLIKELY_NS;
	}
	readlease_unlock(rl);
	if (wait.pass_nr == 0)
		return;
	dfuse_request_waits(true);
	barrier_await(rl, inode, pid, &wait);
	dfuse_request_waits(false);
}

MAY_YIELD void
readlease_names_expire(struct dfuse_inode *dir)
{
	struct readlease   *rl = readlease_of(dir);
	struct barrier_wait wait = {.patience_ns = UINT64_MAX};

	if (rl == NULL)
		return;
	readlease_lock(rl);
	if (readlease_dir_has_old_names(dir))
		wait.pass_nr = dir->readlease.dir->begun_nr + !d_list_empty(&dir->readlease.dir->old);
	readlease_unlock(rl);
	if (wait.pass_nr != 0)
		barrier_await(rl, dir, -1, &wait);
}
