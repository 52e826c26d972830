/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of this folder share. */
#pragma once

#include "base/alloc.h"
#include "dtx/dtx_receipt.h"
#include "dtx/dtx_rpc.h"
#include "dtx/dtx_server.h"

#define DTX_BUCKET_NR 64u
#define DTX_PLACE_NR  256u
#define DTX_GONE_NR   4096u
/** No client asks for what is older: object/obj_rpc.h */
#define DTX_ID_LIFE_NS (3700 * NSEC_PER_SEC)

/** The module's data for an engine. */
struct dtx_module {
	const struct ds_pool_dtx_ops *pool_ops; /**< first: the pool module calls them */
	dtx_settled_fn_t              settled;
};
struct dtx_module *dtx_module_of(struct engine *eng);

struct dtx_told;

/** A target that shares groups with ours. */
struct dtx_peer {
	struct d_hash_node node; /**< dtx_tgt.peer_tab, by who */
	d_list_t           link; /**< dtx_tgt.peers */
	struct dtx_tgt    *tgt;
	struct dtx_member  who;
	uint64_t           heard_ns;    /**< when the last request that it answered was sent: until a while after it we may read */
	uint32_t           heard;       /**< under which version of the map; 0: never */
	uint64_t           answered_ns; /**< when we answered it last: so long it may think that it may read */
	uint32_t           life;        /**< which process of the rank that was: crt_req_life() */
	uint32_t           hold_life;
	uint32_t           granted; /**< Under this version of the map, it grants leases in place of the service. 0: it does not. */
	uint64_t           granted_ns; /**< When the last such lease began. */
	uint64_t           hold_ns; /**< it left a group, and may read until then, if hold_life has not ended */
	daos_epoch_t       clock;   /**< ours when the last request that it answered was sent: it is ahead of that */
	daos_epoch_t       read_bound; /**< by its last request, it may read up to this epoch */
	bool               reads_near; /**< it keeps to DTX_AHEAD, and not only to DTX_AHEAD_OLD */
	uint32_t           greeted; /**< version of the map under which it told what it has; 0: never */
	bool               asked;   /**< a ULT asks whether it knows that it left */
	bool               telling; /**< a ULT tells it news */
	d_list_t           told;    /**< struct dtx_tell, in the order of their commits */
	uint32_t           told_nr;
	struct dtx_ref    *forgets; /**< [DTX_REF_NR_MAX], NULL: never any */
	uint32_t           forget_nr;
	daos_epoch_t       confirmed; /**< the highest epoch that the peer has confirmed as durable since this target's start */
	daos_epoch_t       confirmed_stored; /**< the value of `confirmed` that was last given to the store */
	bool               compared;         /**< the peer has told what this target had confirmed before its start */

	struct dtx_receipts receipts;       /**< as this target sends them */
	uint64_t            receipt_stored; /**< the value of receipts.held that was last given to the store */
	bool                receipt_loaded;
};

/** Who may ask for the id of a committed change, besides members that have not committed it. */
enum dtx_needs {
	DTX_NEEDS_CLIENT,
	DTX_NEEDS_PARTS, /**< of the transaction that it decides, and the client */
	DTX_NEEDS_EVER,  /**< an absent member, or parts of which nobody knows any more */
	DTX_NEEDS_NOBODY /**< it is a part */
};

/** A committed change whose id is still needed: members that have not committed it durably may ask. */
struct dtx_told {
	enum dtx_needs   needs;
	struct dtx_told *whole; /**< of a part, at its decider: the transaction, which waits for this */
	bool             stays; /**< so it is: the id is not forgotten */
	d_list_t         link;  /**< dtx_tgt.closed, once all have confirmed */
	struct dtx_ref   ref;
	uint32_t         left; /**< confirmations that are missing */
	uint32_t         member_nr;
	struct dtx_peer *members[]; /**< followed by a struct dtx_tell for each */
};
/** News of a change for one peer. */
struct dtx_tell {
	d_list_t         link;
	struct dtx_told *told;
};

/** A layout as last computed. */
struct dtx_place {
	daos_obj_id_t     oid;
	struct pl_layout *layout; /**< NULL: none */
};

/** The last result of dtx_group_find(). A request asks for its group several times. */
struct dtx_last_group {
	daos_obj_id_t    oid;
	uint32_t         grp;
	struct dtx_group group; /**< Its version is 0 if there is no result. */
};

/** An attempt that was dropped lately: late copies of its request are refused. */
struct dtx_gone {
	struct dtx_id id;
	daos_epoch_t  epoch;
};

/** What the pool service has stored about this target's work (dtx_witness.c). */
struct dtx_report {
	uint32_t     version;
	daos_epoch_t epoch; /**< It covers the writes from this epoch on. */
	uint64_t     sent_ns;
};
/** A report of reads is valid for this time after it was sent. */
#define DTX_REPORT_LEASE_NS (3 * NSEC_PER_SEC)

/** Has this target gone back in time? See dtx_rewind.c. The order of the states matters. */
enum dtx_rewind_state {
	DTX_REWIND_UNASKED,
	DTX_REWIND_ASKING,  /**< the first round of requests to all targets is running */
	DTX_REWIND_ASKED,   /**< each peer that was silent is asked when it is needed */
	DTX_REWIND_FOUND,   /**< a peer has proved it for a target of this engine, and the pool map does not record it yet */
	DTX_REWIND_TRUSTED, /**< the shard was created or declared lost since it was opened, so no peer needs to be asked */
};
/** The ULT that raises the bound after writes, and tells it to other nodes. */
enum dtx_renewal {
	DTX_RENEWAL_IDLE,    /**< it does not exist */
	DTX_RENEWAL_DUE,     /**< it has to raise the bound again */
	DTX_RENEWAL_TELLING, /**< it ends after telling the bound */
};
struct dtx_rewind {
	enum dtx_rewind_state state;
	enum dtx_renewal      renewal;
	daos_epoch_t          opened_bound; /**< vos_pool_epoch_max() when the shard was opened */
	uint64_t              asking_until_ns;
	struct ult_eventual   first_round;    /**< set when that round has ended */
	bool                  running, woken; /**< the ULT exists; it has to take another step */
	uint32_t              told_version;   /**< of the last map under which the keepers were told */
	bool                  told_lost;      /**< a map has recorded a loss, and the bound has not been raised since */
	bool                  must_tell;      /**< others have not been told the bound under that map */
	bool                  finding_stored;
	bool                  announced;  /**< the event was raised */
	bool                  is_awaited; /**< the target counts in ds_pool.sp_unasked_nr */
	bool                  must_share; /**< the engine's other targets do not know the stored finding yet */
	uint32_t              rewound_nr; /**< ds_pool.sp_rewound_nr, as far as this target has acted on it */

	uint64_t            receipt_base;   /**< is added to the numbers of transactions */
	uint64_t            opened_receipt; /**< no receipt from before the shard was opened is higher */
	uint64_t            last_receipt;
	uint64_t            shown_receipt; /**< the highest that any peer holds, as far as it has shown it */
	uint64_t            clock_lead;    /**< of the last read's time over plat_boot_ns(), as an epoch */
	struct ult_eventual keepers_heard; /**< under the map told_version */
	uint64_t            keepers_until_ns;
};

struct dtx_width {
	uuid_t   cont;
	uint32_t cid;
};
/** For each container with erasure-coded objects on a target, the class with most cells. */
struct dtx_widths {
	struct dtx_width *v;
	uint32_t          nr;
};

/** The module's part of a pool's shard: ds_pool_child.spc_dtx. */
struct dtx_tgt {
	struct ds_pool_child *child;
	struct d_hash         attempts;               /**< under way, led here */
	d_list_t              buckets[DTX_BUCKET_NR]; /**< the same by object, ascending epochs */
	d_list_t              peers;
	struct d_hash         peer_tab;
	uint64_t              opened_ns;    /**< by plat_boot_ns(): what an earlier life promised, it promised before */
	uint64_t              hold_ns;      /**< until then somebody who left a group may read still: of all peers, */
	uint64_t              hold_any_ns;  /**< and of those that cannot be told from one another */
	uint32_t              hold_version; /**< of the map that these are reckoned for */
	struct ult_cond       held;         /**< one of them reads no more; with held_lock */
	struct ult_mutex      held_lock;
	struct pl_groups     *wide_groups; /**< of objects with several groups */
	struct dtx_place      places[DTX_PLACE_NR];
	struct dtx_last_group last_group;
	struct d_spares       spare_asks; /**< for groups of replicas: dtx_lead.c */
	struct dtx_peer      *last_peer;  /**< The last result of dtx_peer_get(), or NULL. */
	d_list_t              resolving; /**< changes that are being given an end: dtx_settle.c */
	struct ult_mutex      settle_lock;
	struct dtx_rewind     rewind;
	uint32_t              floored; /**< version of the map for which dtx_marks_renew() was done */
	uint32_t              passed;  /**< version of the map for which dtx_marks_pass_reads() was done */
	daos_epoch_t          first_map_clock; /**< the engine's clock when this target got its first map; 0: not noted yet */
	uint32_t              settled; /**< version of the map under which all prepared before has an end */
	d_list_t              closed;  /**< struct dtx_told: committed everywhere, the client may ask */
	struct dtx_gone      *gone;    /**< [DTX_GONE_NR] by hash of the id; NULL: nothing was dropped */
	struct ult_eventual   stop;    /**< set with stopping: whoever pauses looks */
	bool                  stopping;
	bool                  looking; /**< a ULT looks after what stays prepared */
	struct hlc_past       past;
	daos_epoch_t          released;      /**< No target asks for the ID of an earlier change (dtx_ids.c). */
	struct dtx_marks     *marks;         /**< dtx_marks.c; NULL: no transaction was here */
	uint32_t              plain_nr;      /**< changes under way that are not led */
	bool                  ready;         /**< It may be a member that lacks data (dtx_fill.c). */
	uint32_t              ready_at;      /**< The version of the map under which it got ready. */
	uint32_t              drain_refused; /**< version of the map under which that was said last */
	struct dtx_widths     widths;        /**< what dtx_target_widest() says, */
	uint64_t              widest_until_ns;
	daos_epoch_t          fill_epoch; /**< what is older comes by copying; 0: not known yet */
	daos_epoch_t          whole_to;   /**< ready: of before this epoch it has everything */
	bool                  filled;     /**< it has everything, but the map does not say so yet */
	struct dtx_report     reports[POOL_USE_NR];
	struct ult_mutex      report_lock;
	uint32_t              unanswered_nr; /**< Reports that have not reached the service. */
	uint32_t              asked_version; /**< of the last report, with or without a reply */
};

/* dtx_module.c */
/** Until no change of @cont with an epoch at or before @epoch is under way that is led here. */
MAY_YIELD void dtx_changes_await(struct dtx_tgt *tgt, const uuid_t cont, uint64_t epoch);

/* dtx_place.c */
void dtx_places_free(struct dtx_tgt *tgt);

struct dtx_member dtx_member_self(const struct ds_pool_child *child);
/** The absent members of a group that could take it over from this target. */
struct dtx_successors {
	uint32_t          nr;
	struct dtx_member v[DTX_COPY_MAX];
};
/** @report is the last one of reads. Errors: AGAIN it is not of the present map | NOMEM */
int dtx_successors_find(struct dtx_tgt *tgt, daos_unit_oid_t oid, uint32_t version,
			struct dtx_successors *ret) MUST_CHECK;
/** Makes sure that no absent member has taken over the group of @oid (dtx_witness.c). Errors: AGAIN */
MAY_YIELD int dtx_witness_read(struct dtx_tgt *tgt, daos_unit_oid_t oid, uint32_t version) MUST_CHECK;
/** The group of something prepared; -DER_NONEXIST: it is not prepared any more. */
int dtx_group_of(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_id *id, struct dtx_group *ret_group) MUST_CHECK;

/* dtx_lead.c */
struct dtx_attempt *dtx_attempt_find(const struct dtx_tgt *tgt, const struct dtx_id *id);
/** Until it has ended. */
MAY_YIELD void dtx_attempt_wait(struct dtx_attempt *att);
/** Is a part of its dkey promised at its epoch, or a later one? */
bool dtx_has_later_part(struct dtx_tgt *tgt, const struct dtx_attempt *att);
/** Until all changes of its dkey that have earlier epochs have ended. */
MAY_YIELD void dtx_wait_before(struct dtx_tgt *tgt, struct dtx_attempt *att);
/** What precedes the epoch: this target leads, and has taken over. */
MAY_YIELD int dtx_lead_prepare(struct dtx_lead *lead, struct ds_cont_hdl *hdl, const struct dtx_id *id, daos_unit_oid_t oid,
			       const daos_key_t *dkey) MUST_CHECK;
/** TX_BUSY: a change with this epoch or a later one is under way */
int dtx_attempt_open_at(struct dtx_tgt *tgt, struct dtx_attempt *att, daos_epoch_t epoch) MUST_CHECK;
/** The outcome of a part is known, or left to others. */
MAY_YIELD void dtx_part_finish(struct dtx_lead *lead);

/* dtx_part.c */
void dtx_part_decide(struct dtx_lead *lead, enum dtx_ref_state outcome);
/** Of a prepared record that is a part: *ret_state as the decider's group says, PREPARED: not known yet. Of others it stays. */
MAY_YIELD int dtx_part_outcome(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_ref *ref, enum dtx_ref_state *ret_state,
			       enum dtx_needs *ret_needs) MUST_CHECK;
/** The error for a request that needs the outcome of the prepared write @id. DATA_LOSS: its decider is lost | AGAIN */
int dtx_part_doubt(struct dtx_tgt *tgt, struct vos_cont *cont, const struct dtx_id *id) MUST_CHECK;
MAY_YIELD int dtx_part_told(struct dtx_tgt *tgt, const struct dtx_ref *refs, uint32_t nr) MUST_CHECK;

/* dtx_marks.c */
/** Under a new map: who led before may have served reads and changes that are not noted here. */
void dtx_marks_renew(struct dtx_tgt *tgt);
/** The pool service has sent its map. */
void dtx_marks_told(struct dtx_tgt *tgt);
/** Before the first epoch under a map: moves the clock past all reads that leaders which have left may have served. */
MAY_YIELD void dtx_marks_pass_reads(struct dtx_tgt *tgt);
/** As dtx_asked_by(), for a request that tells how far its sender reads. */
void dtx_marks_called(struct dtx_tgt *tgt, const struct dtx_member *leader, bool reads_near);
/** A member has replied under the present map, so the clock is past all reads that it served as a leader before. */
void dtx_marks_greeted(struct dtx_tgt *tgt);
/** Until changes that are not led have ended: no new ones begin. */
MAY_YIELD void dtx_plain_await(struct dtx_tgt *tgt);
void         dtx_marks_floor(struct dtx_tgt *tgt, daos_epoch_t epoch);
void         dtx_mark_changed(struct dtx_tgt *tgt, const struct dtx_attempt *att);
void         dtx_mark_read(struct dtx_tgt *tgt, const daos_unit_oid_t *oid, uint64_t dkey_hash, daos_epoch_t epoch);
daos_epoch_t dtx_changed_at(const struct dtx_tgt *tgt, const daos_unit_oid_t *oid, uint64_t dkey_hash);
daos_epoch_t dtx_read_at(const struct dtx_tgt *tgt, const daos_unit_oid_t *oid, uint64_t dkey_hash);

/* dtx_news.c */
/** The leader of @group has committed its part @ref of @whole, whose id is kept until all members have done so durably. */
void dtx_tell_part(struct dtx_tgt *tgt, const struct dtx_group *group, const struct dtx_ref *ref, struct dtx_told *whole);

struct dtx_peer *dtx_peer_get(struct dtx_tgt *tgt, const struct dtx_member *who); /**< NULL: no memory */
/** @ref was committed here: the others are told in passing, and the id is kept until all have confirmed. */
struct dtx_told *dtx_tell_committed(struct dtx_tgt *tgt, const struct dtx_group *group, const struct dtx_ref *ref,
				    enum dtx_needs needs);
/** Of DTX_NEEDS_PARTS: all parts are committed. */
void dtx_told_confirmed(struct dtx_tgt *tgt, struct dtx_told *told);
void dtx_news_free(struct dtx_tgt *tgt);

/* dtx_receipt.c. Except in dtx_receipt_store(), @peer may be NULL. */
MAY_YIELD int dtx_receipts_open(struct dtx_tgt *tgt) MUST_CHECK;
/** Makes all earlier receipts of this target void. */
MAY_YIELD void dtx_receipts_renumber(struct dtx_tgt *tgt);
/** Confirms to @peer, with the next message, all that is durable now. */
void dtx_receipt_give(struct dtx_peer *peer);
MAY_YIELD void dtx_receipt_load(struct dtx_peer *peer);
MAY_YIELD void dtx_receipt_store(struct dtx_peer *peer);
struct dtx_receipts dtx_receipts_for(const struct dtx_peer *peer);
/** Errors: AGAIN this target has gone back in time */
int dtx_receipts_take(struct dtx_peer *peer, struct dtx_receipts theirs);

/* dtx_rewind.c */
/** @peer knows of a confirmed write that this target lacks. */
void          dtx_rewind_proved(struct dtx_peer *peer);
MAY_YIELD int dtx_rewind_open(struct dtx_tgt *tgt) MUST_CHECK;
/** The engine's other targets stop waiting for this one's witnesses. */
void dtx_rewind_release(struct dtx_tgt *tgt);
/** The pool service has sent its map. */
void dtx_rewind_told(struct dtx_tgt *tgt);
/** @peer, which may be NULL, has confirmed that it stores a write of @epoch durably. */
void dtx_rewind_witness(struct dtx_peer *peer, daos_epoch_t epoch);
/** Stores what @peer, which may be NULL, has confirmed. Call it before a flush that happens anyway. */
MAY_YIELD void dtx_rewind_store(struct dtx_peer *peer);
/** This target commits writes together with @peer, which may be NULL. Other nodes will hear of that. */
void dtx_rewind_committed(struct dtx_peer *peer);
MAY_YIELD int  dtx_answer_confirmed(struct dtx_tgt *tgt, crt_rpc_t *rpc) MUST_CHECK;

/* dtx_ids.c: struct ds_pool_dtx_ops */
MAY_YIELD int dtx_ids_look(struct ds_pool_child *child, daos_epoch_t before, struct ds_pool_ids *ret_ids) MUST_CHECK;
MAY_YIELD int dtx_ids_forget(struct ds_pool_child *child, daos_epoch_t before) MUST_CHECK;
void          dtx_ids_release(struct ds_pool_child *child, daos_epoch_t before);

/* dtx_lease.c */
void dtx_lease_heard(struct dtx_peer *peer, uint64_t sent_ns, uint32_t version, daos_epoch_t clock);
/** How far a leader's transactions may read ahead of the clocks of the other members: dtx_marks.c. */
#define DTX_AHEAD     hlc_span_from_ns(80 * NSEC_PER_MSEC)
#define DTX_AHEAD_OLD hlc_span_from_ns(NSEC_PER_SEC) /**< up to release d558e95 */
/** Before anything is acknowledged or committed for a group: until nobody who left it reads any more. */
MAY_YIELD void dtx_hold(struct dtx_tgt *tgt);

/* dtx_fill.c */
/** ds_pool_dtx_ops.child_whole_through */
daos_epoch_t dtx_target_whole_through(const struct ds_pool_child *child);
/** By its map, leaders keep the id of each change that it has prepared until it has heard the end. */
bool dtx_target_is_told(const struct ds_pool_child *child);
/** What is known here of an attempt that the map's other members ask about while this target is filled. */
int dtx_filling_state(const struct dtx_tgt *tgt, const struct dtx_ref *ref, uint32_t *state) MUST_CHECK;
int dtx_answer_conts(struct dtx_tgt *tgt, crt_rpc_t *rpc) MUST_CHECK;
MAY_YIELD int dtx_answer_ids(struct dtx_tgt *tgt, crt_rpc_t *rpc) MUST_CHECK;
int dtx_answer_merged(struct dtx_tgt *tgt, crt_rpc_t *rpc);
/** The container of this target after at->cont (zeroed: the first), to there. False: there is none. */
bool dtx_next_cont(const struct ds_pool_child *child, struct dtx_ref *at);

/* dtx_member.c */
MAY_YIELD void dtx_call_handler(crt_rpc_t *rpc);
/** The state of an attempt here. */
uint32_t dtx_ref_state(struct vos_cont *cont, const struct dtx_ref *ref);
/** The same, and UNKNOWN without its container. Errors: IO the store cannot be read, so it may have the attempt | NOMEM */
int dtx_ref_lookup(struct dtx_tgt *tgt, const struct dtx_ref *ref, uint32_t *ret_state) MUST_CHECK;

/* dtx_settle.c */
/**
 * Ask one member; one try. @refs: [nr]; answers in *ret_rpc, to be released by the caller, NULL: not wanted.
 * Errors: of the transport | AGAIN, STALE the maps differ
 */
MAY_YIELD int dtx_call(struct dtx_tgt *tgt, const struct dtx_member *to, enum dtx_op op, const struct dtx_ref *refs,
		       uint32_t nr, crt_rpc_t **ret_rpc) MUST_CHECK;
/** Take an attempt of @oid away from all members of its group, then from here. STALE: another target leads by now. */
MAY_YIELD int dtx_drop_everywhere(struct dtx_tgt *tgt, const struct dtx_group *group, struct vos_cont *cont, daos_unit_oid_t oid,
				  const struct dtx_ref *ref) MUST_CHECK;
/** What was left by leaders before has an end, and no member has anything of @group that is unknown here. */
MAY_YIELD int dtx_take_over(struct dtx_tgt *tgt, const struct dtx_group *group) MUST_CHECK;
/** All that is prepared here in groups this target leads, and nobody carries out any more, gets an end. */
MAY_YIELD int dtx_settle(struct dtx_tgt *tgt) MUST_CHECK;
/** The same for one change that this target's group decides. */
MAY_YIELD int dtx_settle_one(struct dtx_tgt *tgt, const struct dtx_ref *refs, uint32_t nr) MUST_CHECK;
/** Asks the leaders about all writes that are prepared here, and commits those that they have committed. */
MAY_YIELD void dtx_ask_leaders(struct dtx_tgt *tgt);
/** Something is prepared here: should it stay so, its leader is asked. */
void dtx_look_after(struct dtx_tgt *tgt);

/** Are there too few full members to give back what is in the group's cells? */
static inline bool
dtx_group_is_short(const struct dtx_group *group)
{
	return group->full_nr + group->full < group->data_nr;
}
