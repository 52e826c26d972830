/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Updates. Begin reserves blocks and hands out memory; end writes the blocks, then one transaction
 * puts everything into the trees.
 *
 * Where it yields, and what is looked at again: begin may wait for buffers after the conditions
 * were checked, the caller takes its time to fill the memory, end waits for the device. Meanwhile
 * objects come and go. So begin keeps no pointer into the heap, and the transaction checks floor
 * and conditions afresh and looks everything up by key. The container cannot go: the operation
 * holds it open, which makes its destruction BUSY.
 *
 * Small values come in the heap when the transaction allocates them; until then they are in DRAM.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "bio/bio_group.h"
#include "vos/vos_burst.h"
#include "vos/vos_change_index.h"
#include "vos/vos_dtx_depend.h"
#include "vos/vos_dtx_ts.h"
#include "vos/vos_headroom.h"
#include "vos/vos_io.h"
#include "vos/vos_move.h"
#include "vos/vos_parcel.h"
#include "vos/vos_shelf.h"

#define HEAP_BYTES_OP	1024u /**< estimates of what an operation, akey, extent takes in the heap */
#define HEAP_BYTES_IOD	256u
#define HEAP_BYTES_RECX 192u
#define EARLY_BLK_NR    32u /**< summing so many takes longer than a system call of their own */
#define HEAP_SHARE      64u /**< a payload that is compressed to more than one part in so many goes where its records would */

static uint64_t
blocks_of(uint64_t bytes)
{
	return (bytes + BIO_BLOCK_BYTES - 1) / BIO_BLOCK_BYTES;
}

/** Each value on the data blob has blocks, and what was planned is what is counted; until the end of the update. */
static void
update_check(const struct vos_io *io)
{
	uint64_t blk_nr = 0;

	D_ASSERT(io->is_update && io->seg_nr >= io->cond.nr && io->seg_nr <= io->seg_cap);
	for (uint32_t i = 0; i < io->seg_nr; i++) {
		const struct vos_seg *seg = &io->segs[i];

		D_ASSERT(seg->lo < seg->hi && (i == 0 || seg[-1].iod_idx <= seg->iod_idx));
		D_ASSERT((seg->bytes == 0) == (seg->media == VOS_MEDIA_HOLE || seg->media == VOS_MEDIA_CODED));
		blk_nr += seg->media == VOS_MEDIA_DATA ? blocks_of(seg->bytes) : 0;
	}
	D_ASSERT(blk_nr == io->blk_nr);
}

/* ---- begin ---- */

/** The heap is much smaller than the data blob, and what compresses well must not fill it. */
static bool
is_for_blob(const struct vos_pool *pool, uint64_t bytes, const struct seal *seal)
{
	if (seal != NULL && seal_is_note(seal))
		return false;
	if (bytes >= pool->data_thresh)
		return true;
	return seal != NULL && seal->codec != 0 && seal_plain_bytes(seal) >= pool->data_thresh &&
	       bytes > MAX_OF(seal_plain_bytes(seal) / HEAP_SHARE, (uint64_t)HEAP_BYTES_RECX);
}

static int
seg_add(struct vos_io *io, unsigned iod_idx, uint64_t lo, uint64_t nr, const struct seal *seal)
{
	struct vos_pool *pool = io->cont->pool;
	uint64_t         bytes = seal != NULL ? seal->stored_bytes : nr * io->cond.iods[iod_idx].iod_size;
	struct vos_seg	*seg;
	int		 rc;

	rc = vos_io_grow((void **)&io->segs, io->seg_nr, &io->seg_cap, sizeof(*io->segs),
			 io->seg_inline);
	if (rc != 0)
		return rc;
	seg = &io->segs[io->seg_nr++];
	*seg = (struct vos_seg){.iod_idx = iod_idx, .lo = lo, .hi = lo + nr, .bytes = bytes, .seal = seal};
	if (bytes == 0) {
		seg->media = VOS_MEDIA_HOLE;
	} else if (io->codes != NULL && io->codes[io->seg_nr - 1] != 0) {
		seg->media = VOS_MEDIA_CODED;
		seg->addr = io->codes[io->seg_nr - 1];
		seg->bytes = 0;
	} else if (pool->space.vea != NULL && (is_for_blob(pool, bytes, seal) || (io->cond.flags & VOS_UPDATE_LOST))) {
		seg->media = VOS_MEDIA_DATA;
		io->blk_nr += blocks_of(bytes);
	} else {
		seg->media = VOS_MEDIA_HEAP;
		io->dram_bytes += align_up(bytes, 16);
		pool->shelf.loose_bytes += vos_move_suits(bytes) ? bytes : 0;
	}
	return 0;
}

/** One segment, or one for each parcel, whose seals are taken from @seals. */
static int
extent_plan(struct vos_io *io, unsigned iod_idx, uint64_t lo, uint64_t nr, d_iov_t *seals)
{
	const daos_iod_t *iod = &io->cond.iods[iod_idx];
	int               rc = 0;

	if (io->cond.seals == NULL || iod->iod_size == 0)
		return seg_add(io, iod_idx, lo, nr, NULL);
	for (uint64_t end = lo + nr; lo < end && rc == 0; lo += nr) {
		const struct seal *seal = seal_next(seals);

		if (seal == NULL || seal->rsize != iod->iod_size || lo < seal->lo || lo - seal->lo >= seal->rec_nr ||
		    (iod->iod_type == DAOS_IOD_SINGLE && seal->rec_nr != 1))
			return -DER_IO_INVAL;
		nr = MIN_OF(end, seal->lo + seal->rec_nr) - lo;
		rc = seg_add(io, iod_idx, lo, nr, seal);
	}
	return rc;
}

static int
segs_plan(struct vos_io *io)
{
	d_iov_t  seals = io->cond.seals != NULL ? *io->cond.seals : (d_iov_t){0};
	unsigned i;
	uint32_t j;
	int	 rc = 0;

	for (i = 0; i < io->cond.nr && rc == 0; i++) {
		const daos_iod_t *iod = &io->cond.iods[i];

		if (iod->iod_type == DAOS_IOD_SINGLE)
			rc = extent_plan(io, i, 0, 1, &seals);
		for (j = 0; iod->iod_type == DAOS_IOD_ARRAY && j < iod->iod_nr && rc == 0; j++)
			rc = extent_plan(io, i, iod->iod_recxs[j].rx_idx, iod->iod_recxs[j].rx_nr, &seals);
	}
	return rc == 0 && seals.iov_len > 0 ? -DER_IO_INVAL : rc;
}

static uint64_t
heap_estimate(const struct vos_io *io)
{
	uint64_t key_bytes = io->cond.dkey->iov_len + (io->cond.seals != NULL ? 2 * io->cond.seals->iov_len : 0);

	for (unsigned i = 0; i < io->cond.nr; i++)
		key_bytes += io->cond.iods[i].iod_name.iov_len;
	return io->dram_bytes + HEAP_BYTES_OP + io->cond.nr * (uint64_t)HEAP_BYTES_IOD +
	       io->seg_nr * (uint64_t)HEAP_BYTES_RECX + key_bytes;
}

/** A segment no free extent is long enough for becomes two, if it has more than one record. */
static int
seg_halve(struct vos_io *io, uint32_t idx)
{
	struct vos_seg *seg = &io->segs[idx];
	uint64_t	rsize = io->cond.iods[seg->iod_idx].iod_size;
	uint64_t	half;
	int		rc;

	if (io->cond.iods[seg->iod_idx].iod_type == DAOS_IOD_SINGLE || seg->hi - seg->lo < 2 || seg->seal != NULL ||
	    seg->bytes <= BIO_BLOCK_BYTES)
		return -DER_NOSPACE;
	/* Split where a block ends, so that no more blocks are needed than before. */
	half = align_up(seg->bytes / 2, BIO_BLOCK_BYTES) / rsize;
	if (half == 0 || half >= seg->hi - seg->lo)
		half = (seg->hi - seg->lo) / 2;
	rc = vos_io_grow((void **)&io->segs, io->seg_nr, &io->seg_cap, sizeof(*io->segs),
			 io->seg_inline);
	if (rc != 0)
		return rc;
	seg = &io->segs[idx];
	memmove(seg + 2, seg + 1, (io->seg_nr - idx - 1) * sizeof(*seg));
	io->seg_nr++;
	io->blk_nr -= blocks_of(seg->bytes);
	seg[1] = seg[0];
	seg[0].hi = seg[0].lo + half;
	seg[1].lo = seg[0].hi;
	seg[0].bytes = half * rsize;
	seg[1].bytes -= seg[0].bytes;
	D_ASSERT(seg[0].bytes > 0 && seg[1].bytes > 0);
	io->blk_nr += blocks_of(seg[0].bytes) + blocks_of(seg[1].bytes);
	return 0;
}

/** One extent for all, or else one for each segment, or else for parts of them. */
static int
blocks_reserve(struct vos_io *io)
{
	struct vos_pool	  *pool = io->cont->pool;
	struct vea	  *vea = pool->space.vea;
	struct vea_extent *ext;
	bool		   small = io->blk_nr <= VOS_SMALL_BLK_NR;
	uint64_t	   next;
	uint32_t	   i;
	int		   rc = -DER_NOSPACE;

	if (io->blk_nr == 0)
		return 0;
	if (io->blk_nr <= UINT32_MAX)
		rc = vea_reserve(vea, io->blk_nr, small ? &pool->prepare.hint : &pool->hint,
				 &io->reserved);
	if (rc == 0) {
		if (small && io->blk_nr * BIO_BLOCK_BYTES > UMEM_CARRY_BYTES_MAX)
			vos_prepare_kick(pool);
		next = d_list_first(&io->reserved, struct vea_extent, link)->blk_off;
		for (i = 0; i < io->seg_nr; i++) {
			if (io->segs[i].media != VOS_MEDIA_DATA)
				continue;
			io->segs[i].blk_off = next;
			next += blocks_of(io->segs[i].bytes);
		}
		return 0;
	}
	for (i = 0; i < io->seg_nr && (rc == 0 || rc == -DER_NOSPACE);) {
		if (io->segs[i].media != VOS_MEDIA_DATA) {
			i++;
			continue;
		}
		rc = vea_reserve(vea, blocks_of(io->segs[i].bytes), &pool->hint, &io->reserved);
		if (rc == 0) {
			ext = d_list_entry(io->reserved.prev, struct vea_extent, link);
			io->segs[i++].blk_off = ext->blk_off;
		} else if (rc == -DER_NOSPACE) {
			rc = seg_halve(io, i);
			if (rc != 0)
				break;
		}
	}
	if (rc != 0)
		vea_cancel(vea, &io->reserved);
	return rc;
}

static void
csums_look(void *arg)
{
	struct vos_io     *io = arg;
	struct vea_extent *ext;

	d_list_for_each(ext, &io->reserved, link)
		vos_csum_look(io->cont->pool, ext->blk_off, ext->blk_nr);
}

/** Such an update frees space, so it may use the reserve as other punches do. */
static bool
only_punches(const struct vos_io *io)
{
	for (uint32_t i = 0; i < io->seg_nr; i++)
		if (io->segs[i].media != VOS_MEDIA_HOLE)
			return false;
	return true;
}

static int
space_reserve(struct vos_io *io)
{
	int rc;

	if (only_punches(io))
		return 0;
	rc = vos_space_admit(io->cont->pool, heap_estimate(io), io->blk_nr, io->cond.flags & VOS_UPDATE_COPY);
	if (rc == 0)
		rc = blocks_reserve(io);
	if (rc == 0 && io->blk_nr > 0) /* they are read while the bytes come and are written */
		(void)umem_is_warm(io->cont->pool->umem, csums_look, io);
	return rc;
}

/** There was none. What was freed may be usable soon, and small values may make room in the heap. */
MAY_YIELD static int
space_await(struct vos_io *io)
{
	struct vos_pool *pool = io->cont->pool;
	uint64_t         until_ns = 0;
	int              rc = vos_space_drain(pool) ? space_reserve(io) : -DER_NOSPACE;

	while (rc == -DER_NOSPACE && vos_space_admit(pool, heap_estimate(io), 0, io->cond.flags & VOS_UPDATE_COPY) != 0 &&
	       vos_shelf_wait(pool, &until_ns))
		rc = space_reserve(io);
	return rc;
}

/** Small values of iod @idx, one after the other in the caller's memory. False: that has them otherwise. */
static bool
iod_take(struct vos_io *io, unsigned idx, uint32_t *seg_idx)
{
	const d_iov_t *iov = &io->src[idx].sg_iovs[0];
	uint64_t       bytes = 0;
	uint32_t       first = *seg_idx;
	uint32_t       end = first;

	for (; end < io->seg_nr && io->segs[end].iod_idx == idx; end++) {
		if (io->segs[end].media == VOS_MEDIA_DATA)
			return false;
		bytes += io->segs[end].bytes;
	}
	if (bytes > iov->iov_len)
		return false;
	bytes = 0;
	for (; first < end; first++) {
		struct vos_seg *seg = &io->segs[first];

		seg->buf = (char *)iov->iov_buf + bytes;
		seg->taken = true;
		bytes += seg->bytes;
		io->dram_bytes -= seg->media == VOS_MEDIA_HEAP ? align_up(seg->bytes, 16) : 0;
	}
	*seg_idx = end;
	return true;
}

/** What can be taken from the caller's memory needs none of ours. */
static void
src_take(struct vos_io *io)
{
	uint32_t seg_idx = 0;
	unsigned i;

	for (i = 0; io->src != NULL && i < io->cond.nr; i++) {
		if (io->src[i].sg_nr == 1 && io->src[i].sg_iovs[0].iov_buf != NULL &&
		    iod_take(io, i, &seg_idx))
			continue;
		while (seg_idx < io->seg_nr && io->segs[seg_idx].iod_idx == i)
			seg_idx++;
	}
}

/** Memory for all segments. */
MAY_YIELD static int
buffers_get(struct vos_io *io)
{
	struct vos_pool *pool = io->cont->pool;
	char		*dram;
	char		*dma;
	uint32_t	 i;
	int		 rc;

	if (io->dram_bytes > 0) {
		io->dram = malloc(io->dram_bytes);
		if (io->dram == NULL)
			return -DER_NOMEM;
	}
	if (io->blk_nr > 0) {
		uint64_t bytes = io->blk_nr * BIO_BLOCK_BYTES;

		rc = bio_buf_get(pool->store->ctx, bytes, &io->dma);
		if (rc != 0)
			return rc;
		io->dma_bytes = bytes;
	}
	dram = io->dram;
	dma = io->dma;
	for (i = 0; i < io->seg_nr; i++) {
		struct vos_seg *seg = &io->segs[i];

		if (seg->media == VOS_MEDIA_HEAP && !seg->taken) {
			seg->buf = dram;
			dram += align_up(seg->bytes, 16);
		} else if (seg->media == VOS_MEDIA_DATA) {
			seg->buf = dma;
			dma += blocks_of(seg->bytes) * BIO_BLOCK_BYTES;
		}
	}
	return 0;
}

static int
sgls_build(struct vos_io *io)
{
	uint32_t i;

	if (vos_io_iovs(io, io->seg_nr) == NULL)
		return -DER_NOMEM;
	for (i = 0; i < io->seg_nr; i++) {
		d_sg_list_t *sgl = &io->sgls[io->segs[i].iod_idx];

		/* What is taken from the caller's memory is not to be filled. */
		if (io->segs[i].bytes == 0 || io->segs[i].taken)
			continue;
		if (sgl->sg_nr == 0)
			sgl->sg_iovs = &io->iovs[i];
		d_iov_set(&sgl->sg_iovs[sgl->sg_nr], io->segs[i].buf, io->segs[i].bytes);
		sgl->sg_nr++;
		sgl->sg_nr_out++;
	}
	return 0;
}

int
vos_update_check(const struct vos_io *io)
{
	int rc;

	if (io->cond.flags & VOS_UPDATE_COPY) /* without checksums what is lost would be read as zeroes */
		return (io->cond.flags & VOS_UPDATE_LOST) && io->cont->pool->df->csums == UMEM_NULL ? -DER_CSUM : 0;
	rc = vos_epoch_admit(io->cont, io->cond.epoch);
	if (rc != 0 || (io->cond.flags & VOS_UPDATE_JUDGED))
		return rc;
	if (UNLIKELY(io->cont->dtx != NULL))
		rc = vos_dtx_update_check(io->cont, &io->cond);
	if (rc != 0)
		return rc;
	rc = vos_cond_check(io->cont, &io->cond);
	/* That a condition does not hold is something read. */
	if (rc != 0 && UNLIKELY(io->cont->pool->ts != NULL))
		vos_dtx_note_conds(io->cont, &io->cond, 0);
	return rc;
}

MAY_YIELD int
vos_update_begin(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags,
		 const daos_key_t *dkey, unsigned nr, const daos_iod_t *iods,
		 struct vos_io **ret_io)
{
	struct vos_cond cond = {oid, epoch, flags, dkey, nr, iods, 0};

	return vos_update_cond_begin(cont, &cond, &(struct vos_from){0}, ret_io);
}

MAY_YIELD int
vos_update_cond_begin(struct vos_cont *cont, const struct vos_cond *cond, const struct vos_from *from,
		      struct vos_io **ret_io)
{
	struct vos_io *io;
	int	       rc;

	vos_cont_check_dram(cont);
	rc = vos_io_new(cont, cond, &io);
	if (rc != 0)
		return rc;
	io->is_update = true;
	io->src = from->sgls;
	io->codes = from->codes;
	rc = vos_update_check(io);
	if (rc == 0)
		rc = segs_plan(io);
	if (rc == 0 && from->buf_bytes != NULL && io->blk_nr > 0)
		rc = bio_buf_count(cont->pool->store->ctx, io->blk_nr * BIO_BLOCK_BYTES, from->buf_bytes);
	src_take(io);
	if (rc == 0)
		rc = space_reserve(io);
	if (rc == -DER_NOSPACE)
		rc = space_await(io);
	if (rc == 0 && cont->pool->shelf.begin_bytes != 0 && UNLIKELY(vos_heap_room(cont->pool) < cont->pool->shelf.begin_bytes))
		vos_shelf_kick(cont->pool);
	if (rc == 0)
		rc = buffers_get(io);
	if (rc == 0)
		rc = sgls_build(io);
	if (rc != 0) {
		rc = vos_sighted(cont->pool, rc);
		vos_io_free(io);
		return rc;
	}
	io->cond.seals = NULL; /* the segments have them */
	update_check(io);
	*ret_io = io;
	return 0;
}

/* ---- end ---- */

/** Nothing old may come to the medium behind the last byte of a block. */
static void
padding_clear(struct vos_io *io)
{
	uint32_t i;

	for (i = 0; i < io->seg_nr; i++) {
		struct vos_seg *seg = &io->segs[i];

		if (seg->media == VOS_MEDIA_DATA && !io->has_padding)
			memset(seg->buf + seg->bytes, 0,
			       blocks_of(seg->bytes) * BIO_BLOCK_BYTES - seg->bytes);
	}
}

/** Segment behind @i that is contiguous with it in memory and on the medium? */
static bool
seg_adjoins(const struct vos_io *io, uint32_t i, uint64_t end_blk)
{
	return i < io->seg_nr && io->segs[i].media == VOS_MEDIA_DATA &&
	       io->segs[i].blk_off == end_blk;
}

/** Start a write for each run of adjoining segments. */
static void
writes_start(struct vos_io *io, struct bio_group *group)
{
	uint32_t i = 0;

	while (i < io->seg_nr) {
		struct vos_seg *seg = &io->segs[i++];
		struct iovec	iov = {.iov_base = seg->buf};
		uint64_t	end;

		if (seg->media != VOS_MEDIA_DATA)
			continue;
		end = seg->blk_off + blocks_of(seg->bytes);
		while (seg_adjoins(io, i, end))
			end += blocks_of(io->segs[i++].bytes);
		iov.iov_len = (end - seg->blk_off) * BIO_BLOCK_BYTES;
		bio_group_write(group, io->cont->pool->data, seg->blk_off * BIO_BLOCK_BYTES, &iov, 1);
	}
}

static_assert(BIO_BLOCK_BYTES == D_CRC32C_BLOCK_BYTES, "checksums of blocks add up");

/** Of each segment for the log, and in the same pass of each block for the heap. Without memory those are computed later. */
static int
crcs_compute(void *arg)
{
	struct vos_io *io = arg;
	uint32_t      *crcs;

	if (io->blk_crcs == NULL)
		io->blk_crcs = io->blk_nr <= VOS_IO_INLINE ? io->crc_inline : malloc(io->blk_nr * sizeof(*io->blk_crcs));
	crcs = io->blk_crcs;
	for (struct vos_seg *seg = io->segs; seg < io->segs + io->seg_nr; seg++) {
		uint64_t nr = seg->media == VOS_MEDIA_DATA ? blocks_of(seg->bytes) : 0;

		if (crcs == NULL) {
			seg->crc = d_crc32c(0, seg->buf, nr * BIO_BLOCK_BYTES);
			continue;
		}
		D_ASSERT(crcs + nr <= io->blk_crcs + io->blk_nr);
		d_crc32c_blocks(seg->buf, nr, crcs);
		for (seg->crc = 0; nr > 0; nr--)
			seg->crc = d_crc32c_add_block(seg->crc, *crcs++);
	}
	return 0;
}

/**
 * Write the blocks, and compute what the log will say of them meanwhile. No flush: the one of the
 * transaction's record covers them (umem_tx_note_data).
 */
MAY_YIELD int
vos_update_write(struct vos_io *io, bool carried)
{
	struct bio_group group = {0};

	D_ASSERT(io->is_update);
	if (io->blk_nr == 0)
		return 0;
	D_ASSERT(!d_list_empty(&io->reserved) && io->dma != NULL);
	padding_clear(io);
	io->carried = carried;
	if (carried)
		return 0;
	writes_start(io, &group);
	if (io->blk_nr >= EARLY_BLK_NR)
		bio_group_submit(io->cont->pool->data);
	(void)ult_lend(io->blk_nr * BIO_BLOCK_BYTES, crcs_compute, io);
	return bio_group_wait(&group);
}

MAY_YIELD int
vos_update_write_with_others(struct vos_io *io)
{
	int rc;

	if (io->blk_nr == 0)
		return 0;
	padding_clear(io);
	rc = vos_burst_write(io);
	if (rc != 0)
		return rc < 0 ? rc : crcs_compute(io);
	return vos_update_write(io, umem_may_carry(io->cont->pool->umem, io->blk_nr * BIO_BLOCK_BYTES));
}

/** Make reserved blocks used; inside the transaction. */
static int
blocks_publish(struct vos_io *io)
{
	struct vos_pool *pool = io->cont->pool;
	const uint32_t  *crcs = io->blk_crcs;
	uint32_t	 i;
	int		 rc = 0;

	if (d_list_empty(&io->reserved))
		return 0;
	for (i = 0; i < io->seg_nr && rc == 0; i++) {
		const struct vos_seg *seg = &io->segs[i];
		uint64_t              off = seg->blk_off * BIO_BLOCK_BYTES, bytes = align_up(seg->bytes, BIO_BLOCK_BYTES);

		if (seg->media != VOS_MEDIA_DATA)
			continue;
		if (io->carried)
			rc = umem_tx_carry_data(pool->umem, off, bytes, seg->buf);
		else
			rc = umem_tx_note_data(pool->umem, off, bytes, seg->crc);
		if (rc == 0)
			rc = vos_csum_put(pool, seg->blk_off, seg->buf, crcs, blocks_of(seg->bytes),
					  io->cond.flags & VOS_UPDATE_LOST);
		crcs = crcs == NULL ? NULL : crcs + blocks_of(seg->bytes);
	}
	return rc != 0 ? rc : vea_publish(pool->space.vea, &io->reserved);
}

static int
parcel_place(struct vos_pool *pool, const struct vos_seg *seg, uint64_t *ret_addr)
{
	int rc = vos_tx_format(pool, VOS_POOL_VERSION_SEALED);

	if (rc != 0)
		return rc;
	return vos_parcel_put(&pool->space, seg->seal, seg->media == VOS_MEDIA_HEAP ? seg->buf : NULL, seg->blk_off, ret_addr);
}

/** Address of the bytes of @seg, in the heap from now on or where they were written. */
static int
seg_place(struct vos_io *io, const struct vos_seg *seg, uint64_t *ret_addr)
{
	if (vos_seg_tree_media(seg) == VOS_MEDIA_PARCEL) {
		*ret_addr = seg->addr;
		return seg->addr != 0 ? 0 : parcel_place(io->cont->pool, seg, ret_addr);
	}
	*ret_addr = seg->media == VOS_MEDIA_CODED ? seg->addr : seg->blk_off * BIO_BLOCK_BYTES;
	if (seg->media == VOS_MEDIA_CODED)
		return vos_tx_format(io->cont->pool, VOS_POOL_VERSION_SEALED);
	if (seg->media != VOS_MEDIA_HEAP)
		return 0;
	if (seg->addr != 0) {
		*ret_addr = seg->addr;
		return 0;
	}
	if (io->cond.iods[seg->iod_idx].iod_type == DAOS_IOD_SINGLE)
		return vos_heap_put_alone(&io->cont->pool->space, seg->buf, seg->bytes, ret_addr);
	return vos_heap_put(&io->cont->pool->space, seg->buf, seg->bytes, ret_addr);
}

/** A key keeps the checksum that its first parcel came with. */
static int
key_sum_note(struct vos_pool *pool, struct vos_key_df *key, uint32_t sum)
{
	int rc = key->summed ? 0 : umem_tx_add(pool->umem, &key->summed, sizeof(key->summed) + sizeof(key->sum));

	if (rc == 0 && !key->summed) {
		key->summed = 1;
		key->sum = sum;
	}
	return rc;
}

static int
key_sums_note(struct vos_pool *pool, uint64_t addr, struct vos_key_df *dkey, struct vos_key_df *akey)
{
	const struct seal *seal = vos_parcel_at(pool->umem, addr).seal;
	int                rc = key_sum_note(pool, dkey, seal->dkey_sum);

	return rc != 0 ? rc : key_sum_note(pool, akey, seal->akey_sum);
}

static int
seg_insert(struct vos_io *io, const struct vos_seg *seg, struct vos_key_df *dkey, struct vos_key_df *akey,
	   struct vos_ver ver)
{
	struct vos_pool *pool = io->cont->pool;
	struct vos_evt	 evt = vos_akey_evt(pool, akey);
	uint64_t	 addr;
	int		 rc;

	io->untidy |= seg->media == VOS_MEDIA_HOLE || !vos_akey_is_empty(akey);
	rc = seg_place(io, seg, &addr);
	if (rc == 0 && vos_seg_tree_media(seg) == VOS_MEDIA_PARCEL)
		rc = key_sums_note(pool, addr, dkey, akey);
	if (rc != 0)
		return rc;
	if (akey->type == VOS_AKEY_SINGLE) {
		struct vos_sv_df sv = {.epoch = ver.epoch,
				       .seq = ver.seq,
				       .addr = addr,
				       .bytes = io->cond.iods[seg->iod_idx].iod_size,
				       .flags = vos_seg_tree_media(seg)};

		return vos_sv_insert(pool, akey, &sv);
	}
	return vos_evt_insert(&evt, &(struct vos_ext){.lo = seg->lo,
						      .hi = seg->hi,
						      .epoch = ver.epoch,
						      .seq = ver.seq,
						      .addr = addr,
						      .rsize = io->cond.iods[seg->iod_idx].iod_size,
						      .flags = vos_seg_tree_media(seg)});
}

static int
akey_update(struct vos_io *io, struct vos_key_df *dkey, unsigned idx, struct vos_ver ver,
	    struct vos_ver punch, uint32_t *seg_idx)
{
	struct vos_pool	    *pool = io->cont->pool;
	const daos_iod_t    *iod = &io->cond.iods[idx];
	struct vos_key_probe probe;
	struct vos_key_df   *akey;
	int		     rc;

	rc = vos_key_probe_init(&probe, vos_akey_kind(io->cond.oid), &iod->iod_name);
	if (rc == 0)
		rc = vos_key_make(pool, &dkey->akeys, VOS_AKEY, &probe, &akey);
	if (rc == 0)
		rc = vos_inc_touch(pool->umem, &akey->inc, ver);
	if (rc != 0)
		return rc;
	/* A commit or a copy was checked before, and may run while the container's rollbacks are not known. */
	if ((io->cond.flags & (VOS_UPDATE_JUDGED | VOS_UPDATE_COPY)) == 0)
		rc = vos_akey_check(io->cont, akey, iod, vos_punch_seen(io->cont, &akey->inc, DAOS_EPOCH_MAX, punch));
	if (rc == 0)
		rc = vos_akey_admit(pool, akey, iod);
	while (rc == 0 && *seg_idx < io->seg_nr && io->segs[*seg_idx].iod_idx == idx)
		rc = seg_insert(io, &io->segs[(*seg_idx)++], dkey, akey, ver);
	return rc;
}

int
vos_update_place(struct vos_io *io)
{
	uint32_t i;
	int	 rc = 0;

	for (i = 0; i < io->seg_nr && rc == 0; i++)
		rc = seg_place(io, &io->segs[i], &io->segs[i].addr);
	return rc != 0 ? rc : blocks_publish(io);
}

int
vos_update_apply(struct vos_io *io)
{
	struct vos_pool	    *pool = io->cont->pool;
	struct vos_key_probe probe;
	struct vos_obj_df   *obj;
	struct vos_key_df   *dkey;
	struct vos_ver	     punch;
	struct vos_ver	     ver;
	uint32_t	     seg_idx = 0;
	unsigned	     i;
	int		     rc;

	rc = vos_tx_ver(io->cont, io->cond.epoch, &ver);
	if (rc == 0)
		rc = vos_obj_make(pool, io->cont->df, &io->cond.oid, &obj);
	if (rc == 0)
		rc = io->cond.flags & VOS_UPDATE_QUIET ? vos_inc_touch_quiet(pool->umem, &obj->inc, ver)
						       : vos_inc_touch(pool->umem, &obj->inc, ver);
	if (rc == 0)
		rc = vos_key_probe_init(&probe, vos_dkey_kind(io->cond.oid), io->cond.dkey);
	if (rc == 0)
		rc = vos_key_make(pool, &obj->dkeys, VOS_DKEY, &probe, &dkey);
	if (rc == 0)
		rc = vos_change_note(io->cont, &io->cond.oid, dkey, ver);
	if (rc == 0)
		rc = vos_inc_touch(pool->umem, &dkey->inc, ver);
	if (rc != 0)
		return rc;
	punch = vos_punch_seen(io->cont, &obj->inc, DAOS_EPOCH_MAX, VOS_VER_NONE);
	punch = vos_punch_seen(io->cont, &dkey->inc, DAOS_EPOCH_MAX, punch);
	for (i = 0; i < io->cond.nr && rc == 0; i++)
		rc = akey_update(io, dkey, i, ver, punch, &seg_idx);
	D_ASSERT(rc != 0 || seg_idx == io->seg_nr); /* all is in the trees */
	if (rc == 0 && (io->untidy || !vos_ver_after(ver, punch)))
		rc = vos_tx_untidy(io->cont, &io->cond.oid, probe.ord, ver.epoch);
	return rc != 0 ? rc : blocks_publish(io);
}

static int
change_note(struct vos_cont *cont, const daos_unit_oid_t *oid, daos_epoch_t epoch)
{
	struct vos_obj_df *obj;
	struct vos_ver     ver;
	int                rc = vos_tx_ver(cont, epoch, &ver);

	if (rc == 0)
		rc = vos_obj_make(cont->pool, cont->df, oid, &obj);
	if (rc == 0 && obj->dkeys.nr == 0)
		rc = vos_tx_untidy(cont, oid, VOS_UNTIDY_WHOLE, epoch);
	return rc != 0 ? rc : vos_inc_touch(cont->pool->umem, &obj->inc, ver);
}

MAY_YIELD int
vos_obj_note_change(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch)
{
	vos_change_begin(cont->pool);
	return vos_tx_end_if(cont->pool, cont->df, vos_change_check(cont->pool, change_note(cont, &oid, epoch)), false);
}

MAY_YIELD int
vos_update_end(struct vos_io *io, int rc)
{
	update_check(io);
	if (rc == 0)
		rc = vos_update_write(io, umem_may_carry(io->cont->pool->umem, io->blk_nr * BIO_BLOCK_BYTES));
	if (rc == 0)
		rc = vos_update_check(io);
	if (rc == 0 && UNLIKELY(io->cont->pool->ts != NULL))
		rc = vos_dtx_update_is_new(io->cont, &io->cond, 0);
	if (rc == 0) {
		bool waits = io->blk_nr > 0 || (io->cond.flags & VOS_UPDATE_COPY) == 0;

		vos_change_begin(io->cont->pool);
		rc = vos_tx_end_if(io->cont->pool, io->cont->df, vos_change_check(io->cont->pool, vos_update_apply(io)), waits);
	} else {
		rc = vos_sighted(io->cont->pool, rc);
	}
	vos_io_free(io);
	return rc;
}
