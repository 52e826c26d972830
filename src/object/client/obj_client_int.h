/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the client's files of this folder share: open objects, and operations that retry. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include "base/list.h"
#include "container/cont_client.h"
#include "dc/dc_voucher.h"
#include "object/client/obj_client.h"
#include "object/ec/ec.h"
#include "object/obj_rpc.h"
#include "placement/placement.h"

#define OBJ_SPLIT_CACHE_NR 128u

/* Bits of da_flags. */
#define OBJ_ANCHOR_ONE_GRP (1u << 0) /**< The list ends with its group. */
#define OBJ_ANCHOR_IN_TAIL (1u << 1) /**< The list of a split object has reached the tail, and da_shard is a group of that. */

/** The module's data of a client. */
struct obj_client {
	uuid_t          uuid;     /**< names this client in its changes */
	uint64_t        retry_ns; /**< how long an operation is retried */
	uint64_t         resend_ns; /**< OBJ_RESEND_NS_MAX, except in tests */
	pthread_mutex_t lock;     /**< guards changes, which several contexts use, and the split maps here and of handles */
	d_list_t        changes;  /**< struct obj_part that were sent and have no answer, oldest first */
	_Atomic uint32_t advised_at; /**< the version of the last pool map under which the log has named --salvage */
	_Atomic uint64_t gave_up_ns; /**< when the status of a container last gave up on a silent rank; 0: never */

	uint32_t              split_map_nr;
	struct obj_split_map *split_maps[OBJ_SPLIT_CACHE_NR]; /**< references, the least recently used first */
};
struct obj_client *obj_client_of(struct client *cl);

/** An open object: what stands behind an object handle. */
struct dc_obj {
	struct d_hlink    hlink;  /**< type DAOS_HTYPE_OBJ */
	struct client    *cl;     /**< borrowed: outlives its handles */
	struct dc_cont   *cont;   /**< a reference */
	daos_obj_id_t     oid;
	struct obj_ec        ec;
	uint64_t             ec_cell_bytes; /**< as updates name it */
	bool                 read_only;     /**< opened with DAOS_OO_RO alone */
	pthread_mutex_t   lock;   /**< guards layout */
	struct pl_layout *layout; /**< of the newest map an operation has seen */
	bool                 own;    /**< looks go to one member, at own_epoch: dc_obj_look_at() */
	uint32_t             own_member; /**< of those that have all data */
	daos_epoch_t         own_epoch;
	_Atomic daos_epoch_t changed_at; /**< newest change through this handle */
	_Atomic uint64_t     busy_ns;    /**< when an answer depended on a change that not all members knew to be committed */
	daos_epoch_t         decided_at; /**< see dc_obj_set_decided_at() */
	bool                 is_unleased; /**< see dc_obj_read_unleased() */
	bool                 allows_gaps; /**< see daos_obj_salvage() */

	bool                     follows_split; /**< dc_obj_follow_split() */
	struct obj_split_map    *split_map;     /**< a reference, or NULL */
	_Atomic(struct dc_obj *) tail;          /**< a reference, or NULL before its first use */
};
/** Opens another object in the container of @obj, with the same mode. It has a reference for the caller, but no handle. */
int dc_obj_open_beside(const struct dc_obj *obj, daos_obj_id_t oid, struct dc_obj **ret_obj) MUST_CHECK;
/** With a reference for the caller; NULL: no such handle. */
struct dc_obj *dc_hdl2obj(struct client *cl, daos_handle_t oh);
void dc_obj_get(struct dc_obj *obj);
void dc_obj_put(struct dc_obj *obj);

/* ---- where requests go (obj_place.c) ---- */

/** The target that a request for a group goes to, by the pool's present map. */
struct obj_where {
	d_rank_t rank;
	uint32_t tgt_idx;
	uint32_t map_version;
};
#define OBJ_LEADER UINT32_MAX
#define OBJ_MEMBER (1u << 31) /**< | n: that one of them, in the layout's order; RF: there are fewer */
/** Does the object fit the pool? NOSPACE, NOMEM */
int obj_place_check(struct dc_obj *obj) MUST_CHECK;
/**
 * @turn: OBJ_LEADER, or which of the members that have all data: 0 the one that this client prefers, 1 the next, and so on in a
 * circle. Errors: RF all its members are out of service | NOMEM
 */
int obj_grp_where(struct dc_obj *obj, uint32_t grp, uint32_t turn, struct obj_where *ret_where) MUST_CHECK;
/** All members of the group are going to use memory of @ctx: crt_ep_approach(). */
void obj_grp_approach(struct dc_obj *obj, uint32_t grp, crt_context_t ctx);
/** Redundancy groups; each dkey belongs to one. */
int obj_grp_nr(struct dc_obj *obj, uint32_t *ret_nr) MUST_CHECK;
int obj_dkey_grp(struct dc_obj *obj, const daos_key_t *dkey, uint32_t *ret_grp) MUST_CHECK;
/** How many targets store each value; 0: its place is not known. */
uint32_t obj_grp_size(struct dc_obj *obj);
/** They read large values from the client's memory. */
static inline bool
obj_is_replicated(struct dc_obj *obj)
{
	return obj_grp_size(obj) > 1;
}

/* ---- operations ---- */

struct obj_op;

/** A request for one redundancy group. */
struct obj_part {
	struct obj_op *op;
	uint32_t       grp;
	bool           done;  /**< has its answer */
	bool           sent;  /**< once at least: further copies say so */
	bool           unheard;     /**< a copy got no answer: a server may be at it still */
	bool           asks_leader; /**< a look: other members could not tell */
	bool           takes_gaps;  /**< a list: no member has all keys */
	uint32_t       damaged_nr;  /**< members that could not read what they store */
	uint32_t       turn;        /**< of a look: which member is asked, as in obj_grp_where() */
	int            rc;
	struct dtx_id  dti;   /**< of a change, from its first copy on */
	d_list_t       link;  /**< of a change without an answer: on the client's changes */
	uint32_t       first, nr; /**< the kind's own: its keys */

	uint64_t kept_until_ns; /**< of a keeper: obj_client_voucher.c */
};

/** What differs from one kind of operation to another. */
struct obj_op_kind {
	uint32_t opc;     /**< enum obj_opc */
	bool     changes; /**< needs a writable object, is never carried out twice */

	bool borrows_name; /**< `prepare` gives it the name of an earlier change, perhaps of another client */
	/** Check the arguments, set what @op shares with its rounds, make the parts. Once. */
	int  (*prepare)(struct obj_op *op) MUST_CHECK;
	/** Fill in the request but its header; for each copy. */
	int  (*fill)(struct obj_op *op, struct obj_part *part, void *in) MUST_CHECK;
	/** With OBJ_RF_CSUM: look at a reply that says 0, before anything else does. Returns what counts instead, or OBJ_OP_NEXT
	 *  to ask the same member again. NULL: there is nothing to verify. */
	int (*verify)(struct obj_op *op, struct obj_part *part, crt_rpc_t *rpc);
	/** An answer: @rc is what the server says. Returns the part's result. NULL: @rc it is. */
	int  (*answer)(struct obj_op *op, struct obj_part *part, void *out, int rc);
	/** All parts have answers; @rc is the first error among them. Returns the operation's result, or
	 *  OBJ_OP_NEXT for one more round with the parts as changed by it. NULL: @rc it is. */
	int  (*finish)(struct obj_op *op, int rc);
};
#define OBJ_OP_NEXT 1

/** Where an operation of a handle that follows a split goes. */
enum obj_route {
	OBJ_ROUTE_PLAIN,   /**< the handle does not follow a split */
	OBJ_ROUTE_UNSPLIT, /**< to the head, on the assumption that it has no split map */
	OBJ_ROUTE_HEAD,
	OBJ_ROUTE_TAIL, /**< obj_op.obj is the tail */
};

/** An operation: from its task's first run to its end, over all rounds. */
struct obj_op {
	uint32_t                  ref;   /**< the task, and each request under way */
	tse_task_t               *task;  /**< NULL: it ended */
	const struct obj_op_kind *kind;
	struct dc_obj            *obj;   /**< a reference */
	void                     *args;  /**< of the task: borrowed until it ends */
	uint64_t                  conds;
	struct dc_tx             *tx;        /**< a reference; NULL: none that is committed */
	enum obj_route            route;
	bool                      is_probe;  /**< a read that judges a condition: obj_client_cond.c */
	daos_epoch_t              epoch;     /**< of a read: a snapshot; 0: now */
	uint64_t begin_ns; /**< when it began, or a later time before which no copy of its present names has had effect */
	uint64_t                  heard_ns;  /**< when it began, or servers said last that they are busy */
	uint32_t                  busy_nr;   /**< rounds that ended so */
	uint32_t                  retry_nr;  /**< rounds that ended in another try */
	uint32_t                  timeout_nr; /**< of those, because a server did not answer */
	uint32_t                  no_hdl_nr; /**< of those, because the server doesn't know the handle */
	uint32_t                  pending;   /**< requests under way; 1 more while a round is begun */
	bool                      in_doubt;  /**< it has new names, and may have been carried out under the old ones */
	bool                      map_asked;  /**< a target is out of service by our map: the newest was asked for */
	uint32_t                  map_wanted; /**< a server has this version: get it before the next round */
	uint32_t                  part_nr;
	struct obj_part          *parts;
	struct obj_part           part1;     /**< of operations that have one */

	bool wait_logged; /**< the log has said what it waits for */

	struct dc_voucher *voucher; /**< of the first part of a change, or NULL; borrowed until the task ends */

	enum { OBJ_RENEWAL_NONE, OBJ_RENEWAL_DUE, OBJ_RENEWAL_DONE } renewal; /**< of the credential, after a refusal */

	uint32_t                  req_flags; /**< enum obj_req_flags */
	crt_bulk_t                bulk;
	d_iov_t                  *bulk_iovs; /**< what bulk describes */
	void                     *buf;       /**< the kind's own memory, freed with the operation */
	d_iov_t                   data;      /**< update: values that travel inline */
	struct obj_csum_state    *csum;      /**< NULL, or csum_client.h's */
	struct obj_own           *own;       /**< NULL, or obj_client_own.c's */
	struct obj_draft         *draft;     /**< NULL, or obj_client_draft.c's */
	int (*late)(struct obj_op *op);      /**< not NULL: what csum_late.h leaves until a request is sent is still to do */
	d_sg_list_t               late_values;
	struct crt_u64_array      rooms;     /**< as in the request */
	uint64_t                  best;      /**< query: the key found so far */
	daos_epoch_t              newest;    /**< query: of all shards that answered */
	uint64_t                  used;      /**< query: cells with data, of all of them */
	uint32_t                  found_nr;  /**< parts that had something */
};

/** The body of a task: first run and all others. @oh and @th of its arguments. */
int  obj_op_run(tse_task_t *task, const struct obj_op_kind *kind, daos_handle_t oh, daos_handle_t th,
		uint64_t conds);
/** The same for a commit: @obj and @tx are taken, from the first run on. */
int  obj_op_run_on(tse_task_t *task, const struct obj_op_kind *kind, struct dc_obj *obj, struct dc_tx *tx);
/** Releases a reference; under the lock of the task's context. */
void obj_op_put(struct obj_op *op);
/** One part, for that group; or @nr. */
void obj_op_set_part(struct obj_op *op, uint32_t grp);
int  obj_op_set_parts(struct obj_op *op, uint32_t nr) MUST_CHECK;
/** An update whose @values are gone through by @fn only after its first request was sent: csum_late.h. */
static inline void
obj_op_set_late(struct obj_op *op, int (*fn)(struct obj_op *op), const d_sg_list_t *values)
{
	op->late = fn;
	op->late_values = *values;
	op->req_flags |= OBJ_RF_LATE;
}

/** The position in an engine's reply becomes that of @anchor, which keeps its group and its flags. */
void obj_anchor_take(daos_anchor_t *anchor, const daos_anchor_t *shard_anchor);

/** Parts for all groups. */
int  obj_op_set_all_grps(struct obj_op *op) MUST_CHECK;
/** Does the group count as empty, because it has no leader, and daos_cont_salvage() was called? */
bool obj_grp_is_skipped(struct dc_obj *obj, uint32_t grp);

/* ---- vouchers (obj_client_voucher.c); each @op has one ---- */

/** Its first part has a name, and is about to be sent. */
void obj_voucher_sending(const struct obj_op *op);
/** That part has its result. Call this before the engines may forget its name. */
void obj_voucher_answered(const struct obj_op *op, int rc);
/** The task ends. If the part has no result, the engines must keep its name. */
void obj_voucher_keep(const struct obj_op *op);
/** Frees the keepers that lead the list of changes and are too old, or @all of them. The caller holds the lock. */
void obj_keepers_expire(struct obj_client *oc, bool all);

/* ---- erasure code (ec_client.c); nothing happens to other objects ---- */

/** An update tells the size of cells. */
void obj_ec_update_name(struct obj_op *op);
/** Its @values, a list with room for one more, get their parity behind them. With @seals they are payloads. NOMEM */
int obj_ec_update_encode(struct obj_op *op, d_iov_t seals, d_sg_list_t *values) MUST_CHECK;

/* ---- split objects (obj_client_split.c) ---- */

/** Sets obj_op.route before an operation is prepared. TX_RESTART | NOTSUPPORTED | errors of opening the tail */
int obj_split_route(struct obj_op *op) MUST_CHECK;
/** The operation ends with @rc. If it is a list that has reached the end of the head, its anchor moves on to the tail. */
void obj_split_finish(struct obj_op *op, int rc);
/** An engine has answered OBJ_RC_SPLIT. Fetches the map, and then repeats the operation or ends it. */
void obj_split_learn(struct obj_op *op);
/** Replaces the reference *@obj by one to its tail, if @dkey is known to be there. */
int  obj_split_holder(struct dc_obj **obj, const daos_key_t *dkey) MUST_CHECK;
void obj_split_map_put(struct obj_split_map *map);

/* ---- transactions (obj_client_tx.c) ---- */

/** Has the transaction used @head on the assumption that it is not split? */
bool obj_tx_assumes_unsplit(struct dc_tx *tx, const struct dc_obj *head);
/** Lists all such heads. The caller puts each one, and frees the array. NOMEM */
int obj_tx_unsplit_heads(struct dc_tx *tx, struct dc_obj ***ret_heads, uint32_t *ret_nr) MUST_CHECK;
/** A change that was prepared becomes part of the transaction. */
int obj_tx_change(struct dc_tx *tx, struct obj_op *op) MUST_CHECK;
/** Does the transaction take changes now? Errors: NO_PERM | TX_RESTART */
int obj_tx_may_change(struct dc_tx *tx) MUST_CHECK;
/** Does a change that was prepared have conditions that its own call has to judge? */
bool obj_tx_conds_are_due(const struct obj_op *op);
/** Judges them (obj_client_cond.c), does obj_tx_change() if they hold, and ends @op's task. Returns as a task function does. */
int obj_tx_conds_judge(struct obj_op *op);
/** A look is one of the transaction. */
int obj_tx_look(struct dc_tx *tx, struct obj_op *op) MUST_CHECK;
/** It was answered with @rc, as of @epoch. Returns the result. */
int obj_tx_looked(struct dc_tx *tx, struct obj_op *op, struct obj_part *part, daos_epoch_t epoch, int rc) MUST_CHECK;
/** Also without an answer, or before anything was sent. */
void obj_tx_commit_ended(struct dc_tx *tx);

/* ---- a transaction's changes, for the servers that answer its looks (obj_client_draft.c) ---- */

/** If @op is a look of a transaction that has changed @dkey (NULL: any of the object), it gets obj_op.draft. NOMEM */
int  obj_draft_take(struct obj_op *op, const daos_key_t *dkey) MUST_CHECK;
/** The same for a fetch, whose conditions go with the draft; without any it needs none. */
int  obj_draft_take_conds(struct obj_op *op) MUST_CHECK;
/** The same for a probe, which always gets a draft. It asks for @akey, or for the dkey if that is NULL. */
int  obj_draft_take_probe(struct obj_op *op, daos_key_t *akey) MUST_CHECK;
/** What it has for the group of the request. */
void obj_draft_put(const struct obj_draft *draft, struct obj_hdr *hdr);
void obj_draft_free(struct obj_draft *draft);
/** Is @th a transaction that has changed the object? */
bool obj_has_draft(struct dc_obj *obj, daos_handle_t th);

/* ---- a transaction's fetch of what it has changed (obj_client_own.c) ---- */

/** If it is one, it gets obj_op.own, and other arguments and conditions. */
int obj_own_ask(struct obj_op *op, bool sizes_only) MUST_CHECK;
/** The server has sent values, and its answer fits these arguments. */
int obj_own_found(struct obj_own *own, const struct obj_rw_out *out) MUST_CHECK;
/** The results, into the program's arguments. */
int  obj_own_answer(struct obj_op *op, int server_rc) MUST_CHECK;
void obj_own_free(struct obj_own *own);
