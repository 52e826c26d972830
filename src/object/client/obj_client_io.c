/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Update and fetch. What a request moves is cut out of the user's buffers once, when the operation
 * begins: gathered into the request when small, else registered for RMA as it lies; either serves all
 * tries. The user's descriptors travel as they are and stay the user's.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "object/csum/csum_client.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <daos_errno.h>
#include "base/iov.h"
#include "base/log.h"
#include "base/planted.h"
#include "object/obj_check.h"
#include "object/obj_pack.h"

static int
prepare_rw(struct obj_op *op, enum obj_io_kind kind)
{
	daos_obj_rw_t *args  = op->args;
	uint32_t       grp = 0;
	int            rc;

	rc = obj_dkey_check(op->obj->oid, args->dkey);
	if (rc == 0)
		rc = obj_conds_check(op->conds,
				     kind == OBJ_IO_UPDATE ? OBJ_CONDS_UPDATE : OBJ_CONDS_FETCH);
	if (rc == 0)
		rc = obj_iods_check(op->obj->oid, kind, op->conds, args->nr, args->iods);
	if (rc == 0)
		rc = obj_io_bufs_check(kind, args->nr, args->iods, args->sgls);
	if (rc == 0)
		rc = obj_dkey_grp(op->obj, args->dkey, &grp);
	if (rc == 0)
		obj_op_set_part(op, grp);
	return rc;
}

/** Cut @bytes[i] out of sgl i: op->bulk_iovs. */
static int
cut_all(struct obj_op *op, const uint64_t *bytes, bool room, d_sg_list_t *ret_cut)
{
	daos_obj_rw_t *args = op->args;
	size_t         max  = 0;
	uint32_t       nr   = 0;

	for (uint32_t i = 0; i < args->nr; i++)
		max += args->sgls[i].sg_nr;
	op->bulk_iovs = calloc(max + 1, sizeof(*op->bulk_iovs));
	if (op->bulk_iovs == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < args->nr; i++)
		nr += obj_sgl_cut(&args->sgls[i], bytes[i], room, op->bulk_iovs + nr,
				  (uint32_t)(max - nr));
	D_ASSERT(nr <= max);
	*ret_cut = (d_sg_list_t){.sg_nr = nr, .sg_iovs = op->bulk_iovs};
	return 0;
}

static int
fill_rw(struct obj_op *op, struct obj_part *part, void *in_)
{
	daos_obj_rw_t    *args = op->args;
	struct obj_rw_in *in   = in_;

	(void)part;
	in->dkey  = *args->dkey;
	in->iods  = (struct obj_iods){.nr = args->nr, .v = args->iods};
	in->rooms = op->rooms;
	in->data  = op->data;
	in->bulk  = op->bulk;
	return 0;
}

/* ---- update ---- */

/** A transaction keeps its values as they are, to read them, and seals them when it is committed. */
static bool
seals_now(const struct obj_op *op)
{
	return (op->req_flags & OBJ_RF_CSUM) && op->tx == NULL;
}

/** Copies the values, which then travel inside the request. */
static int
values_inline(struct obj_op *op, const d_sg_list_t *cut, uint64_t total)
{
	op->buf = malloc(total);
	if (op->buf == NULL)
		return -DER_NOMEM;
	obj_pieces_gather(cut, op->buf);
	d_iov_set(&op->data, op->buf, total);
	return 0;
}

static int
update_values(struct obj_op *op, const uint64_t *bytes, uint64_t total)
{
	d_sg_list_t cut;
	int         rc;

	D_ASSERT(op->bulk == NULL && op->buf == NULL); /* once an operation */
	rc = cut_all(op, bytes, false, &cut);
	if (rc != 0)
		return rc;
	if (seals_now(op))
		return obj_csum_update(op, &cut);
	if (total > OBJ_INLINE_BYTES_MAX && op->tx == NULL) {
		rc = obj_ec_update_encode(op, (d_iov_t){0}, &cut);
		if (rc == 0)
			rc = crt_bulk_create(daos_task2ctx(op->task), &cut, CRT_BULK_RO, &op->bulk);
		return rc == 0 ? crt_bulk_bind(op->bulk) : rc; /* without copies, too: there is a second target while data moves */
	}
	return values_inline(op, &cut, total);
}

/** Most small updates have one value in one buffer, so there is nothing to cut. */
static bool
is_one_small_piece(const struct obj_op *op, uint64_t total)
{
	const daos_obj_rw_t *args = op->args;

	return args->nr == 1 && total <= OBJ_INLINE_BYTES_MAX && !seals_now(op) && args->sgls[0].sg_nr == 1 &&
	       args->sgls[0].sg_iovs[0].iov_len >= total;
}

static int
prepare_update(struct obj_op *op)
{
	daos_obj_rw_t *args  = op->args;
	uint64_t       total = 0;
	uint64_t      *bytes;
	int            rc;

	obj_ec_update_name(op);
	rc = prepare_rw(op, OBJ_IO_UPDATE);
	if (rc == 0)
		rc = obj_iods_bytes(args->nr, args->iods, &total);
	if (rc != 0 || total == 0)
		return rc == 0 && seals_now(op) ? obj_csum_update(op, NULL) : rc;
	if (is_one_small_piece(op, total)) {
		d_iov_t piece;

		d_iov_set(&piece, args->sgls[0].sg_iovs[0].iov_buf, total);
		return values_inline(op, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &piece}, total);
	}
	bytes = calloc(args->nr, sizeof(*bytes));
	if (bytes == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < args->nr && rc == 0; i++)
		rc = obj_iod_bytes(&args->iods[i], &bytes[i]);
	if (rc == 0)
		rc = update_values(op, bytes, total);
	free(bytes);
	return rc;
}

static const struct obj_op_kind update_kind = {
    .opc = OBJ_OPC_UPDATE, .changes = true, .prepare = prepare_update, .fill = fill_rw};

int
dc_obj_update_task(tse_task_t *task)
{
	const daos_obj_update_t *args = dc_task_get_args(task);

	return obj_op_run(task, &update_kind, args->oh, args->th, args->flags);
}

static int
prepare_update_at_end(struct obj_op *op)
{
	op->req_flags |= OBJ_RF_AT_END;
	return op->conds != 0 ? -DER_INVAL : prepare_update(op);
}

static const struct obj_op_kind update_at_end_kind = {
	.opc = OBJ_OPC_UPDATE, .changes = true, .prepare = prepare_update_at_end, .fill = fill_rw};

int
dc_obj_update_at_end_task(tse_task_t *task)
{
	const daos_obj_update_t *args = dc_task_get_args(task);

	return obj_op_run(task, &update_at_end_kind, args->oh, args->th, args->flags);
}

static int
prepare_update_beyond(struct obj_op *op)
{
	op->req_flags |= OBJ_RF_BEYOND;
	return op->conds != 0 ? -DER_INVAL : prepare_update(op);
}

static const struct obj_op_kind update_beyond_kind = {
	.opc = OBJ_OPC_UPDATE, .changes = true, .prepare = prepare_update_beyond, .fill = fill_rw};

int
dc_obj_update_beyond_task(tse_task_t *task)
{
	const daos_obj_update_t *args = dc_task_get_args(task);

	return obj_op_run(task, &update_beyond_kind, args->oh, args->th, args->flags);
}

static int
prepare_update_quiet(struct obj_op *op)
{
	op->req_flags |= OBJ_RF_QUIET;
	return prepare_update(op);
}

static const struct obj_op_kind update_quiet_kind = {
	.opc = OBJ_OPC_UPDATE, .changes = true, .prepare = prepare_update_quiet, .fill = fill_rw};

int
dc_obj_update_quiet_task(tse_task_t *task)
{
	const daos_obj_update_t *args = dc_task_get_args(task);

	return obj_op_run(task, &update_quiet_kind, args->oh, args->th, args->flags);
}

/* ---- fetch ---- */

/** Room for a value: what is asked for, where that is known, else all there is. */
static uint64_t
room_of(const daos_iod_t *iod, const d_sg_list_t *sgl)
{
	uint64_t have = d_sgl_buf_bytes(sgl), need = 0;

	if (iod->iod_type == DAOS_IOD_ARRAY && iod->iod_size != DAOS_REC_ANY &&
	    obj_iod_bytes(iod, &need) == 0)
		return MIN_OF(have, need);
	return have;
}

static bool
has_buffers(const daos_obj_rw_t *args)
{
	for (uint32_t i = 0; args->sgls != NULL && i < args->nr; i++)
		if (args->sgls[i].sg_nr > 0)
			return true;
	return false;
}

/** Is there room for payloads behind that of the values (csum_wire.h)? */
static bool
has_spill(const struct obj_op *op)
{
	return op->csum != NULL && op->csum->spill.iov_len > 0;
}

/** What the request is to bring, by the descriptors as they stand. *ret_more: some value may be
 * longer than before. */
static int
set_rooms(struct obj_op *op, bool *ret_more)
{
	daos_obj_rw_t *args  = op->args;
	uint64_t       total = 0;
	d_sg_list_t    cut;
	int            rc;

	*ret_more = false;
	for (uint32_t i = 0; i < args->nr; i++) {
		uint64_t room = room_of(&args->iods[i], &args->sgls[i]);

		*ret_more |= room > op->rooms.v[i];
		op->rooms.v[i] = room;
		if (ckd_add(&total, total, room))
			return -DER_OVERFLOW;
	}
	if (op->bulk != NULL)
		crt_bulk_free(op->bulk);
	free(op->bulk_iovs);
	op->bulk = NULL;
	op->bulk_iovs = NULL;
	if (op->csum != NULL)
		op->csum->bulk_taken = false;
	if (total <= OBJ_INLINE_BYTES_MAX && !has_spill(op))
		return 0;
	rc = cut_all(op, op->rooms.v, true, &cut);
	if (rc != 0)
		return rc;
	if (has_spill(op))
		cut.sg_iovs[cut.sg_nr++] = op->csum->spill;
	rc = crt_bulk_create(daos_task2ctx(op->task), &cut, CRT_BULK_WO, &op->bulk);
	return rc == 0 && op->obj->ec.data_nr != 0 ? crt_bulk_bind(op->bulk) : rc; /* members that have cells write there, too */
}

/** A server that did not answer in time may write what it read then into the buffer at any moment: it loses the right to. With
 *  erasure code that may be one that the server asked. A server that has replied with an error may have left a transfer
 *  behind too, in a relay or in a cut connection. */
static int
fill_fetch(struct obj_op *op, struct obj_part *part, void *in)
{
	bool more, late = part->unheard || (part->sent && (part->rc != 0 || op->obj->ec.data_nr != 0));
	bool anew = op->bulk != NULL ? late && !D_PLANTED(D_PLANTED_LATE_FETCH) : op->csum != NULL && op->csum->bulk_taken;
	int  rc = anew ? set_rooms(op, &more) : 0;

	part->unheard = false;
	return rc != 0 ? rc : fill_rw(op, part, in);
}

static int
prepare_fetch(struct obj_op *op)
{
	daos_obj_rw_t *args = op->args;
	bool           more;
	int            rc;

	rc = prepare_rw(op, OBJ_IO_FETCH);
	if (rc == 0 && op->tx != NULL)
		rc = obj_own_ask(op, !has_buffers(args));
	args = op->args;
	if (rc == 0 && (op->req_flags & OBJ_RF_CSUM))
		rc = obj_csum_fetch(op);
	if (rc != 0)
		return rc;
	if (!has_buffers(args)) {
		op->req_flags |= OBJ_RF_SIZE_ONLY;
		return 0;
	}
	op->buf = calloc(args->nr, sizeof(uint64_t));
	if (op->buf == NULL)
		return -DER_NOMEM;
	op->rooms = (struct crt_u64_array){.nr = args->nr, .v = op->buf};
	return set_rooms(op, &more);
}

/** Are the values still in the reply? */
static bool
is_inline(const struct obj_op *op)
{
	return op->bulk == NULL && !(op->req_flags & OBJ_RF_CSUM);
}

/** Does the answer fit the question? */
static int
check_answer(const struct obj_op *op, const struct obj_rw_out *out)
{
	const struct obj_run *runs   = (const struct obj_run *)out->runs.v;
	uint64_t              run_nr = 0, bytes = 0;
	int                   rc     = 0;

	if (out->run_nrs.nr != op->rooms.nr || out->runs.nr % 2 != 0)
		return -DER_PROTO;
	for (uint32_t i = 0; rc == 0 && i < op->rooms.nr; i++) {
		uint32_t nr = out->run_nrs.v[i];

		if (nr > out->runs.nr / 2 - run_nr)
			return -DER_PROTO;
		rc = obj_runs_check(runs + run_nr, nr, op->rooms.v[i]);
		for (uint32_t r = 0; r < nr; r++)
			bytes += runs[run_nr + r].len;
		run_nr += nr;
	}
	if (rc == 0 && run_nr != out->runs.nr / 2)
		rc = -DER_PROTO;
	if (rc == 0 && is_inline(op) && bytes != out->data.iov_len)
		rc = -DER_PROTO;
	return rc;
}

/** Where nothing was found, the buffer's lengths stay as they are: its number of pieces says so. */
static int
set_lengths(d_sg_list_t *sgl, const struct obj_run *runs, uint32_t nr)
{
	if (nr > 0)
		return d_sgl_set_data_bytes(sgl, obj_runs_end(runs, nr));
	sgl->sg_nr_out = 0;
	return 0;
}

static int
take_maps(const daos_obj_rw_t *args, const struct obj_rw_out *out)
{
	const struct obj_run *runs = (const struct obj_run *)out->runs.v;
	int                   rc = 0;

	for (uint32_t i = 0; rc == 0 && i < args->nr; runs += out->run_nrs.v[i], i++)
		rc = obj_runs_to_iom(&args->iods[i], out->sizes.v[i], runs, out->run_nrs.v[i],
				     &args->ioms[i]);
	return rc;
}

static int
take_values(struct obj_op *op, const struct obj_rw_out *out)
{
	daos_obj_rw_t        *args = op->args;
	const struct obj_run *runs = (const struct obj_run *)out->runs.v;
	const char           *src  = out->data.iov_buf;
	int                   rc;

	rc = check_answer(op, out);
	for (uint32_t i = 0; rc == 0 && i < args->nr; i++) {
		uint32_t nr = out->run_nrs.v[i];

		if (is_inline(op) && nr > 0)
			rc = obj_runs_scatter(runs, nr, src, &args->sgls[i]);
		if (rc == 0)
			rc = set_lengths(&args->sgls[i], runs, nr);
		for (uint32_t r = 0; r < nr; r++)
			src = is_inline(op) ? src + runs[r].len : src;
		runs += nr;
	}
	if (rc == 0 && op->own != NULL)
		return obj_own_found(op->own, out);
	return rc == 0 && args->ioms != NULL ? take_maps(args, out) : rc;
}

static int
answer_fetch(struct obj_op *op, struct obj_part *part, void *out_, int rc)
{
	daos_obj_rw_t           *args = op->args;
	const struct obj_rw_out *out  = out_;

	(void)part;
	if (rc != 0 && rc != -DER_REC2BIG)
		return rc;
	if (out->sizes.nr != args->nr)
		return rc == 0 ? -DER_PROTO : rc;
	if (rc == 0 && !(op->req_flags & OBJ_RF_SIZE_ONLY))
		rc = take_values(op, out);
	if (rc == 0 || rc == -DER_REC2BIG)
		for (uint32_t i = 0; i < args->nr; i++)
			args->iods[i].iod_size = out->sizes.v[i];
	return rc;
}

/** Records larger than the user said: their sizes are known now, and the buffers may have room for
 * them. */
static int
finish_fetch(struct obj_op *op, int rc)
{
	bool more = false;
	int  rooms_rc;

	if (rc != -DER_REC2BIG || op->rooms.nr == 0)
		return rc;
	rooms_rc = set_rooms(op, &more);
	if (rooms_rc != 0 || !more)
		return rooms_rc != 0 ? rooms_rc : rc;
	D_ASSERT(op->part_nr == 1);
	obj_op_set_part(op, op->part1.grp);
	return OBJ_OP_NEXT;
}

static const struct obj_op_kind fetch_kind = {.opc = OBJ_OPC_FETCH,
					      .prepare = prepare_fetch,
					      .fill = fill_fetch,
					      .verify = obj_csum_fetched,
					      .answer = answer_fetch,
					      .finish = finish_fetch};

int
dc_obj_fetch_task(tse_task_t *task)
{
	const daos_obj_fetch_t *args = dc_task_get_args(task);

	return obj_op_run(task, &fetch_kind, args->oh, args->th, args->flags);
}

/* ---- fetch with the newest change ---- */

static int
prepare_fetch_newest(struct obj_op *op)
{
	op->req_flags |= OBJ_RF_NEWEST;
	return prepare_fetch(op);
}

static int
answer_fetch_newest(struct obj_op *op, struct obj_part *part, void *out, int rc)
{
	const dc_obj_fetch_newest_t *args = dc_task_get_args(op->task);

	*args->ret_newest = rc == 0 ? ((const struct obj_rw_out *)out)->hdr.epoch : 0;
	return answer_fetch(op, part, out, rc);
}

static const struct obj_op_kind fetch_newest_kind = {.opc = OBJ_OPC_FETCH,
						     .prepare = prepare_fetch_newest,
						     .fill = fill_fetch,
						     .verify = obj_csum_fetched,
						     .answer = answer_fetch_newest,
						     .finish = finish_fetch};

int
dc_obj_fetch_newest_task(tse_task_t *task)
{
	const dc_obj_fetch_newest_t *args = dc_task_get_args(task);

	return obj_op_run(task, &fetch_newest_kind, args->fetch.oh, DAOS_TX_NONE, args->fetch.flags);
}
