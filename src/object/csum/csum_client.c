/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/*
 * The client's side of csum_wire.h. The client cuts values into encoded chunks when an operation begins, and decodes the chunks
 * when a reply arrives.
 *
 * A chunk that fails its checksum was corrupted either in transit or in storage. The client asks the same member again, and tells
 * it to verify the chunk. The member repairs its replica, or replies CSUM. After CSUM the client asks the next member, as for any
 * damage.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/csum/csum_client.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/iov.h"
#include "base/log.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "object/csum/csum_late.h"
#include "object/obj_check.h"
#include "object/obj_pack.h"
#include "seal/sealer.h"

#define RETRY_NR_MAX 6u

static struct sealer *
sealer_of(const struct obj_op *op)
{
	D_ASSERT((op->req_flags & OBJ_RF_CSUM) && op->obj->cont->dc_sealer != NULL);
	return op->obj->cont->dc_sealer;
}

static int
csum_state_make(struct obj_op *op)
{
	if (op->csum == NULL)
		op->csum = calloc(1, sizeof(*op->csum));
	return op->csum == NULL ? -DER_NOMEM : 0;
}

static int
work_make(struct obj_op *op)
{
	if (csum_state_make(op) == 0 && op->csum->work == NULL)
		op->csum->work = seal_work_get(sealer_of(op));
	return op->csum == NULL || op->csum->work == NULL ? -DER_NOMEM : 0;
}

void
obj_csum_state_free(struct obj_csum_state *state)
{
	seal_work_put(state->work);
	free(state->spill.iov_buf);
	free(state);
}

/** Returns true if a request may be repeated once more after a checksum mismatch. */
static bool
may_retry(struct obj_op *op, const char *what)
{
	if (csum_state_make(op) != 0 || op->csum->retry_nr == RETRY_NR_MAX)
		return false;
	if (op->csum->retry_nr++ == 0)
		D_WARN("%s of object %016lx.%016lx: %s failed its checksum, so the request is retried; if this "
		       "happens often, check the disks (`dmg pool query`), the network, and the memory of clients "
		       "and servers",
		       obj_opc_name(op->kind->opc), op->obj->oid.hi, op->obj->oid.lo, what);
	return true;
}

/* ---- access to any offset in a list of buffers ---- */

struct cursor {
	const d_sg_list_t *sgl;
	uint32_t           idx;
	uint64_t           begin; /**< The offset at which buffer @idx begins. */
};

/** Returns the address of byte @off, which must exist. *@ret_bytes contiguous bytes begin there. */
static char *
cursor_at(struct cursor *c, uint64_t off, uint64_t *ret_bytes)
{
	const d_iov_t *iovs = c->sgl->sg_iovs;

	while (off < c->begin)
		c->begin -= iovs[--c->idx].iov_buf_len;
	for (; off - c->begin >= iovs[c->idx].iov_buf_len; c->idx++) {
		D_ASSERT(c->idx + 1 < c->sgl->sg_nr);
		c->begin += iovs[c->idx].iov_buf_len;
	}
	*ret_bytes = iovs[c->idx].iov_buf_len - (off - c->begin);
	return (char *)iovs[c->idx].iov_buf + (off - c->begin);
}

/** Returns the address of a byte range, or NULL if it spans several buffers. */
static char *
cursor_span(struct cursor *c, uint64_t off, uint64_t bytes)
{
	uint64_t have;
	char    *at = cursor_at(c, off, &have);

	return have >= bytes ? at : NULL;
}

static void
cursor_read(struct cursor *c, uint64_t off, char *dst, uint64_t bytes)
{
	for (uint64_t done = 0, have; done < bytes; done += have) {
		const char *at = cursor_at(c, off + done, &have);

		memcpy(dst + done, at, MIN_OF(have, bytes - done));
	}
}

/** Copies @src into the buffers at offset @off. If @src is NULL, it writes zeroes. */
static void
cursor_write(struct cursor *c, uint64_t off, const char *src, uint64_t bytes)
{
	for (uint64_t done = 0, have; done < bytes; done += have) {
		char *at = cursor_at(c, off + done, &have);

		if (src == NULL)
			memset(at, 0, MIN_OF(have, bytes - done));
		else
			memcpy(at, src + done, MIN_OF(have, bytes - done));
	}
}

/* ---- encoding chunks ---- */

#define LARGE_UPDATE_CHUNK_BYTES (32u << 10)

/** The state of encoding one update's chunks. If @head is NULL, the chunks are only counted. */
struct packing {
	const struct sealer    *sealer;
	uint64_t                chunk_bytes;
	struct obj_ec           ec;
	struct seal_work       *work;
	struct seal_place       place;
	struct cursor           values;
	uint64_t                plain_bytes, seals_bytes, payload_bytes; /**< The totals so far. */
	struct obj_csum_head   *head;
	char                   *payloads; /**< NULL if the values serve as payloads without a copy. */
	bool                    late;     /**< The checksums are computed later. */
};

/** Returns the records as contiguous memory, copying them if necessary. Returns NULL if memory runs out. */
static char *
records_at(struct cursor *values, struct seal_work *work, uint64_t off, uint64_t bytes)
{
	char *plain = cursor_span(values, off, bytes);

	if (plain == NULL && (plain = seal_work_buf(work, SEAL_BUF_RECORDS, bytes)) != NULL)
		cursor_read(values, off, plain, bytes);
	return plain;
}

static int
chunk_pack(struct packing *p, uint64_t lo, uint64_t nr, uint64_t rsize)
{
	const struct seal_conf *conf = sealer_conf(p->sealer);
	uint64_t                off = p->plain_bytes, bytes = nr * rsize, seal_off = p->seals_bytes;
	struct seal            *seal;
	char                   *plain;
	int                     rc = 0;

	if (bytes > UINT32_MAX)
		return -DER_REC2BIG;
	p->plain_bytes += bytes;
	p->seals_bytes += seal_bytes_of(conf->csum, conf->cipher);
	if (p->head == NULL) {
		p->payload_bytes += MAX_OF(bytes, (uint64_t)SEAL_PADDED_BYTES);
		return p->seals_bytes <= OBJ_CSUM_HEADERS_MAX ? 0 : -DER_OVERFLOW;
	}
	seal = (struct seal *)((char *)(p->head + 1) + seal_off);
	*seal = (struct seal){.lo = lo, .rec_nr = (uint32_t)nr, .rsize = (uint32_t)rsize};
	if (p->late)
		seal_outline(p->sealer, &p->place, seal);
	else if ((plain = records_at(&p->values, p->work, off, bytes)) == NULL)
		rc = -DER_NOMEM;
	else
		rc = seal_make(p->work, &p->place, plain, seal, p->payloads == NULL ? NULL : p->payloads + p->payload_bytes);
	p->payload_bytes += seal->stored_bytes;
	return rc;
}

/** How many records from @lo on are in its chunk. A record is never cut. */
static uint64_t
chunk_rest(const struct packing *p, uint64_t lo, uint64_t rsize)
{
	uint64_t rec_nr = MAX_OF(p->chunk_bytes / rsize, (uint64_t)1);

	return rec_nr - lo % rec_nr;
}

static int
iods_pack(struct packing *p, const struct obj_iods *iods)
{
	int rc = 0;

	for (const daos_iod_t *iod = iods->v; iod < iods->v + iods->nr && rc == 0; iod++) {
		if (iod->iod_size == 0)
			continue;
		p->place.akey = &iod->iod_name;
		p->place.akey_sum = p->head == NULL ? 0 : seal_key_sum(&iod->iod_name);
		if (iod->iod_type == DAOS_IOD_SINGLE)
			rc = chunk_pack(p, 0, 1, iod->iod_size);
		for (uint32_t i = 0; iod->iod_type == DAOS_IOD_ARRAY && i < iod->iod_nr; i++) {
			uint64_t end = iod->iod_recxs[i].rx_idx + iod->iod_recxs[i].rx_nr;

			for (uint64_t lo = iod->iod_recxs[i].rx_idx, nr; lo < end && rc == 0; lo += nr) {
				nr = MIN_OF(end - lo, chunk_rest(p, lo, iod->iod_size));
				nr = MIN_OF(nr, obj_ec_stripe_rest(&p->ec, lo, iod->iod_size));
				rc = chunk_pack(p, lo, nr, iod->iod_size);
			}
		}
	}
	return rc;
}

/**
 * The container's chunk size, unless the checksum headers of @what would then fill more than half of what a request can carry.
 * Readers need not know the choice, because each header describes its own chunk.
 */
static uint64_t
chunk_bytes_choose(const struct seal_conf *conf, const struct obj_tx_op *what)
{
	uint64_t bytes = 0, nr_max = OBJ_CSUM_HEADERS_MAX / 2 / seal_bytes_of(conf->csum, conf->cipher);

	if (obj_iods_bytes(what->iods.nr, what->iods.v, &bytes) != 0 || bytes / conf->chunk_bytes <= nr_max)
		return conf->chunk_bytes;
	return MAX_OF((uint64_t)conf->chunk_bytes, (uint64_t)LARGE_UPDATE_CHUNK_BYTES);
}

static struct packing
packing_of(const struct obj_op *op, const struct obj_tx_op *what)
{
	return (struct packing){.sealer = sealer_of(op),
				.chunk_bytes = chunk_bytes_choose(sealer_conf(sealer_of(op)), what),
				.ec = obj_ec_of(what->oid.id_pub, op->obj->cont->dc_props.ec_cell_bytes)};
}

/** Computes the exact length of an update's checksum headers, and an upper bound for its payloads. */
static int
chunks_count(const struct obj_op *op, const struct obj_tx_op *what, struct packing *ret_count)
{
	int rc;

	*ret_count = packing_of(op, what);
	rc = iods_pack(ret_count, &what->iods);
	if (rc == -DER_OVERFLOW)
		D_ERROR("an update of object %016lx.%016lx needs too many checksums; write fewer extents at once", op->obj->oid.hi,
			op->obj->oid.lo);
	return rc;
}

/**
 * Writes the head and the checksum headers of @what into @buf, and the payloads too if @copies is set. *@ret_payload_bytes is the
 * length of the payloads.
 */
static int
chunks_make(struct obj_op *op, const struct obj_tx_op *what, const d_sg_list_t *values, uint64_t seals_bytes, bool copies,
	    void *buf, uint64_t *ret_payload_bytes)
{
	struct packing  p = packing_of(op, what);
	struct obj_keys dkeys = {1, (d_iov_t *)&what->dkey};
	int             rc;

	p.work = op->csum->work;
	p.values.sgl = values;
	p.head = buf;
	p.late = op->late != NULL;
	p.place = (struct seal_place){.oid = what->oid.id_pub, .dkey = &what->dkey, .dkey_sum = seal_key_sum(&what->dkey)};
	p.payloads = copies ? (char *)(p.head + 1) + seals_bytes : NULL;
	*p.head = (struct obj_csum_head){.sum = obj_csum_keys_sum(&dkeys, &what->iods, &what->akeys),
					 .flags = sealer_conf(p.sealer)->srv_verify ? OBJ_CSUM_VERIFY : 0,
					 .seals_bytes = (uint32_t)seals_bytes};
	rc = iods_pack(&p, &what->iods);
	D_ASSERT(rc != 0 || p.seals_bytes == seals_bytes);
	*ret_payload_bytes = p.payload_bytes;
	return rc;
}

/**
 * Computes the late checksums. The buffer holds the head and the checksum headers, then the end of the bulk, then scratch space for
 * collecting the checksums.
 */
static int
chunks_sum(struct obj_op *op)
{
	struct cursor     values = {.sgl = &op->late_values};
	char             *late = (char *)op->data.iov_buf + op->data.iov_len;
	struct obj_csum_parts sent;
	d_iov_t           left;
	uint64_t          off = 0, bytes;
	int                   rc = obj_csum_split(&op->data, &sent);

	D_ASSERT(rc == 0);
	left = sent.seals;
	for (const struct seal *seal; rc == 0 && (seal = seal_next(&left)) != NULL; off += seal->stored_bytes) {
		const char *plain = records_at(&values, op->csum->work, off, seal->stored_bytes);

		rc = plain == NULL ? -DER_NOMEM : seal_sum_set((struct seal *)seal, plain);
	}
	if (rc != 0)
		return rc;
	bytes = obj_csum_sums_bytes(sent.seals);
	obj_csum_sums_get(sent.seals, late + obj_late_bytes(bytes));
	obj_late_put(late, late + obj_late_bytes(bytes), bytes);
	return 0;
}

int
obj_csum_update(struct obj_op *op, d_sg_list_t *values)
{
	const struct seal_conf *conf = sealer_conf(sealer_of(op));
	const daos_obj_rw_t    *args = op->args;
	struct obj_tx_op        what = {.oid.id_pub = op->obj->oid, .dkey = *args->dkey, .iods = {args->nr, args->iods}};
	struct packing          count;
	d_iov_t                 seals, iovs[2];
	d_sg_list_t             payloads = {.sg_nr = 1, .sg_iovs = iovs};
	uint64_t                front_bytes, bytes;
	bool                    copies;
	char                   *buf;
	int                     rc = chunks_count(op, &what, &count);

	if (rc != 0 || (rc = work_make(op)) != 0)
		return rc;
	copies = conf->codec != 0 || conf->cipher != 0 || count.plain_bytes <= OBJ_INLINE_BYTES_MAX;
	front_bytes = sizeof(struct obj_csum_head) + count.seals_bytes;
	if (!copies && op->obj->ec.data_nr == 0 && obj_late_pays(count.plain_bytes))
		obj_op_set_late(op, chunks_sum, values);
	buf = seal_work_buf(op->csum->work, SEAL_BUF_PAYLOADS,
			    front_bytes + (copies ? count.payload_bytes : 2 * count.seals_bytes));
	rc = buf == NULL ? -DER_NOMEM : chunks_make(op, &what, values, count.seals_bytes, copies, buf, &bytes);
	if (rc != 0)
		return rc;
	d_iov_set(&op->data, buf, front_bytes + (bytes <= OBJ_INLINE_BYTES_MAX ? bytes : 0));
	if (bytes <= OBJ_INLINE_BYTES_MAX)
		return 0;
	d_iov_set(&seals, buf + sizeof(struct obj_csum_head), count.seals_bytes);
	d_iov_set(iovs, buf + front_bytes, copies ? bytes : 0);
	if (op->late != NULL) {
		bytes = obj_late_bytes(obj_csum_sums_bytes(seals));
		d_iov_set(&values->sg_iovs[values->sg_nr++], memset(buf + front_bytes, 0, bytes), bytes);
	}
	rc = obj_ec_update_encode(op, seals, copies ? &payloads : values);
	if (rc == 0)
		rc = crt_bulk_create(daos_task2ctx(op->task), copies ? &payloads : values, CRT_BULK_RO, &op->bulk);
	return rc == 0 ? crt_bulk_bind(op->bulk) : rc;
}

int
obj_csum_commit(struct obj_op *op, struct obj_tx_op *ops, uint32_t nr)
{
	struct packing count;
	uint64_t       room = 0, seals_bytes = 0, bytes = 0;
	char          *buf;
	int            rc = work_make(op);

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		rc = chunks_count(op, &ops[i], &count);
		room += sizeof(struct obj_csum_head) + count.seals_bytes + count.payload_bytes;
		seals_bytes += count.seals_bytes;
	}
	if (rc != 0 || seals_bytes > OBJ_CSUM_HEADERS_MAX)
		return rc != 0 ? rc : -DER_OVERFLOW;
	buf = seal_work_buf(op->csum->work, SEAL_BUF_PAYLOADS, room);
	if (buf == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		d_iov_t plain = ops[i].data;

		rc = chunks_count(op, &ops[i], &count);
		if (rc == 0)
			rc = chunks_make(op, &ops[i], &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &plain}, count.seals_bytes, true, buf,
					 &bytes);
		d_iov_set(&ops[i].data, buf, sizeof(struct obj_csum_head) + count.seals_bytes + bytes);
		buf += ops[i].data.iov_len;
	}
	return rc;
}

bool
obj_csum_resend(struct obj_op *op, int rc)
{
	D_ASSERT(op->kind->changes);
	if (rc != -DER_CSUM || !may_retry(op, "the data that reached the engine"))
		return false;
	for (struct obj_part *part = op->parts; part < op->parts + op->part_nr; part++)
		if (part->rc == -DER_CSUM) /* The part needs a new ID, because the old one has a stored result. */
			*part = (struct obj_part){.op = op, .grp = part->grp, .first = part->first, .nr = part->nr};
	return true;
}

/* ---- decoding chunks ---- */

int
obj_csum_fetch(struct obj_op *op)
{
	const daos_obj_rw_t *args = op->args;
	int                  rc = csum_state_make(op);

	if (rc != 0)
		return rc;
	op->csum->head.sum = obj_csum_keys_sum(&(struct obj_keys){1, args->dkey}, &(struct obj_iods){args->nr, args->iods}, NULL);
	d_iov_set(&op->data, &op->csum->head, sizeof(op->csum->head));
	return 0;
}

/** Verifies the chunk whose first piece is @f, and copies all its pieces into the user's buffers. */
static int
chunk_open(struct seal_work *work, const struct seal_place *place, const struct obj_csum_found *found,
	   const struct obj_csum_found *f, struct cursor *user)
{
	const struct seal *seal = f->seal;
	uint64_t           bytes = seal_plain_bytes(seal);
	char              *plain = f->piece->nr == seal->rec_nr ? cursor_span(user, f->off, bytes) : NULL;
	int                rc;

	if (plain != NULL)
		return seal_open(work, place, seal, f->payload != NULL ? f->payload : plain, plain);
	plain = f->payload != NULL && seal->stored_bytes == bytes ? f->payload : seal_work_buf(work, SEAL_BUF_RECORDS, bytes);
	if (plain == NULL)
		return -DER_NOMEM;
	if (f->payload == NULL)
		cursor_read(user, f->off, plain, seal->stored_bytes);
	rc = seal_open(work, place, seal, f->payload != NULL ? f->payload : plain, plain);
	for (; rc == 0 && f != NULL; f = f->next == 0 ? NULL : &found[f->next])
		cursor_write(user, f->off, plain + (f->piece->lo - seal->lo) * seal->rsize, (uint64_t)f->piece->nr * seal->rsize);
	return rc;
}

static int
chunks_open(struct obj_op *op, const struct obj_csum_found *found, uint32_t nr)
{
	const daos_obj_rw_t *args = op->args;
	struct seal_place    place = {.oid = op->obj->oid, .dkey = args->dkey, .dkey_sum = seal_key_sum(args->dkey)};
	struct cursor        user = {0};
	int                  rc = work_make(op);

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		uint32_t iod_idx = found[i].piece->iod_idx;

		if (user.sgl != &args->sgls[iod_idx]) {
			user = (struct cursor){.sgl = &args->sgls[iod_idx]};
			place.akey = &args->iods[iod_idx].iod_name;
			place.akey_sum = seal_key_sum(place.akey);
		}
		if (found[i].piece->first == i)
			rc = chunk_open(op->csum->work, &place, found, &found[i], &user);
	}
	/* Erase unverified bytes, because the next reply may have a hole there. */
	for (uint32_t i = 0; i < nr && rc != 0; i++) {
		if (user.sgl != &args->sgls[found[i].piece->iod_idx])
			user = (struct cursor){.sgl = &args->sgls[found[i].piece->iod_idx]};
		cursor_write(&user, found[i].off, NULL, (uint64_t)found[i].piece->nr * found[i].seal->rsize);
	}
	return rc;
}

static int
runs_make(crt_rpc_t *rpc, const struct obj_csum_found *found, uint32_t nr)
{
	struct obj_rw_out *out = rpc->cr_output;
	uint32_t          *run_nrs = crt_req_alloc(rpc, out->sizes.nr * sizeof(*run_nrs)), run_nr = 0;
	struct obj_run    *runs = crt_req_alloc(rpc, (nr + 1) * sizeof(*runs));

	if (run_nrs == NULL || runs == NULL)
		return -DER_NOMEM;
	memset(run_nrs, 0, out->sizes.nr * sizeof(*run_nrs));
	for (const struct obj_csum_found *f = found; f < found + nr; f++) {
		if (run_nrs[f->piece->iod_idx] == 0 || runs[run_nr - 1].off + runs[run_nr - 1].len != f->off) {
			runs[run_nr++] = (struct obj_run){.off = f->off};
			run_nrs[f->piece->iod_idx]++;
		}
		runs[run_nr - 1].len += (uint64_t)f->piece->nr * f->seal->rsize;
	}
	out->run_nrs = (struct crt_u32_array){.nr = out->sizes.nr, .v = run_nrs};
	out->runs = (struct crt_u64_array){.nr = 2 * run_nr, .v = (uint64_t *)runs};
	return 0;
}

static void
bulk_take(struct obj_op *op)
{
	if (op->bulk != NULL)
		crt_bulk_free(op->bulk);
	op->bulk = NULL;
	op->csum->bulk_taken = true;
}

/** Enlarges the spill buffer, with a margin for data that is written before the next request. */
static int
spill_grow(struct obj_op *op, uint64_t bytes)
{
	struct obj_csum_state *s = op->csum;

	D_ASSERT(bytes > s->spill.iov_len);
	if (bytes > SIZE_MAX / 4)
		return -DER_PROTO;
	bulk_take(op);
	free(s->spill.iov_buf);
	bytes += bytes / 8;
	s->spill.iov_buf = malloc(bytes);
	s->head.spill_bytes = s->spill.iov_len = s->spill.iov_buf_len = s->spill.iov_buf == NULL ? 0 : bytes;
	return s->spill.iov_buf == NULL ? -DER_NOMEM : OBJ_OP_NEXT;
}

int
obj_csum_fetched(struct obj_op *op, struct obj_part *part, crt_rpc_t *rpc)
{
	const daos_obj_rw_t     *args = op->args;
	struct obj_rw_in         in = {.iods = {args->nr, args->iods}, .rooms = op->rooms, .bulk = op->bulk};
	struct obj_csum_found   *found = NULL;
	uint64_t                 spill_bytes = 0;
	uint32_t                 nr = 0;
	int                      rc;

	if (op->req_flags & OBJ_RF_SIZE_ONLY)
		return 0;
	rc = obj_csum_reply_take(&in, rpc->cr_output, &op->csum->spill, &found, &nr, &spill_bytes);
	if (rc == -DER_TRUNC)
		return spill_grow(op, spill_bytes);
	if (op->obj->ec.data_nr != 0 && op->bulk != NULL) /* A late member would write payloads over decoded data. */
		bulk_take(op);
	if (rc == 0 && nr > 0)
		rc = chunks_open(op, found, nr);
	if (rc == 0)
		rc = runs_make(rpc, found, nr);
	free(found);
	if (rc != -DER_CSUM || !may_retry(op, "the data that was read"))
		return rc;
	op->csum->head.flags |= OBJ_CSUM_VERIFY;
	return OBJ_OP_NEXT;
}

int
obj_csum_listed(struct obj_op *op, struct obj_part *part, crt_rpc_t *rpc)
{
	int rc = obj_csum_keys_check(rpc->cr_output);

	return rc == -DER_CSUM && may_retry(op, "a key") ? OBJ_OP_NEXT : rc;
}
