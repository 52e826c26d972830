/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The system database: members, pools, properties. One JSON document, replaced as a whole:
 *
 *     {"crc32c": 123, "db": {"version": 1, "system": "daos_server", "uuid": "..", "map_version": 7,
 *      "members": [{"rank", "uuid", "addr", "idx", "uri", "secondary_uris", "nctxs", "incarnation", "state", "info",
 *      "fault_domain", "host"}],
 *      "pools": [{"uuid", "label", "svc_reps", "ranks", "tier_bytes", "state"}],
 *      "left": [{"uuid", "label", "ranks", "destroyed"}], "check": {}, "props": {}, "attrs": {}}}
 *
 * "events": the last ones (server_events.h). May be absent.
 * "left": pools that do not exist any more, and the ranks that may still hold a part of them. May be absent.
 * "destroyed", of such a pool: true if an administrator has destroyed it. Otherwise the clean-up keeps shards with containers.
 * "removed": [{"rank", "uuid"}] of the members that were removed permanently (server_remove.h). May be absent.
 * "check": of the checker (server_check.h). May be absent.
 * "tokens": with which hosts join (server_token.h). May be absent.
 * "users": of the web console (server_users.h). May be absent.
 * "recovered_at": when `daos_server ms recover` or `ms restore` made this database the system's, in seconds. May be absent.
 * "service", of a pool: the copies of its service, and who may take over (server_arbiter.h). May be absent.
 * "raft": of a database that several hosts keep (server_log.h). Absent, when one does.
 * "mgmt_svc": the hosts that keep the database (server_replica_set.h). Absent until they first change.
 * "mgmt_svc_wanted": {address: true} of the hosts that the database is moving to (server_ms_move.h). Else absent.
 * "dead", of a member: true while it is found dead, and self_heal does not exclude it. Else absent.
 * "host", of a member: the name of its machine. Absent if its server is of an earlier release.
 * "secondary_uris", by secondary provider: absent from members that joined before the field was there.
 *
 * The checksum is that of the "db" member printed compactly with sorted keys. A change is durable when
 * server_db_save() returns: written beside, synced, renamed, the directory synced. All under the server's lock.
 */
#pragma once

#include <jansson.h>

#include "base/util.h"

#define SERVER_REPLICAS_MAX 5 /**< hosts that keep it */

#define SERVER_DB_REPLICA_SET "mgmt_svc"
#define SERVER_DB_WANTED      "mgmt_svc_wanted"

struct server_db;
/** Opens or, when there is none, creates. DF_INVAL: damaged, @errors says where; it is left as it is. */
int  server_db_open(const char *dir, const char *system, struct server_db **ret_db, char *errors, size_t errors_bytes) MUST_CHECK;
/** One that @put makes durable, somewhere; it is empty until server_db_take(). @put's errors are those of server_db_save(). */
int  server_db_shared(const char *system, int (*put)(void *arg, const json_t *doc), void *arg, struct server_db **ret_db) MUST_CHECK;
/** From now on @put makes the database durable, instead of its file. */
void server_db_share(struct server_db *db, int (*put)(void *arg, const json_t *doc), void *arg);
/** @doc taken: it is the whole of it. */
void server_db_take(struct server_db *db, json_t *doc);
void server_db_close(struct server_db *db);
int  server_db_save(struct server_db *db) MUST_CHECK;
/** @saved is called after each successful server_db_save(), with the same lock held. NULL ends that. */
void server_db_watch(struct server_db *db, void (*saved)(void *arg, const json_t *doc), void *arg);
/** A database without members and pools. New; NULL: no memory. */
json_t *server_db_new_doc(const char *system);
/** Is a document, which was read from @path, one of ours? Errors: DF_INCOMPT, MISMATCH, with @errors */
int     server_db_check(const char *path, const json_t *doc, const char *system, char *errors, size_t errors_bytes) MUST_CHECK;
/** Forget everything: no members, no pools, a new system UUID. */
int  server_db_erase(struct server_db *db) MUST_CHECK;

/** Has it the parts that all of us rely on? */
bool    server_db_is_doc(const json_t *doc);
json_t *server_db_doc(struct server_db *db);     /**< borrowed, as are all below */
json_t *server_db_members(struct server_db *db); /**< array, by rank */
json_t *server_db_pools(struct server_db *db);
json_t *server_db_member(struct server_db *db, uint32_t rank);
json_t *server_db_member_by_uuid(struct server_db *db, const char *uuid);
/** Runs and can be reached: joined, or about to be, when its engine is set up. NULL: no. */
bool    server_member_serves(const json_t *member);
/** An administrator has excluded it: it stays out until that is taken back. NULL: no. */
bool    server_member_is_barred(const json_t *member);
/** @id label or UUID. */
json_t *server_db_pool(struct server_db *db, const char *id);

/** A file replaced atomically and durably; shared with the superblocks. */
int server_file_replace(const char *path, json_t *body) MUST_CHECK;
/** Reads such a file and checks it; NONEXIST | DF_INVAL. @ret_body taken. */
int server_file_read(const char *path, json_t **ret_body, char *errors, size_t errors_bytes) MUST_CHECK;

#define SERVER_SUPER_VERSION 1
/** What an engine's superblock.json holds. New; NULL: no memory. */
json_t *server_super_doc(const char *uuid, uint32_t rank, const char *system);

/* Members with defaults. */
const char *db_str(const json_t *obj, const char *key);
uint64_t    db_int(const json_t *obj, const char *key);
