/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Log rotation: what a daemon does on SIGHUP. */
#pragma once

/**
 * Opens the log file again by its name, so that new lines no longer go to a file that was renamed or removed. If that fails, the
 * log continues in the old file and says why. A log on stderr is not affected. Thread safe, but not for signal handlers.
 * Returns 0, or the error of open(2) as -DER_*.
 */
int d_log_file_reopen(void);
