/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the S3 gateway and libds3 need to know about the container of a bucket. Functions return 0 or an errno. */
#pragma once

#include <daos_fs.h>

#include "base/util.h"

/** Since when a directory has its place (s3/s3_arrival.h). A rename removes this attribute. */
#define DFS_ARRIVAL_XATTR "user.s3.arrived"

struct dfs_entry_image;
/** Makes a write of @image remove DFS_ARRIVAL_XATTR. */
void dfs_image_drop_arrival(struct dfs_entry_image *image);

/** True if the container has a complete file system. Asks only the pool service. */
bool dfs_cont_has_files(daos_handle_t coh);

enum dfs_past { DFS_PAST_NONE, DFS_PAST_SNAPSHOTS, DFS_PAST_HISTORY };

/** Finds out whether the container keeps past states, which would be lost with it. */
int dfs_cont_query_past(daos_handle_t coh, enum dfs_past *ret_past) MUST_CHECK;

/**
 * The time of the last change of the superblock or of the root's own attributes. It is never earlier than the creation of the
 * container, even if a restore or a clone has brought files with older times.
 */
int dfs_super_changed_at(dfs_t *dfs, struct timespec *ret_time) MUST_CHECK;
/** The time of the last rollback before the container was opened, or 0. Sends no request. */
time_t dfs_rolled_back_at(dfs_t *dfs);
