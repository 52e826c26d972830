/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Giving up lost keys, as DFS_CHECK_DROP_LOST does. The caller is the only client of the container. */
#pragma once

#include "dfs/dfs_internal.h"

/** Rewrites each directory and table that no replica can read whole. EHOSTDOWN: a replica is absent, and may have the lost keys */
int dfs_drop_lost(dfs_t *dfs) MUST_CHECK;
/** The same for one object, whether it is damaged or not. */
int dfs_drop_lost_of(dfs_t *dfs, daos_obj_id_t oid) MUST_CHECK;
/** Completes an interrupted rewrite, if there is one. Until then, a mount fails with EUCLEAN. */
int dfs_drop_resume(daos_handle_t poh, daos_handle_t coh) MUST_CHECK;
/** EUCLEAN: names were dropped, and no relink has ended since. Objects without a name may then be wanted. */
int dfs_drop_check_relinked(dfs_t *dfs) MUST_CHECK;
int dfs_drop_note_relinked(dfs_t *dfs) MUST_CHECK;
