/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Checksums of values on the data blob. The heap has one CRC-32C for each block, in an array beside
 * the bitmap, set in the transaction that makes the block used. Reading is by whole blocks, so each
 * block that is read can be checked, whatever the values in it are cut into. Values in the
 * heap are covered by the checksums of log and checkpoint.
 *
 * Invariant: of each block in use the checksum is that of what was written before the transaction
 * that made it used; it does not change before the block is freed and all its readers have gone, unless the block is mended
 * (vos_mend.c). A block that stands for lost bytes has the complement of its checksum.
 *
 * Scrubbing reads all blocks in use, a stretch at a time, so that rot is found while there are other
 * replicas to heal it from.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "bio/bio_cache.h"
#include "vos/vos_internal.h"

#define SCRUB_BLK_NR 64u /**< read at once */
#define SUM_BLK_NR   32u /**< summed at once */

static uint32_t *
csums_of(const struct vos_pool *pool, uint64_t blk_off, uint64_t blk_nr)
{
	D_ASSERT(pool->df->csums != UMEM_NULL && blk_off + blk_nr <= pool->df->data_blk_nr);
	return umem_range(pool->umem, pool->df->csums + vos_csum_bytes(blk_off), vos_csum_bytes(blk_nr));
}

void
vos_csum_look(const struct vos_pool *pool, uint64_t blk_off, uint64_t blk_nr)
{
	if (pool->df->csums != UMEM_NULL)
		(void)csums_of(pool, blk_off, blk_nr);
}

uint64_t
vos_csum_bytes(uint64_t blk_nr)
{
	return blk_nr * sizeof(uint32_t);
}

static bool
blk_used(const struct vos_pool *pool, uint64_t blk)
{
	return (pool->bitmap[blk / 64] & (1ULL << (blk % 64))) != 0;
}

int
vos_csum_put(struct vos_pool *pool, uint64_t blk_off, const void *buf, const uint32_t *crcs, uint64_t blk_nr, bool lost)
{
	const char *at = buf;
	uint32_t   *csums;
	uint64_t    i;
	int	    rc;

	bio_cache_forget(pool->data, blk_off, blk_nr); /* no block gets a content but by this way */
	if (pool->df->csums == UMEM_NULL)
		return 0;
	csums = csums_of(pool, blk_off, blk_nr);
	rc = umem_tx_add(pool->umem, csums, blk_nr * sizeof(*csums));
	for (i = 0; i < blk_nr && rc == 0; i++, at += BIO_BLOCK_BYTES) {
		csums[i] = (crcs != NULL ? crcs[i] : d_crc32c(0, at, BIO_BLOCK_BYTES)) ^ (lost ? UINT32_MAX : 0);
		if (UNLIKELY(lost))
			vos_damage_note(pool, blk_off + i, false);
		else if (UNLIKELY(pool->damage.stat.left_nr > 0) && !blk_used(pool, blk_off + i)) /* It gets a new owner. */
			vos_damage_clear(pool, blk_off + i);
	}
	return rc;
}

uint32_t
vos_csum_get(const struct vos_pool *pool, uint64_t blk)
{
	return *csums_of(pool, blk, 1);
}

bool
vos_csum_matches(const struct vos_pool *pool, uint64_t blk, const void *buf)
{
	return *csums_of(pool, blk, 1) == d_crc32c(0, buf, BIO_BLOCK_BYTES);
}

/** @known: the checksums of what @buf holds; NULL: they are computed. */
static int
csums_compare(struct vos_pool *pool, uint64_t blk_off, const void *buf, const uint32_t *known, uint64_t blk_nr)
{
	const char	*at = buf;
	const uint32_t *csums;
	uint64_t	 i;
	uint32_t         crcs[SUM_BLK_NR];
	bool             said = false;
	int              rc = 0;

	if (pool->df->csums == UMEM_NULL)
		return 0;
	csums = csums_of(pool, blk_off, blk_nr);
	if (UNLIKELY(umem_sight(pool->umem) != 0))
		return -DER_IO;
	for (i = 0; i < blk_nr; i++, at += BIO_BLOCK_BYTES) {
		uint32_t crc;

		if (known == NULL && i % SUM_BLK_NR == 0)
			d_crc32c_blocks(at, MIN_OF(blk_nr - i, (uint64_t)SUM_BLK_NR), crcs);
		crc = known != NULL ? known[i] : crcs[i % SUM_BLK_NR];
		if (LIKELY(csums[i] == crc))
			continue;
		rc = -DER_CSUM;
		if (csums[i] != ~crc && !vos_damage_has(pool, blk_off + i))
			bio_blob_note_csum_err(pool->data);
		vos_damage_note(pool, blk_off + i, csums[i] != ~crc);
		if (csums[i] == ~crc || said)
			continue;
		said = true;
		pool->csum_err_nr++;
		D_ERROR("%s: block %lu does not match its checksum: the device returned other bytes than were "
			"written; replace it if this repeats\n",
			bio_blob_name(pool->data), (unsigned long)(blk_off + i));
	}
	return rc;
}

struct summing {
	const void *buf;
	uint64_t    blk_nr;
	uint32_t   *crcs;
};

static int
blocks_sum(void *arg)
{
	const struct summing *s = arg;

	d_crc32c_blocks(s->buf, s->blk_nr, s->crcs);
	return 0;
}

MAY_YIELD int
vos_csum_verify(struct vos_pool *pool, uint64_t blk_off, const void *buf, uint64_t blk_nr)
{
	struct summing s = {buf, blk_nr};
	int            rc;

	if (blk_nr * BIO_BLOCK_BYTES >= ULT_LEND_BYTES_MIN && pool->df->csums != UMEM_NULL)
		s.crcs = malloc(blk_nr * sizeof(*s.crcs));
	if (s.crcs != NULL)
		(void)ult_lend(blk_nr * BIO_BLOCK_BYTES, blocks_sum, &s);
	rc = csums_compare(pool, blk_off, buf, s.crcs, blk_nr);
	free(s.crcs);
	return rc;
}

/* ---- scrubbing ---- */

/** The first stretch of used blocks from *at on; false: none. */
static bool
stretch_find(const struct vos_pool *pool, uint64_t *at, uint32_t *ret_nr)
{
	uint64_t end = pool->df->data_blk_nr;
	uint32_t nr = 0;

	while (*at < end && !blk_used(pool, *at))
		*at += pool->bitmap[*at / 64] == 0 ? 64 - *at % 64 : 1;
	while (nr < SCRUB_BLK_NR && *at + nr < end && blk_used(pool, *at + nr))
		nr++;
	*ret_nr = nr;
	return nr > 0;
}

/** CSUM: the device works, but cannot read this one. */
MAY_YIELD static int
block_read(struct vos_pool *pool, uint64_t blk, char *buf)
{
	int rc = bio_readv(pool->data, blk * BIO_BLOCK_BYTES, &(struct iovec){buf, BIO_BLOCK_BYTES}, 1);

	if (rc != -DER_IO)
		return rc;
	vos_damage_note(pool, blk, true);
	return -DER_CSUM;
}

MAY_YIELD int
vos_block_read(struct vos_pool *pool, uint64_t blk, char *buf)
{
	bool filled;
	int  rc;

	(void)umem_data_recall(pool->umem, blk * BIO_BLOCK_BYTES, buf, BIO_BLOCK_BYTES, &filled);
	rc = filled ? 0 : block_read(pool, blk, buf);
	if (rc != 0)
		return rc == -DER_CSUM ? -DER_IO : rc;
	return vos_csum_verify(pool, blk, buf, 1);
}

/** Check each block by itself, so that all that are bad are told. @unread: the stretch could not be read at once. */
MAY_YIELD static int
stretch_check(struct vos_pool *pool, struct vos_scrub *scrub, char *buf, uint32_t nr, bool unread)
{
	uint32_t i;
	int	 rc = 0;

	for (i = 0; i < nr && rc == 0; i++) {
		scrub->checked_nr++;
		rc = unread ? block_read(pool, scrub->blk_off + i, buf + i * BIO_BLOCK_BYTES) : 0;
		if (rc == 0)
			rc = vos_csum_verify(pool, scrub->blk_off + i, buf + i * BIO_BLOCK_BYTES, 1);
		if (rc != -DER_CSUM)
			continue;
		scrub->bad_nr++;
		rc = scrub->bad == NULL ? 0 : scrub->bad(scrub->arg, scrub->blk_off + i);
	}
	return rc;
}

/** *@nr becomes less where the log carries some of the blocks still. */
MAY_YIELD static int
stretch_scrub(struct vos_pool *pool, struct vos_scrub *scrub, void *buf, uint32_t *nr)
{
	uint64_t          off = scrub->blk_off * BIO_BLOCK_BYTES;
	bool              filled;
	struct iovec      iov = {buf, umem_data_recall(pool->umem, off, buf, *nr * BIO_BLOCK_BYTES, &filled)};
	struct vos_reader reader;
	int               rc;

	*nr = iov.iov_len / BIO_BLOCK_BYTES;
	vos_read_get(pool, &reader);
	rc = filled ? 0 : bio_readv(pool->data, off, &iov, 1);
	rc = stretch_check(pool, scrub, buf, *nr, rc != 0);
	vos_read_put(pool, &reader);
	scrub->blk_off += *nr;
	return rc;
}

MAY_YIELD int
vos_pool_scrub(struct vos_pool *pool, struct vos_scrub *scrub, uint32_t blk_nr)
{
	uint32_t done = 0;
	uint32_t nr;
	void	*buf;
	int	 rc;

	D_ASSERT_OWNED(pool);
	if (pool->data == NULL || pool->df->csums == UMEM_NULL) {
		scrub->ended = true;
		return 0;
	}
	rc = bio_buf_get(pool->store->ctx, SCRUB_BLK_NR * BIO_BLOCK_BYTES, &buf);
	if (rc != 0)
		return rc;
	scrub->ended = false;
	while (rc == 0 && done < blk_nr && !scrub->ended) {
		/* Nothing yields from the look at the bitmap until the reader is registered. */
		if (stretch_find(pool, &scrub->blk_off, &nr)) {
			rc = stretch_scrub(pool, scrub, buf, &nr);
			done += nr;
		} else {
			scrub->blk_off = 0;
			scrub->ended = true;
		}
	}
	bio_buf_put(pool->store->ctx, buf, SCRUB_BLK_NR * BIO_BLOCK_BYTES);
	return rc;
}

MAY_YIELD int
vos_pool_scrub_meta(struct vos_pool *pool, struct umem_scrub *scrub, uint64_t bytes)
{
	D_ASSERT_OWNED(pool);
	return umem_scrub(pool->umem, scrub, bytes);
}

struct vos_scrub_mark
vos_pool_scrub_mark(const struct vos_pool *pool)
{
	return (struct vos_scrub_mark){pool->df->scrub[0], pool->df->scrub[1]};
}

MAY_YIELD int
vos_pool_set_scrub_mark(struct vos_pool *pool, struct vos_scrub_mark mark)
{
	int rc;

	vos_tx_begin(pool);
	rc = umem_tx_add(pool->umem, pool->df->scrub, sizeof(pool->df->scrub));
	if (rc == 0) {
		pool->df->scrub[0] = mark.begun_s;
		pool->df->scrub[1] = mark.blk_off;
	}
	return vos_tx_end(pool, NULL, rc);
}
