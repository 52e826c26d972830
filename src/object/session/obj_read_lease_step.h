/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What targets and the holders of read leases agree on. docs/internals/read-leases.md explains the protocol. */
#pragma once

#include <daos_types.h>
#include "base/crc32c.h"
#include "base/util.h"

#define OBJ_READ_LEASE_NS        4000000000ULL /**< a holder may use a session for this long after it sent a granted request */
#define OBJ_READ_LEASE_TARGET_NS 5000000000ULL /**< a target keeps a session for this long after such a request arrived */
#define OBJ_READ_LEASE_KEEP_NS   1000000000ULL /**< a target holds a renewal for this long if it has nothing to recall */
#define OBJ_READ_LEASE_SLOT_BITS 17
#define OBJ_READ_LEASE_SLOT_NR   (1u << OBJ_READ_LEASE_SLOT_BITS)
#define OBJ_READ_LEASE_RECALL_NR 256u /**< the most slots that one reply recalls */
#define OBJ_READ_LEASE_SLOT_NEW  1u   /**< stands for the arrays that the holder has created, and need not have read */

/** What the holder and the target of a session understand. */
enum obj_read_lease_level {
	OBJ_READ_LEASE_OBJECTS, /**< release 3: only obj_read_lease_slot() */
	OBJ_READ_LEASE_DKEYS,   /**< all slots of this file */
};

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

/** Stands for all dkeys that exist in the objects of @slot, except in arrays. The insert of another dkey does not recall it. */
static inline uint32_t
obj_read_lease_dkeys_slot(uint32_t slot)
{
	return slot ^ OBJ_READ_LEASE_SLOT_NR / 2;
}

/** A change of one dkey can recall this slot instead. */
static inline uint32_t
obj_read_lease_dkey_slot(uint32_t slot, const void *dkey, size_t bytes)
{
	return d_crc32c(slot, dkey, bytes) % OBJ_READ_LEASE_SLOT_NR;
}
