/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A mount continues after a rollback has evicted it. README.md explains the design.
 *
 *     OPEN -> REFUSED -> CHECKING -> DROPPING -> STALE
 *       ^                 |    |
 *       +-----------------+    +---> EVICTED
 */
#pragma once

#include <stdatomic.h>
#include "container/cont_client_eviction.h"

struct dfuse;
struct dfuse_cont;
struct dfuse_inode;
struct dfuse_running_req;
struct fuse_buf;

enum dfuse_cont_state {
	DFUSE_CONT_OPEN,
	DFUSE_CONT_REFUSED,  /**< A target has refused the handle. */
	DFUSE_CONT_CHECKING, /**< A task asks the pool service for the reason. Requests wait. */
	DFUSE_CONT_DROPPING, /**< The container was rolled back, and the kernel is dropping attributes. */
	DFUSE_CONT_STALE,    /**< Its inodes give ESTALE. Another struct dfuse_cont takes its place. */
	DFUSE_CONT_EVICTED,  /**< There was no rollback. The engines refuse all requests until the mount ends. */
};

/** A part of each container. A snapshot uses that of its live container. */
struct dfuse_rollback {
	struct dc_refusal_watch       watch;
	struct dfuse                 *d;
	daos_epoch_t                  last; /**< The last rollback before the container was opened, the state of a copy, or 0. */
	_Atomic enum dfuse_cont_state state;
	_Atomic uint64_t              wait_until_ns; /**< Requests wait for the check until then. */
};

/** Call this when @cont has been opened, and before it is used. */
void dfuse_rollback_init(struct dfuse *d, struct dfuse_cont *cont);
/** Returns true if the mount knows of a rollback since it opened @cont, which may be NULL. */
bool dfuse_cont_is_stale(const struct dfuse_cont *cont);
/** Starts the check if a target has refused the handle. Call it on a worker. */
void dfuse_rollback_check(struct dfuse_cont *cont);
/** Like dfuse_inode_get_cont(), but opens the container again if it turns out to be rolled back. */
MAY_YIELD int dfuse_rollback_get_root(struct dfuse *d, struct dfuse_cont *cont, struct dfuse_inode **ret_inode) MUST_CHECK;
/** Sees a request before all other code does, and delays it during a rollback. Returns false if it has answered the request. */
MAY_YIELD bool dfuse_rollback_admit(struct dfuse *d, struct dfuse_running_req *run, const struct fuse_buf *buf, bool is_change);
/** Returns the errno with which request @unique fails in place of @error. With ESTALE the kernel repeats a call by path. */
int dfuse_rollback_errno(struct dfuse *d, uint64_t unique, int error);
