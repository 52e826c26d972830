/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The system that this host belongs to: its UUID, and the names of the machines that have its database. Both outlast a change of
 * addresses. The server keeps them in daos_system.id.json. A host that has not joined under this release knows neither.
 */
#pragma once

#include "control/server/server.h"

void server_own_system_load(struct server *srv);
/** Does the file name the system of the database @db? This needs no running server. */
bool server_own_system_is(const struct server_config *cfg, const json_t *db);
/** Remembers @uuid unless it is empty. Puts the @names, which may be NULL, before the known ones. With or without the lock. */
void server_own_system_learn(struct server *srv, const char *uuid, const json_t *names);
/** Forgets the system once no engine of this host has a rank. Without the lock. */
void server_own_system_leave(struct server *srv);
/** Do files, disks or callers show that there is a system, of which a blank database knows nothing? Without the lock. */
bool server_own_system_has_traces(struct server *srv);
/** Returns the known ["machine:port"] as a new array, or NULL. */
json_t *server_own_system_names(struct server *srv);
/** Returns the names that the leader gives to other hosts, as a new array. With the lock. */
json_t *server_own_system_present_names(struct server *srv);
/**
 * Refuses the request @req of a server that belongs to another system. Without the lock.
 * Errors: NOTLEADER for a method of the management service (@is_ms), so that the caller asks the next host | MISMATCH
 */
int server_own_system_check(struct server *srv, const char *method, bool is_ms, const json_t *req, struct answer *a) MUST_CHECK;
