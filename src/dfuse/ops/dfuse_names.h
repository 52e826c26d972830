/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What requests about names share with those about files. */
#pragma once

#include "dfuse/dfuse.h"

/** Answer with an entry; takes the reference. */
MAY_YIELD void dfuse_reply_entry(fuse_req_t req, const struct readlease_reply *how, struct dfuse_inode *inode,
				 const struct stat *st);
/** Owner of something new in @dir; a set-group-ID directory hands on its group, and itself. */
void dfuse_new_owner(fuse_req_t req, const struct dfuse_inode *dir, mode_t *mode, struct stat *ret_st);

/** dfs_open_masked() in a directory. */
MAY_YIELD int dfuse_dir_open(struct dfuse *d, struct dfuse_inode *dir, const char *name, mode_t mode, mode_t umask_bits, int flags,
			     const char *value, dfs_obj_t **ret_obj, struct stat *st) MUST_CHECK;
/** setxattr() of an access control list. */
MAY_YIELD int dfuse_acl_set(fuse_req_t req, struct dfuse_inode *inode, const char *name, const void *acl, size_t bytes) MUST_CHECK;

/** The name in the kernel's request for O_TMPFILE. */
#define DFUSE_TMPFILE_NAME "/"
/** With a reference. */
MAY_YIELD int dfuse_tmpfile_make(fuse_req_t req, struct dfuse_inode *dir, mode_t mode, struct dfuse_inode **ret_inode) MUST_CHECK;
