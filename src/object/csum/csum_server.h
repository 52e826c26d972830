/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The engine's side of requests with OBJ_RF_CSUM. An engine has no encryption key and creates no checksum header for user data. It
 * stores encoded chunks and returns them.
 */
#pragma once

#include "base/fault.h"
#include "object/server/obj_peer.h"
#include "object/csum/csum_wire.h"
#include "vos/vos_sealed.h"

static inline struct obj_csum_piece
obj_csum_piece_of(const struct vos_sealed_piece *p)
{
	return (struct obj_csum_piece){p->lo, p->epoch, (uint32_t)p->nr, p->iod_idx, p->recx_idx, p->first};
}

/** Injects a fault for tests: flips one bit of @buf if the fault @point says so. @buf may be NULL. */
void obj_csum_garble(enum d_fault_id point, char *buf, uint64_t bytes);

/** Splits the `data` of a request into its parts. Errors: PROTO | CSUM the keys or extents differ from what the client sent */
int obj_csum_request(const d_iov_t *data, const d_iov_t *dkey, const struct obj_iods *iods, const struct obj_keys *akeys,
		       struct obj_csum_parts *ret_parts) MUST_CHECK;
/**
 * Like obj_csum_request(), for an update. *@ret_bytes is the length of all payloads.
 * Errors: also IO_INVAL if the checksum headers do not cover the records exactly
 */
int obj_csum_update_check(const d_iov_t *data, const d_iov_t *dkey, const struct obj_iods *iods, struct obj_csum_parts *ret_parts,
			    uint64_t *ret_bytes) MUST_CHECK;
/** Verifies the payloads that have arrived in @io, if the client asked for that. Errors: CSUM | NOMEM */
MAY_YIELD int obj_csum_arrived(const struct obj_csum_parts *parts, const struct obj_iods *iods, struct vos_io *io) MUST_CHECK;
/** Executes a validated fetch that asks for values. */
MAY_YIELD int obj_csum_serve_fetch(struct obj_call *call, const struct obj_csum_head *head) MUST_CHECK;

/* ---- reading from other members (csum_peer.c) ---- */

/**
 * Copies @wanted from @source into @vos, and verifies it. If the source's replica is corrupt, it tries the other full members.
 * Errors: CSUM all replicas are corrupt (with @least, the records are stored as lost instead) | DATA_LOSS the records are missing |
 * AGAIN
 */
MAY_YIELD int obj_csum_copy(const struct obj_peer *source, struct vos_cont *vos, const struct vos_wanted *wanted,
			      bool least) MUST_CHECK;
/** Like obj_peer_read_any(), for an encoded chunk. wanted->parcel_bytes must not be 0. */
MAY_YIELD int obj_csum_read_raw(struct ds_pool_child *child, const struct vos_wanted *wanted, void *buf) MUST_CHECK;
