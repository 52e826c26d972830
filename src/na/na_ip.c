/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_NA
#include "na/na_ip.h"

#include <arpa/inet.h>
#include <daos_errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/address.h"
#include "base/log.h"

/* ---- addresses ---- */

struct sockaddr_storage
na_ip_of_name(const void *name, size_t name_bytes)
{
	struct sockaddr_storage addr = {0};

	memcpy(&addr, name, MIN_OF(name_bytes, sizeof(addr)));
	return addr;
}

bool
na_ip_is_name(int family, const void *name, size_t name_bytes)
{
	struct sockaddr_storage addr = na_ip_of_name(name, name_bytes);

	return name_bytes == na_ip_bytes(family) && addr.ss_family == family && na_ip_port(&addr) != 0;
}

int
na_ip_port(const struct sockaddr_storage *addr)
{
	return ntohs(addr->ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)addr)->sin6_port
						 : ((const struct sockaddr_in *)addr)->sin_port);
}

void
na_ip_port_set(struct sockaddr_storage *addr, int port)
{
	if (addr->ss_family == AF_INET6)
		((struct sockaddr_in6 *)addr)->sin6_port = htons(port);
	else
		((struct sockaddr_in *)addr)->sin_port = htons(port);
}

/** The address of the host, as inet_pton() and inet_ntop() take it. */
static void *
host_of(const struct sockaddr_storage *addr)
{
	return addr->ss_family == AF_INET6 ? (void *)&((struct sockaddr_in6 *)addr)->sin6_addr
					   : (void *)&((struct sockaddr_in *)addr)->sin_addr;
}

int
na_ip_compare(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
	int order = memcmp(host_of(a), host_of(b), a->ss_family == AF_INET6 ? sizeof(struct in6_addr) : sizeof(struct in_addr));

	return order != 0 ? order : na_ip_port(a) - na_ip_port(b);
}

/* ---- text ---- */

int
na_ip_to_text(const struct sockaddr_storage *addr, char *buf, size_t buf_bytes)
{
	char ip[INET6_ADDRSTRLEN] = "";

	inet_ntop(addr->ss_family, host_of(addr), ip, sizeof(ip));
	return snprintf(buf, buf_bytes, addr->ss_family == AF_INET6 ? "[%s]:%u" : "%s:%u", ip, na_ip_port(addr));
}

/** Reads "10.0.0.1" or "fd00::1" from the first @len characters. */
static bool
host_parse(const char *text, size_t len, struct sockaddr_storage *ret_ip)
{
	char ip[INET6_ADDRSTRLEN];

	if (len >= sizeof(ip))
		return false;
	memcpy(ip, text, len);
	ip[len] = '\0';
	*ret_ip = (struct sockaddr_storage){.ss_family = strchr(ip, ':') != NULL ? AF_INET6 : AF_INET};
	return inet_pton(ret_ip->ss_family, ip, host_of(ret_ip)) == 1;
}

bool
na_ip_parse(int family, const char *text, struct sockaddr_storage *ret_addr)
{
	const char *colon = strrchr(text, ':');
	bool        is_bracketed = family == AF_INET6;
	char       *end;
	long        port;

	if (colon == NULL || (is_bracketed && (text[0] != '[' || colon < text + 2 || colon[-1] != ']')))
		return false;
	if (!host_parse(text + is_bracketed, colon - text - 2 * is_bracketed, ret_addr) || ret_addr->ss_family != family)
		return false;
	port = strtol(colon + 1, &end, 10);
	if (*end != '\0' || port <= 0 || port > UINT16_MAX)
		return false;
	na_ip_port_set(ret_addr, port);
	return true;
}

void
na_ip_report_in_use(const struct sockaddr_storage *addr)
{
	char at[64];

	na_ip_to_text(addr, at, sizeof(at));
	D_ERROR("%s is in use by another process (see `ss -ltnp sport = :%d`); end it, or choose another port\n", at,
		na_ip_port(addr));
}

/* ---- the address of this machine ---- */

/** A link-local address works only together with its interface. */
static bool
is_usable(const struct sockaddr *addr)
{
	if (addr == NULL)
		return false;
	return addr->sa_family == AF_INET ||
	       (addr->sa_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&((const struct sockaddr_in6 *)addr)->sin6_addr));
}

/** Loopback comes last. Then the wanted family decides, or else IPv4, and then which address lasts longer. */
static bool
is_better(const struct ifaddrs *a, const struct ifaddrs *b, int family)
{
	int loop = (int)(b->ifa_flags & IFF_LOOPBACK) - (int)(a->ifa_flags & IFF_LOOPBACK);

	if (loop != 0)
		return loop > 0;
	if (a->ifa_addr->sa_family == b->ifa_addr->sa_family)
		return d_address_life(a->ifa_addr) > d_address_life(b->ifa_addr);
	family = family == 0 ? AF_INET : family;
	return a->ifa_addr->sa_family == family && b->ifa_addr->sa_family != family;
}

/** Finds the best address of the interface. Without a name, all interfaces that are up count. */
static int
interface_ip(const char *name, int family, struct sockaddr_storage *ret_ip)
{
	struct ifaddrs *list, *pick = NULL;

	if (name != NULL && host_parse(name, strlen(name), ret_ip))
		return 0;
	*ret_ip = (struct sockaddr_storage){0};
	if (getifaddrs(&list) != 0)
		return -DER_NOMEM;
	for (struct ifaddrs *i = list; i != NULL; i = i->ifa_next) {
		if (is_usable(i->ifa_addr) && (name != NULL ? strcmp(i->ifa_name, name) == 0 : (i->ifa_flags & IFF_UP) != 0) &&
		    (pick == NULL || is_better(i, pick, family)))
			pick = i;
	}
	if (pick != NULL)
		memcpy(ret_ip, pick->ifa_addr, na_ip_bytes(pick->ifa_addr->sa_family));
	freeifaddrs(list);
	return pick != NULL ? 0 : -DER_NONEXIST;
}

/** Reads the host of "provider://10.0.0.1:31416" or "provider://[fd00::1]:31416". */
static bool
uri_host(const char *uri, struct sockaddr_storage *ret_ip)
{
	const char *text = strstr(uri, "://"), *end;
	bool        is_ipv6 = text != NULL && text[3] == '[';

	if (text == NULL)
		return false;
	text += 3 + is_ipv6;
	end = strchr(text, is_ipv6 ? ']' : ':');
	return end != NULL && host_parse(text, end - text, ret_ip);
}

/** Asks the kernel's routes. A datagram socket that is connected to @to sends nothing, and gets the right source address. */
static bool
source_ip(struct sockaddr_storage to, struct sockaddr_storage *ret_ip)
{
	int  fd = socket(to.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool found;

	if (fd < 0)
		return false;
	na_ip_port_set(&to, 1);
	*ret_ip = (struct sockaddr_storage){0};
	found = connect(fd, (struct sockaddr *)&to, na_ip_bytes(to.ss_family)) == 0 &&
		getsockname(fd, (struct sockaddr *)ret_ip, &(socklen_t){sizeof(*ret_ip)}) == 0;
	close(fd);
	na_ip_port_set(ret_ip, 0);
	return found;
}

/* Clients are told the interface of the engines. On their own host it may have another name, or addresses of the other family. */
int
na_ip_find_own(const char *interface, const char *peer_uri, struct sockaddr_storage *ret_ip)
{
	const char             *name = interface != NULL && interface[0] != '\0' ? interface : NULL;
	struct sockaddr_storage peer;
	int                     family = peer_uri != NULL && uri_host(peer_uri, &peer) ? peer.ss_family : 0;
	int                     rc = interface_ip(name, family, ret_ip);

	if (family != 0 && (rc == -DER_NONEXIST || ret_ip->ss_family != family) && source_ip(peer, ret_ip))
		return 0;
	if (rc == -DER_NONEXIST)
		D_ERROR("interface '%s' does not exist or has no address; see `ip addr`\n", name == NULL ? "(any)" : name);
	return rc;
}
