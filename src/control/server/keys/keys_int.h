/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of this folder share. The order of the locks is: `files`, the server's, `lock`. */
#pragma once

#include "control/server/keys/ms_trust.h"
#include "control/server/keys/server_keys.h"
#include "control/server/sysdb/server_change.h"

struct server_keys {
	char                authority[CTL_KEY_ID_BYTES];
	struct plat_thread *thread;

	pthread_mutex_t files;      /**< serializes changes of `list`, of the secrets, and of their files */
	bool            is_unsaved; /**< the file lacks `list`; under `files` */

	pthread_mutex_t     lock; /**< protects what follows */
	pthread_cond_t      wake;
	const struct ms_db *list;         /**< the newest records that this host has seen, or NULL */
	json_t             *used;         /**< {id: {"role", "host"}} of keys whose call the leader has yet to record */
	uint64_t            record_ns;    /**< until then, only a new key starts a pass for that */
	json_t             *strangers;    /**< {address: true} of servers that have called with an unknown key */
	json_t             *failures;     /**< {address: error} of the hosts that have not confirmed the last offer */
	uint64_t            wanted, done; /**< count the requests for a pass of the thread, and those that it has served */
	bool                met_stranger; /**< a key was not in the list, which may therefore be out of date */
	bool                asks_all;     /**< the next pass also asks the hosts that have confirmed */
	bool                closing;
};

/* ---- keys_host.c ---- */
/** Returns the list for ms_db_release(), or NULL. */
const struct ms_db *keys_list_get(struct server_keys *keys);
/** Returns the system time in days. */
uint32_t keys_date(void);
/** Makes the leader's database the list of this host. */
int keys_adopt_db(struct server *srv, char *why);
struct na_secrets keys_secrets_get(struct server *srv);
/** Writes the key file, unless the server has a later generation. The server then issues tickets from it. */
int keys_secrets_store(struct server *srv, const struct na_secrets *secrets, char *why) MUST_CHECK;

/* ---- keys_clients.c ---- */
/** Ends an edit. If server_keys_servers() differs from @before, it raises the version, and signs the keys that are new. */
int keys_endorse_new(struct ms_db *draft, const json_t *before, struct answer *a) MUST_CHECK;

/* ---- keys_lead.c ---- */
/** server_change() for the records of keys. The result applies on this host when it returns. */
int keys_change(struct server *srv, ms_edit_t edit, void *arg, struct answer *a) MUST_CHECK;
/** Waits until each host has confirmed the present list, or has failed to. With @asks_all, each reports its keys again. */
void keys_await_hosts(struct server *srv, bool asks_all);
