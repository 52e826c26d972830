/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* The client's side of a survey (obj_survey.h). */
#define D_LOGFAC LOG_FAC_OBJECT
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "object/obj_pack.h"
#include "object/obj_survey.h"

#define KEY_BYTES_USUAL   256u /* room in the answer for each dkey; with longer ones it has fewer dkeys */
#define VALUE_BYTES_USUAL 256u
#define VALUE_BYTES_EXTRA (128u << 10) /* so that one dkey with large values always fits */

static_assert(sizeof(struct obj_array_end) == OBJ_ARRAY_END_WORDS * sizeof(uint64_t), "it is sent as numbers");
static_assert(sizeof(daos_obj_id_t) == 2 * sizeof(uint64_t), "it is sent as numbers");

static struct dc_obj_survey *
survey_of(const struct obj_op *op)
{
	return *(struct dc_obj_survey **)op->args;
}

static int
prepare_survey(struct obj_op *op)
{
	const struct dc_obj_survey *survey = survey_of(op);
	uint32_t                    grp_nr = 0;
	int                         rc = obj_grp_nr(op->obj, &grp_nr);

	if (rc != 0)
		return rc;
	if (survey->nr_max > OBJ_SURVEY_NR_MAX || survey->id_nr > OBJ_SURVEY_NR_MAX)
		return -DER_INVAL;
	if (grp_nr != 1 || (survey->nr_max > 0 && dc_cont_is_opaque(op->obj->cont)))
		return -DER_NOTSUPPORTED;
	if (survey->dkey.iov_len > 0 && (op->req_flags & OBJ_RF_CSUM)) /* a fetch verifies the values */
		return -DER_NOTSUPPORTED;
	obj_op_set_part(op, 0);
	op->part1.asks_leader = true; /* the arrays are expected there; if it does not answer, the next try asks another member */
	return 0;
}

static int
fill_survey(struct obj_op *op, struct obj_part *part, void *vin)
{
	const struct dc_obj_survey *survey = survey_of(op);
	struct obj_survey_in       *in = vin;

	in->iods = (struct obj_iods){.nr = survey->iod_nr, .v = survey->iods};
	in->dkey = survey->dkey;
	in->nr = survey->dkey.iov_len > 0 ? 0 : survey->nr_max;
	in->key_room = (uint64_t)survey->nr_max * KEY_BYTES_USUAL;
	in->data_room = (uint64_t)survey->nr_max * VALUE_BYTES_USUAL + VALUE_BYTES_EXTRA;
	if (survey->nr_max > 0)
		in->anchor = *survey->anchor;
	in->ref_at = survey->ref_at;
	in->ids = (struct crt_u64_array){.nr = 2 * survey->id_nr, .v = (uint64_t *)survey->ids};
	in->akey = survey->akey;
	return 0;
}

static int
answer_check(const struct dc_obj_survey *survey, const struct obj_survey_out *out)
{
	uint64_t left = out->data.iov_len;

	if (out->kds.nr > survey->nr_max || out->sizes.nr != (uint64_t)out->kds.nr * survey->iod_nr ||
	    out->ends.nr != (out->kds.nr + survey->id_nr) * OBJ_ARRAY_END_WORDS)
		return -DER_PROTO;
	for (uint32_t i = 0; i < out->sizes.nr; i++) {
		uint64_t bytes = obj_survey_value_bytes(&survey->iods[i % survey->iod_nr], out->sizes.v[i]);

		if (bytes > left)
			return -DER_PROTO;
		left -= bytes;
	}
	return left != 0 ? -DER_PROTO : obj_kds_check(out->kds.v, out->kds.nr, out->keys.iov_len);
}

static void *
copy_of(const void *from, size_t bytes)
{
	void *copy = malloc(bytes + 1);

	return copy != NULL && bytes > 0 ? memcpy(copy, from, bytes) : copy;
}

static int
answer_survey(struct obj_op *op, struct obj_part *part, void *vout, int rc)
{
	struct dc_obj_survey        *survey = survey_of(op);
	const struct obj_survey_out *out = vout;

	if (rc == 0)
		rc = answer_check(survey, out);
	if (rc != 0)
		return rc;
	dc_obj_survey_fini(survey);
	survey->kds = copy_of(out->kds.v, out->kds.nr * sizeof(*out->kds.v));
	survey->keys = copy_of(out->keys.iov_buf, out->keys.iov_len);
	survey->sizes = copy_of(out->sizes.v, out->sizes.nr * sizeof(*out->sizes.v));
	survey->values = copy_of(out->data.iov_buf, out->data.iov_len);
	survey->ends = copy_of(out->ends.v, out->ends.nr * sizeof(*out->ends.v));
	if (survey->kds == NULL || survey->keys == NULL || survey->sizes == NULL || survey->values == NULL || survey->ends == NULL)
		return -DER_NOMEM;
	survey->nr = out->kds.nr;
	survey->newest = out->newest;
	if (survey->nr_max > 0)
		obj_anchor_take(survey->anchor, &out->anchor);
	return 0;
}

static int
finish_survey(struct obj_op *op, int rc)
{
	return rc == -DER_UNREG ? -DER_NOTSUPPORTED : rc;
}

static const struct obj_op_kind survey_kind = {
	.opc = OBJ_OPC_SURVEY,
	.prepare = prepare_survey,
	.fill = fill_survey,
	.answer = answer_survey,
	.finish = finish_survey,
};

int
dc_obj_survey_task(tse_task_t *task)
{
	const struct dc_obj_survey *survey = *(struct dc_obj_survey **)dc_task_get_args(task);

	return obj_op_run(task, &survey_kind, survey->oh, DAOS_TX_NONE, 0);
}

void
dc_obj_survey_fini(struct dc_obj_survey *survey)
{
	free(survey->kds);
	free(survey->keys);
	free(survey->sizes);
	free(survey->values);
	free(survey->ends);
	survey->kds = NULL;
	survey->keys = survey->values = NULL;
	survey->sizes = NULL;
	survey->ends = NULL;
	survey->nr = 0;
}
