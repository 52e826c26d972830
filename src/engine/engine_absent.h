/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Disks that an engine runs without. An absent disk keeps its place among the devices, as a faulty one. Nobody knows what it holds,
 * so whatever the other disks lack may be there, and must not count as lost. A removed disk keeps its place too, without roles.
 */
#pragma once

#include "engine/engine.h"

uint32_t dss_absent_dev_nr(const struct engine *eng);
/** Does some device of the engine have this blob? */
bool dss_has_blob(const struct engine *eng, const uuid_t pool, uint32_t tgt, uint32_t role);
/** Do other disks that work have all the roles of device @idx? */
bool dss_dev_is_removable(const struct engine *eng, uint32_t idx);
/** Removes device @idx permanently. Nothing is open there. On xstream 0. Errors: NOMEM | as dss_dev_swap() */
MAY_YIELD int dss_dev_remove(struct engine *eng, uint32_t idx) MUST_CHECK;

/** Could a replica of the pool's service that takes @space be made on disks that work? @ret_store gets those disks. */
bool dss_replica_can_move(struct engine *eng, const uuid_t pool, const struct vos_pool_size *space, struct vos_store *ret_store);
/** Gives up what faulty and absent disks have of that replica, which does not run. Errors: IO | NOMEM */
MAY_YIELD int dss_replica_vacate(struct engine *eng, const uuid_t pool) MUST_CHECK;
