/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The server keys that a client accepts once a storage host has been removed (docs/internals/keys.md).
 *
 * A list is {"version", "keys": [ID]}. An endorsement is {"version", "sponsor", "signature"}: the leader with the public key
 * "sponsor" has added a key to that version of the list. The caller frees each JSON result, and must not change a list.
 */
#pragma once

#include <stdint.h>

#include "control/pki/ctl_pki.h"

/** A host stores its list under the path of the authority's certificate, with this suffix. */
#define CTL_SERVERS_SUFFIX ".servers"

/** Returns the newest list that is known for the authority in the file @ca_cert, or NULL. */
json_t *ctl_servers_load(const char *ca_cert);
/** Stores @list, which may be NULL, if it is newer. If no file can be written, it lasts as long as the process. */
void ctl_servers_learn(const char *ca_cert, json_t *list);
/** Returns 0 for NULL. */
json_int_t ctl_servers_version(const json_t *list);
bool ctl_servers_have(const json_t *list, const char *id);
/** Explains why a client refuses the key @id. */
void ctl_servers_explain(const char *ca_cert, const char *id, char *why);

/** Signs with the private key @key_pem. Returns NULL on errors. */
json_t *ctl_servers_endorse(const char *key_pem, const char *id, json_int_t version);
/** Returns @id, which is "" if the endorsement is malformed. */
char *ctl_servers_sponsor(const json_t *endorsement, char id[CTL_KEY_ID_BYTES]);
/** Was @id added after @list? @chain has the endorsement of @id, then that of its sponsor, and so on. */
bool ctl_servers_lead_to(const json_t *list, const json_t *chain, const char *id);
/** Authenticates @list with the digest of a join token, which a host that left earlier does not have. NULL on errors. */
json_t *ctl_servers_proof(const json_t *list, const char *token_digest);
