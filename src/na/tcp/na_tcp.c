/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Provider "ofi+tcp": endpoints, their polls, and their registered memory. README.md has the theory.
 *
 * Invariants, checked by tcp_conn_check_invariants():
 *  1. A connection and its peer point to each other. One that this side is still setting up always has a peer and a deadline.
 *  2. A connection that is up and has frames to send is either on the list `unflushed`, or waits until its socket has room.
 *  3. A connection with an unanswered transfer has a deadline, so a silent peer is noticed.
 */
#define D_LOGFAC LOG_FAC_NA
#include "na/tcp/na_tcp.h"

#include <daos_errno.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>
#include "base/descriptors.h"
#include "base/invariants.h"
#include "base/log.h"
#include "platform/platform.h"

#define EVENT_NR 16

struct tcp_na {
	struct na               na;
	struct sockaddr_storage ip; /* where endpoints listen, without a port */
};

/* ---- the network ---- */

static bool
tcp_match(const char *provider)
{
	return strcmp(provider, "ofi+tcp") == 0 || strcmp(provider, NA_TCP_PROVIDER) == 0;
}

static int
tcp_open(const struct na_attr *attr, struct na **ret_na)
{
	struct tcp_na *n = malloc(sizeof(*n));
	int            rc;

	if (n == NULL)
		return -DER_NOMEM;
	*n = (struct tcp_na){.na = {.cls = &na_tcp_class, .provider = NA_TCP_PROVIDER}};
	rc = na_ip_find_own(attr->interface, attr->peer, &n->ip);
	if (rc == 0)
		*ret_na = &n->na;
	else
		free(n);
	return rc;
}

static void
tcp_close(struct na *na)
{
	free(na);
}

/* ---- endpoints ---- */

/** Returns 0 unless the variable is a port. */
static int
port_from_env(const char *name)
{
	const char *text = getenv(name);
	long        port = text == NULL ? 0 : strtol(text, NULL, 10);

	return port > 0 && port <= UINT16_MAX ? port : 0;
}

/** Accepted sockets inherit the options. Keep-alive ends the connections of hosts that have gone. Returns 0 or an errno. */
static int
port_listen(struct tcp_ep *e, int port)
{
	const int on = 1;

	plat_fd_close(e->listen_fd);
	na_ip_port_set(&e->addr, port);
	e->listen_fd = socket(e->addr.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (e->listen_fd < 0 || setsockopt(e->listen_fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
	    setsockopt(e->listen_fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on)) != 0 ||
	    setsockopt(e->listen_fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) != 0 ||
	    bind(e->listen_fd, (struct sockaddr *)&e->addr, na_ip_bytes(e->addr.ss_family)) != 0 ||
	    listen(e->listen_fd, INT32_MAX) != 0)
		return errno;
	return 0;
}

/** The two variables are libfabric's. They let a firewall know the ports of clients. Returns 0 or an errno. */
static int
ep_listen(struct tcp_ep *e)
{
	int port = e->net.attr.port, last = port, error;

	if (port == 0 && port_from_env("FI_TCP_PORT_HIGH_RANGE") != 0) {
		last = port_from_env("FI_TCP_PORT_HIGH_RANGE");
		port = MIN_OF(port_from_env("FI_TCP_PORT_LOW_RANGE"), last);
	}
	while ((error = port_listen(e, port)) == EADDRINUSE && port < last)
		port++;
	if (error != 0)
		return error;
	e->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (e->epoll_fd < 0 || epoll_ctl(e->epoll_fd, EPOLL_CTL_ADD, e->listen_fd, &(struct epoll_event){.events = EPOLLIN}) != 0 ||
	    getsockname(e->listen_fd, (struct sockaddr *)&e->addr, &(socklen_t){sizeof(e->addr)}) != 0)
		return errno;
	e->net.name_bytes = na_ip_bytes(e->addr.ss_family);
	memcpy(e->net.name, &e->addr, e->net.name_bytes);
	return 0;
}

/** Returns the error of na_ep_open(). */
static int
listen_failed(const struct tcp_ep *e, int error)
{
	char at[64];

	if (error == EADDRINUSE) {
		na_ip_report_in_use(&e->addr);
		return -DER_BUSY;
	}
	if (error == EMFILE || error == ENFILE)
		d_descriptors_report(error);
	na_ip_to_text(&e->addr, at, sizeof(at));
	D_ERROR("cannot listen at %s: %s\n", at, strerror(error));
	if (error == EACCES)
		return -DER_NO_PERM;
	return error == ENOMEM || error == ENOBUFS ? -DER_NOMEM : -DER_UNREACH;
}

static void
closed_free(struct tcp_ep *e)
{
	struct tcp_conn *conn;

	while ((conn = d_list_first(&e->closed, struct tcp_conn, link)) != NULL) {
		d_list_del(&conn->link);
		free(conn);
	}
}

/* A forked child may end the client that it has inherited. The parent's sockets must then stay as they are. */
static void
tcp_ep_stop(struct na_ep *ep)
{
	struct tcp_ep   *e = tcp_ep_of(ep);
	bool             is_inherited = e->pid != getpid();
	struct tcp_conn *conn;

	e->state = TCP_EP_STOPPED;
	while ((conn = d_list_first(&e->conns, struct tcp_conn, link)) != NULL) {
		if (is_inherited) {
			plat_fd_close(conn->fd);
			conn->fd = -1;
		}
		tcp_conn_close(conn);
	}
	closed_free(e);
	d_list_init(&e->ended); /* Operations end without a callback, and their owners may free them. */
	d_list_init(&e->net.copies);
	if (e->listen_fd >= 0 && !is_inherited)
		(void)shutdown(e->listen_fd, SHUT_RDWR); /* A forked child may have a copy of the descriptor. */
	plat_fd_close(e->listen_fd);
	e->listen_fd = -1;
}

static void
tcp_ep_close(struct na_ep *ep)
{
	struct tcp_ep *e = tcp_ep_of(ep);

	tcp_ep_stop(ep);
	net_regions_destroy(&e->net);
	net_ep_fini(&e->net);
	plat_fd_close(e->epoll_fd);
	free(e);
}

static int
tcp_ep_open(struct na *na, const struct na_ep_attr *attr, struct na_ep **ret_ep)
{
	struct tcp_ep *e = malloc(sizeof(*e));
	int            error;

	if (e == NULL)
		return -DER_NOMEM;
	memset(e, 0, offsetof(struct tcp_ep, heads)); /* The pages of the buffers stay untouched until they are needed. */
	net_ep_init(&e->net, &na_tcp_class, attr);
	e->net.ep.uses_tcp = true;
	e->addr = CONTAINER_OF(na, struct tcp_na, na)->ip;
	e->listen_fd = e->epoll_fd = -1;
	e->pid = getpid();
	e->term = plat_random(); /* A restarted process must not repeat a term. */
	e->timer_ns = UINT64_MAX;
	d_list_init(&e->conns);
	d_list_init(&e->closed);
	d_list_init(&e->timed);
	d_list_init(&e->unflushed);
	d_list_init(&e->arrived);
	d_list_init(&e->ended);
	error = ep_listen(e);
	if (error != 0) {
		int rc = listen_failed(e, error);

		tcp_ep_close(&e->net.ep);
		return rc;
	}
	*ret_ep = &e->net.ep;
	return 0;
}

/* ---- addresses ---- */

static int
tcp_ep_uri(struct na_ep *ep, char *buf, size_t buf_bytes)
{
	char at[64];

	na_ip_to_text(&tcp_ep_of(ep)->addr, at, sizeof(at));
	return (size_t)snprintf(buf, buf_bytes, NA_TCP_PROVIDER "://%s", at) < buf_bytes ? 0 : -DER_TRUNC;
}

static int
tcp_addr_insert_name(struct na_ep *ep, const void *name, size_t name_bytes, na_addr_t *ret_addr)
{
	struct sockaddr_storage addr = na_ip_of_name(name, name_bytes);
	struct tcp_peer        *peer;

	if (!na_ip_is_name(tcp_ep_of(ep)->addr.ss_family, name, name_bytes))
		return -DER_INVAL;
	peer = tcp_peer_get(tcp_ep_of(ep), &addr);
	if (peer == NULL)
		return -DER_NOMEM;
	*ret_addr = (uintptr_t)peer;
	return 0;
}

static int
tcp_addr_insert(struct na_ep *ep, const char *uri, na_addr_t *ret_addr)
{
	static const char       scheme[] = NA_TCP_PROVIDER "://";
	struct sockaddr_storage addr;

	if (strncmp(uri, scheme, strlen(scheme)) != 0 || !na_ip_parse(tcp_ep_of(ep)->addr.ss_family, uri + strlen(scheme), &addr))
		return -DER_INVAL;
	return tcp_addr_insert_name(ep, &addr, na_ip_bytes(addr.ss_family), ret_addr);
}

/* ---- polls ---- */

static void
tcp_conn_check_invariants(const struct tcp_conn *conn)
{
	bool is_calling = conn->state == TCP_DIALING || conn->state == TCP_ASKING || conn->state == TCP_PAUSING;

	D_ASSERT(conn->peer == NULL || conn->peer->conn == conn);
	D_ASSERT(!is_calling || (conn->peer != NULL && !d_list_empty(&conn->timed)));
	D_ASSERT(d_list_empty(&conn->queue) == (conn->queue_nr == 0));
	D_ASSERT(conn->state != TCP_UP || conn->queue_nr == 0 || !d_list_empty(&conn->unflushed) || (conn->events & EPOLLOUT) != 0);
	D_ASSERT(d_list_empty(&conn->awaiting) || !d_list_empty(&conn->timed));
}

/** Runs the callbacks of what has arrived or ended, and returns their number. */
static int
completions_report(struct tcp_ep *e)
{
	struct tcp_frame *frame;
	struct na_msg    *msg;
	int               nr = 0;

	/* A transfer that was answered before a message arrived also ends before that message is seen. */
	for (; (frame = d_list_first(&e->ended, struct tcp_frame, link)) != NULL; nr++) {
		d_list_del(&frame->link);
		tcp_frame_report(e, frame);
	}
	for (; (msg = d_list_first(&e->arrived, struct na_msg, link)) != NULL; nr++) {
		d_list_del(&msg->link);
		net_msg_deliver(&e->net, msg);
	}
	return nr;
}

/** An earlier event of the same poll may have changed the connection. Each call therefore copes with a socket that is not ready. */
static void
conn_serve(struct tcp_conn *conn, uint32_t events)
{
	if (conn->state == TCP_DIALING) {
		tcp_ask(conn);
		return;
	}
	if (conn->fd >= 0 && (events & ~EPOLLOUT) != 0)
		tcp_receive(conn);
	if (conn->state == TCP_UP && (events & EPOLLOUT) != 0)
		tcp_flush(conn);
}

static int
deadlines_fire(struct tcp_ep *e, uint64_t now_ns)
{
	struct tcp_conn *conn;
	int              nr = 0;
	D_LIST_HEAD(todo);

	e->timer_ns = d_list_empty(&e->net.copies) ? UINT64_MAX : now_ns + NET_QUIET_NS / 2;
	net_copies_check(&e->net);
	if (e->listen_ns > now_ns) {
		e->timer_ns = MIN_OF(e->timer_ns, e->listen_ns);
	} else if (e->listen_ns != 0) {
		(void)epoll_ctl(e->epoll_fd, EPOLL_CTL_MOD, e->listen_fd, &(struct epoll_event){.events = EPOLLIN});
		e->listen_ns = 0;
	}
	d_list_splice_tail(&e->timed, &todo);
	while ((conn = d_list_first(&todo, struct tcp_conn, timed)) != NULL) {
		d_list_del(&conn->timed);
		if (conn->deadline_ns > now_ns)
			tcp_conn_set_deadline(conn, conn->deadline_ns);
		else if (conn->state == TCP_UP || conn->state == TCP_DRAINING)
			tcp_transfers_check(conn, now_ns);
		else
			tcp_connect_expire(conn);
		nr += completions_report(e);
	}
	return nr;
}

static int
tcp_ep_progress(struct na_ep *ep, uint32_t event_nr)
{
	struct tcp_ep     *e = tcp_ep_of(ep);
	struct epoll_event events[EVENT_NR];
	struct tcp_conn   *conn;
	uint64_t           now_ns;
	int                ready_nr, nr = 0;

	if (e->state == TCP_EP_STOPPED)
		return 0;
	e->state = TCP_EP_POLLING;
	ready_nr = epoll_wait(e->epoll_fd, events, MIN_OF(event_nr, EVENT_NR), 0);
	for (int i = 0; i < ready_nr; i++) {
		conn = events[i].data.ptr;
		if (conn == NULL) {
			tcp_accept(e);
			continue;
		}
		conn_serve(conn, events[i].events);
		nr += completions_report(e);
		D_CHECK_INVARIANTS(tcp_conn_check_invariants(conn));
	}
	if (e->timer_ns != UINT64_MAX && (now_ns = plat_now_ns()) >= e->timer_ns)
		nr += deadlines_fire(e, now_ns);
	nr += completions_report(e);
	while ((conn = d_list_first(&e->unflushed, struct tcp_conn, unflushed)) != NULL)
		tcp_flush(conn);
	closed_free(e);
	e->state = TCP_EP_IDLE;
	return nr;
}

static int
tcp_ep_fd(struct na_ep *ep)
{
	return tcp_ep_of(ep)->epoll_fd;
}

static bool
has_work(const struct tcp_ep *e)
{
	return !d_list_empty(&e->ended) || !d_list_empty(&e->unflushed);
}

static bool
tcp_ep_arm(struct na_ep *ep)
{
	struct tcp_ep *e = tcp_ep_of(ep);

	e->armed_ns = e->timer_ns;
	return !has_work(e);
}

static bool
tcp_ep_busy(struct na_ep *ep)
{
	struct tcp_ep *e = tcp_ep_of(ep);

	return has_work(e) || e->timer_ns < e->armed_ns;
}

static uint32_t
tcp_ep_repoll_us(struct na_ep *ep)
{
	uint64_t at_ns = tcp_ep_of(ep)->timer_ns;

	return at_ns == UINT64_MAX ? UINT32_MAX : (at_ns - MIN_OF(at_ns, plat_now_ns())) / NSEC_PER_USEC + 1;
}

/* ---- registered memory ---- */

static int
tcp_mr_create(struct na_ep *ep, void *buf, size_t bytes, unsigned access, struct na_mr **ret_mr, struct na_mr_remote *ret_remote)
{
	struct net_ep     *net = net_ep_of(ep);
	struct tcp_region *region = malloc(sizeof(*region));

	if (region == NULL)
		return -DER_NOMEM;
	*region = (struct tcp_region){
		.net = {.key = net_key_choose(net, NET_KEY_DISCONNECT), .buf = buf, .bytes = bytes, .access = access}};
	net_region_add(net, &region->net);
	*ret_remote = (struct na_mr_remote){.key = region->net.key};
	*ret_mr = (struct na_mr *)region;
	return 0;
}

static bool
conn_uses(const struct tcp_conn *conn, const struct tcp_region *region)
{
	const struct tcp_frame *frame;

	d_list_for_each(frame, &conn->queue, link)
		if (frame->region == region)
			return true;
	return conn->in.region == region;
}

/** A frame cannot end early, so a connection that is in the middle of a transfer must go. */
static void
tcp_mr_destroy(struct na_ep *ep, struct na_mr *mr)
{
	struct tcp_region *region = (struct tcp_region *)mr;
	struct tcp_conn   *conn, *next;

	d_list_for_each_safe(conn, next, &tcp_ep_of(ep)->conns, link) {
		if (region->user_nr == 0)
			break;
		if (conn_uses(conn, region)) {
			D_INFO("a peer has not finished a transfer in time: closing its connection\n");
			tcp_conn_close(conn);
		}
	}
	D_ASSERT(region->user_nr == 0);
	net_region_remove(net_ep_of(ep), &region->net);
	free(region);
}

const struct na_class na_tcp_class = {
	.name = "tcp",
	.match = tcp_match,
	.open = tcp_open,
	.close = tcp_close,
	.ep_open = tcp_ep_open,
	.ep_stop = tcp_ep_stop,
	.ep_close = tcp_ep_close,
	.ep_uri = tcp_ep_uri,
	.ep_name = net_ep_name,
	.ep_progress = tcp_ep_progress,
	.ep_fd = tcp_ep_fd,
	.ep_arm = tcp_ep_arm,
	.ep_busy = tcp_ep_busy,
	.ep_repoll_us = tcp_ep_repoll_us,
	.addr_insert = tcp_addr_insert,
	.addr_insert_name = tcp_addr_insert_name,
	.addr_get = net_addr_get,
	.addr_put = net_addr_put,
	.msg_get = net_msg_get,
	.msg_put = net_msg_put,
	.msg_send = tcp_msg_send,
	.mr_create = tcp_mr_create,
	.mr_destroy = tcp_mr_destroy,
	.rma_start = tcp_rma_start,
	.rma_abort = tcp_rma_abort,
};
