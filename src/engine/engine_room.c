/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Which devices the shards of a new pool lie on. Each target in turn takes the one with the most room, so equal devices get
 * equal parts, and one that was added gets more until it is as full as the others. Log, metadata and data of a target stay
 * together where a device may have them all: then one flush serves them.
 */
#define D_LOGFAC LOG_FAC_BIO
#include <stdlib.h>
#include "base/log.h"
#include "engine/engine_internal.h"

/** Free bytes of the engine's devices, less what was given away here. */
struct room {
	const struct engine_role *all;
	uint64_t                 *left;
};

static uint64_t *
left_on(struct room *room, const struct bio_dev *dev)
{
	uint32_t i = 0;

	while (room->all->devs[i] != dev)
		i++;
	D_ASSERT(i < room->all->nr);
	return &room->left[i];
}

static bool
has_role(const struct engine_role *role, const struct bio_dev *dev)
{
	for (uint32_t i = 0; i < role->nr; i++)
		if (role->devs[i] == dev)
			return true;
	return false;
}

/** @with, if it has the role, else the one with the most room. NULL: nothing has the role. */
static struct bio_dev *
take(struct room *room, const struct engine_role *role, struct bio_dev *with, uint64_t bytes)
{
	bool            together = with != NULL && has_role(role, with);
	struct bio_dev *best = together ? with : NULL;

	for (uint32_t i = 0; i < role->nr && !together; i++)
		if (best == NULL || bio_dev_is_faulty(best) || *left_on(room, role->devs[i]) > *left_on(room, best))
			best = role->devs[i];
	if (best != NULL)
		*left_on(room, best) -= MIN_OF(bytes, *left_on(room, best));
	return best;
}

int
dss_stores_choose(struct engine *eng, uint32_t tgt_nr, const bool *wanted, const struct vos_pool_size *space,
		  struct vos_store *stores)
{
	struct room room = {.all = &eng->all, .left = calloc(eng->all.nr + 1, sizeof(*room.left))};

	if (room.left == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < eng->all.nr; i++) {
		struct bio_dev_space dev;

		bio_dev_space(eng->all.devs[i], &dev);
		room.left[i] = bio_dev_is_faulty(eng->all.devs[i]) ? 0 : dev.free_bytes;
	}
	for (uint32_t t = 0; t < tgt_nr; t++) {
		stores[t] = (struct vos_store){.tgt = t};
		if (wanted != NULL && !wanted[t])
			continue;
		stores[t].wal = take(&room, &eng->wal, NULL, space->wal_bytes);
		stores[t].meta = take(&room, &eng->meta, stores[t].wal, space->meta_bytes);
		stores[t].data = take(&room, &eng->data, stores[t].wal, space->data_bytes);
	}
	free(room.left);
	return 0;
}
