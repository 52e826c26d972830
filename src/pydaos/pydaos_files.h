/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files of a container, for the Python package: functions return 0 or a positive errno.
 * Any number of threads may use a mount. */
#pragma once

#include <daos_fs_sys.h>

int pydaos_fs_connect(const char *pool, const char *cont, int writable, dfs_sys_t **ret);
int pydaos_fs_disconnect(dfs_sys_t *fs);
/** What pydaos_fs_attach() needs to mount the same in another process. ENOBUFS: *bytes says what it takes */
int pydaos_fs_describe(dfs_sys_t *fs, void *buf, uint64_t *bytes);
int pydaos_fs_attach(void *buf, uint64_t bytes, int writable, dfs_sys_t **ret);

/** Into how many parts the listing of a directory can be divided. */
int pydaos_fs_parts(dfs_sys_t *fs, const char *dir, uint32_t *ret_nr);
/**
 * List files and directories of a part. For each there are in *ret_buf, which is free()'s: eight bytes with the size of a file or,
 * for a directory, all ones; two bytes with the length of the name; the name.
 */
int pydaos_fs_list(dfs_sys_t *fs, const char *dir, uint32_t part, char **ret_buf, uint64_t *ret_bytes);
int pydaos_fs_size(dfs_sys_t *fs, const char *path, uint64_t *ret_bytes);
/** Read a part of each file. @param sizes  [nr] [in] of each buffer [out] bytes read, fewer at the end of a file */
int pydaos_fs_read(dfs_sys_t *fs, uint64_t nr, const char *const *paths, const uint64_t *offsets, void *const *bufs,
		   uint64_t *sizes);
/** @param flags  of open(); with O_CREAT what follows is for a new file  @param class "UNKNOWN": the container's default */
int pydaos_fs_write(dfs_sys_t *fs, const char *path, uint32_t mode, int flags, const char *class, uint64_t chunk_bytes,
		    uint64_t offset, const void *buf, uint64_t bytes);
/** In the same directory; what had the new name is replaced. */
int pydaos_fs_rename(dfs_sys_t *fs, const char *path, const char *new_name);
int pydaos_fs_remove(dfs_sys_t *fs, const char *path);
