/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Parcels (seal/seal.h) on the wire. A request with OBJ_RF_SEALED names records as any other does, and its `data` begins with a
 * head:
 *
 *     update, operation of a transaction    head, seals, payloads; or the payloads are in the bulk
 *     fetch                                 head
 *     its reply, which has no runs          head, pieces, seals, payloads that are nowhere else
 *
 * A reader gets each parcel whole. If it is to see all of it and has sent a bulk, the payload is written to the place of the
 * records, so large reads are not copied. The other payloads are the *spill*. It travels in the reply; if it is too long for that,
 * the reply says how long, and the reader asks again with that much room at the end of its bulk. Pure functions.
 */
#pragma once

#include "object/obj_rpc.h"
#include "seal/seal.h"

#define OBJ_SEALS_BYTES_MAX  (16u << 20) /**< of a request; of the pieces and seals of a reply */
#define OBJ_SPILL_INLINE_MAX (4u << 20)

enum obj_sealed_flags {
	OBJ_SEALED_VERIFY = 1 << 0,  /**< request: the engine verifies the parcels; and mends those that it has stored */
	OBJ_SEALED_RAW = 1 << 1,     /**< fetch of an engine that mends: also what is known to be damaged */
	OBJ_SEALED_SPILLED = 1 << 2, /**< reply: the spill is in the bulk */
	OBJ_SEALED_NO_ROOM = 1 << 3, /**< reply: nothing but the spill's length */
};

struct obj_sealed_head {
	uint32_t sum; /**< CRC-32C. Request: obj_sealed_keys_sum(). Reply: of the record sizes, the rest of the head, the pieces */
	uint32_t flags;
	uint32_t piece_nr, seals_bytes;
	uint64_t spill_bytes; /**< fetch: room for it; reply: its length */
} __attribute__((packed));

/** As struct vos_sealed_piece. */
struct obj_sealed_piece {
	uint64_t lo, epoch;
	uint32_t nr, iod_idx, recx_idx, first;
} __attribute__((packed));

/** The `data` of a message, taken apart; all is borrowed from it. */
struct obj_sealed {
	const struct obj_sealed_head  *head;
	const struct obj_sealed_piece *pieces;
	d_iov_t                        seals, payloads;
};
/** Errors: PROTO */
int obj_sealed_split(const d_iov_t *data, struct obj_sealed *ret_parts) MUST_CHECK;
/** Of all that a request names: keys and extents. Each may be NULL. */
uint32_t obj_sealed_keys_sum(const struct obj_keys *dkeys, const struct obj_iods *iods, const struct obj_keys *akeys);
uint32_t obj_sealed_reply_sum(const struct crt_u64_array *sizes, const struct obj_sealed_head *head);
/** Are the keys of a list as they were written? PROTO | CSUM */
int obj_sealed_keys_check(const struct obj_enum_out *out) MUST_CHECK;

/** The checksums of @seals alone, one after the other (obj_late.h): their length; take them out; put them in. */
uint64_t obj_sealed_sums_bytes(d_iov_t seals);
void     obj_sealed_sums_get(d_iov_t seals, void *sums);
void     obj_sealed_sums_set(d_iov_t seals, const void *sums);

/** Does the payload go where the records belong? */
static inline bool
obj_sealed_in_place(bool has_bulk, uint64_t piece_rec_nr, const struct seal *seal)
{
	return has_bulk && piece_rec_nr == seal->rec_nr && seal->stored_bytes <= seal_plain_bytes(seal);
}

/** Goes along the descriptors of a fetch, from piece to piece. Zeroed to begin. */
struct obj_sealed_walk {
	uint32_t iod_idx, recx_idx;
	uint64_t room_off; /**< where the descriptor's room begins in the bulk */
	uint64_t rec_off;  /**< records of its extents before this one */
	uint64_t off, end; /**< bytes of the piece, in the descriptor's room */
};
/** Errors: PROTO it is not behind the one before, not what was asked for, or there is no room for it */
int obj_sealed_walk_to(struct obj_sealed_walk *walk, const struct obj_rw_in *in, const struct obj_sealed_piece *piece,
		       uint64_t rsize) MUST_CHECK;

/** A piece of a reply, and what belongs to it. */
struct obj_sealed_found {
	const struct obj_sealed_piece *piece;
	const struct seal             *seal;
	char                          *payload; /**< NULL: in place */
	uint64_t                       off;     /**< of its records, in the descriptor's room */
	uint32_t                       next;    /**< the next piece of its parcel; 0: there is none */
};
/**
 * Check that a reply fits its request and holds together; parcels are not verified. @spill: the room that was offered.
 * *@ret_found: [*ret_nr], to be freed. Errors: TRUNC ask again with room for *@ret_spill_bytes | CSUM | NOMEM
 */
int obj_sealed_reply_take(const struct obj_rw_in *in, const struct obj_rw_out *out, const d_iov_t *spill,
			  struct obj_sealed_found **ret_found, uint32_t *ret_nr, uint64_t *ret_spill_bytes) MUST_CHECK;
