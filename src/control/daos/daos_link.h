/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Messages between a follower and its receiver, over a pair of pipes. Each end sends a ping twice a second, so a link that stays
 * silent is broken, however long the other end works on a message.
 */
#pragma once

#include <jansson.h>

#include "base/util.h"

#define LINK_MAGIC         0x31464144u /* "DAF1" */
#define LINK_TIMEOUT_S     30u
#define LINK_TIMEOUT_MAX_S 3600u

/** docs/internals/backup.md describes the bodies. */
enum link_kind {
	LINK_PING = 1,
	LINK_HELLO,
	LINK_STATE,
	LINK_CLEAR,
	LINK_RECORDS,
	LINK_COMMIT,
	LINK_FAILED,  /**< The follower tries again. */
	LINK_REFUSED, /**< The follower gives up. */
};

/** Precedes each body. Little endian. */
struct link_head {
	uint32_t magic, kind, bytes;
	uint32_t crc; /**< of the body, seeded with @kind */
};
bool link_head_is_valid(const struct link_head *head);

struct link_message {
	enum link_kind kind;
	size_t         bytes;
	char          *body; /**< ends with an extra NUL; free() */
};

struct link;

/** Takes both descriptors, also if it fails. Errors: NOMEM */
int  link_open(int in_fd, int out_fd, uint32_t timeout_s, struct link **ret_link) MUST_CHECK;
void link_close(struct link *link);
void link_set_timeout(struct link *link, uint32_t timeout_s);
/** Errors: UNREACH the link is broken */
int  link_send(struct link *link, enum link_kind kind, const void *body, size_t bytes) MUST_CHECK;
/** Takes @body. NULL gives -DER_NOMEM. */
int  link_send_json(struct link *link, enum link_kind kind, json_t *body) MUST_CHECK;
/** Waits for a message. One that arrived before the link broke is still delivered. Errors: UNREACH */
int  link_receive(struct link *link, struct link_message *ret_message) MUST_CHECK;
/** Returns why the link is broken, or NULL. */
const char *link_fault(struct link *link);
/** Returns whether the other end has shown a sign of life since the last call. */
bool link_was_heard(struct link *link);
