/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Pure functions of moments and rollbacks. */
#include "vos/vos_timeline.h"

#include "base/hlc.h"

/** Epoch 0 is a midnight in UTC, so the multiples of these steps are the full seconds, hours and days. */
static uint64_t
step_of(enum vos_tier tier)
{
	static const uint64_t seconds[VOS_TIER_NR] = {1, 3600, 86400};

	return hlc_span_from_ns(seconds[tier] * 1000000000ULL);
}

daos_epoch_t
vos_tier_floor(enum vos_tier tier, daos_epoch_t epoch)
{
	return epoch - epoch % step_of(tier);
}

daos_epoch_t
vos_tier_ceil(enum vos_tier tier, daos_epoch_t epoch)
{
	return epoch > DAOS_EPOCH_MAX - step_of(tier) ? DAOS_EPOCH_MAX : vos_tier_floor(tier, epoch + step_of(tier) - 1);
}

daos_epoch_t
vos_moments_first(const struct vos_moments *moments, daos_epoch_t epoch)
{
	daos_epoch_t first = DAOS_EPOCH_MAX;

	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++) {
		daos_epoch_t from = MAX_OF(epoch, moments->from[tier]);

		if (moments->from[tier] != 0)
			first = MIN_OF(first, vos_tier_ceil(tier, from));
	}
	return first;
}

daos_epoch_t
vos_moments_last(const struct vos_moments *moments, daos_epoch_t epoch)
{
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++)
		if (moments->from[tier] != 0 && vos_tier_floor(tier, epoch) >= moments->from[tier])
			return vos_tier_floor(tier, epoch);
	return 0;
}

/** Returns how many of @v [nr] are before @epoch. */
static uint32_t
search(const struct vos_rollback *v, uint32_t nr, daos_epoch_t epoch)
{
	uint32_t lo = 0;

	while (lo < nr) {
		uint32_t mid = lo + (nr - lo) / 2;

		if (v[mid].at < epoch)
			lo = mid + 1;
		else
			nr = mid;
	}
	return lo;
}

static uint32_t
count_before(const struct vos_rollbacks *rollbacks, daos_epoch_t epoch)
{
	return search(rollbacks->v, rollbacks->nr, epoch);
}

void
vos_rollbacks_index(struct vos_rollbacks *rollbacks, struct vos_rollback *space)
{
	uint32_t first = rollbacks->nr;

	for (uint32_t nr = rollbacks->nr; nr > 0; nr = search(rollbacks->v, nr - 1, rollbacks->v[nr - 1].to))
		space[--first] = rollbacks->v[nr - 1];
	rollbacks->chain = space + first;
	rollbacks->chain_nr = rollbacks->nr - first;
}

static daos_epoch_t
shown_now(const struct vos_rollbacks *rollbacks, daos_epoch_t epoch)
{
	uint32_t i = search(rollbacks->chain, rollbacks->chain_nr, epoch);

	return i < rollbacks->chain_nr ? MIN_OF(epoch, rollbacks->chain[i].to) : epoch;
}

daos_epoch_t
vos_rollbacks_shown(const struct vos_rollbacks *rollbacks, daos_epoch_t reader, daos_epoch_t epoch)
{
	for (uint32_t i = count_before(rollbacks, reader); i > 0 && rollbacks->v[i - 1].at >= MIN_OF(epoch, reader); i--) {
		if (rollbacks->v[i - 1].at >= reader)
			continue;
		if (rollbacks->chain != NULL && shown_now(rollbacks, reader) == reader) /* It has the same past as the present. */
			return shown_now(rollbacks, MIN_OF(epoch, reader));
		reader = rollbacks->v[i - 1].to;
	}
	return MIN_OF(epoch, reader);
}

const struct vos_rollback *
vos_rollbacks_next(const struct vos_rollbacks *rollbacks, daos_epoch_t epoch)
{
	uint32_t nr = count_before(rollbacks, epoch);

	return nr < rollbacks->nr ? &rollbacks->v[nr] : NULL;
}

const struct vos_rollback *
vos_rollbacks_previous(const struct vos_rollbacks *rollbacks, daos_epoch_t epoch)
{
	uint32_t nr = count_before(rollbacks, epoch);

	return nr > 0 ? &rollbacks->v[nr - 1] : NULL;
}

daos_epoch_t
vos_rollbacks_fork(const struct vos_rollbacks *rollbacks, daos_epoch_t from, daos_epoch_t to)
{
	for (uint32_t i = count_before(rollbacks, to); i > 0 && rollbacks->v[i - 1].at >= from; i--)
		from = MIN_OF(from, rollbacks->v[i - 1].to);
	return from;
}

daos_epoch_t
vos_rollbacks_last_change(const struct vos_rollbacks *rollbacks, daos_epoch_t reader, daos_epoch_t change)
{
	for (uint32_t i = count_before(rollbacks, change); i < rollbacks->nr && rollbacks->v[i].at < reader; i++)
		if (change > rollbacks->v[i].to)
			change = rollbacks->v[i].at;
	return change;
}
