/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "base/address.h"

#include <linux/if_addr.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/** getifaddrs() does not give these flags. */
static unsigned long
ipv6_flags(const struct in6_addr *addr)
{
	FILE         *table = fopen("/proc/net/if_inet6", "re");
	char          wanted[33], listed[33], listed_flags[9];
	unsigned long flags = IFA_F_PERMANENT;

	if (table == NULL)
		return flags;
	for (size_t i = 0; i < sizeof(addr->s6_addr); i++)
		snprintf(wanted + 2 * i, 3, "%02x", addr->s6_addr[i]);
	while (fscanf(table, "%32s %*s %*s %*s %8s %*s", listed, listed_flags) == 2)
		if (strcmp(listed, wanted) == 0)
			flags = strtoul(listed_flags, NULL, 16);
	(void)fclose(table);
	return flags;
}

enum d_address_life
d_address_life(const struct sockaddr *addr)
{
	unsigned long flags =
		addr->sa_family == AF_INET6 ? ipv6_flags(&((const struct sockaddr_in6 *)addr)->sin6_addr) : IFA_F_PERMANENT;

	if (flags & IFA_F_DADFAILED)
		return D_ADDRESS_UNUSABLE;
	if (flags & IFA_F_DEPRECATED)
		return D_ADDRESS_DEPRECATED;
	if (flags & IFA_F_TEMPORARY)
		return D_ADDRESS_TEMPORARY;
	return flags & IFA_F_PERMANENT ? D_ADDRESS_FIXED : D_ADDRESS_LEASED;
}
