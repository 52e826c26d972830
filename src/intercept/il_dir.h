/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which directories are those of a mount, and their objects. The kernel says at each use which directory a path means. */
#pragma once

#include <sys/stat.h>
#include "intercept/il_store.h"

struct il_dir {
	struct il_object                *object; /**< NULL: it is left to the kernel */
	const struct dfuse_bypass_marks *marks;
	uint64_t                         ino_mask; /**< makes the inode numbers of the store those of the mount */
	uint64_t                         mount_id, ino;
	unsigned                         life;       /**< of the client */
	bool                             was_marked; /**< when it was opened, so it has no object */
	_Atomic unsigned                 ref;
};

/** Is directory @fd, opened with O_PATH, in a mount? Safe in a signal handler, and mostly without a system call. */
bool il_dir_is_candidate(int fd, const struct statx *stx);
/**
 * Inside: the directory of a candidate, with a reference. NULL: it is left to the kernel.
 * @param ret_marked  that is since the mount has its lease
 */
struct il_dir *il_dir_get(int fd, const struct statx *stx, bool *ret_marked);
void il_dir_put(struct il_dir *dir);
