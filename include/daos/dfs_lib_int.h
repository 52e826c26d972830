/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Repairing a file system whose container is open exclusively; for tools. Functions return 0 or a positive errno. */
#ifndef __DAOS_DFS_LIB_INT_H__
#define __DAOS_DFS_LIB_INT_H__

#include <daos_fs.h>
#include <stdio.h>

#if defined(__cplusplus)
extern "C" {
#endif

/**
 * Write the superblock anew, or for the first time.
 * @param attr  what it shall say; NULL: the defaults. It must be what files were made with: their data is found by it.
 */
int
dfs_recreate_sb(daos_handle_t coh, dfs_attr_t *attr);

/**
 * Call this before dfs_recreate_sb(). It compares a chunk size with the data of the files that have none of their own.
 * @param size  [in, out] 0: that of the present superblock, or else the default
 * ERANGE: files might be read wrongly with @size. Their longest chunk has @longest bytes.
 */
int dfs_check_chunk_size(daos_handle_t poh, daos_handle_t coh, daos_size_t *size, daos_size_t *longest);

/** Write the entry of the root directory anew if it is missing or damaged; owned by the caller. EEXIST: it is sound. */
int
dfs_relink_root(daos_handle_t coh);

/** Set the type of an entry to what its object is. */
int
dfs_obj_fix_type(dfs_t *dfs, dfs_obj_t *parent, const char *name);

/** Remove a file whose size no replica has. EALREADY: it is no such file | EHOSTDOWN: a replica is absent, and may be intact */
int dfs_remove_sizeless(dfs_t *dfs, dfs_obj_t *parent, const char *name);

/** Set the chunk size that a file's data was written with. dfs_obj_set_chunk_size() is for files without data. */
int
dfs_file_update_chunk_size(dfs_t *dfs, dfs_obj_t *obj, daos_size_t csize);

/**
 * Every mount of an S3 bucket with object lock is read-only. This call lets a tool that restores, repairs or sets quotas write
 * through a mount that it requested with O_RDWR. It does nothing for other containers. Call it before other threads use the mount.
 * EPERM: the user may not set the container's ACL, and so is not its administrator.
 */
int dfs_begin_maintenance(dfs_t *dfs);

/** Is the container an S3 bucket with object lock? Sends no request. */
bool dfs_has_object_lock(const dfs_t *dfs);
/** Gives the copy of such a bucket object lock too. All later mounts are read-only, and that cannot be undone. */
int dfs_enable_object_lock(dfs_t *dfs);
/** Requests a time that has surely come by this host's clock and by the pool, in nanoseconds since 1970. Retentions end by it. */
int dfs_confirmed_time(dfs_t *dfs, uint64_t *ns);
/** Call this before copying an encrypted S3 object in. Releases that would serve its ciphertext then refuse to mount. */
int dfs_allow_encrypted_objects(dfs_t *dfs);

/**
 * From now on, new files keep their first chunk in one redundancy group. No data is moved. Clients of releases without this layout
 * refuse to mount the file system afterwards, and the upgrade cannot be undone.
 * EALREADY: the file system has this layout, as a new one does by default. ENOTSUP: its creator has named a class or a hint for all
 * files.
 */
int dfs_upgrade_layout(dfs_t *dfs);

/**
 * Finds the object that holds the second and later chunks of a file. Sends no request.
 * @param oid  from dfs_obj2id(); this object holds the first chunk
 * ENOENT: the file consists of one object, or @oid is not that of a file.
 */
int dfs_oid2tail(daos_obj_id_t oid, daos_obj_id_t *tail);

/**
 * Has a loss hit the container that it had not accepted at @epoch? Then names and the ends of sparse files can be missing,
 * although all reads succeed. The result is as new as the client's pool map. Returns 0 or an errno.
 */
int dfs_loss_is_open(daos_handle_t coh, daos_epoch_t epoch, bool *is_open);

enum dfs_settling {
	DFS_SETTLE_ORIGINAL, /**< the container that had the loss */
	DFS_SETTLE_COPY,     /**< a new copy of it */
	DFS_SETTLE_NOTHING,  /**< only look, through a handle that cannot write */
};

/**
 * Repairs what old copies have done to the names of a file system, and prints each name that it removes to @out. It then frees
 * the files that were removed since the loss. A container without files needs nothing.
 * Returns 0 or an errno. EROFS: a repair is needed, but the handle or an object lock does not allow it
 */
int dfs_settle_names(daos_handle_t poh, daos_handle_t coh, enum dfs_settling how, FILE *out);

/**
 * Lets the listings of this mount end without EIO in directories that may have lost names. It is for copies that ask
 * dfs_loss_is_open() instead. Call it before other threads use the mount.
 */
void dfs_ignore_lost_names(dfs_t *dfs);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_DFS_LIB_INT_H__ */
