/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Copying objects, whatever is in them. */
#pragma once

#include "client/client_reader.h"

int obj_punch_by_id(daos_handle_t coh, daos_obj_id_t oid) MUST_CHECK;
/** Errors: NO_PERM the container is encrypted, and the environment does not have its secret */
int obj_check_secret(daos_handle_t coh) MUST_CHECK;
#define SECRET_IS_WRONG   "the secret is missing or wrong: check DAOS_KEY_FILE or DAOS_KEY_COMMAND"
#define POOL_MAY_BE_SMALL "the pool may be full, or have too few hosts for the object classes of the source"

struct obj_copy {
	daos_handle_t src, th; /**< container, and a transaction that reads it: daos_tx_open_snap() */
	daos_handle_t dst;     /**< container to write */
	uint64_t      obj_nr, bytes;
};

/** All keys and values of the object. What the destination has besides stays. */
int obj_copy_run(struct obj_copy *c, daos_obj_id_t oid) MUST_CHECK;
