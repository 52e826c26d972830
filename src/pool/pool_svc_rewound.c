/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service excludes a target whose storage has gone back in time, as one that has lost data. The target keeps what it has, and
 * is then brought up to date like any other. pool_tgt_rewound.c sends the report.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "pool/pool_internal.h"

MAY_YIELD int
pool_svc_shard_rewound(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	uint32_t                  version = pool_map_version(svc->ps_map), status = PO_COMP_ST_DOWN | PO_ST_LOST | PO_ST_REWOUND;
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
	if (tgt->held)
		status |= PO_ST_HELD;
	if (tgt->given_up)
		status |= PO_ST_GIVEN_UP;
	rc = pool_map_exclude(svc->ps_map, &tgt->id, 1, status, &after);
	if (rc == 0)
		rc = pool_svc_commit(svc, &(struct pool_commit){.version = version}, after);
	if (rc != 0)
		return rc;
	D_NOTE("pool " DF_UUID ": target %u of rank %u has gone back in time and was excluded, map version %u",
	       DP_UUID(svc->ps_rsvc.rs_uuid), in->tgts.v[0], in->ranks->rl_ranks[0], pool_map_version(svc->ps_map));
	pool_svc_distribute(svc, NULL);
	pool_svc_heal(svc);
	return 0;
}
