/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the server's files of this folder share: a request being served. */
#pragma once

#include "base/hlc.h"
#include "container/cont_server.h"
#include "dtx/dtx_server.h"
#include "object/ec/ec.h"
#include "object/server/obj_crowd.h"
#include "object/session/obj_lease.h"
#include "object/server/obj_order.h"
#include "object/server/obj_pace.h"
#include "object/session/obj_read_lease.h"
#include "object/obj_resend.h"
#include "object/csum/csum_wire.h"
#include "vos/vos_dtx.h"

/** The module's data on a target xstream. */
struct obj_tls {
	struct obj_resend_tab resend;
	uint32_t              unswept_nr; /**< changes since ids were last looked through */
	struct hlc_past       past;       /**< says which ids are too old for any client to ask for */
	struct obj_metrics   *metrics;    /**< NULL: it runs without */
	struct obj_pace       pace;
	struct ult_mutex      bufs_lock; /**< of who takes several of the device's buffers for one change */
	d_list_t              aggregators; /**< of ec_aggregate.c */
	struct obj_leases     leases;
	d_list_t              pending; /**< struct obj_pending */

	struct obj_read_leases read_leases;
	struct obj_crowds      crowds;
};
/** That of the calling target. */
struct obj_tls *obj_tls_own(void);

/** Of the calling xstream, a target's. */
struct obj_pace *obj_pace_own(void);
/** obj_pace_begin() there, for a piece that a rebuild of @pool copies. */
MAY_YIELD uint64_t obj_pace_rebuild(const uuid_t pool);

enum obj_access { OBJ_READS, OBJ_CHANGES };

/** A request from begin to reply. */
struct obj_call {
	crt_rpc_t             *rpc;
	const struct obj_hdr  *in;
	struct obj_rhdr       *out;
	struct obj_tls        *tls;
	struct ds_cont_hdl    *hdl;
	enum obj_access        access;
	struct obj_resend_ent *ent;   /**< of a change */
	struct dtx_id          dti;   /**< of a change: goes with it into the container */
	uint64_t               epoch; /**< of a change: now; of a look: as asked, or the newest */
	daos_epoch_t           rollback; /**< the last one when a client's request was admitted; 0 for that of an engine */
	bool                   replayed; /**< carried out before: rc and epoch of then are in @out */
	bool                   answered; /**< the reply is sent */
	bool                   is_counted; /**< ds_cont_change_begin() has counted it */
	bool                   copies;   /**< a look of an engine that copies all there is */
	bool                   joint;    /**< several targets store the object */
	bool                   follows;  /**< a look at a member that does not lead: it knows what is committed, not what will be */
	struct dtx_member      leader;   /**< of the group, if it comes from there */
	bool                   member;   /**< it comes from the group's leader, and is to be prepared */
	bool                   part;     /**< of a transaction that another group's leader decides */
	bool                   cells;    /**< a change that touches cells of an erasure code, and goes to all members */
	bool                   is_other_full;   /**< The last try found no space on another target. */
	bool                   assumes_unsplit; /**< its client knows of no split map of the object */
	bool                   has_fixed_epoch; /**< a look at the newest state that obj_call_look() has given an epoch */
	struct obj_ec          ec;       /**< of an update or a transaction */
	struct obj_ec_update  *ec_update; /**< of ec_write.c */
	const void            *member_in; /**< what members of the group get, if not the request as it is */
	struct obj_csum_parts  parts;     /**< update, fetch: of its data; without a head if it is not sealed */
	d_iov_t                late;      /**< update with OBJ_RF_LATE: a copy of the end of its bulk */
	d_iov_t                note;      /**< for the records of a transaction of several groups */
	uint32_t               part_nr;   /**< other groups of a transaction that is decided here */
	uint32_t               full_part_nr; /**< How often one of them has lacked space. */
	uint32_t               counts_as; /**< enum ds_pool_op */
	uint64_t               begun_ns;
	uint64_t               paced_ns;  /**< of a copy that may go on; 0: it has not come so far */
	uint64_t               bytes;     /**< of values that are stored or read */
	uint64_t               far_bytes; /**< of a fetch: read from other members besides */
	struct vos_draft      *draft;     /**< of a look with OBJ_RF_DRAFT; NULL: none */
	struct ds_cont_pass    pass;
	struct obj_lease_slot *slot; /**< that counts it as a change under way; NULL: none */

	struct obj_read_traffic *traffic; /**< counts the change for read leases; NULL: it is not counted */
	struct obj_pending       pending;
};

/** The shard that names the members of its change, as in dtx_group_find(). */
static inline daos_unit_oid_t
obj_call_group(const struct obj_call *call)
{
	return call->cells ? uoid_of_cells(call->in->oid, 0) : call->in->oid;
}

/** CRC-32C of the values of an update. */
MAY_YIELD uint32_t obj_io_csum(struct vos_io *io, uint32_t iod_nr);

/* ---- changes (obj_change.c) ---- */

/** How a request's change becomes part of a transaction. */
struct obj_body {
	const daos_key_t *dkey;        /**< all of it is in this one; NULL: not so */
	const daos_key_t *pair[2];     /**< otherwise, all of it is in these two; NULL: not so */
	bool              conditional; /**< it depends on what is there */
	/** May it happen? Take the room for it. @flags: VOS_UPDATE_JUDGED or 0, besides the request's own. */
	MAY_YIELD int (*judge)(struct obj_call *call, struct vos_dtx *dtx, uint64_t flags, struct vos_io **ret_io);
	/** The values; takes @io. *ret_csum: of those that came by RMA. NULL: there are none. */
	MAY_YIELD int (*fill)(struct obj_call *call, struct vos_dtx *dtx, struct vos_io *io, uint32_t *ret_csum);
	/** Others take part, and are told how it ended. Both NULL: they don't. */
	MAY_YIELD int (*join)(struct obj_call *call, struct dtx_lead *lead);
	void (*ended)(struct obj_call *call, struct dtx_lead *lead, int rc);
};
/** Put it into a transaction and end that. @lead NULL: nobody else is asked. @ret_csum may be NULL. */
MAY_YIELD int obj_carry_out(struct obj_call *call, const struct obj_body *body, uint64_t flags, enum vos_dtx_how how,
			    struct dtx_lead *lead, uint32_t *ret_csum) MUST_CHECK;
/** Returns when it is durable, on all members where there are several. */
MAY_YIELD int obj_change_run(struct obj_call *call, const struct obj_body *body) MUST_CHECK;
/** Likewise of the leader that decides a transaction (obj_server_tx.c). */
MAY_YIELD int obj_part_begin(struct obj_call *call) MUST_CHECK;
/** A leader's request: checks who sends it, and whether it was done before. */
MAY_YIELD int obj_member_begin(struct obj_call *call) MUST_CHECK;
#define OBJ_CALL_REPEAT 1
/** @rc INPROGRESS, of VOS: wait for what it depends on, then OBJ_CALL_REPEAT. Other results as they are. Not to be called after
 *  a yield. */
MAY_YIELD int obj_call_await(struct obj_call *call, int rc) MUST_CHECK;


/**
 * Check who asks and whether the target is the right one.
 * Errors: NO_HDL | NO_PERM | STALE the client's map is older | INPROGRESS its first copy is under way | CANCELED its
 * client has its answer already
 */
MAY_YIELD int obj_call_begin(struct obj_call *call, crt_rpc_t *rpc, enum obj_access access) MUST_CHECK;
/** Begins a request about a lease: gets only its handle, which must allow @needed. The caller puts the handle if it is there. */
MAY_YIELD int obj_call_open(struct obj_call *call, crt_rpc_t *rpc, enum obj_access needed) MUST_CHECK;
/** Names a container's handle in one client. IDs of changes differ from the client's name in their last bytes only. */
uint64_t obj_call_holder(const struct obj_call *call);
/** Is the target the right one? STALE | AGAIN */
int obj_call_place(struct obj_call *call) MUST_CHECK;
/** Of a change, once it has its handle: obj_server_warm.c. IO */
MAY_YIELD int obj_call_warm(struct obj_call *call) MUST_CHECK;
/** Reply at once; obj_call_end() follows, and says nothing more. */
void obj_call_answer(struct obj_call *call, int rc);
/** Now and then a change forgets some IDs. Whoever leads one calls this after its reply; obj_call_end() does. */
MAY_YIELD void obj_call_sweep(struct obj_call *call);
/** Reply @rc with what the handler filled in. */
MAY_YIELD void obj_call_end(struct obj_call *call, int rc);
/** Look at the state, again as long as changes that the answer depends on are under way. */
MAY_YIELD int obj_call_look(struct obj_call *call, int (*look)(struct obj_call *call, const void *in)) MUST_CHECK;
/** The epoch of the last change, as a look may report it. VOS also counts changes above the look's epoch, which the reply lacks. */
daos_epoch_t     obj_call_stamp(const struct obj_call *call, daos_epoch_t newest);
struct vos_cont *obj_call_vos(const struct obj_call *call);
/** Of a request of a client that has succeeded (obj_server_limit.c). */
uint64_t obj_call_user_bytes(const struct obj_call *call);
/** Carry a change out, at call->epoch; while there is no space, wait for what was deleted and do it
 * again. */
MAY_YIELD int obj_call_change(struct obj_call *call,
			      int (*change)(struct obj_call *call, const void *in)) MUST_CHECK;
/** For a change that cannot be repeated here: waits until some space has come back, none can, or @wait_ns have passed. */
MAY_YIELD void obj_call_free_space(struct obj_call *call, uint64_t wait_ns);

/* obj_server_draft.c */
/** Makes call->draft of the header's. INVAL | REC2BIG | NOMEM */
int           obj_call_draft(struct obj_call *call) MUST_CHECK;
/** Do the conditions hold that came with it? NONEXIST */
MAY_YIELD int obj_draft_conds_check(struct obj_call *call) MUST_CHECK;

/* obj_server_loss.c */
/** May a read be answered, in a pool that has accepted a loss? Errors: DATA_LOSS | AGAIN | INPROGRESS */
MAY_YIELD int obj_loss_check(struct obj_call *call) MUST_CHECK;
/** Tells the service if an object has less redundancy than all objects before. Backups need to know that. Errors: AGAIN */
MAY_YIELD int obj_weakness_note(struct obj_call *call) MUST_CHECK;

/* obj_server_split.c */
/** Errors: OBJ_RC_SPLIT the object has a split map at @epoch | INPROGRESS | INVAL it is not a head */
MAY_YIELD int obj_split_check(struct obj_call *call, daos_epoch_t epoch) MUST_CHECK;
/** May the leader carry out a change that assumes no split? Also OBJ_RC_CROWDED | OVERLOAD_RETRY a client is splitting it */
MAY_YIELD int obj_split_admit(struct obj_call *call) MUST_CHECK;

/* obj_server_pipe.c */
/** Runs a pipeline within a look. The memory of @out belongs to the call's request. */
MAY_YIELD int obj_pipe_run(struct obj_call *call, const struct obj_pipe_in *in, struct obj_pipe_out *out) MUST_CHECK;

/** Extents that are counted to tell how much of an array has data. A query stays cheap however many there are. */
#define OBJ_USED_LOOK_NR 256

/* csum_server_late.c */
/** Of an update whose parts and cells are known: make room for call->late, if it has OBJ_RF_LATE. PROTO | NOMEM */
int           obj_late_check(struct obj_call *call) MUST_CHECK;
/** Read call->late until the client has written it. @was_read: once, with the values. TIMEDOUT | errors of a transfer */
MAY_YIELD int obj_late_await(struct obj_call *call, bool was_read) MUST_CHECK;

/* handlers; each runs in a ULT of its own */
MAY_YIELD void ds_obj_update_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_fetch_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_enum_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_punch_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_query_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_map_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_pipe_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_survey_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_changes_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_damage_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_fragment_hdlr(crt_rpc_t *rpc);
/**
 * A user's read of @iods has failed with @rc. Repairs them if the client has no other replica to try (obj_server_repair.c).
 * Returns OBJ_CALL_REPEAT if the read may now succeed, and otherwise the error for the client. *@try_nr is 0 before the first call.
 */
MAY_YIELD int obj_call_repair(struct obj_call *call, const daos_key_t *dkey, const struct obj_iods *iods, uint32_t *try_nr,
			      int rc) MUST_CHECK;
MAY_YIELD void ds_obj_tx_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_cells_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_lease_hdlr(crt_rpc_t *rpc);
MAY_YIELD void ds_obj_read_lease_hdlr(crt_rpc_t *rpc);

extern const struct dss_module dss_module_obj;

/** Has the container been rolled back since @epoch? 0 stands for no epoch. Members and parts follow their leader instead. */
static inline bool
obj_call_is_rolled_back(const struct obj_call *call, daos_epoch_t epoch)
{
	return epoch != 0 && epoch <= call->rollback;
}

/** A client's request has got its epoch. AGAIN: a rollback has begun since its admission, and may have an earlier epoch. */
static inline int
obj_call_check_timeline(const struct obj_call *call)
{
	return ds_cont_last_rollback(call->hdl) == call->rollback ? 0 : -DER_AGAIN;
}
