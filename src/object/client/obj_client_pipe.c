/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Pipelines on the client: redundancy groups one after the other, as dkeys are listed. What is summed up needs all of them, so a
 * call with sums returns at the end alone; else it returns as soon as something was found.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"

#include <stdlib.h>
#include <daos_api.h>
#include <daos_errno.h>
#include "base/iov.h"
#include "object/obj_check.h"
#include "object/obj_pack.h"

static const struct obj_pipe *
pipe_of(const struct obj_op *op)
{
	return ((const dc_obj_pipe_t *)op->args)->pipe;
}

static const daos_pipeline_run_t *
run_of(const struct obj_op *op)
{
	return ((const dc_obj_pipe_t *)op->args)->run;
}

static bool
has_sums(const struct obj_op *op)
{
	return pipe_of(op)->filter_nr > pipe_of(op)->cond_nr;
}

static int
check_args(const dc_obj_pipe_t *args, daos_obj_id_t oid)
{
	const daos_pipeline_run_t *run = args->run;
	uint32_t                   sum_nr = args->pipe->filter_nr - args->pipe->cond_nr;
	uint32_t                   kd_nr = run->nr_kds == NULL ? 0 : *run->nr_kds;

	if (run->anchor == NULL || run->anchor->da_type > DAOS_ANCHOR_TYPE_EOF || run->nr_iods == NULL ||
	    (*run->nr_iods > 0 && run->iods == NULL) || (kd_nr == 0 && sum_nr == 0))
		return -DER_INVAL;
	if (kd_nr > 0 && (run->kds == NULL || run->sgl_keys == NULL || (*run->nr_iods > 0 && run->sgl_recx == NULL)))
		return -DER_INVAL;
	if (sum_nr > 0 && (run->sgl_agg == NULL || run->sgl_agg->sg_nr < sum_nr))
		return -DER_INVAL;
	for (uint32_t i = 0; i < sum_nr; i++)
		if (run->sgl_agg->sg_iovs[i].iov_buf == NULL || run->sgl_agg->sg_iovs[i].iov_buf_len < sizeof(double))
			return -DER_INVAL;
	return *run->nr_iods == 0 ? 0 : obj_iods_check(oid, OBJ_IO_FETCH, 0, *run->nr_iods, run->iods);
}

bool
dc_obj_pipe_is_local(struct client *cl, const dc_obj_pipe_t *args)
{
	struct dc_obj *obj = dc_hdl2obj(cl, args->run->oh);
	bool           is;

	if (obj == NULL)
		return false;
	is = (dc_cont_is_opaque(obj->cont) || obj_has_draft(obj, args->run->th)) && check_args(args, obj->oid) == 0 &&
	     (args->run->dkey == NULL || obj_dkey_check(obj->oid, args->run->dkey) == 0);
	dc_obj_put(obj);
	return is;
}

void
dc_obj_pipe_results(const dc_obj_pipe_t *args, uint32_t found_nr, const struct obj_pipe_sum *sums)
{
	const daos_pipeline_run_t *run = args->run;
	uint32_t                   sum_nr = args->pipe->filter_nr - args->pipe->cond_nr;

	if (run->nr_kds != NULL)
		*run->nr_kds = found_nr;
	for (uint32_t i = 0; i < sum_nr; i++) {
		double value = obj_pipe_sum_result(args->pipe, i, &sums[i]);

		memcpy(run->sgl_agg->sg_iovs[i].iov_buf, &value, sizeof(value));
		run->sgl_agg->sg_iovs[i].iov_len = sizeof(value);
	}
	if (sum_nr > 0)
		run->sgl_agg->sg_nr_out = sum_nr;
}

static int
prepare_pipe(struct obj_op *op)
{
	const daos_pipeline_run_t *run = run_of(op);
	uint32_t                   nr = 0, grp = 0;
	int                        rc = check_args(op->args, op->obj->oid);

	if (rc == 0)
		rc = obj_grp_nr(op->obj, &nr);
	if (rc == 0 && run->anchor->da_shard >= nr)
		rc = -DER_INVAL;
	if (rc == 0)
		grp = run->anchor->da_shard;
	if (rc == 0 && run->dkey != NULL)
		rc = obj_dkey_check(op->obj->oid, run->dkey) != 0 ? -DER_INVAL : obj_dkey_grp(op->obj, run->dkey, &grp);
	if (rc != 0)
		return rc;
	op->buf = calloc(pipe_of(op)->filter_nr + 1, sizeof(struct obj_pipe_sum));
	if (op->buf == NULL)
		return -DER_NOMEM;
	obj_pipe_sums_init(pipe_of(op), op->buf);
	if (run->stats != NULL &&
	    (run->dkey != NULL || (run->anchor->da_type == DAOS_ANCHOR_TYPE_ZERO && run->anchor->da_shard == 0)))
		*run->stats = (daos_pipeline_stats_t){0};
	obj_op_set_part(op, grp);
	op->part1.done = run->anchor->da_type == DAOS_ANCHOR_TYPE_EOF;
	return 0;
}

static int
fill_pipe(struct obj_op *op, struct obj_part *part, void *vin)
{
	const daos_pipeline_run_t *run = run_of(op);
	struct obj_pipe_in        *in = vin;

	(void)part;
	in->pipe = *pipe_of(op);
	in->iods = (struct obj_iods){.nr = *run->nr_iods, .v = run->iods};
	if (run->dkey != NULL)
		in->dkey = *run->dkey;
	in->nr = run->nr_kds == NULL || (has_sums(op) && op->found_nr > 0) ? 0 : *run->nr_kds;
	in->key_room = in->nr == 0 ? 0 : d_sgl_buf_bytes(run->sgl_keys);
	in->data_room = in->nr == 0 || run->sgl_recx == NULL ? 0 : d_sgl_buf_bytes(run->sgl_recx);
	in->anchor = *run->anchor;
	in->anchor.da_shard = 0;
	in->anchor.da_flags = 0;
	return 0;
}

static int
take_rows(struct obj_op *op, const struct obj_pipe_out *out)
{
	const daos_pipeline_run_t *run = run_of(op);
	struct d_sgl_pos           key_pos = {0}, data_pos = {0};
	int                        rc;

	if (out->kds.nr > *run->nr_kds || out->sizes.nr != out->kds.nr * *run->nr_iods)
		return -DER_PROTO;
	rc = obj_kds_check(out->kds.v, out->kds.nr, out->keys.iov_len);
	if (rc == 0)
		rc = d_sgl_copy_in(run->sgl_keys, &key_pos, out->keys.iov_buf, out->keys.iov_len);
	if (rc == 0)
		rc = d_sgl_set_data_bytes(run->sgl_keys, out->keys.iov_len);
	if (rc == 0 && run->sgl_recx != NULL)
		rc = d_sgl_copy_in(run->sgl_recx, &data_pos, out->data.iov_buf, out->data.iov_len);
	if (rc == 0 && run->sgl_recx != NULL)
		rc = d_sgl_set_data_bytes(run->sgl_recx, out->data.iov_len);
	if (rc != 0)
		return -DER_PROTO;
	memcpy(run->kds, out->kds.v, out->kds.nr * sizeof(*run->kds));
	if (run->recx_size != NULL)
		memcpy(run->recx_size, out->sizes.v, out->sizes.nr * sizeof(*run->recx_size));
	op->found_nr = out->kds.nr;
	return 0;
}

static int
answer_pipe(struct obj_op *op, struct obj_part *part, void *vout, int rc)
{
	const daos_pipeline_run_t *run = run_of(op);
	const struct obj_pipe_out *out = vout;

	(void)part;
	if (rc == -DER_KEY2BIG && run->kds != NULL)
		run->kds[0].kd_key_len = out->need;
	if (rc == 0 && out->sums.nr != 2 * (pipe_of(op)->filter_nr - pipe_of(op)->cond_nr))
		rc = -DER_PROTO;
	if (rc == 0 && out->kds.nr > 0)
		rc = take_rows(op, out);
	if (rc != 0)
		return rc;
	if (out->sums.nr > 0)
		obj_pipe_sums_join(pipe_of(op), (const struct obj_pipe_sum *)out->sums.v, op->buf);
	if (run->stats != NULL && run->dkey == NULL)
		run->stats->nr_dkeys += out->scanned;
	obj_anchor_take(run->anchor, &out->anchor);
	return 0;
}

static int
finish_pipe(struct obj_op *op, int rc)
{
	const daos_pipeline_run_t *run = run_of(op);
	uint32_t                   nr = 0, sum_nr = pipe_of(op)->filter_nr - pipe_of(op)->cond_nr;

	if (rc == 0)
		rc = obj_grp_nr(op->obj, &nr);
	if (rc != 0)
		return rc;
	if (op->part1.sent && daos_anchor_is_eof(run->anchor) && run->dkey == NULL && op->part1.grp + 1 < nr &&
	    !(run->anchor->da_flags & OBJ_ANCHOR_ONE_GRP))
		*run->anchor = (daos_anchor_t){.da_shard = (uint16_t)(op->part1.grp + 1), .da_flags = run->anchor->da_flags};
	if (!daos_anchor_is_eof(run->anchor) && (op->found_nr == 0 || sum_nr > 0)) {
		obj_op_set_part(op, run->anchor->da_shard);
		return OBJ_OP_NEXT;
	}
	dc_obj_pipe_results(op->args, op->found_nr, op->buf);
	return 0;
}

static const struct obj_op_kind pipe_kind = {.opc = OBJ_OPC_PIPE,
					     .prepare = prepare_pipe,
					     .fill = fill_pipe,
					     .answer = answer_pipe,
					     .finish = finish_pipe};

int
dc_obj_pipe_task(tse_task_t *task)
{
	const dc_obj_pipe_t *args = dc_task_get_args(task);

	return obj_op_run(task, &pipe_kind, args->run->oh, args->run->th, 0);
}
