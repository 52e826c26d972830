/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "container/cont_client_eviction.h"

#include <daos_errno.h>
#include "container/cont_client_int.h"
#include "dc/dc_call.h"

void
dc_cont_watch_refusals(struct client *cl, daos_handle_t coh, struct dc_refusal_watch *watch)
{
	struct dc_cont *cont = dc_hdl2cont(cl, coh);

	if (cont == NULL)
		return;
	cont->dc_refusal_watch = watch;
	dc_cont_put(cont);
}

void
dc_cont_note_refusal(struct dc_cont *cont)
{
	cont->dc_was_refused = true;
	if (cont->dc_refusal_watch != NULL)
		cont->dc_refusal_watch->on_refusal(cont->dc_refusal_watch);
}

bool
dc_cont_was_refused(struct client *cl, daos_handle_t coh)
{
	struct dc_cont *cont = cl == NULL ? NULL : dc_hdl2cont(cl, coh);
	bool            was_refused = cont != NULL && cont->dc_was_refused;

	if (cont != NULL)
		dc_cont_put(cont);
	return was_refused;
}

daos_epoch_t
dc_cont_last_rollback(struct client *cl, daos_handle_t coh)
{
	struct dc_cont *cont = dc_hdl2cont(cl, coh);
	daos_epoch_t    epoch = cont == NULL ? 0 : cont->dc_last_rollback;

	if (cont != NULL)
		dc_cont_put(cont);
	return epoch;
}

static int
query_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *cont)
{
	const struct dc_cont_eviction_args *args = dc_task_get_args(task);

	if (rc == 0)
		*args->ret_is_rolled_back = ((const struct cont_history_out *)rpc->cr_output)->moment != 0;
	dc_cont_put(cont);
	return rc;
}

int
dc_cont_query_eviction(tse_task_t *task)
{
	const struct dc_cont_eviction_args *args = dc_task_get_args(task);
	struct dc_cont                     *cont = dc_hdl2cont(dc_task2client(task), args->coh);
	struct cont_history_in              in = {0};

	if (cont == NULL)
		return cont_task_fail(task, -DER_NO_HDL);
	in.epoch = cont->dc_last_rollback;
	return cont_svc_call(task, cont, CONT_EVICTION_QUERY, &in, sizeof(in), query_done, cont);
}
