/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a pool does by itself when ranks fail: as its property self_heal says, and as far as the system's lets pools do it. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "pool/pool_internal.h"

MAY_YIELD int
pool_svc_heal_policy(struct pool_svc *svc, uint64_t *ret_policy)
{
	struct engine *eng = svc->ps_rsvc.rs_engine;
	int            rc = pool_svc_num_prop(svc, DAOS_PROP_PO_SELF_HEAL, ret_policy);

	if (rc == 0 && !dss_heals(eng, DSS_HEAL_POOL_EXCLUDE))
		*ret_policy &= ~(uint64_t)DAOS_SELF_HEAL_AUTO_EXCLUDE;
	if (rc == 0 && !dss_heals(eng, DSS_HEAL_POOL_REBUILD))
		*ret_policy &= ~(uint64_t)DAOS_SELF_HEAL_AUTO_REBUILD;
	return rc;
}

MAY_YIELD bool
pool_svc_may_exclude(struct pool_svc *svc, d_rank_t rank)
{
	uint64_t policy;

	if (pool_svc_heal_policy(svc, &policy) != 0 || (policy & DAOS_SELF_HEAL_AUTO_EXCLUDE) != 0)
		return true;
	D_NOTE("pool " DF_UUID ": rank %u is dead, and stays in the map, since self_heal does not let the pool exclude it",
	       DP_UUID(svc->ps_rsvc.rs_uuid), rank);
	return false;
}

MAY_YIELD void
pool_svc_heal_eval(struct pool_svc *svc)
{
	struct pool_map *map = pool_map_addref(svc->ps_map);
	d_rank_list_t   *members;

	if (crt_group_ranks(dss_crt(svc->ps_rsvc.rs_engine), &members) == 0) {
		for (uint32_t i = 0; i < pool_map_rank_nr(map); i++)
			if (d_rank_list_find(members, pool_map_domain(map, i)->rank) < 0)
				pool_svc_rank_died(svc, pool_map_domain(map, i)->rank, POOL_DEATH_REPORTED);
		d_rank_list_free(members);
	}
	pool_map_decref(map);
	pool_svc_greet(svc);
}
