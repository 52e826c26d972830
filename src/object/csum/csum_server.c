/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/csum/csum_server.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "object/obj_check.h"
#include "object/csum/csum_chunks.h"

void
obj_csum_garble(enum d_fault_id point, char *buf, uint64_t bytes)
{
	struct d_fault_rule rule;
	uint64_t            bit;

	if (buf == NULL || !d_fault_pass(dss_faults(dss_engine()), point, &rule) || rule.kind != D_FAULT_KIND_CORRUPT)
		return;
	bit = plat_random() % (8 * bytes);
	buf[bit / 8] = (char)(buf[bit / 8] ^ (1 << (bit % 8)));
}

int
obj_csum_request(const d_iov_t *data, const d_iov_t *dkey, const struct obj_iods *iods, const struct obj_keys *akeys,
		 struct obj_csum_parts *ret_parts)
{
	int rc = obj_csum_split(data, ret_parts);

	if (rc != 0)
		return rc;
	return ret_parts->head->sum == obj_csum_keys_sum(&(struct obj_keys){1, (d_iov_t *)dkey}, iods, akeys) ? 0 : -DER_CSUM;
}

/* ---- update ---- */

/** Checks that the next checksum headers cover exactly the records of @recx, and consumes them. */
static int
extent_check(d_iov_t *seals, daos_recx_t recx, const struct seal *like, uint64_t *bytes)
{
	while (recx.rx_nr > 0) {
		const struct seal *seal = seal_next(seals);

		if (seal == NULL || seal->csum == DAOS_PROP_CO_CSUM_OFF || seal_is_note(seal) || seal->lo != recx.rx_idx ||
		    seal->rec_nr > recx.rx_nr || seal->rsize != like->rsize)
			return -DER_IO_INVAL;
		if (seal->dkey_sum != like->dkey_sum || seal->akey_sum != like->akey_sum)
			return -DER_CSUM;
		recx = (daos_recx_t){recx.rx_idx + seal->rec_nr, recx.rx_nr - seal->rec_nr};
		*bytes += seal->stored_bytes;
	}
	return 0;
}

int
obj_csum_update_check(const d_iov_t *data, const d_iov_t *dkey, const struct obj_iods *iods, struct obj_csum_parts *ret_parts,
		      uint64_t *ret_bytes)
{
	struct seal like = {.dkey_sum = seal_key_sum(dkey)};
	d_iov_t     seals;
	int         rc = obj_csum_request(data, dkey, iods, NULL, ret_parts);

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

struct arrival {
	d_iov_t        seals;
	uint32_t       iod_nr;
	struct vos_io *io;
};

static int
arrival_verify(void *arg)
{
	struct arrival *a = arg;
	int             rc = 0;

	for (uint32_t i = 0; i < a->iod_nr; i++) {
		const d_sg_list_t *sgl = vos_io_sgl(a->io, i);

		for (uint32_t j = 0; j < sgl->sg_nr && rc == 0; j++) {
			const struct seal *seal = seal_next(&a->seals);

			D_ASSERT(seal != NULL && seal->stored_bytes == sgl->sg_iovs[j].iov_len);
			/* The key sums were checked earlier. */
			rc = seal_verify(seal, sgl->sg_iovs[j].iov_buf, seal->dkey_sum, seal->akey_sum);
		}
	}
	return rc;
}

MAY_YIELD int
obj_csum_arrived(const struct obj_csum_parts *parts, const struct obj_iods *iods, struct vos_io *io)
{
	const d_sg_list_t *first = vos_io_sgl(io, 0);

	if (first->sg_nr > 0)
		obj_csum_garble(D_FAULT_OBJ_UPDATE, first->sg_iovs[0].iov_buf, first->sg_iovs[0].iov_len);
	if (!(parts->head->flags & OBJ_CSUM_VERIFY))
		return 0;
	return ult_lend(vos_io_blob_bytes(io), arrival_verify, &(struct arrival){parts->seals, iods->nr, io});
}

/* ---- fetch: the reply ---- */

struct replying {
	const struct obj_rw_in *in;
	struct obj_csum_head    head;
	d_sg_list_t             put; /**< The buffers to write into the bulk, with the gaps between them. */
	uint64_t                put_bytes;
};

static bool
is_spilled(const struct replying *r, const struct vos_sealed_piece *piece, uint32_t idx)
{
	return piece->first == idx && !obj_csum_in_place(r->in->bulk != NULL, piece->nr, piece->seal);
}

/** Puts the record sizes into the reply. Errors: REC2BIG a value exceeds its buffer | NOMEM */
static int
sizes_reply(crt_rpc_t *rpc, const struct obj_chunks *chunks)
{
	const struct obj_rw_in *in = rpc->cr_input;
	struct obj_rw_out      *out = rpc->cr_output;
	struct obj_csum_walk    walk = {0};
	int                     rc = 0;

	out->sizes.v = crt_req_alloc(rpc, in->iods.nr * sizeof(uint64_t));
	if (out->sizes.v == NULL)
		return -DER_NOMEM;
	out->sizes.nr = in->iods.nr;
	for (uint32_t i = 0; i < in->iods.nr; i++)
		out->sizes.v[i] = obj_chunks_size(chunks, i);
	for (uint32_t i = 0; i < chunks->nr && rc == 0; i++) { /* holes behind the last piece need no room */
		struct vos_sealed_piece piece = obj_chunks_piece(chunks, i);
		struct obj_csum_piece   wire = obj_csum_piece_of(&piece);

		if (obj_csum_walk_to(&walk, in, &wire, piece.seal->rsize) != 0)
			rc = -DER_REC2BIG;
	}
	return rc;
}

/** Computes the lengths of the reply's parts, and decides where the spill goes. */
static int
head_plan(struct replying *r, const struct obj_chunks *chunks, uint64_t spill_room)
{
	uint64_t seals_bytes = 0;

	r->head.piece_nr = chunks->nr;
	for (uint32_t i = 0; i < r->head.piece_nr; i++) {
		struct vos_sealed_piece piece = obj_chunks_piece(chunks, i);

		seals_bytes += piece.first == i ? piece.seal->bytes : 0;
		r->head.spill_bytes += is_spilled(r, &piece, i) ? piece.seal->stored_bytes : 0;
	}
	if (seals_bytes + r->head.piece_nr * sizeof(struct obj_csum_piece) > 2ull * OBJ_CSUM_HEADERS_MAX)
		return -DER_OVERFLOW;
	r->head.seals_bytes = (uint32_t)seals_bytes;
	if (r->head.spill_bytes <= spill_room)
		r->head.flags = OBJ_CSUM_SPILLED;
	else if (r->head.spill_bytes > OBJ_SPILL_INLINE_MAX)
		r->head = (struct obj_csum_head){.flags = OBJ_CSUM_NO_ROOM, .spill_bytes = r->head.spill_bytes};
	return 0;
}

/** Adds a payload to the transfer. Payloads that are adjacent both in memory and in the bulk are merged. */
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

/** Writes the pieces and checksum headers into the reply, and assigns each payload its destination. */
static void
parts_fill(struct replying *r, struct obj_chunks *chunks, const struct obj_csum_parts *reply, uint64_t spill_off)
{
	struct obj_csum_piece   *pieces = (struct obj_csum_piece *)reply->pieces;
	struct obj_csum_walk     walk = {0};
	char                    *seals = reply->seals.iov_buf, *spill = reply->payloads.iov_buf;

	for (uint32_t i = 0; i < r->head.piece_nr; i++) {
		struct vos_sealed_piece piece = obj_chunks_piece(chunks, i);
		int                     rc;

		pieces[i] = obj_csum_piece_of(&piece);
		rc = obj_csum_walk_to(&walk, r->in, &pieces[i], piece.seal->rsize);
		D_ASSERT(rc == 0); /* sizes_reply() has checked that all pieces fit. */
		if (piece.first != i)
			continue;
		seals = mempcpy(seals, piece.seal, piece.seal->bytes);
		if (piece.payload == NULL) /* The members that hold the cells write the payload. */
			chunks->v[i].dst_off = walk.room_off + walk.off;
		else if (!is_spilled(r, &piece, i))
			put_add(r, walk.room_off + walk.off, piece.payload, piece.seal->stored_bytes);
		else if (!(r->head.flags & OBJ_CSUM_SPILLED))
			spill = mempcpy(spill, piece.payload, piece.seal->stored_bytes);
	}
	for (uint32_t i = 0; (r->head.flags & OBJ_CSUM_SPILLED) && r->head.spill_bytes > 0 && i < r->head.piece_nr; i++) {
		struct vos_sealed_piece piece = obj_chunks_piece(chunks, i);

		if (!is_spilled(r, &piece, i))
			continue;
		put_add(r, spill_off, piece.payload, piece.seal->stored_bytes);
		spill_off += piece.seal->stored_bytes;
	}
}

MAY_YIELD static int
chunks_reply(struct obj_call *call, struct obj_chunks *chunks, uint64_t spill_room)
{
	struct obj_rw_out      *out = call->rpc->cr_output;
	struct replying         r = {.in = call->rpc->cr_input};
	struct obj_csum_head   *head;
	struct obj_csum_parts   reply;
	uint64_t                bytes;
	int                     rc = head_plan(&r, chunks, spill_room);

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
	rc = obj_csum_split(&out->data, &reply);
	D_ASSERT(rc == 0);
	parts_fill(&r, chunks, &reply, r.in->bulk == NULL ? 0 : crt_bulk_len(r.in->bulk) - spill_room);
	head->sum = obj_csum_reply_sum(&out->sizes, head);
	call->bytes = reply.payloads.iov_len;
	for (uint32_t i = 0; i < r.put.sg_nr; i++)
		call->bytes += r.put.sg_iovs[i].iov_len;
	if (r.put_bytes > 0)
		rc = dss_bulk_transfer(&(struct crt_bulk_desc){.bd_rpc = call->rpc,
							       .bd_op = CRT_BULK_PUT,
							       .bd_remote = r.in->bulk,
							       .bd_local = &r.put,
							       .bd_len = r.put_bytes});
	return rc != 0 || (r.head.flags & OBJ_CSUM_NO_ROOM) ? rc : obj_chunks_send(chunks, call->rpc, r.in->bulk);
}

/**
 * Returns the flags for VOS. A client verifies every byte that it accepts, so the engine verifies blocks only after the client has
 * found a mismatch.
 */
static uint64_t
fetch_flags(const struct obj_call *call, const struct obj_csum_head *head)
{
	if (call->copies)
		return head->flags & OBJ_CSUM_RAW ? VOS_FETCH_RAW : 0;
	return head->flags & OBJ_CSUM_VERIFY ? 0 : VOS_FETCH_UNCHECKED;
}

MAY_YIELD int
obj_csum_serve_fetch(struct obj_call *call, const struct obj_csum_head *head)
{
	const struct obj_rw_in *in = call->rpc->cr_input;
	struct obj_chunks       chunks = {.view = obj_coded_of_fetch(call),
					  .flags = in->hdr.conds | fetch_flags(call, head),
					  .verifies = (head->flags & OBJ_CSUM_VERIFY) != 0,
					  .copies = call->copies};
	int                     rc = obj_chunks_begin(&chunks);

	if (rc != 0)
		return rc;
	rc = sizes_reply(call->rpc, &chunks);
	if (rc == 0)
		rc = obj_chunks_gather(&chunks, in->bulk != NULL);
	if (rc == 0 && chunks.nr > 0)
		obj_csum_garble(D_FAULT_OBJ_FETCH, obj_chunks_piece(&chunks, 0).payload,
				obj_chunks_piece(&chunks, 0).seal->stored_bytes);
	if (rc == 0)
		rc = chunks_reply(call, &chunks, head->spill_bytes);
	obj_chunks_end(&chunks);
	return rc;
}
