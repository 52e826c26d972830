/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Client operations with OBJ_RF_CSUM, which a container with checksums, compression or encryption uses. */
#pragma once

#include "object/client/obj_client_int.h"
#include "object/csum/csum_wire.h"

/** The additional state of an operation with OBJ_RF_CSUM. It is allocated at its first use. */
struct obj_csum_state {
	struct seal_work    *work;
	struct obj_csum_head head;       /**< The head of a fetch request. */
	d_iov_t              spill;      /**< The buffer at the end of a fetch's bulk. */
	bool                 bulk_taken; /**< The next request of a fetch needs a new bulk. */
	uint32_t             retry_nr;   /**< The number of requests that were repeated after a checksum mismatch. */
};
void obj_csum_state_free(struct obj_csum_state *state);

/**
 * Builds op->data and op->bulk of an update. @values holds the values of all descriptors in order, and has space for one more
 * buffer. It is NULL if there are no values.
 */
int obj_csum_update(struct obj_op *op, d_sg_list_t *values) MUST_CHECK;
/** Replaces the `data` of each of @ops by its encoded form. The operation owns that memory. */
int obj_csum_commit(struct obj_op *op, struct obj_tx_op *ops, uint32_t nr) MUST_CHECK;
/** Builds op->data of a fetch. */
int obj_csum_fetch(struct obj_op *op) MUST_CHECK;
/**
 * The obj_op_kind.verify of a fetch. It decodes the records into the user's buffers, and adds runs to the reply, as a plain reply
 * has.
 */
int obj_csum_fetched(struct obj_op *op, struct obj_part *part, crt_rpc_t *rpc) MUST_CHECK;
/** The obj_op_kind.verify of a listing of keys. */
int obj_csum_listed(struct obj_op *op, struct obj_part *part, crt_rpc_t *rpc) MUST_CHECK;
/**
 * Handles a write that ended with @rc. Returns true if it reached an engine corrupted. The affected parts are then reset, to be
 * sent again.
 */
bool obj_csum_resend(struct obj_op *op, int rc);
