/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How a connection comes up, and which one stays if two endpoints get a second one. README.md has the rules. */
#define D_LOGFAC LOG_FAC_NA
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>
#include "base/descriptors.h"
#include "base/log.h"
#include "na/tcp/na_tcp.h"
#include "platform/platform.h"

#define PAUSE_NS_MIN  (20 * NSEC_PER_MSEC) /* after the first failed attempt; it doubles five times */
#define ANSWER_NS_MIN NSEC_PER_SEC         /* Even the last attempt gives the peer this long to answer. */
#define REQUEST_NS    (60 * NSEC_PER_SEC)  /* A caller that sends no request loses its connection after this. */
#define LISTEN_NS     (100 * NSEC_PER_MSEC)
#define ACCEPT_NR     16 /* in one poll */

/** A new socket has room for a greeting, so it takes all of it or nothing. Returns 0 or an errno. */
static int
greeting_send(struct tcp_conn *conn, struct tcp_greeting greeting, size_t body_bytes)
{
	size_t  bytes = TCP_GREETING_HEAD_BYTES + body_bytes;
	ssize_t sent;

	greeting.version = TCP_WIRE_VERSION;
	greeting.body_bytes = htons(body_bytes);
	greeting.one = 1;
	sent = send(conn->fd, &greeting, bytes, MSG_NOSIGNAL);
	if (sent < 0)
		return errno;
	return (size_t)sent == bytes ? 0 : ENOBUFS;
}

static void
conn_up(struct tcp_conn *conn, uint8_t dialect, uint32_t index, uint32_t term)
{
	conn->state = TCP_UP;
	conn->dialect = dialect == TCP_DIALECT_LIBFABRIC ? TCP_DIALECT_LIBFABRIC : TCP_DIALECT_OWN;
	conn->index = index;
	conn->term = term;
	d_list_del(&conn->timed);
	tcp_flush(conn);
}

/* ---- the caller ---- */

/* One refusal is not final, because the pause keeps users who try again at once from spinning. */
void
tcp_conn_fail(struct tcp_conn *conn, int error)
{
	uint64_t now_ns = plat_now_ns(), end_ns = conn->since_ns + NET_UNSENT_NS;

	D_DEBUG("a connection in state %d has failed: %s\n", conn->state, strerror(error));
	if ((conn->state != TCP_DIALING && conn->state != TCP_ASKING) || now_ns >= end_ns ||
	    (error == ECONNREFUSED && conn->attempt_nr > 0)) {
		tcp_conn_close(conn);
		return;
	}
	tcp_conn_close_socket(conn);
	conn->state = TCP_PAUSING;
	conn->in = (struct tcp_input){0};
	if (error != EALREADY) { /* The peer may have accepted this attempt, and must let the next one replace it. */
		struct tcp_peer *peer = conn->peer;

		tcp_conn_detach(conn);
		tcp_conn_attach(conn, peer);
	}
	tcp_conn_set_deadline(conn, MIN_OF(end_ns, now_ns + (PAUSE_NS_MIN << MIN_OF(conn->attempt_nr, 5))));
	conn->attempt_nr++;
}

void
tcp_ask(struct tcp_conn *conn)
{
	struct tcp_greeting greeting = {.kind = TCP_GREETING_REQUEST};
	int                 error;

	greeting.body.request = (struct tcp_request){.version = TCP_REQUEST_VERSION,
						     .byte_order = TCP_LITTLE_ENDIAN,
						     .envelope_version = TCP_ENVELOPE_VERSION,
						     .frame_version = TCP_WIRE_VERSION,
						     .port = na_ip_port(&conn->ep->addr),
						     .credits = TCP_NO_CREDITS,
						     .dialect = TCP_DIALECT_OWN,
						     .msg_bytes_max = NA_MSG_BYTES_MAX,
						     .term = conn->peer->term};
	error = greeting_send(conn, greeting, sizeof(greeting.body.request));
	if (error == 0) {
		conn->state = TCP_ASKING;
		tcp_conn_set_deadline(conn, MAX_OF(conn->deadline_ns, plat_now_ns() + ANSWER_NS_MIN));
	}
	if (error != 0 && error != EAGAIN)
		tcp_conn_fail(conn, error);
	else if (!tcp_conn_await(conn, error == 0 ? EPOLLIN : EPOLLOUT))
		tcp_conn_fail(conn, errno);
}

/** The socket gets the endpoint's own address, because the peer names the caller by it. Returns 0 or an errno. */
static int
socket_connect(struct tcp_conn *conn)
{
	struct sockaddr_storage from = conn->ep->addr;
	socklen_t               bytes = na_ip_bytes(from.ss_family);
	const int               on = 1;

	conn->fd = socket(from.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (conn->fd < 0)
		return errno;
	na_ip_port_set(&from, 0);
	(void)setsockopt(conn->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	(void)setsockopt(conn->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	(void)setsockopt(conn->fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));            /* An engine may want its port later. */
	(void)setsockopt(conn->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on)); /* Connections can then share ports. */
	if (bind(conn->fd, (struct sockaddr *)&from, bytes) != 0)
		return errno;
	return connect(conn->fd, (struct sockaddr *)conn->peer->net.name, bytes) == 0 || errno == EINPROGRESS ? 0 : errno;
}

static void
dial(struct tcp_conn *conn)
{
	int error = socket_connect(conn);

	conn->state = TCP_DIALING;
	tcp_conn_set_deadline(conn, conn->since_ns + NET_UNSENT_NS);
	if (error == EMFILE || error == ENFILE)
		d_descriptors_report(error);
	if (error == 0)
		tcp_ask(conn);
	else
		tcp_conn_fail(conn, error);
}

struct tcp_conn *
tcp_connect(struct tcp_ep *e, struct tcp_peer *peer)
{
	struct tcp_conn *conn = tcp_conn_create(e, TCP_DIALING, -1);

	if (conn == NULL)
		return NULL;
	tcp_conn_attach(conn, peer);
	dial(conn);
	return conn->state == TCP_CLOSED ? NULL : conn; /* That takes a pause of this process within dial(). */
}

static void
answer_take(struct tcp_conn *conn, const struct tcp_greeting *answer)
{
	size_t bytes = ntohs(answer->body_bytes);

	if (answer->kind == TCP_GREETING_WELCOME && bytes == sizeof(answer->body.welcome) && answer->one == 1)
		conn_up(conn, answer->body.welcome.dialect, answer->body.welcome.index, answer->body.welcome.term);
	else if (answer->kind == TCP_GREETING_REFUSAL && bytes == sizeof(answer->body.refusal) &&
		 answer->body.refusal.reason == TCP_REFUSAL_OTHER_CONNECTION)
		tcp_conn_fail(conn, EALREADY);
	else
		tcp_conn_fail(conn, ECONNREFUSED);
}

/* This process may have been the slow one, so the socket gets a last look. */
void
tcp_connect_expire(struct tcp_conn *conn)
{
	enum tcp_state state = conn->state;

	if (state == TCP_PAUSING) {
		dial(conn);
		return;
	}
	if (state == TCP_DIALING)
		tcp_ask(conn);
	else
		tcp_receive(conn);
	if (conn->state == state)
		tcp_conn_close(conn);
}

/* ---- the side that is called ---- */

void
tcp_accept(struct tcp_ep *e)
{
	for (uint32_t i = 0; i < ACCEPT_NR; i++) {
		int              fd = accept4(e->listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		struct tcp_conn *conn;

		if (fd < 0 && errno != EAGAIN &&
		    errno != ECONNABORTED) { /* The socket stays readable, so each poll would come here. */
			if (errno == EMFILE || errno == ENFILE)
				d_descriptors_report(errno);
			(void)epoll_ctl(e->epoll_fd, EPOLL_CTL_MOD, e->listen_fd, &(struct epoll_event){0});
			e->listen_ns = plat_now_ns() + LISTEN_NS;
			e->timer_ns = MIN_OF(e->timer_ns, e->listen_ns);
		}
		if (fd < 0)
			return;
		conn = tcp_conn_create(e, TCP_ACCEPTED, fd);
		if (conn == NULL)
			close(fd);
		else if (tcp_conn_await(conn, EPOLLIN))
			tcp_conn_set_deadline(conn, conn->since_ns + REQUEST_NS);
		else
			tcp_conn_close(conn);
	}
}

static void
refuse(struct tcp_conn *conn, enum tcp_refusal_reason reason)
{
	struct tcp_greeting greeting = {.kind = TCP_GREETING_REFUSAL,
					.body.refusal = {.version = TCP_REQUEST_VERSION, .reason = reason}};

	(void)greeting_send(conn, greeting, sizeof(greeting.body.refusal));
	tcp_conn_close(conn);
}

static bool
is_known_request(const struct tcp_greeting *greeting)
{
	const struct tcp_request *request = &greeting->body.request;

	return greeting->kind == TCP_GREETING_REQUEST && ntohs(greeting->body_bytes) == sizeof(*request) &&
	       request->version == TCP_REQUEST_VERSION && request->byte_order == TCP_LITTLE_ENDIAN &&
	       request->envelope_version == TCP_ENVELOPE_VERSION && request->frame_version == TCP_WIRE_VERSION &&
	       request->msg_bytes_max == NA_MSG_BYTES_MAX && request->port != 0;
}

/** A caller sends nothing behind its request, unless it has given up. */
static bool
has_hung_up(const struct tcp_conn *conn)
{
	return recv(conn->fd, &(char){0}, 1, MSG_PEEK) >= 0 || errno != EAGAIN;
}

/** Whether the connection that the peer at @from has already is to stay, in spite of its new @request. */
static bool
prevails(const struct tcp_conn *old, const struct sockaddr_storage *from, const struct tcp_request *request)
{
	if (old->state == TCP_ASKING)
		return na_ip_compare(from, &old->ep->addr) < 0;
	return old->state == TCP_UP && request->dialect == TCP_DIALECT_OWN && old->term == request->term;
}

/** An attempt of this side gives way without a new term. The peer then knows its request for an overtaken one. */
static void
conn_replace(struct tcp_peer *peer, struct tcp_conn *conn)
{
	struct tcp_conn *old = peer->conn;
	uint32_t         term = peer->term;

	if (old != NULL && old->state != TCP_UP)
		tcp_queue_move(old, conn);
	if (old != NULL)
		tcp_conn_close(old);
	peer->term = term;
	tcp_conn_attach(conn, peer);
}

static void
request_take(struct tcp_conn *conn, struct tcp_peer *peer, const struct sockaddr_storage *from, const struct tcp_request *request)
{
	struct tcp_greeting greeting = {.kind = TCP_GREETING_WELCOME};
	bool                is_self = na_ip_compare(from, &conn->ep->addr) == 0; /* The endpoint then has both ends. */

	if (has_hung_up(conn) || (!is_self && peer->conn != NULL && prevails(peer->conn, from, request))) {
		refuse(conn, TCP_REFUSAL_OTHER_CONNECTION);
		return;
	}
	greeting.body.welcome = (struct tcp_welcome){.term = peer->term, .credits = TCP_NO_CREDITS, .dialect = TCP_DIALECT_OWN};
	if (greeting_send(conn, greeting, sizeof(greeting.body.welcome)) != 0) {
		tcp_conn_close(conn);
		return;
	}
	if (!is_self)
		conn_replace(peer, conn);
	conn_up(conn, request->dialect, request->index, request->term);
}

void
tcp_greeting_take(struct tcp_conn *conn)
{
	struct tcp_greeting     greeting = conn->in.greeting;
	struct sockaddr_storage from = {0};
	struct tcp_ep          *e = conn->ep;
	struct tcp_peer        *peer = NULL;

	conn->in = (struct tcp_input){0};
	if (conn->state == TCP_ASKING) {
		answer_take(conn, &greeting);
		return;
	}
	if (!is_known_request(&greeting)) {
		refuse(conn, TCP_REFUSAL_UNKNOWN_PROTOCOL);
		return;
	}
	if (getpeername(conn->fd, (struct sockaddr *)&from, &(socklen_t){sizeof(from)}) == 0) {
		na_ip_port_set(&from, greeting.body.request.port);
		peer = tcp_peer_get(e, &from);
	}
	if (peer == NULL) {
		tcp_conn_close(conn);
		return;
	}
	request_take(conn, peer, &from, &greeting.body.request);
	tcp_peer_put(e, peer);
}
