/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What each data disk says about its system, for `daos_server import`. docs/internals/formats/device.md lists the fields. */
#pragma once

#include "control/server/server.h"

/** Events and the commits of mirrors change too often to be copied to all hosts and disks. Either database may be NULL. */
bool server_db_differs_in_news_only(json_t *a, json_t *b);
/**
 * Updates the disks of this host's running engines. A NULL @doc stands for the host's own replica or copy. Without the lock.
 * False: a disk in service has not acknowledged it. A disk or an engine that hangs costs a few seconds.
 */
bool server_describe(struct server *srv, json_t *doc);
/** Returns a new string that says why the last update has left a disk behind, or NULL. It does not wait for disks. */
json_t *server_description_trouble(void);
/** Both return NULL unless there is a valid description. */
json_t *server_description_read(const char *path, const uuid_t disk);
json_t *server_description_decode(const void *data, size_t bytes);
/** Compares two descriptions of one engine. Either may be NULL. */
bool server_description_is_newer(const json_t *a, const json_t *b);
/** Returns a new document: @copy of the database, with those parts of @own that disks do not keep. */
json_t *server_description_complete(json_t *copy, const json_t *own);
