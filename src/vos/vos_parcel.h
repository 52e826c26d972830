/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Parcels (seal/seal.h) as they are stored. A parcel is never cut: pieces of an array name the records that are seen of it, and it
 * stays whole until the last of them goes. Its record is counted like any bytes in the heap, and owns the blocks of the payload.
 */
#pragma once

#include "seal/seal.h"
#include "vos/vos_space.h"

/** A look at one; valid until the next yield. */
struct vos_parcel {
	struct seal *seal;
	char        *payload; /**< NULL: it is on the data blob */
	uint64_t     addr;    /**< of its first byte there */
	uint64_t     blk_off, blk_nr;
	uint32_t     piece_nr;
	bool         packed; /**< the blocks are not its own (vos_pack.h) */
};
/** @addr: of a piece or single value in VOS_MEDIA_PARCEL. */
struct vos_parcel vos_parcel_at(const struct umem *umem, uint64_t addr);
/** Of a piece or single value; NULL: it is no note. Valid until the next yield. */
static inline const struct seal_note *
vos_media_note(const struct umem *umem, uint32_t flags, uint64_t addr)
{
	struct vos_parcel parcel;

	if (!vos_media_is(flags, VOS_MEDIA_PARCEL))
		return NULL;
	parcel = vos_parcel_at(umem, addr);
	return seal_is_note(parcel.seal) ? (const struct seal_note *)parcel.payload : NULL;
}

/** What a value of @bytes counts for here: nothing, if its bytes are in cells. */
static inline uint64_t
vos_media_bytes(const struct umem *umem, uint32_t flags, uint64_t addr, uint64_t bytes)
{
	return vos_media_is(flags, VOS_MEDIA_CODED) || vos_media_note(umem, flags, addr) != NULL ? 0 : bytes;
}

/** Is there a parcel at @addr, that has these records? */
bool vos_parcel_is_valid(const struct umem *umem, uint64_t addr, uint64_t lo, uint64_t hi, uint64_t rsize);
/** One with one reference. @payload NULL: it is where @blk_off says (vos_df.h). Inside a transaction. NOSPACE, NOMEM */
int vos_parcel_put(struct vos_space *sp, const struct seal *seal, const void *payload, uint64_t blk_off,
		   uint64_t *ret_addr) MUST_CHECK;
int vos_parcel_unref(struct vos_space *sp, uint64_t addr) MUST_CHECK;
