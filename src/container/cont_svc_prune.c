/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_prune.h"
#include "placement/pool_history.h"
#include "vos/vos_readers.h"

#define RANGE_NR_MAX 1024U /**< In one request. */

/** A target without places compares all its shards when it returns. Any other absent one would bring hidden versions back. */
static bool
all_data_is_in_service(const struct pool_map *map)
{
	for (uint32_t id = 0; id < pool_map_target_nr(map); id++) {
		const struct pool_target *tgt = pool_map_target(map, id);

		if ((tgt->status & PO_ST_HAS_ALL) == 0 && (tgt->now.out | tgt->now.fresh) != PO_SIZES_ALL)
			return false;
	}
	return !pool_map_is_copying(map) && !pool_map_has_history(map);
}

/**
 * Does @entry, which lies in the abandoned @range, hide nothing else from any reader? Readers reach only the entry at the end of
 * the range. It is needed if it hides more than the range, or leads past another entry.
 */
static bool
is_obsolete(const struct vos_rollbacks *rollbacks, const struct vos_rollback *entry, struct vos_rollback range)
{
	return entry->at < range.at || (entry->to == range.to && vos_rollbacks_next(rollbacks, range.to)->at > range.to);
}

/** Keeps the first of the @abandoned ranges whose purge would shorten the list. */
static void
ranges_select(const struct vos_rollbacks *rollbacks, struct vos_rollbacks *abandoned)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < abandoned->nr && nr < RANGE_NR_MAX; i++) {
		struct vos_rollback range = abandoned->v[i];

		if (is_obsolete(rollbacks, vos_rollbacks_next(rollbacks, range.to + 1), range))
			abandoned->v[nr++] = range;
	}
	*abandoned = (struct vos_rollbacks){.v = abandoned->v, .nr = nr};
}

MAY_YIELD static int
prune_tx(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc, const struct vos_rollbacks *purged)
{
	struct vos_rollbacks rollbacks;
	struct vos_rollback *kept;
	struct cont_snaps    snaps;
	uint32_t             nr = 0;
	int                  rc = cont_snaps_get(tx, cont, rpc, &snaps);

	if (rc != 0)
		return rc;
	rollbacks = cont_timeline_rollbacks(snaps.timeline.v, snaps.timeline.nr);
	kept = crt_req_alloc(rpc, rollbacks.nr * sizeof(*kept) + 1);
	if (kept == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < rollbacks.nr; i++) {
		const struct vos_rollback *entry = &rollbacks.v[i], *range = vos_rollbacks_next(purged, entry->at);

		if (range == NULL || entry->at <= range->to || !is_obsolete(&rollbacks, entry, *range))
			kept[nr++] = *entry;
	}
	memcpy(cont_timeline_edit(&snaps)->rollbacks, kept, nr * sizeof(*kept));
	snaps.timeline.nr = CONT_TIMELINE_HEAD_NR + 2 * nr;
	return cont_timeline_put(tx, cont, &snaps);
}

MAY_YIELD static int
read_tx(struct rdb_tx *tx, crt_rpc_t *rpc, struct cont_snaps *ret_snaps)
{
	const struct cont_history_in *in = rpc->cr_input;
	struct cont_hdl_df            hdl;
	int                           rc = cont_hdl_check(tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_WRITE_DATA, &hdl);

	return rc != 0 ? rc : cont_snaps_get(tx, in->cont.b, rpc, ret_snaps);
}

MAY_YIELD void
cont_rollbacks_prune(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const unsigned char *cont = ((const struct cont_history_in *)rpc->cr_input)->cont.b;
	struct vos_timeline  timeline = {0};
	struct vos_readers   readers;
	struct cont_snaps    snaps = {0};
	struct rdb_tx       *tx;
	daos_epoch_t         last;

	if (pool_tx_begin(svc, false, &tx) != 0 || pool_tx_end(svc, tx, false, read_tx(tx, rpc, &snaps)) != 0)
		return;
	timeline.kept = cont_history_of(&snaps)->kept;
	timeline.rollbacks = cont_timeline_rollbacks(snaps.timeline.v, snaps.timeline.nr);
	if (timeline.rollbacks.nr < CONT_PRUNE_FROM_NR)
		return;
	last = timeline.rollbacks.v[timeline.rollbacks.nr - 1].at; /* A reader there keeps the last entry. */
	if (vos_readers_init(&readers, last, snaps.epochs.v, snaps.epochs.nr, &timeline) != 0)
		return;
	ranges_select(&timeline.rollbacks, &readers.abandoned);
	/* The timeline wakes aggregation, also if the list is so long that the rollback is refused. */
	if (readers.abandoned.nr > 0 && cont_tgts_snaps(svc, cont, snaps, true) == 0 && all_data_is_in_service(svc->ps_map))
		readers.abandoned.nr = cont_tgts_count_purged(svc, cont, readers.abandoned);
	else
		readers.abandoned.nr = 0;
	if (readers.abandoned.nr > 0 && pool_tx_begin(svc, true, &tx) == 0) /* The next rollback repeats a failed attempt. */
		(void)!pool_tx_end(svc, tx, true, prune_tx(tx, cont, rpc, &readers.abandoned));
	vos_readers_fini(&readers);
}
