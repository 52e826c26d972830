/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel fails the requests of a mount when its device is closed. But a thread that makes the kernel drop pages waits for those
 * requests, cannot be killed, and keeps the device open. So another process has to fail them.
 *
 * It uses the mount's file `abort' of the file system fusectl. In a container that has none, it answers the requests itself.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>
#include "dfuse/restart/restart_supervisor.h"

#define SOCKET_FD  0
#define PROC_FD    1
#define TICK_MS    1000
#define UNIQUE_LAG (1u << 18) /* the threads of the daemon note their requests in any order */

/* ---- the process ---- */

static bool
daemon_has_exited(int timeout_ms)
{
	return poll(&(struct pollfd){.fd = SOCKET_FD, .events = POLLIN}, 1, timeout_ms) > 0;
}

static void
request_fail(int device_fd, uint64_t unique)
{
	const struct fuse_out_header reply = {.len = sizeof(reply), .error = -ENOTCONN, .unique = unique};

	(void)!write(device_fd, &reply, sizeof(reply));
}

/** The kernel counts requests by two, and ignores a reply to a finished one. So this answers all numbers, the newest first. */
static void
requests_fail(int device_fd, uint64_t last_unique)
{
	struct fuse_in_header *request = malloc(DFUSE_MESSAGE_BYTES);
	uint64_t               unique = (last_unique + UNIQUE_LAG) & ~1ULL;

	while (request != NULL && !daemon_has_exited(unique > 0 ? 0 : 1)) {
		for (unsigned i = 0; i < 1024 && unique > 0; i++, unique -= 2)
			request_fail(device_fd, unique);
		for (unsigned i = 0; i < 1024 && read(device_fd, request, DFUSE_MESSAGE_BYTES) > 0; i++)
			request_fail(device_fd, request->unique);
	}
	free(request);
}

static void
guard_main(const struct dfuse_guard *guard, int socket_fd, int proc_fd, char **argv)
{
	struct stat st;
	sigset_t    all;
	int         fd;

	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL); /* a service manager signals all processes of the unit */
	(void)setsid();                     /* a shell kills a whole process group */
	dfuse_helper_rename(argv, "dfuse-guard");
	if (dup2(socket_fd, SOCKET_FD) < 0 || dup2(proc_fd, PROC_FD) < 0 || chdir("/") != 0)
		return;
	closefrom(PROC_FD + 1);
	fd = restart_device_receive(SOCKET_FD);
	if (fd < 0 || fstat(fd, &st) != 0)
		return;
	do {
		if (daemon_has_exited(TICK_MS))
			return;
	} while (!restart_is_stuck_dying(PROC_FD));
	if (S_ISCHR(st.st_mode))
		requests_fail(fd, *guard->last_unique);
	else
		(void)!write(fd, "1", 1);
}

/* ---- the daemon ---- */

void
dfuse_guard_fork(struct dfuse_guard *guard, char **argv)
{
	void *shared = mmap(NULL, sizeof(*guard->last_unique), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int   fds[2], proc_fd;
	pid_t pid;

	if (shared == MAP_FAILED || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0)
		return;
	guard->last_unique = shared;
	guard->socket_fd = fds[0];
	proc_fd = open("/proc/self", O_PATH | O_CLOEXEC);
	pid = proc_fd < 0 ? -1 : fork();
	if (pid == 0) {
		guard_main(guard, fds[1], proc_fd, argv);
		_exit(0);
	}
	if (pid < 0) {
		fprintf(stderr, "dfuse: warning: cannot start dfuse-guard: %s; if dfuse is killed, run `umount -f`\n",
			strerror(errno));
		close(fds[0]);
	}
	if (proc_fd >= 0)
		close(proc_fd);
	close(fds[1]);
	guard->pid = MAX_OF(pid, 0);
}

/** Root can use fusectl without a mount point. Returns -1 for others. */
static int
fusectl_open(void)
{
	int fs_fd = fsopen("fusectl", FSOPEN_CLOEXEC), fd;

	if (fs_fd < 0)
		return -1;
	fd = fsconfig(fs_fd, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0 ? fsmount(fs_fd, FSMOUNT_CLOEXEC, 0) : -1;
	close(fs_fd);
	return fd;
}

/** The file is opened now, because another mount can get the number later. */
static int
abort_file_open(dev_t mount_device)
{
	char path[32];
	int  dir_fd = fusectl_open(), fd;

	if (dir_fd < 0 && (dir_fd = open("/sys/fs/fuse/connections", O_PATH | O_CLOEXEC)) < 0)
		return -1;
	snprintf(path, sizeof(path), "%u/abort", minor(mount_device));
	fd = openat(dir_fd, path, O_WRONLY | O_CLOEXEC);
	close(dir_fd);
	return fd;
}

bool
dfuse_guard_arm(struct dfuse_guard *guard, int device_fd, dev_t mount_device)
{
	int abort_fd, rc;

	if (guard->pid == 0)
		return true;
	abort_fd = abort_file_open(mount_device);
	rc = restart_device_send(guard->socket_fd, abort_fd >= 0 ? abort_fd : device_fd);
	if (rc != 0)
		D_WARN("the process dfuse-guard has ended: %s; if dfuse is killed, run `umount -f`\n", strerror(rc));
	if (abort_fd >= 0)
		close(abort_fd);
	return abort_fd >= 0;
}

void
dfuse_guard_stop(struct dfuse_guard *guard)
{
	if (guard->pid == 0)
		return;
	close(guard->socket_fd);
	(void)waitpid(guard->pid, NULL, 0);
	guard->pid = 0;
}
