/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Messages that two libfabric endpoints exchange about transfers. The users of the endpoints never see them. */
#pragma once

#include <string.h>
#include "na/na.h"

#define OFI_CONTROL_MAGIC 0x6c72746320616e9dULL /* no message of CART or of the secure channel begins with this */

/** How an endpoint revokes access to its registered memory. The last two values are also the upper 32 bits of its keys. */
enum ofi_revoke {
	OFI_REVOKE_CLOSE = 0,               /**< closing the region is enough, because RDMA hardware checks every packet */
	OFI_REVOKE_DISCONNECT = 0x5d15c0de, /**< the owner closes the connections of unfinished transfers: na_ofi_mr.c */
	OFI_REVOKE_COPY = 0x5c09c0de,       /**< the bytes travel in messages, and the owner copies them: na_ofi_copy.c */
};

enum ofi_control_kind {
	OFI_CONTROL_BEGIN = 1,
	OFI_CONTROL_END,
	OFI_CONTROL_READ,
	OFI_CONTROL_WRITE, /**< the bytes follow */
	OFI_CONTROL_REPLY, /**< the bytes follow if it answers a READ */
	OFI_CONTROL_PROBE,
	OFI_CONTROL_PROBE_REPLY,
};

/** The head of a control message, little endian. A reply repeats the head of its request. */
struct ofi_control {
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
ofi_control_parse(const struct na_msg *msg, struct ofi_control *ret_control)
{
	const uint64_t magic = OFI_CONTROL_MAGIC;

	if (msg->len < sizeof(*ret_control) || memcmp(msg->data, &magic, sizeof(magic)) != 0)
		return false;
	memcpy(ret_control, msg->data, sizeof(*ret_control));
	return ret_control->name_bytes > 0 && ret_control->name_bytes <= NA_NAME_BYTES_MAX;
}
