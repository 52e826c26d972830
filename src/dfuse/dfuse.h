/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the files of dfuse share.
 *
 * A node of the kernel is a struct dfuse_inode; its number is the offset of its saved record (restart/README.md), or else
 * the struct's address. The root is FUSE_ROOT_ID, and --export has numbers of its own (dfuse_export.c).
 * The kernel's lookups are references of the inode, and so are open files.
 *
 * Invariants, checked by dfuse_inode_check_invariants():
 *   1. All users of an inode share one open object of libdfs, which is writable if the mount is. The inode counts its opens.
 *   2. libdfs finds the attributes of an inode by its name. That name changes only under the inode's write lock, and a caller
 *      that needs the name holds the read lock.
 *   3. An open file without a name is an orphan (dfs/orphans/README.md), and libdfs still finds its attributes. Anything else that
 *      this mount removes is *gone*: the inode answers with its last attributes until the kernel forgets it.
 *   4. Pools and containers stay open until the mount ends.
 *
 * Items 2 and 4 are about order in time. tests/unit/dfuse/dfuse_mount_test.c covers them, in like_a_local_directory and
 * linked_containers.
 */
#pragma once

#define FUSE_USE_VERSION 314
#define D_LOGFAC LOG_FAC_DFUSE
#include <errno.h>
#include <fuse_lowlevel.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <daos.h>
#include <daos_fs.h>
#include "base/errno_map.h"
#include "base/invariants.h"
#include "base/log.h"
#include "dfs/dfs_ext.h"
#include "dfs/writeback/wb_journal.h"
#include "dfuse/dfuse_args.h"
#include "dfuse/cache/dfuse_behind.h"
#include "dfuse/cache/dfuse_caching.h"
#include "dfuse/cache/dfuse_direct.h"
#include "dfuse/kernel/dfuse_gate.h"
#include "dfuse/kernel/dfuse_guard.h"
#include "dfuse/kernel/dfuse_interrupt.h"
#include "dfuse/dfuse_itable.h"
#include "dfuse/cache/dfuse_prefetch.h"
#include "dfuse/dfuse_rollback.h"
#include "dfuse/readlease/readlease.h"
#include "ult/ult.h"

#define DFUSE_IO_BYTES (1u << 20) /* largest read or write of a request */
#define DFUSE_MESSAGE_BYTES (DFUSE_IO_BYTES + 4096)
#define DFUSE_MOUNT_TYPE      "fuse.daos"   /* in /proc/mounts */
#define DFUSE_FOREVER_TIMEOUT 1e9           /* in seconds, for a reply that the kernel caches until it is told otherwise */

struct dfuse_pool {
	struct dfuse_pool *next;
	daos_handle_t      poh;
	uuid_t             uuid;
};

/** What the next daemon learns of a container: restart/restart_dirty.c. All zeros if nothing is saved. */
struct restart_cont {
	struct restart_record *record;
	struct dfs_journal     journal;
	bool                   is_unstored; /* this daemon may not write the changes of the last one: each fsync fails */
};

struct dfuse_cont {
	struct dfuse_cont   *next;
	const struct dfuse  *lent_to; /* NULL: it has no leases */
	struct dfuse_pool   *pool;
	daos_handle_t        coh;
	uuid_t               uuid;
	dfs_t               *dfs;
	struct dfuse_cont   *live; /* of a snapshot: the container, whose handles it uses */
	daos_epoch_t         snap; /* 0: none */
	unsigned             slot; /* in the order they were opened; goes into inode numbers */
	struct dfuse_caching caching;
	struct dfuse_restart *restart;   /* of the mount, once the container has a session */
	bool                 read_only; /* by the command line, or since the user may not write */
	bool                 exported;  /* it is the root of a mount with --export */

	struct readlease *readlease;     /* NULL: it is a snapshot, or the mount caches nothing */
	bool              writes_behind; /* dfuse_behind.h; only with read leases */

	struct dfuse_moment *moment; /* NULL, unless it is a moment of dfuse_moment.h, which is not in the list of containers */

	struct dfuse_rollback rollback;
	struct restart_cont   saved;

	_Atomic bool     quota_untold;  /* a ULT is going to tell the accounts */
	_Atomic uint64_t quota_warn_ns; /* no further warning until then */
};

#define DFUSE_RETRY_NR 256
#define DFUSE_OP_NR    64

enum dfuse_phase {
	DFUSE_SERVING,
	DFUSE_STOPPING,   /* a signal came: the kernel writes its pages back, and cached writes are refused */
	DFUSE_ABANDONING, /* the engines did not answer meanwhile: all writes fail at once */
};

struct dfuse {
	struct dfuse_args    args;
	struct fuse_session *session;
	struct dfuse_itable *itable;
	struct ult_mutex     lock; /* of the lists */
	struct dfuse_pool   *pools;

	struct dfuse_cont *_Atomic conts; /**< Grows at the front until the mount ends, so a walk needs no lock. */

	unsigned             cont_nr;
	bool                 handle_signals; /* SIGTERM and the like end the mount */
	bool                 kills_priv; /* the kernel leaves clearing set-user-ID bits to us */
	char                 mount_path[PATH_MAX];
	dev_t                device; /* of the mount */
	struct dfuse_running running;
	_Atomic uint64_t     fh_nr;                   /* files opened so far */
	_Atomic uint64_t     retries_until_ns[DFUSE_RETRY_NR]; /* by name: dfuse_reopen.c */
	uint64_t             init_unique; /* of the request that asks for capabilities; 0: answered */
	uint64_t             init_wants;  /* capabilities that libfuse does not know */
	bool                 has_rings;   /* each worker has one */
	_Atomic uint64_t     open_nr;
	_Atomic uint64_t     op_nrs[DFUSE_OP_NR]; /* requests by the kernel's number for their kind */
	pthread_mutex_t      dirs_lock;
	d_list_t             dirs; /* open ones */

	_Atomic(struct dfuse_inode *) root;
	struct ult_mutex              root_lock;   /* is held while the root is replaced; taken before `lock' */

	struct dfuse_bypass_marks *marks; /* NULL: none */
	int                        marks_id;

	struct dfuse_restart *restart; /* NULL: no other daemon can take over */
	struct dfuse_moments *moments; /* NULL until the first one is looked up */

	_Atomic uint64_t          ticket_nr;        /* the last ticket of readlease_ticket() */
	_Atomic size_t            behind_bytes;     /* the memory of all write-behind buffers */

	_Atomic uint64_t loss_nr;        /* losses of acknowledged changes that no write-back cache counts */
	_Atomic uint64_t synced_loss_nr; /* dfuse_loss_nr() when `sync -f` has last failed */

	_Atomic uint64_t made_inode_nr;
	_Atomic uint32_t prune_due_nr; /* checks that the task of dfuse_prune.c has yet to make */

	bool cleans_for_direct_io; /* the kernel writes the dirty pages of a range back before direct I/O: Linux 6.6 */
	bool awaits_write_back;    /* it counts a page as written when dfuse has replied, and not before: Linux 6.16 */

	_Atomic uint32_t changing_nr; /* requests in flight that give a file a new time */

	struct ult_rwlock        names_lock; /* dfuse_stale.c; taken before the lock of an inode */
	struct dfuse_guard       guard;
	struct dfuse_gate        gate;
	_Atomic enum dfuse_phase phase;
	_Atomic uint32_t         lent_nr;       /* requests that use the memory of a ring, and cannot be answered early */
	struct ult_eventual      pages_written; /* while it is stopping */
	_Atomic bool             lost_pages;    /* the same: some could not be stored */
};

/** The link count of a directory: dfuse_subdirs.c */
struct dfuse_subdirs {
	uint32_t        link_nr;      /* 0: to be counted */
	struct timespec mtime, ctime; /* of the directory before it was counted */
	uint64_t        counted_ns;
};

struct dfuse_inode {
	struct dfuse_ientry ie; /* space: the container, or the pool, or the mount */
	struct dfuse_cont       *cont;     /* NULL: a directory of containers, of pools, or of snapshots */
	struct dfuse_cont       *snaps_of; /* of a directory of snapshots */
	struct dfuse_pool  *pool; /* of a directory of containers */
	dfs_obj_t          *obj;
	struct ult_rwlock   lock;
	struct stat         st;      /* as last asked for or set, but for changes made here since */
	uint64_t            st_until_ns; /* it may be told again until then */
	uint64_t                 asked_ns;    /* when it was asked for */
	uint32_t            open_nr; /* from here on under the lock held for writing */
	uint32_t                 writer_nr;    /* of these: that may write */
	uint32_t                 cached_nr;    /* of all: that use the kernel's pages */
	uint32_t                 wb_writer_nr; /* of these: that write through them */
	uint32_t                 reader_nr;    /* of all: that may read, and so may be mapped */
	bool                wrote;   /* since it was opened */
	uint64_t                 written_bytes; /* since st_blocks was asked for or told: that much it may have grown */
	bool                gone_set;
	bool                     is_tmpfile;  /* it never had a name */
	struct dfs_gone          gone;        /* found: it is open, and goes to the reaper at the last close */
	uint64_t            close_ns;    /* of the last close, 0: never */
	daos_epoch_t        set_at;      /* newest change of data when a time was last set */
	daos_epoch_t             learnt_at;   /* the attributes lack each later change by this mount */
	struct timespec          read_ctime;  /* its time of change when reading last set the access time */
	struct dfuse_subdirs     subdirs;
	_Atomic uint64_t         child_set_ns; /* when attributes of something in it were set last */
	off_t                    kernel_size;  /* as the kernel was told, or has made it by its own writes */
	daos_epoch_t             seen_at;      /* newest change of its data, as last asked for */
	daos_epoch_t             pages_at;     /* the kernel's pages have all changes up to this one, and our own */
	bool                     pages_passed; /* something was written past them */
	bool                     looking;      /* a ULT is about to tell the kernel of a change */

	_Atomic bool    lacks_caps;    /* security.capability was removed for a write since the file was last opened */
	_Atomic uint32_t keep_nr;       /* recent lookups for which dfuse_reopen.c keeps it open */
	_Atomic bool     has_refused_wal; /* dfuse_wal.c has logged that */

	_Atomic bool      was_root; /* it was the root of the mount until a rollback */

	struct readlease_inode readlease;
	_Atomic bool           pages_doubted;  /* with read leases: a change of this mount may hide one by another client */
	_Atomic bool           pages_renewing; /* with read leases: a task is dropping the pages; later doubts need another drop */

	_Atomic uint64_t used_at;     /* when the kernel last looked it up */
	_Atomic bool     has_pages;   /* the kernel has got some since they were last dropped */
	_Atomic uint32_t dropping_nr; /* tasks that are dropping all pages */
	_Atomic off_t    cut_from;    /* the kernel may still have this size, though another client has cut the file; or 0 */
	_Atomic off_t    refused_off; /* of the last read-ahead that began beyond the end of the file */

	struct dfuse_direct direct;
	_Atomic bool        may_be_mapped;    /* the kernel may have pages of it, even if all its descriptors are direct */
	_Atomic bool        has_written_back; /* the kernel has sent dirty pages since it was opened for writing */

	struct dfuse_prefetch          prefetch;
	_Atomic(struct dfuse_behind *) behind; /* NULL: it has never had a write-behind buffer */

	_Atomic uint64_t past_owners;   /* those that the kernel may still believe in, as a set of dfuse_owner_bit() */
	uint64_t         named_ns;      /* when it got its present name here */
	_Atomic bool     lost_name;     /* another client has renamed it, and the kernel may still have the old name */

	struct dfuse_restart  *restart;              /* NULL, as the next two: no other daemon can take over */
	struct restart_record *record, *name_record; /* what the next daemon learns of it */
	fuse_ino_t             node;                 /* with a record: its number for the kernel, */
	uint32_t               generation;           /* and what tells it from earlier nodes of that number */
	bool                   may_have_name;        /* a crash or a conflict may have left it one: its data must stay */

	_Atomic(_Atomic uint16_t *)    mark;   /* what it is counted in; NULL: nothing */
	_Atomic(_Atomic uint16_t *)    lock_mark; /* the same, once a lock may guard it */
};

/** What an open file's fh says. */
enum dfuse_fh {
	DFUSE_FH_PAST = 1 << 0, /* reads and writes go past the kernel's pages */
	DFUSE_FH_WRITES = 1 << 1,
	DFUSE_FH_GONE = 1 << 2, /* it lost its name before it was opened: an empty directory */
	DFUSE_FH_READS = 1 << 3,
	DFUSE_FH_BUFFERED = 1 << 4, /* its writes may go to the write-behind buffer */
	DFUSE_FH_SERIAL = 1 << 8,   /* times a number that no other open file has */
};

/* ---- nodes: dfuse_export.c ---- */

fuse_ino_t dfuse_node_of(const struct dfuse_inode *inode);
/** Of an odd node that the kernel knows. */
struct dfuse_inode *dfuse_export_inode(struct dfuse *d, fuse_ino_t node);
/** It is new here, or has a new name. With the lock held. */
void dfuse_export_note(struct dfuse_inode *inode);
/** Look up "." in any number that a handle has, or ".." in a node. ESTALE */
MAY_YIELD int dfuse_export_lookup(struct dfuse *d, fuse_ino_t node, bool above, struct dfuse_inode **ret_inode,
				  struct stat *ret_st) MUST_CHECK;

/** Of an even node that is saved. NULL: its container could not be opened after a restart. */
struct dfuse_inode *dfuse_saved_inode(struct dfuse *d, fuse_ino_t node);

static inline struct dfuse *
dfuse_of(fuse_req_t req)
{
	return fuse_req_userdata(req);
}

static inline struct dfuse_inode *
dfuse_inode_of(struct dfuse *d, fuse_ino_t ino)
{
	if (ino & 1)
		return ino == FUSE_ROOT_ID ? d->root : dfuse_export_inode(d, ino);
	return d->restart != NULL ? dfuse_saved_inode(d, ino)
				  : (struct dfuse_inode *)(uintptr_t)ino; /* NOLINT(performance-no-int-to-ptr) */
}

static inline fuse_ino_t
dfuse_ino_of(const struct dfuse *d, const struct dfuse_inode *inode)
{
	return inode == d->root || inode->was_root ? FUSE_ROOT_ID : dfuse_node_of(inode);
}

/** What the kernel gets for an errno of libdfs: what only a network has becomes EIO. */
int dfuse_errno(int err);
static inline void
dfuse_reply_err(fuse_req_t req, int err)
{
	/* The kernel passes changes to a read-only dfuse after `mount -i -o remount,rw`. */
	fuse_reply_err(req, err == EPERM && dfuse_of(req)->args.read_only ? EROFS : dfuse_errno(err));
}

/* ---- containers: dfuse_cont.c ---- */

/** Connect, or find the connection. @param name label or UUID */
MAY_YIELD int dfuse_pool_get(struct dfuse *d, const char *name, struct dfuse_pool **ret_pool) MUST_CHECK;
MAY_YIELD int dfuse_cont_get(struct dfuse *d, struct dfuse_pool *pool, const char *name,
		    struct dfuse_cont **ret_cont) MUST_CHECK;
/** Before any other: a container that is open already. Its handles are closed at the end, unless this fails first. */
MAY_YIELD int dfuse_conts_add(struct dfuse *d, daos_handle_t poh, daos_handle_t coh, struct dfuse_pool **ret_pool,
			      struct dfuse_cont **ret_cont) MUST_CHECK;
/** Asks whether a container that the mount has open still exists. */
MAY_YIELD bool dfuse_cont_is_destroyed(const struct dfuse_cont *cont);
/** Close all. */
void dfuse_conts_close(struct dfuse *d);

/* ---- quotas: dfuse_quota.c ---- */

void dfuse_quota_init(struct dfuse_cont *cont);
/** The workers have ended. */
void dfuse_quotas_stop(struct dfuse *d);
/** Should a file that is opened with @flags be written past the kernel's pages, so that write() itself says EDQUOT? */
bool dfuse_quota_is_near(const struct dfuse_inode *inode, int flags);
/** Pages that the kernel wrote back did not fit. */
void dfuse_quota_refused_pages(struct dfuse_inode *inode);

/* ---- dirty pages of the kernel: dfuse_writeback.c ---- */

/** Runs @fn, which uses our own mount, on a thread that has none of our descriptors. Blocks. Returns its errno. */
int dfuse_self_call(int (*fn)(void *arg), void *arg);
/** Pages of a mapping could not be stored. The kernel reports that to msync(2), fsync(2) and close(2). */
void dfuse_writeback_failed(struct dfuse *d, struct dfuse_inode *inode, int error);
/** Would another cached write fail with @error for the same reason? */
bool dfuse_write_error_persists(struct dfuse_inode *inode, int error);
/** In phase DFUSE_STOPPING: returns when the dirty pages of all open files are stored, or sets d->lost_pages. */
MAY_YIELD void dfuse_writeback_all(struct dfuse *d);

/* ---- what other clients have removed or moved: dfuse_stale.c. All fail with ESTALE, and need no lock held. ---- */

/** dfuse_inode_stat(). @param of_open_file  the request names one. Without, a file that was just looked up gives ENOENT. */
MAY_YIELD int dfuse_stale_stat(struct dfuse *d, struct dfuse_inode *inode, bool of_open_file, struct stat *ret_st) MUST_CHECK;
/** The engines reported a hole: is that because the file was removed? */
MAY_YIELD int dfuse_file_confirm(struct dfuse *d, struct dfuse_inode *inode) MUST_CHECK;
/** The same after they reported that the file ends at @end. Sends no request if that is the known size. */
MAY_YIELD int dfuse_file_confirm_end(struct dfuse *d, struct dfuse_inode *inode, off_t end) MUST_CHECK;
/** dfs_read() with both checks. */
MAY_YIELD int dfuse_file_read(struct dfuse *d, struct dfuse_inode *inode, void *buf, size_t bytes, off_t off,
			      size_t *ret_bytes) MUST_CHECK;
/** Before a call that is known to come by a path: has an open file lost the name that the kernel has for it? */
MAY_YIELD int dfuse_name_confirm(struct dfuse_inode *inode) MUST_CHECK;
/** Returns @error of a call on an inode. ENOENT says that its entry is gone, and becomes ESTALE. */
static inline int
dfuse_inode_error(int error)
{
	return error == ENOENT ? ESTALE : error;
}
/** Returns @error of a call in @dir. ENOENT becomes ESTALE if another client has removed @dir. */
MAY_YIELD int dfuse_dir_error(struct dfuse_inode *dir, int error) MUST_CHECK;

/* ---- leases: dfuse_leases.c ---- */

int dfuse_leases_init(const struct dfuse *d, struct dfuse_cont *cont) MUST_CHECK;
/** No more requests come: the workers end when all is sent. */
MAY_YIELD void dfuse_leases_stop(struct dfuse *d);
/** Calls @fn with the file system of each container that the mount can change. */
MAY_YIELD void dfuse_conts_each(struct dfuse *d, void (*fn)(dfs_t *dfs));
/** True if no container has a change in memory or in flight. */
MAY_YIELD bool dfuse_leases_are_clean(struct dfuse *d);
/** Stores all changes that were made so far. ETIMEDOUT: the engines do not answer */
MAY_YIELD int dfuse_leases_flush(struct dfuse *d) MUST_CHECK;
/** Returns a number that falls whenever the engines store an acknowledged change. */
MAY_YIELD int64_t dfuse_backlog(struct dfuse *d);
/** The process is about to exit: keeps the cached files on this host. See dfs_leases_abandon(). */
MAY_YIELD void dfuse_leases_abandon(struct dfuse *d);
/** Returns a number that grows whenever the mount loses changes that it has acknowledged. */
MAY_YIELD uint64_t dfuse_loss_nr(struct dfuse *d);
/** Process @pid opens a directory with @flags. If it may be sync(1), this stores the mount's changes: dfuse_syncfs.c. */
MAY_YIELD int dfuse_syncfs_at_open(struct dfuse *d, int flags, pid_t pid) MUST_CHECK;
/** Returns @rc of a sync, which may have freed the record of a loss. `sync -f` must still report it, even after a restart. */
MAY_YIELD int dfuse_syncfs_note(struct dfuse *d, int rc) MUST_CHECK;
/** After the workers have ended: has any container dropped changes? */
bool dfuse_leases_lost_changes(struct dfuse *d);
/** May the request @req of user @uid change anything? See dfs_leases_admit(). */
MAY_YIELD bool dfuse_leases_admit(struct dfuse *d, const struct dfuse_running_req *req, uid_t uid) MUST_CHECK;
/** From now on, cached files of @cont that the engines refuse are kept on this host: dfuse_unsaved.c. */
void dfuse_unsaved_init(struct dfuse_cont *cont);
/** Keeps the files of a journal there. Returns as dfs_journal_keep_files(). @param cont  NULL: it is not open */
bool dfuse_unsaved_keep_journal(const struct dfuse_cont *cont, void *const *records, size_t nr);
/** A name of it is about to change. */
MAY_YIELD void dfuse_lease_want(struct dfuse_inode *dir);
/** A program is about to change its attributes. */
MAY_YIELD void dfuse_lease_want_above(struct dfuse *d, struct dfuse_inode *inode);
/** dfs_obj_sync(), dfs_obj_publish() */
MAY_YIELD int  dfuse_inode_sync(struct dfuse_inode *inode) MUST_CHECK;
MAY_YIELD int  dfuse_inode_publish(struct dfuse_inode *inode) MUST_CHECK;
MAY_YIELD void dfuse_op_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *fi);

/* ---- inodes: dfuse_inode.c ---- */

/** The root of the mount. */
MAY_YIELD int dfuse_root_make(struct dfuse *d, struct dfuse_pool *pool, struct dfuse_cont *cont) MUST_CHECK;
/** The inode of what @obj opened, with a reference; takes @obj. @param ticket  from before @st was read (readlease.h), or 0 */
MAY_YIELD int dfuse_inode_get(struct dfuse *d, struct dfuse_inode *parent, const char *name, dfs_obj_t *obj,
			      const struct stat *st, uint64_t ticket, struct dfuse_inode **ret_inode) MUST_CHECK;
/** The same for a file that was just created, by a request that took @ticket before. */
MAY_YIELD int dfuse_inode_get_new(struct dfuse *d, struct dfuse_inode *parent, const char *name, dfs_obj_t *obj,
				  const struct stat *st, uint64_t ticket, struct dfuse_inode **ret_inode) MUST_CHECK;
/** A directory of containers. */
int  dfuse_inode_get_pool(struct dfuse *d, struct dfuse_pool *pool, struct dfuse_inode **ret_inode) MUST_CHECK;
/** A directory of containers, or with @snaps_of of snapshots. @param what  unique to it */
int  dfuse_inode_get_virtual(struct dfuse *d, const void *what, struct dfuse_pool *pool, struct dfuse_cont *snaps_of,
			     struct dfuse_inode **ret_inode) MUST_CHECK;
/** The root of a container. */
MAY_YIELD int dfuse_inode_get_cont(struct dfuse *d, struct dfuse_cont *cont, struct dfuse_inode **ret_inode) MUST_CHECK;
/** After a restart: an empty inode with one reference. It replaces the attached inode of that object, if there is one. */
int dfuse_inode_revive(struct dfuse *d, const void *space, daos_obj_id_t oid, struct dfuse_inode **ret_inode) MUST_CHECK;
void dfuse_inode_put(struct dfuse *d, struct dfuse_inode *inode, uint64_t nr);
/** At the end of the mount. */
void dfuse_inodes_free(struct dfuse *d);
/** Count an open of a file or directory. @param fh  enum dfuse_fh; of a directory DFUSE_FH_PAST. ESTALE it has no name any more */
MAY_YIELD int dfuse_inode_open(struct dfuse *d, struct dfuse_inode *inode, uint64_t fh) MUST_CHECK;
MAY_YIELD void dfuse_inode_close(struct dfuse *d, struct dfuse_inode *inode, uint64_t fh);
/** Tell what lost its name here. *gone stays found if its data is to be freed now, by the caller. */
MAY_YIELD void dfuse_inode_gone(struct dfuse *d, struct dfuse_cont *cont, struct dfs_gone *gone);
/** Attributes; without a request if a read lease covers them. */
MAY_YIELD int dfuse_inode_stat(struct dfuse_inode *inode, struct stat *ret_st) MUST_CHECK;
/** It is read, through a file opened with @flags. */
MAY_YIELD void dfuse_inode_accessed(struct dfuse *d, struct dfuse_inode *inode, int flags);
/** The inode number that users see, for what the file system has. */
ino_t dfuse_inode_number(const struct dfuse_cont *cont, ino_t ino);
/** Attributes as known here. With the lock held. */
void dfuse_inode_known(struct dfuse_inode *inode, struct stat *ret_st);
/** A name or an extended attribute of it has changed. With the lock held for writing. */
void dfuse_inode_changed(struct dfuse_inode *inode);
/** That is where it is now. With the lock held for writing. */
void dfuse_inode_rename(struct dfuse_inode *inode, const struct dfuse_inode *dir, const char *name);
/** They were asked for just now, after @ticket was taken. With the lock held for writing. */
void dfuse_inode_learn(struct dfuse_inode *inode, const struct stat *st, uint64_t ticket);
/** Ask for them now. With the lock held for writing. ENOENT: the name is gone, or another file's */
int dfuse_inode_ask(struct dfuse_inode *inode) MUST_CHECK;
/** Does the kernel hold data older than what was seen? With the lock held. */
bool dfuse_inode_is_behind(struct dfuse_inode *inode);
/** What a lookup is answered with. Call it once for each entry in a reply, because it counts the lookup for a restart. */
void dfuse_entry_fill(struct dfuse_inode *inode, const struct stat *st,
		      struct fuse_entry_param *ret_entry);
/** How long the kernel may cache the attributes of @inode, in seconds. With read leases, readlease_attr_timeout() says that. */
double dfuse_attr_timeout(const struct dfuse_inode *inode);
/** Look a name up. @ret_st as told to the kernel. */
MAY_YIELD int dfuse_lookup(struct dfuse *d, struct dfuse_inode *parent, const char *name,
		  struct dfuse_inode **ret_inode, struct stat *ret_st) MUST_CHECK;
struct dfs_listed;
/** The same for a name of a page that is still current. @param ticket  from before the page was read */
MAY_YIELD int dfuse_lookup_listed(struct dfuse *d, struct dfuse_inode *parent, const struct dfs_listed *listed, uint64_t ticket,
				  struct dfuse_inode **ret_inode, struct stat *ret_st) MUST_CHECK;

/** The same without a request, from what read leases cover. EAGAIN: dfuse_lookup() is needed */
MAY_YIELD int dfuse_lookup_leased(struct dfuse *d, struct dfuse_inode *parent, const char *name, struct dfuse_inode **ret_inode,
				  struct stat *ret_st) MUST_CHECK;

/* ---- files that are freed between a lookup and an open: dfuse_reopen.c ---- */

/** dfuse_inode_open(). ESTALE: the kernel is to look the path up again */
MAY_YIELD int dfuse_file_open(struct dfuse *d, struct dfuse_inode *inode, uint64_t fh) MUST_CHECK;
/** A lookup has found @inode. ESTALE: it was freed meanwhile, so the lookup is to be repeated */
MAY_YIELD int dfuse_reopen_prepare(struct dfuse *d, const char *name, struct dfuse_inode *inode) MUST_CHECK;

/* ---- the limit on inodes: dfuse_prune.c ---- */

/** A request has made an inode. */
void dfuse_prune_note(struct dfuse *d);

/* ---- link counts of directories: dfuse_subdirs.c ---- */

#define DFUSE_NEW_DIR_LINKS 2
/** For @st as libdfs gave it just now. A new inode takes an st_nlink of 2 or more as its count. The lock is held for writing. */
nlink_t dfuse_subdirs_links(struct dfuse_inode *dir, const struct stat *st);
/** A call that began at @begin_ns gave it @by more subdirectories. @param begin_ns  0: count again */
MAY_YIELD void dfuse_subdirs_changed(struct dfuse_inode *dir, int by, uint64_t begin_ns);

/* ---- the kernel's pages: dfuse_pages.c ---- */

/**
 * A file is to be opened whose pages the kernel keeps: make sure they are those of now, else *fi says to go past them.
 * @param in_create  it was found or made for the same call, which holds the lock of its directory
 */
MAY_YIELD int dfuse_pages_open(struct dfuse *d, struct dfuse_inode *inode, bool in_create, struct fuse_file_info *fi) MUST_CHECK;
/** A file is to be opened without its pages: brings its attributes up to date. */
MAY_YIELD int dfuse_pages_confirm(struct dfuse_inode *inode) MUST_CHECK;
/** Before the reply to GETATTR. Returns true if the pages were outdated. The size that dfuse knows may then have changed. */
MAY_YIELD bool dfuse_pages_sync(struct dfuse *d, struct dfuse_inode *inode);
/** Can the kernel have pages of the file? */
bool dfuse_pages_exist(const struct dfuse_inode *inode);
/** Makes the kernel see an open file as it is stored. This is for tasks; a request calls dfuse_pages_refresh(). */
MAY_YIELD int dfuse_pages_follow(struct dfuse *d, struct dfuse_inode *inode) MUST_CHECK;
/** The file has @size, and the kernel may have @size_before. The caller holds the write lock. */
void dfuse_pages_note_size(struct dfuse_inode *inode, off_t size_before, off_t size);
/** False if the file is open here, and the kernel may have outdated pages of it. An open checks the pages of other files. */
MAY_YIELD bool dfuse_pages_are_current(struct dfuse_inode *inode);
/** @bytes were written past the kernel's pages, at @at where the kernel asked for @asked. */
MAY_YIELD void dfuse_pages_passed(struct dfuse *d, struct dfuse_inode *inode, off_t asked, off_t at, size_t bytes);
/** Make the kernel believe that the file reaches to @end, if the stored one does. */
MAY_YIELD void dfuse_pages_longer(struct dfuse *d, struct dfuse_inode *inode, off_t end);
/** Forget pages from @from on, after those that were changed are written. */
MAY_YIELD void dfuse_pages_drop(struct dfuse *d, struct dfuse_inode *inode, off_t from);
#define DFUSE_TO_END 0
/** The same for the pages of a range. @param bytes  or DFUSE_TO_END */
MAY_YIELD void dfuse_pages_drop_range(struct dfuse *d, struct dfuse_inode *inode, off_t from, size_t bytes);
/** Drops the pages of a range if some may be dirty. Only a request calls this. */
MAY_YIELD void dfuse_pages_store(struct dfuse *d, struct dfuse_inode *inode, off_t from, size_t bytes);
/** The kernel's pages have bytes where the file has not. Does not wait, so the request that put them there may still hold them. */
MAY_YIELD void dfuse_pages_misplaced(struct dfuse *d, struct dfuse_inode *inode);
/** Reads for the kernel's pages. Fails with ESTALE where the kernel would show zeros beyond the end of the file. */
MAY_YIELD int dfuse_pages_read(struct dfuse *d, struct dfuse_inode *inode, void *buf, size_t bytes, off_t off,
			       size_t *ret_bytes) MUST_CHECK;
/** The kernel may have changed pages of it. A mapping of a direct descriptor has such pages too. */
bool dfuse_pages_may_be_dirty(const struct dfuse_inode *inode);
/** A lock was granted: make the kernel see the file as it is stored. */
MAY_YIELD void dfuse_pages_refresh(struct dfuse *d, struct dfuse_inode *inode);
/** Have the kernel ask for attributes the next time it needs them. */
MAY_YIELD void dfuse_attrs_drop(struct dfuse *d, struct dfuse_inode *inode);
/** What the kernel remembers under the inode's name is to be looked up anew. Returns an errno. */
MAY_YIELD int dfuse_name_forget(struct dfuse *d, struct dfuse_inode *inode) MUST_CHECK;
/** Its data has changed just now, or may have; @bytes were stored. */
void dfuse_file_wrote(struct dfuse_inode *inode, uint64_t bytes);
/** How long the kernel believes a file to be. */
static inline off_t
dfuse_file_size(const struct dfuse_inode *inode)
{
	return __atomic_load_n(&inode->kernel_size, __ATOMIC_RELAXED);
}
/** The same, or the size that the engines last reported if that is larger. The kernel may have taken that one. */
static inline off_t
dfuse_file_size_max(const struct dfuse_inode *inode)
{
	return MAX_OF(dfuse_file_size(inode), __atomic_load_n(&inode->st.st_size, __ATOMIC_RELAXED));
}
/** It knows now that the file reaches to @end. */
void dfuse_file_reached(struct dfuse_inode *inode, off_t end);

/* ---- what the kernel or a lease knows more of than the engines: dfuse_marks.c ---- */

/** Without shared memory there are none. Ended after the inodes. */
void dfuse_marks_init(struct dfuse *d);
void dfuse_marks_fini(struct dfuse *d);
/** Marks everything in the memory of a dead daemon, which programs may still read. */
void dfuse_marks_retire(int id, uint64_t token);
void dfuse_mark_set(struct dfuse *d, struct dfuse_inode *inode);
/** Interception libraries must confirm their reads of this regular file, until its inode is freed. */
void     dfuse_lock_mark_set(struct dfuse *d, struct dfuse_inode *inode);
uint32_t dfuse_lock_mark_idx(const struct dfuse_inode *inode);
/** It is freed. */
void dfuse_mark_clear(struct dfuse_inode *inode);
/** A dfs_lease_cb_t, with the container. */
void dfuse_mark_kept(void *arg, ino_t dir, bool begins);

/* ---- file locks: dfuse_locks.c ---- */

/** As dfs_session_prepare(). */
int dfuse_session_prepare(struct dfuse *d, struct dfuse_cont *cont) MUST_CHECK;
/** Does a program of this mount hold a lock on it, or on a file that guards it? */
bool dfuse_is_locked(const struct dfuse_inode *inode);
/** The kernel must not cache the size of such a file, because it would answer a read beyond that size by itself. */
bool dfuse_has_lost_locks(const struct dfuse_inode *inode);
/** An open file ends, and the locks that were taken through it. */
MAY_YIELD void dfuse_locks_release(struct dfuse_inode *inode, uint64_t fh);
/** Before data changes. EIO: programs believe that they have it locked, and others may have by now */
MAY_YIELD int dfuse_locks_check(struct dfuse_inode *inode) MUST_CHECK;
/** After a write. The engines hold back that of an evicted mount until it has joined again. ESTALE: the file was freed by then */
MAY_YIELD int dfuse_pin_check(struct dfuse_inode *inode) MUST_CHECK;
/** Follows each read. EIO: the locks are lost, so the bytes or the size may be the next holder's */
MAY_YIELD int dfuse_locks_check_read(struct dfuse_inode *inode) MUST_CHECK;
MAY_YIELD void dfuse_op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl);
MAY_YIELD void dfuse_op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl, int waits);
MAY_YIELD void dfuse_op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op);
MAY_YIELD void dfuse_op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);

/* ---- requests ---- */

MAY_YIELD void dfuse_op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void dfuse_op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nr);
void dfuse_op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets);
MAY_YIELD void dfuse_op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_readlink(fuse_req_t req, fuse_ino_t ino);
MAY_YIELD void dfuse_op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev);
MAY_YIELD void dfuse_op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
MAY_YIELD void dfuse_op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name);
MAY_YIELD void dfuse_op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name);
MAY_YIELD void dfuse_op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name);
MAY_YIELD void dfuse_op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
		     const char *new_name, unsigned int flags);
MAY_YIELD void dfuse_op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t new_parent, const char *new_name);
MAY_YIELD void dfuse_op_statfs(fuse_req_t req, fuse_ino_t ino);
/** How many more bytes the pool can take for file @inode. */
int dfuse_space_available(struct dfuse_inode *inode, uint64_t *ret_bytes) MUST_CHECK;
void dfuse_op_access(fuse_req_t req, fuse_ino_t ino, int mask);

MAY_YIELD void dfuse_op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_write_buf(fuse_req_t req, fuse_ino_t ino, struct fuse_bufvec *bufv, off_t off,
			struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t length,
			struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_copy_file_range(fuse_req_t req, fuse_ino_t from, off_t from_at, struct fuse_file_info *from_fi,
					fuse_ino_t to, off_t to_at, struct fuse_file_info *to_fi, size_t bytes, int flags);
MAY_YIELD void dfuse_op_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned int cmd, void *arg, struct fuse_file_info *fi,
		    unsigned flags, const void *in_buf, size_t in_bytes, size_t out_bytes);

MAY_YIELD void dfuse_op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
MAY_YIELD void dfuse_op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
/** Opens a directory with the @flags of open(2). The handle is ended with dfuse_dir_handle_close(). */
MAY_YIELD int  dfuse_dir_handle_open(struct dfuse *d, struct dfuse_inode *inode, int flags, uint64_t *ret_fh) MUST_CHECK;
MAY_YIELD void dfuse_dir_handle_close(struct dfuse *d, uint64_t fh);
void dfuse_dirs_init(struct dfuse *d);
/** Of directories that were closed just before the mount ended the kernel may have told nothing. */
void dfuse_dirs_fini(struct dfuse *d);

/** Removes the file capabilities before a write that bypasses the page cache. The kernel does that only for cached writes. */
MAY_YIELD int dfuse_caps_remove(struct dfuse_inode *inode) MUST_CHECK;
MAY_YIELD void dfuse_op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags);
MAY_YIELD void dfuse_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size);
MAY_YIELD void dfuse_op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size);
MAY_YIELD void dfuse_op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name);

/* ---- serving ---- */

/** Memory of DFUSE_IO_BYTES for a request, on its worker; NULL: none. */
void *dfuse_io_buf_get(void);
void  dfuse_io_buf_put(void *mem);
/** As much memory from which the answer needs no copy, until it is given; NULL: none. Only before the handler first yields. */
void *dfuse_answer_buf(void);
/** The ring of this worker; NULL: it has none. */
struct dfuse_ring *dfuse_ring_self(void);
/** Run @fn in a ULT beside the requests of this worker, which ends after it. ENOMEM */
int   dfuse_aside(void (*fn)(void *arg), void *arg) MUST_CHECK;
/** Sleep. False, and at once: the mount ends. */
MAY_YIELD bool dfuse_pause(uint64_t ns);
/** True once this worker reads no more requests. */
bool dfuse_has_ended(void);
/** The request that is served; only before its handler first yields. */
const struct dfuse_running_req *dfuse_request_self(void);
/** It begins or ceases to wait for another program, whose requests must find room meanwhile. */
void  dfuse_request_waits(bool waits);
/** Waits for the replies to the pages of @node that the kernel has sent so far. */
MAY_YIELD void dfuse_write_backs_await(fuse_ino_t node);
/** See the messages that go between libfuse and the kernel. Before the first. Returns an errno. */
int   dfuse_io_hook(struct dfuse *d) MUST_CHECK;
/** Answers a request that libfuse does not see, with an errno or 0. */
void dfuse_io_reply(struct dfuse *d, uint64_t unique, int error);
/** Returns the body of a request if it has at least @bytes, and NULL otherwise. */
const void *dfuse_request_body(const struct fuse_buf *buf, size_t bytes);
/** Returns the node that a request changes beside its own, or 0. */
fuse_ino_t dfuse_request_second_node(const struct fuse_buf *buf);
/** A request of @bytes is about to go to libfuse. */
void  dfuse_io_arrived(struct dfuse *d, void *message, size_t bytes);
/** Serve until the mount ends. Returns an errno. */
MAY_YIELD int dfuse_loop(struct dfuse *d) MUST_CHECK;
/** A change of owner or data takes set-user-ID and set-group-ID bits away. */
MAY_YIELD void dfuse_priv_kill(struct dfuse *d, struct dfuse_inode *inode, const struct fuse_ctx *who);
/** Only root and the file's group keep the set-group-ID bit when they change it. */
MAY_YIELD bool dfuse_loses_sgid(const struct fuse_ctx *who, const struct stat *st);

/** Mount, tell @ready, serve until the mount ends. Returns an exit status. */
MAY_YIELD int dfuse_serve(struct dfuse *d, void (*ready)(void *arg), void *arg) MUST_CHECK;
