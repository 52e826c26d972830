/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include <daos_fs.h>
#include "base/util.h"

/** Finds the most likely chunk size of the file @oid, which has lost its entry. */
int dfs_chunk_size_guess(const dfs_t *dfs, daos_obj_id_t oid, daos_size_t *ret_bytes) MUST_CHECK;
