/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "vos/vos_purge.h"

#include <stdlib.h>
#include "vos/vos_internal.h"

static bool
is_proven(const struct vos_purge *purge, struct vos_rollback range)
{
	const struct vos_rollback *around = vos_rollbacks_next(&purge->proven, range.at);

	return around != NULL && around->to <= range.to;
}

uint32_t
vos_cont_count_purged(struct vos_cont *cont, uint32_t version, const struct vos_rollback *ranges, uint32_t nr)
{
	struct vos_purge *purge = &cont->purge;
	uint32_t          purged_nr = 0;

	if (purge->version != version) {
		vos_purge_fini(purge);
		*purge = (struct vos_purge){.version = version};
	}
	while (purged_nr < nr && is_proven(purge, ranges[purged_nr]))
		purged_nr++;
	if (purged_nr < nr && purge->state == VOS_PURGE_IDLE)
		purge->state = VOS_PURGE_FIRST;
	return purged_nr;
}

bool
vos_purge_is_due(const struct vos_purge *purge, daos_epoch_t epoch)
{
	return purge->state == VOS_PURGE_FIRST || (purge->state == VOS_PURGE_SECOND && epoch >= purge->second_from);
}

static void
ranges_move(struct vos_rollbacks *to, struct vos_rollbacks *from)
{
	free(to->v);
	*to = *from;
	*from = (struct vos_rollbacks){0};
}

void
vos_purge_advance(struct vos_cont *cont, uint32_t version, struct vos_readers *readers)
{
	struct vos_purge *purge = &cont->purge;

	if (purge->version != version)
		return;
	if (purge->state == VOS_PURGE_FIRST) {
		ranges_move(&purge->pending, &readers->abandoned);
		purge->second_from = vos_pool_epoch_max(cont->pool);
		purge->state = VOS_PURGE_SECOND;
	} else {
		ranges_move(&purge->proven, &purge->pending);
		purge->state = VOS_PURGE_IDLE;
	}
}

void
vos_purge_fini(struct vos_purge *purge)
{
	free(purge->pending.v);
	free(purge->proven.v);
}
