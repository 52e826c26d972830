/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/session/obj_client_holder.h"

#include "container/cont_client_eviction.h"
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"

static uint64_t
first_half(const uuid_t uuid)
{
	uint64_t half;

	memcpy(&half, uuid, sizeof(half));
	return half;
}

uint64_t
dc_lease_holder(struct client *cl, daos_handle_t coh)
{
	struct dc_cont *cont = dc_hdl2cont(cl, coh);
	uint64_t        holder = first_half(obj_client_of(cl)->uuid) ^ first_half(cont->dc_hdl);

	dc_cont_put(cont);
	return holder;
}

int
dc_holder_open_task(tse_task_t *task)
{
	const struct dc_holder_open_args *args = dc_task_get_args(task);

	return dc_cont_open_as(task, first_half(obj_client_of(dc_task2client(task))->uuid) ^ args->holder);
}
