/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which keys the system accepts, and the rotation of the fabric's secret (docs/internals/keys.md).
 * On a server without certificates, these functions accept everything and do nothing. Call them without the server's lock.
 */
#pragma once

#include "control/pki/ctl_pki.h"
#include "control/server/server.h"
#include "control/server/sysdb/ms_db.h"

/* ---- keys_host.c ---- */

/** Reads this host's list, before the first call to or from another host. It says what is wrong. */
int server_keys_open(struct server *srv) MUST_CHECK;
void server_keys_close(struct server *srv);
/** Is the key of a valid certificate accepted? Errors: NO_PERM it is revoked | BAD_CERT it is not in the closed list */
int server_keys_check(struct server *srv, const char *id, char *why) MUST_CHECK;
/** A server at @ip has called with an unknown key. It may be a newer member, so this host asks it for the list. */
void server_keys_note_stranger(struct server *srv, const char *ip);
/** An accepted key has called. The leader records it if it is new, and otherwise once a day. */
void server_keys_note_use(struct server *srv, const char *id, const char *role, const char *host);
/** Returns {"list", "secrets"} for another server, or NULL while nothing was revoked. */
json_t *server_keys_offer(struct server *srv);
/** Stores what is newer in @offer, which may be NULL. On success, the engines of this host use the secrets. */
int server_keys_take(struct server *srv, const json_t *offer, char *why) MUST_CHECK;
/** Stores the list of @offer, if it has one, for a server that has not started yet. */
int server_keys_store(const struct server_config *cfg, const json_t *offer, char *why) MUST_CHECK;
/** Reads the list in @dir, the directory of the database. @ret_list: ms_db_release(), or NULL. Errors: as server_file_read() */
int server_keys_read(const char *dir, const struct ms_db **ret_list) MUST_CHECK;
/** Takes an offer. Answers with the keys of this host, and with its own offer if that differs. */
int method_host_keys(struct server *srv, json_t *req, struct answer *a);

/* ---- keys_clients.c ---- */

/** Returns the server keys of @db, as a list of pki/ctl_servers.h. */
json_t *server_keys_servers(const struct ms_db *db);
/** Returns that list if clients need it and it is newer than @known_version, and otherwise NULL. */
json_t *server_keys_for_client(struct server *srv, uint64_t known_version);
int method_key_chain(struct server *srv, json_t *req, struct answer *a);

/* ---- keys_lead.c ---- */

int server_keys_start(struct server *srv) MUST_CHECK;
void server_keys_stop(struct server *srv);
/** The members or the leader have changed. With or without the lock. */
void server_keys_wake(struct server *srv);
/** On the leader: {"waits_for", "blocked", "exposures", "failures": {address: error}}. "waits_for" is empty if no work is left. */
json_t *server_keys_progress(struct server *srv);

/* ---- keys_methods.c ---- */

/** Records the keys of @certs, {role: certificate}, before @host gets them. */
int server_keys_enroll(struct server *srv, const json_t *certs, const char *host, struct answer *a) MUST_CHECK;
/** Call it before @ranks are deleted at the request of the key @caller. */
int server_keys_prepare_removal(struct server *srv, struct ms_ranks ranks, const char *caller, struct answer *a) MUST_CHECK;
/** Sets "waits_for" of @response while the work advances, and "keys_pending" or "keys_exposed" if a person is needed. */
void server_keys_tell_progress(struct server *srv, json_t *response);
int method_key_list(struct server *srv, json_t *req, struct answer *a);
int method_key_check(struct server *srv, json_t *req, struct answer *a);
int method_key_trust(struct server *srv, json_t *req, struct answer *a);
int method_key_close(struct server *srv, json_t *req, struct answer *a);
int method_key_readmit(struct server *srv, json_t *req, struct answer *a);
int method_key_revoke(struct server *srv, json_t *req, struct answer *a);
int method_key_rotate(struct server *srv, json_t *req, struct answer *a);
int method_key_progress(struct server *srv, json_t *req, struct answer *a);
int method_key_dismiss(struct server *srv, json_t *req, struct answer *a);
