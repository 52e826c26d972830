/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What members of redundancy groups say to each other about changes. One request serves for all of it: an operation and
 * a list of changes. Only engines send it, from target to target.
 *
 * Requests carry the sender's version of the pool map. A receiver with an older one catches up first (AGAIN); to one with
 * a newer one the request means nothing (STALE), but that something was committed is true for ever.
 */
#pragma once

#include "base/dtx_id.h"
#include "cart/crt.h"
#include "cart/crt_proc.h"

#define DTX_PROTO_VERSION 1
#define DTX_OPC_CALL      CRT_OPC(CRT_MOD_DTX, DTX_PROTO_VERSION, 0)
#define DTX_REF_NR_MAX    4096u /**< of a request or reply */

enum dtx_op {
	DTX_COMMIT,    /**< these were committed: commit them; answered when that is durable */
	DTX_FORGET,    /**< nobody will ask for these ids again */
	DTX_DROP,      /**< these never were: answered when that is durable, and none of them is taken later */
	DTX_QUERY,     /**< what has become of these? Answers with their states; what it has, it has durably */
	DTX_HELLO,     /**< the sender leads now. Answers with what is prepared here in groups it leads */
	DTX_ASK,       /**< to the leader: what has become of these? Answers with their states */
	DTX_PING,      /**< the answer is what counts: dtx_lease.c */
	DTX_CONTS,     /**< answers with the containers that are here, after that of the first ref */
	DTX_IDS,       /**< answers with what is committed here in the container of the first ref, after its id, up to its epoch */
	DTX_OUTCOME,   /**< to the leader of the group that decides a transaction: what became of it? Answers with its state */
	DTX_END,       /**< to the leader of a part: the outcome, as its state. Answered when the part has ended there */
	DTX_MERGED,    /**< answers with the epoch up to which the container of the first ref was aggregated here */
	DTX_LACKS,     /**< Only release 3480b63 sends this. The reply is empty, so the returning target copies everything. */
	DTX_KNOWS,     /**< answered when the sender's version of the map is known. It gives no right to read */
	DTX_CONFIRMED, /**< answers, under any map, with the highest epoch that the sender has confirmed as durable: dtx_rewind.c.
			  A ref, if there is one, confirms its epoch */
	DTX_OP_NR
};
enum dtx_ref_state { DTX_REF_UNKNOWN, DTX_REF_PREPARED, DTX_REF_COMMITTED };

/** An attempt: a change that gets a new epoch is another one. */
struct dtx_ref {
	uuid_t        cont;
	struct dtx_id id;
	uint64_t      epoch;
	uint32_t      state; /**< enum dtx_ref_state, in answers */
	uint32_t      fills; /**< in questions: whoever is asked gets the data of the group, and may not have all of it yet */
};
static_assert(sizeof(struct dtx_ref) == 56, "sent");

/** As in struct dtx_receipts. */
#define DTX_RECEIPTS(F) F(uint64_t, given) F(uint64_t, held)
/** @tgt: the sender's, on its rank. @refs: struct dtx_ref, any number. @reads_near: 1, as in struct dtx_peer. */
#define DTX_CALL_IN(F) \
	F(uuid, pool) F(uint32_t, map_version) F(uint32_t, op) F(uint32_t, tgt) F(iov, refs) F(uint32_t, reads_near) DTX_RECEIPTS(F)
/** @grants: 1, because this release waits for leases before it takes over (dtx_witness.c). */
#define DTX_CALL_OUT(F) F(int32_t, rc) F(uint32_t, map_version) F(iov, refs) DTX_RECEIPTS(F) F(uint32_t, grants)
CRT_RPC_DECLARE(dtx_call, DTX_CALL_IN, DTX_CALL_OUT)

/** To be called for what has arrived, before it is looked at: messages do not align what they carry. */
int dtx_refs_align(crt_rpc_t *rpc, d_iov_t *refs);
