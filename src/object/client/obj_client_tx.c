/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Transactions on the client. Changes are kept here, with copies of their keys and values, until daos_tx_commit() sends all of
 * them in one request. Reads show them, too (obj_client_own.c, obj_client_draft.c). The first read chooses the epoch;
 * the others see the container as of then, or -DER_TX_RESTART when something they need has changed since. The commit names what
 * was read, and fails likewise if that is not the newest state any more. So does that of a transaction which only reads: epochs
 * are of several clocks, and at its own it may see a change that was begun after the end of one that it does not see.
 *
 * The probe of a condition (obj_client_cond.c) uses the transaction's epoch if there is one, but does not choose it. A transaction
 * that only makes conditional changes therefore restarts only when one of their dkeys changes.
 *
 * Invariants, checked by obj_tx_check_invariants():
 *  1. The list `ops` holds the writes in the order in which the application made them. The list `reads` holds the reads.
 *  2. A transaction that was committed or aborted accepts no operation. One that was told to restart accepts none until it does.
 *  3. A transaction does not change while its commit is in flight, because the commit borrows its operations.
 *
 * tests/unit/object/tx_test.c covers the order of the writes and the changes of state.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "base/invariants.h"
#include "base/list.h"
#include "container/cont_client_fence.h"
#include "dc/dc_call.h"
#include "tse/tse.h"
#include "object/csum/csum_client.h"

#include <daos_api.h>
#include <daos_errno.h>
#include <stdlib.h>
#include "base/iov.h"
#include "base/planted.h"
#include "base/release.h"
#include "object/obj_check.h"
#include "object/client/obj_client_tx.h"
#include "object/client/obj_place.h"

static void
tx_check(const struct obj_tx *tx)
{
	D_ASSERT(tx->nr <= OBJ_TX_OP_NR_MAX && tx->bytes <= OBJ_TX_BYTES_MAX);
	D_ASSERT(tx->nr > 0 || (d_list_empty(&tx->ops) && d_list_empty(&tx->reads)));
	D_ASSERT(!tx->read_only || d_list_empty(&tx->ops));
}

/* ---- life ---- */

/** The caller holds the transaction's lock. */
static void
obj_tx_check_invariants(const struct obj_tx *tx)
{
	const d_list_t *lists[] = {&tx->ops, &tx->reads};
	const uint32_t  nr_max = 32;
	uint32_t        nr = 0;

	for (uint32_t i = 0; i < ARRAY_NR(lists); i++) {
		for (const d_list_t *link = lists[i]->next; link != lists[i] && nr < nr_max; link = link->next, nr++) {
			const struct tx_op *op = d_list_entry(link, struct tx_op, link);

			D_ASSERT((op->op.kind == OBJ_TX_READ) == (lists[i] == &tx->reads));
			D_ASSERT(op->obj != NULL && atomic_load(&op->ref) > 0);
		}
	}
	D_ASSERT(nr == MIN_OF(tx->nr, nr_max));
	D_ASSERT(tx->state != TX_COMMITTING || tx->nr > 0);
}

void
obj_tx_op_put(struct tx_op *op)
{
	if (atomic_fetch_sub(&op->ref, 1) > 1)
		return;
	dc_obj_put(op->obj);
	free(op->mem);
	free(op);
}

static void
ops_free(d_list_t *ops)
{
	struct tx_op *op;

	while ((op = d_list_first(ops, struct tx_op, link)) != NULL) {
		d_list_del(&op->link);
		obj_tx_op_put(op);
	}
}

static void
tx_clear(struct obj_tx *tx)
{
	ops_free(&tx->ops);
	ops_free(&tx->reads);
	tx->nr = 0;
	tx->bytes = 0;
	tx->epoch = 0;
}

static void
tx_free(void *data)
{
	struct obj_tx *tx = data;

	tx_clear(tx);
	pthread_mutex_destroy(&tx->lock);
	free(tx);
}

static int
end_task(tse_task_t *task, int rc)
{
	tse_task_complete(task, rc);
	return rc;
}

int
dc_tx_open_task(tse_task_t *task)
{
	const daos_tx_open_t *args = dc_task_get_args(task);
	struct client        *cl = dc_task2client(task);
	struct dc_cont       *cont = dc_hdl2cont(cl, args->coh);
	struct obj_tx        *tx;
	int                   rc;

	if (cont == NULL)
		return end_task(task, -DER_NO_HDL);
	tx = calloc(1, sizeof(*tx));
	if (tx == NULL) {
		dc_cont_put(cont);
		return end_task(task, -DER_NOMEM);
	}
	pthread_mutex_init(&tx->lock, NULL);
	tx->read_only = (args->flags & DAOS_TF_RDONLY) != 0;
	tx->cond_at_commit = (args->flags & DAOS_TF_COND_AT_COMMIT) != 0 || d_compat_3480b63();
	d_list_init(&tx->ops);
	d_list_init(&tx->reads);
	rc = dc_tx_insert(cl, cont, 0, tx, tx_free, args->th);
	if (rc != 0)
		tx_free(tx);
	dc_cont_put(cont);
	return end_task(task, rc);
}

/** What a call returns in a state, instead of being carried out. */
struct refusal {
	int use, commit, abort, restart;
};

/** Those of public DAOS, except that a transaction which has not ended can always be aborted or restarted, and in TX_RESTARTS. */
static const struct refusal refusals[] = {
	[TX_COMMITTING] = {.use = -DER_NO_PERM, .commit = -DER_INPROGRESS, .abort = -DER_NO_PERM, .restart = -DER_NO_PERM},
	[TX_COMMITTED] = {.use = -DER_NO_PERM, .commit = -DER_ALREADY, .abort = -DER_NO_PERM, .restart = -DER_NO_PERM},
	[TX_ABORTED] = {.use = -DER_NO_PERM, .commit = -DER_NO_PERM, .abort = -DER_ALREADY, .restart = -DER_NO_PERM},
	[TX_RESTARTS] = {.use = -DER_TX_RESTART, .commit = -DER_TX_RESTART},
	[TX_FAILED] = {.use = -DER_NO_PERM, .commit = -DER_NO_PERM},
};

static const struct refusal refusals_of_3480b63[] = {
	[TX_COMMITTING] = {.use = -DER_NO_PERM, .commit = -DER_NO_PERM, .abort = -DER_NO_PERM, .restart = -DER_NO_PERM},
	[TX_COMMITTED] = {.use = -DER_NO_PERM, .commit = -DER_NO_PERM, .abort = -DER_NO_PERM, .restart = -DER_NO_PERM},
	[TX_ABORTED] = {.use = -DER_NO_PERM, .commit = -DER_NO_PERM, .restart = -DER_NO_PERM},
	[TX_RESTARTS] = {.use = -DER_TX_RESTART, .commit = -DER_TX_RESTART},
	[TX_FAILED] = {.use = -DER_TX_RESTART, .commit = -DER_TX_RESTART},
};

static const struct refusal *
refusal_of(const struct obj_tx *tx)
{
	return tx->state != TX_OPEN && d_compat_3480b63() ? &refusals_of_3480b63[tx->state] : &refusals[tx->state];
}

static int
usable(const struct obj_tx *tx)
{
	return refusal_of(tx)->use;
}

/** Release d558e95 refused to abort a transaction that has to restart, so its programs may still restart one afterwards. */
static enum tx_state
state_after_abort(const struct obj_tx *tx)
{
	return (tx->state == TX_RESTARTS || tx->state == TX_FAILED) && !d_compat_3480b63() ? TX_FAILED : TX_ABORTED;
}

/** For abort and restart: what was done so far is forgotten. The handle of a snapshot has nothing to forget, and never fails. */
static int
tx_reset(tse_task_t *task, daos_handle_t th, enum tx_state state)
{
	struct dc_tx  *dtx = dc_hdl2tx(dc_task2client(task), th);
	struct obj_tx *tx = dtx == NULL ? NULL : dtx->dt_data;
	int            rc = state == TX_OPEN ? -DER_NO_PERM : 0;

	if (dtx == NULL)
		return end_task(task, -DER_NO_HDL);
	if (tx != NULL) {
		pthread_mutex_lock(&tx->lock);
		rc = state == TX_OPEN ? refusal_of(tx)->restart : refusal_of(tx)->abort;
		if (rc == 0) {
			tx_clear(tx);
			tx->state = state == TX_OPEN ? TX_OPEN : state_after_abort(tx);
		}
		pthread_mutex_unlock(&tx->lock);
	}
	dc_tx_put(dtx);
	return end_task(task, rc);
}

int
dc_tx_abort_task(tse_task_t *task)
{
	return tx_reset(task, ((daos_tx_abort_t *)dc_task_get_args(task))->th, TX_ABORTED);
}

int
dc_tx_restart_task(tse_task_t *task)
{
	return tx_reset(task, ((daos_tx_restart_t *)dc_task_get_args(task))->th, TX_OPEN);
}

int
dc_tx_close_task(tse_task_t *task)
{
	struct dc_tx  *dtx = dc_hdl2tx(dc_task2client(task), ((daos_tx_close_t *)dc_task_get_args(task))->th);
	struct obj_tx *tx = dtx == NULL ? NULL : dtx->dt_data;
	bool           commits = false;

	if (tx != NULL) {
		pthread_mutex_lock(&tx->lock);
		commits = tx->state == TX_COMMITTING;
		pthread_mutex_unlock(&tx->lock);
	}
	dc_tx_put(dtx);
	return commits && !d_compat_3480b63() ? end_task(task, -DER_BUSY) : dc_tx_close(task);
}

int
dc_tx_hdl2epoch(struct client *cl, daos_handle_t th, daos_epoch_t *ret_epoch)
{
	struct dc_tx  *dtx;
	struct obj_tx *tx;
	int            rc = dc_tx_epoch(cl, th, NULL, ret_epoch);

	if (rc != -DER_UNINIT || (dtx = dc_hdl2tx(cl, th)) == NULL)
		return rc;
	tx = dtx->dt_data;
	pthread_mutex_lock(&tx->lock);
	if (!d_list_empty(&tx->reads)) {
		*ret_epoch = tx->epoch != 0 ? tx->epoch : d_list_first(&tx->reads, struct tx_op, link)->op.epoch;
		rc = 0;
	}
	pthread_mutex_unlock(&tx->lock);
	dc_tx_put(dtx);
	return rc;
}

/* ---- taking operations ---- */

static uint64_t
op_bytes(const struct obj_tx_op *op)
{
	uint64_t bytes =
		op->dkey.iov_len + op->data.iov_len + op->iods.nr * sizeof(daos_iod_t) + op->akeys.nr * sizeof(daos_key_t) + 32;

	for (uint32_t i = 0; i < op->iods.nr; i++)
		bytes += op->iods.v[i].iod_name.iov_len + 16 +
			 (op->iods.v[i].iod_type == DAOS_IOD_ARRAY ? op->iods.v[i].iod_nr * sizeof(daos_recx_t) : 0);
	for (uint32_t i = 0; i < op->akeys.nr; i++)
		bytes += op->akeys.v[i].iov_len;
	return bytes;
}

static void *
take(char **at, const void *src, size_t bytes)
{
	char *dst = *at;

	if (bytes > 0)
		memcpy(dst, src, bytes);
	*at += align_up(bytes, 8);
	return dst;
}

static void
take_iov(char **at, d_iov_t *iov)
{
	d_iov_set(iov, take(at, iov->iov_buf, iov->iov_len), iov->iov_len);
}

/** Makes what @op refers to its own. */
static int
op_own(struct tx_op *op)
{
	struct obj_tx_op *o = &op->op;
	uint64_t          bytes = op_bytes(o) + 8ull * (3 + 2ull * o->iods.nr + o->akeys.nr);
	char             *at = malloc(bytes);

	if (at == NULL)
		return -DER_NOMEM;
	op->mem = at;
	o->iods.v = take(&at, o->iods.v, o->iods.nr * sizeof(daos_iod_t));
	o->akeys.v = take(&at, o->akeys.v, o->akeys.nr * sizeof(daos_key_t));
	take_iov(&at, &o->dkey);
	take_iov(&at, &o->data);
	for (uint32_t i = 0; i < o->akeys.nr; i++)
		take_iov(&at, &o->akeys.v[i]);
	for (uint32_t i = 0; i < o->iods.nr; i++) {
		daos_iod_t *iod = &o->iods.v[i];

		take_iov(&at, &iod->iod_name);
		if (iod->iod_type == DAOS_IOD_ARRAY)
			iod->iod_recxs = take(&at, iod->iod_recxs, iod->iod_nr * sizeof(daos_recx_t));
	}
	D_ASSERT(at <= op->mem + bytes);
	return 0;
}

/** Under the lock. */
static int
op_add(struct obj_tx *tx, d_list_t *list, struct dc_obj *obj, enum obj_route route, uint32_t grp, struct obj_tx_op from)
{
	struct tx_op *op = calloc(1, sizeof(*op));
	int           rc = op == NULL ? -DER_NOMEM : 0;

	if (rc == 0 && (tx->nr == OBJ_TX_OP_NR_MAX || tx->bytes + from.data.iov_len > OBJ_TX_BYTES_MAX))
		rc = -DER_OVERFLOW;
	if (rc == 0) {
		from.oid = (daos_unit_oid_t){.id_pub = obj->oid, .id_shard = grp};
		op->op = from;
		rc = op_own(op);
	}
	if (rc != 0) {
		free(op);
		return rc;
	}
	op->ref = 1;
	op->obj = obj;
	op->assumes_unsplit = route == OBJ_ROUTE_UNSPLIT;
	dc_obj_get(obj);
	d_list_add_tail(&op->link, list);
	tx->nr++;
	tx->bytes += from.data.iov_len;
	return 0;
}

static int
add_update(struct obj_tx *tx, const struct obj_op *op)
{
	const daos_obj_rw_t *args = op->args;
	struct obj_tx_op     one = {.kind = OBJ_TX_UPDATE, .dkey = *args->dkey, .data = op->data, .iods = {args->nr, args->iods}};

	one.conds = op->conds | (op->req_flags & OBJ_RF_QUIET ? OBJ_TX_QUIET : 0);
	return op_add(tx, &tx->ops, op->obj, op->route, op->part1.grp, one);
}

/** Of the object, of dkeys or akeys: as prepared for a request to each group. */
static int
add_punch(struct obj_tx *tx, const struct obj_op *op)
{
	const daos_obj_punch_t *args = op->args;
	struct obj_tx_op        one = {.kind = OBJ_TX_PUNCH, .conds = op->conds};
	int                     rc = 0;

	if (op->kind->opc == OBJ_OPC_PUNCH_AKEY) {
		one.dkey = *args->dkey;
		one.akeys = (struct obj_keys){.nr = args->akey_nr, .v = args->akeys};
		return op_add(tx, &tx->ops, op->obj, op->route, op->part1.grp, one);
	}
	for (uint32_t p = 0; p < op->part_nr; p++) {
		const struct obj_part *part = &op->parts[p];

		if (op->kind->opc == OBJ_OPC_PUNCH)
			rc = op_add(tx, &tx->ops, op->obj, op->route, part->grp, one);
		for (uint32_t i = 0; i < part->nr && rc == 0; i++) {
			one.dkey = ((daos_key_t *)op->buf)[part->first + i];
			rc = op_add(tx, &tx->ops, op->obj, op->route, part->grp, one);
		}
		if (rc != 0)
			return rc;
	}
	return 0;
}

static int
change_refusal(const struct obj_tx *tx)
{
	return tx->read_only ? -DER_NO_PERM : usable(tx);
}

int
obj_tx_may_change(struct dc_tx *dtx)
{
	struct obj_tx *tx = dtx->dt_data;
	int            rc;

	pthread_mutex_lock(&tx->lock);
	rc = change_refusal(tx);
	pthread_mutex_unlock(&tx->lock);
	return rc;
}

bool
obj_tx_conds_are_due(const struct obj_op *op)
{
	return op->conds != 0 && !((const struct obj_tx *)op->tx->dt_data)->cond_at_commit;
}

int
obj_tx_change(struct dc_tx *dtx, struct obj_op *op)
{
	struct obj_tx *tx = dtx->dt_data;
	int            rc;

	if (op->req_flags & (OBJ_RF_AT_END | OBJ_RF_BEYOND))
		return -DER_INVAL;
	pthread_mutex_lock(&tx->lock);
	rc = change_refusal(tx);
	if (rc == 0)
		rc = op->kind->opc == OBJ_OPC_UPDATE ? add_update(tx, op) : add_punch(tx, op);
	tx_check(tx);
	D_CHECK_INVARIANTS(obj_tx_check_invariants(tx));
	pthread_mutex_unlock(&tx->lock);
	return rc;
}

/* ---- reading ---- */

bool
obj_tx_op_meets(const struct obj_tx_op *change, const struct dc_obj *obj, const daos_key_t *dkey)
{
	return memcmp(&change->oid.id_pub, &obj->oid, sizeof(obj->oid)) == 0 &&
	       (dkey == NULL || change->dkey.iov_len == 0 || d_iov_equal(&change->dkey, dkey));
}

/** A dkey is always fetched at the epoch of its first fetch, which a probe may have chosen for itself. 0: the engine chooses. */
static daos_epoch_t
look_epoch(const struct obj_tx *tx, const struct obj_op *op)
{
	const daos_key_t   *dkey = op->kind->opc == OBJ_OPC_FETCH ? ((const daos_obj_rw_t *)op->args)->dkey : NULL;
	const struct tx_op *read;

	if (tx->cond_at_commit || obj_dkey_check(op->obj->oid, dkey) != 0)
		return tx->epoch;
	d_list_for_each(read, &tx->reads, link)
		if (read->op.conds == 0 && read->op.dkey.iov_len > 0 && obj_tx_op_meets(&read->op, op->obj, dkey))
			return read->op.epoch;
	return tx->epoch;
}

int
obj_tx_look(struct dc_tx *dtx, struct obj_op *op)
{
	struct obj_tx *tx = dtx->dt_data;
	int            rc;

	pthread_mutex_lock(&tx->lock);
	tx_check(tx);
	rc = usable(tx);
	op->epoch = look_epoch(tx, op);
	pthread_mutex_unlock(&tx->lock);
	op->req_flags |= OBJ_RF_TX;
	return rc;
}

static bool
is_read(const struct obj_tx *tx, const struct obj_tx_op *what)
{
	const struct tx_op *op;

	d_list_for_each(op, &tx->reads, link)
		if (memcmp(&op->op.oid, &what->oid, sizeof(what->oid)) == 0 && op->op.epoch == what->epoch &&
		    d_iov_equal(&op->op.dkey, &what->dkey))
			return true;
	return false;
}

int
obj_tx_looked(struct dc_tx *dtx, struct obj_op *op, struct obj_part *part, daos_epoch_t epoch, int rc)
{
	struct obj_tx   *tx = dtx->dt_data;
	struct obj_tx_op what = {.kind = OBJ_TX_READ, .epoch = epoch, .oid = {.id_pub = op->obj->oid, .id_shard = part->grp}};

	if (op->kind->opc == OBJ_OPC_TX) /* its commit, which reads nothing new */
		return rc;
	if (rc == -DER_EP_OLD) /* it took so long that its view was reclaimed */
		rc = -DER_TX_RESTART;
	if (op->kind->opc == OBJ_OPC_FETCH)
		what.dkey = *((daos_obj_rw_t *)op->args)->dkey;
	pthread_mutex_lock(&tx->lock);
	if (tx->state == TX_COMMITTING || tx->state == TX_COMMITTED) { /* without this read */
		rc = -DER_NO_PERM;
	} else if (rc == -DER_TX_RESTART) {
		tx->state = tx->state == TX_OPEN ? TX_RESTARTS : tx->state;
	} else {
		tx->epoch = tx->epoch == 0 && !op->is_probe ? epoch : tx->epoch;
		op->epoch = epoch;
		if (!is_read(tx, &what) && op_add(tx, &tx->reads, op->obj, op->route, part->grp, what) != 0)
			rc = -DER_NOMEM;
	}
	pthread_mutex_unlock(&tx->lock);
	return rc;
}

int
dc_tx_guard(struct client *cl, daos_handle_t th, daos_handle_t oh, const daos_key_t *dkey)
{
	struct obj_tx_op guard = {.kind = OBJ_TX_READ, .conds = DAOS_COND_DKEY_FETCH, .epoch = DAOS_EPOCH_MAX, .dkey = *dkey};
	struct dc_tx    *dtx = dc_hdl2tx(cl, th);
	struct dc_obj   *obj = dc_hdl2obj(cl, oh);
	struct obj_tx   *tx = dtx == NULL ? NULL : dtx->dt_data;
	uint32_t         grp = 0;
	int              rc = tx == NULL || obj == NULL ? -DER_NO_HDL : obj_split_holder(&obj, dkey);

	if (rc == 0)
		rc = obj_dkey_grp(obj, dkey, &grp);
	if (rc == 0) {
		pthread_mutex_lock(&tx->lock);
		rc = usable(tx);
		if (rc == 0)
			rc = op_add(tx, &tx->reads, obj, OBJ_ROUTE_PLAIN, grp, guard);
		pthread_mutex_unlock(&tx->lock);
	}
	if (obj != NULL)
		dc_obj_put(obj);
	dc_tx_put(dtx);
	return rc;
}

/* ---- split objects ---- */

void
dc_tx_set_split_role(struct client *cl, daos_handle_t th, enum dc_split_role role)
{
	struct dc_tx  *dtx = dc_hdl2tx(cl, th);
	struct obj_tx *tx = dtx == NULL ? NULL : dtx->dt_data;

	if (tx != NULL && d_list_empty(&tx->ops)) /* The commit goes to the leader of the first change. */
		tx->split_role = role;
	dc_tx_put(dtx);
}

/** Returns the operation after @op that assumes no split, or NULL. NULL for @op means the first one. Reads follow changes. */
static struct tx_op *
next_unsplit(struct obj_tx *tx, const struct tx_op *op)
{
	d_list_t *link = op == NULL ? tx->ops.next : op->link.next;

	for (; link != &tx->reads; link = link == &tx->ops ? tx->reads.next : link->next)
		if (link != &tx->ops && d_list_entry(link, struct tx_op, link)->assumes_unsplit)
			return d_list_entry(link, struct tx_op, link);
	return NULL;
}

bool
obj_tx_assumes_unsplit(struct dc_tx *dtx, const struct dc_obj *head)
{
	struct obj_tx      *tx = dtx->dt_data;
	const struct tx_op *op = NULL;

	pthread_mutex_lock(&tx->lock);
	do
		op = next_unsplit(tx, op);
	while (op != NULL && !obj_tx_op_meets(&op->op, head, NULL));
	pthread_mutex_unlock(&tx->lock);
	return op != NULL;
}

/** The transaction is being committed, so it does not change. */
int
obj_tx_unsplit_heads(struct dc_tx *dtx, struct dc_obj ***ret_heads, uint32_t *ret_nr)
{
	struct obj_tx  *tx = dtx->dt_data;
	struct dc_obj **heads = calloc(tx->nr, sizeof(struct dc_obj *));
	uint32_t        nr = 0;

	if (heads == NULL)
		return -DER_NOMEM;
	for (struct tx_op *op = next_unsplit(tx, NULL); op != NULL; op = next_unsplit(tx, op)) {
		uint32_t i = 0;

		while (i < nr && heads[i] != op->obj)
			i++;
		if (i < nr)
			continue;
		dc_obj_get(op->obj);
		heads[nr++] = op->obj;
	}
	*ret_heads = heads;
	*ret_nr = nr;
	return 0;
}

/* ---- commit ---- */

/** @op is a member of a struct tx_op. */
static struct obj_tx_op
op_to_send(const struct obj_tx_op *op)
{
	struct obj_tx_op sent = *op;

	if (CONTAINER_OF(op, struct tx_op, op)->assumes_unsplit)
		sent.conds |= OBJ_TX_UNSPLIT;
	return sent;
}

static int
op_cmp(const void *a, const void *b)
{
	const struct obj_tx_op *x = *(struct obj_tx_op *const *)a, *y = *(struct obj_tx_op *const *)b;

	return memcmp(&x->oid, &y->oid, sizeof(x->oid));
}

/** By group, that of the first change before the others; within a group in the order they were made, reads first. */
static int
ops_sorted(const struct obj_tx *tx, struct obj_op *op)
{
	const struct obj_tx_op  *first = &d_list_first(&tx->ops, struct tx_op, link)->op;
	const struct obj_tx_op **ptrs = calloc(tx->nr, sizeof(*ptrs)), **tmp = calloc(tx->nr, sizeof(*tmp));
	struct obj_tx_op        *v = calloc(tx->nr, sizeof(*v));
	struct tx_op            *own;
	uint32_t                 nr = 0, at = 0;

	if (ptrs == NULL || tmp == NULL || v == NULL) {
		free(ptrs);
		free(tmp);
		free(v);
		return -DER_NOMEM;
	}
	d_list_for_each(own, &tx->reads, link)
		ptrs[nr++] = &own->op;
	d_list_for_each(own, &tx->ops, link)
		ptrs[nr++] = &own->op;
	memcpy(tmp, ptrs, nr * sizeof(*tmp));
	qsort(tmp, nr, sizeof(*tmp), op_cmp);
	for (uint32_t i = 0; i < nr; i++) /* the deciding group */
		if (op_cmp(&ptrs[i], &first) == 0)
			v[at++] = op_to_send(ptrs[i]);
	for (uint32_t g = 0; g < nr; g++) {
		if (op_cmp(&tmp[g], &first) == 0 || (g > 0 && op_cmp(&tmp[g], &tmp[g - 1]) == 0))
			continue;
		for (uint32_t i = 0; i < nr; i++)
			if (op_cmp(&ptrs[i], &tmp[g]) == 0)
				v[at++] = op_to_send(ptrs[i]);
	}
	free(ptrs);
	free(tmp);
	D_ASSERT(nr == tx->nr && at == nr);
	op->buf = v;
	op->part_nr = 1;
	obj_op_set_part(op, v[0].oid.id_shard);
	op->part1.nr = nr;
	return 0;
}

static int
prepare_commit(struct obj_op *op)
{
	static const uint32_t role_flags[] = {[DC_SPLIT_OFFERS] = OBJ_RF_OFFERS_SPLIT, [DC_SPLIT_DECLINES] = OBJ_RF_DECLINES_SPLIT};
	const struct obj_tx  *tx = op->tx->dt_data;
	int                   rc = ops_sorted(tx, op);

	op->voucher = tx->voucher;
	if (d_list_first(&tx->ops, struct tx_op, link)->assumes_unsplit)
		op->req_flags |= role_flags[tx->split_role];
	return rc == 0 && (op->req_flags & OBJ_RF_CSUM) ? obj_csum_commit(op, op->buf, op->part1.nr) : rc;
}

/** The decider would wait for a group that is out of service, and the other groups would wait with it. Errors: RF | DATA_LOSS */
static int
groups_check(const struct obj_tx *tx)
{
	const struct tx_op *own;
	struct obj_where    where;

	d_list_for_each(own, &tx->ops, link) {
		int rc = obj_grp_where(own->obj, own->op.oid.id_shard, OBJ_LEADER, &where);

		if (rc == -DER_RF || rc == -DER_DATA_LOSS)
			return rc;
	}
	return 0;
}

static int
fill_commit(struct obj_op *op, struct obj_part *part, void *in_)
{
	struct obj_tx_in *in = in_;
	int               rc = groups_check(op->tx->dt_data);

	in->ops = (struct obj_tx_ops){.nr = part->nr, .v = op->buf};
	in->decided_at = op->obj->decided_at;
	in->cell_bytes = (uint32_t)op->obj->cont->dc_props.ec_cell_bytes;
	for (uint32_t i = 0; rc == 0 && i < part->nr; i++) /* The caller has checked only the first object that changes. */
		if (in->ops.v[i].kind != OBJ_TX_READ)
			rc = dc_cont_fence_check(op->obj->cont, in->ops.v[i].oid.id_pub, &(uint64_t){0});
	return rc;
}

static int
answer_commit(struct obj_op *op, struct obj_part *part, void *out, int rc)
{
	(void)part;
	if (rc == 0)
		op->tx->dt_epoch = ((struct obj_tx_out *)out)->hdr.epoch;
	return rc;
}

static int
finish_commit(struct obj_op *op, int rc)
{
	struct obj_tx *tx = op->tx->dt_data;

	pthread_mutex_lock(&tx->lock);
	D_CHECK_INVARIANTS(obj_tx_check_invariants(tx));
	if (rc == 0)
		tx->state = TX_COMMITTED;
	else
		tx->state = rc == -DER_TX_RESTART ? TX_FAILED : TX_ABORTED;
	pthread_mutex_unlock(&tx->lock);
	return rc;
}

void
obj_tx_commit_ended(struct dc_tx *dtx)
{
	struct obj_tx *tx = dtx->dt_data;

	pthread_mutex_lock(&tx->lock);
	if (tx->state == TX_COMMITTING)
		tx->state = TX_OPEN;
	pthread_mutex_unlock(&tx->lock);
}

static const struct obj_op_kind commit_kind = {.opc = OBJ_OPC_TX,
					       .changes = true,
					       .prepare = prepare_commit,
					       .fill = fill_commit,
					       .answer = answer_commit,
					       .finish = finish_commit};

/* ---- commit without changes: a round for each object, a part for each of its groups ---- */

/** In obj_op.buf, by group. What they refer to is the transaction's. */
struct reads {
	uint32_t         nr, done_nr;
	struct dc_obj  **objs; /**< behind v */
	struct obj_tx_op v[];
};

static void
reads_next(struct obj_op *op)
{
	struct reads *reads = op->buf;

	dc_obj_get(reads->objs[reads->done_nr]);
	dc_obj_put(op->obj);
	op->obj = reads->objs[reads->done_nr];
	for (op->part_nr = 0; reads->done_nr < reads->nr; reads->done_nr++) {
		daos_unit_oid_t oid = reads->v[reads->done_nr].oid;

		if (memcmp(&oid.id_pub, &op->obj->oid, sizeof(oid.id_pub)) != 0)
			break;
		if (op->part_nr == 0 || op->parts[op->part_nr - 1].grp != oid.id_shard)
			op->parts[op->part_nr++] = (struct obj_part){.op = op, .grp = oid.id_shard, .first = reads->done_nr};
		op->parts[op->part_nr - 1].nr++;
	}
}

static int
prepare_confirm(struct obj_op *op)
{
	const struct obj_tx *tx = op->tx->dt_data;
	struct obj_tx_op   **sorted = calloc(tx->nr, sizeof(struct obj_tx_op *));
	struct reads        *reads = calloc(1, sizeof(*reads) + tx->nr * (sizeof(reads->v[0]) + sizeof(struct dc_obj *)));
	struct tx_op        *read;

	op->buf = reads;
	op->req_flags = OBJ_RF_TX;
	if (sorted == NULL || reads == NULL || obj_op_set_parts(op, tx->nr) != 0) {
		free(sorted);
		return -DER_NOMEM;
	}
	reads->objs = (struct dc_obj **)(reads->v + tx->nr);
	d_list_for_each(read, &tx->reads, link)
		sorted[reads->nr++] = &read->op;
	qsort(sorted, reads->nr, sizeof(struct obj_tx_op *), op_cmp);
	for (uint32_t i = 0; i < reads->nr; i++) {
		reads->v[i] = op_to_send(sorted[i]);
		reads->objs[i] = CONTAINER_OF(sorted[i], struct tx_op, op)->obj;
	}
	free(sorted);
	reads_next(op);
	return 0;
}

static int
fill_confirm(struct obj_op *op, struct obj_part *part, void *in)
{
	((struct obj_tx_in *)in)->ops = (struct obj_tx_ops){.nr = part->nr, .v = ((struct reads *)op->buf)->v + part->first};
	return 0;
}

static int
finish_confirm(struct obj_op *op, int rc)
{
	const struct reads *reads = op->buf;

	if (rc != 0 || reads->done_nr == reads->nr)
		return finish_commit(op, rc);
	reads_next(op);
	return OBJ_OP_NEXT;
}

static const struct obj_op_kind confirm_kind = {
	.opc = OBJ_OPC_TX, .prepare = prepare_confirm, .fill = fill_confirm, .finish = finish_confirm};

int
dc_tx_commit_task(tse_task_t *task)
{
	const daos_tx_commit_t *args = dc_task_get_args(task);
	struct dc_tx           *dtx;
	struct obj_tx          *tx;
	struct dc_obj          *obj = NULL;
	bool                    changes;
	int                     rc;

	if (tse_task_get_priv_internal(task) != NULL) /* another try */
		return obj_op_run_on(task, &commit_kind, NULL, NULL);
	dtx = dc_hdl2tx(dc_task2client(task), args->th);
	tx = dtx == NULL ? NULL : dtx->dt_data;
	if (tx == NULL) { /* the handle of a snapshot has nothing to commit */
		rc = dtx == NULL ? -DER_NO_HDL : 0;
		dc_tx_put(dtx);
		return end_task(task, rc);
	}
	pthread_mutex_lock(&tx->lock);
	rc = refusal_of(tx)->commit;
	changes = !d_list_empty(&tx->ops);
	if (rc == 0 && !changes && (tx->nr <= 1 || D_PLANTED(D_PLANTED_UNCONFIRMED))) /* one read is of one moment */
		tx->state = TX_COMMITTED;
	else if (rc == 0)
		obj = d_list_first(changes ? &tx->ops : &tx->reads, struct tx_op, link)->obj;
	if (obj != NULL)
		tx->state = TX_COMMITTING;
	pthread_mutex_unlock(&tx->lock);
	if (obj != NULL) {
		dc_obj_get(obj);
		return obj_op_run_on(task, changes ? &commit_kind : &confirm_kind, obj, dtx);
	}
	dc_tx_put(dtx);
	return end_task(task, rc);
}
