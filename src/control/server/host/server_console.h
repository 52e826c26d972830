/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The web console (src/console), a child process with a port of its own: `console_port`. */
#pragma once

#include "base/util.h"

struct server;

/** Does nothing without a port. A console that cannot serve is no reason for a server not to. Errors: NOMEM */
int  server_console_start(struct server *srv) MUST_CHECK;
void server_console_stop(struct server *srv);
/** Sends a signal to the console, if it runs. */
void server_console_signal(struct server *srv, int sig);
