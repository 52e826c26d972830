/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Replicas that move from a faulty disk to another disk of their engine (engine/engine_vacate.c). On the system xstream. */
#pragma once

#include "rdb/rdb.h"

/** From now on, such a replica tells its leader that it is lost if a new one of @bytes could be made. */
void          rdb_allow_moves(struct engine *eng, uint64_t bytes);
/** As rdb_destroy(), for a replica that faulty or absent disks may have. Errors: BUSY it has not stopped yet | IO */
MAY_YIELD int rdb_vacate(struct engine *eng, const uuid_t uuid) MUST_CHECK;
