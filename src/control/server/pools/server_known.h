/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which pools there are, known on every host: engines ask their server who serves a pool, and the answer must be there while the
 * host of the system database is not. The management service tells all hosts when a pool comes, goes or changes its name
 * (host/pools), and each engine's server when it joins.
 */
#pragma once

#include "control/server/server.h"

int  server_known_start(struct server *srv) MUST_CHECK;
void server_known_stop(struct server *srv);
/** The management service's pools have changed: tell the others, soon and in the background. With the lock. */
void server_known_tell(struct server *srv);
/** The pools of @db as messages have them; new. */
json_t *server_known_list(const struct ms_db *db);
/** Give the group map to all ranks, soon and in the background. With the lock. */
void server_known_distribute(struct server *srv);
/** A rank has joined: remove what destroyed pools left on it, soon and in the background. With the lock. */
void server_known_joined(struct server *srv);
/** @pools: as the system database has them; borrowed. Without the lock. */
void server_known_set(struct server *srv, json_t *pools);
int  method_known_pools(struct server *srv, json_t *req, struct answer *a);

/**
 * pool/find: of the management service, or when that cannot be reached what is known here. While it does not answer, what is known
 * is not asked for again each time. Without the lock.
 * @param id  label or UUID; NULL: all, as {"pools": [..]}
 */
int server_known_find(struct server *srv, const char *id, struct answer *a) MUST_CHECK;
