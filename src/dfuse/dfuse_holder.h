/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The mount as a holder of locks in a container (dfs/dfs_lock.h). It is one, and renews that, only while it has use for it. */
#pragma once

#include "dfs/dfs_lock.h"
#include "ult/ult.h"

enum dfuse_holder_use { DFUSE_HOLDER_OF_LOCKS, DFUSE_HOLDER_OF_FILES /* dfuse_holds.c */ };

struct dfuse_holder {
	struct ult_mutex  lock;
	dfs_t            *dfs;
	uint64_t          life_ns;
	struct dfs_holder stored;
	uint32_t          user_nr;
	bool              renewing; /* a ULT does */

	_Atomic uint64_t valid_id, valid_until_ns; /* of `stored`, for dfuse_holder_peek() */

	enum dfuse_holder_use use;
	_Atomic uint64_t      term; /* from 1; rises with a renewal so late that others may have taken the holder for dead */
};

/** @param life_sec  0: the default */
void dfuse_holder_init(struct dfuse_holder *h, dfs_t *dfs, unsigned life_sec);
/** Be a holder until dfuse_holder_put(). */
MAY_YIELD int  dfuse_holder_get(struct dfuse_holder *h, uint64_t *ret_id) MUST_CHECK;
MAY_YIELD void dfuse_holder_put(struct dfuse_holder *h);
/** Is it still holder @id, with time to spare? Renews if need be. ENOLCK: its locks are lost */
MAY_YIELD int dfuse_holder_confirm(struct dfuse_holder *h, uint64_t id, struct dfs_holder *ret_stored) MUST_CHECK;
/** The same without waiting. EAGAIN: nobody knows until the next renewal */
int dfuse_holder_peek(const struct dfuse_holder *h, uint64_t id) MUST_CHECK;
/** Returns what the next daemon needs to go on as the same holder. */
MAY_YIELD struct dfs_holder dfuse_holder_stored(struct dfuse_holder *h);
/** After a restart, before any request: continues as the holder @stored, unless the holder is in use already. */
void dfuse_holder_adopt(struct dfuse_holder *h, const struct dfs_holder *stored);
