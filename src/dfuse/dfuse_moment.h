/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Moments of the history on a mount: .snapshots/@TIME. A moment is a read-only container, like a snapshot. But a history has a
 * moment for every second, so a mount cannot keep all that were visited. A moment is freed with its last inode, and the mount asks
 * the kernel to forget all names of moments except the most recently used ones.
 */
#pragma once

#include "dfuse/dfuse.h"

/** Finds the root of the moment @name in the directory of snapshots @dir. ENOENT, with the reason in the log */
MAY_YIELD int dfuse_moment_lookup(struct dfuse *d, struct dfuse_inode *dir, const char *name,
				  struct dfuse_inode **ret_inode) MUST_CHECK;
/** Shortens the time for which the kernel may cache @name, if that name will mean another moment later. */
void dfuse_moment_limit_entry(const char *name, const struct dfuse_cont *cont, struct fuse_entry_param *entry);
/** Each inode has a reference to its moment. Both functions do nothing for other containers, and for NULL. */
void dfuse_moment_get(struct dfuse_cont *cont);
void dfuse_moment_put(struct dfuse_cont *cont);
/** A program opens or reads a file of @cont. If that is a moment, it stays pinned for the next minute. */
MAY_YIELD void dfuse_moment_use(const struct dfuse_cont *cont);
/** Follows the freeing of all inodes. */
void dfuse_moments_fini(struct dfuse *d);

/** Translates the error of a read. libdfs reports a past state that is no longer kept as EPERM. */
static inline int
dfuse_moment_errno(const struct dfuse_inode *inode, int rc)
{
	return rc == EPERM && inode->cont != NULL && inode->cont->snap != 0 ? ESTALE : rc;
}
