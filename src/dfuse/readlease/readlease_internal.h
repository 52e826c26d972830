/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of this folder share. readlease_cache.c lists the invariants. */
#pragma once

#include "base/hash.h"
#include "dfs/session/dfs_read_leases.h"
#include "dfuse/dfuse.h"

/** The kernel has used a reply by then, or never will. Its timeouts begin only at that use. */
#define READLEASE_REPLY_NS NSEC_PER_SEC

/** A name that dfuse has cached. It can also say that the name does not exist. */
struct readlease_name {
	struct d_hash_node  node; /**< in readlease_dir.names, while the name is valid */
	d_list_t             link; /**< in readlease_dir.valid */
	struct readlease_dep dep;  /**< on its entry, or on the object of @dir if it does not exist */
	struct dfuse_inode *dir;
	daos_obj_id_t       oid; /**< nil: the name does not exist */
	uint64_t            ticket;

	struct readlease_loan *loan;       /**< NULL: none */
	uint64_t               counted_ns; /**< since when @lookup_nr counts */
	uint32_t               lookup_nr;
	char                   text[];
};

/** The cache of a directory. */
struct readlease_dir {
	struct d_hash    names;
	d_list_t         valid;      /**< struct readlease_name */
	d_list_t         loans;      /**< struct readlease_loan */
	void            *listing;    /**< NULL: none */
	size_t           listing_bytes;
	uint64_t         listing_ticket;
};

/** The read leases of one container. */
struct readlease {
	struct dfuse        *d;
	struct dfuse_cont   *cont;
	struct dfs_read_leases *leases;
	_Atomic bool         has_begun;
	struct ult_mutex     drop_lock;   /**< is held while the kernel is told of `drops' */

	pthread_mutex_t     lock;         /**< of what follows, and of the parts of inodes; never held during a wait */
	uint64_t            until_ns;     /**< the lease lasts until then, by plat_boot_ns(); 0: it has lapsed */
	uint64_t            first_ticket; /**< answers with an earlier ticket are not cached */
	d_list_t            inodes, drops;
	struct dfuse_inode *dropping; /**< the inode of which the kernel is being told; NULL if it was freed meanwhile */
	uint32_t            name_nr;  /**< valid names */
	size_t              listing_bytes;
	uint32_t            change_nr;     /**< the sum of that member of all inodes */
	uint64_t            change_ticket; /**< the latest of that member of all inodes */
	uint64_t            lends_from_ns; /**< no loan begins before then */

	d_list_t page_drops, watched; /**< open files */
	uint32_t dropper_nr;          /**< tasks */
	bool     has_watcher;

	d_list_t slots[OBJ_READ_LEASE_SLOT_NR]; /**< struct readlease_dep; all zeros before its first use */
};

static inline struct readlease *
readlease_of(const struct dfuse_inode *inode)
{
	return inode->cont == NULL ? NULL : inode->cont->readlease;
}

/* ---- readlease_cache.c. All but the first need the lock. ---- */

/** Takes the lock. If the lease has run out, it lapses now. */
void readlease_lock(struct readlease *rl);
void readlease_unlock(struct readlease *rl);
/** The sessions last until @until_ns. With 0 the lease lapses: everything is dropped. */
void readlease_until_set(struct readlease *rl, uint64_t until_ns);
/** Drops everything that depends on @slot. The kernel learns of that in readlease_flush(). */
void readlease_slot_recall(struct readlease *rl, uint32_t slot);
/** The same without the pages of open files, which programs go on using while an engine is away. */
void readlease_slot_lapse(struct readlease *rl, uint32_t slot);
/** Drops everything, and keeps the lease. */
void readlease_recall_all(struct readlease *rl);
/** Was @slot leased from before @ticket until now, provided that it was read in that time? */
bool readlease_covers(struct readlease *rl, uint32_t slot, uint64_t ticket);
void readlease_dep_link(struct readlease *rl, struct readlease_dep *dep, uint32_t slot);
/** As readlease_change_count(). */
void readlease_change_note(struct readlease *rl, struct dfuse_inode *inode, int by);
/** Queues @inode for readlease_flush(), if the kernel has its attributes. */
void readlease_drop_queue(struct readlease *rl, struct dfuse_inode *inode);

/* ---- readlease_names.c. All need the lock. ---- */

/** Returns NULL if there is no memory. */
struct readlease_dir *readlease_dir_get(struct dfuse_inode *inode);
/** Returns NULL if no lease covers @reply. @param oid  nil: the name does not exist */
struct readlease_name *readlease_name_cache(struct readlease *rl, const struct readlease_reply *reply, daos_obj_id_t oid);
/** The name is not valid any more. This frees it. */
void readlease_name_recall(struct readlease *rl, struct readlease_name *name);
/** The same for all names of @dir, and for its listing. */
void readlease_dir_recall(struct readlease *rl, struct dfuse_inode *dir);
void readlease_listing_recall(struct readlease *rl, struct dfuse_inode *dir);
/** Has @dir been leased since before @ticket? */
bool readlease_dir_is_leased(struct readlease *rl, const struct dfuse_inode *dir, uint64_t ticket);
void readlease_dir_free(struct readlease *rl, struct dfuse_inode *dir);

/* ---- readlease_loans.c. All need the lock. ---- */

/** A lookup has found the directory @st. Returns for how many seconds the kernel may cache its name. */
double readlease_name_lend(struct readlease *rl, struct readlease_name *name, const struct stat *st);
/** @name loses its lease. */
void readlease_loan_doubt(struct readlease *rl, struct readlease_name *name);
/** The kernel may then cache no attributes of @dir. */
bool readlease_dir_has_doubts(const struct dfuse_inode *dir);
/** Returns how many loans are left. */
unsigned readlease_loans_expire(struct readlease_dir *dir, uint64_t now_ns);

/* ---- readlease_kernel.c ---- */

/** Returns when the kernel has dropped the attributes of all queued inodes. This waits for no lock of a file or directory. */
MAY_YIELD void readlease_flush(struct readlease *rl);

/* ---- readlease_pages.c. All but the last need the lock. ---- */

/** The object of @inode has lost its lease. */
void readlease_pages_watch(struct readlease *rl, struct dfuse_inode *inode);
/** Another client is about to change it. */
void readlease_pages_recall(struct readlease *rl, struct dfuse_inode *inode);
/** Returns when the kernel has dropped the recalled pages, except for files that this mount is reading or writing just now. */
MAY_YIELD void readlease_pages_flush(struct readlease *rl);
