/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Lost ranges (vos/vos_lost.h) in a round of copying.
 *
 *  1. A source that has such ranges lists its shards only for a target that has fetched them.
 *  2. Before it copies anything, that target stores the ranges of its leaders as its own, unless it has their keys.
 *  3. No copy removes anything in a range of its source.
 *  4. The target then copies each of its own ranges from all full members. What all of them have lost stays lost.
 *  5. It tells the sources whose lost keys it has, and they ask for a resync.
 *
 * In a shard without a data tier, a range also stands for cells that a copy could not reconstruct.
 * After an accepted loss, one stands for the keys of an old copy that its source could not list.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "pool/pool_lost_keys.h"
#include "rebuild/rebuild_copy.h"

#define REPLY_NR     128u
#define CELLS_NR_MAX 8u /**< The ranges that one round adds to an object. Each change logs all of them. */
#define OBJECT_BYTES offsetof(struct vos_lost_range, span) /**< They name the object, and order the lists. */

/* ---- the source ---- */

int
rebuild_lost_load(struct rebuild_round *round)
{
	int rc = round->lost.nr > 0 ? 0 : vos_lost_get_all(round->child->spc_vos, &round->lost);

	for (size_t i = 0; i < round->lost.nr && rc == 0; i++)
		rc = round->lost.v[i].found_epoch > round->epoch ? -DER_EP_OLD : 0;
	if (rc != 0)
		round->lost.nr = 0;
	return rc;
}

static int
ranges_reply(const struct vos_lost_list *lost, uint64_t first, crt_rpc_t *rpc)
{
	size_t bytes = first < lost->nr ? MIN_OF(lost->nr - first, (uint64_t)REPLY_NR) * sizeof(*lost->v) : 0;
	void  *buf;

	if (bytes == 0)
		return 0;
	buf = crt_req_alloc(rpc, bytes);
	if (buf == NULL)
		return -DER_NOMEM;
	d_iov_set(&((struct rebuild_lost_out *)rpc->cr_output)->ranges, memcpy(buf, lost->v + first, bytes), bytes);
	return 0;
}

MAY_YIELD void
rebuild_lost_handler(crt_rpc_t *rpc)
{
	const struct rebuild_lost_in *in = rpc->cr_input;
	struct rebuild_round         *round;
	int                           rc = rebuild_round_of(rpc, &round);

	if (rc == 0) {
		if (in->has_keys)
			rc = ds_pool_child_lost_keys(round->child);
		else
			rc = rebuild_lost_load(round) ?: ranges_reply(&round->lost, in->first, rpc);
		rebuild_round_put(round);
	}
	((struct rebuild_lost_out *)rpc->cr_output)->rc = rc;
	(void)!crt_reply_send(rpc);
}

/* ---- the ranges of the sources ---- */

int
rebuild_lost_unpack(struct vos_lost_list *lost, const d_iov_t *ranges)
{
	struct vos_lost_range range;
	int                   rc = ranges->iov_len % sizeof(range) == 0 ? 0 : -DER_PROTO;

	for (size_t off = 0; off < ranges->iov_len && rc == 0; off += sizeof(range)) {
		memcpy(&range, (const char *)ranges->iov_buf + off, sizeof(range));
		if (lost->nr > 0 && memcmp(&lost->v[lost->nr - 1], &range, OBJECT_BYTES) > 0)
			return -DER_PROTO;
		rc = vos_lost_list_add(lost, &range);
	}
	return rc;
}

MAY_YIELD static int
source_ask(struct rebuild_round *round, uint32_t id, bool has_keys)
{
	struct vos_lost_list    *lost = &round->work.sources[id].lost;
	struct rebuild_lost_out *out;
	struct rebuild_lost_in  *in;
	crt_rpc_t               *rpc;
	int                      rc = rebuild_request(round, id, REBUILD_LOST, &rpc);

	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	out = rpc->cr_output;
	in->first = lost->nr;
	in->has_keys = has_keys;
	rc = dss_rpc_send(rpc) ?: out->rc;
	if (rc == 0 && !has_keys)
		rc = rebuild_lost_unpack(lost, &out->ranges);
	crt_req_decref(rpc);
	return rc;
}

MAY_YIELD int
rebuild_lost_fetch(struct rebuild_round *round, uint32_t id)
{
	struct vos_lost_list *lost = &round->work.sources[id].lost;
	int                   rc = 0;

	lost->nr = 0;
	for (size_t asked_nr = 0; rc == 0 && lost->nr == asked_nr; asked_nr += REPLY_NR)
		rc = source_ask(round, id, false);
	if (rc != 0)
		lost->nr = 0;
	return rc == -DER_UNREG ? -DER_DATA_LOSS : rc;
}

int
rebuild_lost_judge(struct rebuild_round *round, int rc)
{
	if (rc != -DER_EP_OLD)
		return rc;
	if (!rebuild_round_is_over(round))
		round->child->spc_pool->sp_round_ended = pool_map_version(round->map);
	return -DER_AGAIN;
}

/** Borrows the ranges from @first on that begin with the same @bytes as @like. */
static struct vos_lost_list
run_at(const struct vos_lost_list *all, size_t first, const struct vos_lost_range *like, size_t bytes)
{
	size_t end = first;

	while (end < all->nr && memcmp(&all->v[end], like, bytes) == 0)
		end++;
	return (struct vos_lost_list){end > first ? all->v + first : NULL, end - first};
}

struct vos_lost_list
rebuild_lost_of(const struct rebuild_round *round, const struct rebuild_entry *entry)
{
	const struct vos_lost_list *all = &round->work.sources[entry->source].lost;
	struct vos_lost_range       like = {.oid = entry->oid};
	size_t                      lo = 0, hi = all->nr, bytes = OBJECT_BYTES;

	uuid_copy(like.cont, entry->cont);
	like.oid.id_shard = entry->from;
	if (entry->is_own && uoid_has_cells(entry->from)) /* The entry does not name the source's slot. */
		bytes = offsetof(struct vos_lost_range, oid.id_shard);
	while (lo < hi) {
		size_t mid = lo + (hi - lo) / 2;

		if (memcmp(&all->v[mid], &like, bytes) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return run_at(all, lo, &like, bytes);
}

/* ---- what a copy may do ---- */

/** The latest epoch of the @ranges that overlap @span, or 0. */
static daos_epoch_t
overlap_epoch(const struct vos_lost_list *ranges, const struct vos_span *span)
{
	daos_epoch_t epoch = 0;

	for (size_t i = 0; i < ranges->nr; i++)
		if (vos_span_overlaps(&ranges->v[i].span, span))
			epoch = MAX_OF(epoch, ranges->v[i].epoch ?: 1);
	return epoch;
}

static bool
is_covered(const struct vos_lost_list *ranges, const struct vos_span *span, daos_epoch_t epoch)
{
	for (size_t i = 0; i < ranges->nr; i++)
		if (ranges->v[i].epoch >= epoch && vos_span_contains(&ranges->v[i].span, span))
			return true;
	return false;
}

/** Does one of @ranges refuse each read that @range refuses? */
static bool
is_implied(const struct vos_lost_list *ranges, const struct vos_lost_range *range)
{
	for (size_t i = 0; i < ranges->nr; i++) {
		const struct vos_lost_range *other = &ranges->v[i];
		bool implies = other->epoch >= range->epoch && vos_span_contains(&other->span, &range->span);

		/* A target that has missed a write may have an outdated remnant, unless no lost version is later. */
		for (size_t k = 0; k < VOS_REMNANT_NR && implies; k++)
			implies = other->remnants[k].epoch >= range->epoch || vos_lost_has_remnant(range, &other->remnants[k]);
		if (implies)
			return true;
	}
	return false;
}

/** Does each of the @ranges that overlap @span let @remnant be read? */
static bool
is_spared(const struct vos_lost_list *ranges, const struct vos_span *span, const struct vos_remnant *remnant)
{
	for (size_t i = 0; i < ranges->nr; i++)
		if (vos_span_overlaps(&ranges->v[i].span, span) && remnant->epoch <= ranges->v[i].epoch &&
		    !vos_lost_has_remnant(&ranges->v[i], remnant))
			return false;
	return true;
}

const struct vos_remnant *
rebuild_remnant_next(const struct rebuild_copy *copy, const struct vos_wanted *akey, size_t *at)
{
	struct vos_span span;

	vos_span_of(copy->to, &akey->dkey, &akey->iod.iod_name, &span);
	while (copy->only != NULL && *at < copy->lost.nr * VOS_REMNANT_NR) {
		const struct vos_lost_range *range = &copy->lost.v[*at / VOS_REMNANT_NR];
		const struct vos_remnant    *remnant = &range->remnants[(*at)++ % VOS_REMNANT_NR];

		if (remnant->lo < remnant->hi && vos_span_overlaps(&range->span, &span) &&
		    remnant->epoch <= overlap_epoch(copy->only, &span) && is_spared(&copy->lost, &span, remnant))
			return remnant;
	}
	return NULL;
}

struct rebuild_rights
rebuild_rights_of(const struct rebuild_copy *copy, const daos_key_t *dkey, const daos_key_t *akey)
{
	struct rebuild_rights rights = {.copies = true, .prunes = true};
	struct vos_span       span;

	if (copy->lost.nr == 0 && copy->only == NULL)
		return rights;
	vos_span_of(copy->to, dkey, akey, &span);
	rights.lost_epoch = overlap_epoch(&copy->lost, &span);
	rights.copies = copy->only == NULL || overlap_epoch(copy->only, &span) != 0;
	rights.prunes = rights.lost_epoch == 0 && (copy->only == NULL || is_covered(copy->only, &span, 0));
	return rights;
}

/* ---- taking over the ranges of the leaders ---- */

/**
 * The target has all writes before @since. After a migration, nobody knows that epoch. Only a range that stands for one write
 * can then be compared.
 */
static bool
has_keys_of(const struct rebuild_round *round, const struct vos_lost_range *range, daos_epoch_t since)
{
	struct vos_pool *pool = round->child->spc_vos;
	struct vos_cont *vos;
	bool             matches;

	if (range->epoch < since)
		return true;
	if (pool_map_target(round->map, round->self)->status != PO_COMP_ST_UP || vos_cont_open(pool, range->cont, &vos) != 0)
		return false;
	matches = vos_lost_parent_matches(vos, range);
	vos_cont_close(vos);
	return matches;
}

MAY_YIELD static int
shard_inherit(struct rebuild_round *round, const struct vos_lost_list *theirs, daos_unit_oid_t oid, daos_epoch_t since)
{
	struct vos_lost_list own = {0};
	int                  rc = vos_lost_get(round->child->spc_vos, theirs->v->cont, oid, &own);
	size_t               had_nr = own.nr;
	bool                 lacks_more = false; /* Other remnants are no reason for a further resync. */

	for (size_t i = 0; i < theirs->nr && rc == 0; i++) {
		struct vos_lost_range range = theirs->v[i];

		range.oid = oid;
		if (is_implied(&own, &range) || has_keys_of(round, &range, since))
			continue;
		lacks_more |= !is_covered(&own, &range.span, range.epoch);
		rc = vos_lost_list_add(&own, &range);
	}
	if (rc == 0 && own.nr > had_nr)
		rc = vos_lost_set(round->child->spc_vos, theirs->v->cont, oid, &own);
	if (rc == 0 && lacks_more)
		rc = ds_pool_child_lost_keys(round->child);
	free(own.v);
	return rc;
}

/** The source may have lost the whole object, so the layout tells whether this target needs it, and not the source's list. */
MAY_YIELD static int
object_inherit(struct rebuild_round *round, uint32_t id, const struct vos_lost_list *theirs, daos_epoch_t since)
{
	struct rebuild_list needs = {0};
	struct pl_layout   *lo = NULL;
	int                 rc = pl_obj_layout(round->map, theirs->v->oid.id_pub, &lo);

	if (rc == 0)
		rc = rebuild_shard_judge(round, lo, (struct rebuild_entry){.oid = theirs->v->oid, .source = id}, NULL, round->self,
					 &needs);
	for (size_t i = 0; i < needs.items.nr && rc == 0; i++) {
		const struct rebuild_entry *need = &((const struct rebuild_item *)needs.items.v)[i].entry;

		rc = need->is_own ? 0 : shard_inherit(round, theirs, need->oid, since);
	}
	rebuild_list_fini(&needs);
	free(lo);
	return rc;
}

MAY_YIELD int
rebuild_lost_inherit(struct rebuild_round *round, uint32_t id, daos_epoch_t since)
{
	const struct vos_lost_list *all = &round->work.sources[id].lost;
	struct vos_lost_list        theirs;
	int                         rc = 0;

	for (size_t i = 0; i < all->nr && rc == 0; i += theirs.nr) {
		theirs = run_at(all, i, &all->v[i], OBJECT_BYTES);
		rc = object_inherit(round, id, &theirs, since);
	}
	return rc;
}

/* ---- cells that cannot be reconstructed ---- */

/** Merges @range into one with the same keys, so that repeated attempts do not add up. */
static int
cells_range_add(struct vos_lost_list *list, const struct vos_lost_range *range)
{
	for (size_t i = 0; i < list->nr; i++) {
		if (memcmp(&list->v[i].span, &range->span, sizeof(range->span)) != 0)
			continue;
		list->v[i].epoch = MAX_OF(list->v[i].epoch, range->epoch);
		list->v[i].found_epoch = MAX_OF(list->v[i].found_epoch, range->found_epoch);
		return 0;
	}
	return vos_lost_list_add(list, range);
}

/** Has this round already stored a range that says as much as @range? */
static bool
cells_are_noted(const struct vos_lost_list *list, const struct vos_lost_range *range)
{
	for (size_t i = 0; i < list->nr; i++)
		if (list->v[i].found_epoch == range->found_epoch &&
		    is_covered(&(struct vos_lost_list){&list->v[i], 1}, &range->span, range->epoch))
			return true;
	return false;
}

/** If this round has too many ranges, one span replaces all of them. That costs no read, because reads of cells ignore ranges. */
static void
cells_ranges_limit(struct vos_lost_list *list, struct vos_lost_range wide)
{
	size_t found_nr = 0, left_nr = 0;

	for (const struct vos_lost_range *range = list->v; range < list->v + list->nr; range++) {
		if (range->found_epoch != wide.found_epoch)
			continue;
		found_nr++;
		wide.epoch = MAX_OF(wide.epoch, range->epoch);
		if (memcmp(&range->span.lo, &wide.span.lo, sizeof(wide.span.lo)) < 0)
			wide.span.lo = range->span.lo;
		if (memcmp(&range->span.hi, &wide.span.hi, sizeof(wide.span.hi)) > 0)
			wide.span.hi = range->span.hi;
	}
	if (found_nr <= CELLS_NR_MAX)
		return;
	for (size_t i = 0; i < list->nr; i++)
		if (!is_covered(&(struct vos_lost_list){&wide, 1}, &list->v[i].span, list->v[i].epoch))
			list->v[left_nr++] = list->v[i];
	list->v[left_nr] = wide;
	list->nr = left_nr + 1;
}

MAY_YIELD int
rebuild_lost_cells(struct rebuild_copy *copy, const struct vos_wanted *cells)
{
	struct ds_pool_child *child = copy->round->child;
	struct vos_lost_range range = {.oid = copy->to, .epoch = cells->epoch, .found_epoch = copy->epoch};
	struct vos_lost_list  own = {0};
	int                   rc = vos_lost_get(child->spc_vos, copy->cont, copy->to, &own);
	bool                  is_new;

	uuid_copy(range.cont, copy->cont);
	vos_span_of(copy->to, &cells->dkey, &cells->iod.iod_name, &range.span);
	is_new = !is_covered(&own, &range.span, range.epoch); /* An old range must not cause one resync after the other. */
	if (rc == 0 && !cells_are_noted(&own, &range) && (rc = cells_range_add(&own, &range)) == 0) {
		cells_ranges_limit(&own, range);
		rc = vos_lost_set(child->spc_vos, copy->cont, copy->to, &own);
	}
	free(own.v);
	return rc == 0 && is_new ? ds_pool_child_lost_keys(child) : rc;
}

/** Adds to @left the ranges that rebuild_lost_cells() has stored in this round for the object of @like. */
static int
cells_ranges_keep(const struct rebuild_round *round, const struct vos_lost_range *like, struct vos_lost_list *left)
{
	struct vos_lost_list stored = {0};
	int rc = uoid_has_cells(like->oid.id_shard) ? vos_lost_get(round->child->spc_vos, like->cont, like->oid, &stored) : 0;

	for (size_t i = 0; i < stored.nr && rc == 0; i++)
		if (stored.v[i].found_epoch == round->epoch)
			rc = cells_range_add(left, &stored.v[i]);
	free(stored.v);
	return rc;
}

/* ---- lists of an old copy that cannot be read ---- */

static void
span_of_key(const struct rebuild_copy *copy, const struct rebuild_unlisted *keys, const daos_key_t *key, struct vos_span *ret_span)
{
	vos_span_of(copy->to, keys->dkey ?: key, keys->dkey == NULL ? NULL : key, ret_span);
}

void
rebuild_lost_listed(const struct rebuild_copy *copy, struct rebuild_unlisted *keys, const daos_key_t *key)
{
	struct vos_span span;

	if (!copy->round->gives_up)
		return;
	span_of_key(copy, keys, key, &span);
	keys->from = span.lo;
	(keys->dkey == NULL ? keys->from.dkey : keys->from.akey)[VOS_POS_BYTES - 1]++; /* That byte is 0, or a length. */
}

struct unlisted_search {
	const struct rebuild_copy     *copy;
	const struct rebuild_unlisted *keys;
};

static int
unlisted_cb(const struct vos_iter_entry *ent, void *arg)
{
	const struct unlisted_search *search = arg;
	struct vos_span               span;

	span_of_key(search->copy, search->keys, &ent->key, &span);
	return memcmp(&span.hi, &search->keys->from, sizeof(span.hi)) >= 0 ? -DER_EXIST : 0;
}

/** Errors: EXIST another copy has supplied one of @keys. The caller answers that question for versions. */
MAY_YIELD static int
unlisted_check(const struct rebuild_copy *copy, const struct rebuild_unlisted *keys)
{
	struct vos_iter_param param = {.cont = copy->vos, .oid = copy->to, .epoch = DAOS_EPOCH_MAX, .all = true};
	int                   rc;

	if (keys->akey != NULL)
		return 0;
	if (keys->dkey != NULL)
		param.dkey = *keys->dkey;
	rc = vos_iterate(&param, keys->dkey == NULL ? VOS_ITER_DKEY : VOS_ITER_AKEY, &(daos_anchor_t){0}, unlisted_cb,
			 &(struct unlisted_search){copy, keys});
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD int
rebuild_lost_unlisted(struct rebuild_copy *copy, const struct rebuild_unlisted *keys, int rc)
{
	struct ds_pool_child *child = copy->round->child;
	struct vos_lost_range range = {.oid = copy->to, .found_epoch = copy->epoch};
	struct vos_lost_list  own = {0};

	if (!copy->round->salvages || (rc != -DER_IO && rc != -DER_CSUM && rc != -DER_DF_INVAL))
		return rc;
	/* The first copy would drop a range of cells, because the other members have none. */
	if (!copy->round->gives_up || uoid_has_cells(copy->to.id_shard))
		return -DER_IO;
	uuid_copy(range.cont, copy->cont);
	range.epoch = MIN_OF(keys->newest ?: copy->epoch, copy->epoch); /* A later punch of the old copy then ends the range. */
	range.parent.level = keys->akey != NULL ? VOS_PARENT_AKEY : keys->dkey != NULL ? VOS_PARENT_DKEY : VOS_PARENT_OBJ;
	vos_span_of(copy->to, keys->dkey, keys->akey, &range.span);
	if (memcmp(&keys->from, &range.span.lo, sizeof(keys->from)) > 0)
		range.span.lo = keys->from;
	rc = unlisted_check(copy, keys) ?: vos_lost_get(child->spc_vos, copy->cont, copy->to, &own);
	if (rc == 0 && !is_covered(&own, &range.span, range.epoch))
		rc = vos_lost_list_add(&own, &range) ?: vos_lost_set(child->spc_vos, copy->cont, copy->to, &own);
	free(own.v);
	if (rc == 0)
		rc = ds_pool_child_lost_keys(child);
	return rc == 0 || rc == -DER_EXIST ? -DER_IO : rc;
}

/* ---- filling the own ranges ---- */

/** If the slots run out, the other target still serves its own remnants. */
static void
remnants_unite(struct vos_lost_range *range, const struct vos_lost_range *own, const struct vos_lost_range *theirs)
{
	memcpy(range->remnants, own->remnants, sizeof(range->remnants));
	for (size_t i = 0; i < VOS_REMNANT_NR; i++)
		(void)vos_lost_add_remnant(range, theirs->remnants[i]);
}

/** Reduces @own to the keys that are in @theirs too. */
static int
ranges_intersect(struct vos_lost_list *own, const struct vos_lost_list *theirs)
{
	struct vos_lost_list both = {0};
	int                  rc = 0;

	for (size_t i = 0; i < own->nr; i++) {
		for (size_t k = 0; k < theirs->nr && rc == 0; k++) {
			struct vos_lost_range range = own->v[i].epoch <= theirs->v[k].epoch ? own->v[i] : theirs->v[k];

			if (!vos_span_overlaps(&own->v[i].span, &theirs->v[k].span))
				continue;
			range.oid = own->v[i].oid;
			range.span = own->v[i].span;
			vos_span_clip(&range.span, &theirs->v[k].span);
			remnants_unite(&range, &own->v[i], &theirs->v[k]);
			if (!is_implied(&both, &range))
				rc = vos_lost_list_add(&both, &range);
		}
	}
	free(own->v);
	*own = both;
	return rc;
}

/** A cell that too few members have now may be reconstructed when the others are back, so its range stays until then. */
MAY_YIELD static int
members_copy(struct rebuild_round *round, const struct pl_layout *lo, struct rebuild_entry entry, struct vos_lost_list *own,
	     bool *ret_is_final)
{
	const struct pl_shard *members = &lo->shards[(size_t)uoid_grp(entry.oid.id_shard) * lo->grp_size];
	bool                   has_cells = uoid_has_cells(entry.oid.id_shard);
	int                    rc = 0;

	*ret_is_final = true;
	for (uint32_t slot = 0; slot < lo->grp_size && rc == 0; slot++) {
		const struct pl_shard *member = &members[slot];
		bool is_full = has_cells ? pl_shard_has_cells(lo, member) : member->keeps && pl_shard_is_full(lo, member);
		struct vos_lost_list theirs;

		if (has_cells && !is_full && slot != uoid_slot(entry.oid.id_shard))
			*ret_is_final = false;
		if (!is_full || own->nr == 0 || member->tgt_id == round->self || !rebuild_is_source(round, member->tgt_id))
			continue;
		entry.source = member->tgt_id;
		entry.from = has_cells ? uoid_of_cells(entry.oid, slot).id_shard : entry.oid.id_shard;
		theirs = rebuild_lost_of(round, &entry);
		rc = rebuild_ranges_copy(round, &entry, own) ?: ranges_intersect(own, &theirs);
	}
	return rc;
}

static bool
is_member(const struct rebuild_round *round, daos_unit_oid_t oid)
{
	struct dtx_group group;

	return dtx_group_find(round->child, oid.id_pub, oid.id_shard, &group) == 0 && group.member;
}

MAY_YIELD static int
object_fill(struct rebuild_round *round, const struct vos_lost_range *first)
{
	struct rebuild_entry entry = {.oid = first->oid};
	struct vos_lost_list own = {0};
	struct pl_layout    *lo = NULL;
	bool                 is_final = false;
	int                  rc = vos_lost_get(round->child->spc_vos, first->cont, first->oid, &own)
					  ?: pl_obj_layout(round->map, first->oid.id_pub, &lo);

	uuid_copy(entry.cont, first->cont);
	if (rc == 0 && uoid_grp(first->oid.id_shard) < lo->grp_nr &&
	    pl_group_state(lo, uoid_grp(first->oid.id_shard)) == PL_GROUP_ACTIVE)
		rc = members_copy(round, lo, entry, &own, &is_final);
	if (rc == 0 && rebuild_round_is_over(round))
		rc = -DER_AGAIN;
	if (rc == 0 && is_final)
		rc = cells_ranges_keep(round, first, &own) ?: vos_lost_set(round->child->spc_vos, first->cont, first->oid, &own);
	free(own.v);
	free(lo);
	return rc == -DER_NONEXIST ? 0 : rc; /* The container was destroyed. */
}

/** Does this target have a replica of keys that are in @theirs? @was_away: it returns, and not at its own request. */
static bool
can_supply(const struct rebuild_round *round, const struct vos_lost_list *theirs, bool was_away)
{
	struct vos_lost_list own = {0};
	bool                 can = false;

	for (size_t i = 0; i < theirs->nr && !can; i++, own.nr = 0) {
		const struct vos_lost_range *range = &theirs->v[i];

		if (!is_member(round, range->oid) || vos_lost_get(round->child->spc_vos, range->cont, range->oid, &own) != 0)
			continue;
		/* Two targets with lost cells must not make each other resync for ever. */
		can = uoid_has_cells(range->oid.id_shard) ? was_away || vos_pool_lost_nr(round->child->spc_vos) == 0
							  : !is_covered(&own, &range->span, 0);
	}
	free(own.v);
	return can;
}

MAY_YIELD int
rebuild_lost_fill(struct rebuild_round *round)
{
	struct vos_lost_list all = {0};
	bool                 has_asked = false, was_away;
	int                  rc = vos_lost_get_all(round->child->spc_vos, &all);

	for (size_t i = 0; i < all.nr && rc == 0; i += run_at(&all, i, &all.v[i], OBJECT_BYTES).nr)
		rc = is_member(round, all.v[i].oid) ? object_fill(round, &all.v[i]) : 0;
	if (all.nr > 0) {
		ds_cont_copied(round->child);
		rc = rc ?: ds_pool_child_asked_resync(round->child, &has_asked);
	}
	free(all.v);
	was_away = !has_asked && pool_map_target(round->map, round->self)->status == PO_COMP_ST_UP;
	for (uint32_t id = 0; id < pool_map_target_nr(round->map) && rc == 0; id++)
		if (id != round->self && can_supply(round, &round->work.sources[id].lost, was_away))
			rc = source_ask(round, id, true);
	return rc;
}
