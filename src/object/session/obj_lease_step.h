/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What holders and lenders of leases agree on. obj_lease.c has the theory. */
#pragma once

#include "base/util.h"

#define OBJ_LEASE_NS      4000000000ULL /**< a holder may use it so long after he sent a step that all members granted */
#define OBJ_LEASE_KEEP_NS 1000000000ULL
/* Room for what holders have not sent: a part of each tier of a target, within bounds. */
#define OBJ_LEASE_ROOM_PARTS     4u
#define OBJ_LEASE_ROOM_BYTES_MIN (16ull << 20)
#define OBJ_LEASE_ROOM_BYTES_MAX (4ull << 30)

enum obj_lease_step {
	OBJ_LEASE_TAKE,          /**< BUSY: not now */
	OBJ_LEASE_CLAIM,         /**< renew it, also where the member has started since, or the map has changed */
	OBJ_LEASE_KEEP,          /**< renew it; answered at a recall, or after OBJ_LEASE_KEEP_NS. NONEXIST: it has run out */
	OBJ_LEASE_KEEP_RECALLED, /**< the same by who knows of the recall */
	OBJ_LEASE_GIVE,
};

static inline bool
obj_lease_has_room(uint64_t total, uint64_t left)
{
	uint64_t wanted = MAX_OF(total / OBJ_LEASE_ROOM_PARTS, OBJ_LEASE_ROOM_BYTES_MIN);

	return total == 0 || left >= MIN_OF(wanted, OBJ_LEASE_ROOM_BYTES_MAX);
}
