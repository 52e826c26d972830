/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which blocks of the data blob are known to be damaged: a bit each, in DRAM, from the first one on. A tree in the heap keeps the
 * bits across restarts. They only tell where to look, because the checksums decide: a reader or a scrub finds a block that is
 * missing here, and a block that is sound after all is left as it is. So an earlier release may ignore the tree.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include "base/log.h"
#include "bio/bio.h"
#include "vos/vos_headroom.h"
#include "vos/vos_lost_int.h"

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
	damage->stat.version++;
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
	pool->damage.stat.version++;
	if (pool->damage.unneeded != NULL && (pool->damage.unneeded[blk / 64] >> (blk % 64) & 1) != 0) {
		pool->damage.unneeded[blk / 64] &= ~(1ULL << (blk % 64));
		pool->damage.stat.unneeded_nr--;
	}
}

void
vos_damage_judge(struct vos_pool *pool, uint64_t *unneeded, uint64_t *needed)
{
	free(pool->damage.unneeded);
	pool->damage.unneeded = unneeded;
	pool->damage.stat.unneeded_nr = 0;
	for (uint64_t i = 0; unneeded != NULL && i < word_nr(pool); i++) {
		if (unneeded[i] == 0)
			continue;
		unneeded[i] &= pool->damage.bits[i] & ~needed[i];
		pool->damage.stat.unneeded_nr += __builtin_popcountll(unneeded[i]);
	}
	free(needed);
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

/* ---- the stored copy ---- */

static const struct vos_btree_class damaged_class = {sizeof(struct vos_damaged_df), 8, 30, vos_btree_cmp_u64, true};

/** The root of an older pool stays short if the heap was full when the pool was opened. */
static bool
has_tree(const struct vos_pool *pool)
{
	return umem_root_bytes(pool->umem) >= sizeof(struct vos_root_df);
}

static struct vos_btree
damaged_tree(const struct vos_pool *pool)
{
	return (struct vos_btree){pool->umem, &damaged_class, &((struct vos_root_df *)pool->df)->damaged_blocks};
}

struct stored {
	struct vos_pool      *pool;
	uint64_t              from;
	struct vos_damaged_df found; /**< Its word is UINT64_MAX after the last entry. */
};

static void
stored_look(void *arg)
{
	struct stored               *stored = arg;
	struct vos_btree             tree = damaged_tree(stored->pool);
	const struct vos_damaged_df *ent = vos_btree_probe(&tree, VOS_BTREE_GE, &stored->from, NULL);

	stored->found = ent != NULL ? *ent : (struct vos_damaged_df){.word = UINT64_MAX};
}

MAY_YIELD static int
stored_find(struct stored *stored, uint64_t from)
{
	int rc;

	stored->from = from;
	rc = vos_warm(stored->pool, stored_look, stored);
	if (rc == 0)
		stored_look(stored);
	return vos_sighted(stored->pool, rc);
}

MAY_YIELD int
vos_pool_damage_load(struct vos_pool *pool)
{
	struct stored stored = {pool};
	int           rc;

	if (!has_tree(pool))
		return 0;
	for (uint64_t from = 0; (rc = stored_find(&stored, from)) == 0 && stored.found.word < word_nr(pool);) {
		for (uint64_t blk = stored.found.word * 64, bits = stored.found.bits; bits != 0; blk++, bits >>= 1)
			if ((bits & 1) != 0 && blk < pool->df->data_blk_nr)
				vos_damage_note(pool, blk, false);
		from = stored.found.word + 1;
	}
	return rc == 0 && ((struct vos_root_df *)pool->df)->damage_lost ? -DER_TRUNC : rc;
}

int
vos_damage_put(struct vos_pool *pool, struct vos_damaged_df more)
{
	struct vos_btree       tree = damaged_tree(pool);
	struct vos_damaged_df *ent = vos_btree_find(&tree, &more.word);
	int                    rc = vos_sighted(pool, 0);

	if (rc != 0 || ent == NULL)
		return rc ?: vos_btree_insert(&tree, &more.word, &more);
	rc = vos_btree_touch(&tree, ent);
	if (rc == 0)
		ent->bits |= more.bits;
	return rc;
}

MAY_YIELD static int
word_save(struct vos_pool *pool, struct vos_damaged_df now)
{
	struct vos_btree       tree = damaged_tree(pool);
	struct vos_damaged_df *ent;
	int                    rc = stored_find(&(struct stored){pool}, now.word);

	if (rc != 0)
		return rc;
	ent = vos_btree_find(&tree, &now.word);
	if (ent == NULL) {
		vos_change_begin(pool);
		return vos_tx_end(pool, NULL, vos_change_check(pool, vos_btree_insert(&tree, &now.word, &now)));
	}
	vos_tx_begin(pool);
	rc = now.bits == 0 ? vos_btree_delete(&tree, &now.word) : vos_btree_touch(&tree, ent);
	if (rc == 0 && now.bits != 0)
		ent->bits = now.bits;
	return vos_tx_end(pool, NULL, rc);
}

MAY_YIELD int
vos_pool_damage_save(struct vos_pool *pool)
{
	struct stored stored = {pool};
	uint64_t      version;
	int           rc;

	vos_damage_prune(pool);
	version = pool->damage.stat.version;
	if (version == pool->damage.saved_version)
		return 0;
	if (pool->err != 0)
		return pool->err;
	rc = has_tree(pool) ? stored_find(&stored, 0) : -DER_NOSPACE;
	for (uint64_t i = 0; i < word_nr(pool) && rc == 0; i++) {
		if (pool->damage.bits[i] != (stored.found.word == i ? stored.found.bits : 0))
			rc = word_save(pool, (struct vos_damaged_df){i, pool->damage.bits[i]});
		if (rc == 0 && stored.found.word == i)
			rc = stored_find(&stored, i + 1);
		if ((i + 1) % PRUNE_SLICE == 0)
			ult_yield();
	}
	if (rc == 0)
		pool->damage.saved_version = version;
	return rc;
}

MAY_YIELD int
vos_pool_damage_renew(struct vos_pool *pool)
{
	struct vos_root_df *root = (struct vos_root_df *)pool->df;
	int                 rc = vos_pool_damage_save(pool);

	if (rc != 0 || !has_tree(pool) || !root->damage_lost)
		return rc;
	vos_tx_begin(pool);
	rc = umem_tx_add(pool->umem, &root->damage_lost, sizeof(root->damage_lost));
	if (rc == 0)
		root->damage_lost = 0;
	return vos_tx_end(pool, NULL, rc);
}

static bool
word_less(const struct umem *u, const void *a, const void *b)
{
	return ((const struct vos_damaged_df *)a)->word < ((const struct vos_damaged_df *)b)->word;
}

int
vos_damage_check(struct vos_pool *pool)
{
	struct vos_btree tree = damaged_tree(pool);

	return has_tree(pool) ? vos_btree_check(&tree, word_less, NULL, NULL) : 0;
}
