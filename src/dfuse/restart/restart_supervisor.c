/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The supervisor holds the FUSE device and the state, and starts a new daemon when the old one has died. It has one thread, no
 * network, and never uses the mount.
 *
 * A killed daemon may not be able to exit: a thread of it that waits for the mount stays in the kernel until the next daemon has
 * answered. So the supervisor does not rely on waitpid(). It also looks at /proc for a daemon that will never run again.
 */
#define D_LOGFAC LOG_FAC_DFUSE
#include "dfuse/restart/restart_supervisor.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>
#include "base/log.h"
#include "dfuse/restart/restart_state.h"
#include "platform/platform.h"

#define INHERITED_ENV   "DFUSE_SUPERVISOR_FDS"
#define PROGRAM_ENV     "DFUSE_SUPERVISE_PROGRAM"
#define OWN_PROGRAM     "/proc/self/exe"
#define NOTIFY_RESEND   7 /* Linux 6.9; younger than Debian 12's headers */
#define TICK_MS         250
#define PAUSE_NS_MAX    (5 * NSEC_PER_SEC)
#define STOP_WAIT_NS    (10 * NSEC_PER_SEC)
#define CRASH_NR_MAX    5
#define CRASH_PERIOD_NS (60 * NSEC_PER_SEC)

struct supervisor {
	char                 **argv;
	const char            *sys;
	char                   program[PATH_MAX]; /* as it is installed */
	struct restart_header *header;
	int                    state_fd, device_fd, socket_fd, signal_fd;
	pid_t                  daemon;  /* 0: none runs */
	int                    status;  /* of the last daemon, as from waitpid() */
	uint64_t               stop_ns; /* when a signal asked to stop; 0: none has */
	uint64_t               stored_nr, stored_ns; /* header->stored_nr, and when it has last changed */
	bool                   stop_sent;
	unsigned               failed_start_nr;        /* since a daemon has last served */
	uint64_t               crash_ns[CRASH_NR_MAX]; /* of the last crashes, oldest first */
	void (*ready)(void *arg);
	void *ready_arg;
};

/* ---- what the daemon inherits ---- */

union device_control {
	struct cmsghdr header;
	char           room[CMSG_SPACE(sizeof(int))];
};

bool
restart_inherited_take(struct restart_inherited *ret_inherited)
{
	const char *text = getenv(INHERITED_ENV);
	bool        found = text != NULL &&
		     sscanf(text, "%d,%d,%d", &ret_inherited->state_fd, &ret_inherited->socket_fd, &ret_inherited->device_fd) == 3;

	if (!found)
		return false;
	(void)unsetenv(INHERITED_ENV);
	ret_inherited->program = getenv(PROGRAM_ENV);
	(void)prctl(PR_SET_NAME, "dfuse"); /* it may have been started as OWN_PROGRAM */
	(void)fcntl(ret_inherited->socket_fd, F_SETFD, FD_CLOEXEC);
	(void)fcntl(ret_inherited->device_fd, F_SETFD, FD_CLOEXEC);
	return true;
}

int
restart_device_send(int socket_fd, int device_fd)
{
	union device_control control = {0};
	struct iovec         iov = {"", 1};
	struct msghdr message = {.msg_iov = &iov, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)};

	control.header = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
	memcpy(control.room + CMSG_LEN(0), &device_fd, sizeof(int));
	return sendmsg(socket_fd, &message, MSG_NOSIGNAL) == 1 ? 0 : errno;
}

int
restart_device_receive(int socket_fd)
{
	int                  fd = -1;
	union device_control control = {0};
	char                 byte;
	struct iovec         iov = {&byte, 1};
	struct msghdr message = {.msg_iov = &iov, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)};

	if (recvmsg(socket_fd, &message, MSG_CMSG_CLOEXEC) == 1 && control.header.cmsg_len == CMSG_LEN(sizeof(int)))
		memcpy(&fd, control.room + CMSG_LEN(0), sizeof(int));
	return fd;
}

static void
device_receive(struct supervisor *s)
{
	s->device_fd = restart_device_receive(s->socket_fd);
	if (s->device_fd >= 0)
		s->ready(s->ready_arg);
	close(s->socket_fd);
	s->socket_fd = -1;
}

/* ---- running a daemon ---- */

static void
program_exec(const char *program, char **argv, const struct restart_inherited *inherited)
{
	const int fds[] = {inherited->state_fd, inherited->socket_fd, inherited->device_fd};
	char      text[64];

	for (size_t i = 0; i < ARRAY_NR(fds); i++)
		(void)fcntl(fds[i], F_SETFD, 0);
	snprintf(text, sizeof(text), "%d,%d,%d", fds[0], fds[1], fds[2]);
	if (setenv(INHERITED_ENV, text, 1) == 0)
		execv(program, argv);
	D_ERROR("cannot run %s: %s\n", program, strerror(errno));
}

static void
daemon_exec(const struct supervisor *s, int socket_fd)
{
	sigset_t none;

	sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	program_exec(s->header->is_fallback ? OWN_PROGRAM : s->program, s->argv,
		     &(struct restart_inherited){s->state_fd, socket_fd, s->device_fd});
}

/** The supervisor is the old program, which is known to work. The network libraries do not mark all their sockets. */
void
restart_supervisor_exec(char **argv, const struct restart_inherited *inherited)
{
	(void)close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
	(void)unsetenv("D_LOG_TRUNCATE");
	if (setenv(PROGRAM_ENV, inherited->program, 1) == 0)
		program_exec(OWN_PROGRAM, argv, inherited);
}

/** Leaves s->daemon 0 if there is no process. */
static void
daemon_start(struct supervisor *s, int socket_fd)
{
	pid_t pid = fork();

	if (pid == 0) {
		daemon_exec(s, socket_fd);
		_exit(1);
	}
	if (pid < 0)
		D_ERROR("cannot start a daemon: %s\n", strerror(errno));
	s->daemon = MAX_OF(pid, 0);
	s->status = W_EXITCODE(1, 0);
	s->stop_sent = false;
}

/** Does the status file in directory @name of @dir_fd contain @text? */
static bool
status_has(int dir_fd, const char *name, const char *text)
{
	char    path[NAME_MAX + 64], status[4096];
	ssize_t got;
	int     fd;

	snprintf(path, sizeof(path), "%s/status", name);
	fd = openat(dir_fd, path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	got = read(fd, status, sizeof(status) - 1);
	close(fd);
	status[MAX_OF(got, 0)] = '\0';
	return strstr(status, text) != NULL;
}

bool
restart_is_stuck_dying(int proc_fd)
{
	struct dirent *task;
	bool           is_quiet = true;
	DIR           *tasks;
	int            fd;

	if (!status_has(proc_fd, ".", "\nState:\tZ") && !status_has(proc_fd, ".", "\nCoreDumping:\t1"))
		return false;
	fd = openat(proc_fd, "task", O_RDONLY | O_CLOEXEC);
	tasks = fd < 0 ? NULL : fdopendir(fd);
	if (tasks == NULL)
		return false;
	while (is_quiet && (task = readdir(tasks)) != NULL)
		is_quiet = task->d_name[0] == '.' || !status_has(fd, task->d_name, "\nState:\tR");
	closedir(tasks);
	return is_quiet;
}

static bool
daemon_is_stuck_dying(const struct supervisor *s)
{
	char path[32];
	bool is_stuck;
	int  fd;

	snprintf(path, sizeof(path), "/proc/%d", (int)s->daemon);
	fd = open(path, O_PATH | O_CLOEXEC);
	if (fd < 0)
		return false;
	is_stuck = restart_is_stuck_dying(fd);
	close(fd);
	return is_stuck;
}

/** Waits for one event, or one tick. Sets s->daemon to 0 when the daemon has died. */
static void
events_take(struct supervisor *s)
{
	struct pollfd           fds[] = {{.fd = s->signal_fd, .events = POLLIN}, {.fd = s->socket_fd, .events = POLLIN}};
	struct signalfd_siginfo info;
	bool                    is_tick = poll(fds, ARRAY_NR(fds), TICK_MS) == 0;
	pid_t                   pid;
	int                     status;

	if (fds[1].revents != 0)
		device_receive(s);
	while (read(s->signal_fd, &info, sizeof(info)) == sizeof(info))
		if (info.ssi_signo != SIGCHLD && s->stop_ns == 0)
			s->stop_ns = plat_now_ns();
	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		if (pid == s->daemon) {
			s->status = status;
			s->daemon = 0;
		}
	}
	if (is_tick && s->daemon != 0 && daemon_is_stuck_dying(s)) {
		s->status = W_EXITCODE(0, SIGKILL);
		s->daemon = 0;
	}
}

/** A daemon that is still resuming gets time while it makes progress. Only one that serves can store the dirty pages. */
static void
stop_pass_on(struct supervisor *s)
{
	if (s->stop_ns == 0 || s->stop_sent)
		return;
	if (s->header->stored_nr != s->stored_nr) {
		s->stored_nr = s->header->stored_nr;
		s->stored_ns = plat_now_ns();
	}
	if (s->header->phase != RESTART_RESUMING)
		s->stop_sent = kill(s->daemon, SIGTERM) == 0;
	else if (plat_now_ns() > MAX_OF(s->stop_ns, s->stored_ns) + STOP_WAIT_NS)
		s->stop_sent = kill(s->daemon, SIGKILL) == 0;
}

static void
daemon_await(struct supervisor *s)
{
	while (s->daemon != 0) {
		stop_pass_on(s);
		events_take(s);
	}
}

/* ---- after a daemon has died ---- */

static bool
is_mounted(const struct supervisor *s)
{
	struct pollfd device = {.fd = s->device_fd};

	return s->device_fd >= 0 && !(poll(&device, 1, 0) == 1 && (device.revents & POLLERR));
}

/** A request that makes the daemon crash is sent again, and would make each further daemon crash. */
static bool
crashes_too_often(struct supervisor *s)
{
	if (!WIFSIGNALED(s->status) || WTERMSIG(s->status) == SIGKILL)
		return false;
	memmove(s->crash_ns, s->crash_ns + 1, sizeof(s->crash_ns) - sizeof(*s->crash_ns));
	s->crash_ns[CRASH_NR_MAX - 1] = plat_now_ns();
	return s->crash_ns[0] != 0 && plat_now_ns() - s->crash_ns[0] < CRASH_PERIOD_NS;
}

/** The kernel queues the unanswered requests again. The next daemon gets them, and meanwhile their programs can be killed. */
static bool
requests_requeue(const struct supervisor *s)
{
	const struct fuse_out_header notice = {.len = sizeof(notice), .error = NOTIFY_RESEND};

	errno = ENOSYS; /* with an older version number, the daemon has saved too little */
	return restart_kernel_can_resend() && write(s->device_fd, &notice, sizeof(notice)) == sizeof(notice);
}

static void
death_log(const struct supervisor *s)
{
	if (WIFSIGNALED(s->status))
		D_ERROR("the daemon of %s was ended by signal %d\n", s->header->mount_path, WTERMSIG(s->status));
	else if (s->header->phase != RESTART_HANDING_OVER)
		D_ERROR("the daemon of %s exited with status %d\n", s->header->mount_path, WEXITSTATUS(s->status));
}

/** Decides whether another daemon is to run, and waits until it is time for that. */
static bool
restart_prepare(struct supervisor *s)
{
	enum restart_phase phase = s->header->phase;
	uint64_t           until_ns;

	if (phase == RESTART_MOUNTING || phase == RESTART_ENDING || !is_mounted(s))
		return false;
	death_log(s);
	if (crashes_too_often(s)) {
		D_ERROR("the daemon has crashed %d times within a minute, so %s is unmounted\n", CRASH_NR_MAX,
			s->header->mount_path);
		return false;
	}
	if (!s->header->has_saved_requests && !requests_requeue(s)) {
		D_ERROR("the kernel cannot repeat requests, so %s is unmounted: %s\n", s->header->mount_path, strerror(errno));
		return false;
	}
	s->failed_start_nr = phase == RESTART_RESUMING ? s->failed_start_nr + 1 : 0;
	s->header->is_fallback = s->failed_start_nr % 2; /* the installed program may be broken, or of another version */
	s->header->phase = RESTART_RESUMING;
	until_ns = plat_now_ns() + MIN_OF(s->failed_start_nr / 2 * NSEC_PER_SEC, PAUSE_NS_MAX);
	while (plat_now_ns() < until_ns && is_mounted(s))
		events_take(s);
	return is_mounted(s) && (s->stop_ns == 0 || plat_now_ns() < s->stop_ns + STOP_WAIT_NS);
}

/** Closing the device fails all requests, so the unmount cannot wait for one. */
static void
mount_remove(struct supervisor *s)
{
	const char  *path = s->header->mount_path;
	struct statx stx;
	bool         is_ours = is_mounted(s) && statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, 0, &stx) == 0 &&
		       makedev(stx.stx_dev_major, stx.stx_dev_minor) == s->header->device;
	pid_t pid;

	if (s->device_fd >= 0)
		close(s->device_fd);
	if (!is_ours || umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW) == 0)
		return;
	pid = fork();
	if (pid == 0) {
		execlp("fusermount3", "fusermount3", "-u", "-q", "-z", "--", path, (char *)NULL);
		_exit(1);
	}
	if (pid > 0)
		(void)waitpid(pid, NULL, 0);
}

/* ---- from start to end ---- */

bool
restart_kernel_can_resend(void)
{
	struct utsname name;
	unsigned       major = 0, minor = 0;

	return uname(&name) == 0 && sscanf(name.release, "%u.%u", &major, &minor) == 2 && (major > 6 || (major == 6 && minor >= 9));
}

int
restart_state_file_create(int *ret_fd)
{
	struct restart_header header = {0};
	struct rlimit         limit;
	int                   rc;

	if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < RESTART_STATE_BYTES) /* SIGXFSZ would end the process */
		return EFBIG;
	*ret_fd = memfd_create("dfuse-state", MFD_CLOEXEC);
	if (*ret_fd < 0)
		return errno;
	restart_state_format(&header);
	if (ftruncate(*ret_fd, (off_t)RESTART_STATE_BYTES) == 0 && write(*ret_fd, &header, sizeof(header)) == sizeof(header))
		return 0;
	rc = errno;
	close(*ret_fd);
	return rc;
}

static int
header_map(struct supervisor *s)
{
	s->header = mmap(NULL, RESTART_HEADER_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, s->state_fd, 0);
	if (s->header == MAP_FAILED)
		return errno;
	s->header->supervisor_pid = getpid();
	return 0;
}

static int
signals_block(struct supervisor *s)
{
	static const int signals[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP};
	sigset_t         set;

	signal(SIGCHLD, SIG_DFL); /* if the parent ignored it, children would leave no status */
	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_NR(signals); i++)
		sigaddset(&set, signals[i]);
	if (sigprocmask(SIG_BLOCK, &set, NULL) != 0)
		return errno;
	s->signal_fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	return s->signal_fd < 0 ? errno : 0;
}

static int
first_daemon_start(struct supervisor *s)
{
	int fds[2];

	if (readlink(OWN_PROGRAM, s->program, sizeof(s->program) - 1) < 0 ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0)
		return errno;
	s->socket_fd = fds[0];
	daemon_start(s, fds[1]);
	close(fds[1]);
	return 0;
}

static int
supervisor_run(struct supervisor *s)
{
	bool has_log = d_log_init() == 0;
	int  rc = s->device_fd >= 0 ? 0 : restart_state_file_create(&s->state_fd);

	(void)prctl(PR_SET_NAME, "dfuse-super");
	(void)unsetenv("D_LOG_TRUNCATE"); /* a daemon must not erase what the last one has logged */
	if (rc == 0)
		rc = header_map(s);
	if (rc == 0)
		rc = signals_block(s);
	if (rc == 0 && s->device_fd < 0)
		rc = first_daemon_start(s);
	if (rc != 0) {
		fprintf(stderr, "dfuse: cannot start the supervisor: %s\n", strerror(rc));
		return 1;
	}
	for (daemon_await(s); restart_prepare(s); daemon_await(s))
		daemon_start(s, -1);
	if (s->header->phase != RESTART_MOUNTING && (s->header->phase != RESTART_ENDING || WIFSIGNALED(s->status)))
		restart_journals_keep(s->state_fd);
	mount_remove(s);
	restart_sessions_abandon(s->state_fd, s->sys, s->header->mount_path);
	if (has_log)
		d_log_fini();
	if (s->header->phase != RESTART_MOUNTING && s->header->phase != RESTART_ENDING)
		return 1;
	return WIFEXITED(s->status) ? WEXITSTATUS(s->status) : 1;
}

int
restart_supervise(char **argv, const char *sys, void (*ready)(void *arg), void *arg)
{
	if (restart_kernel_can_resend())
		return supervisor_run(
			&(struct supervisor){.argv = argv, .sys = sys, .device_fd = -1, .ready = ready, .ready_arg = arg});
	fprintf(stderr, "dfuse: --supervise needs Linux 6.9 or later, which can repeat requests; mount without that option, "
			"which `dfuse --upgrade` does not need\n");
	return 1;
}

int
restart_supervise_mounted(char **argv, const char *sys, const struct restart_inherited *inherited)
{
	struct supervisor s = {
		.argv = argv, .sys = sys, .state_fd = inherited->state_fd, .device_fd = inherited->device_fd, .socket_fd = -1};

	snprintf(s.program, sizeof(s.program), "%s", inherited->program);
	(void)unsetenv(PROGRAM_ENV);
	return supervisor_run(&s);
}
