/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The system time: the time of day on which the hosts have agreed (docs/internals/clocks.md). It is kept as its *origin*, the time
 * at which plat_boot_ns() was 0, so setting the wall clock does not move it.
 */
#pragma once

#include "platform/platform.h"

/** Two clocks agree if they differ by at most this. */
#define PLAT_CLOCKS_AGREE_NS ((int64_t)(500 * NSEC_PER_MSEC))

/** Nanoseconds since 1970. It is the wall clock while that agrees, and in a process that has no origin. */
uint64_t plat_system_ns(void);
/** Sets the origin for this process, and for those that share it. */
void plat_origin_set(int64_t origin_ns);
/** Returns the system time since which it has followed this machine's stopwatch without a step, or 0 if that is unknown. */
uint64_t plat_steady_since_ns(void);
/** Before a step of the origin, set this to the time after the step. */
void plat_steady_since_set(uint64_t system_ns);
/** Moves the origin to memory that children can share. Call it before the origin is set. Errors: NOMEM */
int plat_origin_share(void) MUST_CHECK;
/** Between fork() and exec(): passes the shared origin to the new program. */
void plat_origin_pass(void);
/** Uses the origin that the parent has passed, if any. Errors: INVAL */
int plat_origin_inherit(void) MUST_CHECK;

/** The origin according to the wall clock. */
static inline int64_t
plat_wall_origin_ns(void)
{
	uint64_t boot_ns, wall_ns;

	do { /* A thread that is preempted between the readings must not see a jump. */
		boot_ns = plat_boot_ns();
		wall_ns = plat_realtime_ns();
	} while (plat_boot_ns() - boot_ns > 10 * NSEC_PER_MSEC);
	return (int64_t)(wall_ns - boot_ns);
}

static inline bool
plat_clocks_agree(int64_t a_ns, int64_t b_ns)
{
	return a_ns - b_ns <= PLAT_CLOCKS_AGREE_NS && b_ns - a_ns <= PLAT_CLOCKS_AGREE_NS;
}

/** The system time for @origin_ns, which may be 0 for none. */
static inline uint64_t
plat_time_by_origin(int64_t origin_ns)
{
	int64_t wall_ns = (int64_t)plat_realtime_ns(), system_ns = origin_ns == 0 ? wall_ns : origin_ns + (int64_t)plat_boot_ns();

	return (uint64_t)(plat_clocks_agree(wall_ns, system_ns) ? wall_ns : system_ns);
}
