/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Removing and renaming for a user. The kernel checks permissions on the entry that it has looked up, and another client may
 * replace that entry before the change. A permit says which entries the user may take from a name. The transaction that changes
 * the name checks it. ESTALE: the name has an entry that the permit does not cover, and nothing was changed.
 */
#pragma once

#include "dfs/dfs_ext.h"

/** All zeros permit every entry. */
struct dfs_permit {
	uid_t uid;
	bool  needs_owner; /**< the entry must belong to @uid, as in a sticky directory */
	bool  needs_write; /**< a directory must belong to @uid and be writable, because it gets another parent */
	ino_t approved;    /**< this file is permitted in any case; 0: none */
};

/** @param mode  0: the name is a hard link, whose entry has no mode and no owner */
static inline bool
dfs_permit_covers(const struct dfs_permit *permit, ino_t ino, mode_t mode, uid_t owner)
{
	bool is_own = mode != 0 && owner == permit->uid;

	if (permit->approved == ino)
		return true;
	return (!permit->needs_owner || is_own) && (!permit->needs_write || !S_ISDIR(mode) || (is_own && (mode & S_IWUSR)));
}

#define DFS_NOT_OWNER EOWNERDEAD /**< In libdfs, EPERM says that the container handle lacks a right. */

/** With DFS_SET_ATTR_MODE, for the next function: the stored mode only loses the set-ID bits that the given one lacks. */
#define DFS_SET_ATTR_CLEARS_IDS (1 << 30)
/** With a size and a modification time, for the next function: the time is that at which the truncation has ended. */
#define DFS_SET_ATTR_MTIME_NOW (1 << 29)
#define DFS_SET_ATTR_INTERNAL  (DFS_SET_ATTR_CLEARS_IDS | DFS_SET_ATTR_MTIME_NOW)

/** Like dfs_osetattr(). DFS_NOT_OWNER: @owner is neither 0 nor the stored owner at the moment of the change */
int dfs_osetattr_as_owner(dfs_t *dfs, dfs_obj_t *obj, struct stat *stbuf, int flags, uid_t owner) MUST_CHECK;
/** Like dfs_unlink(). */
int dfs_unlink_permitted(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t type, const struct dfs_permit *permit,
			 struct dfs_gone *ret_gone) MUST_CHECK;
/** Like dfs_rename(). @param permits  for the old name, and for what the new name has */
int dfs_rename_permitted(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent, const char *new_name,
			 unsigned int flags, const struct dfs_permit permits[2], daos_obj_id_t *ret_oid,
			 struct dfs_gone *ret_gone) MUST_CHECK;
/** Like dfs_exchange(). @param ret_oids  what had each name before */
int dfs_exchange_permitted(dfs_t *dfs, dfs_obj_t *parent1, const char *name1, dfs_obj_t *parent2, const char *name2,
			   const struct dfs_permit permits[2], daos_obj_id_t ret_oids[2]) MUST_CHECK;
