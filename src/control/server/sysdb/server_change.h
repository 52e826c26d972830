/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How the methods of the management service read and change the system database. */
#pragma once

#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"

/** Returns the present state, for ms_db_release(). Without the lock; with it, srv->db->now is that state. */
const struct ms_db *server_db_get(struct server *srv);

/**
 * server_db_change() for the management service. @a, unless NULL, tells why it has failed. The other hosts are told if pools have
 * changed. @edit may be NULL. With the lock.
 */
int server_change_locked(struct server *srv, ms_edit_t edit, void *arg, struct answer *a) MUST_CHECK;
/** The same without the lock. @edit runs with it. */
int server_change(struct server *srv, ms_edit_t edit, void *arg, struct answer *a) MUST_CHECK;

/** Writes a fact into @draft. It may run several times. */
typedef void (*ms_note_t)(struct ms_db *draft, json_t *fact);
/**
 * Queues a fact that nobody will report again, such as an event. It becomes a part of the next change that succeeds, and a thread
 * keeps trying to make one. A new leader does not have the queue. @fact is copied. With the lock.
 */
void server_change_soon(struct server *srv, ms_note_t note, const json_t *fact);
/** Is a fact queued, or has the last write failed? With the lock. */
bool server_change_is_due(const struct server *srv);
/** Empties the queue. With the lock. */
void server_changes_drop(struct server *srv);
