/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel uses what it has cached also while dfuse is stopped, and after dfuse was killed. The engines let other clients go on
 * by then. So a second process has the FUSE device, and reads two things from shared memory: when the leases run out, and which
 * nodes the kernel may have cached. At such a deadline, and when dfuse ends, it drops the attributes of all those nodes. Every
 * later call then sends a request, and waits or fails as it would without a cache.
 */
#include "dfuse/dfuse.h"

#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "platform/platform.h"

#define WATCHDOG_NAME "dfuse-watchdog"
#define DEADLINE_NR   1024u
#define NODE_NR       (1u << 24)
#define POLL_MS       100
#define NO_DEADLINE   UINT64_MAX
#define UNUSED_ENTRY  (1ULL << 63) /* with the index of the next unused entry; no node has this bit */

struct watchdog_shared {
	_Atomic uint64_t deadlines_ns[DEADLINE_NR]; /**< 0: unused */
	_Atomic uint32_t last_idx;                  /**< the highest entry of `nodes' that was ever used */
	_Atomic uint64_t nodes[NODE_NR];            /**< from index 1 on */
};

/** Room for the one descriptor that dfuse sends. */
struct device_message {
	struct msghdr header;
	struct iovec  iov;
	char          byte;
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static void
device_message_init(struct device_message *message)
{
	*message = (struct device_message){.iov = {&message->byte, 1}};
	message->header = (struct msghdr){.msg_iov = &message->iov,
					  .msg_iovlen = 1,
					  .msg_control = message->control,
					  .msg_controllen = sizeof(message->control)};
}

int
readlease_attrs_drop(int device_fd, uint64_t node)
{
	struct {
		struct fuse_out_header             header;
		struct fuse_notify_inval_inode_out inode;
	} message = {{.len = sizeof(message), .error = FUSE_NOTIFY_INVAL_INODE}, {.ino = node, .off = -1}};

	return write(device_fd, &message, sizeof(message)) < 0 ? errno : 0;
}

/* ---- the process ---- */

/** Returns -1 if dfuse has ended without mounting. */
static int
device_receive(int socket_fd)
{
	struct device_message message;
	int                   device_fd = -1;

	device_message_init(&message);
	if (recvmsg(socket_fd, &message.header, 0) == 1 && CMSG_FIRSTHDR(&message.header) != NULL)
		memcpy(&device_fd, CMSG_DATA(CMSG_FIRSTHDR(&message.header)), sizeof(device_fd));
	return device_fd;
}

static void
nodes_drop(const struct watchdog_shared *shared, int device_fd)
{
	for (uint32_t idx = 1; idx <= shared->last_idx; idx++) {
		uint64_t node = shared->nodes[idx];

		if ((node & UNUSED_ENTRY) == 0)
			(void)readlease_attrs_drop(device_fd, node);
	}
}

/** Has a deadline passed that is not in @met_ns yet? */
static bool
deadline_is_due(const struct watchdog_shared *shared, uint64_t met_ns[DEADLINE_NR])
{
	uint64_t now_ns = plat_boot_ns();
	bool     is_due = false;

	for (uint32_t i = 0; i < DEADLINE_NR; i++) {
		uint64_t deadline_ns = shared->deadlines_ns[i];

		if (deadline_ns != 0 && deadline_ns <= now_ns && deadline_ns != met_ns[i]) {
			met_ns[i] = deadline_ns;
			is_due = true;
		}
	}
	return is_due;
}

static void
watchdog_main(const struct watchdog_shared *shared, int socket_fd, char **argv)
{
	struct pollfd daemon_end = {.fd = STDIN_FILENO, .events = POLLIN};
	uint64_t      met_ns[DEADLINE_NR] = {0};
	sigset_t      all;
	int           device_fd;

	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL); /* a service manager signals all processes of the unit */
	(void)setsid();                     /* job control stops a whole process group */
	dfuse_helper_rename(argv, WATCHDOG_NAME);
	if (dup2(socket_fd, STDIN_FILENO) < 0 || chdir("/") != 0)
		return;
	closefrom(STDIN_FILENO + 1);
	device_fd = device_receive(STDIN_FILENO);
	if (device_fd < 0)
		return;
	while (poll(&daemon_end, 1, POLL_MS) <= 0)
		if (deadline_is_due(shared, met_ns))
			nodes_drop(shared, device_fd);
	nodes_drop(shared, device_fd);
}

/* ---- dfuse ---- */

int
readlease_watchdog_fork(struct readlease_watchdog *watchdog, char **argv)
{
	struct watchdog_shared *shared;
	int                     fds[2], rc;
	pid_t                   pid;

	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (shared == MAP_FAILED)
		return errno;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0) {
		rc = errno;
		(void)munmap(shared, sizeof(*shared));
		return rc;
	}
	pid = fork();
	if (pid == 0) {
		close(fds[0]);
		watchdog_main(shared, fds[1], argv);
		_exit(0);
	}
	rc = pid < 0 ? errno : 0;
	close(fds[1]);
	if (rc != 0) {
		close(fds[0]);
		(void)munmap(shared, sizeof(*shared));
		return rc;
	}
	*watchdog = (struct readlease_watchdog){.shared = shared, .pid = pid, .socket_fd = fds[0]};
	pthread_mutex_init(&watchdog->lock, NULL);
	return 0;
}

int
readlease_watchdog_arm(struct readlease_watchdog *watchdog, int device_fd)
{
	struct device_message message;
	struct cmsghdr       *rights;

	if (watchdog->pid == 0)
		return 0;
	device_message_init(&message);
	rights = CMSG_FIRSTHDR(&message.header);
	*rights = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
	memcpy(CMSG_DATA(rights), &device_fd, sizeof(device_fd));
	return sendmsg(watchdog->socket_fd, &message.header, MSG_NOSIGNAL) == 1 ? 0 : errno;
}

void
readlease_watchdog_stop(struct readlease_watchdog *watchdog)
{
	if (watchdog->pid == 0)
		return;
	close(watchdog->socket_fd);
	(void)waitpid(watchdog->pid, NULL, 0);
	watchdog->pid = 0;
}

_Atomic uint64_t *
readlease_watchdog_deadline_get(struct readlease_watchdog *watchdog)
{
	for (uint32_t i = 0; watchdog->shared != NULL && i < DEADLINE_NR; i++)
		if (atomic_compare_exchange_strong(&watchdog->shared->deadlines_ns[i], &(uint64_t){0}, NO_DEADLINE))
			return &watchdog->shared->deadlines_ns[i];
	return NULL;
}

void
readlease_watchdog_deadline_put(_Atomic uint64_t *deadline_ns)
{
	*deadline_ns = 0;
}

uint32_t
readlease_watchdog_add(struct readlease_watchdog *watchdog, uint64_t node)
{
	struct watchdog_shared *shared = watchdog->shared;
	uint32_t                idx;

	D_ASSERT((node & UNUSED_ENTRY) == 0);
	pthread_mutex_lock(&watchdog->lock);
	idx = watchdog->free_idx;
	if (idx != 0)
		watchdog->free_idx = (uint32_t)shared->nodes[idx];
	else if (shared->last_idx < NODE_NR - 1)
		idx = ++shared->last_idx;
	if (idx != 0)
		shared->nodes[idx] = node;
	pthread_mutex_unlock(&watchdog->lock);
	return idx;
}

void
readlease_watchdog_remove(struct readlease_watchdog *watchdog, uint32_t idx)
{
	pthread_mutex_lock(&watchdog->lock);
	watchdog->shared->nodes[idx] = UNUSED_ENTRY | watchdog->free_idx;
	watchdog->free_idx = idx;
	pthread_mutex_unlock(&watchdog->lock);
}
