/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the server files of this folder share. */
#pragma once

#include <pthread.h>
#include "base/rank_list.h"
#include "engine/engine_absent.h"
#include "mgmt/mgmt_server.h"
#include "pool/pool_df.h"
#include "pool/pool_metrics.h"
#include "pool/pool_rules.h"
#include "pool/pool_svc.h"
#include "pool/pool_suppliers.h"
#include "pool/pool_svc_record.h"

struct pool_destroyed {
	uuid_t   uuid;
	uint64_t sent; /**< the HLC of the request */
};
/** The module's data for an engine. */
struct pool_module {
	pthread_mutex_t                lock;  /**< pools, and map, ranks of each; held briefly, never over a yield */
	d_list_t                       pools; /**< of struct pool_entry */
	const struct ds_pool_cont_ops *cont_ops;
	bool                           set_up; /**< what the devices hold was started */
	int                            grow_rc;    /**< why the growth at this start failed, until that is reported */
	struct ult_mutex               start_stop; /**< held while a pool starts or stops */
	bool                           stopping;   /**< none starts any more */
	uint64_t                       rebuild_after_ns; /**< so long a rank may be away before its data is copied to others */
	uint32_t                       heal_nr;          /**< ULTs that belong to no request; on xstream 0 */
	_Atomic bool                   heal_stopping;    /**< read on any xstream */
	struct ult_eventual            heal_stop;        /**< set with heal_stopping: for who pauses */
	struct ult_eventual            heal_over;        /**< set when the last has ended after that */
	struct ult_timer               sampler;          /**< on xstream 0 (pool_metrics.h) */

	/* pool_tgt_paths.c */
	uint64_t report_ns; /**< the next report is not sent before then */
	uint32_t report_nr;

	/* pool_tgt_make.c */
	struct ult_mutex      making[16];    /**< by UUID; taken before start_stop */
	struct pool_destroyed destroyed[64]; /**< the last ones, a ring */
	uint64_t              destroyed_nr;

	const struct ds_pool_rebuild_ops     *rebuild_ops; /**< NULL: the rebuild module is not loaded */
	const struct ds_pool_obj_ops *_Atomic obj_ops; /**< NULL: the object module is not loaded */
};
struct pool_module *pool_module_of(struct engine *eng);

/** The last job of a rebuild (rebuild/rebuild_job.c); on xstream 0. */
struct pool_heal_job {
	uint32_t what;    /**< enum pool_heal */
	uint32_t version; /**< 0: none, or its end was told */
	uint64_t epoch;
	bool     running;
	int      rc; /**< how it ended */

	_Atomic uint64_t kept_nr; /**< as in the reply; the targets add to it */
};
/** What the engine knows about one of its shards of a pool, whether that is open or not. */
struct pool_shard {
	int          open_rc;    /**< why it did not open at the start, although the disks have it */
	_Atomic bool is_kept;    /**< it is damaged, and pool_tgt_damage.c keeps it out of service */
	bool         is_skipped; /**< by the last job for returning targets */
};
/** ds_pool and what others need not see. */
struct pool_entry {
	struct ds_pool       pub; /**< first */
	d_list_t             link;
	struct pool_heal_job heal;
	uint64_t             counted_epoch;   /**< The counts of copied objects belong to the round with this epoch. */
	struct damage       *damages;         /**< the list of pool_tgt_damage.c */
	bool                 replica_unnamed; /**< the service said last that it has no replica here */
	bool                 replica_doubted; /**< a ULT finds out whether ours is one still */
	bool                 claiming;        /**< a ULT of pool_failover.c runs */
	uint64_t             old_mirror_index; /**< the end of the mirror's log when an event last called it old */
	bool                 tending;          /**< a ULT of pool_tgt_missing.c runs */
	struct pool_shard   *shards;           /**< [dss_tgt_nr()] */
	_Atomic bool         is_missing[]; /**< [dss_tgt_nr()] the disks here lack the shard or a part of it, or it did not open */
};
/** ds_pool_child and what others need not see. */
struct pool_child {
	struct ds_pool_child pub; /**< first */
	bool                 stopping;
	struct ult_eventual  idle; /**< set when stopping and the last reference is gone */
	struct pool_scrub    *scrub;
	struct pool_suppliers suppliers;
};
struct pool_tls {
	d_list_t         children; /**< of struct pool_child, by pub.spc_link */
	struct ult_timer sampler;
};
extern struct dss_module_key pool_module_key;

/* pool_target.c */
/** Open the shards of a pool that exist on this engine, but for damaged ones. Does nothing for a pool that is open. */
MAY_YIELD int  pool_start(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr) MUST_CHECK;
/** pool_start() for shards that were just created. */
MAY_YIELD int  pool_start_created(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr) MUST_CHECK;
MAY_YIELD void pool_stop(struct engine *eng, const uuid_t uuid);
MAY_YIELD void pool_stop_all(struct engine *eng);
/** Four numbers a target: see POOL_QUERY_TGTS. @ret_v is free()d. Their pool_scrub_counts() are added to @scrub, unless NULL. */
MAY_YIELD int  pool_tgts_space(struct engine *eng, const uuid_t uuid, uint64_t **ret_v, uint32_t *ret_nr, uint64_t *scrub) MUST_CHECK;
/** Act upon what of the properties concerns targets. */
MAY_YIELD void pool_apply_props(struct ds_pool *pool, const daos_prop_t *prop);
/** Gives the last properties to shards that have been opened again. Without them, a shard does not scrub. */
MAY_YIELD void pool_reapply_props(struct ds_pool *pool);
void *pool_tls_init(struct dss_xstream *dx);
MAY_YIELD void pool_tls_fini(struct dss_xstream *dx, void *data);

/* pool_tgt_rpc.c: handlers */
MAY_YIELD void pool_tgt_create_handler(crt_rpc_t *rpc);
MAY_YIELD void pool_tgt_destroy_handler(crt_rpc_t *rpc);
MAY_YIELD void pool_tgt_query_handler(crt_rpc_t *rpc);
MAY_YIELD void pool_tgt_update_handler(crt_rpc_t *rpc);
MAY_YIELD void pool_tgt_hdls_close_handler(crt_rpc_t *rpc);

/* pool_tgt_forget.c */
MAY_YIELD void pool_tgt_ids_handler(crt_rpc_t *rpc);
/* pool_server.c */
MAY_YIELD void pool_tgt_heal_handler(crt_rpc_t *rpc);
/** No target of this engine is brought back any more, nor looked after; waits for what is under way. */
MAY_YIELD void pool_heal_stop(struct pool_module *pm);
/** A ULT that was counted in heal_nr ends. */
void pool_heal_left(struct pool_module *pm);

/* pool_tgt_make.c */
/** Make the shards and open them; all or nothing. @sent: the HLC of the request. CANCELED: one sent later has destroyed them */
MAY_YIELD int pool_tgts_create(struct engine *eng, const uuid_t uuid, uint32_t tgt_nr, const struct vos_pool_size *size,
			       uint64_t sent) MUST_CHECK;
/** vos_pool_create() on the calling target, on the devices that dss_stores_choose() gave it. */
MAY_YIELD int pool_shard_create(const struct vos_store *on, const uuid_t uuid, const struct vos_pool_size *size) MUST_CHECK;
/** @sent: 0 if there is no request */
MAY_YIELD int pool_tgts_destroy(struct engine *eng, const uuid_t uuid, uint64_t sent) MUST_CHECK;
/** For a pool with the mark below, before it starts: destroys its shards, unless they may have been used. */
MAY_YIELD int pool_tgts_settle(struct engine *eng, const uuid_t uuid) MUST_CHECK;
/** Has a device that mark? After pool_tgts_settle() only a faulty disk keeps it there, and the pool must not start. */
bool pool_is_marked(const uuid_t uuid);
/** Of BIO_TGT_SYS: the pool's shards are being made; or they were when the engine ended. */
#define POOL_MAKING_ROLE BIO_ROLE_DATA

/* pool_tgt_disk.c */
/** A device of this engine is faulty: its pools go on without it, where they can. Any xstream. */
void pool_disk_failed(struct engine *eng, uint32_t idx);
/** Does the target have its shard, on disks that work? */
bool pool_tgt_is_usable(struct ds_pool *pool, uint32_t tgt);
/** Does the target keep something on device @idx? A missing shard may be on any absent device. */
bool pool_tgt_lies_on(struct ds_pool *pool, uint32_t tgt, uint32_t idx);
/** Has its service other replicas, which could lead? */
bool pool_has_other_replicas(struct ds_pool *pool);
/** Tell the pool's service what became (POOL_MAP_DISK_*) of the targets here that lie on a device. 0, too: there are none */
MAY_YIELD int pool_disk_tell(struct ds_pool *pool, uint32_t idx, uint32_t change) MUST_CHECK;
/** The same of the targets @tgts. */
MAY_YIELD int pool_tgts_tell(struct ds_pool *pool, struct crt_u32_array tgts, uint32_t change) MUST_CHECK;
/** The same for a pool that need not be open here. */
MAY_YIELD int pool_tgts_tell_at(const uuid_t uuid, const d_rank_list_t *svc, struct crt_u32_array tgts, uint32_t change) MUST_CHECK;
/* pool_tgt_missing.c */
static inline _Atomic bool *
pool_missing_of(struct ds_pool *pool)
{
	return CONTAINER_OF(pool, struct pool_entry, pub)->is_missing;
}
/** The answer for a pool that is not open here: NONEXIST, or NVME_IO if it may be on an absent disk. */
int pool_unknown_rc(struct engine *eng);
/** Did the shard fail to open with @rc because a part of it is on no disk here? */
bool pool_shard_is_missing(struct ds_pool *pool, uint32_t tgt, int rc);
/** The map or the disks have changed: a ULT looks after the missing shards. On xstream 0. */
void pool_missing_tend(struct ds_pool *pool);
/* pool_tgt_damage.c */
/** The shard of @tgt cannot be opened, for what is stored is wrong: it is emptied when the others are verified. */
int pool_shard_damaged(struct ds_pool *pool, uint32_t tgt) MUST_CHECK;
/** The same of one that is open, on its target's xstream; once. */
MAY_YIELD int pool_shard_lost_page(struct ds_pool_child *child) MUST_CHECK;
/** Says what has become of one damaged shard of the pool, in a static text. Empty: none is damaged. On xstream 0. */
const char *pool_damage_text(const struct pool_entry *entry, uint32_t *ret_tgt);
/* pool_tgt_health.c */
extern const struct ds_mgmt_drpc_method pool_health_methods[];
MAY_YIELD void pool_tgt_probe_handler(crt_rpc_t *rpc);
/** dss_module.sm_req_attr: a probe waits in the queue of its pool, as a write does. */
void pool_req_attr(crt_rpc_t *rpc, struct dss_req_attr *attr);
/* pool_svc_losses.c */
/** Records that the groups which are lost under @map continue from now on. */
MAY_YIELD int pool_losses_add(struct pool_svc *svc, struct rdb_tx *tx, const struct pool_map *map, bool hides_old) MUST_CHECK;
/** Repeats pool_losses_reply() if the map has changed since @version, because no map may overtake its losses. */
MAY_YIELD int pool_losses_renew(struct pool_svc *svc, uint32_t version, crt_rpc_t *rpc, d_iov_t *losses) MUST_CHECK;
/* pool_drpc_scrub.c */
extern const struct ds_mgmt_drpc_method pool_scrub_methods[];
/* pool_tgt_worn.c */
/** On a target's xstream: it is to be drained. An event says what came of it. */
MAY_YIELD int pool_shard_worn(struct ds_pool_child *child) MUST_CHECK;
/* pool_tgt_replace.c */
/** Makes new shards for the targets @tgts, which the map knows as lost. With start_stop. A failure is logged. */
MAY_YIELD void pool_shards_remake(struct ds_pool *pool, struct crt_u32_array tgts);
extern const struct ds_mgmt_drpc_method pool_disk_methods[];

/* pool_tgt_grow.c */
extern const struct ds_mgmt_drpc_method pool_grow_methods[];
/** Carries out a stored request. It fails only if the pools must not be opened. */
MAY_YIELD int pool_grow_at_start(struct engine *eng) MUST_CHECK;

/* pool_target.c: one shard, on its target's xstream */
MAY_YIELD int pool_child_close(struct ds_pool *pool, uint32_t tgt) MUST_CHECK;
MAY_YIELD int pool_child_open(struct ds_pool *pool, uint32_t tgt) MUST_CHECK;
/** Opens a closed shard without the pages that it has lost. */
MAY_YIELD int pool_child_open_damaged(struct ds_pool *pool, uint32_t tgt) MUST_CHECK;

/* pool_svc_disk.c */
/** POOL_MAP_DISK_LOST. Errors: BUSY they are in service | RF they may have the last copy of some data */
MAY_YIELD int pool_svc_disk_lost(struct pool_svc *svc, const struct pool_map_change_in *in) MUST_CHECK;
/** POOL_MAP_DISK_SPARE. Errors: RF */
MAY_YIELD int pool_svc_disk_spare(struct pool_svc *svc, const struct pool_map_change_in *in) MUST_CHECK;
/** POOL_MAP_SHARD_DAMAGED and POOL_MAP_PAGE_LOST. Errors: RF the pool cannot go on without them */
MAY_YIELD int pool_svc_shard_damaged(struct pool_svc *svc, const struct pool_map_change_in *in) MUST_CHECK;
/** POOL_MAP_DISK_FAILED. Errors: RF the pool cannot go on without them */
MAY_YIELD int pool_svc_disk_failed(struct pool_svc *svc, const struct pool_map_change_in *in) MUST_CHECK;

/* pool_svc_rewound.c */
/** POOL_MAP_SHARD_REWOUND. Errors: MISMATCH the report was made under another map */
MAY_YIELD int pool_svc_shard_rewound(struct pool_svc *svc, const struct pool_map_change_in *in) MUST_CHECK;

/* pool_svc.c */
extern const struct rsvc_ops pool_rsvc_ops;
int pool_map_put(struct rdb_tx *tx, const struct pool_map *map) MUST_CHECK;
struct pool_create_arg { /**< of a bootstrap */
	const d_rank_list_t *ranks;
	const uint32_t      *nodes;  /**< of each of @ranks; NULL: each is a node */
	const uint32_t      *groups; /**< likewise; NULL: all are in one performance domain */
	uint32_t             tgts_per_rank;
	const daos_prop_t   *prop; /**< complete: see pool_create_props() */
};
MAY_YIELD void pool_svc_create_handler(crt_rpc_t *rpc);
MAY_YIELD void pool_svc_stop_handler(crt_rpc_t *rpc);

/* pool_svc_ops.c */
struct dtx_id pool_op_id(const crt_rpc_t *rpc);

/* pool_svc_tgts.c: the service and its targets */
/**
 * Send map, replicas and properties to all engines of the pool; failures are logged, engines ask when they need it.
 * @ret_untold  who could not be told, to be free()d; its v is NULL if that is not known. May be NULL
 */
MAY_YIELD void pool_svc_distribute(struct pool_svc *svc, struct crt_u32_array *ret_untold);
/** Do all ranks in service answer now, and have the pool? Errors: AGAIN one does not | NOMEM */
MAY_YIELD int pool_svc_all_answer(struct pool_svc *svc) MUST_CHECK;
/** How many shards a rank has now. */
MAY_YIELD int  pool_rank_shards(struct pool_svc *svc, d_rank_t rank, uint32_t *ret_nr) MUST_CHECK;
/** The engine of @rank has lost its disks: make its shards anew, as large as those of @like. */
MAY_YIELD int  pool_rank_remake(struct pool_svc *svc, d_rank_t like, d_rank_t rank, uint32_t tgt_nr) MUST_CHECK;
MAY_YIELD int  pool_op_query_tgts(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int pool_op_resign(struct pool_svc *svc, crt_rpc_t *rpc);

/* pool_svc_map.c */
MAY_YIELD int pool_op_map_change(struct pool_svc *svc, crt_rpc_t *rpc);
/** A rank was found dead: pools whose service leads here go on without it, where they can. Or it was restarted: has it lost its
 *  disks? On any xstream. */
void pool_rank_news(struct engine *eng, d_rank_t rank, bool alive);
/** How many fault domains the pool may exclude: the highest rd_fac of the pool and its containers. */
MAY_YIELD int pool_svc_redun_fac(struct pool_svc *svc, uint32_t *ret_redun_fac) MUST_CHECK;
/** The factor that decides whether the failures in @map can be rebuilt: pool_rebuild_factor(). */
MAY_YIELD int pool_svc_rebuild_fac(struct pool_svc *svc, const struct pool_map *map, uint32_t *ret_redun_fac) MUST_CHECK;
MAY_YIELD int pool_num_prop(struct rdb_tx *tx, uint32_t type, uint64_t *ret_value) MUST_CHECK;
/** May a container survive fewer failures than pool_svc_redun_fac() allows? In doubt the answer is yes. */
MAY_YIELD bool pool_svc_has_weaker(struct pool_svc *svc);
MAY_YIELD int pool_svc_num_prop(struct pool_svc *svc, uint32_t type, uint64_t *ret_value) MUST_CHECK;

/* pool_svc_news.c: events (dss_ras()) */
/** The pool's map has changed. @before: NULL, it has none yet */
void pool_svc_map_news(struct pool_svc *svc, const struct pool_map *before, const struct pool_map *after);
void pool_svc_leader_news(struct pool_svc *svc);

/* pool_svc_status.c; the functions that yield are called outside a transaction */
/** Brings ps_verdict up to date, and raises an event if the verdict has changed. */
MAY_YIELD int  pool_svc_verdict_update(struct pool_svc *svc) MUST_CHECK;
MAY_YIELD void pool_svc_verdict_step_up(struct pool_svc *svc);
/** @next is about to become ps_map. A ULT then updates the verdict. */
void           pool_svc_verdict_schedule(struct pool_svc *svc, const struct pool_map *next);
MAY_YIELD int  pool_svc_status(struct pool_svc *svc, struct pool_status *ret_status) MUST_CHECK;

/* pool_svc_outlook.c */
enum pool_next { POOL_NEXT_NOTHING, POOL_NEXT_SOON, POOL_NEXT_WAITS }; /* PoolQueryResp.next */
#define POOL_LEFT_UNKNOWN UINT32_MAX
struct pool_outlook {
	enum pool_next next;       /**< is data going to be copied, or does that wait for an administrator? */
	uint32_t       left_s;     /**< until all is copied, if it goes on like that */
	uint32_t       svc_lacks;  /**< pool_svc_replicas_lacking() */
	char           text[2048]; /**< lines for people */
};
/** How the pool is, and what becomes of it. Only with @asks_targets does it show that too few nodes are left for a drain. */
MAY_YIELD int pool_svc_outlook(struct pool_svc *svc, bool asks_targets, struct pool_outlook *ret) MUST_CHECK;

/* pool_svc_policy.c */
/** DAOS_SELF_HEAL_* */
MAY_YIELD int  pool_svc_heal_policy(struct pool_svc *svc, uint64_t *ret_policy) MUST_CHECK;
/** May the pool exclude ranks that are dead? If not, the log says that @rank stays. */
MAY_YIELD bool pool_svc_may_exclude(struct pool_svc *svc, d_rank_t rank);
/** The policy may have changed: ranks that are dead, and are in service by the map, are dealt with by it. */
MAY_YIELD void pool_svc_heal_eval(struct pool_svc *svc);

/* pool_svc_record.c */
MAY_YIELD int pool_op_witness(struct pool_svc *svc, crt_rpc_t *rpc);

/* pool_svc_exclude.c */
enum pool_death {
	POOL_DEATH_REPORTED,
	POOL_DEATH_DISKS,     /**< The rank runs again, without its disks. */
	POOL_DEATH_CONFIRMED, /**< It is still silent after its grace period. */
};
/** Excludes the rank, now or after a grace period, if the pool gains from that. */
MAY_YIELD void pool_svc_rank_died(struct pool_svc *svc, d_rank_t rank, enum pool_death death);
/** Gives the targets of @rank that have a state of @from the state @to. Errors: AGAIN @map is outdated | ALREADY there are none */
MAY_YIELD int pool_svc_rank_exclude(struct pool_svc *svc, const struct pool_map *map, d_rank_t rank, uint32_t from,
				    uint32_t to) MUST_CHECK;
/** Does the pool exclude failed targets even when some groups are then left without a member? */
bool pool_svc_excludes_any(const struct pool_svc *svc, uint32_t redun_fac);
/** Does the pool need @rank: has it a target that serves, or is new? */
bool pool_rank_counts(const struct pool_map *map, d_rank_t rank);
/** With one more, @failed nodes are out of service. Would erasure-coded objects then need two of them to return? */
MAY_YIELD bool pool_strands_cells(struct pool_svc *svc, const struct pool_map *map, uint32_t failed);
/** A rank gets shards as large as those of another: of one in service, if there is any. */
MAY_YIELD int pool_shards_make(struct pool_svc *svc, d_rank_t rank, uint32_t tgt_nr) MUST_CHECK;
/** Something in the map is not as it should be: a ULT looks after it until all is well. */
void pool_svc_heal(struct pool_svc *svc);
/** A rank was restarted: that, and see whether one came back on empty disks. */
void pool_svc_greet(struct pool_svc *svc);

/* pool_svc_replicas.c */
/** Replicas of the service come and go as they should: a ULT sees to it until all is well. */
void pool_svc_care(struct pool_svc *svc);
/** The same, if the map is not the one that was looked at last, or if a mirror has commits that are not reported. */
void pool_svc_care_changes(struct pool_svc *svc);
/** As pool_svc_lacks(). */
MAY_YIELD int pool_svc_replicas_lacking(struct pool_svc *svc, uint32_t *ret_nr) MUST_CHECK;

/* pool_failover.c */
/** The leader misses its mirror, or the mirror its leader: a ULT asks the system database whether to go on alone. */
void pool_failover_begin(struct rsvc *rsvc);
/** The leader goes on without its mirror, once the system database agrees. 0, too, if it has no mirror. */
MAY_YIELD int pool_mirror_release(struct engine *eng, const uuid_t uuid) MUST_CHECK;
MAY_YIELD uint32_t pool_svc_newest_epoch(struct rsvc *rsvc);

/* pool_svc_recover.c */
/** Sends POOL_SVC_STATE to @rank. On 0 the caller releases @ret_rpc, whose reply may still hold an error. */
MAY_YIELD int pool_svc_state_ask(const uuid_t uuid, d_rank_t rank, crt_rpc_t **ret_rpc) MUST_CHECK;
/** The replica here becomes the service of @epoch, which the system database has granted to this rank. */
MAY_YIELD int pool_svc_seize(struct engine *eng, const uuid_t uuid, uint32_t epoch) MUST_CHECK;
/** Called while a leader steps up. In a new epoch it makes up for the changes that its replica may have missed. */
MAY_YIELD int  pool_svc_finish_recovery(struct pool_svc *svc) MUST_CHECK;
MAY_YIELD void pool_svc_state_handler(crt_rpc_t *rpc);
extern const struct ds_mgmt_drpc_method pool_recover_methods[];

/* pool_replica.c */
/** An empty replica here, for a service that is about to take it. 0, too, if there is one. Errors: AGAIN | NONEXIST the pool has
 *  nothing here */
MAY_YIELD int pool_replica_make(struct engine *eng, const uuid_t uuid, uint64_t bytes, d_rank_t leader) MUST_CHECK;
/** The service told who its replicas are: if one is here and not among them, see whether it is to be destroyed. */
void pool_replica_told(struct ds_pool *pool, const d_rank_list_t *ranks);
/** The engine has started: the same for all that are stored here. */
void pool_replicas_started(struct engine *eng);
/** Any rank that has a replica, as far as is known here, or to the control plane; CRT_NO_RANK: none is. Errors: NONEXIST there is
 *  no such pool, or it was here alone | AGAIN the only voter was here, and a mirror may be about to take over */
MAY_YIELD int pool_replica_find(struct engine *eng, const uuid_t uuid, d_rank_t *ret_rank) MUST_CHECK;

/* pool_svc_conn.c */
MAY_YIELD int pool_op_connect(struct pool_svc *svc, crt_rpc_t *rpc);
/** Could a client connect now? Errors: BUSY there is an exclusive handle | those of a commit */
MAY_YIELD int pool_svc_probe(struct pool_svc *svc) MUST_CHECK;
MAY_YIELD int pool_op_disconnect(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int pool_op_evict(struct pool_svc *svc, crt_rpc_t *rpc);
/** pool_op_end() for a change of the ACL or the owners. Each handle gets the rights that it would get now, or is evicted. */
MAY_YIELD int pool_op_end_access_change(struct pool_op *op, int rc) MUST_CHECK;
MAY_YIELD int pool_op_destroy_prep(struct pool_svc *svc, crt_rpc_t *rpc);

/* pool_svc_prop.c */
MAY_YIELD int pool_op_query(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int pool_op_prop_set(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int pool_op_acl_change(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int pool_op_attr_list(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int pool_op_attr_get(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int pool_op_attr_set(struct pool_svc *svc, crt_rpc_t *rpc);
MAY_YIELD int pool_op_attr_del(struct pool_svc *svc, crt_rpc_t *rpc);
/* pool_create.c: making and unmaking a whole pool, from any engine */
struct pool_create_req {
	uuid_t               uuid;
	const d_rank_list_t *ranks;
	struct crt_u32_array nodes;     /**< of each of @ranks; none: each is a node */
	struct crt_u32_array groups;    /**< likewise; none: all are in one performance domain */
	const d_rank_list_t *svc_ranks; /**< the first bootstraps */
	uint32_t             tgts_per_rank;
	uint64_t             meta_bytes, data_bytes; /**< of each rank */
	const daos_prop_t   *prop;      /**< what differs from the defaults */
	char                 message[256]; /**< [out] what failed */
};
MAY_YIELD int pool_create(struct engine *eng, struct pool_create_req *req) MUST_CHECK;
/**
 * @svc_ranks   asked first whether the pool is in use; none: nobody is asked
 * @missed      [out] ranks that may keep a part: those with an absent disk and, with @force, silent ones. NULL: they fail the call
 * Errors: BUSY in use, or NONEXIST no replica of the service runs, both without force or recursive; those of requests
 */
MAY_YIELD int pool_destroy(struct engine *eng, const uuid_t uuid, const d_rank_list_t *ranks, const d_rank_list_t *svc_ranks,
			   bool force, bool recursive, d_rank_list_t *missed) MUST_CHECK;

/* pool_drpc.c */
extern const struct ds_mgmt_drpc_method pool_drpc_methods[];
/* pool_drpc_map.c */
MAY_YIELD void pool_drpc_map_change(struct engine *eng, struct dss_drpc_call *call);
/** What the service of each pool takes on the devices of a rank that has a replica: metadata, its log comes to it. */
#define POOL_SVC_BYTES (64ull << 20)
/** The largest pool that fits here now, with this part of it for metadata, beside what it needs for its service. Errors: NOMEM */
MAY_YIELD int  pool_room(struct engine *eng, double meta_percent, uint64_t *ret_meta, uint64_t *ret_data) MUST_CHECK;
/** Does metadata of so many bytes fit in memory, beside that of the pools that are here? Errors: NOMEM */
MAY_YIELD int  pool_memory_check(struct engine *eng, uint64_t meta_bytes) MUST_CHECK;
MAY_YIELD void pool_drpc_room(struct engine *eng, struct dss_drpc_call *call);
