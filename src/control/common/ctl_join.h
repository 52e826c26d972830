/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The side of a host that joins a system with a token. server_token.h has the system's side.
 *
 * The host first fetches the certificate of the authority over a connection that it cannot verify, and compares it with the pin
 * of the token. It then sends the secret and its public keys, and only to a server that this authority has certified.
 */
#pragma once

#include "control/pki/ctl_token.h"

#define CTL_ETC       "/etc/daos"
#define CTL_CERTS     CTL_ETC "/certs"
#define CTL_CA_CERT   CTL_CERTS "/daosCA.crt"
#define CTL_AGENT_YML CTL_ETC "/daos_agent.yml"

struct ctl_join {
	struct ctl_token token;
	json_t          *private_keys; /**< by identity; they never leave this host */
	json_t          *reply;        /**< of join/enroll */
};

/**
 * Reads the token, and checks that this host belongs to no other system. Call ctl_join_free() in any case.
 * @param text    "-" stands for a line of the standard input
 * @param config  the file that makes a host a member in this role
 * Errors: INVAL | NO_PERM the user is not root | EXIST
 */
int ctl_join_begin(struct ctl_join *join, const char *text, enum ctl_token_role role, const char *config, char *why) MUST_CHECK;
/** Makes keys and has the system certify them. It writes no file. Errors: BAD_CERT the pin differs | those of ctl_ms_call() */
int ctl_join_enroll(struct ctl_join *join, char *why) MUST_CHECK;
/** Writes the keys and certificates to CTL_CERTS. Errors: NO_PERM | IO | PROTO */
int ctl_join_store(const struct ctl_join *join, char *why) MUST_CHECK;
void ctl_join_free(struct ctl_join *join);
/** Writes the members of @settings, which is taken, as YAML. A file that exists stays as it is. Errors: NO_PERM | IO | NOMEM */
int ctl_join_write_config(const char *path, json_t *settings, char *why) MUST_CHECK;
/** Writes CTL_AGENT_YML in that way. @system has the keys of daos_server.yml that all hosts share. */
int ctl_join_write_agent_config(const json_t *system, char *why) MUST_CHECK;
/** Prints each member as a line of YAML. */
bool ctl_join_print_settings(FILE *out, json_t *settings);
