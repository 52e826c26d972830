/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A replica of the system database: drives the raft core (src/raft) with a file, a clock and messages.
 *
 * A change is a whole new document. server_raft_put() gives it to the log and returns when a majority has stored it. Who leads
 * is told by step_up(), with the newest document.
 */
#pragma once

#include <jansson.h>

#include "control/server/sysdb/server_log.h"
#include "control/server/sysdb/server_replica_set.h"

struct server_raft;

struct server_raft_cbs {
	/**
	 * Send @msg (taken) to replica @to, whose name is the "receiver" of @msg. It may be lost. Must not block, nor call the
	 * raft.
	 */
	void (*send)(void *arg, uint64_t to, json_t *msg);
	/** This replica leads @term. @doc is the newest, taken. The two are called by turns, by one thread. */
	void (*step_up)(void *arg, uint64_t term, json_t *doc);
	void (*step_down)(void *arg);
	void (*say)(void *arg, const char *text); /**< for the console */
};

/**
 * @id    of this replica
 * @log   taken, as server_log_read() or server_log_begin() made it
 * Errors: DF_INVAL the log makes no sense | NOMEM
 */
int  server_raft_start(struct server_log *log, uint64_t id, const struct server_raft_cbs *cbs, void *arg,
		       struct server_raft **ret_raft) MUST_CHECK;
/** Ends its threads; who waits in it gets NOTLEADER. All calls but free() may still be made. */
void server_raft_stop(struct server_raft *raft);
void server_raft_free(struct server_raft *raft);

/** Errors: PROTO no sound replica says this | NOMEM */
int  server_raft_receive(struct server_raft *raft, const json_t *msg) MUST_CHECK;
/**
 * Have a majority store @doc, borrowed; it must not change any more.
 * @term  in which the caller led when it took the document that it changed
 * Errors: NOTLEADER it does not lead that term, or ceased to: the document is stored, or not | NOMEM |
 * those of server_file_replace(), if this is the only replica
 */
int  server_raft_put(struct server_raft *raft, uint64_t term, json_t *doc) MUST_CHECK;
/**
 * Commits a replica set that differs from the present one by at most one voter. @set has the index of the set that it replaces.
 * Errors: as server_raft_put() | BUSY the set has changed, the new voter lags, or too few voters answer | INVAL
 */
int  server_raft_change(struct server_raft *raft, uint64_t term, const struct replica_set *set) MUST_CHECK;
/** If this is the only replica, waits until step_up() has returned. */
void server_raft_await_lead(struct server_raft *raft);
/** Does it lead @term, and nobody else can? */
bool server_raft_leads(struct server_raft *raft, uint64_t term);
/** Have another replica lead, and wait for it a short time. */
void server_raft_resign(struct server_raft *raft);

struct server_raft_state {
	uint64_t           id;
	char               leader[REPLICA_NAME_BYTES];  /**< the name of another replica that leads, or "" */
	bool     leads;                       /**< it is this one, and sure of it */
	struct replica_set set;                         /**< the committed one; only the leader knows which replicas are silent */
	uint64_t term, index;
	bool     only_begun; /**< has nothing but what it began with */
};
void server_raft_state(struct server_raft *raft, struct server_raft_state *ret_state);
/** What replica @for_id, which has nothing, may begin with (server_log_take_seed()). New; NULL: this one does not know. */
json_t *server_raft_seed(struct server_raft *raft, uint64_t for_id);
/** Messages for replica @id go to @name from now on, until a new set names another place. */
void server_raft_redirect(struct server_raft *r, uint64_t id, const char *name);
