/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The newest change of an object as a snapshot sees it; file systems report that as the modification time. An object records only
 * its newest change of all. If that is later than the snapshot, the keys and values of an array tell which one came before.
 * The keys of other objects do not, because they count quiet changes too. For those, and for an array that is too large to search
 * without yielding, the answer is the snapshot's own epoch.
 *
 * An object whose newest write is hidden by a rollback counts as changed by that rollback.
 */
#include "vos/vos_internal.h"

#define SEARCH_CREDITS 4096u /**< keys and values that one search visits */

struct change_search {
	struct vos_cont *cont;
	struct vos_pool *pool;
	daos_epoch_t     snapshot;
	daos_epoch_t     newest; /**< found so far; not after the snapshot */
	uint32_t         credits;
};

static bool
spend_credit(struct change_search *s)
{
	if (s->credits == 0) {
		s->newest = s->snapshot;
		return false;
	}
	s->credits--;
	return true;
}

static daos_epoch_t
change_as_seen(const struct change_search *s, daos_epoch_t change)
{
	const struct vos_rollbacks *rollbacks = &s->cont->timeline.rollbacks;

	return vos_rollbacks_hide(rollbacks, s->snapshot, change) ? vos_rollbacks_last_change(rollbacks, s->snapshot, change)
								  : change;
}

static void
note_change(struct change_search *s, daos_epoch_t epoch)
{
	if (epoch <= s->snapshot)
		s->newest = MAX_OF(s->newest, change_as_seen(s, epoch));
}

/** Note what @inc records. True: something below it changed after the snapshot, so the caller has to search there. */
static bool
note_log(struct change_search *s, const struct vos_inc_df *inc)
{
	note_change(s, vos_punch_seen(s->cont, inc, s->snapshot, VOS_VER_NONE).epoch);
	note_change(s, inc->change_epoch);
	return inc->change_epoch > s->snapshot;
}

static void
search_values(struct change_search *s, struct vos_key_df *akey)
{
	struct vos_piece_pos pos = {0};
	struct vos_ext       ext;

	while (vos_piece_next(s->pool, akey, &pos, &ext) && spend_credit(s)) {
		note_change(s, ext.epoch);
		note_change(s, ext.death); /* The hole that a truncation has written may be reclaimed already. */
	}
}

static void
search_keys(struct change_search *s, struct vos_btree_df *df, enum vos_key_level level)
{
	struct vos_btree     tree = vos_key_tree(s->pool, df);
	struct vos_btree_cur cur;

	for (struct vos_key_ent_df *ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL && spend_credit(s);
	     ent = vos_btree_next(&tree, &cur)) {
		struct vos_key_df *key = vos_key_of(s->pool, ent);

		if (!note_log(s, &key->inc))
			continue;
		if (level == VOS_DKEY)
			search_keys(s, &key->akeys, VOS_AKEY);
		else
			search_values(s, key);
	}
}

daos_epoch_t
vos_obj_change_seen(struct vos_cont *cont, daos_unit_oid_t oid, struct vos_obj_df *obj, daos_epoch_t epoch)
{
	struct change_search s = {.cont = cont, .pool = cont->pool, .snapshot = epoch, .credits = SEARCH_CREDITS};
	daos_epoch_t         newest = MAX_OF(obj->inc.change_epoch, vos_inc_punch_last(cont->pool->umem, &obj->inc).epoch);

	if (LIKELY(newest <= epoch) ? cont->timeline.rollbacks.nr == 0 : !vos_cont_has_snapshot(cont, epoch))
		return newest;
	if (!note_log(&s, &obj->inc))
		return s.newest;
	if (vos_dkey_kind(oid) != VOS_KEY_U64)
		return epoch;
	search_keys(&s, &obj->dkeys, VOS_DKEY);
	return s.newest;
}
