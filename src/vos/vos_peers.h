/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** One epoch for each other target of the pool. VOS stores them for dtx/dtx_rewind.c, and does not interpret them. */
#pragma once

#include "vos/vos.h"

/** This key and the next are about the target itself. They may use the headroom of a full pool. */
#define VOS_PEER_OWN (UINT64_MAX - 1)

/** Sets *@ret_epoch to 0 if nothing is stored for @peer. */
MAY_YIELD int vos_peer_epoch(struct vos_pool *pool, uint64_t peer, daos_epoch_t *ret_epoch) MUST_CHECK;
/** Does not wait for the log: the epoch becomes durable with the next flush. NOSPACE: there is no room for a new peer. */
MAY_YIELD int vos_peer_set_epoch(struct vos_pool *pool, uint64_t peer, daos_epoch_t epoch) MUST_CHECK;
/** Counts the durable transactions of the store. No crash lowers it. */
uint64_t vos_pool_durable_seq(const struct vos_pool *pool);
/** For vos_pool_check(). */
int vos_peers_check(struct vos_pool *pool) MUST_CHECK;
