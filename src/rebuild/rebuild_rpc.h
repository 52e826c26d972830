/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The requests that a copying target sends to its sources. Keys and values travel in the requests of the object module. */
#pragma once

#include "base/unit_oid.h"
#include "cart/crt.h"
#include "cart/crt_proc.h"

#define REBUILD_PROTO_VERSION 1
enum rebuild_rpc {
	REBUILD_LIST,
	REBUILD_DIGEST,
	REBUILD_OFFER,
	REBUILD_CONTENT,
	REBUILD_LIST_OLD,
	REBUILD_LOST,
	REBUILD_INTACT,
	REBUILD_RPC_NR
};
#define REBUILD_OPC(idx) CRT_OPC(CRT_MOD_REBUILD, REBUILD_PROTO_VERSION, idx)
extern const struct crt_proto rebuild_proto;

/** A shard that a target has to copy. */
struct rebuild_entry {
	uuid_t          cont;
	daos_unit_oid_t oid;      /**< At the receiving target. */
	uint32_t        from;     /**< The id_shard at the source. For cells, that is the leader's slot. */
	uint32_t        source;   /**< The source's ID in the pool map. */
	uint32_t        punch_nr; /**< Of the object. */
	uint16_t        spare_nr; /**< The group survives so many further failures. */
	uint16_t is_own; /**< The entry describes a shard that the receiving target has. It is sent only to that target itself. */
	uint64_t newest; /**< The epoch of the object's newest change. */
};
static_assert(sizeof(struct rebuild_entry) == 64, "sent");

/** How the requests of a copy begin. @version and @epoch name the round of copying. */
struct rebuild_head {
	crt_uuid_t pool;
	uint32_t   version;
	uint64_t   epoch;
};
#define REBUILD_HEAD(F) F(uuid, pool) F(uint32_t, version) F(uint64_t, epoch)

/**
 * The shards that the target with the ID @to needs from this one, and that have changed since the epoch @since, from position
 * @first on. The reply's @since may be lower. It is 0 if the list is complete, and a list whose @since changes has to be read
 * again. @entries: struct rebuild_entry. @punches: their epochs, one entry after the other.
 * REBUILD_LIST_OLD has the same form, and lists the old copies of rebuild_salvage.c.
 * Errors: INPROGRESS the source is still scanning | AGAIN the maps differ, or the round is over |
 * DATA_LOSS the source has lost ranges, and @to lacks REBUILD_KNOWS_LOST | EP_OLD it has found some since the round began
 */
#define REBUILD_KNOWS_LOST  (1u << 31)
#define REBUILD_LIST_IN(F)  REBUILD_HEAD(F) F(uint32_t, to) F(uint64_t, since) F(uint64_t, first)
#define REBUILD_LIST_OUT(F) F(int32_t, rc) F(uint64_t, since) F(bool, is_last) F(iov, entries) F(u64s, punches)
CRT_RPC_DECLARE(rebuild_list, REBUILD_LIST_IN, REBUILD_LIST_OUT)

/** rebuild_digest() of a shard. */
#define REBUILD_DIGEST_IN(F)  REBUILD_HEAD(F) F(uuid, cont) F(uint64_t, hi) F(uint64_t, lo) F(uint32_t, shard) F(uint32_t, layout)
#define REBUILD_DIGEST_OUT(F) F(int32_t, rc) F(uint64_t, digest)
CRT_RPC_DECLARE(rebuild_digest, REBUILD_DIGEST_IN, REBUILD_DIGEST_OUT)

/** vos_extent_offer() of @bytes, which are records of @rsize bytes from index @idx on. */
#define REBUILD_OFFER_IN(F) \
	REBUILD_DIGEST_IN(F) F(iov, dkey) F(iov, akey) F(uint64_t, idx) F(uint64_t, rsize) F(iov, bytes)
#define REBUILD_OFFER_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(rebuild_offer, REBUILD_OFFER_IN, REBUILD_OFFER_OUT)

/** The digest of an array's content, in which epochs up to @floor count only as far as readers can tell them apart. */
#define REBUILD_CONTENT_IN(F) REBUILD_DIGEST_IN(F) F(iov, dkey) F(iov, akey) F(uint64_t, floor)
CRT_RPC_DECLARE(rebuild_content, REBUILD_CONTENT_IN, REBUILD_DIGEST_OUT)

/** The source's struct vos_lost_range from position @first on. With @has_keys, the sender instead says that it has their keys. */
#define REBUILD_LOST_IN(F)  REBUILD_HEAD(F) F(uint64_t, first) F(bool, has_keys)
#define REBUILD_LOST_OUT(F) F(int32_t, rc) F(iov, ranges)
CRT_RPC_DECLARE(rebuild_lost, REBUILD_LOST_IN, REBUILD_LOST_OUT)

/** Is the object free of lost ranges and damaged blocks on this target? Errors: DATA_LOSS no | AGAIN, TRUNC it cannot tell yet */
#define REBUILD_INTACT_IN(F)  F(uuid, pool) F(uuid, cont) F(uint64_t, hi) F(uint64_t, lo) F(uint32_t, shard) F(uint32_t, layout)
#define REBUILD_INTACT_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(rebuild_intact, REBUILD_INTACT_IN, REBUILD_INTACT_OUT)
