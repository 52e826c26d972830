/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The geometry of stripes and cells, and the Reed-Solomon code over them. ec.h describes the design. */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/ec/ec.h"

#include <daos_errno.h>
#include <isa-l/erasure_code.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "base/planted.h"
#include "seal/seal.h"

#define TABLE_BYTES 32u /**< Size of ISA-L's table for one coefficient. */
/** Bytes of a cell that are encoded at a time. The checksum leaves them in the CPU's cache for the encoder. */
#define SLICE_BYTES (64u << 10)

/* ---- what goes into cells ---- */

static bool
span_of_single(const struct obj_ec *ec, uint64_t bytes, struct obj_ec_span *span)
{
	if (bytes < (uint64_t)ec->data_nr * OBJ_EC_CELL_BYTES_MIN || bytes > UINT32_MAX)
		return false;
	span->bytes = bytes;
	span->stripe_nr = 1;
	span->cell_bytes = (uint32_t)((bytes + ec->data_nr - 1) / ec->data_nr);
	return true;
}

/** Finds the whole stripes of an extent. Records whose byte offset overflows 64 bits stay on the replica members. */
static bool
span_of_extent(const struct obj_ec *ec, const daos_recx_t *recx, uint64_t rsize, struct obj_ec_span *span)
{
	uint64_t stripe_recs = ec->data_nr * obj_ec_cell_recs(ec, rsize), first, end, end_bytes;

	if (recx->rx_nr < stripe_recs || rsize > UINT32_MAX || ckd_mul(&end_bytes, recx->rx_idx + recx->rx_nr, rsize))
		return false;
	first = recx->rx_idx / stripe_recs + (recx->rx_idx % stripe_recs != 0);
	end = (recx->rx_idx + recx->rx_nr) / stripe_recs;
	if (first >= end)
		return false;
	span->stripe_nr = end - first;
	span->recx = (daos_recx_t){.rx_idx = first * stripe_recs, .rx_nr = span->stripe_nr * stripe_recs};
	span->src_off += (span->recx.rx_idx - recx->rx_idx) * rsize;
	span->bytes = span->recx.rx_nr * rsize;
	span->cell_bytes = (uint32_t)(obj_ec_cell_recs(ec, rsize) * rsize);
	span->cell_off = first * span->cell_bytes;
	return true;
}

/** Advances @walk over one single value or one extent without checksums. Returns true if it has a span. */
static bool
plain_next(struct obj_ec_walk *walk, const daos_iod_t *iod, struct obj_ec_span *span)
{
	const daos_recx_t *recx = iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_recxs + walk->recx_idx : NULL;

	walk->recx_idx++;
	walk->src_off += iod->iod_size * (recx == NULL ? 1 : recx->rx_nr);
	return recx == NULL ? span_of_single(walk->ec, iod->iod_size, span) : span_of_extent(walk->ec, recx, iod->iod_size, span);
}

/** Adds the next chunk to @span. Returns the index at which the chunk's records end. */
static uint64_t
chunk_take(struct obj_ec_walk *walk, const daos_iod_t *iod, struct obj_ec_span *span)
{
	const daos_recx_t *recx = iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_recxs + walk->recx_idx : NULL;
	const struct seal *seal = seal_next(&walk->seals);

	D_ASSERT(seal != NULL);
	span->seals.iov_len += seal->bytes;
	walk->src_off += seal->stored_bytes;
	walk->recx_idx += recx == NULL || seal->lo + seal->rec_nr == recx->rx_idx + recx->rx_nr;
	return seal->lo + seal->rec_nr;
}

/**
 * Advances @walk over a single value, or over the chunks that begin in one stripe. Returns true if they form a span. Payloads that
 * are longer than all records of the stripe stay on the replica members.
 */
static bool
chunked_next(struct obj_ec_walk *walk, const daos_iod_t *iod, struct obj_ec_span *span)
{
	const struct seal *first = span->seals.iov_buf = walk->seals.iov_buf;
	uint64_t           end = chunk_take(walk, iod, span);
	uint64_t           rec_nr = walk->ec->data_nr * obj_ec_cell_recs(walk->ec, iod->iod_size);
	daos_recx_t        stripe = {first->lo - first->lo % rec_nr, rec_nr};
	struct obj_ec_span full = {0};

	if (iod->iod_type != DAOS_IOD_ARRAY)
		return span_of_single(walk->ec, first->stored_bytes, span);
	while (end - stripe.rx_idx < rec_nr && (walk->aggregates ? walk->recx_idx < iod->iod_nr : walk->recx_idx == span->recx_idx))
		end = chunk_take(walk, iod, span);
	if (walk->aggregates ? end - stripe.rx_idx > rec_nr : first->lo != stripe.rx_idx || end - stripe.rx_idx != rec_nr)
		return false;
	if (stripe.rx_idx > UINT64_MAX - rec_nr || !span_of_extent(walk->ec, &stripe, iod->iod_size, &full))
		return false;
	span->recx = stripe;
	span->cell_off = full.cell_off;
	return walk->src_off - span->src_off <= full.bytes && span_of_single(walk->ec, walk->src_off - span->src_off, span);
}

bool
obj_ec_walk_next(struct obj_ec_walk *walk, struct obj_ec_span *ret_span)
{
	bool found = false;

	while (!found && walk->ec->data_nr != 0 && walk->iod_idx < walk->nr) {
		const daos_iod_t *iod = &walk->iods[walk->iod_idx];

		if (iod->iod_size == 0 || walk->recx_idx == (iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_nr : 1)) {
			walk->iod_idx++;
			walk->recx_idx = 0;
			continue;
		}
		*ret_span = (struct obj_ec_span){.iod_idx = walk->iod_idx, .recx_idx = walk->recx_idx, .src_off = walk->src_off};
		found = walk->seals.iov_buf == NULL ? plain_next(walk, iod, ret_span) : chunked_next(walk, iod, ret_span);
		found = found && walk->ec->cell_bytes != 0;
	}
	D_ASSERT(!found || ret_span->src_off + ret_span->bytes <= walk->src_off);
	return found;
}

uint64_t
obj_ec_slot_bytes(struct obj_ec_walk update)
{
	struct obj_ec_span span;
	uint64_t           bytes = 0;

	while (obj_ec_walk_next(&update, &span))
		bytes += span.stripe_nr * span.cell_bytes;
	return bytes;
}

/** Returns how many of a value's bytes before offset @at lie in the cells of @slot. */
static uint64_t
slot_bytes_before(uint64_t stride, uint64_t cell_bytes, uint32_t slot, uint64_t at)
{
	uint64_t in_stripe = at % stride, first = slot * cell_bytes;

	return at / stride * cell_bytes + (in_stripe <= first ? 0 : MIN_OF(in_stripe - first, cell_bytes));
}

struct obj_ec_range
obj_ec_range_of(uint32_t data_nr, uint32_t cell_bytes, uint32_t slot, uint64_t lo, uint64_t hi)
{
	struct obj_ec_range range = {.stride = (uint64_t)data_nr * cell_bytes, .cell_bytes = cell_bytes};

	D_ASSERT(slot < data_nr && cell_bytes > 0 && lo <= hi);
	if (D_PLANTED(D_PLANTED_EC_BORDER) && lo < hi && lo % cell_bytes == cell_bytes - 1)
		lo++;
	range.off = slot_bytes_before(range.stride, cell_bytes, slot, lo);
	range.bytes = slot_bytes_before(range.stride, cell_bytes, slot, hi) - range.off;
	if (range.bytes > 0)
		range.dst_off = range.off / cell_bytes * range.stride + (uint64_t)slot * cell_bytes + range.off % cell_bytes - lo;
	return range;
}

void
obj_ec_range_scatter(const struct obj_ec_range *range, const char *src, char *dst)
{
	uint64_t at = range->dst_off;

	D_ASSERT(range->stride >= range->cell_bytes);
	for (uint64_t done = 0, bytes; done < range->bytes; done += bytes) {
		bytes = MIN_OF(range->cell_bytes - (range->off + done) % range->cell_bytes, range->bytes - done);
		memcpy(dst + at, src + done, bytes);
		at += bytes + range->stride - range->cell_bytes;
	}
}

/* ---- encoding ---- */

/** A position in the values of an update. It only moves forward. */
struct source {
	const d_iov_t *iov;
	uint64_t       iov_off; /**< The offset at which @iov begins. */
};

struct encoder {
	const struct obj_ec *ec;
	unsigned char        tables[OBJ_EC_DATA_MAX * OBJ_EC_PARITY_MAX * TABLE_BYTES];
	struct source        sources[OBJ_EC_DATA_MAX]; /**< One position for each data slot. */
	/** One slice for each data slot, used if the input is not contiguous in memory. */
	char                *scratch;
	char                *parity; /**< The next output byte of the first parity slot. */
	uint64_t             slot_bytes;
	uint64_t            *sums;
	uint32_t             sum_nr; /**< The number of slots that get a checksum. */
};

static const char *
source_at(struct source *source, uint64_t off, uint64_t *ret_bytes)
{
	D_ASSERT(off >= source->iov_off);
	while (off - source->iov_off >= source->iov->iov_buf_len)
		source->iov_off += source->iov++->iov_buf_len;
	*ret_bytes = source->iov->iov_buf_len - (off - source->iov_off);
	return (const char *)source->iov->iov_buf + (off - source->iov_off);
}

/** Returns @bytes contiguous bytes from offset @off, padded with zeroes after @end. Returns NULL if memory runs out. */
static const char *
slice_of(struct encoder *enc, uint32_t slot, uint64_t off, uint64_t end, uint32_t bytes)
{
	uint64_t    have = off < end ? MIN_OF(end - off, (uint64_t)bytes) : 0, piece = 0;
	const char *src = have == 0 ? NULL : source_at(&enc->sources[slot], off, &piece);
	char       *dst;

	if (have == bytes && piece >= bytes)
		return src;
	if (enc->scratch == NULL)
		enc->scratch = malloc((size_t)enc->ec->data_nr * SLICE_BYTES);
	if (enc->scratch == NULL)
		return NULL;
	dst = enc->scratch + (size_t)slot * SLICE_BYTES;
	for (uint64_t done = 0; done < have; done += piece) {
		src = source_at(&enc->sources[slot], off + done, &piece);
		memcpy(dst + done, src, MIN_OF(piece, have - done));
	}
	memset(dst + have, 0, bytes - have);
	return dst;
}

/** Encodes @bytes bytes of each cell of a stripe. The bytes of the first cell begin at offset @off. */
static int
slice_encode(struct encoder *enc, const struct obj_ec_span *span, uint64_t off, uint32_t bytes)
{
	unsigned char *data[OBJ_EC_DATA_MAX], *parity[OBJ_EC_PARITY_MAX];

	D_ASSERT(bytes > 0 && bytes <= SLICE_BYTES);
	for (uint32_t i = 0; i < enc->ec->data_nr; i++) {
		data[i] =
			(unsigned char *)slice_of(enc, i, off + (uint64_t)i * span->cell_bytes, span->src_off + span->bytes, bytes);
		if (data[i] == NULL)
			return -DER_NOMEM;
		if (i < enc->sum_nr)
			enc->sums[i] = d_crc32c((uint32_t)enc->sums[i], data[i], bytes);
	}
	for (uint32_t i = 0; i < enc->ec->parity_nr; i++)
		parity[i] = (unsigned char *)enc->parity + i * enc->slot_bytes;
	ec_encode_data((int)bytes, (int)enc->ec->data_nr, (int)enc->ec->parity_nr, enc->tables, data, parity);
	for (uint32_t i = enc->ec->data_nr; i < enc->sum_nr; i++)
		enc->sums[i] = d_crc32c((uint32_t)enc->sums[i], parity[i - enc->ec->data_nr], bytes);
	enc->parity += bytes;
	return 0;
}

static int
span_encode(struct encoder *enc, const struct obj_ec_span *span)
{
	int rc = 0;

	for (uint64_t i = 0; i < span->stripe_nr && rc == 0; i++) {
		uint64_t off = span->src_off + i * enc->ec->data_nr * span->cell_bytes;

		for (uint64_t at = 0; at < span->cell_bytes && rc == 0; at += SLICE_BYTES)
			rc = slice_encode(enc, span, off + at, (uint32_t)MIN_OF(span->cell_bytes - at, (uint64_t)SLICE_BYTES));
	}
	return rc;
}

/** Generates the code's matrix, which has one row of data_nr coefficients for each slot. */
static void
matrix_of(const struct obj_ec *ec, unsigned char matrix[OBJ_EC_SLOT_MAX * OBJ_EC_DATA_MAX])
{
	D_ASSERT(ec->data_nr > 0 && ec->data_nr <= OBJ_EC_DATA_MAX && ec->parity_nr <= OBJ_EC_PARITY_MAX);
	gf_gen_cauchy1_matrix(matrix, (int)(ec->data_nr + ec->parity_nr), (int)ec->data_nr);
}

int
obj_ec_encode(struct obj_ec_walk update, const d_sg_list_t *src, char *parity, uint64_t *sums)
{
	const struct obj_ec *ec = update.ec;
	struct encoder       enc = {.ec = ec, .parity = parity, .slot_bytes = obj_ec_slot_bytes(update), .sums = sums};
	struct obj_ec_span   span;
	unsigned char        matrix[OBJ_EC_SLOT_MAX * OBJ_EC_DATA_MAX];
	int                  rc = 0;

	matrix_of(ec, matrix);
	ec_init_tables((int)ec->data_nr, (int)ec->parity_nr, matrix + (size_t)ec->data_nr * ec->data_nr, enc.tables);
	for (uint32_t i = 0; i < ec->data_nr; i++)
		enc.sources[i].iov = src->sg_iovs;
	if (sums != NULL) {
		enc.sum_nr = obj_ec_sum_nr(&update);
		memset(sums, 0, enc.sum_nr * sizeof(*sums));
		if (update.seals.iov_buf != NULL)
			sums[--enc.sum_nr] = d_crc32c(0, update.seals.iov_buf, update.seals.iov_len);
	}
	while (rc == 0 && obj_ec_walk_next(&update, &span))
		rc = span_encode(&enc, &span);
	D_ASSERT(rc != 0 || enc.parity == parity + enc.slot_bytes);
	free(enc.scratch);
	return rc;
}

/* ---- decoding ---- */

void
obj_ec_decode(const struct obj_ec *ec, const uint32_t *slots, char *const *cells, uint32_t slot, uint32_t bytes, char *dst)
{
	size_t        nr = ec->data_nr;
	unsigned char matrix[OBJ_EC_SLOT_MAX * OBJ_EC_DATA_MAX], have[OBJ_EC_DATA_MAX * OBJ_EC_DATA_MAX];
	unsigned char inverse[sizeof(have)], row[OBJ_EC_DATA_MAX] = {0}, tables[OBJ_EC_DATA_MAX * TABLE_BYTES];
	int           rc;

	D_ASSERT(slot < nr + ec->parity_nr && bytes <= INT32_MAX);
	matrix_of(ec, matrix);
	for (size_t i = 0; i < nr; i++)
		memcpy(have + i * nr, matrix + slots[i] * nr, nr);
	rc = gf_invert_matrix(have, inverse, (int)nr);
	D_ASSERT(rc == 0); /* any rows of a Cauchy code are independent */
	for (size_t i = 0; i < nr; i++)
		for (size_t j = 0; j < nr; j++)
			row[i] ^= gf_mul(matrix[slot * nr + j], inverse[j * nr + i]);
	ec_init_tables((int)nr, 1, row, tables);
	ec_encode_data((int)bytes, (int)nr, 1, tables, (unsigned char **)cells, (unsigned char **)&dst);
}
