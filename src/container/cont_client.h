/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A client's open container: what stands behind a container handle. Immutable once open, counted;
 * it holds a reference of its pool.
 */
#pragma once

#include <daos_cont.h>
#include "base/handle.h"
#include "placement/pl_shape.h"
#include "pool/pool_client.h"

/** The properties that objects need, read when the container was opened. */
struct dc_cont_props {
	uint64_t layout_type;    /**< DAOS_PROP_CO_LAYOUT_* */
	uint64_t csum;           /**< DAOS_PROP_CO_CSUM_* */
	uint64_t csum_chunk_bytes;
	uint64_t csum_srv_verify;
	uint64_t redun_fac;      /**< classes picked for the user survive as many failures */
	uint64_t redun_lvl;
	uint64_t ec_cell_bytes;
	uint64_t ec_pda, rp_pda;
	uint64_t obj_version;    /**< layout of objects, id_layout_ver */
	uint64_t global_version;
	uint64_t perf_domain;
	uint64_t dedup, dedup_threshold_bytes;
	uint64_t status;         /**< DAOS_PROP_CO_STATUS_VAL() */
};

struct dc_cont {
	struct d_hlink  dc_hlink;  /**< type DAOS_HTYPE_CO */
	struct dc_pool *dc_pool;   /**< a reference */
	uuid_t          dc_uuid;
	uuid_t          dc_hdl;    /**< travels in every object request */
	uint64_t        dc_flags;  /**< DAOS_COO_* */
	uint64_t        dc_capas;  /**< SEC_CONT_CAPA_*; security/sec_capas.h */
	struct dc_cont_props dc_props;
	struct pl_shape      dc_shape;  /**< from DAOS_POOL_SHAPE_ATTR */
	struct sealer       *dc_sealer; /**< a reference; NULL: its values are plain */
	daos_epoch_t         dc_snap;   /**< 0, or what all reads through this handle see: it changes nothing */
	bool                 dc_shared; /**< another process opened it: closing ends only this handle */
	_Atomic bool         dc_salvages;     /**< daos_cont_salvage() */
	_Atomic bool         dc_checks_files; /**< libdfs tells the holes of files from lost data */
	_Atomic uint32_t dc_obj_nr; /**< open objects, kept by the object client; for messages */

	_Atomic uint64_t dc_kept_state_ns; /**< The time of the newest snapshot or moment that a write has learned of, or 0. */
	_Atomic uint32_t dc_notice;        /**< The last notice that a write has learned of, or 0: cont_notice.h. */

	_Atomic(struct dc_read_watch *) dc_read_watch; /**< NULL: the handle has no read leases (obj_client_read_lease.h) */

	_Atomic(struct dc_fence *) dc_fence; /**< NULL: the handle has no session (cont_client_fence.h) */

	daos_epoch_t             dc_last_rollback; /**< The last rollback before the handle was opened, or 0. */
	_Atomic uint64_t         dc_rollback_nr;   /**< The rollbacks that were tried through this handle. */
	_Atomic uint32_t         dc_doubt_nr;      /**< dp_doubt_nr after the last of them. */
	_Atomic bool             dc_was_refused;   /**< See cont_client_eviction.h. */
	struct dc_refusal_watch *dc_refusal_watch; /**< It may be NULL. */
};

/** The container behind a handle, with a reference for the caller; NULL: no such handle. */
struct dc_cont *dc_hdl2cont(struct client *cl, daos_handle_t coh);
void dc_cont_addref(struct dc_cont *cont);
void dc_cont_put(struct dc_cont *cont);
/** Before its objects are used: get its key, if it is encrypted. The first call blocks. NO_PERM: the log says why */
int dc_cont_unlock(struct dc_cont *cont) MUST_CHECK;
/** Is it compressed or encrypted, so that engines cannot look into its values? */
bool dc_cont_is_opaque(const struct dc_cont *cont);

/**
 * What another process needs to use the open container, for daos_cont_local2global(). Neither function waits.
 * Errors: NO_HDL | TRUNC iov_buf_len says what it takes
 */
int dc_cont_share(struct client *cl, daos_handle_t coh, d_iov_t *glob) MUST_CHECK;
/** Errors: NO_HDL | INVAL no description of a container that was opened over the connection of @poh | NOMEM */
int dc_cont_shared_open(struct client *cl, daos_handle_t poh, const d_iov_t *glob, daos_handle_t *ret_coh) MUST_CHECK;

extern const struct dc_module dc_cont_module;

/* ---- operations: task functions, arguments as in <daos_task.h> ---- */

int dc_pool_list_cont(tse_task_t *task); /**< of the container module: it knows the containers */
int dc_pool_filter_cont(tse_task_t *task);
int dc_cont_create(tse_task_t *task);
int dc_cont_destroy(tse_task_t *task);
int dc_cont_open(tse_task_t *task);
int dc_cont_close(tse_task_t *task);
int dc_cont_query(tse_task_t *task);
int dc_cont_set_prop(tse_task_t *task); /**< ACL, owner and group, too, where the handle may change them */
int dc_cont_update_acl(tse_task_t *task);
int dc_cont_delete_acl(tse_task_t *task); /**< NONEXIST: the list has no such entry */
int dc_cont_aggregate(tse_task_t *task);
int dc_cont_alloc_oids(tse_task_t *task);
int dc_cont_list_attr(tse_task_t *task);
int dc_cont_get_attr(tse_task_t *task);
int dc_cont_set_attr(tse_task_t *task);
int dc_cont_del_attr(tse_task_t *task);
int dc_cont_create_snap(tse_task_t *task);
int dc_cont_destroy_snap(tse_task_t *task);
int dc_cont_list_snap(tse_task_t *task);
int dc_tx_open_snap(tse_task_t *task);   /**< NONEXIST: no such snapshot */
int dc_tx_close(tse_task_t *task);
/**
 * Wrap the key of an encrypted container by another secret: that in @file, or what @command prints. The environment names the
 * present one.
 * Errors: NOTAPPLICABLE it is not encrypted | NO_PERM | MISMATCH the secret was changed since the handle was opened
 */
typedef struct {
	daos_handle_t coh;
	const char   *file, *command;
} dc_cont_set_key_t;
int dc_cont_set_key(tse_task_t *task);

/**
 * A handle for reading the container of @coh at a snapshot: calls that are given no transaction see that. It ends with
 * daos_cont_close(), before @coh. Does not wait, and does not ask whether there is such a snapshot. Errors: NO_HDL | NOMEM
 */
int dc_cont_at_snap(struct client *cl, daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_coh) MUST_CHECK;
/** A transaction handle. */
struct dc_tx {
	struct d_hlink  dt_hlink; /**< type DAOS_HTYPE_TX */
	struct dc_cont *dt_cont;  /**< a reference */
	daos_epoch_t    dt_epoch; /**< of a snapshot, or a transaction that was committed; 0: not yet */
	void           *dt_data;  /**< the object module's, of one that can be committed; NULL: a snapshot */
	void (*dt_free)(void *data);
};
/** With a reference; NULL: no such handle. */
struct dc_tx *dc_hdl2tx(struct client *cl, daos_handle_t th);
void dc_tx_put(struct dc_tx *tx); /**< NULL: nothing */
/** @data is taken on success. */
int dc_tx_insert(struct client *cl, struct dc_cont *cont, daos_epoch_t epoch, void *data, void (*data_free)(void *data),
		 daos_handle_t *ret_th) MUST_CHECK;
/** What reads with @th see. Errors: NO_HDL | INVAL it is of another container than @cont (NULL: any) */
int dc_tx_epoch(struct client *cl, daos_handle_t th, const struct dc_cont *cont, daos_epoch_t *ret_epoch) MUST_CHECK;
