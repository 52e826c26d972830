/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Tests the pools as a client: over new connections of the fabric, with a user's ticket and a signed credential. It opens no handle
 * and stores no object, so it leaves nothing behind, even if it is killed.
 *
 * The client is a child process, `daos_server probe`. A provider that hangs or crashes therefore cannot take the server along.
 */
#pragma once

#include "cli/cli.h"
#include "control/server/server.h"

/**
 * Probes each target of each pool of @db on the ranks that have joined. A rank has six seconds to reply. Without the lock.
 * Returns a new object with the fields of struct status_probe for each pool and rank that failed. NULL: it could not run.
 */
json_t *status_probe_pools(struct server *srv, const struct ms_db *db);
/** The child, in status_probe_client.c. It reads {"provider", "iface", "grant", "cred", "db"}, and prints the failures. */
int status_run_probe(struct cli *cli);
