/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The arithmetic relies on the linearity of a CRC: for blocks a and b, crc(a ^ b) = crc(a) ^ crc(b) ^ crc(zeros). */
#define D_LOGFAC LOG_FAC_VOS
#include "vos/vos_salvage.h"

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "bio/bio.h"
#include "vos/vos_io.h"

#define CRC32C_POLYNOMIAL 0x82f63b78u /**< bit-reversed */

static_assert(VOS_FRAGMENT_BYTES_MAX == BIO_BLOCK_BYTES, "a fragment may fill a block");

static const char zeros[BIO_BLOCK_BYTES];

/** Removes the rest of @block from its checksum, and moves the fragment to the front. No bytes match if that rest is damaged. */
static uint32_t
fragment_csum(uint32_t block_csum, char *block, uint32_t off, uint32_t bytes)
{
	memset(block + off, 0, bytes);
	block_csum ^= d_crc32c(0, block, BIO_BLOCK_BYTES);
	return d_crc32c(block_csum, zeros, off) ^ d_crc32c(0, zeros, off) ^ d_crc32c(0, zeros, BIO_BLOCK_BYTES);
}

static uint32_t
padded_csum(const char *buf, uint32_t bytes)
{
	return d_crc32c(d_crc32c(0, buf, bytes), zeros, BIO_BLOCK_BYTES - bytes);
}

bool
vos_fragment_matches(const struct vos_fragment *fragment, const char *buf)
{
	return fragment->csum == 0 || fragment->csum == padded_csum(buf, fragment->bytes);
}

/** Nothing has yielded since @piece was found. */
MAY_YIELD static int
block_fragment_read(struct vos_pool *pool, const struct vos_piece *piece, char *buf, struct vos_fragment *ret_fragment)
{
	uint64_t          blk = piece->addr / BIO_BLOCK_BYTES;
	uint32_t          off = piece->addr % BIO_BLOCK_BYTES, bytes = MIN_OF(piece->rec_nr, BIO_BLOCK_BYTES - off);
	char             *block = aligned_alloc(BIO_BLOCK_BYTES, BIO_BLOCK_BYTES);
	struct vos_reader reader;
	int               rc;

	if (block == NULL)
		return -DER_NOMEM;
	memset(block, 0, BIO_BLOCK_BYTES);
	vos_read_get(pool, &reader);
	rc = vos_block_read(pool, blk, block);
	*ret_fragment = (struct vos_fragment){.bytes = bytes, .is_intact = rc == 0};
	if (rc == 0)
		memcpy(buf, block + off, bytes);
	if ((rc == 0 || rc == -DER_CSUM || rc == -DER_IO) && pool->df->csums != UMEM_NULL) {
		ret_fragment->csum = fragment_csum(vos_csum_get(pool, blk), block, off, bytes);
		rc = 0;
	}
	vos_read_put(pool, &reader);
	free(block);
	return vos_sighted(pool, rc);
}

MAY_YIELD int
vos_fragment_read(struct vos_cont *cont, const struct vos_wanted *wanted, uint64_t off, char *buf,
		  struct vos_fragment *ret_fragment)
{
	struct vos_cond  cond = {wanted->oid, wanted->epoch, 0, &wanted->dkey, 1, &wanted->iod, 0};
	struct vos_piece piece;
	int              rc = vos_aim_warm(cont, &(struct vos_aim){wanted->oid, &wanted->dkey, 1, &wanted->iod});

	if (rc == 0)
		rc = vos_fetch_locate(cont, &cond, off, &piece);
	if (rc != 0)
		return rc;
	if (piece.media == VOS_MEDIA_DATA)
		return block_fragment_read(cont->pool, &piece, buf, ret_fragment);
	if (piece.media != VOS_MEDIA_HEAP)
		return -DER_NONEXIST;
	*ret_fragment = (struct vos_fragment){.bytes = MIN_OF(piece.rec_nr, VOS_FRAGMENT_BYTES_MAX), .is_intact = true};
	memcpy(buf, umem_range(cont->pool->umem, piece.addr, ret_fragment->bytes), ret_fragment->bytes);
	ret_fragment->csum = padded_csum(buf, ret_fragment->bytes);
	return vos_sighted(cont->pool, 0);
}

/** A lost block is stored with the complement of its CRC. Running the CRC backwards over a block gives its first four bytes. */
void
vos_fragment_stand_in(const struct vos_fragment *lost, char *buf)
{
	uint32_t word = ~lost->csum ^ d_crc32c(0, zeros, BIO_BLOCK_BYTES);

	for (uint32_t bit = 0; bit < 8 * BIO_BLOCK_BYTES; bit++)
		word = word >> 31 ? (word ^ CRC32C_POLYNOMIAL) << 1 | 1 : word << 1;
	memset(buf, 0, lost->bytes);
	memcpy(buf, &word, sizeof(word));
}

MAY_YIELD int
vos_lost_store(struct vos_cont *cont, const struct vos_wanted *wanted, const char *stand_in)
{
	uint64_t       flags = VOS_UPDATE_COPY | VOS_UPDATE_QUIET | VOS_UPDATE_LOST;
	struct vos_io *io;
	int            rc = vos_aim_warm(cont, &(struct vos_aim){wanted->oid, &wanted->dkey, 1, &wanted->iod});

	if (rc == 0)
		rc = vos_update_begin(cont, wanted->oid, wanted->epoch, flags, &wanted->dkey, 1, &wanted->iod, &io);
	if (rc != 0)
		return rc;
	for (struct vos_seg *seg = io->segs; seg < io->segs + io->seg_nr; stand_in += seg++->bytes)
		memcpy(seg->buf, stand_in, seg->media == VOS_MEDIA_DATA ? align_up(seg->bytes, BIO_BLOCK_BYTES) : seg->bytes);
	io->has_padding = true;
	return vos_update_end(io, 0);
}
