/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Write-behind: dfuse answers a small or sequential write from a buffer, and stores the buffer a moment later. A mount with read
 * leases needs this, because it cannot use the kernel's write-back cache. dfuse_behind.c lists the invariants.
 */
#pragma once

#include <sys/types.h>
#include "base/util.h"

struct dfuse;
struct dfuse_inode;
struct fuse_buf;
struct fuse_file_info;

/** Writes at @off. The bytes are stored on return only if the file, the open flags or the lack of memory rule a buffer out. */
MAY_YIELD int dfuse_behind_write(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_file_info *fi, const void *buf,
				 size_t bytes, off_t off) MUST_CHECK;
/** Returns when each write that was buffered before the call has been stored or has failed. */
MAY_YIELD void dfuse_behind_flush(struct dfuse_inode *inode);
/** The same for all files of the mount. EIO: a soft mount gives up | ENOMEM */
MAY_YIELD int dfuse_behind_flush_all(struct dfuse *d) MUST_CHECK;
/** For fsync of open file @fh: the error of a buffered write that no fsync of it has got yet, or 0. */
MAY_YIELD int dfuse_behind_sync_error(struct dfuse_inode *inode, uint64_t fh) MUST_CHECK;
/** The same for close. */
MAY_YIELD int dfuse_behind_close_error(struct dfuse_inode *inode, uint64_t fh) MUST_CHECK;
/** Would dfuse_behind_sync_error() return an error? This does not use it up. */
MAY_YIELD bool dfuse_behind_has_sync_error(struct dfuse_inode *inode, uint64_t fh);
/** A program is going to read the file without the mount, so its writes are not buffered any more. ENOMEM */
MAY_YIELD int dfuse_behind_bypass(struct dfuse *d, struct dfuse_inode *inode) MUST_CHECK;
bool          dfuse_behind_is_bypassed(const struct dfuse_inode *inode);

/** Stores a write that an earlier daemon has buffered. Returns only errors that may pass: programs get the others. */
MAY_YIELD int dfuse_behind_replay(struct dfuse *d, struct dfuse_inode *inode, const void *buf, size_t bytes, off_t off) MUST_CHECK;
/** A buffered write has failed when @fh_nr files had been opened. ENOMEM */
MAY_YIELD int dfuse_behind_fail(struct dfuse *d, struct dfuse_inode *inode, int error, uint64_t fh_nr) MUST_CHECK;

/** Can an answer of the engines lack a buffered write, if it was requested after @ticket was taken (readlease.h)? */
bool dfuse_behind_overtakes(const struct dfuse_inode *inode, uint64_t ticket);
/** Does the file have buffered writes now? */
bool dfuse_behind_has_data(const struct dfuse_inode *inode);
/** The inode is being freed. */
void dfuse_behind_free(struct dfuse_inode *inode);

/** The files whose buffers a request of the kernel has waited for. */
struct dfuse_behind_request {
	struct dfuse_inode *inodes[2]; /**< references, or NULL */
};
/** Flushes the files of a request that reads, changes or shows their stored data. EIO: a soft mount gives the request up */
MAY_YIELD int dfuse_behind_request_begin(struct dfuse *d, const struct fuse_buf *buf,
					 struct dfuse_behind_request *ret_request) MUST_CHECK;
/** After the reply. */
void dfuse_behind_request_end(struct dfuse *d, struct dfuse_behind_request *request);
