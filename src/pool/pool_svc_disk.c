/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The service goes on without targets whose storage has failed; pool_tgt_disk.c or pool_tgt_damage.c asks for it. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "base/rank_list.h"
#include "pool/pool_consent.h"
#include "pool/pool_internal.h"

MAY_YIELD int
pool_svc_disk_failed(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	const struct pool_wanted from = {.status = PO_COMP_ST_NEW | PO_ST_SERVES};
	struct pool_tgt_ids      ids = {.v = calloc(pool_map_target_nr(svc->ps_map), sizeof(*ids.v))};
	struct pool_map         *map = pool_map_addref(svc->ps_map), *after = NULL;
	uint32_t                 redun_fac, failed;
	int                      rc = ids.v == NULL ? -DER_NOMEM : pool_svc_redun_fac(svc, &redun_fac);

	if (rc == 0)
		rc = pool_ids_collect(map, in, from, &ids);
	if (rc == 0 && ids.nr > 0)
		rc = pool_map_exclude(map, ids.v, ids.nr, PO_COMP_ST_DOWN, &after);
	if (after != NULL && !pool_svc_excludes_any(svc, redun_fac) && !pool_exclusion_fits(after, in->ranks, redun_fac, &failed)) {
		pool_map_decref(after);
		rc = -DER_RF;
	} else if (after != NULL) {
		rc = pool_svc_commit(svc, &(struct pool_commit){.version = pool_map_version(map)}, after);
	}
	if (rc == 0 && ids.nr > 0) {
		D_NOTE("pool " DF_UUID ": %u targets of rank %u are out of service, since their storage is faulty, map version %u",
		       DP_UUID(svc->ps_rsvc.rs_uuid), ids.nr, in->ranks->rl_ranks[0], pool_map_version(svc->ps_map));
		pool_svc_distribute(svc, NULL);
		pool_svc_heal(svc);
	}
	pool_map_decref(map);
	free(ids.v);
	return rc;
}

static bool
are_unneeded(const struct pool_map *map, const struct pool_map_change_in *in)
{
	for (uint32_t i = 0; i < in->tgts.nr; i++) {
		const struct pool_target *tgt = pool_map_find(map, in->ranks->rl_ranks[0], in->tgts.v[i]);

		if (tgt == NULL || !pool_target_has_departed(tgt))
			return false;
	}
	return true;
}

MAY_YIELD int
pool_svc_disk_spare(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	struct pool_factors factors;
	uint32_t            failed;
	bool                may_lose = false;
	int                 rc = pool_factors_read(svc, &factors);

	if (rc == 0)
		rc = pool_consent_covers(svc, in, &may_lose);
	if (rc != 0 || may_lose || are_unneeded(svc->ps_map, in))
		return rc;
	return factors.lowest > 0 && pool_exclusion_fits(svc->ps_map, in->ranks, factors.lowest, &failed) ? 0 : -DER_RF;
}

MAY_YIELD int
pool_svc_disk_lost(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	struct pool_tgt_ids ids = {.v = calloc(pool_map_target_nr(svc->ps_map), sizeof(*ids.v))};
	struct pool_map    *map = pool_map_addref(svc->ps_map), *after = NULL;
	bool                may_lose = in->change != POOL_MAP_DISK_LOST;
	int                 rc = ids.v == NULL ? -DER_NOMEM : 0;

	if (rc == 0 && !may_lose)
		rc = pool_consent_covers(svc, in, &may_lose);
	if (rc == 0)
		rc = pool_ids_collect(map, in, (struct pool_wanted){.status = PO_ST_FAILED, .all = true}, &ids);
	if (rc == 0 && ids.nr != in->tgts.nr)
		rc = -DER_BUSY;
	if (rc == 0)
		rc = pool_map_exclude(map, ids.v, ids.nr, PO_COMP_ST_DOWN | PO_ST_LOST, &after);
	if (rc == 0) { /* A faulty disk may work again, but a replaced one never returns. */
		struct pool_commit commit = {.version = pool_map_version(map), .forbids_loss = !may_lose};

		rc = pool_svc_commit(svc, &commit, after);
	}
	if (rc == 0) {
		(void)d_rank_list_del(&svc->ps_faulty, in->ranks->rl_ranks[0]); /* the device is being replaced */
		pool_svc_distribute(svc, NULL);
		pool_svc_heal(svc);
	}
	pool_map_decref(map);
	free(ids.v);
	return rc;
}

/** Does every object survive the loss of the target, also one with less redundancy than its container? Errors: RF */
MAY_YIELD static int
check_erasure(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	struct pool_factors factors;
	uint32_t            failed;
	int                 rc = pool_factors_read(svc, &factors);

	if (rc != 0)
		return rc;
	return factors.weakest > 0 && pool_exclusion_fits(svc->ps_map, in->ranks, factors.weakest, &failed) ? 0 : -DER_RF;
}

MAY_YIELD int
pool_svc_shard_damaged(struct pool_svc *svc, const struct pool_map_change_in *in)
{
	uint64_t of_pool = 0;
	uint32_t redun_fac, failed;
	int      rc = pool_svc_num_prop(svc, DAOS_PROP_PO_REDUN_FAC, &of_pool);

	if (rc == 0)
		rc = pool_svc_redun_fac(svc, &redun_fac);
	if (rc != 0)
		return rc;
	/*
	 * The engine closes a damaged shard after a yes. One container with replicas must not decide that for those without.
	 * A shard that only lacks keys returns at once, as from a restart. Those containers can wait so long for a single rank.
	 */
	if (pool_svc_has_weaker(svc))
		redun_fac = MAX_OF((uint32_t)of_pool, in->change == POOL_MAP_PAGE_LOST && in->force ? MIN_OF(redun_fac, 1u) : 0);
	if (redun_fac == 0 || !pool_exclusion_fits(svc->ps_map, in->ranks, redun_fac, &failed)) /* even if it is out already */
		return -DER_RF;
	rc = pool_svc_disk_failed(svc, in);
	if (rc != 0 || in->change == POOL_MAP_PAGE_LOST)
		return rc;
	rc = check_erasure(svc, in);
	return rc != 0 ? rc : pool_svc_disk_lost(svc, in);
}
