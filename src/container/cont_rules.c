/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos_errno.h>
#include "container/cont_rules.h"

/* ---- open ---- */

int
cont_open_flags_check(uint64_t flags)
{
	uint64_t base = flags & DAOS_COO_IO_BASE_MASK;

	if ((flags & ~(uint64_t)DAOS_COO_MASK) || base == 0 || (base & (base - 1)) != 0)
		return -DER_INVAL;
	/* An exclusive handle needs all others gone, not only those of one user; no other needs that. */
	if ((flags & DAOS_COO_EVICT) && (flags & DAOS_COO_EX))
		return -DER_INVAL;
	return (flags & DAOS_COO_EVICT_ALL) && !(flags & DAOS_COO_EX) ? -DER_INVAL : 0;
}

bool
cont_open_fits(uint64_t flags, uint32_t others, bool exclusive)
{
	return others == 0 || (!exclusive && !(flags & DAOS_COO_EX));
}

/* ---- snapshots ---- */

bool
cont_snap_fits(uint32_t nr, uint64_t max)
{
	return nr < CONT_SNAP_NR_MAX && (max == 0 || nr < max);
}

/* ---- limits ---- */

#define AHEAD_NS_MAX (30 * 86400 * 1e9) /**< keeps sums far from overflow, whatever is owed */

static uint64_t
booked(uint64_t from_ns, uint64_t now_ns, uint64_t amount, double ns_each)
{
	double ns = MIN_OF(amount * ns_each, AHEAD_NS_MAX);

	return MIN_OF(from_ns + (uint64_t)ns, now_ns + (uint64_t)AHEAD_NS_MAX);
}

/**
 * Amounts are time at the limit's rate, given away in the order of asking; one slice of the past that nobody used can be had, too.
 * Each target asks once at a time, so the wait shows how many do. The longer it is the less each gets: 10 targets take turns
 * within a slice, 10,000 within ten.
 */
uint64_t
cont_limit_book(struct cont_ledger *ledger, const struct cont_limits *limits, uint32_t share_nr, uint64_t now_ns,
		const struct cont_amounts *owed, struct cont_amounts *wanted)
{
	uint64_t wait_max_ns = 0;

	for (int m = 0; m < CONT_MEASURE_NR; m++) {
		uint64_t from_ns = MAX_OF(ledger->free_ns[m], now_ns - MIN_OF(now_ns, CONT_LIMIT_SLICE_NS)), wait_ns, most;
		double   ns_each, crowd;

		if (limits->rates[m] == 0 || (owed->of[m] == 0 && wanted->of[m] == 0)) {
			wanted->of[m] = 0;
			continue;
		}
		ns_each = 1e9 * share_nr / limits->rates[m];
		from_ns = booked(from_ns, now_ns, owed->of[m], ns_each);
		wait_ns = from_ns - MIN_OF(from_ns, now_ns);
		crowd = 1 + (double)wait_ns / CONT_LIMIT_SLICE_NS;
		most = CONT_LIMIT_SLICE_NS / (crowd * crowd * crowd) / ns_each;
		wanted->of[m] = MAX_OF(MIN_OF(wanted->of[m], most), 1ul);
		ledger->free_ns[m] = booked(from_ns, now_ns, wanted->of[m], ns_each);
		wait_max_ns = MAX_OF(wait_max_ns, wait_ns);
	}
	return wait_max_ns;
}

/* ---- filters ---- */

struct part {
	uint64_t func, key, value;
};

static bool
part_matches(const struct part *part, const daos_cont_info_t *info)
{
	const uint64_t keys[PCF_KEY_MAX] = {[PCF_KEY_MD_OTIME] = info->ci_md_otime,
					    [PCF_KEY_MD_MTIME] = info->ci_md_mtime,
					    [PCF_KEY_NUM_SNAPSHOTS] = info->ci_nsnapshots,
					    [PCF_KEY_NUM_HANDLES] = info->ci_nhandles};
	uint64_t       have = keys[part->key];

	switch (part->func) {
	case PCF_FUNC_EQ:
		return have == part->value;
	case PCF_FUNC_NE:
		return have != part->value;
	case PCF_FUNC_LT:
		return have < part->value;
	case PCF_FUNC_LE:
		return have <= part->value;
	case PCF_FUNC_GT:
		return have > part->value;
	default:
		return have >= part->value;
	}
}

bool
cont_filter_matches(const struct cont_filter_in *in, const daos_cont_info_t *info)
{
	const struct part *parts = (const struct part *)in->parts.v;
	uint32_t           nr = in->parts.nr / 3;

	for (uint32_t i = 0; i < nr; i++) {
		if (part_matches(&parts[i], info) == in->any)
			return in->any;
	}
	return nr == 0 || !in->any;
}

int
cont_filter_check(const struct cont_filter_in *in)
{
	const struct part *parts = (const struct part *)in->parts.v;

	if (in->parts.nr % 3 != 0 || in->parts.nr / 3 > DAOS_POOL_CONT_FILTER_MAX_NPARTS)
		return -DER_INVAL;
	for (uint32_t i = 0; i < in->parts.nr / 3; i++) {
		if (parts[i].func >= PCF_FUNC_MAX || parts[i].key >= PCF_KEY_MAX)
			return -DER_INVAL;
	}
	return 0;
}
