/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a replica of the system database has stored: daos_system.json, as ms_codec.c describes it, with one more member
 *
 *     "raft": {"group": "uuid", "replicas": ["host:port"], "id", "term", "vote", "index", "index_term",
 *              "entries": [{"term", "db"}]}
 *
 * The document around it is the state at "index". An entry is a whole document, or null, which changes nothing. The file is
 * replaced as a whole, so all in it fits together whenever the host loses power.
 *
 * "replicas" is absent once the document records the replica set itself. Earlier releases therefore refuse such a file.
 *
 * A group of one replica omits "raft" until it records its set, and stores only its newest document. No other replica has seen its
 * terms, so it can begin a new group at each start. Recoveries, src/embed and all releases use that *bare* form.
 */
#pragma once

#include <jansson.h>

#include "control/server/sysdb/server_db.h"

/** The state at an index. */
struct server_snap {
	uint64_t index, term;
	json_t  *doc; /**< never changed: others refer to it */
};
struct server_entry {
	uint64_t term;
	json_t  *doc; /**< never changed; NULL: means nothing */
};
struct server_log {
	char                 path[4200];
	char                 group[37]; /**< made when the replicas began */
	json_t  *replicas; /**< the first ones: ["host:port"], sorted; the place of one, from 1, is its id. May be NULL. */
	uint64_t id;       /**< of this replica; 0 in a file of an earlier release */
	uint64_t             term, vote;
	struct server_snap   snap;
	struct server_entry *entries; /**< the first has the index after the snapshot's */
	size_t               nr, room;
};

/**
 * @log  empty, or its path is; server_log_free() it whatever comes back
 * Errors: NONEXIST no file | UNINIT the file is bare: log->snap.doc has its document | DF_INVAL damaged
 */
int  server_log_read(struct server_log *log, const char *path, char *errors, size_t errors_bytes) MUST_CHECK;
/** The first of all: replicas begin with @doc. @log has its path; all borrowed. */
void server_log_begin(struct server_log *log, const char *group, json_t *replicas, json_t *doc);
/** The same with the document of the bare file that @log was read from. */
void server_log_begin_bare(struct server_log *log, const char *group, json_t *replicas);
/** @seed  what server_raft_seed() of another replica told. Errors: PROTO it makes no sense */
int  server_log_take_seed(struct server_log *log, json_t *replicas, const json_t *seed) MUST_CHECK;
/** What the file is to have: the state at @snap, and unless it is @alone the entries after it. New; NULL: no memory. */
json_t *server_log_json(const struct server_log *log, const struct server_snap *snap, bool alone);
/** Errors: as of server_file_replace() */
int  server_log_write(const struct server_log *log) MUST_CHECK;
void server_log_free(struct server_log *log);

/** @doc borrowed; NULL: none. Errors: NOMEM */
int  server_log_append(struct server_log *log, uint64_t term, json_t *doc) MUST_CHECK;
/** Forget the entries from @index on. */
void server_log_truncate(struct server_log *log, uint64_t index);
/** @snap borrowed. Entries up to its index go. */
void server_log_compact(struct server_log *log, const struct server_snap *snap);
/** NULL: it is not in the log. */
const struct server_entry *server_log_at(const struct server_log *log, uint64_t index);
/** The newest document, committed or not: for who has nothing else. Borrowed. */
json_t *server_log_newest(const struct server_log *log);
