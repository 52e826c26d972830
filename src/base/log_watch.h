/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** For who shows the log's state to programs. */
#pragma once

struct log_state {
	bool        open;
	int         stderr_level; /**< enum log_prio: from here on a line goes to stderr too */
	const char *host;         /**< static memory; "" before the log was ever open */
};

/** @changed is called when the log was opened, closed, or has other levels, without a lock. One watcher, set before threads run. */
void d_log_watch(void (*changed)(const struct log_state *state));
