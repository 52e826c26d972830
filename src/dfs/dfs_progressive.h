/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files of the progressive layout (docs/internals/small-files.md): which files get it, and where their heads are placed. */
#pragma once

#include <daos_fs.h>
#include "base/util.h"

/** The bits of enum dfs_feature that a new file system gets. $DFS_PLAIN_LAYOUT=1 selects none, for clients of earlier releases. */
unsigned dfs_default_features(void);
/** Has the creator of a file system named a class or a hint for its files? Call it before dfs_attr_choose(). */
bool dfs_attr_names_file_class(const dfs_attr_t *attr);

/** Opens the array of a file of either layout. Sends no request. Returns a DER. */
int dfs_array_open(dfs_t *dfs, daos_obj_id_t oid, unsigned int mode, daos_size_t chunk_size, daos_handle_t *ret_oh) MUST_CHECK;

/**
 * Chooses the ID of a new regular file, and with it the layout.
 * @param name  NULL: the file has no name yet
 * @param cid   the class that the caller has named, or OC_UNKNOWN
 */
int dfs_file_oid_new(dfs_t *dfs, const dfs_obj_t *dir, const char *name, daos_oclass_id_t cid, daos_obj_id_t *ret_oid) MUST_CHECK;
/** Notes that this mount creates directory @oid, so that the heads of its first files are placed next to it. */
void dfs_dir_note_new(dfs_t *dfs, daos_obj_id_t oid);
/** Notes a write to @file, so that the heads of later files in its directory move on to other targets before one fills up. */
void dfs_file_note_write(dfs_obj_t *file, daos_off_t off, daos_size_t bytes);
/** Notes that a write to @file has failed with ENOSPC, so that one full target does not fail all new files of a directory. */
void dfs_file_note_no_space(dfs_obj_t *file);
/** Punches the head of a file, and its tail if the file is spread. A rollback since @decided_at prevents that. */
int dfs_head_destroy(dfs_t *dfs, daos_obj_id_t head, daos_epoch_t decided_at) MUST_CHECK;
/** The same with one request less if the file is not spread, and with one more if it is. */
int dfs_small_head_destroy(dfs_t *dfs, daos_obj_id_t head, daos_epoch_t decided_at) MUST_CHECK;
