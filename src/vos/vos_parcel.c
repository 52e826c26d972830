/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "vos/vos_parcel.h"

#include <string.h>
#include "bio/bio.h"
#include "vos/vos_pack.h"

static struct vos_blob_df *
blob_at(const struct umem *umem, uint64_t addr)
{
	return umem_ptr(umem, addr - sizeof(struct vos_blob_df));
}

struct vos_parcel
vos_parcel_at(const struct umem *umem, uint64_t addr)
{
	struct vos_parcel_df *df = umem_ptr(umem, addr);
	struct vos_parcel     parcel = {.seal = (struct seal *)df->body, .piece_nr = blob_at(umem, addr)->refs};

	D_ASSERT(parcel.piece_nr > 0 || umem_sight(umem) != 0);
	if (df->blk_off == VOS_PARCEL_IN_HEAP || parcel.seal->bytes == 0) { /* or it is blank */
		parcel.payload = (char *)df->body + parcel.seal->bytes;
	} else {
		parcel.packed = (df->blk_off & VOS_PARCEL_PACKED) != 0;
		parcel.addr = parcel.packed ? df->blk_off & ~VOS_PARCEL_PACKED : df->blk_off * BIO_BLOCK_BYTES;
		parcel.blk_off = parcel.addr / BIO_BLOCK_BYTES;
		parcel.blk_nr =
			align_up(parcel.addr % BIO_BLOCK_BYTES + parcel.seal->stored_bytes, BIO_BLOCK_BYTES) / BIO_BLOCK_BYTES;
	}
	return parcel;
}

bool
vos_parcel_is_valid(const struct umem *umem, uint64_t addr, uint64_t lo, uint64_t hi, uint64_t rsize)
{
	const struct vos_blob_df *blob;
	struct vos_parcel_df     *df;
	const struct seal        *seal;
	d_iov_t                   body;

	if (!umem_off_valid(umem, addr - sizeof(*blob), sizeof(*blob)))
		return false;
	blob = blob_at(umem, addr);
	if (blob->refs == 0 || blob->bytes < sizeof(*df) ||
	    !umem_off_valid(umem, addr - sizeof(*blob), sizeof(*blob) + blob->bytes))
		return false;
	df = umem_ptr(umem, addr);
	d_iov_set(&body, df->body, blob->bytes - sizeof(*df));
	seal = seal_next(&body);
	return seal != NULL && body.iov_len == (df->blk_off == VOS_PARCEL_IN_HEAP ? seal->stored_bytes : 0) &&
	       seal->rsize == rsize && seal->lo <= lo && hi <= seal->lo + seal->rec_nr;
}

int
vos_parcel_put(struct vos_space *sp, const struct seal *seal, const void *payload, uint64_t blk_off, uint64_t *ret_addr)
{
	struct vos_parcel_df *df;
	uint64_t              bytes = sizeof(*df) + seal->bytes + (payload != NULL ? seal->stored_bytes : 0);
	int                   rc = vos_heap_put(sp, NULL, bytes, ret_addr);

	if (rc != 0)
		return rc;
	df = umem_ptr(sp->umem, *ret_addr);
	df->blk_off = payload != NULL ? VOS_PARCEL_IN_HEAP : blk_off;
	memcpy(df->body, seal, seal->bytes);
	if (payload != NULL)
		memcpy(df->body + seal->bytes, payload, seal->stored_bytes);
	return 0;
}

int
vos_parcel_unref(struct vos_space *sp, uint64_t addr)
{
	struct vos_parcel parcel = vos_parcel_at(sp->umem, addr);
	int               rc = 0;

	if (parcel.piece_nr == 1 && parcel.packed)
		rc = vos_pack_free(sp, parcel.addr, parcel.seal->stored_bytes);
	else if (parcel.piece_nr == 1 && parcel.payload == NULL)
		rc = vos_blocks_free(sp, parcel.blk_off, parcel.blk_nr);
	return rc != 0 ? rc : vos_heap_unref(sp, addr);
}
