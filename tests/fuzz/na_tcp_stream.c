/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Fuzz target: what a TCP connection takes from its peer. The first byte chooses the state in which the connection begins, and the
 * second one the size of the pieces in which the rest arrives. The endpoint has registered memory, and has begun two transfers.
 */
#define D_LOGFAC LOG_FAC_TEST
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>
#include "base/log.h"
#include "fuzz_replay.h"
#include "na/tcp/na_tcp.h"

#define MEMORY_BYTES 6000
#define KEY          ((uint64_t)NET_KEY_DISCONNECT << 32 | 1)

static const enum tcp_state states[] = {TCP_ACCEPTED, TCP_ASKING, TCP_UP};

static struct na    *na;
static struct na_ep *ep;
static uint32_t      done_nr;

static void
must(bool ok)
{
	if (!ok)
		abort();
}

static void
on_recv(void *arg, struct na_msg *msg)
{
	must(msg->len <= NA_MSG_BYTES_MAX);
	na_msg_put(ep, msg);
}

static void
on_done(struct na_rma *rma, int rc)
{
	done_nr++;
}

void
fuzz_start(void)
{
	must(d_log_init() == 0 && d_log_setmasks("CRIT") == 0);
	must(na_open(&(struct na_attr){.provider = "ofi+tcp", .interface = "127.0.0.1"}, &na) == 0);
	must(na_ep_open(na, &(struct na_ep_attr){.recv = on_recv}, &ep) == 0);
}

/** The peer has the endpoint's own address, so no input can make it call anybody else. */
static struct tcp_conn *
conn_open(enum tcp_state state, int fd, struct na_rma rmas[2])
{
	struct tcp_ep   *e = tcp_ep_of(ep);
	struct tcp_conn *conn = tcp_conn_create(e, state, fd);
	struct tcp_peer *peer;

	must(conn != NULL && tcp_conn_await(conn, EPOLLIN));
	if (state == TCP_ACCEPTED)
		return conn;
	peer = tcp_peer_get(e, &e->addr);
	must(peer != NULL);
	tcp_conn_attach(conn, peer);
	for (int i = 0; i < 2; i++) {
		rmas[i].peer = (uintptr_t)peer;
		na_rma_start(ep, &rmas[i]);
	}
	tcp_peer_put(e, peer);
	return conn;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	char               *memory = calloc(1, MEMORY_BYTES), *local = calloc(1, MEMORY_BYTES);
	struct na_rma       rmas[] = {{.kind = NA_RMA_READ, .local = local, .bytes = MEMORY_BYTES, .done = on_done},
				      {.kind = NA_RMA_WRITE, .local = local, .bytes = 10, .done = on_done}};
	enum tcp_state      state = states[bytes > 0 ? data[0] % ARRAY_NR(states) : 0];
	size_t              piece_bytes = bytes > 1 ? 20 + data[1] * data[1] : 0;
	struct na_mr_remote remote;
	struct na_mr       *mr;
	struct tcp_conn    *conn;
	int                 fds[2];

	net_ep_of(ep)->key_next = (uint32_t)KEY;
	must(na_mr_create(ep, memory, MEMORY_BYTES, NA_MR_PEER_READS | NA_MR_PEER_WRITES, &mr, &remote) == 0 && remote.key == KEY);
	net_ep_of(ep)->has_shared_memory = false; /* It would send the replies to control messages to whatever address they name. */
	must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
	done_nr = 0;
	conn = conn_open(state, fds[0], rmas);
	for (size_t at = 2; at < bytes && conn->fd >= 0; at += piece_bytes) {
		if (write(fds[1], data + at, MIN_OF(piece_bytes, bytes - at)) > 0)
			tcp_receive(conn);
		while (!d_list_empty(&conn->ep->arrived)) {
			struct na_msg *msg = d_list_first(&conn->ep->arrived, struct na_msg, link);

			d_list_del(&msg->link);
			net_msg_deliver(net_ep_of(ep), msg);
		}
	}
	na_mr_destroy(ep, mr);
	if (conn->state != TCP_CLOSED)
		tcp_conn_close(conn);
	must(na_ep_progress(ep, 8) >= 0 && done_nr == (state == TCP_ACCEPTED ? 0 : 2) && d_list_empty(&tcp_ep_of(ep)->conns));
	close(fds[1]);
	free(memory);
	free(local);
	return 0;
}

/* ---- the corpus ---- */

static uint8_t stream[16000];
static size_t  stream_bytes;

static void
frame_add(struct tcp_head head, size_t head_bytes, size_t body_bytes)
{
	head.version = TCP_WIRE_VERSION;
	head.head_bytes = head.range_nr == 1 ? TCP_RANGE_HEAD_BYTES : TCP_HEAD_BYTES;
	head.frame_bytes = head_bytes + body_bytes;
	memcpy(stream + stream_bytes, &head, head_bytes);
	memset(stream + stream_bytes + head_bytes, 'x', body_bytes);
	stream_bytes += head.frame_bytes;
}

static void
seed_write(const char *dir, const char *name, uint8_t state, uint8_t piece)
{
	fuzz_seed(dir, name, (uint8_t[]){state, piece}, 2, stream, stream_bytes);
	stream_bytes = 0;
}

static void
greeting_add(struct tcp_greeting greeting, size_t body_bytes)
{
	greeting.version = TCP_WIRE_VERSION;
	greeting.body_bytes = htons(body_bytes);
	greeting.one = 1;
	stream_bytes = TCP_GREETING_HEAD_BYTES + body_bytes;
	memcpy(stream, &greeting, stream_bytes);
}

void
fuzz_seeds(const char *dir)
{
	const struct tcp_head message = {.op = TCP_OP_MESSAGE, .envelope.bytes = 20};

	greeting_add((struct tcp_greeting){.body.request = {1, 2, 4, 3, 1000, 2, 1, NA_MSG_BYTES_MAX}}, sizeof(struct tcp_request));
	frame_add(message, TCP_MESSAGE_HEAD_BYTES, 20);
	seed_write(dir, "request", 0, 6);
	greeting_add((struct tcp_greeting){.kind = TCP_GREETING_WELCOME}, sizeof(struct tcp_welcome));
	frame_add(message, TCP_MESSAGE_HEAD_BYTES, 20);
	seed_write(dir, "welcome", 1, 0);
	greeting_add((struct tcp_greeting){.kind = TCP_GREETING_REFUSAL, .body.refusal = {1, 2}}, sizeof(struct tcp_refusal));
	seed_write(dir, "refusal", 1, 0);
	frame_add((struct tcp_head){.op = TCP_OP_READ, .range_nr = 1, .range = {10, 100, KEY}}, TCP_RANGE_HEAD_BYTES, 0);
	frame_add((struct tcp_head){.op = TCP_OP_WRITE, .flags = TCP_WANTS_ACK, .range_nr = 1, .range = {5990, 10, KEY}},
		  TCP_RANGE_HEAD_BYTES, 10);
	seed_write(dir, "transfers", 2, 0);
	frame_add((struct tcp_head){.op = TCP_OP_BYTES}, TCP_HEAD_BYTES, MEMORY_BYTES);
	frame_add((struct tcp_head){.op = TCP_OP_MESSAGE, .detail = TCP_IS_ACK}, TCP_HEAD_BYTES, 0);
	seed_write(dir, "answers", 2, 30);
}
