/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The management service's part in the import of a whole system (docs/operate/import.md).
 *
 * The first host makes the copy on its disks the system database. No engine may join until all have asked to, so no pool runs
 * with a part of its ranks. Each engine brings the copy from its own disks, and the newest one is kept.
 */
#pragma once

#include "control/server/server.h"
#include "control/server/sysdb/ms_db.h"

/** Begins the message for an engine that has to wait. */
#define SERVER_IMPORT_WAITS "the import waits for the disks of"
/** The `info` of such a member. */
#define SERVER_IMPORT_ARRIVED "its disks are imported; it joins when all others are"

/** Turns the copy from a disk into a database that awaits all its members. */
void server_import_begin(struct ms_db *draft);
/** Takes note of a request of system/join. Without the lock. Errors: INPROGRESS it has to wait | those of server_change() */
int server_import_admit(struct server *srv, json_t *req, struct answer *a) MUST_CHECK;
/** Lets the engines join without the ranks that are still awaited. */
int method_import_finish(struct server *srv, json_t *req, struct answer *a);
/** Returns the copy of the database that came with the disks of a recovered engine, or NULL. */
json_t *server_import_offer(const struct server_engine *eng);
