/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The life of an index of changes. It starts when a container begins to keep past states, and is removed when it keeps none.
 *
 * An entry is needed only if its dkey is still stored, and a kept state lies between that dkey's previous change and the entry.
 * Each pass removes the entries before the oldest kept state, and thins those that were aggregated since the last pass. It also
 * sweeps over some older entries, because what needed them may be gone. The work of a pass therefore grows with the writes, and
 * not with the index.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "base/log.h"
#include "vos/vos_change_index.h"
#include "vos/vos_changes.h"
#include "vos/vos_lost_int.h"

#define SLICE_ENTRY_NR 60u /**< entries that one transaction examines */
#define SWEEP_SLICE_NR 16u /**< slices of older entries that each pass examines at least */

/** A listing can also begin at the target of a rollback. */
static bool
keeps_state_in(const struct vos_cont *cont, daos_epoch_t lo, daos_epoch_t hi)
{
	for (uint32_t i = 0; i < cont->snap_nr; i++)
		if (lo <= cont->snaps[i] && cont->snaps[i] < hi)
			return true;
	for (uint32_t i = 0; i < cont->timeline.rollbacks.nr; i++)
		if (lo <= cont->timeline.rollbacks.v[i].to && cont->timeline.rollbacks.v[i].to < hi)
			return true;
	return vos_moments_first(&cont->timeline.kept, lo) < hi;
}

/** Ends a transaction that creates or removes the index. Other writes can run during the commit, and must see the new state. */
MAY_YIELD static int
commit_and_reopen(struct vos_cont *cont, int rc)
{
	uint64_t seq;

	vos_change_index_close(cont);
	if (rc == 0)
		vos_change_index_open(cont);
	rc = vos_tx_end_settled(cont->pool, NULL, rc, &seq);
	if (rc != 0) {
		vos_change_index_close(cont);
		vos_change_index_open(cont);
	}
	return rc;
}

MAY_YIELD void
vos_change_index_start(struct vos_cont *cont)
{
	int rc;

	if (cont->changes.index != NULL || vos_cont_oldest_kept(cont) == DAOS_EPOCH_MAX || !vos_change_index_has_room(cont->pool))
		return;
	vos_cont_get(cont);
	vos_tx_begin(cont->pool);
	rc = commit_and_reopen(cont, vos_change_index_create(cont));
	if (rc != 0)
		D_DEBUG("container " DF_UUID " has no index of changes yet: " DF_RC "\n", DP_UUID(cont->df->uuid), DP_RC(rc));
	vos_cont_close(cont);
}

struct trim {
	struct vos_cont *cont;
	bool (*stop)(void *arg);
	void *stop_arg;

	struct vos_change_df next; /**< Only its key counts. */
	daos_epoch_t         last_epoch;
	uint64_t             slice_nr; /**< in this pass */
	/* The present slice. */
	struct vos_change_df entries[SLICE_ENTRY_NR + 1];
	bool                 is_needed[SLICE_ENTRY_NR + 1];
	uint32_t             entry_nr;
};

/** The keys of a lost range are not stored either, but a copy can bring them back. */
static bool
entry_leads_nowhere(const struct vos_cont *cont, const struct vos_change_df *entry)
{
	struct vos_obj_df *obj = vos_obj_find(cont->pool, cont->df, &entry->oid);

	if (vos_has_lost(cont->pool))
		return false;
	return obj == NULL || (entry->kind != VOS_CHANGE_OBJECT && vos_change_next_dkey(cont->pool, entry, obj, NULL) == NULL);
}

/** Only the first entry of a dkey costs a search. Later ones rarely follow a kept state in which the dkey is empty. */
static bool
entry_is_needed(const struct vos_cont *cont, const struct vos_change_df *entry)
{
	daos_epoch_t lo = MAX_OF(entry->previous_epoch, cont->changes.index->complete_after);

	return lo < entry->epoch && keeps_state_in(cont, lo, entry->epoch) &&
	       !(entry->previous_epoch == 0 && entry_leads_nowhere(cont, entry));
}

static void
slice_read(void *arg)
{
	struct trim                *trim = arg;
	struct vos_btree            tree = vos_change_tree(trim->cont->pool, trim->cont->changes.index);
	struct vos_btree_cur        cur;
	const struct vos_change_df *entry = vos_btree_probe(&tree, VOS_BTREE_GE, &trim->next, &cur);

	trim->entry_nr = 0;
	while (entry != NULL && entry->epoch <= trim->last_epoch && trim->entry_nr < ARRAY_NR(trim->entries)) {
		trim->is_needed[trim->entry_nr] = entry_is_needed(trim->cont, entry);
		trim->entries[trim->entry_nr++] = *entry;
		entry = vos_btree_next(&tree, &cur);
	}
}

/** @mark is NULL, or the stored epoch at which the next pass continues. */
MAY_YIELD static int
slice_trim(struct trim *trim, uint64_t *mark)
{
	struct vos_cont *cont = trim->cont;
	uint64_t         seq;
	int              rc = vos_warm(cont->pool, slice_read, trim);

	if (rc != 0)
		return rc;
	slice_read(trim);
	if (trim->entry_nr > SLICE_ENTRY_NR)
		trim->next = trim->entries[--trim->entry_nr];
	else
		trim->next = (struct vos_change_df){.epoch = trim->last_epoch + 1};
	if (trim->entry_nr == 0 || vos_sighted(cont->pool, 0) != 0)
		return vos_sighted(cont->pool, 0);
	vos_tx_begin(cont->pool);
	for (uint32_t i = trim->entry_nr; i > 0 && rc == 0; i--) /* In this order, the nodes have the fewest entries to move. */
		if (!trim->is_needed[i - 1])
			rc = vos_change_index_delete(cont->pool, cont->changes.index, trim->entries[i - 1]);
	if (rc == 0 && mark != NULL)
		rc = umem_tx_add(cont->pool->umem, mark, sizeof(*mark));
	if (rc == 0 && mark != NULL)
		*mark = trim->next.epoch;
	return vos_tx_end_settled(cont->pool, NULL, rc, &seq);
}

/** Trims the entries of @epochs. After @slice_nr slices it stops, but not before it has left the first epoch. */
MAY_YIELD static int
range_trim(struct trim *trim, daos_epoch_range_t epochs, uint64_t *mark, uint64_t slice_nr)
{
	int rc = 0;

	trim->next = (struct vos_change_df){.epoch = epochs.epr_lo};
	trim->last_epoch = MIN_OF(epochs.epr_hi, DAOS_EPOCH_MAX - 1);
	for (uint64_t i = 0; rc == 0 && trim->next.epoch <= trim->last_epoch; i++) {
		if (i > 0)
			ult_yield();
		if ((i >= slice_nr && trim->next.epoch > epochs.epr_lo) ||
		    (i > 0 && trim->stop != NULL && trim->stop(trim->stop_arg)))
			break;
		rc = slice_trim(trim, mark);
		trim->slice_nr++;
	}
	return rc;
}

/** Removes the entries up to @epoch, and those that are useless because later ones are missing. */
MAY_YIELD static int
oldest_trim(struct trim *trim, daos_epoch_t epoch)
{
	struct vos_cont *cont = trim->cont;
	uint64_t         seq;
	int              rc = 0;

	if (epoch > cont->changes.index->complete_after) {
		vos_tx_begin(cont->pool);
		rc = vos_tx_end_settled(cont->pool, NULL, vos_change_index_give_up(cont, epoch), &seq);
	}
	return rc != 0 ? rc : range_trim(trim, (daos_epoch_range_t){0, cont->changes.index->complete_after}, NULL, UINT64_MAX);
}

MAY_YIELD static int
index_thin(struct trim *trim)
{
	struct vos_change_index_df *index = trim->cont->changes.index;
	daos_epoch_t                thinned = index->thin_from, aggregated = trim->cont->df->hae;
	daos_epoch_t               *swept = &trim->cont->changes.sweep_from;
	int                         rc = range_trim(trim, (daos_epoch_range_t){thinned, aggregated}, &index->thin_from, UINT64_MAX);

	if (rc != 0 || thinned == 0)
		return rc;
	rc = range_trim(trim, (daos_epoch_range_t){*swept, thinned - 1}, NULL, SWEEP_SLICE_NR + 2 * trim->slice_nr);
	*swept = trim->next.epoch < thinned ? trim->next.epoch : 0;
	return rc;
}

MAY_YIELD int
vos_change_index_maintain(struct vos_cont *cont, bool (*stop)(void *arg), void *arg)
{
	struct trim trim = {.cont = cont, .stop = stop, .stop_arg = arg};
	int         rc = 0;

	D_ASSERT(cont->aggregating);
	if (cont->changes.index != NULL)
		rc = oldest_trim(&trim, vos_cont_oldest_kept(cont));
	if (rc != 0)
		return rc;
	if (cont->changes.index != NULL && cont->changes.index->complete_after != DAOS_EPOCH_MAX)
		return index_thin(&trim);
	if (cont->changes.index != NULL && cont->changes.index->changes.nr == 0) {
		vos_tx_begin(cont->pool);
		rc = commit_and_reopen(cont, vos_change_index_drain(cont->pool, cont->df, &(uint32_t){1}));
	}
	if (rc == 0)
		vos_change_index_start(cont);
	return rc;
}
