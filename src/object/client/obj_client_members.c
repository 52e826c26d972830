/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What each member of a redundancy group has itself: for comparing them. */
#define D_LOGFAC LOG_FAC_OBJECT
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"

#include <daos_errno.h>

int
dc_obj_members(struct client *cl, daos_handle_t oh, uint32_t grp, uint32_t *ret_nr, struct dc_obj_member *ret_members,
	       uint32_t *ret_version)
{
	struct dc_obj   *obj = dc_hdl2obj(cl, oh);
	struct obj_where where;
	int              rc = 0;

	if (obj == NULL)
		return -DER_NO_HDL;
	*ret_version = dc_pool_map_version(obj->cont->dc_pool);
	for (*ret_nr = 0; rc == 0 && *ret_nr < DC_OBJ_MEMBER_MAX; *ret_nr += rc == 0) {
		rc = obj_grp_where(obj, grp, OBJ_MEMBER | *ret_nr, &where);
		if (rc == 0)
			ret_members[*ret_nr] = (struct dc_obj_member){.rank = where.rank, .tgt_idx = where.tgt_idx};
	}
	dc_obj_put(obj);
	return rc == -DER_RF ? 0 : rc;
}

int
dc_obj_look_at(struct client *cl, daos_handle_t oh, uint32_t member, daos_epoch_t epoch)
{
	struct dc_obj *obj = dc_hdl2obj(cl, oh);

	if (obj == NULL)
		return -DER_NO_HDL;
	D_ASSERT(member < DC_OBJ_MEMBER_MAX && epoch != 0);
	obj->own = true;
	obj->own_member = member;
	obj->own_epoch = epoch;
	dc_obj_put(obj);
	return 0;
}

/* ---- settling ---- */

static int
prepare_settle(struct obj_op *op)
{
	const dc_obj_settle_t *args = op->args;
	daos_epoch_t           snap = op->obj->cont->dc_snap;

	op->obj->own = false; /* it goes to the leader, whoever was looked at before */
	op->req_flags |= OBJ_RF_OWN;
	op->epoch = snap != 0 ? MIN_OF(snap, *args->epoch) : *args->epoch == DAOS_EPOCH_MAX ? 0
											    : *args->epoch;
	obj_op_set_part(op, args->grp);
	return 0;
}

/** A query of nothing but the newest change. */
static int
fill_settle(struct obj_op *op, struct obj_part *part, void *in)
{
	(void)op;
	(void)part;
	((struct obj_query_in *)in)->query = 0;
	return 0;
}

static int
answer_settle(struct obj_op *op, struct obj_part *part, void *out, int rc)
{
	(void)part;
	if (rc == 0)
		*((dc_obj_settle_t *)op->args)->epoch = ((struct obj_query_out *)out)->hdr.epoch;
	return rc;
}

static const struct obj_op_kind settle_kind = {
	.opc = OBJ_OPC_QUERY_KEY, .prepare = prepare_settle, .fill = fill_settle, .answer = answer_settle};

int
dc_obj_settle_task(tse_task_t *task)
{
	const dc_obj_settle_t *args = dc_task_get_args(task);

	return obj_op_run(task, &settle_kind, args->oh, DAOS_TX_NONE, 0);
}
