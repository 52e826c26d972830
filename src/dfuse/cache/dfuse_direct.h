/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Direct I/O: reads and writes that bypass the kernel's pages, while other descriptors and mappings use those pages. */
#pragma once

#include <sys/types.h>
#include "ult/ult.h"

struct dfuse;
struct dfuse_inode;
struct fuse_file_info;

/** A part of each inode. */
struct dfuse_direct {
	struct ult_rwlock    lock;   /**< a write-back holds it for reading until its pages are stored */
	struct direct_write *writes; /**< in flight, newest first; the list changes under the write lock */

	_Atomic uint64_t failed_fh; /**< the newest open file whose write the kernel may be about to undo; 0: none */
};

/** Writes at @off, or appends if the descriptor has O_APPEND. @param bytes  [in] how many to write [out] how many were written */
MAY_YIELD int dfuse_direct_write(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_file_info *fi, const void *buf,
				 size_t *bytes, off_t off) MUST_CHECK;
/** Stores dirty pages that the kernel writes back. This may modify @buf. */
MAY_YIELD int dfuse_direct_write_back(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_file_info *fi, void *buf,
				      size_t bytes, off_t off) MUST_CHECK;
/** Like dfuse_file_read(), but also sees the kernel's dirty pages. The kernel must hold no page locked for this request. */
MAY_YIELD int dfuse_direct_read(struct dfuse *d, struct dfuse_inode *inode, void *buf, size_t bytes, off_t off,
				size_t *ret_bytes) MUST_CHECK;
/** Call it before the reply to a write of thread @pid that fails or is short. @flags are those of its descriptor. */
MAY_YIELD void dfuse_direct_failed(struct dfuse_inode *inode, uint64_t fh, int flags, pid_t pid);
/** True, once, if a truncation through @fh may be the kernel's own after such a write. */
bool dfuse_direct_take_failure(struct dfuse_inode *inode, uint64_t fh);
