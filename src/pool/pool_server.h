/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The pool as other server modules see it: its shard on a target, and the map of the pool.
 */
#pragma once

#include "engine/engine.h"
#include "placement/pool_map.h"
#include "pool/pool_rpc.h"

extern const struct dss_module dss_module_pool;

/** A pool on this engine (all targets). Counted. */
struct ds_pool {
	uuid_t           sp_uuid;
	struct engine   *sp_engine;
	struct pool_map *sp_map;         /**< as last distributed, NULL: not yet; xstream 0 reads it here, others with ds_pool_map_get() */
	_Atomic uint32_t sp_map_version; /**< 0: no map yet */
	_Atomic uint64_t sp_map_clock;   /**< the engine's when it got the map */
	d_rank_list_t   *sp_svc_ranks;   /**< NULL: not known yet; with ds_pool_svc_ranks() */
	_Atomic uint64_t sp_reclaim;     /**< DAOS_RECLAIM_* */
	_Atomic uint64_t sp_reint_mode;  /**< DAOS_REINT_MODE_* */
	_Atomic uint32_t sp_ref;
	_Atomic bool     sp_asking;      /**< a ULT asks the service for a newer map */
	_Atomic bool     sp_keeps_faulty;  /**< the service has refused to exclude the targets of a faulty device here */
	_Atomic bool     sp_svc_is_faulty; /**< its only replica lies on such a device, and cannot store an exclusion */
	_Atomic bool     sp_filling;     /**< a target of the pool, here or elsewhere, is being filled, or gets data of others */
	_Atomic bool     sp_moving;      /**< data moves between targets */
	_Atomic uint64_t sp_copied_objs, sp_copied_recs,
		sp_copied_bytes;           /**< to targets of this engine, since they are being filled */
	_Atomic uint64_t sp_todo_objs;     /**< so many are to be copied; 0: not counted yet */
	_Atomic bool     sp_shared;        /**< it has several ranks: groups may have members on some of them */
	_Atomic uint64_t sp_scanned_objs,
		sp_layout_nr;              /**< Objects that its targets have listed for rebuilds, and layouts computed. */
	_Atomic bool     sp_degraded;      /**< Some group may lack a member. */
	_Atomic uint32_t sp_copy_nr;       /**< How often sp_filling has become true. */
	_Atomic uint32_t sp_crowded_nr;    /**< So many rounds of the present copy have ended because writers lacked space, */
	_Atomic uint32_t sp_crowded_at;    /**< and the last one had this version of the map. */
	_Atomic uint32_t sp_wrote;         /**< The service knows that this engine wrote under this version: ds_pool_witness(). */
	_Atomic uint64_t sp_opened_epoch;  /**< The highest epoch that a shard had stored when it was opened. */
	_Atomic uint32_t sp_salvaged;      /**< Under this version of the map, reverted groups have got all old copies. */
	_Atomic uint32_t sp_round_may_end; /**< Under this version of the map, the driver begins a new round if this one ends. */
	_Atomic uint32_t sp_round_ended;   /**< Under this version of the map, this engine reclaims space instead of copying. */
	_Atomic uint32_t sp_reclaiming;    /**< So many targets of this engine are reclaiming space for writes that wait. */
	_Atomic uint64_t sp_apart_clock;   /**< The engine's clock when it learned that a target is DOWN or UP. 0: none is. */
	_Atomic uint32_t sp_rewound_nr;    /**< How often a target of this engine was found to have gone back in time. */
	_Atomic uint32_t sp_unasked_nr;    /**< So many targets of this engine have yet to ask their witnesses about that. */
	_Atomic uint8_t *sp_tgt_status;  /**< [sp_tgt_nr] PO_COMP_ST_* in sp_map; set before sp_map_version */
	_Atomic uint32_t sp_tgt_nr;      /**< it has the targets 0 .. sp_tgt_nr - 1 here; the first map adds missing ones */
	bool             sp_creating;    /**< the shards that are being opened were created a moment ago */
	bool             sp_has_props;   /**< the service has sent the properties that targets act upon; on xstream 0 */
	uint64_t         sp_shard_props[5]; /**< their last values, for a shard that opens again; on xstream 0 */
	uint32_t         sp_mirror_epoch; /**< The epoch of the service that this engine was granted as its mirror; on xstream 0 */
	struct cont_iv  *sp_iv;          /**< the pool's incast variables, kept by the container module; on xstream 0 */

	struct accepted_loss *_Atomic sp_losses; /**< pool_losses.h; set before the map that follows them */
};
/** The pool's shard on the calling target xstream. */
struct ds_pool_child {
	struct ds_pool  *spc_pool;
	struct vos_pool *spc_vos;
	uint32_t         spc_tgt_idx;
	uint32_t         spc_ref;
	bool                     spc_limited; /**< the container module's: the pool or one of its containers has a limit */
	bool                     spc_damaged; /**< it has lost a page, and a ULT of pool_tgt_damage.c looks after it */
	bool                     spc_pulls;   /**< rebuild_pull() is copying to it */
	d_list_t         spc_link;
	d_list_t         spc_cont_list; /**< the container module's */
	void            *spc_cont_data; /**< the container module's */
	struct dtx_tgt          *spc_dtx;       /**< the dtx module's; NULL: it is not loaded */
	struct pool_tgt_metrics *spc_metrics;   /**< NULL: it runs without (pool/pool_metrics.h) */
};
/** What a target says of the ids of committed changes (rebuild/rebuild_forget.c). */
struct ds_pool_ids {
	uint64_t old;    /**< no client asks for a change of before this epoch; 0: it cannot tell yet */
	uint64_t needed; /**< the target asks for none of before this one */
};
/** What the module dtx does with a pool's shards: its data (dss_module_data()) begins with a pointer to this. On the target's
 *  xstream. */
struct ds_pool_dtx_ops {
	MAY_YIELD int (*child_open)(struct ds_pool_child *child);
	/** All of it is open. */
	void (*child_start)(struct ds_pool_child *child);
	/** It is being closed: what waits gives up. */
	void (*child_close)(struct ds_pool_child *child);
	/** No reference is left. */
	void (*child_gone)(struct ds_pool_child *child);
	/** Until no change of @cont with an epoch at or before @epoch is under way that this target leads. */
	MAY_YIELD void (*child_settle)(struct ds_pool_child *child, const uuid_t cont, uint64_t epoch);
	/** Until the read leases have ended that this target has granted to members who have left. */
	MAY_YIELD void (*child_hold)(struct ds_pool_child *child);
	/** Of the objects that it has or lately had, the class of erasure code with most cells; 0: none. A null @cont: in any. */
	MAY_YIELD uint32_t (*child_widest)(struct ds_pool_child *child, const uuid_t cont);
	/** During its resync: it has missed no write up to the returned epoch. 0: that is not known, or it is copying. */
	uint64_t (*child_whole_through)(const struct ds_pool_child *child);
	/** The service has told its map again. */
	MAY_YIELD void (*child_told)(struct ds_pool_child *child);
	/** It leads no change of before @before any more, and has ended those that it did. ret_ids->needed <= @before. */
	MAY_YIELD int (*child_ids_look)(struct ds_pool_child *child, uint64_t before, struct ds_pool_ids *ret_ids);
	MAY_YIELD int (*child_ids_forget)(struct ds_pool_child *child, uint64_t before);
	/** No target asks for a change of before @before any more, but a client may. */
	void (*child_ids_release)(struct ds_pool_child *child, uint64_t before);
};
struct vos_wanted;
/** What the object module does for a pool's shards. On the target's xstream. */
struct ds_pool_obj_ops {
	/** Something that is damaged here, from another member of its group. */
	MAY_YIELD int (*read_copy)(struct ds_pool_child *child, const struct vos_wanted *wanted, void *buf);
	/** Has a user of whichever pool asked the target for something a moment ago? */
	bool (*has_users)(void);
	/** Until clients have sent what they keep back of a container, or their leases have run out. AGAIN: not yet */
	MAY_YIELD int (*recall)(struct ds_pool_child *child, const uuid_t cont);
};
/** Has the engine ended the present round of copying, to reclaim space? On any xstream. */
static inline bool
ds_pool_round_has_ended(const struct ds_pool *pool)
{
	return pool->sp_filling && pool->sp_round_ended == pool->sp_map_version;
}
/**
 * Has the service store that this engine does @use under map @version, from @epoch on. @ret_wrote gets the last version under which
 * the engine has reported writes. On any xstream. Errors: STALE the service has another map | AGAIN
 */
MAY_YIELD int ds_pool_witness(struct ds_pool *pool, uint32_t version, enum pool_use use, uint64_t epoch,
			      uint32_t *ret_wrote) MUST_CHECK;
/** Does the engine stop? Then a fill is given up. On any xstream. */
bool ds_pool_is_stopping(const struct ds_pool *pool);
/** Is a device of @child faulty, and the pool about to continue without it? */
bool ds_pool_child_awaits_exclusion(const struct ds_pool_child *child);
void ds_pool_set_obj_ops(struct engine *eng, const struct ds_pool_obj_ops *ops);
/** ds_pool_obj_ops.recall, if that is loaded. */
MAY_YIELD int ds_pool_recall(struct ds_pool_child *child, const uuid_t cont) MUST_CHECK;
/** NULL: it is not loaded. */
const struct ds_pool_dtx_ops *ds_pool_dtx_ops(struct engine *eng);
/** On a target xstream: counted reference, or NULL when the pool isn't there. */
struct ds_pool_child *ds_pool_child_lookup(const uuid_t uuid);
void ds_pool_child_put(struct ds_pool_child *child);
/**
 * Has the pool service exclude this rank, whose storage has gone back in time. Raises an event unless *@announced, and sets that.
 * Errors: MISMATCH the service has a newer map | those of asking the service
 */
MAY_YIELD int ds_pool_child_rewound(struct ds_pool_child *child, bool *announced) MUST_CHECK;
/** On any xstream of the engine. */
struct ds_pool *ds_pool_lookup(struct engine *eng, const uuid_t uuid);
void ds_pool_put(struct ds_pool *pool);
/** The map with a reference, pool_map_decref(); NULL: not known yet. On any xstream. */
struct pool_map *ds_pool_map_get(struct ds_pool *pool);
/** A request shows that there is a newer map than ours: ask the service for it, once at a time. On any xstream. */
void ds_pool_behind(struct ds_pool *pool);
/** Copy of the service's replicas, d_rank_list_free(); asks the control plane when they are not known. On any xstream. */
MAY_YIELD int ds_pool_svc_ranks(struct ds_pool *pool, d_rank_list_t **ret_ranks) MUST_CHECK;
