/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the code of a call needs: its client, handles, its task and its event. dc.h has the rules for it. */
#pragma once

#include <daos_task.h>
#include "base/util.h"

struct client;
struct dc_ctx;
struct d_hlink;

/**
 * The client that public calls of this thread mean: the default one, or the one set for the thread.
 * NULL: daos_init() was not called.
 */
struct client *client_current(void);

/* ---- handles: DAOS_HTYPE_* are the types; base/handle.h has the rules ---- */

int  dc_hdl_insert(struct client *cl, struct d_hlink *hlink, daos_handle_t *ret_hdl) MUST_CHECK;
/** With a reference for the caller; NULL: no such handle. */
struct d_hlink *dc_hdl_lookup(struct client *cl, daos_handle_t hdl, uint8_t htype);
int  dc_hdl_delete(struct client *cl, daos_handle_t hdl, uint8_t htype) MUST_CHECK;

/* ---- tasks ---- */

/**
 * Create the task of a call.
 * @param sched  NULL for a call of the user: its event's context, or without an event one of the
 *               calling thread's client; else a scheduler, for a task of a larger operation
 * @param ev     only without @sched
 * Errors: NOMEM | UNINIT | INVAL
 */
int dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev,
		   tse_task_t **ret_task) MUST_CHECK;
/**
 * Schedule it, which takes it. Without scheduler and event wait for its end and return its result.
 * @param instant  start it now, not at the next progress
 */
int dc_task_schedule(tse_task_t *task, bool instant);
/** Its argument struct: zeroed, DC_TASK_ARGS_BYTES_MAX bytes. */
void *dc_task_get_args(tse_task_t *task);
#define DC_TASK_ARGS_BYTES_MAX 192
/** Its operation, DAOS_OPC_INVALID if it was not made by daos_task_create(). */
daos_opc_t dc_task_get_opc(tse_task_t *task);
void dc_task_set_opc(tse_task_t *task, daos_opc_t opc);
/** A pointer of the user's, apart from the operation's own tse_task_get_priv(). */
void *dc_task_get_user_priv(tse_task_t *task);
void *dc_task_set_user_priv(tse_task_t *task, void *priv);
/** Drop a task that was not scheduled. */
void dc_task_free(tse_task_t *task);
/** Make a completed task of daos_task_create() a new one. */
int dc_task_reset(tse_task_t *task, tse_task_func_t func) MUST_CHECK;
/** Its event was aborted: retry no more. */
bool dc_task_is_aborted(tse_task_t *task);
/** A task of the same context and scheduler as @parent: a part of a larger operation. */
int dc_task_create_part(tse_task_func_t func, tse_task_t *parent, tse_task_t **ret_task) MUST_CHECK;
/** Whether it came from dc_task_create(). */
bool dc_task_is_valid(tse_task_t *task);

struct dc_ctx *dc_task2dctx(tse_task_t *task);
struct client *dc_task2client(tse_task_t *task);

/* ---- events, used by the public entry points ---- */

/** NONEXIST its queue is gone | INVAL not initialized */
int dc_event_dctx(daos_event_t *ev, struct dc_ctx **ret_dctx) MUST_CHECK;
/** READY to RUNNING; -DER_NO_PERM while it is used already or has children. */
int  dc_event_launch(daos_event_t *ev) MUST_CHECK;
void dc_event_complete(daos_event_t *ev, int rc);
/** Of a libdfs call: ev_error is to be a positive errno. */
void daos_event_errno_rc(daos_event_t *ev);
/** As daos_event_register_comp_cb(), but run before the user's, who find the call's results in
 * place. An error of @cb becomes the result of the call. */
int dc_event_prepend_cb(daos_event_t *ev, daos_event_comp_cb_t cb, void *arg) MUST_CHECK;
