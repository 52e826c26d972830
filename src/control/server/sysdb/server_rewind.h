/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A host whose system disk is an older image. Its data disks, and the hosts without a replica, have copies of the system database.
 * A copy is made only of a committed document, so no replica with an older one may lead.
 */
#pragma once

#include "control/server/server.h"

/** Does @copy have changes that @doc lacks? False if either is NULL, or if a recovery lies between them. */
bool server_rewind_lacks(const json_t *doc, const json_t *copy);
/**
 * Before the database is opened: compares it with the data disks, and with the copy @of_others, which may be NULL. The only
 * replica continues with a newer copy. One of several keeps it for elections, and for `daos_server ms recover`.
 * Errors, which it prints: those of server_file_replace()
 */
int  server_rewind_check(struct server *srv, json_t *of_others) MUST_CHECK;
