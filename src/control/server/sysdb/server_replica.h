/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The system database on this host: how it begins, starts and ends. */
#pragma once

#include "control/server/server.h"
#include "control/server/sysdb/server_raft.h"

enum ms_role {
	MS_ELSEWHERE, /**< other hosts have the database */
	MS_FOUNDING,  /**< this host waits for the other hosts of mgmt_svc_replicas (server_found.h) */
	MS_REPLICA,
};

/** A stopped raft. Other threads may still call it, so it is freed only when the server ends. */
struct retired_raft {
	struct server_raft  *raft;
	struct retired_raft *next;
};

struct server_ms {
	struct server       *srv;
	char                 path[4200];
	json_t              *alone; /**< what was here when this host kept it alone; NULL: nothing */
	json_t              *committed;    /**< a copy that was newer than the replica at its start, or NULL: server_rewind.h */
	json_t              *learned;      /**< the newest committed document that this host knows: server_fork.h; under `lock` */
	uint64_t             led_since_ms; /**< 0: it has changed nothing as the present leader; under the server's lock */
	struct server_log    log;   /**< of a replica that has begun, until `raft` has it */
	struct server_raft  *raft;  /**< of MS_REPLICA, else NULL; atomic */
	enum ms_role         role;  /**< atomic */
	pthread_mutex_t      role_lock; /**< held while role, raft, known or closing change; taken before the server's lock */
	struct retired_raft *retired;
	struct replica_set   known; /**< server_ms_hosts.h; read under either lock */
	json_t              *own_system; /**< server_own_system.h; under `lock` */
	bool                 met_member; /**< a member of some system has called the blank database; under `lock` */
	struct server_peers *peers;
	pthread_mutex_t      lock;
	pthread_cond_t       end;
	bool                 closing;
	char                 why[1024]; /**< it has not begun */
	struct plat_thread  *founder;
};

/** Allocates srv->ms. Errors: NOMEM */
int server_ms_create(struct server *srv) MUST_CHECK;
enum ms_role server_ms_role(const struct server *srv);
/** Gives the state of this host's replica, or zeros if it has none. */
void server_replica_query(const struct server *srv, struct server_raft_state *ret_state);
/** MS_ELSEWHERE becomes replica @id of the known set, from the leader's @seed. Errors: STALE it is not in the set | PROTO */
int server_replica_create(struct server *srv, uint64_t id, const json_t *seed) MUST_CHECK;
/** Any role becomes MS_ELSEWHERE, and the file becomes daos_system.retired.json. With role_lock. */
int server_replica_retire(struct server *srv) MUST_CHECK;
/** NULL: the database is elsewhere, or has not begun. */
struct server_raft *server_raft_of(const struct server *srv);
/** {"state", "seed"} for replica @for_id, as in server_found.h; new. */
json_t *server_replica_state(struct server_ms *ms, uint64_t for_id);

/* server_lead.c */
extern const struct server_raft_cbs server_lead_cbs; /**< with the server */
/** Stores a change of the leader. @arg: the server */
int  server_lead_put(void *arg, json_t *doc);
