/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the server files of this folder share. */
#pragma once

#include "base/hash.h"
#include "base/rank_list.h"
#include "container/cont_df.h"
#include "container/cont_hdl_filter.h"
#include "container/cont_rpc.h"
#include "container/cont_rules.h"
#include "container/cont_server.h"
#include "container/cont_timeline.h"
#include "mgmt/mgmt_server.h"
#include "pool/pool_svc.h"

/* ---- the service's side: xstream 0 ---- */

/** The container part of a pool service that leads: containers being destroyed, which can't be opened. */
struct cont_svc {
	d_list_t         destroying; /**< of struct cont_destroying */
	struct ult_mutex     snap_lock;  /**< one change of snapshots or timelines at a time, until the targets know */
	uuid_t               frozen;     /**< The container whose rollback is being decided; null: none */
	uuid_t                stray;      /**< The last container of cont_gone_recall(), until it is swept; null: none */
	d_list_t         budgets;    /**< of cont_svc_limit.c */
	struct cont_holders *holders;    /**< of cont_svc_holders.c */
	struct cont_calendar *calendar;   /**< of cont_svc_calendar.c */
	d_list_t              rosters;    /**< of session/svc_roster.c */
	uint64_t              up_ns;      /**< when it began to lead, by plat_boot_ns() */
	struct {
		uuid_t   cont;
		uint64_t epoch; /**< 0: none */
	} pending;              /**< The snapshot that the engines are being told of, before it is stored. */
};

/* cont_svc_db.c: records in the rdb */
static inline struct rdb_path
cont_props_path(const uuid_t cont)
{
	return pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_PROPS);
}
/** A container has a label, or the default, which says that it has none. */
static inline bool
cont_is_label(const char *label)
{
	return strcmp(label, DAOS_PROP_CO_LABEL_DEFAULT) != 0;
}
/** UUID of a container by label, or without one check that @uuid is one's. Errors: NONEXIST. */
MAY_YIELD int cont_find(struct rdb_tx *tx, const char *label, const uuid_t uuid, uuid_t ret_uuid) MUST_CHECK;
MAY_YIELD int cont_get(struct rdb_tx *tx, const uuid_t uuid, struct cont_df *ret_df) MUST_CHECK;
int cont_put(struct rdb_tx *tx, const uuid_t uuid, const struct cont_df *df) MUST_CHECK;
/** All but the label: cont_label_drop() first. */
int cont_remove(struct rdb_tx *tx, const uuid_t uuid) MUST_CHECK;
int cont_label_put(struct rdb_tx *tx, const char *label, const uuid_t uuid) MUST_CHECK;
int cont_label_del(struct rdb_tx *tx, const char *label) MUST_CHECK;
MAY_YIELD int cont_hdl_get(struct rdb_tx *tx, const uuid_t hdl, struct cont_hdl_df *ret_df) MUST_CHECK;
int cont_hdl_put(struct rdb_tx *tx, const uuid_t hdl, const struct cont_hdl_df *df) MUST_CHECK;
int cont_hdl_del(struct rdb_tx *tx, const uuid_t hdl) MUST_CHECK;

/** Container handles that match; free(v). */
struct cont_hdls {
	uuid_t  *v;
	uint32_t nr, room;
	bool     exclusive; /**< one of them is */
};
/** Those of a container, and of any of the pool handles; NULL or 0: whichever. */
MAY_YIELD int cont_hdls_find(struct rdb_tx *tx, const unsigned char *cont, const uuid_t *pool_hdls, uint32_t pool_hdl_nr,
			     struct cont_hdls *ret_hdls) MUST_CHECK;
/** Those of which every engine's copy is right: all without CONT_HDL_REVISED. free(v), also after an error. */
MAY_YIELD int cont_hdls_find_unrevised(struct rdb_tx *tx, struct cont_hdls *ret_hdls) MUST_CHECK;
/** The UUIDs of all containers. free(v), also after an error. */
MAY_YIELD int cont_uuids_get(struct rdb_tx *tx, struct cont_hdls *ret_conts) MUST_CHECK;
/** Gives the handle a new notice (cont_notice.h), and marks it as revised. */
void cont_hdl_notice_raise(struct cont_hdl_df *df);
/** A recovered service must not hand out the object IDs that its lost leader may have handed out. */
MAY_YIELD int cont_skip_oids(struct rdb_tx *tx) MUST_CHECK;
/** Nor may it accept the writes of a session that only the lost leader has known. */
MAY_YIELD int cont_hdls_fence_all(struct rdb_tx *tx) MUST_CHECK;
/** ds_pool_cont_ops.redun_facs */
MAY_YIELD int cont_redun_facs(struct rdb_tx *tx, struct pool_cont_facs *ret_facs) MUST_CHECK;
/** Records that the container's metadata has changed now (ci_md_mtime). */
MAY_YIELD int cont_mtime_update(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont) MUST_CHECK;
/** Stores that the losses which were accepted up to @map_version have left no unreadable file in the container. */
MAY_YIELD int cont_intact_since_put(struct rdb_tx *tx, const uuid_t cont, uint32_t map_version) MUST_CHECK;
/** The snapshots, ascending, and the timeline, in memory of the request. */
MAY_YIELD int cont_snaps_get(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc, struct cont_snaps *ret_snaps) MUST_CHECK;
/** The same in a transaction of its own. */
MAY_YIELD int cont_snaps_read(struct pool_svc *svc, const uuid_t cont, crt_rpc_t *rpc, struct cont_snaps *ret_snaps) MUST_CHECK;
/** Returns the timeline of cont_snaps_get() for a change, which may add one rollback. It creates an empty one if there is none. */
struct cont_timeline *cont_timeline_edit(struct cont_snaps *snaps);
int cont_timeline_put(struct rdb_tx *tx, const uuid_t cont, const struct cont_snaps *snaps) MUST_CHECK;
static inline const struct cont_history *
cont_history_of(const struct cont_snaps *snaps)
{
	return &cont_timeline_of(snaps->timeline.v, snaps->timeline.nr)->history;
}
/** Joins the two fields of a message. */
static inline struct cont_snaps
cont_snaps_with(struct cont_snaps snaps, struct crt_u64_array timeline)
{
	snaps.timeline = timeline;
	return snaps;
}

/** A request about an open container: checks the handle and what it may do. @df of the handle. */
MAY_YIELD int cont_hdl_check(struct rdb_tx *tx, const uuid_t cont, const uuid_t hdl, uint64_t capa, struct cont_hdl_df *ret_df) MUST_CHECK;
/** The same without a check of rights, so it also gives a suspended handle. */
MAY_YIELD int cont_hdl_of(struct rdb_tx *tx, const uuid_t cont, const uuid_t hdl, struct cont_hdl_df *ret_df) MUST_CHECK;

/* cont_svc_holders.c: which engines have which handles */
/** Returns NULL if memory runs out. */
struct cont_holders *cont_holders_create(void);
void cont_holders_free(struct cont_holders *holders);
/** In the transaction that opens a handle: no engine has it yet. */
void cont_holders_begin(struct pool_svc *svc, const uuid_t hdl);
/** From now on, any engine may have the handle. */
void cont_holders_forget(struct pool_svc *svc, const uuid_t hdl);
/** In the transaction that reads the handle for @ranks. */
void cont_holders_add(struct pool_svc *svc, const uuid_t hdl, const d_rank_list_t *ranks);
/** In the transaction that marks @hdl as revised: the next cont_holders_resolve() makes its holders drop their copies. */
int cont_holders_outdate(struct pool_svc *svc, const uuid_t hdl) MUST_CHECK;
/** Makes the engines drop all closed handles that they may still have. Errors: UNREACH an engine does not answer | of the rdb */
MAY_YIELD int cont_holders_resolve(struct pool_svc *svc, enum ds_pool_closing closing) MUST_CHECK;
/** The same on all engines in service. They also drop revised handles, and complete the changes that they have begun. */
MAY_YIELD int cont_holders_drain(struct pool_svc *svc) MUST_CHECK;
/** If the service was ever recovered, waits until cont_hdls_fence_all() is in force on the engines. Errors: UNREACH */
MAY_YIELD int cont_holders_confirm_recovery(struct pool_svc *svc) MUST_CHECK;
/** Errors: EXIST one of @hdls was opened in this term, or an engine may have it | UNREACH an engine does not answer */
MAY_YIELD int cont_holders_check_unused(struct pool_svc *svc, const struct cont_hdls *hdls) MUST_CHECK;
/** Removes @hdls [nr] in @tx. *@ret_revocation must be NULL, and stays so on errors and without handles. */
int cont_revoke_begin(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t *hdls, uint32_t nr,
		      struct cont_revocation **ret_revocation) MUST_CHECK;
/** ds_pool_cont_ops.hdls_revoke */
MAY_YIELD int cont_revoke_end(struct pool_svc *svc, struct cont_revocation *revocation, enum ds_pool_closing closing,
			      int tx_rc) MUST_CHECK;

/* session/ */
MAY_YIELD int cont_op_session(struct pool_svc *svc, crt_rpc_t *rpc);
/** May @hdl be opened or fetched? Errors: NOTSUPPORTED it is a writer of an earlier release, and the container has sessions */
MAY_YIELD int cont_sessions_admit_hdl(struct rdb_tx *tx, const struct cont_hdl_df *hdl) MUST_CHECK;
/** Forgets the sessions of a destroyed container, or with NULL those of all. */
void cont_rosters_drop(struct cont_svc *cs, const unsigned char *cont);

/* cont_svc_label.c */
/** Have the index find the container by @label, and no longer by the one it has. EXIST it is another's */
MAY_YIELD int cont_label_set(struct rdb_tx *tx, const uuid_t cont, const char *label) MUST_CHECK;
/** Out of the index. @label: its property */
MAY_YIELD int cont_label_drop(struct rdb_tx *tx, const uuid_t cont, const char *label) MUST_CHECK;
/** Those of @conts that the index finds by another label than their property, or by none: "". */
MAY_YIELD int cont_labels_check(struct rdb_tx *tx, crt_rpc_t *rpc, const struct pool_attrs *conts, struct pool_attrs *ret_wrong) MUST_CHECK;
MAY_YIELD int cont_op_label_mend(struct pool_svc *svc, crt_rpc_t *rpc);

/* cont_svc_props.c */
/** All properties of a new container, or -DER_*: what was given, what the pool has, defaults; owner from @ident. */
MAY_YIELD int cont_props_new(struct pool_svc *svc, struct rdb_tx *tx, const daos_prop_t *given, const struct sec_ident *ident,
			     daos_prop_t **ret_prop) MUST_CHECK;
MAY_YIELD int cont_op_query(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_prop_set(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_set_owner(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_acl_change(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_attr(struct pool_svc *svc, crt_rpc_t *rpc);
/** Information of a container. */
MAY_YIELD int cont_info_fill(struct rdb_tx *tx, crt_rpc_t *rpc, const uuid_t cont, daos_cont_info_t *ret_info) MUST_CHECK;
/** RF: the container has the mark of cont_unfinished.h */
MAY_YIELD int cont_check_finished(struct rdb_tx *tx, const uuid_t cont) MUST_CHECK;

/* cont_svc_seal.c */
/** Keep @seal of a new container, which must be what its properties ask for. INVAL | NOTSUPPORTED there is none */
int cont_seal_create(struct rdb_tx *tx, const uuid_t cont, const daos_prop_t *prop, const d_iov_t *seal) MUST_CHECK;
/** Into the reply of CONT_OPEN. NOTSUPPORTED: its client would store plain values */
MAY_YIELD int cont_seal_tell(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc) MUST_CHECK;
/** Fills in what ds_cont_coding_fetch() asks for. */
MAY_YIELD int cont_coding_tell(struct rdb_tx *tx, const uuid_t cont, struct cont_hdl_find_out *out) MUST_CHECK;
MAY_YIELD int cont_op_set_key(struct pool_svc *svc, crt_rpc_t *rpc);

/* cont_svc_limit.c. @cont NULL or null: of the pool */
MAY_YIELD int cont_limits_get(struct rdb_tx *tx, const unsigned char *cont, struct cont_limits *ret_limits) MUST_CHECK;
/** They were set: tell the targets. */
MAY_YIELD int cont_limits_changed(struct pool_svc *svc, const unsigned char *cont) MUST_CHECK;
MAY_YIELD int cont_op_limit_ask(struct pool_svc *svc, crt_rpc_t *rpc);
/** Here NULL means all. */
void cont_budgets_drop(struct cont_svc *cs, const unsigned char *cont);

/* cont_svc_losses.c */
MAY_YIELD int cont_op_losses(struct pool_svc *svc, crt_rpc_t *rpc);
/** All objects of the container survive @ret_weakest failures, which is at most its rd_fac. */
MAY_YIELD int cont_redundancy_get(struct rdb_tx *tx, const uuid_t cont, uint32_t *ret_rd_fac, uint32_t *ret_weakest) MUST_CHECK;
/** Before object numbers are allocated, or a rollback: stores the records as they are for a reader at the epoch @state. */
MAY_YIELD int cont_losses_store(struct pool_op *op, const uuid_t cont, daos_epoch_t state) MUST_CHECK;

/* cont_svc_list.c */
MAY_YIELD int cont_op_list(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_filter(struct pool_svc *svc, crt_rpc_t *rpc);

/* cont_svc.c */
MAY_YIELD int cont_op_create(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_destroy(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_open(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_close(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_hdl_find(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_alloc_oids(struct pool_svc *svc, crt_rpc_t *rpc);
extern const struct ds_pool_cont_ops cont_pool_ops;

/* cont_svc_snap.c */
MAY_YIELD int cont_op_snap_create(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_snap_destroy(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_snap_list(struct pool_svc *svc, crt_rpc_t *rpc);
/** Makes the engines drop a snapshot that a leader has begun and not stored. Errors: BUSY | UNREACH */
MAY_YIELD int cont_snaps_sweep(struct pool_svc *svc) MUST_CHECK;
/** Completes a list of cont_snaps_get() for an engine. Errors: NOMEM */
int cont_snaps_add_pending(const struct cont_svc *cs, const uuid_t cont, crt_rpc_t *rpc, struct cont_snaps *snaps) MUST_CHECK;
/** A snapshot as it is stored. */
struct cont_snap_df {
	uint64_t call;                        /**< the random number of the call that took it, or an enum cont_pin_snap */
	char     name[DAOS_SNAPSHOT_MAX_LEN]; /**< stored without its NUL */
};
/** Errors: NONEXIST */
MAY_YIELD int cont_snap_get(struct rdb_tx *tx, const uuid_t cont, uint64_t epoch, struct cont_snap_df *ret_df) MUST_CHECK;
int cont_snap_put(struct rdb_tx *tx, const uuid_t cont, uint64_t epoch, uint64_t call, const char *name) MUST_CHECK;
int cont_snap_del(struct rdb_tx *tx, const uuid_t cont, uint64_t epoch) MUST_CHECK;
/** Errors: EXIST a snapshot has that name */
MAY_YIELD int cont_snap_check_name(struct rdb_tx *tx, const uuid_t cont, const char *name) MUST_CHECK;
/** May a container with @nr snapshots get another one? Errors: NOSPACE */
MAY_YIELD int cont_snap_check_count(struct rdb_tx *tx, const uuid_t cont, uint32_t nr) MUST_CHECK;

/* cont_svc_pin.c */
MAY_YIELD int cont_op_moment_pin(struct pool_svc *svc, crt_rpc_t *rpc);
/**
 * Stores the timeline of @snaps, whose history was @before. Pinned moments that have left it become snapshots. @snaps gets them.
 * @param gives_way  the history is shortened because a target is full
 */
MAY_YIELD int cont_pins_put_timeline(struct rdb_tx *tx, crt_rpc_t *rpc, const uuid_t cont, const struct cont_history *before,
				     bool gives_way, struct cont_snaps *snaps) MUST_CHECK;

/* cont_svc_access.c */
/** What a container's list gives the user of a pool handle now. A container handle may have less. */
struct cont_rights {
	uint64_t perms; /**< DAOS_ACL_PERM_* */
	bool     is_owner;
};
MAY_YIELD int cont_rights_get(struct rdb_tx *tx, const uuid_t cont, const uuid_t pool_hdl, struct cont_rights *ret_rights) MUST_CHECK;
/**
 * After a change of the ACL or the owners in @op: gives each handle of @cont the rights that it would get now, and evicts or
 * suspends the others. @author, which may be NULL, is the handle that made the change. cont_revoke_end() must follow.
 */
MAY_YIELD int cont_hdls_review(struct pool_op *op, const uuid_t cont, const unsigned char *author,
			       struct cont_revocation **ret_revocation) MUST_CHECK;
/** ds_pool_cont_ops.hdls_review */
MAY_YIELD int cont_pool_hdls_review(struct pool_op *op, const uuid_t *pool_hdls, uint32_t nr, enum ds_pool_review why,
				    struct cont_revocation **ret_revocation) MUST_CHECK;
/**
 * Before a change of rights, outside a transaction: mounts store what they have cached under leases, while they still may.
 * @cont NULL stands for all containers. A failure must not keep a right from ending, so there is no result.
 */
MAY_YIELD void cont_recall_writers(struct pool_svc *svc, const unsigned char *cont);
/** May @hdl set or delete @attrs? Some attributes close the container to everybody. Errors: NO_PERM */
MAY_YIELD int cont_attrs_check_reserved(struct rdb_tx *tx, const struct cont_hdl_df *hdl, const struct pool_attrs *attrs,
					bool sets) MUST_CHECK;

/* cont_svc_creation.c */
MAY_YIELD int cont_op_create_end(struct pool_svc *svc, crt_rpc_t *rpc);

/* cont_svc_history.c */
/** Does @prop, which may be NULL, name a property of the history? */
bool cont_props_have_history(const daos_prop_t *prop);
/** Starts the history of a new container. Errors: INVAL a lock without a history */
MAY_YIELD int cont_history_create(struct pool_op *op, const uuid_t cont, const daos_prop_t *prop) MUST_CHECK;
/** Takes the first step towards the settings in @prop. cont_history_settle() must follow. Errors: NO_PERM it is locked | INVAL */
MAY_YIELD int cont_history_set(struct pool_op *op, const uuid_t cont, const daos_prop_t *prop) MUST_CHECK;
/** Takes both steps of cont_timeline.h. The caller holds snap_lock. */
MAY_YIELD int cont_history_settle(struct pool_svc *svc, crt_rpc_t *rpc, const uuid_t cont, daos_epoch_t cut) MUST_CHECK;
/** Errors: NO_PERM */
MAY_YIELD int cont_history_check_unlocked(struct pool_op *op, const uuid_t cont) MUST_CHECK;
/** Is @epoch a moment that cannot change any more? */
bool cont_history_offers(const struct cont_history *history, daos_epoch_t epoch);
MAY_YIELD int cont_op_moment_find(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_history_query(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_history_trim(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int cont_op_history_unlock(struct pool_svc *svc, crt_rpc_t *rpc);
/* cont_svc_calendar.c */
MAY_YIELD int cont_op_calendar(struct pool_svc *svc, crt_rpc_t *rpc);

/* cont_svc_rollback.c */
MAY_YIELD int cont_op_rollback(struct pool_svc *svc, crt_rpc_t *rpc);
/** Reads the epoch at which the container was last rolled back, or 0. */
MAY_YIELD int cont_last_rollback(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc, daos_epoch_t *ret_epoch) MUST_CHECK;
/** An open with @flags evicts handles. Records whether their clients may open the container again. */
MAY_YIELD int cont_eviction_note(struct rdb_tx *tx, const uuid_t cont, uint64_t flags) MUST_CHECK;
/** Serves dc_cont_query_eviction(). The request has the client's last rollback. The reply's `moment' is a later one, or 0. */
MAY_YIELD int cont_op_eviction_query(struct pool_svc *svc, crt_rpc_t *rpc);

/* cont_svc_recover.c */
/** ds_pool_cont_ops.recover_snaps */
MAY_YIELD int cont_snaps_recover(struct pool_svc *svc, const d_rank_list_t *ranks) MUST_CHECK;

/* cont_svc_tgts.c: to the engines of the pool; the first error */
/** Returns a request that is never sent. It holds the lists of work that no client has asked for, until crt_req_decref(). */
int cont_memory_create(crt_rpc_t **ret_rpc) MUST_CHECK;
/** Brings this engine's clock past theirs. Errors: NOTSUPPORTED one of them would ignore a timeline */
MAY_YIELD int cont_tgts_probe(struct pool_svc *svc) MUST_CHECK;
/** Returns how many of the first @ranges all targets in service have purged, or 0 if one does not say. */
MAY_YIELD uint32_t cont_tgts_count_purged(struct pool_svc *svc, const uuid_t cont, struct vos_rollbacks ranges);
MAY_YIELD int cont_tgts_history_space(struct pool_svc *svc, const uuid_t cont, uint64_t *ret_bytes) MUST_CHECK;
MAY_YIELD int cont_tgts_limits(struct pool_svc *svc, const uuid_t cont, const struct cont_limits *limits) MUST_CHECK;
MAY_YIELD int cont_tgts_destroy(struct pool_svc *svc, const uuid_t cont) MUST_CHECK;
/** The same for ranks that are in service alone, with little patience. */
MAY_YIELD int cont_tgts_destroy_again(struct pool_svc *svc, const uuid_t cont) MUST_CHECK;
/** cont_svc_gone.c: it is being removed in @tx, and the targets were told so when the map had @told_version. */
MAY_YIELD int cont_gone_note(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, uint32_t told_version) MUST_CHECK;
/**
 * An engine has asked for a container that does not exist. If it is known to be destroyed, the ranks will be told so again.
 * Returns the reply: NONEXIST, or an error after which the engine asks again.
 */
MAY_YIELD int cont_gone_recall(struct pool_svc *svc, const uuid_t cont) MUST_CHECK;
/** ds_pool_cont_ops.sweep_stray */
MAY_YIELD void cont_gone_sweep_stray(struct pool_svc *svc);
/** ds_pool_cont_ops.sweep */
MAY_YIELD int cont_gone_sweep(struct pool_svc *svc, uuid_t at) MUST_CHECK;
/** Clients send what they keep back under leases. AGAIN: some lease has neither come back nor run out yet */
MAY_YIELD int cont_tgts_recall(struct pool_svc *svc, const uuid_t cont);
/** @none_new: as in CONT_TGT_SNAPS */
MAY_YIELD int cont_tgts_snaps(struct pool_svc *svc, const uuid_t cont, struct cont_snaps snaps, bool none_new) MUST_CHECK;
/** The same without a new snapshot, for ranks that are in service alone, with little patience. */
MAY_YIELD int cont_tgts_snaps_again(struct pool_svc *svc, const uuid_t cont, struct cont_snaps snaps) MUST_CHECK;
/** Sends a frozen timeline, and outlasts the read leases of excluded targets. Data without redundancy has no such lease. */
MAY_YIELD int cont_tgts_freeze(struct pool_svc *svc, const uuid_t cont, struct cont_snaps snaps) MUST_CHECK;

/* cont_drpc.c */
extern const struct ds_mgmt_drpc_method cont_drpc_methods[], cont_drpc_tgt_methods[];

/* ---- a target's side ---- */

/** A container's timeline on a target, beside what VOS has of it (cont_tgt_history.c). */
struct cont_child_timeline {
	enum cont_timeline_state {
		CONT_TIMELINE_NONE,
		CONT_TIMELINE_KEPT,  /**< This state and the next hold a reference to the container. */
		CONT_TIMELINE_FROZEN /**< A rollback is being decided. */
	} state;
	struct cont_history history;
	daos_epoch_t        rollback;   /**< The epoch of the last one, or 0. */
	uint64_t            quiet_ns;   /**< The target does not ask for an expiry again before this time. */
	daos_epoch_t        barren_hae; /**< At this aggregated epoch, giving up moments would have freed nothing. */
	uint64_t            locked_ns;  /**< Nor does it report again that a locked history fills it before this one. */
	uint64_t            bytes;      /**< The last count of the history's space, */
	uint64_t            recount_ns; /**< which is used until this time. UINT64_MAX: a count is running. */
};
/** A container open on a target. */
struct cont_child {
	struct cont_tgt *cc_tgt;
	d_list_t         cc_link;     /**< cont_tgt.conts */
	uuid_t           cc_uuid;
	struct vos_cont *cc_vos;
	uint64_t         cc_snaps_version; /**< of the list of snapshots that VOS was told */
	uint64_t                   cc_snap_newest;   /**< ever in such a list, before aggregation had passed it */
	uint32_t         cc_ref;      /**< handles, and aggregation while it has work */
	bool             cc_dirty;    /**< may have changed since the last pass; holds a reference */
	uint64_t         cc_touched;  /**< HLC of the last request that may change it */
	bool             cc_ending;   /**< somebody waits to destroy it */
	struct cont_child_timeline cc_timeline;
};
struct cont_hdl {
	struct ds_cont_hdl pub;       /**< first */
	struct d_hash_node node;      /**< cont_tgt.hdls, while open */
	struct cont_child *child;
	uuid_t             pool_hdl;
	uint64_t           user; /**< ds_cont_hdl_user() */
	uint32_t           change_nr; /**< in flight */
};
/** Changes that found no space, and how far reclaiming has come. Moments are HLC readings. */
struct cont_reclaim {
	struct ult_mutex lock;
	struct ult_cond  moved; /**< space may have come back */
	uint64_t         moves, moved_ns;
	uint32_t         waiters;
	uint64_t         wanted;  /**< who waits wants back what was deleted before */
	uint64_t         covered; /**< all that was deleted before is reclaimed */
	uint64_t         changed; /**< the newest change that may have left something */
	struct ult_mutex trim_lock;   /**< One request at a time shortens a history, */
	uint64_t         trimmed;     /**< and the last one did so at this time. */
	uint32_t         stalled_nr;  /**< Passes since then that have left its space unreclaimed. */
	uint64_t         refused;     /**< Who has waited since this time or longer has waited for too many of them. */
	bool             all_touched; /**< Each container that may have something to reclaim is dirty. */
	bool             wants_all;   /**< ds_cont_review() was called, and the service has not yet answered for each container. */
	uint64_t         review_from_ns; /**< An unanswered review pauses until then, because each question costs seconds. */
	bool             met_discard;    /**< The last pass left out a container, because a rebuild was discarding in it. */
	uint32_t         rounds_of;   /**< The ds_pool.sp_copy_nr that the next two belong to. */
	uint64_t         round_ended_ns,
		round_ns; /**< When the target last ended a round of copying, and the time that the next one gets. */
};
/** The container module's part of a pool's shard: ds_pool_child.spc_cont_data. */
struct cont_tgt {
	struct ds_pool_child *pool;
	struct d_hash         hdls;   /**< of struct cont_hdl, by UUID */
	d_list_t              conts;  /**< of struct cont_child */
	d_list_t              gates;  /**< of cont_tgt_limit.c */
	struct ult           *agg;    /**< the background ULT */
	struct ult_eventual   wake;   /**< it has work */
	struct ult_eventual
			      hurry;        /**< ends its pauses: it is to stop, or somebody waits for space */
	bool                  stopping, gc; /**< gc: something was freed */
	uint64_t              returned;     /**< lists of snapshots read before may lack some: ds_cont_returned() */
	uint64_t              trusts_from;  /**< HLC: the target does not use copies that its engine fetched earlier */
	uint64_t              news_nr;    /**< grows with each message that closes handles, or changes any container's snapshots */
	uint64_t              snaps_lost; /**< the target may have heard and forgotten lists of snapshots up to this version */
	uint64_t              delay_ns;  /**< between passes, at least */
	uint64_t              lag_ns;    /**< what is younger isn't aggregated */
	uint32_t              late_nr;   /**< the change_nr of all handles that have left `hdls` */
	struct ult_mutex      spared_lock; /**< A recovered service must not see a record of vos_spared.h that is half stored. */
	struct cont_reclaim   reclaim;
	struct pl_groups     *lost_groups[8]; /**< caches, by the index of a loss */
};

/** What a target has to know to open a handle. */
struct cont_hdl_value {
	uuid_t             cont, hdl, pool_hdl;
	uint64_t           flags, capas, user;
	uint32_t           weakest;
	struct cont_snaps  snaps;
	struct cont_limits limits, pool_limits;
};
/* cont_iv.c: the pool's incast variables on this engine */
/**
 * Returns the engine's copy of a handle, after fetching it if there is none, or only one from before the HLC @not_before. On any
 * xstream. The caller frees ret_value->snaps.epochs.v, and with it the timeline.
 * Errors: NO_HDL | AGAIN the pool does not run here | of the service's call
 */
MAY_YIELD int cont_iv_fetch(struct ds_pool *pool, const uuid_t cont, const uuid_t hdl, uint64_t not_before,
			    struct cont_hdl_value *ret_value) MUST_CHECK;
/**
 * Fetches a container's snapshots without a handle, and with little patience. The caller frees the epochs.
 * Errors: NONEXIST of the container or the pool | NO_SERVICE no replica runs | of the service's call
 */
MAY_YIELD int cont_iv_fetch_snaps(struct ds_pool *pool, const uuid_t cont, struct cont_snaps *ret_snaps) MUST_CHECK;
/** Sends CONT_HISTORY_TRIM to the service, with little patience. */
MAY_YIELD int cont_iv_trim_history(struct ds_pool *pool, const uuid_t cont, daos_epoch_t cut) MUST_CHECK;
/** Has this engine none of these handles? If so, it also discards the replies to its fetches in flight. On xstream 0. */
bool cont_iv_lacks(struct ds_pool *pool, const struct cont_hdl_filter *named);
/** These two run on xstream 0, before the targets hear of the same change. */
void cont_iv_invalidate(struct ds_pool *pool, const struct cont_hdl_filter *filter);
void cont_iv_refresh_snaps(struct ds_pool *pool, const uuid_t cont, struct cont_snaps snaps);
/** ds_pool_cont_ops.pool_stopped */
void cont_iv_pool_stopped(struct ds_pool *pool);
MAY_YIELD void cont_tgt_fetch_handler(crt_rpc_t *rpc);
/* cont_target.c */
void cont_tgt_close(struct cont_tgt *tgt, const struct cont_hdl_filter *filter);
/** Waits for the changes that sessions have begun through closed handles. Errors: BUSY */
MAY_YIELD int cont_tgt_drain(struct cont_tgt *tgt) MUST_CHECK;
MAY_YIELD int  cont_tgt_destroy(struct cont_tgt *tgt, const uuid_t cont) MUST_CHECK;
/** @none_new: as in CONT_TGT_SNAPS. Errors: AGAIN aggregation has passed the newest snapshot | NOMEM */
MAY_YIELD int cont_tgt_set_snaps(struct cont_tgt *tgt, const uuid_t cont, struct cont_snaps snaps, bool none_new) MUST_CHECK;
MAY_YIELD int  cont_child_open(struct ds_pool_child *child) MUST_CHECK;
MAY_YIELD void cont_child_close(struct ds_pool_child *child);
void cont_child_gone(struct ds_pool_child *child);
void cont_child_put(struct cont_child *cc);
/** Has the target the current snapshots and timeline? */
static inline bool
cont_child_is_informed(const struct cont_child *cc)
{
	return cc->cc_snaps_version > cc->cc_tgt->returned && cc->cc_timeline.state != CONT_TIMELINE_FROZEN;
}
/** Fetches them from the service. */
MAY_YIELD int cont_child_refresh(struct cont_child *cc) MUST_CHECK;
/* cont_tgt_history.c */
/** Has the service expire the moments that are due. */
MAY_YIELD void cont_tgt_expire_history(struct cont_tgt *tgt);
/** Returns the time until that has something to do, or UINT64_MAX. */
uint64_t cont_tgt_expiry_ns(const struct cont_tgt *tgt);
/** Has a history given up moments whose space is not reclaimed yet? */
bool cont_tgt_awaits_reclaim(const struct cont_tgt *tgt);
/** Has the service give up the oldest moments that take space here. Errors: NOSPACE there are none | AGAIN no answer */
MAY_YIELD int cont_tgt_trim_history(struct cont_tgt *tgt) MUST_CHECK;
/** Errors: INPROGRESS another request is counting | AGAIN | IO */
MAY_YIELD int cont_tgt_history_space(struct cont_tgt *tgt, const uuid_t cont, uint64_t *ret_bytes) MUST_CHECK;
/* cont_tgt_limit.c */
/** They were set; older ones than it has are ignored. @cont null: of the pool. NOMEM */
int cont_tgt_set_limits(struct cont_tgt *tgt, const uuid_t cont, const struct cont_limits *limits) MUST_CHECK;
/** The same of those that come with a handle; where there never was a limit nothing is kept. */
int cont_tgt_hear_limits(struct cont_tgt *tgt, const struct cont_hdl_value *value) MUST_CHECK;
/** The container is destroyed; NULL: the shard is gone. */
void cont_tgt_drop_limits(struct cont_tgt *tgt, const unsigned char *cont);
/* cont_agg.c */
MAY_YIELD int  cont_agg_start(struct cont_tgt *tgt) MUST_CHECK;
MAY_YIELD void cont_agg_stop(struct cont_tgt *tgt);
/** A request may change the container. */
void cont_agg_touch(struct cont_child *cc);
/**
 * Touches all containers of the target. After a restart, any of them may hold deleted data, although no client writes to it.
 * With @gives_way, it stops as soon as that is true or the service has left a question unanswered, and then returns false.
 */
MAY_YIELD bool cont_tgt_touch_all(struct cont_tgt *tgt, bool (*gives_way)(const struct cont_tgt *tgt));
/** Give its reference up: the container goes. A pass under way has one of its own, and stops. */
void cont_agg_forget(struct cont_child *cc);
/** Something was unlinked. */
void cont_agg_gc(struct cont_tgt *tgt);
/** Space may have come back, or it is no use to wait for it: who waits looks again. */
void cont_agg_moved(struct cont_tgt *tgt);
/* cont_tgt_rpc.c */
/** ds_pool_cont_ops.tgt_hdls_closed */
MAY_YIELD int cont_tgt_pool_hdls_closed(const uuid_t pool, const uuid_t *pool_hdls, uint32_t nr) MUST_CHECK;
MAY_YIELD void cont_tgt_open_handler(crt_rpc_t *rpc);
MAY_YIELD void cont_tgt_close_handler(crt_rpc_t *rpc);
MAY_YIELD void cont_tgt_destroy_handler(crt_rpc_t *rpc);
MAY_YIELD void cont_tgt_snaps_handler(crt_rpc_t *rpc);
MAY_YIELD void cont_tgt_limits_handler(crt_rpc_t *rpc);
MAY_YIELD void cont_tgt_history_space_handler(crt_rpc_t *rpc);
MAY_YIELD void cont_tgt_purged_handler(crt_rpc_t *rpc);
