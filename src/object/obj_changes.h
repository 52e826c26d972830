/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists of changes: their form on the wire, and the client's requests for them. */
#pragma once

#include <daos_changes.h>
#include "base/util.h"

/** A list is a sequence of these heads. The dkey, the akey and the ranges follow each head, and each is padded to 8 bytes. */
struct obj_change_head {
	daos_obj_id_t oid;
	uint32_t      scope; /**< enum daos_change_scope */
	uint32_t      dkey_bytes, akey_bytes;
	uint32_t      range_nr;
};

/** A packed list. It is zeroed to begin, and its owner frees @buf. */
struct obj_change_pack {
	char  *buf;
	size_t bytes, cap;
};

/** Errors: NOMEM */
int obj_changes_pack(struct obj_change_pack *pack, const struct obj_change_head *head, const void *dkey, const void *akey,
		     const daos_recx_t *ranges) MUST_CHECK;
/** Calls @cb for each change in @buf. Errors: PROTO | the result of @cb */
int obj_changes_unpack(void *buf, size_t bytes, daos_change_cb_t cb, void *arg) MUST_CHECK;

/*
 * The reply to a client's write has no checksum in its header. That field has the age of the container's newest snapshot or moment
 * instead, or 0 if there is none. libdfs decides by it whether a file needs a path hint.
 */
#define OBJ_STATE_AGE_SHIFT 14 /**< The unit is about a microsecond. An age of more than 73 minutes is cut to that. */

static inline uint32_t
obj_state_age(daos_epoch_t state, daos_epoch_t write)
{
	return write <= state ? 1 : (uint32_t)MIN_OF(((write - state) >> OBJ_STATE_AGE_SHIFT) + 1, (uint64_t)UINT32_MAX);
}

static inline daos_epoch_t
obj_state_of_age(uint32_t age, daos_epoch_t write)
{
	return write - ((uint64_t)age << OBJ_STATE_AGE_SHIFT);
}

struct client;
/** daos_cont_list_changes() with the handle of dc_obj_list_open(). It waits for the replies. */
int dc_obj_list_changes(struct client *cl, daos_handle_t list, daos_epoch_range_t epochs, daos_change_cb_t cb,
			void *arg) MUST_CHECK;
/**
 * Likewise reports each akey of which some target has a damaged block. Another replica, or its present version, may be intact.
 * If @wait_ns is not 0, it skips as many silent nodes as the redundancy factor allows. For @wait_ns after a list has given
 * up on a further one, the client's lists do not wait for ranks that are known to be silent.
 * Errors: TRUNC some may be missing | CANCELED @wait_ns is not 0, and another target is unreachable or gives no list in time
 */
int dc_obj_list_damage(struct client *cl, daos_handle_t oh, uint64_t wait_ns, daos_change_cb_t cb, void *arg) MUST_CHECK;
