/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** For the service framework: not to wait for a leader that cannot be there. */
#pragma once

#include "rdb/rdb.h"

/** Try to be the first leader of a fresh database: ask for votes at once and often, until somebody leads. */
void rdb_campaign(struct rdb *db);
/** Ranks have left the system. If the leader's process is known to have ended (dss_has_ended()) another one is elected at once. */
void rdb_rank_left(struct rdb *db);
/** Has this only voter found after its restart that its mirror has a newer log? It then waits for the mirror to take over. */
bool rdb_gives_way_to_mirror(struct rdb *db);
/** The arbiter will not let this mirror take over. */
void rdb_mirror_concede(struct rdb *db);
