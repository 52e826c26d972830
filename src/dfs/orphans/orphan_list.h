/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The stored list of orphans: regular files without a name. README.md explains the design. Errors are errno. */
#pragma once

#include "dfs/dfs_internal.h"

/** The list has DFS_ORPHAN_PART_NR parts, which are objects. Files that one mount has created in a row share a part. */
static inline uint32_t
dfs_orphan_part(uint64_t ino)
{
	return (uint32_t)(((ino >> 32) + ((uint32_t)ino >> 12)) % DFS_ORPHAN_PART_NR);
}

daos_obj_id_t dfs_orphan_part_oid(const dfs_t *dfs, uint32_t part);
/** Sends no request. */
int dfs_orphan_row_open(dfs_t *dfs, enum dfs_orphan_kind kind, uint64_t ino, struct dfs_row *ret_row) MUST_CHECK;

/**
 * Transaction @th takes the last name of @entry, and depends on its stored state. This puts a regular file on the list.
 * @param key       the dkey of @oh that has the extended attributes; NULL: there are none
 * @param ret_gone  for dfs_gone_destroy(), after the commit
 */
int dfs_orphan_add(dfs_t *dfs, daos_handle_t th, daos_handle_t oh, const char *key, const struct dfs_entry *entry,
		   struct dfs_gone *ret_gone) MUST_CHECK;
/** The epoch of the commit of @th, or before that of its reads, or 0. A rollback between the two restarts the transaction. */
daos_epoch_t dfs_decided_at(daos_handle_t th);
/** Is @entry all that is stored about a regular file, apart from its data? Then it can also be listed after its removal. */
bool dfs_orphan_is_plain(const dfs_t *dfs, const struct dfs_entry *entry);
/** Lists such a file, whose name is already gone, unless there was a rollback since @decided_at. */
int dfs_orphan_add_late(dfs_t *dfs, const struct dfs_entry *entry, daos_epoch_t decided_at) MUST_CHECK;
/** A transaction that added an orphan has found no space. For a while, removals store nothing, so that they can make room. */
void dfs_orphans_note_full(dfs_t *dfs);

/** Puts a new file on the list, before its first byte is written. This starts a session if there is none. */
int dfs_unnamed_add(dfs_obj_t *file, const struct dfs_entry *entry) MUST_CHECK;
/** Transaction @th gives such a file its name, and takes it off the list. ENOENT, only with @is_retry: a reaper has taken it */
int dfs_unnamed_take(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, bool is_retry) MUST_CHECK;

/** A number that no file has. It counts as open while the mount that created file @ino may still give names to its objects. */
static inline uint64_t
dfs_creator_of(uint64_t ino)
{
	return ino | UINT32_MAX;
}

/** This mount is going to store object @oid before its name. */
int dfs_creator_pin(dfs_t *dfs, daos_obj_id_t oid) MUST_CHECK;

/** Not 0 ends the listing. */
typedef int (*dfs_orphan_cb_t)(void *arg, const struct dfs_gone *orphan);
/** Calls @cb with each orphan of a part. @param timeout_us  for each page of keys, or DAOS_EQ_WAIT. ETIMEDOUT */
int dfs_orphans_each(dfs_t *dfs, uint32_t part, int64_t timeout_us, dfs_orphan_cb_t cb, void *arg) MUST_CHECK;
/**
 * Removes the entries of orphans of one part, but leaves their rows. From then on nobody can use or name them.
 * It sets their decided_at. ENOENT: one of them is not on the list, and nothing has changed
 */
int dfs_orphans_claim(dfs_t *dfs, struct dfs_gone *orphans, uint32_t nr) MUST_CHECK;
/** Removes the rows of freed orphans of one part. */
int dfs_orphans_remove(dfs_t *dfs, const struct dfs_gone *orphans, uint32_t nr) MUST_CHECK;
