/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The transfer of cells between members: requesting cells, serving them, and reconstructing unavailable ones. Reads, rebuild,
 * repair and aggregation all use these functions.
 *
 * A member returns only bytes of exactly the requested epoch. Those bytes are correct whatever has happened to the member since, so
 * no lease is needed. A reply that the bytes are missing counts only under the requester's pool map, because they may have moved.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/ec/ec_server.h"
#include "object/ec/ec_offload.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/crc32c.h"
#include "base/errno_map.h"
#include "base/log.h"
#include "base/planted.h"
#include "object/obj_check.h"
#include "object/obj_pack.h"
#include "object/csum/csum_server.h"
#include "vos/vos_lost.h"

#define SEND_TIMEOUT_S  2              /**< After this timeout the cells are reconstructed, before the client retries. */
#define SLICE_BYTES     (512ull << 10) /**< Bytes that are reconstructed at a time. */
#define SLICE_BYTES_MIN 4096ull        /**< The slice size near damage, which lies at different offsets on each member. */
#define CATCH_UP_MAX    1024u
#define GARBLED_MAX     8u /**< The number of corrupt replies after which requests are not repeated. */

/* ---- serving cells ---- */

MAY_YIELD int
obj_cells_put(crt_rpc_t *rpc, crt_bulk_t bulk, const struct obj_ec_range *range, const d_sg_list_t *src)
{
	d_sg_list_t          list = {.sg_iovs = calloc(src->sg_nr + 2 * (range->bytes / range->cell_bytes + 2), sizeof(d_iov_t))};
	struct crt_bulk_desc desc = {
		.bd_rpc = rpc, .bd_op = CRT_BULK_PUT, .bd_remote = bulk, .bd_remote_off = range->dst_off, .bd_local = &list};
	uint64_t at = range->off;
	int      rc;

	if (list.sg_iovs == NULL)
		return -DER_NOMEM;
	for (const d_iov_t *iov = src->sg_iovs; iov < src->sg_iovs + src->sg_nr; iov++) {
		for (uint64_t done = 0, bytes; done < iov->iov_buf_len; done += bytes, at += bytes) {
			if (at > range->off && at % range->cell_bytes == 0 && range->stride > range->cell_bytes)
				list.sg_iovs[list.sg_nr++].iov_buf_len = range->stride - range->cell_bytes;
			bytes = MIN_OF(iov->iov_buf_len - done, range->cell_bytes - at % range->cell_bytes);
			d_iov_set(&list.sg_iovs[list.sg_nr++], (char *)iov->iov_buf + done, bytes);
		}
	}
	D_ASSERT(at == range->off + range->bytes);
	desc.bd_len = obj_pieces_bytes(&list);
	rc = dss_bulk_transfer(&desc);
	free(list.sg_iovs);
	return rc;
}

static int
check_cells(const struct obj_call *call, const struct obj_cells_in *in)
{
	int rc = obj_dkey_check(in->hdr.oid.id_pub, &in->dkey);

	if (!call->copies)
		return -DER_NO_PERM;
	if (rc == 0)
		rc = obj_akey_check(in->hdr.oid.id_pub, &in->akey);
	if (rc == 0 && (!uoid_has_cells(in->hdr.oid.id_shard) || in->cell_bytes == 0 || in->stride < in->cell_bytes ||
			in->stride > (uint64_t)OBJ_EC_DATA_MAX * in->cell_bytes ||
			(in->bulk == NULL && in->bytes > OBJ_INLINE_BYTES_MAX) || call->hdl->sch_pool->spc_dtx == NULL))
		rc = -DER_INVAL;
	return rc;
}

/**
 * Begins a fetch of cells. The requester has seen the write committed. This member may not yet know the outcome of that write or of
 * earlier ones, and then catches up first.
 */
MAY_YIELD static int
cells_fetch(struct obj_call *call, const struct obj_cells_in *in, daos_epoch_t epoch, const daos_iod_t *iod, struct vos_io **ret_io)
{
	struct dtx_id id;
	int           rc = 0;

	for (uint32_t i = 0; i < CATCH_UP_MAX && rc == 0; i++) {
		rc = vos_fetch_begin(obj_call_vos(call), in->hdr.oid, epoch, 0, &in->dkey, 1, iod, ret_io);
		if (rc != -DER_INPROGRESS)
			return rc;
		vos_dtx_blocker(obj_call_vos(call), &id);
		rc = dtx_catch_up(call->hdl->sch_pool, obj_call_vos(call), in->hdr.cont.b, &id, in->hdr.epoch);
	}
	return -DER_AGAIN;
}

/** Returns true if all fetched bytes exist and were written at @epoch (invariant 3 of ec.h). */
static bool
is_all_of(struct vos_io *io, daos_epoch_t epoch)
{
	uint32_t nr = vos_io_sgl(io, 0)->sg_nr;

	for (uint32_t i = 0; i < nr; i++)
		if (vos_io_stretch(io, 0, i).epoch == 0 || (epoch != DAOS_EPOCH_MAX && vos_io_stretch(io, 0, i).epoch != epoch))
			return false;
	return nr > 0 && vos_io_iod_size(io, 0) == 1;
}

MAY_YIELD static int
cells_reply(crt_rpc_t *rpc, const d_sg_list_t *sgl)
{
	const struct obj_cells_in *in = rpc->cr_input;
	struct obj_cells_out      *out = rpc->cr_output;
	struct obj_ec_range        range = {in->off, in->bytes, in->dst_off, in->stride, in->cell_bytes};
	char                      *data;

	for (uint32_t i = 0; (in->hdr.flags & OBJ_RF_CSUM) && i < sgl->sg_nr; i++)
		out->hdr.csum = d_crc32c(out->hdr.csum, sgl->sg_iovs[i].iov_buf, sgl->sg_iovs[i].iov_buf_len);
	obj_csum_garble(D_FAULT_OBJ_FETCH, sgl->sg_iovs->iov_buf, sgl->sg_iovs->iov_buf_len);
	if (in->bulk != NULL)
		return obj_cells_put(rpc, in->bulk, &range, sgl);
	data = crt_req_alloc(rpc, in->bytes);
	if (data == NULL)
		return -DER_NOMEM;
	obj_pieces_gather(sgl, data);
	d_iov_set(&out->data, data, in->bytes);
	return 0;
}

/** Replaces bytes that this member stores by the correct ones, which are in the requester's bulk. */
MAY_YIELD static int
cells_correct(struct obj_call *call, const struct obj_cells_in *in, const daos_iod_t *iod)
{
	struct vos_wanted w = {.oid = in->hdr.oid, .dkey = in->dkey, .iod = *iod, .epoch = in->hdr.epoch};
	d_iov_t           iov;
	int               rc;

	if (in->bulk == NULL || crt_bulk_len(in->bulk) != in->bytes)
		return -DER_INVAL;
	d_iov_set(&iov, malloc(in->bytes), in->bytes);
	if (iov.iov_buf == NULL)
		return -DER_NOMEM;
	rc = dss_bulk_transfer(&(struct crt_bulk_desc){.bd_rpc = call->rpc,
						       .bd_op = CRT_BULK_GET,
						       .bd_remote = in->bulk,
						       .bd_local = &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov},
						       .bd_len = in->bytes});
	if (rc == 0 && d_crc32c(0, iov.iov_buf, in->bytes) != in->csum)
		rc = -DER_AGAIN;
	if (rc == 0)
		rc = vos_extent_correct(obj_call_vos(call), &w, iov.iov_buf);
	free(iov.iov_buf);
	return rc;
}

/**
 * NONEXIST tells a rebuild that the cells were overwritten. Its target would then omit them, and a returning member would delete
 * its own. So cells that may have been in a lost page count as corrupt, and their extent stays on all members.
 */
static int
absence_explain(const struct obj_call *call, const struct obj_cells_in *in)
{
	struct vos_lost_list lost = {0};
	struct vos_span      span;
	int                  rc = vos_lost_get(call->hdl->sch_pool->spc_vos, in->hdr.cont.b, in->hdr.oid, &lost);

	vos_span_of(in->hdr.oid, &in->dkey, &in->akey, &span);
	for (size_t i = 0; i < lost.nr && rc == 0; i++)
		if (in->hdr.epoch <= lost.v[i].epoch && vos_span_overlaps(&lost.v[i].span, &span))
			rc = -DER_CSUM;
	free(lost.v);
	return rc ?: -DER_NONEXIST;
}

MAY_YIELD static int
do_cells(struct obj_call *call, const struct obj_cells_in *in)
{
	daos_recx_t    recx = {.rx_idx = in->off, .rx_nr = in->bytes};
	daos_iod_t     iod = {.iod_name = in->akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	daos_epoch_t   epoch = in->hdr.epoch;
	struct vos_io *io = NULL;
	int            rc = check_cells(call, in);

	if (D_PLANTED(D_PLANTED_EC_MIXED) && uoid_slot(in->hdr.oid.id_shard) >= obj_ec_of(in->hdr.oid.id_pub, 0).data_nr)
		epoch = DAOS_EPOCH_MAX;
	if (rc == 0)
		rc = cells_fetch(call, in, epoch, &iod, &io);
	if (rc != 0)
		return rc;
	call->bytes = in->bytes;
	if (!is_all_of(io, epoch))
		rc = call->hdl->sch_pool->spc_pool->sp_map_version == in->hdr.map_version ? absence_explain(call, in) : -DER_AGAIN;
	else if (!(in->hdr.flags & OBJ_RF_REPAIR))
		rc = cells_reply(call->rpc, vos_io_sgl(io, 0));
	vos_fetch_end(io);
	return rc == 0 && (in->hdr.flags & OBJ_RF_REPAIR) ? cells_correct(call, in, &iod) : rc;
}

MAY_YIELD void
ds_obj_cells_hdlr(crt_rpc_t *rpc)
{
	struct obj_call call;
	int             rc = obj_call_begin(&call, rpc, OBJ_READS);

	if (rc == 0)
		rc = do_cells(&call, rpc->cr_input);
	obj_call_end(&call, rc);
}

/* ---- requesting cells ---- */

/** A set of requests that are in flight together. */
struct round {
	struct ult_eventual ended;
	uint32_t            pending;
};

struct request {
	struct round *round;
	crt_rpc_t    *rpc; /**< NULL if no request was sent. */
	int           rc;
	char         *buf;      /**< NULL if the bytes go directly to a client. */
	crt_bulk_t    bulk;     /**< Exposes @buf to this request only, so that a late reply cannot write there. */
	bool          corrects; /**< @buf holds the correct bytes, which the member is to store. */
	bool          garbled;  /**< The bytes arrived, but were corrupted on the way. */
};

static void
round_begin(struct round *round)
{
	ult_eventual_init(&round->ended);
	round->pending = 1;
}

MAY_YIELD static void
round_wait(struct round *round)
{
	if (--round->pending > 0)
		(void)ult_eventual_wait(&round->ended);
	D_ASSERT(round->pending == 0);
}

static void
request_replied(const struct crt_cb_info *info)
{
	struct request *req = info->cci_arg;

	D_ASSERT(req->round->pending > 0);
	req->rc = info->cci_rc;
	if (--req->round->pending == 0)
		ult_eventual_set(&req->round->ended, 0);
}

static int
request_send(struct request *req, const struct obj_cells *cells, const struct dtx_cells *where, uint32_t slot,
	     const struct obj_ec_range *range, crt_bulk_t bulk)
{
	struct obj_peer      peer = {cells->child, where->members[slot], where->version};
	struct obj_cells_in *in;
	crt_rpc_t           *rpc;
	int                  rc = obj_peer_request(&peer, OBJ_OPC_CELLS, cells->for_user ? OBJ_RF_CELLS : 0, cells->cont,
						   uoid_of_cells(cells->oid, slot), cells->epoch, &rpc);

	D_ASSERT(slot < where->slot_nr && range->bytes > 0);
	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	in->dkey = cells->dkey;
	in->akey = cells->akey;
	in->off = range->off;
	in->bytes = range->bytes;
	in->dst_off = range->dst_off;
	in->stride = range->stride;
	in->cell_bytes = range->cell_bytes;
	in->bulk = bulk;
	in->hdr.flags |= req->corrects ? OBJ_RF_REPAIR : req->buf != NULL ? OBJ_RF_CSUM : 0;
	in->csum = req->corrects ? d_crc32c(0, req->buf, range->bytes) : 0;
	if (req->buf == NULL)
		(void)!crt_req_set_timeout(rpc, SEND_TIMEOUT_S);
	req->rpc = rpc;
	req->round->pending++;
	crt_req_addref(rpc); /* crt_req_send() takes one reference. The other keeps the reply. */
	(void)crt_req_send(rpc, request_replied, req);
	return 0;
}

/** Sends a request whose bytes are transferred to or from req->buf. */
static void
request_to_buf(struct request *req, const struct obj_cells *cells, const struct dtx_cells *where, uint32_t slot, uint64_t off,
	       uint64_t bytes)
{
	struct obj_ec_range range = {.off = off, .bytes = bytes, .stride = UINT32_MAX, .cell_bytes = UINT32_MAX};
	d_iov_t             iov;
	int                 rc = 0;

	d_iov_set(&iov, req->buf, bytes);
	if (bytes > OBJ_INLINE_BYTES_MAX || req->corrects)
		rc = crt_bulk_create(dss_self()->dx_ctx, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov},
				     req->corrects ? CRT_BULK_RO : CRT_BULK_WO, &req->bulk);
	if (rc == 0)
		rc = request_send(req, cells, where, slot, &range, req->bulk);
	if (rc != 0)
		req->rc = rc;
}

/** Completes a request after its round has ended, and returns its result. */
static int
request_end(struct request *req)
{
	const struct obj_cells_out *out = req->rpc == NULL ? NULL : req->rpc->cr_output;
	uint64_t                    bytes = req->rpc == NULL ? 0 : ((const struct obj_cells_in *)req->rpc->cr_input)->bytes;
	int                         rc = req->rc != 0 || out == NULL ? req->rc : out->hdr.rc;

	if (rc == 0 && out != NULL && req->buf != NULL && req->bulk == NULL) {
		if (out->data.iov_len == bytes)
			memcpy(req->buf, out->data.iov_buf, out->data.iov_len);
		else
			rc = -DER_PROTO;
	}
	crt_bulk_free(req->bulk);
	req->garbled =
		rc == 0 && out != NULL && req->buf != NULL && out->hdr.csum != 0 && d_crc32c(0, req->buf, bytes) != out->hdr.csum;
	if (req->garbled)
		rc = -DER_AGAIN;
	if (req->rpc != NULL)
		crt_req_decref(req->rpc);
	return rc == -DER_NONEXIST ? -DER_DATA_LOSS : daos_rc_is_transient(rc) ? -DER_AGAIN
									       : rc;
}

MAY_YIELD void
obj_cells_send(struct obj_cells_order *orders, uint32_t nr, crt_bulk_t bulk)
{
	struct request   reqs[OBJ_CELLS_ORDER_MAX];
	struct dtx_cells where;
	struct round     round;
	int              found_rc = nr == 0 ? 0 : dtx_cells_find(orders->cells.child, orders->cells.oid, &where);

	D_ASSERT(nr <= OBJ_CELLS_ORDER_MAX && bulk != NULL);
	round_begin(&round);
	for (uint32_t i = 0; i < nr; i++) {
		int rc = found_rc != 0 ? found_rc : (where.full & 1u << orders[i].slot) ? 0
											: -DER_AGAIN;

		reqs[i] = (struct request){.round = &round};
		if (rc == 0)
			rc = request_send(&reqs[i], &orders[i].cells, &where, orders[i].slot, &orders[i].range, bulk);
		if (rc != 0)
			reqs[i].rc = rc;
	}
	round_wait(&round);
	for (uint32_t i = 0; i < nr; i++)
		orders[i].rc = request_end(&reqs[i]);
}

/* ---- reading one byte range from several slots ---- */

struct gather {
	const struct obj_cells *cells;
	struct obj_ec           ec;
	struct dtx_cells        where;
	uint64_t                off, bytes;
	uint32_t                left; /**< A bit for each slot that has not been asked yet. */
	uint32_t                nr;   /**< The number of slots that have returned their bytes. */
	uint32_t                slots[OBJ_EC_SLOT_MAX];
	char                   *bufs[OBJ_EC_SLOT_MAX]; /**< The first @nr buffers are filled, and the rest are free. */
	uint32_t                garbled_nr;
	int                     rc; /**< The least final of the failures so far. */
};

/** Returns the less final of two errors. A transient error goes before corruption, and corruption before missing data. */
static int
most_hopeful(int a, int b)
{
	if (a == 0 || b == 0)
		return a != 0 ? a : b;
	return a == -DER_DATA_LOSS || (a == -DER_CSUM && b != -DER_DATA_LOSS) ? b : a;
}

/** Sends requests until @nr slots have returned their bytes, or no slot is left. */
MAY_YIELD static void
gather_some(struct gather *g, uint32_t nr)
{
	struct request reqs[OBJ_EC_SLOT_MAX];
	struct round round;

	D_ASSERT(nr <= OBJ_EC_SLOT_MAX);
	while (g->nr < nr && g->left != 0) {
		uint32_t end = g->nr;

		round_begin(&round);
		for (; end < nr && g->left != 0; end++) {
			g->slots[end] = (uint32_t)__builtin_ctz(g->left);
			g->left &= g->left - 1;
			reqs[end] = (struct request){.round = &round, .buf = g->bufs[end]};
			request_to_buf(&reqs[end], g->cells, &g->where, g->slots[end], g->off, g->bytes);
		}
		round_wait(&round);
		for (uint32_t i = g->nr; i < end; i++) {
			int rc = request_end(&reqs[i]);

			if (reqs[i].garbled && g->garbled_nr++ < GARBLED_MAX)
				g->left |= 1u << g->slots[i];
			else
				g->rc = most_hopeful(g->rc, rc);
			if (rc != 0)
				continue;
			g->bufs[i] = g->bufs[g->nr];
			g->bufs[g->nr] = reqs[i].buf;
			g->slots[g->nr++] = g->slots[i];
		}
	}
}

static int
gather_begin(struct gather *g, const struct obj_cells *cells, uint64_t off, uint64_t bytes)
{
	*g = (struct gather){.cells = cells, .ec = obj_ec_of(cells->oid.id_pub, 0), .off = off, .bytes = bytes};
	D_ASSERT(bytes > 0 && bytes <= SLICE_BYTES);
	return dtx_cells_find(cells->child, cells->oid, &g->where);
}

/** Allocates buffers for @nr slots. The caller frees the returned memory. */
static char *
gather_bufs(struct gather *g, uint32_t nr)
{
	char *mem = malloc(nr * g->bytes);

	for (uint32_t i = 0; mem != NULL && i < MIN_OF(nr, OBJ_EC_SLOT_MAX); i++)
		g->bufs[i] = mem + i * g->bytes;
	return mem;
}

/** Reads a slice from the member of @slot. Returns true on success. */
MAY_YIELD static bool
slice_request(struct gather *g, uint32_t slot, char *buf)
{
	g->nr = 0;
	g->left = g->where.full & 1u << slot;
	g->bufs[0] = buf;
	gather_some(g, 1);
	return g->nr == 1;
}

/** Reconstructs a slice of @slot from other members. Returns true if enough of them replied. */
MAY_YIELD static bool
slice_compute(struct gather *g, uint32_t slot, char *buf)
{
	char *mem = gather_bufs(g, g->ec.data_nr);

	g->nr = 0;
	g->left = (g->where.full | g->where.remains) & ~(1u << slot);
	if (mem == NULL)
		g->rc = -DER_NOMEM;
	else if ((uint32_t)__builtin_popcount(g->left) >= g->ec.data_nr)
		gather_some(g, g->ec.data_nr);
	if (g->nr == g->ec.data_nr)
		obj_ec_offload_decode(&g->ec, g->slots, g->bufs, slot, (uint32_t)g->bytes, buf);
	free(mem);
	return g->nr == g->ec.data_nr;
}

MAY_YIELD static int
slice_read(const struct obj_cells *cells, uint32_t slot, bool suspect, uint64_t off, uint64_t bytes, char *buf)
{
	struct gather g;
	int           rc = gather_begin(&g, cells, off, bytes);

	if (rc != 0)
		return rc;
	if ((!suspect && slice_request(&g, slot, buf)) || slice_compute(&g, slot, buf) || (suspect && slice_request(&g, slot, buf)))
		return 0;
	rc = most_hopeful(g.rc, dtx_cells_check(&g.where));
	D_ASSERT(rc != 0); /* If enough members are in service, one of them has failed. */
	return rc;
}

MAY_YIELD int
obj_cells_read(const struct obj_cells *cells, uint32_t slot, bool suspect, uint64_t off, uint64_t bytes, char *buf)
{
	uint64_t done = 0, damaged_end = 0;
	int      rc = 0;

	while (done < bytes && rc == 0) {
		bool     least = done < damaged_end;
		uint64_t slice = MIN_OF(bytes - done, least ? SLICE_BYTES_MIN - (off + done) % SLICE_BYTES_MIN : SLICE_BYTES);

		rc = slice_read(cells, slot, suspect, off + done, slice, buf + done);
		if (rc == -DER_CSUM && !least && slice > SLICE_BYTES_MIN) {
			damaged_end = done + slice;
			rc = 0;
		} else {
			done += slice;
		}
	}
	return rc;
}

MAY_YIELD int
obj_cells_compute(const struct obj_cells *cells, uint32_t slot, uint32_t choice, uint64_t off, uint64_t bytes, char *buf)
{
	struct gather g;
	uint32_t      chosen = 0, nr = 0;
	int           rc = bytes > SLICE_BYTES ? -DER_INVAL : gather_begin(&g, cells, off, bytes);

	if (rc != 0)
		return rc;
	for (uint32_t left = g.where.full & ~(1u << slot); left != 0; left &= left - 1, nr++)
		if (nr + 1 < g.ec.data_nr || nr + 1 == g.ec.data_nr + choice)
			chosen |= 1u << __builtin_ctz(left);
	if (nr < g.ec.data_nr + choice)
		return -DER_NONEXIST;
	g.where.full = chosen;
	g.where.remains = 0;
	return slice_compute(&g, slot, buf) ? 0 : g.rc ?: -DER_AGAIN;
}

MAY_YIELD int
obj_cells_read_own(const struct obj_cells *cells, uint32_t slot, uint64_t off, uint64_t bytes, char *buf)
{
	struct gather g;
	int           rc = 0;

	for (uint64_t done = 0; done < bytes && rc == 0; done += SLICE_BYTES) {
		rc = gather_begin(&g, cells, off + done, MIN_OF(bytes - done, SLICE_BYTES));
		if (rc == 0 && !slice_request(&g, slot, buf + done))
			rc = g.rc != 0 ? g.rc : -DER_RF;
	}
	return rc;
}

MAY_YIELD int
obj_cells_correct(const struct obj_cells *cells, uint32_t slot, uint64_t off, uint64_t bytes, const char *buf)
{
	struct dtx_cells where;
	struct round     round;
	int              rc = dtx_cells_find(cells->child, cells->oid, &where);

	if (rc == 0 && !(where.full & 1u << slot))
		return -DER_RF;
	for (uint64_t done = 0; done < bytes && rc == 0; done += SLICE_BYTES) {
		struct request req = {.round = &round, .buf = (char *)buf + done, .corrects = true};

		round_begin(&round);
		request_to_buf(&req, cells, &where, slot, off + done, MIN_OF(bytes - done, SLICE_BYTES));
		round_wait(&round);
		rc = request_end(&req);
	}
	return rc;
}

/* ---- comparing ---- */

MAY_YIELD static int
slice_compare(const struct gather *g, char *spare)
{
	for (uint32_t i = g->ec.data_nr; i < g->nr; i++) {
		obj_ec_offload_decode(&g->ec, g->slots, g->bufs, g->slots[i], (uint32_t)g->bytes, spare);
		if (memcmp(spare, g->bufs[i], g->bytes) == 0)
			continue;
		if (g->cells->repairs)
			return -DER_CSUM;
		D_ERROR("object " DF_UOID " in container " DF_UUID ": %lu bytes of cells at offset %lu, epoch %lx, do not "
			"match their parity on rank %u target %u; write that data again",
			DP_UOID(g->cells->oid), DP_UUID(g->cells->cont), (unsigned long)g->bytes, (unsigned long)g->off,
			(unsigned long)g->cells->epoch, g->where.members[g->slots[i]].rank, g->where.members[g->slots[i]].tgt_idx);
		return -DER_CSUM;
	}
	return 0;
}

MAY_YIELD static int
slice_verify(const struct obj_cells *cells, uint64_t off, uint64_t bytes)
{
	struct gather g;
	int           rc = gather_begin(&g, cells, off, bytes);
	char         *mem = rc == 0 ? gather_bufs(&g, g.where.slot_nr + 1) : NULL;

	if (mem == NULL)
		return rc != 0 ? rc : -DER_NOMEM;
	g.left = g.where.full;
	gather_some(&g, g.where.slot_nr);
	rc = g.rc != 0 ? g.rc : slice_compare(&g, mem + g.where.slot_nr * bytes);
	free(mem);
	return rc;
}

MAY_YIELD int
obj_cells_verify(const struct obj_cells *cells, uint64_t off, uint64_t bytes)
{
	int rc = 0;

	for (uint64_t done = 0; done < bytes && rc == 0; done += SLICE_BYTES)
		rc = slice_verify(cells, off + done, MIN_OF(bytes - done, SLICE_BYTES));
	return rc;
}
