/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <string.h>
#include <daos_errno.h>
#include "dtx/dtx_rpc.h"

CRT_RPC_DEFINE(dtx_call, DTX_CALL_IN, DTX_CALL_OUT)

int
dtx_refs_align(crt_rpc_t *rpc, d_iov_t *refs)
{
	void *aligned;

	if ((uintptr_t)refs->iov_buf % alignof(struct dtx_ref) == 0)
		return 0;
	aligned = crt_req_alloc(rpc, refs->iov_len);
	if (aligned == NULL)
		return -DER_NOMEM;
	refs->iov_buf = memcpy(aligned, refs->iov_buf, refs->iov_len);
	return 0;
}
