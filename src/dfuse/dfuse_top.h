/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The top directory that a mount shows of a container or a snapshot: its root, or the directory of `-o subdir`. */
#pragma once

#include "dfuse/dfuse.h"

/** True if the mount shows only a subdirectory. It then follows no link to a container, and tells no program its container. */
static inline bool
dfuse_is_confined(const struct dfuse *d)
{
	return d->args.subdir[0] != '\0';
}

/** @inode must belong to a container. */
bool dfuse_is_top(const struct dfuse *d, const struct dfuse_inode *inode);
/** ENOENT | ENOTDIR: a part of the path is a file or a symbolic link | EXDEV: it is a link to a container */
int dfuse_top_open(const struct dfuse *d, struct dfuse_cont *cont, dfs_obj_t **ret_obj, struct stat *ret_st) MUST_CHECK;
