/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Takes the stream of a connection apart. Anybody can connect, so every field is checked. No callback runs here. */
#define D_LOGFAC LOG_FAC_NA
#include <errno.h>
#include "base/log.h"
#include "na/tcp/na_tcp.h"

#define DIRECT_BYTES_MIN 4096 /* A transfer with this much left is read straight into its memory. */
#define READ_NR_MAX      8    /* system calls for one connection in one poll */

static bool
has_greeted(const struct tcp_conn *conn)
{
	return conn->state == TCP_UP || conn->state == TCP_DRAINING;
}

/** The length of the greeting or head, as far as its first bytes tell it. 0: they are nonsense. */
static size_t
head_bytes_needed(const struct tcp_conn *conn)
{
	const struct tcp_input *in = &conn->in;

	if (in->head_bytes > 0 && in->head.version != TCP_WIRE_VERSION) /* A greeting begins with the same byte. */
		return 0;
	if (!has_greeted(conn) && in->head_bytes < TCP_GREETING_HEAD_BYTES)
		return TCP_GREETING_HEAD_BYTES;
	if (!has_greeted(conn))
		return ntohs(in->greeting.body_bytes) <= sizeof(in->greeting.body)
			       ? TCP_GREETING_HEAD_BYTES + ntohs(in->greeting.body_bytes)
			       : 0;
	if (in->head_bytes < TCP_HEAD_BYTES)
		return TCP_HEAD_BYTES;
	if (in->head.op == TCP_OP_READ || in->head.op == TCP_OP_WRITE)
		return in->head.head_bytes == TCP_RANGE_HEAD_BYTES && in->head.range_nr == 1 ? TCP_RANGE_HEAD_BYTES : 0;
	if (in->head.head_bytes != TCP_HEAD_BYTES || (in->head.op != TCP_OP_MESSAGE && in->head.op != TCP_OP_BYTES))
		return 0;
	return in->head.op == TCP_OP_MESSAGE && in->head.detail != TCP_IS_ACK ? TCP_MESSAGE_HEAD_BYTES : TCP_HEAD_BYTES;
}

/* ---- the beginning of a frame; each function returns false if the connection must end ---- */

static bool
message_begin(struct tcp_conn *conn, uint64_t body_bytes)
{
	const struct tcp_envelope *envelope = &conn->in.head.envelope;

	if (envelope->kind != 0 || envelope->op != 0 || envelope->bytes != body_bytes || body_bytes > NA_MSG_BYTES_MAX)
		return false;
	conn->in.msg = net_msg_get(&conn->ep->net.ep);
	if (conn->in.msg == NULL)
		return false;
	conn->in.msg->len = body_bytes;
	conn->in.body = conn->in.msg->data;
	return true;
}

/** BYTES or ACK. */
static bool
answer_begin(struct tcp_conn *conn, enum na_rma_kind kind, uint64_t body_bytes)
{
	struct tcp_frame *frame = d_list_first(&conn->awaiting, struct tcp_frame, link);
	struct na_rma    *rma = frame == NULL ? NULL : tcp_rma_of(frame);

	if (rma == NULL || rma->kind != kind || body_bytes != (kind == NA_RMA_READ ? rma->bytes : 0))
		return false;
	conn->in.transfer = frame;
	conn->in.body = rma->local;
	return true;
}

/** READ or WRITE. The protocol has no refusal, so a revoked key ends the connection. */
static bool
transfer_begin(struct tcp_conn *conn, unsigned access, uint64_t body_bytes)
{
	const struct tcp_range *range = &conn->in.head.range;
	struct net_region      *found = net_region_reach(&conn->ep->net, range->key, access, range->remote, range->bytes);
	struct tcp_region      *region = (struct tcp_region *)found;

	if (found == NULL || body_bytes != (access == NA_MR_PEER_WRITES ? range->bytes : 0))
		return false;
	if (access == NA_MR_PEER_READS)
		return tcp_answer(conn, (struct tcp_frame){.kind = TCP_FRAME_BYTES,
							   .body = found->buf + range->remote,
							   .body_bytes = range->bytes,
							   .region = region});
	region->user_nr++;
	conn->in.region = region;
	conn->in.body = found->buf + range->remote;
	return true;
}

static bool
frame_begin(struct tcp_conn *conn)
{
	const struct tcp_head *head = &conn->in.head;
	uint64_t body_bytes = head->frame_bytes - conn->in.head_bytes; /* Each kind checks it, so an underflow fails. */

	conn->in.body_bytes = body_bytes;
	switch (head->op) {
	case TCP_OP_MESSAGE:
		return head->detail == TCP_IS_ACK ? answer_begin(conn, NA_RMA_WRITE, body_bytes) : message_begin(conn, body_bytes);
	case TCP_OP_BYTES:
		return answer_begin(conn, NA_RMA_READ, body_bytes);
	default:
		return transfer_begin(conn, head->op == TCP_OP_READ ? NA_MR_PEER_READS : NA_MR_PEER_WRITES, body_bytes);
	}
}

/* ---- the stream ---- */

/** @bytes have arrived at tcp_input.body. Returns false if the connection must end. */
static bool
body_advance(struct tcp_conn *conn, size_t bytes)
{
	struct tcp_input *in = &conn->in;
	bool              wants_ack = (in->head.flags & TCP_WANTS_ACK) != 0 && in->region != NULL;

	conn->has_moved |= in->transfer != NULL;
	in->body_bytes -= bytes;
	if (in->body_bytes > 0) {
		in->body += bytes;
		return true;
	}
	if (in->msg != NULL)
		d_list_add_tail(&in->msg->link, &conn->ep->arrived);
	if (in->region != NULL)
		in->region->user_nr--;
	if (in->transfer != NULL) {
		d_list_del(&in->transfer->link);
		tcp_frame_end(conn->ep, in->transfer, 0);
	}
	in->head_bytes = 0;
	in->msg = NULL;
	in->region = NULL;
	in->transfer = NULL;
	return !wants_ack || tcp_answer(conn, (struct tcp_frame){.kind = TCP_FRAME_ACK});
}

/** Takes some of the @bytes at @from, and returns how many. 0: the connection must end. */
static size_t
stream_take(struct tcp_conn *conn, const char *from, size_t bytes)
{
	struct tcp_input *in = &conn->in;
	size_t            needed;

	if (in->body_bytes > 0) {
		bytes = MIN_OF(bytes, in->body_bytes);
		memcpy(in->body, from, bytes);
		return body_advance(conn, bytes) ? bytes : 0;
	}
	bytes = MIN_OF(bytes, head_bytes_needed(conn) - in->head_bytes);
	memcpy((char *)&in->head + in->head_bytes, from, bytes);
	in->head_bytes += bytes;
	needed = head_bytes_needed(conn);
	if (needed != in->head_bytes)
		return needed == 0 ? 0 : bytes;
	if (has_greeted(conn))
		return frame_begin(conn) && body_advance(conn, 0) ? bytes : 0;
	tcp_greeting_take(conn);
	return bytes;
}

/** Returns false if the connection has lost its socket. */
static bool
input_take(struct tcp_conn *conn, size_t bytes)
{
	for (size_t at = 0, taken; at < bytes && conn->fd >= 0; at += taken) {
		taken = stream_take(conn, conn->ep->input + at, bytes - at);
		if (taken == 0)
			tcp_conn_fail(conn, EPROTO);
	}
	return conn->fd >= 0;
}

void
tcp_receive(struct tcp_conn *conn)
{
	struct tcp_input *in = &conn->in;

	for (uint32_t i = 0; i < READ_NR_MAX && d_list_empty(&conn->ep->arrived); i++) {
		bool    is_direct = in->msg == NULL && in->body_bytes >= DIRECT_BYTES_MIN;
		size_t  room = is_direct ? in->body_bytes : TCP_INPUT_BYTES;
		ssize_t bytes = recv(conn->fd, is_direct ? in->body : conn->ep->input, room, 0);

		if (bytes < 0 && errno == EAGAIN)
			return;
		if (bytes <= 0 || (is_direct && !body_advance(conn, bytes))) {
			tcp_conn_fail(conn, bytes < 0 ? errno : ECONNRESET);
			return;
		}
		if ((!is_direct && !input_take(conn, bytes)) || (size_t)bytes < room)
			return;
	}
}
