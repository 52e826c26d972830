/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service excludes a rank whose storage has gone back in time, as one that has lost data. Its targets keep what they have, and
 * are then brought up to date like any others. pool_tgt_rewound.c sends the report.
 *
 * The report names one target, but the others may be as old and have no witness left. One change of the map covers them all, so
 * no crash can leave some of them counted as intact.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "pool/pool_internal.h"

/** The other targets whose loss the map already records stay as they are, so that an empty one does not pass for an old copy. */
static int
rank_rewind(const struct pool_map *map, const struct pool_target *found, struct pool_map **ret_map)
{
	const struct pool_domain *dom = pool_map_find_rank(map, found->rank);
	uint32_t                 *ids = calloc(dom->tgt_nr, sizeof(*ids)), nr = 0;
	int                       rc;

	if (ids == NULL)
		return -DER_NOMEM;
	for (uint32_t id = dom->tgt_first; id < dom->tgt_first + dom->tgt_nr; id++) {
		const struct pool_target *tgt = pool_map_target(map, id);

		if (tgt == found || tgt->fseq != 1 || (tgt->status & PO_ST_HAS_ALL) != 0)
			ids[nr++] = id;
	}
	rc = pool_map_exclude(map, ids, nr, PO_COMP_ST_DOWN | PO_ST_LOST | PO_ST_REWOUND, ret_map);
	free(ids);
	return rc;
}

MAY_YIELD int
pool_svc_shard_rewound(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	uint32_t                  version = pool_map_version(svc->ps_map);
	const struct pool_target *tgt;
	struct pool_map          *after;
	int                       rc;

	if (in->ranks == NULL || in->ranks->rl_nr != 1 || in->tgts.nr != 1 || in->nodes.nr != 1)
		return -DER_INVAL;
	if (in->nodes.v[0] != version)
		return -DER_MISMATCH;
	tgt = pool_map_find(svc->ps_map, in->ranks->rl_ranks[0], in->tgts.v[0]);
	if (tgt == NULL)
		return -DER_NONEXIST;
	rc = rank_rewind(svc->ps_map, tgt, &after);
	if (rc == 0)
		rc = pool_svc_commit(svc, &(struct pool_commit){.version = version}, after);
	if (rc != 0)
		return rc;
	D_NOTE("pool " DF_UUID ": target %u of rank %u has gone back in time, and the rank was excluded, map version %u",
	       DP_UUID(svc->ps_rsvc.rs_uuid), in->tgts.v[0], in->ranks->rl_ranks[0], pool_map_version(svc->ps_map));
	pool_svc_distribute(svc, NULL);
	pool_svc_heal(svc);
	return 0;
}
