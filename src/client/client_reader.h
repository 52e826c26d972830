/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reading an object, whatever is in it. This uses only the public API, so the command `daos` compiles it too. */
#pragma once

#include <daos.h>

#include "base/util.h"

/** The key is borrowed. Not 0 ends the list with that. */
typedef int (*obj_key_cb_t)(void *arg, daos_key_t *key, const daos_key_desc_t *kd);
/** Call @cb for each dkey of an object, or with @dkey for each of its akeys. */
int obj_each_key(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, obj_key_cb_t cb, void *arg) MUST_CHECK;

/** Takes a value of an object, or up to 4 MiB of an array. Not 0 ends the reading with that. */
typedef int (*obj_put_t)(void *arg, daos_key_t *dkey, daos_iod_t *iod, void *data, size_t bytes);

/** The parts of an array that have data. They are sorted, and do not touch. Zeroed: empty. free(v) */
struct obj_extents {
	daos_recx_t *v;
	size_t       nr, capacity;
	uint64_t     rec_bytes; /**< 0 if there are no extents */
};
int obj_extents_list(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, daos_key_t *akey, struct obj_extents *list) MUST_CHECK;
/** Finds the first run of data from @idx to before @end. Returns false if there is none. */
bool obj_extents_first(const struct obj_extents *list, uint64_t idx, uint64_t end, daos_recx_t *ret_part);

/** Gives values of an open object to @put. The caller sets the first four members, zeroes the others, and finally frees @buf. */
struct obj_reader {
	daos_handle_t oh, th; /**< @th is from daos_tx_open_snap(), unless nobody changes the object */
	obj_put_t     put;
	void         *arg;
	daos_key_t   *dkey; /**< that is being read */
	char         *buf;
	size_t        room;
};
int obj_read_all(struct obj_reader *reader) MUST_CHECK;
int obj_read_dkey(struct obj_reader *reader, daos_key_t *dkey) MUST_CHECK;
int obj_read_akey(struct obj_reader *reader, daos_key_t *dkey, daos_key_t *akey) MUST_CHECK;
/** All records of @extent must exist. */
int obj_read_extent(struct obj_reader *reader, daos_key_t *dkey, daos_key_t *akey, uint64_t rec_bytes,
		    daos_recx_t extent) MUST_CHECK;
