/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Chooses the network interface for a generated configuration. */
#pragma once

#include <net/if.h>
#include <sys/socket.h>

#include "control/common/ctl_why.h"

struct server_iface {
	char                    name[IF_NAMESIZE];
	struct sockaddr_storage addr;
};

/**
 * Takes the interface @wanted. If that is NULL, it takes the interface with the route to @peer ("host:port"). If that is NULL too,
 * the host must have exactly one interface that other hosts can reach. Errors: NONEXIST | INVAL there are several
 */
int server_iface_choose(const char *wanted, const char *peer, struct server_iface *ret_iface, char *why) MUST_CHECK;
