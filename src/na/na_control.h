/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Messages that two endpoints on a network exchange about transfers. The users of the endpoints never see them. */
#pragma once

#include <string.h>
#include "na/na.h"

#define NET_CONTROL_MAGIC 0x6c72746320616e9dULL /* No message of CART or of the secure channel begins with this. */

/** The upper 32 bits of a key tell peers how its owner revokes access. The keys of RDMA hardware have no such mark. */
enum net_key_mark {
	NET_KEY_DISCONNECT = 0x5d15c0de, /**< The owner closes the connections of unfinished transfers. */
	NET_KEY_COPY = 0x5c09c0de,       /**< The bytes travel in messages, and the owner copies them: na_net_copy.c. */
};

static inline bool
net_key_has(uint64_t key, enum net_key_mark mark)
{
	return key >> 32 == mark;
}

enum net_control_kind {
	NET_CONTROL_BEGIN = 1, /**< An owner of release 3 learns only from this and END which transfers are unfinished. */
	NET_CONTROL_END,
	NET_CONTROL_READ,
	NET_CONTROL_WRITE, /**< The bytes follow. */
	NET_CONTROL_REPLY, /**< The bytes follow if it answers a READ. */
	NET_CONTROL_PROBE,
	NET_CONTROL_PROBE_REPLY,
};

/** The head of a control message, little endian. A reply repeats the head of its request. */
struct net_control {
	uint64_t magic;
	uint16_t kind;
	uint16_t name_bytes;
	int32_t  rc;
	uint64_t id; /**< of the transfer, chosen by its initiator */
	uint64_t key;
	uint64_t remote;
	uint64_t bytes;
	char     name[NA_NAME_BYTES_MAX]; /**< of the initiator's endpoint */
};

/** False: @msg is an ordinary message. */
static inline bool
net_control_parse(const struct na_msg *msg, struct net_control *ret_control)
{
	const uint64_t magic = NET_CONTROL_MAGIC;

	if (msg->len < sizeof(*ret_control) || memcmp(msg->data, &magic, sizeof(magic)) != 0)
		return false;
	memcpy(ret_control, msg->data, sizeof(*ret_control));
	return ret_control->name_bytes > 0 && ret_control->name_bytes <= NA_NAME_BYTES_MAX;
}
