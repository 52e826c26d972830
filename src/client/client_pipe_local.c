/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Pipelines in containers whose values engines cannot read. The client lists some dkeys, fetches all of them at once, and judges
 * them as object/server/obj_server_pipe.c does. A batch goes into the answer whole or not at all, since only a list's end has
 * an anchor: one that does not fit is listed again, shorter.
 */
#define D_LOGFAC LOG_FAC_CLIENT
#include <daos_api.h>
#include <stdckdint.h>
#include <stdlib.h>
#include "base/iov.h"
#include "client/client_internal.h"
#include "object/client/obj_client.h"
#include "object/obj_pipe.h"

#define BATCH_NR_MAX       128u
#define KEYS_BYTES         (32u << 10)
#define ROW_BYTES_MAX      (1u << 20)
#define SINGLE_BYTES_GUESS 64u

struct local_pipe;

struct local_row {
	struct local_pipe  *lp;
	struct obj_pipe_row row;
	bool                matches;
	daos_iod_t         *iods; /**< these four: one for each descriptor of the call, in one allocation */
	d_sg_list_t        *sgls;
	d_iov_t            *values;
	uint64_t           *sizes;
	char               *buf;
};

struct local_pipe {
	tse_task_t                *task;
	const daos_pipeline_run_t *run;
	const struct obj_pipe     *pipe;
	client_part_cb_t           done;
	void                      *done_arg;
	uint32_t                   sum_nr, room_nr; /**< of the call */
	struct obj_pipe_sum        sums[OBJ_PIPE_FILTER_MAX];
	/* the answer so far */
	uint32_t         found_nr;
	uint64_t         key_bytes, data_bytes;
	struct d_sgl_pos key_pos, data_pos;
	/* the batch */
	uint32_t         nr, nr_max, pending_nr;
	int              rc;
	daos_anchor_t    anchor; /**< behind it */
	d_iov_t          keys;
	d_sg_list_t      keys_sgl;
	daos_key_desc_t  kds[BATCH_NR_MAX];
	struct local_row rows[BATCH_NR_MAX];
};

static void batch_begin(struct local_pipe *lp);

static void
pipe_end(struct local_pipe *lp, int rc)
{
	const daos_pipeline_run_t *run = lp->run;

	D_ASSERT(lp->pending_nr == 0 && lp->found_nr <= lp->room_nr);
	if (rc == 0 && lp->found_nr > 0)
		rc = d_sgl_set_data_bytes(run->sgl_keys, lp->key_bytes);
	if (rc == 0 && lp->found_nr > 0 && run->sgl_recx != NULL)
		rc = d_sgl_set_data_bytes(run->sgl_recx, lp->data_bytes);
	if (rc == 0)
		dc_obj_pipe_results(&(dc_obj_pipe_t){run, lp->pipe}, lp->found_nr, lp->sums);
	for (uint32_t i = 0; i < BATCH_NR_MAX; i++) {
		free(lp->rows[i].iods);
		free(lp->rows[i].buf);
	}
	lp->done(lp->done_arg, rc);
	free(lp->keys.iov_buf);
	free(lp);
}

/* ---- the answer ---- */

/** With sums one example is enough. */
static bool
wants_row(const struct local_pipe *lp, uint32_t found_nr)
{
	return lp->sum_nr == 0 || (found_nr == 0 && lp->room_nr > 0);
}

static uint64_t
row_bytes(const struct obj_pipe_row *row)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < row->nr; i++)
		bytes += row->values[i].iov_len;
	return bytes;
}

/** Judge the rows. Returns 0 if those that are wanted fit; else how long the key or the values of the first are that do not. */
static uint64_t
batch_judge(struct local_pipe *lp)
{
	uint64_t key_bytes = lp->key_bytes, data_bytes = lp->data_bytes;
	uint32_t found_nr = lp->found_nr;

	for (struct local_row *r = lp->rows; r < lp->rows + lp->nr; r++) {
		r->matches = obj_pipe_matches(lp->pipe, &r->row);
		if (!r->matches || !wants_row(lp, found_nr))
			continue;
		key_bytes += r->row.dkey.iov_len;
		data_bytes += row_bytes(&r->row);
		if (data_bytes > d_sgl_buf_bytes(lp->run->sgl_recx))
			return row_bytes(&r->row);
		if (++found_nr > lp->room_nr || key_bytes > d_sgl_buf_bytes(lp->run->sgl_keys))
			return r->row.dkey.iov_len;
	}
	return 0;
}

static int
row_answer(struct local_pipe *lp, const struct obj_pipe_row *row)
{
	const daos_pipeline_run_t *run = lp->run;
	int                        rc = d_sgl_copy_in(run->sgl_keys, &lp->key_pos, row->dkey.iov_buf, row->dkey.iov_len);

	D_ASSERT(lp->found_nr < lp->room_nr);
	for (uint32_t i = 0; i < row->nr && rc == 0; i++) {
		rc = d_sgl_copy_in(run->sgl_recx, &lp->data_pos, row->values[i].iov_buf, row->values[i].iov_len);
		if (run->recx_size != NULL)
			run->recx_size[lp->found_nr * row->nr + i] = row->sizes[i];
	}
	run->kds[lp->found_nr++] = (daos_key_desc_t){.kd_key_len = row->dkey.iov_len};
	lp->key_bytes += row->dkey.iov_len;
	lp->data_bytes += row_bytes(row);
	return rc;
}

/** Returns an error, 0: the call has its answer, or 1: go on. */
static int
batch_take(struct local_pipe *lp)
{
	const daos_pipeline_run_t *run = lp->run;
	uint64_t                   need = batch_judge(lp);
	int                        rc = 0;

	if (need != 0 && lp->found_nr > 0)
		return 0;
	if (need != 0) {
		run->kds[0].kd_key_len = need;
		lp->nr_max = lp->nr / 2;
		return lp->nr_max > 0 ? 1 : -DER_KEY2BIG;
	}
	for (const struct local_row *r = lp->rows; r < lp->rows + lp->nr && rc == 0; r++) {
		if (r->matches && lp->sum_nr > 0)
			obj_pipe_sums_add(lp->pipe, &r->row, lp->sums);
		if (r->matches && wants_row(lp, lp->found_nr))
			rc = row_answer(lp, &r->row);
	}
	if (run->stats != NULL && run->dkey == NULL)
		run->stats->nr_dkeys += lp->nr;
	*run->anchor = lp->anchor;
	return rc != 0 ? rc : !daos_anchor_is_eof(run->anchor) && (lp->sum_nr > 0 || lp->found_nr < lp->room_nr);
}

/* ---- a batch ---- */

static void
pending_drop(struct local_pipe *lp, int rc)
{
	D_ASSERT(lp->pending_nr > 0);
	if (lp->rc == 0)
		lp->rc = rc;
	if (--lp->pending_nr > 0)
		return;
	rc = lp->rc != 0 ? lp->rc : batch_take(lp);
	if (rc == 1)
		batch_begin(lp);
	else
		pipe_end(lp, rc);
}

static uint64_t
records_of(const daos_iod_t *iod)
{
	uint64_t nr = iod->iod_type != DAOS_IOD_ARRAY;

	for (uint32_t i = 0; iod->iod_type == DAOS_IOD_ARRAY && i < iod->iod_nr; i++)
		nr += iod->iod_recxs[i].rx_nr;
	return nr;
}

static void row_fetched(void *arg, int rc);

/** With room for records of r->sizes; holes stay zeroes. */
static int
row_fetch(struct local_row *r)
{
	const daos_pipeline_run_t *run = r->lp->run;
	daos_obj_fetch_t           args = {
			  .th = run->th, .oh = run->oh, .dkey = &r->row.dkey, .nr = r->row.nr, .iods = r->iods, .sgls = r->sgls};
	uint64_t                   total = 0, bytes;

	for (uint32_t i = 0; i < r->row.nr; i++)
		if (ckd_mul(&bytes, r->sizes[i], records_of(&run->iods[i])) || bytes > ROW_BYTES_MAX ||
		    (total += bytes) > ROW_BYTES_MAX)
			return -DER_REC2BIG;
	free(r->buf);
	r->buf = calloc(1, total + 1);
	if (r->buf == NULL)
		return -DER_NOMEM;
	total = 0;
	for (uint32_t i = 0; i < r->row.nr; total += r->values[i++].iov_len) {
		r->iods[i] = run->iods[i];
		r->iods[i].iod_size = DAOS_REC_ANY;
		d_iov_set(&r->values[i], r->buf + total, r->sizes[i] * records_of(&run->iods[i]));
		r->sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &r->values[i]};
	}
	return client_part_start(r->lp->task, dc_obj_fetch_task, &args, sizeof(args), row_fetched, r);
}

static void
row_fetched(void *arg, int rc)
{
	struct local_row *r = arg;
	bool              grown = false;

	for (uint32_t i = 0; i < r->row.nr; i++) {
		grown |= r->iods[i].iod_size > r->sizes[i];
		r->sizes[i] = rc == 0 ? r->iods[i].iod_size : MAX_OF(r->iods[i].iod_size, r->sizes[i]);
		r->values[i].iov_len = r->sizes[i] * records_of(&r->iods[i]);
	}
	if (rc == -DER_REC2BIG && grown && (rc = row_fetch(r)) == 0)
		return;
	pending_drop(r->lp, rc);
}

static int
row_begin(struct local_pipe *lp, struct local_row *r, daos_key_t dkey)
{
	uint32_t nr = *lp->run->nr_iods;

	if (r->iods == NULL)
		r->iods = calloc(nr + 1, sizeof(*r->iods) + sizeof(*r->sgls) + sizeof(*r->values) + sizeof(*r->sizes));
	if (r->iods == NULL)
		return -DER_NOMEM;
	r->lp = lp;
	r->sgls = (d_sg_list_t *)(r->iods + nr);
	r->values = (d_iov_t *)(r->sgls + nr);
	r->sizes = (uint64_t *)(r->values + nr);
	r->row = (struct obj_pipe_row){.dkey = dkey, .nr = nr, .iods = lp->run->iods, .values = r->values, .sizes = r->sizes};
	for (uint32_t i = 0; i < nr; i++)
		r->sizes[i] =
			MAX_OF(lp->run->iods[i].iod_size, lp->run->iods[i].iod_type == DAOS_IOD_ARRAY ? 1ul : SINGLE_BYTES_GUESS);
	return nr == 0 ? 0 : row_fetch(r);
}

/** @keys: lp->nr of them, as long as lp->kds say. */
static void
rows_begin(struct local_pipe *lp, char *keys)
{
	int rc = 0;

	D_ASSERT(lp->pending_nr == 0 && lp->nr <= BATCH_NR_MAX);
	lp->pending_nr = 1;
	for (uint32_t i = 0; i < lp->nr && rc == 0; keys += lp->kds[i++].kd_key_len) {
		lp->pending_nr++;
		rc = row_begin(lp, &lp->rows[i], (daos_key_t){keys, lp->kds[i].kd_key_len, lp->kds[i].kd_key_len});
		lp->pending_nr -= rc != 0 || *lp->run->nr_iods == 0;
	}
	pending_drop(lp, rc);
}

static int
keys_grow(struct local_pipe *lp, uint64_t bytes)
{
	free(lp->keys.iov_buf);
	d_iov_set(&lp->keys, malloc(bytes), bytes);
	return lp->keys.iov_buf == NULL ? -DER_NOMEM : 0;
}

static void
batch_listed(void *arg, int rc)
{
	struct local_pipe *lp = arg;

	if (rc == 0)
		rows_begin(lp, lp->keys.iov_buf);
	else if (rc == -DER_KEY2BIG && lp->kds[0].kd_key_len > lp->keys.iov_buf_len &&
		 (rc = keys_grow(lp, lp->kds[0].kd_key_len)) == 0)
		batch_begin(lp);
	else
		pipe_end(lp, rc);
}

static void
batch_begin(struct local_pipe *lp)
{
	daos_obj_list_t args = {
		.oh = lp->run->oh, .th = lp->run->th, .nr = &lp->nr, .kds = lp->kds, .sgl = &lp->keys_sgl, .anchor = &lp->anchor};
	int             rc;

	lp->anchor = *lp->run->anchor;
	lp->nr = lp->sum_nr > 0 ? lp->nr_max : MIN_OF(lp->nr_max, lp->room_nr - lp->found_nr);
	lp->keys_sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &lp->keys};
	D_ASSERT(lp->nr > 0);
	rc = client_part_start(lp->task, dc_obj_list_dkey_task, &args, sizeof(args), batch_listed, lp);
	if (rc != 0)
		pipe_end(lp, rc);
}

int
client_pipe_local(tse_task_t *task, const daos_pipeline_run_t *run, const struct obj_pipe *pipe, client_part_cb_t done, void *arg)
{
	struct local_pipe *lp = calloc(1, sizeof(*lp));

	if (lp == NULL || keys_grow(lp, KEYS_BYTES) != 0) {
		free(lp);
		return -DER_NOMEM;
	}
	lp->task = task;
	lp->run = run;
	lp->pipe = pipe;
	lp->done = done;
	lp->done_arg = arg;
	lp->sum_nr = pipe->filter_nr - pipe->cond_nr;
	lp->room_nr = run->nr_kds == NULL ? 0 : *run->nr_kds;
	lp->nr_max = BATCH_NR_MAX;
	D_ASSERT(lp->sum_nr <= ARRAY_NR(lp->sums));
	obj_pipe_sums_init(pipe, lp->sums);
	if (run->stats != NULL &&
	    (run->dkey != NULL || (run->anchor->da_type == DAOS_ANCHOR_TYPE_ZERO && run->anchor->da_shard == 0)))
		*run->stats = (daos_pipeline_stats_t){0};
	if (daos_anchor_is_eof(run->anchor)) {
		pipe_end(lp, 0);
	} else if (run->dkey == NULL) {
		batch_begin(lp);
	} else {
		lp->nr = 1;
		lp->kds[0].kd_key_len = run->dkey->iov_len;
		lp->anchor.da_type = DAOS_ANCHOR_TYPE_EOF;
		rows_begin(lp, run->dkey->iov_buf);
	}
	return 0;
}
