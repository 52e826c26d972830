/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Makes umount(2) wait until the changes that a mount holds under its leases or in write-behind buffers are stored.
 *
 * The kernel does not tell a FUSE daemon of an unmount in advance. It just closes the connection: FUSE_DESTROY is only for mounts
 * of block devices. But an unmount needs the lock of the superblock, and ustat(2) holds that lock while it waits for our reply to
 * STATFS. Unlike an open file, ustat(2) does not make the mount busy. So a helper calls ustat(2) before the first change is made in
 * memory, and dfuse delays the reply until all changes are stored. This works for every program and user that can unmount.
 *
 * The helper is a process and not a thread. A thread that waits for our own reply would keep a crashed dfuse from ending.
 *
 * Some architectures (arm64, RISC-V) and seccomp filters have no ustat(2). A mount there takes no write leases unless it is told
 * to. The gate also does not delay the unmount of one of several bind mounts, which takes no lock. For these cases every other
 * STATFS stores all changes too (dfuse_space.c), because umount(8) calls statfs(2) first.
 *
 * Invariants, checked by dfuse_gate_check_invariants():
 *   1. The gate is closed before dfuse serves a request that can change the cache, unless closing takes longer than CLOSE_WAIT_NS.
 *      For a buffered write it is closed before the reply.
 *   2. The gate opens when no such request is in flight and all changes are stored, or when the mount ends.
 *   3. A remount needs the same lock. The gate therefore also opens briefly once a second, while a request keeps the mount busy.
 *
 * tests/system/test_mount_loss.py covers the timing, in test_an_unmount_waits_until_all_is_stored and
 * test_a_remount_does_not_wait_until_programs_pause.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "platform/platform.h"

#define HELPER_NAME   "dfuse-gate"
#define CLOSE_WAIT_NS (2 * NSEC_PER_SEC)
#define RENEW_NS      NSEC_PER_SEC
#define CHECK_NS      (20 * NSEC_PER_MSEC)
#define WARN_NS       (10 * NSEC_PER_SEC)

/* ---- the helper process ---- */

/** Returns an errno. EINVAL: no file system has that number */
static int
call_ustat(uint32_t device)
{
#ifdef SYS_ustat
	uint64_t result[8]; /* struct ustat, which the C library no longer declares */

	return syscall(SYS_ustat, device, result) == 0 ? 0 : errno;
#else
	return ENOSYS;
#endif
}

void
dfuse_helper_rename(char **argv, const char *name)
{
	char *end = argv[0];

	for (char **arg = argv; *arg == end; arg++)
		end += strlen(*arg) + 1;
	memset(argv[0], 0, (size_t)(end - argv[0]));
	snprintf(argv[0], (size_t)(end - argv[0]), "%s", name);
	(void)prctl(PR_SET_NAME, name);
}

/** Sends one byte if ustat(2) works. Then calls it for each device number that it receives, until dfuse closes the socket. */
static void
helper_main(int fd, char **argv)
{
	sigset_t all;
	uint32_t device;

	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL); /* a service manager signals all processes of the unit */
	dfuse_helper_rename(argv, HELPER_NAME);
	if (dup2(fd, STDIN_FILENO) < 0 || chdir("/") != 0 || call_ustat(0) != EINVAL)
		return;
	closefrom(STDIN_FILENO + 1);
	if (write(STDIN_FILENO, "", 1) != 1)
		return;
	while (read(STDIN_FILENO, &device, sizeof(device)) == sizeof(device))
		(void)call_ustat(device);
}

void
dfuse_gate_fork(struct dfuse_gate *gate, char **argv)
{
	int   fds[2];
	char  works;
	pid_t pid;

	gate->is_unavailable = true;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0)
		return;
	pid = fork();
	if (pid == 0) {
		close(fds[0]);
		helper_main(fds[1], argv);
		_exit(0);
	}
	close(fds[1]);
	if (pid < 0) {
		close(fds[0]);
		return;
	}
	gate->helper_pid = pid;
	gate->helper_fd = fds[0];
	gate->is_unavailable = read(fds[0], &works, 1) != 1;
	if (gate->is_unavailable)
		dfuse_gate_fini(gate);
}

void
dfuse_gate_fini(struct dfuse_gate *gate)
{
	if (gate->helper_pid == 0)
		return;
	close(gate->helper_fd);
	(void)waitpid(gate->helper_pid, NULL, 0);
	gate->helper_pid = 0;
}

/* ---- closing ---- */

/** The caller holds the lock. */
static void
dfuse_gate_check_invariants(const struct dfuse_gate *gate)
{
	D_ASSERT(gate->active_nr <= gate->begun_nr);
	D_ASSERT(gate->state != DFUSE_GATE_OPEN || gate->active_nr == 0); /* invariants 1 and 2 */
	if (gate->state == DFUSE_GATE_CLOSING || gate->state == DFUSE_GATE_CLOSED)
		D_ASSERT(gate->begun_nr > 0); /* only a request closes the gate */
}

void
dfuse_gate_init(struct dfuse_gate *gate, dev_t mount_device)
{
	ult_mutex_init(&gate->lock);
	ult_cond_init(&gate->closed);
	if (gate->helper_pid == 0 || mount_device == 0)
		return;
	gate->device = (uint32_t)mount_device;
	gate->state = DFUSE_GATE_OPEN;
}

/** Writes do not count. One to a cached file is stored with its name, and a buffered one calls dfuse_gate_close(). */
static bool
can_change_memory(uint32_t opcode)
{
	switch (opcode) {
	case FUSE_CREATE:
	case FUSE_MKNOD:
	case FUSE_MKDIR:
	case FUSE_SYMLINK:
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_RENAME:
	case FUSE_RENAME2:
	case FUSE_SETATTR:
	case FUSE_SETXATTR:
		return true;
	}
	return false;
}

/** With the lock held, as the next. */
static void
closing_begin(struct dfuse_gate *gate)
{
	gate->state = DFUSE_GATE_CLOSING;
	gate->since_ns = plat_now_ns();
	ult_cond_broadcast(&gate->closed);
	if (send(gate->helper_fd, &gate->device, sizeof(gate->device), MSG_DONTWAIT | MSG_NOSIGNAL) == sizeof(gate->device))
		return;
	D_WARN("the process " HELPER_NAME " has ended (%s): `fusermount3 -u` no longer waits until changes are stored\n",
	       strerror(errno));
	gate->state = DFUSE_GATE_OFF;
}

static MAY_YIELD void
closing_await(struct dfuse_gate *gate)
{
	uint64_t now_ns;

	while (gate->state == DFUSE_GATE_CLOSING && (now_ns = plat_now_ns()) < gate->since_ns + CLOSE_WAIT_NS)
		(void)!ult_cond_timedwait(&gate->closed, &gate->lock, gate->since_ns + CLOSE_WAIT_NS - now_ns);
}

static MAY_YIELD void
gate_enter(struct dfuse_gate *gate, bool keeps_mount_busy)
{
	ult_mutex_lock(&gate->lock);
	gate->active_nr++;
	gate->begun_nr++;
	if (gate->state == DFUSE_GATE_OPEN ||
	    (gate->state == DFUSE_GATE_CLOSED && keeps_mount_busy && plat_now_ns() > gate->since_ns + RENEW_NS))
		closing_begin(gate);
	if (gate->state == DFUSE_GATE_CLOSING) {
		dfuse_request_waits(true);
		closing_await(gate);
		dfuse_request_waits(false);
	}
	D_CHECK_INVARIANTS(dfuse_gate_check_invariants(gate));
	ult_mutex_unlock(&gate->lock);
}

MAY_YIELD bool
dfuse_gate_enter(struct dfuse_gate *gate, uint32_t opcode)
{
	if (gate->helper_pid == 0 || !can_change_memory(opcode))
		return false;
	gate_enter(gate, opcode != FUSE_SETATTR); /* the kernel's write-back sends that on its own */
	return true;
}

MAY_YIELD void
dfuse_gate_leave(struct dfuse_gate *gate)
{
	ult_mutex_lock(&gate->lock);
	D_CHECK_INVARIANTS(dfuse_gate_check_invariants(gate));
	gate->active_nr--;
	ult_mutex_unlock(&gate->lock);
}

MAY_YIELD void
dfuse_gate_close(struct dfuse_gate *gate)
{
	if (gate->helper_pid == 0)
		return;
	gate_enter(gate, true);
	dfuse_gate_leave(gate);
}

/** A request of the helper that nobody reads would block our own unmount. */
MAY_YIELD void
dfuse_gate_stop(struct dfuse_gate *gate)
{
	ult_mutex_lock(&gate->lock);
	closing_await(gate);
	gate->state = DFUSE_GATE_OFF;
	ult_mutex_unlock(&gate->lock);
}

/* ---- opening ---- */

/** With the lock held. Waits one period, and opens the gate if no request came in that time and all is stored. */
static MAY_YIELD void
open_if_clean(struct dfuse *d)
{
	struct dfuse_gate *gate = &d->gate;
	uint64_t           begun_nr = gate->begun_nr;
	bool               clean = gate->active_nr == 0, ended;

	(void)!ult_cond_timedwait(&gate->closed, &gate->lock, CHECK_NS);
	if (gate->state != DFUSE_GATE_CLOSED)
		return;
	ult_mutex_unlock(&gate->lock);
	ended = dfuse_has_ended();
	clean = clean && d->behind_bytes == 0 && dfuse_leases_are_clean(d);
	ult_mutex_lock(&gate->lock);
	if (ended)
		gate->state = DFUSE_GATE_OFF;
	else if (clean && gate->begun_nr == begun_nr && gate->state == DFUSE_GATE_CLOSED)
		gate->state = DFUSE_GATE_OPEN;
}

MAY_YIELD void
dfuse_gate_hold(struct dfuse *d)
{
	struct dfuse_gate *gate = &d->gate;
	uint64_t           begun_nr = 0, warn_ns = 0;

	dfuse_request_waits(true);
	ult_mutex_lock(&gate->lock);
	if (gate->state == DFUSE_GATE_CLOSING)
		gate->state = DFUSE_GATE_CLOSED;
	ult_cond_broadcast(&gate->closed);
	while (gate->state == DFUSE_GATE_CLOSED) {
		if (gate->begun_nr != begun_nr) {
			begun_nr = gate->begun_nr;
			warn_ns = plat_now_ns() + WARN_NS;
		} else if (plat_now_ns() > warn_ns) {
			D_WARN("the engines have not stored all changes of %s yet, and an unmount will wait for them. To discard "
			       "the changes, send SIGTERM to process %d\n",
			       d->mount_path, getpid());
			warn_ns = UINT64_MAX;
		}
		open_if_clean(d);
		D_CHECK_INVARIANTS(dfuse_gate_check_invariants(gate));
	}
	ult_mutex_unlock(&gate->lock);
	dfuse_request_waits(false);
}
