/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Peers and connections: their creation, and an end that leaves no memory in use. */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>
#include "base/log.h"
#include "na/tcp/na_tcp.h"
#include "platform/platform.h"

/* ---- peers ---- */

/** libfabric takes 0 for an unknown process ID. */
static uint32_t
term_next(struct tcp_ep *e)
{
	return ++e->term != 0 ? e->term : ++e->term;
}

struct tcp_peer *
tcp_peer_get(struct tcp_ep *e, const struct sockaddr_storage *addr)
{
	struct net_peer *known = net_peer_find(&e->net, addr, e->net.name_bytes), *surplus;
	struct tcp_peer *peer;

	if (known != NULL)
		return CONTAINER_OF(known, struct tcp_peer, net);
	while ((surplus = net_peer_surplus(&e->net, NET_IDLE_PEER_NR)) != NULL)
		net_peer_free(&e->net, surplus);
	peer = calloc(1, sizeof(*peer));
	if (peer == NULL)
		return NULL;
	net_peer_add(&e->net, &peer->net, addr, e->net.name_bytes);
	peer->term = term_next(e);
	return peer;
}

void
tcp_peer_put(struct tcp_ep *e, struct tcp_peer *peer)
{
	net_addr_put(&e->net.ep, (uintptr_t)peer);
}

/* ---- connections ---- */

struct tcp_conn *
tcp_conn_create(struct tcp_ep *e, enum tcp_state state, int fd)
{
	struct tcp_conn *conn = malloc(sizeof(*conn));

	if (conn == NULL)
		return NULL;
	*conn = (struct tcp_conn){.ep = e, .state = state, .fd = fd, .since_ns = plat_now_ns()};
	d_list_init(&conn->timed);
	d_list_init(&conn->queue);
	d_list_init(&conn->unflushed);
	d_list_init(&conn->awaiting);
	d_list_add_tail(&conn->link, &e->conns);
	return conn;
}

void
tcp_conn_attach(struct tcp_conn *conn, struct tcp_peer *peer)
{
	D_ASSERT(conn->peer == NULL && peer->conn == NULL);
	net_addr_get(&conn->ep->net.ep, (uintptr_t)peer);
	conn->peer = peer;
	peer->conn = conn;
}

void
tcp_conn_detach(struct tcp_conn *conn)
{
	if (conn->peer == NULL)
		return;
	conn->peer->conn = NULL;
	conn->peer->term = term_next(conn->ep);
	tcp_peer_put(conn->ep, conn->peer);
	conn->peer = NULL;
}

bool
tcp_conn_await(struct tcp_conn *conn, uint32_t events)
{
	struct epoll_event event = {.events = events, .data.ptr = conn};

	if (events != conn->events &&
	    epoll_ctl(conn->ep->epoll_fd, conn->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD, conn->fd, &event) != 0)
		return false;
	conn->events = events;
	return true;
}

void
tcp_conn_set_deadline(struct tcp_conn *conn, uint64_t at_ns)
{
	if (d_list_empty(&conn->timed))
		d_list_add_tail(&conn->timed, &conn->ep->timed);
	conn->deadline_ns = at_ns;
	conn->ep->timer_ns = MIN_OF(conn->ep->timer_ns, at_ns);
}

/* A forked child may have a copy of the descriptor. close() alone would then neither tell the peer nor end the events. */
void
tcp_conn_close_socket(struct tcp_conn *conn)
{
	if (conn->fd < 0)
		return;
	if (conn->events != 0)
		(void)epoll_ctl(conn->ep->epoll_fd, EPOLL_CTL_DEL, conn->fd, NULL);
	(void)shutdown(conn->fd, SHUT_RDWR);
	close(conn->fd);
	conn->fd = -1;
	conn->events = 0;
}

void
tcp_frame_end(struct tcp_ep *e, struct tcp_frame *frame, int rc)
{
	if (frame->kind == TCP_FRAME_BYTES || frame->kind == TCP_FRAME_ACK) {
		if (frame->region != NULL)
			frame->region->user_nr--;
		free(frame);
	} else if (frame->kind == TCP_FRAME_MESSAGE && rc == 0) {
		tcp_peer_put(e, frame->peer);
		net_msg_put(&e->net.ep, tcp_msg_of(frame));
	} else {
		frame->rc = rc;
		d_list_add_tail(&frame->link, &e->ended);
	}
}

static void
frames_fail(struct tcp_ep *e, d_list_t *frames)
{
	struct tcp_frame *frame;

	while ((frame = d_list_first(frames, struct tcp_frame, link)) != NULL) {
		d_list_del(&frame->link);
		tcp_frame_end(e, frame, -DER_UNREACH);
	}
}

void
tcp_conn_close(struct tcp_conn *conn)
{
	struct tcp_ep *e = conn->ep;

	D_ASSERT(conn->state != TCP_CLOSED);
	conn->state = TCP_CLOSED;
	tcp_conn_close_socket(conn);
	tcp_conn_detach(conn);
	if (conn->in.msg != NULL)
		net_msg_put(&e->net.ep, conn->in.msg);
	if (conn->in.region != NULL)
		conn->in.region->user_nr--;
	conn->in = (struct tcp_input){0};
	frames_fail(e, &conn->awaiting);
	frames_fail(e, &conn->queue);
	conn->queue_nr = 0;
	d_list_del(&conn->timed);
	d_list_del(&conn->unflushed);
	d_list_del(&conn->link);
	d_list_add_tail(&conn->link, &e->closed);
}
