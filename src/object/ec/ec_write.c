/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Writes that touch cells. The leader coordinates them like all other writes (obj_change.c), and each member gets the same request.
 * A member takes from it what its roles in the group require: the cells of its slot, the cells of a second slot that is moving to
 * it, and, on a replica member, the keys, the stubs and the bytes that are in no cell. All of that is one transaction record. The
 * record begins with the cells, which tells a later leader to ask all members about it (dtx/dtx_server.h).
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/ec/ec_server.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/crc32c.h"
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "object/csum/csum_server.h"
#include "ult/ult_wait.h"
#include "vos/vos_sealed.h"

#define OWN_SLOT_MAX 2u

/** The roles of this member in the group. */
struct places {
	bool     is_replica;
	uint32_t nr;
	uint32_t slots[OWN_SLOT_MAX];
};

/** An update that came as a request or as an operation of a transaction. */
struct obj_ec_update {
	struct obj_call  *call;
	daos_unit_oid_t   oid;
	const daos_key_t *dkey;
	struct obj_iods   iods;
	uint64_t          flags;
	bool                  aggregates;
	struct obj_csum_parts parts;         /**< parts.payloads holds inline values, also plain ones. */
	crt_bulk_t            bulk;          /**< Holds the values followed by the parity, if they are not inline. */
	uint64_t             *sums;          /**< The checksums from obj_ec_encode(), if there is a bulk. */
	d_iov_t               replica_seals; /**< The checksum headers that a replica member stores. */
	const char           *stubs;         /**< The payloads of the stubs among replica_seals. */
	struct places     places;
	struct obj_iods   cell_iods;
	struct vos_io    *cell_ios[OWN_SLOT_MAX];
};

/** Finds this member's roles. Errors: AGAIN the pool map has changed since the leader sent the request */
static int
places_find(const struct obj_call *call, daos_unit_oid_t oid, struct places *ret_places)
{
	struct dtx_group group;
	struct dtx_cells cells;
	int              rc = dtx_group_find(call->hdl->sch_pool, oid.id_pub, oid.id_shard, &group);

	if (rc == 0)
		rc = dtx_cells_find(call->hdl->sch_pool, oid, &cells);
	if (rc != 0)
		return rc;
	if (cells.version != group.version || cells.own == 0)
		return -DER_AGAIN;
	D_ASSERT((uint32_t)__builtin_popcount(cells.own) <= OWN_SLOT_MAX);
	*ret_places = (struct places){.is_replica = group.member};
	for (uint32_t slot = 0; slot < cells.slot_nr; slot++)
		if (cells.own & 1u << slot)
			ret_places->slots[ret_places->nr++] = slot;
	return 0;
}

static struct obj_ec_walk
walk_of(const struct obj_ec_update *up)
{
	return (struct obj_ec_walk){&up->call->ec, up->iods.nr, up->iods.v, up->parts.seals, up->aggregates};
}

static bool
has_csums(const struct obj_ec_update *up)
{
	return up->parts.head != NULL;
}

static uint32_t
span_nr_of(const struct obj_ec_update *up)
{
	struct obj_ec_walk walk = walk_of(up);
	struct obj_ec_span span;
	uint32_t           nr = 0;

	while (obj_ec_walk_next(&walk, &span))
		nr++;
	return nr;
}

/* ---- descriptors, allocated in the request's memory ---- */

/** Asserts invariants 1 and 4 of ec.h: the update's cell extents cover whole stripes, and depend on no slot. */
static void
ec_update_check_invariants(const struct obj_ec_update *up)
{
	const daos_recx_t *recx = up->cell_iods.v[0].iod_recxs;
	uint64_t           data_nr = up->call->ec.data_nr;
	struct obj_ec_walk walk = walk_of(up);
	struct obj_ec_span span;

	D_ASSERT(up->cell_iods.nr > 0 && up->cell_iods.nr <= up->iods.nr);
	for (uint32_t i = 0; i < 16 && obj_ec_walk_next(&walk, &span); i++) {
		uint64_t slot_bytes = span.stripe_nr * span.cell_bytes;

		D_ASSERT(recx[i].rx_idx == span.cell_off && recx[i].rx_nr == slot_bytes);
		/* The data cells hold the whole span, with less than one byte of padding for each cell. */
		D_ASSERT(span.bytes <= data_nr * slot_bytes && data_nr * slot_bytes - span.bytes < data_nr);
	}
}

/** Builds the descriptors of the cells, which are the same for each slot. */
static int
cell_iods_make(struct obj_ec_update *up)
{
	struct obj_ec_walk walk = walk_of(up);
	struct obj_ec_span span;
	uint32_t           nr = span_nr_of(up), last_idx = UINT32_MAX;
	daos_iod_t        *iods = crt_req_alloc(up->call->rpc, nr * sizeof(*iods));
	daos_recx_t       *recx = crt_req_alloc(up->call->rpc, nr * sizeof(*recx));

	D_ASSERT(nr > 0);
	if (iods == NULL || recx == NULL)
		return -DER_NOMEM;
	for (nr = 0; obj_ec_walk_next(&walk, &span); last_idx = span.iod_idx) {
		if (span.iod_idx != last_idx)
			iods[nr++] = (daos_iod_t){.iod_name = up->iods.v[span.iod_idx].iod_name,
						  .iod_type = DAOS_IOD_ARRAY,
						  .iod_size = 1,
						  .iod_recxs = recx};
		*recx++ = (daos_recx_t){.rx_idx = span.cell_off, .rx_nr = span.stripe_nr * span.cell_bytes};
		iods[nr - 1].iod_nr++;
	}
	up->cell_iods = (struct obj_iods){.nr = nr, .v = iods};
	D_CHECK_INVARIANTS(ec_update_check_invariants(up));
	return 0;
}

/** Builds the descriptors of a replica member, by cutting extents where cells begin and end. */
struct cutter {
	struct obj_ec_walk walk;
	struct obj_ec_span span; /**< The next span. Its iod_idx is UINT32_MAX if there is none. */
	daos_recx_t       *recx;
	uint32_t          *code;
};

static void
cutter_next(struct cutter *cut)
{
	if (!obj_ec_walk_next(&cut->walk, &cut->span))
		cut->span.iod_idx = UINT32_MAX;
}

static void
cutter_add(struct cutter *cut, uint64_t lo, uint64_t hi, uint32_t code)
{
	if (lo == hi)
		return;
	*cut->recx++ = (daos_recx_t){.rx_idx = lo, .rx_nr = hi - lo};
	*cut->code++ = code;
}

static void
iod_cut(struct cutter *cut, uint32_t idx, daos_iod_t *iod)
{
	const daos_recx_t *recxs = iod->iod_recxs;

	if (iod->iod_type != DAOS_IOD_ARRAY) {
		*cut->code++ = cut->span.iod_idx == idx ? cut->span.cell_bytes : 0;
		if (cut->span.iod_idx == idx)
			cutter_next(cut);
		return;
	}
	iod->iod_recxs = cut->recx;
	for (uint32_t i = 0; i < iod->iod_nr; i++) {
		uint64_t lo = recxs[i].rx_idx, hi = lo + recxs[i].rx_nr;

		if (cut->span.iod_idx == idx && cut->span.recx_idx == i) {
			cutter_add(cut, lo, cut->span.recx.rx_idx, 0);
			lo = cut->span.recx.rx_idx + cut->span.recx.rx_nr;
			cutter_add(cut, cut->span.recx.rx_idx, lo, cut->span.cell_bytes);
			cutter_next(cut);
		}
		cutter_add(cut, lo, hi, 0);
	}
	iod->iod_nr = (uint32_t)(cut->recx - iod->iod_recxs);
}

MAY_YIELD static int
plain_keys_begin(struct obj_ec_update *up, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	struct cutter cut = {.walk = walk_of(up)};
	size_t        room = 2 * (size_t)span_nr_of(up);
	daos_iod_t   *iods = crt_req_alloc(up->call->rpc, up->iods.nr * sizeof(*iods));
	uint32_t     *codes;

	for (uint32_t i = 0; i < up->iods.nr; i++)
		room += up->iods.v[i].iod_type == DAOS_IOD_ARRAY ? up->iods.v[i].iod_nr : 1;
	cut.recx = crt_req_alloc(up->call->rpc, room * sizeof(*cut.recx));
	cut.code = codes = crt_req_alloc(up->call->rpc, room * sizeof(*codes));
	if (iods == NULL || cut.recx == NULL || codes == NULL)
		return -DER_NOMEM;
	cutter_next(&cut);
	for (uint32_t i = 0; i < up->iods.nr; i++) {
		iods[i] = up->iods.v[i];
		iod_cut(&cut, i, &iods[i]);
	}
	D_ASSERT(cut.span.iod_idx == UINT32_MAX && cut.code <= codes + room);
	return vos_dtx_coded_begin(dtx, up->oid, flags, up->dkey, up->iods.nr, iods, codes, ret_io);
}

/** Builds the stubs of a span's chunks, and advances *@seals and *@stubs past them. */
static void
stubs_make(const struct obj_ec_span *span, char **seals, char **stubs)
{
	d_iov_t  left = span->seals;
	uint32_t off = 0;

	for (const struct seal *of; (of = seal_next(&left)) != NULL; off += of->stored_bytes) {
		struct seal_note *stub = (struct seal_note *)*stubs;

		*stub = (struct seal_note){.cell_off = span->cell_off, .cell_bytes = span->cell_bytes, .off = off};
		seal_note_make(of, stub, (struct seal *)*seals);
		*seals += SEAL_NOTE_SEAL_BYTES;
		*stubs += sizeof(*stub) + of->bytes;
	}
}

/**
 * Begins a replica member's update, in which stubs replace the chunks that go into cells. A stub's header and its payload are each
 * less than twice as long as the header of the chunk that it replaces.
 */
MAY_YIELD static int
chunked_keys_begin(struct obj_ec_update *up, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	struct obj_ec_walk walk = walk_of(up);
	struct obj_ec_span span;
	const char        *from = up->parts.seals.iov_buf, *end = from + up->parts.seals.iov_len;
	char              *seals = crt_req_alloc(up->call->rpc, 4 * up->parts.seals.iov_len + 1), *to = seals, *stubs;

	if (seals == NULL)
		return -DER_NOMEM;
	up->stubs = stubs = seals + 2 * up->parts.seals.iov_len;
	for (; obj_ec_walk_next(&walk, &span); from = (char *)span.seals.iov_buf + span.seals.iov_len) {
		to = mempcpy(to, from, (size_t)((char *)span.seals.iov_buf - from));
		stubs_make(&span, &to, &stubs);
	}
	to = mempcpy(to, from, (size_t)(end - from));
	D_ASSERT(to <= up->stubs && stubs <= up->stubs + 2 * up->parts.seals.iov_len);
	d_iov_set(&up->replica_seals, seals, (size_t)(to - seals));
	return vos_dtx_sealed_begin(dtx, up->oid, flags, up->dkey, up->iods.nr, up->iods.v, &up->replica_seals, ret_io);
}

/** Begins a replica member's part of an update. This also checks the update's conditions. */
MAY_YIELD static int
keys_begin(struct obj_ec_update *up, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	return has_csums(up) ? chunked_keys_begin(up, dtx, flags, ret_io) : plain_keys_begin(up, dtx, flags, ret_io);
}

/** Begins the update of one slot's cells. The conditions are checked on the keys, not on the cells. */
MAY_YIELD static int
cells_begin(struct obj_ec_update *up, struct vos_dtx *dtx, uint32_t idx)
{
	return vos_dtx_update_begin(dtx, uoid_of_cells(up->oid, up->places.slots[idx]), VOS_UPDATE_JUDGED, up->dkey,
				    up->cell_iods.nr, up->cell_iods.v, &up->cell_ios[idx]);
}

/* ---- bytes ---- */

/** Fills the buffers of an update with ranges of a source. The ranges must come in ascending order. */
struct picker {
	struct vos_io *io;
	uint32_t       iod_idx, iov_idx;
	uint64_t       iov_off;
	const char    *src;  /**< NULL if the source is the client's memory. The ranges are then collected in @list. */
	d_sg_list_t    list; /**< The buffers to read into, with holes for the skipped bytes. */
	uint32_t       room;
	uint64_t       bytes; /**< The total length of @list. */
	int            rc;
};

/** Returns the next buffer of the update, with at most @bytes bytes. */
static d_iov_t
picker_next(struct picker *pick, uint64_t bytes)
{
	const d_iov_t *iov;
	d_iov_t        next;

	while (pick->iov_idx == vos_io_sgl(pick->io, pick->iod_idx)->sg_nr) {
		pick->iod_idx++;
		pick->iov_idx = 0;
	}
	iov = &vos_io_sgl(pick->io, pick->iod_idx)->sg_iovs[pick->iov_idx];
	d_iov_set(&next, (char *)iov->iov_buf + pick->iov_off, MIN_OF(bytes, iov->iov_buf_len - pick->iov_off));
	pick->iov_off += next.iov_len;
	if (pick->iov_off == iov->iov_buf_len) {
		pick->iov_idx++;
		pick->iov_off = 0;
	}
	return next;
}

static void
picker_list(struct picker *pick, d_iov_t iov)
{
	if (pick->list.sg_nr == pick->room) {
		d_iov_t *iovs = realloc(pick->list.sg_iovs, (2 * (size_t)pick->room + 16) * sizeof(*iovs));

		if (iovs == NULL) {
			pick->rc = -DER_NOMEM;
			return;
		}
		pick->list.sg_iovs = iovs;
		pick->room = 2 * pick->room + 16;
	}
	pick->list.sg_iovs[pick->list.sg_nr++] = iov;
	pick->bytes += iov.iov_buf_len;
}

static void
picker_take(struct picker *pick, uint64_t off, uint64_t bytes)
{
	D_ASSERT(off >= pick->bytes);
	if (pick->src == NULL && bytes > 0 && off > pick->bytes)
		picker_list(pick, (d_iov_t){.iov_buf_len = off - pick->bytes});
	for (d_iov_t iov; bytes > 0 && pick->rc == 0; off += iov.iov_len, bytes -= iov.iov_len) {
		iov = picker_next(pick, bytes);
		if (pick->src != NULL)
			memcpy(iov.iov_buf, pick->src + off, iov.iov_len);
		else
			picker_list(pick, iov);
	}
}

static void
picker_zero(struct picker *pick, uint64_t bytes)
{
	for (d_iov_t iov; bytes > 0 && pick->rc == 0; bytes -= iov.iov_len) {
		iov = picker_next(pick, bytes);
		memset(iov.iov_buf, 0, iov.iov_len);
	}
}

/** Copies the stubs of a span's chunks, which begin at @stubs. Returns the end of these stubs. */
static const char *
picker_stubs(struct picker *pick, const struct obj_ec_span *span, const char *stubs)
{
	d_iov_t left = span->seals;

	for (const struct seal *of; pick->rc == 0 && (of = seal_next(&left)) != NULL;) {
		d_iov_t iov = picker_next(pick, sizeof(struct seal_note) + of->bytes);

		D_ASSERT(iov.iov_len == sizeof(struct seal_note) + of->bytes);
		memcpy(iov.iov_buf, stubs, iov.iov_len);
		stubs += iov.iov_len;
	}
	return stubs;
}

static struct picker
picker_of(const struct obj_ec_update *up, struct vos_io *io)
{
	return (struct picker){.io = io, .src = up->bulk == NULL ? up->parts.payloads.iov_buf : NULL};
}

MAY_YIELD static int
picker_end(struct picker *pick, const struct obj_ec_update *up)
{
	struct crt_bulk_desc desc = {.bd_rpc = up->call->rpc,
				     .bd_op = CRT_BULK_GET,
				     .bd_remote = up->bulk,
				     .bd_local = &pick->list,
				     .bd_len = pick->bytes};
	int                  rc = pick->rc != 0 || pick->bytes == 0 ? pick->rc : dss_bulk_transfer(&desc);

	free(pick->list.sg_iovs);
	return rc;
}

/** Stores the stubs and the bytes that are in no cell, and consumes @io. The replica members compare their *@ret_csum. */
MAY_YIELD static int
keys_end(const struct obj_ec_update *up, struct vos_dtx *dtx, struct vos_io *io, uint32_t *ret_csum)
{
	struct picker      pick = picker_of(up, io);
	struct obj_ec_walk walk = walk_of(up);
	struct obj_ec_span span;
	const char        *stubs = up->stubs;
	uint64_t           at = 0;
	int                rc;

	for (; obj_ec_walk_next(&walk, &span); at = span.src_off + span.bytes) {
		picker_take(&pick, at, span.src_off - at);
		stubs = picker_stubs(&pick, &span, stubs);
	}
	picker_take(&pick, at, walk.src_off - at);
	rc = picker_end(&pick, up);
	if (rc == 0 && up->bulk != NULL)
		*ret_csum = obj_io_csum(io, up->iods.nr);
	if (rc == 0 && has_csums(up))
		rc = obj_csum_arrived(&(struct obj_csum_parts){.head = up->parts.head, .seals = up->replica_seals}, &up->iods, io);
	return rc == 0 ? vos_dtx_update(dtx, io) : vos_update_end(io, rc);
}

MAY_YIELD static int
data_fill(const struct obj_ec_update *up, uint32_t slot, struct vos_io *io)
{
	struct picker      pick = picker_of(up, io);
	struct obj_ec_walk walk = walk_of(up);
	struct obj_ec_span span;

	while (obj_ec_walk_next(&walk, &span)) {
		for (uint64_t i = 0; i < span.stripe_nr; i++) {
			uint64_t off = (i * up->call->ec.data_nr + slot) * span.cell_bytes;
			uint64_t bytes = MIN_OF((uint64_t)span.cell_bytes, span.bytes - off);

			picker_take(&pick, span.src_off + off, bytes);
			picker_zero(&pick, span.cell_bytes - bytes);
		}
	}
	return picker_end(&pick, up);
}

MAY_YIELD static int
parity_fill(const struct obj_ec_update *up, uint32_t slot, struct vos_io *io)
{
	const struct obj_ec *ec = &up->call->ec;
	uint64_t             bytes = obj_ec_slot_bytes(walk_of(up));
	struct picker        pick = {.io = io};
	d_iov_t              values;
	char                *parity;
	int                  rc;

	D_ASSERT(slot >= ec->data_nr && bytes > 0);
	if (up->bulk != NULL) {
		picker_take(&pick, crt_bulk_len(up->bulk) - up->call->late.iov_len - (ec->data_nr + ec->parity_nr - slot) * bytes,
			    bytes);
		return picker_end(&pick, up);
	}
	pick.src = parity = malloc(ec->parity_nr * bytes);
	if (parity == NULL)
		return -DER_NOMEM;
	d_iov_set(&values, up->parts.payloads.iov_buf, up->parts.payloads.iov_len);
	rc = obj_ec_encode(walk_of(up), &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &values}, parity, NULL);
	if (rc == 0)
		picker_take(&pick, (slot - ec->data_nr) * bytes, bytes);
	free(parity);
	return rc;
}

/** Waits until the client has computed the parity and the checksums of the cells. */
MAY_YIELD static int
encoding_await(const struct obj_ec_update *up)
{
	const d_iov_t *late = &up->call->late;
	int            rc = late->iov_len == 0 ? 0 : obj_late_await(up->call, false);

	if (rc == 0 && late->iov_len > 0)
		memcpy(up->sums, late->iov_buf, up->call->ec.data_nr * sizeof(*up->sums));
	return rc;
}

/**
 * Receives and verifies one slot's cells. If the application changed its buffer after the parity was computed, a reconstruction
 * would return garbage, so the update fails. For chunks the error is CSUM, after which the client sends them again.
 */
MAY_YIELD static int
cells_fill(const struct obj_ec_update *up, uint32_t slot, struct vos_io *io)
{
	const d_iov_t *first = vos_io_sgl(io, 0)->sg_iovs;
	bool           is_data = slot < up->call->ec.data_nr;
	int            rc = is_data ? data_fill(up, slot, io) : 0;
	uint32_t       sum = 0;

	if (rc == 0 && is_data && up->bulk != NULL && !has_csums(up)) /* The client may still be encoding. */
		sum = obj_io_csum(io, up->cell_iods.nr);
	if (rc == 0)
		rc = encoding_await(up);
	if (rc == 0 && !is_data)
		rc = parity_fill(up, slot, io);
	if (rc == 0 && up->bulk != NULL && has_csums(up)) {
		obj_csum_garble(D_FAULT_OBJ_UPDATE, first->iov_buf, first->iov_len);
		sum = obj_io_csum(io, up->cell_iods.nr);
	}
	if (rc == 0 && up->bulk != NULL && (is_data || has_csums(up)) && sum != up->sums[slot])
		return has_csums(up) ? -DER_CSUM : -DER_IO_INVAL;
	obj_csum_garble(D_FAULT_OBJ_CELLS, first->iov_buf, first->iov_len);
	return rc;
}

/** Fills the cell updates that were begun, and adds them to @dtx. If @rc is an error, it aborts them instead. */
MAY_YIELD static int
cells_end(struct obj_ec_update *up, struct vos_dtx *dtx, int rc)
{
	for (uint32_t i = 0; i < up->places.nr; i++) {
		struct vos_io *io = up->cell_ios[i];
		uint32_t       slot = up->places.slots[i];

		up->cell_ios[i] = NULL;
		if (io == NULL)
			continue;
		if (rc == 0 && up->cell_iods.v[0].iod_size != 0)
			rc = cells_fill(up, slot, io);
		rc = rc == 0 ? vos_dtx_update(dtx, io) : vos_update_end(io, rc);
	}
	return rc;
}

/* ---- an update ---- */

/** Returns true if the request is an aggregation that removes cells. Its extents then refer to the cell shards. */
static bool
drops_cells(const struct obj_rw_in *in)
{
	return (in->hdr.flags & OBJ_RF_AGGREGATE) && in->iods.v[0].iod_size == 0;
}

/** Verifies the chunks in the request, if the client asks engines to verify. Cells that come by RMA have their own checksums. */
static int
chunks_verify(const struct obj_ec_update *up)
{
	struct obj_ec_walk walk = walk_of(up);
	const char        *payload = up->parts.payloads.iov_buf;
	int                rc = 0;

	if (!has_csums(up) || !(up->parts.head->flags & OBJ_CSUM_VERIFY))
		return 0;
	if (up->bulk != NULL)
		return d_crc32c(0, walk.seals.iov_buf, walk.seals.iov_len) == up->sums[obj_ec_sum_nr(&walk) - 1] ? 0 : -DER_CSUM;
	for (const struct seal *seal; rc == 0 && (seal = seal_next(&walk.seals)) != NULL; payload += seal->stored_bytes)
		rc = seal_verify(seal, payload, seal->dkey_sum, seal->akey_sum); /* The key sums were checked earlier. */
	return rc;
}

static struct obj_ec_update
update_of_call(struct obj_call *call)
{
	const struct obj_rw_in *in = call->rpc->cr_input;

	return (struct obj_ec_update){.call = call,
				      .oid = in->hdr.oid,
				      .dkey = &in->dkey,
				      .iods = in->iods,
				      .aggregates = (in->hdr.flags & OBJ_RF_AGGREGATE) != 0,
				      .parts = call->parts,
				      .bulk = in->bulk,
				      .sums = in->rooms.v + 1,
				      .cell_iods = in->iods};
}

int
obj_ec_update_check(struct obj_call *call, uint64_t *ret_bytes)
{
	const struct obj_rw_in *in = call->rpc->cr_input;
	struct obj_ec_update    up;
	struct obj_ec_walk      walk;
	uint64_t                slot_bytes;
	bool                    cells;

	*ret_bytes = 0;
	if (in->rooms.nr == 0)
		return call->cells || (in->hdr.flags & OBJ_RF_AGGREGATE) ? -DER_PROTO : 0;
	call->ec = obj_ec_of(in->hdr.oid.id_pub, in->rooms.v[0]);
	up = update_of_call(call);
	walk = walk_of(&up);
	slot_bytes = obj_ec_slot_bytes(walk);
	cells = slot_bytes > 0 || drops_cells(in);
	if ((call->member && cells != call->cells) || (up.aggregates && (!cells || in->iods.nr != 1)))
		return -DER_PROTO;
	call->cells = cells;
	if (slot_bytes == 0)
		return 0;
	if (in->bulk != NULL && in->rooms.nr != 1 + obj_ec_sum_nr(&walk))
		return -DER_IO_INVAL;
	*ret_bytes = in->bulk != NULL ? call->ec.parity_nr * slot_bytes : 0;
	return 0;
}

/**
 * Checks that the data which an aggregation replaces is still as it was read. Earlier writes have ended, and each later write has a
 * greater epoch.
 */
MAY_YIELD static int
aggregate_check(const struct obj_ec_update *up, const struct obj_rw_in *in)
{
	daos_unit_oid_t        oid = drops_cells(in) ? uoid_of_cells(up->oid, up->places.slots[0]) : up->oid;
	struct obj_coded_state state;
	int                    rc = obj_coded_inspect(obj_call_vos(up->call), oid, up->call->epoch, up->dkey, up->iods.v, &state);

	if (rc != 0 || D_PLANTED(D_PLANTED_EC_FOLD))
		return rc;
	if (!ds_cont_continues_from(up->call->hdl, in->hdr.dti.hlc))
		return -DER_AGAIN;
	return state.whole && state.newest == in->hdr.epoch ? 0 : -DER_NONEXIST;
}

/**
 * Begins all parts of an update. Each part takes a device buffer. A lock serializes this, because updates that hold some of their
 * buffers could otherwise wait for each other.
 */
MAY_YIELD static int
update_begin(struct obj_ec_update *up, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	struct vos_io *io = NULL;
	int            rc = 0;

	ult_mutex_lock_patiently(&up->call->tls->bufs_lock);
	if (up->places.is_replica)
		rc = keys_begin(up, dtx, flags, &io);
	for (uint32_t i = 0; i < up->places.nr && rc == 0; i++)
		rc = cells_begin(up, dtx, i);
	ult_mutex_unlock(&up->call->tls->bufs_lock);
	if (rc == 0) {
		*ret_io = io;
		return 0;
	}
	return cells_end(up, dtx, io == NULL ? rc : vos_update_end(io, rc));
}

MAY_YIELD static int
update_check_conditions(struct obj_call *call, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io)
{
	const struct obj_rw_in *in = call->rpc->cr_input;
	struct obj_ec_update   *up = call->ec_update;
	int                     rc = places_find(call, up->oid, &up->places);

	if (rc == 0 && (in->hdr.flags & OBJ_RF_AGGREGATE) && !call->member)
		rc = aggregate_check(up, in);
	up->places.is_replica = up->places.is_replica && !drops_cells(in);
	return rc != 0 ? rc : update_begin(up, dtx, flags | up->flags, ret_io);
}

MAY_YIELD static int
fill_update(struct obj_call *call, struct vos_dtx *dtx, struct vos_io *io, uint32_t *ret_csum)
{
	int rc = cells_end(call->ec_update, dtx, 0);

	if (io == NULL)
		return rc;
	return rc == 0 ? keys_end(call->ec_update, dtx, io, ret_csum) : vos_update_end(io, rc);
}

MAY_YIELD int
obj_ec_update_run(struct obj_call *call, uint64_t flags)
{
	const struct obj_rw_in *in = call->rpc->cr_input;
	struct obj_ec_update    up = update_of_call(call);
	struct obj_body         body = {.dkey = &in->dkey,
					.conditional = (flags & ~VOS_UPDATE_QUIET) != 0 || (in->hdr.flags & OBJ_RF_AGGREGATE) != 0,
					.judge = update_check_conditions,
					.fill = fill_update};
	int                     rc = drops_cells(in) ? 0 : cell_iods_make(&up);

	D_ASSERT(call->cells && in->rooms.nr > 0);
	up.flags = flags;
	call->ec_update = &up;
	if (rc == 0 && !drops_cells(in))
		rc = chunks_verify(&up);
	if (rc == 0)
		rc = obj_change_run(call, &body);
	call->ec_update = NULL;
	D_ASSERT(up.cell_ios[0] == NULL && up.cell_ios[1] == NULL);
	return rc;
}

/* ---- punches ---- */

static int
cells_punch(struct vos_dtx *dtx, daos_unit_oid_t oid, const struct places *places, const daos_key_t *dkey,
	    const struct obj_keys *akeys)
{
	int rc = 0;

	for (uint32_t i = 0; i < places->nr && rc == 0; i++)
		rc = vos_dtx_punch(dtx, uoid_of_cells(oid, places->slots[i]), VOS_UPDATE_JUDGED, dkey, akeys->nr, akeys->v);
	return rc;
}

int
obj_ec_punch_cells(struct obj_call *call, struct vos_dtx *dtx, const struct obj_punch_in *in, bool *ret_is_replica)
{
	struct places places = {0};
	int           rc = places_find(call, in->hdr.oid, &places);

	for (uint32_t i = 0; i < MAX_OF(in->dkeys.nr, 1u) && rc == 0; i++)
		rc = cells_punch(dtx, in->hdr.oid, &places, in->dkeys.nr == 0 ? NULL : &in->dkeys.v[i], &in->akeys);
	*ret_is_replica = places.is_replica;
	return rc;
}

/* ---- transactions ---- */

/** Returns the update of a transaction's operation. The caller has validated @op. */
static struct obj_ec_update
update_of(struct obj_call *call, const struct obj_tx_op *op)
{
	struct obj_ec_update up = {.call = call, .oid = op->oid, .dkey = &op->dkey, .iods = op->iods, .parts.payloads = op->data};
	int                  rc = call->in->flags & OBJ_RF_CSUM ? obj_csum_split(&op->data, &up.parts) : 0;

	D_ASSERT(rc == 0);
	return up;
}

static bool
op_has_cells(struct obj_call *call, const struct obj_tx_op *op)
{
	struct obj_ec_update up;

	if (op->kind != OBJ_TX_UPDATE)
		return op->kind == OBJ_TX_PUNCH;
	up = update_of(call, op);
	return obj_ec_slot_bytes(walk_of(&up)) > 0;
}

int
obj_ec_tx_check(struct obj_call *call, const struct obj_tx_ops *ops, uint32_t cell_bytes)
{
	bool cells = false;

	call->ec = obj_ec_of(ops->v[0].oid.id_pub, cell_bytes);
	for (uint32_t i = 0; i < ops->nr && call->ec.data_nr != 0 && !cells; i++)
		cells = op_has_cells(call, &ops->v[i]);
	if (call->member && cells != call->cells)
		return -DER_PROTO;
	call->cells = cells;
	return 0;
}

MAY_YIELD int
obj_ec_tx_cells(struct obj_call *call, struct vos_dtx *dtx, const struct obj_tx_ops *ops, bool *ret_is_replica)
{
	struct places places = {0};
	int           rc = places_find(call, ops->v[0].oid, &places);

	for (const struct obj_tx_op *op = ops->v; op < ops->v + ops->nr && rc == 0; op++) {
		struct obj_ec_update up = update_of(call, op);

		if (!op_has_cells(call, op))
			continue;
		if (op->kind == OBJ_TX_PUNCH) {
			rc = cells_punch(dtx, op->oid, &places, op->dkey.iov_len == 0 ? NULL : &op->dkey, &op->akeys);
			continue;
		}
		up.places = places;
		rc = chunks_verify(&up);
		if (rc == 0)
			rc = cell_iods_make(&up);
		for (uint32_t i = 0; i < places.nr && rc == 0; i++)
			rc = cells_begin(&up, dtx, i);
		rc = cells_end(&up, dtx, rc);
	}
	*ret_is_replica = places.is_replica;
	return rc;
}

MAY_YIELD int
obj_ec_tx_keys(struct obj_call *call, struct vos_dtx *dtx, const struct obj_tx_op *op, uint64_t flags)
{
	struct obj_ec_update up = update_of(call, op);
	struct vos_io       *io = NULL;
	int                  rc = keys_begin(&up, dtx, flags, &io);

	return rc != 0 ? rc : keys_end(&up, dtx, io, NULL);
}
