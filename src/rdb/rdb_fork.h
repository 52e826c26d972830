/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A replica that has committed changes which its database has lost. On the system xstream. */
#pragma once

#include "rdb/rdb.h"

/**
 * Before a replica is destroyed: asks @leader whether the database has all that is committed here. If not, it saves the state to a
 * file, and raises an event. After an error the replica has to stay.
 */
MAY_YIELD int rdb_keep_lost_changes(struct rdb *db, d_rank_t leader) MUST_CHECK;
