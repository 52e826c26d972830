/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Handles of processes that ended without closing them. Clients name what they open in a session
 * that ends with them (dc/dc_watch.c); what no session names any more is closed, by a thread of its
 * own, for servers may be slow.
 *
 * All calls come from the agent's one thread; the other takes what it is to close from a list under
 * a lock.
 */
#pragma once

#include "base/util.h"
#include "control/config/ctl_config.h"

struct agent_watch;

/**
 * Close handles of a pool.
 * @param handles  [nr] UUIDs
 * Errors: any is tried again later, but NONEXIST: there is no such pool, and INVAL
 */
typedef int (*agent_close_t)(void *arg, const char *pool, const char *const *handles, uint32_t nr);

int agent_watch_create(agent_close_t close, void *arg, struct agent_watch **ret_watch) MUST_CHECK;
/** Close no more handles; what is open stays so. Errors: BUSY it still waits for a server after
 * @wait_s */
int agent_watch_stop(struct agent_watch *watch, uint32_t wait_s) MUST_CHECK;
/** Stopped before; NULL is accepted. */
void agent_watch_destroy(struct agent_watch *watch);
/** @session names a handle. Errors: INVAL no UUIDs | OVERFLOW it has named too many | NOMEM */
int agent_watch_add(struct agent_watch *watch, const void *session, const char *pool,
		    const char *handle) MUST_CHECK;
/** The handle was closed. */
void agent_watch_del(struct agent_watch *watch, const void *session, const char *handle);
void agent_watch_ended(struct agent_watch *watch, const void *session);
/** All that clients have said so far was heard: what no session names is to be closed. */
void agent_watch_settle(struct agent_watch *watch);
