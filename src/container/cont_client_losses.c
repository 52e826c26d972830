/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos_errno.h>
#include "container/cont_client_int.h"
#include "container/cont_losses.h"
#include "dc/dc_call.h"

struct request {
	struct dc_cont         *cont;
	enum cont_losses_action action;
	struct cont_losses     *losses;
};

static int
request_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const struct request *req = arg;

	if (rc == -DER_UNREG && req->action == CONT_LOSSES_QUERY) /* An earlier release records nothing. */
		return cont_losses_take(req->losses, &(struct cont_losses_out){.weakest = (uint32_t)req->cont->dc_props.redun_fac});
	return rc != 0 ? rc : cont_losses_take(req->losses, rpc->cr_output);
}

static int
request_task(tse_task_t *task)
{
	struct request       *req = dc_task_get_args(task);
	struct cont_losses_in in = {.action = req->action};

	return cont_svc_call(task, req->cont, CONT_LOSSES, &in, sizeof(in), request_done, req);
}

int
dc_cont_losses(struct dc_cont *cont, enum cont_losses_action action, struct cont_losses *losses)
{
	tse_task_t *task;
	int         rc = dc_task_create(request_task, NULL, NULL, &task);

	if (rc != 0)
		return rc;
	*(struct request *)dc_task_get_args(task) = (struct request){cont, action, losses};
	return dc_task_schedule(task, true);
}
