/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The rules by which a host finds the system time (docs/internals/clocks.md). They read no clock and no socket, and the simulation
 * runs them too. A clock is given as its origin on this host (platform/platform_time.h).
 */
#pragma once

#include "platform/platform_time.h"

#define CLOCK_HOLD_NS (30 * NSEC_PER_SEC) /**< A step forward must have had a majority for this long. */
#define CLOCK_WAIT_NS (30 * NSEC_PER_SEC) /**< A host that has booted waits this long for the others. */

struct clock_ballot {
	int64_t  wall_ns;
	int64_t  system_ns; /**< 0: the host has no system time yet */
	int64_t  slack_ns;  /**< Both may be later by this much, because the reply took time. */
	uint64_t kept_ns;   /**< for how long the host has had a system time */
};

struct clock_poll {
	uint64_t             now_ns;  /**< plat_boot_ns() */
	int64_t              wall_ns; /**< of this host */
	uint32_t             asked_nr, nr;
	struct clock_ballot *peers;     /**< [nr] those that have replied */
	bool                 is_sample; /**< Not all hosts were asked. */
};

struct clock_state {
	int64_t  system_ns;     /**< 0: none yet, so no engine may start */
	uint64_t since_ns;      /**< when the host got a system time */
	uint64_t wait_until_ns; /**< Until then, it takes no time that lacks both a majority and a running host. */
	int64_t  earliest_ns;   /**< The host has already run at this time, so an earlier clock is probably wrong. 0: never. */
	int64_t  proposed_ns;   /**< a step forward that is being held back, or 0 */
	uint64_t proposed_at_ns;
	bool     is_confirmed; /**< The system time is this host's wall clock, and a majority agrees. */
};

/** False: @poll is a sample that calls for a new time. The caller must ask all hosts, and vote again. */
bool clock_vote(struct clock_state *state, const struct clock_poll *poll);
