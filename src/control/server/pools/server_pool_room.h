/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include "control/server/server.h"

/** The largest share of a pool that fits on each of @ranks. Without the lock. */
int pool_room_of(struct server *srv, struct ms_ranks ranks, double meta_percent, struct ms_pool_bytes *ret_room,
		 struct answer *a) MUST_CHECK;

/** pool/room: the size of a pool, and how much its ranks could add. It changes nothing. */
int method_pool_size_and_room(struct server *srv, json_t *req, struct answer *a);
