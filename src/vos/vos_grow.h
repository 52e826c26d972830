/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Enlarges a closed pool on devices, and moves its blobs between them. Each call is atomic across crashes, and can be repeated. */
#pragma once

#include "vos/vos.h"

/**
 * Gives the pool's blob of @role the size @bytes and the device @dev, which is one of store->devs. A log keeps its size.
 * After an error, the caller must call bio_successors_settle() with success before it opens the pool.
 * Errors: INVAL it would shrink | NOSPACE | those of vos_pool_open()
 */
MAY_YIELD int vos_pool_grow_blob(struct vos_store *store, const uuid_t uuid, uint32_t role, struct bio_dev *dev,
				 uint64_t bytes) MUST_CHECK;
/** Lets the pool use all of its enlarged data blob. Until then it works with the old size. Errors: NOSPACE in the heap */
MAY_YIELD int vos_pool_grow_space(struct vos_store *store, const uuid_t uuid) MUST_CHECK;
/** Returns the free bytes of the heap that vos_pool_grow_space() may need for a data blob of @data_bytes. */
uint64_t vos_pool_grow_heap_bytes(uint64_t data_bytes);
