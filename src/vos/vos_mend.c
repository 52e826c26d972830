/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Mending damaged blocks. Nothing leads from a block to its owner, so one walk over all keys looks for the pieces that have bytes
 * in one. The block is put together from what another copy has of these pieces, and written where it is: no tree changes.
 *
 * If it then matches its checksum, it is right, wherever the bytes came from. It cannot match if the damage is in bytes that were
 * overwritten and reclaimed, which nobody has any more, or if it was copied as lost. It gets a new checksum then, provided that
 * each piece was read exactly: at an epoch that both copies keep, and at which a reader here would read these very bytes.
 * If the pieces fill a block that was not copied as lost, a mismatch has no such excuse, and the next member is asked. If none
 * matches, the checksum yields only to all other members together, and they must be at least two.
 *
 * A parcel is mended as a whole: vos_sealed.c. A packed block has values of many keys: each is read exactly and comes back into the
 * heap, and the block goes with the last.
 *
 * Nobody may have the bytes of a piece that was overwritten. Its block stays damaged until it is reclaimed, but counts as unneeded.
 *
 * Invariants, checked by mend_check_invariants():
 *  1. The repair keeps no pointer into the heap, and no open container, across a yield.
 *  2. From the search for a block's pieces until the block is written, the repair is registered as a reader. So the block is not
 *     reallocated meanwhile.
 *  3. A new checksum is committed after its block is durable. A crash in between leaves the block as damaged as it was.
 *  4. One repair at a time has the claim of a block. Readers repair the blocks that they need, beside the walk.
 * tests/unit/vos/test_vos_mend.c repairs a damaged store from a second one.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_mend.h"

#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/invariants.h"
#include "base/log.h"
#include "bio/bio.h"
#include "ult/ult_wait.h"
#include "vos/vos_evtree_int.h"
#include "vos/vos_io.h"
#include "vos/vos_move.h"
#include "vos/vos_offer.h"
#include "vos/vos_parcel.h"
#include "vos/vos_sealed.h"

#define SLICE_NR 128u /**< keys and pieces that are looked at between two yields */

struct vos_claim {
	uint64_t          blk;
	struct vos_claim *next;
};

struct repair {
	struct vos_pool         *pool;
	const struct vos_mender *mender;
	uuid_t                   cont;
	daos_unit_oid_t          oid;
	struct vos_key_pos       dkey, akey;
	bool                     is_array;
	const daos_recx_t       *only; /**< NULL, or the records to whose blocks the repair is limited */
	uint32_t                 step_nr;
	struct vos_piece_pos     piece;
	bool                     has_cont, has_oid; /**< The walk is past the first one. */
	bool                     has_skipped;       /**< keys behind a lost page */
	bool                     is_unread;         /**< The device has failed to read the block. */
	char                    *patched; /**< a block: as it was read, with the pieces put in */
	char                    *fresh;   /**< another: the pieces, and zeroes */
	uint64_t                *needed, *unneeded; /**< NULL, or a bit for each block with such a piece that stays damaged */
	enum { READERS_UNASKED, READERS_KNOWN, READERS_UNKNOWN } readers; /**< of the present container */
};

/* ---- where the walk stands; NULL: it is gone ---- */

static struct vos_cont_df *
cont_at(const struct repair *m)
{
	struct vos_btree        tree = vos_cont_tree(m->pool);
	struct vos_cont_ent_df *ent = vos_btree_find(&tree, m->cont);

	return ent == NULL ? NULL : umem_ptr(m->pool->umem, ent->cont);
}

static struct vos_obj_df *
obj_at(const struct repair *m)
{
	struct vos_cont_df *cont = cont_at(m);

	return cont == NULL ? NULL : vos_obj_find(m->pool, cont, &m->oid);
}

static struct vos_key_df *
dkey_at(const struct repair *m)
{
	struct vos_obj_df *obj = obj_at(m);

	return obj == NULL ? NULL : vos_key_find(m->pool, &obj->dkeys, &m->dkey.probe);
}

static struct vos_key_df *
akey_at(const struct repair *m)
{
	struct vos_key_df *dkey = dkey_at(m);

	return dkey == NULL ? NULL : vos_key_find(m->pool, &dkey->akeys, &m->akey.probe);
}

/* ---- the pieces of a block ---- */

static bool
has_bytes_in(const struct vos_ext *x, uint64_t blk)
{
	return vos_media_is(x->flags, VOS_MEDIA_DATA) && x->addr / BIO_BLOCK_BYTES <= blk &&
	       blk <= (x->addr + vos_ext_bytes(x) - 1) / BIO_BLOCK_BYTES;
}

/** The records of @x that do. */
static struct vos_ext
part_in(const struct vos_ext *x, uint64_t blk)
{
	uint64_t start = blk * BIO_BLOCK_BYTES;
	uint64_t first = start > x->addr ? (start - x->addr) / x->rsize : 0;
	uint64_t end = (start + BIO_BLOCK_BYTES - 1 - x->addr) / x->rsize + 1;

	D_ASSERT(has_bytes_in(x, blk));
	return evt_ext_part(x, x->lo + first, x->lo + MIN_OF(end, x->hi - x->lo));
}

struct parts {
	uint64_t            blk;
	struct vos_ext_list list;
};

static int
parts_add(const struct vos_ext *x, void *arg)
{
	struct parts  *parts = arg;
	struct vos_ext part;

	if (!has_bytes_in(x, parts->blk))
		return 0;
	part = part_in(x, parts->blk);
	return vos_ext_list_add(&parts->list, &part);
}

/** All that share the block with @x: they were cut from one write, so they are its neighbours. */
static int
parts_find(const struct repair *m, const struct vos_ext *x, struct parts *parts)
{
	struct vos_ext part = part_in(x, parts->blk);
	uint64_t       reach = BIO_BLOCK_BYTES / x->rsize + 1;
	uint64_t       lo = part.lo - MIN_OF(reach, part.lo), hi = part.hi + MIN_OF(reach, UINT64_MAX - part.hi);
	struct vos_evt evt = vos_akey_evt(m->pool, akey_at(m));

	return m->is_array ? evt_scan(&evt, lo, hi, parts_add, parts) : parts_add(x, parts);
}

/* ---- reading a piece elsewhere ---- */

static struct vos_wanted
wanted_of(const struct repair *m, const struct vos_ext *x, daos_recx_t *recx)
{
	struct vos_wanted w = {.cont = m->cont, .oid = m->oid, .epoch = x->epoch, .written = x->epoch};

	*recx = (daos_recx_t){x->lo, x->hi - x->lo};
	w.iod = (daos_iod_t){.iod_type = m->is_array ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE, .iod_size = x->rsize, .iod_nr = 1};
	w.iod.iod_recxs = m->is_array ? recx : NULL;
	d_iov_set(&w.dkey, (void *)m->dkey.probe.buf, m->dkey.probe.bytes);
	d_iov_set(&w.iod.iod_name, (void *)m->akey.probe.buf, m->akey.probe.bytes);
	return w;
}

/** Would a reader at @epoch get the bytes at @addr, without waiting for what is prepared? */
static bool
is_seen_at(struct vos_cont *cont, const struct vos_wanted *w, daos_epoch_t epoch, uint64_t addr)
{
	struct vos_cond cond = {w->oid, epoch, 0, &w->dkey, 1, &w->iod, 0};

	return vos_cont_epoch_kept(cont, epoch) && vos_fetch_is_from(cont, &cond, addr);
}

/** An epoch at which @x is read: @first, that of a snapshot or a moment, or its own. 0: none of these. */
static daos_epoch_t
reader_of(const struct repair *m, const struct vos_wanted *w, const struct vos_ext *x, daos_epoch_t first)
{
	struct vos_cont *cont;
	daos_epoch_t     epoch, moment;

	if (vos_cont_open(m->pool, m->cont, &cont) != 0)
		return 0;
	moment = vos_moments_first(&cont->timeline.readable, x->epoch);
	epoch = is_seen_at(cont, w, first, x->addr) ? first : 0;
	for (uint32_t i = 0; i <= cont->snap_nr && epoch == 0; i++) {
		daos_epoch_t other = i < cont->snap_nr ? cont->snaps[i] : x->epoch;

		if (other >= x->epoch && is_seen_at(cont, w, other, x->addr))
			epoch = other;
	}
	if (epoch == 0 && moment <= first && is_seen_at(cont, w, moment, x->addr))
		epoch = moment;
	vos_cont_close(cont);
	return epoch;
}

/** Returns 0 if @buf gets the bytes that @x was written with, for sure. Errors: AGAIN that is not sure | those of the mender */
MAY_YIELD static int
exact_read(const struct repair *m, struct vos_wanted *w, const struct vos_ext *x, char *buf)
{
	const struct vos_mender *mender = m->mender;
	int                      rc;

	w->epoch = reader_of(m, w, x, mender->now(mender->arg));
	w->exact = true;
	rc = w->epoch == 0 ? -DER_AGAIN : mender->read(mender->arg, w, buf);
	/* Looked at again: what the other copy has committed meanwhile is prepared here, at least. */
	if (rc == 0 && reader_of(m, w, x, w->epoch) != w->epoch)
		rc = -DER_AGAIN;
	w->exact = rc == 0;
	w->epoch = x->epoch;
	return rc;
}

/** Limits @w to the bytes that @x has in @blk. Returns where they begin in the block. */
static uint64_t
need_set(struct vos_wanted *w, const struct vos_ext *x, uint64_t blk)
{
	uint64_t start = blk * BIO_BLOCK_BYTES;
	uint64_t lo = MAX_OF(x->addr, start), hi = MIN_OF(x->addr + vos_ext_bytes(x), start + BIO_BLOCK_BYTES);

	D_ASSERT(lo < hi);
	w->need_off = lo - x->addr;
	w->need_bytes = hi - lo;
	return lo - start;
}

/** Put its bytes into both images of the block, if they are to be had. True: they were read exactly. */
MAY_YIELD static bool
part_get(struct repair *m, const struct vos_ext *x, uint64_t blk, uint32_t member)
{
	const struct vos_mender *mender = m->mender;
	daos_recx_t              recx;
	struct vos_wanted        w = wanted_of(m, x, &recx);
	uint64_t                 at = need_set(&w, x, blk);
	char                    *buf = mender->stop(mender->arg) ? NULL : malloc(vos_ext_bytes(x));

	if (buf == NULL)
		return false;
	w.member = member;
	if (exact_read(m, &w, x, buf) == 0 || mender->read(mender->arg, &w, buf) == 0) {
		memcpy(m->patched + at, buf + w.need_off, w.need_bytes);
		memcpy(m->fresh + at, buf + w.need_off, w.need_bytes);
	}
	free(buf);
	return w.exact;
}

/**
 * Do all other members have the bytes of @x that are in m->fresh? One whose copy is damaged has no say, but a silent one has.
 * A single member may have stored wrong bytes under a valid checksum, so it takes two.
 */
MAY_YIELD static bool
part_is_confirmed(const struct repair *m, const struct vos_ext *x, uint64_t blk)
{
	daos_recx_t       recx;
	struct vos_wanted w = wanted_of(m, x, &recx);
	uint64_t          at = need_set(&w, x, blk);
	char             *buf = malloc(vos_ext_bytes(x));
	uint32_t          witness_nr = 0;
	int               rc = buf == NULL ? -DER_NOMEM : 0;

	w.alone = true;
	for (; (rc == 0 || rc == -DER_CSUM) && w.member <= VOS_MEND_MEMBER_MAX; w.member++) {
		rc = m->mender->stop(m->mender->arg) ? -DER_CANCELED : exact_read(m, &w, x, buf);
		if (rc == 0 && memcmp(m->fresh + at, buf + w.need_off, w.need_bytes) != 0)
			rc = -DER_MISMATCH;
		witness_nr += rc == 0;
	}
	free(buf);
	return witness_nr >= 2 && rc == -DER_NONEXIST;
}

/* ---- pieces that stay damaged ---- */

static bool
is_hidden_at(struct vos_cont *cont, const struct vos_wanted *w, daos_epoch_t epoch, daos_epoch_t now)
{
	struct vos_cond cond = {w->oid, MIN_OF(epoch, now), 0, &w->dkey, 1, &w->iod, 0};

	return epoch < w->written || vos_fetch_avoids(cont, &cond, w->written);
}

/** Is all of @w hidden from the present, and from each snapshot and moment? Only a rollback can show it again. */
static bool
is_hidden(struct vos_cont *cont, const struct vos_wanted *w, daos_epoch_t now)
{
	const struct vos_timeline *timeline = &cont->timeline;
	bool                       is = now >= w->written && is_hidden_at(cont, w, now, now) &&
		  is_hidden_at(cont, w, vos_moments_first(&timeline->kept, w->written), now);

	for (uint32_t i = 0; is && i < cont->snap_nr; i++)
		is = is_hidden_at(cont, w, cont->snaps[i], now);
	for (uint32_t i = 0; is && i < timeline->rollbacks.nr; i++)
		is = is_hidden_at(cont, w, vos_moments_first(&timeline->kept, timeline->rollbacks.v[i].at + 1), now);
	return is;
}

MAY_YIELD static bool
is_needed(struct repair *m, const struct vos_wanted *w)
{
	const struct vos_mender *mender = m->mender;
	struct vos_cont         *cont;
	bool                     is;

	if (m->unneeded == NULL || mender->stop(mender->arg))
		return true;
	if (m->readers == READERS_UNASKED)
		m->readers = mender->knows_readers(mender->arg, m->cont) ? READERS_KNOWN : READERS_UNKNOWN;
	if (m->readers == READERS_UNKNOWN || vos_cont_open(m->pool, m->cont, &cont) != 0)
		return true;
	is = !is_hidden(cont, w, mender->now(mender->arg));
	vos_cont_close(cont);
	return is;
}

/** The piece @w stays damaged. It has bytes in the @blk_nr blocks from @blk on. */
MAY_YIELD static void
piece_leave(struct repair *m, const struct vos_wanted *w, uint64_t blk, uint64_t blk_nr)
{
	bool      needed = is_needed(m, w);
	uint64_t *bits = needed ? m->needed : m->unneeded;

	for (uint64_t at = blk; bits != NULL && at < blk + blk_nr; at++)
		bits[at / 64] |= 1ULL << (at % 64);
	if (needed)
		m->mender->failed(m->mender->arg, w);
}

/* ---- a block ---- */

MAY_YIELD static int
block_write(struct vos_pool *pool, uint64_t blk, char *image)
{
	int rc = umem_sight(pool->umem);

	if (rc == 0)
		rc = bio_writev_flush(pool->data, blk * BIO_BLOCK_BYTES, &(struct iovec){image, BIO_BLOCK_BYTES}, 1);
	if (rc == 0 && !vos_csum_matches(pool, blk, image)) {
		vos_tx_begin(pool);
		rc = vos_tx_end(pool, NULL, vos_csum_put(pool, blk, image, NULL, 1, false));
	}
	pool->damage.stat.mended_nr += rc == 0;
	return rc;
}

/** Into m->patched. 1: it is sound; a read had failed, not the block. */
MAY_YIELD static int
block_read(struct repair *m, uint64_t blk)
{
	/* Then the log neither carries the block, nor would replay compare it with what it was. */
	int rc = umem_wait_proven(m->pool->umem, umem_last_seq(m->pool->umem));

	if (rc != 0)
		return rc;
	memset(m->patched, 0, BIO_BLOCK_BYTES);
	rc = bio_readv(m->pool->data, blk * BIO_BLOCK_BYTES, &(struct iovec){m->patched, BIO_BLOCK_BYTES}, 1);
	m->is_unread = rc != 0;
	return rc == 0 && vos_csum_matches(m->pool, blk, m->patched);
}

/** Must the right bytes of @parts match the block's checksum? @found_crc is that of the block as it was read. */
static bool
csum_decides(const struct repair *m, const struct parts *parts, uint32_t found_crc)
{
	static const char zeros[BIO_BLOCK_BYTES];
	uint64_t          start = parts->blk * BIO_BLOCK_BYTES, bytes = 0;
	uint32_t          lost_crc = ~vos_csum_get(m->pool, parts->blk);

	for (const struct vos_ext *x = parts->list.exts; x < parts->list.exts + parts->list.nr; x++)
		bytes += MIN_OF(x->addr + vos_ext_bytes(x), start + BIO_BLOCK_BYTES) - MAX_OF(x->addr, start);
	/* A block that was copied as lost and without a checksum held zeros. So it is recognized even if it has decayed since. */
	return bytes == BIO_BLOCK_BYTES && lost_crc != found_crc && lost_crc != d_crc32c(0, zeros, BIO_BLOCK_BYTES);
}

/** No member's bytes match the block or its checksum. DATA_LOSS: that does not prove the checksum wrong. */
MAY_YIELD static int
block_overrule(struct repair *m, const struct parts *parts)
{
	for (uint32_t i = 0; i < parts->list.nr; i++)
		if (!part_is_confirmed(m, &parts->list.exts[i], parts->blk))
			return -DER_DATA_LOSS;
	return block_write(m->pool, parts->blk, m->fresh);
}

/** DATA_LOSS: the other copies do not help. */
MAY_YIELD static int
block_restore(struct repair *m, const struct parts *parts)
{
	bool     exact = true, is_refuted = false;
	uint32_t found_crc;
	int      rc = block_read(m, parts->blk);

	D_ASSERT(parts->list.nr > 0);
	if (rc != 0)
		return MIN_OF(rc, 0);
	found_crc = d_crc32c(0, m->patched, BIO_BLOCK_BYTES);
	memset(m->fresh, 0, BIO_BLOCK_BYTES);
	for (uint32_t member = 0; exact && member < VOS_MEND_MEMBER_MAX; member++) {
		bool agrees;

		for (uint32_t i = 0; i < parts->list.nr; i++)
			exact = part_get(m, &parts->list.exts[i], parts->blk, member) && exact;
		if (vos_csum_matches(m->pool, parts->blk, m->patched))
			return block_write(m->pool, parts->blk, m->patched);
		/* If two copies have the same bytes, it is the checksum that is wrong. */
		agrees = !m->is_unread && d_crc32c(0, m->fresh, BIO_BLOCK_BYTES) == found_crc;
		if (vos_csum_matches(m->pool, parts->blk, m->fresh) || (exact && (agrees || !csum_decides(m, parts, found_crc))))
			return block_write(m->pool, parts->blk, m->fresh);
		is_refuted |= exact;
	}
	return is_refuted && !m->is_unread ? block_overrule(m, parts) : -DER_DATA_LOSS;
}

/** Checks, at the end of a block's repair, that @reader has held back the reuse of freed blocks. */
static void
mend_check_invariants(const struct repair *m, const struct vos_reader *reader)
{
	const struct vos_reader *oldest = d_list_first(&m->pool->readers, struct vos_reader, link);

	D_ASSERT(m->pool->damage.claims != NULL);
	D_ASSERT(oldest != NULL && !d_list_empty(&reader->link));
	D_ASSERT(oldest->gen <= reader->gen && reader->gen <= m->pool->committed_gen);
}

/** @x was found since the last yield. */
MAY_YIELD static int
block_mend(struct repair *m, const struct vos_ext *x, uint64_t blk)
{
	struct parts      parts = {.blk = blk};
	struct vos_ext    part = part_in(x, blk);
	daos_recx_t       recx;
	struct vos_wanted w = wanted_of(m, &part, &recx);
	struct vos_reader reader;
	int               rc = parts_find(m, x, &parts);

	vos_read_get(m->pool, &reader);
	if (rc == 0)
		rc = block_restore(m, &parts);
	if (rc == 0)
		vos_damage_clear(m->pool, blk);
	else
		piece_leave(m, &w, blk, 1);
	D_CHECK_INVARIANTS(mend_check_invariants(m, &reader));
	vos_read_put(m->pool, &reader);
	vos_ext_list_fini(&parts.list);
	return rc == -DER_DATA_LOSS ? 0 : rc;
}

/** DATA_LOSS: the other copies do not help, or the heap has no room. */
MAY_YIELD static int
packed_restore(struct repair *m, struct vos_wanted *w, const struct vos_ext *x, uint64_t blk)
{
	struct vos_key_df *akey;
	int                rc = block_read(m, blk);

	if (rc > 0)
		vos_damage_clear(m->pool, blk);
	if (rc != 0)
		return MIN_OF(rc, 0);
	if (vos_ext_bytes(x) > BIO_BLOCK_BYTES || exact_read(m, w, x, m->fresh) != 0)
		return -DER_DATA_LOSS;
	akey = akey_at(m);
	if (akey == NULL || akey->type != (m->is_array ? VOS_AKEY_ARRAY : VOS_AKEY_SINGLE))
		return 0;
	vos_tx_begin(m->pool);
	rc = vos_tx_end(m->pool, NULL, vos_move_in(m->pool, akey, x, m->fresh));
	if (rc == 0)
		vos_damage_left(m->pool, x->addr, vos_ext_bytes(x));
	return rc == -DER_NONEXIST ? 0 : rc == -DER_NOSPACE ? -DER_DATA_LOSS
							    : rc;
}

/** @x was found since the last yield, and has bytes in @blk. */
MAY_YIELD static int
packed_mend(struct repair *m, const struct vos_ext *x, uint64_t blk)
{
	daos_recx_t       recx;
	struct vos_wanted w = wanted_of(m, x, &recx);
	struct vos_reader reader;
	int               rc;

	vos_read_get(m->pool, &reader);
	rc = packed_restore(m, &w, x, blk);
	if (rc != 0)
		piece_leave(m, &w, blk, 1);
	D_CHECK_INVARIANTS(mend_check_invariants(m, &reader));
	vos_read_put(m->pool, &reader);
	return rc == -DER_DATA_LOSS ? 0 : rc;
}

/** @x was found since the last yield. */
MAY_YIELD static int
parcel_mend(struct repair *m, const struct vos_ext *x)
{
	daos_recx_t       recx;
	struct vos_wanted w = wanted_of(m, x, &recx);
	struct vos_parcel parcel = vos_parcel_at(m->pool->umem, x->addr);
	int               rc = vos_sealed_mend(m->pool, m->mender, &w);

	if (rc != 0)
		piece_leave(m, &w, parcel.blk_off, parcel.blk_nr);
	return rc == -DER_DATA_LOSS ? 0 : rc;
}

/* ---- bytes that were stored wrong ---- */

/** The first piece of a fetch, which has read all of its blocks. */
MAY_YIELD static int
blocks_correct(struct vos_pool *pool, const struct vos_piece *piece, const char *bytes)
{
	int rc = umem_wait_proven(pool->umem, umem_last_seq(pool->umem));

	for (uint64_t done = 0, nr; done < piece->rec_nr && rc == 0; done += nr) {
		uint64_t in_block = (piece->addr + done) % BIO_BLOCK_BYTES;

		nr = MIN_OF(piece->rec_nr - done, BIO_BLOCK_BYTES - in_block);
		if (memcmp(piece->buf + done, bytes + done, nr) == 0)
			continue;
		memcpy(piece->buf + done, bytes + done, nr);
		pool->damage.stat.found_nr++;
		bio_blob_note_csum_err(pool->data);
		rc = block_write(pool, (piece->addr + done) / BIO_BLOCK_BYTES, piece->buf + done - in_block);
	}
	return rc;
}

/** The same in the heap; nothing has yielded since it was found. */
MAY_YIELD static int
heap_correct(struct vos_pool *pool, const struct vos_piece *piece, const char *bytes)
{
	void *at = umem_ptr(pool->umem, piece->addr);
	int   rc;

	vos_tx_begin(pool);
	rc = umem_tx_add(pool->umem, at, piece->rec_nr);
	if (rc == 0)
		memcpy(at, bytes, piece->rec_nr);
	pool->damage.stat.found_nr++;
	pool->damage.stat.mended_nr += rc == 0;
	return vos_tx_end(pool, NULL, rc);
}

/** Of the piece that @recx begins with, to whose length it is cut. */
MAY_YIELD static int
piece_correct(struct vos_cont *cont, const struct vos_wanted *w, daos_recx_t *recx, const char *bytes)
{
	struct vos_pool *pool = cont->pool;
	daos_iod_t       iod = w->iod;
	struct vos_io   *io;
	int              rc;

	iod.iod_recxs = recx;
	for (;;) {
		rc = vos_fetch_begin(cont, w->oid, w->epoch, 0, &w->dkey, 1, &iod, &io);
		if (rc != 0)
			return rc;
		if (io->piece_nr <= 1)
			break;
		recx->rx_nr = io->pieces->rec_nr;
		vos_fetch_end(io);
	}
	if (io->piece_nr == 0 || io->pieces->epoch != w->epoch || io->rsizes[0] != 1) {
		rc = -DER_NONEXIST;
	} else if (memcmp(io->pieces->buf, bytes, recx->rx_nr) != 0) {
		pool->csum_err_nr++;
		D_ERROR("pool " DF_UUID " object " DF_UOID ": a corrupt cell is being repaired from the other shards; if this "
			"repeats, check the memory and the network of this host",
			DP_UUID(pool->uuid), DP_UOID(w->oid));
		if (io->pieces->media == VOS_MEDIA_DATA)
			rc = blocks_correct(pool, io->pieces, bytes);
		else
			rc = heap_correct(pool, io->pieces, bytes);
	}
	vos_fetch_end(io);
	return rc;
}

MAY_YIELD int
vos_extent_correct(struct vos_cont *cont, const struct vos_wanted *wanted, const char *bytes)
{
	const daos_recx_t *all = wanted->iod.iod_recxs;
	struct vos_reader  reader;
	daos_recx_t        recx;
	int                rc = 0;

	D_ASSERT(wanted->iod.iod_type == DAOS_IOD_ARRAY && wanted->iod.iod_nr == 1 && wanted->iod.iod_size == 1);
	vos_read_get(cont->pool, &reader);
	for (uint64_t done = 0; done < all->rx_nr && rc == 0; done += recx.rx_nr) {
		recx = (daos_recx_t){all->rx_idx + done, all->rx_nr - done};
		rc = piece_correct(cont, wanted, &recx, bytes + done);
	}
	vos_read_put(cont->pool, &reader);
	return rc;
}

/* ---- the walk ---- */

static void
slice_look(void *arg)
{
	struct repair      *m = arg;
	struct vos_cont_df *cont = cont_at(m);

	if (cont != NULL)
		vos_ahead_cont(&(struct vos_ahead){m->pool, SLICE_NR, .since = 1}, cont, &m->oid, &m->dkey, &m->akey);
}

/**
 * Loads the pages that @look reads. A lost page that is met outside a look would make the whole shard fail.
 * CANCELED: there is no need to go on.
 */
MAY_YIELD static int
step(struct repair *m, umem_look_t look)
{
	int rc = umem_sight(m->pool->umem);

	if (rc == 0 && ++m->step_nr % SLICE_NR == 0) {
		ult_yield();
		(void)!vos_warm(m->pool, slice_look, m); /* It only reads ahead. */
	}
	if (rc == 0)
		rc = vos_warm(m->pool, look, m);
	if (rc != 0)
		return rc;
	return m->pool->damage.stat.left_nr == 0 || m->mender->stop(m->mender->arg) ? -DER_CANCELED : 0;
}

static bool
is_in_scope(const struct repair *m, struct vos_ext part)
{
	return m->only == NULL || (part.hi > m->only->rx_idx && part.lo < m->only->rx_idx + m->only->rx_nr);
}

/** The first block of a parcel stands for all of them. */
static bool
parcel_is_damaged(const struct repair *m, const struct vos_ext *x, uint64_t *blk)
{
	struct vos_parcel parcel = vos_parcel_at(m->pool->umem, x->addr);
	uint64_t          i = 0;

	if (*blk > parcel.blk_off || !is_in_scope(m, *x))
		return false;
	*blk = parcel.blk_off;
	while (i < parcel.blk_nr && !vos_damage_has(m->pool, parcel.blk_off + i))
		i++;
	return i < parcel.blk_nr;
}

/** The first damaged block of @x from *@blk on; false: none. */
static bool
damaged_next(const struct repair *m, const struct vos_ext *x, uint64_t *blk)
{
	if (vos_media_is(x->flags, VOS_MEDIA_PARCEL))
		return parcel_is_damaged(m, x, blk);
	for (*blk = MAX_OF(*blk, x->addr / BIO_BLOCK_BYTES); has_bytes_in(x, *blk); (*blk)++)
		if (vos_damage_has(m->pool, *blk) && is_in_scope(m, part_in(x, *blk)))
			return true;
	return false;
}

/** Returns the link to the claim of @blk, or the end of the list. */
static struct vos_claim **
claim_find(struct vos_pool *pool, uint64_t blk)
{
	struct vos_claim **link = &pool->damage.claims;

	while (*link != NULL && (*link)->blk != blk)
		link = &(*link)->next;
	return link;
}

MAY_YIELD static void
claim_await(struct vos_pool *pool, uint64_t blk)
{
	ult_mutex_lock(&pool->lock);
	if (*claim_find(pool, blk) != NULL)
		ult_cond_wait_patiently(&pool->damage.claim_ended, &pool->lock);
	ult_mutex_unlock(&pool->lock);
}

MAY_YIELD static int
claim_and_mend(struct repair *m, const struct vos_ext *x, uint64_t blk)
{
	struct vos_claim *claim = calloc(1, sizeof(*claim));
	int               rc;

	if (claim == NULL)
		return -DER_NOMEM;
	claim->blk = blk;
	*claim_find(m->pool, blk) = claim;
	if (vos_media_is(x->flags, VOS_MEDIA_PARCEL))
		rc = parcel_mend(m, x);
	else
		rc = x->flags & VOS_EXT_PACKED ? packed_mend(m, x, blk) : block_mend(m, x, blk);
	ult_mutex_lock(&m->pool->lock);
	*claim_find(m->pool, blk) = claim->next;
	ult_cond_broadcast(&m->pool->damage.claim_ended);
	ult_mutex_unlock(&m->pool->lock);
	free(claim);
	return rc;
}

static void
piece_look(void *arg)
{
	const struct repair *m = arg;
	struct vos_key_df   *akey = akey_at(m);
	struct vos_piece_pos next = m->piece;
	struct vos_ext       x;

	if (akey != NULL && vos_piece_next(m->pool, akey, &next, &x) && umem_sight(m->pool->umem) == 0 &&
	    vos_media_is(x.flags, VOS_MEDIA_PARCEL))
		(void)umem_ptr(m->pool->umem, x.addr);
}

/** What is missed since pieces moved meanwhile stays for the next walk. */
MAY_YIELD static int
akey_walk(struct repair *m)
{
	uint64_t             blk = 0;
	int                  rc = 0;

	m->piece = (struct vos_piece_pos){0};
	while (rc == 0 && (rc = step(m, piece_look)) == 0) {
		struct vos_key_df   *akey = akey_at(m);
		struct vos_piece_pos next = m->piece;
		struct vos_ext       x;

		if (akey == NULL || !vos_piece_next(m->pool, akey, &next, &x))
			break;
		m->is_array = akey->type == VOS_AKEY_ARRAY;
		if (!damaged_next(m, &x, &blk)) {
			m->piece = next;
			blk = 0;
		} else if (*claim_find(m->pool, blk) != NULL) {
			claim_await(m->pool, blk);
		} else {
			rc = claim_and_mend(m, &x, blk++);
		}
	}
	return rc;
}

/** A lost page or a failed write ends only the part of the walk that has returned @rc. */
static int
skip_on_error(struct repair *m, int rc)
{
	m->has_skipped |= rc == -DER_IO;
	return rc == -DER_IO ? 0 : rc;
}

static void
next_key_look(struct vos_pool *pool, struct vos_btree_df *keys, const struct vos_key_pos *pos)
{
	struct vos_btree       tree = vos_key_tree(pool, keys);
	struct vos_key_ent_df *ent = vos_btree_probe(&tree, pos->set ? VOS_BTREE_GT : VOS_BTREE_FIRST, &pos->probe, NULL);

	if (ent != NULL)
		(void)vos_key_of(pool, ent);
}

static void
akey_look(void *arg)
{
	const struct repair *m = arg;
	struct vos_key_df   *dkey = dkey_at(m);

	if (dkey != NULL)
		next_key_look(m->pool, &dkey->akeys, &m->akey);
}

MAY_YIELD static int
dkey_walk(struct repair *m)
{
	struct vos_key_df *dkey, *akey;
	int                rc = 0;

	for (m->akey.set = false; rc == 0 && (rc = step(m, akey_look)) == 0 && (dkey = dkey_at(m)) != NULL;) {
		rc = vos_key_pos_next(m->pool, &dkey->akeys, &m->akey, &akey);
		if (rc != 0 || akey == NULL)
			break;
		rc = skip_on_error(m, akey_walk(m));
	}
	return rc;
}

static void
dkey_look(void *arg)
{
	const struct repair *m = arg;
	struct vos_obj_df   *obj = obj_at(m);

	if (obj != NULL)
		next_key_look(m->pool, &obj->dkeys, &m->dkey);
}

MAY_YIELD static int
obj_walk(struct repair *m)
{
	struct vos_obj_df *obj;
	struct vos_key_df *dkey;
	int                rc = 0;

	for (m->dkey.set = false; rc == 0 && (rc = step(m, dkey_look)) == 0 && (obj = obj_at(m)) != NULL;) {
		rc = vos_key_pos_next(m->pool, &obj->dkeys, &m->dkey, &dkey);
		if (rc != 0 || dkey == NULL)
			break;
		rc = skip_on_error(m, dkey_walk(m));
	}
	return rc;
}

static struct vos_obj_ent_df *
obj_next(const struct repair *m)
{
	struct vos_cont_df *cont = cont_at(m);
	struct vos_btree    tree;

	if (cont == NULL)
		return NULL;
	tree = vos_obj_tree(m->pool, cont);
	return vos_btree_probe(&tree, m->has_oid ? VOS_BTREE_GT : VOS_BTREE_FIRST, &m->oid, NULL);
}

static void
obj_look(void *arg)
{
	(void)obj_next(arg);
}

MAY_YIELD static int
cont_walk(struct repair *m)
{
	struct vos_obj_ent_df *ent;
	int                    rc = 0;

	for (m->has_oid = false; rc == 0 && (rc = step(m, obj_look)) == 0 && (ent = obj_next(m)) != NULL; m->has_oid = true) {
		m->oid = ent->oid;
		rc = skip_on_error(m, obj_walk(m));
	}
	return rc;
}

static struct vos_cont_ent_df *
cont_next(const struct repair *m)
{
	struct vos_btree tree = vos_cont_tree(m->pool);

	return vos_btree_probe(&tree, m->has_cont ? VOS_BTREE_GT : VOS_BTREE_FIRST, m->cont, NULL);
}

static void
cont_look(void *arg)
{
	(void)cont_next(arg);
}

/** Without memory, all blocks count as needed. */
static void
needs_init(struct repair *m)
{
	size_t word_nr = m->pool->df->data_blk_nr / 64 + 1;

	if (m->mender->knows_readers != NULL && (m->needed = calloc(word_nr, sizeof(uint64_t))) != NULL)
		m->unneeded = calloc(word_nr, sizeof(uint64_t));
}

MAY_YIELD int
vos_pool_mend(struct vos_pool *pool, const struct vos_mender *mender)
{
	struct repair m = {.pool = pool, .mender = mender, .patched = aligned_alloc(BIO_BLOCK_BYTES, (size_t)2 * BIO_BLOCK_BYTES)};
	struct vos_cont_ent_df *ent;
	int              rc = 0;

	D_ASSERT_OWNED(pool);
	if (m.patched == NULL)
		return -DER_NOMEM;
	m.fresh = m.patched + BIO_BLOCK_BYTES;
	vos_damage_prune(pool);
	needs_init(&m);
	for (; rc == 0 && (rc = step(&m, cont_look)) == 0 && (ent = cont_next(&m)) != NULL; m.has_cont = true) {
		uuid_copy(m.cont, ent->uuid);
		m.readers = READERS_UNASKED;
		rc = skip_on_error(&m, cont_walk(&m));
	}
	if (rc == 0 && m.has_skipped)
		rc = -DER_IO;
	if (rc != 0) { /* The walk may have missed a needed piece of any block. */
		free(m.unneeded);
		m.unneeded = NULL;
	}
	vos_damage_judge(pool, m.unneeded, m.needed);
	vos_key_pos_fini(&m.dkey);
	vos_key_pos_fini(&m.akey);
	free(m.patched);
	return rc == -DER_CANCELED ? 0 : rc;
}

static daos_recx_t
span_of(const daos_iod_t *iod)
{
	uint64_t lo = UINT64_MAX, hi = 0;

	if (iod->iod_type != DAOS_IOD_ARRAY)
		return (daos_recx_t){0, 1};
	for (uint32_t i = 0; i < iod->iod_nr; i++) {
		lo = MIN_OF(lo, iod->iod_recxs[i].rx_idx);
		hi = MAX_OF(hi, iod->iod_recxs[i].rx_idx + iod->iod_recxs[i].rx_nr);
	}
	return (daos_recx_t){lo, hi - MIN_OF(lo, hi)};
}

MAY_YIELD int
vos_value_mend(struct vos_cont *cont, const struct vos_wanted *wanted, const struct vos_mender *mender)
{
	daos_recx_t   span = span_of(&wanted->iod);
	struct repair m = {.pool = cont->pool, .mender = mender, .oid = wanted->oid, .only = &span};
	int           rc = vos_key_probe_init(&m.dkey.probe, vos_dkey_kind(m.oid), &wanted->dkey);

	if (rc == 0)
		rc = vos_key_probe_init(&m.akey.probe, vos_akey_kind(m.oid), &wanted->iod.iod_name);
	if (rc == 0)
		rc = vos_aim_warm(cont, &(struct vos_aim){m.oid, &wanted->dkey, 1, &wanted->iod});
	if (rc != 0)
		return rc;
	uuid_copy(m.cont, wanted->cont);
	m.dkey.set = m.akey.set = true;
	m.patched = aligned_alloc(BIO_BLOCK_BYTES, (size_t)2 * BIO_BLOCK_BYTES);
	if (m.patched == NULL)
		return -DER_NOMEM;
	m.fresh = m.patched + BIO_BLOCK_BYTES;
	rc = akey_walk(&m);
	free(m.patched);
	return rc == -DER_CANCELED ? 0 : rc;
}

/* ---- bytes that a target offers ---- */

struct offer {
	const struct vos_wanted *what;
	const char              *bytes;
};

/** It refuses exact reads, so that only a block's checksum can vouch for the bytes. */
static int
offer_read(void *arg, const struct vos_wanted *w, void *buf)
{
	const struct offer *offer = arg;
	const daos_recx_t  *have = offer->what->iod.iod_recxs, *want = w->iod.iod_recxs;
	uint64_t            rsize = offer->what->iod.iod_size;

	if (w->exact || w->parcel_bytes != 0 || want == NULL || w->iod.iod_size != rsize || want->rx_idx < have->rx_idx ||
	    want->rx_idx + want->rx_nr > have->rx_idx + have->rx_nr)
		return -DER_NONEXIST;
	memcpy(buf, offer->bytes + (want->rx_idx - have->rx_idx) * rsize, want->rx_nr * rsize);
	return 0;
}

static void
offer_failed(void *arg, const struct vos_wanted *wanted)
{
	D_DEBUG("object " DF_UOID ": the offered bytes do not match a damaged block", DP_UOID(wanted->oid));
}

static daos_epoch_t
offer_now(void *arg)
{
	return DAOS_EPOCH_MAX - 1;
}

static bool
offer_stop(void *arg)
{
	return false;
}

MAY_YIELD int
vos_extent_offer(struct vos_cont *cont, const struct vos_wanted *offered, const char *bytes)
{
	struct offer      offer = {offered, bytes};
	struct vos_mender mender = {offer_read, offer_failed, offer_now, offer_stop, &offer};

	return vos_value_mend(cont, offered, &mender);
}
