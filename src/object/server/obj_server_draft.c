/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A look of a transaction that has changed the object brings these changes along, and gets its answer through them. */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "object/obj_check.h"
#include "vos/vos_draft.h"

/** The draft checks its keys. */
static int
change_of(daos_obj_id_t oid, const struct obj_tx_op *op, struct vos_change *ret_change)
{
	if (op->kind == OBJ_TX_PUNCH) {
		*ret_change = (struct vos_change){.dkey = op->dkey, .nr = op->akeys.nr, .akeys = op->akeys.v};
		return op->dkey.iov_len == 0 && op->akeys.nr > 0 ? -DER_INVAL : 0;
	}
	*ret_change = (struct vos_change){.dkey = op->dkey, .nr = op->iods.nr, .iods = op->iods.v};
	return op->dkey.iov_len == 0 ? -DER_INVAL : obj_iods_check(oid, OBJ_IO_UPDATE, 0, op->iods.nr, op->iods.v);
}

int
obj_call_draft(struct obj_call *call)
{
	const struct obj_tx_ops *ops = &call->in->draft;
	struct vos_change       *changes = calloc((size_t)ops->nr + 1, sizeof(*changes));
	uint32_t                 nr = 0;
	int                      rc = changes == NULL ? -DER_NOMEM : 0;

	D_ASSERT(call->draft == NULL && call->access == OBJ_READS);
	for (uint32_t i = 0; i < ops->nr && rc == 0; i++)
		if (ops->v[i].kind != OBJ_TX_READ)
			rc = change_of(call->in->oid.id_pub, &ops->v[i], &changes[nr++]);
	if (rc == 0)
		rc = vos_draft_make(obj_call_vos(call), call->in->oid, changes, nr, &call->draft);
	free(changes);
	return rc;
}

MAY_YIELD int
obj_draft_conds_check(struct obj_call *call)
{
	const struct obj_tx_ops *ops = &call->in->draft;
	int                      rc = 0;

	for (const struct obj_tx_op *op = ops->v; op < ops->v + ops->nr && rc == 0; op++) {
		if (op->kind != OBJ_TX_READ)
			continue;
		if (op->akeys.nr == 0)
			rc = vos_draft_find(call->draft, call->epoch, &op->dkey, NULL);
		for (uint32_t i = 0; i < op->akeys.nr && rc == 0; i++)
			rc = vos_draft_find(call->draft, call->epoch, &op->dkey, &op->akeys.v[i]);
	}
	return rc;
}
