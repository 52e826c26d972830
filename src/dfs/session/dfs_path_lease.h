/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The path lease is a promise that no directory of a file system moves during the next second. Its holder can therefore remember
 * which directory a path leads to. The directory may have been removed meanwhile, but then it is empty. So if the holder finds a
 * name in a remembered directory, that directory still has its path.
 *
 * Any number of clients hold the lease at once, and they renew it by reading one row. A client that wants to move a directory
 * revokes the lease in that row, and waits until it has expired. No client gets a new lease until directories have stayed in place
 * for half a minute, so a series of moves waits only once.
 *
 * Only file systems with a sorted root have path leases. The S3 gateway creates those, and moves in all others cost nothing extra.
 * Clients of earlier releases do not know the lease, and move directories without revoking it. Functions return 0 or an errno.
 */
#pragma once

#include <daos_fs.h>

#include "base/util.h"

#define DFS_PATH_LEASE_NS 1000000000ULL

bool dfs_has_path_leases(const dfs_t *dfs);

/**
 * Takes or renews the lease. It lasts for DFS_PATH_LEASE_NS from the beginning of the call. If two calls give the same term, no
 * directory has moved between them. A term is never 0. EBUSY: a directory has moved a short while ago
 */
int dfs_path_lease_take(dfs_t *dfs, uint64_t *ret_term) MUST_CHECK;

/**
 * Every transaction that moves a directory calls this. EINPROGRESS: clients may hold the lease, so the caller gives up the
 * transaction, calls dfs_path_lease_revoke(), and tries again.
 * @param expired_term  0, or the term that the caller has revoked
 */
int dfs_path_lease_pass(dfs_t *dfs, daos_handle_t th, uint64_t expired_term) MUST_CHECK;
/** Stops renewals of the lease, and waits until it has expired. */
int dfs_path_lease_revoke(dfs_t *dfs, uint64_t *ret_expired_term) MUST_CHECK;
