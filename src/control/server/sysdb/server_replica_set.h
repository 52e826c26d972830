/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The replica set: the hosts that keep the system database. This module has its stored form and the rules for changing it, and no
 * I/O.
 *
 * The first set of a system comes from mgmt_svc_replicas. Once the set has changed, the database records it in the member
 *
 *     "mgmt_svc": {"origin", "group", "epoch", "index", "replicas": [{"id", "name", "addr", "votes"}]}
 *
 * docs/internals/system-database.md explains the protocol.
 */
#pragma once

#include "control/server/sysdb/server_db.h"

#define REPLICA_SET_MAX    (SERVER_REPLICAS_MAX + 1) /**< a new replica is added before an old one is removed */
#define REPLICA_NAME_BYTES 300

struct replica {
	uint64_t id;                       /**< in the raft; a host that is removed and added again gets a new id */
	char     name[REPLICA_NAME_BYTES]; /**< "host:port" for calls */
	char     addr[REPLICA_NAME_BYTES]; /**< as the members of that host have it */
	bool     votes;                    /**< false for a standby, which is still copying the database */
	bool     silent;                   /**< it does not answer the leader; not stored */
};
struct replica_set {
	char           origin[37]; /**< the UUID that the system had at the first change; `dmg system erase` keeps it */
	char           group[37];  /**< of the raft */
	uint64_t       epoch;      /**< "recovered_at" of the database when this raft began */
	uint64_t       index;      /**< of the log entry that made this set; 0: the set is not recorded, and the above are empty */
	uint32_t       nr;
	struct replica of[REPLICA_SET_MAX];
};

/** Errors: NONEXIST @json is NULL | PROTO. @ret_set is empty after an error. */
int     replica_set_decode(const json_t *json, struct replica_set *ret_set) MUST_CHECK;
/** Returns a new object, or NULL if the set is not recorded. */
json_t *replica_set_encode(const struct replica_set *set);
/** Returns a new array with the names of the voters. */
json_t *replica_set_names(const struct replica_set *set);
void    replica_set_add(struct replica_set *set, uint64_t id, const char *name, const char *addr, bool votes);
/** The next two functions return a position in set->of, or -1. */
int      replica_set_find_id(const struct replica_set *set, uint64_t id);
int      replica_set_find_addr(const struct replica_set *set, const char *addr);
uint32_t replica_set_voter_nr(const struct replica_set *set);
/** Compares two sets of one system. */
bool     replica_set_is_newer(const struct replica_set *a, const struct replica_set *b);
/** Returns the "origin" that the sets of the database @doc have or will have. */
const char *replica_set_origin(const json_t *doc);

enum replica_step {
	REPLICA_STEP_NONE,      /**< the set is as wanted */
	REPLICA_STEP_CHANGE,    /**< the leader proposes the changed set */
	REPLICA_STEP_HAND_OVER, /**< the leader itself has to go, so another replica must lead first */
};
/** Changes @set by one replica towards @wanted, which is {address: true} of one to five hosts. */
enum replica_step replica_set_step(struct replica_set *set, const json_t *wanted, uint64_t leader_id);
/**
 * Chooses the largest odd number of hosts up to @max_nr: the leader, the voters that answer, the silent voters, then @spares.
 * It passes over the hosts in @leaving, which may be NULL. Both, and the new result, are {address: true}.
 */
json_t *replica_set_choose(const struct replica_set *set, uint64_t leader_id, json_t *spares, const json_t *leaving, size_t max_nr);
