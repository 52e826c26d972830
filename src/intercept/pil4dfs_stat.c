/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** libpil4dfs: stat(2), access(2) and their kin. */
#include "intercept/il_wrap.h"

#include <fcntl.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "intercept/il_names.h"

static_assert(sizeof(struct stat) == sizeof(struct stat64), "a function and its twin with 64 in the name fill the same struct");

/** The function @name, with the parameters that follow, returns `rc` if it is @taken, and else passes @args on. */
#define LOOKUP(name, args, taken, ...)                                                             \
	IL_WRAP(int, name, __VA_ARGS__)                                                            \
	{                                                                                          \
		int rc;                                                                            \
		return (taken) ? rc : IL_NEXT(name) args;                                          \
	}

static bool
stat_try(int dir_fd, const char *path, struct stat *st, int flags, int *ret_rc)
{
	return st != NULL && il_names_stat(dir_fd, path, flags, st, ret_rc);
}

static struct statx_timestamp
statx_time(struct timespec time)
{
	return (struct statx_timestamp){.tv_sec = time.tv_sec, .tv_nsec = (uint32_t)time.tv_nsec};
}

/** A mount has no time of birth; it is left out of the mask, as the kernel does. */
static bool
statx_try(int dir_fd, const char *path, int flags, unsigned mask, struct statx *stx, int *ret_rc)
{
	struct stat st;

	if (stx == NULL || (mask & ~(unsigned)(STATX_BASIC_STATS | STATX_BTIME)) ||
	    !il_names_stat(dir_fd, path, flags, &st, ret_rc))
		return false;
	if (*ret_rc != 0)
		return true;
	*stx = (struct statx){
		.stx_mask = STATX_BASIC_STATS,
		.stx_blksize = (uint32_t)st.st_blksize,
		.stx_nlink = (uint32_t)st.st_nlink,
		.stx_uid = st.st_uid,
		.stx_gid = st.st_gid,
		.stx_mode = (uint16_t)st.st_mode,
		.stx_ino = st.st_ino,
		.stx_size = (uint64_t)st.st_size,
		.stx_blocks = (uint64_t)st.st_blocks,
		.stx_atime = statx_time(st.st_atim),
		.stx_ctime = statx_time(st.st_ctim),
		.stx_mtime = statx_time(st.st_mtim),
		.stx_rdev_major = major(st.st_rdev),
		.stx_rdev_minor = minor(st.st_rdev),
		.stx_dev_major = major(st.st_dev),
		.stx_dev_minor = minor(st.st_dev),
	};
	return true;
}

/** Permissions are the kernel's to judge. It walks the path under the effective IDs, where access(2) wants the real ones. */
static bool
access_try(int dir_fd, const char *path, int mode, int flags, int *ret_rc)
{
	if (mode != F_OK || (flags & ~(AT_EACCESS | AT_SYMLINK_NOFOLLOW)))
		return false;
	return ((flags & AT_EACCESS) || (getuid() == geteuid() && getgid() == getegid())) &&
	       il_names_stat(dir_fd, path, flags & AT_SYMLINK_NOFOLLOW, NULL, ret_rc);
}

LOOKUP(stat, (path, st), stat_try(AT_FDCWD, path, st, 0, &rc), const char *path, struct stat *st)
LOOKUP(lstat, (path, st), stat_try(AT_FDCWD, path, st, AT_SYMLINK_NOFOLLOW, &rc), const char *path, struct stat *st)
LOOKUP(fstatat, (fd, path, st, flags), stat_try(fd, path, st, flags, &rc), int fd, const char *path, struct stat *st, int flags)
LOOKUP(statx, (fd, path, flags, mask, stx), statx_try(fd, path, flags, mask, stx, &rc),
       int fd, const char *path, int flags, unsigned mask, struct statx *stx)
LOOKUP(access, (path, mode), access_try(AT_FDCWD, path, mode, 0, &rc), const char *path, int mode)
LOOKUP(faccessat, (fd, path, mode, flags), access_try(fd, path, mode, flags, &rc), int fd, const char *path, int mode, int flags)

IL_ALIAS(stat64, stat);
IL_ALIAS(lstat64, lstat);
IL_ALIAS(fstatat64, fstatat);
