/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Directories that spread over the pool when many clients fill them at once (docs/internals/split-directories.md).
 * The object layer sends each name to the head or the tail. The functions here cover what concerns the whole directory.
 */
#pragma once

#include <daos_fs.h>

#include "object/client/obj_client_split.h"

/** The directories of a pool with fewer targets never split. */
#define DFS_SPLIT_TARGET_NR_MIN 8u

/** Opens an object that holds entries. Code that uses a name must open its directory in this way. Returns a DER. */
int dfs_holder_open(daos_handle_t coh, daos_obj_id_t oid, unsigned int mode, daos_handle_t *ret_oh) MUST_CHECK;

/** Turns the ID of a new directory with the default class into that of a head, if the file system and the pool allow. */
int dfs_dir_make_head(dfs_t *dfs, daos_obj_id_t *oid) MUST_CHECK;

/**
 * Splits a directory. It succeeds if another client has done so. The mount must not use write leases.
 * ENOTSUP: it is not a head, or its tail cannot be used | E2BIG: it has too many names | ENOENT: it is empty, or was removed |
 * EBUSY: other clients kept changing it
 */
int dfs_dir_split(dfs_t *dfs, daos_obj_id_t head) MUST_CHECK;
/** Does the head have a split map? This asks the engines, whatever the client knows. */
int dfs_split_map_exists(dfs_t *dfs, daos_handle_t th, daos_obj_id_t head, bool *ret_exists) MUST_CHECK;
/** Makes the names in the tail visible again after the head was lost. A name that the head has as well is removed from the tail. */
int dfs_split_repair(dfs_t *dfs, daos_obj_id_t head) MUST_CHECK;

/** Finds the newest change of the directory that @oh is a handle of. Returns a DER. */
int dfs_dir_newest(dfs_t *dfs, daos_handle_t oh, daos_epoch_t *ret_epoch) MUST_CHECK;
/** The caller has queried the newest change through @oh. This raises *@epoch to that of the tail, if any. Returns a DER. */
int dfs_tail_newest(dfs_t *dfs, daos_handle_t oh, daos_epoch_t *epoch) MUST_CHECK;
/** Punches all of directory @oid in transaction @th. Returns a DER. */
int dfs_dir_punch(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid) MUST_CHECK;

/** Finds the number of parts that can be listed separately. For a head that is not known to be split, this takes a request. */
int dfs_dir_part_nr(dfs_obj_t *dir, uint32_t *ret_nr) MUST_CHECK;
/** Makes an anchor that lists only @part. */
void dfs_dir_part_anchor(const dfs_obj_t *dir, uint32_t part, daos_anchor_t *ret_anchor);
