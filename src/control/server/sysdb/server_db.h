/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The system database of one server: its present state (ms_db.h), and the only way to change it. All under the server's lock. */
#pragma once

#include "control/server/sysdb/ms_db.h"
#include "control/server/sysdb/server_file.h"

#define SERVER_REPLICAS_MAX 5 /**< hosts that keep it */

#define SERVER_DB_REPLICA_SET "mgmt_svc"

struct server_db {
	const struct ms_db *now;
	bool                is_unsure; /**< a write has failed, and may have taken effect */
	int (*put)(void *arg, json_t *doc);
	void *put_arg;
	void (*saved)(void *arg, const struct ms_db *now);
	void *saved_arg;
};

struct answer;
/** Changes @draft and nothing else. It refuses with an error, which it explains in @a. */
typedef int (*ms_edit_t)(struct ms_db *draft, void *arg, struct answer *a);

/** Writes the file of an empty database. Errors: as server_file_replace(), with @errors */
int server_db_create(const char *path, const char *system, char *errors, size_t errors_bytes) MUST_CHECK;
/** The database is empty until server_db_take(). @put makes each change durable, and may keep a reference to the document. */
int server_db_open(const char *system, int (*put)(void *arg, json_t *doc), void *arg, struct server_db **ret_db) MUST_CHECK;
void server_db_close(struct server_db *db);
/**
 * Makes the stored document @doc the present state. @edit, unless NULL, adds what this host knows better and would find again
 * after a restart, so nothing is written. Errors: NOMEM | DF_INVAL
 */
int server_db_take(struct server_db *db, json_t *doc, ms_edit_t edit, void *arg) MUST_CHECK;
/**
 * Copies the state, has @edit change the copy, stores it, and only then makes it the present state. That ends all pointers into the
 * old one, unless a reference holds it. An edit without an effect writes nothing.
 * Errors, after which the state is as before: those of @edit | NOMEM | those of `put`
 */
int server_db_change(struct server_db *db, ms_edit_t edit, void *arg, struct answer *a) MUST_CHECK;
/** @saved is called after each change, with the same lock held. NULL ends that. */
void server_db_watch(struct server_db *db, void (*saved)(void *arg, const struct ms_db *now), void *arg);

/** An edit that forgets everything, and gives the system a new UUID. */
int server_db_erase(struct ms_db *draft, void *unused, struct answer *a);
/** A database without members and pools. New; NULL: no memory. */
json_t *server_db_new_doc(const char *system);
/** Is a document, which was read from @path, one of ours? Errors: DF_INCOMPT, MISMATCH, DF_INVAL, with @errors */
int server_db_check(const char *path, json_t *doc, const char *system, char *errors, size_t errors_bytes) MUST_CHECK;
/** Has it the parts that all of us rely on? */
bool server_db_is_doc(const json_t *doc);
