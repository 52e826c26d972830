/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * TCP doubles its pause after each lost retransmission, up to two minutes. A connection therefore stays silent long after the
 * network has returned. So we probe the peer with a new connection every second, and reset the old one when a probe gets through.
 *
 * The old connection must stay open until then, and must end with a reset. The peer would not learn of an earlier close, and a
 * peer that uses libfabric refuses a second connection of a process for as long as it has the first. libfabric offers neither a
 * reset nor a socket's descriptor, so this file finds the sockets among the descriptors of the process. That also finds those of
 * other endpoints. To a provider, a reset looks like the peer's.
 *
 * An engine has many descriptors and many peers. So each search is followed by a pause that grows with their number.
 *
 * tests/system/test_outage.py and test_partial_failures.py cut the network.
 */
#define D_LOGFAC LOG_FAC_NA
#include "na/na_cut.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/tcp.h>
#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>
#include "base/log.h"
#include "na/na_ip.h"
#include "na/na_net.h"
#include "platform/platform.h"

#define LOST_NR_MIN   3        /* retransmissions in a row, which take about 1.5 s */
#define LOST_RTO_US   3000000u /* or fewer ones that took as long, because earlier losses have raised the timeout */
#define SCAN_NS       NSEC_PER_SEC
#define PROBE_NS      NSEC_PER_SEC
#define SOCKET_NR     32u
#define KEEP_ALIVE_S  2
#define FEW_FD_NR     512u
#define CRAWL_RATE    (128u << 10)          /* bytes per second */
#define ADDR_PAUSE_NS (500 * NSEC_PER_USEC) /* for each descriptor, until the same peer's sockets are searched again */
#define EP_PAUSE_NS   (20 * NSEC_PER_USEC)  /* the same for any peer of the endpoint, beyond FEW_FD_NR */

struct cut_socket {
	int      fd;
	uint64_t cookie;             /* tells the socket from a later one with the same descriptor */
	uint32_t sent_nr, resent_nr; /* segments, at the last sample */
};

struct net_sockets {
	uint64_t          scan_ns;    /* of the next search */
	bool              is_guarded; /* na_loss_guard() */
	uint32_t          nr;
	struct cut_socket v[SOCKET_NR];
};

struct net_cut {
	int               probe_fd; /* -1: none */
	uint64_t          probe_ns; /* when that probe began */
	uint32_t          socket_nr;
	struct cut_socket sockets[SOCKET_NR];
};

static uint64_t
cookie_of(int fd)
{
	uint64_t  cookie = 0;
	socklen_t len = sizeof(cookie);

	return getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &len) == 0 ? cookie : 0;
}

/** Returns a descriptor that no other thread can close, or -1 if the socket is gone. */
static int
socket_hold(const struct cut_socket *sock)
{
	int fd = cookie_of(sock->fd) == sock->cookie ? fcntl(sock->fd, F_DUPFD_CLOEXEC, 0) : -1;

	if (fd < 0 || cookie_of(fd) == sock->cookie)
		return fd;
	close(fd);
	return -1;
}

/** Either side may have opened the connection. If the peer has, it leads from any port of its host to this endpoint's port. */
static bool
leads_to(int fd, const struct net_ep *e, const struct net_peer *a)
{
	struct sockaddr_storage peer = na_ip_of_name(a->name, a->name_bytes), self = na_ip_of_name(e->name, e->name_bytes);
	struct sockaddr_storage far = {0}, near = {0};
	socklen_t               len = (socklen_t)a->name_bytes;

	/* Unlike getpeername(), this works while the socket is connecting. */
	if (getsockopt(fd, SOL_SOCKET, SO_PEERNAME, &far, &len) != 0 || far.ss_family != peer.ss_family)
		return false;
	if (memcmp(&far, &peer, a->name_bytes) == 0)
		return true;
	len = sizeof(near);
	na_ip_port_set(&far, 0);
	na_ip_port_set(&peer, 0);
	return memcmp(&far, &peer, a->name_bytes) == 0 && getsockname(fd, (struct sockaddr *)&near, &len) == 0 &&
	       memcmp(&near, &self, e->name_bytes) == 0;
}

static bool
info_get(const struct cut_socket *sock, struct tcp_info *ret_info)
{
	socklen_t len = sizeof(*ret_info);

	*ret_info = (struct tcp_info){0};
	return getsockopt(sock->fd, IPPROTO_TCP, TCP_INFO, ret_info, &len) == 0 && cookie_of(sock->fd) == sock->cookie;
}

/** The host of a peer that is merely slow or stopped still acknowledges. Probes count what could not even be sent. */
static bool
is_unacknowledged(const struct tcp_info *info)
{
	return info->tcpi_retransmits >= LOST_NR_MIN || info->tcpi_probes >= LOST_NR_MIN ||
	       (info->tcpi_retransmits > 0 && info->tcpi_rto >= LOST_RTO_US);
}

static void
socket_note(struct net_peer *a, struct cut_socket sock)
{
	struct net_cut *cut = a->cut != NULL ? a->cut : calloc(1, sizeof(*cut));
	uint32_t        nr = 0;
	int             fd;

	if (cut == NULL)
		return;
	if (a->cut == NULL)
		cut->probe_fd = -1;
	a->cut = cut;
	for (uint32_t i = 0; i < cut->socket_nr; i++)
		if (cut->sockets[i].fd != sock.fd && cookie_of(cut->sockets[i].fd) == cut->sockets[i].cookie)
			cut->sockets[nr++] = cut->sockets[i];
	if (nr < SOCKET_NR)
		cut->sockets[nr++] = sock;
	cut->socket_nr = nr;
	fd = socket_hold(&sock);
	if (fd < 0)
		return;
	/* The kernel would close the connection after about 15 minutes. */
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){INT_MAX}, sizeof(int));
	close(fd);
}

/**
 * The congestion control BBR mistakes heavy loss for a rate limit, and keeps to that rate long after the loss has ended. It can be
 * too low even for the probes, so a good path would look silent. BBR forgets the rate when it is selected again.
 */
static void
socket_unthrottle(const struct cut_socket *sock, const struct tcp_info *info)
{
	char name[17] = "";
	int  fd = info->tcpi_total_retrans > 0 && info->tcpi_pacing_rate < CRAWL_RATE ? socket_hold(sock) : -1;

	if (fd < 0)
		return;
	if (getsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, &(socklen_t){sizeof(name) - 1}) == 0 &&
	    strncmp(name, "bbr", strlen("bbr")) == 0 && setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", strlen("reno")) == 0)
		(void)setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, (socklen_t)strlen(name));
	close(fd);
}

/** If there are too many sockets, those that are unacknowledged displace others. */
static void
socket_add(struct net_sockets *found, const struct net_sockets *known, struct cut_socket sock)
{
	struct tcp_info info;

	if (!info_get(&sock, &info))
		return;
	socket_unthrottle(&sock, &info);
	sock.sent_nr = info.tcpi_data_segs_out;
	sock.resent_nr = info.tcpi_total_retrans;
	for (uint32_t i = 0; i < known->nr; i++)
		if (known->v[i].cookie == sock.cookie && known->v[i].fd == sock.fd && known->v[i].sent_nr <= sock.sent_nr)
			sock = known->v[i];
	if (found->nr < SOCKET_NR)
		found->v[found->nr++] = sock;
	else if (is_unacknowledged(&info))
		found->v[sock.cookie % SOCKET_NR] = sock;
}

static void
socket_guard(const struct net_peer *a, const struct cut_socket *sock)
{
	struct sockaddr_storage peer = na_ip_of_name(a->name, a->name_bytes), far = {0};
	int                     fd;

	if (getpeername(sock->fd, (struct sockaddr *)&far, &(socklen_t){sizeof(far)}) != 0 || far.ss_family != peer.ss_family)
		return;
	na_ip_port_set(&far, 0);
	na_ip_port_set(&peer, 0);
	if (memcmp(&far, &peer, a->name_bytes) != 0 || (fd = socket_hold(sock)) < 0)
		return;
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){INT_MAX}, sizeof(int)); /* Only a reset ends it. */
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){KEEP_ALIVE_S}, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){KEEP_ALIVE_S}, sizeof(int));
	close(fd);
}

/** Brings a->sockets up to date, unless a pause forbids that. */
static void
sockets_scan(struct net_ep *e, struct net_peer *a, uint64_t now_ns)
{
	DIR               *dir;
	struct dirent     *entry;
	uint64_t           fd_nr = 0;
	struct net_sockets known;

	if (a->sockets == NULL)
		a->sockets = calloc(1, sizeof(*a->sockets));
	if (a->sockets == NULL || now_ns < MAX_OF(a->sockets->scan_ns, e->scan_ns) || (dir = opendir("/proc/self/fd")) == NULL)
		return;
	known = *a->sockets;
	for (a->sockets->nr = 0; (entry = readdir(dir)) != NULL; fd_nr++) {
		struct cut_socket sock = {.fd = (int)strtol(entry->d_name, NULL, 10)};

		sock.cookie = entry->d_name[0] == '.' ? 0 : cookie_of(sock.fd);
		if (sock.cookie != 0 && leads_to(sock.fd, e, a))
			socket_add(a->sockets, &known, sock);
		if (sock.cookie != 0 && known.is_guarded)
			socket_guard(a, &sock);
	}
	closedir(dir);
	a->sockets->is_guarded = false;
	a->sockets->scan_ns = now_ns + MAX_OF(SCAN_NS, fd_nr * ADDR_PAUSE_NS);
	e->scan_ns = fd_nr > FEW_FD_NR ? now_ns + fd_nr * EP_PAUSE_NS : 0;
}

/** A refusal also comes from the peer's host. The result of an old probe says nothing about the network now. */
static bool
probe_gets_through(struct net_peer *a, uint64_t now_ns)
{
	struct sockaddr_storage peer = na_ip_of_name(a->name, a->name_bytes);
	struct net_cut         *cut = a->cut;
	struct pollfd           done = {.fd = cut->probe_fd, .events = POLLOUT};
	socklen_t               len = sizeof(int);
	int                     error = -1;

	if (done.fd >= 0 && now_ns - cut->probe_ns < 2 * PROBE_NS && poll(&done, 1, 0) == 1 &&
	    getsockopt(done.fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0) {
		if (error == 0 || error == ECONNREFUSED)
			return true;
	} else if (now_ns - cut->probe_ns < PROBE_NS) {
		return false;
	}
	if (cut->probe_fd >= 0)
		close(cut->probe_fd);
	cut->probe_ns = now_ns;
	cut->probe_fd = socket(peer.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (cut->probe_fd < 0)
		return false;
	error = connect(cut->probe_fd, (struct sockaddr *)&peer, (socklen_t)a->name_bytes) == 0 ? 0 : errno;
	if (error != EINPROGRESS) {
		close(cut->probe_fd);
		cut->probe_fd = -1;
	}
	return error == 0 || error == ECONNREFUSED;
}

static void
sockets_reset(const struct net_peer *a)
{
	struct sockaddr_storage peer = na_ip_of_name(a->name, a->name_bytes);
	char                    at[64];

	na_ip_to_text(&peer, at, sizeof(at));
	D_INFO("the host of %s is reachable again: reconnecting\n", at);
	for (uint32_t i = 0; i < a->cut->socket_nr; i++) {
		const struct cut_socket *sock = &a->cut->sockets[i];
		struct tcp_info          info;
		int                      fd = info_get(sock, &info) && is_unacknowledged(&info) ? socket_hold(sock) : -1;

		if (fd < 0)
			continue;
		if (connect(fd, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr)) != 0) /* see connect(2) */
			D_WARN("cannot reset a connection, so it waits for TCP's next retransmission: %s\n", strerror(errno));
		else /* This fails with ENOTCONN, but makes the socket readable. Only then does the provider notice the end. */
			(void)shutdown(fd, SHUT_RDWR);
		close(fd);
	}
}

static void
cut_end(struct net_peer *a)
{
	if (a->cut != NULL && a->cut->probe_fd >= 0)
		close(a->cut->probe_fd);
	free(a->cut);
	a->cut = NULL;
}

void
net_cut_free(struct net_peer *a)
{
	cut_end(a);
	free(a->sockets);
	a->sockets = NULL;
}

/** Returns NULL unless @addr is a peer that is reached through the kernel's TCP. */
static struct net_ep *
ip_endpoint_of(struct na_ep *ep, na_addr_t addr)
{
	if (ep->inner != NULL)
		ep = ep->inner;
	return ep->uses_tcp && addr != NA_ADDR_NONE && !na_addr_is_link(addr) ? net_ep_of(ep) : NULL;
}

enum na_cut_state
na_cut_check(struct na_ep *ep, na_addr_t addr)
{
	struct net_ep   *e = ip_endpoint_of(ep, addr);
	struct net_peer *a = e == NULL ? NULL : net_peer_of(addr);
	uint64_t         now_ns = plat_now_ns();

	if (a == NULL)
		return NA_CUT_NONE;
	sockets_scan(e, a, now_ns);
	for (uint32_t i = 0; a->sockets != NULL && i < a->sockets->nr; i++) {
		struct tcp_info info;

		if (info_get(&a->sockets->v[i], &info) && is_unacknowledged(&info))
			socket_note(a, a->sockets->v[i]);
	}
	if (a->cut == NULL)
		return NA_CUT_NONE;
	if (!probe_gets_through(a, now_ns))
		return NA_CUT_LASTS;
	sockets_reset(a);
	cut_end(a);
	return NA_CUT_HEALED;
}

void
na_cut_forget(struct na_ep *ep, na_addr_t addr)
{
	if (ip_endpoint_of(ep, addr) != NULL)
		cut_end(net_peer_of(addr));
}

struct na_loss
na_loss_sample(struct na_ep *ep, na_addr_t addr)
{
	struct net_ep   *e = ip_endpoint_of(ep, addr);
	struct net_peer *a = e == NULL ? NULL : net_peer_of(addr);
	struct na_loss   loss = {.is_tcp = a != NULL};

	for (uint32_t i = 0; a != NULL && a->sockets != NULL && i < a->sockets->nr; i++) {
		struct cut_socket *sock = &a->sockets->v[i];
		struct tcp_info    info;

		/* A reset clears the counters. */
		if (!info_get(sock, &info) || info.tcpi_data_segs_out < sock->sent_nr || info.tcpi_total_retrans < sock->resent_nr)
			continue;
		loss.sent_nr += info.tcpi_data_segs_out - sock->sent_nr;
		loss.resent_nr += info.tcpi_total_retrans - sock->resent_nr;
		loss.is_cut |= is_unacknowledged(&info);
		sock->sent_nr = info.tcpi_data_segs_out;
		sock->resent_nr = info.tcpi_total_retrans;
	}
	if (a != NULL)
		sockets_scan(e, a, plat_now_ns());
	return loss;
}

void
na_loss_guard(struct na_ep *ep, na_addr_t addr)
{
	if (ip_endpoint_of(ep, addr) != NULL && net_peer_of(addr)->sockets != NULL)
		net_peer_of(addr)->sockets->is_guarded = true;
}

bool
na_name_host(const void *name, size_t name_bytes, char ret_host[NA_HOST_BYTES])
{
	struct sockaddr_storage peer = na_ip_of_name(name, name_bytes);

	return (peer.ss_family == AF_INET || peer.ss_family == AF_INET6) &&
	       getnameinfo((struct sockaddr *)&peer, sizeof(peer), ret_host, NA_HOST_BYTES, NULL, 0, NI_NUMERICHOST) == 0;
}
