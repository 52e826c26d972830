/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What clients and the pool service agree on about sessions. docs/internals/sessions.md describes the protocol. */
#pragma once

#include "container/cont_rpc.h"
#include "platform/platform.h"

#define CONT_SESSION_TIMEOUT_S 30                     /**< The default time for which a silent session keeps all its rights. */
#define CONT_SESSION_HOLD_NS   (2 * NSEC_PER_SEC)     /**< The service holds a renewal for so long if it has no news. */
#define CONT_SESSION_QUIET_NS  (3 * NSEC_PER_SEC)     /**< A session counts as silent after this time without a request. */
#define CONT_SESSION_CALL_S    4                      /**< A client gives a request up after this time. */
#define CONT_SESSION_NOTICE_NS (5 * NSEC_PER_SEC)     /**< The time that an expired session gets from the first conflict on. */
#define CONT_SESSION_KEEP_NS   (86400 * NSEC_PER_SEC) /**< The open files of a silent session are kept for so long. */
/** Others wait for a silent session, so its timeout has a limit. A handle that cannot write gets at most the default. */
#define CONT_SESSION_TIMEOUT_S_MAX 1024
static_assert(CONT_SESSION_HOLD_NS < CONT_SESSION_QUIET_NS, "a waiting renewal is no silence");
static_assert(CONT_SESSION_QUIET_NS < CONT_SESSION_CALL_S * NSEC_PER_SEC, "a renewal does not time out");
static_assert(CONT_SESSION_CALL_S * NSEC_PER_SEC < CONT_SESSION_NOTICE_NS, "after an outage, a client tries again in time");

#define CONT_SESSION_ASK_NR_MAX  1024u      /**< files in one CONT_SESSION_ASK */
#define CONT_SESSION_FILE_NR_MAX (1u << 20) /**< open files of a session, and files with its locks */

/** A recovery of the service adds this to each generation. A lost leader has added less than that unnoticed. */
#define CONT_SESSION_RECOVERY_STEP 1024ull

/** A step that needs a token fails with -DER_EVICTED if the token is not valid. The client then joins again. */
enum cont_session_step {
	/**
	 * Begins or continues session @id, and returns a token. The reply's @serial is the granted part of @timeout_s.
	 * -DER_MISMATCH: the hosts in @text run an earlier release
	 */
	CONT_SESSION_JOIN,
	/**
	 * Renews the session, and waits for news. The first renewal with a token ends the reclaim.
	 * Request: @files are those that are open among the questions up to @serial. @report has all open files. Both are sorted.
	 * Reply: @files are the questions up to @serial. The service wants a CONT_SESSION_CLAIM for each of @recalls.
	 */
	CONT_SESSION_RENEW,
	/** Replaces the session's claim on @file by @held and @waiting, and asks for @want. A higher @serial is newer. */
	CONT_SESSION_CLAIM,
	CONT_SESSION_LEAVE,
	/** Returns those of @files that a session other than @id has open. It needs no token. -DER_BUSY: a session is silent */
	CONT_SESSION_ASK,
	/** @text has a struct cont_session_info for each session. @files has their locked files, in the same order. */
	CONT_SESSION_LIST,
	/** Fences session @id, and takes all its rights. -DER_NONEXIST | -DER_NO_PERM | -DER_UNREACH an engine is silent */
	CONT_SESSION_EVICT,
	/** The handle need not ask about open files until its first notice. -DER_EXIST: a session or a notice exists */
	CONT_SESSION_EXEMPT,
};

enum cont_session_flag {
	CONT_JOIN_RESUMABLE = 1 << 0,     /**< The session outlives its handle, so that another process can continue it. */
	CONT_JOIN_INHERITS = 1 << 1,      /**< A new session may reclaim locks, which a mount of an earlier release has taken. */
	CONT_RENEW_REPORTS = 1 << 2,      /**< @report is valid. */
	CONT_CLAIM_TESTS = 1 << 3,        /**< @want is not taken. */
	CONT_CLAIM_WAITS = 1 << 4,        /**< @want joins the queue if it is not granted. The reply's @serial is its ticket. */
	CONT_CLAIM_ENDS = 1 << 5,         /**< The session has closed the file. */
	CONT_LEAVE_LOCKED = 1 << 6,       /**< Writes under a lock may still be on their way, so the session is fenced first. */
	CONT_LEAVE_TO_SUCCESSOR = 1 << 7, /**< The session stays, as if it had joined with CONT_JOIN_RESUMABLE. */
	CONT_SESSION_FLAG_MASK = (1 << 8) - 1,
};

enum cont_verdict {
	CONT_GRANTED,
	CONT_DELEGATED, /**< Granted. No other session uses the file, so the client decides its locks until a recall. */
	CONT_REFUSED,   /**< The reply's @other is in the way. */
	CONT_UNDECIDED, /**< Another session has to answer first. The client asks again. */
	CONT_LOST,      /**< Of a reclaim: another session may have had the locks. Of a join: it may have missed questions. */
};

enum cont_session_status { CONT_STATUS_ACTIVE, CONT_STATUS_SILENT, CONT_STATUS_FENCED };

/** All texts end with NUL. This is also stored. */
struct cont_session_owner {
	char     user[64], host[64], program[124];
	uint32_t pid;
};

struct cont_session_info {
	uint64_t                  id, silent_s;
	uint32_t                  status, open_nr, locked_nr, waiting_nr;
	struct cont_session_owner owner;
};

/** The order of sorted lists of files, for qsort(3). */
static inline int
cont_files_compare(const void *a, const void *b)
{
	return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* ---- the client's side: cont_client_session.c ---- */

struct client;
struct tse_task;

struct dc_cont_session_args {
	daos_handle_t                 coh;
	const struct cont_session_in *in;
	/** Gets each reply, also one with an error, and returns the result. It must not wait. NULL: the reply has no content. */
	int (*on_reply)(const struct cont_session_out *out, void *arg);
	void *arg;
};
/** Tries for CONT_SESSION_CALL_S. -DER_UNREG: the pool service is of an earlier release */
int dc_cont_session(struct tse_task *task);
