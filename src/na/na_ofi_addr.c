/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Addresses: URIs, raw names, and the table from names to libfabric addresses. */
#define D_LOGFAC LOG_FAC_NA
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <daos_errno.h>
#include "base/log.h"
#include "na/na_ofi.h"
#include "platform/platform.h"

/* ---- URIs ---- */

void
ofi_port_set(struct sockaddr_storage *addr, int port)
{
	if (addr->ss_family == AF_INET6)
		((struct sockaddr_in6 *)addr)->sin6_port = htons(port);
	else
		((struct sockaddr_in *)addr)->sin_port = htons(port);
}

static int
port_of(const struct sockaddr_storage *addr)
{
	return ntohs(addr->ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)addr)->sin6_port
						 : ((const struct sockaddr_in *)addr)->sin_port);
}

/** Where inet_pton() and inet_ntop() have the address itself. */
static void *
bits_of(struct sockaddr_storage *addr)
{
	return addr->ss_family == AF_INET6 ? (void *)&((struct sockaddr_in6 *)addr)->sin6_addr
					   : (void *)&((struct sockaddr_in *)addr)->sin_addr;
}

bool
ofi_ip_from_text(const char *text, struct sockaddr_storage *ret_ip)
{
	memset(ret_ip, 0, sizeof(*ret_ip));
	ret_ip->ss_family = strchr(text, ':') != NULL ? AF_INET6 : AF_INET;
	return inet_pton(ret_ip->ss_family, text, bits_of(ret_ip)) == 1;
}

int
ofi_ip_to_text(const struct sockaddr_storage *addr, char *buf, size_t buf_bytes)
{
	char ip[INET6_ADDRSTRLEN] = "";

	inet_ntop(addr->ss_family, bits_of((struct sockaddr_storage *)addr), ip, sizeof(ip));
	return snprintf(buf, buf_bytes, addr->ss_family == AF_INET6 ? "[%s]:%u" : "%s:%u", ip, port_of(addr));
}

static int
ip_to_text(const char *name, size_t bytes, char *buf, size_t buf_bytes)
{
	struct sockaddr_storage addr = {0};

	if (bytes < sizeof(sa_family_t) || bytes > sizeof(addr))
		return -1;
	memcpy(&addr, name, bytes);
	return bytes == ofi_sockaddr_bytes(addr.ss_family) ? ofi_ip_to_text(&addr, buf, buf_bytes) : -1;
}

static int
hex_to_text(const char *name, size_t bytes, char *buf, size_t buf_bytes)
{
	if (buf_bytes < 2 * bytes + 1)
		return -1;
	for (size_t i = 0; i < bytes; i++)
		snprintf(buf + 2 * i, 3, "%02x", (unsigned char)name[i]);
	return 2 * bytes;
}

int
ofi_name_to_uri(const struct ofi_na *n, const char *name, size_t bytes, char *buf, size_t buf_bytes)
{
	int head = snprintf(buf, buf_bytes, "%s://", n->na.provider);
	int tail;

	if (head < 0 || (size_t)head >= buf_bytes)
		return -DER_TRUNC;
	buf += head;
	buf_bytes -= head;
	if (n->form == OFI_URI_IP)
		tail = ip_to_text(name, bytes, buf, buf_bytes);
	else if (n->form == OFI_URI_STRING)
		tail = snprintf(buf, buf_bytes, "%.*s", (int)bytes, name);
	else
		tail = hex_to_text(name, bytes, buf, buf_bytes);
	return tail < 0 || (size_t)tail >= buf_bytes ? -DER_TRUNC : 0;
}

/** Of the family that our own address has: others cannot be reached from it. */
static int
ip_from_text(const struct ofi_na *n, const char *text, char *name, size_t *ret_bytes)
{
	struct sockaddr_storage addr = {.ss_family = n->ip.ss_family};
	const char             *colon = strrchr(text, ':');
	bool                    bracketed = addr.ss_family == AF_INET6;
	char                    ip[INET6_ADDRSTRLEN];
	char                   *end;
	long                    port;
	size_t                  len;

	if (colon == NULL || (bracketed && (text[0] != '[' || colon < text + 2 || colon[-1] != ']')))
		return -DER_INVAL;
	len = colon - text - 2 * bracketed;
	if (len >= sizeof(ip))
		return -DER_INVAL;
	memcpy(ip, text + bracketed, len);
	ip[len] = '\0';
	port = strtol(colon + 1, &end, 10);
	if (inet_pton(addr.ss_family, ip, bits_of(&addr)) != 1 || *end != '\0' || end == colon + 1 || port <= 0 ||
	    port > UINT16_MAX)
		return -DER_INVAL;
	ofi_port_set(&addr, port);
	*ret_bytes = ofi_sockaddr_bytes(addr.ss_family);
	memcpy(name, &addr, *ret_bytes);
	return 0;
}

static int
hex_from_text(const char *text, char *name, size_t *ret_bytes)
{
	size_t nr = strlen(text) / 2;

	if (nr == 0 || nr > NA_NAME_BYTES_MAX || strlen(text) % 2 != 0)
		return -DER_INVAL;
	for (size_t i = 0; i < nr; i++) {
		unsigned byte;

		if (sscanf(text + 2 * i, "%2x", &byte) != 1)
			return -DER_INVAL;
		name[i] = (char)byte;
	}
	*ret_bytes = nr;
	return 0;
}

static int
uri_to_name(const struct ofi_na *n, const char *uri, char *name, size_t *ret_bytes)
{
	size_t      len = strlen(n->na.provider);
	const char *text;

	if (strncmp(uri, n->na.provider, len) != 0 || strncmp(uri + len, "://", 3) != 0)
		return -DER_INVAL;
	text = uri + len + 3;
	if (n->form == OFI_URI_IP)
		return ip_from_text(n, text, name, ret_bytes);
	if (n->form == OFI_URI_HEX)
		return hex_from_text(text, name, ret_bytes);
	*ret_bytes = strlen(text) + 1;
	if (*ret_bytes < 2 || *ret_bytes > NA_NAME_BYTES_MAX)
		return -DER_INVAL;
	memcpy(name, text, *ret_bytes);
	return 0;
}

/* ---- the table ---- */

/** Names come from peers: libfabric trusts them, so we don't. */
static bool
name_valid(const struct ofi_na *n, const char *name, size_t bytes)
{
	struct sockaddr_storage addr = {0};

	if (n->form == OFI_URI_STRING)
		return bytes >= 2 && memchr(name, '\0', bytes) == name + bytes - 1;
	if (n->form != OFI_URI_IP)
		return true;
	if (bytes != ofi_sockaddr_bytes(n->ip.ss_family))
		return false;
	memcpy(&addr, name, bytes);
	return addr.ss_family == n->ip.ss_family && port_of(&addr) != 0;
}

void
ofi_addr_get(struct ofi_ep *e, struct ofi_addr *a)
{
	if (a->refs++ > 0)
		return;
	d_list_del(&a->idle);
	e->idle_nr--;
}

void
ofi_addr_hold(struct na_ep *ep, na_addr_t addr)
{
	ofi_addr_get(ofi_ep_of(ep), ofi_addr_of(addr));
}

void
ofi_addr_put(struct na_ep *ep, na_addr_t addr)
{
	struct ofi_ep   *e = ofi_ep_of(ep);
	struct ofi_addr *a = ofi_addr_of(addr);

	D_ASSERT(a->refs > 0);
	if (--a->refs > 0)
		return;
	d_list_add_tail(&a->idle, &e->idle);
	e->idle_nr++;
}

void
ofi_addr_disconnect(struct ofi_ep *e, struct ofi_addr *a)
{
	char uri[NA_URI_BYTES_MAX];
	int  rc;

	D_ASSERT(e->na->revoke == OFI_REVOKE_DISCONNECT);
	if (ofi_name_to_uri(e->na, a->name, a->name_bytes, uri, sizeof(uri)) == 0)
		D_INFO("%s has not finished a transfer in time: closing the connection\n", uri);
	e->cq_state = OFI_CQ_UNKNOWN;
	rc = fi_av_remove(e->av, &a->fi, 1, 0);
	D_ASSERT(rc == 0);
	rc = fi_av_insert(e->av, a->name, 1, &a->fi, 0, NULL);
	D_ASSERT(rc == 1); /* the table reuses the entry that was just freed */
	e->young_ns = plat_now_ns();
}

/** Whether the peer may still use what libfabric has for its address: the mapped memory of shm, or the connection of rxm. */
static bool
addr_may_be_in_use(struct ofi_ep *e, struct ofi_addr *a)
{
	if (e->na->shm)
		return !ofi_shm_gone(a);
	return a->sent_ns != 0 && plat_now_ns() - a->sent_ns < OFI_CONNECTED_NS;
}

/** Clients come and go: forget who was idle longest. Who is there still is inserted anew. */
static void
idle_trim(struct ofi_ep *e)
{
	while (e->idle_nr > (e->na->shm ? OFI_IDLE_SHM_NR : OFI_IDLE_ADDR_NR)) {
		struct ofi_addr *a = d_list_first(&e->idle, struct ofi_addr, idle);

		D_ASSERT(d_list_empty(&a->link));
		d_list_del(&a->idle);
		if (addr_may_be_in_use(e, a)) {
			d_list_add_tail(&a->idle, &e->idle);
			return;
		}
		e->idle_nr--;
		e->cq_state = OFI_CQ_UNKNOWN;
		if (fi_av_remove(e->av, &a->fi, 1, 0) != 0)
			D_DEBUG("an address stays in libfabric's table\n");
		d_hash_remove(&e->addrs, &a->node);
		ofi_cut_free(a);
		free(a);
	}
}

static int
addr_add(struct ofi_ep *e, const void *name, size_t bytes, struct ofi_addr **ret_addr)
{
	struct ofi_addr *a = calloc(1, sizeof(*a));
	int              rc;

	if (a == NULL)
		return -DER_NOMEM;
	idle_trim(e);
	a->refs = 1;
	d_list_init(&a->idle);
	memcpy(a->name, name, bytes);
	a->name_bytes = bytes;
	d_list_init(&a->msgs);
	d_list_init(&a->rmas);
	d_list_init(&a->link);
	if (e->na->shm)
		ofi_shm_addr_init(a);
	e->cq_state = OFI_CQ_UNKNOWN;
	if (fi_av_insert(e->av, a->name, 1, &a->fi, 0, NULL) != 1) {
		free(a);
		return -DER_INVAL;
	}
	rc = d_hash_insert(&e->addrs, &a->node, a->name, bytes);
	D_ASSERT(rc == 0); /* it was looked up before */
	e->young_ns = plat_now_ns();
	*ret_addr   = a;
	return 0;
}

int
ofi_addr_insert_name(struct na_ep *ep, const void *name, size_t bytes, na_addr_t *ret_addr)
{
	struct ofi_ep      *e    = ofi_ep_of(ep);
	struct d_hash_node *node = d_hash_find(&e->addrs, name, bytes);
	struct ofi_addr    *a;
	int                 rc;

	if (node != NULL) {
		a = CONTAINER_OF(node, struct ofi_addr, node);
		ofi_addr_get(e, a);
	} else {
		if (!name_valid(e->na, name, bytes))
			return -DER_INVAL;
		rc = addr_add(e, name, bytes, &a);
		if (rc != 0)
			return rc;
	}
	*ret_addr = (uintptr_t)a;
	return 0;
}

int
ofi_addr_insert(struct na_ep *ep, const char *uri, na_addr_t *ret_addr)
{
	char   name[NA_NAME_BYTES_MAX] = {0};
	size_t bytes;
	int    rc = uri_to_name(ofi_ep_of(ep)->na, uri, name, &bytes);

	return rc != 0 ? rc : ofi_addr_insert_name(ep, name, bytes, ret_addr);
}

static int
addr_free(struct d_hash_node *node, void *arg)
{
	d_hash_remove(arg, node);
	ofi_cut_free(CONTAINER_OF(node, struct ofi_addr, node));
	free(CONTAINER_OF(node, struct ofi_addr, node));
	return 0;
}

void
ofi_addrs_free(struct ofi_ep *e)
{
	d_hash_foreach(&e->addrs, addr_free, &e->addrs);
	d_hash_fini(&e->addrs);
}

bool
ofi_addr_refuses(const struct ofi_addr *a)
{
	struct sockaddr_storage addr = {0};
	struct pollfd           p = {.events = POLLOUT};
	socklen_t               len = sizeof(int);
	int                     err;

	memcpy(&addr, a->name, MIN_OF(a->name_bytes, sizeof(addr)));
	p.fd = socket(addr.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (p.fd < 0)
		return false;
	err = connect(p.fd, (struct sockaddr *)&addr, ofi_sockaddr_bytes(addr.ss_family)) == 0 ? 0 : errno;
	if (err == EINPROGRESS) {
		err = 0;
		if (poll(&p, 1, 1) == 1)
			getsockopt(p.fd, SOL_SOCKET, SO_ERROR, &err, &len);
	}
	close(p.fd);
	return err == ECONNREFUSED;
}
