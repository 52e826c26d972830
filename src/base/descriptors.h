/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The limit on open file descriptors. A process needs one descriptor for each connection. */
#pragma once

/** Raises the soft limit to the hard limit. Only daemons call this: a program that uses select() depends on its low limit. */
void d_descriptors_raise_limit(void);

/** Logs that the process has no descriptor left, and what to do. Repeated reports become rarer. */
void d_descriptors_report(int err);

/** For failures that a library reports without their cause. If no descriptor is left, reports that and returns true. */
bool d_descriptors_exhausted(void);
