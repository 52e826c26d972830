/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The hosts in mgmt_svc_replicas, and messages to the replicas of the system database. */
#pragma once

#include <jansson.h>
#include <sys/socket.h>

#include "control/server/server_config.h"
#include "control/server/sysdb/server_db.h"

struct server_replicas {
	uint32_t nr;
	uint32_t self;                            /**< the id of the replica on this host; 0: none is */
	bool     is_first;                        /**< mgmt_svc_replicas names this host first */
	bool     loopback_only;                   /**< all are named as "localhost" or the like: the system has one machine */
	char     names[SERVER_REPLICAS_MAX][300]; /**< "host:port" as configured, sorted: an id is a place here, from 1 */
	char     addrs[SERVER_REPLICAS_MAX][300]; /**< "10.0.0.1:10001", as members have it */
};
/**
 * Fewer than half of the names may fail to resolve, unless one of them is this machine's.
 * @contacts_only  the names do not decide where the database is, so all of them may fail to resolve
 * @ret_at  the address of one replica; a loopback address only if all have one
 * Errors: NONEXIST, INVAL: @errors says which host, and why
 */
int server_replicas_find(const struct server_config *cfg, bool contacts_only, struct server_replicas *ret_replicas,
			 struct sockaddr_storage *ret_at, char *errors, size_t errors_bytes) MUST_CHECK;
/** ["host:port"]; new. */
json_t *server_replicas_json(const struct server_replicas *replicas);
/** "a:10001, b:10001". Returns @buf. */
char   *server_names_text(const json_t *names, char *buf, size_t bytes);
char   *server_replicas_text(const struct server_replicas *replicas, char *buf, size_t bytes);

/** A thread for each of the others sends it messages, in order, as long as it answers. */
struct server_peers;
/** All borrowed. Errors: NOMEM */
int server_peers_start(const struct ctl_transport *transport, struct server_peers **ret_peers) MUST_CHECK;
/** @msg taken; the oldest are lost when there are too many. Does not block. */
void server_peers_send(struct server_peers *peers, const char *name, json_t *msg);
void server_peers_stop(struct server_peers *peers);
