/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A hold says that a client has a file open. If another client removes the last name of a held file, the file's entry moves to its
 * table instead of being destroyed, and the client that drops the last hold frees the data. NFS clients do something similar with
 * a "silly rename", but only for their own unlinks. A hold is valid while its holder lives (dfs_lock.h).
 */
#pragma once

#include "dfs/dfs_lock.h"

/** A mount uses one holder at a time. Its own unlinks ignore that one's holds. ENOENT | ENOLCK: the file has too many holds */
int dfs_hold_take(dfs_obj_t *file, uint64_t holder_id) MUST_CHECK;
/** Succeeds also if there is no such hold, or no such file. */
int dfs_hold_drop(dfs_obj_t *file, uint64_t holder_id) MUST_CHECK;
/**
 * A client that removes the last name of a file which it has open needs its own hold if others hold the file. Otherwise they free
 * the data when they close it. So such an unlink or rename asks @lacks_hold, which must not block. If that returns true, the call
 * changes nothing and fails with ETXTBSY. Call this before other threads use @dfs.
 */
void dfs_hold_guard(dfs_t *dfs, bool (*lacks_hold)(void *arg, daos_obj_id_t oid), void *arg);
