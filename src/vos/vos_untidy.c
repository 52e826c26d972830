/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Aggregation finds what has changed by walking all keys of each object that has. Where keys are on a device that is a read for
 * each, again and again, though a new key leaves nothing to reclaim. So the dkeys in which something was overwritten or punched are
 * kept in a hash table, and aggregation visits those alone: unless some may be missing, after a restart or an overflow.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_untidy.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>
#include "base/log.h"

#define CAP_MIN 64U
#define CAP_MAX (1U << 19) /* 24 MiB */

static struct vos_spot *
entry_of(const struct vos_untidy *untidy, const struct vos_spot *spot)
{
	uint64_t idx = XXH3_64bits(spot, offsetof(struct vos_spot, first));

	D_ASSERT(untidy->nr < untidy->cap);
	for (;; idx++) {
		struct vos_spot *entry = &untidy->spots[idx & (untidy->cap - 1)];

		if (entry->last == 0 || memcmp(entry, spot, offsetof(struct vos_spot, first)) == 0)
			return entry;
	}
}

static bool
grow(struct vos_untidy *untidy)
{
	struct vos_untidy old = *untidy;
	uint32_t          cap = MAX_OF(2 * old.cap, CAP_MIN);
	struct vos_spot  *spots = cap > CAP_MAX ? NULL : calloc(cap, sizeof(*spots));

	if (spots == NULL)
		return false;
	untidy->spots = spots;
	untidy->cap = cap;
	for (uint32_t i = 0; i < old.cap; i++)
		if (old.spots[i].last != 0)
			*entry_of(untidy, &old.spots[i]) = old.spots[i];
	free(old.spots);
	return true;
}

void
vos_untidy_add(struct vos_untidy *untidy, const struct vos_spot *spot)
{
	struct vos_spot *entry;

	D_ASSERT(spot->first > 0 && spot->first <= spot->last);
	if (untidy->nr >= untidy->cap / 4 * 3 && !grow(untidy)) {
		untidy->unknown_to = MAX_OF(untidy->unknown_to, spot->last);
		return;
	}
	entry = entry_of(untidy, spot);
	if (entry->last == 0) {
		*entry = *spot;
		untidy->nr++;
	}
	entry->first = MIN_OF(entry->first, spot->first);
	entry->last = MAX_OF(entry->last, spot->last);
}

struct vos_untidy
vos_untidy_take(struct vos_untidy *untidy)
{
	struct vos_untidy taken = *untidy;

	*untidy = (struct vos_untidy){.unknown_to = taken.unknown_to};
	return taken;
}

void
vos_untidy_return(struct vos_untidy *untidy, struct vos_untidy *taken, uint64_t epoch)
{
	/* In the order of their hashes they would pile up in a table that is smaller. */
	while (taken->nr > 0 && untidy->cap < taken->cap && grow(untidy))
		;
	for (uint32_t i = 0; i < taken->cap; i++) {
		struct vos_spot spot = taken->spots[i];

		spot.first = MAX_OF(spot.first, epoch + 1);
		if (spot.last > epoch)
			vos_untidy_add(untidy, &spot);
	}
	free(taken->spots);
	if (untidy->nr == 0)
		free(vos_untidy_take(untidy).spots);
}
