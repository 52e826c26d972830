/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A parcel gets a new record when it moves, since its payload is part of that in the heap. */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_move.h"

#include "base/log.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_pack.h"
#include "vos/vos_parcel.h"

struct vos_bytes
vos_move_loose(const struct vos_pool *pool, const struct vos_ext *x)
{
	struct vos_parcel parcel;

	if (vos_media_is(x->flags, VOS_MEDIA_HEAP) && vos_move_suits(vos_ext_bytes(x)))
		return (struct vos_bytes){x->addr, (uint32_t)vos_ext_bytes(x)};
	if (!vos_media_is(x->flags, VOS_MEDIA_PARCEL))
		return (struct vos_bytes){0};
	parcel = vos_parcel_at(pool->umem, x->addr);
	if (parcel.payload == NULL || parcel.piece_nr != 1 || seal_is_note(parcel.seal) ||
	    parcel.seal->csum == DAOS_PROP_CO_CSUM_OFF || !vos_move_suits(parcel.seal->stored_bytes))
		return (struct vos_bytes){0};
	return (struct vos_bytes){umem_off(pool->umem, parcel.payload), parcel.seal->stored_bytes};
}

struct vos_bytes
vos_move_packed(const struct vos_pool *pool, const struct vos_ext *x)
{
	struct vos_parcel parcel;

	if (x->flags & VOS_EXT_PACKED)
		return (struct vos_bytes){x->addr, (uint32_t)vos_ext_bytes(x)};
	if (!vos_media_is(x->flags, VOS_MEDIA_PARCEL))
		return (struct vos_bytes){0};
	parcel = vos_parcel_at(pool->umem, x->addr);
	return (struct vos_bytes){parcel.addr, parcel.packed ? parcel.seal->stored_bytes : 0};
}

static int
repoint(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_ext *x, uint64_t addr, uint32_t flags)
{
	struct vos_evt evt = vos_akey_evt(pool, akey);

	return akey->type == VOS_AKEY_SINGLE ? vos_sv_repoint(pool, akey, x, addr, flags) : evt_piece_repoint(&evt, x, addr, flags);
}

int
vos_move_out(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_ext *x, uint64_t addr)
{
	uint64_t record;
	int      rc;

	if (vos_media_is(x->flags, VOS_MEDIA_HEAP)) {
		rc = repoint(pool, akey, x, addr, VOS_MEDIA_DATA | VOS_EXT_PACKED);
		if (rc != 0)
			return rc;
		return akey->type == VOS_AKEY_SINGLE ? umem_free(pool->umem, x->addr)
						     : vos_heap_unref(&pool->space, x->addr - x->delta);
	}
	rc = vos_parcel_put(&pool->space, vos_parcel_at(pool->umem, x->addr).seal, NULL, VOS_PARCEL_PACKED | addr, &record);
	if (rc == 0)
		rc = repoint(pool, akey, x, record, VOS_MEDIA_PARCEL);
	return rc != 0 ? rc : vos_parcel_unref(&pool->space, x->addr);
}

struct fellows {
	uint64_t            addr;
	struct vos_ext_list list;
};

static int
fellow_add(const struct vos_ext *x, void *arg)
{
	struct fellows *f = arg;

	return vos_media_is(x->flags, VOS_MEDIA_PARCEL) && x->addr == f->addr ? vos_ext_list_add(&f->list, x) : 0;
}

/** With all its pieces: it may have been cut since it went. */
static int
parcel_move_in(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_ext *x, const void *buf)
{
	const struct seal *seal = vos_parcel_at(pool->umem, x->addr).seal;
	struct vos_evt     evt = vos_akey_evt(pool, akey);
	struct fellows     f = {.addr = x->addr};
	uint64_t           record = 0;
	int                rc = akey->type == VOS_AKEY_SINGLE ? fellow_add(x, &f)
							      : evt_scan(&evt, seal->lo, seal->lo + seal->rec_nr, fellow_add, &f);

	if (rc == 0)
		rc = f.list.nr == 0 ? -DER_NONEXIST : vos_parcel_put(&pool->space, seal, buf, 0, &record);
	if (rc == 0 && f.list.nr > 1)
		rc = vos_heap_ref(&pool->space, record, f.list.nr - 1);
	for (uint32_t i = 0; i < f.list.nr && rc == 0; i++) {
		rc = repoint(pool, akey, &f.list.exts[i], record, VOS_MEDIA_PARCEL);
		if (rc == 0)
			rc = vos_parcel_unref(&pool->space, x->addr);
	}
	vos_ext_list_fini(&f.list);
	return rc;
}

int
vos_move_in(struct vos_pool *pool, struct vos_key_df *akey, const struct vos_ext *x, const void *buf)
{
	uint64_t bytes = vos_ext_bytes(x), addr;
	int      rc;

	if (vos_media_is(x->flags, VOS_MEDIA_PARCEL))
		return parcel_move_in(pool, akey, x, buf);
	D_ASSERT(x->flags & VOS_EXT_PACKED);
	rc = (akey->type == VOS_AKEY_SINGLE ? vos_heap_put_alone : vos_heap_put)(&pool->space, buf, bytes, &addr);
	if (rc == 0)
		rc = repoint(pool, akey, x, addr, VOS_MEDIA_HEAP);
	return rc != 0 ? rc : vos_pack_free(&pool->space, x->addr, bytes);
}
