/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The text of a join token:
 *
 *     daos1.ROLE.PIN.SECRET@HOST:PORT,HOST:PORT
 *
 * The joining host recognises the system by PIN (ctl_pki_pin()), and the system recognises the host by SECRET. ROLE serves people
 * and error messages only. The system database has the role that counts, and the time of expiry (server_token.h).
 */
#pragma once

#include <stdint.h>

#include "control/common/ctl_addr.h"
#include "control/pki/ctl_pki.h"

#define CTL_TOKEN_SECRET_CHARS 32
#define CTL_TOKEN_HOSTS_MAX    5
#define CTL_TOKEN_BYTES        (128 + CTL_TOKEN_HOSTS_MAX * CTL_ADDR_TEXT)
#define CTL_TOKEN_TTL_S        86400
#define CTL_TOKEN_TTL_MAX_S    (365 * 86400)
#define CTL_TOKEN_ID_CHARS     12 /**< the start of the digest of SECRET */
/** A SECRET that begins so goes only to a system that shows ctl_servers_proof(). Earlier releases would refuse a further field. */
#define CTL_TOKEN_NEEDS_PROOF "00000000"

enum ctl_token_role { CTL_TOKEN_CLIENT, CTL_TOKEN_STORAGE, CTL_TOKEN_ROLE_NR };
extern const char *const ctl_token_role_names[CTL_TOKEN_ROLE_NR];

struct ctl_token {
	enum ctl_token_role role;
	char                pin[CTL_DIGEST_CHARS + 1];
	char                secret[CTL_TOKEN_SECRET_CHARS + 1];
	char                hosts[CTL_TOKEN_HOSTS_MAX][CTL_ADDR_TEXT];
	uint32_t            host_nr;
};

/** @why never contains the secret. Errors: INVAL */
int ctl_token_parse(const char *text, struct ctl_token *ret_token, char *why) MUST_CHECK;
void ctl_token_format(const struct ctl_token *token, char text[CTL_TOKEN_BYTES]);
/** Errors: INVAL */
int ctl_token_role_parse(const char *name, enum ctl_token_role *ret_role) MUST_CHECK;
/** Parses "90s", "30m", "12h" or "7d". Errors: INVAL, also for zero and for more than CTL_TOKEN_TTL_MAX_S */
int ctl_token_ttl_parse(const char *text, uint32_t *ret_seconds) MUST_CHECK;
/** The certificates that a host of this role receives, such as "agent". NULL ends the list. */
const char *const *ctl_token_identities(enum ctl_token_role role);
