/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Containers. An operation under way holds its container open, so it never has to look it up
 * again. */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "base/planted.h"
#include "platform/platform.h"
#include "vos/vos_change_index.h"
#include "vos/vos_dtx_index.h"
#include "vos/vos_usage.h"

void
vos_cont_check_dram(const struct vos_cont *cont)
{
	D_ASSERT_OWNED(cont->pool);
	D_ASSERT(cont->refs > 0 && !d_list_empty(&cont->link));
	D_ASSERT((cont->snaps == NULL) == (cont->snap_nr == 0));
}

static struct vos_cont_df *
cont_find(struct vos_pool *pool, const uuid_t uuid)
{
	struct vos_btree	tree = vos_cont_tree(pool);
	struct vos_cont_ent_df *ent = vos_btree_find(&tree, uuid);

	return ent == NULL ? NULL : umem_ptr(pool->umem, ent->cont);
}

static struct vos_cont *
cont_open_find(struct vos_pool *pool, const struct vos_cont_df *df)
{
	struct vos_cont *cont;

	d_list_for_each (cont, &pool->conts, link)
		if (cont->df == df)
			return cont;
	return NULL;
}

static int
cont_make(struct vos_pool *pool, const uuid_t uuid)
{
	struct vos_btree       tree = vos_cont_tree(pool);
	struct vos_cont_ent_df ent;
	struct vos_cont_df    *df;
	int		       rc;

	uuid_copy(ent.uuid, uuid);
	rc = umem_alloc_flags(pool->umem, sizeof(*df), UMEM_APART, &ent.cont); /* few pages are pinned for many */
	if (rc != 0)
		return rc;
	df = umem_ptr(pool->umem, ent.cont);
	uuid_copy(df->uuid, uuid);
	return vos_btree_insert(&tree, uuid, &ent);
}

MAY_YIELD int
vos_cont_create(struct vos_pool *pool, const uuid_t uuid)
{
	D_ASSERT_OWNED(pool);
	if (cont_find(pool, uuid) != NULL)
		return -DER_EXIST;
	vos_tx_begin(pool);
	return vos_tx_end(pool, NULL, cont_make(pool, uuid));
}

static bool
is_open(struct vos_pool *pool, const uuid_t uuid)
{
	struct vos_cont_df *df = cont_find(pool, uuid);

	return df != NULL && cont_open_find(pool, df) != NULL;
}

MAY_YIELD int
vos_cont_wait_closed(struct vos_pool *pool, const uuid_t uuid, uint64_t ns)
{
	uint64_t end = plat_now_ns() + ns, now;
	int      rc = 0;

	D_ASSERT_OWNED(pool);
	ult_mutex_lock(&pool->lock);
	while (is_open(pool, uuid) && rc == 0) {
		now = plat_now_ns();
		rc = now >= end ? -DER_TIMEDOUT : ult_cond_timedwait(&pool->cont_closed, &pool->lock, end - now);
	}
	if (rc != 0 && !is_open(pool, uuid))
		rc = 0;
	ult_mutex_unlock(&pool->lock);
	return rc;
}

static int
cont_unlink(struct vos_pool *pool, struct vos_cont_df *df)
{
	struct vos_btree tree = vos_cont_tree(pool);
	int              rc = vos_btree_delete(&tree, df->uuid);

	return rc != 0 ? rc : vos_gc_add(pool, VOS_GC_CONT, df, df);
}

/** Run @step on a container that nobody has open, in one transaction. */
MAY_YIELD static int
destroy_step(struct vos_pool *pool, const uuid_t uuid, int (*step)(struct vos_pool *pool, struct vos_cont_df *df))
{
	struct vos_cont_df *df = cont_find(pool, uuid);

	if (df == NULL)
		return vos_sighted(pool, -DER_NONEXIST);
	if (cont_open_find(pool, df) != NULL)
		return -DER_BUSY;
	vos_tx_begin(pool);
	return vos_tx_end(pool, df, step(pool, df));
}

MAY_YIELD int
vos_cont_destroy(struct vos_pool *pool, const uuid_t uuid)
{
	int rc;

	D_ASSERT_OWNED(pool);
	/* If the heap has no space for the entry in the garbage queue, the container's own objects make some. */
	while ((rc = destroy_step(pool, uuid, cont_unlink)) == -DER_NOSPACE) {
		rc = destroy_step(pool, uuid, vos_gc_cont_slice);
		if (rc != 0)
			break;
	}
	if (rc == 0) /* A record that stays only takes space. */
		(void)!vos_spared_drop(pool, uuid);
	return rc;
}

int
vos_cont_open(struct vos_pool *pool, const uuid_t uuid, struct vos_cont **ret_cont)
{
	struct vos_cont_df *df = cont_find(pool, uuid);
	struct vos_cont	   *cont;

	D_ASSERT_OWNED(pool);
	if (df == NULL || umem_sight(pool->umem) != 0)
		return vos_sighted(pool, -DER_NONEXIST);
	cont = cont_open_find(pool, df);
	if (cont == NULL) {
		cont = calloc(1, sizeof(*cont));
		if (cont == NULL)
			return -DER_NOMEM;
		cont->pool = pool;
		cont->df = df;
		cont->lent_before = df->lent;
		cont->untidy.unknown_to = pool->df->untidy_max != 0 ? pool->df->untidy_max : pool->df->epoch_max;
		if (df->dtx_prepared.nr > 0) {
			int rc = vos_dtx_index_load(cont);

			if (rc != 0) {
				free(cont);
				return rc;
			}
		}
		umem_pin(pool->umem, df, sizeof(*df));
		cont->changes.newest = df->objs.nr == 0 ? 0 : pool->df->epoch_max;
		vos_change_index_open(cont);
		d_list_add_tail(&cont->link, &pool->conts);
	}
	cont->refs++;
	vos_cont_check_dram(cont);
	*ret_cont = cont;
	return 0;
}

void
vos_cont_get(struct vos_cont *cont)
{
	D_ASSERT(cont->refs > 0);
	cont->refs++;
}

void
vos_cont_close(struct vos_cont *cont)
{
	if (cont == NULL)
		return;
	D_ASSERT(cont->refs > 0);
	if (--cont->refs > 0)
		return;
	D_ASSERT(!cont->aggregating); /* aggregation holds it open */
	d_list_del(&cont->link);
	ult_cond_broadcast(&cont->pool->cont_closed);
	vos_change_index_close(cont);
	vos_dtx_index_free(cont);
	umem_unpin(cont->pool->umem, cont->df, sizeof(*cont->df));
	free(cont->untidy.spots);
	free(cont->snaps);
	free(cont->timeline.rollbacks.v);
	vos_purge_fini(&cont->purge);
	free(cont);
}

bool
vos_cont_is_paged(const struct vos_cont *cont)
{
	return umem_is_paged(cont->pool->umem);
}

struct aiming {
	struct vos_cont      *cont;
	const struct vos_aim *aim;
};

static void
aiming_look(void *arg)
{
	const struct aiming *a = arg;

	vos_aim_look(a->cont, a->aim);
}

MAY_YIELD int
vos_aim_warm(struct vos_cont *cont, const struct vos_aim *aim)
{
	int rc;

	if (LIKELY(!vos_cont_is_paged(cont)) || (aim->nr > 0 && aim->iods == NULL && aim->akeys == NULL))
		return 0;
	D_ASSERT_OWNED(cont->pool);
	vos_cont_get(cont);
	rc = vos_warm(cont->pool, aiming_look, &(struct aiming){cont, aim});
	vos_cont_close(cont);
	return rc;
}

static int
epoch_cmp(const void *a, const void *b)
{
	daos_epoch_t x = *(const daos_epoch_t *)a;
	daos_epoch_t y = *(const daos_epoch_t *)b;

	return x < y ? -1 : x > y;
}

int
vos_cont_set_snapshots(struct vos_cont *cont, const daos_epoch_t *epochs, uint32_t nr)
{
	daos_epoch_t *snaps = NULL;

	if (nr > 0) {
		snaps = malloc(nr * sizeof(*snaps));
		if (snaps == NULL)
			return -DER_NOMEM;
		memcpy(snaps, epochs, nr * sizeof(*snaps));
		qsort(snaps, nr, sizeof(*snaps), epoch_cmp);
	}
	for (uint32_t i = 0; i < cont->snap_nr; i++)
		if (nr == 0 || bsearch(&cont->snaps[i], snaps, nr, sizeof(*snaps), epoch_cmp) == NULL)
			cont->revisit_from = MIN_OF(cont->revisit_from, cont->snaps[i]);
	free(cont->snaps);
	cont->snaps = snaps;
	cont->snap_nr = nr;
	vos_cont_check_dram(cont);
	return 0;
}

static int
rollbacks_set(struct vos_cont *cont, const struct vos_rollbacks *rollbacks)
{
	struct vos_rollbacks *own = &cont->timeline.rollbacks;
	size_t                bytes = rollbacks->nr * sizeof(*rollbacks->v);
	struct vos_rollback  *copy;

	if (rollbacks->nr == own->nr && (bytes == 0 || memcmp(rollbacks->v, own->v, bytes) == 0))
		return 0;
	copy = calloc(2 * (size_t)rollbacks->nr + 1, sizeof(*copy));
	if (copy == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < rollbacks->nr; i++)
		copy[i] = rollbacks->v[i];
	/* Other xstreams may be reading with the old list (vos_lend.c). The beginning of a transaction waits for them. */
	vos_tx_begin(cont->pool);
	umem_tx_abort(cont->pool->umem);
	free(own->v);
	*own = (struct vos_rollbacks){.v = copy, .nr = rollbacks->nr};
	vos_rollbacks_index(own, copy + own->nr);
	return 0;
}

int
vos_cont_set_timeline(struct vos_cont *cont, const struct vos_timeline *timeline)
{
	int rc = rollbacks_set(cont, &timeline->rollbacks);

	if (rc != 0)
		return rc;
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++) {
		daos_epoch_t before = cont->timeline.kept.from[tier];

		if (before != 0 && before != timeline->kept.from[tier])
			cont->revisit_from = MIN_OF(cont->revisit_from, before);
	}
	cont->timeline.kept = timeline->kept;
	cont->timeline.readable = timeline->readable;
	return 0;
}

daos_epoch_t
vos_cont_oldest_kept(const struct vos_cont *cont)
{
	daos_epoch_t oldest = vos_moments_first(&cont->timeline.kept, 0);

	if (cont->snap_nr > 0)
		oldest = MIN_OF(oldest, cont->snaps[0]);
	return vos_rollbacks_fork(&cont->timeline.rollbacks, oldest, DAOS_EPOCH_MAX);
}

daos_epoch_t
vos_cont_fork_epoch(const struct vos_cont *cont, daos_epoch_t from, daos_epoch_t to)
{
	return D_PLANTED(D_PLANTED_BLIND_DIFF) ? from : vos_rollbacks_fork(&cont->timeline.rollbacks, from, to);
}

bool
vos_cont_awaits_reclaim(const struct vos_cont *cont)
{
	return cont->df->kept && cont->revisit_from != DAOS_EPOCH_MAX;
}

void
vos_cont_set_floor(struct vos_cont *cont, daos_epoch_t epoch)
{
	D_ASSERT_OWNED(cont->pool);
	cont->floor = MAX_OF(cont->floor, epoch);
}

bool
vos_cont_has_snapshot(const struct vos_cont *cont, daos_epoch_t epoch)
{
	return (cont->snap_nr > 0 && bsearch(&epoch, cont->snaps, cont->snap_nr, sizeof(epoch), epoch_cmp) != NULL) ||
	       vos_moments_have(&cont->timeline.readable, epoch);
}

bool
vos_cont_epoch_kept(const struct vos_cont *cont, daos_epoch_t epoch)
{
	bool kept = epoch > cont->df->hae && epoch >= cont->df->floor; /* up to the floor an aggregation has begun */

	return kept || vos_cont_has_snapshot(cont, epoch);
}

bool
vos_cont_epoch_whole(const struct vos_cont *cont, daos_epoch_t epoch)
{
	return epoch > cont->df->floor;
}

int
vos_cont_list(struct vos_pool *pool, int (*cb)(const uuid_t uuid, void *arg), void *arg)
{
	struct vos_btree	tree = vos_cont_tree(pool);
	struct vos_btree_cur	cur;
	struct vos_cont_ent_df *ent;
	int			rc = 0;

	D_ASSERT_OWNED(pool);
	for (ent = vos_btree_probe(&tree, VOS_BTREE_FIRST, NULL, &cur); ent != NULL && rc == 0;
	     ent = vos_btree_next(&tree, &cur))
		rc = cb(ent->uuid, arg);
	return vos_sighted(pool, rc);
}

int
vos_cont_used_bytes(struct vos_pool *pool, const uuid_t uuid, uint64_t *ret_bytes)
{
	const struct vos_cont_df *df = cont_find(pool, uuid);

	*ret_bytes = df != NULL ? df->used_bytes : 0;
	return vos_sighted(pool, df != NULL ? 0 : -DER_NONEXIST);
}

void
vos_cont_query(struct vos_cont *cont, struct vos_cont_info *info)
{
	D_ASSERT_OWNED(cont->pool);
	*info = (struct vos_cont_info){.obj_nr = cont->df->objs.nr,
				       .used_bytes = cont->df->used_bytes,
				       .hae = cont->df->hae,
				       .floor = MAX_OF(cont->df->hae, cont->df->floor),
				       .busy = cont->aggregating};
}

MAY_YIELD int
vos_cont_wait_durable(struct vos_cont *cont)
{
	struct vos_pool *pool = cont->pool;

	return vos_sighted(pool, umem_wait_durable(pool->umem, pool->shown_seq));
}

MAY_YIELD int
vos_cont_set_lent(struct vos_cont *cont, enum vos_leases kind, bool lent)
{
	uint16_t kinds = (uint16_t)(lent ? cont->df->lent | kind : cont->df->lent & ~kind);
	int      rc;

	if (cont->df->lent == kinds)
		return vos_cont_wait_durable(cont);
	vos_tx_begin(cont->pool);
	rc = umem_tx_add(cont->pool->umem, &cont->df->lent, sizeof(cont->df->lent));
	if (rc == 0)
		cont->df->lent = kinds;
	return vos_tx_end(cont->pool, NULL, rc);
}

bool
vos_cont_lent_before(const struct vos_cont *cont, enum vos_leases kind)
{
	return (cont->lent_before & kind) != 0;
}
