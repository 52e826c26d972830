/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/obj_parcels.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "object/obj_server_sealed.h"

struct vos_sealed_piece
obj_parcels_piece(const struct obj_parcels *p, uint32_t idx)
{
	D_ASSERT(idx < p->nr);
	return p->io != NULL ? vos_io_piece(p->io, idx) : p->v[idx].piece;
}

uint64_t
obj_parcels_size(const struct obj_parcels *p, uint32_t iod_idx)
{
	D_ASSERT(iod_idx < p->look.nr);
	return p->io != NULL ? vos_io_iod_size(p->io, iod_idx) : p->sizes[iod_idx];
}

static int
piece_verify(const struct obj_coded *look, const struct vos_sealed_piece *piece)
{
	return seal_verify(piece->seal, piece->payload, seal_key_sum(look->dkey),
			   seal_key_sum(&look->iods[piece->iod_idx].iod_name));
}

/* ---- parcels that are stored wrong here ---- */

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
piece_mend(const struct obj_coded *look, const struct vos_sealed_piece *piece, uint64_t rsize)
{
	struct asking     asking = {.child = look->hdl->sch_pool};
	struct vos_mender mender = {.read = mender_read, .stop = mender_stop, .arg = &asking};
	struct vos_wanted w = {.cont = look->hdl->sch_cont_uuid, .oid = look->oid, .dkey = *look->dkey, .epoch = piece->epoch};
	daos_recx_t       recx = {piece->lo, 1};
	int               rc;

	w.iod = look->iods[piece->iod_idx];
	w.iod.iod_size = rsize;
	w.iod.iod_nr = 1;
	w.iod.iod_recxs = w.iod.iod_type == DAOS_IOD_ARRAY ? &recx : NULL;
	rc = vos_sealed_mend(asking.child->spc_vos, &mender, &w);
	if (rc == -DER_DATA_LOSS)
		return asking.unanswered ? -DER_AGAIN : -DER_CSUM;
	return rc == -DER_NONEXIST ? 0 : rc;
}

static bool
is_to_resolve(const struct obj_parcels *p, const struct vos_sealed_piece *piece)
{
	return seal_is_note(piece->seal) && !p->copies;
}

struct verdict {
	const struct obj_parcels *p;
	uint32_t                  idx; /**< after CSUM: the first piece that is wrong */
	bool                      noted;
};

static int
stored_verify(void *arg)
{
	struct verdict           *v = arg;
	const struct obj_parcels *p = v->p;
	int                       rc = 0;

	for (uint32_t i = 0; i < p->nr && rc == 0; i++) {
		struct vos_sealed_piece piece = vos_io_piece(p->io, i);

		v->idx = i;
		v->noted |= is_to_resolve(p, &piece);
		if (piece.first == i && (p->verifies || is_to_resolve(p, &piece)))
			rc = piece_verify(&p->look, &piece);
	}
	return rc;
}

/** Buffers are given back before other members are asked, who may be waiting for theirs to ask here. */
MAY_YIELD static int
stored_read(struct obj_parcels *p, bool *ret_noted)
{
	const struct obj_coded *look = &p->look;

	for (uint32_t mended_nr = 0;; mended_nr++) {
		struct vos_sealed_piece wrong;
		struct verdict          verdict = {p};
		uint64_t                rsize;
		int                     rc;

		rc = vos_fetch_begin(look->hdl->sch_vos, look->oid, look->epoch, p->flags | VOS_FETCH_SEALED, look->dkey, look->nr,
				     look->iods, &p->io);
		if (rc != 0)
			return rc;
		p->nr = vos_io_piece_nr(p->io);
		rc = ult_lend(p->verifies ? vos_io_blob_bytes(p->io) : 0, stored_verify, &verdict);
		*ret_noted = verdict.noted;
		if (rc == 0)
			return 0;
		wrong = vos_io_piece(p->io, verdict.idx);
		rsize = vos_io_iod_size(p->io, wrong.iod_idx);
		vos_fetch_end(p->io);
		if (rc != -DER_CSUM || mended_nr > p->nr || (rc = piece_mend(look, &wrong, rsize)) != 0)
			return rc;
	}
}

/* ---- notes ---- */

/** Piece @idx, with seal and payload from *@mem on. False: its note makes no sense. */
static bool
piece_keep(struct obj_parcels *p, uint32_t idx, char **mem)
{
	struct vos_sealed_piece piece = vos_io_piece(p->io, idx);
	struct obj_parcel      *one = &p->v[idx];

	*one = (struct obj_parcel){.piece = piece};
	if (piece.first != idx) {
		one->note = p->v[piece.first].note;
		one->piece.seal = p->v[piece.first].piece.seal;
		one->piece.payload = NULL;
		return true;
	}
	one->piece.seal = memcpy(*mem, piece.seal, piece.seal->bytes);
	one->piece.payload = memcpy(*mem + piece.seal->bytes, piece.payload, piece.seal->stored_bytes);
	*mem = one->piece.payload + piece.seal->stored_bytes;
	if (!seal_is_note(piece.seal))
		return true;
	one->note = (const struct seal_note *)one->piece.payload;
	one->piece.payload = NULL;
	one->piece.seal = seal_of_note(piece.seal, one->note);
	return one->piece.seal != NULL && (uint64_t)one->note->off + one->piece.seal->stored_bytes <=
						  (uint64_t)obj_ec_of(p->look.oid.id_pub, 0).data_nr * one->note->cell_bytes;
}

/** All that p->io has, in memory of our own. */
static int
pieces_keep(struct obj_parcels *p)
{
	size_t bytes = p->nr * sizeof(*p->v) + p->look.nr * sizeof(*p->sizes);
	char  *mem;

	for (uint32_t i = 0; i < p->nr; i++) {
		struct vos_sealed_piece piece = vos_io_piece(p->io, i);

		bytes += piece.first == i ? (size_t)piece.seal->bytes + piece.seal->stored_bytes : 0;
	}
	p->v = malloc(bytes);
	if (p->v == NULL)
		return -DER_NOMEM;
	p->sizes = (uint64_t *)(p->v + p->nr);
	mem = (char *)(p->sizes + p->look.nr);
	for (uint32_t i = 0; i < p->look.nr; i++)
		p->sizes[i] = vos_io_iod_size(p->io, i);
	for (uint32_t i = 0; i < p->nr; i++)
		if (!piece_keep(p, i, &mem))
			return -DER_CSUM;
	return 0;
}

MAY_YIELD int
obj_parcels_begin(struct obj_parcels *p)
{
	bool noted = false;
	int  rc = stored_read(p, &noted);

	if (rc != 0 || !noted)
		return rc;
	rc = pieces_keep(p);
	vos_fetch_end(p->io);
	p->io = NULL;
	if (rc != 0)
		free(p->v);
	return rc;
}

MAY_YIELD void
obj_parcels_end(struct obj_parcels *p)
{
	if (p->io != NULL)
		vos_fetch_end(p->io);
	free(p->look.pieces);
	free(p->gathered);
	free(p->v);
}

/* ---- payloads in cells ---- */

static bool
is_in_cells(const struct obj_parcels *p, uint32_t idx)
{
	return p->v[idx].note != NULL && p->v[idx].piece.first == idx;
}

/** A stripe whose cells are full is one of an array of such stripes, and may be read together with its neighbours. */
static struct obj_coded_piece
coded_of(const struct obj_parcels *p, const struct obj_parcel *one)
{
	const struct seal_note *note = one->note;
	uint64_t                shift = note->cell_off % note->cell_bytes;
	uint64_t                lo = (note->cell_off - shift) * obj_ec_of(p->look.oid.id_pub, 0).data_nr + note->off;

	return (struct obj_coded_piece){.iod_idx = one->piece.iod_idx,
					.cell_bytes = note->cell_bytes,
					.epoch = one->piece.epoch,
					.recx = {one->piece.lo, one->piece.nr},
					.shift = shift,
					.lo = lo,
					.hi = lo + one->piece.seal->stored_bytes,
					.dst_off = one->dst_off};
}

static bool
coded_goes_on(const struct obj_coded_piece *a, const struct obj_coded_piece *b, uint32_t data_nr)
{
	return a->iod_idx == b->iod_idx && a->epoch == b->epoch && a->cell_bytes == b->cell_bytes && a->shift == b->shift &&
	       a->hi == b->lo && a->dst_off + (a->hi - a->lo) == b->dst_off && a->recx.rx_idx + a->recx.rx_nr == b->recx.rx_idx &&
	       (a->shift == 0 || a->hi % ((uint64_t)data_nr * a->cell_bytes) != 0);
}

/** Those that @are_gathered, or the others, become p->look's pieces. */
static void
coded_list(struct obj_parcels *p, bool are_gathered)
{
	struct obj_coded *look = &p->look;
	uint32_t          data_nr = obj_ec_of(look->oid.id_pub, 0).data_nr;

	look->piece_nr = 0;
	for (uint32_t i = 0; i < p->nr; i++) {
		struct obj_coded_piece next, *last = look->piece_nr == 0 ? NULL : &look->pieces[look->piece_nr - 1];

		if (!is_in_cells(p, i) || (p->v[i].piece.payload != NULL) != are_gathered)
			continue;
		next = coded_of(p, &p->v[i]);
		if (last != NULL && coded_goes_on(last, &next, data_nr)) {
			last->hi = next.hi;
			last->recx.rx_nr += next.recx.rx_nr;
		} else {
			look->pieces[look->piece_nr++] = next;
		}
	}
}

/** What is compressed would take a request for each parcel. */
static bool
is_to_gather(const struct obj_parcels *p, uint32_t idx, bool has_bulk)
{
	const struct vos_sealed_piece *piece = &p->v[idx].piece;

	return is_in_cells(p, idx) && (p->verifies || piece->seal->stored_bytes != seal_plain_bytes(piece->seal) ||
				       !obj_sealed_in_place(has_bulk, piece->nr, piece->seal));
}

MAY_YIELD static int
gathered_verify(const struct obj_parcels *p)
{
	int rc = 0;

	for (const struct obj_parcel *one = p->v; one < p->v + p->nr && rc == 0; one++) {
		struct obj_coded_piece coded;
		struct obj_cells       cells;

		if (!is_in_cells(p, (uint32_t)(one - p->v)) || (rc = piece_verify(&p->look, &one->piece)) != -DER_CSUM)
			continue;
		coded = coded_of(p, one);
		cells = obj_coded_cells(&p->look, &coded);
		rc = obj_cells_find_right(&cells, one->note, one->piece.seal, one->piece.payload);
		if (rc == -DER_DATA_LOSS)
			rc = obj_coded_why_gone(&p->look, &coded);
	}
	return rc;
}

/** Do the cells of the stripe of piece *@idx fit each other? If all its payloads are here, they say what is right. */
MAY_YIELD static int
stripe_compare(const struct obj_parcels *p, uint32_t *idx)
{
	const struct obj_parcel *first = &p->v[*idx];
	struct obj_coded_piece   coded = coded_of(p, first);
	struct obj_cells         cells = obj_coded_cells(&p->look, &coded);
	uint64_t                 end = 0, data_nr = obj_ec_of(p->look.oid.id_pub, 0).data_nr;
	bool                     gapless = true;
	int                      rc;

	for (const struct obj_parcel *one = first; *idx < p->nr; ++*idx, one++) {
		if (!is_in_cells(p, *idx))
			continue;
		if (one->piece.iod_idx != first->piece.iod_idx || one->piece.epoch != first->piece.epoch ||
		    one->note->cell_off != first->note->cell_off)
			break;
		gapless = gapless && one->note->off == end;
		end += one->piece.seal->stored_bytes;
	}
	cells.mends = gapless && end + data_nr > data_nr * first->note->cell_bytes;
	rc = obj_cells_verify(&cells, first->note->cell_off, first->note->cell_bytes);
	if (rc == -DER_CSUM && cells.mends)
		rc = obj_cells_make_right(&cells, first->note, first->piece.payload, end);
	return rc == -DER_DATA_LOSS ? obj_coded_why_gone(&p->look, &coded) : rc;
}

MAY_YIELD int
obj_parcels_gather(struct obj_parcels *p, bool has_bulk)
{
	struct obj_coded look;
	uint64_t         bytes = 0;
	int              rc;

	if (p->v == NULL)
		return 0;
	p->verifies |= p->look.verifies;
	for (uint32_t i = 0; i < p->nr; i++) {
		p->v[i].dst_off = bytes;
		bytes += is_to_gather(p, i, has_bulk) ? p->v[i].piece.seal->stored_bytes : 0;
	}
	p->look.pieces = malloc(p->nr * sizeof(*p->look.pieces));
	p->gathered = malloc(bytes + 1);
	if (p->look.pieces == NULL || p->gathered == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < p->nr; i++)
		if (is_to_gather(p, i, has_bulk))
			p->v[i].piece.payload = p->gathered + p->v[i].dst_off;
	coded_list(p, true);
	look = p->look;
	look.verifies = false; /* seals come first: they tell who is wrong */
	rc = obj_coded_read(&look, p->gathered);
	if (rc == 0 && p->verifies)
		rc = gathered_verify(p);
	for (uint32_t i = 0; i < p->nr && rc == 0 && p->look.verifies;) {
		if (is_in_cells(p, i))
			rc = stripe_compare(p, &i);
		else
			i++;
	}
	return rc;
}

MAY_YIELD int
obj_parcels_send(struct obj_parcels *p, crt_rpc_t *rpc, crt_bulk_t bulk)
{
	if (p->v == NULL)
		return 0;
	coded_list(p, false);
	return p->look.piece_nr == 0 ? 0 : obj_coded_send(&p->look, rpc, bulk);
}

/* ---- records ---- */

static int
records_copy(const struct obj_parcels *p, const uint64_t *rooms, char *buf)
{
	struct obj_rw_in       in = {.iods = {p->look.nr, (daos_iod_t *)p->look.iods}, .rooms = {p->look.nr, (uint64_t *)rooms}};
	struct obj_sealed_walk walk = {0};

	for (uint32_t i = 0; i < p->nr; i++) {
		struct vos_sealed_piece piece = obj_parcels_piece(p, i);
		struct obj_sealed_piece wire = obj_sealed_piece_of(&piece);

		if (!seal_is_clear(piece.seal))
			return -DER_NOTSUPPORTED;
		if (obj_sealed_walk_to(&walk, &in, &wire, piece.seal->rsize) != 0)
			return -DER_REC2BIG;
		memcpy(buf + walk.room_off + walk.off,
		       obj_parcels_piece(p, piece.first).payload + (piece.lo - piece.seal->lo) * piece.seal->rsize,
		       walk.end - walk.off);
	}
	return 0;
}

MAY_YIELD int
obj_parcels_fetch(const struct obj_coded *look, const uint64_t *rooms, char *buf)
{
	struct obj_parcels p = {.look = *look, .verifies = true};
	int                rc = obj_parcels_begin(&p);

	if (rc != 0)
		return rc;
	rc = obj_parcels_gather(&p, false);
	if (rc == 0)
		rc = records_copy(&p, rooms, buf);
	obj_parcels_end(&p);
	return rc;
}
