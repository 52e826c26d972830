/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * Update and fetch. Values move once: between the client's memory and what VOS reserved or found, by
 * RMA; or inline when small. All values of a request are one transfer: the pieces of value i stand at
 * the offset where the request says it begins.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <daos_errno.h>
#include "base/crc32c.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/planted.h"
#include "object/obj_check.h"
#include "object/ec/ec_server.h"
#include "object/obj_pack.h"
#include "object/csum/csum_server.h"
#include "vos/vos_sealed.h"

/* ---- all pieces of a request as one list ---- */

static uint32_t
count_pieces(struct vos_io *io, uint32_t iod_nr)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < iod_nr; i++)
		nr += vos_io_sgl(io, i)->sg_nr;
	return nr;
}

/** @rooms: what each value has on the other side, NULL: as much as its pieces. Only holes lie beyond a room, and are cut off. */
static void
join_pieces(struct vos_io *io, uint32_t iod_nr, const uint64_t *rooms, d_sg_list_t *all)
{
	all->sg_nr = 0;
	for (uint32_t i = 0; i < iod_nr; i++) {
		const d_sg_list_t *sgl   = vos_io_sgl(io, i);
		uint64_t           bytes = 0, room = rooms == NULL ? UINT64_MAX : rooms[i];

		for (uint32_t j = 0; j < sgl->sg_nr && bytes < room; j++) {
			d_iov_t *last = j == 0 ? NULL : &all->sg_iovs[all->sg_nr - 1];
			d_iov_t  piece = sgl->sg_iovs[j];

			if (piece.iov_buf_len > room - bytes) {
				D_ASSERT(piece.iov_buf == NULL);
				piece = (d_iov_t){.iov_buf_len = room - bytes};
			}
			if (last != NULL && last->iov_buf != NULL && (char *)last->iov_buf + last->iov_buf_len == piece.iov_buf)
				d_iov_set(last, last->iov_buf, last->iov_buf_len + piece.iov_buf_len); /* they move as one */
			else
				all->sg_iovs[all->sg_nr++] = piece;
			bytes += piece.iov_buf_len;
		}
		if (rooms != NULL && rooms[i] > bytes)
			all->sg_iovs[all->sg_nr++] = (d_iov_t){.iov_buf_len = rooms[i] - bytes};
	}
}

/** Move all values; @rooms as above. @behind: what follows them; NULL: nothing. */
static MAY_YIELD int
move_values(crt_rpc_t *rpc, enum crt_bulk_op op, struct vos_io *io, uint32_t iod_nr,
	    const uint64_t *rooms, crt_bulk_t bulk, const d_iov_t *behind)
{
	d_sg_list_t all = {0};
	int         rc;

	all.sg_iovs = calloc((size_t)count_pieces(io, iod_nr) + iod_nr + 1, sizeof(d_iov_t));
	if (all.sg_iovs == NULL)
		return -DER_NOMEM;
	join_pieces(io, iod_nr, rooms, &all);
	D_ASSERT(all.sg_nr <= count_pieces(io, iod_nr) + iod_nr);
	if (behind != NULL)
		all.sg_iovs[all.sg_nr++] = *behind;
	struct crt_bulk_desc desc = {.bd_rpc    = rpc,
				     .bd_op     = op,
				     .bd_remote = bulk,
				     .bd_local  = &all,
				     .bd_len    = obj_pieces_bytes(&all)};

	rc = desc.bd_len == 0 ? 0 : dss_bulk_transfer(&desc);
	free(all.sg_iovs);
	return rc;
}

/* ---- update ---- */

/** *@ret_parts: the values that came inline; head and seals, if it is sealed. */
static int
check_update(struct obj_call *call, const struct obj_rw_in *in, struct obj_csum_parts *ret_parts)
{
	uint64_t bytes = 0, parity_bytes = 0;
	int      rc;

	rc = obj_dkey_check(in->hdr.oid.id_pub, &in->dkey);
	if (rc == 0)
		rc = obj_conds_check(in->hdr.conds, in->hdr.flags & (OBJ_RF_AT_END | OBJ_RF_BEYOND) ? 0 : OBJ_CONDS_UPDATE);
	if (rc == 0)
		rc = obj_iods_check(in->hdr.oid.id_pub, OBJ_IO_UPDATE, in->hdr.conds, in->iods.nr,
				    in->iods.v);
	if (rc == 0)
		rc = obj_iods_bytes(in->iods.nr, in->iods.v, &bytes);
	*ret_parts = (struct obj_csum_parts){.payloads = in->data};
	if (rc == 0 && (in->hdr.flags & OBJ_RF_CSUM))
		rc = obj_csum_update_check(&in->data, &in->dkey, &in->iods, ret_parts, &bytes);
	if (rc == 0)
		rc = obj_ec_update_check(call, &parity_bytes);
	if (rc == 0)
		rc = obj_late_check(call);
	if (rc != 0)
		return rc;
	if (in->bulk != NULL)
		return crt_bulk_len(in->bulk) == bytes + parity_bytes + call->late.iov_len ? 0 : -DER_IO_INVAL;
	return ret_parts->payloads.iov_len == bytes ? 0 : -DER_IO_INVAL;
}

static MAY_YIELD int
pull_update(struct obj_call *call, const struct obj_rw_in *in, struct vos_io *io)
{
	bool late = call->late.iov_len > 0;
	int  rc = move_values(call->rpc, CRT_BULK_GET, io, in->iods.nr, NULL, in->bulk, late ? &call->late : NULL);

	if (rc == 0 && late && (rc = obj_late_await(call, true)) == 0)
		obj_csum_sums_set(call->parts.seals, call->late.iov_buf);
	return rc;
}

static MAY_YIELD int
fill_update(struct obj_call *call, const struct obj_rw_in *in, struct vos_io *io)
{
	const d_iov_t *data = &call->parts.payloads;
	const char    *src = data->iov_buf;

	if (in->bulk != NULL)
		return pull_update(call, in, io);
	for (uint32_t i = 0; i < in->iods.nr; i++)
		src = obj_pieces_fill(vos_io_sgl(io, i), src);
	D_ASSERT(src == (const char *)data->iov_buf + data->iov_len);
	return 0;
}

static uint64_t
update_flags(const struct obj_hdr *hdr)
{
	return hdr->conds | (hdr->flags & OBJ_RF_AT_END ? VOS_UPDATE_AT_END : 0) |
	       (hdr->flags & OBJ_RF_BEYOND ? VOS_UPDATE_BEYOND : 0) | (hdr->flags & OBJ_RF_QUIET ? VOS_UPDATE_QUIET : 0);
}

/** Conditions are checked again when it is committed, without a yield in between (vos_dtx.c). */
static MAY_YIELD int
judge_update(struct obj_call *call, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	const struct obj_rw_in *in = call->rpc->cr_input;

	return vos_dtx_sealed_begin(dtx, in->hdr.oid, flags | update_flags(&in->hdr), &in->dkey, in->iods.nr, in->iods.v,
				    call->parts.head != NULL ? &call->parts.seals : NULL, ret_io);
}

struct summing {
	struct vos_io *io;
	uint32_t       iod_nr, csum;
};

static int
values_sum(void *arg)
{
	struct summing *s = arg;

	for (uint32_t i = 0; i < s->iod_nr; i++) {
		const d_sg_list_t *sgl = vos_io_sgl(s->io, i);

		for (uint32_t j = 0; j < sgl->sg_nr; j++)
			s->csum = d_crc32c(s->csum, sgl->sg_iovs[j].iov_buf, sgl->sg_iovs[j].iov_buf_len);
	}
	return 0;
}

MAY_YIELD uint32_t
obj_io_csum(struct vos_io *io, uint32_t iod_nr)
{
	struct summing s = {io, iod_nr};

	(void)ult_lend(vos_io_blob_bytes(io), values_sum, &s);
	return s.csum;
}

/** Members of a group read values from the client one by one: checksums tell whether all got the same. */
static MAY_YIELD int
fill_and_add(struct obj_call *call, struct vos_dtx *dtx, struct vos_io *io, uint32_t *ret_csum)
{
	const struct obj_rw_in *in = call->rpc->cr_input;
	int                     rc = fill_update(call, in, io);

	if (rc != 0)
		return vos_update_end(io, rc);
	if (in->bulk != NULL && (call->joint || call->member))
		*ret_csum = obj_io_csum(io, in->iods.nr);
	if (call->parts.head != NULL && (rc = obj_csum_arrived(&call->parts, &in->iods, io)) != 0)
		return vos_update_end(io, rc);
	return vos_dtx_update(dtx, io);
}

static MAY_YIELD int
do_update(struct obj_call *call, const void *vin)
{
	const struct obj_rw_in *in = vin;
	struct obj_body         body = {.dkey = &in->dkey,
					.conditional = in->hdr.conds != 0 || (in->hdr.flags & (OBJ_RF_AT_END | OBJ_RF_BEYOND)) != 0,
					.judge = judge_update,
					.fill = fill_and_add};
	int                     rc = check_update(call, in, &call->parts);

	call->bytes = in->bulk != NULL ? crt_bulk_len(in->bulk) : call->parts.payloads.iov_len;
	if (rc == 0 && call->cells)
		return obj_ec_update_run(call, update_flags(&in->hdr));
	return rc != 0 ? rc : obj_change_run(call, &body);
}

MAY_YIELD void
ds_obj_update_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc;

	rc = obj_call_begin(&call, rpc, OBJ_CHANGES);
	if (rc == 0 && !call.replayed)
		rc = obj_call_change(&call, do_update);
	obj_call_end(&call, rc);
}

/* ---- fetch ---- */

static int
check_rooms(const struct obj_rw_in *in, uint64_t spill_bytes)
{
	uint64_t total = spill_bytes;

	if (in->rooms.nr != in->iods.nr || (spill_bytes > 0 && in->bulk == NULL))
		return -DER_INVAL;
	for (uint32_t i = 0; i < in->rooms.nr; i++)
		if (ckd_add(&total, total, in->rooms.v[i]))
			return -DER_OVERFLOW;
	if (in->bulk != NULL)
		return crt_bulk_len(in->bulk) == total ? 0 : -DER_IO_INVAL;
	return total <= OBJ_INLINE_BYTES_MAX ? 0 : -DER_IO_INVAL;
}

static int
check_fetch(const struct obj_rw_in *in, struct obj_csum_parts *ret_parts)
{
	int rc;

	rc = obj_dkey_check(in->hdr.oid.id_pub, &in->dkey);
	if (rc == 0)
		rc = obj_conds_check(in->hdr.conds, OBJ_CONDS_FETCH);
	if (rc == 0)
		rc = obj_iods_check(in->hdr.oid.id_pub, OBJ_IO_FETCH, in->hdr.conds, in->iods.nr,
				    in->iods.v);
	if (rc == 0 && (in->hdr.flags & OBJ_RF_CSUM))
		rc = obj_csum_request(&in->data, &in->dkey, &in->iods, NULL, ret_parts);
	if (rc == 0 && !(in->hdr.flags & OBJ_RF_SIZE_ONLY))
		rc = check_rooms(in, ret_parts->head != NULL ? ret_parts->head->spill_bytes : 0);
	return rc;
}

static int
reply_sizes(crt_rpc_t *rpc, uint32_t nr, struct vos_io *io)
{
	struct obj_rw_out *out = rpc->cr_output;

	out->sizes.v = crt_req_alloc(rpc, nr * sizeof(uint64_t));
	if (out->sizes.v == NULL)
		return -DER_NOMEM;
	out->sizes.nr = nr;
	for (uint32_t i = 0; i < nr; i++)
		out->sizes.v[i] = vos_io_iod_size(io, i);
	return 0;
}

/** The length of a value without the holes at its end, which need no room in the reader's buffer. */
static uint64_t
data_end(const d_sg_list_t *sgl)
{
	uint64_t off = 0, end = 0;

	for (uint32_t i = 0; i < sgl->sg_nr; i++) {
		off += sgl->sg_iovs[i].iov_buf_len;
		if (sgl->sg_iovs[i].iov_buf != NULL && sgl->sg_iovs[i].iov_buf_len > 0)
			end = off;
	}
	return end;
}

/** Runs of all values; *ret_bytes: what they hold. REC2BIG: a value exceeds the room for it */
static int
reply_runs(crt_rpc_t *rpc, const struct obj_rw_in *in, struct vos_io *io, uint64_t *ret_bytes)
{
	struct obj_rw_out *out   = rpc->cr_output;
	uint64_t           total = 0, bytes = 0;
	uint32_t           run_nr = 0;
	struct obj_run    *runs;

	out->run_nrs.v = crt_req_alloc(rpc, in->iods.nr * sizeof(uint32_t));
	if (out->run_nrs.v == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < in->iods.nr; i++) {
		const d_sg_list_t *sgl = vos_io_sgl(io, i);

		out->run_nrs.v[i] = obj_runs_count(sgl, &bytes);
		if (data_end(sgl) > in->rooms.v[i])
			return -DER_REC2BIG;
		run_nr += out->run_nrs.v[i];
		total += bytes;
	}
	out->run_nrs.nr = in->iods.nr;
	*ret_bytes      = total;
	if (run_nr == 0)
		return 0;
	runs = crt_req_alloc(rpc, run_nr * sizeof(*runs));
	if (runs == NULL)
		return -DER_NOMEM;
	memset(runs, 0, run_nr * sizeof(*runs));
	out->runs.v  = (uint64_t *)runs;
	out->runs.nr = run_nr * 2;
	for (uint32_t i = 0; i < in->iods.nr; runs += out->run_nrs.v[i], i++)
		obj_runs_fill(vos_io_sgl(io, i), runs);
	D_ASSERT(runs == (struct obj_run *)out->runs.v + run_nr);
	return 0;
}

static int
reply_inline(crt_rpc_t *rpc, uint32_t iod_nr, struct vos_io *io, uint64_t bytes)
{
	struct obj_rw_out *out = rpc->cr_output;
	char              *dst;

	if (bytes == 0)
		return 0;
	dst = crt_req_alloc(rpc, bytes);
	if (dst == NULL)
		return -DER_NOMEM;
	d_iov_set(&out->data, dst, bytes);
	for (uint32_t i = 0; i < iod_nr; i++)
		dst = obj_pieces_gather(vos_io_sgl(io, i), dst);
	D_ASSERT(dst == (char *)out->data.iov_buf + bytes);
	return 0;
}

static MAY_YIELD int
reply_values(struct obj_call *call, const struct obj_rw_in *in, struct vos_io *io)
{
	crt_rpc_t *rpc = call->rpc;
	uint64_t   bytes = 0;
	int        rc;

	rc = reply_sizes(rpc, in->iods.nr, io);
	if (rc != 0)
		return rc;
	rc = reply_runs(rpc, in, io, &bytes);
	call->bytes = bytes;
	if (rc != 0 || bytes == 0)
		return rc;
	if (in->bulk == NULL)
		return reply_inline(rpc, in->iods.nr, io, bytes);
	return move_values(rpc, CRT_BULK_PUT, io, in->iods.nr, in->rooms.v, in->bulk, NULL);
}

/** What is here of a fetch that found coded values, and without RMA those too. */
static MAY_YIELD int
reply_with_coded(struct obj_call *call, const struct obj_rw_in *in, struct vos_io *io, const struct obj_coded *coded)
{
	char    *buf = crt_req_alloc(call->rpc, in->bulk == NULL ? OBJ_INLINE_BYTES_MAX : 1);
	uint64_t bytes = 0;
	int      rc = buf == NULL ? -DER_NOMEM : reply_sizes(call->rpc, in->iods.nr, io);

	obj_coded_point(coded, buf); /* for the runs, which do not look there */
	if (rc == 0)
		rc = reply_runs(call->rpc, in, io, &bytes);
	if (rc != 0)
		return rc;
	call->bytes = bytes - coded->bytes; /* others count theirs */
	call->far_bytes = coded->bytes;
	if (in->bulk == NULL) {
		rc = obj_coded_read(coded, buf);
		return rc != 0 ? rc : reply_inline(call->rpc, in->iods.nr, io, bytes);
	}
	obj_coded_point(coded, NULL);
	return call->bytes == 0 ? 0 : move_values(call->rpc, CRT_BULK_PUT, io, in->iods.nr, in->rooms.v, in->bulk, NULL);
}

/** Ends @io, and so gives its buffers back before others are asked, who need theirs. */
static MAY_YIELD int
fetch_coded(struct obj_call *call, const struct obj_rw_in *in, struct vos_io *io)
{
	struct obj_coded coded = obj_coded_of_fetch(call);
	int              rc = obj_coded_list(&coded, io, in->rooms.v);

	if (rc == 0)
		rc = reply_with_coded(call, in, io, &coded);
	vos_fetch_end(io);
	if (rc == 0 && in->bulk != NULL)
		rc = obj_coded_send(&coded, call->rpc, in->bulk);
	free(coded.pieces);
	return rc;
}

/** Record sizes alone, without reading a byte of what may be very long. */
static int
fetch_sizes(struct obj_call *call, const struct obj_rw_in *in)
{
	struct obj_rw_out *out = call->rpc->cr_output;

	out->sizes.v = crt_req_alloc(call->rpc, in->iods.nr * sizeof(uint64_t));
	if (out->sizes.v == NULL)
		return -DER_NOMEM;
	out->sizes.nr = in->iods.nr;
	for (uint32_t i = 0; i < in->iods.nr; i++)
		in->iods.v[i].iod_size = DAOS_REC_ANY; /* extents may be longer than what could be read */
	return vos_fetch_sizes(obj_call_vos(call), in->hdr.oid, call->epoch, in->hdr.conds, &in->dkey, in->iods.nr,
			       in->iods.v, out->sizes.v);
}

static MAY_YIELD int
do_fetch(struct obj_call *call, const void *vin)
{
	const struct obj_rw_in *in = vin;
	struct vos_io          *io;
	int            rc;

	rc = check_fetch(in, &call->parts);
	if (rc == 0 && UNLIKELY(call->draft != NULL))
		rc = obj_draft_conds_check(call);
	if (rc != 0)
		return rc;
	if (in->hdr.flags & OBJ_RF_SIZE_ONLY)
		return fetch_sizes(call, in);
	if (in->hdr.flags & OBJ_RF_CSUM)
		return obj_csum_serve_fetch(call, call->parts.head);
	rc = vos_fetch_begin(obj_call_vos(call), in->hdr.oid, call->epoch, in->hdr.conds | (call->copies ? 0 : VOS_FETCH_CODED),
			     &in->dkey, in->iods.nr, in->iods.v, &io);
	if (rc != 0)
		return rc;
	if (vos_io_is_coded(io))
		return fetch_coded(call, in, io);
	rc = reply_values(call, in, io);
	vos_fetch_end(io);
	return rc;
}

/** The newest change is looked up after the values were read, so it is at least as new as they are. */
static MAY_YIELD int
fetch_with_newest(struct obj_call *call, const void *vin)
{
	const struct obj_rw_in *in = vin;
	daos_epoch_t            newest = 0;
	uint64_t                last = 0;
	daos_key_t              last_dkey;
	daos_recx_t             last_extent;
	daos_iod_t             *iod = in->iods.v;
	int                     rc = do_fetch(call, vin);

	if (rc != 0 || in->iods.nr != 1 || iod->iod_type != DAOS_IOD_ARRAY || iod->iod_nr != 1)
		return rc;
	d_iov_set(&last_dkey, &last, sizeof(last));
	rc = vos_obj_query_key(obj_call_vos(call), in->hdr.oid, DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX, call->epoch,
			       &last_dkey, &iod->iod_name, &last_extent, NULL, &newest);
	if (rc == 0 && d_iov_equal(&last_dkey, &in->dkey) &&
	    last_extent.rx_idx + last_extent.rx_nr <= iod->iod_recxs->rx_idx + iod->iod_recxs->rx_nr)
		call->out->epoch = newest;
	return 0; /* without an epoch, the client asks with a query */
}

static MAY_YIELD int
fetch_or_repair(struct obj_call *call, const void *vin)
{
	const struct obj_rw_in *in = vin;
	struct ds_pool_child   *child = call->hdl->sch_pool;
	uint32_t                try_nr = 0;
	int                     rc;

	/* A failed reply cannot take outdated bytes back from the client's buffer, and the next replica skips the holes there. */
	if (in->bulk != NULL && call->joint && !call->copies && !D_PLANTED(D_PLANTED_PUT_UNLEASED)) {
		rc = dtx_lease(child, in->hdr.oid, child->spc_pool->sp_map_version);
		if (rc != 0)
			return rc;
	}
	do
		rc = in->hdr.flags & OBJ_RF_NEWEST ? fetch_with_newest(call, in) : do_fetch(call, in);
	while (UNLIKELY(rc < 0) && (rc = obj_call_repair(call, &in->dkey, &in->iods, &try_nr, rc)) == OBJ_CALL_REPEAT);
	return rc;
}

MAY_YIELD void
ds_obj_fetch_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc;

	rc = obj_call_begin(&call, rpc, OBJ_READS);
	if (rc == 0)
		rc = obj_call_look(&call, fetch_or_repair);
	obj_call_end(&call, rc);
}
