/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/obj_server_sealed.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/fault.h"
#include "base/log.h"
#include "object/obj_check.h"
#include "vos/vos_sealed.h"

/** For tests: does a bit of a payload flip here? */
static bool
is_garbled(enum d_fault_id point)
{
	struct d_fault_rule rule;

	return d_fault_pass(dss_faults(dss_engine()), point, &rule) && rule.kind == D_FAULT_KIND_CORRUPT;
}

static void
garble(char *payload, uint64_t bytes)
{
	uint64_t bit = plat_random() % (8 * bytes);

	payload[bit / 8] = (char)(payload[bit / 8] ^ (1 << (bit % 8)));
}

int
obj_sealed_request(const d_iov_t *data, const d_iov_t *dkey, const struct obj_iods *iods, const struct obj_keys *akeys,
		   struct obj_sealed *ret_parts)
{
	int rc = obj_sealed_split(data, ret_parts);

	if (rc != 0)
		return rc;
	return ret_parts->head->sum == obj_sealed_keys_sum(&(struct obj_keys){1, (d_iov_t *)dkey}, iods, akeys) ? 0 : -DER_CSUM;
}

/* ---- update ---- */

/** The next seals are those of @recx, and nothing else. */
static int
extent_check(d_iov_t *seals, daos_recx_t recx, const struct seal *like, uint64_t *bytes)
{
	while (recx.rx_nr > 0) {
		const struct seal *seal = seal_next(seals);

		if (seal == NULL || seal->csum == DAOS_PROP_CO_CSUM_OFF || seal->lo != recx.rx_idx || seal->rec_nr > recx.rx_nr ||
		    seal->rsize != like->rsize)
			return -DER_IO_INVAL;
		if (seal->dkey_sum != like->dkey_sum || seal->akey_sum != like->akey_sum)
			return -DER_CSUM;
		recx = (daos_recx_t){recx.rx_idx + seal->rec_nr, recx.rx_nr - seal->rec_nr};
		*bytes += seal->stored_bytes;
	}
	return 0;
}

int
obj_sealed_update_check(const d_iov_t *data, const d_iov_t *dkey, const struct obj_iods *iods, struct obj_sealed *ret_parts,
			uint64_t *ret_bytes)
{
	struct seal like = {.dkey_sum = seal_key_sum(dkey)};
	d_iov_t     seals;
	int         rc = obj_sealed_request(data, dkey, iods, NULL, ret_parts);

	if (rc != 0)
		return rc;
	seals = ret_parts->seals;
	*ret_bytes = 0;
	for (const daos_iod_t *iod = iods->v; iod < iods->v + iods->nr && rc == 0; iod++) {
		like.rsize = (uint32_t)iod->iod_size;
		like.akey_sum = seal_key_sum(&iod->iod_name);
		for (uint32_t i = 0; i < iod->iod_nr && iod->iod_size > 0 && rc == 0; i++)
			rc = extent_check(&seals, iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_recxs[i] : (daos_recx_t){0, 1}, &like,
					  ret_bytes);
	}
	return rc == 0 && seals.iov_len > 0 ? -DER_IO_INVAL : rc;
}

int
obj_sealed_arrived(const struct obj_sealed *parts, const struct obj_iods *iods, struct vos_io *io)
{
	const d_sg_list_t *first = vos_io_sgl(io, 0);
	d_iov_t            seals = parts->seals;
	int                rc = 0;

	if (first->sg_nr > 0 && is_garbled(D_FAULT_OBJ_UPDATE))
		garble(first->sg_iovs[0].iov_buf, first->sg_iovs[0].iov_len);
	for (uint32_t i = 0; (parts->head->flags & OBJ_SEALED_VERIFY) && i < iods->nr; i++) {
		const d_sg_list_t *sgl = vos_io_sgl(io, i);

		for (uint32_t j = 0; j < sgl->sg_nr && rc == 0; j++) {
			const struct seal *seal = seal_next(&seals);

			D_ASSERT(seal != NULL && seal->stored_bytes == sgl->sg_iovs[j].iov_len);
			rc = seal_verify(seal, sgl->sg_iovs[j].iov_buf, seal->dkey_sum, seal->akey_sum); /* which were checked */
		}
	}
	return rc;
}

/* ---- fetch: parcels that are stored wrong ---- */

struct asking {
	struct ds_pool_child *child;
	bool                  unanswered; /**< a member is away, or does not know yet that the parcel is committed */
};

MAY_YIELD static int
mender_read(void *arg, const struct vos_wanted *wanted, void *buf)
{
	struct asking *asking = arg;
	int            rc = obj_sealed_read_raw(asking->child, wanted, buf);

	asking->unanswered |= daos_rc_is_transient(rc);
	return rc;
}

static bool
mender_stop(void *arg)
{
	return ds_pool_is_stopping(((struct asking *)arg)->child->spc_pool);
}

MAY_YIELD static int
piece_mend(struct obj_call *call, const struct vos_sealed_piece *piece, uint64_t rsize)
{
	const struct obj_rw_in *in = call->rpc->cr_input;
	struct asking           asking = {.child = call->hdl->sch_pool};
	struct vos_mender       mender = {.read = mender_read, .stop = mender_stop, .arg = &asking};
	struct vos_wanted       w = {.cont = in->hdr.cont.b, .oid = in->hdr.oid, .dkey = in->dkey, .epoch = piece->epoch};
	daos_recx_t             recx = {piece->lo, 1};
	int                     rc;

	w.iod = in->iods.v[piece->iod_idx];
	w.iod.iod_size = rsize;
	w.iod.iod_nr = 1;
	w.iod.iod_recxs = w.iod.iod_type == DAOS_IOD_ARRAY ? &recx : NULL;
	rc = vos_sealed_mend(call->hdl->sch_pool->spc_vos, &mender, &w);
	if (rc == -DER_DATA_LOSS)
		return asking.unanswered ? -DER_AGAIN : -DER_CSUM;
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** CSUM: *@ret_idx is the first piece that is wrong. */
static int
pieces_verify(const struct obj_rw_in *in, const struct vos_io *io, uint32_t *ret_idx)
{
	uint32_t dkey_sum = seal_key_sum(&in->dkey);
	int      rc = 0;

	for (uint32_t i = 0; i < vos_io_piece_nr(io) && rc == 0; i++) {
		struct vos_sealed_piece piece = vos_io_piece(io, i);

		*ret_idx = i;
		if (piece.first == i)
			rc = seal_verify(piece.seal, piece.payload, dkey_sum, seal_key_sum(&in->iods.v[piece.iod_idx].iod_name));
	}
	return rc;
}

/** Buffers are given back before other members are asked, who may be waiting for theirs to ask here. */
MAY_YIELD static int
parcels_read(struct obj_call *call, uint32_t how, struct vos_io **ret_io)
{
	const struct obj_rw_in *in = call->rpc->cr_input;
	uint64_t                flags = in->hdr.conds | VOS_FETCH_SEALED;

	if (call->copies && (how & OBJ_SEALED_RAW))
		flags |= VOS_FETCH_RAW;
	for (uint32_t mended_nr = 0;; mended_nr++) {
		struct vos_sealed_piece wrong;
		uint32_t                idx = 0, piece_nr;
		uint64_t                rsize;
		int                     rc;

		rc = vos_fetch_begin(obj_call_vos(call), in->hdr.oid, call->epoch, flags, &in->dkey, in->iods.nr, in->iods.v,
				     ret_io);
		if (rc != 0 || !(how & OBJ_SEALED_VERIFY) || (rc = pieces_verify(in, *ret_io, &idx)) == 0)
			return rc;
		wrong = vos_io_piece(*ret_io, idx);
		rsize = vos_io_iod_size(*ret_io, wrong.iod_idx);
		piece_nr = vos_io_piece_nr(*ret_io);
		vos_fetch_end(*ret_io);
		if (rc != -DER_CSUM || mended_nr > piece_nr || (rc = piece_mend(call, &wrong, rsize)) != 0)
			return rc;
	}
}

/* ---- fetch: the reply ---- */

struct replying {
	const struct obj_rw_in *in;
	struct obj_sealed_head  head;
	d_sg_list_t             put; /**< what goes into the bulk, and the gaps */
	uint64_t                put_bytes;
};

static struct obj_sealed_piece
wire_piece(const struct vos_sealed_piece *p)
{
	return (struct obj_sealed_piece){p->lo, p->epoch, (uint32_t)p->nr, p->iod_idx, p->recx_idx, p->first};
}

static bool
is_spilled(const struct replying *r, const struct vos_sealed_piece *piece, uint32_t idx)
{
	return piece->first == idx && !obj_sealed_in_place(r->in->bulk != NULL, piece->nr, piece->seal);
}

/** Record sizes. REC2BIG: a value exceeds the room for it */
static int
sizes_reply(crt_rpc_t *rpc, struct vos_io *io)
{
	const struct obj_rw_in *in = rpc->cr_input;
	struct obj_rw_out      *out = rpc->cr_output;
	int                     rc = 0;

	out->sizes.v = crt_req_alloc(rpc, in->iods.nr * sizeof(uint64_t));
	if (out->sizes.v == NULL)
		return -DER_NOMEM;
	out->sizes.nr = in->iods.nr;
	for (uint32_t i = 0; i < in->iods.nr; i++) {
		daos_iod_t found = in->iods.v[i];
		uint64_t   bytes;

		out->sizes.v[i] = found.iod_size = vos_io_iod_size(io, i);
		if (obj_iod_bytes(&found, &bytes) != 0 || bytes > in->rooms.v[i])
			rc = -DER_REC2BIG;
	}
	return rc;
}

/** How long the parts are, and where the spill goes. */
static int
head_plan(struct replying *r, const struct vos_io *io, uint64_t spill_room)
{
	uint64_t seals_bytes = 0;

	r->head.piece_nr = vos_io_piece_nr(io);
	for (uint32_t i = 0; i < r->head.piece_nr; i++) {
		struct vos_sealed_piece piece = vos_io_piece(io, i);

		seals_bytes += piece.first == i ? piece.seal->bytes : 0;
		r->head.spill_bytes += is_spilled(r, &piece, i) ? piece.seal->stored_bytes : 0;
	}
	if (seals_bytes + r->head.piece_nr * sizeof(struct obj_sealed_piece) > 2ull * OBJ_SEALS_BYTES_MAX)
		return -DER_OVERFLOW;
	r->head.seals_bytes = (uint32_t)seals_bytes;
	if (r->head.spill_bytes <= spill_room)
		r->head.flags = OBJ_SEALED_SPILLED;
	else if (r->head.spill_bytes > OBJ_SPILL_INLINE_MAX)
		r->head = (struct obj_sealed_head){.flags = OBJ_SEALED_NO_ROOM, .spill_bytes = r->head.spill_bytes};
	return 0;
}

/** Payloads that adjoin here and there move as one. */
static void
put_add(struct replying *r, uint64_t off, char *payload, uint64_t bytes)
{
	d_iov_t *last = r->put.sg_nr == 0 ? NULL : &r->put.sg_iovs[r->put.sg_nr - 1];

	D_ASSERT(off >= r->put_bytes);
	if (off > r->put_bytes)
		r->put.sg_iovs[r->put.sg_nr++] = (d_iov_t){.iov_buf_len = off - r->put_bytes};
	if (off == r->put_bytes && last != NULL && (char *)last->iov_buf + last->iov_len == payload)
		d_iov_set(last, last->iov_buf, last->iov_len + bytes);
	else
		d_iov_set(&r->put.sg_iovs[r->put.sg_nr++], payload, bytes);
	r->put_bytes = off + bytes;
}

/** Pieces and seals into the reply, and payloads where they go. */
static void
parts_fill(struct replying *r, const struct vos_io *io, const struct obj_sealed *reply, uint64_t spill_off)
{
	struct obj_sealed_piece *pieces = (struct obj_sealed_piece *)reply->pieces;
	struct obj_sealed_walk   walk = {0};
	char                    *seals = reply->seals.iov_buf, *spill = reply->payloads.iov_buf;

	for (uint32_t i = 0; i < r->head.piece_nr; i++) {
		struct vos_sealed_piece piece = vos_io_piece(io, i);
		int                     rc;

		pieces[i] = wire_piece(&piece);
		rc = obj_sealed_walk_to(&walk, r->in, &pieces[i], piece.seal->rsize);
		D_ASSERT(rc == 0); /* sizes_reply() has found room for all */
		if (piece.first != i)
			continue;
		seals = mempcpy(seals, piece.seal, piece.seal->bytes);
		if (!is_spilled(r, &piece, i))
			put_add(r, walk.room_off + walk.off, piece.payload, piece.seal->stored_bytes);
		else if (!(r->head.flags & OBJ_SEALED_SPILLED))
			spill = mempcpy(spill, piece.payload, piece.seal->stored_bytes);
	}
	for (uint32_t i = 0; (r->head.flags & OBJ_SEALED_SPILLED) && r->head.spill_bytes > 0 && i < r->head.piece_nr; i++) {
		struct vos_sealed_piece piece = vos_io_piece(io, i);

		if (!is_spilled(r, &piece, i))
			continue;
		put_add(r, spill_off, piece.payload, piece.seal->stored_bytes);
		spill_off += piece.seal->stored_bytes;
	}
}

MAY_YIELD static int
parcels_reply(struct obj_call *call, const struct vos_io *io, uint64_t spill_room)
{
	struct obj_rw_out      *out = call->rpc->cr_output;
	struct replying         r = {.in = call->rpc->cr_input};
	struct obj_sealed_head *head;
	struct obj_sealed       reply;
	uint64_t                bytes;
	int                     rc = head_plan(&r, io, spill_room);

	if (rc != 0)
		return rc;
	bytes = sizeof(*head) + r.head.piece_nr * sizeof(*reply.pieces) + r.head.seals_bytes +
		(r.head.flags == 0 ? r.head.spill_bytes : 0);
	head = crt_req_alloc(call->rpc, bytes);
	if (r.in->bulk != NULL)
		r.put.sg_iovs = crt_req_alloc(call->rpc, (2 * (size_t)r.head.piece_nr + 1) * sizeof(d_iov_t));
	if (head == NULL || (r.in->bulk != NULL && r.put.sg_iovs == NULL))
		return -DER_NOMEM;
	*head = r.head;
	d_iov_set(&out->data, head, bytes);
	rc = obj_sealed_split(&out->data, &reply);
	D_ASSERT(rc == 0);
	parts_fill(&r, io, &reply, r.in->bulk == NULL ? 0 : crt_bulk_len(r.in->bulk) - spill_room);
	head->sum = obj_sealed_reply_sum(&out->sizes, head);
	call->bytes = reply.payloads.iov_len;
	for (uint32_t i = 0; i < r.put.sg_nr; i++)
		call->bytes += r.put.sg_iovs[i].iov_len;
	if (r.put_bytes == 0)
		return 0;
	return dss_bulk_transfer(&(struct crt_bulk_desc){
		.bd_rpc = call->rpc, .bd_op = CRT_BULK_PUT, .bd_remote = r.in->bulk, .bd_local = &r.put, .bd_len = r.put_bytes});
}

MAY_YIELD int
obj_sealed_serve_fetch(struct obj_call *call, const struct obj_sealed_head *head)
{
	struct vos_io *io;
	int            rc = parcels_read(call, head->flags, &io);

	if (rc != 0)
		return rc;
	if (vos_io_piece_nr(io) > 0 && is_garbled(D_FAULT_OBJ_FETCH))
		garble(vos_io_piece(io, 0).payload, vos_io_piece(io, 0).seal->stored_bytes);
	rc = sizes_reply(call->rpc, io);
	if (rc == 0)
		rc = parcels_reply(call, io, head->spill_bytes);
	vos_fetch_end(io);
	return rc;
}
