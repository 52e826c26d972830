/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Permissions for a change of a name, on the entry that the name has at the moment of the change. */
#pragma once

#include "dfs/names/dfs_permit.h"
#include "dfuse/dfuse.h"

/** The names that one request removes, replaces or moves. */
struct dfuse_permits {
	struct dfuse       *d;
	uint64_t            begin_ns;
	unsigned            nr, try_nr;
	struct dfuse_inode *dirs[2];
	const char         *names[2];
	struct dfs_permit   permits[2]; /**< for libdfs, in the order of dfuse_permits_add() */
};

/** Call this before the request first yields. */
void dfuse_permits_init(struct dfuse_permits *p, struct dfuse *d);
/** @param leaves_dir  the entry moves to another directory */
void dfuse_permits_add(struct dfuse_permits *p, const struct fuse_ctx *who, struct dfuse_inode *dir, const char *name,
		       bool leaves_dir);
/** After a try that returned @rc. True: the permits now cover the entries that the names have, so the caller should try again. */
MAY_YIELD bool dfuse_permits_extend(struct dfuse_permits *p, int rc);

/** For a CREATE that has found the file @obj. False: only the kernel can decide whether @who may open it with @flags. */
bool dfuse_permits_open(const struct fuse_ctx *who, const struct dfuse_inode *dir, const dfs_obj_t *obj, const struct stat *st,
			int flags);

/** Users can share a bit. That only makes dfuse check the capabilities of a program for which the kernel has done so. */
static inline uint64_t
dfuse_owner_bit(uid_t uid)
{
	return uid == 0 ? 0 : 1ull << uid % 64;
}

/**
 * Before fchmod(2) and the like, the kernel compares the caller with the owner that it has cached, however old that is.
 * Returns @caller if the kernel may have taken that user for the owner, and otherwise 0. The inode's lock is held.
 */
uid_t dfuse_presumed_owner(const struct dfuse_inode *inode, uid_t caller);
/** The reply to a lookup is going to tell the kernel @owner. */
MAY_YIELD void dfuse_owner_tell(struct dfuse_inode *inode, uid_t owner);
/** Before a change of an ACL: checks that presumption, unless @who need not be the owner. DFS_NOT_OWNER */
MAY_YIELD int dfuse_owner_confirm(struct dfuse_inode *inode, const struct fuse_ctx *who) MUST_CHECK;
/**
 * The presumption was wrong. Do the capabilities of @who allow the DFS_SET_ATTR_* of @flags anyway? DFS_NOT_OWNER
 * @param ret_owner  they do only while the file has this owner
 */
MAY_YIELD int dfuse_capable_confirm(struct dfuse_inode *inode, const struct fuse_ctx *who, int flags, uid_t *ret_owner) MUST_CHECK;
