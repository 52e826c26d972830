/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Invariant: `last` only grows. The physical part of a reading is the largest of wall clock, last
 * reading and received one; where the wall clock is behind by less than HLC_STEP_NS, the number is counted up, and the
 * logical bits may then carry into the physical ones: order is never lost, only precision. Where it is behind by
 * more, physical time is wall clock + (meet_ns - wall clock) / 16. During a kept lead, the steady clock drives it instead.
 *
 * Threads may store different meet_ns at once; each is right for a reading of that moment.
 */
#include "base/hlc.h"

#include <daos_errno.h>

#define NS_PER_SEC 1000000000ULL
#define START_NS   (HLC_START_UNIX_SEC * NS_PER_SEC)
#define END_NS     (HLC_END_UNIX_SEC * NS_PER_SEC)

#define HLC_MEET_RATIO 16 /**< a lead of a second is gone after 16 seconds */

void
hlc_init(struct hlc *hlc, uint64_t (*realtime_ns)(void))
{
	atomic_init(&hlc->last, 0);
	atomic_init(&hlc->epsilon_ns, HLC_EPSILON_NS);
	atomic_init(&hlc->read, 0);
	atomic_init(&hlc->meet_ns, 0);
	hlc->realtime_ns = realtime_ns;
	hlc->steady_ns = NULL;
	atomic_init(&hlc->lead_origin_ns, 0);
	hlc->start = hlc->start_steady_ns = 0;
}

void
hlc_keep_leads(struct hlc *hlc, uint64_t (*steady_ns)(void))
{
	hlc->steady_ns = steady_ns;
	hlc->start = hlc_get(hlc);
	hlc->start_steady_ns = steady_ns();
}

/** Makes the kept lead so large that physical time has reached @t. */
static void
hlc_lead_raise(struct hlc *hlc, uint64_t t)
{
	uint64_t origin_ns = hlc_to_unix_ns(t & ~HLC_LOGICAL_MASK) - hlc->steady_ns();
	uint64_t old_ns = atomic_load(&hlc->lead_origin_ns);

	while (old_ns < origin_ns && !atomic_compare_exchange_weak(&hlc->lead_origin_ns, &old_ns, origin_ns))
		;
}

/** Wall clock, with what is left of its lead. */
static uint64_t
hlc_ahead_ns(struct hlc *hlc, uint64_t now_ns)
{
	uint64_t meet_ns = atomic_load_explicit(&hlc->meet_ns, memory_order_relaxed);
	uint64_t origin_ns = atomic_load_explicit(&hlc->lead_origin_ns, memory_order_relaxed);

	if (UNLIKELY(origin_ns != 0)) {
		uint64_t led_ns = origin_ns + hlc->steady_ns();

		if (led_ns >= now_ns + HLC_KEPT_LEAD_NS / 2)
			return led_ns;
		(void)atomic_compare_exchange_strong(&hlc->lead_origin_ns, &origin_ns, 0); /* The wall clock has caught up. */
	}
	return meet_ns > now_ns ? now_ns + (meet_ns - now_ns) / HLC_MEET_RATIO : now_ns;
}

/** The last reading is far above the wall clock: go on from there. Returns the new physical time. */
static uint64_t
hlc_lead(struct hlc *hlc, uint64_t now_ns, uint64_t last)
{
	uint64_t last_ns = hlc_to_unix_ns(last);

	if (hlc->steady_ns != NULL && (last_ns - now_ns >= HLC_KEPT_LEAD_NS || hlc_is_leading(hlc))) {
		hlc_lead_raise(hlc, last);
		atomic_store_explicit(&hlc->meet_ns, 0, memory_order_relaxed);
	} else {
		atomic_store_explicit(&hlc->meet_ns, now_ns + (last_ns - now_ns) * HLC_MEET_RATIO, memory_order_relaxed);
	}
	return last & ~HLC_LOGICAL_MASK;
}

/** A wall clock outside the range counts as its start, so the clock continues from what it has stored or received. */
static uint64_t
hlc_wall_ns(const struct hlc *hlc)
{
	uint64_t now_ns = hlc->realtime_ns();

	return now_ns < START_NS || now_ns > END_NS ? START_NS : now_ns;
}

static uint64_t
hlc_physical(struct hlc *hlc)
{
	uint64_t last = atomic_load_explicit(&hlc->last, memory_order_relaxed); /* first, or a pause here would look like a lead */
	uint64_t now_ns = hlc_wall_ns(hlc);
	uint64_t now;

	now = ((hlc_ahead_ns(hlc, now_ns) - START_NS) * HLC_UNITS_PER_NS) & ~HLC_LOGICAL_MASK;
	if (last > now && last - now > HLC_STEP_NS * HLC_UNITS_PER_NS)
		now = hlc_lead(hlc, now_ns, last);
	if (atomic_load_explicit(&hlc->read, memory_order_relaxed) != now) /* all threads of an engine have this line */
		atomic_store_explicit(&hlc->read, now, memory_order_relaxed);
	return now;
}

/** Advance to at least @floor, and past the last reading. */
static uint64_t
hlc_advance(struct hlc *hlc, uint64_t floor)
{
	uint64_t last = atomic_load_explicit(&hlc->last, memory_order_relaxed);
	uint64_t next;

	do {
		next = last < floor ? floor : last + 1;
	} while (!atomic_compare_exchange_weak(&hlc->last, &last, next));
	return next;
}

uint64_t
hlc_get(struct hlc *hlc)
{
	return hlc_advance(hlc, hlc_physical(hlc));
}

/** Is @remote further ahead of @now than clocks may be apart? */
static bool
hlc_too_far(struct hlc *hlc, uint64_t remote, uint64_t now)
{
	uint64_t remote_now = remote & ~HLC_LOGICAL_MASK;
	uint64_t ahead      = remote_now > now ? remote_now - now : 0;

	return ahead > hlc_span_from_ns(atomic_load_explicit(&hlc->epsilon_ns, memory_order_relaxed));
}

int
hlc_msg(struct hlc *hlc, uint64_t remote, uint64_t *ret_hlc)
{
	uint64_t now = hlc_physical(hlc);

	if (hlc_too_far(hlc, remote, now))
		return -DER_HLC_SYNC;
	*ret_hlc = hlc_advance(hlc, MAX_OF(now, remote + 1));
	return 0;
}

int
hlc_merge(struct hlc *hlc, uint64_t remote)
{
	uint64_t read = atomic_load_explicit(&hlc->read, memory_order_relaxed);

	if (hlc_too_far(hlc, remote, read) && hlc_too_far(hlc, remote, hlc_physical(hlc)))
		return -DER_HLC_SYNC;
	if (atomic_load(&hlc->last) <= remote)
		(void)hlc_advance(hlc, remote + 1);
	return 0;
}

int
hlc_follow(struct hlc *hlc, uint64_t t)
{
	if (hlc_to_unix_ns(t) > MIN_OF(hlc_wall_ns(hlc) + HLC_LEAD_MAX_NS, END_NS))
		return -DER_HLC_SYNC;
	if (hlc_is_leading(hlc))
		hlc_lead_raise(hlc, t);
	(void)hlc_advance(hlc, t + 1);
	(void)hlc_physical(hlc);
	return 0;
}

void
hlc_set_epsilon(struct hlc *hlc, uint64_t epsilon_ns)
{
	atomic_store(&hlc->epsilon_ns, epsilon_ns);
}

uint64_t
hlc_epsilon_bound(struct hlc *hlc, uint64_t t)
{
	uint64_t span = hlc_span_from_ns(atomic_load(&hlc->epsilon_ns));

	return (t > HLC_MAX - span ? HLC_MAX : t + span) | HLC_LOGICAL_MASK;
}

uint64_t
hlc_to_unix_ns(uint64_t t)
{
	return t / HLC_UNITS_PER_NS + START_NS;
}

uint64_t
hlc_from_unix_ns(uint64_t unix_ns)
{
	if (unix_ns < START_NS || unix_ns - START_NS > HLC_MAX / HLC_UNITS_PER_NS)
		return 0;
	return (unix_ns - START_NS) * HLC_UNITS_PER_NS;
}

void
hlc_to_timespec(uint64_t t, struct timespec *ret_ts)
{
	uint64_t ns = t / HLC_UNITS_PER_NS;

	ret_ts->tv_sec = HLC_START_UNIX_SEC + ns / NS_PER_SEC;
	ret_ts->tv_nsec = ns % NS_PER_SEC;
}

uint64_t
hlc_from_timespec(const struct timespec *ts)
{
	if (ts->tv_sec < 0 || (uint64_t)ts->tv_sec > UINT64_MAX / NS_PER_SEC - 1)
		return 0;
	return hlc_from_unix_ns(ts->tv_sec * NS_PER_SEC + ts->tv_nsec);
}

uint64_t
hlc_past_reading(struct hlc_past *past, uint64_t now, uint64_t now_ns, uint64_t span_ns)
{
	if (past->young_ns == 0 || now_ns - past->young_ns >= span_ns) {
		past->old = past->young;
		past->young = now;
		past->young_ns = now_ns;
	}
	return past->old;
}
