/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The metadata that a change will need is read before the change gets its epoch and its place among the others: to them the wait is
 * that of a slow network. Nothing of the request has been checked yet.
 */
#define D_LOGFAC LOG_FAC_OBJECT

#include "base/log.h"
#include "object/server/obj_server.h"

MAY_YIELD static int
punch_warm(struct vos_cont *vos, const struct obj_punch_in *in)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < MAX_OF(in->dkeys.nr, 1U); i++)
		rc = vos_aim_warm(vos, &(struct vos_aim){in->hdr.oid, i < in->dkeys.nr ? &in->dkeys.v[i] : NULL, in->akeys.nr,
							 .akeys = in->akeys.v});
	return rc;
}

MAY_YIELD static int
tx_warm(struct vos_cont *vos, const struct obj_tx_in *in)
{
	int rc = 0;

	for (const struct obj_tx_op *op = in->ops.v; rc == 0 && op < in->ops.v + in->ops.nr; op++) {
		if (op->kind == OBJ_TX_UPDATE)
			rc = vos_aim_warm(vos, &(struct vos_aim){op->oid, &op->dkey, op->iods.nr, op->iods.v});
		else
			rc = vos_aim_warm(vos, &(struct vos_aim){op->oid, &op->dkey, op->akeys.nr, .akeys = op->akeys.v});
	}
	return rc;
}

MAY_YIELD int
obj_call_warm(struct obj_call *call)
{
	const struct obj_rw_in *rw = call->rpc->cr_input;
	struct vos_cont        *vos = obj_call_vos(call);

	D_ASSERT(call->access == OBJ_CHANGES);
	if (LIKELY(!vos_cont_is_paged(vos)))
		return 0;
	switch (CRT_OPC_IDX(call->rpc->cr_opc)) {
	case OBJ_OPC_UPDATE:
		return vos_aim_warm(vos, &(struct vos_aim){rw->hdr.oid, &rw->dkey, rw->iods.nr, rw->iods.v});
	case OBJ_OPC_TX:
		return tx_warm(vos, call->rpc->cr_input);
	default:
		return punch_warm(vos, call->rpc->cr_input);
	}
}
