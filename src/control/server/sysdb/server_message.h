/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Messages between replicas of the system database, as JSON; they go by POST /v1/ms/message. */
#pragma once

#include <jansson.h>

#include "control/server/sysdb/server_log.h"
#include "raft/raft.h"

/** @log: what entries and the snapshot are taken from. New; NULL: no memory. */
json_t *server_message_encode(const struct raft_msg *msg, const struct server_log *log);

struct server_message {
	struct raft_msg   msg;
	struct raft_entry entry; /**< its data is the document, of the message; NULL: none */
	json_t           *doc;   /**< of the entry or the snapshot; borrowed from the message */
};
/**
 * @group  messages of other replicas than these are refused
 * @ret_m  refers to itself: it stays where it is
 * Errors: PROTO
 */
int server_message_decode(const json_t *doc, const char *group, struct server_message *ret_m) MUST_CHECK;
/** Returns the document of an encoded snapshot, or NULL for another message. Borrowed. */
json_t *server_message_snapshot(const json_t *doc);
