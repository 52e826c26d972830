/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The records of a mount, and what the files of this folder share. A change of a struct `saved_*' is a change of the
 * format: raise RESTART_STATE_VERSION, and update docs/internals/formats/dfuse-state.md.
 */
#pragma once

#include <linux/fuse.h>
#include "base/hash.h"
#include "dfs/names/dfs_receipt.h"
#include "dfs/names/dfs_voucher.h"
#include "dfuse/kernel/dfuse_ring.h"
#include "dfuse/restart/restart.h"
#include "dfuse/restart/restart_state.h"
#include "dfs/session/dfs_session.h"

enum saved_kind {
	SAVED_SESSION = 1, /**< struct saved_session */
	SAVED_POOL,        /**< struct saved_pool */
	SAVED_NODE,        /**< struct saved_node; its offset is the node number, and `live' is the inode */
	SAVED_NAME,        /**< struct saved_name; the key is the node number, and the newest one counts */
	SAVED_HANDLE,      /**< struct saved_handle; the key is the kernel's fh */
	SAVED_LOCKS,       /**< struct saved_locks; the key is as for SAVED_JOURNAL, or 0; the newest one of a file counts */
	SAVED_INTENT,      /**< struct saved_intent; the key is the number of the request */
	SAVED_CONT,        /**< struct saved_cont; the key is its dc_lease_holder(), and `live' is the container */
	SAVED_JOURNAL,     /**< dfs/writeback/wb_records.h; the key is the serial number of the container's record */
	SAVED_EXTENT,      /**< struct saved_extent; the key is the node number */
	SAVED_WRITE_ERROR, /**< struct saved_write_error; the same */
	SAVED_REQUEST,     /**< an unanswered request, as it came; the key is its number */
	SAVED_BATCH,       /**< struct saved_batch; the key is the node number */

	SAVED_CLIENT = 16, /**< no data; the key is restart_session_id() */
};

struct saved_session {
	uint32_t wb_cache;
	uint32_t reply_flags;
	uint64_t request[]; /**< the kernel's FUSE_INIT, as it came */
};

/** A connection that the next daemon must close, so that the engines refuse late requests of this one. */
struct saved_pool {
	uuid_t pool, handle;
};

#define SAVED_STALE DAOS_EPOCH_MAX /* in place of the last rollback: the mount has noticed another one */

struct saved_cont {
	uuid_t   pool, cont;
	uint64_t last_rollback;
	uint64_t writer; /**< names this mount in the receipts of its appends */
};

/** Updated in place. A write that a crash has cut short had no reply, and runs again. */
struct saved_extent {
	int64_t          from;
	_Atomic uint64_t bytes;
	char             data[];
};

/** Extents that are being stored together. Their struct dfs_vouchers follows them. */
struct saved_batch {
	uint64_t extent_nr;
	struct {
		uint64_t offset, serial; /**< of its record, which may have been freed since */
	} extents[];
};

struct saved_write_error {
	int32_t  error;
	uint64_t fh_nr;
};

enum saved_node_type { SAVED_FILE, SAVED_DIR_OF_POOLS, SAVED_DIR_OF_CONTS, SAVED_DIR_OF_SNAPS, SAVED_DIR_OF_TELL };

enum saved_node_flag {
	SAVED_GONE = 1 << 0,
	SAVED_MAY_HAVE_NAME = 1 << 1,
	SAVED_TMPFILE = 1 << 2,
	SAVED_CONT_WB_CACHE = 1 << 3,
	SAVED_LOST_NAME = 1 << 4,
	SAVED_BYPASSED = 1 << 5,
};

/** Updated in place. A crash can leave a mix of old and new members, and the request that changed them is then repeated. */
struct saved_node {
	uint32_t             type; /**< enum saved_node_type */
	uint32_t             slot; /**< of the container */
	uuid_t               pool, cont;
	uint64_t             snap;
	_Atomic int64_t      lookup_nr; /**< never less than the kernel's count */
	_Atomic int64_t      kernel_size;
	_Atomic uint32_t     time_passed;
	_Atomic uint32_t     flags; /**< enum saved_node_flag */
	struct timespec      kernel_mtime;
	uint64_t             pages_at, set_at;
	struct dfs_obj_facts facts;
	struct stat          st;
	uint64_t             last_rollback; /**< before its container was opened; records of earlier releases end before it */
};

/** Replaced as a whole. */
struct saved_name {
	daos_obj_id_t parent;
	uint32_t      xattr_nr; /**< of a file without a name */
	char          text[];   /**< the name and a NUL; the text of a symbolic link and a NUL; then each attribute */
};

struct saved_handle {
	uint64_t node;   /**< as the kernel names it */
	uint64_t unique; /**< of the request that opened it */
	uint32_t is_dir;
	uint32_t flags; /**< of open(2) */
};

struct saved_locks {
	uint32_t         slot, unused;
	daos_obj_id_t    oid;        /**< Only its inode number counts. */
	uint64_t         holder_id;  /**< Not 0: a daemon of release 3 has stored the locks under this holder. */
	uint64_t         holder_now; /**< The locks are lost if this differs from @holder_id. */
	uint64_t         unused_times[4];
	struct cont_lock locks[];
};

enum saved_outcome {
	SAVED_BEGUN,    /**< the request may have taken effect or not */
	SAVED_NOT_DONE, /**< it has not */
	SAVED_DONE,     /**< it has */
	SAVED_FAILED,   /**< its result is saved_intent.error */
};

struct saved_place {
	uint64_t      dir_node; /**< 0: none */
	daos_obj_id_t oid;      /**< what had the name before the request; zeros: nothing */
	char          name[DFS_MAX_NAME + 1];
};

/** A write that is neither an append nor a write-back. */
struct saved_write {
	uint64_t         node; /**< 0: the request is none */
	int64_t          from, to;
	_Atomic uint32_t is_doubted; /**< a write-back may have replaced what the vouchers show as done */
};

/** Of a request that must not be carried out twice. One struct dfs_vouchers can follow it, or one for each lane of a copy. */
struct saved_intent {
	uint32_t           opcode, flags;
	_Atomic uint32_t   outcome; /**< enum saved_outcome */
	int32_t            error;
	uint64_t           before; /**< of an extended attribute: whether it existed */
	daos_obj_id_t      mark;   /**< of a create: dfs_oid_mark() */
	struct saved_place from, to;

	struct client_array_receipt receipt; /**< of an append; the records of version 1 end before it */

	uint32_t            vouchers_nr;
	struct restart_copy copy;
	struct saved_write  write;
};

/** An open file or directory. */
struct restart_handle {
	struct d_hash_node     node;
	struct restart_record *record;
	uint64_t               own_fh; /**< of a directory: the fh that dfuse_dirs.c knows */
};

/** Which new requests wait, while the daemon hands over. */
enum restart_hold { RESTART_HOLD_NONE, RESTART_HOLD_CHANGES, RESTART_HOLD_ALL };

struct dfuse_restart {
	struct restart_state      state;
	struct restart_inherited  inherited;
	pthread_mutex_t           lock;    /**< of the next two, and of `live' in the records of intents */
	struct d_hash             handles; /**< struct restart_handle, by the kernel's fh */
	struct restart_record    *intents; /**< of earlier daemons, until they are freed; linked by `live' */
	bool                      replays_init, setxattr_is_extended;
	uint32_t                  lost_slot; /**< plus 1, of the last container that was not found; saves a request for each node */
	_Atomic enum restart_hold hold;
	_Atomic int32_t           busy_nr; /**< restart_busy_add(); parked requests and waits for locks do not count */
	bool survives_crashes;             /**< false: only a hand-over can follow, which needs no intents and no journal */

	_Atomic(struct restart_record *) requests; /**< that the last daemon has left, linked by `live'; changes under the lock */
	uint64_t                         last_saved_unique;

	fuse_ino_t         *cached_nodes; /**< that the kernel had from the last daemon, and a 0 */
	struct ult_eventual attrs_dropped;

	char **argv;              /**< without a supervisor, as the next */
	char   program[PATH_MAX]; /**< as it is installed */
};

/** The rings end with their process, and the kernel does not go back to the device. So no other daemon can follow. */
static inline bool
restart_has_rings(const struct dfuse *d)
{
	return d->has_rings && (d->init_wants & DFUSE_OVER_IO_URING);
}

/* ---- restart_resume.c, and its steps in other files. All return an errno. ---- */

/** The published records of one kind, oldest first. The caller frees `v'. */
struct restart_list {
	struct restart_record **v;
	size_t                  nr;
};
int restart_records_list(struct dfuse *d, enum saved_kind kind, struct restart_list *ret_list) MUST_CHECK;

/** @param record  of a journal */
int restart_journal_pin(struct dfuse *d, struct restart_record *record) MUST_CHECK;
/** @param record  of a container */
MAY_YIELD int restart_journal_replay(struct dfuse *d, struct restart_record *record) MUST_CHECK;
MAY_YIELD int restart_batch_replay(struct dfuse *d, struct restart_record *record) MUST_CHECK;
MAY_YIELD int restart_extent_replay(struct dfuse *d, struct restart_record *record) MUST_CHECK;
MAY_YIELD int restart_write_error_restore(struct dfuse *d, struct restart_record *record) MUST_CHECK;
int restart_request_restore(struct dfuse *d, struct restart_record *record) MUST_CHECK;

/* ---- restart_save.c ---- */

/** Like restart_record_new(), but ends the mount if the state is full. */
struct restart_record *restart_record_make(struct dfuse_restart *restart, uint64_t key, size_t bytes);
/** NULL: the container of @node could not be opened after a restart. */
struct dfuse_inode *restart_inode_find(struct dfuse *d, uint64_t node);

/* ---- restart_requests.c ---- */

void restart_handles_init(struct dfuse_restart *restart);
/** Registers the handle that @record describes. ENOMEM */
int restart_handle_insert(struct dfuse_restart *restart, struct restart_record *record, uint64_t own_fh) MUST_CHECK;
/** Like read(2). */
ssize_t restart_device_read(const struct dfuse *d, int fd, void *buf, size_t bytes);
/** Answers a request that libfuse does not see. */
void restart_reply_send(struct dfuse *d, uint64_t unique, int error, const void *body, size_t bytes);

/* ---- restart_intents.c ---- */

/** Saves the intent of a request, or finishes a request that an earlier daemon has carried out. False: it is answered. */
MAY_YIELD bool restart_intent_begin(struct dfuse *d, struct dfuse_running_req *run, struct fuse_buf *buf) MUST_CHECK;
/** The request has its reply. */
void restart_intent_end(struct dfuse *d, struct dfuse_running_req *run);
/** After a restart: finds out whether a change of names took effect, and makes the inodes follow it. Returns an errno. */
MAY_YIELD int restart_intent_resolve(struct dfuse *d, struct restart_record *record) MUST_CHECK;

/** Disconnects @handle as if it were ours, through a copy of our own connection @poh to that pool. Returns a DER. */
int restart_pool_disconnect(daos_handle_t poh, const uuid_t handle) MUST_CHECK;
