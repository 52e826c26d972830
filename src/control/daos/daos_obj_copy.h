/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reading and copying objects, whatever is in them. */
#pragma once

#include <daos.h>

#include "base/util.h"

/** The key is borrowed. Not 0 ends the list with that. */
typedef int (*obj_key_cb_t)(void *arg, daos_key_t *key, const daos_key_desc_t *kd);
/** Call @cb for each dkey of an object, or with @dkey for each of its akeys. */
int obj_each_key(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, obj_key_cb_t cb, void *arg) MUST_CHECK;

/** Takes a value of an object, or up to 4 MiB of an array. Not 0 ends the reading with that. */
typedef int (*obj_put_t)(void *arg, daos_key_t *dkey, daos_iod_t *iod, void *data, size_t bytes);

/** Give all keys and values of an object to @put. @th  a transaction that reads: daos_tx_open_snap() */
int obj_read(daos_handle_t coh, daos_handle_t th, daos_obj_id_t oid, obj_put_t put, void *arg) MUST_CHECK;

struct obj_copy {
	daos_handle_t src, th; /**< container, and a transaction that reads it: daos_tx_open_snap() */
	daos_handle_t dst;     /**< container to write */
	uint64_t      obj_nr, bytes;
};

/** All keys and values of the object. What the destination has besides stays. */
int obj_copy_run(struct obj_copy *c, daos_obj_id_t oid) MUST_CHECK;
