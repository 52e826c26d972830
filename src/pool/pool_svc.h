/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The pool service as the modules see it that keep their metadata in it (container). xstream 0.
 */
#pragma once

#include "placement/pool_history.h"
#include "pool/pool_rpc.h"
#include "pool/pool_server.h"
#include "rsvc/rsvc.h"
#include "rsvc/rsvc_ops.h"
#include "security/sec_policy.h"

/** Data of lost ranks is copied to others: after a while, at once, or not. */
enum pool_rebuild { POOL_REBUILD_LATER, POOL_REBUILD_NOW, POOL_REBUILD_NOT };

/** Copied by the last rebuild, or so far. */
struct pool_copied {
	uint64_t objs, recs, bytes;
	uint64_t todo; /**< objects, those that were copied among them; 0: they are not counted yet */
};

/** The redundancy of a pool's containers. */
struct pool_cont_facs {
	uint32_t lowest, highest; /**< rd_fac */
	uint32_t weakest;         /**< All objects survive so many failures. */
};
#define POOL_CONT_FACS_NONE ((struct pool_cont_facs){.lowest = UINT32_MAX, .weakest = UINT32_MAX}) /**< Without containers. */

/**
 * The factor by which failures are judged. Redundant objects move in a rebuild, so they count even if they are weaker than @rd_fac.
 * Unreplicated ones stay on their targets.
 */
static inline uint32_t
pool_judged_fac(uint32_t rd_fac, uint32_t weakest)
{
	return weakest >= rd_fac ? rd_fac : MAX_OF(weakest, 1u);
}

/** The state of pool_svc_status.c. */
struct pool_svc_verdict {
	enum pool_verdict     current;
	enum pool_verdict     announced; /**< by the last event of this term */
	struct pool_cont_facs facs;
	bool                  has_facs; /**< they are up to date */
};

struct pool_svc {
	struct rsvc       ps_rsvc; /**< first */
	struct ult_rwlock ps_lock; /**< writers: one transaction that changes something; readers: any other */
	struct pool_map  *ps_map;  /**< NULL while not up; changes under the write lock */
	void             *ps_cont; /**< the container module's, made by its step_up */
	d_list_t          ps_running; /**< struct rsvc_op_running */
	bool               ps_greet;   /**< a rank was restarted: the ULT asks all what they have */
	bool                   ps_woken;   /**< pool_svc_heal() was called during the present step of the rebuild's driver. */
	bool               ps_sweep_anew; /**< pool_svc_sweep_anew() */
	enum pool_rebuild      ps_rebuild;    /**< An administrator's wish, as ps_record has it. */
	struct pool_record_df *ps_record;  /**< As stored (pool_svc_record.h). NULL while not up; changes under the write lock. */
	uint8_t                ps_data_nr; /**< pool_change.data_nr, as the rebuild or a stall last found it. */
	uint32_t               ps_widest;  /**< The widest class that some rank has reported at the last question. */
	bool                   ps_rebuilds_itself; /**< rebuild_is_automatic(), as the driver last found it. */
	bool                   ps_has_wide_codes; /**< When the last copy ended, groups may have needed more than two cells. */
	d_rank_list_t          ps_dying;          /**< Dead ranks whose exclusion waits for ps_grace_ns. */
	uint64_t               ps_grace_ns;
	struct pool_stalls    *ps_stalls; /**< pool_svc_stall.c. NULL: no path is being tested. */
	struct pool_hold      *ps_holds;  /**< pool_svc_stall.c, [ps_hold_nr] */
	uint32_t               ps_hold_nr;
	int                    ps_rebuild_rc;   /**< An error that the copy keeps running into, or 0. */
	d_rank_t               ps_rebuild_rank; /**< The rank that reports it. */
	struct pool_copied ps_copied;
	d_rank_t           ps_full;          /**< a rank that has no room for what is copied to it; CRT_NO_RANK: none */
	d_rank_list_t          ps_faulty;        /**< ranks that said they cannot return, because a device is faulty */
	d_rank_list_t          ps_keepers;       /**< ranks that keep old copies (rebuild/rebuild_kept.c) */
	uint64_t           ps_copy_ns;       /**< when it began, plat_boot_ns() */
	uint64_t           ps_down_ns;       /**< when a rank was seen to be out of service first; 0: none is */
	uint64_t           ps_heal_term;     /**< a ULT brings ranks back, as long as this term lasts; 0: none */
	uint64_t           ps_care_term;     /**< a ULT looks after the replicas while this term lasts; 0: none */
	uint32_t           ps_cared_version; /**< of the map they were compared with last */
	uint64_t               ps_reported_commit; /**< the last one that the system database has heard of */
	bool               ps_care;          /**< it has to look again */
	struct hlc_past    ps_past;          /**< tells which records of requests are old, if the clock was set, too */

	uint64_t                ps_copy_end_ns; /**< when the last rebuild ended, plat_boot_ns() */
	struct pool_svc_verdict ps_verdict;
};

/** A service request: runs where the service leads. Memory it hangs on cr_output comes from crt_req_alloc(). Its return
 *  value becomes the reply's rc. */
typedef MAY_YIELD int (*pool_svc_op_t)(struct pool_svc *svc, crt_rpc_t *rpc);
/** Handle @rpc, whose input begins with struct pool_in_head and output with struct pool_out_head: find the service, run
 *  @op, reply. */
MAY_YIELD void ds_pool_svc_handle(crt_rpc_t *rpc, pool_svc_op_t op);

/* ---- transactions ---- */

/** It belongs to xstream 0, and its lock is held; @write: for writing. See pool_svc.c. */
void pool_svc_check(const struct pool_svc *svc, bool write);
/** Begin with the read or write lock taken. */
MAY_YIELD int pool_tx_begin(struct pool_svc *svc, bool write, struct rdb_tx **ret_tx) MUST_CHECK;
/** @rc 0: commit what a writer did; else drop it. Ends the transaction, releases the lock, returns the outcome. */
MAY_YIELD int pool_tx_end(struct pool_svc *svc, struct rdb_tx *tx, bool write, int rc) MUST_CHECK;

/* ---- changes, each carried out once: rsvc/rsvc_ops.h, README.md ---- */

/** A request that changes something: a transaction, and the record of what became of it before. */
struct pool_op {
	struct pool_svc       *svc;
	crt_rpc_t             *rpc;
	struct rdb_tx         *tx;
	struct dtx_id          id;
	struct rsvc_ops_limits lim;
	struct rsvc_op_record  rec;      /**< found: of a copy; else what is going to be recorded */
	struct pool_map       *map;      /**< to become ps_map with the commit; taken */
	bool                   recorded; /**< the pool keeps records */
	bool                   found;    /**< another copy was carried out; with rec.begun as far as its first step */
};
/** Begin the transaction, with the write lock taken. Errors: TX_UNCERTAIN it may have been carried out. */
MAY_YIELD int pool_op_begin(struct pool_svc *svc, crt_rpc_t *rpc, struct pool_op *op) MUST_CHECK;
/** Is the database beyond what users can store, so that only its reserves are left? */
bool pool_svc_is_full(struct pool_svc *svc);
/** For the record, to be found in rec.reply by copies. */
void pool_op_reply(struct pool_op *op, const void *reply, size_t bytes);
/** What a found record holds; false: it is of another size. */
bool pool_op_replied(const struct pool_op *op, void *ret_reply, size_t bytes);
/** As pool_tx_end(): commit the effect with its record, or drop it and record the failure, if it is for good. */
MAY_YIELD int pool_op_end(struct pool_op *op, int rc) MUST_CHECK;
/** A first step of several is done: its record says begun, the next transaction about this request goes on. */
MAY_YIELD int pool_op_end_step(struct pool_op *op, int rc) MUST_CHECK;
/** A request of one transaction: @body does it, and may leave a pool_op_reply(). A copy gets the rc of the first. */
typedef MAY_YIELD int (*pool_op_body_t)(struct pool_op *op, void *arg);
MAY_YIELD int pool_op_run(struct pool_svc *svc, crt_rpc_t *rpc, pool_op_body_t body, void *arg) MUST_CHECK;

/** Path of one or two keys below the root; borrowed. */
struct rdb_path pool_path(const char *kvs);
struct rdb_path pool_path_uuid(const char *kvs, const uuid_t uuid);
struct rdb_path pool_path_uuid_kvs(const char *kvs, const uuid_t uuid, const char *sub);

/** Properties kept in the store at @path, by number. */
int pool_props_put(struct rdb_tx *tx, const struct rdb_path *path, const daos_prop_t *prop) MUST_CHECK;
/** @types [nr], or all of the scope with nr 0; what is not stored is the default. */
MAY_YIELD int pool_props_get(struct rdb_tx *tx, const struct rdb_path *path, bool cont, const uint32_t *types, uint32_t nr,
			     daos_prop_t **ret_prop) MUST_CHECK;
/** Append the prop_extras() of a pool that are not 0. */
MAY_YIELD int pool_props_add_extras(struct rdb_tx *tx, const struct rdb_path *path, daos_prop_t *prop) MUST_CHECK;
/** Encode into memory of the request. Takes nothing. */
int pool_props_reply(crt_rpc_t *rpc, const daos_prop_t *prop, d_iov_t *ret_iov) MUST_CHECK;

/** A change of an access control list, as POOL_ACL_CHANGE and CONT_ACL_CHANGE ask for it. */
struct pool_acl_edit {
	uint32_t    change;         /**< enum pool_acl_change */
	d_iov_t     acl;            /**< as it came */
	uint32_t    principal_type; /**< of the entry to delete */
	const char *principal;
	int (*check)(struct daos_acl *acl); /**< of what is given */
};
/** The list after the change; takes and returns allocated lists. Errors: INVAL | NONEXIST | NOMEM */
int pool_acl_apply(const struct pool_acl_edit *edit, struct daos_acl **acl) MUST_CHECK;

/** Attributes kept in the store at @path. */
int pool_attrs_set(struct rdb_tx *tx, const struct rdb_path *path, const struct pool_attrs *attrs) MUST_CHECK;
MAY_YIELD int pool_attrs_del(struct rdb_tx *tx, const struct rdb_path *path, const struct pool_attrs *attrs) MUST_CHECK;
MAY_YIELD int pool_attrs_get(struct rdb_tx *tx, const struct rdb_path *path, const struct pool_attrs *attrs, crt_rpc_t *rpc,
			     struct pool_attrs *ret_attrs) MUST_CHECK;
MAY_YIELD int pool_attrs_list(struct rdb_tx *tx, const struct rdb_path *path, crt_rpc_t *rpc,
			      struct pool_attrs *ret_attrs) MUST_CHECK;

/* ---- handles ---- */

struct pool_hdl {
	uint64_t    flags;
	uint64_t    capas;
	const void *cred; /**< as checked when it was made; NULL: the control plane. Valid until the tx ends. */
	size_t      cred_bytes;
};
/** The handle of a request; a null UUID means the control plane and comes from engines only. Errors: NO_HDL. */
MAY_YIELD int pool_hdl_get(struct rdb_tx *tx, const crt_rpc_t *rpc, struct pool_hdl *ret_hdl) MUST_CHECK;
/** Any handle, by its UUID. Errors: NO_HDL. */
MAY_YIELD int pool_hdl_find(struct rdb_tx *tx, const uuid_t hdl, struct pool_hdl *ret_hdl) MUST_CHECK;

/* ---- the pool's engines ---- */

/** What connect and query replies share. @known: the map version the caller has. */
MAY_YIELD int pool_info_fill(struct pool_svc *svc, crt_rpc_t *rpc, uint64_t bits, uint32_t known, uint32_t *map_version,
			     d_iov_t *map, d_rank_list_t **svc_ranks, uint32_t *leader, struct daos_pool_space *space) MUST_CHECK;
/** Ranks with targets in use, d_rank_list_free(). */
int pool_svc_ranks_in(struct pool_svc *svc, d_rank_list_t **ret_ranks) MUST_CHECK;
/** Nodes that lack a part of the pool's data: out of service, or being filled. */
uint32_t pool_svc_failed_nr(const struct pool_svc *svc);
/** All of the map. */
int pool_svc_ranks_all(struct pool_svc *svc, d_rank_list_t **ret_ranks) MUST_CHECK;
/** Either of these lists for another map than the service has. */
int pool_ranks_of_map(const struct pool_map *map, bool all, d_rank_list_t **ret_ranks) MUST_CHECK;
/** Space of all targets in service; ps_ntargets says how many answered.
 *  Their pool_scrub_counts() are added to @scrub, unless NULL. @ret_widest, unless NULL, is as of pool_svc_widest(). */
MAY_YIELD int pool_svc_space(struct pool_svc *svc, struct daos_pool_space *ret_space, uint64_t *scrub,
			     uint32_t *ret_widest) MUST_CHECK;
/** The class of erasure code with most cells, of all objects on targets that answer; 0: none. */
MAY_YIELD int pool_svc_widest(struct pool_svc *svc, uint32_t *ret_cid) MUST_CHECK;
/** The same without the node of @rank. Other nodes have cells of each of its stripes. Errors: AGAIN if no rank replies | NOMEM */
MAY_YIELD int pool_svc_widest_without(struct pool_svc *svc, d_rank_t rank, uint32_t *ret_cid) MUST_CHECK;
/** The widest class in @cont. Engines of earlier releases count all containers. Errors: AGAIN if no rank replies | NOMEM */
MAY_YIELD int pool_svc_widest_in(struct pool_svc *svc, const uuid_t cont, uint32_t *ret_cid) MUST_CHECK;
/** The nodes that serve, or may return. */
uint32_t pool_nodes_left(const struct pool_map *map);
/** Has the pool permanently lost so many nodes that a class of erasure code may be wider than it? */
bool pool_has_shrunk(const struct pool_map *map);
/** Are fewer nodes left than class @cid has data cells? The map's verdict does not show that once the loss is accepted. */
bool pool_stripes_lack_nodes(const struct pool_map *map, uint32_t cid);
/** Is any of its targets in use? */
bool pool_svc_rank_is_in(struct pool_svc *svc, d_rank_t rank);

/**
 * Call the service of a pool from any xstream: tries the replicas, follows hints, retries for @timeout_s. @in: the struct of the
 * request's input, but for the name of the operation, which it gets here.
 * @ret_rpc on 0: crt_req_decref() it. The service's own errors are returned.
 */
MAY_YIELD int ds_pool_svc_call(const d_rank_list_t *ranks, crt_opcode_t opc, const void *in, size_t in_bytes, uint32_t timeout_s,
			       crt_rpc_t **ret_rpc) MUST_CHECK;

/** A reply to an engine carried the map and the replicas: keep them if they are newer. On any xstream. */
int ds_pool_learn(struct ds_pool *pool, const d_iov_t *map, const d_iov_t *losses, const d_rank_list_t *svc_ranks) MUST_CHECK;
/** Copies the accepted losses into memory of @rpc. Nothing may yield until the reply has the map too. */
MAY_YIELD int pool_losses_reply(struct rdb_tx *tx, crt_rpc_t *rpc, d_iov_t *ret_losses) MUST_CHECK;
/** Encodes the properties that targets act upon, into memory of @rpc. */
MAY_YIELD int pool_tgt_props_reply(struct rdb_tx *tx, crt_rpc_t *rpc, d_iov_t *ret_iov) MUST_CHECK;
/** A reply to an engine carried these properties, or none: applies them, unless the engine has some by now. On xstream 0. */
MAY_YIELD int ds_pool_learn_props(struct ds_pool *pool, const d_iov_t *props) MUST_CHECK;

/* ---- what the container module does when things happen to a pool ---- */

/** Why handles are closed. This decides how long the request insists on telling the engines that have them. */
enum ds_pool_closing {
	DS_POOL_CLOSE, /**< by their owner: it waits for each engine in service, unless the network reports that engine dead */
	DS_POOL_EVICT, /**< against their owner's will: it waits for each engine in service */
	DS_POOL_TIDY,  /**< nothing depends on it, for example because the shards are destroyed next */
};
struct cont_revocation;

/** Why the rights of handles are computed again (docs/internals/handles.md). */
enum ds_pool_review {
	DS_POOL_NEW_RULES,   /**< A handle may lose rights, and be suspended or evicted. */
	DS_POOL_NEW_GROUPS,  /**< It may only gain rights. A suspended one that gains none is evicted. */
	DS_POOL_SAME_GROUPS, /**< A suspended one is evicted. */
};

/** Returns the rights of a handle that had @before, and would get @now from a new open. */
static inline uint64_t
pool_reviewed_capas(enum ds_pool_review why, uint64_t before, uint64_t now)
{
	return why == DS_POOL_NEW_RULES || (why == DS_POOL_NEW_GROUPS && (now & before) == before) ? now : before;
}

struct ds_pool_cont_ops {
	/** Make its stores in a fresh service. */
	int (*bootstrap)(struct rdb_tx *tx);
	MAY_YIELD int  (*step_up)(struct pool_svc *svc);
	MAY_YIELD void (*step_down)(struct pool_svc *svc);
	/** Pool handles [nr] are being closed in @tx: removes their container handles. hdls_revoke() must follow. */
	MAY_YIELD int (*hdls_closed)(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t *hdls, uint32_t nr,
				     struct cont_revocation **ret_revocation);
	/** @op has changed or removed pool handles [nr]: reviews their container handles. hdls_revoke() must follow. */
	MAY_YIELD int (*hdls_review)(struct pool_op *op, const uuid_t *hdls, uint32_t nr, enum ds_pool_review why,
				     struct cont_revocation **ret_revocation);
	/**
	 * Makes the engines drop the handles, after their transaction has ended with @tx_rc. Takes @revocation, which may be NULL.
	 * Returns the result of the request. A close that found no handle succeeds. Errors: UNREACH the sender must ask again
	 */
	MAY_YIELD int (*hdls_revoke)(struct pool_svc *svc, struct cont_revocation *revocation, enum ds_pool_closing closing,
				     int tx_rc);
	/** No target is being filled: a step of telling the ranks what was destroyed or closed without them. @at: zeroed at first,
	 *  then as it was left. INPROGRESS: there is more */
	MAY_YIELD int (*sweep)(struct pool_svc *svc, uuid_t at);
	/** During a copy, which may be failing on it: tells the ranks of a destroyed container that one has asked for. */
	MAY_YIELD void (*sweep_stray)(struct pool_svc *svc);
	/** Rights are about to change, so mounts store what they have cached. @cont NULL: of all containers. */
	MAY_YIELD void (*recall_writers)(struct pool_svc *svc, const unsigned char *cont);
	/** max_iops or max_bw was set. @cont NULL: of the pool. */
	MAY_YIELD int (*limits_changed)(struct pool_svc *svc, const unsigned char *cont);
	/** The service was recovered from a replica that may have missed allocations of object ids, and ends of creations. */
	MAY_YIELD int (*recover)(struct rdb_tx *tx);
	/** Before that, and before step_up: it may also have missed removals of snapshots and moments, of which @ranks know. */
	MAY_YIELD int (*recover_snaps)(struct pool_svc *svc, const d_rank_list_t *ranks);
	/** Containers there are. */
	MAY_YIELD int (*count)(struct rdb_tx *tx, uint64_t *ret_nr);
	/** Reads the records of all containers. */
	MAY_YIELD int (*redun_facs)(struct rdb_tx *tx, struct pool_cont_facs *ret_facs);
	/** By how much dates apply late, because a step of the time is in doubt. */
	uint64_t (*date_delay_s)(struct pool_svc *svc);
	/** An administrator ends that doubt. */
	MAY_YIELD int (*time_confirm)(struct pool_svc *svc);
	/** On the target xstream: a shard was opened; is being closed: drop what holds references. */
	MAY_YIELD int  (*child_open)(struct ds_pool_child *child);
	MAY_YIELD void (*child_close)(struct ds_pool_child *child);
	/** No reference is left, VOS is about to be closed. */
	void (*child_gone)(struct ds_pool_child *child);
	/** On the target xstream, every few seconds while the shard has corrupt blocks. */
	void (*child_damaged)(struct ds_pool_child *child);
	/** On the target xstream: does the shard know all snapshots and rollbacks of @cont? It asks the service if need be. */
	MAY_YIELD bool (*child_is_informed)(struct ds_pool_child *child, const uuid_t cont);
	/** On xstream 0, for POOL_TGT_HDLS_CLOSE: this engine drops the container handles of these pool handles. */
	MAY_YIELD int (*tgt_hdls_closed)(const uuid_t pool, const uuid_t *hdls, uint32_t nr);
	/** On xstream 0: the pool is no longer listed on this engine, and its shards are closed. */
	void (*pool_stopped)(struct ds_pool *pool);
};
/** A container was created, destroyed or weakened, which can change the verdict on the pool's data. Outside a transaction. */
MAY_YIELD void pool_svc_conts_changed(struct pool_svc *svc);
/** The pool service's way to the rebuild module. On xstream 0. */
struct ds_pool_rebuild_ops {
	/** Something in the map may not be as it should be. */
	void (*wake)(struct pool_svc *svc);
	/** Serves POOL_TGT_HEAL, and returns its result. */
	MAY_YIELD int (*job)(crt_rpc_t *rpc);
};
/** In sm_init. */
void ds_pool_set_rebuild_ops(struct engine *eng, const struct ds_pool_rebuild_ops *ops);
/** There is more to sweep than a sweep under the present map may have found. */
void pool_svc_sweep_anew(struct pool_svc *svc);
/** In sm_init; at most once. */
void ds_pool_set_cont_ops(struct engine *eng, const struct ds_pool_cont_ops *ops);
