/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "vos/vos_readers.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "base/planted.h"

/** Returns the number of fixed readers before @epoch. */
static uint32_t
count_before(const struct vos_readers *readers, daos_epoch_t epoch)
{
	uint32_t lo = 0, hi = readers->fixed_nr;

	while (lo < hi) {
		uint32_t mid = lo + (hi - lo) / 2;

		if (readers->fixed[mid] < epoch)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

/** Returns the last reader at or before @epoch, or 0. */
static daos_epoch_t
last_reader(const struct vos_readers *readers, daos_epoch_t epoch)
{
	uint32_t     nr = count_before(readers, epoch + 1);
	daos_epoch_t fixed = nr == 0 ? 0 : readers->fixed[nr - 1];

	return epoch >= readers->epoch ? epoch : MAX_OF(fixed, vos_moments_last(&readers->moments, epoch));
}

/**
 * The rollbacks cut time into segments, and segment i ends with rollback i. @ends gets the last epoch of each segment that a reader
 * sees, or 0 if none sees any. The readers of a segment also see the target of the rollback before it.
 */
static void
find_segment_ends(const struct vos_readers *readers, const struct vos_rollbacks *rollbacks, daos_epoch_t *ends)
{
	ends[rollbacks->nr] = DAOS_EPOCH_MAX;
	for (uint32_t i = rollbacks->nr; i-- > 0;) {
		daos_epoch_t last = last_reader(readers, rollbacks->v[i].at), to = rollbacks->v[i].to;
		size_t       segment = vos_rollbacks_next(rollbacks, to) - rollbacks->v;

		if (ends[i + 1] != 0)
			ends[segment] = MAX_OF(ends[segment], to);
		if (i == 0 || last > rollbacks->v[i - 1].at)
			ends[i] = MAX_OF(ends[i], last);
	}
}

static void
abandon(struct vos_rollbacks *abandoned, daos_epoch_t after, daos_epoch_t up_to)
{
	if (abandoned->nr > 0 && abandoned->v[abandoned->nr - 1].at == after)
		abandoned->v[abandoned->nr - 1].at = up_to;
	else if (after < up_to)
		abandoned->v[abandoned->nr++] = (struct vos_rollback){.to = after, .at = up_to};
}

static void
add_fork(struct vos_readers *readers, daos_epoch_t fork)
{
	uint32_t at = count_before(readers, fork);

	memmove(&readers->fixed[at + 1], &readers->fixed[at], (readers->fixed_nr - at) * sizeof(fork));
	readers->fixed[at] = fork;
	readers->fixed_nr++;
	if (readers->first_fork == 0 || fork < readers->first_fork)
		readers->first_fork = fork;
}

static int
add_rollbacks(struct vos_readers *readers, const struct vos_rollbacks *rollbacks)
{
	daos_epoch_t *ends;

	readers->abandoned.v = calloc(rollbacks->nr, sizeof(*readers->abandoned.v));
	ends = readers->abandoned.v == NULL ? NULL : calloc(rollbacks->nr + 1, sizeof(*ends));
	if (ends == NULL)
		return -DER_NOMEM;
	find_segment_ends(readers, rollbacks, ends);
	for (uint32_t i = 0; i < rollbacks->nr; i++) {
		const struct vos_rollback *rollback = &rollbacks->v[i];

		abandon(&readers->abandoned, ends[i] != 0 || i == 0 ? ends[i] : rollback[-1].at, rollback->at);
		if (ends[i + 1] != 0 && vos_rollbacks_shown(&readers->abandoned, DAOS_EPOCH_MAX, rollback->at) > rollback->to &&
		    !D_PLANTED(D_PLANTED_NO_FORK))
			add_fork(readers, rollback->to);
	}
	readers->abandoned.chain = readers->abandoned.v; /* They do not overlap. */
	readers->abandoned.chain_nr = readers->abandoned.nr;
	free(ends);
	return 0;
}

int
vos_readers_init(struct vos_readers *readers, daos_epoch_t epoch, const daos_epoch_t *snaps, uint32_t snap_nr,
		 const struct vos_timeline *timeline)
{
	int rc;

	*readers = (struct vos_readers){.epoch = epoch};
	if (!D_PLANTED(D_PLANTED_NO_MOMENTS))
		readers->moments = timeline->kept;
	readers->fixed = calloc(snap_nr + timeline->rollbacks.nr + 1, sizeof(*readers->fixed));
	if (readers->fixed == NULL)
		return -DER_NOMEM;
	for (uint32_t i = VOS_BUG(VOS_BUG_LOST_SNAPSHOT) ? 1 : 0; i < snap_nr; i++)
		readers->fixed[readers->fixed_nr++] = snaps[i];
	rc = timeline->rollbacks.nr == 0 ? 0 : add_rollbacks(readers, &timeline->rollbacks);
	if (rc != 0)
		vos_readers_fini(readers);
	return rc;
}

void
vos_readers_fini(struct vos_readers *readers)
{
	free(readers->fixed);
	free(readers->abandoned.v);
}

daos_epoch_t
vos_readers_first(const struct vos_readers *readers, daos_epoch_t epoch)
{
	uint32_t     at = count_before(readers, epoch);
	daos_epoch_t first = MIN_OF(readers->epoch, vos_moments_first(&readers->moments, epoch));

	return at < readers->fixed_nr ? MIN_OF(first, readers->fixed[at]) : first;
}

bool
vos_readers_see(const struct vos_readers *readers, struct vos_ver ver, daos_epoch_t death)
{
	daos_epoch_t first = vos_readers_first(readers, ver.epoch);

	return first < death && (readers->punch_at == NULL || vos_ver_after(ver, readers->punch_at(readers->punch_arg, first)));
}
