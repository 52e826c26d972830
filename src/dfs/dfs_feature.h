/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Features of a file system that the S3 gateway or an upgrade turns on. Each is a bit in the superblock's layout version, so a
 * release that does not know the feature refuses to mount the file system. Only DFS_FEATURE_IN_REPAIR is ever turned off.
 */
#pragma once

#include <daos_fs.h>

#include "base/util.h"

enum dfs_feature {
	/**
	 * The container is a bucket with object lock. Every mount of it is read-only, whatever its flags, until
	 * dfs_allow_locked_writes(). A check of single files would miss the rename of a directory above them.
	 */
	DFS_FEATURE_OBJECT_LOCK = 0x100,
	/** Some files hold objects that the gateway has encrypted. An older gateway would send the ciphertext as their content. */
	DFS_FEATURE_ENCRYPTED_OBJECTS = 0x200,
	/** New files get the progressive layout (dfs_progressive.h), unless the user names a class for them. */
	DFS_FEATURE_PROGRESSIVE = 0x400,
	/** New directories can split (dfs_split.h). An older client would not see the names in their tails. */
	DFS_FEATURE_SPLIT = 0x800,
	/** So can new sorted directories (dfs_sorted.h). A client of release 3 would not take them for heads. */
	DFS_FEATURE_SORTED_SPLIT = 0x1000,
	/** A directory may lack its names (dfs_drop.h), so only a salvage may mount the file system. */
	DFS_FEATURE_IN_REPAIR = 0x2000,
};
/** What a new file system gets by default, and an older one by an upgrade. */
#define DFS_FEATURES_OF_LAYOUT ((unsigned)(DFS_FEATURE_PROGRESSIVE | DFS_FEATURE_SPLIT))
#define DFS_FEATURES_KNOWN \
	((unsigned)(DFS_FEATURE_OBJECT_LOCK | DFS_FEATURE_ENCRYPTED_OBJECTS | DFS_FEATURE_SORTED_SPLIT | DFS_FEATURE_IN_REPAIR) | \
	 DFS_FEATURES_OF_LAYOUT)

/** Is the file system a bucket that gains from DFS_FEATURE_SORTED_SPLIT? Others go without, so that release 3 can mount them. */
bool dfs_wants_sorted_split(daos_handle_t coh, enum daos_otype_t root_type);
/** Did the file system have the feature when it was mounted, or has this mount added it? Sends no request. */
bool dfs_has_feature(const dfs_t *dfs, enum dfs_feature feature);
/**
 * Other mounts that exist already do not learn of the feature. The caller of DFS_FEATURE_OBJECT_LOCK must therefore be the only
 * client of the container. Returns 0 or an errno.
 */
int dfs_add_feature(dfs_t *dfs, enum dfs_feature feature) MUST_CHECK;
/**
 * Lets a mount that was requested with O_RDWR write in spite of object lock. The caller becomes responsible for locked objects.
 * Call it before other threads use the mount.
 */
void dfs_allow_locked_writes(dfs_t *dfs);
