/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files behind dfs_session.h share. Functions that send a request return a DER. */
#pragma once

#include "dfs/dfs_internal.h"

#include "base/hash.h"
#include "container/cont_client_fence.h"
#include "container/cont_session.h"
#include "dc/dc_ending.h"
#include "dfs/session/dfs_session.h"
#include "ult/ult.h"

enum session_state {
	SESSION_NEW,     /**< It has never joined. */
	SESSION_JOINING, /**< The service has another leader, or has fenced the session. */
	SESSION_ACTIVE,
	SESSION_UNSERVED, /**< A rank has no service for the pool. It is destroyed, or a copy of the service may still take over. */
	SESSION_REFUSED,  /**< An earlier release is in the way. */
	SESSION_ENDED,    /**< Its handle was closed or evicted. */
	SESSION_LOCAL,    /**< The mount shows a snapshot, which nobody can change. */
};

#define SESSION_RELEASE_NR 8192u

/** The files with one hash that this session has answered to be closed. Times are values of dfs_session.clock. */
struct session_release {
	uint64_t ino, at;   /**< of the last one */
	uint64_t others_at; /**< of the last other one */
};

struct dfs_session {
	dfs_t                     *dfs;
	struct client             *client;
	struct dfs_session_conf    conf; /**< It owns the text. */
	uint64_t                   id;
	pid_t                      pid;
	_Atomic uint32_t           join_flags;
	struct ult_mutex           start_lock;
	struct plat_thread        *keeper;
	struct ult_eventual        stop;
	struct dc_fence            fence;
	struct dc_ending           ending;
	_Atomic enum session_state state;
	_Atomic int                refusal; /**< why the state is SESSION_REFUSED, or 0 */
	_Atomic uint64_t           token, generation, serial;
	_Atomic uint32_t           timeout_s; /**< The service may grant less than @conf asks for. */
	_Atomic uint64_t           valid_ns;  /**< Delegations may be used until this time of plat_boot_ns(). */

	pthread_mutex_t  lock; /**< of what follows; it is never held during a wait */
	struct d_hash    pins;
	bool             pins_have_changed; /**< since the last report */
	_Atomic uint64_t clock;             /**< It rises with each answer. */
	_Atomic uint64_t complete_from;     /**< The session may have missed questions before this time. */
	_Atomic uint64_t fenced_at;         /**< The same, if others may have answered in its place. */
	struct d_hash    files;             /**< with locks */
	_Atomic uint32_t file_nr;
	_Atomic uint32_t lost_nr;       /**< of those, in the state DFS_LOCKS_LOST */
	d_list_t         local_waiters; /**< for finding deadlocks */

	struct session_release releases[SESSION_RELEASE_NR];
};

/** The head of a member of dfs_session.pins or dfs_session.files. */
struct session_item {
	struct d_hash_node node;
	uint64_t           ino;
};

/** No file has this number. Session @id answers that it is open if its write-back cache is late. */
static inline uint64_t
session_late_number(uint64_t id)
{
	return id | UINT32_MAX;
}

/* ---- dfs_session.c ---- */

struct session_item *session_item_find(const struct d_hash *table, uint64_t ino);
void session_item_insert(struct d_hash *table, struct session_item *item, uint64_t ino);
/** Lists the members of @table, sorted. The caller holds the lock, and frees the list. */
int session_items_list(struct d_hash *table, struct crt_u64_array *ret_inos) MUST_CHECK;
/** Sends @in with the ID and the token of the mount's session, if it has one. */
int session_call(dfs_t *dfs, struct cont_session_in *in, int (*on_reply)(const struct cont_session_out *out, void *arg),
		 void *arg) MUST_CHECK;
/** Does the service still accept the token? Errors: EVICTED */
int session_confirm(struct dfs_session *session) MUST_CHECK;

/* ---- session_pins.c ---- */

/** Keeps those of @files that are pinned, and sorts them. The others cannot be pinned again unless they have a name. */
void session_pins_answer(struct dfs_session *session, struct crt_u64_array *files);
/** These two return what dfs_session_set_guard() has stated, or 0. The caller holds the lock. */
uint64_t session_pins_key(struct dfs_session *session, uint64_t ino);
uint64_t session_pins_guard(struct dfs_session *session, uint64_t ino);
void session_pins_free(struct dfs_session *session);

/* ---- session_locks.c ---- */

/** Tells the service all locks after a join. */
int  session_locks_reclaim(struct dfs_session *session) MUST_CHECK;
void session_locks_recall(struct dfs_session *session, uint64_t ino);
/** The file has lost its last pin, so its delegation is returned. */
void session_locks_close(struct dfs_session *session, uint64_t ino);
void session_locks_lose(struct dfs_session *session);
bool session_has_locks(struct dfs_session *session);
void session_locks_free(struct dfs_session *session);
