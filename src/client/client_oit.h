/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Tables of a snapshot's objects: what client_oit.c and client_oit_make.c share. */
#pragma once

#include "client/client_internal.h"
#include "object/client/obj_client.h"

/**
 * A table is an object of type DAOS_OT_OIT_V2, whose number is the snapshot's epoch. An object's ID is an akey of one of
 * OIT_BUCKET_NR dkeys, by its hash. The value is a byte, OIT_LISTED, and after it the mark, if there is one. Dkey "all" says that
 * the table is complete; it is written last.
 */
#define OIT_BUCKET_NR 16u
#define OIT_BATCH_NR  512u
#define OIT_LISTED    'o'
#define OIT_ALL       "all"

uint32_t oit_bucket(daos_obj_id_t oid);
/** Its dkey, in @buf. */
void oit_dkey(uint32_t bucket, uint8_t *buf, d_iov_t *ret_dkey);
/** ID of the table object. NO_HDL | INVAL */
int oit_oid(struct client *cl, daos_handle_t coh, daos_epoch_t epoch, daos_obj_id_t *ret_oid) MUST_CHECK;

/** Close a handle that no caller has seen, if there is one. */
void oit_hdl_drop(struct client *cl, daos_handle_t hdl, uint8_t htype);

/* task functions */
int client_cont_create_snap(tse_task_t *task);  /**< daos_cont_create_snap_t */
int client_snap_oit_create(tse_task_t *task);   /**< daos_cont_snap_oit_create_t */
int client_snap_oit_destroy(tse_task_t *task);  /**< daos_cont_snap_oit_destroy_t */
