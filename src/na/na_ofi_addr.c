/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Addresses: URIs, raw names, and the table from names to libfabric addresses. */
#define D_LOGFAC LOG_FAC_NA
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

static int
ip_to_text(const char *name, size_t bytes, char *buf, size_t buf_bytes)
{
	struct sockaddr_storage addr = na_ip_of_name(name, bytes);

	return bytes == na_ip_bytes(addr.ss_family) ? na_ip_to_text(&addr, buf, buf_bytes) : -1;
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
	struct sockaddr_storage addr;

	if (!na_ip_parse(n->ip.ss_family, text, &addr))
		return -DER_INVAL;
	*ret_bytes = na_ip_bytes(addr.ss_family);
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
	if (n->form == OFI_URI_STRING)
		return bytes >= 2 && memchr(name, '\0', bytes) == name + bytes - 1;
	return n->form != OFI_URI_IP || na_ip_is_name(n->ip.ss_family, name, bytes);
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
	struct net_peer *peer;

	while ((peer = net_peer_surplus(&e->net, e->na->shm ? OFI_IDLE_SHM_NR : NET_IDLE_PEER_NR)) != NULL) {
		struct ofi_addr *a = CONTAINER_OF(peer, struct ofi_addr, peer);

		D_ASSERT(d_list_empty(&a->link));
		if (addr_may_be_in_use(e, a)) {
			d_list_del(&peer->idle);
			d_list_add_tail(&peer->idle, &e->net.idle);
			return;
		}
		if (fi_av_remove(e->av, &a->fi, 1, 0) != 0)
			D_DEBUG("an address stays in libfabric's table\n");
		net_peer_free(&e->net, peer);
	}
}

static int
addr_add(struct ofi_ep *e, const void *name, size_t bytes, na_addr_t *ret_addr)
{
	struct ofi_addr *a = calloc(1, sizeof(*a));

	if (a == NULL)
		return -DER_NOMEM;
	idle_trim(e);
	memcpy(a->peer.name, name, bytes); /* libfabric may read more than @bytes. */
	if (fi_av_insert(e->av, a->peer.name, 1, &a->fi, 0, NULL) != 1) {
		free(a);
		return -DER_INVAL;
	}
	net_peer_add(&e->net, &a->peer, name, bytes);
	d_list_init(&a->msgs);
	d_list_init(&a->rmas);
	d_list_init(&a->link);
	if (e->na->shm)
		ofi_shm_addr_init(a);
	e->young_ns = plat_now_ns();
	*ret_addr = (uintptr_t)a;
	return 0;
}

int
ofi_addr_insert_name(struct na_ep *ep, const void *name, size_t bytes, na_addr_t *ret_addr)
{
	struct ofi_ep   *e = ofi_ep_of(ep);
	struct net_peer *peer = net_peer_find(&e->net, name, bytes);

	if (peer == NULL)
		return name_valid(e->na, name, bytes) ? addr_add(e, name, bytes, ret_addr) : -DER_INVAL;
	*ret_addr = (uintptr_t)peer;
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

bool
ofi_addr_refuses(const struct ofi_addr *a)
{
	struct sockaddr_storage addr = na_ip_of_name(a->peer.name, a->peer.name_bytes);
	struct pollfd           p = {.events = POLLOUT};
	socklen_t               len = sizeof(int);
	int                     err;

	p.fd = socket(addr.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (p.fd < 0)
		return false;
	err = connect(p.fd, (struct sockaddr *)&addr, na_ip_bytes(addr.ss_family)) == 0 ? 0 : errno;
	if (err == EINPROGRESS) {
		err = 0;
		if (poll(&p, 1, 1) == 1)
			getsockopt(p.fd, SOL_SOCKET, SO_ERROR, &err, &len);
	}
	close(p.fd);
	return err == ECONNREFUSED;
}
