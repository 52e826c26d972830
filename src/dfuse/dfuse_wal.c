/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * SQLite in WAL mode uses the file DATABASE-shm as shared memory. Its connections store to one page of it at the same time, so on
 * two hosts they would lose commits. Each connection holds a lock on one byte of that file, and dfuse gives that lock to one mount
 * at a time. SQLite tries again for 10 s, and then fails with "locking protocol".
 *
 * The locks of that file also guard the database and its log. SQLite never locks the log or a rollback journal. So a mount that has
 * lost the locks must not write or remove those files either.
 */
#include "dfuse/dfuse_wal.h"

#include <xxhash.h>

#define INDEX_SUFFIX   "-shm"
#define LOG_SUFFIX     "-wal"
#define JOURNAL_SUFFIX "-journal"
#define IN_USE_BYTE    128
#define LOCK_FIRST     0x40000000u /* the bytes that SQLite locks in a database; they never have data */
#define LOCK_LAST      (LOCK_FIRST + 511)

struct database {
	daos_obj_id_t dir;
	char          name[DFS_MAX_NAME + 1];
};

/** Any file can be a database. The others of its files are known by their suffixes. */
enum role { ROLE_DATABASE, ROLE_INDEX, ROLE_LOG, ROLE_JOURNAL };

/** Takes the suffix from the name. */
static enum role
role_split(struct database *db)
{
	static const char *const suffixes[] = {
		[ROLE_INDEX] = INDEX_SUFFIX, [ROLE_LOG] = LOG_SUFFIX, [ROLE_JOURNAL] = JOURNAL_SUFFIX};
	char *suffix = strrchr(db->name, '-');

	for (enum role role = ROLE_INDEX; suffix != NULL && role < ARRAY_NR(suffixes); role++)
		if (strcmp(suffix, suffixes[role]) == 0) {
			*suffix = '\0';
			return role;
		}
	return ROLE_DATABASE;
}

static MAY_YIELD enum role
role_of(struct dfuse_inode *inode, struct database *ret_db)
{
	ult_rwlock_rdlock(&inode->lock);
	snprintf(ret_db->name, sizeof(ret_db->name), "%s", dfs_obj_where(inode->obj, &ret_db->dir));
	ult_rwlock_unlock(&inode->lock);
	return role_split(ret_db);
}

MAY_YIELD bool
dfuse_wal_is_index(struct dfuse_inode *inode)
{
	return role_of(inode, &(struct database){0}) == ROLE_INDEX;
}

static MAY_YIELD bool
holds_within(struct dfuse_inode *inode, struct cont_lock range, uint64_t first, uint64_t last)
{
	range.first = MAX_OF(range.first, first);
	range.last = MIN_OF(range.last, last);
	return range.first <= range.last && dfs_lock_held(inode->cont->dfs, dfs_oid2ino(inode->ie.oid), &range) != CONT_LOCK_NONE;
}

MAY_YIELD bool
dfuse_wal_is_query_lock(struct dfuse_inode *inode, const struct cont_lock *unlock)
{
	return dfuse_wal_is_index(inode) ||
	       !(holds_within(inode, *unlock, 0, LOCK_FIRST - 1) || holds_within(inode, *unlock, LOCK_LAST + 1, CONT_LOCK_END));
}

static uint64_t
key_of(const struct database *db, enum role role)
{
	return (XXH3_64bits_withSeed(db->name, strlen(db->name), role) ^ dfs_oid2ino(db->dir)) | 1;
}

/**
 * A refused write of a file in the write-back cache would hold up its whole batch. A log lives long, so it leaves that cache. A
 * new journal mostly ends with its transaction, so it stays there, and has no guard until it is opened again.
 */
MAY_YIELD void
dfuse_wal_open(struct dfuse *d, struct dfuse_inode *inode)
{
	struct database db;
	enum role       role = role_of(inode, &db);
	uint64_t        guard = 0;

	if (db.name[0] == '\0') /* It was found by its number. */
		return;
	if (role == ROLE_LOG || role == ROLE_JOURNAL) /* A library may have missed a close, and still rely on the mark. */
		dfuse_lock_mark_set(d, inode);
	if (role == ROLE_DATABASE || (role == ROLE_LOG && dfs_lock_prepare(inode->obj) == 0))
		guard = key_of(&db, ROLE_INDEX);
	else if (role == ROLE_JOURNAL && !dfs_obj_is_cached(inode->obj))
		guard = key_of(&db, ROLE_DATABASE);
	dfs_session_set_guard(inode->obj, key_of(&db, role), guard);
}

/** SQLite removes its journal when a commit fails. By then, that name can be the journal of the next holder. */
int
dfuse_wal_check_removal(struct dfuse_inode *dir, const char *name)
{
	struct database db = {.dir = dir->ie.oid};

	snprintf(db.name, sizeof(db.name), "%s", name);
	return role_split(&db) != ROLE_DATABASE && dfs_guard_is_lost(dir->cont->dfs, key_of(&db, ROLE_DATABASE)) ? EIO : 0;
}

/** The first connection takes the lock for writing before it shares it. So a mount that has no lock yet is joining another one. */
MAY_YIELD int
dfuse_wal_admit(struct dfuse_inode *inode, const struct cont_lock *want, const struct dfs_lock_wait *wait)
{
	struct dfs_lock_wait no_wait = {.on_pause = wait->on_pause, .arg = wait->arg};
	struct cont_lock     alone = *want, other;
	struct database      db;
	int                  rc;

	if (want->type != CONT_LOCK_READ || want->first != IN_USE_BYTE || want->last != IN_USE_BYTE ||
	    role_of(inode, &db) != ROLE_INDEX || dfuse_is_locked(inode))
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
		d->behind_bytes > 0 && role_of(inode, &db) == ROLE_INDEX ? dfuse_itable_find(d->itable, inode->cont, db.dir) : NULL;
	struct dfuse_inode *dir;

	if (e == NULL)
		return;
	dir = CONTAINER_OF(e, struct dfuse_inode, ie);
	sibling_flush(d, dir, &db, LOG_SUFFIX);
	sibling_flush(d, dir, &db, "");
	dfuse_inode_put(d, dir, 1);
}
