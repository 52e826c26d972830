/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Sends the requests of a session. src/dfs/session decides what they say. */
#include <daos_errno.h>
#include <stdatomic.h>
#include "container/cont_client_fence.h"
#include "container/cont_client_int.h"
#include "container/cont_session.h"
#include "dc/dc_call.h"

int
dc_cont_fence_set(struct client *cl, daos_handle_t coh, struct dc_fence *fence)
{
	struct dc_cont  *cont = dc_hdl2cont(cl, coh);
	struct dc_fence *none = NULL;
	int              rc = 0;

	if (cont == NULL)
		return -DER_NO_HDL;
	if (fence == NULL)
		cont->dc_fence = NULL;
	else if (!atomic_compare_exchange_strong(&cont->dc_fence, &none, fence))
		rc = -DER_EXIST;
	dc_cont_put(cont);
	return rc;
}

static int
session_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *cont)
{
	const struct dc_cont_session_args *args = dc_task_get_args(task);

	if (rpc != NULL && args->on_reply != NULL)
		rc = args->on_reply(rpc->cr_output, args->arg);
	dc_cont_put(cont);
	return rc;
}

int
dc_cont_session(tse_task_t *task)
{
	const struct dc_cont_session_args *args = dc_task_get_args(task);
	struct dc_cont                    *cont = dc_hdl2cont(dc_task2client(task), args->coh);
	struct cont_session_in             in = *args->in;
	struct dc_svc_call call = {.opc = CONT_OPC(CONT_SESSION), .in_bytes = sizeof(in), .done = session_done, .arg = cont};

	if (cont == NULL)
		return cont_task_fail(task, -DER_NO_HDL);
	call.timeout_s = CONT_SESSION_CALL_S;
	call.is_quiet = true;
	uuid_copy(in.cont.b, cont->dc_uuid);
	uuid_copy(in.cont_hdl.b, cont->dc_hdl);
	return dc_pool_svc_send(task, cont->dc_pool, &call, &in);
}
