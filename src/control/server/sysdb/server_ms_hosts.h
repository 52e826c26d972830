/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Where the system database is, as far as this server knows. The leader announces each replica set to all hosts. A server keeps the
 * newest one in daos_system.hosts.json, and creates or retires its own replica to match. None of these functions needs the server's
 * lock.
 */
#pragma once

#include "control/server/server.h"
#include "control/server/sysdb/server_replica_set.h"

/** Reads the replica set that this host has stored, if any. Then srv->ms exists. Errors: NOMEM */
int  server_ms_hosts_load(struct server *srv) MUST_CHECK;
/** Gives the newest replica set that this server knows, or else the hosts of mgmt_svc_replicas. */
void server_ms_hosts(struct server *srv, struct replica_set *ret_set);
/** Returns the names of the voters as a new array, or NULL while mgmt_svc_replicas still decides them. */
json_t *server_ms_hosts_moved(struct server *srv);
/**
 * Remembers the committed @set, and retires this host's replica if it is not part of it. The caller must not hold the server's
 * lock.
 * Errors: STALE this host knows a newer set | MISMATCH this host keeps another system's database | those of server_file_replace()
 */
int  server_ms_hosts_learn(struct server *srv, const struct replica_set *set);

/**
 * {"mgmt_svc", "id", "seed"}, all optional: learns the set, and creates replica "id" from the seed if this host has no replica.
 * With the set may come "names" (server_own_system.h), and "is_duplicate" if another host serves as this host's replica.
 * Answers {"addr", "id", "group"}, with id 0 if this host has no replica.
 */
int method_ms_announce(struct server *srv, json_t *req, struct answer *a);
