/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Parcels that come from other members: stored as copies, or in the place of one that is wrong.
 *
 * A parcel is mended where it is, so all its pieces are. Its seal says when it is right, wherever the bytes came from; and where
 * each member has another block damaged, the checksums of the blocks say which to take from whom. One in packed blocks comes back
 * into the heap for it. The invariants of vos_mend.c hold.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_sealed.h"

#include <stdlib.h>
#include "base/log.h"
#include "bio/bio.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_io.h"
#include "vos/vos_move.h"
#include "vos/vos_parcel.h"

/** Punched or not; NULL: there is none. */
static struct vos_key_df *
akey_of(struct vos_pool *pool, const struct vos_wanted *w)
{
	struct vos_btree        tree = vos_cont_tree(pool);
	struct vos_cont_ent_df *ent = vos_btree_find(&tree, w->cont);
	struct vos_obj_df      *obj = ent == NULL ? NULL : vos_obj_find(pool, umem_ptr(pool->umem, ent->cont), &w->oid);
	struct vos_key_df      *key;
	struct vos_key_probe    probe;

	if (obj == NULL || vos_key_probe_init(&probe, vos_dkey_kind(w->oid), &w->dkey) != 0)
		return NULL;
	key = vos_key_find(pool, &obj->dkeys, &probe);
	if (key == NULL || vos_key_probe_init(&probe, vos_akey_kind(w->oid), &w->iod.iod_name) != 0)
		return NULL;
	key = vos_key_find(pool, &key->akeys, &probe);
	return key != NULL && key->type != VOS_AKEY_NONE && vos_akey_suits(key, &w->iod) ? key : NULL;
}

struct search {
	struct vos_pool   *pool;
	daos_epoch_t       epoch;
	const struct seal *seal;  /**< NULL: any */
	struct vos_ext     found; /**< a piece of it; addr 0: none */
};

static int
search_cb(const struct vos_ext *x, void *arg)
{
	struct search     *s = arg;
	const struct seal *seal;

	if (x->epoch != s->epoch || !vos_media_is(x->flags, VOS_MEDIA_PARCEL))
		return 0;
	seal = vos_parcel_at(s->pool->umem, x->addr).seal;
	if (s->seal == NULL || (seal->bytes == s->seal->bytes && memcmp(seal, s->seal, seal->bytes) == 0))
		s->found = *x;
	return s->found.addr != 0;
}

/** A piece of the parcel of @w's epoch with @seal; without one, of that which holds its first record. Address 0: there is none. */
static struct vos_ext
parcel_find(struct vos_pool *pool, const struct vos_wanted *w, const struct seal *seal)
{
	struct vos_key_df   *akey = akey_of(pool, w);
	struct search        s = {.pool = pool, .epoch = w->epoch, .seal = seal};
	struct vos_piece_pos pos = {.epoch = w->epoch};
	struct vos_btree_cur cur;
	struct vos_btree     live;
	struct vos_evt       evt;
	struct vos_ext       x;
	uint64_t             lo, hi;

	if (akey == NULL)
		return s.found;
	if (akey->type == VOS_AKEY_SINGLE) {
		if (vos_piece_next(pool, akey, &pos, &x))
			(void)search_cb(&x, &s);
		return s.found;
	}
	evt = vos_akey_evt(pool, akey);
	live = evt_live_tree(&evt);
	lo = seal != NULL ? seal->lo : w->iod.iod_recxs[0].rx_idx;
	hi = lo + (seal != NULL ? seal->rec_nr : 1);
	for (struct vos_live_df *l = evt_live_from(&evt, lo, &cur); l != NULL && l->lo < hi; l = vos_btree_next(&live, &cur)) {
		x = evt_ext_of_live(l);
		if (search_cb(&x, &s) != 0)
			return s.found;
	}
	(void)evt_hist_scan(&evt, lo, hi, w->epoch, search_cb, &s);
	return s.found;
}

/* ---- copies ---- */

static struct vos_cond
copy_cond(const struct vos_wanted *w, const d_iov_t *seals)
{
	D_ASSERT(w->iod.iod_nr == 1 && w->iod.iod_size > 0);
	return (struct vos_cond){w->oid, w->epoch, VOS_UPDATE_COPY | VOS_UPDATE_QUIET, &w->dkey, 1, &w->iod, 0, seals};
}

MAY_YIELD int
vos_sealed_copy(struct vos_cont *cont, const struct vos_wanted *wanted, const d_iov_t *seals, const d_sg_list_t *payloads)
{
	struct vos_cond cond = copy_cond(wanted, seals);

	/* The mark of a lost chunk gets a lost block, so that it is reported like any other. */
	if (((const struct seal *)seals->iov_buf)->csum == DAOS_PROP_CO_CSUM_OFF && cont->pool->df->csums != UMEM_NULL)
		cond.flags |= VOS_UPDATE_LOST;
	return vos_obj_update_cond(cont, &cond, payloads);
}

MAY_YIELD int
vos_sealed_share(struct vos_cont *cont, const struct vos_wanted *wanted, const struct seal *seal)
{
	const daos_recx_t *recx = wanted->iod.iod_recxs;
	struct vos_seg     seg = {.media = VOS_MEDIA_PARCEL, .lo = recx->rx_idx, .hi = recx->rx_idx + recx->rx_nr};
	struct vos_io      io = {.cont = cont, .cond = copy_cond(wanted, NULL), .segs = &seg, .seg_nr = 1};
	int                rc;

	D_ASSERT(wanted->iod.iod_type == DAOS_IOD_ARRAY && seal->lo <= seg.lo && seg.hi <= seal->lo + seal->rec_nr);
	seg.addr = parcel_find(cont->pool, wanted, seal).addr;
	if (seg.addr == 0)
		return -DER_NONEXIST;
	d_list_init(&io.reserved);
	vos_tx_begin(cont->pool);
	rc = vos_heap_ref(&cont->pool->space, seg.addr, 1);
	return vos_tx_end_if(cont->pool, cont->df, rc != 0 ? rc : vos_update_apply(&io), false);
}

/* ---- mending ---- */

struct mending {
	struct vos_pool  *pool;
	struct vos_wanted wanted;
	uint64_t          blk_off, blk_nr; /**< none: the payload is in the heap, or packed */
	struct vos_bytes  packed;
	uint32_t          seal_bytes, stored_bytes;
	bool              unread; /**< the device failed */
	uint8_t           seal[SEAL_BYTES_MAX];
	char             *found, *image; /**< the payload as it was here, and as it is being made; whole blocks */
	char             *other;         /**< seal and payload of another member, and zeroes up to the end of the block */
};

static int
verify(const struct mending *m, const void *seal_buf, const void *payload)
{
	const struct seal *seal = seal_buf;

	if (seal->bytes != m->seal_bytes || seal->stored_bytes != m->stored_bytes)
		return -DER_CSUM;
	return seal_verify(seal, payload, seal_key_sum(&m->wanted.dkey), seal_key_sum(&m->wanted.iod.iod_name));
}

static bool
block_matches(const struct mending *m, uint64_t idx, const char *payload)
{
	return m->pool->df->csums == UMEM_NULL || vos_csum_matches(m->pool, m->blk_off + idx, payload + idx * BIO_BLOCK_BYTES);
}

MAY_YIELD static int
own_read(struct mending *m)
{
	uint64_t skip = m->packed.addr % BIO_BLOCK_BYTES, bytes = align_up(skip + m->stored_bytes, BIO_BLOCK_BYTES);
	uint64_t off = m->packed.nr > 0 ? m->packed.addr - skip : m->blk_off * BIO_BLOCK_BYTES;
	/* Then the log neither carries the blocks, nor would replay compare them with what they were. */
	int rc = umem_wait_proven(m->pool->umem, umem_last_seq(m->pool->umem));

	if (rc != 0)
		return rc;
	m->unread = bio_readv(m->pool->data, off, &(struct iovec){m->packed.nr > 0 ? m->other : m->found, bytes}, 1) != 0;
	memcpy(m->found, m->other + skip, m->packed.nr);
	return 0;
}

/** Until the image verifies. */
MAY_YIELD static int
others_read(struct mending *m, const struct vos_mender *mender)
{
	const char *payload = m->other + m->seal_bytes;
	int         rc = -DER_CSUM;

	m->wanted.parcel_bytes = (uint64_t)m->seal_bytes + m->stored_bytes;
	for (m->wanted.member = 0; rc == -DER_CSUM && !mender->stop(mender->arg); m->wanted.member++) {
		int read_rc = mender->read(mender->arg, &m->wanted, m->other);

		if (read_rc == -DER_NONEXIST || m->wanted.member == VOS_MEND_MEMBER_MAX)
			break;
		if (read_rc != 0)
			continue;
		if (verify(m, m->other, payload) == 0) {
			memcpy(m->seal, m->other, m->seal_bytes);
			memcpy(m->image, payload, m->stored_bytes);
			return 0;
		}
		for (uint64_t i = 0; i < m->blk_nr; i++)
			if (!block_matches(m, i, m->image) && block_matches(m, i, payload))
				memcpy(m->image + i * BIO_BLOCK_BYTES, payload + i * BIO_BLOCK_BYTES, BIO_BLOCK_BYTES);
		rc = verify(m, m->seal, m->image);
	}
	return rc == -DER_CSUM ? -DER_DATA_LOSS : rc;
}

/** A parcel that is wrong though its blocks are as they were written is counted when it is known that others have it right. */
static void
wrong_count(struct mending *m)
{
	if (m->packed.nr > 0 && (vos_damage_has(m->pool, m->packed.addr / BIO_BLOCK_BYTES) ||
				 vos_damage_has(m->pool, (m->packed.addr + m->packed.nr - 1) / BIO_BLOCK_BYTES)))
		return;
	for (uint64_t i = 0; i < m->blk_nr; i++)
		if (m->unread || !block_matches(m, i, m->found))
			return;
	m->pool->csum_err_nr++;
	m->pool->damage.stat.found_nr++;
	m->pool->damage.stat.mended_nr++;
	if (m->blk_nr > 0)
		bio_blob_note_csum_err(m->pool->data);
	D_ERROR("pool " DF_UUID " object " DF_UOID
		": a chunk did not match its checksum and is being repaired from a replica; if this repeats, "
		"check the memory and the network of this host",
		DP_UUID(m->pool->uuid), DP_UOID(m->wanted.oid));
}

/** Inside a transaction: the checksums of the blocks, and the record if it is still there. */
static int
record_write(struct mending *m)
{
	struct vos_ext    x = parcel_find(m->pool, &m->wanted, NULL);
	struct vos_parcel parcel;
	int               rc;

	if (x.addr == 0)
		return 0;
	parcel = vos_parcel_at(m->pool->umem, x.addr);
	if (parcel.seal->bytes != m->seal_bytes || parcel.seal->stored_bytes != m->stored_bytes ||
	    (parcel.packed ? parcel.addr != m->packed.addr || m->packed.nr == 0
			   : parcel.blk_off != m->blk_off || parcel.blk_nr != m->blk_nr))
		return 0;
	rc = umem_tx_add(m->pool->umem, parcel.seal, m->seal_bytes + (parcel.payload != NULL ? m->stored_bytes : 0));
	if (rc != 0)
		return rc;
	memcpy(parcel.seal, m->seal, m->seal_bytes);
	if (parcel.packed)
		return vos_move_in(m->pool, akey_of(m->pool, &m->wanted), &x, m->image);
	if (parcel.payload == NULL)
		return vos_csum_put(m->pool, m->blk_off, m->image, NULL, m->blk_nr, false);
	memcpy(parcel.payload, m->image, m->stored_bytes);
	return 0;
}

MAY_YIELD static int
image_write(struct mending *m)
{
	int rc = 0;

	for (uint64_t i = 0, off = 0; i < m->blk_nr && rc == 0; i++, off += BIO_BLOCK_BYTES)
		if (m->unread || memcmp(m->found + off, m->image + off, BIO_BLOCK_BYTES) != 0)
			rc = bio_writev_flush(m->pool->data, m->blk_off * BIO_BLOCK_BYTES + off,
					      &(struct iovec){m->image + off, BIO_BLOCK_BYTES}, 1);
	if (rc != 0)
		return rc;
	vos_tx_begin(m->pool);
	rc = vos_tx_end(m->pool, NULL, record_write(m));
	if (rc == 0 && m->packed.nr > 0)
		vos_damage_left(m->pool, m->packed.addr, m->packed.nr);
	for (uint64_t i = 0, off = 0; i < m->blk_nr && rc == 0; i++, off += BIO_BLOCK_BYTES) {
		if (vos_damage_has(m->pool, m->blk_off + i) &&
		    (m->unread || memcmp(m->found + off, m->image + off, BIO_BLOCK_BYTES) != 0))
			m->pool->damage.stat.mended_nr++;
		vos_damage_clear(m->pool, m->blk_off + i);
	}
	return rc;
}

MAY_YIELD static int
mending_run(struct mending *m, const struct vos_mender *mender)
{
	int rc = m->blk_nr > 0 || m->packed.nr > 0 ? own_read(m) : 0;

	if (rc != 0)
		return rc;
	memcpy(m->image, m->found, m->stored_bytes);
	rc = verify(m, m->seal, m->image);
	if (rc == -DER_CSUM) {
		rc = others_read(m, mender);
		if (rc == 0)
			wrong_count(m);
	}
	return rc != 0 ? rc : image_write(m);
}

MAY_YIELD int
vos_sealed_mend(struct vos_pool *pool, const struct vos_mender *mender, const struct vos_wanted *wanted)
{
	struct mending    m = {.pool = pool, .wanted = *wanted};
	uint64_t          addr = parcel_find(pool, wanted, NULL).addr, room;
	struct vos_parcel parcel;
	struct vos_reader reader;
	int               rc;

	D_ASSERT_OWNED(pool);
	if (addr == 0)
		return -DER_NONEXIST;
	parcel = vos_parcel_at(pool->umem, addr);
	if (parcel.seal->csum == DAOS_PROP_CO_CSUM_OFF)
		return -DER_DATA_LOSS;
	if (parcel.packed) {
		m.packed = (struct vos_bytes){parcel.addr, parcel.seal->stored_bytes};
	} else {
		m.blk_off = parcel.blk_off;
		m.blk_nr = parcel.blk_nr;
	}
	m.seal_bytes = parcel.seal->bytes;
	m.stored_bytes = parcel.seal->stored_bytes;
	D_ASSERT(m.seal_bytes <= sizeof(m.seal));
	room = align_up((uint64_t)m.stored_bytes, BIO_BLOCK_BYTES);
	m.found = aligned_alloc(BIO_BLOCK_BYTES, 3 * room + BIO_BLOCK_BYTES);
	if (m.found == NULL)
		return -DER_NOMEM;
	memset(m.found, 0, 3 * room + BIO_BLOCK_BYTES);
	m.image = m.found + room;
	m.other = m.image + room;
	memcpy(m.seal, parcel.seal, m.seal_bytes);
	if (parcel.payload != NULL)
		memcpy(m.found, parcel.payload, m.stored_bytes);
	vos_read_get(pool, &reader);
	rc = mending_run(&m, mender);
	vos_read_put(pool, &reader);
	free(m.found);
	return rc;
}
