/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the client files of this folder share. */
#pragma once

#include "container/cont_client.h"
#include "container/cont_rpc.h"
#include "pool/pool_client_int.h"

/** For requests whose input begins with POOL_IN_HEAD and CONT_HDL. */
struct cont_in_head {
	struct pool_in_head pool;
	crt_uuid_t          cont, cont_hdl;
};
/** As dc_pool_svc_call(), for a request about an open container: @in begins with struct cont_in_head. */
int cont_svc_call(tse_task_t *task, struct dc_cont *cont, uint32_t idx, void *in, size_t in_bytes, dc_rpc_done_t done, void *arg);
/** A name is a label or a UUID: sets one. Errors: INVAL. */
int cont_name_check(const char *name) MUST_CHECK;
void cont_name_fill(const char *name, char **ret_label, uuid_t uuid);
/** A handle for reading @cont at @epoch. */
int cont_tx_insert(struct client *cl, struct dc_cont *cont, daos_epoch_t epoch, daos_handle_t *ret_th) MUST_CHECK;
/**
 * A container that is about to be open: counted in its pool from here until cont_uncount().
 * Errors: NO_HDL no such pool handle, or it is being closed | NOMEM
 */
int  cont_make(struct client *cl, daos_handle_t poh, uint64_t flags, struct dc_cont **ret_cont) MUST_CHECK;
/** The same in a pool whose reference is taken, also on failure. */
int  cont_make_in(struct dc_pool *pool, uint64_t flags, struct dc_cont **ret_cont) MUST_CHECK;
void cont_uncount(struct dc_cont *cont);
struct seal_conf;
/** For CONT_CREATE: *@ret_seal is empty, or @conf, with a new key if it takes one. @prop was checked. NO_PERM */
int cont_seal_new(const daos_prop_t *prop, const uuid_t cont, struct seal_conf *conf, d_iov_t *ret_seal) MUST_CHECK;
/** Give @cont, which has its UUID, a sealer: by a struct seal_conf; by the reply of CONT_OPEN, if that says so. NOTSUPPORTED |
 *  NOMEM */
int cont_seal_take(struct dc_cont *cont, const void *seal, size_t bytes) MUST_CHECK;
int cont_seal_opened(struct dc_cont *cont, const daos_prop_t *prop, const struct cont_open_out *out) MUST_CHECK;
/** End a task that couldn't start. */
int cont_task_fail(tse_task_t *task, int rc);
