/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The client within a program that knows nothing of it: when it may run, and its life through fork and exit. */
#pragma once

#include <signal.h>
#include "intercept/il_store.h"

/** What a thread had before it entered. */
struct il_visit {
	sigset_t signals;
	int      cancel_state;
};

/** Never waits. False: the client cannot be used now, and the call is the kernel's. */
bool il_enter(struct il_visit *visit);
void il_leave(const struct il_visit *visit);
/** Is this thread between the two? Then its calls are the client's, not the program's. */
bool il_is_inside(void);

/** Inside: the store, started if need be. NULL: it has failed, or another thread is starting it. */
const struct il_store *il_client_store(void);
/** Inside: open what a mount has described. False: it is left to the mount. */
bool il_client_open(struct dfuse_bypass_file *where, struct il_object **ret_object);
/** Another number after each fork. What was opened under an earlier one is the parent's, and is not touched. */
unsigned il_client_life(void);
/** Wait for the calls under way, and end the client for good. False: it is not this caller's to end. */
bool il_client_stop(void);
