/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Giving an xstream another scheduler. A scheduler decides which of the ready ULTs run in a cycle, and in which order. The xstream
 * does the rest: between two cycles it polls, fires timers and takes over the ULTs that other threads have woken, and it sleeps
 * while no ULT is ready.
 */
#pragma once

#include "ult/ult.h"

struct ult_sched {
	/** Called by ult_sched_set(), which returns its error. It must not yield. May be NULL. */
	int (*init)(void *arg);
	/**
	 * Runs one cycle, by calling ult_sched_run_one() a limited number of times. It is called only while a ULT is ready. It runs
	 * outside of any ULT, so it must not wait. The xstream does not sleep while the scheduler leaves ready ULTs alone.
	 */
	MAY_YIELD void (*run)(void *arg);
	/** Called on the xstream after the last cycle, when the scheduler is replaced or the xstream ends. May be NULL. */
	void (*fini)(void *arg);
};

/**
 * Gives the caller's xstream the scheduler @sched, which is borrowed until its fini. NULL restores the built-in scheduler.
 * Only a ULT may call this. The call returns in the first cycle of the new scheduler that runs the caller.
 * Errors: INVAL the caller is not a ULT, or @sched has no run | BUSY another ULT is changing the scheduler | those of init
 */
MAY_YIELD int ult_sched_set(const struct ult_sched *sched, void *arg) MUST_CHECK;

/* ---- for a scheduler's run ---- */

uint32_t ult_sched_ready_nr(enum ult_pool pool);
/** Runs a ready ULT of @pool until it yields, waits or ends. @position < ult_sched_ready_nr(), and 0 has been ready longest. */
MAY_YIELD void ult_sched_run_one(enum ult_pool pool, uint32_t position);
