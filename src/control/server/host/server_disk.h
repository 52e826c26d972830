/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Single disks of this host. */
#pragma once

#include "control/server/server.h"

int method_storage_remove_disk(struct server *srv, json_t *req, struct answer *a);
/**
 * Adds "model" and "serial" to all @disks of @eng, each a {"uuid", "path", "class", "state"}. They are "" if unknown.
 * The caller does not hold the server's lock.
 */
void server_disks_identify(const struct server_engine *eng, json_t *disks);
