/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An update or a fetch between begin and end. */
#pragma once

#include "seal/seal.h"
#include "vos/vos_cond.h"
#include "vos/vos_internal.h"

/** Update: bytes of one recx or single value, or a part of them, that become one extent or value.
 */
struct vos_seg {
	unsigned       iod_idx;
	enum vos_media media;
	uint64_t       lo; /**< records; a single value is 0..1 */
	uint64_t       hi;
	uint64_t       bytes;
	uint64_t       blk_off; /**< DATA: reserved */
	uint32_t       crc;	/**< DATA: of the blocks, for the log */
	char	      *buf;
	bool	       taken; /**< buf is the caller's */
	uint64_t       addr; /**< once it is in the heap or the data blob; 0: not yet */
	const struct seal *seal; /**< not NULL: media, bytes and buf are those of a parcel's payload, addr is that of its record */
};

/** As trees and records of transactions have it. */
static inline enum vos_media
vos_seg_tree_media(const struct vos_seg *seg)
{
	return seg->seal != NULL ? VOS_MEDIA_PARCEL : seg->media;
}

static inline uint64_t
vos_seg_record_bytes(const struct vos_seg *seg)
{
	if (seg->seal == NULL)
		return seg->bytes;
	return seal_is_note(seg->seal) ? 0 : (seg->hi - seg->lo) * seg->seal->rsize;
}

/** Fetch: bytes of one piece, or a hole. */
struct vos_piece {
	enum vos_media media;
	uint64_t       rec_nr;
	uint64_t       addr;
	daos_epoch_t   epoch; /**< 0: a hole */
	char	      *buf;
	/* of a parcel, whose payload @buf is */
	uint64_t     lo;
	uint32_t     iod_idx, recx_idx;
	uint32_t     first; /**< the piece that reads it */
	struct seal *seal;
};

/** Fetch: blocks read in one go. */
struct vos_run {
	uint64_t blk_off;
	uint64_t blk_nr;
	uint64_t buf_off;
};

#define VOS_IO_INLINE 2 /**< segments, pieces, vectors that need no allocation of their own */

struct vos_io {
	struct vos_cont *cont; /**< a reference */
	struct vos_cond	 cond; /**< what it was asked */
	d_sg_list_t	*sgls; /**< [cond.nr] */
	d_iov_t		*iovs; /**< all of them */
	char		*dram; /**< heap values */
	void		*dma;  /**< blocks */
	uint64_t	 dram_bytes;
	uint64_t	 dma_bytes;
	/* update */
	const d_sg_list_t *src; /**< [cond.nr] the caller's memory, to take small values from; NULL: it fills the segments */
	const uint32_t    *codes; /**< as in struct vos_from, while it begins */
	struct vos_seg *segs;
	uint32_t	seg_nr;
	uint32_t	seg_cap;
	uint64_t	blk_nr;
	uint32_t          *blk_crcs; /**< [blk_nr], in the order of the segments; NULL: not computed yet */
	bool               has_padding; /**< the caller has filled the last block of each segment */
	bool               carried;  /**< by the log, not written */
	bool               untidy;   /**< it has left something for aggregation */
	d_list_t	reserved; /**< struct vea_extent */
	/* fetch */
	uint64_t	 *rsizes;      /**< [cond.nr] found */
	uint32_t	 *piece_first; /**< [cond.nr + 1] */
	struct vos_piece *pieces;
	uint32_t	  piece_nr;
	uint32_t	  piece_cap;
	struct vos_run	 *runs;
	uint32_t	  run_nr;
	uint32_t	  run_cap;
	bool              has_parcels, has_packed;
	bool		  direct; /**< heap values are not copied: the caller looks before it yields */
	bool              coded;  /**< some piece is */
	struct vos_reader reader;
	bool		  is_update;
	/* of a transaction (vos_dtx.c) */
	d_list_t link;
	/* Left as they are by vos_io_new(). */
	struct vos_seg	 seg_inline[VOS_IO_INLINE];
	struct vos_piece piece_inline[VOS_IO_INLINE];
	d_iov_t		 iov_inline[VOS_IO_INLINE];
	uint64_t         rsize_inline[VOS_IO_INLINE];
	uint32_t         crc_inline[VOS_IO_INLINE];
	uint32_t         first_inline[VOS_IO_INLINE + 1];
};

/** Check the arguments and make the record. @ret_io holds the container. */
int vos_io_new(struct vos_cont *cont, const struct vos_cond *cond,
	       struct vos_io **ret_io) MUST_CHECK;
/** Return buffers and reservations. */
void vos_io_free(struct vos_io *io);
/** vos_fetch_begin(). @direct: values in the heap are pointed to; the caller copies before it yields. */
MAY_YIELD int vos_fetch_cond_begin(struct vos_cont *cont, const struct vos_cond *cond, bool direct,
				   struct vos_io **ret_io) MUST_CHECK;
/** Where the bytes of an update come from; each may be NULL. */
struct vos_from {
	/** [cond.nr] the caller's bytes, until vos_update_end(); what can be is taken from there by itself, the other
	 *  scatter-gather lists are to be filled. */
	const d_sg_list_t *sgls;
	const uint32_t    *codes;     /**< as in vos_dtx_coded_begin() */
	uint64_t          *buf_bytes; /**< of the device's buffers that the caller holds; the update's are added */
};
/** vos_update_begin() */
MAY_YIELD int vos_update_cond_begin(struct vos_cont *cont, const struct vos_cond *cond,
				    const struct vos_from *from, struct vos_io **ret_io) MUST_CHECK;

/** vos_obj_update() */
MAY_YIELD int vos_obj_update_cond(struct vos_cont *cont, const struct vos_cond *cond, const d_sg_list_t *sgls) MUST_CHECK;

/* ---- the steps of vos_update_end() (vos_update.c) ---- */

/** Would a fetch of one value or extent read all of it from the data blob, from @addr on? */
bool vos_fetch_is_from(struct vos_cont *cont, const struct vos_cond *cond, uint64_t addr);
/** Is it certain that the fetch would return no record that was written at @written? */
bool vos_fetch_avoids(struct vos_cont *cont, const struct vos_cond *cond, daos_epoch_t written);
/** Finds the piece of such a fetch that holds its byte @off. The result begins at that byte, and its rec_nr counts bytes. */
int vos_fetch_locate(struct vos_cont *cont, const struct vos_cond *cond, uint64_t off, struct vos_piece *ret_piece) MUST_CHECK;
/** May the update happen, as things stand? */
int vos_update_check(const struct vos_io *io) MUST_CHECK;
/** Write what must be on the data blob; the commit of the transaction that places it flushes. @carried, as umem_may_carry()
 *  has allowed: its record carries the blocks instead, and this does not yield. */
MAY_YIELD int vos_update_write(struct vos_io *io, bool carried) MUST_CHECK;
/** The same for the only update of a transaction. It may yield even for a small value, to write that together with others. */
MAY_YIELD int vos_update_write_with_others(struct vos_io *io) MUST_CHECK;
/** Make the blocks used, put the bytes into the heap; inside a transaction. */
int vos_update_place(struct vos_io *io) MUST_CHECK;
/** All changes of the update, inside a transaction. What is placed already is taken as it is. */
int vos_update_apply(struct vos_io *io) MUST_CHECK;

/** Make room for one more element of an array that grows, out of @own, VOS_IO_INLINE elements (NULL: none). */
int vos_io_grow(void **array, uint32_t nr, uint32_t *cap, size_t elem_bytes, void *own) MUST_CHECK;
/** The vectors of all scatter-gather lists; NULL: no memory. */
d_iov_t *vos_io_iovs(struct vos_io *io, uint32_t nr);
