/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Stops the library's own threads that use the default client, if a program calls daos_fini() or exit(3) while they run. */
#pragma once

#include "base/list.h"

struct client;

struct dc_ending {
	d_list_t link; /**< Its owner initializes it. */
	/** Runs once, while the client still works. It does not run in a forked child. */
	void (*run)(struct dc_ending *ending);
};

/** Does nothing if @ending is already listed, or if @cl is not the default client. */
void dc_ending_add(const struct client *cl, struct dc_ending *ending);
/** Waits if @ending is running. It need not be listed. */
void dc_ending_remove(struct dc_ending *ending);
void dc_endings_run(void);

/** Of dc_client.c. */
bool client_is_default(const struct client *cl);
