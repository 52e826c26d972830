/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which keys and extents are there for a transaction that has changed some? Only the server can tell: it has the order of lists,
 * and knows what a punch leaves. So each such look brings the changes along that were made before it began, without their
 * values: the draft (vos/vos_draft.h).
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include <daos_errno.h>
#include <stdlib.h>
#include "object/client/obj_client_tx.h"

#define COND_OP_NR 2u /**< for the dkey, and for akeys */

struct obj_draft {
	uint32_t          nr;    /**< of ops */
	struct obj_tx_op *ops;   /**< by group, then in their order, which their epochs count */
	daos_key_t       *akeys; /**< of conditions */
	uint32_t          held_nr;
	struct tx_op     *held[]; /**< what ops point to: the transaction may end before its look */
};

static uint32_t
changes_count(const struct obj_tx *tx, const struct dc_obj *obj, const daos_key_t *dkey)
{
	const struct tx_op *own;
	uint32_t            nr = 0;

	d_list_for_each(own, &tx->ops, link)
		nr += obj_tx_op_meets(&own->op, obj, dkey);
	return nr;
}

bool
obj_has_draft(struct dc_obj *obj, daos_handle_t th)
{
	struct dc_tx  *dtx = daos_handle_is_valid(th) ? dc_hdl2tx(obj->cl, th) : NULL;
	struct obj_tx *tx = dtx == NULL ? NULL : dtx->dt_data;
	bool           has = false;

	if (tx != NULL) {
		pthread_mutex_lock(&tx->lock);
		has = changes_count(tx, obj, NULL) > 0;
		pthread_mutex_unlock(&tx->lock);
	}
	dc_tx_put(dtx);
	return has;
}

static int
op_cmp(const void *a, const void *b)
{
	const struct obj_tx_op *x = a, *y = b;

	if (x->oid.id_shard != y->oid.id_shard)
		return x->oid.id_shard < y->oid.id_shard ? -1 : 1;
	return (x->epoch > y->epoch) - (x->epoch < y->epoch);
}

/** Under the lock of the transaction, which has @nr such changes. */
static int
draft_make(struct obj_op *op, const struct obj_tx *tx, const daos_key_t *dkey, uint32_t nr)
{
	struct obj_draft *draft = calloc(1, sizeof(*draft) + nr * sizeof(struct tx_op *));
	struct tx_op     *own;

	op->draft = draft;
	if (draft == NULL || (draft->ops = calloc((size_t)nr + COND_OP_NR, sizeof(*draft->ops))) == NULL)
		return -DER_NOMEM;
	d_list_for_each(own, &tx->ops, link) {
		const struct obj_tx_op *from = &own->op;

		if (!obj_tx_op_meets(from, op->obj, dkey))
			continue;
		atomic_fetch_add(&own->ref, 1);
		draft->held[draft->held_nr++] = own;
		draft->ops[draft->nr++] = (struct obj_tx_op){.kind = from->kind,
							     .oid = from->oid,
							     .epoch = draft->held_nr,
							     .dkey = from->dkey,
							     .iods = from->iods,
							     .akeys = from->akeys};
	}
	D_ASSERT(draft->nr == nr);
	return 0;
}

static int
draft_take(struct obj_op *op, const daos_key_t *dkey)
{
	struct obj_tx *tx = op->tx->dt_data;
	uint32_t       nr;
	int            rc;

	D_ASSERT(op->draft == NULL && !op->kind->changes);
	pthread_mutex_lock(&tx->lock);
	nr = changes_count(tx, op->obj, dkey);
	rc = nr == 0 ? 0 : draft_make(op, tx, dkey, nr);
	pthread_mutex_unlock(&tx->lock);
	return rc;
}

static void
draft_sort(struct obj_draft *draft)
{
	qsort(draft->ops, draft->nr, sizeof(*draft->ops), op_cmp);
}

int
obj_draft_take(struct obj_op *op, const daos_key_t *dkey)
{
	int rc = op->tx == NULL ? 0 : draft_take(op, dkey);

	if (rc == 0 && op->draft != NULL)
		draft_sort(op->draft);
	return rc;
}

int
obj_draft_take_conds(struct obj_op *op)
{
	const daos_obj_rw_t *args = op->args;
	struct obj_tx_op     cond = {.kind = OBJ_TX_READ, .oid.id_shard = op->part1.grp, .dkey = *args->dkey};
	int                  rc = op->conds == 0 ? 0 : draft_take(op, args->dkey);

	if (rc != 0 || op->draft == NULL)
		return rc;
	if (op->conds & DAOS_COND_DKEY_FETCH)
		op->draft->ops[op->draft->nr++] = cond;
	cond.akeys.v = op->draft->akeys = calloc(args->nr, sizeof(daos_key_t));
	if (cond.akeys.v == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < args->nr; i++)
		if ((op->conds & DAOS_COND_PER_AKEY ? args->iods[i].iod_flags : op->conds) & DAOS_COND_AKEY_FETCH)
			cond.akeys.v[cond.akeys.nr++] = args->iods[i].iod_name;
	if (cond.akeys.nr > 0)
		op->draft->ops[op->draft->nr++] = cond;
	draft_sort(op->draft);
	return 0;
}

int
obj_draft_take_probe(struct obj_op *op, daos_key_t *akey)
{
	const daos_key_t *dkey = ((const daos_obj_rw_t *)op->args)->dkey;
	struct obj_tx    *tx = op->tx->dt_data;
	int               rc;

	pthread_mutex_lock(&tx->lock);
	rc = draft_make(op, tx, dkey, changes_count(tx, op->obj, dkey));
	pthread_mutex_unlock(&tx->lock);
	if (rc != 0)
		return rc;
	op->draft->ops[op->draft->nr++] = (struct obj_tx_op){
		.kind = OBJ_TX_READ, .oid.id_shard = op->part1.grp, .dkey = *dkey, .akeys = {.nr = akey != NULL, .v = akey}};
	draft_sort(op->draft);
	return 0;
}

void
obj_draft_put(const struct obj_draft *draft, struct obj_hdr *hdr)
{
	struct obj_tx_op *at = draft->ops, *end = at + draft->nr;

	while (at < end && at->oid.id_shard != hdr->oid.id_shard)
		at++;
	hdr->draft = (struct obj_tx_ops){.v = at};
	for (; at < end && at->oid.id_shard == hdr->oid.id_shard; at++)
		hdr->draft.nr++;
	if (hdr->draft.nr > 0)
		hdr->flags |= OBJ_RF_DRAFT;
}

void
obj_draft_free(struct obj_draft *draft)
{
	for (uint32_t i = 0; i < draft->held_nr; i++)
		obj_tx_op_put(draft->held[i]);
	free(draft->ops);
	free(draft->akeys);
	free(draft);
}
