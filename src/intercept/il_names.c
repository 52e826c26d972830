/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The kernel walks the path up to its last name. So the working directory, symbolic links, other mounts and permissions are all its
 * business. The engines are asked only if it has not cached the whole path (RESOLVE_CACHED). These are left to it even then:
 *
 *   - directories, which may stand for containers, and whose links the mount counts;
 *
 *   - symbolic links that are to be followed;
 *
 *   - files of which it knows more than the engines do (dfuse/dfuse_marks.c);
 *
 *   - names of a directory that the mount has a lease of, and so answers for from memory;
 *
 *   - a file that is asked for again at once, so that it gets into the cache.
 */
#include "intercept/il_names.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>
#include "intercept/il_client.h"
#include "intercept/il_dir.h"
#include "intercept/il_file.h"
#include "intercept/il_options.h"
#include "intercept/il_report.h"

#define SAMPLE_NR       16   /* of so many calls one is looked at, while none is for a mount */
#define CREDIT_NR       32   /* so many are looked at after one that was */
#define PAUSE_NR        64   /* so many are not, after one in a directory that is lent to the mount */
#define CONNECT_MISS_NR 2000 /* so many lookups through the mount take as long as connecting */
#define DIR_BYTES_MAX   1024 /* longer paths are left to the kernel: this may be the stack of a signal handler */
#define RECENT_NR       4096

struct lookup {
	const char          *name;
	bool                 follows;
	struct stat         *st; /* NULL: not wanted */
	struct statx         dir_stx;
	const struct il_dir *dir;
	bool                 is_there; /* and no attributes were wanted */
};

static thread_local unsigned call_nr __attribute__((tls_model("initial-exec")));
static thread_local unsigned credit_nr __attribute__((tls_model("initial-exec")));
static thread_local unsigned pause_nr __attribute__((tls_model("initial-exec")));
static atomic_uint       miss_nr, miss_life;
static _Atomic uint64_t  recent[RECENT_NR];

/* ---- what the kernel knows ---- */

/** Looking costs two system calls, which a program that works elsewhere should seldom pay. */
static bool
is_due(void)
{
	if (pause_nr > 0) {
		pause_nr--;
		return false;
	}
	if (credit_nr == 0)
		return il_options.eager_names || ++call_nr % SAMPLE_NR == 0;
	credit_nr--;
	return true;
}

static int
open_cached(int dir_fd, const char *path, int flags)
{
	struct open_how how = {.flags = (uint64_t)(O_PATH | O_CLOEXEC | flags), .resolve = RESOLVE_CACHED};

	return (int)syscall(SYS_openat2, dir_fd, path, &how, sizeof(how));
}

/** If so, the kernel has also found that @path can be read. */
static bool
kernel_would_ask(int dir_fd, const char *path, bool follows)
{
	int fd = open_cached(dir_fd, path, follows ? 0 : O_NOFOLLOW);

	if (fd < 0)
		return errno == EAGAIN;
	syscall(SYS_close, fd);
	return false;
}

static bool
is_plain_name(const char *name)
{
	return name[0] != '\0' && strlen(name) <= NAME_MAX && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
	       strcmp(name, DFUSE_BYPASS_SNAPSHOTS) != 0;
}

/** The directory of the last name, which may be searched. -1: there is none. */
static int
parent_open(int dir_fd, const char *path, const char **ret_name)
{
	const char *slash = strrchr(path, '/'), *name = slash == NULL ? path : slash + 1;
	char        dir[DIR_BYTES_MAX];
	size_t      bytes = (size_t)(name - path);

	if (!is_plain_name(name) || bytes + sizeof(".") > sizeof(dir))
		return -1;
	memcpy(dir, path, bytes);
	memcpy(dir + bytes, ".", sizeof("."));
	*ret_name = name;
	return (int)syscall(SYS_openat, dir_fd, dir, O_PATH | O_CLOEXEC | O_DIRECTORY);
}

static bool
is_in_a_mount(int fd, struct statx *ret_stx)
{
	return syscall(SYS_statx, fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO | STATX_MNT_ID_UNIQUE, ret_stx) == 0 &&
	       (ret_stx->stx_mask & STATX_MNT_ID_UNIQUE) && il_dir_is_candidate(fd, ret_stx);
}

/* ---- what the engines know ---- */

/** The same for one name during one second. */
static uint64_t
recent_hash(const struct lookup *l)
{
	struct timespec now;
	uint64_t        hash = l->dir_stx.stx_ino;

	clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
	hash = (hash * 0x9e3779b97f4a7c15ULL + (uint64_t)now.tv_sec) * 0x9e3779b97f4a7c15ULL;
	for (const char *at = l->name; *at != '\0'; at++)
		hash = (hash ^ (unsigned char)*at) * 0x100000001b3ULL;
	return hash;
}

/** Before the size is asked for: a file without a mark has all that was written to it until now. */
static bool
attrs_are_wanted(void *arg, mode_t mode, ino_t ino)
{
	struct lookup *l = arg;

	if (S_ISDIR(mode) || (S_ISLNK(mode) && l->follows))
		return false;
	l->is_there = l->st == NULL;
	return l->st != NULL && !dfuse_bypass_is_marked(l->dir->marks, ino ^ l->dir->ino_mask);
}

static void
attrs_as_the_kernel_tells(const struct lookup *l, struct stat *st)
{
	st->st_dev = makedev(l->dir_stx.stx_dev_major, l->dir_stx.stx_dev_minor);
	st->st_ino ^= l->dir->ino_mask;
	while (st->st_blksize & (st->st_blksize - 1)) /* it keeps the logarithm */
		st->st_blksize &= st->st_blksize - 1;
}

/** Inside. 0, ENOENT, or another errno: it is the kernel's. */
static int
engines_ask(struct lookup *l, int fd)
{
	bool           marked;
	struct il_dir *dir = il_dir_get(fd, &l->dir_stx, &marked);
	struct stat    st;
	int            rc;

	pause_nr = marked ? PAUSE_NR : 0;
	if (dir == NULL)
		return ECANCELED;
	l->dir = dir;
	rc = il_client_store()->stat(dir->object, l->name, attrs_are_wanted, l, &st);
	if (rc == 0) {
		attrs_as_the_kernel_tells(l, &st);
		*l->st = st;
	} else if (rc != ENOENT && rc != ECANCELED && rc != EALREADY) {
		il_report_fault("a lookup failed", strerror(rc));
	}
	il_dir_put(dir);
	return l->is_there ? 0 : rc;
}

/** Count a lookup that the mount would have to make. A child pays for a connection of its own, so it counts anew. */
static bool
is_worth_connecting(void)
{
	if (atomic_exchange(&miss_life, il_client_life()) != il_client_life())
		miss_nr = 0;
	return il_options.eager_names || miss_nr >= CONNECT_MISS_NR || ++miss_nr >= CONNECT_MISS_NR;
}

static int
lookup_in(struct lookup *l, int fd)
{
	struct il_visit visit;
	uint64_t        hash;
	int             rc;

	if (!is_in_a_mount(fd, &l->dir_stx))
		return ECANCELED;
	credit_nr = CREDIT_NR;
	if (!is_worth_connecting())
		return ECANCELED;
	hash = recent_hash(l);
	if (recent[(hash >> 20) % RECENT_NR] == hash || !il_enter(&visit))
		return ECANCELED;
	rc = engines_ask(l, fd);
	il_leave(&visit);
	if (rc != ENOENT) /* that the kernel does not remember, as a rule */
		recent[(hash >> 20) % RECENT_NR] = hash;
	return rc;
}

bool
il_names_stat(int dir_fd, const char *path, int flags, struct stat *ret_st, int *ret_rc)
{
	struct lookup l = {.follows = !(flags & AT_SYMLINK_NOFOLLOW), .st = ret_st};
	int           saved_errno = errno, rc = ECANCELED, fd = -1;

	if (il_is_inside() || (flags & ~(AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT)) || !is_due())
		return false;
	if (kernel_would_ask(dir_fd, path, l.follows))
		fd = parent_open(dir_fd, path, &l.name);
	if (fd >= 0) {
		rc = lookup_in(&l, fd);
		syscall(SYS_close, fd);
	}
	errno = rc == ENOENT ? ENOENT : saved_errno;
	if (rc != 0 && rc != ENOENT)
		return false;
	il_report_name();
	*ret_rc = rc == 0 ? 0 : -1;
	return true;
}
