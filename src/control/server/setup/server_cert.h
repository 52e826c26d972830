/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include <stddef.h>

#include "control/pki/ctl_pki.h"
#include "control/server/server_config.h"

#define SERVER_CERT_DAYS 1095
#define SERVER_CA_DAYS   3650 /* so that a renewal seldom has to change it on every host */

struct server_identity {
	EVP_PKEY *key;
	X509     *cert;
};
void server_identity_fini(struct server_identity *id);

/** Reads the authority that `ca_key` and `ca_cert` name. Errors: NOTSUPPORTED there is no `ca_key` | NO_CERT | BAD_CERT */
int server_ca_open(const struct server_config *cfg, struct server_identity *ret_ca, char *why) MUST_CHECK;
/** A new certificate for the public @key, or NULL. @name is "server", "agent" or "admin". */
X509 *server_ca_issue(const struct server_identity *ca, const char *name, EVP_PKEY *key);
/**
 * Makes @cert valid for @days from now. Its start stays, so a clock that is ahead cannot make it invalid.
 * False: this authority did not issue it, or OpenSSL has failed.
 */
bool server_ca_extend(const struct server_identity *ca, X509 *cert, long days) MUST_CHECK;

/** Writes a new fabric.key into @dir. */
int server_fabric_key_generate(const char *dir, char *error, size_t error_bytes) MUST_CHECK;
/** daosCA, server, agent, admin (.crt, .key) and fabric.key in @dir, which is made. EXIST: any of them exists, without @force. */
int server_certs_generate(const char *dir, const char *system, bool force, char *error, size_t error_bytes)
	__attribute__((warn_unused_result));
/** Does @dir look as an interrupted server_certs_generate() leaves it, with a certificate missing? */
bool server_certs_are_partial(const char *dir);
/** Adds the files that such a directory lacks, and replaces none. Errors: NO_CERT | NO_PERM | IO */
int server_certs_complete(const char *dir, const char *system, char *error, size_t error_bytes) MUST_CHECK;
/**
 * New pairs of server, agent and admin, of the same authority. @ret_ca_changed: daosCA.crt is new, too, since it would have ended
 * before them. Errors: NO_CERT the authority's key is not in @dir | NO_PERM | IO
 */
int server_certs_renew(const char *dir, bool *ret_ca_changed, char *error, size_t error_bytes) __attribute__((warn_unused_result));
