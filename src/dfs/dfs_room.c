/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A batch that finds no room is lost, and its files go to any target. The engine of a lent directory watches its own; the
 * fullest of all is looked at from here, in the background, so that no call waits for the pool's service.
 */
#include "dfs/dfs_kept.h"

#include "object/obj_lease_step.h"
#include "platform/platform.h"

#define LOOK_NS     (2 * NSEC_PER_SEC)
#define LOOK_FACTOR 200u /* a large pool takes longer to ask, and is asked less often */
#define LOOK_NS_MAX (30 * NSEC_PER_SEC)

static bool
is_roomy(const struct daos_pool_space *space)
{
	bool roomy = space->ps_ntargets > 0;

	for (unsigned media = DAOS_MEDIA_SCM; roomy && media <= DAOS_MEDIA_NVME; media++)
		roomy = obj_lease_has_room(space->ps_space.s_total[media] / space->ps_ntargets, space->ps_free_min[media]);
	return roomy;
}

static void
looker_run(void *arg)
{
	struct dfs_leases *ls = arg;
	daos_pool_info_t   info = {.pi_bits = DPI_SPACE};
	uint64_t           begin_ns = plat_boot_ns();
	int                rc = daos_pool_query(ls->dfs->poh, NULL, &info, NULL, NULL);
	uint64_t           pause_ns = MIN_OF(MAX_OF(LOOK_NS, LOOK_FACTOR * (plat_boot_ns() - begin_ns)), LOOK_NS_MAX);
	struct kept_lease *lease;

	kept_lock(ls);
	ls->look_ns = plat_boot_ns() + pause_ns;
	if (rc == 0 && is_roomy(&info.pi_space)) {
		ls->roomy_ns = begin_ns + 2 * pause_ns;
	} else if (rc == 0) {
		ls->roomy_ns = 0;
		ls->full_ns = MAX_OF(ls->full_ns, ls->look_ns + pause_ns);
		d_list_for_each(lease, &ls->leases, link)
			kept_lease_end(ls, lease);
	}
	kept_unlock(ls);
}

void
kept_room_look(struct dfs_leases *ls)
{
	if (plat_boot_ns() >= ls->look_ns && !ls->stopping && ls->spawn(looker_run, ls) == 0)
		ls->look_ns = UINT64_MAX;
}

bool
kept_has_room(const struct dfs_leases *ls)
{
	return plat_boot_ns() < ls->roomy_ns;
}
