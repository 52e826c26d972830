/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Collects old copies after an accepted loss. The map knows only the members of a group, but other targets can have its data too:
 * a rank that has returned after its rebuild, or the new place of a cancelled migration. So the disks are asked.
 *
 *  1. A leader whose replica is outdated or empty fetches those of other targets. Members fetch the cells of their slots.
 *  2. The leader reconstructs its own cells of those stripes, because they are the pattern for the other slots.
 *
 * Both jobs only add versions. The ordinary copy follows, and makes all members equal to the leader. Until it begins, such a leader
 * makes clients wait. Until it ends, no target erases its old copy.
 *
 * Read errors can pass. So each job makes several passes over the copies that it could not read in full. Each pass takes all that
 * is readable, and only the last one marks the rest as lost. Those marks keep the copy from being erased (rebuild_kept.c).
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "platform/platform.h"
#include "rebuild/rebuild_target.h"
#include "vos/vos_probe.h"

#define PASS_NR  5u
#define PAUSE_NS NSEC_PER_SEC /**< before the second pass; it doubles for each further one */

/* ---- the source ---- */

static int
offer_note(struct rebuild_list *list, const struct rebuild_entry *entry, const uint64_t *punches, const struct pl_shard *to)
{
	return (to->status & PO_ST_SERVES) == 0 || to->tgt_id == entry->source ? 0
									       : rebuild_list_add(list, entry, to->tgt_id, punches);
}

int
rebuild_salvage_judge(const struct pl_layout *lo, struct rebuild_entry entry, const uint64_t *punches, struct rebuild_list *list)
{
	uint32_t               grp = uoid_grp(entry.oid.id_shard);
	const struct pl_shard *members = &lo->shards[grp * lo->grp_size], *leader = pl_group_leader(lo, grp), *member;
	int                    rc;

	entry.from = entry.oid.id_shard;
	if (leader == NULL || !leader->salvaged)
		return 0;
	if (!uoid_has_cells(entry.from))
		return leader->reverted ? offer_note(list, &entry, punches, leader) : 0;
	member = &members[uoid_slot(entry.from)];
	if (pl_group_state(lo, grp) != PL_GROUP_ACTIVE)
		return 0;
	rc = offer_note(list, &entry, punches, (member->status & PO_ST_SERVES) == 0 && lo->moves ? member + lo->shard_nr : member);
	if (rc != 0 || member == leader || !leader->reverted)
		return rc;
	entry.oid = uoid_of_cells(entry.oid, (uint32_t)(leader - members));
	return rebuild_list_add(list, &entry, leader->tgt_id, punches);
}

/* ---- the receiver ---- */

static int
age_cmp(const void *a, const void *b)
{
	const struct rebuild_entry *x = &((const struct rebuild_item *)a)->entry, *y = &((const struct rebuild_item *)b)->entry;

	return x->newest != y->newest ? (x->newest > y->newest) - (x->newest < y->newest) : memcmp(x, y, sizeof(*x));
}

/**
 * An old replica must not bring back what the local one has deleted since, as after a copy that was cancelled. Cells are harmless,
 * because the replicas say which of them count.
 */
MAY_YIELD static int
is_outdated(struct rebuild_round *round, const struct rebuild_item *item, bool *ret_is)
{
	const struct rebuild_entry *entry = &item->entry;
	daos_epoch_t                newest = 0, theirs = entry->newest;
	struct vos_cont            *vos;
	int rc = uoid_has_cells(entry->from) ? -DER_NONEXIST : vos_cont_open(round->child->spc_vos, entry->cont, &vos);

	if (rc == 0) {
		rc = vos_obj_query_key(vos, entry->oid, 0, DAOS_EPOCH_MAX, NULL, NULL, NULL, NULL, &newest);
		vos_cont_close(vos);
	}
	if (rc == 0 && newest > theirs)
		rc = rebuild_item_newest(round, item, &theirs);
	*ret_is = newest > theirs;
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** Errors: INPROGRESS a part was unreadable, and is left to the next pass */
MAY_YIELD static int
item_salvage(struct rebuild_round *round, struct rebuild_item *item)
{
	const struct pool_target *source = pool_map_target(round->map, item->entry.source);
	bool                      skips = false;
	int rc = rebuild_round_is_over(round) ? -DER_AGAIN : vos_cont_create(round->child->spc_vos, item->entry.cont);

	if (rc == 0 || rc == -DER_EXIST)
		rc = item->is_wanted ? 0 : is_outdated(round, item, &skips);
	if (rc == 0 && !skips) {
		item->is_wanted = true; /* A newer copy may be collected before the next pass. */
		rc = rebuild_item_copy(round, item);
	}
	if (!rebuild_is_unusable(rc))
		return rc;
	/* The error can be this shard's own. The source would then erase an intact copy that nobody has collected. */
	if ((rc == -DER_IO || rc == -DER_DF_INVAL) && (round->child->spc_damaged || vos_pool_probe(round->child->spc_vos) != 0))
		return rc;
	if (rc == -DER_IO && !round->gives_up)
		return -DER_INPROGRESS;
	D_WARN("object " DF_UOID " of container " DF_UUID ": a part of its old copy on target %u of rank %u cannot be used: " DF_RC,
	       DP_UOID(item->entry.oid), DP_UUID(item->entry.cont), source->tgt_idx, source->rank, DP_RC(rc));
	return 0;
}

/** Errors: INPROGRESS another pass is needed */
MAY_YIELD static int
pass_run(struct rebuild_round *round, bool reconstructs)
{
	struct rebuild_item *items = round->work.list.items.v;
	int                  rc = 0;

	for (size_t i = 0; i < round->work.list.items.nr && (rc == 0 || rc == -DER_INPROGRESS); i++) {
		int one;

		if (items[i].state == REBUILD_ITEM_DONE || reconstructs != (items[i].entry.from != items[i].entry.oid.id_shard))
			continue;
		one = item_salvage(round, &items[i]);
		items[i].state = one == 0 ? REBUILD_ITEM_DONE : REBUILD_ITEM_FAILED;
		rc = one ?: rc;
		ult_yield();
	}
	return rc;
}

/** The oldest copies come first, so that none of them counts as outdated because of a newer one that is incomplete. */
MAY_YIELD static int
items_salvage(struct rebuild_round *round, bool reconstructs)
{
	struct rebuild_work *work = &round->work;
	int                  rc = rebuild_work_list(round, 0);

	if (rc != 0)
		return rc;
	if (work->list.items.nr > 0)
		qsort(work->list.items.v, work->list.items.nr, sizeof(struct rebuild_item), age_cmp);
	for (uint32_t pass = 0; pass == 0 || rc == -DER_INPROGRESS; pass++) {
		round->gives_up = pass + 1 == PASS_NR;
		if (pass >= PASS_NR || (pass > 0 && !dtx_pause(round->child, PAUSE_NS << (pass - 1))))
			return -DER_AGAIN;
		rc = pass_run(round, reconstructs);
	}
	return rc != 0 ? rc : vos_dtx_mark_wait(round->child->spc_vos, vos_dtx_mark(round->child->spc_vos));
}

MAY_YIELD int
rebuild_salvage(struct ds_pool_child *child, uint32_t version, daos_epoch_t epoch, bool reconstructs)
{
	struct rebuild_round *round;
	daos_epoch_t          since;
	int rc = dtx_target_fill_begin(child, epoch, &since); /* Without this epoch, the sources cannot settle their writes. */

	if (rc == 0)
		rc = rebuild_round_get(child, version, epoch, &round);
	if (rc != 0)
		return rc;
	round->salvages = true;
	rc = items_salvage(round, reconstructs);
	if (round->work.stored_nr > 0)
		ds_cont_copied(child);
	if (rc == 0 && !reconstructs && round->work.stored_nr > 0)
		D_NOTE("pool " DF_UUID ": target %u has restored %zu shards from old copies", DP_UUID(child->spc_pool->sp_uuid),
		       child->spc_tgt_idx, round->work.stored_nr);
	else if (rc != 0)
		D_INFO("pool " DF_UUID ": target %u has not collected all old copies yet: " DF_RC,
		       DP_UUID(child->spc_pool->sp_uuid), child->spc_tgt_idx, DP_RC(rc));
	rebuild_round_put(round);
	/* The driver takes these two codes for statements about this engine, and not about one object. */
	return rc == -DER_UNINIT || rc == -DER_EP_OLD ? -DER_AGAIN : rc;
}
