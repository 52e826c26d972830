/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a mount keeps under its leases. A directory is *lent* by the engines, or it was *made* below a lent one: then nobody can
 * reach it but through that, and the one lease covers it. The same holds for files that were made under a lease.
 *
 * Invariants:
 *  1. All is under dfs_leases.lock, which is dropped to wait and to ask engines. Who does keeps a reference, and looks again.
 *  2. Memory answers only while the lease lasts, and takes changes only until it begins to end. It is given back when nothing
 *     below it is unsent.
 *  3. A directory has one batch at a time, whose names do not change. It is stored whole: after the bytes of its files, and after
 *     the batches of the directories that it removes.
 *  4. A batch replaces only what memory knew: the lease says so, or it is compared.
 *  5. What lost its name is destroyed only after that is stored, by this mount.
 *  6. Nothing is learnt from engines while a call of this mount changes the directory there.
 *  7. A change of mode or owner is stored before what is written through the same object afterwards.
 */
#pragma once

#include "base/hash.h"
#include "base/list.h"
#include "base/planted.h"
#include "dfs/dfs_lease.h"
#include "ult/ult.h"

#define KEPT_SLOT_NR    1024u
#define KEPT_DEPTH_MAX  32u           /* of directories that were made, below the lent one */
#define KEPT_WEIGHT     256u          /* of changes: so much is sent without waiting for more */
#define KEPT_HELD_BYTES (8u << 20)    /* of a mount: engines lend only while they have room for more */
#define KEPT_FILE_BYTES (1020u << 10) /* larger files are written as they come; less than the first write of one */

struct kept_lease {
	d_list_t      link; /**< in dfs_leases.leases, oldest first */
	dfs_t        *dfs;
	uint32_t      refs;
	d_list_t      dirs; /**< the lent one, then the others as they were made */
	daos_handle_t oh;
	uint64_t      serial;
	uint64_t      until_ns; /**< by plat_boot_ns(); 0: it does not count */
	uint64_t      used_ns, retry_ns;
	bool          asked;     /**< engines may have it noted */
	bool          ending;    /**< it takes no more changes */
	bool          finishing; /**< somebody is taking it, or sends the rest and gives it back */
	bool          over;
};

struct kept_dir {
	struct d_hash_node node; /**< in dfs_leases.dirs, while it has a lease */
	daos_obj_id_t      oid;
	uint32_t           refs, depth;
	struct kept_lease *lease; /**< NULL: it is forgotten */
	d_list_t           link;
	d_list_t           turn; /**< in dfs_leases.waiting or .due while there is something to send */
	daos_obj_id_t      parent_oid;
	char              *name;  /**< there */
	struct kept_name  *entry; /**< of one that was made, while it has a name */
	struct d_hash      names;
	d_list_t           changed, batch;    /**< struct kept_name */
	d_list_t           gone, batch_gone;  /**< struct kept_file: what these changes have taken the name of */
	uint32_t           weight, there_nr;  /**< of the changes; names that may be there */
	uint64_t           changed_ns;        /**< since when there is something to send */
	uint64_t           taken_nr, done_nr; /**< batches */
	struct timespec    mtime;
	daos_epoch_t       epoch;                   /**< of its last batch */
	bool               complete;                /**< a name that is not known is not there */
	bool               is_due, sending, unsure; /**< unsure: an earlier try of the batch may be stored */
	bool               touched, removed;
	bool               confirmed;                    /**< its entry was found after the lease was granted */
	bool               passed;                       /**< a call has changed it at the engines: `epoch' is not its newest */
	bool               time_set;                     /**< mtime is what a program has asked for */
	bool               cut;                          /**< its name is lost */
	bool               knows_time, time_due, timing; /**< mtime counts; its entry is to get it, is getting it */
};

enum kept_state { KEPT_UNKNOWN, KEPT_MISSING, KEPT_THERE };

struct kept_name {
	struct d_hash_node node;
	d_list_t           link; /**< empty: the engines have the same */
	struct kept_dir   *dir;
	enum kept_state    state;
	struct dfs_entry   entry; /**< owns its value */
	uint32_t           turn;  /**< goes up with each call that changes it in the engines */
	bool               in_batch;
	bool               listed; /**< `entry' has its type and object: it is there, or unknown in attributes only */
	bool               plain;  /**< it has no extended attributes */
	uint32_t           fields; /**< of a change: only these are sent; 0: all of it */
	bool               had;    /**< of a change: the engines have an entry, this one: */
	bool               had_dir;
	daos_obj_id_t      had_oid;
	struct timespec    had_ctime;
	struct kept_file  *file;  /**< a reference; NULL: not made under this lease */
	struct kept_dir   *child; /**< the same, borrowed */
	char               text[];
};

enum kept_data {
	KEPT_HELD,    /**< its bytes are in memory, and its name is unsent or gone */
	KEPT_SENDING, /**< they are on their way, and do not change */
	KEPT_SENT,    /**< size and time are known still */
	KEPT_FREE,    /**< the engines know all */
	KEPT_LOST,
};

/** A file that was made under a lease, or anything whose removal is unsent. */
struct kept_file {
	struct d_hash_node   node; /**< in dfs_leases.files */
	d_list_t             link; /**< gone, to be destroyed, or spared */
	daos_obj_id_t        oid;
	mode_t               mode;
	uint32_t             refs;
	enum kept_data       data;
	char                *buf;
	size_t               size, room;
	daos_size_t          chunk_size;
	struct timespec      mtime;
	_Atomic daos_epoch_t epoch;    /**< at which its bytes were stored */
	bool                 has_data; /**< there may be something to destroy */
	bool                 named;    /**< a batch has stored a name for it */
	bool                 leaving;  /**< its removal is unsent */
	bool                 stays;    /**< that was lost */
	bool                 unwanted; /**< nobody has it open any more */
	struct kept_name    *name;     /**< NULL: none in memory */
	struct kept_dir     *as_dir;   /**< a reference: of a directory that is leaving */
};

/** Of all directories with one hash. */
struct kept_slot {
	uint32_t call_nr, turn; /**< calls that change them in the engines; goes up with each */
	uint64_t refused_ns;    /**< no lease is asked for until then */
};

struct dfs_leases {
	struct ult_mutex lock;
	struct ult_cond  changed, clock_wake;
	dfs_t           *dfs;
	dfs_spawn_t      spawn;
	dfs_kept_cb_t    watch; /**< NULL: none */
	void            *watch_arg;
	struct d_hash    dirs, files;
	d_list_t         leases;
	d_list_t         waiting, due; /**< struct kept_dir: oldest first; to be sent at once */
	d_list_t         doomed;       /**< struct kept_file, to be destroyed */
	d_list_t         spared;       /**< the same, open still: their removal was lost */
	uint32_t         lease_nr, name_nr, sender_nr;
	uint32_t         debt_nr; /**< changes that are unsent, and what is to be destroyed */
	uint64_t         held_bytes, serial;
	uint64_t         changed_ns, doomed_ns; /**< of the last change of a name; since when something is to be destroyed */
	uint64_t         full_ns;               /**< a pool was full: no lease until then */
	uint64_t         roomy_ns;              /**< all targets had room: bytes are held until then */
	uint64_t         look_ns;               /**< when that is asked again; UINT64_MAX: it is being asked */
	bool             has_clock, stopping;
	struct d_hash    losses;          /**< dfs_loss.c */
	uint64_t         loss_nr;         /**< since the mount began */
	bool             loss_unrecorded; /**< there was no memory for a record */
	struct kept_slot slots[KEPT_SLOT_NR];
};

/* ---- dfs_kept.c: records. With the lock held, but for the first. ---- */

void kept_lock(struct dfs_leases *ls);
void kept_unlock(struct dfs_leases *ls);
/** Until @cond is told, or for @ns; the lock is dropped meanwhile. */
void kept_wait(struct dfs_leases *ls, struct ult_cond *cond, uint64_t ns);

void              kept_tables_init(struct dfs_leases *ls);
struct kept_slot *kept_slot(struct dfs_leases *ls, daos_obj_id_t oid);
bool              kept_is_valid(const struct kept_dir *dir);
bool              kept_takes_changes(const struct dfs_leases *ls, const struct kept_dir *dir);
bool              kept_has_unsent(const struct kept_dir *dir);

struct kept_dir *kept_dir_find(struct dfs_leases *ls, daos_obj_id_t oid);
/** NULL: no memory */
struct kept_dir *kept_dir_new(struct dfs_leases *ls, struct kept_lease *lease, daos_obj_id_t oid, daos_obj_id_t parent,
			      const char *name);
/** Enough of one to find its entry. */
dfs_obj_t kept_dir_object(const struct dfs_leases *ls, const struct kept_dir *dir);
/** It is where @obj says. Without memory it keeps its old name. */
void kept_dir_follow(struct kept_dir *dir, const dfs_obj_t *obj);
/** It has nothing unsent. */
void kept_dir_forget(struct dfs_leases *ls, struct kept_dir *dir);
void kept_dir_put(struct kept_dir *dir);

struct kept_name *kept_name_find(const struct kept_dir *dir, const char *text);
/** What is known of one that has no record. NULL: no memory */
struct kept_name *kept_name_get(struct dfs_leases *ls, struct kept_dir *dir, const char *text);
/** Frees its value. */
void kept_name_set(struct kept_name *name, enum kept_state state);
/** The engines have an entry of it for the same file: no more than attributes are unsent. */
bool kept_name_is_stored(const struct kept_name *name);
/** Its file is the engines' from here on. */
void kept_name_disown(struct dfs_leases *ls, struct kept_name *name);
/** It has no change that is unsent any more. May free it. */
void kept_name_settle(struct dfs_leases *ls, struct kept_name *name);

struct kept_file *kept_file_find(struct dfs_leases *ls, daos_obj_id_t oid);
/** With a reference. NULL: no memory */
struct kept_file *kept_file_new(struct dfs_leases *ls, daos_obj_id_t oid, mode_t mode);
void              kept_file_put(struct dfs_leases *ls, struct kept_file *file);
/** To a state in which it has no bytes in memory. */
void kept_file_become(struct dfs_leases *ls, struct kept_file *file, enum kept_data data);
/** Its entry gets the time that is known here. */
void kept_file_stamp(const struct kept_file *file);
/** The time of a change that is made now, through @obj. */
struct timespec kept_now(dfs_obj_t *obj);

/* ---- dfs_batch.c: sending. With the lock held, which is dropped meanwhile; the caller has a reference. ---- */

/** Until the changes that it has now are stored, or lost. An error: they stay unsent. */
int kept_dir_send(struct dfs_leases *ls, struct kept_dir *dir) MUST_CHECK;
/** The same for one batch, the one that is taken if there is one. */
int kept_batch_send(struct dfs_leases *ls, struct kept_dir *dir) MUST_CHECK;
/** Its changes so far become a batch. False: there are none, or it has one. Keeps the lock. */
bool kept_batch_take(struct kept_dir *dir);
/** As kept_dir_send(), for the names above it that were made here; @all: and for its own. */
int kept_way_send(struct dfs_leases *ls, struct kept_dir *dir, bool all) MUST_CHECK;
/** Its entry gets its time, if it has nothing unsent. */
void kept_time_send(struct dfs_leases *ls, struct kept_dir *dir);
/** The bytes of a file that has no name. */
int kept_file_send(struct dfs_leases *ls, struct kept_file *file) MUST_CHECK;

/* ---- dfs_loss.c: what fsync has to report. With the lock held. ---- */

enum kept_loss {
	KEPT_LOSS_OWN = 1 << 0,    /**< the next fsync of this file or directory fails */
	KEPT_LOSS_INSIDE = 1 << 1, /**< the next fsync of this directory or of any file in it fails */
	KEPT_LOSS_ORPHAN = 1 << 2, /**< no stored name leads to this directory: every fsync of it, or in it, fails */
};
#define KEPT_LOSS_DIR (KEPT_LOSS_OWN | KEPT_LOSS_INSIDE)

void kept_losses_init(struct dfs_leases *ls);
void kept_losses_fini(struct dfs_leases *ls);
/** @param kinds  set of enum kept_loss */
void kept_loss_note(struct dfs_leases *ls, daos_obj_id_t oid, unsigned kinds);
bool kept_is_orphan(struct dfs_leases *ls, daos_obj_id_t dir);
/** Must an fsync of @obj fail? Losses that are reported only once are cleared. */
bool kept_loss_report(struct dfs_leases *ls, const dfs_obj_t *obj);

/* ---- dfs_room.c: is there room for what is not sent yet? With the lock held. ---- */

/** Has it asked, if that is due. */
void kept_room_look(struct dfs_leases *ls);
bool kept_has_room(const struct dfs_leases *ls);

/* ---- dfs_lease.c: leases and the work in the background. With the lock held. ---- */

/** It has something to send. @now: no use in waiting for more */
void kept_dir_queue(struct dfs_leases *ls, struct kept_dir *dir, bool now);
/** Programs go on to another name of it: a good moment for a batch, since they would wait for a name that is in one. */
void kept_dir_turn(struct dfs_leases *ls, struct kept_dir *dir);
/** Takes the reference. */
void kept_doom(struct dfs_leases *ls, struct kept_file *file);
/** In the background. */
void kept_lease_end(struct dfs_leases *ls, struct kept_lease *lease);
/** The same, until it is over; the lock is dropped meanwhile. */
int kept_lease_end_wait(struct dfs_leases *ls, struct kept_lease *lease) MUST_CHECK;
