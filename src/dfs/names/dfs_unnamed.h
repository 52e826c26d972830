/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files without a name whose creator chooses their layout. */
#pragma once

#include "dfs/dfs_ext.h"

/** dfs_open_unnamed() with the class and the chunk size of dfs_open(). */
int dfs_open_unnamed_as(dfs_t *dfs, dfs_obj_t *parent, mode_t mode, daos_oclass_id_t cid, daos_size_t chunk_size, dfs_obj_t **obj,
			struct stat *stbuf) MUST_CHECK;
