/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The queue of a connection, and the transfers that wait for their answer. */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include "base/log.h"
#include "na/na_cut.h"
#include "na/tcp/na_tcp.h"
#include "platform/platform.h"

#define GATHER_NR     16                  /* A queue of this many frames waits for no further one, so that the peer can begin. */
#define STALLED_NR    1024                /* A peer that takes nothing keeps at most this many frames waiting for long. */
#define ANSWER_NR_MAX 65536               /* A peer that asks for more without reading loses its connection. */
#define TICK_NS       (NET_QUIET_NS / 2)  /* Transfers are checked at multiples of this, so one pass serves all connections. */
#define QUIET_NS_MAX  (64 * NET_QUIET_NS) /* The last pause between probes. Together, the pauses take about a minute. */

/* ---- heads ---- */

static size_t
head_put(char *to, struct tcp_head head, size_t head_bytes, size_t body_bytes)
{
	head.version = TCP_WIRE_VERSION;
	head.head_bytes = head.range_nr > 0 ? TCP_RANGE_HEAD_BYTES : TCP_HEAD_BYTES;
	head.frame_bytes = head_bytes + body_bytes;
	memcpy(to, &head, head_bytes);
	return head_bytes;
}

static size_t
message_head_put(const struct tcp_conn *conn, char *to, size_t bytes)
{
	struct tcp_head head = {
		.op = TCP_OP_MESSAGE,
		.envelope = {.version = TCP_ENVELOPE_VERSION, .index = conn->index, .op_version = 2, .bytes = bytes}};

	return head_put(to, head, TCP_MESSAGE_HEAD_BYTES, bytes);
}

/** The BEGIN for an owner of release 3 is a part of the head, because it must travel on the same connection. */
static size_t
transfer_head_put(const struct tcp_conn *conn, char *to, struct tcp_frame *frame)
{
	const struct na_rma *rma = tcp_rma_of(frame);
	struct tcp_head      head = {
		     .op = TCP_OP_READ, .range_nr = 1, .range = {.remote = rma->remote, .bytes = rma->bytes, .key = rma->key}};
	size_t at = 0;

	frame->is_announced = conn->dialect == TCP_DIALECT_LIBFABRIC && net_key_has(rma->key, NET_KEY_DISCONNECT);
	if (frame->is_announced) {
		struct net_control begin = net_control_of(&conn->ep->net, NET_CONTROL_BEGIN, frame->id, rma->key);

		at = message_head_put(conn, to, sizeof(begin));
		memcpy(to + at, &begin, sizeof(begin));
		at += sizeof(begin);
	}
	/* Without an acknowledgment, a reset could lose the bytes, and a new connection deliver a reply that vouches for them. */
	if (rma->kind == NA_RMA_WRITE) {
		head.op = TCP_OP_WRITE;
		head.flags = TCP_WANTS_ACK;
	}
	return at + head_put(to + at, head, TCP_RANGE_HEAD_BYTES, frame->body_bytes);
}

static size_t
frame_head_put(const struct tcp_conn *conn, char *to, struct tcp_frame *frame)
{
	switch (frame->kind) {
	case TCP_FRAME_MESSAGE:
		return message_head_put(conn, to, frame->body_bytes);
	case TCP_FRAME_TRANSFER:
		return transfer_head_put(conn, to, frame);
	case TCP_FRAME_BYTES:
		return head_put(to, (struct tcp_head){.op = TCP_OP_BYTES}, TCP_HEAD_BYTES, frame->body_bytes);
	default:
		return head_put(to, (struct tcp_head){.op = TCP_OP_MESSAGE, .detail = TCP_IS_ACK}, TCP_HEAD_BYTES, 0);
	}
}

/* ---- sending ---- */

/** The frames of one system call. */
struct batch {
	struct iovec iov[2 * TCP_BATCH_NR];
	uint32_t     iov_nr, frame_nr;
	size_t       frame_bytes[TCP_BATCH_NR];
	size_t       skip_bytes; /* that an earlier call has sent */
};

static void
batch_add(struct batch *batch, const char *from, size_t bytes)
{
	size_t skipped = MIN_OF(batch->skip_bytes, bytes);

	batch->skip_bytes -= skipped;
	if (skipped < bytes)
		batch->iov[batch->iov_nr++] = (struct iovec){.iov_base = (char *)from + skipped, .iov_len = bytes - skipped};
}

static void
batch_fill(struct tcp_conn *conn, struct batch *batch)
{
	struct tcp_frame *frame;

	batch->iov_nr = batch->frame_nr = 0;
	batch->skip_bytes = conn->sent_bytes;
	d_list_for_each(frame, &conn->queue, link) {
		char  *head = conn->ep->heads[batch->frame_nr];
		size_t head_bytes = frame_head_put(conn, head, frame);

		batch_add(batch, head, head_bytes);
		batch_add(batch, frame->body, frame->body_bytes);
		batch->frame_bytes[batch->frame_nr++] = head_bytes + frame->body_bytes;
		if (batch->frame_nr == TCP_BATCH_NR)
			return;
	}
}

static void
tick_await(struct tcp_conn *conn, uint64_t now_ns)
{
	tcp_conn_set_deadline(conn, (now_ns / TICK_NS + 1) * TICK_NS);
}

/** Starts the time after which the peer counts as silent. */
static void
transfers_watch(struct tcp_conn *conn)
{
	if (!d_list_empty(&conn->timed))
		return;
	conn->has_moved = true;
	tick_await(conn, plat_now_ns());
}

static bool
is_full(const struct tcp_conn *conn)
{
	return (conn->events & EPOLLOUT) != 0;
}

/** Returns 0 if the socket has taken the whole batch, and otherwise an errno. */
static int
batch_send(struct tcp_conn *conn)
{
	struct batch batch;
	ssize_t      sent;

	batch_fill(conn, &batch);
	sent = sendmsg(conn->fd, &(struct msghdr){.msg_iov = batch.iov, .msg_iovlen = batch.iov_nr}, MSG_NOSIGNAL);
	if (sent < 0)
		return errno;
	conn->has_moved |= is_full(conn); /* The peer has made room. */
	conn->sent_bytes += sent;
	for (uint32_t i = 0; i < batch.frame_nr; i++) {
		struct tcp_frame *frame = d_list_first(&conn->queue, struct tcp_frame, link);

		if (conn->sent_bytes < batch.frame_bytes[i])
			return EAGAIN;
		conn->sent_bytes -= batch.frame_bytes[i];
		conn->queue_nr--;
		d_list_del(&frame->link);
		if (frame->kind == TCP_FRAME_TRANSFER) {
			d_list_add_tail(&frame->link, &conn->awaiting);
			transfers_watch(conn);
		} else {
			tcp_frame_end(conn->ep, frame, 0);
		}
	}
	return 0;
}

void
tcp_queue_move(struct tcp_conn *from, struct tcp_conn *to)
{
	struct tcp_frame *frame, *next;

	D_ASSERT(from->sent_bytes == 0);
	d_list_for_each_safe(frame, next, &from->queue, link) {
		if (frame->peer == NULL)
			continue;
		d_list_del(&frame->link);
		d_list_add_tail(&frame->link, &to->queue);
		from->queue_nr--;
		to->queue_nr++;
	}
}

/**
 * The peer has hung up, perhaps long ago and for a restart. New frames get a new connection. Frames that have waited for this one
 * fail with it, because their senders may have given them up.
 */
static void
conn_drain(struct tcp_conn *conn, bool has_waited)
{
	struct tcp_peer *peer = conn->peer;
	struct tcp_conn *next;

	conn->state = TCP_DRAINING;
	tcp_conn_detach(conn);
	next = peer != NULL && !has_waited && conn->sent_bytes == 0 ? tcp_connect(conn->ep, peer) : NULL;
	if (next != NULL)
		tcp_queue_move(conn, next);
}

void
tcp_flush(struct tcp_conn *conn)
{
	bool has_waited = d_list_empty(&conn->unflushed);
	int  error = 0;

	d_list_del(&conn->unflushed);
	while (error == 0 && conn->queue_nr > 0)
		error = batch_send(conn);
	if (error == EPIPE || error == ECONNRESET) {
		conn_drain(conn, has_waited);
	} else if (error == EAGAIN && tcp_conn_await(conn, EPOLLIN | EPOLLOUT)) {
		conn->since_ns = plat_now_ns();
		transfers_watch(conn);
	} else if (error != 0 || !tcp_conn_await(conn, EPOLLIN)) {
		tcp_conn_fail(conn, error != 0 ? error : errno);
	}
}

static void
frame_queue(struct tcp_conn *conn, struct tcp_frame *frame)
{
	d_list_add_tail(&frame->link, &conn->queue);
	conn->queue_nr++;
	if (conn->state == TCP_UP && !is_full(conn) && d_list_empty(&conn->unflushed))
		d_list_add_tail(&conn->unflushed, &conn->ep->unflushed);
}

static bool
is_stalled(const struct tcp_conn *conn)
{
	return conn->queue_nr >= STALLED_NR && is_full(conn) && plat_now_ns() - conn->since_ns >= NET_UNSENT_NS;
}

static void
frame_submit(struct tcp_ep *e, struct tcp_frame *frame, bool has_next)
{
	struct tcp_peer *peer = frame->peer;
	struct tcp_conn *conn = peer->conn != NULL ? peer->conn : tcp_connect(e, peer);

	net_addr_get(&e->net.ep, (uintptr_t)peer);
	if (conn == NULL || is_stalled(conn)) {
		tcp_frame_end(e, frame, -DER_UNREACH);
		return;
	}
	frame_queue(conn, frame);
	if (frame->kind == TCP_FRAME_TRANSFER && conn->state == TCP_UP)
		transfers_watch(conn);
	if (!d_list_empty(&conn->unflushed) && (conn->queue_nr >= GATHER_NR || (e->state == TCP_EP_IDLE && !has_next)))
		tcp_flush(conn);
}

void
tcp_msg_send(struct na_ep *ep, na_addr_t to, struct na_msg *msg)
{
	struct tcp_frame *frame = (struct tcp_frame *)net_msg_of(msg)->prov;

	if (tcp_ep_of(ep)->state == TCP_EP_STOPPED) {
		net_msg_put(ep, msg);
		return;
	}
	*frame = (struct tcp_frame){.kind = TCP_FRAME_MESSAGE, .body = msg->data, .body_bytes = msg->len, .peer = tcp_peer_of(to)};
	frame_submit(tcp_ep_of(ep), frame, msg->has_next);
}

bool
tcp_answer(struct tcp_conn *conn, struct tcp_frame answer)
{
	struct tcp_frame *frame = conn->queue_nr < ANSWER_NR_MAX ? malloc(sizeof(*frame)) : NULL;

	if (frame == NULL)
		return false;
	*frame = answer;
	if (frame->region != NULL)
		frame->region->user_nr++;
	frame_queue(conn, frame);
	return true;
}

/* ---- transfers ---- */

void
tcp_rma_start(struct na_ep *ep, struct na_rma *rma)
{
	struct tcp_ep    *e = tcp_ep_of(ep);
	struct tcp_frame *frame = (struct tcp_frame *)rma->prov;

	d_list_init(&rma->link);
	if (e->state == TCP_EP_STOPPED)
		return;
	if (net_key_has(rma->key, NET_KEY_COPY)) { /* a client of release 3 whose MPI had started libfabric */
		net_copy_start(&e->net, rma);
		e->timer_ns = MIN_OF(e->timer_ns, plat_now_ns() + NET_QUIET_NS);
		return;
	}
	*frame = (struct tcp_frame){.kind = TCP_FRAME_TRANSFER,
				    .body = rma->local,
				    .body_bytes = rma->kind == NA_RMA_WRITE ? rma->bytes : 0,
				    .peer = tcp_peer_of(rma->peer),
				    .id = ++e->net.rma_id};
	frame_submit(e, frame, false);
}

static bool
list_has(const d_list_t *frames, const struct na_rma *rma)
{
	const struct tcp_frame *frame;

	d_list_for_each(frame, frames, link)
		if (frame == (const void *)rma->prov)
			return true;
	return false;
}

void
tcp_rma_abort(struct na_ep *ep, struct na_rma *rma)
{
	struct tcp_conn *conn = na_addr_is_link(rma->peer) ? NULL : tcp_peer_of(rma->peer)->conn;

	if (conn != NULL && (list_has(&conn->awaiting, rma) || list_has(&conn->queue, rma)))
		tcp_conn_close(conn);
	else
		net_copy_abort(ep, rma);
}

/** The oldest transfer that has not ended, or NULL. */
static struct tcp_frame *
transfer_first(struct tcp_conn *conn)
{
	struct tcp_frame *frame = d_list_first(&conn->awaiting, struct tcp_frame, link);

	if (frame != NULL)
		return frame;
	d_list_for_each(frame, &conn->queue, link)
		if (frame->kind == TCP_FRAME_TRANSFER)
			return frame;
	return NULL;
}

/*
 * The owner of the memory may have closed the connection while the network was down, and only sending reveals that. A repeated
 * BEGIN serves as the probe. The pauses double, so that probes do not pile up behind a peer that is merely slow.
 */
void
tcp_transfers_check(struct tcp_conn *conn, uint64_t now_ns)
{
	struct tcp_frame *frame = transfer_first(conn);
	struct net_ep    *net = &conn->ep->net;

	if (frame == NULL)
		return;
	tick_await(conn, now_ns);
	if (conn->has_moved) {
		conn->has_moved = false;
		conn->quiet_ns = NET_QUIET_NS;
		conn->probe_ns = now_ns + NET_QUIET_NS;
	} else if (conn->quiet_ns >= NET_CUT_QUIET_NS && na_loss_sample(&net->ep, (uintptr_t)frame->peer).is_cut) {
		/* TCP would keep trying for many minutes, although the peer may be reachable through a relay. */
		tcp_conn_close(conn);
	} else if (now_ns >= conn->probe_ns && conn->quiet_ns >= QUIET_NS_MAX) {
		/* A stopped client would hold the engine's buffers for ever. */
		D_WARN("a peer has been silent for a minute in the middle of a transfer: closing its connection\n");
		tcp_conn_close(conn);
	} else if (now_ns >= conn->probe_ns) {
		struct net_control probe = net_control_of(net, NET_CONTROL_BEGIN, frame->id, tcp_rma_of(frame)->key);

		conn->quiet_ns *= 2;
		conn->probe_ns = now_ns + conn->quiet_ns;
		if (net_key_has(probe.key, NET_KEY_DISCONNECT)) /* Releases before 3 know no control messages. */
			(void)net_control_send(net, (uintptr_t)frame->peer, &probe, NULL, 0);
	}
}

void
tcp_frame_report(struct tcp_ep *e, struct tcp_frame *frame)
{
	struct tcp_peer *peer = frame->peer;

	if (frame->kind == TCP_FRAME_MESSAGE) {
		net_msg_failed(&e->net, (uintptr_t)peer, tcp_msg_of(frame), frame->rc);
		net_msg_put(&e->net.ep, tcp_msg_of(frame));
	} else {
		struct na_rma *rma = tcp_rma_of(frame);

		if (frame->is_announced) { /* Without END the owner closes the connection, which costs time but no data. */
			struct net_control end = net_control_of(&e->net, NET_CONTROL_END, frame->id, rma->key);

			(void)net_control_send(&e->net, (uintptr_t)peer, &end, NULL, 0);
		}
		rma->done(rma, frame->rc);
	}
	tcp_peer_put(e, peer);
}
