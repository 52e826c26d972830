/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Fetches. First the plan: which pieces, where. Then memory for them, which may have to be waited
 * for; if anything was committed meanwhile, the plan is made again. From the plan on nothing yields
 * until values in the heap are copied and the reader is registered, which keeps the blocks of the
 * plan from being written again while they are read.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include <string.h>
#include "base/copy.h"
#include "base/log.h"
#include "bio/bio_cache.h"
#include "bio/bio_group.h"
#include "vos/vos_dtx_depend.h"
#include "vos/vos_dtx_ts.h"
#include "vos/vos_io.h"
#include "vos/vos_lost_int.h"
#include "vos/vos_parcel.h"
#include "vos/vos_sealed.h"
#include "vos/vos_shelf.h"

#define CACHED_BLK_MAX 5u /**< a read of 16 KiB, wherever it begins */

/* ---- the plan ---- */

static int
piece_add(struct vos_io *io, enum vos_media media, uint64_t rec_nr, uint64_t addr, daos_epoch_t epoch)
{
	int rc;

	if (rec_nr == 0 || (media == VOS_MEDIA_HOLE && (io->cond.flags & VOS_FETCH_SEALED)))
		return 0;
	if (media == VOS_MEDIA_CODED)
		io->coded = true;
	else if (io->cond.flags & VOS_FETCH_DRY)
		media = VOS_MEDIA_HOLE;
	rc = vos_io_grow((void **)&io->pieces, io->piece_nr, &io->piece_cap, sizeof(*io->pieces),
			 io->piece_inline);
	if (rc == 0)
		io->pieces[io->piece_nr++] =
			(struct vos_piece){.media = media, .rec_nr = rec_nr, .addr = addr, .epoch = epoch};
	return rc;
}

/** What a reader sees of @x, which is in extent @recx_idx of descriptor @iod_idx. A parcel is read once for an extent. */
static int
found_add(struct vos_io *io, unsigned iod_idx, uint32_t recx_idx, const struct vos_ext *x)
{
	struct vos_piece *piece;
	uint64_t          parcel_lo;
	int               rc = piece_add(io, x->flags & VOS_MEDIA_MASK, x->hi - x->lo, x->addr, x->epoch);

	io->has_packed |= (x->flags & VOS_EXT_PACKED) != 0;
	if (rc != 0 || !vos_media_is(x->flags, VOS_MEDIA_PARCEL) || (io->cond.flags & VOS_FETCH_DRY))
		return rc;
	io->has_parcels = true;
	piece = &io->pieces[io->piece_nr - 1];
	piece->lo = x->lo;
	piece->iod_idx = iod_idx;
	piece->recx_idx = recx_idx;
	piece->first = io->piece_nr - 1;
	parcel_lo = vos_parcel_at(io->cont->pool->umem, x->addr).seal->lo;
	for (uint32_t p = piece->first; x->lo > parcel_lo && p > io->piece_first[iod_idx]; p--) {
		const struct vos_piece *before = &io->pieces[p - 1];

		if (before->media != VOS_MEDIA_PARCEL)
			continue;
		if (before->recx_idx == recx_idx && before->addr == x->addr)
			piece->first = before->first;
		if (before->recx_idx != recx_idx || before->addr == x->addr || before->lo <= parcel_lo)
			break;
	}
	return 0;
}

static int
plan_single(struct vos_io *io, unsigned idx, struct vos_key_df *akey, const struct vos_view *view)
{
	const struct vos_sv_df *sv = vos_sv_find(io->cont->pool, akey, view);

	if (sv == NULL)
		return 0;
	io->rsizes[idx] = sv->bytes;
	return found_add(io, idx, 0, &(struct vos_ext){.hi = 1, .epoch = sv->epoch, .addr = sv->addr, .flags = sv->flags});
}

static int
plan_recx(struct vos_io *io, unsigned idx, struct vos_key_df *akey, const struct vos_view *view,
	  const daos_recx_t *recx)
{
	struct vos_evt	    evt = vos_akey_evt(io->cont->pool, akey);
	struct vos_ext      few[VOS_IO_INLINE];
	struct vos_ext_list list = {.exts = few, .cap = ARRAY_NR(few), .borrowed = true};
	uint64_t	    at = recx->rx_idx;
	uint64_t	    end = recx->rx_idx + recx->rx_nr;
	uint32_t	    i;
	int		    rc;

	rc = vos_evt_fetch(&evt, view, at, end, UINT32_MAX, &list, NULL);
	for (i = 0; i < list.nr && rc == 0; i++) {
		struct vos_ext *e = &list.exts[i];

		if (io->rsizes[idx] != 0 && io->rsizes[idx] != e->rsize) {
			rc = -DER_REC_SIZE; /* written in different orders at different sizes */
			break;
		}
		io->rsizes[idx] = e->rsize;
		rc = piece_add(io, VOS_MEDIA_HOLE, e->lo - at, 0, 0);
		if (rc == 0)
			rc = found_add(io, idx, recx - io->cond.iods[idx].iod_recxs, e);
		at = e->hi;
	}
	if (rc == 0)
		rc = piece_add(io, VOS_MEDIA_HOLE, end - at, 0, 0);
	vos_ext_list_fini(&list);
	return rc;
}

static int
plan_iod(struct vos_io *io, unsigned idx, struct vos_key_df *dkey, struct vos_ver punch)
{
	const daos_iod_t    *iod = &io->cond.iods[idx];
	struct vos_view      view = vos_view_of(io->cont, io->cond.epoch, punch);
	struct vos_key_probe probe;
	struct vos_key_df   *akey;
	uint32_t	     i;
	int		     rc;

	rc = vos_key_probe_init(&probe, vos_akey_kind(io->cond.oid), &iod->iod_name);
	if (rc != 0)
		return rc;
	akey = vos_key_find(io->cont->pool, &dkey->akeys, &probe);
	if (akey == NULL || !vos_inc_enter(io->cont, &akey->inc, view.epoch, &view.punch))
		return 0;
	if (!vos_akey_suits(akey, iod))
		return 0; /* there is no value of this kind, which is how programs find out the kind */
	if (iod->iod_type == DAOS_IOD_SINGLE)
		return plan_single(io, idx, akey, &view);
	for (i = 0; i < iod->iod_nr && rc == 0; i++)
		rc = plan_recx(io, idx, akey, &view, &iod->iod_recxs[i]);
	return rc;
}

/** The dkey, if anything in it may be visible, and the newest punch above its akeys. */
static int
plan_dkey(struct vos_io *io, struct vos_key_df **ret_dkey, struct vos_ver *ret_punch)
{
	struct vos_pool	    *pool = io->cont->pool;
	struct vos_obj_df   *obj = vos_obj_find(pool, io->cont->df, &io->cond.oid);
	struct vos_key_probe probe;
	struct vos_key_df   *dkey;
	int		     rc;

	*ret_dkey = NULL;
	*ret_punch = VOS_VER_NONE;
	if (obj == NULL || !vos_inc_enter(io->cont, &obj->inc, io->cond.epoch, ret_punch))
		return 0;
	rc = vos_key_probe_init(&probe, vos_dkey_kind(io->cond.oid), io->cond.dkey);
	if (rc != 0)
		return rc;
	dkey = vos_key_find(pool, &obj->dkeys, &probe);
	if (dkey != NULL && vos_inc_enter(io->cont, &dkey->inc, io->cond.epoch, ret_punch))
		*ret_dkey = dkey;
	return 0;
}

/** Blocks of a piece: behind those of the one before where they adjoin. */
static int
run_add(struct vos_io *io, uint64_t addr, uint64_t bytes, uint64_t *ret_buf_off)
{
	uint64_t	first = addr / BIO_BLOCK_BYTES;
	uint64_t	end = (addr + bytes + BIO_BLOCK_BYTES - 1) / BIO_BLOCK_BYTES;
	struct vos_run *run = io->run_nr == 0 ? NULL : &io->runs[io->run_nr - 1];
	int		rc;

	if (run == NULL || first < run->blk_off || first > run->blk_off + run->blk_nr) {
		uint64_t off = run == NULL ? 0 : run->buf_off + run->blk_nr * BIO_BLOCK_BYTES;

		rc = vos_io_grow((void **)&io->runs, io->run_nr, &io->run_cap, sizeof(*io->runs), NULL);
		if (rc != 0)
			return rc;
		run = &io->runs[io->run_nr++];
		*run = (struct vos_run){.blk_off = first, .buf_off = off};
	}
	run->blk_nr = MAX_OF(run->blk_nr, end - run->blk_off);
	*ret_buf_off = run->buf_off + addr - run->blk_off * BIO_BLOCK_BYTES;
	return 0;
}

/** The seal is copied as what is in the heap is. */
static int
parcel_memory(struct vos_io *io, struct vos_piece *piece, uint64_t *dram, uint64_t *ret_off)
{
	struct vos_parcel parcel = vos_parcel_at(io->cont->pool->umem, piece->addr);

	piece->seal = (struct seal *)(uintptr_t)*dram;
	*dram += align_up((uint64_t)parcel.seal->bytes + (parcel.payload != NULL ? parcel.seal->stored_bytes : 0), 16);
	io->has_packed |= parcel.packed;
	return parcel.payload != NULL ? 0 : run_add(io, parcel.addr, parcel.seal->stored_bytes, ret_off);
}

/** Where in the two buffers each piece goes; buf holds the offset until they exist. */
static int
plan_memory(struct vos_io *io, uint64_t *ret_dram, uint64_t *ret_dma)
{
	uint64_t dram = 0;
	uint64_t off = 0;
	unsigned i;
	uint32_t p;
	int	 rc;

	io->run_nr = 0;
	for (i = 0; i < io->cond.nr; i++) {
		for (p = io->piece_first[i]; p < io->piece_first[i + 1]; p++) {
			struct vos_piece *piece = &io->pieces[p];
			uint64_t	  bytes = piece->rec_nr * io->rsizes[i];

			if (piece->media == VOS_MEDIA_HEAP) {
				off = dram;
				dram += align_up(bytes, 16);
			} else if (piece->media == VOS_MEDIA_DATA) {
				rc = run_add(io, piece->addr, bytes, &off);
				if (rc != 0)
					return rc;
			} else if (piece->media == VOS_MEDIA_PARCEL && piece->first == p) {
				rc = parcel_memory(io, piece, &dram, &off);
				if (rc != 0)
					return rc;
			}
			piece->buf = (char *)(uintptr_t)off;
		}
	}
	*ret_dram = dram;
	*ret_dma = io->run_nr == 0 ? 0
				   : io->runs[io->run_nr - 1].buf_off +
					 io->runs[io->run_nr - 1].blk_nr * BIO_BLOCK_BYTES;
	return 0;
}

static int
plan_make(struct vos_io *io, uint64_t *ret_dram, uint64_t *ret_dma)
{
	struct vos_key_df *dkey;
	struct vos_ver	   punch;
	unsigned	   i;
	int		   rc;

	rc = UNLIKELY(io->cont->dtx != NULL) ? vos_dtx_read_check(io->cont, &io->cond) : 0;
	if (rc == 0)
		rc = vos_cond_check(io->cont, &io->cond);
	if (rc == 0 && vos_has_lost(io->cont->pool))
		rc = vos_lost_check_fetch(io->cont, &io->cond);
	if (rc == 0)
		rc = plan_dkey(io, &dkey, &punch);
	if (rc != 0)
		return rc;
	io->piece_nr = 0;
	io->has_parcels = false;
	io->has_packed = false;
	io->coded = false;
	memset(io->rsizes, 0, io->cond.nr * sizeof(*io->rsizes));
	for (i = 0; i < io->cond.nr; i++) {
		io->piece_first[i] = io->piece_nr;
		rc = dkey == NULL ? 0 : plan_iod(io, i, dkey, punch);
		if (rc != 0)
			return rc;
	}
	io->piece_first[i] = io->piece_nr;
	return plan_memory(io, ret_dram, ret_dma);
}

struct plan {
	struct vos_io   *io;
	uint64_t         dram, dma; /**< bytes that it needs */
	int              rc;
	bool             peeks;
	struct umem_peek peek;
};

static void
plan_look(void *arg)
{
	struct plan   *plan = arg;
	struct vos_io *io = plan->io;

	plan->rc = plan_make(io, &plan->dram, &plan->dma);
	if (plan->rc != 0)
		return;
	for (uint32_t p = 0; p < io->piece_nr; p++)
		if (io->pieces[p].media == VOS_MEDIA_HEAP)
			(void)umem_ptr(io->cont->pool->umem, io->pieces[p].addr);
	for (uint32_t i = 0; i < io->run_nr; i++)
		vos_csum_look(io->cont->pool, io->runs[i].blk_off, io->runs[i].blk_nr);
}

/** The heap may be read as far as the plan needs, until plan_end(). */
MAY_YIELD static int
plan_begin(struct plan *plan)
{
	struct umem *umem = plan->io->cont->pool->umem;

	if (UNLIKELY(umem_is_paged(umem))) {
		int rc = umem_peek(umem, &plan->peek, plan_look, plan);

		plan->peeks = true;
		if (rc != 0)
			return rc == -DER_CSUM ? -DER_IO : rc; /* as vos_warm() */
		if (plan->peek.saw_all)
			return plan->rc;
	}
	return plan_make(plan->io, &plan->dram, &plan->dma);
}

static void
plan_end(struct plan *plan)
{
	if (UNLIKELY(plan->peeks))
		umem_peek_end(plan->io->cont->pool->umem, &plan->peek);
	plan->peeks = false;
}

/* ---- memory and reading ---- */

/** Plan until the plan fits the memory that was got for it. */
MAY_YIELD static int
plan_settle(struct plan *plan)
{
	struct vos_io   *io = plan->io;
	struct vos_pool *pool = io->cont->pool;
	int              rc;

	while ((rc = plan_begin(plan)) == 0 && plan->dma > io->dma_bytes) {
		uint64_t seq = umem_last_seq(pool->umem);
		bool     needs_copies = plan->peek.nr > 0 && plan->dram > 0;

		plan_end(plan);
		if (io->dma != NULL)
			bio_buf_put(pool->store->ctx, io->dma, io->dma_bytes);
		io->dma = NULL;
		io->dma_bytes = 0;
		rc = bio_buf_get(pool->store->ctx, plan->dma, &io->dma);
		if (rc != 0)
			return rc;
		io->dma_bytes = plan->dma;
		if (seq == umem_last_seq(pool->umem) && !needs_copies)
			break;
	}
	D_ASSERT(rc != 0 || plan->dma <= io->dma_bytes);
	/* Reading blocks yields, and copies of pages go at the end of the plan. */
	io->direct = io->direct && io->run_nr == 0 && !io->has_parcels && plan->peek.nr == 0;
	if (rc == 0 && plan->dram > 0 && !io->direct) {
		io->dram = malloc(plan->dram);
		rc = io->dram == NULL ? -DER_NOMEM : 0;
	}
	return rc;
}

/** Returns where its records are if they are in clear, and wanted so; else NULL. */
static char *
parcel_build(struct vos_io *io, struct vos_piece *piece)
{
	const struct vos_piece *first = &io->pieces[piece->first];

	D_ASSERT(first <= piece && first->addr == piece->addr);
	if (first == piece) {
		struct vos_parcel parcel = vos_parcel_at(io->cont->pool->umem, piece->addr);
		char             *copy = io->dram + (uintptr_t)piece->seal;

		piece->seal =
			memcpy(copy, parcel.seal, parcel.seal->bytes + (parcel.payload != NULL ? parcel.seal->stored_bytes : 0));
		piece->buf = parcel.payload != NULL ? copy + parcel.seal->bytes : (char *)io->dma + (uintptr_t)piece->buf;
	}
	piece->seal = first->seal;
	piece->buf = first->buf;
	if (!(io->cond.flags & VOS_FETCH_OPENED) || piece->seal->stored_bytes != seal_plain_bytes(piece->seal))
		return NULL;
	return piece->buf + (piece->lo - piece->seal->lo) * piece->seal->rsize;
}

static uint32_t
iod_iovs_build(struct vos_io *io, unsigned idx, d_iov_t *iov)
{
	uint64_t rsize = io->rsizes[idx];
	uint32_t p;

	if (rsize == 0)
		return 0;
	io->sgls[idx].sg_iovs = iov;
	for (p = io->piece_first[idx]; p < io->piece_first[idx + 1]; p++, iov++) {
		struct vos_piece *piece = &io->pieces[p];
		uintptr_t	  off = (uintptr_t)piece->buf;
		uint64_t	  bytes = piece->rec_nr * rsize;

		if (piece->media == VOS_MEDIA_PARCEL) {
			d_iov_set(iov, parcel_build(io, piece), bytes);
			continue;
		}
		if (piece->media == VOS_MEDIA_HEAP && io->direct) {
			piece->buf = umem_ptr(io->cont->pool->umem, piece->addr);
		} else if (piece->media == VOS_MEDIA_HEAP) {
			piece->buf = io->dram + off;
			d_copy(piece->buf, umem_ptr(io->cont->pool->umem, piece->addr), bytes);
		} else {
			piece->buf = piece->media == VOS_MEDIA_DATA ? (char *)io->dma + off : NULL;
		}
		d_iov_set(iov, piece->buf, bytes);
	}
	p -= io->piece_first[idx];
	io->sgls[idx].sg_nr = io->sgls[idx].sg_nr_out = p;
	return p;
}

/** Copies what is in the heap, too. */
static int
sgls_build(struct vos_io *io)
{
	uint32_t iov_nr = 0;
	unsigned i;

	if (io->piece_nr == 0)
		return 0;
	if (vos_io_iovs(io, io->piece_nr) == NULL)
		return -DER_NOMEM;
	for (i = 0; i < io->cond.nr; i++)
		iov_nr += iod_iovs_build(io, i, io->iovs + iov_nr);
	return 0;
}

MAY_YIELD static int
runs_read(struct vos_io *io)
{
	struct vos_pool *pool = io->cont->pool;
	struct bio_group group = {0};

	D_ASSERT(io->run_nr > 0 && !io->direct);
	for (const struct vos_run *run = io->runs; run < io->runs + io->run_nr; run++) {
		uint64_t     off = run->blk_off * BIO_BLOCK_BYTES, bytes = run->blk_nr * BIO_BLOCK_BYTES;
		struct iovec iov;
		bool         filled;

		D_ASSERT(run->buf_off + bytes <= io->dma_bytes);
		for (uint64_t at = 0; at < bytes; at += iov.iov_len) {
			iov.iov_base = (char *)io->dma + run->buf_off + at;
			iov.iov_len = umem_data_recall(pool->umem, off + at, iov.iov_base, bytes - at, &filled);
			if (filled)
				continue;
			if (io->run_nr == 1 && iov.iov_len == bytes)
				return bio_readv(pool->data, off, &iov, 1);
			bio_group_read(&group, pool->data, off + at, &iov, 1);
		}
	}
	return bio_group_wait(&group);
}

/** Before the reader ends: then the blocks may be another's. */
MAY_YIELD static int
runs_verify(struct vos_io *io)
{
	uint32_t i;
	int	 rc = 0;

	/* It goes on after a bad block, so that one repair covers them all. */
	for (i = 0; i < io->run_nr && (rc == 0 || rc == -DER_CSUM); i++) {
		const struct vos_run *run = &io->runs[i];

		rc = vos_csum_verify(io->cont->pool, run->blk_off, (char *)io->dma + run->buf_off, run->blk_nr) ?: rc;
	}
	return rc;
}

/** Notes the first block that the device cannot read. Each further failure would count towards the limit of the device. */
MAY_YIELD static void
runs_blame(struct vos_io *io)
{
	struct vos_pool *pool = io->cont->pool;

	for (const struct vos_run *run = io->runs; run < io->runs + io->run_nr; run++)
		for (uint64_t blk = run->blk_off; blk < run->blk_off + run->blk_nr; blk++)
			if (vos_damage_has(pool, blk) || vos_block_read(pool, blk, io->dma) != 0)
				return;
}

/** Are the values of the kind that the reader can take? */
static int
kinds_check(const struct vos_io *io)
{
	if (!(io->cond.flags & VOS_FETCH_SEALED))
		return !io->has_parcels || (io->cond.flags & VOS_FETCH_OPENED) ? 0 : -DER_MISMATCH;
	for (uint32_t p = 0; p < io->piece_nr; p++)
		if (io->pieces[p].media != VOS_MEDIA_PARCEL)
			return -DER_MISMATCH;
	return 0;
}

static int
parcels_open(const struct vos_io *io)
{
	uint32_t dkey_sum = seal_key_sum(io->cond.dkey);
	int      rc = 0;

	for (uint32_t p = 0; p < io->piece_nr && rc == 0; p++) {
		const struct vos_piece *piece = &io->pieces[p];

		if (piece->media != VOS_MEDIA_PARCEL || piece->first != p)
			continue;
		if (!seal_is_clear(piece->seal))
			return -DER_NOTSUPPORTED;
		rc = seal_verify(piece->seal, piece->buf, dkey_sum, seal_key_sum(&io->cond.iods[piece->iod_idx].iod_name));
	}
	return rc;
}

/** From the cache, if they are few and it has all; else from the device. */
MAY_YIELD static int
runs_get(struct vos_io *io)
{
	struct vos_pool      *pool = io->cont->pool;
	const struct vos_run *run, *end = io->runs + io->run_nr;
	bool                  few = end[-1].buf_off / BIO_BLOCK_BYTES + end[-1].blk_nr <= CACHED_BLK_MAX;
	int                   rc;

	for (run = io->runs; few && run < end; run++)
		if (!bio_cache_read(pool->data, run->blk_off, run->blk_nr, (char *)io->dma + run->buf_off))
			break;
	if (run == end) {
		if (UNLIKELY(io->has_packed))
			vos_return_values(io);
		return 0;
	}
	vos_read_get(pool, &io->reader);
	rc = runs_read(io);
	if (UNLIKELY(rc == -DER_IO) && pool->df->csums != UMEM_NULL)
		runs_blame(io);
	if (rc == 0 && (few || io->has_packed || !(io->cond.flags & VOS_FETCH_UNCHECKED))) /* only what is checked is kept */
		rc = runs_verify(io);
	for (run = io->runs; rc == 0 && few && run < end; run++)
		bio_cache_offer(pool->data, run->blk_off, run->blk_nr, (char *)io->dma + run->buf_off);
	if (rc == 0 && UNLIKELY(io->has_packed))
		vos_return_values(io);
	vos_read_put(pool, &io->reader);
	return rc;
}

static int
fetch_new(struct vos_cont *cont, const struct vos_cond *cond, struct vos_io **ret_io)
{
	struct vos_io *io;
	int	       rc;

	rc = vos_io_new(cont, cond, &io);
	if (rc != 0)
		return rc;
	io->rsizes = io->rsize_inline;
	io->piece_first = io->first_inline;
	if (cond->nr > VOS_IO_INLINE) {
		io->rsizes = malloc(cond->nr * sizeof(*io->rsizes) + (cond->nr + 1) * sizeof(*io->piece_first));
		io->piece_first = (uint32_t *)(io->rsizes + cond->nr);
	}
	if (io->rsizes == NULL) {
		vos_io_free(io);
		return -DER_NOMEM;
	}
	*ret_io = io;
	return 0;
}

MAY_YIELD int
vos_fetch_sizes(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags,
		const daos_key_t *dkey, unsigned nr, const daos_iod_t *iods, uint64_t *sizes)
{
	struct vos_cond cond = {oid, epoch, flags, dkey, nr, iods, 0};
	struct plan     plan = {0};
	int		rc;

	rc = fetch_new(cont, &cond, &plan.io);
	if (rc != 0)
		return rc;
	rc = vos_sighted(cont->pool, plan_begin(&plan));
	plan_end(&plan);
	if (rc == 0)
		memcpy(sizes, plan.io->rsizes, nr * sizeof(*sizes));
	vos_io_free(plan.io);
	return rc;
}

bool
vos_fetch_is_from(struct vos_cont *cont, const struct vos_cond *cond, uint64_t addr)
{
	struct vos_io *io;
	uint64_t       dram, dma;
	bool           is;

	if (fetch_new(cont, cond, &io) != 0)
		return false;
	is = plan_make(io, &dram, &dma) == 0 && io->piece_nr > 0;
	for (uint32_t i = 0; is && i < io->piece_nr; i++) {
		is = io->pieces[i].media == VOS_MEDIA_DATA && io->pieces[i].addr == addr;
		addr += io->pieces[i].rec_nr * io->rsizes[0];
	}
	vos_io_free(io);
	return is;
}

bool
vos_fetch_avoids(struct vos_cont *cont, const struct vos_cond *cond, daos_epoch_t written)
{
	struct vos_io *io;
	uint64_t       dram, dma;
	bool           avoids;

	if (fetch_new(cont, cond, &io) != 0)
		return false;
	avoids = vos_sighted(cont->pool, plan_make(io, &dram, &dma)) == 0;
	for (uint32_t i = 0; avoids && i < io->piece_nr; i++)
		avoids = io->pieces[i].epoch != written;
	vos_io_free(io);
	return avoids;
}

int
vos_fetch_locate(struct vos_cont *cont, const struct vos_cond *cond, uint64_t off, struct vos_piece *ret_piece)
{
	struct vos_io *io;
	uint64_t       dram, dma;
	int            rc = fetch_new(cont, cond, &io);

	if (rc != 0)
		return rc;
	*ret_piece = (struct vos_piece){.media = VOS_MEDIA_HOLE};
	rc = vos_sighted(cont->pool, plan_make(io, &dram, &dma));
	for (uint32_t i = 0; rc == 0 && i < io->piece_nr && io->rsizes[0] == cond->iods->iod_size; i++) {
		const struct vos_piece *piece = &io->pieces[i];
		uint64_t                bytes = piece->rec_nr * io->rsizes[0];

		if (off < bytes) {
			*ret_piece = (struct vos_piece){.media = piece->media, .addr = piece->addr + off, .rec_nr = bytes - off};
			break;
		}
		off -= bytes;
	}
	vos_io_free(io);
	return rc;
}

MAY_YIELD int
vos_fetch_begin(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags,
		const daos_key_t *dkey, unsigned nr, const daos_iod_t *iods, struct vos_io **ret_io)
{
	struct vos_cond cond = {oid, epoch, flags, dkey, nr, iods, 0};

	return vos_fetch_cond_begin(cont, &cond, false, ret_io);
}

MAY_YIELD int
vos_fetch_cond_begin(struct vos_cont *cont, const struct vos_cond *cond, bool direct,
		     struct vos_io **ret_io)
{
	struct plan    plan;
	struct vos_io *io;
	int	       rc;

	d_zero(&plan, sizeof(plan));
	vos_cont_check_dram(cont);
	rc = fetch_new(cont, cond, &io);
	if (rc != 0)
		return rc;
	io->direct = direct;
	plan.io = io;
	rc = vos_sighted(cont->pool, plan_settle(&plan));
	if (cond->reader != 0 && (rc == 0 || rc == -DER_NONEXIST || rc == -DER_EXIST))
		vos_dtx_note_read(cont, cond);
	if (rc == 0 && io->coded && !(cond->flags & (VOS_FETCH_CODED | VOS_FETCH_DRY)))
		rc = -DER_NOTAPPLICABLE;
	if (rc == 0)
		rc = kinds_check(io);
	if (rc == 0)
		rc = vos_sighted(cont->pool, sgls_build(io));
	plan_end(&plan);
	if (rc == 0 && io->run_nr > 0)
		rc = runs_get(io);
	if (rc == -DER_CSUM && (cond->flags & VOS_FETCH_RAW))
		rc = 0;
	if (rc == 0 && io->has_parcels && (cond->flags & VOS_FETCH_OPENED))
		rc = parcels_open(io);
	if (rc != 0) {
		vos_io_free(io);
		return rc;
	}
	if (UNLIKELY(cont->pool->shelf.heat != NULL || io->has_packed))
		vos_return_note(io);
	*ret_io = io;
	return 0;
}

struct vos_stretch
vos_io_stretch(const struct vos_io *io, unsigned idx, uint32_t iov_idx)
{
	const struct vos_piece *piece = &io->pieces[io->piece_first[idx] + iov_idx];

	D_ASSERT(!io->is_update && idx < io->cond.nr && iov_idx < io->sgls[idx].sg_nr);
	return (struct vos_stretch){.epoch = piece->epoch, .code = vos_media_code(piece->media, piece->addr)};
}

bool
vos_io_is_coded(const struct vos_io *io)
{
	return io->coded;
}

MAY_YIELD void
vos_fetch_end(struct vos_io *io)
{
	D_ASSERT(!io->is_update);
	vos_io_free(io);
}

uint32_t
vos_io_piece_nr(const struct vos_io *io)
{
	D_ASSERT(io->cond.flags & VOS_FETCH_SEALED);
	return io->piece_nr;
}

struct vos_sealed_piece
vos_io_piece(const struct vos_io *io, uint32_t idx)
{
	const struct vos_piece *p = &io->pieces[idx];

	D_ASSERT(idx < io->piece_nr && p->media == VOS_MEDIA_PARCEL);
	return (struct vos_sealed_piece){p->iod_idx, p->recx_idx, p->lo, p->rec_nr, p->epoch, p->first, p->seal, p->buf};
}
