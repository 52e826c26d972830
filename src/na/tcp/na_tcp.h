/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of the TCP provider share. README.md has the theory. */
#pragma once

#include "na/na_ip.h"
#include "na/na_net.h"
#include "na/tcp/na_tcp_wire.h"

#define TCP_BATCH_NR    32          /* frames in one system call */
#define TCP_INPUT_BYTES (64u << 10) /* read in one system call, unless they go straight to registered memory */
/** The longest head: a transfer with the BEGIN that announces it. */
#define TCP_HEAD_BYTES_MAX (TCP_MESSAGE_HEAD_BYTES + sizeof(struct net_control) + TCP_RANGE_HEAD_BYTES)

struct tcp_peer {
	struct net_peer  net;
	struct tcp_conn *conn; /**< for new frames; NULL: none */
	/** Changes whenever this side loses a connection. The peer can so tell a new request from one that was overtaken. */
	uint32_t term;
};

struct tcp_region {
	struct net_region net;
	uint32_t          user_nr; /**< transfers of peers that have begun, and have bytes left to move */
};

enum tcp_frame_kind {
	TCP_FRAME_MESSAGE,  /**< stored in net_msg.prov */
	TCP_FRAME_TRANSFER, /**< a READ or a WRITE, stored in na_rma.prov */
	TCP_FRAME_BYTES,    /**< from malloc() */
	TCP_FRAME_ACK,      /**< from malloc() */
};

/** Something to send. Its head is made only when it is sent, because the head depends on the peer's greeting. */
struct tcp_frame {
	d_list_t            link;
	enum tcp_frame_kind kind;
	int                 rc; /**< on tcp_ep.ended */
	const char         *body;
	size_t              body_bytes;
	struct tcp_peer    *peer;         /**< MESSAGE and TRANSFER: their receiver, with a reference */
	struct tcp_region  *region;       /**< BYTES: where they lie */
	uint64_t            id;           /**< TRANSFER: for BEGIN and END */
	bool                is_announced; /**< TRANSFER: its owner waits for an END */
};
static_assert(sizeof(struct tcp_frame) <= sizeof(((struct net_msg *)NULL)->prov), "fits");
static_assert(sizeof(struct tcp_frame) <= sizeof(((struct na_rma *)NULL)->prov), "fits");

enum tcp_state {
	TCP_DIALING,  /**< The kernel is connecting. */
	TCP_ASKING,   /**< The request is sent, and the answer is missing. */
	TCP_PAUSING,  /**< An attempt has failed. There is no socket until the next one. */
	TCP_ACCEPTED, /**< The peer has connected, and its request is missing. */
	TCP_UP,
	TCP_DRAINING, /**< The peer has hung up, and some of its frames may still be unread. */
	TCP_CLOSED,   /**< Only its memory is left, because the current poll may still name it. */
};

/** The greeting or frame that is arriving. At most one of @msg, @region and @transfer is set. */
struct tcp_input {
	union {
		struct tcp_greeting greeting;
		struct tcp_head     head;
	};
	uint32_t           head_bytes; /**< so far */
	char              *body;       /**< where the next byte goes */
	size_t             body_bytes; /**< still missing; 0: a head is arriving */
	struct na_msg     *msg;
	struct tcp_region *region;
	struct tcp_frame  *transfer; /**< It is being answered, and is still on tcp_conn.awaiting. */
};

struct tcp_conn {
	struct tcp_ep   *ep;
	d_list_t         link; /**< tcp_ep.conns or tcp_ep.closed */
	enum tcp_state   state;
	int              fd;
	uint32_t         events; /**< that the endpoint's epoll set waits for; 0: it is not in the set */
	struct tcp_peer *peer;   /**< The peer whose tcp_peer.conn this is, with a reference, or NULL. */
	enum tcp_dialect dialect;
	uint32_t         index, term; /**< from the peer's greeting */
	uint32_t         attempt_nr;  /**< failed ones */
	uint64_t         since_ns;    /**< when it was created, or the socket last became full */
	d_list_t         timed;       /**< on tcp_ep.timed while it has a deadline */
	uint64_t         deadline_ns;

	d_list_t queue; /**< frames to send */
	uint32_t queue_nr;
	size_t   sent_bytes; /**< of the first frame in the queue */
	d_list_t unflushed;  /**< on tcp_ep.unflushed while the queue waits for more frames, and not for the peer */

	d_list_t awaiting;  /**< transfers that are sent and not answered, in order */
	bool     has_moved; /**< Since the last deadline, the peer has answered, or has made room in a full socket. */
	uint64_t quiet_ns;  /**< the pause before the next probe */
	uint64_t probe_ns;  /**< the time of that probe */

	struct tcp_input in;
};

enum tcp_ep_state {
	TCP_EP_IDLE,
	TCP_EP_POLLING, /**< Callbacks may be running. What they send is flushed together. */
	TCP_EP_STOPPED,
};

struct tcp_ep {
	struct net_ep           net;
	enum tcp_ep_state       state;
	struct sockaddr_storage addr;
	int                     listen_fd, epoll_fd;
	pid_t                   pid;       /**< of the process that has opened it */
	uint32_t                term;      /**< the last one that a peer got */
	d_list_t                conns;     /**< struct tcp_conn */
	d_list_t                closed;    /**< struct tcp_conn */
	d_list_t                timed;     /**< struct tcp_conn */
	d_list_t                unflushed; /**< struct tcp_conn */
	d_list_t                arrived;   /**< struct na_msg that wait for their callback */
	d_list_t                ended;     /**< struct tcp_frame that wait for their callback */
	uint64_t                timer_ns;  /**< No deadline is earlier. */
	uint64_t                armed_ns;  /**< timer_ns at the last arming; 0: there was none */
	uint64_t                listen_ns; /**< Not 0: the process lacks descriptors or memory, and accepts nothing until then. */
	char                    heads[TCP_BATCH_NR][TCP_HEAD_BYTES_MAX];
	char                    input[TCP_INPUT_BYTES];
};

static inline struct tcp_ep *
tcp_ep_of(struct na_ep *ep)
{
	return CONTAINER_OF(ep, struct tcp_ep, net.ep);
}

static inline struct tcp_peer *
tcp_peer_of(na_addr_t addr)
{
	return (struct tcp_peer *)(uintptr_t)addr; /* NOLINT(performance-no-int-to-ptr) */
}

static inline struct na_rma *
tcp_rma_of(struct tcp_frame *frame)
{
	return CONTAINER_OF((void *)frame, struct na_rma, prov);
}

static inline struct na_msg *
tcp_msg_of(struct tcp_frame *frame)
{
	return &CONTAINER_OF((void *)frame, struct net_msg, prov)->msg;
}

/* ---- na_tcp_conn.c ---- */

/** Returns the peer with one more reference. NULL: no memory. */
struct tcp_peer *tcp_peer_get(struct tcp_ep *e, const struct sockaddr_storage *addr);
void             tcp_peer_put(struct tcp_ep *e, struct tcp_peer *peer);
/** Takes @fd, unless it returns NULL for lack of memory. */
struct tcp_conn *tcp_conn_create(struct tcp_ep *e, enum tcp_state state, int fd);
/** Makes @conn the one for new frames to @peer. */
void tcp_conn_attach(struct tcp_conn *conn, struct tcp_peer *peer);
/** Undoes that, and begins a new term. */
void tcp_conn_detach(struct tcp_conn *conn);
/** Sets the epoll events. False: the kernel has refused. */
bool tcp_conn_await(struct tcp_conn *conn, uint32_t events) MUST_CHECK;
void tcp_conn_set_deadline(struct tcp_conn *conn, uint64_t at_ns);
void tcp_conn_close_socket(struct tcp_conn *conn);
/** Fails all its frames. It touches no memory of its users afterwards, and runs no callback. */
void tcp_conn_close(struct tcp_conn *conn);
/** Frees @frame, or queues it for its callback. It is on no list. */
void tcp_frame_end(struct tcp_ep *e, struct tcp_frame *frame, int rc);

/* ---- na_tcp_connect.c ---- */

/** Begins to connect. Any failure shows later. NULL: no memory. */
struct tcp_conn *tcp_connect(struct tcp_ep *e, struct tcp_peer *peer);
/** Accepts the connections that wait at the listening socket. */
void tcp_accept(struct tcp_ep *e);
/** The socket of a DIALING connection is ready. */
void tcp_ask(struct tcp_conn *conn);
/** Handles the complete greeting in tcp_conn.in. */
void tcp_greeting_take(struct tcp_conn *conn);
/** The socket has failed with @error, or the peer has hung up or sent nonsense. A caller may try again. */
void tcp_conn_fail(struct tcp_conn *conn, int error);
/** The deadline of a connection that is not up yet has passed. */
void tcp_connect_expire(struct tcp_conn *conn);

/* ---- na_tcp_send.c ---- */

void tcp_msg_send(struct na_ep *ep, na_addr_t to, struct na_msg *msg);
void tcp_rma_start(struct na_ep *ep, struct na_rma *rma);
void tcp_rma_abort(struct na_ep *ep, struct na_rma *rma);
/** Queues the answer to a peer's READ or WRITE. False: no memory, or too many wait. */
bool tcp_answer(struct tcp_conn *conn, struct tcp_frame answer) MUST_CHECK;
/** Sends as much of the queue as the socket takes. */
void tcp_flush(struct tcp_conn *conn);
/** Moves the messages and transfers of @from that have not begun to the end of the queue of @to. */
void tcp_queue_move(struct tcp_conn *from, struct tcp_conn *to);
/** The deadline of a connection that is up has passed. */
void tcp_transfers_check(struct tcp_conn *conn, uint64_t now_ns);
/** Runs the callback of a frame from tcp_ep.ended. */
void tcp_frame_report(struct tcp_ep *e, struct tcp_frame *frame);

/* ---- na_tcp_recv.c ---- */

/** Reads what the socket has, up to a limit that keeps the other connections going. */
void tcp_receive(struct tcp_conn *conn);
