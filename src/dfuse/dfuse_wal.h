/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Keeps a SQLite database in WAL mode on one mount at a time, and lets the locks of a database guard all of its files. */
#pragma once

#include "dfuse/dfuse.h"

#include "dfs/session/dfs_session.h"

MAY_YIELD bool dfuse_wal_is_index(struct dfuse_inode *inode);
/** Does @unlock end only locks under which SQLite stores nothing that another mount reads? */
MAY_YIELD bool dfuse_wal_is_query_lock(struct dfuse_inode *inode, const struct cont_lock *unlock);
/** After a regular file was pinned. */
MAY_YIELD void dfuse_wal_open(struct dfuse *d, struct dfuse_inode *inode);
/** Before a name is removed. EIO: it belongs to a database whose locks this mount has lost */
int dfuse_wal_check_removal(struct dfuse_inode *dir, const char *name) MUST_CHECK;
/** Before a lock is taken. ENOLCK: another mount uses the database */
MAY_YIELD int dfuse_wal_admit(struct dfuse_inode *inode, const struct cont_lock *want, const struct dfs_lock_wait *wait) MUST_CHECK;
/** Before a close releases locks. SQLite closes its other files later, so this stores their buffers for the next mount. */
MAY_YIELD void dfuse_wal_leave(struct dfuse *d, struct dfuse_inode *inode);
