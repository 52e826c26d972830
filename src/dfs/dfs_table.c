/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Tables: objects for what is found by a number, not by a name. There are many, so that they spread over the targets. Their IDs
 * follow from the root's, and an object needs no creation: so every file system has them.
 */
#include "dfs/dfs_internal.h"

#include <inttypes.h>

int
dfs_row_open(dfs_t *dfs, enum dfs_row_kind kind, uint64_t number, struct dfs_row *ret_row)
{
	uint64_t      table = (number + (number >> 32)) % DFS_TABLE_NR;
	daos_obj_id_t oid = {.hi = (dfs->root.oid.hi & ~(uint64_t)UINT32_MAX) | (DFS_OID_HI_TABLE + table)};

	snprintf(ret_row->key, sizeof(ret_row->key), "%c%" PRIx64, (char)kind, number);
	return daos_der2errno(daos_obj_open(dfs->coh, oid, dfs->writable ? DAOS_OO_RW : DAOS_OO_RO, &ret_row->oh, NULL));
}

void
dfs_row_close(struct dfs_row *row)
{
	daos_obj_close(row->oh, NULL);
}

bool
dfs_oid_is_table(daos_obj_id_t oid)
{
	return oid.lo == 0 && (uint32_t)oid.hi - DFS_OID_HI_TABLE < DFS_TABLE_NR;
}
