/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Keeps clients that have not authenticated from using up the connections of an HTTP server (libmicrohttpd).
 *
 * A connection is anonymous until the server calls ctl_admission_authenticated(). An anonymous connection is closed after
 * CTL_ANONYMOUS_IDLE_S of silence. Together, anonymous connections may use three quarters of the slots that authenticated ones
 * leave free. Beyond that, each new connection closes the oldest anonymous connection of the address that has the most. So a new
 * client always gets in, even from the address of a flood.
 */
#pragma once

#include <microhttpd.h>

#include "base/util.h"
#include "control/common/ctl_peer.h"

#define CTL_ANONYMOUS_IDLE_S    10u
#define CTL_ADMISSION_OPTION_NR 4

struct ctl_admission;

/**
 * @param connection_max  lowered to three quarters of the process's limit of descriptors, if that is less
 * @param ret_options     for MHD_OPTION_ARRAY; they set the connection limit, the backlog and a callback
 * Errors: NOMEM
 */
int  ctl_admission_create(unsigned connection_max, struct MHD_OptionItem ret_options[CTL_ADMISSION_OPTION_NR],
			  struct ctl_admission **ret_admission) MUST_CHECK;
/** Call it after MHD_stop_daemon(). NULL is allowed. */
void ctl_admission_destroy(struct ctl_admission *admission);
/** Who is at the other end, by its certificate? Call it from the request's handler. */
struct ctl_peer ctl_admission_peer(struct MHD_Connection *conn);
/** The client has proved who it is. Its connection may now be idle for @idle_s seconds. Call it from the request's handler. */
void ctl_admission_authenticated(struct MHD_Connection *conn, unsigned idle_s);
/** Between these two calls the server works on a request, so the silence of the connection does not count as idle time. */
void ctl_admission_work_begin(struct MHD_Connection *conn);
void ctl_admission_work_end(struct MHD_Connection *conn);

struct ctl_admission_use {
	unsigned connection_max, anonymous_nr, authenticated_nr;
};
/** How many connections are open now, and how many can be. */
struct ctl_admission_use ctl_admission_use(struct ctl_admission *admission);
