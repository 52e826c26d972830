/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reads and writes that go past the kernel, and leave it as if they had not. */
#pragma once

#include <sys/uio.h>

#define IL_AT_POSITION ((off_t)-1)

/**
 * Try to do a read or a write of the program. False: nothing has changed, not errno either, and the call is the kernel's.
 * @param offset     in the file, or IL_AT_POSITION
 * @param ret_bytes  what the call returns; with -1 errno is set
 */
bool il_io(int fd, bool write, const struct iovec *iovs, int iov_nr, off_t offset, ssize_t *ret_bytes);
/** Count a call that moves @bytes: is @fd a file for il_io()? Connects if need be. */
bool il_io_is_for(int fd, bool write, size_t bytes);
