/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/setup/server_iface.h"

#include <arpa/inet.h>
#include <daos_errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "control/common/ctl_addr.h"
#include "control/config/ctl_config.h"

/** Asks the kernel for the address from which it would send to @peer. Connecting a datagram socket sends nothing. */
static bool
source_address(const char *peer, struct sockaddr_storage *ret_source)
{
	struct sockaddr_storage to;
	struct ctl_addr         addr;
	char                    ignored[8];
	bool                    found;
	int                     fd;

	if (ctl_addr_parse(peer, CTL_PORT_DEFAULT, &addr, ignored, sizeof(ignored)) != 0 || ctl_host_resolve(addr.host, &to) != 0)
		return false;
	fd = socket(to.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	found = connect(fd, (struct sockaddr *)&to, ctl_addr_bytes(&to)) == 0 &&
		getsockname(fd, (struct sockaddr *)ret_source, &(socklen_t){sizeof(*ret_source)}) == 0;
	close(fd);
	return found;
}

int
server_iface_choose(const char *wanted, const char *peer, struct server_iface *iface, char *why)
{
	struct sockaddr_storage source = {.ss_family = AF_INET}, addr;
	struct if_nameindex    *all = if_nameindex();
	char                    ip[INET6_ADDRSTRLEN], choices[1024] = "";
	unsigned                match_nr = 0;
	bool                    has_route = peer != NULL && source_address(peer, &source);

	for (const struct if_nameindex *each = all; each != NULL && each->if_name != NULL; each++) {
		size_t len = strlen(choices);

		if (ctl_iface_addr(each->if_name, source.ss_family, &addr) != 0 || ctl_addr_is_loopback(&addr))
			continue;
		ctl_ip_text(&addr, ip, sizeof(ip));
		snprintf(choices + len, sizeof(choices) - len, "%s%s (%s)", len > 0 ? ", " : "", each->if_name, ip);
		if (wanted != NULL ? strcmp(wanted, each->if_name) != 0 : has_route && !ctl_iface_has(each->if_name, &source))
			continue;
		snprintf(iface->name, sizeof(iface->name), "%s", each->if_name);
		iface->addr = addr;
		match_nr++;
	}
	if (all != NULL)
		if_freenameindex(all);
	if (choices[0] == '\0')
		return CTL_FAIL(why, -DER_NONEXIST,
				"no network interface has an address that other hosts can reach; `daos_quickstart` sets up a "
				"system for this host alone");
	if (match_nr != 1)
		return CTL_FAIL(why, -DER_INVAL, "--iface must name the interface through which the other hosts reach this one: %s",
				choices);
	return 0;
}
