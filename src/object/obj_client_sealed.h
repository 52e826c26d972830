/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations in a container whose values are sealed: those with OBJ_RF_SEALED. */
#pragma once

#include "object/obj_client_int.h"
#include "object/obj_sealed.h"

/** What such an operation keeps besides; made when it is first needed. */
struct obj_sealing {
	struct seal_work      *work;
	struct obj_sealed_head head;       /**< fetch */
	d_iov_t                spill;      /**< fetch: at the end of the bulk */
	bool                   bulk_taken; /**< fetch: the next request needs a new one */
	uint32_t               again_nr;   /**< requests that were repeated for bytes that came wrong */
};
void obj_sealing_free(struct obj_sealing *sealing);

/** Make op->data and op->bulk of an update. @values: of all descriptors, one after the other, and room for one more;
 *  NULL: there are none. */
int obj_sealed_update(struct obj_op *op, d_sg_list_t *values) MUST_CHECK;
/** The `data` of @ops become what is sent; the memory is the operation's. */
int obj_sealed_commit(struct obj_op *op, struct obj_tx_op *ops, uint32_t nr) MUST_CHECK;
/** Make op->data of a fetch. */
int obj_sealed_fetch(struct obj_op *op) MUST_CHECK;
/** obj_op_kind.verify of a fetch: the records are put into the user's buffers, and the reply gets runs as any other has. */
int obj_sealed_fetched(struct obj_op *op, struct obj_part *part, crt_rpc_t *rpc) MUST_CHECK;
/** obj_op_kind.verify of lists of keys. */
int obj_sealed_listed(struct obj_op *op, struct obj_part *part, crt_rpc_t *rpc) MUST_CHECK;
/** A change has ended with @rc. True: it reached an engine wrong, and the parts of which that is so are new, to be sent again. */
bool obj_sealed_resend(struct obj_op *op, int rc);
