/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which descriptors are files of a mount, and their objects. All of it is a cache: the kernel is asked at each use. */
#pragma once

#include <sys/stat.h>
#include "intercept/il_store.h"

#ifndef STATX_MNT_ID_UNIQUE
#define STATX_MNT_ID_UNIQUE 0x4000U /* Linux 6.8; older ones give a number that a later mount may get again */
#endif

#define IL_FD_NR 65536 /**< higher descriptors are left to the kernel */
/** Calls below this gain more from the kernel's pages, or from the buffer of a stream, than from going past them. */
#define IL_LARGE_BYTES (128u << 10)

struct il_file {
	struct il_object *object;
	bool              paged;      /**< the kernel caches what goes through this descriptor */
	bool              write_back; /**< of the mount */
	uint64_t          mount_id, ino;
	uint32_t          dev_minor;
	unsigned          life; /**< of the client */
	_Atomic unsigned  ref;

	_Atomic(const _Atomic uint16_t *) lock_mark; /**< in the mount's shared memory; NULL: unknown */
};

/**
 * Count a call that moves @bytes: could it be one to take over? Safe in a signal handler, and mostly without a system call.
 * @param ret_stx  if so: the file as the kernel has it in memory
 */
bool il_file_is_candidate(int fd, bool write, size_t bytes, struct statx *ret_stx);
/** Inside: the file of a candidate, with a reference. NULL: it is left to the kernel. */
struct il_file *il_file_get(int fd, size_t bytes, const struct statx *stx);
void il_file_put(struct il_file *file);
/** Inside, before a read from the engines. Returns an errno. EXDEV: the file is locked, so the mount must read it | EIO */
int il_file_may_read(struct il_file *file, int fd);
/** The descriptor counts as new. Safe in a signal handler. */
void il_file_forget(int fd);
