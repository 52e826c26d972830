/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A transaction as its client keeps it: what obj_client_tx.c, obj_client_cond.c, obj_client_own.c and obj_client_draft.c share. */
#pragma once

#include "object/client/obj_client_int.h"
#include "object/client/obj_client_split.h"

struct tx_op {
	d_list_t         link;
	_Atomic uint32_t ref; /**< the transaction, and looks that are under way with it */
	struct dc_obj   *obj; /**< a reference */
	struct obj_tx_op op;
	char            *mem; /**< keys, extents and values */
	bool             assumes_unsplit;
};
enum tx_state {
	TX_OPEN,
	TX_COMMITTING,
	TX_COMMITTED,
	TX_ABORTED,  /**< by the application, or by a commit that failed for good */
	TX_RESTARTS, /**< a read has met a later change. Further calls say so too, because they may have begun beside that read. */
	TX_FAILED,   /**< the commit has returned -DER_TX_RESTART */
};
struct obj_tx {
	pthread_mutex_t lock;
	bool            read_only;
	bool            cond_at_commit; /**< DAOS_TF_COND_AT_COMMIT */
	enum tx_state   state;
	d_list_t        ops;   /**< struct tx_op: changes */
	d_list_t        reads; /**< the same, of kind OBJ_TX_READ */
	uint32_t        nr;    /**< of both */
	uint64_t        bytes;
	daos_epoch_t    epoch; /**< 0: nothing was read, except by probes */

	enum dc_split_role split_role;
	struct dc_voucher *voucher; /**< of the commit, or NULL */
};

void obj_tx_op_put(struct tx_op *op);
/** Is @change one of @obj and, unless that is NULL, of @dkey or all of the object? */
bool obj_tx_op_meets(const struct obj_tx_op *change, const struct dc_obj *obj, const daos_key_t *dkey);
