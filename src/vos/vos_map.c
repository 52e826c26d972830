/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Where an array that is cut into chunks has data. Chunk i is integer dkey i + 1, so the walk over
 * dkeys is one over the array. Both questions look at a bounded number of things and say how far
 * they came: nothing yields once they have begun.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "base/log.h"
#include "vos/vos_dtx_depend.h"
#include "vos/vos_lost_int.h"

#define LOOK_NR_MAX 1024u /**< dkeys a call looks at: those that were punched count, too */

struct question {
	struct vos_cont      *cont;
	daos_unit_oid_t       oid;
	daos_epoch_t          epoch;
	const daos_key_t     *akey;
	struct vos_array_map *map; /**< NULL: how many cells are used */
	uint32_t              look_nr;
};

struct map_walk {
	struct vos_cont     *cont;
	struct vos_pool     *pool;
	struct vos_obj_df   *obj;
	struct vos_ver       punch; /**< of the object */
	daos_epoch_t         epoch;
	struct vos_key_probe akey;
	uint64_t             at; /**< the dkey the walk stands on */
};

static int
walk_init(struct map_walk *w, struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch,
	  const daos_key_t *akey)
{
	*w = (struct map_walk){.cont = cont, .pool = cont->pool, .epoch = epoch, .punch = VOS_VER_NONE};
	if (vos_dkey_kind(oid) != VOS_KEY_U64)
		return -DER_INVAL;
	w->obj = vos_obj_find(cont->pool, cont->df, &oid);
	if (w->obj != NULL && !vos_inc_enter(w->cont, &w->obj->inc, epoch, &w->punch))
		w->obj = NULL;
	return vos_key_probe_init(&w->akey, vos_akey_kind(oid), akey);
}

/** The first dkey at or behind @from; NULL: there is none. */
static struct vos_key_df *
walk_to(struct map_walk *w, uint64_t from)
{
	struct vos_key_probe   probe = {.ord = from - 1, .kind = VOS_KEY_U64};
	struct vos_btree       tree;
	struct vos_key_ent_df *ent;

	D_ASSERT(from > 0);
	if (w->obj == NULL)
		return NULL;
	tree = vos_key_tree(w->pool, &w->obj->dkeys);
	ent = vos_btree_probe(&tree, VOS_BTREE_GT, &probe, NULL);
	if (ent == NULL)
		return NULL;
	w->at = ent->ord;
	return vos_key_of(w->pool, ent);
}

/** Visible extents of the array in @dkey from @lo on, at most about @nr_max. @ret_end: up to where
 * they are all. */
static int
extents_of(struct map_walk *w, struct vos_key_df *dkey, uint64_t lo, uint32_t nr_max,
	   struct vos_ext_list *list, uint64_t *ret_end)
{
	struct vos_view    view = vos_view_of(w->cont, w->epoch, w->punch);
	struct vos_key_df *akey;
	struct vos_evt     evt;

	*ret_end = UINT64_MAX;
	if (!vos_inc_enter(w->cont, &dkey->inc, w->epoch, &view.punch))
		return 0;
	akey = vos_key_find(w->pool, &dkey->akeys, &w->akey);
	if (akey == NULL || akey->type != VOS_AKEY_ARRAY || !vos_inc_enter(w->cont, &akey->inc, w->epoch, &view.punch))
		return 0;
	evt = vos_akey_evt(w->pool, akey);
	return vos_evt_fetch(&evt, &view, lo, UINT64_MAX, nr_max, list, ret_end);
}

/** Add [lo, hi), to the last run if they touch. False: no room. */
static bool
run_add(struct vos_array_map *map, uint64_t lo, uint64_t hi)
{
	daos_recx_t *last = map->nr == 0 ? NULL : &map->runs[map->nr - 1];

	if (last != NULL && last->rx_idx + last->rx_nr == lo) {
		last->rx_nr += hi - lo;
		return true;
	}
	if (map->nr == map->nr_max)
		return false;
	map->runs[map->nr++] = (daos_recx_t){lo, hi - lo};
	return true;
}

/** Runs of one chunk. Sets map->next to where more may come, if not all fitted. */
static bool
chunk_add(struct vos_array_map *map, uint64_t base, const struct vos_ext_list *list, uint64_t end)
{
	uint32_t i;

	for (i = 0; i < list->nr; i++) {
		/* what lies behind the chunk's end belongs to nobody */
		uint64_t lo = MIN_OF(list->exts[i].lo, map->chunk_cells);
		uint64_t hi = MIN_OF(list->exts[i].hi, map->chunk_cells);

		if (lo < hi && !run_add(map, base + lo, base + hi)) {
			map->next = base + lo;
			return false;
		}
	}
	if (end >= map->chunk_cells)
		return true;
	map->next = base + end;
	return false;
}

static int
map_answer(const struct question *q, struct vos_array_map *map)
{
	uint64_t           dkey_nr = map->from / map->chunk_cells + 1;
	uint64_t           lo = map->from % map->chunk_cells;
	struct vos_key_df *dkey;
	struct map_walk    w;
	uint32_t           looked;
	int                rc = walk_init(&w, q->cont, q->oid, q->epoch, q->akey);

	D_ASSERT_OWNED(q->cont->pool);
	map->nr = 0;
	map->next = UINT64_MAX;
	for (looked = 0; rc == 0 && (dkey = walk_to(&w, dkey_nr)) != NULL;
	     looked++, dkey_nr = w.at + 1) {
		uint64_t            base = (w.at - 1) * map->chunk_cells;
		struct vos_ext_list list = {0};
		uint64_t            end;
		bool                fits = false;

		if (looked == LOOK_NR_MAX) {
			map->next = base;
			break;
		}
		rc = extents_of(&w, dkey, base < map->from ? lo : 0, map->nr_max - map->nr + 1,
				&list, &end);
		if (rc == 0)
			fits = chunk_add(map, base, &list, end);
		vos_ext_list_fini(&list);
		if (!fits || w.at == UINT64_MAX)
			break;
	}
	D_ASSERT(map->nr <= map->nr_max);
	return rc;
}

static int
used_answer(const struct question *q, uint32_t look_nr, uint64_t *ret_cells)
{
	uint64_t           cells = 0, dkey_nr = 1;
	uint32_t           looked;
	struct vos_key_df *dkey = NULL;
	struct map_walk    w;
	int                rc = walk_init(&w, q->cont, q->oid, q->epoch, q->akey);

	D_ASSERT_OWNED(q->cont->pool);
	for (looked = 0; rc == 0 && look_nr > 0 && (dkey = walk_to(&w, dkey_nr)) != NULL;
	     looked++, dkey_nr = w.at + 1) {
		struct vos_ext_list list = {0};
		uint64_t            end;
		uint32_t            i;

		rc = extents_of(&w, dkey, 0, look_nr, &list, &end);
		for (i = 0; i < list.nr; i++)
			cells += list.exts[i].hi - list.exts[i].lo;
		look_nr -= MIN_OF(look_nr, MAX_OF(list.nr, 1u));
		vos_ext_list_fini(&list);
	}
	if (rc == 0 && dkey != NULL) /* not all was looked at: the rest is taken to be alike */
		cells = (uint64_t)((double)cells / looked * w.obj->dkeys.nr);
	*ret_cells = cells;
	return rc;
}

static void
question_look(void *arg)
{
	const struct question *q = arg;

	(void)(q->map != NULL ? map_answer(q, q->map) : used_answer(q, q->look_nr, &(uint64_t){0}));
}

MAY_YIELD int
vos_array_map(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *akey, struct vos_array_map *map)
{
	struct question q = {cont, oid, epoch, akey, map};
	int             rc = vos_warm(cont->pool, question_look, &q);

	/* The client of a prepared change may already have its reply, because the leader commits first. */
	if (rc == 0 && UNLIKELY(cont->dtx != NULL))
		rc = vos_dtx_query_check(cont, oid, DAOS_GET_DKEY, epoch, NULL);
	if (rc == 0 && vos_has_lost(cont->pool))
		rc = vos_lost_check_all(cont, oid, epoch, NULL, NULL);
	return rc != 0 ? rc : vos_sighted(cont->pool, map_answer(&q, map));
}

MAY_YIELD int
vos_array_used(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, const daos_key_t *akey, uint32_t look_nr,
	       uint64_t *ret_cells)
{
	struct question q = {cont, oid, epoch, akey, NULL, look_nr};
	int             rc = vos_warm(cont->pool, question_look, &q);

	return rc != 0 ? rc : vos_sighted(cont->pool, used_answer(&q, look_nr, ret_cells));
}
