/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Neither the unique number of a mount nor an inode number in it is ever used again, so nothing here grows stale. A directory
 * stays in its slot until the next takes it.
 */
#include "intercept/il_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "intercept/il_client.h"
#include "intercept/il_marks.h"
#include "intercept/il_report.h"

#define VERDICT_NR 64
#define SLOT_NR    1024

#ifndef SYS_listmount
#define SYS_listmount 458 /* Linux 6.8, as STATX_MNT_ID_UNIQUE */
#endif

/** The first version of the kernel's struct mnt_id_req, which older headers lack. */
struct listmount_request {
	uint32_t bytes, spare;
	uint64_t mount_id, after_id;
};

enum verdict { VERDICT_NONE, VERDICT_OTHER, VERDICT_OURS, VERDICT_KIND_NR };

/** Kept until the process ends. */
struct mount {
	struct mount                    *next;
	uint64_t                         id;
	const struct dfuse_bypass_marks *marks; /* NULL: it is left to the kernel */
};

static _Atomic uint64_t verdicts[VERDICT_NR];             /* the mount's number times VERDICT_KIND_NR, plus its verdict */
static pthread_mutex_t  lock = PTHREAD_MUTEX_INITIALIZER; /* of what follows */
static struct mount    *mounts;
static struct il_dir   *slots[SLOT_NR]; /* references */

/* ---- mounts ---- */

static void
verdict_set(uint64_t mount_id, enum verdict verdict)
{
	verdicts[mount_id % VERDICT_NR] = mount_id * VERDICT_KIND_NR + verdict;
}

/** Returns an errno; EACCES: it may be searched, but not read. */
static int
dir_ask(int path_fd, unsigned long request, void *answer)
{
	int fd = (int)syscall(SYS_openat, path_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc;

	if (fd < 0)
		return errno;
	rc = ioctl(fd, request, answer) == 0 ? 0 : ENOTTY;
	syscall(SYS_close, fd);
	return rc;
}

bool
il_dir_is_candidate(int fd, const struct statx *stx)
{
	uint64_t                known = verdicts[stx->stx_mnt_id % VERDICT_NR];
	struct dfuse_user_reply user;
	int                     rc;

	if (stx->stx_dev_major != 0)
		return false;
	if (known / VERDICT_KIND_NR == stx->stx_mnt_id)
		return known % VERDICT_KIND_NR == VERDICT_OURS;
	rc = dir_ask(fd, (unsigned)DFUSE_IOCTL_DFUSE_USER, &user);
	if (rc == 0 || rc == ENOTTY)
		verdict_set(stx->stx_mnt_id, rc == 0 ? VERDICT_OURS : VERDICT_OTHER);
	return rc == 0;
}

/**
 * A name that something is mounted on stands for what the engines do not know. Nothing announces a new mount to a library that has
 * no thread and no descriptor, so each lookup asks. Returns what keeps calls on names with the mount; NULL: nothing.
 */
static const char *
inner_mounts_check(uint64_t mount_id)
{
	struct listmount_request request = {.bytes = sizeof(request), .mount_id = mount_id};
	uint64_t                 inner;
	long                     nr = syscall(SYS_listmount, &request, &inner, 1ul, 0u);

	if (nr < 0)
		return "listmount(2) fails";
	return nr > 0 ? "another file system is mounted inside the mount" : NULL;
}

/** Returns what keeps calls on names with the mount; NULL: nothing. */
static const char *
mount_join(struct mount *m, const struct dfuse_bypass_dir *where)
{
	struct stat user_ns;

	if (stat("/proc/self/ns/user", &user_ns) != 0 || user_ns.st_ino != where->user_ns)
		return "dfuse runs in another user namespace";
	m->marks = il_marks_get(where->marks_id, where->marks_token);
	return m->marks == NULL ? "dfuse runs in another IPC namespace" : NULL;
}

/** With the lock held. */
static const struct dfuse_bypass_marks *
marks_of(uint64_t mount_id, const struct dfuse_bypass_dir *where)
{
	struct mount *m = mounts;
	const char   *why;

	while (m != NULL && m->id != mount_id)
		m = m->next;
	if (m == NULL) {
		m = malloc(sizeof(*m));
		if (m == NULL)
			return NULL;
		*m = (struct mount){.next = mounts, .id = mount_id};
		mounts = m;
		why = mount_join(m, where);
		if (why != NULL)
			il_report_fault("lookups are not intercepted", why);
	}
	if (m->marks == NULL)
		verdict_set(mount_id, VERDICT_OTHER);
	return m->marks;
}

/* ---- directories ---- */

void
il_dir_put(struct il_dir *dir)
{
	if (dir == NULL || --dir->ref > 0)
		return;
	if (dir->object != NULL && dir->life == il_client_life())
		il_client_store()->close(dir->object);
	free(dir);
}

/** False: worth another try, since another thread is starting the client. */
static bool
dir_connect(struct il_dir *dir, int fd, struct dfuse_bypass_dir *where)
{
	if (dir_ask(fd, DFUSE_IOCTL_BYPASS_DIR, where) != 0 || where->file.magic != DFUSE_BYPASS_MAGIC)
		return true;
	pthread_mutex_lock(&lock);
	dir->marks = marks_of(dir->mount_id, where);
	pthread_mutex_unlock(&lock);
	dir->ino_mask = where->ino_mask;
	dir->was_marked = dir->marks != NULL && where->file.desc_bytes == 0;
	if (dir->marks == NULL || dir->was_marked)
		return true;
	return il_client_open(&where->file, &dir->object) || il_client_store() != NULL;
}

/** With a reference for the caller and one for the slot. */
static struct il_dir *
dir_open(int fd, const struct statx *stx)
{
	struct dfuse_bypass_dir *where = calloc(1, sizeof(*where));
	struct il_dir           *dir = where == NULL ? NULL : malloc(sizeof(*dir));

	if (dir != NULL) {
		*dir = (struct il_dir){.mount_id = stx->stx_mnt_id, .ino = stx->stx_ino, .life = il_client_life(), .ref = 2};
		if (!dir_connect(dir, fd, where)) {
			free(dir);
			dir = NULL;
		}
	}
	free(where);
	return dir;
}

static bool
is_marked(const struct il_dir *dir)
{
	return dir->marks != NULL && dfuse_bypass_is_marked(dir->marks, dir->ino);
}

static bool
stands_for(const struct il_dir *dir, const struct statx *stx)
{
	return dir != NULL && dir->life == il_client_life() && dir->mount_id == stx->stx_mnt_id && dir->ino == stx->stx_ino &&
	       (!dir->was_marked || is_marked(dir));
}

struct il_dir *
il_dir_get(int fd, const struct statx *stx, bool *ret_marked)
{
	struct il_dir **slot = &slots[((stx->stx_ino + stx->stx_mnt_id * 31) * 0x9e3779b97f4a7c15ULL >> 32) % SLOT_NR];
	struct il_dir  *dir, *old;
	const char     *why = inner_mounts_check(stx->stx_mnt_id);

	if (why != NULL) {
		il_report_fault("lookups are not intercepted", why);
		verdict_set(stx->stx_mnt_id, VERDICT_OTHER);
		*ret_marked = false;
		return NULL;
	}
	pthread_mutex_lock(&lock);
	dir = *slot;
	if (stands_for(dir, stx))
		dir->ref++;
	else
		dir = NULL;
	pthread_mutex_unlock(&lock);
	if (dir == NULL) {
		dir = dir_open(fd, stx);
		pthread_mutex_lock(&lock);
		old = *slot;
		*slot = dir;
		pthread_mutex_unlock(&lock);
		il_dir_put(old);
	}
	*ret_marked = dir != NULL && is_marked(dir);
	if (dir == NULL || (dir->object != NULL && !*ret_marked))
		return dir;
	il_dir_put(dir);
	return NULL;
}
