/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "container/cont_timeline.h"

#include <string.h>
#include "base/hlc.h"

/** Each expiry makes the targets walk the container. Moments therefore stay a little longer, and expire in batches. */
#define SLACK_SHARE 8U
#define SLACK_S_MIN 5U

static uint64_t
span_of(uint64_t seconds)
{
	return hlc_span_from_ns(seconds * 1000000000ULL);
}

const struct cont_timeline *
cont_timeline_of(const uint64_t *words, uint32_t nr)
{
	static const struct cont_timeline none;

	return nr == 0 ? &none : (const struct cont_timeline *)words;
}

struct vos_rollbacks
cont_timeline_rollbacks(const uint64_t *words, uint32_t nr)
{
	if (nr == 0)
		return (struct vos_rollbacks){0};
	return (struct vos_rollbacks){.v = ((struct cont_timeline *)words)->rollbacks, .nr = (nr - CONT_TIMELINE_HEAD_NR) / 2};
}

daos_epoch_t
cont_timeline_floor(const uint64_t *words, uint32_t nr)
{
	struct vos_rollbacks rollbacks = cont_timeline_rollbacks(words, nr);

	return MAX_OF(cont_timeline_of(words, nr)->history.floor, rollbacks.nr == 0 ? 0 : rollbacks.v[rollbacks.nr - 1].at);
}

bool
cont_timeline_is_valid(const uint64_t *words, uint32_t nr)
{
	struct vos_rollbacks rollbacks;

	if (nr != 0 && (nr < CONT_TIMELINE_HEAD_NR || nr % 2 != 0))
		return false;
	rollbacks = cont_timeline_rollbacks(words, nr);
	for (uint32_t i = 0; i < rollbacks.nr; i++) {
		const struct vos_rollback *rollback = &rollbacks.v[i];

		if (rollback->to == 0 || rollback->to >= rollback->at || rollback->at == DAOS_EPOCH_MAX ||
		    (i > 0 && rollback[-1].at >= rollback->at))
			return false;
	}
	return true;
}

uint64_t
cont_history_period(const struct cont_history *history, enum vos_tier tier)
{
	uint64_t period = 0;

	for (enum vos_tier finer = 0; finer <= tier; finer++)
		period = MAX_OF(period, history->periods[finer]);
	return period;
}

bool
cont_history_may_become(const struct cont_history *before, const struct cont_history *after)
{
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR && before->locked; tier++)
		if (!after->locked || cont_history_period(after, tier) < cont_history_period(before, tier))
			return false;
	return true;
}

static uint64_t
span_with_slack(const struct cont_history *history, enum vos_tier tier)
{
	uint64_t period = cont_history_period(history, tier);

	return span_of(period + MAX_OF(period / SLACK_SHARE, SLACK_S_MIN));
}

static bool
tier_is_due(const struct cont_history *history, enum vos_tier tier, const struct calendar *cal)
{
	daos_epoch_t from = history->offered.from[tier];

	return from != 0 && cal != NULL && from <= calendar_epoch_before(cal, span_with_slack(history, tier));
}

static daos_epoch_t
tier_due(const struct cont_history *history, enum vos_tier tier)
{
	uint64_t     span = span_with_slack(history, tier);
	daos_epoch_t from = history->offered.from[tier];

	return from == 0 || from > DAOS_EPOCH_MAX - span ? DAOS_EPOCH_MAX : from + span;
}

bool
cont_history_is_changing(const struct cont_history *history)
{
	return memcmp(&history->offered, &history->kept, sizeof(history->kept)) != 0;
}

daos_epoch_t
cont_history_due(const struct cont_history *history)
{
	daos_epoch_t due = DAOS_EPOCH_MAX;

	if (cont_history_is_changing(history))
		return history->floor + span_of(SLACK_S_MIN);
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++)
		due = MIN_OF(due, tier_due(history, tier));
	return due;
}

bool
cont_history_is_due(const struct cont_history *history, daos_epoch_t now, const struct calendar *cal)
{
	if (cont_history_is_changing(history))
		return cont_history_due(history) <= now;
	return tier_is_due(history, VOS_SECONDS, cal) || tier_is_due(history, VOS_HOURS, cal) ||
	       tier_is_due(history, VOS_DAYS, cal);
}

void
cont_history_begin(struct cont_history *history, daos_epoch_t now, const struct calendar *cal, daos_epoch_t cut)
{
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++) {
		uint64_t      span = span_of(cont_history_period(history, tier));
		daos_epoch_t *offered = &history->offered.from[tier], *kept = &history->kept.from[tier];
		daos_epoch_t  from = cal == NULL ? 0 : calendar_epoch_before(cal, span);

		if (!history->locked && cut > from)
			from = MIN_OF(cut, now);
		if (span == 0)
			*offered = 0;
		else if (*offered != 0 && (cut != 0 || tier_is_due(history, tier, cal)))
			*offered = MAX_OF(*offered, vos_tier_ceil(tier, from));
		history->readable.from[tier] = span != 0 && *offered == 0 ? vos_tier_ceil(tier, now) : *offered;
		if (*kept == 0)
			*kept = history->readable.from[tier];
	}
	history->floor = MAX_OF(history->floor, vos_tier_floor(VOS_SECONDS, now));
}

void
cont_history_finish(struct cont_history *history, daos_epoch_t now)
{
	for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++)
		if (history->offered.from[tier] == 0 && history->readable.from[tier] != 0)
			history->offered.from[tier] = vos_tier_ceil(tier, now);
	history->kept = history->readable = history->offered;
	history->final = history->floor;
}

bool
cont_history_shorten(struct cont_history *history, const struct vos_moments *intact)
{
	struct vos_moments *bounds[] = {&history->offered, &history->readable, &history->kept};
	bool                is_shorter = false;

	for (size_t i = 0; i < ARRAY_NR(bounds); i++) {
		for (enum vos_tier tier = 0; tier < VOS_TIER_NR; tier++) {
			if (bounds[i]->from[tier] == 0 || bounds[i]->from[tier] >= intact->from[tier])
				continue;
			bounds[i]->from[tier] = vos_tier_ceil(tier, intact->from[tier]);
			is_shorter = true;
		}
	}
	return is_shorter;
}
