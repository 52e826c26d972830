/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Objects on the client. Operations are tasks made by dc_task_create(); their arguments
 * (dc_task_get_args()) are the structs of daos_task.h. A task rides out an engine that restarts:
 * it retries until OBJ_RETRY_S_DEFAULT seconds have passed ($DAOS_OBJ_RETRY_S says otherwise),
 * then ends with the last error.
 */
#pragma once

#include <daos_task.h>
#include "base/util.h"
#include "placement/pl_shape.h"

struct client;
struct dc_module;

#define OBJ_RETRY_S_DEFAULT 180

extern const struct dc_module dc_obj_module;

int dc_obj_open_task(tse_task_t *task);         /**< daos_obj_open_t. NOTSUPPORTED: a class with redundancy */
int dc_obj_close_task(tse_task_t *task);        /**< daos_obj_close_t */
int dc_obj_punch_task(tse_task_t *task);        /**< daos_obj_punch_t */
int dc_obj_punch_dkeys_task(tse_task_t *task);  /**< daos_obj_punch_t: dkey is [akey_nr] */
int dc_obj_punch_akeys_task(tse_task_t *task);  /**< daos_obj_punch_t */
int dc_obj_fetch_task(tse_task_t *task);        /**< daos_obj_fetch_t */
int dc_obj_update_task(tse_task_t *task);       /**< daos_obj_update_t */
/** As dc_obj_update_task(), if each array in the dkey ends where its first extent begins; no conditions. EXIST it is longer |
 *  NONEXIST shorter */
int dc_obj_update_at_end_task(tse_task_t *task);
/** The same, but the arrays may end before that. */
int dc_obj_update_beyond_task(tse_task_t *task);
/** As dc_obj_update_task(), but not the object's newest change: daos_obj_query_max_epoch() leaves it out. */
int dc_obj_update_quiet_task(tse_task_t *task);
int dc_obj_list_dkey_task(tse_task_t *task);    /**< daos_obj_list_t */
int dc_obj_list_akey_task(tse_task_t *task);    /**< daos_obj_list_t */
int dc_obj_list_recx_task(tse_task_t *task);    /**< daos_obj_list_t */
/**
 * All objects of a container, in no order: daos_obj_list_t of a handle of dc_obj_list_open(). A key is a daos_unit_oid_t; an object
 * with several shards is listed as often. Targets out of service are left out.
 */
int dc_obj_list_oid_task(tse_task_t *task);
int dc_obj_query_key_task(tse_task_t *task);    /**< daos_obj_query_key_t; also daos_obj_query_max_epoch() */

int dc_tx_open_task(tse_task_t *task);          /**< daos_tx_open_t */
int dc_tx_commit_task(tse_task_t *task);        /**< daos_tx_commit_t */
int dc_tx_abort_task(tse_task_t *task);         /**< daos_tx_abort_t */
int dc_tx_restart_task(tse_task_t *task);       /**< daos_tx_restart_t */
/**
 * Adds a guard to a transaction that changes something: its commit fails with NONEXIST unless @dkey exists. This sends no request.
 * A guard is ordered only against transactions and punches that cover the whole object, so remove a guarded dkey by punching the
 * object. In return, transactions that share nothing but a guard do not wait for each other. NO_HDL | NOMEM
 */
int dc_tx_guard(struct client *cl, daos_handle_t th, daos_handle_t oh, const daos_key_t *dkey) MUST_CHECK;
int dc_tx_close_task(tse_task_t *task);         /**< daos_tx_close_t */
/** daos_tx_hdl2epoch(). Unlike dc_tx_epoch(), it also knows the epoch of a transaction that has only read. */
int dc_tx_hdl2epoch(struct client *cl, daos_handle_t th, daos_epoch_t *ret_epoch) MUST_CHECK;

/** The last cell of an array, as by dc_obj_query_key_task(), and how many cells have data. */
typedef struct {
	daos_obj_query_key_t query;    /**< flags: DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX */
	uint64_t            *ret_used; /**< beyond some hundred extents a shard it is estimated */
} dc_obj_query_used_t;
int dc_obj_query_used_task(tse_task_t *task);

/** As dc_obj_query_key_task() with DAOS_GET_DKEY, but it asks only the groups that have a leader in @layout. */
struct pl_layout;
typedef struct {
	daos_obj_query_key_t    query;
	const struct pl_layout *layout;
} dc_obj_query_served_t;
int dc_obj_query_served_task(tse_task_t *task);

/** A fetch outside any transaction that also reports the newest change of the shard, if the integer dkey is its last. */
typedef struct {
	daos_obj_fetch_t fetch;
	daos_epoch_t    *ret_newest; /**< 0: there is a later dkey, or the engine did not tell */
} dc_obj_fetch_newest_t;
int dc_obj_fetch_newest_task(tse_task_t *task);

/** daos_obj_query_changes() */
typedef struct {
	daos_handle_t oh;
	daos_epoch_t *ret_epoch;
	uint32_t     *ret_grp_nr;
} dc_obj_query_changes_t;
int dc_obj_query_changes_task(tse_task_t *task);

/** Where an array has data whose cell i is record i % chunk_cells of integer dkey i / chunk_cells + 1. */
typedef struct {
	daos_handle_t     oh, th;
	const daos_key_t *akey;
	uint64_t          chunk_cells;
	uint64_t          from;     /**< first cell asked about */
	daos_recx_t      *runs;     /**< [*nr] stretches of cells, ascending, not touching */
	uint32_t         *nr;       /**< [in] room, 1 to 8192 [out] filled in */
	uint64_t         *ret_next; /**< runs are complete up to here; UINT64_MAX: to the end */
} dc_obj_map_t;
int dc_obj_map_task(tse_task_t *task);

/** A step of a lease of an object. It is not retried. NOTSUPPORTED: the object has several groups */
typedef struct {
	daos_handle_t oh;
	uint32_t      step; /**< enum obj_lease_step */
	uint64_t      serial;
	bool         *ret_recalled;
} dc_obj_lease_t;
int dc_obj_lease_task(tse_task_t *task);

/** daos_pipeline_run(): @pipe is run->pipeline, checked. Both are borrowed until the task ends. */
struct obj_pipe;
typedef struct {
	const daos_pipeline_run_t *run;
	const struct obj_pipe     *pipe;
} dc_obj_pipe_t;
int dc_obj_pipe_task(tse_task_t *task);
/** Are the arguments sound, and can the targets not run it: values are compressed or encrypted, or its transaction has some? */
bool dc_obj_pipe_is_local(struct client *cl, const dc_obj_pipe_t *args);
struct obj_pipe_sum;
/** Tell the caller how many dkeys were found, and the sums. */
void dc_obj_pipe_results(const dc_obj_pipe_t *args, uint32_t found_nr, const struct obj_pipe_sum *sums);

/** daos_obj_generate_oid2() for a given client. A program that names its objects by itself gets the same ID again after the
 *  pool was extended, so classes without a number of groups have as many as fitted when it was made. NO_HDL | INVAL */
int dc_obj_generate_oid(struct client *cl, daos_handle_t coh, daos_obj_id_t *oid, enum daos_otype_t type,
			daos_oclass_id_t cid, daos_oclass_hints_t hints, uint32_t args) MUST_CHECK;
/** A class for an object whose ID is stored somewhere: one that uses the pool as it is. */
int dc_obj_get_oclass(struct client *cl, daos_handle_t coh, enum daos_otype_t type, daos_oclass_hints_t hints,
		      daos_oclass_id_t *ret_cid) MUST_CHECK;
/** The same for a class that was asked for: one like SX gets its number of groups. Errors: as daos_obj_generate_oid() */
int dc_obj_fit_oclass(struct client *cl, daos_handle_t coh, daos_oclass_id_t *cid) MUST_CHECK;
/** The shape by which computed IDs get their classes. Errors: NO_HDL */
int dc_obj_first_shape(struct client *cl, daos_handle_t coh, struct pl_shape *ret_shape) MUST_CHECK;
/** The number of targets over which a new object can be spread. It is 0 for a handle that is not valid. */
uint32_t dc_obj_target_nr(struct client *cl, daos_handle_t coh);
/**
 * For large arrays. *@cid OC_UNKNOWN: it becomes the erasure-coded class that public DAOS chooses, with all groups, if the pool has
 * PL_FILE_EC_DOMAINS_MIN nodes and the container redundancy.
 * *ret_stripe_bytes: of *@cid in this container; 0: it has no erasure code.
 */
int dc_obj_coded_oclass(struct client *cl, daos_handle_t coh, daos_oclass_id_t *cid, uint64_t *ret_stripe_bytes) MUST_CHECK;
/** Where the shards of an open object are, for daos_obj_query-like tools and tests: [*nr] ranks and target
 *  indexes are filled in, *nr is set to their number. TRUNC: it exceeds the room. */
int dc_obj_shards(struct client *cl, daos_handle_t oh, uint32_t *nr, d_rank_t *ranks, uint32_t *tgt_idxs) MUST_CHECK;

/* ---- comparing the members of a group (obj_client_members.c) ---- */

struct dc_obj_member {
	d_rank_t rank;
	uint32_t tgt_idx;
};
#define DC_OBJ_MEMBER_MAX 16
/**
 * The members of group @grp that have all of its data. One that is away or being filled is none. What was asked of them is worth
 * something as long as *@ret_version, of the pool's map, stays the same. @ret_members: [DC_OBJ_MEMBER_MAX]. NO_HDL | NOMEM | INVAL
 */
int dc_obj_members(struct client *cl, daos_handle_t oh, uint32_t grp, uint32_t *ret_nr, struct dc_obj_member *ret_members,
		   uint32_t *ret_version) MUST_CHECK;
/** From here on all looks through @oh, which nobody else may use, are answered by member @member alone, as of @epoch. NO_HDL */
int dc_obj_look_at(struct client *cl, daos_handle_t oh, uint32_t member, daos_epoch_t epoch) MUST_CHECK;
/** See daos_obj_salvage(). NO_HDL */
int dc_obj_allow_gaps(struct client *cl, daos_handle_t oh) MUST_CHECK;
/** Let all changes of a group up to *epoch end, so that its members are alike. */
typedef struct {
	daos_handle_t oh;
	uint32_t      grp;
	daos_epoch_t *epoch; /**< [in] DAOS_EPOCH_MAX: now [out] what to look at; not later than now */
} dc_obj_settle_t;
int dc_obj_settle_task(tse_task_t *task);

/** As dc_obj_open_task(), which sends no request. dc_hdl_delete() closes the object. */
int dc_obj_open(struct client *cl, const daos_obj_open_t *args) MUST_CHECK;
/** The list of a container's objects; ended with dc_obj_close_task(). Does not wait. NO_HDL | NOMEM */
int dc_obj_list_open(struct client *cl, daos_handle_t coh, daos_handle_t *ret_oh) MUST_CHECK;
/** Redundancy groups of an open object: dkeys are listed group by group. NO_HDL | NOMEM */
int dc_obj_grps(struct client *cl, daos_handle_t oh, uint32_t *ret_nr) MUST_CHECK;
/** List the dkeys of group @grp alone, from the start. */
void dc_obj_anchor_grp(daos_anchor_t *anchor, uint32_t grp);
/** List from @dkey on, or the akeys of @dkey from @akey on. NO_HDL | INVAL | KEY2BIG longer than DC_OBJ_ANCHOR_KEY_MAX */
int dc_obj_anchor_key(struct client *cl, daos_handle_t oh, const daos_key_t *dkey, const daos_key_t *akey,
		      daos_anchor_t *ret_anchor) MUST_CHECK;
#define DC_OBJ_ANCHOR_KEY_MAX 96
/** Each group lists hashed dkeys in the ascending order of this number. */
uint64_t dc_obj_dkey_order(const daos_key_t *dkey);
/** List hashed dkeys from the first one in group @grp whose dc_obj_dkey_order() is at least @order. Later groups follow. */
void dc_obj_anchor_order(daos_anchor_t *anchor, uint32_t grp, uint64_t order);
/**
 * The punches through @oh follow from the state at @epoch, which an engine has chosen. So do the transactions whose first change is
 * through @oh. If the container has been rolled back since, they succeed without effect, as if they had come before the rollback.
 * Call it before the first of them. 0 means no such condition.
 */
void dc_obj_set_decided_at(struct client *cl, daos_handle_t oh, daos_epoch_t epoch);
/** Epoch of the newest change that was made through an open object, 0: none. NO_HDL */
int dc_obj_changed_at(struct client *cl, daos_handle_t oh, daos_epoch_t *ret_epoch) MUST_CHECK;
/** The ID of an open object. NO_HDL */
int dc_obj_id(struct client *cl, daos_handle_t oh, daos_obj_id_t *ret_oid) MUST_CHECK;
/** A handle like that of a snapshot, for any @epoch of the object's container; dc_tx_close() ends it. NO_HDL | NOMEM */
int dc_obj_view_open(struct client *cl, daos_handle_t oh, daos_epoch_t epoch, daos_handle_t *ret_th) MUST_CHECK;
/** As dc_obj_list_recx_task(), of an akey with a single value: one extent, for its epoch. */
int dc_obj_list_single_task(tse_task_t *task);
