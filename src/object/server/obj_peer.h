/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A target reads what another one stores: to be filled, or to mend a block. */
#pragma once

#include "object/server/obj_server.h"
#include "vos/vos_salvage.h"

/** Who asks whom. */
struct obj_peer {
	struct ds_pool_child *child;
	struct dtx_member     who;
	uint32_t              version; /**< of the map, which both must have */
	bool                  is_only; /**< it has an old copy, so the members of the group cannot answer for it */
};

/** A request with OBJ_RF_COPY besides @flags, and its header filled in. */
int obj_peer_request(const struct obj_peer *peer, enum obj_opc opc, uint32_t flags, const uuid_t cont, daos_unit_oid_t oid,
		     daos_epoch_t epoch, crt_rpc_t **ret_rpc) MUST_CHECK;
/** What the transport says, or else the answer. */
MAY_YIELD int obj_peer_send(crt_rpc_t *rpc) MUST_CHECK;

uint64_t obj_wanted_bytes(const struct vos_wanted *wanted);
/** All its bytes; from the other full members of its group, if @peer cannot read what it stores. CSUM: all of them say so.
 *  The value is put together from the fragments of several members if necessary.
 *  Cells come from whoever has them, as with obj_cells_read(). */
MAY_YIELD int obj_peer_read(const struct obj_peer *peer, const struct vos_wanted *wanted, void *buf) MUST_CHECK;
/**
 * vos_fragment_read() at @peer. With @repairs, the peer first repairs the value from the other members. @buf may be NULL.
 * Errors: NONEXIST it has no such fragment, or runs an earlier release
 */
MAY_YIELD int obj_peer_fragment(const struct obj_peer *peer, const struct vos_wanted *wanted, uint64_t off, bool repairs, char *buf,
				struct vos_fragment *ret_fragment) MUST_CHECK;
/** Does a reader at its epoch see anything of it there? */
MAY_YIELD int obj_peer_shows(const struct obj_peer *peer, const struct vos_wanted *wanted, bool *ret_shows) MUST_CHECK;
/** ds_pool_obj_ops.read_copy */
MAY_YIELD int obj_peer_read_any(struct ds_pool_child *child, const struct vos_wanted *wanted, void *buf) MUST_CHECK;
