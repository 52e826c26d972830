/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos_console: the web console of a system. daos_server starts it on `console_port`.
 *
 * What administrators do is asked of the management API, as dmg does, with the admin certificate. What concerns the data of pools
 * is done by libdaos as the user who logged in: the engines decide by access lists, as for every client.
 */
#pragma once

#include <jansson.h>
#include <pthread.h>
#include <stdint.h>

#include "base/util.h"
#include "control/config/ctl_config.h"

struct MHD_Daemon;
struct ctl_admission;
struct con_calls;
struct con_sessions;
struct con_samples;

struct console {
	/* As daos_server has told; borrowed. */
	const char *server; /**< "host:port" of one that answers the management API */
	const char *system;
	const char *address; /**< to listen on; "::": all, of both families */
	uint32_t    port;
	const char *cert, *key; /**< of HTTPS; NULL: plain HTTP */
	bool        insecure;   /**< the system is without certificates */

	struct ctl_transport admin;                  /**< what to call the API with */
	char                *agent_cert, *agent_key; /**< PEM: vouch for users; NULL: insecure */

	struct con_calls     *calls;
	struct con_sessions  *sessions;
	struct con_samples   *samples;
	struct MHD_Daemon    *http;
	struct ctl_admission *admission;
	char                 *pem_cert, *pem_key, *pem_ca;
};
