/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The flags that the functions of <daos_fs.h> take, with the values of <fcntl.h>. That header also declares open() and creat(),
 * and a program for public DAOS may have its own functions of these names. <fcntl.h> can be included before or after this file.
 */
#ifndef __DAOS_FS_FLAGS_H__
#define __DAOS_FS_FLAGS_H__

#if !defined(__x86_64__) && !defined(__aarch64__)
#include <fcntl.h> /* the values differ between architectures */
#endif

#ifndef O_RDONLY
#define O_ACCMODE   0003
#define O_RDONLY    00
#define O_WRONLY    01
#define O_RDWR      02
#define O_CREAT     0100
#define O_EXCL      0200
#define O_NOCTTY    0400
#define O_TRUNC     01000
#define O_APPEND    02000
#define O_NONBLOCK  04000
#define O_NDELAY    O_NONBLOCK
#define O_DSYNC     010000
#define O_ASYNC     020000
#define O_NOATIME   01000000
#define O_CLOEXEC   02000000
#define O_SYNC      04010000
#define O_FSYNC     O_SYNC
#define O_RSYNC     O_SYNC
#define O_PATH      010000000
#define O_TMPFILE   (020000000 | O_DIRECTORY)
#define O_LARGEFILE 0
#if defined(__aarch64__)
#define O_DIRECTORY 040000
#define O_NOFOLLOW  0100000
#define O_DIRECT    0200000
#else
#define O_DIRECT    040000
#define O_DIRECTORY 0200000
#define O_NOFOLLOW  0400000
#endif
#endif

/* The mask of dfs_access(). */
#ifndef R_OK
#define R_OK 4
#define W_OK 2
#define X_OK 1
#define F_OK 0
#endif

#endif /* __DAOS_FS_FLAGS_H__ */
