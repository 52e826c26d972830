/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The container as the object module sees it: an open handle on the calling target xstream. */
#pragma once

#include "container/cont_losses.h"
#include "pool/pool_server.h"
#include "security/sec_capas.h"

extern const struct dss_module dss_module_cont;

struct ds_cont_hdl {
	uuid_t                sch_uuid;      /**< of the handle */
	uuid_t                sch_cont_uuid;
	uint64_t              sch_flags;     /**< DAOS_COO_* */
	uint64_t              sch_sec_capas; /**< what its user may do: SEC_CONT_CAPA_* */
	struct ds_pool_child *sch_pool;
	struct vos_cont      *sch_vos;
	uint32_t              sch_ref;
	bool                  sch_closed; /**< it was closed or evicted while requests still refer to it */
	bool                  sch_dropped; /**< the target has forgotten this copy, which so misses a later close */

	struct cont_losses sch_losses;      /**< as last fetched */
	bool               sch_note_failed; /**< A read could not tell the service of a weak object. */
};
/** What a reader must not believe in a group that was lost. */
struct ds_cont_doubt {
	bool         holes;
	daos_epoch_t old_before; /**< values from before this epoch */
};
/** May doubt too much until ds_cont_losses_fetch(). @of_holes: the caller needs that member. Errors: those of pl_obj_layout() */
int ds_cont_doubt(struct ds_cont_hdl *hdl, daos_unit_oid_t oid, daos_epoch_t epoch, bool of_holes, struct ds_cont_doubt *ret_doubt) MUST_CHECK;
/** Updates sch_losses. The service first stores @weakest, if that is lower. Errors: AGAIN no reply | NO_HDL | NOMEM */
MAY_YIELD int ds_cont_losses_fetch(struct ds_cont_hdl *hdl, uint32_t weakest) MUST_CHECK;
/**
 * Finds the handle. If the target has not used it yet, the engine may have to fetch it from the pool service (cont_iv.c).
 * Errors: NO_HDL the service doesn't know it either, or the pool isn't here | SHUTDOWN | others of the RPC (retry).
 */
MAY_YIELD int ds_cont_hdl_get(const uuid_t pool, const uuid_t cont, const uuid_t hdl, struct ds_cont_hdl **ret_hdl) MUST_CHECK;
/** For requests of other engines that copy what is here, and have no handle. NONEXIST: the container is not here. */
MAY_YIELD int ds_cont_hdl_local(const uuid_t pool, const uuid_t cont, struct ds_cont_hdl **ret_hdl) MUST_CHECK;
/**
 * The same for a change that a group's leader passes on without a valid handle. If the target lacks the container's shard or
 * snapshots, it asks the pool service briefly.
 * Errors: NONEXIST the container is destroyed | NO_HDL there is no shard, and no answer
 */
MAY_YIELD int ds_cont_hdl_member(const uuid_t pool, const uuid_t cont, struct ds_cont_hdl **ret_hdl) MUST_CHECK;
/** The same for work that depends on the container's rollbacks. Errors: NONEXIST it is not here | AGAIN they are not known */
MAY_YIELD int ds_cont_hdl_informed(const uuid_t pool, const uuid_t cont, struct ds_cont_hdl **ret_hdl) MUST_CHECK;
/** Does that succeed? The target remembers what it has learnt. */
MAY_YIELD bool ds_cont_is_informed(struct ds_pool_child *child, const uuid_t cont);
/** Is it certain that the container has not been rolled back at or after @epoch? */
bool ds_cont_continues_from(const struct ds_cont_hdl *hdl, daos_epoch_t epoch);
/** The epoch of the container's last rollback, or 0. While one is being decided, it is DAOS_EPOCH_MAX. */
daos_epoch_t ds_cont_last_rollback(const struct ds_cont_hdl *hdl);
void ds_cont_hdl_put(struct ds_cont_hdl *hdl);
/**
 * A client's change begins, with no wait since ds_cont_hdl_get(). ds_cont_change_end() must follow a success.
 * Errors: AGAIN the session is fenced. Its client sends the change again if it still has the right to.
 */
int  ds_cont_change_begin(struct ds_cont_hdl *hdl, uint64_t generation) MUST_CHECK;
void ds_cont_change_end(struct ds_cont_hdl *hdl);
/**
 * Follows a read that carries a generation. A fence does not wait for reads, so the check comes afterwards. If the target still has
 * its copy of the handle, no lock of that session has passed to another client yet. Errors: AGAIN as for a change
 */
int ds_cont_read_check(const struct ds_cont_hdl *hdl, uint64_t generation) MUST_CHECK;
/** What a request was let through for. */
struct ds_cont_pass {
	bool     given;
	uint64_t bytes[2]; /**< that it was taken to move, by the limit of its container and of its pool */
};
/**
 * With spc_limited, before a request of a client does anything: wait until the limits of container and pool let it through.
 * Errors: OVERLOAD_RETRY not within half a second; nothing is counted
 */
MAY_YIELD int ds_cont_limit_enter(struct ds_cont_hdl *hdl, struct ds_cont_pass *ret_pass) MUST_CHECK;
/** A request whose pass was given has ended, and has read or written @bytes. */
void ds_cont_limit_leave(struct ds_cont_hdl *hdl, const struct ds_cont_pass *pass, uint64_t bytes);
/** A number that is the same for all handles of a user; 0: this target does not know the handle. */
uint64_t ds_cont_hdl_user(const uuid_t pool, const uuid_t hdl);
/**
 * The target is being filled up to @epoch after it was out of service: what it knows of handles and snapshots may be old. It asks
 * for handles again, and reclaims nothing of a container before it has heard of its snapshots.
 */
void ds_cont_returned(struct ds_pool_child *child, uint64_t epoch);
/** The target asks the service for all its containers soon. That removes those which an old image of its disk has brought back. */
void ds_cont_review(struct ds_pool_child *child);
/** A change through the handle was committed: it may have left something to reclaim. */
void ds_cont_changed(struct ds_cont_hdl *hdl, uint64_t epoch);
/** The container is being destroyed, which waits for who has it open. */
bool ds_cont_is_ending(const struct ds_cont_hdl *hdl);
/**
 * A change found no space: wait until some of what was deleted before comes back.
 * @param since  0 at the first call for a change, then as it was left
 * Returns 0: try again, at a new epoch. Errors: NOSPACE nothing more can come | SHUTDOWN | NO_HDL
 * the container is being destroyed
 */
MAY_YIELD int ds_cont_reclaim(struct ds_cont_hdl *hdl, uint64_t *since) MUST_CHECK;
/** After NOSPACE from ds_cont_reclaim(): gives up some of the oldest history on the target, and waits in the same way. */
MAY_YIELD int ds_cont_reclaim_history(struct ds_cont_hdl *hdl, uint64_t *since) MUST_CHECK;
/** A rebuild has stored data on the target. That may include deleted data, in containers that no client writes to. */
void ds_cont_copied(struct ds_pool_child *child);
/** Returns when the target has reclaimed all that was deleted before. A full target also gives up some of its history. */
MAY_YIELD void ds_cont_reclaim_all(struct ds_pool_child *child);
/** The same without giving up history. A target that is at most half full keeps its versions, which shorten a resync. */
MAY_YIELD void ds_cont_reclaim_if_crowded(struct ds_pool_child *child);
