/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The session of a mount with the pool service: its open files and its locks. docs/internals/sessions.md describes the protocol.
 * All functions are thread safe, and errors are errno values. A file is named by its inode number.
 */
#pragma once

#include <daos_fs.h>
#include "container/cont_lockset.h"

#define DFS_SESSION_ASK_NR_MAX 1024u

/** The locks of a file, as one process leaves them to the next. */
struct dfs_saved_locks {
	uint64_t            ino;
	struct cont_lockset set;
	bool                is_lost;
	bool                predates_sessions; /**< A mount of release 3 has taken them. */
	void               *record;            /**< This belongs to the caller, and is NULL at first. */
};

/** Zeroes are the defaults. */
struct dfs_session_conf {
	const char *program;   /**< what `daos filesystem clients` shows */
	uint32_t    timeout_s; /**< A silent session keeps all its rights for so long. */
	/** Not 0: the session outlives this process. Another one continues it with the same ID, once this handle is closed. */
	uint64_t id;
	bool     ends_with_process; /**< Even with an ID, the session does so until dfs_session_make_resumable(). */
	bool shares_context; /**< The first thread of the client makes no more calls, so the session uses its network context. */
	/** Is called before a new lock is reported, and before the service hears of a release. It may replace locks->record. */
	void (*save_locks)(void *arg, struct dfs_saved_locks *locks);
	/** Is called when the service has confirmed the end of the session. It may be NULL. */
	void (*on_left)(void *arg);
	void *arg;
};

/* ---- dfs_session.c ---- */

/** Creates the session without a request, so that the caller can restore its pins and locks. The start needs no @conf then. */
int dfs_session_prepare(dfs_t *dfs, const struct dfs_session_conf *conf) MUST_CHECK;
/**
 * Does nothing if the mount has a session. A thread renews the session until dfs_umount(). A container handle can have only one.
 * EPROTONOSUPPORT: clients of an earlier release are in the way, and the log names their hosts. The thread keeps trying, and locks
 * fail meanwhile. They also fail while the servers are of an earlier release.
 */
int dfs_session_start(dfs_t *dfs, const struct dfs_session_conf *conf) MUST_CHECK;
/** From now on the session outlives this process. EAGAIN: it is joining a new leader */
int dfs_session_make_resumable(dfs_t *dfs) MUST_CHECK;
/** For a call that can do without a session. Only the first one waits for the service, for a few seconds. EAGAIN: not joined yet */
int dfs_session_try_start(dfs_t *dfs) MUST_CHECK;
/** If so, no client of an earlier release writes to the container. */
bool dfs_session_was_admitted(dfs_t *dfs);
/** For dfs_umount(). */
void dfs_session_end(dfs_t *dfs);

/* ---- open files: session_pins.c ---- */

/**
 * No client frees a pinned file, even if it loses its last name. Pins are counted, and normally take no request. Without a session
 * they do nothing. ENOENT: the file has no name, and may have been freed
 */
int  dfs_session_pin(dfs_obj_t *file) MUST_CHECK;
void dfs_session_unpin(dfs_obj_t *file);
/**
 * Programs can lock one file to guard another. The caller gives the pinned @file a @key, and names the key of its @guard, or 0.
 * The locks of that guard count as locks of @file too, also when they are lost. Both values end with the last pin.
 */
void dfs_session_set_guard(dfs_obj_t *file, uint64_t key, uint64_t guard);
/** Pins a number that no file has, until the session ends. */
int dfs_session_pin_number(dfs_t *dfs, uint64_t number) MUST_CHECK;
/** By this mount. */
bool dfs_session_is_pinned(dfs_t *dfs, ino_t ino);
/** Call this before a write to a pinned file. ESTALE: it was freed while the session was fenced */
int dfs_session_confirm_pin(dfs_obj_t *file) MUST_CHECK;
/** The same after a read that has found no bytes somewhere. It sends a request, because the session may not know of its fence. */
int dfs_session_confirm_data(dfs_obj_t *file) MUST_CHECK;
/**
 * Which of these orphans has any session pinned, this one included? The others can never be pinned again. The caller needs no
 * session, and asks only after the removals are committed. EAGAIN: a client or the service is silent; ask again later
 */
int dfs_session_find_open(dfs_t *dfs, const uint64_t *inos, uint32_t nr, bool *ret_is_open) MUST_CHECK;
/** Asks for the right to free files without that question. It lasts while *dfs->notice is 0. EEXIST: it is refused */
int dfs_session_exempt(dfs_t *dfs) MUST_CHECK;
/** The value of dfs_obj.named_at. Take it before the request for the name, because the reply can be handled late. */
uint64_t dfs_session_now(dfs_t *dfs);

/* ---- locks: session_locks.c. Taking and testing need a session. Inode number 0 guards the container's attributes. ---- */

struct dfs_lock_wait {
	uint64_t limit_ns; /**< for a lock that is in the way; UINT64_MAX: none */
	/** Is called before and after each short pause. An error after it ends the call. It may be NULL. */
	int (*on_pause)(void *arg, bool begins);
	void *arg;
};
/** Takes the data of @file out of the write-back cache. After the loss of a lock, its refused write would hold up a whole batch. */
int dfs_lock_prepare(dfs_obj_t *file) MUST_CHECK;
/** Waiters get a lock in the order of their arrival. Errors: EAGAIN | EDEADLK | EIO the owner has lost a lock there | ENOLCK */
int dfs_lock_take(dfs_t *dfs, uint64_t ino, const struct cont_lock *want, const struct dfs_lock_wait *wait) MUST_CHECK;
/** EAGAIN: @ret_other is in the way */
int dfs_lock_test(dfs_t *dfs, uint64_t ino, const struct cont_lock *want, const struct dfs_lock_wait *wait,
		  struct cont_lock *ret_other) MUST_CHECK;
/** Stores all cached names if this mount has a write lock on a file that other clients lock too. ETIMEDOUT: they stay cached */
int dfs_lock_prepare_release(dfs_t *dfs, uint64_t ino) MUST_CHECK;
/** Releases what the owner of @range holds there. The caller has stored its writes. Errors: ENOMEM | ENOLCK */
int dfs_lock_release(dfs_t *dfs, uint64_t ino, const struct cont_lock *range) MUST_CHECK;
/** Releases all locks with @tag. */
void dfs_lock_release_tagged(dfs_t *dfs, uint64_t ino, uint64_t tag);
/** The strongest lock that the owner of @range holds there. */
enum cont_lock_type dfs_lock_held(dfs_t *dfs, uint64_t ino, const struct cont_lock *range);

enum dfs_lock_state {
	DFS_UNLOCKED,
	DFS_LOCKED,
	DFS_LOCKS_LOST, /**< Another client may have had them. Reads and changes of the file fail until all of them are released. */
};
/**
 * Of this mount, for the file or its guard. It never waits.
 * Call it after a read: if the locks are lost, the bytes may be those of the next holder.
 */
enum dfs_lock_state dfs_lock_state(dfs_t *dfs, uint64_t ino);
/** Has this mount lost the locks of the file whose key is @guard? */
bool dfs_guard_is_lost(dfs_t *dfs, uint64_t guard);
/** Between dfs_session_prepare() and dfs_session_start(). EEXIST: the file has locks already */
int dfs_lock_restore(dfs_t *dfs, const struct dfs_saved_locks *locks) MUST_CHECK;
