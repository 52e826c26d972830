/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Writes the configuration of a host, for `daos_server start --auto`, `init` and `join`. */
#pragma once

#include <jansson.h>
#include <limits.h>
#include <stddef.h>
#include "base/util.h"

#define SERVER_AUTO_STATE "/var/lib/daos"

struct server_auto {
	const char *config;  /**< path of daos_server.yml */
	const char *storage; /**< a folder, or disks and files separated by commas; NULL: a folder */
	const char *size;    /**< of the file that is made in a folder, "20GB"; NULL: a part of what is free */
	json_t     *system;  /**< the keys that all storage hosts share; NULL: a system for this host alone */
	const char *iface;   /**< with @system: the network interface */
	bool        insecure;   /**< without @system: the server will run without certificates */

	const struct scan_engine *imported; /**< the engines to configure instead of a new one, or NULL */
};

/**
 * Write @config with what it needs, if it does not exist: certificates in a folder `certs` beside it; elsewhere than in /etc/daos
 * also daos_agent.yml and daos_control.yml, and all state below the same folder.
 * @ret_ours: this has written @config, now or earlier. A new one comes with the order to format its storage.
 * Errors: INVAL | EXIST there is something on the storage, or another one is configured | NO_PERM | NOSPACE; @error says what to do
 */
int server_auto_prepare(const struct server_auto *a, bool *ret_ours, char *error, size_t error_bytes) MUST_CHECK;
/**
 * A folder that is not mounted yet looks like new storage. So a start formats only by an order, which lasts until an engine joins.
 * It is a file beside @config, where no mount of the storage can hide it. A hand-written configuration gets none.
 */
int  server_format_order_give(const char *config, char *error, size_t error_bytes) MUST_CHECK;
bool server_format_order_stands(const char *config);
int  server_format_order_end(const char *config, char *error, size_t error_bytes) MUST_CHECK;
/** Checks the storage as server_auto_prepare() does, and also that it holds no engine of another system. It writes no file. */
int server_auto_check_unused(const struct server_auto *a, char *error, size_t error_bytes) MUST_CHECK;
/** Copies the first path of a list, and returns the rest, or NULL. A comma is part of a name if the whole text exists as a path. */
const char *server_auto_take_path(const char *list, char path[PATH_MAX]);
/**
 * The text of a generated single-host configuration, changed so that other hosts reach it on @iface at @addr. All other lines stay.
 * The caller frees @ret_text. Errors: INVAL a person has edited the lines concerned | those of ctl_file_read()
 */
int server_auto_networked_text(const char *config, const char *iface, const char *addr, char **ret_text, char *why) MUST_CHECK;
