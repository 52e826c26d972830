/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * The engine's side of a survey (obj_survey.h). The listing is a pipeline without conditions. Each array is then examined as if
 * the client had sent a query for it, with the same checks. If anything is in the way, the array stays unanswered, and the client
 * sends that query itself.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <daos_errno.h>
#include <endian.h>
#include "object/obj_check.h"
#include "object/obj_survey.h"
#include "placement/pl_class.h"

/* ---- one array ---- */

/** The query for one array. It begins with the header, as every request does. */
struct end_query {
	struct obj_hdr       hdr;
	daos_key_t           akey;
	struct obj_array_end found;
};

static MAY_YIELD int
look_at_end(struct obj_call *call, const void *in)
{
	struct end_query *query = (struct end_query *)in;
	uint64_t          dkey_nr = 0, used = 0;
	daos_key_t        dkey, akey = query->akey;
	daos_recx_t       recx = {0};
	daos_size_t       cell_bytes = 0;
	daos_epoch_t      newest = 0;
	int               rc;

	d_iov_set(&dkey, &dkey_nr, sizeof(dkey_nr));
	rc = vos_obj_query_key(obj_call_vos(call), query->hdr.oid, DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX, call->epoch, &dkey,
			       &akey, &recx, &cell_bytes, &newest);
	query->found = (struct obj_array_end){.is_known = 1, .newest = obj_call_stamp(call, newest)};
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = vos_array_used(obj_call_vos(call), query->hdr.oid, call->epoch, &query->akey, OBJ_USED_LOOK_NR, &used);
	query->found.dkey = le64toh(dkey_nr);
	query->found.end = recx.rx_idx + recx.rx_nr;
	query->found.used = used;
	return rc;
}

/** Is @oid an array with one replicated group, of which this target has all data under the client's map? */
static bool
array_is_here(const struct obj_call *call, daos_obj_id_t oid)
{
	struct dtx_group group;
	struct pl_class  cls;

	if (!daos_is_array(oid) || pl_class_find(daos_obj_id2class(oid), &cls) != 0 || cls.ec || cls.grp_nr != 1)
		return false;
	if (call->hdl->sch_pool->spc_dtx == NULL || dtx_group_find(call->hdl->sch_pool, oid, 0, &group) != 0)
		return false;
	return group.version == call->in->map_version && (group.leads || group.full);
}

/** Leaves @ret_end alone if it cannot answer. An error means that further arrays would probably fail, too, and slowly. */
static MAY_YIELD int
array_examine(const struct obj_call *call, daos_obj_id_t oid, struct obj_array_end *ret_end)
{
	const struct obj_survey_in *in = call->rpc->cr_input;
	struct end_query            query = {.hdr = in->hdr, .akey = in->akey};
	struct obj_rhdr             reply = {0};
	struct obj_call             part = *call;
	int                         rc;

	if (!array_is_here(call, oid))
		return 0;
	query.hdr.oid = (daos_unit_oid_t){.id_pub = oid};
	part.in = &query.hdr;
	part.out = &reply;
	part.joint = part.follows = part.assumes_unsplit = false;
	if (obj_akey_check(oid, &query.akey) != 0 || obj_call_place(&part) != 0)
		return 0;
	obj_read_lease_grant(&part);
	rc = obj_call_look(&part, look_at_end);
	query.found.is_leased = obj_reply_is_leased(&reply);
	if (rc == 0)
		*ret_end = query.found;
	return rc == -DER_NOTLEADER ? 0 : rc;
}

/* ---- the request ---- */

/** Returns the ID that a row refers to, or a nil one. Advances @at from the row's first value to that of the next row. */
static daos_obj_id_t
row_reference(const struct obj_survey_in *in, const struct obj_survey_out *out, uint32_t row, uint64_t *at)
{
	const uint64_t *sizes = &out->sizes.v[(size_t)row * in->iods.nr];
	uint64_t        halves[2] = {0};

	if (in->iods.nr > 0 && obj_survey_value_bytes(&in->iods.v[0], sizes[0]) >= (uint64_t)in->ref_at + sizeof(halves))
		memcpy(halves, (const char *)out->data.iov_buf + *at + in->ref_at, sizeof(halves));
	for (uint32_t i = 0; i < in->iods.nr; i++)
		*at += obj_survey_value_bytes(&in->iods.v[i], sizes[i]);
	D_ASSERT(*at <= out->data.iov_len);
	return (daos_obj_id_t){.lo = le64toh(halves[0]), .hi = le64toh(halves[1])};
}

static MAY_YIELD int
arrays_examine(const struct obj_call *call)
{
	const struct obj_survey_in *in = call->rpc->cr_input;
	struct obj_survey_out      *out = call->rpc->cr_output;
	uint32_t                    nr = out->kds.nr + in->ids.nr / 2;
	struct obj_array_end       *ends = crt_req_alloc(call->rpc, (nr + 1) * sizeof(*ends));
	uint64_t                    at = 0;
	int                         rc = 0;

	if (ends == NULL)
		return -DER_NOMEM;
	memset(ends, 0, nr * sizeof(*ends));
	for (uint32_t i = 0; rc == 0 && i < out->kds.nr; i++)
		rc = array_examine(call, row_reference(in, out, i, &at), &ends[i]);
	for (uint32_t i = 0; rc == 0 && i < in->ids.nr; i += 2)
		rc = array_examine(call, (daos_obj_id_t){.lo = in->ids.v[i], .hi = in->ids.v[i + 1]}, &ends[out->kds.nr + i / 2]);
	out->ends = (struct crt_u64_array){.nr = nr * OBJ_ARRAY_END_WORDS, .v = (uint64_t *)ends};
	return 0;
}

static MAY_YIELD int
list_rows(struct obj_call *call, const void *vin)
{
	const struct obj_survey_in *in = vin;
	struct obj_survey_out      *out = call->rpc->cr_output;
	struct obj_pipe_out         rows = {0};
	struct obj_pipe_in          pipe = {.hdr = in->hdr, .iods = in->iods, .anchor = in->anchor};
	daos_epoch_t                newest = 0;
	int rc = vos_obj_query_key(obj_call_vos(call), in->hdr.oid, 0, call->epoch, NULL, NULL, NULL, NULL, &newest);

	pipe.dkey = in->dkey;
	pipe.nr = MAX_OF(in->nr, 1u);
	pipe.key_room = in->key_room;
	pipe.data_room = in->data_room;
	if (rc == 0 || rc == -DER_NONEXIST)
		rc = obj_pipe_run(call, &pipe, &rows);
	if (rc != 0)
		return rc;
	out->kds = rows.kds;
	out->keys = rows.keys;
	out->sizes = rows.sizes;
	out->data = rows.data;
	out->anchor = rows.anchor;
	out->newest = obj_call_stamp(call, newest);
	call->bytes = rows.data.iov_len;
	if (in->ref_at != OBJ_SURVEY_NO_REF && rows.data.iov_len > 0)
		obj_read_lease_count_dkeys(call, rows.kds.nr);
	return 0;
}

static int
check_survey(const struct obj_survey_in *in)
{
	if ((in->hdr.flags & ~(uint32_t)(OBJ_RF_RESEND | OBJ_RF_CSUM | OBJ_RF_UNSPLIT)) != 0 ||
	    daos_obj_id_is_nil(in->hdr.oid.id_pub))
		return -DER_INVAL;
	return in->nr > OBJ_SURVEY_NR_MAX || in->ids.nr > 2 * OBJ_SURVEY_NR_MAX || in->ids.nr % 2 != 0 ? -DER_INVAL : 0;
}

MAY_YIELD void
ds_obj_survey_hdlr(crt_rpc_t *rpc)
{
	const struct obj_survey_in *in = rpc->cr_input;
	struct obj_call             call;
	int                         rc = obj_call_begin(&call, rpc, OBJ_READS);

	if (rc == 0)
		rc = check_survey(in);
	if (rc == 0 && (in->nr > 0 || in->dkey.iov_len > 0))
		rc = obj_call_look(&call, list_rows);
	if (rc == 0)
		rc = arrays_examine(&call);
	obj_call_end(&call, rc);
}
