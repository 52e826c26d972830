/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * How long to spin before blocking, learnt from what came of it. Waking a thread costs 40 to 100 us
 * on a small virtual machine, so an answer that comes sooner is better spun for. But where whoever
 * should answer waits for this very core, spinning is what keeps the answer away. So after D_SPIN_KEEP_NS a thread offers its
 * core to others between two looks (platform/platform_spin.h); if the last offer was taken, from the first look on.
 *
 *   a sleep so short that spinning might have caught it   spin twice as long, up to ns_max
 *   a long sleep                                          spin half as long
 *   D_SPIN_VAIN_NR times ns_max in vain, sleeps short     the core is shared: do not spin for the
 *                                                         next D_SPIN_HOLD_NR sleeps, then try again
 *   who took the core kept it for D_SPIN_LOST_NS          it computes, and only a sleeper gets the core back at once:
 *                                                         do not spin for up to D_SPIN_LOST_NR sleeps
 *
 * A virtual machine that stands still for a moment looks like the last case, too. So the first loss holds for a few sleeps only;
 * each adds D_SPIN_DEBT_NR to what the next one holds for, and each spin that pays takes one off.
 *
 * A short sleep is one of up to D_SPIN_SHORT(ns_max): most of it may be what waking took, on both sides.
 */
#pragma once

#include "base/util.h"

#define D_SPIN_NS_MIN       500
#define D_SPIN_SHORT(ns)    (3 * (uint64_t)(ns))
#define D_SPIN_VAIN_NR      4
#define D_SPIN_HOLD_NR      256
#define D_SPIN_KEEP_NS      10000
#define D_SPIN_TAKEN_NS     2500 /* longer than an offer that nobody takes, shorter than two switches and a look */
#define D_SPIN_LOST_NS      700000
#define D_SPIN_LOST_NR      1024
#define D_SPIN_DEBT_NR      128
#define D_SPIN_FIRST_NR     4

struct d_spin {
	uint32_t ns; /**< spin so long */
	uint32_t ns_max;
	uint32_t vain_nr;
	uint32_t hold_nr;
	uint32_t debt_nr;
	bool     shared; /**< somebody took the core when it was offered last */
};

/** @ns_max 0: never spin. */
static inline void
d_spin_init(struct d_spin *s, uint32_t ns_max)
{
	*s = (struct d_spin){.ns = ns_max, .ns_max = ns_max};
}

/** What was waited for came while spinning. */
static inline void
d_spin_paid(struct d_spin *s)
{
	s->vain_nr = 0;
	s->debt_nr -= s->debt_nr > 0;
}

/** So long it spins before it offers its core to others. */
static inline uint64_t
d_spin_keep_ns(const struct d_spin *s)
{
	return s->shared ? 0 : D_SPIN_KEEP_NS;
}

/** It offered its core to others, and had it again after @away_ns; 0: it did not. */
static inline void
d_spin_gave_way(struct d_spin *s, uint64_t away_ns)
{
	s->shared = away_ns >= D_SPIN_TAKEN_NS;
	if (away_ns >= D_SPIN_LOST_NS)
		*s = (struct d_spin){.ns_max = s->ns_max,
				     .hold_nr = MAX_OF(s->debt_nr, (uint32_t)D_SPIN_FIRST_NR),
				     .debt_nr = MIN_OF(2 * s->debt_nr + D_SPIN_DEBT_NR, (uint32_t)D_SPIN_LOST_NR)};
}

/** After ns of spinning it took a sleep of @slept_ns. */
static inline void
d_spin_slept(struct d_spin *s, uint64_t slept_ns)
{
	if (s->hold_nr > 0) {
		if (--s->hold_nr == 0)
			s->ns = s->ns_max;
		return;
	}
	if (slept_ns > D_SPIN_SHORT(s->ns_max)) {
		s->ns /= 2;
		s->vain_nr = 0;
	} else if (s->ns < s->ns_max) {
		s->ns = MIN_OF((uint64_t)s->ns * 2 + D_SPIN_NS_MIN, (uint64_t)s->ns_max);
	} else if (++s->vain_nr >= D_SPIN_VAIN_NR) {
		s->ns      = 0;
		s->vain_nr = 0;
		s->hold_nr = D_SPIN_HOLD_NR;
	}
}
