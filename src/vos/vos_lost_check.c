/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Decides whether an answer depends on a lost range. The trees take writes in such a range as anywhere else. A punch or a value
 * that is later than the range's epoch replaces what was lost. Earlier versions in it may be outdated, so only its
 * remnants are returned.
 *
 * Cells need no check. Their readers ask for one epoch, and reconstruct a cell that is absent.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <endian.h>
#include <stdlib.h>
#include "base/log.h"
#include "vos/vos_lost_int.h"

enum level { LEVEL_OBJ, LEVEL_DKEY, LEVEL_AKEY, LEVEL_VALUE };

struct question {
	struct vos_cont  *cont;
	daos_epoch_t      epoch;
	const daos_key_t *dkey, *akey;
	enum level        level; /**< Above LEVEL_VALUE, it asks only which records of this level exist. */
	const daos_iod_t *iod;   /**< NULL, or the records that it asks for */
	bool              lists; /**< A list names each object or dkey that has a record and may exist. */
};

/** The records that hold all keys which both a question and a range concern. The others are NULL. */
struct path {
	struct vos_obj_df *obj;
	struct vos_key_df *dkey, *akey;
	struct vos_ver     above_dkey, punch;
};

/** The key @named, or else the only one from @lo to @hi. */
static struct vos_key_df *
key_find(const struct vos_pool *pool, struct vos_btree_df *keys, enum vos_key_kind kind, const daos_key_t *named, const uint8_t *lo,
	 const uint8_t *hi)
{
	struct vos_btree       tree = vos_key_tree(pool, keys);
	struct vos_key_probe   probe = {.buf = lo, .bytes = lo[VOS_POS_BYTES - 1], .kind = kind};
	struct vos_key_ent_df *ent;

	if (named != NULL)
		return vos_key_probe_init(&probe, kind, named) == 0 ? vos_key_find(pool, keys, &probe) : NULL;
	if (memcmp(lo, hi, VOS_POS_BYTES) != 0 || probe.bytes >= VOS_POS_BYTES)
		return NULL;
	memcpy(&probe.ord, lo, sizeof(probe.ord));
	probe.ord = be64toh(probe.ord);
	if (kind != VOS_KEY_HASH)
		return vos_key_find(pool, keys, &probe);
	probe.edge = -1;
	ent = vos_btree_probe(&tree, VOS_BTREE_GE, &probe, NULL);
	return ent != NULL && ent->ord == probe.ord ? vos_key_of(pool, ent) : NULL;
}

static struct path
path_find(const struct question *q, const struct vos_lost_range *range)
{
	const struct vos_pool *pool = q->cont->pool;
	const struct vos_span *span = &range->span;
	struct path            path = {.obj = vos_obj_find(pool, q->cont->df, &range->oid)};

	if (path.obj == NULL)
		return path;
	path.above_dkey = path.punch = vos_punch_seen(q->cont, &path.obj->inc, q->epoch, VOS_VER_NONE);
	path.dkey = key_find(pool, &path.obj->dkeys, vos_dkey_kind(range->oid), q->dkey, span->lo.dkey, span->hi.dkey);
	if (path.dkey == NULL)
		return path;
	path.punch = vos_punch_seen(q->cont, &path.dkey->inc, q->epoch, path.punch);
	path.akey = key_find(pool, &path.dkey->akeys, vos_akey_kind(range->oid), q->akey, span->lo.akey, span->hi.akey);
	if (path.akey != NULL)
		path.punch = vos_punch_seen(q->cont, &path.akey->inc, q->epoch, path.punch);
	return path;
}

static bool
extent_is_covered(const struct vos_evt *evt, const struct vos_view *view, const daos_recx_t *recx,
		  const struct vos_lost_range *range)
{
	struct vos_ext_list list = {0};
	uint64_t            nr = 0;
	int                 rc = vos_evt_fetch(evt, view, recx->rx_idx, recx->rx_idx + recx->rx_nr, UINT32_MAX, &list, NULL);

	for (uint32_t i = 0; i < list.nr; i++) {
		const struct vos_ext *ext = &list.exts[i];
		struct vos_remnant    needed = {ext->lo, ext->hi, ext->epoch, MIN_OF(view->epoch, DAOS_EPOCH_MAX - 1) + 1};

		if (ext->epoch > range->epoch || vos_lost_has_remnant(range, &needed))
			nr += ext->hi - ext->lo;
	}
	vos_ext_list_fini(&list);
	return rc == 0 && nr == recx->rx_nr;
}

/** Do the remnants of @range, and the values that are later than it, answer the question? */
static bool
is_answered(const struct question *q, const struct path *path, const struct vos_lost_range *range)
{
	struct vos_key_df *akey = path->akey;
	struct vos_view    view = vos_view_of(q->cont, q->epoch, path->punch);
	struct vos_evt     evt = vos_akey_evt(q->cont->pool, akey);

	if (akey->type != VOS_AKEY_ARRAY || q->level != LEVEL_VALUE)
		return vos_akey_visible(q->cont, akey, q->epoch, (struct vos_ver){.epoch = range->epoch + 1, .is_first = true});
	if (q->iod == NULL || q->iod->iod_type != DAOS_IOD_ARRAY || q->iod->iod_nr == 0 || q->iod->iod_recxs == NULL)
		return false;
	for (uint32_t i = 0; i < q->iod->iod_nr; i++)
		if (q->iod->iod_recxs[i].rx_nr > 0 && !extent_is_covered(&evt, &view, &q->iod->iod_recxs[i], range))
			return false;
	return true;
}

static bool
depends_on(const struct question *q, const struct vos_lost_range *range)
{
	struct path    path = path_find(q, range);
	struct vos_ver lost = {.epoch = range->epoch + 1, .is_first = true};

	if (path.punch.epoch > range->epoch || (path.akey != NULL && is_answered(q, &path, range)))
		return false;
	if (q->lists && (q->level == LEVEL_OBJ ? path.obj != NULL : q->level == LEVEL_DKEY && path.dkey != NULL))
		return false;
	if (q->level == LEVEL_OBJ)
		return path.obj == NULL || !vos_obj_visible(q->cont, path.obj, q->epoch);
	if (q->level != LEVEL_DKEY || path.dkey == NULL)
		return true;
	/* If the dkey's own record was lost, so were its punches. */
	return !vos_dkey_visible(q->cont, path.dkey, q->epoch, range->parent.level >= VOS_PARENT_DKEY ? path.above_dkey : lost);
}

/** @span NULL: all that the question names. */
static int
span_check(const struct question *q, daos_unit_oid_t oid, const struct vos_span *span)
{
	uint32_t                     nr;
	const struct vos_lost_range *ranges = vos_lost_find(q->cont->pool, q->cont->df->uuid, oid, &nr);
	struct vos_span              named;

	if (nr == 0 || uoid_has_cells(oid.id_shard))
		return 0;
	vos_span_of(oid, q->dkey, q->akey, &named);
	for (uint32_t i = 0; i < nr; i++)
		if (vos_span_overlaps(&ranges[i].span, span ?: &named) && depends_on(q, &ranges[i]))
			return -DER_IO;
	return 0;
}

int
vos_lost_check_all(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *dkey, const daos_key_t *akey)
{
	return span_check(&(struct question){cont, epoch, dkey, akey, LEVEL_VALUE}, oid, NULL);
}

int
vos_lost_check_dkeys(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t lo, uint64_t hi)
{
	struct vos_span span;

	vos_span_of(oid, NULL, NULL, &span);
	vos_pos_set(span.lo.dkey, &(struct vos_key_probe){.ord = lo});
	vos_pos_set(span.hi.dkey, &(struct vos_key_probe){.ord = hi});
	return span_check(&(struct question){cont, epoch, .level = LEVEL_VALUE}, oid, &span);
}

bool
vos_lost_find_end(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *akey, uint64_t *dkey,
		  struct vos_ext *ret_last)
{
	struct question              q = {cont, epoch, .level = LEVEL_VALUE};
	uint32_t                     nr;
	const struct vos_lost_range *ranges = vos_lost_find(cont->pool, cont->df->uuid, oid, &nr), *last = NULL;
	struct vos_span              span;
	struct path                  path;
	uint64_t                     ord;

	for (uint32_t i = 0; i < nr; i++)
		if ((last == NULL || memcmp(&ranges[i].span.hi, &last->span.hi, sizeof(span.hi)) > 0) && depends_on(&q, &ranges[i]))
			last = &ranges[i];
	if (last == NULL || last->rsize == 0 || last->epoch > epoch || cont->timeline.rollbacks.nr > 0)
		return false;
	for (uint32_t i = 0; i < nr; i++)
		if (&ranges[i] != last && vos_span_overlaps(&ranges[i].span, &last->span))
			return false;
	memcpy(&ord, last->span.hi.dkey, sizeof(ord));
	ord = be64toh(ord);
	vos_span_of(oid, &(daos_key_t){&ord, sizeof(ord), sizeof(ord)}, akey, &span);
	path = path_find(&q, last);
	if (ord < *dkey || !vos_span_contains(&span, &last->span) || path.punch.epoch != 0 ||
	    (path.akey != NULL && path.akey->inc.change_epoch > last->epoch))
		return false;
	*dkey = ord;
	*ret_last = (struct vos_ext){.lo = last->array_end - 1, .hi = last->array_end, .rsize = last->rsize};
	return true;
}

int
vos_lost_check_fetch(struct vos_cont *cont, const struct vos_cond *cond)
{
	int rc = 0;

	for (unsigned i = 0; i < cond->nr && rc == 0; i++) {
		struct question q = {cont, cond->epoch, cond->dkey, &cond->iods[i].iod_name, LEVEL_VALUE, &cond->iods[i]};

		rc = span_check(&q, cond->oid, NULL);
	}
	return rc;
}

int
vos_lost_check_conds(struct vos_cont *cont, const struct vos_cond *cond)
{
	struct question q = {cont, cond->epoch, cond->dkey, NULL, LEVEL_DKEY};
	bool            appends = (cond->flags & (VOS_UPDATE_AT_END | VOS_UPDATE_BEYOND)) != 0;
	int             rc = cond->flags & VOS_COND_DKEY ? span_check(&q, cond->oid, NULL) : 0;

	q.level = appends ? LEVEL_VALUE : LEVEL_AKEY;
	for (unsigned i = 0; i < cond->nr && rc == 0; i++) {
		q.akey = &cond->iods[i].iod_name;
		if (appends || (vos_cond_akey_flags(cond, i) & VOS_COND_AKEY))
			rc = span_check(&q, cond->oid, NULL);
	}
	return rc;
}

int
vos_lost_check_punch(const struct vos_punch *punch)
{
	struct question q = {punch->cont, punch->epoch, punch->dkey, NULL, punch->dkey == NULL ? LEVEL_OBJ : LEVEL_DKEY};
	int             rc = span_check(&q, punch->oid, NULL);

	q.level = LEVEL_AKEY;
	for (unsigned i = 0; i < punch->akey_nr && rc == 0 && (punch->flags & DAOS_COND_PUNCH); i++) {
		q.akey = &punch->akeys[i];
		rc = span_check(&q, punch->oid, NULL);
	}
	return rc;
}

/** Moves @at, which starts zeroed, to the next object of the container that has lost ranges. */
static bool
object_next(const struct vos_cont *cont, struct vos_lost_ent_df *at)
{
	struct vos_btree              tree = vos_lost_tree(cont->pool);
	const struct vos_lost_ent_df *ent;

	uuid_copy(at->cont, cont->df->uuid);
	ent = vos_btree_probe(&tree, at->nr == 0 ? VOS_BTREE_GE : VOS_BTREE_GT, at, NULL);
	if (ent == NULL || uuid_compare(ent->cont, at->cont) != 0)
		return false;
	*at = *ent;
	return true;
}

/** Checks the ranges of all objects that may have lost a version after @from. @query may be NULL. */
static int
cont_check(const struct question *q, daos_epoch_t from, const struct vos_changes_query *query)
{
	for (struct vos_lost_ent_df at = {0}; object_next(q->cont, &at);) {
		uint32_t                     nr;
		const struct vos_lost_range *ranges = vos_lost_find(q->cont->pool, at.cont, at.oid, &nr);

		if (uoid_has_cells(at.oid.id_shard) || (query != NULL && query->selects(at.oid, query->arg) == 0))
			continue;
		for (uint32_t i = 0; i < nr; i++)
			if (ranges[i].epoch > from && depends_on(q, &ranges[i]))
				return -DER_IO;
	}
	return 0;
}

/** A copy lists what is stored. It knows the ranges that were found before its epoch. */
static int
copy_check(const struct vos_iter_param *param)
{
	uint32_t                     nr;
	const struct vos_lost_range *ranges = vos_lost_find(param->cont->pool, param->cont->df->uuid, param->oid, &nr);

	for (uint32_t i = 0; i < nr; i++)
		if (ranges[i].found_epoch > param->epoch)
			return -DER_EP_OLD;
	return 0;
}

int
vos_lost_check_list(const struct vos_iter_param *param, enum vos_iter_type type)
{
	struct question q = {param->cont, param->epoch, .lists = true};

	if (type == VOS_ITER_SINGLE_ALL || type == VOS_ITER_RECX_ALL ||
	    (param->all && type != VOS_ITER_SINGLE && type != VOS_ITER_RECX))
		return type == VOS_ITER_OBJ ? 0 : copy_check(param);
	if (type == VOS_ITER_OBJ)
		return cont_check(&q, 0, NULL);
	if (type != VOS_ITER_DKEY && type != VOS_ITER_AKEY)
		return vos_lost_check_all(param->cont, param->oid, param->epoch, &param->dkey, &param->akey);
	if (param->takes_gaps)
		return 0;
	q.level = type == VOS_ITER_DKEY ? LEVEL_DKEY : LEVEL_AKEY;
	q.dkey = type == VOS_ITER_DKEY ? NULL : &param->dkey;
	return span_check(&q, param->oid, NULL);
}

int
vos_lost_check_changes(struct vos_cont *cont, daos_epoch_t from, const struct vos_changes_query *query)
{
	return cont_check(&(struct question){cont, query->to, .level = LEVEL_VALUE}, from, query);
}

/* ---- for aggregation and rebuild ---- */

bool
vos_lost_touches(const struct vos_cont *cont, daos_unit_oid_t oid, const struct vos_key_probe *dkey)
{
	uint32_t                     nr;
	const struct vos_lost_range *ranges = vos_lost_find(cont->pool, cont->df->uuid, oid, &nr);
	struct vos_span              span;

	vos_span_of(oid, dkey == NULL ? NULL : &(daos_key_t){(void *)dkey->buf, dkey->bytes, dkey->bytes}, NULL, &span);
	for (uint32_t i = 0; i < nr; i++)
		if (vos_span_overlaps(&ranges[i].span, &span))
			return true;
	return false;
}

bool
vos_lost_is_replaced(struct vos_cont *cont, const struct vos_lost_range *range, daos_epoch_t epoch)
{
	return !depends_on(&(struct question){cont, epoch, .level = LEVEL_VALUE}, range);
}

int
vos_lost_expire(struct vos_cont *cont, const struct vos_readers *readers, bool *ret_any)
{
	daos_epoch_t         oldest = vos_readers_first(readers, 0);
	struct vos_lost_list left = {0};
	int                  rc = 0;

	for (struct vos_lost_ent_df at = {0}; rc == 0 && object_next(cont, &at); left.nr = 0) {
		uint32_t                     nr;
		const struct vos_lost_range *ranges = vos_lost_find(cont->pool, at.cont, at.oid, &nr);

		for (uint32_t i = 0; i < nr && rc == 0; i++)
			if (!vos_lost_is_replaced(cont, &ranges[i], oldest) ||
			    !vos_lost_is_replaced(cont, &ranges[i], DAOS_EPOCH_MAX))
				rc = vos_lost_list_add(&left, &ranges[i]);
		if (rc != 0 || left.nr == nr)
			continue;
		*ret_any = true;
		rc = vos_lost_put(cont->pool, at.cont, at.oid, &left);
	}
	free(left.v);
	return rc;
}

bool
vos_lost_parent_matches(struct vos_cont *cont, const struct vos_lost_range *range)
{
	struct path              path = path_find(&(struct question){cont, DAOS_EPOCH_MAX}, range);
	const struct vos_key_df *key = path.akey;

	if (range->parent.change_epoch == 0 || key == NULL || key->type != VOS_AKEY_SINGLE)
		return false;
	/* An object notes the epochs of quiet changes only roughly. */
	if (path.obj == NULL || vos_inc_newest(&path.obj->inc) + (1ULL << VOS_INC_QUIET_SHIFT) <= range->epoch)
		return false;
	/* Before the loss was known, a copy or a client may have brought the newest change, and not the lost ones. */
	if (vos_pool_return_epoch(cont->pool) <= range->found_epoch &&
	    (path.obj->inc.change_epoch < range->parent.change_epoch ||
	     path.obj->inc.change_epoch >= vos_pool_return_epoch(cont->pool)))
		return false;
	return key->inc.change_epoch == range->parent.change_epoch && key->sv.cur.epoch == range->epoch;
}
