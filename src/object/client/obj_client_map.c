/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Maps of arrays. Each shard tells where it has data, as far as its answer reaches; together that
 * is known up to the least of these ends.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"

#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "object/obj_check.h"

/** op->buf: room for the runs of all shards; a part's begin at first. */
static int
prepare_map(struct obj_op *op)
{
	const dc_obj_map_t *args = op->args;
	int                 rc;

	if (args->nr == NULL || *args->nr == 0 || *args->nr > OBJ_MAP_NR_MAX ||
	    args->runs == NULL || args->chunk_cells == 0 || args->ret_next == NULL ||
	    !daos_is_dkey_uint64(op->obj->oid))
		return -DER_INVAL;
	rc = obj_akey_check(op->obj->oid, args->akey);
	if (rc == 0)
		rc = obj_op_set_all_grps(op);
	if (rc != 0)
		return rc;
	op->buf = calloc((size_t)op->part_nr * *args->nr, sizeof(daos_recx_t));
	if (op->buf == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < op->part_nr; i++)
		op->parts[i].first = i * *args->nr;
	op->best = UINT64_MAX;
	return 0;
}

static int
fill_map(struct obj_op *op, struct obj_part *part, void *in_)
{
	const dc_obj_map_t *args = op->args;
	struct obj_map_in  *in = in_;

	(void)part;
	in->akey = *args->akey;
	in->chunk_cells = args->chunk_cells;
	in->from = args->from;
	in->nr = *args->nr;
	return 0;
}

static int
answer_map(struct obj_op *op, struct obj_part *part, void *out_, int rc)
{
	const dc_obj_map_t       *args = op->args;
	const struct obj_map_out *out = out_;

	if (rc != 0)
		return rc;
	if (out->runs.nr > *args->nr || out->next <= args->from)
		return -DER_PROTO;
	for (uint32_t i = 0; i < out->runs.nr; i++)
		if (out->runs.v[i].rx_nr > UINT64_MAX - out->runs.v[i].rx_idx)
			return -DER_PROTO;
	part->nr = out->runs.nr;
	if (part->nr > 0)
		memcpy((daos_recx_t *)op->buf + part->first, out->runs.v,
		       part->nr * sizeof(daos_recx_t));
	op->best = MIN_OF(op->best, out->next);
	return 0;
}

static int
run_cmp(const void *a, const void *b)
{
	const daos_recx_t *x = a, *y = b;

	return x->rx_idx < y->rx_idx ? -1 : x->rx_idx > y->rx_idx;
}

/** The runs of all shards, one after the other in op->buf, by place. Returns their number. */
static uint32_t
sort_runs(struct obj_op *op)
{
	daos_recx_t *all = op->buf;
	uint32_t     nr = 0;

	for (uint32_t i = 0; i < op->part_nr; i++) {
		memmove(all + nr, all + op->parts[i].first, op->parts[i].nr * sizeof(*all));
		nr += op->parts[i].nr;
	}
	qsort(all, nr, sizeof(*all), run_cmp);
	return nr;
}

static int
finish_map(struct obj_op *op, int rc)
{
	const dc_obj_map_t *args = op->args;
	const daos_recx_t  *all = op->buf;
	uint64_t            next = op->best;
	uint32_t            room = *args->nr, nr = 0, all_nr;

	if (rc != 0)
		return rc;
	all_nr = sort_runs(op);
	for (uint32_t i = 0; i < all_nr && all[i].rx_idx < next; i++) {
		uint64_t     end = MIN_OF(all[i].rx_idx + all[i].rx_nr, next);
		daos_recx_t *last = nr == 0 ? NULL : &args->runs[nr - 1];

		if (last != NULL && last->rx_idx + last->rx_nr >= all[i].rx_idx)
			last->rx_nr = end - last->rx_idx;
		else if (nr < room)
			args->runs[nr++] = (daos_recx_t){all[i].rx_idx, end - all[i].rx_idx};
		else
			next = all[i].rx_idx;
	}
	*args->nr = nr;
	*args->ret_next = next;
	return 0;
}

static const struct obj_op_kind map_kind = {.opc = OBJ_OPC_MAP,
					    .prepare = prepare_map,
					    .fill = fill_map,
					    .answer = answer_map,
					    .finish = finish_map};

int
dc_obj_map_task(tse_task_t *task)
{
	const dc_obj_map_t *args = dc_task_get_args(task);

	return obj_op_run(task, &map_kind, args->oh, args->th, 0);
}
