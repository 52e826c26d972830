/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Object requests on the wire. All begin with struct obj_hdr, all replies with struct obj_rhdr, so
 * that scheduling, checks and retries need not know the rest. Indexes are those of public DAOS.
 *
 * Values travel inside the message while all of a request's fit into OBJ_INLINE_BYTES_MAX, else by
 * RMA through one bulk handle that lists the pieces of all values one after the other: value i
 * starts where value i-1 ends, an update's length being what its descriptor says, a fetch's the room
 * its reader has.
 *
 * A fetch answers with runs, not with zeroes for what does not exist: run (offset, length) in the
 * stream of records a descriptor asks for, in rising order, neither empty nor touching each other.
 */
#pragma once

#include <daos_obj.h>
#include "base/dtx_id.h"
#include "base/unit_oid.h"
#include "cart/crt.h"
#include "cart/crt_proc.h"
#include "object/obj_pipe.h"
#include "platform/platform.h"

#define OBJ_PROTO_VERSION    1
#define OBJ_INLINE_BYTES_MAX (16u << 10)
#define OBJ_KEY_BYTES_MAX    (1u << 20)
#define OBJ_IOD_NR_MAX       4096u
#define OBJ_RECX_NR_MAX      (1u << 21) /**< of all descriptors of a request */
#define OBJ_PUNCH_NR_MAX     4096u
#define OBJ_RESEND_NS_MAX    (3600 * NSEC_PER_SEC) /**< after its first copy a client sends none of a change any more */
#define OBJ_ENUM_NR_MAX      8192u        /**< entries of one reply */
#define OBJ_MAP_NR_MAX       8192u        /**< runs of one reply */
#define OBJ_ENUM_BYTES_MAX   (1u << 20)   /**< key bytes of one reply */

/** X(index, name, format, handler). OBJ_OPC_ENUM lists objects of a container shard, or single values. OBJ_OPC_MAP: public
 *  DAOS has no such request. */
#define OBJ_RPCS(X)                                                                                \
	X(UPDATE, "update", obj_rw_format, ds_obj_update_hdlr)                                     \
	X(FETCH, "fetch", obj_rw_format, ds_obj_fetch_hdlr)                                        \
	X(ENUM_DKEY, "list of dkeys", obj_enum_format, ds_obj_enum_hdlr)                           \
	X(ENUM_AKEY, "list of akeys", obj_enum_format, ds_obj_enum_hdlr)                           \
	X(ENUM_RECX, "list of extents", obj_enum_format, ds_obj_enum_hdlr)                         \
	X(ENUM, "list", obj_enum_format, ds_obj_enum_hdlr)                                         \
	X(PUNCH, "punch", obj_punch_format, ds_obj_punch_hdlr)                                     \
	X(PUNCH_DKEY, "punch of dkeys", obj_punch_format, ds_obj_punch_hdlr)                       \
	X(PUNCH_AKEY, "punch of akeys", obj_punch_format, ds_obj_punch_hdlr)                       \
	X(QUERY_KEY, "key query", obj_query_format, ds_obj_query_hdlr)                             \
	X(MAP, "map of an array", obj_map_format, ds_obj_map_hdlr)                                 \
	X(PIPE, "pipeline", obj_pipe_format, ds_obj_pipe_hdlr)                                     \
	X(TX, "transaction", obj_tx_format, ds_obj_tx_hdlr)                                        \
	X(CELLS, "read of cells", obj_cells_format, ds_obj_cells_hdlr)                                \
	X(LEASE, "lease", obj_lease_format, ds_obj_lease_hdlr)                                     \
	X(SURVEY, "survey", obj_survey_format, ds_obj_survey_hdlr)                                 \
	X(READ_LEASE, "read lease", obj_read_lease_format, ds_obj_read_lease_hdlr)                 \
	X(CHANGES, "list of changes", obj_changes_format, ds_obj_changes_hdlr) \
	X(DAMAGE, "list of damaged keys", obj_changes_format, ds_obj_damage_hdlr)                  \
	X(FRAGMENT, "read of a fragment", obj_fragment_format, ds_obj_fragment_hdlr)

enum obj_opc {
#define OBJ_OPC_ENUMERATOR(id, name, format, hdlr) OBJ_OPC_##id,
	OBJ_RPCS(OBJ_OPC_ENUMERATOR)
#undef OBJ_OPC_ENUMERATOR
	OBJ_OPC_NR
};
static_assert(OBJ_OPC_UPDATE == 0 && OBJ_OPC_FETCH == 1 && OBJ_OPC_QUERY_KEY == 9,
	       "the indexes of public DAOS");
/** CART tag of a rank's target. */
#define OBJ_TAG_OF_TGT(tgt_idx) (2 + (tgt_idx))
#define OBJ_OPC(idx) CRT_OPC(CRT_MOD_OBJ, OBJ_PROTO_VERSION, idx)
const char *obj_opc_name(uint32_t idx);
static inline bool
obj_opc_is_lease(uint32_t idx)
{
	return idx == OBJ_OPC_LEASE || idx == OBJ_OPC_READ_LEASE;
}
/** Size of the request's input. */
size_t obj_opc_in_bytes(uint32_t idx);

enum obj_req_flags {
	OBJ_RF_RESEND = 1 << 0,    /**< an earlier copy may have been carried out */
	OBJ_RF_SIZE_ONLY = 1 << 1, /**< fetch: no data, record sizes alone */
	OBJ_RF_REVERSE = 1 << 2,   /**< enumeration of extents: falling */
	OBJ_RF_SINGLES = 1 << 3,   /**< OBJ_OPC_ENUM: single values, not objects */
	OBJ_RF_AT_END = 1 << 4,    /**< update, without conditions: only if each array ends where its first extent begins.
				    *   EXIST it is longer | NONEXIST shorter */
	OBJ_RF_QUIET = 1 << 5,     /**< update: is not the object's newest change */
	OBJ_RF_USED = 1 << 6,      /**< query of the last cell: how many cells have data as well */
	OBJ_RF_BEYOND = 1 << 7,    /**< update: as OBJ_RF_AT_END, but an array may end before that */
	OBJ_RF_MEMBER = 1 << 8,    /**< changes: from the group's leader to its other members, to be prepared at @epoch */
	OBJ_RF_COPY = 1 << 9,      /**< looks of an engine that copies: lists have punches and all versions */
	OBJ_RF_TX = 1 << 10,       /**< looks of a transaction, at @epoch; 0: it is chosen, and answered */
	OBJ_RF_PART = 1 << 11,     /**< OBJ_OPC_TX: from the leader that decides it to the leader of another group, at @epoch */
	OBJ_RF_OWN = 1 << 12,      /**< looks that compare members, at @epoch: each answers by what it has itself. The leader
				    *   lets earlier changes end first; 0: it chooses the epoch, and answers it */
	OBJ_RF_KEPT = 1 << 13,     /**< with OBJ_RF_COPY: EP_OLD if something that a reader at @epoch sees may be reclaimed */
	OBJ_RF_CELLS = 1 << 14,    /**< with OBJ_RF_MEMBER: to all members of an erasure-coded group. OBJ_OPC_CELLS: a user waits */
	OBJ_RF_AGGREGATE = 1 << 15,      /**< update, of a leader to itself (ec_aggregate.c): only if @epoch is the newest in it */
	OBJ_RF_REPAIR = 1 << 16,         /**< OBJ_OPC_CELLS: the bulk has the bytes as they should be */
	OBJ_RF_LATE = 1 << 17,           /**< update: its checksums are at the end of the bulk, soon: csum_late.h */
	OBJ_RF_DRAFT = 1 << 18,          /**< with OBJ_RF_TX: the header has a draft */
	OBJ_RF_UNSPLIT = 1 << 19,        /**< the client assumes that the object has no split map: obj_split.h */
	OBJ_RF_OFFERS_SPLIT = 1 << 20,   /**< OBJ_OPC_TX: DC_SPLIT_OFFERS */
	OBJ_RF_DECLINES_SPLIT = 1 << 21, /**< OBJ_OPC_TX: DC_SPLIT_DECLINES */
	OBJ_RF_CSUM = 1 << 23,           /**< values are parcels, and keys have checksums: csum_wire.h */
	/** Fetch: if the integer dkey is the shard's last, the reply's epoch is the shard's newest change. It shares a bit that
	 *  fetches did not use, so an engine of an earlier release ignores it and replies with 0. */
	OBJ_RF_NEWEST = OBJ_RF_USED,
	/** With OBJ_RF_MEMBER: `settled` is the member's last receipt (dtx_receipt.h). Earlier releases ignore both in a write. */
	OBJ_RF_RECEIPTS = OBJ_RF_SINGLES,
	OBJ_RF_MASK = ((1 << 22) - 1) | OBJ_RF_CSUM,
};

/** What a reader accepts from a group that was lost. It travels in obj_hdr.settled, which earlier releases leave 0 in a read. */
enum obj_trust { OBJ_TRUSTS_NOTHING, OBJ_TRUSTS_HOLES, OBJ_TRUSTS_ALL };
/** Added to that value: a list of keys leaves out those that the target cannot read. */
#define OBJ_TAKES_GAPS (1ull << 8)
#define OBJ_TRUST_MASK (OBJ_TAKES_GAPS - 1)
/** In a read of a locked file, the upper half of that field is the generation of the reader's session. */
#define OBJ_READER_GENERATION_SHIFT 32

struct obj_tx_ops {
	uint32_t          nr;
	struct obj_tx_op *v;
};
struct obj_hdr {
	crt_uuid_t      pool, cont, hdl;
	daos_unit_oid_t oid;
	uint32_t        map_version; /**< of the map the target was found in */
	uint32_t        flags;       /**< enum obj_req_flags */
	uint64_t        conds;       /**< DAOS_COND_* */
	uint64_t        epoch;       /**< 0: now. In a client's change: the generation of its session, or 0. */
	struct dtx_id   dti;         /**< names a change, so that its second copy is not applied again; of a look only the client */
	uint64_t        settled;     /**< all changes of this client that began before have been answered */
	/** With OBJ_RF_DRAFT: what the transaction has changed in the group, without the values. An OBJ_TX_READ is a condition of
	 *  a fetch: its akeys, or without any its dkey, must be there after these changes. */
	struct obj_tx_ops draft;
};
struct obj_rhdr {
	int32_t  rc;
	uint32_t map_version; /**< the server's, when newer than the request's */
	uint64_t epoch;       /**< of the change */
	uint32_t csum;        /**< OBJ_RF_MEMBER: CRC-32C of the values that were read from the client; 0: none were.
			       *   OBJ_OPC_CELLS with OBJ_RF_CSUM: of the bytes. A client's read: obj_reply_is_leased() */

	uint64_t receipt_given, receipt_held; /**< travel only with OBJ_REPLY_RECEIPTS */
};
/** The map version in a successful reply to OBJ_RF_RECEIPTS. */
#define OBJ_REPLY_RECEIPTS UINT32_MAX

/** The reply to a client's read has no checksum in its header. That field says whether the reader has got a read lease. */
static inline bool
obj_reply_is_leased(const struct obj_rhdr *hdr)
{
	return hdr->csum == 1;
}

static inline void
obj_reply_set_leased(struct obj_rhdr *hdr)
{
	hdr->csum = 1;
}

struct obj_iods  { uint32_t nr; daos_iod_t *v; };
struct obj_keys  { uint32_t nr; daos_key_t *v; };
struct obj_recxs { uint32_t nr; daos_recx_t *v; };
struct obj_kds   { uint32_t nr; daos_key_desc_t *v; };

/** An operation of a transaction, or what one read and must not have changed since. */
enum obj_tx_kind { OBJ_TX_UPDATE, OBJ_TX_PUNCH, OBJ_TX_READ };
#define OBJ_TX_QUIET (1ull << 63) /**< among the conditions of an update: as OBJ_RF_QUIET */
#define OBJ_TX_UNSPLIT (1ull << 62) /**< among the conditions of any operation but a guard: as OBJ_RF_UNSPLIT */
struct obj_tx_op {
	uint32_t        kind;
	daos_unit_oid_t oid;
	uint64_t        conds;
	uint64_t        epoch; /**< OBJ_TX_READ */
	d_iov_t         dkey;  /**< empty: all of the object */
	struct obj_iods iods;  /**< update */
	struct obj_keys akeys; /**< punch; none: the dkey */
	d_iov_t         data;  /**< update: the values, one after the other */
};
/**
 * A guard is an OBJ_TX_READ with the condition DAOS_COND_DKEY_FETCH: dc_tx_guard(). Its epoch is DAOS_EPOCH_MAX, so an engine that
 * does not know guards takes it for a read that is always current.
 */
static inline bool
obj_tx_op_is_guard(const struct obj_tx_op *op)
{
	return op->kind == OBJ_TX_READ && op->conds == DAOS_COND_DKEY_FETCH && op->dkey.iov_len > 0;
}
#define OBJ_TX_OP_NR_MAX  65536u
#define OBJ_TX_GRP_NR_MAX 1024u
#define OBJ_TX_BYTES_MAX  (32u << 20) /**< of all values */

CRT_FIELD_TYPE(obj_uoid, daos_unit_oid_t)
CRT_FIELD_TYPE(obj_dti, struct dtx_id)
CRT_FIELD_TYPE(obj_tx_ops, struct obj_tx_ops)
CRT_FIELD_TYPE(obj_hdr, struct obj_hdr)
CRT_FIELD_TYPE(obj_rhdr, struct obj_rhdr)
CRT_FIELD_TYPE(obj_iods, struct obj_iods)   /**< decoded names are borrowed from the message */
CRT_FIELD_TYPE(obj_keys, struct obj_keys)   /**< decoded: borrowed from the message */
CRT_FIELD_TYPE(obj_recxs, struct obj_recxs)
CRT_FIELD_TYPE(obj_recx, daos_recx_t)
CRT_FIELD_TYPE(obj_kds, struct obj_kds)
CRT_FIELD_TYPE(obj_anchor, daos_anchor_t)
CRT_FIELD_TYPE(obj_filters, struct obj_pipe) /**< decoded names and constants are borrowed from the message; not checked */

/** @rooms: fetch, bytes the reader has for each value; update of an erasure-coded object, the size of its cells and, where @bulk
 *  has parity behind the values, what obj_ec_encode() has summed up. @data: update, values, if not in @bulk; last: saves a copy. */
#define OBJ_RW_IN(F)                                                                               \
	F(obj_hdr, hdr) F(iov, dkey) F(obj_iods, iods) F(u64s, rooms) F(crt_bulk_t, bulk)          \
	F(iov, data)
/** @sizes of records, by value; @run_nrs by value, then all @runs, two numbers each; @data of all runs, if
 *  not in the request's bulk. */
#define OBJ_RW_OUT(F)                                                                              \
	F(obj_rhdr, hdr) F(u64s, sizes) F(u32s, run_nrs) F(u64s, runs) F(iov, data)
CRT_RPC_DECLARE(obj_rw, OBJ_RW_IN, OBJ_RW_OUT)

/**
 * Object: no key. Dkeys: dkeys. Akeys: one dkey and akeys. @keys_sum: with OBJ_RF_CSUM, obj_csum_keys_sum().
 * @decided_at, here and in a transaction: see dc_obj_set_decided_at().
 */
#define OBJ_PUNCH_IN(F)  F(obj_hdr, hdr) F(obj_keys, dkeys) F(obj_keys, akeys) F(uint32_t, keys_sum) F(uint64_t, decided_at)
#define OBJ_PUNCH_OUT(F) F(obj_rhdr, hdr)
CRT_RPC_DECLARE(obj_punch, OBJ_PUNCH_IN, OBJ_PUNCH_OUT)

#define OBJ_ENUM_IN(F)                                                                             \
	F(obj_hdr, hdr) F(iov, dkey) F(iov, akey) F(uint32_t, nr) F(uint64_t, room)                \
	F(uint64_t, since) F(obj_anchor, anchor)
/** @kds with @keys, or @recxs with @epochs; @need: KEY2BIG, length of the key that did not fit. @key_sums: of sealed keys.
 *  @code: for who copies,
 *  the size of the cells in which all of these values are; 0: none is. @deaths: for the same, when each extent was overwritten, if
 *  what overwrote it may be reclaimed; else 0. */
#define OBJ_ENUM_OUT(F)                                                                            \
	F(obj_rhdr, hdr) F(obj_kds, kds) F(iov, keys) F(obj_recxs, recxs) F(u64s, epochs)          \
	F(uint64_t, rsize) F(uint64_t, need) F(obj_anchor, anchor) F(u32s, key_sums)             \
	F(uint32_t, code) F(u64s, deaths)
CRT_RPC_DECLARE(obj_enum, OBJ_ENUM_IN, OBJ_ENUM_OUT)
/** The kd_val_type of a dkey without akeys, in a list for a copy. Engines of earlier releases neither set it nor look at it. */
#define OBJ_DKEY_BARE 0x100u

/** A query for max_epoch that also counts quiet changes; `used` is 1 if the shard has data. Older engines reply -DER_INVAL. */
#define OBJ_QUERY_LAST_CHANGE (1u << 31)
/** @query: DAOS_GET_*, or OBJ_QUERY_LAST_CHANGE; 0: the newest epoch alone. */
#define OBJ_QUERY_IN(F) F(obj_hdr, hdr) F(uint32_t, query) F(iov, dkey) F(iov, akey)
#define OBJ_QUERY_OUT(F)                                                                           \
	F(obj_rhdr, hdr) F(iov, dkey) F(iov, akey) F(obj_recx, recx) F(uint64_t, cell_size)        \
	F(uint64_t, max_epoch) F(uint64_t, used)
CRT_RPC_DECLARE(obj_query, OBJ_QUERY_IN, OBJ_QUERY_OUT)

/** @ops by redundancy group. The first group's leader decides. A part's request names that group and the transaction's id there. */
#define OBJ_TX_IN(F) \
	F(obj_hdr, hdr) F(obj_uoid, decider) F(obj_dti, id) F(obj_tx_ops, ops) F(uint32_t, cell_bytes) F(uint64_t, decided_at)
#define OBJ_TX_OUT(F) F(obj_rhdr, hdr)
CRT_RPC_DECLARE(obj_tx, OBJ_TX_IN, OBJ_TX_OUT)

/** Where an array cut into chunks has data (vos_array_map()): at most @nr runs from cell @from on, complete up to @next. */
#define OBJ_MAP_IN(F)  F(obj_hdr, hdr) F(iov, akey) F(uint64_t, chunk_cells) F(uint64_t, from) F(uint32_t, nr)
#define OBJ_MAP_OUT(F) F(obj_rhdr, hdr) F(obj_recxs, runs) F(uint64_t, next)
CRT_RPC_DECLARE(obj_map, OBJ_MAP_IN, OBJ_MAP_OUT)

/** Dkeys that a pipeline lets through (obj_pipe.h), at most @nr, or with a @dkey that alone. @iods: what to fetch of each. */
#define OBJ_PIPE_IN(F)                                                                             \
	F(obj_hdr, hdr) F(obj_filters, pipe) F(obj_iods, iods) F(iov, dkey) F(uint32_t, nr) F(uint64_t, key_room)           \
	F(uint64_t, data_room) F(obj_anchor, anchor)
/** @sizes of records and @data, by dkey and iod. @sums: two numbers each, struct obj_pipe_sum. @need: KEY2BIG, bytes of what did not fit. */
#define OBJ_PIPE_OUT(F)                                                                            \
	F(obj_rhdr, hdr) F(obj_kds, kds) F(iov, keys) F(u64s, sizes) F(iov, data) F(u64s, sums) F(uint64_t, scanned)        \
	F(uint64_t, need) F(obj_anchor, anchor)
CRT_RPC_DECLARE(obj_pipe, OBJ_PIPE_IN, OBJ_PIPE_OUT)

/** The fields of struct dc_obj_survey (obj_survey.h). @ids: two numbers each, lo and hi. The rooms are those of a pipeline. */
#define OBJ_SURVEY_IN(F)                                                                                               \
	F(obj_hdr, hdr) F(obj_iods, iods) F(uint32_t, nr) F(uint64_t, key_room) F(uint64_t, data_room)                 \
	F(obj_anchor, anchor) F(uint32_t, ref_at) F(u64s, ids) F(iov, akey) F(iov, dkey)
/** @ends: a struct obj_array_end for each dkey, and then one for each of the IDs. */
#define OBJ_SURVEY_OUT(F)                                                                                              \
	F(obj_rhdr, hdr) F(obj_kds, kds) F(iov, keys) F(u64s, sizes) F(iov, data) F(obj_anchor, anchor)                \
	F(uint64_t, newest) F(u64s, ends)
CRT_RPC_DECLARE(obj_survey, OBJ_SURVEY_IN, OBJ_SURVEY_OUT)

/** Between members of an erasure-coded group: a struct obj_ec_range of cells that were written at hdr.epoch; NONEXIST: not all
 *  of it is there. @data: the bytes, without @bulk. @csum: with OBJ_RF_REPAIR, their CRC-32C. */
#define OBJ_CELLS_IN(F)                                                                            \
	F(obj_hdr, hdr) F(iov, dkey) F(iov, akey) F(uint64_t, off) F(uint64_t, bytes)              \
	F(uint64_t, dst_off) F(uint64_t, stride) F(uint32_t, cell_bytes) F(crt_bulk_t, bulk) F(uint32_t, csum)
#define OBJ_CELLS_OUT(F) F(obj_rhdr, hdr) F(iov, data)
CRT_RPC_DECLARE(obj_cells, OBJ_CELLS_IN, OBJ_CELLS_OUT)

/** @step: enum obj_lease_step. @serial tells the leases of one holder apart. */
#define OBJ_LEASE_IN(F)  F(obj_hdr, hdr) F(uint32_t, step) F(uint64_t, serial)
#define OBJ_LEASE_OUT(F) F(obj_rhdr, hdr) F(uint32_t, recalled)
CRT_RPC_DECLARE(obj_lease, OBJ_LEASE_IN, OBJ_LEASE_OUT)

/** @step: enum obj_read_lease_step. @serial rises with each session of a holder. @acked_nr: all recalls that it has received.
 *  @level: enum obj_read_lease_level. @own_lo: the low 32 bits of `lo` in the IDs of the arrays that it creates; 0: none. */
#define OBJ_READ_LEASE_IN(F)                                                                                           \
	F(obj_hdr, hdr) F(uint32_t, step) F(uint64_t, serial) F(uint64_t, acked_nr) F(uint32_t, level) F(uint32_t, own_lo)
#define OBJ_READ_LEASE_OUT(F) F(obj_rhdr, hdr) F(u32s, slots) F(uint32_t, level)
CRT_RPC_DECLARE(obj_read_lease, OBJ_READ_LEASE_IN, OBJ_READ_LEASE_OUT)

/** The fields of struct vos_changes_anchor. The stage is 0 in the first request and in the last reply. */
#define OBJ_CHANGES_ANCHOR(F) \
	F(uint32_t, stage) F(uint32_t, source) F(uint64_t, epoch) F(uint32_t, seq) F(obj_uoid, oid) F(iov, dkey) F(iov, akey)
/** A target's changes between @from and hdr.epoch. obj_changes.h describes @changes. OBJ_OPC_DAMAGE lists akeys in that form. */
#define OBJ_CHANGES_IN(F)  F(obj_hdr, hdr) F(uint64_t, from) OBJ_CHANGES_ANCHOR(F)
#define OBJ_CHANGES_OUT(F) F(obj_rhdr, hdr) OBJ_CHANGES_ANCHOR(F) F(iov, changes)
CRT_RPC_DECLARE(obj_changes, OBJ_CHANGES_IN, OBJ_CHANGES_OUT)

/** Between members: vos_fragment_read() of the one value in @iods. With @repairs, the member first tries to repair that value. */
#define OBJ_FRAGMENT_IN(F) F(obj_hdr, hdr) F(iov, dkey) F(obj_iods, iods) F(uint64_t, off) F(bool, repairs)
/** @data is empty if the fragment is damaged. */
#define OBJ_FRAGMENT_OUT(F) F(obj_rhdr, hdr) F(uint32_t, bytes) F(uint32_t, csum) F(iov, data)
CRT_RPC_DECLARE(obj_fragment, OBJ_FRAGMENT_IN, OBJ_FRAGMENT_OUT)
