/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Where servers are: "host", "host:port", "10.0.0.1:10001", "::1", "[fd00::1]:10001". */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/util.h"

struct ctl_addr {
	char     host[256]; /**< without brackets */
	uint32_t port;
	bool     has_port; /**< it was given */
};
/** Bytes that ctl_addr_text() may need. */
#define CTL_ADDR_TEXT (256 + 16)

/** @why: what is wrong, and what is wanted. Errors: INVAL */
int   ctl_addr_parse(const char *text, uint32_t port_default, struct ctl_addr *ret_addr, char *why, size_t why_bytes) MUST_CHECK;
/** "host:port", with brackets around an IPv6 address. Returns @buf. */
char *ctl_addr_text(const char *host, uint32_t port, char *buf, size_t bytes);

/** An address of the host, IPv4 when it has one. "localhost" is known without /etc/hosts. Errors: NONEXIST */
int   ctl_host_resolve(const char *host, struct sockaddr_storage *ret_addr) MUST_CHECK;
/** The same of an address alone: no name is looked up. Errors: NONEXIST */
int   ctl_host_resolve_ip(const char *ip, struct sockaddr_storage *ret_addr) MUST_CHECK;
/** The interface's address: of @family when it has one, else of the other; link-local ones do not count. Errors: NONEXIST */
int   ctl_iface_addr(const char *iface, int family, struct sockaddr_storage *ret_addr) MUST_CHECK;
/** The same for a value of fabric_iface, which is an interface or one of its addresses. Errors: NONEXIST */
int   ctl_iface_or_ip(const char *iface, int family, struct sockaddr_storage *ret_addr) MUST_CHECK;
/** Does the text itself mean loopback, as "localhost" and "127.0.0.1" do? No name is resolved. */
bool  ctl_host_is_loopback(const char *host);
bool  ctl_addr_is_loopback(const struct sockaddr_storage *addr);
/** Is @addr one of the addresses of @iface? NULL stands for all interfaces. */
bool ctl_iface_has(const char *iface, const struct sockaddr_storage *addr);
/** Is it one of this machine's? */
bool  ctl_addr_is_local(const struct sockaddr_storage *addr);
/** "10.0.0.1", "fd00::1" */
char *ctl_ip_text(const struct sockaddr_storage *addr, char *buf, size_t bytes);
socklen_t ctl_addr_bytes(const struct sockaddr_storage *addr);
