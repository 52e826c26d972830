/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Clients of libdaos that are somebody to the engines, without a daos_agent: the management API tells where ranks are. */
#pragma once

#include "console/console.h"
#include "console/console_call.h"

struct client;

/** @ret_at_ns: when it was told the ranks. Errors: those of client_create() and con_call(), with @error */
int con_client_make(struct console *con, const char *user, struct client **ret_cl, uint64_t *ret_at_ns,
		    char error[CON_ERROR_BYTES]) MUST_CHECK;
/**
 * Tells it where ranks are now, unless that was a short time ago. When nobody knows, it goes on with what it has.
 * @secret_id belongs to the ticket that the last call has installed, and is 0 at first.
 */
int con_client_refresh(struct console *con, const char *user, struct client *cl, uint64_t *at_ns, uint32_t *secret_id) MUST_CHECK;
