/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Fills in vouchers, and redeems them.
 *
 * The question is a change under the voucher's name: a conditional punch of a key that does not exist. An engine that knows the
 * name takes it for a resent request, and repeats the first result. Any other engine finds that the condition fails, and remembers
 * that for the name. So the question changes nothing, needs no space, and works with the engines of all releases.
 *
 * A client lets the engines forget the names that it no longer waits for. If it gives up on a change with a voucher, a *keeper*
 * takes the place of that change in the client's list. That is a struct obj_part without an operation.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/client/obj_client_voucher.h"

#include <stdlib.h>
#include <daos_errno.h>
#include "base/errno_map.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "object/client/obj_client_tx.h"
#include "object/csum/csum_wire.h"
#include "object/obj_split.h"
#include "platform/platform.h"

/* ---- filling in ---- */

void
dc_tx_set_voucher(struct client *cl, daos_handle_t th, struct dc_voucher *voucher)
{
	struct dc_tx *dtx = voucher == NULL ? NULL : dc_hdl2tx(cl, th);

	if (dtx != NULL && dtx->dt_data != NULL)
		((struct obj_tx *)dtx->dt_data)->voucher = voucher;
	dc_tx_put(dtx);
}

void
obj_voucher_sending(const struct obj_op *op)
{
	struct dc_voucher *voucher = op->voucher;

	if (voucher->state == DC_VOUCHER_SENT && op->parts->sent) { /* After op_rename(), the time stays that of the first name. */
		voucher->id.hlc = op->parts->dti.hlc;
		return;
	}
	if (voucher->state == DC_VOUCHER_SENT) /* A mix of two names must not be redeemed. */
		voucher->state = DC_VOUCHER_UNKNOWN;
	voucher->grp = op->parts->grp;
	voucher->oid = op->obj->oid;
	voucher->id = op->parts->dti;
	voucher->sent_ns = plat_boot_ns();
	voucher->state = DC_VOUCHER_SENT;
}

/** Other errors can come before an engine has looked for the name, or from this client. */
static enum dc_voucher_state
state_of_result(int rc)
{
	if (rc == -DER_EXIST || rc == -DER_NONEXIST || rc == -DER_TX_RESTART || rc == -DER_NOSPACE || rc == OBJ_RC_SPLIT ||
	    rc == OBJ_RC_CROWDED)
		return DC_VOUCHER_BLANK;
	return rc == 0 ? DC_VOUCHER_DONE : DC_VOUCHER_UNKNOWN;
}

static bool
awaits_reply(const struct obj_op *op)
{
	return op->voucher->state == DC_VOUCHER_SENT && dtx_id_cmp(&op->voucher->id, &op->parts->dti) == 0;
}

void
obj_voucher_answered(const struct obj_op *op, int rc)
{
	if (awaits_reply(op))
		op->voucher->state = state_of_result(rc);
}

/* ---- keepers ---- */

void
obj_voucher_keep(const struct obj_op *op)
{
	struct obj_client *oc = obj_client_of(op->obj->cl);
	struct obj_part   *keeper;

	if (!awaits_reply(op))
		return;
	keeper = calloc(1, sizeof(*keeper));
	if (keeper == NULL) {
		op->voucher->state = DC_VOUCHER_UNKNOWN;
		return;
	}
	keeper->dti = op->parts->dti;
	keeper->kept_until_ns = op->voucher->sent_ns + oc->resend_ns;
	pthread_mutex_lock(&oc->lock);
	d_list_add(&keeper->link, &op->parts->link);
	pthread_mutex_unlock(&oc->lock);
}

void
obj_keepers_expire(struct obj_client *oc, bool all)
{
	struct obj_part *first;

	while ((first = d_list_first(&oc->changes, struct obj_part, link)) != NULL && first->op == NULL &&
	       (all || plat_boot_ns() > first->kept_until_ns)) {
		d_list_del(&first->link);
		free(first);
	}
}

void
dc_voucher_drop(struct client *cl, const struct dc_voucher *voucher)
{
	struct obj_client *oc = obj_client_of(cl);
	struct obj_part   *part;

	if (voucher->state != DC_VOUCHER_SENT)
		return;
	pthread_mutex_lock(&oc->lock);
	d_list_for_each(part, &oc->changes, link) {
		if (part->op == NULL && dtx_id_cmp(&part->dti, &voucher->id) == 0) {
			d_list_del(&part->link);
			free(part);
			break;
		}
	}
	pthread_mutex_unlock(&oc->lock);
}

/* ---- redeeming ---- */

struct question {
	daos_handle_t            oh;
	const struct dc_voucher *voucher;
	uint64_t                 absent; /* is neither a name of a file nor the number of a chunk, and fits all types of keys */
	daos_key_t               key;
};

static int
prepare_question(struct obj_op *op)
{
	struct question *q = op->args;

	q->absent = 0xff2f00ffff002fffULL;
	d_iov_set(&q->key, &q->absent, sizeof(q->absent));
	obj_op_set_part(op, q->voucher->grp);
	op->part1.dti = q->voucher->id;
	d_list_init(&op->part1.link);
	return 0;
}

static int
fill_question(struct obj_op *op, struct obj_part *part, void *in_)
{
	struct obj_punch_in *in = in_;

	in->dkeys = in->akeys = (struct obj_keys){.nr = 1, .v = &((struct question *)op->args)->key};
	if (op->req_flags & OBJ_RF_CSUM)
		in->keys_sum = obj_csum_keys_sum(&in->dkeys, NULL, &in->akeys);
	return 0;
}

static const struct obj_op_kind question_kind = {
	.opc = OBJ_OPC_PUNCH_AKEY, .changes = true, .borrows_name = true, .prepare = prepare_question, .fill = fill_question};

static int
question_task(tse_task_t *task)
{
	return obj_op_run(task, &question_kind, ((struct question *)dc_task_get_args(task))->oh, DAOS_TX_NONE, DAOS_COND_PUNCH);
}

static int
question_ask(struct client *cl, daos_handle_t coh, const struct dc_voucher *voucher)
{
	struct question q = {.voucher = voucher};
	tse_task_t     *task;
	int             rc = dc_obj_open(cl, &(daos_obj_open_t){.coh = coh, .oid = voucher->oid, .mode = DAOS_OO_RW, .oh = &q.oh});

	if (rc != 0)
		return rc;
	rc = dc_task_create(question_task, NULL, NULL, &task);
	if (rc == 0) {
		*(struct question *)dc_task_get_args(task) = q;
		rc = dc_task_schedule(task, true);
	}
	(void)!dc_hdl_delete(cl, q.oh, DAOS_HTYPE_OBJ);
	return rc;
}

int
dc_voucher_redeem(daos_handle_t coh, struct dc_voucher *voucher)
{
	struct client        *cl = client_current();
	enum dc_voucher_state state;
	int                   rc;

	if (voucher->state != DC_VOUCHER_SENT)
		return 0;
	rc = question_ask(cl, coh, voucher);
	if (daos_rc_is_transient(rc) || rc == -DER_NOMEM)
		return rc;
	state = state_of_result(rc);
	if (state == DC_VOUCHER_BLANK && plat_boot_ns() - voucher->sent_ns > obj_client_of(cl)->resend_ns)
		state = DC_VOUCHER_UNKNOWN;
	dc_voucher_drop(cl, voucher);
	voucher->state = state;
	return 0;
}
