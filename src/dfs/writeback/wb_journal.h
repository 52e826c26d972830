/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A copy of the write-back cache's dirty state, in memory that outlives the process. Another process can then store that state. */
#pragma once

#include <daos_fs.h>
#include "base/util.h"

/** The owner of that memory. These functions neither fail nor wait. */
struct dfs_journal {
	/** Returns a zeroed record, which the next process gets only once it is published. */
	void *(*make)(struct dfs_journal *journal, size_t bytes);
	void (*publish)(struct dfs_journal *journal, void *record);
	void (*free)(struct dfs_journal *journal, void *record);
	/** Returns the size with which @record was made. An earlier program may have made a shorter one. */
	size_t (*bytes)(struct dfs_journal *journal, void *record);
	bool has_changes; /**< false: only leases and unreported losses are copied, so the process must flush before it exits */
	/** A batch has stored the data of a file. Its records stay until the names are sent. May be NULL. */
	void (*on_progress)(struct dfs_journal *journal);
};

/**
 * Call this after dfs_leases_start(), before the first change. It takes the @nr records that an earlier process has left, oldest
 * first, stores their changes, and returns their leases. The container handle must have that process's dc_lease_holder().
 * After an error the process must exit, and the next one can try again.
 */
MAY_YIELD int dfs_journal_start(dfs_t *dfs, struct dfs_journal *journal, void *const *records, size_t nr) MUST_CHECK;
/** Call this after the replay, with each file that the earlier process had open. Its calls then report a loss as they did there. */
MAY_YIELD int dfs_journal_adopt(dfs_obj_t *obj) MUST_CHECK;
/** Forgets the conflicts of all other files. A program that opens one later knows its new name. */
MAY_YIELD void dfs_journal_adopt_end(dfs_t *dfs);
/** Stores the data of open files that have lost their name, which no batch does. */
MAY_YIELD int dfs_leases_flush_unnamed(dfs_t *dfs) MUST_CHECK;
/** Call this with each record before the session continues. A check then spares the objects whose names are still unsent. */
int dfs_journal_pin(dfs_t *dfs, const void *record) MUST_CHECK;
