/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The agent's side of the automatic renewal of its certificate (server_renew.h). */
#pragma once

#include "control/config/ctl_config.h"
#include "control/pki/ctl_pki.h"

/** The request for cert/renew if the agent's certificate or that of the authority ends soon, and otherwise NULL. */
json_t *agent_renew_request(const struct ctl_transport *transport);
/** Replaces both files with the certificates of @reply, which must be for the same keys. Errors: BAD_CERT | NO_PERM | IO */
int agent_renew_store(const struct ctl_transport *transport, const json_t *reply, char *why) MUST_CHECK;
/** Replaces @pem, a certificate on the heap, if the file has a later one for the same key. */
void agent_renew_reload(const char *path, char **pem);
