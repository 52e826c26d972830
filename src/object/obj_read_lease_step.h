/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What targets and the holders of read leases agree on. docs/internals/read-leases.md explains the protocol. */
#pragma once

#include <daos_types.h>
#include "base/util.h"

#define OBJ_READ_LEASE_NS        4000000000ULL /**< a holder may use a session for this long after it sent a granted request */
#define OBJ_READ_LEASE_TARGET_NS 5000000000ULL /**< a target keeps a session for this long after such a request arrived */
#define OBJ_READ_LEASE_KEEP_NS   1000000000ULL /**< a target holds a renewal for this long if it has nothing to recall */
#define OBJ_READ_LEASE_SLOT_BITS 17
#define OBJ_READ_LEASE_SLOT_NR   (1u << OBJ_READ_LEASE_SLOT_BITS)
#define OBJ_READ_LEASE_RECALL_NR 256u /**< the most slots that one reply recalls */

enum obj_read_lease_step {
	OBJ_READ_LEASE_TAKE, /**< begins a session, in place of the holder's earlier one. BUSY: the target has too many */
	OBJ_READ_LEASE_KEEP, /**< renews the session, acknowledges recalls, and waits for more. NONEXIST: it has expired */
	OBJ_READ_LEASE_GIVE, /**< ends the session; the holder has dropped everything that it cached */
};

/** The type and class of an object do not count, so all objects that store one file have the same slot. */
static inline uint32_t
obj_read_lease_slot(daos_obj_id_t oid)
{
	return (uint32_t)((oid.lo * 0xff51afd7ed558ccdULL + (uint32_t)oid.hi) * 0x9e3779b97f4a7c15ULL >>
			  (64 - OBJ_READ_LEASE_SLOT_BITS));
}
