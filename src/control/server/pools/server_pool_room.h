/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include "control/server/server.h"

/** pool/room: the size of a pool, and how much its ranks could add. It changes nothing. */
int method_pool_size_and_room(struct server *srv, json_t *req, struct answer *a);
