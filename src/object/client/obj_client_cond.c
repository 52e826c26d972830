/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The conditions of an update or punch in a transaction, judged by the call that states them.
 *
 * Each condition takes one *probe*: a read that asks whether a key exists after the transaction's own changes. The probes run one
 * after the other. If all conditions hold, the change joins the transaction. Otherwise the call fails, and the transaction goes
 * on. In both cases the probes are among its reads, so its commit fails with -DER_TX_RESTART if an answer is no longer true.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include <daos_errno.h>
#include <stdlib.h>
#include "dc/dc_call.h"
#include "object/csum/csum_client.h"
#include "object/client/obj_client_tx.h"
#include "tse/tse.h"

/** A condition: the akey, or without one the dkey, or without either the object, must exist or must not. */
struct tx_cond {
	daos_key_t *dkey, *akey;
	bool        must_exist;
};

struct judging {
	struct obj_op *op; /**< the change; a reference */
	daos_handle_t  oh, th;
	uint32_t       at, nr;

	/* A probe is a fetch, which has to name a value. This name is valid for integer keys, too. */
	uint64_t   any_name;
	daos_iod_t any_value;

	/* The probe of a whole object lists one dkey. */
	daos_anchor_t   anchor;
	daos_key_desc_t listed;
	uint32_t        listed_nr;
	d_iov_t         listed_iov;
	d_sg_list_t     listed_sgl;

	struct tx_cond conds[];
};

/* ---- a probe ---- */

/** The arguments are those of a fetch. Their extra_arg is the akey that must exist, or NULL if the dkey must. */
static int
prepare_probe(struct obj_op *op)
{
	const daos_obj_rw_t *args = op->args;
	uint32_t             grp = 0;
	int                  rc = obj_dkey_grp(op->obj, args->dkey, &grp);

	if (rc != 0)
		return rc;
	obj_op_set_part(op, grp);
	op->req_flags |= OBJ_RF_SIZE_ONLY;
	op->is_probe = true;
	rc = obj_draft_take_probe(op, args->extra_arg);
	return rc == 0 && (op->req_flags & OBJ_RF_CSUM) ? obj_csum_fetch(op) : rc;
}

static int
fill_probe(struct obj_op *op, struct obj_part *part, void *in_)
{
	const daos_obj_rw_t *args = op->args;
	struct obj_rw_in    *in = in_;

	in->dkey = *args->dkey;
	in->iods = (struct obj_iods){.nr = args->nr, .v = args->iods};
	in->data = op->data;
	return 0;
}

static const struct obj_op_kind probe_kind = {.opc = OBJ_OPC_FETCH, .prepare = prepare_probe, .fill = fill_probe};

/** Ends with 0 if the key exists, and with -DER_NONEXIST if it does not. */
static int
probe_task(tse_task_t *task)
{
	const daos_obj_rw_t *args = dc_task_get_args(task);

	return obj_op_run(task, &probe_kind, args->oh, args->th, 0);
}

/* ---- the conditions of a change, in the order in which an engine judges them ---- */

static void
cond_add(struct judging *j, daos_key_t *dkey, daos_key_t *akey, bool must_exist)
{
	j->conds[j->nr++] = (struct tx_cond){.dkey = dkey, .akey = akey, .must_exist = must_exist};
}

static void
update_conds_list(struct judging *j, const daos_obj_rw_t *args)
{
	uint64_t flags = j->op->conds;

	j->oh = args->oh;
	j->th = args->th;
	if (flags & (DAOS_COND_DKEY_INSERT | DAOS_COND_DKEY_UPDATE))
		cond_add(j, args->dkey, NULL, (flags & DAOS_COND_DKEY_UPDATE) != 0);
	for (uint32_t i = 0; i < args->nr; i++) {
		uint64_t of_akey = flags & DAOS_COND_PER_AKEY ? args->iods[i].iod_flags : flags;

		if ((of_akey & DAOS_COND_AKEY_INSERT) && (flags & DAOS_COND_DKEY_INSERT))
			continue; /* a dkey that does not exist has no akeys */
		if (of_akey & (DAOS_COND_AKEY_INSERT | DAOS_COND_AKEY_UPDATE))
			cond_add(j, args->dkey, &args->iods[i].iod_name, (of_akey & DAOS_COND_AKEY_UPDATE) != 0);
	}
}

static void
punch_conds_list(struct judging *j, const daos_obj_punch_t *args)
{
	uint32_t opc = j->op->kind->opc;

	j->oh = args->oh;
	j->th = args->th;
	if (opc == OBJ_OPC_PUNCH) {
		cond_add(j, NULL, NULL, true);
		j->op->conds = 0; /* the commit would demand that each redundancy group has a part of the object */
	}
	for (uint32_t i = 0; opc == OBJ_OPC_PUNCH_DKEY && i < args->akey_nr; i++)
		cond_add(j, &args->dkey[i], NULL, true);
	for (uint32_t i = 0; opc == OBJ_OPC_PUNCH_AKEY && i < args->akey_nr; i++)
		cond_add(j, args->dkey, &args->akeys[i], true);
}

static uint32_t
keys_named(const struct obj_op *op)
{
	if (op->kind->opc == OBJ_OPC_UPDATE)
		return 1 + ((const daos_obj_rw_t *)op->args)->nr;
	return op->kind->opc == OBJ_OPC_PUNCH ? 1 : ((const daos_obj_punch_t *)op->args)->akey_nr;
}

/* ---- judging ---- */

static void
judging_end(struct judging *j, int rc)
{
	struct obj_op *op = j->op;

	free(j);
	if (op->task != NULL) /* NULL: its scheduler has cancelled it */
		tse_task_complete(op->task, rc == 0 ? obj_tx_change(op->tx, op) : rc);
	obj_op_put(op);
}

static void judging_go_on(struct judging *j);

static int
probe_ended(tse_task_t *task, void *arg)
{
	struct judging       *j = *(struct judging **)arg;
	const struct tx_cond *cond = &j->conds[j->at++];
	int                   rc = task->dt_result;

	if (cond->dkey == NULL && rc == 0 && j->listed_nr == 0)
		rc = -DER_NONEXIST;
	else if (cond->dkey == NULL && rc == -DER_KEY2BIG)
		rc = 0;
	if (!cond->must_exist && rc == 0)
		rc = -DER_EXIST;
	else if (!cond->must_exist && rc == -DER_NONEXIST)
		rc = 0;
	if (rc == 0 && j->op->task != NULL)
		judging_go_on(j);
	else
		judging_end(j, rc);
	return 0;
}

static void
probe_args_fill(struct judging *j, const struct tx_cond *cond, void *args)
{
	if (cond->dkey != NULL) {
		j->any_value = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
		d_iov_set(&j->any_value.iod_name, &j->any_name, sizeof(j->any_name));
		*(daos_obj_rw_t *)args = (daos_obj_rw_t){
			.oh = j->oh, .th = j->th, .dkey = cond->dkey, .nr = 1, .iods = &j->any_value, .extra_arg = cond->akey};
		return;
	}
	j->listed_nr = 1;
	d_iov_set(&j->listed_iov, &j->any_name, sizeof(j->any_name));
	j->listed_sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &j->listed_iov};
	*(daos_obj_list_t *)args = (daos_obj_list_t){
		.oh = j->oh, .th = j->th, .nr = &j->listed_nr, .kds = &j->listed, .sgl = &j->listed_sgl, .anchor = &j->anchor};
}

/** Starts the next probe, or ends the call if there is none. */
static void
judging_go_on(struct judging *j)
{
	const struct tx_cond *cond = &j->conds[j->at];
	tse_task_t           *probe;
	int                   rc;

	if (j->at == j->nr) {
		judging_end(j, 0);
		return;
	}
	rc = dc_task_create_part(cond->dkey != NULL ? probe_task : dc_obj_list_dkey_task, j->op->task, &probe);
	if (rc == 0 && (rc = tse_task_register_comp_cb(probe, probe_ended, &j, sizeof(j))) != 0)
		dc_task_free(probe);
	if (rc != 0) {
		judging_end(j, rc);
		return;
	}
	probe_args_fill(j, cond, dc_task_get_args(probe));
	(void)dc_task_schedule(probe, true); /* errors come to probe_ended() */
}

int
obj_tx_conds_judge(struct obj_op *op)
{
	struct judging *j;
	int             rc = obj_tx_may_change(op->tx);

	j = rc != 0 ? NULL : calloc(1, sizeof(*j) + keys_named(op) * sizeof(j->conds[0]));
	if (j == NULL) {
		rc = rc != 0 ? rc : -DER_NOMEM;
		tse_task_complete(op->task, rc);
		return rc;
	}
	j->op = op;
	op->ref++;
	if (op->kind->opc == OBJ_OPC_UPDATE)
		update_conds_list(j, op->args);
	else
		punch_conds_list(j, op->args);
	judging_go_on(j);
	return 0;
}
