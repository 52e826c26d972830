/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the owner of a write-back cache does about changes that cannot be stored as the programs made them. */
#pragma once

#include <daos.h>
#include <daos_fs.h>
#include "base/util.h"

/** A new file whose data is only in memory, and which the engines have refused. */
struct dfs_unsaved_file {
	const char *dir_name, *name;
	ino_t       ino;
	uid_t       uid;
	const void *data;
	size_t      bytes;
};

/** Must not call libdfs. The calls for one mount do not overlap. */
typedef void (*dfs_unsaved_cb_t)(void *arg, const struct dfs_unsaved_file *file);
/** Registers a callback that can keep such files elsewhere. Call this before the first lease. */
void dfs_leases_watch_unsaved(dfs_t *dfs, dfs_unsaved_cb_t cb, void *arg);

/** The process is about to exit. Passes all files whose data is still cached to that callback. Later calls of libdfs hang. */
MAY_YIELD void dfs_leases_abandon(dfs_t *dfs);
/** Returns a number that falls whenever the engines store a cached change, also within a batch. */
MAY_YIELD int64_t dfs_leases_backlog(dfs_t *dfs);
/**
 * Passes the cached files in the @nr @records of a journal (wb_journal.h) to @cb. It is for a process that cannot store them.
 * Returns false if the records have only leases, and neither a change nor a loss.
 */
bool dfs_journal_keep_files(void *const *records, size_t nr, dfs_unsaved_cb_t cb, void *arg);
/** Returns a number that grows whenever changes are dropped or stored under another name. */
MAY_YIELD uint64_t dfs_leases_loss_nr(dfs_t *dfs);

/** The program that has just created @file did not ask for O_EXCL, so it cannot use the name as a lock. */
MAY_YIELD void dfs_leases_disclaim(dfs_obj_t *file);
/**
 * May user @uid change @obj, or a name in it? After a lease has expired, this waits until the engines have judged its new names.
 * EIO: the user has created a name exclusively, and another client has got that name
 */
MAY_YIELD int dfs_leases_admit(dfs_obj_t *obj, uid_t uid) MUST_CHECK;
/** Ends all those errors, as a sync of the root does. It is for a mount that shows only @top. EIO: there were some */
MAY_YIELD int dfs_leases_forget_claims(dfs_obj_t *top) MUST_CHECK;
