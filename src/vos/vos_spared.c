/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Each entry has its own transaction, because a container can have thousands of snapshots. The head, which is the entry with the
 * epoch 0, advances only after all snapshots have their entries. No transaction waits for the log: those of the aggregation follow.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_spared.h"

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "vos/vos_headroom.h"

static int
spared_cmp(const struct umem *u, const void *ent, const void *key)
{
	const struct vos_spared_df *a = ent, *b = key;

	return memcmp(a->cont, b->cont, sizeof(a->cont)) ?: (a->epoch > b->epoch) - (a->epoch < b->epoch);
}

const struct vos_btree_class vos_spared_class = {sizeof(struct vos_spared_df), offsetof(struct vos_spared_df, until), 14,
						 spared_cmp};

struct vos_btree
vos_spared_tree(const struct vos_pool *pool)
{
	struct vos_btree          peers = vos_peer_tree(pool);
	const struct vos_peer_df *anchor = vos_btree_find(&peers, &(uint64_t){VOS_PEER_SPARED});

	return (struct vos_btree){pool->umem, &vos_spared_class, anchor == NULL ? NULL : umem_ptr(pool->umem, anchor->epoch)};
}

static int
tree_insert(struct vos_pool *pool, const struct vos_spared_df *ent)
{
	struct vos_btree   peers = vos_peer_tree(pool), tree = vos_spared_tree(pool);
	struct vos_peer_df anchor = {.peer = VOS_PEER_SPARED};

	if (tree.df == NULL) {
		int rc = umem_alloc(pool->umem, sizeof(*tree.df), &anchor.epoch) ?: vos_btree_insert(&peers, &anchor.peer, &anchor);

		if (rc != 0)
			return rc;
		tree.df = umem_ptr(pool->umem, anchor.epoch);
	}
	return vos_btree_insert(&tree, ent, ent);
}

/* ---- entries ---- */

struct place {
	struct vos_pool     *pool;
	struct vos_spared_df key, found;
	bool                 exists;
};

static struct place
place_of(struct vos_pool *pool, const uuid_t cont)
{
	struct place place = {.pool = pool};

	uuid_copy(place.key.cont, cont);
	return place;
}

static void
place_look(void *arg)
{
	struct place               *place = arg;
	struct vos_btree            tree = vos_spared_tree(place->pool);
	const struct vos_spared_df *ent = tree.df == NULL ? NULL : vos_btree_probe(&tree, VOS_BTREE_GE, &place->key, NULL);

	place->exists = ent != NULL && uuid_compare(ent->cont, place->key.cont) == 0;
	place->found = place->exists ? *ent : place->key;
}

/** Finds the container's first entry at or after @epoch. */
MAY_YIELD static int
place_seek(struct place *place, daos_epoch_t epoch)
{
	int rc;

	place->key.epoch = epoch;
	rc = vos_warm(place->pool, place_look, place);
	if (rc == 0)
		place_look(place);
	return vos_sighted(place->pool, rc);
}

/** Finds the entry at @epoch. Without one, `found` has only the key. */
MAY_YIELD static int
place_find(struct place *place, daos_epoch_t epoch)
{
	int rc = place_seek(place, epoch);

	if (place->found.epoch != epoch) {
		place->exists = false;
		place->found = place->key;
	}
	return rc;
}

/** Stores @ent at the place that place_find() has just visited. */
MAY_YIELD static int
place_put(const struct place *place, const struct vos_spared_df *ent)
{
	struct vos_pool      *pool = place->pool;
	struct vos_btree      tree = vos_spared_tree(pool);
	struct vos_spared_df *old;
	uint64_t              seq;
	int                   rc;

	if (!place->exists) {
		vos_change_begin(pool);
		return vos_tx_end_settled(pool, NULL, vos_change_check(pool, tree_insert(pool, ent)), &seq);
	}
	if (memcmp(ent, &place->found, sizeof(*ent)) == 0)
		return 0;
	vos_tx_begin(pool);
	old = vos_btree_find(&tree, ent);
	rc = old == NULL ? -DER_NONEXIST : vos_btree_touch(&tree, old);
	if (rc == 0)
		*old = *ent;
	return vos_tx_end_settled(pool, NULL, rc, &seq);
}

MAY_YIELD static int
place_delete(const struct place *place)
{
	struct vos_btree tree = vos_spared_tree(place->pool);
	uint64_t         seq;

	vos_tx_begin(place->pool);
	return vos_tx_end_settled(place->pool, NULL, vos_btree_delete(&tree, &place->found), &seq);
}

/* ---- the record ---- */

/** Does a snapshot at @epoch exist only if it has an entry? A moment can still become one. */
static bool
head_covers(const struct vos_spared_df *head, daos_epoch_t epoch)
{
	struct vos_moments moments;

	static_assert(sizeof(moments.from) == sizeof(head->from), "the same tiers");
	memcpy(moments.from, head->from, sizeof(moments.from));
	return epoch < head->until && !vos_moments_have(&moments, epoch);
}

/** A recovery can turn a tier on again with its old bound. Aggregation has meanwhile reclaimed its moments up to @floor. */
static struct vos_spared_df
head_advance(struct vos_spared_df head, const struct vos_moments *kept, daos_epoch_t until, daos_epoch_t floor)
{
	head.until = MAX_OF(head.until, until);
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++) {
		daos_epoch_t from = kept->from[tier] ?: until;

		if (kept->from[tier] != 0 && from < head.from[tier] && (head.ended & (1U << tier)))
			from = floor + 1;
		if (kept->from[tier] != 0)
			head.ended &= ~(1U << tier);
		else if (from > head.from[tier])
			head.ended |= 1U << tier;
		head.from[tier] = MAX_OF(head.from[tier], from);
	}
	return head;
}

/** Removes the entries of all snapshots but @snaps [nr], which ascend. */
MAY_YIELD static int
snaps_remove(struct place *place, const daos_epoch_t *snaps, uint32_t nr)
{
	uint32_t i = 0;
	int      rc = place_seek(place, 1);

	while (rc == 0 && place->exists) {
		while (i < nr && snaps[i] < place->found.epoch)
			i++;
		if (i == nr || snaps[i] != place->found.epoch)
			rc = place_delete(place);
		rc = rc ?: place_seek(place, place->found.epoch + 1);
	}
	return rc;
}

MAY_YIELD static int
record_store(struct place *place, const daos_epoch_t *snaps, uint32_t nr, struct vos_moments kept, daos_epoch_t until,
	     daos_epoch_t floor)
{
	int                  rc = snaps_remove(place, snaps, nr) ?: place_find(place, 0);
	struct vos_spared_df head = place->found;

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		if (head_covers(&head, snaps[i]))
			continue;
		rc = place_find(place, snaps[i]) ?: place_put(place, &place->key);
	}
	head = head_advance(head, &kept, until, floor);
	return rc ?: place_find(place, 0) ?: place_put(place, &head);
}

MAY_YIELD int
vos_spared_store(struct vos_cont *cont, daos_epoch_t until)
{
	struct place  place = place_of(cont->pool, cont->df->uuid);
	daos_epoch_t *snaps = calloc(cont->snap_nr + 1, sizeof(*snaps)); /* Another list may come while this one is stored. */
	int           rc;

	if (snaps == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < cont->snap_nr; i++)
		snaps[i] = cont->snaps[i];
	rc = record_store(&place, snaps, cont->snap_nr, cont->timeline.kept, until, cont->df->floor);
	free(snaps);
	return rc;
}

MAY_YIELD int
vos_spared_lacks(struct vos_cont *cont, daos_epoch_t epoch, bool *ret_lacks)
{
	struct place place = place_of(cont->pool, cont->df->uuid);
	int          rc = place_find(&place, 0);

	*ret_lacks = false;
	if (rc != 0 || !head_covers(&place.found, epoch))
		return rc;
	rc = place_find(&place, epoch);
	*ret_lacks = rc == 0 && !place.exists;
	return rc;
}

MAY_YIELD int
vos_spared_moments(struct vos_cont *cont, const struct vos_moments *listed, struct vos_moments *ret_intact)
{
	struct place                place = place_of(cont->pool, cont->df->uuid);
	const struct vos_spared_df *head = &place.found;
	int                         rc = place_find(&place, 0);

	*ret_intact = (struct vos_moments){0};
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR && rc == 0; tier++)
		if (listed->from[tier] != 0 && listed->from[tier] < head->from[tier])
			ret_intact->from[tier] = MAX_OF(head->from[tier], head->ended & (1U << tier) ? cont->df->floor + 1 : 0);
	return rc;
}

/** The head goes first. A new container with the same UUID ends the removal, because it needs its entries. */
MAY_YIELD int
vos_spared_drop(struct vos_pool *pool, const uuid_t cont)
{
	struct vos_btree conts = vos_cont_tree(pool);
	struct place     place = place_of(pool, cont);
	int              rc = place_seek(&place, 0);

	while (rc == 0 && place.exists && vos_btree_find(&conts, cont) == NULL)
		rc = place_delete(&place) ?: place_seek(&place, 0);
	return rc;
}

static bool
spared_less(const struct umem *u, const void *a, const void *b)
{
	return spared_cmp(u, a, b) < 0;
}

int
vos_spared_check(struct vos_pool *pool)
{
	struct vos_btree tree = vos_spared_tree(pool);

	return tree.df == NULL ? 0 : vos_btree_check(&tree, spared_less, NULL, NULL);
}
