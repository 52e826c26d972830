/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The lock that all gateways take to change the settings of a bucket. The settings are one attribute of the container, which a
 * gateway reads, changes and writes back. The lock is a file lock (dfs_lock.h) of inode 0, which no file has. It expires if its
 * gateway dies.
 */
#pragma once

#include "dfs/dfs_lock.h"

/** Waits for the lock. The caller calls s3_settings_unlock() in any case. EBUSY: other gateways have held it for minutes */
int  s3_settings_lock(dfs_t *dfs, struct dfs_holder *ret_holder) MUST_CHECK;
void s3_settings_unlock(dfs_t *dfs, const struct dfs_holder *holder);
