/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The parcels that a reader sees, at an engine: for its reply, a pipeline or a fold. They are read, verified if that is asked for,
 * and mended if they are wrong. Where a keeper has notes (obj_ec.h), the reader gets the parcels that they stand for.
 */
#pragma once

#include "object/obj_ec_server.h"
#include "vos/vos_sealed.h"

/** A piece, in a fetch that has met notes. */
struct obj_parcel {
	struct vos_sealed_piece piece;   /**< with the writer's seal; without a payload while that is in cells */
	const struct seal_note *note;    /**< NULL: it is stored here */
	uint64_t                dst_off; /**< for obj_parcels_send() */
};

struct obj_parcels {
	struct obj_coded look;     /**< what is asked for; the caller sets this, and the next three */
	uint64_t         flags;    /**< of the fetch */
	bool             verifies; /**< all parcels; else only notes are */
	bool             copies;   /**< notes are given as they are */
	uint32_t         nr;       /**< of pieces */
	/* Without notes: */
	struct vos_io *io;
	/* With notes the device's buffers are given back before other members are asked, who need theirs: */
	struct obj_parcel *v;
	uint64_t          *sizes;
	char              *gathered;
};

/** What is here. Errors: those of a fetch | CSUM no copy verifies | AGAIN. Nothing is to be ended then. */
MAY_YIELD int obj_parcels_begin(struct obj_parcels *parcels) MUST_CHECK;
MAY_YIELD void obj_parcels_end(struct obj_parcels *parcels);
struct vos_sealed_piece obj_parcels_piece(const struct obj_parcels *parcels, uint32_t idx);
/** Of the records of a value; 0: there are none. */
uint64_t obj_parcels_size(const struct obj_parcels *parcels, uint32_t iod_idx);
/**
 * Get the payloads that are in cells. @has_bulk: of the reader; those that their members can write there by themselves are left.
 * Errors: those of obj_coded_read() | CSUM no k members have a parcel right
 */
MAY_YIELD int obj_parcels_gather(struct obj_parcels *parcels, bool has_bulk) MUST_CHECK;
/** Those that were left go to their dst_off in @bulk, which came with @rpc. */
MAY_YIELD int obj_parcels_send(struct obj_parcels *parcels, crt_rpc_t *rpc, crt_bulk_t bulk) MUST_CHECK;
/** obj_coded_fetch() of parcels, which are verified. NOTSUPPORTED: they are compressed or encrypted */
MAY_YIELD int obj_parcels_fetch(const struct obj_coded *look, const uint64_t *rooms, char *buf) MUST_CHECK;
