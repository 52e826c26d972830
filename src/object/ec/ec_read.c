/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reading coded values. A replica member determines in one step which extents the reader sees, as for any object. Each coded extent
 * has an epoch, and the member fetches the cells of exactly that epoch. A concurrent write therefore cannot mix with them.
 *
 *     client ── fetch ──▶ replica member ── cells of epoch E ──▶ members of the data slots
 *        ▲                  │ replicated bytes, and reconstructed cells          │
 *        └────── RMA ───────┴────────────────────────────────────────────────────┘
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/ec/ec_server.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "object/obj_pack.h"

/* ---- finding the coded pieces ---- */

struct obj_coded
obj_coded_of_fetch(const struct obj_call *call)
{
	const struct obj_rw_in *in = call->rpc->cr_input;

	return (struct obj_coded){.hdl = call->hdl,
				  .oid = in->hdr.oid,
				  .epoch = call->epoch,
				  .dkey = &in->dkey,
				  .nr = in->iods.nr,
				  .iods = in->iods.v,
				  .verifies = (in->hdr.flags & OBJ_RF_OWN) != 0};
}

/** Lists the coded pieces of value @idx. The iovs of a fetch follow its extents, and no iov spans two extents. */
static void
iod_list(struct obj_coded *coded, struct vos_io *io, uint32_t idx, uint64_t dst_off)
{
	const daos_recx_t *recx = coded->iods[idx].iod_type == DAOS_IOD_ARRAY ? coded->iods[idx].iod_recxs : NULL;
	d_sg_list_t       *sgl = vos_io_sgl(io, idx);
	uint64_t           rsize = vos_io_iod_size(io, idx), done = 0;

	for (uint32_t i = 0; i < sgl->sg_nr; i++) {
		struct vos_stretch stretch = vos_io_stretch(io, idx, i);
		uint64_t           lo, bytes = sgl->sg_iovs[i].iov_buf_len;

		if (recx != NULL && done == recx->rx_nr * rsize) {
			recx++;
			done = 0;
		}
		lo = (recx == NULL ? 0 : recx->rx_idx * rsize) + done;
		if (stretch.code != 0) {
			coded->pieces[coded->piece_nr++] = (struct obj_coded_piece){
				idx,        stretch.code, stretch.epoch,   {lo / rsize, bytes / rsize}, 0, lo,
				lo + bytes, dst_off,      &sgl->sg_iovs[i]};
			coded->bytes += bytes;
		}
		done += bytes;
		dst_off += bytes;
	}
}

int
obj_coded_list(struct obj_coded *coded, struct vos_io *io, const uint64_t *rooms)
{
	uint64_t dst_off = 0;
	size_t   room = 1;

	D_ASSERT(coded->pieces == NULL && coded->piece_nr == 0);
	for (uint32_t i = 0; i < coded->nr; i++)
		room += vos_io_sgl(io, i)->sg_nr;
	coded->pieces = malloc(room * sizeof(*coded->pieces));
	if (coded->pieces == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < coded->nr; dst_off += rooms[i], i++)
		iod_list(coded, io, i, dst_off);
	return 0;
}

void
obj_coded_point(const struct obj_coded *coded, char *buf)
{
	for (uint32_t i = 0; i < coded->piece_nr; i++)
		coded->pieces[i].iov->iov_buf = buf == NULL ? NULL : buf + coded->pieces[i].dst_off;
}

MAY_YIELD int
obj_coded_inspect(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *dkey, const daos_iod_t *iod,
		  struct obj_coded_state *ret_state)
{
	struct vos_io *io;
	int            rc = vos_fetch_begin(cont, oid, epoch, VOS_FETCH_DRY, dkey, 1, iod, &io);

	if (rc != 0)
		return rc;
	*ret_state = (struct obj_coded_state){
		.whole = vos_io_sgl(io, 0)->sg_nr > 0, .coded = true, .rsize = vos_io_iod_size(io, 0)};
	for (uint32_t i = 0; i < vos_io_sgl(io, 0)->sg_nr; i++) {
		struct vos_stretch stretch = vos_io_stretch(io, 0, i);

		ret_state->whole = ret_state->whole && stretch.epoch != 0;
		ret_state->coded = ret_state->coded && (stretch.epoch == 0 || stretch.code != 0);
		ret_state->newest = MAX_OF(ret_state->newest, stretch.epoch);
	}
	vos_fetch_end(io);
	return 0;
}

/* ---- one piece ---- */

static uint32_t
data_nr_of(const struct obj_coded *coded)
{
	return obj_ec_of(coded->oid.id_pub, 0).data_nr;
}

struct obj_cells
obj_coded_cells(const struct obj_coded *coded, const struct obj_coded_piece *piece)
{
	return (struct obj_cells){.child = coded->hdl->sch_pool,
				  .cont = coded->hdl->sch_cont_uuid,
				  .oid = coded->oid,
				  .dkey = *coded->dkey,
				  .akey = coded->iods[piece->iod_idx].iod_name,
				  .epoch = piece->epoch,
				  .for_user = !coded->quiet};
}

static struct obj_cells_order
order_of(const struct obj_coded *coded, const struct obj_coded_piece *piece, uint32_t slot)
{
	struct obj_cells_order order = {.cells = obj_coded_cells(coded, piece),
					.slot = slot,
					.range = obj_ec_range_of(data_nr_of(coded), piece->cell_bytes, slot, piece->lo, piece->hi)};

	order.range.dst_off += piece->dst_off;
	order.range.off += piece->shift;
	if (piece->shift != 0) /* The range lies in one cell, whose offset is arbitrary. */
		order.range.stride = order.range.cell_bytes;
	return order;
}

MAY_YIELD int
obj_coded_why_gone(const struct obj_coded *coded, const struct obj_coded_piece *piece)
{
	daos_recx_t            recx = piece->recx;
	daos_iod_t             iod = coded->iods[piece->iod_idx];
	struct obj_coded_state state;
	struct dtx_cells       cells;
	int                    rc;

	if (dtx_cells_find(coded->hdl->sch_pool, coded->oid, &cells) == 0 && cells.lost)
		return -DER_DATA_LOSS;
	iod.iod_nr = 1;
	iod.iod_recxs = iod.iod_type == DAOS_IOD_ARRAY ? &recx : NULL;
	rc = obj_coded_inspect(coded->hdl->sch_vos, coded->oid, DAOS_EPOCH_MAX, coded->dkey, &iod, &state);
	if (rc != 0)
		return rc == -DER_INPROGRESS ? -DER_AGAIN : rc;
	if (state.whole && state.newest == piece->epoch)
		return -DER_DATA_LOSS;
	if (vos_cont_has_snapshot(coded->hdl->sch_vos, coded->epoch)) /* No member reclaims the cells that a snapshot shows. */
		return -DER_DATA_LOSS;
	return coded->epoch == DAOS_EPOCH_MAX ? -DER_AGAIN : -DER_EP_OLD;
}

/** Compares the cells of a piece's stripes, if the fetch asks for that. All members have the same extents as the first slot. */
MAY_YIELD static int
piece_verify(const struct obj_coded *coded, const struct obj_coded_piece *piece)
{
	struct obj_cells_order order = order_of(coded, piece, 0);
	uint64_t               first = piece->lo / order.range.stride, last = (piece->hi - 1) / order.range.stride;

	if (!coded->verifies)
		return 0;
	return obj_cells_verify(&order.cells, first * piece->cell_bytes, (last + 1 - first) * piece->cell_bytes);
}

/** Reads or reconstructs a range, and writes it to @buf, or to @bulk if @buf is NULL. */
MAY_YIELD static int
order_carry_out(const struct obj_cells_order *order, char *buf, crt_rpc_t *rpc, crt_bulk_t bulk)
{
	const struct obj_ec_range *range = &order->range;
	bool                       in_place = buf != NULL &&
			(range->stride == range->cell_bytes || range->off % range->cell_bytes + range->bytes <= range->cell_bytes);
	char   *mem = in_place ? buf + range->dst_off : malloc(range->bytes);
	d_iov_t iov;
	int     rc;

	if (mem == NULL)
		return -DER_NOMEM;
	rc = obj_cells_read(&order->cells, order->slot, order->rc != 0, range->off, range->bytes, mem);
	if (in_place)
		return rc;
	d_iov_set(&iov, mem, range->bytes);
	if (rc == 0 && buf != NULL)
		obj_ec_range_scatter(range, mem, buf);
	else if (rc == 0)
		rc = obj_cells_put(rpc, bulk, range, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov});
	free(mem);
	return rc;
}

/* ---- all pieces of a fetch ---- */

MAY_YIELD int
obj_coded_read(const struct obj_coded *coded, char *buf)
{
	int rc = 0;

	D_ASSERT(buf != NULL);
	for (uint32_t i = 0; i < coded->piece_nr && rc == 0; i++) {
		rc = piece_verify(coded, &coded->pieces[i]);
		for (uint32_t slot = 0; slot < data_nr_of(coded) && rc == 0; slot++) {
			struct obj_cells_order order = order_of(coded, &coded->pieces[i], slot);

			rc = order.range.bytes == 0 ? 0 : order_carry_out(&order, buf, NULL, NULL);
		}
		if (rc == -DER_DATA_LOSS)
			rc = obj_coded_why_gone(coded, &coded->pieces[i]);
	}
	return rc;
}

/** Orders that are sent together. */
struct batch {
	uint32_t                      nr;
	struct obj_cells_order        orders[OBJ_CELLS_ORDER_MAX];
	const struct obj_coded_piece *pieces[OBJ_CELLS_ORDER_MAX];
};

/**
 * Sends a batch, and serves its failed orders from this target. A member that replies late writes the same bytes, which is
 * harmless.
 */
MAY_YIELD static int
batch_send(const struct obj_coded *coded, struct batch *batch, crt_rpc_t *rpc, crt_bulk_t bulk)
{
	int rc = 0;

	obj_cells_send(batch->orders, batch->nr, bulk);
	for (uint32_t i = 0; i < batch->nr && rc == 0; i++) {
		rc = batch->orders[i].rc == 0 ? 0 : order_carry_out(&batch->orders[i], NULL, rpc, bulk);
		if (rc == -DER_DATA_LOSS)
			rc = obj_coded_why_gone(coded, batch->pieces[i]);
	}
	batch->nr = 0;
	return rc;
}

MAY_YIELD int
obj_coded_send(const struct obj_coded *coded, crt_rpc_t *rpc, crt_bulk_t bulk)
{
	struct batch *batch = malloc(sizeof(*batch));
	uint32_t      data_nr = data_nr_of(coded);
	int           rc = 0;

	if (batch == NULL)
		return -DER_NOMEM;
	batch->nr = 0;
	for (uint32_t i = 0; i < coded->piece_nr && rc == 0; i++) {
		rc = piece_verify(coded, &coded->pieces[i]);
		if (rc == -DER_DATA_LOSS)
			rc = obj_coded_why_gone(coded, &coded->pieces[i]);
		for (uint32_t slot = 0; slot < data_nr && rc == 0; slot++) {
			batch->orders[batch->nr] = order_of(coded, &coded->pieces[i], slot);
			batch->pieces[batch->nr] = &coded->pieces[i];
			batch->nr += batch->orders[batch->nr].range.bytes > 0;
			if (batch->nr == OBJ_CELLS_ORDER_MAX)
				rc = batch_send(coded, batch, rpc, bulk);
		}
	}
	if (rc == 0)
		rc = batch_send(coded, batch, rpc, bulk);
	free(batch);
	return rc;
}

/** Copies the locally stored bytes of value @idx to @dst. */
static void
value_copy(struct vos_io *io, uint32_t idx, char *dst, daos_epoch_t *newest)
{
	const d_sg_list_t *sgl = vos_io_sgl(io, idx);

	for (uint32_t i = 0; i < sgl->sg_nr; dst += sgl->sg_iovs[i].iov_buf_len, i++) {
		if (sgl->sg_iovs[i].iov_buf != NULL)
			memcpy(dst, sgl->sg_iovs[i].iov_buf, sgl->sg_iovs[i].iov_buf_len);
		*newest = MAX_OF(*newest, vos_io_stretch(io, idx, i).epoch);
	}
}

MAY_YIELD int
obj_coded_fetch(struct obj_coded *coded, const uint64_t *rooms, char *buf, daos_epoch_t *ret_epoch)
{
	struct vos_io *io;
	char          *dst = buf;
	int            rc = vos_fetch_begin(coded->hdl->sch_vos, coded->oid, coded->epoch, VOS_FETCH_CODED, coded->dkey, coded->nr,
					    coded->iods, &io);

	if (rc != 0)
		return rc;
	*ret_epoch = 0;
	for (uint32_t i = 0; i < coded->nr && rc == 0; dst += rooms[i], i++) {
		if (obj_pieces_bytes(vos_io_sgl(io, i)) > rooms[i])
			rc = -DER_REC2BIG;
		else
			value_copy(io, i, dst, ret_epoch);
	}
	if (rc == 0)
		rc = obj_coded_list(coded, io, rooms);
	vos_fetch_end(io);
	if (rc == 0 && coded->piece_nr > 0)
		rc = obj_coded_read(coded, buf);
	free(coded->pieces);
	coded->pieces = NULL;
	return rc;
}
