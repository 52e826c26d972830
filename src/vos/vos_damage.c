/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which blocks of the data blob are known to be damaged: a bit each, in DRAM, from the first one on. It is a hint. What is missing,
 * after a restart or for lack of memory, is found again by who reads it; a block that is sound after all is left as it is.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include "base/log.h"
#include "bio/bio.h"
#include "vos/vos_internal.h"

#define PRUNE_SLICE 65536u /**< words */

static uint64_t
word_nr(const struct vos_pool *pool)
{
	return (pool->df->data_blk_nr + 63) / 64;
}

bool
vos_damage_has(const struct vos_pool *pool, uint64_t blk)
{
	D_ASSERT(blk < pool->df->data_blk_nr);
	return pool->damage.bits != NULL && (pool->damage.bits[blk / 64] >> (blk % 64) & 1) != 0;
}

void
vos_damage_note(struct vos_pool *pool, uint64_t blk, bool by_device)
{
	struct vos_damage *damage = &pool->damage;

	if (damage->bits == NULL)
		damage->bits = calloc(word_nr(pool), sizeof(*damage->bits));
	if (damage->bits == NULL || vos_damage_has(pool, blk))
		return;
	damage->bits[blk / 64] |= 1ULL << (blk % 64);
	damage->stat.left_nr++;
	damage->stat.found_nr += by_device;
	if (damage->fn != NULL)
		damage->fn(damage->arg);
}

void
vos_damage_clear(struct vos_pool *pool, uint64_t blk)
{
	if (!vos_damage_has(pool, blk))
		return;
	D_ASSERT(pool->damage.stat.left_nr > 0);
	pool->damage.bits[blk / 64] &= ~(1ULL << (blk % 64));
	pool->damage.stat.left_nr--;
}

void
vos_damage_left(struct vos_pool *pool, uint64_t addr, uint64_t bytes)
{
	for (uint64_t blk = addr / BIO_BLOCK_BYTES; blk * BIO_BLOCK_BYTES < addr + bytes; blk++) {
		if (!vos_damage_has(pool, blk) || (pool->bitmap[blk / 64] >> (blk % 64) & 1) != 0)
			continue;
		pool->damage.stat.mended_nr++;
		vos_damage_clear(pool, blk);
	}
}

MAY_YIELD void
vos_damage_prune(struct vos_pool *pool)
{
	for (uint64_t i = 0; i < word_nr(pool) && pool->damage.stat.left_nr > 0; i++) {
		for (uint64_t gone = pool->damage.bits[i] & ~pool->bitmap[i]; gone != 0; gone &= gone - 1)
			vos_damage_clear(pool, i * 64 + __builtin_ctzll(gone));
		if ((i + 1) % PRUNE_SLICE == 0)
			ult_yield();
	}
}

void
vos_pool_damage(const struct vos_pool *pool, struct vos_damage_stat *ret_stat)
{
	*ret_stat = pool->damage.stat;
}

void
vos_pool_set_damage_fn(struct vos_pool *pool, void (*fn)(void *arg), void *arg)
{
	pool->damage.fn = fn;
	pool->damage.arg = arg;
}
