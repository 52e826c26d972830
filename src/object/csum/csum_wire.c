/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "object/csum/csum_wire.h"

#include <daos_errno.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"

static_assert(sizeof(struct obj_csum_head) == 24 && sizeof(struct obj_csum_piece) == 32, "sent");

int
obj_csum_split(const d_iov_t *data, struct obj_csum_parts *ret_parts)
{
	const struct obj_csum_head   *head = data->iov_buf;
	uint64_t                      seals_off;

	if (data->iov_len < sizeof(*head))
		return -DER_PROTO;
	seals_off = sizeof(*head) + (uint64_t)head->piece_nr * sizeof(struct obj_csum_piece);
	if (seals_off + head->seals_bytes > data->iov_len)
		return -DER_PROTO;
	ret_parts->head = head;
	ret_parts->pieces = (const void *)(head + 1);
	d_iov_set(&ret_parts->seals, (char *)data->iov_buf + seals_off, head->seals_bytes);
	d_iov_set(&ret_parts->payloads, (char *)data->iov_buf + seals_off + head->seals_bytes,
		  data->iov_len - seals_off - head->seals_bytes);
	return 0;
}

/* ---- checksums of keys and replies ---- */

static uint32_t
keys_add(uint32_t sum, const struct obj_keys *keys)
{
	for (uint32_t i = 0; keys != NULL && i < keys->nr; i++)
		sum = d_crc32c(sum, keys->v[i].iov_buf, keys->v[i].iov_len);
	return sum;
}

uint32_t
obj_csum_keys_sum(const struct obj_keys *dkeys, const struct obj_iods *iods, const struct obj_keys *akeys)
{
	uint32_t sum = keys_add(keys_add(0, dkeys), akeys);

	for (uint32_t i = 0; iods != NULL && i < iods->nr; i++) {
		const daos_iod_t *iod = &iods->v[i];

		sum = d_crc32c(sum, iod->iod_name.iov_buf, iod->iod_name.iov_len);
		if (iod->iod_type == DAOS_IOD_ARRAY)
			sum = d_crc32c(sum, iod->iod_recxs, iod->iod_nr * sizeof(daos_recx_t));
	}
	return sum;
}

uint32_t
obj_csum_reply_sum(const struct crt_u64_array *sizes, const struct obj_csum_head *head)
{
	return d_crc32c(d_crc32c(0, sizes->v, sizes->nr * sizeof(uint64_t)), (const char *)head + sizeof(head->sum),
			sizeof(*head) - sizeof(head->sum) + head->piece_nr * sizeof(struct obj_csum_piece));
}

int
obj_csum_keys_check(const struct obj_enum_out *out)
{
	uint64_t at = 0;

	if (out->key_sums.nr != out->kds.nr)
		return -DER_PROTO;
	for (uint32_t i = 0; i < out->kds.nr; at += out->kds.v[i++].kd_key_len) {
		d_iov_t key;

		if (out->kds.v[i].kd_key_len > out->keys.iov_len - at)
			return -DER_CSUM;
		d_iov_set(&key, (char *)out->keys.iov_buf + at, out->kds.v[i].kd_key_len);
		if (seal_key_sum(&key) != out->key_sums.v[i])
			return -DER_CSUM;
	}
	return 0;
}

/* ---- late checksums ---- */

static uint8_t *
sum_of(const struct seal *seal)
{
	return (uint8_t *)seal + seal->bytes - seal_sum_bytes(seal);
}

uint64_t
obj_csum_sums_bytes(d_iov_t seals)
{
	uint64_t bytes = 0;

	for (const struct seal *seal; (seal = seal_next(&seals)) != NULL;)
		bytes += seal_sum_bytes(seal);
	return bytes;
}

void
obj_csum_sums_get(d_iov_t seals, void *sums)
{
	for (const struct seal *seal; (seal = seal_next(&seals)) != NULL;)
		sums = mempcpy(sums, sum_of(seal), seal_sum_bytes(seal));
}

void
obj_csum_sums_set(d_iov_t seals, const void *sums)
{
	const uint8_t *at = sums;

	for (const struct seal *seal; (seal = seal_next(&seals)) != NULL; at += seal_sum_bytes(seal))
		memcpy(sum_of(seal), at, seal_sum_bytes(seal));
}

/* ---- replies ---- */

int
obj_csum_walk_to(struct obj_csum_walk *walk, const struct obj_rw_in *in, const struct obj_csum_piece *piece, uint64_t rsize)
{
	const daos_iod_t *iod;
	daos_recx_t       recx = {.rx_nr = 1};
	uint64_t          off, bytes;

	D_ASSERT(in->rooms.nr == in->iods.nr);
	if (piece->iod_idx < walk->iod_idx || piece->iod_idx >= in->iods.nr)
		return -DER_PROTO;
	while (walk->iod_idx < piece->iod_idx)
		*walk = (struct obj_csum_walk){.iod_idx = walk->iod_idx + 1,
					       .room_off = walk->room_off + in->rooms.v[walk->iod_idx]};
	iod = &in->iods.v[walk->iod_idx];
	if (piece->recx_idx < walk->recx_idx || piece->recx_idx >= iod->iod_nr)
		return -DER_PROTO;
	while (walk->recx_idx < piece->recx_idx)
		walk->rec_off += iod->iod_recxs[walk->recx_idx++].rx_nr;
	if (iod->iod_type == DAOS_IOD_ARRAY)
		recx = iod->iod_recxs[walk->recx_idx];
	if (piece->nr == 0 || piece->lo < recx.rx_idx || piece->nr > recx.rx_nr || piece->lo - recx.rx_idx > recx.rx_nr - piece->nr)
		return -DER_PROTO;
	if (ckd_mul(&off, walk->rec_off + (piece->lo - recx.rx_idx), rsize) || ckd_mul(&bytes, piece->nr, rsize))
		return -DER_PROTO;
	if (off < walk->end || off > in->rooms.v[walk->iod_idx] || bytes > in->rooms.v[walk->iod_idx] - off)
		return -DER_PROTO;
	walk->off = off;
	walk->end = off + bytes;
	return 0;
}

/** Takes the checksum header and the payload for @f, the first piece of a chunk. Returns false if the reply lacks them. */
static bool
chunk_take(struct obj_csum_parts *reply, bool has_bulk, struct obj_csum_found *f)
{
	d_iov_t *spill = &reply->payloads;

	f->seal = seal_next(&reply->seals);
	if (f->seal == NULL || obj_csum_in_place(has_bulk, f->piece->nr, f->seal))
		return f->seal != NULL;
	if (f->seal->stored_bytes > spill->iov_len)
		return false;
	f->payload = spill->iov_buf;
	d_iov_set(spill, f->payload + f->seal->stored_bytes, spill->iov_len - f->seal->stored_bytes);
	return true;
}

static bool
pieces_take(const struct obj_rw_in *in, const uint64_t *sizes, struct obj_csum_parts *reply, struct obj_csum_found *found)
{
	struct obj_csum_walk walk = {0};

	for (uint32_t i = 0; i < reply->head->piece_nr; i++) {
		const struct obj_csum_piece *piece = &reply->pieces[i];
		struct obj_csum_found       *f = &found[i], *first = &found[MIN_OF((uint32_t)piece->first, i)];

		f->piece = piece;
		if (piece->first > i || (f == first && !chunk_take(reply, in->bulk != NULL, f)))
			return false;
		if (f != first) {
			if (first->piece->first != piece->first || first->piece->iod_idx != piece->iod_idx ||
			    first->payload == NULL)
				return false;
			*f = (struct obj_csum_found){
				.piece = piece, .seal = first->seal, .payload = first->payload, .next = first->next};
			first->next = i;
		}
		if (obj_csum_walk_to(&walk, in, piece, f->seal->rsize) != 0 || f->seal->rsize != sizes[piece->iod_idx])
			return false;
		if (piece->lo < f->seal->lo || piece->lo + piece->nr > f->seal->lo + f->seal->rec_nr)
			return false;
		f->off = walk.off;
	}
	return reply->seals.iov_len == 0 && reply->payloads.iov_len == 0;
}

int
obj_csum_reply_take(const struct obj_rw_in *in, const struct obj_rw_out *out, const d_iov_t *spill,
		    struct obj_csum_found **ret_found, uint32_t *ret_nr, uint64_t *ret_spill_bytes)
{
	struct obj_csum_found *found;
	struct obj_csum_parts  reply;

	if (out->sizes.nr != in->iods.nr || obj_csum_split(&out->data, &reply) != 0 ||
	    reply.head->sum != obj_csum_reply_sum(&out->sizes, reply.head))
		return -DER_CSUM;
	if (reply.head->flags & OBJ_CSUM_NO_ROOM) {
		*ret_spill_bytes = reply.head->spill_bytes;
		return reply.head->spill_bytes > spill->iov_len ? -DER_TRUNC : -DER_CSUM;
	}
	if (reply.head->flags & OBJ_CSUM_SPILLED)
		d_iov_set(&reply.payloads, spill->iov_buf, MIN_OF((uint64_t)reply.head->spill_bytes, (uint64_t)spill->iov_len));
	found = calloc(reply.head->piece_nr + 1, sizeof(*found));
	if (found == NULL)
		return -DER_NOMEM;
	if (!pieces_take(in, out->sizes.v, &reply, found)) {
		free(found);
		return -DER_CSUM;
	}
	*ret_found = found;
	*ret_nr = reply.head->piece_nr;
	return 0;
}
