/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * SQLite in WAL mode uses the file DATABASE-shm as shared memory. Its connections store to one page of it at the same time, so on
 * two hosts they would lose commits. Each connection holds a lock on one byte of that file, and dfuse gives that lock to one mount
 * at a time. SQLite tries again for 10 s, and then fails with "locking protocol".
 */
#include "dfuse/dfuse_wal.h"

#define INDEX_SUFFIX "-shm"
#define IN_USE_BYTE  128

struct database {
	daos_obj_id_t dir;
	char          name[DFS_MAX_NAME + 1];
};

/** False: @inode is not the shared memory of a database. */
static MAY_YIELD bool
database_of(struct dfuse_inode *inode, struct database *ret_db)
{
	char *suffix;

	ult_rwlock_rdlock(&inode->lock);
	snprintf(ret_db->name, sizeof(ret_db->name), "%s", dfs_obj_where(inode->obj, &ret_db->dir));
	ult_rwlock_unlock(&inode->lock);
	suffix = strrchr(ret_db->name, '-');
	if (suffix == NULL || strcmp(suffix, INDEX_SUFFIX) != 0)
		return false;
	*suffix = '\0';
	return true;
}

/** The first connection takes the lock for writing before it shares it. So a mount that has no lock yet is joining another one. */
MAY_YIELD int
dfuse_wal_admit(struct dfuse_inode *inode, const struct cont_lock *want, const struct dfs_lock_wait *wait)
{
	struct dfs_lock_wait no_wait = {.on_pause = wait->on_pause, .arg = wait->arg};
	struct cont_lock     alone = *want, other;
	struct database      db;
	int                  rc;

	if (want->type != CONT_LOCK_READ || want->first != IN_USE_BYTE || want->last != IN_USE_BYTE || !database_of(inode, &db) ||
	    dfuse_is_locked(inode))
		return 0;
	alone.type = CONT_LOCK_WRITE;
	rc = dfs_lock_test(inode->cont->dfs, dfs_oid2ino(inode->ie.oid), &alone, &no_wait, &other);
	if (rc == EAGAIN && !atomic_exchange(&inode->has_refused_wal, true))
		D_WARN("another mount uses the SQLite database %s in WAL mode; close it there, or set journal_mode=DELETE\n",
		       db.name);
	return rc == EAGAIN ? ENOLCK : rc;
}

static MAY_YIELD void
sibling_flush(struct dfuse *d, struct dfuse_inode *dir, const struct database *db, const char *suffix)
{
	char                name[DFS_MAX_NAME + 1];
	struct dfuse_inode *file;

	snprintf(name, sizeof(name), "%s%s", db->name, suffix);
	if (dfuse_lookup(d, dir, name, &file, &(struct stat){0}) != 0)
		return;
	dfuse_behind_flush(file);
	dfuse_inode_put(d, file, 1);
}

MAY_YIELD void
dfuse_wal_leave(struct dfuse *d, struct dfuse_inode *inode)
{
	struct database      db;
	struct dfuse_ientry *e =
		d->behind_bytes > 0 && database_of(inode, &db) ? dfuse_itable_find(d->itable, inode->cont, db.dir) : NULL;
	struct dfuse_inode *dir;

	if (e == NULL)
		return;
	dir = CONTAINER_OF(e, struct dfuse_inode, ie);
	sibling_flush(d, dir, &db, "-wal");
	sibling_flush(d, dir, &db, "");
	dfuse_inode_put(d, dir, 1);
}
