/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One engine sends each group map to the others, once. An engine that it did not reach would keep its old members. So the leader
 * also gives the newest map to each server, until that server confirms that its engines have it.
 */
#pragma once

#include "control/server/server.h"

/** Sends @map to the @hosts, which are {address: true}, and removes those that need it no longer. Without the lock. */
void server_catch_up(struct server *srv, json_t *map, json_t *hosts);
/** {"members", "ended", "map_version", "heal_off"}. Errors: AGAIN an engine is still joining | INVAL | those of the engines */
int method_group_map(struct server *srv, json_t *req, struct answer *a);
