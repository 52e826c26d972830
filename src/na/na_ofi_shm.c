/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What libfabric's shm provider leaves to its users: it does not notice that a peer died, and what
 * a killed process leaves in /dev/shm stays. Endpoint names are "fi_shm://<pid>:<uid>:<n>" and the
 * shared memory of one is /dev/shm/<pid>:<uid>:<n>, so both can be told from the name.
 *
 * Endpoints of one process use each other's memory where it is mapped, and closing one unmaps it
 * whatever the others have under way. So what is closed waits until all of the process are.
 */
#define D_LOGFAC LOG_FAC_NA
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include "base/log.h"
#include "na/na_ofi.h"
#include "platform/platform.h"

#define SHM_DIR         "/dev/shm"
#define SHM_NAME_PREFIX "fi_shm://"
#define SHM_ALIVE_NS    (100 * NSEC_PER_MSEC) /* a peer seen alive is trusted so long */

static bool
process_gone(pid_t pid)
{
	return kill(pid, 0) != 0 && errno == ESRCH;
}

/**
 * No process has it open or mapped, in whatever PID namespace: where /dev/shm is shared with other
 * containers, a PID that means nothing here may be somebody's there. A lease for writing is given
 * to the only user of a file.
 */
static bool
is_unused(int dir, const char *name)
{
	int  fd = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	bool unused;

	if (fd < 0)
		return false;
	(void)fcntl(fd, F_SETSIG,
		    SIGURG); /* to us if somebody opens it just now; ignored by default */
	unused = fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
	if (unused)
		(void)fcntl(fd, F_SETLEASE, F_UNLCK);
	close(fd);
	return unused;
}

void
ofi_shm_sweep(void)
{
	DIR           *dir = opendir(SHM_DIR);
	struct dirent *ent;

	if (dir == NULL)
		return;
	while ((ent = readdir(dir)) != NULL) {
		unsigned pid, uid, idx;
		char     tail;

		if (sscanf(ent->d_name, "%u:%u:%u%c", &pid, &uid, &idx, &tail) == 3 &&
		    uid == geteuid() && process_gone(pid) && is_unused(dirfd(dir), ent->d_name))
			(void)unlinkat(dirfd(dir), ent->d_name, 0);
	}
	closedir(dir);
}

static struct {
	pthread_mutex_t lock;
	uint32_t        ep_nr;
	struct fid    **fids; /**< to be closed, in this order */
	size_t          fid_nr;
} closing = {.lock = PTHREAD_MUTEX_INITIALIZER};

void
ofi_shm_ep_opened(void)
{
	pthread_mutex_lock(&closing.lock);
	closing.ep_nr++;
	pthread_mutex_unlock(&closing.lock);
}

void
ofi_shm_ep_stopped(const struct ofi_ep *e)
{
	char path[NA_NAME_BYTES_MAX + 2];

	if (strncmp(e->net.name, SHM_NAME_PREFIX, strlen(SHM_NAME_PREFIX)) != 0)
		return;
	snprintf(path, sizeof(path), "/%s", e->net.name + strlen(SHM_NAME_PREFIX));
	(void)shm_unlink(path); /* to the others it is gone */
}

void
ofi_shm_ep_closed(void)
{
	pthread_mutex_lock(&closing.lock);
	D_ASSERT(closing.ep_nr > 0);
	if (--closing.ep_nr == 0) {
		for (size_t i = 0; i < closing.fid_nr; i++)
			ofi_fid_close(closing.fids[i]);
		free(closing.fids);
		closing.fids = NULL;
		closing.fid_nr = 0;
	}
	pthread_mutex_unlock(&closing.lock);
}

void
ofi_shm_close(struct fid *fid)
{
	struct fid **fids;

	pthread_mutex_lock(&closing.lock);
	if (closing.ep_nr == 0) {
		ofi_fid_close(fid);
	} else if ((fids = reallocarray(closing.fids, closing.fid_nr + 1, sizeof(*fids))) != NULL) {
		closing.fids = fids;
		closing.fids[closing.fid_nr++] = fid;
	} /* else it stays open */
	pthread_mutex_unlock(&closing.lock);
}

void
ofi_shm_addr_init(struct ofi_addr *a)
{
	int pid;

	if (sscanf(a->peer.name, SHM_NAME_PREFIX "%d:", &pid) == 1 && pid > 0)
		a->pid = pid;
}

bool
ofi_shm_gone(struct ofi_addr *a)
{
	char     path[sizeof(SHM_DIR) + NA_NAME_BYTES_MAX + 1];
	uint64_t now;

	if (a->pid == 0)
		return false;
	if (a->pid == getpid()) {
		snprintf(path, sizeof(path), SHM_DIR "/%s", a->peer.name + strlen(SHM_NAME_PREFIX));
		return access(path, F_OK) != 0;
	}
	now = plat_now_ns();
	if (now - a->alive_ns < SHM_ALIVE_NS)
		return false;
	if (process_gone(a->pid))
		return true;
	a->alive_ns = now;
	return false;
}
