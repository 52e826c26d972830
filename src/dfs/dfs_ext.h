/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What libdfs offers to DFUSE beside the public interface. Errors are positive errno. */
#pragma once

#include <daos_fs.h>
#include <sys/statvfs.h>
#include "base/util.h"
#include "dfs/dfs_format.h"

/**
 * As dfs_open(), with the owner of what is created, and its attributes.
 * @param stbuf  [in] st_uid, st_gid and, of a device node, st_rdev of a new entry [out] attributes of what was opened
 */
int dfs_open_stat(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
		  daos_oclass_id_t cid, daos_size_t chunk_size, const char *value, dfs_obj_t **obj,
		  struct stat *stbuf) MUST_CHECK;

/** The same for a mode from which @umask_bits are still to be taken, unless the directory has a default access control list. */
int dfs_open_masked(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, mode_t umask_bits, int flags, const char *value,
		    dfs_obj_t **obj, struct stat *stbuf) MUST_CHECK;

/** False: it had no access control list when its attributes were last asked for. */
bool dfs_obj_may_have_acl(const dfs_obj_t *obj);
/** True for ACLs and security.*: storing one makes dfs_obj_may_have_acl() true, except for a symbolic link. */
bool dfs_xattr_is_flagged(const char *name);
/** The list of that name (dfs_acl.h), valid, to be freed; NULL: there is none, which mostly takes no request. */
int dfs_acl_load(dfs_obj_t *obj, const char *name, void **ret_acl, daos_size_t *ret_bytes) MUST_CHECK;

/**
 * Extended attributes with the errors of xattr(7): ENODATA there is none | ERANGE there is no room, or the name is too
 * long | E2BIG.
 * The public functions have those of public DAOS.
 */
int dfs_xattr_list(dfs_t *dfs, dfs_obj_t *obj, char *list, daos_size_t *size) MUST_CHECK;
int dfs_xattr_get(dfs_t *dfs, dfs_obj_t *obj, const char *name, void *value, daos_size_t *size) MUST_CHECK;
int dfs_xattr_set(dfs_t *dfs, dfs_obj_t *obj, const char *name, const void *value, daos_size_t size, int flags) MUST_CHECK;
int dfs_xattr_remove(dfs_t *dfs, dfs_obj_t *obj, const char *name) MUST_CHECK;

struct timespec dfs_now(void);

static inline bool
dfs_is_later(const struct timespec *a, const struct timespec *b)
{
	return a->tv_sec != b->tv_sec ? a->tv_sec > b->tv_sec : a->tv_nsec > b->tv_nsec;
}

static inline bool
dfs_is_same_time(const struct timespec *a, const struct timespec *b)
{
	return a->tv_sec == b->tv_sec && a->tv_nsec == b->tv_nsec;
}

/** Store where an open object is now, so that it is found by its number. */
int dfs_place_note(dfs_obj_t *obj) MUST_CHECK;
/** To write, if the mount may. ENOENT: it is gone, or has no hard links and is not where it was last noted */
int dfs_open_by_number(dfs_t *dfs, ino_t ino, dfs_obj_t **ret_obj) MUST_CHECK;

/** Sees what an entry says, before its object is asked. */
typedef bool (*dfs_wanted_cb_t)(void *arg, mode_t mode, ino_t ino);
/** As dfs_stat() of a name. ECANCELED: it is there, and not @wanted */
int dfs_stat_if(dfs_obj_t *dir, const char *name, dfs_wanted_cb_t wanted, void *arg, struct stat *ret_st) MUST_CHECK;

/** Not 0 ends the listing. @param type  0: unknown, as of hard links. @param ino  0: the entry is damaged */
typedef int (*dfs_typed_cb_t)(void *arg, const char *name, mode_t type, ino_t ino);
/** Call @cb with the next names of a directory, as many as one request brings. */
int dfs_list_typed(dfs_obj_t *dir, daos_anchor_t *anchor, dfs_typed_cb_t cb, void *arg) MUST_CHECK;
/** The position of a name in a listing is below 2^62, and depends only on the name. @param dir  NULL: it is not stored */
uint64_t dfs_name_position(const dfs_obj_t *dir, const char *name);
/**
 * Makes an anchor for dfs_list_typed() that leaves out no name at or after @position. Returns true if each call then brings later
 * positions than the calls before it. The names of one call can come in any order.
 */
bool dfs_anchor_at(const dfs_obj_t *dir, uint64_t position, daos_anchor_t *ret_anchor) MUST_CHECK;
/** By a listing. E2BIG: the directory is too large for that to be quick */
int dfs_subdirs_count(dfs_obj_t *dir, uint32_t *ret_nr) MUST_CHECK;
/**
 * The names that this mount creates no longer count towards the split of a directory. A kernel asks for the attributes of a
 * directory after each new name, and for a split directory that takes a request to each of its groups.
 */
void dfs_keep_dirs_whole(dfs_t *dfs);

/** How a file is on the list of orphans (orphans/README.md). The values are stored. */
enum dfs_orphan_kind {
	DFS_ORPHAN_NONE,
	DFS_ORPHAN_REMOVED = 'r',
	DFS_ORPHAN_UNNAMED = 't', /**< it never had a name, and may get one */
};

/** Something that has lost its last name here. */
struct dfs_gone {
	daos_obj_id_t        oid;
	mode_t               mode;
	bool                 found;         /**< there is such a thing; else @oid, if it is set, has other names */
	bool                 is_placed;     /**< a row of a table says where it was */
	bool                 stays_charged; /**< the caller wants quotas to count it while any client has it open */
	bool                 is_unwritten;  /**< the reaper has found that its object does not exist */
	enum dfs_orphan_kind kind;
	daos_size_t          bytes;      /**< its size, if the caller knows it; a large file is freed sooner */
	daos_epoch_t         decided_at; /**< it is not freed after a rollback since then; 0: unknown, as on a mount */
};

/**
 * Remove a name, not what it named: to be ended with dfs_gone_destroy().
 * @param type  S_IFDIR (must be empty) or 0: anything but a directory. ENOTDIR, EISDIR, ENOTEMPTY
 */
int dfs_unlink(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t type,
	       struct dfs_gone *ret_gone) MUST_CHECK;
/**
 * Rename. @param flags  RENAME_NOREPLACE and RENAME_WHITEOUT, or 0
 * @param ret_oid   what was renamed
 * @param ret_gone  what was replaced
 */
int dfs_rename(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
	       const char *new_name, unsigned int flags, daos_obj_id_t *ret_oid, struct dfs_gone *ret_gone) MUST_CHECK;
/** One more name for an open object. EEXIST | EISDIR | EMLINK | ENOENT it has none any more, or was renamed by others */
int dfs_hard_link(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_t *parent, const char *name) MUST_CHECK;
/** True if the file is known to have, or to have had, more than one name. */
bool dfs_obj_had_hard_links(const dfs_obj_t *obj);
/** A file as @parent would have it, but an orphan. Ended with dfs_gone_destroy(), dfs_name_give() or dfs_hard_link(). */
int dfs_open_unnamed(dfs_t *dfs, dfs_obj_t *parent, mode_t mode, dfs_obj_t **obj, struct stat *stbuf) MUST_CHECK;
struct dfs_xattr {
	const char *name;
	const void *value;
	size_t      bytes;
};
/** What its holder knows of a file without a name. */
struct dfs_unnamed {
	struct stat             st;
	daos_epoch_t            mtime_at; /**< the modification time counts unless data has changed after this */
	const struct dfs_xattr *xattrs;
	uint32_t                xattr_nr;
};
/** It appears with all of that at once. EEXIST */
int dfs_name_give(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_t *parent, const char *name, const struct dfs_unnamed *file) MUST_CHECK;
/** After a restart, dfuse has reopened a file of dfs_open_unnamed(). */
int dfs_unnamed_resume(dfs_obj_t *file) MUST_CHECK;
/** Lists an open file without a name, which dfuse of an earlier release knew only in its memory. */
int dfs_orphan_adopt(dfs_obj_t *file, const struct stat *st, enum dfs_orphan_kind kind) MUST_CHECK;
/** The caller is done with what has lost its name. Its space is freed when no session has it open. */
int dfs_gone_destroy(dfs_t *dfs, const struct dfs_gone *gone) MUST_CHECK;
int dfs_place_forget(dfs_t *dfs, const struct dfs_gone *gone) MUST_CHECK;
/** An open object was renamed by somebody else: where it is now. */
void dfs_obj_rename(dfs_obj_t *obj, const dfs_obj_t *parent, const char *name);
/** Whether calls on @obj look for it under another name if it has lost the one that it was opened by. That is the default. */
void dfs_obj_follow_renames(dfs_obj_t *obj, bool follows);
/**
 * If a call has found @obj under another name, makes that its name, so that later calls need no detour. Like dfs_obj_rename(), it
 * must not run beside other calls that use the name. True: @obj has lost its former name.
 */
bool dfs_obj_relocate(dfs_obj_t *obj);
/**
 * Write at the end of a file, wherever it is: what others append at the same time lies before or behind.
 * @param ret_off    where the bytes are
 * @param ret_bytes  how many: one call stores at most 4 MiB or 1,000 chunks
 */
int dfs_append(dfs_t *dfs, dfs_obj_t *obj, const void *buf, size_t bytes, daos_off_t *ret_off, size_t *ret_bytes) MUST_CHECK;
/** The next byte at or behind @from that is data (else: that is in a hole, as is the end). ENXIO: there is none. */
int dfs_seek(dfs_t *dfs, dfs_obj_t *obj, daos_off_t from, bool data, daos_off_t *ret_off) MUST_CHECK;
/** Make a file at least that long; never shorter, whatever others do. */
int dfs_extend(dfs_t *dfs, dfs_obj_t *obj, daos_size_t size) MUST_CHECK;
/** How many bytes of a stretch are holes: what writing it would take. */
int dfs_missing(dfs_t *dfs, dfs_obj_t *obj, daos_off_t from, daos_size_t len, daos_size_t *ret_bytes) MUST_CHECK;
/** A hole that leaves the size as it is. */
int dfs_punch_hole(dfs_t *dfs, dfs_obj_t *obj, daos_off_t offset, daos_size_t len) MUST_CHECK;
/** Set the access time, and not the time of change. */
int dfs_accessed(dfs_t *dfs, dfs_obj_t *obj, struct timespec when) MUST_CHECK;
/** Size and times of an open file that may have no name any more; other members stay. */
int dfs_stat_data(dfs_t *dfs, dfs_obj_t *obj, struct stat *st) MUST_CHECK;
/**
 * When the data of an open file, or an entry of a directory, was last changed through @obj: the modification time it then
 * has, unless others changed it or a time was set since.
 * @param ret_epoch  0: not changed
 */
int dfs_obj_changed_at(dfs_obj_t *obj, daos_epoch_t *ret_epoch, struct timespec *ret_mtime) MUST_CHECK;
/** The newest change of an open file's data, whoever made it, when its attributes were last asked for through @obj; 0: never. */
daos_epoch_t dfs_obj_seen_at(dfs_obj_t *obj);
/** A directory was opened again, as @fresh: what is made in it gets the class and chunk size it has now. */
void dfs_obj_learn(dfs_obj_t *obj, const dfs_obj_t *fresh);
/** Finds the object that has the entry of @obj, as far as is known. False: the last call found the entry somewhere else. */
bool dfs_obj_entry_oid(const dfs_obj_t *obj, daos_obj_id_t *ret_oid) MUST_CHECK;
/** The name it was found by, borrowed, and the directory that has it. */
const char *dfs_obj_where(const dfs_obj_t *obj, daos_obj_id_t *ret_parent);

/* ---- objects that another client may have removed: dfs_confirm.c ---- */

/** Does the entry of @obj still exist? ENOENT: it was removed or replaced, or renamed and not followed */
int dfs_obj_confirm(dfs_obj_t *obj) MUST_CHECK;
/** Does an engine still accept the container handle of @obj, which may have been removed? No cache answers. EINVAL: evicted */
int dfs_handle_confirm(dfs_obj_t *obj) MUST_CHECK;
/** Does @dir still exist, under whatever name? Sends no request for the root, or if a lease says so. ENOENT */
int dfs_dir_confirm(dfs_obj_t *dir) MUST_CHECK;
/** Counts the reads of @file that returned zeros for a hole. If a read leaves it unchanged, all its bytes were stored ones. */
uint64_t dfs_file_hole_read_nr(dfs_obj_t *file);
/** Is @seen_at, a result of dfs_obj_seen_at(), still the newest change of the file's data? Removing the file changes its data. */
int dfs_file_is_unchanged(dfs_obj_t *file, daos_epoch_t seen_at, bool *ret_unchanged) MUST_CHECK;

/* ---- going on where another process has ended: dfs_reopen.c, dfs_class.c ---- */

/** What opening an object takes, beside its name. dfuse keeps this for its next release, so the layout must not change. */
struct dfs_obj_facts {
	daos_obj_id_t oid;
	uint64_t      chunk_size;
	uint32_t      mode, oclass, has_acl, in_table;
};
void dfs_obj_facts_get(const dfs_obj_t *obj, struct dfs_obj_facts *ret_facts);
/** Borrowed. Empty if @obj is not a symbolic link. */
const char *dfs_obj_link_text(const dfs_obj_t *obj);
/** Sends no request. The object is writable if the mount is. */
int dfs_obj_reopen(dfs_t *dfs, const struct dfs_obj_facts *facts, daos_obj_id_t parent_oid, const char *name, const char *link_text,
		   dfs_obj_t **ret_obj) MUST_CHECK;
/** Returns a mark by which any process can recognise the objects that @dfs creates from now on. */
int dfs_oid_mark(dfs_t *dfs, daos_obj_id_t *ret_mark) MUST_CHECK;
bool dfs_oid_is_after_mark(daos_obj_id_t oid, daos_obj_id_t mark);

/* ---- leases: docs/use/caching.md ---- */

/** Run @fn beside the caller, with the caller's client, and not before this has returned. An errno: it does not run. */
typedef int (*dfs_spawn_t)(void (*fn)(void *arg), void *arg);
/**
 * Before anything is opened: from here on changes of leased directories are durable only after dfs_obj_sync(). Calls with events,
 * scans, checks and quotas of the same mount are not made for that. Ended with dfs_leases_stop().
 */
int dfs_leases_start(dfs_t *dfs, dfs_spawn_t spawn) MUST_CHECK;
/** Called when a directory enters or leaves the write-back cache. Must not wait or call libdfs. */
typedef void (*dfs_lease_cb_t)(void *arg, ino_t dir, bool begins);
/** Before the first lease. */
void dfs_leases_watch(dfs_t *dfs, dfs_lease_cb_t cb, void *arg);
/** For a caller that keeps answers of the write-back cache. Other clients can change those without a recall once the lease ends. */
struct dfs_lease_end_ops {
	/** A directory or new file leaves its lease. The cache may still answer until @answers_until_ns. Must not wait. */
	void (*on_object)(void *arg, daos_obj_id_t oid, uint64_t answers_until_ns);
	/** Follows on_object(), before other clients can reach the objects. May wait, but not for libdfs. */
	void (*flush)(void *arg);
};
/** Before the first lease. */
void dfs_leases_watch_ends(dfs_t *dfs, const struct dfs_lease_end_ops *ops, void *arg);
/** Does the write-back cache have all attributes of @obj? */
bool dfs_obj_is_cached(dfs_obj_t *obj);
/** All is sent and given back, and what was spawned ends. Wait for that before the unmount. */
void dfs_leases_stop(dfs_t *dfs);
/** A directory is about to be changed: ask for its lease, unless that is known to be of no use. */
void dfs_lease_want(dfs_obj_t *dir);
/** Bytes and name of a file, or the changes of a directory, and the way to it are durable. EIO: not yet, or some are lost */
int dfs_obj_sync(dfs_obj_t *obj) MUST_CHECK;
/** The name of this new file was dropped with a batch. Its reads, writes and syncs fail with EIO. */
bool dfs_obj_is_lost(dfs_obj_t *obj);
/** Has this mount ever dropped changes? */
bool dfs_leases_lost_changes(dfs_t *dfs);
/** True if no change waits in memory or is in flight. */
bool dfs_leases_are_clean(dfs_t *dfs);
/** Sends all changes that were made before the call. EIO: the engines do not answer, and the changes stay in memory */
int dfs_leases_flush(dfs_t *dfs) MUST_CHECK;
/** Others are going to use it without looking its name up. */
int dfs_obj_publish(dfs_obj_t *obj) MUST_CHECK;

/* ---- quotas; without any, none of these sends a request ---- */

/** False: it has seen no sign of any. */
bool dfs_may_have_quotas(const dfs_t *dfs);
/** A file that stays open was closed by a program: it is charged for its size, as in dfs_release(). */
void dfs_quota_settle(dfs_obj_t *obj);
/** Tell the accounts all that this mount has changed, and ask for them anew when they are next needed. */
int dfs_quota_sync(dfs_t *dfs) MUST_CHECK;
/** Only tells them. */
int dfs_quota_flush(dfs_t *dfs) MUST_CHECK;
/** Registers a callback for when dfs_quota_flush() may have usage to report. Call this before the mount is used. */
void dfs_quota_watch(dfs_t *dfs, void (*on_unreported)(void *arg), void *arg);
/** By how much a file may grow; INT64_MAX: there is no limit. */
int dfs_quota_left(dfs_obj_t *obj, uint64_t *ret_bytes) MUST_CHECK;
/** @param st  [in] of the pool [out] with the tightest limits of the directories that @obj is in, or is */
int dfs_quota_statvfs(dfs_obj_t *obj, struct statvfs *st) MUST_CHECK;
