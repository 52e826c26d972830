/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Finds the replicas of the system database after their addresses have changed. A replica is known by its raft and its id. */
#pragma once

#include "control/server/server.h"
#include "control/server/sysdb/server_replica_set.h"

/**
 * Asks the addresses in the recorded @set, this host, the names of the replicas' machines and @hint, unless NULL, which replica
 * they have. The first to answer for an id counts. Corrects @set, and has this host's replica send its messages accordingly.
 * Returns whether @set has changed. Without the lock.
 */
bool server_locate_replicas(struct server *srv, struct replica_set *set, const char *hint);
