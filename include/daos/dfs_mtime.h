/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * For tools that copy a file system object by object. Not in public DAOS. A modification time follows from the epoch of the last
 * write, so a copy of an object has the time of the copying. These functions carry times over without a walk of the tree.
 * An entry is named by the object that holds it, and by its dkey. The functions return 0 or a positive errno.
 */
#ifndef __DAOS_DFS_MTIME_H__
#define __DAOS_DFS_MTIME_H__

#include <daos_fs.h>

#if defined(__cplusplus)
extern "C" {
#endif

/** Returns the inode number of the file or directory that has the object @oid. */
uint64_t dfs_oid_to_ino(daos_obj_id_t oid);

/** Finds the inode number of an entry, or of the file that a hard link leads to. ENOENT: the dkey is neither. */
int dfs_entry_get_ino(dfs_t *dfs, daos_obj_id_t holder, const char *dkey, uint64_t *ino);

/** Finds the inode number and the modification time of an entry. ENOENT: the dkey has no inode. */
int dfs_entry_get_mtime(dfs_t *dfs, daos_obj_id_t holder, const char *dkey, uint64_t *ino, struct timespec *mtime);

/**
 * Sets the modification time of an entry. No other time changes. The mount may be read-only, but its container handle must not be.
 * @param mtime  NULL: the time that was set last becomes valid again, although the file has been written since
 * ENOENT: the dkey is not the entry of a regular file or directory with the number @ino.
 */
int dfs_entry_set_mtime(dfs_t *dfs, daos_obj_id_t holder, const char *dkey, uint64_t ino, const struct timespec *mtime);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_DFS_MTIME_H__ */
