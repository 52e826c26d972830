/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Watches the pool's free space. A batch that runs out of space is lost, and its files can be placed on any target. The engine of a
 * leased directory watches only its own space. A background task here therefore queries the fullest target of the pool, so that no
 * call has to wait for the pool service.
 */
#include "dfs/writeback/wb_cache.h"

#include "object/session/obj_lease_step.h"
#include "platform/platform.h"

#define QUERY_NS     (2 * NSEC_PER_SEC)
#define QUERY_FACTOR 200u /* a large pool takes longer to query, and is queried less often */
#define QUERY_NS_MAX (30 * NSEC_PER_SEC)

static bool
pool_has_space(const struct daos_pool_space *space)
{
	bool has_space = space->ps_ntargets > 0;

	for (unsigned media = DAOS_MEDIA_SCM; has_space && media <= DAOS_MEDIA_NVME; media++)
		has_space = obj_lease_has_room(space->ps_space.s_total[media] / space->ps_ntargets, space->ps_free_min[media]);
	return has_space;
}

static MAY_YIELD void
space_query_run(void *arg)
{
	struct wb_cache *wb = arg;
	daos_pool_info_t info = {.pi_bits = DPI_SPACE};
	uint64_t         begin_ns = plat_boot_ns();
	int              rc = daos_pool_query(wb->dfs->poh, NULL, &info, NULL, NULL);
	uint64_t         pause_ns = MIN_OF(MAX_OF(QUERY_NS, QUERY_FACTOR * (plat_boot_ns() - begin_ns)), QUERY_NS_MAX);
	struct wb_lease *lease;

	wb_lock(wb);
	wb->space_query_ns = plat_boot_ns() + pause_ns;
	if (rc == 0 && pool_has_space(&info.pi_space)) {
		wb->has_space_ns = begin_ns + 2 * pause_ns;
	} else if (rc == 0) {
		wb->has_space_ns = 0;
		wb->full_ns = MAX_OF(wb->full_ns, wb->space_query_ns + pause_ns);
		d_list_for_each(lease, &wb->leases, link)
			wb_lease_end(wb, lease);
	}
	wb_unlock(wb);
}

void
wb_space_query(struct wb_cache *wb)
{
	if (plat_boot_ns() >= wb->space_query_ns && !wb->stopping && wb->spawn(space_query_run, wb) == 0)
		wb->space_query_ns = UINT64_MAX;
}

bool
wb_has_space(const struct wb_cache *wb)
{
	return plat_boot_ns() < wb->has_space_ns;
}
