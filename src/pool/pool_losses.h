/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The losses that an administrator has accepted. Each is the pool map under which its groups were lost. The service stores them one
 * after the other, oldest first, and sends them to clients and engines with each map. docs/internals/losses.md has the rules.
 */
#pragma once

#include "placement/pool_map.h"

/** The packed map follows, padded to 8 bytes. */
struct pool_loss_df {
	uint64_t epoch; /**< of the acceptance */
	uint32_t map_bytes;
	uint32_t hides_old; /**< 1: the old copies with which the groups continue give errors */
};

/** Returns the length of the first record of @buf, or 0 if there is no whole one. */
static inline size_t
pool_loss_read(const void *buf, size_t bytes, struct pool_loss_df *ret_head)
{
	if (bytes < sizeof(*ret_head))
		return 0;
	__builtin_memcpy(ret_head, buf, sizeof(*ret_head));
	bytes -= sizeof(*ret_head);
	return ret_head->map_bytes > bytes / 8 * 8 ? 0 : sizeof(*ret_head) + align_up(ret_head->map_bytes, 8);
}

/** The list begins with the newest loss. It grows only at its front, and lives as long as its pool or pool handle. */
struct accepted_loss {
	uint64_t              epoch;
	struct pool_map      *map;
	struct accepted_loss *older;
	uint32_t              index; /**< the number of older ones */
	bool                  hides_old;
};

/** Values from before the result may be hidden, so they must keep their epochs. */
static inline uint64_t
pool_losses_hide_before(const struct accepted_loss *list)
{
	while (list != NULL && !list->hides_old)
		list = list->older;
	return list != NULL ? list->epoch : 0;
}

/** Adds the records of @buf that are newer than *@list. One call at a time. Errors: those of pool_map_unpack() */
int    pool_losses_learn(struct accepted_loss *_Atomic *list, const void *buf, size_t bytes) MUST_CHECK;
/** Returns the length of the records of @list, and writes them unless @buf, which must be zeroed, is NULL. */
size_t pool_losses_pack(const struct accepted_loss *list, void *buf);
void   pool_losses_free(struct accepted_loss *list);

struct rdb_tx;
/** In the pool's service: has any loss been accepted? */
MAY_YIELD int pool_losses_exist(struct rdb_tx *tx, bool *ret_exist) MUST_CHECK;
/** The records, which are valid until @tx ends. */
MAY_YIELD int pool_losses_get(struct rdb_tx *tx, d_iov_t *ret_value) MUST_CHECK;
