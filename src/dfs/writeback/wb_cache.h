/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The data structures of the write-back cache. README.md in this folder explains the design.
 *
 * A cached directory is either *leased* from the engines, or was *created* below a leased directory. Other clients can reach a
 * created directory only through the leased one, so a single lease covers both. It also covers the files created in them.
 *
 * Invariants, checked by wb_cache_check_invariants():
 *  1. wb_cache.lock protects all structures here. A task drops the lock to wait or to send a request. The task holds a
 *     reference meanwhile, and checks the state again afterwards. Each function that takes or drops the lock is MAY_YIELD.
 *  2. The cache answers only while the lease is valid, and accepts changes only until the lease starts to end. A lease is
 *     returned only when none of its directories is dirty.
 *  3. A directory has at most one batch at a time, and the names in that batch do not change. A batch is stored atomically,
 *     after the data of its files and after the batches of the directories that it removes.
 *  4. A batch replaces only entries that the cache has seen. Either the lease guarantees that, or the batch compares them.
 *  5. This mount destroys an unlinked file only after the unlink is stored.
 *  6. The cache loads no entry of a directory while a call of this mount is changing that directory on the engines.
 *  7. A change of mode or owner is stored before any data that is written later through the same open object.
 *
 * Items 6 and 7 are about order in time. tests/system/test_leases.py covers them, in test_who_looks_sees_what_the_holder_has_done
 * and test_what_is_written_after_chmod_never_has_the_old_mode.
 */
#pragma once

#include "base/hash.h"
#include "base/list.h"
#include "base/planted.h"
#include "dc/dc_voucher.h"
#include "dfs/quota/quota_ledger.h"
#include "dfs/writeback/wb_conflict.h"
#include "dfs/writeback/wb_ops.h"
#include "ult/ult.h"

#define WB_SLOT_NR         1024u
#define WB_DEPTH_MAX       32u           /* levels of created directories below the leased one */
#define WB_BATCH_WEIGHT    256u          /* a directory with this weight of changes is flushed without further delay */
#define WB_DIRTY_BYTES_MAX (8u << 20)    /* dirty data of one mount; engines grant leases only while they have more free space */
#define WB_FILE_BYTES_MAX  (1020u << 10) /* larger files are written through; this is less than their first write */

/** The states of a lease. README.md draws the transitions of this enum and of the following ones. */
enum wb_lease_state {
	WB_LEASE_ACQUIRING, /**< the request for the lease is in flight */
	WB_LEASE_CANCELLED, /**< that request is still in flight, and the lease will end when the reply arrives */
	WB_LEASE_HELD,      /**< the cache accepts changes, unless the lease has expired */
	WB_LEASE_ENDING,    /**< the cache accepts no more changes; the lease waits for a task that flushes it */
	WB_LEASE_FLUSHING,  /**< a task is flushing the directories of the lease */
	WB_LEASE_RETURNING, /**< everything is flushed, and that task is returning the lease */
	WB_LEASE_RETURNED,  /**< the directories are evicted; only references keep the structure */
};

/** A lease on one directory. */
struct wb_lease {
	d_list_t            link; /**< in wb_cache.leases, oldest first */
	dfs_t              *dfs;
	uint32_t            refs;
	enum wb_lease_state state;
	d_list_t            dirs; /**< struct wb_dir: the leased one, then the others in order of creation */
	daos_handle_t       oh;
	uint64_t            serial;
	uint64_t            until_ns; /**< expiry time, by plat_boot_ns(); 0: the lease is not valid */
	uint64_t            used_ns, retry_ns;
	bool                requested; /**< the engines may have recorded the lease, so it must be returned */
	uint32_t            claim_nr;  /**< the number of its names with wb_name.is_claim */
	uint64_t            quota_dir; /**< dfs_charge.dir of its directories; 0: unknown */
};

/** The states of a directory's batch. */
enum wb_batch_state {
	WB_BATCH_NONE,
	WB_BATCH_STARTED,    /**< the names of the batch are fixed, and wait for a task that flushes them */
	WB_BATCH_WRITING,    /**< a task is storing the data of the files; no name has been sent */
	WB_BATCH_COMMITTING, /**< a task is storing the names, or is repeating an attempt to store them */
	WB_BATCH_IN_DOUBT,   /**< an attempt got no answer, so the engines may have stored the names */
};

/** The states of a directory's cached mtime. A later batch moves the stored mtime, which makes the cached one dirty again. */
enum wb_mtime_state {
	WB_MTIME_UNKNOWN,        /**< only the engines know the mtime */
	WB_MTIME_CLEAN,          /**< the mtime is that of the last change of a name, and need not be stored */
	WB_MTIME_DIRTY,          /**< that mtime must be stored after the last batch, if the lease is still valid */
	WB_MTIME_EXPLICIT_CLEAN, /**< a program has set the mtime, and it need not be stored */
	WB_MTIME_EXPLICIT_DIRTY, /**< that mtime must be stored after the last batch, even if the lease has expired */
};

/** Says whether a name still leads to a cached directory. */
enum wb_dir_state {
	WB_DIR_LINKED,
	WB_DIR_REMOVED,  /**< the directory was unlinked in the cache */
	WB_DIR_ASIDE,    /**< the directory was stored under another name */
	WB_DIR_ORPHANED, /**< the directory's own name was lost */
};

/** Says where the names of a directory have changed since it entered the cache. The value only grows. */
enum wb_dir_changes {
	WB_CHANGES_NONE,
	WB_CHANGES_CACHED,   /**< all changes were made in the cache */
	WB_CHANGES_BYPASSED, /**< a call has changed the directory on the engines, so wb_dir.epoch is not the newest */
};

/** A cached directory. */
struct wb_dir {
	struct d_hash_node node; /**< in wb_cache.dirs, while the directory has a lease */
	daos_obj_id_t      oid;
	uint32_t           refs, depth;
	enum wb_dir_state  state;
	struct wb_lease   *lease; /**< NULL: the directory was evicted */
	d_list_t           link;
	daos_obj_id_t      parent_oid;
	char              *name;       /**< the directory's name in its parent */
	struct wb_name    *entry;      /**< the name record of a created directory; NULL once it is unlinked */
	bool               has_record; /**< the directory's record was found or stored after the lease was granted */

	struct d_hash       names;
	uint32_t            present_nr; /**< the number of names that may exist */
	bool                complete;   /**< all names are cached, so a name without a record does not exist */
	enum wb_dir_changes changes;

	d_list_t dirty;      /**< struct wb_name: dirty names that wait for the next batch */
	d_list_t unlinked;   /**< struct wb_file: the files that those names unlink */
	uint32_t weight;     /**< of `dirty' */
	d_list_t queue_link; /**< in wb_cache.waiting or .due while the directory is dirty */
	bool     is_due;     /**< that queue is wb_cache.due */
	uint64_t queued_ns;  /**< when the directory was queued */

	enum wb_batch_state batch_state;
	d_list_t            batch;          /**< struct wb_name: the names in the batch */
	d_list_t            batch_unlinked; /**< struct wb_file: the files that the batch unlinks */
	bool                has_lost_data;  /**< data of an earlier batch did not fit, and `dirty` may remove its source */
	uint64_t            done_nr;        /**< counts the batches that were stored or lost */
	daos_epoch_t        epoch;          /**< the epoch of the last batch */
	bool                commit_in_doubt; /**< a commit of the batch got no answer */
	struct dc_voucher   voucher;         /**< of the last commit, unless the journal has it: wb_journal_voucher() */

	enum wb_mtime_state mtime_state;
	struct timespec     mtime;
	bool                mtime_flushing; /**< a task is storing an mtime; the cached one can change meanwhile */

	struct wb_dir_record *record; /**< in the journal, or NULL */
};

/** What the cache knows about a name. */
enum wb_name_state { WB_NAME_UNKNOWN, WB_NAME_MISSING, WB_NAME_PRESENT };

/** What a late batch has found on the engines under one of its names. */
enum wb_found {
	WB_FOUND_UNCHANGED,
	WB_FOUND_REMOVED,
	WB_FOUND_CHANGED,
	WB_FOUND_OURS, /**< an earlier attempt has stored the batch */
};

/** What a batch does with one of its names. Only the first value changes the entry that is stored under that name. */
enum wb_fate {
	WB_FATE_STORE,
	WB_FATE_SKIP,  /**< the name was to be removed, and is gone already */
	WB_FATE_ASIDE, /**< the object is stored under another name */
	WB_FATE_DROP,
};

/** A name in a cached directory. The record can also say that the name does not exist. */
struct wb_name {
	struct wb_name_record *record; /**< in the journal, or NULL */

	struct d_hash_node node;
	d_list_t           link; /**< in wb_dir.dirty or .batch; empty: the name is clean */
	struct wb_dir     *dir;
	enum wb_name_state state;
	struct dfs_entry   entry;   /**< owns the text of a symbolic link */
	uint32_t           version; /**< incremented by each call that changes the entry on the engines */
	bool               in_batch;
	bool               listed; /**< `entry' has a valid type and object ID, even if its attributes are unknown */
	bool               plain;  /**< the entry has no extended attributes */
	uint32_t           fields; /**< the dirty fields of the entry; 0: the whole entry is dirty */
	bool               had;    /**< the engines store an entry for this dirty name; had_* describe that entry */
	bool               had_dir;
	daos_obj_id_t      had_oid;
	struct timespec    had_ctime;
	struct wb_file    *file;  /**< a reference; NULL: the file was not created under this lease */
	struct wb_dir     *child; /**< the directory, if it was created under this lease; no reference */
	bool               is_claim; /**< the dirty name was created exclusively, so it may be a lock */
	uid_t              creator;
	bool               lacks_data; /**< the pool had no space for the file's data */
	enum wb_found      found;      /**< this field and the next belong to the task that stores the batch */
	enum wb_fate       fate;
	struct dfs_charge  charge;        /**< of a new object, until it is stored */
	struct dfs_delta   loan;          /**< the quota that is reserved for that charge */
	bool               missed_quotas; /**< the name became dirty while the mount knew of no quotas */
	char               text[];
};

/** Where the data of a file is. The order matters: the first two states have the data in memory. */
enum wb_data_state {
	WB_DATA_DIRTY,    /**< the data is only in memory; the file's name is dirty or unlinked */
	WB_DATA_FLUSHING, /**< the data is in flight, and must not change */
	WB_DATA_CLEAN,    /**< the data is stored; size and mtime are still cached */
	WB_DATA_UNCACHED, /**< nothing is cached */
	WB_DATA_LOST,     /**< the file's name was dropped with a batch, so the data is unreachable */
};

/** Says what has become of the last unlink of a file in the cache. */
enum wb_unlink_state {
	WB_UNLINK_NONE,
	WB_UNLINK_PENDING, /**< the unlink is not stored yet */
	WB_UNLINK_STORED,
	WB_UNLINK_LOST, /**< the file may still have a name, so it must not be destroyed */
};

/** A file that was created under a lease, or any object whose unlink is not stored yet. */
struct wb_file {
	struct d_hash_node   node; /**< in wb_cache.files */
	d_list_t             link; /**< in wb_dir.unlinked or .batch_unlinked, or in wb_cache.pending_deletes or .retained */
	daos_obj_id_t        oid;
	mode_t               mode;
	uint32_t             refs;
	enum wb_data_state   data;
	enum wb_unlink_state unlink;
	char                *buf;
	size_t               size, capacity;
	daos_size_t          chunk_size;
	struct timespec      mtime;
	_Atomic daos_epoch_t epoch;     /**< the epoch at which the data was stored */
	bool                 has_data;  /**< the engines may hold data that must be destroyed */
	bool                 named;     /**< a batch has stored a name for the file */
	bool                 is_aside;  /**< that name is not the one that the program has chosen */
	bool                 closed;    /**< no program has the file open any more */
	struct wb_name      *name;      /**< NULL: the file has no cached name */
	struct wb_dir       *as_dir;    /**< a reference, if the unlinked object is a cached directory */

	struct dfs_entry last_entry; /**< of an unlinked regular file */
	bool             was_plain;  /**< that entry has no extended attributes */
	struct dfs_gone  gone;       /**< of an unlinked object, for the reaper */

	struct wb_data_record   *data_record; /**< in the journal, or NULL; so are the next two */
	struct wb_unlink_record *unlink_record;
	struct wb_loss_record   *aside_record;
};

/** State shared by all directories whose IDs hash to this slot, whether they are cached or not. */
struct wb_slot {
	uint32_t bypass_nr, version; /**< calls in flight that bypass the cache; such calls finished so far */
	uint64_t refused_ns;         /**< the mount requests no lease until this time */
};

/** The write-back cache of one mount. */
struct wb_cache {
	struct ult_mutex lock;
	struct ult_cond  changed, timer_wake;
	dfs_t           *dfs;
	dfs_spawn_t      spawn;
	uint64_t         delay_ns; /**< how long a change waits for further changes */
	dfs_lease_cb_t   watch; /**< called when a directory enters or leaves the cache; may be NULL */
	void            *watch_arg;
	struct d_hash    dirs, files;
	d_list_t         leases;
	d_list_t         waiting, due;    /**< struct wb_dir: dirty ones, oldest first; ones to flush at once */
	d_list_t         pending_deletes; /**< struct wb_file: unlinked and closed, to be destroyed */
	d_list_t         retained;        /**< struct wb_file: still open, and their unlink was lost */
	uint32_t         lease_nr, name_nr, flusher_nr;
	uint32_t         dirty_nr; /**< dirty names plus pending deletes */
	uint64_t         dirty_bytes, serial;
	_Atomic uint64_t written_nr;            /**< files whose data was stored; they are dirty until their batch ends */
	uint64_t         changed_ns, delete_ns; /**< when a name last changed; when the oldest pending delete began */
	uint64_t         full_ns;               /**< the pool was full: no lease is requested until this time */
	uint64_t         late_ns;               /**< when a batch last ended after its lease; 0: never */
	uint64_t         has_space_ns;          /**< all targets had free space: data is cached until this time */
	uint64_t         space_query_ns;        /**< when to query free space again; UINT64_MAX: a query is in flight */
	bool             has_timer, stopping;
	struct d_hash    losses;          /**< records of lost changes: wb_loss.c */
	uint64_t         loss_nr;         /**< losses since the mount began */
	bool             loss_unrecorded; /**< a loss could not be recorded for lack of memory */
	bool             is_replaying;    /**< the open files of the last process have no struct wb_file yet */
	struct wb_slot   slots[WB_SLOT_NR];

	const struct dfs_lease_end_ops *end_ops; /**< may be NULL */
	void                           *end_arg;

	d_list_t         lost_claims; /**< wb_loss.c */
	dfs_unsaved_cb_t on_unsaved;  /**< may be NULL */
	void            *unsaved_arg;

	struct dfs_journal *journal; /**< may be NULL */
};

/* ---- questions about states. These need the lock. ---- */

/** True from the moment at which the lease must accept no more changes. */
static inline bool
wb_lease_is_ending(const struct wb_lease *lease)
{
	return lease->state != WB_LEASE_ACQUIRING && lease->state != WB_LEASE_HELD;
}

/** True once all changes under the lease are stored or lost. */
static inline bool
wb_lease_is_flushed(const struct wb_lease *lease)
{
	return lease->state == WB_LEASE_RETURNING || lease->state == WB_LEASE_RETURNED;
}

/** True while a task is storing the batch of @dir. */
static inline bool
wb_batch_is_flushing(const struct wb_dir *dir)
{
	return dir->batch_state == WB_BATCH_WRITING || dir->batch_state == WB_BATCH_COMMITTING;
}

static inline bool
wb_mtime_is_dirty(const struct wb_dir *dir)
{
	return dir->mtime_state == WB_MTIME_DIRTY || dir->mtime_state == WB_MTIME_EXPLICIT_DIRTY;
}

static inline bool
wb_mtime_is_explicit(const struct wb_dir *dir)
{
	return dir->mtime_state == WB_MTIME_EXPLICIT_CLEAN || dir->mtime_state == WB_MTIME_EXPLICIT_DIRTY;
}

/* ---- wb_cache.c: records. All functions but wb_lock() need the lock. ---- */

MAY_YIELD void wb_lock(struct wb_cache *wb);
void wb_unlock(struct wb_cache *wb);
/** Waits until @cond is signalled, for at most @ns. Drops the lock meanwhile. */
MAY_YIELD void wb_wait(struct wb_cache *wb, struct ult_cond *cond, uint64_t ns);

void wb_tables_init(struct wb_cache *wb);
struct wb_slot *wb_slot(struct wb_cache *wb, daos_obj_id_t oid);
/** True if the cache may answer for @dir, which may be NULL. Marks the lease as used. */
bool wb_dir_is_valid(const struct wb_dir *dir);
bool wb_dir_accepts_changes(const struct wb_cache *wb, const struct wb_dir *dir);
bool wb_dir_is_dirty(const struct wb_dir *dir);

struct wb_dir *wb_dir_find(struct wb_cache *wb, daos_obj_id_t oid);
/** Adds a directory to @lease. Returns NULL if there is no memory. */
struct wb_dir *wb_dir_new(struct wb_cache *wb, struct wb_lease *lease, daos_obj_id_t oid, daos_obj_id_t parent,
			      const char *name);
/** Returns an unopened object that has just enough fields to find the entry of @dir. */
dfs_obj_t wb_dir_object(const struct wb_cache *wb, const struct wb_dir *dir);
/** Copies the parent and name of @obj to @dir. If there is no memory, @dir keeps its old name. */
void wb_dir_update_name(struct wb_dir *dir, const dfs_obj_t *obj);
/** Removes @dir, which must be clean, from the cache and from its lease. */
void wb_dir_evict(struct wb_cache *wb, struct wb_dir *dir);
void wb_dir_put(struct wb_dir *dir);
/** Says whether the cached mtime of @dir must be stored. An unknown mtime stays unknown. */
void wb_mtime_set_dirty(struct wb_dir *dir, bool is_dirty);

struct wb_name *wb_name_find(const struct wb_dir *dir, const char *text);
/** Finds the record of a name, or creates a clean one. Returns NULL if there is no memory. */
struct wb_name *wb_name_get(struct wb_cache *wb, struct wb_dir *dir, const char *text);
/** Sets the state of @name, and frees the cached text of a symbolic link. */
void wb_name_set(struct wb_name *name, enum wb_name_state state);
/** True if the engines store @name for the same file, so that at most attributes are dirty. */
bool wb_name_is_stored(const struct wb_name *name);
/** Detaches the file from @name. From now on only the engines know its size and mtime. */
void wb_name_detach_file(struct wb_cache *wb, struct wb_name *name);
void wb_name_set_claim(struct wb_name *name, bool is_claim);
/** Marks @name as clean. May free the record. */
void wb_name_mark_clean(struct wb_cache *wb, struct wb_name *name);

struct wb_file *wb_file_find(struct wb_cache *wb, daos_obj_id_t oid);
/** Returns a new record with one reference, or NULL if there is no memory. */
struct wb_file *wb_file_new(struct wb_cache *wb, daos_obj_id_t oid, mode_t mode);
void wb_file_put(struct wb_cache *wb, struct wb_file *file);
/** Frees the cached data of @file, and sets @data, a state without data in memory. */
void wb_file_drop_data(struct wb_cache *wb, struct wb_file *file, enum wb_data_state data);
/** Copies the cached mtime and epoch of @file into the entry of its name. */
void wb_file_copy_mtime(const struct wb_file *file);
/** Returns the timestamp for a change that is made now, and records the change in @obj. */
struct timespec wb_now(dfs_obj_t *obj);

/* ---- wb_batch.c: flushing. These need the lock and a reference, and drop the lock while they wait. ---- */

/** Returns when the present changes of @dir are stored or lost. After an error they are still dirty. */
MAY_YIELD int wb_dir_flush(struct wb_cache *wb, struct wb_dir *dir) MUST_CHECK;
/** Like wb_dir_flush(), but flushes only one batch: the started one, if there is one. */
MAY_YIELD int wb_batch_flush(struct wb_cache *wb, struct wb_dir *dir) MUST_CHECK;
/** Turns the dirty names of @dir into a batch, without dropping the lock. False: there are none, or a batch exists. */
bool wb_batch_start(struct wb_dir *dir);
/** Flushes the names that lead from the leased directory down to @dir. With @all it also flushes @dir itself. */
MAY_YIELD int wb_path_flush(struct wb_cache *wb, struct wb_dir *dir, bool all) MUST_CHECK;
/** Stores the mtime of @dir in its entry, if the directory has no dirty names. */
MAY_YIELD void wb_mtime_flush(struct wb_cache *wb, struct wb_dir *dir);
/** Stores the data of a file that has no name. */
MAY_YIELD int wb_file_flush(struct wb_cache *wb, struct wb_file *file) MUST_CHECK;

/* ---- wb_conflict.c: late batches. Only the task that stores the batch calls these. ---- */

/** One attempt to merge the batch of a directory with the changes of other clients. */
struct wb_merge {
	struct wb_dir *dir;
	dfs_obj_t     *dir_obj;
	daos_handle_t  th;
	bool           is_stored; /**< the voucher of an earlier attempt says so */
	bool           dir_is_removed;
	daos_obj_id_t  substitute; /**< the directory that gets the new names of a removed one; nil: there is none yet */

	struct dfs_place substitute_place;
};

/** Reads the stored entries, and gives each name its fate. EALREADY: the batch is stored */
MAY_YIELD int wb_merge_judge(struct wb_merge *merge) MUST_CHECK;
int wb_merge_store_aside(struct wb_merge *merge, const struct wb_name *name) MUST_CHECK;
/** Returns where the batch stores the entry of @name. */
struct dfs_place wb_merge_place(const struct wb_merge *merge, const struct wb_name *name);
/** Returns the place in @dir for object @oid, which cannot be called @name. */
struct dfs_place wb_aside_place(daos_obj_id_t dir, const char *name, daos_obj_id_t oid);
/** Returns the name in the batch of @dir under which the engines had @oid, or NULL. */
const struct wb_name *wb_batch_old_name(const struct wb_dir *dir, daos_obj_id_t oid);

/* ---- wb_quota.c. These need the lock. False: the change must go to the engines. ---- */

bool wb_quota_create(struct wb_cache *wb, struct wb_name *name, const struct dfs_entry *entry) MUST_CHECK;
bool wb_quota_resize(struct wb_cache *wb, struct wb_file *file, size_t size) MUST_CHECK;
bool wb_quota_chown(struct wb_cache *wb, struct wb_name *name, const struct dfs_entry *entry) MUST_CHECK;
void wb_quota_release(struct wb_cache *wb, struct wb_name *name);

/** What a batch adds to the accounts. The task that stores the batch calls the following functions without the lock. */
struct wb_charges {
	struct dfs_delta delta;
	uint64_t         round;
};

bool wb_batch_has_charges(const struct wb_dir *dir);
int wb_charges_store(const struct wb_merge *merge, struct wb_charges *charges) MUST_CHECK;
/** The batch is stored. @param is_late  its lease has expired, so a count of the files may have missed it */
void wb_charges_commit(const struct wb_merge *merge, struct wb_charges *charges, bool is_late);

/* ---- wb_loss.c: lost changes that fsync has to report. These need the lock. ---- */

enum wb_loss {
	WB_LOSS_OWN = 1 << 0,    /**< the next fsync of this file or directory fails */
	WB_LOSS_INSIDE = 1 << 1, /**< the next fsync of this directory or of any file in it fails */
	WB_LOSS_ORPHAN = 1 << 2, /**< no stored name leads to this file or directory: every fsync of it, or in it, fails */
	WB_LOSS_ASIDE = 1 << 3,  /**< the file has got another name; this waits for dfs_journal_adopt() */
};
#define WB_LOSS_DIR (WB_LOSS_OWN | WB_LOSS_INSIDE)

void wb_losses_init(struct wb_cache *wb);
void wb_losses_fini(struct wb_cache *wb);
/** @param kinds  set of enum wb_loss */
void wb_loss_record(struct wb_cache *wb, daos_obj_id_t oid, unsigned kinds);
/** Tells the programs that have the file of @name open. @param kind  WB_LOSS_ORPHAN or WB_LOSS_ASIDE */
void wb_name_report_file(struct wb_cache *wb, const struct wb_name *name, enum wb_loss kind);
void wb_file_lose(struct wb_cache *wb, struct wb_file *file);
/** Where the changes of a user fail who has lost a claim. The first failure in the claim's directory limits them to that. */
enum wb_claim_scope { WB_CLAIM_OF_MOUNT, WB_CLAIM_OF_DIR };
/** Another client has or can get @name, which is a claim. From now on dfs_leases_admit() refuses its creator. */
void wb_claim_lose(struct wb_cache *wb, const struct wb_name *name, enum wb_claim_scope scope);
void wb_lost_claim_add(struct wb_cache *wb, daos_obj_id_t dir, uid_t uid, enum wb_claim_scope scope);
bool wb_is_orphan(struct wb_cache *wb, daos_obj_id_t dir);
/** Must an fsync of @obj fail? Losses that are reported only once are cleared. */
bool wb_loss_report(struct wb_cache *wb, const dfs_obj_t *obj);

/* ---- wb_journal.c. Call these after a change, before the lock is dropped. Without a journal they do nothing. ---- */

/** Saves the directory's own fields and its lease. @dir may be NULL. */
void wb_journal_dir(struct wb_cache *wb, struct wb_dir *dir);
/** Saves one change of dirty names, with the unlink that belongs to it. @second is in the same directory, or is NULL. */
void wb_journal_names(struct wb_cache *wb, struct wb_name *name, struct wb_name *second);
/** Saves the size of @file, and the @bytes at @at. */
void wb_journal_data(struct wb_cache *wb, struct wb_file *file, size_t at, size_t bytes);
/** wb_journal_data() after a truncation, and wb_journal_names() after a rename. They fill in the vouchers of the call. */
void wb_journal_truncation(struct wb_cache *wb, struct wb_file *file);
void wb_journal_rename(struct wb_cache *wb, struct wb_name *from, struct wb_name *to);
/** Returns the voucher of the batch of @dir. */
struct dc_voucher *wb_journal_voucher(struct wb_cache *wb, struct wb_dir *dir);
/** The batch of @dir has stored its data, and is about to send its names. */
void wb_journal_commit(struct wb_cache *wb, struct wb_dir *dir);
/** The batch of @dir is stored or lost. */
void wb_journal_done(struct wb_cache *wb, struct wb_dir *dir);
/** Unlike the others, this takes the lock itself. */
MAY_YIELD void wb_journal_fates(struct wb_cache *wb, struct wb_dir *dir);
/** Returns the record that replaces @old, which may be NULL. */
struct wb_loss_record *wb_journal_loss(struct wb_cache *wb, struct wb_loss_record *old, daos_obj_id_t oid, unsigned kinds,
				       uid_t uid);
/** Takes NULL, and returns NULL. */
void *wb_journal_free(struct wb_cache *wb, void *record);

/* ---- wb_space.c: does the pool have free space for dirty data? These need the lock. ---- */

/** Starts a query of the pool's free space in the background, if one is due. */
void wb_space_query(struct wb_cache *wb);
bool wb_has_space(const struct wb_cache *wb);

/* ---- wb_lease.c: leases and background tasks. These need the lock. ---- */

/** Queues a dirty directory for flushing. With @now it does not wait for further changes. */
void wb_dir_queue(struct wb_cache *wb, struct wb_dir *dir, bool now);
/** Starts a batch if one is due. Call it when a program moves on to a clean name, so that it will not wait for that batch. */
void wb_batch_start_if_due(struct wb_cache *wb, struct wb_dir *dir);
/** Queues @file to be destroyed. Takes over the caller's reference. */
void wb_delete_queue(struct wb_cache *wb, struct wb_file *file);
/** Takes over the lease of a dead process, only to flush and return it. Returns its directory, or NULL if there is no memory. */
struct wb_dir *wb_lease_adopt(struct wb_cache *wb, const struct wb_dir_record *record);
/** Starts to end @lease: a background task flushes its directories and returns it. */
void wb_lease_end(struct wb_cache *wb, struct wb_lease *lease);
/** Flushes the expired leases that have claims. Drops the lock meanwhile. */
MAY_YIELD int wb_expired_claims_flush(struct wb_cache *wb) MUST_CHECK;
/** Ends @lease and waits until it is returned. Drops the lock meanwhile. */
MAY_YIELD int wb_lease_end_wait(struct wb_cache *wb, struct wb_lease *lease) MUST_CHECK;
