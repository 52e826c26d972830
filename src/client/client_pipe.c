/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Pipelines as programs build them, and as objects run them: names become numbers. */
#define D_LOGFAC LOG_FAC_CLIENT
#include <stdlib.h>
#include <daos_pipeline.h>
#include "base/log.h"
#include "client/client_internal.h"
#include "object/client/obj_client.h"
#include "object/obj_pipe.h"

static bool
text_is(const d_iov_t *text, const char *name)
{
	if (text->iov_len != strlen(name))
		return false;
	return text->iov_len == 0 || memcmp(text->iov_buf, name, text->iov_len) == 0; /* no type has no name */
}

/* ---- building ---- */

void
daos_pipeline_init(daos_pipeline_t *pipeline)
{
	if (pipeline != NULL)
		*pipeline = (daos_pipeline_t){.version = 1};
}

void
daos_filter_init(daos_filter_t *filter)
{
	if (filter != NULL)
		*filter = (daos_filter_t){0};
}

/** One more pointer at the end. */
static int
pointer_add(void ***pointers, uint32_t *nr, void *pointer)
{
	void **grown = realloc(*pointers, (*nr + 1) * sizeof(*grown));

	if (grown == NULL)
		return -DER_NOMEM;
	grown[(*nr)++] = pointer;
	*pointers = grown;
	return 0;
}

int
daos_filter_add(daos_filter_t *filter, daos_filter_part_t *part)
{
	return filter == NULL || part == NULL ? -DER_INVAL
					      : pointer_add((void ***)&filter->parts, &filter->num_parts, part);
}

int
daos_pipeline_add(daos_pipeline_t *pipeline, daos_filter_t *filter)
{
	if (pipeline == NULL || filter == NULL)
		return -DER_INVAL;
	if (text_is(&filter->filter_type, "DAOS_FILTER_CONDITION"))
		return pointer_add((void ***)&pipeline->filters, &pipeline->num_filters, filter);
	if (text_is(&filter->filter_type, "DAOS_FILTER_AGGREGATION"))
		return pointer_add((void ***)&pipeline->aggr_filters, &pipeline->num_aggr_filters, filter);
	return -DER_INVAL;
}

static void
filters_free(daos_filter_t **filters, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		free(filters[i]->parts);
		filters[i]->parts = NULL;
		filters[i]->num_parts = 0;
	}
	free(filters);
}

int
daos_pipeline_free(daos_pipeline_t *pipeline)
{
	if (pipeline == NULL)
		return -DER_INVAL;
	filters_free(pipeline->filters, pipeline->num_filters);
	filters_free(pipeline->aggr_filters, pipeline->num_aggr_filters);
	daos_pipeline_init(pipeline);
	return 0;
}

/* ---- translation ---- */

static const char *const op_names[] = {
#define OP_NAME(id, operands, cls) [OBJ_PIPE_##id] = OP_PREFIX_##cls #id,
#define OP_PREFIX_COMPARES         "DAOS_FILTER_FUNC_"
#define OP_PREFIX_TESTS            "DAOS_FILTER_FUNC_"
#define OP_PREFIX_JOINS            "DAOS_FILTER_FUNC_"
#define OP_PREFIX_CALCULATES       "DAOS_FILTER_FUNC_"
#define OP_PREFIX_COUNTS           "DAOS_FILTER_FUNC_"
#define OP_PREFIX_VALUE            "DAOS_FILTER_"
	OBJ_PIPE_OPS(OP_NAME)
#undef OP_NAME
};
static const char *const type_names[] = {
	[OBJ_PIPE_NO_TYPE] = "",
#define TYPE_NAME(id, cls, bytes) [OBJ_PIPE_##id] = "DAOS_FILTER_TYPE_" #id,
	OBJ_PIPE_TYPES(TYPE_NAME)
#undef TYPE_NAME
};

static uint32_t
name_find(const char *const *names, uint32_t nr, const d_iov_t *name)
{
	uint32_t i = 0;

	while (i < nr && !text_is(name, names[i]))
		i++;
	return i;
}

static int
part_translate(const daos_filter_part_t *part, struct obj_pipe_part *out)
{
	if (part == NULL || part->num_constants > UINT32_MAX || (part->num_constants > 0 && part->constant == NULL))
		return -DER_INVAL;
	*out = (struct obj_pipe_part){.op = name_find(op_names, OBJ_PIPE_OP_NR, &part->part_type),
				      .type = name_find(type_names, OBJ_PIPE_TYPE_NR, &part->data_type),
				      .operand_nr = part->num_operands,
				      .akey = part->akey,
				      .off = part->data_offset,
				      .len = part->data_len,
				      .const_nr = (uint32_t)part->num_constants,
				      .consts = part->constant};
	return out->op == OBJ_PIPE_OP_NR || out->type == OBJ_PIPE_TYPE_NR ? -DER_NOSYS : 0;
}

static int
filters_translate(daos_filter_t **filters, uint32_t nr, struct obj_pipe *pipe)
{
	int rc = 0;

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		pipe->filters[pipe->filter_nr++] = filters[i]->num_parts;
		for (uint32_t p = 0; p < filters[i]->num_parts && rc == 0; p++)
			rc = part_translate(filters[i]->parts[p], &pipe->parts[pipe->part_nr++]);
	}
	return rc;
}

static void
pipe_free(struct obj_pipe *pipe)
{
	free(pipe->parts);
	free(pipe->filters);
}

static uint64_t
parts_count(daos_filter_t **filters, uint32_t nr)
{
	uint64_t total = 0;

	for (uint32_t i = 0; i < nr; i++)
		total += filters[i]->num_parts;
	return total;
}

/** @pipe borrows names and constants; pipe_free(), also after an error. */
static int
pipe_make(const daos_pipeline_t *pipeline, struct obj_pipe *pipe)
{
	uint64_t nr;
	int      rc;

	*pipe = (struct obj_pipe){0};
	if (pipeline == NULL || pipeline->num_filters > OBJ_PIPE_FILTER_MAX ||
	    pipeline->num_aggr_filters > OBJ_PIPE_FILTER_MAX)
		return -DER_INVAL;
	nr = parts_count(pipeline->filters, pipeline->num_filters) +
	     parts_count(pipeline->aggr_filters, pipeline->num_aggr_filters);
	if (nr > OBJ_PIPE_PART_MAX)
		return -DER_INVAL;
	pipe->parts = calloc(nr + 1, sizeof(*pipe->parts));
	pipe->filters = calloc(2 * OBJ_PIPE_FILTER_MAX, sizeof(*pipe->filters));
	if (pipe->parts == NULL || pipe->filters == NULL)
		return -DER_NOMEM;
	pipe->cond_nr = pipeline->num_filters;
	rc = filters_translate(pipeline->filters, pipeline->num_filters, pipe);
	if (rc == 0)
		rc = filters_translate(pipeline->aggr_filters, pipeline->num_aggr_filters, pipe);
	D_ASSERT(pipe->part_nr <= nr && pipe->filter_nr <= 2 * OBJ_PIPE_FILTER_MAX);
	return rc == 0 ? obj_pipe_check(pipe) : rc;
}

int
daos_pipeline_check(daos_pipeline_t *pipeline)
{
	struct obj_pipe pipe;
	int             rc = pipe_make(pipeline, &pipe);

	pipe_free(&pipe);
	return rc;
}

/* ---- running ---- */

struct pipe_call {
	tse_task_t         *task; /* a reference */
	daos_pipeline_run_t run;
	struct obj_pipe     pipe;
};

static void
pipe_call_end(void *arg, int rc)
{
	struct pipe_call *call = arg;
	tse_task_t       *task = call->task;

	pipe_free(&call->pipe);
	free(call);
	tse_task_complete(task, rc);
	tse_task_decref(task);
}

int
client_pipeline_run(tse_task_t *task)
{
	struct pipe_call *call = calloc(1, sizeof(*call));
	dc_obj_pipe_t     args;
	int               rc;

	if (call == NULL) {
		tse_task_complete(task, -DER_NOMEM);
		return -DER_NOMEM;
	}
	tse_task_addref(task);
	call->task = task;
	call->run = *(const daos_pipeline_run_t *)dc_task_get_args(task);
	args = (dc_obj_pipe_t){.run = &call->run, .pipe = &call->pipe};
	rc = pipe_make(call->run.pipeline, &call->pipe);
	if (rc == 0 && dc_obj_pipe_is_local(dc_task2client(task), &args))
		rc = client_pipe_local(task, &call->run, &call->pipe, pipe_call_end, call);
	else if (rc == 0)
		rc = client_part_start(task, dc_obj_pipe_task, &args, sizeof(args), pipe_call_end, call);
	if (rc != 0)
		pipe_call_end(call, rc);
	return 0;
}

int
daos_pipeline_run(daos_handle_t coh, daos_handle_t oh, daos_pipeline_t *pipeline, daos_handle_t th, uint64_t flags,
		  daos_key_t *dkey, uint32_t *nr_iods, daos_iod_t *iods, daos_anchor_t *anchor, uint32_t *nr_kds,
		  daos_key_desc_t *kds, d_sg_list_t *sgl_keys, d_sg_list_t *sgl_recx, daos_size_t *recx_size,
		  d_sg_list_t *sgl_agg, daos_pipeline_stats_t *stats, daos_event_t *ev)
{
	daos_pipeline_run_t args = {.oh = oh,
				    .th = th,
				    .pipeline = pipeline,
				    .flags = flags,
				    .dkey = dkey,
				    .nr_iods = nr_iods,
				    .iods = iods,
				    .anchor = anchor,
				    .nr_kds = nr_kds,
				    .kds = kds,
				    .sgl_keys = sgl_keys,
				    .sgl_recx = sgl_recx,
				    .recx_size = recx_size,
				    .sgl_agg = sgl_agg,
				    .stats = stats};

	(void)coh;
	return client_call(DAOS_OPC_PIPELINE_RUN, &args, ev);
}
