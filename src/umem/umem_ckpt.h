/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Writing the dirty pages of a heap, and checkpoints. */
#pragma once

#include "ult/ult.h"
#include "umem/umem_int.h"
#include "umem/umem_stripe.h"

struct umem_ckpt {
	struct umem        *u;
	struct umem_stripes *stripes;
	uint32_t             shift; /**< of a page's bytes */
	uint64_t           *dirty; /**< bit a page: changed since it was last copied */
	uint64_t            dirty_nr;
	uint64_t            done_seq;
	uint64_t            checkpoint_nr;
	struct ult_mutex    lock;       /**< one checkpoint at a time */
	struct ult_mutex    write_lock; /**< of the table's buffer and of its free slots */
	struct ult         *ult;        /**< in the background */
	struct ult_eventual wake;
	bool                stop;
	bool                due;
	uint64_t            interval_ns;
};

/** For the heap's table. */
int  ckpt_create(struct umem *u, struct umem_ckpt **ret_ckpt) MUST_CHECK;
void ckpt_destroy(struct umem_ckpt *ck);
/** Those of @pages that are dirty. A failure is the heap's. */
MAY_YIELD int ckpt_write(struct umem_ckpt *ck, const uint32_t *pages, uint32_t nr) MUST_CHECK;
/** Write every page that is dirty now, and the table, without trimming the log. */
MAY_YIELD int ckpt_write_dirty(struct umem_ckpt *ck) MUST_CHECK;

static inline void
ckpt_dirty(struct umem_ckpt *ck, uint64_t off, uint64_t len)
{
	uint64_t last = (off + len - 1) >> ck->shift;

	if (LIKELY(last == off >> ck->shift && bit_get(ck->dirty, last)))
		return;
	for (uint64_t page = off >> ck->shift; page <= last; page++) {
		if (bit_get(ck->dirty, page))
			continue;
		ck->dirty_nr++;
		bit_set(ck->dirty, page);
	}
}

MAY_YIELD int  ckpt_start(struct umem_ckpt *ck) MUST_CHECK;
MAY_YIELD void ckpt_stop(struct umem_ckpt *ck);
void           ckpt_kick(struct umem_ckpt *ck); /**< checkpoint soon */
void           ckpt_wake(struct umem_ckpt *ck); /**< look at stop and interval again */
