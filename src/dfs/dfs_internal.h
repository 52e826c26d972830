/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the files of libdfs share. docs/internals/formats/dfs.md draws what is stored.
 *
 * Every single operation preserves the following rules of the namespace.
 *
 * Invariants, checked by dfs_inode_update_check_invariants():
 *   1. An entry is either complete or absent, because one conditional update inserts all of it.
 *   2. An update of an entry has the condition that the entry exists. A change that arrives after an unlink therefore does not
 *      bring the name back.
 *   3. A created file has a name until it is unlinked. A crash during a rename never leaves it without a name. A regular file
 *      without a name is on the list of orphans (orphans/README.md).
 *   4. An entry in a table counts the pointers to it, and both change in one transaction. The entry stays in the table until it
 *      has no name.
 *   5. No name is added to a directory that was removed, and no directory is its own ancestor (dfs_record.h).
 *
 * Items 3 to 5 are about stored state. tests/unit/dfs/dfs_faults_test.c covers them by failing each request of each operation,
 * and dfs_clients_test.c by letting two clients meet.
 */
#pragma once

#define D_LOGFAC LOG_FAC_DFS
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <daos.h>
#include <daos_fs.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "client/client_internal.h"
#include "container/cont_losses.h"
#include "dfs/dfs_ext.h"
#include "dfs/dfs_format.h"
#include "dfs/dfs_progressive.h"
#include "dfs/dir/dfs_split.h"

#define DFS_SYMLINK_DEPTH_MAX 40

/** Whether a file was written through an open object since its charge was made its size. */
enum dfs_unsettled { DFS_SETTLED, DFS_WRITTEN /**< with no sign of quotas */, DFS_UNSETTLED };

/** Where an entry is. */
struct dfs_place {
	daos_obj_id_t dir;
	char          name[DFS_MAX_NAME + 1];
};

/** An open object. Immutable but for the name it was opened by. */
struct dfs_obj {
	dfs_t           *dfs;
	daos_obj_id_t    oid;
	daos_handle_t    oh;    /**< array of a file, object of a directory, else invalid */
	mode_t           mode;  /**< when it was opened */
	int              flags; /**< O_RDONLY or O_RDWR */
	daos_size_t      chunk_size; /**< of a file; of a directory: of its new files, 0: default */
	daos_oclass_id_t oclass;     /**< of a directory: of what is made in it, 0: default */
	char            *value; /**< of a symbolic link */
	daos_obj_id_t    parent_oid;
	char             name[DFS_MAX_NAME + 1]; /**< in the parent */
	_Atomic bool     in_table;               /**< its entry is known to be there, not under its name */
	_Atomic bool     has_acl;                /**< as its entry said when it was last fetched */
	_Atomic bool     by_name_only;           /**< it is not looked for under another name: dfs_obj_follow_renames() */
	_Atomic bool     displaced;              /**< its entry was last found under another name */

	_Atomic enum dfs_orphan_kind orphan; /**< its entry is known to be on the list of orphans */

	struct dfs_trail *trail;          /**< of a directory, a reference: dfs_record.h */
	_Atomic bool      record_doubted; /**< of a directory: its record may be missing, so the next insert reads it */

	_Atomic daos_epoch_t tx_at; /**< the newest change through it that @oh has not seen: in a transaction, or in memory */
	struct wb_file      *wb_file; /**< a reference; NULL: not a file that was created under a lease */

	_Atomic uint32_t perm_change_nr, perm_flushed_nr; /**< changes of its mode or owner in memory; those known to be sent */
	daos_obj_id_t    perm_dir;                        /**< where the last one was made */

	_Atomic uint64_t named_at; /**< It had a name at this dfs_session_now(), or later. 0: a pin must check that */
	_Atomic bool     is_kept;  /**< dfs_keep_open() has pinned it */

	_Atomic uint64_t findable_ns; /**< A diff from a state before this time can find the file's name: diff/diff_hint.h. */

	bool         is_created; /**< the call that opened it has created it */
	_Atomic bool is_polled;  /**< of a directory: its last stat got no read lease, and found no change */
	_Atomic long mtime_nsec; /**< of a directory, at that stat */
	_Atomic bool is_large;   /**< of a directory: it had too many names when its subdirectories were last counted */

	_Atomic uint32_t end_checked_at; /**< the version of the pool map under which dfs_loss_check_end() has last succeeded */
	_Atomic uint32_t end_noted_at;   /**< the same for dfs_loss_before_write() */

	_Atomic enum dfs_unsettled unsettled;
	_Atomic uint64_t           charged_bytes, charged_ns; /**< of a file under quotas: as last seen, and when */
	uint64_t                   size_intent, size_intent_ns; /**< its ID or 0, and when it was stored; under dfs_ledger_lock() */
};

struct dfs_handles; /* of dfs_connect(): dfs_connect.c */
struct dfs_ledger;  /* quota_ledger.c */

struct dfs {
	daos_handle_t       poh, coh;
	bool                writable;
	bool                reads_copy; /**< It reads a follower's copy, where each entry has the right mtime. */
	uint32_t            mode; /**< DFS_RELAXED or DFS_BALANCED */
	dfs_attr_t          attr;
	daos_oclass_hints_t file_hint, dir_hint;
	bool                sorts_new_dirs;   /**< dfs_sort_new_dirs() was called */
	bool                keeps_dirs_whole; /**< dfs_keep_dirs_whole() was called */
	daos_obj_id_t       super_oid;
	daos_handle_t       super_oh;
	_Atomic bool        raised; /**< the superblock is known to have DFS_SB_VERSION_LINKS, or more */
	_Atomic unsigned    features;                     /**< bits of enum dfs_feature */
	_Atomic uint64_t            full_until_ns;                /**< see dfs_orphans_note_full() */
	struct dfs_reaper          *reaper;
	struct dfs_ledger  *ledger;
	struct wb_cache    *wb;   /**< NULL: each change goes to the engines at once */
	dfs_obj_t           root; /**< entry "/" of the super object */
	char               *prefix; /**< NULL: none */
	struct dfs_handles *handles; /**< NULL: mounted by dfs_mount() */
	daos_epoch_t        snap;    /**< 0, or the snapshot that is seen; @coh is the mount's own then */
	uint64_t                    pin;     /**< 0, or the pin that keeps the moment @snap */
	bool                        ignores_lost_names;
	pthread_mutex_t     lock;    /**< of what follows, and of the places of open objects: dfs_obj_place() */
	struct cont_losses          losses;  /**< as last fetched by dfs_loss.c */
	uint64_t                    losses_rollback_nr;
	const struct accepted_loss *oid_loss; /**< the newest one before oid_lo was reserved */
	uint64_t            oid_lo; /**< numbers of new objects: 0 none reserved yet */
	uint32_t            oid_hi;
	struct dfs_filling *fillings; /**< of dfs_progressive.c; NULL until it is needed */
	uint32_t            pool_gets, cont_gets;

	_Atomic(struct dfs_session *) session; /**< NULL: it has none */

	struct dfs_read_leases *read_leases; /**< NULL: it has none */
	struct read_memo       *read_memo;   /**< likewise */

	struct dfs_record_numbers *record_numbers; /**< of dfs_record.c; NULL until it is needed */

	const _Atomic uint64_t *kept_state_ns; /**< in the struct dc_cont of @coh, which every open object keeps alive */
	const _Atomic uint32_t *notice;        /**< in the same */
};

static inline bool
dfs_is_root(const dfs_t *dfs, daos_obj_id_t oid)
{
	return dfs_same_oid(oid, dfs->root.oid);
}

/** 0, or EINVAL for flags that are not a way to open. */
int dfs_open_mode(int flags, unsigned int *ret_mode) MUST_CHECK;
/** EINVAL no name, "." or ".." or with a slash; ENAMETOOLONG */
int dfs_name_check(const char *name) MUST_CHECK;
/** EPERM the mount is read-only. */
static inline int
dfs_write_check(const dfs_t *dfs)
{
	return dfs->writable ? 0 : EPERM;
}
/** Is what is there of the type that is wanted (0: any)? ELOOP | EISDIR | ENOTDIR | EINVAL */
int dfs_type_check(mode_t want, mode_t have) MUST_CHECK;
/** 0 if @parent (NULL: the root, put into *@parent) is a directory of this mount. */
int dfs_parent_check(dfs_t *dfs, dfs_obj_t **parent) MUST_CHECK;

/** ID of a new object of @parent. @param cid 0: as the parent or the mount say */
int dfs_oid_new(dfs_t *dfs, const dfs_obj_t *parent, mode_t type, daos_oclass_id_t cid,
		daos_obj_id_t *ret_oid) MUST_CHECK;

/** The class bits of the ID of a new object, from everything that has a say. */
int dfs_oid_class(dfs_t *dfs, const dfs_obj_t *parent, mode_t type, daos_oclass_id_t cid,
		  daos_obj_id_t *oid) MUST_CHECK;

/** What files or directories get where nothing is said. */
int dfs_default_oclass(dfs_t *dfs, mode_t type, daos_oclass_id_t *ret_cid) MUST_CHECK;
/** Of a new file system: files get erasure code where nothing else is said and the pool has room, and chunks of whole stripes. */
int dfs_attr_choose(daos_handle_t coh, bool has_chunk_size, dfs_attr_t *attr) MUST_CHECK;

/* ---- entries: dfs_entry.c ---- */

/** Fetch an entry, or a pointer; with @value the text of a symbolic link as well (freed by the caller). ENOENT */
int dfs_entry_fetch(daos_handle_t parent_oh, const char *name, bool value,
		    struct dfs_entry *ret_entry) MUST_CHECK;
/** The same in a transaction. Also ERESTART: it was changed since the transaction's first look */
int dfs_entry_fetch_tx(daos_handle_t parent_oh, daos_handle_t th, const char *name, bool value,
		       struct dfs_entry *ret_entry) MUST_CHECK;
/**
 * Run @fn in a transaction, and again while others change what it looked at. What it returns other than 0 ends it, and nothing
 * is changed. EBUSY: they do not stop
 */
int dfs_tx_run(dfs_t *dfs, int (*fn)(daos_handle_t th, void *arg), void *arg) MUST_CHECK;
/** The same for changes of names in two directories, or twice the same, which learn when that was: dfs_obj_changed_at(). */
int dfs_tx_run_in(dfs_obj_t *dir1, dfs_obj_t *dir2, int (*fn)(daos_handle_t th, void *arg), void *arg) MUST_CHECK;
/** The same for a transaction that inserts a name into @dir without reading it first. EEXIST | EUSERS: OBJ_RC_CROWDED */
int dfs_tx_run_insert(dfs_obj_t *dir, int (*fn)(daos_handle_t th, void *arg), void *arg) MUST_CHECK;
/** Blocks a thread and yields a ULT, as all calls that wait for engines do. */
void dfs_pause(uint64_t ns);
void dfs_obj_note_change(dfs_obj_t *obj, daos_epoch_t epoch);
/** The inode as it is stored, and whether there is the text of a link. ENOENT */
int dfs_entry_fetch_raw(daos_handle_t parent_oh, const char *name, uint8_t ret_bytes[DFS_INODE_BYTES],
			bool *ret_is_link) MUST_CHECK;
/** These do not check that the directory still exists: see dfs_dir_insert() and dfs_dir_require(). EEXIST */
int dfs_entry_insert(daos_handle_t parent_oh, const char *name, const struct dfs_entry *entry) MUST_CHECK;
int dfs_entry_insert_tx(daos_handle_t parent_oh, daos_handle_t th, const char *name, const struct dfs_entry *entry) MUST_CHECK;
/** The same with extended attributes. */
int dfs_entry_insert_with(daos_handle_t parent_oh, daos_handle_t th, const char *name, const struct dfs_entry *entry,
			  const struct dfs_xattr *xattrs, uint32_t xattr_nr) MUST_CHECK;
/** Change the fields of @fields (DFS_FIELD_* bits). ENOENT, also of a pointer */
int dfs_entry_change(daos_handle_t parent_oh, const char *name, uint32_t fields,
		     const struct dfs_entry *entry) MUST_CHECK;
/** The same in a transaction. */
int dfs_entry_change_tx(daos_handle_t oh, daos_handle_t th, const char *name, uint32_t fields,
			const struct dfs_entry *entry) MUST_CHECK;
/** As daos_obj_update() of what is in an entry: the directory's time of modification stays. Returns a DER. */
int dfs_quiet_update(daos_handle_t parent_oh, daos_handle_t th, uint64_t conds, d_iov_t *dkey, unsigned nr, daos_iod_t *iods,
		     d_sg_list_t *sgls) MUST_CHECK;
/** ENOENT */
int dfs_entry_remove(daos_handle_t parent_oh, daos_handle_t th, const char *name) MUST_CHECK;

/** An entry with all that hangs from it, extended attributes included. */
struct dfs_entry_image;
int  dfs_image_load(daos_handle_t parent_oh, daos_handle_t th, const char *name, struct dfs_entry_image **ret_image) MUST_CHECK;
void dfs_image_free(struct dfs_entry_image *image);
struct dfs_entry *dfs_image_entry(struct dfs_entry_image *image);
/** As a new name. EEXIST */
int dfs_image_insert(daos_handle_t parent_oh, daos_handle_t th, const char *name, struct dfs_entry_image *image) MUST_CHECK;
/** In place of the entry there, whose @old extended attributes go. ENOENT */
int dfs_image_replace(daos_handle_t parent_oh, daos_handle_t th, const char *name, struct dfs_entry_image *image,
		      const struct dfs_entry_image *old) MUST_CHECK;

/** The same with an entry that has no extended attributes. */
int dfs_entry_replace(daos_handle_t parent_oh, daos_handle_t th, const char *name, const struct dfs_entry *entry,
		      const struct dfs_entry_image *old) MUST_CHECK;

/** A name for @oid, whose entry is in its table. @param old  what it replaces; NULL: a new name. EEXIST | ENOENT */
int dfs_pointer_write(daos_handle_t parent_oh, daos_handle_t th, const char *name, daos_obj_id_t oid,
		      const struct dfs_entry_image *old) MUST_CHECK;

/* ---- tables: dfs_table.c ---- */

/** A dkey of an open object. */
struct dfs_row {
	daos_handle_t oh;
	char          key[18];
};
/** As dfs_entry_change_tx(), but it counts as a change of the table. */
int dfs_row_change(const struct dfs_row *row, daos_handle_t th, uint32_t fields, const struct dfs_entry *entry) MUST_CHECK;
/** Writes @entry to row @to, with the extended attributes of dkey @key of @oh, if not NULL. @th must depend on that dkey. */
int dfs_entry_copy(daos_handle_t oh, const char *key, const struct dfs_entry *entry, daos_handle_t th,
		   const struct dfs_row *to) MUST_CHECK;
/** What rows are about: the first letter of their keys. */
enum dfs_row_kind {
	DFS_ROW_ENTRY = 'e',      /**< by inode number */
	DFS_ROW_LOCKS = 'l',      /**< the same */
	DFS_ROW_PLACE = 'p',      /**< the same */
	DFS_ROW_HOLDS = 'o',      /**< the same; only earlier releases write them */
	DFS_ROW_HOLDER = 'h',     /**< by its ID */
	DFS_ROW_CHARGE = 'q',     /**< by inode number */
	DFS_ROW_FENCE = 'f',      /**< by the number of the copy: dfs_txn.h */
	DFS_ROW_PATH_LEASE = 'm', /**< only number 0: dfs_path_lease.h */
	DFS_ROW_MESSAGE = 'v',    /**< in the outbox: dfs_outbox.h */
	DFS_ROW_DIR = 'd',        /**< by inode number; from here on of quotas, in the super object */
	DFS_ROW_PATH = 'n',       /**< the same */
	DFS_ROW_USER = 'u',
	DFS_ROW_GROUP = 'g',
	DFS_ROW_USAGE = 'j',  /**< by a random ID: a change that the accounts lack */
	DFS_ROW_INTENT = 'i', /**< the same: quota_intent.h */
	DFS_ROW_DOOMED = 'x', /**< by inode number: its charge is to be dropped */
};
/** Sends no request. */
int  dfs_row_open(dfs_t *dfs, enum dfs_row_kind kind, uint64_t number, struct dfs_row *ret_row) MUST_CHECK;
void dfs_row_close(struct dfs_row *row);
/** The value of a row that is no entry. @param bytes  [in] room [out] its size. ENOENT | ERANGE */
int  dfs_row_get(const struct dfs_row *row, daos_handle_t th, void *buf, size_t *bytes) MUST_CHECK;
/** @param cond  0, or DAOS_COND_DKEY_* */
int  dfs_row_put(const struct dfs_row *row, daos_handle_t th, uint64_t cond, const void *buf, size_t bytes) MUST_CHECK;
/** ENOENT */
int  dfs_row_remove(dfs_t *dfs, enum dfs_row_kind kind, uint64_t number) MUST_CHECK;
/** The table that has the rows of @number. The numbers below DFS_TABLE_NR give each table once. */
daos_obj_id_t dfs_table_oid(const dfs_t *dfs, uint64_t number);
/** The parts of the list of orphans and of the outbox count as tables. */
bool dfs_oid_is_table(daos_obj_id_t oid);

/* ---- where entries are: dfs_place.c ---- */

struct dfs_place dfs_place_of(daos_obj_id_t dir, const char *name);
/** Where @obj was opened, or was last known to be. It is safe against a concurrent dfs_obj_rename(). */
struct dfs_place dfs_obj_place(const dfs_obj_t *obj);
/** Reads the place that is stored under dkey @key. ENOENT: there is none, or it makes no sense */
int dfs_place_get(daos_handle_t oh, daos_handle_t th, const char *key, struct dfs_place *ret_place) MUST_CHECK;
/** Stores a place. The modification time of the object stays. */
int dfs_place_put(daos_handle_t oh, daos_handle_t th, const char *key, const struct dfs_place *place) MUST_CHECK;
/** Where @obj was put by its last rename. Only the entry there can say whether that is still true. ENOENT: nothing is noted */
int dfs_place_noted(dfs_obj_t *obj, daos_handle_t th, struct dfs_place *ret_place) MUST_CHECK;
/** Transaction @th moves @entry to @place. This notes the place, so that clients that have it open find it. Flags @entry. */
int dfs_place_moved(dfs_t *dfs, daos_handle_t th, struct dfs_entry *entry, const struct dfs_place *place) MUST_CHECK;
/** Does the name at @place belong to @oid? ENOENT */
int dfs_place_confirm(dfs_t *dfs, daos_handle_t th, const struct dfs_place *place, daos_obj_id_t oid) MUST_CHECK;

/* ---- quotas: quota_ledger.c ---- */

/** NULL: no memory */
struct dfs_ledger *dfs_ledger_create(void);
void               dfs_ledger_destroy(struct dfs_ledger *ledger);
/** A new mount is about to read the superblock, which says all that earlier notices do. */
void dfs_ledger_skip_notices(dfs_t *dfs);
/** There is a sign that the container has quotas. */
void dfs_ledger_hint(dfs_t *dfs);

/* ---- data: dfs_file.c ---- */

/** Of a file that is open to write. EDQUOT */
int dfs_size_set(dfs_obj_t *obj, daos_size_t size) MUST_CHECK;

/* ---- hard links: dfs_link.c ---- */

/** If @entry is a pointer, it becomes the entry that it points to. ENOENT */
int dfs_entry_follow(dfs_t *dfs, bool value, struct dfs_entry *entry) MUST_CHECK;
/** dfs_entry_fetch() that follows a pointer. */
int dfs_entry_find(dfs_t *dfs, daos_handle_t parent_oh, const char *name, bool value, struct dfs_entry *ret_entry) MUST_CHECK;
/** The same in an open directory, which may be in the write-back cache. */
int dfs_name_find(dfs_obj_t *dir, const char *name, bool value, struct dfs_entry *ret_entry) MUST_CHECK;
/** What a call does to an entry in the engines. */
enum dfs_use { DFS_USE_READ, DFS_USE_ATTRS, DFS_USE_XATTRS, DFS_USE_NAME };
/** Works on the entry of @obj, dkey @key of @oh. ENOENT: it is not there */
typedef int (*dfs_entry_fn_t)(dfs_obj_t *obj, daos_handle_t oh, const char *key, void *arg);
/** Run @fn where the entry of an open object is: under its present name, in its table, or on the list of orphans. ENOENT */
int dfs_with_entry(dfs_t *dfs, dfs_obj_t *obj, enum dfs_use use, dfs_entry_fn_t fn, void *arg) MUST_CHECK;
/**
 * Transaction @th is about to remove or replace @entry, which is at @name of @oh. Call this before it changes the name.
 * @param ret_gone  found: it was the last name
 */
int dfs_name_dropped_at(dfs_t *dfs, daos_handle_t th, daos_handle_t oh, const char *name, const struct dfs_entry *entry,
			struct dfs_gone *ret_gone) MUST_CHECK;
/** Describes the data to destroy after a file has lost @entry, which was its last name. */
struct dfs_gone dfs_gone_of(const struct dfs_entry *entry);
/** Transaction @th moves the name that has @entry. */
int dfs_name_moved(dfs_t *dfs, daos_handle_t th, struct dfs_entry *entry) MUST_CHECK;

/* ---- extended attributes: dfs_xattr.c ---- */

/** Called with each attribute's akey and the bytes of its stored value; not 0 ends the walk. */
typedef int (*dfs_xattr_cb_t)(void *arg, const char *akey, daos_size_t bytes);
/** ENOENT: there is no entry, or a pointer */
int dfs_xattr_each(daos_handle_t parent_oh, daos_handle_t th, const char *name, dfs_xattr_cb_t cb, void *arg) MUST_CHECK;

/* ---- objects: dfs_obj.c, dfs_open.c, dfs_walk.c ---- */

/** Open what an entry stands for. */
int dfs_obj_from_entry(dfs_t *dfs, daos_obj_id_t parent_oid, const char *name, int flags,
		       const struct dfs_entry *entry, dfs_obj_t **ret_obj) MUST_CHECK;
/** As much of its entry as dfs_obj_from_entry() needs. */
struct dfs_entry dfs_obj_as_entry(const dfs_obj_t *obj);
/** Its entry has DFS_SIZE_ACL. */
void dfs_obj_acl_seen(dfs_obj_t *obj);
/** Close what an object holds, not the memory of it. */
int dfs_obj_close_handle(dfs_obj_t *obj) MUST_CHECK;
/** The object of the directory @obj has its entry in; closed with daos_obj_close(). */
int dfs_parent_open(dfs_t *dfs, const dfs_obj_t *obj, bool write, daos_handle_t *ret_oh) MUST_CHECK;
/** For a dfs_entry_fn_t: fetch the entry. ENOENT: it is gone, a pointer, or another file's by now */
int dfs_obj_entry(dfs_obj_t *obj, daos_handle_t oh, const char *key, struct dfs_entry *ret_entry) MUST_CHECK;
/** The same in transaction @th, whose commit then fails if the name has got another file. */
int dfs_obj_entry_tx(dfs_obj_t *obj, daos_handle_t oh, daos_handle_t th, const char *key, struct dfs_entry *ret_entry) MUST_CHECK;
/** dfs_entry_change() of an open object. */
int dfs_obj_change(dfs_t *dfs, dfs_obj_t *obj, uint32_t fields, const struct dfs_entry *entry) MUST_CHECK;
/** Walk @path from @start. O_NOFOLLOW: a link at the end is what is wanted. */
int dfs_walk(dfs_t *dfs, const dfs_obj_t *start, const char *path, int flags, dfs_obj_t **ret_obj) MUST_CHECK;
/** Open a name; follow it if it is a symbolic link and @flags have no O_NOFOLLOW. NULL: @parent */
int dfs_obj_find(dfs_t *dfs, dfs_obj_t *parent, const char *name, int flags, dfs_obj_t **ret_obj) MUST_CHECK;

/* ---- attributes: dfs_stat.c ---- */

/** @param oh  of the file or directory if it is open, else invalid */
int dfs_entry_stat(dfs_t *dfs, const struct dfs_entry *entry, daos_handle_t oh, struct stat *ret_st) MUST_CHECK;
struct client_array_usage;
/** The same without a request, for a file or directory whose @data the caller has learned from the engines. */
void dfs_entry_stat_with(dfs_t *dfs, const struct dfs_entry *entry, const struct client_array_usage *data, struct stat *ret_st);
/** Of what was made just now: nothing is asked of its object, which is empty. */
void dfs_entry_stat_new(dfs_t *dfs, const struct dfs_entry *entry, struct stat *ret_st);

/** Does the mode permit R_OK, W_OK, X_OK or F_OK (0)? For root, too: the store knows no users. EACCES */
int dfs_mode_check(mode_t mode, bool is_owner, bool is_in_group, int mask) MUST_CHECK;
/** dfs_access() of an open object. */
int dfs_obj_access(dfs_t *dfs, dfs_obj_t *obj, int mask) MUST_CHECK;

/* ---- directories: dfs_dir.c ---- */

int dfs_dir_is_empty(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, bool *ret_empty) MUST_CHECK;

/* ---- classes: dfs_class.c ---- */

/** Parse "file:max,dir:single". EINVAL */
int dfs_hints_parse(const char *hints, daos_oclass_hints_t *ret_file, daos_oclass_hints_t *ret_dir) MUST_CHECK;

/* ---- mounting: dfs_mount.c ---- */

/** What a file system gets where @given (may be NULL) says nothing. EINVAL */
int dfs_attr_check(const dfs_attr_t *given, dfs_attr_t *ret_attr) MUST_CHECK;
/** Super object and root directory, as the container's properties name them. ENOENT not yet | EINVAL no file system */
int dfs_roots_query(daos_handle_t coh, struct daos_prop_co_roots *ret_roots) MUST_CHECK;
/** IDs for both, of a class that suits the container. @param root_type  the object type of the root directory */
int dfs_roots_make(daos_handle_t coh, const dfs_attr_t *attr, enum daos_otype_t root_type,
		   struct daos_prop_co_roots *ret_roots) MUST_CHECK;
/** Makes the file system known: the last step of its creation. */
int dfs_roots_publish(daos_handle_t coh, const struct daos_prop_co_roots *roots) MUST_CHECK;
/**
 * @param features  bits of enum dfs_feature. A superblock that is replaced keeps its own, unless they are lost.
 * @param again     replace the superblock that is there; else EEXIST
 */
int dfs_super_create(daos_handle_t coh, const struct daos_prop_co_roots *roots, const dfs_attr_t *attr, unsigned features,
		     bool again) MUST_CHECK;
/** Before something is stored that older clients would damage: they do not mount the file system from now on. */
int dfs_super_raise(dfs_t *dfs) MUST_CHECK;
int dfs_super_version_set(dfs_t *dfs, unsigned version) MUST_CHECK;
/** The entry of the root directory. EEXIST */
int dfs_root_insert(daos_handle_t super_oh, const struct daos_prop_co_roots *roots) MUST_CHECK;
/** Mount the file system whose super object and root are @roots. The mode is left to the caller. */
int dfs_mount_roots(daos_handle_t poh, daos_handle_t coh, int flags, const struct daos_prop_co_roots *roots,
		    dfs_t **ret_dfs) MUST_CHECK;
/** The same without reading the super object. The mount can only walk the tree, because the chunk size of files is unknown. */
int dfs_mount_without_super(daos_handle_t poh, daos_handle_t coh, const struct daos_prop_co_roots *roots,
			    dfs_t **ret_dfs) MUST_CHECK;
/** Mount the file system as it was at a snapshot, to read. */
int dfs_mount_at(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, const struct daos_prop_co_roots *roots,
		 dfs_t **ret_dfs) MUST_CHECK;

/* ---- connecting: dfs_connect.c ---- */

/** Whether dfs_init() was called. */
bool dfs_is_init(void);
/** Let a mount close these handles in dfs_disconnect(). ENOMEM: they are still the caller's */
int dfs_handles_give(dfs_t *dfs, daos_handle_t poh, daos_handle_t coh) MUST_CHECK;
