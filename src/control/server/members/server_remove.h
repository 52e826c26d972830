/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Removes ranks permanently. The pools move their data and their services off the ranks, the engines stop, the system
 * database leaves their hosts, and then the members are deleted. "removed" in the database keeps the rank and the UUID of each one,
 * because pool maps still contain the rank: no other engine may get it.
 */
#pragma once

#include "control/server/server.h"

/**
 * {"ranks", "hosts", "force"}: starts the next step, and does not wait for it. The caller repeats the request until "waits_for" is
 * empty. Answers {"ranks", "waits_for"}. Errors: NONEXIST | INVAL no rank would remain | NO_PERM it needs "force" | RF | BUSY a
 * pool is stuck
 */
int method_system_remove(struct server *srv, json_t *req, struct answer *a);

/** Takes the removed ranks and their targets out of a pool's reply. Without the lock. */
void server_hide_removed(struct server *srv, Mgmt__PoolQueryResp *query);
