/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Checks of the numbered invariants at the heads of source files.
 *
 * Each list of invariants names a check function. That function asserts the invariants on one data structure, and changes nothing.
 * A cheap check always runs. A check inside D_CHECK_INVARIANTS() runs only in a process that has DAOS_CHECK_INVARIANTS=1.
 * docs/internals/testing.md says which tests set the variable.
 */
#pragma once

/* Set before main() from the environment. The simulation sets it directly. */
extern bool d_invariants_enabled;

/* Evaluates @call, the call of a check function, if the checks are enabled. */
#define D_CHECK_INVARIANTS(call) (__builtin_expect(d_invariants_enabled, 0) ? (void)(call) : (void)0)
