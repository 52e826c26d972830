/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The calendar of a pool relates its epochs to the time of day, and to the time that has really passed. Epochs tell neither by
 * themselves: they jump with a wrong clock, and stay ahead after it is corrected. docs/internals/clocks.md has the design.
 *
 * A *run* is a range of epochs that advanced in step with both a stopwatch and the system time. These functions are pure.
 */
#pragma once

#include "base/hlc.h"

#define CALENDAR_RUN_MAX  128U /**< Beyond that, the most similar runs are merged, which only makes epochs younger. */
#define CALENDAR_DOUBT_NS (7 * 86400 * 1000000000ULL) /**< A step of the system time can be taken back for this long. */

struct calendar_run {
	uint64_t from;    /**< its first epoch */
	uint64_t skipped; /**< the span of all earlier epochs that no stopwatch has measured */
	int64_t  lead_s;  /**< an epoch minus its time of day */
	int64_t  step_s;  /**< by how much the time of day jumps at its start */
};

/** The last step back that was taken to correct a part of an earlier step forward. That step may have been downtime after all. */
struct calendar_guess {
	uint64_t first, last; /**< the runs that begin with the two steps */
	int64_t  error_s;     /**< 0: the step forward at @last has reversed it */
};

/** It is stored and sent as 64-bit words, up to the last used run. In a zeroed one, epochs are times of day. */
struct calendar {
	uint64_t            epoch, time_ns; /**< of the last reading */
	uint64_t            run_nr;
	struct calendar_run runs[CALENDAR_RUN_MAX];

	struct calendar_guess guess; /**< It is stored apart, and not sent. */
};

struct calendar_reading {
	uint64_t epoch, time_ns; /**< the logical clock, and the system time */
	int64_t  lead_s;
	uint64_t elapsed_ns; /**< At least this much time has passed since the last reading. */
	uint64_t skipped;    /**< The span of epochs since then that no stopwatch confirms. */
	bool     is_exact;   /**< The same stopwatch has timed both readings. */

	uint64_t former_epoch; /**< For the first reading: the last epoch that an earlier release is known to have used, or 0. */
};

/** Returns whether the runs have changed. */
bool   calendar_add(struct calendar *cal, const struct calendar_reading *reading);
size_t calendar_bytes(const struct calendar *cal);
/** Checks and copies stored or received bytes. No bytes give a zeroed calendar, and so do wrong ones. */
bool calendar_decode(const void *buf, size_t bytes, struct calendar *ret_cal) MUST_CHECK;
/** Adds the stored guess to a decoded calendar. Bytes that do not fit it are ignored. */
void calendar_decode_guess(const void *buf, size_t bytes, struct calendar *cal);

/** Does any epoch differ from its time of day? */
bool    calendar_has_leads(const struct calendar *cal);
int64_t calendar_lead_s(const struct calendar *cal, uint64_t epoch);
/** Returns the time of day of @epoch, in the units of an epoch. */
uint64_t calendar_time_of(const struct calendar *cal, uint64_t epoch);
/** The same, without the steps back before @epoch that are still in doubt. So a slow system time does not make it too early. */
uint64_t calendar_latest_time_of(const struct calendar *cal, uint64_t epoch);
/** Inverts calendar_time_of(). A time at which the pool did not run gives the last epoch before it. False: @time is ambiguous. */
bool calendar_epoch_of(const struct calendar *cal, uint64_t time, uint64_t *ret_epoch) MUST_CHECK;

/** Returns an epoch since which at least @span has passed by the last reading, or 0. */
uint64_t calendar_epoch_before(const struct calendar *cal, uint64_t span);
/** Returns a time of day that has surely come: that of the last reading, without the steps forward that are still in doubt. */
uint64_t calendar_confirmed_ns(const struct calendar *cal);
/** Ends the doubt about all steps so far. */
void calendar_confirm(struct calendar *cal);
