/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the rest of dfuse calls so that another daemon can continue the mount. README.md in this folder explains the design.
 * dfuse.restart is NULL if no daemon can follow. The functions that save something then do nothing.
 */
#pragma once

#include <sys/uio.h>
#include "dfs/names/dfs_voucher.h"
#include "dfuse/dfuse.h"

#define RESTART_RESENT (1ULL << 63) /* in the number of a request that an earlier daemon has read */
#include "dfuse/restart/restart_supervisor.h"

/** Has the daemon replaced, and returns when the new one serves. The result is a struct restart_upgrade_result. */
#define DFUSE_IOCTL_UPGRADE _IOR(DFUSE_IOCTL_TYPE, DFUSE_IOCTL_REPLY_BASE + 40, struct restart_upgrade_result)

struct restart_upgrade_result {
	uint32_t pid;
	uint32_t is_fallback; /**< the installed program did not start, so the daemon runs the program of the first mount */
};

/* ---- saving: restart_save.c ---- */

/** Sets d->restart. Returns an errno, which it has logged. */
int restart_attach(struct dfuse *d, const struct restart_inherited *inherited) MUST_CHECK;
/** The same without a supervisor, for a later upgrade. Leaves d->restart NULL if there can be none. */
void restart_begin_alone(struct dfuse *d, char **argv);
/** True if an earlier daemon has begun the session. */
bool restart_is_resuming(const struct dfuse *d);
bool restart_survives_crashes(const struct dfuse *d);
/** The FUSE device of a daemon that resumes. */
int restart_device_fd(const struct dfuse *d);
/** The first daemon has mounted: the supervisor gets the device. Returns an errno. */
int restart_mounted(struct dfuse *d) MUST_CHECK;
/** d->marks replace those of the last daemon. */
void restart_marks_save(struct dfuse *d);
/** The kernel may cache a name until @end_ns, so the next daemon serves nothing before then. */
void restart_loan_save(struct dfuse *d, uint64_t end_ns);
/** No daemon is to follow this one. */
void restart_end(struct dfuse *d);

/** @root is about to become the root of the mount. */
void restart_root_save(struct dfuse *d, const struct dfuse_inode *root);
void restart_pool_save(struct dfuse *d, const struct dfuse_pool *pool);
/** Gives a new inode its record, and with it a node number that stays valid for the next daemon. */
void restart_node_add(struct dfuse *d, struct dfuse_inode *inode);
/** Saves the attributes and the name of @inode. The caller holds its write lock, and has not replied yet. */
void restart_node_save(struct dfuse_inode *inode);
/** Saves only the size that the kernel believes. Needs no lock. */
void restart_node_save_size(struct dfuse_inode *inode);
/** The kernel is about to count one more lookup, or has forgotten -@by of them. */
void restart_node_count(const struct dfuse_inode *inode, int64_t by);
/** Its container is stale. The next daemon cannot learn that from the engines if the rollback has failed. */
void restart_node_retire(const struct dfuse_inode *inode);
void restart_node_remove(struct dfuse_inode *inode);
struct dfs_saved_locks;
/** Replaces the record of the locks on a file of @cont. */
void restart_locks_save(const struct dfuse_cont *cont, struct dfs_saved_locks *locks);
/** The ID that all daemons of the mount give to their sessions. */
uint64_t restart_session_id(struct dfuse_restart *restart);

/* ---- changes that are not stored yet: restart_dirty.c ---- */

/** daos_cont_open() that inherits the leases of the last daemon. */
int restart_cont_open(struct dfuse *d, const struct dfuse_pool *pool, const char *name, unsigned flags, daos_handle_t *ret_coh,
		      daos_cont_info_t *ret_info) MUST_CHECK;
/** The mount is going to use @cont, which is not a snapshot. */
MAY_YIELD int restart_cont_add(struct dfuse *d, struct dfuse_cont *cont) MUST_CHECK;
/** It is stale after a rollback, so no daemon may store its changes. */
void restart_cont_retire(struct dfuse_cont *cont);
/** The mount is ending, and has left its session in @cont. The supervisor need not do that. */
void restart_cont_remove(struct dfuse_cont *cont);

/** Tells the next daemon whether `sync -f` has a loss to report. */
void restart_loss_save(struct dfuse *d, bool is_unsynced);

/** A write-behind buffer. */
struct restart_extent {
	off_t       from;
	size_t      bytes, room;
	const char *buf;
};
/** The @bytes at index @at of @extent have changed. *@record is its copy, and is NULL at first. */
void restart_extent_save(struct dfuse_inode *inode, struct restart_record **record, const struct restart_extent *extent, size_t at,
			 size_t bytes);
/** This ULT is about to store the extents with these @nr records. Its writes use vouchers until restart_batch_end(). */
struct restart_record *restart_batch_begin(struct dfuse_inode *inode, struct restart_record *const *extents, uint32_t nr);
/** Call it after the records of the extents are freed. Takes NULL. */
void restart_batch_end(struct dfuse_inode *inode, struct restart_record *batch);
/** Saves the arguments for dfuse_behind_fail(). */
void restart_write_error_save(struct dfuse_inode *inode, struct restart_record **record, int error, uint64_t fh_nr);
/** For the records of both functions. Takes NULL. */
void restart_extent_free(struct dfuse_inode *inode, struct restart_record *record);

/* ---- resuming: restart_resume.c ---- */

/** Has restart_resume() yet to finish? */
bool restart_is_restoring(const struct dfuse *d);
/** Rebuilds what the last daemon had. Call it on the first worker, before any request is read. Exits the process if it fails. */
MAY_YIELD void restart_resume(struct dfuse *d);

/* ---- requests and replies: restart_requests.c ---- */

/** Sees a request before libfuse does, and may rewrite it. False: the request is answered. */
MAY_YIELD bool restart_request_begin(struct dfuse *d, struct dfuse_running_req *run, struct fuse_buf *buf, bool is_change);
#define RESTART_COPY_LANE_NR 8

/** How far copy_file_range(2) has come. Each *lane* copies one piece at a time. */
struct restart_copy {
	_Atomic int64_t  bytes; /**< of the whole call; 0: it has changed nothing yet */
	_Atomic int64_t  next;  /**< the pieces before this offset were given to a lane */
	_Atomic uint32_t is_hole, ends_in_hole;
	_Atomic uint32_t is_cut;                      /**< the source has ended early, so @bytes counts even if it is 0 */
	_Atomic int64_t  lanes[RESTART_COPY_LANE_NR]; /**< 1 more than the offset of its piece; 0: it has none */
};
/** Returns the saved progress of the copy that @run asks for, or NULL. */
struct restart_copy *restart_copy_of(const struct dfuse_running_req *run);
/** Returns the vouchers of one of its lanes, or NULL. */
struct dfs_vouchers *restart_copy_vouchers(const struct dfuse_running_req *run, unsigned lane);
/** Call it before a write-back stores that range. Its pages may lack the bytes of a write that a dead daemon has stored. */
void restart_writes_doubt(struct dfuse *d, const struct dfuse_inode *inode, off_t off, size_t bytes);
/** Makes the write of this ULT forget what it has stored, if restart_writes_doubt() has hit it. Returns an errno. */
MAY_YIELD int restart_write_renew(struct dfuse *d, const struct dfuse_inode *inode) MUST_CHECK;
/** Follows each restart_request_begin(). */
void restart_request_end(struct dfuse *d, struct dfuse_running_req *run);
/** Like writev(2) of a reply to the device. Saves what the reply tells the kernel first. */
ssize_t restart_reply_write(struct dfuse *d, int fd, struct iovec *iov, int iov_nr);

/* ---- upgrading: restart_upgrade.c ---- */

/** A request, or a call on the FUSE device, begins (@by is 1) or ends (-1). Never returns once the daemon has handed over. */
void restart_busy_add(struct dfuse *d, int by);
/** Like read(2) of the device, but first returns the requests that the last daemon has left. */
ssize_t restart_request_read(struct dfuse *d, int fd, void *buf, size_t bytes);
/** Sees a request first, and delays it during a hand-over. False: its program was killed meanwhile. */
MAY_YIELD bool restart_request_admit(struct dfuse *d, struct dfuse_running_req *run, const struct fuse_buf *buf, bool is_change);
bool restart_is_handing_over(const struct dfuse *d);
/** Serves DFUSE_IOCTL_UPGRADE; call it before the handler first yields. */
MAY_YIELD void restart_upgrade_serve(fuse_req_t req);
/** The command `dfuse --upgrade`. Returns an exit status. */
int restart_upgrade_ask(const char *mount_path) MUST_CHECK;
