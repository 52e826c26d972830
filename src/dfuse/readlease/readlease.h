/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Read leases: what dfuse and the kernel may cache until the engines recall it. docs/internals/read-leases.md explains the design.
 *
 * A caller takes a ticket before it asks libdfs, and shows that ticket when it wants to cache the answer. Ticket 0 caches nothing.
 * Unless a comment says otherwise, these functions do nothing for a container without read leases, and need no lock held.
 */
#pragma once

#include <daos_types.h>
#include <sys/stat.h>
#include "base/list.h"
#include "base/util.h"

struct dfuse;
struct dfuse_cont;
struct dfuse_inode;
struct fuse_buf;
struct fuse_entry_param;

/** Says which member of struct readlease_inode a dependency is, or that it belongs to a name. */
enum readlease_dep_kind {
	READLEASE_DEP_OBJECT,
	READLEASE_DEP_NAMES,
	READLEASE_DEP_ENTRY,
	READLEASE_DEP_ENTRIES,
	READLEASE_DEP_NAME
};

/** Says that something cached depends on a slot of object IDs. */
struct readlease_dep {
	d_list_t                link; /**< in the list of that slot; empty: it depends on none */
	uint32_t                slot;
	enum readlease_dep_kind kind;
};

/** What a recall has left to do with the kernel's pages of an open file. */
enum readlease_pages { READLEASE_PAGES_KEPT, READLEASE_PAGES_RECALLED, READLEASE_PAGES_DROPPING, READLEASE_PAGES_RECALLED_AGAIN };

/** A part of each inode. The lock of its container's struct readlease protects it. */
struct readlease_inode {
	struct readlease_dep  object;         /**< on the inode's own object */
	struct readlease_dep  names;          /**< of a directory: on all entries in it */
	struct readlease_dep  entry, entries; /**< on its own entry, and on all entries beside that */
	d_list_t              link;           /**< in readlease.inodes, once it has had a dependency */
	d_list_t              drop_link;      /**< in readlease.drops, while the kernel has attributes that it must forget */
	struct readlease_dir *dir;            /**< NULL: it has no cached names and no listing */
	uint64_t              object_ticket;  /**< the object has been leased since this ticket */
	uint64_t              attrs_ticket;   /**< with which the attributes were read; 0: they are not leased */
	uint64_t              learnt_ticket;  /**< the same, whether or not they are leased */
	uint64_t              change_ticket;  /**< when a request of this mount last began or ended a change */
	_Atomic uint64_t      owner_ticket;   /**< when dfuse last learnt of another owner or group */
	uint64_t              told_ns;        /**< when the kernel was last allowed to cache the attributes; 0: it has none */
	off_t                 size_max;       /**< a file that grows beyond this spreads to targets that have granted no lease */
	_Atomic uint64_t      shown_mtime_ns; /**< the modification time in the last reply to the kernel */
	uint32_t              change_nr;      /**< requests of this mount in flight that change the inode, and buffered writes */
	bool                  has_told_acl;   /**< the kernel has cached an ACL since it last dropped the attributes */
	bool                  was_searched;   /**< see readlease_dir_was_searched() */

	enum readlease_pages pages;
	d_list_t             pages_link; /**< in readlease.page_drops, unless they are kept */
	d_list_t             watch_link; /**< in readlease.watched */
	uint64_t             recalled_ns;
	_Atomic uint32_t     fill_nr;        /**< requests in flight that fill pages */
	_Atomic bool         fills_unleased; /**< until the next recall, these do not wait for a lease */
};

/* ---- containers and requests: readlease_sessions.c ---- */

/** Gives @cont read leases if the options allow them. ENOMEM */
int readlease_init(struct dfuse *d, struct dfuse_cont *cont) MUST_CHECK;
/** Requests the leases without waiting for a request of the kernel. That ends those of an earlier daemon. */
MAY_YIELD void readlease_begin(struct dfuse_cont *cont);
/** Ends the leases of a container that is stale after a rollback. */
MAY_YIELD void readlease_retire(struct dfuse_cont *cont);
/** After the inodes were freed, and before the container is closed. */
void readlease_fini(struct dfuse_cont *cont);

/** The inodes that a request of the kernel uses. */
struct readlease_request {
	struct dfuse_inode *inodes[2]; /**< references, or NULL */
	bool                changes;
};
/** The first request of a container waits here until its sessions were tried. @param changes  a program is changing something */
MAY_YIELD void readlease_request_begin(struct dfuse *d, const struct fuse_buf *buf, bool changes,
				       struct readlease_request *ret_request);
/** After the reply. */
void readlease_request_end(struct dfuse *d, struct readlease_request *request);
/** Before that end, if the kernel has got an error instead of the handler's reply. Recalls what the request may have changed. */
MAY_YIELD void readlease_request_abandoned(const struct readlease_request *request);

/* ---- attributes: readlease_cache.c ---- */

void readlease_inode_init(struct dfuse_inode *inode);
void readlease_inode_fini(struct dfuse_inode *inode);
/** @cont may be NULL. */
uint64_t readlease_ticket(const struct dfuse_cont *cont);
/**
 * inode->st was just read, after @ticket was taken. The caller holds the inode's write lock.
 * @param stored_size  as the engines reported it, without buffered writes
 */
void readlease_attrs_learnt(struct dfuse_inode *inode, off_t stored_size, uint64_t ticket);
/** This mount has created @inode in @dir on the engines, after @ticket was taken. Nothing was read of it. */
void readlease_attrs_created(struct dfuse_inode *inode, struct dfuse_inode *dir, uint64_t ticket);

enum readlease_attrs {
	READLEASE_ATTRS_UNLEASED, /**< another client may have changed them */
	READLEASE_ATTRS_ADJUSTED, /**< only this mount has changed them; dfuse has applied that as well as it can */
	READLEASE_ATTRS_EXACT,
};
/** The container must have read leases. */
enum readlease_attrs readlease_attrs_state(struct dfuse_inode *inode);
/** Were the attributes read after the last change by this mount had ended? */
bool readlease_attrs_have_own_changes(struct dfuse_inode *inode);
/** Is a change by this mount in flight? Without read leases nothing counts them, so the result is true. */
bool readlease_may_be_changing(struct dfuse_inode *inode);
/** Is the inode's own object leased? A directory's names then change only through this mount. */
bool readlease_has_object(struct dfuse_inode *inode);
/** For how many seconds the kernel may cache @st, which was obtained after @ticket. The container must have read leases. */
MAY_YIELD double readlease_attr_timeout(struct dfuse_inode *inode, const struct stat *st, uint64_t ticket);
/** The same for attributes that read(2) has asked for. This may change @st, so that the kernel keeps the pages of the file. */
MAY_YIELD double readlease_attr_timeout_in_read(struct dfuse_inode *inode, struct stat *st, uint64_t ticket);
/** The kernel is about to cache an ACL of @inode, or that it has none. The container must have read leases. */
void readlease_acl_tell(struct dfuse_inode *inode);
/** A change by this mount begins (@by is 1), is sent (0) or has ended (-1). The container must have read leases. */
void readlease_change_count(struct dfuse_inode *inode, int by);
/** Would another client's change of object @oid, in the container of @inode, have been recalled since @ticket? */
bool readlease_covers_object(struct dfuse_inode *inode, daos_obj_id_t oid, uint64_t ticket);
/** This mount has changed the attributes, or moved the entry, through a request for another inode. */
MAY_YIELD void readlease_attrs_forget(struct dfuse_inode *inode);

/* ---- names and listings: readlease_names.c ---- */

/** How a reply came about. */
struct readlease_reply {
	struct dfuse_inode *dir;
	const char         *name;
	uint64_t            ticket;
	bool                is_new;     /**< the request has created the name */
	bool                may_lend; /**< never in a listing, where the kernel can wait for a page or a lookup before each name */
};
/** Records the name, and sets the timeouts of @entry. @param inode  NULL: the name does not exist */
MAY_YIELD void readlease_entry_cache(const struct readlease_reply *reply, struct dfuse_inode *inode,
				     struct fuse_entry_param *entry);

enum readlease_name_state { READLEASE_NAME_UNKNOWN, READLEASE_NAME_MISSING, READLEASE_NAME_PRESENT };
enum readlease_name_state readlease_name_find(struct dfuse_inode *dir, const char *name, daos_obj_id_t *ret_oid);
/** A request of this mount is about to remove or replace the name, or to make the kernel forget it. */
void readlease_name_removed(struct dfuse_inode *dir, const char *name);

/** Keeps a complete listing, in a form of the caller's choice. Takes @data, which comes from malloc(). */
void readlease_listing_store(struct dfuse_inode *dir, uint64_t ticket, void *data, size_t bytes);
/** Returns a copy that the caller frees, or NULL if there is no valid listing. */
void *readlease_listing_copy(struct dfuse_inode *dir, size_t *ret_bytes);
/** Has @dir been leased since before @ticket, and has this mount changed nothing in the container since then? */
bool readlease_is_quiet_since(struct dfuse_inode *dir, uint64_t ticket);
/** Has a program looked a name up in @dir since the last call? It then probably wants attributes with the listing. */
bool readlease_dir_was_searched(struct dfuse_inode *dir);

/* ---- names that the kernel caches: readlease_loans.c ---- */

/**
 * Waits until the kernel has no name in @dir that was outdated at the call. Returns false if there was nothing to check.
 * The container must have read leases.
 */
MAY_YIELD bool readlease_loans_check(struct dfuse_inode *dir);
/** The reply to rmdir(2) is about to remove the name from the kernel. */
void readlease_loans_remove(struct dfuse_inode *dir, const char *name);
/** The reply to a rename is about to move names in the kernel, which keep their timeouts. */
MAY_YIELD void readlease_loans_rename(struct dfuse_inode *dir, const char *name, struct dfuse_inode *new_dir, const char *new_name,
				      bool exchanges);

/* ---- the pages of open files: readlease_pages.c ---- */

/** Before the kernel gets pages: tries to get the lease that covers them. */
MAY_YIELD void readlease_pages_lease(struct dfuse_inode *inode);
/** The file was opened or written. If it has no lease, a task gets one soon. */
void readlease_pages_used(struct dfuse_inode *inode);
/** No lease covers the pages that an earlier daemon has filled. This starts to drop them if the file is open. */
void readlease_pages_inherit(struct dfuse_inode *inode);
