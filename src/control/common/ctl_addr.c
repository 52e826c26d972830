/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_addr.h"

#include <arpa/inet.h>
#include <daos_errno.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"

/* ---- text ---- */

static int
refuse(const char *text, const char *reason, char *why, size_t why_bytes)
{
	snprintf(why, why_bytes, "'%.200s' is not a valid host: %s", text, reason);
	return -DER_INVAL;
}

static bool
is_ipv6(const char *host)
{
	struct in6_addr in;

	return inet_pton(AF_INET6, host, &in) == 1;
}

/** Divide into host and what follows its colon; NULL: no port. Not divided is an IPv6 address without brackets. */
static const char *
split(const char *text, struct ctl_addr *addr)
{
	const char *end = text[0] == '[' ? strchr(text, ']') : strchr(text, ':');
	bool        bracketed = text[0] == '[' && end != NULL;

	if (!bracketed && is_ipv6(text))
		end = NULL;
	snprintf(addr->host, sizeof(addr->host), "%.*s", end != NULL ? (int)(end - text - bracketed) : (int)strlen(text),
		 text + bracketed);
	return end == NULL || end[bracketed] == '\0' ? NULL : end + bracketed;
}

int
ctl_addr_parse(const char *text, uint32_t port_default, struct ctl_addr *ret_addr, char *why, size_t why_bytes)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
	struct ctl_addr   addr = {.port = port_default};
	const char       *rest;
	size_t            digits;

	if (strlen(text) >= sizeof(addr.host))
		return refuse(text, "it is too long", why, why_bytes);
	if (strstr(text, "://") != NULL)
		return refuse(text, "remove the prefix that ends with ://; expected host or host:port", why, why_bytes);
	if (strpbrk(text, ", \t") != NULL)
		return refuse(text, "it contains a comma or a space; write several hosts as a list: [a, b]", why, why_bytes);
	rest = split(text, &addr);
	if (addr.host[0] == '\0' || (!is_ipv6(addr.host) && strspn(addr.host, letters) != strlen(addr.host)))
		return refuse(text, "expected host, host:port or [IPv6 address]:port", why, why_bytes);
	if (rest != NULL) {
		digits = strspn(rest + 1, "0123456789");
		addr.port = digits > 0 && digits < 6 ? (uint32_t)atoi(rest + 1) : 0;
		if (rest[0] != ':' || rest[1 + digits] != '\0' || addr.port == 0 || addr.port > UINT16_MAX)
			return refuse(text, "the port must be a number from 1 to 65535", why, why_bytes);
		addr.has_port = true;
	}
	*ret_addr = addr;
	return 0;
}

char *
ctl_addr_text(const char *host, uint32_t port, char *buf, size_t bytes)
{
	snprintf(buf, bytes, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
	return buf;
}

char *
ctl_ip_text(const struct sockaddr_storage *addr, char *buf, size_t bytes)
{
	const void *in = addr->ss_family == AF_INET6 ? (const void *)&((const struct sockaddr_in6 *)addr)->sin6_addr
						     : (const void *)&((const struct sockaddr_in *)addr)->sin_addr;

	if (inet_ntop(addr->ss_family, in, buf, (socklen_t)bytes) == NULL)
		buf[0] = '\0';
	return buf;
}

/* ---- addresses ---- */

socklen_t
ctl_addr_bytes(const struct sockaddr_storage *addr)
{
	return addr->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
}

static void
take(struct sockaddr_storage *to, const struct sockaddr *from)
{
	memset(to, 0, sizeof(*to));
	memcpy(to, from, from->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in));
}

static int
resolve(const char *host, int flags, struct sockaddr_storage *ret_addr)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags}, *list, *ai;

	if (getaddrinfo(host, NULL, &hints, &list) != 0)
		return -DER_NONEXIST;
	for (ai = list; ai != NULL && ai->ai_family != AF_INET; ai = ai->ai_next)
		;
	take(ret_addr, ai != NULL ? ai->ai_addr : list->ai_addr);
	freeaddrinfo(list);
	return 0;
}

int
ctl_host_resolve(const char *host, struct sockaddr_storage *ret_addr)
{
	return resolve(strcmp(host, "localhost") == 0 ? "127.0.0.1" : host, 0, ret_addr);
}

int
ctl_host_resolve_ip(const char *ip, struct sockaddr_storage *ret_addr)
{
	return resolve(ip, AI_NUMERICHOST, ret_addr);
}

/** Of the address families we use, and good on its own: link-local addresses want an interface beside them. */
static bool
is_usable(const struct sockaddr *addr)
{
	return addr != NULL &&
	       (addr->sa_family == AF_INET ||
		(addr->sa_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&((const struct sockaddr_in6 *)addr)->sin6_addr)));
}

static bool
is_better(const struct sockaddr *a, const struct sockaddr *b, int family)
{
	return a->sa_family == b->sa_family ? d_address_life(a) > d_address_life(b) : a->sa_family == family;
}

int
ctl_iface_addr(const char *iface, int family, struct sockaddr_storage *ret_addr)
{
	struct ifaddrs *list, *i, *found = NULL;

	if (getifaddrs(&list) != 0)
		return -DER_NONEXIST;
	for (i = list; i != NULL; i = i->ifa_next)
		if (is_usable(i->ifa_addr) && strcmp(i->ifa_name, iface) == 0 &&
		    (found == NULL || is_better(i->ifa_addr, found->ifa_addr, family)))
			found = i;
	if (found != NULL)
		take(ret_addr, found->ifa_addr);
	freeifaddrs(list);
	return found != NULL ? 0 : -DER_NONEXIST;
}

int
ctl_iface_or_ip(const char *iface, int family, struct sockaddr_storage *ret_addr)
{
	return ctl_iface_addr(iface, family, ret_addr) == 0 ? 0 : ctl_host_resolve_ip(iface, ret_addr);
}

bool
ctl_host_is_loopback(const char *host)
{
	struct sockaddr_storage at;

	if (ctl_host_resolve_ip(host, &at) == 0)
		return ctl_addr_is_loopback(&at);
	return strcasecmp(host, "localhost") == 0 || strncasecmp(host, "localhost.", 10) == 0 || strcmp(host, "ip6-localhost") == 0;
}

bool
ctl_addr_is_loopback(const struct sockaddr_storage *addr)
{
	if (addr->ss_family == AF_INET6)
		return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)addr)->sin6_addr);
	return (ntohl(((const struct sockaddr_in *)addr)->sin_addr.s_addr) >> 24) == 127;
}

static bool
same_ip(const struct sockaddr *a, const struct sockaddr_storage *b)
{
	if (a->sa_family != b->ss_family)
		return false;
	if (a->sa_family == AF_INET6)
		return IN6_ARE_ADDR_EQUAL(&((const struct sockaddr_in6 *)a)->sin6_addr,
					  &((const struct sockaddr_in6 *)b)->sin6_addr);
	return a->sa_family == AF_INET &&
	       ((const struct sockaddr_in *)a)->sin_addr.s_addr == ((const struct sockaddr_in *)b)->sin_addr.s_addr;
}

bool
ctl_iface_has(const char *iface, const struct sockaddr_storage *addr)
{
	struct ifaddrs *list, *i;
	bool            found = false;

	if (getifaddrs(&list) != 0)
		return false;
	for (i = list; i != NULL && !found; i = i->ifa_next)
		found = i->ifa_addr != NULL && same_ip(i->ifa_addr, addr) && (iface == NULL || strcmp(i->ifa_name, iface) == 0);
	freeifaddrs(list);
	return found;
}

bool
ctl_addr_is_local(const struct sockaddr_storage *addr)
{
	return ctl_addr_is_loopback(addr) || ctl_iface_has(NULL, addr);
}
