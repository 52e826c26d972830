/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A transaction fetches from a dkey that it has changed. The server knows nothing of that, so it gets another question: without
 * the values that were replaced, whose old size must not matter. Then the changes are laid over its answer, in their order.
 * Conditions are judged by the server, through a draft (obj_client_draft.c): it alone knows what punches have left of a key.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include <daos_errno.h>
#include <stdlib.h>
#include "base/iov.h"
#include "object/obj_check.h"
#include "object/client/obj_client_tx.h"
#include "object/obj_pack.h"

/** A value of the fetch, as it is being put together. */
struct value {
	daos_iod_t     *iod;
	d_sg_list_t    *sgl;    /**< NULL: sizes alone */
	uint32_t        old_nr; /**< so many of its changes are replaced by later ones */
	bool            asked;  /**< what the server has shows */
	struct obj_run *runs;
	uint32_t        run_nr;
};

struct obj_own {
	daos_obj_rw_t *args; /**< the program's */
	daos_obj_rw_t  asked;
	uint32_t       nr;
	struct value   values[];
};

/* ---- the changes of a value ---- */

static bool
meets_dkey(const struct obj_tx_op *change, const struct obj_op *op)
{
	return change->oid.id_shard == op->part1.grp && obj_tx_op_meets(change, op->obj, ((const daos_obj_rw_t *)op->args)->dkey);
}

static bool
punches(const struct obj_tx_op *change, const daos_key_t *akey)
{
	bool hit = change->akeys.nr == 0;

	for (uint32_t i = 0; i < change->akeys.nr; i++)
		hit |= d_iov_equal(&change->akeys.v[i], akey);
	return change->kind == OBJ_TX_PUNCH && hit;
}

/** @from NULL: a punch. @nr: of the changes before. */
typedef int (*change_fn_t)(struct value *v, uint32_t nr, const daos_iod_t *from, const char *src);

static int
changes_each(const struct obj_op *op, struct value *v, change_fn_t fn)
{
	const struct obj_tx *tx = op->tx->dt_data;
	const struct tx_op  *own;
	uint32_t             nr = 0;
	int                  rc = 0;

	d_list_for_each(own, &tx->ops, link) {
		uint64_t off = 0, bytes = 0;

		if (rc != 0 || !meets_dkey(&own->op, op))
			continue;
		if (punches(&own->op, &v->iod->iod_name))
			rc = fn(v, nr++, NULL, NULL);
		for (uint32_t i = 0; i < own->op.iods.nr && rc == 0; i++, off += bytes) {
			const daos_iod_t *from = &own->op.iods.v[i];

			rc = obj_iod_bytes(from, &bytes);
			if (rc == 0 && d_iov_equal(&from->iod_name, &v->iod->iod_name) && from->iod_type == v->iod->iod_type)
				rc = fn(v, nr++, from, (const char *)own->op.data.iov_buf + off);
		}
	}
	return rc;
}

/* ---- the question ---- */

static int
change_note(struct value *v, uint32_t nr, const daos_iod_t *from, const char *src)
{
	if (from == NULL || from->iod_type == DAOS_IOD_SINGLE) {
		v->old_nr = nr;
		v->asked = false;
	}
	return 0;
}

static bool
dkey_is_changed(const struct obj_op *op)
{
	const struct obj_tx *tx = op->tx->dt_data;
	const struct tx_op  *own;

	d_list_for_each(own, &tx->ops, link)
		if (meets_dkey(&own->op, op))
			return true;
	return false;
}

static int
value_ask(const struct obj_op *op, struct value *v, daos_obj_rw_t *asked)
{
	int rc = changes_each(op, v, change_note);

	if (rc != 0 || !v->asked)
		return rc;
	if (v->sgl != NULL)
		asked->sgls[asked->nr] = *v->sgl;
	asked->iods[asked->nr++] = *v->iod;
	return 0;
}

static int
question_make(struct obj_op *op, bool sizes_only)
{
	daos_obj_rw_t  *args = op->args;
	struct obj_own *own = calloc(1, sizeof(*own) + args->nr * sizeof(struct value));
	int             rc;

	if (own == NULL)
		return -DER_NOMEM;
	op->own = own;
	*own = (struct obj_own){.args = args, .asked.dkey = args->dkey, .nr = args->nr};
	own->asked.iods = calloc(args->nr, sizeof(daos_iod_t));
	own->asked.sgls = calloc(args->nr, sizeof(d_sg_list_t));
	if (own->asked.iods == NULL || own->asked.sgls == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < args->nr; i++) {
		own->values[i] = (struct value){.iod = &args->iods[i], .sgl = sizes_only ? NULL : &args->sgls[i], .asked = true};
		rc = value_ask(op, &own->values[i], &own->asked);
		if (rc != 0)
			return rc;
	}
	if (own->asked.nr == 0) /* some size: a request has a value */
		own->asked.iods[own->asked.nr++] = args->iods[0];
	if (op->draft != NULL) /* it has them */
		op->conds = 0;
	op->args = &own->asked;
	return 0;
}

int
obj_own_ask(struct obj_op *op, bool sizes_only)
{
	struct obj_tx *tx = op->tx->dt_data;
	int            rc = obj_draft_take_conds(op);

	pthread_mutex_lock(&tx->lock);
	if (rc == 0 && dkey_is_changed(op))
		rc = question_make(op, sizes_only);
	pthread_mutex_unlock(&tx->lock);
	return rc;
}

/* ---- the answer ---- */

int
obj_own_found(struct obj_own *own, const struct obj_rw_out *out)
{
	const struct obj_run *runs = (const struct obj_run *)out->runs.v;
	uint32_t              at = 0;

	for (struct value *v = own->values; v < own->values + own->nr; v++) {
		uint32_t nr = v->asked ? out->run_nrs.v[at++] : 0;

		if (nr == 0)
			continue;
		D_ASSERT(v->runs == NULL);
		v->runs = malloc(nr * sizeof(*runs));
		if (v->runs == NULL)
			return -DER_NOMEM;
		memcpy(v->runs, runs, nr * sizeof(*runs));
		v->run_nr = nr;
		runs += nr;
	}
	return 0;
}

/** As much as there is room for. @src NULL: zeros. */
static void
bytes_put(const d_sg_list_t *sgl, uint64_t off, const char *src, uint64_t len)
{
	uint64_t begin = 0;

	for (uint32_t i = 0; i < sgl->sg_nr; begin += sgl->sg_iovs[i++].iov_buf_len) {
		uint64_t lo = MAX_OF(off, begin), hi = MIN_OF(off + len, begin + sgl->sg_iovs[i].iov_buf_len);

		if (lo < hi && src != NULL)
			memcpy((char *)sgl->sg_iovs[i].iov_buf + (lo - begin), src + (lo - off), hi - lo);
		else if (lo < hi)
			memset((char *)sgl->sg_iovs[i].iov_buf + (lo - begin), 0, hi - lo);
	}
}

static void
run_append(struct value *v, uint64_t lo, uint64_t hi)
{
	if (lo < hi && v->run_nr > 0 && obj_runs_end(v->runs, v->run_nr) == lo)
		v->runs[v->run_nr - 1].len += hi - lo;
	else if (lo < hi)
		v->runs[v->run_nr++] = (struct obj_run){lo, hi - lo};
}

/** @src NULL: a hole. What the buffer had of the value there becomes zeros. */
static int
range_put(struct value *v, uint64_t off, const char *src, uint64_t len)
{
	struct obj_run *old = v->runs, *runs = malloc(((size_t)v->run_nr + 2) * sizeof(*runs));
	uint32_t        old_nr = v->run_nr;

	if (runs == NULL)
		return -DER_NOMEM;
	v->runs = runs;
	v->run_nr = 0;
	for (uint32_t i = 0; i < old_nr; i++) {
		uint64_t end = old[i].off + old[i].len, lo = MAX_OF(old[i].off, off), hi = MIN_OF(end, off + len);

		run_append(v, old[i].off, MIN_OF(end, off));
		if (src == NULL && lo < hi)
			bytes_put(v->sgl, lo, NULL, hi - lo);
	}
	if (src != NULL) {
		bytes_put(v->sgl, off, src, len);
		run_append(v, off, off + len);
	}
	for (uint32_t i = 0; i < old_nr; i++)
		run_append(v, MAX_OF(old[i].off, off + len), old[i].off + old[i].len);
	free(old);
	return 0;
}

/** What @recx shares with those that are asked for. */
static int
extent_put(struct value *v, const daos_recx_t *recx, const char *src)
{
	uint64_t rsize = v->iod->iod_size, begin = 0;
	int      rc = 0;

	for (uint32_t i = 0; i < v->iod->iod_nr && rc == 0; begin += v->iod->iod_recxs[i++].rx_nr) {
		const daos_recx_t *to = &v->iod->iod_recxs[i];
		uint64_t           lo = MAX_OF(recx->rx_idx, to->rx_idx);
		uint64_t           hi = MIN_OF(recx->rx_idx + recx->rx_nr, to->rx_idx + to->rx_nr);

		if (lo < hi)
			rc = range_put(v, (begin + lo - to->rx_idx) * rsize, src == NULL ? NULL : src + (lo - recx->rx_idx) * rsize,
				       (hi - lo) * rsize);
	}
	return rc;
}

static int
change_put(struct value *v, uint32_t nr, const daos_iod_t *from, const char *src)
{
	uint64_t bytes;
	int      rc;

	if (nr < v->old_nr || from == NULL)
		return 0;
	if (from->iod_size > 0 && v->iod->iod_size > 0 && from->iod_size != v->iod->iod_size)
		return -DER_INVAL; /* as the commit would say */
	v->iod->iod_size = MAX_OF(v->iod->iod_size, from->iod_size);
	if (v->sgl == NULL || v->iod->iod_size == 0)
		return 0;
	if (from->iod_type == DAOS_IOD_SINGLE)
		return range_put(v, 0, src, from->iod_size);
	rc = obj_iod_bytes(v->iod, &bytes); /* no offset overflows */
	for (uint32_t i = 0; i < from->iod_nr && rc == 0; src += from->iod_recxs[i++].rx_nr * from->iod_size)
		rc = extent_put(v, &from->iod_recxs[i], from->iod_size == 0 ? NULL : src);
	return rc;
}

static int
value_show(const struct value *v, daos_iom_t *iom)
{
	if (v->sgl == NULL)
		return 0;
	v->sgl->sg_nr_out = 0;
	if (v->run_nr > 0 && d_sgl_set_data_bytes(v->sgl, obj_runs_end(v->runs, v->run_nr)) != 0)
		return -DER_REC2BIG;
	return iom == NULL ? 0 : obj_runs_to_iom(v->iod, v->iod->iod_size, v->runs, v->run_nr, iom);
}

int
obj_own_answer(struct obj_op *op, int server_rc)
{
	struct obj_tx  *tx = op->tx->dt_data;
	struct obj_own *own = op->own;
	int             rc = 0;

	if (server_rc != 0 && server_rc != -DER_REC2BIG) /* that one comes with all sizes */
		return server_rc;
	pthread_mutex_lock(&tx->lock);
	for (uint32_t i = 0, at = 0; i < own->nr && rc == 0; i++) {
		struct value *v = &own->values[i];

		v->iod->iod_size = v->asked ? own->asked.iods[at++].iod_size : 0;
		rc = changes_each(op, v, change_put);
	}
	pthread_mutex_unlock(&tx->lock);
	rc = rc != 0 ? rc : server_rc;
	for (uint32_t i = 0; i < own->nr && rc == 0; i++)
		rc = value_show(&own->values[i], own->args->ioms == NULL ? NULL : &own->args->ioms[i]);
	return rc;
}

void
obj_own_free(struct obj_own *own)
{
	for (uint32_t i = 0; i < own->nr; i++)
		free(own->values[i].runs);
	free(own->asked.iods);
	free(own->asked.sgls);
	free(own);
}
