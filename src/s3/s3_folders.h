/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The directories in which a gateway has recently read objects, by their paths. With them, a read costs the same at any depth.
 *
 * The path lease (dfs/session/dfs_path_lease.h) keeps this cache coherent with mounts. A cached directory may have been removed,
 * so only a name that is found in it counts: after a miss, the caller must follow the path.
 * Changes of keys never use the cache.
 */
#pragma once

#include <daos_fs.h>

#include "base/util.h"

struct s3_folders;

/** Returns NULL if there is no memory. */
struct s3_folders *s3_folders_create(dfs_t *dfs);
/** NULL is allowed. */
void s3_folders_destroy(struct s3_folders *f);

/** The term of the lease, which is renewed if that is due. 0: the gateway has no lease now, and cannot use the cache. */
uint64_t s3_folders_term(struct s3_folders *f);
/** Opens the cached directory at the first @len bytes of @path, or returns NULL. The caller releases it. */
dfs_obj_t *s3_folders_open(struct s3_folders *f, uint64_t term, const char *path, size_t len);
/** Caches @dir, which the caller has looked up after it got @term. With a @dir of NULL, the path is forgotten. */
void s3_folders_set(struct s3_folders *f, uint64_t term, const char *path, size_t len, dfs_obj_t *dir);
