/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Copies of the system database. The leader of the management service sends each change to all hosts in service, except new
 * events. Each host writes it to its data disks (server_description.h). A host without a replica also keeps it in
 * daos_system.copy.json, for `daos_server ms recover`.
 *
 * A recovery stamps the database with "recovered_at". A server that holds an older database of the same system is superseded. It
 * does not start, or stops when it finds out, so that a system does not get two management services.
 */
#pragma once

#include "control/server/server.h"

#define SERVER_DB_COPY_NAME "daos_system.copy.json"

/**
 * Learns from other hosts where the database has moved. Refuses to start with a superseded database, and says why. Errors: STALE
 */
int  server_db_copy_check(struct server *srv) MUST_CHECK;
int  server_db_copy_start(struct server *srv) MUST_CHECK;
void server_db_copy_stop(struct server *srv);
/** Waits until each host in service has stored the present database. False: one has failed to. Without the lock. */
bool server_db_copy_await(struct server *srv);
/** Stores "db", if the request has one. Answers {"uuid", "recovered_at", "replicas", "leads", "mgmt_svc", "disks_behind"}. */
int  method_db_copy(struct server *srv, json_t *req, struct answer *a);

/** The newest document in this host's replica or copy. It may be out of date. New; NULL: the host has none. */
json_t *server_db_read_local(struct server *srv);
/** Is document @a newer than @b? Either may be NULL. */
bool server_db_is_newer(const json_t *a, const json_t *b);
/** Is @a a newer document of the same system as @b? */
bool server_db_overtakes(const json_t *a, const json_t *b);
/** Finds a host of the system @doc that leads a management service for it. Returns false if no such host answers. */
bool server_db_find_leader(const struct server_config *cfg, const json_t *doc, char *ret_addr, size_t addr_bytes);
