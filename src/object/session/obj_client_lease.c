/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Steps of a lease (obj_lease.c): one request to each member of the group, sent once. */
#define D_LOGFAC LOG_FAC_OBJECT
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"

#include <daos_errno.h>

/** op->best: the version of the map by which the members are counted. */
static int
prepare_lease(struct obj_op *op)
{
	const dc_obj_lease_t *args = op->args;
	struct dc_obj_member  members[DC_OBJ_MEMBER_MAX];
	uint32_t              nr = 0, grp_nr = 0, version = 0;
	int                   rc = obj_grp_nr(op->obj, &grp_nr);

	if (rc == 0 && (grp_nr != 1 || op->obj->ec.data_nr != 0))
		rc = -DER_NOTSUPPORTED;
	if (rc == 0)
		rc = dc_obj_members(op->obj->cl, args->oh, 0, &nr, members, &version);
	if (rc == 0)
		rc = nr == 0 ? -DER_RF : obj_op_set_parts(op, nr);
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		op->parts[i].first = i;
	op->best = version;
	op->req_flags = 0;
	*args->ret_recalled = false;
	return rc;
}

static int
fill_lease(struct obj_op *op, struct obj_part *part, void *in_)
{
	const dc_obj_lease_t *args = op->args;
	struct obj_lease_in  *in = in_;

	(void)part;
	in->step = args->step;
	in->serial = args->serial;
	return in->hdr.map_version == op->best ? 0 : -DER_STALE;
}

static int
answer_lease(struct obj_op *op, struct obj_part *part, void *out, int rc)
{
	const dc_obj_lease_t *args = op->args;

	(void)part;
	*args->ret_recalled |= rc == 0 && ((const struct obj_lease_out *)out)->recalled != 0;
	return rc;
}

static const struct obj_op_kind lease_kind = {
	.opc = OBJ_OPC_LEASE, .prepare = prepare_lease, .fill = fill_lease, .answer = answer_lease};

int
dc_obj_lease_task(tse_task_t *task)
{
	const dc_obj_lease_t *args = dc_task_get_args(task);

	return obj_op_run(task, &lease_kind, args->oh, DAOS_TX_NONE, 0);
}
