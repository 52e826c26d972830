/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Authentication on the fabric (docs/plan/security.md). Engines know the system's secret. A client has a session ticket, which
 * consists of a public part and a key. The public part (struct na_ticket) states the user and the expiry time. An engine derives
 * the key from it:
 *
 *     secret ──HMAC of the ticket without user──▶ agent key ──HMAC of the user──▶ key of a session ticket
 *     servers, engines                            one agent, for a day            programs of one user
 */
#pragma once

#include "base/util.h"

#define NA_KEY_BYTES        32
#define NA_SECRET_NR_MAX    4
#define NA_AGENT_KEY_USE_S  3600  /**< An agent derives tickets from one key for this long. */
#define NA_AGENT_KEY_LIFE_S 86400 /**< The key and its tickets stay valid for this long afterwards. */

enum na_secure_level { NA_SECURE_NONE, NA_SECURE_SIGNED, NA_SECURE_ENCRYPTED, NA_SECURE_LEVEL_NR };
/** The names of the levels: "none", "signed" and "encrypted". */
extern const char *const na_secure_level_names[NA_SECURE_LEVEL_NR];
/** Finds a level by its name. Errors: INVAL */
int na_secure_level_parse(const char *name, enum na_secure_level *ret_level) MUST_CHECK;

/**
 * The public part of a session ticket, in its little-endian wire format. An engine's ticket has neither an expiry time nor a user.
 * The ticket of an agent key has no user.
 */
struct na_ticket {
	uint32_t secret_id; /**< Identifies the secret that the key is derived from. */
	uint32_t level;     /**< enum na_secure_level */
	uint32_t end_s;     /**< The expiry time in seconds since 1970, by the servers' clocks. */
	uint32_t serial;    /**< Makes each agent key unique. Release 3480b63 takes it for the upper half of @end_s. */
	uint64_t user;      /**< The result of na_user_of(). */
};

struct na_session_ticket {
	struct na_ticket ticket;
	uint8_t          key[NA_KEY_BYTES];
};

/**
 * The secrets of a system. New tickets use the first, and tickets of all are accepted, so a secret can be replaced host by host.
 */
struct na_secrets {
	enum na_secure_level level;
	uint32_t             nr;
	uint8_t              keys[NA_SECRET_NR_MAX][NA_KEY_BYTES];
	uint32_t             generation; /**< Counts the changes that the management service has made. */
};

/**
 * Reads a key file. Each line is empty, a comment, or a secret of 64 hexadecimal digits. After an error, @why describes the problem
 * and its remedy.
 * Errors: NO_CERT the file cannot be read | NO_PERM all users have access to it | INVAL
 */
int na_secrets_load(const char *path, enum na_secure_level level, struct na_secrets *ret_secrets, char *why,
		    size_t why_bytes) MUST_CHECK;
/** Adds the secrets in the text of a key file, which it overwrites. @why names it @path. Errors: INVAL */
int na_secrets_parse(char *text, const char *path, struct na_secrets *secrets, char *why, size_t why_bytes) MUST_CHECK;
#define NA_SECRETS_TEXT_BYTES (NA_SECRET_NR_MAX * (2 * NA_KEY_BYTES + 1) + 32)
/** Makes the text of a key file. */
void na_secrets_print(const struct na_secrets *secrets, char ret_text[NA_SECRETS_TEXT_BYTES]);
/** Computes the number by which tickets name a secret. Errors: NOMEM */
int na_secret_id(const uint8_t secret[NA_KEY_BYTES], uint32_t *ret_id) MUST_CHECK;

/** Returns the number that stands for a principal such as "alice@". It is never 0. */
uint64_t na_user_of(const char *principal);
/** Issues an agent key that expires at @end_s. If @end_s and @serial are 0, it issues an engine's ticket. Errors: NOMEM */
int na_ticket_issue(const struct na_secrets *secrets, uint32_t end_s, uint32_t serial,
		    struct na_session_ticket *ret_session) MUST_CHECK;
/** Derives a user's session ticket from an agent key. Errors: NOMEM */
int na_ticket_for_user(const struct na_session_ticket *agent_key, uint64_t user, struct na_session_ticket *ret_session) MUST_CHECK;
/**
 * Derives the key of a ticket that a peer presents. The ticket is proved genuine only when the peer has used that key.
 * Errors: NO_PERM the ticket is of another system or level, or is an agent key | TIMEDOUT it has expired | NOMEM
 */
int na_ticket_key(const struct na_secrets *secrets, const struct na_ticket *ticket, uint64_t now_s,
		  uint8_t ret_key[NA_KEY_BYTES]) MUST_CHECK;

/** The size of a ticket with its key as hexadecimal text, which na_ticket_print() writes for JSON. */
#define NA_TICKET_TEXT_BYTES (2 * sizeof(struct na_session_ticket) + 1)
void na_ticket_print(const struct na_session_ticket *session, char ret_text[NA_TICKET_TEXT_BYTES]);
/** Derives the session ticket of @principal from the text of an agent key. Errors: PROTO | NOMEM */
int na_ticket_from_agent_key(const char *text, const char *principal, struct na_session_ticket *ret_session) MUST_CHECK;
/** Can an agent keep the key @held, now that a server has issued @issued? Both are texts. */
bool na_agent_key_is_current(const char *held, const char *issued);

/** Computes HMAC-SHA-256. Errors: NOMEM */
int na_hmac(const uint8_t key[NA_KEY_BYTES], const void *bytes, size_t len, uint8_t ret_mac[NA_KEY_BYTES]) MUST_CHECK;
/** Fills @buf with cryptographically secure random bytes. Errors: NOMEM */
int na_random(void *buf, size_t len) MUST_CHECK;
