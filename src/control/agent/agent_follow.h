/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Keeps an idle agent informed of the hosts that have the system database: a thread asks at the start, and then once a minute. */
#pragma once

#include "base/util.h"

struct agent_follow;

/** The thread calls @ask. Errors: NOMEM */
int  agent_follow_start(void (*ask)(void *arg), void *arg, struct agent_follow **ret_follow) MUST_CHECK;
/** Has the thread ask within a second. @follow may be NULL. */
void agent_follow_soon(struct agent_follow *follow);
/** Waits for a call in progress, and frees @follow, which may be NULL. */
void agent_follow_stop(struct agent_follow *follow);
