/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The profile `partial`. In other profiles, these functions change nothing. */
#pragma once

#include "sim.h"

/** Runs faults for the whole time of the run, in the director's thread. False: the profile is another one. */
bool sim_partial_run(void);
/** Does the present fault lose this message between two nodes? Otherwise it may add to *@delay_ns. */
bool sim_partial_drops(uint32_t from, uint32_t to, size_t bytes, uint64_t *delay_ns);
/** In this profile no call may fail. */
bool sim_partial_in_use(void);
/** In one seed of three, only links break, and the pool may exclude nobody. Detours then carry the requests. */
bool sim_partial_needs_detours(void);
