/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An engine's part in requests with OBJ_RF_SEALED. It has no key and makes no seal: it stores parcels, and hands them out. */
#pragma once

#include "base/fault.h"
#include "object/obj_peer.h"
#include "object/obj_sealed.h"
#include "vos/vos_sealed.h"

static inline struct obj_sealed_piece
obj_sealed_piece_of(const struct vos_sealed_piece *p)
{
	return (struct obj_sealed_piece){p->lo, p->epoch, (uint32_t)p->nr, p->iod_idx, p->recx_idx, p->first};
}

/** For tests: where @point says so, a bit of these bytes flips. @buf may be NULL. */
void obj_sealed_garble(enum d_fault_id point, char *buf, uint64_t bytes);

/** Take the `data` of a request apart. Errors: PROTO | CSUM keys or extents are not what the client sent */
int obj_sealed_request(const d_iov_t *data, const d_iov_t *dkey, const struct obj_iods *iods, const struct obj_keys *akeys,
		       struct obj_sealed *ret_parts) MUST_CHECK;
/** The same for an update, whose seals must cover its records exactly. *@ret_bytes: of all payloads. IO_INVAL */
int obj_sealed_update_check(const d_iov_t *data, const d_iov_t *dkey, const struct obj_iods *iods, struct obj_sealed *ret_parts,
			    uint64_t *ret_bytes) MUST_CHECK;
/** The payloads have arrived in @io. Errors: CSUM the client asked for verifying, and one is wrong | NOMEM */
MAY_YIELD int obj_sealed_arrived(const struct obj_sealed *parts, const struct obj_iods *iods, struct vos_io *io) MUST_CHECK;
/** Carry out a fetch that was checked, and wants values. */
MAY_YIELD int obj_sealed_serve_fetch(struct obj_call *call, const struct obj_sealed_head *head) MUST_CHECK;

/* ---- from other members (obj_peer_sealed.c) ---- */

/**
 * Store what @source has of @wanted in @vos, verified; from the other full members, if it has them wrong.
 * Errors: CSUM all do; with @least the records are then stored as lost instead | DATA_LOSS they are not there | AGAIN
 */
MAY_YIELD int obj_sealed_copy(const struct obj_peer *source, struct vos_cont *vos, const struct vos_wanted *wanted,
			      bool least) MUST_CHECK;
/** obj_peer_read_any() of a parcel: wanted->parcel_bytes is not 0. */
MAY_YIELD int obj_sealed_read_raw(struct ds_pool_child *child, const struct vos_wanted *wanted, void *buf) MUST_CHECK;
