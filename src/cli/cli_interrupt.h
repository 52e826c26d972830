/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Interrupting a command that has to clean up. The first signal asks it to end, and a later one ends it at once.
 *
 * One request to stop can arrive as several signals: timeout(1) sends its signal to the command, and then to the process group.
 * Signals that follow the first one within CLI_INTERRUPT_COPIES_NS therefore count as copies of it.
 */
#pragma once

#include <signal.h>

#include "platform/platform.h"

#define CLI_INTERRUPT_COPIES_NS NSEC_PER_SEC

/** Catches SIGINT and SIGTERM, and SIGHUP unless it is ignored. Returns a flag that the first of these signals sets. */
const volatile sig_atomic_t *cli_interrupt_catch(void);
