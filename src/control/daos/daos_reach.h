/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What of a pool's data cannot be reached now. */
#pragma once

#include <daos.h>
#include <jansson.h>

#include "base/util.h"

/**
 * Add "dead_ranks" and "disabled_ranks" to @doc, as the management API has them: "[0-2]", or "" for none. A rank is dead when the
 * pool has it in service but the system does not list it among those that run.
 */
int reach_add(daos_handle_t poh, json_t *doc) MUST_CHECK;
/** Is a redundancy group of the object only on ranks that reach_add() named? Then reading it would wait for them. */
bool reach_lacks(daos_handle_t coh, daos_obj_id_t oid, const json_t *doc);
/** How many cells of each stripe of that class have no node, because too few are left. 0 also if that cannot be found out. */
uint32_t reach_cells_lacking(daos_handle_t poh, daos_handle_t coh, daos_oclass_id_t cid, const json_t *doc);
