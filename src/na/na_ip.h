/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** IP addresses of endpoints. The raw name of such an endpoint is its socket address. */
#pragma once

#include <netinet/in.h>
#include "base/util.h"

static inline socklen_t
na_ip_bytes(int family)
{
	return family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
}

struct sockaddr_storage na_ip_of_name(const void *name, size_t name_bytes);
/** Whether @name is an address of that family, with a port. */
bool na_ip_is_name(int family, const void *name, size_t name_bytes);
int  na_ip_port(const struct sockaddr_storage *addr);
void na_ip_port_set(struct sockaddr_storage *addr, int port);
/** Orders two addresses of one family by the bytes of the host, and then by those of the port. */
int na_ip_compare(const struct sockaddr_storage *a, const struct sockaddr_storage *b);

/** Writes "10.0.0.1:31416" or "[fd00::1]:31416", and returns what snprintf() does. */
int na_ip_to_text(const struct sockaddr_storage *addr, char *buf, size_t buf_bytes);
/** Reads such a text. False: it is no address of that family, or has no port. */
bool na_ip_parse(int family, const char *text, struct sockaddr_storage *ret_addr);

/** Finds the address at which endpoints listen, from the fields of struct na_attr. Errors: NONEXIST | NOMEM. */
int na_ip_find_own(const char *interface, const char *peer_uri, struct sockaddr_storage *ret_ip) MUST_CHECK;
/** Logs that another process listens at @addr, and what to do. */
void na_ip_report_in_use(const struct sockaddr_storage *addr);
