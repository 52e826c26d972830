/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Times of change. S3 lifecycle rules delete by them, so a slow clock must not make one too early (docs/internals/clocks.md). */
#pragma once

#include "dfs/dfs_ext.h"

/** For a change that this host's clock dates at @now. */
struct timespec dfs_ctime_at(dfs_t *dfs, struct timespec now);

static inline struct timespec
dfs_ctime_now(dfs_t *dfs)
{
	return dfs_ctime_at(dfs, dfs_now());
}
