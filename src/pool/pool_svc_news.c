/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What an administrator hears of a pool: its data begins or ceases to be copied, another replica leads. */
#define D_LOGFAC LOG_FAC_POOL
#include "platform/platform.h"
#include "pool/pool_internal.h"

void
pool_svc_map_news(struct pool_svc *svc, const struct pool_map *before, const struct pool_map *after)
{
	struct dss_ras event = {.id = "pool_rebuild_started", .sev = DSS_RAS_NOTICE, .pool = svc->ps_rsvc.rs_uuid};
	struct engine *eng = svc->ps_rsvc.rs_engine;

	pool_svc_verdict_schedule(svc, after);
	if (before == NULL || pool_map_is_copying(before) == pool_map_is_copying(after))
		return;
	svc->ps_copy_end_ns = plat_boot_ns();
	if (pool_map_is_copying(after)) {
		svc->ps_copied = (struct pool_copied){0};
		svc->ps_copy_ns = plat_boot_ns();
		dss_ras(eng, &event, "rebuild started, to restore redundancy or to rebalance data, map version %u",
			pool_map_version(after));
	} else if (pool_map_moved(before) != pool_map_moved(after) ||
		   pool_map_unfinished_nr(after) < pool_map_unfinished_nr(before)) {
		event.id = "pool_rebuild_finished";
		dss_ras(eng, &event, "rebuild completed, map version %u", pool_map_version(after));
	} else {
		event.id = "pool_rebuild_failed";
		event.sev = DSS_RAS_WARNING;
		dss_ras(eng, &event, "rebuild aborted, because ranks or their states have changed; it will restart, map version %u",
			pool_map_version(after));
	}
}

void
pool_svc_leader_news(struct pool_svc *svc)
{
	struct dss_ras event = {.id = "pool_leader_changed",
				.sev = DSS_RAS_NOTICE,
				.state_change = true,
				.of_rank = true,
				.pool = svc->ps_rsvc.rs_uuid};

	dss_ras(svc->ps_rsvc.rs_engine, &event, "rank %u leads the pool's service, term %lu",
		crt_rank_self(dss_crt(svc->ps_rsvc.rs_engine)), (unsigned long)svc->ps_rsvc.rs_term);
}
