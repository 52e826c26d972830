/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Automatic renewal of certificates, on servers that have `ca_key`. A renewed certificate keeps its name and its key. So a renewal
 * replaces one file atomically, and programs that read the pair never see halves that do not match.
 */
#pragma once

#include "control/server/server.h"

/** Renews the files of this host that end soon or have ended, and logs the outcome. True: a file has changed. */
bool server_renew_files(const struct server_config *cfg);
/** Does the same while the server runs, and puts changed files to use. Only the main thread calls it. */
void server_renew_in_service(struct server *srv);

/** Renews the certificate of an agent. */
int method_cert_renew(struct server *srv, json_t *req, struct answer *a);
