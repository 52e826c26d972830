/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Connecting by names, for servers that visit many containers. */
#pragma once

#include <daos_fs.h>

#include "base/util.h"

/** Like dfs_connect(), but dfs_disconnect() closes the container instead of keeping it open for the next connect. */
int dfs_connect_uncached(const char *pool, const char *sys, const char *cont, int flags, dfs_attr_t *attr, dfs_t **dfs) MUST_CHECK;
/** Returns true if the engines have refused the container handle of this mount, as they do after an eviction. */
bool dfs_handle_was_refused(dfs_t *dfs);
