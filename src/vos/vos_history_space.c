/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Counts the space that only the history of a container keeps. The walk enters the objects and keys that have changed since the
 * oldest moment. It changes nothing, yields after each slice, and then finds its place again by key.
 */
#include "vos/vos_internal.h"
#include "vos/vos_parcel.h"

#define SLICE_NR  128U
#define BUCKET_NR 64U
#define CUT_SHARE 8U

struct census {
	struct vos_cont   *cont;
	struct vos_readers others; /**< The readers that would remain without the history. */
	struct vos_moments moments;
	daos_epoch_t       oldest, since, until;
	bool (*stop)(void *arg);
	void              *stop_arg;
	uint32_t           step_nr;
	daos_unit_oid_t    oid;
	struct vos_key_pos dkey, akey;
	/** The versions, by the time at which they were replaced. `cut` is the latest such time. */
	struct vos_history_space buckets[BUCKET_NR];
};

/** The records down to the one at which the walk stands. */
struct path {
	const struct vos_inc_df *incs[3];
	uint32_t                 nr;
	struct vos_btree_df     *below; /**< The keys of an object or a dkey. */
	struct vos_key_df       *key;
};

/** @depth is 1 for the object, 2 for the dkey and 3 for the akey. Returns false if the record is gone. */
static bool
path_find(const struct census *c, uint32_t depth, struct path *path)
{
	struct vos_obj_df *obj = vos_obj_find(c->cont->pool, c->cont->df, &c->oid);

	if (obj == NULL)
		return false;
	*path = (struct path){.incs = {&obj->inc}, .nr = 1, .below = &obj->dkeys};
	while (path->nr < depth) {
		path->key = vos_key_find(c->cont->pool, path->below, path->nr == 1 ? &c->dkey.probe : &c->akey.probe);
		if (path->key == NULL)
			return false;
		path->incs[path->nr++] = &path->key->inc;
		path->below = &path->key->akeys;
	}
	return true;
}

static bool
has_changed(const struct census *c, const struct path *path)
{
	for (uint32_t i = 0; i < path->nr; i++)
		if (vos_inc_punch_last(c->cont->pool->umem, path->incs[i]).epoch > c->since)
			return true;
	return vos_inc_newest(path->incs[path->nr - 1]) > c->since;
}

/** Returns the first punch after @epoch that is not abandoned, or DAOS_EPOCH_MAX. */
static daos_epoch_t
next_punch(const struct census *c, const struct vos_inc_df *inc, daos_epoch_t epoch)
{
	uint32_t                   nr, lo = 0;
	const struct vos_punch_df *punches = vos_inc_punches(c->cont->pool->umem, inc, &nr);

	for (uint32_t hi = nr; lo < hi;) {
		uint32_t mid = lo + (hi - lo) / 2;

		if (punches[mid].epoch <= epoch)
			lo = mid + 1;
		else
			hi = mid;
	}
	while (lo < nr && vos_readers_abandon(&c->others, punches[lo].epoch))
		lo++;
	return lo < nr ? punches[lo].epoch : DAOS_EPOCH_MAX;
}

/** Returns the epoch from which on no reader sees @ext. */
static daos_epoch_t
end_of(const struct census *c, const struct path *path, const struct vos_ext *ext)
{
	daos_epoch_t end = ext->death;

	if (vos_readers_abandon(&c->others, ext->epoch))
		end = MIN_OF(end, vos_rollbacks_next(&c->others.abandoned, ext->epoch)->at + 1);
	else if (vos_readers_abandon(&c->others, end))
		end = DAOS_EPOCH_MAX;
	for (uint32_t i = 0; i < path->nr; i++)
		end = MIN_OF(end, next_punch(c, path->incs[i], ext->epoch));
	return end;
}

static void
count_version(struct census *c, const struct path *path, const struct vos_ext *ext)
{
	daos_epoch_t              end = end_of(c, path, ext);
	struct vos_history_space *bucket;

	if (vos_readers_first(&c->others, ext->epoch) < end || vos_moments_first(&c->moments, ext->epoch) >= end)
		return;
	bucket = &c->buckets[(end - c->oldest) / ((c->until - c->oldest) / BUCKET_NR + 1)];
	bucket->bytes +=
		sizeof(struct vos_hist_df) + vos_media_bytes(c->cont->pool->umem, ext->flags, ext->addr, vos_ext_bytes(ext));
	bucket->cut = MAX_OF(bucket->cut, end);
}

static void
slice_look(void *arg)
{
	struct census *c = arg;

	vos_ahead_cont(&(struct vos_ahead){c->cont->pool, 2 * SLICE_NR, c->since}, c->cont->df, &c->oid, &c->dkey, &c->akey);
}

MAY_YIELD static int
step(struct census *c)
{
	if (++c->step_nr % SLICE_NR != 0)
		return vos_sighted(c->cont->pool, 0);
	ult_yield();
	return c->stop(c->stop_arg) ? -DER_CANCELED : vos_warm(c->cont->pool, slice_look, c);
}

MAY_YIELD static int
count_values(struct census *c)
{
	struct vos_piece_pos pos = {0};
	struct vos_ext       ext;
	struct path          path;
	int                  rc = 0;

	while (rc == 0 && path_find(c, 3, &path) && has_changed(c, &path) && vos_piece_next(c->cont->pool, path.key, &pos, &ext)) {
		count_version(c, &path, &ext);
		rc = step(c);
	}
	return rc;
}

/** Moves @pos to the next key below the record at @depth. Returns false at the end, and if *@rc is an error. */
MAY_YIELD static bool
next_key(struct census *c, uint32_t depth, struct vos_key_pos *pos, int *rc)
{
	struct vos_key_df *key = NULL;
	struct path        path;

	if (*rc == 0)
		*rc = step(c);
	if (*rc == 0 && path_find(c, depth, &path) && has_changed(c, &path))
		*rc = vos_key_pos_next(c->cont->pool, path.below, pos, &key);
	return *rc == 0 && key != NULL;
}

MAY_YIELD static int
count_objects(struct census *c)
{
	struct vos_btree             tree = vos_obj_tree(c->cont->pool, c->cont->df);
	const struct vos_obj_ent_df *ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, NULL);
	int                          rc = 0;

	for (; rc == 0 && ent != NULL; ent = vos_btree_probe(&tree, VOS_BTREE_GT, &c->oid, NULL)) {
		c->oid = ent->oid;
		for (c->dkey.set = false; next_key(c, 1, &c->dkey, &rc);)
			for (c->akey.set = false; next_key(c, 2, &c->akey, &rc);)
				rc = count_values(c);
	}
	return vos_sighted(c->cont->pool, rc);
}

static struct vos_history_space
sum_buckets(const struct census *c)
{
	struct vos_history_space space = {0};
	uint64_t                 freed = 0;

	for (uint32_t i = 0; i < BUCKET_NR; i++)
		space.bytes += c->buckets[i].bytes;
	for (uint32_t i = 0; i < BUCKET_NR && freed * CUT_SHARE < space.bytes; i++) {
		freed += c->buckets[i].bytes;
		space.cut = c->buckets[i].cut;
	}
	return space;
}

MAY_YIELD int
vos_cont_history_space(struct vos_cont *cont, daos_epoch_t until, bool (*stop)(void *arg), void *arg,
		       struct vos_history_space *ret_space)
{
	struct vos_timeline without_history = {.rollbacks = cont->timeline.rollbacks};
	struct census       c = {.cont = cont, .moments = cont->timeline.kept, .until = until, .stop = stop, .stop_arg = arg};
	int                 rc = vos_readers_init(&c.others, until, cont->snaps, cont->snap_nr, &without_history);

	if (rc != 0)
		return rc;
	c.oldest = vos_moments_first(&c.moments, 0);
	c.since = vos_rollbacks_fork(&cont->timeline.rollbacks, c.oldest, DAOS_EPOCH_MAX);
	vos_cont_get(cont);
	rc = c.oldest < until ? count_objects(&c) : 0;
	vos_cont_close(cont);
	vos_key_pos_fini(&c.dkey);
	vos_key_pos_fini(&c.akey);
	vos_readers_fini(&c.others);
	*ret_space = sum_buckets(&c);
	return rc;
}
