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

struct client;
/** daos_cont_list_changes() with the handle of dc_obj_list_open(). It waits for the replies. */
int dc_obj_list_changes(struct client *cl, daos_handle_t list, daos_epoch_range_t epochs, daos_change_cb_t cb, void *arg) MUST_CHECK;
