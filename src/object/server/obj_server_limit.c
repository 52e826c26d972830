/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a request counts as for max_bw: the values that its client wrote or read, once, whatever copies and parity they have. */
#include "object/obj_check.h"
#include "object/server/obj_server.h"

static uint64_t
update_bytes(const struct obj_iods *iods)
{
	uint64_t bytes;

	return obj_iods_bytes(iods->nr, iods->v, &bytes) == 0 ? bytes : 0;
}

uint64_t
obj_call_user_bytes(const struct obj_call *call)
{
	const struct obj_tx_in *tx = call->rpc->cr_input;
	uint64_t                bytes = 0;

	switch (CRT_OPC_IDX(call->rpc->cr_opc)) {
	case OBJ_OPC_UPDATE:
		return update_bytes(&((const struct obj_rw_in *)call->rpc->cr_input)->iods);
	case OBJ_OPC_PIPE:
		return ((const struct obj_pipe_out *)call->rpc->cr_output)->data.iov_len;
	case OBJ_OPC_TX:
		for (uint32_t i = 0; i < tx->ops.nr; i++)
			bytes += tx->ops.v[i].data.iov_len;
		return bytes;
	default:
		return call->bytes + call->far_bytes;
	}
}
