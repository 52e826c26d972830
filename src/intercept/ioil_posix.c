/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** libioil: read(2), write(2) and their kin. */
#include "intercept/il_wrap.h"

#include <stddef.h>
#include "intercept/il_io.h"

static bool
io_one(int fd, bool write, const void *buf, size_t bytes, off_t offset, ssize_t *ret_bytes)
{
	return il_io(fd, write, &(struct iovec){(void *)buf, bytes}, 1, offset, ret_bytes);
}

/** The function @name, with the parameters that follow, returns `done` if it is @taken, and else passes @args on. */
#define TRANSFER(name, args, taken, ...)                                                           \
	IL_WRAP(ssize_t, name, __VA_ARGS__)                                                        \
	{                                                                                          \
		ssize_t done;                                                                      \
		return (taken) ? done : IL_NEXT(name) args;                                        \
	}

TRANSFER(read, (fd, buf, bytes), io_one(fd, false, buf, bytes, IL_AT_POSITION, &done),
	 int fd, void *buf, size_t bytes)
TRANSFER(write, (fd, buf, bytes), io_one(fd, true, buf, bytes, IL_AT_POSITION, &done),
	 int fd, const void *buf, size_t bytes)
TRANSFER(pread, (fd, buf, bytes, at), at >= 0 && io_one(fd, false, buf, bytes, at, &done),
	 int fd, void *buf, size_t bytes, off_t at)
TRANSFER(pwrite, (fd, buf, bytes, at), at >= 0 && io_one(fd, true, buf, bytes, at, &done),
	 int fd, const void *buf, size_t bytes, off_t at)
TRANSFER(readv, (fd, iovs, nr), il_io(fd, false, iovs, nr, IL_AT_POSITION, &done),
	 int fd, const struct iovec *iovs, int nr)
TRANSFER(writev, (fd, iovs, nr), il_io(fd, true, iovs, nr, IL_AT_POSITION, &done),
	 int fd, const struct iovec *iovs, int nr)
TRANSFER(preadv, (fd, iovs, nr, at), at >= 0 && il_io(fd, false, iovs, nr, at, &done),
	 int fd, const struct iovec *iovs, int nr, off_t at)
TRANSFER(pwritev, (fd, iovs, nr, at), at >= 0 && il_io(fd, true, iovs, nr, at, &done),
	 int fd, const struct iovec *iovs, int nr, off_t at)
/* To these two, as to il_io(), -1 is the position. */
TRANSFER(preadv2, (fd, iovs, nr, at, flags), flags == 0 && il_io(fd, false, iovs, nr, at, &done),
	 int fd, const struct iovec *iovs, int nr, off_t at, int flags)
TRANSFER(pwritev2, (fd, iovs, nr, at, flags), flags == 0 && il_io(fd, true, iovs, nr, at, &done),
	 int fd, const struct iovec *iovs, int nr, off_t at, int flags)
/* What programs call that were compiled with _FORTIFY_SOURCE. */
TRANSFER(__read_chk, (fd, buf, bytes, room), bytes <= room && io_one(fd, false, buf, bytes, IL_AT_POSITION, &done),
	 int fd, void *buf, size_t bytes, size_t room)
TRANSFER(__pread_chk, (fd, buf, bytes, at, room), bytes <= room && at >= 0 && io_one(fd, false, buf, bytes, at, &done),
	 int fd, void *buf, size_t bytes, off_t at, size_t room)

IL_ALIAS(pread64, pread);
IL_ALIAS(pwrite64, pwrite);
IL_ALIAS(preadv64, preadv);
IL_ALIAS(pwritev64, pwritev);
IL_ALIAS(preadv64v2, preadv2);
IL_ALIAS(pwritev64v2, pwritev2);
IL_ALIAS(__pread64_chk, __pread_chk);
