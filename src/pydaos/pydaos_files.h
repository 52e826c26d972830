/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The files of a POSIX container, for the Python package. Functions return 0 or a positive errno.
 * Any number of threads may use a mount or an open file. Paths are absolute within the container.
 */
#pragma once

#include <daos_fs_sys.h>
#include "base/util.h"
#include "dfs/dfs_ext.h"

/* ---- mounts: pydaos_mount.c ---- */

struct pydaos_mount {
	dfs_sys_t    *sys;
	dfs_t        *dfs;      /**< of @sys */
	daos_handle_t poh, coh; /**< invalid if @sys owns them, as after pydaos_fs_attach() */
};

enum pydaos_access {
	PYDAOS_READ,
	PYDAOS_WRITE,
	PYDAOS_WRITE_IF_ALLOWED,
	PYDAOS_CREATE, /**< as PYDAOS_WRITE, and a missing container is created */
};

/** @param access  enum pydaos_access */
int pydaos_fs_connect(const char *pool, const char *cont, int access, struct pydaos_mount **ret);
int pydaos_fs_disconnect(struct pydaos_mount *fs);
/** What pydaos_fs_attach() needs to mount the same in another process. Without @buf, *bytes is set to the size. */
int pydaos_fs_describe(struct pydaos_mount *fs, void *buf, uint64_t *bytes);
int pydaos_fs_attach(void *buf, uint64_t bytes, int writable, struct pydaos_mount **ret);
/** The labels of a pool's containers, each followed by a NUL. The caller frees *ret_buf. */
int pydaos_pool_list(const char *pool, char **ret_buf, uint64_t *ret_bytes);

/* ---- operations on paths: pydaos_paths.c ---- */

/** The attributes of a file, in a layout that is the same on all processors. */
struct pydaos_stat {
	uint64_t size, ino;
	int64_t  mtime, mtime_ns;
	uint32_t mode, uid, gid;
	uint32_t name_bytes; /**< in a listing: of the name that follows */
};

struct pydaos_stat pydaos_stat_of(const struct stat *st);
/** Opens the directory that contains @path, for writing. *ret_name points at the last component of @path. */
int pydaos_parent_open(struct pydaos_mount *fs, const char *path, dfs_obj_t **ret_dir, const char **ret_name) MUST_CHECK;

/** Into how many parts the listing of a directory can be divided. */
int pydaos_fs_parts(struct pydaos_mount *fs, const char *dir, uint32_t *ret_nr);
/** Lists one part. For each entry, *ret_buf has a struct pydaos_stat and the name. The caller frees it. */
int pydaos_fs_list(struct pydaos_mount *fs, const char *dir, uint32_t part, char **ret_buf, uint64_t *ret_bytes);
int pydaos_fs_stat(struct pydaos_mount *fs, const char *path, int follow, struct pydaos_stat *ret);
int pydaos_fs_mkdir(struct pydaos_mount *fs, const char *path, uint32_t umask_bits);
/** Replaces what has the name @new_path. */
int pydaos_fs_rename(struct pydaos_mount *fs, const char *path, const char *new_path);
int pydaos_fs_remove(struct pydaos_mount *fs, const char *path, int recursive);
/**
 * Removes the file or link with the inode number @ino. The transaction also checks that a file is still as it was @copied.
 * ESTALE: the name has something else, or the file has changed
 */
int pydaos_fs_remove_if(struct pydaos_mount *fs, const char *path, uint64_t ino, const struct pydaos_stat *copied);
/** Removes an empty directory. ENOTDIR: the name has something else, which stays. */
int pydaos_fs_rmdir(struct pydaos_mount *fs, const char *path);

/* ---- attributes: pydaos_attrs.c ---- */

/** Mode, owner, modification time and extended attributes. The POSIX ACLs are among the latter. */
struct pydaos_attrs {
	struct pydaos_stat st;
	struct dfs_xattr  *xattrs;
	uint32_t           xattr_nr;
};

/** @param st  of @obj  @param wanted  selects extended attributes; NULL: all. ESTALE: @obj has lost its name */
int pydaos_attrs_load(dfs_t *dfs, dfs_obj_t *obj, const struct stat *st, bool (*wanted)(const char *name),
		      struct pydaos_attrs *ret) MUST_CHECK;
/** Frees what pydaos_attrs_load() or pydaos_fs_get_attrs() has returned. */
void pydaos_attrs_fini(struct pydaos_attrs *attrs);
struct stat pydaos_attrs_stat(const struct pydaos_attrs *attrs);
int pydaos_fs_get_attrs(struct pydaos_mount *fs, const char *path, struct pydaos_attrs *ret);
/** Also removes ACLs that @attrs lacks, such as those that a new directory has inherited. */
int pydaos_fs_set_attrs(struct pydaos_mount *fs, const char *path, const struct pydaos_attrs *attrs);

/* ---- open files: pydaos_file.c ---- */

struct pydaos_file;

/** Opens a file for reading. EISDIR | EINVAL it is a device, a socket or a FIFO */
int pydaos_file_open(struct pydaos_mount *fs, const char *path, struct pydaos_file **ret_file, struct pydaos_stat *ret_st);
/** Opens a file for pydaos_file_append(), and creates it if it is missing. */
int pydaos_file_open_to_append(struct pydaos_mount *fs, const char *path, uint32_t umask_bits, struct pydaos_file **ret_file,
			       struct pydaos_stat *ret_st);
/** How a file is created. */
struct pydaos_new_file {
	const char *oclass;      /**< such as "OC_RP_2G1"; "OC_UNKNOWN": the default */
	uint64_t    chunk_bytes; /**< 0: the default */
	uint32_t    mode, umask_bits;
	uint32_t    is_exclusive; /**< it replaces no file */
	uint32_t    imposes_mode; /**< it has @mode even if it replaces a file */
};

/** Creates a file that has no name until pydaos_file_publish() gives it @path. EINVAL: there is no such class */
int pydaos_file_create(struct pydaos_mount *fs, const char *path, const struct pydaos_new_file *how, struct pydaos_file **ret_file,
		       struct pydaos_stat *ret_st);
/**
 * The file appears whole, and with all its attributes. EEXIST | EISDIR
 * @param attrs  NULL: the mode, owner and extended attributes of the file that it replaces, or else those of a new file
 */
int pydaos_file_publish(struct pydaos_file *file, const struct pydaos_attrs *attrs);
/** Also deletes a file that was created but not published. */
int pydaos_file_close(struct pydaos_file *file);
/** Reads exactly @bytes. ESTALE: another client has removed, replaced or truncated the file */
int pydaos_file_read(struct pydaos_file *file, uint64_t offset, void *buf, uint64_t bytes);
int pydaos_file_write(struct pydaos_file *file, uint64_t offset, const void *buf, uint64_t bytes);
/** Concurrent appends of several clients do not overwrite each other. */
int pydaos_file_append(struct pydaos_file *file, const void *buf, uint64_t bytes);
