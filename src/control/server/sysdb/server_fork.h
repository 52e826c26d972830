/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The system database *forks* when it continues from an older image, while all hosts that know of the later changes are silent.
 * Each leader enters itself in the document with its first change:
 *
 *     "leaders": [{"since_ms", "serial"}]
 *
 * Two documents have forked if they name different leaders for one serial. A host that returns with lost changes saves them.
 */
#pragma once

#include "control/server/server.h"

#define SERVER_DB_LEADERS "leaders"

/** Has @doc continued without changes that @old has? False if either is NULL, or if a recovery lies between them. */
bool server_fork_drops(const json_t *doc, const json_t *old);
/** The same, if also the leader of @doc is the later one. */
bool server_fork_wins(const json_t *doc, const json_t *old);
/** Enters this leader in @doc, which it is about to store. With the server's lock. Errors: NOMEM */
int  server_fork_mark(struct server *srv, json_t *doc) MUST_CHECK;
/**
 * This host has learned of the committed @doc. If that lacks changes which the host knew, it saves them, and raises an event.
 * Without locks. Errors, after which nothing may be overwritten: those of server_file_replace()
 */
int  server_fork_learn(struct server *srv, json_t *doc) MUST_CHECK;
/** The serial of the newest such document. */
uint64_t server_fork_serial(struct server *srv);
/** Another host knows of @serial. A leader that does not was resumed from a snapshot of its machine. Without locks. */
void server_fork_compare(struct server *srv, uint64_t serial);
