/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The bytes of one value go from the heap to packed blocks (vos_pack.h), or back. Nothing else about it changes, so no reader can
 * tell. A value is a piece as vos_piece_next() gives it, found since the last yield.
 */
#pragma once

#include "vos/vos_internal.h"

#define VOS_MOVE_BYTES_MIN 128u /**< less is not worth a read of its own, beside the 230 bytes that its keys take */
#define VOS_MOVE_BYTES_MAX 4096u

static inline bool
vos_move_suits(uint64_t bytes)
{
	return bytes >= VOS_MOVE_BYTES_MIN && bytes <= VOS_MOVE_BYTES_MAX;
}

/** Of a value: its records, or the payload of its parcel. */
struct vos_bytes {
	uint64_t addr;
	uint32_t nr; /**< 0: it is not of the kind that was asked for */
};
/** Those in the heap, if they can go. */
struct vos_bytes vos_move_loose(const struct vos_pool *pool, const struct vos_ext *x);
/** Those in packed blocks. */
struct vos_bytes vos_move_packed(const struct vos_pool *pool, const struct vos_ext *x);

/** Its loose bytes are at @addr of the data blob from here on, whose accounts are the caller's. In a transaction, as the next. */
int vos_move_out(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_ext *x, uint64_t addr) MUST_CHECK;
/** Its packed bytes, which are those at @buf, come into the heap. NONEXIST: it has changed. NOSPACE, NOMEM */
int vos_move_in(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_ext *x, const void *buf) MUST_CHECK;
