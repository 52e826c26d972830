/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Small values leave a heap that fills up (vos_shelf.c), and come back when they are used (vos_return.c). */
#pragma once

#include "vos/vos_io.h"

/** With less of the heap free, all but what is being read goes, and nothing comes back. */
#define VOS_SHELF_TIGHT_PCT 25u

/** The free bytes of the heap, as far as a third of them will do for anything: keys cannot use the slots that values leave. */
static inline uint64_t
vos_heap_room(const struct vos_pool *pool)
{
	return MIN_OF(umem_free_bytes(pool->umem), 3 * umem_unclaimed_bytes(pool->umem));
}

static inline uint64_t
vos_heap_part(const struct vos_pool *pool, uint32_t pct)
{
	return umem_heap_size(pool->umem) / 100 * pct;
}

/** An update has found less room than pool->shelf.begin_bytes. */
void vos_shelf_kick(struct vos_pool *pool);
/** The heap has no room for an update: wait until there is some more. False: there is no hope. *@until_ns: 0 at first. */
MAY_YIELD bool vos_shelf_wait(struct vos_pool *pool, uint64_t *until_ns);
MAY_YIELD void vos_shelf_fini(struct vos_pool *pool);

/** The fetch has read and verified its blocks, which cannot have become another's since. It takes no harm from what fails. */
MAY_YIELD void vos_return_values(struct vos_io *io);
/** Its keys were read. */
void vos_return_note(const struct vos_io *io);
