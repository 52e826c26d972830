/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Copies the versions of one akey, each at the epoch that it has at the source.
 *
 * A committed version never changes, so its key, epoch and range identify its bytes. The copy skips the versions that the local
 * shard has. It removes the versions that only the local shard has after it has stored all others.
 *
 * The converse does not hold: aggregation gives merged extents their newest epoch, so the same bytes can have different epochs on
 * two replicas. Records that no member can read are therefore stored as lost only after the members have refused the local bytes
 * of that range (rebuild_offer.c). prune_check_losses() asserts this. A refusal proves nothing if the block's checksum is unusable.
 * So local bytes that have missed no write take the place of the lost ones all the same.
 * A lost block keeps the checksum of the right bytes, so that a target can still offer them later.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "base/planted.h"
#include "rebuild/rebuild_copy.h"
#include "vos/vos_lifetime.h"

#define COPY_BYTES_MAX (1ull << 20)   /**< Values are copied in pieces of at most this size. Records are never split. */
#define COPY_BYTES_LOW (128ull << 10) /**< The size while requests of users wait behind each piece. */
#define COPY_BYTES_MIN 4096ull        /**< The size around corrupt data. */

/* ---- lists of versions ---- */

/** A single value is an extent of one record. */
struct version {
	daos_epoch_t epoch, death;
	daos_recx_t  recx;
	uint64_t     rsize;
	uint32_t     code;
};

struct akey_copy {
	struct rebuild_copy   *copy;
	struct rebuild_punches punches;
	struct vos_wanted      wanted;
	struct rebuild_array   own;     /**< Of struct version: what the local shard had, in the order of version_cmp(). */
	struct rebuild_array   theirs;  /**< The source's versions. They are kept only to find local ones that it lacks. */
	struct rebuild_array   lost;    /**< Of daos_recx_t: the records that this copy has stored as lost. */
	struct rebuild_array   refused; /**< Of struct version: local records that are damaged, or that repaired no member. */
	struct rebuild_rights  rights;
	bool                   prunes;
	enum { CONTENT_UNKNOWN, CONTENT_DIFFERS, CONTENT_EQUAL } content; /**< rebuild_akey_compare() */
};

static int
version_cmp(const void *a, const void *b)
{
	const struct version *x = a, *y = b;

	if (x->epoch != y->epoch)
		return x->epoch < y->epoch ? -1 : 1;
	return (x->recx.rx_idx > y->recx.rx_idx) - (x->recx.rx_idx < y->recx.rx_idx);
}

static uint64_t
end_of(const daos_recx_t *recx)
{
	return recx->rx_idx + recx->rx_nr;
}

/** The first version in @list that has @epoch and begins at @idx or later, or else a later one. */
static const struct version *
version_from(const struct rebuild_array *list, daos_epoch_t epoch, uint64_t idx)
{
	const struct version *v = list->v, key = {.epoch = epoch, .recx.rx_idx = idx};
	size_t                lo = 0, hi = list->nr;

	while (lo < hi) {
		size_t mid = lo + (hi - lo) / 2;

		if (version_cmp(&v[mid], &key) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return v + lo;
}

/** The first part of @like, from record @from on, that no equal version in @list covers. Its rx_nr is 0 if there is none. */
static daos_recx_t
gap_find(const struct rebuild_array *list, const struct version *like, uint64_t from)
{
	const struct version *first = list->v, *at = list->nr == 0 ? NULL : version_from(list, like->epoch, from);
	uint64_t              end = end_of(&like->recx);

	if (at != NULL && at > first && at[-1].epoch == like->epoch)
		at--;
	for (; at != NULL && at < first + list->nr && at->epoch == like->epoch && from < end; at++) {
		if (at->rsize != like->rsize || at->code != like->code)
			continue;
		if (at->recx.rx_idx > from)
			return (daos_recx_t){from, MIN_OF(at->recx.rx_idx, end) - from};
		from = MAX_OF(from, end_of(&at->recx));
	}
	return (daos_recx_t){from, end > from ? end - from : 0};
}

static struct vos_wanted
wanted_of(const struct akey_copy *akey, const struct version *version, daos_recx_t *recx)
{
	struct vos_wanted wanted = akey->wanted;

	wanted.oid = akey->copy->to;
	wanted.epoch = wanted.written = version->epoch;
	wanted.iod.iod_size = version->rsize;
	wanted.iod.iod_recxs = wanted.iod.iod_type == DAOS_IOD_ARRAY ? recx : NULL;
	return wanted;
}

/* ---- storing ---- */

/** Cells are plain bytes in any container. */
static bool
has_parcels(const struct rebuild_copy *copy, daos_unit_oid_t oid)
{
	return copy->sealed && !uoid_has_cells(oid.id_shard);
}

MAY_YIELD static int
value_store(struct rebuild_copy *copy, const struct vos_wanted *w, void *buf)
{
	struct obj_pace *pace = obj_pace_own();
	uint64_t         begun = obj_pace_rebuild(copy->round->child->spc_pool->sp_uuid);
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = buf != NULL, .sg_iovs = &iov};
	int              rc;

	d_iov_set(&iov, buf, obj_wanted_bytes(w));
	rc = vos_obj_update(copy->vos, w->oid, w->epoch, VOS_UPDATE_COPY | VOS_UPDATE_QUIET, &w->dkey, 1, &w->iod, &sgl);
	obj_pace_end(pace, begun);
	return rc;
}

/** Too few members have them. As a rule they were overwritten, and the others were first to reclaim them; else more has failed than
 *  the group survives, and readers are told so. What was said under another map means nothing. */
static int
cells_leave(const struct rebuild_copy *copy, const struct vos_wanted *w)
{
	D_INFO("object " DF_UOID " in container " DF_UUID ": cells of epoch %lx are not to be had, and are left out",
	       DP_UOID(w->oid), DP_UUID(w->cont), (unsigned long)w->epoch);
	return rebuild_copy_is_over(copy) ? -DER_AGAIN : 0;
}

MAY_YIELD static int
stand_in_make(struct rebuild_copy *copy, const struct vos_wanted *w, char *buf)
{
	struct vos_fragment fragment;
	int                 rc = 0;

	for (uint64_t off = 0; off < obj_wanted_bytes(w) && rc == 0; off += VOS_FRAGMENT_BYTES_MAX) {
		rc = obj_peer_fragment(&copy->source, w, off, false, NULL, &fragment);
		if (rc == 0)
			vos_fragment_stand_in(&fragment, buf + off);
	}
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD static int
lost_store(struct akey_copy *akey, const struct vos_wanted *w)
{
	char *stand_in;
	int   rc = w->iod.iod_recxs == NULL ? 0 : rebuild_array_add(&akey->lost, w->iod.iod_recxs, sizeof(daos_recx_t));

	stand_in = calloc(1, obj_wanted_bytes(w) + VOS_FRAGMENT_BYTES_MAX);
	if (stand_in == NULL)
		return -DER_NOMEM;
	if (rc == 0 && w->iod.iod_recxs != NULL && !uoid_has_cells(w->oid.id_shard))
		rc = stand_in_make(akey->copy, w, stand_in);
	if (rc == 0)
		rc = vos_lost_store(akey->copy->vos, w, stand_in);
	free(stand_in);
	/* A shard without a data tier has no blocks to mark. */
	return rc == -DER_CSUM && uoid_has_cells(w->oid.id_shard) ? rebuild_lost_cells(akey->copy, w) : rc;
}

/**
 * A bad block of an old copy is marked as lost only in the last pass, and never where that would hide the bytes of another copy.
 * The versions that earlier passes took from this source do not count, because the bad block has overwritten them.
 */
static bool
may_mark_lost(const struct akey_copy *akey, const struct vos_wanted *w)
{
	const struct version *own = akey->own.v;
	const daos_recx_t    *recx = w->iod.iod_recxs;

	if (!akey->copy->round->salvages)
		return true;
	for (size_t i = 0; i < akey->own.nr; i++) {
		bool overlaps = recx == NULL ||
				(own[i].rsize != 0 && own[i].recx.rx_idx < end_of(recx) && recx->rx_idx < end_of(&own[i].recx));

		if (overlaps && gap_find(&akey->theirs, &own[i], own[i].recx.rx_idx).rx_nr > 0)
			return false;
	}
	return akey->copy->round->gives_up;
}

/** As it was at its epoch: all of it is there, since it was written then. If it is damaged on all members: CSUM, or with @least
 *  it is stored as lost, so that everything else gets its copy. Only damaged_copy() may decide that. */
MAY_YIELD static int
piece_copy(struct akey_copy *akey, const struct vos_wanted *w, bool least)
{
	struct rebuild_copy *copy = akey->copy;
	uint64_t             bytes = obj_wanted_bytes(w);
	void                *buf;
	int                  rc;

	if (bytes == 0)
		return value_store(copy, w, NULL);
	if (has_parcels(copy, w->oid)) {
		rc = obj_csum_copy(&copy->source, copy->vos, w, least);
		copy->source.child->spc_pool->sp_copied_bytes += rc == 0 ? bytes : 0;
		return rc;
	}
	buf = malloc(bytes);
	rc = buf == NULL ? -DER_NOMEM : obj_peer_read(&copy->source, w, buf);
	if (rc == -DER_IO && copy->round->salvages) /* An unreadable sector must not cost the blocks around it. */
		rc = -DER_CSUM;
	if (rc == 0)
		rc = value_store(copy, w, buf);
	else if ((rc == -DER_DATA_LOSS || rc == -DER_RF) && uoid_has_cells(w->oid.id_shard))
		rc = cells_leave(copy, w);
	else if (rc == -DER_CSUM && least)
		rc = lost_store(akey, w);
	free(buf);
	if (rc == 0)
		copy->source.child->spc_pool->sp_copied_bytes += bytes;
	return rc;
}

static uint64_t
records_at_once(uint64_t rsize)
{
	uint64_t bytes = obj_pace_has_users(obj_pace_own()) ? COPY_BYTES_LOW : COPY_BYTES_MAX;

	return rsize == 0 ? UINT64_MAX : MAX_OF(bytes / rsize, 1ull);
}

/** Single values, encoded chunks and cells are never merged, so their epochs do identify their bytes. */
static bool
may_be_merged(const struct akey_copy *akey, const struct version *own)
{
	return akey->wanted.iod.iod_type == DAOS_IOD_ARRAY && own->rsize != 0 && own->code == 0 && !akey->copy->sealed &&
	       !uoid_has_cells(akey->copy->to.id_shard);
}

/** The records of @own that lie in @recx, or at most @margin records beside it. */
static struct version
version_within(const struct version *own, const daos_recx_t *recx, uint64_t margin)
{
	struct version part = *own;
	uint64_t       lo = MAX_OF(own->recx.rx_idx, recx->rx_idx - MIN_OF(margin, recx->rx_idx));
	uint64_t       hi = MIN_OF(end_of(&own->recx), end_of(recx) + MIN_OF(margin, UINT64_MAX - end_of(recx)));

	part.recx = (daos_recx_t){lo, hi > lo ? hi - lo : 0};
	return part;
}

/** Offers the part of @own in @damaged. It adds the records around that part if it can, because a block may reach into them. */
MAY_YIELD static int
version_offer(struct akey_copy *akey, const struct version *own, const daos_recx_t *damaged)
{
	struct version    part = version_within(own, damaged, 0);
	struct version    wide = version_within(own, damaged, COPY_BYTES_MIN / own->rsize);
	struct vos_wanted w = wanted_of(akey, own, &wide.recx);
	bool              is_readable;
	int               rc;

	if (part.recx.rx_nr == 0)
		return 0;
	rc = rebuild_offer(akey->copy, &w, &is_readable);
	w.iod.iod_recxs = &part.recx;
	if (rc == 0 && !is_readable)
		rc = rebuild_offer(akey->copy, &w, &is_readable);
	return rc != 0 ? rc : rebuild_array_add(&akey->refused, &part, sizeof(part));
}

/** Stores the local bytes of @w at the source's epoch. Errors: NONEXIST they may be outdated, or are not there */
MAY_YIELD static int
own_keep(struct akey_copy *akey, const struct vos_wanted *w)
{
	void *buf;
	int   rc;

	if (akey->own.nr == 0 || !may_be_merged(akey, &(struct version){.rsize = w->iod.iod_size}))
		return -DER_NONEXIST;
	buf = malloc(obj_wanted_bytes(w));
	rc = buf == NULL ? -DER_NOMEM : rebuild_own_read(akey->copy, w, buf) ?: value_store(akey->copy, w, buf);
	free(buf);
	return rc;
}

/** Copies a piece of the least size that may be damaged on all members. */
MAY_YIELD static int
damaged_copy(struct akey_copy *akey, struct vos_wanted w)
{
	const struct version *own = akey->own.v;
	struct version        like = {.epoch = w.epoch, .recx = {.rx_nr = 1}, .rsize = w.iod.iod_size};
	size_t                refused_nr = akey->refused.nr;
	daos_recx_t           gap;
	int                   rc = akey->own.nr == 0 ? -DER_CSUM : piece_copy(akey, &w, false);

	if (rc != -DER_CSUM)
		return rc;
	if (w.iod.iod_recxs != NULL)
		like.recx = *w.iod.iod_recxs;
	rc = 0;
	for (size_t i = 0; i < akey->own.nr && rc == 0; i++)
		if (may_be_merged(akey, &own[i]))
			rc = version_offer(akey, &own[i], &like.recx);
	if (rc == 0 && akey->refused.nr > refused_nr && (rc = piece_copy(akey, &w, false)) == 0) {
		akey->refused.nr = refused_nr;
		return 0;
	}
	rc = rc == -DER_CSUM ? 0 : rc;
	/* The local records of the same epoch are the very ones that the members cannot read, so they stay. */
	w.iod.iod_recxs = w.iod.iod_recxs == NULL ? NULL : &gap;
	for (gap = gap_find(&akey->own, &like, like.recx.rx_idx); gap.rx_nr > 0 && rc == 0;
	     gap = gap_find(&akey->own, &like, end_of(&gap))) {
		rc = own_keep(akey, &w);
		if (rc == -DER_NONEXIST)
			rc = piece_copy(akey, &w, may_mark_lost(akey, &w));
		if (rc == -DER_CSUM && akey->copy->round->salvages) {
			akey->copy->skipped_rc = -DER_IO;
			rc = 0;
		}
	}
	return rc;
}

/**
 * Ends @piece, the records of @w, with the source's block, so that a bad block takes no other bytes with it. The source first tries
 * a repair, because it can also use a member that has these bytes at another epoch, or that has the rest of an encoded chunk.
 * Nobody can repair an old copy.
 */
MAY_YIELD static int
piece_fit(struct akey_copy *akey, const struct vos_wanted *w, daos_recx_t *piece)
{
	struct vos_fragment fragment;
	int                 rc;

	if (uoid_has_cells(w->oid.id_shard) || w->iod.iod_size == 0)
		return 0;
	rc = obj_peer_fragment(&akey->copy->source, w, 0, !akey->copy->source.is_only, NULL, &fragment);
	if (rc == 0)
		piece->rx_nr = MAX_OF(fragment.bytes / w->iod.iod_size, 1ull);
	return rc == -DER_NONEXIST || daos_rc_is_damage(rc) ? 0 : rc;
}

/** One value or extent, in pieces. A piece that is damaged is asked for again a block at a time. */
MAY_YIELD static int
pieces_copy(struct akey_copy *akey, struct vos_wanted w)
{
	bool        is_array = w.iod.iod_type == DAOS_IOD_ARRAY;
	daos_recx_t piece = is_array ? *w.iod.iod_recxs : (daos_recx_t){.rx_nr = 1};
	uint64_t    end = piece.rx_idx + piece.rx_nr, damaged_end = 0;
	uint64_t    least_nr = MAX_OF(COPY_BYTES_MIN / MAX_OF(w.iod.iod_size, 1ull), 1ull);
	int         rc = 0;

	w.iod.iod_recxs = is_array ? &piece : NULL;
	while (piece.rx_idx < end && rc == 0) {
		bool least = piece.rx_idx < damaged_end;

		piece.rx_nr = MIN_OF(end - piece.rx_idx, least ? least_nr : records_at_once(w.iod.iod_size));
		rc = least ? (piece_fit(akey, &w, &piece) ?: damaged_copy(akey, w)) : piece_copy(akey, &w, false);
		if (rc == -DER_CSUM && !least) {
			damaged_end = piece.rx_idx + piece.rx_nr;
			rc = 0;
		} else {
			piece.rx_idx += piece.rx_nr;
		}
	}
	return rc;
}

/** A write of sealed values is listed chunk by chunk. Returns how many entries from @first on can be asked for at once. */
static uint32_t
parcels_adjoining(const struct obj_enum_out *out, uint32_t first)
{
	const daos_recx_t *recxs = out->recxs.v;
	uint64_t           rec_nr_max = records_at_once(out->rsize);
	uint32_t           end = first + 1;

	while (end < out->recxs.nr && out->rsize > 0 && out->epochs.v[end] == out->epochs.v[first] &&
	       recxs[end].rx_idx == recxs[end - 1].rx_idx + recxs[end - 1].rx_nr &&
	       recxs[end].rx_idx + recxs[end].rx_nr - recxs[first].rx_idx <= rec_nr_max)
		end++;
	return end - first;
}

/** @nr entries from @first on, of which @w is the first. CSUM: no member has all of them whole. */
MAY_YIELD static int
parcels_copy(struct akey_copy *akey, struct vos_wanted w, const daos_recx_t *first, uint32_t nr)
{
	struct rebuild_copy *copy = akey->copy;
	daos_recx_t          recx = {first->rx_idx, first[nr - 1].rx_idx + first[nr - 1].rx_nr - first->rx_idx};

	w.oid = copy->to;
	w.iod.iod_recxs = &recx;
	copy->source.child->spc_pool->sp_copied_recs++;
	copy->record_nr++;
	return piece_copy(akey, &w, false);
}

static bool
is_punched_at(const struct rebuild_punches *punches, daos_epoch_t epoch)
{
	for (; punches != NULL; punches = punches->above)
		for (uint32_t i = 0; i < punches->nr; i++)
			if (punches->v[i] == epoch)
				return true;
	return false;
}

/** @code: as in struct vos_stretch. A transaction may have written a value and punched it: then no reader ever sees it. */
MAY_YIELD static int
value_copy(struct akey_copy *akey, struct vos_wanted w, uint32_t code)
{
	struct rebuild_copy *copy = akey->copy;
	bool                 shows = true;
	int                  rc = 0;

	w.oid = copy->from;
	if (w.iod.iod_size != 0 && is_punched_at(&akey->punches, w.epoch))
		rc = obj_peer_shows(&copy->source, &w, &shows);
	if (rc != 0 || !shows)
		return rc;
	w.oid = copy->to;
	copy->source.child->spc_pool->sp_copied_recs++;
	copy->record_nr++;
	if (code == 0)
		return pieces_copy(akey, w);
	return vos_obj_update_coded(copy->vos, w.oid, w.epoch, VOS_UPDATE_COPY | VOS_UPDATE_QUIET, &w.dkey, &w.iod, code);
}

/**
 * An extent that the source keeps for a snapshot was overwritten at @death, perhaps by a hole that is reclaimed there. So where it
 * is still alive here at that epoch, a hole is put. If data overwrote it, that is copied later, and of one epoch the last one
 * counts.
 */
MAY_YIELD static int
death_copy(struct rebuild_copy *copy, struct vos_wanted w, daos_epoch_t death)
{
	struct vos_wanted hole = w;
	daos_recx_t       part = {0};
	int               rc = 0;

	if (death == 0 || w.iod.iod_recxs == NULL || death > copy->epoch || w.iod.iod_size == 0 || D_PLANTED(D_PLANTED_NO_HOLES))
		return 0;
	hole.epoch = death;
	hole.iod.iod_size = 0;
	hole.iod.iod_recxs = &part;
	while (rc == 0 && (rc = vos_extent_find_alive(copy->vos, &w, death, &part)) == 0 && part.rx_nr > 0)
		rc = value_store(copy, &hole, NULL);
	return rc;
}

/* ---- comparing ---- */

static int
own_cb(const struct vos_iter_entry *ent, void *arg)
{
	struct version version = {
		.epoch = ent->epoch, .death = ent->death, .recx = ent->recx, .rsize = ent->rsize, .code = ent->code};

	return rebuild_array_add(arg, &version, sizeof(version));
}

MAY_YIELD static int
own_list(struct akey_copy *akey, bool is_array, struct rebuild_array *list)
{
	struct vos_iter_param param = {.cont = akey->copy->vos,
				       .oid = akey->copy->to,
				       .dkey = akey->wanted.dkey,
				       .akey = akey->wanted.iod.iod_name,
				       .epoch = akey->copy->epoch,
				       .epoch_lo = akey->copy->since,
				       .reverse = is_array};
	int rc = vos_iterate(&param, is_array ? VOS_ITER_RECX_ALL : VOS_ITER_SINGLE_ALL, &(daos_anchor_t){0}, own_cb, list);

	if (list->nr > 0)
		qsort(list->v, list->nr, sizeof(struct version), version_cmp);
	return rc;
}

static struct version
version_in(const struct obj_enum_out *out, uint32_t idx)
{
	return (struct version){.epoch = out->epochs.v[idx],
				.death = idx < out->deaths.nr ? out->deaths.v[idx] : 0,
				.recx = out->recxs.v[idx],
				.rsize = out->rsize,
				.code = out->code};
}

/** Copies entry @idx of the source's list, and perhaps some that follow it. Those before *@copied_end are done. */
MAY_YIELD static int
entry_copy(struct akey_copy *akey, const struct obj_enum_out *out, uint32_t idx, uint32_t *copied_end)
{
	struct version    version = version_in(out, idx);
	struct vos_wanted wanted = wanted_of(akey, &version, &version.recx);
	uint32_t          nr = 1;
	int               rc;

	if (!D_PLANTED(D_PLANTED_COPIED_AGAIN) && gap_find(&akey->own, &version, version.recx.rx_idx).rx_nr == 0)
		return 0;
	if (akey->prunes && akey->content == CONTENT_UNKNOWN && may_be_merged(akey, &version)) {
		akey->content = rebuild_akey_compare(akey->copy, &wanted) ? CONTENT_EQUAL : CONTENT_DIFFERS;
		if (akey->content == CONTENT_EQUAL)
			return 0;
	}
	if (has_parcels(akey->copy, akey->copy->to) && wanted.iod.iod_recxs != NULL &&
	    !is_punched_at(&akey->punches, version.epoch))
		nr = parcels_adjoining(out, idx);
	rc = nr > 1 ? parcels_copy(akey, wanted, &out->recxs.v[idx], nr) : -DER_CSUM;
	if (rc == 0)
		*copied_end = idx + nr;
	return rc == -DER_CSUM ? value_copy(akey, wanted, version.code) : rc;
}

/** @version lies in a lost range of the source, so only its remnants can be read there. */
MAY_YIELD static int
remnants_copy(struct akey_copy *akey, const struct version *version)
{
	const struct vos_remnant *remnant;
	int                       rc = 0;

	for (size_t at = 0; rc == 0 && (remnant = rebuild_remnant_next(akey->copy, &akey->wanted, &at)) != NULL;) {
		struct version    part = version_within(version, &(daos_recx_t){remnant->lo, remnant->hi - remnant->lo}, 0);
		struct vos_wanted wanted = wanted_of(akey, &part, &part.recx);

		if (part.epoch != remnant->epoch || part.recx.rx_nr == 0 || !may_be_merged(akey, &part))
			continue;
		if (gap_find(&akey->own, &part, part.recx.rx_idx).rx_nr > 0)
			rc = value_copy(akey, wanted, 0);
		if (rc == 0)
			rc = death_copy(akey->copy, wanted, part.death);
		else if (rc == -DER_IO) /* A punch of the same epoch can hide it. The range then refuses these records here too. */
			rc = 0;
	}
	return rc;
}

MAY_YIELD static int
page_copy(struct akey_copy *akey, const struct obj_enum_out *out)
{
	uint32_t copied_end = 0;
	int      rc = out->epochs.nr == out->recxs.nr ? 0 : -DER_PROTO;

	for (uint32_t i = 0; i < out->recxs.nr && rc == 0 && akey->content != CONTENT_EQUAL; i++) {
		struct version version = version_in(out, i);

		/* A range names a whole akey, and must not cost its other stripes. The replicas say which cells count. */
		if (version.epoch <= akey->rights.lost_epoch && !uoid_has_cells(akey->copy->to.id_shard)) {
			rc = remnants_copy(akey, &version);
			continue;
		}
		if (i >= copied_end)
			rc = entry_copy(akey, out, i, &copied_end);
		if (rc == 0 && akey->prunes)
			rc = rebuild_array_add(&akey->theirs, &version, sizeof(version));
		else if (rc == 0)
			rc = death_copy(akey->copy, wanted_of(akey, &version, &version.recx), version.death);
	}
	return rc;
}

/** Removes the local versions from @first on that have epochs below the source's next one. Returns how many those are. */
MAY_YIELD static size_t
epochs_prune(struct akey_copy *akey, size_t first, int *rc)
{
	const struct version *own = akey->own.v, *theirs = akey->theirs.v;
	const struct version *next = akey->theirs.nr == 0 ? NULL : version_from(&akey->theirs, own[first].epoch, 0);
	daos_epoch_t          below = next == NULL || next == theirs + akey->theirs.nr ? DAOS_EPOCH_MAX : next->epoch;
	struct vos_surplus    surplus = {.oid = akey->copy->to, .dkey = &akey->wanted.dkey, .akey = &akey->wanted.iod.iod_name};
	size_t                end = first;

	surplus.kind = VOS_SURPLUS_VALUES;
	while (end < akey->own.nr && own[end].epoch < below)
		end++;
	if (end > first) {
		surplus.lo = own[first].epoch;
		surplus.hi = own[end - 1].epoch;
		*rc = rebuild_discard(akey->copy->round, akey->copy->vos, &surplus);
	}
	return end - first;
}

/**
 * Removes the parts of a local extent that the source does not have at that epoch. The source may have reclaimed them. Or it has
 * their bytes at older epochs, because only the local aggregation has merged the extents. So a hole must not take their place.
 */
MAY_YIELD static int
extent_trim(struct akey_copy *akey, const struct version *own)
{
	int rc = 0;

	if (akey->wanted.iod.iod_type != DAOS_IOD_ARRAY || own->rsize == 0 || D_PLANTED(D_PLANTED_UNCLEAN))
		return 0;
	for (daos_recx_t gap = gap_find(&akey->theirs, own, own->recx.rx_idx); gap.rx_nr > 0 && rc == 0;
	     gap = gap_find(&akey->theirs, own, end_of(&gap))) {
		struct vos_wanted wanted = wanted_of(akey, own, &gap);

		rc = rebuild_round_is_over(akey->copy->round) ? -DER_AGAIN
							      : vos_extent_discard(akey->copy->vos, &wanted, own->code);
	}
	return rc;
}

/** Is a part of the local extent @own overwritten only here? The source names the death of an extent if its cause may be gone. */
static bool
is_buried(const struct akey_copy *akey, const struct version *own)
{
	const struct version *first = akey->theirs.v, *end = first + akey->theirs.nr;
	const struct version *at = version_from(&akey->theirs, own->death, 0);

	if (own->rsize == 0 || own->death > akey->copy->epoch || is_punched_at(&akey->punches, own->death) ||
	    (at < end && at->epoch == own->death))
		return false;
	at = version_from(&akey->theirs, own->epoch, own->recx.rx_idx);
	if (at > first && at[-1].epoch == own->epoch)
		at--;
	for (; at < end && at->epoch == own->epoch && at->recx.rx_idx < end_of(&own->recx); at++)
		if (end_of(&at->recx) > own->recx.rx_idx && at->rsize != 0 && (at->death == 0 || at->death > own->death))
			return true;
	return false;
}

/**
 * After a rollback or an accepted loss, the source can lack writes of the local shard. A local extent that a snapshot keeps then
 * lives longer at the source. If the write that replaced it is reclaimed, there is nothing to remove that would uncover the extent.
 */
MAY_YIELD static int
buried_revive(struct akey_copy *akey)
{
	struct rebuild_array own = {0};
	int                  rc = own_list(akey, true, &own);

	for (size_t i = 0; i < own.nr && rc == 0; i++) {
		struct version   *version = (struct version *)own.v + i;
		struct vos_wanted extent = wanted_of(akey, version, &version->recx);

		if (is_buried(akey, version))
			rc = vos_extent_revive(akey->copy->vos, &extent);
	}
	free(own.v);
	return rc;
}

static bool
is_refused(const struct akey_copy *akey, const struct version *part)
{
	const struct version *refused = akey->refused.v;

	for (size_t i = 0; i < akey->refused.nr; i++)
		if (refused[i].epoch == part->epoch && version_within(part, &refused[i].recx, 0).recx.rx_nr == part->recx.rx_nr)
			return true;
	return false;
}

/** No local bytes are removed, or stay hidden, in favour of a lost block, unless the members have refused them. */
static void
prune_check_losses(const struct akey_copy *akey)
{
	const struct version *own = akey->own.v;
	const daos_recx_t    *lost = akey->lost.v;

	for (size_t k = 0; k < akey->lost.nr; k++) {
		for (size_t i = 0; i < akey->own.nr; i++) {
			struct version part = version_within(&own[i], &lost[k], 0);

			D_ASSERT(!may_be_merged(akey, &part) || part.recx.rx_nr == 0 || is_refused(akey, &part));
		}
	}
}

/** Removing a version uncovers those below it, so the holes above the versions that snapshots keep are put in last. */
MAY_YIELD static int
versions_prune(struct akey_copy *akey)
{
	struct version *theirs = akey->theirs.v;
	int             rc = 0;

	prune_check_losses(akey);
	if (akey->theirs.nr > 0)
		qsort(theirs, akey->theirs.nr, sizeof(*theirs), version_cmp);
	for (size_t i = 0, nr; i < akey->own.nr && rc == 0; i += MAX_OF(nr, (size_t)1)) {
		nr = epochs_prune(akey, i, &rc);
		if (nr == 0)
			rc = extent_trim(akey, (const struct version *)akey->own.v + i);
	}
	if (rc == 0 && akey->wanted.iod.iod_type == DAOS_IOD_ARRAY && akey->theirs.nr > 0)
		rc = buried_revive(akey);
	for (size_t i = 0; i < akey->theirs.nr && rc == 0; i++)
		rc = death_copy(akey->copy, wanted_of(akey, &theirs[i], &theirs[i].recx), theirs[i].death);
	return rc;
}

/** An akey holds either single values or an array. The source's may have been reclaimed, and written again as the other kind. */
MAY_YIELD static int
other_kind_remove(struct akey_copy *akey, bool is_array)
{
	struct rebuild_array other = {0};
	struct vos_surplus   all = {.oid = akey->copy->to, .dkey = &akey->wanted.dkey, .akey = &akey->wanted.iod.iod_name};
	int                  rc = own_list(akey, !is_array, &other);

	all.hi = akey->copy->epoch;
	if (rc == 0 && other.nr > 0)
		rc = rebuild_discard(akey->copy->round, akey->copy->vos, &all);
	free(other.v);
	return rc;
}

MAY_YIELD static int
versions_next(struct akey_copy *akey, daos_anchor_t *anchor, crt_rpc_t **ret_rpc)
{
	bool is_array = akey->wanted.iod.iod_type == DAOS_IOD_ARRAY;

	return rebuild_list_next(akey->copy, is_array ? OBJ_OPC_ENUM_RECX : OBJ_OPC_ENUM,
				 is_array ? OBJ_RF_REVERSE : OBJ_RF_SINGLES, &akey->wanted.dkey, &akey->wanted.iod.iod_name, anchor,
				 ret_rpc);
}

/** Lists the versions of an old copy for may_mark_lost(). */
MAY_YIELD static int
theirs_list(struct akey_copy *akey)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		const struct obj_enum_out *out;
		crt_rpc_t                 *rpc;

		rc = versions_next(akey, &anchor, &rpc);
		if (rc != 0)
			break;
		out = rpc->cr_output;
		rc = out->epochs.nr == out->recxs.nr ? 0 : -DER_PROTO;
		for (uint32_t i = 0; i < out->recxs.nr && rc == 0; i++) {
			struct version version = version_in(out, i);

			rc = rebuild_array_add(&akey->theirs, &version, sizeof(version));
		}
		crt_req_decref(rpc);
	}
	if (akey->theirs.nr > 0)
		qsort(akey->theirs.v, akey->theirs.nr, sizeof(struct version), version_cmp);
	return daos_rc_is_damage(rc) ? 0 : rc; /* The copy itself takes what comes before that error. */
}

MAY_YIELD int
rebuild_akey_copy(struct rebuild_copy *copy, const daos_key_t *dkey, const struct rebuild_key *key,
		  const struct rebuild_punches *above)
{
	struct akey_copy akey = {
		.copy = copy, .punches = {above, key->punches, key->punch_nr}, .wanted = {.cont = copy->cont, .dkey = *dkey}};
	daos_anchor_t anchor = {0};
	int           rc = 0;

	akey.rights = rebuild_rights_of(copy, dkey, &key->key);
	if (!akey.rights.copies)
		return 0;
	akey.wanted.iod =
		(daos_iod_t){.iod_name = key->key, .iod_type = key->is_array ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE, .iod_nr = 1};
	if (copy->mode != REBUILD_FRESH)
		rc = own_list(&akey, key->is_array, &akey.own);
	if (rc == 0 && copy->mode == REBUILD_COMPARE && akey.rights.prunes && akey.own.nr == 0)
		rc = other_kind_remove(&akey, key->is_array);
	akey.prunes = copy->mode == REBUILD_COMPARE && akey.rights.prunes && akey.own.nr > 0;
	if (rc == 0 && copy->round->salvages && copy->round->gives_up && !akey.prunes && akey.own.nr > 0)
		rc = theirs_list(&akey);
	if (rc == 0)
		rc = rebuild_punches_copy(copy, key, dkey, &key->key);
	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF && akey.content != CONTENT_EQUAL) {
		crt_rpc_t *rpc;

		rc = versions_next(&akey, &anchor, &rpc);
		if (rc == 0) {
			rc = page_copy(&akey, rpc->cr_output);
			crt_req_decref(rpc);
		} else if (may_mark_lost(&akey, &akey.wanted) || !copy->round->gives_up) {
			rc = rebuild_lost_unlisted(copy, &(struct rebuild_unlisted){dkey, &key->key, key->newest}, rc);
		}
	}
	if (rc == 0 && akey.prunes && akey.content != CONTENT_EQUAL)
		rc = versions_prune(&akey);
	if (rc == 0)
		rc = rebuild_change_copy(copy, dkey, &key->key, key->newest);
	free(akey.own.v);
	free(akey.theirs.v);
	free(akey.lost.v);
	free(akey.refused.v);
	return rc;
}

MAY_YIELD int
rebuild_punches_copy(struct rebuild_copy *copy, const struct rebuild_key *of, const daos_key_t *dkey, const daos_key_t *akey)
{
	int rc = 0;

	/* A later punch has come from its client, perhaps with values behind it that a copy of the punch would hide. */
	for (uint32_t i = 0; i < of->punch_nr && rc == 0; i++)
		if (of->punches[i] >= copy->since && of->punches[i] <= copy->epoch)
			rc = vos_obj_punch(copy->vos, copy->to, of->punches[i], VOS_UPDATE_COPY, dkey, akey != NULL, akey);
	return rc;
}
