/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Packed values come back into the heap when their key is read for the second time in a while: one reading, as that of a backup,
 * leaves them where they are. They are taken from the blocks that the fetch has read. Only the newest versions come back, and only
 * if that needs no page to be read.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "bio/bio.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_heat.h"
#include "vos/vos_move.h"
#include "vos/vos_pack.h"
#include "vos/vos_shelf.h"

#define RETURN_MAX 8u  /**< values for one fetch */
#define LOOK_MAX   64u /**< pieces of an extent */

struct returning {
	const struct vos_io *io;
	uint32_t             nr;
	struct {
		struct vos_key_df *akey;
		struct vos_ext     x;
		uint64_t           addr;
		const char        *buf;
	} values[RETURN_MAX];
};

/** The keys of an operation are valid. */
static struct vos_key_probe
probe_of(enum vos_key_kind kind, const daos_key_t *key)
{
	struct vos_key_probe probe = {0};

	(void)!vos_key_probe_init(&probe, kind, key);
	return probe;
}

static uint64_t
hash_of(const struct vos_io *io, const struct vos_key_probe *dkey, const struct vos_key_probe *akey)
{
	return vos_heat_hash(umem_off(io->cont->pool->umem, io->cont->df), &io->cond.oid, dkey->ord, akey->ord);
}

void
vos_return_note(const struct vos_io *io)
{
	struct vos_shelf    *shelf = &io->cont->pool->shelf;
	struct vos_key_probe dkey = probe_of(vos_dkey_kind(io->cond.oid), io->cond.dkey);

	if (shelf->heat == NULL && shelf->mode != VOS_SHELVE_NEVER)
		shelf->heat = vos_heat_create();
	for (unsigned i = 0; shelf->heat != NULL && i < io->cond.nr; i++) {
		struct vos_key_probe akey = probe_of(vos_akey_kind(io->cond.oid), &io->cond.iods[i].iod_name);

		vos_heat_add(shelf->heat, hash_of(io, &dkey, &akey));
	}
}

/** NULL: the fetch has not read all of them. */
static const char *
bytes_find(const struct vos_io *io, struct vos_bytes bytes)
{
	for (const struct vos_run *run = io->runs; run < io->runs + io->run_nr; run++) {
		uint64_t first = run->blk_off * BIO_BLOCK_BYTES;

		if (bytes.addr >= first && bytes.addr + bytes.nr <= first + run->blk_nr * BIO_BLOCK_BYTES)
			return (const char *)io->dma + run->buf_off + (bytes.addr - first);
	}
	return NULL;
}

static void
value_offer(struct returning *r, struct vos_key_df *akey, const struct vos_ext *x)
{
	struct vos_pool *pool = r->io->cont->pool;
	struct vos_bytes bytes = vos_move_packed(pool, x);
	const char      *buf = bytes.nr == 0 || r->nr == RETURN_MAX ? NULL : bytes_find(r->io, bytes);

	for (uint32_t i = 0; i < r->nr; i++)
		if (r->values[i].addr == bytes.addr) /* it was asked for twice, or is another piece of that parcel */
			return;
	if (buf == NULL)
		return;
	vos_pack_look(&pool->space, bytes.addr, bytes.nr);
	r->values[r->nr].akey = akey;
	r->values[r->nr].x = *x;
	r->values[r->nr].addr = bytes.addr;
	r->values[r->nr++].buf = buf;
}

static void
akey_offer(struct returning *r, struct vos_key_df *akey, const daos_iod_t *iod)
{
	struct vos_evt       evt = vos_akey_evt(r->io->cont->pool, akey);
	struct vos_btree     live = evt_live_tree(&evt);
	struct vos_btree_cur cur;
	struct vos_ext       x;

	if (akey->type == VOS_AKEY_SINGLE &&
	    vos_piece_next(r->io->cont->pool, akey, &(struct vos_piece_pos){.epoch = MAX_OF(akey->sv.cur.epoch, 1UL)}, &x))
		value_offer(r, akey, &x);
	for (uint32_t i = 0; akey->type == VOS_AKEY_ARRAY && i < iod->iod_nr; i++) {
		const daos_recx_t        *recx = &iod->iod_recxs[i];
		const struct vos_live_df *l = evt_live_from(&evt, recx->rx_idx, &cur);

		for (uint32_t nr = 0; l != NULL && l->lo < recx->rx_idx + recx->rx_nr && nr < LOOK_MAX; nr++) {
			x = evt_ext_of_live(l);
			value_offer(r, akey, &x);
			l = vos_btree_next(&live, &cur);
		}
	}
}

/** It is its own look. */
static void
values_find(void *arg)
{
	struct returning    *r = arg;
	const struct vos_io *io = r->io;
	struct vos_pool     *pool = io->cont->pool;
	struct vos_key_probe dprobe = probe_of(vos_dkey_kind(io->cond.oid), io->cond.dkey);

	r->nr = 0;
	for (const daos_iod_t *iod = io->cond.iods; iod < io->cond.iods + io->cond.nr && r->nr < RETURN_MAX; iod++) {
		struct vos_key_probe aprobe = probe_of(vos_akey_kind(io->cond.oid), &iod->iod_name);
		struct vos_obj_df   *obj;
		struct vos_key_df   *key;

		if (!vos_heat_has(pool->shelf.heat, hash_of(io, &dprobe, &aprobe)))
			continue;
		obj = vos_obj_find(pool, io->cont->df, &io->cond.oid);
		key = obj == NULL ? NULL : vos_key_find(pool, &obj->dkeys, &dprobe);
		key = key == NULL ? NULL : vos_key_find(pool, &key->akeys, &aprobe);
		if (key != NULL && vos_akey_suits(key, iod))
			akey_offer(r, key, iod);
	}
}

MAY_YIELD void
vos_return_values(struct vos_io *io)
{
	struct vos_pool *pool = io->cont->pool;
	struct returning r = {.io = io};
	uint64_t         seq;
	int              rc = 0;

	if (pool->shelf.heat == NULL || pool->err != 0 || umem_free_bytes(pool->umem) < vos_heap_part(pool, VOS_SHELF_TIGHT_PCT) ||
	    !umem_is_warm(pool->umem, values_find, &r))
		return;
	values_find(&r);
	if (r.nr == 0)
		return;
	vos_tx_begin(pool);
	for (uint32_t i = 0; i < r.nr && rc == 0; i++) {
		pool->shelf.loose_bytes += vos_move_packed(pool, &r.values[i].x).nr;
		rc = vos_move_in(pool, r.values[i].akey, &r.values[i].x, r.values[i].buf);
	}
	if (vos_tx_end_settled(pool, NULL, rc, &seq) == 0)
		pool->shelf.in_nr += r.nr;
}
