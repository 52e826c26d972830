/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Checks of a shard's disks, for `dmg status` and for the scrubber. */
#pragma once

#include "vos/vos.h"

/**
 * Commits a transaction that changes nothing, and reads the header of the metadata and the first data in use from the disks.
 * It allocates no space, so it works in a full pool. Errors: those of a commit and of a read | DF_INVAL the header is damaged
 */
MAY_YIELD int vos_pool_probe(struct vos_pool *pool) MUST_CHECK;
/** As vos_pool_open(), with umem_open_damaged(). Calls that need a lost page fail. */
MAY_YIELD int vos_pool_open_damaged(struct vos_store *store, const uuid_t uuid, struct vos_pool **ret_pool) MUST_CHECK;
/** Runs bio_dev_scrub() on each disk of the shard that is not faulty. Errors: NOMEM | IO */
MAY_YIELD int vos_pool_scrub_disks(struct vos_pool *pool) MUST_CHECK;
/** Does @pool store anything on the disk that has the data blocks of @other? @other may belong to another xstream. */
bool vos_pool_shares_disk(const struct vos_pool *pool, const struct vos_pool *other);
/** The same for the disk that has the metadata of @other. */
bool vos_pool_shares_meta_disk(const struct vos_pool *pool, const struct vos_pool *other);
/** As umem_set_repair_fn(). Returns the number of repairs so far. */
uint64_t vos_pool_set_repair_fn(struct vos_pool *pool, void (*fn)(void *arg), void *arg);
