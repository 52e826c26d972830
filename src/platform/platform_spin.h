/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a thread does between two looks while it spins. base/spin.h says for how long it may. */
#pragma once

#include <sched.h>
#include "base/spin.h"
#include "platform/platform.h"

/** The thread keeps its core until @keep_ns, and it is @now_ns. Returns for how long it gave it away: for d_spin_gave_way(). */
static inline uint64_t
plat_spin_pause(uint64_t keep_ns, uint64_t now_ns)
{
	if (!PLAT_SPIN_PAYS || now_ns < keep_ns) {
		plat_cpu_relax();
		return 0;
	}
	(void)sched_yield();
	return plat_now_ns() - now_ns;
}
