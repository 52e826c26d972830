/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The requests of a holder of read leases. */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/session/obj_client_read_lease.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"

int
dc_read_watch_set(struct client *cl, daos_handle_t coh, struct dc_read_watch *watch)
{
	struct dc_cont *cont = dc_hdl2cont(cl, coh);

	if (cont == NULL)
		return -DER_NO_HDL;
	cont->dc_read_watch = watch;
	dc_cont_put(cont);
	return 0;
}

int
dc_read_lease_targets_get(struct client *cl, daos_handle_t coh, struct dc_read_lease_targets *ret_targets)
{
	struct dc_cont  *cont = dc_hdl2cont(cl, coh);
	struct pool_map *map;

	if (cont == NULL)
		return -DER_NO_HDL;
	map = dc_pool_map_get(cont->dc_pool);
	*ret_targets = (struct dc_read_lease_targets){.map_version = pool_map_version(map),
						      .ids = calloc(pool_map_target_nr(map), sizeof(uint32_t))};
	ret_targets->is_settled = true;
	for (uint32_t id = 0; ret_targets->ids != NULL && id < pool_map_target_nr(map); id++) {
		uint32_t status = pool_map_target(map, id)->status;

		if (status & PO_ST_SERVES)
			ret_targets->ids[ret_targets->nr++] = id;
		ret_targets->is_settled &= status == PO_COMP_ST_UPIN || status == PO_COMP_ST_DOWNOUT;
	}
	pool_map_decref(map);
	dc_cont_put(cont);
	return ret_targets->ids == NULL ? -DER_NOMEM : 0;
}

uint32_t
dc_read_lease_map_version(struct client *cl, daos_handle_t coh)
{
	struct dc_cont *cont = dc_hdl2cont(cl, coh);
	uint32_t        version;

	if (cont == NULL)
		return 0;
	version = dc_pool_map_version(cont->dc_pool);
	dc_cont_put(cont);
	return version;
}

/** In the list of a container's objects, each target is a group. */
static int
step_prepare(struct obj_op *op)
{
	const dc_obj_read_lease_t *args = op->args;

	obj_op_set_part(op, args->target_id);
	op->req_flags = 0;
	args->ret_recalls->nr = 0;
	return 0;
}

static int
step_fill(struct obj_op *op, struct obj_part *part, void *request)
{
	const dc_obj_read_lease_t *args = op->args;
	struct obj_read_lease_in  *in = request;

	(void)part;
	in->step = args->step;
	in->serial = args->serial;
	in->acked_nr = args->acked_nr;
	in->level = OBJ_READ_LEASE_DKEYS;
	in->own_lo = args->own_lo;
	return args->step == OBJ_READ_LEASE_GIVE || in->hdr.map_version == args->map_version ? 0 : -DER_STALE;
}

static int
step_answer(struct obj_op *op, struct obj_part *part, void *reply, int rc)
{
	const dc_obj_read_lease_t  *args = op->args;
	const struct crt_u32_array *slots = &((const struct obj_read_lease_out *)reply)->slots;

	(void)part;
	if (rc != 0)
		return rc;
	if (slots->nr > OBJ_READ_LEASE_RECALL_NR)
		return -DER_PROTO;
	for (uint32_t i = 0; i < slots->nr; i++) {
		if (slots->v[i] >= OBJ_READ_LEASE_SLOT_NR)
			return -DER_PROTO;
		args->ret_recalls->slots[i] = slots->v[i];
	}
	args->ret_recalls->nr = slots->nr;
	args->ret_recalls->level = ((const struct obj_read_lease_out *)reply)->level;
	return 0;
}

static const struct obj_op_kind read_lease_kind = {
	.opc = OBJ_OPC_READ_LEASE, .prepare = step_prepare, .fill = step_fill, .answer = step_answer};

int
dc_obj_read_lease_task(tse_task_t *task)
{
	const dc_obj_read_lease_t *args = dc_task_get_args(task);

	return obj_op_run(task, &read_lease_kind, args->oh, DAOS_TX_NONE, 0);
}

void
dc_obj_read_unleased(struct client *cl, daos_handle_t oh)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh);

	if (obj == NULL)
		return;
	obj->is_unleased = true;
	dc_obj_put(obj);
}
