/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The hosts of the system database that a client has last heard of. The database can move away from the hosts that the client's
 * configuration names. A file keeps {"configured", "hosts"}, and counts only while the configured hosts stay the same.
 */
#pragma once

#include <jansson.h>

/** Returns a new array of host names. It is empty if the file is missing, damaged, or was written for other @configured hosts. */
json_t *ctl_ms_cache_read(const char *path, const json_t *configured);
/** Replaces the file atomically, and creates its directory. A failure is ignored: the caller's request has succeeded. */
void ctl_ms_cache_write(const char *path, json_t *configured, json_t *hosts);
