/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The bytes on a connection. The layout is that of the provider "tcp;ofi_rxm" of libfabric 1.17, which releases 1 to 3 use. Numbers
 * are little endian unless noted. Unused fields are sent as zeros, and ignored on arrival.
 *
 * The caller sends a greeting with a request. The other side answers with a welcome, or refuses and hangs up.
 * Frames then follow in both directions. Each READ and each WRITE is answered, in their order.
 *
 *     message:  head, envelope, bytes
 *     READ:     head, range            answered by    BYTES: head, bytes
 *     WRITE:    head, range, bytes     answered by    ACK:   head
 */
#pragma once

#include "base/util.h"

#define TCP_WIRE_VERSION 3

enum tcp_greeting_kind { TCP_GREETING_REQUEST = 0, TCP_GREETING_WELCOME = 1, TCP_GREETING_REFUSAL = 6 };

/** What the peer runs. It travels in a byte that libfabric leaves at zero. */
enum tcp_dialect { TCP_DIALECT_LIBFABRIC = 0, TCP_DIALECT_OWN = 1 };

#define TCP_REQUEST_VERSION  1
#define TCP_LITTLE_ENDIAN    2
#define TCP_ENVELOPE_VERSION 4
#define TCP_NO_CREDITS       2 /* libfabric then leaves the flow control to TCP. */

struct tcp_request {
	uint8_t  version;          /* TCP_REQUEST_VERSION */
	uint8_t  byte_order;       /* TCP_LITTLE_ENDIAN */
	uint8_t  envelope_version; /* TCP_ENVELOPE_VERSION */
	uint8_t  frame_version;    /* TCP_WIRE_VERSION */
	uint16_t port;             /* at which the caller listens */
	uint8_t  credits;          /* TCP_NO_CREDITS */
	uint8_t  dialect;
	uint32_t msg_bytes_max; /* Both sides must have the same. */
	uint32_t unused;
	uint32_t index; /* for the envelopes of messages to the caller */
	uint32_t term;  /* tcp_peer.term; libfabric sends its process ID */
};

struct tcp_welcome {
	uint32_t index, term; /* as in the request */
	uint32_t unused;
	uint8_t  credits;
	uint8_t  dialect;
	uint16_t unused2;
};

enum tcp_refusal_reason { TCP_REFUSAL_UNKNOWN_PROTOCOL = 1, TCP_REFUSAL_OTHER_CONNECTION = 2 };

struct tcp_refusal {
	uint8_t version; /* TCP_REQUEST_VERSION */
	uint8_t reason;
};

struct tcp_greeting {
	uint8_t  version; /* TCP_WIRE_VERSION */
	uint8_t  kind;
	uint16_t body_bytes; /* big endian */
	uint8_t  unused[20];
	uint64_t one; /* shows the sender's byte order */
	union {
		struct tcp_request request;
		struct tcp_welcome welcome;
		struct tcp_refusal refusal;
	} body;
};
#define TCP_GREETING_HEAD_BYTES offsetof(struct tcp_greeting, body)

enum tcp_op { TCP_OP_MESSAGE = 0, TCP_OP_READ = 2, TCP_OP_BYTES = 3, TCP_OP_WRITE = 4 };
#define TCP_WANTS_ACK 4 /* in tcp_head.flags */
#define TCP_IS_ACK    2 /* in tcp_head.detail of a TCP_OP_MESSAGE */

struct tcp_range {
	uint64_t remote, bytes, key;
};

struct tcp_envelope {
	uint8_t  version; /* TCP_ENVELOPE_VERSION */
	uint8_t  kind;    /* 0: the whole message follows */
	uint8_t  unused[6];
	uint64_t index; /* as the receiver's greeting had it */
	uint8_t  unused2[16];
	uint8_t  op_version; /* 2 */
	uint8_t  unused3;
	uint8_t  op; /* 0: the message has no tag */
	uint8_t  unused4[5];
	uint64_t bytes;
	uint8_t  unused5[16];
};

struct tcp_head {
	uint8_t  version; /* TCP_WIRE_VERSION */
	uint8_t  op;
	uint16_t flags;
	uint8_t  detail;
	uint8_t  range_nr;
	uint8_t  head_bytes; /* with the range, but without the envelope */
	uint8_t  unused;
	uint64_t frame_bytes; /* of the whole frame */
	union {
		struct tcp_range    range;
		struct tcp_envelope envelope;
	};
};
#define TCP_HEAD_BYTES         offsetof(struct tcp_head, range)
#define TCP_RANGE_HEAD_BYTES   (TCP_HEAD_BYTES + sizeof(struct tcp_range))
#define TCP_MESSAGE_HEAD_BYTES sizeof(struct tcp_head)

static_assert(TCP_GREETING_HEAD_BYTES == 32 && sizeof(struct tcp_request) == 24 && sizeof(struct tcp_welcome) == 16, "the layout");
static_assert(TCP_HEAD_BYTES == 16 && TCP_RANGE_HEAD_BYTES == 40 && TCP_MESSAGE_HEAD_BYTES == 80, "the layout");
