/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014). One 64-bit number orders
 * events as they may have caused one another and stays near wall-clock time: units of 1/16 ns since
 * 2021-01-01 UTC, the upper 46 bits physical, the lower 18 logical. Range: 2021 to 2057. The state
 * lives in a struct, the clock it reads is given to it; every call is thread safe.
 */
#pragma once

#include <stdatomic.h>
#include <time.h>
#include "base/util.h"

#define HLC_UNITS_PER_NS    16ULL
#define HLC_LOGICAL_MASK    0x3ffffULL
#define HLC_START_UNIX_SEC  1609459200ULL /**< 2021-01-01T00:00:00Z */
#define HLC_MAX             UINT64_MAX
#define HLC_EPSILON_NS      1000000000ULL /**< default: clocks are at most a second apart */
#define HLC_STEP_NS         1000000000ULL /**< a smaller lead is counted away in logical bits */
#define HLC_KEPT_LEAD_NS    5000000000ULL /**< see hlc_keep_leads() */
#define HLC_LEAD_MAX_NS     (30ULL * 365 * 86400 * 1000000000ULL) /**< a clock further ahead is not believed */
#define HLC_END_UNIX_SEC    2713910400ULL /**< 2056-01-01: nor is a later one, because the range ends soon after */

struct hlc {
	_Atomic uint64_t last;
	_Atomic uint64_t epsilon_ns;
	_Atomic uint64_t read;    /**< physical part of the last reading */
	_Atomic uint64_t meet_ns; /**< wall clock time at which a lead ends: it is 1/16 of what is left until then */
	uint64_t (*realtime_ns)(void);

	uint64_t (*steady_ns)(void);             /**< NULL without hlc_keep_leads() */
	_Atomic uint64_t lead_origin_ns;         /**< during a kept lead, physical time is this plus steady_ns(); otherwise 0 */
	uint64_t         start, start_steady_ns; /**< both clocks at hlc_keep_leads() */
};

/** @param realtime_ns  wall clock, ns since 1970: plat_realtime_ns */
void     hlc_init(struct hlc *hlc, uint64_t (*realtime_ns)(void));
/**
 * A lead over the wall clock normally shrinks by a sixteenth of the time that passes. From now on, one of HLC_KEPT_LEAD_NS or more
 * stays constant, so that a subtraction gives the time of day (base/calendar.h). Call it before other threads use the clock.
 */
void hlc_keep_leads(struct hlc *hlc, uint64_t (*steady_ns)(void));
/** Did the last reading have a kept lead? */
static inline bool
hlc_is_leading(struct hlc *hlc)
{
	return atomic_load_explicit(&hlc->lead_origin_ns, memory_order_relaxed) != 0;
}
/** The time of a local event or of sending a message: greater than all returned or received. */
uint64_t hlc_get(struct hlc *hlc);
/**
 * The time of receiving a message that carries @remote: greater than that, too.
 * Errors: HLC_SYNC @remote is more than epsilon ahead of the wall clock; the clock is unchanged.
 */
int      hlc_msg(struct hlc *hlc, uint64_t remote, uint64_t *ret_hlc) MUST_CHECK;
/**
 * Be greater than @remote from now on, as hlc_msg() makes it, without asking what time it is: the wall
 * clock is looked at only where its last reading is too old to tell that @remote is not too far ahead.
 */
int      hlc_merge(struct hlc *hlc, uint64_t remote) MUST_CHECK;
/**
 * Be greater than @t from now on, however far the wall clock is behind: @t is stored, or another engine's.
 * Errors: HLC_SYNC @t is beyond HLC_LEAD_MAX_NS or HLC_END_UNIX_SEC; the clock is unchanged.
 */
int      hlc_follow(struct hlc *hlc, uint64_t t) MUST_CHECK;
/** Largest offset between two clocks of the system that is tolerated. */
void     hlc_set_epsilon(struct hlc *hlc, uint64_t epsilon_ns);
/** Latest reading another node may have taken when this one reads @t. */
uint64_t hlc_epsilon_bound(struct hlc *hlc, uint64_t t);

uint64_t hlc_to_unix_ns(uint64_t t);
/** 0 where the HLC cannot say it (before 2021, after 2057). */
uint64_t hlc_from_unix_ns(uint64_t unix_ns);
void     hlc_to_timespec(uint64_t t, struct timespec *ret_ts);
/** 0 where the HLC cannot say it. */
uint64_t hlc_from_timespec(const struct timespec *ts);
/** A span, not a moment. */
static inline uint64_t
hlc_span_from_ns(uint64_t ns)
{
	return ns * HLC_UNITS_PER_NS;
}
static inline uint64_t
hlc_span_to_ns(uint64_t span)
{
	return span / HLC_UNITS_PER_NS;
}

/**
 * Readings of before, by the stopwatch: what is older than one of them is as old as that, also when the wall clock was set
 * meanwhile. Zeroed: none yet. Belongs to one thread.
 */
struct hlc_past {
	uint64_t old, young; /**< readings; old was taken at least a span before young_ns */
	uint64_t young_ns;   /**< when young was taken, by a monotonic clock; 0: never */
};
/** A reading at least @span_ns, at most about twice as old; 0: the stopwatch does not run for so long. @now: the present one. */
uint64_t hlc_past_reading(struct hlc_past *past, uint64_t now, uint64_t now_ns, uint64_t span_ns);
