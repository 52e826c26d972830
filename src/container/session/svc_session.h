/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The sessions of a container at the leader of its pool service (docs/internals/sessions.md). All of this runs on xstream 0.
 * Any wait can end a session, so a function finds its session again after each one.
 *
 * Invariants, checked by svc_session_check_invariants():
 *  1. A session has a token exactly while it is reclaiming or active.
 *  2. A session is fenced only after every engine refuses its changes, and the roster says so durably.
 *  3. Only a fenced session loses a right that it has not given up. svc_claim_seize() asserts that.
 *  4. No lock is granted while a session may have locks that this leader does not know.
 */
#pragma once

#include "container/cont_internal.h"
#include "container/cont_lockset.h"
#include "container/cont_session.h"

enum svc_session_state {
	SVC_SESSION_ABSENT,     /**< It has not joined this leader, or an attempt to fence it has begun. */
	SVC_SESSION_RECLAIMING, /**< It has joined, and tells its locks. */
	SVC_SESSION_ACTIVE,
	SVC_SESSION_FENCED, /**< Others may take its rights. It keeps the remaining ones if it joins again. */
};

/** Can a leader believe what a session reclaims? The values are stored. */
enum svc_standing {
	SVC_TRUSTED,
	SVC_FENCED,
	SVC_DOUBTED, /**< A lost leader may have fenced it. It has lost its locks, but is still asked about its open files. */
};

/** What becomes of a session whose handle is closed? The values are stored. */
enum svc_successor {
	SVC_NO_SUCCESSOR,      /**< It ends. */
	SVC_SUCCESSOR,         /**< Another process may continue it until its timeout. */
	SVC_SUCCESSOR_TO_STORE /**< That process may still name the files that it has written, so only an eviction ends it. */
};

/** A row of the roster. The key is the ID of the session. */
struct svc_session_df {
	uint8_t                   hdl[16];
	uint32_t                  timeout_s;
	uint16_t                  successor, standing;
	struct cont_session_owner owner;
	uint32_t                  epoch; /**< of the service when it stored the row; 0 in memory */
};
static_assert(sizeof(struct svc_session_df) == 284, "stored");

struct svc_session {
	struct d_hash_node     node;
	d_list_t               link;
	uint64_t               id, token;
	struct svc_session_df  df;
	enum svc_session_state state;
	bool                   has_unknown_locks; /**< An earlier leader may have granted some. */
	bool                   is_outdated;       /**< This leader has raised its generation since its last token. */
	uint64_t               heard_ns;
	uint64_t               urged_ns;        /**< the last time that it was in somebody's way */
	uint64_t               awaited_ns;      /**< Since then it has been in somebody's way without a request; 0: it has not. */
	d_list_t               claims, recalls; /**< of svc_locks.c */
	uint32_t               claim_nr;
	uint64_t               answered_nr; /**< the last question that it has answered */
	struct crt_u64_array   report;      /**< its open files, sorted; owned */
};

#define SVC_NEWS_NR 64u

/** The sessions of one container. */
struct svc_roster {
	d_list_t         link; /**< in cont_svc.rosters */
	struct pool_svc *svc;
	uuid_t           cont;
	uint32_t         ref;       /**< of requests */
	struct ult_mutex lock;      /**< is held while the stored roster changes, and while a session is being fenced */
	uint32_t         gap_epoch; /**< POOL_KEY_GAP; the rows of earlier epochs are doubted */
	struct d_hash    by_id;
	d_list_t         sessions;
	uint32_t         unknown_nr; /**< sessions with has_unknown_locks */
	struct d_hash    files;      /**< of svc_locks.c */
	d_list_t         questions;  /**< of svc_open_files.c, oldest first */
	uint64_t         question_nr;
	struct ult_mutex wait_lock;         /**< only for the conditions */
	struct ult_cond  answered;          /**< A session has answered a question, or has ended. */
	struct ult_cond  news[SVC_NEWS_NR]; /**< By the ID of a session: its renewal has something to say. */
};

/** A request, with the handle that it names. */
struct svc_request {
	crt_rpc_t                    *rpc;
	const struct cont_session_in *in;
	struct cont_session_out      *out;
	struct svc_roster            *roster;
	struct cont_hdl_df            hdl;
};

/* ---- svc_roster.c ---- */

/** Reads the roster at its first use in this term. */
MAY_YIELD int svc_roster_get(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, struct svc_roster **ret_roster) MUST_CHECK;
void svc_roster_put(struct svc_roster *roster);
struct svc_session *svc_session_find(struct svc_roster *roster, uint64_t id);
/** Returns the sender's session if its token is valid, and NULL otherwise. */
struct svc_session *svc_session_of(const struct svc_request *req);
/** The same for a request that has just arrived, which renews the session. */
struct svc_session *svc_session_hear(const struct svc_request *req);
void svc_session_wake(struct svc_roster *roster, const struct svc_session *session);
bool svc_session_is_silent(const struct svc_session *session);
bool svc_session_has_expired(const struct svc_session *session);
/** Waits for @cond, for a short time at most. NOTLEADER: the request must end, so that the service can step down */
MAY_YIELD int svc_roster_wait(struct svc_roster *roster, struct ult_cond *cond) MUST_CHECK;
/** A request waits for @session. Fences the session if its time is over or its handle is closed. True: that was tried */
MAY_YIELD bool svc_session_urge(struct svc_roster *roster, struct svc_session *session);
/** Does the same for all sessions that @holds_up selects. */
MAY_YIELD void svc_sessions_urge(struct svc_roster *roster, bool (*holds_up)(const struct svc_session *session, const void *arg),
				 const void        *arg);
/* The caller of these holds roster->lock. */
MAY_YIELD int svc_session_join(struct svc_request *req) MUST_CHECK;
MAY_YIELD int svc_session_activate(struct svc_request *req) MUST_CHECK;
MAY_YIELD int svc_session_leave(struct svc_request *req) MUST_CHECK;
MAY_YIELD int svc_session_evict(struct svc_request *req) MUST_CHECK;

/* ---- svc_releases.c ---- */

/** Returns the user and the host of a handle. The caller frees them. */
MAY_YIELD int svc_hdl_ident(struct rdb_tx *tx, const struct cont_hdl_df *hdl, struct sec_ident **ret_ident) MUST_CHECK;
/** MISMATCH: clients of an earlier release write to the container. The reply names their hosts. */
MAY_YIELD int svc_releases_admit_session(struct svc_request *req) MUST_CHECK;

/* ---- svc_exemptions.c; the caller holds roster->lock ---- */

MAY_YIELD int svc_exemption_grant(struct svc_request *req) MUST_CHECK;
/** Afterwards, each client asks before it frees a file that has a name now. UNREACH: an engine is silent */
MAY_YIELD int svc_exemptions_end(struct svc_roster *roster) MUST_CHECK;

/* ---- svc_locks.c ---- */

void svc_locks_init(struct svc_roster *roster);
MAY_YIELD int svc_claim_serve(struct svc_request *req) MUST_CHECK;
/** Drops the claims that the session has not made with its present token. Without a token, that is all of them. */
void svc_claims_prune(struct svc_roster *roster, struct svc_session *session);
/** Moves the session's recalls into the reply. */
int svc_recalls_reply(struct svc_request *req, struct svc_session *session) MUST_CHECK;
/** Counts the session's locked files and waiters, and lists those files. @ret_files has room for all its claims. */
void svc_claims_describe(const struct svc_session *session, struct cont_session_info *info, uint64_t *ret_files);

/* ---- svc_open_files.c ---- */

MAY_YIELD int svc_question_serve(struct svc_request *req) MUST_CHECK;
/** Takes the answers and the report of a renewal. */
int svc_answers_take(struct svc_request *req, struct svc_session *session) MUST_CHECK;
/** Puts the questions that the session has not answered into the reply. */
int svc_questions_reply(struct svc_request *req, const struct svc_session *session) MUST_CHECK;
